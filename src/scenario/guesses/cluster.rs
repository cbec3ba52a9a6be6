//! Guesses about the upgrade tool, the nodes and the load balancers.

use super::edit::Edit;
use super::estimates;
use super::row::Clause::{Text, Worded};
use super::row::Worse::Edited;
use super::row::{Assumed, Better, Dependence, Fact, Guess, Harm, Question, Words, guesses};
use super::subject::Subject;
use crate::base::{Collect, Span};
use crate::config::Value;
use crate::scenario::loading::load::Scenario;
use crate::strategy::catalog::related;
use crate::world::spec::app::{AppSpec, ExternalPolicy};

/// How many times larger than guessed the real cluster may be. An estimate.
const CAPACITY_FACTOR: i64 = 2;
/// The connection draining timeout that AWS applies when draining is enabled.
const AWS_DRAINING_TIMEOUT: &str = "300s";
/// The load balancer preset that drops requests most readily: a Classic ELB has no connection draining by default.
const NO_DRAINING_PRESET: &str = "elb-classic";
/// The load balancer preset that is slowest to notice that a node has no pod left under `externalTrafficPolicy: Local`.
const SLOWEST_CHECK_PRESET: &str = "nlb-local";
/// A preStop hook of this length outlasts the health checks of [`SLOWEST_CHECK_PRESET`]; an estimate.
const SAFE_PRE_STOP: Span = Span::secs(40);
/// The load balancer preset of an unknown provider. It causes no request failures itself.
const GENERIC_PRESET: &str = "generic";
/// The zones of a highly available control plane. An estimate, as is the default of `control_plane.zones`.
const PLANE_ZONES: u32 = 3;
const COUNT: &[&str] = &["count"];
const SIZE: &[&str] = &["cpu", "memory"];

