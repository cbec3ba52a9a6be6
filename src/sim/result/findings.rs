//! Findings: problems that make an upgrade unsafe, each reported for the Kubernetes object whose owner can fix it.

use serde::Serialize;

use super::commands::RunbookLine;
use super::invariants::Breach;
use super::magnitude::Magnitude;
use super::outcome::PREFLIGHT;
use super::replay::Replay;
use super::scene::Scene;
use super::trigger::Trigger;
use crate::base::Collect;
use crate::base::words::{counted, listed, mentions};
use crate::observe::chain::ChainLine;
use crate::observe::invariants::TASKS;
use crate::observe::own::measure::Target;
use crate::scenario::caveats::accepted::Severity;
use crate::scenario::defaults::stress::Stress;
use crate::scenario::guesses;
use crate::scenario::guesses::row::Guess;
use crate::scenario::workload::objects::ObjectName;

/// The closing words of a finding's suggested fix when the advice is to accept the outage.
pub(crate) const ACCEPT_OUTAGE_ADVICE: &str = "accept the outage";

/// A problem of one workload, or of the cluster as a whole, with its cause and its fix.
///
/// Equality ignores the locations, because the layout of the input is not part of a result.
#[derive(Clone, Debug, Serialize)]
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
    /// The `NAME` of the table `app.NAME` whose `count` creates this workload and equal ones. Absent otherwise.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<String>,
    /// Where to fix the problem, as `FILE:LINE`: the workload's definition, or the line of a runbook. Null if unknown.
    pub location: Option<String>,
    /// The `FILE:LINE` of the field that causes the problem, such as a PodDisruptionBudget's `minAvailable`. It equals
    /// `location` if the cause is a missing field.
    #[serde(default)]
    pub cause_location: Option<String>,
    /// The runbook command that stopped the upgrade, or the last disruptive one before the problem began. Absent if the
    /// strategy is not a runbook.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub runbook: Option<RunbookLine>,
    /// What happens in one run, such as `no ready pod for 31 s`. The wording may change between releases.
    pub problem: String,
    /// Stable name of the problem's root cause, such as `single-replica` or `no-pre-stop`.
    pub cause: &'static str,
    /// The root cause in one sentence. It is the same for all findings with the same `cause`.
    pub explanation: &'static str,
    /// Further evidence for this finding, such as what a replacement pod waited for. Null if there is none.
    pub details: Option<String>,
    /// What to change so that the problem no longer occurs, or why no manifest change can prevent it.
    pub fix: String,
    /// Whether `fix` was simulated, and with what result.
    #[serde(default)]
    pub fix_status: FixStatus,
    /// The ids of the assumptions with whose worse value a tested fix no longer works. Absent if there is none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub fix_assumes: Vec<&'static str>,
    /// The scenario keys that `fix` changes, each as the `PATH=VALUE` of `--set`. Absent if it changes none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub fix_overrides: Vec<String>,
    /// Whether the remedy has scenario changes that a search can try, even if `fix` names none of them.
    #[serde(skip)]
    pub(crate) is_testable: bool,
    /// The other workloads that this problem affects: callers, or the backends of an ingress controller.
    pub affects: Vec<String>,
    /// The most downtime that the problem causes for the workload or a caller in any run, in seconds. Null if it fails
    /// no requests.
    #[serde(default)]
    pub downtime_s: Option<f64>,
    #[serde(skip)]
    pub(crate) magnitude: Magnitude,
    /// Duration of an outage, or time at risk of dropping requests, in seconds. 0 for other problems.
    pub seconds: f64,
    /// The figure by which a baseline tells that the problem has grown, in seconds. 0 if there is none.
    #[serde(skip)]
    pub(crate) size_s: f64,
    /// How long the workload's requests could fail in the whole upgrade, in seconds. 0 for other problems.
    #[serde(skip)]
    pub(crate) at_risk_s: f64,
    /// The names of all causes of a workload's problem, in the whole upgrade.
    #[serde(skip)]
    pub(crate) causes: Vec<&'static str>,
    /// Number of requests that were lost because of this problem.
    pub lost: u64,
    /// When the problem began, in seconds since the start of the run. Null if it has no moment in this run.
    pub at_s: Option<f64>,
    /// Set instead of `at_s` if the problem comes from another run, and that was traced. Equality ignores it.
    #[serde(skip)]
    pub(crate) scene: Option<Scene>,
    /// The events that led to the problem, root cause first, one per line. Empty if the run kept no trace.
    #[cfg_attr(feature = "cli", schemars(with = "Vec<String>"))]
    pub chain: Vec<ChainLine>,
    /// Whether the problem appears only after the drain blockers are removed. It then comes from an additional
    /// simulation without them, to which the times in `chain` refer.
    pub after_unblocking: bool,
    /// Whether only the runs of a focus showed the problem, which leave out unrelated workloads. Absent otherwise.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub focused: bool,
    /// Whether the finding was accepted, so that it is listed but does not refute the upgrade. Always true for a
    /// warning.
    pub accepted: bool,
    /// Whether the finding was accepted automatically, because clients are known to tolerate the problem.
    #[serde(skip)]
    pub(crate) is_tolerated: bool,
    /// Whether the finding also stands for a violation of the workload's PodDisruptionBudget.
    #[serde(skip)]
    pub(crate) violates_pdb: bool,
    /// Number of runs that showed the problem. Absent from the fixes and remaining problems of `advise`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub runs_affected: Option<u64>,
    /// The command that repeats the run to which this finding's figures belong. Absent from the results of `advise`
    /// and `compare`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "cli", schemars(with = "Option<String>"))]
    pub replay: Option<Replay>,
    /// Number of runs of the search that `runs_affected` refers to.
    #[serde(skip)]
    pub(crate) runs: u64,
    /// The conditions without which no run showed the problem.
    #[serde(skip)]
    pub(crate) needs: Stress,
    /// What it takes for a run of the search to show the problem.
    #[serde(skip)]
    pub(crate) trigger: Option<Trigger>,
    /// The values that the finding or its fix depends on, and that the input does not give.
    #[serde(skip)]
    pub(crate) guesses: Vec<Guess>,
    /// The guesses whose better value may remove the problem.
    #[serde(skip)]
    pub(crate) suspects: Vec<Guess>,
    /// The ids of the open assumptions whose better value removes the problem. If every finding has one, the verdict is
    /// `undecided`. Absent if there is none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub rests_on: Vec<&'static str>,
    /// A clause that says which other value of a guess or an estimate removes the problem. Equality ignores it, because
    /// not every command tests that.
    #[serde(skip)]
    pub(crate) estimate: Option<String>,
    /// Whether the workload can safely get another replica.
    #[serde(skip)]
    pub(crate) can_scale: bool,
    /// Set if the finding is about an invariant that the user states.
    #[serde(skip)]
    pub(crate) breach: Option<Breach>,
}

