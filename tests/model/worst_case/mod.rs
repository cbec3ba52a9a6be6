//! The search for the worst case, on generated manifests: its verdict survives more seeds, other names and the other
//! commands. `FIRST_SET` and `MANIFEST_SETS` select other sets, as `.ci/soak` does.

mod conditions;
mod fix_property;
mod fixes;
mod providers;

use rayon::prelude::*;
use rollproof::internals::advise::advise;
use rollproof::internals::{ExecOptions, RunOptions, sim};
use rollproof::results::Severity;
use rollproof::{AdviseOptions, CompareOptions, Finding, Outcome, ProveOptions, Scenario, Variant, Verdict};
use std::sync::atomic::{AtomicU64, Ordering};

use crate::common::{exec_options, is_sample, parse, prove, scaled, set_indices};
use crate::sets::{Class, ManifestSet};

/// The seeds with which a set that holds is tested again. No search reaches them.
const FURTHER_SEEDS: std::ops::Range<u64> = 1001..1201;

fn holds_on_further_seeds(scenario: &Scenario) -> bool {
    FURTHER_SEEDS.into_par_iter().all(|seed| {
        sim::run(scenario, seed, RunOptions::default()).is_ok_and(|finished| finished.outcome.verdict == Verdict::Holds)
    })
}

fn sets(default: u64) -> impl Iterator<Item = (u64, ManifestSet)> {
    sets_where(default, |_| true)
}

/// As many sets as `set_indices` selects. Later sets replace those that `keep` rejects.
fn sets_where(default: u64, keep: fn(&ManifestSet) -> bool) -> impl Iterator<Item = (u64, ManifestSet)> {
    let indices = set_indices(default);
    let all = (indices.start..).map(|index| (index, ManifestSet::generate(index)));
    all.filter(move |(_, set)| keep(set)).take(indices.count())
}

fn search(scenario: &Scenario) -> Outcome {
    scenario.search().expect("the search ends")
}

/// The findings other than warnings, which no run has to show, and which a plan that holds can have.
fn harms(outcome: &Outcome) -> impl Iterator<Item = &Finding> {
    outcome.findings.iter().filter(|finding| finding.severity != Severity::Warning)
}

fn assert_replays(scenario: &Scenario, outcome: &Outcome, context: &str) {
    for finding in harms(outcome) {
        let again = scenario.replay(finding.replay.as_ref().expect("a run is named")).expect("the run repeats");
        let is_same = |other: &Finding| (&other.id, other.seconds) == (&finding.id, finding.seconds);
        assert!(again.verdict == Verdict::Refuted && again.findings.iter().any(is_same), "{context}: {finding:?}");
    }
}

#[cfg(feature = "slow")]
mod slow {
    mod orders;

    use super::*;

    #[test]
    fn generated_verdicts_replay_and_survive_more_seeds_and_other_names() {
        let (mut holding, mut unstable) = (0, Vec::new());
        for (index, set) in sets(3) {
            let scenario = set.scenario(&[]);
            let outcome = search(&scenario);
            let holds = outcome.verdict == Verdict::Holds;
            assert!(holds || set.class != Class::Sound, "set {index}: {:?}\n{}", outcome.ensure_holds(), set.yaml());
            assert_eq!(holds, harms(&outcome).next().is_none(), "set {index}");
            assert_replays(&scenario, &outcome, &format!("set {index}"));
            let simulated = set.scenario(&outcome.overrides.iter().map(String::as_str).collect::<Vec<_>>());
            let fails_later = holds && !holds_on_further_seeds(&simulated);
            let depends_on_name = search(&set.renamed().scenario(&[])).verdict != outcome.verdict;
            holding += usize::from(holds);
            unstable.extend((fails_later || depends_on_name).then_some((index, fails_later, depends_on_name)));
        }
        eprintln!("{holding} sets hold; (set, fails on a further seed, depends on a name): {unstable:?}");
        assert!(holding > 0 || is_sample(), "no set holds");
        // One set in 100 may be unstable, which a small sample can exceed by chance. `.ci/soak thorough` tests 300
        // sets.
        let allowed = if is_sample() { 1 + holding / 10 } else { holding / 100 };
        assert!(unstable.len() <= allowed, "{holding} sets hold, but these are unstable: {unstable:?}");
    }

    #[test]
    fn splitting_a_deployment_behind_its_service_keeps_the_verdict() {
        let (mut total, mut holding, mut changed) = (0, 0, Vec::new());
        for (index, set) in sets_where(4, |set| set.split().is_some()) {
            let verdict = search(&set.scenario(&[])).verdict;
            let halves = set.split().expect("the set can be split");
            total += 1;
            holding += usize::from(verdict == Verdict::Holds);
            changed.extend((search(&halves.scenario(&[])).verdict != verdict).then_some(index));
        }
        eprintln!("{holding} of {total} sets hold; the verdict changes for {changed:?}");
        // Other names draw other random values, which can decide a rare finding.
        assert!(changed.len() <= total / 50 + usize::from(is_sample() && total < 50), "{changed:?}");
    }

    #[test]
    fn a_replay_keeps_the_guessed_capacity_that_the_search_kept() {
        // More nodes let the first seeds of this set pass, but not all.
        let scenario = ManifestSet::generate(23).scenario(&[]);
        let outcome = search(&scenario);
        assert_eq!(outcome.verdict, Verdict::Refuted);
        assert_replays(&scenario, &outcome, "set 23");
        let count = outcome.findings[0].replay.as_ref().unwrap().overrides.iter().find(|it| it.contains("count"));
        assert!(outcome.worst.replays.api_gap_s.as_ref().unwrap().overrides.contains(count.unwrap()));
    }

