//! The behaviour of current upgrade tools. Each test cites the tool's source code or documentation.

use rollproof::results::{Step, UpgradeResult};
use rollproof::{Outcome, Scenario, Verdict};

use crate::common::{parse, run};

/// Three control-plane nodes, two client nodes, and a workload that loses no requests in a drain.
const BASE_SCENARIO_TOML: &str = r#"
schema = 1
name = "tools"
[cluster]
version = { from = "1.34.1", to = "1.35.1" }
[cluster.control_plane]
replicas = 3
[[node_pool]]
name = "clients"
count = 2
upgrade = false
runs_apps = false
in_load_balancer = false
[app.web]
replicas = 4
readiness = { period = "2s", failure_threshold = 2 }
pre_stop = "10s"
on_sigterm = "drain"
pdb = { max_unavailable = 1 }
[app.web.traffic.users]
from = "pool:clients"
connections = "new"
rps = 20
"#;

/// A single replica whose PodDisruptionBudget blocks its eviction.
const UNEVICTABLE_POD: &str = r#"
[app.kept]
replicas = 1
pre_stop = "50s"
grace = "90s"
on_sigterm = "drain"
pdb = { min_available = 1 }
"#;

fn node_pool_toml(name: &str, count: u32) -> String {
    format!("[[node_pool]]\nname = \"{name}\"\ncount = {count}\n")
}

fn scenario_from_parts(toml_parts: &[&str], overrides: &[&str]) -> Scenario {
    let text = [&[BASE_SCENARIO_TOML], toml_parts].concat().concat();
    parse("tools.toml", &text, overrides)
}

/// Simulates an upgrade of one pool of `workers` nodes with `strategy`. `extra_toml` is added to the scenario.
fn run_strategy(strategy: &str, workers: u32, extra_toml: &str, overrides: &[&str]) -> Outcome {
    let strategy = format!("[strategy]\nname = \"{strategy}\"\n");
    run(&scenario_from_parts(&[&node_pool_toml("workers", workers), extra_toml, &strategy], overrides), 1)
}

fn violated_invariants(outcome: &Outcome) -> Vec<&str> {
    outcome.reasons.iter().map(|reason| reason.invariant.as_str()).collect()
}

fn steps_in_phase<'o>(outcome: &'o Outcome, phase: &'o str) -> impl Iterator<Item = &'o Step> {
    outcome.upgrade.steps.iter().filter(move |step| step.phase == phase)
}

fn phase_start(outcome: &Outcome, unit: &str, phase: &str) -> f64 {
    let step = steps_in_phase(outcome, phase).find(|step| step.unit == unit);
    step.unwrap_or_else(|| panic!("{unit} has no {phase}: {:?}", outcome.upgrade)).start_s
}

/// The largest number of nodes or node groups that were in this phase at the same time.
fn max_concurrent(outcome: &Outcome, phase: &str) -> usize {
    let end = |step: &Step| step.end_s.unwrap_or(f64::MAX);
    let at = |moment: f64| {
        steps_in_phase(outcome, phase).filter(|step| step.start_s <= moment && moment < end(step)).count()
    };
    steps_in_phase(outcome, phase).map(|step| at(step.start_s)).max().unwrap_or(0)
}

const ETCD_MEMBER_STOP_FAULT_TOML: &str = r#"
[[fault]]
kind = "etcd-member-stop"
target = "master-3"
at = "30s"
lasting = "1h"
"#;

/// Source: siderolabs/talos `internal/app/lifecycle/lifecycle.go`, `Upgrade`, does not check etcd. The check is in
/// `internal/app/machined/internal/server/v1alpha1/v1alpha1_server.go`, `Upgrade`, the call that was used up to 1.12.
#[test]
fn talosctl_checks_etcd_health_before_a_reboot_only_up_to_1_12() {
    let now = run_strategy("talos-os", 3, ETCD_MEMBER_STOP_FAULT_TOML, &[]);
    assert!(violated_invariants(&now).contains(&"etcd-quorum"), "{:?}", now.reasons);
    let before = run_strategy("talos-os-1.12", 3, ETCD_MEMBER_STOP_FAULT_TOML, &[]);
    assert_eq!(before.upgrade.result, UpgradeResult::Failed);
    assert_eq!(before.etcd.map(|etcd| etcd.quorum_breaks), Some(0));
}

