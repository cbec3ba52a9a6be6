//! The run digest: a hash of all trace events (`Fact`s) except `TaskKilled` and `SlowPull`, in their order.
//!
//! Each event is encoded as a fixed number for its kind, the names of the objects involved, and little-endian integers.
//! Floats, links between events and allocation-order IDs are excluded. A new kind of event gets a new number, so
//! digests of runs that do not emit it stay the same.

use super::ObservedEvent;
use crate::base::{Id, Name, Version, name::mix};
use crate::world::ids::{AppId, GroupId, MasterId, NodeId, PodId, PoolId, ProbeId};
use crate::world::instance::LaunchFailure;
use crate::world::messages::fact::{Fact, UpgradeUnit};
use crate::world::store::change::ApiError;
use crate::world::store::objects::{Component, Endpoint, NodeReady};
use crate::world::tables::watch::ClientKind;

/// Maps object IDs to names, so that a run's trace hash does not depend on the order in which IDs were allocated.
pub(crate) trait StableNames {
    fn pod(&self, pod: PodId) -> Name;
    fn node(&self, node: NodeId) -> Name;
    fn app(&self, app: AppId) -> Name;
    fn group(&self, group: GroupId) -> Name;
    fn pool(&self, pool: PoolId) -> Name;
    fn probe(&self, probe: ProbeId) -> Name;
}

/// A running 128-bit hash of trace events, finalized with BLAKE3.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Digest {
    lanes: [u64; 2],
    word_count: u64,
}

impl Default for Digest {
    fn default() -> Self {
        Digest { lanes: [0x243f_6a88_85a3_08d3, 0x1319_8a2e_0370_7344], word_count: 0 }
    }
}

impl Digest {
    fn absorb_u64_into_hash(&mut self, word: u64) {
        self.word_count += 1;
        self.lanes[0] = mix(self.lanes[0] ^ word);
        self.lanes[1] = mix(self.lanes[1].rotate_left(23).wrapping_add(word ^ self.lanes[0]));
    }

    /// Adds a trace event and its time to the hash.
    pub(crate) fn observe(&mut self, observed: &ObservedEvent, names: &impl StableNames) {
        if matches!(observed.fact, Fact::TaskKilled { .. } | Fact::SlowPull { .. }) {
            return;
        }
        let mut words = [0_u64; 6];
        let used = encode_event(&observed.fact, names, &mut words);
        self.absorb_u64_into_hash(observed.at.nanos());
        for word in &words[..used] {
            self.absorb_u64_into_hash(*word);
        }
    }

    /// Returns the digest of the events so far, as 32 hexadecimal digits.
    pub(crate) fn hex(&self) -> String {
        let mut hasher = blake3::Hasher::new();
        for word in [self.lanes[0], self.lanes[1], self.word_count] {
            hasher.update(&word.to_le_bytes());
        }
        hasher.finalize().to_hex()[..32].to_owned()
    }
}

fn encode_upgrade_target(unit: UpgradeUnit, names: &impl StableNames) -> u64 {
    match unit {
        UpgradeUnit::Node(node) => names.node(node).0,
        UpgradeUnit::Pool(pool) => names.pool(pool).0,
        UpgradeUnit::Masters => 1,
        UpgradeUnit::Cluster => 2,
    }
}

fn encode_optional_pool(pool: Option<PoolId>, names: &impl StableNames) -> u64 {
    pool.map_or(0, |pool| names.pool(pool).0)
}

fn encode_version(version: Version) -> u64 {
    u64::from(version.minor) << 16 | u64::from(version.patch)
}

fn encode_optional_pod(pod: Option<PodId>, names: &impl StableNames) -> u64 {
    pod.map_or(0, |pod| names.pod(pod).0)
}

fn encode_component(component: Component) -> u64 {
    match component {
        Component::ControllerManager => 0,
        Component::Scheduler => 1,
    }
}

/// Encodes an API client for hashing: a code for its kind, and the identity of its node, pod or upgrade tool.
fn encode_api_client(client: ClientKind, names: &impl StableNames) -> (u64, u64) {
    match client {
        ClientKind::Kubelet(of) => (0, names.node(of).0),
        ClientKind::Proxy(of) => (1, names.node(of).0),
        ClientKind::Router(of, _) => (2, names.pod(of).0),
        ClientKind::Elected(of, on) => (3 + encode_component(of), encode_master(on)),
        ClientKind::Operator(of) => (8, of.index() as u64),
    }
}

