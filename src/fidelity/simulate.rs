//! Simulates each experiment configuration with many seeds in parallel. The results are the same as for sequential
//! runs.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use rayon::prelude::*;

use super::experiments::ExperimentScenario;
use super::judge::MetricSamples;
use super::public::sample::RunFigures;
use super::public::{PUBLIC, PublishedCase, PublishedCaseError};
use super::report::PublishedResult;
use super::row::Metrics;
use super::{ExperimentConfig, pair_samples};
use crate::base::{Collect, VecSet, debug_as_display};
use crate::scenario::loading::load::{self, Scenario};
use crate::sim::drivers::complete;
use crate::sim::simulation::{RunError, RunOptions};

/// A progress callback, called with the numbers of completed and total runs.
pub(crate) type Progress<'p> = &'p (dyn Fn(u64, u64) + Sync);

/// Options for running the simulations: seeds, threads, progress reporting and cancellation.
#[derive(Clone, Copy)]
pub struct FidelityOptions<'w> {
    /// The number of runs per experiment configuration, with seeds starting at 1.
    pub seeds: u64,
    /// The number of threads, or 0 for one per CPU core. It does not affect the results.
    pub jobs: usize,
    /// Called after each completed simulation run.
    pub progress: Progress<'w>,
    /// A cancellation flag, checked periodically. Once it is set, the comparison stops without a result.
    pub stop: Option<&'w AtomicBool>,
}

/// The reason that the comparison with measurements could not be completed.
#[derive(Clone, PartialEq, Eq, thiserror::Error)]
pub enum FidelityError {
    /// An experiment's parameters give an invalid scenario, or a cluster that never becomes healthy.
    #[error("{place}: cannot build a valid scenario from these experiment parameters:\n{why}")]
    NoScenario {
        /// The file and line of the experiment's first measurement, or the name of the published report being
        /// reproduced.
        place: String,
        /// The reason that the scenario cannot be used.
        why: String,
    },
    /// A self-check of the simulator failed.
    #[error("{place}: {why}")]
    Broken {
        /// The file and line of the experiment's first measurement, or the name of the published report being
        /// reproduced.
        place: String,
        /// The simulator's error message.
        why: String,
        /// The seed that reproduces the failure.
        seed: u64,
    },
    /// The thread pool could not be created.
    #[error("cannot start worker threads: {0}")]
    Threads(String),
    /// The comparison was cancelled through [`FidelityOptions::stop`].
    #[error("interrupted before all simulation runs finished")]
    Stopped,
}

debug_as_display!(FidelityError);

/// Creates a pool of `jobs` threads, or of one per CPU core if `jobs` is 0.
pub(super) fn thread_pool(jobs: usize) -> Result<rayon::ThreadPool, FidelityError> {
    rayon::ThreadPoolBuilder::new().num_threads(jobs).build().map_err(|error| FidelityError::Threads(error.to_string()))
}

/// Simulates the experiment configurations and returns the measured and simulated metrics of each. Configurations with
/// the same scenario share their runs.
pub(super) fn simulate_experiments(
    cases: &[ExperimentConfig],
    work: FidelityOptions<'_>,
) -> Result<Vec<Vec<MetricSamples>>, FidelityError> {
    let FidelityOptions { seeds, progress, .. } = work;
    let pool = thread_pool(work.jobs)?;
    let plans: VecSet<(&str, &ExperimentScenario)> =
        cases.iter().map(|case| (case.experiment.name, &case.plan)).collect_set();
    let (total, done) = (plans.len() as u64 * seeds, AtomicU64::new(0));
    let mut simulated: BTreeMap<(&str, &ExperimentScenario), Vec<Metrics>> = BTreeMap::new();
    let (mut samples, mut repetitions) = (Vec::new(), 0);
    for case in cases {
        if let Entry::Vacant(place) = simulated.entry((case.experiment.name, &case.plan)) {
            let scenario = experiment_scenario(case)?;
            let one = |seed| {
                let rows = simulate_seed(case, &scenario, seed, work.stop);
                progress(done.fetch_add(1, Ordering::Relaxed) + 1, total);
                rows
            };
            let found: Result<Vec<Metrics>, FidelityError> =
                pool.install(|| (1..=seeds).into_par_iter().map(one).collect::<Vec<_>>()).into_iter().collect();
            place.insert(found?);
        }
        samples.push(pair_samples(case, &simulated[&(case.experiment.name, &case.plan)], repetitions));
        repetitions += case.measurements.len();
    }
    Ok(samples)
}

