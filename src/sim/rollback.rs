//! Evaluates a scenario's `[rollback]`.

use super::actors::RollbackStart;
use super::result::outcome::{LIMIT, Reason, Requests, Upgrade};
use super::result::rollback::RollbackFigures;
use super::simulation::Simulation;
use crate::scenario::Scenario;
use crate::strategy::cutover;

fn start(run: &Simulation) -> Option<RollbackStart> {
    let mut start = run.actors.rollback?;
    if let Some(losses) = &run.cutover {
        let has_traffic = !losses.cutover.shifts.is_empty();
        start.new_nodes = if has_traffic { cutover::node_count(run.world.spec()) } else { 0 };
        start.lost_requests += losses.lost_before_rollback();
    }
    Some(start)
}

pub(super) fn figures(run: &Simulation, upgrade: &Upgrade, requests: &Requests) -> Option<RollbackFigures> {
    let start = start(run)?;
    Some(RollbackFigures {
        at_s: start.at.secs_f64(),
        seconds: upgrade.rollback_s,
        nodes: start.new_nodes,
        lost: requests.lost.saturating_sub(start.lost_requests),
    })
}

/// Why the run has not tested the rollback that the scenario asks for.
pub(super) fn open_question(scenario: &Scenario, run: &Simulation) -> Option<Reason> {
    let message = match scenario.rollback_obstacle() {
        Some(obstacle) => format!("the rollback was not simulated: {obstacle}"),
        None => {
            start(run).filter(|start| start.new_nodes == 0)?;
            let event = if run.cutover.is_some() { "traffic was shifted" } else { "worker had the new image" };
            format!("the rollback began before any {event}, so nothing was tested; raise `rollback.at`")
        }
    };
    Some(Reason { law: LIMIT.to_owned(), at_s: run.world.now().secs_f64(), message, cause: Vec::new() })
}
