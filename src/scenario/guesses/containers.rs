//! Guesses about the other containers of a pod.

use super::edit::Edit;
use super::row::Clause::Text;
use super::row::{Choices, Guess, Worse, guesses};
use super::subject::Subject;
use super::workloads::{REACTIONS, slow_down};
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
        question: "How long does the container take to start, or an init container to finish?",
        help: "Compare `startedAt` and `finishedAt` in `kubectl get pod -o yaml`.",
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
        meets_habits: true,
        question: "How long does the container keep serving once its pod terminates?",
        help: "Time the hook with `kubectl exec`. It takes 0s if the image lacks its program.",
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
        meets_habits: true,
        choices: Choices::Of(REACTIONS),
        question: "What does the container do on SIGTERM?",
        help: "Read its SIGTERM handler, or run `rollproof measure` on its image.",
        details: "The values are those of `sigterm`.",
    }
    Probed "probed" {
        keys: &["probed"],
        worse: Worse::Edited(answer_probe),
        about: "whether a proxy passes its probe on to the application",
        claim: "The proxy passes readiness probes on",
        statement: |it| format!("The proxy of {} passes its readiness probe on to the application", it.names),
        condition: Text("If the proxy answers the probe itself"),
        options: &["probed=true|false"],
        question: "Does the proxy pass its readiness probe on to the application?",
        help: "Look up the probe's path in the proxy's configuration: false if the proxy answers it itself.",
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
        meets_habits: true,
        question: "Do requests fail without the container?",
        help: "True if requests pass through this container, or the application calls it.",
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