fn first_location(experiment: &ExperimentConfig) -> String {
    experiment.measurements.first().map(|line| line.place.clone()).unwrap_or_default()
}

fn experiment_scenario(case: &ExperimentConfig) -> Result<Scenario, FidelityError> {
    let ExperimentScenario { name, text, overrides, .. } = &case.plan;
    load::parse(name, text, overrides, None)
        .map_err(|refused| FidelityError::NoScenario { place: first_location(case), why: refused.to_string() })
}

fn simulate_seed(
    case: &ExperimentConfig,
    scenario: &Scenario,
    seed: u64,
    stop: Option<&AtomicBool>,
) -> Result<Metrics, FidelityError> {
    let place = || first_location(case);
    let options = RunOptions { trace: true, stop, ..RunOptions::default() };
    let finished = complete::run(scenario, seed, options).map_err(|error| match error {
        RunError::NeverHealthy(_) | RunError::Invariant(_) | RunError::Misaimed(_) => {
            FidelityError::NoScenario { place: place(), why: error.to_string() }
        }
        RunError::Broken { .. } => FidelityError::Broken { place: place(), why: error.to_string(), seed },
        RunError::Stopped { .. } => FidelityError::Stopped,
    })?;
    Ok((case.experiment.simulated_metrics)(&finished, &case.plan))
}

/// Simulates the scenario of every published report, each with its own number of seeds, and compares the results with
/// that report.
pub(super) fn simulate_published(options: FidelityOptions<'_>) -> Result<Vec<PublishedResult>, FidelityError> {
    let pool = thread_pool(options.jobs)?;
    let runs = |case: &PublishedCase| case.seeds * case.variants.len() as u64;
    let (total, done) = (PUBLIC.iter().map(|case| runs(case)).sum(), AtomicU64::new(0));
    let on_run_finished = || (options.progress)(done.fetch_add(1, Ordering::Relaxed) + 1, total);
    PUBLIC.iter().map(|case| simulate_published_report(case, &pool, options.stop, &on_run_finished)).collect()
}

fn simulate_published_report(
    case: &PublishedCase,
    pool: &rayon::ThreadPool,
    stop: Option<&AtomicBool>,
    on_run_finished: &(dyn Fn() + Sync),
) -> Result<PublishedResult, FidelityError> {
    let place = || case.name.to_owned();
    let broken = |error, seed| match error {
        PublishedCaseError::Refused(why) => FidelityError::NoScenario { place: place(), why: why.to_string() },
        PublishedCaseError::Internal(RunError::Stopped { .. }) => FidelityError::Stopped,
        PublishedCaseError::Internal(error) => FidelityError::Broken { place: place(), why: error.to_string(), seed },
    };
    let mut samples = Vec::new();
    for variant in case.variants {
        let scenario = case.load(variant).map_err(|error| broken(error, 0))?;
        let one = |seed| {
            let figures = case.simulate(&scenario, seed, stop).map_err(|error| broken(error, seed));
            on_run_finished();
            figures
        };
        let runs: Vec<_> = pool.install(|| (1..=case.seeds).into_par_iter().map(one).collect());
        samples.push(RunFigures { variant: variant.name, runs: runs.into_iter().collect::<Result<_, _>>()? });
    }
    let judged = (case.judge)(&samples);
    let (name, expected, source) = (case.name.to_owned(), case.expected.to_owned(), case.source.to_owned());
    Ok(PublishedResult { name, expected, source, simulated: judged.simulated, asked: judged.why, fits: judged.fits })
}
