//! etcd's static pod manifest, and the directory of the node that it makes etcd read.

use super::edit::Edit;
use super::paths::{self, DATA_DIR};

/// Source: what `kubeadm init phase etcd local` of Kubernetes 1.34 writes, without the probes and the tuning flags.
const TEMPLATE: &str = include_str!("etcd.yaml");

/// The three places in which the manifest names the data directory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct EtcdPaths {
    /// `--data-dir`, a path in the container.
    pub(crate) data_dir: String,
    /// Where the container mounts the volume `etcd-data`.
    pub(crate) mount_path: String,
    /// That volume's directory on the node.
    pub(crate) host_path: String,
}

impl Default for EtcdPaths {
    fn default() -> EtcdPaths {
        EtcdPaths { data_dir: DATA_DIR.to_owned(), mount_path: DATA_DIR.to_owned(), host_path: DATA_DIR.to_owned() }
    }
}

impl EtcdPaths {
    pub(in crate::strategy::runbook) fn manifest(&self, node: &str, version: &str) -> String {
        let text = TEMPLATE.replace("{node}", node).replace("{version}", version);
        let text = text.replace("{data_dir}", &self.data_dir).replace("{mount_path}", &self.mount_path);
        text.replace("{host_path}", &self.host_path)
    }

    /// The directory of the node that etcd reads. `None` if no volume is mounted at its data directory.
    pub(crate) fn directory(&self) -> Option<String> {
        let data_dir = paths::resolve("/", &self.data_dir);
        let inner = paths::below(&paths::resolve("/", &self.mount_path), &data_dir)?;
        Some(paths::resolve(&self.host_path, inner))
    }

    /// The paths after an edit of the manifest of `node`. An editor is taken to set the volume's `hostPath` to the
    /// `restored` directory. `None` if the edit changes anything else, or if there is no such directory.
    pub(crate) fn edited(&self, edit: &Edit, node: &str, restored: Option<&str>) -> Option<EtcdPaths> {
        if let Edit::Editor = edit {
            return Some(EtcdPaths { host_path: restored?.to_owned(), ..EtcdPaths::default() });
        }
        let before = self.manifest(node, "VERSION");
        let after = edit.apply(&before)?;
        let value = |field: &str| {
            let (index, prefix) =
                TEMPLATE.lines().enumerate().find_map(|(at, it)| Some((at, it.strip_suffix(field)?)))?;
            let path = after.lines().nth(index)?.strip_prefix(prefix)?;
            (path.starts_with('/') && !path.contains(char::is_whitespace)).then(|| path.to_owned())
        };
        let paths = EtcdPaths {
            data_dir: value("{data_dir}")?,
            mount_path: value("{mount_path}")?,
            host_path: value("{host_path}")?,
        };
        (paths.manifest(node, "VERSION") == after).then_some(paths)
    }

    /// Such as `etcd reads /var/lib/etcd`.
    pub(crate) fn describe(&self) -> String {
        match self.directory() {
            Some(directory) => format!("etcd reads {directory}"),
            None => format!("no volume is mounted at etcd's --data-dir {}", self.data_dir),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn directory_after(script: &str) -> Option<Option<String>> {
        let (edit, _) = Edit::parse_sed(&["-i".to_owned(), script.to_owned(), "f".to_owned()]).expect("a substitution");
        EtcdPaths::default().edited(&edit, "master-1", None).map(|paths| paths.directory())
    }

    #[test]
    fn etcd_reads_what_its_volume_mounts_at_its_data_directory() {
        for (script, directory) in [
            ("s#path: /var/lib/etcd#path: /new/#", Some("/new")),
            ("s/\\/var\\/lib\\/etcd/&-new/g", Some("/var/lib/etcd-new")),
            ("s|--data-dir=.*|--data-dir=/var/lib/etcd/new|", Some("/var/lib/etcd/new")),
            ("s#=/var/lib/etcd#=/new#; s#mountPath: /var/lib/etcd#mountPath: /new#", Some("/var/lib/etcd")),
            ("s#--data-dir=/var/lib/etcd#--data-dir=/var/lib/etcd-new#", None),
        ] {
            assert_eq!(directory_after(script), Some(directory.map(str::to_owned)), "{script}");
        }
    }

    #[test]
    fn an_edit_of_another_line_is_not_understood() {
        assert_eq!(directory_after("s#path: .*#path: /new#"), None);
    }
}
