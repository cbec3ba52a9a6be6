//! Node label selectors, and `$(kubectl get nodes ...)`.
//!
//! Loops are unrolled before the simulation starts, so a list is expanded from the initial nodes. When the command
//! runs, it lists the nodes again, and stops the runbook if the result differs.

use std::collections::BTreeMap;

use super::arguments::{CommandArguments, UsageError};
use super::filters::{self, Filter};
use crate::base::{Collect, DynSort, Version, first_some};
use crate::config::selector::{HOSTNAME_LABEL, LabelRequirement, Selector, SelectorOperator, ZONE_LABEL};
use crate::config::taint::{CONTROL_PLANE_TAINT_KEY as CONTROL_PLANE_LABEL, MASTER_TAINT_KEY};
use crate::strategy::runbook::cluster::{is_listed_group, kubectl_visible_nodes};
use crate::strategy::runbook::context::{CommandContext, CommandError, CommandExitResult, format_table};
use crate::world::ids::{NodeId, PoolId};
use crate::world::messages::reported::ReportedState;
use crate::world::spec::Spec;
use crate::world::spec::layout::{ClusterLayout, InitialNode, NodeGroupLayout, NodeLocation, default_node_name};
use crate::world::spec::node_edits::NodeEdit;
use crate::world::store::objects::NodeReady;

/// What a real cluster may show as a control-plane node's roles, a worker's roles and a node's age. The model has none
/// of them, so a filter must give the same result for each.
const UNKNOWN_COLUMNS: [[&str; 3]; 3] =
    [["control-plane", "<none>", "60s"], ["control-plane,master", "worker", "45d"], ["control-plane", "node", "2y7d"]];
/// Words in a table of nodes that are not a role of the user's own.
const STANDARD_WORDS: [&str; 3] = ["NAME", "NotReady,SchedulingDisabled", "control-plane,master"];

#[derive(Clone)]
pub(crate) struct ListedNode<'c> {
    name: String,
    pool: Option<PoolId>,
    group: Option<&'c NodeGroupLayout>,
    /// The node's own entry in the scenario.
    declared: Option<&'c InitialNode>,
    /// The labels that the scenario states or a command has set.
    stated: Option<&'c BTreeMap<String, String>>,
    has_old_roles: bool,
    is_ready: bool,
    is_cordoned: bool,
    version: Version,
}

impl ListedNode<'_> {
    fn label(&self, key: &str) -> Option<&str> {
        let role = self.roles().iter().find(|(name, _)| *name == key).map(|(_, value)| *value);
        let role = role.or((key == CONTROL_PLANE_LABEL && self.pool.is_none()).then_some(""));
        // The import states the hostname only if it differs from the name.
        let hostname = (key == HOSTNAME_LABEL).then_some(self.name.as_str());
        first_some([self.stated.and_then(|labels| labels.get(key)).map(String::as_str), role, hostname])
    }

    /// The role labels that kubectl shows. [`CONTROL_PLANE_LABEL`] selects the control plane of any version.
    const fn roles(&self) -> &'static [(&'static str, &'static str)] {
        match (self.has_old_roles, self.pool) {
            (true, None) => &[("kubernetes.io/role", "master"), (MASTER_TAINT_KEY, "")],
            (true, Some(_)) => &[("kubernetes.io/role", "node"), ("node-role.kubernetes.io/node", "")],
            (false, None) => &[(CONTROL_PLANE_LABEL, "")],
            (false, Some(_)) => &[],
        }
    }

    fn label_keys(&self) -> impl Iterator<Item = &str> {
        let keys = self.stated.into_iter().flat_map(|labels| labels.keys().map(String::as_str));
        keys.chain(self.roles().iter().map(|(key, _)| *key)).chain([HOSTNAME_LABEL])
    }

    pub(super) fn labels(&self) -> BTreeMap<String, String> {
        self.label_keys().filter_map(|key| Some((key.to_owned(), self.label(key)?.to_owned()))).collect_plain()
    }

    /// Whether the real node may have a value for the label that the scenario does not give.
    fn may_differ(&self, key: &str) -> bool {
        let peers = self.group.filter(|_| self.declared.is_none()).map_or(&[][..], |group| &group.nodes);
        let differs = |peer: &InitialNode| peer.labels.get(key).map(String::as_str) != self.label(key);
        key == ZONE_LABEL && self.label(key).is_none() || key != CONTROL_PLANE_LABEL && peers.iter().any(differs)
    }

    fn row(&self, [control_plane, worker, age]: [&str; 3]) -> Vec<String> {
        let ready = if self.is_ready { "Ready" } else { "NotReady" };
        let status = format!("{ready}{}", if self.is_cordoned { ",SchedulingDisabled" } else { "" });
        let roles = if self.pool.is_none() { control_plane } else { worker };
        vec![self.name.clone(), status, roles.to_owned(), age.to_owned(), format!("v{}", self.version)]
    }
}

