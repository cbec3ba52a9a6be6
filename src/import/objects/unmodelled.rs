//! Reads `unmodelled.toml`, which classifies the kinds and files that the import does not simulate.

use std::sync::LazyLock;

use super::Object;
use crate::base::Collect;
use crate::config::{Diagnostics, Item, Reader, Sources, parse};
use crate::import::syntax::tree::YamlRef;

pub(crate) const UNREAD_CLUSTER_FIX: &str = "add the cluster's Nodes (`kubectl get nodes -o yaml`), and choose the \
    upgrade tool with --strategy and its settings with --set; then accept this gap";

static TABLE: LazyLock<Table> = LazyLock::new(|| Table::parse(&Diagnostics::new()));

struct Table {
    modelled: Kinds,
    accepted_together: Kinds,
    runs_pods: PodKinds,
    irrelevant: Vec<Irrelevant>,
    clusters: Vec<ClusterDefinition>,
}

/// The kinds for which an operator runs pods.
#[derive(Default)]
struct PodKinds {
    kinds: Kinds,
    suffixes: Vec<String>,
    except: Kinds,
}

impl PodKinds {
    fn parse(mut reader: Reader<'_>) -> PodKinds {
        let kinds = Kinds::parse(&reader.required("kinds"));
        let suffixes = reader.required("suffixes").owned_names();
        let except = Kinds::parse(&reader.required("except"));
        reader.finish();
        PodKinds { kinds, suffixes, except }
    }

    fn contains(&self, group: &str, kind: &str) -> bool {
        let has_suffix = self.suffixes.iter().any(|suffix| kind.ends_with(suffix));
        let is_likely = has_suffix || is_named_after_operator(group, kind);
        self.kinds.contains(group, kind) || is_likely && !self.except.contains(group, kind)
    }
}

/// A shorter kind begins a group's name by chance, as `Api` does in `apigateway`. An estimate.
const MIN_PREFIX_LETTERS: usize = 4;

/// Whether the kind is the product that its API group names, as with `Keycloak` in `k8s.keycloak.org`.
fn is_named_after_operator(group: &str, kind: &str) -> bool {
    let name = kind.to_ascii_lowercase();
    // A plural names the resource, and not a product.
    let is_product = |rest: &str| rest.is_empty() || name.len() >= MIN_PREFIX_LETTERS && !matches!(rest, "s" | "es");
    group.split('.').filter_map(|label| label.strip_prefix(&name)).any(is_product)
}

struct Irrelevant {
    reason: String,
    kinds: Kinds,
    /// A field's path and the value that it must have.
    when: Option<(String, String)>,
    /// If given, the only fields that the object's `spec` may have, separated by spaces.
    fields: Option<String>,
}

struct ClusterDefinition {
    what: String,
    kinds: Kinds,
    keys: Vec<String>,
    strategy: Option<String>,
}

/// Pairs of a kind, which may be `*`, and an API group.
#[derive(Default)]
struct Kinds(Vec<(String, String)>);

impl Kinds {
    fn parse(item: &Item<'_>) -> Kinds {
        let pairs = item.names().unwrap_or_default().into_iter().map(|name| name.split_once('.').unwrap_or((name, "")));
        Kinds(pairs.map(|(kind, group)| (kind.to_owned(), group.to_owned())).collect_vec())
    }

    fn contains(&self, group: &str, kind: &str) -> bool {
        self.0.iter().any(|(own_kind, own_group)| match own_kind.as_str() {
            "*" => group.strip_suffix(own_group).is_some_and(|prefix| prefix.is_empty() || prefix.ends_with('.')),
            own_kind => own_kind == kind && own_group == group,
        })
    }
}

impl Table {
    fn parse(problems: &Diagnostics) -> Table {
        let mut sources = Sources::new();
        let id = sources.add("unmodelled.toml", include_str!("unmodelled.toml"));
        let root = parse(&sources, id, problems);
        let mut reader = Reader::new(&root, problems);
        let irrelevant = |mut reader: Reader<'_>| {
            let when = reader.optional("when").string().and_then(|text| text.split_once('='));
            let entry = Irrelevant {
                reason: reader.required("reason").string().unwrap_or_default().to_owned(),
                kinds: Kinds::parse(&reader.required("kinds")),
                when: when.map(|(path, value)| (path.to_owned(), value.to_owned())),
                fields: reader.optional("fields").string().map(str::to_owned),
            };
            reader.finish();
            entry
        };
        let cluster = |mut reader: Reader<'_>| {
            let entry = ClusterDefinition {
                what: reader.required("what").string().unwrap_or_default().to_owned(),
                kinds: Kinds::parse(&reader.optional("kinds")),
                keys: reader.optional("keys").owned_names(),
                strategy: reader.optional("strategy").string().map(str::to_owned),
            };
            reader.finish();
            entry
        };
        let table = Table {
            modelled: Kinds::parse(&reader.required("modelled")),
            accepted_together: Kinds::parse(&reader.required("accepted_together")),
            runs_pods: reader.required("runs_pods").table().map(PodKinds::parse).unwrap_or_default(),
            irrelevant: reader.required("irrelevant").tables().into_iter().map(irrelevant).collect_vec(),
            clusters: reader.required("cluster").tables().into_iter().map(cluster).collect_vec(),
        };
        reader.finish();
        table
    }
}

