//! Connections between the etcd leader and its followers, and the effect of heartbeats, which are not scheduled as
//! events.
//!
//! While a follower receives heartbeats, neither side has a timer scheduled. When the connection ends, the times of the
//! last heartbeat and the last response are computed from the leader's ticks and the keyed random delays, and the
//! timers start from those times.

use super::delays::Leg;
use super::leading::Flow;
use super::member::{Ask, Ballot, Hard, Role};
use super::{Etcd, EtcdEvent};
use crate::base::Time;
use crate::world::messages::effects::Ctx;

/// Why a replication stream from the leader to a follower ends. Determines which in-flight messages are still
/// delivered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum End {
    /// The leader stopped or stepped down. Messages that it already sent are still delivered.
    LeaderGone,
    /// The follower stopped. Responses that it already sent are still delivered.
    FollowerDied,
    /// The network link failed. All in-flight messages are lost.
    Cut,
    /// The follower moved to a newer term and accepts no more messages from this leader.
    Outgrown,
}

impl Etcd {
    /// Returns whether this member is a follower whose election timer is being reset by a leader's heartbeats.
    pub(super) fn hears(&self, member: usize) -> bool {
        !self.members[member].leads() && self.leader_of(member).is_some()
    }

    /// Replays the election timeouts of isolated members up to the current time. Their campaigns reach no peer, so they
    /// are not scheduled as events.
    #[inline]
    pub(super) fn settle(&mut self, ctx: &mut Ctx<'_>) {
        self.now = ctx.now;
        if self.alone == 0 || self.eager {
            return;
        }
        for member in 0..self.members.len() {
            if self.alone & (1 << member) != 0 {
                self.campaign_alone(member, ctx);
            }
        }
    }

    #[inline(never)]
    fn campaign_alone(&mut self, member: usize, ctx: &Ctx<'_>) {
        let settings = self.settings;
        let me = &mut self.members[member];
        while me.runs() && !me.leads() && me.deadline(&settings) <= ctx.now {
            let at = me.deadline(&settings);
            me.hear(at);
            me.lead = None;
            me.ballot = None;
            if me.pre_vote {
                me.role = Role::PreCandidate;
            } else {
                me.role = Role::Candidate;
                let hard = Hard { term: me.hard.term + 1, vote: Some(member as u8) };
                me.save(hard, member, at, &settings, ctx);
                me.redraw(member, &settings, ctx);
                let (term, tip) = (me.hard.term, me.log.tip(at));
                me.ballot = Some(Ballot { ask: Ask::Vote, term, tip, granted: 1 << member, refused: 0 });
            }
        }
    }

    /// If a reconnected candidate is still persisting its own vote, schedules its vote requests for when that write
    /// completes.
    fn resume_ballot(&self, member: usize, ctx: &mut Ctx<'_>) {
        let me = &self.members[member];
        let saved = me.disk.last().map_or(ctx.now, |(_, durable)| *durable);
        if me.runs() && me.role == Role::Candidate && saved > ctx.now {
            self.push_at(saved, EtcdEvent::Voted { member: member as u8, term: me.hard.term }, ctx);
        }
    }

    /// Cancels a member's election timer, and schedules a new one if the member is a running, non-isolated voter that
    /// has no leader.
    pub(super) fn arm(&mut self, member: usize, ctx: &mut Ctx<'_>) {
        if self.eager {
            return;
        }
        self.members[member].alarm += 1;
        let me = &self.members[member];
        let still = !me.runs() || me.leads() || !self.config(member).votes(member);
        if still || self.hears(member) || self.alone & (1 << member) != 0 {
            return;
        }
        let event = EtcdEvent::Campaign { member: member as u8, alarm: me.alarm };
        self.push_at(me.deadline(&self.settings), event, ctx);
    }

