//! `kops reconcile cluster` and its predecessor `kops rolling-update cluster`: one state machine with presets for four
//! ranges of kOps releases.
//!
//! Sources: kops `pkg/instancegroups/{rollingupdate,instancegroups,settings}.go`, `pkg/validation/validate_cluster.go`,
//! `cmd/kops/{rolling-update,reconcile,update}_cluster.go`, `docs/tutorial/upgrading-kubernetes.md`, and their versions
//! from 2017 to 2020. Not simulated: bastions, interactive runs, warm pools, Karpenter and API-server-only instance
//! groups, and clouds that reuse node names (where kOps deletes the Node object first).

mod group;
mod instance_update;
pub(crate) mod release;
mod replacement;
pub(crate) mod rolling_update;
pub(crate) mod settings;
#[cfg(test)]
mod tests;
mod validation_loop;

use crate::base::Collect;
use crate::config::{CatalogEntry, Setting, SettingValues};
use crate::strategy::actor::Actor;
use crate::strategy::checks::setting_checks::warn_progress;
use crate::strategy::entry::descriptor::{Descriptor, Platform, PoolTool, PoolValues, Role};
use crate::strategy::entry::{StrategyEntry, TargetVersionUse};
use rolling_update::RollingUpdate;
use settings::{KopsPresetDefaults, KopsReleaseBehavior, KopsSettings, kops_settings_for_preset};

/// The `kops` strategy: current kOps releases.
pub(crate) static KOPS: StrategyEntry = StrategyEntry {
    entry: &KOPS_CATALOG_ENTRY,
    build: |values| build_kops_actor(values, KopsReleaseBehavior::SINCE_KOPS_1_32),
    target: TargetVersionUse::Needed,
    hides_etcd: false,
};

pub(crate) static DESCRIPTOR: Descriptor = Descriptor {
    platform: Platform::Kops,
    plane_pauses: &[settings::POST_DRAIN_DELAY.key, settings::CONTROL_PLANE_INTERVAL.key],
    worker_pauses: &[settings::POST_DRAIN_DELAY.key, settings::NODE_INTERVAL.key],
    roles: &[
        (Role::Workers, settings::MAX_UNAVAILABLE.key),
        (Role::Workers, settings::MAX_SURGE.key),
        (Role::Surge, settings::MAX_SURGE.key),
        (Role::DrainTimeout, settings::DRAIN_TIMEOUT.key),
        (Role::SkipsEviction, settings::CLOUDONLY.key),
        (Role::StopsOnDrainError, settings::FAIL_ON_DRAIN_ERROR.key),
        (Role::PostDrainDelay, settings::POST_DRAIN_DELAY.key),
    ],
    // Only a warning: a saved scenario lists the default `max_unavailable` of 0, which kOps raises to 1 if there is no
    // surge. Source: kops pkg/apis/kops/validation/validation.go and pkg/instancegroups/settings.go.
    check: |values, _| {
        vec![values.location(settings::MAX_UNAVAILABLE.key).and(warn_progress(
            values,
            settings::MAX_SURGE,
            settings::MAX_UNAVAILABLE,
            "kOps",
        ))]
    },
    pool_keys: &[settings::MAX_SURGE.key, settings::MAX_UNAVAILABLE.key, settings::DRAIN_AND_TERMINATE.key],
    pool_tool: Some(PoolTool::Actor(|values, pools| {
        build_with_pools(values, pools, KopsReleaseBehavior::SINCE_KOPS_1_32)
    })),
    settle_defaults: settings::settle_defaults,
    rollback: Some(&crate::strategy::layers::rollback::KOPS),
    ..Descriptor::new(&KOPS)
};

/// The `kops-1.30` strategy: kOps 1.24 to 1.30.
pub(crate) static KOPS_1_30: StrategyEntry = StrategyEntry {
    entry: &KOPS_1_30_CATALOG_ENTRY,
    build: |values| build_kops_actor(values, KopsReleaseBehavior::KOPS_1_24_TO_1_30),
    target: TargetVersionUse::Needed,
    hides_etcd: false,
};

