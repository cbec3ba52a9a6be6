//! The main operations on a scenario: `search`, `run`, `advise`, `prove` and `compare`.

use std::sync::atomic::AtomicBool;

use super::options::CompareOptions;
use crate::advise::result::Advice;
use crate::base::debug_as_display;
use crate::compare::{Comparison, ComparisonSetup, Variant, compare_seeds};
use crate::observe::own::condition::Invariant;
use crate::prove::explore::screening::FaultScreening;
use crate::prove::proof::search::prove_screened;
use crate::scenario::grid::Grid;
use crate::scenario::grid::range::KeyRange;
use crate::scenario::loading::load;
use crate::scenario::loading::load::Scenario;
use crate::search::decision::{self, Terms, Waive};
use crate::search::options::SearchOptions;
use crate::search::options::policy::Policy;
use crate::search::runs::batch::{self, ExecOptions, NoJournal, SearchFailure};
use crate::search::survey::extent::Extent;
use crate::search::survey::one_seed;
use crate::search::worst_case::{self, MAX_RUNS};
use crate::sim::result::invariants::InvariantResult;
use crate::sim::result::outcome::Outcome;
use crate::sim::result::replay::Replay;
use crate::sim::simulation::{RunError, RunOptions};
use crate::{AdviseOptions, Proof, ProveOptions};

/// The error from `search`, `prove`, `compare`, `verify` or `advise` when it cannot produce a result.
#[derive(Clone, thiserror::Error)]
#[non_exhaustive]
pub enum SearchError {
    /// The arguments are invalid: for example too many faults, zero seeds or a confidence of 1.
    #[error("{0}")]
    InvalidArguments(String),
    /// A simulation run could not be completed.
    #[error(transparent)]
    Failed(#[from] SearchFailure),
}

debug_as_display!(SearchError);

impl Scenario {
    /// Adds a custom invariant, which is checked regardless of the scenario's pass criteria. See [`Invariant`] for an
    /// example.
    ///
    /// The invariant exists only in the calling program. Scenario files written for a counterexample or a proof
    /// certificate do not include it.
    pub fn with_invariant(mut self, invariant: Invariant) -> Scenario {
        self.add_invariant(invariant);
        self
    }

    /// Looks for the worst case without faults, as `rollproof run` does, using all CPU cores.
    ///
    /// It makes as many runs as fit into about a second, and at least three. Where the scenario does not say where pods
    /// run, some runs put replicas on the same node. Some also start imported workloads slowly. A built or hand-written
    /// workload starts slowly only with `cluster.slow_start = true`.
    ///
    /// ```
    /// use rollproof::{App, Pool, Scenario, Verdict};
    ///
    /// let cluster = Scenario::builder("drain").version("1.35.4", "1.35.4").pool(Pool::new("workers", 2));
    /// let web = App::new("web").replicas(2).max_unavailable(0);
    /// let scenario = cluster.control_plane_nodes(1).app(web).strategy("kubectl-drain").build()?;
    /// let outcome = scenario.search()?;
    /// let replay = outcome.findings[0].replay.as_ref().ok_or("a search names a run for each finding")?;
    /// assert_eq!(scenario.replay(replay)?.verdict, Verdict::Refuted);
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    ///
    /// # Errors
    /// Fails if the cluster never became healthy, or because of a simulator bug.
    pub fn search(&self) -> Result<Outcome, SearchError> {
        self.search_with(Extent::Default)
    }

    /// Like [`Scenario::search`], with this number of runs.
    ///
    /// # Errors
    /// Also fails if `runs` is 0 or above a million.
    pub fn search_runs(&self, runs: u64) -> Result<Outcome, SearchError> {
        match runs {
            1..=MAX_RUNS => self.search_with(Extent::Exactly(runs)),
            _ => Err(SearchError::InvalidArguments(format!("a search needs between 1 and {MAX_RUNS} runs"))),
        }
    }

    fn search_with(&self, extent: Extent<'_>) -> Result<Outcome, SearchError> {
        let search = |exec: &mut ExecOptions<'_>| worst_case::search(self, extent, RunOptions::default(), None, exec);
        let outcome = with_default_exec(search)?.run.outcome;
        self.record_reach(&outcome.invariants);
        Ok(outcome)
    }

    /// Tells a property test which invariants held. Trial runs do not count, because they have another scenario.
    fn record_reach(&self, results: &[InvariantResult]) {
        for result in results.iter().filter(|result| result.holds) {
            self.own.satisfy(&result.name);
        }
    }

    /// Repeats the run in which [`Scenario::search`] saw a finding.
    ///
    /// # Errors
    /// Fails if `replay` does not fit this scenario, or like [`Scenario::run`].
    pub fn replay(&self, replay: &Replay) -> Result<Outcome, SearchError> {
        let changed = load::parse_with(&self.name, &load::document(self), (&replay.overrides, None), &self.own);
        let changed = changed.map_err(|error| SearchError::InvalidArguments(error.to_string()))?;
        let mut changed = changed.with_locations(self.locations());
        changed.origin.programs.clone_from(&self.origin.programs);
        changed.origin.input_title.clone_from(&self.origin.input_title);
        Ok(batch::catch_run_failure(replay.seed, Vec::new, || changed.run(replay.seed))?)
    }

