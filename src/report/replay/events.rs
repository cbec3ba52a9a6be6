//! The replay page's event list: a description of each event and a link to its cause.

use serde_json::{Value as Json, json};

use super::changes::round_to_microseconds;
use crate::base::{Collect, VecMap, VecSet};
use crate::config::escaped;
use crate::observe::ObservedEvent;
use crate::observe::causes::{self, text};
use crate::observe::trace::Trace;
use crate::sim::result::backdrop::Backdrop;
use crate::world::ids::NodeId;
use crate::world::messages::fact::{Fact, UpgradeUnit};

/// The most events that the HTML replay page lists. Pod events are dropped first. In large clusters, only a sample of
/// the nodes is listed, each with its complete history.
const MAX_REPLAY_PAGE_EVENTS: usize = 20_000;
/// The most request losses and periods at risk of loss for which the replay page keeps the full causal chain.
const MAX_CAUSAL_CHAINS: usize = 300;

/// The category of an entry in the HTML replay's event list, in order of decreasing priority. If there are too many
/// entries, the categories with the lowest priority are dropped first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum ReplayEventCategory {
    RequestLoss,
    TimeAtRisk,
    Fault,
    ControlPlane,
    UpgradeOrRollout,
    Node,
    Pod,
    RoutingRules,
}

impl ReplayEventCategory {
    const fn name(self) -> &'static str {
        match self {
            Self::RequestLoss => "loss",
            Self::TimeAtRisk => "exposure",
            Self::Fault => "fault",
            Self::ControlPlane => "master",
            Self::UpgradeOrRollout => "plan",
            Self::Node => "node",
            Self::Pod => "pod",
            Self::RoutingRules => "rules",
        }
    }

    fn from_trace_event(fact: &Fact) -> ReplayEventCategory {
        match fact {
            Fact::RequestsLost { .. } => Self::RequestLoss,
            Fact::Exposed { .. } | Fact::ExposureBegan { .. } | Fact::ExposureEnded { .. } => Self::TimeAtRisk,
            Fact::FaultInjected { .. } | Fact::FaultRepaired { .. } => Self::Fault,
            Fact::StepBegan { .. } | Fact::StepEnded { .. } | Fact::PlanEnded { .. } => Self::UpgradeOrRollout,
            Fact::RolloutIs { .. } | Fact::RolloutStalled { .. } | Fact::AppScaled { .. } => Self::UpgradeOrRollout,
            Fact::LaunchRefused { .. }
            | Fact::MachineLaunched { .. }
            | Fact::MachineStopping { .. }
            | Fact::MachineOff { .. }
            | Fact::MachineUp { .. }
            | Fact::NodeRegistered { .. }
            | Fact::NodeReadyIs { .. }
            | Fact::NodeCordoned { .. }
            | Fact::NodeDeleted { .. } => Self::Node,
            Fact::RulesProgrammed { .. } | Fact::RouterFollows { .. } => Self::RoutingRules,
            Fact::SnapshotTaken
            | Fact::Restored { .. }
            | Fact::ServerReady { .. }
            | Fact::ServerStopping { .. }
            | Fact::ServerStopped { .. }
            | Fact::ServerInRotation { .. }
            | Fact::ApiServes { .. }
            | Fact::ClientServed { .. }
            | Fact::ApiFailed { .. }
            | Fact::SkewBroken { .. }
            | Fact::LeaseTaken { .. }
            | Fact::LeaseLost { .. }
            | Fact::WebhookFailed { .. }
            | Fact::Probed { .. } => Self::ControlPlane,
            fact if is_etcd_event(fact) => Self::ControlPlane,
            _ => Self::Pod,
        }
    }
}

/// Whether a trace event concerns etcd members, which a managed control plane hides.
pub(super) fn is_etcd_event(fact: &Fact) -> bool {
    matches!(
        fact,
        Fact::MemberStarted { .. }
            | Fact::MemberStopped { .. }
            | Fact::MemberLeads { .. }
            | Fact::MemberYields { .. }
            | Fact::MemberIs { .. }
            | Fact::MemberRefused { .. }
            | Fact::MemberCorrupt { .. }
            | Fact::QuorumIs { .. }
    )
}

/// Whether a trace event concerns one etcd member, API server or leader, none of which a provider shows.
fn is_hidden_by_provider(fact: &Fact) -> bool {
    is_etcd_event(fact)
        || matches!(
            fact,
            Fact::ServerReady { .. }
                | Fact::ServerStopping { .. }
                | Fact::ServerStopped { .. }
                | Fact::ServerInRotation { .. }
                | Fact::LeaseTaken { .. }
                | Fact::LeaseLost { .. }
        )
}

