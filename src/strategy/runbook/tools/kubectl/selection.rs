//! The objects that a kubectl command names, as in `pod web-0`, `deployment/web` or `pods -l app=web`.

use super::static_pods::{self, MirrorPod, SYSTEM_NAMESPACE};
use crate::base::Collect;
use crate::config::selector::{LabelRequirement, Selector, SelectorOperator};
use crate::strategy::runbook::cluster::{DEFAULT_NAMESPACE, is_listed_by_kubectl, kubectl_visible_nodes};
use crate::strategy::runbook::context::{CommandContext, CommandError};
use crate::strategy::runbook::tools::arguments::{CommandArguments, UsageError};
use crate::strategy::runbook::tools::node_list;
use crate::world::ids::{AppId, NodeId, PodId};
use crate::world::spec::{AppSpec, PodController, WorkloadKind};

/// Label keys whose value is assumed to be a workload's name. A scenario does not store the pods' other labels.
const WORKLOAD_NAME_LABEL_KEYS: [&str; 4] = ["app", "app.kubernetes.io/name", "k8s-app", "name"];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ResourceKind {
    Node,
    Pod,
    Deployment,
    StatefulSet,
    DaemonSet,
    Pdb,
    Service,
    Endpoints,
    Event,
}

struct ResourceNames {
    singular: &'static str,
    short: &'static str,
    /// The API group with a leading dot, or nothing for the core group.
    group: &'static str,
}

impl ResourceKind {
    pub(super) const WORKLOADS: [Self; 3] = [Self::Deployment, Self::StatefulSet, Self::DaemonSet];
    /// The simulated kinds of the category `all`, in kubectl's order.
    const IN_ALL: [Self; 5] = [Self::Pod, Self::Service, Self::DaemonSet, Self::Deployment, Self::StatefulSet];

    const fn names(self) -> ResourceNames {
        let (singular, short, group) = match self {
            Self::Node => ("node", "no", ""),
            Self::Pod => ("pod", "po", ""),
            Self::Deployment => ("deployment", "deploy", ".apps"),
            Self::StatefulSet => ("statefulset", "sts", ".apps"),
            Self::DaemonSet => ("daemonset", "ds", ".apps"),
            Self::Pdb => ("poddisruptionbudget", "pdb", ".policy"),
            Self::Service => ("service", "svc", ""),
            Self::Endpoints => ("endpoints", "ep", ""),
            Self::Event => ("event", "ev", ""),
        };
        ResourceNames { singular, short, group }
    }

    pub(super) const fn singular(self) -> &'static str {
        self.names().singular
    }

    fn matches_name(self, word: &str) -> bool {
        let (ResourceNames { singular, short, group }, word) = (self.names(), word.to_lowercase());
        let word = word.strip_suffix(group).unwrap_or(&word);
        word == singular || word == short || word.strip_suffix('s') == Some(singular)
    }

    /// An object as kubectl prints it, such as `deployment.apps/web`.
    pub(super) fn qualified_name(self, name: &str) -> String {
        format!("{}{}/{name}", self.singular(), self.names().group)
    }

    pub(super) fn not_found_error(self, name: &str) -> CommandError {
        let (stem, group) = (self.singular().trim_end_matches('s'), self.names().group);
        let fix = format!("use a name that `kubectl get {stem}s -A` shows in `rollproof shell`");
        CommandError::new(format!("Error from server (NotFound): {stem}s{group} \"{name}\" not found"))
            .with_suggested_fix(fix)
    }

    /// The kind of a workload's controller. `None` for Jobs and for pods without a controller.
    pub(super) fn of_workload_controller(workload: &AppSpec) -> Option<Self> {
        (workload.keeper == PodController::Controller).then_some(match workload.kind {
            WorkloadKind::Deployment => Self::Deployment,
            WorkloadKind::StatefulSet { .. } => Self::StatefulSet,
            WorkloadKind::DaemonSet { .. } => Self::DaemonSet,
        })
    }
}

#[derive(Clone, Debug)]
pub(super) struct ObjectSelection {
    pub(super) resource: ResourceKind,
    /// The object names on the command line. If empty, all objects that match the namespace and selector are selected.
    pub(super) names: Vec<String>,
    /// The namespace to select objects from, or `None` for all namespaces.
    pub(super) namespace: Option<String>,
    /// The workload name in the command's label selector, such as `web` in `-l app=web`.
    pub(super) workload: Option<String>,
    /// The label selector, if it is one for nodes or static pods.
    selector: Option<Selector>,
}

