//! Behaviour of built-in strategies that a [`Plan`](super::Plan) cannot express, because it is public API.

use crate::strategy::checks::annotations::DoNotDisruptAnnotationPolicy;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct ToolOptions {
    pub(super) honored_annotations: DoNotDisruptAnnotationPolicy,
    /// Whether one timeout covers the drains of all the group's nodes, rather than each.
    pub(super) timeout_spans_node_group: bool,
    /// Whether `Step::Deregister` waits until the load balancers have drained a worker's connections.
    pub(super) awaits_balancers: bool,
    /// Whether kubeadm replaces the manifests in `Step::Swap`.
    pub(super) runs_kubeadm: bool,
}

impl ToolOptions {
    pub(super) const DEFAULT: Self = Self {
        honored_annotations: DoNotDisruptAnnotationPolicy::Nothing,
        timeout_spans_node_group: false,
        awaits_balancers: false,
        runs_kubeadm: false,
    };
}
