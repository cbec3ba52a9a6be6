//! Experiment: `kubectl rollout restart` of the workload's Deployment.

use super::super::line::{Measurement, MeasurementError};
use super::super::params::ParamReader;
use super::super::pods::{self, PodLifecycleTimes};
use super::super::requests::{self, ClientRequestStats};
use super::super::row::{MetricCategory, Metrics, most};
use super::{EXPERIMENT_ACTION_TIME, Experiment, ExperimentScenario, cluster, result_field};
use crate::base::{Collect, Span};
use crate::sim::FinishedRun;

/// The `rollout` experiment, which performs a rolling restart.
pub static EXPERIMENT: Experiment = Experiment {
    name: "rollout",
    about: "Perform a rolling restart of the Deployment.",
    details: "In the rollout experiment, a rolling restart counts as complete when the last old pod is marked for \
         deletion and the last new pod is Ready. The Deployment's status reports completion slightly later.",
    build_plan: scenario_for_measurement,
    compared_result_keys: &["load", "rollout_secs", "all_gone_secs", "pods"],
    measured_metrics,
    simulated_metrics,
    fitted: &[
        ("scheduled to ready (mid)", "cluster.timings.sandbox and container_start in scenarios/measured"),
        ("scheduled to ready (max)", "cluster.timings.sandbox and container_start in scenarios/measured"),
        ("deleted to scheduled (mid)", "cluster.etcd.fsync_busy in scenarios/measured"),
        ("deleted to scheduled (max)", "cluster.etcd.fsync_busy in scenarios/measured"),
        ("first pod scheduled", "cluster.timings.watch and reconcile in scenarios/measured"),
        ("cut", "app.web.latency_busy in scenarios/measured"),
    ],
    fitted_on_1_36: &[
        ("deleted to unready (mid)", "cluster.timings.sandbox_removal for Kubernetes 1.36.2"),
        ("deleted to unready (max)", "cluster.timings.sandbox_removal for Kubernetes 1.36.2"),
    ],
};

/// The measured Deployment's `maxSurge`: the number of new pods created before the first old one is deleted.
const ROLLOUT_MAX_SURGE: usize = 1;
/// Upper bound on the time that the slowest pods take to terminate after the last deletion.
const MAX_POD_TERMINATION_TIME: Span = Span::secs(90);

fn scenario_for_measurement(params: &ParamReader<'_>, measurement: &Measurement) -> ExperimentScenario {
    let (clients, sending) = cluster::client_overrides_and_load(params, measurement);
    let mut overrides = cluster::workload_overrides(params);
    overrides.extend(clients);
    overrides.push(cluster::run_time_limit_override(cluster::client_stop_time(&sending) + MAX_POD_TERMINATION_TIME));
    ExperimentScenario {
        name: "rollout",
        text: include_str!("../../../scenarios/measured/rollout.toml"),
        overrides,
        ..ExperimentScenario::default()
    }
}

fn measured_metrics(measurement: &Measurement) -> Result<Metrics, MeasurementError> {
    let mut rows = Metrics::default();
    if let Some(load) = result_field::<ClientRequestStats>(measurement, "load")? {
        requests::append_measured_request_metrics(&load, &mut rows);
    }
    if let Some(seconds) = result_field(measurement, "rollout_secs")? {
        rows.seconds(MetricCategory::Course, "rollout complete", Some(seconds));
    }
    if let Some(seconds) = result_field(measurement, "all_gone_secs")? {
        rows.seconds(MetricCategory::Course, "old pods gone", Some(seconds));
    }
    if let Some(times) = result_field::<Vec<PodLifecycleTimes>>(measurement, "pods")? {
        let times = times.into_iter().map(PodLifecycleTimes::clear_startup_if_preexisting).collect_vec();
        pods::append_pod_lifecycle_metrics(&times, ROLLOUT_MAX_SURGE, &mut rows);
    }
    Ok(rows)
}

fn simulated_metrics(finished: &FinishedRun, _: &ExperimentScenario) -> Metrics {
    let mut rows = Metrics::default();
    let Some(trace) = &finished.trace else { return rows };
    requests::append_simulated_request_metrics(&finished.outcome, trace, EXPERIMENT_ACTION_TIME, &mut rows);
    let times = pods::simulated_pod_times(trace, EXPERIMENT_ACTION_TIME);
    let complete = most(times.iter().flat_map(|pod| [pod.deleting, pod.ready]).flatten());
    rows.seconds(MetricCategory::Course, "rollout complete", complete);
    rows.seconds(MetricCategory::Course, "old pods gone", most(times.iter().filter_map(|pod| pod.gone)));
    pods::append_pod_lifecycle_metrics(&times, ROLLOUT_MAX_SURGE, &mut rows);
    rows
}
