//! Finds the cause of each flaw in its worst run, and tests the remedy for that cause. Every [`Risk`] here is a flaw:
//! the type also holds residual risks, which have no remedy.

use std::sync::atomic::AtomicBool;

use super::config::{FaultAnalysisDepth, FaultSearchConfig};
use super::moment;
use super::stages::search_for_violation;
use crate::base::{Collect, VecMap, VecSet};
use crate::fault::catalog;
use crate::fault::entry::FaultEntry;
use crate::fault::target::FaultTargetKind;
use crate::observe::figures::harm::UnreadyPeriod;
use crate::observe::invariants;
use crate::prove::explore::alike;
use crate::prove::minimize::counterexample::with_faults;
use crate::prove::report::Proof;
use crate::scenario::loading::load::{self, Scenario};
use crate::search::catalog::rule::{Property, RootCause};
use crate::search::diagnosis::blame::Blame;
use crate::search::diagnosis::problems::{AffectedObject, DiagnosedProblem, diagnose_problems};
use crate::search::fault_harm::fix::FlawFix;
use crate::search::fault_harm::objective::with_objective_for;
use crate::search::fault_harm::risk::Risk;
use crate::search::fault_harm::violations::HarmMetric;
use crate::search::options::InjectionCoverage;
use crate::search::options::proof::ProveOptions;
use crate::search::remedies::change::SettingChange;
use crate::search::remedies::scenario_index::ScenarioIndex;
use crate::search::remedies::{self, Remedy};
use crate::search::runs::batch::{BatchRunner, ExecOptions, NoJournal, SearchFailure, catch_enumerated_failure};
use crate::search::runs::cases::Cases;
use crate::search::runs::progress::SearchStage;
use crate::sim::drivers::complete;
use crate::sim::result::commands::RunbookLine;
use crate::sim::simulation::{RunError, RunOptions};
use crate::world::ids::{AppId, GroupId};

/// The most runs that are replayed to diagnose flaws.
const MAX_RUNS_TO_DIAGNOSE_FAULTS: usize = 128;
/// The most candidate fixes that are tested after a fault search. Each test repeats the search for one fault kind.
const MAX_CANDIDATE_FIXES: usize = 12;
/// A fix for a flaw that only random seeds showed is tested with this many times the proof's bound. The proof spread
/// its seeds over about 20 fault kinds, so the test still injects the one kind four times as often.
const FIX_TEST_BOUND_FACTOR: f64 = 5.0;
/// The most suggested remedies that are combined into one fix. Another is added as long as the fault still does harm.
const MAX_REMEDIES_PER_FIX: usize = 3;
/// The number of random seeds that a quick fault search samples besides its systematic fault injections.
const QUICK_SEARCH_SEED_COUNT: u64 = 8;

/// Diagnoses the flaws. The result has one entry per flaw, which is `None` if the flaw's run was not replayed or shows
/// no matching problem.
pub(crate) fn diagnose_each(
    scenario: &Scenario,
    options: &ProveOptions,
    flaws: &[Risk],
    stop: Option<&AtomicBool>,
) -> Result<Vec<Option<DiagnosedProblem>>, RunError> {
    let (index, run_options) = (ScenarioIndex::new(scenario), RunOptions { stop, ..RunOptions::default() });
    let mut replayed = VecMap::new();
    let mut diagnoses = Vec::new();
    for flaw in flaws {
        let (seed, faults, stress) = (flaw.example.seed, &flaw.example.faults, flaw.example.stress);
        let run = (seed, faults, stress);
        if replayed.len() < MAX_RUNS_TO_DIAGNOSE_FAULTS && !replayed.contains_key(&run) {
            let table = with_faults(&with_objective_for(scenario, options, flaw.faults).stressed(stress), faults);
            let faulty = load::from_table(&scenario.name, table, &scenario.own).ok();
            let mut replay = None;
            if let Some(faulty) = faulty {
                let outcome = complete::run(&faulty, seed, run_options)?.outcome;
                let problems = diagnose_problems(&index, &outcome, &Blame::new(&faulty, &outcome, run_options));
                replay = Some((problems, outcome));
            }
            replayed.insert(run, replay);
        }
        let replay = replayed.get(&run).and_then(Option::as_ref);
        diagnoses.push(replay.and_then(|(problems, outcome)| {
            let problem = problem_explaining_flaw(flaw, problems, &index)?;
            let moment = moment::describe(flaw, outcome, problem.start_s());
            Some(DiagnosedProblem { fault: moment.as_ref().map(|it| format!("fault {it}")), moment, ..problem })
        }));
    }
    Ok(diagnoses)
}

