//! Infers how a container reacts to its stop signal from its command, image and `lifecycle.stopSignal`.
//!
//! Source: rollproof's measurements of 14 servers on Kubernetes 1.34, in `tests/measured/RESULTS.md`.

use super::hooks::{SHELLS, ServerStop, path_base_name, server_stop};
use crate::base::{Collect, Span, Version};
use crate::config::quantity::span;
use crate::import::apps::network::clients;
use crate::import::apps::settings::{configured_duration, settings_of};
use crate::import::apps::{App, PodContainer, flag_value, image_name};
use crate::import::objects::lookup::ObjectIndex;
use crate::import::output::basis::Basis;
use crate::import::output::tables::Origin;
use crate::import::profiles::recognized;
use crate::import::syntax::tree::YamlRef;
use crate::scenario::guesses::row::Guess;
use crate::world::behaviour::STOP_SIGNAL_MINOR;
use crate::world::spec::containers::ContainerRole;

/// A value of `on_sigterm`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum SigtermReaction {
    Exit,
    /// The manifest does not show how the process reacts to SIGTERM, so it is assumed to exit at once (`Exit`).
    Unknown,
    CloseIdle,
    /// The program either has a handler that closes its server (`CloseIdle`), or ignores the signal.
    Handler,
    Drain,
    /// Newer versions of the server announce the close of connections (`Drain`), and older ones do not (`CloseIdle`).
    LateDrain,
    Ignore,
}

#[derive(Clone, Copy, Debug)]
struct AssumedSigtermReaction(SigtermReaction, &'static str);

impl SigtermReaction {
    const fn assumed_with_reason(self, reason: &'static str) -> AssumedSigtermReaction {
        AssumedSigtermReaction(self, reason)
    }

    /// The entry of `[assumed]` that says what else is known of the reaction.
    const fn guess(self) -> Option<Guess> {
        match self {
            Self::Handler => Some(Guess::SigtermHandler),
            Self::LateDrain => Some(Guess::CloseNotice),
            Self::Exit => Some(Guess::EarlyExit),
            Self::Unknown | Self::CloseIdle | Self::Drain | Self::Ignore => None,
        }
    }
}

const DEFAULT_SIGTERM_REACTION: AssumedSigtermReaction = SigtermReaction::Unknown
    .assumed_with_reason("manifests do not specify SIGTERM handling; see `rollproof guide facts`");
const GRACEFUL_SERVER: AssumedSigtermReaction =
    SigtermReaction::CloseIdle.assumed_with_reason("this server finishes its requests on SIGTERM");

/// How long the Cloud SQL and AlloyDB proxies accept connections after SIGTERM. Source: `cloud-sql-proxy --help`.
const CLOUD_SQL_LAMEDUCK_FLAG: &str = "--min-sigterm-delay";
/// The flags of gunicorn and uvicorn that limit a graceful shutdown.
const SHUTDOWN_TIMEOUT_FLAGS: [&str; 2] = ["--graceful-timeout", "--timeout-graceful-shutdown"];
/// Source: gunicorn documentation, Settings, `graceful_timeout`.
const GUNICORN_GRACEFUL_TIMEOUT: Span = Span::secs(30);
/// The variable from which gunicorn takes further arguments.
const GUNICORN_VARIABLE: &str = "GUNICORN_CMD_ARGS";
/// The limit of gunicorn's graceful shutdown, as an argument and in its configuration file.
const GUNICORN_TIMEOUT_SETTINGS: [&str; 2] = ["graceful-timeout", "graceful_timeout"];
const SIGTERM: &str = "SIGTERM";
/// Programs that stay PID 1 and forward signals to their child.
const PID_1_INIT_PROGRAMS: [&str; 5] = ["tini", "tini-static", "dumb-init", "catatonit", "docker-init"];
/// Programs that replace themselves with the rest of their command.
const EXEC_WRAPPER_PROGRAMS: [&str; 4] = ["exec", "env", "nohup", "ddtrace-run"];

/// The process of a container that receives the stop signal.
#[derive(Clone, Copy, Debug)]
struct ContainerProcess<'a> {
    container: YamlRef<'a>,
    /// Whether the process is PID 1, which gets a signal only if it has a handler. Source: pid_namespaces(7).
    is_pid_1: bool,
    /// `lifecycle.stopSignal`, if it has an effect.
    stop_signal: Option<&'a str>,
    /// The value of [`GUNICORN_VARIABLE`].
    gunicorn_options: &'a str,
}

