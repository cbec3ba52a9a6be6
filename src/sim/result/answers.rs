//! The lines of a facts file that close open assumptions. They are printed as comments, so that pasting them states
//! nothing.

use serde::Serialize;

use crate::base::{Collect, DynSort, VecSet};
use crate::config::printed::printed_key;

/// In a facts file, every workload. In `--set`, every table.
pub(crate) const ALL: &str = "*";
/// The longest line, so that it fits 80 columns below the indent of a report.
const COLUMNS: usize = 76;

/// One key of a facts file, with the values that a question offers for it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[cfg_attr(feature = "playground", derive(serde::Deserialize))]
#[non_exhaustive]
pub struct Answer {
    /// The path of the key's table, such as `workload` and `shop/web`.
    pub table: Vec<String>,
    /// The path of the key within that table.
    pub key: Vec<String>,
    /// Plausible values as TOML, the likely one first. The real value may be another.
    pub choices: Vec<String>,
    /// How to find the real value. May be empty.
    #[serde(skip)]
    pub(crate) help: &'static str,
}

/// What a report tells the user to do about the open assumptions.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Prompt {
    /// The sentence that leads to `lines`, or else to `command`.
    pub(crate) lead: String,
    /// What to add to the facts file, or to the command.
    pub(crate) lines: Vec<String>,
    /// The same for one subject of each question, and that without help. For a screen that lacks room.
    pub(crate) excerpts: [Vec<String>; 2],
    /// The words of the command to run. Empty if the same command will do.
    pub(crate) command: Vec<String>,
    /// The sentences that follow.
    pub(crate) remarks: Vec<String>,
}

impl Prompt {
    /// The words between `lines` and `command`.
    pub(crate) const THEN: &str = "Then run:";
}

pub(crate) fn dotted(path: &[String]) -> String {
    path.iter().map(|key| printed_key(key)).collect_vec().join(".")
}

/// Keeps the first answer for each key, in its order.
pub(crate) fn distinct<'a>(answers: impl Iterator<Item = &'a Answer>) -> Vec<&'a Answer> {
    let mut seen = VecSet::new();
    answers.filter(|answer| seen.insert((&answer.table, &answer.key))).collect_vec()
}

/// Collects the lines of answers, with the help of each question above its first key.
#[derive(Default)]
pub(crate) struct Listing {
    pub(crate) lines: Vec<String>,
    explained: VecSet<&'static str>,
    /// Whether each key gets only one line, and no help.
    is_terse: bool,
}

impl Listing {
    pub(crate) fn new(is_terse: bool) -> Listing {
        Listing { is_terse, ..Listing::default() }
    }

    pub(crate) fn explain(&mut self, help: &'static str) {
        if self.is_terse || help.is_empty() || !self.explained.insert(help) {
            return;
        }
        let mut line = String::from("#");
        for word in help.split(' ') {
            if line.len() + 1 + word.len() > COLUMNS {
                self.lines.push(std::mem::replace(&mut line, String::from("#")));
            }
            line.extend([" ", word]);
        }
        self.lines.push(line);
    }

    /// Adds one line with all choices or, if that is too long, one line for each.
    pub(crate) fn add_key(&mut self, answer: &Answer) {
        self.explain(answer.help);
        let assignment = |value: &String| format!("# {} = {value}", dotted(&answer.key));
        let Some((first, others)) = answer.choices.split_first() else { return };
        let line = format!("{}  # or {}", assignment(first), others.join(", "));
        match others.is_empty() || line.len() > COLUMNS {
            true => self.add_alternatives(answer.choices.iter().map(assignment)),
            false => self.lines.push(line),
        }
    }

    /// Adds lines of which the user needs only one.
    pub(crate) fn add_alternatives(&mut self, lines: impl Iterator<Item = String>) {
        let text = lines.collect_vec().join("  # or\n");
        let count = if self.is_terse { 1 } else { usize::MAX };
        self.lines.extend(text.lines().take(count).map(str::to_owned));
    }

    /// Adds the answers below the headers of their tables.
    pub(crate) fn add_tables<'a>(&mut self, answers: impl Iterator<Item = &'a Answer>) {
        let mut answers = distinct(answers);
        answers.dyn_sort_by_key(|answer| answer.table.clone());
        for table in answers.chunk_by(|one, next| one.table == next.table) {
            self.lines.push(format!("[{}]", dotted(&table[0].table)));
            table.iter().for_each(|answer| self.add_key(answer));
        }
    }
}

/// The text of a facts file that has only these answers. `None` if there are none.
pub(crate) fn to_toml(answers: &[Answer]) -> Option<String> {
    let mut listing = Listing::default();
    listing.add_tables(answers.iter());
    (!answers.is_empty()).then(|| listing.lines.join("\n"))
}
