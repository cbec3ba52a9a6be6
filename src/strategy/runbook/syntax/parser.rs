//! Groups a runbook's tokens into statements: commands joined by `&&`, and `for` loops.

use std::iter::Peekable;
use std::ops::Range;

use super::SyntaxError;
use super::lexer::{ShellWord, Token, is_variable_name, tokenize};

/// The deepest nesting of `for` loops, which bounds the parser's recursion.
const MAX_SHELL_LOOP_DEPTH: usize = 8;

/// A shell statement of a runbook: commands joined by `&&`.
#[derive(Clone, Debug)]
pub(super) struct Statement {
    pub(super) commands: Vec<ShellCommand>,
    /// Whether the statement ends with `|| true`.
    pub(super) may_fail: bool,
    pub(super) range: Range<usize>,
}

/// One command of a shell statement in a runbook.
#[derive(Clone, Debug)]
pub(super) enum ShellCommand {
    /// A program and its arguments. Never empty.
    Simple(Vec<ShellWord>),
    Loop(ForLoop),
}

#[derive(Clone, Debug)]
pub(super) struct ForLoop {
    pub(super) line: usize,
    pub(super) variable: String,
    /// The list to iterate over. `None` if the loop's first line has an error, which has been reported.
    pub(super) items: Option<Vec<ShellWord>>,
    pub(super) body: Vec<Statement>,
}

/// Parses runbook `text` into shell statements. Its first line has the number `first_line`.
pub(super) fn parse_script(text: &str, first_line: usize, errors: &mut Vec<SyntaxError>) -> Vec<Statement> {
    let tokens = tokenize(text, first_line, errors).into_iter().peekable();
    Parser { tokens, line: first_line, end_offset: 0, loop_depth: 0, errors }.parse_statements()
}

struct Parser<'e> {
    tokens: Peekable<std::vec::IntoIter<(Token, usize)>>,
    line: usize,
    /// The byte offset in the runbook's text at which the most recently parsed word ends.
    end_offset: usize,
    loop_depth: usize,
    errors: &'e mut Vec<SyntaxError>,
}

impl Parser<'_> {
    fn next_if(&mut self, is_wanted: impl Fn(&Token) -> bool) -> Option<Token> {
        let (token, line) = self.tokens.next_if(|(token, _)| is_wanted(token))?;
        self.line = line;
        if let Token::Word(word) = &token {
            self.end_offset = word.byte_range.end;
        }
        Some(token)
    }

    fn eat(&mut self, token: &Token) -> bool {
        self.next_if(|next| next == token).is_some()
    }

    fn peek_word(&mut self) -> Option<&ShellWord> {
        if let (Token::Word(word), _) = self.tokens.peek()? { Some(word) } else { None }
    }

    fn eat_keyword(&mut self, keyword: &str) -> bool {
        self.next_if(|next| matches!(next, Token::Word(word) if word.is_keyword(keyword))).is_some()
    }

    fn take_words(&mut self) -> Vec<ShellWord> {
        let mut words = Vec::new();
        while let Some(Token::Word(word)) = self.next_if(|next| matches!(next, Token::Word(_))) {
            words.push(word);
        }
        words
    }

    /// Skips newlines and semicolons, and returns whether a token follows.
    fn skip_separators(&mut self) -> bool {
        while self.eat(&Token::Separator) {}
        self.tokens.peek().is_some()
    }

    fn report_error(&mut self, line: usize, message: &str, help: &str) {
        self.errors.push(SyntaxError::new(line, message.to_owned(), help));
    }

    /// Parses statements up to the end of the text or, inside a loop, up to its `done`.
    fn parse_statements(&mut self) -> Vec<Statement> {
        let mut statements = Vec::new();
        while self.skip_separators()
            && !(self.loop_depth > 0 && self.peek_word().is_some_and(|word| word.is_keyword("done")))
        {
            statements.push(self.parse_statement());
        }
        statements
    }

    fn parse_statement(&mut self) -> Statement {
        let start = self.peek_word().map(|word| word.byte_range.start).unwrap_or(self.end_offset);
        let mut commands = Vec::from_iter(self.parse_command());
        while self.eat(&Token::And) && self.expect_command_after("&&") {
            commands.extend(self.parse_command());
        }
        let may_fail = self.eat(&Token::Or) && self.expect_command_after("||");
        if may_fail && !matches!(&self.take_words()[..], [word] if word.is_keyword("true") || word.is_keyword(":")) {
            let help = "a failing command already stops the runbook; use `|| true` to continue instead";
            self.report_error(self.line, "`||` must be followed by `true`", help);
        }
        if self.next_if(|next| *next != Token::Separator).is_some() {
            self.report_error(self.line, "expected the end of the command", "start the next command on a new line");
            while self.next_if(|next| *next != Token::Separator).is_some() {}
        }
        Statement { commands, may_fail, range: start..self.end_offset }
    }

    /// Whether more text follows the shell operator that was just consumed. Reports an error if not.
    fn expect_command_after(&mut self, operator: &str) -> bool {
        let line = self.line;
        let continues = self.skip_separators();
        if !continues {
            self.errors.push(SyntaxError::incomplete(line, &format!("no command follows `{operator}`")));
        }
        continues
    }

    fn parse_command(&mut self) -> Option<ShellCommand> {
        let words = self.take_words();
        let Some(first) = words.first() else {
            let line = self.tokens.peek().map_or(self.line, |(_, line)| *line);
            let help = "put the operator at the end of a command";
            self.report_error(line, "expected a command before `&&` or `||`", help);
            return None;
        };
        let is_loop = ["for", "while", "until"].iter().any(|keyword| first.is_keyword(keyword));
        if is_loop { self.parse_loop(&words).map(ShellCommand::Loop) } else { Some(ShellCommand::Simple(words)) }
    }

    /// Parses the body of the loop whose first words are `header`.
    fn parse_loop(&mut self, header: &[ShellWord]) -> Option<ForLoop> {
        const FOR_LOOP_USAGE_HELP: &str = "write a loop as `for NAME in A B C; do COMMANDS; done`";
        let line = header.first()?.line;
        let variable = header.get(1).and_then(ShellWord::as_unquoted_literal).filter(|name| is_variable_name(name));
        let items = match header {
            [keyword, _, preposition, items @ ..] if keyword.is_keyword("for") && preposition.is_keyword("in") => {
                variable.map(|_| items)
            }
            _ => None,
        };
        if items.is_none() {
            self.report_error(line, "only `for` loops over a literal list are supported", FOR_LOOP_USAGE_HELP);
        }
        if !self.skip_separators() {
            self.errors.push(SyntaxError::incomplete(line, "the loop has no `do`"));
            return None;
        }
        if self.loop_depth == MAX_SHELL_LOOP_DEPTH {
            let message = format!("loops are nested more than {MAX_SHELL_LOOP_DEPTH} deep");
            self.report_error(line, &message, FOR_LOOP_USAGE_HELP);
            return None;
        }
        if !self.eat_keyword("do") {
            self.report_error(line, "the loop has no `do`", FOR_LOOP_USAGE_HELP);
        }
        self.loop_depth += 1;
        let body = self.parse_statements();
        self.loop_depth -= 1;
        if !self.eat_keyword("done") {
            self.errors.push(SyntaxError::incomplete(line, "the loop has no `done`"));
        }
        let variable = variable.unwrap_or_default().to_owned();
        Some(ForLoop { line, variable, items: items.map(<[ShellWord]>::to_vec), body })
    }
}
