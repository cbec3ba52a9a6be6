//! Runs any upgrade tool on a managed control plane: the provider upgrades the control plane, then the tool upgrades
//! the workers.

use crate::base::Span;
use crate::strategy::actor::orders::Orders;
use crate::strategy::actor::sequence::UpgradeToolSequence;
use crate::strategy::actor::wait::Wakeups;
use crate::strategy::actor::{Actor, Window};
use crate::strategy::entry::managed_provider::ManagedProvider;
use crate::strategy::machinery::parts::{managed_control_plane, reverting_control_plane};
use crate::strategy::machinery::plan::{Plan, Stage};
use crate::strategy::machinery::run::PlanExecutor;
use crate::strategy::providers::eks_managed::{CONTROL_PLANE_TIMEOUT, EKS_MANAGED};
use crate::strategy::runbook::run::RunbookRun;
use crate::world::messages::command::CommandResponse;
use crate::world::messages::reported::{Direction, ReportedState};

impl ManagedProvider {
    /// Returns the upgrade plan's stage for the control plane, the same as in the provider's built-in strategies.
    fn control_plane_stage(self) -> Stage {
        match self {
            ManagedProvider::Eks => reverting_control_plane(EKS_MANAGED.entry.defaults().get(CONTROL_PLANE_TIMEOUT)),
            ManagedProvider::Gke | ManagedProvider::Aks | ManagedProvider::Other => managed_control_plane(),
        }
    }
}

/// Wraps an upgrade tool so that it upgrades only worker nodes, not the control plane.
#[derive(Clone, Debug)]
pub(crate) struct WorkerOnlyUpgradeWrapper {
    sequence: UpgradeToolSequence,
    /// The tool that upgrades the workers, held here until the provider has upgraded the control plane.
    pending_worker_upgrade: Option<Box<dyn Actor>>,
}

impl WorkerOnlyUpgradeWrapper {
    /// Wraps the upgrade tool `tool` so that it upgrades only the workers. The control plane keeps its version.
    pub(crate) fn new(tool: Box<dyn Actor>) -> WorkerOnlyUpgradeWrapper {
        WorkerOnlyUpgradeWrapper { sequence: UpgradeToolSequence::new(tool), pending_worker_upgrade: None }
    }

    /// Creates a tool that runs `tool` after the provider has upgraded the control plane. The control-plane upgrade
    /// begins at `start_delay` and respects the maintenance window of `tool`.
    pub(crate) fn after_control_plane(
        provider: ManagedProvider,
        start_delay: Span,
        tool: Box<dyn Actor>,
    ) -> WorkerOnlyUpgradeWrapper {
        let plan =
            Plan { window: tool.maintenance_window(), ..Plan::of(start_delay, vec![provider.control_plane_stage()]) };
        WorkerOnlyUpgradeWrapper {
            sequence: UpgradeToolSequence::new(Box::new(PlanExecutor::new(plan))),
            pending_worker_upgrade: Some(tool),
        }
    }

    fn worker_upgrade_actor(&self) -> &dyn Actor {
        self.pending_worker_upgrade.as_deref().unwrap_or(&*self.sequence.current_tool)
    }
}

impl Actor for WorkerOnlyUpgradeWrapper {
    fn act(&mut self, cluster: &ReportedState<'_>, answers: &[CommandResponse], orders: &mut Orders) -> Wakeups {
        if let Some(tool) = self.pending_worker_upgrade.take_if(|_| matches!(cluster.direction, Direction::Back(_))) {
            self.sequence.switch_to(tool, orders);
        }
        if self.pending_worker_upgrade.is_some() {
            let wait = self.sequence.run_current_actor(cluster, answers, orders);
            let Some(tool) = self.pending_worker_upgrade.take_if(|_| matches!(orders.ended, Some(Ok(())))) else {
                return wait;
            };
            self.sequence.switch_to(tool, orders);
        }
        self.sequence.run_current_actor(&ReportedState { workers_only: true, ..*cluster }, answers, orders)
    }

    fn api_rate(&self) -> (u32, u32) {
        self.worker_upgrade_actor().api_rate()
    }

    fn maintenance_window(&self) -> Option<Window> {
        self.worker_upgrade_actor().maintenance_window()
    }

    fn boxed_clone(&self) -> Box<dyn Actor> {
        Box::new(self.clone())
    }

    fn resumed(&self) -> Option<Box<dyn Actor>> {
        let tool = self.sequence.current_tool.resumed().filter(|_| self.pending_worker_upgrade.is_none())?;
        Some(Box::new(WorkerOnlyUpgradeWrapper::new(tool)))
    }

    fn as_runbook(&self) -> Option<&RunbookRun> {
        self.worker_upgrade_actor().as_runbook()
    }

    fn as_runbook_mut(&mut self) -> Option<&mut RunbookRun> {
        self.pending_worker_upgrade.as_mut().unwrap_or(&mut self.sequence.current_tool).as_runbook_mut()
    }
}