/// The selected pods, of workloads and of the control plane.
pub(super) struct SelectedPods {
    pub(super) pods: Vec<PodId>,
    pub(super) mirrors: Vec<MirrorPod>,
}

impl ObjectSelection {
    /// Parses which objects a kubectl command selects, by name or by label selector. The subcommand's other flags must
    /// already have been consumed.
    pub(super) fn parse(
        arguments: &mut CommandArguments,
        namespace: String,
        supported: &[ResourceKind],
    ) -> Result<Self, UsageError> {
        let only = <[Self; 1]>::try_from(Self::parse_list(arguments, namespace, supported)?);
        only.map(|[selection]| selection).map_err(|_| several_types_error())
    }

    /// Like [`ObjectSelection::parse`], but also accepts several types without names, as in `pods,svc` or `all`.
    pub(super) fn parse_list(
        arguments: &mut CommandArguments,
        namespace: String,
        supported: &[ResourceKind],
    ) -> Result<Vec<Self>, UsageError> {
        let namespace = (!arguments.take_bool_flag(&["--all-namespaces", "-A"])?).then_some(namespace);
        let labels = arguments.take_flag_value(&["--selector", "-l"])?;
        let mut operands = arguments.take_operands(1.., "a resource type")?;
        let kinds = operands[0].split_once('/').map(|(kind, _)| kind.to_owned()).unwrap_or_else(|| operands.remove(0));
        let mut resources = Vec::new();
        for kind in kinds.split(',') {
            match supported.iter().find(|resource| resource.matches_name(kind)) {
                Some(resource) => resources.push(*resource),
                None if kind == "all" && ResourceKind::IN_ALL.iter().all(|it| supported.contains(it)) => {
                    resources.extend(ResourceKind::IN_ALL);
                }
                None => {
                    let supported = supported.iter().map(|resource| resource.singular()).collect_vec();
                    let command_text = format!("{} {kind}", arguments.command_name);
                    return Err(UsageError::unsupported_argument(&command_text, kind, &supported));
                }
            }
        }
        let name = |word: &String| match (&resources[..], word.split_once('/')) {
            ([resource], Some((kind, name))) if resource.matches_name(kind) => Ok(name.to_owned()),
            ([_], None) => Ok(word.clone()),
            _ => Err(several_types_error()),
        };
        let names: Vec<String> = operands.iter().map(name).collect::<Result<_, _>>()?;
        let selector = labels.as_deref().and_then(|text| parse_general_selector(text, &resources));
        let workload = labels.as_deref().filter(|_| selector.is_none()).map(parse_selector).transpose()?;
        let is_unlabelled = |resource: &ResourceKind| matches!(resource, ResourceKind::Node | ResourceKind::Event);
        if labels.is_some() && !names.is_empty() || workload.is_some() && resources.iter().any(is_unlabelled) {
            let message = "a selector works for one kind of labelled objects, and without names";
            return Err(UsageError::new(message, "use names only"));
        }
        let select = |resource| Self {
            resource,
            names: names.clone(),
            namespace: namespace.clone(),
            workload: workload.clone(),
            selector: selector.clone(),
        };
        Ok(resources.into_iter().map(select).collect_vec())
    }

    /// Checks that the command has an object name, a label selector or the flag `--all`.
    pub(super) fn require_target(self, has_all_flag: bool) -> Result<Self, UsageError> {
        if has_all_flag || !self.names.is_empty() || self.workload.is_some() || self.selector.is_some() {
            return Ok(self);
        }
        Err(UsageError::new(format!("no {} is named", self.resource.singular()), "add a name, or -l app=NAME"))
    }

    pub(super) fn node_selector(&self) -> Option<&Selector> {
        self.selector.as_ref().filter(|_| self.resource == ResourceKind::Node)
    }

    pub(super) fn includes_namespace(&self, namespace: &str) -> bool {
        self.namespace.as_ref().is_none_or(|own| own == namespace)
    }

    /// Returns the objects in `candidates` that the kubectl command names, in command-line order, or all objects if it
    /// names none. Fails if a name matches no object.
    pub(super) fn select_named<T: Copy>(
        &self,
        candidates: Vec<T>,
        has_name: impl Fn(T, &str) -> bool,
    ) -> Result<Vec<T>, CommandError> {
        let find = |name: &String| {
            candidates.iter().copied().find(|it| has_name(*it, name)).ok_or_else(|| self.resource.not_found_error(name))
        };
        if self.names.is_empty() { Ok(candidates) } else { self.names.iter().map(find).collect() }
    }

