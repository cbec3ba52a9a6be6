//! The types that define a fault kind.

use super::target::{FaultTargetKind, ResolvedTarget};
use crate::base::Span;
use crate::config::{CatalogEntry, SettingValues};
use crate::world::messages::disturbance::Disturbance;

/// A kind of fault that scenarios can name.
///
/// A program can add a custom kind to a scenario and use it in proofs like a built-in one:
///
/// ```
/// use rollproof::extend::{
///     CatalogEntry, Disturbance, FaultActions, FaultDuration, FaultEntry, FaultSet, FaultTargetKind, ResolvedTarget,
/// };
/// use rollproof::{App, Fault, Pool, Scenario, Span};
///
/// static CABLE: FaultEntry = FaultEntry {
///     entry: &CatalogEntry {
///         name: "pulled-cable",
///         about: "A node's network cable is unplugged and plugged in again.",
///         details: "",
///         settings: &[],
///         sources: &["the team's incident 7"],
///     },
///     set: FaultSet::Independent,
///     aim: FaultTargetKind::Node,
///     lasting: Some(FaultDuration { default: Span::secs(20), source: "the team's incident 7" }),
///     strike: |_, target| match target {
///         ResolvedTarget::Node(node) => Some(FaultActions {
///             disturbance: Disturbance::CutLink(node),
///             repair: Some(Disturbance::MendLink(node)),
///         }),
///         _ => None,
///     },
/// };
///
/// let scenario = Scenario::builder("team")
///     .version("1.14.10", "1.15.7")
///     .pool(Pool::new("workers", 2))
///     .app(App::new("web").replicas(2))
///     .strategy("kops-1.15")
///     .custom_fault(&CABLE)
///     .fault(Fault::new("pulled-cable").target("workers-1").at("2m"))
///     .build()?;
/// assert_eq!(scenario.run(1)?.faults_fired.len(), 1);
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Debug)]
pub struct FaultEntry {
    /// The fault kind's name, description and settings.
    pub entry: &'static CatalogEntry,
    /// This fault kind's category, by which `rollproof prove --kinds` selects the faults to inject.
    pub set: FaultSet,
    /// The type of target that the fault can be injected into.
    pub aim: FaultTargetKind,
    /// The fault's default duration, or `None` if the kind has no recovery action.
    pub lasting: Option<FaultDuration>,
    /// Returns the actions that inject the fault into the affected object (`ResolvedTarget`) and recover from it, or
    /// `None` if that object is not of the type given by `aim`. A run that gets `None` for its target is an error.
    pub strike: fn(&SettingValues, ResolvedTarget) -> Option<FaultActions>,
}

/// Named sets of fault kinds, as accepted by `rollproof prove --kinds`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum FaultSet {
    /// A small subset of `Independent`: the fault kinds that `rollproof prove` injects in pairs as well as alone. Each
    /// has a single target and is recoverable.
    Core,
    /// Fault kinds that affect one node, process, link, disk or pod for a limited time.
    Independent,
    /// Fault kinds that affect many objects at once or shared infrastructure, such as a network path or load balancer.
    /// `rollproof prove` injects them only on request.
    Correlated,
}

impl FaultSet {
    /// All fault sets, starting with `Core`.
    pub const ALL: [FaultSet; 3] = [FaultSet::Core, FaultSet::Independent, FaultSet::Correlated];

    /// Returns the set's name as used in command-line arguments and reports.
    pub const fn name(self) -> &'static str {
        match self {
            FaultSet::Core => "core",
            FaultSet::Independent => "independent",
            FaultSet::Correlated => "correlated",
        }
    }

    /// Whether this set is a subset of `other`.
    pub fn within(self, other: FaultSet) -> bool {
        self == other || (self, other) == (FaultSet::Core, FaultSet::Independent)
    }
}

/// A fault kind's default duration, which a scenario can override.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FaultDuration {
    /// Time from injection to recovery.
    pub default: Span,
    /// The citation or reasoning behind the default duration.
    pub source: &'static str,
}

/// The actions that inject a fault and recover from it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FaultActions {
    /// The change to the cluster that injects the fault.
    pub disturbance: Disturbance,
    /// The change that ends the fault, or `None` if the cluster recovers on its own.
    pub repair: Option<Disturbance>,
}
