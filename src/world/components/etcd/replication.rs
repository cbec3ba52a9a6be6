//! Raft log replication and commits. Source: etcd `raft/raft.go`: `bcastAppend`, `maybeCommit`.
//!
//! Each entry's network, fsync and acknowledgement delays are sampled when it is sent, so its commit time is known
//! immediately. A write in steady state therefore costs a single event.

use std::cmp::Reverse;

use super::delays::{CATCH_UP_ENTRIES, CATCH_UP_PER_ENTRY, Disk, Leg, SNAPSHOT};
use super::leading::{Ack, Flow};
use super::log::{Index, Term};
use super::member::Role;
use super::membership::Config;
use super::{Etcd, EtcdEvent};
use crate::base::{Span, Time};
use crate::world::messages::effects::Ctx;

impl Etcd {
    /// Handles the leader's first message to member `to`, which either becomes its follower and starts catching up, or
    /// replies with a newer term.
    pub(super) fn probed(&mut self, from: usize, to: usize, term: Term, ctx: &mut Ctx<'_>) {
        let leader = &self.members[from];
        let probing = leader.leading.as_ref().is_some_and(|leading| leading.streams[to].flow == Flow::Probing);
        if leader.hard.term != term || !probing || !self.connected(from, to) {
            return;
        }
        let mine = self.members[to].hard.term;
        if mine > term {
            let delay = self.settings.wire(ctx, to, from, Leg::Higher, u64::from(mine));
            return self.push(delay, EtcdEvent::Higher { to: from as u8, term: mine }, ctx);
        }
        let me = &mut self.members[to];
        if term > mine || me.role != Role::Follower || me.lead != Some(from as u8) {
            self.become_follower(to, term, Some(from), ctx);
        } else {
            me.hear(ctx.now);
        }
        let answer = self.settings.wire(ctx, to, from, Leg::BeatAck, (u64::from(term) << 32) + u64::from(mine));
        let wait = self.catch_up(from, to, ctx);
        if let Some(leading) = &mut self.members[from].leading {
            leading.streams[to].flow = Flow::Joining;
            leading.streams[to].accepted = ctx.now;
            leading.streams[to].active = ctx.now + answer;
        }
        self.arm(to, ctx);
        self.push(wait, EtcdEvent::Joined { from: from as u8, to: to as u8, term }, ctx);
        self.place_blocked(to, ctx);
    }

    /// Returns how long follower `to` takes to catch up with the leader's log: zero if it is up to date, otherwise one
    /// round trip to find where the logs diverge, plus the transfer of the missing entries or a snapshot.
    fn catch_up(&self, leader: usize, to: usize, ctx: &Ctx<'_>) -> Span {
        let (mine, theirs) = (&self.members[leader], &self.members[to]);
        let first = mine.leading.as_ref().map_or(0, |leading| leading.first);
        let same = mine.log.common(&theirs.log);
        let behind = mine.log.last().saturating_sub(same);
        if same + 1 >= first && behind <= 1 {
            return Span::ZERO;
        }
        let key = mine.log.last();
        let search =
            self.settings.wire(ctx, to, leader, Leg::Ack, key) + self.settings.wire(ctx, leader, to, Leg::Append, key);
        let transfer = if behind > CATCH_UP_ENTRIES { SNAPSHOT } else { CATCH_UP_PER_ENTRY * behind };
        search + transfer
    }

    /// Completes a follower's catch-up. From now on, the leader sends it each new entry immediately.
    pub(super) fn joined(&mut self, from: usize, to: usize, term: Term, ctx: &mut Ctx<'_>) {
        let follower = &self.members[to];
        let follows = follower.hard.term == term && follower.lead == Some(from as u8) && self.connected(from, to);
        let joining =
            self.members[from].leading.as_ref().is_some_and(|leading| leading.streams[to].flow == Flow::Joining);
        if !follows || !joining || self.members[from].hard.term != term {
            return;
        }
        let source = self.members[from].log.clone();
        let upto = source.arrived(ctx.now);
        let fsync = self.fsync(ctx, to, Disk::CatchUp, upto);
        let me = &mut self.members[to];
        // The follower must also persist its new term before it acknowledges.
        let saved = me.disk.last().map_or(ctx.now, |(_, durable)| *durable).max(ctx.now);
        let written = (ctx.now + fsync).max(me.log.durable_tail()).max(saved);
        me.log.adopt(&source, upto, ctx.now, written);
        me.hear(ctx.now);
        let durable = me.log.durable_from(upto).max(saved);
        let commit = self.members[from].commit.min(upto);
        self.learn_commit(to, commit, ctx);
        let at = durable + self.settings.wire(ctx, to, from, Leg::Ack, upto);
        if let Some(leading) = &mut self.members[from].leading {
            let stream = &mut leading.streams[to];
            stream.flow = Flow::Flowing;
            stream.matched = 0;
            stream.counted = 0;
            stream.acks = vec![Ack { index: upto, durable, at }];
            stream.tail = ctx.now;
        }
        self.acked_at(from, to, term, upto, at, ctx);
        for (index, sent) in source.coming(upto) {
            self.send(from, to, index, sent, ctx);
        }
        self.arm_leader(from, ctx);
    }

