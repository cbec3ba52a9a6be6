//! Works out, from the evidence of one run, which workloads have a problem.

use std::borrow::Cow;

use super::blame::{Blame, Culprits, Harm};
use super::causes::{
    FAULT_HARM_DELAY, blocking_cause, bypass_cause, cause_of_symptom, deeper_cause, follows_override, follows_restart,
    hides_single_replica, is_scaled_to_zero, no_endpoints_cause, permanent_pdb_block_cause, unavailability_cause,
};
use super::runbook::{self, ResponsibleRunbookLine};
use super::{needs, operators, preflight, tasks};
use crate::base::{Collect, DynSort};
use crate::observe::figures::harm::RequestFailureSymptom;
use crate::observe::{ObservedEvent, invariants};
use crate::scenario::caveats::accepted::Severity;
use crate::search::catalog::rule::{Property, RootCause};
use crate::search::catalog::{self, limits};
use crate::search::remedies::scenario_index::ScenarioIndex;
use crate::sim::result::invariants::{Breach, Claim};
use crate::sim::result::outcome::{LIMIT, Outcome, PREFLIGHT, Reason, RestoreFigures, UpgradeResult, Verdict};
use crate::sim::result::workloads::ObservedWorkloadProblems;
use crate::world::ids::AppId;

/// The workload, or the cluster-wide invariant, that a problem concerns.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum AffectedObject {
    Workload(AppId),
    /// The cluster as a whole, with the name of the violated invariant.
    Cluster(String),
    /// The object of the pre-flight problem with this index in the scenario.
    Preflight(usize),
    /// An invariant that the user states, for one of its objects.
    Stated(Claim),
    /// The tasks of a workload.
    Tasks(AppId),
}

impl AffectedObject {
    pub(crate) const fn workload(&self) -> Option<AppId> {
        match self {
            AffectedObject::Workload(app) => Some(*app),
            AffectedObject::Cluster(_)
            | AffectedObject::Preflight(_)
            | AffectedObject::Stated(_)
            | AffectedObject::Tasks(_) => None,
        }
    }

    /// The workload whose settings a fix would change.
    pub(crate) const fn target(&self) -> Option<AppId> {
        match self {
            AffectedObject::Workload(app) | AffectedObject::Tasks(app) => Some(*app),
            AffectedObject::Stated(claim) => claim.target.workload(),
            AffectedObject::Cluster(_) | AffectedObject::Preflight(_) => None,
        }
    }

    pub(crate) const fn is_stated(&self) -> bool {
        matches!(self, AffectedObject::Stated(_))
    }
}

#[derive(Clone, Debug)]
pub(crate) struct DiagnosedProblem {
    pub(crate) subject: AffectedObject,
    pub(crate) severity: Severity,
    /// The causes, main cause first. Never empty.
    pub(crate) causes: Vec<RootCause>,
    pub(crate) accepted: bool,
    /// What the run observed about the workload, such as lost requests and downtime. Empty for a cluster-wide problem.
    pub(crate) evidence: ObservedWorkloadProblems,
    pub(crate) cluster_violation: Option<Reason>,
    /// The index of the subnet that has stopped the upgrade.
    pub(crate) full_subnet: Option<usize>,
    /// The restore that ended a loss of etcd.
    pub(crate) restore: Option<RestoreFigures>,
    pub(crate) breach: Option<Breach>,
    /// The runbook command that led to the problem, if the upgrade strategy is a runbook.
    pub(crate) runbook: Option<ResponsibleRunbookLine>,
    /// The injected faults without which the run lacks the problem, such as `fault pod-crash at web-0`.
    pub(crate) fault: Option<String>,
    /// For a flaw, the faults of its worst run with the step of the upgrade.
    pub(crate) moment: Option<String>,
    /// The other workloads whose pods this one's webhook rejects.
    pub(crate) rejected_apps: Vec<AppId>,
}

impl DiagnosedProblem {
    /// Creates a problem that the user has not accepted, with no observations (such as lost requests) attached yet.
    pub(crate) fn new(subject: AffectedObject, severity: Severity, causes: Vec<RootCause>) -> DiagnosedProblem {
        let evidence = ObservedWorkloadProblems::default();
        Self {
            subject,
            severity,
            causes,
            accepted: false,
            evidence,
            cluster_violation: None,
            full_subnet: None,
            restore: None,
            breach: None,
            runbook: None,
            fault: None,
            moment: None,
            rejected_apps: Vec::new(),
        }
    }