/// Whether an event is a usual consequence of another, so that the page lists it only on request.
fn is_routine(fact: &Fact) -> bool {
    matches!(
        fact,
        Fact::RulesProgrammed { .. }
            | Fact::RouterFollows { .. }
            | Fact::StepEnded { .. }
            | Fact::MachineUp { .. }
            | Fact::MachineOff { .. }
            | Fact::NodeRegistered { .. }
            | Fact::ClientServed { .. }
            | Fact::ServerInRotation { .. }
            | Fact::LeaseTaken { .. }
            | Fact::PodCreated { .. }
            | Fact::PodStarted { .. }
            | Fact::PodListens { .. }
            | Fact::PodDeleting { .. }
            | Fact::PodExited { .. }
            | Fact::PodSilent { .. }
            | Fact::PodGone { .. }
            | Fact::Exposed { .. }
            | Fact::ExposureEnded { .. }
            | Fact::EndpointSet { .. }
    )
}

/// Describes an event. Empty if it has no description, or only the provider could observe it.
fn describe(fact: &Fact, trace: &Trace, is_managed: bool) -> String {
    if is_managed && is_hidden_by_provider(fact) {
        return String::new();
    }
    let text = text::fact(fact, &trace.names);
    let is_on_master = node_of_trace_event(fact).is_some_and(|node| trace.names.master_of[node].is_some());
    // A reader would otherwise look for the node in the cluster.
    if is_managed && is_on_master { format!("{text} (managed by the provider)") } else { text }
}

/// The events that the HTML replay page lists, their causal chains, and the number of omitted events.
pub(super) struct HtmlReplayEventList {
    /// One JSON array for each listed event: `[time, category, description, index of the event that caused it or -1,
    /// 1 if it is routine or else 0]`.
    pub(super) events: Vec<Json>,
    /// Maps an event's index to the indices of all events that led to it.
    pub(super) causal_chains: VecMap<usize, Vec<usize>>,
    pub(super) omitted_count: usize,
}

/// Builds the event list of a run. `include_pods` includes the events of individual pods.
pub(super) fn event_list(
    trace: &Trace,
    backdrop: &Backdrop,
    include_pods: bool,
    include_etcd: bool,
) -> HtmlReplayEventList {
    let describe = |record: &ObservedEvent| describe(&record.fact, trace, !include_etcd);
    // Note only whether each trace record has a description, without keeping the text. A trace can have millions of
    // records, and only a few thousand are listed.
    let has_description = trace.records.iter().map(|record| !describe(record).is_empty()).collect_vec();
    let chained = causal_chains(trace);
    let wanted = select_records(trace, &has_description, include_pods, &chained);
    let list_index_by_record = wanted.iter().enumerate().map(|(place, record)| (*record, place)).collect_map();
    let nearest = rows_by_event(trace, &list_index_by_record);
    let event = |record: &usize| {
        let of = &trace.records[*record];
        let cause = match cause_row(of.event, &nearest, trace) {
            NO_CAUSE_EVENT_INDEX => -1,
            place => i64::from(place),
        };
        let category = ReplayEventCategory::from_trace_event(&of.fact).name();
        let is_not_users_node = node_of_trace_event(&of.fact).is_some_and(|node| !backdrop.is_users(node));
        let is_managed_api = !include_etcd && matches!(of.fact, Fact::ApiServes { .. });
        let routine = u8::from(is_not_users_node || is_managed_api || is_routine(&of.fact));
        json!([round_to_microseconds(of.at.secs_f64()), category, escaped(&describe(of)), cause, routine])
    };
    let listed_chain = |(record, chain): (usize, Vec<usize>)| {
        let chain = chain.iter().filter_map(|record| list_index_by_record.get(record).copied()).collect_vec();
        Some((*list_index_by_record.get(&record)?, chain))
    };
    let described = has_description.into_iter().filter(|has| *has).count();
    HtmlReplayEventList {
        events: wanted.iter().map(event).collect_vec(),
        causal_chains: chained.into_iter().filter_map(listed_chain).collect_map(),
        omitted_count: described - wanted.len(),
    }
}

