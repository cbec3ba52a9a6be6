//! The reasons why no node could take a pod.

use std::fmt;

use crate::world::ids::ZoneId;

/// A reason for rejecting a node. Variants are in the order of the scheduler's filters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Filter {
    /// The node is cordoned (`spec.unschedulable`).
    Cordoned,
    /// The node has an untolerated NoSchedule or NoExecute taint.
    Tainted,
    /// The node does not match the pod's node pool, node selector or node affinity.
    Pool,
    /// The node is not in the zone of the pod's volume.
    VolumeZone,
    /// The pod's local volume is on another node.
    VolumeNode,
    /// The node has too little unrequested CPU for the pod.
    Cpu,
    /// The node has too little unrequested memory for the pod.
    Memory,
    /// The node has reached its maximum number of pods.
    Pods,
    /// The pod's host port is already in use on the node.
    Ports,
    /// The node would violate the pod's `topologySpreadConstraints`.
    Spread,
    /// The node violates a required pod anti-affinity rule.
    AntiAffinity,
    /// The node does not satisfy a required pod affinity rule.
    Affinity,
}

impl Filter {
    const ALL: [Filter; 12] = [
        Filter::Cordoned,
        Filter::Tainted,
        Filter::Pool,
        Filter::VolumeZone,
        Filter::VolumeNode,
        Filter::Cpu,
        Filter::Memory,
        Filter::Pods,
        Filter::Ports,
        Filter::Spread,
        Filter::AntiAffinity,
        Filter::Affinity,
    ];

    /// Describes the nodes that this filter rejects, worded to follow a node count, as in `2 cordoned`.
    pub(crate) const fn describe_rejected_nodes(self) -> &'static str {
        match self {
            Filter::Cordoned => "cordoned",
            Filter::Tainted => "with an untolerated taint",
            Filter::Pool => "not matching the pod's node selector",
            Filter::VolumeZone => "outside the zone of the pod's volume",
            Filter::VolumeNode => "without the pod's local volume",
            Filter::Cpu => "with insufficient cpu",
            Filter::Memory => "with insufficient memory",
            Filter::Pods => "with too many pods",
            Filter::Ports => "with the pod's host port in use",
            Filter::Spread => "not matching topology spread constraints",
            Filter::AntiAffinity => "not matching pod anti-affinity rules",
            Filter::Affinity => "not matching pod affinity rules",
        }
    }
}

/// Why no node can take a pod: the number of nodes, and how many each filter rejected. A node counts only for the first
/// filter that rejects it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Unschedulable {
    /// The number of nodes that the scheduler considered for the pod.
    pub nodes: u32,
    /// The zone of the pod's volume, if it has one.
    pub volume: Option<ZoneId>,
    pub(super) rejected_by_filter: [u32; Filter::ALL.len()],
}

impl Unschedulable {
    /// The number of nodes that `filter` rejected.
    pub fn by(&self, filter: Filter) -> u32 {
        self.rejected_by_filter[filter as usize]
    }
    pub(super) fn count_rejection(&mut self, filter: Filter) {
        self.rejected_by_filter[filter as usize] += 1;
    }
}

/// Names a zone in the style of cloud providers: `zone-a`, `zone-b` and so on.
fn zone_name(zone: ZoneId) -> String {
    match u8::try_from(zone.0) {
        Ok(letter @ 0..26) => format!("zone-{}", char::from(b'a' + letter)),
        _ => format!("zone-{}", zone.0 + 1),
    }
}

impl fmt::Display for Unschedulable {
    /// Formats the reasons like `0/3 nodes are available: 2 cordoned, 1 with insufficient cpu`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "0/{} nodes are available", self.nodes)?;
        let mut separator = ": ";
        for filter in Filter::ALL.into_iter().filter(|filter| self.by(*filter) > 0) {
            write!(f, "{separator}{} {}", self.by(filter), filter.describe_rejected_nodes())?;
            separator = ", ";
        }
        match self.volume {
            Some(zone) => write!(f, " (the volume is in {})", zone_name(zone)),
            None => Ok(()),
        }
    }
}
