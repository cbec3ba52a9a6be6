//! Converts a Karpenter NodePool's disruption budgets into settings of the `karpenter-drift` upgrade strategy.
//!
//! Karpenter applies the smallest of the active budgets that list no reasons or list `Drifted`. Source: karpenter
//! `pkg/apis/v1/nodepool.go`, `GetAllowedDisruptionsByReason`.

use crate::base::{Collect, IntOrPercent, Span};
use crate::config::quantity::{span, whole_percentage};
use crate::import::output::basis::Basis;
use crate::import::output::tables::{LineValue, Origin, TomlLine, UnsupportedField};
use crate::import::syntax::tree::{Location, YamlRef};

/// The default `nodes` of a Karpenter disruption budget, and the budget of a NodePool that has none.
const DEFAULT_NODE_DISRUPTION_BUDGET: IntOrPercent = IntOrPercent::Percent(10);
const UNLIMITED_DISRUPTION_BUDGET: IntOrPercent = IntOrPercent::Percent(100);
const DAYS_PER_WEEK: u64 = 7;
const WEEKDAYS: [&str; 7] = ["sun", "mon", "tue", "wed", "thu", "fri", "sat"];
const ONE_DAY: Span = Span::mins(24 * 60);
/// Whole weeks, rounded down.
const WEEKS_PER_MONTH: u64 = 4;
const WEEKS_PER_YEAR: u64 = 52;

/// The upgrade settings derived from a Karpenter NodePool's disruption budgets, and the budgets not simulated.
#[derive(Default)]
pub(super) struct DisruptionSettings {
    pub(super) lines: Vec<TomlLine>,
    pub(super) unsupported_fields: Vec<UnsupportedField>,
}

/// A NodePool disruption budget that is active for part of each day.
struct ScheduledDisruptionBudget {
    nodes: IntOrPercent,
    /// The start of the disruption budget's daily active window, as time since midnight.
    start_time_of_day: Span,
    duration: Span,
    origin: Origin,
}

impl ScheduledDisruptionBudget {
    /// When the window opens in a simulation, which starts at midnight. A window that only slows the upgrade would hide
    /// the harm of one at another hour, so it is moved to the end of the day.
    fn simulated_start(&self) -> (Span, Origin) {
        if self.nodes.of_rounding_up(1) == 0 {
            return (self.start_time_of_day, self.origin.clone());
        }
        (ONE_DAY - self.duration, Origin::assumed(Basis::Scaffold, "the upgrade starts when the scheduled budget ends"))
    }
}

/// Reads the disruption budgets of a Karpenter NodePool with `node_count` nodes. `spans_several_pools` is true if its
/// nodes are split into several simulated pools. Each of those then gets the whole budget, because all the nodes that
/// Karpenter disrupts at once could be in one of them.
pub(super) fn read_disruption_budgets(
    node_pool: Option<YamlRef<'_>>,
    node_count: u32,
    spans_several_pools: bool,
) -> DisruptionSettings {
    let mut found = DisruptionSettings::default();
    let (mut always, mut scheduled) = (Vec::new(), None);
    let given = node_pool.and_then(|at| at.get("spec.disruption.budgets"));
    let budgets = given.into_iter().flat_map(YamlRef::list_items).filter(|budget| applies_to_drift(*budget));
    let windows = budgets.clone().filter(|budget| budget.field("schedule").is_some());
    let leaves_time =
        windows.map(weekly_time).sum::<Option<Span>>().is_some_and(|total| total < ONE_DAY * DAYS_PER_WEEK);
    for budget in budgets {
        let Some(nodes) = budget.field("nodes").map_or(Some(DEFAULT_NODE_DISRUPTION_BUDGET), parse_int_or_percent)
        else {
            found.report_ignored_budget("its `nodes` is not a count or a percentage", budget.location());
            continue;
        };
        match budget.field("schedule").map(|_| parse_daily_schedule(budget, nodes)) {
            None => always.push((nodes, Origin::Taken(budget.location()))),
            Some(Some(daily)) if daily.duration >= ONE_DAY => always.push((nodes, daily.origin)),
            Some(Some(daily)) if scheduled.is_none() => scheduled = Some(daily),
            // Simulating the upgrade outside the window shows its harm, because a budget only slows it.
            Some(Some(_) | None) if leaves_time => {}
            Some(Some(_) | None) => found
                .report_ignored_budget("only one schedule with a fixed time of day is supported", budget.location()),
        }
    }
    let smallest = always.into_iter().min_by_key(|(nodes, _)| nodes.of_rounding_up(node_count));
    let (nodes, origin) = smallest.unwrap_or_else(|| match (node_pool, given) {
        (_, Some(budgets)) => (UNLIMITED_DISRUPTION_BUDGET, Origin::Taken(budgets.location())),
        (Some(node_pool), None) => (DEFAULT_NODE_DISRUPTION_BUDGET, Origin::Taken(node_pool.location())),
        (None, None) => (
            DEFAULT_NODE_DISRUPTION_BUDGET,
            Origin::assumed(Basis::Default, "Karpenter's default; the NodePool object is not in the input"),
        ),
    });
    let toml = |nodes: IntOrPercent| match nodes {
        IntOrPercent::Percent(percent) if !spans_several_pools => LineValue::from(format!("{percent}%")),
        IntOrPercent::Percent(_) | IntOrPercent::Int(_) => nodes.of_rounding_up(node_count).into(),
    };
    found.add_toml_line("budget", toml(nodes), origin);
    if let Some(daily) = scheduled {
        found.add_toml_line("scheduled_budget", toml(daily.nodes), daily.origin.clone());
        let (start, origin) = daily.simulated_start();
        found.add_toml_line("schedule", start.to_string(), origin);
        found.add_toml_line("duration", daily.duration.to_string(), daily.origin);
    }
    found
}

