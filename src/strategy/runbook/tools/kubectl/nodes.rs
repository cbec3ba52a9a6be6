//! `kubectl label node` and `kubectl taint node`. The shell sessions of the conformance tests check their rules.

use std::collections::BTreeMap;

use super::kinds::ResourceKind;
use super::selection::ObjectSelection;
use crate::base::{Collect, first_some};
use crate::config::labels::{EXCLUSION_LABEL, is_label_key, is_label_value};
use crate::config::selector::{HOSTNAME_LABEL, ZONE_LABEL};
use crate::config::taint::{Taint, Toleration};
use crate::strategy::runbook::context::{CommandContext, CommandError, CommandStartResult};
use crate::strategy::runbook::tools::arguments::{CommandArguments, UsageError};
use crate::strategy::runbook::tools::node_list;
use crate::world::ids::NodeId;
use crate::world::messages::command::Command;
use crate::world::messages::reported::ReportedState;
use crate::world::spec::layout::NodeLocation;
use crate::world::spec::node_edits::NodeEdit;

/// The taints that the node lifecycle controller keeps in step with a node's state.
const MANAGED_TAINTS: [&str; 3] =
    ["node.kubernetes.io/unschedulable", "node.kubernetes.io/not-ready", "node.kubernetes.io/unreachable"];

#[derive(Debug)]
pub(crate) struct NodeCommand {
    pub(super) selection: ObjectSelection,
    pub(crate) edit: NodeEdit,
    overwrites: bool,
    /// What kubectl or the API server rejects, whatever the node.
    mistake: Option<String>,
}

pub(super) fn parse(arguments: &mut CommandArguments, verb: &str) -> Result<NodeCommand, UsageError> {
    let overwrites = arguments.take_bool_flag(&["--overwrite"])?;
    let has_all = arguments.take_bool_flag(&["--all"])?;
    let selector = arguments.take_flag_value(&["--selector", "-l"])?;
    let mut targets = arguments.take_operands(2.., "nodes and at least one change")?;
    let is_change = |word: &String| word.contains(['=', ':']) || word.ends_with('-');
    let changes = targets.split_off(targets.iter().position(is_change).unwrap_or(targets.len()));
    targets.extend(selector.map(|selector| format!("--selector={selector}")));
    let mut targets = CommandArguments::new(&arguments.command_name, &targets);
    let selection = ObjectSelection::parse(&mut targets, String::new(), &[ResourceKind::Node])?;
    let selection = selection.require_target(has_all)?;

    let add = if verb == "label" { add_label } else { add_taint };
    let mut edit = NodeEdit::default();
    let mut mistake = changes.iter().try_for_each(|word| add(&mut edit, word)).err();
    if changes.is_empty() {
        mistake = Some(format!("at least one {verb} update is required"));
    }
    if mistake.is_some() {
        edit = NodeEdit::default();
    }
    if let Some(taint) = edit.taints.iter().chain(&edit.removed_taints).find(|it| MANAGED_TAINTS.contains(&&*it.key)) {
        let message = format!("Kubernetes manages the taint `{}` itself", taint.key);
        return Err(UsageError::new(message, "use `kubectl cordon` or `uncordon`, or a key of your own"));
    }
    Ok(NodeCommand { selection, edit, overwrites, mistake })
}

fn add_label(edit: &mut NodeEdit, word: &str) -> Result<(), String> {
    let (key, value) = match (word.split_once('='), word.strip_suffix('-')) {
        (Some((key, value)), _) => (key, Some(value)),
        (None, Some(key)) => (key, None),
        (None, None) => return Err(format!("all resources must be specified before label changes: {word}")),
    };
    if let Some(value) = value {
        check_pair(key, value).map_err(|why| format!("invalid label \"{word}\": {why}"))?;
    }
    match edit.labels.insert(key.to_owned(), value.map(str::to_owned)) {
        Some(earlier) if earlier.is_some() != value.is_some() => {
            Err("can not both modify and remove a label in the same command".to_owned())
        }
        Some(_) | None => Ok(()),
    }
}