    /// Runs one seed, which is one sample; [`Scenario::search`] looks for the worst case. Unsimulated input and
    /// open assumptions make the verdict `Undecided`.
    ///
    /// ```
    /// use rollproof::Scenario;
    ///
    /// let plan = Scenario::builder("run").version("1.14.10", "1.15.7").strategy("kops-1.15").build()?;
    /// let (one, other) = (plan.run(7)?, plan.run(7)?);
    /// assert_eq!(one.digest, other.digest, "the same seed is the same run");
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    ///
    /// # Errors
    /// Fails if the cluster never became healthy, or because of a simulator bug.
    pub fn run(&self, seed: u64) -> Result<Outcome, RunError> {
        let outcome = one_seed::run(self, seed, RunOptions::default())?.outcome;
        self.record_reach(&outcome.invariants);
        Ok(outcome)
    }

    /// Searches for the fewest changes with which the scenario holds, and tests them, using all CPU cores.
    ///
    /// ```
    /// use rollproof::{AdviseOptions, App, Pool, Scenario};
    ///
    /// let cluster = Scenario::builder("drain").version("1.35.4", "1.35.4").pool(Pool::new("workers", 2));
    /// let web = App::new("web").replicas(2).max_unavailable(0);
    /// let scenario = cluster.control_plane_nodes(1).app(web).strategy("kubectl-drain").build()?;
    /// let advice = scenario.advise(&AdviseOptions::default().seeds(5))?;
    /// Scenario::from_toml(&advice.document)?.run(1)?.ensure_holds()?;
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    ///
    /// # Errors
    /// Fails if `options` keeps a key that the scenario does not have, or if a run could not be completed.
    pub fn advise(&self, options: &AdviseOptions) -> Result<Advice, SearchError> {
        self.check_kept_keys(options)?;
        let advice = with_default_exec(|exec_options| crate::advise::advise(self, options, exec_options))?;
        self.record_reach(&advice.invariants);
        Ok(advice)
    }

    pub(crate) fn check_kept_keys(&self, options: &AdviseOptions) -> Result<(), SearchError> {
        let unknown = options.unknown(self);
        match unknown.is_empty() {
            true => Ok(()),
            false => Err(SearchError::InvalidArguments(unknown.join("\n"))),
        }
    }

    /// Searches seeds and faults for an invariant violation, using all CPU cores.
    ///
    /// ```
    /// use rollproof::{ProveOptions, Scenario, Verdict};
    ///
    /// let plan = Scenario::builder("prove").version("1.14.10", "1.15.7").strategy("kops-1.15").build()?;
    /// let options = ProveOptions::default().kinds(&["etcd-member-stop"])?.invariants(&["etcd-quorum"])?;
    /// let proof = plan.prove(&options.bound(0.5))?;
    /// assert_eq!(proof.verdict, Verdict::Refuted, "a second member stops while one of three is being replaced");
    /// let found = proof.counterexample.ok_or("a refuted plan has one")?;
    /// assert_eq!((found.invariant(), found.faults), ("etcd-quorum", 1));
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    ///
    /// # Errors
    /// Fails if `options` is invalid, or if a run could not be completed.
    pub fn prove(&self, options: &ProveOptions) -> Result<Proof, SearchError> {
        let screening = FaultScreening::Disabled;
        with_default_exec(|exec_options| {
            self.prove_with(options, SearchOptions::default(), screening, None, exec_options)
        })
    }

    /// Like [`Scenario::prove`], but goes on past findings and flaws, as `rollproof prove --update-baseline` does. Use
    /// it for a [baseline](crate::BaselineFile::check) of a plan that has some.
    ///
    /// # Errors
    /// As [`Scenario::prove`].
    pub fn prove_past_findings(&self, options: &ProveOptions) -> Result<Proof, SearchError> {
        let policy = Policy::of(self);
        let terms = Terms { is_update: true, ..Terms::NONE };
        let waive: Waive<'_> = &|table| decision::waivers(table, &policy, &terms);
        let screening = FaultScreening::Disabled;
        with_default_exec(|exec| self.prove_with(options, SearchOptions::default(), screening, Some(waive), exec))
    }

    /// Searches seeds and faults for a violation, like [`Scenario::prove`], with the caller's search and run options.
    pub(crate) fn prove_with(
        &self,
        options: &ProveOptions,
        search_mode: SearchOptions,
        screening: FaultScreening,
        waive: Option<Waive<'_>>,
        exec_options: &mut ExecOptions<'_>,
    ) -> Result<Proof, SearchError> {
        if let Some(mistake) = options.mistake() {
            return Err(SearchError::InvalidArguments(mistake));
        }
        let proof = prove_screened(self, options, search_mode, screening, waive, exec_options)?;
        self.record_reach(&proof.invariants);
        Ok(proof)
    }

