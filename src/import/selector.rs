//! Label selectors: of objects, and of the command line in kubectl's words.

use std::str::FromStr;

use super::node::At;

/// What labels must be like.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Selector {
    rules: Vec<Rule>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Rule {
    key: String,
    test: Test,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Test {
    In(Vec<String>),
    NotIn(Vec<String>),
    Exists,
    Missing,
    Above(i64),
    Below(i64),
}

impl Selector {
    /// `matchLabels` and `matchExpressions`, as budgets, webhooks and affinities have them. An empty one fits all.
    pub(super) fn of(at: At<'_>) -> Selector {
        let mut selector = Selector::plain(at.key("matchLabels"));
        selector.expressions(at.list("matchExpressions"));
        selector
    }

    /// A table of labels, as Services and nodeSelectors have it.
    pub(super) fn plain(at: Option<At<'_>>) -> Selector {
        let rule = |(key, value): (&str, At<'_>)| Rule {
            key: key.to_owned(),
            test: Test::In(vec![value.text().unwrap_or_default().to_owned()]),
        };
        Selector { rules: at.into_iter().flat_map(At::entries).map(rule).collect() }
    }

    /// Further rules of the form `{key, operator, values}`.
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

    /// Without the rules about labels of these names.
    pub(super) fn without(mut self, ignored: impl Fn(&str) -> bool) -> Selector {
        self.rules.retain(|rule| !ignored(&rule.key));
        self
    }

    /// Whether it asks for nothing.
    pub(super) fn is_empty(&self) -> bool {
        self.rules.is_empty()
    }

    /// The labels that it speaks of.
    pub(super) fn keys(&self) -> impl Iterator<Item = &str> {
        self.rules.iter().map(|rule| rule.key.as_str())
    }

    /// The values that it asks for by name.
    pub(super) fn values(&self) -> impl Iterator<Item = &str> {
        self.rules
            .iter()
            .flat_map(|rule| if let Test::In(values) = &rule.test { values.as_slice() } else { &[] })
            .map(String::as_str)
    }

    /// Whether these labels are as it asks.
    pub fn fits(&self, labels: &[(&str, &str)]) -> bool {
        self.rules.iter().all(|rule| {
            let value = labels.iter().find(|(key, _)| *key == rule.key).map(|(_, value)| *value);
            let number = || value.and_then(|value| value.parse::<i64>().ok());
            match &rule.test {
                Test::In(values) => value.is_some_and(|value| values.iter().any(|wanted| wanted == value)),
                Test::NotIn(values) => value.is_none_or(|value| values.iter().all(|other| other != value)),
                Test::Exists => value.is_some(),
                Test::Missing => value.is_none(),
                Test::Above(bound) => number().is_some_and(|number| number > *bound),
                Test::Below(bound) => number().is_some_and(|number| number < *bound),
            }
        })
    }
}

impl FromStr for Selector {
    type Err = String;

    /// `app=web,tier!=cache,env in (test,live),!old`.
    fn from_str(text: &str) -> Result<Selector, String> {
        let mut rules = Vec::new();
        let mut rest = text.trim();
        while !rest.is_empty() {
            let depth = |at: usize| rest[..at].matches('(').count() > rest[..at].matches(')').count();
            let end = rest.match_indices(',').map(|(at, _)| at).find(|at| !depth(*at)).unwrap_or(rest.len());
            rules.push(rule(rest[..end].trim()).ok_or_else(|| {
                format!(
                    "`{}` is not a valid label selector; use `app=web`, `app!=web`, `app in (a,b)`, `app` or `!app`",
                    &rest[..end]
                )
            })?);
            rest = rest[end..].trim_start_matches(',').trim_start();
        }
        Ok(Selector { rules })
    }
}

fn rule(text: &str) -> Option<Rule> {
    let list = |text: &str| {
        let inside = text.trim().strip_prefix('(')?.strip_suffix(')')?;
        Some(inside.split(',').map(|value| value.trim().to_owned()).collect::<Vec<_>>())
    };
    let one = |value: &str| vec![value.trim().to_owned()];
    let (key, test) = if let Some((key, values)) = text.split_once(" notin ") {
        (key, Test::NotIn(list(values)?))
    } else if let Some((key, values)) = text.split_once(" in ") {
        (key, Test::In(list(values)?))
    } else if let Some((key, value)) = text.split_once("!=") {
        (key, Test::NotIn(one(value)))
    } else if let Some((key, value)) = text.split_once("==").or_else(|| text.split_once('=')) {
        (key, Test::In(one(value)))
    } else if let Some(key) = text.strip_prefix('!') {
        (key, Test::Missing)
    } else {
        (text, Test::Exists)
    };
    let key = key.trim();
    let sound = !key.is_empty() && key.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '.' | '-' | '_' | '/'));
    sound.then(|| Rule { key: key.to_owned(), test })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kubectls_words_select_as_they_do_there() {
        let labels = [("app", "web"), ("env", "live")];
        for (text, fits) in [
            ("app=web", true),
            ("app==web,env!=test", true),
            ("env in (test, live),app", true),
            ("env notin (test,live)", false),
            ("!old", true),
            ("!app", false),
            ("", true),
        ] {
            assert_eq!(text.parse::<Selector>().map(|selector| selector.fits(&labels)), Ok(fits), "{text}");
        }
        assert!("app web".parse::<Selector>().is_err() && "a in b".parse::<Selector>().is_err());
    }
}
