//! The gap for a Kubernetes version that is newer than the model and the tables.

use super::gaps::Gap;
use crate::scenario::loading::load::Scenario;
use crate::world::behaviour::NEWEST_MINOR;

/// Starts the gap's id. The minor version follows, so that accepting one does not accept the next.
pub(super) const GAP_PREFIX: &str = "version:";

impl Scenario {
    pub(super) fn unknown_version_gap(&self) -> Option<Gap> {
        let newest = self.final_version().max(self.spec.control_plane.from);
        if (newest.major, newest.minor) <= (1, NEWEST_MINOR) {
            return None;
        }
        let version = format!("{}.{}", newest.major, newest.minor);
        let message = format!(
            "Kubernetes {version} is newer than the versions that rollproof knows, so what it removes or changes \
             after 1.{NEWEST_MINOR} is not checked"
        );
        let fix = "update rollproof, or check the release notes yourself; set another target with --to";
        Some(Gap::new(format!("{GAP_PREFIX}{version}"), message, fix))
    }
}
