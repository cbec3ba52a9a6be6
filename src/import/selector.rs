//! Reads label selectors from Kubernetes objects.

use super::node::At;
pub use crate::config::selector::Selector;
use crate::config::selector::{Rule, Test};

impl Selector {
    /// Reads a LabelSelector with `matchLabels` and `matchExpressions`. An empty selector matches everything.
    pub(super) fn of(at: At<'_>) -> Selector {
        let mut selector = Selector::plain(at.key("matchLabels"));
        selector.expressions(at.list("matchExpressions"));
        selector
    }

    /// Reads a plain map of labels, such as a Service's `selector` or a `nodeSelector`.
    pub(super) fn plain(at: Option<At<'_>>) -> Selector {
        let rule = |(key, value): (&str, At<'_>)| Rule {
            key: key.to_owned(),
            test: Test::In(vec![value.text().unwrap_or_default().to_owned()]),
        };
        Selector { rules: at.into_iter().flat_map(At::entries).map(rule).collect() }
    }

    /// Adds requirements of the form `{key, operator, values}`.
    pub(super) fn expressions<'a>(&mut self, all: impl Iterator<Item = At<'a>>) {
        for at in all {
            let values: Vec<String> = at.list("values").filter_map(|value| Some(value.text()?.to_owned())).collect();
            let number = || values.first().and_then(|value| value.parse().ok()).unwrap_or_default();
            let test = match at.text_at("operator") {
                Some("NotIn") => Test::NotIn(values),
                Some("Exists") => Test::Exists,
                Some("DoesNotExist") => Test::Missing,
                Some("Gt") => Test::Above(number()),
                Some("Lt") => Test::Below(number()),
                Some(_) | None => Test::In(values),
            };
            self.rules.push(Rule { key: at.text_at("key").unwrap_or_default().to_owned(), test });
        }
    }
}
