//! Masks the environment values, arguments and data of Secrets that a runbook's commands pass on: to a node's shell, to
//! `kubectl set env`, or in a manifest or a patch. Quotes and line breaks stay, so the runbook has the same steps.

use std::collections::BTreeSet;
use std::ops::Range;

use super::MAX_DEPTH;
use super::lexer::{Token, tokenize_from};
use super::parser::parse_tokens;
use super::redact::{runs_command, unused_assignments, words_of};
use super::word::{Document, ShellWord, WordPart, is_variable_name};
use crate::base::Collect;
use crate::config::private::{LineScanner, is_harmless};
use crate::strategy::runbook::tools::{SUPPORTED_RUNBOOK_PROGRAMS, program_name};

/// Means the same inside any quotes.
const MASK: &str = "MASKED";
/// The programs whose last argument is a script.
const SHELLS: [&str; 3] = ["ssh", "sh", "bash"];
/// The most settings that are looked for before a program. An estimate.
const MAX_SETTINGS: usize = 100;
/// How often the runbook's bytes may be read again as parts of quoted words. An estimate, far above what quotes need.
const MAX_RESCANS: usize = 32;
/// Parts of a patch that may set a private value, in lower case.
const PRIVATE_PATCH_WORDS: [&str; 6] = ["env", "args", "command", "stringdata", "\"data", "/data"];

pub(super) fn mask_commands(runbook: &str) -> String {
    let script = Excerpt { text: runbook.to_owned(), origins: (0..runbook.len()).map(|at| at..at + 1).collect_vec() };
    let budget = runbook.len() * MAX_RESCANS;
    let mut masker = Masker { fates: vec![Fate::Kept; runbook.len()], budget, ..Masker::default() };
    masker.scan(&script, &tokenize_from(runbook, 0, 1, &mut Vec::new()));
    for (name, value) in std::mem::take(&mut masker.assignments) {
        if masker.environments.contains(&name) {
            masker.mask_environment(&value);
        }
    }
    let mut masked = String::new();
    for (at, character) in runbook.char_indices() {
        match masker.fates[at] {
            Fate::Kept => masked.push(character),
            Fate::Replaced => masked.push_str(MASK),
            Fate::Removed => {}
        }
    }
    masked
}

/// A part of the runbook, perhaps without some levels of quotes.
#[derive(Clone, Default)]
struct Excerpt {
    text: String,
    /// For each byte, the bytes of the runbook that stand for it.
    origins: Vec<Range<usize>>,
}

impl Excerpt {
    /// Empty for the range of a token that a syntax error has cut off.
    fn slice(&self, range: Range<usize>) -> Excerpt {
        let Some(text) = self.text.get(range.clone()) else { return Excerpt::default() };
        Excerpt { text: text.to_owned(), origins: self.origins[range].to_vec() }
    }

    fn after(&self, offset: usize) -> Excerpt {
        self.slice(offset..self.text.len())
    }

    /// What follows the first `=`.
    fn value(&self) -> Excerpt {
        self.text.find('=').map_or_else(Excerpt::default, |sign| self.after(sign + 1))
    }

    fn assigned_name(&self) -> Option<&str> {
        self.text.split_once('=').map(|(name, _)| name).filter(|name| is_variable_name(name))
    }

    fn is_program(&self) -> bool {
        let name = program_name(&self.text);
        name == "sudo" || SHELLS.contains(&name) || SUPPORTED_RUNBOOK_PROGRAMS.contains(&name)
    }

    /// Removes one level of quotes and escapes, and leaves expansions as they are.
    fn unquoted(&self) -> Excerpt {
        let mut plain = Excerpt::default();
        let mut quote = None;
        let mut characters = self.text.char_indices().peekable();
        while let Some((at, character)) = characters.next() {
            let escapes = |next: char| quote.is_none() || quote == Some('"') && "\"$`\\\n".contains(next);
            if let Some((end, next)) = characters.next_if(|(_, next)| character == '\\' && escapes(*next)) {
                if next != '\n' {
                    plain.push(next, self.origins[at].start..self.origins[end].end);
                }
            } else if quote == Some(character) {
                quote = None;
            } else if quote.is_none() && matches!(character, '"' | '\'') {
                quote = Some(character);
            } else {
                plain.push(character, self.origins[at].clone());
            }
        }
        plain
    }

