//! Annotations that keep an upgrade tool from disrupting a pod or a node.
//!
//! Sources: karpenter `pkg/controllers/disruption/types.go` (`NewCandidate`) and `pkg/utils/pod/scheduling.go`
//! (`IsEvictable`, `IsDoNotDisruptActive`); GKE documentation, "Extend the run time of Autopilot Pods".

use crate::base::{Span, Time};
use crate::strategy::wait::WaitReason;
use crate::world::ids::{NodeId, PodId};
use crate::world::messages::reported::ReportedState;
use crate::world::spec::DoNotDisrupt;

/// How long GKE Autopilot keeps a pod with `safe-to-evict: "false"`. Source: GKE documentation, "Extend the run time of
/// Autopilot Pods".
const AUTOPILOT_EXTENDED_POD_RUN_TIME: Span = Span::mins(7 * 24 * 60);

/// Which `do-not-disrupt` or `safe-to-evict` annotations an upgrade tool honors, and when.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum HonoredDisruptionAnnotations {
    Nothing,
    /// Karpenter drift without terminationGracePeriod: skips a node if it or one of its pods has the
    /// `karpenter.sh/do-not-disrupt` annotation.
    KarpenterDrift,
    /// Karpenter drift with terminationGracePeriod: skips a node annotated `karpenter.sh/do-not-disrupt`. A pod with
    /// that annotation only delays its node's drain.
    KarpenterDriftWithGrace,
    /// Karpenter expiration skips no node. A pod annotated `do-not-disrupt` delays the drain.
    KarpenterExpiration,
    /// GKE Autopilot skips a node while it runs an extended-duration pod.
    GkeAutopilot,
}

/// An annotation, such as `karpenter.sh/do-not-disrupt`, that currently protects a pod or node from the upgrade tool.
#[derive(Clone, Copy, Debug)]
pub(crate) struct DisruptionProtection {
    /// When the protection expires; [`Time::NEVER`] if it does not.
    pub(crate) until: Time,
    subject: DisruptionProtectedObject,
}

#[derive(Clone, Copy, Debug)]
enum DisruptionProtectedObject {
    Node(NodeId),
    DoNotDisruptPod(PodId),
    ExtendedDurationPod(PodId),
}

impl HonoredDisruptionAnnotations {
    pub(crate) const fn is_karpenter(self) -> bool {
        matches!(
            self,
            HonoredDisruptionAnnotations::KarpenterDrift
                | HonoredDisruptionAnnotations::KarpenterDriftWithGrace
                | HonoredDisruptionAnnotations::KarpenterExpiration
        )
    }

    /// Returns the annotation, if any, that keeps the tool from starting to replace `node` now.
    pub(crate) fn protection_blocking_node(
        self,
        node: NodeId,
        cluster_view: &ReportedState<'_>,
    ) -> Option<DisruptionProtection> {
        let mut pods = cluster_view.pods_on(node).iter();
        match self {
            HonoredDisruptionAnnotations::Nothing | HonoredDisruptionAnnotations::KarpenterExpiration => None,
            HonoredDisruptionAnnotations::KarpenterDrift => node_do_not_disrupt_protection(node, cluster_view)
                .or_else(|| pods.find_map(|pod| pod_do_not_disrupt_protection(*pod, cluster_view))),
            HonoredDisruptionAnnotations::KarpenterDriftWithGrace => node_do_not_disrupt_protection(node, cluster_view),
            HonoredDisruptionAnnotations::GkeAutopilot => {
                pods.find_map(|pod| extended_duration_protection(*pod, cluster_view))
            }
        }
    }

    /// Returns the annotation, if any, that keeps the tool's drain from evicting `pod` now.
    pub(crate) fn protection_blocking_eviction(
        self,
        pod: PodId,
        cluster_view: &ReportedState<'_>,
    ) -> Option<DisruptionProtection> {
        match self {
            HonoredDisruptionAnnotations::Nothing | HonoredDisruptionAnnotations::GkeAutopilot => None,
            HonoredDisruptionAnnotations::KarpenterDrift
            | HonoredDisruptionAnnotations::KarpenterDriftWithGrace
            | HonoredDisruptionAnnotations::KarpenterExpiration => pod_do_not_disrupt_protection(pod, cluster_view),
        }
    }
}

impl DisruptionProtection {
    /// Describes the protective annotation as the reason why the upgrade tool is waiting, for reports.
    pub(crate) fn wait_reason(self, cluster_view: &ReportedState<'_>) -> WaitReason {
        let label = |pod: PodId| cluster_view.store().pod_label(pod, cluster_view.spec);
        WaitReason::Annotation(match self.subject {
            DisruptionProtectedObject::Node(node) => format!(
                "Karpenter does not replace node {}, which has the annotation karpenter.sh/do-not-disrupt",
                cluster_view.instance(node).label
            ),
            DisruptionProtectedObject::DoNotDisruptPod(pod) => {
                format!(
                    "Karpenter does not evict pod {}, which has the annotation karpenter.sh/do-not-disrupt",
                    label(pod)
                )
            }
            DisruptionProtectedObject::ExtendedDurationPod(pod) => format!(
                "GKE Autopilot keeps pod {} for up to 7 days because of the annotation \
                 cluster-autoscaler.kubernetes.io/safe-to-evict=false",
                label(pod)
            ),
        })
    }
}

fn node_do_not_disrupt_protection(node: NodeId, cluster_view: &ReportedState<'_>) -> Option<DisruptionProtection> {
    let listed = cluster_view.store().layout().initial_node_by_id(cluster_view.instance(node).pool, node)?;
    listed
        .do_not_disrupt
        .then_some(DisruptionProtection { until: Time::NEVER, subject: DisruptionProtectedObject::Node(node) })
}

fn pod_do_not_disrupt_protection(pod: PodId, cluster_view: &ReportedState<'_>) -> Option<DisruptionProtection> {
    let lasts =
        match cluster_view.store().layout().workload_layout(cluster_view.store().pods().app(pod)).do_not_disrupt? {
            DoNotDisrupt::Always => None,
            DoNotDisrupt::For(span) => Some(span),
        };
    Some(DisruptionProtection {
        until: pod_protected_until(pod, lasts, cluster_view)?,
        subject: DisruptionProtectedObject::DoNotDisruptPod(pod),
    })
}

fn extended_duration_protection(pod: PodId, cluster_view: &ReportedState<'_>) -> Option<DisruptionProtection> {
    let is_annotated =
        cluster_view.store().layout().workload_layout(cluster_view.store().pods().app(pod)).safe_to_evict
            == Some(false);
    if !is_annotated || cluster_view.is_of_daemon_set(pod) {
        return None;
    }
    let until = pod_protected_until(pod, Some(AUTOPILOT_EXTENDED_POD_RUN_TIME), cluster_view)?;
    Some(DisruptionProtection { until, subject: DisruptionProtectedObject::ExtendedDurationPod(pod) })
}

/// Returns when a pod's disruption protection expires: `duration` after its creation, or never without a duration.
/// Returns `None` if the protection has expired or the pod is terminating.
fn pod_protected_until(pod: PodId, duration: Option<Span>, cluster_view: &ReportedState<'_>) -> Option<Time> {
    let object = cluster_view.pod(pod).filter(|object| object.is_live() && object.deleting.is_none())?;
    Some(duration.map_or(Time::NEVER, |span| object.created + span)).filter(|until| cluster_view.now < *until)
}
