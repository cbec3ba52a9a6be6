//! The assumption that a workload keeps serving while its calls fail.

use super::varied::untested;
use crate::base::words::format_duration;
use crate::base::{Collect, Span};
use crate::config::printed::printed_key;
use crate::scenario::caveats::accepted::Severity;
use crate::scenario::guesses::row::{Assumed, Guess};
use crate::scenario::loading::load::Scenario;
use crate::search::table::Table;
use crate::sim::result::caveats::Assumption;

/// `None` unless a caller meets the default `max_downtime` only by this assumption. The entry has one that suffices.
pub(super) fn assumption(scenario: &Scenario, table: &Table) -> Option<(Assumed, Assumption)> {
    let callers = table.overdrawn_callers();
    let (&worst, &downtime) = callers.iter().max_by_key(|(_, downtime)| **downtime)?;
    let allowed = scenario.allowance(worst)?;
    let enough = Span::secs(downtime.as_secs_f64().ceil() as u64);
    let names = callers.keys().map(|app| scenario.spec.apps[*app].name.clone()).collect_vec();
    let values = vec![("max_downtime", format!("\"{enough}\""))];
    let entry = Assumed { topic: Guess::FailedCalls, values, applies_to: names.clone() };
    let condition = format!("If {} needs every workload behind it", scenario.spec.apps[worst].name);
    let size = format_duration(downtime.as_secs_f64());
    let assumption = Assumption {
        flips_verdict: Some(true),
        consequence: Some(format!("{condition}, it has up to {size} of downtime, and {allowed} is allowed")),
        severity: Some(Severity::Outage),
        downtime: Some(downtime),
        condition,
        affected: names.clone(),
        culprits: names.into_iter().map(|name| (name, Some(Severity::Outage))).collect_map(),
        effect: "a caller is down",
        option: format!("--set app.{}.max_downtime={enough}", printed_key(scenario.table_name(worst))),
        ..untested(&entry)
    };
    Some((entry, assumption))
}
