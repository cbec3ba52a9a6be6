//! Measures whole processes.
//!
//! The system reports one peak of memory for all children of a process. So the benchmark starts a copy of itself for
//! each command, which runs only that one.

use std::ffi::OsString;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use nix::sys::resource::{UsageWho, getrusage};
use nix::sys::time::TimeValLike;
use serde::{Deserialize, Serialize};
use tempfile::TempDir;

use crate::generator::{CLUSTER, SESSION, Shape};
use crate::rows::Job;

/// How often a command is checked for its end. It does not affect the CPU time.
const POLL_PERIOD: Duration = Duration::from_millis(10);
/// The unit of `ru_maxrss`. Source: getrusage(2).
const RSS_UNIT_BYTES: i64 = if cfg!(target_os = "macos") { 1 } else { 1024 };

#[derive(Clone, Copy, Deserialize, Serialize)]
pub struct Usage {
    pub seconds: f64,
    pub megabytes: Option<i64>,
    pub ending: Ending,
}

#[derive(Clone, Copy, PartialEq, Eq, Deserialize, Serialize)]
pub enum Ending {
    Expected,
    Exit(i32),
    Signal,
    Limit,
    /// The command that writes the input did not end as expected.
    NoInput,
}

/// Runs `program`, and returns what it used. This process must have had no other child.
#[expect(clippy::disallowed_methods, reason = "a benchmark reads the clock")]
pub fn measure(program: &OsString, arguments: &[OsString], limit: Duration) -> io::Result<Usage> {
    let mut command = Command::new(program);
    command.args(arguments).stdout(Stdio::null()).stderr(Stdio::null());
    let start = Instant::now();
    let mut child = command.spawn()?;
    let ending = loop {
        if let Some(status) = child.try_wait()? {
            break status.code().map_or(Ending::Signal, Ending::Exit);
        }
        if start.elapsed() > limit {
            child.kill()?;
            child.wait()?;
            break Ending::Limit;
        }
        std::thread::sleep(POLL_PERIOD);
    };
    let usage = getrusage(UsageWho::RUSAGE_CHILDREN)?;
    let cpu = usage.user_time() + usage.system_time();
    let seconds = cpu.num_microseconds() as f64 / 1e6;
    Ok(Usage { seconds, megabytes: Some(usage.max_rss() * RSS_UNIT_BYTES / 1_000_000), ending })
}

/// A generated cluster, and what one program has written for it.
pub struct Site {
    pub program: PathBuf,
    pub shape: Shape,
    limit_s: u64,
    directory: TempDir,
    /// The commands so far.
    endings: Vec<(Job, Ending)>,
}

impl Site {
    pub fn new(program: &Path, shape: Shape, limit_s: u64) -> io::Result<Site> {
        let directory = tempfile::tempdir()?;
        shape.write(directory.path())?;
        Ok(Site { program: program.to_owned(), shape, limit_s, directory, endings: Vec::new() })
    }

    pub fn time(&mut self, job: &Job) -> io::Result<Usage> {
        if let Some(input) = job.input
            && self.ending_of(input)? != Ending::Expected
        {
            return Ok(Usage { seconds: 0.0, megabytes: None, ending: Ending::NoInput });
        }
        let output = job.output.map(|folder| self.directory.path().join(folder));
        if let Some(folder) = output.filter(|folder| folder.exists()) {
            fs::remove_dir_all(folder)?;
        }
        let usage = self.time_program(&self.program, job.arguments, job.exits)?;
        self.endings.push((*job, usage.ending));
        Ok(usage)
    }

    fn ending_of(&mut self, job: &Job) -> io::Result<Ending> {
        match self.endings.iter().rfind(|(known, _)| known == job) {
            Some((_, ending)) => Ok(*ending),
            None => Ok(self.time(job)?.ending),
        }
    }

    pub fn time_library(&self) -> io::Result<Usage> {
        self.time_program(&std::env::current_exe()?, &format!("--search {CLUSTER}"), &[0])
    }

    fn time_program(&self, program: &Path, arguments: &str, exits: &[i32]) -> io::Result<Usage> {
        let mut command = Command::new(std::env::current_exe()?);
        command.arg(format!("--limit={}", self.limit_s)).arg("--measure").arg(program);
        for argument in arguments.split(' ') {
            let pattern = argument.split_once("/**/");
            let found = pattern.and_then(|(folder, name)| find(&self.directory.path().join(folder), name));
            command.arg(found.unwrap_or_else(|| argument.into()));
        }
        command.current_dir(&self.directory).env("RAYON_NUM_THREADS", "1");
        command.stdin(File::open(self.directory.path().join(SESSION))?);
        let mut usage: Usage = read_json(command)?;
        if exits.iter().any(|code| usage.ending == Ending::Exit(*code)) {
            usage.ending = Ending::Expected;
        }
        Ok(usage)
    }

    /// The wall-clock time from opening the cluster's files until the first verdict of the page in `build`.
    pub fn time_playground(&self, build: &Path) -> io::Result<Usage> {
        let mut command = Command::new("node");
        command.current_dir(env!("CARGO_MANIFEST_DIR")).arg("benches/playground.mjs");
        command.arg(self.directory.path().join(CLUSTER)).arg(self.limit_s.to_string());
        command.env("PLAYWRIGHT", build).env("PAGE", build.join("playground.html")).env("CHROMIUM", chromium()?);
        Ok(match read_json(command)? {
            Some(seconds) => Usage { seconds, megabytes: None, ending: Ending::Expected },
            None => Usage { seconds: self.limit_s as f64, megabytes: None, ending: Ending::Limit },
        })
    }
}

fn find(folder: &Path, name: &str) -> Option<PathBuf> {
    let file = folder.join(name);
    if file.is_file() {
        return Some(file);
    }
    fs::read_dir(folder).ok()?.flatten().find_map(|entry| find(&entry.path(), name))
}

fn read_json<T: serde::de::DeserializeOwned>(mut command: Command) -> io::Result<T> {
    let output = command.stderr(Stdio::inherit()).output()?;
    if !output.status.success() {
        return Err(io::Error::other(format!("{command:?} failed")));
    }
    Ok(serde_json::from_slice(&output.stdout)?)
}

fn chromium() -> io::Result<PathBuf> {
    let name = std::env::var_os("CHROMIUM").unwrap_or_else(|| "chromium".into());
    let folders = std::env::var_os("PATH").unwrap_or_default();
    let found = std::env::split_paths(&folders).map(|folder| folder.join(&name)).find(|path| path.is_file());
    found.ok_or_else(|| io::Error::other("chromium is not on PATH; install it, or set CHROMIUM"))
}
