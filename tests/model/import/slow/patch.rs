//! Each test patches small manifests, and checks the written files and the scenario of the patched objects.

use std::sync::LazyLock;

use rollproof::internals::BalancerChange::{ClusterPolicy, DrainingTimeout, KeepUnhealthyConnections, ReadinessGate};
use rollproof::internals::ManifestChange::{
    HostAntiAffinity, MinReplicas, NativeSidecar, Pdb, PreStopSleep, ReadinessPeriod, ReadinessProbe, Replicas,
    SidecarDrain, Spread, StartupProbe,
};
use rollproof::internals::advise::{advise, set_changes};
use rollproof::internals::import::import;
use rollproof::internals::{
    Change, Imported, InputFiles, Patch, PdbChange, ProgramChange, SpreadTopology, WorkloadChange,
};
use rollproof::{Advice, AdviseOptions, ImportOptions, Scenario};

use crate::common::exec_options;
use crate::import::{flow_style_manifest, scenario_value};

const WEB_CONTAINER_YAML: &str = "{name: web, image: shop/web, ports: [{name: http, containerPort: 8080}]}";
const CLUSTER_IP_SPEC_YAML: &str = "ports: [{port: 80, targetPort: http}]";

/// A Deployment whose selector is `app: web`, whatever other labels its pods have.
fn deployment_manifest(name: &str, labels: &str, pod_spec: &str) -> String {
    let template = format!("{{metadata: {{labels: {{app: web, {labels}}}}}, spec: {{{pod_spec}}}}}");
    let spec = format!("spec: {{selector: {{matchLabels: {{app: web}}}}, template: {template}}}");
    flow_style_manifest("apps/v1", "Deployment", &format!("name: {name}"), &spec)
}

fn service_manifest(metadata: &str, spec: &str) -> String {
    flow_style_manifest(
        "v1",
        "Service",
        &format!("name: web, {metadata}"),
        &format!("spec: {{selector: {{app: web}}, {spec}}}"),
    )
}

fn web_manifests_with_containers(containers: &str) -> String {
    deployment_manifest("web", "", &format!("containers: [{containers}]")) + &service_manifest("", CLUSTER_IP_SPEC_YAML)
}

fn web_manifests_with_pre_stop(hook: &str) -> String {
    web_manifests_with_containers(
        &WEB_CONTAINER_YAML.replace("ports:", &format!("lifecycle: {{preStop: {hook}}}, ports:")),
    )
}

struct PatchResult {
    patch: Patch,
    imported: Imported,
}

/// A one-node scenario that upgrades from Kubernetes 1.`minor`. A manifest patch depends only on that version.
fn scenario_at_minor_version(minor: u16) -> Scenario {
    let text = format!(
        "schema = 1\ncluster.version = {{ from = '1.{minor}.0', to = '1.{}.0' }}\nstrategy.name = 'kubeadm'\n\
         node_pool = [{{ name = 'workers', count = 1 }}]\n",
        minor + 1
    );
    Scenario::from_toml(&text).unwrap()
}

/// A real `Advice`, in which the tests put their own suggested changes. Only `advise` can construct the type.
static ADVICE_TEMPLATE: LazyLock<Advice> = LazyLock::new(|| {
    let question = AdviseOptions::default().seeds(1);
    advise(&scenario_at_minor_version(33), &question, &mut exec_options(1)).unwrap()
});

fn patch_for_minor_version(minor: u16, manifests: &str, changes: &[Change]) -> PatchResult {
    let options = ImportOptions { to: Some(format!("1.{}", minor + 1)), ..ImportOptions::default() };
    let files = InputFiles::of_text("all.yaml", manifests).unwrap_or_else(|error| panic!("{error}"));
    let mut advice = ADVICE_TEMPLATE.clone();
    set_changes(&mut advice, changes.to_vec());
    let patch = Patch::new(&advice, &scenario_at_minor_version(minor), &files, &options, &Default::default(), &[])
        .unwrap_or_else(|error| panic!("{error}"));
    let imported = patch.import(&options).unwrap_or_else(|error| panic!("{error}"));
    PatchResult { patch, imported }
}

fn change_of(workload: &str, change: impl Into<WorkloadChange>) -> Change {
    Change::Workload(workload.to_owned(), change.into())
}

fn web(change: impl Into<WorkloadChange>) -> Change {
    change_of("web", change)
}