fn add_taint(edit: &mut NodeEdit, word: &str) -> Result<(), String> {
    let invalid = |why: &str| format!("invalid taint spec: {word}, {why}");
    let removed = word.strip_suffix('-');
    let Toleration { key, value, effect } = removed.unwrap_or(word).parse().map_err(|why: String| invalid(&why))?;
    if effect.is_none() && (removed.is_none() || value.is_some()) {
        return Err(invalid("write KEY=VALUE:EFFECT to add a taint, or KEY- to remove one"));
    }
    let [key, value, effect] = [key, value, effect].map(Option::unwrap_or_default);
    check_pair(&key, &value).map_err(invalid)?;
    let taint = Taint { key, value, effect };
    if edit.taints.iter().chain(&edit.removed_taints).any(|it| it.displaces(&taint) || taint.displaces(it)) {
        return Err(format!("duplicated taints with the same key and effect: {word}"));
    }
    if removed.is_some() { &mut edit.removed_taints } else { &mut edit.taints }.push(taint);
    Ok(())
}

fn check_pair(key: &str, value: &str) -> Result<(), &'static str> {
    if is_label_key(key) && is_label_value(value) {
        return Ok(());
    }
    Err("a name or value has at most 63 letters, digits, '-', '_' or '.', and starts and ends with a letter or digit")
}

impl NodeCommand {
    /// A NoExecute taint evicts pods, and a label can remove a DaemonSet's pod or a load balancer's target.
    pub(super) fn is_disruptive(&self) -> bool {
        !self.edit.labels.is_empty() || self.evicts()
    }

    pub(super) fn evicts(&self) -> bool {
        self.edit.taints.iter().any(|taint| taint.effect == "NoExecute")
    }

    /// Whether the command adds a taint, or changes or removes a label.
    fn restricts(&self, node: NodeId, cluster: &ReportedState<'_>) -> bool {
        !self.edit.taints.is_empty() || labels(node, cluster).keys().any(|key| self.edit.labels.contains_key(key))
    }

    pub(super) fn start(&self, context: &mut CommandContext<'_, '_, '_>) -> CommandStartResult {
        let cluster = context.turn.seen;
        let fail = |message: &str| CommandError::new(format!("error: {message}"));
        if let Some(mistake) = &self.mistake {
            return Err(fail(mistake));
        }
        let edit = self.position(cluster)?;
        cluster.admission("UPDATE", "nodes").map_err(CommandError::from_api_error)?;
        let mut errors = Vec::new();
        let found = self.selection.find(context)?;
        let nodes = found.nodes();
        self.check_balancers(&nodes, cluster)?;
        for node in nodes {
            let result =
                if self.edit.labels.is_empty() { self.tainting(node, cluster) } else { self.labeling(node, cluster) };
            match result {
                Ok(result) => {
                    if self.restricts(node, cluster) || !context.state.restricted_nodes.contains_key(&node) {
                        context.state.restricted_nodes.insert(node, context.log_index);
                    }
                    context.state.node_edits += 1;
                    context.turn.give(Command::EditNode { node, edit });
                    context.print(format!("node/{} {result}", cluster.node_name(node)));
                }
                Err(error) => errors.push(error),
            }
        }
        let rejected = (!errors.is_empty()).then(|| fail(&errors.join("\n")));
        match (rejected, found.missing) {
            (Some(rejected), Some(missing)) => {
                Err(CommandError { message: format!("{}\n{}", rejected.message, missing.message), ..missing })
            }
            (rejected, missing) => first_some([rejected, missing]).map_or(Ok(None), Err),
        }
    }

