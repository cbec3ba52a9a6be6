//! The state in which a runbook's changes had left a workload when it was harmed. Its diagnosis refers to that state.

use std::borrow::Cow;
use std::sync::Arc;

use crate::base::{Collect, Span, Time, first_some};
use crate::scenario::loading::load::Scenario;
use crate::sim::result::workloads::{ObservedWorkloadProblems, ProblemsByWorkload, RevisedState};
use crate::sim::simulation::Simulation;
use crate::strategy::runbook::side_effects::WorkloadCommand;
use crate::world::ids::{AppId, PodId};
use crate::world::messages::fact::Fact;
use crate::world::spec::Spec;
use crate::world::spec::app::{AppSpec, WorkloadKind};

/// Harm that begins this soon after an object is created again is still due to its deletion. An estimate.
const REMOVAL_LAG: Span = Span::secs(2);

impl Simulation {
    pub(in crate::sim) fn workload_commands(&self) -> &[WorkloadCommand] {
        self.actors.runbook().map_or(&[], |runbook| runbook.workload_commands())
    }

    pub(in crate::sim) fn restarts_deployment(&self, command: &WorkloadCommand) -> bool {
        command.replicas.is_none() && self.world.spec().apps[command.app].kind == WorkloadKind::Deployment
    }
}

/// `None` if no command had changed anything by then.
pub(in crate::sim) fn state_at_harm(
    run: &Simulation,
    app: AppId,
    evidence: &ObservedWorkloadProblems,
) -> Option<RevisedState> {
    let store = run.world.store();
    let commands = run.workload_commands().iter().filter(|command| command.app == app).collect_vec();
    if store.revision_log().is_empty() && commands.is_empty() {
        return None;
    }
    let outage = evidence.unready.as_ref().map(|period| period.start_event);
    let first = first_some([outage, evidence.symptoms.first().map(|(_, first)| *first), evidence.pdb_violation]);
    let lasts_to_end = evidence.at_stop.is_held_by_pdb || evidence.ready_pods_if_unavailable.is_some();
    let first = first.filter(|_| !lasts_to_end);
    let at = first.map_or(Time::NEVER, |event| event.at);

    let mut state = RevisedState::unchanged(app);
    for &(index, since) in store.revision_log().iter().filter(|(_, since)| *since <= at) {
        state.revisions.push(index);
        for change in run.world.spec().revisions.steps[index].apps.iter().filter(|change| change.app == app) {
            if change.replicas.is_some() {
                state.replicas = change.replicas;
                state.scaled_at = Some(since);
            }
            let has_taken_effect = |is_back: &bool| !is_back || since + REMOVAL_LAG <= at;
            state.is_deleted = change.exists.filter(has_taken_effect).map_or(state.is_deleted, |exists| !exists);
            state.is_unselected = change.is_selected.filter(has_taken_effect).map_or(state.is_unselected, |it| !it);
            if let Some((_, template)) = change.template {
                state.template = template;
                state.rolled_out_at = Some(since);
            }
        }
    }
    for command in commands.iter().filter(|command| command.at <= at) {
        if command.replicas.is_some() && Some(command.at) > state.scaled_at {
            state.replicas = command.replicas;
            state.scaled_at = Some(command.at);
        } else if run.restarts_deployment(command) {
            state.rolled_out_at = state.rolled_out_at.max(Some(command.at));
        }
    }
    state.is_scaled_down = state.replicas.is_some_and(|count| count < run.world.spec().apps[app].replicas);
    state.stays_removed = !store.exists(app) || store.is_selected(app) == Some(false);
    if let Some(pod) = first.and_then(|event| failing_pod(event.fact)).filter(|pod| store.pods().app(*pod) == app) {
        state.template = store.pods().template(pod);
    }
    state.is_outdated = state.template != store.newest_template(app);
    Some(state)
}

fn failing_pod(fact: Fact) -> Option<PodId> {
    let (Fact::ExposureBegan { pod, .. } | Fact::Exposed { pod, .. } | Fact::RequestsLost { pod, .. }) = fact else {
        return None;
    };
    pod
}

impl Scenario {
    /// The scenario with each harmed workload as it was then. It serves to explain a run, and cannot be run itself.
    pub(crate) fn as_harmed(&self, problems: &ProblemsByWorkload) -> Cow<'_, Scenario> {
        let mut harmed = Cow::Borrowed(self);
        for (app, state) in problems.iter().filter_map(|(app, evidence)| Some((*app, evidence.revised.as_ref()?))) {
            let steps = state.revisions.iter().map(|index| &self.spec.revisions.steps[*index]).collect_vec();
            let spec = Arc::make_mut(&mut harmed.to_mut().spec);
            adopt_template(app, state, spec);
            for change in steps.iter().flat_map(|step| &step.apps).filter(|change| change.app == app) {
                spec.apps[app].rollout = change.rollout.unwrap_or(spec.apps[app].rollout);
                if let Some(jobs) = &change.pdb_jobs {
                    spec.apps[app].pdb_jobs.clone_from(jobs);
                }
            }
            for budget in steps.iter().flat_map(|step| &step.budgets) {
                let selects = budget.apps.contains(&app);
                spec.budgets.retain(|old| old.name != budget.name || !selects && !old.apps.contains(&app));
                spec.budgets.extend(selects.then(|| budget.clone()));
            }
        }
        harmed
    }
}

/// Gives a workload the pod settings of its template, and keeps those of its Deployment and Service.
fn adopt_template(app: AppId, state: &RevisedState, spec: &mut Spec) {
    let own = spec.apps[app].clone();
    spec.apps[app] = AppSpec {
        name: own.name,
        replicas: state.replicas.filter(|count| *count > 0).unwrap_or(own.replicas),
        rollout: own.rollout,
        restart_at: state.rolled_out_at.map(|at| at.since(Time::ZERO)).or(own.restart_at),
        hpa: own.hpa,
        volume: own.volume,
        task_time: own.task_time,
        runs_once: own.runs_once,
        states_sigterm: own.states_sigterm,
        pdb_jobs: own.pdb_jobs,
        service: own.service,
        publishes_unready: own.publishes_unready,
        is_node_local: own.is_node_local,
        also_selects: own.also_selects,
        selected_by: own.selected_by,
        balancer: own.balancer,
        announcement: own.announcement,
        router: own.router,
        ..spec.apps[state.template].clone()
    };
}
