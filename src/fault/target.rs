//! Fault targets: parses names such as `workers-2` or `etcd-leader`, and defines the objects that they resolve to.

use std::fmt;

use crate::base::{Collect, Id};
use crate::config::nearest;
use crate::world::ids::{AppId, MasterId, NodeId, PodId, PoolId, WebhookId, ZoneId};
use crate::world::spec::Spec;
use crate::world::spec::app::AppSpec;
use crate::world::spec::cluster::PoolSpec;

/// The type of target that a fault kind accepts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FaultTargetKind {
    /// A node: `master-2`, `workers-1`, a role such as `etcd-leader`, or `host-of:web-0`.
    Node,
    /// A node, for volume faults. `rollproof prove` skips these faults if no workload has an attachable volume.
    VolumeHost,
    /// The processes on a control-plane node: `master-2` or a role such as `etcd-leader`.
    Master,
    /// A pod, such as `web-0`.
    Pod,
    /// The Kubernetes API as a whole. The fault takes no target.
    Api,
    /// The tool that performs the cluster upgrade, such as kOps. The fault takes no target.
    Plan,
    /// A zone, such as `zone-1`.
    Zone,
    /// A node group: a node pool such as `workers`, or `masters` for the control plane.
    Group,
    /// The cloud account. The fault takes no target.
    Account,
    /// A workload, such as `web`.
    App,
    /// An admission webhook, given by name.
    Webhook,
    /// A cluster-wide service, such as DNS. The fault takes no target.
    Cluster,
}

/// A fault's target as given in the scenario. It is resolved to a concrete object (`ResolvedTarget`) at injection time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FaultTarget {
    /// The control-plane node with this index, or its processes. After a replacement, this means the new node.
    Master(MasterId),
    /// The node at a given position in a node pool at injection time.
    Machine {
        /// The node pool.
        pool: PoolId,
        /// The zero-based position in the node pool.
        slot: u32,
    },
    /// One of a workload's pods, selected by age at injection time.
    Pod {
        /// The pod's workload.
        app: AppId,
        /// The pod's zero-based position among the workload's pods, ordered by age.
        ordinal: u32,
    },
    /// The control-plane node whose etcd member is the leader at injection time.
    EtcdLeader,
    /// The control-plane node whose kube-controller-manager is the leader at injection time.
    ControllerManagerLeader,
    /// The control-plane node whose kube-scheduler is the leader at injection time.
    SchedulerLeader,
    /// The Kubernetes API as a whole.
    Api,
    /// The tool that performs the cluster upgrade, such as kOps.
    Plan,
    /// The node that runs the given pod at injection time.
    HostOf {
        /// The pod's workload.
        app: AppId,
        /// The pod's zero-based position among the workload's pods, ordered by age.
        ordinal: u32,
    },
    /// An availability zone.
    Zone(ZoneId),
    /// A node pool's node group, or the control plane's if `None`.
    Group(Option<PoolId>),
    /// The cloud account.
    Account,
    /// A workload.
    App(AppId),
    /// An admission webhook.
    Webhook(WebhookId),
    /// A cluster-wide service, such as DNS or the image registry.
    Cluster,
}

/// The concrete object that a fault's target resolved to at injection time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ResolvedTarget {
    /// The processes on a control-plane node.
    Master(MasterId),
    /// A node.
    Node(NodeId),
    /// A pod.
    Pod(PodId),
    /// The Kubernetes API as a whole.
    Api,
    /// The tool that performs the cluster upgrade, such as kOps.
    Plan,
    /// An availability zone.
    Zone(ZoneId),
    /// A node pool's node group, or the control plane's if `None`.
    Group(Option<PoolId>),
    /// The cloud account.
    Account,
    /// A workload.
    App(AppId),
    /// The workload that serves an admission webhook.
    Backend(AppId),
    /// A cluster-wide service, such as DNS or the image registry.
    Cluster,
}

/// Target labels that select a control-plane node by its leader role.
const LEADER_FAULT_TARGETS_BY_NAME: [(&str, FaultTarget); 3] = [
    ("etcd-leader", FaultTarget::EtcdLeader),
    ("kcm-leader", FaultTarget::ControllerManagerLeader),
    ("scheduler-leader", FaultTarget::SchedulerLeader),
];

/// Label prefix that selects the node running a pod, as in `host-of:web-0`.
const HOST_OF_PREFIX: &str = "host-of:";

/// The name that selects the control plane's node group as a fault target.
const CONTROL_PLANE_TARGET_NAME: &str = "masters";

/// Maximum number of valid fault targets listed in an unknown-target error. All are considered for suggestions.
const MAX_LISTED_FAULT_TARGETS: usize = 6;

