//! Builds a text report with a maximum line width and optional colour.
//!
//! Long lines are wrapped, never truncated, because the end of a verdict matters as much as its start.

use anstyle::{AnsiColor, Style as Ink};

use super::command::shell_quoted_lines;
use super::look::TerminalStyle;
use crate::report::safe::{columns, escaped, wrap_verbatim, wrapped};
use crate::sim::outcome::Verdict;

/// The purpose of a text colour. Colour only reinforces what the text already says.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ColorRole {
    Success,
    Failure,
    Warning,
    Heading,
    Dim,
}

impl ColorRole {
    fn ansi_style(self) -> Ink {
        match self {
            ColorRole::Success => AnsiColor::Green.on_default().bold(),
            ColorRole::Failure => AnsiColor::Red.on_default().bold(),
            ColorRole::Warning => AnsiColor::Yellow.on_default().bold(),
            ColorRole::Heading => Ink::new().bold(),
            ColorRole::Dim => Ink::new().dimmed(),
        }
    }
}

pub(crate) const fn verdict_tone_and_label(verdict: Verdict) -> (ColorRole, &'static str) {
    match verdict {
        Verdict::Holds => (ColorRole::Success, "✓ HOLDS"),
        Verdict::Refuted => (ColorRole::Failure, "✗ REFUTED"),
        Verdict::Undecided => (ColorRole::Warning, "? UNDECIDED"),
    }
}

/// A text report under construction.
#[derive(Debug)]
pub(crate) struct Page {
    text: String,
    color: bool,
    columns: usize,
}

impl Page {
    /// Creates an empty page for a terminal with these settings.
    pub(crate) fn new(style: impl Into<TerminalStyle>) -> Page {
        let style = style.into();
        Page::with_width(style.clamped_columns(), style.color)
    }

    /// Creates an empty page that is exactly `columns` wide.
    pub(crate) const fn with_width(columns: usize, color: bool) -> Page {
        Page { text: String::new(), color, columns }
    }

    pub(crate) const fn columns(&self) -> usize {
        self.columns
    }

    /// Appends an empty line and a heading, with `summary` on the heading's line.
    pub(crate) fn heading(&mut self, title: &str, summary: &str) {
        self.text.push('\n');
        let gap = if summary.is_empty() { "" } else { "  " };
        self.styled_line(ColorRole::Heading, title, &format!("{gap}{summary}"));
    }

    /// Appends a line, escaping control characters and wrapping it if necessary.
    pub(crate) fn line(&mut self, line: &str) {
        self.push_trimmed_lines(wrap_verbatim(line, self.columns));
    }

    fn push_trimmed_lines(&mut self, lines: impl IntoIterator<Item = String>) {
        for line in lines {
            self.text.push_str(line.trim_end());
            self.text.push('\n');
        }
    }

    /// Appends a line that consists of `head` in the colour of `tone`, followed by `rest` without colour.
    pub(crate) fn styled_line(&mut self, tone: ColorRole, head: &str, rest: &str) {
        let mut parts = wrap_verbatim(&format!("{head}{rest}"), self.columns).into_iter();
        let first = parts.next().unwrap_or_default();
        let end = escaped(head).len().min(first.len());
        let (head, rest) = first.split_at(if first.is_char_boundary(end) { end } else { first.len() });
        let color = tone.ansi_style();
        let start = self.text.len();
        if self.color {
            self.text.push_str(&format!("{color}{head}{color:#}{rest}"));
        } else {
            self.text.push_str(&first);
        }
        self.text.truncate(start + self.text[start..].trim_end_matches(' ').len());
        self.text.push('\n');
        self.push_trimmed_lines(parts);
    }

    /// Appends word-wrapped text. The first line starts with `first_line_prefix`, and the others are indented by its
    /// width.
    pub(crate) fn paragraph(&mut self, first_line_prefix: &str, text: &str) {
        let margin = columns(first_line_prefix);
        for (index, line) in wrapped(text, self.columns.saturating_sub(margin)).iter().enumerate() {
            let before = if index == 0 { first_line_prefix.to_owned() } else { " ".repeat(margin) };
            self.line(&format!("{before}{line}"));
        }
    }

    /// Like [`Page::paragraph`], with `first_line_prefix` coloured.
    pub(crate) fn styled_paragraph(&mut self, tone: ColorRole, first_line_prefix: &str, text: &str) {
        let margin = columns(first_line_prefix);
        let mut lines = wrapped(text, self.columns.saturating_sub(margin)).into_iter();
        self.styled_line(tone, first_line_prefix, &lines.next().unwrap_or_default());
        lines.for_each(|line| self.line(&format!("{}{line}", " ".repeat(margin))));
    }

    /// Appends a note such as `and 12 more nodes` to a shortened list, unless `omitted` is zero.
    pub(crate) fn append_omitted_count(&mut self, indent: &str, omitted: usize, noun: &str) {
        if omitted > 0 {
            self.styled_line(ColorRole::Dim, &format!("{indent}and {omitted} more{noun}"), "");
        }
    }

    /// Appends lines unchanged. The caller must have escaped and wrapped them.
    pub(crate) fn verbatim(&mut self, lines: &[String]) {
        for line in lines {
            self.text.push_str(line);
            self.text.push('\n');
        }
    }

    /// Appends an empty line and the command that reproduces the report, unless `words` is empty.
    pub(crate) fn reproduce_command(&mut self, label: &str, words: &[String]) {
        if !words.is_empty() {
            self.blank_line();
            self.verbatim(&shell_quoted_lines(label, words));
        }
    }

    pub(crate) fn blank_line(&mut self) {
        self.text.push('\n');
    }

    pub(crate) fn finish(self) -> String {
        self.text
    }
}
