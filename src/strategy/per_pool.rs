//! Node pools with their own rolling update settings or their own upgrade tool.
//!
//! The cluster's strategy always upgrades the control plane. A pool with its own tool runs only the part of that tool's
//! procedure that upgrades workers, which is the last stage of its plan. With kOps, pools can have their own settings
//! but not their own tool.

use super::machinery::PlanExecutor;
use super::providers::{
    aks, aks_auto_upgrade, eks_auto, eks_managed, eksctl, gardener_mcm, gke_autopilot, gke_blue_green, gke_surge,
    karpenter_drift, karpenter_expiration,
};
use super::self_hosted::kops::{self, KopsReleaseBehavior};
use super::self_hosted::{cluster_api, kubeadm, kubeone, openshift_mco};
use super::{Actor, StrategyEntry};
use crate::config::SettingValues;
use crate::world::ids::PoolId;
use UpgradeToolCompatibilityGroup::*;
use UpgradeToolImplementation::*;

/// An upgrade strategy whose settings can differ between node pools.
#[derive(Debug)]
pub(crate) struct StrategyWithNodePoolOverrides {
    pub(crate) strategy: &'static StrategyEntry,
    /// The keys of the settings that a node pool may override. All other settings apply to the whole cluster.
    pub(crate) per_pool_setting_keys: &'static [&'static str],
    family: UpgradeToolCompatibilityGroup,
    implementation: UpgradeToolImplementation,
}

/// A family of upgrade tools. Tools in the same family can upgrade different node pools of one cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum UpgradeToolCompatibilityGroup {
    Eks,
    Gke,
    Aks,
    /// Karpenter, which can manage a node pool in a cluster that any of these tools except kOps upgrades.
    Karpenter,
    /// An upgrade tool whose node pools can be mixed only with Karpenter node pools.
    Standalone,
}

#[derive(Clone, Copy, Debug)]
enum UpgradeToolImplementation {
    StagedPlan(fn(&SettingValues) -> PlanExecutor),
    Kops(KopsReleaseBehavior),
}

const KOPS_PER_POOL_SETTING_KEYS: &[&str] = &["max_surge", "max_unavailable", "drain_and_terminate"];
const EKS_PER_POOL_SETTING_KEYS: &[&str] = &[
    "max_unavailable",
    "force",
    "eviction_limit",
    "post_drain_wait",
    "exclude_from_load_balancers",
    "scale_in_delay",
    "node_timeout",
];
const AKS_PER_POOL_SETTING_KEYS: &[&str] = &[
    "max_surge",
    "max_unavailable",
    "drain_timeout",
    "node_soak_duration",
    "undrainable_node_behavior",
    "max_blocked_nodes",
    "node_timeout",
];

const fn per_pool_strategy_from_plan_builder(
    strategy: &'static StrategyEntry,
    family: UpgradeToolCompatibilityGroup,
    build_executor: fn(&SettingValues) -> PlanExecutor,
    per_pool_setting_keys: &'static [&'static str],
) -> StrategyWithNodePoolOverrides {
    let implementation = StagedPlan(build_executor);
    StrategyWithNodePoolOverrides { strategy, per_pool_setting_keys, family, implementation }
}

const fn per_pool_strategy_for_kops_release(
    strategy: &'static StrategyEntry,
    release: KopsReleaseBehavior,
) -> StrategyWithNodePoolOverrides {
    StrategyWithNodePoolOverrides {
        strategy,
        per_pool_setting_keys: KOPS_PER_POOL_SETTING_KEYS,
        family: Standalone,
        implementation: Kops(release),
    }
}