/// Source: gardener/machine-controller-manager `pkg/util/provider/drain/drain.go`, `deletePod`: gracePeriodSeconds 0.
#[test]
fn gardener_force_deletes_a_pdb_blocked_pod_after_two_hours() {
    let outcome = run_strategy("gardener-mcm", 3, UNEVICTABLE_POD, &[]);
    assert_eq!(outcome.upgrade.result, UpgradeResult::Completed, "{:?}", outcome.upgrade.blocker);
    let longest = steps_in_phase(&outcome, "draining").filter_map(|step| step.end_s.map(|end| end - step.start_s));
    let longest = longest.fold(0.0, f64::max);
    assert!(
        (7180.0..7210.0).contains(&longest),
        "unexpected longest drain (the preStop hook alone takes 50 s): {longest}"
    );
}

/// Source: gardener/gardener `docs/usage/shoot-operations/shoot_updates.md`: a patch version restarts the kubelet only;
/// each worker pool is a MachineDeployment of its own.
#[test]
fn gardener_replaces_nodes_of_all_pools_at_once_and_none_for_a_patch_version() {
    let strategy = "[strategy]\nname = \"gardener-mcm\"\n";
    let parts = [&node_pool_toml("a", 2), &node_pool_toml("b", 2), strategy].map(str::to_owned);
    let parts: Vec<&str> = parts.iter().map(String::as_str).collect();
    let minor = run(&scenario_from_parts(&parts, &[]), 1);
    assert_eq!((minor.upgrade.result, max_concurrent(&minor, "surge-wait")), (UpgradeResult::Completed, 2));
    let patch = run(&scenario_from_parts(&parts, &["cluster.version.to=\"1.34.5\""]), 1);
    assert_eq!((patch.upgrade.result, patch.pods.moves), (UpgradeResult::Completed, 0));
    assert_eq!(steps_in_phase(&patch, "draining").count(), 0);
}

/// Source: gardener/gardener `extensions/pkg/controller/worker/machines.go`, `DistributePositiveIntOrPercent`.
#[test]
fn gardener_divides_the_surge_among_zones_and_rolls_them_at_once() {
    for (surge, zones, surged, unprepared) in [("1", 3, 2, 2), ("3", 3, 6, 0), ("'10%'", 3, 6, 0), ("1", 1, 6, 0)] {
        let settings = [format!("strategy.max_surge={surge}"), format!("node_pool.workers.zones={zones}")];
        let outcome = run_strategy("gardener-mcm", 6, "", &[&settings[0], &settings[1]]);
        assert_eq!(outcome.upgrade.result, UpgradeResult::Completed);
        let surges: Vec<_> = steps_in_phase(&outcome, "surge-wait").collect();
        let early = steps_in_phase(&outcome, "draining").filter(|drain| drain.start_s < surges[0].start_s + 1.0);
        assert_eq!((surges.len(), early.count()), (surged, unprepared), "{settings:?}");
    }
}

/// Source: gardener/machine-controller-manager `pkg/controller/deployment_util.go`, `NewISNewReplicas`.
#[test]
fn gardener_launches_a_replacement_while_it_drains_a_zone_without_surge() {
    let settings = ["node_pool.workers.zones=3", "app.web.replicas=3", "app.web.spread=one-per-host"];
    let outcome = run_strategy("gardener-mcm", 3, "", &settings);
    assert_eq!(outcome.verdict, Verdict::Holds, "{:?}", outcome.reasons);
}

#[test]
fn a_restarted_tool_keeps_a_surge_node_for_its_own_zone() {
    let store = "[app.store]\nkind = 'StatefulSet'\nreplicas = 6\nspread = 'one-per-host'\nvolume = {}\n\
                 pdb.max_unavailable = 1\n[[fault]]\nkind = 'orchestrator-crash'\nat = 'workers-1:transition'\n";
    let outcome = run_strategy("gke-surge", 6, store, &["node_pool.workers.zones=3"]);
    assert_eq!(outcome.verdict, Verdict::Holds, "{:?}", outcome.reasons);
}

/// When each worker was terminated, in seconds and in order.
fn terminations(outcome: &Outcome) -> Vec<f64> {
    let workers = steps_in_phase(outcome, "transition").filter(|step| step.unit.starts_with("workers"));
    workers.map(|step| step.start_s).collect()
}

