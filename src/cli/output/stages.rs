//! The progress bar of `rollproof prove`: the number of runs it counts up to, and a notice as soon as a run fails.

use crate::base::Collect;
use crate::config::escaped;
use crate::search::options::proof::ProveOptions;
use crate::search::runs::progress::SearchStage;
use crate::search::runs::tally::RefutingRun;
use crate::statistics::sequential::{RateTest, TrialCounts};

pub(crate) struct ProofProgressTarget {
    /// How many random seeds must pass before `rollproof prove` stops sampling. 0 means unknown, as with
    /// `--faults-per-hour`, where sampling continues after a failure.
    passing_runs_needed: u64,
}

impl ProofProgressTarget {
    /// Computes, by binary search, how many passing runs show that the failure rate is below `options.bound` with
    /// `options.confidence`.
    pub(crate) fn from_prove_options(options: &ProveOptions) -> ProofProgressTarget {
        if options.faults_per_hour.is_some() {
            return ProofProgressTarget { passing_runs_needed: 0 };
        }
        let test = RateTest { bound: options.bound, risk: 1.0 - options.confidence };
        let (mut low, mut high) = (0, options.seeds);
        while low < high {
            let middle = low + (high - low) / 2;
            match test.decide(TrialCounts { failed: 0, runs: middle }) {
                Some(_) => high = middle,
                None => low = middle + 1,
            }
        }
        ProofProgressTarget { passing_runs_needed: high }
    }

    /// Returns the `(done, total)` that the progress bar shows. While `rollproof prove` runs random seeds, `total`
    /// becomes the number of runs that must pass for a verdict.
    pub(crate) fn adjust(&self, stage: &SearchStage, done: u64, total: u64) -> (u64, u64) {
        match (matches!(stage, SearchStage::RandomRuns(_)), self.passing_runs_needed) {
            (false, _) => (done, total),
            (true, 0) => (done, 0),
            // Never show more runs done than needed. Runs execute in batches, so the last batch may exceed that number.
            (true, runs_needed) => (done.min(runs_needed), runs_needed),
        }
    }
}

/// A one-line progress message that names the violated invariant and the injected faults of a failing run.
pub(crate) fn counterexample_notice(witness: &RefutingRun) -> String {
    let kind = |keys: &Vec<(String, String)>| {
        let kind = keys.iter().find(|(key, _)| key == "kind");
        kind.map(|(_, kind)| escaped(kind.trim_matches('"')).into_owned())
    };
    let kinds = witness.faults.iter().filter_map(kind).collect_vec();
    let faults = if kinds.is_empty() { "no fault injected".to_owned() } else { format!("fault {}", kinds.join(" + ")) };
    format!("already refuted: invariant {} is violated with {faults}", escaped(&witness.invariant))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sampling_progress_total_is_the_runs_needed_for_a_verdict() {
        let prove_options =
            ProveOptions { faults: 2, seeds: 90, bound: 0.1, confidence: 0.9, ..ProveOptions::default() };
        let test = RateTest { bound: prove_options.bound, risk: 1.0 - prove_options.confidence };
        let needed = (0..90)
            .find(|&runs| test.decide(TrialCounts { failed: 0, runs }).is_some())
            .expect("under 90 runs suffice");
        let totals = ProofProgressTarget::from_prove_options(&prove_options);
        for done in 0..=90 {
            assert_eq!(totals.adjust(&SearchStage::RandomRuns(1), done, 90), (done.min(needed), needed));
            assert_eq!(totals.adjust(&SearchStage::SingleFaults, done, 90), (done, 90));
        }
    }

    #[test]
    fn refuted_notice_names_the_invariant_and_the_faults() {
        let fault =
            |kind: &str| vec![("kind".to_owned(), format!("\"{kind}\"")), ("at".to_owned(), "\"3s\"".to_owned())];
        let by = |faults| RefutingRun {
            seed: 1,
            faults,
            invariant: "no-loss".to_owned(),
            at_ns: 0,
            message: String::new(),
            digest: String::new(),
            exposed_ns: 0,
            without_upgrade: None,
        };
        assert_eq!(
            counterexample_notice(&by(vec![])),
            "already refuted: invariant no-loss is violated with no fault injected"
        );
        let two = counterexample_notice(&by(vec![fault("api-cut"), fault("node-power-off")]));
        assert_eq!(two, "already refuted: invariant no-loss is violated with fault api-cut + node-power-off");
    }
}
