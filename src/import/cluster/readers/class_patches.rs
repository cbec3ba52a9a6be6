//! The patches of a ClusterClass. Those of the machine type are applied, and any other that may change what is
//! simulated is reported. Source: cluster-api `topology/cluster/patches/inline/json_patch_generator.go`.

use super::cluster_class::Class;
use crate::base::Collect;
use crate::import::objects::Object;
use crate::import::syntax::tree::YamlRef;

/// Where the infrastructure providers keep the machine type.
pub(super) const INSTANCE_TYPE_PATHS: [&str; 6] = [
    "spec.template.spec.instanceType",
    "spec.template.spec.vmSize",
    "spec.template.spec.flavor",
    "spec.awsLaunchTemplate.instanceType",
    "spec.template.vmSize",
    "spec.instanceType",
];
/// Parts of the lower-case names of the simulated fields and flags that a patch can set. An estimate.
const SIMULATED_WORDS: [&str; 14] = [
    "draintimeout",
    "election-timeout",
    "exclude-node-draining",
    "heartbeat-interval",
    "leader-elect",
    "max-pods",
    "maxpods",
    "node-labels",
    "node-monitor",
    "nodelabels",
    "rollout",
    "shutdown-",
    "taints",
    "toleration-seconds",
];

/// A patch that may change what is simulated, and is not applied.
#[derive(Clone, Copy)]
pub(in crate::import::cluster) struct Unapplied<'a> {
    pub(in crate::import::cluster) patch: &'a str,
    pub(in crate::import::cluster) cause: Cause<'a>,
}

#[derive(Clone, Copy)]
pub(in crate::import::cluster) enum Cause<'a> {
    /// It sets the field with this JSON pointer.
    Field(&'a str),
    /// It uses this variable.
    Variable(&'a str),
    /// A condition or a Go template decides the machine type.
    MachineType,
    /// A runtime extension computes it.
    Extension,
}

/// A template of a class, as one part of a cluster uses it.
#[derive(Clone, Copy)]
pub(in crate::import::cluster) struct Target<'a> {
    pub(in crate::import::cluster) class: Class<'a>,
    pub(in crate::import::cluster) template: Object<'a>,
    /// The entry of the topology's `machineDeployments`. `None` for the control plane.
    pub(in crate::import::cluster) group: Option<YamlRef<'a>>,
}

/// An operation of a JSON patch that selects the target and is not known to be disabled.
struct Operation<'a> {
    patch: &'a str,
    yaml: YamlRef<'a>,
    /// Whether it is known to be enabled.
    is_certain: bool,
}

impl<'a> Operation<'a> {
    fn pointer(&self) -> &'a str {
        self.yaml.text_at("path").unwrap_or_default()
    }

    /// The path of the variable that is its whole value.
    fn variable(&self) -> Option<&'a str> {
        let printed =
            || variable_path(self.yaml.text_at("valueFrom.template")?.trim().strip_prefix("{{")?.strip_suffix("}}")?);
        self.yaml.text_at("valueFrom.variable").or_else(printed)
    }

    const fn unapplied(&self, cause: Cause<'a>) -> Unapplied<'a> {
        Unapplied { patch: self.patch, cause }
    }
}

impl<'a> Class<'a> {
    pub(in crate::import::cluster) fn external_patch(self) -> Option<Unapplied<'a>> {
        let patch = self.object.yaml.items_at("spec.patches").find(|it| it.field("external").is_some())?;
        Some(Unapplied { patch: patch.text_at("name").unwrap_or_default(), cause: Cause::Extension })
    }
}

impl<'a> Target<'a> {
    /// The machine type after the patches, if the template has one.
    pub(super) fn machine_type(self) -> Result<Option<YamlRef<'a>>, Unapplied<'a>> {
        let operations = self.operations();
        let values = INSTANCE_TYPE_PATHS.map(|path| self.patched(path, &operations));
        values.into_iter().find_map(Result::transpose).transpose()
    }

