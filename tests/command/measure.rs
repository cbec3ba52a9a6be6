//! Tests `rollproof measure` on real processes. Times are only compared with bounds that a slow machine cannot break.

#![cfg(unix)]

pub mod server;

use std::fs;
use std::net::{TcpListener, TcpStream};
use std::os::unix::fs::{PermissionsExt, symlink};
use std::process::{Command, Stdio};
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::{Value, json};

use crate::common::TestDir;
use crate::harness::{CommandOutput, output_of};
use server::{PHASE, free_port};

/// A stub of `docker` whose container, like a real one, does not end with the `docker run` process.
const DOCKER_STUB: &str = r#"#!/bin/sh
echo "$1 $2" >> docker.log
for last; do :; done
case $1 in
run) id_file=$3; shift 4; "$@" & echo $! > "$id_file"; wait $! ;;
inspect) echo SIGQUIT ;;
kill) kill -s "${3#SIG}" "$last" ;;
esac
"#;

const DEPLOYMENT: &str = "
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec: {containers: [{name: web, image: web}]}
";

/// A directory with the executable `server`, and a port for it.
struct Bench {
    dir: TestDir,
    port: u16,
}

impl Bench {
    fn new() -> Bench {
        let dir = TestDir::new();
        server::install(&dir, "server");
        Bench { dir, port: free_port() }
    }

    /// `rollproof measure OPTIONS -- COMMAND`, with `SERVER` in `command` standing for the server on its port.
    fn command(&self, options: &str, command: &[&str]) -> Command {
        let server = format!("./server --port {}", self.port);
        let mut measure = self.dir.command(&format!("measure --port {} {options} --", self.port));
        match command {
            [line] => measure.args(line.replace("SERVER", &server).split(' ')),
            words => measure.args(words.iter().map(|word| word.replace("SERVER", &server))),
        };
        measure
    }

    /// Runs the measurement, and checks that it leaves the port closed and that its text fits the terminal.
    fn measure(&self, options: &str, command: &[&str]) -> CommandOutput {
        let output = output_of(&mut self.command(options, command));
        assert!(!self.is_listening(), "{}", output.text());
        assert!(options.contains("json") || output.stdout.lines().all(|line| line.len() <= 80), "{}", output.stdout);
        output
    }

    fn json(&self, options: &str, command: &str) -> Value {
        self.measure(&format!("-o json {options}"), &[command]).assert_code(0).json()
    }

    fn is_listening(&self) -> bool {
        TcpStream::connect(("127.0.0.1", self.port)).is_ok()
    }

    /// Whether the process whose id is in the file `pid` still exists.
    fn has_process(&self) -> bool {
        kill(Pid::from_raw(self.dir.read("pid").trim().parse().unwrap()), None).is_ok()
    }
}

/// The behaviour, and what became of the request in flight and of the keep-alive connections.
fn findings(result: &Value) -> [&str; 3] {
    [&result["facts"]["on_sigterm"], &result["observed"]["in_flight"], &result["observed"]["keep_alive"]]
        .map(|value| value.as_str().unwrap())
}

#[test]
fn a_server_without_a_handler_exits_and_the_note_says_that_pid_1_would_not() {
    let result = Bench::new().json("", "SERVER exit");
    assert_eq!(findings(&result), ["exit", "cut-off", "closed"], "{result}");
    assert!(result["notes"][0].as_str().unwrap().contains("PID 1"), "{result}");
}

#[test]
fn the_printed_text_is_a_facts_file_and_the_signal_can_be_chosen() {
    let printed = Bench::new().measure("--signal quit --workload shop/web", &["SERVER close-idle quit"]);
    let printed = printed.assert_code(0).assert_stdout_has("finishes its requests on SIGQUIT").stdout;
    assert!(printed.contains("\non_sigterm = \"close-idle\"\n"), "{printed}");
    assert!(rollproof::internals::InputFiles::default().with_facts("printed", &printed).is_ok(), "{printed}");
}

