//! The output of helm in a form that can be compared. Nothing is dropped, so it may hold secrets and is never shown.

use super::{Fix, Goal};
use crate::base::{Collect, VecMap, VecSet};
use crate::config::encoding::decode;
use crate::config::selector::Selector;
use crate::import::apps::pdbs::evictions_allowed;
use crate::import::objects::labels_at;
use crate::import::syntax::tree::{YamlNode, YamlRef, YamlValue};
use crate::import::syntax::yaml::parse_whole;
use crate::patch::yaml::Yaml;

/// The length of an MD5 digest in hexadecimal, the shortest that charts put into annotations.
const MIN_DIGEST_LENGTH: usize = 32;
const PDB_LIMITS: [&str; 2] = ["minAvailable", "maxUnavailable"];

/// Each line of each scalar, with whether it is a string, by its object's kind and path.
type Leaves = VecMap<String, (String, bool)>;

#[derive(Clone, Default)]
pub(super) struct Rendering {
    objects: Vec<YamlNode>,
    pub(super) duplicate_keys: usize,
}

/// What differs between renderings of the same values, such as generated passwords.
#[derive(Default)]
pub(super) struct Noise {
    paths: VecSet<String>,
    /// The kinds of which an object has a random name.
    kinds: VecSet<String>,
}

fn identity(object: &YamlNode) -> [&str; 3] {
    ["kind", "metadata.namespace", "metadata.name"].map(|path| object.root().text_at(path).unwrap_or_default())
}

fn add_leaves(at: YamlRef<'_>, path: &str, leaves: &mut Leaves) {
    if let Some(text) = at.text() {
        let is_string = at.is_quoted() || at.as_int().is_none() && at.as_bool().is_none();
        let line = |(index, line): (usize, &str)| (format!("{path}#{index}"), (line.to_owned(), is_string));
        leaves.extend(text.split('\n').enumerate().map(line));
    }
    at.list_items().enumerate().for_each(|(index, item)| add_leaves(item, &format!("{path}/{index}"), leaves));
    at.map_entries().for_each(|(key, value)| add_leaves(value, &format!("{path}/{key}"), leaves));
}

fn leaves_of(at: Option<YamlRef<'_>>) -> Leaves {
    let mut leaves = Leaves::new();
    at.into_iter().for_each(|at| add_leaves(at, "", &mut leaves));
    leaves
}

/// Whether a chart's own `pdb` has the settings of `wanted`, or limits that serve as well for this many replicas. Only
/// a Deployment may lose more pods at once, since the others may have a quorum.
fn can_replace(pdb: YamlRef<'_>, wanted: YamlRef<'_>, kind: &str, replicas: Option<u32>) -> bool {
    let is_same =
        |key: &str| leaves_of(pdb.get(&format!("spec.{key}"))) == leaves_of(wanted.get(&format!("spec.{key}")));
    let serves = |replicas: u32| {
        let Some(allowed) = evictions_allowed(pdb, replicas) else { return false };
        (1..replicas).contains(&allowed)
            && (kind == "Deployment" || Some(allowed) == evictions_allowed(wanted, replicas))
    };
    let mut others = wanted.entries_at("spec").map(|(key, _)| key).filter(|key| !PDB_LIMITS.contains(key));
    others.all(|key| key == "selector" || is_same(key))
        && (PDB_LIMITS.into_iter().all(is_same) || replicas.is_some_and(serves))
}

impl Noise {
    pub(super) fn learn(&mut self, a: &Rendering, b: &Rendering) {
        let [left, right] = [a, b].map(|it| it.objects.iter().map(identity).collect_set());
        let unmatched = left.difference(&right).chain(right.difference(&left));
        self.kinds.extend(unmatched.map(|[kind, ..]| (*kind).to_owned()));
        let paths = a.differences(b, self);
        self.paths.extend(paths);
    }
}

impl Rendering {
    pub(super) fn parse(manifests: &[u8]) -> Option<Rendering> {
        let (mut objects, duplicate_keys) = parse_whole(&decode(manifests).ok()?)?;
        objects.retain(|object| matches!(object.value, YamlValue::Map(_)));
        Some(Rendering { objects, duplicate_keys })
    }

    fn position(&self, fix: &Fix) -> Option<usize> {
        let is_subject = |[kind, namespace, name]: [&str; 3]| {
            kind == fix.kind && name == fix.name && (namespace.is_empty() || namespace == fix.namespace)
        };
        self.objects.iter().position(|object| is_subject(identity(object)))
    }

    pub(super) fn object(&self, fix: &Fix) -> Option<&YamlNode> {
        Some(&self.objects[self.position(fix)?])
    }

    pub(super) fn edit_recursively(&mut self, edit: &dyn Fn(&mut YamlNode)) {
        self.objects.iter_mut().for_each(|object| object.edit_recursively(edit));
    }

    /// The number that a fix would replace.
    pub(super) fn number(&self, fix: &Fix) -> Option<i64> {
        fix.edits().first()?.path.find_value_in(self.object(fix)?.root())?.as_int()
    }

    /// The object of `fix`, once those of `fixes` that are for it are made.
    pub(super) fn fixed_object(&self, fix: &Fix, fixes: &[Fix]) -> Option<YamlNode> {
        let mut object = self.object(fix)?.clone();
        let own = fixes.iter().filter(|other| other.title == fix.title);
        own.flat_map(Fix::edits).for_each(|edit| edit.apply(&mut object));
        Some(object)
    }

