//! Rules for replicated applications, and for the PodDisruptionBudgets and webhooks of their operators.

use super::rule::Check::{Application, Scenario};
use super::rule::{Fix, Hit, RootCause, rules};
use crate::base::words::abbreviated_list;
use crate::base::{Collect, Span};
use crate::scenario::guesses::row::Dependence;
use crate::search::remedies::scenario_index::ScenarioIndex;
use crate::world::ids::{AppId, WebhookId};
use crate::world::spec::operators::{
    EvictionHookResponse, LeaderSwitchover, OperatorPdbPolicy, ReplicatedApp, VolumeReplicaDrainPolicy, worst_case,
};
use crate::world::spec::webhook::WebhookSpec;

pub(super) const BLOCKS: &str = "blocks every drain of its node";
const AT_RISK: &str = "can lose its quorum";
const QUORUM: &str = "rollproof guide model, \"Quorum\"";

rules! {
    EvictionDenied "eviction-denied" Blocks {
        explanation: "An admission webhook denies an eviction, and the upgrade tool gives up.",
        fix: "make the webhook admit evictions, or use an upgrade tool that retries a denied eviction",
        source: "strimzi drain-cleaner ValidatingWebhook.java",
        checks: &[("webhook-on-evictions", Scenario(eviction_webhooks))],
        remedy: Fix::Workload(|index, app| index.denied_eviction_remedy(app)),
        details: denial_details,
    }
    OperatorPdbLeader "operator-pdb-leader" Blocks {
        explanation: "The operator's PDB protects the leader, and no other member takes over.",
        fix: "run a second member that can take over, or turn off the operator's PodDisruptionBudgets",
        source: "cloudnative-pg pkg/specs/poddisruptionbudget.go",
        checks: &[("operator-blocks-drain", Application(drain_block, BLOCKS))],
        remedy: Fix::Application(|index, app, application| index.protected_leader_remedy(app, application)),
        details: switchover_details,
        remaining_fix: |index, app| {
            let fix = "move the leader before its node is drained, or turn off the operator's PodDisruptionBudgets";
            (index.app(app?).replicas > 1).then_some(fix)
        },
    }
    LeaderNodeSkipped "leader-node-skipped" Blocks {
        explanation: "Karpenter skips the leader's node because of its PDB, so no taint makes the operator switch over.",
        fix: "set terminationGracePeriod in the NodePool, or switch over by hand to a member on an upgraded node",
        source: "karpenter pkg/controllers/disruption/types.go",
        remedy: Fix::Cluster(|index| index.skipped_leader_remedy()),
    }
    OperatorPdbClosed "operator-pdb-closed" Blocks {
        explanation: "The operator's PDB allows no eviction, even when all members are Ready.",
        fix: "run at least two members of each role, and three of a role that votes",
        source: "cloud-on-k8s pkg/controller/elasticsearch/pdb/reconcile_default.go",
        checks: &[("operator-blocks-drain", Application(drain_block, BLOCKS))],
        remaining_fix: |index, app| {
            let mut workloads = index.replicated_application(app?)?.workloads();
            let has_members = workloads.all(|it| index.app(it).replicas > 2);
            has_members.then_some("make the operator's PodDisruptionBudget allow one eviction")
        },
    }
    OperatorPdbWaits "operator-pdb-waits" Blocks {
        explanation: "The operator's PDB waits for other members to be Ready and in sync.",
        fix: "give drains time to wait for the operator, and restore any member that is out of sync",
        source: "cloud-on-k8s pkg/controller/elasticsearch/pdb; rook design/ceph/ceph-managed-disruptionbudgets.md",
        remedy: Fix::Workload(|index, app| index.waiting_operator_remedy(app)),
        details: describe_unready_member,
        depends_on: &[Dependence::CatchUp],
    }
    LastVolumeCopy "last-copy" Blocks {
        explanation: "The operator's PDB protects the node that holds the last healthy copy of a volume.",
        fix: "keep a healthy copy of each volume on a node that is not being drained",
        source: "longhorn-manager controller/instance_manager_controller.go",
        checks: &[("operator-blocks-drain", Application(drain_block, BLOCKS))],
        remedy: Fix::Application(|index, _, application| index.last_volume_copy_remedy(application)),
    }
    CopiesMoving "copies-moving" Blocks {
        explanation: "The operator's PDB protects a node until all copies of volumes have moved to other nodes.",
        fix: "move only a volume's last copy, or give drains more time and each copy a node to move to",
        source: "longhorn-manager controller/instance_manager_controller.go",
        remedy: Fix::Application(|index, _, application| index.last_volume_copy_remedy(application)),
    }
    QuorumTooSmall "quorum-too-small" Outage {
        explanation: "The application has too few members or copies to do without one.",
        fix: "run enough members and copies that one can be down, usually three",
        source: QUORUM,
        checks: &[("quorum-at-risk", Application(quorum_risk, AT_RISK))],
        remedy: Fix::Application(|index, _, application| index.small_quorum_remedy(application)),
        keys: &["replicas"],
        depends_on: &[Dependence::Quorum],
    }
    QuorumUnprotected "quorum-unprotected" Outage {
        explanation: "Drains may evict more members at once than the quorum tolerates.",
        fix: "select all members with one PodDisruptionBudget that has maxUnavailable: 1",
        source: QUORUM,
        checks: &[("quorum-at-risk", Application(quorum_risk, AT_RISK))],
        remedy: Fix::Application(|index, _, application| index.unprotected_quorum_remedy(application)),
        keys: &["pdb"],
        depends_on: &[Dependence::Quorum],
    }
    ReadyBeforeInSync "ready-before-in-sync" Outage {
        explanation: "A member is Ready before it is in sync, so the next one goes too early.",
        fix: "use a readiness probe that passes only once the member is in sync",
        source: QUORUM,
        checks: &[("quorum-at-risk", Application(quorum_risk, AT_RISK))],
        remedy: Fix::Application(|index, _, application| index.catch_up_remedy(application)),
        depends_on: &[Dependence::CatchUp],
    }
    OperatorPdbOff "operator-pdb-off" Outage {
        explanation: "The operator's own PDB is turned off, so no drain waits until the members are in sync.",
        fix: "turn on the operator's PodDisruptionBudget, and delete any other that selects its pods",
        source: "cloud-on-k8s pkg/controller/elasticsearch/pdb/reconcile_default.go",
        checks: &[("quorum-at-risk", Application(quorum_risk, AT_RISK))],
        remedy: Fix::Application(|index, _, application| index.operator_pdb_remedy(application)),
        depends_on: &[Dependence::Quorum, Dependence::CatchUp],
    }
    LeaderChange "leader-change" Errors {
        explanation: "Requests fail while another member takes over from the leader.",
        fix: "make clients retry until a new leader serves, or plan for a short outage and accept it",
        source: "rollproof guide model, \"Leader\"",
        remedy: Fix::Application(|index, _, application| index.leader_change_remedy(application)),
    }
    NoSpareAppMember "no-spare-app-member" Outage {
        explanation: "The application has too few spare members to keep its quorum through both drains and faults.",
        fix: "run five members, or keep two more copies of the data than a write needs",
        source: QUORUM,
        remedy: Fix::Application(|index, _, application| index.spare_member_remedy(application)),
    }
    QuorumZones "quorum-zones" Outage {
        explanation: "The application cannot keep its quorum without one of its zones during the upgrade.",
        fix: "spread the members and the copies of the data over more zones",
        source: QUORUM,
        remedy: Fix::Application(|index, _, application| index.quorum_zones_remedy(application)),
    }
}