#[test]
fn only_the_first_process_gets_the_signal_and_its_exit_ends_the_others() {
    let output = Bench::new().measure("", &["sh", "-c", "SERVER; true"]);
    output.assert_code(0).assert_stdout_has("on_sigterm = \"exit\"");
}

#[test]
fn a_server_that_never_listens_or_exits_early_exits_3_and_writes_no_facts() {
    let bench = Bench::new();
    let options = "--workload shop/web --facts facts.toml";
    let silent = bench.measure(&format!("{options} --start-timeout 1s -o json"), &["sleep 600"]).assert_code(3).json();
    assert_eq!((&silent["outcome"], &silent["facts"]), (&json!("never-listened"), &Value::Null));
    let failed = bench.measure(options, &["sh", "-c", "echo no database >&2; exit 7"]).assert_code(3);
    failed.assert_stdout_has("exited with code 7 before the stop signal").assert_stdout_has("server: no database");
    assert!(!bench.dir.join("facts.toml").exists());
}

#[test]
fn mistakes_exit_2_before_anything_is_started() {
    let bench = Bench::new();
    bench.dir.write("bad.toml", "[workload.\"shop/web\"]\nrsp = 1\n");
    for (options, message) in [
        ("--signal TREM", "unknown signal `TREM`"),
        ("--grace 1s", "at least 3s"),
        ("--path items", "such as /api/items"),
        ("--workload web", "NAMESPACE/NAME"),
        ("--facts facts.toml", "--workload"),
        ("--workload shop/web --facts bad.toml", "bad.toml:2"),
        ("--workload shop/web --facts missing/facts.toml", "directory does not exist"),
    ] {
        bench.measure(options, &["touch started"]).assert_error(2, message);
    }
    bench.measure("", &["./missing"]).assert_error(2, "cannot start `./missing`");
    bench.measure("", &["./docker compose up"]).assert_error(2, "use `docker run`");
    let _listener = TcpListener::bind(("127.0.0.1", bench.port)).unwrap();
    output_of(&mut bench.command("", &["touch started"])).assert_error(2, "is already open");
    assert!(!bench.dir.join("started").exists());
}

#[test]
fn an_interrupt_leaves_no_process_behind() {
    for signals in [&[Signal::SIGINT][..], &[Signal::SIGINT; 20], &[Signal::SIGTERM], &[Signal::SIGHUP]] {
        let bench = Bench::new();
        let mut command = bench.command("--grace 10m", &["sh", "-c", "sleep 600 & echo $! > pid; exec SERVER ignore"]);
        let mut child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        while !bench.is_listening() && child.try_wait().unwrap().is_none() {
            std::thread::sleep(Duration::from_millis(10));
        }
        signals.iter().for_each(|signal| kill(Pid::from_raw(child.id().cast_signed()), *signal).unwrap());
        CommandOutput::from(child.wait_with_output().unwrap()).assert_error(130, "the server was killed");
        assert!(!bench.is_listening() && !bench.has_process(), "{signals:?}");
    }
}

#[test]
fn a_container_gets_its_stop_signal_through_the_engine_and_is_removed() {
    let bench = Bench::new();
    fs::set_permissions(bench.dir.write("docker", DOCKER_STUB), fs::Permissions::from_mode(0o755)).unwrap();
    let result = bench.json("", "./docker run image SERVER close-idle quit");
    assert_eq!((findings(&result)[0], &result["observed"]["signal"]), ("close-idle", &json!("SIGQUIT")), "{result}");
    assert_eq!(bench.dir.read("docker.log"), "run --cidfile\ninspect --format\nkill --signal\nrm --force\n");
}

