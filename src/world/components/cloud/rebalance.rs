//! Groups that even out their zones by themselves: one machine more where two are missing, then one less where there are
//! too many. Nobody is asked, no pod is evicted first.
//!
//! Sources: Amazon EC2 Auto Scaling, rebalancing activities (AZRebalance); aws/containers-roadmap issue 1453, where the
//! machines too many went 21 s after the new ones were launched.

use super::{Cloud, CloudEvent, CloudNotice, group};
use crate::base::Span;
use crate::world::ids::{PoolId, ZoneId};
use crate::world::messages::effects::{Ctx, Notice};
use crate::world::messages::event::Event;
use crate::world::messages::reported::Instance;
use crate::world::scale_in::leavers;

/// From the moment on which a group could even out its zones until it does. rollproof's estimate: groups look every few
/// minutes at most.
const NOTICED: Span = Span::mins(1);
/// From a launch until a machine of the fullest zone is terminated. Source: aws/containers-roadmap issue 1453.
const BEFORE_LEAVING: Span = Span::secs(21);

impl Cloud {
    /// A group has another machine, or room for one: it may even out its zones.
    pub(super) fn may_rebalance(&mut self, pool: PoolId, ctx: &mut Ctx<'_>) {
        if !self.rebalancing.contains(&pool) && self.short_zone(pool, ctx).is_some() {
            self.rebalancing.push(pool);
            ctx.after(NOTICED, Event::Cloud(CloudEvent::Rebalances(pool)));
        }
    }

    /// A machine is launched where two are missing.
    pub(super) fn rebalances(&mut self, pool: PoolId, ctx: &mut Ctx<'_>) {
        self.rebalancing.retain(|other| *other != pool);
        let Some(zone) = self.short_zone(pool, ctx) else { return };
        let taken = |slot: &u32| {
            let here = |machine: &&Instance| machine.pool == Some(pool);
            self.instances.iter().filter(here).any(|machine| machine.running && machine.slot == *slot)
        };
        let Some(slot) = (0..).find(|slot| !taken(slot)) else { return };
        self.grown[pool] += 1;
        ctx.notify(Notice::Cloud(CloudNotice::Grows(pool, slot, zone)));
        ctx.after(BEFORE_LEAVING, Event::Cloud(CloudEvent::EvensOut(pool)));
    }

    /// A machine of the fullest zone is terminated.
    pub(super) fn evens_out(&mut self, pool: PoolId, ctx: &mut Ctx<'_>) {
        let policy = ctx.spec.pools[pool].group.scale_in;
        for node in leavers(&self.instances, pool, policy, 1) {
            self.retire(node, ctx);
        }
        self.may_rebalance(pool, ctx);
    }

    /// The zone with fewest machines of a complete group, if another has two more and it has room.
    fn short_zone(&self, pool: PoolId, ctx: &Ctx<'_>) -> Option<ZoneId> {
        if !group(Some(pool), ctx).rebalance {
            return None;
        }
        let spec = &ctx.spec.pools[pool];
        let own: Vec<ZoneId> = self
            .instances
            .iter()
            .filter(|machine| machine.running && !machine.detached && machine.pool == Some(pool))
            .map(|machine| machine.zone)
            .collect();
        if (own.len() as i64) < i64::from(spec.count) + i64::from(self.grown[pool]) {
            return None;
        }
        let count = |zone: &ZoneId| own.iter().filter(|other| *other == zone).count();
        let zones = || ctx.store.layout().zones(ctx.spec, Some(pool));
        let fewest = zones().min_by_key(|zone| (count(zone), *zone))?;
        let most = zones().map(|zone| count(&zone)).max()?;
        (most >= count(&fewest) + 2 && self.place(Some(pool), fewest, ctx) == Ok(fewest)).then_some(fewest)
    }
}
