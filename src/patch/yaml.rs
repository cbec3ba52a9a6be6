//! YAML values with comments, written in block style. The maintained YAML emitters for Rust cannot write comments.

use std::fmt::Write;

use crate::base::Collect;
use crate::config::{escaped, is_unsafe};
use crate::import::syntax::tree::{YamlNode, YamlRef, YamlValue};

/// The width at which YAML comments in patches are wrapped, in characters.
const YAML_COMMENT_WIDTH: usize = 80;
/// Words that YAML 1.1, which kubectl reads, takes for a boolean or null unless they are quoted.
const YAML_KEYWORDS: [&str; 9] = ["y", "n", "yes", "no", "on", "off", "true", "false", "null"];

/// How many columns a nested mapping, and the dashes of a nested list, are indented from their key.
#[derive(Clone, Copy, Debug)]
pub(super) struct Indents {
    pub(super) map: usize,
    pub(super) list: usize,
}

impl Indents {
    pub(super) const DEFAULT: Indents = Indents { map: 2, list: 2 };
}

/// A YAML value. Patches need no floats.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Yaml {
    Null,
    Bool(bool),
    Integer(i64),
    Text(String),
    List(Vec<Yaml>),
    Map(Vec<CommentedMapEntry>),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct CommentedMapEntry {
    pub(super) key: String,
    pub(super) value: Yaml,
    /// The comment written above the key. Empty if there is none.
    pub(super) comment: String,
}

impl CommentedMapEntry {
    pub(super) fn new(key: &str, value: impl Into<Yaml>) -> CommentedMapEntry {
        CommentedMapEntry { key: key.to_owned(), value: value.into(), comment: String::new() }
    }

    pub(super) fn with_comment(self, comment: &str) -> CommentedMapEntry {
        CommentedMapEntry { comment: comment.to_owned(), ..self }
    }
}

impl From<&str> for Yaml {
    fn from(text: &str) -> Yaml {
        Yaml::Text(text.to_owned())
    }
}

impl From<String> for Yaml {
    fn from(text: String) -> Yaml {
        Yaml::Text(text)
    }
}

impl From<u64> for Yaml {
    fn from(number: u64) -> Yaml {
        Yaml::Integer(i64::try_from(number).unwrap_or(i64::MAX))
    }
}