    fn push(&mut self, character: char, origin: Range<usize>) {
        self.text.push(character);
        self.origins.resize(self.text.len(), origin);
    }
}

/// What becomes of the character that starts at a byte of the runbook.
#[derive(Clone, Copy)]
enum Fate {
    Kept,
    Replaced,
    Removed,
}

#[derive(Default)]
struct Masker {
    fates: Vec<Fate>,
    /// The number of enclosing words.
    depth: usize,
    /// The bytes of quoted words that may still be read. Each `$(...)` in one multiplies the work.
    budget: usize,
    /// Each variable with a value that it gets.
    assignments: Vec<(String, Excerpt)>,
    /// The variables that are expanded where `NAME=VALUE` would set the environment.
    environments: BTreeSet<String>,
}

impl Masker {
    fn mask(&mut self, value: &Excerpt) {
        if is_harmless(&value.text) {
            return;
        }
        let content = value.text.char_indices().filter(|(_, character)| !matches!(character, '\n' | '\r'));
        for (index, (at, _)) in content.enumerate() {
            let origin = value.origins[at].clone();
            self.fates[origin.clone()].fill(Fate::Removed);
            if index == 0 {
                self.fates[origin.start] = Fate::Replaced;
            }
        }
    }

    fn scan(&mut self, script: &Excerpt, tokens: &[(Token, usize)]) {
        let mut words = Vec::new();
        for (token, _) in tokens {
            match token {
                Token::Word(word) => words.push(word),
                Token::Document(document) => self.mask_document(script, document),
                Token::Redirection { .. } => {}
                Token::And | Token::Or | Token::Pipe | Token::Background(_) | Token::Parentheses | Token::Separator => {
                    self.scan_command(script, &std::mem::take(&mut words));
                }
            }
        }
        self.scan_command(script, &words);
    }

    fn scan_command(&mut self, script: &Excerpt, words: &[&ShellWord]) {
        let texts = words.iter().map(|word| script.slice(word.byte_range.clone()).unquoted()).collect_vec();
        let roles = roles(&texts);
        let calls_shell = texts.iter().any(|text| SHELLS.contains(&program_name(&text.text)));
        for (index, (word, text)) in words.iter().zip(&texts).enumerate() {
            self.scan_parts(script, word);
            match roles[index] {
                // A mask could remove a step.
                _ if runs_command(word) => {}
                Role::Environment => self.mask_setting(word, text),
                Role::Argument => self.mask(text),
                Role::Patch => self.mask_patch(text),
                Role::Other => {}
            }
            if let Some(name) = word.assigned_name() {
                self.assignments.push((name.to_owned(), text.value()));
            }
            let is_array = word.parts.iter().any(|part| matches!(part, WordPart::Array(_)));
            let is_quoted = text.text.len() < word.byte_range.len();
            if roles[index] == Role::Other && is_quoted && !is_array {
                let inner = if word.assigned_name().is_some() { text.value() } else { text.clone() };
                self.scan_quoted(&inner, calls_shell && index + 1 == words.len());
            }
        }
    }

    fn scan_parts(&mut self, script: &Excerpt, word: &ShellWord) {
        for part in &word.parts {
            match part {
                WordPart::Substitution { tokens, .. } => self.scan(script, tokens),
                WordPart::Array(elements) => self.scan_command(script, &elements.iter().collect_vec()),
                WordPart::Text { .. } | WordPart::Variable { .. } | WordPart::Braces(_) => {}
            }
        }
    }

    /// Scans a word that may be a script, which a shell gets directly, or through a variable or a function.
    fn scan_quoted(&mut self, word: &Excerpt, is_script: bool) {
        if self.depth == MAX_DEPTH || word.text.len() > self.budget || !word.text.contains(char::is_whitespace) {
            return;
        }
        self.budget -= word.text.len();
        let tokens = tokenize_from(&word.text, 0, 1, &mut Vec::new());
        self.depth += 1;
        self.scan(word, &tokens);
        self.depth -= 1;
        let has_program = words_of(&tokens).any(|it| word.slice(it.byte_range.clone()).is_program());
        if is_script || has_program {
            let statements = parse_tokens(tokens, 1, &mut Vec::new());
            for assignment in unused_assignments(&statements) {
                self.mask(&word.slice(assignment.byte_range.clone()).unquoted().value());
            }
        }
    }

