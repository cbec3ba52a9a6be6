//! Scenarios in which one kind of assumed value, such as the start-up time, is replaced for all workloads at once.

use crate::base::{Collect, Span, VecSet};
use crate::config::printed::{printed_key, printed_value};
use crate::config::quantity::span;
use crate::config::{Table, Value, ValueKind};
use crate::engine::Dist;
use crate::prove::remedies::ScenarioIndex;
use crate::scenario::assumed::{AssumedReplicationValueKind, AssumedValueKind};
use crate::scenario::{self, Scenario, ScenarioError};
use crate::world::ids::AppId;
use crate::world::spec::SLOW_START_UP;
use crate::world::spec::{AppSpec, CONTROLLER_TAKEOVER, ExternalPolicy, ReplicatedApp, worst_case};

/// The longest time that a pod takes to start if the scenario sets no start-up time. A workload is also tested with a
/// slower start-up only if its probes would tolerate more than this.
const DEFAULT_START_UP_TIME_MAX: Span = Span::secs(2);
/// How long a request may plausibly take. An estimate, just above the slowest requests of the traffic suite.
pub(super) const SLOW_REQUEST: Span = Span::secs(10);
/// The factor by which the real request rate may plausibly exceed the assumed one. An estimate.
const WORST_CASE_REQUEST_RATE_FACTOR: i64 = 10;
/// How many times longer than assumed a replicated application may plausibly take to catch up or change its leader. An
/// estimate.
const SLOW_REPLICATION_FACTOR: u64 = 10;
/// The minimum duration of a replica's catch-up or a leader change, when a replicated application such as a database is
/// tested with pessimistic timings. An estimate.
const MIN_SLOW_REPLICATION: Span = Span::secs(30);
/// How long a member of an unknown quorum system may plausibly take to catch up. An estimate.
const SLOW_CATCH_UP: Span = Span::mins(10);
/// The factor by which a guessed node count or node size is multiplied, to test whether the upgrade fails only for lack
/// of capacity. An estimate of how much larger the real cluster may be.
const BEST_CASE_NODE_CAPACITY_FACTOR: i64 = 2;
/// The connection draining timeout that AWS applies when draining is enabled.
const AWS_LB_DRAINING_TIMEOUT: &str = "300s";
/// The load balancer preset that drops requests most readily: a Classic ELB has no connection draining by default.
const NO_DRAINING_PRESET: &str = "elb-classic";
/// The load balancer preset that is slowest to notice that a node has no pod left under `externalTrafficPolicy: Local`.
const SLOWEST_CHECK_PRESET: &str = "nlb-local";
/// A preStop hook of this length outlasts the health checks of [`SLOWEST_CHECK_PRESET`]; an estimate.
const SAFE_PRE_STOP: Span = Span::secs(40);
/// The name of the load balancer preset that is used when the provider is unknown. It causes no request failures
/// itself.
const GENERIC_LOAD_BALANCER_PRESET: &str = "generic";

/// A copy of a scenario in which settings guessed at import, such as the node count, have better or worse values.
pub(super) struct ScenarioWithAlteredAssumptions {
    pub(super) scenario: Result<Scenario, ScenarioError>,
    /// The workloads, client groups or node pools whose assumed values were replaced.
    pub(super) changed_objects: VecSet<String>,
}

/// Returns another upgrade strategy that the cluster may really use. It is also tested if `strategy` was only a guess.
pub(super) fn alternative_strategy(strategy: &str) -> &'static str {
    crate::strategy::catalog::related(strategy).entry.name
}

