//! Extends the default of `limits.horizon` by the waits that the upgrade states, such as soaks.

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
    if waits <= COVERED_WAITS {
        return parsed.limits;
    }
    let horizon = (parsed.limits.horizon + waits).min(MAX_DURATION);
    let line = format!("horizon = \"{horizon}\"  # default: extended to cover the waits of the upgrade");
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
    let own = pool_strategy::collect(pools, strategy);
    let per_pool = if own.is_empty() { None } else { descriptor.build(&strategy.values, &own) };
    let tool = per_pool.unwrap_or_else(|| strategy.single_hop_actor());
    if let Some(plan) = tool.as_plan() {
        return plan.stated_waits(spec);
    }
    // Without a plan, assume one node at a time.
    let pause = |keys: &[&str]| keys.iter().filter_map(|key| strategy.values.find::<Span>(key)).sum::<Span>();
    let workers: u64 = spec.pools.iter().filter(|pool| pool.upgrade).map(|pool| u64::from(pool.count)).sum();
    let of_plane = pause(descriptor.plane_pauses) * u64::from(spec.control_plane.replicas);
    of_plane + pause(descriptor.worker_pauses) * workers + node_times(spec)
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
