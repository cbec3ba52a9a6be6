//! What to do next: one or two hints that follow from what was found.

use crate::sim::Outcome;
use crate::sim::outcome::{EtcdFigures, PdbBlock, Requests, UpgradeResult, Verdict};
use crate::world::messages::fact::Loss;

/// Hints at most: more would be a list to study, not advice.
const MOST: usize = 2;

/// One or two hints, the most helpful first. Never empty.
pub(super) fn hints(outcome: &Outcome) -> Vec<String> {
    if !outcome.next.is_empty() {
        return outcome.next.clone();
    }
    let mut hints = Vec::new();
    stuck(outcome, &mut hints);
    if let Some(etcd) = outcome.etcd.as_ref().filter(|etcd| etcd.quorum_breaks > 0) {
        hints.push(quorum(etcd));
    }
    for (loss, app) in worst_losses(&outcome.requests) {
        hints.push(for_loss(loss, &app));
    }
    if outcome.pdb_violations > 0 && outcome.verdict == Verdict::Refuted {
        hints.push(
            "Pods were removed in violation of their PodDisruptionBudget. Drain nodes with the Eviction API instead \
             of deleting pods."
                .to_owned(),
        );
    }
    if outcome.skew_violations > 0 && outcome.verdict == Verdict::Refuted {
        hints.push(
            "To stay within the version skew policy, upgrade the control plane first, one minor version at a time \
             (strategy.hops)."
                .to_owned(),
        );
    }
    if !outcome.never_struck.is_empty() && outcome.verdict == Verdict::Holds {
        hints.push(
            "The run passed, but a fault listed above was never injected. Set its `at` to a time or phase that \
             occurs in this upgrade, and check that its target exists then."
                .to_owned(),
        );
    }
    if hints.is_empty() {
        hints.push(otherwise(outcome));
    }
    hints.truncate(MOST);
    hints
}

/// What keeps a quorum.
fn quorum(etcd: &EtcdFigures) -> String {
    match (etcd.min_members, etcd.min_members.saturating_add_signed(-etcd.min_margin)) {
        (0, 2..) => {
            "All etcd members were down at once, which no health check can prevent. Take an etcd snapshot before the \
             upgrade (step etcd-snapshot) and practise restoring it."
                .to_owned()
        }
        (0, _) => {
            "etcd has only one member, so every restart is an outage. Run three or more members, or allow the outage \
             with quorum_breaks in [objective]."
                .to_owned()
        }
        (1, 2) => {
            "etcd needs two members for quorum, but only one was up. Run at least three control-plane nodes, upgrade \
             them one at a time, and wait for each etcd member to rejoin."
                .to_owned()
        }
        (_, needed) => format!(
            "etcd needs {needed} members for quorum. Upgrade control-plane nodes one at a time, with a health check \
             that waits for each etcd member to rejoin."
        ),
    }
}

/// What helps a plan that did not come to its end.
fn stuck(outcome: &Outcome, hints: &mut Vec<String>) {
    match outcome.upgrade.result {
        UpgradeResult::Completed => {}
        UpgradeResult::Failed | UpgradeResult::Stalled if outcome.upgrade.pdb_block == Some(PdbBlock::Overlapping) => {
            hints.push(
                "The Eviction API rejects a pod that more than one PodDisruptionBudget selects. Change the selectors \
                 so that each pod has only one."
                    .to_owned(),
            );
        }
        UpgradeResult::Failed | UpgradeResult::Stalled if outcome.upgrade.is_blocked_by_pdb() => hints.push(
            "A PodDisruptionBudget is blocking the drain. If one of its pods is Pending or not Ready, fix that \
             first, for example by adding node capacity. Otherwise add a replica or set pdb.max_unavailable = 1."
                .to_owned(),
        ),
        UpgradeResult::Stalled => hints.push(
            "Fix the blocker shown above. The upgrade cannot continue until you do, however long it waits.".to_owned(),
        ),
        UpgradeResult::Failed => {
            hints.push(
                "The upgrade tool exited on the error shown above and will not retry. Fix the cause, then run the \
                 upgrade again."
                    .to_owned(),
            );
        }
        UpgradeResult::Horizon => hints.push(
            "Raise the simulated time limit (limits.horizon), or shorten the waits in the upgrade plan.".to_owned(),
        ),
    }
}

/// The causes of loss, the costliest first, each with the app that it hit hardest.
fn worst_losses(requests: &Requests) -> Vec<(Loss, String)> {
    let mut losses: Vec<(u64, Loss)> = Loss::ALL
        .into_iter()
        .filter_map(|loss| Some((*requests.by_cause.get(loss.name())?, loss)))
        .filter(|&(lost, _)| lost > 0)
        .collect();
    losses.sort_by_key(|&(lost, loss)| (std::cmp::Reverse(lost), loss));
    let hardest = |loss: Loss| {
        let hit = |share: &crate::sim::outcome::Share| share.by_cause.get(loss.name()).copied().unwrap_or_default();
        let mut worst: Option<(&String, u64)> = None;
        for (app, share) in &requests.by_app {
            if hit(share) > worst.map_or(0, |(_, most)| most) {
                worst = Some((app, hit(share)));
            }
        }
        worst.map_or_else(|| "the workload".to_owned(), |(app, _)| format!("`{app}`"))
    };
    losses.into_iter().map(|(_, loss)| (loss, hardest(loss))).collect()
}