/// A copy of the scenario in which one kind of assumed value, such as the start-up time, is replaced by a plausible
/// worse one. `None` if there is no worse value.
pub(super) fn with_worse_assumed_values(
    scenario: &Scenario,
    topic: AssumedValueKind,
) -> Option<ScenarioWithAlteredAssumptions> {
    let apps = scenario.spec.apps.entries().map(|(id, app)| (app.name.as_str(), id)).collect_map();
    let index = ScenarioIndex::new(scenario);
    let slow_down = |name: &str, table: &mut Table| {
        let slowest = apps.get(name).map(|app| index.app(*app).slow_start_up());
        let slower = slowest.filter(|time| *time > DEFAULT_START_UP_TIME_MAX);
        slower.is_some_and(|time| update_string(table, "start_up", &time.to_string()))
    };
    edit_guesses(scenario, &with_dependent(topic), |topic, name, table| match topic {
        AssumedValueKind::Strategy => {
            table.entries.retain(|(key, _)| matches!(key.name.as_str(), "hops" | "hop_nodes"));
            update_string(table, "name", alternative_strategy(scenario.strategy.name()))
        }
        AssumedValueKind::PoolOrder => set_flag(table, "parallel_pools", true),
        AssumedValueKind::ZoneCount => {
            table.set("zones", 1_u32);
            true
        }
        AssumedValueKind::ExclusionLabel => update_string(table, "exclude_from_load_balancers", "with-cordon"),
        AssumedValueKind::ScaleUp => set_flag(table, "scale_up_in_upgrade", true),
        AssumedValueKind::KubeletTarget => update_string(table, "kubelet_to", "load-balancer"),
        // Reports name it, but it is not tested.
        AssumedValueKind::ApiBalancer => false,
        AssumedValueKind::NodeCount | AssumedValueKind::NodeSize => map_assumed_integer_values(table, topic, tighten),
        AssumedValueKind::LoadBalancer => worsen_balancer(apps.get(name).map(|app| index.app(*app)), table),
        AssumedValueKind::Latency => update_string(table, "latency", &SLOW_REQUEST.to_string()),
        AssumedValueKind::PreStop | AssumedValueKind::ContainerHook | AssumedValueKind::HookProgram => {
            update_string(table, "pre_stop", "0s")
        }
        AssumedValueKind::Lameduck => update_string(table, "lameduck", "0s"),
        AssumedValueKind::Sigterm | AssumedValueKind::ContainerSigterm => update_string(table, "on_sigterm", "exit"),
        AssumedValueKind::CloseNotice => update_string(table, "on_sigterm", "close-idle"),
        AssumedValueKind::StartUp => slow_down(name, table),
        AssumedValueKind::ContainerStart => delay_start(table),
        // A probe that does not wait for the application matters most if that starts slowly.
        AssumedValueKind::Probed => {
            if apps.get(name).is_some_and(|app| index.is_start_up_time_assumed(*app)) {
                slow_down(name, table);
            }
            set_flag(table, "probed", false)
        }
        AssumedValueKind::NativeSidecar => set_flag(table, "native", false),
        AssumedValueKind::Needed => set_flag(table, "needed", true),
        AssumedValueKind::KeepAlive => {
            set_flag(table, "idempotent", false);
            update_string(table, "connections", "kept-alive")
        }
        // The assumed value is already the worse one.
        AssumedValueKind::ServingPort | AssumedValueKind::Replicas | AssumedValueKind::Claim => false,
        AssumedValueKind::SigtermHandler | AssumedValueKind::PartialPdb => false,
        AssumedValueKind::BalancerController => {
            apps.get(name).is_some_and(|app| delay_deregistration(index.app(*app), table))
        }
        AssumedValueKind::InSync => update_string(table, "catch_up", &SLOW_CATCH_UP.to_string()),
        AssumedValueKind::SpareCopies => keep_one_copy(table),
        AssumedValueKind::RequestRate => {
            map_assumed_integer_values(table, topic, |rps| rps.saturating_mul(WORST_CASE_REQUEST_RATE_FACTOR))
        }
        AssumedValueKind::CpuTime => apps.get(name).is_some_and(|app| stop_scaling(scenario, *app, table)),
        AssumedValueKind::Replication(topic) => {
            let application = apps.get(name).and_then(|app| index.replicated_application(*app));
            application.is_some_and(|application| worsen_replication_setting(table, topic, application))
        }
    })
}

