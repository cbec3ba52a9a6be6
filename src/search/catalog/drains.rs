//! Rules for pods that block a drain.

use super::rule::Check::{Application, Pool, Scenario, Workload};
use super::rule::{Fix, Hit, Property, rules};
use super::{availability, operators};
use crate::base::Collect;
use crate::base::words::{counted, listed};
use crate::observe::invariants::{self, Completion};
use crate::scenario::guesses::row::Dependence;
use crate::scenario::guesses::row::Guess;
use crate::search::remedies::scenario_index::ScenarioIndex;
use crate::search::remedies::{BARE_POD_FIX, setting};
use crate::strategy::machinery::shell::kubectl_drain_settings;
use crate::world::ids::AppId;
use crate::world::spec::app::{PdbRule, PodController, UnhealthyEviction};

const EVICTION: &str = "kubernetes pkg/registry/core/pod/storage/eviction.go";
const DISRUPTION: &str = "kubernetes pkg/controller/disruption/disruption.go";
const FILTERS: &str = "kubectl pkg/drain/filters.go";

rules! {
    PdbAllowsNoEviction "pdb-allows-none" Blocks {
        explanation: "The PodDisruptionBudget allows no eviction, even when all pods are Ready.",
        fix: "add a replica, or set maxUnavailable: 1 in the PodDisruptionBudget",
        source: EVICTION,
        checks: &[("budget-allows-nothing", Scenario(pdb_allows_none))],
        remedy: Fix::Workload(|index, app| index.blocking_pdb_remedy(app)),
        derives: &[setting::PDB_SETTING, setting::STANDALONE_PDB_SETTING],
        inherent: |index, app| index.cannot_spare_a_pod(app),
        details: pdb_details,
        properties: &[Property::TooFewReplicas, Property::Static],
        keys: &["pdb"],
        depends_on: &[Dependence::OwnReplicas],
    }
    PdbOverlap "pdb-overlap" Blocks {
        explanation: "The Eviction API rejects a pod that more than one PodDisruptionBudget selects.",
        fix: "change the selectors so that only one PodDisruptionBudget selects each pod",
        source: EVICTION,
        checks: &[("operator-blocks-drain", Application(operators::drain_block, operators::BLOCKS))],
        details: overlap_details,
        properties: &[Property::Static],
        keys: &["pdb"],
    }
    PdbAwaitsPending "pdb-awaits-pending" Blocks {
        explanation: "The PodDisruptionBudget waits for a pod that cannot be scheduled.",
        fix: availability::ADD_CAPACITY,
        source: DISRUPTION,
        checks: &[("one-node-less", Pool(|index, pool| availability::full_pool(index, pool, true)))],
        remedy: Fix::Workload(|index, app| index.unschedulable_pods_remedy(app)),
        keys: &["pdb"],
        depends_on: &[Dependence::Capacity],
    }
    PdbAwaitsQuota "pdb-awaits-quota" Blocks {
        explanation: "The PodDisruptionBudget waits for a pod that the namespace's limits reject.",
        fix: availability::RAISE_QUOTA,
        source: availability::QUOTA,
        keys: &["pdb"],
    }
    PdbAwaitsLocalVolume "pdb-awaits-local-volume" Blocks {
        explanation: "The PodDisruptionBudget waits for a pod that a local volume ties to a drained node.",
        fix: "upgrade nodes in place with at most one of the PodDisruptionBudget's pods on each, or move the data to a \
              volume that other nodes can attach",
        source: DISRUPTION,
        inherent: |_, _| true,
        keys: &["volume"],
    }
    PdbAwaitsReady "pdb-awaits-ready" Blocks {
        explanation: "The PodDisruptionBudget waits for a pod that does not become Ready.",
        fix: "make the pods Ready before the upgrade, or set unhealthyPodEvictionPolicy: AlwaysAllow in the \
              PodDisruptionBudget",
        source: DISRUPTION,
        remedy: Fix::Workload(|index, app| index.unready_remedy(app)),
        details: |index, app| index.describe_early_restart(app),
        remaining_fix: |index, app| {
            let evicts_unready = index.pdbs(app?).iter().all(|pdb| pdb.unhealthy == UnhealthyEviction::AlwaysAllow);
            evicts_unready.then_some("find out why the pods do not become Ready, and correct that before the upgrade")
        },
        keys: &["pdb"],
    }
    DrainTimeout "drain-timeout" Blocks {
        explanation: "The drain times out while the PodDisruptionBudget paces the evictions.",
        fix: "spread the pods across nodes, or allow more evictions at a time",
        source: "kubectl pkg/drain/drain.go",
        remedy: Fix::Workload(|index, app| index.drain_timeout_remedy(app)),
        remaining_fix: |index, app| {
            let fix = "give drains more time, or allow more evictions at a time";
            index.node_spread_change(app?).is_none().then_some(fix)
        },
    }
    DrainQueue "drain-queue" Blocks {
        explanation: "Parallel drains queue for one PodDisruptionBudget, and one times out before its turn.",
        fix: "upgrade fewer nodes at a time in the workload's node pool, or give drains more time",
        source: "kubectl pkg/drain/drain.go",
        remedy: Fix::Workload(|index, app| index.drain_queue_remedy(app)),
        properties: &[Property::DependsOnPace],
    }
    EmptyDir "empty-dir" Blocks {
        explanation: "`kubectl drain` refuses pods with an emptyDir volume.",
        fix: "pass --delete-emptydir-data to `kubectl drain` if the data may be lost",
        source: FILTERS,
        checks: &[("drain-refuses-pods", Workload(empty_dir))],
        remedy: Fix::Cluster(|index| index.empty_dir_remedy()),
        properties: &[Property::RefusedByTool],
        keys: &["local_data"],
    }
    BarePod "bare-pod" Blocks {
        explanation: "`kubectl drain` refuses pods that have no controller.",
        fix: BARE_POD_FIX,
        source: FILTERS,
        checks: &[("drain-refuses-pods", Workload(bare_pod))],
        inherent: |_, _| true,
        properties: &[Property::RefusedByTool],
    }
    DoNotDisrupt "do-not-disrupt" Blocks {
        explanation: "An annotation forbids the upgrade tool to evict the pods.",
        fix: "remove the annotation for the upgrade, or move the pods by hand",
        source: "karpenter pkg/utils/pod/scheduling.go; GKE documentation, \"Extend the run time of Autopilot Pods\"",
        properties: &[Property::RefusedByTool],
        keys: &["do_not_disrupt", "safe_to_evict"],
    }
    ToleratesCordon "tolerates-cordon" Blocks {
        explanation: "A pod that tolerates the cordon can return to the drained node, which EKS needs to be empty.",
        fix: "remove `nodeName`, and any toleration without a key or for node.kubernetes.io/unschedulable",
        source: "EKS user guide, \"Understand each phase of node updates\", PodEvictionFailure",
        properties: &[Property::RefusedByTool],
        keys: &["tolerate_all", "tolerations"],
    }
    WebhookDown "webhook-down" Blocks {
        explanation: "An admission webhook with failurePolicy: Fail has no backend, so API writes fail.",
        fix: availability::KEEP_A_POD,
        source: "k8s.io/apiserver pkg/admission/plugin/webhook/validating/dispatcher.go",
        remedy: Fix::Workload(|index, app| index.keep_one_pod_ready_remedy(app)),
        details: webhook_details,
        remaining_fix: |index, app| {
            let fix = "keep a pod of the webhook's backend on a node that stays up, or set failurePolicy: Ignore";
            index.pdb_protects_a_pod(app?).then_some(fix)
        },
        depends_on: &[Dependence::BackendReplicas],
    }
    PodsRejected "pods-rejected" Outage {
        explanation: "An admission webhook with failurePolicy: Fail has no backend, so it rejects replacement pods.",
        fix: "keep the webhook's backend available, or exempt this workload from the webhook",
        source: "k8s.io/apiserver pkg/admission/plugin/webhook/validating/dispatcher.go",
        inherent: |_, _| true,
        properties: &[Property::FollowsWebhook],
    }
    ManualEviction "manual-eviction" Blocks {
        explanation: "The simulation assumes that you move the pods by hand, one at a time.",
        fix: "relax the PodDisruptionBudget or delete the pods when their node is drained",
        source: "rollproof guide verdicts, \"Accepting a finding\"",
    }
}