pub(crate) static V1_30: Descriptor = Descriptor {
    strategy: &KOPS_1_30,
    pool_tool: Some(PoolTool::Actor(|values, pools| {
        build_with_pools(values, pools, KopsReleaseBehavior::KOPS_1_24_TO_1_30)
    })),
    ..DESCRIPTOR
};

/// The `kops-1.15` strategy: kOps 1.15, which validates the cluster between nodes instead of waiting for minutes.
pub(crate) static KOPS_1_15: StrategyEntry = StrategyEntry {
    entry: &KOPS_1_15_CATALOG_ENTRY,
    build: |values| build_kops_actor(values, KopsReleaseBehavior::KOPS_1_15_RELEASE),
    target: TargetVersionUse::Needed,
    hides_etcd: false,
};

pub(crate) static V1_15: Descriptor = Descriptor {
    strategy: &KOPS_1_15,
    check: |_, _| Vec::new(),
    pool_tool: Some(PoolTool::Actor(|values, pools| {
        build_with_pools(values, pools, KopsReleaseBehavior::KOPS_1_15_RELEASE)
    })),
    ..DESCRIPTOR
};

/// The `kops-2018` strategy: kOps 1.9 to 1.12.
pub(crate) static KOPS_2018: StrategyEntry = StrategyEntry {
    entry: &KOPS_2018_CATALOG_ENTRY,
    build: |values| build_kops_actor(values, KopsReleaseBehavior::KOPS_1_9_TO_1_12),
    target: TargetVersionUse::Needed,
    hides_etcd: false,
};

pub(crate) static V2018: Descriptor = Descriptor {
    strategy: &KOPS_2018,
    pool_tool: Some(PoolTool::Actor(|values, pools| {
        build_with_pools(values, pools, KopsReleaseBehavior::KOPS_1_9_TO_1_12)
    })),
    ..V1_15
};

fn build_kops_actor(values: &SettingValues, release: KopsReleaseBehavior) -> Box<dyn Actor> {
    Box::new(RollingUpdate::new(KopsSettings::from_values(values, release)))
}

/// Builds the kOps upgrade tool for a cluster in which some instance groups have their own `rollingUpdate`.
fn build_with_pools(values: &SettingValues, pools: &PoolValues<'_>, release: KopsReleaseBehavior) -> Box<dyn Actor> {
    let pools = pools.iter().map(|(pool, own)| (*pool, KopsSettings::from_values(own, release))).collect_plain();
    Box::new(RollingUpdate::new(KopsSettings::from_values(values, release)).with_pool_settings(pools))
}

static KOPS_CATALOG_ENTRY: CatalogEntry = CatalogEntry {
    name: "kops",
    about: "Current kOps (`kops reconcile cluster`): replaces control-plane nodes, then workers with one surge node.",
    details: "kOps updates the control plane's launch templates and replaces those nodes one at a time. Only then does \
              it update the workers' templates, so no new worker is newer than an API server. Worker instance groups \
              are replaced in name order.\n\nFor each group, kOps validates the cluster, adds a PreferNoSchedule taint \
              to the old nodes, and detaches one worker so that its replacement starts first. Each node is cordoned, \
              excluded from load balancers, drained for up to 15 minutes and terminated. For a control-plane node, \
              kOps waits until it has left the API load balancer. The cluster must pass validation twice before the \
              next node.\n\nAn error in a control-plane group or a validation timeout stops the upgrade. After a \
              failed drain, the instance is terminated with its remaining pods. If `instance_groups`, `instance_group_roles`, `force` or \
              `cloudonly` is set, this strategy simulates `kops update cluster --ignore-kubelet-version-skew` followed \
              by `kops rolling-update cluster` on the selected groups. That command abandons a worker instance \
              group after a failed drain.",
    settings: RECONCILE_SETTINGS,
    sources: KOPS_CODE_CITATIONS,
};

