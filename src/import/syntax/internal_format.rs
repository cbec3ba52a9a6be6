//! Converts dumps from old kubectl versions, which printed Kubernetes' internal Go types, to the versioned API format.
//! In those dumps field names are capitalized and the `metadata` fields are inlined into the object.

use super::tree::{YamlNode, YamlValue};
use crate::base::Collect;

/// Whether a document is an object or list in Kubernetes' internal format, with capitalized field names.
pub(crate) fn is_k8s_go_struct_dump(document: &YamlNode) -> bool {
    document.child("Items").is_some() || (document.child("Spec").is_some() && document.child("kind").is_none())
}

/// Converts a tree from Kubernetes' internal format to the versioned API format.
pub(crate) fn to_versioned(node: YamlNode) -> YamlNode {
    let value = match node.value {
        YamlValue::Scalar { text, quoted } => YamlValue::Scalar { text, quoted },
        YamlValue::List(items) => YamlValue::List(items.into_iter().map(to_versioned).collect_vec()),
        YamlValue::Map(entries) => {
            let is_object = entries.iter().any(|(key, _)| &**key == "Spec");
            let (data, own): (Vec<_>, Vec<_>) =
                entries.into_iter().partition(|(key, _)| is_object && OBJECT_META_FIELD_NAMES.contains(&&**key));
            let one = |(key, node): (Box<str>, YamlNode)| {
                // Leave a map of labels unchanged, because its keys are user-defined and not Go field names.
                let is_label_map = LABEL_MAP_FIELD_NAMES.contains(&&*key) && node.child("matchLabels").is_none();
                (json_field_name(&key), if is_label_map { node } else { to_versioned(node) })
            };
            let mut all = own.into_iter().map(one).collect_vec();
            if is_object {
                all.insert(0, ("metadata".into(), YamlNode { line: node.line, value: YamlValue::Map(data) }));
            }
            copy_host_network(&mut all);
            YamlValue::Map(all)
        }
    };
    YamlNode { line: node.line, value }
}

/// The `metadata` fields, which `encoding/json` inlines into the object because `ObjectMeta` is an embedded struct.
const OBJECT_META_FIELD_NAMES: [&str; 13] = [
    "name",
    "generateName",
    "namespace",
    "uid",
    "resourceVersion",
    "generation",
    "labels",
    "annotations",
    "selfLink",
    "ownerReferences",
    "finalizers",
    "creationTimestamp",
    "deletionTimestamp",
];

const LABEL_MAP_FIELD_NAMES: [&str; 3] = ["matchLabels", "NodeSelector", "Selector"];

/// Converts a Go field name to its JSON name. Keys with punctuation are user-defined and stay unchanged.
fn json_field_name(key: &str) -> Box<str> {
    match key {
        "HTTPGet" => "httpGet".into(),
        "TCPSocket" => "tcpSocket".into(),
        "DNSPolicy" => "dnsPolicy".into(),
        "DNSConfig" => "dnsConfig".into(),
        "NFS" | "RBD" | "FC" | "TTY" | "ISCSI" | "UID" => key.to_lowercase().into(),
        _ if key.contains(['.', '/', '-', '_']) => key.into(),
        _ => key.chars().enumerate().map(|(at, c)| if at == 0 { c.to_ascii_lowercase() } else { c }).collect(),
    }
}

/// Copies `hostNetwork` to the pod spec. The internal Pod type keeps it in `securityContext`.
fn copy_host_network(entries: &mut Vec<(Box<str>, YamlNode)>) {
    let context = entries.iter().find(|(key, _)| &**key == "securityContext").map(|(_, node)| node);
    if let Some(network) = context.and_then(|node| node.child("hostNetwork")).cloned() {
        entries.push(("hostNetwork".into(), network));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::import::syntax::yaml::parse_documents;

    #[test]
    fn internal_format_is_converted_to_the_versioned_api_format() {
        let text = r#"{"Items": [{"name": "a", "labels": {"App": "x"}, "Spec": {"Replicas": 3,
            "Template": {"labels": {"k8s-app": "x"}, "Spec": {"SecurityContext": {"HostNetwork": true}}}}}]}"#;
        let inner = parse_documents(text, 1, &mut Vec::new()).expect("the text is JSON").remove(0);
        assert!(is_k8s_go_struct_dump(&inner));
        let node = to_versioned(inner);
        let Some(YamlValue::List(items)) = node.child("items").map(|items| &items.value) else { panic!("{node:?}") };
        let at = |path: &str| path.split('/').try_fold(&items[0], YamlNode::child).and_then(YamlNode::text);
        assert_eq!(at("metadata/name"), Some("a"));
        assert_eq!(at("metadata/labels/App"), Some("x"));
        assert_eq!(at("spec/template/metadata/labels/k8s-app"), Some("x"));
        assert_eq!(at("spec/template/spec/hostNetwork"), Some("true"));
    }
}
