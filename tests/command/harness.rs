//! Runs the `rollproof` binary in temporary directories, and inspects what it prints and writes.

use std::collections::BTreeMap;
use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};

use crate::common::{TestDir, files_under, program};

/// A command for the `rollproof` binary that ignores the `ROLLPROOF_*` and colour variables of the test environment.
pub fn rollproof(arguments: &[&str]) -> Command {
    let mut command = Command::new(program());
    for (name, _) in std::env::vars_os().filter(|(name, _)| name.as_encoded_bytes().starts_with(b"ROLLPROOF_")) {
        command.env_remove(name);
    }
    // Most of these processes are so short that zeroing huge pages would be a tenth of their time.
    command.env("MIMALLOC_ALLOW_THP", "0");
    command.env_remove("NO_COLOR").env_remove("CLICOLOR_FORCE").args(arguments);
    command
}

/// Runs `rollproof` with `working_dir` as its working directory.
pub fn run_in(working_dir: &Path, arguments: &[&str]) -> CommandOutput {
    output_of(rollproof(arguments).current_dir(working_dir))
}

/// Runs a command to completion with empty stdin.
pub fn output_of(command: &mut Command) -> CommandOutput {
    command.output().expect("the command starts").into()
}

/// Runs a command to completion with `input` on stdin.
pub fn output_with_stdin(command: &mut Command, input: impl AsRef<[u8]>) -> CommandOutput {
    let piped = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = piped.spawn().expect("the command starts");
    // Ignore a broken pipe: the command may exit before it has read all of its input.
    let _ = child.stdin.take().expect("stdin is piped").write_all(input.as_ref());
    child.wait_with_output().expect("the command exits").into()
}

/// What a finished process printed, and its exit code (`None` if a signal killed it).
#[derive(Debug, PartialEq)]
pub struct CommandOutput {
    pub code: Option<i32>,
    pub stdout: String,
    pub stderr: String,
}

impl From<Output> for CommandOutput {
    fn from(output: Output) -> CommandOutput {
        let text = |bytes| String::from_utf8(bytes).expect("the output is UTF-8");
        let stderr: String = text(output.stderr);
        // How much progress a command logs depends on the machine's load.
        let stderr = stderr.split_inclusive('\n').filter(|line| !line.starts_with("progress:")).collect();
        CommandOutput { code: output.status.code(), stdout: text(output.stdout), stderr }
    }
}

impl CommandOutput {
    /// Returns stdout followed by stderr.
    pub fn text(&self) -> String {
        format!("{}{}", self.stdout, self.stderr)
    }

    /// Parses stdout as JSON.
    #[track_caller]
    pub fn json(&self) -> serde_json::Value {
        serde_json::from_str(&self.stdout).unwrap_or_else(|error| panic!("{error}: {}", self.text()))
    }

    #[track_caller]
    pub fn assert_code(self, code: i32) -> CommandOutput {
        assert_eq!(self.code, Some(code), "{}", self.text());
        self
    }

    /// Asserts the exit code, and that stderr contains `message`.
    #[track_caller]
    pub fn assert_error(self, code: i32, message: &str) -> CommandOutput {
        self.assert_code(code).assert_stderr_has(message)
    }

    #[track_caller]
    pub fn assert_stdout_has(self, part: &str) -> CommandOutput {
        assert!(self.stdout.contains(part), "no {part:?} in stdout:\n{}", self.text());
        self
    }

    #[track_caller]
    pub fn assert_stderr_has(self, part: &str) -> CommandOutput {
        assert!(self.stderr.contains(part), "no {part:?} in stderr:\n{}", self.text());
        self
    }

    /// Asserts that stdout or stderr contains `part`.
    #[track_caller]
    pub fn assert_has(self, part: &str) -> CommandOutput {
        assert!(self.text().contains(part), "no {part:?} in:\n{}", self.text());
        self
    }

    /// Asserts that stdout or stderr contains `sentence`, wherever its lines are wrapped.
    #[track_caller]
    pub fn assert_says(self, sentence: &str) -> CommandOutput {
        let text = collapse_whitespace(&format!("{} {}", self.stdout, self.stderr));
        assert!(text.contains(sentence), "no {sentence:?} in:\n{}", self.text());
        self
    }
}

impl TestDir {
    /// Prepares `rollproof` to run in this directory. `command_line` is split at whitespace.
    pub fn command(&self, command_line: &str) -> Command {
        let mut command = rollproof(&[]);
        command.args(command_line.split_whitespace()).current_dir(self.path());
        command
    }

    /// Runs `rollproof` in this directory. `command_line` is split at whitespace.
    pub fn run(&self, command_line: &str) -> CommandOutput {
        output_of(&mut self.command(command_line))
    }

    pub fn run_with_stdin(&self, command_line: &str, input: impl AsRef<[u8]>) -> CommandOutput {
        output_with_stdin(&mut self.command(command_line), input)
    }

    /// Runs `rollproof` in this directory with arguments that may contain whitespace.
    pub fn run_args(&self, arguments: &[&str]) -> CommandOutput {
        run_in(self.path(), arguments)
    }
}

/// Replaces each run of whitespace, including line breaks, with one space.
pub fn collapse_whitespace(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// The arguments of the `reproduce:` command in a full report.
#[track_caller]
pub fn reproduce_arguments(report: &str) -> String {
    let (_, rest) = report.split_once("\nreproduce: rollproof ").expect("the report has a reproduce command");
    rest.replace("\\\n", "").lines().next().unwrap_or_default().to_owned()
}

/// Returns the alphabetically first subdirectory, such as the result of the only run under `output/SCENARIO`.
#[track_caller]
pub fn first_subdirectory(dir: &Path) -> PathBuf {
    let paths = fs::read_dir(dir).expect("the directory exists").flatten().map(|entry| entry.path());
    paths.filter(|path| path.is_dir()).min().expect("there is a subdirectory")
}

/// Returns the contents of all files under `dir`, by relative path.
pub fn read_tree(dir: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let read = |path: PathBuf| {
        let relative = path.strip_prefix(dir).expect("the file is under the directory").to_owned();
        (relative, fs::read(path).expect("the file can be read"))
    };
    files_under(dir).into_iter().map(read).collect()
}
