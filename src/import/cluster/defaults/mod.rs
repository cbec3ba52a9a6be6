//! Fills what no source has said. Each default is an assumption. Those that depend on the workloads come later, in
//! `node_sizing`.

pub(crate) mod capacity;
mod growth;
pub(crate) mod instance_types;
mod labels;
pub(crate) mod zones;

use super::pool::{Format, Machine, NodePool};
use super::{Cluster, ControlPlaneNodes};
use crate::base::Collect;
use crate::import::output::basis::Basis;
use crate::import::output::tables::{UnsupportedField, ValueWithOrigin};
use crate::scenario::guesses::row::Guess;

/// The number of control-plane nodes if the input does not show it. An estimate.
pub(super) const ASSUMED_CONTROL_PLANE_NODES: u32 = 3;
/// Source: eksctl `defaults.go`, DefaultNodeType.
const EKSCTL_INSTANCE_TYPE: &str = "m5.large";
pub(super) const AUTOSCALER_ACTOR: &str = "cluster-autoscaler";

pub(super) fn apply(cluster: &mut Cluster) {
    if cluster.lacks_endpoint && cluster.settings.iter().all(|line| !line.key.starts_with("control_plane.replicas")) {
        cluster.assume_control_plane();
    }
    for pool in &mut cluster.pools {
        pool.count = pool.size();
        pool.is_autoscaled.get_or_insert(cluster.autoscaler.is_some());
        size_machines(pool);
    }
    remove_empty_pools(cluster);
    zones::apply(cluster);
    labels::apply(cluster);
    growth::apply(cluster);
}

impl Cluster {
    /// Names an empty pool that the scenario does not have.
    pub(crate) fn leave_out(&mut self, pool: &NodePool) {
        let reason = format!("node pool {} has no nodes, so the scenario leaves it out", pool.name);
        self.unsupported_fields.extend(pool.defined_at.map(|at| UnsupportedField::new("node pool", &reason, at)));
        self.unused.push(format!("node pool {} (it has no nodes)", pool.name));
    }

    /// Assumes the size of a self-hosted control plane, unless it is known.
    pub(super) fn assume_control_plane(&mut self) {
        let count = match self.lacks_endpoint {
            true => ValueWithOrigin::assumed(
                Basis::Worst,
                1,
                "without `controlPlaneEndpoint`, kubeadm joins no second node",
            ),
            false => ValueWithOrigin::assumed(
                Guess::PlaneCount,
                ASSUMED_CONTROL_PLANE_NODES,
                "the input has no control-plane nodes",
            ),
        };
        self.control_plane.get_or_insert(ControlPlaneNodes { count, zone_count: None, allocatable: None });
    }
}

impl NodePool {
    /// The number of nodes, which only Nodes can put below the minimum. `None` if the workloads decide it.
    pub(super) fn size(&self) -> Option<ValueWithOrigin<u32>> {
        if !self.nodes.is_empty() {
            return self.count.clone();
        }
        let min = self.limits.and_then(|limits| Some(ValueWithOrigin::from_input(limits.min?, limits.location)));
        let stated = min.into_iter().chain(self.count.clone()).max_by_key(|count| count.value);
        stated.or_else(|| {
            let (count, reason) = tool_default_count(self.format)?;
            Some(ValueWithOrigin::assumed(
                Basis::Default,
                self.limits.map_or(count, |limits| limits.clamp(count)),
                reason,
            ))
        })
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.size().is_some_and(|count| count.value == 0)
    }
}

/// Sources: eksctl's documented default for `desiredCapacity`; kops `populateinstancegroup_spec.go`; cluster-api
/// `api/core/v1beta1`.
const fn tool_default_count(format: Format) -> Option<(u32, &'static str)> {
    match format {
        Format::Eksctl => Some((2, "eksctl defaults to 2 nodes")),
        Format::Kops => Some((2, "kOps defaults to 2 nodes")),
        Format::ClusterApi => Some((1, "Cluster API defaults to 1 replica")),
        Format::Assumed
        | Format::Nodes
        | Format::Pods
        | Format::Terraform
        | Format::Karpenter
        | Format::Kind
        | Format::Facts => None,
    }
}

/// Derives the CPU, memory and pod limit that were not read from the machine type.
fn size_machines(pool: &mut NodePool) {
    if let (Format::Eksctl, Machine::Unstated, Some(location)) = (pool.format, &pool.machine, pool.defined_at) {
        pool.machine = Machine::Named(EKSCTL_INSTANCE_TYPE.to_owned(), location);
    }
    let Machine::Named(name, location) = &pool.machine else { return };
    let max_pods = pool.max_pods.as_ref().map(|max_pods| max_pods.value);
    let Some(allocatable) = pool.provider.allocatable(name, max_pods) else {
        let reason = "cannot derive CPU and memory from the type's name; set `cpu` and `memory` for this node pool";
        let field = UnsupportedField::new("instance type", reason, *location);
        return pool.unsupported_fields.extend(pool.cpu.is_none().then_some(field));
    };
    let reason = format!("based on instance type {name}, minus reserved resources");
    for (slot, size) in [(&mut pool.cpu, allocatable.size.millicores), (&mut pool.memory, allocatable.size.memory_mib)]
    {
        *slot = slot.take().filter(ValueWithOrigin::is_read).or(Some(ValueWithOrigin::assumed(
            Basis::Derived,
            size,
            &reason,
        )));
    }
    let reason = format!("the VPC CNI's limit for {name}, unless user data sets maxPods");
    pool.max_pods =
        pool.max_pods.take().or(allocatable.pods.map(|pods| ValueWithOrigin::assumed(Basis::Derived, pods, reason)));
}

/// Keeps the empty pools that an autoscaler can fill, for `standby` to decide on.
fn remove_empty_pools(cluster: &mut Cluster) {
    let runs_pods = cluster.has_schedulable_plane();
    if !runs_pods && cluster.pools.iter().all(NodePool::is_empty) && !cluster.pools.iter().any(NodePool::can_grow) {
        return cluster.pools.iter_mut().for_each(assume_nodes);
    }
    let empty = cluster.pools.extract_if(.., |pool| pool.is_empty() && !pool.can_grow()).collect_vec();
    for pool in empty {
        cluster.leave_out(&pool);
    }
}

/// Lets the workloads size an empty pool, since they run somewhere.
fn assume_nodes(pool: &mut NodePool) {
    pool.count = None;
    pool.limits = pool.limits.filter(|limits| limits.is_range());
    let Some(location) = pool.defined_at else { return };
    let reason = format!("node pool {} has no nodes, and neither has any other, so its size is assumed", pool.name);
    pool.report_unsimulated_setting(
        UnsupportedField::new("size", reason, location),
        "add the Node objects to the input",
    );
}