/// Selects the diagnosed problem that explains `flaw`. Keeps only the causes that the user can fix, such as a missing
/// spare replica, and drops the fault's direct effects.
fn problem_explaining_flaw(
    flaw: &Risk,
    problems: &[DiagnosedProblem],
    index: &ScenarioIndex<'_>,
) -> Option<DiagnosedProblem> {
    let example = &flaw.example;
    let matches_flaw = |problem: &&DiagnosedProblem| match (&problem.subject, &example.workload) {
        (AffectedObject::Stated(claim), name) => {
            claim.name == example.invariant && claim.target.workload().map(|app| &index.app(app).name) == name.as_ref()
        }
        (AffectedObject::Workload(app), Some(name)) => example.reading.is_none() && index.app(*app).name == *name,
        (AffectedObject::Tasks(_), _) => example.invariant == invariants::TASKS,
        (AffectedObject::Cluster(invariant), None) => *invariant == example.invariant,
        (AffectedObject::Workload(_), None) => match example.invariant.as_str() {
            invariants::APP_QUORUM => problem.evidence.quorum_loss.is_some(),
            invariants::BUDGET => problem.evidence.pdb_violation.is_some(),
            invariants::AVAILABILITY => problem.evidence.ready_pods_if_unavailable.is_some(),
            _ => false,
        },
        (AffectedObject::Cluster(_), Some(_)) | (AffectedObject::Preflight(_), _) => false,
    };
    let mut problem = problems.iter().find(matches_flaw).or_else(|| indirect_problem(flaw, problems, index))?.clone();
    let has = |causes: &[RootCause]| problem.causes.iter().any(|cause| causes.contains(cause));
    // If the workload cannot run on control-plane nodes, a control-plane fault does not hit its pods. They can then
    // become NotReady only because their kubelets lost the connection to the API server.
    let avoids_control_plane =
        |app| !index.scenario.spec.layout.node_group_allows_workload(&index.scenario.spec, app, None);
    let kubelets_lost_api = flaw.control_plane
        && problem.evidence.unready.as_ref().is_some_and(UnreadyPeriod::was_readiness_failure_only)
        && problem.subject.workload().is_some_and(avoids_control_plane);
    // A crash of the tool stops no pod, but it can leave an API server without its etcd member.
    let has_stranded_kubelets = aims_at(flaw, FaultTargetKind::Plan)
        && !index.scenario.spec.control_plane.managed
        && has(&[RootCause::InjectedFault]);
    let stops_early = has(&[RootCause::ShortPreStop, RootCause::ShortLameduck]);
    let is_overridden = has(&[RootCause::DrainOverridden]);
    let is_of_quorum = problem.evidence.quorum_loss.is_some()
        && (example.measure != HarmMetric::Invariant || example.invariant == invariants::APP_QUORUM);
    // `None` keeps the diagnosed causes. The arms for quorums and invariants come first, so that the rest see only
    // failed requests. Those go from the most specific cause to the general one for the kind of harm.
    let overriding_cause = match example.measure {
        _ if is_of_quorum && has(&[RootCause::PdbBypassed, RootCause::Preempted]) => None,
        _ if is_of_quorum && aims_at(flaw, FaultTargetKind::Zone) => Some(RootCause::QuorumZones),
        _ if is_overridden && !(is_of_quorum && lacks_members(flaw, &problem, index)) => {
            Some(RootCause::DrainOverridden)
        }
        _ if is_of_quorum => Some(RootCause::NoSpareAppMember),
        HarmMetric::Invariant if has(&[RootCause::EtcdZones, RootCause::EtcdHalfRestarted]) => None,
        HarmMetric::Invariant if example.invariant == invariants::ETCD_QUORUM => Some(RootCause::NoSpareEtcdMember),
        HarmMetric::Invariant => None,
        _ if kubelets_lost_api || has_stranded_kubelets => Some(RootCause::KubeletsOnFailedApiServer),
        _ if has(&[RootCause::SingleReplica, RootCause::PdbBypassed, RootCause::Preempted]) => None,
        _ if problem.causes.first() == Some(&RootCause::StalePdbStatus) => None,
        _ if flaw.control_plane && has(&[RootCause::NoPreStop, RootCause::ShortPreStop, RootCause::ShortLameduck]) => {
            Some(RootCause::SlowEndpointUpdate)
        }
        HarmMetric::TotalOutage => Some(RootCause::NoSpareReplica),
        // Without a Ready pod, kube-proxy keeps routing to the terminating ones, however soon it is updated.
        HarmMetric::TimeAtRisk if stops_early && problem.evidence.unready.is_some() => Some(RootCause::NoSpareReplica),
        HarmMetric::TimeAtRisk if stops_early => Some(RootCause::SlowEndpointUpdate),
        HarmMetric::TimeAtRisk => None,
    };
    problem.causes = fixable_causes(&problem.causes, overriding_cause);
    Some(problem)
}

