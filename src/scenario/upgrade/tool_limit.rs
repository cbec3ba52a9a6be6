//! How long an upgrade tool waits for a pod to stop, and which pods may need longer.

use crate::base::{Collect, Span};
use crate::scenario::guesses::row::{Assumed, Guess};
use crate::scenario::loading::load::Scenario;
use crate::strategy::entry::descriptor::Role;
use crate::world::ids::{AppId, PoolId};
use crate::world::spec::app::OnSigterm;

const DRAIN_ROLES: [Role; 3] = [Role::DrainTimeout, Role::DrainDeadline, Role::ProviderDeadline];

/// A setting that limits how long an upgrade tool waits for a pod.
pub(crate) struct ToolLimit {
    /// Such as `strategy.drain_timeout`.
    pub(crate) path: String,
    pub(crate) time: Span,
    pub(crate) tool: &'static str,
    pub(crate) role: Role,
}

impl Scenario {
    /// The shortest time limit of a drain on the workload's nodes.
    pub(crate) fn drain_limit(&self, app: AppId) -> Option<ToolLimit> {
        self.tool_limit(app, &DRAIN_ROLES)
    }

    /// The shortest setting with one of `roles` on the workload's nodes.
    pub(crate) fn tool_limit(&self, app: AppId, roles: &[Role]) -> Option<ToolLimit> {
        let spec = &self.spec;
        let upgraded = spec.pools.ids().filter(|pool| spec.pools[*pool].upgrade);
        let hosts = upgraded.filter(|pool| self.spec.layout.node_group_allows_workload(spec, app, Some(*pool)));
        hosts.flat_map(|pool| self.pool_limits(pool, roles)).min_by_key(|limit| limit.time)
    }

    fn pool_limits(&self, pool: PoolId, roles: &[Role]) -> Vec<ToolLimit> {
        let own = self.plan.pool_strategies.iter().find(|own| own.pool == pool);
        let tool = own.map_or_else(|| self.plan.strategy.descriptor(), |own| *own.tool);
        let values = own.map_or(&self.plan.strategy.values, |own| &own.values);
        let mut limits = Vec::new();
        for &(role, key) in tool.roles.iter().filter(|(role, _)| roles.contains(role)) {
            let Some(time) = values.find::<Span>(key).filter(|time| !time.is_zero()) else { continue };
            let path = match self.pool_overrides(pool, key) {
                true => format!("node_pool.{}.strategy.{key}", self.spec.pools[pool].name),
                false => format!("strategy.{key}"),
            };
            limits.push(ToolLimit { path, time, tool: tool.name(), role });
        }
        limits
    }

    /// Whether a node pool does not take `key` from `[strategy]`.
    pub(crate) fn pool_overrides(&self, pool: PoolId, key: &str) -> bool {
        let mut own = self.plan.pool_strategies.iter().filter(|own| own.pool == pool);
        own.any(|own| own.tool.name() != self.plan.strategy.name() || own.keys.contains(&key))
    }

    /// The shortest time that the tool, or a drain of the runbook, gives the workload's pods to stop.
    pub(crate) fn time_to_stop(&self, app: AppId) -> Option<Span> {
        let limits = [self.drain_limit(app), self.tool_limit(app, &[Role::Grace])];
        let limits = limits.into_iter().flatten().map(|limit| limit.time);
        let steps = self.runbook().into_iter().flat_map(|runbook| &runbook.steps);
        limits.chain(steps.filter_map(|step| step.action.pod_overrides().drain_limit)).min()
    }

    /// The assumption that pods stop in time, although they may take as long as the tool waits, or longer.
    pub(in crate::scenario) fn open_shutdowns(&self) -> Option<Assumed> {
        let apps = self.spec.apps.ids().filter(|app| self.is_imported(*app) && self.may_stop_late(*app));
        let applies_to = apps.map(|app| self.spec.apps[app].name.clone()).collect_vec();
        (!applies_to.is_empty()).then_some(Assumed { topic: Guess::TaskTime, values: Vec::new(), applies_to })
    }

    fn may_stop_late(&self, app: AppId) -> bool {
        let pod = &self.spec.apps[app];
        // No tool waits for the pods of a DaemonSet.
        let is_drained = !pod.is_daemon() && pod.replicas > 0 && !self.spec.is_template(app);
        // The profile of a replicated application says how its members stop.
        let is_profiled = self.spec.operators.replicated_app_of(app).is_some();
        let is_unknown = is_drained && pod.task_time.is_none() && !is_profiled;
        is_unknown && self.time_to_stop(app).is_some_and(|limit| limit <= self.longest_stop(app).min(pod.grace))
    }

    /// The longest shutdown of the application that the input allows.
    fn longest_stop(&self, app: AppId) -> Span {
        let pod = &self.spec.apps[app];
        let process = pod.application();
        let assumes = |guess| self.subjects_of(guess).any(|name| name == pod.name);
        let exits = process.on_sigterm == OnSigterm::Exit && !assumes(Guess::Sigterm);
        let wait = if exits { Some(Span::ZERO) } else { process.shutdown_timeout };
        let wait = wait.filter(|_| !assumes(Guess::PreStop));
        wait.map_or(pod.grace, |wait| process.pre_stop + process.lameduck + wait)
    }
}
