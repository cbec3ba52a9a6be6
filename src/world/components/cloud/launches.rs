//! Decides whether an instance launch succeeds (quota, subnets, hosts, zone capacity, injected failures), and when a
//! failed launch is retried.
//!
//! Sources: Amazon EC2 Auto Scaling, "Troubleshoot: instance launch failure" (InsufficientInstanceCapacity,
//! InstanceLimitExceeded) and "Availability Zone distribution" (another zone when one fails); Compute Engine, "Creating
//! managed instances" (a group retries a failed creation with increasing back-off).

use super::faults::LaunchProblem;
use super::{Cloud, CloudEvent, node_group_spec};
use crate::base::Collect;
use crate::world::ids::{NodeId, PoolId, ZoneId};
use crate::world::instance::{LaunchFailure, RefusedLaunch};
use crate::world::messages::effects::Ctx;
use crate::world::messages::event::Event;
use crate::world::messages::fact::Fact;
use crate::world::spec::Spec;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LaunchRequest {
    Replace(NodeId),
    /// Adds an instance to a node pool (`None` for the control plane). The number is the new instance's zero-based
    /// index in its node group.
    ScaleUp(Option<PoolId>, u32),
}

/// Launch state of all node groups: conditions that block launches, and requests waiting for a retry.
#[derive(Clone, Debug, Default)]
pub(super) struct InstanceLaunchState {
    launch_blockers: Vec<LaunchProblem>,
    /// Instances that are shutting down. They still count against the quota and zone capacity.
    stopping_instances: Vec<NodeId>,
    /// Failed instance launches that await a retry, each with its failure count. `refused_launches` lists the same
    /// requests for upgrade tools to read.
    awaiting_retry: Vec<(LaunchRequest, u32)>,
    refused_launches: Vec<RefusedLaunch>,
    cancelled_requests: Vec<LaunchRequest>,
}

impl InstanceLaunchState {
    pub(super) fn failed_launches(&self) -> &[RefusedLaunch] {
        &self.refused_launches
    }
    pub(super) fn mark_stopping(&mut self, node: NodeId) {
        self.stopping_instances.push(node);
    }
    pub(super) fn mark_terminated(&mut self, node: NodeId) {
        self.stopping_instances.retain(|other| *other != node);
    }
    fn remove_launch_request(&mut self, request: LaunchRequest) {
        if let Some(at) = self.awaiting_retry.iter().position(|(waiting, _)| *waiting == request) {
            self.awaiting_retry.remove(at);
            self.refused_launches.remove(at);
        }
    }
}

impl Cloud {
    /// Starts a condition that prevents instance launches.
    pub fn trouble_begins(&mut self, trouble: LaunchProblem) {
        self.launches.launch_blockers.push(trouble);
    }
    /// Ends a condition that prevents instance launches, and lets node pools rebalance their zones.
    pub fn trouble_ends(&mut self, trouble: LaunchProblem, ctx: &mut Ctx<'_>) {
        if let Some(at) = self.launches.launch_blockers.iter().position(|other| *other == trouble) {
            self.launches.launch_blockers.remove(at);
        }
        for pool in ctx.spec.pools.ids() {
            self.schedule_rebalance(pool, ctx);
        }
    }
    /// Cancels a scale-up request for a node pool, or for the control plane if `pool` is `None`. `slot` is the
    /// requested instance's zero-based index in its node group. An instance that has already launched is kept.
    pub fn cancel_launch(&mut self, pool: Option<PoolId>, slot: u32) {
        if let Some(pool) = pool {
            self.pool_size_deltas[pool] -= 1;
        }
        self.launches.remove_launch_request(LaunchRequest::ScaleUp(pool, slot));
        self.launches.cancelled_requests.push(LaunchRequest::ScaleUp(pool, slot));
    }

