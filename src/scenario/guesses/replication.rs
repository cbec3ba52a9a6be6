//! Guesses about replicated applications, and about what keeps enough of their pods.

use super::edit::Edit;
use super::estimates;
use super::row::Clause::Text;
use super::row::{Better, Choices, Dependence, Fact, Harm, Words, Worse, guesses};
use super::subject::Subject;
use crate::base::Span;
use crate::config::{Table, Value};
use crate::engine::dist::Dist;
use crate::world::spec::operators::{ReplicatedApp, worst_case};

/// How many times longer than assumed an application may plausibly take to catch up or change its leader, and the
/// least time that it then takes. Estimates.
const SLOW_FACTOR: u64 = 10;
const MIN_SLOW_TIME: Span = Span::secs(30);
const REPLICATION: Subject = Subject::Nested("replication");

guesses! {
    InSync "in-sync" {
        subject: REPLICATION,
        keys: &["catch_up"],
        // An estimate for a member of an unknown quorum system.
        worse: Worse::Text("10m"),
        explains: |harm| {
            let text = "If its pods do not vote, state `replication.quorum = \"none\"` in rollproof-facts.toml.";
            harm.explain(Dependence::Quorum, text)
        },
        label: Some((8, "a quorum")),
        premise: Some((7, "that Ready members are in sync")),
        about: "that a Ready member of a quorum is in sync",
        claim: "A Ready quorum member is in sync",
        statement: |it| format!("Members of {} are in sync as soon as they are Ready", it.names),
        condition: Text("If members need minutes to catch up"),
        options: &["catch_up=TIME"],
        question: "How long after it is Ready is a restarted member in sync?",
        help: "0s if its readiness probe waits for the catch-up. Otherwise time that in the log of a restarted \
            member.",
    }
    SpareCopies "spare-copies" {
        keys: &["role"],
        worse: Worse::Edited(keep_one_copy),
        about: "that a store without a profile serves all data while a pod is away",
        claim: "Stores have a copy on another pod",
        statement: |it| format!("The replication of {} is not simulated, so any Ready pod serves all data", it.names),
        condition: Text("If some data has only one copy"),
        options: &["replication.copies=N", "replication.min_in_sync=N"],
        fact: Fact::Flag("spare_copies", true),
        choices: Choices::Computed(|_| vec![("replication.quorum", vec!["\"none\"".to_owned()])]),
        question: "Does all data have a copy on another pod?",
        help: "See its replication factor. True also if the pods hold only a cache, or no data.",
    }
    PartialPdb "partial-pdb" {
        subject: Subject::Nested("pdb"),
        keys: &["max_unavailable"],
        worse: Worse::Edited(keep_one_pod),
        about: "a limit for all pods in place of a PodDisruptionBudget that selects only some",
        claim: "PDBs of some pods limit all pods",
        statement: |it| {
            format!("A PodDisruptionBudget that selects some pods of {} lets {} of all pods go", it.names, it.value)
        },
        condition: Text("If the other pods are evicted together"),
        options: &["max_unavailable=N"],
        fact: Fact::Key("max_unavailable"),
        question: "How many of all its pods may be evicted at once?",
        help: "Add the pods that the PDB does not select to the disruptions that it allows.",
    }
    CatchUp "catch-up" {
        subject: REPLICATION,
        keys: &["catch_up"],
        worse: Worse::Edited(|edit| delay(edit, "catch_up", |it| Some(it.catch_up_time))),
        estimates: |scenario| Vec::from_iter(estimates::catch_up(scenario)),
        explains: explain_catch_up,
        label: Some((4, "the catch-up time")),
        about: "the time for a restarted member to catch up",
        claim: "Restarted members catch up quickly",
        statement: value_statement,
        condition: Text("If members take much longer to catch up"),
        options: &["catch_up=TIME"],
        better: Some(Better {
            suspects: |harm| harm.assumed.is_some() && (harm.depends_on(Dependence::CatchUp) || !harm.drops_requests),
            edit: hasten_catch_up,
            phrase: "a restarted member catches up ten times faster",
        }),
        question: "How long does a restarted member take to catch up?",
        help: "Restart one member, and watch its replication lag or its log.",
    }
    Switchover "switchover-time" {
        subject: REPLICATION,
        keys: &["switchover_time"],
        worse: Worse::Edited(|edit| delay(edit, "switchover_time", |it| Some(it.leader.as_ref()?.switchover_time))),
        premise: Some((8, "the default switchover time")),
        about: "the time to hand over the leadership",
        claim: "Leadership is handed over quickly",
        statement: value_statement,
        condition: Text("If a handover of the leadership takes much longer"),
        options: &["switchover_time=TIME"],
        question: "How long does a handover of the leadership take?",
        help: "Time a planned switchover, in the operator's events or log.",
    }
    Failover "failover-time" {
        subject: REPLICATION,
        keys: &["failover_time"],
        worse: Worse::Edited(|edit| delay(edit, "failover_time", |it| Some(it.leader.as_ref()?.failover_time))),
        about: "the time to replace a lost leader",
        claim: "A lost leader is replaced quickly",
        statement: value_statement,
        condition: Text("If replacing a lost leader takes much longer"),
        options: &["failover_time=TIME"],
        question: "How long does it take to replace a lost leader?",
        help: "Add the election timeout or lease in its configuration to the time of a promotion.",
    }
    ClientRetry "client-retry" {
        subject: REPLICATION,
        keys: &["client_retry"],
        worse: Worse::Text("0s"),
        premise: Some((9, "clients that retry")),
        about: "the time for which clients retry",
        claim: "Clients retry during a failover",
        statement: value_statement,
        condition: Text("If clients do not retry"),
        options: &["client_retry=TIME"],
        question: "For how long do clients retry?",
        help: "See the retry settings of the client library: 0s if it does not retry.",
    }
    Copies "copies" {
        subject: REPLICATION,
        keys: &["copies"],
        worse: Worse::Edited(|edit| edit.map(&["copies"], |copies| copies - i64::from(copies > 1))),
        about: "the number of copies of the data",
        claim: "The data has enough copies",
        statement: value_statement,
        condition: Text("With one copy fewer"),
        options: &["copies=N"],
        question: "How many copies does the data have?",
        help: "The lowest replication factor of its topics, indices or keyspaces.",
    }
}