    /// Recomputes which members are isolated and reschedules all election and commit timers. Call it after a process,
    /// link or membership change.
    pub(super) fn look_around(&mut self, ctx: &mut Ctx<'_>) {
        let lonely = |member: &usize| {
            let votes = self.members[*member].runs() && self.config(*member).votes(*member);
            votes && self.quorum(*member) > 1 && self.reach(*member) == 1
        };
        let alone = (0..self.members.len()).filter(lonely).fold(0, |set, member| set | 1 << member);
        let joined = std::mem::replace(&mut self.alone, alone) & !alone;
        for member in 0..self.members.len() {
            if self.members[member].leads() {
                self.arm_leader(member, ctx);
            } else {
                self.arm(member, ctx);
            }
            self.arm_advance(member, ctx);
            if joined & (1 << member) != 0 && !self.eager {
                self.resume_ballot(member, ctx);
            }
        }
    }

    /// Opens a replication stream from the leader to member `to`, if they are connected. The first message is sent
    /// immediately if `at_once` is set (for a new leader), and otherwise with the next heartbeat.
    pub(super) fn open(&mut self, leader: usize, to: usize, at_once: bool, ctx: &mut Ctx<'_>) {
        if leader == to || !self.members[leader].leads() || !self.connected(leader, to) {
            return;
        }
        if !self.config(leader).has(to) {
            return;
        }
        let tick = self.settings.tick;
        let me = &mut self.members[leader];
        let (term, phase) = (me.hard.term, me.phase);
        let Some(leading) = me.leading.as_mut().filter(|leading| leading.streams[to].flow == Flow::Gone) else {
            return;
        };
        leading.streams[to].flow = Flow::Probing;
        leading.streams[to].opened = ctx.now;
        let sent = if at_once { ctx.now } else { ctx.now.next_tick(phase, tick) };
        let round = sent.since(phase).as_nanos() / tick.as_nanos();
        let delay = self.settings.wire(ctx, leader, to, Leg::Probe, (u64::from(term) << 32) + round);
        self.push_at(sent + delay, EtcdEvent::Probed { from: leader as u8, to: to as u8, term }, ctx);
    }

    /// Opens every replication stream to or from a member that has just started or reconnected.
    pub(super) fn open_all(&mut self, member: usize, ctx: &mut Ctx<'_>) {
        for other in 0..self.members.len() {
            self.open(other, member, false, ctx);
            self.open(member, other, false, ctx);
        }
    }

    /// Closes a replication stream. Computes the times of the last heartbeat and response, and drops in-flight messages
    /// according to `end`.
    pub(super) fn close(&mut self, leader: usize, to: usize, end: End, ctx: &mut Ctx<'_>) {
        let now = ctx.now;
        let Some(leading) = &self.members[leader].leading else { return };
        if leading.streams[to].flow == Flow::Gone {
            return;
        }
        if leading.streams[to].hears() && !self.eager {
            let heard = self.last_heard(leader, to, end, ctx);
            let active = self.last_active(leader, to, end, ctx);
            self.members[to].hear(heard);
            if let Some(leading) = &mut self.members[leader].leading {
                leading.streams[to].active = active;
            }
        }
        let sent = self.members[leader].log.arrived(now);
        let log = &mut self.members[to].log;
        match end {
            End::LeaderGone => log.truncate(log.last().min(sent.max(log.arrived(now)))),
            End::Cut | End::Outgrown => log.truncate(log.arrived(now)),
            End::FollowerDied => {}
        }
        if let Some(leading) = &mut self.members[leader].leading {
            let stream = &mut leading.streams[to];
            stream.flow = Flow::Gone;
            stream.acks.retain(|ack| match end {
                End::Cut => ack.at <= now,
                End::FollowerDied | End::Outgrown | End::LeaderGone => ack.durable <= now,
            });
        }
    }

