//! The invariants that one fault violates even without an upgrade. A verdict does not blame the plan for that harm, so
//! it must be stated beside the verdict.

use std::sync::atomic::AtomicBool;

use serde::Serialize;

use super::control::NoUpgradeBaselineSimulator;
use crate::base::{Collect, Span, Time, VecMap};
use crate::fault::target::FaultTarget;
use crate::fault::trigger::Trigger;
use crate::observe::invariants;
use crate::scenario::loading::load::Scenario;
use crate::search::runs::placement::TargetedFault;
use crate::sim::simulation::RunError;

/// The invariants to report. Time at risk is left out: nearly every fault causes some, and `--full` shows it.
const INVARIANTS: [&str; 4] =
    [invariants::ETCD_QUORUM, invariants::APP_QUORUM, invariants::API_PATH, invariants::AVAILABILITY];

/// An invariant that one kind of fault violates whether or not the cluster is being upgraded.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct StandingRisk {
    /// The name of the invariant.
    pub invariant: &'static str,
    /// The name of the fault kind.
    pub kind: &'static str,
    /// The duration of the upgrade times the number of targets at which the fault has this effect, in seconds.
    pub window_s: f64,
    /// The chance that this happens during one upgrade.
    #[serde(serialize_with = "crate::statistics::probability::serialize_f32")]
    pub chance: f64,
}

/// Measures the standing risks of `faults` over `period`. Their chances are left at zero.
pub(crate) fn measure(
    controls: &NoUpgradeBaselineSimulator,
    scenario: &Scenario,
    faults: &[TargetedFault],
    period: Span,
    stop: &AtomicBool,
) -> Result<Vec<StandingRisk>, RunError> {
    let replicated = &scenario.spec.operators.applications;
    let mut targets: VecMap<(&str, &str), f64> = VecMap::new();
    for fault in faults {
        // Only a quorum can turn the loss of one pod into one of these violations.
        if matches!(fault.target, FaultTarget::Pod { app, .. } if replicated.iter().all(|it| it.app != app)) {
            continue;
        }
        let alike = TargetedFault::interchangeable_targets(fault.kind, fault.target, scenario);
        // The first target stands for all that are interchangeable with it.
        if alike[0] != fault.target {
            continue;
        }
        let sample = controls.standard_runs(&[(&fault.when(Trigger::At(Time::ZERO)), Time::ZERO)], stop)?;
        for invariant in INVARIANTS {
            let violating =
                sample.runs.iter().filter(|run| run.harm.cluster_harm.invariants.contains(invariant)).count();
            if violating > 0 {
                let share = violating as f64 / sample.runs.len() as f64;
                *targets.entry((invariant, fault.kind.entry.name)).or_default() += share * alike.len() as f64;
            }
        }
    }
    let risk = |((invariant, kind), targets): (_, f64)| StandingRisk {
        invariant,
        kind,
        window_s: targets * period.as_secs_f64(),
        chance: 0.0,
    };
    Ok(targets.into_iter().map(risk).collect_vec())
}
