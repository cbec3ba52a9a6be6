//! The assumption that a workload keeps serving while its calls fail.

use std::collections::BTreeMap;

use crate::base::Collect;
use crate::base::words::format_duration;
use crate::config::printed::printed_key;
use crate::prove::table::Table;
use crate::scenario::Scenario;
use crate::sim::caveats::Assumption;

/// `None` unless a caller is within the default allowance only thanks to it.
pub(super) fn assumption(scenario: &Scenario, table: &Table) -> Option<Assumption> {
    let callers = table.overdrawn_callers();
    let (&worst, downtime) = callers.iter().max_by_key(|(_, downtime)| **downtime)?;
    let allowed = scenario.allowance(worst)?;
    let name = &scenario.spec.apps[worst].name;
    let enough = downtime.as_secs_f64().ceil();
    let downtime = format_duration(downtime.as_secs_f64());
    let affected = callers.keys().map(|app| scenario.spec.apps[*app].name.clone()).collect_vec();
    Some(Assumption {
        id: "failed-calls",
        message: "Callers survive their failed calls".to_owned(),
        values: BTreeMap::new(),
        of: affected.clone(),
        flips_verdict: Some(true),
        consequence: Some(format!(
            "If {name} needs every workload behind it, it has up to {downtime} of downtime, and {allowed} is allowed"
        )),
        affected,
        option: format!("--set app.{}.max_downtime={enough}s", printed_key(scenario.table_name(worst))),
        fact: None,
        culprits: Vec::new(),
        invariant_warnings: Vec::new(),
    })
}
