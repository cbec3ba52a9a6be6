//! The ends of the ranges of estimated times, each as a scenario.

use std::sync::Arc;

use super::row::{Assumed, Guess, Offer, Question, offer_times, whole_seconds};
use crate::base::words::format_duration;
use crate::base::{Collect, Span, VecMap};
use crate::config::printed::printed_key;
use crate::engine::dist::Dist;
use crate::scenario::loading::load::Scenario;
use crate::strategy::entry::descriptor::{Descriptor, StrategyEvidence};
use crate::strategy::machinery::Plan;
use crate::world::ids::{AppId, PoolId};
use crate::world::spec::operators::{ReplicatedApp, worst_case};

/// The ends of the range of a provider's pace, in percent of the simulated time to replace a node. An estimate, from
/// the published upgrades in `docs/validation.md`.
const PACE_PERCENTS: [(End, u64); 2] = [(End::Faster, 60), (End::Slower, 250)];
/// The longest plausible time for which a node runs on after the request to stop it. An estimate, which covers several
/// status updates of the kubelet.
const LONG_STOP_DELAY: Span = Span::secs(30);
/// How many times faster than assumed a member may plausibly catch up. An estimate. The slower end is tested as an
/// assumption.
const FAST_CATCH_UP_DIVISOR: u64 = 10;

/// One end of the range of a value that the scenario leaves to an estimate.
pub(crate) struct Estimate {
    /// The scenario key that states the real value, as `--set` takes it.
    pub(crate) key: String,
    /// The value at this end, as a clause that follows "if".
    pub(crate) phrase: String,
    /// The value that is simulated otherwise, in words.
    pub(crate) default: Option<String>,
    pub(crate) end: End,
    /// The scenario with that value. Its `table` is still the original's, so do not parse or save it.
    pub(crate) scenario: Scenario,
    pub(crate) scope: Scope,
}

/// How a value affects the duration of the upgrade.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum End {
    Faster,
    Slower,
}

/// The findings, besides a missed window, that an estimate can decide.
pub(crate) enum Scope {
    /// Those of the rules with these ids.
    Causes(&'static [&'static str]),
    /// The outages and blocked drains of the workloads with these names.
    Workloads(Vec<String>),
}