impl Yaml {
    pub(super) fn map<'k>(entries: impl IntoIterator<Item = (&'k str, Yaml)>) -> Yaml {
        Yaml::Map(entries.into_iter().map(|(key, value)| CommentedMapEntry::new(key, value)).collect_vec())
    }

    pub(super) fn string_list<'t>(texts: impl IntoIterator<Item = &'t str>) -> Yaml {
        Yaml::List(texts.into_iter().map(Yaml::from).collect_vec())
    }

    /// Converts a parsed manifest value for use in a patch. Scalars other than integers and null become strings.
    pub(super) fn from_parsed(yaml: YamlRef<'_>) -> Yaml {
        match &yaml.node.value {
            YamlValue::Scalar { .. } => match yaml.as_int().filter(|_| !yaml.is_quoted()) {
                Some(number) => Yaml::Integer(number),
                None => yaml.text().map_or(Yaml::Null, Yaml::from),
            },
            YamlValue::List(_) => Yaml::List(yaml.list_items().map(Yaml::from_parsed).collect_vec()),
            YamlValue::Map(_) => Yaml::map(yaml.map_entries().map(|(key, value)| (key, Yaml::from_parsed(value)))),
        }
    }

    /// Like [`Yaml::from_parsed`], but keeps booleans.
    pub(super) fn typed(yaml: YamlRef<'_>) -> Yaml {
        match &yaml.node.value {
            YamlValue::Scalar { quoted, .. } => {
                yaml.as_bool().filter(|_| !quoted).map_or_else(|| Yaml::from_parsed(yaml), Yaml::Bool)
            }
            YamlValue::List(_) => Yaml::List(yaml.list_items().map(Yaml::typed).collect_vec()),
            YamlValue::Map(_) => Yaml::map(yaml.map_entries().map(|(key, value)| (key, Yaml::typed(value)))),
        }
    }

    /// Sets the value below `keys`, and creates the mappings that lead there. In a list, a key is an index.
    pub(super) fn set(&mut self, keys: &[String], value: Yaml) {
        let Some((key, rest)) = keys.split_first() else { return *self = value };
        if let Yaml::List(items) = self
            && let Some(item) = key.parse::<usize>().ok().and_then(|index| items.get_mut(index))
        {
            return item.set(rest, value);
        }
        let mut entries = if let Yaml::Map(entries) = self { std::mem::take(entries) } else { Vec::new() };
        let index = entries.iter().position(|entry| entry.key == *key).unwrap_or_else(|| {
            entries.push(CommentedMapEntry::new(key, Yaml::Null));
            entries.len() - 1
        });
        entries[index].value.set(rest, value);
        *self = Yaml::Map(entries);
    }

    /// Removes the number or boolean at a dotted path, with the mappings that then are empty, and returns its text.
    pub(super) fn take_scalar(&mut self, path: &str) -> Option<String> {
        let Yaml::Map(entries) = self else { return None };
        let (key, rest) = path.split_once('.').unwrap_or((path, ""));
        let index = entries.iter().position(|entry| entry.key == key)?;
        let text = match &mut entries[index].value {
            Yaml::Bool(flag) if rest.is_empty() => flag.to_string(),
            Yaml::Integer(number) if rest.is_empty() => number.to_string(),
            inner @ Yaml::Map(_) => inner.take_scalar(rest)?,
            Yaml::Null | Yaml::Bool(_) | Yaml::Integer(_) | Yaml::Text(_) | Yaml::List(_) => return None,
        };
        if rest.is_empty() || entries[index].value.is_empty_map() {
            entries.remove(index);
        }
        Some(text)
    }

    /// Each value that is not a mapping with entries, and the keys that lead to it.
    pub(super) fn leaves(&self) -> Vec<(Vec<String>, Yaml)> {
        let (Yaml::Map(entries), false) = (self, self.is_empty_map()) else { return vec![(Vec::new(), self.clone())] };
        let mut leaves = Vec::new();
        for entry in entries {
            let below = entry.value.leaves().into_iter();
            leaves.extend(below.map(|(key, value)| ([vec![entry.key.clone()], key].concat(), value)));
        }
        leaves
    }

    pub(super) fn is_empty_map(&self) -> bool {
        matches!(self, Yaml::Map(entries) if entries.is_empty())
    }

    /// Merges this value into `target`. As in a JSON merge patch, a null removes its key. In a list, a key is an
    /// index.
    pub(super) fn merge_into(&self, target: &mut YamlNode) {
        let line = target.line;
        let Yaml::Map(changes) = self else { return *target = self.to_node(line) };
        if let YamlValue::List(items) = &mut target.value
            && let Some(indexes) = changes.iter().map(|it| it.key.parse().ok()).collect::<Option<Vec<usize>>>()
            && indexes.iter().all(|index| *index < items.len())
        {
            return changes.iter().zip(indexes).for_each(|(change, index)| change.value.merge_into(&mut items[index]));
        }
        let mut entries = if let YamlValue::Map(own) = &mut target.value { std::mem::take(own) } else { Vec::new() };
        for CommentedMapEntry { key, value, .. } in changes {
            if *value == Yaml::Null {
                entries.retain(|(own, _)| **own != **key);
                continue;
            }
            let index = entries.iter().position(|(own, _)| **own == **key).unwrap_or(entries.len());
            if index == entries.len() {
                entries.push((key.as_str().into(), Yaml::Null.to_node(line)));
            }
            value.merge_into(&mut entries[index].1);
        }
        target.value = YamlValue::Map(entries);
    }

    pub(super) fn to_node(&self, line: u32) -> YamlNode {
        let scalar = |text: &str, quoted| YamlValue::Scalar { text: text.into(), quoted };
        let value = match self {
            Yaml::Null => scalar("null", false),
            Yaml::Bool(flag) => scalar(&flag.to_string(), false),
            Yaml::Integer(number) => scalar(&number.to_string(), false),
            Yaml::Text(text) => scalar(text, !is_safe_unquoted_in_yaml(text)),
            Yaml::List(items) => YamlValue::List(items.iter().map(|item| item.to_node(line)).collect_vec()),
            Yaml::Map(entries) => {
                YamlValue::Map(entries.iter().map(|it| (it.key.as_str().into(), it.value.to_node(line))).collect_vec())
            }
        };
        YamlNode { line, value }
    }

    pub(super) fn render(&self) -> String {
        self.render_at(0, Indents::DEFAULT)
    }

    pub(super) fn render_at(&self, column: usize, indents: Indents) -> String {
        let mut text = String::new();
        self.write_indented(&mut text, column, "", indents);
        text
    }

    /// Formats the value as one line of YAML, or returns `None` if it needs block style.
    pub(super) fn render_inline(&self) -> Option<String> {
        match self {
            Yaml::Null => Some("null".to_owned()),
            Yaml::Bool(flag) => Some(flag.to_string()),
            Yaml::Integer(number) => Some(number.to_string()),
            Yaml::Text(text) => Some(format_yaml_scalar(text)),
            Yaml::List(items) => items.is_empty().then(|| "[]".to_owned()),
            Yaml::Map(entries) => entries.is_empty().then(|| "{}".to_owned()),
        }
    }

    /// Formats the value in flow style, without its comments.
    pub(super) fn render_flow(&self) -> String {
        match self {
            Yaml::List(items) => format!("[{}]", items.iter().map(Yaml::render_flow).collect_vec().join(", ")),
            Yaml::Map(entries) => {
                let entry =
                    |it: &CommentedMapEntry| format!("{}: {}", format_yaml_scalar(&it.key), it.value.render_flow());
                format!("{{{}}}", entries.iter().map(entry).collect_vec().join(", "))
            }
            Yaml::Null | Yaml::Bool(_) | Yaml::Integer(_) | Yaml::Text(_) => self.render_inline().unwrap_or_default(),
        }
    }

    /// Formats whole lines of plain text as a literal block at column `indent`.
    fn render_literal(&self, indent: usize) -> Option<String> {
        let Yaml::Text(text) = self else { return None };
        let lines = text.strip_suffix('\n')?.split('\n');
        let is_plain = |line: &str| line.bytes().all(|it| matches!(it, b' '..=b'~')) && !line.trim().is_empty();
        (!text.starts_with(' ') && lines.clone().all(is_plain))
            .then(|| lines.fold("|".to_owned(), |block, line| format!("{block}\n{:indent$}{line}", "")))
    }

    /// Writes the value as block-style YAML at column `indent`. `list_markers` holds the `- ` prefixes to write just
    /// before that column on the first line.
    fn write_indented(&self, text: &mut String, indent: usize, list_markers: &str, indents: Indents) {
        let dashes_of = |index: usize| if index == 0 { list_markers } else { "" };
        match self {
            Yaml::List(items) if !items.is_empty() => {
                for (index, item) in items.iter().enumerate() {
                    item.write_indented(text, indent + 2, &format!("{}- ", dashes_of(index)), indents);
                }
            }
            Yaml::Map(entries) if !entries.is_empty() => {
                for (index, entry) in entries.iter().enumerate() {
                    let list_markers = dashes_of(index);
                    text.push_str(&format_yaml_comment(&entry.comment, indent - list_markers.len()));
                    let value =
                        entry.value.render_literal(indent + indents.map).or_else(|| entry.value.render_inline());
                    let value = value.map(|value| format!(" {value}")).unwrap_or_default();
                    let _ = writeln!(text, "{list_markers:>indent$}{}:{value}", format_yaml_scalar(&entry.key));
                    if value.is_empty() {
                        let step = if matches!(entry.value, Yaml::List(_)) { indents.list } else { indents.map };
                        entry.value.write_indented(text, indent + step, "", indents);
                    }
                }
            }
            Yaml::Null | Yaml::Bool(_) | Yaml::Integer(_) | Yaml::Text(_) | Yaml::List(_) | Yaml::Map(_) => {
                let _ = writeln!(text, "{list_markers:>indent$}{}", self.render_inline().unwrap_or_default());
            }
        }
    }
}

