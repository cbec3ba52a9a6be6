//! Rules for a workload that is left without a Ready pod.

use super::rule::Check::{Pool, Scenario, Served, Workload};
use super::rule::{Fix, Hit, Property, rules};
use crate::base::words::counted;
use crate::base::{Collect, IntOrPercent};
use crate::scenario::guesses::row::Dependence;
use crate::search::remedies::BARE_POD_FIX;
use crate::search::remedies::scenario_index::ScenarioIndex;
use crate::strategy::entry::descriptor::Role;
use crate::strategy::machinery::shell::kubectl_drain_settings;
use crate::world::ids::{AppId, PoolId};
use crate::world::spec::app::{AppSpec, PdbSpec, PodController, Spread, WorkloadKind};

pub(super) const ADD_CAPACITY: &str = "add node capacity, or relax the pods' scheduling constraints";
pub(super) const RAISE_QUOTA: &str = "raise that quota or limit until a replacement pod fits while the evicted one \
    terminates, or change the pods' requests to meet it";
pub(super) const QUOTA: &str = "kubernetes pkg/quota/v1/evaluator/core/pods.go";
pub(super) const KEEP_A_POD: &str = "keep a pod Ready with two or more replicas and a PodDisruptionBudget";

rules! {
    SingleReplica "single-replica" Outage {
        explanation: "There is only one replica.",
        fix: "run two replicas on different nodes, with a PodDisruptionBudget",
        source: "kubernetes pkg/controller/replicaset/replica_set.go",
        checks: &[("single-replica", Served(single_replica))],
        remedy: Fix::Workload(|index, app| index.single_replica_remedy(app)),
        inherent: |index, app| index.is_stuck_below(app, 2),
        properties: &[
            Property::OutlastsWebhook,
            Property::TooFewReplicas,
            Property::MimickedByTaint,
            Property::Static,
        ],
        keys: &["replicas"],
        depends_on: &[Dependence::OwnReplicas],
    }
    NoPdb "no-pdb" Outage {
        explanation: "Drains can evict all pods at once.",
        fix: KEEP_A_POD,
        source: "kubernetes pkg/registry/core/pod/storage/eviction.go",
        checks: &[("no-budget", Served(no_pdb)), ("budget-allows-all", Scenario(pdb_allows_all))],
        remedy: Fix::Workload(|index, app| index.missing_pdb_remedy(app)),
        inherent: |index, app| index.shares_pdb_with_daemons(app),
        details: describe_open_pdb,
        properties: &[Property::MimickedByTaint],
        keys: &["pdb"],
    }
    PdbBypassed "pdb-bypassed" Violation {
        explanation: "Pods are deleted in violation of their PodDisruptionBudget.",
        fix: "drain nodes through the Eviction API, and give replacement pods time and capacity",
        source: "rollproof guide scenarios, \"Invariants\"",
        remedy: Fix::Workload(|index, app| index.bypassed_pdb_remedy(app)),
        properties: &[Property::FollowsWebhook, Property::MimickedByTaint],
    }
    StalePdbStatus "stale-pdb-status" Violation {
        explanation: "An eviction is admitted because the status of the PodDisruptionBudget does not yet show that \
                      another pod is down.",
        fix: "keep kube-controller-manager and the API available during drains, so that the status stays current",
        source: "kubernetes pkg/registry/core/pod/storage/eviction.go",
        remedy: Fix::Cluster(|index| index.stale_status_remedy()),
    }
    DrainOverridden "drain-overridden" Outage {
        explanation: "A PodDisruptionBudget holds up a drain, and the upgrade tool then stops the node anyway.",
        fix: "keep spare nodes in each zone, so that a replacement pod becomes Ready before the next drain times out",
        source: "rollproof guide scenarios, \"Invariants\"",
        remedy: Fix::Workload(|index, app| index.overridden_drain_remedy(app)),
    }
    Preempted "preempted" Violation {
        explanation: "A pod of higher priority fits nowhere, so the scheduler deletes pods despite their \
                      PodDisruptionBudget.",
        fix: "add a node for that pod, or raise the priority of this workload",
        source: "kubernetes pkg/scheduler/framework/preemption/preemption.go",
        remedy: Fix::Workload(|index, app| index.preemption_remedy(app)),
    }
    StaleSnapshot "stale-snapshot" Violation {
        explanation: "etcd is restored from a snapshot that is older than the pods, so they are stopped and replaced.",
        fix: "save another snapshot after the drains, and restore the newest",
        source: "Kubernetes documentation, Operating etcd clusters for Kubernetes",
    }
    QueueForced "drain-queue-forced" Violation {
        explanation: "Parallel drains queue for one PodDisruptionBudget, and one deletes a pod before its turn.",
        fix: "upgrade fewer nodes at a time in the workload's node pool",
        source: "rollproof guide scenarios, \"Invariants\"",
        remedy: Fix::Workload(|index, app| index.drain_queue_remedy(app)),
        details: |index, app| {
            let limit = index.scenario.drain_limit(app)?;
            Some(format!("A drain waits {} ({}).", limit.time, limit.path))
        },
    }
    AllPodsOnOneNode "same-node" Outage {
        explanation: "Pod affinity keeps all pods on one node.",
        fix: "remove the pod affinity, and spread the pods across nodes",
        source: "kubernetes pkg/scheduler/framework/plugins/interpodaffinity",
        checks: &[("all-on-one-node", Served(same_node))],
        remedy: Fix::Workload(|index, app| index.colocated_pods_remedy(app)),
        keys: &["node_selector", "spread", "rules"],
    }
    SharedNode "shared-node" Outage {
        explanation: "No required constraint spreads the replicas, so all can be on a node that stops without a drain.",
        fix: "spread the pods across nodes with a required constraint, or drain each node before it stops",
        source: "rollproof guide verdict-reference, \"The search for the worst case\"",
        remedy: Fix::Workload(|index, app| {
            index.undrained_node_remedy().with_best_practice_changes(index.node_spread_change(app))
        }),
        properties: &[Property::MimickedByTaint],
    }
    NotEvicted "not-evicted" Outage {
        explanation: "Pods stop without being evicted, because they or their nodes fail or are not drained.",
        fix: "use a strategy that drains each node before it stops. Only client retries can hide a sudden failure",
        source: "kubernetes pkg/controller/nodelifecycle/node_lifecycle_controller.go",
        remedy: Fix::Cluster(|index| index.undrained_node_remedy()),
        remaining_fix: |index, app| {
            let fix = "let each drain finish before its node stops. Only client retries can hide a sudden failure";
            index.drains_nodes_of(app?).then_some(fix)
        },
        properties: &[Property::DescribesFault, Property::SuddenStop, Property::MimickedByTaint],
    }
    InjectedFault "injected-fault" Errors {
        explanation: "Pods or nodes stop without warning, because of a fault that the scenario injects.",
        fix: "retry in clients, and spread enough replicas across nodes and zones. No upgrade setting prevents this",
        source: "rollproof guide faults",
        remedy: Fix::Workload(|index, app| index.injected_fault_remedy(app)),
        inherent: |_, _| true,
        properties: &[Property::DescribesFault],
    }
    SharedVolume "shared-volume" Outage {
        explanation: "The replicas share a ReadWriteOnce volume, so no pod can start on a new node while another runs \
                      on the old one. A PodDisruptionBudget turns this outage into a blocked drain.",
        fix: "give each pod its own volume in a StatefulSet, or use a ReadWriteMany volume or object storage",
        source: "kubernetes pkg/controller/volume/attachdetach/reconciler/reconciler.go",
        checks: &[("shared-volume", Workload(shared_volume))],
        inherent: |_, _| true,
        keys: &["volume"],
        depends_on: &[Dependence::VolumeAccess],
    }
    Recreate "recreate" Outage {
        explanation: "The Recreate strategy deletes all old pods before it creates new ones.",
        fix: "use the RollingUpdate strategy, if two versions can run at the same time",
        source: "kubernetes pkg/controller/deployment/recreate.go",
        keys: &["rollout"],
    }
    MaxUnavailable "rollout-too-fast" Outage {
        explanation: "The rollout's maxUnavailable lets it stop too many old pods before new ones are Ready. A \
                      PodDisruptionBudget does not limit a rollout.",
        fix: "lower the Deployment's maxUnavailable, and allow a surge",
        source: "kubernetes pkg/controller/deployment/rolling.go",
        remaining_fix: |index, app| {
            let has_surge = index.app(app?).rollout.max_surge.of_rounding_up(1) > 0;
            has_surge.then_some("lower the Deployment's maxUnavailable")
        },
    }
    Removed "removed" Outage {
        explanation: "The runbook deletes the Deployment or its Service, or makes the Service select other pods, while \
                      clients still use it.",
        fix: "change the objects in place with `kubectl apply`, and keep the Service's selector matching the pods",
        source: "kubernetes pkg/controller/endpointslice/endpointslice_controller.go",
    }
    ScaledToZero "scaled-to-zero" Outage {
        explanation: "The runbook sets the replicas to zero, which no PodDisruptionBudget prevents.",
        fix: "do not scale the workload to zero, because no pod is left to serve",
        source: "rollproof guide kubectl, \"Commands\"",
        properties: &[Property::TooFewReplicas],
    }
    NoExecute "no-execute-taint" Outage {
        explanation: "A NoExecute taint deletes the pods that do not tolerate it, which no PodDisruptionBudget prevents.",
        fix: "use the effect NoSchedule and `kubectl drain`, one node at a time, or first roll out a toleration",
        source: "rollproof guide kubectl, \"Commands\"",
    }
    NoEligibleNode "no-eligible-node" Outage {
        explanation: "Too few nodes still match the DaemonSet's node selector, affinity and tolerations.",
        fix: "select its nodes by a label that new nodes get too, and not by their names",
        source: "rollproof guide import-reference, \"Scheduling constraints\"",
        remaining_fix: |index, _| {
            let fix = "first adapt the DaemonSet's node selector and tolerations to the nodes that the runbook leaves";
            index.scenario.runbook().map(|_| fix)
        },
        keys: &["node_selector"],
    }
    ProbeRestarts "probe-restarts" Outage {
        explanation: "The liveness probe fails, so the kubelet restarts the containers of the new pods.",
        fix: "add a startup probe, or raise the liveness probe's initialDelaySeconds or failureThreshold",
        source: "rollproof guide kubectl, \"What a change does\"",
    }
    NotRecreated "not-recreated" Outage {
        explanation: "No controller recreates the pods after eviction.",
        fix: BARE_POD_FIX,
        source: "kubectl pkg/drain/filters.go",
        checks: &[("no-controller", Workload(no_controller))],
        inherent: |_, _| true,
    }
    JobFailed "job-failed" Outage {
        explanation: "Evictions count as pod failures, so a Job that is still running fails for good, by its \
                      backoffLimit or podFailurePolicy.",
        fix: "begin podFailurePolicy with a rule that ignores the pod condition DisruptionTarget, or upgrade after \
              the Job has finished",
        source: "kubernetes pkg/controller/job/job_controller.go, pod_failure_policy.go",
        inherent: |_, _| true,
    }
    LocalVolume "local-volume" Outage {
        explanation: "A local volume ties each pod to one node.",
        fix: "run replicas that each have their own volume and upgrade nodes in place, or move the data to a volume \
              that other nodes can attach",
        source: "kubernetes pkg/scheduler/framework/plugins/volumebinding",
        checks: &[("volume-on-one-node", Workload(local_volume))],
        inherent: |_, _| true,
        keys: &["volume"],
    }
    Unschedulable "unschedulable" Outage {
        explanation: "Replacement pods cannot be scheduled.",
        fix: ADD_CAPACITY,
        source: "kubernetes pkg/scheduler/schedule_one.go",
        checks: &[("one-node-less", Pool(|index, pool| full_pool(index, pool, false)))],
        remedy: Fix::Workload(|index, app| index.unschedulable_pods_remedy(app)),
        properties: &[Property::MimickedByTaint],
        keys: &["node_selector", "spread", "rules"],
        depends_on: &[Dependence::Capacity],
    }
    OverQuota "over-quota" Outage {
        explanation: "The namespace's limits reject replacement pods.",
        fix: RAISE_QUOTA,
        source: QUOTA,
    }
    NeverReady "never-ready" Outage {
        explanation: "Replacement pods do not become Ready.",
        fix: "check the pods' image, probes and API versions; a new pod must become Ready on a new node",
        source: "kubernetes pkg/kubelet/prober/worker.go",
        remedy: Fix::Workload(|index, app| index.unready_remedy(app)),
        details: |index, app| index.describe_early_restart(app),
        inherent: |_, _| true,
        properties: &[Property::MimickedByTaint],
        keys: &["readiness"],
    }
    NoSpareReplica "no-spare-replica" Outage {
        explanation: "Drains leave so few pods, or so few nodes with pods, that one fault stops all.",
        fix: "run three or more replicas on different nodes and in different zones",
        source: "rollproof guide proofs, \"Flaws and their fixes\"",
        remedy: Fix::Workload(|index, app| index.spare_replica_remedy(app)),
    }
    SlowRecovery "slow-recovery" Errors {
        explanation: "The upgrade delays the detection of a fault, or the recovery from it.",
        fix: "keep the Kubernetes API available throughout the upgrade, and upgrade fewer nodes at a time",
        source: "rollproof guide proof-reference, \"Faults are compared with a control run\"",
        remedy: Fix::Workload(|index, app| index.slow_recovery_remedy(app)),
    }
}

