//! Expands a simple command with its here-document, its pipe and its redirection.

use std::path::Path;
use std::sync::Arc;

use super::MAX_DEPTH;
use super::expand::{Expander, Location, strip_sudo_and_env};
use super::lexer::LINE_CONTINUATION;
use super::parser::Pipe;
use super::shell::Shell;
use super::word::{Document, ShellWord};
use crate::base::Collect;
use crate::config::escape::shell_quote;
use crate::strategy::runbook::tools::arguments::UsageError;
use crate::strategy::runbook::tools::files::{self, FilePipe};
use crate::strategy::runbook::tools::filters::{self, Filter};
use crate::strategy::runbook::tools::harmless::FILE_READERS;
use crate::strategy::runbook::tools::node_file_commands::NodeFileCommand;
use crate::strategy::runbook::tools::node_files::edit::Edit;
use crate::strategy::runbook::tools::node_files::package_source::Manager;
use crate::strategy::runbook::tools::node_files::paths;
use crate::strategy::runbook::tools::{NodeAction, RunbookCommandKind, harmless, program_name};

const UNSAVED_OBJECTS_HELP: &str = "only `kubectl get deploy|pdb|svc [NAME] -o yaml` can be saved, so remove the \
                                    redirection; `etcdctl snapshot save` makes a backup";

