//! Commands whose result is worked out before the run, because it needs the user's files or the import.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::Value as Json;

use super::context::{CommandContext, CommandError, CommandExitResult};
use super::objects::{ObjectKey, Objects};
use super::syntax::{Runbook, RunbookStep};
use super::tools::etcdctl::EtcdctlCommand;
use super::tools::kubectl::KubectlCommand;
use super::tools::node_file_commands::NodeFileCommand;
use super::tools::node_files::edit::Edit;
use super::tools::{NodeAction, RunbookCommandKind};
use crate::world::messages::command::Command;
use crate::world::spec::node_edits::NodeEdit;

/// What a command prints.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Reply {
    /// Each line ends with a newline.
    pub(crate) output: String,
    /// The command exits 1 with this message.
    pub(crate) error: Option<String>,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Prepared {
    /// The objects before the first command. `None` if no command needs them.
    pub(crate) objects: Option<Arc<Objects>>,
    /// One for each step that [`RunbookStep::is_prepared`], in order.
    pub(crate) steps: Vec<PreparedStep>,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct PreparedStep {
    pub(crate) command: String,
    pub(crate) reply: Reply,
    pub(crate) written: Vec<Arc<Json>>,
    pub(crate) deleted: Vec<ObjectKey>,
    /// Whether later results depend on this step.
    pub(crate) has_effect: bool,
}

/// A step's place among the prepared ones.
#[derive(Clone, Copy, Debug)]
pub(super) struct Slot {
    index: usize,
    /// How many steps with an effect its result assumes.
    effects_before: usize,
}

impl Prepared {
    /// Whether these are the results for `runbook`.
    pub(crate) fn covers(&self, runbook: &Runbook) -> bool {
        let slots = self.slots(runbook);
        runbook.steps.iter().enumerate().all(|(at, step)| !step.needs_preparing() || slots.contains_key(&at))
    }

    /// The slot of each step, by its index. They end where the runbook differs from the one that was prepared.
    pub(super) fn slots(&self, runbook: &Runbook) -> BTreeMap<usize, Slot> {
        let mut slots = BTreeMap::new();
        let mut effects_before = 0;
        let steps = runbook.steps.iter().enumerate().filter(|(_, step)| step.is_prepared());
        for ((at, step), prepared) in steps.zip(&self.steps) {
            if step.fingerprint() != prepared.command {
                break;
            }
            slots.insert(at, Slot { index: slots.len(), effects_before });
            effects_before += usize::from(prepared.has_effect);
        }
        slots
    }
}

/// What a command does with the etcd snapshot at a path.
pub(crate) enum Backup<'a> {
    Save(&'a str),
    Restore {
        path: &'a str,
        data_dir: Option<&'a str>,
    },
    /// It may make etcd read a restored directory.
    EditManifest(&'a Edit),
}

impl RunbookCommandKind {
    pub(crate) fn backup(&self) -> Option<Backup<'_>> {
        if let Self::OnNode(NodeAction::File(NodeFileCommand::EditManifest { edit, .. })) = self {
            return Some(Backup::EditManifest(edit));
        }
        let Self::OnNode(NodeAction::Etcdctl(tool)) = self else { return None };
        match &tool.command {
            EtcdctlCommand::Save(path) => Some(Backup::Save(path)),
            EtcdctlCommand::Restore { path, data_dir } => Some(Backup::Restore { path, data_dir: data_dir.as_deref() }),
            EtcdctlCommand::Status { .. }
            | EtcdctlCommand::MemberList
            | EtcdctlCommand::Health { .. }
            | EtcdctlCommand::EndpointStatus { .. } => None,
        }
    }

    pub(crate) fn node_edit(&self) -> Option<&NodeEdit> {
        if let Self::Kubectl(KubectlCommand::Nodes(command)) = self { Some(&command.edit) } else { None }
    }
}

impl RunbookStep {
    /// Whether the command reads a file, or changes an object in a way that later results depend on.
    pub(crate) fn is_prepared(&self) -> bool {
        let action = &self.action;
        self.needs_preparing()
            || action.as_edit().is_some()
            || action.backup().is_some()
            || action.node_edit().is_some()
    }

    /// Whether the simulation alone cannot run the command.
    pub(crate) fn needs_preparing(&self) -> bool {
        self.action.edit().is_some() || self.action.file_command().is_some()
    }

    /// The command line, and a hash of its here-document.
    pub(crate) fn fingerprint(&self) -> String {
        match &self.stdin {
            Some(text) => format!("{} <<{:.8}", self.text, blake3::hash(text.as_bytes()).to_hex()),
            None => self.text.clone(),
        }
    }
}

/// Finishes the step with the index `at`, whose simulated part has succeeded.
pub(super) fn commit(step: &RunbookStep, at: usize, context: &mut CommandContext<'_, '_, '_>) -> CommandExitResult {
    let config = context.config;
    let Some(slot) = config.slots.get(&at) else {
        return if step.needs_preparing() { Err(unprepared()) } else { Ok(()) };
    };
    if step.needs_preparing() && context.state.effects != slot.effects_before {
        let error = CommandError::not_simulated("an earlier change was skipped or repeated, so this result is unknown");
        return Err(error.with_suggested_fix("give each change a line of its own, without `||` or `&`"));
    }
    let prepared = &config.prepared.steps[slot.index];
    if step.needs_preparing() {
        admit(prepared, context)?;
        if !prepared.written.is_empty() {
            context.state.finish_change(context.turn.now());
        }
    }
    if prepared.has_effect {
        context.state.effects += 1;
        context.turn.give(Command::Revise(slot.index as u32));
        if let Some(objects) = context.state.objects.as_mut().map(Arc::make_mut) {
            objects.retain(|key, _| !prepared.deleted.contains(key));
            objects.extend(prepared.written.iter().map(|object| (ObjectKey::of(object), Arc::clone(object))));
        }
    }
    for line in prepared.reply.output.lines() {
        context.print(line);
    }
    prepared.reply.error.as_ref().map_or(Ok(()), |error| Err(CommandError::new(error)))
}

/// Fails if an admission webhook for one of the objects is down.
fn admit(step: &PreparedStep, context: &CommandContext<'_, '_, '_>) -> CommandExitResult {
    let exists = |key: &ObjectKey| context.state.objects.as_ref().is_some_and(|objects| objects.contains_key(key));
    let written = step.written.iter().map(|object| ObjectKey::of(object));
    let writes = written.map(|key| (if exists(&key) { "UPDATE" } else { "CREATE" }, key));
    for (operation, key) in writes.chain(step.deleted.iter().map(|key| ("DELETE", key.clone()))) {
        let resource = key.kind.to_lowercase() + "s";
        context.turn.seen.admission(operation, &resource).map_err(CommandError::from_api_error)?;
    }
    Ok(())
}

fn unprepared() -> CommandError {
    let error = CommandError::not_simulated("the scenario has no `[[prepared.step]]` for this command");
    error.with_suggested_fix("pass the runbook with --runbook, or with `Scenario::with_runbook`")
}
