//! The gate, `compare` and `advise` agree with `run`, and an option takes effect or is said to have none.

use crate::common::{TestDir, flow_style_manifest};

const SOUND: &str = "readinessProbe: {httpGet: {port: 8080}}, lifecycle: {preStop: {sleep: {seconds: 10}}}";

/// A Deployment whose pods have the label `app: APP`, with further fields of its container.
fn deployment(name: &str, app: &str, replicas: u32, fields: &str) -> String {
    let labels = format!("{{app: {app}, part: {name}}}");
    let spec = format!(
        "spec: {{replicas: {replicas}, selector: {{matchLabels: {labels}}}, \
         template: {{metadata: {{labels: {labels}}}, \
         spec: {{containers: [{{name: main, image: 'example.com/{app}:1', {fields}}}]}}}}}}"
    );
    flow_style_manifest("apps/v1", "Deployment", &format!("name: {name}"), &spec)
}

fn service(app: &str) -> String {
    let spec = format!("spec: {{selector: {{app: {app}}}, ports: [{{port: 8080}}]}}");
    flow_style_manifest("v1", "Service", &format!("name: {app}"), &spec)
}

fn pdb(app: &str) -> String {
    let spec = format!("spec: {{maxUnavailable: 1, selector: {{matchLabels: {{app: {app}}}}}}}");
    flow_style_manifest("policy/v1", "PodDisruptionBudget", &format!("name: {app}"), &spec)
}

fn shrink_downtimes(json: &mut serde_json::Value) {
    for (key, value) in json.as_object_mut().into_iter().flatten() {
        match key.as_str() {
            "downtime_s" => *value = 1.into(),
            _ => shrink_downtimes(value),
        }
    }
}

/// Two EKS node groups with different settings.
const GROUPS: &str = "{apiVersion: eksctl.io/v1alpha5, kind: ClusterConfig, metadata: {name: shop, version: '1.34'}, \
    managedNodeGroups: [{name: a, desiredCapacity: 3, updateConfig: {maxUnavailable: 1}}, \
    {name: b, desiredCapacity: 3, updateConfig: {maxUnavailable: 2}}]}\n";

fn groups() -> TestDir {
    TestDir::with_files(&[("eks.yaml", &format!("{GROUPS}{}", deployment("web", "web", 2, "")))])
}

#[test]
fn another_strategy_keeps_the_pool_settings_that_it_has_and_names_the_others() {
    let dir = groups();
    dir.run("import eks.yaml --strategy gke-surge").assert_stdout_has("strategy.max_unavailable = 2");
    dir.run("run eks.yaml --strategy eksctl --seed 1 --no-out --full").assert_says("max_unavailable of node pool b");
}

const WINDOW: &str = "schema = 1\ncluster.version = { from = '1.35', to = '1.36' }\nstrategy.name = 'gke-surge'\n\
    node_pool = [{ name = 'workers', count = 6 }]\nobjective.max_duration = '50m'\n";

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn a_win_over_a_variant_that_only_an_estimate_refutes_says_so() {
        let probe = "resources: {requests: {cpu: 1}}, readinessProbe: {httpGet: {port: 8080}, initialDelaySeconds: 45}";
        let claim = "containers: [";
        let volume = format!("volumes: [{{name: data, persistentVolumeClaim: {{claimName: data}}}}], {claim}");
        let wiki = deployment("wiki", "wiki", 1, probe).replace(claim, &volume) + &service("wiki");
        let web = deployment("web", "web", 6, &format!("resources: {{requests: {{cpu: 1}}}}, {SOUND}"));
        let yaml = wiki + &web + &service("web") + &pdb("web");
        let dir =
            TestDir::with_files(&[("apps.yaml", &yaml), ("facts.toml", "[pool.workers]\ncount = 6\ncpu = '2'\n")]);
        dir.run("compare apps.yaml --facts facts.toml --strategies karpenter,eksctl --max-downtime 5m --seeds 20")
            .assert_says("but eksctl is better if nodes stop 30 s later");
    }

    #[test]
    fn a_canary_of_a_known_victim_passes_the_gate() {
        let caller = format!("{SOUND}, env: [{{name: CATALOG_URL, value: 'http://catalog:8080'}}]");
        let web = deployment("web", "web", 2, &caller) + &service("web") + &pdb("web");
        let base = web + &deployment("catalog", "catalog", 1, "") + &service("catalog");
        let dir = TestDir::with_files(&[("apps.yaml", &base)]);
        let gate =
            "run apps.yaml --strategy kubeadm --set node_pool.workers.count=3 --seeds 2 --no-out --baseline b.json";
        dir.run(&format!("{gate} --update-baseline"));
        dir.write("apps.yaml", base.clone() + &deployment("canary", "web", 1, &caller));
        dir.run(gate).assert_code(0);
        dir.write("apps.yaml", base + &deployment("mail", "mail", 2, &caller) + &pdb("mail"));
        dir.run(gate).assert_code(1).assert_says("it now also affects default/mail");
    }

    #[test]
    fn a_downtime_that_grows_with_the_assumed_nodes_is_a_note() {
        let store = deployment("store", "store", 1, "") + &service("store");
        let with_workers =
            |replicas| store.clone() + &deployment("jobs", "jobs", replicas, "resources: {requests: {cpu: 1}}");
        let dir = TestDir::with_files(&[("apps.yaml", &with_workers(12))]);
        let gate = "run apps.yaml --strategy kubeadm --seeds 12 --no-out --baseline b.json";
        dir.run(&format!("{gate} --update-baseline"));
        let mut baseline: serde_json::Value = serde_json::from_str(&dir.read("b.json")).unwrap();
        shrink_downtimes(&mut baseline);
        dir.write("b.json", baseline.to_string());
        dir.run(gate).assert_code(1).assert_says("its mean downtime was");
        dir.write("apps.yaml", with_workers(2));
        dir.run(gate).assert_code(0).assert_says("state the nodes in a facts file");
    }

    #[test]
    fn a_varied_setting_reaches_imported_pools_that_differ() {
        let result = groups().run("compare eks.yaml --vary strategy.max_unavailable=1,3 --seeds 6 -o json").json();
        assert_eq!(result["winner"], "strategy.max_unavailable=3");
    }

    #[test]
    fn every_command_names_the_estimate_that_decides_the_window() {
        let dir = TestDir::with_files(&[("plan.toml", WINDOW)]);
        for command in ["run", "advise", "compare --vary strategy.max_unavailable=0,0%"] {
            dir.run(&format!("{command} plan.toml --seeds 2")).assert_says("--set node_pool.workers.node_time=");
        }
    }

    #[test]
    fn identical_runs_are_no_tie() {
        let dir = groups();
        let compare = "compare eks.yaml --vary strategy.eviction_limit=15m,20m --seeds 2";
        dir.run(compare).assert_says("has no effect on any run");
        let result = dir.run(&format!("{compare} -o json")).json();
        assert_eq!(result["no_winner"], "no-effect");
        assert_eq!(result["ties"], serde_json::json!([]));
    }
}
