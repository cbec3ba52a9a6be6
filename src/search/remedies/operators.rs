//! Suggested fixes for replicated applications, such as databases. For a workload that an operator manages, it keeps
//! only the fixes that can be made through the operator's custom resource.

use super::Remedy;
use super::change::SettingChange;
use super::scenario_index::ScenarioIndex;
use super::setting;
use super::tool::ToolAdjustment;
use super::workload::seconds_rounded_up;
use super::workload_change::{ManifestChange, ProgramChange};
use crate::base::{Collect, Span};
use crate::world::ids::AppId;
use crate::world::spec::operators::{
    CustomResource, LeaderSwitchover, OperatorPdbPolicy, PodsSelectedByService, ReplicatedApp,
    VolumeReplicaDrainPolicy, worst_case,
};

/// A suggested delay, such as a readiness probe's initial delay, is this many times the simulated duration of a
/// replica's catch-up or a leader change. The real duration is not known exactly. An estimate.
const SUGGESTED_DELAY_SAFETY_FACTOR: u64 = 2;
/// The shortest delay, in seconds, to suggest as a wait for a replica's catch-up or a leader change. An estimate that
/// covers pod start-up and endpoint updates.
const MIN_SUGGESTED_DELAY_S: u64 = 30;
/// The minimum number of voters or data copies that leaves a majority when one is down.
const MIN_REPLICATED_APP_MEMBERS: u32 = 3;

/// A delay that safely outlasts `time`, in seconds and rounded up to a multiple of 10.
fn safe_delay_secs(time: Span) -> u64 {
    (seconds_rounded_up(time) * SUGGESTED_DELAY_SAFETY_FACTOR).max(MIN_SUGGESTED_DELAY_S).next_multiple_of(10)
}

