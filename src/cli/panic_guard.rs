//! Converts a panic into exit code 70, with the seed that reproduces it.

use std::cell::RefCell;
use std::panic::{AssertUnwindSafe, catch_unwind, set_hook, take_hook};

use super::exit::{Exit, Failure};

thread_local! {
    static LAST_PANIC_MESSAGE: RefCell<Option<String>> = const { RefCell::new(None) };
}

/// Calls `work`, and converts a panic into an internal error with the panic's location and the seed.
pub(crate) fn catch_panic(seed: Option<u64>, work: impl FnOnce() -> Result<Exit, Failure>) -> Result<Exit, Failure> {
    if cfg!(panic = "abort") {
        // Nothing can be caught, so let the default hook print the message.
        return work();
    }
    let before = take_hook();
    set_hook(Box::new(|panic| LAST_PANIC_MESSAGE.with_borrow_mut(|last| *last = Some(panic.to_string()))));
    let ended = catch_unwind(AssertUnwindSafe(work));
    set_hook(before);
    ended.unwrap_or_else(|_| {
        let message = LAST_PANIC_MESSAGE.take().unwrap_or_else(|| "a worker thread panicked".to_owned());
        Err(Failure::Internal { message, seed })
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_panic_becomes_an_internal_error_with_its_seed() {
        let failure = catch_panic(Some(7), || panic!("two leaders in term 3")).expect_err("the panic is caught");
        let text = failure.to_string();
        assert_eq!(failure.exit_code(), Exit::Internal);
        assert!(
            text.contains("two leaders in term 3") && text.contains("panic_guard.rs") && text.contains("seed 7"),
            "{text}"
        );
        assert_eq!(catch_panic(None, || Ok(Exit::CheckFailed)), Ok(Exit::CheckFailed));
    }
}