/// Formats `text` as YAML comment lines at column `indent`. They are also valid in a shell script.
pub(super) fn format_yaml_comment(text: &str, indent: usize) -> String {
    let mut lines: Vec<String> = Vec::new();
    for word in escaped(text).split(' ').filter(|word| !word.is_empty()) {
        match lines.last_mut().filter(|line| line.len() + 1 + word.len() <= YAML_COMMENT_WIDTH) {
            Some(line) => *line += &format!(" {word}"),
            None => lines.push(format!("{:indent$}# {word}", "")),
        }
    }
    lines.into_iter().map(|line| line + "\n").collect()
}

/// Whether every YAML version reads the text as a string without quotes.
fn is_safe_unquoted_in_yaml(text: &str) -> bool {
    text.starts_with(|c: char| c.is_ascii_alphabetic() || c == '/')
        && text.chars().all(|c| c.is_ascii_alphanumeric() || "-_./~=".contains(c))
        && !YAML_KEYWORDS.iter().any(|word| word.eq_ignore_ascii_case(text))
}

fn format_yaml_scalar(text: &str) -> String {
    if is_safe_unquoted_in_yaml(text) {
        return text.to_owned();
    }
    let mut quoted = String::from('"');
    for c in text.chars() {
        match c {
            '"' | '\\' | '\n' | '\t' => quoted.extend(c.escape_default()),
            _ if is_unsafe(c) || matches!(c, '\u{fffe}' | '\u{ffff}') => quoted += &format!("\\u{:04x}", u32::from(c)),
            _ => quoted.push(c),
        }
    }
    quoted + "\""
}

