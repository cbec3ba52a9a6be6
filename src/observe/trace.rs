//! A run's full trace: events with their times and causes, used for charts and explanations.

use super::ObservedEvent;
use std::collections::BTreeMap;

use crate::base::{IdVec, Rate, Time};
use crate::world::ids::{AppId, GroupId, MasterId, NodeId, PodId, PoolId, WebhookId, ZoneId};

/// Display names of the objects in a run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DisplayNames {
    /// Node names, such as `master-1`, `workers-2`, or `workers-2.1` for its first replacement.
    pub nodes: IdVec<NodeId, String>,
    /// For each node, its position in the control plane, or `None` for a worker.
    pub master_of: IdVec<NodeId, Option<MasterId>>,
    pub(crate) zones: IdVec<NodeId, ZoneId>,
    pub(crate) pools: IdVec<PoolId, String>,
    /// Pod names, such as `web-7`.
    pub pods: IdVec<PodId, String>,
    /// The workload of each pod.
    pub app_of: IdVec<PodId, AppId>,
    /// Workload names, such as `web`.
    pub apps: IdVec<AppId, String>,
    /// The names of the PodDisruptionBudgets that select each workload's pods, without those of an operator.
    pub(crate) pdbs: IdVec<AppId, Vec<String>>,
    /// Admission webhook names.
    pub webhooks: IdVec<WebhookId, String>,
    /// Client group names, such as `web/new`.
    pub groups: IdVec<GroupId, String>,
    /// Fault descriptions, such as `etcd-member-stop at master-2`.
    pub faults: Vec<String>,
}

impl DisplayNames {
    /// The name of the machine of an external etcd member. No Node can have it, so it also shows the topology.
    pub(crate) fn external_host(member: MasterId) -> String {
        format!("etcd-{} (external)", member.0 + 1)
    }

    /// The number of members of external etcd, or 0 if etcd is stacked.
    pub(crate) fn external_members(&self) -> u32 {
        let has_host = |member: &u32| {
            let host = Self::external_host(MasterId(*member));
            self.nodes.iter().any(|name| *name == host)
        };
        (0..u32::MAX).take_while(has_host).count() as u32
    }

    /// The name of a client group. The public functions that take only a [`Trace`] have no other way to learn a group's
    /// workloads, so [`Self::serving_workloads`] must be able to reverse this. All parts are DNS labels.
    pub(crate) fn group_name(backend: &str, group: &str, proxy: Option<&str>) -> String {
        proxy.map_or_else(|| format!("{backend}/{group}"), |proxy| format!("{backend}/{group} via {proxy}"))
    }

    /// Returns the workload that answers a client group's requests, and the workload that the clients connect to (such
    /// as an ingress controller).
    pub(crate) fn serving_workloads(&self, group: GroupId) -> Option<[AppId; 2]> {
        let (backend, rest) = self.groups.get(group)?.split_once('/')?;
        let entry = rest.split_once(" via ").map_or(backend, |(_, entry)| entry);
        let find = |name: &str| self.apps.entries().find(|(_, known)| *known == name).map(|(app, _)| app);
        Some([find(backend)?, find(entry)?])
    }
}

/// The full recorded history of a run.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Trace {
    /// Trace events in emission order.
    pub records: Vec<ObservedEvent>,
    /// For each simulation event, the ID of the event that scheduled it. A root event has its own ID.
    pub parents: Vec<u32>,
    /// For each simulation event that emitted trace events, the index in `records` of the first of them. Sorted.
    pub by_event: Vec<u32>,
    /// Display names of the nodes, pods and other objects.
    pub names: DisplayNames,
    /// When the run ended.
    pub end: Time,
    /// The Kubernetes version of each node, such as `1.14.10`.
    pub versions: IdVec<NodeId, crate::base::Version>,
    /// The node that each pod was bound to, if any.
    pub hosts: IdVec<PodId, Option<NodeId>>,
    /// Number of control-plane nodes.
    pub masters: u32,
    /// For each kube-proxy sync (`RulesProgrammed`) that was already out of date, its index in `records` and the number
    /// of EndpointSlice changes that it missed.
    pub behind: BTreeMap<u32, u32>,
    /// Each etcd member's Raft term and last log index, sampled at most once per second and stored only on change.
    pub logs: Vec<(Time, Vec<(u64, u64)>)>,
    /// The total client request rate, recorded at each time that it changes.
    pub rates: Vec<(Time, Rate)>,
}

impl Trace {
    /// Returns the simulation event that scheduled `event`, or `None` for a root.
    pub fn parent(&self, event: u64) -> Option<u64> {
        let parent = *self.parents.get(usize::try_from(event).ok()?)?;
        (u64::from(parent) != event).then_some(u64::from(parent))
    }

    /// Returns the trace events that one simulation event emitted, with their indices in `records`.
    pub fn facts_of(&self, event: u64) -> impl Iterator<Item = (usize, &ObservedEvent)> {
        let found = self.by_event.binary_search_by_key(&event, |index| self.records[*index as usize].event);
        let start = found.map_or(self.records.len(), |found| self.by_event[found] as usize);
        let own = self.records[start..].iter().take_while(move |record| record.event == event);
        own.enumerate().map(move |(offset, record)| (start + offset, record))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_group_name_identifies_its_backend_and_proxy() {
        let groups = [None, Some("ingress")].map(|proxy| DisplayNames::group_name("web", "via", proxy));
        let apps = ["ingress", "web"].map(str::to_owned);
        let names =
            DisplayNames { apps: IdVec::from_iter(apps), groups: IdVec::from_iter(groups), ..Default::default() };
        assert_eq!(names.serving_workloads(GroupId(0)), Some([AppId(1), AppId(1)]));
        assert_eq!(names.serving_workloads(GroupId(1)), Some([AppId(1), AppId(0)]));
    }
}
