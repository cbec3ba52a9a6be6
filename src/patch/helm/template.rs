//! The structure of a chart's template: its actions, and the lines of YAML between them. Nothing is evaluated.
//!
//! Source: Go's package `text/template`, "Text and spaces", "Actions" and "Variables".

use std::ops::Range;

use crate::base::Collect;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verb {
    If,
    /// `range` or `with`, which change the dot.
    Rebind,
    /// `define` or `block`, which another template calls.
    Define,
    Else,
    End,
    Assign,
    Comment,
    Print,
}

/// What is between `{{` and `}}`.
#[derive(Debug)]
pub(super) struct Action<'t> {
    range: Range<usize>,
    /// Without the delimiters and their trim markers.
    pub(super) body: &'t str,
    pub(super) verb: Verb,
    /// The number of blocks that are open after it.
    depth: usize,
}

/// The start of an entry of a block mapping.
#[derive(Clone, Copy, Debug)]
pub(super) struct Entry<'t> {
    pub(super) key: &'t str,
    pub(super) column: usize,
    /// Whether the dash of a list item precedes the key.
    pub(super) has_dash: bool,
    /// Whether the line has nothing after the colon.
    pub(super) is_bare: bool,
}

pub(super) struct Template<'t> {
    pub(super) text: &'t str,
    actions: Vec<Action<'t>>,
    /// The offset of each line, and then the text's length.
    starts: Vec<usize>,
}

impl Verb {
    fn of(body: &str) -> Verb {
        let word = body.split(|c: char| !c.is_ascii_alphabetic()).next().unwrap_or_default();
        let assigns =
            || body.split_once('=').is_some_and(|(target, _)| is_variable(target.trim_end_matches([':', ' '])));
        match word {
            "if" => Verb::If,
            "range" | "with" => Verb::Rebind,
            "define" | "block" => Verb::Define,
            "else" => Verb::Else,
            "end" => Verb::End,
            _ if body.starts_with("/*") => Verb::Comment,
            _ if assigns() => Verb::Assign,
            _ => Verb::Print,
        }
    }

    pub(super) const fn opens(self) -> bool {
        matches!(self, Verb::If | Verb::Rebind | Verb::Define)
    }
}

pub(super) fn is_word(c: char) -> bool {
    c.is_ascii_alphanumeric() || c == '_'
}

fn is_variable(text: &str) -> bool {
    text.strip_prefix('$').is_some_and(|name| name.chars().all(is_word))
}

impl<'t> Action<'t> {
    /// The chains of fields that it reads, such as `["$", "Values", "image"]`. One that starts at the dot has an empty
    /// first element.
    pub(super) fn references(&self) -> Vec<Vec<&'t str>> {
        let unquoted = self.body.split('"').step_by(2).filter(|_| self.verb != Verb::Comment);
        let tokens = unquoted.flat_map(|text| text.split(|c: char| !is_word(c) && !".$".contains(c)));
        let chains = tokens.filter(|token| token.starts_with(['.', '$']) && *token != ".");
        chains.map(|chain| chain.split('.').collect_vec()).collect_vec()
    }

    /// The argument of its last `indent` or `nindent`.
    fn indentation(&self) -> Option<usize> {
        let (_, rest) = self.body.rsplit_once("indent ")?;
        rest.trim_start().split(|c: char| !c.is_ascii_digit()).next()?.parse().ok()
    }
}

/// The length of the action at the start of `text`, with its delimiters.
fn action_length(text: &str) -> Option<usize> {
    let mut at = "{{".len();
    loop {
        let rest = text.get(at..).filter(|rest| !rest.is_empty())?;
        at += match rest.as_bytes() {
            [b'}', b'}', ..] => return Some(at + "}}".len()),
            [b'/', b'*', ..] => rest.find("*/")? + "*/".len(),
            [b'`', ..] => rest[1..].find('`')? + 2,
            [b'"', ..] => string_length(rest)?,
            _ => rest.chars().next()?.len_utf8(),
        };
    }
}