fn single_replica(index: &ScenarioIndex<'_>, app: AppId) -> Option<String> {
    let AppSpec { name, kind, .. } = index.app(app);
    (index.service_replicas(app) == 1).then(|| match kind {
        WorkloadKind::DaemonSet { .. } => {
            format!("DaemonSet `{name}` runs on only one node, so it is unavailable while that node is upgraded")
        }
        WorkloadKind::Deployment | WorkloadKind::StatefulSet { .. } => {
            format!("workload `{name}` has only one replica, so it is unavailable while that pod is rescheduled")
        }
    })
}

fn has_pdb(index: &ScenarioIndex<'_>, app: AppId) -> bool {
    !index.pdbs(app).is_empty() || index.has_operator_pdb(app)
}

fn no_pdb(index: &ScenarioIndex<'_>, app: AppId) -> Option<String> {
    let spec @ AppSpec { name, .. } = index.app(app);
    // Exclude DaemonSets, because `kubectl drain` does not evict their pods.
    let is_open = !spec.is_daemon() && !has_pdb(index, app) && !index.has_protected_peers(app);
    (is_open && index.service_replicas(app) > 1 && !index.shares_volume(app)).then(|| {
        format!("workload `{name}` has no PodDisruptionBudget, so node drains can evict all of its pods at once")
    })
}

