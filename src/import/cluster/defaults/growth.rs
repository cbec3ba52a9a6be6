//! Lets node pools grow during the upgrade, if the input shows an autoscaler.

use super::AUTOSCALER_ACTOR;
use crate::import::cluster::Cluster;
use crate::import::cluster::pool::NodePool;
use crate::import::output::basis::Basis;
use crate::import::output::gaps::UnsimulatedInput;
use crate::import::output::tables::{Origin, TomlLine};
use crate::import::syntax::tree::Location;
use crate::scenario::guesses::row::Guess;

/// The key of a pool in both a facts file and a scenario.
const MAX_SIZE: &str = "max_size";
/// How many times its size a pool of unknown limits may reach. An estimate that replaces every node at once.
const ASSUMED_GROWTH: u32 = 2;
const NO_RANGE_REASON: &str = "the input has an autoscaler, but not its limits for this pool";

/// Adds one autoscaler for all pools that can grow.
pub(super) fn apply(cluster: &mut Cluster) {
    let provisioner = cluster.provisioner;
    let mut opened = None;
    for pool in &mut cluster.pools {
        let location = add_range(pool, provisioner);
        opened = opened.or(location);
    }
    let limits = cluster.pools.iter().find(|pool| pool.can_grow()).and_then(|pool| pool.limits);
    let Some(location) = limits.map(|limits| limits.location).or(opened) else { return };
    let deployed = cluster.autoscaler.filter(|_| limits.is_some());
    let actor = cluster.add_actor(AUTOSCALER_ACTOR, deployed.unwrap_or(location));
    if deployed.is_none() {
        let reason = "the pools keep their size, since the input may lack some of their pods";
        actor.add_assumed(Basis::Default, "scale_down", false, reason);
    }
}

/// Gives a pool without limits a range from its size to a stated or assumed maximum. Returns where the input shows that
/// it can grow.
fn add_range(pool: &mut NodePool, provisioner: Option<Location>) -> Option<Location> {
    let stated = take_stated_maximum(pool);
    if pool.limits.is_some() || pool.is_karpenters() {
        let (_, location) = stated?;
        let key = format!("pool.{}.{MAX_SIZE}", pool.name);
        let message = format!("`{key}` is not used, because the pool's definition sets its limits");
        pool.unsimulated_inputs.push(UnsimulatedInput::for_unused_fact(&key, message, "remove the fact", location));
        return None;
    }
    let count = pool.count.as_ref().filter(|count| count.is_read() && count.value > 0).map(|count| count.value);
    let (most, origin, location) = match stated {
        Some((most, location)) => (most, Origin::Taken(location), location),
        None => {
            (count?.saturating_mul(ASSUMED_GROWTH), Origin::assumed(Guess::PoolGrowth, NO_RANGE_REASON), provisioner?)
        }
    };
    let least = count.unwrap_or(1).min(most);
    pool.lines.push(TomlLine::new("min_size", least, Origin::assumed(Basis::Derived, "the pool does not shrink")));
    pool.lines.push(TomlLine::new(MAX_SIZE, most, origin));
    Some(location)
}

/// Removes the line that the facts file gave the pool.
fn take_stated_maximum(pool: &mut NodePool) -> Option<(u32, Location)> {
    let index = pool.lines.iter().position(|line| line.key == MAX_SIZE)?;
    let line = pool.lines.remove(index);
    let Origin::Taken(location) = line.origin else { return None };
    Some((line.value.as_u32()?, location))
}
