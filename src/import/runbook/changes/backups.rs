//! The objects in each etcd snapshot of a runbook, and the commands that bring them back.

use crate::base::VecMap;
use crate::import::runbook::apiserver::ApiServer;
use crate::strategy::runbook::prepared::Backup;
use crate::strategy::runbook::syntax::RunbookStep;
use crate::strategy::runbook::tools::node_files::manifest::EtcdPaths;

#[derive(Clone, Debug, Default)]
pub(super) struct Backups {
    /// By their files.
    snapshots: Vec<(String, ApiServer)>,
    /// The restores that etcd does not read yet, by their directories.
    unused: Vec<(String, ApiServer)>,
    /// The manifest of each node.
    manifests: VecMap<String, EtcdPaths>,
}

impl Backups {
    /// Follows a command that runs while `server` has the objects. Returns those that etcd has after it, if it
    /// completes a restore.
    pub(super) fn restored_by(&mut self, step: &RunbookStep, server: &ApiServer) -> Option<ApiServer> {
        let backup = step.action.backup()?;
        let host = step.host.clone()?;
        let mut paths = self.manifests.get(&host).cloned().unwrap_or_default();
        match backup {
            Backup::Save(path) => self.snapshots.push((path.to_owned(), server.clone())),
            Backup::Restore { path, data_dir: None } => return self.snapshot(path),
            Backup::Restore { path, data_dir: Some(directory) } => {
                self.unused.push((directory.to_owned(), self.snapshot(path)?));
            }
            Backup::EditManifest(edit) => {
                paths = paths.edited(edit, &host, self.unused.last().map(|(directory, _)| directory.as_str()))?;
                self.manifests.insert(host, paths.clone());
            }
        }
        let read = paths.directory()?;
        let position = self.unused.iter().position(|(directory, _)| *directory == read)?;
        std::mem::take(&mut self.unused).into_iter().nth(position).map(|(_, server)| server)
    }

    fn snapshot(&self, path: &str) -> Option<ApiServer> {
        // A snapshot in etcd's data directory moves with it.
        let moved = self.snapshots.iter().rfind(|(known, _)| known.rsplit('/').next() == path.rsplit('/').next());
        let (_, saved) = self.snapshots.iter().rfind(|(known, _)| known == path).or(moved)?;
        Some(saved.clone())
    }
}