pub(crate) fn initial_nodes<'c>(spec: &Spec, layout: &'c ClusterLayout) -> Vec<ListedNode<'c>> {
    let groups = std::iter::once(None).chain(spec.pools.ids().map(Some));
    let mut nodes = Vec::new();
    for pool in groups.filter(|pool| is_listed_group(*pool, spec, layout)) {
        for slot in 0..pool.map_or(spec.control_plane.replicas, |pool| spec.pools[pool].count) {
            let declared = layout.initial_node_at(pool, slot);
            nodes.push(ListedNode {
                name: declared.map_or_else(|| default_node_name(spec, pool, slot), |node| node.name.clone()),
                pool,
                group: layout.node_group(pool),
                declared,
                stated: declared.map(|node| &node.labels).or(layout.node_group(pool).map(|group| &group.labels)),
                has_old_roles: layout.has_old_roles,
                is_ready: true,
                is_cordoned: declared.is_some_and(|node| node.cordoned),
                version: declared.and_then(|node| node.version).unwrap_or(spec.control_plane.from),
            });
        }
    }
    nodes
}

pub(super) fn current_node<'c>(node: NodeId, cluster: &'c ReportedState<'_>) -> Option<ListedNode<'c>> {
    let layout = cluster.store().layout();
    let object = cluster.node(node)?;
    let pool = cluster.instance(node).pool;
    Some(ListedNode {
        name: cluster.node_name(node).to_owned(),
        pool,
        group: layout.node_group(pool),
        declared: layout.initial_node_by_id(pool, node),
        stated: layout.node_labels(NodeLocation { node: Some(node), pool, zone: cluster.instance(node).zone }),
        has_old_roles: layout.has_old_roles,
        is_ready: object.ready == NodeReady::True,
        is_cordoned: object.unschedulable,
        version: object.version,
    })
}

fn current_nodes<'c>(cluster: &'c ReportedState<'_>) -> Vec<ListedNode<'c>> {
    kubectl_visible_nodes(cluster).filter_map(|node| current_node(node, cluster)).collect_vec()
}

pub(super) fn take_selector(arguments: &mut CommandArguments) -> Result<Option<Selector>, UsageError> {
    let text = arguments.take_flag_value(&["--selector", "-l"])?;
    text.map(|text| text.parse().map_err(|why| UsageError::new("invalid label selector", why))).transpose()
}

/// The nodes that match `selector`, sorted by name as the API server lists them. Fails if there is none, or if the
/// scenario does not say which nodes have a label.
pub(crate) fn select<'c>(nodes: Vec<ListedNode<'c>>, selector: &Selector) -> Result<Vec<ListedNode<'c>>, UsageError> {
    let nodes = filter(nodes, selector, &[])?;
    if nodes.is_empty() { Err(no_nodes()) } else { Ok(nodes) }
}

