//! Expands braces, variables and command substitutions in shell words. The results ("fields") are a command's words.

use std::sync::Arc;

use super::expand::{Expander, Location, OVERHEAD_BYTES};
use super::lexer::{LINE_CONTINUATION, Token};
use super::parser::{Pipe, ShellCommand, Statement, parse_tokens};
use super::shell::Shell;
use super::word::{ARGUMENTS, Form, ShellWord, WordPart, is_variable_name};
use crate::base::Collect;
use crate::strategy::runbook::tools::arguments::UsageError;
use crate::strategy::runbook::tools::filters::{self, Filter};
use crate::strategy::runbook::tools::node_list::{self, NodeList};
use crate::strategy::runbook::tools::{self, RunbookCommandKind};

/// Variables that every shell has, and that only end up in paths and user names. Each expands to its own name.
const OPAQUE_VARIABLES: [(&str, &str); 5] =
    [("0", "$0"), ("HOME", "$HOME"), ("PATH", "$PATH"), ("PWD", "$PWD"), ("USER", "$USER")];

impl Expander<'_> {
    /// Reports `result`'s error, if it has one.
    pub(super) fn reported<T>(&mut self, line: usize, result: Result<T, UsageError>) -> Option<T> {
        result.map_err(|usage| self.report_error(line, usage)).ok()
    }

    /// Expands `words`, splitting unquoted values at white space as bash does. `None` on error.
    pub(super) fn expand_words(&mut self, words: &[ShellWord], shell: &Shell) -> Option<Vec<String>> {
        let mut fields = Vec::new();
        for word in words {
            for parts in self.expand_braces(word.is_valid.then_some(word)?)? {
                let mut field: Option<String> = None;
                for part in &parts {
                    let mut pieces = self.expand_part(part, word.line, shell)?;
                    let is_split = matches!(
                        part,
                        WordPart::Variable { is_quoted: false, .. } | WordPart::Substitution { is_quoted: false, .. }
                    );
                    if is_split {
                        let text = pieces.join(" ").replace(LINE_CONTINUATION, "");
                        pieces = text.split(char::is_whitespace).map(str::to_owned).collect_vec();
                    }
                    for (index, piece) in pieces.iter().enumerate() {
                        fields.extend(field.take_if(|_| index > 0));
                        if !is_split || !piece.is_empty() {
                            field.get_or_insert_default().push_str(piece);
                        }
                    }
                }
                fields.extend(field);
            }
        }
        Some(fields)
    }

    /// Returns the word's parts once for each combination of the items in its braces.
    fn expand_braces(&mut self, word: &ShellWord) -> Option<Vec<Vec<WordPart>>> {
        let mut copies = vec![Vec::new()];
        for part in &word.parts {
            let WordPart::Braces(inside) = part else {
                copies.iter_mut().for_each(|copy| copy.push(part.clone()));
                continue;
            };
            let items = match inside.split_once("..").filter(|_| !inside.contains(',')) {
                Some((first, last)) => self.expand_range(first, last, word.line)?,
                None => inside.split(',').map(str::to_owned).collect_vec(),
            };
            let size = word.byte_range.len() + word.parts.len() * OVERHEAD_BYTES;
            self.charge(copies.len().saturating_mul(items.len()).saturating_mul(size), word.line)?;
            let extended = |copy: &Vec<WordPart>, item: &String| {
                let text = (!item.is_empty()).then(|| WordPart::Text { text: item.clone(), is_quoted: false });
                copy.iter().cloned().chain(text).collect_vec()
            };
            copies = copies.iter().flat_map(|copy| items.iter().map(|item| extended(copy, item))).collect_vec();
        }
        Some(copies)
    }

    /// The items of `{first..last}`.
    fn expand_range(&mut self, first: &str, last: &str, line: usize) -> Option<Vec<String>> {
        let number = |text: &str| text.parse::<u32>().ok().filter(|_| !text.starts_with('+'));
        let invalid = || UsageError::new(format!("the range {first}..{last} is not supported"), "write it as {1..3}");
        let (from, to) = self.reported(line, number(first).zip(number(last)).ok_or_else(invalid))?;
        let is_padded = [first, last].iter().any(|text| text.len() > 1 && text.starts_with('0'));
        let width = if is_padded { first.len().max(last.len()) } else { 0 };
        self.charge((from.abs_diff(to) as usize).saturating_mul(OVERHEAD_BYTES + width), line)?;
        let at = |step: u32| if from <= to { from + step } else { from - step }.to_string();
        let padded = |text: String| "0".repeat(width.saturating_sub(text.len())) + &text;
        Some((0..=from.abs_diff(to)).map(at).map(padded).collect_vec())
    }

    /// Returns one text, or one for each element of `${NAME[@]}`. `None` if the value is unknown or too large.
    fn expand_part(&mut self, part: &WordPart, line: usize, shell: &Shell) -> Option<Vec<String>> {
        let pieces = match part {
            WordPart::Text { text, .. } => vec![text.clone()],
            // Braces in an assignment are plain text.
            WordPart::Braces(inside) => vec![format!("{{{inside}}}")],
            WordPart::Variable { name, form, .. } => self.reported(line, read_variable(name, form, shell))??,
            WordPart::Substitution { tokens, .. } => vec![self.substitute(tokens, line, shell)?],
            WordPart::Array(_) => {
                let error = UsageError::new("an array is not valid here", "put `NAME=(A B C)` on its own line");
                return self.reported(line, Err(error));
            }
        };
        let bytes = pieces.iter().map(String::len).sum::<usize>() + pieces.len().saturating_sub(1) * OVERHEAD_BYTES;
        self.charge(bytes, line).map(|()| pieces)
    }

    /// Runs assignments, with or without a builtin such as `export` before them.
    pub(super) fn declare(&mut self, words: &[ShellWord], shell: &mut Shell) -> Result<(), UsageError> {
        let builtin = words.first().filter(|word| word.is_declaration()).and_then(ShellWord::as_unquoted_literal);
        let is_local = builtin == Some("local") || builtin == Some("declare") && shell.is_in_function();
        let is_readonly = builtin == Some("readonly") || words.iter().any(|word| word.is_keyword("-r"));
        let mut pending = Vec::new();
        for word in
            words[usize::from(builtin.is_some())..].iter().filter(|it| !it.is_keyword("-a") && !it.is_keyword("-r"))
        {
            let Some(name) = word.assigned_name().or(word.as_unquoted_literal().filter(|it| is_variable_name(it)))
            else {
                let message = format!("`{}` takes only assignments, -a and -r", builtin.unwrap_or_default());
                return Err(UsageError::new(message, "write NAME=VALUE"));
            };
            let value = word.assigned_name().map(|_| self.expand_value(word, name, shell));
            shell.step = self.runbook.steps.len();
            // These builtins expand all their arguments before they assign the first.
            match value {
                Some(value) if matches!(builtin, None | Some("export")) => value.assign(name, shell)?,
                value => pending.push((name, value)),
            }
        }
        for (name, value) in pending {
            if is_local {
                shell.make_local(name)?;
            }
            value.map_or(Ok(()), |value| value.assign(name, shell))?;
            if is_readonly {
                shell.make_readonly(name);
            }
        }
        Ok(())
    }

    /// The value that `word` assigns to the variable `name`.
    fn expand_value(&mut self, word: &ShellWord, name: &str, shell: &Shell) -> Value {
        if let [_, WordPart::Array(elements)] = &word.parts[..] {
            return Value::Array(self.expand_words(elements, shell).filter(|_| word.is_valid));
        }
        let parts = word.parts.iter().map(|part| Some(self.expand_part(part, word.line, shell)?.join(" ")));
        let text = parts.collect::<Option<String>>().filter(|_| word.is_valid);
        Value::Text(text.map(|text| text[name.len() + 1..].to_owned()))
    }

    /// The command in `$(...)`.
    pub(super) fn parse_substitution(&mut self, tokens: &[(Token, usize)], line: usize, shell: &Shell) -> Option<Pipe> {
        self.charge(tokens.len() * OVERHEAD_BYTES, line)?;
        let statements = parse_tokens(tokens.to_vec(), line, &mut self.runbook.errors);
        let hides_output = tokens.iter().any(|(token, _)| matches!(token, Token::Redirection { is_stdout: true, .. }));
        let (commands, files) = match &statements[..] {
            [Statement { commands, handler: None, files, is_job: false, .. }] if !hides_output => {
                (&commands[..], files)
            }
            _ => return self.reported(line, Err(unsupported("with `;`, `&`, `||` or `>`"))),
        };
        let [ShellCommand::Simple(pipe)] = commands else {
            return self.reported(line, Err(unsupported("of several commands")));
        };
        self.check_files(files, shell);
        Some(pipe.clone())
    }

    /// The output of the command in `$(...)`.
    fn substitute(&mut self, tokens: &[(Token, usize)], line: usize, shell: &Shell) -> Option<String> {
        let Pipe { words, filters, .. } = &self.parse_substitution(tokens, line, shell)?;
        let fields = self.expand_words(words, shell)?.iter().map(|it| it.replace(LINE_CONTINUATION, "")).collect_vec();
        let stages = self.expand_stages(filters, shell)?;
        let (filters, filter_text) = self.parse_filters(&stages, shell, line)?;
        let output = match fields.iter().map(String::as_str).collect_vec()[..] {
            [name, ..] if shell.functions.contains_key(name) => Err(unsupported("of a function")),
            [..] if shell.variables.contains_key("IFS") => Err(unsupported("after an assignment to IFS")),
            // Each call gives another text, as it may in a real shell.
            ["date", ..] if filters.is_empty() => {
                tools::parse_command(&fields, None).map(|_| format!("DATE{}", self.runbook.steps.len()))
            }
            ["echo", ref rest @ ..] if rest.iter().all(|it| !it.starts_with('-') && !it.contains('\\')) => {
                Ok(filters::apply(&filters, &(rest.join(" ") + "\n")).text)
            }
            ["seq", last] | ["seq", _, last] => {
                let first = if fields.len() == 3 { &fields[1] } else { "1" };
                let [first, last] = [first, last].map(|text| text.parse::<u32>().ok());
                let range = first.zip(last).filter(|(first, last)| first <= last);
                let (first, last) = self.reported(line, range.ok_or_else(|| unsupported("of this `seq`")))?;
                let lines = self.expand_range(&first.to_string(), &last.to_string(), line)?.join("\n");
                Ok(filters::apply(&filters, &(lines + "\n")).text)
            }
            [program, ..] if tools::program_name(program) == "kubectl" => {
                Ok(self.list_nodes(&fields, (filters, filter_text), Location::of(words, shell)?, shell)?)
            }
            [..] => Err(unsupported(&format!("of `{}`", fields.first().map_or("", String::as_str)))),
        };
        self.reported(line, output).map(|text| text.trim_end_matches('\n').to_owned())
    }

    /// Lists the cluster's initial nodes, and adds a step which checks that the list is the same when it runs.
    fn list_nodes(
        &mut self,
        words: &[String],
        (filters, text): (Vec<Filter>, String),
        at: Location,
        shell: &Shell,
    ) -> Option<String> {
        let mut list = self.reported(at.first_line, NodeList::parse(&words[1..], filters))?;
        if let Some((spec, layout)) = self.cluster {
            let nodes = node_list::initial_nodes(spec, layout);
            self.charge(nodes.len() * OVERHEAD_BYTES, at.first_line)?;
            list.expected = Some(self.reported(at.first_line, list.output(nodes))?);
        }
        let output = list.expected.clone();
        self.add_step(at, "kubectl get".to_owned(), words, shell.host.clone(), RunbookCommandKind::NodeList(list));
        Arc::get_mut(self.runbook.steps.last_mut()?)?.text += &text;
        output
    }
}

