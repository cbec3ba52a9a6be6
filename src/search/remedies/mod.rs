//! Builds the scenario changes that the rules name as their remedies. `run`, `advise` and `prove` test them by
//! simulation. Without a test, only the values that follow from the cause are printed, and otherwise words.
//!
//! Fixes follow standard practice rather than what merely passes the simulation. For example, a single replica gets a
//! second replica, although a long enough preStop sleep would often outlast the start of its replacement.

pub(crate) mod change;
mod cluster;
mod containers;
mod gaps;
mod hosts;
mod network;
mod operators;
pub(crate) mod pace;
mod pause;
mod quorum;
mod redundancy;
pub(crate) mod scenario_index;
pub(crate) mod setting;
mod subnet;
mod tasks;
mod tolerance;
mod tool;
mod workload;
pub(crate) mod workload_change;

use crate::base::Collect;
use crate::base::words::format_duration;
use crate::base::words::listed;
use crate::sim::result::findings::ACCEPT_OUTAGE_ADVICE;
use crate::strategy::entry::descriptor::Role;
use crate::world::behaviour::preflight::PreflightRule;
use crate::world::ids::AppId;
use crate::world::spec::app::PodController;
use crate::world::spec::app::slowest;
use change::SettingChange;
use scenario_index::ScenarioIndex;
use tool::ToolAdjustment;

pub(super) const BARE_POD_FIX: &str = "run the pod in a Deployment, or delete it before the upgrade";

/// The scenario changes and manual steps that fix the root cause of a finding.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Remedy {
    /// The changes that are standard practice, and so are worth applying even where one simulation does not need them.
    pub(super) best_practices: Vec<SettingChange>,
    /// Alternative sets of scenario changes to try, in order, if the problem remains. One is kept only if it helps.
    pub(super) alternatives: Vec<Vec<SettingChange>>,
    /// What the user should do if no scenario change fixes the problem. In lower case, because it follows `fix:`.
    /// If a remedy leaves it empty, `words` is used.
    pub(crate) manual_steps: String,
    /// What the changes are meant to achieve, without their values. If empty, the rule's usual fix is used.
    pub(crate) words: String,
    /// The best practices that remove all causes of the problem by themselves, and so need no test.
    pub(super) derived: Vec<SettingChange>,
}

impl Remedy {
    pub(super) fn with_best_practice_changes(mut self, changes: impl IntoIterator<Item = SettingChange>) -> Remedy {
        for change in changes {
            if !self.best_practices.iter().any(|known| known.setting == change.setting && known.path() == change.path())
            {
                self.best_practices.push(change);
            }
        }
        self
    }

    /// Adds one alternative fix to try, which consists of all these changes.
    pub(super) fn with_alternative(mut self, changes: impl IntoIterator<Item = SettingChange>) -> Remedy {
        let changes = changes.into_iter().collect_vec();
        self.alternatives.extend(Some(changes).filter(|changes| !changes.is_empty()));
        self
    }

    /// Adds each change as an alternative of its own, except that a tool's setting changes in all node pools at once.
    pub(super) fn with_each_as_alternative(self, changes: impl IntoIterator<Item = SettingChange>) -> Remedy {
        let mut groups: Vec<Vec<SettingChange>> = Vec::new();
        for change in changes {
            let is_same = |other: &SettingChange| other.tool_key().is_some() && other.tool_key() == change.tool_key();
            match groups.iter_mut().find(|group| is_same(&group[0])) {
                Some(group) => group.push(change),
                None => groups.push(vec![change]),
            }
        }
        groups.into_iter().fold(self, Remedy::with_alternative)
    }

    pub(super) fn with_only_manual_steps(text: impl Into<String>) -> Remedy {
        let text = text.into();
        Remedy { words: text.clone(), manual_steps: text, ..Remedy::default() }
    }

    /// Starts a remedy with what to do if its changes fail.
    pub(crate) fn or_else(text: impl Into<String>) -> Remedy {
        Remedy { manual_steps: text.into(), ..Remedy::default() }
    }