fn patch_manifests(manifests: &str, changes: &[Change]) -> PatchResult {
    patch_for_minor_version(33, manifests, changes)
}

impl PatchResult {
    /// Returns the contents of a patch file without its comments.
    fn file_text(&self, name: &str) -> String {
        let files = self.patch.files();
        let (_, text) = files.iter().find(|file| file.0 == name).unwrap_or_else(|| panic!("{files:#?}"));
        text.lines().filter(|line| !line.trim_start().starts_with('#')).map(|line| format!("{line}\n")).collect()
    }

    /// Returns the name and contents of each object's patch file, in the order in which they are applied.
    fn patch_files_for_objects(&self) -> Vec<(String, String)> {
        let mut files = self.patch.files();
        files.retain(|(name, _)| name != "kustomization.yaml" && name != Patch::SCRIPT);
        files
    }

    fn file_names(&self) -> Vec<String> {
        self.patch_files_for_objects().into_iter().map(|(name, _)| name).collect()
    }

    /// Returns the value of `key` for the workload `web`, as imported from the patched manifests, or `unset`.
    fn patched_web_setting(&self, key: &str) -> String {
        scenario_value(&self.imported, "[app.web]", key).unwrap_or_else(|| "unset".to_owned())
    }

    #[track_caller]
    fn assert_web_setting(&self, key: &str, expected: &str) {
        assert_eq!(self.patched_web_setting(key), expected, "{key}");
    }

    /// Asserts that the one advised change could not be patched, and returns the instruction for making it manually.
    fn manual_change_instruction(&self) -> &str {
        let ([manual], [], []) =
            (&self.patch.manual[..], &self.patch.included[..], &self.patch_files_for_objects()[..])
        else {
            panic!("{:#?}", self.patch)
        };
        &manual.instruction
    }

    fn has_note_containing(&self, part: &str) -> bool {
        self.patch.notes.iter().any(|note| note.message.contains(part))
    }
}

#[test]
fn pre_stop_hook_is_added_to_the_serving_container_and_extends_the_grace_period() {
    let patch = patch_manifests(
        &web_manifests_with_containers(&format!(
            "{{name: exporter, image: e}}, {WEB_CONTAINER_YAML}, {{name: logs, image: l}}"
        )),
        &[web(PreStopSleep(None, 60))],
    );
    let expected = "\
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
spec:
  template:
    spec:
      # Covers the preStop hook and the time that the server needs to shut down.
      terminationGracePeriodSeconds: 65
      containers:
        - name: exporter
        - name: web
          lifecycle:
            preStop:
              sleep:
                # Keeps the pod serving until kube-proxy and load balancers stop
                # routing to it. Needs Kubernetes 1.30 or later.
                seconds: 60
";
    assert_eq!(patch.patch_files_for_objects()[0].1, expected);
    patch.assert_web_setting("pre_stop", "\"60s\"");
    patch.assert_web_setting("grace", "\"65s\"");
}

#[test]
fn pre_stop_sleep_longer_than_the_grace_period_fails_the_import() {
    let import = |seconds| {
        let files = InputFiles::of_text(
            "all.yaml",
            &web_manifests_with_pre_stop(&format!("{{sleep: {{seconds: {seconds}}}}}")),
        )
        .unwrap();
        import(&files, &ImportOptions::default()).map(drop).map_err(|error| error.to_string())
    };
    assert_eq!(import(30), Ok(()));
    assert!(import(31).is_err_and(|error| error.contains("all.yaml:2") && error.contains("grace period is 30 s")));
}

#[test]
fn pre_stop_patch_uses_a_handler_type_that_the_cluster_and_image_support() {
    let replaced = patch_manifests(
        &web_manifests_with_pre_stop("{exec: {command: [sleep, '2']}}"),
        &[web(PreStopSleep(None, 10))],
    );
    assert!(replaced.file_text("deployment-web.yaml").ends_with("seconds: 10\n              exec: null\n"));
    let old = patch_for_minor_version(
        29,
        &web_manifests_with_pre_stop("{sleep: {seconds: 2}}"),
        &[web(PreStopSleep(None, 10))],
    );
    assert!(
        old.file_text("deployment-web.yaml").ends_with("- \"10\"\n              sleep: null\n")
            && old.has_note_containing("`sleep`")
    );
    assert_eq!([replaced.patched_web_setting("pre_stop"), old.patched_web_setting("pre_stop")], ["\"10s\""; 2]);
    let distroless = web_manifests_with_containers(&WEB_CONTAINER_YAML.replace("shop/web", "gcr.io/distroless/java"));
    assert!(
        patch_for_minor_version(29, &distroless, &[web(PreStopSleep(None, 10))])
            .manual_change_instruction()
            .contains("no `sleep` program")
    );
}

