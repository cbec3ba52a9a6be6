//! Expands statements, loops, function calls and `ssh` commands into the steps of a [`Runbook`].

use std::sync::Arc;

use super::lexer::{LINE_CONTINUATION, tokenize_from};
use super::parser::{ForLoop, ShellCommand, Statement, parse_script, parse_tokens};
use super::shell::{Scope, Shell};
use super::word::{ShellWord, is_variable_name};
use super::{FaultCommand, MAX_DEPTH, Runbook, RunbookStep, SyntaxError};
use crate::base::{Collect, DynSort, Id};
use crate::config::escape::shell_quote;
use crate::strategy::runbook::tools::arguments::UsageError;
use crate::strategy::runbook::tools::{self, RunbookCommandKind, filters, harmless, node_list};
use crate::world::ids::FaultId;
use crate::world::spec::Spec;
use crate::world::spec::layout::ClusterLayout;

/// The most text that expanding a runbook's loops and variables may produce, in bytes. A kubeadm upgrade of 5,000 nodes
/// needs about a fifth of it.
const MAX_EXPANDED_RUNBOOK_BYTES: usize = 32 << 20;
/// Bytes that each command, loop iteration and list element counts towards the runbook size limit, so that empty ones
/// hit it too.
pub(super) const OVERHEAD_BYTES: usize = 64;
/// The deepest nesting of `ssh` commands, which bounds the recursion when a runbook is expanded.
const MAX_SSH_DEPTH: usize = 3;

const IGNORED_SSH_SWITCHES: [&str; 6] = ["-t", "-tt", "-T", "-n", "-q", "-A"];
const IGNORED_SSH_FLAGS_WITH_VALUE: [&str; 5] = ["-i", "-l", "-p", "-o", "-J"];
/// The arguments of `sudo` that only open a root shell or keep the environment.
const IGNORED_SUDO_ARGUMENTS: [&str; 6] = ["-i", "-s", "-E", "-n", "su", "-"];

#[derive(Default)]
pub(super) struct Expander<'c> {
    pub(super) runbook: Runbook,
    pub(super) cluster: Option<(&'c Spec, &'c ClusterLayout)>,
    /// Bytes of expanded text so far, including a per-command overhead. Limited to [`MAX_EXPANDED_RUNBOOK_BYTES`].
    pub(super) expanded_bytes: usize,
    /// The number of function calls in progress, in all shells.
    call_depth: usize,
    pub(super) is_in_job: bool,
    /// The latest `kubectl config use-context` command.
    context: Option<String>,
}

/// Where a command is in the runbook's text.
#[derive(Clone, Copy)]
pub(super) struct Location {
    pub(super) first_line: usize,
    /// The line on which the command's last word starts.
    last_line: usize,
    end_byte_offset: usize,
}

impl Location {
    pub(super) fn of(words: &[ShellWord], shell: &Shell) -> Option<Location> {
        let (first, last) = words.first().zip(words.last())?;
        let end_byte_offset = shell.outermost_ssh_end_offset.unwrap_or(last.byte_range.end);
        Some(Location { first_line: first.line, last_line: last.line, end_byte_offset })
    }
}

/// The state at the end of a runbook's text, from which the expansion of a longer text can go on.
#[derive(Debug, Default)]
pub(super) struct Progress {
    text: String,
    shell: Shell,
    expanded_bytes: usize,
    context: Option<String>,
}

impl Runbook {
    /// Whether `text` is this runbook's text and further lines.
    pub(super) fn is_continued_by(&self, text: &str) -> bool {
        let own = &self.progress.text;
        let is_complete = self.errors.is_empty() && !own.ends_with('\\');
        is_complete && text.strip_prefix(own).is_some_and(|rest| rest.starts_with('\n') || own.ends_with('\n'))
    }
}

