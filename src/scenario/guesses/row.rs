//! The columns of the table of guesses.

use super::edit::Edit;
use super::estimates::Estimate;
use super::subject::{Subject, workload_of};
use crate::base::{Collect, Span};
use crate::config::SettingValues;
use crate::config::quantity::span;
use crate::scenario::loading::load::Scenario;
use crate::world::ids::AppId;
use crate::world::spec::app::AppSpec;

/// A kind of value that rollproof must guess: the id of a [`Row`]. Each row defines one constant.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Guess(pub(super) &'static str);

impl Guess {
    /// The name in `[assumed]` and in JSON, such as `node-count`.
    pub(crate) const fn id(self) -> &'static str {
        self.0
    }
}

/// Values that a scenario has guessed, and where they apply.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Assumed {
    pub(crate) topic: Guess,
    /// Each scenario key whose value was guessed, with that value as TOML.
    pub(crate) values: Vec<(&'static str, String)>,
    /// The names of the workloads, client groups or node pools that have the values. Never empty.
    pub(crate) applies_to: Vec<String>,
}

impl Assumed {
    /// The default of a setting, if the tool called `subject` has that setting and `values` do not state it.
    pub(crate) fn of_default(
        topic: Guess,
        key: &'static str,
        values: &SettingValues,
        subject: &str,
    ) -> Option<Assumed> {
        let setting = values.entry().settings.iter().find(|it| it.key == key && values.location(key).is_none())?;
        Some(Assumed { topic, values: vec![(key, setting.default.to_owned())], applies_to: vec![subject.to_owned()] })
    }

    /// The workloads that are or have the subjects.
    pub(crate) fn workloads(&self) -> impl Iterator<Item = &str> {
        let subjects = self.applies_to.iter().filter(|_| self.topic.row().subject.is_of_workload());
        subjects.map(|subject| workload_of(subject))
    }

    /// The value of the row's key with this index, without quotes.
    pub(crate) fn value(&self, index: usize) -> &str {
        self.values.get(index).map_or("", |(_, value)| value.trim_matches('"'))
    }
}

