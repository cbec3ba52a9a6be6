//! Controller work queues. An object is queued at most once, is not reconciled while its writes are in flight, and is
//! retried with backoff after a failure.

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

/// Initial retry delay for an object whose writes failed. It doubles after each failure.
/// Source: client-go `util/workqueue/default_rate_limiters.go`.
const RETRY_FIRST: Span = Span::millis(5);
/// Initial retry delay of the EndpointSlice controller.
/// Source: `pkg/controller/endpointslice/endpointslice_controller.go` defaultSyncBackOff.
const SLICES_RETRY_FIRST: Span = Span::secs(1);
/// Maximum retry delay for an object whose writes failed.
/// Source: client-go `util/workqueue/default_rate_limiters.go`.
const RETRY_MAX: Span = Span::secs(1000);

/// The work queue state of one object.
#[derive(Clone, Copy, Debug)]
struct Slot {
    /// When the object is reconciled, or `Time::NEVER` if it is not scheduled. `Reconcile` events at other times are
    /// stale.
    due: Time,
    /// Whether `due` is the end of a retry backoff.
    backing_off: bool,
    turn: Turn,
    /// Number of writes for this object that have not been answered yet.
    busy: u32,
    /// Whether the object was queued again while its writes were in flight.
    dirty: bool,
    /// Whether any write of the current sync failed.
    failed: bool,
    failures: u32,
}

impl Slot {
    fn is_queued(&self) -> bool {
        self.turn == Turn::InLine || self.due != Time::NEVER && !self.backing_off
    }
}

/// Whether an object is waiting for, or held by, a controller worker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Turn {
    /// The object is neither waiting for a worker nor being reconciled.
    NotYet,
    /// The object is waiting for a free worker, which will see all changes observed until then.
    InLine,
    /// A worker of this controller is reconciling the object.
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

/// The outcome of a sync once all of its writes have been answered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Settled {
    /// Whether at least one write failed.
    pub(super) failed: bool,
    /// Whether the object changed while the writes were in flight, so that it needs another sync.
    pub(super) dirty: bool,
}

/// The work queues of all controllers in one controller manager process.
#[derive(Clone, Debug)]
pub(super) struct Workqueue {
    slots: [Vec<Slot>; 5],
    workers: Workers,
    apps: IdVec<AppId, Name>,
    budgets: IdVec<BudgetId, Name>,
}

impl Workqueue {
    pub(super) fn new(spec: &Spec) -> Workqueue {
        Workqueue {
            slots: std::array::from_fn(|_| Vec::new()),
            workers: Workers::default(),
            apps: spec.apps.iter().map(|app| Name::new(&app.name)).collect(),
            budgets: spec.budgets.iter().map(|budget| Name::new(&budget.name)).collect(),
        }
    }

    /// Queues an object to be reconciled after a sampled processing delay, or marks it dirty if its writes are in
    /// flight.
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
    /// Whether the object is already queued or marked dirty, so that `add` would have no effect.
    pub(super) fn has(&mut self, key: Key) -> bool {
        let slot = self.slot(key);
        if slot.busy > 0 { slot.dirty } else { slot.is_queued() }
    }
    /// Returns true if the object is due now and a worker has taken it. If all workers are busy, the object waits and
    /// is later returned by [`Workqueue::next`].
    pub(super) fn take(&mut self, key: Key, ctx: &Ctx<'_>) -> bool {
        let slot = self.slot(key);
        if slot.due != ctx.now {
            return false;
        }
        slot.due = Time::NEVER;
        // A progress deadline writes without going through the queue, so a write may already be in flight.
        if slot.busy > 0 || slot.turn == Turn::InLine {
            slot.dirty |= slot.busy > 0;
            return false;
        }
        let controller = Controller::of(key, ctx);
        let is_taken = self.workers.take_up(controller, key, &ctx.store.layout().controller_limits);
        self.slot(key).turn = if is_taken { Turn::Held(controller) } else { Turn::InLine };
        is_taken
    }
    /// Releases the worker that holds `after`, unless writes are still in flight, and returns the next key for that
    /// worker.
    pub(super) fn next(&mut self, after: Key) -> Option<Key> {
        let slot = self.slot(after);
        let (Turn::Held(controller), 0) = (slot.turn, slot.busy) else { return None };
        slot.turn = Turn::NotYet;
        let next = self.workers.go_on(controller)?;
        self.slot(next).turn = Turn::Held(controller);
        Some(next)
    }
    /// Records that a write for this object is in flight.
    pub(super) fn sent(&mut self, key: Key) {
        self.slot(key).busy += 1;
    }
    /// Records the response to one write for this object (`done` means success). After the last response, returns the
    /// outcome of the sync.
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
    /// Finishes a sync: retries with backoff if a write failed, or requeues the object if it changed in the meantime.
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
