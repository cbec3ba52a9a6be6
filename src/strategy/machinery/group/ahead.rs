//! Preparation of a node group before its first node is upgraded: tainting or cordoning old nodes, and launching surge
//! nodes.

use super::{GroupRun, State};
use crate::strategy::machinery::arrival::Machine;
use crate::strategy::machinery::condition::not_launched;
use crate::strategy::machinery::gate::GateRun;
use crate::strategy::machinery::plan::*;
use crate::strategy::machinery::surge;
use crate::strategy::machinery::sweep::Sweep;
use crate::strategy::turn::Turn;
use crate::world::ids::NodeId;
use crate::world::messages::command::Command;
use crate::world::messages::fact::StepPhase;

impl GroupRun {
    /// Starts preparing the group once its initial health check has passed.
    pub(super) fn prepare(&mut self, stage: &Stage, turn: &mut Turn<'_, '_>) -> State {
        if stage.marks_first { self.premark(stage, turn) } else { self.surge(stage, turn) }
    }

    /// Returns the next state after the old nodes have been tainted or cordoned.
    pub(super) fn marked(&mut self, stage: &Stage, turn: &mut Turn<'_, '_>) -> State {
        if stage.marks_first { self.surge(stage, turn) } else { State::Rolling }
    }

    /// Returns the next state after the surge nodes are ready.
    fn surged(&mut self, stage: &Stage, turn: &mut Turn<'_, '_>) -> State {
        if stage.marks_first { State::Rolling } else { self.premark(stage, turn) }
    }

    fn surge(&mut self, stage: &Stage, turn: &mut Turn<'_, '_>) -> State {
        let Some(asked) = &stage.surge else { return self.surged(stage, turn) };
        let old = self.selected.len();
        let count = if old == 0 { 0 } else { surge::count(asked.by, self.size, old, self.group.zones(turn.seen)) };
        self.extras = self.left_over.drain(..).map(Machine::Here).collect();
        let missing = count.saturating_sub(self.surplus.max(self.extras.len()));
        self.extras.extend(surge::launch(self.group, missing, &mut self.claimed, turn));
        turn.begin(self.group.unit(), StepPhase::SurgeWait);
        State::Surge(GateRun::begin(&asked.until, turn.now()))
    }

    /// Waits for the surge nodes, or continues with fewer if the cloud provider lacks capacity and the stage allows it.
    pub(super) fn surging(&mut self, mut run: GateRun, stage: &Stage, turn: &mut Turn<'_, '_>) -> Option<State> {
        let gate = &stage.surge.as_ref()?.until;
        let next = match self.runs_short(stage, turn) {
            Some(why) => Some(self.left(Class::Provision, why, stage, turn)),
            None => {
                let result = run.step(gate, self.subject(), turn);
                self.state = State::Surge(run);
                self.checked(result?, gate.class, stage, turn)
            }
        };
        turn.end(self.group.unit(), StepPhase::SurgeWait);
        Some(next.unwrap_or_else(|| self.surged(stage, turn)))
    }

    /// Cancels the surge launches that the cloud provider refused for lack of capacity. Returns an error message if the
    /// group cannot continue without them.
    fn runs_short(&mut self, stage: &Stage, turn: &mut Turn<'_, '_>) -> Option<String> {
        let seen = turn.seen;
        let refused = |machine: &Machine| machine.refused(seen).is_some();
        let decided = |machine: &Machine| refused(machine) || machine.node(seen).is_some();
        let why = self.extras.iter().copied().find(refused).and_then(|machine| not_launched(machine, seen))?;
        let one = match stage.scarce {
            Scarce::Waits => return None,
            Scarce::Fails => false,
            Scarce::OneFrom(version) => self.selected.iter().all(|node| seen.instance(*node).version >= version),
        };
        if !self.extras.iter().all(decided) {
            return None;
        }
        let mut there: Vec<NodeId> = self.extras.iter().filter_map(|machine| machine.node(seen)).collect();
        for launch in self.extras.iter().filter_map(|machine| machine.refused(seen)) {
            if let Some(pool) = launch.pool {
                turn.give(Command::Forgo { pool, slot: launch.slot });
            }
        }
        let stay = there.len().min(usize::from(one));
        for node in there.split_off(stay) {
            turn.give(Command::Retire(node));
        }
        self.is_short = true;
        self.extras = there.into_iter().map(Machine::Here).collect();
        if self.extras.is_empty() {
            return Some(why);
        }
        turn.remark(format!("{why}; continuing with a single surge node"));
        None
    }

    fn premark(&mut self, stage: &Stage, turn: &mut Turn<'_, '_>) -> State {
        let nodes = self.selected.as_slice();
        let sweep = match stage.premark {
            Premark::None => return self.marked(stage, turn),
            Premark::SoftTaint => Sweep::each(nodes, Command::TaintForUpdate, turn),
            Premark::Cordon => Sweep::each(nodes, Command::Cordon, turn),
            Premark::CordonAndExclude => {
                let both = |node: &NodeId| [Command::Cordon(*node), Command::ExcludeFromBalancers(*node)];
                Sweep::of(nodes.iter().flat_map(both).collect(), turn)
            }
        };
        turn.begin(self.group.unit(), StepPhase::Premarked);
        State::Premark(sweep)
    }
}
