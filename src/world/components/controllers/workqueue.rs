//! Queues of objects to reconcile: each object once, none while its writes are under way, failures with back-off.

use super::desk::Desk;
use super::workers::{Controller, Workers};
use super::{ControllersEvent, Key};
use crate::base::{Id, IdVec, Name, Span, Time};
use crate::world::behaviour::Behaviour;
use crate::world::ids::{AppId, BudgetId};
use crate::world::messages::effects::Ctx;
use crate::world::messages::event::Event;
use crate::world::purpose::Purpose;
use crate::world::spec::Spec;

/// First delay of an object whose writes failed; doubled each time.
/// Source: client-go `util/workqueue/default_rate_limiters.go`.
const RETRY_FIRST: Span = Span::millis(5);
/// The same of a Service's slices. Source: `pkg/controller/endpointslice/endpointslice_controller.go` defaultSyncBackOff.
const SLICES_RETRY_FIRST: Span = Span::secs(1);
/// Longest such delay. Source: as above.
const RETRY_MAX: Span = Span::secs(1000);

/// One object's place in its queue.
#[derive(Clone, Copy, Debug)]
struct Slot {
    /// When it is reconciled; `Time::NEVER` when not queued. An event of another moment is out of date.
    due: Time,
    /// Waits out a back-off.
    backing_off: bool,
    turn: Turn,
    /// Writes without an answer yet.
    busy: u32,
    /// Something was heard meanwhile.
    dirty: bool,
    /// One of the writes failed.
    failed: bool,
    failures: u32,
}

impl Slot {
    fn is_queued(&self) -> bool {
        self.turn == Turn::InLine || self.due != Time::NEVER && !self.backing_off
    }
}

/// How an object stands with the workers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Turn {
    /// It needs none yet.
    NotYet,
    /// It waits for one, who will see all that is heard until then.
    InLine,
    /// One of this controller's holds it.
    Held(Controller),
}

const IDLE: Slot = Slot {
    due: Time::NEVER,
    backing_off: false,
    turn: Turn::NotYet,
    busy: 0,
    dirty: false,
    failed: false,
    failures: 0,
};

/// How an object's writes went, all of them answered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Settled {
    /// At least one failed.
    pub(super) failed: bool,
    /// Something was heard meanwhile.
    pub(super) dirty: bool,
}

/// The queues of all controllers of one process.
#[derive(Clone, Debug)]
pub(super) struct Workqueue {
    slots: [Vec<Slot>; 5],
    workers: Workers,
    apps: IdVec<AppId, Name>,
    budgets: IdVec<BudgetId, Name>,
}

impl Workqueue {
    /// Empty queues.
    pub(super) fn new(spec: &Spec) -> Workqueue {
        Workqueue {
            slots: std::array::from_fn(|_| Vec::new()),
            workers: Workers::default(),
            apps: spec.apps.iter().map(|app| Name::new(&app.name)).collect(),
            budgets: spec.budgets.iter().map(|budget| Name::new(&budget.name)).collect(),
        }
    }

