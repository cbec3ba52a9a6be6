//! What an import has found, as the pre-flight rules and the patches see it.

use crate::base::Version;
use crate::import::apps::App;
use crate::import::apps::network::services::Service;
use crate::import::objects::Object;
use crate::import::objects::lookup::ObjectIndex;
use crate::import::output::tables::{ScenarioTable, ValueWithOrigin};

pub(crate) struct ImportedObjects<'r, 'a> {
    pub(crate) objects: &'r [Object<'a>],
    pub(crate) object_index: &'r ObjectIndex<'a>,
    pub(crate) apps: &'r [App<'a>],
    pub(crate) services: &'r [Service<'a>],
    /// The scenario's `[[budget]]` tables: PodDisruptionBudgets that select several workloads, or a workload that
    /// already has another PDB.
    pub(crate) shared_pdb_tables: &'r [ScenarioTable],
    /// The Kubernetes version before the upgrade.
    pub(crate) current_version: Version,
    /// The target version, if the input and the options state no version.
    pub(in crate::import) assumed_target: Option<Version>,
    /// The number of nodes that run workloads, and of their zones.
    pub(in crate::import) hosts: u32,
    pub(in crate::import) zones: ValueWithOrigin<u32>,
}

/// A callback that an import calls once with the Kubernetes objects, workloads and Services that it found.
pub(in crate::import) type ImportedObjectsCallback<'f> = &'f mut dyn FnMut(&ImportedObjects<'_, '_>);
