//! A run over time, as the timeline and the replay page show it: lanes of nodes, time series and their panels.

pub(super) mod api_clients;
pub(super) mod fault_marks;
pub(super) mod lanes;
pub(super) mod overlap;
pub(super) mod panels;
pub(super) mod rows;
pub(super) mod series;
