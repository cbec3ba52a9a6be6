//! A cause is in the run, a fix changes the scenario, and every command gives the same ones.

use rollproof::internals::scenario::resolved;
use rollproof::{Finding, ProveOptions, Scenario, Verdict};

use super::{search, sets};
use crate::common::{by_tier, is_sample};
use crate::sets::ManifestSet;

/// Each with its target, in which `APP` is the first workload.
const FAULTS: [(&str, &str); 5] = [
    ("pod-crash", "APP-0"),
    ("bad-image", "POOL"),
    ("node-power-off", "POOL-1"),
    ("kubelet-restart", "POOL-2"),
    ("pod-delete", "APP-0"),
];
/// Times before, during and after the upgrade of the workers.
const TIMES: [&str; 4] = ["10s", "9m", "13m", "16m"];

/// The name of the first table of this kind in a scenario.
fn first_name(scenario: &Scenario, table: &str) -> String {
    let document: toml::Table = rollproof::internals::scenario::document(scenario).parse().expect("TOML");
    match &document[table] {
        toml::Value::Table(tables) => tables.keys().next().expect("a table").clone(),
        list => list[0]["name"].as_str().expect("a name").to_owned(),
    }
}

/// Two faults for a set, each as its label and its table.
fn faults(index: u64, scenario: &Scenario) -> [(String, String); 2] {
    let app = first_name(scenario, "app");
    let pool = first_name(scenario, "node_pool");
    let index = index as usize;
    [index, index + 1 + index / 5 % 3].map(|number| {
        let (kind, target) = FAULTS[number % FAULTS.len()];
        let target = target.replace("APP", &app).replace("POOL", &pool);
        let at = TIMES[number % TIMES.len()];
        (format!("{kind} at {target}"), format!("{{kind='{kind}',target='{target}',at='{at}'}}"))
    })
}

#[test]
fn without_a_blamed_fault_the_same_seed_lacks_that_harm() {
    let (mut blamed, mut cleared) = (0, 0);
    // In the last set, a fault drops requests of a workload whose pods stay Pending anyway.
    for index in sets(by_tier(2, 6)).chain([826_048_939]) {
        let set = ManifestSet::generate(index);
        // Every second set is too slow, with or without faults.
        let limit = if index % 2 == 0 { "objective.max_duration='10h'" } else { "objective.max_duration='2m'" };
        let faults = faults(index, &set.scenario(&[]));
        let findings_without = |details: &str| {
            let kept = faults.iter().filter(|(label, _)| !details.contains(label)).map(|(_, table)| table.as_str());
            let faults = format!("fault=[{}]", kept.collect::<Vec<_>>().join(","));
            set.scenario(&[limit, &faults]).run(1).expect("a run").findings
        };
        for finding in findings_without("") {
            let details = finding.details.as_deref().unwrap_or_default();
            if faults.iter().all(|(label, _)| !details.contains(label)) {
                assert_ne!(finding.cause, "injected-fault", "set {index} names no fault: {finding:#?}");
                cleared += 1;
                continue;
            }
            // A workload can also drop requests for another reason.
            let is_same = |other: &&Finding| other.id == finding.id && other.cause == finding.cause;
            let mut without = findings_without(details);
            // Those come from another run, in which nothing blocks the drain.
            without.retain(|other| !other.after_unblocking || finding.after_unblocking);
            let is_of_other_fault = |other: &Finding| other.cause == "injected-fault" && other.at_s != finding.at_s;
            let same = without.iter().filter(is_same).find(|other| !is_of_other_fault(other));
            assert!(same.is_none(), "set {index}: {finding:#?} also without its fault: {same:#?}");
            blamed += 1;
        }
    }
    assert!(blamed > 0 && cleared > 0 || is_sample());
}

/// Panics if the scenario already has one of the values. Returns their number.
fn assert_changes(scenario: &Scenario, overrides: &[String], context: &str) -> usize {
    let values = |scenario: &Scenario| resolved(scenario).parse::<toml::Table>().expect("TOML");
    for change in overrides {
        // One change alone can be invalid, such as a sleep without its grace period.
        let Ok(changed) = scenario.to_builder().set(change).build() else { continue };
        let unchanged = scenario.to_builder().build().expect("a scenario");
        assert!(values(&changed) != values(&unchanged), "{context} already has {change}");
    }
    overrides.len()
}

#[test]
fn no_advised_change_leaves_the_scenario_as_it_was() {
    let mut changes = 0;
    for index in sets(4) {
        let set = ManifestSet::generate(index).without_sleeps();
        let strategy = set.strategy;
        let scenario = set.with_hazard(index, strategy).scenario(&[]);
        for finding in scenario.run(1).expect("a run").findings {
            changes += assert_changes(&scenario, &finding.fix_overrides, &format!("set {index}"));
        }
    }
    assert!(changes > 0 || is_sample());
}

#[test]
fn a_proof_that_fails_without_faults_has_the_causes_and_fixes_of_a_search() {
    let mut refuted = 0;
    for index in sets(1) {
        let mut set = ManifestSet::generate(index * 3 + 1).without_sleeps();
        // The quick version has the shortest runs.
        if index == 0 {
            set.strategy = by_tier("kubectl-drain", "gke-surge");
            set.workloads.truncate(1);
        }
        let scenario = set.scenario(&[]);
        let outcome = scenario.search().expect("the search ends");
        if outcome.verdict != Verdict::Refuted {
            continue;
        }
        let proof = scenario.prove(&ProveOptions::default().faults(0).seeds(4)).expect("a proof");
        let advice = |findings: &[Finding]| {
            let advice =
                |it: &Finding| (it.id.clone(), it.cause, it.fix.clone(), it.fix_status, it.fix_overrides.clone());
            findings.iter().map(advice).collect::<Vec<_>>()
        };
        assert_eq!(advice(&proof.findings), advice(&outcome.findings), "set {index}");
        assert!(proof.levels[0].runs >= outcome.runs, "set {index}");
        refuted += 1;
    }
    assert!(refuted > 0 || is_sample());
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn no_change_of_advice_or_of_a_proof_leaves_the_scenario_as_it_was() {
        let mut changes = 0;
        for index in sets(3) {
            let scenario = ManifestSet::generate(index).scenario(&[]);
            let context = format!("set {index}");
            for finding in search(&scenario, 3).findings {
                changes += assert_changes(&scenario, &finding.fix_overrides, &context);
            }
            let advice = scenario.advise(&rollproof::AdviseOptions::default().seeds(4)).expect("advice");
            let advised: Vec<_> = advice.changes.iter().map(|it| format!("{}={}", it.path, it.value)).collect();
            changes += assert_changes(&scenario, &advised, &context);
            let options = ProveOptions::default().kinds(&["pod-crash"]).expect("a kind").bound(0.2);
            for fix in scenario.prove(&options).expect("a proof").risks.flaws.into_iter().filter_map(|it| it.fix) {
                changes += assert_changes(&scenario, &fix.set, &context);
            }
        }
        assert!(changes > 0 || is_sample());
    }
}
