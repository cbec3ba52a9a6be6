//! The entries of `[invariant]`: their input, their findings and their margins.

use rollproof::internals::scenario;
use rollproof::{AdviseOptions, FixStatus, Outcome, Scenario, Verdict};

use super::{PLATFORM, one_fault, platform};
use crate::common::{assert_contains, chain_text, load, parse, run, try_parse};

const ONE_DOWN: &str = "invariant.one-down={ measure = 'unavailable-pods', of = 'data/kafka', max = 1 }";

fn search(overrides: &[&str]) -> Outcome {
    platform(overrides).search_runs(4).expect("the search runs")
}

#[test]
fn an_invariant_that_could_pass_vacuously_is_an_error() {
    for (entry, message) in [
        ("x={ measure = 'ready-pod', of = 'web', min = 1 }", "did you mean"),
        ("x={ measure = 'ready-pods', of = 'data/kafak', min = 1 }", "did you mean `data/kafka`"),
        ("x={ measure = 'ready-pods', of = 'prod/*', min = 1 }", "matches no workload"),
        ("x={ measure = 'ready-pods', of = [], min = 1 }", "at least one name"),
        ("x={ measure = 'ready-pods', min = 1 }", "needs a workload"),
        ("x={ measure = 'ready-pods', of = 'web' }", "`min`"),
        ("x={ measure = 'ready-pods', of = 'web', min = 1, faults.1.max = 2 }", "`max`"),
        ("x={ measure = 'leader-changes', of = 'data/*', max = 1 }", "it has no leader"),
        ("x={ measure = 'leader-changes', of = 'db', max = '10%' }", "has no percentage"),
        ("x={ measure = 'pod-moves', per = 'zone', max = 1 }", "no value for a zone"),
        ("x={ measure = 'cordoned-nodes', of = 'worker', max = 1 }", "did you mean `workers`"),
        ("x={ measure = 'etcd-members-up', min = 2 }", "a provider runs the control plane"),
        ("x={ measure = 'pods-per-node', max = 1 }", "needs a workload"),
        ("x={ measure = 'cordoned-zones', max = '50%' }", "has no percentage"),
        ("x={ measure = 'pending-pods', max = 0, for = '2m', when = 'at-end' }", "cannot be combined"),
        ("web={ measure = 'extra-nodes', max = 1 }", "a workload has the same name"),
        ("no-loss={ measure = 'extra-nodes', max = 1 }", "a built-in check has the same name"),
    ] {
        let overrides = ["strategy.name=gke-surge", &format!("invariant.{entry}")];
        assert_contains(&try_parse("platform.toml", PLATFORM, &overrides).expect_err(entry).to_string(), message);
    }
}

#[test]
fn a_search_has_the_worst_figures_of_all_runs_and_their_replays() {
    let scenario = platform(&[ONE_DOWN, "invariant.one-down.max=3"]);
    let outcome = scenario.search_runs(8).unwrap();
    let result = outcome.invariant("one-down").unwrap();
    assert_eq!((result.holds, result.complete, result.worst, result.limit), (true, true, Some(2), Some(3)));
    assert_eq!(scenario.replay(result.replay.as_ref().unwrap()).unwrap().pods.min_ready["kafka"], 3);
    assert_eq!(outcome.worst.min_ready["kafka"], 3);
    let busiest = scenario.replay(&outcome.worst.replays.leader_changes["db"]).unwrap();
    assert_eq!(busiest.applications["db"].leader_changes, outcome.worst.leader_changes["db"]);
}

#[test]
fn the_resolved_scenario_keeps_its_invariants() {
    let again = parse("resolved.toml", scenario::resolved(&platform(&[ONE_DOWN])), &[]);
    assert_eq!(run(&again, 1).invariants[0].limit, Some(1));
}

#[test]
fn a_limit_that_is_broken_from_the_start_says_so() {
    let outcome = search(&["invariant.many={ measure = 'ready-pods', of = 'web', min = 4 }"]);
    assert_contains(&outcome.findings[0].problem, "3 Ready pods before the upgrade");
}

