//! Converts a simulation verdict into a `Result`, so that a Rust test can fail on it with `?`.

use std::fmt;

use crate::Proof;
use crate::base::words::counted;
use crate::base::{Collect, debug_as_display};
use crate::compare::Comparison;
use crate::compare::row::VariantResult;
use crate::config::escaped;
use crate::scenario::caveats::gaps::{Gap, accept_flag};
use crate::scenario::upgrade::allowance::MINOR_DOWNTIME;
use crate::sim::result::caveats::Assumption;
use crate::sim::result::findings::Finding;
use crate::sim::result::invariants::InvariantResult;
use crate::sim::result::outcome::{Outcome, Reason, Verdict};
use crate::sim::result::status::Workload;

/// The error for a verdict other than [`Verdict::Holds`]. It prints the findings with their locations and fixes.
#[derive(Clone)]
pub struct VerdictError {
    verdict: Verdict,
    report: String,
}

impl VerdictError {
    /// Returns the verdict that caused this error: `Refuted` or `Undecided`.
    pub const fn verdict(&self) -> Verdict {
        self.verdict
    }
}

impl std::error::Error for VerdictError {}

impl fmt::Display for VerdictError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.report)
    }
}

debug_as_display!(VerdictError);

impl Outcome {
    /// The result of the workload with this id, such as `Deployment shop/web`. The kind may be left out unless two
    /// workloads have the same namespace and name.
    ///
    /// ```
    /// use rollproof::Scenario;
    /// use rollproof::results::WorkloadStatus;
    ///
    /// let outcome = Scenario::from_file("scenarios/no-prestop.toml")?.search_runs(2)?;
    /// assert_eq!(outcome.workload("web").map(|web| web.status), Some(WorkloadStatus::Harmed));
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    pub fn workload(&self, id: &str) -> Option<&Workload> {
        Workload::find(&self.workloads, id)
    }

    /// The result of the invariant with this name, which the scenario or the program states.
    pub fn invariant(&self, name: &str) -> Option<&InvariantResult> {
        self.invariants.iter().find(|result| result.name == name)
    }

    /// Fails a test, through `?`, unless the run or search holds.
    ///
    /// # Errors
    /// Fails if the verdict is `Refuted` or `Undecided`.
    pub fn ensure_holds(&self) -> Result<(), VerdictError> {
        let reasons = self.reasons.iter().filter(|reason| !self.findings.iter().any(|it| restates(it, reason)));
        let reasons = reasons.map(|reason| format!("{}: {}", reason.invariant, reason.message));
        let reasons = reasons.map(|reason| without_flags(reason, &self.caveats.gaps, &self.caveats.assumptions));
        let reasons = reasons.chain(warnings(&self.invariants));
        let sets = self.overrides.iter().map(|set| format!(" and {set}")).collect::<String>();
        let subject = format!("the run with seed {}{sets}", self.seed);
        error_unless_verdict_holds(self.verdict, self.minor, &subject, reasons.collect_vec(), &self.findings)
    }
}

impl Proof {
    /// The result of the workload with this id, as in [`Outcome::workload`].
    pub fn workload(&self, id: &str) -> Option<&Workload> {
        Workload::find(&self.workloads, id)
    }

    /// The result of the invariant with this name, as in [`Outcome::invariant`].
    pub fn invariant(&self, name: &str) -> Option<&InvariantResult> {
        self.invariants.iter().find(|result| result.name == name)
    }

    /// Fails a test, through `?`, unless the proof holds.
    ///
    /// # Errors
    /// Fails if the verdict is `Refuted` or `Undecided`.
    pub fn ensure_holds(&self) -> Result<(), VerdictError> {
        let failure = self.counterexample.as_ref().filter(|found| found.faults > 0).map(|found| &found.plans_own);
        let mut causes = Vec::new();
        if let Some(failure) = failure {
            causes.extend(failure.faults.iter().map(|fault| format!("  {fault}")));
            causes.extend(failure.chain.iter().map(|line| line.at_depth(1).with_clock()));
        }
        let open = self.open_questions().map(|(kind, why)| format!("{kind}: {why}"));
        let open = open.map(|reason| without_flags(reason, &self.caveats.gaps, &self.caveats.assumptions));
        let has_finding =
            |invariant: &String| self.findings.iter().any(|it| !it.accepted && it.invariant == *invariant);
        let summary = match &self.counterexample {
            Some(found) if found.faults == 0 && has_finding(&found.invariant) => {
                format!("`{}` is violated before the search injects any fault", found.invariant)
            }
            Some(_) | None => self.finding.clone(),
        };
        let reasons = [summary].into_iter().chain(causes).chain(open).chain(warnings(&self.invariants)).collect_vec();
        error_unless_verdict_holds(self.verdict, self.minor, "the upgrade", reasons, &self.findings)
    }
}