/// The error for a label that names no valid target for the fault kind.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{what}")]
pub struct UnknownTarget {
    /// A message that says why the fault's target is invalid.
    pub what: String,
    /// A suggestion for how to name a valid fault target.
    pub help: String,
}

impl FaultTarget {
    /// The workload that the target names.
    pub(crate) const fn workload(self) -> Option<AppId> {
        let (FaultTarget::App(app) | FaultTarget::Pod { app, .. } | FaultTarget::HostOf { app, .. }) = self else {
            return None;
        };
        Some(app)
    }

    /// Parses a target label for a fault kind that accepts targets of type `target_kind`.
    ///
    /// # Errors
    /// Returns an error with a suggestion if no such target has this label.
    pub fn resolve(label: &str, target_kind: FaultTargetKind, spec: &Spec) -> Result<FaultTarget, UnknownTarget> {
        let found = match target_kind {
            FaultTargetKind::Node | FaultTargetKind::VolumeHost => parse_control_plane_node(label, spec)
                .or_else(|| parse_leader_role(label))
                .or_else(|| parse_node_target(label, spec))
                .or_else(|| {
                    let pod = label.strip_prefix(HOST_OF_PREFIX)?;
                    host_node_target_of(parse_pod_target(pod, spec)?)
                }),
            FaultTargetKind::Master => parse_control_plane_node(label, spec).or_else(|| parse_leader_role(label)),
            FaultTargetKind::Pod => parse_pod_target(label, spec),
            FaultTargetKind::Zone => parse_zone_target(label, spec),
            FaultTargetKind::Group => parse_node_group_target(label, spec),
            FaultTargetKind::App => parse_workload_target(label, spec),
            FaultTargetKind::Webhook => parse_webhook_target(label, spec),
            FaultTargetKind::Api | FaultTargetKind::Account | FaultTargetKind::Plan | FaultTargetKind::Cluster => None,
        };
        found.ok_or_else(|| unknown_target_error(label, target_kind, spec))
    }

    /// Returns every target of type `target_kind` in the initial cluster. Roles such as `etcd-leader` are not included.
    pub fn all(target_kind: FaultTargetKind, spec: &Spec) -> Vec<FaultTarget> {
        let masters = (0..spec.control_plane.replicas).map(|slot| FaultTarget::Master(MasterId(slot)));
        let has_attached_volume = || spec.apps.iter().any(|app| app.volume.is_some_and(|volume| !volume.on_node));
        match target_kind {
            FaultTargetKind::Api => vec![FaultTarget::Api],
            FaultTargetKind::Account => vec![FaultTarget::Account],
            FaultTargetKind::Plan => vec![FaultTarget::Plan],
            FaultTargetKind::Cluster => vec![FaultTarget::Cluster],
            FaultTargetKind::App => spec.apps.ids().map(FaultTarget::App).collect_vec(),
            FaultTargetKind::Webhook => spec.webhooks.ids().map(FaultTarget::Webhook).collect_vec(),
            FaultTargetKind::Group => {
                let pools = spec.pools.entries().map(|(pool, _)| FaultTarget::Group(Some(pool)));
                std::iter::once(FaultTarget::Group(None)).chain(pools).collect_vec()
            }
            FaultTargetKind::Zone => (0..zone_count(spec)).map(|zone| FaultTarget::Zone(ZoneId(zone))).collect_vec(),
            FaultTargetKind::Master => masters.collect_vec(),
            FaultTargetKind::VolumeHost if !has_attached_volume() => Vec::new(),
            FaultTargetKind::Node | FaultTargetKind::VolumeHost => {
                let machines =
                    |(pool, of): (PoolId, &PoolSpec)| (0..of.count).map(move |slot| Self::Machine { pool, slot });
                masters.chain(spec.pools.entries().flat_map(machines)).collect_vec()
            }
            FaultTargetKind::Pod => {
                let pods =
                    |(app, of): (AppId, &AppSpec)| (0..of.replicas).map(move |ordinal| Self::Pod { app, ordinal });
                spec.apps.entries().flat_map(pods).collect_vec()
            }
        }
    }

