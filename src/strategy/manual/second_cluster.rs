//! A second cluster: build it, shift the traffic in steps, soak, and retire the old one.
//!
//! The tool only keeps the schedule. `sim::parts::cutover` calculates the requests that are lost.

use std::collections::VecDeque;

use crate::base::{Collect, Ratio, Span, Time};
use crate::config::constructors::{count_setting, setting};
use crate::config::{CatalogEntry, Setting, SettingKind, SettingValues, settings};
use crate::strategy::actor::Actor;
use crate::strategy::actor::orders::Orders;
use crate::strategy::actor::wait::{WaitReason, Wakeups};
use crate::strategy::checks::setting_checks::ToolSettingProblem;
use crate::strategy::entry::descriptor::{Descriptor, Platform, SettingEstimate};
use crate::strategy::entry::start::{START, START_DELAY};
use crate::strategy::entry::{StrategyEntry, TargetVersionUse};
use crate::strategy::layers::cutover::{self, Cutover, Lag, Shift};
use crate::strategy::layers::rollback;
use crate::strategy::machinery::span_setting;
use crate::world::messages::command::CommandResponse;
use crate::world::messages::fact::{StepPhase, UpgradeUnit};
use crate::world::messages::reported::ReportedState;
use crate::world::spec::Spec;

static SECOND_CLUSTER: StrategyEntry = StrategyEntry {
    entry: &ENTRY,
    build: |values| Box::new(Operator::new(&schedule(values))),
    target: TargetVersionUse::Needed,
    hides_etcd: false,
};

pub(crate) static DESCRIPTOR: Descriptor = Descriptor {
    platform: Platform::Any,
    is_calculated: true,
    states_order: true,
    estimate: Some(SettingEstimate {
        key: BUILD_TIME.key,
        slow: "\"2h\"",
        phrase: "the new cluster takes 2 h to build",
    }),
    check: |values, _| unused_settings(values),
    rollback: Some(&rollback::SECOND_CLUSTER),
    ..Descriptor::new(&SECOND_CLUSTER)
};

static ENTRY: CatalogEntry = CatalogEntry {
    name: "second-cluster",
    about: "Builds a second cluster, shifts the traffic to it by DNS or a load balancer, and deletes the old one \
            after a soak.",
    details: "The second cluster has the nodes and workloads of the first, at the target version, so it can skip \
              minor versions. No pod is evicted. Requests are lost if their clients still use the old cluster when it \
              is deleted. Those losses are calculated from the TTL and the connection age, and not simulated. A \
              workload with a volume or a quorum is a gap. Faults and your own invariants are not tested.",
    settings: SETTINGS,
    sources: &["the second-cluster strategy is rollproof's own and does not model a real upgrade tool"],
};

const DNS: &str = "dns";
const REQUESTS: &str = "requests";
const RUNBOOK_VALUE: &str = "rollproof's choice: no tool sets a default, so use the value from your runbook";

settings! { pub(crate) static SETTINGS = [
    START,
    CUTOVER: &str = setting(
        "cutover",
        SettingKind::Choice(&[DNS, "load-balancer"]),
        "\"dns\"",
        "What shifts the traffic: weighted DNS records, or the weights of one load balancer in front of both clusters.",
        RUNBOOK_VALUE,
    ),
    BUILD_TIME: Span = span_setting(
        "build_time",
        "\"30m\"",
        "Time to create the second cluster and to deploy all workloads on it.",
        "estimate",
    ),
    STEPS: u32 = count_setting(
        "steps",
        "steps",
        1..=100,
        "4",
        "Number of equal steps in which the traffic is shifted.",
        RUNBOOK_VALUE,
    ),
    STEP_INTERVAL: Span = span_setting("step_interval", "\"10m\"", "Time between two steps.", RUNBOOK_VALUE),
    SOAK: Span = span_setting(
        "soak",
        "\"1h\"",
        "Time from the last step until the old cluster is deleted.",
        RUNBOOK_VALUE,
    ),
    PROPAGATION: Span = span_setting(
        "propagation",
        "\"1m\"",
        "Time until a step has reached all name servers, or all nodes of the load balancer.",
        "Amazon Route 53 Developer Guide, \"Editing records\": generally within 60 s; an estimate for load balancers",
    ),
    TTL: Span = span_setting(
        "ttl",
        "\"5m\"",
        "With `dns`, how long resolvers and clients together cache an address.",
        "estimate",
    ),
    STALE_CLIENTS: Ratio = setting(
        "stale_clients",
        SettingKind::Ratio,
        "0",
        "With `dns`, the share of clients that never look the address up again.",
        "rollproof's choice: no default can be defended, so an unstated value is tested as an assumption",
    ),
    BALANCING: &str = setting(
        "balancing",
        SettingKind::Choice(&["connections", REQUESTS]),
        "\"connections\"",
        "With `load-balancer`, what it assigns to a cluster: `connections`, as a TCP balancer does, or single \
         `requests`, as an HTTP balancer does.",
        "rollproof's choice: the less favorable value",
    ),
    CONNECTION_AGE: Span = span_setting(
        "connection_age",
        "\"0s\"",
        "Age at which a client, server or balancer closes a busy keep-alive connection. 0s means never.",
        "rollproof's choice: the least favorable value",
    ),
]}

fn uses_dns(values: &SettingValues) -> bool {
    values.get(CUTOVER) == DNS
}

fn balances_requests(values: &SettingValues) -> bool {
    !uses_dns(values) && values.get(BALANCING) == REQUESTS
}

