//! Validates the simulator against real Kubernetes binaries, measured in network namespaces on one host.
//!
//! Each measured [`Line`] names its [`Experiment`] and parameters; lines with equal parameters are repetitions. The
//! experiment turns the parameters into a scenario, which is simulated with many seeds. The same named metrics, called
//! [rows](row), are extracted from each measurement and each simulated run. [`judge`] compares them statistically, and
//! [`report::Fidelity`] holds the results. [`bundled`] is the bundled data.

pub mod experiments;
pub mod judge;
pub mod line;
mod params;
mod pods;
pub mod public;
pub mod report;
mod requests;
pub mod row;
mod simulate;
pub mod width;

use std::collections::BTreeMap;

use experiments::{CATALOG, Experiment, Plan};
use judge::{Measured, Sample};
use line::{Line, Problem, Unreadable};
use params::Params;
use report::{Family, Fidelity, Figure, Judgement, PublicCase, Repetition, Setting, Totals, Verdict};
use row::Rows;
pub use simulate::{Failed, Progress, Work};

use crate::base::Collect;
use crate::config::nearest;
use crate::sim::MODEL_VERSION;

/// The bundled measurement files, as name and contents.
///
/// They were recorded with real Kubernetes binaries (1.20.2 and 1.36.2), with every node in a network namespace on one
/// two-core host. `tests/measured/README.md` describes the setup.
pub static MEASURED: [(&str, &str); 7] = [
    ("drainone.jsonl", include_str!("../../tests/measured/drainone.jsonl")),
    ("etcdkill.jsonl", include_str!("../../tests/measured/etcdkill.jsonl")),
    ("leasekill.jsonl", include_str!("../../tests/measured/leasekill.jsonl")),
    ("masters.jsonl", include_str!("../../tests/measured/masters.jsonl")),
    ("nodekill.jsonl", include_str!("../../tests/measured/nodekill.jsonl")),
    ("rollout.jsonl", include_str!("../../tests/measured/rollout.jsonl")),
    ("upgradeworkers.jsonl", include_str!("../../tests/measured/upgradeworkers.jsonl")),
];

/// The measurement files of the Kubernetes 1.34.3 cluster. Kept apart from [`MEASURED`], whose array length is public
/// API.
static K8S_1_34_MEASUREMENT_FILES: &[(&str, &str)] = &[
    ("coredns.jsonl", include_str!("../../tests/measured/coredns.jsonl")),
    ("etcdset.jsonl", include_str!("../../tests/measured/etcdset.jsonl")),
];

/// All bundled measurement files, as name and contents: [`MEASURED`] and those that were recorded later.
pub fn bundled() -> impl Iterator<Item = (&'static str, &'static str)> {
    MEASURED.iter().chain(K8S_1_34_MEASUREMENT_FILES).copied()
}

/// One configuration of an experiment, with its repeated measurements on a real cluster.
pub struct Case {
    experiment: &'static Experiment,
    params: String,
    plan: Plan,
    measurements: Vec<Line>,
    measured_metrics: Vec<Rows>,
}

/// Groups measurements by experiment and resulting scenario, and extracts their metrics. Lines that differ only in
/// parameters with no effect on the scenario count as repeated runs of one configuration (a case).
///
/// # Errors
/// Returns an error for every line whose experiment, parameters or result is invalid or unknown.
pub fn cases(lines: Vec<Line>) -> Result<Vec<Case>, Unreadable> {
    let (cases, refused) = group_by_experiment_setup(lines);
    if refused.is_empty() {
        Ok(cases)
    } else {
        Err(Unreadable(refused.into_iter().flat_map(UnusableMeasurement::into_problems).collect_vec()))
    }
}

/// Groups measurements by experiment configuration, like `cases`. Skips and reports unknown experiments or parameters.
///
/// # Errors
/// Returns an error for every line that is invalid.
pub fn known_cases(lines: Vec<Line>) -> Result<(Vec<Case>, Vec<Problem>), Unreadable> {
    let (cases, refused) = group_by_experiment_setup(lines);
    let (wrong, unknown): (Vec<_>, Vec<_>) =
        refused.into_iter().partition(|why| matches!(why, UnusableMeasurement::Invalid(_)));
    let told = |refused: Vec<UnusableMeasurement>| {
        refused.into_iter().flat_map(UnusableMeasurement::into_problems).collect_vec()
    };
    if wrong.is_empty() { Ok((cases, told(unknown))) } else { Err(Unreadable(told(wrong))) }
}