/// Why no PodDisruptionBudget keeps a pod of the workload.
fn describe_open_pdb(index: &ScenarioIndex<'_>, app: AppId) -> Option<String> {
    let scenario = index.scenario;
    let Some(pdb) = index.pdbs(app).first() else { return Some("There is no PodDisruptionBudget.".to_owned()) };
    let name = scenario.pdb_name(pdb);
    let allowed = counted(scenario.evictions_allowed(pdb).into(), "eviction");
    let other = pdb.apps.iter().find(|other| !scenario.spec.selects(app, **other) && **other != app);
    Some(match other.map(|other| scenario.workload_object_name(*other).qualified()) {
        Some(other) => format!("PDB {name} also counts the pods of {other}, so it allows {allowed}."),
        None => format!("PDB {name} allows {allowed}."),
    })
}

fn pdb_allows_all(index: &ScenarioIndex<'_>) -> Vec<Hit> {
    budgets(index, |allowed, pods| allowed >= pods && pods > 1, "allows all of its pods to be evicted at once")
}

/// Reports each PodDisruptionBudget that can affect a drain and for which `applies(allowed_evictions, pods)` is true.
pub(super) fn budgets(index: &ScenarioIndex<'_>, applies: fn(u32, u32) -> bool, problem: &str) -> Vec<Hit> {
    let spec = &index.scenario.spec;
    let found = |budget: &PdbSpec| {
        let is_evicted = |app: &&AppId| {
            !spec.apps[**app].is_daemon()
                && !index.app(**app).completes()
                && !index.scenario.spec.operators.deletes_pods_on_eviction(**app)
        };
        let evicted = *budget.apps.iter().find(is_evicted)?;
        let pods = budget.apps.iter().map(|app| spec.apps[*app].replicas).sum();
        let message = format!("PodDisruptionBudget `{}` {problem}", index.scenario.pdb_name(budget));
        applies(index.scenario.evictions_allowed(budget), pods).then(|| Hit::workload(evicted, message))
    };
    spec.budgets.iter().filter_map(found).collect_vec()
}