#[test]
#[cfg(target_os = "linux")]
fn a_daemon_that_left_the_process_group_is_killed() {
    let bench = Bench::new();
    let daemon = "setsid sh -c 'echo $$ > pid; exec sleep 600' & until [ -s pid ]; do sleep 0.1; done";
    bench.measure("", &["sh", "-c", daemon]).assert_code(3).assert_says("must stay in the foreground");
    assert!(!bench.has_process());
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn start_up_lasts_until_the_server_answers_without_an_error() {
        let result = Bench::new().json("", "SERVER exit warm-up");
        assert!(result["observed"]["start_up_seconds"].as_f64().unwrap() >= PHASE.as_secs_f64(), "{result}");
    }

    #[test]
    fn a_server_that_closes_idle_connections_after_a_delay_has_a_lameduck_period() {
        let bench = Bench::new();
        let result = bench.json("--workload default/web --facts facts.toml", "SERVER close-idle lameduck");
        assert_eq!(findings(&result), ["close-idle", "answered", "closed"], "{result}");
        bench.dir.write("web.yaml", DEPLOYMENT);
        let imported = bench.dir.run("import web.yaml --facts facts.toml").assert_code(0);
        imported.assert_stdout_has(&format!("lameduck = {}  # read facts.toml:4", result["facts"]["lameduck"]));
    }

    #[test]
    fn a_server_that_ignores_the_signal_is_killed_after_the_grace_period() {
        let result = Bench::new().json("--grace 3s", "SERVER ignore");
        assert_eq!((findings(&result)[0], &result["observed"]["killed"]), ("ignore", &json!(true)), "{result}");
        assert!(result["observed"]["ends_after_seconds"].as_f64().unwrap() >= 3.0, "{result}");
    }

    #[test]
    fn a_server_that_answers_before_the_body_counts_as_graceful_only_with_a_slow_path() {
        let result = Bench::new().json("", "SERVER close-idle hasty");
        assert_eq!(findings(&result), ["exit", "unknown", "closed"], "{result}");
        assert!(result["notes"][0].as_str().unwrap().contains("--slow-path"), "{result}");
        let result = Bench::new().json("--slow-path /slow", "SERVER close-idle hasty");
        assert_eq!(findings(&result), ["close-idle", "answered", "closed"], "{result}");
    }

    #[test]
    fn facts_are_merged_into_a_file_that_keeps_its_comments_link_and_permissions() {
        let bench = Bench::new();
        let before = "# Ours\r\n[workload.\"shop/web\"]\r\n# Guessed\r\non_sigterm = \"exit\"  # check\r\nrps = 5\r\n";
        let file = bench.dir.write("real.toml", before);
        fs::set_permissions(&file, fs::Permissions::from_mode(0o640)).unwrap();
        symlink("real.toml", bench.dir.join("facts.toml")).unwrap();
        let result = bench.json("--workload shop/web --facts facts.toml", "SERVER");
        assert_eq!(findings(&result), ["drain", "answered", "announced"], "{result}");
        let expected = format!("{}start_up = {}\r\n", before.replace("exit", "drain"), result["facts"]["start_up"]);
        assert!(bench.dir.read("real.toml").starts_with(&expected), "{}", bench.dir.read("real.toml"));
        assert_eq!(fs::metadata(file).unwrap().permissions().mode() & 0o777, 0o640);
    }

    #[test]
    #[cfg(target_os = "linux")]
    fn under_unshare_the_signal_goes_to_pid_1() {
        const UNSHARE: &str = "unshare --map-root-user --pid --fork";
        if !Command::new("sh").args(["-c", &format!("{UNSHARE} true")]).output().unwrap().status.success() {
            eprintln!("skipped: this user may not create PID namespaces");
            return;
        }
        for (handler, behaviour) in [("close-idle", "close-idle"), ("exit", "ignore")] {
            let result = Bench::new().json("--grace 5s", &format!("{UNSHARE} SERVER {handler}"));
            assert_eq!(
                (findings(&result)[0], &result["observed"]["recipient"]),
                (behaviour, &json!("init")),
                "{result}"
            );
        }
    }
}
