//! Merges the problem of one workload into the problem of another, of which it is only a part.

use super::DiagnosedProblem;
use crate::prove::catalog::RootCause;
use crate::prove::remedies::ScenarioIndex;
use crate::scenario::Severity;

/// Lists the workloads whose pods a webhook rejects in the problem of its backend, which takes over their harm. A
/// problem that would occur without the webhook stays too.
pub(super) fn merge_webhook_victims(problems: &mut Vec<DiagnosedProblem>) {
    const CONSEQUENCES: [RootCause; 2] = [RootCause::PodsRejected, RootCause::PdbBypassed];
    const INDEPENDENT: [RootCause; 2] = [RootCause::SingleReplica, RootCause::NoPreStop];
    for position in (0..problems.len()).rev() {
        let problem = &problems[position];
        let Some((app, backend)) = problem.subject.workload().zip(problem.evidence.rejected_by) else { continue };
        let is_root = |it: &DiagnosedProblem| {
            it.subject.workload() == Some(backend) && it.causes.contains(&RootCause::WebhookDown) && !it.accepted
        };
        let Some(root) = problems.iter().position(is_root).filter(|_| app != backend) else { continue };
        let victim = problem.clone();
        let root = &mut problems[root];
        root.victims.push(app);
        // A blocker has no downtime, so it cannot stand for an outage.
        if root.severity == Severity::Blocks && victim.severity == Severity::Outage || victim.accepted {
            continue;
        }
        root.evidence.downtime = root.evidence.downtime.max(victim.evidence.downtime);
        root.evidence.client_groups_at_risk.extend(&victim.evidence.client_groups_at_risk);
        let follows = victim.causes.first().is_some_and(|cause| CONSEQUENCES.contains(cause));
        if follows && !victim.causes.iter().any(|cause| INDEPENDENT.contains(cause)) {
            root.evidence.lost_requests += victim.evidence.lost_requests;
            root.evidence.time_at_risk = root.evidence.time_at_risk.max(victim.evidence.time_at_risk);
            problems.remove(position);
        }
    }
}

/// A PodDisruptionBudget can block the eviction of one workload's pod while it waits for the pod of another. If both
/// are behind one Service and no request fails, the missing pod is part of the blocker, as it is with one workload.
pub(super) fn merge_awaited_peers(index: &ScenarioIndex<'_>, problems: &mut Vec<DiagnosedProblem>) {
    for position in (0..problems.len()).rev() {
        let missing = &problems[position];
        let Some(blocker) = problems.iter().position(|blocker| awaits(index, blocker, missing)) else { continue };
        let reason = missing.evidence.pending_reason.clone();
        let evidence = &mut problems[blocker].evidence;
        evidence.pending_reason = evidence.pending_reason.take().or(reason);
        problems.remove(position);
    }
}

fn awaits(index: &ScenarioIndex<'_>, blocker: &DiagnosedProblem, missing: &DiagnosedProblem) -> bool {
    const WAITS: [RootCause; 4] = [
        RootCause::PdbAwaitsPending,
        RootCause::PdbAwaitsQuota,
        RootCause::PdbAwaitsLocalVolume,
        RootCause::PdbAwaitsReady,
    ];
    let Some((held, peer)) = blocker.workload_blocking_upgrade().zip(missing.subject.workload()) else { return false };
    let evidence = &missing.evidence;
    let only_lacks_pods = evidence.ready_pods_if_unavailable.is_some()
        && evidence.request_failure_severity().is_none()
        && evidence.quorum_loss.is_none();
    missing.severity == Severity::Outage
        && only_lacks_pods
        && blocker.causes.iter().all(|cause| WAITS.contains(cause))
        && index.shares_pdb_and_service(peer, held)
}
