//! The invariants that users state, as limits in TOML and as conditions in Rust.

mod blame;
mod clock;
mod conditions;
mod durations;
mod each;
mod limits;
mod serving;
mod wishes;

#[cfg(feature = "slow")]
mod slow {
    mod recount;
    mod shortcuts;
}

use rollproof::{ProveOptions, Scenario};

use crate::common::parse;

/// Six workers in three zones. Kafka's PodDisruptionBudget lets two brokers go at once.
const PLATFORM: &str = r#"
schema = 1
cluster.version = { from = "1.35.4", to = "1.36.2" }
strategy.name = "kubeadm"
node_pool = [{ name = "workers", count = 6, zones = 3 }]

[app.kafka]
object = "StatefulSet data/kafka"
kind = "StatefulSet"
replicas = 5
pdb = { max_unavailable = 2 }

[app.web]
object = "Deployment shop/web"
replicas = 3
pdb = { max_unavailable = 1 }

[app.db]
object = "StatefulSet data/db"
kind = "StatefulSet"
replicas = 3
spread = "one-per-host"
start_up = "40s"
readiness.period = "2s"
pdb = { max_unavailable = 1 }
replication = { leader = true, quorum = "majority", switchover = "on-stop" }
"#;

fn platform(overrides: &[&str]) -> Scenario {
    parse("platform.toml", PLATFORM, overrides)
}

/// A short proof with one fault of this kind.
fn one_fault(kind: &str) -> ProveOptions {
    ProveOptions::default().kinds(&[kind]).expect("the kind exists").bound(0.5).static_checks(false)
}