impl Comparison {
    /// Fails a test, through `?`, unless there is a [`winner`](Self::winner), and it holds.
    ///
    /// # Errors
    /// Fails if the [`verdict`](Self::verdict) is not `Holds`. A tie, or any other reason why no variant wins, is an
    /// error with the verdict `Undecided`.
    pub fn ensure_holds(&self) -> Result<(), VerdictError> {
        let winner = self.winner.as_deref().and_then(|name| self.variant(name));
        let verdict = match self.verdict() {
            Verdict::Holds if winner.is_some_and(|row| row.verdict == Verdict::Holds) => return Ok(()),
            Verdict::Holds | Verdict::Undecided => Verdict::Undecided,
            Verdict::Refuted => Verdict::Refuted,
        };
        let mut report = match self.no_winner {
            Some(why) => format!("the comparison has no winner: {}", why.reason()),
            None => "the comparison is UNDECIDED".to_owned(),
        };
        for error in self.rows.iter().filter_map(|row| row.ensure_holds().err()) {
            report += &format!("\n{error}");
        }
        Err(VerdictError { verdict, report })
    }
}

impl VariantResult {
    /// Fails a test, through `?`, unless this variant holds, whatever its rank.
    ///
    /// # Errors
    /// Fails if the verdict is `Refuted` or `Undecided`.
    pub fn ensure_holds(&self) -> Result<(), VerdictError> {
        let violations = self.violations.iter();
        let violations = violations.map(|(name, seeds)| format!("{name}: violated on {}", counted(*seeds, "seed")));
        let open = self.assumptions.iter().filter(|it| !it.accepted).filter_map(Assumption::warning);
        let open = self.why_undecided.clone().into_iter().chain(open);
        let open = open.map(|reason| without_flags(reason, &[], &self.assumptions));
        let reasons = violations.chain(open).chain(warnings(&self.invariants));
        let subject = format!("variant `{}`", escaped(&self.name));
        error_unless_verdict_holds(self.verdict, self.minor, &subject, reasons.collect_vec(), &self.findings)
    }
}

/// Whether the finding says all that the reason does.
fn restates(finding: &Finding, reason: &Reason) -> bool {
    let is_quoted = !finding.accepted && finding.workload.is_none() && finding.problem == reason.message;
    finding.invariant == reason.invariant && (finding.breach.is_some() || is_quoted)
}

/// Replaces the options of the command, which a test cannot use, with the calls of the library.
fn without_flags(mut reason: String, gaps: &[Gap], assumptions: &[Assumption]) -> String {
    for gap in gaps {
        reason = with_call(&reason, &gap.id);
    }
    for assumption in assumptions {
        if let Some((flag, value)) = assumption.option.split_once(' ') {
            reason = reason.replace(&assumption.option, &format!("{}({value:?})", flag.trim_start_matches('-')));
        }
    }
    reason
}

fn with_call(text: &str, id: &str) -> String {
    text.replace(&accept_flag(id), &format!("accepting(&[{id:?}.into()])"))
}

fn warnings(results: &[InvariantResult]) -> impl Iterator<Item = String> {
    results
        .iter()
        .flat_map(|it| it.warnings.iter().map(|warning| format!("warning: invariant `{}`: {warning}", it.name)))
}

fn error_unless_verdict_holds(
    verdict: Verdict,
    is_minor: bool,
    subject: &str,
    reasons: Vec<String>,
    findings: &[Finding],
) -> Result<(), VerdictError> {
    let mut report = match verdict {
        Verdict::Holds => return Ok(()),
        Verdict::Refuted if is_minor => {
            format!("{subject} is REFUTED, but minor: objective.max_downtime = \"{MINOR_DOWNTIME}\" would allow it")
        }
        Verdict::Refuted => format!("{subject} is REFUTED"),
        Verdict::Undecided => format!("{subject} is UNDECIDED"),
    };
    for reason in &reasons {
        report += &format!("\n  {}", escaped(reason));
    }
    for finding in findings.iter().filter(|finding| !finding.accepted) {
        let location = finding.location.as_ref().map(|location| format!("{location}: ")).unwrap_or_default();
        report += &format!("\n{}", escaped(&(location + &finding.title())));
        if let Some(breach) = &finding.breach {
            for event in &finding.chain {
                report += &format!("\n    {}", escaped(&event.with_clock()));
            }
            report.extend(breach.circumstances.iter().map(|text| format!("\n  {}", escaped(text))));
        } else if finding.workload.is_none() {
            report += &format!(" ({})", escaped(&finding.invariant));
        }
        if finding.breach.is_none() {
            report += &format!("\n  {}", escaped(&finding.diagnosis()));
        }
        if finding.has_fix() {
            report += &format!("\n  fix: {}", escaped(&with_call(&finding.advice(), &finding.id)));
        }
        let replay = finding.distinct_replay().map(|replay| format!("Replay: {}", replay.calls()));
        let occurrence = finding.occurrence_note(finding.share()).into_iter().chain(replay).collect_vec();
        if !occurrence.is_empty() {
            report += &format!("\n  {}", escaped(&occurrence.join(" ")));
        }
    }
    Err(VerdictError { verdict, report })
}