    /// Returns the target's label as written in scenarios, or an empty string if the fault takes no target.
    pub fn label(&self, spec: &Spec) -> String {
        match self {
            FaultTarget::Master(master) => format!("master-{}", master.0 + 1),
            FaultTarget::Machine { pool, slot } => format!("{}-{}", spec.pools[*pool].name, slot + 1),
            FaultTarget::Pod { app, ordinal } => format!("{}-{ordinal}", spec.apps[*app].name),
            FaultTarget::EtcdLeader => LEADER_FAULT_TARGETS_BY_NAME[0].0.to_owned(),
            FaultTarget::ControllerManagerLeader => LEADER_FAULT_TARGETS_BY_NAME[1].0.to_owned(),
            FaultTarget::SchedulerLeader => LEADER_FAULT_TARGETS_BY_NAME[2].0.to_owned(),
            FaultTarget::Api | FaultTarget::Plan | FaultTarget::Account | FaultTarget::Cluster => String::new(),
            FaultTarget::App(app) => spec.apps[*app].name.clone(),
            FaultTarget::Webhook(webhook) => spec.webhooks[*webhook].name.clone(),
            FaultTarget::HostOf { app, ordinal } => {
                format!("{HOST_OF_PREFIX}{}-{ordinal}", spec.apps[*app].name)
            }
            FaultTarget::Zone(zone) => format!("zone-{}", zone.0 + 1),
            FaultTarget::Group(pool) => {
                pool.map_or(CONTROL_PLANE_TARGET_NAME.to_owned(), |pool| spec.pools[pool].name.clone())
            }
        }
    }
}

impl FaultTargetKind {
    /// Returns the only possible target of a kind of fault that has no `target` key.
    pub(crate) const fn implicit_target(self) -> Option<FaultTarget> {
        match self {
            Self::Api => Some(FaultTarget::Api),
            Self::Plan => Some(FaultTarget::Plan),
            Self::Account => Some(FaultTarget::Account),
            Self::Cluster => Some(FaultTarget::Cluster),
            Self::Node | Self::VolumeHost | Self::Master | Self::Pod => None,
            Self::Zone | Self::Group | Self::App | Self::Webhook => None,
        }
    }
}

impl fmt::Display for FaultTargetKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Node | Self::VolumeHost => "a node such as `master-1`",
            Self::Master => "a control-plane node such as `master-1`",
            Self::Pod => "a pod such as `web-0`",
            Self::Zone => "a zone such as `zone-1`",
            Self::Group => "a node group: `masters` or the name of a node pool",
            Self::App => "a workload such as `web`",
            Self::Webhook => "the name of a webhook",
            Self::Api | Self::Account | Self::Plan | Self::Cluster => "no target",
        })
    }
}

/// Splits a label such as `workers-2` into `("workers", 2)`. Returns `None` for a non-canonical number such as `02`.
pub(super) fn split_number_suffix(label: &str) -> Option<(&str, u32)> {
    let (stem, digits) = label.rsplit_once('-')?;
    let number: u32 = digits.parse().ok()?;
    (number.to_string() == digits).then_some((stem, number))
}

/// Converts a one-based number to a zero-based index, or returns `None` if it is not in `1..=count`.
pub(super) fn to_zero_based(number: u32, count: u32) -> Option<u32> {
    number.checked_sub(1).filter(|&slot| slot < count)
}

fn parse_leader_role(label: &str) -> Option<FaultTarget> {
    LEADER_FAULT_TARGETS_BY_NAME.iter().find(|(name, _)| *name == label).map(|(_, target)| *target)
}

fn parse_control_plane_node(label: &str, spec: &Spec) -> Option<FaultTarget> {
    let (stem, number) = split_number_suffix(label)?;
    let slot = to_zero_based(number, spec.control_plane.replicas)?;
    (stem == "master").then_some(FaultTarget::Master(MasterId(slot)))
}

fn parse_node_target(label: &str, spec: &Spec) -> Option<FaultTarget> {
    let (stem, number) = split_number_suffix(label)?;
    let (pool, found) = spec.pools.entries().find(|(_, pool)| pool.name == stem)?;
    Some(FaultTarget::Machine { pool, slot: to_zero_based(number, found.count)? })
}

fn parse_pod_target(label: &str, spec: &Spec) -> Option<FaultTarget> {
    let (stem, ordinal) = split_number_suffix(label)?;
    let index = spec.apps.iter().position(|app| app.name == stem)?;
    let app = AppId::from_index(index);
    (ordinal < spec.apps[app].replicas).then_some(FaultTarget::Pod { app, ordinal })
}

/// Returns the number of zones: the most that the control plane or any node pool is spread over.
fn zone_count(spec: &Spec) -> u32 {
    spec.pools.iter().map(|pool| pool.zones.min(pool.count)).fold(spec.control_plane.zones, u32::max)
}

fn parse_zone_target(label: &str, spec: &Spec) -> Option<FaultTarget> {
    let (stem, number) = split_number_suffix(label)?;
    let place = to_zero_based(number, zone_count(spec))?;
    (stem == "zone").then_some(FaultTarget::Zone(ZoneId(place)))
}

