//! The fix of a flaw, and whether a change has helped.

use serde::Serialize;

/// A change helps if it leaves at most this many eighths of a flaw's harm. An estimate, above what timing alone varies.
const REDUCED_EIGHTHS: u64 = 7;
const NO_FIX: &str = "none is known: the usual one was tested, and leaves this harm as it is";

/// A change to the scenario that addresses the cause of a flaw.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct FlawFix {
    /// A human-readable description of the scenario change.
    pub description: String,
    /// The `--set` arguments that remove the harm or, unless `tested`, reduce it. Empty if no change is known to.
    pub set: Vec<String>,
    /// Whether simulation confirmed the change: with it, injecting the same fault kind no longer causes the harm.
    pub tested: bool,
    /// Whether every change that was tested left the harm as it was. `description` then says so.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub unknown: bool,
}

impl FlawFix {
    pub(crate) const fn untested(description: String) -> FlawFix {
        FlawFix { description, set: Vec::new(), tested: false, unknown: false }
    }

    pub(crate) fn none_known() -> FlawFix {
        FlawFix { unknown: true, ..FlawFix::untested(NO_FIX.to_owned()) }
    }

    /// What its test showed, as a sentence that starts with a space. Empty if no fix is known.
    pub(crate) const fn status(&self) -> &'static str {
        match (self.tested, self.unknown) {
            (true, _) => " Tested by simulation.",
            (false, false) => " Not confirmed by a test.",
            (false, true) => "",
        }
    }
}

impl super::violations::ViolatingRun {
    /// Whether `after`, the worst run with a change, does clearly less harm than this one.
    pub(crate) fn is_reduced_in(&self, after: &Self) -> bool {
        let is_shorter = after.harm_added_by_upgrade_ns() < self.harm_added_by_upgrade_ns() / 8 * REDUCED_EIGHTHS;
        let is_nearer = after.excess() < self.excess();
        after.measure < self.measure || after.measure == self.measure && (is_shorter || is_nearer)
    }
}
