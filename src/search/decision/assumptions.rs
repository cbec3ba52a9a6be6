//! Decides which open assumptions keep a result from passing. One is open if its worse value would refute the plan.

use super::comparison::Comparison;
use super::{Terms, UPDATE};
use crate::base::Collect;
use crate::base::words::listed;
use crate::scenario::caveats::gaps::{Doubt, Gap, GapKind};
use crate::scenario::guesses::row::Guess;
use crate::search::options::policy::Policy;
use crate::search::table::{Column, Table};

#[derive(Default)]
pub(super) struct Assumed {
    /// What keeps the result from passing, one line each.
    pub(super) open: Vec<String>,
    /// The ids of those that the baseline has, is about to get, or cannot tell from new ones.
    pub(super) known: Vec<String>,
    /// The ids of those whose harm is below `--fail-on`.
    pub(super) mild: Vec<String>,
    /// Why some pass although the baseline lacks them.
    pub(super) notes: Vec<String>,
}

pub(super) fn judge(table: &Table, policy: &Policy, terms: &Terms, baseline: Option<&Comparison<'_>>) -> Assumed {
    let mut assumed = Assumed::default();
    let lacks_topics = baseline.is_some_and(Comparison::predates_topics);
    let mut unlisted = Vec::new();
    for gap in &table.open_assumptions {
        // The findings that a guess causes are judged as harm, and a follow-up decides nothing by itself.
        let GapKind::Assumption { topic, severity, doubt: Doubt::Worse } = gap.kind else { continue };
        let severe = table.severe_assumptions.get(&topic).into_iter().flatten();
        let uncovered = severe.filter(|name| baseline.is_some_and(|it| !it.covers(topic, name))).collect_vec();
        let has_newcomer = uncovered.iter().any(|name| baseline.is_some_and(|baseline| baseline.is_added(name)));
        if terms.is_update || uncovered.is_empty() && baseline.is_some_and(|baseline| baseline.has_topic(topic)) {
            assumed.known.push(gap.id.clone());
        } else if severity.is_some_and(|severity| severity > terms.fail_on) {
            assumed.mild.push(gap.id.clone());
        } else if baseline.is_some() && is_of_estimated_nodes(topic, table) {
            assumed.known.push(gap.id.clone());
            let facts = "state the nodes in a facts file to have that checked";
            assumed.notes.push(format!("{} is open for the nodes that the import has estimated; {facts}", gap.id));
        } else if !has_newcomer && (lacks_topics || baseline.is_some_and(|baseline| baseline.has_hidden(topic, gap))) {
            assumed.known.push(gap.id.clone());
            unlisted.push(gap);
        } else {
            assumed.open.push(gap.warning());
        }
    }
    let is_covered_by_baseline = lacks_topics || baseline.is_some_and(Comparison::is_unchanged);
    let needs_test = !is_covered_by_baseline && table.guesses.iter().any(|entry| !policy.accepts(entry.topic));
    // If anything else is untested, that is the reason why these are.
    let needs_test = needs_test && table.untested().next().is_none();
    assumed.open.extend(table.why_untested(Column::Assumptions).filter(|_| needs_test).map(str::to_owned));
    assumed.notes.extend((!unlisted.is_empty()).then(|| note(&unlisted, lacks_topics)));
    assumed
}

/// Whether the topic is about nodes that follow from the workloads, so that any change of those can open it.
fn is_of_estimated_nodes(topic: Guess, table: &Table) -> bool {
    let has_estimated_count = table.guesses.iter().any(|entry| entry.topic == Guess::NodeCount);
    [Guess::NodeCount, Guess::NodeSize].contains(&topic) || topic == Guess::ZoneCount && has_estimated_count
}

fn note(unlisted: &[&Gap], lacks_topics: bool) -> String {
    let ids = listed(&unlisted.iter().map(|gap| &gap.id).collect_vec());
    let reason = match lacks_topics {
        true => format!("the baseline is from a release that stored no assumptions, so it lets {ids} pass"),
        false => format!("the baseline's findings or assumptions have hidden {ids}"),
    };
    format!("{reason}; state the real values, or record the assumptions with {UPDATE}")
}
