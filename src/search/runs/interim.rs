//! What a search has found before it ends. A command prints it after Ctrl-C, which leaves no time for further runs.

use crate::search::fault_harm::risk::Risk;
use crate::sim::result::findings::Finding;

/// The part of a command's work that an [`Interim`] is about.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) enum Subject {
    /// The plan without faults.
    #[default]
    Cases,
    /// The further seeds and the faults of a proof.
    Faults,
    /// The plan with this number of advised changes.
    Changes(usize),
    /// One of `count` compared variants.
    Variant { name: String, count: usize },
}

/// The harm that the runs so far have shown. It cannot express a pass, which only a finished search earns.
#[derive(Clone, Debug, Default)]
pub struct Interim {
    pub(crate) subject: Subject,
    /// Whether no further run can overturn the failure.
    pub(crate) is_refuted: bool,
    pub(crate) runs: u64,
    /// Worst first.
    pub(crate) findings: Vec<Finding>,
    /// The findings that the advised changes remove.
    pub(crate) fixes: Vec<Finding>,
    pub(crate) flaws: Vec<Risk>,
    /// One line for each harm whose run has not been examined yet.
    pub(crate) unexamined: Vec<String>,
}