/// Source: Amazon EC2 Auto Scaling user guide, "How an instance refresh works in an Auto Scaling group".
#[test]
fn an_instance_refresh_drains_only_with_the_handler_and_waits_for_the_warm_up() {
    let bare = run_strategy("asg-instance-refresh", 4, "", &["strategy.min_healthy_percentage=50"]);
    assert_eq!((bare.verdict, steps_in_phase(&bare, "draining").count()), (Verdict::Refuted, 0));
    let times = terminations(&bare);
    assert_eq!(times.iter().map(|time| (time - times[0]).round()).collect::<Vec<_>>(), [0.0, 0.0, 300.0, 300.0]);

    let handler = "strategy.termination_handler=true";
    let drained = run_strategy("asg-instance-refresh", 4, "", &[handler]);
    let starts: Vec<_> = steps_in_phase(&drained, "draining").map(|step| step.start_s).collect();
    assert_eq!((drained.verdict, (starts[1] - starts[0]).round()), (Verdict::Holds, 300.0));

    let launched_first = run_strategy("asg-instance-refresh", 4, "", &[handler, "strategy.min_healthy_percentage=100"]);
    let first_drain = steps_in_phase(&launched_first, "draining").next().expect("a drain").start_s;
    assert_eq!((first_drain - starts[0]).round(), 300.0);
}

/// Source: aws/aws-node-termination-handler `README.md`: the lifecycle hook's heartbeat timeout.
#[test]
fn an_instance_refresh_terminates_a_blocked_node_after_the_heartbeat_timeout() {
    let outcome = run_strategy("asg-instance-refresh", 3, UNEVICTABLE_POD, &["strategy.termination_handler=true"]);
    let lengths = steps_in_phase(&outcome, "draining").filter_map(|step| Some(step.end_s? - step.start_s));
    assert_eq!((outcome.upgrade.result, lengths.fold(0.0, f64::max).round()), (UpgradeResult::Completed, 300.0));
}

/// Source: rancher/system-upgrade-controller `pkg/upgrade/handle_upgrade.go`: the window is checked only while
/// `Status.Applying` is empty.
#[test]
fn a_started_system_upgrade_controller_plan_continues_after_its_window_closes() {
    let outcome = run_strategy("system-upgrade-controller", 6, "", &["strategy.window_duration=\"2m\""]);
    assert_eq!(outcome.upgrade.result, UpgradeResult::Completed, "{:?}", outcome.upgrade.blocker);
    assert!(outcome.upgrade.seconds > 240.0 && outcome.upgrade.seconds < 3600.0, "{}", outcome.upgrade.seconds);
}

/// A k3s agent's upgrade Job waits for the servers, but its `activeDeadlineSeconds` is 900. Sources: k3s-io/k3s-upgrade
/// `scripts/upgrade.sh` (`prepare`) and `examples/k3s-upgrade.yaml`; `manifests/system-upgrade-controller.yaml`.
#[test]
fn k3s_agents_are_not_upgraded_after_their_jobs_wait_15_minutes_for_the_servers() {
    let slow = run_strategy("system-upgrade-controller", 3, "", &["strategy.install=\"6m\""]);
    assert_eq!(slow.upgrade.result, UpgradeResult::Stalled, "{:?}", slow.upgrade.blocker);
    assert_eq!(steps_in_phase(&slow, "draining").count(), 0, "no node starts draining");
    let quick = run_strategy("system-upgrade-controller", 3, "", &["strategy.install=\"1m\""]);
    assert_eq!(quick.upgrade.result, UpgradeResult::Completed);
}

/// Source: AKS documentation, blue-green-node-pool-upgrade, "Upgrade and commit scenario": cordon blue, then add green.
#[test]
fn aks_cordons_all_blue_nodes_before_it_adds_green_nodes() {
    let outcome = run_strategy("aks-blue-green", 3, "", &[]);
    assert!(phase_start(&outcome, "workers", "premarked") < phase_start(&outcome, "workers", "surge-wait"));
    assert_eq!(outcome.upgrade.result, UpgradeResult::Completed);
}