fn delay_start(container: &mut Table) -> bool {
    let assumed = container.get("start_up").and_then(|time| span(time.as_str()?).ok()).unwrap_or_default();
    update_string(container, "start_up", &(assumed + SLOW_START_UP).to_string())
}

/// `topic`, and an assumption that matters only if that one is false.
fn with_dependent(topic: AssumedValueKind) -> Vec<AssumedValueKind> {
    match topic == AssumedValueKind::KeepAlive {
        true => vec![topic, AssumedValueKind::CloseNotice],
        false => vec![topic],
    }
}

fn worsen_balancer(app: Option<&AppSpec>, table: &mut Table) -> bool {
    let preset = if app.is_some_and(can_stop_before_lb_notices) { SLOWEST_CHECK_PRESET } else { NO_DRAINING_PRESET };
    update_string(table, "preset", preset)
}

/// Adds a change of the controller's leader to a deregistration whose time is not stated. Returns whether it did.
fn delay_deregistration(app: &AppSpec, table: &mut Table) -> bool {
    let Some(balancer) = app.balancer.as_ref().filter(|_| table.get("deregistration").is_none()) else { return false };
    let slowest = worst_case(&balancer.deregistration) + CONTROLLER_TAKEOVER;
    update_string(table, "deregistration", &slowest.to_string())
}

/// Lets a workload whose replication is not stated need each of its pods. Returns whether it did.
fn keep_one_copy(table: &mut Table) -> bool {
    let is_open = table.get("replication").is_none();
    if is_open {
        table.set("replication", Table::of([("copies", Value::from(1_u32)), ("min_in_sync", Value::from(1_u32))]));
    }
    is_open
}

/// Holds an autoscaled workload at its minimum, and returns whether that changes it. Only a stated request rate scales
/// a workload.
fn stop_scaling(scenario: &Scenario, app: AppId, table: &mut Table) -> bool {
    let mut groups = scenario.spec.groups.entries().filter(|(_, group)| group.app == app);
    let is_stated = groups.any(|(id, _)| !scenario.ext.network.assumed_rates.contains(&id));
    let hpa = scenario.spec.apps[app].hpa.filter(|hpa| is_stated && hpa.min < hpa.max);
    hpa.map(|hpa| table.set("max", hpa.min)).is_some()
}

/// Removes the spare capacity of a cluster of guessed size, which the import makes two thirds full.
const fn tighten(capacity: i64) -> i64 {
    capacity - capacity / 3
}

/// Makes one guessed setting in a replicated application's `replication` table more pessimistic, such as a slower
/// leader change. Returns whether the table changed.
fn worsen_replication_setting(
    table: &mut Table,
    topic: AssumedReplicationValueKind,
    application: &ReplicatedApp,
) -> bool {
    use AssumedReplicationValueKind::{CatchUpTime, ClientRetry, DataCopies, FailoverTime, SwitchoverTime};
    let slower = |time: &Dist| (worst_case(time) * SLOW_REPLICATION_FACTOR).max(MIN_SLOW_REPLICATION);
    let time = match (topic, &application.leader) {
        (DataCopies, _) => {
            let one_fewer = |copies| copies - i64::from(copies > 1);
            return map_assumed_integer_values(table, AssumedValueKind::Replication(topic), one_fewer);
        }
        (ClientRetry, _) => Span::ZERO,
        (CatchUpTime, _) => slower(&application.catch_up_time),
        (SwitchoverTime, Some(leader)) => slower(&leader.switchover_time),
        (FailoverTime, Some(leader)) => slower(&leader.failover_time),
        (SwitchoverTime | FailoverTime, None) => return false,
    };
    update_string(table, topic.setting_metadata().keys[0], &time.to_string())
}

