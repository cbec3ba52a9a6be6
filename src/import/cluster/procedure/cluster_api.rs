//! Finds what the `cluster-api` strategy does not simulate. It has kubeadm's control plane and MachineDeployments that
//! roll in turn. Source: cluster-api `docs/book/src/reference/api/labels-and-annotations.md`.

use super::reader::{Reader, UNREAD_PROCEDURE_FIX};
use crate::base::Collect;
use crate::import::cluster::readers::class_patches::{Cause, Target, Unapplied};
use crate::import::cluster::readers::cluster_class::{
    BOOTSTRAP, Class, INFRASTRUCTURE, Template, class_name, find_template,
};
use crate::import::objects::kinds::Kind;
use crate::import::objects::{Object, labels_at};
use crate::import::output::gaps::UnsimulatedInput;
use crate::import::output::gaps::UnsimulatedInputKind::{Field, UnknownKind};
use crate::import::syntax::tree::YamlRef;

pub(super) const STRATEGY: &str = "cluster-api";
const SIMULATED_CONTROL_PLANE: &str = "KubeadmControlPlane";
/// A pod with this label is not evicted, and stops with its Machine.
const DRAIN_LABEL: &str = "cluster.x-k8s.io/drain";
const CONCURRENCY_ANNOTATION: &str = "topology.cluster.x-k8s.io/upgrade-concurrency";
const PAUSED_ANNOTATION: &str = "cluster.x-k8s.io/paused";
/// A Machine with this annotation is deleted without a drain.
const NO_DRAIN_ANNOTATION: &str = "machine.cluster.x-k8s.io/exclude-node-draining";
/// Where a KubeadmControlPlane, its template, a ClusterClass or a topology limits the drain of a control-plane node.
const CONTROL_PLANE_DRAIN_TIMEOUTS: [&str; 9] = [
    "spec.controlPlane.nodeDrainTimeout",
    "spec.controlPlane.deletion.nodeDrainTimeoutSeconds",
    "spec.template.spec.machineTemplate.nodeDrainTimeout",
    "spec.template.spec.machineTemplate.spec.deletion.nodeDrainTimeoutSeconds",
    "spec.machineTemplate.nodeDrainTimeout",
    "spec.machineTemplate.deletion.nodeDrainTimeoutSeconds",
    "spec.machineTemplate.spec.deletion.nodeDrainTimeoutSeconds",
    "spec.topology.controlPlane.nodeDrainTimeout",
    "spec.topology.controlPlane.deletion.nodeDrainTimeoutSeconds",
];

pub(super) fn check(reader: &mut Reader<'_>, objects: &[Object<'_>]) {
    let has_control_plane = objects.iter().any(|object| object.kind == Kind::CapiControlPlane);
    for object in objects {
        if matches!(object.kind, Kind::CapiCluster | Kind::CapiControlPlane | Kind::CapiMachineGroup) {
            check_switches(reader, object);
        }
        if object.kind == Kind::CapiMachineGroup {
            check_bootstrap(reader, object, objects);
        }
        if object.kind == Kind::CapiControlPlane {
            check_control_plane(reader, object, object.kind_name);
        } else if object.kind == Kind::CapiCluster {
            let named = object.yaml.text_at("spec.controlPlaneRef.kind").filter(|_| !has_control_plane);
            named.into_iter().for_each(|kind| check_control_plane(reader, object, kind));
            check_concurrency(reader, object);
            check_topology(reader, object, objects);
        } else if object.kind == Kind::CapiMachineGroup && object.kind_name == "MachinePool" {
            let problem = "is updated by its infrastructure provider, but is simulated as a MachineDeployment";
            reader.gap(UnknownKind, object, problem, UNREAD_PROCEDURE_FIX);
        } else if matches!(object.kind, Kind::Deployment | Kind::StatefulSet | Kind::Job | Kind::Pod) {
            check_drain_label(reader, object);
        }
    }
    let is_independent =
        |it: &&Object<'_>| it.kind == Kind::CapiMachineGroup && it.label("topology.cluster.x-k8s.io/owned").is_none();
    if let [_, second, ..] = objects.iter().filter(is_independent).collect_vec()[..] {
        let text = "MachineDeployments roll together if they are changed together, but are simulated in turn";
        let fix = "give each workload a PodDisruptionBudget; or change one group at a time, and accept this gap";
        let gap = UnsimulatedInput::new("pool:all:concurrency", text.to_owned(), fix, second.yaml.location());
        reader.procedure.concurrency_gap = Some(gap);
    }
}

