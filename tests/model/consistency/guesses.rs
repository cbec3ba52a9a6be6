//! A pass rests on no guess, and a fact closes each guess.

use rollproof::{Outcome, Scenario, Verdict};

use super::{import_as_is as import, pdb, search, service, sets, workload};
use crate::common::answers::favourable;
use crate::common::{assert_contains, by_tier, flow_style_manifest, is_sample, owned_strings};
use crate::sets::ManifestSet;

/// Enough for a search to test each assumption under each condition.
const RUNS: u64 = 4;
const SERVER: &str = "{name: main, image: example.com/web:1, readinessProbe: {tcpSocket: {port: 8080}}, \
                      lifecycle: {preStop: {sleep: {seconds: 15}}}}";
const CLIENT_FACTS: &str = "[workload.'*']\nconnections = 'new'\nlatency = '20ms'\n";

fn open_ids(outcome: &Outcome) -> Vec<&'static str> {
    let open = outcome.caveats.assumptions.iter().filter(|it| it.consequence.is_some() && !it.accepted);
    open.map(|it| it.id).collect()
}

fn web(pod: &str) -> String {
    workload("Deployment", "web", 3, &format!("{pod} containers: [{SERVER}]"))
        + &service("web")
        + &pdb("web", "maxUnavailable: 1")
}

/// The facts file with a favourable answer to each open assumption.
fn answers(outcome: &Outcome) -> toml::Table {
    fn merge(into: &mut toml::Table, from: toml::Table) {
        for (key, value) in from {
            match (into.get_mut(&key).and_then(toml::Value::as_table_mut), value) {
                (Some(known), toml::Value::Table(more)) => merge(known, more),
                (_, value) => _ = into.insert(key, value),
            }
        }
    }
    let mut facts = toml::Table::new();
    for assumption in outcome.caveats.assumptions.iter().filter(|it| it.consequence.is_some()) {
        merge(&mut facts, favourable(assumption.fact.as_ref().expect("a fact")).parse().expect("TOML"));
    }
    facts
}

#[test]
fn favourable_answers_make_a_sound_set_hold() {
    for index in sets(by_tier(1, 2)) {
        // Every third set is sound.
        let set = ManifestSet::generate(index * 3);
        let outcome = search(&import(&set.yaml(), "", set.strategy, &[]), RUNS);
        let facts = answers(&outcome).to_string();
        let answered = search(&import(&set.yaml(), &facts, set.strategy, &[]), RUNS);
        assert_eq!((answered.verdict, open_ids(&answered)), (Verdict::Holds, Vec::new()), "set {index}:\n{facts}");
    }
}

#[test]
fn a_pattern_equals_its_facts_for_each_workload_whose_value_was_guessed() {
    const FACTS: [(&str, &str); 6] = [
        ("keep-alive", "connections = 'keep-alive'"),
        ("latency", "latency = '2s'"),
        ("sigterm", "on_sigterm = 'exit'"),
        ("start-up", "start_up = '40s'"),
        ("request-rate", "rps = 7"),
        ("load-balancer", "load_balancer.preset = 'nlb'"),
    ];
    let idle = workload("Deployment", "idle", 2, "containers: [{name: main, image: example.com/idle:1}]");
    for index in sets(by_tier(2, 6)) {
        let set = ManifestSet::generate(index);
        let scenario = |facts: &str| import(&(set.yaml() + &idle), facts, set.strategy, &[]);
        let guesses = scenario("").run(1).expect("the run ends").caveats.assumptions;
        let (topic, line) = FACTS[index as usize % FACTS.len()];
        let subjects = guesses.iter().filter(|it| it.id == topic).flat_map(|it| &it.of);
        let names = subjects.filter_map(|it| it.split('/').next()).collect::<std::collections::BTreeSet<_>>();
        let named: String = names.iter().map(|name| format!("[workload.'shop/{name}']\n{line}\n")).collect();
        for pattern in ["*", "shop/*"] {
            let filled = scenario(&format!("[workload.'{pattern}']\n{line}\n"));
            assert_eq!(filled.hash, scenario(&named).hash, "set {index}, {line}");
        }
    }
}

