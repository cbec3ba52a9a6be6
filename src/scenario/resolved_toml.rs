//! Builds the resolved scenario: TOML with every default filled in. It is written during parsing, so it shows exactly
//! the values that were read.

use std::fmt::Write;

use crate::config::Item;
use crate::config::printed::printed_value;

/// A buffer for the TOML text of the resolved scenario.
#[derive(Clone, Debug, Default)]
pub(super) struct ResolvedToml {
    text: String,
}

impl ResolvedToml {
    /// Starts a table with a header such as `[cluster.etcd]` or `[[node_pool]]`.
    pub(super) fn header(&mut self, header: &str) {
        if !self.text.is_empty() {
            self.text.push('\n');
        }
        self.line(header);
    }

    pub(super) fn line(&mut self, line: &str) {
        let _ = writeln!(self.text, "{line}");
    }

    /// Appends `key = value` if the scenario sets the key.
    pub(super) fn line_if_set(&mut self, key: &str, item: &Item<'_>) {
        if let Some(value) = item.value() {
            self.line(&format!("{key} = {}", printed_value(value)));
        }
    }

    pub(super) fn lines(&mut self, lines: &[String]) {
        for line in lines {
            self.line(line);
        }
    }

    /// Appends a table header and its lines.
    pub(super) fn table(&mut self, header: &str, lines: &[String]) {
        self.header(header);
        self.lines(lines);
    }

    pub(super) fn text(&self) -> &str {
        &self.text
    }
}