    /// Whether a path that [`Rendering::judge`] returns is that of a workload's count.
    pub(super) fn is_replica_count(path: &str) -> bool {
        path.ends_with("/spec/replicas#0")
    }

    fn leaves(&self, noise: &Noise) -> Leaves {
        let (mut leaves, mut counts) = (Leaves::new(), VecMap::<String, usize>::new());
        for object in &self.objects {
            let [kind, namespace, name] = identity(object);
            let key = format!("{kind}/{namespace}/{}", if noise.kinds.contains(kind) { "" } else { name });
            let count = counts.entry(key.clone()).and_modify(|count| *count += 1).or_default();
            add_leaves(object.root(), &format!("{key}/{count}"), &mut leaves);
        }
        leaves
    }

    /// The paths that differ, apart from noise and from checksums in annotations.
    fn differences(&self, other: &Rendering, noise: &Noise) -> Vec<String> {
        let (old, new) = (self.leaves(noise), other.leaves(noise));
        let is_digest = |leaf: Option<&(String, bool)>| {
            leaf.is_some_and(|(text, _)| {
                text.len() >= MIN_DIGEST_LENGTH && text.bytes().all(|it| it.is_ascii_hexdigit())
            })
        };
        let differs = |path: &&String| {
            let (old, new) = (old.get(*path), new.get(*path));
            let is_checksum = path.contains("/annotations/") && is_digest(old) && is_digest(new);
            old != new && !is_checksum && !noise.paths.contains(*path)
        };
        old.keys().chain(new.keys()).filter(differs).cloned().collect_vec()
    }

    /// The objects whose pods a PDB selects.
    fn selected_by(&self, pdb: YamlRef<'_>) -> Vec<usize> {
        let selector = pdb.get("spec.selector").map(Selector::from_label_selector);
        let is_selected = |object: &YamlNode| {
            let paths = ["spec.template.metadata.labels", "spec.jobTemplate.spec.template.metadata.labels"];
            let labels = paths.map(|path| labels_at(object.root(), path)).concat();
            !labels.is_empty() && selector.as_ref().is_some_and(|selector| selector.fits(&labels))
        };
        (0..self.objects.len()).filter(|index| is_selected(&self.objects[*index])).collect_vec()
    }

    /// A PDB of `new` that this rendering lacks, with the namespace and pods of `wanted`, and that does its job.
    fn added_pdb<'n>(&self, new: &'n Rendering, fix: &Fix, wanted: &Yaml) -> Option<&'n YamlNode> {
        let wanted = wanted.to_node(1);
        let replicas = new.objects[new.position(fix)?].root().get("spec.replicas").and_then(YamlRef::as_u32);
        let [_, workload_namespace, _] = identity(&self.objects[self.position(fix)?]);
        new.objects.iter().find(|pdb| {
            let [kind, namespace, _] = identity(pdb);
            kind == "PodDisruptionBudget"
                && (namespace == workload_namespace || namespace.is_empty() || namespace == fix.namespace)
                && self.objects.iter().all(|known| identity(known) != identity(pdb))
                && can_replace(pdb.root(), wanted.root(), &fix.kind, replicas)
                && self.selected_by(pdb.root()) == self.selected_by(wanted.root())
        })
    }

    /// Returns which of the fixes `new` has, and the paths at which it differs from this rendering apart from those.
    pub(super) fn judge(&self, new: &Rendering, fixes: &[Fix], noise: &Noise) -> (Vec<bool>, Vec<String>) {
        let mut expected = self.clone();
        let mut make = |fix: &Fix| {
            fix.template.as_ref()?;
            match &fix.goal {
                Goal::Pdb { manifest, .. } => expected.objects.push(self.added_pdb(new, fix, manifest)?.clone()),
                Goal::Edits(edits) => {
                    let fixed = self.fixed_object(fix, std::slice::from_ref(fix))?;
                    let actual = new.object(fix)?;
                    let agrees = edits.iter().all(|edit| {
                        let field = |object: &YamlNode| leaves_of(edit.path.whole_field().find_value_in(object.root()));
                        field(&fixed) == field(actual)
                    });
                    let index = self.position(fix).filter(|_| agrees)?;
                    edits.iter().for_each(|edit| edit.apply(&mut expected.objects[index]));
                }
            }
            Some(())
        };
        let made = fixes.iter().map(|fix| make(fix).is_some()).collect_vec();
        let mut differences = expected.differences(new, noise);
        differences.extend((new.duplicate_keys > self.duplicate_keys).then(|| "a duplicate key".to_owned()));
        (made, differences)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_chart_may_state_the_limit_of_a_pdb_in_its_own_way() {
        let pdb = |limit: &str| parse_whole(&format!("spec: {{{limit}}}")).expect("YAML").0.remove(0);
        let wanted = pdb("maxUnavailable: 1");
        for (limit, kind, replicas, serves) in [
            ("minAvailable: 1", "StatefulSet", 2, true),
            ("minAvailable: 1", "Deployment", 3, true),
            ("minAvailable: 1", "StatefulSet", 3, false),
            ("minAvailable: 2", "Deployment", 2, false),
            ("maxUnavailable: 100%", "Deployment", 2, false),
        ] {
            assert_eq!(can_replace(pdb(limit).root(), wanted.root(), kind, Some(replicas)), serves, "{limit}");
        }
    }
}
