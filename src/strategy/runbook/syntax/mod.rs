//! Turns the text of a runbook into a flat list of steps. Variables, loops, functions and node lists are expanded
//! here, so every mistake is found before the simulation starts.

mod expand;
mod fields;
mod jobs;
mod kubeconfig;
mod lexer;
mod masking;
mod parser;
mod pipes;
pub(crate) mod plain;
pub(crate) mod redact;
mod shell;
pub(crate) mod typed;
pub(super) mod waits;
mod word;

use std::collections::BTreeMap;
use std::sync::Arc;

use super::tools::files::FilePipe;
use super::tools::filters::Filter;
use super::tools::{RunbookCommandKind, harmless};
use crate::base::{Collect, Span, Version};
use crate::world::spec::Spec;
use crate::world::spec::layout::ClusterLayout;
use crate::world::spec::node_edits::NodeEdit;
use waits::Repeat;

pub(crate) const MAX_RUNBOOK_BYTES: usize = 1 << 20;
/// The deepest nesting of loops and groups, of `$(...)`, and of function calls. It bounds all recursion.
const MAX_DEPTH: usize = 8;
/// Starts the delimiter of a here-document in which `rollproof shell` has recorded a file for the next statement.
const COPY_DELIMITER: &str = "FILE_AS_READ";

#[derive(Debug, Default)]
pub(crate) struct Runbook {
    pub(crate) steps: Vec<Arc<RunbookStep>>,
    /// The runbook's `fault` lines, which inject failures, in order. A line's index here is its fault ID in the
    /// scenario.
    pub(crate) faults: Vec<FaultCommand>,
    /// The runbook's errors, sorted by line. A runbook with errors is never simulated.
    pub(crate) errors: Vec<SyntaxError>,
    /// The host of an interactive `ssh` session that the runbook opens and never closes with `exit`, if any.
    pub(crate) open_ssh_host: Option<String>,
    /// The namespace of kubectl's context at the end, by the `ssh` host on which it was set.
    pub(crate) namespaces: BTreeMap<Option<String>, String>,
    progress: expand::Progress,
}

/// One command of a runbook, after shell variables are substituted and loops are unrolled.
#[derive(Debug)]
pub(crate) struct RunbookStep {
    /// The 1-based line on which the command starts.
    pub(crate) line: usize,
    /// The byte offset in the runbook's text at which a further argument can be appended to this step's command.
    pub(crate) end_offset: usize,
    /// The program and its subcommands, such as `kubectl drain`.
    pub(crate) name: String,
    /// The command line after variable expansion, quoted for a shell, as reports print it.
    pub(crate) text: String,
    /// The node on which `ssh` runs the command.
    pub(crate) host: Option<String>,
    pub(crate) action: RunbookCommandKind,
    /// The here-document.
    pub(crate) stdin: Option<Arc<str>>,
    /// The whole command line, if `action` is an edit or a file command.
    pub(crate) pipe: Option<Box<FilePipe>>,
    /// What the commands after `||` print if this one fails.
    pub(super) failure_text: Option<Arc<str>>,
    /// The exit status of the commands after `||`. `None` if there are none, or if they pass on this one's status.
    pub(crate) handler_status: Option<u8>,
    /// The loop whose condition this step is.
    pub(crate) repeat: Option<Box<Repeat>>,
    /// The commands that the simulated output is piped through.
    pub(super) filters: Vec<Filter>,
    /// The index of the step with which the runbook continues if this one fails. `None` stops the runbook.
    pub(crate) next_step_on_failure: Option<usize>,
    /// If a background job begins with this step, the index of the first step after the job.
    pub(crate) job_end: Option<usize>,
    /// What a failure ends through `|| exit 1` or `|| return 1`, while that is still being expanded.
    failure_ends: Option<shell::Scope>,
}

impl RunbookStep {
    /// Whether the command is known to leave the cluster as it is.
    pub(crate) fn only_reads(&self) -> bool {
        match &self.pipe {
            Some(pipe) => !pipe.changes_cluster() && !self.writes_file(),
            None if self.name == harmless::SET_CONTEXT => false,
            None => self.action.only_prints() || harmless::is_reader(&self.name),
        }
    }

    /// Whether a `||` can still handle the step's failure. A node list that fails always stops the runbook.
    pub(crate) fn is_unhandled(&self) -> bool {
        let is_list = matches!(self.action, RunbookCommandKind::NodeList(_));
        self.next_step_on_failure.is_none() && self.failure_ends.is_none() && !is_list
    }

    pub(crate) fn writes_file(&self) -> bool {
        self.pipe.as_ref().is_some_and(|pipe| pipe.written().next().is_some())
    }

    /// Whether the command exists to let time pass, as a loop, a watch or `sleep` does.
    pub(crate) fn waits(&self) -> bool {
        self.repeat.is_some() || self.action.waits()
    }

    /// Whether the command reads or changes more than the operator's own terminal and files.
    pub(crate) fn concerns_cluster(&self) -> bool {
        let is_local = self.host.is_none() && (self.action.only_prints() || self.action.file_command().is_some());
        self.repeat.is_some() || !is_local
    }

    /// Whether the command neither changes the cluster nor waits for it.
    pub(crate) fn is_read_only(&self) -> bool {
        !self.waits() && (self.only_reads() || self.action.is_preview() || harmless::is_check(&self.name))
    }
}

/// A `fault` line in a runbook, which injects a failure into the simulation at that point. The scenario loader
/// validates it, because the `strategy` module does not know the kinds of faults.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct FaultCommand {
    pub(crate) line: usize,
    /// The fault's settings, as keys and values of a scenario's `[[fault]]` table. The time is omitted, because the
    /// fault is injected when the runbook reaches this line.
    pub(crate) key_values: Vec<(String, String)>,
}

