//! Reads `google_container_cluster` and `google_container_node_pool`.

use super::{NodePoolReader, TerraformClusterOrPool, set_machine};
use crate::base::DynSort;
use crate::import::cluster::Cluster;
use crate::import::cluster::defaults::capacity::NodeProvider;
use crate::import::cluster::pool::NodePool;
use crate::import::cluster::readers::provider::{GKE_POOL_LABEL, GKE_SPOT_LABEL, gke_arm_taint, gke_gpu_taint};
use crate::import::cluster::subnets::{AddressRange, IpAddressesPerNode, NodeGroupSubnet};
use crate::import::cluster::upgrade_tools::toml_duration;
use crate::import::output::gaps::UnsimulatedInput;
use crate::import::output::tables::{Origin, TomlLine, ValueWithOrigin, toml_int_or_percent};
use crate::import::syntax::tree::YamlRef;
use crate::scenario::guesses::row::Guess;

const REGIONAL_CLUSTER_ZONE_COUNT: u32 = 3;
/// The default maximum number of pods per node in a GKE Standard cluster.
const GKE_DEFAULT_MAX_PODS: u32 = 110;
const BLUE_GREEN_SETTINGS_PATH: &str = "upgrade_settings.blue_green_settings";

pub(super) fn read_terraform_gke_cluster(cluster: &mut Cluster, resource: TerraformClusterOrPool<'_>) {
    let name = if resource.is_true_at("enable_autopilot") { "gke-autopilot" } else { "gke-surge" };
    cluster.strategy.get_or_insert(resource.upgrade_tool(name));
    resource.report_window(cluster, "set strategy.maintenance_window_start and strategy.maintenance_window_duration");
    // Source: GKE API reference, RollbackSafeUpgrade.
    if resource.text_at("rollback_safe_upgrade.control_plane_soak_duration").is_some_and(|soak| !soak.is_empty()) {
        let message = format!("{} upgrades its control plane in two steps, but one is simulated", resource.0.name);
        let fix = "expect the control plane to restart again after the soak; then accept this gap";
        let gap = UnsimulatedInput::for_unsupported_field("rollback_safe_upgrade", &resource.0, message, fix);
        cluster.unsimulated_inputs.push(gap);
    }
    // A zonal cluster has a single control-plane replica. Source: GKE documentation, "Regional clusters".
    if let Some(location) = resource.attribute("location").filter(|at| at.text().is_some_and(is_zone)) {
        let one = |key| TomlLine::new(key, 1, Origin::Taken(location.location()));
        cluster.settings.extend(["control_plane.replicas", "control_plane.zones"].map(one));
    }
}

/// Whether a location is a zone, such as `us-central1-a`, and not a region.
fn is_zone(location: &str) -> bool {
    location.split('-').count() > 2
}

