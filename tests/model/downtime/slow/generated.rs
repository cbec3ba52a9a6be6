//! Minor results and allowances on generated manifests. `FIRST_SET` and `MANIFEST_SETS` select other sets.

use rollproof::results::Severity;
use rollproof::{Finding, Outcome, Verdict};

use crate::common::set_indices;
use crate::sets::ManifestSet;

/// These include every unfavorable condition.
const RUNS: u64 = 12;

/// A third of the sets are sound, so every second set also gets a hazard.
fn generate(index: u64) -> ManifestSet {
    let set = ManifestSet::generate(index);
    let strategy = set.strategy;
    if index.is_multiple_of(2) { set.with_hazard(index, strategy) } else { set }
}

fn search(set: &ManifestSet, allowance_s: Option<f64>) -> Outcome {
    let allowance = allowance_s.map(|seconds| format!("objective.max_downtime='{}us'", (seconds * 1e6) as u64));
    set.scenario(allowance.as_deref().as_slice()).search_runs(RUNS).expect("the search ends")
}

fn worst_downtime(outcome: &Outcome) -> f64 {
    outcome.workloads.iter().filter_map(|it| Some(it.downtime_s?.worst)).fold(0.0, f64::max)
}

fn is_refuted_or_assumed(outcome: &Outcome) -> bool {
    outcome.verdict == Verdict::Refuted || outcome.caveats.assumptions.iter().any(|it| it.flips_verdict == Some(true))
}

/// Blockers, other findings without a downtime, those with one, and the accepted ones. `consistency::figures` tests
/// the order by size.
fn place(finding: &Finding) -> u8 {
    match finding.downtime_s {
        _ if finding.accepted => 3,
        _ if finding.severity == Severity::Blocks => 0,
        None => 1,
        Some(_) => 2,
    }
}

fn assert_printed_in_order(outcome: &Outcome, index: u64) {
    let window = rollproof::internals::ReportDestination::Window(80);
    let report = rollproof::internals::text::render_for(outcome, None, &Default::default(), window);
    let mut rest = report.as_str();
    for finding in outcome.findings.iter().filter(|finding| finding.workload.is_some() && !finding.accepted) {
        let name = format!("{}: ", finding.object.qualified());
        (_, rest) = rest.split_once(&name).unwrap_or_else(|| panic!("set {index}: {name} is misplaced in\n{report}"));
    }
}

#[test]
fn minor_results_and_allowances_agree_with_the_measured_downtime() {
    let mut refuted = 0;
    let mut minor = 0;
    let mut limited = 0;
    for index in set_indices(12) {
        let set = generate(index);
        let outcome = search(&set, None);
        if outcome.verdict != Verdict::Refuted {
            assert!(!outcome.minor, "set {index}");
            continue;
        }
        refuted += 1;
        minor += u64::from(outcome.minor);
        assert!(outcome.findings.is_sorted_by_key(place), "set {index}");
        assert_printed_in_order(&outcome, index);

        let allowed = search(&set, Some(5.0));
        match outcome.minor {
            true => assert_eq!(allowed.verdict, Verdict::Holds, "set {index} is minor"),
            false => assert!(is_refuted_or_assumed(&allowed), "set {index} is not minor"),
        }

        let is_of_requests = |it: &Finding| it.accepted || ["no-loss", "no-exposure"].contains(&it.invariant.as_str());
        if outcome.findings.iter().all(is_of_requests) && outcome.caveats.gaps.is_empty() {
            limited += 1;
            let worst = worst_downtime(&outcome);
            assert_eq!(search(&set, Some(worst + 0.001)).verdict, Verdict::Holds, "set {index}, above {worst} s");
            assert!(is_refuted_or_assumed(&search(&set, Some(worst * 0.9))), "set {index}, below {worst} s");
        }
    }
    eprintln!("{refuted} sets are refuted: {minor} are minor, and {limited} only lose requests");
    assert!(crate::common::is_sample() || 0 < minor && minor < limited, "the sets test too little");
}
