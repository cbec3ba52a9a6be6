//! The label selector for a new PodDisruptionBudget or scheduling rule of a workload.

use super::obstacles::ManualChangeReason;
use super::planner::PatchPlanner;
use super::yaml::{CommentedMapEntry, Yaml};
use crate::base::Collect;
use crate::config::selector::Selector;
use crate::import::apps::App;
use crate::import::objects::kinds::Kind;
use crate::import::objects::{Labels, Object, labels_at};

/// Substrings of label keys whose values are likely to change with each release or rollout; an estimate.
const UNSTABLE_LABEL_KEYWORDS: [&str; 8] =
    ["version", "chart", "hash", "revision", "commit", "build", "-uid", "checksum"];

/// Whether a pod label is likely to keep its value in the next release.
fn is_stable_label(key: &str) -> bool {
    !UNSTABLE_LABEL_KEYWORDS.iter().any(|part| key.contains(part))
}

struct SelectorBuilder<'a> {
    labels: Labels<'a>,
    expressions: Vec<Yaml>,
}

impl<'a> SelectorBuilder<'a> {
    /// A workload's `spec.selector`. Before apps/v1 it could be a plain mapping, or default to the template's labels.
    fn from_workload(app: &App<'a>) -> SelectorBuilder<'a> {
        let given = app.object.yaml.get("spec.selector").filter(|at| at.map_entries().next().is_some());
        let Some(at) = given else {
            let labels = app.labels.iter().filter(|(key, _)| is_stable_label(key)).copied().collect_vec();
            return SelectorBuilder { labels, expressions: Vec::new() };
        };
        let is_plain = at.field("matchLabels").or(at.field("matchExpressions")).is_none();
        SelectorBuilder {
            labels: labels_at(app.object.yaml, if is_plain { "spec.selector" } else { "spec.selector.matchLabels" }),
            expressions: at.items_at("matchExpressions").map(Yaml::from_parsed).collect_vec(),
        }
    }

    fn to_yaml(&self) -> Yaml {
        let labels = Yaml::map(self.labels.iter().map(|(key, value)| (*key, Yaml::from(*value))));
        let labels = (!self.labels.is_empty()).then(|| CommentedMapEntry::new("matchLabels", labels));
        let expressions = CommentedMapEntry::new("matchExpressions", Yaml::List(self.expressions.clone()));
        Yaml::Map(labels.into_iter().chain((!self.expressions.is_empty()).then_some(expressions)).collect_vec())
    }

    fn to_selector(&self) -> Selector {
        Selector::from_label_selector(self.to_yaml().to_node(1).root())
    }

    /// Adds a requirement that matches pods with the labels `own_labels` but not those with `other_labels`. `None` if
    /// no stable label differs.
    fn exclude_other_pods(&mut self, own_labels: &Labels<'a>, other_labels: &Labels<'a>) -> Option<()> {
        let stable = |label: &&(&str, &str)| is_stable_label(label.0);
        if let Some(label) = own_labels.iter().filter(stable).find(|label| !other_labels.contains(label)) {
            self.labels.push(*label);
            return Some(());
        }
        let (key, _) =
            other_labels.iter().filter(stable).find(|(key, _)| own_labels.iter().all(|(known, _)| known != key))?;
        self.expressions.push(Yaml::map([("key", (*key).into()), ("operator", "DoesNotExist".into())]));
        Some(())
    }
}

impl<'a> PatchPlanner<'_, 'a> {
    /// Builds a label selector that matches only this workload's pods. `spec.selector` alone may also match a canary's
    /// or a Job's pods. A new PDB could then be their second one, and a pod with two PDBs cannot be evicted.
    pub(super) fn exclusive_selector(&self, app: &App<'a>) -> Result<Yaml, ManualChangeReason> {
        let mut terms = SelectorBuilder::from_workload(app);
        let mut selector = terms.to_selector();
        if selector.is_empty() {
            return Err("The pods have no labels to select them by.".to_owned());
        }
        let namespace = app.object.namespace;
        let neighbors = self.apps_by_namespace.get(namespace).into_iter().flatten().filter(|it| it.name != app.name);
        let jobs = self.job_pod_labels(namespace);
        let others = neighbors.map(|it| (&it.object, &it.labels)).chain(jobs.iter().map(|(job, labels)| (job, labels)));
        for (object, labels) in others {
            if selector.fits(labels) {
                terms.exclude_other_pods(&app.labels, labels).ok_or_else(|| {
                    format!("First add a label that distinguishes its pods from those of {}.", object.display_name())
                })?;
                selector = terms.to_selector();
            }
        }
        Ok(terms.to_yaml())
    }

    /// The pod labels of each Job and CronJob. The Job controller adds `job-name`.
    fn job_pod_labels(&self, namespace: &'a str) -> Vec<(Object<'a>, Labels<'a>)> {
        let of_kind = |kind, path: &'static str| {
            self.objects_of_kind(kind, namespace).iter().map(move |job| {
                (*job, labels_at(job.yaml, path).into_iter().chain([("job-name", job.name)]).collect::<Labels<'a>>())
            })
        };
        of_kind(Kind::Job, "spec.template.metadata.labels")
            .chain(of_kind(Kind::CronJob, "spec.jobTemplate.spec.template.metadata.labels"))
            .collect_vec()
    }
}
