//! A deterministic simulator that tells you whether a Kubernetes upgrade will drop requests.
//!
//! A [`Scenario`] is a cluster, its workloads and an upgrade plan. A *run* simulates it with one *seed*, which fixes
//! all random timings. One run can be lucky, so a *search* makes many, and gives some of them bad luck such as slow
//! starts. Its [`Verdict`] is `Refuted` if any run loses requests or violates an invariant, `Undecided` if something
//! could not be tested or a guess decides the result, and otherwise `Holds`.
//!
//! # Usage
//!
//! Import your manifests with their facts file, and search for the worst case of their upgrade. Unless the plan holds,
//! [`ensure_holds`](Outcome::ensure_holds) returns an error with each [`Finding`] and its fix, or with the facts that
//! are missing:
//!
//! ```
//! use rollproof::{ImportOptions, Scenario};
//!
//! let scenario = Scenario::from_manifests(&["scenarios/shop-fixed"], &ImportOptions::default())?;
//! scenario.search()?.ensure_holds()?;
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! You can also describe the cluster in code, and add an [`Invariant`] of your own to the built-in ones:
//!
//! ```
//! use rollproof::{App, Invariant, Pool, Scenario};
//!
//! let one_down = Invariant::always("at most one broker is down", |state| state.workload("kafka").unavailable() <= 1);
//! let scenario = Scenario::builder("events")
//!     .version("1.35.4", "1.36.2")
//!     .pool(Pool::new("workers", 3))
//!     .app(App::new("kafka").replicas(3).max_unavailable(1))
//!     .strategy("gke-surge")
//!     .invariant(one_down)
//!     .build()?;
//! scenario.search_runs(4)?.ensure_holds()?;
//!
//! // A PodDisruptionBudget that lets two brokers go is refuted.
//! let careless = scenario.to_builder().set("app.kafka.pdb.max_unavailable=2").build()?;
//! assert!(careless.search_runs(4)?.ensure_holds().is_err());
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! # Where to look
//!
//! | To | Use |
//! |---|---|
//! | Get a scenario | [`Scenario::from_manifests`], [`Scenario::from_file`], [`Scenario::builder`] |
//! | Check an upgrade | [`Scenario::search`], [`Outcome`], [`Finding`] |
//! | Repeat one seed | [`Scenario::run`] |
//! | Find and test fixes | [`Scenario::advise`] |
//! | Search many seeds and faults | [`Scenario::prove`] |
//! | Compare strategies | [`Scenario::compare_with`] |
//! | Check a stored proof | [`CertificateFile::verify`] |
//! | Detect regressions | [`BaselineFile::check`], [`BaselineFile::accept`] |
//! | Check your own invariant | [`Invariant`] |
//! | Write a test or a property test | [`guide::library`] |
//! | Add an upgrade tool or a fault | [`extend`] |
//!
//! What this reference shows keeps working, unless `CHANGELOG.md` has the upgrade step, and stored files open in every
//! later release. The simulator's own modules are private, and [`guide::architecture`] describes them.
//!
//! # Features
//!
//! - `cli` (default): the `rollproof` command, text reports, charts and export formats.
//! - `proptest` (default): scenario generators and the `check!` macro for property tests.
//!
//! The other features serve this package's own tests and its playground, and any release may change them.

// Without `internals`, what only the tests import is unreachable too.
#![cfg_attr(feature = "internals", warn(unreachable_pub))]
// With `internals`, the signatures of what only the tests import would count too.
#![cfg_attr(not(feature = "internals"), warn(unnameable_types))]
#![cfg_attr(
    not(all(feature = "cli", feature = "proptest")),
    allow(dead_code, reason = "only a build with both features can tell which code nothing uses")
)]

// Lets the unit tests share fixtures with the integration tests.
#[cfg(test)]
extern crate self as rollproof;

/// The unit tests use the allocator of the `rollproof` binary, because it makes simulations faster.
#[cfg(all(test, feature = "cli"))]
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

mod advise;
mod api;
mod base;
mod compare;
mod config;
mod engine;
mod fault;
#[cfg(feature = "cli")]
mod fidelity;
mod import;
#[cfg(feature = "cli")]
mod lab;
mod observe;
#[cfg(feature = "cli")]
mod patch;
mod prove;
#[cfg(feature = "cli")]
mod report;
mod scenario;
mod search;
mod sim;
mod statistics;
mod strategy;
mod world;

