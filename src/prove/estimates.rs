//! The estimates that a result can rest on, and the other ends of their ranges.
//!
//! A verdict is always that of the default values. If another value of an estimate would remove a finding, or decide
//! `objective.max_duration` the other way, the report says so in the same sentence.

use std::sync::Arc;

use super::findings::examine;
use super::rules::RootCause;
use super::runs::cases::{Cases, MIN_CASES};
use crate::base::words::format_duration;
use crate::base::{Collect, Span};
use crate::config::printed::printed_key;
use crate::engine::Dist;
use crate::scenario::assumed::{AssumedReplicationValueKind, AssumedValueKind};
use crate::scenario::{Scenario, Severity};
use crate::sim::caveats::DecisiveEstimate;
use crate::sim::findings::Finding;
use crate::sim::outcome::{DURATION, UpgradeResult, Verdict};
use crate::sim::{self, Outcome, OutcomeDetailLevel, RunError, RunOptions};
use crate::strategy::descriptor::{Descriptor, StrategyEvidence};
use crate::world::ids::{AppId, PoolId};
use crate::world::spec::worst_case;

/// The ends of the range of a provider's pace, in percent of the simulated time to replace a node. An estimate, from
/// the published upgrades in `docs/validation.md`.
const PACE_PERCENTS: [(End, u64); 2] = [(End::Faster, 60), (End::Slower, 250)];
/// The longest plausible time for which a node runs on after the request to stop it. An estimate, which covers several
/// status updates of the kubelet.
const LONG_STOP_DELAY: Span = Span::secs(30);
/// How many times faster than assumed a member may plausibly catch up. An estimate. The slower end is tested as an
/// assumption.
const FAST_CATCH_UP_DIVISOR: u64 = 10;
/// The causes that follow from a workload's own settings, however fast the cluster is.
const TIMELESS_CAUSES: [RootCause; 3] =
    [RootCause::SingleReplica, RootCause::PdbAllowsNoEviction, RootCause::PdbOverlap];
/// The causes that a faster replacement of nodes can remove.
const CAUSES_OF_PACE: [RootCause; 2] = [RootCause::DrainTimeout, RootCause::PdbAwaitsPending];

/// One end of the range of a value that the scenario leaves to an estimate.
pub(crate) struct Estimate {
    /// The scenario key that states the real value, as `--set` takes it.
    pub(crate) key: String,
    /// The value at this end, as a clause that follows "if".
    pub(crate) phrase: String,
    pub(crate) end: End,
    /// The scenario with that value. Its `table` is still the original's, so do not parse or save it.
    pub(crate) scenario: Scenario,
    scope: Scope,
}

/// How a value affects the duration of the upgrade.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum End {
    Faster,
    Slower,
}

