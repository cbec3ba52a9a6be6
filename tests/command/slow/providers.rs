//! Tests what managed services, Karpenter and the scheduler do during a drain, from manifests.

use serde_json::Value;

use crate::common::{TestDir, flow_style_manifest as manifest};

const SELECTOR: &str = "{matchLabels: {app: web}}";
const THREE_ZONES: &str = "[pool.workers]\ncount = 3\nzones = 3\ncpu = 4000\nmemory = 16000";
const CLAIM: &str = "volumeClaimTemplates: [{metadata: {name: data}, spec: {storageClassName: disks}}],";

/// A workload with a Service, a probe and a preStop sleep. `spec` and `pod` are more fields, each ending in a comma.
fn web(kind: &str, replicas: u32, spec: &str, pod: &str) -> String {
    let container = "{name: web, image: web, readinessProbe: {tcpSocket: {port: 80}, periodSeconds: 5}, \
                     lifecycle: {preStop: {sleep: {seconds: 15}}}}";
    let template = format!("{{metadata: {{labels: {{app: web}}}}, spec: {{{pod} containers: [{container}]}}}}");
    let spec = format!("spec: {{{spec} replicas: {replicas}, selector: {SELECTOR}, template: {template}}}");
    let service = "spec: {selector: {app: web}, ports: [{port: 80}]}";
    manifest("apps/v1", kind, "name: web", &spec) + &manifest("v1", "Service", "name: web", service)
}

fn pdb() -> String {
    let spec = format!("spec: {{maxUnavailable: 1, selector: {SELECTOR}}}");
    manifest("policy/v1", "PodDisruptionBudget", "name: web", &spec)
}

fn node(name: &str, zone: &str, labels: &str) -> String {
    let metadata = format!("name: {name}, labels: {{topology.kubernetes.io/zone: {zone}, {labels}}}");
    manifest("v1", "Node", &metadata, "status: {allocatable: {cpu: 4, memory: 8Gi, pods: 110}}")
}

fn run(manifests: &str, facts: &str, options: &str) -> Value {
    let dir = TestDir::with_files(&[("in.yaml", manifests), ("facts.toml", facts)]);
    dir.run(&format!("run in.yaml --facts facts.toml --to 1.36 --no-out --jobs 1 -o json --accept assumed {options}"))
        .json()
}

fn import(manifests: &str) -> toml::Table {
    let output = TestDir::with_files(&[("in.yaml", manifests)]).run("import in.yaml --to 1.36").assert_code(0);
    output.stdout.parse().expect("a scenario")
}

fn spread(fields: &str) -> String {
    let constraint = "maxSkew: 1, topologyKey: topology.kubernetes.io/zone, whenUnsatisfiable: DoNotSchedule";
    web("Deployment", 6, "", &format!("topologySpreadConstraints: [{{{constraint}, {fields}}}],")) + &pdb()
}

#[test]
fn a_cordoned_node_is_a_domain_unless_the_constraint_honors_taints_or_counts_no_pod() {
    let verdict = |fields: &str| run(&spread(fields), THREE_ZONES, "--strategy kubeadm --seed 1")["verdict"].clone();
    assert_eq!(verdict(&format!("labelSelector: {SELECTOR}")), "refuted");
    assert_eq!(verdict(&format!("labelSelector: {SELECTOR}, nodeTaintsPolicy: Honor")), "holds");
    assert_eq!(verdict("labelSelector: {}"), "holds");
    assert_eq!(verdict("labelSelector: {}, matchLabelKeys: [app]"), "refuted");
}

#[test]
fn the_fix_for_a_spread_constraint_that_blocks_a_drain_needs_no_node() {
    let result = run(&spread(&format!("labelSelector: {SELECTOR}")), THREE_ZONES, "--strategy kubeadm --seeds 3");
    assert_eq!(result["findings"][0]["fix_overrides"][0], "app.web.node_taints_policy=\"Honor\"");
    assert_eq!(result["findings"][0]["fix_status"], "tested");
}

#[test]
fn eks_fails_if_a_pod_returns_to_the_drained_node() {
    let result = |toleration: &str, options: &str| {
        let input = web("Deployment", 2, "", &format!("tolerations: [{toleration}],")) + &pdb();
        run(&input, THREE_ZONES, &format!("--strategy eks --seed 1 {options}"))
    };
    let blocks = |result: Value| result["findings"].as_array().unwrap().iter().any(|it| it["severity"] == "blocks");
    assert_eq!(result("{operator: Exists}", "")["findings"][0]["cause"], "tolerates-cordon");
    assert!(!blocks(result("{operator: Exists}", "--set strategy.force=true")));
    assert_eq!(result("{operator: Exists}", "--accept blocks:default/web")["upgrade"]["result"], "completed");
    assert_eq!(result("{key: CriticalAddonsOnly, operator: Exists}", "")["verdict"], "holds");
}

#[test]
fn aks_surges_by_a_tenth_of_the_pool() {
    let result = run(&web("Deployment", 0, "", ""), "[pool.workers]\ncount = 21", "--strategy aks --seed 1");
    assert_eq!(result["peak_extra_nodes"], 3);
}

#[test]
fn aks_waits_for_a_disk_and_a_zone_redundant_one_attaches_in_any_zone() {
    let outage = |sku: &str, facts: &str, seed: u32| {
        let class = format!("provisioner: disk.csi.azure.com, parameters: {{skuName: {sku}}}");
        let class = manifest("storage.k8s.io/v1", "StorageClass", "name: disks", &class);
        let result = run(&(web("StatefulSet", 1, CLAIM, "") + &class), facts, &format!("--strategy aks --seed {seed}"));
        result["findings"][0]["seconds"].as_f64().unwrap()
    };
    let one_zone = THREE_ZONES.replace("zones = 3", "zones = 1");
    for seed in 1..=2 {
        assert!(outage("Premium_LRS", &one_zone, seed) < 120.0);
        assert!((5.0..120.0).contains(&outage("Premium_ZRS", THREE_ZONES, seed)));
    }
    assert!(outage("Premium_LRS", THREE_ZONES, 1) > 120.0);
}