/// Expands the part of `text` that follows the text of `start`.
pub(super) fn expand_runbook(start: &Runbook, text: &str, cluster: Option<(&Spec, &ClusterLayout)>) -> Runbook {
    let done = &start.progress;
    let mut runbook = Runbook { steps: start.steps.clone(), faults: start.faults.clone(), ..Runbook::default() };
    runbook.namespaces.clone_from(&start.namespaces);
    let context = done.context.clone();
    let mut expander =
        Expander { runbook, cluster, expanded_bytes: done.expanded_bytes, context, ..Expander::default() };
    let mut shell = done.shell.clone();
    let line = 1 + done.text.bytes().filter(|byte| *byte == b'\n').count();
    let tokens = tokenize_from(text, done.text.len(), line, &mut expander.runbook.errors);
    let statements = parse_tokens(tokens, line, &mut expander.runbook.errors);
    for statement in &statements {
        if let Some((name, document)) = statement.as_copy() {
            expander.record_copy(name, document, &mut shell);
        } else {
            expander.expand_statements(std::slice::from_ref(statement), &mut shell, false);
            shell.copies = Arc::default();
        }
    }
    expander.reject_tested_pipes();
    let Expander { mut runbook, expanded_bytes, context, .. } = expander;
    runbook.open_ssh_host.clone_from(&shell.host);
    runbook.progress = Progress { text: text.to_owned(), shell, expanded_bytes, context };
    // An error in the body of a `for` loop is found once per iteration, so sort the errors and keep one per line.
    runbook.errors.dyn_sort_by_key(|error| error.line);
    runbook.errors.dedup_by_key(|error| error.line);
    runbook
}

