//! Requests that fail because their workload, or its proxy, lacks one that it needs to serve.

use crate::base::{Collect, VecSet};
use crate::world::ids::{AppId, PodId};
use crate::world::messages::effects::Ctx;
use crate::world::traffic::Traffic;
use crate::world::traffic::groups::ClientGroup;
use crate::world::traffic::routing::backends::Backends;

impl Traffic {
    /// Replaces the workloads whose pods answer every request with an error.
    pub(crate) fn set_failing(&mut self, failing: VecSet<AppId>, ctx: &mut Ctx<'_>) {
        let affected = failing.iter().chain(&self.backends.failing);
        let groups = affected.flat_map(|app| &self.groups_by_target_app[*app]).copied().collect_set();
        let groups = Vec::from_iter(groups);
        self.count_requests(&groups, ctx);
        self.backends.may_return_errors |= !groups.is_empty();
        self.backends.failing = failing;
        self.recompute_connect_outcomes(&groups, ctx);
    }
}

impl ClientGroup {
    /// The share of the group's requests to `pod` that get an error, from that pod or from their proxy.
    pub(crate) fn error_fraction(&self, pod: PodId, backends: &Backends) -> f64 {
        let fails = |app: AppId| backends.failing.contains(&app);
        let has_failing_proxy = self.proxy_tier.is_some() && fails(self.app);
        if has_failing_proxy || fails(backends.workload_of(pod)) { 1.0 } else { backends.error_response_fraction(pod) }
    }
}