#[test]
fn sleep_is_prepended_to_a_shell_hook_and_other_hooks_need_a_manual_change() {
    let of = |command: &str| {
        patch_manifests(
            &web_manifests_with_pre_stop(&format!("{{exec: {{command: [{command}]}}}}")),
            &[web(PreStopSleep(None, 10))],
        )
    };
    for (before, after, grace) in [
        ("nginx -s quit", "sleep 10; nginx -s quit", "\"40s\""),
        ("sleep 3 && kill 1", "sleep 10 && kill 1", "\"37s\""),
    ] {
        let patch = of(&format!("sh, -c, '{before}'"));
        assert!(patch.file_text("deployment-web.yaml").ends_with(&format!("- \"{after}\"\n")), "{before}");
        assert_eq!([patch.patched_web_setting("pre_stop"), patch.patched_web_setting("grace")], ["\"10s\"", grace]);
    }
    for command in ["/wait-shutdown", "sh, -c, 'leave --password hunter2'"] {
        assert!(of(command).manual_change_instruction().contains("add the sleep at its start"), "{command}");
    }
}

#[test]
fn a_custom_resource_gets_a_json_patch_that_keeps_its_container() {
    let rollout = web_manifests_with_containers(WEB_CONTAINER_YAML)
        .replace("apps/v1, kind: Deployment", "argoproj.io/v1alpha1, kind: Rollout");
    let expected = "
- op: test
  path: /spec/template/spec/containers/0/name
  value: web
- op: add
  path: /spec/template/spec/containers/0/lifecycle
  value:
    preStop:
      sleep:
        seconds: 10
";
    let patch = patch_manifests(&rollout, &[web(PreStopSleep(None, 10))]);
    assert_eq!(patch.file_text("rollout-web.yaml"), expected);
    assert!(patch.file_text("kustomization.yaml").contains("target:\n      group: argoproj.io\n      kind: Rollout\n"));
    assert!(patch.file_text(Patch::SCRIPT).contains("kubectl patch rollout.argoproj.io/web --type=json --patch-file"));
}

#[test]
fn a_readiness_probe_reuses_a_health_endpoint_and_never_probes_udp() {
    let live = web_manifests_with_containers(
        &WEB_CONTAINER_YAML.replace("ports:", "livenessProbe: {httpGet: {path: /healthz, port: http}}, ports:"),
    );
    let reused = patch_manifests(&live, &[web(ReadinessPeriod(2))]);
    assert!(reused.file_text("deployment-web.yaml").contains("httpGet:\n              path: /healthz\n"));
    reused.assert_web_setting("readiness", "{ period = \"2s\" }");
    let tcp = patch_manifests(&web_manifests_with_containers(WEB_CONTAINER_YAML), &[web(ReadinessProbe(None))]);
    assert!(
        tcp.file_text("deployment-web.yaml").contains("tcpSocket:\n              port: http\n")
            && tcp.has_note_containing("503")
    );
    let udp = web_manifests_with_containers(WEB_CONTAINER_YAML).replace("port: 80,", "port: 80, protocol: UDP,");
    assert!(
        patch_manifests(&udp, &[web(ReadinessProbe(None))]).manual_change_instruction().contains("No Service targets")
    );
}

#[test]
fn no_probe_is_written_for_a_server_behind_the_proxy_that_the_service_targets() {
    let patch = |application: &str, config: &str| {
        let pod = format!(
            "volumes: [{{name: c, configMap: {{name: c}}}}], containers: [{{name: nginx, image: nginx, ports: \
             [{{name: http, containerPort: 80}}]}}, {{name: app, {application} ports: [{{containerPort: 9000}}]}}]"
        );
        let manifests = deployment_manifest("web", "", &pod)
            + &service_manifest("", CLUSTER_IP_SPEC_YAML)
            + &flow_style_manifest("v1", "ConfigMap", "name: c", &format!("data: {{conf: '{config}'}}"));
        patch_manifests(&manifests, &[web(ReadinessProbe(None))])
    };
    let foreign_check = "command: [uvicorn], livenessProbe: {httpGet: {port: 80}},";
    for (application, config) in [("command: [uvicorn],", ""), ("", "listen = 127.0.0.1:9000"), (foreign_check, "")] {
        assert!(patch(application, config).manual_change_instruction().contains("No Service targets"), "{application}");
    }
}