fn group_by_experiment_setup(lines: Vec<Line>) -> (Vec<Case>, Vec<UnusableMeasurement>) {
    let (mut found, mut refused) = (BTreeMap::<(usize, Plan), Case>::new(), Vec::new());
    for line in lines {
        match experiment_setup_and_metrics(&line) {
            Ok((place, experiment, plan, rows)) => {
                let params = params::format_params(&line.params);
                let key = (place, plan.clone());
                let new = || Case { experiment, params, plan, measurements: Vec::new(), measured_metrics: Vec::new() };
                let case = found.entry(key).or_insert_with(new);
                case.measurements.push(line);
                case.measured_metrics.push(rows);
            }
            Err(why) => refused.push(why),
        }
    }
    // Sort by version. Measurements of the 1.20.2 cluster name no version, so they come first.
    let key = |case: &Case| (case.measurements[0].params.get("version").map(ToString::to_string), case.params.clone());
    let mut cases = found.into_iter().map(|((place, _), case)| (place, case)).collect_vec();
    cases.sort_by_cached_key(|(place, case)| (*place, key(case)));
    (cases.into_iter().map(|(_, case)| case).collect_vec(), refused)
}

enum UnusableMeasurement {
    UnknownExperimentOrParam(Vec<Problem>),
    Invalid(Vec<Problem>),
}

impl UnusableMeasurement {
    fn into_problems(self) -> Vec<Problem> {
        match self {
            UnusableMeasurement::UnknownExperimentOrParam(problems) | UnusableMeasurement::Invalid(problems) => {
                problems
            }
        }
    }
}

fn experiment_setup_and_metrics(
    measurement: &Line,
) -> Result<(usize, &'static Experiment, Plan, Rows), UnusableMeasurement> {
    let Some(place) = CATALOG.iter().position(|experiment| experiment.name == measurement.experiment) else {
        let names = CATALOG.iter().map(|experiment| experiment.name).collect_vec();
        let what = format!("unknown experiment \"{}\"", measurement.experiment);
        let problem = |help: String| vec![Problem::new(&measurement.place, what, help)];
        // An experiment name close to a known one is probably a typo. Make it an error, so that the measurement is not
        // skipped unnoticed as unsupported.
        return Err(match nearest(&measurement.experiment, names.iter().copied()) {
            Some(meant) => UnusableMeasurement::Invalid(problem(format!("did you mean \"{meant}\"?"))),
            None => UnusableMeasurement::UnknownExperimentOrParam(problem(format!(
                "the available experiments are {}",
                names.join(", ")
            ))),
        });
    };
    let experiment = CATALOG[place];
    let params = Params::of(measurement);
    let mut plan = (experiment.build_plan)(&params, measurement);
    plan.overrides.extend(experiments::version_overrides(&params));
    let unknown = params.unknown_key_errors();
    let rows = (experiment.measured_metrics)(measurement).map(|mut rows| {
        requests::drop_stale_conntrack_metrics(measurement, &mut rows);
        rows
    });
    if let Some(problem) = experiments::check_result_keys(experiment, measurement) {
        return Err(UnusableMeasurement::Invalid(vec![problem]));
    }
    match (params.finish(), rows) {
        (Ok(()), Ok(rows)) => Ok((place, experiment, plan, rows)),
        (Err(problems), Ok(_)) if problems == unknown => Err(UnusableMeasurement::UnknownExperimentOrParam(problems)),
        (finished, rows) => {
            Err(UnusableMeasurement::Invalid(finished.err().into_iter().flatten().chain(rows.err()).collect_vec()))
        }
    }
}

/// Simulates every experiment configuration and tests all its metrics. With `public`, also reproduces the [published
/// reports](public) from other clusters.
///
/// # Errors
/// Fails if a scenario is invalid, a run hits an internal error or is stopped, or the threads cannot be started.
pub fn compare(cases: &[Case], public: bool, work: Work<'_>) -> Result<Fidelity, Failed> {
    let samples = simulate::simulate_experiments(cases, work)?;
    let flat = samples.iter().flatten().cloned().collect_vec();
    let judgement = simulate::thread_pool(work.jobs)?.install(|| judge::judge(&flat));
    let public_cases = if public { simulate::simulate_public_cases(work)? } else { Vec::new() };
    Ok(build_fidelity_report(cases, &samples, judgement, work.seeds, public_cases))
}

/// Pairs the real-cluster and simulated values of each metric of one experiment configuration. The metrics are in the
/// order in which the simulation reports them.
fn pair_measured_and_simulated(case: &Case, simulated: &[Rows], first_repetition: usize) -> Vec<Sample> {
    let mut names: Vec<&row::Row> = Vec::new();
    let mut seen = std::collections::BTreeSet::new();
    for row in simulated.iter().take(1).chain(&case.measured_metrics).flat_map(|rows| &rows.0) {
        if seen.insert(row.name.as_str()) {
            names.push(row);
        }
    }
    let act = longest_measured_step_secs(case);
    let names_version = case.measurements.iter().any(|line| line.params.contains_key("version"));
    let own = if names_version { case.experiment.fitted_on_1_36 } else { &[] };
    let fitted = case.experiment.fitted.iter().chain(own).collect_vec();
    let sample = |row: &row::Row| {
        let fitted = fitted.iter().find(|(name, _)| *name == row.name).map(|(_, why)| *why);
        let measured =
            case.measurements.iter().zip(&case.measured_metrics).enumerate().filter_map(|(place, (line, rows))| {
                let value = rows.find(&row.name)?.value;
                Some(Measured { repetition: first_repetition + place, judged: line.is_judged(), value })
            });
        // A count metric that is missing from a simulated run is treated as zero.
        let nothing = match row.unit {
            row::Unit::Count => Some(0.0),
            row::Unit::Seconds => None,
        };
        let of = |rows: &Rows| rows.find(&row.name).map_or(nothing, |row| row.value);
        Sample {
            name: row.name.clone(),
            unit: row.unit,
            aspect: row.aspect,
            fitted,
            act: act.filter(|_| row.aspect == row::Aspect::Losses),
            measured: measured.collect_vec(),
            simulated: simulated.iter().map(of).collect_vec(),
        }
    };
    names.into_iter().map(sample).filter(|sample| !sample.measured.is_empty()).collect_vec()
}

