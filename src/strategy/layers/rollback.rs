//! When an upgrade is rolled back, and how each tool does that.

use crate::base::{Ratio, Span, Time};
use crate::world::spec::traffic::ClientGroupSpec;

/// The settings with which a blue-green strategy rolls back by itself.
pub(crate) const SETTINGS: [&str; 2] = ["cancel_after", "rollback_after"];

/// The setting that makes a rollback with [`Budgets::OnRequest`] respect PodDisruptionBudgets.
pub(crate) const RESPECT_PDB_KEY: &str = "respect_pdb";

/// How long a rollback waits for a new node or pod that does not become Ready. An estimate.
pub(in crate::strategy) const READY_TIMEOUT: Span = Span::mins(30);

/// When the operator decides to roll back.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RollbackTrigger {
    /// This share of the workers is upgraded. A tool that can be stopped has started no other.
    Share(Ratio),
    /// This long after the upgrade starts.
    SinceStart(Span),
    /// This long after a new worker can first receive a client's request.
    SinceServing(Span),
}

impl RollbackTrigger {
    /// A share of `total` workers, rounded up.
    pub(crate) fn workers(share: Ratio, total: u32) -> u32 {
        (u64::from(total) * u64::from(share.ppm())).div_ceil(Ratio::ONE.ppm().into()) as u32
    }
}

/// The first time from `from` on at which these clients send requests.
pub(crate) fn first_request(group: &ClientGroupSpec, from: Time) -> Option<Time> {
    let changes = group.steps.iter().map(|step| Time::ZERO + step.at).filter(|at| *at > from);
    changes.chain([from]).filter(|at| group.has_streams() || group.rate_at(*at).micros() > 0).min()
}

/// When a node pool's upgrade ends, once the operator wants it to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stop {
    AtOnce,
    /// The nodes in progress are finished first.
    AfterNodes,
    AfterPool,
    /// When all old nodes are drained. There is no way back once they are deleted.
    InFinalSoak,
}

impl Stop {
    /// Whether the tool goes on to the pool's other nodes.
    pub(crate) const fn is_late(self) -> bool {
        match self {
            Stop::AtOnce | Stop::AfterNodes => false,
            Stop::AfterPool | Stop::InFinalSoak => true,
        }
    }
}

/// Whether PodDisruptionBudgets hold on the way back.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Budgets {
    AsInUpgrade,
    /// Only with [`RESPECT_PDB_KEY`], unless the pool's upgrade was complete.
    OnRequest,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct RollbackRule {
    pub(crate) stop: Stop,
    pub(crate) budgets: Budgets,
}

