//! The scope of a verdict: the input that was not simulated, and the values that were assumed.

use std::collections::BTreeMap;

use serde::Serialize;

use super::answers::{self, Answer, Prompt};
use crate::base::words::{abbreviated_list, counted};
use crate::base::{Collect, Span, VecMap};
use crate::scenario::caveats::accepted::Severity;
use crate::scenario::caveats::gaps::{Doubt, Gap, GapKind};
use crate::scenario::guesses::FACTS_FILE;
use crate::scenario::guesses::row::Guess;
use crate::scenario::guesses::subject::workload_of;

/// The value of [`Reason::invariant`](super::outcome::Reason::invariant) for unsimulated input (a gap) that the user
/// has not accepted.
pub(crate) const GAP: &str = "gap";
/// The value of [`Reason::invariant`](super::outcome::Reason::invariant) for an open assumption.
pub(crate) const ASSUMPTION: &str = "assumption";

/// The most tables of a facts file that the remedy of a gap names.
const MAX_NAMED_TABLES: usize = 3;

/// What a verdict does not cover, and what it takes for granted.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct Caveats {
    /// Input that could not be simulated, and the open assumptions. A gap that is not accepted turns `holds` into
    /// `undecided`.
    pub gaps: Vec<Gap>,
    /// Files, kinds and objects that the import did not use. Unlike a gap, they do not affect the verdict.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unused: Vec<String>,
    /// What the input refers to but lacks, such as `13 of 31 Applications judged`. The wording may change between
    /// releases. Absent if there is nothing.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) left_out: Vec<String>,
    /// The runbook's commands that failed without stopping it, because of `|| true`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub failed_commands: Vec<String>,
    /// Values that were assumed because the input does not specify them.
    pub assumptions: Vec<Assumption>,
    /// The estimates and guesses that decide a finding. Absent if `run` found none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) estimates: Vec<DecisiveEstimate>,
    /// The number of workloads that are checked for lost requests.
    pub coverage: Coverage,
    /// Whether residual risks refute the plan, and each assumption was tested in all runs (`--strict`).
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub strict: bool,
    /// Whether the open assumptions are all that keeps the result from holding.
    #[serde(skip)]
    pub(crate) holds_on_guesses: bool,
    /// Whether the result has findings, and each rests on an open assumption.
    #[serde(skip)]
    pub(crate) fails_on_guesses: bool,
    /// How to close the open assumptions. Only the command knows where the input is.
    #[serde(skip)]
    pub(crate) prompt: Option<Prompt>,
}

/// The number of workloads that are checked for lost requests.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct Coverage {
    /// Number of workloads in the scenario.
    pub workloads: usize,
    /// Number of workloads that receive requests from simulated clients.
    pub with_clients: usize,
    /// Whether a workload has 0 replicas in the input. The import gives it no clients.
    #[serde(skip)]
    pub(crate) has_empty_workload: bool,
    /// Whether there are workloads, but none has a pod at any time.
    #[serde(skip)]
    pub(crate) lacks_pods: bool,
}

impl Coverage {
    /// Whether there are workloads, but none has clients.
    pub(crate) const fn lacks_clients(&self) -> bool {
        self.workloads > 0 && self.with_clients == 0
    }

    /// Why no request is judged. `None` if some are, or if there is no workload.
    pub(crate) fn why_idle(&self) -> Option<&'static str> {
        let reason = if self.lacks_pods { "no pod runs" } else { "no workload has clients" };
        self.lacks_clients().then_some(reason)
    }

    /// What the workloads lack whose requests are not judged.
    pub(crate) const fn what_the_rest_lack(&self) -> &'static str {
        if self.has_empty_workload { "no clients or 0 replicas" } else { "no clients" }
    }
}

