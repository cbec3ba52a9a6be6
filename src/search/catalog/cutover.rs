//! Rules for a cut-over to a second cluster.

use super::rule::Signal::Failure;
use super::rule::{Fix, rules};
use crate::base::Span;
use crate::base::words::format_duration;
use crate::observe::figures::harm::RequestFailureSymptom::NodeOrLoadBalancer;
use crate::search::remedies::Remedy;
use crate::search::remedies::change::{Change, ToolChange, ToolValue};
use crate::search::remedies::scenario_index::ScenarioIndex;
use crate::search::remedies::setting::TunableSetting;
use crate::strategy::layers::cutover::{connection_age, is_shifted, latency, retries};
use crate::strategy::manual::second_cluster::SOAK;
use crate::world::ids::AppId;
use crate::world::spec::traffic::{ClientGroupSpec, Connections};

const MANUAL: &str = "rollproof guide strategies, \"A second cluster\"";

const SOAK_SETTING: TunableSetting = TunableSetting {
    key: SOAK.key,
    effect: "keeps the old cluster until its last client has left",
    cost: "both clusters run for longer",
    manifest_field: "",
};

rules! {
    StaleClients "stale-clients" Errors {
        explanation: "Some clients never look the address up again, so they fail without end once the old cluster is deleted.",
        fix: "restart those clients before the old cluster is deleted, or shift the traffic with a load balancer",
        source: MANUAL,
        signal: Failure(|index, _, symptom| symptom == NodeOrLoadBalancer && has_stale_clients(index)),
    }
    PinnedConnections "pinned-connections" Errors {
        explanation: "Connections that nothing closes stay with their cluster until it is deleted.",
        fix: "limit the age of keep-alive connections and state it as strategy.connection_age, or let clients retry; \
              a stream always breaks once",
        source: MANUAL,
        signal: Failure(|index, app, symptom| symptom == NodeOrLoadBalancer && has_pinned_clients(index, app)),
    }
    EarlyRetirement "early-retirement" Errors {
        explanation: "The old cluster is deleted while DNS caches, balancers or connections still lead to it.",
        fix: "lengthen strategy.soak, or lower the TTL and the age of connections first",
        source: MANUAL,
        signal: Failure(|index, _, symptom| {
            symptom == NodeOrLoadBalancer && index.scenario.plan.strategy.is_calculated()
        }),
        remedy: Fix::Workload(|index, _| longer_soak(index)),
        derives: &[SOAK_SETTING],
    }
}

fn shifted_groups<'s>(index: &ScenarioIndex<'s>) -> impl Iterator<Item = &'s ClientGroupSpec> + use<'s> {
    index.scenario.spec.groups.iter().filter(|group| is_shifted(group))
}

fn has_stale_clients(index: &ScenarioIndex<'_>) -> bool {
    index.scenario.cutover().is_some_and(|cutover| cutover.strands_clients())
}

fn has_pinned_clients(index: &ScenarioIndex<'_>, app: AppId) -> bool {
    let Some(cutover) = index.scenario.cutover() else { return false };
    let mut groups = shifted_groups(index).filter(|group| group.via.unwrap_or(group.app) == app);
    groups.any(|group| {
        let is_stream = matches!(group.connections, Connections::Stream { .. });
        connection_age(&cutover, group).is_none() && (is_stream || retries(group) == 0)
    })
}

/// The soak, in whole minutes, that outlasts the lookups, connections and requests of all clients.
fn longer_soak(index: &ScenarioIndex<'_>) -> Remedy {
    let Some(cutover) = index.scenario.cutover() else { return Remedy::default() };
    let stay = |group| connection_age(&cutover, group).unwrap_or_default() + latency(&index.scenario.spec, group);
    let needed = cutover.lag.of_lookups() + shifted_groups(index).map(stay).max().unwrap_or_default();
    let minutes = needed.as_nanos().div_ceil(Span::mins(1).as_nanos());
    let summary = format!("a soak of {}", format_duration(Span::mins(minutes).as_secs_f64()));
    let change = ToolChange { pool: None, setting: SOAK_SETTING, value: ToolValue::Minutes(minutes) };
    let change = Change::Tool(change).described(summary);
    Remedy::default().with_best_practice_changes([change])
}
