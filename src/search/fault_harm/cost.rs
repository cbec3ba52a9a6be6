//! The time at risk of dropping requests, and the invariant violations, that faults cause without an upgrade.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::base::Span;

/// The worst harm that a set of faults does to the whole cluster in runs without an upgrade.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
pub(crate) struct NoUpgradeHarm {
    /// The longest time at risk of dropping requests in any run with these faults but no upgrade, in nanoseconds.
    pub exposed: u64,
    /// Whether some run with these faults but no upgrade never recovered.
    pub lasts: bool,
    /// The invariants that these faults violated in some run without an upgrade.
    #[serde(rename = "laws")]
    pub invariants: BTreeSet<String>,
}

impl NoUpgradeHarm {
    /// The longest time at risk of dropping requests that is attributed to the faults rather than the upgrade, in
    /// nanoseconds. `None` if a run without an upgrade never recovered.
    pub(super) fn tolerated_ns(&self) -> Option<u64> {
        (!self.lasts).then_some(with_tolerance_ns(self.exposed))
    }
}

/// Returns `baseline_harm_ns`, the duration of the harm that faults do without an upgrade, plus a tolerance. Both are
/// in nanoseconds. The tolerance allows for differences in the fault's timing: one node lease renewal period plus an
/// eighth of the duration (an estimate). A duration of zero gets no tolerance.
pub(super) const fn with_tolerance_ns(baseline_harm_ns: u64) -> u64 {
    if baseline_harm_ns == 0 { 0 } else { baseline_harm_ns + NODE_LEASE_RENEW_PERIOD.as_nanos() + baseline_harm_ns / 8 }
}

/// How often a kubelet renews its node's lease: a quarter of `nodeLeaseDurationSeconds` (40 s). Source: kubernetes
/// `pkg/kubelet/kubelet.go`, nodeLeaseRenewIntervalFraction.
const NODE_LEASE_RENEW_PERIOD: Span = Span::secs(10);

/// The time at risk of dropping requests that some fault kinds cause, both without and with the upgrade.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
pub(crate) struct FaultTimeAtRisk {
    /// The longest time at risk of dropping requests with these faults but no upgrade, in nanoseconds.
    pub exposed: u64,
    /// Whether some run with these faults but no upgrade never recovered.
    pub lasts: bool,
    /// The longest time at risk of dropping requests with these faults during the upgrade, in nanoseconds.
    pub in_upgrade: u64,
}

impl FaultTimeAtRisk {
    pub(crate) fn merge_keeping_worst(&mut self, other: FaultTimeAtRisk) {
        self.exposed = self.exposed.max(other.exposed);
        self.lasts |= other.lasts;
        self.in_upgrade = self.in_upgrade.max(other.in_upgrade);
    }
}

pub(crate) fn to_nanos(seconds: f64) -> u64 {
    (seconds * 1e9).round().max(0.0) as u64
}
