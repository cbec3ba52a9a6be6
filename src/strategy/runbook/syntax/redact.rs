//! Removes the values of unused variables, such as exported credentials, from the runbook that a scenario stores.

use std::collections::{BTreeMap, BTreeSet};

use super::lexer::Token;
use super::parser::{Pipe, ShellCommand, Statement, parse_script};
use super::word::{ShellWord, WordPart};
use super::{MAX_RUNBOOK_BYTES, Runbook};
use crate::base::{Collect, DynSort};

/// Gives each variable that no command expands the value `''`. The commands and their line numbers stay the same. A
/// value stays if an error may be in it.
pub(crate) fn without_unused_values(text: &str) -> String {
    if !text.contains('=') || text.len() > MAX_RUNBOOK_BYTES {
        return text.to_owned();
    }
    let (mut errors, mut variables) = (Vec::new(), Variables::default());
    let statements = parse_script(text, 1, &mut errors);
    if !errors.is_empty() {
        return text.to_owned();
    }
    variables.add(&statements);
    let error_lines: BTreeSet<_> = Runbook::parse(text).errors.iter().map(|error| error.line).collect_plain();
    let (mut redacted, mut copied) = (String::new(), 0);
    for word in variables.unused_assignments() {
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

fn words_of(tokens: &[(Token, usize)]) -> impl Iterator<Item = &ShellWord> {
    tokens.iter().filter_map(|(token, _)| {
        let (Token::Word(word) | Token::Redirection { target: word, .. }) = token else { return None };
        Some(word)
    })
}

/// Whether the word substitutes a command other than `echo`. Removing it could remove a step.
fn runs_command(word: &ShellWord) -> bool {
    word.parts.iter().any(|part| match part {
        WordPart::Substitution { tokens, .. } => {
            !words_of(tokens).take(1).any(|it| it.is_keyword("echo")) || words_of(tokens).any(runs_command)
        }
        WordPart::Array(elements) => elements.iter().any(runs_command),
        WordPart::Text { .. } | WordPart::Variable { .. } | WordPart::Braces(_) => false,
    })
}