    fn for_workload(
        app: AppId,
        severity: Severity,
        causes: Vec<RootCause>,
        evidence: &ObservedWorkloadProblems,
    ) -> Self {
        Self { evidence: evidence.clone(), ..Self::new(AffectedObject::Workload(app), severity, causes) }
    }

    /// Whether the problem is only that DNS queries are delayed, which the scenario's clients tolerate.
    pub(crate) fn is_tolerated_dns_delay(&self) -> bool {
        self.accepted && self.causes == [RootCause::StaleDnsConntrack] && self.evidence.symptoms.is_empty()
    }

    /// When the harm began, in seconds since the start of the run.
    pub(crate) fn start_s(&self) -> Option<f64> {
        let event = super::wording::problem_start_event(self);
        event.map(|event| event.at.secs_f64()).or(self.cluster_violation.as_ref().map(|reason| reason.at_s))
    }

    pub(crate) fn workload_blocking_upgrade(&self) -> Option<AppId> {
        self.subject.workload().filter(|_| self.severity == Severity::Blocks)
    }
}

/// Finds a run's problems and their causes. A failing run has at least one. A passing run has only problems that the
/// user accepted.
pub(crate) fn diagnose_problems(
    index: &ScenarioIndex<'_>,
    outcome: &Outcome,
    blame: &Blame<'_>,
) -> Vec<DiagnosedProblem> {
    match index.scenario.as_harmed(&outcome.problems) {
        Cow::Borrowed(_) => diagnose(index, outcome, blame),
        Cow::Owned(harmed) => diagnose(&ScenarioIndex::new(&harmed), outcome, blame),
    }
}

fn diagnose(index: &ScenarioIndex<'_>, outcome: &Outcome, blame: &Blame<'_>) -> Vec<DiagnosedProblem> {
    let violates = |invariant: &str| outcome.reasons.iter().any(|reason| reason.invariant == invariant);
    let is_stopped = violates(invariants::COMPLETION)
        || outcome.upgrade.result == UpgradeResult::Horizon && violates(LIMIT) && violates(invariants::BUDGET);
    let pdbs_block = outcome.upgrade.is_blocked_by_pdb()
        || outcome.problems.values().any(|evidence| evidence.at_stop.is_held_by_pdb);
    let is_pdb_violation_accepted =
        outcome.accepted.violations.iter().any(|reason| reason.invariant == invariants::BUDGET);
    let mut problems = Vec::new();
    let mut explained: Vec<&str> = vec![PREFLIGHT];
    for (&app, evidence) in &outcome.problems {
        let killed = tasks::diagnose(index, outcome, app, evidence);
        if let Some(killed) = killed.filter(|it| it.accepted || violates(invariants::TASKS)) {
            explained.push(invariants::TASKS);
            problems.push(killed);
        }
        let blocker = is_stopped.then(|| blocking_cause(index, outcome, app, pdbs_block)).flatten();
        let is_bypassed =
            evidence.pdb_violation.is_some() && (violates(invariants::BUDGET) || is_pdb_violation_accepted);
        let is_exempt = || index.policy.exempt_blockers().any(|exempt| exempt == app);
        let is_scaled_down = evidence.revised.as_ref().is_some_and(|state| state.is_scaled_down);
        let is_forced = is_bypassed && !is_scaled_down && !evidence.was_preempted;
        let overridden = (is_forced && !is_exempt()).then(|| permanent_pdb_block_cause(index, app)).flatten();
        explained.extend(
            blocker.map(|_| invariants::COMPLETION).into_iter().chain(is_bypassed.then_some(invariants::BUDGET)),
        );
        let traffic = traffic_problem(index, outcome, blame, app, &violates);
        let unaccepted = traffic.as_ref().filter(|problem| !problem.accepted);
        if unaccepted.is_some() {
            explained.extend([invariants::NO_LOSS, invariants::NO_EXPOSURE, invariants::AVAILABILITY]);
            explained.extend(evidence.quorum_loss.map(|_| invariants::APP_QUORUM));
        }
        let is_covered = unaccepted.is_some_and(|problem| problem.causes.contains(&bypass_cause(index, app, evidence)));
        match blocker.or(overridden) {
            Some(cause) => problems.push(DiagnosedProblem::for_workload(app, Severity::Blocks, vec![cause], evidence)),
            None => {
                problems.extend(traffic);
                problems
                    .extend((is_bypassed && !is_covered).then(|| pdb_violation(index, outcome, blame, app, evidence)));
            }
        }
    }
    merge_webhook_rejections(&mut problems);
    for breach in &outcome.stated.breaches {
        // A program may give its invariant the name of a built-in one, which then still needs its own finding.
        explained.extend(Some(breach.claim.name.as_str()).filter(|name| invariants::find(name).is_none()));
        problems.push(stated_problem(index, blame, breach));
    }
    // The reasons of an undecided run are open questions, such as an invariant that it did not exercise.
    let violations = outcome.reasons.iter().filter(|_| outcome.verdict == Verdict::Refuted);
    for reason in violations.filter(|reason| !reason.is_caveat() && reason.invariant != LIMIT) {
        if !explained.contains(&reason.invariant.as_str()) {
            explained.push(&reason.invariant);
            problems.push(cluster_problem(index, outcome, blame, reason));
        }
    }
    for reason in outcome.accepted.violations.iter().filter(|reason| reason.invariant != invariants::BUDGET) {
        problems.push(DiagnosedProblem { accepted: true, ..cluster_problem(index, outcome, blame, reason) });
    }
    for problem in &mut problems {
        needs::blame(index, problem);
        runbook::blame_taint(problem, &outcome.upgrade);
        runbook::blame_probe(index, problem, outcome);
        problem.runbook = ResponsibleRunbookLine::find(index, problem, &outcome.upgrade);
    }
    problems.extend(preflight::diagnose(index.scenario, outcome));
    problems
}

