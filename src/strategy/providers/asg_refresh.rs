//! An EC2 Auto Scaling instance refresh of self-managed EKS nodes, with or without aws-node-termination-handler.

use super::eks_managed::{CONTROL_PLANE_TIMEOUT_SETTING, EKS_MANAGED, EKS_NODE_UPDATE_START_DELAY};
use crate::base::{IntOrPercent, Span};
use crate::config::constructors::bool_setting;
use crate::config::{CatalogEntry, SettingValues, settings};
use crate::strategy::checks::setting_checks::ToolSettingProblem;
use crate::strategy::drain::settings::{DrainAttempts, DrainSettings};
use crate::strategy::entry::descriptor::{Descriptor, Platform, PoolTool, Role};
use crate::strategy::entry::start::{START, START_DELAY};
use crate::strategy::entry::{StrategyEntry, TargetVersionUse};
use crate::strategy::layers::rollback;
use crate::strategy::machinery::parts::{WATCH_POLL, reverting_control_plane};
use crate::strategy::machinery::*;

pub(crate) static ASG_INSTANCE_REFRESH: StrategyEntry = StrategyEntry {
    entry: &CATALOG_ENTRY,
    build: |values| Box::new(executor(values)),
    target: TargetVersionUse::Needed,
    hides_etcd: true,
};

pub(crate) static DESCRIPTOR: Descriptor = Descriptor {
    platform: Platform::Eks,
    related: Some(&EKS_MANAGED),
    roles: &[(Role::Evicts, TERMINATION_HANDLER.key), (Role::DrainDeadline, HEARTBEAT_TIMEOUT.key)],
    check: |values, _| vec![check_percentages(values)],
    pool_keys: &[
        MIN_HEALTHY.key,
        MAX_HEALTHY.key,
        INSTANCE_WARMUP.key,
        TERMINATION_HANDLER.key,
        HEARTBEAT_TIMEOUT.key,
        EXCLUDE_FROM_LOAD_BALANCERS.key,
        PARALLEL_POOLS.key,
    ],
    pool_tool: Some(PoolTool::Plan(executor)),
    rollback: Some(&rollback::INSTANCE_REFRESH),
    ..Descriptor::new(&ASG_INSTANCE_REFRESH)
};

/// The group's desired capacity, in percent.
const WHOLE: u32 = 100;
/// The handler gives up a drain after 120 s, and gets its message again within 20 s. Source:
/// aws/aws-node-termination-handler pkg/config/config.go.
const HANDLER_ATTEMPTS: DrainAttempts =
    DrainAttempts { length: Span::secs(120), pause: REDELIVERY, slow_after: Span::ZERO, slow_pause: REDELIVERY };
const REDELIVERY: Span = Span::secs(20);

static CATALOG_ENTRY: CatalogEntry = CatalogEntry {
    name: "asg-instance-refresh",
    about: "EC2 Auto Scaling instance refresh of self-managed nodes: replaces instances in batches, and drains them \
            only with the termination handler.",
    details: "EKS upgrades the managed control plane first, as in eks-managed. Each Auto Scaling group then replaces \
              its instances in batches. A batch is the difference between the two healthy percentages, rounded down, \
              and at least one instance. A replacement is launched as the old instance begins to terminate. With a \
              `min_healthy_percentage` of 100, or within `max_healthy_percentage`, it is launched first, and the old \
              instance runs until the warm-up has passed. The next batch starts once the old instances are gone and \
              the warm-up has passed.\n\n\
              Auto Scaling checks only the instance, and never whether its node is Ready. Nor does it drain a node. \
              With `termination_handler`, a lifecycle hook holds the instance while aws-node-termination-handler \
              drains it. After `heartbeat_timeout`, the instance is terminated with the pods that remain.\n\n\
              Not simulated: checkpoints, alarms, zone rebalancing, load balancers that are attached to the group, \
              and waiting for a launch that the cloud refuses. The order of the instances is not documented, and is \
              random here.",
    settings: SETTINGS,
    sources: &[
        "Amazon EC2 Auto Scaling user guide, \"How an instance refresh works in an Auto Scaling group\"",
        DEFAULTS_CITATION,
        "Amazon EC2 Auto Scaling API reference, RefreshPreferences",
        "aws/aws-node-termination-handler pkg/interruptionevent/draincordon/handler.go",
        HANDLER_CITATION,
    ],
};

const DEFAULTS_CITATION: &str =
    "Amazon EC2 Auto Scaling user guide, \"Understand the default values for an instance refresh\"";
const HANDLER_CITATION: &str = "aws/aws-node-termination-handler README.md, and pkg/config/config.go";

