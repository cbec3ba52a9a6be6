//! Where the verdict changes within a range, in words.

use crate::advise::bisection::{Interval, RangeLimit};
use crate::base::Collect;
use crate::base::words::{counted, format_duration, listed};
use crate::compare::Comparison;
use crate::compare::break_even::{BreakEven, BreakEvenShape};
use crate::scenario::grid::range::RangeUnit;
use crate::sim::result::outcome::Verdict;

/// Below this many seconds, a duration reads best in seconds.
const MOST_SECONDS: u32 = 600;

/// `None` unless the comparison has a range.
pub(super) fn headline(comparison: &Comparison) -> Option<String> {
    let first = comparison.break_even.first()?;
    Some(match comparison.break_even.len() {
        1 => format!("{} {}", first.path, result(first)),
        count => format!("the limit of {} in {count} variants", first.path),
    })
}

/// What holds in each variant, and what fails beyond that.
pub(super) fn sentences(comparison: &Comparison) -> Vec<String> {
    let all = &comparison.break_even;
    let mut sentences = Vec::new();
    for found in all {
        let mut parts = Vec::new();
        if all.len() > 1 {
            parts.push(format!("With {}, it {}.", found.title.as_deref().unwrap_or_default(), result(found)));
        }
        let limits = found.holds.iter().flat_map(|interval| [&interval.below, &interval.above]).flatten();
        parts.extend(limits.map(|limit| failure(found.unit, limit)));
        sentences.extend((!parts.is_empty()).then(|| parts.join(" ")));
    }
    let tried = counted(all.iter().map(|found| found.tried.len() as u64).sum(), "value");
    sentences.push(format!("The search tried {tried}. The table has the ends of the range."));
    sentences
}

pub(super) fn next_step(comparison: &Comparison) -> Option<&'static str> {
    let all = &comparison.break_even;
    all.first()?;
    Some(if all.iter().any(|found| found.verdict == Verdict::Undecided) {
        "State the assumed values, which can move a limit. `rollproof run` asks for them."
    } else if all.iter().any(|found| found.value.is_some() || found.shape == BreakEvenShape::NotMonotonic) {
        "Choose a value well inside the limit, and check it with `rollproof run`."
    } else {
        "To find a limit, widen the range or vary another key."
    })
}

/// Such as `holds from 142 s`.
fn result(found: &BreakEven) -> String {
    let text = |value| amount(found.unit, value);
    let [low, high] = found.range.map(text);
    let value = found.value.map(text).unwrap_or_default();
    let words = match found.shape {
        BreakEvenShape::HoldsFrom => format!("holds from {value}"),
        BreakEvenShape::HoldsUpTo => format!("holds up to {value}"),
        BreakEvenShape::AlwaysHolds => format!("holds at both ends, {low} and {high}, and at each value tried between"),
        BreakEvenShape::NeverHolds => format!("fails at both ends, {low} and {high}, and at each value tried between"),
        BreakEvenShape::NotMonotonic => {
            let intervals = found.holds.iter().map(|interval| span(found.unit, interval)).collect_vec();
            format!("is not monotonic, and holds only {}", listed(&intervals))
        }
    };
    match found.verdict {
        Verdict::Undecided => format!("{words}, but is undecided there"),
        Verdict::Holds | Verdict::Refuted => words,
    }
}

fn span(unit: RangeUnit, interval: &Interval) -> String {
    match interval.min == interval.max {
        true => format!("at {}", amount(unit, interval.min)),
        false => format!("from {} to {}", amount(unit, interval.min), amount(unit, interval.max)),
    }
}

fn failure(unit: RangeUnit, limit: &RangeLimit) -> String {
    format!("At {}: {}.", amount(unit, limit.value), limit.problem)
}

fn amount(unit: RangeUnit, value: u32) -> String {
    match unit {
        RangeUnit::Seconds if value < MOST_SECONDS => format!("{value} s"),
        RangeUnit::Seconds => format_duration(value.into()),
        RangeUnit::Count | RangeUnit::Percent => unit.text(value),
    }
}
