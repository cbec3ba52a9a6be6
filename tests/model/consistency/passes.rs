//! Every kind of pass has the same caveats, and what a measure cannot see is no pass.

use rollproof::{Invariant, Scenario, Verdict};

use super::{assumed, assumed_ids, import, pdb, search, service, sets, workload};
use crate::common::{assert_contains, is_sample, parse};
use crate::sets::ManifestSet;

const WORKER: &str = "containers: [{name: main, image: example.com/worker:1, readinessProbe: {exec: {command: [ok]}}}]";
/// Enough for a search to test each assumption under each condition.
const RUNS: u64 = 4;

#[test]
fn a_minor_result_without_a_probe_names_the_assumed_start_up() {
    let pod = "containers: [{name: main, image: example.com/web:1, lifecycle: {preStop: {sleep: {seconds: 10}}}}]";
    let yaml = workload("Deployment", "web", 3, pod) + &service("web") + &pdb("web", "maxUnavailable: 1");
    let outcome = import(&yaml, "", "eks-managed", &[]).run(1).unwrap();
    assert!(outcome.minor);
    assert!(assumed_ids(&outcome).contains(&"start-up"));
}

#[test]
fn an_invariant_names_the_assumption_that_decides_it_whatever_the_verdict() {
    let worker = workload("Deployment", "worker", 3, WORKER) + &pdb("worker", "maxUnavailable: 1");
    let flawed = workload("Deployment", "web", 1, WORKER) + &service("web");
    let invariant = "invariant.back={measure='unavailable-pods',of='worker',max=0,for='58s'}";
    for (other, verdict) in [("", Verdict::Holds), (&flawed, Verdict::Refuted)] {
        let outcome = import(&(worker.clone() + other), "", "kubeadm", &[invariant]).run(1).unwrap();
        let result = outcome.invariant("back").unwrap();
        assert_eq!(outcome.verdict, verdict);
        assert!(result.holds && result.complete, "{result:?}");
        assert_contains(&result.warnings.concat(), "an assumption (start-up)");
    }
}

#[test]
fn killed_tasks_are_not_seen_without_a_task_time() {
    let yaml = workload("Deployment", "worker", 2, WORKER);
    let limit = "invariant.work={measure='killed-tasks',of='worker',max=0}";
    let condition = Invariant::always("work", |state| state.workload("worker").killed_tasks() == 0);
    for (facts, verdict) in [("", Verdict::Undecided), ("[workload.'shop/worker']\ntask_time = '5s'", Verdict::Holds)] {
        let with_condition = import(&yaml, facts, "kubectl-drain", &[]).with_invariant(condition.clone());
        for scenario in [import(&yaml, facts, "kubectl-drain", &[limit]), with_condition] {
            let outcome = search(&scenario, 1);
            assert_eq!(outcome.verdict, verdict);
            assert_eq!(outcome.invariant("work").unwrap().complete, verdict == Verdict::Holds);
            let names_key = outcome.reasons.iter().any(|reason| reason.message.contains("`task_time`"));
            assert_eq!(names_key, verdict == Verdict::Undecided);
        }
    }
}

/// Reboots all three control-plane nodes at once.
fn reboot(pool: &str) -> Scenario {
    let text = format!(
        "schema = 1\ncluster = {{ version = {{ from = '1.35.4', to = '1.35.4' }}, control_plane.replicas = 3 }}\n\
         node_pool = [{{ name = 'workers', count = 2 }}]\n\
         invariant.up = {{ measure = 'unready-nodes', of = '{pool}', max = 3 }}\n\
         strategy = {{ name = 'runbook', commands = 'for n in 1 2 3; do ssh master-$n sudo reboot; done' }}\n\
         objective.laws = ['completion']"
    );
    parse("reboot.toml", &text, &[])
}

#[test]
fn a_node_measure_is_incomplete_only_if_its_own_nodes_are_off_without_a_control_plane() {
    for (pool, is_complete) in [("control-plane", false), ("workers", true)] {
        assert_eq!(reboot(pool).run(1).unwrap().invariant("up").unwrap().complete, is_complete, "{pool}");
    }
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn advice_for_an_input_that_holds_has_the_assumptions_of_a_search() {
        let mut holding = 0;
        for index in sets(1) {
            // Every third set is sound.
            let scenario = ManifestSet::generate(index * 3).scenario(&[]);
            let outcome = scenario.search().expect("the search ends");
            if outcome.verdict == Verdict::Holds {
                let advice = scenario.advise(&Default::default()).expect("advice");
                assert_eq!(assumed(&advice.caveats), assumed(&outcome.caveats), "set {index}");
                holding += 1;
            }
        }
        assert!(holding > 0 || is_sample());
    }

    #[test]
    fn a_minor_result_has_the_assumptions_of_its_allowance() {
        let mut with_lines = 0;
        for index in sets(4) {
            let set = ManifestSet::generate(index).without_sleeps();
            let outcome = search(&set.scenario(&[]), RUNS);
            if outcome.minor {
                let allowed = search(&set.scenario(&["objective.max_downtime='5s'"]), RUNS);
                assert_eq!(assumed(&outcome.caveats), assumed(&allowed.caveats), "set {index}");
                with_lines += u32::from(!assumed(&outcome.caveats).is_empty());
            }
        }
        assert!(with_lines > 0 || is_sample());
    }
}
