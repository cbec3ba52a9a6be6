//! Runs every strategy on the `book-ch18` cluster, and tests the behaviour that distinguishes each upgrade tool.
//!
//! The expected behaviour comes from the tools' source code and documentation. `src/strategy/self_hosted/kops/tests.rs`
//! also tests kOps in isolation (blocked drains in each kind of group, validation, older releases), and `tests/model`
//! covers rollouts that never become Ready.

mod back;
mod clock;
mod drains;
mod kubectl;
mod shipped;
mod steps;
mod table;

use std::collections::BTreeSet;

use rollproof::internals::scenario;
use rollproof::internals::strategy::CATALOG;
use rollproof::results::UpgradeResult;
use rollproof::{Outcome, Verdict};

use crate::common::{load_with_strategy, parse, path, run, scaled};

fn violated_invariants(outcome: &Outcome) -> Vec<&str> {
    let mut invariants: Vec<&str> = outcome.reasons.iter().map(|reason| reason.invariant.as_str()).collect();
    invariants.dedup();
    invariants
}

/// The names of all strategies except `plan`, which needs user-defined stages.
pub(crate) fn strategy_names() -> impl Iterator<Item = &'static str> {
    CATALOG.iter().map(|strategy| strategy.entry.name).filter(|name| !["plan", "runbook"].contains(name))
}

/// The invariants that a strategy violates on `book-ch18`, on all seeds or some, with the source that shows that the
/// real tool does so. Unlisted strategies violate none.
struct KnownViolations {
    strategy: &'static str,
    invariants: &'static [&'static str],
    on_every_seed: bool,
    citation: &'static str,
}

const KNOWN_VIOLATIONS: [KnownViolations; 8] = [
    KnownViolations {
        strategy: "asg-instance-refresh",
        invariants: &["no-exposure", "no-loss"],
        on_every_seed: true,
        citation: "aws/aws-node-termination-handler README.md: without the handler, nothing drains an instance",
    },
    KnownViolations {
        strategy: "eks-managed-minimal",
        invariants: &["completion"],
        on_every_seed: false,
        citation: "EKS user guide, \"Understand each phase of node updates\": all nodes are cordoned first",
    },
    KnownViolations {
        strategy: "in-place-no-drain",
        invariants: &["no-exposure", "no-loss"],
        on_every_seed: true,
        citation: "kubernetes pkg/controller/nodelifecycle: endpoints stay until a node's grace period is over",
    },
    KnownViolations {
        strategy: "big-bang",
        invariants: &["etcd-quorum", "no-exposure", "no-loss"],
        on_every_seed: true,
        citation: "etcd FAQ, \"What is failure tolerance?\"; kops issue 7315",
    },
    KnownViolations {
        strategy: "masters-parallel",
        invariants: &["etcd-quorum"],
        on_every_seed: true,
        citation: "etcd FAQ, \"What is failure tolerance?\": three members spare one",
    },
    KnownViolations {
        strategy: "delete-drain",
        invariants: &["budget"],
        on_every_seed: true,
        citation: "kubectl pkg/cmd/drain/drain.go, --disable-eviction: bypasses budgets",
    },
    KnownViolations {
        strategy: "kubespray",
        invariants: &["version-skew"],
        on_every_seed: true,
        citation: "kubespray playbooks/upgrade_cluster.yml: roles kubernetes/node (flush_handlers), then control-plane",
    },
    // OpenShift upgrades its pools in parallel. If the node of the leading kube-controller-manager reboots while a
    // worker is drained, endpoints are stale until the lease fails over, which can outlast the preStop hook.
    KnownViolations {
        strategy: "openshift-mco",
        invariants: &["no-exposure", "no-loss"],
        on_every_seed: false,
        citation: "machine-config-operator pkg/controller/node: pools have no order among them",
    },
];

fn allowed_violations(name: &str) -> &'static [&'static str] {
    KNOWN_VIOLATIONS.iter().find(|breaks| breaks.strategy == name).map_or(&[], |breaks| breaks.invariants)
}

