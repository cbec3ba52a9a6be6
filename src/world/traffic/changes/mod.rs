//! Receives changes of the cluster, and applies them to the client groups.

pub(crate) mod containers;
mod dns;
mod ingress;
pub(super) mod load_balancers;
mod needs;
mod process;
mod replicated;
mod services;