impl Expander<'_> {
    /// Returns `None` if a word is invalid or unknown.
    pub(super) fn expand_pipe(&mut self, pipe: &Pipe, shell: &mut Shell, may_fail: bool) -> Option<()> {
        let at = Location::of(&pipe.words, shell)?;
        let assigns = pipe.words[0].is_declaration() || pipe.words.iter().all(|it| it.assigned_name().is_some());
        if assigns && pipe.filters.is_empty() && pipe.input.is_none() {
            self.check_files(pipe.output.as_slice(), shell);
            let declared = self.declare(&pipe.words, shell);
            return self.reported(at.first_line, declared);
        }
        let fields = self.expand_words(&pipe.words, shell)?;
        let stages = self.expand_stages(&pipe.filters, shell)?;
        let output = self.expand_words(pipe.output.as_slice(), shell)?;
        let commands = std::iter::once(&fields).chain(&stages).map(|words| plain_command(words)).collect_vec();
        let is_call = commands.iter().filter_map(|words| words.first()).any(|name| shell.functions.contains_key(name));
        if !is_call && let Some(command) = self.parse_write_on_node(pipe, &commands, &output, shell) {
            self.add_step(at, "tee".to_owned(), &commands[0], shell.host.clone(), RunbookCommandKind::OnNode(command));
            let step = Arc::get_mut(self.runbook.steps.last_mut()?)?;
            step.text += &(stages_text(&commands[1..]) + &redirection_text(pipe, &output));
            return Some(());
        }
        let is_reader = commands[0].first().is_some_and(|program| FILE_READERS.contains(&program.as_str()));
        let reads_on_node = is_reader && shell.host.is_some() && pipe.input.is_none();
        if !is_call && !reads_on_node && files::is_file_pipe(&commands, &output) {
            return self.add_file_pipe(pipe, &commands, &output, shell);
        }
        if pipe.input.is_some() {
            let help = "`kubectl apply -f -`, `cat` and `tee` read one; for a node, write `ssh NODE 'COMMANDS'`";
            self.report_error(at.first_line, UsageError::new("this command cannot read a here-document", help));
            return None;
        }
        let first = self.runbook.steps.len();
        let error_count = self.runbook.errors.len();
        if stages.is_empty() {
            self.run_fields(&fields, at, shell, may_fail);
        } else {
            self.run_filtered(&fields, &stages, at, shell)?;
        }
        // Another file name would not help a command that is refused itself.
        if self.runbook.errors.len() > error_count {
            return None;
        }
        let mut checked = output.iter().try_for_each(|name| filters::check_log_file(name));
        if let (Err(usage), [step]) = (&mut checked, &self.runbook.steps[first..])
            && step.name == "kubectl get"
        {
            usage.help = UNSAVED_OBJECTS_HELP.to_owned();
        }
        self.reported(at.first_line, checked)
    }

    pub(super) fn expand_stages(&mut self, stages: &[Vec<ShellWord>], shell: &Shell) -> Option<Vec<Vec<String>>> {
        if stages.len() > MAX_DEPTH {
            let line = stages.iter().flatten().next().map_or(1, |word| word.line);
            self.report_error(
                line,
                UsageError::new(format!("the pipe has more than {MAX_DEPTH} filters"), "shorten it"),
            );
            return None;
        }
        stages.iter().map(|stage| self.expand_words(stage, shell)).collect()
    }

    /// Parses the commands after `|`. Also returns them as text.
    pub(super) fn parse_filters(
        &mut self,
        stages: &[Vec<String>],
        shell: &Shell,
        line: usize,
    ) -> Option<(Vec<Filter>, String)> {
        let mut filters = Vec::new();
        for words in stages {
            let filter = match words.first().filter(|name| shell.functions.contains_key(*name)) {
                Some(name) => {
                    Err(UsageError::new(format!("the function `{name}` cannot read a pipe"), "remove the pipe"))
                }
                None => Filter::parse(words),
            };
            filters.push(self.reported(line, filter)?);
        }
        Some((filters, stages_text(stages)))
    }

    fn run_filtered(
        &mut self,
        fields: &[String],
        stages: &[Vec<String>],
        at: Location,
        shell: &mut Shell,
    ) -> Option<()> {
        let (filters, text) = self.parse_filters(stages, shell, at.first_line)?;
        let first = self.runbook.steps.len();
        let error_count = self.runbook.errors.len();
        let assignment = shell.next_assignment();
        let host = shell.host.clone();
        self.run_fields(fields, at, shell, false);
        // The command runs in a subshell.
        shell.mark_uncertain(assignment);
        // Any other filter may close the pipe early, which would kill a command that changes the cluster.
        let only_copies = filters.iter().all(Filter::is_tee);
        let keeps_state = shell.ending.is_none() && host == shell.host;
        let has_new_errors = self.runbook.errors.len() > error_count;
        match &mut self.steps_from(first).collect_vec()[..] {
            [step] if keeps_state && step.filters.is_empty() && (only_copies || harmless::is_reader(&step.name)) => {
                step.text += &text;
                step.filters = filters;
            }
            _ if has_new_errors => {}
            _ => self.report_error(at.first_line, filters::not_pipeable()),
        }
        Some(())
    }

    /// `echo` or a here-document that goes to a node's package source, by a redirection or through `tee`.
    fn parse_write_on_node(
        &mut self,
        pipe: &Pipe,
        commands: &[Vec<String>],
        output: &[String],
        shell: &Shell,
    ) -> Option<NodeAction> {
        let directory = shell.directory_on_node()?;
        let last = commands.last()?.iter().map(String::as_str).collect_vec();
        let (name, appends) = match (&last[..], output) {
            (["tee", name], _) if commands.len() <= 2 => (*name, false),
            (["tee", "-a", name], _) if commands.len() <= 2 => (*name, true),
            (_, [name]) if commands.len() == 1 => (name.as_str(), pipe.appends),
            _ => return None,
        };
        let manager = Manager::of_path(&paths::resolve(directory, name))?;
        let text = match (commands[0].split_first()?, &pipe.input) {
            ((program, words), None) if program == "echo" => words.join(" ") + "\n",
            ((program, _), Some(document)) if program == "cat" || program == "tee" => {
                self.expand_document(document, shell)?.to_string()
            }
            _ => return None,
        };
        Some(NodeAction::File(NodeFileCommand::EditSource(manager, Edit::Write { text, appends })))
    }

    fn add_file_pipe(&mut self, pipe: &Pipe, commands: &[Vec<String>], output: &[String], shell: &Shell) -> Option<()> {
        let at = Location::of(&pipe.words, shell)?;
        let stdin = match &pipe.input {
            Some(document) => Some(self.expand_document(document, shell)?),
            None => None,
        };
        let mut parsed = FilePipe::new(shell.directory.clone(), Arc::clone(&shell.copies), shell.host.is_some());
        parsed.namespace = self.runbook.namespaces.get(&shell.host).cloned();
        for words in commands {
            self.reported(at.first_line, parsed.push(words, stdin.is_some()))?;
        }
        if pipe.output.is_some() {
            self.reported(at.first_line, parsed.redirect(output, pipe.appends))?;
        }
        let text = stages_text(&commands[1..]) + &redirection_text(pipe, output);
        let (name, action) = match parsed.main_edit() {
            Some((name, edit)) => (name.to_owned(), RunbookCommandKind::Edit(edit.clone())),
            None => (commands[0][0].clone(), RunbookCommandKind::File(parsed.file_commands().next()?.clone())),
        };
        self.add_step(at, name, &commands[0], shell.host.clone(), action);
        let step = Arc::get_mut(self.runbook.steps.last_mut()?)?;
        step.text += &text;
        step.stdin = stdin;
        step.pipe = Some(Box::new(parsed));
        Some(())
    }

    fn expand_document(&mut self, document: &Document, shell: &Shell) -> Option<Arc<str>> {
        let text = self.expand_words(std::slice::from_ref(&document.word), shell)?.join(" ");
        self.reported(document.word.line, files::check_size("the here-document", text.len()))?;
        Some(text.into())
    }

    pub(super) fn record_copy(&mut self, name: &ShellWord, document: &Document, shell: &mut Shell) -> Option<()> {
        let name = self.expand_words(std::slice::from_ref(name), shell)?.concat();
        let text = self.expand_document(document, shell)?;
        Arc::make_mut(&mut shell.copies).insert(files::resolve(Path::new(""), &name), text);
        Some(())
    }
}

/// The command without `sudo`, line continuations and the program's directory.
fn plain_command(words: &[String]) -> Vec<String> {
    let mut words = strip_sudo_and_env(words).iter().map(|word| word.replace(LINE_CONTINUATION, "")).collect_vec();
    if let Some(program) = words.first_mut() {
        *program = program_name(program).to_owned();
    }
    words
}

fn redirection_text(pipe: &Pipe, output: &[String]) -> String {
    let operator = if pipe.appends { ">>" } else { ">" };
    pipe.output.as_ref().map(|_| format!(" {operator} {}", shell_quote(&output.concat()))).unwrap_or_default()
}

fn stages_text(stages: &[Vec<String>]) -> String {
    let mut text = String::new();
    for words in stages {
        text.extend([" | ", &words.iter().map(|word| shell_quote(word)).collect_vec().join(" ")]);
    }
    text
}
