//! Tests whether a result rests on a [guess](crate::scenario::guesses).
//!
//! - If all harm is due to the assumed node capacity or load balancer, this simulates their better values instead, and
//!   tells the user so.
//! - If the upgrade passes, is minor, or keeps an invariant, it tests the worse value of each assumption. One that
//!   would refute a pass is *open*, and becomes a gap.
//! - If a finding depends on timing, it tests the faster end of each estimate.

mod answers;
mod calls;
pub(crate) mod estimates;
pub(crate) mod monitor;
mod retest;
pub(crate) mod trial;
mod variants;
mod varied;
mod wording;

use std::borrow::Cow;
use std::sync::atomic::AtomicBool;

use super::decision::{self, Waive};
use super::options::policy::Policy;
use super::table::Table;
use super::table::harm::Row;
use crate::base::{Collect, Span, VecMap, VecSet};
use crate::observe::trace::Trace;
use crate::scenario::guesses::row::{Assumed, Guess, Worse};
use crate::scenario::loading::load::Scenario;
use crate::search::runs::progress::SearchStage;
use crate::sim::drivers::complete::FinishedRun;
use crate::sim::result::caveats::{Assumption, Caveats, Coverage};
use crate::sim::result::outcome::{Outcome, Verdict};
use crate::sim::simulation::{RunError, RunOptions};
use crate::world::messages::fact::Fact;
use monitor::Monitor;
use retest::Retest;
use trial::{Trial, run_if_simulable};
use varied::{Failure, Stakes, VariedRun, untested};

/// The infrastructure settings that are guessed when imported manifests do not give them. If the upgrade fails, it is
/// simulated again with more node capacity or connection draining, to see whether the guess is to blame.
const INFRASTRUCTURE_GUESSES: [Guess; 3] = [Guess::LoadBalancer, Guess::NodeSize, Guess::NodeCount];
/// A failure is blamed on the node capacity or load balancer that was guessed at import only if this many seeds pass
/// with more capacity or connection draining. A single pass could be due to different timing.
const CONFIRMATION_SEEDS: u64 = 3;
/// A pod that stays unscheduled for longer than this is taken to fit on no node. An estimate, chosen to exceed the time
/// that a kube-scheduler leader failover takes.
const MAX_NORMAL_POD_PENDING_TIME: Span = Span::secs(30);

pub(super) fn guesses_infrastructure(scenario: &Scenario) -> bool {
    scenario.origin.assumed.iter().any(|assumed| INFRASTRUCTURE_GUESSES.contains(&assumed.topic))
}

/// The workloads whose clients lost requests in a run of `scenario`, or could have, beyond what an allowance covers.
pub(super) fn workloads_at_risk(scenario: &Scenario, outcome: &Outcome) -> VecSet<String> {
    if scenario.criteria.allowances.is_set() {
        let spec = &scenario.spec;
        let exceeding = outcome.problems.values().filter(|problems| problems.excess.is_some());
        let groups = exceeding.flat_map(|problems| &problems.client_groups_at_risk);
        return groups.map(|group| spec.apps[spec.groups[*group].app].name.clone()).collect_set();
    }
    let at_risk = outcome.requests.by_app.iter().filter(|(_, share)| share.lost > 0 || share.exposed_s > 0.0);
    at_risk.map(|(name, _)| name.clone()).collect_set()
}

/// The form of a scenario under which its result is a pass.
pub(crate) struct Pass<'s> {
    scenario: Cow<'s, Scenario>,
    kind: PassKind,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum PassKind {
    /// The scenario as it is.
    Plain,
    /// A gate judges the result. The findings that it lets pass are accepted.
    Gated,
    /// With the allowance that a report suggests for a minor result. The user has not given it, so nothing is open.
    Minor,
}

