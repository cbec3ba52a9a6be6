//! The end of a temporary fault leaves no trace in a node.

use rollproof::extend::FaultEntry;
use rollproof::internals::{fault, strategy};
use rollproof::{ClusterState, Invariant, Scenario};

use crate::common::{fault_toml, run, scaled, set_indices, try_parse};

const INVARIANT: &str = "ready-nodes-start-pods";
const CLUSTER: &str = r#"
schema = 1
cluster.version = { from = "1.35.4", to = "1.36.2" }
node_pool = [{ name = "workers", count = 4 }]
app.web = { replicas = 3, pdb = { max_unavailable = 1 }, spread = "one-per-host" }
app.agent = { kind = "DaemonSet" }
objective.completion = "may-stop-safely"
"#;
/// One of these suits each kind of fault.
const TARGETS: [&str; 6] = ["workers-1", "master-1", "web-0", "web", "workers", "zone-1"];
/// Shorter than a reboot, and longer than the upgrade of a node.
const DURATIONS: [&str; 2] = ["40s", "8m"];

fn starts_its_pods(state: &ClusterState<'_>) -> bool {
    let pods = state.workloads().flat_map(|workload| workload.pods());
    let mut placed = pods.filter(|pod| !pod.is_terminating() && pod.node().is_some_and(|node| node.is_ready()));
    placed.all(|pod| pod.is_ready())
}

fn scenario(strategy: &str, faults: &str) -> Option<Scenario> {
    try_parse("recovery.toml", &format!("{CLUSTER}strategy.name = \"{strategy}\"\n{faults}"), &[]).ok()
}

/// The phases through which the strategy takes the first worker.
fn phases(strategy: &str) -> Vec<String> {
    let steps = scenario(strategy, "").map(|plain| run(&plain, 1).upgrade.steps).unwrap_or_default();
    let mut phases: Vec<_> = steps.into_iter().filter(|step| step.unit == "workers-1").map(|step| step.phase).collect();
    phases.sort();
    phases.dedup();
    phases
}

/// Returns whether the strategy and the fault go together.
fn assert_recovers(strategy: &str, kind: &str, phase: &str, lasting: &str, seed: u64) -> bool {
    let targets = TARGETS.iter().map(|target| format!("target = '{target}'\n")).chain([String::new()]);
    let mut faults =
        targets.map(|it| fault_toml(kind, &format!("{it}at = 'workers-1:{phase}'\nlasting = '{lasting}'")));
    let Some(faulty) = faults.find_map(|fault| scenario(strategy, &fault)) else { return false };
    let watched =
        faulty.to_builder().invariant(Invariant::at_end(INVARIANT, starts_its_pods)).build().expect("a scenario");
    let outcome = run(&watched, seed);
    let is_violated =
        outcome.verdict == rollproof::Verdict::Refuted && outcome.reasons.iter().any(|it| it.invariant == INVARIANT);
    assert!(!is_violated, "{strategy}: {kind} at {phase} for {lasting}, seed {seed}: {:#?}", outcome.reasons);
    true
}

#[test]
fn the_end_of_a_power_cut_leaves_a_node_alone_that_has_booted_since() {
    // Only in about one run of six does the node get a pod at the wrong time.
    for seed in 1..=20 {
        assert!(assert_recovers("aks-rolling", "node-power-off", "cordoned", "8m", seed));
    }
}

#[test]
fn a_status_that_waited_in_an_overloaded_api_server_does_not_stay() {
    assert!(assert_recovers("delete-drain", "api-overload", "cordoned", "8m", 291_471_049));
}

#[cfg(feature = "slow")]
mod slow {
    use rayon::prelude::*;

    use super::*;

    /// Without a snapshot, etcd never recovers its data.
    fn is_temporary(kind: &&FaultEntry) -> bool {
        kind.lasting.is_some() && kind.entry.name != "etcd-data-loss"
    }

    /// Consecutive indices go through every strategy with every temporary fault.
    #[test]
    fn a_ready_node_starts_its_pods_after_any_temporary_fault() {
        let kinds: Vec<&FaultEntry> = fault::CATALOG.iter().copied().filter(is_temporary).collect();
        let strategies = strategy::CATALOG.len() as u64;
        let all = strategies * kinds.len() as u64;
        let indices: Vec<u64> = set_indices(scaled(2 * strategies, all)).collect();
        let tested = indices.par_iter().map(|index| {
            let strategy = strategy::CATALOG[(index % strategies) as usize].entry.name;
            let kind = kinds[(index % all / strategies) as usize].entry.name;
            let cases =
                phases(strategy).into_iter().flat_map(|phase| DURATIONS.map(|lasting| (phase.clone(), lasting)));
            cases.filter(|(phase, lasting)| assert_recovers(strategy, kind, phase, lasting, *index)).count()
        });
        let tested: usize = tested.sum();
        println!("{tested} runs");
        assert!(tested > 0 || crate::common::is_sample());
    }
}
