//! Limits and costs that must fit a large input.

use rollproof::Verdict;

use crate::common::{flow_style_manifest, import_yaml_text, parse, run};

/// The callers of the workload `pdf`, if this many others load its address from one ConfigMap.
fn callers_of_shared_address(users: u32) -> Vec<String> {
    let deployment = |name: &str, keys: &str| {
        let pod = format!("metadata: {{labels: {{app: {name}}}}}, spec: {{containers: [{{name: a, image: a{keys}}}]}}");
        let spec = format!("spec: {{selector: {{matchLabels: {{app: {name}}}}}, template: {{{pod}}}}}");
        flow_style_manifest("apps/v1", "Deployment", &format!("name: {name}"), &spec)
    };
    let mut text = flow_style_manifest("v1", "ConfigMap", "name: urls", "data: {PDF_URL: 'http://pdf'}");
    text += &flow_style_manifest("v1", "Service", "name: pdf", "spec: {selector: {app: pdf}, ports: [{port: 80}]}");
    text += &deployment("pdf", "");
    text.extend(
        (0..users).map(|user| deployment(&format!("user-{user}"), ", envFrom: [{configMapRef: {name: urls}}]")),
    );
    let scenario: toml::Table = import_yaml_text(&text).scenario.parse().expect("the import writes TOML");
    let groups = scenario["app"]["pdf"]["traffic"].as_table().expect("it has clients").values();
    groups.map(|group| group["from"].as_str().expect("a place").to_owned()).collect()
}

#[test]
fn a_config_map_that_many_workloads_load_shows_a_call_but_not_by_each() {
    assert_eq!(callers_of_shared_address(2), ["app:user-0", "app:user-1"]);
    assert_eq!(callers_of_shared_address(3), ["pool:clients"]);
}

#[test]
fn the_default_time_limit_covers_many_nodes_one_at_a_time() {
    let text = "schema = 1\nstrategy.name = 'gke-surge'\ncluster.version = { from = '1.35.0', to = '1.36.0' }\n\
                [[node_pool]]\nname = 'workers'\ncount = 220\nmachine.boot = '7m'";
    let outcome = run(&parse("many.toml", text, &[]), 1);
    assert!(outcome.upgrade.seconds > 24.0 * 3600.0, "the upgrade takes only {} s", outcome.upgrade.seconds);
    assert_eq!(outcome.verdict, Verdict::Holds);
}
