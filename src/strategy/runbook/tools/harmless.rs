//! Commands that cannot affect the cluster. They succeed, and their output is not simulated.

use super::arguments::UsageError;
use crate::base::Collect;

pub(crate) const USE_CONTEXT: &str = "kubectl config use-context";
pub(crate) const SET_CONTEXT: &str = "kubectl config set-context";
pub(crate) const HELP: &str = "kubectl help";
/// The name of a `drain`, `cordon` or `uncordon` that changes nothing.
pub(super) const DRY_RUN: &str = "kubectl --dry-run";

/// Commands that are harmless with any arguments.
const COMMANDS: &[&str] = &[
    "cd",
    "pwd",
    "whoami",
    "uname",
    "uptime",
    "logger",
    "mkdir",
    "journalctl",
    "crictl ps",
    "kubelet --version",
    "etcdctl version",
    "etcdutl version",
    "apt list",
    "apt-cache policy",
    "yum list",
    "dnf list",
    "kubeadm certs check-expiration",
    "kubeadm upgrade diff",
    "kops export",
    "systemctl status",
    "kubectl cluster-info",
    "kubectl config current-context",
    "kubectl config get-contexts",
    USE_CONTEXT,
];

/// The programs that print a file, or list a directory.
pub(crate) const FILE_READERS: [&str; 6] = ["cat", "less", "more", "pager", "grep", "ls"];
/// The commands that only read, and whose output is simulated.
const READERS: [&str; 10] = [
    HELP,
    DRY_RUN,
    "echo",
    "kubectl get",
    "kubectl describe",
    "kubectl version",
    "apt-cache madison",
    "kubeadm version",
    "kubeadm upgrade plan",
    "etcdctl member list",
];

/// Further commands that only look at the cluster. Their exit code is a result, which a pipe would hide.
const CHECKS: &[&str] =
    &["etcdctl endpoint health", "etcdctl endpoint status", "etcdctl snapshot status", "etcdutl snapshot status"];

/// The name of the command, if it is harmless.
pub(super) fn parse(program: &str, arguments: &[String]) -> Result<Option<&'static str>, UsageError> {
    let words = std::iter::once(program).chain(arguments.iter().map(String::as_str)).collect_vec();
    let only_formats = |word: &&str| word.starts_with('+') || ["-u", "--utc", "-R", "-I", "-Iseconds"].contains(word);
    match words[..] {
        ["date", ref rest @ ..] if rest.iter().all(only_formats) => Ok(Some("date")),
        ["date", ..] => Err(UsageError::new("this form of `date` could set the clock", "use `date [-u] [+FORMAT]`")),
        ["printf", first, ..] if first.starts_with("-v") => {
            Err(UsageError::new("`printf -v` is not supported", "write NAME=VALUE"))
        }
        ["printf", ..] => Ok(Some("printf")),
        ["hostname"] => Ok(Some("hostname")),
        _ => Ok(COMMANDS.iter().copied().find(|name| words.starts_with(&name.split(' ').collect_vec()))),
    }
}

pub(crate) fn is_reader(name: &str) -> bool {
    READERS.contains(&name) || FILE_READERS.contains(&name)
}

pub(crate) fn is_check(name: &str) -> bool {
    CHECKS.contains(&name)
}

/// Whether the real command can fail during an upgrade, although it always succeeds here.
pub(crate) fn hides_failure(name: &str) -> bool {
    ["systemctl status", "crictl ps", "kubectl cluster-info", "kubeadm upgrade diff"].contains(&name)
}
