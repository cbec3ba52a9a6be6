//! Finds the PersistentVolumeClaims of a workload, and the PersistentVolume and StorageClass of each.
//!
//! Source: Kubernetes documentation, "Persistent Volumes", on binding.

use crate::base::{Collect, first_some};
use crate::config::selector::Selector;
use crate::import::objects::Object;
use crate::import::objects::lookup::ObjectIndex;
use crate::import::syntax::quantity::parse_mebibytes;
use crate::import::syntax::tree::YamlRef;

const DEFAULT_CLASS_ANNOTATIONS: [&str; 2] =
    ["storageclass.kubernetes.io/is-default-class", "storageclass.beta.kubernetes.io/is-default-class"];
const VOLUME_KIND: &str = "PersistentVolume";
const CLAIM_KIND: &str = "PersistentVolumeClaim";

/// A claim, or the template of one.
#[derive(Clone, Copy)]
pub(crate) struct Claim<'a> {
    pub(crate) yaml: YamlRef<'a>,
    /// The volume to which it is bound, or would be.
    pub(crate) volume: Option<Object<'a>>,
}

impl<'a> Claim<'a> {
    pub(crate) fn named(namespace: &str, name: &str, index: &ObjectIndex<'a>) -> Option<Claim<'a>> {
        Some(Claim::new(index.get(CLAIM_KIND, namespace, name)?.yaml, namespace, name, index))
    }

    /// The claims behind an entry of `volumes` or `volumeClaimTemplates` of `owner`. Those that a live StatefulSet has
    /// created replace its template, because they show the actual volumes.
    pub(crate) fn behind(entry: YamlRef<'a>, owner: &Object<'_>, replicas: u32, index: &ObjectIndex<'a>) -> Vec<Self> {
        if let Some(name) = entry.text_at("persistentVolumeClaim.claimName") {
            return Vec::from_iter(Claim::named(owner.namespace, name, index));
        }
        if let Some(yaml) = entry.get("ephemeral.volumeClaimTemplate") {
            return vec![Claim { yaml, volume: None }];
        }
        let Some(template) = entry.text_at("metadata.name") else { return Vec::new() };
        let name = |ordinal: u32| format!("{template}-{}-{ordinal}", owner.name);
        let created = (0..replicas).map_while(|it| Claim::named(owner.namespace, &name(it), index)).collect_vec();
        if created.is_empty() { vec![Claim::new(entry, owner.namespace, &name(0), index)] } else { created }
    }

    fn new(yaml: YamlRef<'a>, namespace: &str, name: &str, index: &ObjectIndex<'a>) -> Claim<'a> {
        let volume = match yaml.text_at("spec.volumeName").filter(|name| !name.is_empty()) {
            Some(volume) => index.get_cluster_scoped(VOLUME_KIND, volume),
            None => reserved_volume(namespace, name, index).or_else(|| free_volume(yaml, index)),
        };
        Claim { yaml, volume }
    }

    /// Where the claim or its volume is marked for deletion.
    pub(crate) fn deletion(self) -> Option<YamlRef<'a>> {
        let mut objects = [self.yaml].into_iter().chain(self.volume.map(|volume| volume.yaml));
        objects.find_map(|yaml| yaml.get("metadata.deletionTimestamp"))
    }

    pub(crate) fn is_host_path(self) -> bool {
        self.volume.is_some_and(|volume| volume.yaml.get("spec.hostPath").is_some())
    }
}

fn reserved_volume<'a>(namespace: &str, name: &str, index: &ObjectIndex<'a>) -> Option<Object<'a>> {
    index.all_of_kind(VOLUME_KIND).find(|volume| {
        volume.yaml.text_at("spec.claimRef.name") == Some(name)
            && volume.yaml.text_at("spec.claimRef.namespace").is_none_or(|own| own == namespace)
    })
}

/// The smallest volume of the claim's class that fits it, and that no other claim has.
fn free_volume<'a>(claim: YamlRef<'a>, index: &ObjectIndex<'a>) -> Option<Object<'a>> {
    let (name, class) = storage_class_of(claim, index);
    let wanted = first_some([name, class.map(|class| class.name)]).unwrap_or_default();
    let is_named =
        |volume: &str| index.all_of_kind(CLAIM_KIND).any(|it| it.yaml.text_at("spec.volumeName") == Some(volume));
    let is_free = |volume: &Object<'_>| {
        volume.yaml.get("spec.claimRef").is_none()
            && class_name(volume.yaml).unwrap_or_default() == wanted
            && fits(volume, claim)
            && !is_named(volume.name)
    };
    index.all_of_kind(VOLUME_KIND).filter(is_free).min_by_key(capacity)
}

fn fits(volume: &Object<'_>, claim: YamlRef<'_>) -> bool {
    let has_mode = |mode: YamlRef<'_>| volume.yaml.items_at("spec.accessModes").any(|own| own.text() == mode.text());
    let request = claim.text_at("spec.resources.requests.storage").and_then(parse_mebibytes);
    let selector = claim.get("spec.selector").map(Selector::from_label_selector);
    claim.items_at("spec.accessModes").all(has_mode)
        && capacity(volume).is_none_or(|size| Some(size) >= request)
        && selector.is_none_or(|selector| selector.fits(&volume.labels()))
}

/// In MiB.
fn capacity(volume: &Object<'_>) -> Option<u32> {
    parse_mebibytes(volume.yaml.text_at("spec.capacity.storage")?)
}

/// The class that a claim or a volume names.
fn class_name(yaml: YamlRef<'_>) -> Option<&str> {
    let annotated = || yaml.get("metadata.annotations")?.field("volume.beta.kubernetes.io/storage-class")?.text();
    annotated().or(yaml.text_at("spec.storageClassName"))
}

/// Returns a PVC's requested StorageClass name, and the StorageClass object (the default one if none is named).
pub(crate) fn storage_class_of<'c, 'a>(
    claim: YamlRef<'c>,
    lookup: &ObjectIndex<'a>,
) -> (Option<&'c str>, Option<Object<'a>>) {
    let name = class_name(claim);
    let class = match name {
        Some(name) => lookup.get_cluster_scoped("StorageClass", name),
        None => lookup.find_default_class_object("StorageClass", &DEFAULT_CLASS_ANNOTATIONS),
    };
    (name, class)
}
