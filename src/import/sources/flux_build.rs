//! Repeats what a Flux Kustomization does to its files, to check an edit of them.

use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;

use super::flux_variables::Variables;
use super::kustomize::BuildInputs;
use super::render::build_copy;
use crate::base::VecMap;

/// A directory whose kustomization Flux generates, or adds settings to.
#[derive(Clone, Debug)]
pub(super) struct Extended {
    pub(super) directory: PathBuf,
    /// The kustomization's file, which need not exist, and the text that Flux gives it.
    pub(super) file: PathBuf,
    pub(super) text: String,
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
            Some(Extended { directory, file, text, inputs, .. }) => {
                let mut edited = edited.clone();
                edited.insert(file, text.clone());
                build_copy(directory, inputs, &edited, stop)?.ok()?
            }
            None => plain()?,
        };
        Some(self.variables.clone().substitute(manifests))
    }
}
