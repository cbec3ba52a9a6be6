//! What a kind of fault is: its record.

use super::target::{Aim, Victim};
use crate::base::Span;
use crate::config::{Entry, Values};
use crate::world::messages::disturbance::Disturbance;

/// A kind of fault that scenarios can name.
///
/// A program can add its own to a scenario, and ask a proof about it as about those of the catalogue:
///
/// ```
/// use rollproof::api::{App, Fault, Pool};
/// use rollproof::base::Span;
/// use rollproof::config::Entry;
/// use rollproof::fault::{Aim, FaultEntry, FaultSet, Lasting, Strike, Victim};
/// use rollproof::scenario::Scenario;
/// use rollproof::world::disturbance::Disturbance;
///
/// static CABLE: FaultEntry = FaultEntry {
///     entry: &Entry {
///         name: "pulled-cable",
///         about: "A node's network cable is unplugged and plugged in again.",
///         details: "",
///         settings: &[],
///         sources: &["the team's incident 7"],
///     },
///     set: FaultSet::Independent,
///     aim: Aim::Node,
///     lasting: Some(Lasting { default: Span::secs(20), source: "the team's incident 7" }),
///     strike: |_, victim| match victim {
///         Victim::Node(node) => Some(Strike {
///             disturbance: Disturbance::CutLink(node),
///             repair: Some(Disturbance::MendLink(node)),
///         }),
///         _ => None,
///     },
/// };
///
/// let plan = Scenario::builder("team")
///     .version("1.14.10", "1.15.7")
///     .pool(Pool::new("workers", 2))
///     .app(App::new("web").replicas(2))
///     .strategy("kops-1.15")
///     .own_fault(&CABLE)
///     .fault(Fault::new("pulled-cable").target("workers-1").at("2m"))
///     .build()?;
/// assert_eq!(plan.faults[0].kind.entry.name, "pulled-cable");
/// plan.run(1)?;
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Debug)]
pub struct FaultEntry {
    /// Its name, description and settings.
    pub entry: &'static Entry,
    /// To which sets of kinds it belongs.
    pub set: FaultSet,
    /// What it can be aimed at.
    pub aim: Aim,
    /// How long it lasts by default; `None` for a kind that has no repair of its own.
    pub lasting: Option<Lasting>,
    /// What it does to a victim, and what mends it. `None` when the victim is not of this kind's aim.
    pub strike: fn(&Values, Victim) -> Option<Strike>,
}

/// Sets of kinds, which `rollproof prove --kinds` takes by their names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FaultSet {
    /// Hits one thing and mends: one of the few kinds of which pairs are enumerated. Belongs to `independent`, too.
    Core,
    /// Hits one node, process, link, disk or pod, for a bounded time.
    Independent,
    /// Hits many at once, or lies between things (a path, a load balancer's view, everybody's load). Part of a proof only
    /// where it is named.
    Correlated,
}

impl FaultSet {
    /// All of them, the smallest first.
    pub const ALL: [FaultSet; 3] = [FaultSet::Core, FaultSet::Independent, FaultSet::Correlated];

    /// The name in arguments and reports.
    pub const fn name(self) -> &'static str {
        match self {
            FaultSet::Core => "core",
            FaultSet::Independent => "independent",
            FaultSet::Correlated => "correlated",
        }
    }

    /// Whether a kind of this set belongs to `other`, too.
    pub fn within(self, other: FaultSet) -> bool {
        self == other || (self, other) == (FaultSet::Core, FaultSet::Independent)
    }
}

/// How long a fault lasts unless the scenario says so.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Lasting {
    /// From the strike to the repair.
    pub default: Span,
    /// Where the default comes from.
    pub source: &'static str,
}

/// What a fault does, and what mends it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Strike {
    /// What happens to the cluster.
    pub disturbance: Disturbance,
    /// What mends it; `None` where the cluster mends itself.
    pub repair: Option<Disturbance>,
}
