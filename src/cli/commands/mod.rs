//! The subcommands of `rollproof`.

pub(super) mod advise;
#[cfg(feature = "playground")]
pub(super) mod answer;
pub(super) mod catalogue;
pub(super) mod check;
pub(super) mod compare;
pub(super) mod explain;
pub(super) mod fidelity;
pub(super) mod guide;
pub(super) mod import;
pub(super) mod init;
pub(super) mod lab;
mod lab_start;
mod lab_status;
mod labelled;
pub(super) mod manual;
#[cfg(unix)]
pub(super) mod measure;
pub(super) mod merge;
mod patch;
pub(super) mod prove;
pub(super) mod rare;
mod rules;
pub(super) mod run;
mod scenarios;
pub(super) mod shell;
mod topics;
pub(super) mod verify;