/// The problem behind the harm to a workload that has none of its own, such as that of a proxy in front of it. Of those
/// that reach its clients, or else of all, it is the one with the longest time at risk.
fn indirect_problem<'p>(
    flaw: &Risk,
    problems: &'p [DiagnosedProblem],
    index: &ScenarioIndex<'_>,
) -> Option<&'p DiagnosedProblem> {
    let is_harmed = |group: &GroupId| {
        let called = index.scenario.spec.groups[*group].app;
        flaw.example.workload.as_ref() == Some(&index.app(called).name)
    };
    let of_workloads = problems.iter().filter(|problem| problem.subject.workload().is_some());
    of_workloads.max_by_key(|it| (it.evidence.client_groups_at_risk.iter().any(is_harmed), it.evidence.time_at_risk))
}

/// Replaces the `diagnosed` causes with `overriding`, or else removes those that only describe the injected fault,
/// because they also occur without an upgrade. An overridden drain is the tool's doing, so it always stays.
fn fixable_causes(diagnosed: &[RootCause], overriding: Option<RootCause>) -> Vec<RootCause> {
    let stays = |cause: &&RootCause| match overriding {
        Some(main) => **cause == RootCause::DrainOverridden && **cause != main,
        None => !cause.has(Property::DescribesFault),
    };
    let causes = overriding.into_iter().chain(diagnosed.iter().filter(stays).copied()).collect_vec();
    if causes.is_empty() { vec![RootCause::SlowRecovery] } else { causes }
}

/// Whether the application cannot do without one member for the upgrade and one for each fault.
fn lacks_members(flaw: &Risk, problem: &DiagnosedProblem, index: &ScenarioIndex<'_>) -> bool {
    let application = problem.subject.workload().and_then(|app| index.replicated_application(app));
    let tolerated = application.and_then(|it| it.tolerated_member_failures(&index.scenario.spec));
    tolerated.is_some_and(|members| members <= flaw.faults)
}

/// Whether a fault of the flaw's worst run has this kind of target.
fn aims_at(flaw: &Risk, target: FaultTargetKind) -> bool {
    let mut kinds = flaw.example.faults.iter().flatten().filter(|(key, _)| key == "kind");
    kinds.any(|(_, name)| catalog::find(name.trim_matches('"')).is_ok_and(|kind| kind.aim == target))
}

