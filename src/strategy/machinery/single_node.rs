//! Applies the steps of one `kubeadm upgrade` command to one node, outside an upgrade plan.

use std::collections::VecDeque;

use std::sync::Arc;

use super::arrival::UpgradeGroup;
use super::node_context::NodeGroupUpgradeContext;
use super::node_upgrade::NodeUpgrade;
use super::options::ToolOptions;
use super::plan::{Groups, Stage, Step};
use crate::base::Time;
use crate::strategy::actor::turn::ActorTurn;
use crate::world::ids::NodeId;

/// Runs a list of upgrade steps on one node, and stops at the first error.
#[derive(Clone, Debug)]
pub(in crate::strategy) struct SingleNodeStepRunner {
    stage: Arc<Stage>,
    upgrade: NodeUpgrade,
}

impl SingleNodeStepRunner {
    pub(in crate::strategy) fn new(node: NodeId, steps: Vec<Step>, now: Time) -> Self {
        Self { stage: Arc::new(Stage::of("", Groups::Everything, steps)), upgrade: NodeUpgrade::new(node, now) }
    }

    /// Advances the node's upgrade steps. Returns their result, or registers the wake-up conditions and returns `None`.
    pub(in crate::strategy) fn advance_to_result(
        &mut self,
        turn: &mut ActorTurn<'_, '_>,
    ) -> Option<Result<(), String>> {
        let stage = &*self.stage;
        let pool = turn.seen.instance(self.upgrade.original_node()).pool;
        let mut context = NodeGroupUpgradeContext {
            group: pool.map_or(UpgradeGroup::Masters, UpgradeGroup::Workers),
            stage,
            options: &ToolOptions { runs_kubeadm: true, ..ToolOptions::DEFAULT },
            group_drain_timeout_start: None,
            on_error: &stage.on_error,
            claimed_slots: &mut Vec::new(),
            surge_nodes: &[],
            surged_zones: Vec::new(),
            group_size: 1,
            is_quorum_guard_held: false,
            leftover_surge_nodes: &mut Vec::new(),
            pending_nodes: &VecDeque::new(),
            lockstep_step_index: None,
        };
        self.upgrade.run_steps_until_blocked(&stage.steps, &mut context, turn);
        self.upgrade.register_wakeups(&stage.steps, &context, turn);
        self.upgrade.result().map(|result| result.clone().map_err(|failure| failure.message))
    }
}
