//! Storage for all pod workers.
//!
//! Most workers are idle ("resting"): the pod is running and Ready, and the API server has that status. These are
//! stored in a compact form, but only if the full worker can be rebuilt from it without loss.

use super::probes::Probe;
use super::worker::Worker;
use crate::base::{IdSet, IdVec, Pool, Span, Time};
use crate::world::ids::{NodeId, PodId};
use crate::world::spec::AppSpec;

/// The pod workers of all nodes, indexed by pod.
#[derive(Clone, Debug, Default)]
pub(super) struct Workers {
    /// Encoded storage location of each pod's worker; see [`Place`].
    places: IdVec<PodId, u32>,
    busy: Pool<Worker>,
    resting: Pool<Resting>,
    /// Pods whose worker is idle and stored compactly. Kept as a set because a relist checks this for every pod on a
    /// node.
    at_rest: IdSet<PodId>,
    /// Disables compaction of idle workers. Tests use this to check that compaction does not change results.
    restless: bool,
}

/// Where a pod's worker is stored: nowhere, or at an index in the `busy` or `resting` pool.
#[derive(Clone, Copy, Debug)]
enum Place {
    Nowhere,
    Busy(u32),
    Resting(u32),
}

/// Value in `Workers::places` for a pod that has no worker.
const NOWHERE: u32 = u32::MAX;
/// Bit in a `Workers::places` entry that marks an index into the `resting` pool.
const RESTS: u32 = 1 << 31;

/// Compact form (16 bytes) of an idle pod worker.
#[derive(Clone, Copy, Debug)]
struct Resting {
    added: Time,
    node: NodeId,
    generation: u16,
    probe_generation: u16,
}

impl Workers {
    /// Returns a copy of the pod's worker. Always inlined, because most callers need only one or two fields.
    #[inline(always)]
    pub(super) fn get(&self, pod: PodId) -> Option<Worker> {
        match self.place(pod) {
            Place::Nowhere => None,
            Place::Busy(place) => Some(self.busy[place].clone()),
            Place::Resting(place) => Some(self.resting[place].worker()),
        }
    }

    pub(super) fn has(&self, pod: PodId) -> bool {
        !matches!(self.place(pod), Place::Nowhere)
    }

    /// Whether the pod's worker is idle and stored in compact form.
    pub(super) fn rests(&self, pod: PodId) -> bool {
        self.at_rest.contains(pod)
    }

    /// Returns the pod's worker for modification, expanding it from the compact form if necessary.
    #[inline]
    pub(super) fn get_mut(&mut self, pod: PodId) -> Option<&mut Worker> {
        let place = match self.place(pod) {
            Place::Nowhere => return None,
            Place::Busy(place) => place,
            Place::Resting(place) => self.rouse(pod, place),
        };
        Some(&mut self.busy[place])
    }

    /// Expands the compact worker at `place` into a full one, and returns its index in the `busy` pool.
    #[inline(never)]
    fn rouse(&mut self, pod: PodId, place: u32) -> u32 {
        self.resting.free(place);
        self.at_rest.set(pod, false);
        self.places[pod] = self.busy.put(self.resting[place].worker());
        self.places[pod]
    }

    /// Adds the worker of a pod that has none.
    pub(super) fn insert(&mut self, pod: PodId, worker: Worker) {
        debug_assert!(!self.has(pod), "the simulated kubelet started a second pod worker for the same pod");
        *self.places.entry(pod, NOWHERE) = self.busy.put(worker);
    }

    /// Removes the pod's worker, if it has one.
    pub(super) fn remove(&mut self, pod: PodId) {
        match self.place(pod) {
            Place::Nowhere => return,
            Place::Busy(place) => self.busy.free(place),
            Place::Resting(place) => self.resting.free(place),
        }
        self.places[pod] = NOWHERE;
        self.at_rest.set(pod, false);
    }

    /// Stores the pod's worker in compact form if it is idle and no information would be lost. `app` is the pod's
    /// workload.
    pub(super) fn rest(&mut self, pod: PodId, app: &AppSpec, now: Time) {
        let Place::Busy(place) = self.place(pod) else { return };
        if self.restless {
            return;
        }
        if let Some(resting) = Resting::of(&self.busy[place], app, now) {
            self.busy.free(place);
            self.places[pod] = RESTS | self.resting.put(resting);
            self.at_rest.set(pod, true);
        }
    }