/// Maps the index of a trace record to the indices of the records that caused it. Covers the first `MAX_CAUSAL_CHAINS`
/// records that report lost requests or a risk of losing them.
fn causal_chains(trace: &Trace) -> VecMap<usize, Vec<usize>> {
    let affects_requests = |(_, record): &(usize, &ObservedEvent)| {
        matches!(record.fact, Fact::RequestsLost { .. } | Fact::Exposed { .. } | Fact::ExposureBegan { .. })
    };
    let all = trace.records.iter().enumerate().filter(affects_requests).take(MAX_CAUSAL_CHAINS);
    all.map(|(index, _)| (index, causes::causal_chain_indices(trace, index))).collect_map()
}

/// Returns the indices of the trace records to list: those in `causal_chains`, and then as many others as fit, by
/// category in order of priority.
fn select_records(
    trace: &Trace,
    has_description: &[bool],
    include_pods: bool,
    causal_chains: &VecMap<usize, Vec<usize>>,
) -> VecSet<usize> {
    let mut wanted = causal_chains.values().flatten().copied().collect_set();
    wanted.retain(|record| has_description[*record]);
    let mut by_kind: VecMap<ReplayEventCategory, Vec<usize>> = VecMap::new();
    for (index, record) in trace.records.iter().enumerate().filter(|(index, _)| has_description[*index]) {
        // A cluster too large to show individual pods also omits API client connections, which would crowd out other
        // events.
        if !include_pods && matches!(record.fact, Fact::ClientServed { .. }) {
            continue;
        }
        by_kind.entry(ReplayEventCategory::from_trace_event(&record.fact)).or_default().push(index);
    }
    for (kind, records) in by_kind {
        let is_per_pod = matches!(kind, ReplayEventCategory::Pod | ReplayEventCategory::RoutingRules);
        // Compute how many events of this category still fit in the replay page's event list. Upgrade and rollout
        // events get only half of the remaining space, so that some is left for node events.
        let free_entries = MAX_REPLAY_PAGE_EVENTS.saturating_sub(wanted.len())
            / if kind == ReplayEventCategory::UpgradeOrRollout { 2 } else { 1 };
        if include_pods || !is_per_pod {
            let stride = records.len().div_ceil(free_entries.max(1)).max(1) as u32;
            let is_sampled = |index: &usize| {
                node_of_trace_event(&trace.records[*index].fact).is_none_or(|node| node.0.is_multiple_of(stride))
            };
            wanted.extend(records.into_iter().filter(is_sampled).take(free_entries));
        }
    }
    wanted
}

fn node_of_trace_event(fact: &Fact) -> Option<NodeId> {
    match *fact {
        Fact::StepBegan { unit: UpgradeUnit::Node(node), .. }
        | Fact::StepEnded { unit: UpgradeUnit::Node(node), .. }
        | Fact::MachineLaunched { node }
        | Fact::MachineStopping { node }
        | Fact::MachineOff { node }
        | Fact::MachineUp { node }
        | Fact::NodeRegistered { node, .. }
        | Fact::NodeReadyIs { node, .. }
        | Fact::NodeCordoned { node, .. }
        | Fact::NodeDeleted { node } => Some(node),
        _ => None,
    }
}

/// The sentinel index for an event whose cause is not in the event list.
const NO_CAUSE_EVENT_INDEX: u32 = u32::MAX;

/// Maps each simulator event to the index of its row in the HTML replay's event list. An event without a row maps to
/// the row of its most recent cause that has one.
fn rows_by_event(trace: &Trace, list_index_by_record: &VecMap<usize, usize>) -> Vec<u32> {
    // Map each simulator event to its row in the replay page's event list. If it has several rows, keep the last.
    let rows = list_index_by_record.iter().map(|(record, list_index)| (trace.records[*record].event, *list_index));
    let mut list_index_by_event = rows.collect_map().into_iter().peekable();
    let mut nearest = vec![NO_CAUSE_EVENT_INDEX; trace.parents.len()];
    // Visit the simulator events in order of their ids. An event's cause has a lower id, so it is already resolved.
    for event in 0..nearest.len() {
        nearest[event] = match list_index_by_event.next_if(|(listed, _)| *listed == event as u64) {
            Some((_, list_index)) => list_index as u32,
            None => cause_row(event as u64, &nearest, trace),
        };
    }
    nearest
}

/// Finds the most recent direct or indirect cause of `event` that has a row in the HTML replay's event list. Returns
/// that row's index, or `NO_CAUSE_EVENT_INDEX` if there is none.
fn cause_row(event: u64, row_by_event_id: &[u32], trace: &Trace) -> u32 {
    trace.parent(event).and_then(|parent| row_by_event_id.get(parent as usize).copied()).unwrap_or(NO_CAUSE_EVENT_INDEX)
}
