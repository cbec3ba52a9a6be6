//! A shell word before expansion.

use std::ops::Range;

use super::lexer::Token;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ShellWord {
    pub(super) parts: Vec<WordPart>,
    /// The 1-based line on which the word starts.
    pub(super) line: usize,
    pub(super) byte_range: Range<usize>,
    /// False if the word contains an error, which has been reported.
    pub(super) is_valid: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum WordPart {
    Text {
        text: String,
        is_quoted: bool,
    },
    Variable {
        name: String,
        form: Form,
        is_quoted: bool,
    },
    /// `$(...)`.
    Substitution {
        tokens: Vec<(Token, usize)>,
        is_quoted: bool,
    },
    /// The text between the braces of `{1..3}` or `{a,b}`.
    Braces(String),
    /// The list in `NAME=(...)`.
    Array(Vec<ShellWord>),
}

/// A here-document.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Document {
    /// The parts are those of the body, and the position is that of `<<EOF`.
    pub(super) word: ShellWord,
    pub(super) delimiter: String,
    /// The lines of the body and of the closing delimiter.
    pub(super) lines: Range<usize>,
    pub(super) is_quoted: bool,
    pub(super) strips_tabs: bool,
}

/// The name of the array that holds `$1`, `$2` and so on.
pub(super) const ARGUMENTS: &str = "@";

/// What an expansion takes from a variable. As in bash, every variable is an array, and `$NAME` is its first element.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Form {
    Element(usize, Option<Modifier>),
    /// `${NAME[@]}`.
    Each,
    /// `${NAME[*]}`.
    Joined,
    /// `${#NAME[@]}`.
    Count,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Modifier {
    /// `:-TEXT`.
    Default(String),
    /// `:?MESSAGE`.
    Required,
    /// `#TEXT`.
    Prefix(String),
    /// `%TEXT`.
    Suffix(String),
    /// `#*TEXT` or `##*TEXT`.
    Through { text: String, is_greedy: bool },
    /// `%TEXT*` or `%%TEXT*`.
    From { text: String, is_greedy: bool },
}

impl Form {
    /// Parses the text between the braces of `${...}` into a variable's name and the form.
    pub(super) fn parse(text: &str) -> Option<(&str, Form)> {
        // `${#}` or `${#NODES[@]}`. The length of a string, `${#NODE}`, is not supported.
        if let Some(counted) = text.strip_prefix('#') {
            let name = if counted.is_empty() { ARGUMENTS } else { counted.strip_suffix("[@]")? };
            return (name == ARGUMENTS || is_variable_name(name)).then_some((name, Form::Count));
        }
        // `NODES[2]:-none` has the name `NODES` and the rest `[2]:-none`.
        let (name, rest) = text.split_at(text.find(|c| !is_name_char(c)).unwrap_or(text.len()));
        let element = |index, rest: &str| {
            Some(Form::Element(index, if rest.is_empty() { None } else { Some(Modifier::parse(rest)?) }))
        };
        match (name, rest, name.parse::<usize>()) {
            // `${@}` and `${*}`.
            ("", "@", _) => Some((ARGUMENTS, Form::Each)),
            ("", "*", _) => Some((ARGUMENTS, Form::Joined)),
            // `${1}` or `${2:-default}`. `${0}` is no argument, and is read like a variable.
            (_, _, Ok(position @ 1..)) => Some((ARGUMENTS, element(position - 1, rest)?)),
            _ if name != "0" && !is_variable_name(name) => None,
            // `${NODES[@]}` and `${NODES[*]}`.
            (_, "[@]", _) => Some((name, Form::Each)),
            (_, "[*]", _) => Some((name, Form::Joined)),
            _ => match rest.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
                // `${NODES[2]}` or `${NODES[2]%.internal}`.
                Some((index, rest)) => Some((name, element(decimal(index)?, rest)?)),
                // `${NODE}` or `${NODE#node/}`.
                None => Some((name, element(0, rest)?)),
            },
        }
    }
}

/// Parses a number that bash would not read as octal.
fn decimal(text: &str) -> Option<usize> {
    text.parse().ok().filter(|number: &usize| number.to_string() == text)
}

