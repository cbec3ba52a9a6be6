//! The harm that faults do without an upgrade.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::base::Span;

/// The worst harm that a set of faults does in control runs, which have no upgrade.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Cost {
    /// The longest time at risk of dropping requests in any of these runs, in nanoseconds.
    pub exposed: u64,
    /// Whether some run with these faults but no upgrade never recovered.
    pub lasts: bool,
    /// The invariants that these faults violated in some run without an upgrade.
    pub laws: BTreeSet<String>,
}

impl Cost {
    /// The longest time at risk that the faults alone explain, in nanoseconds. `None` if a run without an upgrade never
    /// recovered.
    pub(in crate::prove) fn tolerated_time_at_risk_ns(&self) -> Option<u64> {
        (!self.lasts).then_some(harm_limit_with_tolerance(self.exposed))
    }
}

/// The most harm that counts as equal to `control_harm_ns`, the harm of the same faults without an upgrade. The
/// argument and the result are in nanoseconds. A fault's timing alone moves the harm by up to one node lease renewal
/// plus an estimated eighth. If `control_harm_ns` is zero, there is no tolerance.
pub(in crate::prove) const fn harm_limit_with_tolerance(control_harm_ns: u64) -> u64 {
    if control_harm_ns == 0 { 0 } else { control_harm_ns + NODE_LEASE_RENEW_PERIOD.as_nanos() + control_harm_ns / 8 }
}

/// How often a kubelet renews its node's lease: a quarter of `nodeLeaseDurationSeconds` (40 s). Source: kubernetes
/// `pkg/kubelet/kubelet.go`, nodeLeaseRenewIntervalFraction.
const NODE_LEASE_RENEW_PERIOD: Span = Span::secs(10);

/// The time at risk that some kinds of fault cause, without and with the upgrade.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ordinary {
    /// The longest time at risk with these faults but no upgrade, in nanoseconds.
    pub exposed: u64,
    /// Whether some run with these faults but no upgrade never recovered.
    pub lasts: bool,
    /// The longest time at risk of dropping requests with these faults during the upgrade, in nanoseconds.
    pub in_upgrade: u64,
}

impl Ordinary {
    pub(in crate::prove) fn add(&mut self, other: Ordinary) {
        self.exposed = self.exposed.max(other.exposed);
        self.lasts |= other.lasts;
        self.in_upgrade = self.in_upgrade.max(other.in_upgrade);
    }
}

pub(in crate::prove) fn to_nanos(seconds: f64) -> u64 {
    (seconds * 1e9).round().max(0.0) as u64
}
