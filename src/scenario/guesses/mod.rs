//! The table of guesses: the values that rollproof must choose if the input does not give them.
//!
//! A row says where the value is, which other values are plausible, which findings rest on it, and how reports word
//! it. `prove::sensitivity` tests the other values.

mod cluster;
mod containers;
mod edit;
mod estimates;
mod replication;
mod row;
mod subject;
mod tools;
mod traffic;
mod workloads;

pub(crate) use edit::Edit;
pub(crate) use estimates::{End, Estimate, Scope};
pub(crate) use row::{Assumed, Clause, Guess, Harm, Row, Words, Worse};
pub(crate) use subject::{CONTROL_PLANE_KEY, STRATEGY_KEY, Subject};

use crate::base::{Collect, DynSort};

/// In the order of `[assumed]` and of reports.
const TABLE: [&[Row]; 6] =
    [cluster::ROWS, workloads::ROWS, containers::ROWS, traffic::ROWS, replication::ROWS, tools::ROWS];

pub(crate) fn all() -> impl Iterator<Item = &'static Row> {
    TABLE.into_iter().flatten()
}

/// The rows that `[assumed]` can list.
pub(crate) fn listed() -> impl Iterator<Item = &'static Row> {
    all().filter(|row| row.is_listed)
}

/// The rows that have a phrase in `column`, in the order of those phrases.
pub(crate) fn ranked(column: fn(&Row) -> Option<(u8, &'static str)>) -> Vec<(&'static Row, &'static str)> {
    let mut rows = all().filter_map(|row| Some((row, column(row)?.1))).collect_vec();
    rows.dyn_sort_by_key(|(row, _)| column(row));
    rows
}

impl Guess {
    pub(crate) fn row(self) -> &'static Row {
        all().find(|row| row.guess == self).expect("only the table defines guesses")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_guess_has_its_own_id_and_the_words_that_reports_need() {
        assert_eq!(all().map(|row| row.guess.id()).collect_set().len(), all().count());
        for row in all().filter(|row| row.is_listed || !row.keys.is_empty()) {
            assert!(!row.claim.is_empty() && !row.keys.is_empty(), "{:?}", row.guess);
            assert!(!row.is_listed || !row.about.is_empty() && row.claim.len() <= 37, "{:?}", row.guess);
        }
    }
}
