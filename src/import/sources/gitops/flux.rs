//! The kustomization that Flux builds for a Kustomization. Source: fluxcd/pkg, `kustomize/kustomize_generator.go`.

use std::path::{Path, PathBuf};

use super::plan::{NAMESPACE_MARKERS, Part, Plan, Scan, check_fields};
use super::refusal::Refusal;
use super::repository::{Repository, relative};
use super::source::Located;
use crate::base::Collect;
use crate::import::sources::disk::read_text;
use crate::import::sources::flux_build::{Extended, REPLACING_FIELDS, Settings, mapping};
use crate::import::sources::gitops_resource::Resource;
use crate::import::sources::kustomize::{BuildInputs, KUSTOMIZATION_FILE_NAMES};
use crate::import::sources::values;
use crate::import::sources::walk::MAX_LEVELS;
use crate::import::syntax::pattern::GlobPattern;
use crate::import::syntax::tree::{YamlNode, YamlRef, YamlValue};

const KUSTOMIZATION_FIELDS: &str = "path sourceRef targetNamespace interval retryInterval timeout prune wait force \
    dependsOn healthChecks healthCheckExprs serviceAccountName deletionPolicy decryption validation postBuild \
    components ignoreMissingComponents images patches commonMetadata namePrefix nameSuffix buildMetadata ignore";
/// The lists that Flux adds to those of the directory's kustomization.
const ADDED_FIELDS: [&str; 3] = ["components", "images", "patches"];
/// The labels and annotations that say whether Flux applies an object.
const POLICY_MARKERS: [&str; 2] = ["fluxcd.io/ssa", "fluxcd.io/reconcile"];

pub(super) fn plan(kustomization: &Resource, located: Located, exclude: &[GlobPattern]) -> Result<Plan, Refusal> {
    let Located { directory, repository } = located;
    let root = kustomization.node.root();
    check_fields(root, "spec", KUSTOMIZATION_FIELDS)?;
    check_fields(root, "spec.postBuild", "substitute substituteFrom substituteStrategy")?;
    let common = root.entries_at("spec.commonMetadata").flat_map(|(_, entries)| entries.map_entries());
    let matters = |key: &&str| NAMESPACE_MARKERS.iter().chain(&POLICY_MARKERS).any(|word| key.contains(word));
    if let Some(key) = common.map(|(key, _)| key).find(matters) {
        return Err(format!("it does not apply `{key}` of `commonMetadata`").into());
    }
    let mut plan = Plan::default();
    plan.scan(&directory, Scan::Flux, &repository, MAX_LEVELS)?;
    let mut plan = plan.unless_empty()?;
    plan.parts.retain(|part| !part.is_excluded(exclude));
    let spec = root.field("spec").unwrap_or(root);
    let is_changed = REPLACING_FIELDS.iter().any(|(field, _)| spec.text_at(field).is_some())
        || ADDED_FIELDS.iter().any(|field| spec.items_at(field).next().is_some());
    if !plan.parts.is_empty() && (is_changed || own_file(&directory).is_none()) {
        plan.parts = vec![Part::Extended(Box::new(extend(spec, &directory, &plan.parts, &repository)?))];
    }
    plan.directories.push(directory);
    Ok(plan)
}

fn own_file(directory: &Path) -> Option<PathBuf> {
    KUSTOMIZATION_FILE_NAMES.iter().map(|name| directory.join(name)).find(|file| file.is_file())
}

/// The kustomization that Flux builds in `directory`, which has `parts`.
fn extend(spec: YamlRef<'_>, directory: &Path, parts: &[Part], repository: &Repository) -> Result<Extended, Refusal> {
    let own = own_file(directory);
    let mut listed = parts.iter().filter_map(Part::path).map(Path::to_owned).collect_vec();
    let kustomization = match &own {
        Some(file) => read_text(file).and_then(|text| values::parse(&text)),
        None => list_as_resources(&listed, directory),
    };
    let unreadable = || format!("it cannot add to the kustomization of `{}`", relative(directory).display());
    let kustomization = kustomization.ok_or_else(unreadable)?;
    let mut components = Vec::new();
    for name in spec.items_at("components").filter_map(YamlRef::text) {
        if directory.join(name).exists() || !spec.is_true_at("ignoreMissingComponents") {
            listed.push(repository.resolve(&directory.join(name))?);
            components.push(YamlNode::string(name, 1));
        }
    }
    let settings = Settings { spec: spec.node.clone(), components };
    let mut inputs = BuildInputs::default();
    listed.iter().for_each(|path| inputs.add(path));
    if !inputs.is_within(&repository.root) {
        return Err("its `components` need files that are not in this repository".into());
    }
    listed.retain(|path| path != directory);
    let file = own.unwrap_or_else(|| directory.join(KUSTOMIZATION_FILE_NAMES[0]));
    Ok(Extended {
        directory: directory.to_owned(),
        file,
        text: settings.added_to(kustomization),
        settings,
        listed,
        inputs,
    })
}

/// A link to a file is listed by its target, which can be outside `directory`.
fn list_as_resources(paths: &[PathBuf], directory: &Path) -> Option<YamlNode> {
    let mut resources = Vec::new();
    for path in paths {
        let (levels, shared) = directory.ancestors().enumerate().find(|(_, it)| path.starts_with(it))?;
        let name = "../".repeat(levels) + path.strip_prefix(shared).ok()?.to_str()?;
        resources.push(YamlNode::string(&name, 1));
    }
    Some(mapping("resources", YamlNode { line: 1, value: YamlValue::List(resources) }))
}