/// A copy of the scenario in which these kinds of assumed value, such as SIGTERM handling, are replaced by plausible
/// worse ones. `None` if there is no worse value.
pub(crate) fn with_worse_assumptions(scenario: &Scenario, topics: &[Guess]) -> Option<Scenario> {
    topics.iter().fold(None, |so_far: Option<Scenario>, topic| {
        let worse = variants::worsen(so_far.as_ref().unwrap_or(scenario), *topic);
        worse.and_then(|variant| variant.scenario.ok()).or(so_far)
    })
}

/// Records whether an upgrade fails only because of the node capacity or load balancer that was guessed when the
/// manifests were imported. If so, later runs use more capacity or connection draining instead.
#[derive(Clone, Default)]
pub(crate) struct AssumptionReview {
    blamed: Vec<Blame>,
}

/// An upgrade failure that disappears when settings guessed at import, such as the node count, get more favorable
/// values.
#[derive(Clone)]
struct Blame {
    guesses: Vec<Guess>,
    /// The outcome of the run that failed with the guessed settings, and the workloads or node pools whose settings are
    /// improved to make it pass.
    failing_run: VariedRun,
}

impl AssumptionReview {
    /// If the upgrade failed in `run`, checks whether it passes with more node capacity or connection draining than was
    /// guessed when the manifests were imported. Returns whether it does, and then simulates that from now on.
    /// `affected` are the workloads that the guess puts at risk.
    pub(crate) fn blame(
        &mut self,
        scenario: &Scenario,
        run: &FinishedRun,
        affected: &VecSet<String>,
        monitor: Monitor<'_, '_>,
    ) -> Result<bool, RunError> {
        if run.outcome.verdict != Verdict::Refuted {
            return Ok(false);
        }
        let mut suspects = suspected_assumptions(scenario, run, monitor.run_options.stop)?;
        // The capacity is enlarged once, as in a replay, where the enlarged value is stated.
        let is_capacity = |topic: &Guess| *topic != Guess::LoadBalancer;
        suspects.retain(|topic| !self.topics().iter().any(|known| is_capacity(known) == is_capacity(topic)));
        let together = (suspects.len() > 1).then_some(suspects.as_slice());
        for topics in suspects.chunks(1).chain(together) {
            let Some(variant) = variants::improve(scenario, topics) else { continue };
            let variants::Variant { scenario: Ok(favorable), changed } = variant else {
                continue;
            };
            if passes_confirmation(&favorable, run.outcome.seed, monitor)? {
                let mut failure = Failure::of(scenario, run.outcome.clone(), &VecSet::new());
                failure.iter_mut().for_each(|failure| failure.extend(affected));
                let failing_run = VariedRun { changed, is_simulated: true, failure, ..VariedRun::default() };
                self.blamed.push(Blame { guesses: topics.to_vec(), failing_run });
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// A review that blames every guess that a run could, without simulating. Only [`Self::pins`] has a use for it.
    pub(super) fn of_suspects(scenario: &Scenario, lacked_nodes: bool) -> AssumptionReview {
        // A stated count keeps the size too.
        let capacity = [Guess::NodeCount, Guess::NodeSize].into_iter().find(|guess| scenario.assumes(*guess));
        let mut blamed = Vec::new();
        for guess in capacity.filter(|_| lacked_nodes).into_iter().chain([Guess::LoadBalancer]) {
            let Some(variant) = variants::improve(scenario, &[guess]) else { continue };
            let failing_run = VariedRun { changed: variant.changed, ..VariedRun::default() };
            blamed.push(Blame { guesses: vec![guess], failing_run });
        }
        AssumptionReview { blamed }
    }

    fn blame_of(&self, topic: Guess) -> Option<&Blame> {
        self.blamed.iter().find(|blamed| blamed.guesses.contains(&topic))
    }

    fn topics(&self) -> Vec<Guess> {
        self.blamed.iter().flat_map(|blamed| &blamed.guesses).copied().collect_vec()
    }

    /// Whether more node capacity or connection draining is simulated, because the upgrade fails only with the values
    /// that were guessed at import.
    pub(crate) const fn blames_infrastructure(&self) -> bool {
        !self.blamed.is_empty()
    }

    /// Returns `scenario` unchanged, or a copy with more node capacity or connection draining if it fails only because
    /// of the values assumed for those.
    pub(crate) fn scenario_to_simulate<'p>(&self, scenario: &'p Scenario) -> Cow<'p, Scenario> {
        let favorable = variants::improve(scenario, &self.topics());
        favorable.and_then(|it| it.scenario.ok()).map_or(Cow::Borrowed(scenario), Cow::Owned)
    }

    /// The `--set` arguments that turn the user's scenario into `effective`, from [`Self::scenario_to_simulate`].
    pub(crate) fn overrides(&self, effective: &Scenario) -> Vec<String> {
        self.values_in(effective, |guess| guess.row().better.map_or(&[], |better| better.keys))
    }

    /// The `--set` arguments that state the blamed guesses as they are, so that no run replaces them.
    pub(super) fn pins(&self, original: &Scenario) -> Vec<String> {
        self.values_in(original, |guess| guess.row().keys)
    }

    fn values_in(&self, scenario: &Scenario, keys_of: fn(Guess) -> &'static [&'static str]) -> Vec<String> {
        let sets = |it: &Blame| variants::overrides(scenario, &it.guesses, &it.failing_run.changed, keys_of);
        self.blamed.iter().flat_map(sets).collect_vec()
    }

