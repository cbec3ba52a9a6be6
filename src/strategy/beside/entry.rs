//! The catalog entry that defines a background actor.

use crate::config::{Entry, Values};
use crate::strategy::actor::Actor;

/// A background actor, such as an autoscaler, that a scenario can select by name.
#[derive(Debug)]
pub struct BesideEntry {
    /// The actor's name, description and settings.
    pub entry: &'static Entry,
    /// Builds the actor from the values of its settings.
    pub build: fn(&Values) -> Box<dyn Actor>,
}