/// The findings, besides a missed window, that an estimate can decide.
enum Scope {
    Causes(&'static [RootCause]),
    /// The outages and blocked drains of the workloads with these names.
    Workloads(Vec<String>),
}

/// Each estimate that applies to the scenario, once for each end of its range that is not the default. Simulates
/// nothing.
pub(crate) fn estimates(scenario: &Scenario) -> Vec<Estimate> {
    let mut all = Vec::from_iter(stop_delay(scenario));
    all.extend(catch_up(scenario));
    all.extend(strategy_setting(scenario));
    all.extend(PACE_PERCENTS.into_iter().filter_map(|(end, percent)| pace(scenario, end, percent)));
    all
}

/// The pools whose nodes are replaced or rebooted by a tool that was never timed.
fn unmeasured_pools(scenario: &Scenario) -> Vec<PoolId> {
    let tool_of = |pool: PoolId| -> Descriptor {
        let own = scenario.pool_strategies().iter().find(|own| own.pool == pool);
        own.map_or_else(|| scenario.strategy.descriptor(), |own| *own.tool)
    };
    let is_unmeasured = |tool: Descriptor| {
        let stops_nodes = tool.replaces_nodes && !tool.is_calculated || tool.reboots_nodes;
        tool.evidence == StrategyEvidence::Documentation && stops_nodes
    };
    let upgraded = scenario.spec.pools.entries().filter(|(_, pool)| pool.upgrade && pool.count > 0);
    upgraded.map(|(id, _)| id).filter(|id| is_unmeasured(tool_of(*id))).collect_vec()
}

/// The path of a setting of the only one of `names`, or else of all.
fn path(table: &str, names: &[&String], setting: &str) -> String {
    let name = if let [only] = names { printed_key(only) } else { "*".to_owned() };
    format!("{table}.{name}.{setting}")
}

fn pool_path(scenario: &Scenario, pools: &[PoolId], setting: &str) -> String {
    let names = pools.iter().map(|pool| &scenario.spec.pools[*pool].name).collect_vec();
    path("node_pool", &names, setting)
}

/// The time, or the longest of several different ones.
fn describe(times: &[Span]) -> Option<String> {
    let longest = times.iter().max()?;
    let bound = if times.iter().all(|time| time == longest) { "" } else { "up to " };
    Some(format!("{bound}{}", format_duration(longest.as_secs_f64())))
}

fn pace(scenario: &Scenario, end: End, percent: u64) -> Option<Estimate> {
    let mut pools = unmeasured_pools(scenario);
    pools.retain(|pool| {
        let stated = scenario.ext.pace(Some(*pool));
        stated.node_time.is_none() && !stated.states_boot
    });
    pools.first()?;
    let mut other = scenario.clone();
    let mut times = Vec::new();
    for &pool in &pools {
        let machine = &mut Arc::make_mut(&mut other.spec).pools[pool].machine;
        let exact = machine.replacement_time() * percent / 100;
        let time = Span::secs(exact.as_secs_f64().round() as u64);
        machine.set_replacement_time(time);
        Arc::make_mut(&mut other.ext).layout.paces[pool].node_time = Some(time);
        times.push(time);
    }
    Some(Estimate {
        key: pool_path(scenario, &pools, "node_time"),
        phrase: format!("replacing an empty node takes {}", describe(&times)?),
        end,
        scenario: other,
        scope: Scope::Causes(&CAUSES_OF_PACE),
    })
}

fn stop_delay(scenario: &Scenario) -> Option<Estimate> {
    let spec = &scenario.spec;
    let apps = spec.apps.ids().filter(|app| spec.apps[*app].volume.is_some_and(|it| !it.on_node)).collect_vec();
    let hosts_volume =
        |pool: PoolId| apps.iter().any(|app| scenario.ext.layout.node_group_allows_workload(spec, *app, Some(pool)));
    let mut pools = unmeasured_pools(scenario);
    pools.retain(|pool| scenario.ext.pace(Some(*pool)).stop_delay.is_none() && hosts_volume(*pool));
    pools.first()?;
    let mut other = scenario.clone();
    for &pool in &pools {
        Arc::make_mut(&mut other.ext).layout.paces[pool].stop_delay = Some(LONG_STOP_DELAY);
    }
    Some(Estimate {
        key: pool_path(scenario, &pools, "stop_delay"),
        phrase: format!("nodes stop {} later and release their volumes", describe(&[LONG_STOP_DELAY])?),
        end: End::Faster,
        scenario: other,
        scope: Scope::Workloads(names_of(scenario, apps)),
    })
}

fn catch_up(scenario: &Scenario) -> Option<Estimate> {
    let topic = AssumedValueKind::Replication(AssumedReplicationValueKind::CatchUpTime);
    let assumed = scenario.assumed.iter().filter(|it| it.topic == topic).flat_map(|it| &it.applies_to).collect_set();
    assumed.first()?;
    let mut other = scenario.clone();
    let mut names = Vec::new();
    let mut members = Vec::new();
    let mut times = Vec::new();
    for application in &mut Arc::make_mut(&mut other.ext).operators.applications {
        let name = &scenario.spec.apps[application.app].name;
        let time = worst_case(&application.catch_up_time) / FAST_CATCH_UP_DIVISOR;
        if assumed.contains(&name) && time >= Span::secs(1) {
            application.catch_up_time = Dist::Fixed(time);
            names.push(name);
            members.extend(application.workloads());
            times.push(time);
        }
    }
    Some(Estimate {
        key: path("app", &names, "replication.catch_up"),
        phrase: format!("a restarted member catches up in {}", describe(&times)?),
        end: End::Faster,
        scenario: other,
        scope: Scope::Workloads(names_of(scenario, members)),
    })
}

fn names_of(scenario: &Scenario, apps: Vec<AppId>) -> Vec<String> {
    apps.into_iter().map(|app| scenario.spec.apps[app].name.clone()).collect_vec()
}

fn strategy_setting(scenario: &Scenario) -> Option<Estimate> {
    let setting = scenario.strategy.descriptor().estimate;
    let setting = setting.filter(|it| scenario.strategy.values.given(it.key).is_none())?;
    let mut other = scenario.clone();
    other.strategy.values.set_default(setting.key, setting.slow);
    Some(Estimate {
        key: format!("strategy.{}", setting.key),
        phrase: setting.phrase.to_owned(),
        end: End::Slower,
        scenario: other,
        scope: Scope::Causes(&[]),
    })
}

/// The runs behind a result.
#[derive(Clone, Copy)]
pub(super) enum Runs {
    /// This seed, without unfavorable conditions.
    Seed(u64),
    /// The first so many [cases](Cases).
    Cases(u64),
}

/// Finds the estimates that decide a finding of `outcome` or its window, and adds them to it. Simulates nothing if
/// there is no such finding or window.
pub(super) fn review(
    scenario: &Scenario,
    outcome: &mut Outcome,
    runs: Runs,
    options: RunOptions<'_>,
) -> Result<(), RunError> {
    let is_window_met = scenario.max_duration.is_some() && outcome.verdict != Verdict::Refuted;
    if !is_window_met && !outcome.findings.iter().any(depends_on_timing) {
        return Ok(());
    }
    let options = RunOptions { trace: false, progress: None, ..options };
    let mut decisive = Vec::new();
    for estimate in estimates(scenario) {
        let ids = match estimate.end {
            End::Faster => {
                estimate.removed_findings(&outcome.findings, runs, options)?.into_iter().map(Some).collect_vec()
            }
            End::Slower if is_window_met && estimate.misses_window(runs, options)? => vec![None],
            End::Slower => Vec::new(),
        };
        for finding in ids {
            decisive.push(DecisiveEstimate { key: estimate.key.clone(), condition: estimate.phrase.clone(), finding });
        }
    }
    outcome.caveats.estimates = decisive;
    for finding in outcome.findings.iter_mut().filter(|finding| depends_on_timing(finding)) {
        let conditions = outcome.caveats.decisive_conditions(Some(&finding.id));
        finding.estimate =
            conditions.map(|conditions| format!("that rests on an estimate, and does not happen {conditions}"));
    }
    Ok(())
}

fn depends_on_timing(finding: &Finding) -> bool {
    let is_severe = matches!(finding.severity, Severity::Blocks | Severity::Outage) && finding.workload.is_some();
    let is_timed = is_severe && !finding.is_preflight() && !has_cause(finding, &TIMELESS_CAUSES);
    !finding.accepted && (finding.invariant == DURATION || is_timed)
}

fn has_cause(finding: &Finding, causes: &[RootCause]) -> bool {
    causes.iter().any(|cause| cause.rule().id() == finding.cause)
}

impl Estimate {
    fn concerns(&self, finding: &Finding) -> bool {
        let is_in_scope = match &self.scope {
            Scope::Causes(causes) => has_cause(finding, causes),
            Scope::Workloads(names) => finding.workload.as_ref().is_some_and(|name| names.contains(name)),
        };
        depends_on_timing(finding) && (is_in_scope || finding.invariant == DURATION)
    }

