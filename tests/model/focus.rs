//! A verdict does not weaken with size: the search of a large cluster finds what a search of one workload does.

use rollproof::results::{Severity, WorkloadStatus};
use rollproof::{FixStatus, Outcome, Scenario, Verdict};

use crate::common::{client_pool_toml, parse, run, set_indices, try_parse};

/// Tools that drain several nodes at once.
const STRATEGIES: [&str; 5] = [
    "{ name = 'karpenter-drift', budget = '33%' }",
    "{ name = 'eks-managed', max_unavailable = '33%' }",
    "{ name = 'aks-rolling', max_surge = '33%' }",
    "{ name = 'kops', max_surge = 0, max_unavailable = '33%' }",
    "{ name = 'kubeadm', workers_at_once = 4 }",
];
/// The keys of a workload that only timing can save.
const FLAWS: [&str; 4] = [
    "replicas = 2\nspread = 'zones'\npre_stop = '15s'",
    "replicas = 2\nspread = 'one-per-host'\npre_stop = '15s'",
    "replicas = 3\nspread = 'one-per-host'\npre_stop = '15s'\npdb.min_available = 1\nkind = 'StatefulSet'\n\
     replication.quorum = 'majority'",
    "replicas = 3\npre_stop = '500ms'\npdb.max_unavailable = 1",
];
const SOUND: &str = "replicas = 3\npre_stop = '15s'\npdb.max_unavailable = 1";
/// Enough sound workloads for the budget of a search to pay for fewer than 40 runs.
const CROWD: u32 = 64;
/// The runs that a workload gets in a focus.
const FOCUS_RUNS: u64 = 40;

fn workload(name: &str, keys: &str, from: &str) -> String {
    format!(
        "[app.{name}]\n{keys}\npool = 'workers'\nstart_up = '10s'\non_sigterm = 'drain'\n\
         readiness = {{ period = '5s' }}\ntraffic.users = {{ from = '{from}', rps = 10 }}\n"
    )
}

fn text(strategy: &str, sound: u32, workloads: &str) -> String {
    let crowd = workload("crowd", &format!("count = {sound}\ncpu = 10\nmemory = 20\n{SOUND}"), "pool:clients");
    format!(
        "schema = 1\nstrategy = {strategy}\ncluster.version = {{ from = '1.35.0', to = '1.36.0' }}\n\
         [[node_pool]]\nname = 'workers'\ncount = 12\nzones = 3\n{}{}{workloads}",
        client_pool_toml(1),
        if sound > 0 { &crowd } else { "" },
    )
}

fn cluster(strategy: &str, sound: u32, workloads: &str) -> Scenario {
    parse("crowd.toml", &text(strategy, sound, workloads), &[])
}

/// A crowd whose stated placement keeps a search from forcing the case. Two nodes rarely hold both replicas.
fn crowd_with_rare_harm(victims: &str) -> Scenario {
    let strategy = "{ name = 'eks-managed', max_unavailable = 2 }";
    parse("crowd.toml", &text(strategy, CROWD, victims), &["cluster.placement=scheduler"])
}

fn search(scenario: &Scenario) -> Outcome {
    scenario.search().expect("the search ends")
}

fn status(outcome: &Outcome, name: &str) -> WorkloadStatus {
    outcome.workloads.iter().find(|workload| workload.object.name == name).expect("the workload is listed").status
}

/// The strategy and the flaw of a set. Twenty consecutive sets have every pair.
fn set(index: u64) -> (&'static str, &'static str) {
    (STRATEGIES[index as usize % STRATEGIES.len()], FLAWS[index as usize % FLAWS.len()])
}

/// Whether a forced condition or a quarter of the runs show the harm of a workload that is alone.
fn is_clearly_harmed(alone: &Scenario) -> bool {
    let is_forced = alone.search_runs(4).expect("the search ends").verdict == Verdict::Refuted;
    let outcome = alone.search_runs(FOCUS_RUNS).expect("the search ends");
    let packed = outcome.workloads[0].worst_run.as_ref().is_some_and(|run| !run.conditions.is_empty());
    outcome.runs_refuted * 4 >= FOCUS_RUNS || is_forced && packed && outcome.runs_refuted >= 5
}

fn assert_replays(scenario: &Scenario, outcome: &Outcome) {
    for finding in outcome.findings.iter().filter(|finding| finding.severity != Severity::Warning) {
        let again = scenario.replay(finding.replay.as_ref().expect("a run is named")).expect("the run repeats");
        let recurs = again.findings.iter().any(|other| other.id == finding.id && other.seconds == finding.seconds);
        assert!(recurs && again.verdict == Verdict::Refuted, "{} does not replay", finding.id);
    }
}

fn assert_crowd_hides_nothing(index: u64, sound: u32) {
    let (strategy, flaw) = set(index);
    if !is_clearly_harmed(&cluster(strategy, 0, &workload("victim", flaw, "pool:clients"))) {
        return;
    }
    // The name decides the workload's random values.
    let name = format!("victim-{index}");
    let scenario = cluster(strategy, sound, &workload(&name, flaw, "pool:clients"));
    let outcome = search(&scenario);
    assert_eq!(status(&outcome, &name), WorkloadStatus::Harmed, "set {index}: the crowd hides its harm");
    assert_replays(&scenario, &outcome);
}

