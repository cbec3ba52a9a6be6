//! Evaluates a scenario's `[rollback]`.

use super::result::outcome::{LIMIT, Reason, Requests, Upgrade};
use super::result::rollback::RollbackFigures;
use super::simulation::Simulation;
use crate::scenario::Scenario;

pub(super) fn figures(run: &Simulation, upgrade: &Upgrade, requests: &Requests) -> Option<RollbackFigures> {
    let start = run.actors.rollback?;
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
            run.actors.rollback.filter(|start| start.new_nodes == 0)?;
            "the rollback began before any worker had the new image, so nothing was tested; raise `rollback.at`"
                .to_owned()
        }
    };
    Some(Reason { law: LIMIT.to_owned(), at_s: run.world.now().secs_f64(), message, cause: Vec::new() })
}