    /// Masks `NAME=VALUE` or `--env=NAME=VALUE`, or notes a variable that may expand to such words.
    fn mask_setting(&mut self, word: &ShellWord, text: &Excerpt) {
        if let [WordPart::Variable { name, .. }] = &word.parts[..] {
            self.environments.insert(name.clone());
        }
        let setting = if text.text.starts_with("--env=") { text.value() } else { text.clone() };
        self.mask(&setting.value());
    }

    /// Masks the settings in the value of a variable. Names in lower case could be those of labels.
    fn mask_environment(&mut self, value: &Excerpt) {
        let start = usize::from(value.text.starts_with('('));
        let list = value.slice(start..value.text.len() - usize::from(start > 0 && value.text.ends_with(')')));
        for (token, _) in tokenize_from(&list.text, 0, 1, &mut Vec::new()) {
            let Token::Word(word) = token else { continue };
            if word.assigned_name().is_some_and(|name| !name.contains(char::is_lowercase)) {
                self.mask(&list.slice(word.byte_range).unquoted().value());
            }
        }
    }

    fn mask_patch(&mut self, patch: &Excerpt) {
        let text = patch.text.to_lowercase();
        if PRIVATE_PATCH_WORDS.iter().any(|word| text.contains(word)) {
            self.mask_manifest(patch, false);
        }
    }

    fn mask_document(&mut self, script: &Excerpt, document: &Document) {
        let lines = script.slice(document.lines.clone());
        let body_end = lines.text.trim_end_matches(['\r', '\n']).rfind('\n').map_or(0, |newline| newline + 1);
        self.mask_manifest(&lines.slice(0..body_end), runs_command(&document.word));
    }

    fn mask_manifest(&mut self, manifest: &Excerpt, runs_commands: bool) {
        let mut scanner = LineScanner::default();
        let mut start = 0;
        for line in manifest.text.split_inclusive('\n') {
            let private = scanner.private_start(line).filter(|_| !(runs_commands && line.contains("$(")));
            if let Some(offset) = private {
                self.mask(&manifest.slice(start + offset..start + line.len()));
            }
            start += line.len();
        }
    }
}

/// What a word is to its command.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Role {
    /// It sets an environment variable, if it has the form `NAME=VALUE`.
    Environment,
    /// An argument of a container.
    Argument,
    Patch,
    Other,
}

fn roles(words: &[Excerpt]) -> Vec<Role> {
    let mut roles = vec![Role::Other; words.len()];
    mark_prefixes(words, &mut roles);
    let find = |wanted: &str| words.iter().position(|word| word.text == wanted).unwrap_or(words.len());
    let env = if find("set") < find("env") { find("env") } else { words.len() };
    let dashes = if find("create") < find("--") { find("--") } else { words.len() };
    let patch = find("patch");
    for index in 1..words.len() {
        let previous = words[index - 1].text.as_str();
        let word = words[index].text.as_str();
        let is_flag = word.starts_with('-') && !word.starts_with("--env=") && !word.starts_with("-e");
        let is_patch = ["-p", "--patch"].iter().any(|flag| previous == *flag || word.starts_with(flag));
        if index > env && !is_flag && !["-l", "--selector"].contains(&previous) {
            roles[index] = Role::Environment;
        } else if index > dashes {
            roles[index] = Role::Argument;
        } else if index > patch && is_patch {
            roles[index] = Role::Patch;
        }
    }
    roles
}

/// Marks the settings that follow `sudo` or precede a program. Those that start a command are left out like any unused
/// variable.
fn mark_prefixes(words: &[Excerpt], roles: &mut [Role]) {
    let may_set = |word: &Excerpt| word.assigned_name().is_some() || word.text.starts_with('$');
    let is_prefix = |word: &Excerpt| may_set(word) || word.text == "sudo" || word.text.starts_with('-');
    let leading = words.iter().take_while(|word| is_prefix(word)).count();
    let mut follows_sudo = false;
    for (index, word) in words.iter().enumerate() {
        follows_sudo = word.text == "sudo" || follows_sudo && is_prefix(word);
        let is_own = index < leading && word.assigned_name().is_some();
        // A limit keeps a long list of words from taking quadratic time.
        let next = words[index..].iter().take(MAX_SETTINGS).find(|word| !may_set(word));
        if may_set(word) && !is_own && (follows_sudo || next.is_some_and(Excerpt::is_program)) {
            roles[index] = Role::Environment;
        }
    }
}