    /// The ids of the findings that none of the runs shows with this value. Other timing can hide a finding in one run
    /// by luck, so all are repeated, starting with those that showed it.
    fn removed_findings(
        &self,
        findings: &[Finding],
        runs: Runs,
        options: RunOptions<'_>,
    ) -> Result<Vec<String>, RunError> {
        let mut gone = findings.iter().filter(|finding| self.concerns(finding)).collect_vec();
        if gone.is_empty() {
            return Ok(Vec::new());
        }
        let replays = gone.iter().filter_map(|finding| Some(finding.replay.as_ref()?.seed)).collect_set();
        let (first, rest): (Vec<u64>, Vec<u64>) =
            runs.seeds(u64::MAX).into_iter().partition(|seed| replays.contains(seed));
        let cases = runs.cases(&self.scenario);
        for seed in first.into_iter().chain(rest) {
            let scenario = cases.as_ref().map_or(&self.scenario, |cases| cases.scenario(seed));
            match examine(scenario, scenario, seed, options) {
                // An upgrade that stops early does not show what its later drains would do.
                Ok((_, examination)) if examination.safe.is_none() => gone.clear(),
                Ok((run, _)) => gone.retain(|finding| !persists(finding, &run.outcome)),
                Err(RunError::NeverHealthy(_)) if !replays.contains(&seed) => {}
                Err(RunError::NeverHealthy(_) | RunError::Broken { .. }) => gone.clear(),
                Err(stopped @ RunError::Stopped { .. }) => return Err(stopped),
            }
            if gone.is_empty() {
                break;
            }
        }
        Ok(gone.into_iter().map(|finding| finding.id.clone()).collect_vec())
    }

    /// Durations vary little between runs, so a few suffice.
    pub(super) fn misses_window(&self, runs: Runs, options: RunOptions<'_>) -> Result<bool, RunError> {
        let cases = runs.cases(&self.scenario);
        for seed in runs.seeds(MIN_CASES) {
            let scenario = cases.as_ref().map_or(&self.scenario, |cases| cases.scenario(seed));
            match sim::run_with_detail_level(OutcomeDetailLevel::Totals, scenario, seed, options) {
                Ok(run) if run.outcome.reasons.iter().any(|reason| reason.law == DURATION) => return Ok(true),
                Ok(_) | Err(RunError::NeverHealthy(_) | RunError::Broken { .. }) => {}
                Err(stopped @ RunError::Stopped { .. }) => return Err(stopped),
            }
        }
        Ok(false)
    }
}

/// Whether the run has the finding too. A run that is cut short by a blocked drain does not meet a window.
fn persists(finding: &Finding, outcome: &Outcome) -> bool {
    let is_unfinished = finding.invariant == DURATION && outcome.upgrade.result != UpgradeResult::Completed;
    is_unfinished || outcome.findings.iter().any(|other| !other.accepted && other.id == finding.id)
}

impl Runs {
    fn seeds(self, most: u64) -> Vec<u64> {
        match self {
            Runs::Seed(seed) => vec![seed],
            Runs::Cases(count) => (1..=count.min(most)).collect_vec(),
        }
    }

    fn cases(self, scenario: &Scenario) -> Option<Cases<'_>> {
        matches!(self, Runs::Cases(_)).then(|| Cases::new(scenario))
    }
}