/// Source: AKS documentation, upgrade-aks-node-pools-rolling, "Customize node surge": from 1.35, AKS falls back to a
/// surge of one; Azure/AKS issue 4818: before that, the operation fails immediately.
#[test]
fn aks_without_surge_quota_fails_or_from_1_35_surges_one_node() {
    // Ask for two surge nodes, with a quota that covers only one beside the four workers.
    let small_quota = ["cluster.cloud.quota=5", "strategy.max_surge=2"];
    let old = run_strategy("aks-rolling", 4, "", &small_quota);
    assert_eq!(old.upgrade.result, UpgradeResult::Failed);
    assert!(old.upgrade.seconds < 1200.0, "{}", old.upgrade.seconds);
    let versions = ["cluster.version={ from = \"1.35.1\", to = \"1.36.0\" }"];
    let new = run_strategy("aks-rolling", 4, "", &[&small_quota[..], &versions].concat());
    assert_eq!(new.upgrade.result, UpgradeResult::Completed, "{:?}", new.upgrade.blocker);
    assert_eq!(max_concurrent(&new, "draining"), 1, "one buffer node allows one drain at a time");
}

/// Source: AKS troubleshooting, "UnsatisfiablePDB": a PDB with maxUnavailable 0 is detected before the upgrade starts.
#[test]
fn aks_rejects_a_max_unavailable_0_pdb_unless_forced() {
    let zero = "app.web.pdb={ max_unavailable = 0 }";
    for strategy in ["aks-rolling", "aks-blue-green"] {
        let outcome = run_strategy(strategy, 3, "", &[zero]);
        assert_eq!(outcome.upgrade.result, UpgradeResult::Failed, "{strategy}");
        assert!(outcome.upgrade.seconds < 1.0, "{strategy}: fails before the control-plane upgrade");
    }
    let forced = run_strategy("aks-rolling", 3, "", &[zero, "strategy.force_upgrade=true"]);
    assert_eq!(forced.upgrade.result, UpgradeResult::Completed, "{:?}", forced.upgrade.blocker);
}

/// Source: karpenter `pkg/controllers/disruption/types.go`, `NewCandidate`: a node with a pod that a PDB protects is
/// not a candidate, unless terminationGracePeriod is set.
#[test]
fn karpenter_skips_a_pdb_blocked_node_and_replaces_the_others() {
    let outcome = run_strategy("karpenter-drift", 4, UNEVICTABLE_POD, &[]);
    assert_eq!(outcome.upgrade.result, UpgradeResult::Stalled, "one node is never replaced");
    assert_eq!(steps_in_phase(&outcome, "draining").count(), 3, "{:?}", outcome.upgrade.steps);
    assert!(
        outcome.upgrade.blocker.as_deref().is_some_and(|why| why.contains("PodDisruptionBudget kept")),
        "{:?}",
        outcome.upgrade
    );
    let bounded = run_strategy("karpenter-drift", 4, UNEVICTABLE_POD, &["strategy.termination_grace_period=\"30m\""]);
    assert_eq!(bounded.upgrade.result, UpgradeResult::Completed);
}

/// Source: karpenter `pkg/controllers/disruption/helpers.go`, `BuildDisruptionBudgetMapping`: a budget for each
/// NodePool.
#[test]
fn karpenter_disrupts_a_node_of_each_pool_at_a_time() {
    let parts = [node_pool_toml("a", 3), node_pool_toml("b", 3), "[strategy]\nname = \"karpenter-drift\"\n".to_owned()];
    let parts: Vec<&str> = parts.iter().map(String::as_str).collect();
    let outcome = run(&scenario_from_parts(&parts, &[]), 1);
    assert_eq!((outcome.upgrade.result, max_concurrent(&outcome, "draining")), (UpgradeResult::Completed, 2));
}

/// A node pool with a Cluster Autoscaler, which adds a worker when `RISING_LOAD` scales the workload up during the
/// control-plane upgrade.
const AUTOSCALED_POOL: &str = r#"
[[node_pool]]
name = "workers"
count = 3
min_size = 3
max_size = 8
[[actor]]
name = "cluster-autoscaler"
scale_down = false
"#;

const RISING_LOAD: [&str; 5] = [
    "app.web.replicas=6",
    "app.web.cpu=900",
    "app.web.hpa={ min = 6, max = 12, target_cpu = \"80%\", cpu_time = \"40ms\" }",
    "app.web.traffic.users.rps=90",
    "app.web.traffic.users.steps=[{ at = \"2m\", rps = 150 }]",
];