/// Whether no object of this kind can affect an upgrade.
pub(crate) fn is_irrelevant_kind(group: &str, kind: &str) -> bool {
    TABLE
        .irrelevant
        .iter()
        .any(|entry| entry.when.is_none() && entry.fields.is_none() && entry.kinds.contains(group, kind))
}

/// Whether one id accepts the gaps of all objects of its kind.
pub(crate) fn is_accepted_together(object: &Object<'_>) -> bool {
    TABLE.accepted_together.contains(object.api_group(), object.kind_name)
}

/// Why the object cannot affect an upgrade, if that is known.
pub(crate) fn irrelevance(object: &Object<'_>) -> Option<&'static str> {
    let applies = |entry: &&Irrelevant| {
        entry.kinds.contains(object.api_group(), object.kind_name)
            && entry.when.as_ref().is_none_or(|(path, value)| object.yaml.text_at(path) == Some(value))
            && entry.fields.as_ref().is_none_or(|fields| has_only(object, fields))
    };
    TABLE.irrelevant.iter().find(applies).map(|entry| entry.reason.as_str())
}

fn has_only(object: &Object<'_>, fields: &str) -> bool {
    object.yaml.entries_at("spec").all(|(key, _)| fields.split(' ').any(|field| field == key))
}

/// Whether the object configures a controller that is simulated.
pub(crate) fn is_modelled_config(object: &Object<'_>) -> bool {
    TABLE.modelled.contains(object.api_group(), object.kind_name)
}

/// Whether the object's kind suggests that an operator runs pods for it.
pub(crate) fn may_run_pods(object: &Object<'_>) -> bool {
    TABLE.runs_pods.contains(object.api_group(), object.kind_name)
}

/// Whether the object can only affect workloads, and neither the upgrade procedure nor the control plane.
pub(crate) fn concerns_only_workloads(object: &Object<'_>) -> bool {
    /// Parts of the kinds and API groups of tools that manage nodes.
    const NODE_TOOLS: [&str; 9] = [
        "cluster.x-k8s.io",
        "controlplane",
        "eks.amazonaws.com",
        "karpenter",
        "kops",
        "machine",
        "node",
        "reboot",
        "upgrade",
    ];
    let kind = object.qualified_kind().to_lowercase();
    let may_manage_nodes = NODE_TOOLS.iter().any(|part| kind.contains(part));
    !object.kind.describes_cluster() && !may_manage_nodes && cluster_of_object(object).is_none()
}

/// What the object defines, if it is a cluster definition that the import cannot read.
pub(crate) fn cluster_of_object(object: &Object<'_>) -> Option<&'static str> {
    cluster_entry(object).map(|entry| entry.what.as_str())
}

/// The strategy of the tool whose cluster definition the object is, if the import cannot read that.
pub(crate) fn strategy_of_object(object: &Object<'_>) -> Option<&'static str> {
    cluster_entry(object)?.strategy.as_deref()
}

fn cluster_entry(object: &Object<'_>) -> Option<&'static ClusterDefinition> {
    TABLE.clusters.iter().find(|entry| entry.kinds.contains(object.api_group(), object.kind_name))
}

/// Like [`cluster_of_object`], for a document without a kind.
pub(crate) fn cluster_of_document(document: YamlRef<'_>) -> Option<&'static str> {
    let has_keys = |keys: &[String]| !keys.is_empty() && keys.iter().all(|key| document.field(key).is_some());
    TABLE.clusters.iter().find(|entry| has_keys(&entry.keys)).map(|entry| entry.what.as_str())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_table_is_valid_and_a_wildcard_covers_only_a_group_and_its_subgroups() {
        let problems = Diagnostics::new();
        Table::parse(&problems);
        assert!(problems.is_empty(), "{:?}", problems.sorted());
        assert!(is_irrelevant_kind("acme.cert-manager.io", "Order") && is_irrelevant_kind("", "Secret"));
        assert!(!is_irrelevant_kind("my-cert-manager.io", "Order") && !is_irrelevant_kind("example.com", "Secret"));
    }
}
