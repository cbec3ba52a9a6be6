//! Finds the flags and feature gates of Kubernetes' components, in any format.

use super::flags::{Flag, of_arguments, of_container, of_extra_args, of_gates, of_kops_fields, of_node_args};
use super::{kubeadm, static_pods};
use crate::base::Collect;
use crate::base::words::listed;
use crate::import::objects::Object;
use crate::import::objects::kinds::Kind;
use crate::import::syntax::tree::{Location, YamlRef};
use crate::import::syntax::yaml::parse_whole;

/// Stands for a component, because kubeadm has feature gates of its own.
pub(crate) const KUBEADM: &str = "kubeadm";

/// The components that kubeadm configures, each with its key there.
const KUBEADM_SECTIONS: [(&str, &str); 3] = [
    ("kube-apiserver", "apiServer"),
    ("kube-controller-manager", "controllerManager"),
    ("kube-scheduler", "scheduler"),
];
/// The components that kOps configures, each with a key of its Cluster or InstanceGroup.
const KOPS_SECTIONS: [(&str, &str); 7] = [
    ("kube-apiserver", "kubeAPIServer"),
    ("kube-controller-manager", "kubeControllerManager"),
    ("kube-scheduler", "kubeScheduler"),
    ("kube-proxy", "kubeProxy"),
    ("kubelet", "kubelet"),
    ("kubelet", "masterKubelet"),
    ("kubelet", "controlPlaneKubelet"),
];
/// Where kubeadm and Cluster API's bootstrap provider for it register a node.
const REGISTRATIONS: [&str; 7] = [
    "nodeRegistration",
    "spec.template.spec.kubeadmConfigSpec.initConfiguration.nodeRegistration",
    "spec.template.spec.kubeadmConfigSpec.joinConfiguration.nodeRegistration",
    "spec.kubeadmConfigSpec.initConfiguration.nodeRegistration",
    "spec.kubeadmConfigSpec.joinConfiguration.nodeRegistration",
    "spec.template.spec.joinConfiguration.nodeRegistration",
    "spec.joinConfiguration.nodeRegistration",
];
/// The kinds of configuration file with a map of feature gates, each with its component.
const CONFIGURATION_KINDS: [(&str, &str); 2] =
    [("KubeletConfiguration", "kubelet"), ("KubeProxyConfiguration", "kube-proxy")];
/// The ConfigMaps in which kubeadm stores such a file.
const CONFIGURATION_MAPS: [&str; 2] = ["kubelet-config", "kube-proxy"];
/// The annotations in which k3s and RKE2 record a node's arguments.
const NODE_ARGS_ANNOTATIONS: [&str; 2] = ["k3s.io/node-args", "rke2.io/node-args"];
const COMPONENTS: [&str; 5] = ["kube-apiserver", "kube-controller-manager", "kube-scheduler", "kube-proxy", "kubelet"];

type ComponentFlags = Vec<(&'static str, Vec<Flag>)>;

/// The flags that `object` gives to each component that it configures. A map of feature gates counts as a flag.
pub(crate) fn flags(object: &Object<'_>) -> ComponentFlags {
    let at = object.yaml;
    let stored = kubeadm::with_configuration(object, |configuration, place| located(of_kubeadm(configuration), place));
    let mut found = stored.filter(|_| object.kind_name != "InitConfiguration").unwrap_or_default();
    if [Kind::Kubeadm, Kind::CapiControlPlane, Kind::MachineTemplate].contains(&object.kind)
        || object.kind_name == "JoinConfiguration"
    {
        let spec = at.get("spec.kubeadmConfigSpec").or(at.get("spec.template.spec.kubeadmConfigSpec"));
        let configuration = spec.and_then(|it| it.field("clusterConfiguration"));
        found.extend(configuration.into_iter().flat_map(of_kubeadm));
        found.extend(REGISTRATIONS.map(|path| ("kubelet", of_arguments(at.get(&format!("{path}.kubeletExtraArgs"))))));
    } else if [Kind::KopsCluster, Kind::KopsInstanceGroup].contains(&object.kind) {
        found.extend(KOPS_SECTIONS.map(|(name, key)| (name, of_kops_fields(at.get(&format!("spec.{key}"))))));
    } else if static_pods::is_control_plane_pod(object) {
        found.extend(at.items_at("spec.containers").filter_map(of_component_container));
    } else if object.kind == Kind::Eksctl {
        found.extend(at.items_at("nodeGroups").map(|group| ("kubelet", of_gates(group.field("kubeletExtraConfig")))));
    } else if object.kind == Kind::LocalKindConfig {
        // kind passes its gates to every component.
        found.push(("kube-apiserver", of_gates(Some(at))));
    } else if object.kind == Kind::Node {
        found.extend(of_node(at));
    } else if object.kind == Kind::ConfigMap && CONFIGURATION_MAPS.contains(&object.name) {
        found.extend(at.entries_at("data").filter_map(|(_, text)| of_stored_file(text)).flatten());
    } else {
        found.extend(of_configuration_file(at));
    }
    found
}

fn of_kubeadm(configuration: YamlRef<'_>) -> ComponentFlags {
    let mut found = Vec::from(KUBEADM_SECTIONS.map(|(name, key)| (name, of_extra_args(configuration.field(key)))));
    found.push((KUBEADM, of_gates(Some(configuration))));
    found
}

fn of_component_container(container: YamlRef<'_>) -> Option<(&'static str, Vec<Flag>)> {
    let component = COMPONENTS.into_iter().find(|it| container.text_at("name") == Some(it))?;
    Some((component, of_container(container)))
}

fn of_node(node: YamlRef<'_>) -> ComponentFlags {
    let mut annotations = node.entries_at("metadata.annotations");
    let Some((_, arguments)) = annotations.find(|(key, _)| NODE_ARGS_ANNOTATIONS.contains(key)) else {
        return Vec::new();
    };
    let all = COMPONENTS.into_iter().map(|component| (component, of_node_args(arguments, component)));
    all.filter(|(_, flags)| !flags.is_empty()).collect_vec()
}

fn of_configuration_file(file: YamlRef<'_>) -> ComponentFlags {
    let known = CONFIGURATION_KINDS.into_iter().filter(|(kind, _)| file.text_at("kind") == Some(kind));
    known.map(|(_, component)| (component, of_gates(Some(file)))).collect_vec()
}

fn of_stored_file(text: YamlRef<'_>) -> Option<ComponentFlags> {
    let (documents, _) = parse_whole(text.text()?)?;
    Some(located(of_configuration_file(documents.first()?.root()), Some(text.location())))
}

/// Moves the flags of an embedded document to the `location` of its text.
fn located(mut found: ComponentFlags, location: Option<Location>) -> ComponentFlags {
    for flag in found.iter_mut().flat_map(|(_, flags)| flags) {
        flag.location = location.unwrap_or(flag.location);
    }
    found
}

/// Names the feature gates that the input sets. The simulation uses the defaults of each version.
pub(super) fn describe_feature_gates(objects: &[Object<'_>]) -> Option<String> {
    let stated = objects.iter().flat_map(flags).flat_map(|(_, flags)| flags).collect_vec();
    let gates = stated.iter().flat_map(Flag::gates).map(|(name, _)| name).collect_set();
    let noun = if gates.len() == 1 { "gate" } else { "gates" };
    let names = listed(&Vec::from_iter(gates));
    (!names.is_empty()).then(|| format!("the effect of the feature {noun} {names}"))
}
