//! Product profiles: TOML files that describe how a product behaves beyond what its manifests say.
//!
//! The profiles in `shipped/` are embedded in the program, and users add their own with `--profile`. [`parse`] checks a
//! file, and [`matcher`] finds the workloads that each of its `[[workload]]` rules applies to. [`creates`] adds the
//! objects that an operator would create, and [`products`] applies the rules about replication. Each section of a rule
//! is then turned into scenario keys by the module that owns those keys. `rollproof guide profiles` describes the
//! format.

mod claims;
pub(super) mod creates;
mod expression;
mod manifest;
mod matcher;
pub(super) mod mesh;
mod needs;
pub(super) mod network;
mod operator_rule;
mod parse;
pub(super) mod products;
pub(super) mod proxy;
mod query;
pub(super) mod recognized;
mod roles;
mod scenario_keys;

use std::sync::LazyLock;

use super::apps::App;
use super::message::{Message, UnusableInput, code};
use super::objects::Object;
use crate::base::Collect;
use crate::config::{Diagnostics, SourceId, Sources};
use creates::OperatorCreatedObjectsRule;
use matcher::WorkloadMatcher;
use operator_rule::ReplicationAndOperatorRule;
use query::ObjectQuery;

/// Pairs the name of each file in `shipped/` with its contents.
macro_rules! embedded {
    ($($name:literal,)*) => { &[$(($name, include_str!(concat!("shipped/", $name)))),*] };
}

/// The order matters: if several profiles describe the same aspect of a workload, the first one applies.
const BUILT_IN_PROFILE_FILES: &[(&str, &str)] = embedded! {
    "cloudnative-pg.toml",
    "strimzi-kafka.toml",
    "strimzi-drain-cleaner.toml",
    "eck.toml",
    "rabbitmq.toml",
    "longhorn.toml",
    "rook.toml",
    "nfs.toml",
    "harbor.toml",
    "etcd.toml",
    "zookeeper.toml",
    "vault.toml",
    "redis-sentinel.toml",
    "zalando-postgres.toml",
    "leader-label.toml",
    "cilium.toml",
    "cloud-gateways.toml",
    "coredns.toml",
    "envoy-gateway.toml",
    "kube-dns.toml",
    "linkerd.toml",
    "metallb.toml",
    "nginx-gateway-fabric.toml",
    "istio.toml",
    "ingress-nginx.toml",
    "traefik.toml",
    "haproxy-ingress.toml",
    "kong.toml",
    "contour.toml",
    "apisix.toml",
    "envoy.toml",
};

/// The profiles in `shipped/`. An invalid one panics on first use, but a test ensures that there is none.
static BUILT_IN_PRODUCT_PROFILES: LazyLock<Vec<ProductProfile>> = LazyLock::new(|| {
    let parse = |(name, text): &(&str, &str)| parse_profile_text(name, text).expect("a built-in profile is valid");
    BUILT_IN_PROFILE_FILES.iter().map(parse).collect_vec()
});

/// A parsed product profile: a TOML description of how an operator or other product behaves.
#[derive(Clone, Debug)]
pub(crate) struct ProductProfile {
    /// The path of the TOML file as the user wrote it, or the file name of a built-in profile.
    file: String,
    /// The profile's identifier, such as `cloudnative-pg`. A profile from `--profile` replaces the built-in one of that
    /// name.
    pub(super) name: String,
    /// The product's name in messages, such as `CloudNativePG`.
    pub(super) product_name: String,
    /// Further custom resource kinds of this product. They only hold configuration: no operator runs pods for them.
    extra_resource_queries: Vec<ObjectQuery>,
    creation_rules: Vec<OperatorCreatedObjectsRule>,
    workload_rules: Vec<ProfileWorkloadRule>,
    needs: Vec<needs::NeedRule>,
    network: network::L2AnnouncerAndGatewayApiSettings,
    mesh: Option<mesh::ServiceMesh>,
    pub(super) routing: Option<proxy::Routing>,
}

/// A `[[workload]]` table of a profile file: which workloads it matches, and their operator and network settings.
#[derive(Clone, Debug)]
pub(super) struct ProfileWorkloadRule {
    matchers: Vec<WorkloadMatcher>,
    operator: Option<ReplicationAndOperatorRule>,
    network: network::WorkloadNetworkSettings,
}

impl ProfileWorkloadRule {
    fn matches(&self, app: &App<'_>) -> bool {
        self.matchers.iter().any(|matcher| matcher.matches(app))
    }
}

/// The built-in and user-supplied product profiles (TOML descriptions of operators and other products).
#[derive(Clone, Debug, Default)]
pub(crate) struct ProductProfiles {
    user_profiles: Vec<ProductProfile>,
}