fn string_length(text: &str) -> Option<usize> {
    let mut bytes = text.bytes().enumerate().skip(1);
    loop {
        match bytes.next()? {
            (at, b'"') => return Some(at + 1),
            (_, b'\\') => drop(bytes.next()),
            _ => {}
        }
    }
}

impl<'t> Template<'t> {
    /// `None` if an action or a block is not closed.
    pub(super) fn parse(text: &'t str) -> Option<Template<'t>> {
        let mut actions = Vec::new();
        let mut depth = 0_usize;
        let mut at = 0;
        while let Some(start) = text[at..].find("{{").map(|offset| at + offset) {
            at = start + action_length(&text[start..])?;
            let body = text[start + 2..at - 2].trim_matches('-').trim();
            let verb = Verb::of(body);
            depth = (depth + usize::from(verb.opens())).checked_sub(usize::from(verb == Verb::End))?;
            actions.push(Action { range: start..at, body, verb, depth });
        }
        let ends = text.split_inclusive('\n').scan(0, |end, line| {
            *end += line.len();
            Some(*end)
        });
        let starts = [0].into_iter().chain(ends).collect_vec();
        (depth == 0).then_some(Template { text, actions, starts })
    }

    pub(super) const fn line_count(&self) -> usize {
        self.starts.len() - 1
    }

    /// The offsets of some lines, which are numbered from 0.
    pub(super) fn span(&self, lines: Range<usize>) -> Range<usize> {
        self.starts[lines.start]..self.starts[lines.end]
    }

    pub(super) fn line(&self, line: usize) -> &'t str {
        &self.text[self.span(line..line + 1)]
    }

    /// The text of some lines, each with a line feed.
    pub(super) fn copy(&self, lines: Range<usize>) -> String {
        lines.map(|line| format!("{}\n", self.line(line).trim_end_matches(['\r', '\n']))).collect()
    }

    pub(super) fn actions(&self) -> &[Action<'t>] {
        &self.actions
    }

    /// The actions that start before a line.
    fn before(&self, line: usize) -> &[Action<'t>] {
        &self.actions[..self.actions.partition_point(|action| action.range.start < self.starts[line])]
    }

    pub(super) fn actions_in(&self, lines: Range<usize>) -> &[Action<'t>] {
        &self.before(lines.end)[self.before(lines.start).len()..]
    }

    /// The number of blocks that are open at the start of a line.
    pub(super) fn depth(&self, line: usize) -> usize {
        self.before(line).last().map_or(0, |action| action.depth)
    }

    fn continues_action(&self, line: usize) -> bool {
        self.before(line).last().is_some_and(|action| action.range.end > self.starts[line])
    }