/// Source: kops `docs/tutorial/upgrading-kubernetes.md`; `cmd/kops/reconcile_cluster.go`, `RunReconcileCluster`.
#[test]
fn worker_added_mid_upgrade_violates_skew_only_up_to_kops_1_30() {
    for (strategy, breaks) in [("kops-1.30", true), ("kops", false)] {
        let strategy_table = format!("[strategy]\nname = \"{strategy}\"\n");
        let outcome = run(&scenario_from_parts(&[AUTOSCALED_POOL, &strategy_table], &RISING_LOAD), 1);
        assert_eq!(outcome.upgrade.result, UpgradeResult::Completed, "{strategy}: {:?}", outcome.upgrade.blocker);
        assert_eq!(
            violated_invariants(&outcome).contains(&"version-skew"),
            breaks,
            "{strategy}: {:?}",
            outcome.reasons
        );
    }
}

/// Source: kops `upup/pkg/fi/cloudup/awsup/aws_cloud.go`, `deregisterInstanceFromTargetGroup`, called before the drain.
#[test]
fn kops_deregisters_a_control_plane_node_before_draining_it() {
    let outcome = run_strategy("kops", 2, "", &["cluster.control_plane.load_balancer=\"nlb\""]);
    let waited = phase_start(&outcome, "master-1", "draining") - phase_start(&outcome, "master-1", "detaching");
    assert!(waited >= 100.0, "{waited}");
    assert_eq!(outcome.upgrade.result, UpgradeResult::Completed);
    assert!(outcome.api.degraded_s < 1.0, "{:?}", outcome.api);
}

/// Source: kubespray `playbooks/upgrade_cluster.yml`, the play of `kube_node`: `serial` of all its hosts; Ansible's
/// linear strategy takes each task on all hosts of a batch before the next.
#[test]
fn kubespray_drains_a_fifth_of_all_workers_together_whatever_their_pools() {
    let parts = [node_pool_toml("a", 5), node_pool_toml("b", 5), "[strategy]\nname = \"kubespray\"\n".to_owned()];
    let parts: Vec<&str> = parts.iter().map(String::as_str).collect();
    let outcome = run(&scenario_from_parts(&parts, &[]), 1);
    assert_eq!((outcome.upgrade.result, max_concurrent(&outcome, "transition")), (UpgradeResult::Completed, 2));
    assert_eq!(
        phase_start(&outcome, "a-1", "transition"),
        phase_start(&outcome, "a-2", "transition"),
        "a-1 and a-2 start together"
    );
}

/// Source: argo-rollouts `utils/replicaset/canary.go`, `approximateWeightedCanaryStableReplicaCounts`.
#[test]
fn a_canary_of_sixty_percent_of_two_pods_gets_two_thirds_of_the_requests() {
    let rollout = r#"
[[rollout]]
app = "web"
tool = "argo-canary"
at = "1m"
router = "none"
steps = "weight 60, pause 20m"
[limits]
horizon = "11m"
"#;
    let same = "cluster.version={ from = \"1.34.1\", to = \"1.34.1\" }";
    let flaw = ["app.web.replicas=2", "app.web.flaw={ errors = \"100%\" }", "app.web.traffic.users.rps=100", same];
    let outcome = run_strategy("none", 3, rollout, &flaw);
    let lost = outcome.requests.lost as f64 / outcome.requests.sent as f64;
    assert!((0.55..0.67).contains(&lost), "two thirds of requests fail for 10 of 11 minutes: {lost}");
}

/// Source: kubernetes/autoscaler `simulator/drainability/rules/pdb/rule.go`, `Drainable`.
#[test]
fn cluster_autoscaler_skips_a_node_with_a_pdb_blocked_pod() {
    let same = "cluster.version={ from = \"1.34.1\", to = \"1.34.1\" }";
    let rest = r#"
[[node_pool]]
name = "workers"
count = 4
min_size = 1
max_size = 6
[[actor]]
name = "cluster-autoscaler"
[limits]
horizon = "1h"
[strategy]
name = "none"
"#;
    let outcome = run(&scenario_from_parts(&[UNEVICTABLE_POD, rest], &[same]), 1);
    let said = |words: &str| outcome.upgrade.remarks.iter().any(|remark| remark.text.contains(words));
    assert!(said("unneeded since") && !said("a PodDisruptionBudget blocked eviction"), "{:?}", outcome.upgrade.remarks);
}

/// A synthetic probe that writes to the API once a second through the control plane's load balancer.
const API_WRITE_PROBE_TOML: &str = r#"
[[probe]]
name = "api"
kind = "api-write"
target = "load-balancer"
interval = "1s"
"#;