guesses! {
    Strategy "strategy" {
        subject: Subject::Strategy,
        keys: &["name"],
        worse: Edited(|edit| {
            edit.table.entries.retain(|(key, _)| matches!(key.name.as_str(), "hops" | "hop_nodes"));
            edit.set_text("name", related(edit.scenario.plan.strategy.name()).entry.name)
        }),
        moves_pods: true,
        about: "which tool upgrades the cluster",
        claim: "You use the tool above (--strategy)",
        statement: |it| format!("The upgrade strategy is `{}`", it.value),
        condition: Worded(|_, it| format!("If the upgrade strategy is `{}`", related(it.value(0)).entry.name)),
        hint: "see `rollproof list strategies`",
    }
    NodeCount "node-count" {
        subject: Subject::Pool,
        keys: COUNT,
        worse: Edited(|edit| edit.map(COUNT, tighten)),
        better: Some(Better {
            edit: |edit| enlarge(edit, COUNT),
            keys: COUNT,
            statement: |it| format!("The node count of {} is twice the estimate of {}", it.names, it.value),
            condition: "With only the estimated node capacity",
        }),
        explains: explain_nodes,
        label: Some((3, "the nodes")),
        moves_pods: true,
        about: "the number of nodes in a node pool",
        claim: "There are enough nodes",
        statement: |it| format!("The node count of {} is {}", it.names, it.value),
        condition: Text("With a third fewer nodes"),
        options: &["count=N"],
    }
    NodeSize "node-size" {
        subject: Subject::Pool,
        keys: SIZE,
        worse: Edited(|edit| edit.map(SIZE, tighten)),
        better: Some(Better {
            edit: |edit| enlarge(edit, SIZE),
            keys: SIZE,
            statement: |it| size_statement(&it, "twice the estimated "),
            condition: "With only the estimated node capacity",
        }),
        moves_pods: true,
        about: "the allocatable CPU and memory of a pool's nodes",
        claim: "The nodes are large enough",
        statement: |it| size_statement(&it, ""),
        condition: Text("With nodes that are a third smaller"),
        options: &["cpu=CPU", "memory=MEMORY"],
        hint: "allocatable millicores and MiB",
    }
    PoolGrowth "pool-growth" {
        subject: Subject::Pool,
        keys: &["max_size"],
        worse: Edited(forbid_growth),
        eases_faults: true,
        moves_pods: true,
        about: "that an autoscaler can add nodes to a node pool",
        claim: "The autoscaler can add nodes",
        statement: |it| format!("The autoscaler can grow {} to {} nodes", it.names, it.value),
        condition: Text("If it adds no node"),
        options: &["max_size=N"],
        hint: "the autoscaler's limit",
    }
    ZoneCount "zone-count" {
        subject: Subject::Pool,
        keys: &["zones"],
        worse: Edited(|edit| {
            edit.table.set("zones", 1_u32);
            true
        }),
        explains: explain_zones,
        label: Some((11, "the zones")),
        moves_pods: true,
        about: "how many of a node pool's nodes share a zone",
        claim: "Each zone has only a few nodes",
        statement: |it| {
            format!("The nodes of {} are spread over {} zones", it.names, it.value)
        },
        condition: Text("If they are all in one zone"),
        options: &["zones=N", "count=N"],
        stated: Some(state_zones),
    }
    PlaneCount "plane-count" {
        subject: Subject::ControlPlane,
        keys: &["replicas"],
        applies: |scenario| !scenario.spec.control_plane.managed,
        worse: Edited(shrink_plane),
        about: "the number of control-plane nodes",
        claim: "The control plane has several nodes",
        statement: |it| format!("The control plane has {} nodes", it.value),
        condition: Text("If it has only one"),
        options: &["replicas=N"],
    }
    PlaneZones "plane-zones" {
        subject: Subject::ControlPlane,
        keys: &["zones"],
        worse: Edited(|edit| {
            edit.table.set("zones", PLANE_ZONES);
            true
        }),
        about: "that the control-plane nodes are in the zones of the workers",
        claim: "All nodes are in the workers' zones",
        statement: |_| "The control-plane nodes are in the zones of the workers".to_owned(),
        condition: Text("If the control plane spans three zones"),
        options: &["zones=N"],
    }
    LoadBalancer "load-balancer" {
        subject: Subject::Nested("load_balancer"),
        keys: &["preset"],
        worse: Edited(|edit| {
            let is_late = edit.spec().is_some_and(can_stop_unnoticed);
            edit.set_text("preset", if is_late { SLOWEST_CHECK_PRESET } else { NO_DRAINING_PRESET })
        }),
        better: Some(Better {
            edit: drain_connections,
            keys: &["on_down", "draining"],
            statement: |it| format!("The load balancer of {} has connection draining enabled", it.names),
            condition: "Without connection draining",
        }),
        explains: explain_balancer,
        label: Some((6, "the load balancer")),
        premise: Some((3, "safe removal of load balancer targets")),
        follows: Some(Guess::Strategy),
        about: "the type of a workload's load balancer",
        claim: "Load balancers remove targets safely",
        statement: |it| format!("The load balancer of {} is simulated with the `{}` preset", it.names, it.value),
        condition: Worded(describe_worst_balancer),
        options: &["preset=PRESET"],
        // Once a provider is stated, the preset is no guess that a pattern could fill.
        fact: Fact::Named,
        hint: "or elb-classic, nlb, alb, ...",
    }
    StopDelay "stop-delay" {
        estimates: |scenario| Vec::from_iter(estimates::stop_delay(scenario)),
        explains: explain_detach,
        label: Some((5, "nodes stop at once")),
    }
}

/// Removes the spare capacity of a cluster of guessed size, which the import makes two thirds full.
const fn tighten(capacity: i64) -> i64 {
    capacity - capacity / 3
}

/// Does nothing if the node count or size is stated: raising the other would hide a real lack of capacity.
fn enlarge(edit: &mut Edit<'_>, keys: &[&str]) -> bool {
    let is_stated = |guess: Guess| guess.row().keys.iter().any(|key| edit.has(key)) && !edit.assumes(guess);
    let are_both_guessed = !is_stated(Guess::NodeCount) && !is_stated(Guess::NodeSize);
    are_both_guessed && edit.map(keys, |capacity| capacity.saturating_mul(CAPACITY_FACTOR))
}

/// Leaves one control-plane node, which is the default of kubeadm and k3s.
fn shrink_plane(edit: &mut Edit<'_>) -> bool {
    edit.map(&["zones"], |_| 1);
    edit.map(&["replicas"], |_| 1)
}

