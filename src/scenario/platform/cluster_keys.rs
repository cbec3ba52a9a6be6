//! The keys of `[cluster]`, and the nested tables of `[cluster.control_plane]`.

use serde_json::json;

use super::balancer_records::API_LOAD_BALANCER_PRESETS;
use super::control_plane_records::{
    API_SERVER_TABLE, CLUSTER_TIMINGS_TABLE, CONTROL_PLANE_TABLE, CONTROLLER_MANAGER_TABLE, ETCD_TABLE,
};
use super::pool_records::CLOUD_SETTINGS_TABLE;
use crate::scenario::defaults::cloud::{MANAGED_CONTROL_PLANE_KEY, MANAGED_PROVIDERS_BY_NAME};
use crate::scenario::settings::key::{Nested, Presets, Shape, flag, keys, names, optional, preset, required, table};

keys! { pub(in crate::scenario) static CLUSTER_KEYS = [
    VERSION = required("version", Shape::Keys(VERSION_KEYS)),
    ETCD = optional("etcd", Shape::Table(&ETCD_TABLE)),
    CONTROL_PLANE = optional("control_plane", Shape::Table(&CONTROL_PLANE_TABLE)),
    TIMINGS: Nested = table("timings", &CLUSTER_TIMINGS_TABLE),
    CLOUD: Nested = table("cloud", &CLOUD_SETTINGS_TABLE),
    ALLOW_PENDING_PODS: bool = flag("allow_pending_pods", false).about(
        "Whether pods may be Pending when the simulation starts. If false, the scenario is rejected when a pod cannot \
         be scheduled on any node.",
    ),
]}
keys! { pub(super) static VERSION_KEYS = [
    FROM = required("from", Shape::Version),
    TO = required("to", Shape::Version),
    TO_IS_ASSUMED: bool = flag("to_is_assumed", false)
        .about("Whether the import chose `to`. A strategy that keeps the version then ignores it without a warning."),
]}

keys! { pub(super) static ETCD_KEYS = [
    ETCD_VERSION = optional("version", Shape::Keys(ETCD_VERSION_KEYS)),
]}
keys! { pub(super) static ETCD_VERSION_KEYS = [
    ETCD_FROM = optional("from", Shape::Version),
    ETCD_TO = optional("to", Shape::Version),
]}

keys! { pub(super) static CONTROL_PLANE_KEYS = [
    MANAGED = optional(MANAGED_CONTROL_PLANE_KEY, PROVIDER).about(
        "Whether a provider runs the control plane and upgrades it before the strategy upgrades the workers. A \
         provider's name also selects its cloud defaults and its version skew limit. EKS, GKE, AKS, Karpenter and \
         Gardener strategies always have a managed control plane.",
    ),
    LOAD_BALANCER: Presets = preset("load_balancer", &API_LOAD_BALANCER_PRESETS),
    API_SERVER: Nested = table("api_server", &API_SERVER_TABLE),
    CONTROLLERS: Nested = table("controllers", &CONTROLLER_MANAGER_TABLE),
]}
const PROVIDER: Shape =
    Shape::Schema(|| json!({ "anyOf": [{ "type": "boolean" }, { "enum": names(&MANAGED_PROVIDERS_BY_NAME) }] }));
