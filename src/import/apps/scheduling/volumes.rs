//! Persistent volumes, and the nodes to which they restrict a workload's pods.

use super::claims::{Claim, storage_class_of};
use super::volume_affinity::{Reach, is_zone_label, reach_of};
use crate::base::{Collect, VecMap, first_some};
use crate::import::apps::{App, WorkloadKind};
use crate::import::objects::Object;
use crate::import::objects::kinds::Kind;
use crate::import::objects::lookup::ObjectIndex;
use crate::import::output::gaps::UnsimulatedInput;
use crate::import::output::tables::{ValueWithOrigin, toml_table};
use crate::import::syntax::tree::YamlRef;
use crate::scenario::guesses::row::Guess;

/// Substrings of the provisioner and StorageClass names of node-local volumes. Sources: Kubernetes documentation,
/// "Local" volumes; Rancher's local-path-provisioner; OpenEBS; TopoLVM.
const NODE_LOCAL_PROVISIONERS: [&str; 8] = [
    "no-provisioner",
    "local-path",
    "local-storage",
    "openebs.io/local",
    "topolvm",
    "hostpath",
    "local.csi",
    "zfs.csi",
];
/// The StorageClass parameter and value with which Longhorn keeps a volume's only replica on its pod's node. Source:
/// Longhorn documentation, "Data Locality".
const STRICT_LOCALITY: (&str, &str) = ("parameters.dataLocality", "strict-local");
/// Substrings of provisioner and StorageClass names whose file systems any node can mount.
const SHARED_FS_PROVISIONERS: [&str; 8] =
    ["efs.csi", "efs-", "filestore", "azure-file", "azurefile", "file.csi.azure", "nfs", "cephfs"];
/// In-tree volume sources that are zonal even without a node affinity.
const ZONAL_DISK_VOLUME_SOURCES: [&str; 3] = ["awsElasticBlockStore", "gcePersistentDisk", "azureDisk"];
/// The two names of the StorageClass parameter, and the end of its value, that make an Azure disk zone-redundant.
/// Source: azuredisk-csi-driver `docs/driver-parameters.md`.
const ZONE_REDUNDANT_SKU: ([&str; 2], &str) = (["skuName", "storageAccountType"], "_ZRS");
/// The ends of the names of provisioners whose volumes any node reaches over the network, each with the StorageClass
/// parameter that restricts that, and its values that bind no zone. Sources: Longhorn documentation, "Topology-Aware
/// Provisioning"; the example StorageClass of ceph-csi for RBD.
const NETWORK_PROVISIONERS: [(&str, &str, &[&str]); 2] = [
    ("driver.longhorn.io", "parameters.volumeTopology", &["", "any", "regional"]),
    ("rbd.csi.ceph.com", "parameters.topologyConstrainedPools", &[""]),
];
/// The StorageClass that Longhorn creates at run time, so that manifests do not have it.
const LONGHORN_CLASS: &str = "longhorn";

/// Where a pod that mounts a PersistentVolumeClaim can run, from the least to the most restrictive.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum VolumePlacement {
    /// The pod can run on any node, without waiting for the volume to detach.
    Anywhere,
    /// The pod can run on any node, once the volume is detached from the previous node.
    AnywhereAfterDetach,
    SameZone,
    /// The pod can run on only some nodes of the volume's zone, which a scenario cannot express.
    SomeNodes,
    SameNode,
}

type Placement = ValueWithOrigin<VolumePlacement>;

const MISSING_CLAIM_REASON: &str = "zonal disk (the PersistentVolumeClaim is not in the input)";
const SHARED_CLAIM_REASON: &str =
    "shared storage (the PersistentVolumeClaim is not in the input, and several replicas mount it)";
const COMMON_CLAIM_REASON: &str =
    "shared storage (the PersistentVolumeClaim is not in the input, and several workloads mount it)";

/// For each claim, by its `NAMESPACE/NAME`, the number of pods of each workload that mount it.
type Mounts = VecMap<String, VecMap<String, u32>>;