#[test]
fn a_violation_is_accepted_for_one_object_or_for_all() {
    let none_down = "invariant.none-down={ measure = 'unavailable-pods', of = 'data/*', max = 0 }";
    let open = |accept: &str| {
        let findings = search(&[none_down, &format!("accept=['{accept}']")]).findings;
        Vec::from_iter(findings.into_iter().filter(|finding| !finding.accepted).map(|finding| finding.object.name))
    };
    assert_eq!(open("violation:none-down@data/kafka"), ["db"]);
    assert!(open("violation:none-down").is_empty());
}

#[test]
fn a_limit_at_the_end_waits_for_a_recovery() {
    let back = "invariant.back={ measure = 'unavailable-pods', of = 'kafka', max = 0, when = 'at-end' }";
    search(&[back, "app.kafka.start_up=4m", "app.kafka.readiness={ period = '5s' }"]).ensure_holds().unwrap();
    let stuck = run(&platform(&[back, "fault=[{ kind = 'registry-down', at = '1s', lasting = 'never' }]"]), 1);
    assert!(stuck.reasons.iter().any(|reason| reason.invariant == "back"), "{:?}", stuck.reasons);
}

#[test]
fn a_daemon_set_counts_only_on_the_users_nodes() {
    let overrides = [
        "strategy.name=gke-surge",
        "app.agent={ kind = 'DaemonSet', tolerate_all = true }",
        "invariant.agents={ measure = 'ready-pods', of = 'agent', min = 6, when = 'at-end' }",
    ];
    assert_eq!(run(&platform(&overrides), 1).invariants[0].worst, Some(6));
}

#[test]
fn an_upgrade_that_may_stop_safely_does_not_complete_a_pass() {
    let scenario = platform(&[
        "invariant.calm={ measure = 'leader-changes', of = 'db', max = 1 }",
        "strategy.name=eks-managed",
        "app.db.pdb.max_unavailable=0",
        "objective.completion=may-stop-safely",
    ]);
    assert!(!run(&scenario, 1).invariants[0].complete);
    assert!(!scenario.search_runs(3).unwrap().invariants[0].complete);
}

#[test]
fn a_late_fault_counts_although_kubernetes_notices_it_only_after_the_tail() {
    let scenario = platform(&[
        "invariant.back={ measure = 'unready-nodes', max = 0, when = 'at-end' }",
        "strategy.name=gke-surge",
        "fault=[{ kind = 'node-power-off', target = 'workers-1', at = '100%', offset = '30s', lasting = 'never' }]",
    ]);
    assert_eq!(run(&scenario, 1).invariants[0].worst, Some(1));
}