fn pdb_allows_none(index: &ScenarioIndex<'_>) -> Vec<Hit> {
    let objective = &index.scenario.criteria.objective;
    let must =
        objective.completion == Completion::MustComplete && objective.invariants.contains(&invariants::COMPLETION);
    let conflict = if must { ", but the objective requires the upgrade to complete" } else { "" };
    let problem = format!("blocks every eviction even when all pods are healthy{conflict}");
    availability::budgets(index, |allowed, pods| allowed == 0 && pods > 0, &problem)
}

fn pdb_details(index: &ScenarioIndex<'_>, app: AppId) -> Option<String> {
    let budget = index.pdbs(app).first()?;
    let name = index.scenario.pdb_name(budget);
    let peers = index.unscalable_peers(app);
    if budget.rule.needs_scale() && !peers.is_empty() {
        let peers = listed(&peers.iter().map(String::as_str).collect_vec());
        return Some(format!(
            "PDB {name} also selects the pods of {peers}, for which Kubernetes finds no replica count."
        ));
    }
    if index.assumes(app, Guess::PartialPdb) {
        return Some(format!("PDB {name} selects only some of the pods, and requires all of those."));
    }
    let pods: u32 = budget.apps.iter().map(|app| index.app(*app).replicas).sum();
    let rule = match budget.rule {
        PdbRule::MinAvailable(least) => format!("minAvailable: {least}"),
        PdbRule::MaxUnavailable(most) => format!("maxUnavailable: {most}"),
    };
    Some(format!("PDB {name} sets {rule} and selects {}.", counted(pods.into(), "pod")))
}

