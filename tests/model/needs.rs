//! Workloads that need another one to pull their image, start, serve, stop or change their leader.

use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use rollproof::{App, Finding, NeedStep, Outcome, Pool, Scenario, Verdict};

use crate::common::{assert_contains, by_tier, parse, scaled, set_indices, try_parse};

const STEPS: [&str; 4] = ["pull", "start", "serve", "stop"];
const REPLACING: [&str; 4] = ["gke-surge", "eks-managed", "aks-rolling", "karpenter-drift"];

/// Sound pods of `web`, and one pod of `files` that has no clients and takes a minute to start.
const CLUSTER: &str = r#"
schema = 1
cluster.version = { from = "1.35", to = "1.36" }
strategy.name = "gke-surge"
node_pool = [{ name = "workers", count = 3 }, { name = "fixed", count = 1, upgrade = false }]

[app.web]
replicas = 3
pool = "workers"
pre_stop = "15s"
readiness = { period = "2s" }
pdb = { max_unavailable = 1 }
traffic.users = { from = "pool:fixed", rps = 10 }

[app.files]
pool = "workers"
start_up = "1m"
readiness = { period = "2s" }
"#;

fn run(overrides: &[&str]) -> Outcome {
    parse("needs.toml", CLUSTER, overrides).run(1).expect("a run")
}

fn finding<'o>(outcome: &'o Outcome, id: &str) -> &'o Finding {
    outcome.findings.iter().find(|it| it.id == id).unwrap_or_else(|| panic!("no {id} in {:#?}", outcome.findings))
}

#[test]
fn requests_fail_without_a_needed_workload_and_count_against_it() {
    assert_eq!(run(&[]).verdict, Verdict::Holds);
    let outcome = run(&["app.web.needs.serve=['files']"]);
    let files = finding(&outcome, "outage:files");
    assert_eq!((files.cause, outcome.findings.len()), ("single-replica", 1));
    assert_eq!(files.affects, ["web"]);
    assert!(files.downtime_s.is_some_and(|seconds| seconds > 60.0), "{files:?}");
    let spare = ["app.files.replicas=2", "app.files.pdb.max_unavailable=1", "app.web.needs.serve=['files']"];
    assert_eq!(run(&spare).verdict, Verdict::Holds);
}

#[test]
fn the_need_of_a_needed_workload_or_of_a_proxy_fails_requests_too() {
    let between = ["app.cache.pool=fixed", "app.cache.needs.serve=['files']"];
    for link in ["app.web.needs.serve=['cache']", "app.web.traffic.users.via=cache"] {
        let outcome = run(&[&between[..], &[link]].concat());
        assert!(finding(&outcome, "outage:files").affects.contains(&"web".to_owned()), "{link}");
    }
}

#[test]
fn a_pod_that_waits_to_start_or_to_stop_goes_on_when_the_need_is_met() {
    for step in ["pull", "start", "stop"] {
        let outcome = run(&[&format!("app.web.needs.{step}=['files']")]);
        assert_eq!(outcome.verdict, Verdict::Holds, "{step}");
        assert_ne!(outcome.digest, run(&[]).digest, "{step}");
    }
}

#[test]
fn a_need_that_is_never_met_blocks_the_drain() {
    for step in ["pull", "start", "stop"] {
        let outcome =
            run(&["strategy.name=eks-managed", "app.files.replicas=0", &format!("app.web.needs.{step}=['files']")]);
        let web = finding(&outcome, "blocks:web");
        assert_eq!(web.cause, "need-down", "{step}");
        assert_contains(web.details.as_deref().unwrap_or_default(), "files");
    }
}

#[test]
fn a_cycle_names_each_link() {
    let ring = ["app.files.needs.start=['identity']", "app.identity.needs.pull=['files']", "app.identity.pool=workers"];
    let outcome = run(&[&ring[..], &["cluster.placement=packed"]].concat());
    let files = finding(&outcome, "outage:files");
    assert_eq!(files.cause, "need-cycle");
    assert_contains(
        files.details.as_deref().unwrap_or_default(),
        "files needs identity to start; identity needs files",
    );
}

#[test]
fn a_name_or_a_step_that_does_not_exist_is_an_error() {
    for mistake in ["app.web.needs.start=['flies']", "app.web.needs.boot=['files']", "app.web.needs=['files']"] {
        assert!(try_parse("needs.toml", CLUSTER, &[mistake]).is_err(), "{mistake}");
    }
}

#[test]
fn the_builder_adds_a_need() {
    let registry = App::new("registry").needs(NeedStep::Pull, "registry");
    let builder = Scenario::builder("own-image").version("1.35", "1.36").pool(Pool::new("workers", 2));
    let outcome = builder.strategy("gke-surge").app(registry).build().unwrap().run(1).unwrap();
    assert_eq!(finding(&outcome, "outage:registry").cause, "need-cycle");
}

#[test]
fn a_need_whose_target_always_serves_changes_no_run() {
    for index in set_indices(by_tier(2, scaled(40, 400))) {
        let mut rng = ChaCha8Rng::seed_from_u64(index);
        let strategy = ["gke-surge", "eks-managed", "aks-rolling", "kubeadm"].choose(&mut rng).unwrap();
        let cluster = [
            format!("strategy.name={strategy}"),
            format!("app.web.replicas={}", rng.random_range(1..=4)),
            format!("app.web.pre_stop={}s", [0, 15].choose(&mut rng).unwrap()),
            "app.steady.pool=fixed".to_owned(),
        ];
        let count = rng.random_range(1..=STEPS.len());
        let need = |step| format!("app.{}.needs.{step}=['steady']", ["web", "files"][(index % 2) as usize]);
        let needs: Vec<_> = STEPS.sample(&mut rng, count).map(need).collect();
        let digest = |overrides: &[String]| {
            let overrides: Vec<_> = overrides.iter().map(String::as_str).collect();
            parse("needs.toml", CLUSTER, &overrides).run(index).expect("a run").digest
        };
        assert_eq!(digest(&[&cluster[..], &needs].concat()), digest(&cluster), "set {index}: {needs:?}");
    }
}

#[test]
fn a_cycle_of_starts_without_a_spare_replica_never_holds_on_replaced_nodes() {
    for index in set_indices(by_tier(2, scaled(20, 200))) {
        let mut rng = ChaCha8Rng::seed_from_u64(index);
        let mut text = format!(
            "schema = 1\ncluster.version = {{ from = '1.35', to = '1.36' }}\nstrategy.name = '{}'\n\
             node_pool = [{{ name = 'workers', count = {} }}]\n",
            REPLACING.choose(&mut rng).unwrap(),
            rng.random_range(6..=12)
        );
        let members = rng.random_range(2..=4);
        for member in 0..members {
            let kind = ["Deployment", "StatefulSet"].choose(&mut rng).unwrap();
            let next = (member + 1) % members;
            text += &format!("app.m{member} = {{ kind = '{kind}', needs.start = ['m{next}'] }}\n");
        }
        let scenario = parse("cycle.toml", &text, &[]);
        // The second case of a search is packed.
        let report =
            if index.is_multiple_of(4) && by_tier(false, true) { scenario.search() } else { scenario.search_runs(2) };
        let report = report.expect("a search");
        let causes: Vec<_> = report.findings.iter().map(|finding| finding.cause).collect();
        assert!(
            report.verdict == Verdict::Refuted && causes.contains(&"need-cycle"),
            "set {index}: {causes:?}\n{text}"
        );
    }
}
