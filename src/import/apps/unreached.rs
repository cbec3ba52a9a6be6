//! Services and routes whose requests reach no pod in the input, so that no request to them is simulated.

use std::collections::{BTreeMap, BTreeSet};

use super::services::{Purpose, Service};
use crate::import::gaps::{Gap, Topic};
use crate::import::kinds::Kind;
use crate::import::objects::{Labels, Object, labels};
use crate::import::selector::Selector;
use crate::import::sheet::Table;

const FIX: &str = "add the missing manifests or, if the pods get their labels at run time, read the cluster with \
                   --context NAME";

/// Reports each Service whose requests reach no pod, once.
#[derive(Debug)]
pub(super) struct Unreached<'a> {
    has_live_pods: bool,
    /// The labels of Jobs, CronJobs and static or finished pods, by namespace. These serve no simulated requests.
    other_pods: BTreeMap<&'a str, Vec<Labels<'a>>>,
    reported: BTreeSet<(&'a str, &'a str)>,
}

/// A Service that a route refers to, and that selects no pod.
#[derive(Clone, Copy, Debug)]
pub(super) struct Backend<'a> {
    pub(super) namespace: &'a str,
    pub(super) name: &'a str,
    /// `None` if the Service is not in the input.
    pub(super) object: Option<Object<'a>>,
    /// False if the route applies only inside a service mesh, where its hosts need not be Services.
    pub(super) is_exposed: bool,
}

impl<'a> Unreached<'a> {
    pub(super) fn new(objects: &[Object<'a>]) -> Unreached<'a> {
        let mut other_pods: BTreeMap<&str, Vec<Labels<'_>>> = BTreeMap::new();
        let paths = [
            (Kind::Job, "spec.template.metadata.labels"),
            (Kind::CronJob, "spec.jobTemplate.spec.template.metadata.labels"),
            (Kind::Pod, "metadata.labels"),
        ];
        for object in objects {
            if let Some((_, path)) = paths.iter().find(|(kind, _)| *kind == object.kind) {
                other_pods.entry(object.namespace).or_default().push(labels(object.at, path));
            }
        }
        let has_live_pods = objects.iter().any(|it| it.kind == Kind::Pod && it.at.get("status.phase").is_some());
        Unreached { has_live_pods, other_pods, reported: BTreeSet::new() }
    }

    /// Whether the object comes from a live export with pods. A Service without pods then had no endpoints before the
    /// upgrade either.
    fn is_known_empty(&self, object: &Object<'_>) -> bool {
        self.has_live_pods && object.at.get("metadata.uid").is_some()
    }

    /// Reports a backend of an Ingress or route that reaches no pod.
    pub(super) fn backend(&mut self, route: &Object<'a>, backend: Backend<'a>, cluster: &mut Table) {
        let Backend { namespace, name, object, is_exposed } = backend;
        let (problem, is_unknown) = match object {
            None => ("is not in the input", !self.is_known_empty(route)),
            Some(it) if it.at.text_at("spec.type") == Some("ExternalName") => ("is an ExternalName Service", false),
            Some(it) if it.at.get("spec.selector").is_none() => ("has no selector", true),
            Some(it) => ("selects no pod in the input", !self.is_known_empty(&it)),
        };
        if !is_unknown || !is_exposed {
            let reason = format!("the backend Service `{name}` {problem}");
            cluster.lose(&format!("{} {}", route.word, route.name), reason, route.at.spot());
        } else if self.reported.insert((namespace, name)) {
            let message = format!(
                "{} reaches no pod through Service {name}, which {problem}; its requests are not simulated",
                route.title()
            );
            cluster.gaps.push(Gap::of(Topic::NoPods { namespace, service: name }, route, message, FIX));
        }
    }

    /// Reports the client-facing Services that select no pod.
    pub(super) fn services(&self, services: &[Service<'a>], cluster: &mut Table) {
        for Service { object, .. } in services.iter().filter(|it| it.apps.is_empty() && it.purpose == Purpose::Clients)
        {
            let selector = Selector::plain(object.at.get("spec.selector"));
            let mut others = self.other_pods.get(object.namespace).into_iter().flatten();
            if self.reported.contains(&(object.namespace, object.name)) || others.any(|labels| selector.fits(labels)) {
                continue;
            }
            if self.is_known_empty(object) {
                cluster.lose(&object.title(), "it selects no pod, so it has no endpoints", object.at.spot());
            } else {
                let message =
                    format!("{} selects no pod in the input, so its requests are not simulated", object.title());
                let topic = Topic::NoPods { namespace: object.namespace, service: object.name };
                cluster.gaps.push(Gap::of(topic, object, message, FIX));
            }
        }
    }
}