fn parse_node_group_target(label: &str, spec: &Spec) -> Option<FaultTarget> {
    if label == CONTROL_PLANE_TARGET_NAME {
        return Some(FaultTarget::Group(None));
    }
    spec.pools.entries().find(|(_, pool)| pool.name == label).map(|(pool, _)| FaultTarget::Group(Some(pool)))
}

fn parse_workload_target(label: &str, spec: &Spec) -> Option<FaultTarget> {
    spec.apps.entries().find(|(_, app)| app.name == label).map(|(app, _)| FaultTarget::App(app))
}

fn parse_webhook_target(label: &str, spec: &Spec) -> Option<FaultTarget> {
    spec.webhooks.entries().find(|(_, webhook)| webhook.name == label).map(|(webhook, _)| FaultTarget::Webhook(webhook))
}

fn host_node_target_of(pod: FaultTarget) -> Option<FaultTarget> {
    let FaultTarget::Pod { app, ordinal } = pod else { return None };
    Some(FaultTarget::HostOf { app, ordinal })
}

/// Returns the valid names of node groups, workloads or webhooks, depending on `target_type`. Leader roles are not
/// included.
fn unnumbered_names(target_type: FaultTargetKind, spec: &Spec) -> Vec<String> {
    use FaultTargetKind::{Account, Api, App, Cluster, Group, Master, Node, Plan, Pod, VolumeHost, Webhook, Zone};
    match target_type {
        Group => {
            spec.pools.iter().map(|pool| pool.name.clone()).chain([CONTROL_PLANE_TARGET_NAME.to_owned()]).collect_vec()
        }
        App => spec.apps.iter().map(|app| app.name.clone()).collect_vec(),
        Webhook => spec.webhooks.iter().map(|webhook| webhook.name.clone()).collect_vec(),
        Node | VolumeHost | Master | Pod | Zone | Api | Plan | Account | Cluster => Vec::new(),
    }
}

fn unknown_target_error(label: &str, target_kind: FaultTargetKind, spec: &Spec) -> UnknownTarget {
    use FaultTargetKind::{Account, Api, App, Cluster, Group, Master, Node, Plan, Pod, VolumeHost, Webhook, Zone};
    // Targets such as `workers-2`, as (stem, first number, count).
    let groups: Vec<(String, u32, u32)> = match target_kind {
        Api | Account | Group | Plan | Cluster | App | Webhook => Vec::new(),
        Zone => vec![("zone".to_owned(), 1, zone_count(spec))],
        Master => vec![("master".to_owned(), 1, spec.control_plane.replicas)],
        Pod => spec.apps.iter().map(|app| (app.name.clone(), 0, app.replicas)).collect_vec(),
        Node | VolumeHost => std::iter::once(("master".to_owned(), 1, spec.control_plane.replicas))
            .chain(spec.pools.iter().map(|pool| (pool.name.clone(), 1, pool.count)))
            .collect_vec(),
    };
    let what = format!("invalid target `{label}`: this fault takes {target_kind}");
    if let Some((stem, number)) = split_number_suffix(label)
        && let Some((stem, first, count)) = groups.iter().find(|(name, _, _)| name == stem)
        && number.wrapping_sub(*first) >= *count
    {
        let help = match count {
            0 => format!("`{stem}` has no nodes or pods to target"),
            _ => format!("valid fault targets range from `{stem}-{first}` to `{stem}-{}`", first + count - 1),
        };
        return UnknownTarget { what, help };
    }
    let roles = LEADER_FAULT_TARGETS_BY_NAME
        .iter()
        .map(|(name, _)| (*name).to_owned())
        .filter(|_| matches!(target_kind, Node | VolumeHost | Master));
    let samples = groups.iter().filter(|(_, _, count)| *count > 0).map(|(name, first, _)| format!("{name}-{first}"));
    let known = samples.chain(roles).chain(unnumbered_names(target_kind, spec)).collect_vec();
    let stem = split_number_suffix(label).map_or(label, |(stem, _)| stem);
    let near = nearest(label, known.iter().map(String::as_str)).map(str::to_owned).or_else(|| {
        let (_, number) = split_number_suffix(label)?;
        nearest(stem, groups.iter().map(|(name, _, _)| name.as_str())).map(|name| format!("{name}-{number}"))
    });
    let help = match near {
        Some(meant) => format!("did you mean `{meant}`?"),
        None if target_kind == Webhook && known.is_empty() => "the scenario defines no webhook".to_owned(),
        None if known.is_empty() => "remove `target`".to_owned(),
        None => {
            let shown = known.iter().take(MAX_LISTED_FAULT_TARGETS).map(|name| format!("`{name}`")).collect_vec();
            format!("valid targets include {}", shown.join(", "))
        }
    };
    UnknownTarget { what, help }
}
