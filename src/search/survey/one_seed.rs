//! The result of one seed, with a verdict that allows for the gaps and the guesses of its scenario.
//!
//! `complete::run` simulates a scenario exactly as written.

use super::interim;
use crate::base::Collect;
use crate::scenario::caveats::accepted::Severity;
use crate::scenario::loading::load::Scenario;
use crate::scenario::workload::objects::ObjectName;
use crate::search::decision::{self, Waive};
use crate::search::diagnosis::{Examination, examine};
use crate::search::options::policy::Policy;
use crate::search::runs::batch::{Journal, NoJournal};
use crate::search::runs::cases::Condition;
use crate::search::runs::progress::SearchStage;
use crate::search::sensitivity::capacity::AssumptionReview;
use crate::search::sensitivity::monitor::Monitor;
use crate::search::sensitivity::trial::Trial;
use crate::search::sensitivity::{Inquiry, estimates, workloads_at_risk};
use crate::search::table::sample::{Case, Sample};
use crate::search::table::{Column, Table};
use crate::sim::drivers::complete::FinishedRun;
use crate::sim::result::caveats::Caveats;
use crate::sim::result::findings::Finding;
use crate::sim::result::outcome::{Outcome, Reason, Verdict};
use crate::sim::result::replay::Replay;
use crate::sim::result::status::{Workload, WorkloadStatus};
use crate::sim::simulation::{RunError, RunOptions};
use crate::world::ids::AppId;

/// Runs one seed like `complete::run`, and adjusts the verdict for manifest contents that could not be simulated
/// and for settings that were guessed because the manifests do not give them.
///
/// Testing the guessed settings takes extra runs, whose number does not depend on the number of workloads.
///
/// # Errors
/// As `complete::run`.
pub fn run(scenario: &Scenario, seed: u64, run_options: RunOptions<'_>) -> Result<FinishedRun, RunError> {
    Ok(run_seed(scenario, seed, run_options, None, &|_, _, _| {}, &NoJournal)?.run)
}

/// A run that stands for a whole result, and the table behind it.
pub(crate) struct Concluded {
    pub(crate) run: FinishedRun,
    pub(crate) table: Table,
}

/// Like [`run`], and also returns the table. `waive` is given if a gate is to judge the result. `stage` is told of each
/// run that tests an assumption, and `journal` of the findings before those.
pub(crate) fn run_seed(
    scenario: &Scenario,
    seed: u64,
    run_options: RunOptions<'_>,
    waive: Option<Waive<'_>>,
    stage: &dyn Fn(&SearchStage, u64, u64),
    journal: &dyn Journal,
) -> Result<Concluded, RunError> {
    let monitor = Monitor::of_seed(run_options, stage);
    let (mut run, examination) = examine(scenario, scenario, seed, run_options)?;
    let mut table = table_of_one(scenario, &run.outcome, examination);
    let affected = workloads_at_risk(scenario, &run.outcome);
    let review = match table.has_accepted_harm() {
        true => AssumptionReview::default(),
        false => AssumptionReview::blame(scenario, &run, &affected, monitor)?.unwrap_or_default(),
    };
    let effective = review.scenario_to_simulate(scenario);
    if review.blames_capacity() {
        let examination;
        (run, examination) = examine(&effective, scenario, seed, run_options)?;
        table = table_of_one(&effective, &run.outcome, examination);
    }
    journal.keep_interim(&|| interim::of_table(&table, &effective));
    table.overrides = review.overrides(&effective);
    run.outcome.worst.add(run.outcome.lows(&scenario.spec), &Replay::new(seed, &table.overrides));
    if waive.is_some() {
        table.describe_input(scenario);
    }
    let trial = Trial::Seed(seed);
    let inquiry = Inquiry {
        original: scenario,
        effective: &effective,
        review: &review,
        waive,
        searched: trial,
        trial,
        is_cheap: true,
        monitor,
    };
    let caveats = inquiry.caveats(&mut table)?;
    run.outcome.findings = table.findings();
    run.outcome.invariants = table.invariants(&effective);
    let mut concluded = conclude(run, table, &effective, caveats);
    let outcome = &mut concluded.run.outcome;
    let findings = outcome.findings.iter_mut().collect_vec();
    estimates::review(&effective, findings, &mut outcome.caveats, trial, run_options)?;
    Ok(concluded)
}

