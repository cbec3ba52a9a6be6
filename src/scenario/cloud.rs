//! Determines which cloud hosts the cluster, and that cloud's default instances, node groups and load balancers.

use crate::config::Table;
use crate::strategy::entry::ManagedProvider;
use crate::strategy::runbook::{KOPS_RELEASE_KEY, RUNBOOK_STRATEGY};

/// The key in `[cluster.control_plane]` that names the cloud provider that manages the control plane.
pub(crate) const MANAGED_CONTROL_PLANE_KEY: &str = "managed";
pub(crate) const MANAGED_PROVIDERS_BY_NAME: [(&str, ManagedProvider); 3] =
    [("eks", ManagedProvider::Eks), ("gke", ManagedProvider::Gke), ("aks", ManagedProvider::Aks)];

/// A cloud provider with a managed Kubernetes service.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Cloud {
    Amazon,
    /// EKS Auto Mode, in which AWS also manages the nodes and load balancers.
    AutoMode,
    Google,
    Azure,
}

/// The name of a default preset, and the source cited for that default.
pub(crate) type PresetNameAndSource = (&'static str, &'static str);

const PROVIDER_DEFAULT_SOURCE: &str = "rollproof's choice: this preset is the default because it is the usual one on \
                   the upgrade strategy's cloud provider";

pub(crate) fn strategy_name(root: &Table) -> Option<&str> {
    strategy_string_setting(root, "name")
}

fn strategy_string_setting<'t>(root: &'t Table, key: &str) -> Option<&'t str> {
    root.child_table("strategy")?.get(key)?.as_str()
}

/// Whether kOps created the cluster: `strategy.name` starts with `kops`, or a runbook's settings name a kOps release.
pub(crate) fn uses_kops_strategy(root: &Table) -> bool {
    let release = strategy_string_setting(root, KOPS_RELEASE_KEY)
        .filter(|_| strategy_name(root) == Some(RUNBOOK_STRATEGY.entry.name));
    release.or(strategy_name(root)).is_some_and(|name| name.starts_with("kops"))
}

impl Cloud {
    /// Returns the cloud that the upgrade strategy belongs to, or else the one that `cluster.control_plane.managed`
    /// names.
    pub(crate) fn from_scenario(root: &Table) -> Option<Cloud> {
        let name = strategy_name(root)?;
        match ManagedProvider::of_strategy(name).or_else(|| control_plane_provider_in(root))? {
            ManagedProvider::Eks if name.starts_with("eks-auto") => Some(Cloud::AutoMode),
            ManagedProvider::Eks => Some(Cloud::Amazon),
            ManagedProvider::Gke => Some(Cloud::Google),
            ManagedProvider::Aks => Some(Cloud::Azure),
            ManagedProvider::Other => None,
        }
    }

    /// The default load balancer preset for a Service. `is_local_traffic_policy` means externalTrafficPolicy Local.
    pub(crate) const fn default_balancer_preset(self, is_local_traffic_policy: bool) -> PresetNameAndSource {
        let preset = match (self, is_local_traffic_policy) {
            (Cloud::Amazon, _) => "elb-classic",
            // EKS Auto Mode creates an NLB with pod IP targets. Source: EKS user guide, "Use Service Annotations to
            // configure Network Load Balancers".
            (Cloud::AutoMode, _) => "nlb-ip",
            (Cloud::Google, false) => "google",
            (Cloud::Google, true) => "google-local",
            (Cloud::Azure, _) => "azure",
        };
        (preset, PROVIDER_DEFAULT_SOURCE)
    }

    /// The default instance preset. Managed nodes boot from an image with all binaries preinstalled.
    pub(crate) const fn default_instance_preset(self) -> PresetNameAndSource {
        let preset = match self {
            Cloud::Amazon | Cloud::AutoMode => "ec2-image",
            Cloud::Google => "gce",
            Cloud::Azure => "azure",
        };
        (preset, PROVIDER_DEFAULT_SOURCE)
    }

    pub(crate) const fn default_node_group_preset(self) -> PresetNameAndSource {
        let preset = match self {
            Cloud::Amazon => "managed-node-group",
            Cloud::AutoMode => "auto-scaling-group",
            Cloud::Google => "instance-group",
            Cloud::Azure => "scale-set",
        };
        (preset, PROVIDER_DEFAULT_SOURCE)
    }
}

/// The provider in `cluster.control_plane.managed`, read early because defaults depend on it.
fn control_plane_provider_in(root: &Table) -> Option<ManagedProvider> {
    let name = root.child_table("cluster")?.child_table("control_plane")?.get(MANAGED_CONTROL_PLANE_KEY)?.as_str()?;
    MANAGED_PROVIDERS_BY_NAME.into_iter().find(|(known, _)| *known == name).map(|(_, provider)| provider)
}
