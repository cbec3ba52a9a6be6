//! Finds pods that use a volume type or another feature that Kubernetes removes.

use super::problem::Problem;
use super::tables::{TABLES, Volume};
use super::template::{PodTemplate, containers};
use crate::base::{Collect, VecSet, Version};
use crate::import::apps::scheduling::claims::{Claim, storage_class_of};
use crate::import::cluster::readers::static_pods::is_static_pod;
use crate::import::objects::Object;
use crate::import::objects::kinds::Kind;
use crate::import::objects::lookup::ObjectIndex;
use crate::import::syntax::tree::YamlRef;
use crate::world::behaviour::STOP_SIGNAL_MINOR;
use crate::world::behaviour::preflight::Level;
use crate::world::behaviour::preflight::PreflightRule::RemovedFeature;

/// Source: kubernetes CHANGELOG-1.24.
const DOCKERSHIM_REMOVED_IN: u16 = 24;
/// Source: kubernetes `pkg/api/pod/warnings.go`.
const SECCOMP_IGNORED_SINCE: u16 = 27;
/// From this version, a kubelet by default rejects a static pod that refers to API objects. Source: kubernetes pull
/// 140226, which removes the feature gate PreventStaticPodAPIReferences.
const STATIC_REFERENCES_DISABLED_IN: u16 = 34;
const STATIC_REFERENCES_REMOVED_IN: u16 = 37;

pub(super) fn check(templates: &[PodTemplate<'_, '_>], index: &ObjectIndex<'_>, from: Version) -> Vec<Problem> {
    let host_paths = templates.iter().flat_map(host_paths).collect_set();
    // A CSI node plugin keeps its socket in a host directory that is named after the driver.
    let is_installed = |driver: &str| {
        index.get_cluster_scoped("CSIDriver", driver).is_some() || host_paths.iter().any(|path| path.contains(driver))
    };
    let needs_driver = |row: &Volume, driver| from.minor < row.since && !is_installed(driver);
    let rows = TABLES.volume.iter().filter(|row| row.driver.as_deref().is_none_or(|it| needs_driver(row, it)));
    let rows = rows.collect_vec();
    let mut problems = Vec::new();
    for template in templates {
        let used = volume_plugins(template, index);
        let is_used = |row: &&&Volume| row.provisioner.iter().chain([&row.field]).any(|it| used.contains(it.as_str()));
        problems.extend(rows.iter().filter(is_used).flat_map(|row| removed_volume(template, row, from)));
        problems.extend(docker_socket(template).filter(|_| from.minor < DOCKERSHIM_REMOVED_IN));
        problems.extend(seccomp_annotation(template));
        problems.extend(stop_signal(template).filter(|_| from.minor < STOP_SIGNAL_MINOR));
    }
    problems
}

fn host_paths<'a>(template: &PodTemplate<'_, 'a>) -> impl Iterator<Item = &'a str> + use<'a> {
    template.spec.items_at("volumes").filter_map(|volume| volume.text_at("hostPath.path"))
}

/// The keys of the pods' volumes and PersistentVolumes, and the provisioners of claims whose volume is not known.
fn volume_plugins<'a>(template: &PodTemplate<'_, 'a>, index: &ObjectIndex<'a>) -> VecSet<&'a str> {
    let keys = |source: YamlRef<'a>| source.map_entries().filter(|(_, it)| !it.node.is_null()).map(|(key, _)| key);
    let mut plugins = template.spec.items_at("volumes").flat_map(keys).collect_set();
    for Claim { yaml, volume } in template.volumes().flat_map(|entry| template.claims(entry, index)) {
        match volume.and_then(|volume| volume.yaml.field("spec")) {
            Some(spec) => plugins.extend(keys(spec)),
            None => plugins.extend(storage_class_of(yaml, index).1.and_then(|it| it.yaml.text_at("provisioner"))),
        }
    }
    plugins
}

