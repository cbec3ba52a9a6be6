//! etcd timing settings, and sampling of network and disk delays.

use crate::base::{Name, Span};
use crate::engine::dist::Prepared;
use crate::world::messages::effects::Ctx;
use crate::world::purpose::Purpose;
use crate::world::spec::EtcdSpec;

/// The fixed part of etcd's request timeout, which is 5 s plus two election timeouts. Source: etcd
/// `server/config/config.go`, `ReqTimeout`.
pub(super) const REQUEST_BASE: Span = Span::secs(5);
/// The fixed part of the time that a terminating member waits for client streams, such as API server watches, to close.
/// Source: etcd `server/embed/etcd.go`, `Close` and `stopServers`, which use the request timeout.
pub(super) const DRAIN_BASE: Span = REQUEST_BASE;
/// Interval at which a leader polls whether its leadership transfer has completed. Source: etcd `server.go`,
/// `MoveLeader`.
pub(super) const HANDOVER_POLL: Span = Span::millis(100);
/// Time from the end of the leadership transfer until the process exits. Closing peer connections and the backend takes
/// up to 1 s; this is our estimate of the typical case. Source: etcd `server/embed/etcd.go`, `Close`.
pub(super) const PEER_CLOSE: Span = Span::millis(500);
/// Interval at which a newly started member polls for two active peers, after which it shortens its first election
/// timeout. Source: etcd `server.go`, `adjustTicks`.
pub(super) const ADVANCE_POLL: Span = Span::millis(50);
/// How long a newly started member polls for active peers before it gives up shortening its first election timeout.
/// Source: etcd `rafthttp/peer.go`, `ConnReadTimeout`.
pub(super) const ADVANCE_LIMIT: Span = Span::secs(5);
/// A follower that is more than this many entries behind receives a snapshot. Source: etcd `embed/config.go`,
/// `DefaultSnapshotCatchUpEntries`.
pub(super) const CATCH_UP_ENTRIES: u64 = 5_000;
/// Time to transfer and load a snapshot: 100 MiB at 100 MiB/s, once over the network and once to disk. Our estimate for
/// a small cluster.
pub(super) const SNAPSHOT: Span = Span::secs(2);
/// Time to transfer and write one log entry during catch-up: about 2 KiB at 100 MiB/s. Our estimate.
pub(super) const CATCH_UP_PER_ENTRY: Span = Span::micros(20);

/// The kind of message whose network delay is sampled. It is part of the random key, so different kinds get independent
/// delays.
#[derive(Clone, Copy, Debug)]
pub(super) enum Leg {
    /// A proposal forwarded to the leader. Its delay is keyed by log index.
    Forward,
    /// A log entry sent to a follower. Its delay is keyed by log index.
    Append,
    /// A follower's acknowledgement of a log entry. Its delay is keyed by log index.
    Ack,
    /// A heartbeat. Its delay is keyed by the leader's tick number.
    Beat,
    /// A heartbeat response. Its delay is keyed by the leader's tick number.
    BeatAck,
    /// A vote request. Its delay is keyed by term and kind of vote.
    Ask,
    /// A vote response. Its delay is keyed by term and kind of vote.
    Answer,
    /// The leader's first message on a new replication stream. Its delay is keyed by term and tick number.
    Probe,
    /// A response that tells a stale leader about a newer term. Its delay is keyed by that term.
    Higher,
    /// A leadership transfer message. Its delay is keyed by term.
    HandOver,
}

/// The kind of disk write whose fsync latency is sampled. It is part of the random key.
#[derive(Clone, Copy, Debug)]
pub(super) enum Disk {
    /// A write of one log entry. Its latency is keyed by log index.
    Entry,
    /// A write of the term and vote. Its latency is keyed by term.
    Ballot,
    /// A write of the entries received during catch-up. Its latency is keyed by the last index.
    CatchUp,
}

/// Number of consecutive log entries whose delays are sampled in one batch.
const AHEAD: usize = 8;

/// Cached replication delays to one member for a batch of consecutive log entries. Each sample depends only on its key,
/// so sampling early does not change results.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Ahead {
    /// The leader and first log index of the cached batch, or `None` if the cache is empty.
    of: Option<(usize, u64)>,
    there: [Span; AHEAD],
    fsync: [Span; AHEAD],
    back: [Span; AHEAD],
}

/// Timing and election settings shared by all etcd members.
#[derive(Clone, Copy, Debug)]
pub(super) struct Settings {
    /// The duration of one Raft tick (`--heartbeat-interval`).
    pub(super) tick: Span,
    /// The election timeout in ticks. Each member's randomized timeout is in `election..2 * election`.
    pub(super) election: u32,
    /// The value of `--pre-vote`, or `None` to use the etcd version's default.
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

    /// Returns how long a member waits for a write to commit before failing it. Source: etcd `ReqTimeout`.
    pub(super) fn request_timeout(&self) -> Span {
        REQUEST_BASE + self.ticks(2 * self.election)
    }

    /// Returns the longest time that a terminating member waits for its clients to disconnect.
    pub(super) fn drain(&self) -> Span {
        DRAIN_BASE + self.ticks(2 * self.election)
    }

    pub(super) fn ticks(&self, n: u32) -> Span {
        self.tick * u64::from(n)
    }

    /// Samples the one-way network delay of a message between two members. Zero if `from == to`.
    pub(super) fn wire(&self, ctx: &Ctx<'_>, from: usize, to: usize, leg: Leg, ordinal: u64) -> Span {
        if from == to {
            return Span::ZERO;
        }
        self.network.sample(&mut ctx.draw(Purpose::Network, leg_name(from, to, leg), ordinal))
    }

    /// Samples the fsync latency of a write. Uses the `fsync_busy` distribution, if set, while a container runtime is
    /// using the same disk.
    pub(super) fn fsync(&self, ctx: &Ctx<'_>, member: usize, disk: Disk, ordinal: u64) -> Span {
        let busy = self.fsync_busy.as_ref().filter(|_| ctx.runtimes.work(ctx.now));
        busy.unwrap_or(&self.fsync).sample(&mut ctx.draw(
            Purpose::Fsync,
            member_name(member).part(disk as u64),
            ordinal,
        ))
    }

    /// Returns the three delays of replicating entry `index` to member `to`: delivery, fsync and acknowledgement.
    /// Refills the cache `ahead` when needed.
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

    /// Samples a randomized election timeout in ticks, uniformly from `election..2 * election`. Source: etcd `raft.go`,
    /// `resetRandomizedElectionTimeout`.
    pub(super) fn patience(&self, ctx: &Ctx<'_>, member: usize, ordinal: u64) -> u32 {
        let mut draw = ctx.draw(Purpose::ElectionTimeout, member_name(member), ordinal);
        self.election + draw.below(u64::from(self.election)) as u32
    }
}

fn leg_name(from: usize, to: usize, leg: Leg) -> Name {
    member_name(from).part(to as u64).part(leg as u64)
}

/// Returns the stable name that keys a member's random samples.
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