    pub(in crate::import::cluster) fn unapplied_patch(self) -> Option<Unapplied<'a>> {
        let other = self.operations().iter().find_map(|it| Some(it.unapplied(self.simulated_effect(it)?)));
        let is_machine = self.template.kind_name.contains("Machine");
        other.or_else(|| self.machine_type().err().filter(|_| is_machine))
    }

    fn operations(self) -> Vec<Operation<'a>> {
        let mut operations = Vec::new();
        for patch in self.class.object.yaml.items_at("spec.patches") {
            let is_enabled = patch.text_at("enabledIf").map_or(Some(true), |condition| self.evaluate(condition));
            if is_enabled == Some(false) {
                continue;
            }
            let name = patch.text_at("name").unwrap_or_default();
            for definition in patch.items_at("definitions").filter(|it| self.is_selected(*it)) {
                // The cluster may serve the template in another version than its manifest has.
                let version = definition.text_at("selector.apiVersion");
                let is_certain = is_enabled.is_some() && version.is_none_or(|it| it == self.template.api_version);
                let listed = definition.items_at("jsonPatches");
                operations.extend(listed.map(|yaml| Operation { patch: name, yaml, is_certain }));
            }
        }
        operations
    }

    fn is_selected(self, definition: YamlRef<'_>) -> bool {
        if definition.text_at("selector.kind") != Some(self.template.kind_name) {
            return false;
        }
        let Some(group) = self.group else { return definition.is_true_at("selector.matchResources.controlPlane") };
        let class = group.text_at("class").unwrap_or_default();
        let patterns = definition.items_at("selector.matchResources.machineDeploymentClass.names");
        patterns.filter_map(YamlRef::text).any(|pattern| {
            pattern == class
                || pattern.strip_prefix('*').is_some_and(|end| class.ends_with(end))
                || pattern.strip_suffix('*').is_some_and(|start| class.starts_with(start))
        })
    }

    /// Evaluates `{{ .NAME }}` and `{{ if .NAME }}true{{ end }}`. `None` for any other Go template.
    fn evaluate(self, condition: &str) -> Option<bool> {
        let (action, rest) = condition.trim().strip_prefix("{{")?.split_once("}}")?;
        let action = action.trim_matches(['-', ' ']);
        let rest = rest.replace([' ', '-', '\n'], "");
        let tested = action.strip_prefix("if ");
        let path = variable_path(tested.unwrap_or(action)).filter(|path| !path.starts_with("builtin"))?;
        let value = self.variable(path);
        // `clusterctl generate` has not yet replaced the variable.
        if value.and_then(YamlRef::text).is_some_and(|text| text.contains("${")) {
            return None;
        }
        match (tested, rest.as_str()) {
            (None, "") => Some(value.and_then(YamlRef::as_bool) == Some(true)),
            (Some(_), "true{{end}}" | "true{{else}}false{{end}}") => Some(value.is_some_and(is_truthy)),
            (None | Some(_), _) => None,
        }
    }

    /// The value at the dotted `path` of the template, after the operations on it and on its parents.
    fn patched(self, path: &str, operations: &[Operation<'a>]) -> Result<Option<YamlRef<'a>>, Unapplied<'a>> {
        let mut value = Ok(self.template.yaml.get(path));
        for operation in operations {
            let changed = operation.pointer().trim_start_matches('/').replace('/', ".");
            let Some(below) = path.strip_prefix(&changed).filter(|it| it.is_empty() || it.starts_with('.')) else {
                continue;
            };
            value = match (operation.yaml.field("value"), operation.variable()) {
                _ if !operation.is_certain => Err(operation.unapplied(Cause::MachineType)),
                _ if operation.yaml.text_at("op") == Some("remove") => Ok(None),
                (Some(given), _) => Ok(below.strip_prefix('.').map_or(Some(given), |below| given.get(below))),
                (None, Some(name)) if self.variable(name).is_none() => Err(operation.unapplied(Cause::Variable(name))),
                (None, Some(name)) => Ok(self.variable(&format!("{name}{below}"))),
                (None, None) => Err(operation.unapplied(Cause::MachineType)),
            };
        }
        value
    }

    /// Why the operation may change a simulated field other than the machine type, if it may.
    fn simulated_effect(self, operation: &Operation<'a>) -> Option<Cause<'a>> {
        let source = operation.yaml.text_at("valueFrom.variable").or(operation.yaml.text_at("valueFrom.template"));
        let mut used = self.variable_names().filter(|name| source.is_some_and(|source| has_word(source, name)));
        let is_simulated = |name: &&str| is_simulated(name) || self.values_of(name).any(mentions_simulated);
        if let Some(name) = used.find(is_simulated) {
            return Some(Cause::Variable(name));
        }
        let matters = mentions_simulated(operation.yaml) || self.overwrites_simulated(operation);
        matters.then_some(Cause::Field(operation.pointer()))
    }

    /// Whether the operation replaces or removes a simulated field of the template, or the value of such a flag.
    fn overwrites_simulated(self, operation: &Operation<'a>) -> bool {
        let mut value = self.template.yaml;
        for step in operation.pointer().split('/').skip(1) {
            let item = step.parse().ok().and_then(|index: usize| value.list_items().nth(index));
            if step == "value" && value.text_at("name").is_some_and(is_simulated) {
                return true;
            }
            let Some(inner) = item.or_else(|| value.field(&step.replace("~1", "/"))) else { return false };
            value = inner;
        }
        let inserts = operation.yaml.text_at("op") == Some("add") && operation.pointer().ends_with(char::is_numeric);
        !inserts && mentions_simulated(value)
    }

    /// The variables that the topology sets or the class declares.
    fn variable_names(self) -> impl Iterator<Item = &'a str> {
        let all = self.stated().chain(self.class.object.yaml.items_at("spec.variables"));
        all.filter_map(|it| it.text_at("name"))
    }

    /// The entries that set variables, with the first of a name in force.
    fn stated(self) -> impl Iterator<Item = YamlRef<'a>> {
        let own = self.group.or(self.class.topology.field("controlPlane"));
        let overrides = own.into_iter().flat_map(|it| it.items_at("variables.overrides"));
        overrides.chain(self.class.topology.items_at("variables"))
    }

    fn schema(self, name: &str) -> Option<YamlRef<'a>> {
        let mut declared = self.class.object.yaml.items_at("spec.variables");
        declared.find(|it| it.text_at("name") == Some(name))?.get("schema.openAPIV3Schema")
    }

    /// A variable's value, and those of its properties, which may have their own defaults.
    fn values_of(self, name: &str) -> impl Iterator<Item = YamlRef<'a>> {
        let properties = self.schema(name).into_iter().flat_map(|it| it.entries_at("properties"));
        let paths = properties.map(|(key, _)| format!("{name}.{key}")).chain([name.to_owned()]).collect_vec();
        paths.into_iter().filter_map(move |path| self.variable(&path))
    }

    /// The stated or default value of a variable. `path` may lead into an object.
    fn variable(self, path: &str) -> Option<YamlRef<'a>> {
        let mut keys = path.split('.');
        let name = keys.next()?;
        let mut schema = self.schema(name);
        let stated = self.stated().find(|it| it.text_at("name") == Some(name)).and_then(|it| it.field("value"));
        let mut value = stated.or_else(|| schema?.field("default"))?;
        for key in keys {
            schema = schema.and_then(|it| it.field("properties")?.field(key));
            value = value.field(key).or_else(|| schema?.field("default"))?;
        }
        Some(value)
    }
}

