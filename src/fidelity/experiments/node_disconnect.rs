//! Experiment: a worker node's network link goes down while its pods keep running.

use super::{
    EXPERIMENT_DISRUPTION_START_TIME, Experiment, ExperimentScenario, cluster, deserialize_measured_result_field,
    web_workload,
};
use crate::base::Span;
use crate::fidelity::line::{Measurement, MeasurementError};
use crate::fidelity::params::ParamReader;
use crate::fidelity::row::MetricCategory::{Course, Pods};
use crate::fidelity::row::Metrics;
use crate::observe::trace::Trace;
use crate::sim::FinishedRun;
use crate::world::messages::Fact;
use crate::world::store::{Endpoint, NodeReady};

pub(super) static EXPERIMENT: Experiment = Experiment {
    name: "nodekill",
    about: "Disconnect a worker node from the network while its pods keep running.",
    details: "In the nodekill experiment, the disconnected node's pods are removed from EndpointSlices when its Ready \
         condition becomes Unknown.",
    build_plan: scenario_for_measurement,
    compared_result_keys: &["load", "notready", "endpoints", "endpoints_first_change", "first_eviction"],
    measured_metrics,
    simulated_metrics,
    fitted: &[],
    fitted_on_1_36: &[],
};

/// Minimum simulated time after the node's network link fails. It exceeds the node monitor grace period.
const MIN_RUN_TIME_AFTER_NODE_LINK_DOWN: Span = Span::secs(75);
const ENDPOINT_CHANGE_METRICS: [&str; 2] = ["first endpoint change", "second endpoint change"];

fn scenario_for_measurement(params: &ParamReader<'_>, measurement: &Measurement) -> ExperimentScenario {
    let (mut overrides, client_stop) = cluster::workload_and_client_overrides(params, measurement);
    overrides.push(cluster::override_ending_run_after_disruption(client_stop.max(MIN_RUN_TIME_AFTER_NODE_LINK_DOWN)));
    let text = include_str!("../../../scenarios/measured/nodekill.toml");
    ExperimentScenario { name: "nodekill", text, overrides, ..ExperimentScenario::default() }
}

fn measured_metrics(measurement: &Measurement) -> Result<Metrics, MeasurementError> {
    let mut rows = web_workload::measured_request_metrics(measurement)?;
    if measurement.result.contains_key("notready") {
        rows.seconds(Course, "node not ready", deserialize_measured_result_field(measurement, "notready")?);
    }
    // Use the full list of endpoint changes if the measurement has one, and otherwise `endpoints_first_change`.
    let changes: Option<Vec<(f64, serde_json::Value)>> = deserialize_measured_result_field(measurement, "endpoints")?;
    match changes {
        Some(changes) => {
            for (place, name) in ENDPOINT_CHANGE_METRICS.into_iter().enumerate() {
                rows.seconds(Pods, name, changes.get(place).map(|(at, _)| *at));
            }
        }
        None if measurement.result.contains_key("endpoints_first_change") => {
            let first_change = deserialize_measured_result_field(measurement, "endpoints_first_change")?;
            rows.seconds(Pods, ENDPOINT_CHANGE_METRICS[0], first_change);
        }
        None => {}
    }
    if measurement.result.contains_key("first_eviction") {
        rows.seconds(Pods, "first eviction", deserialize_measured_result_field(measurement, "first_eviction")?);
    }
    Ok(rows)
}

fn simulated_metrics(finished: &FinishedRun, _: &ExperimentScenario) -> Metrics {
    let Some(trace) = &finished.trace else { return Metrics::default() };
    let mut rows = web_workload::simulated_request_metrics(finished, trace);
    let unknown = |fact: &Fact| matches!(fact, Fact::NodeReadyIs { ready: NodeReady::Unknown, .. });
    rows.seconds(Course, "node not ready", event_secs_since_node_disconnect(trace, unknown).next());
    let left = |fact: &Fact| matches!(fact, Fact::EndpointSet { endpoint: Endpoint::Absent, .. });
    let mut changes = event_secs_since_node_disconnect(trace, left);
    for name in ENDPOINT_CHANGE_METRICS {
        rows.seconds(Pods, name, changes.next());
    }
    let deleting = |fact: &Fact| matches!(fact, Fact::PodDeleting { .. });
    rows.seconds(Pods, "first eviction", event_secs_since_node_disconnect(trace, deleting).next());
    rows
}

/// Returns the times of the matching trace events, in seconds after the link failure.
fn event_secs_since_node_disconnect<'t>(
    trace: &'t Trace,
    wanted: impl Fn(&Fact) -> bool + 't,
) -> impl Iterator<Item = f64> + 't {
    let later = trace.records.iter().filter(|record| record.at >= EXPERIMENT_DISRUPTION_START_TIME);
    let matching = later.filter(move |record| wanted(&record.fact));
    matching.map(|record| record.at.since(EXPERIMENT_DISRUPTION_START_TIME).as_secs_f64())
}
