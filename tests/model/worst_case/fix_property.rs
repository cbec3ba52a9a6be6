//! Every fix that names values, tested or not, removes its finding and adds none as severe.

use rollproof::internals::strategy::CATALOG;
use rollproof::{Finding, FixStatus, Scenario};

use super::{search, sets};
use crate::common::{assert_contains, is_sample};
use crate::sets::ManifestSet;

/// The strategies that do nothing, or that need steps of their own.
const INCOMPLETE: [&str; 3] = ["none", "plan", "runbook"];
/// The runs of the longer searches of an unfixed input. The second is only made if the first lacks the finding.
const LONGER_SEARCHES: [u64; 2] = [2_000, 20_000];
/// The seeds on which an unfixed input is run, until one has the finding.
const OTHER_SEEDS: std::ops::Range<u64> = 2..2_000;

/// The sets with one more hazard each. The strategies take turns.
fn hazardous_sets() -> impl Iterator<Item = (u64, ManifestSet)> {
    let names = CATALOG.iter().map(|strategy| strategy.entry.name).filter(|name| !INCOMPLETE.contains(name));
    let names: Vec<_> = names.collect();
    let count = names.len() as u64;
    sets(count).map(move |(index, set)| (index, set.with_hazard(index, names[(index % count) as usize])))
}

/// Whether a longer search shows `finding` without the fix too. A fix moves the timings, and with them the seeds on
/// which a rare race is lost.
fn is_in_longer_search(finding: &Finding, unfixed: &Scenario) -> bool {
    LONGER_SEARCHES.iter().any(|&runs| {
        let outcome = unfixed.search_runs(runs).expect("the search ends");
        outcome.findings.iter().any(|known| known.id == finding.id)
    })
}

/// Whether another seed shows `finding` with the same cause, and without the fix.
fn is_in_other_run(finding: &Finding, unfixed: &Scenario) -> bool {
    let mut findings = OTHER_SEEDS.flat_map(|seed| unfixed.run(seed).expect("a run").findings);
    findings.any(|known| known.id == finding.id && known.cause == finding.cause)
}

/// Whether `finding` is what remains of `known` in a luckier run. A workload without a PDB has an outage if its new pod
/// is Ready a second too late, and only errors if that pod is just in time. Any fix moves those timings.
fn is_milder_form(finding: &Finding, known: &Finding) -> bool {
    finding.object == known.object && finding.cause == known.cause && finding.severity > known.severity
}

/// The findings of `after` that show that the fix of `fixed` has failed.
fn failures(fixed: &Finding, before: &[Finding], after: Vec<Finding>) -> Vec<Finding> {
    let is_new = |other: &Finding| before.iter().all(|known| known.id != other.id && !is_milder_form(other, known));
    // Without a test, a PDB that allows no eviction hides whatever else would block the same drain.
    let hides_others = fixed.fix_status == FixStatus::Untested && fixed.cause == "pdb-allows-none";
    let remains = |it: &Finding| it.id == fixed.id && (it.cause == fixed.cause || !hides_others);
    let is_bad = |it: &Finding| remains(it) || is_new(it) && it.severity <= fixed.severity;
    after.into_iter().filter(is_bad).collect()
}

/// Whether `fixed` is gone once all tested fixes are applied, which is how they were tested. Alone, a fix has other
/// timings, and may lose a rare race.
fn is_fixed_together(fixed: &Finding, before: &[Finding], set: &ManifestSet) -> bool {
    let tested = before.iter().filter(|finding| finding.fix_status == FixStatus::Tested);
    let overrides: Vec<_> = tested.flat_map(|finding| &finding.fix_overrides).map(String::as_str).collect();
    search(&set.scenario(&overrides)).findings.iter().all(|finding| finding.id != fixed.id)
}

