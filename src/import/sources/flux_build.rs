//! Repeats what a Flux Kustomization does to its files, to check an edit of them.

use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;

use super::flux_variables::Variables;

use super::kustomize::BuildInputs;
use super::render::build_copy;
use super::values;
use crate::base::{Collect, VecMap};
use crate::import::syntax::tree::{Lists, YamlNode, YamlValue};

/// The settings that replace a field of the directory's kustomization, each with that field.
pub(super) const REPLACING_FIELDS: [(&str, &str); 3] =
    [("targetNamespace", "namespace"), ("namePrefix", "namePrefix"), ("nameSuffix", "nameSuffix")];

/// A directory whose kustomization Flux generates, or adds settings to.
#[derive(Clone, Debug)]
pub(super) struct Extended {
    pub(super) directory: PathBuf,
    /// The kustomization's file, which need not exist, and the text that Flux gives it.
    pub(super) file: PathBuf,
    pub(super) text: String,
    pub(super) settings: Settings,
    /// The canonical files, kustomizations and components that only this text lists.
    pub(super) listed: Vec<PathBuf>,
    pub(super) inputs: BuildInputs,
}

/// How Flux made one file of the input.
#[derive(Clone, Debug)]
pub(crate) struct FluxBuild {
    pub(super) extended: Option<Extended>,
    pub(super) variables: Variables,
}

impl FluxBuild {
    /// The canonical files, kustomizations and components that Flux builds although no kustomization on disk lists
    /// them. In a directory without a kustomization, those are all its manifests.
    pub(crate) fn listed(&self) -> &[PathBuf] {
        self.extended.as_ref().map_or(&[], |extended| &extended.listed)
    }

    /// The file once those of `edited` have that text. `plain` gives it as it is without Flux's additions.
    pub(crate) fn repeat(
        &self,
        edited: &VecMap<&Path, String>,
        plain: &dyn Fn() -> Option<Vec<u8>>,
        stop: &AtomicBool,
    ) -> Option<Vec<u8>> {
        let manifests = match &self.extended {
            Some(Extended { directory, file, text, settings, inputs, .. }) => {
                let own = edited.get(file.as_path()).and_then(|text| values::parse(text));
                let mut edited = edited.clone();
                edited.insert(file, own.map_or_else(|| text.clone(), |own| settings.added_to(own)));
                build_copy(directory, inputs, &edited, stop)?.ok()?
            }
            None => plain()?,
        };
        Some(self.variables.clone().substitute(manifests))
    }
}

/// What a Flux Kustomization adds to the kustomization in its directory.
#[derive(Clone, Debug)]
pub(super) struct Settings {
    pub(super) spec: YamlNode,
    pub(super) components: Vec<YamlNode>,
}

impl Settings {
    /// The text of the kustomization that Flux builds.
    pub(super) fn added_to(&self, mut kustomization: YamlNode) -> String {
        let spec = self.spec.root();
        append(&mut kustomization, "components", self.components.clone());
        append(&mut kustomization, "patches", spec.items_at("patches").map(|it| it.node.clone()).collect_vec());
        if let Some(images) = spec.field("images") {
            kustomization.merge(&mapping("images", images.node.clone()), Lists::ByName);
        }
        for (setting, field) in REPLACING_FIELDS {
            if let Some(text) = spec.text_at(setting).filter(|text| !text.is_empty()) {
                kustomization.merge(&mapping(field, YamlNode::string(text, 1)), Lists::Replace);
            }
        }
        values::flow_style(&kustomization)
    }
}

pub(super) fn mapping(key: &str, value: YamlNode) -> YamlNode {
    YamlNode { line: 1, value: YamlValue::Map(vec![(key.into(), value)]) }
}

fn append(kustomization: &mut YamlNode, field: &str, more: Vec<YamlNode>) {
    if more.is_empty() {
        return;
    }
    let own = kustomization.root().items_at(field).map(|item| item.node.clone());
    let list = YamlNode { line: 1, value: YamlValue::List(own.chain(more).collect_vec()) };
    kustomization.merge(&mapping(field, list), Lists::Replace);
}