/// Every strategy that a `[[node_pool]]` can configure.
pub(crate) static PER_POOL_UPGRADE_TOOLS: &[StrategyWithNodePoolOverrides] = &[
    per_pool_strategy_for_kops_release(&kops::KOPS, KopsReleaseBehavior::SINCE_KOPS_1_32),
    per_pool_strategy_for_kops_release(&kops::KOPS_1_30, KopsReleaseBehavior::KOPS_1_24_TO_1_30),
    per_pool_strategy_for_kops_release(&kops::KOPS_1_15, KopsReleaseBehavior::KOPS_1_15_RELEASE),
    per_pool_strategy_for_kops_release(&kops::KOPS_2018, KopsReleaseBehavior::KOPS_1_9_TO_1_12),
    per_pool_strategy_from_plan_builder(
        &eks_managed::EKS_MANAGED,
        Eks,
        |it| PlanExecutor::new(eks_managed::eks_managed_upgrade_plan(it, true)),
        EKS_PER_POOL_SETTING_KEYS,
    ),
    per_pool_strategy_from_plan_builder(
        &eks_managed::EKS_MANAGED_MINIMAL,
        Eks,
        |it| PlanExecutor::new(eks_managed::eks_managed_upgrade_plan(it, false)),
        EKS_PER_POOL_SETTING_KEYS,
    ),
    per_pool_strategy_from_plan_builder(
        &eks_auto::EKS_AUTO,
        Eks,
        eks_auto::eks_auto_mode_upgrade_tool,
        &["budget", "termination_grace_period", "command_timeout"],
    ),
    per_pool_strategy_from_plan_builder(
        &eksctl::EKSCTL,
        Eks,
        eksctl::eksctl_upgrade_tool,
        &["parallel", "drain_timeout", "max_grace_period", "disable_eviction"],
    ),
    per_pool_strategy_from_plan_builder(
        &gke_surge::GKE_SURGE,
        Gke,
        |it| PlanExecutor::new(gke_surge::gke_surge_upgrade_plan(it)),
        &["max_surge", "max_unavailable", "drain_limit", "node_timeout"],
    ),
    per_pool_strategy_from_plan_builder(
        &gke_blue_green::GKE_BLUE_GREEN,
        Gke,
        |it| PlanExecutor::new(gke_blue_green::gke_blue_green_plan(it)),
        &["batch", "batch_soak_duration", "node_pool_soak_duration", "drain_limit", "node_timeout"],
    ),
    per_pool_strategy_from_plan_builder(
        &gke_autopilot::GKE_AUTOPILOT,
        Gke,
        gke_autopilot::gke_autopilot_upgrade_tool,
        &["nodes_at_once", "spot", "drain_limit"],
    ),
    per_pool_strategy_from_plan_builder(
        &aks::AKS_ROLLING,
        Aks,
        |it| PlanExecutor::new(aks::aks_rolling_upgrade_plan(it)),
        AKS_PER_POOL_SETTING_KEYS,
    ),
    per_pool_strategy_from_plan_builder(
        &aks::AKS_BLUE_GREEN,
        Aks,
        |it| PlanExecutor::new(aks::aks_blue_green_plan(it)),
        &["drain_batch_size", "drain_timeout", "batch_soak_duration", "final_soak_duration"],
    ),
    per_pool_strategy_from_plan_builder(
        &aks_auto_upgrade::AKS_AUTO_UPGRADE,
        Standalone,
        |it| PlanExecutor::new(aks_auto_upgrade::aks_auto_upgrade_plan(it)),
        AKS_PER_POOL_SETTING_KEYS,
    ),
    per_pool_strategy_from_plan_builder(
        &karpenter_drift::KARPENTER_DRIFT,
        Karpenter,
        karpenter_drift::karpenter_drift_tool,
        &["budget", "scheduled_budget", "schedule", "duration", "termination_grace_period", "command_timeout"],
    ),
    per_pool_strategy_from_plan_builder(
        &karpenter_expiration::KARPENTER_EXPIRATION,
        Karpenter,
        karpenter_expiration::karpenter_expiration_tool,
        &["of_one_age", "termination_grace_period"],
    ),
    per_pool_strategy_from_plan_builder(
        &cluster_api::CLUSTER_API,
        Standalone,
        |it| PlanExecutor::new(cluster_api::cluster_api_upgrade_plan(it)),
        &["max_surge", "max_unavailable", "min_ready_seconds", "node_drain_timeout"],
    ),
    per_pool_strategy_from_plan_builder(
        &gardener_mcm::GARDENER_MCM,
        Standalone,
        |it| PlanExecutor::new(gardener_mcm::gardener_upgrade_plan(it)),
        &["max_surge", "max_unavailable", "machine_creation_timeout", "machine_drain_timeout", "max_evict_retries"],
    ),
    per_pool_strategy_from_plan_builder(
        &kubeadm::KUBEADM,
        Standalone,
        |it| PlanExecutor::new(kubeadm::kubeadm_upgrade_plan(it)),
        &["workers_at_once", "drain_timeout"],
    ),
    per_pool_strategy_from_plan_builder(
        &kubeone::KUBEONE,
        Standalone,
        |it| PlanExecutor::new(kubeone::kubeone_upgrade_plan(it)),
        &["max_surge", "max_unavailable"],
    ),
    per_pool_strategy_from_plan_builder(
        &openshift_mco::OPENSHIFT_MCO,
        Standalone,
        |it| PlanExecutor::new(openshift_mco::openshift_upgrade_plan(it)),
        &["max_unavailable"],
    ),
];

