//! Settings of the group, and how long messages and disks take.

use crate::base::{Name, Span};
use crate::engine::dist::Prepared;
use crate::world::messages::effects::Ctx;
use crate::world::purpose::Purpose;
use crate::world::spec::EtcdSpec;

/// Longest wait of a request inside a member: 5 s and two election time-outs. Source: etcd
/// `server/config/config.go`, `ReqTimeout`.
pub(super) const REQUEST_BASE: Span = Span::secs(5);
/// How long a stopping member waits for its clients' streams; an API server's watches never end by themselves.
/// Source: etcd `server/embed/etcd.go`, `Close` and `stopServers`, which use the request time-out.
pub(super) const DRAIN_BASE: Span = REQUEST_BASE;
/// A leader that hands over looks this often whether it is done. Source: etcd `server.go`, `MoveLeader`.
pub(super) const HANDOVER_POLL: Span = Span::millis(100);
/// From the end of the hand-over to the end of the process: closing peers and the backend takes up to 1 s; this is our
/// estimate of the usual case. Source: etcd `server/embed/etcd.go`, `Close`.
pub(super) const PEER_CLOSE: Span = Span::millis(500);
/// A started member looks this often for two active peers, to shorten its first election time-out. Source: etcd
/// `server.go`, `adjustTicks`.
pub(super) const ADVANCE_POLL: Span = Span::millis(50);
/// It gives up looking after this. Source: etcd `rafthttp/peer.go`, `ConnReadTimeout`.
pub(super) const ADVANCE_LIMIT: Span = Span::secs(5);
/// A follower further behind than this gets a snapshot. Unit: entries. Source: etcd `embed/config.go`,
/// `DefaultSnapshotCatchUpEntries`.
pub(super) const CATCH_UP_ENTRIES: u64 = 5_000;
/// Transfer and loading of a snapshot: 100 MiB at 100 MiB/s, twice (wire, disk). Our estimate for a small cluster.
pub(super) const SNAPSHOT: Span = Span::secs(2);
/// Transfer and writing of one entry of the log at catch-up: about 2 KiB at 100 MiB/s. Our estimate.
pub(super) const CATCH_UP_PER_ENTRY: Span = Span::micros(20);

/// What a delay belongs to; part of its key, so that two kinds never share a draw.
#[derive(Clone, Copy, Debug)]
pub(super) enum Leg {
    /// A proposal on its way to the leader, by index.
    Forward,
    /// An entry on its way to a follower, by index.
    Append,
    /// Its acknowledgement, by index.
    Ack,
    /// A heartbeat, by the leader's tick.
    Beat,
    /// Its answer, by the leader's tick.
    BeatAck,
    /// A request for a vote, by term and kind.
    Ask,
    /// The vote, by term and kind.
    Answer,
    /// The first message of a leader to a follower it does not hear from, by term and tick.
    Probe,
    /// "Your term is old", by term.
    Higher,
    /// The order to campaign at once, by term.
    HandOver,
}

/// What a disk write belongs to.
#[derive(Clone, Copy, Debug)]
pub(super) enum Disk {
    /// An entry, by index.
    Entry,
    /// Term and vote, by term.
    Ballot,
    /// Entries at catch-up, by index.
    CatchUp,
}

/// Entries whose delays are drawn together.
const AHEAD: usize = 8;

/// What some entries in a row take with one member. A draw depends on nothing but its key, so it may be made early.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Ahead {
    /// The leader that they come from, and the first one's index.
    of: Option<(usize, u64)>,
    there: [Span; AHEAD],
    fsync: [Span; AHEAD],
    back: [Span; AHEAD],
}

/// Settings that all members share.
#[derive(Clone, Copy, Debug)]
pub(super) struct Settings {
    /// `--heartbeat-interval`.
    pub(super) tick: Span,
    /// Ticks of an election time-out; a member waits this many and up to as many again less one.
    pub(super) election: u32,
    /// `--pre-vote`, where it is set.
    pub(super) pre_vote: Option<bool>,
    fsync: Prepared,
    fsync_busy: Option<Prepared>,
    network: Prepared,
}

impl Settings {
    pub(super) fn new(spec: &EtcdSpec, ctx: &Ctx<'_>) -> Settings {
        let tick = spec.heartbeat.max(Span::nanos(1));
        let election = (spec.election.as_nanos() / tick.as_nanos()).clamp(1, u64::from(u16::MAX)) as u32;
        Settings {
            tick,
            election,
            pre_vote: spec.pre_vote,
            fsync: spec.fsync.into(),
            fsync_busy: spec.fsync_busy.map(Prepared::from),
            network: ctx.spec.timings.network.into(),
        }
    }

    /// Time until a request that does not get through fails at its member. Source: etcd `ReqTimeout`.
    pub(super) fn request_timeout(&self) -> Span {
        REQUEST_BASE + self.ticks(2 * self.election)
    }

    /// How long a stopping member's clients may go on.
    pub(super) fn drain(&self) -> Span {
        DRAIN_BASE + self.ticks(2 * self.election)
    }

