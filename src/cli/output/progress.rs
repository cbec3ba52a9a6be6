//! Progress on stderr: a bar on a terminal, and otherwise a few lines for a log.

use std::fmt::Display;
use std::io::{self, Write};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use indicatif::{HumanDuration, ProgressBar, ProgressDrawTarget, ProgressStyle};

use super::eta::Eta;
use super::terminal::Terminal;
use crate::base::words::{clock, format_count};
use crate::config::escaped;

/// The age of a command before which it shows no bar and no early result. An estimate of a noticeable wait.
const DISPLAY_DELAY: Duration = Duration::from_secs(1);
/// The age of a command before which it logs no stage. Source: `docs/reference/commands.md`.
const LOG_DELAY: Duration = Duration::from_secs(10);
/// The longest silence in a log. Source: `docs/reference/commands.md`.
const LOG_INTERVAL: Duration = Duration::from_secs(60);
/// The time between two updates of the display. An estimate of what looks smooth.
const TICK: Duration = Duration::from_millis(125);
/// The start of each line in a log.
pub(crate) const LOG_PREFIX: &str = "progress: ";

/// Where progress is shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Medium {
    Bar,
    Log,
}

/// Shows what a command is doing, until it is dropped. Any thread can update it.
pub(crate) struct Progress {
    shared: Arc<Shared>,
    /// The thread that updates the display even if no work finishes, and the channel whose closing ends it.
    ticker: Option<(mpsc::Sender<()>, JoinHandle<()>)>,
}

struct Shared {
    /// When the command started.
    started_at: Instant,
    medium: Option<Medium>,
    status: Mutex<Status>,
}

impl Progress {
    /// `label` names the work until the first update.
    pub(crate) fn start(terminal: &Terminal, label: &str) -> Progress {
        let status = Mutex::new(Status { label: label.to_owned(), ..Status::default() });
        let medium = terminal.progress_medium();
        let shared = Arc::new(Shared { started_at: terminal.started_at(), medium, status });
        let ticker = medium.and_then(|medium| start_ticker(Arc::clone(&shared), medium));
        Progress { shared, ticker }
    }

    /// Reports that `done` of the `total` tasks of a stage are finished. `total` is 0 if it is unknown.
    pub(crate) fn set(&self, stage: &dyn Display, done: u64, total: u64) {
        let now = self.shared.started_at.elapsed();
        let mut status = self.shared.status();
        status.update(now, stage.to_string(), done, total);
        // A stage can be shorter than a tick.
        if self.shared.medium == Some(Medium::Log) {
            write_log(&status.due_lines(now));
        }
    }

    /// A single run has no known end, so it shows how far its simulation is.
    pub(crate) fn set_simulated_time(&self, seconds: f64) {
        self.shared.status().simulated_s = Some(seconds);
    }

    /// Shows an early result below the bar, or once in the log. It must be escaped and wrapped.
    pub(crate) fn show_result(&self, text: String) {
        let mut status = self.shared.status();
        status.is_result_logged &= status.result == text;
        status.result = text;
    }

    /// Like [`Progress::show_result`], unless one is shown already. A log has it only once it has stages.
    pub(crate) fn show_hint(&self, hint: impl FnOnce() -> String) {
        self.shared.status().hint.get_or_insert_with(hint);
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        if let Some((channel, thread)) = self.ticker.take() {
            drop(channel);
            let _ = thread.join();
        }
    }
}

impl Shared {
    fn status(&self) -> MutexGuard<'_, Status> {
        self.status.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// `None` if no thread can be started.
fn start_ticker(shared: Arc<Shared>, medium: Medium) -> Option<(mpsc::Sender<()>, JoinHandle<()>)> {
    let (channel, closing) = mpsc::channel();
    let tick = move || {
        let mut bar = None;
        while closing.recv_timeout(TICK) == Err(RecvTimeoutError::Timeout) {
            let now = shared.started_at.elapsed();
            match medium {
                Medium::Log => write_log(&shared.status().due_lines(now)),
                Medium::Bar if now >= DISPLAY_DELAY => draw(bar.get_or_insert_with(new_bar), &shared.status(), now),
                Medium::Bar => {}
            }
        }
        bar.iter().for_each(ProgressBar::finish_and_clear);
    };
    Some((channel, thread::Builder::new().spawn(tick).ok()?))
}

fn write_log(lines: &[String]) {
    for line in lines {
        let _ = writeln!(io::stderr().lock(), "{}", format!("{LOG_PREFIX}{line}").trim_end());
    }
}

fn new_bar() -> ProgressBar {
    ProgressBar::with_draw_target(None, ProgressDrawTarget::stderr())
}

fn draw(bar: &ProgressBar, status: &Status, now: Duration) {
    let template = if status.total > 0 { "[{bar:10}] {msg}" } else { "{msg}" };
    if let Ok(style) = ProgressStyle::with_template(template) {
        bar.set_style(style);
    }
    bar.update(|state| {
        state.set_len(status.total.max(status.done));
        state.set_pos(status.done);
    });
    bar.set_message(status.screen(now));
}

/// What the command is doing, and what the log has said of that. All times are ages of the command.
#[derive(Default)]
struct Status {
    label: String,
    done: u64,
    total: u64,
    simulated_s: Option<f64>,
    stage_start: Duration,
    eta: Eta,
    hint: Option<String>,
    is_hint_logged: bool,
    result: String,
    is_result_logged: bool,
    logged_labels: Vec<String>,
    logged_at: Duration,
}

impl Status {
    fn update(&mut self, now: Duration, label: String, done: u64, total: u64) {
        if label != self.label || total != self.total || done < self.done {
            self.stage_start = now;
            self.eta = Eta::default();
        }
        self.eta.record(now.saturating_sub(self.stage_start), done, total);
        self.label = label;
        self.done = done;
        self.total = total;
        self.simulated_s = None;
    }