impl Expander<'_> {
    pub(super) fn add_step(
        &mut self,
        at: Location,
        name: String,
        words: &[String],
        host: Option<String>,
        action: RunbookCommandKind,
    ) {
        let prefix = host.iter().flat_map(|host| ["ssh", host]);
        let text = prefix.chain(words.iter().map(String::as_str)).map(shell_quote).collect_vec().join(" ");
        self.runbook.steps.push(Arc::new(RunbookStep {
            line: at.first_line,
            end_offset: at.end_byte_offset,
            name,
            text,
            host,
            action,
            stdin: None,
            pipe: None,
            repeat: None,
            failure_text: None,
            handler_status: None,
            filters: Vec::new(),
            next_step_on_failure: None,
            job_end: None,
            failure_ends: None,
        }));
    }

    /// The steps from index `first` on, which must be of the current statement. Earlier ones may be shared.
    pub(super) fn steps_from(&mut self, first: usize) -> impl Iterator<Item = &mut RunbookStep> {
        self.runbook.steps[first..].iter_mut().filter_map(Arc::get_mut)
    }

    pub(super) fn report_error(&mut self, line: usize, usage: UsageError) {
        self.runbook.errors.push(SyntaxError::new(line, usage.message, &usage.help));
    }

    /// Adds `bytes` to the expanded size of the runbook. Returns `None` once the total is over the limit.
    pub(super) fn charge(&mut self, bytes: usize, line: usize) -> Option<()> {
        let was_within = self.expanded_bytes <= MAX_EXPANDED_RUNBOOK_BYTES;
        self.expanded_bytes = self.expanded_bytes.saturating_add(bytes);
        if was_within && self.expanded_bytes > MAX_EXPANDED_RUNBOOK_BYTES {
            let message =
                format!("the runbook's loops and variables expand to over {} MiB", MAX_EXPANDED_RUNBOOK_BYTES >> 20);
            self.report_error(line, UsageError::new(message, "use shorter lists or fewer nested loops"));
        }
        (self.expanded_bytes <= MAX_EXPANDED_RUNBOOK_BYTES).then_some(())
    }

    fn unhandled(&mut self, first: usize) -> impl Iterator<Item = &mut RunbookStep> {
        self.steps_from(first).filter(|step| step.is_unhandled())
    }

    /// Implements `|| true` for the steps from index `first` on: if one of them fails, the runbook skips the rest of
    /// them and continues.
    fn ignore_failures(&mut self, first: usize, shell: &mut Shell) {
        let next = self.runbook.steps.len();
        if let Some(offset) = self.runbook.steps[first..].iter().position(|step| step.is_unhandled()) {
            shell.mark_uncertain(shell.assignment_after(first + offset));
        }
        self.unhandled(first).for_each(|step| step.next_step_on_failure = Some(next));
    }

    /// Ends a function call or a remote shell. A failure that would leave it becomes a failure of the call.
    pub(super) fn close_scope(&mut self, scope: Scope, first: usize) {
        self.steps_from(first).for_each(|step| _ = step.failure_ends.take_if(|ends| *ends <= scope));
    }

    /// The exit status of a pipe depends on `pipefail` and on columns that are not simulated, so it must not decide
    /// which commands run.
    fn reject_tested_pipes(&mut self) {
        for (index, step) in self.runbook.steps.iter().enumerate() {
            let is_pipe = !step.filters.is_empty() && step.repeat.is_none();
            if is_pipe && step.next_step_on_failure.is_some_and(|next| next != index + 1) {
                let message = "the result of a pipe cannot decide which commands run".to_owned();
                self.runbook.errors.push(SyntaxError::new(step.line, message, "put the pipe on its own line"));
            }
        }
    }

    /// Expands shell statements into runbook steps. `may_fail` means that an enclosing statement has a `||`. Then, as
    /// in bash, only the exit status of the last of `statements` counts.
    pub(super) fn expand_statements(&mut self, statements: &[Statement], shell: &mut Shell, may_fail: bool) {
        for (index, statement) in statements.iter().enumerate() {
            if statement.is_job {
                self.expand_job(statement, shell);
            } else {
                self.expand_statement(statement, shell, may_fail, index + 1 == statements.len());
            }
        }
    }

    pub(super) fn expand_statement(&mut self, statement: &Statement, shell: &mut Shell, may_fail: bool, is_last: bool) {
        let first = self.runbook.steps.len();
        let tolerates_failure = may_fail || statement.handler.is_some();
        let error_count = self.runbook.errors.len();
        self.check_files(&statement.files, shell);
        let file_errors = self.runbook.errors.split_off(error_count);
        statement.commands.iter().for_each(|command| self.expand_command(command, shell, tolerates_failure));
        // Another file name would not help a command that is refused itself.
        if self.runbook.errors.len() == error_count {
            self.runbook.errors.extend(file_errors);
        }
        match statement.handler.as_ref().map(|handler| self.expand_handler(handler, first, shell)) {
            Some(Some(scope)) => self.unhandled(first).for_each(|step| step.failure_ends = Some(scope)),
            None if !may_fail || is_last => {}
            Some(None) | None => self.ignore_failures(first, shell),
        }
    }

    pub(super) fn check_files(&mut self, files: &[ShellWord], shell: &Shell) {
        for word in files {
            let names = self.expand_words(std::slice::from_ref(word), shell).unwrap_or_default();
            if let Err(usage) = names.iter().try_for_each(|name| filters::check_log_file(name)) {
                self.report_error(word.line, usage);
            }
        }
    }

    /// Checks the command after `||`, which handles the steps from index `first` on. Returns the scope that it exits
    /// with a failure, if any. It adds no steps: either it only prints, or the runbook has failed by then.
    fn expand_handler(&mut self, handler: &ShellCommand, first: usize, shell: &mut Shell) -> Option<Scope> {
        let (steps, faults, assignment) =
            (self.runbook.steps.len(), self.runbook.faults.len(), shell.next_assignment());
        let session = (shell.host.clone(), shell.root_shells);
        let outer = (std::mem::replace(&mut shell.is_handling, true), shell.ending.take());
        self.expand_command(handler, shell, false);
        shell.mark_uncertain(assignment);
        let ending = shell.ending.take();
        (shell.is_handling, shell.ending) = outer;
        // Without a number, `exit` and `return` pass on the status of the previous command.
        let is_direct = matches!(handler, ShellCommand::Simple(pipe)
            if pipe.words.iter().any(|word| word.is_keyword("exit") || word.is_keyword("return")));
        let ends = ending.filter(|it| it.status.map_or(is_direct, |status| status != 0)).map(|it| it.scope);
        let stops_runbook = ends == Some(Scope::Shell) && shell.outermost_ssh_end_offset.is_none();
        let only_prints = self.runbook.steps[steps..].iter().all(|it| it.action.only_prints() && it.host == shell.host);
        let text = echoed(&self.runbook.steps.split_off(steps));
        for step in self.unhandled(first) {
            step.failure_text.clone_from(&text);
            step.handler_status = ending.map_or(Some(0), |it| it.status);
        }
        self.runbook.faults.truncate(faults);
        let keeps_session = session == (shell.host.clone(), shell.root_shells);
        if !(keeps_session && ends.is_some() == ending.is_some() && (only_prints || stops_runbook)) {
            let message = "the commands after `||` must only print, or end with `exit 1`";
            let help = "a failing command already stops the runbook; use `|| true` to continue instead";
            self.report_error(handler.line(), UsageError::new(message, help));
        }
        ends
    }

    fn expand_command(&mut self, command: &ShellCommand, shell: &mut Shell, may_fail: bool) {
        if self.charge(OVERHEAD_BYTES, command.line()).is_none() {
            return;
        }
        if let Some(ending) = shell.ending {
            let message = format!("this command follows the `exit` or `return` on line {}", ending.line);
            return self.report_error(command.line(), UsageError::new(message, "remove one of the two"));
        }
        match command {
            ShellCommand::Simple(pipe) => _ = self.expand_pipe(pipe, shell, may_fail),
            ShellCommand::Wait(wait) => _ = self.expand_wait(wait, shell, may_fail),
            ShellCommand::Loop(repeated) => self.unroll_loop(repeated, shell, may_fail),
            ShellCommand::Group { body, .. } => self.expand_statements(body, shell, may_fail),
            ShellCommand::Function { line, .. } if may_fail || shell.is_handling || shell.is_in_function() => {
                let error = UsageError::new("a function cannot be defined here", "define it at the top level");
                self.report_error(*line, error);
            }
            ShellCommand::Function { name, body, .. } => _ = shell.functions.insert(name.clone(), body.clone()),
        }
    }

    fn unroll_loop(&mut self, for_loop: &ForLoop, shell: &mut Shell, may_fail: bool) {
        let mut items = for_loop.items.as_ref().and_then(|items| self.expand_words(items, shell));
        if items.take_if(|items| items.is_empty()).is_some() {
            let error = UsageError::new("the loop's list is empty", "list at least one item after `in`");
            self.report_error(for_loop.line, error);
        }
        // If the loop's list is invalid, expand the loop's body once anyway, to report the errors in the body too.
        let items: Vec<Option<String>> = items.map_or(vec![None], |items| items.into_iter().map(Some).collect_vec());
        let count = items.len();
        for (index, item) in items.into_iter().enumerate() {
            if self.charge(OVERHEAD_BYTES, for_loop.line).is_none() {
                return;
            }
            let first = self.runbook.steps.len();
            shell.step = first;
            if let Err(usage) = shell.set_first(&for_loop.variable, item) {
                self.report_error(for_loop.line, usage);
            }
            self.expand_statements(&for_loop.body, shell, may_fail);
            if may_fail && index + 1 < count {
                self.ignore_failures(first, shell);
            }
        }
    }

    pub(super) fn run_fields(&mut self, fields: &[String], at: Location, shell: &mut Shell, may_fail: bool) {
        shell.step = self.runbook.steps.len();
        let command = strip_sudo_and_env(fields);
        let has_sudo = fields[..fields.len() - command.len()].iter().any(|word| word == "sudo");
        shell.root_shells += usize::from(has_sudo && command.is_empty() && shell.host.is_some());
        let result = match command.first().and_then(|name| shell.functions.get(name)).filter(|_| !has_sudo).cloned() {
            Some(_) if command.len() < fields.len() => {
                Err(UsageError::new("a function call cannot start with an assignment", "put it on its own line"))
            }
            Some(body) => self.call(&body, &command[1..], shell, may_fail),
            None => self.add_command(command, at, shell, may_fail),
        };
        if let Err(usage) = result {
            self.report_error(at.first_line, usage);
        }
    }

    fn call(
        &mut self,
        body: &[Statement],
        arguments: &[String],
        shell: &mut Shell,
        may_fail: bool,
    ) -> Result<(), UsageError> {
        if self.call_depth == MAX_DEPTH {
            let message = format!("function calls are nested more than {MAX_DEPTH} deep");
            return Err(UsageError::new(message, "use a `for` loop instead of recursion"));
        }
        let first = self.runbook.steps.len();
        self.call_depth += 1;
        shell.enter_function(arguments);
        self.expand_statements(body, shell, may_fail);
        self.call_depth -= 1;
        self.close_scope(Scope::Function, first);
        shell.leave_function()
    }

    fn add_command(
        &mut self,
        words: &[String],
        at: Location,
        shell: &mut Shell,
        may_fail: bool,
    ) -> Result<(), UsageError> {
        let Some((program, arguments)) = words.split_first() else { return Ok(()) };
        let mut words = words.iter().map(|word| word.replace(LINE_CONTINUATION, "")).collect_vec();
        if shell.is_watching && words.iter().any(|word| word == "get") {
            words.push("-w".to_owned());
        }
        if program == "cd" {
            shell.change_directory(arguments)?;
        }
        let (name, action) = match tools::program_name(program) {
            "set" => return shell.set_options(arguments),
            "shift" => return shell.shift(arguments),
            "ssh" => return self.expand_ssh(arguments, at, shell, may_fail),
            "sh" | "bash" => return self.expand_sh(arguments, at, shell, may_fail),
            "watch" => return self.expand_watch(arguments, at, shell),
            "exit" | "logout" if arguments.is_empty() && shell.root_shells > 0 => {
                shell.root_shells -= 1;
                return Ok(());
            }
            "exit" | "logout"
                if arguments.is_empty() && shell.outermost_ssh_end_offset.is_none() && shell.host.is_some() =>
            {
                shell.host = None;
                return Ok(());
            }
            "exit" | "return" => return shell.end(program, arguments, at.first_line, may_fail),
            "if" | "then" | "elif" | "else" | "fi" | "case" | "esac" | "[" | "[[" | "test" | "break" | "continue" => {
                let help = "keep only the commands that run in the case that you want to test";
                return Err(UsageError::new(
                    format!("`{program}` is not supported: there are no conditions, except in `until` and `while`"),
                    help,
                ));
            }
            "fault" => {
                let key_values = parse_fault_arguments(&words[1..])?;
                self.runbook.faults.push(FaultCommand { line: at.first_line, key_values });
                (program.clone(), RunbookCommandKind::Fault(FaultId::from_index(self.runbook.faults.len() - 1)))
            }
            _ => self.parse_in_context(&words, shell, may_fail)?,
        };
        if !harmless::is_reader(&name) {
            self.check_selector(&action, at)?;
        }
        if matches!(action, RunbookCommandKind::Wait) {
            self.check_job_control("`wait`", shell)?;
        }
        if name == harmless::USE_CONTEXT {
            self.use_context(words.join(" "))?;
        }
        let ends_session = action.closes_ssh_session() && shell.outermost_ssh_end_offset.is_none();
        // A `fault` command is a simulator directive, so it does not run on the node of an open `ssh` session.
        let host = shell.host.clone().filter(|_| !matches!(action, RunbookCommandKind::Fault(_)));
        self.add_step(at, name, &words, host, action);
        if ends_session {
            (shell.host, shell.root_shells) = (None, 0);
        }
        Ok(())
    }

    fn check_selector(&mut self, action: &RunbookCommandKind, at: Location) -> Result<(), UsageError> {
        if let Some((selector, (spec, layout))) = action.node_selector().zip(self.cluster) {
            let nodes = node_list::initial_nodes(spec, layout);
            self.charge(nodes.len() * OVERHEAD_BYTES, at.first_line);
            if let Err(usage) = node_list::select(nodes, selector) {
                // The nodes with a label that the runbook sets are known only when the command runs.
                self.charge(self.runbook.steps.len(), at.first_line);
                let mut edits = self.runbook.steps.iter().filter_map(|step| step.action.node_edit());
                edits.find(|edit| selector.keys().any(|key| edit.labels.contains_key(key))).ok_or(usage)?;
            }
        }
        Ok(())
    }

    /// Refuses to switch to what may be another cluster, whose commands would all reach the simulated one.
    fn use_context(&mut self, command: String) -> Result<(), UsageError> {
        let is_same = match self.context.replace(command.clone()) {
            Some(previous) => previous == command,
            None => self.runbook.steps.iter().all(|step| step.only_reads()),
        };
        let help = "select one context before the first change, and write one runbook per cluster";
        if is_same { Ok(()) } else { Err(UsageError::new("the runbook switches to another context", help)) }
    }

    fn expand_ssh(
        &mut self,
        arguments: &[String],
        at: Location,
        shell: &mut Shell,
        may_fail: bool,
    ) -> Result<(), UsageError> {
        let (destination, command) = split_ssh_arguments(arguments)?;
        let host = destination.rsplit('@').next().unwrap_or(destination).to_owned();
        if shell.ssh_depth == MAX_SSH_DEPTH || command.is_empty() && shell.host.is_some() {
            return Err(UsageError::new("an `ssh` session is already open", "close it with `exit` first"));
        }
        if command.is_empty() {
            shell.host = Some(host);
            shell.node_directory = None;
            self.add_step(at, "ssh".to_owned(), &[], shell.host.clone(), RunbookCommandKind::Nothing);
            return Ok(());
        }
        // Like real ssh, join the arguments into one command line, which the node's shell parses again.
        let first = self.runbook.steps.len();
        let mut remote = shell.child(Some(host), at.end_byte_offset);
        self.expand_script(&command.join(" "), at, &mut remote, may_fail)?;
        // `ssh NODE exit` tests the connection.
        if remote.ending.is_some() && self.runbook.steps.len() == first {
            self.add_step(at, "ssh".to_owned(), &["exit".to_owned()], remote.host, RunbookCommandKind::Nothing);
        }
        Ok(())
    }

    fn expand_sh(
        &mut self,
        arguments: &[String],
        at: Location,
        shell: &Shell,
        may_fail: bool,
    ) -> Result<(), UsageError> {
        let script = match arguments {
            [flag, script] if ["-c", "-ec", "-lc"].contains(&flag.as_str()) => script,
            _ => {
                return Err(UsageError::new(
                    "a shell is supported only as `sh -c 'COMMANDS'`",
                    "write the commands themselves",
                ));
            }
        };
        // A further argument belongs before the closing quote.
        let end = shell.outermost_ssh_end_offset.unwrap_or(at.end_byte_offset - 1);
        self.expand_script(script, at, &mut shell.child(shell.host.clone(), end), may_fail)
    }

    fn expand_watch(&mut self, mut arguments: &[String], at: Location, shell: &Shell) -> Result<(), UsageError> {
        loop {
            arguments = match arguments {
                [flag, _, rest @ ..] if flag == "-n" || flag == "--interval" => rest,
                [flag, rest @ ..] if ["-n", "--interval=", "-d", "-t"].iter().any(|it| flag.starts_with(it)) => rest,
                _ => break,
            };
        }
        let first = self.runbook.steps.len();
        let mut child = shell.child(shell.host.clone(), at.end_byte_offset);
        child.is_watching = true;
        self.expand_script(&arguments.join(" "), at, &mut child, false)?;
        match &self.runbook.steps[first..] {
            [step] if step.action.is_watch() => Ok(()),
            _ => Err(UsageError::new(
                "`watch` is supported only for one `kubectl get`",
                "repeat the command after `sleep`",
            )),
        }
    }

    /// Expands the commands that a new shell is given.
    fn expand_script(
        &mut self,
        script: &str,
        at: Location,
        child: &mut Shell,
        may_fail: bool,
    ) -> Result<(), UsageError> {
        if child.ssh_depth > MAX_SSH_DEPTH {
            let message = format!("shells are nested more than {MAX_SSH_DEPTH} deep");
            return Err(UsageError::new(message, "write the commands themselves"));
        }
        let first_line = if script.contains('\n') { at.last_line } else { at.first_line };
        let statements = parse_script(script, first_line, &mut self.runbook.errors);
        let first = self.runbook.steps.len();
        self.expand_statements(&statements, child, may_fail);
        self.close_scope(Scope::Shell, first);
        Ok(())
    }
}

