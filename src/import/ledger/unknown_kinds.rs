//! Decides whether an object of a kind that rollproof does not know could change the outcome of an upgrade.

use crate::base::{VecMap, VecSet};
use crate::config::selector::Selector;
use crate::import::apps::App;
use crate::import::apps::custom_resources::is_scaled_to_zero;
use crate::import::cluster::procedure::reader::UNREAD_PROCEDURE_FIX;
use crate::import::objects::kinds::Kind;
use crate::import::objects::{Definition, Object, has_live_pods, unmodelled};
use crate::import::output::gaps::{UnsimulatedInput, UnsimulatedInputKind};
use crate::import::profiles::ProductProfiles;
use crate::import::syntax::tree::YamlRef;

// The lists of fields are estimates, from the conventions of the Kubernetes API and of common operators.

/// Fields that only a resource with pods or volumes has.
const POD_FIELDS: [&str; 24] = [
    "affinity",
    "containers",
    "evictionStrategy",
    "image",
    "imagePullPolicy",
    "persistence",
    "persistentVolumeClaim",
    "podAnnotations",
    "podDisruptionBudget",
    "podLabels",
    "podSecurityContext",
    "podSpec",
    "podTemplate",
    "replicas",
    "replicasCount",
    "serviceType",
    "shardsCount",
    "storageClass",
    "storageClassName",
    "storageSize",
    "tolerations",
    "volumeClaimTemplate",
    "volumeClaimTemplates",
    "volumes",
];
/// Top-level fields of a `spec` that defines a cluster.
const CLUSTER_FIELDS: [&str; 6] =
    ["controlPlane", "kubernetesVersion", "machinePools", "nodeGroups", "nodePools", "workerPools"];
/// Parts of the lower-case names of the fields that configure the upgrade of a cluster.
const UPGRADE_FIELD_WORDS: [&str; 5] = ["concurren", "maxsurge", "maxunavailable", "update", "upgrade"];
/// A value is taken for the name of an object if the name of its field, in lower case, contains one of these words.
const REFERENCE_WORDS: [&str; 12] = [
    "backend",
    "daemonset",
    "deployment",
    "destination",
    "host",
    "node",
    "ref",
    "service",
    "statefulset",
    "target",
    "upstream",
    "workload",
];
/// Words in the names of fields that refer to other kinds, whose objects often have the name of their workload.
const OTHER_REFERENCE_WORDS: [&str; 6] = ["account", "configmap", "issuer", "namespace", "role", "secret"];

fn has_cluster_field(spec: YamlRef<'_>) -> bool {
    CLUSTER_FIELDS.iter().any(|field| spec.field(field).is_some())
}

/// Whether the kind is named after an upgrade of nodes, as `TalosUpgrade` is.
fn is_upgrade_kind(object: &Object<'_>) -> bool {
    let kind = object.kind_name;
    kind.ends_with("Upgrade") || kind.starts_with("UpgradeConfig") || kind.ends_with("UpgradePlan")
}

fn has_upgrade_field(yaml: YamlRef<'_>) -> bool {
    let is_setting = |key: &str| UPGRADE_FIELD_WORDS.iter().any(|word| key.to_ascii_lowercase().contains(word));
    yaml.map_entries().any(|(key, value)| is_setting(key) || has_upgrade_field(value))
        || yaml.list_items().any(has_upgrade_field)
}

/// The parts of the input that an unknown object could concern.
pub(in crate::import) struct Context<'c, 'a> {
    profiles: &'c ProductProfiles,
    /// Services, workloads and Nodes by name.
    by_name: VecMap<&'a str, Vec<Object<'a>>>,
    by_namespace: VecMap<&'a str, Vec<&'c App<'a>>>,
    /// The namespace and the selector values of each PodDisruptionBudget that selects no pods.
    protected_names: VecSet<(&'a str, &'a str)>,
    is_dump: bool,
}

impl<'c, 'a> Context<'c, 'a> {
    pub(in crate::import) fn new(
        objects: &[Object<'a>],
        apps: &'c [App<'a>],
        idle: &VecMap<Definition, &str>,
        profiles: &'c ProductProfiles,
    ) -> Self {
        let (by_name, by_namespace, protected_names) = Default::default();
        let mut context = Context { profiles, by_name, by_namespace, protected_names, is_dump: has_live_pods(objects) };
        let named = objects.iter().filter(|object| matches!(object.kind, Kind::Service | Kind::Node));
        for object in named.chain(apps.iter().map(|app| &app.object)) {
            context.by_name.entry(object.name).or_default().push(*object);
        }
        apps.iter().for_each(|app| context.by_namespace.entry(app.object.namespace).or_default().push(app));
        for pdb in objects.iter().filter(|object| object.kind == Kind::Pdb && idle.contains_key(&object.definition())) {
            let values = pdb.yaml.entries_at("spec.selector.matchLabels").filter_map(|(_, value)| value.text());
            context.protected_names.extend(values.map(|value| (pdb.namespace, value)));
        }
        context
    }

    /// The gap for an object of an unknown kind, unless nothing suggests that it matters.
    pub(super) fn gap(&self, object: &Object<'a>) -> Option<UnsimulatedInput> {
        let (evidence, fix) = self.evidence(object)?;
        let mut message =
            format!("{} ({}) is not simulated, and it {evidence}", object.display_name(), object.api_version);
        message.extend(unmodelled::strategy_of_object(object).map(|name| format!("; its tool is --strategy {name}")));
        let mut gap = UnsimulatedInput::for_object(UnsimulatedInputKind::UnknownKind, object, message, fix);
        gap.old_id = unmodelled::is_accepted_together(object).then(|| format!("kind:{}", object.kind_name));
        if self.may_concern_cluster(object) {
            gap.objects = 0;
        }
        Some(gap)
    }

