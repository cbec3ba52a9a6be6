//! The catalog of built-in upgrade strategies.

use super::checks::setting_checks::ToolSettingProblem;
use super::entry::StrategyEntry;
use super::entry::descriptor::{Descriptor, Platform, Role};
use super::manual::{baselines, by_hand, kubectl_drain, none, own_plan, second_cluster, second_pool};
use super::providers::{
    aks, aks_auto_upgrade, asg_refresh, eks_auto, eks_managed, eksctl, gardener_mcm, gke_autopilot, gke_blue_green,
    gke_surge, karpenter_drift, karpenter_expiration,
};
use super::runbook;
use super::self_hosted::{
    cluster_api, k0s_autopilot, kops, kubeadm, kubeone, kubespray, kured, microk8s, openshift_mco, rancher,
    system_upgrade_controller, talos,
};
use crate::base::{Collect, DynSort, debug_as_display, first_some};
use crate::config::{SettingValues, nearest};

/// The built-in strategies that upgrade the simulated cluster, in the order in which the documentation lists them.
/// `find` also knows `second-cluster`, which tests neither faults nor invariants.
pub static CATALOG: &[&StrategyEntry] = ALL.split_at(DESCRIPTORS.len() - 1).0;

/// All built-in strategies.
pub(crate) static ALL: &[&StrategyEntry] = &{
    let mut all = [&none::NONE; DESCRIPTORS.len()];
    let mut index = 0;
    while index < all.len() {
        all[index] = DESCRIPTORS[index].strategy;
        index += 1;
    }
    all
};

const DESCRIPTORS: &[&Descriptor] = &[
    &kops::DESCRIPTOR,
    &kops::V1_30,
    &kops::V1_15,
    &kops::V2018,
    &by_hand::DESCRIPTOR,
    &kubectl_drain::DESCRIPTOR,
    &none::DESCRIPTOR,
    &kubeadm::DESCRIPTOR,
    &kubespray::DESCRIPTOR,
    &cluster_api::DESCRIPTOR,
    &gke_surge::DESCRIPTOR,
    &gke_blue_green::DESCRIPTOR,
    &gke_autopilot::DESCRIPTOR,
    &eks_managed::DESCRIPTOR,
    &eks_managed::MINIMAL,
    &eks_auto::DESCRIPTOR,
    &eksctl::DESCRIPTOR,
    &asg_refresh::DESCRIPTOR,
    &aks::ROLLING,
    &aks::BLUE_GREEN,
    &aks_auto_upgrade::DESCRIPTOR,
    &karpenter_drift::DESCRIPTOR,
    &karpenter_expiration::DESCRIPTOR,
    &kured::DESCRIPTOR,
    &system_upgrade_controller::DESCRIPTOR,
    &rancher::DESCRIPTOR,
    &k0s_autopilot::DESCRIPTOR,
    &microk8s::DESCRIPTOR,
    &kubeone::DESCRIPTOR,
    &talos::K8S,
    &talos::OS,
    &talos::OS_1_12,
    &openshift_mco::DESCRIPTOR,
    &gardener_mcm::DESCRIPTOR,
    &second_pool::BLUE_GREEN,
    &second_pool::CANARY,
    &own_plan::DESCRIPTOR,
    &runbook::DESCRIPTOR,
    &baselines::NO_DRAIN,
    &baselines::ALL_AT_ONCE,
    &baselines::PARALLEL,
    &baselines::DELETING,
    // Last, because `CATALOG` leaves it out.
    &second_cluster::DESCRIPTOR,
];

/// The other names by which the command line and the facts file accept a strategy.
pub(crate) const SHORT_NAMES: &[(&str, &[&str])] = &[
    ("kubectl-drain", &["drain"]),
    ("eks-managed", &["eks", "aws", "amazon-eks"]),
    ("gke-surge", &["gke", "gcp", "google"]),
    ("aks-rolling", &["aks", "azure"]),
    ("cluster-api", &["capi"]),
    ("karpenter-drift", &["karpenter"]),
    ("openshift-mco", &["openshift"]),
    ("gke-autopilot", &["autopilot"]),
    ("eks-auto", &["eks-auto-mode"]),
    ("gardener-mcm", &["gardener"]),
    ("k0s-autopilot", &["k0s"]),
    ("talos-k8s", &["talos"]),
];

