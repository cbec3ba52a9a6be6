//! Volumes: those that follow a pod within a zone, those that keep it on a node, and those that do not bind it.

use super::{App, Shape};
use crate::import::kinds::Kind;
use crate::import::node::{At, Spot};
use crate::import::objects::Object;

/// What a claim binds its pod to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Binds {
    /// Several nodes may have it at a time.
    Nothing,
    /// Nobody says; clouds' disks are of a zone.
    Perhaps,
    Zone,
    Node,
}

pub(in crate::import) fn rows(app: &mut App<'_>, objects: &[Object<'_>]) {
    let own = app.object.at.list("spec.volumeClaimTemplates").map(|claim| (bound(claim, objects), claim.spot()));
    let referred = app.pod.list("volumes").filter_map(|volume| {
        let name = volume.text_at("persistentVolumeClaim.claimName")?;
        let namespace = app.object.namespace;
        let claim = objects
            .iter()
            .find(|object| object.kind == Kind::Claim && object.name == name && object.namespace == namespace);
        let binds = claim.map_or(Binds::Perhaps, |claim| bound(claim.at, objects));
        Some((binds, volume.spot()))
    });
    let strictest: Option<(Binds, Spot)> = own.chain(referred).max_by_key(|(binds, _)| *binds);
    match strictest {
        _ if app.shape == Shape::DaemonSet => {}
        Some((Binds::Node, spot)) => app.table.taken("volume", "{ binds = \"node\" }", spot),
        Some((Binds::Zone, spot)) => app.table.taken("volume", "{}", spot),
        Some((Binds::Perhaps, _)) => {
            app.table.guessed("volume", "{}", "zonal disk (the PersistentVolumeClaim is not in the input)")
        }
        Some((Binds::Nothing, spot)) => app.table.taken("volume", "\"none\"", spot),
        None => {}
    }
    if app.shape == Shape::DaemonSet {
        return;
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

/// Makers of volumes that stay on their node. Sources: kubernetes documentation, "Local" volumes; rancher
/// local-path-provisioner; openebs and topolvm.
const LOCAL: [&str; 6] = ["no-provisioner", "local-path", "openebs.io/local", "topolvm", "hostpath", "local.csi"];
/// Makers of file systems that many nodes mount.
const SHARED: [&str; 5] = ["efs.csi", "filestore", "azure-file", "file.csi.azure", "nfs"];

fn bound(claim: At<'_>, objects: &[Object<'_>]) -> Binds {
    if claim.list("spec.accessModes").filter_map(At::text).any(|mode| matches!(mode, "ReadWriteMany" | "ReadOnlyMany"))
    {
        return Binds::Nothing;
    }
    let volume = claim.text_at("spec.volumeName");
    let volume =
        volume.and_then(|name| objects.iter().find(|object| object.kind == Kind::Volume && object.name == name));
    let affinity = "spec.nodeAffinity.required.nodeSelectorTerms";
    let by_host = |volume: &Object<'_>| {
        let mut rules = volume.at.list(affinity).flat_map(|term| term.list("matchExpressions"));
        rules.any(|rule| rule.text_at("key") == Some("kubernetes.io/hostname"))
    };
    if volume.is_some_and(|volume| volume.at.get("spec.local").is_some() || by_host(volume)) {
        return Binds::Node;
    }
    let class = claim.text_at("spec.storageClassName");
    let class =
        class.and_then(|name| objects.iter().find(|object| object.kind == Kind::StorageClass && object.name == name));
    let maker = class.and_then(|class| class.at.text_at("provisioner")).unwrap_or_default();
    let is = |known: &[&str]| known.iter().any(|word| maker.contains(word));
    match maker {
        _ if is(&LOCAL) => Binds::Node,
        _ if is(&SHARED) => Binds::Nothing,
        _ => Binds::Zone,
    }
}
