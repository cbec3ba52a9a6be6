//! The columns of the rule table.

use crate::observe::figures::harm::RequestFailureSymptom;
use crate::scenario::caveats::accepted::Severity;
use crate::scenario::guesses::row::Dependence;
use crate::search::remedies::Remedy;
use crate::search::remedies::scenario_index::ScenarioIndex;
use crate::search::remedies::setting::TunableSetting;
use crate::sim::result::outcome::{Reason, StopCauses};
use crate::world::behaviour::preflight::PreflightRule;
use crate::world::ids::{AppId, PoolId};
use crate::world::spec::operators::ReplicatedApp;

/// Why a workload or the cluster has a problem: the id of a [`Rule`]. Each row of the table defines one constant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct RootCause(pub(super) &'static str);

/// A problem that `check`, `run` or `prove` can report.
pub(crate) struct Rule {
    pub(crate) cause: RootCause,
    /// The usual severity, or `None` if the problem is not one of the upgrade. A run rates a workload's failed requests
    /// as an outage or as errors by what it observed.
    pub(crate) severity: Option<Severity>,
    /// One sentence that reads correctly for one workload or several.
    pub(crate) explanation: &'static str,
    /// The usual fix, in lower case. A finding shows it if `remedy` has nothing more specific.
    pub(crate) fix: &'static str,
    /// What to show instead of `fix` if the scenario already has a part of it. The cluster has no workload.
    pub(super) remaining_fix: fn(&ScenarioIndex<'_>, Option<AppId>) -> Option<&'static str>,
    /// The upstream code or documentation that defines the behavior, or the page of the manual that does.
    pub(crate) source: &'static str,
    /// For a pre-flight rule, whether it refutes, is a gap or warns, and why.
    pub(crate) level: Option<&'static str>,
    /// The static checks, each with the name that it has in JSON. A new check takes the rule's id. Any other name is an
    /// alias, which several rules may share.
    pub(crate) checks: &'static [(&'static str, Check)],
    pub(super) signal: Signal,
    pub(super) remedy: Fix,
    /// The settings of `remedy` whose values follow from this cause, so that they may be advised without a test.
    pub(super) derives: &'static [TunableSetting],
    /// Whether the problem follows from the workload's design, so that fixing its other problems would not help.
    pub(super) inherent: fn(&ScenarioIndex<'_>, AppId) -> bool,
    /// What a finding says about this workload after the explanation.
    pub(crate) details: fn(&ScenarioIndex<'_>, AppId) -> Option<String>,
    /// The keys of a workload's table that can hold the mistake, likeliest first. A missing field has none.
    pub(crate) keys: &'static [&'static str],
    pub(crate) properties: &'static [Property],
    /// What the problem depends on that the import may have guessed.
    pub(crate) depends_on: &'static [Dependence],
}

/// What several rules have in common, for the code that weighs one cause against another.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Property {
    /// It follows from the workload's own settings, whatever the cluster's speed, size and load balancer.
    Static,
    /// Upgrading another number of nodes at a time can remove it.
    DependsOnPace,
    /// It is the lack of replicas, which a runbook can have removed.
    TooFewReplicas,
    /// The upgrade tool refuses to drain the node. The cluster denies no eviction.
    RefusedByTool,
    /// Clients still call a pod that has stopped, so they may not see that the Service is empty.
    CallsOldPod,
    /// A pod has too little time to shut down, which a command's `--grace-period` can also cause.
    ShortShutdown,
    /// It only says that a pod or node stopped, so an injected fault or an overridden drain can be the reason.
    SuddenStop,
    /// In a run with a fault it only describes that fault, and would also occur without an upgrade.
    DescribesFault,
    /// It concerns drains, but a NoExecute taint has the same symptoms.
    MimickedByTaint,
    /// A webhook that rejects the workload's pods is enough to cause it.
    FollowsWebhook,
    /// It remains when such a webhook is fixed.
    OutlastsWebhook,
    /// Its remedy changes other workloads, so this one's operator and gaps do not restrict it.
    FixedInAnother,
}