settings! { static SETTINGS = [
    START,
    CONTROL_PLANE_TIMEOUT: Span = CONTROL_PLANE_TIMEOUT_SETTING,
    MIN_HEALTHY: u32 = count(
        "min_healthy_percentage",
        (0, 100),
        "90",
        "percent",
        "Share of the group that stays in service (MinHealthyPercentage). With 100, replacements are launched first.",
        DEFAULTS_CITATION,
    ),
    MAX_HEALTHY: u32 = count(
        "max_healthy_percentage",
        (100, 200),
        "100",
        "percent",
        "Size to which the group may grow (MaxHealthyPercentage).",
        DEFAULTS_CITATION,
    ),
    INSTANCE_WARMUP: Span = span_setting(
        "instance_warmup",
        "\"5m\"",
        "Time from the launch of an instance until it counts as ready (InstanceWarmup). AWS defaults it to the \
         group's health check grace period.",
        "rollproof's estimate of a usual health check grace period",
    ),
    TERMINATION_HANDLER: bool = bool_setting(
        "termination_handler",
        "false",
        "Whether aws-node-termination-handler, in queue mode with a lifecycle hook, drains each node.",
        HANDLER_CITATION,
    ),
    HEARTBEAT_TIMEOUT: Span = span_setting(
        "heartbeat_timeout",
        "\"5m\"",
        "Maximum time for which the lifecycle hook holds an instance, including any heartbeats of the handler.",
        HANDLER_CITATION,
    ),
    EXCLUDE_FROM_LOAD_BALANCERS: bool = bool_setting(
        "exclude_before_drain",
        "false",
        "Whether the handler first labels a node for exclusion from load balancers (--exclude-from-load-balancers).",
        HANDLER_CITATION,
    ),
    PARALLEL_POOLS: bool = parts::PARALLEL_POOLS_SETTING,
]}

fn executor(values: &SettingValues) -> PlanExecutor {
    let batch = IntOrPercent::Percent(values.get(MAX_HEALTHY) - values.get(MIN_HEALTHY));
    let groups = Stage {
        delay: EKS_NODE_UPDATE_START_DELAY,
        together: values.get(PARALLEL_POOLS),
        order: Order::Random,
        skips_gone: true,
        pace: Concurrency::Batches { size: Amount::down(batch), soak: values.get(INSTANCE_WARMUP) },
        finish: vec![FinalStep::Gate(Gate::of(vec![Condition::GroupReady], WATCH_POLL))],
        on_error: OnError { drain: ErrorAction::Ignore, ..OnError::retries(REDELIVERY) },
        ..Stage::of("Auto Scaling groups", Groups::Workers, steps(values))
    };
    let plane = reverting_control_plane(values.get(CONTROL_PLANE_TIMEOUT));
    let executor = PlanExecutor::new(Plan::of(values.get(START_DELAY), vec![plane, groups]));
    executor.soaking_from_start().launching_with_drain().keeping_zones()
}

fn steps(values: &SettingValues) -> Vec<Step> {
    let launched_first = match values.get(MIN_HEALTHY) {
        WHOLE => Amount::count(u32::MAX),
        _ => Amount::down(IntOrPercent::Percent(values.get(MAX_HEALTHY) - WHOLE)),
    };
    let warmed_up = Gate { times: 2, again: values.get(INSTANCE_WARMUP), ..Gate::of(Vec::new(), WATCH_POLL) };
    let mut steps = vec![Step::Surge { most: launched_first, until: warmed_up }];
    if values.get(TERMINATION_HANDLER) {
        let timeout = Some(values.get(HEARTBEAT_TIMEOUT));
        let how = DrainSettings { timeout, attempts: Some(HANDLER_ATTEMPTS), ..DrainSettings::new() };
        steps.extend(values.get(EXCLUDE_FROM_LOAD_BALANCERS).then_some(Step::Exclude));
        steps.extend([Step::Cordon, Step::Drain(Drain { how, on_deadline: OnDeadline::GoOn })]);
    }
    steps.push(Step::Transition(Transition::Replace));
    steps
}

/// Source: Amazon EC2 Auto Scaling API reference, RefreshPreferences.
fn check_percentages(values: &SettingValues) -> Option<ToolSettingProblem> {
    let message = format!("AWS does not allow `{}` to exceed `{}` by more than 100", MAX_HEALTHY.key, MIN_HEALTHY.key);
    let is_too_wide = values.get(MAX_HEALTHY) - values.get(MIN_HEALTHY) > WHOLE;
    is_too_wide.then(|| ToolSettingProblem::error(MAX_HEALTHY.key, message, "lower it, or raise the minimum"))
}