#[test]
fn the_most_specific_entry_wins_for_each_key() {
    let hash = |facts: &str| import(&web(""), facts, "kubeadm", &[]).hash;
    let patterns = "[workload.'*']\nlatency = '1s'\nstart_up = '1s'\nrps = 1\n[workload.'other/*']\nrps = 9\n\
                    [workload.'shop/*']\nlatency = '2s'\nstart_up = '2s'\n[workload.'shop/web']\nstart_up = '3s'\n";
    assert_eq!(hash(patterns), hash("[workload.'shop/web']\nlatency = '2s'\nstart_up = '3s'\nrps = 1\n"));
}

#[test]
fn a_pattern_overrides_no_manifest() {
    let hash = |facts: &str| import(&web(""), facts, "kubeadm", &[]).hash;
    assert_eq!(hash("[workload.'*']\npre_stop = '1s'\nhas_sleep = false\nreplication.quorum = 'majority'"), hash(""));
}

/// Checks that `topic` is open, and that its printed fact closes it.
#[track_caller]
fn assert_closed(topic: &str, scenario: &dyn Fn(&str) -> Scenario) {
    let outcome = search(&scenario(""), RUNS);
    assert!(open_ids(&outcome).contains(&topic), "{:?}: {:?}", outcome.verdict, open_ids(&outcome));
    let facts = answers(&outcome).to_string();
    let answered = search(&scenario(&facts), RUNS);
    assert_eq!((answered.verdict, open_ids(&answered)), (Verdict::Holds, Vec::new()), "{facts}");
}

#[test]
fn a_fact_closes_the_copies_of_a_store() {
    let claims = "volumeClaimTemplates: [{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce]}}], template:";
    let yaml = web("").replace("Deployment", "StatefulSet").replace("template:", claims);
    assert_closed("spare-copies", &|facts| import(&yaml, facts, "kubeadm", &[]));
}

#[test]
fn a_fact_replaces_each_guess_about_a_workload() {
    let object = |api, kind, spec| flow_style_manifest(api, kind, "name: web, namespace: shop", spec);
    let scaler =
        "spec: {scaleTargetRef: {kind: Deployment, name: web}, maxReplicas: 6, targetCPUUtilizationPercentage: 70}";
    let scaled = web("").replace("name: main,", "name: main, resources: {requests: {cpu: 100m}},")
        + &object("autoscaling/v1", "HorizontalPodAutoscaler", scaler);
    let meshed = web("").replace("{labels: {app: web}}", "{labels: {app: web, sidecar.istio.io/inject: 'true'}}");
    let first_pod = "spec: {minAvailable: 1, selector: {matchLabels: {statefulset.kubernetes.io/pod-name: web-0}}}";
    let partial = workload("StatefulSet", "web", 3, &format!("containers: [{SERVER}]"))
        + &object("policy/v1", "PodDisruptionBudget", first_pod);
    for (topic, yaml, fact, resolved) in [
        ("cpu-time", scaled, "cpu_time = '7ms'", "cpu_time = \"7ms\""),
        ("native-sidecar", meshed, "native_sidecar = false", "native = false"),
        ("partial-pdb", partial, "max_unavailable = 1", "max_unavailable = 1"),
    ] {
        let is_guessed =
            |scenario: &Scenario| rollproof::internals::scenario::resolved(scenario).contains(&format!("\n{topic} = "));
        assert!(is_guessed(&import(&yaml, "", "kubeadm", &[])), "{topic}");
        let stated = import(&yaml, &format!("[workload.'*']\n{fact}"), "kubeadm", &[]);
        assert!(!is_guessed(&stated), "{topic}");
        assert_contains(rollproof::internals::scenario::resolved(&stated), resolved);
    }
}

#[test]
fn facts_state_the_settings_of_the_cluster_without_naming_the_strategy() {
    let resolved = |facts: &str, strategy| {
        rollproof::internals::scenario::resolved(&import(
            &web(""),
            &format!("{CLIENT_FACTS}[cluster]\n{facts}"),
            strategy,
            &[],
        ))
        .to_owned()
    };
    assert!(resolved("strategy.parallel_pools = true", "gke-surge").contains("parallel_pools = true"));
    let plane = resolved("control_plane = { replicas = 3, kubelet_to = 'load-balancer' }", "kubeadm");
    assert!(plane.contains("kubelet_to = \"load-balancer\""), "{plane}");
}

