//! The values of the surge and the parallel drains that hold, and what limits them.

use super::finding_list::INDENT;
use crate::advise::bisection::{Interval, RangeLimit};
use crate::advise::ranges::SettingRange;
use crate::advise::result::Advice;
use crate::base::Collect;
use crate::base::words::{abbreviated_list, counted, listed};
use crate::report::layout::page::{ColorRole, Page};
use crate::report::layout::parts::{Form, Weight};

const LABEL: &str = "RANGE   ";
/// The most limits of one range in a short report.
const MAX_LIMITS: usize = 3;

pub(crate) fn print(page: &mut Page, advice: &Advice) {
    let shown = if page.is_full() { advice.ranges.iter().collect_vec() } else { relevant(advice) };
    for range in &shown {
        page.part(Weight::Gap, |page, form| print_range(page, range, form));
    }
    if !advice.unsearched.is_empty() && (page.is_full() || shown.is_empty() || !advice.passes_its_runs()) {
        let paths = abbreviated_list(&advice.unsearched, 1, "more setting");
        let text = format!("not searched, for lack of time: {paths}. Use `rollproof compare --vary`.");
        page.part(Weight::Note, |page, _| page.styled_paragraph(ColorRole::Dim, LABEL, &text));
    }
}

/// The ranges of the changed settings. Without any, the first range, unless other changes are the whole answer.
fn relevant(advice: &Advice) -> Vec<&SettingRange> {
    let is_changed = |range: &&SettingRange| advice.changes.iter().any(|change| change.path == range.path);
    let mut ranges = advice.ranges.iter().filter(is_changed).collect_vec();
    if ranges.is_empty() && (advice.changes.is_empty() || !advice.passes_its_runs()) {
        ranges.extend(advice.ranges.first());
    }
    ranges
}

fn print_range(page: &mut Page, range: &SettingRange, form: Form) {
    page.styled_paragraph(ColorRole::Heading, LABEL, &format!("{} {}", range.path, summary(range)));
    let (most, lines) = match form {
        Form::Long if page.is_full() => (usize::MAX, usize::MAX),
        Form::Long => (MAX_LIMITS, 2),
        Form::Short => (MAX_LIMITS, 1),
        Form::Line => return,
    };
    for limit in limits(range).into_iter().filter(|limit| !limit.is_trivial()).take(most) {
        let text = format!("at {} ({}): {}", limit.value, limit.cause, limit.problem);
        page.paragraph(INDENT, &page.clip(&text, INDENT, lines));
    }
    let saturation = range.saturates_at.filter(|value| range.holds.last().is_some_and(|last| last.max > *value));
    if let Some(value) = saturation.filter(|_| form == Form::Long) {
        page.paragraph(INDENT, &format!("above {value}, the upgrade gets no faster"));
    }
}

fn summary(range: &SettingRange) -> String {
    let values =
        |it: &Interval| if it.min == it.max { it.min.to_string() } else { format!("{} to {}", it.min, it.max) };
    let intervals = range.holds.iter().map(values).collect_vec();
    match range.unconfirmed {
        _ if intervals.is_empty() => format!("holds at no value that was tried, up to {}", range.nodes),
        0 => format!("holds at {}", listed(&intervals)),
        open => format!("holds at {} ({} not confirmed)", listed(&intervals), counted(open.into(), "inner value")),
    }
}

/// What fails next to each interval or, if there is none, each cause of failure.
fn limits(range: &SettingRange) -> Vec<&RangeLimit> {
    if range.holds.is_empty() {
        return range.fails.iter().collect_vec();
    }
    let mut limits = range.holds.iter().flat_map(|it| [&it.below, &it.above]).flatten().collect_vec();
    limits.dedup();
    limits
}
