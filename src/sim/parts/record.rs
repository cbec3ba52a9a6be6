//! Records the trace of a run: all trace events, and which simulation event scheduled which.

use std::collections::BTreeMap;

use crate::base::{Collect, Id, IdVec, Rate, Span, Time, Version};
use crate::observe::causes::absences::{self, RollCall};
use crate::observe::trace::{DisplayNames, Trace};
use crate::observe::{ObservedEvent, invariants};
use crate::sim::result::outcome::Outcome;
use crate::world::cluster::World;
use crate::world::components::etcd::Etcd;
use crate::world::ids::{NodeId, PodId};
use crate::world::messages::fact::Fact;

#[derive(Clone, Debug, Default)]
pub(in crate::sim) struct TraceRecorder {
    records: Vec<ObservedEvent>,
    /// For each simulation event, the event that scheduled it, or itself if none did. Events scheduled by the same
    /// event have consecutive numbers.
    event_parents: Vec<u32>,
    /// For each record of a kube-proxy sync that used stale EndpointSlices: its index and the number of missed changes.
    missed_changes_by_record: BTreeMap<u32, u32>,
    /// Periodic samples of each etcd member's Raft term and last log index.
    etcd_log_samples: Vec<(Time, Vec<(u64, u64)>)>,
    next_etcd_sample_at: Time,
    notes: Notes,
}

/// What is recorded besides the [`Trace`], which cannot get new fields.
#[derive(Clone, Debug, Default)]
pub(in crate::sim) struct Notes {
    /// The version of each node that exists at the start.
    first_versions: IdVec<NodeId, Version>,
    roll_calls: Vec<RollCall>,
}

impl Notes {
    pub(in crate::sim) fn add_to(self, outcome: &mut Outcome, trace: &Trace) {
        let chain = absences::explain(trace, &self.roll_calls);
        let reasons = outcome.reasons.iter_mut().chain(&mut outcome.accepted.violations);
        for reason in reasons.filter(|reason| reason.invariant == invariants::ETCD_QUORUM) {
            reason.cause = chain.iter().map(|link| link.line.clone()).collect_vec();
        }
        outcome.backdrop.quorum_chain = chain;
        outcome.backdrop.first_versions = self.first_versions;
    }
}

/// Interval between samples of the etcd logs. They grow with every write, but charts need no finer resolution.
const ETCD_LOG_SAMPLE_INTERVAL: Span = Span::secs(1);

/// In a run with more nodes than this and more than [`DETAILED_TRACE_MAX_PODS`] pods, routine kube-proxy syncs are not
/// recorded. Their number is nodes times endpoint changes, which takes gigabytes at 1,000 nodes.
const DETAILED_TRACE_MAX_NODES: usize = 256;
/// The HTML report shows each kube-proxy's routing rules only for runs with at most this many pods.
const DETAILED_TRACE_MAX_PODS: usize = 3_000;

/// Whether these trace events are only kube-proxy syncs in a large cluster, and so are left out of the trace. Such a
/// sync neither starts nor ends a risk of losing requests.
pub(in crate::sim) fn is_omitted_sync(trace_events: &[Fact], world: &World) -> bool {
    world.cloud().instances().len() > DETAILED_TRACE_MAX_NODES
        && world.store().pods().len() > DETAILED_TRACE_MAX_PODS
        && trace_events.iter().all(|fact| matches!(fact, Fact::RulesProgrammed { .. }))
}

impl TraceRecorder {
    pub(in crate::sim) fn new(world: &World) -> TraceRecorder {
        let first_versions = world.cloud().instances().iter().map(|instance| instance.version).collect();
        TraceRecorder { notes: Notes { first_versions, roll_calls: Vec::new() }, ..TraceRecorder::default() }
    }

    pub(in crate::sim) fn record_event_parent(&mut self, parent_event: u64, first_child: u64, children_end: u64) {
        let own_ids = self.event_parents.len() as u32..first_child as u32;
        self.event_parents.extend(own_ids);
        self.event_parents.resize(children_end as usize, parent_event as u32);
    }

    pub(in crate::sim) fn record_trace_event(&mut self, trace_event: ObservedEvent, world: &World) {
        if let Fact::RulesProgrammed { node, app } = trace_event.fact {
            let behind = world.slices_missed(node, app);
            if behind > 0 {
                self.missed_changes_by_record.insert(self.records.len() as u32, behind);
            }
        }
        if let Fact::MemberLeads { .. } = trace_event.fact {
            self.next_etcd_sample_at = trace_event.at;
        }
        if let Fact::QuorumIs { .. } = trace_event.fact {
            let absent = world.etcd().absent_voters().collect_vec();
            self.notes.roll_calls.push(RollCall { record: self.records.len(), absent });
        }
        self.records.push(trace_event);
    }