    fn line(&self, now: Duration) -> String {
        let count = match (self.done, self.total, self.simulated_s) {
            (0, 0, None) => String::new(),
            (0, 0, Some(seconds)) => format!(": simulated time {}", clock(seconds)),
            (done, 0, _) => format!(": {}", format_count(done)),
            (done, total, _) => format!(": {} of {}", format_count(done), format_count(total.max(done))),
        };
        let left = self.eta.time_left(now.saturating_sub(self.stage_start));
        let time = match left {
            Some(left) => format!("~{:#} left", HumanDuration(left)),
            None => format!("{:#} elapsed", HumanDuration(now)),
        };
        format!("{}{count} ({time})", escaped(&self.label))
    }

    /// The text beside and below the bar.
    fn screen(&self, now: Duration) -> String {
        let line = self.line(now);
        match &self.hint {
            _ if !self.result.is_empty() => format!("{line}\n{}", self.result.trim_end()),
            Some(hint) => format!("{line}\n  {hint}"),
            None => line,
        }
    }

    /// The lines to add to a log. A stage that recurs has a line of its own only the first time.
    fn due_lines(&mut self, now: Duration) -> Vec<String> {
        let mut lines = Vec::new();
        if now >= DISPLAY_DELAY && !self.is_result_logged {
            lines.extend(self.result.lines().map(str::to_owned));
            self.is_result_logged = true;
        }
        let is_new = !self.logged_labels.contains(&self.label);
        if now >= LOG_DELAY && (is_new || now >= self.logged_at + LOG_INTERVAL) {
            lines.push(self.line(now));
            self.logged_labels.extend(is_new.then(|| self.label.clone()));
            self.logged_at = now;
        }
        if now >= LOG_DELAY && self.result.is_empty() {
            lines.extend(self.hint.clone().filter(|_| !self.is_hint_logged));
            self.is_hint_logged = self.hint.is_some();
        }
        lines
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The log of a command that lasts `seconds`, and reports what `report` returns for each second.
    fn log(seconds: u64, report: impl Fn(u64) -> Option<(&'static str, u64, u64)>) -> Vec<String> {
        let mut status = Status::default();
        let mut lines = Vec::new();
        for second in 0..seconds {
            let now = Duration::from_secs(second);
            if let Some((label, done, total)) = report(second) {
                status.update(now, label.to_owned(), done, total);
            }
            lines.extend(status.due_lines(now));
        }
        lines
    }

    #[test]
    fn a_command_that_ends_within_ten_seconds_logs_nothing() {
        assert_eq!(log(10, |second| Some((if second < 5 { "first" } else { "second" }, 0, 0))), [""; 0]);
    }

    #[test]
    fn a_silent_stage_is_logged_after_ten_seconds_and_then_once_a_minute() {
        let lines = log(180, |second| (second == 0).then_some(("simulating", 0, 0)));
        assert_eq!(lines, ["simulating (10s elapsed)", "simulating (70s elapsed)", "simulating (2m elapsed)"]);
    }

    #[test]
    fn each_later_stage_is_logged_when_it_starts() {
        let lines = log(30, |second| Some(if second < 20 { ("cases", second, 20) } else { ("fixes", 1, 0) }));
        assert_eq!(lines, ["cases: 10 of 20 (~10s left)", "fixes: 1 (20s elapsed)"]);
    }

    #[test]
    fn stages_that_alternate_are_logged_once_each() {
        let lines = log(70, |second| Some((if second % 2 == 0 { "even" } else { "odd" }, 0, 0)));
        assert_eq!(lines, ["even (10s elapsed)", "odd (11s elapsed)"]);
    }

    #[test]
    fn a_failure_in_the_middle_of_a_stage_is_logged_at_once() {
        let mut status = Status::default();
        status.due_lines(Duration::from_secs(10));
        status.hint = Some("already refuted".to_owned());
        let lines = [24, 25].map(|second| status.due_lines(Duration::from_secs(second)));
        assert_eq!(lines, [vec!["already refuted"], vec![]]);
    }

    #[test]
    fn an_early_result_is_logged_once_after_a_second_and_stays_below_the_bar() {
        let mut status = Status { label: "minimizing".to_owned(), result: "REFUTED\n".to_owned(), ..Status::default() };
        let lines = [0, 1, 2].map(|second| status.due_lines(Duration::from_secs(second)));
        assert_eq!(lines, [vec![], vec!["REFUTED"], vec![]]);
        assert_eq!(status.screen(Duration::from_secs(2)), "minimizing (2s elapsed)\nREFUTED");
    }
}
