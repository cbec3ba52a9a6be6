//! The controls of the Pod Security Standards, in each version of the policy.
//!
//! Source: kubernetes 1.38 `staging/src/k8s.io/pod-security-admission/policy`, which has one file for each control.

use crate::base::Collect;
use crate::import::syntax::tree::YamlRef;

/// The newest minor version of the policy that changes a control.
pub(super) const LAST_CHANGE: u16 = 37;

const BASELINE_CAPABILITIES: &str = "AUDIT_WRITE CHOWN DAC_OVERRIDE FOWNER FSETID KILL MKNOD NET_BIND_SERVICE SETFCAP \
    SETGID SETPCAP SETUID SYS_CHROOT";
const RESTRICTED_VOLUMES: &str =
    "configMap csi downwardAPI emptyDir ephemeral image persistentVolumeClaim projected secret";
const CONFINED_PROFILES: &str = "RuntimeDefault Localhost";
/// Allowed values, by the first minor version of the policy that allows them.
const SELINUX_TYPES: [(u16, &str); 2] =
    [(0, "container_t container_init_t container_kvm_t"), (31, "container_engine_t")];
const SYSCTLS: [(u16, &str); 7] = [
    (0, "kernel.shm_rmid_forced net.ipv4.ip_local_port_range net.ipv4.tcp_syncookies net.ipv4.ping_group_range"),
    (0, "net.ipv4.ip_unprivileged_port_start"),
    (27, "net.ipv4.ip_local_reserved_ports"),
    (29, "net.ipv4.tcp_keepalive_time net.ipv4.tcp_fin_timeout"),
    (29, "net.ipv4.tcp_keepalive_intvl net.ipv4.tcp_keepalive_probes"),
    (32, "net.ipv4.tcp_rmem net.ipv4.tcp_wmem"),
    (37, "net.ipv4.tcp_slow_start_after_idle net.ipv4.tcp_notsent_lowat"),
];
const HANDLERS: [&str; 5] =
    ["livenessProbe", "readinessProbe", "startupProbe", "lifecycle.postStart", "lifecycle.preStop"];
const APPARMOR_ANNOTATION: &str = "container.apparmor.security.beta.kubernetes.io/";

/// The first minor version of the policy with each control or exemption.
const SECCOMP_FIELD_SINCE: u16 = 19;
const NO_ESCALATION_SINCE: u16 = 8;
const DROP_ALL_SINCE: u16 = 22;
const NON_ROOT_USER_SINCE: u16 = 23;
const WINDOWS_EXEMPT_SINCE: u16 = 25;
const NO_HANDLER_HOST_SINCE: u16 = 34;
const USER_NAMESPACE_EXEMPT_SINCE: u16 = 35;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Level {
    Baseline,
    Restricted,
}

impl Level {
    pub(super) const fn name(self) -> &'static str {
        match self {
            Level::Baseline => "baseline",
            Level::Restricted => "restricted",
        }
    }
}

#[derive(Debug, PartialEq, Eq)]
pub(super) struct Violation {
    pub(super) text: String,
    /// Whether a required setting is missing, as opposed to a forbidden one being present.
    pub(super) is_omission: bool,
}

pub(super) struct Pod<'a> {
    pub(super) metadata: Option<YamlRef<'a>>,
    pub(super) spec: YamlRef<'a>,
    pub(super) containers: Vec<YamlRef<'a>>,
}

fn is_among(word: &str, words: &str) -> bool {
    words.split(' ').any(|it| it == word)
}

fn is_allowed(word: &str, lists: &[(u16, &str)], minor: u16) -> bool {
    lists.iter().any(|(since, words)| *since <= minor && is_among(word, words))
}

fn setting<'a>(owner: YamlRef<'a>, path: &str) -> Option<YamlRef<'a>> {
    owner.field("securityContext")?.get(path)
}

