//! Reports custom resources for which an operator runs pods that are not in the input.

use std::collections::{BTreeMap, BTreeSet};

use super::App;
use crate::base::CollectMap;
use crate::import::gaps::{Gap, Topic};
use crate::import::kinds::Kind;
use crate::import::node::At;
use crate::import::objects::Object;

/// Fields that operators use for a pod count.
const COUNTS: [&str; 6] = ["instances", "members", "nodeCount", "replicaCount", "replicas", "replicasPerShard"];
/// Fields that operators use for a pod template or a list of pod groups.
const TEMPLATES: [&str; 4] = ["nodeSets", "podSpec", "podTemplate", "podTemplateSpec"];
/// How many levels below `spec` are searched; an estimate. This reaches `template.spec.containers`, but not the
/// patterns of policy engines, which also mention containers.
const DEPTH: usize = 3;
/// API groups in which `replicas` counts nodes instead of pods.
const MACHINE_GROUPS: [&str; 3] = ["cluster.x-k8s.io/", "machine.openshift.io/", "machine.sapcloud.io/"];

/// Reports as not simulated each unknown custom resource that declares pods and owns no imported workload.
pub(in crate::import) fn gaps(objects: &[Object<'_>], apps: &[App<'_>]) -> Vec<Gap> {
    let owners = owners(objects, apps);
    let gap = |object: &Object<'_>| {
        let at = declaration(object.at.key("spec")?, DEPTH)
            .or_else(|| (super::operated::is_pods(object) || is_flagger_canary(object)).then_some(object.at))?;
        let message = format!(
            "an operator runs pods for {}, but its pods, Services and PodDisruptionBudgets are not in the input",
            object.title()
        );
        let fix = "read the cluster with --context NAME, which includes the objects that the operator creates";
        Some(Gap::of(Topic::Operator, object, message, fix).at(at.spot()))
    };
    let is_unknown =
        |it: &&Object<'_>| it.kind == Kind::Other && !MACHINE_GROUPS.iter().any(|group| it.api.contains(group));
    objects.iter().filter(is_unknown).filter(|object| !owners.contains(&Key::of(object))).filter_map(gap).collect()
}

/// Whether the object is a Flagger Canary. Flagger scales its target to zero, and creates its own Deployment and
/// Services to replace that target.
fn is_flagger_canary(object: &Object<'_>) -> bool {
    object.group() == "flagger.app" && object.word == "Canary"
}

/// Finds a field at most `depth` levels below `at` that declares at least one pod.
fn declaration(at: At<'_>, depth: usize) -> Option<At<'_>> {
    let depth = depth.checked_sub(1)?;
    let mut fields = at.entries().chain(at.items().flat_map(At::entries));
    let is_stopped = at.entries().any(|(key, value)| COUNTS.contains(&key) && value.whole() == Some(0));
    fields
        .find_map(|(key, value)| {
            // Rook has a `count` for each component, next to the settings of its pods.
            let is_count = COUNTS.contains(&key) || key == "count" && depth == DEPTH - 2;
            let declares = is_count && value.whole() > Some(0)
                || TEMPLATES.contains(&key)
                || key == "containers" && value.items().any(|container| container.key("image").is_some());
            if declares { Some(value) } else { declaration(value, depth) }
        })
        .filter(|_| !is_stopped)
}

/// Identifies the target of an owner reference. A cluster-scoped object has no namespace.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Key<'a> {
    kind: &'a str,
    namespace: Option<&'a str>,
    name: &'a str,
}

impl<'a> Key<'a> {
    fn of(object: &Object<'a>) -> Key<'a> {
        Key { kind: object.word, namespace: object.at.text_at("metadata.namespace"), name: object.name }
    }
}

/// The objects that own an imported workload or its pods, directly or through other custom resources.
fn owners<'a>(objects: &[Object<'a>], apps: &[App<'a>]) -> BTreeSet<Key<'a>> {
    let custom: BTreeMap<Key<'_>, At<'_>> =
        objects.iter().filter(|it| it.kind == Kind::Other).map(|it| (Key::of(it), it.at)).collect_map();
    let imported = apps.iter().filter(|app| app.object.kind != Kind::Other);
    let mut pending: Vec<At<'_>> =
        imported.flat_map(|app| app.pods.first().into_iter().chain([&app.object])).map(|it| it.at).collect();
    let mut owners = BTreeSet::new();
    while let Some(at) = pending.pop() {
        for reference in at.list("metadata.ownerReferences") {
            let [kind, name] = ["kind", "name"].map(|key| reference.text_at(key).unwrap_or_default());
            for namespace in [at.text_at("metadata.namespace"), None] {
                let key = Key { kind, namespace, name };
                pending.extend(custom.get(&key).filter(|_| owners.insert(key)));
            }
        }
    }
    owners
}