    /// Expands all compact workers and disables further compaction.
    #[cfg(test)]
    pub(super) fn wake(&mut self) {
        self.restless = true;
        self.places.ids().for_each(|pod| _ = self.get_mut(pod));
    }

    #[inline(always)]
    fn place(&self, pod: PodId) -> Place {
        match self.places.get(pod).copied().unwrap_or(NOWHERE) {
            NOWHERE => Place::Nowhere,
            place if place & RESTS == 0 => Place::Busy(place),
            place => Place::Resting(place & !RESTS),
        }
    }
}

impl Resting {
    /// Returns the compact form of `worker`, or `None` if that would lose relevant state.
    fn of(worker: &Worker, app: &AppSpec, now: Time) -> Option<Resting> {
        let mut calm = worker.clone();
        calm.forget_stops();
        // The container's start time only matters until the initial delays of its probes have passed.
        let delays = [app.startup, app.readiness, app.liveness].into_iter().flatten().map(|probe| probe.initial_delay);
        if worker.started + delays.max().unwrap_or(Span::ZERO) <= now {
            calm.started = Time::ZERO;
        }
        calm.readiness = settled(worker.readiness, app.readiness.map(|probe| probe.successes), now);
        // The number of past liveness successes has no effect on when the probe reaches its failure threshold.
        calm.liveness = settled(worker.liveness, app.liveness.map(|_| 0), now);
        let resting = Resting {
            added: worker.added,
            node: worker.node,
            generation: u16::try_from(worker.generation).ok()?,
            probe_generation: u16::try_from(worker.probe_generation).ok()?,
        };
        (resting.worker() == calm).then_some(resting)
    }

    #[inline(always)]
    fn worker(self) -> Worker {
        Worker {
            added: self.added,
            generation: u32::from(self.generation),
            probe_generation: u32::from(self.probe_generation),
            ..Worker::long_running(self.node)
        }
    }
}

/// Normalizes a probe to `Probe::succeeding()` if it has reached its success threshold or if the workload has no such
/// probe (`successes` is `None`). In both cases the exact count no longer matters.
fn settled(probe: Probe, successes: Option<u32>, now: Time) -> Probe {
    match successes {
        Some(successes) if !probe.is_settled(successes, now) => probe,
        Some(_) | None => Probe::succeeding(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::world::testkit::small_spec;

    const POD: PodId = PodId(3);

    #[test]
    fn a_worker_that_rests_is_small() {
        assert_eq!(size_of::<Resting>(), 16);
    }

    #[test]
    fn a_worker_that_rests_is_the_same_when_it_is_needed() {
        let spec = small_spec();
        let (app, now) = (&spec.apps[crate::world::ids::AppId(0)], Time::ZERO + Span::secs(9));
        let mut workers = Workers::default();
        let worker = Worker { added: now, generation: 7, ..Worker::long_running(NodeId(5)) };
        workers.insert(POD, Worker { started: now, ..worker.clone() });
        let before = Some(worker);
        workers.rest(POD, app, now);
        assert!(workers.get(POD) == before && workers.get(PodId(0)).is_none());
        assert_eq!((workers.busy.len(), workers.resting.len()), (1, 1));
        if let Some(worker) = workers.get_mut(POD) {
            worker.restarts = 1;
        }
        workers.rest(POD, app, now);
        assert_eq!(workers.get(POD).map(|worker| worker.restarts), Some(1), "what is not kept does not rest");
        workers.remove(POD);
        assert!(workers.get(POD).is_none());
    }

    #[test]
    fn a_worker_whose_pod_the_api_does_not_know_to_be_ready_does_not_rest() {
        let spec = small_spec();
        let app = &spec.apps[crate::world::ids::AppId(0)];
        let mut workers = Workers::default();
        workers.insert(POD, Worker { echoed: false, ..Worker::long_running(NodeId(5)) });
        workers.rest(POD, app, Time::ZERO);
        assert!(workers.resting.is_empty());
    }
}