    pub(super) fn ticks(&self, n: u32) -> Span {
        self.tick * u64::from(n)
    }

    /// One-way delay of a message.
    pub(super) fn wire(&self, ctx: &Ctx<'_>, from: usize, to: usize, leg: Leg, ordinal: u64) -> Span {
        if from == to {
            return Span::ZERO;
        }
        self.network.sample(&mut ctx.draw(Purpose::Network, leg_name(from, to, leg), ordinal))
    }

    /// Time of a write to a member's disk; what else goes on there now decides of which kind it is.
    pub(super) fn fsync(&self, ctx: &Ctx<'_>, member: usize, disk: Disk, ordinal: u64) -> Span {
        let busy = self.fsync_busy.as_ref().filter(|_| ctx.runtimes.work(ctx.now));
        busy.unwrap_or(&self.fsync).sample(&mut ctx.draw(
            Purpose::Fsync,
            member_name(member).part(disk as u64),
            ordinal,
        ))
    }

    /// What an entry takes from its leader to a member, onto that one's disk, and as an acknowledgement back.
    #[inline]
    pub(super) fn entry(
        &self,
        ctx: &Ctx<'_>,
        (leader, to): (usize, usize),
        index: u64,
        ahead: &mut Ahead,
    ) -> [Span; 3] {
        let place = (index % AHEAD as u64) as usize;
        let first = index - place as u64;
        if ahead.of != Some((leader, first)) {
            *ahead = self.ahead(ctx, (leader, to), first);
        }
        let fsync =
            if self.fsync_busy.is_some() { self.fsync(ctx, to, Disk::Entry, index) } else { ahead.fsync[place] };
        [ahead.there[place], fsync, ahead.back[place]]
    }

    #[inline(never)]
    fn ahead(&self, ctx: &Ctx<'_>, (leader, to): (usize, usize), first: u64) -> Ahead {
        let drawn = |of: &Prepared, purpose, name| of.samples(|place| ctx.draw(purpose, name, first + place as u64));
        let wire = |from, to, leg| match from == to {
            true => [Span::ZERO; AHEAD],
            false => drawn(&self.network, Purpose::Network, leg_name(from, to, leg)),
        };
        Ahead {
            of: Some((leader, first)),
            there: wire(leader, to, Leg::Append),
            fsync: drawn(&self.fsync, Purpose::Fsync, member_name(to).part(Disk::Entry as u64)),
            back: wire(to, leader, Leg::Ack),
        }
    }

    /// A randomised election time-out, in ticks: `election` to twice that less one, each equally likely. Source: etcd
    /// `raft.go`, `resetRandomizedElectionTimeout`.
    pub(super) fn patience(&self, ctx: &Ctx<'_>, member: usize, ordinal: u64) -> u32 {
        let mut draw = ctx.draw(Purpose::ElectionTimeout, member_name(member), ordinal);
        self.election + draw.below(u64::from(self.election)) as u32
    }
}

fn leg_name(from: usize, to: usize, leg: Leg) -> Name {
    member_name(from).part(to as u64).part(leg as u64)
}

/// The stable name of a member.
pub(super) fn member_name(member: usize) -> Name {
    const GROUP: Name = Name::new("etcd");
    GROUP.part(member as u64)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::Time;
    use crate::engine::Dist;
    use crate::world::testkit::{FakeCluster, ms, small_spec};

    #[test]
    fn an_fsync_is_slow_exactly_while_a_runtime_on_its_disk_is_at_work() {
        let fsyncs = |busy: Option<Dist>| {
            let mut spec = small_spec();
            spec.control_plane.etcd.fsync_busy = busy;
            let mut fake = FakeCluster::new(spec, 1);
            let node = fake.runtimes.add();
            fake.runtimes.set(node, Time::from_nanos(5));
            [0, 4, 5, 6].map(|now| {
                fake.now = Time::from_nanos(now);
                let etcd = fake.spec.control_plane.etcd.clone();
                let ctx = fake.ctx();
                Settings::new(&etcd, &ctx).fsync(&ctx, 0, Disk::Entry, now)
            })
        };
        let (idle, busy) = (Span::millis(3), Span::millis(80));
        assert_eq!(fsyncs(Some(ms(80))), [busy, busy, idle, idle]);
        assert_eq!(fsyncs(None), [idle; 4], "disks of their own");
    }

    #[test]
    fn members_on_a_busy_disk_draw_each_for_itself() {
        let mut spec = small_spec();
        spec.control_plane.etcd.fsync_busy = Some(Dist::Uniform { low: Span::millis(30), high: Span::millis(150) });
        let mut fake = FakeCluster::new(spec, 1);
        let node = fake.runtimes.add();
        fake.runtimes.set(node, Time::from_nanos(5));
        let etcd = fake.spec.control_plane.etcd.clone();
        let ctx = fake.ctx();
        let [one, other] = [0, 1].map(|member| Settings::new(&etcd, &ctx).fsync(&ctx, member, Disk::Entry, 7));
        assert!(one != other && one.min(other) >= Span::millis(30), "{one} {other}");
    }
}
