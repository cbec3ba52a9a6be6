//! Splits a runbook into words and operators, as a POSIX shell does. Shell features that runbooks lack are errors.
//!
//! Libraries that split shell words drop the quoting, which variable expansion needs, and the line numbers.

use super::SyntaxError;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum WordPart {
    Text { text: String, is_quoted: bool },
    Variable { name: String, is_quoted: bool },
}

/// A shell word before its variables are expanded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ShellWord {
    pub(super) parts: Vec<WordPart>,
    /// The 1-based line on which the word starts.
    pub(super) line: usize,
    pub(super) byte_range: std::ops::Range<usize>,
    /// False if the word contains an error, which has been reported.
    pub(super) is_valid: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Token {
    Word(ShellWord),
    And,
    Or,
    /// A newline or `;`.
    Separator,
}

/// A backslash followed by a newline. Inside double quotes the lexer keeps both characters, so that errors in a quoted
/// `ssh` command get the right line number.
pub(super) const LINE_CONTINUATION: &str = "\\\n";

impl ShellWord {
    /// Whether the word is exactly this unquoted text.
    pub(super) fn is_keyword(&self, keyword: &str) -> bool {
        self.as_unquoted_literal() == Some(keyword)
    }

    /// The word's text, if it has no quotes and no variables.
    pub(super) fn as_unquoted_literal(&self) -> Option<&str> {
        if let [WordPart::Text { text, is_quoted: false }] = &self.parts[..] { Some(text) } else { None }
    }

    fn push_text(&mut self, more: &str, quoted: bool) {
        match self.parts.last_mut() {
            Some(WordPart::Text { text, is_quoted }) if *is_quoted == quoted => text.push_str(more),
            Some(WordPart::Text { .. } | WordPart::Variable { .. }) | None => {
                self.parts.push(WordPart::Text { text: more.to_owned(), is_quoted: quoted });
            }
        }
    }
}

pub(super) fn is_variable_name(name: &str) -> bool {
    name.starts_with(|c: char| !c.is_ascii_digit()) && name.chars().all(is_name_char)
}

fn is_name_char(c: char) -> bool {
    c.is_ascii_alphanumeric() || c == '_'
}

/// Splits runbook `text` into shell tokens, each with its line number, counted from `first_line`.
pub(super) fn tokenize(text: &str, first_line: usize, errors: &mut Vec<SyntaxError>) -> Vec<(Token, usize)> {
    let mut lexer = Lexer { text, byte_offset: 0, line: first_line, errors };
    let mut tokens = Vec::new();
    while lexer.byte_offset < text.len() {
        let line = lexer.line;
        tokens.extend(lexer.lex_token().map(|token| (token, line)));
    }
    tokens
}

struct Lexer<'t> {
    text: &'t str,
    byte_offset: usize,
    line: usize,
    errors: &'t mut Vec<SyntaxError>,
}