/// Whether two values are equal, apart from their lines and the order of keys.
pub(super) fn same(a: &YamlNode, b: &YamlNode) -> bool {
    match (&a.value, &b.value) {
        (YamlValue::List(a), YamlValue::List(b)) => a.len() == b.len() && a.iter().zip(b).all(|(a, b)| same(a, b)),
        (YamlValue::Map(left), YamlValue::Map(right)) => {
            let has_equal = |(key, value): &(Box<str>, YamlNode)| b.child(key).is_some_and(|other| same(value, other));
            left.len() == right.len() && left.iter().all(has_equal)
        }
        (YamlValue::Scalar { .. } | YamlValue::List(_) | YamlValue::Map(_), _) => a.value == b.value,
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;
    use crate::import::syntax::yaml::parse_documents;

    fn arbitrary_text() -> impl Strategy<Value = String> {
        prop_oneof!["[a-z/][a-z0-9./=-]{0,5}", "(?i)(yes|no|null|~|0x1f|1e3|010|)", "[ -~\n\t]{0,8}", "(?s).{0,5}"]
    }

    fn arbitrary_yaml() -> impl Strategy<Value = Yaml> {
        let leaf = prop_oneof![
            Just(Yaml::Null),
            any::<i32>().prop_map(|it| Yaml::Integer(it.into())),
            arbitrary_text().prop_map(Yaml::Text)
        ];
        leaf.prop_recursive(4, 24, 4, |inner| {
            let entries = prop::collection::btree_map(arbitrary_text(), (inner.clone(), arbitrary_text()), 0..4);
            let entry = |(key, (value, comment))| CommentedMapEntry { key, value, comment };
            prop_oneof![
                prop::collection::vec(inner, 0..4).prop_map(Yaml::List),
                entries.prop_map(move |all| Yaml::Map(all.into_iter().filter(|it| it.0 != "<<").map(entry).collect())),
            ]
        })
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn any_value_reads_back_unchanged_whatever_its_comments(value in arbitrary_yaml()) {
            let value = Yaml::map([("root", value)]);
            let text = value.render();
            let parsed = parse_documents(
                &text, 1, &mut Vec::new()
            ).map_err(|it| TestCaseError::fail(format!("{it:?}\n{text}")))?;
            let read = |node: &YamlNode| Yaml::from_parsed(node.root());
            prop_assert_eq!(parsed.iter().map(read).collect::<Vec<_>>(), [read(&value.to_node(1))], "{}", text);
        }
    }

    #[test]
    fn text_that_yaml_1_1_would_convert_is_quoted_and_a_comment_precedes_its_list_item() {
        let first = CommentedMapEntry::new("a", Yaml::string_list(["on", "10", "web"])).with_comment("Why.\n");
        let value = Yaml::List(vec![Yaml::Map(vec![first, CommentedMapEntry::new("b", 10)])]);
        assert_eq!(value.render(), "# Why.\\n\n- a:\n    - \"on\"\n    - \"10\"\n    - web\n  b: 10\n");
    }
}
