//! Injects pod faults into several workloads in one run, if their effects cannot meet.
//!
//! A shared run can only show that a fault is harmless. Any other fault is simulated again alone, so every reported
//! violation comes from a run with one fault.

use super::forks::{PausedRunAndFaultToInject, SingleFaultSearchContext};
use super::simulator::FaultedRunSimulator;
use crate::base::{Collect, IdSet, IdVec};
use crate::fault::target::FaultTarget;
use crate::observe::invariants;
use crate::scenario::loading::load::Scenario;
use crate::search::options::ENUMERATED_SEED;
use crate::search::runs::batch::{RunSummaryResult, SearchFailure};
use crate::search::runs::tally::RunSummary;
use crate::sim::result::outcome::{Outcome, Verdict};
use crate::world::ids::AppId;
use crate::world::spec::traffic::ClientPlacement;

/// The most faults in one run. More would mostly compete for the scheduler and the API. An estimate.
const MAX_SHARED_FAULTS: usize = 16;

/// Which workloads can have their faults in the same run.
pub(super) struct Sharing {
    /// The workloads that each one calls, is called by, or shares a PodDisruptionBudget with, and itself.
    linked: IdVec<AppId, IdSet<AppId>>,
    /// The workloads that others depend on without calling them, such as proxies and webhooks.
    solitary: IdSet<AppId>,
}

impl Sharing {
    pub(super) fn new(scenario: &Scenario) -> Sharing {
        let spec = &scenario.spec;
        let mut linked: IdVec<AppId, IdSet<AppId>> = spec.apps.ids().map(|_| IdSet::default()).collect();
        let mut link = |apps: &[AppId]| {
            apps.iter().for_each(|one| apps.iter().for_each(|other| linked[*one].set_membership(*other, true)));
        };
        spec.apps.ids().for_each(|app| link(&[app]));
        spec.budgets.iter().for_each(|budget| link(&budget.apps));
        for group in spec.groups.iter() {
            if let ClientPlacement::App(caller) = group.place {
                link(&[caller, group.app]);
            }
        }
        let node_agents = spec.apps.entries().filter(|(_, app)| app.is_kube_proxy || app.is_cni).map(|(id, _)| id);
        let proxies = spec.groups.iter().filter_map(|group| group.via);
        let webhooks = spec.webhooks.iter().map(|webhook| webhook.app);
        let needed = spec.needs.all().iter().map(|need| need.target);
        let servers = spec.network.dns_apps.iter().copied().chain(needed);
        let mut solitary = IdSet::default();
        for app in node_agents.chain(proxies).chain(webhooks).chain(servers) {
            solitary.set_membership(app, true);
        }
        Sharing { linked, solitary }
    }

    /// The workload that a fault on `target` hits, if that fault can share a run.
    fn workload(&self, target: FaultTarget) -> Option<AppId> {
        let FaultTarget::Pod { app, .. } = target else { return None };
        (!self.solitary.contains(app)).then_some(app)
    }
}

/// Splits `injections` into the sets that each run together, as indices. A set has one time and one kind of fault.
/// The injections of one time must be adjacent.
pub(super) fn pack(
    context: &SingleFaultSearchContext<'_>,
    injections: &[PausedRunAndFaultToInject<'_>],
    may_share: bool,
) -> Vec<Vec<usize>> {
    let fault_of = |index: usize| context.targeted(injections[index].1);
    let workload = |index: usize| context.sharing.workload(fault_of(index).target).filter(|_| may_share);
    let mut sets: Vec<Vec<usize>> = Vec::new();
    for (index, (fork, _)) in injections.iter().enumerate() {
        let admits = |set: &&mut Vec<usize>| {
            let Some(app) = workload(index) else { return false };
            let is_apart = |other: &usize| workload(*other).is_some_and(|it| !context.sharing.linked[app].contains(it));
            set.len() < MAX_SHARED_FAULTS
                && std::ptr::eq(fault_of(set[0]).kind, fault_of(index).kind)
                && set.iter().all(is_apart)
        };
        let same_time = sets.iter().rposition(|set| !std::ptr::eq(injections[set[0]].0, *fork)).map_or(0, |at| at + 1);
        match sets[same_time..].iter_mut().find(admits) {
            Some(set) => set.push(index),
            None => sets.push(vec![index]),
        }
    }
    sets
}

/// Simulates a set from [`pack`], and returns one summary for each of its injections.
pub(super) fn simulate(
    context: &SingleFaultSearchContext<'_>,
    simulator: FaultedRunSimulator<'_>,
    set: &[PausedRunAndFaultToInject<'_>],
) -> Result<Vec<RunSummary>, SearchFailure> {
    let Some(&(fork, _)) = set.first() else { return Ok(Vec::new()) };
    let faults = set.iter().map(|(_, injection)| context.fault_spec(injection)).collect_vec();
    let injected = faults.iter().map(|fault| (fault, fork.at)).collect_vec();
    let apps = faults.iter().filter_map(|fault| context.sharing.workload(fault.target)).collect_vec();
    let mut together = None;
    if set.len() > 1 {
        let run = simulator.catch(ENUMERATED_SEED, &injected, || simulator.outcome(&|| fork.with_faults(&faults)))?;
        together = Some(run).filter(|(outcome, _)| harms_only(outcome, &apps));
    }
    let judge = |index: usize| -> RunSummaryResult {
        let own = &injected[index..=index];
        if let Some((outcome, stopped_early)) = &together {
            let share = share_of(outcome, apps[index]);
            let summary = simulator.catch(ENUMERATED_SEED, own, || simulator.summarize(share, *stopped_early, own))?;
            if summary.is_ordinary() {
                return Ok(summary);
            }
        }
        simulator.run_until_recovered(ENUMERATED_SEED, &|| fork.with_faults(&faults[index..=index]), own)
    };
    (0..set.len()).map(judge).collect()
}

/// Whether nothing went wrong in the run, except that requests to some of `apps` were at risk.
fn harms_only(outcome: &Outcome, apps: &[AppId]) -> bool {
    outcome.reasons.iter().all(|reason| reason.invariant == invariants::NO_EXPOSURE)
        && outcome.impact.workloads.keys().all(|app| apps.contains(app))
}

/// The outcome of a shared run, with only the time at risk of `app`. If it has any, the run's lost requests stay.
fn share_of(outcome: &Outcome, app: AppId) -> Outcome {
    let mut own = outcome.clone();
    own.impact.workloads.retain(|other, _| *other == app);
    own.requests.exposed_s = own.impact.workloads.get(&app).map_or(0.0, |harm| harm.time_at_risk.as_secs_f64());
    if own.impact.workloads.is_empty() {
        (own.verdict, own.reasons, own.requests.lost) = (Verdict::Holds, Vec::new(), 0);
    }
    own
}
