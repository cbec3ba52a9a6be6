//! What keeps a verdict from resting on an assumed value unnoticed.

use crate::scenario::guesses::row::Guess;

/// The topic of an assumed value, or the reason why it needs none.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Basis {
    /// `[assumed]` lists the value under this topic, whose row says which other values are tested.
    Topic(Guess),
    /// No plausible value does more harm.
    Worst,
    /// The documented default of Kubernetes, a tool or a product, which applies unless the input overrides it.
    Default,
    /// It follows from values that were read, or that have a topic.
    Derived,
    /// It sets up the simulation, and is no property of the cluster: a name, or the nodes of the simulated clients.
    Scaffold,
    /// A version of the upgrade. It is part of the question, and the verdict names it.
    Version,
    /// It stands in for a count that the input leaves to a variable, which is a gap.
    StandIn,
    /// It selects the advice, and no run reads it.
    Advice,
}

impl From<Guess> for Basis {
    fn from(guess: Guess) -> Basis {
        Basis::Topic(guess)
    }
}