/// Lists the workloads whose pods a webhook rejects in the problem of its backend, which takes over their harm. A
/// problem that would occur without the webhook stays too.
fn merge_webhook_rejections(problems: &mut Vec<DiagnosedProblem>) {
    for position in (0..problems.len()).rev() {
        let problem = &problems[position];
        let Some((app, backend)) = problem.subject.workload().zip(problem.evidence.rejected_by) else { continue };
        let is_root = |it: &DiagnosedProblem| {
            it.subject.workload() == Some(backend) && it.causes.contains(&RootCause::WebhookDown) && !it.accepted
        };
        let Some(root) = problems.iter().position(is_root).filter(|_| app != backend) else { continue };
        let rejected = problem.clone();
        let root = &mut problems[root];
        root.rejected_apps.push(app);
        // A blocker has no downtime, so it cannot stand for an outage.
        if root.severity == Severity::Blocks && rejected.severity == Severity::Outage || rejected.accepted {
            continue;
        }
        root.evidence.downtime = root.evidence.downtime.max(rejected.evidence.downtime);
        root.evidence.client_groups_at_risk.extend(&rejected.evidence.client_groups_at_risk);
        let follows = rejected.causes.first().is_some_and(|cause| cause.has(Property::FollowsWebhook));
        if follows && !rejected.causes.iter().any(|cause| cause.has(Property::OutlastsWebhook)) {
            root.evidence.lost_requests += rejected.evidence.lost_requests;
            root.evidence.time_at_risk = root.evidence.time_at_risk.max(rejected.evidence.time_at_risk);
            problems.remove(position);
        }
    }
}

fn pdb_violation(
    index: &ScenarioIndex<'_>,
    outcome: &Outcome,
    blame: &Blame<'_>,
    app: AppId,
    evidence: &ObservedWorkloadProblems,
) -> DiagnosedProblem {
    let queued = evidence.was_queued.then_some(RootCause::QueueForced);
    let causes = match evidence.pdb_violation.is_some_and(|event| follows_restore(outcome, &event)) {
        true => vec![RootCause::StaleSnapshot],
        false => queued.into_iter().chain([bypass_cause(index, app, evidence)]).collect_vec(),
    };
    let fault = evidence.pdb_violation.and_then(|event| blame.culprits(Harm::Pdb(app), event.at.secs_f64()).describe());
    let problem = DiagnosedProblem::for_workload(app, Severity::Violation, causes, evidence);
    DiagnosedProblem { accepted: index.policy.exempts(app, Severity::Violation), fault, ..problem }
}

/// Whether a restore of etcd removed pods just before `event`.
fn follows_restore(outcome: &Outcome, event: &ObservedEvent) -> bool {
    /// An estimate of how long the removal takes to be observed, in seconds.
    const MAX_DELAY_S: f64 = 1.0;
    let mut restores = outcome.restores.iter().filter(|restore| restore.pods_gone > 0);
    restores.any(|restore| (0.0..=MAX_DELAY_S).contains(&(event.at.secs_f64() - restore.at_s)))
}

