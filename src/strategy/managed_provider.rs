//! The managed Kubernetes services, such as EKS, that can run a control plane.

/// The service that runs a managed control plane.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ManagedProvider {
    Eks,
    Gke,
    Aks,
    /// The scenario says that the control plane is managed, but not by which service.
    Other,
}

impl ManagedProvider {
    /// Returns the managed Kubernetes service to which a built-in upgrade strategy belongs, if any.
    pub(crate) fn of_strategy(name: &str) -> Option<ManagedProvider> {
        let prefixes = [("eks", ManagedProvider::Eks), ("gke-", ManagedProvider::Gke), ("aks-", ManagedProvider::Aks)];
        prefixes.into_iter().find(|(prefix, _)| name.starts_with(prefix)).map(|(_, provider)| provider)
    }
}
