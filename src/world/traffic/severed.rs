//! Connections that a load balancer closes because their target is unhealthy or deregistered.

use super::Traffic;
use super::backends::Backends;
use super::cuts::Blow;
use super::groups::{Group, Manner};
use super::ledger::Ledger;
use crate::world::ids::{AppId, GroupId};
use crate::world::messages::effects::Ctx;
use crate::world::spec::{Place, Spec};
use crate::world::tables::targets::Target;

impl Traffic {
    /// Closes all connections through one target of the workload's load balancer.
    pub fn severed(&mut self, app: AppId, target: Target, ctx: &mut Ctx<'_>) {
        let groups = self.outside(app, ctx.spec);
        self.settle(&groups, ctx);
        for id in groups.iter().copied() {
            self.groups[id].sever(target, &self.backends, &mut self.ledgers[id], ctx);
        }
        self.refresh(&groups, ctx);
    }

    /// Returns the client groups that connect through the workload's load balancer.
    pub(super) fn outside(&self, app: AppId, spec: &Spec) -> Vec<GroupId> {
        let outside = |id: &GroupId| match spec.groups[*id].place {
            Place::Outside => true,
            Place::Pool(_) | Place::App(_) => false,
        };
        self.asking[app].iter().copied().filter(outside).filter(|id| self.groups[*id].app == app).collect()
    }
}

impl Group {
    fn sever(&mut self, target: Target, backends: &Backends, ledger: &mut Ledger, ctx: &mut Ctx<'_>) {
        let open = self.clients.iter().flat_map(|client| &client.pool.open);
        let cut: u64 = open.filter(|open| open.path.is_by(target)).map(|open| open.count).sum();
        for client in &mut self.clients {
            client.pool.open.retain(|open| !open.path.is_by(target));
        }
        match self.manner {
            Manner::Streams => self.end_streams(None, (cut, cut), ledger, ctx),
            Manner::Counts | Manner::Calls => self.strike_target(target, Blow::Cut, backends, ledger, ctx),
        }
    }
}