/// Whether the fix of a [`Finding`] was simulated, and with what result.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum FixStatus {
    /// Together with the other fixes, it removed the finding and added none that is as severe.
    Tested,
    /// It cannot be simulated, or the budget did not allow that.
    #[default]
    Untested,
    /// The usual changes did not remove the finding, or did harm. The fix says what else to do.
    Failed,
}

impl PartialEq for Finding {
    fn eq(&self, other: &Finding) -> bool {
        macro_rules! equal {
            ($($field:ident)*) => {{
                // The pattern stops compiling if a new field is not listed.
                let Finding { location: _, cause_location: _, scene: _, estimate: _, rests_on: _, $($field),* } = self;
                $(*$field == other.$field)&&*
            }};
        }
        equal!(
            id severity invariant object workload group runbook problem cause explanation details fix fix_status
            fix_assumes fix_overrides affects downtime_s magnitude seconds size_s at_risk_s causes lost at_s chain
            after_unblocking focused accepted is_tolerated runs_affected violates_pdb replay runs needs is_testable
            guesses suspects can_scale breach trigger
        )
    }
}

impl Finding {
    /// The id, and for a stated invariant also the object, as in `violation:NAME@OBJECT`.
    pub(crate) fn key(&self) -> String {
        match &self.breach {
            Some(breach) => format!("{}:{}", self.severity.name(), breach.claim.key()),
            None => self.id.clone(),
        }
    }