fn value_statement(words: Words<'_>) -> String {
    format!("For {}, {} is {}", words.names, words.row.about, words.value)
}

/// Sets `key` to a multiple of the `time` that the application has now.
fn delay(edit: &mut Edit<'_>, key: &str, time: fn(&ReplicatedApp) -> Option<Dist>) -> bool {
    let application = edit.app.and_then(|app| edit.scenario.spec.operators.replicated_app_of(app));
    let Some(time) = application.and_then(time) else { return false };
    edit.set_text(key, &(worst_case(&time) * SLOW_FACTOR).max(MIN_SLOW_TIME).to_string())
}

fn hasten_catch_up(edit: &mut Edit<'_>) -> bool {
    let application = edit.app.and_then(|app| edit.scenario.spec.operators.replicated_app_of(app));
    let time = application.and_then(estimates::fast_catch_up);
    time.is_some_and(|time| edit.set_text("catch_up", &time.to_string()))
}

/// Lets a workload whose replication is not stated need each of its pods.
fn keep_one_copy(edit: &mut Edit<'_>) -> bool {
    let is_unstated = !edit.has("replication");
    if is_unstated {
        let one = || Value::from(1_u32);
        edit.table.set("replication", Table::of([("copies", one()), ("min_in_sync", one())]));
    }
    is_unstated
}

/// Lets drains evict all pods but one, which the PodDisruptionBudget keeps among those that it selects.
fn keep_one_pod(edit: &mut Edit<'_>) -> bool {
    let Some(others) = edit.spec().and_then(|app| app.replicas.checked_sub(1)) else { return false };
    let allowed = edit.table.get("max_unavailable").and_then(Value::as_u64);
    let is_looser = allowed.is_some_and(|allowed| allowed < u64::from(others));
    if is_looser {
        edit.table.set("max_unavailable", others);
    }
    is_looser
}

fn explain_catch_up(harm: &Harm<'_>) -> Option<String> {
    let text = format!("State the real catch-up time with --set app.{}.replication.catch_up=TIME.", harm.spec().name);
    harm.explain(Dependence::CatchUp, &text).filter(|_| harm.scenario.spec.layout.unready_pod(harm.app).is_none())
}