fn assert_only_known_violations(name: &str, outcome: &Outcome) {
    let all_known = violated_invariants(outcome).iter().all(|invariant| allowed_violations(name).contains(invariant));
    assert!(all_known, "{name}, seed {}: {:?}", outcome.seed, outcome.reasons);
}

/// The duration of the longest step in this phase, in seconds.
fn longest_phase(outcome: &Outcome, phase: &str) -> f64 {
    let spans = outcome.upgrade.steps.iter().filter(|step| step.phase == phase);
    spans.map(|step| step.end_s.unwrap_or(outcome.sim_seconds) - step.start_s).fold(0.0, f64::max)
}

#[test]
fn single_replica_has_an_outage_and_a_long_prestop_hook_prevents_loss() {
    let single = run(&load_with_strategy("single-replica", "gke-surge", &[]), 1);
    assert!(single.requests.longest_outage_s > 3.0, "{}", single.requests.longest_outage_s);
    let hasty = run(&load_with_strategy("no-prestop", "gke-surge", &[]), 1);
    assert!(hasty.requests.exposed_s > 0.0 && hasty.requests.longest_outage_s < single.requests.longest_outage_s);
    for name in ["gke-surge", "gke-blue-green"] {
        assert_eq!(run(&load_with_strategy("book-ch18", name, &[]), 1).requests.exposed_s, 0.0, "{name}");
    }
}

#[test]
fn a_node_that_is_put_back_is_retried_after_a_pause() {
    let text = r#"
        schema = 1
        name = "put-back"
        limits.horizon = "10m"
        cluster.version = { from = "1.33.0", to = "1.33.1" }
        node_pool = [{ name = "workers", count = 1 }]
        app.web = { replicas = 1, pdb = { max_unavailable = 1 } }
        budget = [{ name = "overlapping", apps = ["web"], max_unavailable = 1 }]

        [strategy]
        name = "plan"

        [[strategy.stage]]
        groups = "workers"
        steps = ["cordon", { drain = { timeout = "5m" } }, "reimage", { gate = ["node-ready"] }, "uncordon"]
        on_error = { drain = "put-back" }
    "#;
    let outcome = run(&parse("put-back.toml", text, &[]), 1);
    let drains = outcome.upgrade.steps.iter().filter(|step| step.phase == "draining");
    let starts: Vec<f64> = drains.map(|step| step.start_s).collect();
    assert!(starts.len() > 1);
    assert!(starts.windows(2).all(|pair| pair[1] - pair[0] >= 10.0), "{starts:?}");
}

#[test]
fn a_deleted_node_is_not_put_back() {
    let text = r#"
        schema = 1
        name = "put-back"
        cluster.version = { from = "1.33.0", to = "1.33.1" }
        node_pool = [{ name = "workers", count = 3 }]
        app.web = { replicas = 3 }

        [strategy]
        name = "plan"

        [[strategy.stage]]
        groups = "workers"
        steps = [{ wait = "5m" }, "terminate", { gate = ["validation"], deadline = "6m" }]
        on_error = { provision = "put-back", gate = "put-back" }
    "#;
    let reclaimed = "actor = [{ name = 'ec2-spot', first = '1m', notice = '30s', every = '20h' }]";
    let not_replaced = "fault = [{ kind = 'quota-refused', at = '0s', lasting = '30m' }]";
    for (trouble, cause) in [(reclaimed, "deleted by something other"), (not_replaced, "quota is exhausted")] {
        let outcome = run(&parse("put-back.toml", &format!("{trouble}{text}"), &[]), 1);
        assert_eq!(outcome.verdict, Verdict::Refuted, "{trouble}");
        let reasons = format!("{:?}", outcome.reasons);
        assert!(reasons.contains(cause), "{reasons}");
    }
}