fn encode_api_error(error: ApiError) -> u64 {
    match error {
        ApiError::Refused => 0,
        ApiError::Reset => 1,
        ApiError::Timeout => 2,
        ApiError::Unavailable => 3,
        ApiError::TooManyRequests => 4,
        ApiError::Conflict => 5,
        ApiError::NotFound => 6,
        ApiError::SeveralBudgets => 7,
        ApiError::Forbidden => 8,
        ApiError::Webhook => 20,
        ApiError::Members => 9,
    }
}

fn encode_master(member: MasterId) -> u64 {
    member.index() as u64
}

fn encode_optional_master(member: Option<MasterId>) -> u64 {
    member.map_or(0, |member| encode_master(member) + 1)
}

fn encode_api_result(result: Result<(), ApiError>) -> u64 {
    result.map_or_else(|why| encode_api_error(why) + 1, |()| 0)
}

fn encode_endpoint(endpoint: Endpoint) -> u64 {
    match endpoint {
        Endpoint::Absent => 0,
        Endpoint::Ready => 1,
        Endpoint::Terminating => 2,
    }
}

const fn encode_launch_failure(why: LaunchFailure) -> u64 {
    match why {
        LaunchFailure::Quota => 0,
        LaunchFailure::Zone => 1,
        LaunchFailure::Failed | LaunchFailure::SubnetFull(_) => 2,
        LaunchFailure::NoHost => 3,
    }
}

fn encode_node_readiness(ready: NodeReady) -> u64 {
    match ready {
        NodeReady::True => 0,
        NodeReady::False => 1,
        NodeReady::Unknown => 2,
    }
}

/// Returns the number that stands for this kind of trace event in the run's hash. Never reuse or change a number. Kinds
/// that share a number differ in how many fields they have.
#[inline]
fn type_tag(fact: &Fact) -> u64 {
    match fact {
        Fact::PodCreated { .. } => 1,
        Fact::PodBound { .. } => 2,
        Fact::PodStarted { .. } => 3,
        Fact::PodListens { .. } => 4,
        Fact::PodReady { .. } => 5,
        Fact::PodDeleting { .. } => 6,
        Fact::PodTerminating { .. } => 7,
        Fact::PodKilled { .. } => 8,
        Fact::PodExited { .. } => 9,
        Fact::PodSilent { .. } => 10,
        Fact::PodRestarted { .. } => 11,
        Fact::PodGone { .. } => 12,
        Fact::EndpointSet { .. } => 13,
        Fact::RulesProgrammed { .. } => 14,
        Fact::MachineLaunched { .. } => 15,
        Fact::MachineStopping { .. } => 16,
        Fact::MachineOff { .. } => 17,
        Fact::MachineUp { .. } => 18,
        Fact::NodeRegistered { .. } => 19,
        Fact::NodeReadyIs { .. } => 20,
        Fact::NodeCordoned { .. } => 21,
        Fact::NodeDeleted { .. } => 22,
        Fact::Evicted { .. } => 23,
        Fact::EvictionRefused { .. } => 24,
        Fact::MemberStarted { .. } => 25,
        Fact::MemberStopped { .. } => 26,
        Fact::MemberLeads { .. } => 27,
        Fact::MemberYields { .. } => 28,
        Fact::QuorumIs { .. } => 29,
        Fact::ServerReady { .. } => 30,
        Fact::ServerStopping { .. } => 31,
        Fact::ServerStopped { .. } => 32,
        Fact::ServerInRotation { .. } => 33,
        Fact::ApiServes { .. } => 34,
        Fact::ApiFailed { .. } => 35,
        Fact::SkewBroken { .. } => 36,
        Fact::LeaseTaken { .. } => 37,
        Fact::LeaseLost { .. } => 38,
        Fact::StepBegan { .. } => 39,
        Fact::StepEnded { .. } => 40,
        Fact::PlanEnded { .. } => 41,
        Fact::RequestsLost { .. } => 42,
        Fact::Exposed { .. } => 43,
        Fact::ExposureBegan { .. } => 44,
        Fact::ExposureEnded { .. } => 45,
        Fact::FaultInjected { .. } => 46,
        Fact::FaultRepaired { .. } => 47,
        Fact::Probed { .. } => 48,
        Fact::MemberIs { .. } => 49,
        Fact::MemberRefused { .. } => 50,
        Fact::ApiMissed { .. } => 51,
        Fact::PullFailed { .. } => 54,
        Fact::SnapshotTaken => 52,
        Fact::Restored { .. } => 53,
        Fact::PodPreempted { .. } => 60,
        Fact::RolloutStalled { .. } => 61,
        Fact::LaunchRefused { .. } => 70,
        Fact::AppScaled { .. } => 71,
        Fact::RolloutIs { .. } => 80,
        Fact::WebhookFailed { .. } => 81,
        Fact::RouterFollows { .. } => 82,
        Fact::MemberCorrupt { .. } => 83,
        Fact::ClientServed { .. } => 84,
        Fact::AppQuorumIs { .. } | Fact::AppLeaderIs { .. } | Fact::PodInSync { .. } | Fact::AppServes { .. } => 110,
        Fact::EvictionDenied { .. } | Fact::OperatorDeletes { .. } | Fact::AppWaits { .. } => 111,
        Fact::PodCompleted { .. } | Fact::TaskKilled { .. } | Fact::SlowPull { .. } => 112,
    }
}

