//! The scope of a verdict: the input that was not simulated, and the values that were assumed.

use std::collections::BTreeMap;

use serde::Serialize;

use crate::import::FACTS_FILE;
use crate::scenario::Gap;
use crate::scenario::guesses::Guess;

/// The value of [`Reason::law`](super::outcome::Reason::law) for unsimulated input (a gap) that the user has not
/// accepted.
pub const GAP: &str = "gap";
/// The value of [`Reason::law`](super::outcome::Reason::law) if the verdict depends on an assumed input value, in a
/// scenario that sets `strict` or is run with `--strict`.
pub const ASSUMPTION: &str = "assumption";

/// What a verdict does not cover, and what it takes for granted.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct Caveats {
    /// Input that could not be simulated. A gap that is not accepted turns `holds` into `undecided`.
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
    /// Values that were assumed because the imported manifests do not specify them.
    pub assumptions: Vec<Assumption>,
    /// The estimates that decide a finding or `objective.max_duration`. Absent if `run` found none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) estimates: Vec<DecisiveEstimate>,
    /// The number of workloads that are checked for lost requests.
    pub coverage: Coverage,
    /// Whether the verdict is `undecided` when the upgrade passes only if an assumed value is right (`--strict`).
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub strict: bool,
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
    #[cfg_attr(not(feature = "cli"), allow(dead_code, reason = "only reports print it"))]
    pub(crate) const fn what_the_rest_lack(&self) -> &'static str {
        if self.has_empty_workload { "no clients or 0 replicas" } else { "no clients" }
    }
}

/// A value that was assumed because the imported manifests do not specify it.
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
    /// Whether the upgrade fails when this assumed value is replaced by a plausible worse one. Null if that was not
    /// tested, because the upgrade fails anyway or the worse value could not be simulated.
    pub flips_verdict: Option<bool>,
    /// What happens with a worse value than the assumed one. Null if that is harmless or was not tested.
    pub consequence: Option<String>,
    /// The workloads that can drop requests if an assumed value is replaced by a less favorable one.
    pub affected: Vec<String>,
    /// The command-line option that replaces an assumed value with your cluster's real one.
    pub option: String,
    /// The lines of a facts file (--facts) that replace this assumed value for one workload, once you correct the
    /// value in them. Null if a facts file cannot state the value.
    pub fact: Option<String>,
    /// Those of `of` whose worse value makes the upgrade fail.
    #[serde(skip)]
    pub(crate) culprits: Vec<String>,
    /// A warning for each invariant that holds, but not with the worse value, by the invariant's name.
    #[serde(skip)]
    pub(crate) invariant_warnings: Vec<(String, String)>,
}

/// An estimate whose range includes a value with another result. The verdict is that of its default value.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
pub(crate) struct DecisiveEstimate {
    /// The scenario key that states the real value, as `--set` takes it.
    pub(crate) key: String,
    /// The other value that was simulated, in words. The wording may change between releases.
    pub(crate) condition: String,
    /// The id of the finding that this value removes. Null if it makes the upgrade exceed `objective.max_duration`.
    pub(crate) finding: Option<String>,
}

impl Assumption {
    /// Returns a warning about a setting that was guessed at import: the guess, what happens with a worse value, and
    /// the option that sets the real value. `None` if a worse value is harmless or was not tested.
    pub fn warning(&self) -> Option<String> {
        let consequence = self.consequence.as_ref()?;
        let fact = self.fact.as_ref().map(|fact| format!(", or in {FACTS_FILE}: {}", fact.replace('\n', " ")));
        let (message, option, fact) = (&self.message, &self.option, fact.unwrap_or_default());
        let find = if self.is_measurable() {
            "Find the real value with `rollproof measure`, and set it"
        } else {
            "Set the real value"
        };
        Some(format!("{message}. {consequence}. {find} with {option}{fact}"))
    }

    /// Whether `rollproof measure` finds the real value.
    pub(crate) fn is_measurable(&self) -> bool {
        [Guess::Sigterm, Guess::StartUp].iter().any(|topic| topic.id() == self.id)
    }
}

impl Caveats {
    #[cfg(feature = "cli")]
    pub(crate) fn assumes(&self, guess: crate::scenario::guesses::Guess) -> bool {
        self.assumptions.iter().any(|assumption| assumption.id == guess.id())
    }

    /// The gaps (input that could not be simulated) that the user has not accepted.
    pub fn open_gaps(&self) -> impl Iterator<Item = &Gap> {
        self.gaps.iter().filter(|gap| !gap.accepted)
    }

    /// The values that remove the finding with this id, or that miss the window, as `if ... (KEY), or if ...`.
    pub(crate) fn decisive_conditions(&self, finding: Option<&str>) -> Option<String> {
        let estimates = self.estimates.iter().filter(|it| it.finding.as_deref() == finding);
        let conditions = estimates.map(|it| format!("if {} ({})", it.condition, it.key));
        conditions.reduce(|all, next| format!("{all}, or {next}"))
    }

    /// Says which estimates decide `objective.max_duration`, if any do.
    pub(crate) fn window_doubt(&self) -> Option<String> {
        let conditions = self.decisive_conditions(None)?;
        Some(format!("max_duration is met by an estimate, and missed {conditions}"))
    }

    /// Says in a few words why an upgrade without violations still cannot pass: some input could not be simulated or,
    /// with `--strict`, a guessed setting could hide a failure. `None` if neither applies.
    pub fn objection(&self) -> Option<String> {
        match (self.open_gaps().count(), self.strict_warnings().count()) {
            (0, 0) => None,
            (0, 1) => Some("no violation found, but 1 assumption could hide one (--strict)".to_owned()),
            (0, count) => Some(format!("no violation found, but {count} assumptions could hide one (--strict)")),
            (1, _) => Some("no violation found, but 1 gap (input that is not simulated) could hide one".to_owned()),
            (count, _) => {
                Some(format!("no violation found, but {count} gaps (input that is not simulated) could hide one"))
            }
        }
    }

    /// The reasons why an upgrade without violations still does not pass, each with its description. The reason is
    /// [`GAP`] for input that could not be simulated, and [`ASSUMPTION`] for an assumed value under `--strict`.
    pub(crate) fn caveats_preventing_a_pass(&self) -> impl Iterator<Item = (&'static str, String)> {
        let gaps = self.open_gaps().map(|gap| (GAP, gap.unsimulated_input_warning()));
        gaps.chain(self.strict_warnings().map(|warning| (ASSUMPTION, warning)))
    }

    /// The warnings about assumptions. Empty unless in strict mode.
    fn strict_warnings(&self) -> impl Iterator<Item = String> {
        self.assumptions.iter().filter(|_| self.strict).filter_map(Assumption::warning)
    }
}