/// Whether the scenario gives each node's value of a label.
fn is_known_label(key: &str, nodes: &[ListedNode<'_>]) -> bool {
    nodes.iter().any(|node| node.label(key).is_some()) && !nodes.iter().any(|node| node.may_differ(key))
}

/// Like [`select`], but may return no node. A label that one of `edits` sets counts as known.
fn filter<'c>(
    mut nodes: Vec<ListedNode<'c>>,
    selector: &Selector,
    edits: &[NodeEdit],
) -> Result<Vec<ListedNode<'c>>, UsageError> {
    for LabelRequirement { key, operator } in &selector.requirements {
        // The value of the role label depends on the distribution.
        let is_known = match key.as_str() {
            CONTROL_PLANE_LABEL => matches!(operator, SelectorOperator::Exists | SelectorOperator::DoesNotExist),
            _ => is_known_label(key, &nodes) || edits.iter().any(|edit| edit.labels.contains_key(key)),
        };
        if !is_known {
            let help = format!(
                "give the Nodes as input, add it to `labels` of the node pools, or use -l '!{CONTROL_PLANE_LABEL}' for workers"
            );
            return Err(UsageError::new(format!("the scenario does not give the values of the label `{key}`"), help));
        }
    }
    nodes.retain(|node| selector.fits(&selector.keys().filter_map(|key| Some((key, node.label(key)?))).collect_vec()));
    nodes.dyn_sort_by(|one, other| one.name.cmp(&other.name));
    Ok(nodes)
}

/// The names of the nodes that match `selector` now.
pub(super) fn select_now(
    selector: &Selector,
    context: &CommandContext<'_, '_, '_>,
) -> Result<Vec<String>, CommandError> {
    names(select(current_nodes(context.turn.seen), selector))
}

/// Like [`select_now`], for a command that only reads. It may select nothing, and takes the role label to be empty.
pub(super) fn list_now(selector: &Selector, context: &CommandContext<'_, '_, '_>) -> Result<Vec<String>, CommandError> {
    let mut selector = selector.clone();
    for LabelRequirement { key, operator } in &mut selector.requirements {
        if key == CONTROL_PLANE_LABEL && *operator == SelectorOperator::In(vec![String::new()]) {
            *operator = SelectorOperator::Exists;
        }
    }
    let cluster = context.turn.seen;
    names(filter(current_nodes(cluster), &selector, &cluster.spec.revisions.node_edits))
}

fn names(nodes: Result<Vec<ListedNode<'_>>, UsageError>) -> Result<Vec<String>, CommandError> {
    let nodes = nodes.map_err(|usage| CommandError::not_simulated(&usage.message).with_suggested_fix(usage.help))?;
    Ok(nodes.into_iter().map(|node| node.name).collect_vec())
}

