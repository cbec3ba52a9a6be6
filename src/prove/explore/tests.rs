//! Compares the shortcuts of a search with the plain search, which runs every injection point alone to its end.

use std::collections::BTreeSet;
use std::fmt::Write;
use std::sync::atomic::AtomicBool;

use proptest::prelude::*;

use super::alike::SearchSize;
use super::fault_order::FaultKindSeverityFilter;
use super::forks::{FaultSearchInputs, PausedRunCopyGenerator, SingleFaultSearchContext};
use super::singles::search_single_faults;
use crate::base::{Span, Time};
use crate::fault::Trigger;
use crate::prove::fault_harm::classify::HarmClassifier;
use crate::prove::fault_harm::objective::with_objective_for;
use crate::prove::fault_harm::violations::HarmAvoidability;
use crate::prove::placement::TargetedFault;
use crate::prove::runs::batch::{BatchRunner, aggregate_runs};
use crate::prove::{ExecOptions, InjectionCoverage, NoJournal, ProveOptions, ask};
use crate::scenario::{self, Scenario};
use crate::sim::RunOptions;

/// Two like pools, and one workload for each number of `replicas`. The last workload is called by the first.
fn cluster(strategy: &str, replicas: &[u32], overrides: &[String]) -> Scenario {
    let mut text = format!(
        "schema = 1\n[strategy]\nname = '{strategy}'\n[cluster]\nversion = {{ from = '1.33.4', to = '1.34.2' }}\n\
         [[node_pool]]\nname = 'a'\ncount = 2\n[[node_pool]]\nname = 'b'\ncount = 2\n\
         [[node_pool]]\nname = 'clients'\ncount = 1\nupgrade = false\nruns_apps = false\n"
    );
    for (app, count) in replicas.iter().enumerate() {
        let from = if app + 1 == replicas.len() { "app:w0" } else { "pool:clients" };
        let _ = write!(
            text,
            "[app.w{app}]\nreplicas = {count}\nreadiness = {{ period = '5s' }}\npre_stop = '60s'\ngrace = '90s'\n\
             spread = 'hosts'\npdb = {{ max_unavailable = 1 }}\ntraffic.users = {{ from = '{from}', rps = 10 }}\n"
        );
    }
    let scenario = scenario::parse("plan.toml", &text, overrides, None).unwrap_or_else(|refused| panic!("{refused}"));
    with_objective_for(&scenario, &ProveOptions::default(), 1, &[])
}

/// The flaws that this kind of fault causes, by invariant and workload, and the number of injection points simulated.
fn flaws(
    scenario: &Scenario,
    kind: &str,
    coverage: InjectionCoverage,
    size: fn(u64, u64) -> SearchSize,
) -> (BTreeSet<(String, Option<String>)>, u64) {
    let targeted_faults = &TargetedFault::sparing_clients(&ask::kinds(&[kind.to_owned()]).unwrap(), scenario);
    let (classifier, stop) = (&HarmClassifier::new(scenario, 1), &AtomicBool::new(false));
    let inputs = FaultSearchInputs { scenario, classifier, targeted_faults, coverage, stop };
    let context = SingleFaultSearchContext::sized(inputs, size).unwrap();
    let mut exec = ExecOptions { jobs: 2, progress: &|_, _, _| {}, stop, over: &|| false, journal: &mut NoJournal };
    let mut runner = BatchRunner::new(&mut exec).unwrap();
    let runs = search_single_faults(&context, false, &mut runner).unwrap().tally.runs;
    let found = runner.violations_of_batches(|_| true).groups.into_iter().map(|group| group.key);
    (
        found
            .filter(|key| key.class == HarmAvoidability::Flaw)
            .map(|key| (key.harm.unwrap().0, key.workload))
            .collect(),
        runs,
    )
}

/// Whether a large search names `app`, and no other workload, if only that one has a short preStop sleep.
fn finds_short_sleep(strategy: &str, kind: &str, app: &str, sleep: u32, settings: &[&str]) -> bool {
    let sleep = format!("app.{app}.pre_stop='{sleep}s'");
    let overrides = ["node_pool.a.count=6", "node_pool.b.count=6", &sleep].into_iter().chain(settings.iter().copied());
    let scenario = cluster(strategy, &[3; 8], &overrides.map(str::to_owned).collect::<Vec<_>>());
    let (found, _) = flaws(&scenario, kind, InjectionCoverage::Classes, |_, _| SearchSize::Large);
    let weak = found.iter().filter_map(|(_, app)| app.as_deref()).collect::<BTreeSet<_>>();
    assert!(weak.iter().all(|other| *other == app), "{weak:?}");
    !weak.is_empty()
}

#[test]
fn a_large_search_finds_a_sleep_that_is_shorter_than_a_restart_of_a_callers_kube_proxy() {
    // The simulated clients call w2, and w0 calls w7.
    let finds = |app, sleep, settings| finds_short_sleep("gke-surge", "kube-proxy-restart", app, sleep, settings);
    assert!(finds("w2", 5, &[]) && finds("w7", 5, &[]));
    assert!(!finds("w7", 10, &[]));
    assert!(finds("w7", 6, &["cluster.busy_proxy=true"]), "the restart comes at the end of a slow sync");
}

#[test]
fn a_restart_meets_a_busy_kube_proxy_in_a_cluster_from_manifests_unless_that_is_ruled_out() {
    let finds = |sleep, settings: &[&str]| finds_short_sleep("gke-surge", "kube-proxy-restart", "w7", sleep, settings);
    let imported = "app.w7.object='Deployment shop/w7'";
    assert!(finds(7, &[imported]) && !finds(10, &[imported]));
    assert!(!finds(7, &[imported, "cluster.busy_proxy=false"]));
}

