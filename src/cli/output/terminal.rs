//! Terminal output: results go to stdout, and everything else to stderr. A closed pipe is not an error.

use std::io::{self, IsTerminal, Write};
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Instant;

use crate::base::text_width::columns;
use crate::report::layout::look::{DEFAULT_COLUMNS, Detail, SUMMARY_LINES, TerminalStyle};
use crate::report::layout::safe::wrap_verbatim;
use crate::scenario::loading::load::Scenario;
use anstream::{AutoStream, ColorChoice};

use super::progress::Medium;
use crate::cli::args::{Args, ColorMode};
use crate::cli::exit::{Failure, escaped_path};
use crate::cli::interrupt::Interrupt;

/// The most rows that notes can take from a short report, which needs the rest.
const MAX_NOTED_ROWS: usize = 18;

/// The process's stdout and stderr, its output settings and its Ctrl-C flag.
pub(crate) struct Terminal {
    stdout: PipeTolerantWriter<io::Stdout>,
    color: bool,
    quiet: bool,
    is_full: bool,
    /// The rows of the terminal that the notes have taken.
    noted_rows: AtomicUsize,
    interrupt: Interrupt,
    started_at: Instant,
}

impl Terminal {
    /// Sets up the standard streams and installs the Ctrl-C handler.
    #[expect(clippy::disallowed_methods, reason = "progress needs the wall clock; no result depends on it")]
    pub(crate) fn new(args: &Args) -> Terminal {
        let stdout = io::stdout();
        let color = match args.color {
            ColorMode::Always => true,
            ColorMode::Never => false,
            // `AutoStream::choice` reads NO_COLOR, CLICOLOR, CLICOLOR_FORCE and TERM, then checks whether stdout is a
            // terminal.
            ColorMode::Auto => AutoStream::choice(&stdout) != ColorChoice::Never,
        };
        let stdout = PipeTolerantWriter { out: stdout, closed: false };
        let noted_rows = AtomicUsize::new(0);
        Terminal {
            stdout,
            color,
            quiet: args.quiet,
            is_full: args.full,
            noted_rows,
            interrupt: Interrupt::install(),
            started_at: Instant::now(),
        }
    }

    pub(super) const fn started_at(&self) -> Instant {
        self.started_at
    }

    pub(crate) const fn ctrl_c_flag(&self) -> &Interrupt {
        &self.interrupt
    }

    pub(crate) const fn uses_color(&self) -> bool {
        self.color
    }

    /// How much of a report to print. A short one shares its lines with the notes so far.
    pub(crate) fn detail(&self) -> Detail {
        let noted = self.noted_rows.load(Ordering::Relaxed).min(MAX_NOTED_ROWS);
        if self.is_full { Detail::Full } else { Detail::Short(SUMMARY_LINES - noted) }
    }

    /// The rows that `text` takes if the terminal wraps its lines.
    pub(crate) fn rows(&self, text: &str) -> usize {
        let width = self.color_and_width().clamped_columns();
        text.lines().map(|line| columns(line).div_ceil(width).max(1)).sum()
    }

    /// `None` with `--quiet`, and in the playground, whose page shows the progress.
    pub(crate) fn progress_medium(&self) -> Option<Medium> {
        let medium = if io::stderr().is_terminal() { Medium::Bar } else { Medium::Log };
        (!self.quiet && cfg!(not(target_family = "wasm"))).then_some(medium)
    }

    /// The color and width for text output. The width is `DEFAULT_COLUMNS` if stdout is not a terminal.
    pub(crate) fn color_and_width(&self) -> TerminalStyle {
        let columns = if io::stdout().is_terminal() { terminal_width() } else { DEFAULT_COLUMNS };
        TerminalStyle { color: self.color, columns }
    }

    /// Prints a text report, or only its verdict with `--quiet`.
    pub(crate) fn print_report(&mut self, page: &str) -> Result<(), Failure> {
        self.print(if self.quiet { verdict_lines_of_report(page) } else { page })
    }

