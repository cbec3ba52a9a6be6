//! `--vary PATH=LOW..HIGH`: the values of a key between two ends.

use serde::Serialize;

use crate::base::Span;
use crate::config::quantity;

/// What the values of a range count.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum RangeUnit {
    /// A whole number, such as of replicas.
    Count,
    /// A percentage.
    Percent,
    /// A duration in seconds.
    Seconds,
}

impl RangeUnit {
    /// The value as `--set` takes it.
    pub(crate) fn text(self, value: u32) -> String {
        match self {
            RangeUnit::Count => value.to_string(),
            RangeUnit::Percent => format!("{value}%"),
            RangeUnit::Seconds => Span::secs(value.into()).to_string(),
        }
    }

    fn parse(self, text: &str) -> Option<u32> {
        match self {
            RangeUnit::Count => text.parse().ok(),
            RangeUnit::Percent => text.strip_suffix('%')?.parse().ok(),
            RangeUnit::Seconds => {
                let span = quantity::span(text).ok()?;
                let seconds = span.as_nanos() / Span::secs(1).as_nanos();
                u32::try_from(seconds).ok().filter(|_| Span::secs(seconds) == span)
            }
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct KeyRange {
    pub(crate) path: String,
    pub(crate) unit: RangeUnit,
    pub(crate) ends: [u32; 2],
}

impl KeyRange {
    /// The end of every message about a wrong range.
    pub(crate) const HELP: &str =
        "give two counts, percentages or durations in whole seconds, the lower first, as in 1..8 or 0s..5m";

    /// Whether the values of a `--vary` option are meant as a range.
    pub(crate) fn is_meant(values: &str) -> bool {
        values.trim_start().starts_with(|first: char| first.is_ascii_digit()) && values.contains("..")
    }

    pub(crate) fn parse(path: &str, values: &str) -> Option<KeyRange> {
        let (low, high) = values.split_once("..")?;
        [RangeUnit::Count, RangeUnit::Percent, RangeUnit::Seconds].into_iter().find_map(|unit| {
            let ends = [unit.parse(low.trim())?, unit.parse(high.trim())?];
            (ends[0] < ends[1]).then(|| KeyRange { path: path.trim().to_owned(), unit, ends })
        })
    }

    /// The range among `--vary` options, if one is valid.
    pub(crate) fn among(options: &[String]) -> Option<KeyRange> {
        let mut all = options.iter().filter_map(|option| option.split_once('='));
        all.find_map(|(path, values)| KeyRange::parse(path, values))
    }

    /// `PATH=VALUE`.
    pub(crate) fn assignment(&self, value: u32) -> String {
        format!("{}={}", self.path, self.unit.text(value))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_range_has_two_ascending_ends_of_one_unit() {
        let parse = |values| KeyRange::parse("key", values).map(|range| (range.unit, range.ends));
        assert_eq!(parse("1..8"), Some((RangeUnit::Count, [1, 8])));
        assert_eq!(parse("0 .. 2m30s"), Some((RangeUnit::Seconds, [0, 150])));
        assert_eq!(parse("10%..50%"), Some((RangeUnit::Percent, [10, 50])));
        for wrong in ["8..1", "3..3", "1..5m", "1..50%", "500ms..2s", "1..", "1..4,8", "1..=8"] {
            assert_eq!(parse(wrong), None, "{wrong}");
        }
    }
}
