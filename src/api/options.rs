//! The setters of the options for `prove`, `advise` and `compare`. The operations check the ranges of the numbers.

use std::fmt;

use crate::api::operations::SearchError;
use crate::base::Collect;
use crate::fault::entry::FaultEntry;
use crate::search::options::proof;
use crate::{AdviseOptions, ProveOptions};

impl ProveOptions {
    /// Sets the most seeds for each number of faults. The default is 10,000.
    #[must_use]
    pub fn seeds(self, seeds: u64) -> ProveOptions {
        ProveOptions { seeds, ..self }
    }
    /// Sets the most faults in one run. The default is 1.
    #[must_use]
    pub fn faults(self, faults: u32) -> ProveOptions {
        ProveOptions { faults, ..self }
    }
    /// Sets the highest acceptable fraction of failing runs. The default is 0.001.
    #[must_use]
    pub fn bound(self, bound: f64) -> ProveOptions {
        ProveOptions { bound, ..self }
    }
    /// Sets the confidence with which that fraction must be below the bound. The default is 0.95.
    #[must_use]
    pub fn confidence(self, confidence: f64) -> ProveOptions {
        ProveOptions { confidence, ..self }
    }
    /// Sets whether the checks that need no simulation run first, as they do by default.
    #[must_use]
    pub fn static_checks(self, static_checks: bool) -> ProveOptions {
        ProveOptions { statics: static_checks, ..self }
    }
    /// Weights each number of faults by its probability at this rate.
    #[must_use]
    pub fn faults_per_hour(self, faults_per_hour: f64) -> ProveOptions {
        ProveOptions { faults_per_hour: Some(faults_per_hour), ..self }
    }
    /// Selects the faults to inject, by the names of built-in kinds and sets. The default is the set `independent`.
    ///
    /// # Errors
    /// Fails if a name is unknown.
    pub fn kinds(self, names: &[&str]) -> Result<ProveOptions, SearchError> {
        let kinds = proof::kinds(&owned(names)).map_err(unknown_name)?;
        Ok(ProveOptions { kinds, ..self })
    }
    /// Adds a kind to those selected so far. The scenario must [have it too](crate::ScenarioBuilder::custom_fault).
    #[must_use]
    pub fn custom_fault(mut self, kind: &'static FaultEntry) -> ProveOptions {
        self.kinds.push(kind);
        self
    }
    /// Selects the built-in invariants to check, in place of the scenario's. Your own are always checked.
    ///
    /// # Errors
    /// Fails if a name is not that of a built-in invariant.
    pub fn invariants(self, names: &[&str]) -> Result<ProveOptions, SearchError> {
        let invariants = proof::invariants(&owned(names)).map_err(unknown_name)?;
        Ok(ProveOptions { invariants: Some(invariants), ..self })
    }
}

impl AdviseOptions {
    /// Sets the number of seeds on which the changes are confirmed. The default is 200.
    #[must_use]
    pub fn seeds(self, seeds: u64) -> AdviseOptions {
        AdviseOptions { seeds, ..self }
    }
    /// With 1 or more, the changes must also keep the upgrade safe when one fault is injected. The default is 0.
    #[must_use]
    pub fn faults(self, faults: u32) -> AdviseOptions {
        AdviseOptions { faults, ..self }
    }
    /// Sets the keys that must not change, such as `app.web.replicas` or `strategy`.
    #[must_use]
    pub fn keep(self, keep: &[&str]) -> AdviseOptions {
        AdviseOptions { keep: owned(keep), ..self }
    }
    /// Sets whether to find [`Advice::ranges`](crate::Advice::ranges) too, which takes several times as long. It has no
    /// effect with faults.
    #[must_use]
    pub fn ranges(self, ranges: bool) -> AdviseOptions {
        AdviseOptions { ranges, ..self }
    }
}

/// The options of [`Scenario::compare_with`](crate::Scenario::compare_with).
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct CompareOptions {
    pub(super) seeds: u64,
    pub(super) confidence: f64,
    pub(super) advise: Option<AdviseOptions>,
    /// The path and the values.
    pub(super) range: Option<(String, String)>,
}

impl Default for CompareOptions {
    fn default() -> CompareOptions {
        CompareOptions { seeds: 200, confidence: 0.95, advise: None, range: None }
    }
}

impl CompareOptions {
    /// Sets the number of seeds of each variant. The default is 200.
    #[must_use]
    pub fn seeds(self, seeds: u64) -> CompareOptions {
        CompareOptions { seeds, ..self }
    }
    /// Sets the level of the confidence intervals, strictly between 0 and 1. The default is 0.95.
    #[must_use]
    pub fn confidence(self, confidence: f64) -> CompareOptions {
        CompareOptions { confidence, ..self }
    }
    /// Gives each variant the changes that [`Scenario::advise`](crate::Scenario::advise) finds for it, before the
    /// ranking. A key in which a variant differs from the compared scenario is never changed.
    #[must_use]
    pub fn advise(self, options: AdviseOptions) -> CompareOptions {
        CompareOptions { advise: Some(options), ..self }
    }
    /// Finds where the verdict of each variant changes with the scenario key `path`. `values` are two counts,
    /// percentages or durations, such as `1..8` or `0s..5m`. The result is in
    /// [`Comparison::break_even`](crate::Comparison::break_even), and the ranking has each variant at both ends.
    #[must_use]
    pub fn range(self, path: &str, values: &str) -> CompareOptions {
        CompareOptions { range: Some((path.to_owned(), values.to_owned())), ..self }
    }
}

fn owned(names: &[&str]) -> Vec<String> {
    names.iter().map(|name| (*name).to_owned()).collect_vec()
}

/// Only the `Debug` form of such an error has the suggestion.
fn unknown_name(error: impl fmt::Debug) -> SearchError {
    SearchError::InvalidArguments(format!("{error:?}"))
}
