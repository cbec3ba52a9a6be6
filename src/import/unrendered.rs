//! What people take for manifests and what is none yet: each with the command that makes manifests of it.

use super::node::{Node, Value};

/// What a text is that has no object in it, and what to run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Unrendered {
    pub(super) what: String,
    pub(super) help: String,
}

impl Unrendered {
    fn new(what: &str, help: impl Into<String>) -> Unrendered {
        Unrendered { what: what.to_owned(), help: help.into() }
    }

    /// A file of a Helm chart.
    pub(super) fn template() -> Unrendered {
        let help = "render the chart first: `helm template CHART | rollproof import -`";
        Unrendered::new("the file is an unrendered template (it contains `{{ }}`)", help)
    }

    /// The folder of a Helm chart.
    pub(super) fn chart(folder: &str) -> Unrendered {
        Unrendered::new(
            "the directory is an unrendered Helm chart",
            format!("render the chart first: `helm template {folder} | rollproof import -`"),
        )
    }

    /// A folder whose kustomization does more than to list its files.
    pub(super) fn kustomization(folder: &str) -> Unrendered {
        let what = "rollproof does not apply the patches, bases or generators of this kustomization";
        Unrendered::new(
            what,
            format!("build the kustomization first: `kubectl kustomize {folder} | rollproof import -`"),
        )
    }
}

/// Whether values stand in double braces outside of quotes and comments, as Go's templates have them.
pub(super) fn is_template(text: &str) -> bool {
    text.lines().any(|line| {
        let code = line.trim_start();
        !code.starts_with('#') && code.find("{{").is_some_and(|at| !code[..at].contains(['"', '\'']))
    })
}

/// A table that `kubectl get` prints for people.
pub(super) fn is_table(text: &str) -> bool {
    let first = text.lines().find(|line| !line.trim().is_empty()).unwrap_or_default();
    let mut columns = first.split_whitespace();
    matches!(columns.next(), Some("NAME" | "NAMESPACE")) && columns.all(|column| !column.contains(char::is_lowercase))
}

/// What a document is that stands for manifests which a program makes; `folder` is where it lies.
pub(super) fn recognised(document: &Node, folder: &str) -> Option<Unrendered> {
    let text = |key: &str| document.child(key).and_then(Node::text);
    let has = |key: &str| document.child(key).is_some();
    let api = text("apiVersion").unwrap_or_default();
    let group = api.rsplit_once('/').map_or("", |(group, _)| group);
    match (group, text("kind")) {
        ("kustomize.config.k8s.io", _) => kustomization(document, folder),
        ("helm.toolkit.fluxcd.io", Some("HelmRelease")) => {
            let help = "render the chart with `helm template`, or export the objects from the live cluster";
            Some(Unrendered::new("rollproof cannot read the objects that this Flux HelmRelease deploys", help))
        }
        ("kustomize.toolkit.fluxcd.io", Some("Kustomization")) => {
            let help = "run `kubectl kustomize` on the directory that it references, or export the objects from the \
                 live cluster";
            Some(Unrendered::new("rollproof cannot read the objects that this Flux Kustomization deploys", help))
        }
        ("argoproj.io", Some("Application" | "ApplicationSet")) => {
            let help = "render the objects with `argocd app manifests NAME`, or export them from the live cluster";
            Some(Unrendered::new("rollproof cannot read the objects that this Argo CD Application deploys", help))
        }
        (_, Some(_)) => None,
        (_, None) if has("services") => Some(Unrendered::new(
            "this is a Docker Compose file, not a Kubernetes manifest",
            "convert the file to Kubernetes manifests first: `kompose convert`",
        )),
        (_, None) if has("resources") || has("patchesStrategicMerge") || has("patches") => {
            kustomization(document, folder)
        }
        (_, None) => None,
    }
}

/// A kustomization that only lists files beside it changes nothing: they are read as they are.
fn kustomization(document: &Node, folder: &str) -> Option<Unrendered> {
    let Value::Map(entries) = &document.value else { return None };
    let plain = |(key, value): &(Box<str>, Node)| match &**key {
        "apiVersion" | "kind" | "metadata" => true,
        "resources" => {
            let Value::List(files) = &value.value else { return true };
            files
                .iter()
                .filter_map(Node::text)
                .all(|file| !file.starts_with("..") && (file.ends_with(".yaml") || file.ends_with(".yml")))
        }
        _ => false,
    };
    (!entries.iter().all(plain)).then(|| Unrendered::kustomization(folder))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn braces_in_quotes_and_comments_are_no_template() {
        assert!(is_template("replicas: {{ .Values.replicas }}\n"));
        assert!(is_template("{{- if .Values.enabled }}\n"));
        assert!(!is_template("# {{ x }}\nname: '{{ ds.meta_data.local_hostname }}'\n"));
    }

    #[test]
    fn a_kustomization_that_lists_files_needs_no_build_and_one_that_patches_does() {
        let found = |text: &str| {
            let node = crate::import::yaml::documents(text, 1, &mut Vec::new()).expect("it is YAML").remove(0);
            recognised(&node, "shop").map(|found| found.help)
        };
        assert_eq!(
            found("kind: Kustomization\napiVersion: kustomize.config.k8s.io/v1beta1\nresources: [web.yaml]"),
            None
        );
        let help = found("resources: [../base]\npatches: [{path: x.yaml}]").expect("it patches");
        assert!(help.contains("kubectl kustomize shop"), "{help}");
    }

    #[test]
    fn a_table_for_people_is_recognised() {
        assert!(is_table("NAMESPACE  NAME  READY  UP-TO-DATE\ndefault  web  3/3  3\n"));
        assert!(!is_table("NAME: web\n") && !is_table("name ready\n"));
    }
}