    /// Runs each variant of this scenario on the same seeds, and ranks the variants.
    ///
    /// This scenario does not compete unless it is among `variants`. A variant must keep
    /// [the invariants of this scenario](crate::guide::library_reference#compare-variants) and its own.
    ///
    /// ```
    /// use rollproof::{CompareOptions, Pool, Scenario, Variant};
    ///
    /// let cluster = Scenario::builder("compare").version("1.14.10", "1.15.7").pool(Pool::new("workers", 1));
    /// let kops = cluster.clone().strategy("kops-1.15").build()?;
    /// let parallel = cluster.strategy("masters-parallel").build()?;
    /// let variants = [Variant::new("parallel", parallel), Variant::new("kops", kops.clone())];
    /// let compared = kops.compare_with(&variants, &CompareOptions::default().seeds(5))?;
    /// assert_eq!(compared.rows[0].name, "kops", "the best first");
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    ///
    /// # Errors
    /// Fails if there are no variants, if `options` is invalid or has both advice and a range, if an invariant of this scenario selects nothing in a
    /// variant, or if a run could not be completed.
    pub fn compare_with(&self, variants: &[Variant], options: &CompareOptions) -> Result<Comparison, SearchError> {
        let mut variants = variants.to_vec();
        for Variant { name, plan, .. } in &mut variants {
            if let Err(error) = plan.inherit_invariants(self) {
                let message = format!("variant `{name}` cannot check the invariants of `{}`\n{error}", self.name);
                return Err(SearchError::InvalidArguments(message));
            }
        }
        let range = options.range.as_ref().map(|(path, values)| parse_range(path, values)).transpose()?;
        if let Some(range) = &range {
            variants = at_both_ends(&variants, range)?;
        }
        let plain = ComparisonSetup::new(Some(options.seeds), options.confidence, None);
        let setup = ComparisonSetup { range: range.as_ref(), advise: options.advise.as_ref(), ..plain };
        with_default_exec(|exec| self.rank(&variants, &Grid::default(), setup, exec))
    }

    /// Ranks the variants as they are, with the caller's thread count, progress callback and saved runs.
    pub(crate) fn rank(
        &self,
        variants: &[Variant],
        grid: &Grid,
        setup: ComparisonSetup<'_>,
        exec_options: &mut ExecOptions<'_>,
    ) -> Result<Comparison, SearchError> {
        if variants.is_empty() || setup.seeds == Some(0) || !(setup.confidence > 0.0 && setup.confidence < 1.0) {
            let message =
                "a comparison needs at least one variant, at least one seed, and a confidence strictly between 0 and 1";
            return Err(SearchError::InvalidArguments(message.to_owned()));
        }
        if setup.range.is_some() && setup.advise.is_some() {
            let message = "error: a range cannot be searched with advised changes, which differ for each value\n  \
                           help: compare with the advice first, and then search the range of the winner's scenario";
            return Err(SearchError::InvalidArguments(message.to_owned()));
        }
        setup.advise.map_or(Ok(()), |options| check_kept_in_any(variants, options))?;
        let comparison = compare_seeds(self, variants, grid, setup, exec_options)?;
        for row in &comparison.rows {
            self.record_reach(&row.invariants);
        }
        Ok(comparison)
    }
}

fn parse_range(path: &str, values: &str) -> Result<KeyRange, SearchError> {
    let invalid = || SearchError::InvalidArguments(format!("`{values}` is not a valid range: {}", KeyRange::HELP));
    KeyRange::parse(path, values).ok_or_else(invalid)
}

fn at_both_ends(variants: &[Variant], range: &KeyRange) -> Result<Vec<Variant>, SearchError> {
    let mut ends = Vec::new();
    for variant in variants {
        for assignment in range.ends.map(|end| range.assignment(end)) {
            let name = format!("{}, {assignment}", variant.name);
            let plan = variant.plan.with_settings(&[assignment]);
            let plan = plan.map_err(|error| SearchError::InvalidArguments(format!("variant `{name}`\n{error}")))?;
            ends.push(Variant::new(&name, plan));
        }
    }
    Ok(ends)
}

/// A key to keep may be one that only some variants have, such as a setting of their strategy.
fn check_kept_in_any(variants: &[Variant], options: &AdviseOptions) -> Result<(), SearchError> {
    let unknown_in_all = |path: &String| {
        let options = AdviseOptions { keep: vec![path.clone()], ..AdviseOptions::default() };
        let messages = variants.iter().map(|variant| options.unknown(&variant.plan).pop());
        messages.collect::<Option<Vec<_>>>()?.pop()
    };
    let unknown: Vec<String> = options.keep.iter().filter_map(unknown_in_all).collect();
    match unknown.is_empty() {
        true => Ok(()),
        false => Err(SearchError::InvalidArguments(unknown.join("\n"))),
    }
}

/// Calls `operation` with default options: all CPU cores, and no progress reporting, cancellation or saved runs.
pub(super) fn with_default_exec<T>(operation: impl FnOnce(&mut ExecOptions<'_>) -> T) -> T {
    let stop = &AtomicBool::new(false);
    operation(&mut ExecOptions {
        jobs: 0,
        progress: &|_, _, _| {},
        stop,
        is_out_of_time: &|| false,
        journal: &mut NoJournal,
    })
}