    /// The object and its problem in one line.
    pub fn title(&self) -> String {
        self.titled(&self.headline())
    }

    pub(crate) fn titled(&self, headline: &str) -> String {
        match self.has_object() {
            true => format!("{}: {headline}", self.object),
            false => format!("Cluster: {headline}"),
        }
    }

    /// Whether the finding is about one object, and not about the whole cluster.
    pub(crate) fn has_object(&self) -> bool {
        let has_target = self.breach.as_ref().is_some_and(|breach| breach.claim.target != Target::Cluster);
        self.workload.is_some() || self.is_preflight() || has_target
    }

    /// A sentence with the problem of one run, unless the headline has it.
    pub(crate) fn example(&self) -> Option<String> {
        (!self.shows_problem()).then(|| format!("In one run: {}.", self.problem))
    }

    /// The harm, and the guesses and estimates that it depends on.
    pub(crate) fn headline(&self) -> String {
        self.with_guesses(&self.harm())
    }

    /// Like [`Finding::headline`], without the worst downtime. Says what it takes for a problem that has no usual size.
    pub(crate) fn usual_headline(&self) -> String {
        let is_sized = self.usual_s() > 0.0 || self.worst_harm().is_some();
        match self.condition().filter(|_| !is_sized) {
            Some(condition) => self.with_guesses(&format!("{}, {condition}", self.usual_harm())),
            None => self.with_guesses(&self.usual_harm()),
        }
    }

    /// Whether its size may be that of a guess which has a better value, such as the zones.
    pub(crate) fn has_guessed_size(&self) -> bool {
        self.guesses.iter().any(|guess| guess.row().better.is_some())
    }

    /// The rank and the name of each guess that a title names.
    pub(crate) fn guess_labels(&self) -> impl Iterator<Item = (u8, &'static str)> {
        // Only the fix depends on the role, and one replica is the default of Kubernetes.
        let guesses = self.guesses.iter().filter(|guess| ![Guess::Role, Guess::Replicas].contains(guess));
        guesses.filter_map(|guess| guess.row().label)
    }

    fn with_guesses(&self, harm: &str) -> String {
        let phrases = self.guess_labels().map(|(_, phrase)| phrase).filter(|_| self.rests_on.is_empty()).collect_vec();
        let assumed = (!phrases.is_empty()).then(|| format!(" (assumed: {})", phrases.join(", ")));
        let estimate = self.estimate.as_ref().map(|clause| format!("; {clause}"));
        format!("{harm}{}{}", assumed.unwrap_or_default(), estimate.unwrap_or_default())
    }

    /// Whether the finding is about killed tasks, which a workload can have beside any other.
    pub(crate) fn is_of_tasks(&self) -> bool {
        self.invariant == TASKS && self.breach.is_none()
    }

    /// Whether a pre-flight rule found the problem in the manifests, so that there is no run to replay.
    pub(crate) fn is_preflight(&self) -> bool {
        self.invariant == PREFLIGHT
    }