/// What the flaws of a group share.
#[derive(PartialEq)]
struct Mechanism {
    cause: RootCause,
    fix: String,
    faults: u32,
    control_plane: bool,
    runbook: Option<RunbookLine>,
}

/// Whether two flaws with one mechanism are the same harm to any workloads, or any harm from the same workload's
/// problem. One loss of quorum, for example, violates an invariant and also fails requests.
fn belong_together(one: (&Risk, &DiagnosedProblem), other: (&Risk, &DiagnosedProblem)) -> bool {
    let is_same_harm =
        one.0.example.invariant == other.0.example.invariant && one.0.example.measure == other.0.example.measure;
    is_same_harm && one.1.causes == other.1.causes
        || one.1.subject.workload().is_some() && one.1.subject == other.1.subject
}

/// Adds the cause to each flaw, and groups the flaws that have one mechanism and one fix. If `exec` is given, tests the
/// fix of each group, with the `coverage` of the search. `is_reduced` says that the search skipped equivalent injection
/// points.
pub(crate) fn add_causes_and_fixes(
    scenario: &Scenario,
    options: &ProveOptions,
    flaws: &mut [Risk],
    problems: &[Option<DiagnosedProblem>],
    coverage: InjectionCoverage,
    is_reduced: bool,
    exec: Option<&ExecOptions<'_>>,
) -> Result<(), SearchFailure> {
    let faulted = (0..=options.faults).map(|faults| with_objective_for(scenario, options, faults)).collect_vec();
    let indexes = faulted.iter().map(ScenarioIndex::new).collect_vec();
    let mut groups: Vec<(Mechanism, Vec<usize>)> = Vec::new();
    for (rank, problem) in problems.iter().enumerate() {
        let Some(problem) = problem else { continue };
        let Some(mechanism) = add_cause(&mut flaws[rank], problem, &indexes) else { continue };
        let is_related = |other: &usize| {
            problems[*other].as_ref().is_some_and(|it| belong_together((&flaws[rank], problem), (&flaws[*other], it)))
        };
        match groups.iter_mut().find(|(known, members)| *known == mechanism && members.iter().any(is_related)) {
            Some((_, members)) => members.push(rank),
            None => groups.push((mechanism, vec![rank])),
        }
    }
    let mut tester = exec.map(|exec| FixTester {
        scenario,
        proof_options: options,
        execution_options: exec,
        coverage,
        is_reduced,
        remaining_risks_by_fix: VecMap::new(),
        quorum_fix: None,
        violated: flaws.iter().map(|flaw| flaw.example.invariant.clone()).collect_set(),
    });
    for (_, ranks) in groups {
        let members = ranks.iter().filter_map(|rank| Some((&flaws[*rank], problems[*rank].as_ref()?))).collect_vec();
        let fix = tester.as_mut().map(|tester| tester.find_fix(&members)).transpose()?.flatten();
        let group = (ranks.len() > 1).then(|| flaws[ranks[0]].id.clone());
        for rank in ranks {
            let flaw = &mut flaws[rank];
            (flaw.fix, flaw.group) = (fix.clone().or(flaw.fix.take()), group.clone());
        }
    }
    Ok(())
}