    /// Like [`Self::scenario_to_simulate`], with those of the findings `ids` accepted that can be.
    pub(crate) fn waiving(&self, scenario: &Scenario, ids: &[String]) -> Option<Scenario> {
        let mut waived = scenario.clone().accepting(&scenario.acceptable(ids)).ok()?;
        waived.criteria.objective.clone_from(&scenario.criteria.objective);
        waived.origin.assumed.clone_from(&scenario.origin.assumed);
        Some(self.scenario_to_simulate(&waived).into_owned())
    }

    /// `None` if the result in `table`, which is that of `effective`, is a failure. `waive` is given if a gate is to
    /// judge it.
    pub(crate) fn pass<'s>(
        &self,
        original: &Scenario,
        effective: &'s Scenario,
        table: &Table,
        waive: Option<Waive<'_>>,
    ) -> Option<Pass<'s>> {
        if !decision::is_refuted(table, &Policy::of(original)) {
            let kind = if waive.is_some() { PassKind::Gated } else { PassKind::Plain };
            return table.untested().next().is_none().then_some(Pass { scenario: Cow::Borrowed(effective), kind });
        }
        let ids = waive.and_then(|waive| waive(table));
        if let Some(waived) = ids.and_then(|ids| self.waiving(&original.for_search(), &ids)) {
            return Some(Pass { scenario: Cow::Owned(waived), kind: PassKind::Gated });
        }
        let allowing = table.is_minor().then(|| effective.allowing_minor()).flatten()?;
        Some(Pass { scenario: Cow::Owned(allowing), kind: PassKind::Minor })
    }

    /// Simulates a worse value of each guess in the runs of `trial`, to see whether the `pass` or an invariant would
    /// then fail. Records that in `table`, and returns all that limits its verdict.
    pub(crate) fn caveats(
        &self,
        scenario: &Scenario,
        pass: Option<&Pass<'_>>,
        table: &mut Table,
        trial: Trial,
        monitor: Monitor<'_, '_>,
    ) -> Result<Caveats, RunError> {
        let policy = Policy::of(scenario);
        let scenario = pass.map_or(scenario, |pass| &pass.scenario);
        let mut entries = scenario.guesses();
        let stakes = stakes(pass, table);
        let mut assumptions = self.test(scenario, &entries, &stakes, trial, monitor)?;
        let is_pass = pass.is_some_and(|pass| pass.kind != PassKind::Minor);
        let counted = entries.iter().filter(|entry| !policy.accepts(entry.topic)).cloned().collect_vec();
        let retest = Retest { review: self, stakes: &stakes, policy: &policy, is_pass, monitor };
        if let Some(focus) = &table.focus {
            retest.in_focus(scenario, focus, &counted, &mut assumptions)?;
        }
        retest.further(scenario, counted, &mut assumptions, trial, table.cases_to_vary())?;
        if table.totals.most_faults > 0 {
            assumptions.iter_mut().for_each(varied::doubt_under_faults);
        }
        if let Some((entry, assumption)) = pass.and_then(|_| calls::assumption(scenario, table)) {
            entries.push(entry);
            assumptions.push(assumption);
        }
        answers::add(scenario, &entries, &self.replaced(scenario), &mut assumptions);
        for assumption in &mut assumptions {
            assumption.accepted = policy.accepts(assumption.topic);
        }
        table.add_assumptions(&assumptions, is_pass.then(|| trial.seeds().count() as u64));
        Ok(Caveats {
            gaps: table.gaps.iter().chain(&table.open_assumptions).cloned().collect_vec(),
            unused: scenario.origin.unused.clone(),
            left_out: drain_note(scenario, table).into_iter().chain(scenario.origin.left_out.clone()).collect_vec(),
            assumptions,
            coverage: coverage(scenario),
            strict: policy.counts_residual_risks(),
            holds_on_guesses: decision::holds_on_guesses(table, &policy),
            ..Caveats::default()
        })
    }

    fn test(
        &self,
        scenario: &Scenario,
        entries: &[Assumed],
        stakes: &Stakes,
        trial: Trial,
        monitor: Monitor<'_, '_>,
    ) -> Result<Vec<Assumption>, RunError> {
        let is_tested = stakes.has_pass || !stakes.invariants.is_empty();
        let topics = entries.chunk_by(|one, next| one.topic == next.topic).collect_vec();
        let needs_runs = |topic: Guess| self.blame_of(topic).is_none() && !matches!(topic.row().worse, Worse::Untested);
        let tested = topics.iter().copied().filter(|entries| is_tested && needs_runs(entries[0].topic)).collect_vec();
        let runs = monitor.map(&SearchStage::Assumptions, &tested, |entries, options| {
            VariedRun::worsen(scenario, entries, stakes, trial, options)
        });
        let mut runs = tested.iter().map(|entries| entries[0].topic).zip(runs).peekable();
        let mut assumptions = Vec::new();
        for entries in topics {
            let blamed = self.blame_of(entries[0].topic);
            let worse = runs.next_if(|(topic, _)| *topic == entries[0].topic);
            let worse = worse.map(|(_, run)| run).transpose()?;
            let run = blamed.map(|blamed| &blamed.failing_run).or(worse.as_ref().filter(|_| stakes.has_pass));
            for entry in entries {
                let mut described =
                    run.map_or_else(|| untested(entry), |run| run.describe(scenario, entry, blamed.is_some()));
                described.invariant_warnings = worse.iter().flat_map(|run| run.warnings(scenario, entry)).collect_vec();
                assumptions.push(described);
            }
        }
        Ok(assumptions)
    }

    /// The values that `effective` has in place of the blamed guesses.
    fn replaced(&self, effective: &Scenario) -> answers::Replaced {
        let mut replaced = answers::Replaced::new();
        for Blame { guesses, failing_run } in &self.blamed {
            for row in guesses.iter().map(|guess| guess.row()) {
                let keys = [row.keys, row.better.map_or(&[], |better| better.keys)].concat();
                let values = variants::values(effective, row.guess, &failing_run.changed, &keys);
                replaced.extend(values.into_iter().map(|(name, values)| ((row.guess.id(), name), values)));
            }
        }
        replaced
    }
}

