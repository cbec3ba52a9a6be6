//! Experiment: each worker node in turn is drained, has its components restarted, and is uncordoned.

use serde::Deserialize;

use super::super::line::{Measurement, MeasurementError};
use super::super::params::ParamReader;
use super::super::pods::{self, PodLifecycleTimes};
use super::super::requests::{self, ClientRequestStats};
use super::super::row::{MetricCategory, Metrics};
use super::drain::{self, DrainStats};
use super::{EXPERIMENT_ACTION_TIME, Experiment, ExperimentScenario, cluster, result_field};
use crate::base::{Collect, Span};
use crate::sim::FinishedRun;

/// The `upgradeworkers` experiment, which drains and restarts worker nodes one at a time.
pub static EXPERIMENT: Experiment = Experiment {
    name: "upgradeworkers",
    about: "Drain, restart and uncordon each worker node, one at a time.",
    details: "In the upgradeworkers experiment, the name of a metric starts with the worker node that it is about. The \
         drain metrics mean the same as in the drainone experiment.",
    build_plan: scenario_for_measurement,
    compared_result_keys: &["load", "secs", "steps", "pods"],
    measured_metrics,
    simulated_metrics,
    fitted: &[
        ("scheduled to ready (mid)", "cluster.timings.kubelet_start in scenarios/measured"),
        ("scheduled to ready (max)", "cluster.timings.kubelet_start in scenarios/measured"),
    ],
    fitted_on_1_36: &[
        ("deleted to unready (mid)", "cluster.timings.sandbox_removal for Kubernetes 1.36.2"),
        ("deleted to unready (max)", "cluster.timings.sandbox_removal for Kubernetes 1.36.2"),
    ],
};

const MAX_POD_TERMINATION_TIME: Span = Span::secs(90);

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
struct WorkerUpgradeTiming {
    node: String,
    start: Option<f64>,
    drain: Option<DrainStats>,
    ready_after: Option<f64>,
}

fn scenario_for_measurement(params: &ParamReader<'_>, measurement: &Measurement) -> ExperimentScenario {
    let (clients, sending) = cluster::client_overrides_and_load(params, measurement);
    let mut overrides = cluster::workload_overrides(params);
    overrides.extend(clients);
    let down = params.duration("down", Span::secs(5));
    overrides.push(format!("strategy.worker_down=\"{}ms\"", cluster::whole_millis(down)));
    let tail = cluster::whole_millis(cluster::client_stop_time(&sending));
    overrides.push(format!("limits.tail=\"{tail}ms\""));
    overrides
        .push(cluster::run_time_limit_override(cluster::client_stop_time(&sending) + MAX_POD_TERMINATION_TIME * 3));
    let text = include_str!("../../../scenarios/measured/upgradeworkers.toml");
    ExperimentScenario { name: "upgradeworkers", text, overrides, ..ExperimentScenario::default() }
}

fn measured_metrics(measurement: &Measurement) -> Result<Metrics, MeasurementError> {
    let mut rows = Metrics::default();
    if let Some(load) = result_field::<ClientRequestStats>(measurement, "load")? {
        requests::append_measured_request_metrics(&load, &mut rows);
    }
    if let Some(seconds) = result_field(measurement, "secs")? {
        rows.seconds(MetricCategory::Course, "whole upgrade", Some(seconds));
    }
    for step in result_field::<Vec<WorkerUpgradeTiming>>(measurement, "steps")?.unwrap_or_default() {
        let of = format!("{}: ", step.node);
        if let Some(start) = step.start {
            rows.seconds(MetricCategory::Course, format!("{of}begins"), Some(start));
        }
        step.drain.unwrap_or_default().append_metrics(&of, &mut rows);
        if let Some(seconds) = step.ready_after {
            rows.seconds(MetricCategory::Course, format!("{of}ready after start"), Some(seconds));
        }
    }
    if let Some(times) = result_field::<Vec<PodLifecycleTimes>>(measurement, "pods")? {
        let times = times.into_iter().map(PodLifecycleTimes::clear_startup_if_preexisting).collect_vec();
        pods::append_pod_lifecycle_metrics(&times, 0, &mut rows);
    }
    Ok(rows)
}

fn simulated_metrics(finished: &FinishedRun, _: &ExperimentScenario) -> Metrics {
    let mut rows = Metrics::default();
    let Some(trace) = &finished.trace else { return rows };
    requests::append_simulated_request_metrics(&finished.outcome, trace, EXPERIMENT_ACTION_TIME, &mut rows);
    let steps = &finished.outcome.upgrade.steps;
    let end = steps.iter().map(|step| step.end_s).try_fold(0.0_f64, |last, end| Some(last.max(end?)));
    rows.seconds(MetricCategory::Course, "whole upgrade", end.map(|end| end - EXPERIMENT_ACTION_TIME.secs_f64()));
    for drained in drain::simulated_drains(finished, trace) {
        let of = format!("{}: ", cluster::measured_node_name(&drained.node_name));
        rows.seconds(MetricCategory::Course, format!("{of}begins"), Some(drained.start_secs));
        drained.stats.append_metrics(&of, &mut rows);
        // The `joining` phase lasts from the start of the node's last service until the node is seen to be Ready.
        let joining = steps.iter().find(|step| step.unit == drained.node_name && step.phase == "joining");
        let lasted = joining.and_then(|step| Some(step.end_s? - step.start_s));
        rows.seconds(MetricCategory::Course, format!("{of}ready after start"), lasted);
    }
    pods::append_pod_lifecycle_metrics(&pods::simulated_pod_times(trace, EXPERIMENT_ACTION_TIME), 0, &mut rows);
    rows
}