/// Returns the longest measured duration of the experiment's action (such as a drain) or of any of its steps. Ignores
/// measurements from an overloaded host.
fn longest_measured_step_secs(case: &Case) -> Option<f64> {
    let judged = case.measurements.iter().zip(&case.measured_metrics).filter(|(line, _)| line.is_judged());
    let of_course = |row: &&row::Row| row.aspect == row::Aspect::Course && row.unit == row::Unit::Seconds;
    row::most(judged.flat_map(|(_, rows)| rows.0.iter().filter(of_course).filter_map(|row| row.value)))
}

fn build_fidelity_report(
    cases: &[Case],
    samples: &[Vec<Sample>],
    judgement: Judgement,
    seeds: u64,
    public_cases: Vec<PublicCase>,
) -> Fidelity {
    let mut figures = judgement.figures.into_iter();
    let (mut families, mut totals): (Vec<Family>, Totals) = (Vec::new(), Totals::default());
    let mut worst: Option<(f64, String)> = None;
    for (case, samples) in cases.iter().zip(samples) {
        let rows = figures.by_ref().take(samples.len()).collect_vec();
        for row in &rows {
            totals.add(row.verdict);
            worst = worse_fitting_metric(worst, case, row);
        }
        let experiment = case.experiment;
        if families.last().is_none_or(|family| family.name != experiment.name) {
            families.push(Family { name: experiment.name, about: experiment.about, settings: Vec::new() });
        }
        let repetitions = case.measurements.iter().map(repetition_from_measurement).collect_vec();
        let setting = Setting { params: case.params.clone(), repetitions, rows };
        families
            .last_mut()
            .expect("the experiment is missing from the list of results that was just built")
            .settings
            .push(setting);
    }
    let uncovered = judgement.coverage.iter().find(|test| !test.fits).map(|test| {
        let of = test.aspect.map_or("all", row::Aspect::name);
        let (percent, expected) = (test.percent, test.expected);
        let (inside, place) = if test.p_few < test.p_many { (test.near, "in or near") } else { (test.inside, "in") };
        format!(
            "the simulation's spread does not match the measurements ({of}): {inside} of {} measured values are \
             {place} the central {percent}% interval of the simulated values; expected {expected:.1}",
            test.of
        )
    });
    let elsewhere = public_cases.iter().find(|case| !case.fits);
    let elsewhere = elsewhere.map(|case| {
        format!(
            "the simulation does not reproduce the publicly reported case {}; simulated result: {}",
            case.name, case.simulated
        )
    });
    // If no metric could be tested, the simulator must not be reported as matching the measurements.
    let unjudged = (totals.judged == 0).then(|| {
        let busy = if totals.not_judged > 0 {
            "the measurement host was overloaded"
        } else {
            "every measured metric was used to calibrate a model parameter"
        };
        format!("no measurement could be compared with the simulation: {busy}")
    });
    let fits = totals.judged > 0 && totals.off + totals.too_wide == 0 && uncovered.is_none() && elsewhere.is_none();
    Fidelity {
        schema: 1,
        model_version: MODEL_VERSION,
        seeds,
        fits,
        first: unjudged.or(worst.map(|(_, told)| told)).or(uncovered).or(elsewhere),
        rows: totals,
        coverage: judgement.coverage,
        families,
        public_cases,
    }
}

fn repetition_from_measurement(measurement: &Line) -> Repetition {
    Repetition {
        rep: measurement.rep,
        place: measurement.place.clone(),
        load: measurement.load,
        judged: measurement.is_judged(),
    }
}

/// Returns whichever metric matches the real cluster worse: `row`, or `worst` so far. Metrics that differ from the
/// measurements rank worst, by smallest p-value. Next come metrics that vary too widely.
fn worse_fitting_metric(worst: Option<(f64, String)>, case: &Case, row: &Figure) -> Option<(f64, String)> {
    let (rank, what) = match row.verdict {
        Verdict::Off => (row.p.unwrap_or(1.0), "differs significantly between simulation and measurement"),
        Verdict::TooWide => (2.0, "varies too widely in the simulation compared with the measurement"),
        Verdict::Fits | Verdict::NotJudged | Verdict::Fitted => return worst,
    };
    match worst {
        Some(held) if held.0 <= rank => Some(held),
        Some(_) | None => Some((rank, format!("{}: \"{}\" {what} ({})", case.experiment.name, row.name, case.params))),
    }
}
