//! Downtime, the allowance that limits it, and the results that are minor.

mod closed_forms;

#[cfg(feature = "slow")]
mod slow {
    mod allowance;
    mod generated;
}

use rollproof::results::Downtime;
use rollproof::{Outcome, Scenario};

use crate::common::{client_pool_toml, parse};

/// A workload that loses a few requests when a pod stops.
const WEB: &str = "[app.web]\nreplicas = 3\npdb.max_unavailable = 1\nreadiness.period = '2s'\non_sigterm = 'exit'\n\
                   traffic.users = { from = 'pool:clients', rps = 100 }\n";
/// A workload that is away for over 20 s when its node is drained.
const CART: &str = "[app.cart]\nreplicas = 1\nstart_up = '20s'\nreadiness.period = '2s'\n\
                    traffic.users = { from = 'pool:clients', rps = 10 }\n";

/// A kubeadm upgrade of three workers with these tables.
fn cluster(tables: &str, overrides: &[&str]) -> Scenario {
    let head = "schema = 1\ncluster.version = { from = '1.34', to = '1.35' }\nstrategy.name = 'kubeadm'\n\
                [[node_pool]]\nname = 'workers'\ncount = 3\n";
    parse("downtime.toml", &[head, &client_pool_toml(1), tables].concat(), overrides)
}

fn search(tables: &str, overrides: &[&str]) -> Outcome {
    cluster(tables, overrides).search_runs(6).expect("the search ends")
}

fn downtime(outcome: &Outcome, workload: &str) -> Downtime {
    outcome.workload(workload).and_then(|workload| workload.downtime_s).expect("the workload has a downtime")
}

fn open_ids(outcome: &Outcome) -> Vec<&str> {
    outcome.findings.iter().filter(|finding| !finding.accepted).map(|finding| finding.id.as_str()).collect()
}
