//! Suggests changes that make an upgrade safe, such as more replicas or a preStop hook, and tests them by simulation.
//!
//! Each problem's root cause determines which fixes are tried. A fix must also work when pods take 60 s to start, and
//! must not cause another violation. The fixes make a [`Proposal`], whose [`Verification`] gives the verdict. If no
//! change removes a problem, the result says why. `patch` turns the advice into a patch of the imported manifests.

pub(crate) mod bisection;
#[cfg(feature = "cli")]
pub(crate) mod clash;
pub(crate) mod faults;
mod keep_paths;
#[cfg(feature = "cli")]
pub(crate) mod patch;
pub(crate) mod proposal;
pub(crate) mod ranges;
#[cfg(feature = "cli")]
pub(crate) mod remainder;
pub(crate) mod result;
pub(crate) mod verification;

use crate::scenario::loading::load::Scenario;
use crate::search::runs::batch::{BatchRunner, ExecOptions, SearchFailure};
use crate::search::survey::extent::Extent;
use crate::search::survey::{Request, Survey};
use proposal::{Proposal, Proposer};
use result::Advice;
use verification::Verification;

/// The events for testing the changes of a command without `--seeds`. An estimate of a few seconds of CPU time.
pub(crate) const DEFAULT_EVENT_BUDGET: u64 = 10_000_000;

/// The options for `advise`, which searches for changes that make an upgrade safe.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct AdviseOptions {
    /// The number of seeds, counted from 1, on which the advised changes are confirmed.
    pub(crate) seeds: u64,
    /// Scenario paths that must not change, such as `app.web.replicas` or `strategy`.
    pub(crate) keep: Vec<String>,
    /// A budget of simulation events for the runs that confirm the advised changes; fewer seeds are run to stay within
    /// it. `None` means no limit. Events count several times in a cluster with many workloads.
    pub(crate) events: Option<u64>,
    /// If above 0, the advised changes must also keep the upgrade safe when one fault, such as a node failure, is
    /// injected.
    pub(crate) faults: u32,
    /// Whether to also find [`Advice::ranges`], which takes several times as long. Ignored if `faults` is above 0.
    pub(crate) ranges: bool,
}

impl Default for AdviseOptions {
    fn default() -> AdviseOptions {
        AdviseOptions { seeds: 200, keep: Vec::new(), events: None, faults: 0, ranges: false }
    }
}

/// Verifies what a proposal becomes on its way to the cluster, such as patched manifests. With `None`, the changed
/// scenario is verified instead.
pub(crate) type Delivery<'a, E> = &'a mut dyn FnMut(&Proposal, &mut ExecOptions<'_>) -> Result<Option<Verification>, E>;

pub(crate) struct Verified {
    /// The advice before any [`Verification::conclude`].
    pub(crate) proposed: Advice,
    /// That of all its changes.
    pub(crate) verification: Verification,
}

/// Searches for changes that make the scenario's upgrade pass. If the time budget runs out
/// ([`ExecOptions::is_out_of_time`]), it returns the best result that it has simulated so far, which does not hold.
///
/// # Errors
/// If the unchanged scenario cannot be simulated, or the search is interrupted.
pub fn advise(
    scenario: &Scenario,
    options: &AdviseOptions,
    exec: &mut ExecOptions<'_>,
) -> Result<Advice, SearchFailure> {
    let verified = search::<SearchFailure>(scenario, options, &mut |_, _| Ok(None), exec)?;
    Ok(verified.verification.conclude(verified.proposed))
}

/// Proposes changes and verifies them. In a large cluster it looks for them in a focus, and with all workloads only if
/// the verification contradicts the focus.
pub(crate) fn search<E: From<SearchFailure>>(
    scenario: &Scenario,
    options: &AdviseOptions,
    deliver: Delivery<'_, E>,
    exec: &mut ExecOptions<'_>,
) -> Result<Verified, E> {
    let survey = survey_unchanged(scenario, &BatchRunner::new(exec)?)?;
    let mut verified = propose_and_verify(scenario, &survey, options, deliver, exec)?;
    if !(exec.is_out_of_time)() && !verified.proposed.fixes.is_empty() {
        let findings = survey.findings_with_causes(&BatchRunner::new(exec)?)?;
        result::copy_causes(verified.proposed.fixes.iter_mut().map(|fix| &mut fix.finding), &findings);
    }
    Ok(verified)
}

fn propose_and_verify<E: From<SearchFailure>>(
    scenario: &Scenario,
    survey: &Survey,
    options: &AdviseOptions,
    deliver: Delivery<'_, E>,
    exec: &mut ExecOptions<'_>,
) -> Result<Verified, E> {
    let proposer = Proposer { original: scenario, survey, options };
    let mut verify = |proposal: &Proposal, exec: &mut ExecOptions<'_>| -> Result<Verification, E> {
        match deliver(proposal, exec)? {
            Some(verification) => Ok(verification),
            None => Ok(Verification::of_proposal(proposal, scenario, survey, &BatchRunner::new(exec)?)?),
        }
    };
    let in_focus = proposer.in_focus(&BatchRunner::new(exec)?)?;
    if let Some(proposal) = in_focus {
        let verification = verify(&proposal, exec)?;
        if verification.agrees_with(&proposal.advice) || (exec.is_out_of_time)() {
            return Ok(Verified { proposed: Advice { after: verification.figures, ..proposal.advice }, verification });
        }
    }
    let proposal = proposer.in_whole(&BatchRunner::new(exec)?)?;
    let verification = verify(&proposal, exec)?;
    Ok(Verified { proposed: proposal.advice, verification })
}

fn survey_unchanged(scenario: &Scenario, runner: &BatchRunner<'_, '_>) -> Result<Survey, SearchFailure> {
    let request = Request { is_timed: true, journal: runner.journal(), ..Request::new(runner.stop_flag()) };
    let survey = Survey::take(scenario, Request { extent: Extent::Preliminary, ..request }, runner)?;
    survey.keep_interim(runner.journal());
    Ok(survey)
}