/// A scenario key, and the values that a question offers for it as TOML, the likely one first.
pub(crate) type Offer = (&'static str, Vec<String>);

pub(crate) struct Row {
    pub(crate) guess: Guess,
    pub(crate) subject: Subject,
    pub(crate) keys: &'static [&'static str],
    /// The entries that follow from the strategy, in hand-written scenarios too.
    pub(crate) unstated: fn(&Scenario) -> Vec<Assumed>,
    /// Whether the guess can matter with the scenario's strategy.
    pub(crate) applies: fn(&Scenario) -> bool,
    /// Whether only a workload that serves requests has the guess, because it can harm nothing else.
    pub(crate) needs_requests: bool,

    pub(crate) worse: Worse,
    /// Whether the worse value changes where pods run, so that only a few placements may show its harm.
    pub(crate) moves_pods: bool,
    /// Whether the guess helps the cluster to recover from faults. Worse values are tested without any, so it is then open.
    pub(crate) eases_faults: bool,
    /// Whether it describes the clients of a whole cluster, so that one answer covers all workloads.
    pub(crate) is_habit: bool,
    /// Whether its worse value may do harm only together with that of a habit.
    pub(crate) meets_habits: bool,
    /// A guess that matters only if this one is false, and is made worse with it.
    pub(crate) dependent: Option<Guess>,
    /// Replaces the guess if that alone makes the upgrade fail.
    pub(crate) larger: Option<Larger>,
    /// A finding that this value removes rests on the guess.
    pub(crate) better: Option<Better>,
    /// The ends of its range. A report says so if the faster one removes a finding.
    pub(crate) estimates: fn(&Scenario) -> Vec<Estimate>,

    /// The sentence for a finding that rests on the guess, and `None` for any other.
    pub(crate) explains: fn(&Harm<'_>) -> Option<String>,
    /// Its sort key (lowest first) and its name in the headline of such a finding.
    pub(crate) label: Option<(u8, &'static str)>,
    /// Its sort key and its name among the premises of a tested fix, if its worse value can undo one.
    pub(crate) premise: Option<(u8, &'static str)>,

    /// What is guessed, as it follows "The import assumed" in the schema. Empty if `[assumed]` cannot list it.
    pub(crate) about: &'static str,
    /// The sentence that the verdict relies on. At most 37 columns keep the report's line within 80.
    pub(crate) claim: &'static str,
    pub(crate) statement: fn(Words<'_>) -> String,
    /// The worse value, as the start of a sentence.
    pub(crate) condition: Clause,
    /// What to `--set` in the subject's table.
    pub(crate) options: &'static [&'static str],

    pub(crate) question: &'static str,
    /// How to find the real value. A report prints it above the keys, in at most two lines.
    pub(crate) help: &'static str,
    /// What `rollproof show` and the manual add to that.
    pub(crate) details: &'static str,
    pub(crate) choices: Choices,
    pub(crate) fact: Fact,
}

impl Row {
    /// The values of the columns that a row leaves out.
    pub(super) const BLANK: Row = Row {
        guess: Guess(""),
        subject: Subject::Workload,
        keys: &[],
        unstated: |_| Vec::new(),
        applies: |_| true,
        needs_requests: false,
        worse: Worse::Already,
        moves_pods: false,
        eases_faults: false,
        is_habit: false,
        meets_habits: false,
        dependent: None,
        larger: None,
        better: None,
        estimates: |_| Vec::new(),
        explains: |_| None,
        label: None,
        premise: None,
        about: "",
        claim: "",
        statement: |words| words.row.claim.to_owned(),
        condition: Clause::Text(""),
        options: &[],
        question: "",
        help: "",
        details: "",
        choices: Choices::Tested,
        fact: Fact::Same,
    };
}

/// How a facts file states a guess.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Fact {
    /// No key can, and the guess is never open.
    None,
    /// With the scenario's keys.
    Same,
    /// With this key of the workload, and the same values.
    Key(&'static str),
    /// With this boolean key of the workload. The value is the one that confirms the guess.
    Flag(&'static str, bool),
}

/// The values that a question offers. None may be worse than what is tested, or it could raise a further question.
#[derive(Clone, Copy)]
pub(crate) enum Choices {
    /// For each key of the row: the guess, its worse value and its better one.
    Tested,
    /// The same, with the guess last.
    GuessLast,
    /// These values for the row's first key, as TOML.
    Of(&'static [&'static str]),
    Computed(fn(&Question<'_>) -> Vec<Offer>),
}

/// An [`Offer`] of durations, in whole seconds and without repetitions.
pub(super) fn offer_times(key: &'static str, times: &[Span]) -> Vec<Offer> {
    let mut values = times.iter().map(|time| format!("\"{}\"", whole_seconds(*time))).collect_vec();
    values.dedup();
    vec![(key, values)]
}

pub(super) fn whole_seconds(time: Span) -> Span {
    Span::secs(time.as_secs_f64().round() as u64)
}

/// One subject of a guess.
pub(crate) struct Question<'a> {
    pub(crate) scenario: &'a Scenario,
    pub(crate) assumed: &'a Assumed,
    pub(crate) name: &'a str,
    /// The workload that is or has the subject.
    pub(crate) app: Option<AppId>,
}

impl Question<'_> {
    /// The guess, if it is a duration.
    pub(super) fn time(&self) -> Span {
        span(self.assumed.value(0)).unwrap_or_default()
    }

    pub(super) fn spec(&self) -> Option<&AppSpec> {
        Some(&self.scenario.spec.apps[self.app?])
    }
}

/// A plausible worse value.
#[derive(Clone, Copy)]
pub(crate) enum Worse {
    /// The guess is already the worse value.
    Already,
    /// Reports name the guess, but no other value is simulated.
    Untested,
    /// The model cannot simulate it, so it counts as one that could refute the upgrade.
    Unknown,
    /// A string for the row's first key.
    Text(&'static str),
    /// The function returns whether it has changed the subject.
    Edited(fn(&mut Edit<'_>) -> bool),
    /// TOML for a setting of a calculated strategy, which then replaces its default.
    Setting(&'static str),
    /// The slower end of the row's estimate.
    Slower,
}

/// More capacity than the import has estimated.
#[derive(Clone, Copy)]
pub(crate) struct Larger {
    pub(crate) edit: fn(&mut Edit<'_>) -> bool,
    pub(crate) statement: fn(Words<'_>) -> String,
}

/// A plausible better value.
#[derive(Clone, Copy)]
pub(crate) struct Better {
    /// Whether the guess may cause the problem. Only then is the value simulated.
    pub(crate) suspects: fn(&Harm<'_>) -> bool,
    pub(crate) edit: fn(&mut Edit<'_>) -> bool,
    /// The value, as a clause that follows "if".
    pub(crate) phrase: &'static str,
}

#[derive(Clone, Copy)]
pub(crate) enum Clause {
    Text(&'static str),
    /// The text is for the manual, which has no scenario.
    Worded(fn(&Scenario, &Assumed) -> String, &'static str),
}

/// The parts of a statement.
pub(crate) struct Words<'a> {
    pub(crate) row: &'a Row,
    /// The subjects with their noun, such as "workloads `a` and `b`". For containers, "`c` of workload `a`".
    pub(crate) names: String,
    /// The values of the first two keys.
    pub(crate) value: &'a str,
    pub(crate) second: &'a str,
}

/// A problem of one workload in one run.
pub(crate) struct Harm<'a> {
    pub(crate) scenario: &'a Scenario,
    pub(crate) app: AppId,
    /// The entry of the row's guess that applies to the workload.
    pub(crate) assumed: Option<&'a Assumed>,
    /// What its main cause depends on, and what any of its causes does.
    pub(crate) main_cause: Dependences,
    pub(crate) causes: Dependences,
    pub(crate) balancer_preset: Option<&'a str>,
    pub(crate) has_pending_pod: bool,
    pub(crate) cannot_spare_a_pod: bool,
    /// Whether requests failed, although the workload is available at the end.
    pub(crate) drops_requests: bool,
    /// Whether a pod waited for the forced detach of a volume that it does not share.
    pub(crate) awaits_detach: bool,
    /// Whether a pod waited for a node during most of an outage.
    pub(crate) awaits_node: bool,
}

impl Harm<'_> {
    pub(super) fn spec(&self) -> &AppSpec {
        &self.scenario.spec.apps[self.app]
    }

    pub(super) fn depends_on(&self, dependence: Dependence) -> bool {
        self.causes.has(dependence)
    }

    /// Whether a second replica would remove one of its causes.
    pub(super) fn lacks_replica(&self) -> bool {
        self.depends_on(Dependence::OwnReplicas) || self.depends_on(Dependence::BackendReplicas)
    }

    pub(super) fn assumes(&self, guess: Guess) -> bool {
        self.scenario.subjects_of(guess).any(|name| name == self.spec().name)
    }

    /// `sentence`, if the workload has the guess and the problem has the dependence.
    pub(super) fn explain(&self, dependence: Dependence, sentence: &str) -> Option<String> {
        (self.assumed.is_some() && self.depends_on(dependence)).then(|| sentence.to_owned())
    }
}

/// What a rule's problem can depend on that the import may have guessed. The rule table has a column of these.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Dependence {
    /// The workload has one replica, and is down or cannot be evicted for that reason.
    OwnReplicas,
    /// The workload has one replica, and the cluster needs it as a webhook's backend.
    BackendReplicas,
    /// The number, size and zones of the nodes.
    Capacity,
    /// Whether several nodes can mount its volume.
    VolumeAccess,
    SigtermHandler,
    /// Whether its pods finish their requests, and close their connections with notice.
    GracefulStop,
    /// How soon a load balancer notices that a node has no pod to serve.
    BalancerDelay,
    /// How soon a load balancer stops using a node that is deregistered.
    Deregistration,
    /// Whether its pods vote.
    Quorum,
    /// How long a new member takes to get in sync.
    CatchUp,
}

/// A set of [`Dependence`]s, with one bit each.
#[derive(Clone, Copy, Default)]
pub(crate) struct Dependences(u16);

impl Dependences {
    pub(crate) fn of<'d>(all: impl IntoIterator<Item = &'d Dependence>) -> Dependences {
        Dependences(all.into_iter().fold(0, |bits, dependence| bits | 1 << *dependence as u16))
    }

    pub(super) const fn has(self, dependence: Dependence) -> bool {
        self.0 & 1 << dependence as u16 != 0
    }
}

/// Defines `ROWS`, and a `Guess` constant for each. A row has the constant's name, the id and the fields of [`Row`].
macro_rules! guesses {
    ($($name:ident $id:literal { $($field:ident: $value:expr,)* })*) => {
        #[allow(non_upper_case_globals, dead_code, reason = "other code names only some, like the variants of an enum")]
        impl super::row::Guess {
            $(pub(crate) const $name: Self = Self($id);)*
        }

        pub(super) const ROWS: &[super::row::Row] =
            &[$(super::row::Row { guess: super::row::Guess::$name, $($field: $value,)* ..super::row::Row::BLANK },)*];
    };
}
pub(super) use guesses;