impl RollbackRule {
    /// The operator interrupts a command, and runs it again.
    pub(crate) const BY_HAND: RollbackRule = RollbackRule { stop: Stop::AtOnce, budgets: Budgets::AsInUpgrade };
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct RollbackNote {
    /// `None` unless the tool obeys `[rollback]`. The last stage of its plan must then upgrade the workers, pool by
    /// pool, and its executor needs `with_rollback` for any rule but [`RollbackRule::BY_HAND`].
    pub(crate) rule: Option<RollbackRule>,
    /// Whole sentences, with commands and settings in backticks.
    pub(crate) text: &'static str,
    pub(crate) source: &'static str,
}

pub(in crate::strategy) static GKE_SURGE: RollbackNote = RollbackNote {
    rule: Some(RollbackRule { stop: Stop::AfterNodes, budgets: Budgets::OnRequest }),
    text: "A cancelled upgrade finishes the nodes in progress. Old nodes are not kept, so each upgraded node is \
           replaced again. `gcloud container node-pools rollback` ignores PDBs without `--respect-pdb`. A completed \
           pool needs a downgrade instead.",
    source: "GKE documentation, \"Node upgrade strategies\"; GKE API, nodePools.rollback, which exempts no strategy \
             from respectPdb",
};

pub(in crate::strategy) static GKE_BLUE_GREEN: RollbackNote = RollbackNote {
    rule: Some(RollbackRule { stop: Stop::AtOnce, budgets: Budgets::OnRequest }),
    text: "The upgrade can be cancelled until GKE starts to delete the old nodes, and a rollback then needs no new \
           nodes. It ignores PDBs without `--respect-pdb`. A completed pool needs a downgrade instead.",
    source: "GKE documentation, \"Node upgrade strategies\"; GKE API, nodePools.rollback",
};

pub(in crate::strategy) static EKS: RollbackNote = RollbackNote {
    rule: Some(RollbackRule { stop: Stop::AfterPool, budgets: Budgets::AsInUpgrade }),
    text: "A node group's update cannot be cancelled, and its old nodes are not kept. You roll the group back \
           yourself, with a second update. EKS can return the control plane to the previous minor version within 7 \
           days.",
    source: "EKS API, CancelUpdate and UpdateNodegroupVersion; Amazon EKS, \"Best Practices for Cluster Version \
             Rollback\"",
};

pub(in crate::strategy) static EKSCTL: RollbackNote = RollbackNote {
    rule: Some(RollbackRule::BY_HAND),
    text: "eksctl drains from your own machine, so you can interrupt it, uncordon the old node group and delete the \
           new one.",
    source: "eksctl pkg/drain/nodegroup.go",
};

pub(in crate::strategy) static INSTANCE_REFRESH: RollbackNote = RollbackNote {
    rule: None,
    text: "A refresh can be rolled back while it runs, if it has a desired configuration and the group names a fixed \
           version of its launch template. Old instances are not kept. Otherwise, start a second refresh.",
    source: "Amazon EC2 Auto Scaling API reference, RefreshPreferences: AutoRollback",
};

pub(in crate::strategy) static EKS_AUTO: RollbackNote = RollbackNote {
    rule: Some(RollbackRule { stop: Stop::AfterNodes, budgets: Budgets::AsInUpgrade }),
    text: "Within 7 days, EKS can return the cluster to the previous minor version: first the Auto Mode nodes, \
           which drift back within their disruption controls, and then the control plane.",
    source: "EKS user guide, \"Rollback EKS Auto Mode clusters\"",
};

pub(in crate::strategy) static AKS_ROLLING: RollbackNote = RollbackNote {
    rule: Some(RollbackRule { stop: Stop::AtOnce, budgets: Budgets::AsInUpgrade }),
    text: "You can abort the upgrade, and roll a node pool back to its previous version and image for 7 days. \
           Disable the automatic upgrade channel first. The rollback is an ordinary update of the pool, \
           which implies that it respects PDBs, although AKS does not state that.",
    source: "AKS API, \"Abort Latest Operation\"; AKS documentation, roll-back-node-pool-version",
};

pub(in crate::strategy) static AKS_BLUE_GREEN: RollbackNote = RollbackNote {
    rule: Some(RollbackRule { stop: Stop::InFinalSoak, budgets: Budgets::AsInUpgrade }),
    text: "A rollback is possible only during the final soak, after all batches are drained, and needs no new \
           nodes. AKS never starts one by itself.",
    source: "AKS documentation, blue-green-node-pool-upgrade",
};

pub(in crate::strategy) static KARPENTER: RollbackNote = RollbackNote {
    rule: Some(RollbackRule { stop: Stop::AfterNodes, budgets: Budgets::AsInUpgrade }),
    text: "Karpenter finishes the nodes in progress, and keeps no old node. If you select the earlier image again, \
           the upgraded nodes count as drifted, and are replaced once more.",
    source: "karpenter designs/drift.md, pkg/controllers/disruption/queue.go",
};

pub(in crate::strategy) static KOPS: RollbackNote = RollbackNote {
    rule: Some(RollbackRule::BY_HAND),
    text: "A rolling update can be interrupted, and keeps no old node. After you change the workers' specification \
           back, another one replaces each upgraded node again, within the PDBs.",
    source: "kops docs/changing_configuration.md, docs/operations/rolling-update.md",
};

pub(in crate::strategy) static KUBEADM: RollbackNote = RollbackNote {
    rule: None,
    text: "`kubeadm upgrade apply` restores the control-plane components if one is not Running in time, but not if it \
           crashes. It leaves backups of etcd and of the static pod manifests in `/etc/kubernetes/tmp`, to restore by \
           hand.",
    source: "Kubernetes documentation, \"Upgrading kubeadm clusters\"",
};

pub(in crate::strategy) static TALOS_OS: RollbackNote = RollbackNote {
    rule: None,
    text: "Each node keeps its previous image, and returns to it if the new one fails to boot. `talosctl rollback` \
           does the same on request, with a reboot.",
    source: "Talos documentation, \"Upgrading Talos Linux\"",
};

pub(in crate::strategy) static OPENSHIFT: RollbackNote = RollbackNote {
    rule: None,
    text: "Red Hat does not support rolling a cluster back to a previous version.",
    source: "OpenShift documentation on the OpenShift Update Service",
};

pub(in crate::strategy) static SECOND_POOL: RollbackNote = RollbackNote {
    rule: Some(RollbackRule::BY_HAND),
    text: "The old node pool is kept during the soak. A failed drain or health check uncordons its nodes, and drains \
           and deletes the new ones.",
    source: "rollproof's definition of this strategy",
};

pub(in crate::strategy) static SECOND_CLUSTER: RollbackNote = RollbackNote {
    rule: Some(RollbackRule::BY_HAND),
    text: "Until the old cluster is deleted, the traffic can return to it as fast as it left.",
    source: "rollproof's definition of this strategy",
};
