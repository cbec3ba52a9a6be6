//! Reads `azurerm_kubernetes_cluster` and `azurerm_kubernetes_cluster_node_pool`.

use std::ops::RangeInclusive;

use super::{NodePoolReader, TerraformClusterOrPool, set_machine};
use crate::config::taint::Taint;
use crate::import::cluster::Cluster;
use crate::import::cluster::defaults::capacity::NodeProvider;
use crate::import::cluster::pool::NodePool;
use crate::import::cluster::readers::karpenter;
use crate::import::cluster::readers::provider::AKS_SPOT_LABEL;
use crate::import::cluster::subnets::{AZURE_CNI_MAX_PODS, AddressRange, IpAddressesPerNode, NodeGroupSubnet};
use crate::import::objects::Object;
use crate::import::output::basis::Basis;
use crate::import::output::gaps::UnsimulatedInput;
use crate::import::output::tables::{LineValue, Origin, TomlLine, ValueWithOrigin, toml_int_or_percent};
use crate::import::syntax::tree::YamlRef;
use crate::import::version;

const AKS_UPGRADE_STRATEGY_NAME: &str = "aks-rolling";
/// The addresses that a node takes from the pod CIDR with Azure CNI Overlay or kubenet: a /24. Source: AKS
/// documentation, "IP address planning".
const POD_CIDR_ADDRESSES_PER_NODE: u64 = 256;
/// The default pod limit with Azure CNI Overlay. Source: AKS documentation, "IP address planning".
const OVERLAY_MAX_PODS: u32 = 250;
/// The drain timeouts that AKS accepts, in minutes.
const DRAIN_TIMEOUT_MINUTES: RangeInclusive<i64> = 5..=1440;
/// The node soak durations that AKS accepts, in minutes.
const NODE_SOAK_MINUTES_RANGE: RangeInclusive<i64> = 0..=30;