/// The longest text with which every worker's name begins.
fn worker_prefix(nodes: &[ListedNode<'_>]) -> Option<String> {
    let mut workers = nodes.iter().filter(|node| node.pool.is_some());
    let mut prefix = workers.next()?.name.clone();
    for worker in workers {
        while !worker.name.starts_with(&prefix) {
            prefix.pop();
        }
    }
    Some(prefix)
}

fn no_nodes() -> UsageError {
    let help = "use the names and labels of the simulated nodes; `kubectl get nodes` in `rollproof shell` lists them";
    UsageError::new("the command selects none of the cluster's nodes", help)
}

#[derive(Debug)]
enum Format {
    Table {
        has_header: bool,
    },
    /// One name after another, each between `prefix` and `suffix`.
    Names {
        header: String,
        prefix: &'static str,
        suffix: &'static str,
    },
    /// The names on one line.
    Spaced,
}

impl Format {
    fn parse(output: Option<&str>, has_header: bool) -> Option<Format> {
        let Some(output) = output else { return Some(Format::Table { has_header }) };
        let names = |prefix, suffix| Some(Format::Names { header: String::new(), prefix, suffix });
        match output.split_once('=').unwrap_or((output, "")) {
            ("name", "") => names("node/", "\n"),
            ("jsonpath", "{.items[*].metadata.name}") => Some(Format::Spaced),
            ("jsonpath", r#"{range .items[*]}{.metadata.name}{"\n"}{end}"#) => names("", "\n"),
            ("jsonpath", r#"{range .items[*]}{.metadata.name}{" "}{end}"#) => names("", " "),
            ("custom-columns", columns) => {
                let (title, path) = columns.split_once(':')?;
                let header = if has_header { format!("{title}\n") } else { String::new() };
                let is_name = [".metadata.name", "metadata.name"].contains(&path);
                is_name.then_some(Format::Names { header, prefix: "", suffix: "\n" })
            }
            _ => None,
        }
    }

    fn print(&self, nodes: &[ListedNode<'_>], unknown: [&str; 3]) -> String {
        let names = nodes.iter().map(|node| node.name.as_str());
        match self {
            Format::Table { has_header } => {
                let header =
                    has_header.then(|| ["NAME", "STATUS", "ROLES", "AGE", "VERSION"].map(str::to_owned).to_vec());
                let rows = header.into_iter().chain(nodes.iter().map(|node| node.row(unknown))).collect_vec();
                format_table(&rows).map(|line| line + "\n").collect()
            }
            Format::Names { header, prefix, suffix } => {
                header.clone() + &names.flat_map(|name| [prefix, name, suffix]).collect::<String>()
            }
            Format::Spaced => names.collect_vec().join(" "),
        }
    }
}

#[derive(Debug)]
pub(crate) struct NodeList {
    pub(super) selector: Selector,
    format: Format,
    filters: Vec<Filter>,
    /// The output with which the runbook was expanded. `None` if it was parsed without a cluster.
    pub(crate) expected: Option<String>,
}

impl NodeList {
    /// Parses the arguments of `kubectl` in a command substitution.
    pub(crate) fn parse(words: &[String], filters: Vec<Filter>) -> Result<NodeList, UsageError> {
        let mut arguments = CommandArguments::new("$(kubectl", words);
        arguments.skip_flags_with_values(&["--context", "--kubeconfig"])?;
        let selector = take_selector(&mut arguments)?.unwrap_or_default();
        let output = arguments.take_flag_value(&["--output", "-o"])?;
        let has_header = !arguments.take_bool_flag(&["--no-headers"])?;
        if arguments
            .take_subcommand(&["get"])
            .and_then(|_| arguments.take_subcommand(&["nodes", "node", "no"]))
            .is_err()
        {
            let message = "`kubectl get nodes` is the only kubectl command that can be substituted here";
            let help = "write the value itself, or select pods with -l app=NAME; in `rollproof shell`, type \
                        `NAME=$(kubectl get ...)` on a line of its own";
            return Err(UsageError::new(message, help));
        }
        "kubectl get nodes".clone_into(&mut arguments.command_name);
        arguments.expect_end()?;
        let format = Format::parse(output.as_deref(), has_header).ok_or_else(|| {
            let help = "use -o name, or -o jsonpath='{.items[*].metadata.name}'";
            UsageError::new("this output format is not supported in a node list", help)
        })?;
        Ok(NodeList { selector, format, filters, expected: None })
    }

    pub(crate) fn output(&self, nodes: Vec<ListedNode<'_>>) -> Result<String, UsageError> {
        let nodes = select(nodes, &self.selector)?;
        let [output, others @ ..] =
            UNKNOWN_COLUMNS.map(|unknown| filters::apply(&self.filters, &self.format.print(&nodes, unknown)).text);
        // A pattern such as `gpu` may match a role in the real table, even if it also matches names.
        let names = nodes.iter().map(|node| node.name.as_str()).collect_vec();
        let versions = nodes.iter().map(|node| format!("v{}", node.version));
        let mut words = STANDARD_WORDS.map(str::to_owned).into_iter().chain(versions).collect_vec();
        // No role can add a worker to a pattern that already matches the names of all.
        words.extend(worker_prefix(&nodes));
        let may_match_role =
            matches!(self.format, Format::Table { .. }) && filters::may_match_unknown(&self.filters, &names, &words);
        if may_match_role || others.iter().any(|other| *other != output) {
            let help = format!("filter the output of -o name, or select workers with -l '!{CONTROL_PLANE_LABEL}'");
            return Err(UsageError::new("the list depends on the nodes' roles or ages, which are not simulated", help));
        }
        if output.trim().is_empty() { Err(no_nodes()) } else { Ok(output) }
    }

    /// Every failure stops the runbook, because the later commands were expanded with the expected list.
    pub(super) fn check(&self, context: &mut CommandContext<'_, '_, '_>) -> CommandExitResult {
        context.require_api_available().map_err(|error| CommandError { is_fatal: true, ..error })?;
        let output = self.output(current_nodes(context.turn.seen)).ok();
        let output = output.filter(|output| Some(output) == self.expected.as_ref()).ok_or_else(|| {
            CommandError::not_simulated("the list has changed since the start, which cannot be simulated")
                .with_suggested_fix("save the list in a variable before the first change, or name the nodes")
        })?;
        output.lines().for_each(|line| context.print(line));
        Ok(())
    }
}