    /// Returns when follower `to` last receives a heartbeat or log entry on a stream that is closing.
    fn last_heard(&self, leader: usize, to: usize, end: End, ctx: &Ctx<'_>) -> Time {
        let on_wire_counts = end == End::LeaderGone;
        let limit = if on_wire_counts { Time::NEVER } else { ctx.now };
        let beat = self.beats_back(leader, to, ctx, |sent, tick| {
            let arrives = sent + self.settings.wire(ctx, leader, to, Leg::Beat, tick);
            (arrives <= limit).then_some(arrives)
        });
        // Count only the entries sent by now, which are those that have arrived in the leader's own log.
        let sent = self.members[leader].log.arrived(ctx.now);
        let mut log = self.members[to].log.clone();
        if on_wire_counts {
            log.truncate(sent);
        }
        beat.max(log.last_arrival(limit))
    }

    /// Returns when the leader last receives a heartbeat response or acknowledgement from follower `to` on a stream
    /// that is closing.
    fn last_active(&self, leader: usize, to: usize, end: End, ctx: &Ctx<'_>) -> Time {
        let answer = self.beats_back(leader, to, ctx, |sent, tick| {
            let arrives = sent + self.settings.wire(ctx, leader, to, Leg::Beat, tick);
            let answered = arrives + self.settings.wire(ctx, to, leader, Leg::BeatAck, tick);
            let counts = match end {
                End::Cut | End::LeaderGone => answered <= ctx.now,
                End::FollowerDied | End::Outgrown => arrives <= ctx.now,
            };
            counts.then_some(answered)
        });
        let Some(leading) = &self.members[leader].leading else { return answer };
        let stream = &leading.streams[to];
        let acked = match end {
            End::Cut | End::LeaderGone => stream.last_ack(ctx.now),
            End::FollowerDied | End::Outgrown => {
                stream.acks.iter().rev().find(|ack| ack.durable <= ctx.now).map_or(Time::ZERO, |ack| ack.at)
            }
        };
        stream.active.max(answer).max(acked)
    }

    /// Searches an open stream's heartbeats from newest to oldest, calling `counts(send time, tick number)`. Returns
    /// the first `Some` result, or `Time::ZERO` if there is none.
    fn beats_back(&self, leader: usize, to: usize, ctx: &Ctx<'_>, counts: impl Fn(Time, u64) -> Option<Time>) -> Time {
        let (phase, tick) = (self.members[leader].phase, self.settings.tick);
        let Some(leading) = &self.members[leader].leading else { return Time::ZERO };
        let accepted = leading.streams[to].accepted;
        let mut sent = ctx.now.last_tick(phase, tick);
        while let Some(at) = sent.filter(|at| *at > accepted) {
            if let Some(found) = counts(at, at.since(phase).as_nanos() / tick.as_nanos()) {
                return found;
            }
            sent = (at > phase).then(|| at - tick);
        }
        Time::ZERO
    }

    /// Closes the streams from leaders of older terms to a member that is moving to `term`. Each such leader learns of
    /// the new term through its next heartbeat.
    pub(super) fn leave_leaders(&mut self, member: usize, term: u32, ctx: &mut Ctx<'_>) {
        for leader in 0..self.members.len() {
            let older = self.members[leader].leads() && self.members[leader].hard.term < term;
            if leader != member && older {
                self.close(leader, member, End::Outgrown, ctx);
                self.open(leader, member, false, ctx);
                self.arm_leader(leader, ctx);
            }
        }
    }

    /// Makes a leader step down, closes its replication streams and starts its followers' election timers.
    pub(super) fn stop_leading(&mut self, member: usize, ctx: &mut Ctx<'_>) {
        if !self.members[member].leads() {
            return;
        }
        for to in 0..self.members.len() {
            self.close(member, to, End::LeaderGone, ctx);
        }
        let me = &mut self.members[member];
        me.log.truncate(me.log.arrived(ctx.now));
        me.leading = None;
        me.role = Role::Follower;
        me.lead = None;
        for to in 0..self.members.len() {
            if to != member {
                self.arm(to, ctx);
            }
        }
        self.time_waiting(ctx);
    }

