//! Guesses that depend on the strategy: what a tool's documentation leaves open, and how fast the tool is.

use super::estimates;
use super::row::Clause::{Text, Worded};
use super::row::{Assumed, Choices, Fact, Guess, Worse, guesses};
use super::subject::{STRATEGY_KEY, Subject};
use crate::scenario::loading::load::Scenario;
use crate::strategy::manual::second_cluster;

guesses! {
    PoolOrder "pool-order" {
        subject: Subject::Strategy,
        keys: &["parallel_pools"],
        unstated: pool_order,
        worse: Worse::Edited(|edit| edit.set_flag("parallel_pools", true)),
        moves_pods: true,
        claim: "Node pools are upgraded in turn",
        statement: |_| "Node pools are upgraded one after another".to_owned(),
        condition: Text("If their upgrades start together"),
        options: &["parallel_pools=true|false"],
        question: "Do you start the upgrades of the node pools together?",
        help: "Terraform starts them together, unless `depends_on` puts them in order.",
    }
    ExclusionLabel "exclusion-label" {
        subject: Subject::Strategy,
        keys: &["exclude_from_load_balancers"],
        unstated: |it| setting(it, Guess::ExclusionLabel, it.spec.apps.iter().any(|app| app.balancer.is_some())),
        worse: Worse::Text("with-cordon"),
        claim: "Nodes leave load balancers once empty",
        statement: |_| "EKS excludes each node from load balancers only after its drain".to_owned(),
        condition: Text("If it excludes all old nodes at the cordon, as its user guide says"),
        options: &["exclude_from_load_balancers=after-drain|with-cordon"],
        meets_habits: true,
        question: "When does EKS exclude an old node from load balancers?",
        help: "In an upgrade, watch `kubectl get nodes -L \
            node.kubernetes.io/exclude-from-external-load-balancers`.",
    }
    ScaleUp "scale-up" {
        subject: Subject::Actor,
        keys: &["scale_up_in_upgrade"],
        worse: Worse::Edited(|edit| edit.set_flag("scale_up_in_upgrade", true)),
        claim: "The autoscaler stays idle meanwhile",
        statement: |_| "The autoscaler adds no node while the control plane is upgraded".to_owned(),
        condition: Text("If it adds one while the API servers run different versions"),
        options: &["scale_up_in_upgrade=true|false"],
        question: "Can the autoscaler add nodes while the control plane is upgraded?",
        help: "True unless your procedure pauses the autoscaler.",
    }
    ApiBalancer "api-load-balancer" {
        subject: Subject::ControlPlane,
        keys: &["load_balancer"],
        worse: Worse::Untested,
        claim: "The API balancer drops failed servers",
        statement: |_| "The API load balancer closes its connections to a failed API server".to_owned(),
        options: &["load_balancer.on_down=keep"],
        fact: Fact::None,
        question: "Does the load balancer of the API close its connections to a failed server?",
        help: "In HAProxy, look for `on-marked-down shutdown-sessions`.",
    }
    KubeletTarget "kubelet-to" {
        subject: Subject::ControlPlane,
        keys: &["kubelet_to"],
        worse: Worse::Text("load-balancer"),
        claim: "Control-plane kubelets stay local",
        statement: |_| "An upgraded control-plane node's kubelet uses its own API server".to_owned(),
        condition: Text("If it uses the load balancer, which is kubeadm's default before 1.33"),
        options: &["kubelet_to=own|load-balancer"],
        question: "Which API server does the kubelet of a control-plane node use?",
        help: "See `server:` in /etc/kubernetes/kubelet.conf on such a node.",
    }
    DnsTtl "dns-ttl" {
        subject: Subject::Strategy,
        keys: &["ttl"],
        unstated: |it| cutover_setting(it, Guess::DnsTtl),
        // An estimate.
        worse: Worse::Setting("\"1h\""),
        claim: "The address is cached for 5 min (strategy.ttl)",
        condition: Text("With a TTL of 1 h"),
        options: &["ttl=5m"],
        choices: Choices::Of(&["\"5m\"", "\"1h\""]),
        question: "For how long do clients cache the address?",
        help: "The TTL of the DNS record, which `dig` shows.",
    }
    StaleClients "stale-clients" {
        subject: Subject::Strategy,
        keys: &["stale_clients"],
        unstated: |it| cutover_setting(it, Guess::StaleClients),
        // An estimate.
        worse: Worse::Setting("\"1%\""),
        claim: "All clients get the new address (strategy.stale_clients)",
        condition: Text("If 1% of the clients keep the old address"),
        options: &["stale_clients=0"],
        choices: Choices::Of(&["\"0%\"", "\"1%\""]),
        question: "Which share of the clients keeps the old address?",
        help: "See how much traffic the old address still got after your last DNS change.",
    }
    ToolSetting "tool-setting" {
        subject: Subject::Strategy,
        unstated: tool_setting,
        worse: Worse::Slower,
        estimates: |scenario| Vec::from_iter(estimates::strategy_setting(scenario)),
        claim: "The tool is as fast as estimated",
        statement: |it| format!("The tool's own steps take {}, which is an estimate", it.value),
        condition: Worded(estimates::slower_condition, "At the slow end of the estimate"),
        choices: Choices::Computed(estimates::offer_setting),
        question: "How long do the tool's own steps take?",
        help: "Take the time from the log of your last upgrade.",
    }
    NodeTime "node-time" {
        subject: Subject::Pool,
        keys: &["node_time"],
        unstated: estimates::node_times,
        worse: Worse::Slower,
        estimates: estimates::paces,
        claim: "Nodes are replaced as fast as estimated",
        statement: |it| format!("Replacing an empty node of {} takes {}, which is an estimate", it.names, it.value),
        condition: Worded(estimates::slower_condition, "At the slow end of the estimate"),
        options: &["node_time=TIME"],
        choices: Choices::Computed(estimates::offer_node_time),
        question: "How long does it take to replace an empty node?",
        help: "Divide the time of your last upgrade by its number of batches, or time one node.",
    }
}

/// The assumed default of the strategy setting in `topic`'s row. Empty if it is stated, or unless it `matters`.
fn setting(scenario: &Scenario, topic: Guess, matters: bool) -> Vec<Assumed> {
    Vec::from_iter(default_of(scenario, topic, topic.row().keys[0]).filter(|_| matters))
}

fn pool_order(scenario: &Scenario) -> Vec<Assumed> {
    let upgraded = scenario.spec.pools.iter().filter(|pool| pool.upgrade && pool.count > 0);
    setting(scenario, Guess::PoolOrder, upgraded.count() > 1)
}

fn tool_setting(scenario: &Scenario) -> Vec<Assumed> {
    let estimate = scenario.plan.strategy.descriptor().estimate;
    Vec::from_iter(estimate.and_then(|estimate| default_of(scenario, Guess::ToolSetting, estimate.key)))
}

fn cutover_setting(scenario: &Scenario, topic: Guess) -> Vec<Assumed> {
    let is_used = || second_cluster::is_used(&scenario.plan.strategy.values, topic.row().keys[0]);
    setting(scenario, topic, scenario.plan.strategy.is_calculated() && is_used())
}

fn default_of(scenario: &Scenario, topic: Guess, key: &'static str) -> Option<Assumed> {
    Assumed::of_default(topic, key, &scenario.plan.strategy.values, STRATEGY_KEY)
}
