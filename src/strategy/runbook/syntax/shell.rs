//! The state of a shell while a runbook is expanded, and the builtins that change it.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use super::Runbook;
use super::parser::Statement;
use super::word::ARGUMENTS;
use crate::strategy::runbook::tools::arguments::UsageError;
use crate::strategy::runbook::tools::files;
use crate::strategy::runbook::tools::node_files::paths;

/// The operator's shell, or one that `ssh`, `sh -c` or `watch` starts for a command.
#[derive(Clone, Debug, Default)]
pub(super) struct Shell {
    pub(super) variables: BTreeMap<String, Variable>,
    pub(super) functions: BTreeMap<String, Arc<[Statement]>>,
    /// For each function call in progress, the variables that its local ones hide.
    calls: Vec<BTreeMap<String, Option<Variable>>>,
    /// Every assignment that is known to run, in order: the number of steps before it, and the variable.
    assignments: Vec<(usize, String)>,
    /// The number of steps before the command that is being expanded.
    pub(super) step: usize,
    /// The `exit` or `return` after which no command runs.
    pub(super) ending: Option<Ending>,
    /// Whether the command after a `||` is being expanded.
    pub(super) is_handling: bool,
    /// The node on which this shell's commands run, or `None` for the operator's own machine.
    pub(super) host: Option<String>,
    /// The byte offset in the runbook's text at which the outermost `ssh` command ends. `None` outside `ssh`.
    pub(super) outermost_ssh_end_offset: Option<usize>,
    pub(super) ssh_depth: usize,
    /// The number of root shells that `sudo -i` has opened on the node. Each needs its own `exit`.
    pub(super) root_shells: usize,
    /// Where `cd` has led on the operator's machine, from the working directory.
    pub(super) directory: PathBuf,
    previous_directory: PathBuf,
    /// Where `cd` has led on the node. `None` for the home directory.
    pub(super) node_directory: Option<String>,
    /// The files that `rollproof shell` has read from disk and recorded for the next statement.
    pub(super) copies: Arc<files::Files>,
    /// Whether `watch` has started this shell.
    pub(super) is_watching: bool,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Variable {
    /// `None` if the assignment had an error, or needs a cluster. Using the variable then reports no further error.
    pub(super) elements: Option<Vec<String>>,
    is_readonly: bool,
    /// Whether the latest assignment may have been skipped.
    pub(super) is_uncertain: bool,
    /// The index of the latest assignment in [`Shell::assignments`].
    assignment: usize,
}

/// What `return` and `exit` end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Scope {
    Function,
    Shell,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Ending {
    pub(super) line: usize,
    pub(super) scope: Scope,
    pub(super) status: Option<u8>,
}

impl Shell {
    /// The shell that a command, which ends at `end_offset`, starts on `host`.
    pub(super) fn child(&self, host: Option<String>, end_offset: usize) -> Shell {
        let mut child = Shell {
            node_directory: self.node_directory.clone().filter(|_| host == self.host),
            host,
            outermost_ssh_end_offset: Some(end_offset),
            ssh_depth: self.ssh_depth + 1,
            directory: self.directory.clone(),
            copies: Arc::clone(&self.copies),
            ..Shell::default()
        };
        if let Some(timeout) = self.variables.get(Runbook::LOOP_TIMEOUT) {
            child.variables.insert(Runbook::LOOP_TIMEOUT.to_owned(), timeout.clone());
        }
        child
    }

    /// The working directory, if the shell runs on a node.
    pub(super) fn directory_on_node(&self) -> Option<&str> {
        self.host.as_ref().map(|_| self.node_directory.as_deref().unwrap_or(paths::HOME))
    }

    /// `cd`. On the operator's machine, the working directory stands for the home directory.
    pub(super) fn change_directory(&mut self, arguments: &[String]) -> Result<(), UsageError> {
        if let Some(directory) = self.directory_on_node() {
            let name = arguments.last().filter(|name| *name != "-");
            let next = name.map(|name| paths::resolve(directory, name));
            self.node_directory = next.filter(|next| next.len() <= files::MAX_PATH_BYTES);
            return Ok(());
        }
        let next = match arguments.last().map_or("~", String::as_str) {
            "-" => self.previous_directory.clone(),
            name => files::resolve(&self.directory, name),
        };
        if next.as_os_str().len() > files::MAX_PATH_BYTES {
            return Err(UsageError::new("the directory's name is too long", "leave out the `cd`"));
        }
        self.previous_directory = std::mem::replace(&mut self.directory, next);
        Ok(())
    }

    /// Records an assignment, and returns the variable.
    fn change(&mut self, name: &str) -> Result<&mut Variable, UsageError> {
        let empty = Variable { elements: Some(Vec::new()), ..Variable::default() };
        let variable = self.variables.entry(name.to_owned()).or_insert(empty);
        if variable.is_readonly {
            return Err(UsageError::new(format!("the variable `{name}` is read-only"), "use another name"));
        }
        variable.assignment = self.assignments.len();
        self.assignments.push((self.step, name.to_owned()));
        Ok(variable)
    }

    /// The index that the next assignment will have.
    pub(super) fn next_assignment(&self) -> usize {
        self.assignments.len()
    }

    /// The index of the first assignment after the step with index `step`.
    pub(super) fn assignment_after(&self, step: usize) -> usize {
        self.assignments.partition_point(|(steps_before, _)| *steps_before <= step)
    }

