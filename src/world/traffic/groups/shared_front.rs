//! A shortcut for changes to the load balancer in front of an ingress controller.
//!
//! Its client groups all reach the same controller pods in the same way, and their routes from there are unchanged. So
//! while no request can fail, one group is recomputed, and the others copy that first hop.

use super::ClientGroup;
use crate::world::messages::effects::Ctx;
use crate::world::traffic::routing::backends::Backends;

impl ClientGroup {
    /// Has the same result as [`ClientGroup::refresh`], if the group's routes and backend pods are unchanged. `model`
    /// has just been refreshed, and both groups can be idle. Returns `false` if the caller must refresh this one too.
    pub(crate) fn try_copy_front(&mut self, model: &ClientGroup, backends: &Backends, ctx: &Ctx<'_>) -> bool {
        let has_same_proxies =
            self.proxy_tier.as_ref().zip(model.proxy_tier.as_ref()).is_some_and(|(own, other)| own.has_pods_of(other));
        let is_alike = has_same_proxies
            && self.app == model.app
            && ctx.spec.groups[self.id].timeout == ctx.spec.groups[model.id].timeout;
        let is_settled = self.is_healthy() && !self.outcome_totals_changed && !backends.may_return_errors;
        let ([client], [model_client]) = (&mut self.clients[..], &model.clients[..]) else { return false };
        if !is_alike || !is_settled || self.is_dormant {
            return false;
        }
        client.connect_outcomes.copy_successes(&model_client.connect_outcomes);
        client.contribution.request_shares.clone_from(&model_client.contribution.request_shares);
        self.outcome_totals.copy_shares(&model.outcome_totals);
        self.target_classes.clone_from(&model.target_classes);
        self.update_distribution(backends);
        true
    }
}