    /// Queues an object; it is reconciled after the controller's processing time.
    pub(super) fn add(&mut self, key: Key, desk: &Desk<'_>, ctx: &mut Ctx<'_>) {
        let slot = self.slot(key);
        if slot.busy > 0 {
            slot.dirty = true;
        } else if !slot.is_queued() {
            let name = self.name(key, desk, ctx);
            let mut draw = ctx.draw(Purpose::Reconcile, name, desk.cursor.0);
            let due = ctx.now + ctx.spec.timings.reconcile.sample(&mut draw);
            self.put(key, due, false, desk, ctx);
        }
    }
    /// Whether adding this object would change nothing.
    pub(super) fn has(&mut self, key: Key) -> bool {
        let slot = self.slot(key);
        if slot.busy > 0 { slot.dirty } else { slot.is_queued() }
    }
    /// Whether this object is due now, and a worker takes it up. If none is free, [`Workqueue::next`] will bring it.
    pub(super) fn take(&mut self, key: Key, ctx: &Ctx<'_>) -> bool {
        let slot = self.slot(key);
        if slot.due != ctx.now {
            return false;
        }
        slot.due = Time::NEVER;
        // A rollout's deadline writes out of turn.
        if slot.busy > 0 || slot.turn == Turn::InLine {
            slot.dirty |= slot.busy > 0;
            return false;
        }
        let controller = Controller::of(key, ctx);
        let is_taken = self.workers.take_up(controller, key);
        self.slot(key).turn = if is_taken { Turn::Held(controller) } else { Turn::InLine };
        is_taken
    }
    /// The worker of this object lets go of it, unless it waits for answers: what it takes up next.
    pub(super) fn next(&mut self, after: Key) -> Option<Key> {
        let slot = self.slot(after);
        let (Turn::Held(controller), 0) = (slot.turn, slot.busy) else { return None };
        slot.turn = Turn::NotYet;
        let next = self.workers.go_on(controller)?;
        self.slot(next).turn = Turn::Held(controller);
        Some(next)
    }
    /// A write for this object is on its way.
    pub(super) fn sent(&mut self, key: Key) {
        self.slot(key).busy += 1;
    }
    /// A write for this object was answered; the last answer tells how they all went.
    pub(super) fn answered(&mut self, key: Key, done: bool) -> Option<Settled> {
        let slot = self.slot(key);
        slot.failed |= !done;
        slot.busy = slot.busy.checked_sub(1)?;
        if slot.busy > 0 {
            return None;
        }
        let settled = Settled { failed: slot.failed, dirty: slot.dirty };
        (slot.failed, slot.dirty) = (false, false);
        Some(settled)
    }
    /// After all answers: again with back-off, again at once, or done.
    pub(super) fn settle(&mut self, key: Key, settled: Settled, desk: &Desk<'_>, ctx: &mut Ctx<'_>) {
        if settled.failed {
            self.retry(key, desk, ctx);
        } else {
            self.slot(key).failures = 0;
            if settled.dirty {
                self.add(key, desk, ctx);
            }
        }
    }

    fn retry(&mut self, key: Key, desk: &Desk<'_>, ctx: &mut Ctx<'_>) {
        let of_slices = matches!(key, Key::Endpoints(_)) && Behaviour::of(desk.version).slices_wait_for_their_echo;
        let first = if of_slices { SLICES_RETRY_FIRST } else { RETRY_FIRST };
        let slot = self.slot(key);
        let delay = (first * (1 << slot.failures.min(20))).min(RETRY_MAX);
        slot.failures += 1;
        self.put(key, ctx.now + delay, true, desk, ctx);
    }
    fn put(&mut self, key: Key, due: Time, backing_off: bool, desk: &Desk<'_>, ctx: &mut Ctx<'_>) {
        let slot = self.slot(key);
        if due < slot.due {
            (slot.due, slot.backing_off) = (due, backing_off);
            ctx.at(due, Event::Controllers(ControllersEvent::Reconcile { master: desk.master, key }));
        }
    }
    fn slot(&mut self, key: Key) -> &mut Slot {
        let (queue, index) = match key {
            Key::Deployment(app) => (0, app.index()),
            Key::Endpoints(app) => (1, app.index()),
            Key::Set(set) => (2, set.index()),
            Key::Budget(budget) => (3, budget.index()),
            Key::Taints(node) => (4, node.index()),
        };
        let slots = &mut self.slots[queue];
        if slots.len() <= index {
            slots.resize(index + 1, IDLE);
        }
        &mut slots[index]
    }
    fn name(&self, key: Key, desk: &Desk<'_>, ctx: &Ctx<'_>) -> Name {
        match key {
            Key::Deployment(app) => self.apps[app].part(1),
            Key::Endpoints(app) => self.apps[app].part(2),
            Key::Set(set) => {
                let set = ctx.store.sets().now(set);
                self.apps[set.app].part(3).part(u64::from(set.template))
            }
            Key::Budget(budget) => self.budgets[budget],
            Key::Taints(node) => desk.machines[node].name,
        }
    }
}
