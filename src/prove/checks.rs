//! Static checks: problems that a scenario shows without being simulated.
//!
//! A check only points at a risk, and a run decides whether it does harm. For example, a PodDisruptionBudget that
//! allows no eviction does not stop a strategy that deletes pods.

mod network;

use serde::Serialize;

use super::findings::operators;
use super::remedies::{RootCause, ScenarioIndex};
use crate::base::Collect;
use crate::observe::laws::{self, Completion};
use crate::scenario::Scenario;
use crate::strategy::kubectl_drain_settings;
use crate::world::behaviour::host::{HostRequirement, host_requirements};
use crate::world::ids::{AppId, PoolId, WebhookId};
use crate::world::spec::{
    AppSpec, EvictionHookResponse, HealthCheck, OnSigterm, PdbSpec, PodController, PoolSpec, ReplicatedApp, Spread,
    WebhookSpec, WorkloadKind,
};

// Backward compatibility: programs written for earlier releases use the name after `as`.
pub use self::{StaticCheck as Rule, StaticFinding as Finding};

/// A problem that a static check found in a scenario.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct StaticFinding {
    /// The name of the static check that found the problem.
    pub rule: &'static str,
    /// Description of the problem.
    pub message: String,
    /// The suggested fix.
    pub help: String,
}

/// A static check: a rule that finds a problem in a scenario without simulating it.
#[derive(Clone, Copy)]
pub struct StaticCheck {
    /// The name of the static check, such as `no-pre-stop`.
    pub name: &'static str,
    /// The problem that the static check looks for, in one sentence.
    pub about: &'static str,
    check: fn(&ScenarioIndex<'_>) -> MessagesWithFixes,
}

/// The name of the rule that reports a scenario without client traffic.
pub const NO_CLIENTS: &str = "no-clients";

/// All static checks, which find problems in a scenario without simulating it.
pub static CATALOG: &[StaticCheck] = &[
    StaticCheck {
        name: NO_CLIENTS,
        about: "The scenario has workloads but no client traffic.",
        check: check_scenario_has_client_traffic,
    },
    StaticCheck {
        name: "no-pre-stop",
        about: "A workload that stops listening on SIGTERM has no preStop hook.",
        check: check_no_pre_stop,
    },
    StaticCheck {
        name: "pre-stop-fills-grace",
        about: "A preStop hook uses up the whole termination grace period.",
        check: check_pre_stop_uses_up_grace_period,
    },
    StaticCheck {
        name: "ignores-sigterm",
        about: "A workload ignores SIGTERM, so the kubelet kills it with SIGKILL.",
        check: check_ignores_sigterm,
    },
    StaticCheck {
        name: "single-replica",
        about: "A workload that receives traffic has only one replica.",
        check: check_single_replica,
    },
    StaticCheck {
        name: "no-budget",
        about: "A workload with several replicas has no PodDisruptionBudget.",
        check: check_no_pdb,
    },
    StaticCheck {
        name: "budget-allows-nothing",
        about: "A PodDisruptionBudget blocks every eviction.",
        check: check_pdb_allows_no_eviction,
    },
    StaticCheck {
        name: "budget-allows-all",
        about: "A PodDisruptionBudget allows all of its pods to be evicted at once.",
        check: check_pdb_allows_all_evictions,
    },
    StaticCheck {
        name: "drain-refuses-pods",
        about: "`kubectl drain` lacks a flag that it needs to evict a workload's pods.",
        check: check_drain_refuses_pods,
    },
    StaticCheck {
        name: "no-controller",
        about: "A workload consists of bare pods, which no controller recreates.",
        check: check_bare_pods,
    },
    StaticCheck {
        name: "volume-on-one-node",
        about: "A workload uses a local volume on a node that the upgrade replaces or drains.",
        check: check_local_volume_pins_pod_to_node,
    },
    StaticCheck {
        name: "all-on-one-node",
        about: "All pods of a workload run on the same node.",
        check: check_all_replicas_on_one_node,
    },
    StaticCheck {
        name: "ready-before-warm",
        about: "A workload's pods become Ready before they can serve traffic.",
        check: check_ready_before_serving,
    },
    StaticCheck {
        name: "operator-blocks-drain",
        about: "An operator's PodDisruptionBudget protects a pod that no other pod can replace.",
        check: check_operator_pdbs,
    },
    StaticCheck {
        name: "quorum-at-risk",
        about: "Drains can stop more members of a replicated application than its quorum tolerates.",
        check: check_app_quorums,
    },
    StaticCheck {
        name: "webhook-on-evictions",
        about: "An admission webhook intercepts evictions, and may deny them.",
        check: check_eviction_webhooks,
    },
    StaticCheck {
        name: "one-node-less",
        about: "A node pool lacks the capacity to run its pods while one node is drained.",
        check: check_drain_capacity,
    },
    StaticCheck {
        name: "host-of-another-age",
        about: "The upgrade reaches a Kubernetes version that has new requirements for nodes.",
        check: check_node_requirements,
    },
    StaticCheck {
        name: "no-spare-voter",
        about: "etcd tolerates no further failure while a control-plane node is replaced.",
        check: check_etcd_failure_tolerance,
    },
    StaticCheck {
        name: "tcp-check-and-shutdown-delay",
        about: "A TCP health check does not detect that an API server is shutting down.",
        check: check_tcp_health_check,
    },
    StaticCheck {
        name: "no-lameduck",
        about: "A DNS server exits as soon as it gets SIGTERM.",
        check: network::check_no_lameduck,
    },
    StaticCheck {
        name: "stale-dns-conntrack",
        about: "A DNS server is still Ready when its lameduck period ends.",
        check: network::check_stale_dns_conntrack,
    },
    StaticCheck {
        name: "cached-addresses",
        about: "Clients keep pod addresses for longer than a terminating pod serves.",
        check: network::check_cached_pod_addresses,
    },
    StaticCheck {
        name: "l2-without-pod",
        about: "A node that has no pod of a Service with the Local policy can announce its address.",
        check: network::check_vip_on_node_without_pod,
    },
    StaticCheck {
        name: "l2-early-fail-back",
        about: "A Service's address returns to a restarted node before its pod network works.",
        check: network::check_vip_failback_before_cni_ready,
    },
];

/// Runs all static checks and returns their findings, in the order of [`CATALOG`].
pub fn all(scenario: &Scenario) -> Vec<StaticFinding> {
    let index = ScenarioIndex::new(scenario);
    let found = |rule: &StaticCheck| {
        let name = rule.name;
        (rule.check)(&index).into_iter().map(move |(message, help)| StaticFinding { rule: name, message, help })
    };
    CATALOG.iter().flat_map(found).collect_vec()
}

fn workloads_with_clients<'p>(index: &ScenarioIndex<'p>) -> impl Iterator<Item = (AppId, &'p AppSpec)> {
    index.scenario.spec.apps.entries().filter(|(id, _)| index.has_clients(*id))
}

