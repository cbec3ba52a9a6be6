//! Host requirements of Kubernetes versions. If one is unmet, the kubelet cannot start and the upgrade stops at the
//! first node.

/// A host requirement that a kubelet version introduces, or a feature that it drops.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct HostRequirement {
    /// The first Kubernetes 1.x minor version whose kubelet has this requirement for its host.
    pub minor: u16,
    /// What fails on a node whose operating system or container runtime is unsuitable for the new kubelet.
    pub what: &'static str,
    /// What the administrator must change on each node, before upgrading, to meet this host requirement.
    pub help: &'static str,
}

const fn host_requirement(minor: u16, description: &'static str, help: &'static str) -> HostRequirement {
    HostRequirement { minor, what: description, help }
}

/// Sorted by minor version. Sources: the releases' changelogs;
/// `pkg/kubelet/apis/config/v1beta1/defaults.go` (failCgroupV1), `cmd/kubelet/app/options`; pull 144484.
pub(crate) static HOST_REQUIREMENTS: &[HostRequirement] = &[
    host_requirement(
        24,
        "the kubelet no longer supports Docker Engine (dockershim) and fails to start with dockershim flags such as \
         --network-plugin",
        "switch nodes to containerd, CRI-O or cri-dockerd, and remove the dockershim flags from the kubelet",
    ),
    host_requirement(
        27,
        "the kubelet fails to start if the --container-runtime flag is set",
        "remove --container-runtime from the kubelet's systemd unit and from kubeadm-flags.env",
    ),
    host_requirement(
        35,
        "the kubelet fails to start on nodes with cgroup v1, or if the --pod-infra-container-image flag is set",
        "move nodes to cgroup v2 (`stat -fc %T /sys/fs/cgroup` prints cgroup2fs) or set failCgroupV1: false, and \
         remove --pod-infra-container-image from kubeadm-flags.env",
    ),
    host_requirement(
        37,
        "the kubelet fails to start with cAdvisor flags such as --containerd or --machine-id-file, and pods with \
         different SELinux labels can no longer share a volume on one node (SELinuxMount)",
        "remove the cAdvisor flags from the kubelet; on SELinux nodes, set seLinuxChangePolicy: Recursive on pods \
         that share a volume",
    ),
    host_requirement(39, "containerd 1.x is planned to be unsupported", "upgrade nodes to containerd 2.0 or later"),
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn host_requirements_are_sorted_by_minor_version() {
        assert!(HOST_REQUIREMENTS.is_sorted_by_key(|need| need.minor));
    }
}
