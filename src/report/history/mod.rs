//! Turns a run's trace into data for the timeline chart and the HTML replay: one row per node, and time series.

pub(super) mod api_clients;
pub(super) mod lanes;
pub(super) mod overlap;
pub(super) mod series;