const ZONE_WITHOUT_CAPACITY: &str = r#"
[[fault]]
kind = "zone-capacity"
target = "zone-3"
at = "2m"
lasting = "90m"
"#;

/// Source: EKS user guide, "Update existing cluster to new Kubernetes version": new API servers replace the old ones;
/// if a check fails EKS reverts, and running applications are not affected.
#[test]
fn api_stays_available_during_an_eks_control_plane_rollback() {
    let outcome = run_strategy(
        "eks-managed",
        3,
        &[API_WRITE_PROBE_TOML, ZONE_WITHOUT_CAPACITY].concat(),
        &["cluster.control_plane.zones=3"],
    );
    assert!(outcome.upgrade.blocker.as_deref().is_some_and(|why| why.contains("rolled back")), "{:?}", outcome.upgrade);
    let failed: u64 = outcome.probes.values().flat_map(|targets| targets.values()).map(|probe| probe.failed).sum();
    assert_eq!((failed, outcome.requests.lost), (0, 0));
}

/// EKS Auto Mode and GKE Autopilot eventually override the PDB, Rancher does not drain by default, and k0s retries
/// indefinitely. Sources: see `rollproof show NAME` for each strategy.
#[test]
fn eks_auto_autopilot_rancher_and_k0s_differ_on_a_blocked_drain() {
    for (strategy, overrides, result, violates) in [
        ("eks-auto", &["limits.horizon=\"96h\""][..], UpgradeResult::Completed, true),
        ("gke-autopilot", &[], UpgradeResult::Completed, true),
        ("rancher", &[], UpgradeResult::Completed, false),
        ("rancher", &["strategy.drain=true"], UpgradeResult::Stalled, false),
        ("k0s-autopilot", &[], UpgradeResult::Stalled, false),
    ] {
        let outcome = run_strategy(strategy, 3, UNEVICTABLE_POD, overrides);
        assert_eq!(outcome.upgrade.result, result, "{strategy} {overrides:?}: {:?}", outcome.upgrade.blocker);
        assert_eq!(outcome.pdb_violations > 0, violates, "{strategy} {overrides:?}");
        assert_eq!(outcome.requests.lost, 0, "{strategy} {overrides:?}: `web` is protected by its PDB");
    }
}

/// Source: rancher/rancher `pkg/apis/rke.cattle.io/v1/cluster_configuration_types.go`, `DrainOptions.GracePeriod`, an
/// int whose zero value reaches `drain.Helper` in `pkg/controllers/capr/machinedrain/machinedrain.go`, `getHelper`.
#[test]
fn rancher_skips_prestop_hooks_if_its_drain_grace_period_is_unset() {
    let longest = |own_grace: bool| {
        let own_grace = format!("strategy.own_grace={own_grace}");
        let outcome = run_strategy("rancher", 3, "", &["strategy.drain=true", &own_grace]);
        let drains = steps_in_phase(&outcome, "draining").filter_map(|step| step.end_s.map(|end| end - step.start_s));
        drains.fold(0.0, f64::max)
    };
    assert!(longest(false) < 10.0 && longest(true) > 10.0, "{} {}", longest(false), longest(true));
}

/// Sources: see `rollproof show NAME` for each strategy.
#[test]
fn eks_auto_autopilot_rancher_and_k0s_lose_no_requests() {
    for strategy in ["eks-auto", "gke-autopilot", "rancher", "k0s-autopilot"] {
        let outcome = run_strategy(strategy, 4, "", &[]);
        assert_eq!(outcome.upgrade.result, UpgradeResult::Completed, "{strategy}: {:?}", outcome.upgrade.blocker);
        assert_eq!(outcome.verdict, Verdict::Holds, "{strategy}: {:?}", outcome.reasons);
    }
}

/// Source: siderolabs/talos issue 7859: the virtual IP stays on its node while that node's API server is replaced, so
/// connections are refused.
#[test]
fn talos_vip_refuses_connections_while_its_api_server_is_replaced() {
    let address = |preset: &str| {
        let preset = format!("cluster.control_plane.load_balancer=\"{preset}\"");
        run_strategy("talos-k8s", 2, API_WRITE_PROBE_TOML, &[&preset])
    };
    let failed = |outcome: &Outcome| {
        outcome.probes.values().flat_map(|ends| ends.values()).map(|probe| probe.failed).sum::<u64>()
    };
    let vip = address("talos-vip");
    assert_eq!(vip.upgrade.result, UpgradeResult::Completed, "{:?}", vip.upgrade.blocker);
    assert!(failed(&vip) >= 3, "the virtual IP refuses connections for seconds: {}", failed(&vip));
    assert!(failed(&address("haproxy")) < failed(&vip), "HAProxy fails fewer requests than the virtual IP");
}