#[test]
fn the_only_stated_pool_has_the_labels_that_pods_select() {
    let facts = format!("{CLIENT_FACTS}[cluster]\ncontrol_plane.replicas = 3\n[pool.workers]\ncount = 3\n");
    let outcome = search(&import(&web("nodeSelector: {tier: front},"), &facts, "kubeadm", &[]), RUNS);
    assert_eq!(outcome.verdict, Verdict::Holds);
}

#[test]
fn a_stated_provider_or_strategy_selects_its_load_balancer_and_a_guessed_one_does_not() {
    let yaml =
        web("").replace("spec: {selector: {app: web}, ports", "spec: {type: LoadBalancer, selector: {app: web}, ports");
    let preset = |facts: &str| {
        let dir = crate::common::TestDir::with_files(&[("web.yaml", &yaml), ("rollproof-facts.toml", facts)]);
        let scenario = Scenario::from_manifests(&[dir.path()], &Default::default()).expect("an import");
        let resolved: toml::Table = rollproof::internals::scenario::resolved(&scenario).parse().expect("TOML");
        resolved["app"]["web"]["load_balancer"]["preset"].as_str().map(str::to_owned)
    };
    let presets = ["", "cluster.provider = 'eks'", "cluster.strategy = 'eks'", "cluster.provider = 'aks'"].map(preset);
    assert_eq!(presets, ["generic", "elb-classic", "elb-classic", "azure"].map(|it| Some(it.to_owned())));
}

#[test]
fn a_forced_detach_is_the_worst_case_until_the_stop_delay_is_stated() {
    const FORCED_DETACH_S: f64 = 360.0;
    let pod = format!("volumes: [{{name: data, persistentVolumeClaim: {{claimName: db}}}}], containers: [{SERVER}]");
    let yaml = workload("Deployment", "db", 1, &pod) + &service("db");
    let downtime = |overrides: &[&str]| {
        let outcome = search(&import(&yaml, "", "gke-surge", overrides), 12);
        outcome.workload("shop/db").and_then(|it| it.downtime_s).expect("a downtime")
    };
    let unknown = downtime(&[]);
    assert!(unknown.usual < FORCED_DETACH_S && unknown.worst > FORCED_DETACH_S, "{unknown:?}");
    assert!(downtime(&["node_pool.workers.stop_delay=0s"]).usual > FORCED_DETACH_S);
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn no_pass_has_an_open_assumption_that_is_not_accepted() {
        let mut asked = 0;
        for index in sets(3) {
            let set = ManifestSet::generate(index);
            let scenario = import(&set.yaml(), "", set.strategy, &[]);
            let outcome = search(&scenario, RUNS);
            let open = open_ids(&outcome);
            assert!(outcome.verdict != Verdict::Holds || open.is_empty(), "set {index} holds on {open:?}");
            if outcome.verdict != Verdict::Undecided {
                continue;
            }
            asked += 1;
            let ids: Vec<_> = outcome.caveats.open_gaps().map(|gap| gap.id.clone()).collect();
            let verdict = |ids: &[String]| search(&scenario.clone().accepting(ids).expect("valid ids"), RUNS).verdict;
            assert_eq!(verdict(&ids[1..]), Verdict::Undecided, "set {index} holds on {}", ids[0]);
            assert_eq!(verdict(&ids), Verdict::Holds, "set {index}");
            assert_eq!(verdict(&owned_strings(&["assumed"])), Verdict::Holds, "set {index}");
        }
        assert!(asked > 0 || is_sample());
    }

    #[test]
    fn a_fact_closes_a_long_grace_period() {
        let yaml = web("terminationGracePeriodSeconds: 3600,");
        assert_closed("task-time", &|facts| import(&yaml, facts, "eks-managed", &[]));
    }

    #[test]
    fn a_fact_closes_a_missing_claim() {
        let yaml = web("volumes: [{name: data, persistentVolumeClaim: {claimName: media}}],");
        assert_closed("shared-claim", &|facts| import(&yaml, facts, "eks-managed", &[]));
    }

    #[test]
    fn a_fact_closes_the_pace_of_a_provider() {
        let window = ["objective.max_duration='45m'"];
        assert_closed("node-time", &|facts| import(&web(""), facts, "eks-managed", &window));
    }
}