/// The message and the suggested fix for each problem that a static check finds.
type MessagesWithFixes = Vec<(String, String)>;

/// Pairs `message` with the fix that `rollproof run` would suggest for this workload and cause.
fn message_with_fix(index: &ScenarioIndex<'_>, app: AppId, cause: RootCause, message: String) -> (String, String) {
    (message, format!("fix: {}", index.remedy_for_causes(Some(app), &[cause]).summary()))
}

fn check_workloads_with_clients(
    index: &ScenarioIndex<'_>,
    cause: RootCause,
    message: impl Fn(AppId, &AppSpec) -> Option<String>,
) -> MessagesWithFixes {
    workloads_with_clients(index)
        .filter_map(|(id, app)| Some(message_with_fix(index, id, cause, message(id, app)?)))
        .collect_vec()
}

fn check_scenario_has_client_traffic(index: &ScenarioIndex<'_>) -> MessagesWithFixes {
    let scenario = index.scenario;
    let served = scenario.spec.apps.iter().find(|app| app.replicas > 0).filter(|_| scenario.spec.groups.is_empty());
    let message = "the scenario defines no client traffic, so request loss is not tested".to_owned();
    let help = |name| format!("add an [app.{name}.traffic.users] table with the keys `from` and `rps`");
    Vec::from_iter(served.map(|app| (message, help(&app.name))))
}

/// Reports the new node requirements of the Kubernetes versions that the upgrade reaches. Skipped for a managed control
/// plane, whose provider also supplies the node images.
fn check_node_requirements(index: &ScenarioIndex<'_>) -> MessagesWithFixes {
    let plane = &index.scenario.spec.control_plane;
    let crossed =
        host_requirements().filter(|need| !plane.from.at_least(1, need.minor) && plane.to.at_least(1, need.minor));
    let found = |need: &HostRequirement| {
        (format!("starting with Kubernetes 1.{}, {}", need.minor, need.what), need.help.to_owned())
    };
    crossed.filter(|_| !plane.managed).map(found).collect_vec()
}