/// An error in a runbook line that prevents it from being simulated.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct SyntaxError {
    /// The 1-based line number.
    pub(crate) line: usize,
    pub(crate) message: String,
    pub(crate) help: String,
    /// Whether more text could correct the error, as with an open quote.
    is_incomplete: bool,
    /// The quote or delimiter that is missing.
    closing: Option<String>,
}

impl SyntaxError {
    fn new(line: usize, message: String, help: &str) -> SyntaxError {
        SyntaxError { line, message, help: help.to_owned(), is_incomplete: false, closing: None }
    }

    fn unclosed(line: usize, message: &str, closing: &str) -> SyntaxError {
        SyntaxError { closing: Some(closing.to_owned()), ..SyntaxError::incomplete(line, message) }
    }

    fn incomplete(line: usize, message: &str) -> SyntaxError {
        SyntaxError { is_incomplete: true, ..SyntaxError::new(line, message.to_owned(), "complete the command") }
    }
}

impl Runbook {
    /// The variable that limits how long each later `until` or `while` loop runs.
    pub(crate) const LOOP_TIMEOUT: &str = "LOOP_TIMEOUT";
    /// The exit code of a loop that reaches that limit. Source: `timeout --help` of GNU coreutils.
    pub(crate) const LOOP_TIMEOUT_EXIT_CODE: u8 = 124;

    /// Parses a runbook without a cluster. Commands that depend on a node list are left out, and the list itself fails
    /// if it is simulated.
    pub(crate) fn parse(text: &str) -> Runbook {
        Runbook::parse_after(None, text, None)
    }

    /// Parses a runbook, or only its new lines if `text` continues `earlier`, a runbook for the same cluster.
    pub(crate) fn parse_after(
        earlier: Option<&Runbook>,
        text: &str,
        cluster: Option<(&Spec, &ClusterLayout)>,
    ) -> Runbook {
        if text.len() > MAX_RUNBOOK_BYTES {
            let message = format!("the runbook is larger than {} MiB", MAX_RUNBOOK_BYTES >> 20);
            let errors = vec![SyntaxError::new(1, message, "use `for` loops for repeated commands")];
            return Runbook { errors, ..Runbook::default() };
        }
        if let Some(index) = text.lines().position(|line| line.trim_end().contains('\r')) {
            let message = "a carriage return does not end a line in a shell".to_owned();
            let errors = vec![SyntaxError::new(index + 1, message, "save the file with LF line endings")];
            return Runbook { errors, ..Runbook::default() };
        }
        let start = earlier.filter(|earlier| earlier.is_continued_by(text));
        expand::expand_runbook(start.unwrap_or(&Runbook::default()), text, cluster)
    }

    /// The keys of the node labels that the runbook selects by or shows.
    pub(crate) fn node_labels(&self) -> Vec<String> {
        let selectors = self.steps.iter().filter_map(|step| step.action.node_selector());
        let mut keys = selectors.flat_map(|selector| selector.keys().map(str::to_owned)).collect_vec();
        if self.steps.iter().any(|step| step.action.needs_all_labels()) {
            keys.push(crate::config::selector::ALL_LABELS.to_owned());
        }
        keys
    }

    /// The sum of all `sleep` commands. One in a `while` or `until` loop counts once.
    pub(crate) fn sleep_time(&self) -> Span {
        let mut total = Span::ZERO;
        for step in &self.steps {
            if let RunbookCommandKind::Sleep(span) = step.action {
                total += span;
            }
        }
        total
    }

    /// The changes of node labels and taints, in order.
    pub(crate) fn node_edits(&self) -> Vec<&NodeEdit> {
        let mut edits = self.steps.iter().filter_map(|step| step.action.node_edit()).collect_vec();
        edits.dedup();
        edits
    }

    pub(crate) fn has_background_job(&self) -> bool {
        self.steps.iter().any(|step| step.job_end.is_some())
    }

    /// Whether a command sets or installs a Kubernetes version.
    pub(crate) fn upgrades(&self) -> bool {
        self.steps.iter().any(|step| step.action.upgrades())
    }

    /// The version at which the runbook leaves a cluster that runs `from`, if that is `from` or a later patch release.
    pub(crate) fn target_within_minor(&self, from: Version) -> Option<Version> {
        if !self.upgrades() {
            return Some(from);
        }
        let newest = self.steps.iter().filter_map(|step| step.action.named_version()).max()?;
        (newest >= from && newest < Version::new(from.major, from.minor.saturating_add(1), 0)).then_some(newest)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_runbook_that_is_parsed_line_by_line_equals_one_that_is_parsed_at_once() {
        let state = "N=a\nf() {\n  kubectl drain $1 || exit 1\n}\nf $N || true\nssh $N\nkubeadm version\nexit\n\
                     fault node-power-off b\nsleep 1 &\nwait\nf \\\n  b\ncat <<E >f\n$N\nE\n\
                     until ssh a true; do\nsleep 1\ndone\necho $M\n";
        for text in [state, include_str!("../../../../scenarios/runbooks/kubeadm.sh")] {
            let mut earlier = Runbook::default();
            for (end, _) in text.match_indices('\n') {
                for start in [&text[..end], &text[..=end]] {
                    let continued = Runbook::parse_after(Some(&earlier), start, None);
                    assert_eq!(format!("{continued:?}"), format!("{:?}", Runbook::parse(start)));
                    if continued.errors.is_empty() {
                        earlier = continued;
                    }
                }
            }
            assert!(earlier.steps.len() > 3);
        }
    }
}