pub(super) fn read_terraform_aks_cluster(
    cluster: &mut Cluster,
    resource: TerraformClusterOrPool<'_>,
    objects: &[Object<'_>],
) {
    let strategy = cluster.strategy.get_or_insert(resource.upgrade_tool(AKS_UPGRADE_STRATEGY_NAME));
    let (until, now) = (resource.text_at("upgrade_override.effective_until"), resource.0.yaml.text_at("planned_at"));
    // Times in RFC 3339 and UTC sort as text.
    let has_expired = until.zip(now).is_some_and(|(until, now)| until < now);
    if resource.is_true_at("upgrade_override.force_upgrade_enabled") && !has_expired {
        let origin = Origin::Taken(resource.0.yaml.location());
        strategy.setting_lines.push(TomlLine::new("force_upgrade", true, origin));
        if until.is_some() && now.is_none() {
            let message = "the AKS force upgrade is simulated as bypassing PodDisruptionBudgets, but the file has no \
                           date to show that its `effective_until` has not passed";
            let fix = "pass a plan instead of the state, or add --set strategy.force_upgrade=false if it has passed";
            let gap = UnsimulatedInput::for_unsupported_field("upgrade_override", &resource.0, message.to_owned(), fix);
            cluster.unsimulated_inputs.push(gap);
        }
    }
    let keys = "use --strategy aks-auto-upgrade, and set strategy.window_opens and strategy.window_lasts";
    resource.report_window(cluster, keys);
    if resource.text_at("node_provisioning_profile.mode") == Some("Auto") {
        cluster.node_source = Some(("node auto-provisioning".to_owned(), resource.0.yaml.location()));
        karpenter::report_unseen_nodes(cluster, &resource.0, "node auto-provisioning", objects);
    }
}

pub(super) fn read_aks_node_pool(reader: &mut NodePoolReader<'_>, resource: TerraformClusterOrPool<'_>) -> NodePool {
    let group = resource.group_name();
    let mut pool = reader.new_pool(resource, group, AKS_UPGRADE_STRATEGY_NAME);
    pool.count = resource.u32_at("node_count").map(|count| resource.with_source_location(count));
    pool.limits = resource.limits(resource.u32_at("min_count"), resource.u32_at("max_count"));
    // Source: AKS documentation, "Use the cluster autoscaler".
    pool.is_autoscaled = Some(pool.limits.is_some());
    read_zones(&mut pool, resource, reader.cluster_resource);
    pool.max_pods = resource.max_pods("max_pods");
    pool.labels = Some(resource.labels_with_pool_label("node_labels", "kubernetes.azure.com/agentpool", group));
    pool.taints = resource.0.yaml.field("values").map_or_else(Vec::new, |at| Taint::read_list(at, "node_taints"));
    if resource.is_true_at("only_critical_addons_enabled") {
        pool.taints.push(Taint { value: "true".to_owned(), ..Taint::new("CriticalAddonsOnly", "NoSchedule") });
    }
    add_aks_labels(&mut pool, resource);
    pool.read_system(resource.text_at("os_type"));
    read_aks_upgrade_settings(&mut pool, resource);
    if resource.text_at("priority") == Some("Spot") {
        let taint = Taint { value: "spot".to_owned(), ..Taint::new(AKS_SPOT_LABEL, "NoSchedule") };
        pool.taints.retain(|other| *other != taint);
        pool.taints.push(taint);
        pool.unsupported_fields.push(resource.unsupported_spot_field());
        pool.add_upgrade_tool_setting("spot", resource.attribute("priority"), |_| Some(true.into()));
    }
    read_aks_subnets(reader, &mut pool, resource);
    let running = [Some(resource), reader.cluster_resource].into_iter().find_map(|it| it?.0.yaml.text_at("version"));
    set_machine(&mut pool, resource.attribute("vm_size"), NodeProvider::Aks { version: running.and_then(version) });
    pool
}

/// A Node's label has the region before the zone's number, as in `eastus-1`. A pool without zones counts as one.
fn read_zones(pool: &mut NodePool, resource: TerraformClusterOrPool<'_>, cluster: Option<TerraformClusterOrPool<'_>>) {
    let region = cluster.and_then(|cluster| cluster.text_at("location"));
    let prefix = region.map(|name| name.to_lowercase().replace(' ', "") + "-").unwrap_or_default();
    pool.zone_count = Some(resource.with_source_location(1));
    pool.set_zones(resource.texts_at("zones").iter().map(|zone| format!("{prefix}{zone}")), resource.0.yaml.location());
}

/// Source: AKS documentation, use-labels and spot-node-pool.
fn add_aks_labels(pool: &mut NodePool, resource: TerraformClusterOrPool<'_>) {
    let is_system = resource.0.yaml.is_true_at("is_inline") || resource.text_at("mode") == Some("System");
    let is_spot = resource.text_at("priority") == Some("Spot");
    pool.add_label("agentpool", Some(resource.group_name()));
    pool.add_label("kubernetes.azure.com/mode", Some(if is_system { "system" } else { "user" }));
    pool.add_label("kubernetes.azure.com/priority", Some(if is_spot { "spot" } else { "regular" }));
    pool.add_label("kubernetes.azure.com/os-sku", resource.text_at("os_sku"));
    pool.add_label(AKS_SPOT_LABEL, is_spot.then_some("spot"));
}

fn read_aks_upgrade_settings(pool: &mut NodePool, resource: TerraformClusterOrPool<'_>) {
    let setting = |key: &str| resource.attribute(&format!("upgrade_settings.{key}"));
    // Terraform state stores 0 for a number that is not set.
    let unless_zero = |key: &str| setting(key).filter(|at| !matches!(at.text(), Some("0" | "0%")));
    match (unless_zero("max_surge"), unless_zero("max_unavailable")) {
        (None, Some(unavailable)) => {
            pool.add_upgrade_tool_setting("max_surge", Some(unavailable), |_| Some(0.into()));
            pool.add_upgrade_tool_setting("max_unavailable", Some(unavailable), toml_int_or_percent);
        }
        // With both, the strategy warns that the fallback from one to the other is not simulated.
        (surge, unavailable) => {
            pool.add_upgrade_tool_setting("max_surge", surge, toml_int_or_percent);
            pool.add_upgrade_tool_setting("max_unavailable", unavailable, toml_int_or_percent);
        }
    }
    let minutes = |range: RangeInclusive<i64>| {
        move |at: YamlRef<'_>| at.as_int().filter(|it| range.contains(it)).map(|it| format!("{it}m").into())
    };
    let timeout = unless_zero("drain_timeout_in_minutes");
    pool.add_upgrade_tool_setting("drain_timeout", timeout, minutes(DRAIN_TIMEOUT_MINUTES));
    let soak = unless_zero("node_soak_duration_in_minutes");
    pool.add_upgrade_tool_setting("node_soak_duration", soak, minutes(NODE_SOAK_MINUTES_RANGE));
    let behavior = |at: YamlRef<'_>| at.text().filter(|it| matches!(*it, "Cordon" | "Schedule")).map(LineValue::from);
    pool.add_upgrade_tool_setting("undrainable_node_behavior", setting("undrainable_node_behavior"), behavior);
}

/// Records which address ranges the pool's nodes use. Source: AKS documentation, "IP address planning".
fn read_aks_subnets(reader: &mut NodePoolReader<'_>, pool: &mut NodePool, resource: TerraformClusterOrPool<'_>) {
    let network = |key: &str| reader.cluster_resource?.attribute(&format!("network_profile.{key}"));
    let [plugin, mode] = ["network_plugin", "network_plugin_mode"].map(|key| network(key)?.text());
    let is_flat = plugin == Some("azure") && mode.is_none_or(|mode| !mode.eq_ignore_ascii_case("overlay"));
    let has_pod_subnet = resource.attribute("pod_subnet_id").is_some();
    let pods_share_subnet = is_flat && !has_pod_subnet;
    let max_pods = pool.max_pods.as_ref().map(|max_pods| max_pods.value);
    if pods_share_subnet && max_pods.is_none() {
        pool.max_pods = Some(ValueWithOrigin::assumed(Basis::Default, AZURE_CNI_MAX_PODS, "the default of Azure CNI"));
    } else if plugin == Some("azure") && !is_flat && max_pods.is_none() {
        pool.max_pods =
            Some(ValueWithOrigin::assumed(Basis::Default, OVERLAY_MAX_PODS, "the default of Azure CNI Overlay"));
    }
    let subnet = resource.0.yaml.field("subnet");
    let nodes =
        subnet.and_then(|at| AddressRange::from_azure_subnet(at.text_at("name"), at.field("address_prefixes")?));
    if pods_share_subnet && nodes.is_none() && resource.attribute("vnet_subnet_id").is_some() {
        let reason = "the size of the subnet is not in the input, so it never runs out of addresses; add `[[subnet]]`";
        reader.cluster.unsupported_fields.push(resource.unsupported_field("vnet_subnet_id", reason));
    }
    if has_pod_subnet {
        let reason = "a separate pod subnet never runs out of addresses in the simulation";
        reader.cluster.unsupported_fields.push(resource.unsupported_field("pod_subnet_id", reason));
    }
    let pods = network("pod_cidr").filter(|_| !is_flat).and_then(|at| AddressRange::from_cidr_blocks("pods", at));
    let per_node =
        if pods_share_subnet { IpAddressesPerNode::NodeAndPods(max_pods) } else { IpAddressesPerNode::Fixed(1) };
    for (range, per_node) in [(nodes, per_node), (pods, IpAddressesPerNode::Fixed(POD_CIDR_ADDRESSES_PER_NODE))] {
        let group = resource.name_or_terraform_name("name").to_owned();
        reader.cluster.subnet_uses.extend(range.map(|range| NodeGroupSubnet { range, group, per_node }));
    }
}