fn check_no_pre_stop(index: &ScenarioIndex<'_>) -> MessagesWithFixes {
    check_workloads_with_clients(index, RootCause::NoPreStop, |id, AppSpec { name, on_sigterm, .. }| {
        let exits_at_once = index.shutdown_delay(id).is_zero() && *on_sigterm != OnSigterm::Ignore;
        (exits_at_once && !index.is_cluster_dns(id) && !index.is_pod_shutdown_irrelevant_to_clients(id)).then(|| {
            format!(
                "workload `{name}` has no preStop hook, so a terminating pod stops listening while kube-proxy still \
                 routes requests to it"
            )
        })
    })
}

fn check_pre_stop_uses_up_grace_period(index: &ScenarioIndex<'_>) -> MessagesWithFixes {
    check_workloads_with_clients(index, RootCause::PreStopUsesUpGracePeriod, |_, app| {
        (!app.pre_stop.is_zero() && app.pre_stop >= app.grace).then(|| {
            format!(
                "workload `{}` has a preStop hook ({}) that uses up its termination grace period ({}), so its pods \
                 are killed before they finish in-flight requests",
                app.name, app.pre_stop, app.grace
            )
        })
    })
}

fn check_ignores_sigterm(index: &ScenarioIndex<'_>) -> MessagesWithFixes {
    check_workloads_with_clients(index, RootCause::IgnoresSigterm, |_, AppSpec { name, on_sigterm, grace, .. }| {
        (*on_sigterm == OnSigterm::Ignore)
            .then(|| format!("workload `{name}` ignores SIGTERM, so its pods are killed with SIGKILL after {grace}"))
    })
}

fn check_single_replica(index: &ScenarioIndex<'_>) -> MessagesWithFixes {
    check_workloads_with_clients(index, RootCause::SingleReplica, |_, AppSpec { name, replicas, kind, .. }| {
        (*replicas == 1).then(|| match kind {
            WorkloadKind::DaemonSet { .. } => {
                format!("DaemonSet `{name}` runs on only one node, so it is unavailable while that node is upgraded")
            }
            WorkloadKind::Deployment | WorkloadKind::StatefulSet { .. } => {
                format!("workload `{name}` has only one replica, so it is unavailable while that pod is rescheduled")
            }
        })
    })
}

fn check_no_pdb(index: &ScenarioIndex<'_>) -> MessagesWithFixes {
    check_workloads_with_clients(index, RootCause::NoPdb, |id, app| {
        let name = &app.name;
        // Exclude DaemonSets, because `kubectl drain` does not evict their pods.
        (app.replicas > 1 && !app.is_daemon() && index.pdbs(id).is_empty() && !index.has_operator_pdb(id)).then(|| {
            format!("workload `{name}` has no PodDisruptionBudget, so node drains can evict all of its pods at once")
        })
    })
}

/// Reports each PodDisruptionBudget that can affect a drain and for which `applies(allowed_evictions, pod_count)` is
/// true. Needs no simulation.
fn report_pdbs_matching(
    index: &ScenarioIndex<'_>,
    cause: RootCause,
    applies: fn(u32, u32) -> bool,
    problem: &str,
) -> MessagesWithFixes {
    let spec = &index.scenario.spec;
    let found = |budget: &PdbSpec| {
        let is_evicted = |app: &&AppId| {
            !spec.apps[**app].is_daemon() && !index.scenario.layout.operators.deletes_pods_on_eviction(**app)
        };
        let evicted = *budget.apps.iter().find(is_evicted)?;
        let pods = budget.apps.iter().map(|app| spec.apps[*app].replicas).sum();
        let message = format!("PodDisruptionBudget `{}` {problem}", budget.name);
        applies(spec.evictions_allowed(budget), pods).then(|| message_with_fix(index, evicted, cause, message))
    };
    spec.budgets.iter().filter_map(found).collect_vec()
}

fn check_pdb_allows_no_eviction(index: &ScenarioIndex<'_>) -> MessagesWithFixes {
    let objective = &index.scenario.objective;
    let must = objective.completion == Completion::MustComplete && objective.laws.contains(&laws::COMPLETION);
    let conflict = if must { ", but the objective requires the upgrade to complete" } else { "" };
    let problem = format!("blocks every eviction even when all pods are healthy{conflict}");
    report_pdbs_matching(index, RootCause::PdbAllowsNoEviction, |allowed, pods| allowed == 0 && pods > 0, &problem)
}

fn check_pdb_allows_all_evictions(index: &ScenarioIndex<'_>) -> MessagesWithFixes {
    let problem = "allows all of its pods to be evicted at once";
    report_pdbs_matching(index, RootCause::NoPdb, |allowed, pods| allowed >= pods && pods > 1, problem)
}

