//! Guesses about the upgrade tool, the nodes and the load balancers.

use super::deregistration::{self, DEREGISTRATION_KEY};
use super::edit::Edit;
use super::estimates;
use super::row::Clause::{Text, Worded};
use super::row::Worse::Edited;
use super::row::{Assumed, Better, Choices, Dependence, Guess, Harm, Larger, Words, guesses};
use super::subject::Subject;
use crate::base::{Collect, Span};
use crate::config::Value;
use crate::scenario::defaults::cloud::ManagedKubernetesCloud::{self, Amazon, AutoMode, Azure, Google};
use crate::scenario::loading::load::Scenario;
use crate::strategy::catalog::related;
use crate::world::spec::app::{AppSpec, ExternalPolicy};
use crate::world::spec::cluster::SPARE_HOSTS_KEY;

/// How many times larger than guessed the real cluster may be. An estimate.
const CAPACITY_FACTOR: i64 = 2;
/// The load balancer preset that drops requests most readily: a Classic ELB has no connection draining by default.
const NO_DRAINING_PRESET: &str = "elb-classic";
/// The load balancer preset that is slowest to notice that a node has no pod left under `externalTrafficPolicy: Local`.
const SLOWEST_CHECK_PRESET: &str = "nlb-local";
/// A load balancer preset that notices that quickly.
const FAST_CHECK_PRESET: &str = "haproxy";
/// A preStop hook of this length outlasts the health checks of [`SLOWEST_CHECK_PRESET`]; an estimate.
const SAFE_PRE_STOP: Span = Span::secs(40);
/// The load balancer preset of an unknown provider. It causes no request failures itself.
const GENERIC_PRESET: &str = "generic";
/// The zones of a highly available control plane. An estimate, as is the default of `control_plane.zones`.
const PLANE_ZONES: u32 = 3;
const SPARE_HOST_CHOICES: Choices = Choices::Of(&["1", "0"]);
const SPARE_HOST_HELP: &str = "Count the free hosts that its template selects, as in `kubectl get baremetalhosts`.";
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
        condition: Worded(
            |_, it| format!("If the upgrade strategy is `{}`", related(it.value(0)).entry.name),
            "With a related tool, such as one without surge nodes",
        ),
        question: "Which tool upgrades the cluster?",
        help: "The tool that replaces your nodes. `rollproof list strategies` has all.",
        details: "`provider = \"eks\"`, `\"gke\"` or `\"aks\"` selects the usual tool of that cloud, and its load \
            balancer.",
    }
    NodeCount "node-count" {
        subject: Subject::Pool,
        keys: COUNT,
        worse: Edited(|edit| edit.map(COUNT, tighten)),
        larger: Some(Larger {
            edit: |edit| enlarge(edit, COUNT),
            statement: |it| format!("The node count of {} is twice the estimate of {}", it.names, it.value),
        }),
        explains: explain_nodes,
        label: Some((3, "the nodes")),
        moves_pods: true,
        about: "the number of nodes in a node pool",
        claim: "There are enough nodes",
        statement: |it| format!("The node count of {} is {}", it.names, it.value),
        condition: Text("With a third fewer nodes"),
        options: &["count=N"],
        question: "How many nodes does the pool have?",
        help: "Count the lines of `kubectl get nodes`, or see the pool's desired size.",
        details: "The import estimates enough nodes for the pods to fill two thirds of them. A live cluster, or a \
            Terraform plan, shows the real number.",
    }
    NodeSize "node-size" {
        subject: Subject::Pool,
        keys: SIZE,
        worse: Edited(|edit| edit.map(SIZE, tighten)),
        larger: Some(Larger {
            edit: |edit| enlarge(edit, SIZE),
            statement: |it| size_statement(&it, "twice the estimated "),
        }),
        moves_pods: true,
        about: "the allocatable CPU and memory of a pool's nodes",
        claim: "The nodes are large enough",
        statement: |it| size_statement(&it, ""),
        condition: Text("With nodes that are a third smaller"),
        options: &["cpu=CPU", "memory=MEMORY"],
        question: "How large are the nodes?",
        help: "Allocatable millicores and MiB, from `kubectl describe node`.",
        details: "`machine_type`, such as `\"m5.xlarge\"`, states both at once.",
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
        question: "Up to how many nodes can the autoscaler give the pool?",
        help: "The maximum size of the node group, in your cloud's console or Terraform.",
    }
    ZoneCount "zone-count" {
        subject: Subject::Pool,
        keys: &["zones"],
        worse: Edited(merge_zones),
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
        better: Some(Better {
            suspects: |harm| explain_zones(harm).is_some() || harm.has_pending_pod && harm.spec().has_zonal_volume(),
            edit: merge_zones,
            phrase: "the nodes are all in one zone",
        }),
        question: "Over how many zones is the pool spread?",
        help: "See `kubectl get nodes -L topology.kubernetes.io/zone`.",
        details: "One zone is worse for a tool that upgrades zone by zone, and better for a pod whose volume binds \
            it to a zone.",
    }
    SpareHosts "spare-hosts" {
        subject: Subject::Pool,
        keys: &[SPARE_HOSTS_KEY],
        worse: Edited(occupy_hosts),
        about: "that a node pool on bare metal has spare hosts",
        claim: "A bare-metal host is spare",
        statement: |it| format!("Each surge node of {} finds a spare bare-metal host", it.names),
        condition: Text("If all hosts are in use"),
        options: &["spare_hosts=N"],
        choices: SPARE_HOST_CHOICES,
        question: "How many spare bare-metal hosts can the pool use?",
        help: SPARE_HOST_HELP,
        details: "Adding the hosts of Metal3, Hetzner or Tinkerbell to the input answers this too. A rollout with \
            `maxSurge: 0` needs none.",
    }
    PlaneHosts "plane-hosts" {
        subject: Subject::ControlPlane,
        keys: &[SPARE_HOSTS_KEY],
        worse: Edited(occupy_hosts),
        about: "that a control plane on bare metal has a spare host",
        claim: "The control plane has a spare host",
        statement: |_| "A new control-plane node finds a spare bare-metal host".to_owned(),
        condition: Text("If all hosts are in use"),
        options: &["spare_hosts=N"],
        choices: SPARE_HOST_CHOICES,
        question: "How many spare bare-metal hosts can the control plane use?",
        help: SPARE_HOST_HELP,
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
        question: "How many control-plane nodes are there?",
        help: "See `kubectl get nodes -l node-role.kubernetes.io/control-plane`.",
        details: "With one node, the API and etcd stop while it is upgraded.",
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
        question: "Over how many zones are the control-plane nodes spread?",
        help: "See `kubectl get nodes -L topology.kubernetes.io/zone`.",
    }
    LoadBalancer "load-balancer" {
        subject: Subject::Nested("load_balancer"),
        keys: &["preset"],
        worse: Edited(|edit| edit.spec().is_some_and(|app| edit.set_text("preset", worst_preset(edit.scenario, app)))),
        better: Some(Better {
            suspects: may_be_quicker,
            edit: |edit| {
                let is_generic = edit.text("preset") == Some(GENERIC_PRESET);
                edit.set_text("preset", if is_generic { FAST_CHECK_PRESET } else { GENERIC_PRESET })
            },
            phrase: "its load balancer follows the pods within seconds",
        }),
        explains: explain_balancer,
        label: Some((6, "the load balancer")),
        premise: Some((3, "safe removal of load balancer targets")),
        about: "the type of a workload's load balancer",
        claim: "Load balancers remove targets safely",
        statement: |it| format!("The load balancer of {} is simulated with the `{}` preset", it.names, it.value),
        condition: Worded(describe_worst_balancer, "With the cloud's own load balancer, or else a Classic ELB or an NLB"),
        options: &["preset=PRESET"],
        meets_habits: true,
        choices: Choices::GuessLast,
        question: "Which load balancer brings the requests to the nodes?",
        help: "See `kubectl get service -A`, for the workload or its ingress controller. \"generic\" if clients come \
            through none.",
        details: "`generic` follows the endpoints at once. The presets `elb-classic`, `nlb`, `nlb-ip`, `alb`, `alb-ip`, \
            `google`, `google-http`, `azure`, `azure-http` and `haproxy` have the delays of those products. Behind an \
            ingress controller, it is better to add that controller's manifests, so that its pods are tested too. Do so \
            if they are the load balancer's targets.",
    }
    IngressClass "ingress-class" {
        subject: Subject::Nested("load_balancer"),
        keys: &["preset"],
        better: Some(Better {
            suspects: |harm| harm.assumed.is_some() && harm.drops_requests,
            edit: |edit| edit.set_text("preset", GENERIC_PRESET),
            phrase: "a proxy in the cluster serves its Ingress",
        }),
        about: "that GKE's load balancer serves an Ingress without a class",
        claim: "GKE serves each classless Ingress",
        statement: |it| format!("The Ingress of {} has no class, so GKE's load balancer serves it", it.names),
        options: &["preset=google-http|generic"],
        question: "Which controller serves an Ingress without a class?",
        help: "See the class in `kubectl get ingress`. With one such as nginx or traefik, answer \"generic\".",
        details: "Adding the default IngressClass to the input answers this too.",
    }
    Deregistration "deregistration" {
        keys: &[DEREGISTRATION_KEY],
        unstated: deregistration::entries,
        better: Some(Better {
            suspects: deregistration::may_cause,
            edit: deregistration::hasten,
            phrase: deregistration::PHRASE,
        }),
        explains: deregistration::explain,
        label: Some((12, "the deregistration time")),
        claim: "Targets take minutes to deregister",
        statement: |it| {
            format!("The load balancer of {} takes up to {} to deregister a target, which is an estimate", it.names, it.value)
        },
        options: &["load_balancer.deregistration=TIME"],
        choices: Choices::Computed(deregistration::offer),
        question: "For how long does a deregistered target still get new connections?",
        help: "Deregister one target under load, and see when its last new connection arrives.",
        details: "The defaults, 100 to 140 s for an NLB and 60 to 80 s for an Application Gateway, come from reports of \
            users, and not from the providers.",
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
    merge_zones(edit);
    edit.map(&["replicas"], |_| 1)
}