    pub(super) fn nodes(&self, context: &CommandContext<'_, '_, '_>) -> Result<Vec<NodeId>, CommandError> {
        if let Some(selector) = &self.selector {
            find_nodes(&node_list::list_now(selector, context)?, context)
        } else if self.names.is_empty() {
            Ok(kubectl_visible_nodes(context.turn.seen).collect_vec())
        } else {
            find_nodes(&self.names, context)
        }
    }

    /// The workloads of any kind that are in the namespace and match the selector.
    fn matching_workloads(&self, context: &CommandContext<'_, '_, '_>) -> Result<Vec<AppId>, CommandError> {
        let matches = |app: &AppId| self.workload.as_ref().is_none_or(|name| *name == context.workload_name(*app));
        let apps = context.turn.seen.spec.apps.ids().filter(|app| self.includes_namespace(context.namespace_of(*app)));
        let apps = apps.filter(matches).collect_vec();
        match self.workload.as_ref().filter(|_| apps.is_empty()) {
            // Only workload names are simulated, not pod labels. A selector that matches no workload name might match
            // pods in the real cluster, so fail rather than select nothing.
            Some(name) => {
                Err(CommandError::not_simulated(&format!("this namespace has no workload called \"{name}\""))
                    .with_suggested_fix("use the workload's name in the selector, and its namespace in -n"))
            }
            None => Ok(apps),
        }
    }

    pub(super) fn workloads(&self, context: &CommandContext<'_, '_, '_>) -> Result<Vec<AppId>, CommandError> {
        let mut apps = self.matching_workloads(context)?;
        apps.retain(|app| {
            ResourceKind::of_workload_controller(&context.turn.seen.spec.apps[*app]) == Some(self.resource)
        });
        self.select_named(apps, |app, name| context.workload_name(app) == name)
            .map_err(|error| CommandError { names_unknown_object: true, ..error })
    }

    /// The workloads whose Service is selected. A Service has its workload's name, and is known to exist only if
    /// clients, a load balancer or an admission webhook use it.
    pub(super) fn services(&self, context: &CommandContext<'_, '_, '_>) -> Result<Vec<AppId>, CommandError> {
        let spec = context.turn.seen.spec;
        let called = spec.groups.iter().flat_map(|group| [Some(group.app), group.via]).flatten();
        let used = called.chain(spec.webhooks.iter().map(|webhook| webhook.app)).collect_set();
        let mut apps = self.matching_workloads(context)?;
        apps.retain(|app| used.contains(app) || spec.apps[*app].balancer.is_some());
        self.select_named(apps, |app, name| context.workload_name(app) == name)
    }

    /// The indices of the selected PodDisruptionBudgets.
    pub(super) fn pdbs(&self, context: &CommandContext<'_, '_, '_>) -> Result<Vec<usize>, CommandError> {
        let budgets = &context.turn.seen.spec.budgets;
        let apps = self.matching_workloads(context)?;
        let is_selected =
            |index: &usize| self.workload.is_none() || budgets[*index].apps.iter().any(|it| apps.contains(it));
        let all = (0..budgets.len()).filter(|index| self.includes_namespace(pdb_namespace(*index, context)));
        let all = all.filter(is_selected);
        self.select_named(all.collect_vec(), |index, name| budgets[index].name == name)
    }

    /// What kubectl prints if nothing is selected.
    pub(super) fn nothing_found(&self) -> String {
        let scope = self.namespace.as_ref().filter(|_| self.resource != ResourceKind::Node);
        format!(
            "No resources found{}",
            scope.map(|namespace| format!(" in {namespace} namespace.")).unwrap_or_default()
        )
    }

    /// The selected static pods.
    fn mirror_pods(&self, context: &CommandContext<'_, '_, '_>) -> Vec<MirrorPod> {
        let seen = context.turn.seen;
        if self.workload.is_some() || !self.includes_namespace(SYSTEM_NAMESPACE) {
            return Vec::new();
        }
        let mut pods = MirrorPod::all(seen);
        pods.retain(|pod| self.names.is_empty() || self.names.contains(&pod.name(seen)));
        pods.retain(|pod| self.selector.as_ref().is_none_or(|selector| selector.fits(&pod.labels())));
        pods
    }

    /// The selected pods, for a command that only reads them.
    pub(super) fn listed_pods(&self, context: &CommandContext<'_, '_, '_>) -> Result<SelectedPods, CommandError> {
        let mirrors = self.mirror_pods(context);
        let mirror_names = mirrors.iter().map(|pod| pod.name(context.turn.seen)).collect_vec();
        let names = self.names.iter().filter(|name| !mirror_names.contains(name)).cloned().collect_vec();
        if self.selector.is_some() && mirrors.is_empty() {
            let error = CommandError::not_simulated("only static pods have this label, and none is selected");
            return Err(error.with_suggested_fix("add `-n kube-system`, or select a workload with -l app=NAME"));
        }
        let has_others = self.selector.is_none() && (self.names.is_empty() || !names.is_empty());
        let pods = if has_others { Self { names, ..self.clone() }.pods(context)? } else { Vec::new() };
        Ok(SelectedPods { pods, mirrors })
    }

