//! SIGINT (Ctrl-C) handling: the first signal requests a clean stop, and the second exits immediately. During a search,
//! SIGTERM requests such a stop too.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use super::exit::Exit;

/// A signal this soon after the first is the same request: `timeout` signals both its child and its process group.
/// An estimate, shorter than the time between two key presses.
const REPEAT_WINDOW: Duration = Duration::from_millis(100);

/// A flag that is set when the user presses Ctrl-C. Clones share the flag.
#[derive(Clone, Debug, Default)]
pub(crate) struct Interrupt {
    is_set: Arc<AtomicBool>,
    /// Whether the command has processes to stop, so that even a second Ctrl-C must not exit.
    must_clean_up: Arc<AtomicBool>,
    is_ignored: Arc<AtomicBool>,
}

impl Interrupt {
    /// Installs the handler for SIGINT, or Ctrl-C on Windows. If that fails, the signal ends the process as usual.
    #[expect(clippy::disallowed_methods, reason = "signals arrive in wall-clock time")]
    pub(crate) fn install() -> Interrupt {
        let interrupt = Interrupt::default();
        let Interrupt { is_set, must_clean_up, .. } = interrupt.clone();
        let mut first_signal = None;
        let handler = move || {
            is_set.store(true, Ordering::Relaxed);
            let is_second = first_signal.get_or_insert_with(Instant::now).elapsed() > REPEAT_WINDOW;
            if is_second && !must_clean_up.load(Ordering::Relaxed) {
                std::process::exit(Exit::Interrupted as i32);
            }
        };
        // Ignore the error, because the command also works without a Ctrl-C handler.
        let _ = ctrlc::set_handler(handler);
        interrupt
    }

    /// Makes SIGTERM set the flag. CI systems send it to a job that is cancelled or out of time.
    #[cfg(unix)]
    pub(crate) fn catch_sigterm(&self) {
        use signal_hook::consts::SIGTERM;
        // Without the handler, the signal ends the process as usual.
        let _ = signal_hook::flag::register(SIGTERM, Arc::clone(&self.is_set));
    }

    /// Makes SIGTERM, SIGHUP, SIGQUIT and a second Ctrl-C only set the flag, for a command that starts processes.
    #[cfg(unix)]
    pub(crate) fn catch_termination(&self) -> std::io::Result<()> {
        use signal_hook::consts::{SIGHUP, SIGQUIT, SIGTERM};
        self.must_clean_up.store(true, Ordering::Relaxed);
        let catch = |signal| signal_hook::flag::register(signal, Arc::clone(&self.is_set)).map(drop);
        [SIGTERM, SIGHUP, SIGQUIT].into_iter().try_for_each(catch)
    }

    /// Lets a command whose search is complete save and print its result. A pass then never has the exit code 130.
    pub(crate) fn ignore_from_now(&self) {
        self.is_ignored.store(true, Ordering::Relaxed);
    }

    pub(crate) fn is_set(&self) -> bool {
        self.is_set.load(Ordering::Relaxed) && !self.is_ignored.load(Ordering::Relaxed)
    }

    /// The underlying flag, for simulation code to poll.
    pub(crate) fn flag(&self) -> &AtomicBool {
        &self.is_set
    }
}
