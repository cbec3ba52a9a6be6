//! `app.NAME.max_exposed`: how long one workload may be in a state in which requests to it could fail.

use super::app_records as keys;
use super::parsed::{MaxTimeAtRiskOfRequestLoss, ParsedWorkload};
use crate::base::{Id, Span, VecMap};
use crate::config::{Diagnostic, Diagnostics, Reader, code};
use crate::scenario::Scenario;
use crate::scenario::context::ReadContext;
use crate::world::ids::AppId;

const MAX_TIME_AT_RISK_TOML_KEY: &str = keys::MAX_EXPOSED.name;

pub(crate) fn read_risk_limit(
    ctx: &mut ReadContext<'_>,
    reader: &mut Reader<'_>,
) -> Option<MaxTimeAtRiskOfRequestLoss> {
    let item = ctx.read_and_record(reader, keys::MAX_EXPOSED);
    Some(MaxTimeAtRiskOfRequestLoss { max_duration: item.span()?, place: item.place() })
}

/// Collects each workload's own `max_exposed`. It is an error if `scenario_wide_limit` is higher or unlimited (`None`),
/// because the value would have no effect: a workload that exceeds its own limit still passes if it stays within the
/// scenario-wide one.
pub(crate) fn collect_risk_limits(
    apps: &[ParsedWorkload<'_>],
    scenario_wide_limit: Option<Span>,
    problems: &Diagnostics,
) -> VecMap<AppId, Span> {
    let mut limits = VecMap::new();
    for (index, app) in apps.iter().enumerate() {
        let Some(limit) = app.time_at_risk_limit else { continue };
        if scenario_wide_limit.is_none_or(|scenario_wide_limit| scenario_wide_limit > limit.max_duration) {
            let message = format!(
                "`{}.{MAX_TIME_AT_RISK_TOML_KEY}` has no effect, because `objective.{MAX_TIME_AT_RISK_TOML_KEY}` \
                 allows more",
                app.table_header
            );
            let help = format!(
                "set `objective.{MAX_TIME_AT_RISK_TOML_KEY}` to at most {}, and give other workloads their own",
                limit.max_duration
            );
            problems.report(Diagnostic::error(code::VALUE, message, limit.place).help(help));
        }
        limits.insert(AppId::from_index(index), limit.max_duration);
    }
    limits
}

impl Scenario {
    pub(crate) const fn time_at_risk_limits(&self) -> &VecMap<AppId, Span> {
        &self.time_at_risk_limits
    }
}