    /// Attempts a launch and returns its zone. Returns `None` if the request was cancelled, or if it failed and will be
    /// retried after a back-off.
    pub(super) fn try_launch(&mut self, request: LaunchRequest, ctx: &mut Ctx<'_>) -> Option<ZoneId> {
        let (pool, slot) = match request {
            LaunchRequest::Replace(node) => (self.instances[node].pool, self.instances[node].slot),
            LaunchRequest::ScaleUp(pool, slot) => (pool, slot),
        };
        let zone = match request {
            LaunchRequest::Replace(node) => self.instances[node].zone,
            LaunchRequest::ScaleUp(pool, slot) => ctx.store.layout().zone_for_node_group_index(ctx.spec, pool, slot),
        };
        if let Some(at) = self.launches.cancelled_requests.iter().position(|other| *other == request) {
            self.launches.cancelled_requests.remove(at);
            return None;
        }
        let at = self.launches.awaiting_retry.iter().position(|(waiting, _)| *waiting == request);
        match self.pick_launch_zone(pool, zone, ctx) {
            Ok(zone) => {
                self.launches.remove_launch_request(request);
                Some(zone)
            }
            Err(why) => {
                let tries = at.map_or(0, |at| self.launches.awaiting_retry[at].1);
                let (first, longest) = node_group_spec(pool, ctx).retry;
                let wait = (first * (1 << tries.min(20))).min(longest);
                match at {
                    Some(at) => {
                        self.launches.awaiting_retry[at].1 += 1;
                        self.launches.refused_launches[at].why = why;
                    }
                    None => {
                        self.launches.awaiting_retry.push((request, 1));
                        self.launches.refused_launches.push(RefusedLaunch { pool, slot, zone, why });
                    }
                }
                ctx.note(Fact::LaunchRefused { pool, slot, why });
                let event = match request {
                    LaunchRequest::Replace(node) => CloudEvent::Launches(node),
                    LaunchRequest::ScaleUp(Some(pool), slot) => CloudEvent::Grows { pool, slot },
                    LaunchRequest::ScaleUp(None, slot) => CloudEvent::GrowsMasters { slot },
                };
                ctx.after(wait, Event::Cloud(event));
                None
            }
        }
    }

    /// Picks a zone with capacity for a new instance, preferably `preferred_zone`, or returns why the launch fails.
    pub(super) fn pick_launch_zone(
        &self,
        pool: Option<PoolId>,
        preferred_zone: ZoneId,
        ctx: &Ctx<'_>,
    ) -> Result<ZoneId, LaunchFailure> {
        let launches = &self.launches;
        let is_quota_used_up = ctx.spec.quota.is_some_and(|quota| self.quota_usage(ctx.spec) >= quota as usize);
        let is_refused = is_quota_used_up || launches.launch_blockers.contains(&LaunchProblem::Quota);
        if is_refused && !ctx.spec.is_scaffolding(pool) {
            return Err(LaunchFailure::Quota);
        }
        if let Some(subnet) = ctx.store.layout().first_full_subnet(pool, |of| self.instance_count(Some(of)).into()) {
            return Err(LaunchFailure::SubnetFull(subnet as u16));
        }
        if host_count(pool, ctx.spec).is_some_and(|hosts| self.instance_count(pool) >= hosts) {
            return Err(LaunchFailure::NoHost);
        }
        if launches.launch_blockers.contains(&LaunchProblem::Group(pool)) {
            return Err(LaunchFailure::Failed);
        }
        let group_spec = node_group_spec(pool, ctx);
        let has_room = |zone: ZoneId| {
            let full = group_spec.zone_capacity.is_some_and(|most| self.instances_in_zone(pool, zone) >= most);
            !full && !launches.launch_blockers.contains(&LaunchProblem::Zone(zone))
        };
        if has_room(preferred_zone) {
            return Ok(preferred_zone);
        }
        let zones = ctx.store.layout().launch_zones(ctx.spec, pool);
        let others = zones.filter(|other| group_spec.zone_fallback && *other != preferred_zone && has_room(*other));
        others.min_by_key(|other| (self.instances_in_zone(pool, *other), *other)).ok_or(LaunchFailure::Zone)
    }

    /// The number of instances in the user's account, including those that are shutting down.
    fn quota_usage(&self, spec: &Spec) -> usize {
        let groups = std::iter::once(None).chain(spec.pools.ids().map(Some));
        let exempt = groups.filter(|pool| spec.is_scaffolding(*pool)).collect_vec();
        let running = self.instances.iter().filter(|instance| instance.running);
        let stopping = self.launches.stopping_instances.iter().map(|node| &self.instances[*node]);
        running.chain(stopping).filter(|instance| !exempt.contains(&instance.pool)).count()
    }

    /// The number of a node group's instances, including those that are shutting down.
    fn instance_count(&self, pool: Option<PoolId>) -> u32 {
        let exists = |node: NodeId| self.instances[node].running || self.launches.stopping_instances.contains(&node);
        self.instances.entries().filter(|(node, instance)| instance.pool == pool && exists(*node)).count() as u32
    }

    /// The number of a node group's instances in a zone, including those that are shutting down.
    fn instances_in_zone(&self, pool: Option<PoolId>, zone: ZoneId) -> u32 {
        let here = |node: NodeId| self.instances[node].pool == pool && self.instances[node].zone == zone;
        let running = self.instances.entries().filter(|(node, machine)| machine.running && here(*node)).count();
        (running + self.launches.stopping_instances.iter().filter(|node| here(**node)).count()) as u32
    }
}

/// The bare-metal hosts of a node group, in use or spare. `None` if they are not limited.
fn host_count(pool: Option<PoolId>, spec: &Spec) -> Option<u32> {
    match pool {
        Some(pool) => Some(spec.pools[pool].spare_hosts? + spec.pools[pool].count),
        None => Some(spec.control_plane.spare_hosts? + spec.control_plane.replicas),
    }
}
