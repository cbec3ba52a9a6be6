//! Objects that make pods, and pods that nobody in the files makes.

use std::collections::BTreeMap;

use super::{App, Shape};
use crate::import::kinds::Kind;
use crate::import::machines::is_static;
use crate::import::message::{Message, code};
use crate::import::naming::Names;
use crate::import::node::At;
use crate::import::objects::{Object, is_patch, labels};
use crate::import::selector::Selector;
use crate::import::sheet::{Known, Table};

/// Apps by namespace and name, and what is to be said of those that are none.
pub(in crate::import) fn workloads<'a>(
    objects: &[Object<'a>],
    place: &dyn Fn(At<'_>) -> String,
) -> (Vec<App<'a>>, Vec<Message>) {
    let (mut apps, mut messages) = (Vec::new(), Vec::new());
    for object in objects {
        let Some(shape) = made(object) else { continue };
        match templated(object, shape) {
            Ok(app) => apps.push(app),
            Err(why) => {
                let text = format!("skipped {} `{}`: {why}", object.word, object.name);
                messages.push(Message::warning(code::DOUBTFUL, place(object.at), text));
            }
        }
    }
    apps.extend(orphans(objects, &apps));
    apps.sort_by_key(|app| (app.object.namespace, app.object.name));
    let mut names = Names::default();
    for app in &mut apps {
        let long = format!("{}-{}", app.object.namespace, app.object.name);
        app.name = names.give(&[app.object.name, &long]);
        app.table = Table::new(format!("[app.{}]", app.name));
        let full = format!("{} {}/{}", app.object.word, app.object.namespace, app.object.name);
        app.table.about = Some(full);
    }
    (apps, messages)
}

/// What a workload is here; `None`: it makes no pods, or another object in the files makes them.
fn made(object: &Object<'_>) -> Option<Shape> {
    match object.kind {
        Kind::Deployment => Some(Shape::Deployment),
        Kind::ReplicaSet if object.owner().is_none() => Some(Shape::Deployment),
        Kind::StatefulSet => Some(Shape::StatefulSet),
        Kind::DaemonSet => Some(Shape::DaemonSet),
        // One that is not at work now is over before the upgrade begins, or begins at no time that a file tells.
        Kind::Job if object.at.count_at("status.active").is_some_and(|active| active > 0) => Some(Shape::Job),
        _ => None,
    }
}

fn templated<'a>(object: &Object<'a>, shape: Shape) -> Result<App<'a>, &'static str> {
    let template = object.at.get("spec.template");
    let pod = template
        .and_then(|template| template.key("spec"))
        .ok_or("it has no pod template and may be a Kustomize patch")?;
    if is_patch(object) {
        return Err("its pod template has no containers, so it may be a Kustomize patch");
    }
    let labels = template.map(|template| labels(template, "metadata.labels")).unwrap_or_default();
    Ok(App {
        name: String::new(),
        object: *object,
        shape,
        pod,
        labels,
        replicas: replicas(object, shape),
        budget: None,
        table: Table::default(),
    })
}

fn replicas(object: &Object<'_>, shape: Shape) -> Known<u32> {
    let path = if shape == Shape::Job { "spec.parallelism" } else { "spec.replicas" };
    let Some(given) = object.at.get(path) else {
        return Known::taken(1, object.at.get("spec").unwrap_or(object.at).spot());
    };
    let Some(count) = given.whole().and_then(|count| u32::try_from(count).ok()) else {
        return Known::guessed(1, format!("`{path}` is not a number; it may be an unsubstituted variable"));
    };
    // A plan begins with what runs. Pods that find no room today would find none in the model either.
    let ready = object.at.count_at("status.readyReplicas").unwrap_or(0) as u32;
    let live =
        object.at.get("status.observedGeneration").is_some() && matches!(shape, Shape::Deployment | Shape::StatefulSet);
    match live && ready < count {
        true => Known::guessed(ready, format!("only {ready} of {count} pods are currently Ready")),
        false => Known::taken(count, given.spot()),
    }
}

/// Pods that no workload in the files selects, by who made them: an operator, a workload that was not dumped, or nobody.
fn orphans<'a>(objects: &[Object<'a>], apps: &[App<'a>]) -> Vec<App<'a>> {
    let selectors: Vec<(&str, Selector)> = apps
        .iter()
        .map(|app| {
            let given = app.object.at.get("spec.selector").filter(|at| at.entries().next().is_some());
            let old = |at: &At<'_>| at.key("matchLabels").is_none() && at.key("matchExpressions").is_none();
            let selector = match given {
                Some(at) if old(&at) => Selector::plain(Some(at)),
                Some(at) => Selector::of(at),
                None => Selector::plain(app.object.at.get("spec.template.metadata.labels")),
            };
            (app.object.namespace, selector)
        })
        .collect();
    let mut groups: BTreeMap<(&str, &str, &str), Vec<&Object<'a>>> = BTreeMap::new();
    for pod in objects.iter().filter(|object| object.kind == Kind::Pod && !is_static(object)) {
        let over = matches!(pod.at.text_at("status.phase"), Some("Succeeded" | "Failed"));
        let own = pod.labels();
        let selected = |(namespace, selector): &(&str, Selector)| {
            *namespace == pod.namespace && !selector.is_empty() && selector.fits(&own)
        };
        if over || selectors.iter().any(selected) {
            continue;
        }
        let (kind, name) = pod.owner().unwrap_or(("", pod.name));
        groups.entry((pod.namespace, kind, name)).or_default().push(pod);
    }
    groups.into_iter().filter_map(|((_, kind, name), pods)| orphan(kind, name, &pods)).collect()
}

fn orphan<'a>(kind: &'a str, name: &'a str, pods: &[&Object<'a>]) -> Option<App<'a>> {
    let first = **pods.first()?;
    let shape = match kind {
        "" => Shape::Pod,
        "ReplicaSet" | "ReplicationController" => Shape::Deployment,
        "DaemonSet" => Shape::DaemonSet,
        "Job" => Shape::Job,
        // An operator gives its pods names and keeps them.
        _ => Shape::StatefulSet,
    };
    // A ReplicaSet is called after its Deployment and a hash.
    let name = match kind {
        "ReplicaSet" => name.rsplit_once('-').map_or(name, |(deployment, _)| deployment),
        _ => name,
    };
    let count = pods.len() as u32;
    let word = if kind.is_empty() { "Pod" } else { kind };
    let object = Object { name, word, ..first };
    let pod = first.at.key("spec")?;
    let replicas = Known::taken(count, first.at.spot());
    Some(App {
        name: String::new(),
        object,
        shape,
        pod,
        labels: first.labels(),
        replicas,
        budget: None,
        table: Table::default(),
    })
}