impl ProductProfiles {
    /// Iterates over the profiles from `--profile`, and then over the built-in profiles that they do not replace.
    pub(super) fn iter(&self) -> impl Iterator<Item = &ProductProfile> {
        let is_replaced = |shipped: &ProductProfile| self.user_profiles.iter().any(|added| added.name == shipped.name);
        self.user_profiles.iter().chain(BUILT_IN_PRODUCT_PROFILES.iter().filter(move |shipped| !is_replaced(shipped)))
    }

    /// Iterates over the `[[workload]]` tables of all profiles, in order of precedence. Callers use the first table
    /// that matches their workload and has the section that they need.
    fn workload_rules(&self) -> impl Iterator<Item = (&ProductProfile, &ProfileWorkloadRule)> {
        self.iter().flat_map(|profile| profile.workload_rules.iter().map(move |rule| (profile, rule)))
    }

    pub(super) fn user_files(&self) -> impl Iterator<Item = &str> {
        self.user_profiles.iter().map(|profile| profile.file.as_str())
    }

    /// Whether a profile reads a custom resource of this API group.
    pub(super) fn models_group(&self, group: &str) -> bool {
        group.contains('.') && self.iter().flat_map(ProductProfile::resource_queries).any(|query| query.group == group)
    }

    /// Whether a profile describes how this particular workload replicates or how its operator handles evictions.
    pub(super) fn models_replication(&self, app: &App<'_>) -> bool {
        let is_specific = |rule: &ReplicationAndOperatorRule| !rule.needs_leader_service;
        self.workload_rules().any(|(_, rule)| rule.operator.as_ref().is_some_and(is_specific) && rule.matches(app))
    }

    /// Returns a warning for each `[[workload]]`, `[[creates]]` and `[[need]]` of a `--profile` file that matches nothing.
    pub(super) fn warn_about_unused_entries(&self, apps: &[App<'_>], objects: &[Object<'_>]) -> Vec<Message> {
        let mut warnings = Vec::new();
        for profile in &self.user_profiles {
            let mut warn = |table: &str, index: usize, what: &str, help: &str| {
                let (number, name) = (index + 1, &profile.name);
                let text =
                    format!("`[[{table}]]` number {number} of the profile `{name}` matches no {what} of the input");
                warnings.push(Message::warning(code::UNUSED_PROFILE, &profile.file, text).with_help(help));
            };
            for (index, rule) in profile.creation_rules.iter().enumerate() {
                if !rule.owner_queries.iter().any(|query| objects.iter().any(|it| query.matches_group_and_kind(it))) {
                    warn(
                        "creates",
                        index,
                        "object",
                        "compare its `from` with the kinds and API groups in the manifests",
                    );
                }
            }
            for (index, rule) in profile.workload_rules.iter().enumerate() {
                if !apps.iter().any(|app| rule.matches(app)) {
                    let help = "compare its `match` tables with the kinds, images and labels in the manifests";
                    warn("workload", index, "workload", help);
                }
            }
            for (index, _) in profile.needs.iter().enumerate().filter(|(_, rule)| !rule.matches_input(apps)) {
                warn("need", index, "workload", "compare its `match` and `target` tables with the manifests");
            }
        }
        warnings
    }

    pub(super) fn add_user_profile(&mut self, profile: ProductProfile) -> Result<(), UnusableInput> {
        if let Some(first) = self.user_profiles.iter().find(|added| added.name == profile.name) {
            let text = format!("{} already defines a profile named `{}`", first.file, profile.name);
            let error = Message::error(crate::config::code::DUPLICATE, profile.file, text);
            return Err(UnusableInput {
                messages: vec![error.with_help("rename one of the profiles, or pass only one")],
            });
        }
        self.user_profiles.push(profile);
        Ok(())
    }
}

fn parse_profile_text(name: &str, text: &str) -> Result<ProductProfile, UnusableInput> {
    let mut sources = Sources::new();
    let id = sources.add(name, text);
    parse_profile(&sources, Some(id), &Diagnostics::new())
}

/// Parses and validates the profile in the file `id`, which is `None` if the file could not be read.
pub(super) fn parse_profile(
    sources: &Sources,
    id: Option<SourceId>,
    problems: &Diagnostics,
) -> Result<ProductProfile, UnusableInput> {
    let profile = id.and_then(|id| parse::parse_profile_toml(sources, id, problems));
    profile.filter(|_| !problems.has_errors()).ok_or_else(|| UnusableInput::from_diagnostics(sources, problems))
}
