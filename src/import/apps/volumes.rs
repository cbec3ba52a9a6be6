//! Persistent volumes, and the nodes to which they restrict a workload's pods.

use std::collections::BTreeSet;

use super::lookup::Lookup;
use super::{App, Shape};
use crate::import::node::At;
use crate::import::objects::Object;
use crate::import::sheet::Known;

const DEFAULT_CLASS: [&str; 2] =
    ["storageclass.kubernetes.io/is-default-class", "storageclass.beta.kubernetes.io/is-default-class"];
/// Parts of the names of provisioners and classes whose volumes stay on one node. Sources: Kubernetes documentation,
/// "Local" volumes; Rancher's local-path-provisioner; OpenEBS; TopoLVM.
const LOCAL: [&str; 7] =
    ["no-provisioner", "local-path", "local-storage", "openebs.io/local", "topolvm", "hostpath", "local.csi"];
/// Parts of the names of provisioners and classes whose file systems any node can mount.
const SHARED: [&str; 8] =
    ["efs.csi", "efs-", "filestore", "azure-file", "azurefile", "file.csi.azure", "nfs", "cephfs"];
/// In-tree volume sources that are zonal even without a node affinity.
const CLOUD_DISKS: [&str; 3] = ["awsElasticBlockStore", "gcePersistentDisk", "azureDisk"];

/// Where a claim's pod can run, from the least to the most restrictive.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Binding {
    /// The pod can run on any node, without waiting for the volume to detach.
    Anywhere,
    /// The pod can run on any node, once the volume is detached from the previous node.
    AnyZone,
    Zone,
    Node,
}

/// Sets `volume` and `local_data`.
pub(in crate::import) fn rows(app: &mut App<'_>, lookup: &Lookup<'_>) {
    if app.shape == Shape::DaemonSet {
        return;
    }
    if let Some(Known { value, origin }) = bindings(app, lookup).into_iter().max_by_key(|binding| binding.value) {
        let volume = match value {
            Binding::Node => "{ binds = \"node\" }",
            Binding::Zone => "{}",
            Binding::AnyZone if has_one_zone(lookup) => "{}",
            Binding::AnyZone => {
                let reason = "the time to detach and attach a volume that is not tied to a zone is not simulated";
                app.table.lose("PersistentVolume", reason, app.object.at.spot());
                "\"none\""
            }
            Binding::Anywhere => "\"none\"",
        };
        app.table.row("volume", volume, origin);
    }
    if let Some(at) = app.pod.list("volumes").find(|volume| volume.node.child("emptyDir").is_some()) {
        app.table.taken("local_data", true, at.spot());
    }
    if let Some(at) = app.pod.list("volumes").find(|volume| volume.key("hostPath").is_some()) {
        app.table.lose(
            "hostPath",
            "data in a hostPath volume stays on the old node when the pod is rescheduled",
            at.spot(),
        );
    }
}

/// Returns the placement restriction of each of the workload's PersistentVolumeClaims.
fn bindings(app: &App<'_>, lookup: &Lookup<'_>) -> Vec<Known<Binding>> {
    let claim = |name: &str| lookup.get("PersistentVolumeClaim", app.object.namespace, name);
    let mut found = Vec::new();
    for template in app.object.at.list("spec.volumeClaimTemplates") {
        // The claims that a live StatefulSet has created show their actual volumes.
        let prefix = format!("{}-{}", template.text_at("metadata.name").unwrap_or_default(), app.object.name);
        let created = (0..app.replicas.value).map_while(|ordinal| claim(&format!("{prefix}-{ordinal}")));
        let strictest = created.map(|claim| of_claim(claim.at, lookup)).max_by_key(|binding| binding.value);
        found.push(strictest.unwrap_or_else(|| of_claim(template, lookup)));
    }
    for name in app.pod.list("volumes").filter_map(|volume| volume.text_at("persistentVolumeClaim.claimName")) {
        let missing = || Known::guessed(Binding::Zone, "zonal disk (the PersistentVolumeClaim is not in the input)");
        found.push(claim(name).map_or_else(missing, |claim| of_claim(claim.at, lookup)));
    }
    found
}

fn of_claim(claim: At<'_>, lookup: &Lookup<'_>) -> Known<Binding> {
    let is_many = |mode: At<'_>| matches!(mode.text(), Some("ReadWriteMany" | "ReadOnlyMany"));
    let is_shared = claim.list("spec.accessModes").any(is_many);
    if let Some(volume) = claim.text_at("spec.volumeName").and_then(|name| lookup.global("PersistentVolume", name)) {
        return Known::taken(of_volume(&volume, is_shared), volume.at.spot());
    }
    let annotated = || claim.get("metadata.annotations")?.key("volume.beta.kubernetes.io/storage-class")?.text();
    let name = annotated().or(claim.text_at("spec.storageClassName"));
    let class = match name {
        Some(name) => lookup.global("StorageClass", name),
        None => lookup.default_class("StorageClass", &DEFAULT_CLASS),
    };
    let provisioner = class.and_then(|class| class.at.key("provisioner"));
    let text = provisioner.and_then(At::text).or(name).unwrap_or_default();
    let binding = match text {
        _ if contains_any(text, &LOCAL) => Binding::Node,
        _ if is_shared => return Known::taken(Binding::Anywhere, claim.spot()),
        _ if contains_any(text, &SHARED) => Binding::Anywhere,
        _ => Binding::Zone,
    };
    match provisioner {
        Some(at) => Known::taken(binding, at.spot()),
        None if binding == Binding::Zone => Known::guessed(
            binding,
            "each pod has a zonal disk with default timings (the StorageClass is not in the input)",
        ),
        None => Known::guessed(binding, "based on the name of the StorageClass, which is not in the input"),
    }
}

/// Classifies a bound PersistentVolume. The scheduler follows its node affinity and zone labels, whatever its access
/// mode.
fn of_volume(volume: &Object<'_>, is_shared: bool) -> Binding {
    let terms = volume.at.list("spec.nodeAffinity.required.nodeSelectorTerms");
    let rules = terms.flat_map(|term| term.list("matchExpressions").chain(term.list("matchFields")));
    let keys: Vec<&str> = rules.filter_map(|rule| rule.text_at("key")).collect();
    let is_source = |source: &str| volume.at.key("spec").is_some_and(|spec| spec.key(source).is_some());
    let is_attached = ["csi", "rbd", "iscsi", "fc"].into_iter().any(is_source)
        && !contains_any(volume.at.text_at("spec.csi.driver").unwrap_or_default(), &SHARED);
    if is_source("local") || keys.iter().any(|key| !is_zone(key) && !key.ends_with("region")) {
        Binding::Node
    } else if keys.iter().any(|key| is_zone(key))
        || volume.labels().iter().any(|(key, _)| is_zone(key))
        || CLOUD_DISKS.into_iter().any(is_source)
    {
        Binding::Zone
    } else if is_attached && !is_shared {
        Binding::AnyZone
    } else {
        Binding::Anywhere
    }
}

/// Whether all Nodes are in one zone, so that a zonal volume can move to any node.
fn has_one_zone(lookup: &Lookup<'_>) -> bool {
    let zone = |node: Object<'_>| node.labels().iter().find(|(key, _)| is_zone(key)).map(|(_, zone)| zone.to_string());
    lookup.all("Node").map(zone).collect::<BTreeSet<_>>().len() == 1
}

fn is_zone(key: &str) -> bool {
    key.ends_with("/zone")
}

fn contains_any(text: &str, parts: &[&str]) -> bool {
    parts.iter().any(|part| text.contains(part))
}
