//! Compares the components' counters, indexes and caches with a recount. That takes time in proportion to the cluster,
//! so it is done once, at the end of a run, and only with debug assertions.

use crate::world::cluster::{World, ctx};

impl World {
    pub(super) fn audit(&mut self) {
        self.store.audit();
        self.cloud.audit();
        self.controllers.audit(&self.store);
        self.schedulers.audit(&ctx!(self));
        self.traffic.audit();
        self.balancers.audit();
        if let Some(aggregate) = &self.aggregate {
            aggregate.audit();
        }
        for master in self.control_plane.ids() {
            let probes = self.probes.matching(|request| request.taken && request.server == Some(master));
            self.api.audit(master, probes.len());
        }
    }
}
