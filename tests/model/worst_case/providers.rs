//! What a provider's strategy implies for the load balancer, and what a drain does to a database without a volume.

use rollproof::{ImportOptions, Scenario, Verdict};

use crate::common::{assert_contains, flow_style_manifest, import_with_options, owned_strings, trusting};

/// Three replicas of `image` with a PDB, a probe and a preStop sleep. `pod` and `service` are more fields.
fn scenario(image: &str, pod: &str, service: &str, strategy: &str, overrides: &[&str]) -> Scenario {
    let selector = "selector: {matchLabels: {app: web}}";
    let container = format!(
        "{{name: main, image: {image}, readinessProbe: {{tcpSocket: {{port: 80}}}}, \
         lifecycle: {{preStop: {{sleep: {{seconds: 15}}}}}}}}"
    );
    let template = format!("{{metadata: {{labels: {{app: web}}}}, spec: {{{pod} containers: [{container}]}}}}");
    let objects = [
        ("apps/v1", "Deployment", format!("replicas: 3, {selector}, template: {template}")),
        ("v1", "Service", format!("{service} selector: {{app: web}}, ports: [{{port: 80}}]")),
        ("policy/v1", "PodDisruptionBudget", format!("maxUnavailable: 1, {selector}")),
    ];
    let yaml =
        objects.map(|(api, kind, spec)| flow_style_manifest(api, kind, "name: web", &format!("spec: {{{spec}}}")));
    let options = ImportOptions { to: Some("1.35".into()), ..Default::default() };
    let text = import_with_options(&yaml.concat(), &options).scenario;
    trusting(
        rollproof::internals::scenario::parse("web.toml", &text, &owned_strings(overrides), Some(strategy))
            .expect("a scenario"),
    )
}

#[test]
fn a_strategy_selects_its_providers_load_balancer_after_the_import() {
    let preset = |service: &str, strategy, overrides: &[&str]| {
        let scenario = scenario("web", "", service, strategy, overrides);
        let resolved: toml::Table = rollproof::internals::scenario::resolved(&scenario).parse().unwrap();
        let is_assumed = resolved["assumed"].get("load-balancer").is_some_and(|it| it.as_array().unwrap().len() == 1);
        (resolved["app"]["web"]["load_balancer"]["preset"].as_str().unwrap().to_owned(), is_assumed)
    };
    for (strategy, expected) in
        [("eks-managed", "elb-classic"), ("aks-rolling", "azure"), ("gke-surge", "google"), ("eks-auto", "nlb-ip")]
    {
        assert_eq!(preset("type: LoadBalancer,", strategy, &[]), (expected.to_owned(), false));
    }
    let generic = ("generic".to_owned(), true);
    assert_eq!(preset("type: LoadBalancer,", "kubeadm", &[]), generic);
    assert_eq!(preset("type: NodePort,", "aks-rolling", &[]), generic);
    assert_eq!(preset("type: LoadBalancer, loadBalancerClass: example.com/own,", "aks-rolling", &[]), generic);
    assert_eq!(preset("type: LoadBalancer,", "aks-rolling", &["app.web.cloud_balancer=false"]), generic);
}

/// The ids of the assumptions without which `scenario` would not hold.
fn decisive(scenario: &Scenario) -> Vec<&'static str> {
    let outcome = trusting(scenario.clone()).run(1).expect("the run ends");
    assert_eq!(outcome.verdict, Verdict::Holds);
    outcome.caveats.assumptions.iter().filter(|it| it.flips_verdict == Some(true)).map(|it| it.id).collect()
}

const LOCAL: &str = "type: LoadBalancer, externalTrafficPolicy: Local,";

const SLOW_STOP: [&str; 2] = ["app.web.pre_stop=120s", "app.web.grace=150s"];

#[test]
fn the_time_of_the_eks_exclusion_label_is_tested_unless_it_is_stated() {
    let is_decisive = |more: &[&str]| {
        let balancer = ["app.web.load_balancer.preset=elb-classic", "app.web.load_balancer.draining=300s"];
        let overrides = [&SLOW_STOP, &balancer, &["objective.max_exposed=1s"][..], more].concat();
        decisive(&scenario("web", "", LOCAL, "eks-managed", &overrides)).contains(&"exclusion-label")
    };
    assert!(is_decisive(&[]));
    assert!(!is_decisive(&["strategy.exclude_from_load_balancers=after-drain"]));
}

