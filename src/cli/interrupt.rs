//! SIGINT (Ctrl-C) handling: the first signal requests a clean stop, and the second exits immediately.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use super::exit::Exit;

/// A flag that is set when the user presses Ctrl-C. Clones share the flag.
#[derive(Clone, Debug, Default)]
pub(crate) struct Interrupt(Arc<AtomicBool>);

impl Interrupt {
    /// Installs the handler for SIGINT, or Ctrl-C on Windows. If that fails, the signal ends the process as usual.
    pub(crate) fn install() -> Interrupt {
        let interrupt = Interrupt::default();
        let is_interrupted = Arc::clone(&interrupt.0);
        let handler = move || {
            if is_interrupted.swap(true, Ordering::Relaxed) {
                std::process::exit(Exit::Interrupted as i32);
            }
        };
        // Ignore the error, because the command also works without a Ctrl-C handler.
        let _ = ctrlc::set_handler(handler);
        interrupt
    }

    pub(crate) fn is_set(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }

    /// The underlying flag, for simulation code to poll.
    pub(crate) fn flag(&self) -> &AtomicBool {
        &self.0
    }
}
