//! Tests rollbacks, and upgrade tools that crash in the middle of an upgrade.

use rollproof::Verdict;
use rollproof::extend::NodeId;
use rollproof::internals::{Fact, Trace};
use rollproof::results::UpgradeResult;

use crate::common::{by_tier, load_with_strategy, run, run_traced};

/// The blue-green strategies, each with its setting for the soak time before the old pool is deleted.
const BLUE_GREEN_STRATEGIES: [(&str, &str); 3] = [
    ("gke-blue-green", "node_pool_soak_duration"),
    ("aks-blue-green", "final_soak_duration"),
    ("blue-green-manual", "soak"),
];

/// The node of each pod that was bound during the run and is not deleted at the end.
fn final_pod_nodes(trace: &Trace) -> Vec<NodeId> {
    let mut hosts = std::collections::BTreeMap::new();
    for record in &trace.records {
        match record.fact {
            Fact::PodBound { pod, node } => {
                hosts.insert(pod.0, node);
            }
            Fact::PodDeleting { pod } | Fact::PodGone { pod } => {
                hosts.remove(&pod.0);
            }
            _ => {}
        }
    }
    hosts.into_values().collect()
}

#[test]
fn blue_green_rolls_back_during_drain_or_soak_without_new_nodes() {
    for (name, soak) in BLUE_GREEN_STRATEGIES {
        let soak = format!("strategy.{soak}=\"1h\"");
        for when in ["strategy.rollback_after=\"10m\"", "strategy.cancel_after=\"1m\""] {
            let (outcome, trace) = run_traced(&load_with_strategy("book-ch18", name, &[&soak, when]), 1);
            assert_eq!(outcome.upgrade.result, UpgradeResult::Failed, "{name} {when}");
            let blocker = outcome.upgrade.blocker.as_deref().unwrap_or_default();
            assert!(blocker.contains("rolled back"), "{name} {when}: {blocker}");
            let uncordoned = |fact: Fact| matches!(fact, Fact::NodeCordoned { unschedulable: false, .. });
            let undone = trace.records.iter().rposition(|record| uncordoned(record.fact));
            let undone = undone.unwrap_or_else(|| panic!("{name} {when}: the blue pool is never uncordoned"));
            let launched = |fact: Fact| matches!(fact, Fact::MachineLaunched { .. });
            let after = trace.records[undone..].iter().filter(|record| launched(record.fact)).count();
            assert_eq!(after, 0, "{name} {when}: the rollback launches no instance");
            // After the rollback, all pods must be on the old (blue) workers, nodes 3 to 5. Nodes 0 to 2 and 8 to 10
            // are the control plane, 6 and 7 the clients, and from 11 the new (green) workers.
            let hosts = final_pod_nodes(&trace);
            assert!(!hosts.is_empty() && hosts.iter().all(|node| (3..6).contains(&node.0)), "{name} {when}: {hosts:?}");
            let gone = |fact: Fact| matches!(fact, Fact::MachineStopping { node } if node.0 >= 11);
            assert_eq!(
                trace.records.iter().filter(|record| gone(record.fact)).count(),
                3,
                "{name} {when}: the green pool is removed"
            );
        }
    }
}

#[test]
fn blue_green_cannot_roll_back_once_blue_is_deleted() {
    for (name, soak) in BLUE_GREEN_STRATEGIES {
        let soak = format!("strategy.{soak}=\"1h\"");
        for when in ["strategy.rollback_after=\"2h\"", "strategy.cancel_after=\"9h\""] {
            let outcome = run(&load_with_strategy("book-ch18", name, &[&soak, when]), 1);
            assert_eq!(outcome.upgrade.result, UpgradeResult::Completed, "{name} {when}");
        }
    }
}

#[test]
fn gke_rollback_ignores_pdbs_unless_respect_pdb_is_set() {
    // A GKE rollback ignores PodDisruptionBudgets by default. Source: gcloud container node-pools rollback,
    // --respect-pdb.
    let pdb_violations = |respect: &str| {
        let settings = ["strategy.cancel_after=\"4m\"", respect];
        run(&load_with_strategy("book-ch18", "gke-blue-green", &settings), 1).pdb_violations
    };
    assert_eq!(pdb_violations("strategy.respect_pdb=true"), 0);
    assert!(pdb_violations("strategy.respect_pdb=false") > 0);
}

#[test]
fn failed_eks_control_plane_update_rolls_back_before_any_node_group() {
    // EKS reverts a control-plane update that fails, here because a zone has no capacity. Source: EKS user guide,
    // "Update existing cluster to new Kubernetes version".
    let zone_full = "fault=[{ kind = \"zone-capacity\", target = \"zone-3\", at = \"2m\", lasting = \"90m\" }]";
    let (outcome, trace) = run_traced(&load_with_strategy("book-ch18", "eks-managed", &[zone_full]), 1);
    let blocker = outcome.upgrade.blocker.as_deref().unwrap_or_default();
    assert!(blocker.contains("masters was rolled back"), "{blocker}");
    let workers = trace.records.iter().filter(|record| match record.fact {
        Fact::MachineLaunched { node } => trace.names.nodes[node].starts_with("workers"),
        _ => false,
    });
    assert_eq!(workers.count(), 0);
}

#[test]
fn crashed_upgrade_tool_resumes_and_loses_no_requests() {
    let names = [
        "kops",
        "kops-1.15",
        "kubeadm",
        "cluster-api",
        "gke-surge",
        "gke-blue-green",
        "eks-managed",
        "aks-rolling",
        "karpenter-drift",
        "system-upgrade-controller",
        "talos-k8s",
        "gardener-mcm",
        "blue-green-manual",
    ];
    for name in names.into_iter().step_by(by_tier(3, 1)) {
        for moment in ["3m", "workers-2:draining", "workers-2:transition", "master-2:transition"] {
            let crash = format!("fault=[{{ kind = \"orchestrator-crash\", at = \"{moment}\", offset = \"1s\" }}]");
            let outcome = run(&load_with_strategy("book-ch18", name, &[&crash]), 1);
            let told = (name, moment, &outcome.upgrade.blocker, &outcome.reasons);
            assert_eq!(outcome.upgrade.result, UpgradeResult::Completed, "{told:?}");
            assert_eq!(outcome.verdict, Verdict::Holds, "{told:?}");
        }
    }
}

#[test]
fn upgrade_stalls_if_its_tool_is_never_restarted() {
    let crash = "fault=[{ kind = \"orchestrator-crash\", at = \"5m\", lasting = \"never\" }]";
    let outcome = run(&load_with_strategy("book-ch18", "kops", &[crash]), 1);
    assert_eq!(outcome.upgrade.result, UpgradeResult::Stalled);
    assert_eq!(outcome.upgrade.blocker.as_deref(), Some("the upgrade tool crashed and has not been restarted"));
}