fn removed_volume(template: &PodTemplate<'_, '_>, row: &Volume, from: Version) -> Vec<Problem> {
    let Volume { field, since, .. } = row;
    let new = |text, fix: &str| Problem::of_pods(RemovedFeature, template, text, fix).about(field);
    if let Some(driver) = &row.driver {
        let text =
            format!("its {field} volume needs the CSI driver {driver} from 1.{since}, which is not in the input");
        let problem = new(text, "install the CSI driver before the upgrade");
        return vec![Problem { level: template.level_of_harm(false), since: Some(*since), ..problem }];
    }
    let fix = row.fix.as_deref().unwrap_or("move the data to a volume of a CSI driver");
    let removed = new(format!("pods with a {field} volume do not start from Kubernetes 1.{since}"), fix);
    let disabled = row.disabled.map(|minor| {
        let problem = new(format!("{field} volumes are disabled by default from Kubernetes 1.{minor}"), fix);
        // If the pods run on such a version already, the feature gate is on.
        let level = if from.minor < minor { template.level_of_harm(true) } else { Level::Warning };
        Problem { level, since: Some(minor), before: Some(*since), ..problem }
    });
    let removed = Problem { level: template.level_of_harm(true), since: Some(*since), ..removed };
    disabled.into_iter().chain([removed]).collect_vec()
}

fn docker_socket(template: &PodTemplate<'_, '_>) -> Option<Problem> {
    let path =
        host_paths(template).find(|path| path.ends_with("/docker.sock") || path.ends_with("/dockershim.sock"))?;
    let text = format!("mounts {path}, but Kubernetes 1.{DOCKERSHIM_REMOVED_IN} removes dockershim");
    let problem = Problem::of_pods(RemovedFeature, template, text, "use the socket of the new container runtime");
    let level = template.level_of_harm(false);
    Some(Problem { level, since: Some(DOCKERSHIM_REMOVED_IN), ..problem.about("docker-socket") })
}

fn seccomp_annotation(template: &PodTemplate<'_, '_>) -> Option<Problem> {
    template
        .metadata?
        .entries_at("annotations")
        .find(|(key, _)| key.contains("seccomp.security.alpha.kubernetes.io/"))?;
    let has_field =
        template.containers().chain([template.spec]).any(|it| it.get("securityContext.seccompProfile").is_some());
    let text = format!("its seccomp annotation has no effect from Kubernetes 1.{SECCOMP_IGNORED_SINCE}");
    let problem = Problem::of_pods(RemovedFeature, template, text, "set securityContext.seccompProfile");
    (!has_field).then(|| Problem { since: Some(SECCOMP_IGNORED_SINCE), ..problem.about("seccomp") })
}

/// An API server without the feature gate drops the field for good. A live object that has it shows the gate is on.
fn stop_signal(template: &PodTemplate<'_, '_>) -> Option<Problem> {
    template.containers().find_map(|it| it.get("lifecycle.stopSignal"))?;
    let text = format!(
        "before 1.{STOP_SIGNAL_MINOR}, lifecycle.stopSignal is ignored without the feature gate ContainerStopSignals"
    );
    let problem = Problem::of_pods(RemovedFeature, template, text, "set STOPSIGNAL in the image instead");
    (!template.owner.is_exported_from_cluster()).then(|| problem.about("stopSignal"))
}

pub(super) fn check_static_pod(pod: &Object<'_>, from: Version) -> Option<Problem> {
    if pod.kind != Kind::Pod || !is_static_pod(pod) || !refers_to_secret_or_config_map(pod.yaml.field("spec")?) {
        return None;
    }
    // If the pod runs on such a version already, the feature gate is off.
    let is_allowed = from.minor >= STATIC_REFERENCES_DISABLED_IN;
    let since = if is_allowed { STATIC_REFERENCES_REMOVED_IN } else { STATIC_REFERENCES_DISABLED_IN };
    let text = format!("this static pod refers to a Secret or ConfigMap, so kubelet 1.{since} does not run it");
    let problem = Problem::of_object(RemovedFeature, pod, text, "mount the data from a file on the node instead");
    Some(Problem { level: Level::Gap, since: Some(since), ..problem.about("static-pod") })
}

fn refers_to_secret_or_config_map(spec: YamlRef<'_>) -> bool {
    let mut sources = spec.items_at("volumes").collect_vec();
    sources.extend(spec.items_at("volumes").flat_map(|volume| volume.items_at("projected.sources")));
    for container in containers(spec) {
        sources.extend(container.items_at("envFrom"));
        sources.extend(container.items_at("env").filter_map(|variable| variable.field("valueFrom")));
    }
    let keys = ["secret", "secretRef", "secretKeyRef", "configMap", "configMapRef", "configMapKeyRef"];
    let has_reference = sources.iter().any(|source| keys.iter().any(|key| source.field(key).is_some()));
    has_reference || spec.items_at("imagePullSecrets").next().is_some()
}