/// Returns a copy of the scenario with more node capacity or with connection draining. Only settings that were guessed
/// at import and are listed in `topics` are changed. `None` if there is nothing to change.
pub(super) fn with_favorable_values(
    scenario: &Scenario,
    topics: &[AssumedValueKind],
) -> Option<ScenarioWithAlteredAssumptions> {
    use AssumedValueKind::{
        ApiBalancer, BalancerController, Claim, CloseNotice, ContainerHook, ContainerSigterm, ContainerStart, CpuTime,
        ExclusionLabel, HookProgram, InSync, KeepAlive, KubeletTarget, Lameduck, Latency, LoadBalancer, NativeSidecar,
        Needed, NodeCount, NodeSize, PartialPdb, PoolOrder, PreStop, Probed, Replicas, Replication, RequestRate,
        ScaleUp, ServingPort, Sigterm, SigtermHandler, SpareCopies, StartUp, Strategy, ZoneCount,
    };
    let is_stated = |topic: AssumedValueKind, pool: &str, table: &Table| {
        topic.scenario_keys().iter().any(|key| table.get(key).is_some())
            && !scenario.assumed.iter().any(|it| it.topic == topic && it.applies_to.iter().any(|name| name == pool))
    };
    edit_guesses(scenario, topics, |topic, name, table| match topic {
        // A stated count or size is a question about capacity, which more of the other would answer falsely.
        NodeCount | NodeSize if is_stated(NodeCount, name, table) || is_stated(NodeSize, name, table) => false,
        NodeCount | NodeSize => {
            map_assumed_integer_values(table, topic, |capacity| capacity.saturating_mul(BEST_CASE_NODE_CAPACITY_FACTOR))
        }
        LoadBalancer => {
            let is_known = ["draining", "on_down"].iter().any(|key| table.get(key).is_some());
            if is_known || has_string_value(table, "preset", GENERIC_LOAD_BALANCER_PRESET) {
                return false;
            }
            update_string(table, "on_down", "keep");
            update_string(table, "draining", AWS_LB_DRAINING_TIMEOUT)
        }
        Strategy | PreStop | Lameduck | Sigterm | StartUp | KeepAlive | RequestRate | Replication(_) => false,
        ContainerStart | ContainerHook | ContainerSigterm | Probed | Needed | NativeSidecar | CpuTime => false,
        ApiBalancer | KubeletTarget | ZoneCount => false,
        BalancerController | SigtermHandler | CloseNotice | InSync | SpareCopies | PartialPdb => false,
        PoolOrder | ExclusionLabel | ScaleUp | ServingPort | Replicas | Claim | HookProgram | Latency => false,
    })
}

/// The keys that [`with_favorable_values`] changes.
pub(super) fn favorable_keys(topic: AssumedValueKind) -> &'static [&'static str] {
    if topic == AssumedValueKind::LoadBalancer { &["on_down", "draining"] } else { topic.scenario_keys() }
}

/// The `--set` arguments that state the values which these pools and load balancers have in `scenario`.
pub(super) fn infrastructure_overrides(
    scenario: &Scenario,
    topics: &[AssumedValueKind],
    changed: &VecSet<String>,
    keys_of: fn(AssumedValueKind) -> &'static [&'static str],
) -> Vec<String> {
    let (mut root, mut sets) = (scenario.table.clone(), Vec::new());
    for &topic in topics {
        for (name, table) in topic.subject_tables(&mut root) {
            let key = printed_key(&name);
            let path = match topic == AssumedValueKind::LoadBalancer {
                true => format!("app.{key}.load_balancer"),
                false => format!("node_pool.{key}"),
            };
            let set = |key: &&str| Some(format!("{path}.{key}={}", printed_value(table.get(key)?).trim_matches('"')));
            sets.extend(keys_of(topic).iter().filter(|_| changed.contains(&name)).filter_map(set));
        }
    }
    sets
}