#[test]
fn a_large_search_finds_a_sleep_that_is_shorter_than_a_failover_of_the_controller_manager() {
    for app in ["w1", "w4", "w7"] {
        assert!(finds_short_sleep("kubeadm", "controller-manager-crash", app, 12, &[]), "{app}");
    }
}

#[test]
fn a_restart_before_the_kube_proxy_pod_of_a_new_node_has_started_does_no_harm() {
    let daemon_set = "app.kube-proxy={kind='DaemonSet',addon='kube-proxy',host_network=true,tolerate_all=true}";
    let scenario = cluster("eks-managed", &[3, 3], &[daemon_set.to_owned()]);
    let (found, runs) = flaws(&scenario, "kube-proxy-restart", InjectionCoverage::Every, SearchSize::of);
    assert!(found.is_empty() && runs > 0, "{found:?}");
}

/// Calls `test` with the context of a large search for one kind of fault.
fn with_large_search(
    scenario: &Scenario,
    kind: &str,
    test: &dyn Fn(&SingleFaultSearchContext<'_>, &mut BatchRunner<'_, '_>),
) {
    let targeted_faults = &TargetedFault::sparing_clients(&ask::kinds(&[kind.to_owned()]).unwrap(), scenario);
    let classifier = &HarmClassifier::new(scenario, 1);
    let stop = &AtomicBool::new(false);
    let inputs =
        FaultSearchInputs { scenario, classifier, targeted_faults, coverage: InjectionCoverage::Classes, stop };
    let context = SingleFaultSearchContext::sized(inputs, |_, _| SearchSize::Large).unwrap();
    let mut exec = ExecOptions { jobs: 1, progress: &|_, _, _| {}, stop, over: &|| false, journal: &mut NoJournal };
    test(&context, &mut BatchRunner::new(&mut exec).unwrap());
}

#[test]
fn fail_fast_finds_a_flaw_of_a_large_cluster_at_its_low_point() {
    let pools = ["node_pool.a.count=6", "node_pool.b.count=6"].map(str::to_owned);
    let replicas = [&[3; 23][..], &[2]].concat();
    with_large_search(&cluster("eks-managed", &replicas, &pools), "node-power-off", &|context, runner| {
        let found = search_single_faults(context, true, runner).unwrap().tally;
        assert!(found.refuted > 0 && found.runs < 10, "{found:?}");
    });
}

#[test]
fn a_run_stops_early_although_drains_leave_workloads_short_of_pods() {
    let pools = ["node_pool.a.count=6", "node_pool.b.count=6"].map(str::to_owned);
    with_large_search(&cluster("eks-managed", &[3; 8], &pools), "sandbox-crash", &|context, _| {
        let reference = context.fault_free_health.as_ref().unwrap();
        let mut forks = PausedRunCopyGenerator::new(context, FaultKindSeverityFilter::All).unwrap();
        let batch = forks.next_batch(200).unwrap().unwrap();
        for (fork, injection) in batch.iter().flat_map(|fork| fork.representative_injections()) {
            let run = fork.with_faults(&[context.fault_spec(injection)]);
            let ended = run.run_until_recovered(context.inputs.scenario, reference, RunOptions::default());
            assert!(ended.unwrap().is_some(), "the run had to be repeated");
        }
    });
}

#[test]
fn runs_that_share_a_prefix_equal_runs_of_their_own() {
    with_large_search(&cluster("eks-managed", &[3, 3], &[]), "pod-crash", &|context, _| {
        let simulator = context.inputs.simulator(context.reference_for_any_seed());
        let times = [900, 60, 900, 90_000, 1_200].map(|seconds| Time::ZERO + Span::secs(seconds));
        let faults = times.map(|at| (context.inputs.targeted_faults[0].when(Trigger::At(at)), at));
        let alone = faults.chunks(1).map(|fault| simulator.run(7, fault));
        let shared = simulator.run_each(7, &faults).unwrap().into_iter().map(Ok);
        assert_eq!(aggregate_runs(shared).unwrap().tally, aggregate_runs(alone).unwrap().tally);
    });
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(3))]

    #[test]
    fn the_fast_search_and_the_plain_one_find_the_same_flaws(
        strategy in prop::sample::select(&["kubeadm", "gke-surge", "eks-managed"][..]),
        kind in prop::sample::select(&["pod-crash", "pod-delete", "memory-kill", "kubelet-start-failure"][..]),
        others in prop::collection::vec(2_u32..=3, 3),
    ) {
        let scenario = cluster(strategy, &[&others[..], &[2]].concat(), &[]);
        let (plain, many) = flaws(&scenario, kind, InjectionCoverage::Every, SearchSize::of);
        prop_assert!(kind != "pod-crash" || plain.iter().any(|(_, app)| app.as_deref() == Some("w3")), "{:?}", plain);
        prop_assert_eq!(&flaws(&scenario, kind, InjectionCoverage::Classes, SearchSize::of).0, &plain);

        // A large search can miss a rare race that violates another invariant, but no weak workload.
        let (large, few) = flaws(&scenario, kind, InjectionCoverage::Classes, |_, _| SearchSize::Large);
        prop_assert!(large.is_subset(&plain) && plain.difference(&large).all(|(_, app)| app.is_none()), "{:?} {:?}", large, plain);
        prop_assert!(few < many, "{} of {}", few, many);
    }
}