impl<'a> Pod<'a> {
    pub(super) fn violations(&self, level: Level, minor: u16) -> Vec<Violation> {
        let mut forbidden = self.host_access(minor);
        forbidden.extend(self.privileges(level, minor));
        forbidden.extend(self.unconfined_profiles(minor));
        let mut missing = Vec::new();
        if level == Level::Restricted {
            forbidden.extend(self.restricted_settings(minor));
            missing = self.missing_settings(minor);
        }
        let forbidden = forbidden.into_iter().map(|text| Violation { text, is_omission: false });
        let missing = missing.into_iter().map(|text| Violation { text: format!("no {text}"), is_omission: true });
        let mut all = forbidden.chain(missing).collect_vec();
        all.dedup();
        all
    }

    /// The values at `path` in the security contexts of the pod and of its containers.
    fn settings(&self, path: &'static str) -> impl Iterator<Item = YamlRef<'a>> {
        [self.spec].into_iter().chain(self.containers.iter().copied()).filter_map(move |owner| setting(owner, path))
    }

    fn texts(&self, path: &'static str) -> impl Iterator<Item = &'a str> {
        self.settings(path).filter_map(YamlRef::text).filter(|text| !text.is_empty())
    }

    fn has_flag(&self, path: &'static str, value: bool) -> bool {
        self.settings(path).any(|it| it.as_bool() == Some(value))
    }

    /// The type of each volume. One without a type is an emptyDir.
    fn volume_types(&self) -> impl Iterator<Item = &'a str> {
        let entries = self.spec.items_at("volumes").flat_map(YamlRef::map_entries);
        entries.filter(|(key, value)| *key != "name" && !value.node.is_null()).map(|(key, _)| key)
    }

    fn has_user_namespace(&self, minor: u16) -> bool {
        minor >= USER_NAMESPACE_EXEMPT_SINCE && self.spec.field("hostUsers").and_then(YamlRef::as_bool) == Some(false)
    }

    fn is_exempt_as_windows(&self, minor: u16) -> bool {
        minor >= WINDOWS_EXEMPT_SINCE && self.spec.text_at("os.name") == Some("windows")
    }

    fn host_access(&self, minor: u16) -> Vec<String> {
        let shared = ["hostNetwork", "hostPID", "hostIPC"].into_iter().filter(|key| self.spec.is_true_at(key));
        let mut ports = self.containers.iter().flat_map(|it| it.items_at("ports"));
        let mut handlers = self.containers.iter().flat_map(|it| HANDLERS.into_iter().filter_map(|path| it.get(path)));
        let names_host = |handler: YamlRef<'_>| {
            ["httpGet.host", "tcpSocket.host"].iter().any(|path| handler.text_at(path).is_some_and(|it| !it.is_empty()))
        };
        let others = [
            (self.volume_types().any(|it| it == "hostPath"), "hostPath volume"),
            (ports.any(|port| port.u64_at("hostPort").is_some_and(|number| number != 0)), "hostPort"),
            (minor >= NO_HANDLER_HOST_SINCE && handlers.any(names_host), "host in a probe or hook"),
            (self.has_flag("windowsOptions.hostProcess", true), "hostProcess"),
            (self.containers.iter().any(|it| it.is_true_at("hostCgroupNamespace")), "hostCgroupNamespace"),
        ];
        shared.chain(others.into_iter().filter(|it| it.0).map(|it| it.1)).map(str::to_owned).collect_vec()
    }

    fn privileges(&self, level: Level, minor: u16) -> Vec<String> {
        let mut found = Vec::from_iter(self.has_flag("privileged", true).then(|| "privileged".to_owned()));
        let is_strict = level == Level::Restricted && minor >= DROP_ALL_SINCE;
        if !(is_strict && self.is_exempt_as_windows(minor)) {
            let allowed = if is_strict { "NET_BIND_SERVICE" } else { BASELINE_CAPABILITIES };
            let added = self.settings("capabilities.add").flat_map(YamlRef::list_items).filter_map(YamlRef::text);
            found.extend(added.filter(|it| !is_among(it, allowed)).map(|it| format!("capability {it}")));
        }
        if level == Level::Restricted || !self.has_user_namespace(minor) {
            found.extend(self.texts("procMount").filter(|it| *it != "Default").map(|it| format!("procMount {it}")));
        }
        if level == Level::Restricted {
            let writable = self.texts("cgroupOptions.mountMode").filter(|it| *it != "ReadOnly");
            found.extend(writable.map(|it| format!("cgroupOptions.mountMode {it}")));
        }
        let sysctls = self.spec.items_at("securityContext.sysctls").filter_map(|it| it.text_at("name"));
        found.extend(sysctls.filter(|it| !is_allowed(it, &SYSCTLS, minor)).map(|it| format!("sysctl {it}")));
        found
    }

