//! Where a file of the input came from.

use std::path::{Path, PathBuf};

use super::overlays::Overlay;
use crate::import::sources::files::InputFiles;
use crate::import::sources::flux_build::FluxBuild;
use crate::import::sources::render::RENDERED_SUFFIX;

#[derive(Debug)]
pub(super) enum Origin {
    /// A canonical path.
    File(PathBuf),
    Built(Overlay),
}

impl Origin {
    pub(super) fn of(files: &InputFiles, index: u32) -> Option<Origin> {
        let name = &files.file_names[index as usize];
        let listed = files.flux_builds.get(&index).map(FluxBuild::listed).unwrap_or_default();
        match name.strip_suffix(RENDERED_SUFFIX) {
            Some(directory) => Overlay::with_listed(Path::new(directory), listed).map(Origin::Built),
            None => Path::new(name).canonicalize().ok().filter(|path| path.is_file()).map(Origin::File),
        }
    }

    pub(super) const fn overlay(&self) -> Option<&Overlay> {
        match self {
            Origin::File(_) => None,
            Origin::Built(overlay) => Some(overlay),
        }
    }

    pub(super) fn paths(&self) -> &[PathBuf] {
        match self {
            Origin::File(path) => std::slice::from_ref(path),
            Origin::Built(overlay) => &overlay.resources,
        }
    }

    /// The files that an edit may change: those of [`Origin::paths`], and an overlay's own patches.
    pub(super) fn editable_paths(&self) -> impl Iterator<Item = &PathBuf> {
        self.paths().iter().chain(self.overlay().into_iter().flat_map(|overlay| &overlay.own_patches))
    }
}