/// The path in a Go template's `.NAME` or `.NAME.FIELD`.
fn variable_path(action: &str) -> Option<&str> {
    let path = action.trim_matches(['-', ' ']).strip_prefix('.')?;
    (!path.is_empty() && path.chars().all(|c| c.is_alphanumeric() || c == '_' || c == '.')).then_some(path)
}

/// Whether Go's `if` takes the value for true. Source: the documentation of `text/template`.
fn is_truthy(value: YamlRef<'_>) -> bool {
    match value.text() {
        Some(text) if value.is_quoted() => !text.is_empty(),
        Some(_) => value.as_bool() != Some(false) && value.as_int() != Some(0),
        None => value.list_items().next().is_some() || value.map_entries().next().is_some(),
    }
}

fn has_word(text: &str, word: &str) -> bool {
    text.split(|c: char| !c.is_alphanumeric() && c != '_' && c != '-').any(|it| it == word)
}

fn is_simulated(text: &str) -> bool {
    let text = text.to_ascii_lowercase();
    SIMULATED_WORDS.iter().any(|word| text.contains(word))
}

fn mentions_simulated(yaml: YamlRef<'_>) -> bool {
    yaml.text().is_some_and(is_simulated)
        || yaml.list_items().any(mentions_simulated)
        || yaml.map_entries().any(|(key, value)| is_simulated(key) || mentions_simulated(value))
}