/// A workload without a PDB, its caller, and what it calls.
fn chain(middle: &str) -> String {
    [
        workload("caller", SOUND, "pool:clients"),
        workload("middle", middle, "app:caller"),
        workload("store", SOUND, "app:middle"),
    ]
    .concat()
}

fn assert_focus_invents_nothing(index: u64, sound: u32, runs: u64) {
    // With one node at a time, a new pod is Ready long before the next drain.
    let strategy =
        ["{ name = 'eks-managed' }", "{ name = 'gke-surge' }", "{ name = 'aks-rolling' }"][index as usize % 3];
    let workloads = chain(FLAWS[index as usize / 3 % 3]).replace("caller", &format!("caller-{index}"));
    let alone = cluster(strategy, 0, &workloads).search_runs(runs).expect("the search ends");
    if status(&alone, "middle") != WorkloadStatus::Safe {
        return;
    }
    let focused = parse("crowd.toml", &text(strategy, sound, &workloads), &["cluster.focus=['middle']"]);
    let outcome = focused.search_runs(runs.min(FOCUS_RUNS)).expect("the search ends");
    assert_eq!(status(&outcome, "middle"), WorkloadStatus::Safe, "set {index}: the focus invents harm");
    assert!(outcome.requests.by_app["middle"].sent > 0, "set {index}: the focus has lost a caller");
}

#[test]
fn packing_puts_replicas_on_nodes_that_a_random_order_drains_together() {
    let strategy = "{ name = 'eks-managed', max_unavailable = 2 }";
    let victim = workload("victim", &format!("{}\nimage_pull = '5m'", FLAWS[1]), "pool:clients");
    let text = text(strategy, 0, &victim).replace("count = 12", "count = 40");
    let packed = parse("crowd.toml", &text, &["cluster.placement=packed"]);
    let refuted = (1..=4).filter(|seed| run(&packed, *seed).verdict == Verdict::Refuted).count();
    assert_eq!(refuted, 4, "the replicas are not drained together");
}

#[test]
fn a_focus_keeps_callers_calls_and_shared_budgets() {
    let shared = "[[budget]]\nname = 'both'\napps = ['middle', 'twin']\nmax_unavailable = 1\n";
    let workloads = chain(FLAWS[0]) + &workload("twin", FLAWS[0], "pool:clients") + shared;
    let scenario = parse("crowd.toml", &text(STRATEGIES[1], 2, &workloads), &["cluster.focus=['middle']"]);
    let outcome = scenario.run(1).expect("the run ends");
    let has_pods = |name: &str| outcome.pods.min_ready.get(name).is_some_and(|ready| *ready > 0);
    assert_eq!(["caller", "store", "twin", "crowd-1"].map(has_pods), [true, true, true, false]);
    assert_eq!(status(&outcome, "middle"), WorkloadStatus::Safe);
    assert_eq!(["caller", "crowd-1"].map(|name| status(&outcome, name)), [WorkloadStatus::NotTested; 2]);
    assert_eq!(outcome.verdict, Verdict::Undecided);
    let accepting = scenario.accepting(&["setting:cluster.focus".to_owned()]).expect("the gap exists");
    let window = rollproof::internals::ReportDestination::Window(80);
    let summary = rollproof::internals::text::render_for(
        &accepting.run(1).expect("the run ends"),
        None,
        &Default::default(),
        window,
    );
    assert!(!summary.contains("no ready pods"), "a workload that is left out has no outage: {summary}");
}

#[test]
fn a_focus_on_an_unknown_workload_is_refused() {
    let refused = try_parse("crowd.toml", &text(STRATEGIES[1], 2, ""), &["cluster.focus=['crowd', 'crwod-1']"]);
    assert_eq!(refused.expect_err("one name is unknown").to_string().matches("error").count(), 1);
}

#[test]
fn a_focus_invents_no_harm() {
    set_indices(1).for_each(|index| assert_focus_invents_nothing(index, 4, 6));
}

#[test]
fn a_crowd_hides_no_harm_and_each_finding_replays() {
    let scenario = crowd_with_rare_harm(&workload("victim", &format!("count = 4\n{}", FLAWS[0]), "pool:clients"));
    let outcome = search(&scenario);
    let is_found_only_in_focus = |name: String| {
        let mut own = outcome.findings.iter().filter(|finding| finding.workload.as_ref() == Some(&name));
        status(&outcome, &name) == WorkloadStatus::Harmed && own.all(|finding| finding.focused)
    };
    assert!((1..=4).map(|number| format!("victim-{number}")).any(is_found_only_in_focus), "the crowd hides its harm");
    assert!(outcome.runs >= 12 && outcome.focus.as_ref().is_some_and(|focus| focus.runs == FOCUS_RUNS));
    let mut focused = outcome.findings.iter().filter(|finding| finding.focused).peekable();
    assert!(focused.peek().is_some() && focused.all(|finding| finding.fix_status == FixStatus::Tested));
    assert_replays(&scenario, &outcome);
}

