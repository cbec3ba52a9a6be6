//! The scheduler's view of a node: its allocatable resources and the resources requested on it.

use super::unschedulable::Filter;
use crate::world::ids::{AppId, ZoneId};
use crate::world::spec::{AppSpec, Capacity, Layout, Site, Spec};

/// A node's identity and allocatable resources, which never change.
#[derive(Clone, Copy, Debug)]
pub(super) struct Machine {
    pub(super) site: Site,
    pub(super) capacity: Capacity,
}

/// The resources requested on a node, and the last observed state of its Node object.
#[derive(Clone, Copy, Debug)]
pub(super) struct Record {
    pub(super) zone: ZoneId,
    pub(super) cpu: u32,
    pub(super) memory: u32,
    pub(super) pods: u32,
    pub(super) exists: bool,
    pub(super) cordoned: bool,
    pub(super) tainted: bool,
    pub(super) avoided: bool,
}

impl Record {
    /// Creates the empty record of an instance whose Node object has not been observed yet.
    pub(super) fn of(zone: ZoneId) -> Record {
        let (exists, cordoned, tainted, avoided) = (false, false, false, false);
        Record { zone, cpu: 0, memory: 0, pods: 0, exists, cordoned, tainted, avoided }
    }
}

/// The filter by which a node's cordon, taints or labels exclude a workload's pods.
#[inline]
pub(super) fn excludes(spec: &Spec, layout: &Layout, app: AppId, record: &Record, machine: &Machine) -> Option<Filter> {
    if record.cordoned && !layout.app(app).tolerates_cordon {
        return Some(Filter::Cordoned);
    }
    let access = layout.access(spec, app, machine.site);
    if !access.tolerated || record.tainted && !layout.app(app).tolerates_not_ready {
        return Some(Filter::Tainted);
    }
    (!access.selected).then_some(Filter::Pool)
}

/// The resource that a node has too little of. A pod that requests none of a resource fits on an overcommitted node.
/// Source: `noderesources/fit.go`, `fitsRequest`.
pub(super) fn short_of(app: &AppSpec, record: &Record, machine: &Machine) -> Option<Filter> {
    if app.cpu > 0 && record.cpu + app.cpu > machine.capacity.cpu {
        Some(Filter::Cpu)
    } else if app.memory > 0 && record.memory + app.memory > machine.capacity.memory {
        Some(Filter::Memory)
    } else if record.pods >= machine.capacity.pods {
        Some(Filter::Pods)
    } else {
        None
    }
}