#[test]
fn custom_plan_passes_and_invalid_edits_of_it_are_rejected() {
    let text = std::fs::read_to_string(path("own-plan")).expect("the built-in scenario exists");
    let scenario = parse("own-plan.toml", &text, &[]);
    for seed in 1..=10 {
        let outcome = run(&scenario, seed);
        assert_eq!(outcome.verdict, Verdict::Holds, "seed {seed}: {:?}", outcome.reasons);
    }
    for (right, wrong, said) in [
        (
            "\"cordon\",\n    \"exclude\"",
            "\"cordon\",\n    \"remove-member\"",
            "workers have no control-plane static pods or etcd member",
        ),
        ("\"terminate\"", "\"replace\"", "preceded by `remove-member`"),
        ("order = \"zones\"", "on_error = { quorum = \"roll-back\" }", "requires surge nodes"),
        ("\"terminate\"", "\"terminated\"", "terminate"),
        ("[\"node-ready\", \"control-plane\"]", "[\"node-readyy\"]", "node-ready"),
        ("surge = 1\npremark", "surge = 1\nsurgee = 2\npremark", "surgee"),
        ("groups = \"masters\"", "groups = \"master\"", "masters"),
    ] {
        assert!(text.contains(right), "{right}");
        let refused = scenario::parse("own-plan.toml", &text.replacen(right, wrong, 1), &[], None);
        let refused = refused.err().unwrap_or_else(|| panic!("{wrong} should be rejected")).to_string();
        assert!(refused.contains(said), "{wrong}: {refused}");
    }
}

#[cfg(feature = "slow")]
mod slow {
    mod advice;

    use super::*;

    #[test]
    fn every_strategy_completes_with_only_its_known_violations() {
        for name in strategy_names() {
            let scenario = load_with_strategy("book-ch18", name, &[]);
            for seed in 1..=3 {
                let outcome = run(&scenario, seed);
                let is_completed = outcome.upgrade.result == UpgradeResult::Completed;
                let may_block = allowed_violations(name).contains(&"completion");
                assert!(is_completed || may_block, "{name}: {:?}", outcome.upgrade.blocker);
                assert_only_known_violations(name, &outcome);
                let bad = KNOWN_VIOLATIONS.iter().find(|breaks| breaks.strategy == name);
                assert!(
                    bad.is_none_or(|breaks| !breaks.on_every_seed) || outcome.verdict == Verdict::Refuted,
                    "{name}, seed {seed}"
                );
                assert_eq!(outcome.etcd.is_none(), scenario.strategy().entry.hides_etcd, "{name}");
            }
        }
    }

    /// The environment variable `SEEDS` overrides the number of seeds.
    #[test]
    fn violations_over_many_seeds_are_exactly_the_known_ones() {
        let seeds: u64 = std::env::var("SEEDS").ok().and_then(|seeds| seeds.parse().ok()).unwrap_or(scaled(25, 100));
        let mut wrong = String::new();
        for name in strategy_names() {
            let scenario = load_with_strategy("book-ch18", name, &[]);
            let mut violated = BTreeSet::new();
            for seed in 1..=seeds {
                let outcome = run(&scenario, seed);
                assert_ne!(outcome.verdict, Verdict::Undecided, "{name}, seed {seed}: {:?}", outcome.reasons);
                assert_only_known_violations(name, &outcome);
                violated.extend(violated_invariants(&outcome).into_iter().map(str::to_owned));
            }
            // The invariants violated over all seeds must be exactly the known ones. A listed violation that no longer
            // occurs fails too, because its entry would hide a regression.
            if violated.iter().ne(allowed_violations(name)) {
                let source = KNOWN_VIOLATIONS
                    .iter()
                    .find(|breaks| breaks.strategy == name)
                    .map_or("no source", |breaks| breaks.citation);
                wrong += &format!("{name}: {violated:?}, listed {:?} ({source})\n", allowed_violations(name));
            }
        }
        assert!(wrong.is_empty(), "{wrong}");
    }
}