impl<'p> ScenarioIndex<'p> {
    pub(crate) fn replicated_application(&self, app: AppId) -> Option<&'p ReplicatedApp> {
        self.scenario.spec.operators.replicated_app_of(app)
    }

    /// The custom resource that configures a workload, if an operator manages it.
    fn managing_custom_resource(&self, app: AppId) -> Option<&'p CustomResource> {
        self.scenario.spec.operators.resources.get(&app)
    }

    /// Whether an operator limits the workload's evictions with PodDisruptionBudgets of its own.
    pub(crate) fn has_operator_pdb(&self, app: AppId) -> bool {
        self.scenario.spec.operators.pdb_policy_of(app) != OperatorPdbPolicy::None
    }

    /// Whether scaling up the workload adds a failover candidate: it is a replicated application with a leader, and an
    /// operator manages its replicas.
    pub(super) fn operator_can_add_standby(&self, app: AppId) -> bool {
        let resource = self.managing_custom_resource(app);
        let is_managed = resource.map_or(self.has_operator_pdb(app), |it| it.fields.contains_key("replicas"));
        is_managed && self.replicated_application(app).is_some_and(|application| application.leader.is_some())
    }

    /// Whether the way a pod stops makes no difference to clients, because they retry or use only the leader.
    pub(crate) fn clients_tolerate_shutdown(&self, app: AppId) -> bool {
        self.replicated_application(app).is_some_and(|it| {
            !it.client_retry_period.is_zero() || it.roles_selected_by_service() == PodsSelectedByService::Leader
        })
    }

    pub(crate) fn protected_leader_remedy(&self, app: AppId, application: &ReplicatedApp) -> Remedy {
        let standby = self.workload_change(app, ManifestChange::Replicas(2), "2 replicas");
        let summary = "no PodDisruptionBudget from the operator, at the price of an outage";
        let no_pdb = self.workload_change(application.app, ProgramChange::NoOperatorPdb, summary);
        Remedy::default()
            .with_best_practice_changes((self.app(app).replicas < 2).then_some(standby))
            .with_alternative([no_pdb])
    }

    pub(crate) fn skipped_leader_remedy(&self) -> Remedy {
        Remedy::default().with_alternative(self.node_deadline_changes())
    }

    pub(crate) fn waiting_operator_remedy(&self, app: AppId) -> Remedy {
        if self.scenario.spec.layout.unready_pod(app).is_some() {
            return Remedy::with_only_manual_steps("repair or replace that member first");
        }
        Remedy::default()
            .with_each_as_alternative(self.tool_setting_changes_for(ToolAdjustment::LongerDrainTimeout))
            .with_each_as_alternative(self.tool_setting_changes_for(ToolAdjustment::OneWorkerAtATime))
    }

    pub(crate) fn catch_up_remedy(&self, application: &ReplicatedApp) -> Remedy {
        let delays = application.members.iter().map(|app| self.readiness_delay_change(*app, application));
        Remedy::default()
            .with_best_practice_changes(delays)
            .with_best_practice_changes(self.unprotected_quorum_remedy(application).best_practices)
    }

    /// Whether the custom resource has turned off a PodDisruptionBudget that would wait for members to be in sync.
    pub(crate) fn lacks_sync_pdb(&self, application: &ReplicatedApp) -> bool {
        let optional = self.managing_custom_resource(application.app).and_then(|resource| resource.optional_pdb);
        application.pdb == OperatorPdbPolicy::None && optional == Some("until-in-sync")
    }

    /// Another PodDisruptionBudget beside the operator's would block every eviction, and no change deletes one.
    pub(crate) fn operator_pdb_remedy(&self, application: &ReplicatedApp) -> Remedy {
        let app = application.app;
        let pdbs = application.workloads().flat_map(|member| self.pdbs(member));
        let others = pdbs.map(|pdb| self.scenario.pdb_name(pdb).to_owned()).collect_set();
        if others.is_empty() {
            return Remedy::default().with_best_practice_changes(self.inline_pdb_change(app, None));
        }
        let resource = self.managing_custom_resource(app);
        let field = resource.and_then(|it| it.fields.get("operator.optional_pdb"));
        let Some(field) = field else { return Remedy::default() };
        let others = Vec::from_iter(others).join(" and ");
        Remedy::with_only_manual_steps(format!(
            "replace PodDisruptionBudget {others} with the operator's own ({field}), which waits for the members"
        ))
    }

    pub(crate) fn leader_change_remedy(&self, application: &ReplicatedApp) -> Remedy {
        Remedy::default()
            .with_best_practice_changes(self.switchover_hook_change(application))
            .with_best_practice_changes(self.restored_pdb_change(application.app))
            .with_alternative(self.longer_client_retry_change(application))
    }

    fn switchover_hook_change(&self, application: &ReplicatedApp) -> Option<SettingChange> {
        let leader = application.leader.as_ref()?;
        let summary = format!("a preStop hook that runs `{}` on the leader", leader.switchover_hook);
        (leader.switchover == LeaderSwitchover::Never && !leader.switchover_hook.is_empty())
            .then(|| self.workload_change(application.app, ProgramChange::SwitchoverOnStop, summary))
    }

    pub(crate) fn last_volume_copy_remedy(&self, application: &ReplicatedApp) -> Remedy {
        let (app, copies) = (application.app, application.data_copy_count(&self.scenario.spec));
        let summary = format!("{MIN_REPLICATED_APP_MEMBERS} copies of each volume");
        let more = self.workload_change(app, ProgramChange::DataCopies(MIN_REPLICATED_APP_MEMBERS), summary);
        let summary = "moving only the last copy off a node";
        let moves = self.workload_change(app, ProgramChange::MoveLastCopy, summary);
        let already_moves = application.pdb == OperatorPdbPolicy::PerNode(VolumeReplicaDrainPolicy::Move);
        Remedy::default()
            .with_best_practice_changes((copies < 2).then_some(more))
            .with_alternative((!already_moves).then_some(moves))
            .with_each_as_alternative(self.tool_setting_changes_for(ToolAdjustment::OneWorkerAtATime))
            .with_each_as_alternative(self.tool_setting_changes_for(ToolAdjustment::LongerDrainTimeout))
    }

    pub(crate) fn small_quorum_remedy(&self, application: &ReplicatedApp) -> Remedy {
        let spec = &self.scenario.spec;
        let copies = (application.min_in_sync + 1).max(MIN_REPLICATED_APP_MEMBERS);
        let lacks_copies = application.max_out_of_sync(spec) == Some(0) || application.node_storage.is_some();
        Remedy::default()
            .with_best_practice_changes(self.copies_change(application, copies).filter(|_| lacks_copies))
            .with_best_practice_changes(self.members_change(&application.members, copies).filter(|_| lacks_copies))
            .with_best_practice_changes(self.members_change(&application.voters, MIN_REPLICATED_APP_MEMBERS))
    }

    /// Raises the replication factor to `copies`, if the application has a lower one.
    pub(super) fn copies_change(&self, application: &ReplicatedApp, copies: u32) -> Option<SettingChange> {
        application.replication_factor.filter(|old| *old < copies)?;
        let summary = format!("{copies} copies of the data");
        Some(self.workload_change(application.app, ProgramChange::DataCopies(copies), summary))
    }

    /// Raises the one workload in `workloads` to this many members, if it has fewer and can grow.
    pub(super) fn members_change(&self, workloads: &[AppId], members: u32) -> Option<SettingChange> {
        let [app] = *workloads else { return None };
        let spec = Some(self.app(app)).filter(|spec| spec.replicas < members && !spec.is_daemon())?;
        // Without an operator, a new pod does not join the quorum by itself. A single pod may have no cluster.
        let summary = match self.managing_custom_resource(app) {
            Some(_) => format!("{members} replicas"),
            None if spec.is_stateful() && spec.replicas > 1 => {
                format!("{members} replicas (add each new member to the application's cluster)")
            }
            None => return None,
        };
        Some(self.workload_change(app, ManifestChange::Replicas(members), summary))
    }

    pub(crate) fn unprotected_quorum_remedy(&self, application: &ReplicatedApp) -> Remedy {
        let app = application.app;
        let allows_several = self.pdbs(app).iter().all(|pdb| self.scenario.evictions_allowed(pdb) > 1);
        let own = match *self.pdbs(app) {
            [] if application.workloads().count() == 1 => self.inline_pdb_change(app, None),
            [own] if self.is_inline_pdb(app, own) => self.inline_pdb_change(app, Some(own)),
            _ => None,
        };
        Remedy::default()
            .with_best_practice_changes(own.filter(|_| allows_several && !self.app(app).is_daemon()))
            .with_best_practice_changes(self.standalone_pdb_changes(app))
            .with_each_as_alternative(self.tool_setting_changes_for(ToolAdjustment::OneWorkerAtATime))
    }

    fn readiness_delay_change(&self, app: AppId, application: &ReplicatedApp) -> SettingChange {
        let spec = self.app(app);
        let catch_up = worst_case(&application.catch_up_time);
        let seconds = safe_delay_secs(catch_up + worst_case(&spec.start_up));
        let summary = format!("a readiness delay of {seconds} s, longer than the catch-up");
        let change = match spec.readiness {
            Some(_) => ManifestChange::ReadinessDelay(seconds),
            None => ManifestChange::ReadinessProbe(Some(seconds)),
        };
        self.workload_change(app, change, summary)
    }

    fn longer_client_retry_change(&self, application: &ReplicatedApp) -> Option<SettingChange> {
        let leader = application.leader.as_ref()?;
        let switchover = worst_case(&leader.switchover_time);
        let seconds = safe_delay_secs(switchover.max(worst_case(&leader.failover_time)));
        let summary = format!("clients that retry for {seconds} s (a change to the applications that call it)");
        (application.client_retry_period < Span::secs(seconds))
            .then(|| self.workload_change(application.app, ProgramChange::ClientRetry(seconds), summary))
    }

    /// The steps for the workload `app`, which serves a webhook that denies evictions. They are not tested, because
    /// the pods then need another protection.
    pub(crate) fn denied_eviction_remedy(&self, app: AppId) -> Remedy {
        let hooks = self.scenario.spec.operators.eviction_hooks.iter();
        let mut own = hooks.filter(|hook| self.scenario.spec.webhooks[hook.webhook].app == app);
        let Some(hook) = own.find(|hook| !hook.admit_setting.is_empty()) else { return Remedy::default() };
        let steps = format!("set {}, or use an upgrade tool that retries a denied eviction", hook.admit_setting);
        Remedy::with_only_manual_steps(steps)
    }

    /// If an operator manages the workload `app`, drops the suggested changes that the operator would undo or that
    /// would clash with its PodDisruptionBudgets. The remaining changes are reworded to name the custom resource field
    /// to edit.
    pub(crate) fn adapt_to_operator(&self, app: AppId, remedy: Remedy) -> Remedy {
        if self.managing_custom_resource(app).is_none() && !self.has_operator_pdb(app) {
            return remedy;
        }
        let restrict = |changes: Vec<SettingChange>| -> Vec<SettingChange> {
            changes.into_iter().filter_map(|change| self.to_custom_resource_change(app, change)).collect_vec()
        };
        let redirect = |text: String| match self.managing_custom_resource(app) {
            Some(resource) if !text.ends_with(crate::sim::result::findings::ACCEPT_OUTAGE_ADVICE) => {
                format!(
                    "{text}. Configure the workload through {}, because its operator undoes other edits",
                    resource.name
                )
            }
            Some(_) | None => text,
        };
        let restricted = Remedy::or_else(redirect(remedy.manual_steps))
            .in_words(redirect(remedy.words))
            .with_best_practice_changes(restrict(remedy.best_practices));
        remedy.alternatives.into_iter().map(restrict).fold(restricted, Remedy::with_alternative)
    }

    /// Turns the operator's own PodDisruptionBudgets back on.
    fn restored_pdb_change(&self, app: AppId) -> Option<SettingChange> {
        let resource = self.managing_custom_resource(app)?;
        let field = resource.describe_field(resource.fields.get("operator.optional_pdb")?);
        let summary = format!("the operator's PodDisruptionBudgets ({field})");
        let change = ProgramChange::OperatorPdb(resource.optional_pdb?.to_string());
        Some(self.workload_change(app, change, "").through_operator(summary))
    }

    fn to_custom_resource_change(&self, app: AppId, change: SettingChange) -> Option<SettingChange> {
        let is_pdb = [setting::PDB_SETTING, setting::STANDALONE_PDB_SETTING].contains(&change.setting);
        if is_pdb && self.has_operator_pdb(app) {
            return None;
        }
        if let Some(restored) = self.restored_pdb_change(app).filter(|_| is_pdb) {
            return Some(restored);
        }
        let mut peers = self.replicated_application(app).into_iter().flat_map(ReplicatedApp::workloads);
        let changed = peers.find(|peer| change.workload() == Some(&self.app(*peer).name)).unwrap_or(app);
        let is_own = is_pdb || change.workload().is_some() && change.setting != setting::CLIENT_RETRY_SETTING;
        let Some(resource) = self.managing_custom_resource(changed).filter(|_| is_own) else { return Some(change) };
        let field = resource.fields.get(if is_pdb { setting::PDB_SETTING.key } else { change.setting.key })?;
        let summary = format!("{} ({})", change.summary, resource.describe_field(field));
        Some(change.through_operator(summary))
    }
}