fn check_control_plane(reader: &mut Reader<'_>, object: &Object<'_>, kind: &str) {
    if kind != SIMULATED_CONTROL_PLANE {
        let problem = format!("is simulated as if {kind} replaced its nodes as {SIMULATED_CONTROL_PLANE} does");
        let fix = "check that the provider adds a node before it removes one, and waits for etcd; then accept this gap";
        reader.gap(UnknownKind, object, &problem, fix);
    }
}

fn check_concurrency(reader: &mut Reader<'_>, cluster: &Object<'_>) {
    let has_several = cluster.yaml.items_at("spec.topology.workers.machineDeployments").count() > 1;
    if has_several && cluster.annotation(CONCURRENCY_ANNOTATION).is_some_and(|count| count != "1") {
        reader.unsupported(cluster, CONCURRENCY_ANNOTATION);
    }
}

/// Checks for the settings that stop the rollout, or skip or shorten a drain.
fn check_switches(reader: &mut Reader<'_>, object: &Object<'_>) {
    if object.yaml.is_true_at("spec.paused") || object.annotation(PAUSED_ANNOTATION).is_some() {
        reader.gap(Field("paused"), object, "is paused, yet its rollout is simulated", "resume it before the upgrade");
    }
    if object.yaml.field("spec").is_some_and(|spec| has_field(spec, NO_DRAIN_ANNOTATION)) {
        reader.unsupported(object, NO_DRAIN_ANNOTATION);
    }
    let runs_pods = reader.cluster.control_plane.as_ref().is_some_and(|plane| plane.allocatable.is_some());
    let is_set = |path: &&str| object.yaml.text_at(path).is_some_and(|text| !matches!(text, "0" | "0s"));
    if let Some(path) = CONTROL_PLANE_DRAIN_TIMEOUTS.into_iter().find(is_set).filter(|_| runs_pods) {
        reader.unsupported(object, path);
    }
}

fn has_field(yaml: YamlRef<'_>, name: &str) -> bool {
    yaml.map_entries().any(|(key, value)| key == name || has_field(value, name))
        || yaml.list_items().any(|item| has_field(item, name))
}

/// The nodes of a group register with the taints and labels of its bootstrap configuration.
fn check_bootstrap<'a>(reader: &mut Reader<'_>, group: &Object<'a>, objects: &[Object<'a>]) {
    let Some(reference) = group.yaml.get("spec.template.spec.bootstrap.configRef") else { return };
    if find_template(reference, group, objects).is_none() && !objects.iter().any(|it| it.kind == Kind::Node) {
        let problem = format!("takes its taints and labels from {}, which is not in the input", referenced(reference));
        reader.gap(Field(BOOTSTRAP), group, &problem, "add it, or the Nodes");
    }
}

fn referenced(reference: YamlRef<'_>) -> String {
    format!("{} {}", reference.text_at("kind").unwrap_or("the template"), reference.text_at("name").unwrap_or_default())
}

/// A topology takes its defaults from a ClusterClass. The objects that Cluster API generated from it have them too.
fn check_topology<'a>(reader: &mut Reader<'_>, cluster: &Object<'a>, objects: &[Object<'a>]) {
    let Some(topology) = cluster.yaml.get("spec.topology") else { return };
    check_pinned_version(reader, cluster, topology);
    if objects.iter().any(|object| object.kind == Kind::CapiMachineGroup) {
        return;
    }
    let class = Class::of(cluster, objects).ok_or(Unread::Class);
    if let Err(unread) = class.and_then(|class| check_class(reader, class, objects)) {
        let name = class_name(topology);
        let problem = format!("takes its settings from ClusterClass {name}, {}", unread.clause());
        reader.gap(Field("topology"), cluster, &problem, unread.fix());
    }
    if topology.items_at("workers.machinePools").next().is_some() {
        reader.unsupported(cluster, "machinePools");
    }
}

