//! `[rollback]`: when the operator aborts the upgrade, and what is wrong with the new nodes.

use super::strategy::SelectedStrategy;
use crate::base::{Ratio, Span};
use crate::config::{Diagnostic, Item, code};
use crate::scenario::Scenario;
use crate::scenario::context::ReadContext;
use crate::scenario::settings::key::{Shape, keys, optional, required};
use crate::strategy::rollback::{RollbackTrigger, SETTINGS};

keys! { pub(in crate::scenario) static ROLLBACK_KEYS = [
    AT = required("at", Shape::Text).about(
        "When the operator rolls back: once a share of the workers is upgraded, such as \"50%\", or this long after \
         the upgrade starts, such as \"30m\".",
    ),
    ERROR_RATE = optional("error_rate", Shape::Schema(|| serde_json::json!({ "type": ["number", "string"] })))
        .default("0")
        .about("The share of requests that pods on new nodes fail, such as \"5%\"."),
]}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct RollbackSpec {
    pub(crate) at: RollbackTrigger,
    /// The share of requests that pods on new nodes fail.
    pub(crate) error_rate: Ratio,
}

pub(in crate::scenario) fn read_rollback(ctx: &mut ReadContext<'_>, item: &Item<'_>) -> Option<RollbackSpec> {
    let mut reader = item.table()?;
    ctx.resolved_toml.write_table_header("[rollback]");
    let at = ctx.read_and_record(&mut reader, AT);
    let error_rate = ctx.read_and_record(&mut reader, ERROR_RATE).ratio().unwrap_or(Ratio::ZERO);
    reader.finish();
    Some(RollbackSpec { at: read_trigger(ctx, &at)?, error_rate })
}

fn read_trigger(ctx: &ReadContext<'_>, item: &Item<'_>) -> Option<RollbackTrigger> {
    let (trigger, is_zero) = if item.is_percentage() {
        let share = item.ratio()?;
        (RollbackTrigger::Share(share), share == Ratio::ZERO)
    } else {
        let delay = item.span()?;
        (RollbackTrigger::After(delay), delay.is_zero())
    };
    if is_zero {
        let message = "`rollback.at` is zero, so there would be nothing to roll back";
        let help = "use a share of the workers, such as \"50%\", or a time into the upgrade, such as \"30m\"";
        ctx.problems.report(Diagnostic::error(code::VALUE, message, item.place()).help(help));
    }
    Some(trigger)
}

impl SelectedStrategy {
    /// Whether the strategy's own settings ask for a rollback.
    pub(crate) fn rolls_back(&self) -> bool {
        SETTINGS.iter().any(|key| self.values.find::<Span>(key).is_some_and(|after| !after.is_zero()))
    }
}

impl Scenario {
    /// The scenario's rollback, unless its tools cannot make one.
    pub(crate) fn obeyed_rollback(&self) -> Option<RollbackSpec> {
        self.rollback.filter(|_| self.rollback_obstacle().is_none())
    }

    /// Why the scenario's rollback is not simulated. `None` if it is, or if there is none.
    pub(crate) fn rollback_obstacle(&self) -> Option<String> {
        self.rollback?;
        if let Some(cutover) = self.cutover().filter(|cutover| cutover.rollback_at.is_none()) {
            let retired = cutover.retired_at.since(cutover.start);
            return Some(format!(
                "the old cluster is deleted after {retired}; raise `strategy.soak`, or roll back sooner"
            ));
        }
        let of_pools = self.pool_strategies().iter().map(|pool| *pool.tool);
        let mut tools = std::iter::once(self.strategy.descriptor()).chain(of_pools);
        if let Some(tool) = tools.find(|tool| tool.rollback.is_none_or(|note| !note.is_simulated)) {
            let name = tool.name();
            return Some(match tool.rollback {
                Some(note) => format!("strategy `{name}` cannot roll its workers back on request. {}", note.text),
                None => format!("rollproof knows no rollback of strategy `{name}`"),
            });
        }
        let steps = self.strategy.goals.len();
        (steps > 1).then(|| format!("an upgrade in {steps} steps has no single way back; simulate one step"))
    }
}