/// Applies each fix that `examine` reports, and examines the result in the same way. `is_latent` gets the fixed
/// finding, a new one and the unfixed input.
fn assert_fixes_work(
    sets: impl Iterator<Item = (u64, ManifestSet)>,
    is_latent: fn(&Finding, &Finding, &Scenario) -> bool,
    examine: impl Fn(&Scenario) -> (Vec<Finding>, Vec<String>),
) {
    let (mut applied, mut tested) = (0, 0);
    let mut broken = Vec::new();
    for (index, set) in sets {
        let unfixed = set.scenario(&[]);
        let (before, guesses) = examine(&unfixed);
        for finding in before.iter().filter(|finding| !finding.fix_overrides.is_empty()) {
            let is_tested = finding.fix_status == FixStatus::Tested;
            let grows = finding.fix_overrides.iter().any(|it| it.contains("replicas=") || it.contains(".count="));
            assert!(is_tested || !grows, "set {index}: {finding:#?}");
            let overrides: Vec<_> = guesses.iter().chain(&finding.fix_overrides).map(String::as_str).collect();
            let (after, _) = examine(&set.scenario(&overrides));
            for failure in failures(finding, &before, after) {
                if failure.id != finding.id && is_latent(finding, &failure, &unfixed) {
                    eprintln!("set {index} also has {} without the fix of {}", failure.id, finding.id);
                    continue;
                }
                if is_tested && failure.id == finding.id && is_fixed_together(finding, &before, &set) {
                    eprintln!("set {index} needs the other fixes too, to be rid of {}", finding.id);
                    continue;
                }
                let (fix, harm) = (&finding.fix, failure.description());
                broken
                    .push(format!("set {index}, {}: {} with {fix}: {}: {harm}", set.strategy, finding.id, failure.id));
            }
            applied += 1;
            tested += u32::from(is_tested);
        }
    }
    eprintln!("{applied} fixes applied, {tested} of them tested");
    assert!(applied > 0 || is_sample(), "no set has a fix");
    assert!(broken.is_empty(), "{broken:#?}");
}

fn assert_fixes_of_one_run_work(sets: impl Iterator<Item = (u64, ManifestSet)>) {
    assert_fixes_work(
        sets,
        |fixed, new, unfixed| new.workload != fixed.workload && is_in_other_run(new, unfixed),
        |scenario| {
            let outcome = scenario.run(1).expect("a run");
            (outcome.findings, outcome.overrides)
        },
    );
}

fn finding_of_one_run(index: u64, strategy: &'static str, id: &str) -> Finding {
    let set = ManifestSet::generate(index).with_hazard(index, strategy);
    let outcome = set.scenario(&[]).run(1).expect("a run");
    outcome.findings.into_iter().find(|finding| finding.id == id).expect("the run has the finding")
}

#[test]
fn a_probe_comes_with_a_sleep_if_the_run_only_just_outlasted_the_routes() {
    let finding = finding_of_one_run(716_646_305, "gke-autopilot", "errors:shop/orders");
    assert_eq!(finding.cause, "no-readiness");
    assert!(finding.fix.contains("readiness probe") && finding.fix.contains("preStop sleep"), "{}", finding.fix);
}

#[test]
fn a_sleep_that_must_outlast_a_failover_is_not_named_without_a_test() {
    let finding = finding_of_one_run(81_237_304, "openshift-mco", "errors:shop/feed");
    assert_eq!(finding.fix_overrides, [""; 0]);
}

/// The single replica of `search` has an outage on most seeds, and on seed 1 only after the fix of `feed`.
#[test]
fn a_fix_is_not_blamed_for_a_race_that_another_workload_loses_anyway() {
    let index = 4_750_874;
    let set = ManifestSet::generate(index).with_hazard(index, "kops");
    assert_fixes_of_one_run_work([(index, set)].into_iter());
}

/// This set has three pods behind a Service with the Local policy, two of which share a node.
#[test]
fn a_sleep_that_must_outlast_other_evictions_is_not_named_without_a_test() {
    let index = 4_750_896;
    let set = ManifestSet::generate(index).with_hazard(index, "system-upgrade-controller");
    let outcome = set.scenario(&[]).run(1).expect("a run");
    let finding = &outcome.findings[0];
    assert_eq!((finding.id.as_str(), finding.cause), ("errors:shop/feed", "short-pre-stop"));
    assert_eq!(finding.fix_overrides, [""; 0]);
}