static KOPS_1_30_CATALOG_ENTRY: CatalogEntry = CatalogEntry {
    name: "kops-1.30",
    about: "kOps 1.24 to 1.30 (`update cluster`, then `rolling-update cluster`): new workers can be newer than the \
            control plane.",
    details: "kOps 1.24 to 1.30 works like the `kops` strategy, but `kops update cluster` updates the control-plane \
              and worker launch templates together. A worker launched during the control-plane upgrade, for example \
              by an autoscaler, already runs the new version. A validation that passes on the first attempt after the \
              timeout still counts as a success. A failed drain abandons the instance group.",
    settings: ROLLING_UPDATE_SETTINGS,
    sources: KOPS_CODE_CITATIONS,
};

static RECONCILE_SETTINGS: &[Setting] =
    &kops_settings_for_preset(&KopsPresetDefaults { fail_on_drain_error: "false", ..ROLLING_UPDATE_DEFAULTS });
static ROLLING_UPDATE_SETTINGS: &[Setting] = &kops_settings_for_preset(&ROLLING_UPDATE_DEFAULTS);

const ROLLING_UPDATE_DEFAULTS: KopsPresetDefaults = KopsPresetDefaults {
    control_plane_interval: "\"15s\"",
    node_interval: "\"15s\"",
    post_drain_delay: "\"5s\"",
    validation_timeout: "\"15m\"",
    validate_count: "2",
    drain_timeout: "\"15m\"",
    fail_on_drain_error: "true",
    max_surge: "1",
    max_unavailable: "0",
    deregister_control_plane: "true",
};

static KOPS_1_15_CATALOG_ENTRY: CatalogEntry = CatalogEntry {
    name: "kops-1.15",
    about: "kOps 1.15: short waits, one validation between nodes, no surge, no drain timeout.",
    details: "kOps 1.15 works like the `kops` strategy, but without PreferNoSchedule taints, surge or load balancer \
         deregistration. Each instance group starts with one validation, which is not retried. A problem in any \
         instance group fails validation, and validation stops exactly at its timeout. An error in a worker instance \
         group abandons only that group.",
    settings: KOPS_1_15_SETTINGS,
    sources: KOPS_CODE_CITATIONS,
};

static KOPS_1_15_SETTINGS: &[Setting] = &kops_settings_for_preset(&KopsPresetDefaults {
    control_plane_interval: "\"15s\"",
    node_interval: "\"15s\"",
    post_drain_delay: "\"5s\"",
    validation_timeout: "\"15m\"",
    validate_count: "1",
    drain_timeout: "\"0s\"",
    fail_on_drain_error: "true",
    max_surge: "0",
    max_unavailable: "1",
    deregister_control_plane: "false",
});

static KOPS_2018_CATALOG_ENTRY: CatalogEntry = CatalogEntry {
    name: "kops-2018",
    about: "kOps 1.9 to 1.12: long fixed waits, one validation, and control-plane errors do not stop the upgrade.",
    details: "kOps 1.9 to 1.12 works like the `kops-1.15` strategy, but waits five minutes after each control-plane \
              node, four minutes after each worker and 90 seconds after each drain. After an error in a control-plane \
              instance group, kOps continues with the next group, as in 1.9. Each group starts with one validation, \
              so it proceeds only if the cluster looks healthy.",
    settings: KOPS_2018_SETTINGS,
    sources: KOPS_CODE_CITATIONS,
};

static KOPS_2018_SETTINGS: &[Setting] = &kops_settings_for_preset(&KopsPresetDefaults {
    control_plane_interval: "\"5m\"",
    node_interval: "\"4m\"",
    post_drain_delay: "\"90s\"",
    validation_timeout: "\"5m\"",
    validate_count: "1",
    drain_timeout: "\"0s\"",
    fail_on_drain_error: "true",
    max_surge: "0",
    max_unavailable: "1",
    deregister_control_plane: "false",
});

const KOPS_CODE_CITATIONS: &[&str] = &[
    "kops pkg/instancegroups/rollingupdate.go",
    "kops pkg/instancegroups/instancegroups.go",
    "kops pkg/validation/validate_cluster.go",
    "kops cmd/kops/rolling-update_cluster.go",
    "kops cmd/kops/reconcile_cluster.go",
    "kops cmd/kops/reconcile_cluster.go, update_cluster.go: checkControlPlaneRunningVersion",
    "kops PRs 6747, 8021, 8088",
];