#[test]
fn startup_probe_copies_the_liveness_check_unless_it_may_contain_a_credential() {
    let of = |command: &str| {
        let probe = format!("livenessProbe: {{exec: {{command: [{command}]}}, periodSeconds: 1}}, ports:");
        patch_manifests(
            &web_manifests_with_containers(&WEB_CONTAINER_YAML.replace("ports:", &probe)),
            &[web(StartupProbe { period: 5, failures: 24 })],
        )
    };
    let patch = of("ping, '6379'");
    assert!(patch.file_text("deployment-web.yaml").contains("- ping\n                - \"6379\"\n"));
    patch.assert_web_setting("startup", "{ period = \"5s\", failure_threshold = 24 }");
    assert!(of("ping, --password=hunter2").manual_change_instruction().contains("credential"));
}

#[test]
fn new_pdb_uses_the_workload_selector_and_adds_no_namespace() {
    let manifests =
        deployment_manifest("web", "app.kubernetes.io/version: v1", &format!("containers: [{WEB_CONTAINER_YAML}]"));
    let patch = patch_manifests(&manifests, &[web(Pdb(PdbChange::OneAtATime))]);
    let expected = "apiVersion: policy/v1\nkind: PodDisruptionBudget\nmetadata:\n  name: web\nspec:\n  \
                    maxUnavailable: 1\n  selector:\n    matchLabels:\n      app: web\n";
    assert_eq!(
        (patch.file_text("pdb-web.yaml").as_str(), patch.patched_web_setting("pdb").as_str()),
        (expected, "{ max_unavailable = 1 }")
    );
    assert!(
        patch_for_minor_version(20, &manifests, &[web(Pdb(PdbChange::OneAtATime))])
            .file_text("pdb-web.yaml")
            .contains("policy/v1beta1")
    );
}

#[test]
fn no_pod_gets_a_second_pdb() {
    let pod = format!("containers: [{WEB_CONTAINER_YAML}]");
    let both = deployment_manifest("web", "", &pod) + &deployment_manifest("canary", "track: canary", &pod);
    let two =
        patch_manifests(&both, &[web(Pdb(PdbChange::OneAtATime)), change_of("canary", Pdb(PdbChange::OneAtATime))]);
    assert_eq!(two.imported.scenario.matches("\npdb = ").count(), 2);
    assert!(!two.imported.scenario.contains("[[budget]]") && two.file_text("pdb-web.yaml").contains("DoesNotExist"));

    let budget =
        flow_style_manifest("policy/v1", "PodDisruptionBudget", "name: all", "spec: {minAvailable: 9, selector: {}}");
    assert!(
        patch_manifests(&(both.clone() + &budget), &[web(Pdb(PdbChange::OneAtATime))])
            .manual_change_instruction()
            .contains("PodDisruptionBudget all")
    );
    for (manifests, set) in [
        (both, Change::SharedPdb("all".to_owned())),
        (web_manifests_with_containers(WEB_CONTAINER_YAML), web(Pdb(PdbChange::OneAtATime))),
    ] {
        let changed = patch_manifests(&(manifests + &budget), &[set]);
        assert_eq!(changed.file_names(), ["pdb-all.yaml"]);
        assert!(changed.file_text("pdb-all.yaml").ends_with("spec:\n  maxUnavailable: 1\n  minAvailable: null\n"));
    }
}

