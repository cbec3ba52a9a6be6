//! Remedies for tasks and shutdowns that take longer than a grace period or an upgrade tool allows.

use super::tool::ToolAdjustment;
use super::{Remedy, ScenarioIndex, change};
use crate::base::Span;
use crate::strategy::descriptor::Role;
use crate::world::ids::{AppId, PoolId};

/// What a suggested grace period adds to the task, for the process to exit. An estimate: the default grace period.
const EXIT_MARGIN: Span = Span::secs(30);

/// A setting that limits how long an upgrade tool waits for a pod.
pub(crate) struct ToolLimit {
    /// Such as `strategy.drain_timeout`.
    pub(crate) path: String,
    pub(crate) time: Span,
    tool: &'static str,
    role: Role,
}

impl ToolLimit {
    fn fix(&self, needed: Span) -> String {
        let ToolLimit { path, time, tool, .. } = self;
        if self.role == Role::ProviderDeadline {
            format!("finish within the {time} that {tool} waits ({path}), or move the pods before the upgrade")
        } else {
            format!("raise {path}, which is {time}; one pod needs up to {needed}")
        }
    }
}

impl ScenarioIndex<'_> {
    /// The shortest time limit of a drain on the workload's nodes.
    pub(crate) fn drain_limit(&self, app: AppId) -> Option<ToolLimit> {
        self.tool_limit(app, &[Role::DrainTimeout, Role::DrainDeadline, Role::ProviderDeadline])
    }

    fn tool_limit(&self, app: AppId, roles: &[Role]) -> Option<ToolLimit> {
        let spec = &self.scenario.spec;
        let upgraded = spec.pools.ids().filter(|pool| spec.pools[*pool].upgrade);
        let hosts = upgraded.filter(|pool| self.scenario.ext.layout.node_group_allows_workload(spec, app, Some(*pool)));
        hosts.flat_map(|pool| self.pool_limits(pool, roles)).min_by_key(|limit| limit.time)
    }

    fn pool_limits(&self, pool: PoolId, roles: &[Role]) -> Vec<ToolLimit> {
        let strategy = &self.scenario.strategy;
        let own = self.scenario.pool_strategies().iter().find(|own| own.pool == pool);
        let tool = own.map_or_else(|| strategy.descriptor(), |own| *own.tool);
        let values = own.map_or(&strategy.values, |own| &own.values);
        let mut limits = Vec::new();
        for &(role, key) in tool.roles.iter().filter(|(role, _)| roles.contains(role)) {
            let Some(time) = values.find::<Span>(key).filter(|time| !time.is_zero()) else { continue };
            let path = match self.overrides(pool, key) {
                true => format!("node_pool.{}.strategy.{key}", self.scenario.spec.pools[pool].name),
                false => format!("strategy.{key}"),
            };
            limits.push(ToolLimit { path, time, tool: tool.name(), role });
        }
        limits
    }

    /// Whether a drain waits until the pods of a Job have completed.
    pub(crate) fn is_awaited_job(&self, app: AppId) -> bool {
        let has_pdb = self.pdbs(app).iter().any(|pdb| self.scenario.evictions_allowed(pdb) == 0);
        let is_annotated = self.scenario.ext.layout.workload_layout(app).do_not_disrupt.is_some();
        self.pod(app).completes() && (has_pdb || is_annotated && self.scenario.strategy.descriptor().is_karpenter)
    }

    /// A longer grace period is of no use if the tool does not wait for it.
    pub(in crate::prove) fn task_grace_remedy(&self, app: AppId) -> Remedy {
        let needed = self.pod(app).finish_time();
        let seconds = (needed + EXIT_MARGIN).as_nanos().div_ceil(Span::secs(1).as_nanos());
        let grace = self.duration_change(app, change::TASK_GRACE_SETTING, seconds, "grace period");
        let words = format!("raise terminationGracePeriodSeconds above {needed}");
        let Some(limit) = self.drain_limit(app).filter(|limit| limit.time < needed) else {
            return Remedy::default().with_alternative([grace]).in_words(words);
        };
        let remedy = Remedy::with_only_manual_steps(format!("{words}, and {}", limit.fix(needed)));
        if limit.role == Role::ProviderDeadline {
            return remedy;
        }
        let longer = self.tool_setting_changes_for(ToolAdjustment::LongerDrainTimeout);
        remedy.with_alternative([grace].into_iter().chain(longer))
    }

    pub(in crate::prove) fn longer_drain_remedy(&self, app: AppId) -> Remedy {
        let needed = self.pod(app).finish_time();
        let evictions = self.tool_setting_changes_for(ToolAdjustment::UseEvictionApi);
        // A limit that is long enough is not the cause if the tool skips the drain.
        let limit = self.drain_limit(app).filter(|limit| limit.time < needed || evictions.is_empty());
        Remedy::with_only_manual_steps(limit.map(|limit| limit.fix(needed)).unwrap_or_default())
            .with_alternative(self.tool_setting_changes_for(ToolAdjustment::LongerDrainTimeout))
            .with_each_as_alternative(evictions)
    }

    pub(in crate::prove) fn own_grace_remedy(&self, app: AppId) -> Remedy {
        let Some(limit) = self.tool_limit(app, &[Role::Grace]).filter(|limit| limit.time < self.app(app).grace) else {
            let tool = self.scenario.strategy.name();
            let words = format!("finish within the time that {tool} gives a pod, or move the pods before the upgrade");
            return Remedy { words: words.clone(), manual_steps: words, ..self.longer_drain_remedy(app) };
        };
        let needed = self.pod(app).finish_time();
        let mut changes = self.tool_setting_changes_for(ToolAdjustment::LongerGrace);
        if self.drain_limit(app).is_some_and(|limit| limit.time < needed) {
            changes.extend(self.tool_setting_changes_for(ToolAdjustment::LongerDrainTimeout));
        }
        Remedy::with_only_manual_steps(limit.fix(needed)).with_alternative(changes)
    }

    /// A Job has no scale subresource, so only a whole number works in its PodDisruptionBudget.
    pub(in crate::prove) fn job_remedy(&self, app: AppId) -> Remedy {
        let limit = self.drain_limit(app).filter(|limit| limit.time < self.pod(app).finish_time());
        if let Some(ToolLimit { path, time, tool, role: Role::ProviderDeadline }) = &limit {
            let words = format!("upgrade after the Job: {tool} waits only {time} for a PodDisruptionBudget ({path})");
            return Remedy::with_only_manual_steps(words);
        }
        if self.pdbs(app).iter().any(|pdb| pdb.owner(&self.scenario.spec).is_none()) {
            return Remedy::default();
        }
        let pods = self.app(app).replicas;
        let summary = format!("a PodDisruptionBudget with minAvailable: {pods}");
        let value = format!("{{ min_available = {pods} }}");
        let mut changes = vec![self.workload_setting_change(app, change::JOB_PDB_SETTING, value, summary)];
        if limit.is_some() {
            changes.extend(self.tool_setting_changes_for(ToolAdjustment::LongerDrainTimeout));
        }
        Remedy::default().with_alternative(changes)
    }
}