pub(super) fn read_gke_node_pool(reader: &mut NodePoolReader<'_>, resource: TerraformClusterOrPool<'_>) -> NodePool {
    let (group, cluster) = (resource.group_name(), reader.cluster_resource);
    let is_blue_green = resource.text_at("upgrade_settings.strategy") == Some("BLUE_GREEN");
    let mut pool = reader.new_pool(resource, group, if is_blue_green { "gke-blue-green" } else { "gke-surge" });
    read_zones(&mut pool, resource, cluster);
    let zones = pool.zone_count.as_ref().map_or(1, |zones| zones.value);
    let per_zone = |path: &str| resource.u32_at(path).map(|count| count.saturating_mul(zones));
    let limit = |which: &str| {
        let total = resource.positive_u32_at(&format!("autoscaling.total_{which}_node_count"));
        total.or_else(|| per_zone(&format!("autoscaling.{which}_node_count")))
    };
    let count = per_zone("node_count").or(per_zone("initial_node_count").filter(|count| *count > 0));
    pool.count = count.map(|count| resource.with_source_location(count));
    pool.limits = resource.limits(limit("min"), limit("max"));
    // Source: GKE documentation, "About cluster autoscaling".
    pool.is_autoscaled = Some(pool.limits.is_some());
    pool.max_pods = resource.max_pods("max_pods_per_node").or_else(|| cluster?.max_pods("default_max_pods_per_node"));
    pool.labels = Some(resource.labels_with_pool_label("node_config.labels", GKE_POOL_LABEL, group));
    set_machine(&mut pool, resource.attribute("node_config.machine_type"), NodeProvider::Gke);
    pool.read_system(resource.text_at("node_config.image_type"));
    let spot = resource.attribute("node_config.spot").filter(|at| at.as_bool() == Some(true));
    pool.add_label(GKE_SPOT_LABEL, spot.map(|_| "true"));
    pool.add_upgrade_tool_setting("spot", spot.filter(|_| !is_blue_green), |_| Some(true.into()));
    pool.add_label(
        "cloud.google.com/gke-preemptible",
        resource.is_true_at("node_config.preemptible").then_some("true"),
    );
    pool.taints = [resource.taints("node_config.taint"), resource.taints("node_config.effective_taints")].concat();
    if resource.attribute("node_config.effective_taints").is_none() {
        add_hardware_taints(&mut pool, resource);
    }
    add_machine_labels(&mut pool, resource);
    pool.taints.dyn_sort();
    pool.taints.dedup();
    if spot.is_some() || resource.is_true_at("node_config.preemptible") {
        pool.unsupported_fields.push(resource.unsupported_spot_field());
    }
    read_drain_config(&mut pool, resource);
    let surge_keys = ["max_surge", "max_unavailable"];
    if is_blue_green {
        read_blue_green_settings(&mut pool, resource);
    } else if surge_keys.iter().any(|key| upgrade_settings_attribute(resource, key).is_some_and(is_positive_number)) {
        for key in surge_keys {
            pool.add_upgrade_tool_setting(key, upgrade_settings_attribute(resource, key), toml_int_or_percent);
        }
    }
    let max_pods = pool.max_pods.as_ref().map_or(GKE_DEFAULT_MAX_PODS, |max_pods| max_pods.value);
    reader.cluster.subnet_uses.extend(read_pod_ip_range(resource, cluster, max_pods));
    pool
}

/// Adds the taints that a plan knows only after it is applied.
fn add_hardware_taints(pool: &mut NodePool, resource: TerraformClusterOrPool<'_>) {
    if pool.architecture() == Some("arm64") {
        pool.add_taint(&gke_arm_taint());
    }
    if accelerator(resource).is_some() {
        pool.add_taint(&gke_gpu_taint());
    }
}

fn accelerator(pool: TerraformClusterOrPool<'_>) -> Option<&str> {
    pool.text_at("node_config.guest_accelerator.type")
}

fn add_machine_labels(pool: &mut NodePool, resource: TerraformClusterOrPool<'_>) {
    let family = resource.text_at("node_config.machine_type").and_then(|name| name.split('-').next());
    let system = resource.text_at("node_config.image_type").and_then(|name| name.split('_').next());
    pool.add_label("cloud.google.com/machine-family", family);
    pool.add_label("cloud.google.com/gke-os-distribution", system.map(str::to_lowercase).as_deref());
    pool.add_label("cloud.google.com/gke-accelerator", accelerator(resource));
}

fn read_drain_config(pool: &mut NodePool, resource: TerraformClusterOrPool<'_>) {
    let Some(config) = resource.items_at("node_drain_config").next() else { return };
    let setting = |key: &str| config.field(key).filter(|at| !matches!(at.text(), Some("" | "0s")));
    pool.add_upgrade_tool_setting("drain_limit", setting("pdb_timeout_duration"), toml_duration);
    if setting("grace_termination_duration").is_some() {
        let reason = "pods get their own termination grace period, within the pool's `strategy.drain_limit`";
        let field = "rolling update setting `grace_termination_duration`";
        pool.unsupported_fields.push(resource.unsupported_field(field, reason));
    }
}

fn upgrade_settings_attribute<'a>(pool: TerraformClusterOrPool<'a>, key: &str) -> Option<YamlRef<'a>> {
    pool.attribute(&format!("upgrade_settings.{key}"))
}

fn is_positive_number(value: YamlRef<'_>) -> bool {
    value.text().and_then(|text| text.parse::<f64>().ok()).is_some_and(|number| number > 0.0)
}