/// Writes `fields` into `words` after the event's type tag. Returns the number of words used, including the tag.
fn write_fields(words: &mut [u64; 6], fields: &[u64]) -> usize {
    words[1..=fields.len()].copy_from_slice(fields);
    fields.len() + 1
}

/// Encodes the fields of an etcd cluster event. Returns the number of words used, including the tag.
fn encode_etcd_event(fact: &Fact, words: &mut [u64; 6]) -> usize {
    let mut put = |fields: &[u64]| write_fields(words, fields);
    match *fact {
        Fact::MemberStarted { member } | Fact::MemberStopped { member } => put(&[encode_master(member)]),
        Fact::MemberLeads { member, term } | Fact::MemberYields { member, term } => put(&[encode_master(member), term]),
        Fact::MemberIs { member, standing } => put(&[encode_master(member), standing as u64]),
        Fact::MemberCorrupt { member } => put(&[encode_master(member)]),
        Fact::QuorumIs { up, voters } => put(&[u64::from(up), u64::from(voters)]),
        Fact::MemberRefused { member, version, cluster } => {
            put(&[encode_master(member), u64::from(version.minor), u64::from(cluster.minor)])
        }
        Fact::Restored { age, writes, gone, back, nodes } => {
            put(&[age.as_nanos(), writes, u64::from(gone), u64::from(back), u64::from(nodes)])
        }
        _ => 1,
    }
}

/// Encodes the fields of an API server or API client event. Returns the number of words used, including the tag.
fn encode_api_event(fact: &Fact, names: &impl StableNames, words: &mut [u64; 6]) -> usize {
    let mut put = |fields: &[u64]| write_fields(words, fields);
    match *fact {
        Fact::SkewBroken { master: server, server: theirs, client } => {
            put(&[encode_master(server), u64::from(theirs.minor), u64::from(client.minor)])
        }
        Fact::ServerReady { master } | Fact::ServerStopping { master } | Fact::ServerStopped { master } => {
            put(&[encode_master(master)])
        }
        Fact::ServerInRotation { master: server, used } => put(&[encode_master(server), u64::from(used)]),
        Fact::ApiServes { answering, in_rotation } => put(&[u64::from(answering), u64::from(in_rotation)]),
        Fact::ApiFailed { error: why } => put(&[encode_api_error(why)]),
        Fact::LeaseTaken { component: of, master: holder } | Fact::LeaseLost { component: of, master: holder } => {
            put(&[encode_component(of), encode_master(holder)])
        }
        Fact::Probed { probe, target, sent, result, took } => {
            let (target, result) = (encode_optional_master(target), encode_api_result(result));
            put(&[names.probe(probe).0, target, sent.nanos(), result, took.as_nanos()])
        }
        Fact::ClientServed { client: of, served } => {
            let (kind, whose) = encode_api_client(of, names);
            put(&[kind, whose, u64::from(served)])
        }
        Fact::WebhookFailed { webhook, master: server, loss, ignored } => {
            put(&[webhook.index() as u64, encode_master(server), loss as u64, u64::from(ignored)])
        }
        _ => 1,
    }
}

