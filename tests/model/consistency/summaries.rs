//! The figures of a search or a comparison cover all its runs, and each belongs to the run or variant that it names.

use rollproof::results::Severity;
use rollproof::{CompareOptions, Comparison, Finding, Outcome, Scenario, Variant};

use super::{RUNS, search, sets};
use crate::common::is_sample;
use crate::sets::ManifestSet;

/// The seeds of a search with [`RUNS`] runs that have slow starts, and whether each also packs the replicas.
const SLOW_SEEDS: [(u64, bool); 4] = [(3, true), (4, false), (11, true), (12, false)];
const ALLOWANCE: &str = "objective.max_downtime='5s'";

/// Every other set loses requests for certain.
fn lossy_set(index: u64) -> ManifestSet {
    let set = ManifestSet::generate(index);
    if index.is_multiple_of(2) { set.without_sleeps() } else { set }
}

fn worst_downtimes(outcome: &Outcome) -> Vec<f64> {
    outcome.workloads.iter().map(|it| it.downtime_s.map_or(0.0, |downtime| downtime.worst)).collect()
}

fn assert_covers(worst: &[f64], run: &Outcome, context: &str) {
    for (worst, seen) in worst.iter().zip(worst_downtimes(run)) {
        assert!(seen <= worst + 1e-6, "{context}: seed {} has {seen} s, but the worst is {worst} s", run.seed);
    }
}