    /// A load balancer of unknown type is simulated as targeting pods, so it would not miss its last node.
    fn check_balancers(&self, nodes: &[NodeId], cluster: &ReportedState<'_>) -> Result<(), CommandError> {
        let excludes = self.edit.labels.get(EXCLUSION_LABEL).is_some_and(Option::is_some);
        let targets_pods = cluster.spec.apps.iter().any(|app| app.balancer.as_ref().is_some_and(|it| it.to_pods));
        let mut targets =
            cluster.instances().filter(|(_, it)| it.pool.is_some_and(|pool| cluster.spec.pools[pool].in_load_balancer));
        let stays =
            |node: NodeId| !nodes.contains(&node) && cluster.node(node).is_some_and(|it| !it.excluded_from_balancers);
        if excludes && targets_pods && !targets.any(|(node, _)| stays(node)) {
            let error = CommandError::not_simulated("this leaves no node for a load balancer that targets nodes");
            return Err(error.with_suggested_fix("remove the label from each node when it is back"));
        }
        Ok(())
    }

    /// The edit's index in `spec.revisions.node_edits`. Fails if it is not there, or if it changes a topology label.
    fn position(&self, cluster: &ReportedState<'_>) -> Result<u32, CommandError> {
        let spec = cluster.spec;
        let is_topology = |key: &&String| {
            spec.layout.topology_keys.contains(key) || [HOSTNAME_LABEL, ZONE_LABEL].contains(&key.as_str())
        };
        if let Some(key) = self.edit.labels.keys().find(is_topology) {
            let error = CommandError::not_simulated(&format!("changing the topology label {key} is not simulated"));
            return Err(error.with_suggested_fix("set it in the input"));
        }
        let position = spec.revisions.node_edits.iter().position(|edit| *edit == self.edit);
        let unknown = || CommandError::not_simulated("this command needs a runbook that is part of a scenario");
        position.map(|position| position as u32).ok_or_else(unknown)
    }

    /// What kubectl says after labeling the node, or why it does not.
    fn labeling(&self, node: NodeId, cluster: &ReportedState<'_>) -> Result<&'static str, String> {
        let old = labels(node, cluster);
        let changed = self.edit.labels.iter().filter(|(key, value)| old.get(*key) != value.as_ref()).collect_vec();
        for (key, value) in &changed {
            if let Some(old) = old.get(*key).filter(|_| value.is_some() && !self.overwrites) {
                return Err(format!("'{key}' already has a value ({old}), and --overwrite is false"));
            }
        }
        Ok(match changed.iter().map(|(_, value)| value.is_some()).max() {
            None => "not labeled",
            Some(false) => "unlabeled",
            Some(true) => "labeled",
        })
    }

    /// Like [`NodeCommand::labeling`], for taints.
    fn tainting(&self, node: NodeId, cluster: &ReportedState<'_>) -> Result<&'static str, String> {
        let old = taints(node, cluster);
        let is_present = |taint: &&Taint| old.iter().any(|old| taint.displaces(old));
        if let Some(Taint { key, .. }) = self.edit.taints.iter().find(is_present).filter(|_| !self.overwrites) {
            let name = cluster.node_name(node);
            return Err(format!("node {name} already has {key} taint(s) with same effect(s) and --overwrite is false"));
        }
        if let Some(taint) = self.edit.removed_taints.iter().find(|taint| !is_present(taint)) {
            return Err(format!("taint \"{}\" not found", taint.to_string().trim_end_matches(':')));
        }
        Ok(match (self.edit.taints.is_empty(), self.edit.removed_taints.is_empty()) {
            (false, true) if !self.overwrites => "tainted",
            (true, false) if !self.overwrites => "untainted",
            (_, _) => "modified",
        })
    }
}

/// The node's labels, as far as they are known.
pub(crate) fn labels(node: NodeId, cluster: &ReportedState<'_>) -> BTreeMap<String, String> {
    node_list::current_node(node, cluster).map(|node| node.labels()).unwrap_or_default()
}

/// The node's taints, without those that follow from its state.
pub(crate) fn taints(node: NodeId, cluster: &ReportedState<'_>) -> Vec<Taint> {
    let instance = cluster.instance(node);
    let at = NodeLocation { node: Some(node), pool: instance.pool, zone: instance.zone };
    cluster.store().layout().node_taints(cluster.spec, at)
}