/// Returns why an operator's PodDisruptionBudgets block a drain even when the application is healthy, if they do.
pub(in crate::search) fn drain_block(index: &ScenarioIndex<'_>, application: &ReplicatedApp) -> Option<RootCause> {
    use VolumeReplicaDrainPolicy::{Allow, Block, Move, MoveAll};
    let members: u32 = application.members.iter().map(|app| index.app(*app).replicas).sum();
    let hands_over = application.leader.as_ref().is_some_and(|leader| leader.switchover == LeaderSwitchover::OnCordon);
    match application.pdb {
        OperatorPdbPolicy::None => None,
        _ if !index.pdbs(application.app).is_empty() => Some(RootCause::PdbOverlap),
        OperatorPdbPolicy::Closed => Some(RootCause::OperatorPdbClosed),
        OperatorPdbPolicy::ByRole | OperatorPdbPolicy::Leader => {
            (members == 1 || members > 1 && !hands_over).then_some(RootCause::OperatorPdbLeader)
        }
        OperatorPdbPolicy::PerNode(Block) => {
            (application.data_copy_count(&index.scenario.spec) == 1).then_some(RootCause::LastVolumeCopy)
        }
        OperatorPdbPolicy::PerNode(Move | MoveAll | Allow) | OperatorPdbPolicy::UntilInSync => None,
    }
}

