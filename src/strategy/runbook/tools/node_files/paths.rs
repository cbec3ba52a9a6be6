//! The paths on a node. Source: Kubernetes documentation, "Implementation details" of kubeadm.

/// The directory in which `ssh` starts.
pub(crate) const HOME: &str = "/root";
/// kubeadm's `staticPodPath`.
pub(crate) const MANIFESTS: &str = "/etc/kubernetes/manifests";
pub(crate) const PKI: &str = "/etc/kubernetes/pki";
/// The `--data-dir` of the simulated members.
pub(crate) const DATA_DIR: &str = "/var/lib/etcd";

/// The absolute path of `name` in `directory`, without `.`, `..` and a final slash.
pub(crate) fn resolve(directory: &str, name: &str) -> String {
    let (first, rest) = name.split_once('/').unwrap_or((name, ""));
    let (start, name) = match first {
        "~" | "$HOME" => (HOME, rest),
        "$PWD" => (directory, rest),
        "" if !name.is_empty() => ("", rest),
        _ => (directory, name),
    };
    let mut parts = Vec::new();
    for part in start.split('/').chain(name.split('/')) {
        match part {
            "" | "." => {}
            ".." => _ = parts.pop(),
            _ => parts.push(part),
        }
    }
    format!("/{}", parts.join("/"))
}

/// The rest of a resolved `path` that is `directory`, or is within it.
pub(crate) fn below<'p>(directory: &str, path: &'p str) -> Option<&'p str> {
    let rest = path.strip_prefix(directory.trim_end_matches('/'))?;
    if rest.is_empty() { Some(rest) } else { rest.strip_prefix('/') }
}

/// The directory of a resolved path, and its last part.
pub(in crate::strategy::runbook) fn split(path: &str) -> (&str, &str) {
    path.rsplit_once('/').unwrap_or(("", path))
}
