//! The cut-over of a scenario with a second cluster, and the input that its calculation cannot judge.

use crate::base::Collect;
use crate::scenario::caveats::gaps::Gap;
use crate::scenario::loading::load::Scenario;
use crate::scenario::workload::objects::ObjectName;
use crate::strategy::layers::cutover::{Cutover, is_shifted};
use crate::strategy::manual::second_cluster;
use crate::world::behaviour::preflight::PreflightRule;
use crate::world::ids::AppId;
use crate::world::spec::role::WorkloadRole;

/// Starts the ids of the gaps that only a second cluster has.
const GAP_PREFIX: &str = "cutover:";
const CLIENTS: &str = "clients";
const REMOVED_API: &str = "removed-api";
const SUBNETS: &str = "subnets";

impl Scenario {
    /// The schedule of the cut-over, with its rollback if there can be one. `None` for any other strategy.
    pub(crate) fn cutover(&self) -> Option<Cutover> {
        let forward = self.forward_cutover()?;
        let back = self.plan.rollback.and_then(|rollback| forward.clone().rolled_back(rollback.at, &self.spec));
        Some(back.unwrap_or(forward))
    }

    fn forward_cutover(&self) -> Option<Cutover> {
        self.plan.strategy.is_calculated().then(|| second_cluster::schedule(&self.plan.strategy.values))
    }

    pub(in crate::scenario) fn cutover_gaps(&self) -> Vec<Gap> {
        let mut gaps = self.data_gaps();
        gaps.extend(self.clients_gap());
        gaps.extend(self.removed_api_gap());
        gaps.extend(self.subnet_gap());
        gaps
    }

    fn data_gaps(&self) -> Vec<Gap> {
        let workloads =
            self.spec.apps.ids().filter(|app| self.has_data(*app)).map(|app| self.workload_object_name(app));
        let problems = self.origin.preflight.iter().filter(|problem| problem.rule.finds_data());
        let objects = workloads.chain(problems.map(|problem| &problem.object)).collect_set();
        let describe = |object: &ObjectName| {
            let message = format!("{object} has data, whose move to the second cluster is not simulated");
            let fix = "plan the migration of its data separately, or keep the data outside the cluster";
            Gap { objects: 1, ..gap(&object.qualified(), message, fix) }
        };
        objects.into_iter().map(describe).collect_vec()
    }

    fn has_data(&self, app: AppId) -> bool {
        let is_store = matches!(self.roles[app], Some(WorkloadRole::DataStore | WorkloadRole::QuorumMember));
        is_store || self.spec.apps[app].volume.is_some() || self.spec.operators.replicated_app_of(app).is_some()
    }

    fn clients_gap(&self) -> Option<Gap> {
        let mut groups = self.spec.groups.iter().peekable();
        groups.peek()?;
        let message = "all clients run in the cluster's own pods, so no traffic is shifted".to_owned();
        let fix =
            "give the workload that users reach some clients, with `from = \"outside\"` or `from = \"pool:NAME\"`";
        (!groups.any(is_shifted)).then(|| gap(CLIENTS, message, fix))
    }

    /// An upgrade in place keeps such objects, but a new cluster does not accept them.
    fn removed_api_gap(&self) -> Option<Gap> {
        let mut problems = self.preflight_at_target().map(|(_, problem)| problem);
        let problem = problems.find(|problem| problem.rule == PreflightRule::RemovedApi && !problem.accepted);
        let object = problem.map(|problem| &problem.object).or_else(|| self.caller_of_removed_api())?;
        let message = format!("{object} uses a removed API, so it cannot run on the second cluster");
        Some(gap(REMOVED_API, message, "update each object that has a warning about a removed API"))
    }

    fn caller_of_removed_api(&self) -> Option<&ObjectName> {
        let target = self.spec.control_plane.to;
        let mut apps = self.spec.apps.entries();
        let (app, _) = apps.find(|(_, app)| app.uses_apis.iter().any(|api| target.at_least(1, api.minor)))?;
        Some(self.workload_object_name(app))
    }

    fn subnet_gap(&self) -> Option<Gap> {
        self.spec.layout.subnets.first()?;
        let message = "the addresses that the second cluster takes from the subnets are not counted".to_owned();
        Some(gap(SUBNETS, message, "check that the subnets hold both clusters, or give the second one its own"))
    }
}

/// The ids of all gaps that a second cluster could have, if `objects` are the qualified names in the input.
pub(in crate::scenario) fn possible_ids<'a>(objects: impl Iterator<Item = &'a str>) -> impl Iterator<Item = String> {
    objects.chain([CLIENTS, REMOVED_API, SUBNETS]).map(|subject| format!("{GAP_PREFIX}{subject}"))
}

fn gap(subject: &str, message: String, fix: &str) -> Gap {
    Gap::new(format!("{GAP_PREFIX}{subject}"), message, fix)
}
