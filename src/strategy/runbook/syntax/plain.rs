//! Splits a shell script that is not a runbook, such as a preStop hook, into its commands without expanding them.

use super::lexer::{Token, tokenize_plain};
use super::word::{ShellWord, WordPart};

/// Stands in a word for a part whose value only a shell could tell.
pub(crate) const EXPANSION: char = '$';
/// The keywords that open a compound command, each with the one that closes it.
const COMPOUNDS: [(&str, &str); 3] = [("if", "fi"), ("do", "done"), ("{", "}")];
/// The keywords that stand before a command.
const LEADING_KEYWORDS: [&str; 9] = ["if", "then", "else", "elif", "while", "until", "do", "!", "{"];

/// The operator before a command.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Link {
    #[default]
    Sequence,
    And,
    Or,
    Pipe,
}

#[derive(Debug, Default)]
pub(crate) struct PlainCommand {
    /// The program and its arguments, without quotes, keywords, assignments and redirections.
    pub(crate) words: Vec<String>,
    pub(crate) link: Link,
    pub(crate) is_background: bool,
    /// Whether a word or an assignment has an expansion.
    pub(crate) expands: bool,
    /// Whether it is part of a loop, a condition or a group, so that it may not run exactly once.
    pub(crate) is_nested: bool,
}

#[derive(Debug, Default)]
pub(crate) struct PlainScript {
    pub(crate) commands: Vec<PlainCommand>,
    /// Whether the script uses a feature that is not understood, so that `commands` may be wrong.
    pub(crate) is_doubtful: bool,
}

impl PlainScript {
    /// `None` if a POSIX shell reports a syntax error.
    pub(crate) fn parse(text: &str) -> Option<PlainScript> {
        // Unlike a runbook, such a script does not end its lines with a carriage return.
        let text = text.replace('\r', "\u{fffd}") + "\n";
        let mut errors = Vec::new();
        let tokens = tokenize_plain(&text, &mut errors);
        let mut reader = Reader::default();
        for (index, (token, line)) in tokens.iter().enumerate() {
            let ends_line = tokens.get(index + 1).is_none_or(|(_, next)| next > line);
            reader.read(token, ends_line);
        }
        // In dash, `&>` starts a background job.
        let is_doubtful = !errors.is_empty() || reader.is_doubtful || text.contains("&>");
        let is_unclosed = !reader.open.is_empty() || reader.current.link != Link::Sequence;
        let is_invalid =
            errors.iter().any(|error| error.is_incomplete) || errors.is_empty() && (reader.is_invalid || is_unclosed);
        (!is_invalid).then_some(PlainScript { commands: reader.commands, is_doubtful })
    }
}

#[derive(Default)]
struct Reader {
    commands: Vec<PlainCommand>,
    current: PlainCommand,
    /// Whether `current` has a word, an assignment or a redirection, or closes a compound command.
    has_begun: bool,
    /// The keywords that would close the open compound commands.
    open: Vec<&'static str>,
    /// Whether the script defines a function or an array.
    is_doubtful: bool,
    is_invalid: bool,
}

impl Reader {
    fn read(&mut self, token: &Token, ends_line: bool) {
        match token {
            Token::Word(word) => self.add_word(word),
            Token::Redirection { .. } | Token::Document(_) => self.has_begun = true,
            Token::Parentheses => {
                self.is_doubtful = true;
                self.current.words.clear();
                self.has_begun = false;
            }
            Token::Separator if !self.has_begun && ends_line => {}
            Token::Separator => self.end_command(Link::Sequence),
            Token::And => self.end_command(Link::And),
            Token::Or => self.end_command(Link::Or),
            Token::Pipe => self.end_command(Link::Pipe),
            Token::Background(_) => {
                self.end_command(Link::Sequence);
                let start = self.commands.iter().rposition(|command| command.link == Link::Sequence);
                self.commands[start.unwrap_or(0)..].iter_mut().for_each(|command| command.is_background = true);
            }
        }
    }

    fn add_word(&mut self, word: &ShellWord) {
        let keyword = word.as_unquoted_literal().filter(|_| !self.has_begun).unwrap_or_default();
        if LEADING_KEYWORDS.contains(&keyword) {
            self.is_invalid |= ["then", "else", "elif"].contains(&keyword) && self.open.last() != Some(&"fi");
            self.open.extend(COMPOUNDS.iter().find(|(opening, _)| *opening == keyword).map(|(_, closing)| *closing));
            self.current.is_nested = true;
            return;
        }
        self.has_begun = true;
        self.current.expands |= text_of(word).contains(EXPANSION);
        self.is_doubtful |= word.parts.iter().any(|part| matches!(part, WordPart::Array(_)));
        if COMPOUNDS.iter().any(|(_, closing)| *closing == keyword) {
            self.is_invalid |= self.open.pop() != Some(keyword);
            self.current.is_nested = true;
        } else if !self.current.words.is_empty() || word.assigned_name().is_none() {
            self.current.words.push(text_of(word));
        }
    }

    fn end_command(&mut self, next: Link) {
        self.is_invalid |= !std::mem::take(&mut self.has_begun);
        self.current.is_nested |= !self.open.is_empty();
        let next = PlainCommand { link: next, ..PlainCommand::default() };
        self.commands.push(std::mem::replace(&mut self.current, next));
    }
}

fn text_of(word: &ShellWord) -> String {
    let mut result = String::new();
    for part in &word.parts {
        match part {
            WordPart::Text { text, .. } => result += text,
            WordPart::Variable { .. } | WordPart::Substitution { .. } | WordPart::Braces(_) | WordPart::Array(_) => {
                result.push(EXPANSION);
            }
        }
    }
    if !word.is_valid {
        result.push(EXPANSION);
    }
    result
}