#[cfg(feature = "slow")]
mod slow {
    use rollproof::internals::advise::advise;
    use rollproof::{Advice, AdviseOptions, ProveOptions};

    use super::*;
    use crate::common::{exec_options, prove};

    #[test]
    fn neither_a_crowd_nor_a_name_makes_a_harmed_workload_safe() {
        set_indices(5).for_each(|index| assert_crowd_hides_nothing(index, 2 * CROWD));
    }

    #[test]
    fn a_workload_that_is_safe_with_its_neighbors_is_safe_in_a_focus() {
        set_indices(9).for_each(|index| assert_focus_invents_nothing(index, CROWD, 200));
    }

    #[test]
    fn a_pass_of_a_large_cluster_has_twelve_runs_and_needs_no_focus_if_all_are_protected() {
        let outcome = search(&cluster(STRATEGIES[1], 3 * CROWD, ""));
        assert_eq!((outcome.verdict, outcome.runs, outcome.focus), (Verdict::Holds, 12, None));
    }

    #[test]
    fn a_stated_number_of_runs_has_no_focus() {
        let scenario = cluster(STRATEGIES[1], CROWD, &workload("victim", FLAWS[0], "pool:clients"));
        let outcome = scenario.search_runs(1).expect("the search ends");
        assert_eq!((outcome.runs, outcome.focus), (1, None));
    }

    #[test]
    fn dropped_requests_do_not_keep_a_workload_from_the_runs_that_show_its_outage() {
        let flaw = FLAWS[0].replace("15s", "0s");
        let outcome = search(&crowd_with_rare_harm(&workload("victim", &format!("count = 4\n{flaw}"), "pool:clients")));
        assert!(outcome.findings.iter().any(|finding| finding.focused && finding.severity == Severity::Outage));
    }

    fn advice_for(scenario: &Scenario) -> Advice {
        advise(scenario, &AdviseOptions::default().seeds(4), &mut exec_options(0)).expect("the search ends")
    }

    #[test]
    fn fixes_that_are_found_in_a_focus_are_confirmed_with_all_workloads() {
        let advice = advice_for(&cluster(STRATEGIES[1], 3 * CROWD, &workload("lone", "replicas = 1", "pool:clients")));
        assert_eq!((advice.verdict, advice.after.seeds), (Verdict::Holds, 12));
        assert!(advice.changes.iter().all(|change| change.of == "lone"));
        assert!(advice.workloads.iter().all(|workload| workload.status != WorkloadStatus::NotTested));
        assert_eq!(search(&parse("fixed.toml", &advice.document, &[])).verdict, Verdict::Holds);
    }

    #[test]
    fn harm_that_a_focus_misses_is_fixed_with_all_workloads() {
        let advice = advice_for(&cluster(STRATEGIES[1], 3 * CROWD, &workload("hasty", FLAWS[3], "pool:clients")));
        assert!(advice.holds() && advice.changes.iter().any(|change| change.path == "app.hasty.pre_stop"));
    }

    #[test]
    fn replicas_that_fit_only_in_a_focus_get_more_nodes() {
        let victims = workload("lone", "count = 20\nreplicas = 1\ncpu = 150\nmemory = 20", "pool:clients");
        let full = ["node_pool.workers.cpu=2000", "app.crowd.cpu=25"];
        let advice = advice_for(&parse("crowd.toml", &text("{ name = 'gke-surge' }", 4 * CROWD, &victims), &full));
        assert!(advice.changes.iter().any(|change| change.path == "node_pool.workers.count"), "{:?}", advice.changes);
        assert_eq!(search(&parse("fixed.toml", &advice.document, &[])).verdict, advice.verdict);
    }

    /// A crowd in which only the focus shows harm.
    fn hiding_crowd() -> Scenario {
        let crowds =
            (0..20).map(|index| crowd_with_rare_harm(&workload(&format!("victim-{index}"), FLAWS[0], "pool:clients")));
        let mut hiding = crowds.filter(|scenario| {
            let outcome = search(scenario);
            outcome.verdict == Verdict::Refuted && outcome.runs_refuted == 0
        });
        hiding.next().expect("a dozen runs often miss rare harm")
    }

    #[test]
    fn harm_that_only_a_focus_shows_is_advised_on_and_refutes_a_proof() {
        let scenario = hiding_crowd();
        assert!(!search(&scenario).reasons.is_empty());
        let advice = advice_for(&scenario);
        assert!(advice.holds() && !advice.changes.is_empty(), "{advice:?}");
        let proof = prove(&scenario, &ProveOptions::default().faults(0), &mut exec_options(0)).expect("a proof");
        assert_eq!(proof.verdict, Verdict::Refuted);
        assert!(proof.counterexample.is_some());
    }
}