fn same_node(index: &ScenarioIndex<'_>, app: AppId) -> Option<String> {
    let AppSpec { name, replicas, spread, .. } = index.app(app);
    (*spread == Spread::Together && *replicas > 1).then(|| {
        format!("all {replicas} pods of workload `{name}` run on the same node, so one drain affects them all")
    })
}

fn shared_volume(index: &ScenarioIndex<'_>, app: AppId) -> Option<String> {
    let AppSpec { name, replicas, .. } = index.app(app);
    index.shares_volume(app).then(|| {
        format!("the {replicas} pods of workload `{name}` share a ReadWriteOnce volume, so they must move together")
    })
}

fn no_controller(index: &ScenarioIndex<'_>, app: AppId) -> Option<String> {
    let AppSpec { name, controller, .. } = index.app(app);
    // Without `--force`, the drain refuses bare pods, and `bare-pod` reports them instead.
    let is_evicted = || kubectl_drain_settings(&index.scenario.plan.strategy.values).is_none_or(|drain| drain.force);
    (*controller == PodController::Unmanaged && is_evicted())
        .then(|| format!("the pods of `{name}` have no controller, so they are not recreated after eviction"))
}

fn local_volume(index: &ScenarioIndex<'_>, app: AppId) -> Option<String> {
    let (spec @ AppSpec { name, .. }, strategy) = (index.app(app), &index.scenario.plan.strategy);
    spec.volume.filter(|volume| volume.on_node)?;
    match (strategy.entry.replaces_machines(), spec.is_stateful() && spec.replicas > 1) {
        (true, _) => Some(format!(
            "workload `{name}` uses a local volume and strategy `{}` replaces nodes, so the pod stays Pending once its \
             node is deleted",
            strategy.name()
        )),
        (false, false) => Some(format!(
            "workload `{name}` is bound to one node by its local volume, so it is unavailable while that node is \
             drained"
        )),
        (false, true) => None,
    }
}