/// Encodes the fields of an instance or Node event. Returns the number of words used, including the tag.
fn encode_node_event(fact: &Fact, names: &impl StableNames, words: &mut [u64; 6]) -> usize {
    let mut put = |fields: &[u64]| write_fields(words, fields);
    match *fact {
        Fact::MachineLaunched { node }
        | Fact::MachineStopping { node }
        | Fact::MachineOff { node }
        | Fact::MachineUp { node }
        | Fact::NodeDeleted { node } => put(&[names.node(node).0]),
        Fact::NodeRegistered { node, version: its } => put(&[names.node(node).0, encode_version(its)]),
        Fact::NodeReadyIs { node, ready: said } => put(&[names.node(node).0, encode_node_readiness(said)]),
        Fact::NodeCordoned { node, unschedulable } => put(&[names.node(node).0, u64::from(unschedulable)]),
        Fact::LaunchRefused { pool, slot, why } => {
            put(&[encode_optional_pool(pool, names), u64::from(slot), encode_launch_failure(why)])
        }
        _ => 1,
    }
}

/// Encodes the fields of an upgrade or rollout event. Returns the number of words used, including the tag.
fn encode_upgrade_event(fact: &Fact, names: &impl StableNames, words: &mut [u64; 6]) -> usize {
    let mut put = |fields: &[u64]| write_fields(words, fields);
    match *fact {
        Fact::StepBegan { actor, unit: of, phase } | Fact::StepEnded { actor, unit: of, phase } => {
            put(&[actor.index() as u64, encode_upgrade_target(of, names), phase as u64])
        }
        Fact::PlanEnded { actor, completed } => put(&[actor.index() as u64, u64::from(completed)]),
        Fact::RolloutStalled { app } => put(&[names.app(app).0]),
        Fact::AppScaled { app, replicas } => put(&[names.app(app).0, u64::from(replicas)]),
        Fact::RolloutIs { app, stage, percent } => put(&[names.app(app).0, stage as u64, u64::from(percent)]),
        _ => 1,
    }
}

/// Encodes the fields of an event about lost or at-risk requests. Returns the number of words used, including the tag.
fn encode_request_loss_event(fact: &Fact, names: &impl StableNames, words: &mut [u64; 6]) -> usize {
    let mut put = |fields: &[u64]| write_fields(words, fields);
    let (group_name, pod_name) = (|group| names.group(group).0, |pod| encode_optional_pod(pod, names));
    match *fact {
        Fact::RequestsLost { group, pod, loss, count, since } => {
            put(&[group_name(group), pod_name(pod), loss as u64, count, since.nanos()])
        }
        Fact::Exposed { group, pod, loss, lasting } => {
            put(&[group_name(group), pod_name(pod), loss as u64, lasting.as_nanos()])
        }
        Fact::ExposureBegan { group, pod, loss } | Fact::ExposureEnded { group, pod, loss } => {
            put(&[group_name(group), pod_name(pod), loss as u64])
        }
        _ => 1,
    }
}

/// Encodes the fields of an event about a replicated application or its operator. Returns the number of words used,
/// including the tag.
fn encode_app_event(fact: &Fact, names: &impl StableNames, words: &mut [u64; 6]) -> usize {
    let mut put = |fields: &[u64]| write_fields(words, fields);
    match *fact {
        Fact::AppQuorumIs { app, up, needed, lagging } => {
            put(&[names.app(app).0, u64::from(up), u64::from(needed), u64::from(lagging)])
        }
        Fact::AppLeaderIs { app, leader } => put(&[names.app(app).0, encode_optional_pod(leader, names)]),
        Fact::AppServes { app, serves } => put(&[names.app(app).0, u64::from(serves)]),
        Fact::AppWaits { app, step, target } => put(&[names.app(app).0, step as u64, names.app(target).0]),
        _ => 1,
    }
}

