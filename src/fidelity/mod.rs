//! Validates the simulator against real Kubernetes binaries, measured in network namespaces on one host.
//!
//! Each [`Measurement`] is one real-cluster run of an [`Experiment`]; runs with equal parameters are repetitions. The
//! experiment turns the parameters into a scenario, which is simulated with many seeds. The same named [metrics](row)
//! are extracted from each measurement and each simulated run. [`judge`] compares them statistically, and
//! [`report::FidelityReport`] holds the results. [`bundled`] returns the measurement files that ship with the crate.

pub(crate) mod experiments;
pub(crate) mod judge;
pub(crate) mod line;
mod params;
mod pods;
pub(crate) mod public;
pub(crate) mod report;
mod requests;
pub(crate) mod row;
pub(crate) mod simulate;
mod width;

use self::UnusableMeasurement::{Invalid, UnknownExperimentOrParam};
use crate::base::{Collect, VecMap, VecSet, first_some};
use crate::config::nearest;
use crate::sim::MODEL_VERSION;
use experiments::{CATALOG, Experiment, ExperimentScenario, cluster};
use judge::{MeasuredValue, MetricSamples};
use line::{Measurement, MeasurementError, MeasurementErrors};
use params::ParamReader;
use report::{
    ConfigResult, ExperimentResult, FidelityReport, MetricResult, MetricTests, MetricVerdict, PublishedResult,
    Repetition, Totals,
};
use row::Metrics;
use simulate::{FidelityError, FidelityOptions};

/// The bundled measurement files, as name and contents.
///
/// They were recorded with real Kubernetes binaries (1.20.2, 1.34.3 and 1.36.2), with every node in a network namespace
/// on one two-core host. `tests/measured/README.md` describes the setup.
static MEASURED: &[(&str, &str)] = &[
    ("drainone.jsonl", include_str!("../../tests/measured/drainone.jsonl")),
    ("etcdkill.jsonl", include_str!("../../tests/measured/etcdkill.jsonl")),
    ("leasekill.jsonl", include_str!("../../tests/measured/leasekill.jsonl")),
    ("masters.jsonl", include_str!("../../tests/measured/masters.jsonl")),
    ("nodekill.jsonl", include_str!("../../tests/measured/nodekill.jsonl")),
    ("rollout.jsonl", include_str!("../../tests/measured/rollout.jsonl")),
    ("upgradeworkers.jsonl", include_str!("../../tests/measured/upgradeworkers.jsonl")),
    ("coredns.jsonl", include_str!("../../tests/measured/coredns.jsonl")),
    ("etcdset.jsonl", include_str!("../../tests/measured/etcdset.jsonl")),
];

/// All bundled measurement files, as name and contents.
pub fn bundled() -> impl Iterator<Item = (&'static str, &'static str)> {
    MEASURED.iter().copied()
}

/// One configuration of an experiment, with its repeated measurements on a real cluster.
pub struct ExperimentConfig {
    experiment: &'static Experiment,
    params: String,
    plan: ExperimentScenario,
    measurements: Vec<Measurement>,
    measured_metrics: Vec<Metrics>,
}

/// Groups measurements by experiment and resulting scenario, and extracts their metrics. Lines that differ only in
/// parameters with no effect on the scenario count as repeated runs of one configuration (a case). Skips and reports
/// lines with an unknown experiment or parameter.
///
/// # Errors
/// Returns an error for every line that is invalid or probably has a misspelled experiment name.
pub fn known_cases(
    lines: Vec<Measurement>,
) -> Result<(Vec<ExperimentConfig>, Vec<MeasurementError>), MeasurementErrors> {
    let (cases, refused) = group_by_experiment_setup(lines);
    let (wrong, unknown): (Vec<_>, Vec<_>) = refused.into_iter().partition(|why| matches!(why, Invalid(_)));
    if wrong.is_empty() { Ok((cases, problems_of(unknown))) } else { Err(MeasurementErrors(problems_of(wrong))) }
}

fn group_by_experiment_setup(lines: Vec<Measurement>) -> (Vec<ExperimentConfig>, Vec<UnusableMeasurement>) {
    let (mut found, mut refused) = (VecMap::<(usize, ExperimentScenario), ExperimentConfig>::new(), Vec::new());
    for line in lines {
        match resolve_measurement(&line) {
            Ok((catalog_index, experiment, plan, rows)) => {
                let params = params::format_params(&line.params);
                let key = (catalog_index, plan.clone());
                let new = || ExperimentConfig {
                    experiment,
                    params,
                    plan,
                    measurements: Vec::new(),
                    measured_metrics: Vec::new(),
                };
                let case = found.entry(key).or_insert_with(new);
                case.measurements.push(line);
                case.measured_metrics.push(rows);
            }
            Err(why) => refused.push(why),
        }
    }
    // Sort by experiment, then by Kubernetes version, then by parameters. Measurements of 1.20.2 have no `version`, so
    // they come first within an experiment.
    let key = |case: &ExperimentConfig| {
        (case.measurements[0].params.get("version").map(ToString::to_string), case.params.clone())
    };
    let mut cases = found.into_iter().map(|((catalog_index, _), case)| (catalog_index, case)).collect_vec();
    cases.sort_by_cached_key(|(catalog_index, case)| (*catalog_index, key(case)));
    (cases.into_iter().map(|(_, case)| case).collect_vec(), refused)
}

