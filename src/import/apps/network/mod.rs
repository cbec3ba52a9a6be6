//! How requests reach a workload: Services, routes, proxies, load balancers and the simulated clients.

pub(crate) mod addons;
pub(crate) mod alb_actions;
mod announcements;
mod aws_controller;
pub(crate) mod balancers;
pub(crate) mod calls;
mod classes;
pub(crate) mod client_exemptions;
pub(crate) mod clients;
pub(crate) mod clouds;
mod frontends;
pub(crate) mod gateways;
mod hazards;
mod health_checks;
mod nginx_retries;
mod pod_addresses;
mod podless_services;
pub(crate) mod requests;
mod routers;
pub(crate) mod routes;
pub(crate) mod service_options;
pub(crate) mod services;
pub(crate) mod shared;
mod static_upstreams;
mod subsets;
mod unexposed_ports;
