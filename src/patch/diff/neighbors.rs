//! Builds the other overlays of an edited base, to find an edit after which the API server would reject one.

use std::path::Path;

use super::obstacle::Obstacle;
use super::overlays::Overlay;
use super::{Refused, SourceEdit, Workspace, refuse_all};
use crate::base::{Collect, VecMap};
use crate::config::encoding::decode;
use crate::import::sources::files::InputFiles;
use crate::import::{Options, import};

impl Workspace<'_> {
    /// Refuses the edits that make a neighbor invalid. `texts` are the files with all `edits`.
    pub(super) fn check_neighbors(&self, edits: &[SourceEdit<'_>], texts: &VecMap<&Path, String>) -> Refused {
        for (index, neighbor) in self.all_neighbors().enumerate() {
            let is_shared = |edit: &&SourceEdit<'_>| neighbor.uses(edit.path) && !edit.path.starts_with(&neighbor.root);
            let reaching = edits.iter().filter(is_shared).collect_vec();
            if reaching.is_empty() {
                continue;
            }
            let Some(before) = self.rejections(neighbor, &VecMap::new()) else { continue };
            let breaks =
                |texts: &VecMap<&Path, String>| self.rejections(neighbor, texts).is_none_or(|now| now > before);
            if !breaks(texts) {
                continue;
            }
            let breaks_alone = |edit: &&SourceEdit<'_>| self.edit_files(&[edit]).is_ok_and(|texts| breaks(&texts));
            let culprits = reaching.iter().copied().filter(breaks_alone).collect_vec();
            return refuse_all(if culprits.is_empty() { &reaching } else { &culprits }, &Obstacle::Breaks(index));
        }
        Refused::new()
    }

    /// The overlays that were not simulated as kustomize builds them.
    fn all_neighbors(&self) -> impl Iterator<Item = &Overlay> {
        self.neighbors.iter().chain(&self.overlays)
    }

    /// The number of fields that the API server would reject in the overlay. `None` if it cannot be built.
    fn rejections(&self, overlay: &Overlay, texts: &VecMap<&Path, String>) -> Option<usize> {
        let built = overlay.build(texts, self.stop)?;
        let manifests = decode(&built).ok()?;
        let imported = InputFiles::of_text("", &manifests).and_then(|files| import(&files, &Options::default()));
        Some(match imported {
            Ok(imported) => imported.rejections.len(),
            // An error hides the rejections, and weighs more than any number of them.
            Err(_) => usize::MAX,
        })
    }

    /// The obstacle as a sentence.
    pub(super) fn explain(&self, obstacle: &Obstacle) -> String {
        let Obstacle::Breaks(index) = obstacle else { return obstacle.to_string() };
        let name = self.all_neighbors().nth(*index).and_then(|overlay| self.directory.name(&overlay.root).ok());
        format!("{obstacle} {}.", name.unwrap_or_default())
    }
}
