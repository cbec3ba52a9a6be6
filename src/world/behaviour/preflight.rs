//! The names of the pre-flight rules, which the import and the scenario share.

/// A kind of problem that manifests show without a simulation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PreflightRule {
    PodSecurity,
    RemovedFeature,
    PendingRevision,
    NodeRequirements,
    RetiredNodeImage,
    KubeProxySkew,
    RemovedApi,
    RetiredRegistry,
    AddonVersion,
    DataLoss,
    PinnedNodeImage,
    DroppedNodeLabel,
    BackendPort,
    PodStart,
    EtcdVersion,
    SharedClaim,
    SystemWebhook,
    VolumeZone,
    AddonRollout,
    ShortSleep,
    ProxyController,
    RetiredPool,
    NodeDataLoss,
    BalancerZones,
    ToolRequirements,
    NamedNodes,
    PolicyViolation,
    CutSleep,
}

impl PreflightRule {
    /// Each rule with its id in the rule table, which also starts the ids of its findings.
    pub(crate) const ALL: [(&'static str, PreflightRule); 28] = [
        ("pod-security", Self::PodSecurity),
        ("removed-feature", Self::RemovedFeature),
        ("pending-revision", Self::PendingRevision),
        ("node-requirements", Self::NodeRequirements),
        ("retired-node-image", Self::RetiredNodeImage),
        ("kube-proxy-skew", Self::KubeProxySkew),
        ("removed-api", Self::RemovedApi),
        ("retired-registry", Self::RetiredRegistry),
        ("addon-version", Self::AddonVersion),
        ("data-loss", Self::DataLoss),
        ("pinned-node-image", Self::PinnedNodeImage),
        ("dropped-node-label", Self::DroppedNodeLabel),
        ("backend-port", Self::BackendPort),
        ("pod-start", Self::PodStart),
        ("etcd-version", Self::EtcdVersion),
        ("shared-claim", Self::SharedClaim),
        ("system-webhook", Self::SystemWebhook),
        ("volume-zone", Self::VolumeZone),
        ("addon-rollout", Self::AddonRollout),
        ("short-sleep", Self::ShortSleep),
        ("proxy-controller", Self::ProxyController),
        ("retired-pool", Self::RetiredPool),
        ("node-data-loss", Self::NodeDataLoss),
        ("balancer-zones", Self::BalancerZones),
        ("tool-requirements", Self::ToolRequirements),
        ("named-nodes", Self::NamedNodes),
        ("policy-violation", Self::PolicyViolation),
        ("pre-stop-fills-grace", Self::CutSleep),
    ];

    pub(crate) const fn id(self) -> &'static str {
        Self::ALL[self as usize].0
    }

    /// Whether the rule finds data that no `volume` describes.
    pub(crate) const fn finds_data(self) -> bool {
        matches!(self, Self::SharedClaim | Self::DataLoss)
    }

    /// What an upgrade must do for the problem to matter.
    pub(crate) const fn trigger(self) -> Trigger {
        match self {
            Self::PodSecurity
            | Self::PolicyViolation
            | Self::PendingRevision
            | Self::RetiredRegistry
            | Self::DataLoss
            | Self::PodStart
            | Self::ShortSleep
            | Self::CutSleep
            | Self::ProxyController => Trigger::RecreatesPods,
            Self::RetiredPool => Trigger::RetiresPool,
            Self::SharedClaim => Trigger::CopiesCluster,
            Self::EtcdVersion | Self::KubeProxySkew => Trigger::KeepsCluster,
            Self::NodeRequirements => Trigger::KeepsNodes,
            Self::NodeDataLoss
            | Self::RetiredNodeImage
            | Self::PinnedNodeImage
            | Self::VolumeZone
            | Self::NamedNodes => Trigger::ReplacesNodes,
            Self::DroppedNodeLabel
            | Self::BackendPort
            | Self::BalancerZones
            | Self::SystemWebhook
            | Self::AddonRollout
            | Self::RemovedFeature
            | Self::ToolRequirements
            | Self::RemovedApi
            | Self::AddonVersion => Trigger::Always,
        }
    }
}

/// What a pre-flight problem does to the verdict.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Level {
    /// It stops no pod or node, so the verdict stays.
    Warning,
    /// It stops new pods or nodes, or loses data, unless something outside the input prevents that.
    Gap,
    /// It is certain, and refutes the plan.
    Failure,
}

impl Level {
    /// For a problem that stops pods or nodes, or loses data.
    pub(crate) const fn of_harm(is_certain: bool) -> Level {
        if is_certain { Level::Failure } else { Level::Gap }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Trigger {
    Always,
    /// It upgrades the cluster's components from their old version, which a second cluster does not have.
    KeepsCluster,
    /// It makes the workload's controller create a pod.
    RecreatesPods,
    /// It installs the new kubelet on the nodes' present operating system.
    KeepsNodes,
    ReplacesNodes,
    /// It builds a second cluster. The scenario then has a gap for the problem, so it is no finding of a run.
    CopiesCluster,
    /// Its runbook empties the node pool for good.
    RetiresPool,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rules_are_listed_in_the_order_of_their_variants() {
        assert!(PreflightRule::ALL.iter().all(|(id, rule)| rule.id() == *id));
    }
}