impl Modifier {
    fn parse(text: &str) -> Option<Modifier> {
        let plain = |text: &str, special: &str| (!text.contains(|c| special.contains(c))).then(|| text.to_owned());
        if let Some(message) = text.strip_prefix(":?") {
            return plain(message, "`({").map(|_| Modifier::Required);
        }
        if let Some(default) = text.strip_prefix(":-") {
            // Quotes make no difference around one word.
            let quoted = default.strip_prefix('"').and_then(|rest| rest.strip_suffix('"'));
            let quoted = quoted.filter(|word| !word.is_empty() && !word.contains(char::is_whitespace));
            return plain(quoted.unwrap_or(default), "$`\\\"'{").map(Modifier::Default);
        }
        let operator = ["##", "#", "%%", "%"].into_iter().find(|operator| text.starts_with(operator))?;
        let (pattern, is_greedy) = (&text[operator.len()..], operator.len() == 2);
        let literal = |text: &str| plain(text, "$`\\\"'{*?[(");
        Some(match (operator.starts_with('#'), pattern.strip_prefix('*'), pattern.strip_suffix('*')) {
            // `${NODE##*/}` and `${NODE#node/}` trim the start.
            (true, Some(text), _) => Modifier::Through { text: literal(text)?, is_greedy },
            (true, None, _) => Modifier::Prefix(literal(pattern)?),
            // `${NODE%%.*}` and `${NODE%.internal}` trim the end.
            (false, _, Some(text)) => Modifier::From { text: literal(text)?, is_greedy },
            (false, _, None) => Modifier::Suffix(literal(pattern)?),
        })
    }

    /// `value` and the result are `None` if the variable counts as not set.
    pub(super) fn apply<'t>(&'t self, value: Option<&'t str>) -> Option<&'t str> {
        let filled = value.filter(|value| !value.is_empty());
        let trimmed = match self {
            Modifier::Default(text) => return filled.or(Some(text)),
            Modifier::Required => return filled,
            Modifier::Prefix(text) => value?.strip_prefix(text),
            Modifier::Suffix(text) => value?.strip_suffix(text),
            Modifier::Through { text, is_greedy: false } => value?.split_once(text).map(|(_, after)| after),
            Modifier::Through { text, is_greedy: true } => value?.rsplit_once(text).map(|(_, after)| after),
            Modifier::From { text, is_greedy: false } => value?.rsplit_once(text).map(|(before, _)| before),
            Modifier::From { text, is_greedy: true } => value?.split_once(text).map(|(before, _)| before),
        };
        trimmed.or(value)
    }
}

impl ShellWord {
    /// Whether the word is exactly this unquoted text.
    pub(super) fn is_keyword(&self, keyword: &str) -> bool {
        self.as_unquoted_literal() == Some(keyword)
    }

    /// The word's text, if it has no quotes and no variables.
    pub(super) fn as_unquoted_literal(&self) -> Option<&str> {
        if let [WordPart::Text { text, is_quoted: false }] = &self.parts[..] { Some(text) } else { None }
    }

    /// The variable that a word such as `NAME=value` assigns.
    pub(super) fn assigned_name(&self) -> Option<&str> {
        let WordPart::Text { text, is_quoted: false } = self.parts.first()? else { return None };
        text.split_once('=').map(|(name, _)| name).filter(|name| is_variable_name(name))
    }

    /// Whether the word is a builtin whose arguments are assignments.
    pub(super) fn is_declaration(&self) -> bool {
        ["export", "local", "readonly", "declare"].iter().any(|keyword| self.is_keyword(keyword))
    }

    pub(super) fn push_text(&mut self, more: &str, quoted: bool) {
        if let Some(WordPart::Text { text, is_quoted }) = self.parts.last_mut()
            && *is_quoted == quoted
        {
            text.push_str(more);
        } else {
            self.parts.push(WordPart::Text { text: more.to_owned(), is_quoted: quoted });
        }
    }
}

pub(super) fn is_variable_name(name: &str) -> bool {
    name.starts_with(|c: char| !c.is_ascii_digit()) && name.chars().all(is_name_char)
}

pub(super) fn is_name_char(c: char) -> bool {
    c.is_ascii_alphanumeric() || c == '_'
}
