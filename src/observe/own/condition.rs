//! Invariants that a program states as Rust closures.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use super::members::{Member, MemberKind};
use super::objects::{NodeState, PodState};
use super::state::ClusterState;
use crate::base::Span;

/// When a condition must be true.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum When {
    Always,
    /// Always, apart from stretches of at most this length.
    Within(Span),
    AtEnd,
    Eventually,
    Sometimes,
    /// `Sometimes` within a search, which judges it over all runs.
    InSomeRun,
}

/// The closure of an invariant.
enum Condition {
    Cluster(Box<dyn Fn(&ClusterState<'_>) -> bool + Send + Sync>),
    Node(Box<dyn Fn(&NodeState<'_>) -> bool + Send + Sync>),
    Pod(Box<dyn Fn(&PodState<'_>) -> bool + Send + Sync>),
}

/// A custom invariant: a name, a condition on the [`ClusterState`], and when the condition must be true.
///
/// The condition is evaluated at the start and after every change. While it reads the time or an age, it is also
/// evaluated at each second, and just before every change. It must depend only on the cluster state, because all runs
/// share it. A violation that does not recur when its run is repeated is an error. See the
/// [manual](crate::guide::invariant_reference#in-rust).
///
/// ```
/// use rollproof::{App, Invariant, Pool, Scenario, Verdict};
///
/// let scenario = Scenario::builder("team")
///     .version("1.35.4", "1.36.2")
///     .pool(Pool::new("workers", 2))
///     .app(App::new("web").replicas(2))
///     .strategy("kubeadm")
///     .invariant(Invariant::always("web keeps both pods", |state| state.workload("web").ready() >= 2))
///     .build()?;
/// let outcome = scenario.run(1)?;
/// assert_eq!(outcome.verdict, Verdict::Refuted);
/// assert_eq!(outcome.findings[0].id, "violation:web keeps both pods");
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone)]
pub struct Invariant {
    name: Arc<str>,
    pub(crate) when: When,
    condition: Arc<Condition>,
}

impl fmt::Debug for Invariant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Invariant").field("name", &self.name).field("when", &self.when).finish_non_exhaustive()
    }
}

impl Invariant {
    /// Creates an invariant that must be true at all times. The first violation refutes the plan.
    pub fn always(name: &str, holds: impl Fn(&ClusterState<'_>) -> bool + Send + Sync + 'static) -> Invariant {
        Invariant::new(name, When::Always, Condition::Cluster(Box::new(holds)))
    }
    /// Creates an invariant that must be true of each registered node at all times. Its finding names the node for
    /// which it was false the longest.
    ///
    /// ```
    /// use rollproof::{Invariant, Span};
    ///
    /// Invariant::for_each_node("short cordons", |node| node.cordoned_for() <= Span::mins(12));
    /// ```
    pub fn for_each_node(name: &str, holds: impl Fn(&NodeState<'_>) -> bool + Send + Sync + 'static) -> Invariant {
        Invariant::new(name, When::Always, Condition::Node(Box::new(holds)))
    }
    /// Like [`Invariant::for_each_node`], for each pod, including Pending and terminating ones.
    ///
    /// Ages also put two events in order. Here a node must be cordoned before any of its pods is deleted:
    ///
    /// ```
    /// use rollproof::Invariant;
    ///
    /// Invariant::for_each_pod("cordon first", |pod| {
    ///     pod.node().is_none_or(|node| !pod.is_terminating() || node.cordoned_for() > pod.terminating_for())
    /// });
    /// ```
    pub fn for_each_pod(name: &str, holds: impl Fn(&PodState<'_>) -> bool + Send + Sync + 'static) -> Invariant {
        Invariant::new(name, When::Always, Condition::Pod(Box::new(holds)))
    }
    /// Creates an invariant that may be false for at most `grace` at a stretch, like a limit with `for`. The violation
    /// is at the end of that time. A run goes on until the condition is true again, or the time is over.
    pub fn recovers_within(
        name: &str,
        grace: Duration,
        holds: impl Fn(&ClusterState<'_>) -> bool + Send + Sync + 'static,
    ) -> Invariant {
        Invariant::new(name, When::Within(grace.into()), Condition::Cluster(Box::new(holds)))
    }
    /// Creates an invariant that must be true at the end of each run, once the cluster has had time to recover.
    pub fn at_end(name: &str, holds: impl Fn(&ClusterState<'_>) -> bool + Send + Sync + 'static) -> Invariant {
        Invariant::new(name, When::AtEnd, Condition::Cluster(Box::new(holds)))
    }
    /// Creates an invariant that must be true at least once in each run. The start counts too, so use
    /// [`Invariant::at_end`] to require a recovery.
    pub fn eventually(name: &str, holds: impl Fn(&ClusterState<'_>) -> bool + Send + Sync + 'static) -> Invariant {
        Invariant::new(name, When::Eventually, Condition::Cluster(Box::new(holds)))
    }
    /// Creates a condition that at least one run must reach. Otherwise the verdict is undecided.
    pub fn sometimes(name: &str, holds: impl Fn(&ClusterState<'_>) -> bool + Send + Sync + 'static) -> Invariant {
        Invariant::new(name, When::Sometimes, Condition::Cluster(Box::new(holds)))
    }
    /// Returns the invariant's name.
    pub fn name(&self) -> &str {
        &self.name
    }

    fn new(name: &str, when: When, condition: Condition) -> Invariant {
        Invariant { name: name.into(), when, condition: Arc::new(condition) }
    }
    /// The kind of object to each of which it applies. `None` for the cluster.
    pub(super) fn member_kind(&self) -> Option<MemberKind> {
        match *self.condition {
            Condition::Cluster(_) => None,
            Condition::Node(_) => Some(MemberKind::Node),
            Condition::Pod(_) => Some(MemberKind::Pod),
        }
    }
    /// Calls the closure. It says nothing about another kind of object than its own.
    pub(super) fn is_true(&self, cluster: ClusterState<'_>, member: Option<Member>) -> bool {
        match (&*self.condition, member) {
            (Condition::Cluster(holds), _) => holds(&cluster),
            (Condition::Node(holds), Some(Member::Node(id))) => holds(&NodeState { cluster, id }),
            (Condition::Pod(holds), Some(Member::Pod(id))) => holds(&PodState { cluster, id }),
            (Condition::Node(_) | Condition::Pod(_), _) => true,
        }
    }
    pub(crate) const fn grace(&self) -> Option<Span> {
        if let When::Within(grace) = self.when { Some(grace) } else { None }
    }
    pub(crate) fn renamed(&self, name: &str) -> Invariant {
        Invariant { name: name.into(), ..self.clone() }
    }
    pub(crate) fn is_clone_of(&self, other: &Invariant) -> bool {
        Arc::ptr_eq(&self.condition, &other.condition)
    }
}
