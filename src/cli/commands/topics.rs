//! The entries of assumptions for `list` and `show`.

use super::labelled::labelled;
use crate::base::Collect;
use crate::scenario::guesses;
use crate::scenario::guesses::row::{Clause, Fact, Row, Worse};
use crate::scenario::guesses::subject::Subject;

/// The guesses that reports name.
pub(super) fn all() -> impl Iterator<Item = &'static Row> {
    guesses::all().filter(|row| !row.question.is_empty())
}

/// The topic with this name, with this id as a gap, or that this key answers.
pub(super) fn find(name: &str) -> Option<&'static Row> {
    let key = name.rsplit('.').next();
    let has_key = |row: &&Row| fact_keys(row).into_iter().any(|own| own.rsplit('.').next() == key);
    all().find(|row| row.guess.id() == name || row.guess.gap_id() == name).or_else(|| all().find(has_key))
}

fn fact_keys(row: &Row) -> Vec<&'static str> {
    match row.fact {
        Fact::None => Vec::new(),
        Fact::Key(key) | Fact::Flag(key, _) => vec![key],
        Fact::Same => row.keys.to_vec(),
    }
}

pub(super) fn manual(row: &Row, columns: usize) -> String {
    let answer = [row.help, row.details].join(" ");
    let better = row.better.map(|better| format!("If {}", better.phrase));
    let larger = row.larger.map(|_| "Twice as much, which replaces the estimate");
    let facts = facts(row);
    let rows = [
        ("To answer:", Some(answer.trim_end())),
        ("Facts:", facts.as_deref()),
        ("Worse value:", Some(worse(row))),
        ("Better value:", better.as_deref().or(larger)),
    ];
    labelled(&format!("{} (assumption): {}", row.guess.id(), row.question), &rows, columns)
}

const fn worse(row: &Row) -> &'static str {
    match (row.worse, row.condition) {
        (Worse::Already, _) => "None is tested, as the guess is the worse value",
        (Worse::Untested, _) => "Not tested; reports only name the guess",
        (Worse::Unknown, _) => "It cannot be simulated, so the question is always open",
        (
            Worse::Text(_) | Worse::Edited(_) | Worse::Setting(_) | Worse::Slower,
            Clause::Text(text) | Clause::Worded(_, text),
        ) => text,
    }
}

/// The keys of a facts file that answer the question, with their table.
fn facts(row: &Row) -> Option<String> {
    let (table, prefix) = match row.subject {
        Subject::Strategy => ("cluster", "strategy."),
        Subject::ControlPlane => ("cluster", "control_plane."),
        Subject::Actor => ("cluster", "autoscaler."),
        Subject::Pool => ("pool.NAME", ""),
        Subject::Container => ("workload.\"NAMESPACE/NAME\".container.NAME", ""),
        Subject::Workload | Subject::Clients if row.is_habit => ("workload.\"*\"", ""),
        Subject::Workload | Subject::Clients | Subject::Nested(_) => ("workload.\"NAMESPACE/NAME\"", ""),
    };
    let prefix = if let Subject::Nested(name) = row.subject { format!("{name}.") } else { prefix.to_owned() };
    let prefix = if row.fact == Fact::Same { prefix.as_str() } else { "" };
    let keys = fact_keys(row).into_iter().map(|key| format!("`{prefix}{key}`")).collect_vec();
    (!keys.is_empty()).then(|| format!("{} in `[{table}]`", keys.join(", ")))
}
