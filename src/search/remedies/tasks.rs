//! Remedies for tasks and shutdowns that take longer than a grace period or an upgrade tool allows.

use super::Remedy;
use super::scenario_index::ScenarioIndex;
use super::tool::ToolAdjustment;
use super::workload_change::{ManifestChange, PdbChange};
use crate::base::Span;
use crate::scenario::upgrade::tool_limit::ToolLimit;
use crate::strategy::entry::descriptor::Role;
use crate::world::ids::AppId;

/// What a suggested grace period adds to the task, for the process to exit. An estimate: the default grace period.
const EXIT_MARGIN: Span = Span::secs(30);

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
    /// Whether a drain waits until the pods of a Job have completed.
    pub(crate) fn is_awaited_job(&self, app: AppId) -> bool {
        let has_pdb = self.pdbs(app).iter().any(|pdb| self.scenario.evictions_allowed(pdb) == 0);
        let is_annotated = self.scenario.spec.layout.workload_layout(app).do_not_disrupt.is_some();
        self.app(app).completes() && (has_pdb || is_annotated && self.scenario.plan.strategy.descriptor().is_karpenter)
    }

    /// A longer grace period is of no use if the tool does not wait for it.
    pub(in crate::search) fn task_grace_remedy(&self, app: AppId) -> Remedy {
        let needed = self.app(app).finish_time();
        let seconds = (needed + EXIT_MARGIN).as_nanos().div_ceil(Span::secs(1).as_nanos());
        let grace = self.duration_change(app, ManifestChange::TaskGracePeriod, seconds, "grace period");
        let words = format!("raise terminationGracePeriodSeconds above {needed}");
        let Some(limit) = self.scenario.drain_limit(app).filter(|limit| limit.time < needed) else {
            return Remedy::default().with_alternative([grace]).in_words(words);
        };
        let remedy = Remedy::with_only_manual_steps(format!("{words}, and {}", limit.fix(needed)));
        if limit.role == Role::ProviderDeadline {
            return remedy;
        }
        let longer = self.tool_setting_changes_for(ToolAdjustment::LongerDrainTimeout);
        remedy.with_alternative([grace].into_iter().chain(longer))
    }

    pub(in crate::search) fn longer_drain_remedy(&self, app: AppId) -> Remedy {
        let needed = self.app(app).finish_time();
        let evictions = self.tool_setting_changes_for(ToolAdjustment::UseEvictionApi);
        // A limit that is long enough is not the cause if the tool skips the drain.
        let limit = self.scenario.drain_limit(app).filter(|limit| limit.time < needed || evictions.is_empty());
        let words = self.sigterm_fix(app).or(limit.map(|limit| limit.fix(needed)));
        Remedy::with_only_manual_steps(words.unwrap_or_default())
            .with_alternative(self.tool_setting_changes_for(ToolAdjustment::LongerDrainTimeout))
            .with_each_as_alternative(evictions)
    }

    pub(in crate::search) fn aborted_drain_remedy(&self) -> Remedy {
        Remedy::default().with_alternative(self.tool_setting_changes_for(ToolAdjustment::StopOnDrainError))
    }

    pub(in crate::search) fn own_grace_remedy(&self, app: AppId) -> Remedy {
        let Some(limit) =
            self.scenario.tool_limit(app, &[Role::Grace]).filter(|limit| limit.time < self.app(app).grace)
        else {
            let tool = self.scenario.plan.strategy.name();
            let words = format!("finish within the time that {tool} gives a pod, or move the pods before the upgrade");
            return Remedy { words: words.clone(), manual_steps: words, ..self.longer_drain_remedy(app) };
        };
        let needed = self.app(app).finish_time();
        let mut changes = self.tool_setting_changes_for(ToolAdjustment::LongerGrace);
        if self.scenario.drain_limit(app).is_some_and(|limit| limit.time < needed) {
            changes.extend(self.tool_setting_changes_for(ToolAdjustment::LongerDrainTimeout));
        }
        let words = self.sigterm_fix(app).unwrap_or_else(|| limit.fix(needed));
        Remedy::with_only_manual_steps(words).with_alternative(changes)
    }

    /// The fix for a pod that outlasts the tool's limit only because it ignores SIGTERM.
    fn sigterm_fix(&self, app: AppId) -> Option<String> {
        self.app(app).ignoring_sigterm()?;
        let limit = self.scenario.time_to_stop(app).filter(|limit| *limit <= self.app(app).grace)?;
        let exec = "make the process exit on SIGTERM (a shell must start it with `exec`)";
        Some(format!("{exec}, or lower terminationGracePeriodSeconds below {limit}"))
    }

    /// A Job has no scale subresource, so only a whole number works in its PodDisruptionBudget.
    pub(in crate::search) fn job_remedy(&self, app: AppId) -> Remedy {
        let limit = self.scenario.drain_limit(app).filter(|limit| limit.time < self.app(app).finish_time());
        if let Some(ToolLimit { path, time, tool, role: Role::ProviderDeadline }) = &limit {
            let words = format!("upgrade after the Job: {tool} waits only {time} for a PodDisruptionBudget ({path})");
            return Remedy::with_only_manual_steps(words);
        }
        if self.pdbs(app).iter().any(|pdb| pdb.owner(&self.scenario.spec).is_none()) {
            return Remedy::default();
        }
        let pods = self.app(app).replicas;
        let summary = format!("a PodDisruptionBudget with minAvailable: {pods}");

        let mut changes = vec![self.workload_change(app, ManifestChange::Pdb(PdbChange::KeepAll(pods)), summary)];
        if limit.is_some() {
            changes.extend(self.tool_setting_changes_for(ToolAdjustment::LongerDrainTimeout));
        }
        Remedy::default().with_alternative(changes)
    }
}