#[test]
fn the_order_of_a_clusters_pools_is_tested() {
    let text = "schema = 1\ncluster.version = { from = '1.33.4', to = '1.34.2' }\nstrategy.name = 'eks-managed'\n\
        node_pool = [{ name = 'a', count = 1 }, { name = 'b', count = 1 }]\n\
        app.web = { replicas = 2, spread = 'one-per-host', start_up = '30s', pre_stop = '10s', readiness = {}, \
        service = 'LoadBalancer', load_balancer.preset = 'generic', traffic.users = { from = 'outside', rps = 10 } }\n";
    let parse = |text: &str| rollproof::internals::scenario::parse("pools.toml", text, &[], None).expect("a scenario");
    assert_eq!(decisive(&parse(text)), ["pool-order"]);
    assert_eq!(decisive(&parse(&text.replace("eks-managed", "aks-rolling"))), ["pool-order"]);
}

#[test]
fn guessed_zones_that_slow_a_gke_surge_are_tested() {
    let text = "schema = 1\ncluster.version = { from = '1.33.4', to = '1.34.2' }\n\
        strategy = { name = 'gke-surge', max_surge = 3 }\nnode_pool = [{ name = 'a', count = 3 }]\n\
        app.web = { replicas = 2, spread = 'one-per-host', start_up = '45s', pre_stop = '10s', readiness = {}, \
        service = 'LoadBalancer', load_balancer.preset = 'generic', traffic.users = { from = 'outside', rps = 10 } }\n\
        assumed.request-rate = [{ rps = 10, of = ['web/users'] }]";
    let parse = |text: &str| rollproof::internals::scenario::parse("zones.toml", text, &[], None).expect("a scenario");
    assert_eq!(decisive(&parse(text)), ["zone-count"]);
    let stated = text.replace("count = 3", "count = 3, zones = 3");
    assert_eq!(decisive(&parse(&stated)), [""; 0]);
    let listed = format!("{stated}\nassumed.zone-count = [{{ zones = 3, of = ['a'] }}]");
    assert_eq!(decisive(&parse(&listed)), ["zone-count"]);
}

#[test]
fn karpenter_takes_a_node_out_of_load_balancers_before_its_replacement_is_ready() {
    let lost = |placement| {
        let overrides = [SLOW_STOP, ["app.web.load_balancer.preset=nlb-local", placement]].concat();
        let overrides = [&overrides[..], &["strategy.static_capacity=true"]].concat();
        scenario("web", "", LOCAL, "karpenter-drift", &overrides).run(1).unwrap().requests.lost
    };
    assert_eq!(lost("cluster.placement=scheduler"), 0);
    assert!(lost("cluster.placement=packed") > 100);
}

#[test]
fn the_fix_for_a_pod_that_returns_to_a_cordoned_node_names_its_toleration() {
    let scenario = scenario("web", "tolerations: [{operator: Exists}],", "", "eks-managed", &[]);
    assert_contains(&scenario.run(1).unwrap().findings[0].fix, "node.kubernetes.io/unschedulable");
}

#[test]
fn gke_surge_warns_above_its_limit_of_nodes_at_once() {
    let warnings = |surge| {
        let scenario = scenario("web", "", "", "gke-surge", &["node_pool.workers.count=150", surge]);
        scenario.warnings.messages().collect::<String>()
    };
    assert_contains(&warnings("strategy.max_surge=120"), "GKE upgrades at most 100");
    assert!(!warnings("strategy.max_surge=100").contains("GKE upgrades at most"));
}

#[test]
fn a_database_without_a_persistent_volume_does_not_hold() {
    let verdict = |image, pod| scenario(image, pod, "", "gke-surge", &[]).run(1).unwrap().verdict;
    let scratch = "volumes: [{name: data, emptyDir: {}}],";
    assert_eq!([verdict("postgres", scratch), verdict("mysql", "")], [Verdict::Refuted; 2]);
    assert_eq!(scenario("mysql", "", "", "gke-surge", &[]).run(1).unwrap().findings[0].id, "data-loss:default/web");
    assert_eq!([verdict("redis", scratch), verdict("postgres-exporter", "")], [Verdict::Holds; 2]);
}

#[test]
fn no_fix_deletes_a_databases_empty_dir_until_the_loss_is_accepted() {
    let scenario = scenario("postgres", "volumes: [{name: data, emptyDir: {}}],", "", "kubeadm", &[]);
    let findings = scenario.run(1).unwrap().findings;
    assert_eq!(findings[1].id, "data-loss:default/web");
    assert_contains(&findings[0].fix, "move the data of default/web to a persistent volume");
    let accepted = scenario.accepting(&owned_strings(&["data-loss:default/web"])).unwrap();
    assert_contains(&accepted.run(1).unwrap().findings[0].fix, "--delete-emptydir-data");
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn gke_deletes_a_node_only_after_its_connections_have_drained() {
        for strategy in ["gke-surge", "gke-autopilot"] {
            let scenario = scenario("web", "", "type: LoadBalancer,", strategy, &["app.web.pre_stop=5s"]);
            assert_eq!(scenario.search_runs(40).unwrap().verdict, Verdict::Holds, "{strategy}");
        }
    }
}