/// What the `echo` commands among `steps` print.
fn echoed(steps: &[Arc<RunbookStep>]) -> Option<Arc<str>> {
    let mut printed = String::new();
    for step in steps {
        if let RunbookCommandKind::Echo(text) = &step.action {
            printed += &filters::apply(&step.filters, &format!("{text}\n")).text;
        }
    }
    (!printed.is_empty()).then(|| printed.into())
}

/// Strips `sudo` and environment variables from the front of a command. Neither affects the simulation.
pub(super) fn strip_sudo_and_env(words: &[String]) -> &[String] {
    let mut is_after_sudo = false;
    let prefixes = words.iter().take_while(|word| {
        is_after_sudo |= *word == "sudo";
        let sets_variable = word.split_once('=').is_some_and(|(name, _)| is_variable_name(name));
        sets_variable || *word == "sudo" || is_after_sudo && IGNORED_SUDO_ARGUMENTS.contains(&word.as_str())
    });
    &words[prefixes.count()..]
}

/// The destination of `ssh`, and the words of the command to run there.
fn split_ssh_arguments(mut arguments: &[String]) -> Result<(&str, &[String]), UsageError> {
    const SSH_USAGE_HELP: &str = "write `ssh NODE COMMAND`, or `ssh NODE` followed by commands and `exit`";
    let mut destination = None;
    loop {
        arguments = match arguments {
            [switch, rest @ ..] if IGNORED_SSH_SWITCHES.contains(&switch.as_str()) || switch == "--" => rest,
            [option, _, rest @ ..] if IGNORED_SSH_FLAGS_WITH_VALUE.contains(&option.as_str()) => rest,
            [option, rest @ ..]
                if option.len() > 2 && IGNORED_SSH_FLAGS_WITH_VALUE.iter().any(|flag| option.starts_with(flag)) =>
            {
                rest
            }
            [option, ..] if option.starts_with('-') => {
                return Err(UsageError::new(format!("`ssh {option}` is not supported"), SSH_USAGE_HELP));
            }
            [node, rest @ ..] if destination.is_none() => {
                destination = Some(node.as_str());
                rest
            }
            command => {
                let node = destination.ok_or_else(|| UsageError::new("`ssh` needs a node", SSH_USAGE_HELP))?;
                return Ok((node, command));
            }
        };
    }
}

