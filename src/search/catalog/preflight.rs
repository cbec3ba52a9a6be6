//! Pre-flight rules. They are evaluated before a run, because they concern what is not simulated.

use super::rule::Check::Preflight;
use super::rule::rules;
use crate::world::behaviour::preflight::PreflightRule::{
    AddonRollout, AddonVersion, BackendPort, BalancerZones, DataLoss, DroppedNodeLabel, EtcdVersion, KubeProxySkew,
    NamedNodes, NodeDataLoss, PendingRevision, PinnedNodeImage, PodSecurity, PodStart, PolicyViolation,
    ProxyController, RemovedApi, RemovedFeature, RetiredNodeImage, RetiredPool, RetiredRegistry, SharedClaim,
    ShortSleep, SystemWebhook, ToolRequirements, VolumeZone,
};

rules! {
    DataLoss "data-loss" Outage {
        explanation: "An emptyDir, a hostPath and container files do not follow the pod.",
        fix: "keep the data in a PersistentVolumeClaim",
        source: "Kubernetes documentation, \"Volumes\"",
        level: Some(
            "refutes if each eviction erases the data; a gap if a replica or another data directory may save it",
        ),
        checks: &[("data-loss", Preflight(DataLoss))],
    }
    NodeDataLoss "node-data-loss" Outage {
        explanation: "The files of a hostPath volume are deleted with their node.",
        fix: "copy the data to a volume that can follow the pod, such as a network disk",
        source: "Kubernetes documentation, \"Volumes\"",
        level: Some("refutes, because the data is on no other node"),
        checks: &[("node-data-loss", Preflight(NodeDataLoss))],
    }
    SharedClaim "shared-claim" Warning {
        explanation: "A PersistentVolumeClaim belongs to one cluster, so its copy in a second cluster starts empty.",
        fix: "bind the second cluster's claim to the same storage, or copy the data",
        source: "rollproof guide strategies, \"A second cluster\"",
        level: Some("a gap with a second cluster, because only a migration that is not in the input saves the data"),
        checks: &[("shared-claim", Preflight(SharedClaim))],
    }
    RetiredPool "retired-pool" Warning {
        explanation: "The machines of a drained pool keep running, and take no pods.",
        fix: "delete the pool's machines; or, if the pool is to stay, uncordon its nodes",
        source: "rollproof guide runbooks",
        level: Some("a warning, because the pods run elsewhere"),
        checks: &[("retired-pool", Preflight(RetiredPool))],
    }
    PodSecurity "pod-security" Outage {
        explanation: "Pod Security admission checks only new pods, so an evicted pod is not replaced.",
        fix: "make the pod template meet the level that its namespace enforces, or lower that level",
        source: "kubernetes staging/src/k8s.io/pod-security-admission/policy",
        level: Some(
            "refutes, because the API server rejects each new pod; a warning for a CronJob, and for pods that are \
             not in the input",
        ),
        checks: &[("pod-security", Preflight(PodSecurity))],
    }
    PolicyViolation "policy-violation" Outage {
        explanation: "An enforced policy leaves running pods alone but rejects new ones, so an evicted pod is not \
                      replaced.",
        fix: "make the pod template meet the policy, or exempt the workload from it",
        source: "Kyverno documentation, \"Background Scans\"; Gatekeeper documentation, \"Audit\"",
        level: Some(
            "refutes, because admission rejects each new pod; a gap if the policy is not in the input, or new pods \
             may differ from the reported ones; a warning for a CronJob",
        ),
        checks: &[("policy-violation", Preflight(PolicyViolation))],
    }
    RemovedFeature "removed-feature" Outage {
        explanation: "The target version does not provide a volume type, flag or feature that is in use.",
        fix: "migrate the workload to the feature's replacement before the upgrade",
        source: "kubernetes pkg/api/pod/warnings.go, pkg/features/kube_features.go",
        level: Some(
            "refutes for a removed volume type or flag; a gap if a driver, socket or feature gate outside the \
             input can help; a warning for a setting that is only ignored",
        ),
        checks: &[("removed-feature", Preflight(RemovedFeature))],
    }
    PendingRevision "pending-revision" Warning {
        explanation: "With the OnDelete strategy, the upgrade also rolls out every pending change to the pod template.",
        fix: "roll out or revert the pod template before the upgrade",
        source: "kubernetes pkg/controller/statefulset/stateful_set_control.go",
        level: Some("a warning, because the new template is the one that you asked for"),
        checks: &[("pending-revision", Preflight(PendingRevision))],
    }
    PodStart "pod-start" Outage {
        explanation: "A replacement pod may not start or become Ready, although the simulation assumes that it does.",
        fix: "correct the pod template, and restart one pod before the upgrade",
        source: "rollproof guide preflight, \"Rules\"",
        level: Some(
            "refutes for user 0, which the kubelet refuses; a gap if an image, binding or zone may exist outside \
             the input; a warning for a disk, whose size is a guess",
        ),
        checks: &[("pod-start", Preflight(PodStart))],
    }
    NamedNodes "named-nodes" Outage {
        explanation: "A DaemonSet that selects its nodes by name has no pods on the nodes that replace them.",
        fix: "select the nodes by a label that their replacements get too",
        source: "rollproof guide import-reference, \"Scheduling constraints\"",
        level: Some("a gap, because the input lacks those nodes, and the upgrade may leave them alone"),
        checks: &[("named-nodes", Preflight(NamedNodes))],
    }
    RetiredNodeImage "retired-node-image" Blocks {
        explanation: "The provider has no image of the nodes' operating system for the target version.",
        fix: "move the node groups to a supported operating system",
        source: "eksup documentation, check EKS008; AKS documentation, upgrade-os-version",
        level: Some(
            "refutes for a managed group, which the provider does not upgrade; otherwise a gap, because you may \
             bring your own image",
        ),
        checks: &[("retired-node-image", Preflight(RetiredNodeImage))],
    }
    ToolRequirements "tool-requirements" Blocks {
        explanation: "The release of the upgrade tool that has the target version refuses a setting of the cluster.",
        fix: "migrate the setting with the present release of the tool",
        source: "kops docs/releases/1.37-NOTES.md",
        level: Some("refutes, because the tool validates the cluster before it changes anything"),
        checks: &[("tool-requirements", Preflight(ToolRequirements))],
    }
    PinnedNodeImage "pinned-node-image" Warning {
        explanation: "Nodes reach the target version only once their configuration selects another image.",
        fix: "select an image of the target version after upgrading the control plane",
        source: "Karpenter documentation, \"Managing AMIs\"",
        level: Some(
            "a gap for an alias that may not resolve, so that no node starts; a warning for a fixed AMI, which \
             still boots",
        ),
        checks: &[("pinned-node-image", Preflight(PinnedNodeImage))],
    }
    DroppedNodeLabel "dropped-node-label" Warning {
        explanation: "Karpenter launches no node for a pod that requires a custom label which the NodePool lacks.",
        fix: "add the label to the NodePool's template, or stop selecting it",
        source: "karpenter pkg/scheduling/requirements.go, Compatible",
        level: Some("a warning, because the simulation shows what the missing label does"),
        checks: &[("dropped-node-label", Preflight(DroppedNodeLabel))],
    }
    BackendPort "backend-port" Warning {
        explanation: "The route names a port that its Service lacks, so its requests fail with or without an upgrade.",
        fix: "use a port of the Service in the route's backend",
        source: "rollproof guide preflight, \"Rules\"",
        level: Some("a warning, because the upgrade changes nothing about it"),
        checks: &[("backend-port", Preflight(BackendPort))],
    }
    SystemWebhook "system-webhook" Warning {
        explanation: "While the webhook's only pod is down, no pod can be created in kube-system.",
        fix: "exempt kube-system with a namespaceSelector, and run two replicas with a PodDisruptionBudget",
        source: "rollproof guide preflight, \"Rules\"",
        level: Some(
            "a warning, because the webhook is simulated, and only pods outside the input could deadlock with it",
        ),
        checks: &[("system-webhook", Preflight(SystemWebhook))],
    }
    VolumeZone "volume-zone" Warning {
        explanation: "An update of the node group can leave the volume's zone without a node.",
        fix: "keep a node in each zone, or use one node group for each zone",
        source: "rollproof guide preflight, \"Rules\"",
        level: Some("a gap, because the pod stays Pending unless the group happens to keep a node in that zone"),
        checks: &[("volume-zone", Preflight(VolumeZone))],
    }
    AddonRollout "addon-rollout" Warning {
        explanation: "The upgrade tool restarts this add-on on nodes that are in use, which is not simulated.",
        fix: "use the update strategy OnDelete, so that each pod changes with its node",
        source: "rollproof guide preflight, \"Rules\"",
        level: Some("a warning, because the add-on's own rolling update replaces its pods"),
        checks: &[("addon-rollout", Preflight(AddonRollout))],
    }
    ShortSleep "short-sleep" Warning {
        explanation: "A kube-proxy on a busy node can take longer than this pod keeps serving.",
        fix: "keep serving for at least 5 s after the pod begins to terminate",
        source: "rollproof guide preflight, \"Rules\"",
        level: Some("a warning, because it stops no pod, and takes a saturated node"),
        checks: &[("short-sleep", Preflight(ShortSleep))],
    }
    ProxyController "proxy-controller" Warning {
        explanation: "While their only controller is away, proxies keep routing to pods that have stopped, which is \
                      not simulated.",
        fix: "run two replicas of the controller, with a PodDisruptionBudget",
        source: "rollproof guide preflight, \"Rules\"",
        level: Some("a warning, because it stops no pod"),
        checks: &[("proxy-controller", Preflight(ProxyController))],
    }
    BalancerZones "balancer-zones" Warning {
        explanation: "The simulated load balancer reaches every pod from every zone, but this one does not.",
        fix: "turn cross-zone load balancing on, and give the load balancer a subnet in each zone",
        source: "aws-load-balancer-controller docs/guide/service/annotations.md",
        level: Some("a warning, because it stops no pod"),
        checks: &[("balancer-zones", Preflight(BalancerZones))],
    }
    KubeProxySkew "kube-proxy-skew" Violation {
        explanation: "kube-proxy would be further behind the API server than the version skew policy allows.",
        fix: "upgrade kube-proxy after each upgrade of the control plane",
        source: "Kubernetes documentation, \"Version Skew Policy\"",
        level: Some(
            "refutes if kube-proxy is already behind; a gap if it is current, because you may upgrade it between \
             the steps",
        ),
        checks: &[("kube-proxy-skew", Preflight(KubeProxySkew))],
    }
    EtcdVersion "etcd-version" Blocks {
        explanation: "etcd is upgraded one minor version at a time, from a recent patch release.",
        fix: "upgrade etcd to a supported starting version first",
        source: "etcd documentation, \"Upgrade etcd\"",
        level: Some(
            "refutes for a skipped minor version; a gap for a stated patch release that is too old; a warning if \
             a version is assumed",
        ),
        checks: &[("etcd-version", Preflight(EtcdVersion))],
    }
    RemovedApi "removed-api" Warning {
        explanation: "The target does not serve this API, so the manifest can no longer be applied.",
        fix: "migrate the manifest to an API version that the target serves",
        source: "Kubernetes documentation, \"Deprecated API Migration Guide\"",
        level: Some("a warning, because stored objects are converted and their pods keep running"),
        checks: &[("removed-api", Preflight(RemovedApi))],
    }
    RetiredRegistry "retired-registry" Warning {
        explanation: "A node that has not cached the image may be unable to pull it.",
        fix: "pull the image from its new location or from your own mirror",
        source: "rollproof guide preflight, \"Tables\"",
        level: Some(
            "a gap, because only a mirror or a cache still has the image; a warning for k8s.gcr.io, which \
             redirects",
        ),
        checks: &[("retired-registry", Preflight(RetiredRegistry))],
    }
    AddonVersion "addon-version" Warning {
        explanation: "An add-on may fail on a Kubernetes version that its maintainers do not support.",
        fix: "install a release of the add-on that supports the target version",
        source: "rollproof guide preflight, \"Tables\"",
        level: Some("a warning, because an unsupported release usually still runs"),
        checks: &[("addon-version", Preflight(AddonVersion))],
    }
}

#[cfg(test)]
mod tests {
    use crate::search::catalog::for_preflight;
    use crate::world::behaviour::preflight::PreflightRule;

    #[test]
    fn every_rule_says_what_its_level_is_and_why() {
        assert!(PreflightRule::ALL.iter().all(|(_, rule)| for_preflight(*rule).level.is_some()));
    }
}