fn table_of_one(scenario: &Scenario, outcome: &Outcome, examination: Examination) -> Table {
    let mut table = Table::new(scenario);
    let case = Case { seed: outcome.seed, ..Case::default() };
    table.add_sample(Sample::new(Column::Cases(Condition::Plain), case, true, outcome, examination.safe));
    let replay = Replay::new(outcome.seed, &[]);
    for finding in &outcome.findings {
        table.quote(Finding { replay: Some(replay.clone()), ..finding.clone() });
    }
    table.add_ambiguities(&Policy::of(scenario));
    table
}

/// The workloads that pass although no PDB keeps one of their pods. An allowed loss counts only if it rests on the
/// default start-up time, which a search does not vary.
pub(crate) fn protected_by_timing(scenario: &Scenario, workloads: &[Workload]) -> Vec<ObjectName> {
    if scenario.plan.strategy.is_calculated() {
        return Vec::new();
    }
    let policy = Policy::of(scenario);
    let defaults = scenario.default_starters().into_iter().collect_set();
    let statuses = workloads.iter().map(|workload| (&workload.object, workload.status)).collect_map();
    let passes = |app: &AppId| match statuses.get(scenario.workload_object_name(*app)) {
        Some(WorkloadStatus::Safe) => true,
        Some(WorkloadStatus::Accepted) => defaults.contains(app) && !policy.exempts(*app, Severity::Outage),
        Some(WorkloadStatus::Harmed | WorkloadStatus::NotTested | WorkloadStatus::NoClients) | None => false,
    };
    let apps = scenario.unprotected().into_iter().filter(passes).filter(|app| !is_scaled_under_pdb(scenario, *app));
    apps.map(|app| scenario.workload_object_name(app).clone()).collect_vec()
}

/// Whether the runbook adds replicas to a workload that has a PDB, which may then protect it.
fn is_scaled_under_pdb(scenario: &Scenario, app: AppId) -> bool {
    let replicas = scenario.spec.apps[app].replicas;
    let is_scaled_up = scenario.scaled_replicas(app).any(|count| count > replicas);
    is_scaled_up && scenario.spec.budgets.iter().any(|budget| budget.apps.contains(&app))
}

/// The violation behind a finding of another run than the one that is shown.
fn reason_of(finding: &Finding) -> Reason {
    let message = format!("{}: {}", finding.object, finding.problem);
    let at_s = finding.at_s.unwrap_or_default();
    Reason { invariant: finding.invariant.clone(), at_s, message, cause: finding.chain.clone() }
}

/// Gives a run of `scenario` the verdict and the workloads of `table`.
pub(crate) fn conclude(mut run: FinishedRun, table: Table, scenario: &Scenario, caveats: Caveats) -> Concluded {
    let outcome = &mut run.outcome;
    outcome.verdict = decision::verdict(&table, &Policy::of(scenario));
    outcome.minor = table.is_minor();
    outcome.workloads = table.workloads();
    let safe = outcome.workloads.iter().filter(|workload| workload.status == WorkloadStatus::Safe);
    outcome.safe_workloads = safe.map(|workload| workload.object.clone()).collect_vec();
    if table.has_drained {
        outcome.unprotected = protected_by_timing(scenario, &outcome.workloads);
    }
    outcome.caveats = Caveats { failed_commands: outcome.upgrade.tolerated_failures(), ..caveats };
    if outcome.reasons.is_empty() {
        let in_focus = outcome.findings.iter().filter(|finding| finding.focused && !finding.accepted);
        outcome.reasons.extend(in_focus.map(reason_of));
    }
    if outcome.verdict == Verdict::Undecided {
        for (name, message) in table.margins.unproven() {
            if outcome.reasons.iter().all(|reason| reason.invariant != name) {
                outcome.reasons.push(Reason {
                    invariant: name.to_owned(),
                    at_s: outcome.sim_seconds,
                    message,
                    cause: Vec::new(),
                });
            }
        }
        for (invariant, message) in outcome.caveats.caveats_preventing_a_pass() {
            outcome.reasons.push(Reason { invariant: invariant.to_owned(), at_s: 0.0, message, cause: Vec::new() });
        }
    }
    Concluded { run, table }
}