#[test]
fn a_rollout_moves_a_replica_but_scaling_and_new_nodes_do_not() {
    let moves = |scenario: &Scenario| run(scenario, 1).invariants[0].worst;
    let limit = "invariant.x={ measure = 'replica-moves', of = 'web', max = 'any' }";
    let idle = platform(&[limit, "cluster.version.to='1.35.4'", "strategy.name=none"]);
    let scale =
        "kubectl -n shop scale deploy/web --replicas=2\nsleep 60\nkubectl -n shop scale deploy/web --replicas=3\n";
    assert_eq!(moves(&idle.clone().with_runbook("scale.sh", scale).unwrap()), Some(0));
    let restart = "kubectl -n shop rollout restart deploy/web\nsleep 5m\n".repeat(2);
    assert_eq!(moves(&idle.with_runbook("restart.sh", &restart).unwrap()), Some(2));
    let agent = ["app.agent={ kind = 'DaemonSet' }", limit, "invariant.x.of=agent", "strategy.name=gke-surge"];
    assert_eq!(moves(&platform(&agent)), Some(0));
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn a_violation_has_its_object_value_cause_replay_and_a_tested_fix() {
        let scenario = platform(&[ONE_DOWN]);
        let outcome = scenario.search_runs(4).unwrap();
        let finding = &outcome.findings[0];
        assert_contains(&finding.title(), "StatefulSet data/kafka: 2 unavailable pods at ");
        assert_contains(&chain_text(&finding.chain), "was evicted");
        assert_eq!((finding.id.as_str(), finding.fix_status), ("violation:one-down", FixStatus::Tested));
        assert_eq!(scenario.replay(finding.replay.as_ref().unwrap()).unwrap().findings[0].at_s, finding.at_s);
    }

    #[test]
    fn a_percentage_is_not_rounded_in_the_plans_favor() {
        let outcome = search(&[
            "invariant.a={ measure = 'cordoned-nodes', of = 'workers', max = '25%' }",
            "invariant.b={ measure = 'ready-pods', of = 'kafka', min = '70%' }",
        ]);
        assert_eq!([outcome.invariants[0].limit, outcome.invariants[1].limit], [Some(1), Some(4)]);
    }

    #[test]
    fn a_blocked_upgrade_neither_hides_a_violation_nor_completes_a_pass() {
        let outcome =
            search(&[ONE_DOWN, "invariant.flat={ measure = 'extra-nodes', max = 0 }", "app.web.pdb.max_unavailable=0"]);
        assert!(!outcome.invariant("one-down").unwrap().holds);
        assert!(!outcome.invariant("flat").unwrap().complete);
    }

    #[test]
    fn a_proof_applies_the_limit_for_its_number_of_faults() {
        let with = |limit: &str| {
            let small = "app={ kafka = { kind = 'StatefulSet', replicas = 4, pdb = { max_unavailable = 1 } } }";
            platform(&[small, "node_pool.workers.count=3", ONE_DOWN, "invariant.one-down.of=kafka", limit])
        };
        let refuted = with("invariant.one-down.faults.1.max=1").prove(&one_fault("pod-delete")).unwrap();
        assert_eq!(refuted.risks.flaws[0].id, "one-down/kafka");
        let found = refuted.counterexample.unwrap();
        assert_eq!(run(&Scenario::from_toml(&found.scenario).unwrap(), found.seed).reasons[0].invariant, "one-down");

        let lenient = with("invariant.one-down.faults.1.max=2");
        let proof = lenient.prove(&one_fault("pod-delete")).unwrap();
        let result = &proof.invariants[0];
        assert_eq!((proof.verdict, result.worst), (Verdict::Holds, Some(2)));
        let replayed = &lenient.replay(result.replay.as_ref().unwrap()).unwrap().invariants[0];
        assert_eq!((replayed.holds, replayed.worst, replayed.at_s), (true, Some(2), result.at_s));
    }

    #[test]
    fn no_fix_that_violates_an_invariant_is_called_tested() {
        let licence = "invariant.licence={ measure = 'ready-pods', of = 'web', max = 1 }";
        let scenario = load("no-prestop", &["app.web.replicas=1", "app.web.pdb='none'", licence]);
        let searched = scenario.search_runs(4).unwrap();
        assert_eq!(searched.findings[0].cause, "single-replica");
        assert_ne!(searched.findings[0].fix_status, FixStatus::Tested);
        let options = AdviseOptions::default().seeds(4);
        let advice = scenario.advise(&options).unwrap();
        assert!(advice.verdict == Verdict::Refuted && advice.invariants[0].holds, "{:?}", advice.changes);
    }

    #[test]
    fn a_search_does_not_let_an_assumed_start_up_keep_an_invariant() {
        let quick = PLATFORM.replace("replicas = 5", "replicas = 6\nstart_up = '1s'\nreadiness.period = '1s'");
        let assumed = format!("{quick}[assumed]\nstart-up = [{{ start_up = '1s', of = ['kafka'] }}]");
        let overrides =
            [ONE_DOWN, "app.kafka.kind=Deployment", "app.kafka.pdb.max_unavailable=4", "cluster.placement=scheduler"];
        let worst = |text: &str| parse("platform.toml", text, &overrides).search_runs(4).unwrap().invariants[0].worst;
        assert!(worst(&assumed) > worst(&quick));
    }

    #[test]
    fn a_scale_up_is_not_blamed_on_the_disruption_budget() {
        let outcome = search(&[
            "strategy.name=gke-surge",
            "app.web.cpu=200",
            "app.web.hpa={ min = 3, max = 8, target_cpu = '80%', cpu_time = '100ms' }",
            "app.web.traffic.u={ from = 'pool:workers', rps = 2, steps = [{ at = '5m', rps = 12 }] }",
            "invariant.down={ measure = 'unavailable-pods', of = 'web', max = 1 }",
        ]);
        assert_eq!(outcome.findings.iter().find(|it| it.id == "violation:down").unwrap().cause, "scaled-limit");
    }
}