/// Products that no single strategy stands for, each with what to use instead. The choices are estimates.
const SUBSTITUTES: [(&str, &str); 4] = [
    (
        "k3s rke2",
        "use `rancher` if Rancher provisions the cluster, `system-upgrade-controller` if Plans upgrade it, or describe \
         your steps with --runbook",
    ),
    ("okd ocp rosa aro", "the nearest strategy is `openshift-mco`"),
    (
        "tanzu tkg vks eks-anywhere eksa magnum nkp",
        "the nearest strategy is `cluster-api`, which replaces control-plane nodes and then workers",
    ),
    (
        "oke oci oracle doks do digitalocean lke linode akamai iks ibm ack alibaba aliyun tke tencent cce huawei ovh \
         ovhcloud mks scaleway kapsule civo vke vultr sks exoscale ionos ske stackit upcloud yandex",
        "this cloud is not modelled; the nearest strategy is `gke-surge`, which replaces nodes under a managed control \
         plane, and `rollproof show gke-surge` lists the settings to adapt",
    ),
];

/// A custom strategy cannot declare roles, so those of its settings follow from their keys.
const CUSTOM_ROLES: &[(Role, &str)] = &[
    (Role::Workers, "max_unavailable"),
    (Role::Workers, "workers_at_once"),
    (Role::Workers, "serial"),
    (Role::Workers, "parallel"),
    (Role::Workers, "concurrency"),
    (Role::Workers, "agent_concurrency"),
    (Role::Workers, "worker_concurrency"),
    (Role::ControlPlane, "masters_at_once"),
    (Role::ControlPlane, "server_concurrency"),
    (Role::Surge, "max_surge"),
    (Role::DrainTimeout, "drain_timeout"),
    (Role::DrainTimeout, "node_drain_timeout"),
    (Role::Evicts, "drain"),
    (Role::Evicts, "drain_nodes"),
    (Role::Evicts, "respect_pdb"),
    (Role::SkipsEviction, "cloudonly"),
    (Role::SkipsEviction, "disable_eviction"),
    (Role::SkipsEviction, "drain_disable_eviction"),
    (Role::PostDrainDelay, "post_drain_delay"),
    (Role::PostDrainDelay, "node_soak_duration"),
    (Role::EmptyDir, "delete_emptydir_data"),
    (Role::IgnoreDaemonSets, "ignore_daemonsets"),
];

/// The platform of a custom strategy follows from the first of these prefixes that its name has.
const CUSTOM_PLATFORMS: [(&str, Platform); 5] = [
    ("kops", Platform::Kops),
    ("eks-auto", Platform::EksAuto),
    ("eks", Platform::Eks),
    ("gke-", Platform::Gke),
    ("aks-", Platform::Aks),
];

impl StrategyEntry {
    /// Whether the strategy replaces nodes or wipes their disks. False for custom strategies and plans, whose behavior
    /// is not known in advance.
    pub fn replaces_machines(&self) -> bool {
        DESCRIPTORS.iter().any(|it| std::ptr::eq(it.strategy, self) && it.replaces_nodes)
    }
}

impl Descriptor {
    /// The built-in strategies.
    pub(crate) fn all() -> impl Iterator<Item = &'static Descriptor> {
        DESCRIPTORS.iter().copied()
    }

    /// Looks up a built-in strategy.
    pub(crate) fn find(name: &str) -> Option<&'static Descriptor> {
        DESCRIPTORS.iter().copied().find(|it| it.name() == name)
    }

    /// Describes a built-in or custom strategy.
    pub(crate) fn of(strategy: &'static StrategyEntry) -> Descriptor {
        let name = strategy.entry.name;
        Descriptor::find(name).copied().unwrap_or_else(|| Descriptor {
            platform: Platform::of(name),
            replaces_nodes: false,
            roles: CUSTOM_ROLES,
            ..Descriptor::new(strategy)
        })
    }
}