/// A node pool's upgrade tool, with a value for each of the tool's settings.
#[derive(Clone, Debug)]
pub(crate) struct NodePoolUpgradeConfig {
    pub(crate) pool: PoolId,
    pub(crate) upgrade_tool: &'static StrategyWithNodePoolOverrides,
    pub(crate) setting_values: SettingValues,
}

impl StrategyWithNodePoolOverrides {
    pub(crate) fn find(name: &str) -> Option<&'static StrategyWithNodePoolOverrides> {
        PER_POOL_UPGRADE_TOOLS.iter().find(|tool| tool.strategy_name() == name)
    }

    pub(crate) fn strategy_name(&self) -> &'static str {
        self.strategy.entry.name
    }

    /// Whether a cluster that this tool upgrades may have a node pool that the tool `other` upgrades.
    pub(crate) fn can_combine_with(&self, other: &StrategyWithNodePoolOverrides) -> bool {
        let is_related = other.family == Karpenter || other.family == self.family && self.family != Standalone;
        self.strategy_name() == other.strategy_name() || is_related && matches!(self.implementation, StagedPlan(_))
    }

    /// Builds the upgrade tool of a cluster in which `pools` have their own settings or tool. The tool of each pool
    /// must be [compatible](Self::can_combine_with) with this one.
    pub(crate) fn build_actor(&self, values: &SettingValues, pools: &[NodePoolUpgradeConfig]) -> Box<dyn Actor> {
        match self.implementation {
            Kops(release) => {
                let overrides = pools.iter().map(|own| (own.pool, &own.setting_values));
                kops::build_kops_with_pool_overrides(values, release, overrides)
            }
            StagedPlan(build) => {
                let add = |run: PlanExecutor, own: &NodePoolUpgradeConfig| match own.upgrade_tool.implementation {
                    StagedPlan(build) => run.with_executor_for_node_pool(own.pool, &build(&own.setting_values)),
                    Kops(_) => run,
                };
                Box::new(pools.iter().fold(build(values), add))
            }
        }
    }
}

/// Whether the strategy named `pool_strategy` can upgrade a node pool of a cluster whose strategy is named
/// `cluster_strategy`.
pub(crate) fn is_pool_strategy_allowed_in_cluster(cluster_strategy: &str, pool_strategy: &str) -> bool {
    StrategyWithNodePoolOverrides::find(cluster_strategy)
        .zip(StrategyWithNodePoolOverrides::find(pool_strategy))
        .is_some_and(|(cluster_strategy, pool_strategy)| cluster_strategy.can_combine_with(pool_strategy))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn per_pool_keys_are_real_settings_and_no_override_builds_the_plain_strategy() {
        for tool in PER_POOL_UPGRADE_TOOLS {
            let entry = tool.strategy.entry;
            for key in tool.per_pool_setting_keys {
                assert!(entry.settings.iter().any(|setting| setting.key == *key), "{}: {key}", entry.name);
            }
            let values = entry.defaults();
            assert_eq!(
                format!("{:?}", tool.build_actor(&values, &[])),
                format!("{:?}", (tool.strategy.build)(&values))
            );
        }
    }

    #[test]
    fn upgrade_tools_can_share_a_cluster_within_a_provider_and_with_karpenter() {
        assert!(
            is_pool_strategy_allowed_in_cluster("eks-managed", "eksctl")
                && is_pool_strategy_allowed_in_cluster("aks-rolling", "karpenter-drift")
        );
        assert!(
            is_pool_strategy_allowed_in_cluster("kops", "kops")
                && is_pool_strategy_allowed_in_cluster("cluster-api", "karpenter-drift")
        );
        assert!(
            !is_pool_strategy_allowed_in_cluster("eks-managed", "gke-surge")
                && !is_pool_strategy_allowed_in_cluster("kops", "karpenter-drift")
        );
        assert!(
            !is_pool_strategy_allowed_in_cluster("kubeadm", "cluster-api")
                && !is_pool_strategy_allowed_in_cluster("kured", "kured")
        );
    }
}
