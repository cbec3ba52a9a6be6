//! What the options and the facts file say about the cluster.

use super::Cluster;
use crate::base::Version;
use crate::config::taint::Taint;
use crate::import::output::basis::Basis;
use crate::import::output::tables::{Origin, TomlLine, ValueWithOrigin};
use crate::import::syntax::tree::Location;
use crate::import::syntax::versions::{DEFAULT_START_VERSION, parse_partial_version};
use crate::strategy::entry::descriptor::{Descriptor, Platform};
use crate::strategy::entry::managed_provider::ManagedProvider;

/// What is known of the cluster apart from its objects.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Statements<'o> {
    /// The value of `--from`.
    pub(crate) start_version: Option<Version>,
    pub(crate) target_version: Option<Version>,
    /// `--from` and `--to` as they are written.
    pub(crate) version_texts: [Option<&'o str>; 2],
    /// The version of a live cluster's API server.
    pub(crate) server_version: Option<Stated<Version>>,
    pub(crate) facts: Option<&'o ClusterFacts>,
}

impl<'o> Statements<'o> {
    /// The versions of the options and the facts file, as they are written. A suffix may name a distribution.
    pub(crate) fn versions(self) -> impl Iterator<Item = &'o str> {
        let facts = self.facts.into_iter().flat_map(|facts| &facts.version_texts);
        self.version_texts.into_iter().flatten().chain(facts.map(String::as_str))
    }

    /// The target of `--to` or of the facts file, if it names only a minor version.
    pub(crate) fn minor_target(&self) -> Option<Version> {
        let target = self.target_version.or_else(|| Some(self.facts?.to?.value))?;
        let is_pinned = |text: &str| parse_partial_version(text) == Some((target, true));
        (!self.versions().any(is_pinned)).then_some(target)
    }

    pub(crate) fn start_version(&self, cluster: &Cluster) -> ValueWithOrigin<Version> {
        if let Some(value) = self.start_version {
            return ValueWithOrigin { value, origin: Origin::Asked("--from") };
        }
        // Start from the API server's version. If the API server is already at the target version, only the nodes
        // remain to be upgraded, so start from their version.
        let target = self.target_version.or(cluster.target_version.as_ref().map(|planned| planned.value));
        let is_start_version =
            |server: &Stated<Version>| cluster.version.is_none() || target.is_none_or(|to| server.value < to);
        if let Some(server) = self.server_version.filter(is_start_version) {
            return server.with_origin();
        }
        match (&cluster.version, self.target_version) {
            (Some(known), _) => known.clone(),
            (None, Some(to)) if to.minor > 0 => ValueWithOrigin::assumed(
                Basis::Version,
                Version::new(to.major, to.minor - 1, 0),
                "no version found in the input; using the minor version before --to",
            ),
            (None, _) => ValueWithOrigin::assumed(
                Basis::Version,
                DEFAULT_START_VERSION,
                "no version found in the input; using a recent minor version",
            ),
        }
    }
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Stated<T> {
    pub(crate) value: T,
    pub(crate) location: Location,
}

impl<T> Stated<T> {
    pub(super) fn with_origin(self) -> ValueWithOrigin<T> {
        ValueWithOrigin::from_input(self.value, self.location)
    }
}

/// Who runs the control plane.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Provider {
    Eks,
    Gke,
    Aks,
    SelfHosted,
}

impl Provider {
    pub(crate) const ALL: [Provider; 4] = [Provider::Eks, Provider::Gke, Provider::Aks, Provider::SelfHosted];

    pub(crate) const fn name(self) -> &'static str {
        match self {
            Provider::Eks => "eks",
            Provider::Gke => "gke",
            Provider::Aks => "aks",
            Provider::SelfHosted => "self-hosted",
        }
    }

    /// The provider that a strategy needs. `None` if it works with several.
    pub(crate) fn of_strategy(name: &str) -> Option<Provider> {
        let tool = Descriptor::find(name)?;
        match tool.platform.provider() {
            Some(ManagedProvider::Eks) => Some(Provider::Eks),
            Some(ManagedProvider::Gke) => Some(Provider::Gke),
            Some(ManagedProvider::Aks) => Some(Provider::Aks),
            Some(ManagedProvider::Other) | None => {
                (tool.platform != Platform::Any && !tool.strategy.hides_etcd).then_some(Provider::SelfHosted)
            }
        }
    }
}

#[derive(Clone, Debug, Default)]
pub(crate) struct ClusterFacts {
    /// Where `[cluster]` is. `None` if the file has no such table.
    pub(crate) location: Option<Location>,
    pub(crate) name: Option<Stated<String>>,
    /// A setting of the cluster autoscaler.
    pub(crate) autoscaler: Option<TomlLine>,
    pub(crate) from: Option<Stated<Version>>,
    pub(crate) to: Option<Stated<Version>>,
    /// `from` and `to` with their suffixes, which may name a distribution.
    pub(crate) version_texts: Vec<String>,
    pub(crate) provider: Option<Stated<Provider>>,
    pub(crate) strategy: StrategyFacts,
    pub(crate) replicas: Option<Stated<u32>>,
    pub(crate) zones: Option<Stated<u32>>,
    /// The keys of `[cluster.etcd]` and `[cluster.timings]`, as lines of a scenario's `[cluster]`.
    pub(crate) lines: Vec<TomlLine>,
    pub(crate) pools: Vec<PoolFacts>,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct StrategyFacts {
    pub(crate) name: Option<Stated<&'static str>>,
    pub(crate) settings: Vec<TomlLine>,
}

#[derive(Clone, Debug)]
pub(crate) struct PoolFacts {
    pub(crate) name: Stated<String>,
    pub(crate) count: Option<Stated<u32>>,
    pub(crate) zones: Option<Stated<u32>>,
    pub(crate) machine_type: Option<Stated<String>>,
    /// Allocatable millicores.
    pub(crate) cpu: Option<Stated<u32>>,
    /// Allocatable MiB.
    pub(crate) memory: Option<Stated<u32>>,
    pub(crate) max_pods: Option<Stated<u32>>,
    pub(crate) labels: Vec<Stated<(String, String)>>,
    pub(crate) taints: Vec<Stated<Taint>>,
    /// The keys that a scenario's `[[node_pool]]` takes as they are.
    pub(crate) lines: Vec<TomlLine>,
    pub(crate) strategy: StrategyFacts,
}
