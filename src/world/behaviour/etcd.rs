//! The etcd version of each Kubernetes release, and version-dependent etcd behaviour.

use crate::base::Version;

/// Pairs of a Kubernetes 1.x minor version and the etcd version used from that release on. Sources: kubernetes
/// cmd/kubeadm/app/constants/constants.go; kOps uses the same versions for 1.14 and 1.15; kubernetes PRs 140333
/// for 1.37 and 143641 for 1.38.
const ETCD_BY_KUBERNETES_MINOR: [(u16, (u16, u16, u16)); 21] = [
    (13, (3, 2, 24)),
    (14, (3, 3, 10)),
    (16, (3, 3, 17)),
    (17, (3, 4, 3)),
    (19, (3, 4, 13)),
    (22, (3, 5, 0)),
    (24, (3, 5, 3)),
    (25, (3, 5, 4)),
    (26, (3, 5, 6)),
    (27, (3, 5, 7)),
    (28, (3, 5, 9)),
    (29, (3, 5, 10)),
    (30, (3, 5, 12)),
    (31, (3, 5, 15)),
    (32, (3, 5, 16)),
    (33, (3, 5, 21)),
    (34, (3, 6, 4)),
    (35, (3, 6, 5)),
    (36, (3, 6, 8)),
    (37, (3, 7, 0)),
    (38, (3, 7, 3)),
];

/// Returns the default etcd version for a Kubernetes version.
pub(crate) fn of_kubernetes(version: Version) -> Version {
    let known = ETCD_BY_KUBERNETES_MINOR.iter().rev().find(|(minor, _)| version.at_least(1, *minor));
    let (major, minor, patch) = known.map_or(ETCD_BY_KUBERNETES_MINOR[0].1, |(_, etcd)| *etcd);
    Version::new(major, minor, patch)
}

/// Whether etcd accepts deletions while over its storage quota (from 3.4.20 and 3.5.7). Earlier versions reject every
/// transaction, and the API server deletes through transactions. Source: etcd PRs 14254 and 14884
/// (`api/v3rpc/quota.go`).
pub(crate) fn deletes_without_space(version: Version) -> bool {
    version >= Version::new(3, 5, 7) || (version >= Version::new(3, 4, 20) && !version.at_least(3, 5))
}

/// Whether etcd counts a learner as started when checking that enough members are up to promote it (from 3.4.4). In
/// earlier versions, a cluster with one voting member rejects the promotion. Source: etcd `api/membership/cluster.go`
/// IsReadyToPromoteMember, PR 11640.
pub(crate) fn counts_promoted(version: Version) -> bool {
    version >= Version::new(3, 4, 4)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_etcd_of_the_newest_version_is_listed() {
        assert_eq!(ETCD_BY_KUBERNETES_MINOR.last().map(|row| row.0), Some(crate::world::behaviour::NEWEST_MINOR));
    }

    #[test]
    fn etcd_fixes_apply_from_the_patch_release_that_contains_them() {
        let each = |versions: [(u16, u16, u16); 4], holds: fn(Version) -> bool| {
            versions.map(|(major, minor, patch)| holds(Version::new(major, minor, patch)))
        };
        let space = [(3, 4, 19), (3, 4, 20), (3, 5, 6), (3, 5, 7)];
        assert_eq!(each(space, deletes_without_space), [false, true, false, true]);
        assert_eq!(each([(3, 4, 3), (3, 4, 4), (3, 5, 0), (3, 6, 0)], counts_promoted), [false, true, true, true]);
    }
}