/// Reports a pool whose pods do not fit while one node is drained. `with_pdb` selects the pools in which a
/// PodDisruptionBudget would then wait, or else the others.
pub(super) fn full_pool(index: &ScenarioIndex<'_>, id: PoolId, with_pdb: bool) -> Option<Hit> {
    let spec = &index.scenario.spec;
    let pool = Some(&spec.pools[id]).filter(|pool| pool.runs_apps && pool.upgrade && pool.count > 1)?;
    let only_here = |app: &AppSpec| match app.pool {
        Some(own) => own == id && app.more_pools.is_empty(),
        None => spec.pools.len() == 1 + usize::from(index.scenario.spec.layout.etcd_pool.is_some()),
    };
    let here = || spec.apps.entries().filter(|(_, app)| only_here(app));
    let left = u64::from(pool.count - 1);
    // A DaemonSet's pod on the drained node is not rescheduled, so it needs no capacity on the remaining nodes.
    let pods = |app: &AppSpec| match app.is_daemon() {
        true => u64::from(app.replicas).min(left),
        false => u64::from(app.replicas),
    };
    let (cpu, memory) = here().fold((0, 0), |(cpu, memory), (_, app)| {
        (cpu + u64::from(app.cpu) * pods(app), memory + u64::from(app.memory) * pods(app))
    });
    let full = cpu > left * u64::from(pool.cpu) || memory > left * u64::from(pool.memory);
    let waits = here().any(|(id, app)| !app.is_daemon() && has_pdb(index, id));
    let name = &pool.name;
    let fix = full_pool_fix(index, id)?;
    (full && waits == with_pdb).then(|| {
        Hit::new(
            format!(
                "node pool `{name}` lacks the capacity for its pods while one node is drained (nodes left: {left})"
            ),
            fix,
        )
    })
}

/// `None` if the pool's tool adds a node before each drain.
fn full_pool_fix(index: &ScenarioIndex<'_>, id: PoolId) -> Option<&'static str> {
    let strategy = &index.scenario.plan.strategy;
    let own = index.scenario.plan.pool_strategies.iter().find(|own| own.pool == id);
    let tool = own.map_or_else(|| strategy.descriptor(), |own| *own.tool);
    let values = own.map_or(&strategy.values, |own| &own.values);
    let is_positive = |key: &str| {
        let count = values.find::<u64>(key).is_some_and(|count| count > 0);
        count || values.find::<IntOrPercent>(key).is_some_and(|amount| amount.of_rounding_up(1) > 0)
    };
    match tool.roles.iter().find(|(role, _)| *role == Role::Surge) {
        Some((_, key)) if is_positive(key) => None,
        Some(_) => Some("add a node to the pool, or raise the strategy's surge above 0"),
        None if tool.replaces_nodes => Some("add a node to the pool, unless the tool adds one before each drain"),
        None => Some("add a node to the pool, or use a strategy that adds a surge node before each drain"),
    }
}