/// Sets `on_sigterm` for each of the `running` containers that has no value yet.
pub(crate) fn import_sigterm_reactions<'a>(
    app: &mut App<'a>,
    running: &[PodContainer<'_>],
    lookup: &ObjectIndex<'a>,
    version: Version,
) {
    let variable = settings_of(app, lookup).into_iter().rfind(|(name, _)| *name == GUNICORN_VARIABLE);
    let gunicorn_options = variable.and_then(|(_, value)| value.text()).unwrap_or_default();
    for part in running {
        if part.role != ContainerRole::Application
            && let Some((delay, at)) = flag_duration(part.yaml, CLOUD_SQL_LAMEDUCK_FLAG)
        {
            app.table.add_from_input(&part.key("lameduck"), delay.to_string(), at.location());
        }
        let key = part.setting("shutdown_timeout");
        if let Some((timeout, origin)) = shutdown_timeout(app, part, lookup).filter(|_| !app.table.has_key(&key)) {
            app.table.add_line(&key, timeout.to_string(), origin);
        }
        if !app.table.has_key(&part.setting("on_sigterm")) {
            import_sigterm_reaction(app, Some(part), gunicorn_options, version);
        }
    }
    // The pods of a custom resource have no containers in the input.
    if !app.table.has_key("on_sigterm") {
        import_sigterm_reaction(app, None, gunicorn_options, version);
    }
}

/// How long the container's server waits for requests when it shuts down, if it has a limit.
fn shutdown_timeout<'a>(app: &App<'a>, part: &PodContainer<'_>, lookup: &ObjectIndex<'a>) -> Option<(Span, Origin)> {
    if let Some((timeout, at)) = SHUTDOWN_TIMEOUT_FLAGS.iter().find_map(|flag| flag_duration(part.yaml, flag)) {
        return Some((timeout, Origin::Taken(at.location())));
    }
    let is_gunicorn = part.yaml.command_and_args().any(|word| word.text().is_some_and(|it| it.contains("gunicorn")));
    let has_variable = part.yaml.items_at("env").any(|it| it.text_at("name") == Some(GUNICORN_VARIABLE));
    if !is_gunicorn && !has_variable {
        return None;
    }
    Some(match GUNICORN_TIMEOUT_SETTINGS.iter().find_map(|setting| configured_duration(app, setting, lookup)) {
        Some((timeout, location)) => (timeout, Origin::Taken(location)),
        None => (GUNICORN_GRACEFUL_TIMEOUT, Origin::assumed(Basis::Default, "gunicorn's default")),
    })
}

/// The duration after `flag` in a container's arguments. A number means seconds.
fn flag_duration<'a>(container: YamlRef<'a>, flag: &str) -> Option<(Span, YamlRef<'a>)> {
    let (value, at) = flag_value(container, flag)?;
    Some((span(value).or_else(|_| span(&format!("{value}s"))).ok()?, at))
}

fn import_sigterm_reaction(
    app: &mut App<'_>,
    part: Option<&PodContainer<'_>>,
    gunicorn_options: &str,
    version: Version,
) {
    // An older API server drops `stopSignal` unless a feature gate is on, so only a live object proves its effect.
    let keeps_signal = version.minor >= STOP_SIGNAL_MINOR || app.object.is_exported_from_cluster();
    let is_pid_1 = !app.pod_spec.is_true_at("shareProcessNamespace") && !app.pod_spec.is_true_at("hostPID");
    let guess = part.map_or(DEFAULT_SIGTERM_REACTION, |part| {
        // Without `command`, treat `args` as the command: the entrypoints of official images execute their arguments.
        let command = part.yaml.command_and_args().filter_map(YamlRef::text).collect_vec();
        let stop_signal = part.yaml.text_at("lifecycle.stopSignal").filter(|_| keeps_signal);
        ContainerProcess { container: part.yaml, is_pid_1, stop_signal, gunicorn_options }
            .infer_sigterm_reaction(&command)
    });
    let (reaction, reason) = match guess {
        AssumedSigtermReaction(reaction, reason) if part.is_some_and(|it| it.role == ContainerRole::Helper) => {
            (reaction, reason)
        }
        _ if app.table.has_key("router") => {
            (SigtermReaction::CloseIdle, "ingress controllers finish their requests when they stop")
        }
        // The protocol is evidence of the server. Either reaction ends the pod once its requests are done.
        AssumedSigtermReaction(SigtermReaction::Unknown, _) if clients::has_grpc_clients(app) => {
            (SigtermReaction::Drain, "gRPC servers usually send GOAWAY and finish their calls on SIGTERM")
        }
        AssumedSigtermReaction(reaction, reason) => (reaction, reason),
    };
    let name = match reaction {
        SigtermReaction::Exit | SigtermReaction::Unknown => "exit",
        SigtermReaction::CloseIdle | SigtermReaction::Handler => "close-idle",
        SigtermReaction::Drain | SigtermReaction::LateDrain => "drain",
        SigtermReaction::Ignore => "ignore",
    };
    let key = part.map_or_else(|| "on_sigterm".to_owned(), |part| part.setting("on_sigterm"));
    if let Some(guess) = reaction.guess().filter(|_| key == "on_sigterm") {
        app.table.imply(guess, &key, name);
    }
    let basis = part.map_or(Guess::Sigterm.into(), |part| part.basis(Guess::Sigterm, Guess::ContainerSigterm));
    app.table.add_assumed(basis, &key, name, reason);
}

