//! The request and pod metrics of the experiments in which a client sends requests to the `web` workload.

use super::{EXPERIMENT_DISRUPTION_START_TIME, deserialize_measured_result_field};
use crate::base::Collect;
use crate::fidelity::line::{Measurement, MeasurementError};
use crate::fidelity::pods::{self, PodLifecycleEventSecs};
use crate::fidelity::requests::{self, ClientRequestStats};
use crate::fidelity::row::Metrics;
use crate::observe::trace::Trace;
use crate::sim::FinishedRun;

pub(super) fn measured_request_metrics(measurement: &Measurement) -> Result<Metrics, MeasurementError> {
    let mut rows = Metrics::default();
    if let Some(load) = deserialize_measured_result_field::<ClientRequestStats>(measurement, "load")? {
        requests::append_measured_request_metrics(&load, &mut rows);
    }
    Ok(rows)
}

pub(super) fn simulated_request_metrics(finished: &FinishedRun, trace: &Trace) -> Metrics {
    let mut rows = Metrics::default();
    requests::append_simulated_request_metrics(&finished.outcome, trace, EXPERIMENT_DISRUPTION_START_TIME, &mut rows);
    rows
}

pub(super) fn append_measured_pod_metrics(
    measurement: &Measurement,
    surge_pods: usize,
    rows: &mut Metrics,
) -> Result<(), MeasurementError> {
    if let Some(times) = deserialize_measured_result_field::<Vec<PodLifecycleEventSecs>>(measurement, "pods")? {
        let times = times.into_iter().map(PodLifecycleEventSecs::clear_startup_times_if_already_running).collect_vec();
        pods::append_pod_lifecycle_metrics(&times, surge_pods, rows);
    }
    Ok(())
}