/// Sets each workload's `volume` and `local_data` scenario keys from its pod's volumes. Call this once the numbers of
/// replicas are known.
pub(crate) fn import_volumes(apps: &mut [App<'_>], lookup: &ObjectIndex<'_>) {
    let mut mounts = Mounts::new();
    for app in apps.iter().filter(|app| app.replicas.value > 0) {
        add_mounts(app, &mut mounts);
    }
    for app in apps {
        // A DaemonSet's pod never moves, so no volume has to follow it.
        if app.workload_kind != WorkloadKind::DaemonSet {
            import_volume_placement(app, &mounts, lookup);
        }
        app.table.unsimulated_inputs.extend(shared_disk_gap(app, &mounts, lookup));
        app.table.unsimulated_inputs.extend(deletion_gap(app, lookup));
    }
}

fn add_mounts(app: &App<'_>, mounts: &mut Mounts) {
    for (spec, pods) in pod_specs(app) {
        for claim in claims_in(spec).collect_set() {
            let users = mounts.entry(claim_key(app, claim)).or_default();
            *users.entry(app.qualified_name()).or_default() += pods;
        }
    }
}

/// The specs of a workload's pods, each with its number of pods. If the input has only the pods and no template, each
/// can name other claims.
fn pod_specs<'a>(app: &App<'a>) -> Vec<(YamlRef<'a>, u32)> {
    if app.object.kind != Kind::Pod {
        return vec![(app.pod_spec, app.replicas.value)];
    }
    app.pods.iter().filter_map(|pod| Some((pod.yaml.field("spec")?, 1))).collect_vec()
}

fn claims_in(spec: YamlRef<'_>) -> impl Iterator<Item = &str> {
    spec.items_at("volumes").filter_map(|it| it.text_at("persistentVolumeClaim.claimName"))
}

fn claim_names<'a>(app: &App<'a>) -> impl Iterator<Item = &'a str> + use<'a> {
    pod_specs(app).into_iter().flat_map(|(spec, _)| claims_in(spec))
}

fn claim_key(app: &App<'_>, claim: &str) -> String {
    format!("{}/{claim}", app.object.namespace)
}

/// Another workload that mounts the claim too.
fn other_user<'m>(app: &App<'_>, claim: &str, mounts: &'m Mounts) -> Option<&'m String> {
    let users = mounts.get(&claim_key(app, claim))?;
    users.keys().find(|user| **user != app.qualified_name()).filter(|_| app.replicas.value > 0)
}

/// Who else mounts the claim, if the simulation would give that one a volume of its own. In a scenario, only the
/// replicas of one Deployment can share a volume.
fn unsimulated_user(app: &App<'_>, claim: &str, mounts: &Mounts) -> Option<String> {
    if let Some(other) = other_user(app, claim, mounts) {
        return Some(format!("with {other}"));
    }
    let pods = mounts.get(&claim_key(app, claim)).and_then(|users| users.get(&app.qualified_name()));
    let is_shared_in_set = app.workload_kind == WorkloadKind::StatefulSet && pods.is_some_and(|pods| *pods > 1);
    (is_shared_in_set || app.workload_kind == WorkloadKind::DaemonSet).then(|| "among its pods".to_owned())
}

fn shared_disk_gap(app: &App<'_>, mounts: &Mounts, lookup: &ObjectIndex<'_>) -> Option<UnsimulatedInput> {
    let is_disk = |name: &&str| {
        Claim::named(app.object.namespace, name, lookup).is_some_and(|claim| {
            !is_shared(claim.yaml) && placement_of_claim(claim, lookup).value != VolumePlacement::Anywhere
        })
    };
    let mut disks = claim_names(app).filter(is_disk);
    let (claim, user) = disks.find_map(|it| Some((it, unsimulated_user(app, it, mounts)?)))?;
    let message = format!(
        "{} shares the claim `{claim}` {user}, and only one node can attach it, but each is simulated with its \
         own volume",
        app.object.display_name()
    );
    let fix = "use ReadWriteMany storage, or give each its own claim";
    let gap = UnsimulatedInput::for_unsupported_field("persistentVolumeClaim", &app.object, message, fix);
    Some(gap.only_about(&format!("{claim} {user}")).restricting(&app.name))
}

/// Only the running pod delays such a deletion. Source: Kubernetes documentation, "Storage Object in Use Protection".
fn deletion_gap(app: &App<'_>, lookup: &ObjectIndex<'_>) -> Option<UnsimulatedInput> {
    let volumes = pod_specs(app).into_iter().flat_map(|(spec, _)| spec.items_at("volumes"));
    let entries = volumes.chain(app.object.yaml.items_at("spec.volumeClaimTemplates"));
    let mut claims = entries.flat_map(|entry| Claim::behind(entry, &app.object, app.replicas.value, lookup));
    let at = claims.find_map(Claim::deletion).filter(|_| app.replicas.value > 0)?;
    let message = format!(
        "a claim or volume of {} is being deleted, so an evicted pod may not get it back, and its data may be lost",
        app.object.display_name()
    );
    let fix = "set the volume's reclaim policy to Retain, and bind its disk to a new claim before the upgrade";
    let gap = UnsimulatedInput::for_unsupported_field("deletionTimestamp", &app.object, message, fix);
    Some(gap.with_location(at.location()))
}

/// The strictest placement ranks highest. Of claims that any node can mount, that is one which is only assumed to be
/// such.
fn rank(placement: &Placement) -> (VolumePlacement, bool) {
    let is_guess = placement.origin.is(Guess::SharedClaim) || placement.origin.is(Guess::CommonClaim);
    (placement.value, is_guess)
}