#[test]
fn a_volumes_node_affinity_is_evaluated_against_the_nodes() {
    let reach = |nodes: &str, key: &str, values: &str| {
        let term = format!("{{matchExpressions: [{{key: {key}, operator: In, values: [{values}]}}]}}");
        let spec = format!("spec: {{csi: {{driver: x}}, nodeAffinity: {{required: {{nodeSelectorTerms: [{term}]}}}}}}");
        let claim = manifest("v1", "PersistentVolumeClaim", "name: data-web-0", "spec: {volumeName: pv}");
        let volume = manifest("v1", "PersistentVolume", "name: pv", &spec);
        let scenario = import(&(web("StatefulSet", 1, CLAIM, "") + &claim + &volume + nodes));
        let binds = scenario["app"]["web"]["volume"].get("binds").and_then(|it| it.as_str()).unwrap_or("zone");
        format!("{binds}{}", if scenario.contains_key("gap") { " with a gap" } else { "" })
    };
    let nodes = [
        node("a", "x", "site: one, rack: r1, id: a, all: sure"),
        node("b", "x", "site: one, rack: r1, id: b, all: sure"),
        node("c", "x", "site: one, rack: r2, id: c, all: sure"),
        node("d", "w", "site: two, rack: r3, id: d, all: sure"),
        node("e", "z", "site: six, rack: r4, id: e, all: sure"),
    ];
    let nodes = nodes.concat();
    assert_eq!(reach(&nodes, "id", "a"), "node");
    assert_eq!(reach(&nodes, "rack", "r1"), "zone with a gap");
    assert_eq!(reach(&nodes, "site", "one"), "zone");
    assert_eq!(reach(&nodes, "all", "sure"), "region");
    assert_eq!(reach(&nodes, "topology.kubernetes.io/zone", "x, w"), "zone");
    assert_eq!(reach(&nodes, "topology.kubernetes.io/zone", "x, w, z"), "region");
    assert_eq!(reach("", "site", "one"), "node");
    assert_eq!(reach("", "csi.hetzner.cloud/location", "fsn1"), "zone");
}

#[test]
fn karpenter_launches_a_node_for_a_preference_unless_it_is_told_not_to() {
    let key = format!("topologyKey: kubernetes.io/hostname, labelSelector: {SELECTOR}");
    let terms = format!("[{{weight: 1, podAffinityTerm: {{{key}}}}}]");
    let anti = format!("affinity: {{podAntiAffinity: {{preferredDuringSchedulingIgnoredDuringExecution: {terms}}}}},");
    let soft = format!("topologySpreadConstraints: [{{maxSkew: 1, whenUnsatisfiable: ScheduleAnyway, {key}}}],");
    let fewest_ready =
        |input: &str| run(input, THREE_ZONES, "--strategy karpenter --seed 1")["pods"]["min_ready"]["web"].clone();
    assert_eq!(fewest_ready(&web("Deployment", 3, "", &anti)), 2);
    assert_eq!(fewest_ready(&web("Deployment", 3, "", &soft)), 2);
    assert_ne!(fewest_ready(&web("Deployment", 3, "", "")), 2);
    let pod = "spec: {containers: [{name: a, image: karpenter, env: [{name: PREFERENCE_POLICY, value: Ignore}]}]}";
    let ignored = import(&(web("Deployment", 3, "", &anti) + &manifest("v1", "Pod", "name: karpenter", pod)));
    assert!(ignored["app"]["web"].get("preferred_spread").is_none());
}

#[test]
fn the_pending_pod_of_an_unfinished_rollout_is_a_gap() {
    let pod = |name: &str, spec: &str, status: &str| {
        let fields = format!("spec: {{{spec} containers: [{{name: web, image: web}}]}}, status: {{{status}}}");
        manifest("v1", "Pod", &format!("name: {name}, labels: {{app: web}}"), &fields)
    };
    let dump = node("a", "x", "") + &web("Deployment", 1, "", "") + &pod("old", "nodeName: a,", "phase: Running");
    let pending = pod("new", "", "phase: Pending, conditions: [{type: PodScheduled, status: 'False'}]");
    assert_eq!(import(&(dump.clone() + &pending))["gap"][0]["id"].as_str(), Some("field:default/web:rollout"));
    assert!(!import(&(dump + &pod("new", "nodeName: a,", "phase: Running"))).contains_key("gap"));
}

#[test]
fn openshifts_api_servers_leave_the_load_balancer_before_they_stop() {
    let dir = TestDir::with_files(&[("in.yaml", &web("Deployment", 3, "", ""))]);
    let resolved = dir.run("check in.yaml --to 1.36 --strategy openshift --resolved");
    resolved.assert_stdout_has("shutdown_delay = \"70s\"").assert_stdout_has("check = \"readyz\"");
}

#[test]
fn a_pre_stop_sleep_that_a_leader_failover_outlasts_is_explained() {
    // The tool drains a worker while the control-plane nodes reboot, and the lease outlasts any of their reboots.
    let options = "--strategy openshift --seeds 3 --set cluster.control_plane.controllers.lease_duration=5m";
    let result = run(&(web("Deployment", 3, "", "") + &pdb()), THREE_ZONES, options);
    let details = result["findings"][0]["details"].as_str().unwrap_or_default();
    assert!(details.contains("kube-controller-manager had no leader for"), "{:#}", result["findings"]);
}