/// The import writes the pool's present size as its minimum.
fn forbid_growth(edit: &mut Edit<'_>) -> bool {
    let least = edit.table.get("min_size").and_then(Value::as_u64).unwrap_or(1);
    edit.table.set("max_size", least.max(1));
    true
}

fn size_statement(words: &Words<'_>, factor: &str) -> String {
    format!("Each node of {} has {factor}{}m CPU and {}Mi memory", words.names, words.value, words.second)
}

/// Also states a guessed node count, because the number of nodes in a zone depends on it.
fn state_zones(question: &Question<'_>) -> Vec<(&'static str, String)> {
    let counts = question.scenario.origin.assumed.iter().filter(|entry| entry.topic == Guess::NodeCount);
    let own = counts.filter(|entry| entry.applies_to.iter().any(|name| name == question.name));
    own.flat_map(|entry| entry.values.clone()).chain(question.first()).collect_vec()
}

fn explain_nodes(harm: &Harm<'_>) -> Option<String> {
    let lacks_node = harm.depends_on(Dependence::Capacity) || harm.lacks_replica() && harm.has_pending_pod;
    let text =
        "The input has no Nodes, so their number, size and zones are assumed; state them in rollproof-facts.toml.";
    (lacks_node && harm.scenario.assumes(Guess::NodeCount)).then(|| text.to_owned())
}

fn explain_zones(harm: &Harm<'_>) -> Option<String> {
    let scenario = harm.scenario;
    let is_bound = harm.awaits_node && scenario.spec.apps[harm.app].has_zonal_volume();
    let text = "Its volume binds it to one zone; state the real zones and nodes in rollproof-facts.toml.";
    let has_zones = scenario.spec.pools.iter().any(|pool| pool.zones > 1 && pool.upgrade);
    let is_guessed = scenario.assumes(Guess::ZoneCount) || scenario.assumes(Guess::NodeCount);
    (is_bound && has_zones && is_guessed).then(|| text.to_owned())
}

/// Whether a pod can stop before a load balancer's health checks take its node out of service.
fn can_stop_unnoticed(app: &AppSpec) -> bool {
    let is_local = app.balancer.as_ref().is_some_and(|balancer| balancer.policy == ExternalPolicy::Local);
    is_local && app.pre_stop.min(app.grace) < SAFE_PRE_STOP
}

fn drain_connections(edit: &mut Edit<'_>) -> bool {
    if edit.has("draining") || edit.has("on_down") || edit.text("preset") == Some(GENERIC_PRESET) {
        return false;
    }
    edit.set_text("on_down", "keep");
    edit.set_text("draining", AWS_DRAINING_TIMEOUT)
}

fn describe_worst_balancer(scenario: &Scenario, assumed: &Assumed) -> String {
    let is_affected = |app: &&AppSpec| can_stop_unnoticed(app) && assumed.applies_to.contains(&app.name);
    let text = match scenario.spec.apps.iter().filter(is_affected).count() {
        0 => "With a Classic ELB without connection draining",
        all if all == assumed.applies_to.len() => {
            "With an NLB, which follows `externalTrafficPolicy: Local` by health checks"
        }
        _ => "With an NLB for `externalTrafficPolicy: Local` and a Classic ELB otherwise",
    };
    text.to_owned()
}

fn explain_balancer(harm: &Harm<'_>) -> Option<String> {
    let checks_nodes = harm.spec().balancer.as_ref().is_some_and(|balancer| !balancer.to_pods);
    let text = "A load balancer that notices within 20 s is assumed; state `load_balancer` in rollproof-facts.toml.";
    harm.explain(Dependence::BalancerDelay, text)
        .filter(|_| checks_nodes && harm.balancer_preset == Some(GENERIC_PRESET))
}

fn explain_detach(harm: &Harm<'_>) -> Option<String> {
    let is_attached = harm.spec().volume.is_some_and(|volume| !volume.on_node);
    let is_stated = harm.scenario.spec.pools.iter().any(|pool| pool.pace.stop_delay.is_some());
    let text = "The node is assumed to stop at once; if it runs on for a while, state its pool's `stop_delay`.";
    (harm.awaits_detach && is_attached && !is_stated && harm.scenario.faults.is_empty()).then(|| text.to_owned())
}