/// The set with each of these strategies. Nothing is assumed, so that no search adds nodes.
fn variants(set: &ManifestSet, strategies: &[&'static str], overrides: &[&str]) -> Vec<(String, Scenario)> {
    let overrides = [&[ALLOWANCE, "assumed={}"], overrides].concat();
    let variant = |(index, strategy): (usize, &&'static str)| {
        let scenario = ManifestSet { strategy, ..set.clone() }.scenario(&overrides);
        (format!("{strategy}#{index}"), scenario)
    };
    strategies.iter().enumerate().map(variant).collect()
}

fn compare(named: &[(String, Scenario)], seeds: u64) -> Comparison {
    let variants: Vec<_> = named.iter().map(|(name, scenario)| Variant::new(name, scenario.clone())).collect();
    named[0].1.compare_with(&variants, &CompareOptions::default().seeds(seeds)).expect("a comparison")
}

/// A listed finding names no variant that has another figure.
fn assert_findings_name_their_variant(comparison: &Comparison) {
    use rollproof::internals::compare_formats;
    let page =
        (compare_formats::find("markdown").expect("a format").render)(comparison).expect("a page").replace('\\', "");
    for row in &comparison.rows {
        for title in row.findings.iter().map(Finding::title) {
            let lacking = comparison.rows.iter().filter(|it| it.findings.iter().all(|other| other.title() != title));
            for line in page.lines().filter_map(|line| line.split_once(&format!("{title} ("))) {
                assert!(lacking.clone().all(|other| !line.1.contains(&other.label)), "{title} ({}", line.1);
            }
        }
    }
}

/// The downtime beside a finding's cause: the usual one if most runs have the finding, and else at least that.
fn printed_downtime(finding: &Finding, outcome: &Outcome) -> Option<f64> {
    let worst = finding.downtime_s?;
    let workload = outcome.workloads.iter().find(|workload| workload.object == finding.object)?;
    let usual = workload.downtime_s?.usual;
    Some(if usual > 0.0 { usual.min(worst) } else { worst })
}

fn assert_replays_have_their_figures(scenario: impl Fn(&[&str]) -> Scenario, context: &str) -> usize {
    let outcome = search(&scenario(&[]), RUNS);
    let mut replays = 0;
    for finding in &outcome.findings {
        let Some((printed, replay)) = printed_downtime(finding, &outcome).zip(finding.replay.as_ref()) else {
            continue;
        };
        let overrides: Vec<_> = replay.overrides.iter().map(String::as_str).collect();
        let again = scenario(&overrides).run(replay.seed).expect("a run");
        let same = again.findings.iter().filter(|other| other.id == finding.id);
        let replayed = same.filter_map(|other| other.downtime_s).fold(0.0, f64::max);
        assert!(replayed * 2.0 + 1e-6 >= printed, "{context}: {replayed} s in the replay of {}", finding.title());
        replays += 1;
    }
    replays
}

fn assert_figures_cover_seeds(set: &ManifestSet, context: &str) {
    /// The search has the seeds up to 200.
    const LATE_SEEDS: std::ops::RangeInclusive<u64> = 201..=300;
    // A forced condition would give the search a worst that no other seed reaches.
    let calm = ["cluster.busy_proxy=false", "cluster.slow_start=false", "cluster.placement=scheduler"];
    let variants = variants(set, &["kubeadm", "gke-surge"], &calm);
    let comparison = compare(&variants, *LATE_SEEDS.end());
    // `run` goes on past a blocker, whereas a compared seed ends there.
    let is_blocked = |findings: &[Finding]| findings.iter().any(|it| it.severity == Severity::Blocks);
    for row in comparison.rows.iter().filter(|row| !is_blocked(&row.findings)) {
        let (_, scenario) = variants.iter().find(|(name, _)| *name == row.name).expect("the variant");
        let worst: Vec<_> = row.workloads.iter().map(|it| it.downtime_s.map_or(0.0, |it| it.worst)).collect();
        for seed in LATE_SEEDS {
            assert_covers(&worst, &scenario.run(seed).expect("a run"), &format!("{context}, {}", row.name));
        }
    }
    assert_findings_name_their_variant(&comparison);
}

fn assert_copy_and_order_do_not_matter(set: &ManifestSet, context: &str) {
    let recommended = |strategies: &[&'static str]| {
        let comparison = compare(&variants(set, strategies, &[]), 6);
        let winner = comparison.winner.as_ref().map(|_| comparison.rows[0].strategy.clone());
        (winner, comparison.no_winner)
    };
    let (winner, why) = recommended(&["kubeadm", "gke-surge"]);
    let copy = if winner.as_deref() == Some("gke-surge") { "gke-surge" } else { "kubeadm" };
    let (other, other_why) = recommended(&["gke-surge", "kubeadm", copy]);
    assert_eq!(winner, other, "{context}: {why:?}, and with a copy {other_why:?}");
}

/// One workload, whose downtime differs from seed to seed.
fn small_set() -> ManifestSet {
    let mut set = lossy_set(2);
    set.workloads.truncate(1);
    set
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn the_figures_of_a_variant_cover_each_of_its_seeds() {
        for index in sets(3) {
            assert_figures_cover_seeds(&lossy_set(index), &format!("set {index}"));
        }
    }

    #[test]
    fn neither_a_copy_of_a_variant_nor_their_order_changes_the_recommendation() {
        for index in sets(2) {
            assert_copy_and_order_do_not_matter(&lossy_set(index), &format!("set {index}"));
        }
    }

    #[test]
    fn a_copy_of_a_small_variant_does_not_change_the_recommendation() {
        assert_copy_and_order_do_not_matter(&small_set(), "one workload");
    }

    #[test]
    fn a_busy_proxy_adds_nothing_to_the_worst_of_a_search() {
        for index in sets(2) {
            let set = lossy_set(index);
            let outcome = search(&set.scenario(&[]), RUNS);
            let guesses: Vec<_> =
                outcome.overrides.iter().map(String::as_str).filter(|it| !it.starts_with("cluster.")).collect();
            for (seed, is_packed) in SLOW_SEEDS {
                let placement = format!("cluster.placement={}", if is_packed { "packed" } else { "scheduler" });
                let stop = format!("cluster.abrupt_stop={is_packed}");
                let conditions = [&placement, &stop, "cluster.slow_start=search", "cluster.busy_proxy=true"];
                // The pods may not fit with this seed.
                if let Ok(run) = set.scenario(&[&guesses[..], &conditions].concat()).run(seed) {
                    assert_covers(&worst_downtimes(&outcome), &run, &format!("set {index}"));
                }
            }
        }
    }

    #[test]
    fn the_figures_of_a_small_variant_cover_each_of_its_seeds() {
        assert_figures_cover_seeds(&small_set(), "one workload");
    }

    #[test]
    fn the_replay_of_a_finding_has_half_of_its_downtime() {
        let mut replays = 0;
        for index in sets(6) {
            let set = lossy_set(index);
            replays += assert_replays_have_their_figures(|overrides| set.scenario(overrides), &format!("set {index}"));
        }
        assert!(replays > 0 || is_sample());
    }
}