#[test]
fn a_probe_needs_a_test_if_the_present_sleep_must_outlast_other_evictions() {
    let finding = finding_of_one_run(81_237_296, "system-upgrade-controller", "errors:shop/feed");
    assert_eq!(finding.cause, "no-readiness");
    assert_eq!(finding.fix_overrides, [""; 0]);
}

/// In this set, a drain is blocked before any node stops.
#[test]
fn a_probe_is_not_named_without_a_test_if_the_unblocked_run_has_another_cause() {
    let finding = finding_of_one_run(922_930_262, "aks-auto-upgrade", "errors:shop/orders");
    assert_eq!(finding.cause, "no-readiness");
    assert_eq!(finding.fix_overrides, [""; 0]);
}

/// With the sleep, the load balancer would still have no target for over a minute.
#[test]
fn a_sleep_is_not_named_for_an_outage_without_a_test_if_the_pods_lack_a_readiness_gate() {
    let finding = finding_of_one_run(615_974_998, "eks-auto", "outage:shop/mail");
    assert_eq!(finding.cause, "no-pre-stop");
    assert_eq!(finding.fix_overrides, [""; 0]);
}

/// A probe alone would turn the errors of `feed` into an outage.
#[test]
fn a_probe_is_not_named_without_a_test_if_no_pdb_keeps_a_pod_ready() {
    let (index, strategy) = (992_221_556, "system-upgrade-controller");
    let finding = finding_of_one_run(index, strategy, "errors:shop/feed");
    assert_eq!(finding.cause, "no-readiness");
    assert_eq!(finding.fix_overrides, [""; 0]);
    assert_contains(&finding.fix, "together with a PodDisruptionBudget");
}

/// In this run, the first new pod of `mail` is Ready a second before its last old one stops. A busy kube-proxy takes
/// longer than that.
#[test]
fn errors_just_after_a_time_without_a_ready_pod_are_not_blamed_on_the_sleep() {
    let index = 517_215_638;
    let set = ManifestSet::generate(index).with_hazard(index, "blue-green-manual");
    let fix = ["app.orders.readiness={}", "app.orders.pre_stop=10s"];
    let conditions = ["cluster.placement=packed", "cluster.slow_start=true", "cluster.busy_proxy=true"];
    let outcome = set.scenario(&[&fix[..], &conditions].concat()).run(35).expect("a run");
    let finding = outcome.findings.iter().find(|finding| finding.id == "errors:shop/mail").expect("mail has errors");
    assert_eq!(finding.cause, "no-pdb");
}

#[test]
fn the_fixes_of_a_set_without_a_pdb_bring_no_outage() {
    let sets = [(992_221_556, "system-upgrade-controller"), (716_646_305, "gke-autopilot")];
    let sets = sets.map(|(index, strategy)| (index, ManifestSet::generate(index).with_hazard(index, strategy)));
    assert_fixes_of_one_run_work(sets.into_iter());
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    /// Two other workloads block the drain of a pool in which every node is cordoned, whatever is changed.
    #[test]
    fn a_fix_is_not_called_tested_if_only_a_blocked_upgrade_has_its_finding() {
        let index = 821_868_763;
        let outcome = search(&ManifestSet::generate(index).with_hazard(index, "eks-managed-minimal").scenario(&[]));
        let finding = outcome.findings.iter().find(|it| it.id == "outage:shop/mail").expect("pods are missing");
        assert_eq!(finding.fix_status, FixStatus::Untested);
    }

    #[test]
    fn a_fix_of_a_search_removes_its_finding_and_adds_none_as_severe() {
        // A search costs hundreds of runs, so the default covers every twelfth strategy.
        let step = if std::env::var_os("MANIFEST_SETS").is_some() { 1 } else { 12 };
        let sets = hazardous_sets().step_by(step);
        assert_fixes_work(
            sets,
            |_, new, unfixed| is_in_longer_search(new, unfixed),
            |scenario| (search(scenario).findings, Vec::new()),
        );
    }

    #[test]
    fn a_fix_of_one_run_removes_its_finding_and_adds_none_as_severe() {
        assert_fixes_of_one_run_work(hazardous_sets());
    }
}
