//! preStop hooks: how long they wait, as far as a command tells.

use crate::import::node::At;

/// A preStop hook.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::import) enum Hook {
    /// It sleeps for so long; natively, or by a program.
    Sleeps { seconds: u64, native: bool },
    /// A command that is known by its name.
    Known { millis: u64, reason: &'static str },
    /// Some other command.
    Unknown,
}

impl Hook {
    /// How long it lasts, in milliseconds.
    pub(in crate::import) fn millis(&self) -> u64 {
        match self {
            Hook::Sleeps { seconds, .. } => seconds.saturating_mul(1000),
            Hook::Known { millis, .. } => *millis,
            // Long enough for a script that tells others, short enough for every grace period that people set.
            Hook::Unknown => 5_000,
        }
    }

    /// Why it is taken to last so long, where its command does not say it.
    pub(in crate::import) const fn reason(&self) -> &'static str {
        match self {
            Hook::Sleeps { .. } => "the preStop hook runs `sleep`",
            Hook::Known { reason, .. } => reason,
            Hook::Unknown => "estimate; the manifest does not show how long the preStop hook takes",
        }
    }
}

/// Commands that people put into hooks: a word of theirs, how long they take, and why. A command that stops the server
/// at once buys no time, however long it goes on after that.
const KNOWN: [(&str, u64, &str); 10] = [
    ("wait-shutdown", 10, "the /wait-shutdown preStop hook stops nginx immediately and then waits"),
    ("-s quit", 10, "the preStop hook makes nginx stop accepting connections immediately"),
    ("-s stop", 10, "the preStop hook stops nginx immediately"),
    ("nodetool", 30_000, "estimated time for `nodetool drain` to flush memtables to disk"),
    ("pg_ctl", 10_000, "estimated time for PostgreSQL to write a checkpoint"),
    ("redis-cli", 5_000, "estimated time for Redis to save its data or fail over"),
    ("rabbitmq", 15_000, "estimated time for RabbitMQ to hand over its queues"),
    ("consul leave", 5_000, "estimated time for the Consul agent to leave its cluster"),
    ("calico-node", 1_000, "estimated time for Calico to mark its node as shutting down"),
    ("curl", 1_000, "estimated time for a preStop hook that sends one request"),
];

/// What a hook does.
pub(in crate::import) fn hook(at: At<'_>) -> Hook {
    if let Some(seconds) = at.count_at("sleep.seconds") {
        return Hook::Sleeps { seconds, native: true };
    }
    if at.get("httpGet").or(at.get("tcpSocket")).is_some() {
        return Hook::Known { millis: 1_000, reason: "estimated time for a preStop hook that sends one request" };
    }
    let command: Vec<&str> = at.list("exec.command").filter_map(At::text).collect();
    let command = command.join(" ");
    let known = KNOWN.iter().filter_map(|(word, millis, reason)| Some((command.find(word)?, *millis, *reason))).min();
    match (slept(&command), known) {
        // What stops the server before the sleep decides.
        (Some((at, seconds)), Some((before, millis, reason))) => match before < at && millis < 1000 {
            true => Hook::Known { millis, reason },
            false => Hook::Sleeps { seconds, native: false },
        },
        (Some((_, seconds)), None) => Hook::Sleeps { seconds, native: false },
        (None, Some((_, millis, reason))) => Hook::Known { millis, reason },
        (None, None) => Hook::Unknown,
    }
}

/// Whether a hook does nothing but wait, so that a longer wait can take its place.
pub(in crate::import) fn only_waits(at: At<'_>) -> bool {
    let is_wait = |word: &str| {
        let program = word.rsplit('/').next().unwrap_or(word);
        matches!(program, "sh" | "bash" | "ash" | "-c" | "exec" | "sleep")
            || program.trim_end_matches(['s', 'm']).bytes().all(|byte| byte.is_ascii_digit())
    };
    let command: Vec<&str> = at.list("exec.command").filter_map(At::text).collect();
    let waits = !command.is_empty() && command.iter().flat_map(|part| part.split_whitespace()).all(is_wait);
    waits || at.get("sleep").is_some()
}

/// Where a command sleeps, and for how long in all.
fn slept(command: &str) -> Option<(usize, u64)> {
    let mut sum = None;
    for (at, _) in command.match_indices("sleep") {
        let after = command[at + "sleep".len()..].trim_start_matches([' ', '"', '\'', ',', '(']);
        let end = after.find(|c: char| !c.is_ascii_digit()).unwrap_or(after.len());
        let Ok(number) = after[..end].parse::<u64>() else { continue };
        let seconds = match after[end..].chars().next() {
            Some('m') => number.saturating_mul(60),
            Some('h') => number.saturating_mul(3600),
            Some('.') => number + 1,
            Some(_) | None => number,
        };
        let (first, all) = sum.unwrap_or((at, 0_u64));
        sum = Some((first, all.saturating_add(seconds)));
    }
    sum
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::import::yaml::documents;

    fn of(text: &str) -> Hook {
        let node = documents(text, 1, &mut Vec::new()).expect("it is YAML").remove(0);
        hook(At { file: 0, node: &node })
    }

    #[test]
    fn a_hook_lasts_as_long_as_its_command_sleeps() {
        let sleeps = |seconds| Hook::Sleeps { seconds, native: false };
        assert_eq!(of("exec: {command: [sh, -c, 'sleep 15']}"), sleeps(15));
        assert_eq!(of("exec: {command: [/bin/sleep, '5']}"), sleeps(5));
        assert_eq!(of("exec: {command: [sh, -c, 'sleep 1m && nginx -s quit']}"), sleeps(60));
        assert_eq!(of("exec: {command: [sh, -c, 'sleep 5; kill 1; sleep 10']}"), sleeps(15));
        assert_eq!(of("sleep: {seconds: 20}"), Hook::Sleeps { seconds: 20, native: true });
    }

    #[test]
    fn a_hook_that_does_more_than_wait_is_told_from_one_that_waits() {
        let waits = |text: &str| {
            let node = documents(text, 1, &mut Vec::new()).expect("it is YAML").remove(0);
            only_waits(At { file: 0, node: &node })
        };
        let hooks =
            ["sleep: {seconds: 5}", "exec: {command: [/bin/sh, -c, sleep 5s]}", "exec: {command: [sleep, '15']}"];
        assert!(hooks.into_iter().all(waits));
        let others = ["exec: {command: [sh, -c, 'sleep 5; nginx -s quit']}", "httpGet: {path: /drain, port: 80}"];
        assert!(!others.into_iter().any(waits));
    }

    #[test]
    fn what_stops_the_server_first_buys_no_time() {
        assert_eq!(of("exec: {command: [sh, -c, 'nginx -s quit; sleep 30']}").millis(), 10);
        assert_eq!(of("exec: {command: [/wait-shutdown]}").millis(), 10);
        assert_eq!(of("exec: {command: [/bin/sh, -c, nodetool drain]}").millis(), 30_000);
        assert_eq!(of("exec: {command: [/opt/leave.sh, '--token=secret']}"), Hook::Unknown);
    }
}
