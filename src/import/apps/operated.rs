//! Pods that an operator makes of a custom resource: in the files stand the resource and a budget for pods that no
//! object there has.

use super::{App, Shape};
use crate::import::kinds::Kind;
use crate::import::objects::Object;
use crate::import::selector::Selector;
use crate::import::sheet::{Known, Table};

/// Where operators have the number of pods.
const COUNTS: [&str; 5] = ["spec.replicas", "spec.instances", "spec.nodes", "spec.size", "spec.nodeCount"];

/// What a resource has that an operator makes pods of: a size, a disk or an image.
const MARKS: [&str; 13] = [
    "resources",
    "storage",
    "image",
    "imageName",
    "podTemplate",
    "podMetadata",
    "podSpec",
    "containers",
    "volumeClaimTemplates",
    "dataVolumeClaimSpec",
    "baseImage",
    "nodeSelector",
    "template",
];

/// Whether an operator runs as many pods for it as it says.
pub(in crate::import) fn is_pods(object: &Object<'_>) -> bool {
    let spec = object.at.key("spec");
    object.kind == Kind::Other
        && count(object).is_some()
        && spec.is_some_and(|spec| MARKS.iter().any(|mark| spec.key(mark).is_some()))
}

fn count(object: &Object<'_>) -> Option<Known<u32>> {
    let counts = COUNTS.iter().filter_map(|path| object.at.get(path));
    counts.filter_map(|at| Some(Known::taken(u32::try_from(at.whole()?).ok()?, at.spot()))).next()
}

/// Custom resources whose pods no object in the files has: neither live pods nor a workload that they own.
pub(in crate::import) fn operated<'a>(objects: &[Object<'a>], apps: &[App<'a>]) -> Vec<App<'a>> {
    let is_run = |object: &&Object<'a>| {
        let of_it = |app: &App<'_>| {
            app.object.name.contains(object.name) && app.object.namespace == object.namespace && !app.labels.is_empty()
        };
        let owned =
            |app: &App<'_>| app.object.owner().is_some_and(|(kind, name)| kind == object.word && name == object.name);
        apps.iter().any(|app| owned(app) || app.object.word == object.word && of_it(app))
    };
    let app = |object: &Object<'a>| {
        let (name, labels, table) = (String::new(), Vec::new(), Table::default());
        Some(App {
            name,
            object: *object,
            shape: Shape::StatefulSet,
            pod: object.at.key("spec")?,
            labels,
            replicas: count(object)?,
            budget: None,
            pods: Vec::new(),
            table,
        })
    };
    objects.iter().filter(|object| is_pods(object) && !is_run(object)).filter_map(app).collect()
}

/// Whether a budget means the pods of a resource: one of its labels has the resource's name, alone or behind its kind.
pub(in crate::import) fn is_meant(selector: &Selector, app: &App<'_>) -> bool {
    let (kind, name) = (app.object.word.to_lowercase(), app.object.name);
    let named = selector.values().any(|value| value == name || value.ends_with(&format!("-{name}")));
    let of_kind = || selector.keys().chain(selector.values()).any(|word| word.to_lowercase().contains(&kind));
    named && of_kind()
}
