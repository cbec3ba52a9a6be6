//! Checks a stored proof certificate by repeating the simulation runs that it records.

use std::sync::atomic::{AtomicU64, Ordering};

use super::operations::{SearchError, with_default_exec};
use crate::base::Collect;
use crate::prove::certificate::{UnusableCertificate, Verifier};
use crate::scenario::loading::custom_definitions::Extensions;
use crate::scenario::loading::load::Scenario;
use crate::search::runs::batch::{ExecOptions, NoJournal, SearchFailure};
use crate::{CertificateFile, ProveOptions};

/// The result of checking a stored proof certificate against repeated simulation runs.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Verification {
    /// The first difference between the certificate and this check. `None` if the certificate is valid.
    pub discrepancy: Option<String>,
    /// How the stored proof certificate was checked.
    pub method: VerificationMethod,
    /// The number of batches (fixed groups of simulation runs) that were repeated.
    pub batches: u64,
    /// The total number of simulation runs that were repeated.
    pub runs: u64,
    /// The ids of the open assumptions that were accepted, because the certificate is from release 0.3 or earlier.
    pub accepted_assumptions: Vec<String>,
}

/// How a stored proof certificate was checked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum VerificationMethod {
    /// The scenario text in the certificate does not match the hash in the certificate, so nothing was simulated.
    Hash,
    /// The runs recorded in the proof certificate were simulated again and their results compared.
    RepeatedRuns,
    /// The certificate was made with an older version of the simulation model, so its runs cannot be reproduced. The
    /// whole `rollproof prove` search was run again, and only the final verdicts were compared.
    NewProof,
}

impl Verification {
    /// Whether the certificate is valid. A valid certificate can record any verdict, including `refuted`.
    pub const fn is_valid(&self) -> bool {
        self.discrepancy.is_none()
    }
}

impl CertificateFile {
    /// Repeats all runs of the certificate on all CPU cores, as `rollproof verify` does.
    ///
    /// ```
    /// use rollproof::{CertificateFile, ProveOptions, Scenario};
    ///
    /// let cluster = Scenario::builder("idle").version("1.35.4", "1.35.4").control_plane_nodes(1);
    /// let scenario = cluster.strategy("none").build()?;
    /// let options = ProveOptions::default().faults(0).bound(0.2);
    /// let json = rollproof::to_json(&CertificateFile::new(&scenario, &options, &scenario.prove(&options)?));
    /// assert!(CertificateFile::from_json(&json)?.verify()?.is_valid());
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    ///
    /// # Errors
    /// Fails if this release cannot check the certificate, or if a run could not be completed.
    pub fn verify(&self) -> Result<Verification, SearchError> {
        self.verify_with(&Extensions::default())
    }

    /// Like [`verify`](Self::verify), for a proof with custom invariants, strategies or fault kinds.
    ///
    /// # Errors
    /// Fails if this release cannot check the certificate, or if a run could not be completed.
    pub fn verify_with(&self, extensions: &Extensions) -> Result<Verification, SearchError> {
        let (scenario, options) =
            self.recorded_inputs(extensions).map_err(|why| SearchError::InvalidArguments(why.0))?;
        Ok(with_default_exec(|exec_options| self.verify_runs(&scenario, &options, 1, exec_options))?)
    }

    pub(crate) fn recorded_inputs(
        &self,
        extensions: &Extensions,
    ) -> Result<(Scenario, ProveOptions), UnusableCertificate> {
        if self.is_of_older_model() { self.question_anew(extensions) } else { self.inputs_with(extensions) }
    }

    /// Verifies this saved `rollproof prove` result by simulating its runs again. The runs are grouped in batches, and
    /// one in every `batch_stride` batches is repeated.
    ///
    /// `scenario` and `options` come from [`Self::recorded_inputs`]. The saved runs and the time
    /// budget in `exec_options` are ignored.
    pub(crate) fn verify_runs(
        &self,
        scenario: &Scenario,
        options: &ProveOptions,
        batch_stride: usize,
        exec_options: &ExecOptions<'_>,
    ) -> Result<Verification, SearchFailure> {
        if let discrepancy @ Some(_) = self.hash_mismatch(scenario) {
            let method = VerificationMethod::Hash;
            return Ok(Verification { discrepancy, method, batches: 0, runs: 0, accepted_assumptions: Vec::new() });
        }
        // Measure time as the number of deadline checks, not by the clock. If the search that the certificate records
        // ran out of time, this replay must stop at exactly the same point.
        let budget_check_count = AtomicU64::new(0);
        let is_over_budget = &|| self.was_out_of_time(budget_check_count.fetch_add(1, Ordering::Relaxed));
        let ExecOptions { jobs, progress, stop, .. } = *exec_options;
        let prove = |journal| {
            let mut exec_options = ExecOptions { jobs, progress, stop, is_out_of_time: is_over_budget, journal };
            self.repeat_proof(scenario, options, &mut exec_options)
        };
        let mut no_journal = NoJournal;
        let mut verifier = Verifier::new(self, batch_stride);
        if self.is_of_older_model() {
            let proof = prove(&mut no_journal)?;
            let accepted = proof.caveats.open_gaps().filter(|_| self.held_on_guesses(&proof));
            return Ok(Verification {
                accepted_assumptions: accepted.map(|gap| gap.id.clone()).collect_vec(),
                discrepancy: self.correction(&proof),
                method: VerificationMethod::NewProof,
                batches: proof.batches.len() as u64,
                runs: proof.stages.iter().map(|stage| stage.tally.runs).sum(),
            });
        }
        let repeated = prove(&mut verifier);
        let discrepancy = match (verifier.differing.first(), repeated) {
            (_, Err(failed @ (SearchFailure::Stopped | SearchFailure::Threads(_) | SearchFailure::Journal(_)))) => {
                return Err(failed);
            }
            (Some(batch), _) => {
                Some(format!("running batch {batch} again gives a different result than the certificate records"))
            }
            // Only a sample of the certificate's runs was simulated again, and all of those matched. The error must
            // therefore come from a recorded run outside that sample.
            (None, Err(SearchFailure::Broken { why, .. })) if batch_stride > 1 => {
                Some(format!("a run recorded in the certificate cannot be reproduced: {why}"))
            }
            (None, Err(failed)) => return Err(failed),
            (None, Ok(proof)) => self.disagreement(&proof),
        };
        let method = VerificationMethod::RepeatedRuns;
        Ok(Verification {
            discrepancy,
            method,
            batches: verifier.again,
            runs: verifier.runs,
            accepted_assumptions: Vec::new(),
        })
    }
}
