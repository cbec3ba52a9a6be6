//! preStop hooks: how long a hook keeps its container serving, as far as the manifest shows.

use crate::base::Collect;
use crate::import::syntax::tree::YamlRef;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PreStopEffect {
    /// The hook sleeps while the container keeps serving. `is_sleep_action` means the kubelet's own `sleep` action.
    Sleeps { millis: u64, is_sleep_action: bool },
    /// The preStop hook runs an action whose duration the manifest does not show, so `millis` is an estimate.
    Estimated { millis: u64, reason: &'static str },
    /// The hook fails or stops the server immediately. `reason` completes the sentence "the preStop hook ...".
    NoDelay { reason: &'static str },
}

impl PreStopEffect {
    /// How long the preStop hook delays SIGTERM while the container keeps serving, in milliseconds.
    pub(crate) const fn sigterm_delay_millis(&self) -> u64 {
        match self {
            PreStopEffect::Sleeps { millis, .. } | PreStopEffect::Estimated { millis, .. } => *millis,
            PreStopEffect::NoDelay { .. } => 0,
        }
    }
}

const UNKNOWN_DURATION_HOOK: PreStopEffect = PreStopEffect::Estimated {
    millis: 5_000,
    reason: "estimate; the manifest does not show how long the preStop hook takes",
};
const HTTP_CALL_ESTIMATE: PreStopEffect =
    PreStopEffect::Estimated { millis: 1_000, reason: "estimated time for a preStop hook that sends one request" };

pub(crate) const SHELLS: [&str; 5] = ["sh", "bash", "ash", "dash", "zsh"];
/// Commands that only run their arguments as another command.
const SHELL_WRAPPER_COMMANDS: [&str; 8] = ["exec", "command", "env", "busybox", "nohup", "sudo", "time", "{"];
/// Shell keywords that precede a command in a conditional or a loop, so that the command may not run exactly once.
const SHELL_CONTROL_KEYWORDS: [&str; 8] = ["if", "then", "else", "elif", "while", "until", "do", "!"];
const INSTANTLY_RETURNING_COMMANDS: [&str; 13] =
    ["echo", "printf", "touch", "rm", "true", ":", "set", "cd", "exit", "wait", "fi", "done", "}"];

/// Interprets a `preStop` handler.
///
/// Source: kubernetes/api `core/v1/types.go`: `ExecAction` runs its command without a shell, and a `tcpSocket` handler
/// of a lifecycle hook fails.
pub(crate) fn analyze_pre_stop_hook(hook: YamlRef<'_>) -> PreStopEffect {
    if let Some(seconds) = hook.u64_at("sleep.seconds") {
        return PreStopEffect::Sleeps { millis: seconds.saturating_mul(1000), is_sleep_action: true };
    }
    if hook.field("httpGet").is_some() {
        return HTTP_CALL_ESTIMATE;
    }
    if hook.field("tcpSocket").is_some() {
        return PreStopEffect::NoDelay { reason: "uses tcpSocket, which the kubelet does not support in hooks" };
    }
    let command = hook.items_at("exec.command").filter_map(YamlRef::text).collect_vec();
    match command.first() {
        None => PreStopEffect::NoDelay { reason: "has no command" },
        Some(program) if program.contains(char::is_whitespace) => PreStopEffect::NoDelay {
            reason: "has its arguments in the program name, but exec hooks run without a shell",
        },
        Some(_) => combined_hook_effect(&exec_command_effects(&command)),
    }
}

/// Whether a preStop hook only sleeps, so that it can be replaced with a longer sleep.
pub(crate) fn hook_only_sleeps(hook: YamlRef<'_>) -> bool {
    let is_wait = |word: &str| {
        let program = path_base_name(word);
        SHELLS.contains(&program)
            || matches!(program, "-c" | "exec" | "sleep")
            || parse_sleep_operand_millis(word).is_some()
    };
    let command = hook.items_at("exec.command").filter_map(YamlRef::text).collect_vec();
    let waits = !command.is_empty() && command.iter().flat_map(|part| part.split_whitespace()).all(is_wait);
    waits || hook.get("sleep").is_some()
}

/// How a preStop hook ends a server before the container gets its stop signal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ServerStop {
    /// The server stops listening and finishes its requests, and the hook waits for that.
    Graceful,
    Abrupt,
}

/// How a preStop hook ends nginx. `None` if it does not, or if it returns before nginx has finished, so that the stop
/// signal decides.
///
/// Sources: ingress-nginx `cmd/waitshutdown/main.go`, and `Stop` in `internal/ingress/controller/nginx.go`; nginx
/// documentation, "Beginner's Guide", for `-s quit` and `-s stop`.
pub(crate) fn server_stop(hook: YamlRef<'_>) -> Option<ServerStop> {
    let command = hook.items_at("exec.command").filter_map(YamlRef::text);
    let words = command.flat_map(|part| part.split([' ', '\t', '\n', ';', '&', '|'])).filter(|word| !word.is_empty());
    let words = words.map(path_base_name).collect_vec();
    if words.contains(&"wait-shutdown") {
        return Some(ServerStop::Graceful);
    }
    let nginx = words.iter().position(|word| matches!(*word, "nginx" | "openresty"))?;
    match words[nginx..].split(|word| *word == "-s").nth(1)? {
        ["stop", ..] => Some(ServerStop::Abrupt),
        ["quit", rest @ ..] if rest.contains(&"while") || rest.contains(&"until") => Some(ServerStop::Graceful),
        _ => None,
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum HookCommandEffect {
    Sleep(u64),
    /// The hook command does work whose duration must be estimated.
    EstimatedWork(PreStopEffect),
    StopsServer,
    ReturnsImmediately,
}

/// Combines the effects of a preStop hook's commands. Only the time before the server is stopped counts.
fn combined_hook_effect(steps: &[HookCommandEffect]) -> PreStopEffect {
    let serving = steps.iter().take_while(|step| **step != HookCommandEffect::StopsServer);
    let (mut slept, mut work) = (0_u64, None);
    for step in serving {
        match step {
            HookCommandEffect::Sleep(millis) => slept = slept.saturating_add(*millis),
            HookCommandEffect::EstimatedWork(hook) => work = work.or(Some(*hook)),
            HookCommandEffect::StopsServer | HookCommandEffect::ReturnsImmediately => {}
        }
    }
    match work {
        _ if slept > 0 => PreStopEffect::Sleeps { millis: slept, is_sleep_action: false },
        Some(hook) => hook,
        None if steps.contains(&HookCommandEffect::StopsServer) => {
            PreStopEffect::NoDelay { reason: "stops the server before it waits" }
        }
        None => {
            PreStopEffect::NoDelay { reason: "returns at once, because it has no foreground `sleep` with a duration" }
        }
    }
}

/// How long a command sleeps, in milliseconds. A sleep in a loop does not count.
pub(super) fn sleep_millis(command: &[&str]) -> u64 {
    let slept = |effect| if let HookCommandEffect::Sleep(millis) = effect { millis } else { 0 };
    exec_command_effects(command).into_iter().map(slept).fold(0, u64::saturating_add)
}

/// Whether `program` is a shell and `flag` makes it run its next argument as a script.
pub(crate) fn is_shell_script_flag(program: &str, flag: &str) -> bool {
    SHELLS.contains(&path_base_name(program)) && flag.starts_with('-') && !flag.starts_with("--") && flag.contains('c')
}

/// Returns the effect of each command in an `exec` preStop hook. A shell runs only the first argument after `-c`.
fn exec_command_effects(command: &[&str]) -> Vec<HookCommandEffect> {
    let command = skip_leading_words(command, &SHELL_WRAPPER_COMMANDS);
    let Some(flag) = command.iter().position(|flag| is_shell_script_flag(command[0], flag)) else {
        return vec![classify_hook_command(command)];
    };
    let script = command[flag + 1..].iter().find(|word| !word.starts_with('-'));
    script.map_or(Vec::new(), |script| shell_script_effects(script))
}

/// Returns the effect of each command in a preStop hook's shell script. Quoting is ignored.
fn shell_script_effects(text: &str) -> Vec<HookCommandEffect> {
    let text = text.replace("\\\n", " ").replace("&&", ";").replace(">&", ">").replace("&>", ">");
    let text = text.replace("&graceful", "?graceful");
    let joins_jobs = text.split(|c: char| c.is_whitespace() || c == ';').any(|word| word == "wait");
    let lines = text.lines().filter(|line| !line.trim_start().starts_with('#'));
    let mut steps = Vec::new();
    for list in lines.flat_map(|line| line.split_inclusive([';', '&'])) {
        let is_detached = list.ends_with('&') && !joins_jobs;
        // In a shell script, a command after `||` runs only on failure, so it is ignored.
        let pipeline = list.trim_end_matches([';', '&']).split("||").next().unwrap_or_default();
        for command in pipeline.split('|') {
            let words = command.split_whitespace().map(|it| it.trim_matches(['"', '\'', '(', ')'])).collect_vec();
            let rest = skip_leading_words(&words, &SHELL_CONTROL_KEYWORDS);
            steps.push(match classify_hook_command(skip_leading_words(rest, &SHELL_WRAPPER_COMMANDS)) {
                HookCommandEffect::Sleep(_) | HookCommandEffect::EstimatedWork(_) if is_detached => {
                    HookCommandEffect::ReturnsImmediately
                }
                HookCommandEffect::Sleep(millis) if rest.len() < words.len() => {
                    HookCommandEffect::EstimatedWork(PreStopEffect::Estimated {
                        millis,
                        reason: "estimate; the preStop hook sleeps in a loop or under a condition, counted once",
                    })
                }
                step => step,
            });
        }
    }
    steps
}

fn classify_hook_command(command: &[&str]) -> HookCommandEffect {
    use HookCommandEffect::{EstimatedWork, ReturnsImmediately, Sleep, StopsServer};
    let Some((program, arguments)) = command.split_first() else { return ReturnsImmediately };
    let has = |words: &[&str]| arguments.iter().any(|argument| words.contains(argument));
    let work = |millis, reason| EstimatedWork(PreStopEffect::Estimated { millis, reason });
    match path_base_name(program) {
        "sleep" => match arguments.first() {
            Some(duration) if duration.contains('$') => EstimatedWork(UNKNOWN_DURATION_HOOK),
            duration => duration.and_then(|it| parse_sleep_operand_millis(it)).map_or(ReturnsImmediately, Sleep),
        },
        "kill" | "pkill" | "killall" if has(&["-0", "-HUP", "-SIGHUP", "-USR2", "-SIGUSR2"]) => ReturnsImmediately,
        "kill" | "pkill" | "killall" | "wait-shutdown" => StopsServer,
        name if INSTANTLY_RETURNING_COMMANDS.contains(&name) => ReturnsImmediately,
        _ if has(&["quit", "stop", "graceful-stop", "stop_app", "shutdown"]) => StopsServer,
        "nodetool" if has(&["drain"]) => StopsServer,
        "nodetool" => work(30_000, "estimated time for `nodetool` to hand over a Cassandra node's data"),
        "rabbitmqctl" | "rabbitmq-upgrade" => work(15_000, "estimated time for RabbitMQ to hand over its queues"),
        "calico-node" => work(1_000, "estimated time for Calico to mark its node as shutting down"),
        "curl" | "wget" if arguments.iter().any(|url| stops_server(url)) => StopsServer,
        "curl" | "wget" => EstimatedWork(HTTP_CALL_ESTIMATE),
        _ => sleep_call_millis(command).map_or(EstimatedWork(UNKNOWN_DURATION_HOOK), Sleep),
    }
}

/// Whether a request to `url` makes a server stop listening, as Spring Boot's and Envoy's admin endpoints do.
fn stops_server(url: &str) -> bool {
    match path_base_name(url.split('?').next().unwrap_or_default()) {
        "drain_listeners" => !url.contains("graceful"),
        endpoint => matches!(endpoint, "shutdown" | "quitquitquit"),
    }
}

/// The duration of a call such as `time.sleep(10)` in an inline program, in milliseconds.
fn sleep_call_millis(command: &[&str]) -> Option<u64> {
    command.iter().find_map(|word| parse_sleep_operand_millis(word.split_once("sleep(")?.1.split(')').next()?))
}

/// Parses an operand of sleep(1), such as `5` or `1m`, into milliseconds.
fn parse_sleep_operand_millis(operand: &str) -> Option<u64> {
    let units = [('s', 1e3), ('m', 60e3), ('h', 3_600e3)];
    let with_unit = units.into_iter().find_map(|(unit, millis)| Some((operand.strip_suffix(unit)?, millis)));
    let (number, millis) = with_unit.unwrap_or((operand, 1e3));
    number.parse::<f64>().ok().filter(|count| count.is_finite() && *count >= 0.0).map(|count| (count * millis) as u64)
}

fn skip_leading_words<'c, 'w>(command: &'c [&'w str], prefixes: &[&str]) -> &'c [&'w str] {
    &command[command.iter().take_while(|word| prefixes.contains(&path_base_name(word))).count()..]
}

pub(crate) fn path_base_name(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or(path)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::import::syntax::tree::YamlNode;
    use crate::import::syntax::yaml::parse_documents;

    fn parse_pre_stop_hook_yaml(text: &str) -> YamlNode {
        parse_documents(text, 1, &mut Vec::new()).expect("the YAML is valid").remove(0)
    }

    fn effect_of_pre_stop_hook_yaml(text: &str) -> PreStopEffect {
        analyze_pre_stop_hook(parse_pre_stop_hook_yaml(text).root())
    }

    fn analyze_exec_hook(command: &str) -> PreStopEffect {
        effect_of_pre_stop_hook_yaml(&format!("exec: {{command: [{command}]}}"))
    }

    #[test]
    fn a_hook_delays_sigterm_by_the_time_it_sleeps_before_it_stops_the_server() {
        for (command, millis) in [
            ("sh, -c, 'sleep 15'", 15_000),
            ("/bin/sleep, '5'", 5_000),
            ("/bin/busybox, sleep, '0.5'", 500),
            ("bash, -ec, 'sleep 1m && nginx -s quit'", 60_000),
            ("sh, -c, 'sleep 5; kill 1; sleep 10'", 5_000),
            ("sh, -c, 'curl localhost/drain >/dev/null 2>&1 || true; sleep 20'", 20_000),
            ("sh, -c, 'sleep 10 & wait'", 10_000),
            ("sh, -c, 'kill -USR2 1; sleep 15'", 15_000),
            ("sh, -c, 'curl -X POST \"localhost:9901/drain_listeners?inboundonly&graceful\"; sleep 9'", 9_000),
            ("python, -c, 'import time; time.sleep(12)'", 12_000),
        ] {
            let expected = PreStopEffect::Sleeps { millis, is_sleep_action: false };
            assert_eq!(analyze_exec_hook(command), expected, "{command}");
        }
        assert_eq!(
            effect_of_pre_stop_hook_yaml("sleep: {seconds: 20}"),
            PreStopEffect::Sleeps { millis: 20_000, is_sleep_action: true }
        );
    }

    #[test]
    fn a_hook_that_fails_or_stops_the_server_first_does_not_delay_sigterm() {
        for command in [
            "'sleep 15'",
            "sh, -c, sleep, '15'",
            "sh, -c, 'kill -TERM 1; sleep 15'",
            "sh, -c, 'nginx -s quit; sleep 30'",
            "sh, -c, 'catalina.sh stop; sleep 15'",
            "sh, -c, 'curl -X POST localhost:8080/actuator/shutdown; sleep 20'",
            "sh, -c, 'curl -X POST localhost:9901/drain_listeners?inboundonly; sleep 20'",
            "sh, -c, 'sleep 15 &'",
            "sh, -c, 'echo sleep 15'",
            "/wait-shutdown",
            "/bin/sh, -c, nodetool drain",
        ] {
            assert!(matches!(analyze_exec_hook(command), PreStopEffect::NoDelay { .. }), "{command}");
        }
        assert!(matches!(effect_of_pre_stop_hook_yaml("tcpSocket: {port: 80}"), PreStopEffect::NoDelay { .. }));
    }

    #[test]
    fn a_pre_stop_hook_of_unknown_duration_gets_an_estimated_delay() {
        assert_eq!(analyze_exec_hook("/opt/leave.sh, '--token=secret'"), UNKNOWN_DURATION_HOOK);
        assert_eq!(analyze_exec_hook("sh, -c, 'sleep $DELAY'"), UNKNOWN_DURATION_HOOK);
        let in_loop = analyze_exec_hook("sh, -c, 'while true; do sleep 1; done'");
        assert!(matches!(in_loop, PreStopEffect::Estimated { millis: 1_000, .. }));
    }

    #[test]
    fn sleep_only_hooks_are_distinguished_from_hooks_that_do_other_work() {
        let waits = |text: &str| hook_only_sleeps(parse_pre_stop_hook_yaml(text).root());
        let hooks =
            ["sleep: {seconds: 5}", "exec: {command: [/bin/sh, -c, sleep 5s]}", "exec: {command: [sleep, '15']}"];
        assert!(hooks.into_iter().all(waits));
        let others = ["exec: {command: [sh, -c, 'sleep 5; nginx -s quit']}", "httpGet: {path: /drain, port: 80}"];
        assert!(!others.into_iter().any(waits));
    }
}
