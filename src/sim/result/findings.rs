//! Findings: problems that make an upgrade unsafe, each reported for the Kubernetes object whose owner can fix it.

use serde::Serialize;

use super::commands::RunbookLine;
use crate::base::Collect;
pub use crate::scenario::{ObjectName, Severity};

/// The closing words of a finding's suggested fix when the advice is to accept the outage.
pub(crate) const ACCEPT_OUTAGE_ADVICE: &str = "plan for the outage and accept the finding";

/// A problem of one workload, or of the cluster as a whole, with its cause and its fix.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct Finding {
    /// Identifies the finding across runs, such as `outage:shop/redis`. Pass a workload's id to `--accept` to keep the
    /// finding from refuting the upgrade.
    pub id: String,
    /// How badly the problem affects the upgrade.
    pub severity: Severity,
    /// Name of the invariant that the problem violates, such as `no-loss` or `completion`.
    pub invariant: String,
    /// The Kubernetes object that has the problem.
    pub object: ObjectName,
    /// Name of the workload in the scenario (`app.NAME`). Null for a problem of the whole cluster.
    pub workload: Option<String>,
    /// Where to fix the problem, as `FILE:LINE`: the workload's definition, or the line of a runbook. Null if unknown.
    pub location: Option<String>,
    /// The runbook command that stopped the upgrade, or the last disruptive one before the problem began. Absent if the
    /// strategy is not a runbook.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub runbook: Option<RunbookLine>,
    /// What happens during the upgrade, such as `no ready pod for 31 s`. The wording may change between releases.
    pub problem: String,
    /// Stable name of the problem's root cause, such as `single-replica` or `no-pre-stop`.
    pub cause: &'static str,
    /// The root cause in one sentence. It is the same for all findings with the same `cause`.
    pub explanation: &'static str,
    /// Further evidence for this finding, such as what a replacement pod waited for. Null if there is none.
    pub details: Option<String>,
    /// What to change so that the problem no longer occurs, or why no manifest change can prevent it.
    /// `rollproof advise` tests the changes.
    pub fix: String,
    /// The other workloads that this problem affects: callers, or the backends of an ingress controller.
    pub affects: Vec<String>,
    /// Duration of an outage, or time at risk of dropping requests, in seconds. 0 for other problems.
    pub seconds: f64,
    /// Number of requests that were lost because of this problem.
    pub lost: u64,
    /// When the problem began, in seconds since the start of the run. Null if it has no moment in this run.
    pub at_s: Option<f64>,
    /// The events that led to the problem, root cause first, one per line. Empty if the run kept no trace.
    pub chain: Vec<String>,
    /// Whether the problem appears only after the drain blockers are removed. It then comes from an additional
    /// simulation without them, to which the times in `chain` refer.
    pub after_unblocking: bool,
    /// Whether the finding was accepted, so that it is listed but does not refute the upgrade.
    pub accepted: bool,
    /// Whether the finding was accepted automatically, because clients are known to tolerate the problem.
    #[serde(skip)]
    pub(crate) is_tolerated: bool,
}

impl Finding {
    /// The object and its problem in one line.
    pub fn title(&self) -> String {
        match self.workload {
            Some(_) => format!("{}: {}", self.object, self.problem),
            None => format!("Cluster: {}", self.problem),
        }
    }

    /// Whether the suggested fix ends by telling the user to plan for the outage and accept it.
    pub fn suggests_accepting(&self) -> bool {
        self.fix.ends_with(ACCEPT_OUTAGE_ADVICE)
    }

    /// The explanation, the details and the affected workloads in one paragraph.
    pub fn description(&self) -> String {
        /// Maximum number of affected workloads that a finding's description lists by name.
        const MAX_WORKLOADS_IN_DESCRIPTION: usize = 5;
        let affects =
            crate::base::words::abbreviated_list(&self.affects, MAX_WORKLOADS_IN_DESCRIPTION, "more workload");
        let affects = (!self.affects.is_empty()).then(|| format!("Also affects {affects}."));
        let line = self.runbook.as_ref().filter(|line| !self.problem.contains(&line.to_string()));
        let line = line.map(|line| format!("It follows {line}."));
        let parts = [Some(self.explanation), self.details.as_deref(), line.as_deref(), affects.as_deref()];
        parts.into_iter().flatten().collect_vec().join(" ")
    }
}
