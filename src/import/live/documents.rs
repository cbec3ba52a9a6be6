//! Splits kubectl's Lists into one document per object. The Lists are never saved, so locations must name the object.

use std::collections::BTreeSet;

use crate::import::node::{At, Node, Value};
use crate::import::parse::parse;
use crate::import::read::{Document, Files};

/// The file name prefix of live objects in locations, as in `<cluster>/Deployment/shop/web:12`. The line number is that
/// of `kubectl get deployment web -n shop -o json`.
pub(super) const NAME: &str = "<cluster>";

/// Cluster API puts this annotation on the Nodes that it manages, and the same label on a cluster's objects.
const CLUSTER_NAME: &str = "cluster.x-k8s.io/cluster-name";
/// The Node annotation that holds the namespace of the cluster's Cluster API objects.
const CLUSTER_NAMESPACE: &str = "cluster.x-k8s.io/cluster-namespace";

/// The error when kubectl prints something other than one complete List.
#[derive(Debug)]
pub(super) struct NotAList;

/// Adds the items of the Lists to `files`.
pub(super) fn add(files: &mut Files, lists: Vec<Vec<u8>>) -> Result<(), NotAList> {
    let mut objects = Vec::new();
    for list in lists {
        objects.extend(items(list).ok_or(NotAList)?);
    }
    let own_cluster = objects.iter().find_map(|node| ClusterApiName::of_node(root(node)));
    objects.retain(|node| !describes_another_cluster(root(node), own_cluster.as_ref()));
    for mut node in objects {
        let parts = ["kind", "metadata.namespace", "metadata.name"].map(|path| root(&node).text_at(path));
        let name = std::iter::once(NAME).chain(parts.into_iter().flatten()).collect::<Vec<_>>().join("/");
        let lines_before = node.line.saturating_sub(1);
        renumber(&mut node, lines_before);
        files.documents.push(Document { file: files.names.len() as u32, node });
        files.names.push(name);
    }
    Ok(())
}

fn root(node: &Node) -> At<'_> {
    At { file: 0, node }
}

fn items(output: Vec<u8>) -> Option<Vec<Node>> {
    let parsed = parse(NAME, &String::from_utf8(output).ok()?).ok()?;
    let [list] = <[Node; 1]>::try_from(parsed.documents).ok()?;
    let Value::Map(entries) = list.value else { return None };
    let Value::List(items) = entries.into_iter().find(|(key, _)| &**key == "items")?.1.value else { return None };
    Some(items)
}

fn renumber(node: &mut Node, lines_before: u32) {
    node.line = node.line.saturating_sub(lines_before);
    match &mut node.value {
        Value::Scalar { .. } => {}
        Value::List(items) => items.iter_mut().for_each(|item| renumber(item, lines_before)),
        Value::Map(entries) => entries.iter_mut().for_each(|(_, value)| renumber(value, lines_before)),
    }
}

fn group(object: At<'_>) -> &str {
    object.text_at("apiVersion").and_then(|api| api.rsplit_once('/')).map_or("", |(group, _)| group)
}

/// Identifies a Cluster API `Cluster`.
struct ClusterApiName {
    namespace: String,
    name: String,
}

impl ClusterApiName {
    fn of_node(object: At<'_>) -> Option<ClusterApiName> {
        let annotations = object.get("metadata.annotations").filter(|_| object.text_at("kind") == Some("Node"))?;
        let text = |key| Some(annotations.key(key)?.text()?.to_owned());
        Some(ClusterApiName { namespace: text(CLUSTER_NAMESPACE)?, name: text(CLUSTER_NAME)? })
    }
}

/// Whether a Cluster API object belongs to a cluster other than `own`. A management cluster stores such definitions,
/// and its own upgrade does not touch them.
fn describes_another_cluster(object: At<'_>, own: Option<&ClusterApiName>) -> bool {
    if !group(object).ends_with("cluster.x-k8s.io") {
        return false;
    }
    let cluster = match object.text_at("kind") {
        Some("Cluster") => object.text_at("metadata.name"),
        _ => object.text_at("spec.clusterName").or_else(|| object.get("metadata.labels")?.key(CLUSTER_NAME)?.text()),
    };
    own.is_none_or(|own| {
        object.text_at("metadata.namespace") != Some(&own.namespace) || cluster.is_some_and(|name| name != own.name)
    })
}

/// The kinds that own a pod, a workload or a PodDisruptionBudget, each as `Kind.group`.
pub(super) fn workload_owners(documents: &[Document]) -> BTreeSet<String> {
    let is_owned_kind =
        |object: &At<'_>| object.text_at("kind") == Some("Pod") || matches!(group(*object), "apps" | "policy");
    let objects = documents.iter().map(|document| root(&document.node)).filter(is_owned_kind);
    let owners = objects.flat_map(|object| object.list("metadata.ownerReferences"));
    owners.filter_map(|owner| Some(format!("{}.{}", owner.text_at("kind")?, group(owner)))).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn read(items: &[Value]) -> Files {
        let mut files = Files::default();
        let list = json!({ "apiVersion": "v1", "items": items, "kind": "List" });
        add(&mut files, vec![format!("{list:#}").into_bytes()]).unwrap();
        files
    }

    fn names(files: &Files) -> Vec<&str> {
        files.documents.iter().map(|document| files.names[document.file as usize].as_str()).collect()
    }

    #[test]
    fn lines_count_from_the_start_of_each_object() {
        let pod = |name| json!({ "apiVersion": "v1", "kind": "Pod", "metadata": { "name": name, "namespace": "x" } });
        let files = read(&[pod("a"), pod("b")]);
        assert_eq!(names(&files), ["<cluster>/Pod/x/a", "<cluster>/Pod/x/b"]);
        assert_eq!(root(&files.documents[1].node).get("metadata.name").unwrap().spot().line, 5);
    }

    #[test]
    fn output_that_is_empty_or_cut_off_is_not_an_empty_cluster() {
        for output in ["", "{}", r#"{"apiVersion": "v1", "items": [{"kind": "Pod"}"#] {
            assert!(add(&mut Files::default(), vec![output.into()]).is_err(), "{output}");
        }
    }

    #[test]
    fn a_management_cluster_keeps_only_its_own_cluster_api_definition() {
        let cluster = |name| {
            let metadata = json!({ "name": name, "namespace": "fleet" });
            json!({ "apiVersion": "cluster.x-k8s.io/v1beta1", "kind": "Cluster", "metadata": metadata })
        };
        let metadata = json!({ "name": "n", "annotations": { CLUSTER_NAME: "hub", CLUSTER_NAMESPACE: "fleet" } });
        let node = json!({ "apiVersion": "v1", "kind": "Node", "metadata": metadata });
        assert!(names(&read(&[cluster("edge"), cluster("hub")])).is_empty());
        let self_managed = read(&[cluster("edge"), cluster("hub"), node]);
        assert_eq!(names(&self_managed), ["<cluster>/Cluster/fleet/hub", "<cluster>/Node/n"]);
    }
}