fn stated_problem(index: &ScenarioIndex<'_>, blame: &Blame<'_>, breach: &Breach) -> DiagnosedProblem {
    let name = &breach.claim.name;
    let cause = limits::cause_of_breach(breach, index.scenario.criteria.invariants.find(name));
    let reason =
        Reason { invariant: name.clone(), at_s: breach.at_s, message: breach.problem.clone(), cause: Vec::new() };
    DiagnosedProblem {
        accepted: breach.is_accepted,
        cluster_violation: Some(reason),
        breach: Some(breach.clone()),
        fault: blame.culprits(Harm::Claim(&breach.claim), breach.at_s).describe(),
        ..DiagnosedProblem::new(AffectedObject::Stated(breach.claim.clone()), Severity::Violation, vec![cause])
    }
}

fn cluster_problem(
    index: &ScenarioIndex<'_>,
    outcome: &Outcome,
    blame: &Blame<'_>,
    reason: &Reason,
) -> DiagnosedProblem {
    let culprits = blame.culprits(Harm::Invariant(&reason.invariant), reason.at_s);
    let lost_quorum = outcome.etcd.as_ref().is_some_and(|etcd| etcd.quorum_lost_s > 0.0);
    let needs_etcd =
        reason.invariant == invariants::ETCD_QUORUM || reason.invariant == invariants::API_PATH && lost_quorum;
    let cause = catalog::for_violation(index, reason, &outcome.upgrade.causes).cause;
    let causes = match () {
        () if needs_etcd && culprits.any(|fault| fault.erases_etcd) => vec![RootCause::EtcdDataLost],
        () if needs_etcd && culprits.any(|fault| fault.is_zonal) => vec![RootCause::EtcdZones],
        () if cause == RootCause::QuorumLost && !culprits.is_empty() => etcd_causes_under_fault(index, outcome, blame),
        () => vec![cause],
    };
    let severity = causes[0].rule().severity.unwrap_or(Severity::Violation);
    let full_subnet = outcome.upgrade.causes.full_subnet.filter(|_| causes[0] == RootCause::SubnetFull);
    let restore = outcome.restores.last().filter(|_| needs_etcd).cloned();
    let problem = DiagnosedProblem::new(AffectedObject::Cluster(reason.invariant.clone()), severity, causes);
    DiagnosedProblem {
        cluster_violation: Some(reason.clone()),
        full_subnet,
        restore,
        fault: culprits.describe(),
        ..problem
    }
}

/// The causes of a loss of etcd's quorum that needed a fault.
fn etcd_causes_under_fault(index: &ScenarioIndex<'_>, outcome: &Outcome, blame: &Blame<'_>) -> Vec<RootCause> {
    let plane = &index.scenario.spec.control_plane;
    let has_no_spare = blame.fault_free().and_then(|run| run.etcd.as_ref()).is_some_and(|etcd| etcd.min_margin == 0);
    let is_upgrade_at_limit = has_no_spare && plane.replicas > 2;
    let has_one_fault = matches!(&outcome.faults_fired[..], [fault] if fault.times == 1 && fault.during_upgrade);
    match () {
        () if plane.managed || index.scenario.runbook().is_some() => vec![RootCause::QuorumLost],
        () if is_upgrade_at_limit && index.restarts_half_of_etcd() => vec![RootCause::EtcdHalfRestarted],
        () if is_upgrade_at_limit && has_one_fault => vec![RootCause::NoSpareEtcdMember],
        () => vec![RootCause::QuorumLost, RootCause::NoSpareEtcdMember],
    }
}

/// Whether a fault was injected just before `event`, or may have been because it recurs.
fn follows_fault(outcome: &Outcome, event: &ObservedEvent) -> bool {
    outcome.faults_fired.iter().any(|fault| {
        let delay_s = event.at.secs_f64() - fault.at_s;
        delay_s >= 0.0 && (delay_s <= FAULT_HARM_DELAY.as_secs_f64() || fault.times > 1)
    })
}