/// The import writes the pool's present size as its minimum.
fn forbid_growth(edit: &mut Edit<'_>) -> bool {
    let least = edit.table.get("min_size").and_then(Value::as_u64).unwrap_or(1);
    edit.table.set("max_size", least.max(1));
    true
}

fn occupy_hosts(edit: &mut Edit<'_>) -> bool {
    edit.table.set(SPARE_HOSTS_KEY, 0_u32);
    true
}

fn merge_zones(edit: &mut Edit<'_>) -> bool {
    let has_one = edit.table.get("zones").and_then(Value::as_u64) == Some(1);
    edit.table.set("zones", 1_u32);
    !has_one
}

fn size_statement(words: &Words<'_>, factor: &str) -> String {
    format!("Each node of {} has {factor}{}m CPU and {}Mi memory", words.names, words.value, words.second)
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

/// The preset that loses most requests, among those that the cluster can have.
fn worst_preset(scenario: &Scenario, app: &AppSpec) -> &'static str {
    let cloud = ManagedKubernetesCloud::from_scenario_toml(&scenario.origin.table);
    let is_local = app.balancer.as_ref().is_some_and(|balancer| balancer.policy == ExternalPolicy::Local);
    match cloud {
        Some(cloud @ (Google | Azure)) => cloud.default_balancer_preset(is_local).0,
        Some(Amazon | AutoMode) | None if can_stop_unnoticed(app) => SLOWEST_CHECK_PRESET,
        Some(Amazon | AutoMode) | None => NO_DRAINING_PRESET,
    }
}

fn describe_worst_balancer(scenario: &Scenario, assumed: &Assumed) -> String {
    let apps = scenario.spec.apps.iter().filter(|app| assumed.applies_to.contains(&app.name));
    let presets = apps.map(|app| worst_preset(scenario, app)).collect_set();
    let text = match (presets.contains(SLOWEST_CHECK_PRESET), presets.contains(NO_DRAINING_PRESET)) {
        (false, false) => "With the cloud's own load balancer",
        (false, true) => "With a Classic ELB without connection draining",
        (true, false) => "With an NLB, which follows `externalTrafficPolicy: Local` by health checks",
        (true, true) => "With an NLB for `externalTrafficPolicy: Local` and a Classic ELB otherwise",
    };
    text.to_owned()
}

/// A load balancer with pods as targets is known to be one, so only its settings are guessed.
fn may_be_quicker(harm: &Harm<'_>) -> bool {
    let checks_nodes = harm.spec().balancer.as_ref().is_some_and(|balancer| !balancer.to_pods);
    checks_nodes && harm.assumed.is_some() && harm.depends_on(Dependence::BalancerDelay)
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