fn unsupported(what: &str) -> UsageError {
    let help = "supported: `kubectl get nodes`, `date`, `echo` and `seq`, with filters such as `grep`";
    UsageError::new(format!("command substitution {what} is not supported"), help)
}

/// The right side of an assignment. `None` if it is unknown.
enum Value {
    Text(Option<String>),
    Array(Option<Vec<String>>),
}

impl Value {
    fn assign(self, name: &str, shell: &mut Shell) -> Result<(), UsageError> {
        match self {
            Value::Text(text) => shell.set_first(name, text),
            Value::Array(elements) => shell.set_array(name, elements),
        }
    }
}

/// `Ok(None)` if the variable's value is unknown.
fn read_variable(name: &str, form: &Form, shell: &Shell) -> Result<Option<Vec<String>>, UsageError> {
    if shell.variables.get(name).is_some_and(|variable| variable.is_uncertain) {
        let message = format!("the value of `${name}` depends on whether a command fails");
        return Err(UsageError::new(message, "assign it on its own line, before the command that may fail"));
    }
    let elements = match shell.variables.get(name).map(|variable| variable.elements.as_deref()) {
        Some(None) => return Ok(None),
        Some(elements) => elements,
        None => (name == ARGUMENTS).then_some(&[][..]),
    };
    let pieces = match form {
        Form::Element(index, modifier) => {
            let opaque = OPAQUE_VARIABLES.iter().find(|(known, _)| *known == name).map(|(_, text)| *text);
            let value = elements.map_or(opaque, |elements| elements.get(*index).map(String::as_str));
            modifier.as_ref().map_or(value, |modifier| modifier.apply(value)).map(|value| vec![value.to_owned()])
        }
        Form::Each => elements.map(<[String]>::to_vec),
        Form::Joined => elements.map(|elements| vec![elements.join(" ")]),
        Form::Count => elements.map(|elements| vec![elements.len().to_string()]),
    };
    pieces.map(Some).ok_or_else(|| not_set(name, form, shell))
}

fn not_set(name: &str, form: &Form, shell: &Shell) -> UsageError {
    let index = if let Form::Element(index, _) = form { *index } else { 0 };
    let help = match shell.outermost_ssh_end_offset {
        Some(_) if shell.host.is_none() => "use double quotes around the command, so that your shell expands it",
        Some(_) => "the node does not know your variables; use double quotes around the command",
        None if name != ARGUMENTS => "assign it on an earlier line; your environment is not read",
        None if shell.is_in_function() => "pass it in the call of the function",
        None => "a runbook gets no arguments; add `set -- VALUE...` at its top",
    };
    let subject = match (name, index) {
        (ARGUMENTS, _) => format!("argument `${}`", index + 1),
        (_, 0) => format!("variable `{name}`"),
        (_, _) => format!("element `{name}[{index}]`"),
    };
    UsageError::new(format!("the {subject} is not set"), help)
}
