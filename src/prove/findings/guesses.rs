//! Finds the values that a finding or its fix depends on, and that the input does not give.

use super::DiagnosedProblem;
use super::wording::{FORCED_DETACH_TIMEOUT, unserved_period};
use crate::observe::harm::PodStartupStage;
use crate::prove::remedies::ScenarioIndex;
use crate::prove::rules::RootCause;
use crate::scenario::WorkloadRole;
use crate::scenario::assumed::{AssumedReplicationValueKind, AssumedValueKind, GuessedSettingValues};
use crate::sim::findings::Guess;
use crate::world::ids::AppId;
use crate::world::spec::PodController;

/// The causes that a second replica would remove.
const OF_ONE_REPLICA: [RootCause; 3] =
    [RootCause::SingleReplica, RootCause::PdbAllowsNoEviction, RootCause::WebhookDown];
/// The causes that depend on the number, size and zones of the nodes.
const OF_CAPACITY: [RootCause; 2] = [RootCause::Unschedulable, RootCause::PdbAwaitsPending];
/// The causes that depend on how long a restarted member takes to catch up.
const OF_CATCH_UP: [RootCause; 2] = [RootCause::ReadyBeforeInSync, RootCause::OperatorPdbWaits];
/// The causes that depend on how a load balancer checks nodes.
const OF_BALANCER: [RootCause; 5] = [
    RootCause::NoPreStop,
    RootCause::ShortPreStop,
    RootCause::NoLoadBalancerTargets,
    RootCause::TransitNodeDown,
    RootCause::DaemonSetPod,
];
const OF_QUORUM: [RootCause; 2] = [RootCause::QuorumTooSmall, RootCause::QuorumUnprotected];

/// Each guess behind the problem, with a sentence that explains it.
pub(super) fn find(index: &ScenarioIndex<'_>, app: AppId, problem: &DiagnosedProblem) -> Vec<(Guess, String)> {
    let has_cause = |causes: &[RootCause]| problem.causes.iter().any(|cause| causes.contains(cause));
    let mut guesses = Vec::new();
    if has_cause(&OF_ONE_REPLICA) && index.assumes(app, AssumedValueKind::Replicas) {
        guesses.push((Guess::Replicas, "The manifest does not give a replica count, so 1 is assumed.".to_owned()));
    }
    let stays_single = has_cause(&OF_ONE_REPLICA) && index.cannot_spare_a_pod(app);
    let needs_volume = stays_single || has_cause(&[RootCause::SharedVolume]) || has_cause(&OF_CAPACITY);
    if needs_volume && index.assumes(app, AssumedValueKind::Claim) {
        let text = "Its PersistentVolumeClaim is not in the input, so ReadWriteOnce is assumed.";
        guesses.push((Guess::Claim, text.to_owned()));
    }
    let lacks_node = has_cause(&OF_CAPACITY) || has_cause(&OF_ONE_REPLICA) && problem.evidence.pending_reason.is_some();
    if lacks_node && index.scenario.assumed.iter().any(|it| it.topic == AssumedValueKind::NodeCount) {
        let text = "The input has no Nodes, so their number, size and zones are assumed; state them in the facts file.";
        guesses.push((Guess::Nodes, text.to_owned()));
    }
    let catch_up = AssumedValueKind::Replication(AssumedReplicationValueKind::CatchUpTime);
    if has_cause(&OF_CATCH_UP) && index.assumes(app, catch_up) {
        let key = format!("app.{}.replication.catch_up", index.app(app).name);
        guesses.push((Guess::CatchUp, format!("State the real catch-up time with --set {key}=TIME.")));
    }
    if awaits_forced_detach(index, app, problem) {
        let text = "The node is assumed to stop at once; if it runs on for a while, state its pool's `stop_delay`.";
        guesses.push((Guess::StopDelay, text.to_owned()));
    }
    if has_cause(&OF_BALANCER) && guesses_health_checks(index, app) {
        let text =
            "A load balancer that notices within 20 s is assumed; state the real `load_balancer` in the facts file.";
        guesses.push((Guess::Balancer, text.to_owned()));
    }
    if has_cause(&[RootCause::NoPreStop]) && index.assumes(app, AssumedValueKind::SigtermHandler) {
        let text = "If it has no SIGTERM handler, state `on_sigterm = \"ignore\"` in the facts file.";
        guesses.push((Guess::Handler, text.to_owned()));
    }
    if has_cause(&OF_QUORUM) && index.assumes(app, AssumedValueKind::InSync) {
        let text = "If its pods do not vote, state `replication.quorum = \"none\"` in the facts file.";
        guesses.push((Guess::Quorum, text.to_owned()));
    }
    guesses.extend(port(index, app, problem).map(|text| (Guess::Port, text)));
    guesses.extend(role(index, app, problem).map(|text| (Guess::Role, text)));
    guesses
}

