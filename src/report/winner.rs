//! What a comparison comes to, in words: the best plan, or which ones cannot be told apart, and by what.

use super::figures::{listed, short_length};
use crate::prove::compare::Comparison;
use crate::prove::ranking::{Difference, Figure, Tie};

/// The best plan, where it is one beyond doubt; `names` are those of the rows.
pub(super) fn winner(found: &Comparison, names: &[&str]) -> String {
    let first = names.first().copied().unwrap_or_default();
    if found.ties.is_empty() {
        return format!("{first} is the best of {} upgrade plans", found.rows.len());
    }
    let tied = found.ties.iter().map(|tie| name(found, names, tie));
    let all: Vec<&str> = std::iter::once(first).chain(tied).collect();
    format!("no clear winner among {} upgrade plans: {} are statistically tied", found.rows.len(), listed(&all))
}

/// The name that a tied plan has among `names`.
fn name<'a>(found: &Comparison, names: &[&'a str], tie: &Tie) -> &'a str {
    let place = found.rows.iter().rposition(|row| row.name == tie.name);
    place.and_then(|place| names.get(place)).copied().unwrap_or_default()
}

/// Why a plan is not told apart from the first, and what differs all the same.
pub(super) fn tie(found: &Comparison, names: &[&str], tie: &Tie) -> String {
    let first = names.first().copied().unwrap_or_default();
    let open = match &tie.ranked_by {
        None => "all ranking criteria are equal".to_owned(),
        Some(difference) => open(difference),
    };
    let differs: Vec<String> = tie.differs.iter().filter_map(certain).collect();
    let differs = match differs.as_slice() {
        [] => "no other difference is statistically significant".to_owned(),
        some => format!("with statistical significance, it {}", listed(some)),
    };
    format!("{} compared with {first}: {open}; {differs}", name(found, names, tie))
}

/// A difference that may be luck.
fn open(difference: &Difference) -> String {
    let figure = match difference.figure {
        Figure::Refuted => {
            return "this plan fails on more seeds, but the difference is not statistically significant".to_owned();
        }
        Figure::Completed => {
            return "this plan completes fewer upgrades, but the difference is not statistically significant"
                .to_owned();
        }
        Figure::Exposure => "time at risk",
        Figure::Length => "duration",
        Figure::ExtraNodeHours => "extra node-hours",
    };
    match difference.interval {
        None => format!("there are too few seeds to compare their {figure}"),
        Some((low, high)) => {
            format!("the difference in {figure} ({} to {}) is not statistically significant", signed(low), signed(high))
        }
    }
}

/// A difference beyond doubt, as what the second plan does.
fn certain(difference: &Difference) -> Option<String> {
    let (low, high) = difference.interval?;
    let (least, most) = (low.abs().min(high.abs()), low.abs().max(high.abs()));
    let is_more = low > 0.0;
    let [least_time, most_time] = [least, most].map(short_length);
    let times = if least_time == most_time { most_time } else { format!("{least_time} to {most_time}") };
    Some(match difference.figure {
        Figure::Refuted | Figure::Completed => return None,
        // Less than a figure of the page can show.
        Figure::ExtraNodeHours if most < 0.005 => return None,
        Figure::Exposure => {
            format!("spends {times} {} at risk of dropping requests", if is_more { "more" } else { "less" })
        }
        Figure::Length => format!("is {} by {times}", if is_more { "slower" } else { "faster" }),
        Figure::ExtraNodeHours => {
            format!("uses {least:.2} to {most:.2} {} extra node-hours", if is_more { "more" } else { "fewer" })
        }
    })
}

/// A difference of lengths of time, with its sign.
pub(super) fn signed(seconds: f64) -> String {
    format!("{}{}", if seconds < 0.0 { '-' } else { '+' }, short_length(seconds.abs()))
}