    /// Returns the three delays of replicating entry `index` to member `to`: delivery, fsync and acknowledgement.
    #[inline]
    fn delays(&mut self, leader: usize, to: usize, index: Index, ctx: &Ctx<'_>) -> [Span; 3] {
        let me = &mut self.members[to];
        let [there, fsync, back] = self.settings.entry(ctx, (leader, to), index, &mut me.ahead);
        [there, fsync.max(me.stall), back]
    }

    /// Sends one log entry to a follower that has been sent all earlier entries.
    fn send(&mut self, leader: usize, to: usize, index: Index, sent: Time, ctx: &mut Ctx<'_>) {
        let term = self.members[leader].hard.term;
        let [there, fsync, back] = self.delays(leader, to, index, ctx);
        let Some(leading) = &mut self.members[leader].leading else { return };
        let stream = &mut leading.streams[to];
        let before = stream.acks.last().map_or(Time::ZERO, |ack| ack.at);
        let arrives = (sent + there).max(stream.tail);
        stream.tail = arrives;
        let log = &mut self.members[to].log;
        let durable = (arrives + fsync).max(log.durable_tail());
        log.append(term, arrives, durable);
        log.prune(ctx.now);
        let at = (durable + back).max(before);
        if let Some(leading) = &mut self.members[leader].leading {
            leading.streams[to].prune(ctx.now);
            leading.streams[to].acks.push(Ack { index, durable, at });
        }
        if self.eager {
            let (from, to) = (leader as u8, to as u8);
            self.push_at(arrives, EtcdEvent::Appended { from, to, term, index }, ctx);
        }
        self.acked_at(leader, to, term, index, at, ctx);
    }

    fn acked_at(&self, leader: usize, from: usize, term: Term, index: Index, at: Time, ctx: &mut Ctx<'_>) {
        if self.eager {
            self.push_at(at, EtcdEvent::Acked { from: from as u8, to: leader as u8, term, index }, ctx);
        }
    }

    /// In the eager test mode, schedules the leader's own acknowledgement of an entry for when the entry is on its
    /// disk.
    pub(super) fn own_entry(&self, leader: usize, index: Index, durable: Time, ctx: &mut Ctx<'_>) {
        self.acked_at(leader, leader, self.members[leader].hard.term, index, durable, ctx);
    }

    /// Appends a proposal from member `origin` to the leader's log and sends it to every caught-up follower. Returns
    /// the entry's index and term.
    pub(super) fn append(&mut self, leader: usize, origin: usize, ctx: &mut Ctx<'_>) -> (Index, Term) {
        let index = self.members[leader].log.last() + 1;
        let forward = self.settings.wire(ctx, origin, leader, Leg::Forward, index);
        let [_, fsync, _] = self.delays(leader, leader, index, ctx);
        let me = &mut self.members[leader];
        let term = me.hard.term;
        let mut arrives = ctx.now + forward;
        if let Some(leading) = &mut me.leading {
            arrives = arrives.max(leading.gate);
            leading.gate = arrives;
        }
        me.log.prune(ctx.now);
        let durable = (arrives + fsync).max(me.log.durable_tail());
        me.log.append(term, arrives, durable);
        self.own_entry(leader, index, durable, ctx);
        for to in 0..self.members.len() {
            let flows = |leading: &super::leading::LeaderState| leading.streams[to].flow == Flow::Flowing;
            if self.members[leader].leading.as_ref().is_some_and(flows) {
                self.send(leader, to, index, arrives, ctx);
            }
        }
        self.arm_commit(leader, ctx);
        (index, term)
    }

    /// Returns when the leader will commit entry `index` if nothing changes. An entry from an older term is
    /// committed only together with one of the leader's own (Raft, section 5.4.2).
    pub(super) fn commit_time(&self, leader: usize, index: Index) -> Time {
        let Some(leading) = &self.members[leader].leading else { return Time::NEVER };
        let index = index.max(leading.first);
        let config = self.config(leader);
        let held_from = |member: usize| match member == leader {
            true => self.members[leader].log.durable_from(index),
            false => leading.streams[member].acked_from(index),
        };
        config.by_majority(held_from).unwrap_or(Time::NEVER).max(self.own_disk(leader, index))
    }

