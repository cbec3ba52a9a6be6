//! The catalog of built-in upgrade strategies.

pub use super::entry::{StrategyEntry, TargetVersionUse, TargetVersionUse as Target};
use super::manual::{baselines, by_hand, kubectl_drain, none, own_plan, second_pool};
use super::providers::{
    aks, aks_auto_upgrade, eks_auto, eks_managed, eksctl, gardener_mcm, gke_autopilot, gke_blue_green, gke_surge,
    karpenter_drift, karpenter_expiration,
};
use super::runbook;
use super::self_hosted::{
    cluster_api, k0s_autopilot, kops, kubeadm, kubeone, kubespray, kured, microk8s, openshift_mco, rancher,
    system_upgrade_controller, talos,
};
use crate::config::nearest;

/// All built-in upgrade strategies, in the order in which the documentation lists them.
pub static CATALOG: &[&StrategyEntry] = &[
    &kops::KOPS,
    &kops::KOPS_1_30,
    &kops::KOPS_1_15,
    &kops::KOPS_2018,
    &by_hand::BY_HAND,
    &kubectl_drain::KUBECTL_DRAIN,
    &none::NONE,
    &kubeadm::KUBEADM,
    &kubespray::KUBESPRAY,
    &cluster_api::CLUSTER_API,
    &gke_surge::GKE_SURGE,
    &gke_blue_green::GKE_BLUE_GREEN,
    &gke_autopilot::GKE_AUTOPILOT,
    &eks_managed::EKS_MANAGED,
    &eks_managed::EKS_MANAGED_MINIMAL,
    &eks_auto::EKS_AUTO,
    &eksctl::EKSCTL,
    &aks::AKS_ROLLING,
    &aks::AKS_BLUE_GREEN,
    &aks_auto_upgrade::AKS_AUTO_UPGRADE,
    &karpenter_drift::KARPENTER_DRIFT,
    &karpenter_expiration::KARPENTER_EXPIRATION,
    &kured::KURED,
    &system_upgrade_controller::SYSTEM_UPGRADE_CONTROLLER,
    &rancher::RANCHER,
    &k0s_autopilot::K0S_AUTOPILOT,
    &microk8s::MICROK8S,
    &kubeone::KUBEONE,
    &talos::TALOS_K8S,
    &talos::TALOS_OS,
    &talos::TALOS_OS_1_12,
    &openshift_mco::OPENSHIFT_MCO,
    &gardener_mcm::GARDENER_MCM,
    &second_pool::BLUE_GREEN_MANUAL,
    &second_pool::CANARY_POOL,
    &own_plan::PLAN,
    &runbook::RUNBOOK_STRATEGY,
    &baselines::IN_PLACE_NO_DRAIN,
    &baselines::BIG_BANG,
    &baselines::MASTERS_PARALLEL,
    &baselines::DELETE_DRAIN,
];

/// The strategies that upgrade nodes in place and preserve their disks.
static IN_PLACE_STRATEGIES: &[&StrategyEntry] = &[
    &by_hand::BY_HAND,
    &kubectl_drain::KUBECTL_DRAIN,
    &none::NONE,
    &kubeadm::KUBEADM,
    &kubespray::KUBESPRAY,
    &kured::KURED,
    &system_upgrade_controller::SYSTEM_UPGRADE_CONTROLLER,
    &rancher::RANCHER,
    &k0s_autopilot::K0S_AUTOPILOT,
    &microk8s::MICROK8S,
    &talos::TALOS_K8S,
    &talos::TALOS_OS,
    &talos::TALOS_OS_1_12,
    &openshift_mco::OPENSHIFT_MCO,
    &baselines::IN_PLACE_NO_DRAIN,
];

impl StrategyEntry {
    /// Whether the strategy replaces nodes or wipes their disks. False for custom strategies and plans, whose behavior
    /// is not known in advance.
    pub fn replaces_machines(&self) -> bool {
        let among = |all: &[&StrategyEntry]| all.iter().any(|other| std::ptr::eq(*other, self));
        among(CATALOG) && !among(IN_PLACE_STRATEGIES) && !among(&[&own_plan::PLAN, &runbook::RUNBOOK_STRATEGY])
    }
}

/// The error returned when no strategy has the requested name.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("unknown strategy `{name}`")]
pub struct UnknownStrategy {
    /// The strategy name that was not found.
    pub name: String,
    /// The most similar known name, if one is close.
    pub nearest: Option<&'static str>,
}

/// Looks up a built-in strategy by name.
///
/// # Errors
/// Fails if no strategy has this name. The error suggests a similar name if there is one.
pub fn find(name: &str) -> Result<&'static StrategyEntry, UnknownStrategy> {
    let known = CATALOG.iter().find(|strategy| strategy.entry.name == name);
    known.copied().ok_or_else(|| UnknownStrategy {
        name: name.to_owned(),
        nearest: nearest(name, CATALOG.iter().map(|strategy| strategy.entry.name)),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_strategy_is_valid_and_builds_with_default_settings() {
        for strategy in CATALOG {
            assert_eq!(strategy.entry.mistakes(), Vec::<String>::new());
            let actor = (strategy.build)(&strategy.entry.defaults());
            assert_eq!(format!("{actor:?}"), format!("{:?}", actor.boxed_clone()));
        }
    }

    #[test]
    fn strategy_names_are_unique_and_can_be_looked_up() {
        for strategy in CATALOG {
            assert!(std::ptr::eq(find(strategy.entry.name).expect("the strategy is in the catalog"), *strategy));
        }
    }

    #[test]
    fn a_misspelled_strategy_name_gets_the_closest_suggestion() {
        assert_eq!(find("kosp").expect_err("the strategy name is unknown").nearest, Some("kops"));
        assert_eq!(find("terraform").expect_err("the strategy name is unknown").nearest, None);
    }
}