    /// Asserts that `run` holds, and that `prove` finds no violation without faults.
    fn assert_safe(scenario: &Scenario, seeds: u64, context: &str) {
        search(scenario).ensure_holds().unwrap_or_else(|error| panic!("{context}: {error}"));
        let proof = scenario.prove(&ProveOptions::default().faults(0).seeds(seeds).bound(0.8)).expect("a proof");
        proof.ensure_holds().unwrap_or_else(|error| panic!("{context}: {error}"));
    }

    #[test]
    fn advice_that_holds_also_holds_under_run_and_prove() {
        let options = AdviseOptions::default().seeds(4);
        let mut fixed = 0;
        for (index, set) in sets_where(2, |set| set.class != Class::Sound) {
            let advice = set.scenario(&[]).advise(&options).expect("advice");
            if advice.holds() {
                fixed += usize::from(!advice.changes.is_empty());
                assert_safe(&parse("advised.toml", &advice.document, &[]), 4, &format!("set {index}"));
            }
        }
        assert!(fixed > 0 || is_sample(), "no set needed a fix");
    }

    #[test]
    fn advice_against_a_fault_agrees_with_a_proof_of_the_same_scope() {
        let options = AdviseOptions::default().seeds(4).faults(1);
        let is_small = |set: &ManifestSet| set.workloads.len() == 1 && set.strategy.starts_with(['e', 'g']);
        let mut fixed = 0;
        for (index, mut set) in sets_where(1, is_small) {
            // The cost of a proof grows with the steps of the upgrade, and each fix for a fault needs another proof.
            set.strategy = scaled("gke-surge", set.strategy);
            let advice = set.scenario(scaled(&["app.*.replicas=3"], &[])).advise(&options).expect("advice");
            // `advise` proves with the default options, so a smaller proof can miss the flaw that refutes its advice.
            let scope = match advice.holds() {
                true => ProveOptions::default().seeds(4).bound(0.8),
                false => ProveOptions::default(),
            };
            let proof = parse("advised.toml", &advice.document, &[]).prove(&scope).expect("a proof");
            assert_eq!(advice.verdict, proof.verdict, "set {index} with {}:\n{}", set.strategy, set.yaml());
            fixed += usize::from(advice.holds() && !advice.changes.is_empty());
        }
        assert!(fixed > 0 || is_sample(), "no advice made its set hold");
    }

    #[test]
    fn a_variant_that_passes_a_comparison_also_holds_under_run_and_prove() {
        let (mut passed, mut failed) = (0, 0);
        for (index, set) in sets_where(2, |set| set.class != Class::Sound) {
            let scenario = |strategy| ManifestSet { strategy, ..set.clone() }.scenario(&[]);
            let scenarios = ["gke-surge", "kubeadm"].map(|strategy| (strategy, scenario(strategy)));
            let variants = scenarios.clone().map(|(name, scenario)| Variant::new(name, scenario));
            let comparison =
                scenarios[0].1.compare_with(&variants, &CompareOptions::default().seeds(2)).expect("a comparison");
            for row in &comparison.rows {
                // The seeds share one infrastructure, which can be larger than the one that `run` guesses for this
                // variant.
                if row.verdict != Verdict::Holds {
                    failed += 1;
                    continue;
                }
                passed += 1;
                let (_, variant) = scenarios.iter().find(|(name, _)| *name == row.name).expect("the row has a variant");
                assert_safe(variant, 4, &format!("set {index} with {}", row.name));
            }
        }
        assert!((passed > 0 && failed > 0) || is_sample(), "{passed} passed and {failed} failed");
    }

    #[test]
    fn a_search_that_is_cut_short_never_holds() {
        let set = ManifestSet::generate(0);
        let limited = set.scenario(&["limits.horizon=5m"]);
        assert_eq!(limited.search_runs(4).expect("a search").verdict, Verdict::Undecided);
        let variants = [Variant::new("limited", limited.clone())];
        assert_eq!(
            limited.compare_with(&variants, &CompareOptions::default().seeds(2)).expect("a comparison").verdict(),
            Verdict::Undecided
        );

        // The time budget ends at each of its first checks in turn, and then at ever later ones.
        let scenario = set.scenario(&[]);
        let options = AdviseOptions::default().seeds(4);
        let prove_options = ProveOptions::default().faults(0).seeds(8).bound(0.8);
        let mut cut = 0;
        for allowed in [0, 1, 2, 3, 5, 8, 13, 34] {
            let checks = AtomicU64::new(0);
            let over = || checks.fetch_add(1, Ordering::Relaxed) >= allowed;
            let exec = || ExecOptions { is_out_of_time: &over, ..exec_options(1) };
            let advice = advise(&scenario, &options, &mut exec()).expect("advice");
            assert!(!(advice.out_of_time && advice.holds()), "advise after {allowed} checks");
            checks.store(0, Ordering::Relaxed);
            let proof = prove(&scenario, &prove_options, &mut exec()).expect("a proof");
            assert!(proof.over_after.is_none() || proof.verdict == Verdict::Undecided, "prove after {allowed} checks");
            cut += u32::from(advice.out_of_time) + u32::from(proof.over_after.is_some());
        }
        assert!(cut >= 8, "only {cut} searches were cut short");
    }

    #[test]
    fn a_replay_keeps_the_guessed_capacity_behind_a_blocker_that_every_run_has() {
        // Twice the nodes let seed 178 of this set pass, and not the first seeds.
        let scenario = ManifestSet::generate(225_128_326).scenario(&[]);
        let outcome = scenario.search_runs(180).expect("the search ends");
        assert!(
            outcome.findings.iter().any(|finding| finding.replay.as_ref().is_some_and(|replay| replay.seed == 178))
        );
        assert_replays(&scenario, &outcome, "a blocker in every run");
    }
}
