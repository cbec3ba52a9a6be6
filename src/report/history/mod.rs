//! A run over time, as the timeline and the replay page show it: lanes of nodes and time series.

pub(super) mod api_clients;
pub(super) mod lanes;
pub(super) mod overlap;
pub(super) mod series;
