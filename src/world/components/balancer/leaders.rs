//! The leaders of load balancer controllers that run as workloads. Targets change only while there is one.

use std::collections::BTreeMap;

use super::{BalancerEvent, is_pod_up};
use crate::base::{Collect, Name};
use crate::world::ids::{AppId, PodId};
use crate::world::messages::effects::Ctx;
use crate::world::messages::event::Event;
use crate::world::purpose::Purpose;
use crate::world::spec::needs::NeedStep;
use crate::world::spec::network::CONTROLLER_TAKEOVER;

/// The `target` of the [`BalancerEvent::Settles`] with which an election ends. Its `app` is the controller.
pub(super) const ELECTION: u32 = u32::MAX;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Lease {
    Held(PodId),
    /// A pod waits for the Lease to expire.
    Awaited,
    Vacant,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Leaders(BTreeMap<AppId, Lease>);

impl Leaders {
    pub(super) fn begin(&mut self, ctx: &Ctx<'_>) {
        for need in ctx.spec.needs.with_step(NeedStep::Register) {
            self.elect(need.target, ctx);
        }
    }

    /// Whether the targets of this workload's load balancer can change now: its controller, if any, has a leader.
    pub(super) fn serve(&self, app: AppId, ctx: &Ctx<'_>) -> bool {
        let mut controllers = ctx.spec.needs.targets(app, NeedStep::Register);
        controllers.all(|controller| matches!(self.0.get(&controller), Some(Lease::Held(_))))
    }

    pub(super) fn elect(&mut self, controller: AppId, ctx: &Ctx<'_>) {
        let candidates = candidates(controller, ctx);
        let lease = if candidates.is_empty() {
            Lease::Vacant
        } else {
            let mut draw = ctx.draw(Purpose::Balancer, Name::new("leader"), ctx.now.nanos());
            Lease::Held(candidates[draw.below(candidates.len() as u64) as usize])
        };
        self.0.insert(controller, lease);
    }

    /// Notices that a leader has stopped or that a candidate has started.
    pub(super) fn recheck(&mut self, ctx: &mut Ctx<'_>) {
        for (&app, lease) in &mut self.0 {
            if matches!(*lease, Lease::Held(leader) if !is_pod_up(leader, ctx)) {
                *lease = Lease::Vacant;
            }
            if *lease == Lease::Vacant && !candidates(app, ctx).is_empty() {
                *lease = Lease::Awaited;
                let election = BalancerEvent::Settles { app, target: ELECTION, generation: 0 };
                ctx.after(CONTROLLER_TAKEOVER, Event::Balancer(election));
            }
        }
    }
}

fn candidates(controller: AppId, ctx: &Ctx<'_>) -> Vec<PodId> {
    ctx.store.pods_of(controller).iter().copied().filter(|pod| is_pod_up(*pod, ctx)).collect_vec()
}
