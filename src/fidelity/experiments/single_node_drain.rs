//! Experiment: `kubectl drain` of one worker node.

use super::super::line::{Measurement, MeasurementError};
use super::super::params::ParamReader;
use super::super::pods::{self, PodLifecycleTimes};
use super::super::requests::{self, ClientRequestStats};
use super::super::row::Metrics;
use super::drain::{self, DrainStats};
use super::{EXPERIMENT_ACTION_TIME, Experiment, ExperimentScenario, cluster, result_field};
use crate::base::{Collect, Span};
use crate::sim::FinishedRun;

/// The `drainone` experiment, which drains one worker node.
pub static EXPERIMENT: Experiment = Experiment {
    name: "drainone",
    about: "Cordon one worker node and evict all of its pods.",
    details: "In the drainone experiment, a drain ends when its last pod has been removed from the API, which is \
              polled once per second.",
    build_plan: scenario_for_measurement,
    compared_result_keys: &["load", "drain", "pods"],
    measured_metrics,
    simulated_metrics,
    fitted: &[
        ("first deletion", "strategy.command_time in scenarios/measured"),
        ("last deletion", "strategy.retry_time in scenarios/measured"),
    ],
    fitted_on_1_36: &[],
};

const MAX_POD_TERMINATION_TIME: Span = Span::secs(90);

fn scenario_for_measurement(params: &ParamReader<'_>, measurement: &Measurement) -> ExperimentScenario {
    let (clients, sending) = cluster::client_overrides_and_load(params, measurement);
    let mut overrides = cluster::workload_overrides(params);
    overrides.extend(clients);
    overrides.extend(cluster::drain_command_time_override(params));
    // In measurements that name no node, the pods were on the first worker. The simulator may schedule them elsewhere,
    // so drain the busiest node.
    let nodes = match params.text("node") {
        "" | "auto" | "w1" => "busiest".to_owned(),
        node => match node.strip_prefix('w').filter(|number| number.parse::<u8>().is_ok()) {
            Some(number) => format!("workers-{number}"),
            None => {
                params.reject_text(
                    "node",
                    node,
                    "set the node to drain to \"auto\" or a worker node name such as \"w1\"",
                );
                "busiest".to_owned()
            }
        },
    };
    overrides.push(format!("strategy.nodes=\"{nodes}\""));
    // A run ends `limits.tail` after the drain. Set that delay long enough for the client to finish sending requests.
    let tail = cluster::whole_millis(cluster::client_stop_time(&sending));
    overrides.push(format!("limits.tail=\"{tail}ms\""));
    overrides.push(cluster::run_time_limit_override(cluster::client_stop_time(&sending) + MAX_POD_TERMINATION_TIME));
    ExperimentScenario {
        name: "drainone",
        text: include_str!("../../../scenarios/measured/drainone.toml"),
        overrides,
        ..ExperimentScenario::default()
    }
}

fn measured_metrics(measurement: &Measurement) -> Result<Metrics, MeasurementError> {
    let mut rows = Metrics::default();
    if let Some(load) = result_field::<ClientRequestStats>(measurement, "load")? {
        requests::append_measured_request_metrics(&load, &mut rows);
    }
    if let Some(drain) = result_field::<DrainStats>(measurement, "drain")? {
        drain.append_metrics("", &mut rows);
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
    if let Some(drained) = drain::simulated_drains(finished, trace).first() {
        drained.stats.append_metrics("", &mut rows);
    }
    pods::append_pod_lifecycle_metrics(&pods::simulated_pod_times(trace, EXPERIMENT_ACTION_TIME), 0, &mut rows);
    rows
}