/// What helps against one mechanism of loss.
fn for_loss(loss: Loss, app: &str) -> String {
    match loss {
        Loss::Refused => format!(
            "refused: requests reached pods of {app} that were not listening. Add a preStop delay (pre_stop) longer \
             than the endpoint update plus the kube-proxy sync. If the pods were still starting, add a readiness \
             probe."
        ),
        Loss::Reset => format!(
            "reset: pods of {app} exited with requests in flight. Finish those requests on SIGTERM (on_sigterm = \
             \"drain\"), and set a termination grace period longer than the slowest request."
        ),
        Loss::BlackHole => format!(
            "black-hole: requests for {app} timed out because their pod or node was gone. Drain each node and wait \
             for its load balancer to deregister it before shutdown. Give pods a preStop delay (pre_stop) that \
             outlasts their removal from the endpoints."
        ),
        Loss::NoEndpoint => format!(
            "no-endpoint: {app} had no ready pods. Run at least two replicas, spread them across nodes, and add a \
             PodDisruptionBudget (pdb.min_available)."
        ),
        Loss::Overload => format!(
            "overload: the remaining pods of {app} could not handle the load. Drain fewer nodes at a time, add surge \
             nodes first, or run more replicas."
        ),
        Loss::StreamDropped => format!(
            "stream-dropped: long-lived streams to {app} were cut when their pod stopped. Increase the termination \
             grace period, or make clients reconnect and resume."
        ),
        Loss::NoTarget => format!(
            "no-target: the load balancer for {app} had no healthy targets. Replace fewer of its nodes at a time, \
             and wait for its health checks to pass between batches."
        ),
        Loss::Dns => format!(
            "dns: clients of {app} could not resolve its name. Run at least two cluster DNS pods on different nodes \
             with a PodDisruptionBudget, and enable NodeLocal DNSCache."
        ),
        Loss::ServerError => format!(
            "server-error: new pods of {app} returned errors. Use a canary rollout: send the new version a small \
             share of the traffic first, and abort if its analysis fails."
        ),
    }
}

/// A hint where nothing was lost and nothing is stuck.
fn otherwise(outcome: &Outcome) -> String {
    match outcome.verdict {
        Verdict::Undecided => {
            "Raise the simulation limit named above in [limits], or make the scenario smaller.".to_owned()
        }
        Verdict::Refuted if outcome.requests.exposed_s > 0.0 => {
            "No requests were lost with this seed, but they could be with another. The event chain above shows which \
             pod was still receiving traffic."
                .to_owned()
        }
        Verdict::Refuted => {
            "Fix the violations listed above. `rollproof check` reports problems that are visible in the scenario \
             file itself."
                .to_owned()
        }
        Verdict::Holds if outcome.requests.sent == 0 => {
            "The scenario sends no requests, so this run cannot detect request loss. Add traffic under \
             [app.NAME.traffic.users] with `from` and `rps`."
                .to_owned()
        }
        Verdict::Holds if outcome.etcd.as_ref().is_some_and(|etcd| etcd.min_margin <= 0) => {
            "The upgrade passed, but at times etcd had no failure tolerance: losing one more member would have \
             broken quorum. With five members, etcd tolerates a failure while one control-plane node is being \
             upgraded."
                .to_owned()
        }
        Verdict::Holds => {
            "The upgrade passed with this seed. Run `rollproof prove` to test many seeds and to inject single faults \
             throughout the upgrade."
                .to_owned()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::report::sample;

    #[test]
    fn refused_requests_lead_to_a_longer_pre_stop_and_name_the_app() {
        let hints = hints(&sample::refuted());
        assert!(
            hints[0].starts_with("refused: requests reached pods of `web`") && hints[0].contains("(pre_stop) longer"),
            "{hints:?}"
        );
        assert!(hints[1].starts_with("reset: pods of `web`"), "{hints:?}");
        assert_eq!(hints.len(), 2);
    }

    #[test]
    fn a_spent_budget_leads_to_one_replica_more() {
        let hints = hints(&sample::stalled());
        assert!(hints[0].contains("add a replica"), "{hints:?}");
    }

    #[test]
    fn the_pdb_hint_covers_a_pending_replacement_pod() {
        let mut outcome = sample::stalled();
        outcome.upgrade.blocker =
            Some("PodDisruptionBudget db blocks eviction of pod db-0, because pod db-1 is Pending".to_owned());
        let hints = hints(&outcome);
        assert!(hints[0].contains("Pending or not Ready, fix that first"), "{hints:?}");
    }

    #[test]
    fn every_mechanism_of_loss_has_a_hint_of_its_own() {
        for loss in Loss::ALL {
            let mut outcome = sample::holds();
            outcome.requests.by_cause.insert(loss.name().to_owned(), 1);
            assert!(hints(&outcome)[0].starts_with(&format!("{}: ", loss.name())));
        }
    }

    #[test]
    fn a_plan_that_holds_without_spare_member_is_told_so() {
        assert!(hints(&sample::holds())[0].contains("no failure tolerance"));
    }
}