impl DisruptionSettings {
    fn add_toml_line(&mut self, key: &str, value: impl Into<LineValue>, origin: Origin) {
        self.lines.push(TomlLine::new(key, value, origin));
    }

    fn report_ignored_budget(&mut self, why: &str, location: Location) {
        let reason = format!("this NodePool disruption budget is ignored: {why}");
        self.unsupported_fields.push(UnsupportedField::new("spec.disruption.budgets", reason, location));
    }
}

fn applies_to_drift(budget: YamlRef<'_>) -> bool {
    let mut reasons = budget.items_at("reasons").peekable();
    reasons.peek().is_none() || reasons.any(|reason| reason.text() == Some("Drifted"))
}

fn parse_int_or_percent(yaml: YamlRef<'_>) -> Option<IntOrPercent> {
    let text = yaml.text()?;
    text.parse().map(IntOrPercent::Int).ok().or_else(|| whole_percentage(text).ok())
}

/// An upper bound on the time in an average week for which a budget is active, if it starts at one time of certain
/// weekdays or on one date.
fn weekly_time(budget: YamlRef<'_>) -> Option<Span> {
    let lasts = span(budget.text_at("duration")?).ok()?;
    let cron = budget.text_at("schedule")?.to_ascii_lowercase();
    let days = match cron.split_whitespace().collect_vec()[..] {
        ["@daily" | "@midnight"] => DAYS_PER_WEEK,
        ["@weekly"] => 1,
        ["@monthly"] => return Some(lasts / WEEKS_PER_MONTH),
        ["@yearly" | "@annually"] => return Some(lasts / WEEKS_PER_YEAR),
        [minute, hour, day, month, "*"] if [minute, hour, day].iter().all(|it| it.parse::<u8>().is_ok()) => {
            let is_yearly = month.chars().all(char::is_alphanumeric);
            return Some(lasts / if is_yearly { WEEKS_PER_YEAR } else { WEEKS_PER_MONTH });
        }
        [minute, hour, "*", "*", days] if minute.parse::<u8>().is_ok() && hour.parse::<u8>().is_ok() => {
            days.split(',').map(count_days).sum::<Option<u64>>()?
        }
        _ => return None,
    };
    Some(lasts.min(ONE_DAY * DAYS_PER_WEEK) * days.min(DAYS_PER_WEEK))
}

/// The number of weekdays in `*`, `sat` or `1-5`.
fn count_days(range: &str) -> Option<u64> {
    let number = |day: &str| day.parse::<usize>().ok().or_else(|| WEEKDAYS.iter().position(|name| *name == day));
    if range == "*" {
        return Some(DAYS_PER_WEEK);
    }
    let (first, last) = range.split_once('-').unwrap_or((range, range));
    let further = number(last)?.checked_sub(number(first)?)?;
    Some(further.min(WEEKDAYS.len()) as u64 + 1)
}

/// Parses a Karpenter disruption budget's cron schedule, if it starts at a fixed time of day. A schedule that is
/// limited to certain weekdays is treated as daily if its duration is under 24 hours.
fn parse_daily_schedule(budget: YamlRef<'_>, nodes: IntOrPercent) -> Option<ScheduledDisruptionBudget> {
    let lasts = span(budget.text_at("duration")?).ok()?;
    let cron = match budget.text_at("schedule")? {
        "@daily" | "@midnight" => "0 0 * * *",
        cron => cron,
    };
    let [minute, hour, "*", "*", weekdays] = cron.split_whitespace().collect_vec()[..] else { return None };
    let below = |text: &str, limit: u64| text.parse::<u64>().ok().filter(|number| *number < limit);
    let starts = Span::mins(below(hour, 24)? * 60 + below(minute, 60)?);
    let origin = match weekdays {
        "*" => Origin::Taken(budget.location()),
        _ if lasts < ONE_DAY => {
            Origin::assumed(Basis::Scaffold, format!("the upgrade runs on a day when schedule `{cron}` applies"))
        }
        _ => return None,
    };
    Some(ScheduledDisruptionBudget { nodes, start_time_of_day: starts, duration: lasts, origin })
}