fn import_volume_placement(app: &mut App<'_>, mounts: &Mounts, lookup: &ObjectIndex<'_>) {
    let strictest_of = |spec| placements_of_claims(app, spec, mounts, lookup).into_iter().max_by_key(rank);
    let mut by_pod = pod_specs(app).into_iter().map(|(spec, _)| strictest_of(spec)).collect_vec();
    let is_local = |it: &Option<Placement>| it.as_ref().is_some_and(|it| it.value == VolumePlacement::SameNode);
    if by_pod.iter().any(is_local) && !by_pod.iter().all(is_local) {
        by_pod.retain(|it| !is_local(it));
        add_mixed_gap(app);
    }
    let strictest = by_pod.into_iter().flatten().max_by_key(rank);
    if let Some(ValueWithOrigin { value, origin }) = strictest {
        let volume = match value {
            VolumePlacement::SameNode => toml_table([("binds", "node".into())]),
            VolumePlacement::SameZone => toml_table([]),
            VolumePlacement::AnywhereAfterDetach if all_nodes_in_one_zone(lookup) => toml_table([]),
            VolumePlacement::AnywhereAfterDetach => toml_table([("binds", "region".into())]),
            VolumePlacement::SomeNodes => {
                add_affinity_gap(app);
                toml_table([])
            }
            VolumePlacement::Anywhere => "none".into(),
        };
        app.table.add_line("volume", volume, origin);
    }
    if let Some(at) = app.pod_spec.items_at("volumes").find(|volume| volume.node.child("emptyDir").is_some()) {
        app.table.add_from_input("local_data", true, at.location());
    }
    if let Some(at) = app.pod_spec.items_at("volumes").find(|volume| volume.field("hostPath").is_some()) {
        let reason = "data in a hostPath volume stays on the old node when the pod is rescheduled";
        app.table.add_unsupported_field("hostPath", reason, at.location());
    }
}

/// The pods of a simulated workload all have the same kind of volume.
fn add_mixed_gap(app: &mut App<'_>) {
    let message = format!(
        "only some pods of {} have a volume that ties them to their node, but all are simulated as able to move",
        app.object.display_name()
    );
    let fix = "check that the upgrade keeps the nodes of those pods, and that their PodDisruptionBudget lets them wait";
    let gap = UnsimulatedInput::for_unsupported_field("PersistentVolume", &app.object, message, fix);
    app.table.unsimulated_inputs.push(gap.restricting(&app.name));
}

fn add_affinity_gap(app: &mut App<'_>) {
    let message = format!(
        "{} is simulated as fitting any node of its volume's zone, but the PersistentVolume's node affinity allows \
         only some",
        app.object.display_name()
    );
    let fix = "check that the nodes which can attach the volume have room for the pod during the upgrade";
    let gap = UnsimulatedInput::for_unsupported_field("PersistentVolume", &app.object, message, fix);
    app.table.unsimulated_inputs.push(gap.restricting(&app.name));
}

fn placements_of_claims(app: &App<'_>, spec: YamlRef<'_>, mounts: &Mounts, lookup: &ObjectIndex<'_>) -> Vec<Placement> {
    let mut found = Vec::new();
    for template in app.object.yaml.items_at("spec.volumeClaimTemplates") {
        let claims = Claim::behind(template, &app.object, app.replicas.value, lookup).into_iter();
        found.extend(claims.map(|claim| placement_of_claim(claim, lookup)).max_by_key(|binding| binding.value));
    }
    let has_replicas = app.workload_kind == WorkloadKind::Deployment && app.replicas.value > 1;
    for name in claims_in(spec) {
        let missing = || match (has_replicas, other_user(app, name, mounts)) {
            (true, _) => ValueWithOrigin::assumed(Guess::SharedClaim, VolumePlacement::Anywhere, SHARED_CLAIM_REASON),
            (false, Some(_)) => {
                ValueWithOrigin::assumed(Guess::CommonClaim, VolumePlacement::Anywhere, COMMON_CLAIM_REASON)
            }
            (false, None) => ValueWithOrigin::assumed(Guess::Claim, VolumePlacement::SameZone, MISSING_CLAIM_REASON),
        };
        let claim = Claim::named(app.object.namespace, name, lookup);
        found.push(claim.map_or_else(missing, |claim| placement_of_claim(claim, lookup)));
    }
    found
}

fn is_shared(claim: YamlRef<'_>) -> bool {
    claim.items_at("spec.accessModes").any(|mode| matches!(mode.text(), Some("ReadWriteMany" | "ReadOnlyMany")))
}

