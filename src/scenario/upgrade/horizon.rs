//! Extends the default of `limits.horizon` by the number of nodes, and by the waits that the upgrade states.

use super::objective::{Limits, ParsedLimits};
use super::pool_strategy;
use super::rollback::RollbackSpec;
use super::strategy::SelectedStrategy;
use crate::base::Span;
use crate::config::quantity::MAX_DURATION;
use crate::scenario::loading::context::ReadContext;
use crate::scenario::loading::load::Scenario;
use crate::scenario::platform::pool::ParsedPool;
use crate::strategy::layers::rollback::RollbackTrigger;
use crate::strategy::manual::none;
use crate::strategy::runbook::syntax::Runbook;
use crate::world::spec::Spec;

/// The waits for which the default limit has room. rollproof's choice: a quarter of it.
const COVERED_WAITS: Span = Span::mins(6 * 60);

/// The time that the default limit leaves for each worker in each version step. An estimate: several times what the
/// built-in strategies take for a node with its pods.
const TIME_PER_WORKER: Span = Span::mins(10);

/// Returns the final limits, and updates `spec` and the resolved scenario to match.
pub(in crate::scenario) fn extend(
    ctx: &mut ReadContext<'_>,
    parsed: ParsedLimits,
    (strategy, pools): (&SelectedStrategy, &[ParsedPool]),
    runbook: Option<&Runbook>,
    rollback: Option<RollbackSpec>,
    spec: &mut Spec,
) -> Limits {
    // Strategy `none` observes the cluster until the limit, and the limit of a cut-over already covers its schedule.
    let is_fixed = parsed.states_horizon || std::ptr::eq(strategy.entry, &none::NONE) || strategy.is_calculated();
    if is_fixed || ctx.problems.has_errors() {
        return parsed.limits;
    }
    let waits = match runbook {
        Some(runbook) => runbook.sleep_time() + node_times(spec),
        None => tool_waits(strategy, pools, spec) * strategy.goals.len().max(1) as u64,
    };
    let waits = total_waits(waits, strategy, rollback);
    let uncovered = if waits > COVERED_WAITS { waits } else { Span::ZERO };
    let one_by_one = TIME_PER_WORKER * workers(spec) * strategy.goals.len().max(1) as u64;
    let horizon = (parsed.limits.horizon.max(one_by_one) + uncovered).min(MAX_DURATION);
    if horizon <= parsed.limits.horizon {
        return parsed.limits;
    }
    let covered = if uncovered.is_zero() { "nodes" } else { "waits" };
    let line = format!("horizon = \"{horizon}\"  # default: extended to cover the {covered} of the upgrade");
    ctx.resolved_toml.replace_first_line("[limits]", &line);
    spec.horizon = horizon;
    Limits { horizon, ..parsed.limits }
}

/// Whether the default limit of `scenario` would have room for the `sleep` commands of `runbook`.
pub(in crate::scenario) fn covers(scenario: &Scenario, runbook: &Runbook) -> bool {
    let waits = runbook.sleep_time() + node_times(&scenario.spec);
    total_waits(waits, &scenario.plan.strategy, scenario.plan.rollback) <= COVERED_WAITS
}

/// Adds the time before the start, and a rollback, to the `waits` of the way forward.
fn total_waits(mut waits: Span, strategy: &SelectedStrategy, rollback: Option<RollbackSpec>) -> Span {
    if let Some(rollback) = rollback {
        // Going back may repeat every wait.
        waits = waits * 2 + rollback_delay(rollback.at);
    }
    // The extension for maintenance windows already counts from `start`.
    if strategy.window().is_none() {
        waits += strategy.start();
    }
    waits
}

/// The waits of an upgrade by one version.
fn tool_waits(strategy: &SelectedStrategy, pools: &[ParsedPool], spec: &Spec) -> Span {
    let descriptor = strategy.descriptor();
    let tool = strategy.single_hop_tool(&pool_strategy::collect(pools, strategy));
    if let Some(plan) = tool.as_plan() {
        return plan.stated_waits(spec);
    }
    // Without a plan, assume one node at a time.
    let pause = |keys: &[&str]| keys.iter().filter_map(|key| strategy.values.find::<Span>(key)).sum::<Span>();
    let of_plane = pause(descriptor.plane_pauses) * u64::from(spec.control_plane.replicas);
    of_plane + pause(descriptor.worker_pauses) * workers(spec) + node_times(spec)
}

fn workers(spec: &Spec) -> u64 {
    spec.pools.iter().filter(|pool| pool.upgrade).map(|pool| u64::from(pool.count)).sum()
}

/// The stated times to replace all workers, one after another.
fn node_times(spec: &Spec) -> Span {
    let upgraded = spec.pools.iter().filter(|pool| pool.upgrade);
    upgraded.filter_map(|pool| Some(pool.pace.node_time? * u64::from(pool.count))).sum()
}

const fn rollback_delay(trigger: RollbackTrigger) -> Span {
    match trigger {
        RollbackTrigger::Share(_) => Span::ZERO,
        RollbackTrigger::SinceStart(delay) | RollbackTrigger::SinceServing(delay) => delay,
    }
}