/// Whether the setting has an effect, given the others.
pub(crate) fn is_used(values: &SettingValues, key: &str) -> bool {
    if key == TTL.key || key == STALE_CLIENTS.key {
        uses_dns(values)
    } else if key == BALANCING.key {
        !uses_dns(values)
    } else {
        key != CONNECTION_AGE.key || !balances_requests(values)
    }
}

fn unused_settings(values: &SettingValues) -> Vec<Option<ToolSettingProblem>> {
    let warn = |setting: &Setting| {
        let key = setting.key;
        let message = format!("`{key}` has no effect with this kind of cut-over");
        let help = "remove it, or change `cutover` or `balancing`";
        let is_ignored =
            values.changed().any(|(name, text)| name == key && text != setting.default) && !is_used(values, key);
        is_ignored.then(|| ToolSettingProblem::without_effect(key, message, help))
    };
    SETTINGS.iter().map(warn).collect_vec()
}

pub(crate) fn schedule(values: &SettingValues) -> Cutover {
    let start = Time::ZERO + values.get(START_DELAY);
    let steps = values.get(STEPS).max(1);
    let step_time = |step: u32| start + values.get(BUILD_TIME) + values.get(STEP_INTERVAL) * u64::from(step - 1);
    let shifts = (1..=steps).map(|step| Shift { at: step_time(step), weight: f64::from(step) / f64::from(steps) });
    let lag = Lag {
        propagation: values.get(PROPAGATION),
        ttl: if uses_dns(values) { values.get(TTL) } else { Span::ZERO },
        connection_age: if balances_requests(values) { Some(Span::ZERO) } else { values.nonzero(CONNECTION_AGE) },
        stale_share: if uses_dns(values) { values.get(STALE_CLIENTS).as_f64() } else { 0.0 },
    };
    Cutover {
        start,
        shifts: shifts.collect_vec(),
        rollback_at: None,
        retired_at: step_time(steps) + values.get(SOAK),
        lag,
    }
}

#[derive(Clone, Debug)]
struct Stage {
    at: Time,
    /// `None` ends the upgrade.
    phase: Option<StepPhase>,
    remark: Option<String>,
}

/// Goes through the stages of a [`Cutover`] on time.
#[derive(Clone, Debug)]
pub(crate) struct Operator {
    stages: VecDeque<Stage>,
    phase: Option<StepPhase>,
}

impl Operator {
    pub(crate) fn new(cutover: &Cutover) -> Operator {
        let mut stages = VecDeque::new();
        let mut add = |at, phase, remark: Option<String>| stages.push_back(Stage { at, phase, remark });
        add(cutover.start, Some(StepPhase::Booting), Some("building the second cluster".to_owned()));
        for shift in &cutover.shifts {
            let phase = if shift.weight < 1.0 { StepPhase::Transition } else { StepPhase::Soak };
            let remark = format!("shifting {:.0}% of the traffic to the second cluster", shift.weight * 100.0);
            add(shift.at, Some(phase), Some(remark));
        }
        if let Some(at) = cutover.rollback_at {
            add(at, Some(StepPhase::Rollback), Some("rolling back: all traffic returns to the old cluster".to_owned()));
            add(cutover.retired_at, None, Some("deleting the second cluster".to_owned()));
        } else if cutover.settled_at() > cutover.retired_at {
            let remark = "deleting the old cluster, which still gets new connections".to_owned();
            add(cutover.retired_at, Some(StepPhase::Detaching), Some(remark));
            add(cutover.settled_at(), None, None);
        } else {
            add(cutover.retired_at, None, Some("deleting the old cluster".to_owned()));
        }
        Operator { stages, phase: None }
    }

    fn enter(&mut self, stage: Stage, orders: &mut Orders) {
        if let Some(phase) = std::mem::replace(&mut self.phase, stage.phase) {
            orders.end(UpgradeUnit::Cluster, phase);
        }
        match stage.phase {
            Some(phase) => orders.begin(UpgradeUnit::Cluster, phase),
            None => orders.ended = Some(Ok(())),
        }
        orders.remarks.extend(stage.remark);
    }
}

fn check_quota(spec: &Spec) -> Result<(), String> {
    let needed = 2 * cutover::node_count(spec);
    match spec.quota.filter(|quota| u64::from(*quota) < needed) {
        Some(quota) => Err(format!("both clusters need {needed} instances, but the instance quota is {quota}")),
        None => Ok(()),
    }
}

/// On bare metal, each node of the second cluster needs a spare host.
fn check_hosts(spec: &Spec) -> Result<(), String> {
    let plane = &spec.control_plane;
    let pools = spec.pools.iter().map(|pool| (pool.name.as_str(), pool.count, pool.spare_hosts));
    for (name, nodes, spare) in pools.chain([("the control plane", plane.replicas, plane.spare_hosts)]) {
        if let Some(spare) = spare.filter(|spare| *spare < nodes) {
            return Err(format!("the second cluster needs {nodes} spare bare-metal hosts for {name}, and has {spare}"));
        }
    }
    Ok(())
}

impl Actor for Operator {
    fn act(&mut self, cluster: &ReportedState<'_>, _: &[CommandResponse], orders: &mut Orders) -> Wakeups {
        while let Some(at) = self.stages.front().map(|stage| stage.at) {
            if at > cluster.now {
                orders.blocked.push(WaitReason::Pause);
                return Wakeups::until(at);
            }
            if let Err(why) = check_quota(cluster.spec).and_then(|()| check_hosts(cluster.spec)) {
                orders.ended = Some(Err(why));
                break;
            }
            if let Some(stage) = self.stages.pop_front() {
                self.enter(stage, orders);
            }
        }
        Wakeups::for_answers()
    }

    fn boxed_clone(&self) -> Box<dyn Actor> {
        Box::new(self.clone())
    }
}