/// A value that was assumed because the input does not specify it. It is open if it has a `consequence`, is not
/// accepted, and the plan has no flaw that is certain.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct Assumption {
    /// What is assumed, such as `strategy`, `node-count`, `node-size`, `load-balancer`, `pre-stop`, `sigterm`,
    /// `start-up`, `keep-alive` or `request-rate`. Several assumptions may share one.
    pub id: &'static str,
    /// Describes a value that was assumed because the input did not give it. The wording may change between releases.
    pub message: String,
    /// The settings that were assumed because the manifests do not give them, each with its value as TOML.
    pub values: BTreeMap<&'static str, String>,
    /// The workloads, clients (`app/group`) or node pools that an assumed value applies to, or `strategy`.
    pub of: Vec<String>,
    /// Whether a plausible other value changes the verdict. Null if that was not tested, because the upgrade fails
    /// anyway or the other value could not be simulated.
    pub flips_verdict: Option<bool>,
    /// What happens with that other value. Null if nothing changes, or if it was not tested.
    pub consequence: Option<String>,
    /// The severity of that harm. Null if there is none, or if the worse value could not be simulated.
    pub severity: Option<Severity>,
    /// The most downtime of one workload in a run with the worse value, in seconds. Null if no request fails.
    #[serde(serialize_with = "serialize_seconds", rename = "downtime_s")]
    #[cfg_attr(feature = "cli", schemars(with = "Option<f64>"))]
    pub(crate) downtime: Option<Span>,
    /// Whether `--accept assumed` or `--accept assumed:ID` lets the plan hold on this guess.
    pub accepted: bool,
    /// The workloads that can drop requests if an assumed value is replaced by a less favorable one.
    pub affected: Vec<String>,
    /// The command-line option that replaces an assumed value with your cluster's real one.
    pub option: String,
    /// What the user must know to replace the assumed value. The wording may change between releases.
    pub question: &'static str,
    /// How to find that out. The wording may change between releases.
    pub help: &'static str,
    /// The keys of a facts file (--facts) that answer the question, for each subject that it is open for. Otherwise
    /// those of the first subject. Empty if a facts file cannot state the value.
    pub answers: Vec<Answer>,
    /// The same as text, with each key commented out. Null if there are no answers.
    pub fact: Option<String>,
    #[serde(skip)]
    pub(crate) doubt: Doubt,
    /// What the upgrade does with the worse value, in a few words, if no workload is at risk.
    #[serde(skip)]
    pub(crate) effect: &'static str,
    #[serde(skip)]
    pub(crate) topic: Guess,
    /// The worse value, as the start of a sentence. Empty without a `consequence`.
    #[serde(skip)]
    pub(crate) condition: String,
    /// The answers for a scenario. The only part of each key is a path for `--set`.
    #[serde(skip)]
    pub(crate) sets: Vec<Answer>,
    /// The subjects among `of` for which the assumption is open, each with the severity of its harm if that is known.
    #[serde(skip)]
    pub(crate) culprits: VecMap<String, Option<Severity>>,
    /// A warning for each invariant that holds, but not with the worse value, by the invariant's name.
    #[serde(skip)]
    pub(crate) invariant_warnings: Vec<(String, String)>,
}

/// An estimate or a guess whose range includes a value without a finding.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
pub(crate) struct DecisiveEstimate {
    /// The scenario key that states the real value, as `--set` takes it.
    pub(crate) key: String,
    /// The other value that was simulated, in words. The wording may change between releases.
    pub(crate) condition: String,
    /// The id of the finding that this value removes.
    pub(crate) finding: String,
}

fn serialize_seconds<S: serde::Serializer>(time: &Option<Span>, serializer: S) -> Result<S::Ok, S::Error> {
    time.map(Span::as_secs_f64).serialize(serializer)
}

impl Assumption {
    /// Returns a warning about a setting that was guessed at import: the guess, what happens with a worse value, and
    /// the option that sets the real value. `None` if a worse value is harmless or was not tested.
    pub fn warning(&self) -> Option<String> {
        Some(format!("{}. {}", self.doubt()?, remedy(&[self])))
    }

    /// The guess, and what happens with a worse value.
    pub(crate) fn doubt(&self) -> Option<String> {
        Some(format!("{}. {}", self.message, self.consequence.as_ref()?))
    }

    /// The workloads that are or have its culprits, each with the severity of its harm.
    pub(crate) fn workloads(&self) -> impl Iterator<Item = (&str, Option<Severity>)> {
        let culprits = self.culprits.iter().filter(|_| self.topic.row().subject.is_of_workload());
        culprits.map(|(subject, severity)| (workload_of(subject), *severity))
    }

    /// One gap for each topic whose worse value matters, unless it is accepted.
    pub(crate) fn gaps(all: &[Assumption]) -> Vec<Gap> {
        let open = all.iter().filter(|it| it.consequence.is_some() && !it.accepted).collect_vec();
        let gaps = open.chunk_by(|one, next| one.topic == next.topic).map(topic_gap);
        let (follow_ups, deciding): (Vec<Gap>, Vec<Gap>) = gaps.partition(Gap::is_follow_up);
        [deciding, follow_ups].concat()
    }
}

