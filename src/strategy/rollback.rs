//! When an upgrade is rolled back, and how each tool does that.

use crate::base::{Ratio, Span};

/// The settings with which a blue-green strategy rolls back by itself.
pub(crate) const SETTINGS: [&str; 2] = ["cancel_after", "rollback_after"];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RollbackTrigger {
    /// The tool has upgraded this share of the workers, and has started no other.
    Share(Ratio),
    /// This long after the upgrade starts, whatever the tool is doing to the workers.
    After(Span),
}

impl RollbackTrigger {
    /// A share of `total` workers, rounded up.
    pub(crate) fn workers(share: Ratio, total: u32) -> u32 {
        (u64::from(total) * u64::from(share.ppm())).div_ceil(Ratio::ONE.ppm().into()) as u32
    }
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct RollbackNote {
    /// Whether the tool obeys `[rollback]`. The last stage of its plan must then upgrade the workers, pool by pool.
    pub(crate) is_simulated: bool,
    /// Whole sentences, with commands and settings in backticks.
    pub(crate) text: &'static str,
    #[cfg_attr(not(feature = "cli"), expect(dead_code, reason = "only reports read it"))]
    pub(crate) source: &'static str,
}

pub(super) static GKE_SURGE: RollbackNote = RollbackNote {
    is_simulated: true,
    text: "`gcloud container node-pools rollback` reverts a cancelled or failed upgrade, as a best effort. Old nodes \
           are not kept, so each upgraded node is replaced again. The command does not undo a completed upgrade.",
    source: "gcloud reference, \"gcloud container node-pools rollback\"; GKE API, nodePools.rollback",
};

pub(super) static GKE_BLUE_GREEN: RollbackNote = RollbackNote {
    is_simulated: true,
    text: "The old nodes are kept while the workloads are validated on the new ones, so a rollback needs no new \
           nodes.",
    source: "GKE documentation, \"Node upgrade strategies\"",
};

pub(super) static EKS: RollbackNote = RollbackNote {
    is_simulated: true,
    text: "EKS can return the control plane to the previous minor version within 7 days. You roll back the node \
           groups yourself, and their old nodes are not kept.",
    source: "Amazon EKS, \"Best Practices for Cluster Version Rollback\"",
};

pub(super) static EKS_AUTO: RollbackNote = RollbackNote {
    is_simulated: true,
    text: "Within 7 days, EKS can return the cluster to the previous minor version: first the Auto Mode nodes, then \
           the control plane.",
    source: "Amazon EKS, \"Rollback cluster to previous Kubernetes version\" and \"Best Practices for Cluster Version \
             Rollback\"",
};

pub(super) static AKS_ROLLING: RollbackNote = RollbackNote {
    is_simulated: true,
    text: "For 7 days after the upgrade, you can start a rollback of a node pool to its previous version and image. \
           Disable the automatic upgrade channel first.",
    source: "AKS documentation, roll-back-node-pool-version",
};

pub(super) static AKS_BLUE_GREEN: RollbackNote = RollbackNote {
    is_simulated: true,
    text: "The old nodes keep running until the upgrade is committed, so a rollback needs no new nodes. AKS never \
           starts one by itself.",
    source: "AKS documentation, blue-green-node-pool-upgrade",
};

pub(super) static KARPENTER: RollbackNote = RollbackNote {
    is_simulated: true,
    text: "Old nodes are not kept. If you select the earlier image again, the upgraded nodes count as drifted, and \
           Karpenter replaces them once more.",
    source: "karpenter designs/drift.md",
};

pub(super) static KOPS: RollbackNote = RollbackNote {
    is_simulated: true,
    text: "Old nodes are not kept. After you change the workers' specification back, another rolling update replaces \
           each upgraded node again.",
    source: "kops docs/changing_configuration.md",
};

pub(super) static KUBEADM: RollbackNote = RollbackNote {
    is_simulated: false,
    text: "`kubeadm upgrade apply` restores the control-plane components if one is not Running in time, but not if it \
           crashes. It leaves backups of etcd and of the static pod manifests in `/etc/kubernetes/tmp`, to restore by \
           hand.",
    source: "Kubernetes documentation, \"Upgrading kubeadm clusters\"",
};

pub(super) static TALOS_OS: RollbackNote = RollbackNote {
    is_simulated: false,
    text: "Each node keeps its previous image, and returns to it if the new one fails to boot. `talosctl rollback` \
           does the same on request, with a reboot.",
    source: "Talos documentation, \"Upgrading Talos Linux\"",
};

pub(super) static OPENSHIFT: RollbackNote = RollbackNote {
    is_simulated: false,
    text: "Red Hat does not support rolling a cluster back to a previous version.",
    source: "OpenShift documentation on the OpenShift Update Service",
};

pub(super) static SECOND_POOL: RollbackNote = RollbackNote {
    is_simulated: true,
    text: "The old node pool is kept during the soak. A failed drain or health check uncordons its nodes, and drains \
           and deletes the new ones.",
    source: "rollproof's definition of this strategy",
};

pub(super) static SECOND_CLUSTER: RollbackNote = RollbackNote {
    is_simulated: true,
    text: "Until the old cluster is deleted, the traffic can return to it as fast as it left.",
    source: "rollproof's definition of this strategy",
};