enum UnusableMeasurement {
    UnknownExperimentOrParam(Vec<MeasurementError>),
    Invalid(Vec<MeasurementError>),
}

fn problems_of(refused: Vec<UnusableMeasurement>) -> Vec<MeasurementError> {
    refused.into_iter().flat_map(|(UnknownExperimentOrParam(problems) | Invalid(problems))| problems).collect_vec()
}

fn resolve_measurement(
    measurement: &Measurement,
) -> Result<(usize, &'static Experiment, ExperimentScenario, Metrics), UnusableMeasurement> {
    let Some(index) = CATALOG.iter().position(|experiment| experiment.name == measurement.experiment) else {
        let names = CATALOG.iter().map(|experiment| experiment.name).collect_vec();
        let what = format!("unknown experiment \"{}\"", measurement.experiment);
        let problem = |help: String| vec![MeasurementError::new(&measurement.place, what, help)];
        // A name close to a known experiment is probably a typo. Report it as invalid, because unknown ones may be
        // skipped.
        return Err(match nearest(&measurement.experiment, names.iter().copied()) {
            Some(meant) => Invalid(problem(format!("did you mean \"{meant}\"?"))),
            None => UnknownExperimentOrParam(problem(format!("the available experiments are {}", names.join(", ")))),
        });
    };
    let experiment = CATALOG[index];
    let params = ParamReader::of(measurement);
    let mut plan = (experiment.build_plan)(&params, measurement);
    plan.overrides.extend(cluster::version_overrides(&params));
    let unknown = params.unknown_key_errors();
    let rows = (experiment.measured_metrics)(measurement).map(|mut rows| {
        requests::drop_skewed_metrics(measurement, &mut rows);
        rows
    });
    if let Some(problem) = experiments::check_result_keys(experiment, measurement) {
        return Err(Invalid(vec![problem]));
    }
    match (params.finish(), rows) {
        (Ok(()), Ok(rows)) => Ok((index, experiment, plan, rows)),
        (Err(problems), Ok(_)) if problems == unknown => Err(UnknownExperimentOrParam(problems)),
        (finished, rows) => Err(Invalid(finished.err().into_iter().flatten().chain(rows.err()).collect_vec())),
    }
}

/// Simulates every experiment configuration and tests all its metrics. With `public`, also reproduces the published
/// reports from other clusters.
///
/// # Errors
/// Fails if a scenario is invalid, a run hits an internal error or is stopped, or the threads cannot be started.
pub fn compare(
    cases: &[ExperimentConfig],
    public: bool,
    work: FidelityOptions<'_>,
) -> Result<FidelityReport, FidelityError> {
    let samples = simulate::simulate_experiments(cases, work)?;
    let flat = samples.iter().flatten().cloned().collect_vec();
    let judgement = simulate::thread_pool(work.jobs)?.install(|| judge::test_metrics(&flat));
    let public_cases = if public { simulate::simulate_published(work)? } else { Vec::new() };
    Ok(build_fidelity_report(cases, &samples, judgement, work.seeds, public_cases))
}

/// Pairs the real-cluster and simulated values of each metric of one experiment configuration. The metrics are in the
/// order in which the simulation reports them.
fn pair_samples(case: &ExperimentConfig, simulated: &[Metrics], first_repetition: usize) -> Vec<MetricSamples> {
    let mut seen = VecSet::new();
    let all_rows = simulated.iter().take(1).chain(&case.measured_metrics).flat_map(|rows| &rows.0);
    let distinct_rows = all_rows.filter(|row| seen.insert(row.name.as_str()));
    let act = longest_step_secs(case);
    let on_1_36 = case.measurements.iter().any(|line| cluster::uses_1_36_calibration(&ParamReader::of(line)));
    let own = if on_1_36 { case.experiment.fitted_on_1_36 } else { &[] };
    let fitted = case.experiment.fitted.iter().chain(own).collect_vec();
    let sample = |row: &row::Metric| {
        let fitted = fitted.iter().find(|(name, _)| *name == row.name).map(|(_, why)| *why);
        let measured =
            case.measurements.iter().zip(&case.measured_metrics).enumerate().filter_map(|(index, (line, rows))| {
                let value = rows.find(&row.name)?.value;
                Some(MeasuredValue { repetition: first_repetition + index, judged: line.is_judged(), value })
            });
        // If a simulated run lacks this metric, a count is zero, and a time means that the event never happened.
        let value_if_missing = match row.unit {
            row::Unit::Count => Some(0.0),
            row::Unit::Seconds => None,
        };
        let of = |rows: &Metrics| rows.find(&row.name).map_or(value_if_missing, |row| row.value);
        MetricSamples {
            name: row.name.clone(),
            unit: row.unit,
            aspect: row.aspect,
            fitted,
            act: act.filter(|_| row.aspect == row::MetricCategory::Losses),
            measured: measured.collect_vec(),
            simulated: simulated.iter().map(of).collect_vec(),
        }
    };
    distinct_rows.map(sample).filter(|sample| !sample.measured.is_empty()).collect_vec()
}

