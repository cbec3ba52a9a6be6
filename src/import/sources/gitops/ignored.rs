//! The fields of deployed objects that Argo CD or Flux does not update.
//!
//! Sources: Argo CD, `docs/user-guide/diffing.md` and `sync-options.md`; fluxcd/kustomize-controller,
//! `docs/spec/v1/kustomizations.md`.

use super::unapplied::{SSA_KEY, has_mark};
use crate::base::Collect;
use crate::config::matches_wildcard;
use crate::import::objects::{FlattenedObjects, Object};
use crate::import::sources::files::InputFiles;
use crate::import::sources::gitops_resource::{Resource, Role};
use crate::import::sources::values;
use crate::import::syntax::tree::YamlRef;

const RESPECT_OPTION: &str = "RespectIgnoreDifferences=true";
const IGNORE_ANNOTATION: &str = "argocd.argoproj.io/ignore-differences";

impl InputFiles {
    /// Why a change to the field at `path` would not reach the cluster, or may not, as a clause. `None` if it would.
    /// List indexes in `path` are disregarded.
    pub(crate) fn why_unapplied(&self, object: &Object<'_>, path: &[&str]) -> Option<String> {
        let deployer = self.deployer(object.yaml.file_index)?;
        let keys = path.iter().copied().filter(|key| !is_index(key)).collect_vec();
        own_reason(deployer, object, &keys).or_else(|| self.why_values_unapplied(object))
    }

    /// The reason for the values of the release that renders `object`, which are a field of another object.
    fn why_values_unapplied(&self, object: &Object<'_>) -> Option<String> {
        let chart = self.charts.iter().find(|chart| chart.file_index == object.yaml.file_index)?;
        let field = chart.release.values_field.as_ref()?;
        let objects = FlattenedObjects::from_documents(&self.documents).objects;
        let owner = objects.iter().find(|it| Some(it.yaml.location()) == field.location)?;
        self.why_unapplied(owner, &field.path.iter().map(String::as_str).collect_vec())
    }
}

fn own_reason(deployer: &Resource, object: &Object<'_>, keys: &[&str]) -> Option<String> {
    let root = deployer.node.root();
    let title = &deployer.title;
    if deployer.role == Role::Kustomization {
        if has_mark(object, SSA_KEY, "IfNotPresent") {
            return Some(format!("{} has `{SSA_KEY}: IfNotPresent`, so Flux never updates it", object.display_name()));
        }
        let mut rules = root.items_at("spec.ignore").filter(|rule| may_target(*rule, object));
        let is_ignored = rules.any(|rule| has_pointer(rule, "paths", keys));
        return is_ignored.then(|| format!("{title} has the field in `spec.ignore`"));
    }
    // Without this option, the next sync applies the field all the same.
    root.items_at("spec.syncPolicy.syncOptions").find(|option| option.text() == Some(RESPECT_OPTION))?;
    let annotated = object.annotation(IGNORE_ANNOTATION).and_then(values::parse);
    if annotated.is_some_and(|rule| may_ignore(rule.root(), keys)) {
        return Some(format!("{} has the field in `{IGNORE_ANNOTATION}`", object.display_name()));
    }
    let mut rules = root.items_at("spec.ignoreDifferences").filter(|rule| selects(*rule, object));
    let is_ignored = rules.any(|rule| may_ignore(rule, keys));
    is_ignored.then(|| format!("{title} keeps the live value of what `ignoreDifferences` selects"))
}

/// Whether an entry of `ignoreDifferences` is about the object.
fn selects(rule: YamlRef<'_>, object: &Object<'_>) -> bool {
    let text = |key| rule.text_at(key).unwrap_or_default();
    let fits = |glob: &str, name: &str| glob.contains(['?', '[', '{']) || matches_wildcard(glob, name);
    fits(text("group"), object.api_group())
        && fits(text("kind"), object.kind_name)
        && ["", object.name].contains(&text("name"))
        && ["", object.namespace].contains(&text("namespace"))
}

/// Only the cluster knows which fields a manager owns.
fn may_ignore(rule: YamlRef<'_>, keys: &[&str]) -> bool {
    let mut expressions = rule.items_at("jqPathExpressions").filter_map(YamlRef::text);
    rule.items_at("managedFieldsManagers").next().is_some()
        || has_pointer(rule, "jsonPointers", keys)
        || expressions.any(|expression| overlap(&jq_prefix(expression), keys))
}

/// Whether the `target` of a Flux rule may select the object. A regular expression or a selector may.
fn may_target(rule: YamlRef<'_>, object: &Object<'_>) -> bool {
    let is_literal = |text: &&str| text.chars().all(|c| c.is_ascii_alphanumeric() || c == '-') && !text.is_empty();
    let own = [
        ("target.group", object.api_group()),
        ("target.kind", object.kind_name),
        ("target.name", object.name),
        ("target.namespace", object.namespace),
    ];
    own.iter().all(|(key, own)| rule.text_at(key).filter(is_literal).is_none_or(|wanted| wanted == *own))
}

/// Whether a JSON Pointer in the list at `field` leads to the field, into it or to a parent of it.
fn has_pointer(rule: YamlRef<'_>, field: &str, keys: &[&str]) -> bool {
    rule.items_at(field).filter_map(YamlRef::text).any(|pointer| {
        let parts = pointer.split('/').filter(|part| !part.is_empty() && !is_index(part));
        overlap(&parts.map(|part| part.replace("~1", "/").replace("~0", "~")).collect_vec(), keys)
    })
}

/// The keys that all paths of a jq expression start with. None, if it is not understood.
fn jq_prefix(expression: &str) -> Vec<String> {
    let expression = expression.trim();
    let start = expression.split('|').next().unwrap_or_default();
    if !start.starts_with('.') || expression.contains(',') || ["//", ".."].iter().any(|it| start.contains(it)) {
        return Vec::new();
    }
    let mut keys = Vec::new();
    for part in start.trim().split('.').skip(1) {
        let (key, rest) = part.split_at(part.find(|c: char| !c.is_ascii_alphanumeric()).unwrap_or(part.len()));
        keys.extend((!key.is_empty()).then(|| key.to_owned()));
        if key.is_empty() || !rest.chars().all(|c| c.is_ascii_digit() || "[]?".contains(c)) {
            break;
        }
    }
    keys
}

fn overlap(ignored: &[String], keys: &[&str]) -> bool {
    ignored.iter().zip(keys).all(|(ignored, key)| ignored == key)
}

fn is_index(key: &str) -> bool {
    ["*", "-"].contains(&key) || key.parse::<usize>().is_ok()
}
