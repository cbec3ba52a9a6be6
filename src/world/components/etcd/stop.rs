//! Starting and stopping etcd member processes.
//!
//! On SIGTERM, etcd first closes its client servers, waiting for in-flight requests and open streams. While an API
//! server has watches open, this takes the full request timeout. Only then does a leader transfer leadership, and
//! finally the process exits. Source: etcd `server/embed/etcd.go`, `Close` and `stopServers` (gRPC `GracefulStop`
//! within the request timeout, etcd PR 8267); `server/etcdserver/server.go`, `TransferLeadership`, `adjustTicks`.

use super::delays::{ADVANCE_LIMIT, ADVANCE_POLL, HANDOVER_POLL, Leg, PEER_CLOSE, member_name};
use super::leading::{Flow, Stream};
use super::member::Process;
use super::{End, Etcd, EtcdEvent, EtcdNotice};
use crate::base::{Span, Time, Version};
use crate::world::behaviour::etcd_pre_vote;
use crate::world::ids::MasterId;
use crate::world::messages::effects::{Ctx, Notice};
use crate::world::messages::fact::Fact;
use crate::world::purpose::Purpose;

impl Etcd {
    /// Handles SIGTERM: the member stops accepting requests and starts waiting for its clients to disconnect.
    pub(super) fn terminate(&mut self, member: usize, ctx: &mut Ctx<'_>) {
        let drain = self.settings.drain();
        let Some(me) = self.members.get_mut(member).filter(|me| me.process == Process::Up) else { return };
        me.process = Process::Draining;
        let start = me.starts;
        self.push(drain, EtcdEvent::Drained { member: member as u8, start }, ctx);
    }

    /// Continues the shutdown of each terminating member that has no watches or in-flight requests left.
    pub(super) fn end_drains(&mut self, ctx: &mut Ctx<'_>) {
        for member in 0..self.members.len() {
            let me = &self.members[member];
            if me.process == Process::Draining && !me.watched && !self.has_requests(member) {
                self.drained(member, me.starts, ctx);
            }
        }
    }

    fn is_leaving(&self, member: usize, start: u32) -> bool {
        self.members[member].process == Process::Leaving && self.members[member].starts == start
    }

    /// Closes a terminating member's remaining client streams. A leader then transfers leadership to its
    /// longest-connected follower.
    pub(super) fn drained(&mut self, member: usize, start: u32, ctx: &mut Ctx<'_>) {
        let me = &mut self.members[member];
        if me.process != Process::Draining || me.starts != start {
            return;
        }
        me.process = Process::Leaving;
        self.reset_clients(member, ctx);
        let event = match self.begin_transfer(member, None, ctx) {
            true => (HANDOVER_POLL, EtcdEvent::Leaving { member: member as u8, start, polls: 1 }),
            false => (PEER_CLOSE, EtcdEvent::Exit { member: member as u8, start }),
        };
        self.push(event.0, event.1, ctx);
    }

    /// Starts a leadership transfer to `wanted`, or by default to the longest-connected follower, and returns whether
    /// it started. The leader drops new proposals, and tells the target to campaign once the target has the whole log.
    fn begin_transfer(&mut self, member: usize, wanted: Option<usize>, ctx: &mut Ctx<'_>) -> bool {
        let config = self.config(member);
        let me = &mut self.members[member];
        let (term, last) = (me.hard.term, me.log.last());
        let Some(leading) = &mut me.leading else { return false };
        let may = |to: usize| config.votes(to) && wanted.is_none_or(|wanted| wanted == to);
        let flowing = |(to, stream): &(usize, &Stream)| stream.flow == Flow::Flowing && may(*to);
        let followers = leading.streams.iter().enumerate().filter(flowing);
        let Some((to, stream)) = followers.min_by_key(|(_, stream)| stream.opened) else { return false };
        let ready = stream.acked_from(last).max(leading.gate).max(ctx.now);
        if ready == Time::NEVER {
            return false;
        }
        leading.transfer = Some(to as u8);
        let delay = self.settings.wire(ctx, member, to, Leg::HandOver, u64::from(term));
        self.push_at(ready + delay, EtcdEvent::HandOver { to: to as u8, term }, ctx);
        true
    }

    /// Polls whether a terminating leader's leadership transfer has completed, and schedules the exit if so. Raft
    /// aborts the transfer after one election timeout, and the process stops waiting after the request timeout.
    pub(super) fn leaving(&mut self, member: usize, start: u32, polls: u8, ctx: &mut Ctx<'_>) {
        if !self.is_leaving(member, start) {
            return;
        }
        let limit = self.settings.request_timeout();
        let waited = HANDOVER_POLL * u64::from(polls);
        let patience = self.settings.ticks(self.settings.election);
        let me = &mut self.members[member];
        if let Some(leading) = me.leading.as_mut().filter(|_| waited >= patience) {
            leading.transfer = None;
        }
        let done = (!me.leads() && me.lead.is_some()) || waited >= limit || polls == u8::MAX;
        if done {
            self.push(PEER_CLOSE, EtcdEvent::Exit { member: member as u8, start }, ctx);
        } else {
            let next = EtcdEvent::Leaving { member: member as u8, start, polls: polls + 1 };
            self.push(HANDOVER_POLL, next, ctx);
        }
    }

