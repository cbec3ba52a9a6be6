//! Guesses about the other containers of a pod.

use super::edit::Edit;
use super::row::Clause::Text;
use super::row::{Guess, Worse, guesses};
use super::subject::Subject;
use super::workloads::slow_down;
use crate::config::quantity::span;
use crate::world::spec::app::SLOW_START_UP;

guesses! {
    ContainerStart "container-start" {
        subject: Subject::Container,
        keys: &["start_up"],
        worse: Worse::Edited(delay_start),
        about: "how long an init container runs, or a helper takes to start",
        claim: "Helper containers start quickly",
        statement: |it| format!("Container {} needs {} to start or to finish", it.names, it.value),
        condition: Text("If it needs a minute longer"),
        options: &["start_up=TIME"],
    }
    ContainerHook "container-pre-stop" {
        subject: Subject::Container,
        keys: &["pre_stop"],
        needs_requests: true,
        worse: Worse::Text("0s"),
        about: "the duration of another container's preStop hook",
        claim: "Sidecars keep serving while they stop",
        statement: |it| format!("Container {} keeps serving for {} once its pod terminates", it.names, it.value),
        condition: Text("If it exits immediately"),
        options: &["pre_stop=TIME"],
        hint: "how long the hook really takes",
    }
    ContainerSigterm "container-sigterm" {
        subject: Subject::Container,
        keys: &["on_sigterm"],
        worse: Worse::Text("exit"),
        about: "how another container handles SIGTERM",
        claim: "Other containers outlive SIGTERM",
        statement: |it| format!("Container {} handles SIGTERM as `{}`", it.names, it.value),
        condition: Text("If it exits immediately"),
        options: &["on_sigterm=exit|close-idle|drain"],
        hint: "exit, close-idle, drain or ignore",
    }
    Probed "probed" {
        keys: &["probed"],
        worse: Worse::Edited(answer_probe),
        about: "whether a proxy passes its probe on to the application",
        claim: "The proxy passes readiness probes on",
        statement: |it| format!("The proxy of {} passes its readiness probe on to the application", it.names),
        condition: Text("If the proxy answers the probe itself"),
        options: &["probed=true|false"],
        hint: "false if the proxy answers the probe",
    }
    Needed "needed" {
        subject: Subject::Container,
        keys: &["needed"],
        needs_requests: true,
        worse: Worse::Edited(|edit| edit.set_flag("needed", true)),
        about: "whether requests need a container",
        claim: "The main container serves on its own",
        statement: |it| format!("Container {} is not on the path of requests", it.names),
        condition: Text("If requests need it"),
        options: &["needed=true|false"],
        hint: "true if requests fail without it",
    }
}

fn delay_start(edit: &mut Edit<'_>) -> bool {
    let assumed = edit.text("start_up").and_then(|time| span(time).ok()).unwrap_or_default();
    edit.set_text("start_up", &(assumed + SLOW_START_UP).to_string())
}

/// A probe that does not wait for the application matters most if that starts slowly.
fn answer_probe(edit: &mut Edit<'_>) -> bool {
    if edit.assumes(Guess::StartUp) {
        slow_down(edit);
    }
    edit.set_flag("probed", false)
}