/// Converts the arguments of `fault KIND [TARGET] [KEY=VALUE...]` to the keys of a `[[fault]]` table.
fn parse_fault_arguments(arguments: &[String]) -> Result<Vec<(String, String)>, UsageError> {
    const FAULT_USAGE_HELP: &str = "write `fault KIND [TARGET] [KEY=VALUE...]`, as in `fault node-power-off workers-1 \
                        lasting=5m`; `rollproof list faults` lists the kinds";
    let mut positional = ["kind", "target"].into_iter();
    let mut keys: Vec<(String, String)> = Vec::new();
    for word in arguments {
        let pair = word.split_once('=').or_else(|| Some((positional.next()?, word.as_str())));
        let is_new = |key: &str| keys.iter().all(|(known, _)| known != key);
        match pair.filter(|(key, _)| is_new(key) && !["at", "offset", "every"].contains(key)) {
            Some(("target", "each")) | None => {
                let message = format!("`fault` injects one fault at once, and does not take `{word}`");
                return Err(UsageError::new(message, FAULT_USAGE_HELP));
            }
            Some((key, value)) => keys.push((key.to_owned(), value.to_owned())),
        }
    }
    if keys.is_empty() { Err(UsageError::new("`fault` needs a fault kind", FAULT_USAGE_HELP)) } else { Ok(keys) }
}