    pub(super) fn in_words(self, words: impl Into<String>) -> Remedy {
        Remedy { words: words.into(), ..self }
    }

    pub(super) fn without_pdb(mut self) -> Remedy {
        self.best_practices.retain(|change| !change.is_of_pdb());
        self.alternatives.retain(|changes| !changes.iter().any(SettingChange::is_of_pdb));
        if self.derived.iter().any(SettingChange::is_of_pdb) {
            self.derived.clear();
        }
        self
    }

    /// For a workload whose Ready pods no PodDisruptionBudget protects. A probe makes new pods Ready later, so the
    /// drains may then evict the last Ready one. The PDB that prevents this needs a test, because it can block them.
    pub(super) fn without_lone_probe(mut self) -> Remedy {
        if self.derived.iter().any(|change| setting::PROBE_SETTINGS.contains(&change.setting)) {
            self.derived.clear();
            if self.best_practices.iter().any(SettingChange::is_of_pdb) {
                self.words += ", together with a PodDisruptionBudget that allows one eviction at a time";
            }
        }
        self
    }

    /// Adds the remedy for another cause of the same problem.
    pub(super) fn merge(mut self, more: Remedy) -> Remedy {
        if self.derived.is_empty() || more.derived.is_empty() {
            self.derived.clear();
        } else {
            let is_new = |change: &SettingChange| self.derived.iter().all(|known| known.path() != change.path());
            let new = more.derived.into_iter().filter(is_new).collect_vec();
            self.derived.extend(new);
        }
        let all = self.with_best_practice_changes(more.best_practices);
        more.alternatives.into_iter().fold(all, Remedy::with_alternative)
    }

    pub(crate) fn changes(&self) -> impl Iterator<Item = &SettingChange> {
        self.best_practices.iter().chain(self.alternatives.iter().flatten())
    }

    /// The fix to print without a test, with no final full stop.
    pub(crate) fn summary(&self) -> String {
        if self.derived.is_empty() { self.words.clone() } else { summarize_changes(&self.derived) }
    }

    /// The changes of the first fix to try. Empty if there are only manual steps.
    pub(crate) fn first_changes(&self) -> &[SettingChange] {
        let first = Some(&self.best_practices).filter(|changes| !changes.is_empty()).or(self.alternatives.first());
        first.map_or(&[], Vec::as_slice)
    }
}

/// Lists the suggested changes as a phrase for use in a sentence.
pub(crate) fn summarize_changes<'c>(changes: impl IntoIterator<Item = &'c SettingChange>) -> String {
    let summaries = changes.into_iter().map(|change| change.summary.as_str());
    listed(&summaries.filter(|summary| !summary.is_empty()).collect_vec())
}