    /// The severity as reports label it.
    pub(crate) fn label(&self) -> &'static str {
        if self.accepted && self.severity != Severity::Warning { "accepted" } else { self.severity.name() }
    }

    /// A sentence to follow the fix, which says whether it was tested. `None` if the fix is to accept the finding.
    pub(crate) fn fix_note(&self) -> Option<String> {
        let premises = guesses::ranked(|row| row.premise).into_iter();
        let premises = premises.filter(|(row, _)| self.fix_assumes.contains(&row.guess.id()));
        let premises = premises.map(|(_, phrase)| phrase).collect_vec();
        match self.fix_status {
            FixStatus::Tested if premises.is_empty() => Some("Tested by simulation.".to_owned()),
            FixStatus::Tested => Some(format!("Tested by simulation, assuming {}.", listed(&premises))),
            FixStatus::Untested => (!self.suggests_accepting()).then(|| "Not tested.".to_owned()),
            FixStatus::Failed => Some("No setting that was tested removed it.".to_owned()),
        }
    }

    /// The fix with its note, as sentences.
    pub(crate) fn advice(&self) -> String {
        format!("{}.{}", self.fix, self.fix_note().map(|note| format!(" {note}")).unwrap_or_default())
    }

    /// Whether the suggested fix ends by telling the user to accept the outage.
    pub fn suggests_accepting(&self) -> bool {
        self.fix.ends_with(ACCEPT_OUTAGE_ADVICE)
    }

    /// The explanation, the details, the affected workloads and the runs that showed the problem, in one paragraph.
    pub fn description(&self) -> String {
        [self.diagnosis()].into_iter().chain(self.example()).chain(self.occurrence()).collect_vec().join(" ")
    }

    /// When the problem occurs, such as `in 3 of 40 runs` or `if replicas share a node`. `None` if it always does.
    pub(crate) fn condition(&self) -> Option<String> {
        let focus = self.focused.then(|| "when tested without unrelated workloads".to_owned());
        self.trigger_phrase().into_iter().chain(focus).reduce(|trigger, focus| format!("{trigger}, {focus}"))
    }

    fn trigger_phrase(&self) -> Option<String> {
        let trigger = self.trigger.filter(|trigger| !trigger.is_certain() && !self.is_preflight())?;
        Some(match (trigger, self.needs.phrase()) {
            (Trigger::Chance { .. }, Some(order)) => format!("{}, only {order}", trigger.phrase()),
            (Trigger::Forced { conditions, .. }, _) if conditions == self.needs => format!("only {}", trigger.phrase()),
            (Trigger::Chance { .. }, None) | (Trigger::Forced { .. }, _) => trigger.phrase(),
        })
    }

    /// Like [`Finding::condition`], but also says that all runs of a search showed the problem.
    pub(crate) fn share(&self) -> Option<String> {
        let is_universal = self.runs > 1 && self.runs_affected == Some(self.runs) && !self.is_preflight();
        self.condition().or(is_universal.then(|| format!("in all {}", counted(self.runs, "run"))))
    }

    /// When the problem occurs, and how to replay the run that its figures belong to.
    pub(crate) fn occurrence(&self) -> Option<String> {
        let replay = self.replay_options().map(|options| format!("Replay: {options}"));
        self.occurrence_note(self.share()).into_iter().chain(replay).reduce(|seen, replay| format!("{seen} {replay}"))
    }

    /// A sentence with `share`, and with whether a blocker hides the problem. `None` if there is neither.
    pub(crate) fn occurrence_note(&self, share: Option<String>) -> Option<String> {
        let unblocked = self.after_unblocking.then(|| "once nothing blocks the drains".to_owned());
        let parts = share.into_iter().chain(unblocked).collect_vec();
        let fact = if self.needs.slow_start { " If they are faster, state their `start_up` time." } else { "" };
        (!parts.is_empty() && !self.is_preflight()).then(|| format!("Seen {}.{fact}", parts.join(", ")))
    }

    /// The options that replay the finding's run. `None` if there is only one run.
    pub(crate) fn replay_options(&self) -> Option<String> {
        self.distinct_replay().map(Replay::options)
    }

    /// The finding's run, unless there is only one.
    pub(crate) fn distinct_replay(&self) -> Option<&Replay> {
        self.replay.as_ref().filter(|_| self.runs > 1 && !self.is_preflight())
    }

    /// A sentence that names the other affected workloads. `None` if there are none.
    pub(crate) fn affected(&self) -> Option<String> {
        /// The most workloads that are listed by name.
        const MAX_NAMES: usize = 5;
        let names = crate::base::words::abbreviated_list(&self.affects, MAX_NAMES, "more workload");
        (!self.affects.is_empty()).then(|| format!("Also affects {names}."))
    }

    /// Whether `app` has the problem, or is affected by it.
    pub(crate) fn concerns(&self, app: &String) -> bool {
        self.workload.as_ref() == Some(app) || self.affects.contains(app)
    }

    /// The explanation, the details and the affected workloads in one paragraph.
    pub(crate) fn diagnosis(&self) -> String {
        let affects = self.affected();
        let line = self.runbook.as_ref().filter(|line| !mentions(&self.problem, &line.to_string()));
        let line = line.map(|line| format!("It follows {line}."));
        let parts = [Some(self.explanation), self.details.as_deref(), line.as_deref(), affects.as_deref()];
        parts.into_iter().flatten().collect_vec().join(" ")
    }
}