    /// The actions that are in force at a line: the open blocks with their `else`, and the assignments within them.
    pub(super) fn scope(&self, line: usize) -> Vec<&Action<'t>> {
        let mut scope: Vec<&Action<'t>> = Vec::new();
        for action in self.before(line) {
            let last = |is_wanted: fn(Verb) -> bool| scope.iter().rposition(|it| is_wanted(it.verb));
            match action.verb {
                Verb::If | Verb::Rebind | Verb::Define | Verb::Assign => scope.push(action),
                Verb::Else => {
                    scope.truncate(last(|verb| verb != Verb::Assign).map_or(0, |index| index + 1));
                    scope.push(action);
                }
                Verb::End => scope.truncate(last(Verb::opens).unwrap_or(0)),
                Verb::Comment | Verb::Print => {}
            }
        }
        scope
    }

    /// The actions of the block around a line that is outermost, or else of the whole file, the nearest first.
    pub(super) fn nearby(&self, line: usize) -> Vec<&Action<'t>> {
        let (earlier, later) = self.actions.split_at(self.before(line + 1).len());
        let is_nested = self.depth(line) > 0;
        let earlier = earlier.iter().rev().take_while(|action| action.depth > 0 || !is_nested);
        let later = later.iter().take_while(|action| action.depth > 0 || !is_nested);
        earlier.chain(later).collect_vec()
    }

    /// The actions of the YAML document around a line: those before it, the nearest first, and then those after it.
    pub(super) fn in_document(&self, line: usize) -> Vec<&Action<'t>> {
        let is_separator = |line: &usize| self.line(*line).starts_with("---");
        let start = (0..line).rfind(is_separator).unwrap_or(0);
        let end = (line + 1..self.line_count()).find(is_separator).unwrap_or(self.line_count());
        self.actions_in(start..line + 1).iter().rev().chain(self.actions_in(line + 1..end)).collect_vec()
    }

    /// The entry that starts on a line, if its key is plain text.
    pub(super) fn entry(&self, line: usize) -> Option<Entry<'t>> {
        let text = self.line(line).trim_end();
        let rest = text.trim_start_matches([' ', '-']);
        let (key, value) = rest.split_once(':')?;
        let is_plain = !key.is_empty() && key.chars().all(|c| is_word(c) || "./-".contains(c));
        let column = text.len() - rest.len();
        let entry = Entry { key, column, has_dash: text[..column].contains('-'), is_bare: value.is_empty() };
        (is_plain && !self.continues_action(line)).then_some(entry)
    }

    /// The lines of the entry that starts on `first`. This goes by indentation, so a rendering must confirm it.
    pub(super) fn block(&self, first: usize, entry: Entry<'_>) -> Range<usize> {
        let depth = self.depth(first);
        let mut end = first + 1;
        let mut has_more = false;
        for line in first + 1..self.line_count() {
            let closes =
                self.actions_in(line..line + 1).first().is_some_and(|it| matches!(it.verb, Verb::Else | Verb::End));
            match self.is_nested(line, entry) {
                Some(false) => break,
                _ if closes && self.depth(line) == depth => break,
                Some(true) => has_more = true,
                None => {}
            }
            if has_more && self.depth(line + 1) == depth {
                end = line + 1;
                has_more = false;
            }
        }
        first..end
    }

    /// Whether the output of a line is part of the value of `entry`. `None` if it has no output.
    fn is_nested(&self, line: usize, entry: Entry<'_>) -> Option<bool> {
        let text = self.line(line).trim_end();
        let content = text.trim_start();
        let indent = text.len() - content.len();
        if self.continues_action(line) {
            return Some(true);
        }
        if !content.starts_with("{{") {
            let is_item = entry.is_bare && indent == entry.column && content.starts_with("- ");
            return (!content.is_empty() && !content.starts_with('#')).then_some(indent > entry.column || is_item);
        }
        let printing = self.actions_in(line..line + 1).iter().find(|action| action.verb == Verb::Print)?;
        Some(printing.indentation().unwrap_or(indent) > entry.column)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_block_has_the_actions_that_print_its_value_and_no_others() {
        for (value, rest) in [
            ("  a: 1\n", "  b: 2\n"),
            ("  a:\n    b:\n{{ include \"x\" . | indent 6 }}\n", "{{ include \"y\" . | indent 2 }}\n"),
            (
                "  a:\n  {{- if .x }}\n    b: 1\n  {{- else }}\n  - c\n  {{- end }}\n",
                "  {{- if .y }}\n  d: 1\n{{- end }}\n",
            ),
            ("  a: {{ list \"}}\"\n 1 }}\n", "\n# b\n  b: 1\n"),
        ] {
            let text = format!("{{{{ if .on }}}}\n{value}{rest}{{{{ end }}}}");
            let template = Template::parse(&text).expect("a template");
            assert_eq!(template.copy(template.block(1, template.entry(1).expect("an entry"))), value);
        }
    }

    #[test]
    fn the_scope_of_a_line_lacks_closed_blocks_and_earlier_branches() {
        let text = "{{ $a := 1 }}{{/* }} end */}}{{ if .x }}{{ $b := 2 }}{{ end }}\n\
                    {{- range $c := .y -}}{{ if .z }}{{ $d := 3 }}{{ else }}\nkey: 1\n{{ end }}{{ end }}";
        let template = Template::parse(text).expect("a template");
        let scope = template.scope(2).iter().map(|action| action.body).collect_vec();
        assert_eq!(scope, ["$a := 1", "range $c := .y", "if .z", "else"]);
    }
}
