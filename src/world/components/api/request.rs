//! Requests under way: each in its place from the moment it is sent until etcd has done with it.

use std::collections::{BTreeMap, VecDeque};

use super::admission::Failed;
use crate::base::Pool;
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
    pending: Pool<Option<Pending>>,
    under_way: usize,
    /// Where each request is, from the newest back to the oldest of these that is under way.
    recent: VecDeque<Option<u32>>,
    /// Where those are that have stayed for too long for that.
    older: BTreeMap<u32, u32>,
}

/// For each request under way, so many that are done may lie between them.
const SPARSEST: usize = 32;

impl Requests {
    /// Adds a request.
    #[inline]
    pub fn add(&mut self, pending: Pending) -> RequestId {
        self.recent.push_front(Some(self.pending.put(Some(pending))));
        self.under_way += 1;
        self.next += 1;
        RequestId(self.next - 1)
    }
    /// A request, unless it is done.
    #[inline]
    pub fn get_mut(&mut self, id: RequestId) -> Option<&mut Pending> {
        let place = match self.recent.get(self.age(id)) {
            Some(place) => (*place)?,
            None => *self.older.get(&id.0)?,
        };
        self.pending[place].as_mut()
    }
    /// Ends a request.
    #[inline]
    pub fn remove(&mut self, id: RequestId) -> Option<Pending> {
        let place = match self.recent.get_mut(self.age(id)) {
            Some(place) => place.take()?,
            None => self.older.remove(&id.0)?,
        };
        self.under_way -= 1;
        while self.recent.back() == Some(&None) || self.recent.len() > self.under_way * SPARSEST {
            if let Some(Some(stays)) = self.recent.pop_back() {
                self.older.insert(self.next - 1 - self.recent.len() as u32, stays);
            }
        }
        self.pending.free(place);
        self.pending[place].take()
    }
    /// Requests under way that match, in order.
    pub fn matching(&self, wanted: impl Fn(&Pending) -> bool) -> Vec<RequestId> {
        let recent = (self.next - self.recent.len() as u32..).zip(self.recent.iter().rev());
        let recent = recent.filter_map(|(id, place)| Some((id, (*place)?)));
        let all = self.older.iter().map(|(id, place)| (*id, *place)).chain(recent);
        all.filter(|(_, place)| self.pending[*place].as_ref().is_some_and(&wanted))
            .map(|(id, _)| RequestId(id))
            .collect()
    }
    /// How many have come after this one.
    fn age(&self, id: RequestId) -> usize {
        self.next.wrapping_sub(id.0).wrapping_sub(1) as usize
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
        for _ in 0..2 * SPARSEST {
            let brief = requests.add(pending.clone());
            requests.remove(brief);
        }
        assert!(requests.recent.is_empty(), "one that stays holds no room for those after it");
        let later: Vec<RequestId> = (0..3).map(|_| requests.add(pending.clone())).collect();
        assert_eq!(requests.matching(|_| true), [vec![second], later].concat());
        assert_ne!(first, second);
        assert!(requests.get_mut(first).is_none());
        assert!(requests.get_mut(second).is_some());
    }
}