    /// Transfers leadership on an operator's request, to `to` or by default to the longest-connected follower. Raft
    /// aborts a transfer that takes longer than one election timeout. Source: etcd `raft/raft.go`,
    /// `abortLeaderTransfer`.
    pub fn move_leader(&mut self, from: MasterId, to: Option<MasterId>, ctx: &mut Ctx<'_>) {
        self.settle(ctx);
        let member = from.0 as usize;
        let up = self.members.get(member).is_some_and(|me| me.process == Process::Up && me.leads());
        if up && self.begin_transfer(member, to.map(|to| to.0 as usize), ctx) {
            let patience = self.settings.ticks(self.settings.election);
            let event = EtcdEvent::TransferLate { member: member as u8, term: self.members[member].hard.term };
            self.push(patience, event, ctx);
        }
        self.announce(ctx);
    }

    /// Aborts an operator-requested leadership transfer that has timed out.
    pub(super) fn transfer_late(&mut self, member: usize, term: u32) {
        let me = &mut self.members[member];
        if me.process == Process::Up
            && me.hard.term == term
            && let Some(leading) = me.leading.as_mut()
        {
            leading.transfer = None;
        }
    }

    /// Stops a terminating member's process at the end of its graceful shutdown.
    pub(super) fn exit(&mut self, member: usize, start: u32, ctx: &mut Ctx<'_>) {
        if self.is_leaving(member, start) {
            self.kill(member, ctx);
        }
    }

    /// Stops the member's process immediately. Only state that is already on disk survives.
    pub(super) fn kill(&mut self, member: usize, ctx: &mut Ctx<'_>) {
        if self.members.get(member).is_none_or(|me| !me.runs()) {
            return;
        }
        self.stop_leading(member, ctx);
        for leader in 0..self.members.len() {
            self.close(leader, member, End::FollowerDied, ctx);
        }
        self.members[member].crash(ctx.now);
        self.reset_clients(member, ctx);
        self.time_waiting(ctx);
        ctx.note(Fact::MemberStopped { member: MasterId(member as u32) });
        ctx.notify(Notice::Etcd(EtcdNotice::Stopped(MasterId(member as u32))));
        self.look_around(ctx);
    }

    /// Starts the member's process with its existing data, as a follower with no known leader. The start fails if the
    /// data is corrupt or the cluster does not admit the member.
    pub(super) fn begin(&mut self, member: usize, version: Version, ctx: &mut Ctx<'_>) {
        if member >= self.members.len() {
            return;
        }
        self.kill(member, ctx);
        if self.finds_corrupt(member, version, ctx) {
            return;
        }
        if !self.admits(member, version) {
            let cluster = self.cluster_version();
            return ctx.note(Fact::MemberRefused { member: MasterId(member as u32), version, cluster });
        }
        let settings = self.settings;
        let single = self.newest().size() == 1;
        let me = &mut self.members[member];
        me.process = Process::Up;
        me.starts += 1;
        let mut phase = ctx.draw(Purpose::Phase, member_name(member), u64::from(me.starts));
        me.phase = ctx.now + phase.span_below(settings.tick);
        me.pre_vote = settings.pre_vote.unwrap_or_else(|| etcd_pre_vote(version));
        me.started = ctx.now;
        me.heard = ctx.now;
        (me.version, me.published, me.since) = (version, true, ctx.now);
        me.advanced = single;
        // A single-member cluster has no peers to wait for, so its election timer is fast-forwarded by the election
        // timeout minus one tick.
        me.credit = if single { settings.election - 1 } else { 0 };
        me.credited = ctx.now;
        me.elapsed = me.credit;
        me.redraw(member, &settings, ctx);
        ctx.note(Fact::MemberStarted { member: MasterId(member as u32) });
        self.survey();
        self.open_all(member, ctx);
        self.look_around(ctx);
        self.tick_on(member, ctx);
    }

    /// Schedules the fast-forward of a newly started member's election timer for its next poll, once it has two active
    /// peers.
    pub(super) fn arm_advance(&mut self, member: usize, ctx: &mut Ctx<'_>) {
        let reach = self.reach(member);
        let me = &mut self.members[member];
        let age = ctx.now.since(me.started);
        if me.advanced || !me.runs() || reach < 3 || age >= ADVANCE_LIMIT {
            return;
        }
        me.advanced = true;
        let look = (ctx.now + Span::nanos(1)).next_tick(me.started, ADVANCE_POLL);
        let event = EtcdEvent::Advance { member: member as u8, start: me.starts };
        self.push_at(look, event, ctx);
    }

    /// Fast-forwards a newly started member's election timer, leaving at most two ticks plus the random part of the
    /// timeout.
    pub(super) fn advance(&mut self, member: usize, start: u32, ctx: &mut Ctx<'_>) {
        let ticks = self.settings.election.saturating_sub(2);
        let me = &mut self.members[member];
        if me.starts != start || !me.runs() || me.leads() {
            return;
        }
        // If the member has a leader, the next heartbeat resets the timer and undoes this fast-forward.
        me.credit += ticks;
        me.credited = ctx.now;
        me.elapsed += ticks;
        if self.eager && me.elapsed >= me.patience {
            self.stand(member, ctx);
        }
        self.arm(member, ctx);
    }
}