impl<'t> Lexer<'t> {
    fn rest(&self) -> &'t str {
        &self.text[self.byte_offset..]
    }

    fn advance(&mut self, bytes: usize) -> &'t str {
        let taken = &self.rest()[..bytes];
        self.byte_offset += bytes;
        self.line += taken.matches('\n').count();
        taken
    }

    fn eat(&mut self, prefix: &str) -> bool {
        self.rest().starts_with(prefix) && !self.advance(prefix.len()).is_empty()
    }

    fn next_char(&mut self) -> &'t str {
        self.advance(self.rest().chars().next().map_or(0, char::len_utf8))
    }

    fn take_while(&mut self, keep: impl Fn(char) -> bool) -> &'t str {
        self.advance(self.rest().find(|c| !keep(c)).unwrap_or(self.rest().len()))
    }

    fn skip_line_continuation(&mut self) -> bool {
        let line = self.line;
        let is_continued = self.eat(LINE_CONTINUATION) || self.eat("\\\r\n");
        if is_continued && self.rest().is_empty() {
            self.errors.push(SyntaxError::incomplete(line, "the last line ends with a backslash"));
        }
        is_continued
    }

    /// Consumes the next token, or some white space or a comment.
    fn lex_token(&mut self) -> Option<Token> {
        if self.eat(" ") || self.eat("\t") || self.eat("\r") || self.skip_line_continuation() {
            None
        } else if self.eat("#") {
            self.take_while(|c| c != '\n');
            None
        } else if self.eat("\n") || self.eat(";") {
            Some(Token::Separator)
        } else if self.eat("&&") {
            Some(Token::And)
        } else if self.eat("||") {
            Some(Token::Or)
        } else {
            Some(Token::Word(self.lex_word()))
        }
    }

    fn lex_word(&mut self) -> ShellWord {
        let byte_range = self.byte_offset..self.byte_offset;
        let mut word = ShellWord { parts: Vec::new(), line: self.line, byte_range, is_valid: true };
        while let Some(next) = self.rest().chars().next() {
            let rest = self.rest();
            match next {
                ' ' | '\t' | '\r' | '\n' | ';' => break,
                '&' | '|' if rest.starts_with("&&") || rest.starts_with("||") => break,
                '|' => self.reject_operator(&mut word, "a pipe"),
                '&' => self.reject_operator(&mut word, "a background job (`&`)"),
                '<' | '>' => self.reject_operator(&mut word, "a redirection or here-document"),
                '(' | ')' => self.reject_operator(&mut word, "a subshell, function or array"),
                '{' | '}' => self.reject_operator(&mut word, "brace expansion or grouping"),
                '\'' => self.lex_single_quoted(&mut word),
                '"' => self.lex_double_quoted(&mut word),
                '$' | '`' => self.lex_expansion(&mut word, false),
                '\\' if self.skip_line_continuation() => {}
                '\\' => {
                    self.next_char();
                    word.push_text(self.next_char(), true);
                }
                _ => word.push_text(self.next_char(), false),
            }
        }
        word.byte_range.end = self.byte_offset;
        word
    }

    fn reject_operator(&mut self, word: &mut ShellWord, feature: &str) {
        self.report_unsupported(word, feature);
        self.next_char();
    }

    /// Reports an unsupported shell feature, unless the word already has an error.
    fn report_unsupported(&mut self, word: &mut ShellWord, feature: &str) {
        if std::mem::take(&mut word.is_valid) {
            let help = "a runbook is simulated, never executed; write plain commands with literal values";
            self.errors.push(SyntaxError::new(self.line, format!("{feature} is not supported in a runbook"), help));
        }
    }

    fn expect_closing_quote(&mut self, word: &mut ShellWord, quote: &str, opening_line: usize) {
        if !self.eat(quote) {
            word.is_valid = false;
            self.errors.push(SyntaxError::incomplete(opening_line, &format!("the quote {quote} is never closed")));
        }
    }

    fn lex_single_quoted(&mut self, word: &mut ShellWord) {
        let opened = self.line;
        self.next_char();
        word.push_text(self.take_while(|c| c != '\''), true);
        self.expect_closing_quote(word, "'", opened);
    }

    fn lex_double_quoted(&mut self, word: &mut ShellWord) {
        let opened = self.line;
        self.next_char();
        loop {
            word.push_text(self.take_while(|c| !matches!(c, '"' | '$' | '`' | '\\')), true);
            if self.rest().starts_with(['$', '`']) {
                self.lex_expansion(word, true);
            } else if self.skip_line_continuation() {
                word.push_text(LINE_CONTINUATION, true);
            } else if self.eat("\\") {
                let escapes = self.rest().starts_with(['"', '$', '`', '\\']);
                word.push_text(if escapes { self.next_char() } else { "\\" }, true);
            } else {
                return self.expect_closing_quote(word, "\"", opened);
            }
        }
    }

    /// Consumes an expansion that starts with `$` or a backtick.
    fn lex_expansion(&mut self, word: &mut ShellWord, is_quoted: bool) {
        let closing = if self.eat("$(") { Some(')') } else { self.eat("`").then_some('`') };
        if let Some(closing) = closing {
            self.report_unsupported(word, "command substitution");
            self.take_while(|c| c != closing && c != '\n');
            self.eat(closing.encode_utf8(&mut [0; 4]));
            return;
        }
        self.next_char();
        let is_braced = self.eat("{");
        let name = self.take_while(is_name_char);
        if is_variable_name(name) && (!is_braced || self.eat("}")) {
            word.parts.push(WordPart::Variable { name: name.to_owned(), is_quoted });
        } else {
            self.report_unsupported(word, "an expansion other than $NAME or ${NAME}");
        }
    }
}
