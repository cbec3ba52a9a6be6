//! Eager mode, a reference implementation for tests that schedules every tick, heartbeat, append and acknowledgement as
//! an event. It uses the same delays as the normal mode, which computes their effects instead.

use super::delays::Leg;
use super::log::{Index, Term};
use super::member::Role;
use super::{Etcd, EtcdEvent};
use crate::world::messages::effects::Ctx;

impl Etcd {
    /// Schedules the member's next Raft tick. Does nothing outside the eager test mode.
    pub(super) fn tick_on(&mut self, member: usize, ctx: &mut Ctx<'_>) {
        if self.eager {
            let me = &self.members[member];
            let at = if ctx.now < me.phase { me.phase } else { me.tick_after(ctx.now, 1, self.settings.tick) };
            self.push_at(at, EtcdEvent::Tick { member: member as u8, start: me.starts }, ctx);
        }
    }

    /// Handles a Raft tick: a leader sends heartbeats and checks its quorum, and other members advance their election
    /// timers. Source: etcd `raft/raft.go`, `tickElection` and `tickHeartbeat`.
    pub(super) fn tick(&mut self, member: usize, start: u32, ctx: &mut Ctx<'_>) {
        let me = &mut self.members[member];
        if me.starts != start || !me.runs() {
            return;
        }
        me.elapsed += 1;
        if me.leads() {
            self.send_beats(member, ctx);
            let me = &mut self.members[member];
            if me.elapsed >= self.settings.election {
                me.elapsed = 0;
                self.check_majority(member, ctx);
            }
        } else if me.elapsed >= me.patience && self.config(member).votes(member) {
            self.stand(member, ctx);
        }
        self.tick_on(member, ctx);
    }

    fn send_beats(&mut self, leader: usize, ctx: &mut Ctx<'_>) {
        let me = &self.members[leader];
        let term = me.hard.term;
        let tick = ctx.now.since(me.phase).as_nanos() / self.settings.tick.as_nanos();
        for to in 0..self.members.len() {
            let hears = |leading: &super::leading::LeaderState| leading.streams[to].hears();
            if self.members[leader].leading.as_ref().is_some_and(hears) && self.connected(leader, to) {
                let delay = self.settings.wire(ctx, leader, to, Leg::Beat, tick);
                self.push(delay, EtcdEvent::Beat { from: leader as u8, to: to as u8, term, tick }, ctx);
            }
        }
    }

    /// Handles a heartbeat at follower `to`. It is ignored if the member has not yet accepted the leader's first
    /// message, which stands in for it.
    pub(super) fn beat(&mut self, from: usize, to: usize, term: Term, tick: u64, ctx: &mut Ctx<'_>) {
        let me = &self.members[to];
        let follows = me.role == Role::Follower && me.lead == Some(from as u8) && me.hard.term == term;
        let wired = me.runs() && self.linked_to(from, to);
        let unheard = self.members[from].leading.as_ref().is_some_and(|leading| !leading.streams[to].hears());
        if !follows || !wired || unheard {
            return;
        }
        self.members[to].hear(ctx.now);
        let delay = self.settings.wire(ctx, to, from, Leg::BeatAck, tick);
        self.push(delay, EtcdEvent::BeatAnswered { from: to as u8, to: from as u8, term }, ctx);
    }

    /// Handles a heartbeat response at leader `to` by marking follower `from` as active.
    pub(super) fn beat_answered(&mut self, from: usize, to: usize, term: Term, ctx: &mut Ctx<'_>) {
        let wired = self.linked_to(from, to);
        let leader = &mut self.members[to];
        if let Some(leading) = leader.leading.as_mut().filter(|_| wired && leader.hard.term == term) {
            leading.streams[from].active = ctx.now;
        }
    }

    /// Handles the arrival of a log entry at follower `to` by resetting its election timer.
    pub(super) fn appended(&mut self, from: usize, to: usize, term: Term, index: Index, ctx: &mut Ctx<'_>) {
        let me = &mut self.members[to];
        let follows = me.runs() && me.lead == Some(from as u8) && me.hard.term == term;
        if follows && me.log.arrived(ctx.now) >= index {
            me.hear(ctx.now);
        }
    }

    /// Handles a follower's acknowledgement, or the leader's own completed disk write, and commits the entries that a
    /// quorum now has.
    pub(super) fn acked(&mut self, from: usize, to: usize, term: Term, index: Index, ctx: &mut Ctx<'_>) {
        let leader = &mut self.members[to];
        if leader.hard.term != term {
            return;
        }
        let own = leader.log.durable(ctx.now);
        let Some(leading) = &mut leader.leading else { return };
        if from != to {
            let stream = &mut leading.streams[from];
            // Ignore an acknowledgement that was dropped from the stream when the link failed.
            if stream.matched_at(ctx.now) < index {
                return;
            }
            stream.counted = stream.counted.max(index);
            stream.active = stream.active.max(ctx.now);
        }
        let mut matched = [0; super::MEMBERS_MAX as usize];
        for (slot, stream) in matched.iter_mut().zip(&leading.streams) {
            *slot = stream.counted;
        }
        matched[to] = own;
        self.commit_matched(to, &matched, ctx);
    }
}
