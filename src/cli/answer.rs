//! A result is shown whether or not its files could be written: a full disk costs nobody the verdict.

use rollproof::report::json;
use rollproof::report::safe::escaped;
use serde::Serialize;

use super::args::{Args, Form};
use super::exit::Failure;
use super::terminal::Terminal;

/// Prints a result as JSON or as this page, and then fails if it was not kept. Programs read one document: the failure,
/// with the keys of the result beside its own.
pub(crate) fn show(
    (args, terminal): (&Args, &mut Terminal),
    found: &impl Serialize,
    page: impl FnOnce(&Terminal) -> String,
    mut kept: Result<(), Failure>,
) -> Result<(), Failure> {
    match (args.output, &mut kept) {
        (Form::Text, Ok(()) | Err(Failure::Output { .. })) => terminal.print_page(&page(terminal))?,
        (Form::Json, Ok(())) => terminal.print(&json::render(found))?,
        (Form::Json, Err(Failure::Output { result, .. })) => {
            *result = serde_json::from_str(&json::render(found)).unwrap_or_default();
        }
        (_, Err(_)) => {}
    }
    kept
}

/// Tells who is about to wait for a search that nothing of it will be kept.
pub(crate) fn warn(terminal: &Terminal, kept: Result<(), Failure>) {
    if let Err(Failure::Output { path, .. }) = kept {
        let path = path.to_string_lossy();
        terminal.note(&format!("warning: cannot write `{}`; the result will be printed but not saved", escaped(&path)));
    }
}