/// Encodes a trace event into `words`, tag first, and returns the number of words used.
fn encode_event(fact: &Fact, names: &impl StableNames, words: &mut [u64; 6]) -> usize {
    words[0] = type_tag(fact);
    let mut put = |fields: &[u64]| write_fields(words, fields);
    match *fact {
        Fact::PodCreated { pod }
        | Fact::PodStarted { pod }
        | Fact::PodListens { pod }
        | Fact::ApiMissed { pod }
        | Fact::PullFailed { pod }
        | Fact::PodDeleting { pod }
        | Fact::PodTerminating { pod }
        | Fact::PodKilled { pod }
        | Fact::PodExited { pod }
        | Fact::PodSilent { pod }
        | Fact::PodRestarted { pod }
        | Fact::PodGone { pod }
        | Fact::PodInSync { pod }
        | Fact::OperatorDeletes { pod }
        | Fact::PodCompleted { pod }
        | Fact::TaskKilled { pod, .. }
        | Fact::SlowPull { pod, .. }
        | Fact::Evicted { pod } => put(&[names.pod(pod).0]),
        Fact::PodPreempted { pod, by } => put(&[names.pod(pod).0, names.pod(by).0]),
        Fact::PodBound { pod, node } => put(&[names.pod(pod).0, names.node(node).0]),
        Fact::PodReady { pod, ready } => put(&[names.pod(pod).0, u64::from(ready)]),
        Fact::EndpointSet { pod, endpoint } => put(&[names.pod(pod).0, encode_endpoint(endpoint)]),
        Fact::RulesProgrammed { node, app } => put(&[names.node(node).0, names.app(app).0]),
        Fact::MachineLaunched { .. }
        | Fact::MachineStopping { .. }
        | Fact::MachineOff { .. }
        | Fact::MachineUp { .. }
        | Fact::LaunchRefused { .. }
        | Fact::NodeRegistered { .. }
        | Fact::NodeReadyIs { .. }
        | Fact::NodeCordoned { .. }
        | Fact::NodeDeleted { .. } => encode_node_event(fact, names, words),
        Fact::EvictionRefused { pod, error: why } => put(&[names.pod(pod).0, encode_api_error(why)]),
        Fact::MemberStarted { .. } | Fact::MemberStopped { .. } => encode_etcd_event(fact, words),
        Fact::MemberLeads { .. } | Fact::MemberYields { .. } => encode_etcd_event(fact, words),
        Fact::SnapshotTaken
        | Fact::QuorumIs { .. }
        | Fact::Restored { .. }
        | Fact::MemberIs { .. }
        | Fact::MemberCorrupt { .. }
        | Fact::MemberRefused { .. } => encode_etcd_event(fact, words),
        Fact::ServerReady { .. }
        | Fact::ServerStopping { .. }
        | Fact::ServerStopped { .. }
        | Fact::ServerInRotation { .. }
        | Fact::ApiServes { .. }
        | Fact::ApiFailed { .. }
        | Fact::ClientServed { .. }
        | Fact::LeaseTaken { .. }
        | Fact::LeaseLost { .. }
        | Fact::Probed { .. }
        | Fact::SkewBroken { .. }
        | Fact::WebhookFailed { .. } => encode_api_event(fact, names, words),
        Fact::StepBegan { .. } | Fact::StepEnded { .. } => encode_upgrade_event(fact, names, words),
        Fact::PlanEnded { .. } | Fact::AppScaled { .. } => encode_upgrade_event(fact, names, words),
        Fact::RolloutIs { .. } | Fact::RolloutStalled { .. } => encode_upgrade_event(fact, names, words),
        Fact::RequestsLost { .. } | Fact::Exposed { .. } | Fact::ExposureBegan { .. } | Fact::ExposureEnded { .. } => {
            encode_request_loss_event(fact, names, words)
        }
        Fact::AppServes { .. } | Fact::AppWaits { .. } => encode_app_event(fact, names, words),
        Fact::AppQuorumIs { .. } | Fact::AppLeaderIs { .. } => encode_app_event(fact, names, words),
        Fact::EvictionDenied { pod, webhook } => put(&[names.pod(pod).0, webhook.index() as u64]),
        Fact::RouterFollows { pod, app } => put(&[names.pod(pod).0, names.app(app).0]),
        Fact::FaultInjected { fault } | Fact::FaultRepaired { fault } => put(&[fault.index() as u64]),
    }
}
