//! How each tool undoes an upgrade, for reports. The simulation does not read this.

#[derive(Clone, Copy, Debug)]
#[cfg_attr(not(feature = "cli"), expect(dead_code, reason = "only reports read it"))]
pub(crate) struct RollbackNote {
    /// Whole sentences, with commands and settings in backticks.
    pub(crate) text: &'static str,
    pub(crate) source: &'static str,
}

pub(super) static GKE_SURGE: RollbackNote = RollbackNote {
    text: "`gcloud container node-pools rollback` reverts a cancelled or failed upgrade, as a best effort. Old nodes \
           are not kept, so each upgraded node is replaced again. The command does not undo a completed upgrade.",
    source: "gcloud reference, \"gcloud container node-pools rollback\"; GKE API, nodePools.rollback",
};

pub(super) static GKE_BLUE_GREEN: RollbackNote = RollbackNote {
    text: "The old nodes are kept while the workloads are validated on the new ones, so a rollback needs no new \
           nodes. `cancel_after` and `rollback_after` simulate one.",
    source: "GKE documentation, \"Node upgrade strategies\"",
};

pub(super) static EKS: RollbackNote = RollbackNote {
    text: "EKS can return the control plane to the previous minor version within 7 days. You roll back the node \
           groups yourself, and their old nodes are not kept.",
    source: "Amazon EKS, \"Best Practices for Cluster Version Rollback\"",
};

pub(super) static EKS_AUTO: RollbackNote = RollbackNote {
    text: "Within 7 days, EKS can return the cluster to the previous minor version: first the Auto Mode nodes, then \
           the control plane.",
    source: "Amazon EKS, \"Rollback cluster to previous Kubernetes version\" and \"Best Practices for Cluster Version \
             Rollback\"",
};

pub(super) static AKS_ROLLING: RollbackNote = RollbackNote {
    text: "For 7 days after the upgrade, you can start a rollback of a node pool to its previous version and image. \
           Disable the automatic upgrade channel first.",
    source: "AKS documentation, roll-back-node-pool-version",
};

pub(super) static AKS_BLUE_GREEN: RollbackNote = RollbackNote {
    text: "The old nodes keep running until the upgrade is committed, so a rollback needs no new nodes. AKS never \
           starts one by itself. `cancel_after` and `rollback_after` simulate one.",
    source: "AKS documentation, blue-green-node-pool-upgrade",
};

pub(super) static KARPENTER: RollbackNote = RollbackNote {
    text: "Old nodes are not kept. If you select the earlier image again, the upgraded nodes count as drifted, and \
           Karpenter replaces them once more.",
    source: "karpenter designs/drift.md",
};

pub(super) static KUBEADM: RollbackNote = RollbackNote {
    text: "`kubeadm upgrade apply` restores the control-plane components if one is not Running in time, but not if it \
           crashes. It leaves backups of etcd and of the static pod manifests in `/etc/kubernetes/tmp`, to restore by \
           hand.",
    source: "Kubernetes documentation, \"Upgrading kubeadm clusters\"",
};

pub(super) static TALOS_OS: RollbackNote = RollbackNote {
    text: "Each node keeps its previous image, and returns to it if the new one fails to boot. `talosctl rollback` \
           does the same on request, with a reboot.",
    source: "Talos documentation, \"Upgrading Talos Linux\"",
};

pub(super) static OPENSHIFT: RollbackNote = RollbackNote {
    text: "Red Hat does not support rolling a cluster back to a previous version.",
    source: "OpenShift documentation on the OpenShift Update Service",
};

pub(super) static SECOND_POOL: RollbackNote = RollbackNote {
    text: "The old node pool is kept during the soak. A failed drain or health check uncordons its nodes, and drains \
           and deletes the new ones.",
    source: "rollproof's definition of this strategy",
};