impl Platform {
    /// The platform of the built-in or custom strategy `name`.
    pub(crate) fn of(name: &str) -> Platform {
        let custom = CUSTOM_PLATFORMS.into_iter().find(|(prefix, _)| name.starts_with(prefix)).map(|(_, it)| it);
        first_some([Descriptor::find(name).map(|it| it.platform), custom]).unwrap_or(Platform::Own)
    }
}

/// Another strategy that a cluster may really use, if the strategy `name` was only a guess.
pub(crate) fn related(name: &str) -> &'static StrategyEntry {
    Descriptor::find(name).and_then(|it| it.related).unwrap_or(&kubeadm::KUBEADM)
}

/// Finds the values that the real tool rejects or ignores. `nodes` is the size of the largest pool that they apply to.
pub(crate) fn check_settings(values: &SettingValues, nodes: u32) -> Vec<ToolSettingProblem> {
    let found = Descriptor::find(values.entry().name).into_iter().flat_map(|it| (it.check)(values, nodes));
    found.flatten().collect_vec()
}

/// The strategies that a `[[node_pool]]` can configure, grouped by platform. The JSON Schema has this order.
pub(crate) fn pool_tools() -> Vec<&'static Descriptor> {
    let mut tools = DESCRIPTORS.iter().copied().filter(|it| it.pool_tool.is_some()).collect_vec();
    tools.dyn_sort_by_key(|it| match it.platform {
        Platform::Kops => (0, ""),
        Platform::Eks | Platform::EksAuto => (1, ""),
        Platform::Gke | Platform::Aks | Platform::Any => (2, ""),
        Platform::Own => (3, it.name()),
    });
    tools
}

/// Whether the strategy `pool` can upgrade a node pool of a cluster whose strategy is `cluster`.
pub(crate) fn can_mix(cluster: &str, pool: &str) -> bool {
    Descriptor::find(cluster).zip(Descriptor::find(pool)).is_some_and(|(cluster, pool)| cluster.accepts(pool))
}

/// The error returned when no strategy has the requested name.
#[derive(Clone, PartialEq, Eq, thiserror::Error)]
#[error("unknown strategy `{name}`")]
pub(crate) struct UnknownStrategy {
    pub name: String,
    /// The most similar known name, if one is close.
    pub nearest: Option<&'static str>,
}

debug_as_display!(UnknownStrategy, nearest);

impl UnknownStrategy {
    /// What to use instead, if the name is that of a known product or resembles that of a strategy.
    pub(crate) fn suggestion(&self) -> Option<String> {
        let is_named = |names: &str| names.split(' ').any(|name| name.eq_ignore_ascii_case(&self.name));
        match SUBSTITUTES.iter().find(|(names, _)| is_named(names)) {
            Some((_, advice)) => Some((*advice).to_owned()),
            None => self.nearest.map(|meant| format!("did you mean `{meant}`?")),
        }
    }
}

/// Looks up a built-in strategy by name.
///
/// # Errors
/// Fails if no strategy has this name. The error suggests a similar name if there is one.
pub(crate) fn find(name: &str) -> Result<&'static StrategyEntry, UnknownStrategy> {
    Descriptor::find(name).map(|it| it.strategy).ok_or_else(|| UnknownStrategy {
        name: name.to_owned(),
        nearest: full_name(name).or_else(|| nearest(name, ALL.iter().map(|strategy| strategy.entry.name))),
    })
}