    /// Whether the object defines a cluster or names one of its Nodes.
    fn may_concern_cluster(&self, object: &Object<'a>) -> bool {
        let spec = object.yaml.field("spec").unwrap_or(object.yaml);
        has_cluster_field(spec)
            || is_upgrade_kind(object)
            || self.target(spec, "", object.namespace).is_some_and(|it| it.kind == Kind::Node)
    }

    fn evidence(&self, object: &Object<'a>) -> Option<(String, &'static str)> {
        const CHECK: &str = "check what it does during a drain, and state any effect in the imported scenario";
        // A controller derived the object from its owner, which is judged instead.
        if object.is_exported_from_cluster() && object.owner_kind_and_name().is_some() {
            return None;
        }
        let spec = object.yaml.field("spec").unwrap_or(object.yaml);
        // An export of a live cluster (a dump) already has the nodes and pods that its objects define.
        let is_dumped = self.is_dump && object.is_exported_from_cluster();
        let cluster = unmodelled::cluster_of_object(object).or_else(|| has_cluster_field(spec).then_some("a cluster"));
        if let Some(what) = cluster.filter(|_| !is_dumped) {
            return Some((format!("defines {what}"), unmodelled::UNREAD_CLUSTER_FIX));
        }
        // The nodes of a dump do not show how they will be upgraded.
        if is_upgrade_kind(object) || cluster.is_some() && has_upgrade_field(spec) {
            return Some(("defines how nodes are upgraded".to_owned(), UNREAD_PROCEDURE_FIX));
        }
        if !is_dumped && let Some(evidence) = self.pod_evidence(object, spec) {
            return Some((evidence, "read the cluster with --context NAME, which includes the pods"));
        }
        if let Some(target) =
            self.target(spec, "", object.namespace).filter(|it| it.definition() != object.definition())
        {
            return Some((format!("refers to {}", target.display_name()), CHECK));
        }
        let is_modelled = unmodelled::is_modelled_config(object) || self.profiles.models_group(object.api_group());
        is_modelled.then(|| ("may change how its controller acts during a drain".to_owned(), CHECK))
    }

    /// What suggests that an operator runs pods for the object.
    fn pod_evidence(&self, object: &Object<'a>, spec: YamlRef<'a>) -> Option<String> {
        if let Some(field) = pod_field(spec) {
            return Some(format!("describes pods (`{field}`)"));
        }
        if self.protected_names.contains(&(object.namespace, object.name)) {
            return Some("has a PodDisruptionBudget".to_owned());
        }
        let may_run = unmodelled::may_run_pods(object) && !is_scaled_to_zero(spec);
        may_run.then(|| "is of a kind for which an operator usually runs pods".to_owned())
    }

    /// A Service, workload or Node that `yaml`, the value of the field `key`, names or selects.
    fn target(&self, yaml: YamlRef<'a>, key: &'a str, namespace: &'a str) -> Option<Object<'a>> {
        let field = key.to_ascii_lowercase();
        if OTHER_REFERENCE_WORDS.iter().any(|word| field.contains(word)) {
            return None;
        }
        let namespace = yaml.text_at("namespace").unwrap_or(namespace);
        let kind = yaml.text_at("kind");
        let is_reference = kind.is_some() || REFERENCE_WORDS.iter().any(|word| field.contains(word));
        let name = yaml.text().or_else(|| yaml.text_at("name")).filter(|_| is_reference);
        let named = name.and_then(|name| self.named(name, kind, namespace));
        let selected =
            || self.selected(yaml, namespace).filter(|_| field.contains("selector") && !field.contains("node"));
        let items = yaml.list_items().map(|item| (key, item));
        named
            .or_else(selected)
            .or_else(|| yaml.map_entries().chain(items).find_map(|(key, at)| self.target(at, key, namespace)))
    }

    /// The object that a name, a host name or a URL means.
    fn named(&self, text: &str, kind: Option<&str>, namespace: &str) -> Option<Object<'a>> {
        let host = text.split_once("://").map_or(text, |(_, rest)| rest).split([':', '/']).next()?;
        let mut labels = host.split('.');
        let (name, namespace) = (labels.next()?, labels.next().unwrap_or(namespace));
        let all = |name: &str| self.by_name.get(name).into_iter().flatten();
        let nodes = all(host).filter(|object| object.kind == Kind::Node);
        let mut found = nodes.chain(all(name).filter(|object| object.namespace == namespace));
        found.find(|object| kind.is_none_or(|kind| kind == object.kind_name)).copied()
    }

    fn selected(&self, yaml: YamlRef<'a>, namespace: &str) -> Option<Object<'a>> {
        let selector = Some(Selector::from_label_selector(yaml)).filter(|selector| !selector.is_empty());
        let selector = selector.unwrap_or_else(|| Selector::from_label_map(Some(yaml)));
        let mut apps = self.by_namespace.get(namespace).filter(|_| !selector.is_empty())?.iter();
        apps.find(|app| selector.fits(&app.labels)).map(|app| app.object)
    }
}

/// The name of a field below `yaml` that describes pods, their resources or their volumes.
fn pod_field(yaml: YamlRef<'_>) -> Option<&str> {
    if is_scaled_to_zero(yaml) {
        return None;
    }
    let own = yaml.map_entries().find_map(|(key, value)| {
        let has_amounts = key == "resources" && value.field("requests").or(value.field("limits")).is_some();
        let has_disk = key == "storage" && value.field("size").is_some();
        if has_amounts || has_disk || POD_FIELDS.contains(&key) { Some(key) } else { pod_field(value) }
    });
    own.or_else(|| yaml.list_items().find_map(pod_field))
}