fn stakes(pass: Option<&Pass<'_>>, table: &Table) -> Stakes {
    let is_gated = pass.is_some_and(|pass| pass.kind == PassKind::Gated);
    let cluster_keys = table.harms().map(|harm| &harm.key).filter(|key| !matches!(key.row, Row::Object(_)));
    Stakes {
        has_pass: pass.is_some(),
        invariants: table.margins.kept(),
        needs_worst: is_gated,
        known: cluster_keys.filter(|_| is_gated).cloned().collect_set(),
    }
}

fn drain_note(scenario: &Scenario, table: &Table) -> Option<String> {
    let has_pods = scenario.spec.apps.iter().any(|app| app.replicas > 0 && !app.is_daemon());
    let is_undrained = has_pods && !table.has_drained && table.is_complete() && !scenario.plan.strategy.is_calculated();
    is_undrained.then(|| "no node is drained, so budgets and evictions are not tested".to_owned())
}

fn coverage(scenario: &Scenario) -> Coverage {
    let apps = &scenario.spec.apps;
    let workloads = apps.ids().filter(|app| !scenario.spec.is_template(*app) && !scenario.omits(*app)).collect_vec();
    let empty = workloads.iter().filter(|app| apps[**app].replicas == 0 && !apps[**app].is_daemon()).collect_vec();
    Coverage {
        workloads: workloads.len(),
        with_clients: scenario.served_workloads().len(),
        has_empty_workload: !empty.is_empty(),
        lacks_pods: scenario.lacks_pods(),
    }
}