impl ScenarioIndex<'_> {
    pub(super) fn empty_dir_remedy(&self) -> Remedy {
        // The setting applies to every pod, so one database rules it out for all workloads.
        if let Some(loss) =
            self.scenario.origin.preflight.iter().find(|it| it.rule == PreflightRule::DataLoss && !it.accepted)
        {
            let name = loss.object.qualified();
            return Remedy::with_only_manual_steps(format!(
                "move the data of {name} to a persistent volume first, because --delete-emptydir-data erases it"
            ));
        }
        Remedy::default().with_best_practice_changes(self.tool_setting_changes_for(ToolAdjustment::EmptyDir))
    }

    fn protections(&self, app: AppId) -> Remedy {
        Remedy::default().with_best_practice_changes(self.missing_best_practices(app))
    }

    pub(super) fn single_replica_remedy(&self, app: AppId) -> Remedy {
        match self.is_stuck_below(app, 2) {
            true => self.cannot_scale_remedy(app, ACCEPT_OUTAGE_ADVICE),
            false => self.protections(app),
        }
    }

    /// If no other pod can serve meanwhile, a probe may only turn the errors of a starting pod into a longer outage.
    /// It is then advised only if a test shows that it helps.
    pub(super) fn readiness_remedy(&self, app: AppId) -> Remedy {
        let probes = self.readiness_probe_changes(app);
        if self.can_have_two_pods(app) {
            return self.protections(app).with_best_practice_changes(probes);
        }
        let words = "add a readiness probe, with a preStop sleep that outlasts the start of the new pod";
        self.cannot_scale_remedy(app, ACCEPT_OUTAGE_ADVICE).in_words(words).with_alternative(probes)
    }

    pub(super) fn overload_remedy(&self, app: AppId) -> Remedy {
        self.protections(app)
            .with_alternative(self.one_more_replica_changes(app))
            .with_each_as_alternative(self.tool_setting_changes_for(ToolAdjustment::OneWorkerAtATime))
    }

    pub(super) fn unschedulable_pods_remedy(&self, app: AppId) -> Remedy {
        if self.scenario.spec.layout.requires_old_pool_name(&self.scenario.spec, app) {
            return Remedy::with_only_manual_steps(
                "select nodes by a label of your own: the new node pool has another name than the pods require",
            );
        }
        Remedy::default()
            .with_each_as_alternative(self.tool_setting_changes_for(ToolAdjustment::Surge))
            .with_alternative(self.taints_policy_change(app))
            .with_each_as_alternative(self.tool_setting_changes_for(ToolAdjustment::OneWorkerAtATime))
            .with_alternative(self.grow_node_pool_change(Some(app)))
    }

    pub(super) fn colocated_pods_remedy(&self, app: AppId) -> Remedy {
        Remedy::default()
            .with_best_practice_changes(self.node_spread_change(app))
            .with_best_practice_changes(self.missing_best_practices(app))
    }

    /// Slows the workload's own node pools first, so that the others keep their pace.
    pub(super) fn drain_queue_remedy(&self, app: AppId) -> Remedy {
        let scenario = self.scenario;
        let hosts = |pool| scenario.spec.layout.node_group_allows_workload(&scenario.spec, app, Some(pool));
        let paces = self.paces().into_iter().filter(|pace| pace.pool.is_some()).collect_vec();
        let has_other_pools = paces.iter().any(|pace| !pace.pool.is_some_and(hosts));
        let own = paces.iter().filter(|pace| has_other_pools && pace.value > 1 && pace.pool.is_some_and(hosts));
        Remedy::default()
            .with_each_as_alternative(own.map(|pace| pace.change(1)))
            .with_each_as_alternative(self.tool_setting_changes_for(ToolAdjustment::OneWorkerAtATime))
            .with_each_as_alternative(self.tool_setting_changes_for(ToolAdjustment::LongerDrainTimeout))
    }

    pub(super) fn drain_timeout_remedy(&self, app: AppId) -> Remedy {
        Remedy::default()
            .with_each_as_alternative(self.tool_setting_changes_for(ToolAdjustment::LongerDrainTimeout))
            .with_alternative(self.node_spread_change(app))
    }

    pub(super) fn bypassed_pdb_remedy(&self, app: AppId) -> Remedy {
        let slow_start = self.slow_start_fix(app);
        let words = match self.app(app).controller {
            PodController::Job => "upgrade after the Job has finished, because it may not replace an evicted pod",
            PodController::Unmanaged => BARE_POD_FIX,
            PodController::Controller if self.evicts_until_deadline() => slow_start.as_deref().unwrap_or(
                "give replacement pods the capacity to become Ready before the drain reaches its time limit",
            ),
            PodController::Controller => "",
        };
        Remedy::with_only_manual_steps(words)
            .with_each_as_alternative(self.tool_setting_changes_for(ToolAdjustment::UseEvictionApi))
            .with_each_as_alternative(self.tool_setting_changes_for(ToolAdjustment::LongerDrainTimeout))
            .with_each_as_alternative(self.tool_setting_changes_for(ToolAdjustment::Surge))
            .with_each_as_alternative(self.tool_setting_changes_for(ToolAdjustment::OneWorkerAtATime))
            .with_alternative(self.grow_node_pool_change(Some(app)))
    }

    /// The fix if a replacement pod can take longer to start than a drain waits for it.
    fn slow_start_fix(&self, app: AppId) -> Option<String> {
        let start_up = slowest(&self.app(app).start_up);
        let limit = self.scenario.drain_limit(app).filter(|limit| limit.time < start_up)?;
        let [start_up, waited] = [start_up, limit.time].map(|time| format_duration(time.as_secs_f64()));
        let path = limit.path;
        Some(format!("shorten the start-up of {start_up}, or move the pods first: a drain waits {waited} ({path})"))
    }

    /// Whether the tool uses the Eviction API, but gives a drain only so much time.
    fn evicts_until_deadline(&self) -> bool {
        let mut roles = self.scenario.plan.strategy.descriptor().roles.iter();
        roles.any(|(role, _)| matches!(role, Role::DrainDeadline | Role::ProviderDeadline))
            && self.tool_setting_changes_for(ToolAdjustment::UseEvictionApi).is_empty()
    }

    pub(super) fn stale_status_remedy(&self) -> Remedy {
        if !self.scenario.plan.strategy.descriptor().overlaps_control_plane {
            return Remedy::default();
        }
        Remedy::with_only_manual_steps(
            "drain workers only after the control plane is upgraded, because no status is updated while \
             kube-controller-manager changes leader",
        )
    }

    pub(super) fn overridden_drain_remedy(&self, app: AppId) -> Remedy {
        Remedy::default()
            .with_each_as_alternative(self.tool_setting_changes_for(ToolAdjustment::LongerDrainTimeout))
            .with_alternative(self.grow_node_pool_change(Some(app)))
    }

    pub(super) fn preemption_remedy(&self, app: AppId) -> Remedy {
        Remedy::default()
            .with_each_as_alternative(self.tool_setting_changes_for(ToolAdjustment::Surge))
            .with_each_as_alternative(self.tool_setting_changes_for(ToolAdjustment::OneWorkerAtATime))
            .with_alternative(self.grow_node_pool_change(Some(app)))
    }

    pub(super) fn undrained_node_remedy(&self) -> Remedy {
        if let Some(fix) = self.fix_for_skipped_pods() {
            return Remedy::with_only_manual_steps(fix);
        }
        Remedy::default()
            .with_each_as_alternative(self.tool_setting_changes_for(ToolAdjustment::UseEvictionApi))
            .with_each_as_alternative(self.tool_setting_changes_for(ToolAdjustment::LongerDrainTimeout))
    }

    /// Whether DaemonSet pods, which no drain evicts, count towards the workload's PodDisruptionBudget.
    pub(super) fn shares_pdb_with_daemons(&self, app: AppId) -> bool {
        self.pdbs(app).iter().flat_map(|budget| &budget.apps).any(|other| self.app(*other).is_daemon())
    }

    pub(super) fn missing_pdb_remedy(&self, app: AppId) -> Remedy {
        if self.shares_pdb_with_daemons(app) {
            return Remedy::with_only_manual_steps("narrow the PodDisruptionBudget's selector to this workload's pods");
        }
        // Only a PDB with an integer minAvailable can protect pods without a scale subresource, such as bare pods.
        if self.app(app).controller != PodController::Controller {
            let least = self.app(app).replicas.saturating_sub(1);
            return Remedy::with_only_manual_steps(format!("add a PodDisruptionBudget with minAvailable: {least}"));
        }
        let words = match self.pdbs(app) {
            [] => "add a PodDisruptionBudget that allows one eviction at a time",
            [_, ..] => "make the PodDisruptionBudget allow only one eviction at a time",
        };
        self.keep_one_pod_ready_remedy(app).in_words(words)
    }

    pub(super) fn keep_one_pod_ready_remedy(&self, app: AppId) -> Remedy {
        self.protections(app)
            .with_best_practice_changes(self.redundancy_changes(app))
            .with_each_as_alternative(self.standalone_pdb_changes(app))
            .with_each_as_alternative(self.tool_setting_changes_for(ToolAdjustment::OneWorkerAtATime))
    }
}
