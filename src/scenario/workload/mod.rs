//! The tables that describe what runs on the cluster: workloads, their clients, PDBs and webhooks.
//! The `*_records` modules hold the setting definitions: keys, types, defaults and sources.

pub(super) mod apis;
pub(super) mod app;
pub(super) mod app_records;
mod containers;
pub(super) mod count;
pub(super) mod needs;
pub(super) mod network;
pub(super) mod network_records;
pub(crate) mod objects;
pub(super) mod operators;
pub(super) mod parsed;
pub(super) mod pdb;
mod role;
pub(super) mod rollout;
pub(super) mod rollout_records;
mod router_records;
pub(super) mod service_balancer_records;
mod service_balancer_settings;
pub(super) mod services;
pub(super) mod traffic;
pub(super) mod traffic_records;
pub(super) mod webhook;
pub(super) mod workload_limit;
