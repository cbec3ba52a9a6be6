//! The table of a client group's individually simulated requests. Events refer to a request by its slot in the table.

use super::client::ClientLocation;
use super::connect_outcomes::ConnectionPath;
use crate::base::Time;
use crate::engine::Timer;
use crate::world::ids::{NodeId, PodId};
use crate::world::tables::targets::LbTarget;

/// A client group's individually simulated requests that are in flight or waiting for a retry.
#[derive(Clone, Debug, Default)]
pub(super) struct SingleRequests {
    slots: Vec<RequestSlot>,
    free_slots: Vec<u32>,
    /// Total requests sent. Also used as the key of each request's random samples.
    pub(super) sent: u64,
    pub(super) sent_since_rate_change: u64,
    /// Total request retries so far, which count against the retry budget.
    pub(super) retried: u64,
    pub(super) arrival_timer: Timer,
    pub(super) arrival_scheduled: bool,
}

#[derive(Clone, Copy, Debug)]
struct RequestSlot {
    generation: u32,
    request: Option<SingleRequest>,
}

/// One individually simulated request.
#[derive(Clone, Copy, Debug)]
pub(super) struct SingleRequest {
    pub(super) sequence_number: u64,
    pub(super) location: ClientLocation,
    pub(super) started_at: Time,
    pub(super) retries_left: u32,
    pub(super) state: SingleRequestState,
    /// The proxying pod (such as an ingress controller) that the request passes through.
    pub(super) proxy_pod: Option<PodId>,
    /// The node whose kube-proxy rules selected the pod.
    pub(super) routing_node: Option<NodeId>,
    /// The connection that the request holds until it completes. Set only for unbounded connection pools.
    pub(super) path: Option<ConnectionPath>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SingleRequestState {
    Processing(PodId),
    Queued(PodId),
    /// The request's new connection is black-holed. It waits until another connection becomes idle or it times out.
    Connecting(Option<PodId>),
    /// The last attempt failed, and the request is waiting for its retry.
    Failed,
}

impl SingleRequest {
    pub(super) fn goes_through_lb_target(&self, target: LbTarget) -> bool {
        let (SingleRequestState::Processing(pod) | SingleRequestState::Queued(pod)) = self.state else { return false };
        ConnectionPath { via: self.routing_node, pod: self.proxy_pod.unwrap_or(pod) }.goes_through_lb_target(target)
    }
}

impl SingleRequests {
    pub(super) fn insert(&mut self, request: SingleRequest) -> (u32, u32) {
        let place = self.free_slots.pop().unwrap_or_else(|| {
            self.slots.push(RequestSlot { generation: 0, request: None });
            self.slots.len() as u32 - 1
        });
        let slab = &mut self.slots[place as usize];
        slab.generation = slab.generation.wrapping_add(1);
        slab.request = Some(request);
        (place, slab.generation)
    }
    pub(super) fn get(&self, slot_index: u32, generation: u32) -> Option<SingleRequest> {
        self.slots.get(slot_index as usize).filter(|slab| slab.generation == generation).and_then(|slab| slab.request)
    }
    pub(super) fn take(&mut self, slot_index: u32, generation: u32) -> Option<SingleRequest> {
        self.get(slot_index, generation).inspect(|_| self.remove(slot_index))
    }
    pub(super) fn update(&mut self, slot_index: u32, request: SingleRequest) {
        self.slots[slot_index as usize].request = Some(request);
    }
    fn remove(&mut self, slot_index: u32) {
        let slab = &mut self.slots[slot_index as usize];
        slab.request = None;
        slab.generation = slab.generation.wrapping_add(1);
        self.free_slots.push(slot_index);
    }
    pub(super) fn take_where(&mut self, predicate: impl Fn(&SingleRequest) -> bool) -> Vec<SingleRequest> {
        let of = |slab: &RequestSlot| slab.request.filter(|call| predicate(call));
        let found: Vec<(u32, SingleRequest)> =
            self.slots.iter().enumerate().filter_map(|(place, slab)| Some((place as u32, of(slab)?))).collect();
        found.iter().for_each(|(place, _)| self.remove(*place));
        found.into_iter().map(|(_, call)| call).collect()
    }
    pub(super) fn any_in_flight_at_pod(&self, pod: PodId) -> bool {
        let at = |call: &SingleRequest| match call.state {
            SingleRequestState::Processing(on) | SingleRequestState::Queued(on) => {
                on == pod || call.proxy_pod == Some(pod)
            }
            SingleRequestState::Connecting(on) => on == Some(pod) || call.proxy_pod == Some(pod),
            SingleRequestState::Failed => false,
        };
        self.slots.iter().any(|slab| slab.request.as_ref().is_some_and(at))
    }
    /// Whether any of the client's requests holds a pooled connection.
    pub(super) fn holds_connection(&self, location: ClientLocation) -> bool {
        let holds = |call: &SingleRequest| {
            call.location == location && call.path.is_some() && call.state != SingleRequestState::Failed
        };
        self.slots.iter().any(|slab| slab.request.as_ref().is_some_and(holds))
    }
    pub(super) fn take_oldest_connecting(&mut self, location: ClientLocation) -> Option<SingleRequest> {
        let opening = |slab: &RequestSlot| {
            slab.request.filter(|it| it.location == location && matches!(it.state, SingleRequestState::Connecting(_)))
        };
        let found = self.slots.iter().enumerate().filter_map(|(place, slab)| Some((opening(slab)?, place as u32)));
        let (call, place) = found.min_by_key(|(call, _)| call.sequence_number)?;
        self.remove(place);
        Some(call)
    }
    /// Drops all of the client's requests and returns how many there were.
    pub(super) fn drop_requests_of_client(&mut self, location: ClientLocation) -> u64 {
        self.take_where(|call| call.location == location).len() as u64
    }
}