/// Source: `MachineDeploymentTopology` in cluster-api `api/core/v1beta2/cluster_types.go`.
fn check_pinned_version(reader: &mut Reader<'_>, cluster: &Object<'_>, topology: YamlRef<'_>) {
    let mut groups = topology.items_at("workers.machineDeployments");
    let Some((group, version)) = groups.find_map(|it| Some((it, it.text_at("version")?))) else { return };
    let name = group.text_at("name").unwrap_or_default();
    let problem = format!("keeps the worker group {name} at {version}, but it is simulated as upgraded with the rest");
    let fix = "check that this version is within the skew policy of the target; then accept this gap";
    reader.gap(Field("version"), cluster, &problem, fix);
}

/// The part of a ClusterClass that is not read.
enum Unread<'a> {
    Class,
    ControlPlane,
    WorkerClass(&'a str),
    /// The reference to a worker's template.
    Template(YamlRef<'a>),
    Patch(Unapplied<'a>),
}

impl Unread<'_> {
    /// Continues a sentence that ends with the class.
    fn clause(&self) -> String {
        match *self {
            Unread::Class => "which is not in the input".to_owned(),
            Unread::ControlPlane => "which has no control-plane template in the input".to_owned(),
            Unread::WorkerClass(name) => format!("which has no worker class `{name}`"),
            Unread::Template(reference) => format!("whose {} is not in the input", referenced(reference)),
            Unread::Patch(Unapplied { patch, cause }) => {
                let effect = match cause {
                    Cause::Field(pointer) => format!("it changes {pointer}"),
                    Cause::Variable(name) => format!("it uses the variable `{name}`"),
                    Cause::MachineType => "it may change the machine type".to_owned(),
                    Cause::Extension => "an extension computes it".to_owned(),
                };
                format!("whose patch `{patch}` is not applied: {effect}")
            }
        }
    }

    const fn fix(&self) -> &'static str {
        match self {
            Unread::Class => "add the class and its templates, or the objects that Cluster API generated from it",
            Unread::ControlPlane | Unread::Template(_) => "add the template",
            Unread::WorkerClass(_) => "correct the group's `class`, or add it to the ClusterClass",
            Unread::Patch(_) => {
                "add the control plane, the MachineDeployments and their templates from the management cluster; or \
                 state the patch's effect in the facts file, and accept this gap"
            }
        }
    }
}

fn check_class<'a>(reader: &mut Reader<'_>, class: Class<'a>, objects: &[Object<'a>]) -> Result<(), Unread<'a>> {
    check_switches(reader, &class.object);
    let template = class.control_plane(objects).found().ok_or(Unread::ControlPlane)?;
    check_switches(reader, &template);
    check_control_plane(reader, &template, template.kind_name.trim_end_matches("Template"));
    let mut targets = vec![Target { class, template, group: None }];
    for group in class.groups() {
        class.defaults(group).ok_or(Unread::WorkerClass(group.text_at("class").unwrap_or_default()))?;
        for part in [BOOTSTRAP, INFRASTRUCTURE] {
            match class.worker(group, part, objects) {
                Template::Found(template) => targets.push(Target { class, template, group: Some(group) }),
                Template::Missing(reference) => return Err(Unread::Template(reference)),
                Template::Unstated => {}
            }
        }
    }
    let unapplied = targets.into_iter().find_map(Target::unapplied_patch).or_else(|| class.external_patch());
    unapplied.map_or(Ok(()), |patch| Err(Unread::Patch(patch)))
}

fn check_drain_label(reader: &mut Reader<'_>, workload: &Object<'_>) {
    let labels = match workload.owner_kind_and_name() {
        _ if workload.kind != Kind::Pod => labels_at(workload.yaml, "spec.template.metadata.labels"),
        // The owner's template is checked instead.
        Some(_) => return,
        None => workload.labels(),
    };
    if let Some((_, value)) = labels.iter().find(|(key, _)| *key == DRAIN_LABEL) {
        let problem =
            format!("has the label {DRAIN_LABEL}={value}, so its pods are not evicted, yet an eviction is simulated");
        reader.gap(Field("drain"), workload, &problem, "remove the label, unless the pods may stop with their node");
    }
}
