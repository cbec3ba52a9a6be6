//! Progress on stderr for what lasts longer than a second.
//!
//! A single run has no known end, so it shows how far the cluster's own clock has come.

use std::cell::{OnceCell, RefCell};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use indicatif::{HumanDuration, ProgressBar, ProgressDrawTarget, ProgressStyle};
use rollproof::report::figures::clock;

use super::pace::Pace;

/// What is shorter than this needs no bar.
const PATIENCE: Duration = Duration::from_secs(1);
/// Drawings a second.
const RATE: u8 = 8;

/// Progress of many equal pieces of work, counted by any thread.
pub(crate) struct Counted {
    bar: ProgressBar,
}

impl Counted {
    /// Progress of `what`; never drawn unless `shown`.
    pub(crate) fn new(what: &'static str, shown: bool) -> Counted {
        let target = if shown { ProgressDrawTarget::stderr_with_hz(RATE) } else { ProgressDrawTarget::hidden() };
        let bar = ProgressBar::with_draw_target(None, target);
        if let Ok(style) = ProgressStyle::with_template("{msg} [{bar:40}] {pos} of {len} ({elapsed} elapsed)") {
            bar.set_style(style);
        }
        bar.set_message(what);
        Counted { bar }
    }

    /// So many of so many are done.
    pub(crate) fn set(&self, done: u64, of: u64) {
        self.bar.set_length(of);
        self.bar.set_position(done);
    }
}

impl Drop for Counted {
    fn drop(&mut self) {
        self.bar.finish_and_clear();
    }
}

/// Progress of work in stages that say what they are; told by any thread.
pub(crate) struct Told {
    /// Hidden until there is something to draw.
    bar: ProgressBar,
    shown: bool,
    course: Mutex<Course>,
}

/// Where the work is.
#[derive(Default)]
struct Course {
    /// The stage, and how it is drawn.
    stage: Option<(String, &'static str)>,
    /// When it began, and when it was last looked at, after the start of the work.
    begun: Duration,
    looked: Duration,
    pace: Pace,
    /// What is known already, whatever comes.
    known: Option<String>,
}

impl Told {
    /// Never drawn unless `shown`.
    pub(crate) fn new(shown: bool) -> Told {
        let bar = ProgressBar::with_draw_target(None, ProgressDrawTarget::hidden());
        Told { bar, shown, course: Mutex::default() }
    }

    /// So much of so much is done; 0: not known of how much.
    pub(crate) fn set(&self, what: &str, done: u64, of: u64) {
        let (mut course, passed) = (self.course(), self.bar.elapsed());
        let figures = match (done, of) {
            (0, 0) => "",
            (_, 0) => ": {human_pos}",
            _ => " [{bar:10}] {human_pos} of {human_len}",
        };
        let is_new = course.stage.as_ref().is_none_or(|(stage, drawn)| (stage.as_str(), *drawn) != (what, figures));
        if !is_new && passed < course.looked + Duration::from_secs(1) / u32::from(RATE) {
            return;
        }
        if is_new {
            // What remains of another stage says nothing of this one.
            (course.begun, course.pace) = (passed, Pace::default());
            course.stage = Some((what.to_owned(), figures));
            if let Ok(style) = ProgressStyle::with_template(&format!("{what}{figures} ({{elapsed}} elapsed{{msg}}")) {
                self.bar.set_style(style);
            }
        }
        course.looked = passed;
        let begun = course.begun;
        course.pace.add(passed.saturating_sub(begun), done);
        self.bar.update(|state| {
            state.set_len(of.max(done));
            state.set_pos(done);
        });
        // Only this draws, so that nobody sees figures of two moments.
        self.bar.set_message(course.says(of));
        if self.shown && self.bar.is_hidden() {
            self.bar.set_draw_target(ProgressDrawTarget::stderr_with_hz(RATE));
            // The clock goes on where a single run lasts long.
            self.bar.enable_steady_tick(PATIENCE);
        }
    }

    /// Says this from now on, unless something was said before.
    pub(crate) fn know(&self, what: impl FnOnce() -> String) {
        self.course().known.get_or_insert_with(what);
    }

    fn course(&self) -> MutexGuard<'_, Course> {
        self.course.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Course {
    /// What stands behind the time that has passed: how long the rest of the stage takes; on a line of its own, what is
    /// known.
    fn says(&self, of: u64) -> String {
        let left = self.pace.left(of).map(|left| format!(", ~{:#} left", HumanDuration(left)));
        let known = self.known.as_ref().map(|known| format!("\n  {known}"));
        format!("{}){}", left.unwrap_or_default(), known.unwrap_or_default())
    }
}

impl Drop for Told {
    fn drop(&mut self) {
        self.bar.finish_and_clear();
    }
}

/// Progress of one piece of work.
pub(crate) struct Progress {
    since: Instant,
    bar: OnceCell<ProgressBar>,
    what: RefCell<String>,
    shown: bool,
}

impl Progress {
    /// Progress of `what`; never drawn unless `shown`.
    #[expect(
        clippy::disallowed_methods,
        reason = "the progress display needs the wall clock; no simulation result depends on it"
    )]
    pub(crate) fn new(what: &'static str, shown: bool) -> Progress {
        Progress { since: Instant::now(), bar: OnceCell::new(), what: RefCell::new(what.to_owned()), shown }
    }

    /// Labels the following progress as one of several runs of a stage, of which `done` have finished.
    pub(crate) fn set_stage(&self, what: &str, done: u64, of: u64) {
        self.what.replace(format!("{what}, {} of {of}", done + 1));
    }

    /// The work has come to this simulated time, in seconds.
    pub(crate) fn set(&self, seconds: f64) {
        if !self.shown || self.since.elapsed() < PATIENCE {
            return;
        }
        self.bar.get_or_init(|| self.start()).set_message(format!(
            "{}: simulated time {}",
            self.what.borrow(),
            clock(seconds)
        ));
    }

    fn start(&self) -> ProgressBar {
        let bar = ProgressBar::with_draw_target(None, ProgressDrawTarget::stderr_with_hz(RATE));
        if let Ok(style) = ProgressStyle::with_template("{spinner} {msg} ({elapsed} elapsed)") {
            bar.set_style(style);
        }
        bar.with_elapsed(self.since.elapsed())
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        if let Some(bar) = self.bar.get() {
            bar.finish_and_clear();
        }
    }
}