    /// Prints a line, wrapped to the terminal's width with indented continuation lines.
    pub(crate) fn print_line(&mut self, line: &str) -> Result<(), Failure> {
        let lines = wrap_verbatim(line, self.color_and_width().columns);
        self.print(&(lines.join("\n") + "\n"))
    }

    pub(crate) fn print(&mut self, text: &str) -> Result<(), Failure> {
        self.stdout.print(text).map_err(|error| Failure::from_output_write_error("<stdout>", &error))
    }

    /// Prints a line on stderr, ignoring write errors.
    pub(crate) fn print_stderr(&self, text: &str) {
        let _ = writeln!(io::stderr().lock(), "{text}");
    }

    /// Like [`Terminal::print_stderr`], but prints nothing with `--quiet`.
    pub(crate) fn print_note(&self, text: &str) {
        if !self.quiet {
            self.noted_rows.fetch_add(self.rows(text), Ordering::Relaxed);
            self.print_stderr(text);
        }
    }

    /// Like [`Terminal::print_note`], but wraps one line of prose.
    pub(crate) fn print_wrapped_note(&self, line: &str) {
        self.print_note(&wrap_verbatim(line, self.color_and_width().clamped_columns()).join("\n"));
    }

    pub(crate) fn print_warnings(&self, scenario: &Scenario) {
        if !scenario.warnings.is_empty() {
            self.print_note(&format!("{:#}", scenario.warnings));
        }
    }

    pub(crate) fn print_written_path(&self, path: &Path) {
        self.print_note(&format!("written: {}", escaped_path(path)));
    }
}

/// The verdict of a text report: its first line and any continuation lines, which are indented by four spaces.
fn verdict_lines_of_report(report_text: &str) -> &str {
    let lines = report_text.split_inclusive('\n').enumerate();
    let verdict_lines = lines.take_while(|(index, line)| *index == 0 || line.starts_with("    "));
    &report_text[..verdict_lines.map(|(_, line)| line.len()).sum()]
}

/// Measures the terminal's width by having clap wrap a help text, because the standard library cannot query it.
fn terminal_width() -> usize {
    // The first line has an even length and the others an odd one, so that one of them fills the width.
    let words = format!("a{}", "a ".repeat(500));
    let help =
        clap::Command::new("columns").max_term_width(0).about(words).help_template("{about}").render_help().to_string();
    help.lines().map(str::len).max().unwrap_or_default()
}

/// A writer that discards further output once its pipe is closed.
struct PipeTolerantWriter<W> {
    out: W,
    closed: bool,
}

impl<W: Write> PipeTolerantWriter<W> {
    fn print(&mut self, text: &str) -> io::Result<()> {
        if self.closed {
            return Ok(());
        }
        match self.out.write_all(text.as_bytes()).and_then(|()| self.out.flush()) {
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe => {
                self.closed = true;
                Ok(())
            }
            other => other,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A writer that accepts the given number of bytes, then fails with the given error kind.
    struct FailingWriter(usize, io::ErrorKind);

    impl Write for FailingWriter {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            let taken = bytes.len().min(self.0);
            self.0 -= taken;
            if taken == 0 { Err(self.1.into()) } else { Ok(taken) }
        }
        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn report_verdict_is_the_first_line_and_its_continuation_lines() {
        assert_eq!(
            verdict_lines_of_report("✗ REFUTED: it\n    is lost\n  plan: kops\n    more\n"),
            "✗ REFUTED: it\n    is lost\n"
        );
        assert_eq!(verdict_lines_of_report("✓ HOLDS\n\n    so\n"), "✓ HOLDS\n");
        assert_eq!(verdict_lines_of_report(""), "");
    }

    #[test]
    fn closed_pipe_is_ignored_but_full_disk_is_an_error() {
        let mut piped = PipeTolerantWriter { out: FailingWriter(3, io::ErrorKind::BrokenPipe), closed: false };
        assert!(piped.print("abcdef").is_ok() && piped.print("more").is_ok() && piped.closed);
        let mut full = PipeTolerantWriter { out: FailingWriter(3, io::ErrorKind::StorageFull), closed: false };
        assert!(full.print("abcdef").is_err());
    }
}
