//! Faults injected into workload processes and their clients, other than container exits.

use crate::world::ids::AppId;
use crate::world::messages::Ctx;
use crate::world::traffic::Traffic;

/// A fault injected into workload processes or their clients, or the recovery from one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TrafficDisturbance {
    /// Starts or ends a fault in which a workload's newly started processes do not listen.
    Deaf {
        /// The workload whose new processes fail to listen.
        app: AppId,
        /// `true` makes new processes fail to listen, and `false` ends that fault.
        is: bool,
    },
    /// Starts or ends a cluster DNS outage.
    Dns {
        /// Whether cluster DNS answers queries from now on.
        answers: bool,
    },
}

impl Traffic {
    /// Injects a fault into workload processes or their clients, or ends it.
    pub fn befalls(&mut self, what: TrafficDisturbance, ctx: &mut Ctx<'_>) {
        match what {
            TrafficDisturbance::Deaf { app, is } => self.set_deaf(app, is, ctx),
            TrafficDisturbance::Dns { answers } => self.set_dns(answers, ctx),
        }
    }
}