/// The strategy for which `short` is one of the [`SHORT_NAMES`].
pub(crate) fn full_name(short: &str) -> Option<&'static str> {
    SHORT_NAMES.iter().find(|(_, names)| names.contains(&short)).map(|(name, _)| *name)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::SettingKind;

    #[test]
    fn every_role_names_a_setting_of_the_right_kind() {
        for tool in DESCRIPTORS {
            for (index, &(role, key)) in tool.roles.iter().enumerate() {
                let setting = tool.strategy.entry.settings.iter().find(|setting| setting.key == key);
                let setting = setting.unwrap_or_else(|| panic!("{} has no setting {key}", tool.name()));
                let fits = match role {
                    Role::Workers | Role::AllWorkers | Role::ControlPlane | Role::Surge => {
                        matches!(setting.kind, SettingKind::IntOrPercent | SettingKind::Count { .. })
                    }
                    Role::DrainTimeout
                    | Role::DrainDeadline
                    | Role::ProviderDeadline
                    | Role::Grace
                    | Role::PostDrainDelay => {
                        matches!(setting.kind, SettingKind::Duration { .. })
                    }
                    Role::DrainRetries(_) => matches!(setting.kind, SettingKind::Count { .. }),
                    Role::Evicts => matches!(setting.kind, SettingKind::Bool | SettingKind::IntOrPercent),
                    Role::SkipsEviction | Role::StopsOnDrainError | Role::EmptyDir | Role::IgnoreDaemonSets => {
                        matches!(setting.kind, SettingKind::Bool)
                    }
                };
                assert!(fits && !tool.roles[..index].contains(&(role, key)), "{}: {role:?} {key}", tool.name());
                assert!(
                    role == Role::ProviderDeadline || !setting.about.contains("Not configurable"),
                    "{}: {key}",
                    tool.name()
                );
            }
        }
    }

    #[test]
    fn per_pool_keys_are_real_settings_and_no_override_builds_the_plain_strategy() {
        for tool in DESCRIPTORS {
            let entry = tool.strategy.entry;
            assert_eq!(tool.pool_keys.is_empty(), tool.pool_tool.is_none(), "{}", entry.name);
            for key in tool.pool_keys {
                assert!(entry.settings.iter().any(|setting| setting.key == *key), "{}: {key}", entry.name);
            }
            let values = entry.defaults();
            if let Some(actor) = tool.build(&values, &[]) {
                assert_eq!(format!("{actor:?}"), format!("{:?}", (tool.strategy.build)(&values)));
            }
        }
    }

    #[test]
    fn upgrade_tools_can_share_a_cluster_within_a_provider_and_with_karpenter() {
        assert!(can_mix("eks-managed", "eksctl") && can_mix("aks-rolling", "karpenter-drift"));
        assert!(can_mix("kops", "kops") && can_mix("cluster-api", "karpenter-drift"));
        assert!(!can_mix("eks-managed", "gke-surge") && !can_mix("kops", "karpenter-drift"));
        assert!(!can_mix("kubeadm", "cluster-api") && !can_mix("kured", "kured") && !can_mix("kubeadm", "kured"));
        assert!(!can_mix("aks-auto-upgrade", "aks-rolling") && !can_mix("aks-rolling", "aks-auto-upgrade"));
    }

    #[test]
    fn the_name_of_a_custom_strategy_selects_its_platform() {
        let platforms = ["eks-auto-team", "eks-team", "kops-team", "team"].map(Platform::of);
        assert_eq!(platforms, [Platform::EksAuto, Platform::Eks, Platform::Kops, Platform::Own]);
    }

    #[test]
    fn every_strategy_is_valid_and_builds_with_default_settings() {
        for strategy in ALL {
            assert_eq!(strategy.entry.mistakes(), Vec::<String>::new());
            let actor = (strategy.build)(&strategy.entry.defaults());
            assert_eq!(format!("{actor:?}"), format!("{:?}", actor.boxed_clone()));
        }
    }

    #[test]
    fn strategy_names_are_unique_and_can_be_looked_up() {
        for strategy in ALL {
            assert!(std::ptr::eq(find(strategy.entry.name).expect("the strategy is in the catalog"), *strategy));
        }
    }

    #[test]
    fn a_misspelled_strategy_name_gets_the_closest_suggestion() {
        assert_eq!(find("kosp").expect_err("the strategy name is unknown").nearest, Some("kops"));
        assert_eq!(find("terraform").expect_err("the strategy name is unknown").nearest, None);
    }
}