#[test]
fn under_an_autoscaler_the_minimum_is_raised_instead_of_the_replicas() {
    let target = "scaleTargetRef: {kind: Deployment, name: web}";
    let hpa = flow_style_manifest(
        "autoscaling/v2",
        "HorizontalPodAutoscaler",
        "name: web",
        &format!("spec: {{{target}, maxReplicas: 1}}"),
    );
    let patch = patch_manifests(
        &(web_manifests_with_containers(WEB_CONTAINER_YAML) + &hpa),
        &[web(Replicas(2)), web(MinReplicas(2))],
    );
    assert_eq!(patch.file_names(), ["hpa-web.yaml"]);
    patch.assert_web_setting("replicas", "2");
    assert!(patch.file_text("hpa-web.yaml").ends_with("spec:\n  minReplicas: 2\n  maxReplicas: 2\n"));
    let keda = flow_style_manifest("keda.sh/v1alpha1", "ScaledObject", "name: web", &format!("spec: {{{target}}}"));
    let patch = patch_manifests(&(web_manifests_with_containers(WEB_CONTAINER_YAML) + &keda), &[web(Replicas(2))]);
    assert_eq!(patch.file_text("scaledobject-web.yaml"), "\n- op: add\n  path: /spec/minReplicaCount\n  value: 2\n");
}

#[test]
fn replicas_added_to_a_healthy_live_workload_are_not_imported_as_missing_pods() {
    let status =
        "status: {observedGeneration: 1, replicas: 1, readyReplicas: 1, availableReplicas: 1}, spec: {replicas: 1,";
    for kind in ["Deployment", "StatefulSet"] {
        let live = web_manifests_with_containers(WEB_CONTAINER_YAML)
            .replacen("spec: {", status, 1)
            .replace("Deployment", kind);
        let patch = patch_manifests(&live, &[web(Replicas(2))]);
        patch.assert_web_setting("replicas", "2");
        patch.assert_web_setting("pods", "unset");
        let target = format!("spec: {{scaleTargetRef: {{kind: {kind}, name: web}}, maxReplicas: 5}}");
        let scaled = patch_manifests(
            &(live + &flow_style_manifest("autoscaling/v2", "HorizontalPodAutoscaler", "name: web", &target)),
            &[web(Replicas(2))],
        );
        scaled.assert_web_setting("replicas", "2");
        scaled.assert_web_setting("pods", "unset");
    }
}

#[test]
fn spread_patch_uses_only_fields_the_cluster_supports_and_keeps_other_constraints() {
    let file = |minor| {
        patch_for_minor_version(
            minor,
            &web_manifests_with_containers(WEB_CONTAINER_YAML),
            &[web(Spread(SpreadTopology::Hosts))],
        )
        .file_text("deployment-web.yaml")
    };
    let has = |minor| ["nodeTaintsPolicy: Honor", "- pod-template-hash"].map(|field| file(minor).contains(field));
    assert_eq!([has(25), has(26), has(27)], [[false, false], [true, false], [true, true]]);
    for (key, operation) in [("kubernetes.io/hostname", "Constraints/0/whenUnsatisfiable"), ("rack", "Constraints/-")] {
        let soft = format!(
            "topologySpreadConstraints: [{{maxSkew: 1, topologyKey: {key}, whenUnsatisfiable: ScheduleAnyway, \
             labelSelector: {{matchLabels: {{app: web}}}}}}], containers: [{WEB_CONTAINER_YAML}]"
        );
        let patch = patch_manifests(&deployment_manifest("web", "", &soft), &[web(Spread(SpreadTopology::Hosts))]);
        assert!(patch.file_text("deployment-web.yaml").contains(operation), "{key}");
        patch.assert_web_setting("spread", "\"hosts\"");
        patch.assert_web_setting("node_taints_policy", "\"Honor\"");
    }
    patch_manifests(&web_manifests_with_containers(WEB_CONTAINER_YAML), &[web(HostAntiAffinity)])
        .assert_web_setting("spread", "\"one-per-host\"");
}

