//! Rejects a plan that would leave a listed node's kubelet too far behind the API server.
//!
//! Source: Kubernetes documentation, "Version Skew Policy".

use super::checks::Given;
use crate::base::Version;
use crate::config::{Diagnostics, Problem, code};
use crate::strategy::Target;
use crate::world::behaviour::Behaviour;

/// Reports the oldest such node of each pool.
pub(super) fn report(given: &Given<'_, '_>, problems: &Diagnostics) {
    let plane = &given.spec.control_plane;
    if given.strategy.entry.target == Target::Ignored || plane.to.minor <= plane.from.minor {
        return;
    }
    // The control plane goes first, so it is one minor version ahead before any worker is upgraded.
    let first_step = Version::new(plane.from.major, plane.from.minor + 1, 0);
    for (pool, group) in given.pools.iter().zip(&given.layout.pools) {
        let server = if pool.spec.upgrade { first_step } else { plane.to };
        let is_too_old =
            |kubelet: &Version| server.minor.saturating_sub(kubelet.minor) > Behaviour::of(*kubelet).kubelet_skew;
        let too_old = || group.nodes.iter().filter_map(|node| Some((node.version.filter(is_too_old)?, &node.name)));
        let Some((kubelet, name)) = too_old().min() else { continue };
        let others = match too_old().count() {
            1 => String::new(),
            count => format!(" ({count} nodes of pool `{}` are too old)", pool.spec.name),
        };
        let message = format!(
            "cannot upgrade the control plane to {}.{}: node {name} runs kubelet {kubelet}, and the version skew \
             policy allows it to be at most {} minor versions older than kube-apiserver{others}",
            server.major,
            server.minor,
            Behaviour::of(kubelet).kubelet_skew
        );
        let help = format!("upgrade node pool `{}` to {}.{} first", pool.spec.name, plane.from.major, plane.from.minor);
        problems.report(Problem::error(code::VALUE, message, given.cluster.target).help(help));
    }
}
