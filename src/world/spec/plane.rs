//! The settings of the control plane that [`ControlPlaneSpec`](super::ControlPlaneSpec) cannot hold.

use crate::engine::Dist;

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct PlaneExtension {
    pub(crate) packaging: Packaging,
    /// Whether a control-plane node's kubelet moves from the load balancer to the local API server when it is upgraded.
    pub(crate) kubelets_turn_local: bool,
    /// One-way delay between zones. `None` means the same as within a zone.
    pub(crate) zone_network: Option<Dist>,
}

/// How the control plane's processes run, which decides whether a new kubelet restarts them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Packaging {
    #[default]
    StaticPods,
    /// etcd is a service of the operating system, and the other processes are static pods.
    EtcdService,
    /// No process is a static pod.
    Services,
}