fn placement_of_claim(Claim { yaml: claim, volume }: Claim<'_>, lookup: &ObjectIndex<'_>) -> Placement {
    let is_shared = is_shared(claim);
    if let Some(volume) = volume {
        let placement = placement_of_bound_volume(&volume, is_shared, lookup);
        return ValueWithOrigin::from_input(placement, volume.yaml.location());
    }
    let (name, class) = storage_class_of(claim, lookup);
    let provisioner = class.and_then(|class| class.yaml.field("provisioner"));
    let text = first_some([provisioner.and_then(YamlRef::text), name]).unwrap_or_default();
    let binding = match text {
        _ if contains_any_substring(text, &NODE_LOCAL_PROVISIONERS) => VolumePlacement::SameNode,
        _ if class.is_some_and(|class| is_strictly_local(&class)) => VolumePlacement::SameNode,
        _ if is_shared => return ValueWithOrigin::from_input(VolumePlacement::Anywhere, claim.location()),
        _ if contains_any_substring(text, &SHARED_FS_PROVISIONERS) => VolumePlacement::Anywhere,
        _ if class.is_some_and(|class| attaches_in_any_zone(&class)) => VolumePlacement::AnywhereAfterDetach,
        LONGHORN_CLASS => VolumePlacement::AnywhereAfterDetach,
        _ => VolumePlacement::SameZone,
    };
    match provisioner {
        Some(at) => ValueWithOrigin::from_input(binding, at.location()),
        None if binding == VolumePlacement::SameZone => ValueWithOrigin::assumed(
            Guess::StorageClass,
            binding,
            "each pod has a zonal disk with default timings (the StorageClass is not in the input)",
        ),
        None => ValueWithOrigin::assumed(
            Guess::StorageClass,
            binding,
            "based on the name of the StorageClass, which is not in the input",
        ),
    }
}

fn is_strictly_local(class: &Object<'_>) -> bool {
    let (path, value) = STRICT_LOCALITY;
    class.yaml.text_at(path) == Some(value)
}

fn attaches_in_any_zone(class: &Object<'_>) -> bool {
    let (names, suffix) = ZONE_REDUNDANT_SKU;
    let is_sku = |key: &str| names.iter().any(|name| key.eq_ignore_ascii_case(name));
    let sku = class.yaml.entries_at("parameters").find(|(key, _)| is_sku(key));
    let is_redundant = sku.and_then(|(_, value)| value.text()).is_some_and(|name| name.ends_with(suffix));
    let provisioner = class.yaml.text_at("provisioner").unwrap_or_default();
    let is_on_network = NETWORK_PROVISIONERS.iter().any(|&(driver, topology, unbound)| {
        provisioner.ends_with(driver) && class.yaml.text_at(topology).is_none_or(|it| unbound.contains(&it))
    });
    (is_redundant || is_on_network) && class.yaml.items_at("allowedTopologies").next().is_none()
}

/// Classifies a bound PersistentVolume. The scheduler follows its node affinity and zone labels, whatever its access
/// mode.
fn placement_of_bound_volume(volume: &Object<'_>, is_shared: bool, lookup: &ObjectIndex<'_>) -> VolumePlacement {
    let is_source = |source: &str| volume.yaml.field("spec").is_some_and(|spec| spec.field(source).is_some());
    let is_zonal_source = ZONAL_DISK_VOLUME_SOURCES.into_iter().any(is_source);
    let is_zonal = is_zonal_source || volume.labels().iter().any(|(key, _)| is_zone_label(key));
    let is_attached = (is_zonal_source || ["csi", "rbd", "iscsi", "fc"].into_iter().any(is_source))
        && !contains_any_substring(volume.yaml.text_at("spec.csi.driver").unwrap_or_default(), &SHARED_FS_PROVISIONERS);
    match reach_of(volume, lookup) {
        _ if is_source("local") => VolumePlacement::SameNode,
        Reach::OneNode => VolumePlacement::SameNode,
        Reach::SomeNodes => VolumePlacement::SomeNodes,
        Reach::SomeZones => VolumePlacement::SameZone,
        Reach::Unrestricted if is_zonal => VolumePlacement::SameZone,
        Reach::AllZones | Reach::Unrestricted if is_attached && !is_shared => VolumePlacement::AnywhereAfterDetach,
        Reach::AllZones | Reach::Unrestricted => VolumePlacement::Anywhere,
    }
}

/// Whether the input has Nodes and they all have the same zone label or all have none, so that a zonal volume can move
/// to any node.
fn all_nodes_in_one_zone(lookup: &ObjectIndex<'_>) -> bool {
    let zone =
        |node: Object<'_>| node.labels().iter().find(|(key, _)| is_zone_label(key)).map(|(_, zone)| zone.to_string());
    lookup.all_of_kind("Node").map(zone).collect_set().len() == 1
}

fn contains_any_substring(text: &str, parts: &[&str]) -> bool {
    parts.iter().any(|part| text.contains(part))
}
