//! What the faults of a master's processes share: the signal, and the start that mends it.

use super::entry::Strike;
use super::target::Victim;
use crate::config::{Kind, Setting, Values};
use crate::world::messages::disturbance::{Disturbance, MasterProcess, Signal};

/// How the process ends.
pub(super) static SIGNAL: [Setting; 1] = [Setting {
    key: "signal",
    about: "Signal that stops the process: `term` (SIGTERM, graceful) or `kill` (SIGKILL, immediate).",
    kind: Kind::Choice(&["kill", "term"]),
    default: "\"kill\"",
    unit: "",
    source: "rollproof's choice: the default signal is SIGKILL, because a crash allows no graceful shutdown",
}];

/// The process of the victim stops by the signal that was chosen, and is started as repair.
pub(super) fn stopped(values: &Values, victim: Victim, process: MasterProcess) -> Option<Strike> {
    let Victim::Master(master) = victim else { return None };
    let signal = if values.choice("signal") == "term" { Signal::Term } else { Signal::Kill };
    Some(Strike {
        disturbance: Disturbance::StopProcess { master, process, signal },
        repair: Some(Disturbance::StartProcess { master, process }),
    })
}
