//! Requests under way: each in its place from the moment it is sent until etcd has done with it.

use std::collections::BTreeMap;

use super::admission::Failed;
use crate::world::ids::{ClientId, MasterId, RequestId};
use crate::world::messages::effects::Reply;
use crate::world::store::Change;

/// A request under way.
#[derive(Clone, Debug, PartialEq)]
pub struct Pending {
    /// Who asked.
    pub client: ClientId,
    /// The server that it went to.
    pub server: MasterId,
    /// What it asks.
    pub change: Change,
    /// Who wants to know how it went; `Reply::Never` once that is answered.
    pub reply: Reply,
    /// Whether a server has taken it up (and so counts it among its requests in flight).
    pub taken: bool,
    /// Whether it has waited its turn at a server that is overloaded.
    pub queued: bool,
    /// Whether etcd has it: it must stay until etcd says how it ended, even if nobody waits any more.
    pub proposed: bool,
    /// Whether admission webhooks are being asked about it.
    pub admitting: bool,
    /// Which of them have failed.
    pub failed: Vec<Failed>,
}

/// All requests under way. Ids are never used twice: an event of a request that is done finds nothing.
///
/// A request that failed for its client stays until etcd has committed it, which for a few never happens.
#[derive(Clone, Debug, Default)]
pub struct Requests {
    next: u32,
    /// The last ones, each at the place of its number: most are done before that is needed again.
    recent: [Option<(u32, Pending)>; RECENT],
    older: BTreeMap<u32, Pending>,
}

/// More than the drain of one node has under way.
const RECENT: usize = 32;

impl Requests {
    /// Adds a request.
    #[inline]
    pub fn add(&mut self, pending: Pending) -> RequestId {
        let id = self.next;
        self.next += 1;
        if let Some((other, pending)) = self.recent[id as usize % RECENT].replace((id, pending)) {
            self.older.insert(other, pending);
        }
        RequestId(id)
    }
    /// A request, unless it is done.
    #[inline]
    pub fn get_mut(&mut self, id: RequestId) -> Option<&mut Pending> {
        match &mut self.recent[id.0 as usize % RECENT] {
            Some((recent, pending)) if *recent == id.0 => Some(pending),
            Some(_) | None => self.older.get_mut(&id.0),
        }
    }
    /// Ends a request.
    #[inline]
    pub fn remove(&mut self, id: RequestId) -> Option<Pending> {
        match self.recent[id.0 as usize % RECENT].take_if(|(recent, _)| *recent == id.0) {
            Some((_, pending)) => Some(pending),
            None => self.older.remove(&id.0),
        }
    }
    /// Requests under way that match, in order.
    pub fn matching(&self, wanted: impl Fn(&Pending) -> bool) -> Vec<RequestId> {
        let all = self.older.iter().chain(self.recent.iter().flatten().map(|(id, pending)| (id, pending)));
        let mut found: Vec<RequestId> = all.filter(|(_, item)| wanted(item)).map(|(id, _)| RequestId(*id)).collect();
        found.sort_unstable();
        found
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::world::ids::PodId;

    #[test]
    fn a_request_that_is_done_is_never_found_again() {
        let mut requests = Requests::default();
        let pending = Pending {
            client: ClientId(0),
            server: MasterId(0),
            change: Change::RemovePod { pod: PodId(0) },
            reply: Reply::Never,
            taken: false,
            queued: false,
            proposed: false,
            admitting: false,
            failed: Vec::new(),
        };
        let first = requests.add(pending.clone());
        assert!(requests.remove(first).is_some());
        let second = requests.add(pending.clone());
        let later: Vec<RequestId> = (0..2 * RECENT).map(|_| requests.add(pending.clone())).collect();
        assert_eq!(requests.matching(|_| true), [vec![second], later].concat());
        assert_ne!(first, second);
        assert!(requests.get_mut(first).is_none());
        assert!(requests.get_mut(second).is_some());
    }
}