    /// Records that the assignments from index `first` on may not run, so that their variables must not be read.
    pub(super) fn mark_uncertain(&mut self, first: usize) {
        for (_, name) in self.assignments.drain(first.min(self.assignments.len())..) {
            // The assignment may have been to a local variable of the same name.
            if let Some(variable) = self.variables.get_mut(&name).filter(|variable| variable.assignment >= first) {
                variable.is_uncertain = true;
            }
        }
    }

    pub(super) fn set_array(&mut self, name: &str, elements: Option<Vec<String>>) -> Result<(), UsageError> {
        self.change(name).map(|variable| (variable.elements, variable.is_uncertain) = (elements, false))
    }

    /// `NAME=value`, which keeps the other elements of an array.
    pub(super) fn set_first(&mut self, name: &str, value: Option<String>) -> Result<(), UsageError> {
        let variable = self.change(name)?;
        match (variable.elements.as_deref_mut(), value) {
            (Some([first, _, ..]), Some(value)) => *first = value,
            (_, value) => (variable.elements, variable.is_uncertain) = (value.map(|value| vec![value]), false),
        }
        Ok(())
    }

    pub(super) fn make_readonly(&mut self, name: &str) {
        self.variables.get_mut(name).into_iter().for_each(|variable| variable.is_readonly = true);
    }

    pub(super) fn is_in_function(&self) -> bool {
        !self.calls.is_empty()
    }

    pub(super) fn make_local(&mut self, name: &str) -> Result<(), UsageError> {
        let outside = || UsageError::new("`local` is only valid in a function", "remove `local`");
        let call = self.calls.last_mut().ok_or_else(outside)?;
        if self.variables.get(name).is_none_or(|variable| !variable.is_readonly) {
            call.entry(name.to_owned()).or_insert_with(|| self.variables.remove(name));
        }
        self.change(name).map(drop)
    }

    pub(super) fn enter_function(&mut self, arguments: &[String]) {
        let own = Variable { elements: Some(arguments.to_vec()), ..Variable::default() };
        let hidden = self.variables.insert(ARGUMENTS.to_owned(), own);
        self.calls.push(BTreeMap::from([(ARGUMENTS.to_owned(), hidden)]));
    }

    pub(super) fn leave_function(&mut self) -> Result<(), UsageError> {
        for (name, hidden) in self.calls.pop().unwrap_or_default() {
            self.variables.remove(&name);
            self.variables.extend(hidden.map(|variable| (name, variable)));
        }
        match self.ending.take_if(|ending| ending.scope == Scope::Function) {
            Some(Ending { status: Some(1..), line, .. }) => Err(always_fails(line)),
            Some(_) | None => Ok(()),
        }
    }

    /// `exit` or `return`. `may_fail` is whether an enclosing statement has a `||`.
    pub(super) fn end(
        &mut self,
        program: &str,
        arguments: &[String],
        line: usize,
        may_fail: bool,
    ) -> Result<(), UsageError> {
        let scope = if program == "return" { Scope::Function } else { Scope::Shell };
        let refuse = |message: &str, help: &str| Err(UsageError::new(format!("`{program}` {message}"), help));
        let status = match (arguments, arguments.concat().parse()) {
            ([], _) if !may_fail => None,
            ([_], Ok(status)) => Some(status),
            _ => return refuse("needs a status from 0 to 255 here", &format!("write `{program} 0`")),
        };
        if scope == Scope::Function && !self.is_in_function() {
            return refuse("is only valid in a function", "use `exit`");
        }
        if scope == Scope::Shell && self.host.is_some() && self.outermost_ssh_end_offset.is_none() {
            return refuse("cannot have a status in an `ssh NODE` session", "write `ssh NODE 'COMMANDS'`");
        }
        if !self.is_handling && matches!(status, Some(1..)) {
            return Err(always_fails(line));
        }
        self.ending = Some(Ending { line, scope, status });
        Ok(())
    }

    pub(super) fn shift(&mut self, arguments: &[String]) -> Result<(), UsageError> {
        let count = if arguments.is_empty() { Some(1) } else { arguments.join(" ").parse().ok() };
        let Some(elements) = &mut self.change(ARGUMENTS)?.elements else { return Ok(()) };
        let invalid = || UsageError::new("`shift` has too few arguments to remove", "pass them, or remove `shift`");
        elements.drain(..count.filter(|count| *count <= elements.len()).ok_or_else(invalid)?);
        Ok(())
    }

    /// Accepts `set -- ARGUMENTS`, and the options that do not change how a runbook runs, such as `-e` and `-u`.
    pub(super) fn set_options(&mut self, arguments: &[String]) -> Result<(), UsageError> {
        if let Some((_, values)) = arguments.split_first().filter(|(first, _)| *first == "--") {
            return self.set_array(ARGUMENTS, Some(values.to_vec()));
        }
        let is_implied = |word: &&String| match word.strip_prefix('-') {
            Some(letters) => letters.chars().all(|letter| "Eeuvxo".contains(letter)),
            None => ["pipefail", "errexit", "errtrace", "nounset", "xtrace", "+x"].contains(&word.as_str()),
        };
        arguments.iter().find(|word| !is_implied(word)).map_or(Ok(()), |word| {
            let help = "a failing command always stops a runbook; append `|| true` to the commands that may fail";
            Err(UsageError::new(format!("`set {word}` is not supported"), help))
        })
    }
}

fn always_fails(line: usize) -> UsageError {
    UsageError::new(format!("line {line} always fails"), "use a status other than 0 only directly after `||`")
}