/// Source: aws/containers-roadmap issue 1453: an Auto Scaling group launches an instance in the zone with too few, and
/// terminates another, with its pods, about 20 s later.
#[test]
fn managed_node_group_rebalances_zones_when_capacity_returns() {
    let fault =
        "[[fault]]\nkind = \"zone-capacity\"\ntarget = \"zone-3\"\nat = \"workers-1:transition\"\nlasting = \"90m\"\n";
    let moved = |rebalance: bool| {
        let rebalance = format!("node_pool.workers.group.rebalance={rebalance}");
        run_strategy("eks-managed-minimal", 6, fault, &["limits.tail=\"2h\"", &rebalance]).pods.moves
    };
    assert!(moved(true) > moved(false), "pods move again after the upgrade: {} {}", moved(true), moved(false));
}

/// Two pods on different nodes, which start more slowly than they stop.
const SLOW_PAIR: [&str; 4] =
    ["app.web.replicas=2", "app.web.spread=one-per-host", "app.web.start_up=45s", "app.web.pdb={ min_available = 2 }"];

/// Source: GKE documentation, "Node upgrade strategies", phases 3 and 5.
#[test]
fn gke_blue_green_deletes_protected_pods_together_with_the_blue_pool() {
    let outcome = run_strategy("gke-blue-green", 3, "", &SLOW_PAIR);
    assert_eq!(outcome.upgrade.result, UpgradeResult::Completed, "{:?}", outcome.upgrade.blocker);
    assert_eq!(max_concurrent(&outcome, "draining"), 2);
    assert!(outcome.pdb_violations > 0 && outcome.requests.longest_outage_s > 30.0, "{:?}", outcome.requests);
}

#[test]
fn gke_blue_green_rounds_a_batch_percentage_down() {
    for (batch, nodes) in [("strategy.batch='50%'", 2), ("strategy.batch='10%'", 1)] {
        assert_eq!(max_concurrent(&run_strategy("gke-blue-green", 5, "", &[batch]), "draining"), nodes, "{batch}");
    }
}

/// Source: GKE documentation, "Node upgrade strategies", "Considerations for surge upgrade settings".
#[test]
fn gke_surge_upgrades_no_more_nodes_at_once_than_a_zone_has() {
    for (zones, nodes) in [("node_pool.workers.zones=3", 2), ("node_pool.workers.zones=1", 5)] {
        let outcome = run_strategy("gke-surge", 6, "", &["strategy.max_surge=5", zones]);
        assert_eq!(outcome.upgrade.result, UpgradeResult::Completed);
        assert_eq!(max_concurrent(&outcome, "surge-wait"), nodes, "{zones}");
    }
}

/// Source: kops `cmd/kops/reconcile_cluster.go`, which takes `FailOnDrainError` from `InitDefaults`.
#[test]
fn only_kops_reconcile_goes_on_after_a_failed_drain() {
    for (strategy, overrides, result) in [
        ("kops", &[][..], UpgradeResult::Completed),
        ("kops", &["strategy.fail_on_drain_error=true"], UpgradeResult::Failed),
        ("kops", &["strategy.force=true"], UpgradeResult::Failed),
        ("kops", &["strategy.force=true", "strategy.fail_on_drain_error=false"], UpgradeResult::Completed),
        ("kops-1.30", &[], UpgradeResult::Failed),
    ] {
        let outcome = run_strategy(strategy, 3, UNEVICTABLE_POD, overrides);
        assert_eq!((outcome.upgrade.result, outcome.verdict), (result, Verdict::Refuted), "{strategy} {overrides:?}");
    }
}

#[test]
fn terminating_the_node_of_a_protected_pod_violates_its_pdb_without_a_graceful_shutdown() {
    let old = ["cluster.version={ from = '1.14.10', to = '1.15.7' }"];
    assert!(violated_invariants(&run_strategy("kops", 3, UNEVICTABLE_POD, &old)).contains(&"budget"));
}