    /// Connects (`linked`) or disconnects the member's node from the network, opening or closing its replication
    /// streams.
    pub(super) fn link(&mut self, member: usize, linked: bool, ctx: &mut Ctx<'_>) {
        if self.members.get(member).is_none_or(|me| me.linked == linked) {
            return;
        }
        if linked {
            self.members[member].linked = true;
            self.members[member].since = ctx.now;
            self.open_all(member, ctx);
        } else {
            for other in 0..self.members.len() {
                self.close(other, member, End::Cut, ctx);
                self.close(member, other, End::Cut, ctx);
            }
            self.members[member].linked = false;
            self.time_waiting(ctx);
        }
        self.look_around(ctx);
    }

    /// Returns the time of the leader's next quorum check (Raft's CheckQuorum).
    fn next_check(&self, leader: usize, ctx: &Ctx<'_>) -> Option<Time> {
        let me = &self.members[leader];
        let leading = me.leading.as_ref()?;
        let round = self.settings.ticks(self.settings.election);
        let left = self.settings.election.saturating_sub(leading.lead_in).max(1);
        let first = me.tick_after(leading.since, left, self.settings.tick);
        let at = (ctx.now + crate::base::Span::nanos(1)).next_tick(first, round);
        Some(at)
    }

    /// Reschedules the leader's timers: its next commit and, if it may have lost quorum, its next quorum check.
    pub(super) fn arm_leader(&mut self, leader: usize, ctx: &mut Ctx<'_>) {
        if self.eager {
            return;
        }
        let next = self.next_check(leader, ctx);
        let doubtful = self.heard(leader) < self.quorum(leader);
        let Some(leading) = &self.members[leader].leading else { return };
        let armed = leading.check_armed;
        if let Some(leading) = &mut self.members[leader].leading {
            leading.alarm += 1;
            leading.next_commit = None;
            leading.check_armed = doubtful || armed;
            let alarm = leading.alarm;
            if let (true, Some(at)) = (leading.check_armed, next) {
                self.push_at(at, EtcdEvent::Check { member: leader as u8, alarm }, ctx);
            }
        }
        self.arm_commit(leader, ctx);
    }

    /// Handles the leader's timer for checking that a quorum has responded since the last check. Source: etcd
    /// `raft.go`, `MsgCheckQuorum`.
    pub(super) fn check_due(&mut self, leader: usize, alarm: u32, ctx: &mut Ctx<'_>) {
        let Some(leading) = &mut self.members[leader].leading else { return };
        if leading.alarm != alarm || self.eager {
            return;
        }
        leading.check_armed = false;
        self.check_majority(leader, ctx);
        self.arm_leader(leader, ctx);
    }

    /// Makes the leader step down unless a quorum, including itself, was active during the last election timeout.
    pub(super) fn check_majority(&mut self, leader: usize, ctx: &mut Ctx<'_>) {
        let Some(leading) = &self.members[leader].leading else { return };
        let round = self.settings.ticks(self.settings.election);
        let since = ctx.now - round;
        let config = self.config(leader);
        let active = |(member, stream): &(usize, &super::leading::Stream)| {
            let answered = stream.active <= ctx.now;
            let lately = stream.active > since || (!self.eager && stream.hears());
            config.votes(*member) && answered && lately
        };
        let own = usize::from(config.votes(leader));
        let count = leading.streams.iter().enumerate().filter(active).count() + own;
        if count < self.quorum(leader) {
            let term = self.members[leader].hard.term;
            self.become_follower(leader, term, None, ctx);
        }
    }

    /// Handles a leadership transfer message: follower `to` starts an election immediately.
    pub(super) fn hand_over(&mut self, to: usize, term: u32, ctx: &mut Ctx<'_>) {
        let me = &self.members[to];
        let votes = self.config(to).votes(to) && !me.removed;
        if votes && me.runs() && me.linked && me.hard.term == term && me.role == Role::Follower {
            self.campaign(to, Ask::HandOver, ctx);
        }
    }
}
