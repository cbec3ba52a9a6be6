//! The sentences about an assumption: its value, the other value that was tested, and the result.

use crate::base::words::format_duration;
use crate::base::{Collect, Span};
use crate::scenario::guesses::row::{Assumed, Clause, Guess, Words};
use crate::scenario::guesses::subject::{Subject, workload_of};
use crate::scenario::loading::load::Scenario;
use crate::sim::result::outcome::{DURATION, Outcome, UpgradeResult, Verdict};

/// The maximum number of names, such as of workloads, that one sentence about an assumed value lists.
const MAX_NAMES_PER_SENTENCE: usize = 3;

/// Formats names with their noun, such as "workloads `a` and `b`". A long list ends in "and 2 more".
pub(super) fn format_name_list(noun: &str, item_names: &[impl AsRef<str>]) -> String {
    let mut names = item_names.iter().map(|name| format!("`{}`", workload_of(name.as_ref()))).collect_vec();
    names.dedup();
    if names.len() > MAX_NAMES_PER_SENTENCE {
        let more = names.len() - MAX_NAMES_PER_SENTENCE;
        names.truncate(MAX_NAMES_PER_SENTENCE);
        names.push(format!("{more} more"));
    }
    match names.as_slice() {
        [] => format!("a {noun}"),
        [only] => format!("{noun} {only}"),
        [first @ .., last] => format!("{noun}s {} and {last}", first.join(", ")),
    }
}

/// Describes what was assumed about `subjects`. `is_replaced` means that the first guess alone made the upgrade fail,
/// so that the larger value of its row is assumed, and the first guess becomes the failing value.
pub(super) fn describe_assumption(assumed: &Assumed, subjects: &[&String], is_replaced: bool) -> String {
    let row = assumed.topic.row();
    let mut names = format_name_list(if row.subject == Subject::Pool { "node pool" } else { "workload" }, subjects);
    if row.subject == Subject::Container {
        let own = subjects.iter().filter_map(|subject| Some(subject.split_once('/')?.1)).collect_set();
        let own = own.iter().take(MAX_NAMES_PER_SENTENCE).map(|name| format!("`{name}`")).collect_vec();
        names = format!("{} of {names}", own.join(" or "));
    }
    let statement = row.larger.filter(|_| is_replaced).map_or(row.statement, |larger| larger.statement);
    statement(Words { row, names, value: assumed.value(0), second: assumed.value(1) })
}

/// The value with which the upgrade fails, as the start of a sentence, such as `With a third fewer nodes`.
pub(super) fn describe_condition(scenario: &Scenario, assumed: &Assumed, is_replaced: bool) -> String {
    match assumed.topic.row().condition {
        _ if is_replaced => "With only the estimated node capacity".to_owned(),
        Clause::Text(text) => text.to_owned(),
        Clause::Worded(word, _) => word(scenario, assumed),
    }
}

/// Says why an upgrade did not pass, as the end of a sentence, such as `the upgrade does not complete`.
pub(super) fn describe_run_failure(
    scenario: &Scenario,
    outcome: &Outcome,
    affected: &[String],
    downtime: Option<Span>,
) -> String {
    let exceeds_allowance = outcome.problems.values().any(|problems| problems.exceeds_allowance);
    let harm = if exceeds_allowance { "can exceed max_downtime" } else { "can drop requests" };
    let size = downtime.map(|time| format!(" ({} of downtime)", format_duration(time.as_secs_f64())));
    match (outcome.upgrade.result, affected, outcome.reasons.first()) {
        (UpgradeResult::Horizon, ..) if outcome.verdict == Verdict::Undecided => {
            "the run reaches a simulation limit; raise `limits.horizon`".to_owned()
        }
        (UpgradeResult::Failed | UpgradeResult::Stalled | UpgradeResult::Horizon, ..) => {
            "the upgrade does not complete".to_owned()
        }
        (UpgradeResult::Completed, [], Some(reason)) => {
            match scenario.criteria.max_duration.filter(|_| reason.invariant == DURATION) {
                Some(window) => {
                    let time = format_duration(outcome.upgrade.seconds);
                    format!("the upgrade takes {time}, and max_duration is {}", format_duration(window.as_secs_f64()))
                }
                None => format!("the upgrade fails the `{}` check", reason.invariant),
            }
        }
        (UpgradeResult::Completed, ..) => {
            format!("{} {harm}{}", format_name_list("workload", affected), size.unwrap_or_default())
        }
    }
}

/// Like [`describe_run_failure`], in a few words and without the workloads.
pub(super) fn name_run_failure(outcome: &Outcome) -> &'static str {
    let is_late = outcome.reasons.first().is_some_and(|reason| reason.invariant == DURATION);
    match outcome.upgrade.result {
        UpgradeResult::Horizon if outcome.verdict == Verdict::Undecided => "a run reaches a limit",
        UpgradeResult::Failed | UpgradeResult::Stalled | UpgradeResult::Horizon => "the upgrade may fail",
        UpgradeResult::Completed if is_late => "the upgrade is late",
        UpgradeResult::Completed => "an invariant is violated",
    }
}

/// The options that state the real value for the workload, client group or node pool `subject`.
pub(super) fn override_option(assumed: &Assumed, subject: &str) -> String {
    let row = assumed.topic.row();
    let path = row.subject.path(subject);
    match row.options {
        _ if row.guess == Guess::Strategy => "--strategy NAME".to_owned(),
        [] => assumed.values.iter().map(|(key, _)| format!("--set {path}.{key}=TIME")).collect_vec().join(" "),
        options => options.iter().map(|option| format!("--set {path}.{option}")).collect_vec().join(" "),
    }
}