    /// Returns whether the leader will commit entry `index` by `deadline` if nothing changes.
    pub(super) fn commits_by(&self, leader: usize, index: Index, deadline: Time) -> bool {
        let armed = self.members[leader].leading.as_ref().and_then(|leading| leading.next_commit);
        let at = armed.filter(|(next, _)| *next == index).map_or_else(|| self.commit_time(leader, index), |(_, at)| at);
        at <= deadline
    }

    /// Returns the earliest time at which the leader's own disk allows it to commit entry `index`. A Raft loop that is
    /// blocked on its disk processes no commits (etcd `server/etcdserver/raft.go`, `start`: `Save` runs between two
    /// `Ready` batches). Returns zero without a slow-disk fault, because the quorum's acknowledgements then arrive
    /// later anyway.
    fn own_disk(&self, leader: usize, index: Index) -> Time {
        let me = &self.members[leader];
        if me.stall == Span::ZERO { Time::ZERO } else { me.log.durable_from(index) }
    }

    /// Schedules the event for the leader's next commit, unless one is already scheduled.
    pub(super) fn arm_commit(&mut self, leader: usize, ctx: &mut Ctx<'_>) {
        let me = &self.members[leader];
        let Some(leading) = &me.leading else { return };
        if self.eager || leading.next_commit.is_some() || me.commit >= me.log.last() {
            return;
        }
        let index = me.commit + 1;
        let at = self.commit_time(leader, index);
        if at == Time::NEVER {
            return;
        }
        let event = EtcdEvent::Committed { member: leader as u8, alarm: leading.alarm };
        self.push_at(at, event, ctx);
        if let Some(leading) = &mut self.members[leader].leading {
            leading.next_commit = Some((index, at));
        }
    }

    /// Handles the leader's commit timer: commits the entries that a quorum has acknowledged and schedules the next
    /// commit.
    pub(super) fn commit_due(&mut self, leader: usize, alarm: u32, ctx: &mut Ctx<'_>) {
        let Some(leading) = &mut self.members[leader].leading else { return };
        if leading.alarm != alarm {
            return;
        }
        leading.next_commit = None;
        let mut matched = std::mem::take(&mut self.matched);
        matched.resize(leading.streams.len(), 0);
        for (matched, stream) in matched.iter_mut().zip(&leading.streams) {
            *matched = stream.matched_at(ctx.now);
        }
        matched[leader] = self.members[leader].log.durable(ctx.now);
        self.commit_matched(leader, &matched, ctx);
        self.matched = matched;
        self.arm_commit(leader, ctx);
    }

    /// Commits the entries that a quorum has acknowledged. `matched` holds each member's highest acknowledged index.
    pub(super) fn commit_matched(&mut self, leader: usize, matched: &[Index], ctx: &mut Ctx<'_>) {
        let config = self.config(leader);
        let me = &self.members[leader];
        let noted = if me.stall == Span::ZERO { Index::MAX } else { me.log.durable(ctx.now) };
        let upto = agreed(config, matched).min(noted);
        let Some(leading) = &me.leading else { return };
        if upto <= me.commit || upto < leading.first {
            return;
        }
        self.history.electorate = config.voters;
        self.history.commit(leader, &me.log, upto, me.hard.term, ctx.now);
        let change = self.change_committed(leader, upto);
        self.learn_commit(leader, upto, ctx);
        for to in 0..self.members.len() {
            let flows = |leading: &super::leading::LeaderState| leading.streams[to].flow == Flow::Flowing;
            if self.members[leader].leading.as_ref().is_some_and(flows) {
                self.learn_commit(to, upto, ctx);
            }
        }
        self.store(leader, upto, ctx);
        if let Some(change) = change {
            self.changed(change, ctx);
            // The membership change altered the quorum, and the new quorum may already have acknowledged later entries.
            self.commit_matched(leader, matched, ctx);
            self.arm_leader(leader, ctx);
        }
    }

    fn learn_commit(&mut self, member: usize, upto: Index, ctx: &Ctx<'_>) {
        let me = &mut self.members[member];
        me.told = me.told.max(upto);
        me.commit = me.committed(ctx.now);
    }
}

/// Returns the highest log index that a quorum of voters has acknowledged. A newly added member that is missing from
/// `matched` counts as 0.
fn agreed(config: Config, matched: &[Index]) -> Index {
    let held = config.by_majority(|member| Reverse(matched.get(member).copied().unwrap_or(0)));
    held.map_or(0, |Reverse(index)| index)
}
