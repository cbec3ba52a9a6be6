//! The table of guesses: the values that rollproof must choose if the input does not give them.
//!
//! A row says where the value is, which other values are plausible, which findings rest on it, and how reports word
//! it. `search::sensitivity` tests the other values.

mod cluster;
mod containers;
mod deregistration;
pub(crate) mod edit;
pub(crate) mod estimates;
mod replication;
pub(crate) mod row;
pub(crate) mod subject;
mod tools;
mod traffic;
mod workloads;

use super::loading::load::Scenario;
use crate::base::{Collect, DynSort};
use row::{Assumed, Guess, Row};

/// The name of the file that states the real values. It is read automatically if it is among the input files.
pub const FACTS_FILE: &str = "rollproof-facts.toml";

/// The id that accepts every assumption. That of one topic is `assumed:TOPIC`.
pub(crate) const ALL_ASSUMED: &str = "assumed";

/// In the order of `[assumed]` and of reports.
const TABLE: [&[Row]; 6] =
    [cluster::ROWS, workloads::ROWS, containers::ROWS, traffic::ROWS, replication::ROWS, tools::ROWS];

pub(crate) fn all() -> impl Iterator<Item = &'static Row> {
    TABLE.into_iter().flatten()
}

/// The rows that `[assumed]` can list.
pub(crate) fn listed() -> impl Iterator<Item = &'static Row> {
    all().filter(|row| row.guess.is_listed())
}

/// The rows that have a phrase in `column`, sorted by the number beside that phrase.
pub(crate) fn ranked(column: fn(&Row) -> Option<(u8, &'static str)>) -> Vec<(&'static Row, &'static str)> {
    let mut rows = all().filter_map(|row| Some((row, column(row)?.1))).collect_vec();
    rows.dyn_sort_by_key(|(row, _)| column(row));
    rows
}

impl Guess {
    /// Whether `[assumed]` can list it.
    pub(crate) fn is_listed(self) -> bool {
        !self.row().about.is_empty()
    }

    pub(crate) fn row(self) -> &'static Row {
        all().find(|row| row.guess == self).expect("only the table defines guesses")
    }

    /// The id under which the guess is reported as a gap, such as `assumed:keep-alive`.
    pub(crate) fn gap_id(self) -> String {
        format!("{ALL_ASSUMED}:{}", self.id())
    }
}

impl Scenario {
    /// All that a verdict could rest on. The entries of one topic follow each other.
    pub(crate) fn guesses(&self) -> Vec<Assumed> {
        let listed = self.origin.assumed.iter().filter(|entry| (entry.topic.row().applies)(self));
        listed.cloned().chain(all().flat_map(|row| (row.unstated)(self))).collect_vec()
    }

    pub(crate) fn assumes(&self, guess: Guess) -> bool {
        self.origin.assumed.iter().any(|entry| entry.topic == guess)
    }

    /// The names of the workloads, client groups or node pools that have `guess`.
    pub(crate) fn subjects_of(&self, guess: Guess) -> impl Iterator<Item = &str> {
        let entries = self.origin.assumed.iter().filter(move |entry| entry.topic == guess);
        entries.flat_map(|entry| &entry.applies_to).map(String::as_str)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scenario::guesses::row::{Fact, Worse};

    #[test]
    fn each_guess_has_its_own_id_and_the_words_that_reports_need() {
        assert_eq!(all().map(|row| row.guess.id()).collect_set().len(), all().count());
        for row in listed() {
            assert!((1..=37).contains(&row.claim.len()) && !row.keys.is_empty(), "{:?}", row.guess);
        }
    }

    #[test]
    fn no_claim_is_negative_because_if_not_follows_it() {
        for row in all() {
            let claim = row.claim.to_lowercase();
            assert!(!claim.split(' ').any(|word| ["no", "not", "never", "without"].contains(&word)), "{claim}");
        }
    }

    #[test]
    fn each_guess_that_can_be_open_has_a_fact() {
        for row in all().filter(|row| row.better.is_some() || !matches!(row.worse, Worse::Already | Worse::Untested)) {
            assert!(row.fact != Fact::None && !row.claim.is_empty(), "{:?}", row.guess);
        }
    }

    #[test]
    fn each_guess_that_reports_name_has_a_question_and_help() {
        for row in all().filter(|row| !row.claim.is_empty()) {
            assert!(row.question.ends_with('?') && row.help.ends_with('.'), "{:?}", row.guess);
        }
    }
}