#[cfg(feature = "cli")]
#[doc(hidden)]
pub mod cli;
pub mod guide;
#[cfg(feature = "internals")]
#[doc(hidden)]
pub mod internals;
#[cfg(all(unix, feature = "cli"))]
mod measure;

pub use crate::advise::AdviseOptions;
pub use crate::advise::result::Advice;
pub use crate::api::assertions::VerdictError;
pub use crate::api::builder::ScenarioBuilder;
pub use crate::api::builder::parts::{App, Fault, Pool, Traffic};
pub use crate::api::builder::values::{AppKind, DurationValue};
#[cfg(feature = "proptest")]
pub use crate::api::check::PropertyTest;
pub use crate::api::contents::{PoolSummary, WorkloadSummary};
pub use crate::api::json::render as to_json;
pub use crate::api::load::ImportError;
pub use crate::api::operations::SearchError;
pub use crate::api::options::CompareOptions;
pub use crate::api::regressions::{BaselineCheck, BaselineError};
pub use crate::api::session::{Session, SessionError};
pub use crate::api::verification::Verification;
pub use crate::base::time::Span;
pub use crate::base::version::{ParseVersionError, Version};
pub use crate::compare::{Comparison, Variant};
pub use crate::config::selector::Selector;
pub use crate::import::objects::ObjectFilter;
pub use crate::import::syntax::pattern::GlobPattern;
pub use crate::observe::own::condition::Invariant;
pub use crate::observe::own::objects::{NodeState, PodState};
pub use crate::observe::own::state::{ClusterState, PoolState, WorkloadState};
pub use crate::scenario::loading::load::Scenario;
pub use crate::scenario::loading::problems::ScenarioError;
pub use crate::search::decision::baseline::BaselineFile;
pub use crate::search::options::proof::ProveOptions;
pub use crate::sim::result::findings::{Finding, FixStatus};
pub use crate::sim::result::outcome::{Outcome, Verdict};
pub use crate::sim::simulation::RunError;
pub use crate::strategy::entry::descriptor::StrategyEvidence;
pub use crate::world::spec::app::OnSigterm;
pub use crate::world::spec::needs::NeedStep;
#[cfg(feature = "proptest")]
pub use api::cases;
pub use import::Options as ImportOptions;
pub use import::sources::mapping::SourceDirectory;
pub use prove::certificate::CertificateFile;
pub use prove::report::Proof;
pub use sim::MODEL_VERSION;

/// The types of the fields of [`Outcome`], [`Proof`], [`Advice`], [`Comparison`] and other results, and of errors.
pub mod results {
    pub use crate::advise::bisection::{Interval, RangeLimit};
    pub use crate::advise::faults::SingleFaultResults;
    pub use crate::advise::ranges::SettingRange;
    pub use crate::advise::result::{AdvisedChange, Fix, RemainingProblem};
    #[cfg(feature = "proptest")]
    pub use crate::api::check::{FailingCase, PropertyTestError};
    pub use crate::api::session::SessionReply;
    pub use crate::api::verification::VerificationMethod;
    pub use crate::compare::PairedComparison;
    pub use crate::compare::break_even::{BreakEven, BreakEvenShape};
    pub use crate::compare::differences::{DifferenceKind, SettingDifference};
    pub use crate::compare::ranking::{ComparedMetric, Difference, NoWinner, Tie};
    pub use crate::compare::risk::VariantRisk;
    pub use crate::compare::row::{FinalState, MetricSpread, VariantResult, VariantRollback};
    pub use crate::config::records::DiagnosticRecord;
    pub use crate::import::message::{Message, UnusableInput};
    pub use crate::observe::chain::ChainLine;
    pub use crate::prove::certificate::StoredProveOptions;
    pub use crate::prove::explore::singles::SkippedInjections;
    pub use crate::prove::minimize::counterexample::Counterexample;
    pub use crate::prove::report::{NoUpgradeComparison, PassCriteria, ProofStage, Scope, SearchMethod};
    pub use crate::scenario::caveats::accepted::Severity;
    pub use crate::scenario::caveats::gaps::Gap;
    pub use crate::scenario::grid::Factor;
    pub use crate::scenario::grid::range::RangeUnit;
    pub use crate::scenario::loading::problems::Warnings;
    pub use crate::scenario::workload::objects::ObjectName;
    pub use crate::search::decision::baseline::AcceptedResult;
    pub use crate::search::diagnosis::checks::StaticFinding;
    pub use crate::search::fault_harm::budget::Budget;
    pub use crate::search::fault_harm::fix::FlawFix;
    pub use crate::search::fault_harm::levels::FaultCountVerdict;
    pub use crate::search::fault_harm::outage::OutageDelay;
    pub use crate::search::fault_harm::risk::{
        Chance, FailureRate, Risk, RiskWindow, Risks, StoredRisk, TriggeringFault, WorstFaultRun,
    };
    pub use crate::search::fault_harm::standing::StandingRisk;
    pub use crate::search::fault_harm::violations::HarmMetric;
    pub use crate::search::fault_harm::weighing::{FailureProbability, FaultCountTerm};
    pub use crate::search::runs::batch::SearchFailure;
    pub use crate::search::runs::metrics::RunEnding;
    pub use crate::search::runs::seeds::SeedResults;
    pub use crate::search::runs::tally::{Counts, RunTotals};
    pub use crate::sim::drivers::runbook::{ClusterStatus, EtcdStatus};
    pub use crate::sim::result::answers::Answer;
    pub use crate::sim::result::caveats::{Assumption, Caveats, Coverage};
    pub use crate::sim::result::commands::{CommandResult, RunbookLine};
    pub use crate::sim::result::downtime::Downtime;
    pub use crate::sim::result::focus::FocusRuns;
    pub use crate::sim::result::invariants::InvariantResult;
    pub use crate::sim::result::outcome::{
        ApiFigures, ApplicationFigures, Cost, EtcdFigures, FiredFault, NodeCount, PodFigures, ProbeFigures, Reason,
        Remark, RestoreFigures, ScenarioId, Step, Upgrade, UpgradeResult,
    };
    pub use crate::sim::result::pools::PoolTime;
    pub use crate::sim::result::replay::Replay;
    pub use crate::sim::result::requests::{Latency, Requests, Share};
    pub use crate::sim::result::rollback::RollbackFigures;
    pub use crate::sim::result::status::{Workload, WorkloadStatus, WorstRun};
    pub use crate::sim::result::worst::{Worst, WorstReplays};
    pub use crate::world::cluster::begin::{StartObstacle, UnschedulableAtStart};
}