/// GKE's node counts apply to each zone, so their number is needed even if the input lacks it.
fn read_zones(pool: &mut NodePool, resource: TerraformClusterOrPool<'_>, cluster: Option<TerraformClusterOrPool<'_>>) {
    let location = cluster.and_then(|cluster| cluster.text_at("location")).or(resource.text_at("location"));
    let mut zones = resource.texts_at("node_locations");
    if zones.is_empty() {
        zones.extend(cluster.into_iter().flat_map(|cluster| cluster.texts_at("node_locations")));
        // A zonal cluster's `node_locations` omit its own zone.
        zones.extend(location.filter(|location| is_zone(location)));
    }
    pool.zone_count = Some(match location {
        Some(_) => ValueWithOrigin::assumed(
            Guess::ZoneCount,
            REGIONAL_CLUSTER_ZONE_COUNT,
            "a regional GKE cluster has three zones by default",
        ),
        None => {
            ValueWithOrigin::assumed(Guess::ZoneCount, 1, "the input does not say whether the GKE cluster is regional")
        }
    });
    pool.set_zones(zones, resource.0.yaml.location());
}

fn read_blue_green_settings(pool: &mut NodePool, resource: TerraformClusterOrPool<'_>) {
    let setting = |key: &str| resource.attribute(&format!("{BLUE_GREEN_SETTINGS_PATH}.{key}"));
    pool.add_upgrade_tool_setting("node_pool_soak_duration", setting("node_pool_soak_duration"), toml_duration);
    if setting("autoscaled_rollout_policy").is_some() {
        let reason = "an autoscaled blue-green upgrade is simulated as a standard one, which drains in batches";
        let setting = resource.unsupported_field("rolling update setting autoscaled_rollout_policy", reason);
        pool.report_unsimulated_setting(setting, "check the standard rollout, and then accept this gap");
    }
    let Some(policy) = setting("standard_rollout_policy").and_then(|list| list.list_items().next()) else { return };
    let percent = |at: YamlRef<'_>| {
        let share = at.text()?.parse::<f64>().ok().filter(|share| *share <= 1.0)?;
        Some(format!("{}%", (share * 100.0).round().max(1.0)).into())
    };
    // Terraform state stores 0 for whichever of `batch_percentage` and `batch_node_count` is unset.
    let size = |key: &str| policy.field(key).filter(|at| is_positive_number(*at));
    match size("batch_percentage") {
        Some(share) => pool.add_upgrade_tool_setting("batch", Some(share), percent),
        None => pool.add_upgrade_tool_setting("batch", size("batch_node_count"), toml_int_or_percent),
    }
    let soak = policy.field("batch_soak_duration").filter(|at| at.text() != Some(""));
    pool.add_upgrade_tool_setting("batch_soak_duration", soak, toml_duration);
}

/// Reads a GKE node pool's pod IP range. Each node takes at least twice as many addresses as it can run pods. Source:
/// GKE documentation, "Configure maximum Pods per node".
fn read_pod_ip_range(
    pool: TerraformClusterOrPool<'_>,
    cluster: Option<TerraformClusterOrPool<'_>>,
    max_pods: u32,
) -> Option<NodeGroupSubnet> {
    let policy = |key: &str| cluster?.attribute(&format!("ip_allocation_policy.{key}"));
    let is_set = |at: Option<YamlRef<'_>>| at.and_then(YamlRef::as_bool) == Some(true);
    // With automatic IP address management, GKE adds ranges as they are needed.
    if is_set(policy("auto_ipam_config.enabled")) {
        return None;
    }
    let block = (pool.attribute("network_config.pod_ipv4_cidr_block"))
        .or_else(|| policy("cluster_ipv4_cidr_block"))
        .or_else(|| cluster?.attribute("cluster_ipv4_cidr"))?;
    let is_exact = pool.is_true_at("network_config.pod_cidr_overprovision_config.disabled")
        || is_set(policy("pod_cidr_overprovision_config.disabled"));
    let addresses = (u64::from(max_pods) * if is_exact { 1 } else { 2 }).next_power_of_two();
    let range = AddressRange::from_cidr_blocks("pods", block)?;
    let group = pool.name_or_terraform_name("name").to_owned();
    Some(NodeGroupSubnet { range, group, per_node: IpAddressesPerNode::Fixed(addresses) })
}