    pub(in crate::sim) fn sample_etcd_logs(&mut self, now: Time, etcd: &Etcd) {
        if now < self.next_etcd_sample_at {
            return;
        }
        self.next_etcd_sample_at = now + ETCD_LOG_SAMPLE_INTERVAL;
        let logs = etcd.logs(now).collect_vec();
        if self.etcd_log_samples.last().is_none_or(|(_, before)| *before != logs) {
            self.etcd_log_samples.push((now, logs));
        }
    }

    /// Builds the finished trace. `faults` has the display name of each fault.
    pub(in crate::sim) fn into_trace(self, world: &World, faults: Vec<String>) -> (Trace, Notes) {
        let event = |place: usize| self.records[place].event;
        let begins = |place: &usize| *place == 0 || event(place - 1) != event(*place);
        let mut by_event = (0..self.records.len()).filter(begins).map(|place| place as u32).collect_vec();
        by_event.sort_unstable_by_key(|place| event(*place as usize));
        let instances = world.cloud().instances();
        let trace = Trace {
            records: self.records,
            parents: self.event_parents,
            by_event,
            names: DisplayNames { faults, ..trace_display_names(world) },
            end: world.now(),
            versions: instances.iter().map(|instance| instance.version).collect(),
            hosts: world.store().pods().ids().map(|pod| world.store().pods().now(pod).node).collect(),
            masters: world.spec().control_plane.replicas,
            behind: self.missed_changes_by_record,
            logs: self.etcd_log_samples,
            rates: rate_timeline(world),
        };
        (trace, self.notes)
    }
}

/// The most request rate changes that a trace keeps. Periodic traffic over many days has more than a chart can show.
const MAX_RATE_CHANGES: usize = 10_000;

/// The request rate summed over all clients, with one entry for each time at which it changes.
fn rate_timeline(world: &World) -> Vec<(Time, Rate)> {
    let groups = &world.spec().groups;
    let all = |at: Time| groups.iter().fold(0_u64, |sum, group| sum.saturating_add(group.rate_at(at).micros()));
    let next = |at: Time| groups.iter().filter_map(|group| group.next_change(at)).min();
    let moments = std::iter::successors(Some(Time::ZERO), |at| next(*at).filter(|at| *at < world.now()));
    moments.take(MAX_RATE_CHANGES).map(|at| (at, Rate::from_micros(all(at)))).collect_vec()
}

fn trace_display_names(world: &World) -> DisplayNames {
    let (spec, store, instances) = (world.spec(), world.store(), world.cloud().instances());
    let mut nodes: IdVec<NodeId, String> = instances.iter().map(|instance| instance.label.clone()).collect();
    for member in world.etcd_members().filter(|_| world.has_external_etcd()) {
        if let Some(host) = world.etcd_host(member) {
            nodes[host] = DisplayNames::external_host(member);
        }
    }
    let pods: IdVec<PodId, String> = store.pods().ids().map(|pod| store.pod_label(pod, spec)).collect();
    let group = |group: &crate::world::spec::traffic::ClientGroupSpec| {
        let proxy = group.via.map(|via| spec.apps[via].name.as_str());
        DisplayNames::group_name(&spec.apps[group.app].name, &group.name, proxy)
    };
    let pdbs = |app| {
        let budgets = store.budgets_of(app).iter().map(|budget| &spec.budgets[budget.index()]);
        budgets.map(|budget| spec.pdb_name(budget).to_owned()).collect_vec()
    };
    debug_assert!(pods.len() <= u32::MAX as usize && nodes.len() == instances.ids().count());
    DisplayNames {
        nodes,
        master_of: instances.iter().map(|instance| instance.master).collect(),
        zones: instances.iter().map(|instance| instance.zone).collect(),
        pools: spec.pools.iter().map(|pool| pool.name.clone()).collect(),
        app_of: store.pods().ids().map(|pod| store.pods().app(pod)).collect(),
        pods,
        apps: spec.apps.iter().map(|app| app.name.clone()).collect(),
        pdbs: spec.apps.ids().map(pdbs).collect(),
        groups: spec.groups.iter().map(group).collect(),
        webhooks: spec.webhooks.iter().map(|webhook| webhook.name.clone()).collect(),
        faults: Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_event_records_the_event_that_scheduled_it() {
        let mut recorder = TraceRecorder::default();
        recorder.record_event_parent(0, 1, 4);
        recorder.record_event_parent(2, 4, 4);
        recorder.record_event_parent(3, 4, 5);
        assert_eq!(recorder.event_parents, [0, 0, 0, 0, 3]);
    }
}