impl ContainerProcess<'_> {
    /// Infers how the process that runs `command` reacts to its stop signal.
    fn infer_sigterm_reaction(mut self, mut command: &[&str]) -> AssumedSigtermReaction {
        match self.container.get("lifecycle.preStop").and_then(server_stop) {
            Some(ServerStop::Graceful) => {
                return SigtermReaction::CloseIdle
                    .assumed_with_reason("the preStop hook lets nginx finish its requests");
            }
            Some(ServerStop::Abrupt) => {
                return SigtermReaction::Exit.assumed_with_reason("the preStop hook makes nginx exit at once");
            }
            None => {}
        }
        let stop_signal = self.stop_signal;
        if stop_signal == Some("SIGKILL") {
            return SigtermReaction::Exit.assumed_with_reason("`lifecycle.stopSignal` is SIGKILL");
        }
        while let [first, rest @ ..] = command {
            let name = path_base_name(first);
            let is_init = PID_1_INIT_PROGRAMS.contains(&name);
            let is_option = first.starts_with('-') || first.contains('=');
            if !is_init && !is_option && !EXEC_WRAPPER_PROGRAMS.contains(&name) {
                break;
            }
            self.is_pid_1 &= !is_init;
            command = rest;
        }
        let (program, arguments) = match command {
            [python, "-m", module, rest @ ..] if path_base_name(python).starts_with("python") => (*module, rest),
            [program, rest @ ..] => (path_base_name(program), rest),
            [] => ("", command),
        };
        let is_sigterm = stop_signal.is_none_or(|signal| signal == SIGTERM);
        match program {
            shell if SHELLS.contains(&shell) => self.shell_sigterm_reaction(shell, arguments),
            "node" | "nodejs" if self.is_pid_1 && is_sigterm => SigtermReaction::Handler
                .assumed_with_reason("the program may have the usual handler; without one, Node.js ignores SIGTERM"),
            "sleep" | "tail" if self.is_pid_1 => SigtermReaction::Ignore
                .assumed_with_reason("the program has no handler, so as PID 1 it ignores SIGTERM"),
            "npm" | "npx" | "yarn" | "pnpm" => {
                SigtermReaction::Exit.assumed_with_reason("a package manager exits without waiting for its script")
            }
            "gunicorn" if is_sigterm => self.gunicorn_reaction(arguments),
            "uvicorn" if is_sigterm => GRACEFUL_SERVER,
            program => self.server_reaction(program, stop_signal),
        }
    }

    /// gunicorn's `sync` workers close every connection, and its `gthread` workers do so after SIGTERM in version 27.
    /// A configuration file may select others.
    fn gunicorn_reaction(self, arguments: &[&str]) -> AssumedSigtermReaction {
        let words = arguments.iter().copied().chain(self.gunicorn_options.split(' '));
        let words = words.flat_map(|word| word.split('=')).collect_vec();
        let value = |flags: &[&str]| words.windows(2).find(|pair| flags.contains(&pair[0])).map(|pair| pair[1]);
        let attached = || words.iter().find_map(|word| word.strip_prefix("-k"));
        let is_configured = words.iter().any(|word| word.starts_with("-c") || *word == "--config");
        let has_threads = value(&["--threads"]).and_then(|count| count.parse::<u32>().ok()) > Some(1);
        let threaded = SigtermReaction::LateDrain
            .assumed_with_reason("gunicorn 27's threaded workers answer with `Connection: close`");
        match value(&["-k", "--worker-class"]).or_else(attached) {
            Some("gthread") => threaded,
            Some("sync") | None if has_threads => threaded,
            None if is_configured => GRACEFUL_SERVER,
            Some("sync") | None => {
                SigtermReaction::Drain.assumed_with_reason("gunicorn's sync workers answer with `Connection: close`")
            }
            Some(_) => GRACEFUL_SERVER,
        }
    }

    /// Infers the SIGTERM reaction of a server that shuts down gracefully on only one signal, such as nginx.
    fn server_reaction(self, program: &str, stop_signal: Option<&str>) -> AssumedSigtermReaction {
        let find = |name: &str| recognized::called(name).find_map(|product| product.stop_signal.as_deref());
        let image_signal = find(image_name(self.container));
        let Some(graceful) = find(program).or(image_signal) else { return DEFAULT_SIGTERM_REACTION };
        match stop_signal.or(image_signal) {
            signal if signal.unwrap_or(SIGTERM) == graceful => SigtermReaction::CloseIdle
                .assumed_with_reason("this server finishes its requests on the container's stop signal"),
            Some(_) => SigtermReaction::Exit
                .assumed_with_reason("this server does not finish its requests on the container's stop signal"),
            None => SigtermReaction::Exit
                .assumed_with_reason("this server exits at once on SIGTERM, and the image's STOPSIGNAL is unknown"),
        }
    }

    /// Infers how a shell, or the program that replaces it, reacts to the stop signal.
    fn shell_sigterm_reaction(self, shell: &str, arguments: &[&str]) -> AssumedSigtermReaction {
        let takes_script = |flag: &&str| flag.starts_with('-') && !flag.starts_with("--") && flag.contains('c');
        let script = arguments.iter().skip_while(|word| !takes_script(word)).find(|word| !word.starts_with('-'));
        let Some(script) = script else { return DEFAULT_SIGTERM_REACTION };
        // Normalize the script so that it can be split into commands at semicolons. Remove the semicolon from nginx's
        // `daemon off;` argument, because it does not end a command.
        let script = script.replace("\\\n", " ").replace(">&", ">").replace("off;", "off");
        let is_conditional = exec_may_be_skipped(&script);
        let script = script.replace("&&", ";");
        let commands: Vec<Vec<&str>> = (script.lines().filter(|line| !line.trim_start().starts_with('#')))
            .flat_map(|line| line.split(';'))
            .map(|command| command.split_whitespace().map(|word| word.trim_matches(['"', '\''])).collect_vec())
            .filter(|words| !words.is_empty())
            .collect_vec();
        let Some(last) = last_to_run(&commands) else { return DEFAULT_SIGTERM_REACTION };
        // Guess from the image whether `sh` is dash, as in Debian. Unlike bash and BusyBox, dash does not `exec` a
        // script's last command.
        let image = self.container.text_at("image").unwrap_or_default();
        let is_dash = matches!(shell, "sh" | "dash") && !image.contains("alpine") && !image.contains("busybox");
        let is_simple = !last.iter().any(|word| word.contains(['|', '&']) || matches!(*word, "wait" | "done"));
        let mentions = |name: &str| commands.iter().flatten().any(|word| *word == name);
        // Detect a nested shell in the script's last command. It is not analyzed, which bounds the recursion.
        let has_nested_shell = last.iter().any(|word| SHELLS.contains(&path_base_name(word)));
        if mentions("trap") || has_nested_shell || is_conditional {
            DEFAULT_SIGTERM_REACTION
        } else if is_simple && (last[0] == "exec" || !is_dash) {
            self.infer_sigterm_reaction(last)
        } else if self.is_pid_1 && !mentions("exec") {
            SigtermReaction::Ignore
                .assumed_with_reason("a shell without `exec` stays PID 1 and does not pass the stop signal on")
        } else {
            DEFAULT_SIGTERM_REACTION
        }
    }
}

/// Whether a script runs `exec` only after `&&`, and has other commands to run if that condition fails.
fn exec_may_be_skipped(script: &str) -> bool {
    let lines = script.lines().map(str::trim).filter(|line| !line.starts_with('#')).collect_vec();
    let script = lines.join(";").replace("&&;", "&&");
    let mut lists = script.split(';').filter(|list| !list.trim().is_empty());
    let is_exec = |command: &str| command.split_whitespace().next() == Some("exec");
    lists.any(|list| list.split("&&").skip(1).any(is_exec)) && lists.next().is_some()
}

/// The last command of a script, or an earlier one that surely replaces the shell.
fn last_to_run<'c, 'w>(commands: &'c [Vec<&'w str>]) -> Option<&'c Vec<&'w str>> {
    let branches = |words: &&Vec<&str>| {
        words.iter().any(|word| ["if", "case", "while", "for", "||", "{", "[", "[[", "test"].contains(word))
    };
    let replaces_shell =
        |words: &&Vec<&str>| matches!(words[..], ["exec", program, ..] if !program.contains(['<', '>']));
    commands.iter().take_while(|words| !branches(words)).find(replaces_shell).or(commands.last())
}
