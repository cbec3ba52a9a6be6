//! Removes the values that may be credentials from the runbook that a scenario stores.

use std::collections::{BTreeMap, BTreeSet};

use super::lexer::Token;
use super::masking::mask_commands;
use super::parser::{Pipe, ShellCommand, Statement, parse_script};
use super::word::{ShellWord, WordPart};
use super::{MAX_RUNBOOK_BYTES, Runbook};
use crate::base::{Collect, DynSort};

/// The commands and their line numbers stay the same. A change of objects can have another effect, so work that out
/// from `text`.
pub(crate) fn without_private_values(text: &str) -> String {
    if text.len() > MAX_RUNBOOK_BYTES {
        return text.to_owned();
    }
    let masked = mask_commands(text);
    // A mask could hide an error, and a runbook with errors is never stored.
    let is_valid = || Runbook::parse(text).errors.is_empty();
    without_unused_values(if masked != text && is_valid() { &masked } else { text })
}

/// The assignments of a script whose values no command expands.
pub(super) fn unused_assignments(statements: &[Statement]) -> Vec<&ShellWord> {
    let mut variables = Variables::default();
    variables.add(statements);
    variables.unused_assignments()
}

/// Gives each variable that no command expands the value `''`. A value stays if an error may be in it.
fn without_unused_values(text: &str) -> String {
    if !text.contains('=') {
        return text.to_owned();
    }
    let mut errors = Vec::new();
    let statements = parse_script(text, 1, &mut errors);
    if !errors.is_empty() {
        return text.to_owned();
    }
    let error_lines: BTreeSet<_> = Runbook::parse(text).errors.iter().map(|error| error.line).collect_plain();
    let (mut redacted, mut copied) = (String::new(), 0);
    for word in unused_assignments(&statements) {
        let Some((name, value)) = text[word.byte_range.clone()].split_once('=') else { continue };
        let line_breaks = "\n".repeat(value.matches('\n').count());
        if error_lines.range(word.line..=word.line + line_breaks.len()).next().is_some() {
            continue;
        }
        redacted.extend([&text[copied..word.byte_range.start], name, "='", &line_breaks, "'"]);
        copied = word.byte_range.end;
    }
    redacted + &text[copied..]
}

#[derive(Default)]
struct Variables<'s> {
    assignments: BTreeMap<&'s str, Vec<&'s ShellWord>>,
    /// The words that reach a command or a loop.
    used_words: Vec<&'s ShellWord>,
}

impl<'s> Variables<'s> {
    fn add(&mut self, statements: &'s [Statement]) {
        for statement in statements {
            self.used_words.extend(&statement.files);
            for command in statement.commands.iter().chain(&statement.handler) {
                match command {
                    ShellCommand::Simple(pipe) => self.add_pipe(pipe),
                    ShellCommand::Wait(wait) => {
                        self.add_pipe(&wait.condition);
                        self.add(&wait.body);
                    }
                    ShellCommand::Loop(repeated) => {
                        self.used_words.extend(repeated.items.iter().flatten());
                        self.add(&repeated.body);
                    }
                    ShellCommand::Group { body, .. } => self.add(body),
                    ShellCommand::Function { body, .. } => self.add(body),
                }
            }
        }
    }

    fn add_pipe(&mut self, pipe: &'s Pipe) {
        self.add_command(&pipe.words);
        self.used_words.extend(pipe.filters.iter().flatten().chain(&pipe.output));
        self.used_words.extend(pipe.input.as_ref().map(|document| &document.word));
    }

    /// Only words before the program, or after a builtin such as `export`, are assignments.
    fn add_command(&mut self, words: &'s [ShellWord]) {
        let is_export = words.first().is_some_and(ShellWord::is_declaration);
        let is_sudo =
            |word: &ShellWord| word.as_unquoted_literal().is_some_and(|it| it == "sudo" || it.starts_with('-'));
        let is_prefix = |word: &&ShellWord| is_export || is_sudo(word) || word.assigned_name().is_some();
        let (prefix, command) = words.split_at(words.iter().take_while(is_prefix).count());
        for (name, word) in prefix.iter().filter_map(|word| Some((word.assigned_name()?, word))) {
            if runs_command(word) || name == Runbook::LOOP_TIMEOUT {
                self.used_words.push(word);
            } else {
                self.assignments.entry(name).or_default().push(word);
            }
        }
        self.used_words.extend(command);
    }

    /// In the order of the text.
    fn unused_assignments(mut self) -> Vec<&'s ShellWord> {
        while let Some(word) = self.used_words.pop() {
            for part in &word.parts {
                match part {
                    WordPart::Variable { name, .. } => {
                        self.used_words.extend(self.assignments.remove(name.as_str()).into_iter().flatten());
                    }
                    WordPart::Substitution { tokens, .. } => self.used_words.extend(words_of(tokens)),
                    WordPart::Array(elements) => self.used_words.extend(elements),
                    WordPart::Text { .. } | WordPart::Braces(_) => {}
                }
            }
        }
        let mut unused = self.assignments.into_values().flatten().collect_vec();
        unused.dyn_sort_by_key(|word| word.byte_range.start);
        unused
    }
}

pub(super) fn words_of(tokens: &[(Token, usize)]) -> impl Iterator<Item = &ShellWord> {
    tokens.iter().filter_map(|(token, _)| {
        let (Token::Word(word) | Token::Redirection { target: word, .. }) = token else { return None };
        Some(word)
    })
}

/// Whether the word substitutes a command other than `echo`. Removing it could remove a step.
pub(super) fn runs_command(word: &ShellWord) -> bool {
    word.parts.iter().any(|part| match part {
        WordPart::Substitution { tokens, .. } => {
            !words_of(tokens).take(1).any(|it| it.is_keyword("echo")) || words_of(tokens).any(runs_command)
        }
        WordPart::Array(elements) => elements.iter().any(runs_command),
        WordPart::Text { .. } | WordPart::Variable { .. } | WordPart::Braces(_) => false,
    })
}