#[test]
fn client_nodes_are_exempt_from_the_skew_policy_but_other_pools_are_not() {
    let hops = ["cluster.version={ from = '1.31.0', to = '1.35.0' }", "strategy.hops=each-minor"];
    assert_eq!(run_strategy("kops", 3, "", &hops).skew_violations, 0);
    let used = [&hops[..], &["node_pool.clients.runs_apps=true"]].concat();
    assert!(run_strategy("kops", 3, "", &used).skew_violations > 0);
}

#[test]
fn the_quota_counts_neither_client_nodes_nor_a_managed_control_plane() {
    for (strategy, enough) in [("gke-surge", 4), ("kops", 7)] {
        let result =
            |quota: u32| run_strategy(strategy, 3, "", &[&format!("cluster.cloud.quota={quota}")]).upgrade.result;
        assert_eq!(result(enough), UpgradeResult::Completed, "{strategy}");
        assert_ne!(result(enough - 1), UpgradeResult::Completed, "{strategy}");
    }
}

#[test]
fn aks_upgrades_one_pool_at_a_time_unless_they_start_together() {
    for strategy in ["aks-rolling", "aks-blue-green"] {
        let at_once =
            |overrides| max_concurrent(&run_strategy(strategy, 2, &node_pool_toml("more", 2), overrides), "surge-wait");
        assert_eq!((at_once(&[]), at_once(&["strategy.parallel_pools=true"])), (1, 2), "{strategy}");
    }
}

/// Source: karpenter `pkg/controllers/disruption/drift.go`, `ComputeCommands`, and `staticdrift.go`.
#[test]
fn karpenter_launches_a_replacement_only_for_pods_that_fit_nowhere_else() {
    for strategy in ["karpenter-drift", "eks-auto"] {
        for (overrides, replacements) in [
            (&[][..], 1),
            (&["strategy.static_capacity=true"], 4),
            (&["app.web.spread=one-per-host"], 4),
            (&["node_pool.workers.cpu=1000", "app.web.cpu=600"], 4),
        ] {
            let outcome = run_strategy(strategy, 4, "", overrides);
            assert_eq!(outcome.verdict, Verdict::Holds, "{strategy} {overrides:?}: {:?}", outcome.reasons);
            let waits = steps_in_phase(&outcome, "surge-wait").filter(|step| step.unit.starts_with("workers"));
            assert_eq!(waits.count(), replacements, "{strategy} {overrides:?}");
        }
    }
}

/// The pods fit where the simulation tries them first, but the scheduler spreads the small ones.
#[test]
fn karpenter_completes_on_every_seed_of_a_tight_cluster() {
    let large = "[app.large]\nreplicas = 3\ncpu = 600\npdb = { max_unavailable = 1 }\n";
    let strategy = "[strategy]\nname = 'karpenter-drift'\n";
    let tight = ["node_pool.workers.cpu=1000", "app.web.cpu=200", "app.web.replicas=7"];
    for budget in ["strategy.budget=1", "strategy.budget='100%'"] {
        let overrides = [&tight[..], &[budget]].concat();
        let scenario = scenario_from_parts(&[&node_pool_toml("workers", 6), large, strategy], &overrides);
        for seed in 1..=10 {
            let outcome = run(&scenario, seed);
            assert_eq!(outcome.verdict, Verdict::Holds, "{budget}, seed {seed}: {:?}", outcome.reasons);
        }
    }
}

/// Source: karpenter `pkg/controllers/node/termination/controller.go`, `awaitVolumeDetachment`.
#[test]
fn karpenter_terminates_a_node_only_after_its_volumes_are_detached() {
    let db = "[app.db]\nkind = 'StatefulSet'\nreplicas = 1\nvolume = { detach = '3m' }\n";
    let longest_drain = |strategy, overrides| {
        let outcome = run_strategy(strategy, 3, db, overrides);
        assert_eq!(outcome.upgrade.result, UpgradeResult::Completed, "{strategy}: {:?}", outcome.upgrade.blocker);
        steps_in_phase(&outcome, "draining").filter_map(|step| Some(step.end_s? - step.start_s)).fold(0.0, f64::max)
    };
    for strategy in ["karpenter-drift", "karpenter-expiration", "eks-auto"] {
        assert!(longest_drain(strategy, &[]) > 180.0, "{strategy}");
    }
    assert!(longest_drain("karpenter-drift", &["strategy.termination_grace_period=2m"]) < 121.0);
    assert!(longest_drain("gke-surge", &[]) < 120.0);
}
