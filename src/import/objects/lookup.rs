//! An index of the input's objects by kind and name.

use crate::base::{DynSort, VecMap};
use crate::import::objects::Object;

/// Finds the objects that other objects refer to. Kinds are spelled as in the API.
#[derive(Debug)]
pub(crate) struct ObjectIndex<'a> {
    by_kind: VecMap<&'a str, VecMap<&'a str, Vec<Object<'a>>>>,
}

impl<'a> ObjectIndex<'a> {
    pub(crate) fn new(objects: &[Object<'a>]) -> ObjectIndex<'a> {
        let mut by_kind: VecMap<&str, VecMap<&str, Vec<Object<'a>>>> = VecMap::new();
        for object in objects {
            by_kind.entry(object.kind_name).or_default().entry(object.name).or_default().push(*object);
        }
        for same_name in by_kind.values_mut().flat_map(VecMap::values_mut) {
            same_name.dyn_sort_by_key(|object| object.namespace);
        }
        ObjectIndex { by_kind }
    }

    /// Iterates over all objects of a kind, ordered by name.
    pub(crate) fn all_of_kind<'s>(&'s self, kind: &str) -> impl Iterator<Item = Object<'a>> + use<'s, 'a> {
        self.by_kind.get(kind).into_iter().flat_map(VecMap::values).flatten().copied()
    }

    /// The objects of a kind that have this name, ordered by namespace.
    pub(crate) fn all_named(&self, kind: &str, name: &str) -> &[Object<'a>] {
        self.by_kind.get(kind).and_then(|objects| objects.get(name)).map_or(&[], Vec::as_slice)
    }

    pub(crate) fn get(&self, kind: &str, namespace: &str, name: &str) -> Option<Object<'a>> {
        let named = self.by_kind.get(kind)?.get(name)?;
        let first = named.get(named.partition_point(|object| object.namespace < namespace))?;
        (first.namespace == namespace).then_some(*first)
    }

    /// Finds a namespaced object of a kind that several API groups define.
    pub(crate) fn get_in_group(&self, group: &str, kind: &str, namespace: &str, name: &str) -> Option<Object<'a>> {
        let named = self.by_kind.get(kind)?.get(name)?;
        let rest = named[named.partition_point(|object| object.namespace < namespace)..].iter();
        rest.take_while(|object| object.namespace == namespace).find(|object| object.api_group() == group).copied()
    }

    pub(crate) fn get_cluster_scoped(&self, kind: &str, name: &str) -> Option<Object<'a>> {
        self.by_kind.get(kind)?.get(name)?.first().copied()
    }

    /// The StorageClass or IngressClass that one of `marker_annotations` marks as the default. If several classes are
    /// marked, the newest wins. Sources: kubernetes `pkg/volume/util/storageclass.go`,
    /// `plugin/pkg/admission/network/defaultingressclass`.
    pub(crate) fn find_default_class_object(&self, kind: &str, marker_annotations: &[&str]) -> Option<Object<'a>> {
        let is_default =
            |class: &Object<'_>| marker_annotations.iter().any(|name| class.annotation(name) == Some("true"));
        let created = |class: &Object<'a>| class.yaml.text_at("metadata.creationTimestamp");
        self.all_of_kind(kind).filter(is_default).min_by_key(|class| std::cmp::Reverse(created(class)))
    }
}