fn check_drain_refuses_pods(index: &ScenarioIndex<'_>) -> MessagesWithFixes {
    let Some(drain) = kubectl_drain_settings(&index.scenario.strategy.values) else { return Vec::new() };
    let refused = |(id, app): (AppId, &AppSpec)| {
        let (why, cause) = if app.local_data && !drain.delete_emptydir_data {
            ("the pod has an emptyDir volume and --delete-emptydir-data is not set", RootCause::EmptyDir)
        } else if app.keeper == PodController::Nobody && !drain.force {
            ("the pod has no controller and --force is not set", RootCause::BarePod)
        } else {
            return None;
        };
        let message = format!("`kubectl drain` fails on every node that runs a pod of `{}`: {why}", app.name);
        Some(message_with_fix(index, id, cause, message))
    };
    let evicted = index.scenario.spec.apps.entries().filter(|(_, app)| !app.is_daemon() && app.replicas > 0);
    evicted.filter_map(refused).collect_vec()
}

fn check_bare_pods(index: &ScenarioIndex<'_>) -> MessagesWithFixes {
    // Without `--force`, the drain refuses bare pods, and the `drain-refuses-pods` check reports them instead.
    let is_evicted = kubectl_drain_settings(&index.scenario.strategy.values).is_none_or(|drain| drain.force);
    let bare = index.scenario.spec.apps.entries().filter(|(_, app)| app.keeper == PodController::Nobody && is_evicted);
    let message = |app: &AppSpec| {
        format!("the pods of `{}` have no controller, so they are not recreated after eviction", app.name)
    };
    bare.map(|(id, app)| message_with_fix(index, id, RootCause::NotRecreated, message(app))).collect_vec()
}

fn check_local_volume_pins_pod_to_node(index: &ScenarioIndex<'_>) -> MessagesWithFixes {
    let scenario = index.scenario;
    let bound = scenario.spec.apps.entries().filter(|(_, app)| app.volume.is_some_and(|volume| volume.on_node));
    let (strategy, is_replaced) = (scenario.strategy.name(), scenario.strategy.entry.replaces_machines());
    let message = |app: &AppSpec| match (is_replaced, app.is_stateful() && app.replicas > 1) {
        (true, _) => Some(format!(
            "workload `{}` uses a local volume and strategy `{strategy}` replaces nodes, so the pod stays Pending \
             once its node is deleted",
            app.name
        )),
        (false, false) => Some(format!(
            "workload `{}` is bound to one node by its local volume, so it is unavailable while that node is drained",
            app.name
        )),
        (false, true) => None,
    };
    bound.filter_map(|(id, app)| Some(message_with_fix(index, id, RootCause::LocalVolume, message(app)?))).collect_vec()
}

fn check_all_replicas_on_one_node(index: &ScenarioIndex<'_>) -> MessagesWithFixes {
    check_workloads_with_clients(index, RootCause::AllPodsOnOneNode, |_, AppSpec { name, replicas, spread, .. }| {
        (*spread == Spread::Together && *replicas > 1).then(|| {
            format!("all {replicas} pods of workload `{name}` run on the same node, so one drain affects them all")
        })
    })
}

fn check_ready_before_serving(index: &ScenarioIndex<'_>) -> MessagesWithFixes {
    let found = |(id, app): (AppId, &AppSpec)| {
        let (name, warm_up) = (&app.name, app.warm_up);
        let Some(probe) = app.readiness else {
            let message = format!(
                "workload `{name}` has no readiness probe, so new pods receive traffic before they are listening"
            );
            return Some(message_with_fix(index, id, RootCause::NoReadinessProbe, message));
        };
        let message = format!("pods of workload `{name}` become Ready before their {warm_up} warm-up has finished");
        (warm_up > probe.initial_delay).then(|| message_with_fix(index, id, RootCause::EarlyReadiness, message))
    };
    workloads_with_clients(index).filter_map(found).collect_vec()
}

