//! The names by which the digest of a run knows its objects.

use crate::base::{IdVec, Name};
use crate::observe::digest::StableNames;
use crate::world::cluster::World;
use crate::world::ids::{AppId, GroupId, NodeId, PodId, PoolId, ProbeId};
use crate::world::spec::Spec;
use crate::world::spec::traffic::ClientGroupSpec;

/// Precomputed hashes of the scenario's object names, for the digest (the hash of a run's trace events).
#[derive(Clone, Debug)]
pub(in crate::sim) struct ObjectNameHashes {
    apps: IdVec<AppId, Name>,
    groups: IdVec<GroupId, Name>,
    pools: IdVec<PoolId, Name>,
    probes: IdVec<ProbeId, Name>,
}

impl ObjectNameHashes {
    pub(in crate::sim) fn new(spec: &Spec) -> ObjectNameHashes {
        let group = |group: &ClientGroupSpec| Name::new(&spec.apps[group.app].name).with(Name::new(&group.name));
        ObjectNameHashes {
            apps: spec.apps.iter().map(|app| Name::new(&app.name)).collect(),
            groups: spec.groups.iter().map(group).collect(),
            pools: spec.pools.iter().map(|pool| Name::new(&pool.name)).collect(),
            probes: spec.probes.iter().map(|probe| Name::new(&probe.name)).collect(),
        }
    }

    pub(in crate::sim) fn in_world<'a>(&'a self, world: &'a World) -> impl StableNames + 'a {
        StableNamesForTraceHash { world, hashes: self }
    }
}

struct StableNamesForTraceHash<'a> {
    world: &'a World,
    hashes: &'a ObjectNameHashes,
}

impl StableNames for StableNamesForTraceHash<'_> {
    fn pod(&self, pod: PodId) -> Name {
        self.world.store().pods().name(pod)
    }
    fn node(&self, node: NodeId) -> Name {
        self.world.cloud().name(node)
    }
    fn app(&self, app: AppId) -> Name {
        self.hashes.apps[app]
    }
    fn group(&self, group: GroupId) -> Name {
        self.hashes.groups[group]
    }
    fn pool(&self, pool: PoolId) -> Name {
        self.hashes.pools[pool]
    }
    fn probe(&self, probe: ProbeId) -> Name {
        self.hashes.probes[probe]
    }
}