    /// Fails if the command names static pods, or selects them by their labels.
    pub(super) fn refuse_static_pods(&self, context: &CommandContext<'_, '_, '_>) -> Result<(), CommandError> {
        if self.selector.is_none() && (self.names.is_empty() || self.mirror_pods(context).is_empty()) {
            return Ok(());
        }
        let error =
            CommandError::not_simulated("a static pod's mirror is not simulated, and deleting it stops nothing");
        Err(error.with_suggested_fix("on its node, `mv` the manifest out of /etc/kubernetes/manifests and back"))
    }

    /// Returns the selected pods of workloads. A name matches either a pod's kubectl name or its name in rollproof's reports.
    pub(super) fn pods(&self, context: &CommandContext<'_, '_, '_>) -> Result<Vec<PodId>, CommandError> {
        let seen = context.turn.seen;
        let is_visible = |pod: &PodId| {
            seen.pod(*pod).is_some_and(|pod| pod.node.is_none_or(|node| is_listed_by_kubectl(node, seen)))
        };
        let apps = self.matching_workloads(context)?;
        let pods = apps.iter().flat_map(|app| seen.store().pods_of(*app)).copied();
        let has_workload = |name: &String| {
            apps.iter().any(|app| {
                name.starts_with(&context.workload_name(*app)) || name.starts_with(&seen.spec.apps[*app].name)
            })
        };
        let is_called =
            |pod, name: &str| context.pod_name(pod) == name || seen.store().pod_label(pod, seen.spec) == name;
        self.select_named(pods.filter(is_visible).collect_vec(), is_called)
            .map_err(|error| CommandError { names_unknown_object: !self.names.iter().all(has_workload), ..error })
    }

    /// Returns the selected pods like [`ObjectSelection::pods`], but skips the names that no pod has.
    pub(super) fn existing_pods(&self, context: &CommandContext<'_, '_, '_>) -> Result<Vec<PodId>, CommandError> {
        let named =
            |name: &String| Self { names: vec![name.clone()], ..self.clone() }.pods(context).unwrap_or_default();
        if self.names.is_empty() { self.pods(context) } else { Ok(self.names.iter().flat_map(named).collect_vec()) }
    }
}

fn several_types_error() -> UsageError {
    UsageError::new("a command can name only one resource type", "use one command for each type")
}

pub(super) fn pdb_namespace<'c>(index: usize, context: &CommandContext<'c, '_, '_>) -> &'c str {
    context.turn.seen.spec.budgets[index].apps.first().map_or(DEFAULT_NAMESPACE, |app| context.namespace_of(*app))
}

pub(super) fn find_nodes(names: &[String], context: &CommandContext<'_, '_, '_>) -> Result<Vec<NodeId>, CommandError> {
    let find = |name: &String| {
        let known = context.state.node_name_index.find(name);
        let node = known.filter(|node| context.turn.seen.node(*node).is_some());
        node.ok_or_else(|| CommandError {
            names_unknown_object: known.is_none(),
            ..ResourceKind::Node.not_found_error(name)
        })
    };
    names.iter().map(find).collect()
}

/// Parses a selector for nodes, or one for the labels of static pods.
fn parse_general_selector(text: &str, resources: &[ResourceKind]) -> Option<Selector> {
    let selector: Selector = text.parse().ok()?;
    let is_for_static_pods = resources == [ResourceKind::Pod] && static_pods::is_selected_by(&selector);
    (is_for_static_pods || resources == [ResourceKind::Node]).then_some(selector)
}

fn parse_selector(selector: &str) -> Result<String, UsageError> {
    match &selector.parse::<Selector>().unwrap_or_default().requirements[..] {
        [LabelRequirement { key, operator: SelectorOperator::In(names) }]
            if WORKLOAD_NAME_LABEL_KEYS.contains(&key.as_str()) && names.len() == 1 =>
        {
            Ok(names.concat())
        }
        _ => Err(UsageError::new(
            format!("the selector `{selector}` is not supported in a runbook"),
            "select a workload by its name with -l app=NAME; `kubectl get --show-labels` lists the simulated labels",
        )),
    }
}