/// Applies a static check to each replicated application. The message says that its main workload has `problem`.
fn report_replicated_apps_with_problem(
    index: &ScenarioIndex<'_>,
    find_cause: fn(&ScenarioIndex<'_>, &ReplicatedApp) -> Option<RootCause>,
    problem: &str,
) -> MessagesWithFixes {
    let found = |application: &ReplicatedApp| {
        let (app, cause) = (application.app, find_cause(index, application)?);
        let (initial, rest) = cause.description().explanation.trim_end_matches('.').split_at(1);
        let message = format!("workload `{}` {problem}: {}{rest}", index.app(app).name, initial.to_lowercase());
        Some(message_with_fix(index, app, cause, message))
    };
    index.scenario.layout.operators.applications.iter().filter_map(found).collect_vec()
}

fn check_operator_pdbs(index: &ScenarioIndex<'_>) -> MessagesWithFixes {
    report_replicated_apps_with_problem(index, operators::permanent_drain_block_cause, "blocks every drain of its node")
}

fn check_app_quorums(index: &ScenarioIndex<'_>) -> MessagesWithFixes {
    report_replicated_apps_with_problem(index, operators::why_drains_can_break_quorum, "can lose its quorum")
}

fn check_eviction_webhooks(index: &ScenarioIndex<'_>) -> MessagesWithFixes {
    let found = |(id, webhook): (WebhookId, &WebhookSpec)| {
        let name = &webhook.name;
        match index.scenario.layout.operators.eviction_hooks.iter().find(|hook| hook.webhook == id) {
            Some(hook) => (hook.response == EvictionHookResponse::Deny).then(|| {
                let message = format!("webhook `{name}` denies evictions with an error that some tools do not retry");
                message_with_fix(index, webhook.app, RootCause::EvictionDenied, message)
            }),
            None => webhook.rules.iter().any(|rule| rule.resource == "pods/eviction").then(|| {
                let help = "if it denies some, describe that in its `evictions` table; see `rollproof guide operators`";
                let message =
                    format!("webhook `{name}` intercepts evictions, and is simulated as admitting all of them");
                (message, help.to_owned())
            }),
        }
    };
    index.scenario.spec.webhooks.entries().filter_map(found).collect_vec()
}

fn check_drain_capacity(index: &ScenarioIndex<'_>) -> MessagesWithFixes {
    let spec = &index.scenario.spec;
    let tight = |(id, pool): (PoolId, &PoolSpec)| {
        if !pool.runs_apps || !pool.upgrade || pool.count < 2 {
            return None;
        }
        let only_here = |app: &&AppSpec| match app.pool {
            Some(own) => own == id && app.more_pools.is_empty(),
            None => spec.pools.len() == 1,
        };
        let here = spec.apps.iter().filter(only_here);
        let left = u64::from(pool.count - 1);
        // A DaemonSet's pod on the drained node is not rescheduled, so it needs no capacity on the remaining nodes.
        let pods = |app: &AppSpec| match app.is_daemon() {
            true => u64::from(app.replicas).min(left),
            false => u64::from(app.replicas),
        };
        let (cpu, memory) = here.fold((0, 0), |(cpu, memory), app| {
            (cpu + u64::from(app.cpu) * pods(app), memory + u64::from(app.memory) * pods(app))
        });
        let full = cpu > left * u64::from(pool.cpu) || memory > left * u64::from(pool.memory);
        let message = format!(
            "node pool `{}` lacks the capacity for its pods while one node is drained (nodes left: {})",
            pool.name, left
        );
        let help = "add a node to the pool, or use a strategy that adds a surge node before each drain";
        full.then(|| (message, help.to_owned()))
    };
    spec.pools.entries().filter_map(tight).collect_vec()
}

fn check_etcd_failure_tolerance(index: &ScenarioIndex<'_>) -> MessagesWithFixes {
    let voters = index.scenario.spec.control_plane.replicas;
    if index.scenario.spec.control_plane.managed || voters == 0 || (voters - 1) / 2 >= 2 {
        return Vec::new();
    }
    let message = match voters {
        1 => "etcd has only 1 voting member, so it loses quorum whenever one member is down".to_owned(),
        2 => "etcd has only 2 voting members, so it loses quorum whenever one member is down".to_owned(),
        _ => format!(
            "etcd has {voters} voting members, so one more failure while a control-plane node is being replaced \
             breaks quorum"
        ),
    };
    vec![(message, "use five control-plane nodes, so that etcd tolerates one failure during the upgrade".to_owned())]
}

fn check_tcp_health_check(index: &ScenarioIndex<'_>) -> MessagesWithFixes {
    let plane = &index.scenario.spec.control_plane;
    if plane.load_balancer.check != HealthCheck::Tcp || plane.api_server.shutdown_delay.is_zero() {
        return Vec::new();
    }
    let message = format!(
        "the API server load balancer uses a TCP health check, so it keeps routing to an API server during its \
         shutdown delay ({})",
        plane.api_server.shutdown_delay
    );
    vec![(message, "make the API load balancer check /readyz: load_balancer = { check = \"readyz\" }".to_owned())]
}