#[test]
fn load_balancer_settings_go_to_the_service_and_the_namespace() {
    let aws = "service.beta.kubernetes.io/aws-load-balancer-";
    let behind = |annotations: &str, spec: &str| {
        let metadata = format!("annotations: {{{annotations}}}");
        deployment_manifest("web", "", &format!("containers: [{WEB_CONTAINER_YAML}]"))
            + &service_manifest(&metadata, &format!("type: LoadBalancer, {spec}{CLUSTER_IP_SPEC_YAML}"))
    };
    let classic = behind(&format!("{aws}internal: 'true'"), "externalTrafficPolicy: Local, ");
    let patch = patch_manifests(&classic, &[web(DrainingTimeout(60)), web(ClusterPolicy)]);
    patch.assert_web_setting("load_balancer.draining", "\"60s\"");
    patch.assert_web_setting("load_balancer.external_traffic_policy", "unset");
    assert!(patch.patch.restarts.is_empty() && !patch.file_text("service-web.yaml").contains("null"));

    let nlb = behind(&format!("{aws}type: nlb-ip, {aws}target-group-attributes: stickiness.enabled=true"), "");
    let patch = patch_manifests(&nlb, &[web(DrainingTimeout(60)), web(KeepUnhealthyConnections)]);
    assert!(
        patch
            .file_text("service-web.yaml")
            .contains("stickiness.enabled=true,deregistration_delay.timeout_seconds=60,target_")
    );
    let gate = [web(ReadinessGate)];
    assert!(patch_manifests(&nlb, &gate).manual_change_instruction().contains("kubectl label namespace"));
    let namespace = flow_style_manifest("v1", "Namespace", "name: default", "spec: {}");
    patch_manifests(&(nlb + &namespace), &gate).assert_web_setting("load_balancer.readiness_gate", "true");
}

#[test]
fn an_injected_proxy_is_configured_with_annotations() {
    let istio = ("sidecar.istio.io/inject: 'true'", ", shutdown_timeout = \"0s\"");
    for (mark, more) in [istio, ("linkerd.io/inject: enabled", "")] {
        let meshed = deployment_manifest("web", mark, &format!("containers: [{WEB_CONTAINER_YAML}]"));
        patch_manifests(&meshed, &[web(NativeSidecar)]).assert_web_setting("sidecar", "{ native = true }");
        for seconds in [20, 50] {
            patch_manifests(&meshed, &[web(SidecarDrain(seconds))])
                .assert_web_setting("sidecar", &format!("{{ native = false, pre_stop = \"{seconds}s\"{more} }}"));
        }
    }
}

#[test]
fn operator_and_helm_managed_objects_get_a_note_on_where_to_make_the_change() {
    let with = |metadata: &str| {
        patch_manifests(
            &web_manifests_with_containers(WEB_CONTAINER_YAML).replacen(
                "name: web",
                &format!("name: web, {metadata}"),
                1,
            ),
            &[web(Replicas(2))],
        )
    };
    assert!(
        with("ownerReferences: [{kind: Grafana, name: main}]").manual_change_instruction().contains("in Grafana main")
    );
    let helm = with("labels: {app.kubernetes.io/managed-by: Helm}");
    assert!(helm.has_note_containing("chart's values") && helm.patched_web_setting("replicas") == "2");
    // `on_sigterm` is not a manifest field, so the user gets an instruction for a manual change instead of a patch.
    assert_eq!(
        patch_manifests(&web_manifests_with_containers(WEB_CONTAINER_YAML), &[web(ProgramChange::DrainOnSigterm)])
            .manual_change_instruction(),
        "Application web: on SIGTERM, stop accepting connections, answer on open ones with `Connection: close` \
         or GOAWAY, and finish the requests in flight."
    );
}

#[test]
fn file_names_are_unique_and_every_copy_of_an_object_is_patched() {
    let named = |metadata: &str| {
        deployment_manifest("web", "", &format!("containers: [{WEB_CONTAINER_YAML}]")).replacen(
            "name: web",
            metadata,
            1,
        )
    };
    let all = ["name: web", "name: web", "name: web, namespace: shop", "name: kustomization, namespace: x"]
        .map(named)
        .concat();
    let patch = patch_manifests(
        &all,
        &[web(Replicas(2)), change_of("shop-web", Replicas(2)), change_of("kustomization", Replicas(2))],
    );
    assert_eq!(
        patch.file_names(),
        ["deployment-web.yaml", "deployment-shop-web.yaml", "deployment-kustomization.yaml"]
    );
    assert_eq!(patch.imported.scenario.matches("\nreplicas = 2").count(), 3);
}

#[test]
fn a_paused_deployment_gets_no_patch_that_its_pods_would_ignore() {
    let manifests = web_manifests_with_containers(WEB_CONTAINER_YAML);
    assert!(!patch_manifests(&manifests, &[web(PreStopSleep(None, 10))]).file_names().is_empty());
    let paused = manifests.replacen("selector:", "paused: true, selector:", 1);
    assert!(patch_manifests(&paused, &[web(PreStopSleep(None, 10))]).file_names().is_empty());
}