fn entry<'a>(index: &ScenarioIndex<'a>, app: AppId, topic: AssumedValueKind) -> Option<&'a GuessedSettingValues> {
    let name = &index.app(app).name;
    index.scenario.assumed.iter().find(|it| it.topic == topic && it.applies_to.contains(name))
}

fn guesses_health_checks(index: &ScenarioIndex<'_>, app: AppId) -> bool {
    let checks_nodes = index.app(app).balancer.as_ref().is_some_and(|balancer| !balancer.to_pods);
    checks_nodes && index.balancer_preset(app) == Some("generic") && index.assumes(app, AssumedValueKind::LoadBalancer)
}

/// Whether a drained node stopped before it released the volume, and the scenario does not say how soon nodes stop.
fn awaits_forced_detach(index: &ScenarioIndex<'_>, app: AppId, problem: &DiagnosedProblem) -> bool {
    let scenario = index.scenario;
    let wait = unserved_period(problem).and_then(|down| down.slowest_startup_stage());
    let is_forced =
        wait.is_some_and(|(stage, time)| stage == PodStartupStage::VolumesAndImage && time >= FORCED_DETACH_TIMEOUT);
    let is_attached = index.app(app).volume.is_some_and(|volume| !volume.on_node);
    let is_stated = scenario.ext.layout.paces.iter().any(|pace| pace.stop_delay.is_some());
    is_forced && is_attached && !is_stated && scenario.faults.is_empty() && !index.shares_volume(app)
}

/// Says so if the failed requests come from clients that the import assumed without a Service.
fn port(index: &ScenarioIndex<'_>, app: AppId, problem: &DiagnosedProblem) -> Option<String> {
    if problem.evidence.symptoms.is_empty() || problem.evidence.ready_pods_if_unavailable.is_some() {
        return None;
    }
    let (_, port) = entry(index, app, AssumedValueKind::ServingPort)?.values.first()?;
    let port = port.trim_matches('"');
    Some(format!(
        "No Service selects it, so it is assumed to serve on port {port}; if it has no clients, state `rps = 0` in \
         the facts file."
    ))
}

/// Names the role that rules out another replica, if no volume shows that the import has guessed it right.
fn role(index: &ScenarioIndex<'_>, app: AppId, problem: &DiagnosedProblem) -> Option<String> {
    let spec = index.app(app);
    let role = index.scenario.workload_role(app);
    let needs_replica = matches!(*problem.causes.first()?, RootCause::SingleReplica | RootCause::PdbAllowsNoEviction);
    let is_guess = matches!(role, WorkloadRole::Singleton | WorkloadRole::DataStore)
        && spec.volume.is_none()
        && spec.keeper == PodController::Controller
        && !index.scenario.assumed.is_empty();
    (needs_replica && is_guess && index.cannot_spare_a_pod(app))
        .then(|| format!("The role {} is assumed; if it is wrong, state `role` in the facts file.", role.name()))
}