/// The types with which a program adds its own upgrade strategy or fault kind.
///
/// Start at [`StrategyEntry`](crate::extend::StrategyEntry) or [`FaultEntry`](crate::extend::FaultEntry).
pub mod extend {
    pub use crate::base::name::Name;
    pub use crate::base::quantity::{IntOrPercent, Rate, Ratio};
    pub use crate::base::time::Time;
    pub use crate::config::resource::Resource;
    pub use crate::config::settings::{CatalogEntry, Setting, SettingKind, SettingValues};
    pub use crate::engine::dist::Dist;
    pub use crate::engine::draws::Draw;
    pub use crate::fault::entry::{FaultActions, FaultDuration, FaultEntry, FaultSet};
    pub use crate::fault::target::{FaultTargetKind, ResolvedTarget};
    pub use crate::scenario::loading::custom_definitions::Extensions;
    pub use crate::strategy::actor::Actor;
    pub use crate::strategy::actor::orders::Orders;
    pub use crate::strategy::actor::turn::{ActorTurn, CommandIds};
    pub use crate::strategy::actor::wait::{Poll, SubtaskWakeups, WaitReason, Wakeups};
    pub use crate::strategy::drain::settings::{DrainAttempts, DrainSettings, PdbBypass, SkipWait};
    pub use crate::strategy::drain::{Drain, DrainError, DrainResult};
    pub use crate::strategy::entry::{StrategyEntry, TargetVersionUse};
    pub use crate::strategy::machinery;
    pub use crate::world::components::cloud::faults::{InstanceDefect, LaunchProblem};
    pub use crate::world::components::kubelet::faults::{CrashTarget, Registry};
    pub use crate::world::ids::{AppId, FaultId, MasterId, NodeId, PodId, PoolId, SetId, ZoneId};
    pub use crate::world::instance::{Instance, LaunchFailure, RefusedLaunch};
    pub use crate::world::messages::command::{Command, CommandResponse, NodeProcess};
    pub use crate::world::messages::disturbance::{ControlPlaneProcess, Disturbance, Signal};
    pub use crate::world::messages::fact::{StepPhase, UpgradeUnit};
    pub use crate::world::messages::membership::Membership;
    pub use crate::world::messages::reported::{MemberList, ReportedState, StaticPod, TargetVersions, WatchedState};
    pub use crate::world::purpose::Purpose;
    pub use crate::world::store::change::{ApiError, DeliveryChange};
    pub use crate::world::store::objects::{NodeObject, NodeReady, Phase, PodObject};
}
