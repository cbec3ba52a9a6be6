//! The `Actor` interface for upgrade tools and controllers: they read the cluster state, issue commands and say when to
//! be called again.

pub(crate) mod orders;
pub(super) mod sequence;
pub(crate) mod step_failure;
pub(crate) mod turn;
pub(crate) mod wait;

use std::fmt::Debug;

use super::machinery::run::PlanExecutor;
use super::runbook::run::RunbookRun;
use crate::base::Span;
use crate::world::messages::command::CommandResponse;
use crate::world::messages::reported::ReportedState;
use orders::Orders;
use wait::Wakeups;

/// An upgrade tool or other automation that acts on the cluster from outside. Its state must be cloneable.
///
/// Your own actor can run only as the upgrade strategy, so it cannot model an operator beside another tool.
///
/// This example drains and reboots the workers one at a time. [`ActorTurn`] assigns IDs to
/// its commands and collects its wake-up conditions, and [`Drain`] drains as kubectl does:
///
/// ```
/// use rollproof::extend::{
///     Actor, ActorTurn, CatalogEntry, Command, CommandIds, CommandResponse, Drain, DrainSettings, NodeId, NodeReady,
///     Orders, Poll, ReportedState, StepPhase, StrategyEntry, TargetVersionUse, Time, UpgradeUnit, Wakeups,
///     WatchedState,
/// };
/// use rollproof::results::UpgradeResult;
/// use rollproof::{App, Pool, Scenario, Span, Verdict};
///
/// static REBOOTS: StrategyEntry = StrategyEntry {
///     entry: &CatalogEntry {
///         name: "team-reboots",
///         about: "Empties worker after worker and reboots it.",
///         details: "",
///         settings: &[],
///         sources: &[],
///     },
///     build: |_| Box::new(Reboots::default()),
///     target: TargetVersionUse::Ignored,
///     hides_etcd: false,
/// };
///
/// #[derive(Clone, Debug, Default)]
/// struct Reboots {
///     numbers: CommandIds,
///     done: Vec<NodeId>,
///     at: Option<(NodeId, Step)>,
/// }
///
/// #[derive(Clone, Debug)]
/// enum Step {
///     Draining(Drain),
///     Rebooting { since: Time },
/// }
///
/// impl Actor for Reboots {
///     fn act(&mut self, seen: &ReportedState<'_>, answers: &[CommandResponse], orders: &mut Orders) -> Wakeups {
///         let mut numbers = self.numbers;
///         let mut turn = ActorTurn::new(seen, answers, orders, &mut numbers);
///         while self.step(&mut turn) {}
///         let wait = turn.wait;
///         self.numbers = numbers;
///         wait
///     }
///     fn boxed_clone(&self) -> Box<dyn Actor> {
///         Box::new(self.clone())
///     }
/// }
///
/// impl Reboots {
///     /// Advances by one step and returns whether it made progress.
///     fn step(&mut self, turn: &mut ActorTurn<'_, '_>) -> bool {
///         let Some((node, step)) = &mut self.at else { return self.begin_next(turn) };
///         let node = *node;
///         match step {
///             Step::Draining(drain) => {
///                 let Some(drained) = drain.step(turn) else {
///                     drain.arm(turn);
///                     return false;
///                 };
///                 if let Some(why) = drained.failure(&turn.seen.instance(node).label, turn.seen) {
///                     turn.orders.ended = Some(Err(why));
///                     return false;
///                 }
///                 turn.end(UpgradeUnit::Node(node), StepPhase::Draining);
///                 turn.begin(UpgradeUnit::Node(node), StepPhase::Transition);
///                 turn.give(Command::Reboot(node));
///                 self.at = Some((node, Step::Rebooting { since: turn.now() }));
///             }
///             Step::Rebooting { since } => {
///                 // The node still looks Ready just after the reboot starts, so delay the first poll.
///                 let looks = Poll { phase: *since + Span::mins(3), period: Span::secs(10) };
///                 let ready = turn.seen.node(node).is_some_and(|node| node.ready == NodeReady::True);
///                 if turn.now() < looks.phase || !looks.ticks_at(turn.now()) || !ready {
///                     turn.until(looks.after(turn.now()));
///                     turn.poll(looks, WatchedState::Machines);
///                     return false;
///                 }
///                 turn.give(Command::Uncordon(node));
///                 turn.end(UpgradeUnit::Node(node), StepPhase::Transition);
///                 self.done.push(node);
///                 self.at = None;
///             }
///         }
///         true
///     }
///
///     fn begin_next(&mut self, turn: &mut ActorTurn<'_, '_>) -> bool {
///         let mut workers = turn.seen.instances().filter(|(_, machine)| machine.running && machine.pool.is_some());
///         match workers.find(|(node, _)| !self.done.contains(node)) {
///             Some((node, _)) => {
///                 turn.begin(UpgradeUnit::Node(node), StepPhase::Draining);
///                 self.at = Some((node, Step::Draining(Drain::cordon_first(node, DrainSettings::new()))));
///                 true
///             }
///             None => {
///                 turn.orders.ended = Some(Ok(()));
///                 false
///             }
///         }
///     }
/// }
///
/// let plan = Scenario::builder("team")
///     .version("1.14.10", "1.14.10")
///     .pool(Pool::new("workers", 3))
///     .app(App::new("web").replicas(2).max_unavailable(1))
///     .custom_strategy(&REBOOTS)
///     .build()?;
/// let outcome = plan.run(1)?;
/// assert_eq!((outcome.verdict, outcome.upgrade.result), (Verdict::Holds, UpgradeResult::Completed));
/// assert_eq!(outcome.pods.max_moves_of_one > 0, true, "pods have moved");
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
///
/// A plan built from the steps in [`machinery`](super::machinery) needs no custom actor:
/// [`StrategyEntry`](crate::extend::StrategyEntry) has an example.
///
/// [`ActorTurn`]: turn::ActorTurn
/// [`Drain`]: super::drain::Drain
pub trait Actor: Debug + Send + Sync {
    /// Reads the cluster state and issues commands. Called at the start, whenever a wake-up condition from the previous
    /// call fires, and with each batch of responses.
    fn act(&mut self, cluster: &ReportedState<'_>, answers: &[CommandResponse], orders: &mut Orders) -> Wakeups;

    /// Returns the QPS and burst of the actor's API client. Defaults to client-go's values (`rest/config.go`).
    fn api_rate(&self) -> (u32, u32) {
        (5, 10)
    }

    /// Returns the maintenance window in which the actor starts node upgrades, if it has one.
    fn maintenance_window(&self) -> Option<Window> {
        None
    }

    /// Returns a boxed copy of the upgrade tool or controller, including its state.
    fn boxed_clone(&self) -> Box<dyn Actor>;

    /// Returns the state in which the actor continues after a crash. By default it starts again from the beginning.
    fn resumed(&self) -> Option<Box<dyn Actor>> {
        None
    }

    /// Returns the runbook's execution state if this actor executes a runbook, itself or through a tool that it wraps.
    #[doc(hidden)]
    fn as_runbook(&self) -> Option<&RunbookRun> {
        None
    }

    #[doc(hidden)]
    fn as_runbook_mut(&mut self) -> Option<&mut RunbookRun> {
        None
    }

    /// Returns the actor itself if it executes a plan.
    #[doc(hidden)]
    fn as_plan(&self) -> Option<&PlanExecutor> {
        None
    }
}

impl Clone for Box<dyn Actor> {
    fn clone(&self) -> Self {
        self.boxed_clone()
    }
}

/// A recurring maintenance window in which a group's or a node's upgrade may start. A node upgrade in progress always
/// finishes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Window {
    /// When the maintenance window first opens, measured from the start of the simulation.
    pub opens: Span,
    /// How long the maintenance window stays open.
    pub lasts: Span,
    /// Interval between two openings of the maintenance window. Must be longer than `lasts`.
    pub every: Span,
    /// Whether a node group whose upgrade has started continues after the maintenance window closes.
    pub finishes: bool,
}
