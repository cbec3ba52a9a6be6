//! Reads a baseline (a file of accepted proof results) and checks a new result against it for regressions.

use serde::Deserialize;

use crate::Proof;
use crate::base::{Collect, debug_as_display};
use crate::config::escaped;
use crate::prove::accepted::baseline_key;
use crate::search::decision::baseline::{AcceptedResult, BaselineFile, SCHEMA};
use crate::search::decision::{Terms, decide};
use crate::sim::result::gate::{Gate, GateFinding, Status};
use crate::sim::result::outcome::Verdict;

/// The result of checking a `prove` result for regressions against the baseline.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct BaselineCheck {
    /// `Refuted` if the new result is worse than the baseline, `Undecided` if a regression cannot be ruled out, and
    /// otherwise `Holds`. If the baseline lacks this scenario and strategy, this is the new result's own verdict.
    pub verdict: Verdict,
    /// The ways in which the proof's result is worse than the baseline, one line each.
    pub regressions: Vec<String>,
    /// Remarks that are not regressions, such as that the result has improved. The wording may change between releases.
    pub notes: Vec<String>,
}

/// The reason that a baseline (a file of accepted proof results) cannot be used.
#[derive(thiserror::Error)]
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

debug_as_display!(BaselineError);

impl BaselineFile {
    /// Parses a baseline file of this or an earlier release.
    ///
    /// # Errors
    /// Fails if the text is not a baseline, or is in a newer format.
    pub fn from_json(text: &str) -> Result<BaselineFile, BaselineError> {
        let Header { schema } = serde_json::from_str(text)?;
        if schema != SCHEMA {
            return Err(BaselineError::Schema(schema));
        }
        Ok(serde_json::from_str(text)?)
    }

    /// Compares a proof with the accepted result of its scenario and strategy, finding by finding.
    ///
    /// An ordinary proof ends at its first findings or flaws. The check is then `Undecided` even if those are known, so
    /// use [`Scenario::prove_past_findings`](crate::Scenario::prove_past_findings) for such a plan.
    ///
    /// ```
    /// use rollproof::{App, BaselineFile, Pool, ProveOptions, Scenario, Verdict};
    ///
    /// let options = ProveOptions::default().faults(0).bound(0.2);
    /// let cluster = Scenario::builder("drain").version("1.35.4", "1.35.4").pool(Pool::new("workers", 2));
    /// let web = App::new("web").replicas(2).max_unavailable(1);
    /// let scenario = cluster.control_plane_nodes(1).app(web).strategy("kubectl-drain").build()?;
    /// let mut baseline = BaselineFile::default();
    /// baseline.accept(&scenario.prove(&options)?);
    ///
    /// let worse = scenario.to_builder().set("app.web.pdb.max_unavailable=0").build()?;
    /// assert_eq!(baseline.check(&worse.prove(&options)?)?.verdict, Verdict::Refuted);
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    ///
    /// # Errors
    /// Fails if the accepted result comes from a proof with other options.
    pub fn check(&self, proof: &Proof) -> Result<BaselineCheck, BaselineError> {
        self.check_options(&baseline_key(proof), AcceptedResult::of(proof).options_text())?;
        let gate = self.gate(proof);
        let others = gate.findings.iter().filter(|it| !it.fails && it.status != Status::Known).map(GateFinding::line);
        let notes = [gate.reason.clone()].into_iter().chain(others).chain(gate.undecided).chain(gate.notes);
        let notes = notes.map(|note| escaped(&note).into_owned()).collect_vec();
        Ok(BaselineCheck { verdict: gate.result.as_verdict(), regressions: self.regressions(proof), notes })
    }

    /// Lists how `proof` is worse than the stored accepted result of the same scenario and strategy, one line each.
    pub fn regressions(&self, proof: &Proof) -> Vec<String> {
        let keys = [Some(baseline_key(proof)), proof.table.unnamed_plan.clone()];
        if !keys.iter().flatten().any(|key| self.has_plan(key)) {
            return Vec::new();
        }
        self.gate(proof).failures().map(GateFinding::line).collect_vec()
    }

    fn gate(&self, proof: &Proof) -> Gate {
        decide(&proof.table, &proof.policy, &Terms { baseline: Some(self.clone()), ..Terms::NONE })
    }

    /// Fails if the proof that is stored under `key` had other options than `proof_options`.
    pub(crate) fn check_options(&self, key: &str, proof_options: &str) -> Result<(), BaselineError> {
        let other = self.plans.get(key).filter(|before| before.options_text() != proof_options);
        other.map_or(Ok(()), |before| Err(BaselineError::OtherOptions(before.option_differences(proof_options))))
    }
}

/// What every format of a baseline has. It is read first, because the rest of a newer format may not parse.
#[derive(Deserialize)]
#[serde(expecting = "struct Baseline")]
struct Header {
    schema: u32,
}