/// Gives the flaw its cause, and its fix in words. `indexes` has the scenario for each number of faults.
fn add_cause(flaw: &mut Risk, problem: &DiagnosedProblem, indexes: &[ScenarioIndex<'_>]) -> Option<Mechanism> {
    let cause = *problem.causes.first()?;
    flaw.cause = Some(cause.rule().id());
    cause.rule().explanation.clone_into(&mut flaw.explanation);
    if problem.causes[1..].contains(&RootCause::DrainOverridden) {
        flaw.explanation += &format!(" {}", RootCause::DrainOverridden.rule().explanation);
    }
    flaw.moment.clone_from(&problem.moment);
    flaw.runbook = problem.runbook.as_ref().map(|blame| blame.line.clone());
    let has_lost_quorum = problem.evidence.quorum_loss.is_some() && flaw.example.invariant == invariants::APP_QUORUM;
    if has_lost_quorum || matches!(problem.subject, AffectedObject::Tasks(_)) {
        flaw.application = problem.subject.target().map(|app| indexes[0].app(app).name.clone());
        flaw.name_application();
    }
    let remedy = indexes.get(flaw.faults as usize)?.remedy_for_causes(problem.subject.target(), &problem.causes);
    // No value follows from the cause alone, because a fault lengthens every delay.
    let words = name_other_workload(remedy.words.clone(), remedy.first_changes(), flaw);
    let fix = problem.runbook.as_ref().and_then(|blame| blame.fix.clone()).unwrap_or(words);
    flaw.fix = Some(FlawFix::untested(fix.clone()));
    Some(Mechanism {
        cause,
        fix,
        faults: flaw.faults,
        control_plane: flaw.control_plane,
        runbook: flaw.runbook.clone(),
    })
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct FixTestCacheKey {
    set_arguments: Vec<String>,
    fault_kinds: Vec<&'static str>,
    faults: u32,
    /// Whether the fix must also be tested on random seeds, because only those show the harm.
    needs_sampling: bool,
}

/// Tests whether a scenario change, such as an extra replica, prevents the harm from a fault. Each test searches the
/// changed scenario again with the fault kinds that did the worst harm.
struct FixTester<'a, 'w> {
    scenario: &'a Scenario,
    proof_options: &'a ProveOptions,
    execution_options: &'a ExecOptions<'w>,
    coverage: InjectionCoverage,
    /// Whether the search skipped equivalent injection points, so that it tested few of a set of like workloads.
    is_reduced: bool,
    /// The flaws that remain with each tested fix. `None` if the changed scenario could not be tested with faults.
    remaining_risks_by_fix: VecMap<FixTestCacheKey, Option<Vec<Risk>>>,
    /// The changes that were found to keep etcd's quorum under a fault, and the scenario with those changes applied.
    quorum_fix: Option<(Vec<SettingChange>, Scenario)>,
    /// The invariants that faults violate without any fix.
    violated: VecSet<String>,
}

impl FixTester<'_, '_> {
    /// Finds and tests one fix for a group of flaws, the worst of which is first.
    fn find_fix(&mut self, group: &[(&Risk, &DiagnosedProblem)]) -> Result<Option<FlawFix>, SearchFailure> {
        let Some(&(flaw, problem)) = group.first() else { return Ok(None) };
        // Few workload changes help while etcd has no quorum. So for a control-plane fault, start from the changes that
        // were already found to keep the quorum. Only a longer sleep may outlast the outage.
        let base = self.quorum_fix.clone().filter(|_| flaw.control_plane);
        if base.is_some() && problem.causes == [RootCause::SlowEndpointUpdate] {
            let alone = self.extend_fix(group, None)?.filter(|fix| fix.tested);
            if alone.is_some() {
                return Ok(alone);
            }
        }
        self.extend_fix(group, base)
    }

    /// Adds remedies to the changes of `base` until the flaws are gone.
    fn extend_fix(
        &mut self,
        group: &[(&Risk, &DiagnosedProblem)],
        base: Option<(Vec<SettingChange>, Scenario)>,
    ) -> Result<Option<FlawFix>, SearchFailure> {
        let Some(&(flaw, problem)) = group.first() else { return Ok(None) };
        let kinds = fault_kinds_of_worst_run(flaw, self.proof_options);
        if kinds.is_empty() {
            return Ok(None);
        }
        let (document, subjects) = (load::document(self.scenario), self.subjects(group));
        let names = subjects.iter().flatten().map(|app| &self.scenario.spec.apps[*app].name).collect_set();
        // A fix that only turns a total outage into dropped requests has not removed the harm.
        let remains = |other: &Risk| {
            let is_named = other.example.workload.as_ref().is_some_and(|name| names.contains(name));
            group.iter().any(|(flaw, _)| {
                (&other.example.invariant, other.control_plane) == (&flaw.example.invariant, flaw.control_plane)
                    && (is_named || flaw.example.workload == other.example.workload)
            })
        };
        let (mut changes, mut changed) = base.unwrap_or_else(|| (Vec::new(), self.scenario.clone()));
        let mut causes = problem.causes.clone();
        let mut partial: Option<FlawFix> = None;
        for _ in 0..MAX_REMEDIES_PER_FIX {
            let faulted = with_objective_for(&changed, self.proof_options, flaw.faults);
            let index = ScenarioIndex::new(&faulted);
            let remedies = subjects.iter().map(|app| index.remedy_for_causes(*app, &causes)).collect_vec();
            let step = remedies.iter().flat_map(Remedy::first_changes).collect_vec();
            if step.is_empty() {
                break;
            }
            for new in step {
                changes.retain(|old| new.path() != old.path());
                changes.push(new.clone());
            }
            let set = changes.iter().map(SettingChange::to_cli_override).collect_vec();
            let parsed = load::parse_with(&self.scenario.name, &document, (&set, None), &self.scenario.own);
            let Ok(scenario) = parsed else { break };
            changed = scenario;
            let needs_sampling = group.iter().all(|(flaw, _)| flaw.needs_sampling);
            let fault_kinds = kinds.iter().map(|kind| kind.entry.name).collect_vec();
            let key = FixTestCacheKey { set_arguments: set.clone(), fault_kinds, faults: flaw.faults, needs_sampling };
            let Some(remaining) = self.remaining_flaws(key, &changed, &kinds)? else { break };
            let left = remaining.iter().filter(|other| remains(other));
            let Some(left) = left.max_by_key(|other| other.example.severity_sort_key()).cloned() else {
                let description = describe(&changes, flaw, group.len());
                if flaw.example.invariant == invariants::ETCD_QUORUM {
                    self.quorum_fix = Some((changes, changed));
                }
                return Ok(Some(FlawFix { description, set, tested: true, unknown: false }));
            };
            let diagnosed = self.diagnose(&changed, &left)?;
            if let Some(next) = diagnosed.filter(|it| subjects.contains(&it.subject.target())) {
                causes = next.causes;
            }
            if flaw.example.is_reduced_in(&left.example) {
                let description =
                    self.partial_fix(describe(&changes, flaw, group.len()), flaw, problem, &changed, &causes);
                partial = Some(FlawFix { set, ..FlawFix::untested(description) });
            } else if partial.as_ref().is_none_or(|fix| fix.set.is_empty()) {
                let in_runbook = problem.runbook.as_ref().and_then(|blame| blame.fix.clone());
                partial = Some(in_runbook.map_or_else(FlawFix::none_known, FlawFix::untested));
            }
        }
        let by_hand =
            partial.as_ref().filter(|fix| fix.unknown).and_then(|_| self.fix_by_hand(flaw, problem, &changed));
        Ok(by_hand.or(partial))
    }

    /// The fix of the main cause, if no setting of `changed` stands for it, as for five zones. No test has ruled it out.
    fn fix_by_hand(&self, flaw: &Risk, problem: &DiagnosedProblem, changed: &Scenario) -> Option<FlawFix> {
        let [first, last] = [self.scenario, changed].map(|scenario| {
            let faulted = with_objective_for(scenario, self.proof_options, flaw.faults);
            ScenarioIndex::new(&faulted).remedy_for_causes(problem.subject.target(), &problem.causes[..1])
        });
        let was_tested = !first.first_changes().is_empty() && last.manual_steps == first.words;
        let has_setting = !last.first_changes().is_empty();
        (!was_tested && !has_setting).then(|| FlawFix::untested(last.manual_steps))
    }

    fn diagnose(&self, changed: &Scenario, flaw: &Risk) -> Result<Option<DiagnosedProblem>, SearchFailure> {
        let flaws = std::slice::from_ref(flaw);
        let diagnose = || diagnose_each(changed, self.proof_options, flaws, Some(self.execution_options.stop));
        Ok(catch_enumerated_failure(diagnose)?.pop().flatten())
    }

    /// The words for changes that reduce a flaw's harm. The scenario `changed` keeps the rest, because of `causes`.
    fn partial_fix(
        &self,
        changes: String,
        flaw: &Risk,
        problem: &DiagnosedProblem,
        changed: &Scenario,
        causes: &[RootCause],
    ) -> String {
        let faulted = with_objective_for(changed, self.proof_options, flaw.faults);
        let rest = ScenarioIndex::new(&faulted).remedy_for_causes(problem.subject.target(), causes).manual_steps;
        let in_runbook = problem.runbook.as_ref().and_then(|blame| blame.fix.clone());
        in_runbook.unwrap_or_else(|| format!("{changes}; for the harm that remains: {rest}"))
    }

    /// The workloads to change, or `None` for the cluster. After a reduced search, these include the workloads that are
    /// configured like a harmed one, because they have its flaw too.
    fn subjects(&self, group: &[(&Risk, &DiagnosedProblem)]) -> VecSet<Option<AppId>> {
        let mut subjects = group.iter().map(|(_, problem)| problem.subject.target()).collect_set();
        if self.is_reduced && group.iter().all(|(_, problem)| !problem.subject.is_stated()) {
            let classes = alike::classes(self.scenario);
            let harmed = subjects.iter().flatten().map(|app| classes[*app]).collect_set();
            subjects.extend(classes.entries().filter(|(_, class)| harmed.contains(*class)).map(|(app, _)| Some(app)));
        }
        subjects
    }

    /// Whether a fix does harm elsewhere: `changed` does not hold without faults, or one of its `flaws` violates a
    /// stated invariant that was kept before. Always false if the scenario states no invariant.
    fn does_new_harm(&self, changed: &Scenario, flaws: &[Risk]) -> Result<bool, SearchFailure> {
        if !changed.states_invariants() {
            return Ok(false);
        }
        let is_new = |name: &String| changed.states_invariant(name) && !self.violated.contains(name);
        let ExecOptions { jobs, stop, is_out_of_time: over, .. } = *self.execution_options;
        let mut exec =
            ExecOptions { jobs, progress: &|_, _, _| {}, stop, is_out_of_time: over, journal: &mut NoJournal };
        let fault_free = with_objective_for(changed, self.proof_options, 0);
        let failure = Cases::new(&fault_free).first_failure(0, &BatchRunner::new(&mut exec)?)?;
        Ok(failure.is_some() || flaws.iter().any(|flaw| is_new(&flaw.example.invariant)))
    }

    /// The flaws that `kinds` still cause in `changed`. `None` if that could not be tested, or no test is left.
    fn remaining_flaws(
        &mut self,
        key: FixTestCacheKey,
        changed: &Scenario,
        kinds: &[&'static FaultEntry],
    ) -> Result<Option<&[Risk]>, SearchFailure> {
        let tested = self.remaining_risks_by_fix.len();
        if tested < MAX_CANDIDATE_FIXES && !self.remaining_risks_by_fix.contains_key(&key) {
            (self.execution_options.progress)(&SearchStage::FlawFixes, tested as u64, 0);
            let (kinds, asked) = (kinds.to_vec(), self.proof_options);
            let bound = (asked.bound * FIX_TEST_BOUND_FACTOR).min(f64::midpoint(asked.bound, 1.0));
            let options = match key.needs_sampling {
                true => ProveOptions { kinds, bound, ..asked.for_helper_search() },
                false => ProveOptions { invariants: asked.invariants.clone(), ..quick_proof_options(kinds) },
            };
            let options = ProveOptions { faults: key.faults, ..options };
            let found = match search_flaws(changed, &options, self.coverage, self.execution_options) {
                Err(SearchFailure::Broken { never_healthy: Some(_), .. }) => None,
                proof => Some(proof?).filter(tested_all_faults).map(|proof| proof.risks.flaws),
            };
            let is_harmful = self.does_new_harm(changed, found.as_deref().unwrap_or_default())?;
            self.remaining_risks_by_fix.insert(key.clone(), found.filter(|_| !is_harmful));
        }
        Ok(self.remaining_risks_by_fix.get(&key).and_then(Option::as_deref))
    }
}

/// Names each kind of change once, and says so if the changes reach more workloads than there are flaws to fix.
fn describe(changes: &[SettingChange], worst: &Risk, flaw_count: usize) -> String {
    let mut seen = VecSet::new();
    let summary = remedies::summarize_changes(changes.iter().filter(|change| seen.insert(&change.summary)));
    match changes.iter().filter_map(SettingChange::workload).collect_set().len() {
        workloads if workloads > flaw_count => format!("{summary}, for all {workloads} workloads with these settings"),
        _ => name_other_workload(summary, changes, worst),
    }
}

/// Says which workload to change if that is not the harmed one, but a proxy in front of it, for example.
fn name_other_workload(summary: String, changes: &[SettingChange], flaw: &Risk) -> String {
    let changed = changes.iter().filter_map(SettingChange::workload).collect_set().into_iter().collect_vec();
    match (&changed[..], &flaw.example.workload) {
        ([changed], Some(harmed)) if changed != harmed => format!("{summary} for workload {changed}"),
        _ => summary,
    }
}

pub(crate) fn fault_kinds_of_worst_run(flaw: &Risk, options: &ProveOptions) -> Vec<&'static FaultEntry> {
    let keys = flaw.example.faults.iter().flatten().filter(|(key, _)| key == "kind");
    let names = keys.map(|(_, name)| name.trim_matches('"')).collect_vec();
    options.kinds.iter().copied().filter(|kind| names.contains(&kind.entry.name)).collect_vec()
}

/// Options for a quick search that injects these fault kinds systematically and samples only a few seeds.
pub(crate) fn quick_proof_options(kinds: Vec<&'static FaultEntry>) -> ProveOptions {
    ProveOptions { kinds, seeds: QUICK_SEARCH_SEED_COUNT, statics: false, ..ProveOptions::default() }
}

/// Whether the search finished its first runs with the most faults, rather than stopping before or during them. A
/// search with several faults stops at its first flaw.
fn tested_all_faults(proof: &Proof) -> bool {
    let first = proof.stages.iter().find(|stage| stage.faults == proof.scope.faults);
    first.is_some_and(|stage| stage.complete) && (proof.scope.faults == 1 || proof.risks.flaws.is_empty())
}

/// Searches seeds and faults only to find avoidable harm, as part of a larger search. Reports no progress, stores no
/// results, builds no counterexample and does not measure when faults do harm.
pub(crate) fn search_flaws(
    scenario: &Scenario,
    options: &ProveOptions,
    coverage: InjectionCoverage,
    outer: &ExecOptions<'_>,
) -> Result<Proof, SearchFailure> {
    let ExecOptions { jobs, stop, is_out_of_time: over, .. } = *outer;
    let mut exec = ExecOptions { jobs, progress: &|_, _, _| {}, stop, is_out_of_time: over, journal: &mut NoJournal };
    let mut mode = FaultSearchConfig::full(FaultAnalysisDepth::ClassifyHarm);
    mode.options.reach = coverage;
    search_for_violation(scenario, options, mode, None, &mut exec)
}

/// Replays the runs that show the proof's flaws, groups the flaws, and returns them as [`diagnose_each`] does.
pub(crate) fn diagnose_flaws(
    scenario: &Scenario,
    options: &ProveOptions,
    proof: &mut Proof,
    stop: &AtomicBool,
) -> Result<Vec<Option<DiagnosedProblem>>, SearchFailure> {
    let flaws = &mut proof.risks.flaws;
    let problems = catch_enumerated_failure(|| diagnose_each(scenario, options, flaws, Some(stop)))?;
    add_causes_and_fixes(scenario, options, flaws, &problems, InjectionCoverage::Classes, false, None)?;
    Ok(problems)
}