/// Returns a copy of the scenario with edits to settings that were guessed at import. `edit_table` gets the TOML table
/// of each workload, client group or node pool with a guess of a kind in `setting_kinds`, and returns whether it edited
/// the table. `None` if it edited none. The copy keeps the original's hash, pass criteria and list of guesses.
fn edit_guesses(
    scenario: &Scenario,
    setting_kinds: &[AssumedValueKind],
    edit_table: impl Fn(AssumedValueKind, &str, &mut Table) -> bool,
) -> Option<ScenarioWithAlteredAssumptions> {
    let assumed = |topic: AssumedValueKind| scenario.assumed.iter().filter(move |entry| entry.topic == topic);
    setting_kinds.iter().flat_map(|topic| assumed(*topic)).next()?;
    let (mut root, mut changed) = (scenario.table.clone(), VecSet::new());
    for &topic in setting_kinds {
        let names = assumed(topic).flat_map(|entry| &entry.applies_to).collect_set();
        for (name, table) in topic.subject_tables(&mut root) {
            if names.contains(&name) && edit_table(topic, &name, table) {
                changed.insert(name);
            }
        }
    }
    changed.first()?;
    scenario::assumed::keep_rates_assumed(&mut root);
    let varied = scenario::from_table(&scenario.name, root, &scenario.own).map(|mut varied| {
        varied.hash.clone_from(&scenario.hash);
        varied.objective.clone_from(&scenario.objective);
        varied.max_duration = scenario.max_duration;
        varied.max_lost_share.clone_from(&scenario.max_lost_share);
        varied.allowances.clone_from(&scenario.allowances);
        varied.assumed.clone_from(&scenario.assumed);
        varied
    });
    Some(ScenarioWithAlteredAssumptions { scenario: varied, changed_objects: changed })
}

/// Whether a pod can stop before a load balancer's health checks take its node out of service.
pub(super) fn can_stop_before_lb_notices(app: &AppSpec) -> bool {
    let is_local = app.balancer.as_ref().is_some_and(|balancer| balancer.policy == ExternalPolicy::Local);
    is_local && app.pre_stop.min(app.grace) < SAFE_PRE_STOP
}

fn has_string_value(table: &Table, key: &str, text: &str) -> bool {
    table.get(key).and_then(Value::as_str) == Some(text)
}

/// Sets `key` to `flag`, and returns whether the value changed.
fn set_flag(table: &mut Table, key: &str, flag: bool) -> bool {
    let differs = table.get(key).and_then(Value::as_bool) != Some(flag);
    table.set(key, flag);
    differs
}

/// Sets `key` to the string `text`, and returns whether the value changed.
fn update_string(table: &mut Table, key: &str, text: &str) -> bool {
    let differs = !has_string_value(table, key, text);
    table.set(key, text);
    differs
}

/// Applies `transform` to the integers in `table` that hold this kind of assumed value, such as a node's CPU and
/// memory. Returns whether any value changed.
fn map_assumed_integer_values(table: &mut Table, topic: AssumedValueKind, transform: impl Fn(i64) -> i64) -> bool {
    let mut differs = false;
    for key in topic.scenario_keys() {
        if let Some(Value { kind: ValueKind::Integer(number), .. }) = table.get_mut(key) {
            differs |= transform(*number) != *number;
            *number = transform(*number);
        }
    }
    differs
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_higher_guess_of_the_request_rate_is_still_hidden_from_autoscalers() {
        let text = "schema = 1\ncluster.version = { from = '1.33.4', to = '1.34.2' }\nstrategy.name = 'kubeadm'\n\
            node_pool = [{ name = 'workers', count = 2 }]\nassumed.request-rate = [{ rps = 10, of = ['web/users'] }]\n\
            app.web = { service = 'LoadBalancer', traffic.users = { from = 'outside', rps = 10 } }";
        let scenario = scenario::parse("web.toml", text, &[], None).unwrap();
        let varied = with_worse_assumed_values(&scenario, AssumedValueKind::RequestRate).unwrap().scenario.unwrap();
        assert_ne!(varied.spec.groups, scenario.spec.groups);
        assert_eq!(varied.ext.network.assumed_rates.len(), 1);
    }
}