/// The pools whose nodes are replaced or rebooted by a tool that was never timed. With `has_booting_steps`, a custom
/// plan is such a tool.
fn unmeasured_pools(scenario: &Scenario, has_booting_steps: bool) -> Vec<PoolId> {
    let tool_of = |pool: PoolId| -> Descriptor {
        let own = scenario.plan.pool_strategies.iter().find(|own| own.pool == pool);
        own.map_or_else(|| scenario.plan.strategy.descriptor(), |own| *own.tool)
    };
    let is_unmeasured = |tool: Descriptor| {
        let stops_nodes = tool.replaces_nodes && !tool.is_calculated || tool.reboots_nodes || has_booting_steps;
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
fn describe_longest(times: &[Span]) -> Option<String> {
    let longest = times.iter().max()?;
    let bound = if times.iter().all(|time| time == longest) { "" } else { "up to " };
    Some(format!("{bound}{}", format_duration(longest.as_secs_f64())))
}

pub(super) fn paces(scenario: &Scenario) -> Vec<Estimate> {
    PACE_PERCENTS.into_iter().filter_map(|(end, percent)| pace(scenario, end, percent)).collect_vec()
}

/// The pools whose time to replace a node is an estimate.
fn pools_with_estimated_pace(scenario: &Scenario) -> Vec<PoolId> {
    let has_booting_steps = scenario.plan.strategy.plan.as_ref().is_some_and(Plan::boots_workers);
    let mut pools = unmeasured_pools(scenario, has_booting_steps);
    pools.retain(|pool| {
        scenario.spec.pools[*pool].pace.node_time.is_none() && !scenario.origin.pools_with_boot_time.contains(pool)
    });
    pools
}

/// One entry for each estimated time to replace a node.
pub(super) fn node_times(scenario: &Scenario) -> Vec<Assumed> {
    let mut pools: VecMap<Span, Vec<String>> = VecMap::new();
    for pool in pools_with_estimated_pace(scenario).into_iter().map(|pool| &scenario.spec.pools[pool]) {
        pools.entry(whole_seconds(pool.machine.replacement_time())).or_default().push(pool.name.clone());
    }
    let entry = |(time, applies_to)| {
        let values = vec![("node_time", format!("\"{time}\""))];
        Assumed { topic: Guess::NodeTime, values, applies_to }
    };
    pools.into_iter().map(entry).collect_vec()
}

impl Guess {
    /// The end of the guess's range at which the upgrade takes longest.
    pub(crate) fn slower_end(self, scenario: &Scenario) -> Option<Estimate> {
        (self.row().estimates)(scenario).into_iter().find(|estimate| estimate.end == End::Slower)
    }
}

pub(super) fn slower_condition(scenario: &Scenario, assumed: &Assumed) -> String {
    assumed.topic.slower_end(scenario).map(|estimate| format!("If {}", estimate.phrase)).unwrap_or_default()
}

pub(super) fn offer_node_time(question: &Question<'_>) -> Vec<Offer> {
    let [faster, slower] = PACE_PERCENTS.map(|(_, percent)| whole_seconds(question.time() * percent / 100));
    offer_times("node_time", &[question.time(), slower, faster])
}

pub(super) fn offer_setting(question: &Question<'_>) -> Vec<Offer> {
    let setting = question.scenario.plan.strategy.descriptor().estimate;
    let guess = question.assumed.values.iter().map(|(_, value)| value.clone());
    Vec::from_iter(setting.map(|setting| (setting.key, guess.chain([setting.slow.to_owned()]).collect_vec())))
}

fn pace(scenario: &Scenario, end: End, percent: u64) -> Option<Estimate> {
    let pools = pools_with_estimated_pace(scenario);
    pools.first()?;
    let mut other = scenario.clone();
    let mut times = Vec::new();
    for &pool in &pools {
        let machine = &mut Arc::make_mut(&mut other.spec).pools[pool].machine;
        let time = whole_seconds(machine.replacement_time() * percent / 100);
        machine.set_replacement_time(time);
        Arc::make_mut(&mut other.spec).pools[pool].pace.node_time = Some(time);
        times.push(time);
    }
    other.limits.horizon = scenario.limits.horizon.max(scenario.limits.horizon * percent / 100);
    Arc::make_mut(&mut other.spec).horizon = other.limits.horizon;
    let defaults = pools.iter().map(|pool| scenario.spec.pools[*pool].machine.replacement_time()).collect_vec();
    Some(Estimate {
        key: pool_path(scenario, &pools, "node_time"),
        default: describe_longest(&defaults),
        phrase: format!("replacing an empty node takes {}", describe_longest(&times)?),
        end,
        scenario: other,
        scope: Scope::Causes(&["drain-timeout", "pdb-awaits-pending"]),
    })
}

impl Scenario {
    /// The workloads with a volume that must be detached when their pod moves.
    pub(crate) fn detaching_workloads(&self) -> Vec<AppId> {
        let apps = &self.spec.apps;
        apps.ids().filter(|app| apps[*app].volume.is_some_and(|volume| !volume.on_node)).collect_vec()
    }

    /// The pools that can host those workloads, and whose `stop_delay` is an estimate.
    pub(in crate::scenario) fn pools_with_open_stop(&self) -> Vec<PoolId> {
        let apps = self.detaching_workloads();
        let layout = &self.spec.layout;
        let hosts_volume =
            |pool| apps.iter().any(|app| layout.node_group_allows_workload(&self.spec, *app, Some(pool)));
        // A custom plan states how long it waits before it stops a node.
        let mut pools = unmeasured_pools(self, false);
        pools.retain(|pool| self.spec.pools[*pool].pace.stop_delay.is_none() && hosts_volume(*pool));
        pools
    }
}

pub(super) fn stop_delay(scenario: &Scenario) -> Option<Estimate> {
    let pools = scenario.pools_with_open_stop();
    pools.first()?;
    let mut other = scenario.clone();
    for &pool in &pools {
        Arc::make_mut(&mut other.spec).pools[pool].pace.stop_delay = Some(LONG_STOP_DELAY);
    }
    Some(Estimate {
        key: pool_path(scenario, &pools, "stop_delay"),
        default: None,
        phrase: format!("nodes stop {} later and release their volumes", describe_longest(&[LONG_STOP_DELAY])?),
        end: End::Faster,
        scenario: other,
        scope: Scope::Workloads(names_of(scenario, scenario.detaching_workloads())),
    })
}

/// `None` if the application catches up in seconds anyway.
pub(super) fn fast_catch_up(application: &ReplicatedApp) -> Option<Span> {
    let time = worst_case(&application.catch_up_time) / FAST_CATCH_UP_DIVISOR;
    (time >= Span::secs(1)).then_some(time)
}

pub(super) fn catch_up(scenario: &Scenario) -> Option<Estimate> {
    let assumed = scenario.subjects_of(Guess::CatchUp).collect_set();
    assumed.first()?;
    let mut other = scenario.clone();
    let mut names = Vec::new();
    let mut members = Vec::new();
    let mut times = Vec::new();
    for application in &mut Arc::make_mut(&mut other.spec).operators.applications {
        let name = &scenario.spec.apps[application.app].name;
        if let Some(time) = fast_catch_up(application).filter(|_| assumed.contains(name.as_str())) {
            application.catch_up_time = Dist::Fixed(time);
            names.push(name);
            members.extend(application.workloads());
            times.push(time);
        }
    }
    Some(Estimate {
        key: path("app", &names, "replication.catch_up"),
        default: describe_longest(&times.iter().map(|time| *time * FAST_CATCH_UP_DIVISOR).collect_vec()),
        phrase: format!("a restarted member catches up in {}", describe_longest(&times)?),
        end: End::Faster,
        scenario: other,
        scope: Scope::Workloads(names_of(scenario, members)),
    })
}

fn names_of(scenario: &Scenario, apps: Vec<AppId>) -> Vec<String> {
    apps.into_iter().map(|app| scenario.spec.apps[app].name.clone()).collect_vec()
}

pub(super) fn strategy_setting(scenario: &Scenario) -> Option<Estimate> {
    let setting = scenario.plan.strategy.descriptor().estimate;
    let setting = setting.filter(|it| scenario.plan.strategy.values.location(it.key).is_none())?;
    let mut other = scenario.clone();
    other.plan.strategy.values.set_default(setting.key, setting.slow);
    Some(Estimate {
        key: format!("strategy.{}", setting.key),
        default: describe_longest(scenario.plan.strategy.values.find::<Span>(setting.key).as_slice()),
        phrase: setting.phrase.to_owned(),
        end: End::Slower,
        scenario: other,
        scope: Scope::Causes(&[]),
    })
}
