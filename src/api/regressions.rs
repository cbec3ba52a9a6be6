//! Reads a baseline (a file of accepted proof results) and checks a new result against it for regressions.

use crate::config::escaped;
use crate::prove::baseline::{AcceptedResult, Baseline, baseline_key};
use crate::sim::Evidence;
use crate::{BaselineFile, Proof, Verdict};

/// The result of checking a `prove` result for regressions against the previously accepted result (the baseline).
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct BaselineCheck {
    /// `Refuted` if the new result is worse than the baseline, `Undecided` if a regression cannot be ruled out, and
    /// otherwise `Holds`. If the baseline lacks this scenario and strategy, this is the new result's own verdict.
    pub verdict: Verdict,
    /// The ways in which the proof's result is worse than the accepted result (the baseline), one line each.
    pub regressions: Vec<String>,
    /// Remarks that are not regressions, such as that the result has improved. The wording may change between releases.
    pub notes: Vec<String>,
}

/// The reason that a baseline (a file of accepted proof results) cannot be used.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum BaselineError {
    /// The text is not a valid baseline (a JSON file of accepted proof results).
    #[error(transparent)]
    Invalid(#[from] serde_json::Error),
    /// The file has this format version, which only a newer release can read.
    #[error("unsupported baseline schema version {0}")]
    Schema(u32),
    /// The baseline was recorded with different `rollproof prove` options. Holds one message per differing option.
    #[error("the baseline was recorded with different proof options: {}", .0.join("; "))]
    OtherOptions(Vec<String>),
}

impl BaselineFile {
    /// Parses a baseline file of this or an earlier release.
    ///
    /// # Errors
    /// Fails if the text is not a baseline, or is in a newer format.
    pub fn from_json(text: &str) -> Result<BaselineFile, BaselineError> {
        let baseline: Baseline = serde_json::from_str(text)?;
        match baseline.schema {
            1 => Ok(BaselineFile::new(baseline, serde_json::from_str(text)?)),
            other => Err(BaselineError::Schema(other)),
        }
    }

    /// Compares a proof with the accepted result of its scenario and strategy, as `rollproof prove --baseline` does.
    ///
    /// ```
    /// use rollproof::{BaselineFile, ProveOptions, Scenario, Verdict};
    ///
    /// let options = ProveOptions { faults: 0, bound: 0.2, ..Default::default() };
    /// let scenario = Scenario::from_file("scenarios/book-ch18.toml")?;
    /// let mut baseline = BaselineFile::default();
    /// baseline.accept(&scenario.prove(&options)?);
    ///
    /// let worse = scenario.to_builder().set("app.web.pre_stop=0s").set("app.web.on_sigterm=exit").build()?;
    /// assert_eq!(baseline.check(&worse.prove(&options)?)?.verdict, Verdict::Refuted);
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    ///
    /// # Errors
    /// Fails if the accepted result comes from a proof with other options.
    pub fn check(&self, proof: &Proof) -> Result<BaselineCheck, BaselineError> {
        let now = AcceptedResult::of(proof);
        let Some(before) = self.entry_with_same_proof_options(&baseline_key(proof), now.question())? else {
            let note = "the baseline has no entry for this scenario and strategy; add one with --update-baseline";
            return Ok(BaselineCheck { verdict: proof.verdict, regressions: Vec::new(), notes: vec![note.to_owned()] });
        };
        let regressions = self.regressions(proof);
        let has_gaps = proof.caveats.open_gaps().next().is_some();
        // A gap could hide a regression behind a failure that the baseline accepts.
        let incomplete = proof.verdict == Verdict::Undecided || has_gaps;
        let verdict = Evidence { violated: !regressions.is_empty(), incomplete }.simulated();
        let mut notes = Vec::new();
        if regressions.is_empty() {
            let is_same = AcceptedResult { asked: now.asked.clone(), ..before.clone() } == now;
            notes.push(match is_same {
                true => "the result matches the baseline".to_owned(),
                false => "the result is better than the baseline; save it with --update-baseline".to_owned(),
            });
        }
        if verdict == Verdict::Undecided && has_gaps {
            let note = "input that is not simulated could hide a regression; fix it, or ignore it with --accept ID";
            notes.push(note.to_owned());
        }
        let (baseline_version, current_version) = (escaped(before.model_version()), now.model_version());
        if baseline_version != current_version {
            notes.push(format!(
                "the baseline was recorded with model version {baseline_version} and this is version \
                 {current_version}, so results may differ for an unchanged scenario; save the new results with \
                 --update-baseline"
            ));
        }
        if before.unfinished {
            let note = "the baseline comes from an incomplete proof; replace it by running a complete proof with \
                        --update-baseline";
            notes.push(note.to_owned());
        }
        Ok(BaselineCheck { verdict, regressions, notes })
    }

    /// Returns the accepted result under the key `scenario_name`, which identifies a scenario and its strategy. Fails
    /// if that result was recorded with options other than `proof_options`.
    pub(crate) fn entry_with_same_proof_options(
        &self,
        scenario_name: &str,
        proof_options: &str,
    ) -> Result<Option<&AcceptedResult>, BaselineError> {
        match self.baseline.plans.get(scenario_name) {
            Some(before) if before.question() != proof_options => {
                Err(BaselineError::OtherOptions(before.apart(proof_options)))
            }
            entry => Ok(entry),
        }
    }
}