    fn unconfined_profiles(&self, minor: u16) -> Vec<String> {
        let annotations = || self.metadata.into_iter().flat_map(|it| it.entries_at("annotations"));
        let is_confined = |value: &str| value == "runtime/default" || value.starts_with("localhost/");
        let is_apparmor_off = |(key, value): (&str, YamlRef<'_>)| {
            key.starts_with(APPARMOR_ANNOTATION) && value.text().is_some_and(|it| !it.is_empty() && !is_confined(it))
        };
        let is_seccomp_off = |(key, value): (&str, YamlRef<'_>)| {
            let container = key.strip_prefix("container.seccomp.security.alpha.kubernetes.io/");
            let is_read = key == "seccomp.security.alpha.kubernetes.io/pod"
                || container.is_some() && self.containers.iter().any(|it| it.text_at("name") == container);
            is_read && value.text().is_some_and(|it| it != "docker/default" && !is_confined(it))
        };
        let is_off = |path| self.texts(path).any(|it| !is_among(it, CONFINED_PROFILES));
        let seccomp = match minor {
            SECCOMP_FIELD_SINCE.. => is_off("seccompProfile.type"),
            _ => annotations().any(is_seccomp_off),
        };
        let selinux = self.texts("seLinuxOptions.type").any(|it| !is_allowed(it, &SELINUX_TYPES, minor))
            || self.texts("seLinuxOptions.user").chain(self.texts("seLinuxOptions.role")).next().is_some();
        let found = [
            (is_off("appArmorProfile.type") || annotations().any(is_apparmor_off), "unconfined AppArmor profile"),
            (seccomp, "unconfined seccomp profile"),
            (selinux, "seLinuxOptions"),
        ];
        found.into_iter().filter(|it| it.0).map(|it| it.1.to_owned()).collect_vec()
    }

    fn restricted_settings(&self, minor: u16) -> Vec<String> {
        let volumes = self.volume_types().filter(|it| *it != "hostPath" && !is_among(it, RESTRICTED_VOLUMES));
        let is_uid_zero = minor >= NON_ROOT_USER_SINCE && self.settings("runAsUser").any(|it| it.as_int() == Some(0));
        let may_escalate = minor >= NO_ESCALATION_SINCE && self.has_flag("allowPrivilegeEscalation", true);
        let others = [
            (is_uid_zero && !self.has_user_namespace(minor), "runAsUser: 0"),
            (self.has_flag("runAsNonRoot", false) && !self.has_user_namespace(minor), "runAsNonRoot: false"),
            (may_escalate && !self.is_exempt_as_windows(minor), "allowPrivilegeEscalation: true"),
        ];
        let others = others.into_iter().filter(|it| it.0).map(|it| it.1.to_owned());
        volumes.map(|it| format!("{it} volume")).chain(others).collect_vec()
    }

    fn missing_settings(&self, minor: u16) -> Vec<&'static str> {
        let lacks = |path| self.containers.iter().any(|it| setting(*it, path).is_none());
        let all_lack = |path| setting(self.spec, path).is_none() && lacks(path);
        let drops_all = |container: &YamlRef<'_>| {
            container.items_at("securityContext.capabilities.drop").any(|it| it.text() == Some("ALL"))
        };
        let on_linux = |since| minor >= since && !self.is_exempt_as_windows(minor);
        let missing = [
            (!self.has_user_namespace(minor) && all_lack("runAsNonRoot"), "runAsNonRoot"),
            (on_linux(NO_ESCALATION_SINCE) && lacks("allowPrivilegeEscalation"), "allowPrivilegeEscalation: false"),
            (on_linux(DROP_ALL_SINCE) && !self.containers.iter().all(drops_all), "capabilities.drop: [ALL]"),
            (on_linux(SECCOMP_FIELD_SINCE) && all_lack("seccompProfile.type"), "seccompProfile"),
        ];
        missing.into_iter().filter(|it| it.0).map(|it| it.1).collect_vec()
    }
}