/// Returns the longest measured duration of the experiment's action (such as a drain) or of any of its steps. Ignores
/// measurements from an overloaded host.
fn longest_step_secs(case: &ExperimentConfig) -> Option<f64> {
    let judged = case.measurements.iter().zip(&case.measured_metrics).filter(|(line, _)| line.is_judged());
    let of_course = |row: &&row::Metric| row.aspect == row::MetricCategory::Course && row.unit == row::Unit::Seconds;
    row::most(judged.flat_map(|(_, rows)| rows.0.iter().filter(of_course).filter_map(|row| row.value)))
}

fn build_fidelity_report(
    cases: &[ExperimentConfig],
    samples: &[Vec<MetricSamples>],
    judgement: MetricTests,
    seeds: u64,
    public_cases: Vec<PublishedResult>,
) -> FidelityReport {
    let mut figures = judgement.figures.into_iter();
    let (mut families, mut totals): (Vec<ExperimentResult>, Totals) = (Vec::new(), Totals::default());
    let mut worst: Option<(f64, String)> = None;
    for (case, samples) in cases.iter().zip(samples) {
        let rows = figures.by_ref().take(samples.len()).collect_vec();
        for row in &rows {
            totals.add(row.verdict);
            worst = worse_mismatch(worst, case, row);
        }
        let Experiment { name, about, .. } = *case.experiment;
        let repetitions = case.measurements.iter().map(repetition_of).collect_vec();
        let setting = ConfigResult { params: case.params.clone(), repetitions, rows };
        match families.last_mut() {
            Some(family) if family.name == name => family.settings.push(setting),
            Some(_) | None => families.push(ExperimentResult { name, about, settings: vec![setting] }),
        }
    }
    let uncovered = judgement.coverage.iter().find(|test| !test.fits).map(|test| {
        let of = test.aspect.map_or("all", row::MetricCategory::name);
        let (percent, expected) = (test.percent, test.expected);
        let (inside, place) = if test.p_few < test.p_many { (test.near, "in or near") } else { (test.inside, "in") };
        format!(
            "the simulation's spread does not match the measurements ({of}): {inside} of {} measured values are \
             {place} the central {percent}% interval of the simulated values; expected {expected:.1}",
            test.of
        )
    });
    let failed_public_case =
        public_cases.iter().find(|case| !case.fits).map(|PublishedResult { name, simulated, .. }| {
            format!(
                "the simulation does not reproduce the publicly reported case {name}; simulated result: {simulated}"
            )
        });
    // If no metric could be tested, say why, because the simulator then does not count as matching the measurements.
    let unjudged = (totals.judged == 0).then(|| {
        let reason = if totals.not_judged > 0 {
            "the measurement host was overloaded"
        } else {
            "every measured metric was used to calibrate a model parameter"
        };
        format!("no measurement could be compared with the simulation: {reason}")
    });
    let fits =
        totals.judged > 0 && totals.off + totals.too_wide == 0 && uncovered.is_none() && failed_public_case.is_none();
    FidelityReport {
        schema: 1,
        model_version: MODEL_VERSION,
        seeds,
        fits,
        first: first_some([unjudged, worst.map(|(_, description)| description), uncovered, failed_public_case]),
        rows: totals,
        coverage: judgement.coverage,
        families,
        public_cases,
    }
}

fn repetition_of(measurement: &Measurement) -> Repetition {
    let Measurement { rep, load, .. } = *measurement;
    Repetition { rep, place: measurement.place.clone(), load, judged: measurement.is_judged() }
}

/// Returns the rank and description of whichever metric matches the real cluster worse: `worst` (so far) or `row`. A
/// significant difference ranks worst, smallest p-value first. Next comes a simulated spread above the allowed limit.
fn worse_mismatch(worst: Option<(f64, String)>, case: &ExperimentConfig, row: &MetricResult) -> Option<(f64, String)> {
    let (rank, what) = match row.verdict {
        MetricVerdict::Off => (row.p.unwrap_or(1.0), "differs significantly between simulation and measurement"),
        MetricVerdict::TooWide => (2.0, "varies too widely in the simulation compared with the measurement"),
        MetricVerdict::Fits | MetricVerdict::NotJudged | MetricVerdict::Fitted => return worst,
    };
    match worst {
        Some(held) if held.0 <= rank => Some(held),
        Some(_) | None => Some((rank, format!("{}: \"{}\" {what} ({})", case.experiment.name, row.name, case.params))),
    }
}