fn passes_confirmation(scenario: &Scenario, first_seed: u64, monitor: Monitor<'_, '_>) -> Result<bool, RunError> {
    for done in 0..CONFIRMATION_SEEDS {
        monitor.report(&SearchStage::Infrastructure, done, CONFIRMATION_SEEDS);
        let finished = run_if_simulable(scenario, first_seed.wrapping_add(done), monitor.run_options)?;
        if finished.is_none_or(|finished| finished.outcome.verdict != Verdict::Holds) {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Returns the infrastructure settings guessed at import, such as the node count, that may have made `run` fail. Node
/// count and size are included only if a pod stayed Pending. Otherwise more nodes would merely change the order of
/// evictions, and could hide a problem of the workload.
fn suspected_assumptions(
    scenario: &Scenario,
    run: &FinishedRun,
    stop: Option<&AtomicBool>,
) -> Result<Vec<Guess>, RunError> {
    let mut suspects = INFRASTRUCTURE_GUESSES.to_vec();
    suspects.retain(|topic| scenario.assumes(*topic));
    if suspects.iter().any(|topic| *topic != Guess::LoadBalancer) {
        let lacked_nodes = match &run.trace {
            Some(trace) => had_pending_pod(trace),
            None => run_if_simulable(scenario, run.outcome.seed, RunOptions { trace: true, stop, progress: None })?
                .and_then(|traced| traced.trace)
                .is_some_and(|trace| had_pending_pod(&trace)),
        };
        suspects.retain(|topic| lacked_nodes || *topic == Guess::LoadBalancer);
    }
    Ok(suspects)
}

/// Whether a pod that was created during the run stayed unscheduled for longer than [`MAX_NORMAL_POD_PENDING_TIME`].
fn had_pending_pod(trace: &Trace) -> bool {
    let mut waiting = VecMap::new();
    for record in &trace.records {
        if let Fact::PodCreated { pod } = record.fact {
            waiting.insert(pod, record.at);
        } else if let Fact::PodBound { pod, .. } | Fact::PodGone { pod } = record.fact
            && waiting.remove(&pod).is_some_and(|created| record.at.since(created) > MAX_NORMAL_POD_PENDING_TIME)
        {
            return true;
        }
    }
    waiting.into_values().any(|created| trace.end.since(created) > MAX_NORMAL_POD_PENDING_TIME)
}