fn overlap_details(index: &ScenarioIndex<'_>, app: AppId) -> Option<String> {
    if index.has_operator_pdb(app) {
        return Some("One of them is the operator's own.".to_owned());
    }
    let names = index.pdbs(app).iter().map(|budget| index.scenario.pdb_name(budget)).collect_vec();
    Some(format!("The overlapping ones are {}.", listed(&names)))
}

fn webhook_details(index: &ScenarioIndex<'_>, app: AppId) -> Option<String> {
    let webhook = index.scenario.spec.webhooks.iter().find(|it| it.app == app && it.guards_pods_of(app))?;
    Some(format!(
        "Webhook {} also rejects its own replacement pod, unless a namespaceSelector exempts its namespace.",
        webhook.name
    ))
}

fn empty_dir(index: &ScenarioIndex<'_>, app: AppId) -> Option<String> {
    let drain = kubectl_drain_settings(&index.scenario.plan.strategy.values)?;
    let why = "the pod has an emptyDir volume and --delete-emptydir-data is not set";
    (index.app(app).local_data && !drain.delete_emptydir_data).then(|| refusal(index, app, why))?
}

fn bare_pod(index: &ScenarioIndex<'_>, app: AppId) -> Option<String> {
    let drain = kubectl_drain_settings(&index.scenario.plan.strategy.values)?;
    let refused =
        index.app(app).controller == PodController::Unmanaged && !drain.force && empty_dir(index, app).is_none();
    refused.then(|| refusal(index, app, "the pod has no controller and --force is not set"))?
}

/// `None` if the workload has no pod that a drain would evict.
fn refusal(index: &ScenarioIndex<'_>, app: AppId, why: &str) -> Option<String> {
    let spec = index.app(app);
    (!spec.is_daemon() && spec.replicas > 0)
        .then(|| format!("`kubectl drain` fails on every node that runs a pod of `{}`: {why}", spec.name))
}