impl Rule {
    /// The values of the optional columns.
    pub(super) const BLANK: Rule = Rule {
        cause: RootCause(""),
        severity: None,
        explanation: "",
        fix: "",
        remaining_fix: |_, _| None,
        source: "",
        level: None,
        checks: &[],
        signal: Signal::Diagnosed,
        remedy: Fix::Manual,
        derives: &[],
        inherent: |_, _| false,
        details: |_, _| None,
        keys: &[],
        properties: &[],
        depends_on: &[],
    };

    /// The stable name, such as `no-pdb`.
    pub(crate) const fn id(&self) -> &'static str {
        self.cause.0
    }
}

/// A predicate on the scenario. One that returns a string describes the problem, and the rule supplies the fix.
#[derive(Clone, Copy)]
pub(crate) enum Check {
    Workload(fn(&ScenarioIndex<'_>, AppId) -> Option<String>),
    /// Like `Workload`, for those that have clients.
    Served(fn(&ScenarioIndex<'_>, AppId) -> Option<String>),
    /// Applies if the function chooses this rule. The text says what the application then does.
    Application(fn(&ScenarioIndex<'_>, &ReplicatedApp) -> Option<RootCause>, &'static str),
    Pool(fn(&ScenarioIndex<'_>, PoolId) -> Option<Hit>),
    Scenario(fn(&ScenarioIndex<'_>) -> Vec<Hit>),
    /// The scenario's `[[preflight]]` entries of this rule. Unlike other checks, they also count in a run: as a
    /// failure with the rule's severity, as a gap or as a warning.
    Preflight(PreflightRule),
}

/// A problem that a [`Check`] found.
pub(crate) struct Hit {
    pub(super) message: String,
    pub(super) help: Help,
}

pub(super) enum Help {
    /// The fix that `run` would suggest for this workload.
    Remedy(AppId),
    Text(String),
}

impl Hit {
    pub(super) const fn workload(app: AppId, message: String) -> Hit {
        Hit { message, help: Help::Remedy(app) }
    }

    pub(super) fn new(message: impl Into<String>, help: impl Into<String>) -> Hit {
        Hit { message: message.into(), help: Help::Text(help.into()) }
    }
}

/// How the evidence of a run selects a rule. Among signals of one kind, the first in the table wins.
pub(super) enum Signal {
    /// A decision list in `diagnosis` or `proof::flaws` weighs it against other rules, or only a check reports it.
    Diagnosed,
    /// Requests to the workload failed in this way.
    Failure(fn(&ScenarioIndex<'_>, AppId, RequestFailureSymptom) -> bool),
    /// The run violated an invariant, and no workload explains that.
    Violation(fn(&ScenarioIndex<'_>, &Reason) -> bool),
    /// Like `Violation`, for an upgrade that did not complete.
    Stop(fn(&StopCauses) -> bool),
}

/// The scenario changes that `advise` tries.
pub(super) enum Fix {
    /// None, because the owner must decide what to do.
    Manual,
    Workload(fn(&ScenarioIndex<'_>, AppId) -> Remedy),
    /// For a workload that is part of a replicated application.
    Application(fn(&ScenarioIndex<'_>, AppId, &ReplicatedApp) -> Remedy),
    Cluster(fn(&ScenarioIndex<'_>) -> Remedy),
    /// For a workload, or for all of them.
    Either(fn(&ScenarioIndex<'_>, Option<AppId>) -> Remedy),
}

/// Defines `RULES`, and a `RootCause` constant for each row. A row has the constant's name, the id, the severity and
/// the other fields of [`Rule`].
macro_rules! rules {
    ($($name:ident $id:literal $($severity:ident)? {
        explanation: $explanation:expr, fix: $fix:expr, source: $source:expr, $($field:ident: $value:expr,)*
    })*) => {
        #[allow(non_upper_case_globals, reason = "the constants are used like the variants of an enum")]
        impl $crate::search::catalog::rule::RootCause {
            $(pub(crate) const $name: Self = Self($id);)*
        }

        pub(super) const RULES: &[$crate::search::catalog::rule::Rule] = &[$($crate::search::catalog::rule::Rule {
            cause: $crate::search::catalog::rule::RootCause::$name,
            $(severity: Some($crate::scenario::caveats::accepted::Severity::$severity),)?
            explanation: $explanation,
            fix: $fix,
            source: $source,
            $($field: $value,)*
            ..$crate::search::catalog::rule::Rule::BLANK
        },)*];
    };
}
pub(super) use rules;