/// Returns the workload's outage or dropped requests as a `DiagnosedProblem`, if they violate the scenario's limits or
/// the user has accepted them. Otherwise returns `None`.
fn traffic_problem(
    index: &ScenarioIndex<'_>,
    outcome: &Outcome,
    blame: &Blame<'_>,
    app: AppId,
    violates: &dyn Fn(&str) -> bool,
) -> Option<DiagnosedProblem> {
    let evidence = outcome.problems.get(&app)?;
    let is_outage = evidence.ready_pods_if_unavailable.is_some() || evidence.quorum_loss.is_some();
    let severity = if is_outage { Severity::Outage } else { evidence.request_failure_severity()? };
    let breaks_quorum = evidence.quorum_loss.is_some() && violates(invariants::APP_QUORUM);
    let accepted = index.policy.exempts(app, severity)
        || !breaks_quorum && evidence.is_loss_accepted(index.scenario, app, severity);
    let counts = breaks_quorum
        || evidence.excess.is_some() && (violates(invariants::NO_LOSS) || violates(invariants::NO_EXPOSURE))
        || evidence.ready_pods_if_unavailable.is_some() && violates(invariants::AVAILABILITY);
    if !counts && !accepted {
        return None;
    }
    let (mut causes, mut culprits) = traffic_causes(index, outcome, blame, app, evidence);
    if severity == Severity::Outage && hides_single_replica(index, app, evidence, &causes) {
        causes.insert(0, RootCause::SingleReplica);
    }
    if evidence.revised.as_ref().is_some_and(|state| state.is_deleted || state.is_unselected) {
        causes = vec![RootCause::Removed];
    } else if severity == Severity::Outage && is_scaled_to_zero(evidence) {
        causes = vec![RootCause::ScaledToZero];
    }
    // A fault behind a lesser cause is named only if the whole problem needs it.
    if !culprits.is_empty() && evidence.quorum_loss.is_none() && causes.first() != Some(&RootCause::InjectedFault) {
        let is_unavailable = evidence.ready_pods_if_unavailable.is_some();
        let harm = if is_unavailable { Harm::Unavailable(app) } else { Harm::Requests(app, severity) };
        culprits = blame.culprits(harm, outcome.sim_seconds);
    }
    let problem = DiagnosedProblem::for_workload(app, severity, causes, evidence);
    Some(DiagnosedProblem { accepted, fault: culprits.describe(), ..problem })
}

/// The causes of a workload's failed requests, main cause first. They come with the faults behind its loss of quorum,
/// or else behind the first cause that needs one.
fn traffic_causes<'b>(
    index: &ScenarioIndex<'_>,
    outcome: &Outcome,
    blame: &Blame<'b>,
    app: AppId,
    evidence: &ObservedWorkloadProblems,
) -> (Vec<RootCause>, Culprits<'b>) {
    let mut causes =
        Vec::from_iter(evidence.ready_pods_if_unavailable.map(|_| unavailability_cause(index, app, evidence)));
    let quorum_loss = evidence.quorum_loss.map(|(state, _)| state.trace_event.at.secs_f64());
    let mut culprits = quorum_loss.map(|at_s| blame.culprits(Harm::Quorum(app), at_s)).unwrap_or_default();
    let of_run = operators::quorum_loss_cause(index, app, evidence);
    let of_quorum = match of_run {
        Some(cause) if !culprits.is_empty() => Some(operators::quorum_cause_under_fault(index, app, cause, &culprits)),
        Some(_) | None => of_run,
    };
    causes.extend(of_quorum);
    let mut symptoms = evidence.symptoms.clone();
    // The first symptom determines the main cause, so put "no endpoints" and "no healthy load balancer targets" first.
    // An outage's other symptoms usually last only for its first seconds.
    symptoms.dyn_sort_by_key(|(symptom, _)| {
        !matches!(symptom, RequestFailureSymptom::NoEndpoints | RequestFailureSymptom::NoHealthyTargets)
    });
    for (symptom, began) in symptoms {
        let mut cause = cause_of_symptom(index, app, evidence, symptom);
        if cause == RootCause::DaemonSetPod && follows_restart(index, app, &began) {
            cause = RootCause::DaemonSetRollout;
        }
        if evidence.symptoms_without_pods.contains(&symptom) {
            cause = deeper_cause(cause, no_endpoints_cause(index, app, evidence));
        }
        if let Some(of_quorum) = of_quorum.filter(|_| Some(cause) == of_run && of_quorum != of_run) {
            cause = of_quorum;
        } else if cause.has(Property::SuddenStop)
            && evidence.pdb_violation.is_none()
            && follows_override(evidence, &began)
        {
            cause = RootCause::DrainOverridden;
        } else if cause.has(Property::SuddenStop) && follows_fault(outcome, &began) {
            let own = blame.culprits(Harm::Symptom(app, symptom), began.at.secs_f64());
            if !own.is_empty() {
                cause = RootCause::InjectedFault;
            }
            if culprits.is_empty() && quorum_loss.is_none() {
                culprits = own;
            }
        }
        if !causes.contains(&cause) {
            causes.push(cause);
        }
    }
    (causes, culprits)
}
