//! Rollouts and drains of Deployments, StatefulSets and DaemonSets. Each test cites its source.

use rollproof::extend::PodId;
use rollproof::internals::{Fact, FinishedRun};
use rollproof::results::UpgradeResult;
use rollproof::{Scenario, Verdict};

use crate::common::{client_pool_toml, finished, load, parse, run};

/// A scenario with three workers in three zones, a client node, these workloads, and no upgrade.
fn scenario_with_apps(apps: &str, overrides: &[&str]) -> Scenario {
    let head = "\
schema = 1
[cluster]
version = { from = \"1.29.4\", to = \"1.29.4\" }
[cluster.control_plane]
replicas = 3
[[node_pool]]
name = \"workers\"
count = 3
zones = 3
[strategy]
name = \"none\"
[limits]
horizon = \"20m\"
tail = \"10s\"
";
    parse("rollouts.toml", &format!("{head}{}{apps}", client_pool_toml(1)), overrides)
}

const WEB_DEPLOYMENT_TOML: &str = "\
[app.web]
replicas = 4
readiness = { period = \"2s\" }
pre_stop = \"15s\"
grace = \"40s\"
on_sigterm = \"drain\"
[app.web.traffic.users]
from = \"pool:clients\"
rps = 20
";
const DB_STATEFUL_SET_TOML: &str = "\
[app.db]
kind = \"StatefulSet\"
replicas = 3
readiness = { period = \"2s\" }
";
const AGENT_DAEMON_SET_TOML: &str = "\
[app.agent]
kind = \"DaemonSet\"
readiness = { period = \"2s\" }
";

/// The lifecycle events of the pods whose name starts with `app`, as (time, pod name, event, pod id).
fn pod_events<'f>(finished: &'f FinishedRun, app: &'f str) -> Vec<(f64, &'f str, &'static str, PodId)> {
    let trace = finished.trace.as_ref().expect("a trace was requested");
    let told = trace.records.iter().filter_map(|record| {
        let (pod, what) = match record.fact {
            Fact::PodCreated { pod } => (pod, "created"),
            Fact::PodReady { pod, ready: true } => (pod, "ready"),
            Fact::PodDeleting { pod } => (pod, "deleting"),
            Fact::PodGone { pod } => (pod, "gone"),
            Fact::PodPreempted { pod, .. } => (pod, "preempted"),
            _ => return None,
        };
        let name = trace.names.pods.get(pod)?.as_str();
        name.starts_with(app).then_some((record.at.secs_f64(), name, what, pod))
    });
    told.collect()
}

fn event_times(pod_events_list: &[(f64, &str, &'static str, PodId)], event_kind: &str) -> Vec<f64> {
    pod_events_list.iter().filter(|(_, _, of, _)| *of == event_kind).map(|(at, ..)| *at).collect()
}

fn names_of_pods_with_event<'s>(
    pod_events_list: &'s [(f64, &'s str, &'static str, PodId)],
    event_kind: &str,
) -> Vec<&'s str> {
    pod_events_list.iter().filter(|(_, _, of, _)| *of == event_kind).map(|(_, name, ..)| *name).collect()
}

fn min_ready_pods(finished: &FinishedRun, app: &str) -> u64 {
    finished.outcome.pods.min_ready[app]
}

/// Source: kubernetes `pkg/controller/deployment/recreate.go`: new pods are created only when all old ones are gone,
/// including terminating ones, so no pod serves in between.
#[test]
fn recreate_strategy_creates_new_pods_only_after_all_old_ones_are_gone() {
    let scenario =
        scenario_with_apps(WEB_DEPLOYMENT_TOML, &["app.web.restart_at=\"1m\"", "app.web.rollout.type=\"Recreate\""]);
    let finished = finished(&scenario, 1, true);
    let story = pod_events(&finished, "web");
    let (gone, created) = (event_times(&story, "gone"), event_times(&story, "created"));
    assert_eq!((gone.len(), created.len()), (4, 4), "{story:?}");
    assert!(gone.iter().all(|gone| created.iter().all(|created| gone <= created)), "{story:?}");
    assert_eq!(min_ready_pods(&finished, "web"), 0);
    assert!(finished.outcome.requests.lost > 0, "requests are lost while no pod is Ready");
}

/// Source: kubernetes `rolling.go`. No request is lost if the preStop hook outlasts endpoint propagation.
#[test]
fn a_rolling_update_with_a_prestop_hook_loses_no_requests() {
    let scenario = scenario_with_apps(WEB_DEPLOYMENT_TOML, &["app.web.restart_at=\"1m\""]);
    let outcome = run(&scenario, 1);
    assert_eq!((outcome.verdict, outcome.requests.lost), (Verdict::Holds, 0), "{:?}", outcome.reasons);
    assert!(outcome.pods.min_ready["web"] >= 3, "maxUnavailable 25% of 4 is 1");
}

/// Of R replicas, R - floor(25% of R) stay available. Nothing rolls back, and a condition reports the stall after
/// `progressDeadlineSeconds`. Source: kubernetes `rolling.go`, `progress.go`.
#[test]
fn never_ready_version_stalls_a_deployment_within_max_unavailable() {
    for (replicas, least) in [(4_u64, 3), (3, 3), (10, 8)] {
        let replicas_override = format!("app.web.replicas={replicas}");
        let bad = [replicas_override.as_str(), "app.web.restart_at=\"1m\"", "app.web.rollout.image=\"never-ready\""];
        let finished = finished(&scenario_with_apps(WEB_DEPLOYMENT_TOML, &bad), 1, true);
        assert_eq!(min_ready_pods(&finished, "web"), least, "{replicas} replicas");
        assert_eq!(finished.outcome.requests.lost, 0, "the old pods keep serving");
        let invariants: Vec<&str> = finished.outcome.reasons.iter().map(|reason| reason.invariant.as_str()).collect();
        assert_eq!(invariants, ["rollout-progress"], "{:?}", finished.outcome.reasons);
        let stalled = finished.outcome.reasons[0].at_s;
        assert!((660.0..720.0).contains(&stalled), "600 s after the last progress, not at {stalled}");
    }
}

/// Source: kubernetes `progress.go`: a complete rollout has no deadline.
#[test]
fn completed_rollout_does_not_exceed_its_progress_deadline() {
    let scenario = scenario_with_apps(
        WEB_DEPLOYMENT_TOML,
        &["app.web.restart_at=\"1m\"", "app.web.rollout.progress_deadline=\"120s\""],
    );
    assert_eq!(run(&scenario, 1).verdict, Verdict::Holds);
}

/// Source: kubernetes `stateful_set_control.go`: pods are updated from the highest ordinal down, each once those above
/// it are healthy.
#[test]
fn stateful_set_updates_one_pod_at_a_time_from_the_highest_ordinal() {
    let finished = finished(&scenario_with_apps(DB_STATEFUL_SET_TOML, &["app.db.restart_at=\"1m\""]), 1, true);
    let story = pod_events(&finished, "db");
    assert_eq!(names_of_pods_with_event(&story, "deleting"), ["db-2", "db-1", "db-0"]);
    assert_eq!(names_of_pods_with_event(&story, "ready"), ["db-2", "db-1", "db-0"]);
    for (deleting, ready) in event_times(&story, "deleting")[1..].iter().zip(event_times(&story, "ready")) {
        assert!(ready <= *deleting, "{story:?}");
    }
    assert_eq!(min_ready_pods(&finished, "db"), 2);
}

/// Source: kubernetes `stateful_set_control.go`: ordinals below the partition keep their template.
#[test]
fn stateful_set_partition_keeps_lower_ordinals_unchanged() {
    let finished = finished(
        &scenario_with_apps(DB_STATEFUL_SET_TOML, &["app.db.restart_at=\"1m\"", "app.db.rollout.partition=2"]),
        1,
        true,
    );
    assert_eq!(names_of_pods_with_event(&pod_events(&finished, "db"), "deleting"), ["db-2"]);
}

/// Source: kubernetes `stateful_set_control.go`; Kubernetes documentation, "Forced rollback".
#[test]
fn a_stateful_set_whose_new_pod_never_gets_ready_stops_at_that_one() {
    let bad = ["app.db.restart_at=\"1m\"", "app.db.rollout.image=\"never-ready\""];
    let finished = finished(&scenario_with_apps(DB_STATEFUL_SET_TOML, &bad), 1, true);
    assert_eq!(names_of_pods_with_event(&pod_events(&finished, "db"), "deleting"), ["db-2"]);
    assert_eq!(min_ready_pods(&finished, "db"), 2);
}

/// Source: kubernetes `update.go` of the DaemonSet controller: with OnDelete, the controller deletes no pods.
#[test]
fn on_delete_update_strategy_replaces_no_pods() {
    for apps in [DB_STATEFUL_SET_TOML, AGENT_DAEMON_SET_TOML] {
        let name = if apps == DB_STATEFUL_SET_TOML { "db" } else { "agent" };
        let (restart, kind) =
            (format!("app.{name}.restart_at=\"1m\""), format!("app.{name}.rollout.type=\"OnDelete\""));
        let finished = finished(&scenario_with_apps(apps, &[&restart, &kind]), 1, true);
        assert!(pod_events(&finished, name).is_empty(), "{name}");
    }
}

/// Source: `stateful_set_control.go`; Kubernetes documentation, "Force Delete StatefulSet Pods": a pod on a lost node
/// stays Terminating, and is not replaced until its object is deleted.
#[test]
fn stateful_set_pod_on_a_lost_node_is_not_replaced_while_terminating() {
    let fault = "[[fault]]\nkind = \"node-power-off\"\ntarget = \"workers-1\"\nat = \"1m\"\nlasting = \"never\"\n";
    let finished =
        finished(&scenario_with_apps(&format!("{DB_STATEFUL_SET_TOML}{fault}{WEB_DEPLOYMENT_TOML}"), &[]), 1, true);
    let db = pod_events(&finished, "db");
    let lost = names_of_pods_with_event(&db, "deleting");
    assert_eq!(lost.len(), 1, "one pod is deleted after its toleration expires: {db:?}");
    assert!(!names_of_pods_with_event(&db, "created").contains(&lost[0]), "{db:?}");
    assert!(!event_times(&pod_events(&finished, "web"), "created").is_empty(), "a Deployment's pods are replaced");
    assert!(finished.outcome.reasons.iter().all(|reason| reason.invariant != "identity"));
}

/// Source: `daemonset_util.go`: DaemonSet pods tolerate the cordon; kubectl `pkg/drain/filters.go`: a drain skips them.
#[test]
fn a_daemon_sets_pod_stays_through_a_drain_of_its_node() {
    let drain =
        "strategy={ name = \"kubectl-drain\", nodes = \"workers-1\", ignore_daemonsets = true, start = \"1m\" }";
    let apps = format!("{AGENT_DAEMON_SET_TOML}{WEB_DEPLOYMENT_TOML}");
    let finished = finished(&scenario_with_apps(&apps, &[drain]), 1, true);
    assert_eq!(finished.outcome.upgrade.result, UpgradeResult::Completed, "{:?}", finished.outcome.upgrade.blocker);
    assert!(pod_events(&finished, "agent").is_empty());
    assert!(!pod_events(&finished, "web").is_empty());
}

/// Source: kubectl `pkg/drain/filters.go` daemonSetFilter.
#[test]
fn kubectl_refuses_a_node_with_a_daemon_sets_pod_unless_told_to_ignore_it() {
    let drain = "strategy={ name = \"kubectl-drain\", nodes = \"workers-1\", start = \"1m\" }";
    let outcome = run(&scenario_with_apps(&format!("{AGENT_DAEMON_SET_TOML}{WEB_DEPLOYMENT_TOML}"), &[drain]), 1);
    assert_eq!(outcome.upgrade.result, UpgradeResult::Failed);
    let why = outcome.upgrade.blocker.unwrap_or_default();
    assert!(why.contains("--ignore-daemonsets"), "{why}");
    assert_eq!(outcome.pods.moves, 0, "nothing was evicted");
}

/// Source: `daemon_controller.go`: a node gets its DaemonSet pod when it registers, before it is Ready.
#[test]
fn a_daemon_sets_pods_die_with_their_nodes_and_new_nodes_get_their_own() {
    let roll = [
        "cluster.version.to=\"1.29.5\"",
        "strategy={ name = \"kops\", instance_groups = \"workers\" }",
        "limits.horizon=\"2h\"",
    ];
    let finished =
        finished(&scenario_with_apps(&format!("{AGENT_DAEMON_SET_TOML}{WEB_DEPLOYMENT_TOML}"), &roll), 1, true);
    assert_eq!(finished.outcome.upgrade.result, UpgradeResult::Completed, "{:?}", finished.outcome.upgrade.blocker);
    assert_eq!(names_of_pods_with_event(&pod_events(&finished, "agent"), "created").len(), 3);
    let trace = finished.trace.as_ref().expect("a trace was requested");
    let launched = trace.records.iter().find_map(|record| match record.fact {
        Fact::MachineLaunched { node } => Some(node),
        _ => None,
    });
    let new = launched.expect("a node is replaced");
    let bound = trace.records.iter().find(|record| matches!(record.fact, Fact::PodBound { node, .. } if node == new));
    let ready = trace.records.iter().find(|record| {
        matches!(record.fact, Fact::NodeReadyIs { node, ready: rollproof::extend::NodeReady::True } if node == new)
    });
    assert!(
        bound.expect("the agent pod is bound").at < ready.expect("the node joins").at,
        "the agent tolerates a NotReady node"
    );
}

/// Source: kubernetes `update.go` rollingUpdate: maxUnavailable 1, or with maxSurge a new pod beside the old one.
#[test]
fn a_daemon_set_rolls_node_by_node_or_with_a_surge_without_a_gap() {
    let restart = "app.agent.restart_at=\"1m\"";
    let one = finished(&scenario_with_apps(AGENT_DAEMON_SET_TOML, &[restart]), 1, true);
    assert_eq!(min_ready_pods(&one, "agent"), 2);
    assert_eq!(names_of_pods_with_event(&pod_events(&one, "agent"), "gone").len(), 3);
    let surge = "app.agent.rollout={ max_surge = 1, max_unavailable = 0 }";
    let beside = finished(&scenario_with_apps(AGENT_DAEMON_SET_TOML, &[restart, surge]), 1, true);
    assert_eq!(min_ready_pods(&beside, "agent"), 3);
    assert_eq!(names_of_pods_with_event(&pod_events(&beside, "agent"), "gone").len(), 3);
}

/// Source: kubernetes `update.go` rollingUpdate: a dead node's pod counts as unavailable, so maxUnavailable 1 allows no
/// other deletion.
#[test]
fn one_dead_node_halts_a_daemon_sets_rollout() {
    let fault = "[[fault]]\nkind = \"node-power-off\"\ntarget = \"workers-1\"\nat = \"30s\"\nlasting = \"never\"\n";
    let finished = finished(
        &scenario_with_apps(&format!("{AGENT_DAEMON_SET_TOML}{fault}"), &["app.agent.restart_at=\"4m\""]),
        1,
        true,
    );
    let story = pod_events(&finished, "agent");
    assert_eq!(
        names_of_pods_with_event(&story, "deleting").len(),
        1,
        "only the failed node's pod is deleted: {story:?}"
    );
    assert_eq!(names_of_pods_with_event(&story, "created").len(), 0);
}

/// Source: kubernetes `default_preemption.go`: victims are deleted gracefully, lowest priority first, and the preemptor
/// waits until their resources are free.
#[test]
fn high_priority_pod_preempts_a_lowest_priority_pod() {
    let apps = "\
[app.batch]
replicas = 3
cpu = 1200
memory = 100
[app.shop]
replicas = 3
cpu = 700
memory = 100
priority = 10
[app.pay]
replicas = 1
cpu = 700
memory = 100
priority = 1000
restart_at = \"1m\"
rollout = { max_surge = 1, max_unavailable = 0 }
readiness = { period = \"2s\" }
";
    let one = ["node_pool=[{ name = \"workers\", count = 3, zones = 3, cpu = 2000 }]", "app.shop.replicas=2"];
    let finished = finished(&scenario_with_apps(apps, &one), 1, true);
    let story = pod_events(&finished, "");
    let victims = names_of_pods_with_event(&story, "preempted");
    assert_eq!(victims.len(), 1, "{story:?}");
    assert!(victims[0].starts_with("batch"), "the lowest-priority pod is preempted: {victims:?}");
    let gone = story
        .iter()
        .find(|(_, name, what, _)| *what == "gone" && *name == victims[0])
        .expect("the victim is removed")
        .0;
    let ready =
        story.iter().find(|(_, name, what, _)| *what == "ready" && name.starts_with("pay")).expect("pay is Ready").0;
    assert!(gone < ready, "{story:?}");
    assert_eq!(min_ready_pods(&finished, "pay"), 1);
}

/// Source: kubernetes PodPriority: pods of equal or higher priority are not preempted.
#[test]
fn pods_of_equal_priority_are_not_preempted() {
    let apps = "\
[app.shop]
replicas = 6
cpu = 950
memory = 100
restart_at = \"1m\"
rollout = { max_surge = 1, max_unavailable = 0 }
";
    let full = ["node_pool=[{ name = \"workers\", count = 3, zones = 3, cpu = 2000 }]"];
    let finished = finished(&scenario_with_apps(apps, &full), 1, true);
    let story = pod_events(&finished, "shop");
    assert!(
        names_of_pods_with_event(&story, "preempted").is_empty() && names_of_pods_with_event(&story, "gone").is_empty(),
        "{story:?}"
    );
    let invariants: Vec<&str> = finished.outcome.reasons.iter().map(|reason| reason.invariant.as_str()).collect();
    assert_eq!(invariants, ["rollout-progress"], "the surge pod cannot be scheduled");
}

/// A `rollout` stage updates an add-on's pod template and waits for the rollout. Source: kubectl `rollout_status.go`.
#[test]
fn a_plan_rolls_its_add_ons_one_after_another_and_stops_at_one_that_never_gets_ready() {
    let apps = "\
[app.dns]
replicas = 2
critical = true
readiness = { period = \"2s\" }
[app.proxy]
kind = \"DaemonSet\"
tolerate_all = true
host_network = true
readiness = { period = \"2s\" }
";
    let scenario =
        "strategy={ name = \"plan\", start = \"1m\", stage = [{ rollout = \"proxy\" }, { rollout = \"dns\" }] }";
    let good = finished(&scenario_with_apps(apps, &[scenario]), 1, true);
    assert_eq!(good.outcome.upgrade.result, UpgradeResult::Completed, "{:?}", good.outcome.upgrade.blocker);
    let (proxies, dns) = (pod_events(&good, "proxy"), pod_events(&good, "dns"));
    assert_eq!(
        names_of_pods_with_event(&proxies, "gone").len(),
        7,
        "three control-plane nodes, three workers and one client node"
    );
    assert!(
        event_times(&proxies, "gone").last() < event_times(&dns, "created").first(),
        "kube-proxy updates before DNS"
    );
    let bad = run(&scenario_with_apps(apps, &[scenario, "app.dns.rollout.image=\"never-ready\""]), 1);
    assert_eq!(bad.upgrade.result, UpgradeResult::Failed, "{:?}", bad.upgrade.blocker);
    assert!(bad.upgrade.blocker.unwrap_or_default().contains("progress deadline"));
}

const DB_WITH_VOLUMES: &str = "\
[app.db]
kind = \"StatefulSet\"
replicas = 3
spread = \"one-per-host\"
readiness = { period = \"2s\" }
volume = { attach = \"10s\", detach = \"5s\" }
pdb = { max_unavailable = 1 }
";

/// Source: kubernetes volumebinding: a zonal volume confines its pod to that zone. The stalled drain's message must say
/// so.
#[test]
fn a_pod_whose_volume_is_in_a_zone_without_a_free_node_stays_pending_and_the_blocker_says_why() {
    let drain = "strategy={ name = \"kubectl-drain\", nodes = \"workers-3,workers-2\", start = \"1m\" }";
    let outcome = run(&scenario_with_apps(DB_WITH_VOLUMES, &[drain, "limits.horizon=\"3h\""]), 1);
    assert_eq!(outcome.upgrade.result, UpgradeResult::Stalled, "{:?}", outcome.upgrade.blocker);
    let why = outcome.upgrade.blocker.unwrap_or_default();
    assert!(why.contains("Pending: 0/") && why.contains("(the volume is in zone-c)"), "{why}");
    assert!(why.contains("PodDisruptionBudget db blocks eviction of pod db-"), "{why}");
}

/// Source: `reconciler.go`: the volume is detached once it is unmounted, then attached to the new node, and then the
/// pod starts.
#[test]
fn stateful_set_pod_waits_for_volume_reattachment_only_on_a_new_node() {
    let stays = finished(&scenario_with_apps(DB_WITH_VOLUMES, &["app.db.restart_at=\"1m\""]), 1, true);
    let mut at = pod_events(&stays, "db-2");
    at.retain(|(_, _, what, _)| *what == "created" || *what == "ready");
    assert!(at[1].0 - at[0].0 < 15.0, "the pod stays on the only node in its zone: {at:?}");
    let roll = [
        "cluster.version.to=\"1.29.5\"",
        "strategy={ name = \"kops\", instance_groups = \"workers\" }",
        "limits.horizon=\"2h\"",
    ];
    let moves = finished(&scenario_with_apps(DB_WITH_VOLUMES, &roll), 1, true);
    assert_eq!(moves.outcome.upgrade.result, UpgradeResult::Completed, "{:?}", moves.outcome.upgrade.blocker);
    assert_eq!(names_of_pods_with_event(&pod_events(&moves, "db"), "created").len(), 3);
    assert_eq!(min_ready_pods(&moves, "db"), 2);
}

/// Source: `attach_detach_controller.go` ReconcilerMaxWaitForUnmountDuration; kubernetes issue 53059, 6 to 10 minutes.
#[test]
fn volume_of_a_lost_node_is_force_detached_after_six_minutes() {
    let drain_none = [
        "strategy={ name = \"plan\", start = \"1m\", stage = [{ groups = \"workers\", first = 1, steps = [\"terminate\"] }] }",
        "node_pool=[{ name = \"workers\", count = 4, zones = 1 }]",
        "app.db.replicas=4",
        "cluster.version.to=\"1.29.5\"",
        "limits={ horizon = \"40m\", tail = \"15m\" }",
    ];
    let apps = format!("{DB_WITH_VOLUMES}[objective]\nmax_lost = \"any\"\nmax_exposed = \"any\"\n");
    let lost = finished(&scenario_with_apps(&apps, &drain_none), 1, true);
    let db = pod_events(&lost, "db");
    let gone = event_times(&db, "gone");
    let ready = event_times(&db, "ready");
    assert_eq!((gone.len(), ready.len()), (1, 1), "{db:?}");
    let waited = ready[0] - gone[0];
    assert!((360.0..420.0).contains(&waited), "{waited}");
}

/// Source: Kubernetes documentation, "Multi-Attach error": a surge pod on another node waits for the volume that the
/// old pod holds.
#[test]
fn single_volume_deployment_deadlocks_with_a_surge_but_not_with_recreate() {
    let apps = "\
[app.jenkins]
replicas = 1
spread = \"one-per-host\"
readiness = { period = \"2s\" }
volume = { attach = \"10s\", detach = \"5s\" }
restart_at = \"1m\"
";
    let one_zone = "node_pool=[{ name = \"workers\", count = 3, zones = 1 }]";
    let stuck = run(&scenario_with_apps(apps, &[one_zone]), 1);
    assert!(stuck.reasons.iter().any(|reason| reason.invariant == "rollout-progress"), "{:?}", stuck.reasons);
    let moves = run(&scenario_with_apps(apps, &[one_zone, "app.jenkins.rollout.type=\"Recreate\""]), 1);
    assert_eq!(moves.verdict, Verdict::Holds, "{:?}", moves.reasons);
}

/// Source: `pkg/kubelet/kuberuntime`; kube-proxy's rules persist in the kernel; kubernetes PR 75360 for 1.14 and
/// earlier.
#[test]
fn kube_proxys_rules_outlive_the_rollout_of_its_daemon_set() {
    let proxy = "\
[app.kube-proxy]
kind = \"DaemonSet\"
addon = \"kube-proxy\"
tolerate_all = true
host_network = true
restart_at = \"1m\"
";
    let finished = finished(&scenario_with_apps(&format!("{proxy}{WEB_DEPLOYMENT_TOML}"), &[]), 1, true);
    assert_eq!(names_of_pods_with_event(&pod_events(&finished, "kube-proxy"), "gone").len(), 7);
    assert_eq!(finished.outcome.verdict, Verdict::Holds, "{:?}", finished.outcome.reasons);
}

/// The controller manager's request rate makes deletions lag far behind the ReplicaSet's size.
/// Source: kubernetes `pkg/controller/deployment/rolling.go`, `cleanupUnhealthyReplicas`.
#[test]
fn a_large_rollout_respects_max_unavailable() {
    let web = "[app.web]\nreplicas = 400\nrestart_at = \"60s\"\ncpu = 10\nmemory = 16\n";
    let outcome = run(&scenario_with_apps(web, &["node_pool.workers.count=100"]), 1);
    assert_eq!(outcome.pods.min_ready["web"], 300);
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    /// Compares simulated drain times with times measured on GKE. Source: a published table with one run per case; see
    /// `scenarios/public/drain-table.toml`.
    #[test]
    fn drains_match_the_published_gke_measurements() {
        let one = [
            "app.web.replicas=1",
            "app.web.pdb=\"none\"",
            "cluster.version.to=\"1.29.6\"",
            "strategy={ name = \"kops\", instance_groups = \"workers\" }",
        ];
        let alone = run(&load("public/drain-table", &one), 1);
        assert!(
            alone.requests.by_app["web"].longest_outage_s > 5.0,
            "an outage lasts until the replacement pod is Ready"
        );
        let mut lost = 0;
        for seed in 1..=5 {
            let two = run(&load("public/drain-table", &[]), seed);
            assert!(two.requests.by_app["web"].longest_outage_s < 12.0, "outages last only while endpoints propagate");
            lost += two.requests.by_app["web"].lost;
            let hook = run(&load("public/drain-table", &["app.web.pre_stop=\"20s\"", "app.web.grace=\"40s\""]), seed);
            assert_eq!(hook.requests.by_app["web"].lost, 0, "the preStop hook outlasts endpoint propagation");
        }
        assert!(lost > 0, "two replicas without a preStop hook lose requests");
    }
}
