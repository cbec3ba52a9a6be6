//! Shows long text in the user's pager.

use std::io::Write;
use std::process::{Command, Stdio};

/// The options of `less` unless `LESS` is set: quit if the text fits on one screen, show colors, and leave the text on
/// the screen.
const LESS_OPTIONS: &str = "FRX";

/// Shows `text` in `$PAGER`, or in `less` if that is unset, and waits until the pager exits. Returns false if the
/// caller must print the text, because `PAGER` is empty or the pager failed.
pub(crate) fn show(text: &str) -> bool {
    let pager = std::env::var("PAGER").unwrap_or_else(|_| "less".to_owned());
    let mut words = pager.split_whitespace();
    let Some(program) = words.next() else { return false };
    let mut command = Command::new(program);
    command.args(words).stdin(Stdio::piped());
    if std::env::var_os("LESS").is_none() {
        command.env("LESS", LESS_OPTIONS);
    }
    let Ok(mut child) = command.spawn() else { return false };
    // The write fails if the reader quits before the end of the text.
    let _ = child.stdin.take().map(|mut stdin| stdin.write_all(text.as_bytes()));
    child.wait().is_ok_and(|status| status.success())
}
