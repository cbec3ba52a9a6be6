//! Carries the changes of an imported object over to its source.
//!
//! The two differ: the import drops large fields and adds a default namespace, and kustomize changes names, labels and
//! the order of containers.

use crate::base::Collect;
use crate::import::syntax::tree::{YamlNode, YamlRef, YamlValue};
use crate::patch::yaml::{Yaml, same};

const POD_LABELS: &str = "spec.template.metadata.labels";

/// Each method returns `None` if the source does not have the value that the change starts from.
pub(super) struct Merge<'a> {
    pub(super) imported: YamlRef<'a>,
    pub(super) source: YamlRef<'a>,
}

impl Merge<'_> {
    /// The source with the changes that turn the imported object into `patched`.
    pub(super) fn edited(&self, patched: &YamlNode) -> Option<YamlNode> {
        let mut node = self.source.node.clone();
        self.carry(self.imported.node, patched, &mut node)?;
        Some(node)
    }

    /// A new PDB as it belongs beside the source: named after it, and with a namespace only if the source has one.
    pub(super) fn pdb(&self, planned: &YamlNode) -> Option<YamlNode> {
        let name = planned.root().text_at("metadata.name")?;
        let name = match name.strip_prefix(self.imported.text_at("metadata.name")?) {
            Some(suffix) => format!("{}{suffix}", self.source.text_at("metadata.name")?),
            None => name.to_owned(),
        };
        let namespace = self.source.text_at("metadata.namespace").map(|it| ("namespace", it.into()));
        let metadata = Yaml::map([("name", name.into())].into_iter().chain(namespace));
        let mut pdb = self.adopt(planned);
        let YamlValue::Map(fields) = &mut pdb.value else { return None };
        fields.iter_mut().find(|(key, _)| &**key == "metadata")?.1 = metadata.to_node(planned.line);
        Some(pdb)
    }

    fn carry(&self, old: &YamlNode, new: &YamlNode, target: &mut YamlNode) -> Option<()> {
        match (&old.value, &new.value, &mut target.value) {
            _ if same(old, new) => {}
            (YamlValue::Map(_), YamlValue::Map(_), YamlValue::Map(entries)) => self.carry_map(old, new, entries)?,
            (YamlValue::List(old), YamlValue::List(new), YamlValue::List(items)) if old.len() <= new.len() => {
                self.carry_list(old, new, items)?;
            }
            (YamlValue::Scalar { .. } | YamlValue::List(_) | YamlValue::Map(_), ..) => {
                // kustomize changes the quoting of scalars, and the spelling of null.
                let has_old_value = Yaml::from_parsed(old.root()) == Yaml::from_parsed(target.root());
                *target = has_old_value.then(|| self.adopt(new))?;
            }
        }
        Some(())
    }

    fn carry_map(&self, old: &YamlNode, new: &YamlNode, target: &mut Vec<(Box<str>, YamlNode)>) -> Option<()> {
        for (key, _) in old.root().map_entries().filter(|(key, _)| new.child(key).is_none()) {
            target.remove(target.iter().position(|(name, _)| &**name == key)?);
        }
        for (key, value) in new.root().map_entries() {
            let own = target.iter().position(|(name, _)| &**name == key);
            match (old.child(key), own) {
                (Some(before), _) if same(before, value.node) => {}
                (Some(before), Some(index)) => self.carry(before, value.node, &mut target[index].1)?,
                // An overlay has created the mapping, as `commonAnnotations` does.
                (Some(before), None) => {
                    let mut created = Yaml::Map(Vec::new()).to_node(before.line);
                    self.carry(before, value.node, &mut created)?;
                    target.push((key.into(), created));
                }
                (None, None) => target.push((key.into(), self.adopt(value.node))),
                (None, Some(_)) => return None,
            }
        }
        Some(())
    }

    fn carry_list(&self, old: &[YamlNode], new: &[YamlNode], target: &mut Vec<YamlNode>) -> Option<()> {
        for (index, (before, after)) in old.iter().zip(new).enumerate().filter(|(_, (a, b))| !same(a, b)) {
            let own = match before.root().text_at("name") {
                Some(name) => target.iter().position(|item| item.root().text_at("name") == Some(name))?,
                None => (target.len() == old.len()).then_some(index)?,
            };
            self.carry(before, after, &mut target[own])?;
        }
        for item in &new[old.len()..] {
            target.push(self.adopt(item));
        }
        Some(())
    }

    /// Copies a new value, with its selectors as the source needs them.
    fn adopt(&self, new: &YamlNode) -> YamlNode {
        let value = match &new.value {
            YamlValue::Scalar { .. } => new.value.clone(),
            YamlValue::List(items) => YamlValue::List(items.iter().map(|it| self.adopt(it)).collect()),
            YamlValue::Map(entries) => {
                let adopt = |(key, value): &(Box<str>, YamlNode)| match &**key {
                    "matchLabels" => (key.clone(), self.source_labels(value)),
                    _ => (key.clone(), self.adopt(value)),
                };
                YamlValue::Map(entries.iter().map(adopt).collect())
            }
        };
        YamlNode { line: new.line, value }
    }

    /// Drops the labels that kustomize adds, so that a selector also selects the pods of the base. If kustomize adds
    /// all of them, they stay, because an empty selector would match every pod.
    fn source_labels(&self, labels: &YamlNode) -> YamlNode {
        let label = |(key, _)| Some((key, self.source.get(POD_LABELS)?.field(key)?.text()?.into()));
        let kept = labels.root().map_entries().filter_map(label).collect_vec();
        if kept.is_empty() { labels.clone() } else { Yaml::map(kept).to_node(labels.line) }
    }
}