/// Why node drains can break a replicated application's quorum, judged from its configuration without simulating.
/// `None` if they cannot.
pub(in crate::search) fn quorum_risk(index: &ScenarioIndex<'_>, application: &ReplicatedApp) -> Option<RootCause> {
    let spec = &index.scenario.spec;
    let tolerance = application.tolerated_member_failures(spec)?;
    let evictable = |app: AppId| index.pdbs(app).iter().map(|pdb| index.scenario.evictions_allowed(pdb)).min();
    let is_unprotected = |app: AppId| evictable(app).unwrap_or(index.app(app).replicas) > tolerance;
    let is_ready_early = |app: &AppId| {
        index.app(*app).readiness.map_or(Span::ZERO, |probe| probe.initial_delay + probe.period)
            < worst_case(&application.catch_up_time)
    };
    let risk = match application.pdb {
        _ if tolerance == 0 => Some(RootCause::QuorumTooSmall),
        OperatorPdbPolicy::ByRole
        | OperatorPdbPolicy::Closed
        | OperatorPdbPolicy::PerNode(_)
        | OperatorPdbPolicy::UntilInSync => None,
        OperatorPdbPolicy::Leader => {
            (index.app(application.app).replicas.saturating_sub(1) > tolerance).then_some(RootCause::QuorumUnprotected)
        }
        OperatorPdbPolicy::None if application.delays_shutdown_until_safe => None,
        OperatorPdbPolicy::None if application.workloads().any(is_unprotected) => Some(RootCause::QuorumUnprotected),
        OperatorPdbPolicy::None if index.scenario.spec.operators.deletes_pods_on_eviction(application.app) => None,
        OperatorPdbPolicy::None => {
            application.members.iter().any(is_ready_early).then_some(RootCause::ReadyBeforeInSync)
        }
    };
    risk.map(|cause| underlying_cause(index, application, cause))
}

/// Replaces a cause that the operator's own PodDisruptionBudget would remove, if that is turned off.
pub(in crate::search) fn underlying_cause(
    index: &ScenarioIndex<'_>,
    application: &ReplicatedApp,
    cause: RootCause,
) -> RootCause {
    let is_removed = [RootCause::QuorumUnprotected, RootCause::ReadyBeforeInSync].contains(&cause);
    if is_removed && index.lacks_sync_pdb(application) { RootCause::OperatorPdbOff } else { cause }
}

fn eviction_webhooks(index: &ScenarioIndex<'_>) -> Vec<Hit> {
    let found = |(id, webhook): (WebhookId, &WebhookSpec)| {
        let name = &webhook.name;
        match index.scenario.spec.operators.eviction_hooks.iter().find(|hook| hook.webhook == id) {
            Some(hook) => (hook.response == EvictionHookResponse::Deny).then(|| {
                let message = format!("webhook `{name}` denies evictions with an error that some tools do not retry");
                Hit::workload(webhook.app, message)
            }),
            None => webhook.rules.iter().any(|rule| rule.resource == "pods/eviction").then(|| {
                Hit::new(
                    format!("webhook `{name}` intercepts evictions, and is simulated as admitting all of them"),
                    "if it denies some, describe that in its `evictions` table; see `rollproof guide profiles`",
                )
            }),
        }
    };
    index.scenario.spec.webhooks.entries().filter_map(found).collect_vec()
}

fn switchover_details(index: &ScenarioIndex<'_>, app: AppId) -> Option<String> {
    let text = "If the operator moves the leader off a cordoned node, state `replication.switchover = \"on-cordon\"`.";
    (index.app(app).replicas > 1).then(|| text.to_owned())
}

fn denial_details(index: &ScenarioIndex<'_>, app: AppId) -> Option<String> {
    let scenario = index.scenario;
    let hooks = scenario.spec.operators.eviction_hooks.iter();
    let own = hooks.filter(|hook| scenario.spec.webhooks[hook.webhook].app == app).flat_map(|hook| &hook.workloads);
    let names = own.map(|app| scenario.workload_object_name(*app).qualified()).collect_vec();
    Some(format!("It denies evictions of {}.", abbreviated_list(&names, 3, "more workload")))
}

fn describe_unready_member(index: &ScenarioIndex<'_>, app: AppId) -> Option<String> {
    let layout = &index.scenario.spec.layout;
    let node = layout.unready_pod(app)?.node;
    let mut groups = index.scenario.spec.pools.ids().map(Some).chain([None]);
    let listed = groups.find_map(|pool| layout.initial_node_by_id(pool, node?));
    let member = listed.map_or_else(|| "One member".to_owned(), |node| format!("The member on node {}", node.name));
    Some(format!("{member} is not Ready before the upgrade."))
}