/// `entries` are those of one topic.
fn topic_gap(entries: &[&Assumption]) -> Gap {
    let topic = entries[0].topic;
    let message = entries.iter().filter_map(|entry| entry.doubt()).collect_vec().join(". ");
    let doubt = entries.iter().map(|entry| entry.doubt).min().unwrap_or_default();
    let deciding = entries.iter().filter(|entry| entry.doubt == doubt);
    // Harm of an unknown size counts as the worst.
    let severity = deciding.clone().map(|entry| entry.severity).min().flatten();
    Gap {
        kind: GapKind::Assumption { topic, severity, doubt },
        concerns: deciding.flat_map(|entry| entry.workloads()).map(|(name, _)| name.to_owned()).collect_vec(),
        ..Gap::new(topic.gap_id(), message, &remedy(entries))
    }
}

/// How to state the real value of a topic with these entries.
fn remedy(entries: &[&Assumption]) -> String {
    let first = entries[0];
    let answers = answers::distinct(entries.iter().flat_map(|entry| &entry.answers));
    let Some(answer) = answers.first() else { return format!("{} State it with {}", first.help, first.option) };
    let tables = answers.iter().map(|answer| format!("[{}]", answers::dotted(&answer.table))).collect_set();
    let tables = abbreviated_list(&Vec::from_iter(tables), MAX_NAMED_TABLES, "more table");
    let choices = answer.choices.join(" or ");
    format!("{} State {} = {choices} in {tables} of {FACTS_FILE}", first.help, answers::dotted(&answer.key))
}

impl Caveats {
    pub(crate) fn assumes(&self, guess: Guess) -> bool {
        self.assumptions.iter().any(|assumption| assumption.topic == guess)
    }

    /// Whether a value was guessed for manifests. A hand-written scenario only has the guesses of its strategy.
    pub(crate) fn has_imported_guess(&self) -> bool {
        self.assumptions.iter().any(|assumption| assumption.topic.is_listed())
    }

    /// The gaps that the user has not accepted: input that could not be simulated, and open assumptions.
    pub fn open_gaps(&self) -> impl Iterator<Item = &Gap> {
        self.gaps.iter().filter(|gap| !gap.accepted)
    }

    /// The gaps that are no assumptions.
    pub(crate) fn input_gaps(&self) -> impl Iterator<Item = &Gap> {
        self.gaps.iter().filter(|gap| gap.is_input())
    }

    pub(crate) fn has_open_input(&self) -> bool {
        self.input_gaps().any(|gap| !gap.accepted)
    }

    /// The assumptions that are gaps.
    pub(crate) fn open_assumptions(&self) -> impl Iterator<Item = &Assumption> {
        let has_gap = self.gaps.iter().any(|gap| !gap.is_input());
        self.assumptions.iter().filter(move |it| has_gap && it.consequence.is_some() && !it.accepted)
    }

    /// Such as `2 unknown facts could cause errors`. `None` without an open assumption.
    pub(crate) fn unknowns(&self) -> Option<String> {
        let deciding = || self.open_assumptions().filter(|it| it.doubt != Doubt::FollowUp);
        let topics = deciding().map(|it| it.id).collect_set().len();
        let severities = deciding().filter_map(|it| it.severity).collect_set();
        let effect = match severities.first() {
            Some(_) if severities.len() > 1 => "could cause harm",
            Some(Severity::Blocks) => "could block a drain",
            Some(Severity::Outage) => "could cause outages",
            Some(Severity::Errors) => "could cause errors",
            Some(Severity::Violation | Severity::Warning) | None => "could change that",
        };
        (topics > 0).then(|| format!("{} {effect}", counted(topics as u64, "unknown fact")))
    }

    /// Says in a few words why an upgrade without violations still cannot pass: some input could not be simulated, or
    /// an assumption is open. `None` if neither applies.
    pub fn objection(&self) -> Option<String> {
        match self.input_gaps().filter(|gap| !gap.accepted).count() {
            _ if self.fails_on_guesses => Some("harm was found, but it rests on a guess".to_owned()),
            0 => self.unknowns().map(|unknowns| format!("no flaw found, but {unknowns}")),
            1 => Some("no violation found, but 1 gap (input that is not simulated) could hide one".to_owned()),
            count => Some(format!("no violation found, but {count} gaps (input that is not simulated) could hide one")),
        }
    }

    /// The reasons why an upgrade without violations still does not pass, each with its description.
    pub(crate) fn caveats_preventing_a_pass(&self) -> impl Iterator<Item = (&'static str, String)> {
        self.open_gaps().map(|gap| (rule_of(gap), gap.warning()))
    }
}

/// [`GAP`] or [`ASSUMPTION`].
pub(crate) const fn rule_of(gap: &Gap) -> &'static str {
    match gap.kind {
        GapKind::Input => GAP,
        GapKind::Assumption { .. } => ASSUMPTION,
    }
}
