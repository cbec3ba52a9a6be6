//! `[[node_pool]]`: pools of worker nodes.

use super::layout::nodes::ParsedNodeGroup;
use super::pool_records::{self as keys, NODE_POOL_TABLE};
use crate::base::{Collect, Id, Span};
use crate::config::{Diagnostic, Diagnostics, InputLocation, Item, code};
use crate::scenario::defaults::cloud::ManagedKubernetesCloud;
use crate::scenario::loading::context::ReadContext;
use crate::scenario::settings::section::{SelectedPreset, TableValues};
use crate::scenario::upgrade::pool_strategy::{self, ParsedPoolStrategy};
use crate::strategy::beside::rebalancing::ZoneRebalancer;
use crate::strategy::entry::descriptor::Descriptor;
use crate::world::ids::PoolId;
use crate::world::spec::cluster::{HealthCheckKind, MachineSpec, NodeGroupSpec, PoolSpec, ScaleIn};
use crate::world::spec::pace::PoolPace;

pub(crate) struct ParsedPool {
    pub(crate) spec: PoolSpec,
    pub(crate) count_location: InputLocation,
    pub(crate) node_time_location: Option<InputLocation>,
    /// Whether the scenario gives `zones` or lists the nodes.
    pub(crate) states_zones: bool,
    pub(crate) nodes: ParsedNodeGroup,
    pub(crate) strategy: Option<ParsedPoolStrategy>,
    states_boot: bool,
    price: Option<f64>,
    rebalance_drain_timeout: Span,
}

pub(crate) const PRICE_PER_HOUR_KEY: &str = keys::PRICE_PER_HOUR.name;

/// Names that a pool cannot have, because they refer to control-plane nodes or to the whole cluster.
const RESERVED_NODE_POOL_NAMES: [&str; 3] = ["master", "masters", "cluster"];

pub(crate) fn read_node_pools(ctx: &mut ReadContext<'_>, item: &Item<'_>) -> Vec<ParsedPool> {
    let mut pools: Vec<ParsedPool> = Vec::new();
    let mut places: Vec<InputLocation> = Vec::new();
    for mut reader in item.tables() {
        let name_item = reader.get(keys::NAME);
        let name = name_item.name().unwrap_or_default().to_owned();
        let fields = TableValues::read(&NODE_POOL_TABLE, &mut reader);
        let mut nodes = ParsedNodeGroup::read(&mut reader);
        let (machines, groups) = (reader.get(keys::MACHINE), reader.get(keys::GROUP));
        let (place, strategy) = (reader.place(), reader.get(keys::STRATEGY));
        ctx.resolved_toml.write_table_header("[[node_pool]]");
        ctx.resolved_toml.write_string(keys::NAME.name, &name);
        ctx.resolved_toml.write_lines(&fields.to_toml_lines());
        let price = ctx.read_and_record(&mut reader, keys::PRICE_PER_HOUR);
        let replacement = ctx.read_and_record(&mut reader, keys::REPLACEMENT_NAME);
        ctx.resolved_toml.write_lines(&nodes.toml_lines);
        let default_machines = ctx.cloud.map(ManagedKubernetesCloud::default_instance_preset);
        let machines = ctx.read_preset("node_pool", &machines, keys::MACHINE, default_machines);
        ctx.record_cloud_default("instances", &machines);
        let default_groups = ctx.cloud.map(ManagedKubernetesCloud::default_node_group_preset);
        let groups = ctx.read_preset("node_pool", &groups, keys::GROUP, default_groups);
        ctx.record_cloud_default("node groups", &groups);
        reader.finish();
        if let Some(first) = pools.iter().position(|pool| !name.is_empty() && pool.spec.name == name) {
            let problem =
                Diagnostic::error(code::DUPLICATE, format!("duplicate node pool name `{name}`"), name_item.place());
            ctx.problems.report(problem.label(places[first], "first defined here"));
        }
        if RESERVED_NODE_POOL_NAMES.contains(&name.as_str()) {
            let message =
                format!("a node pool cannot be named `{name}`: `master`, `masters` and `cluster` are reserved names");
            ctx.problems.report(Diagnostic::error(code::VALUE, message, name_item.place()));
        }
        let strategy = pool_strategy::read_pool_strategy(ctx, &strategy, fields.get(keys::UPGRADE));
        let tool = strategy.as_ref().map(|own| own.tool).or_else(|| Descriptor::find(ctx.strategy.as_deref()?));
        let replacement = replacement.string().map_or_else(|| format!("{name}-new"), str::to_owned);
        let is_renamed = fields.get(keys::UPGRADE) && tool.is_some_and(|tool| tool.renames_pools);
        nodes.replacement_name = is_renamed.then_some(replacement);
        let size = read_autoscaling_range(ctx, &fields, place);
        places.push(name_item.place());
        let mut spec = PoolSpec { size, ..build_pool_spec(name, &fields, &machines, ctx.shutdown_grace, &groups) };
        spec.pace = read_pace(ctx, &fields, &machines, &mut spec.machine);
        let count_location = fields.location_if_set(keys::COUNT.key).unwrap_or(place);
        let rebalance_drain_timeout = groups.fields.get(keys::REBALANCE_DRAIN);
        let price = price.f64_in_range(0.0..=keys::MAX_NODE_PRICE_PER_HOUR);
        let states_zones = fields.location_if_set(keys::ZONES.key).is_some() || nodes.lists_nodes();
        let states_boot = machines.fields.location_if_set(keys::BOOT.key).is_some();
        pools.push(ParsedPool {
            states_boot,
            spec,
            nodes,
            strategy,
            count_location,
            node_time_location: fields.location_if_set(keys::NODE_TIME.key),
            states_zones,
            rebalance_drain_timeout,
            price,
        });
    }
    pools
}

/// Reads `node_time` and `stop_delay`, and applies the former to `machine`.
fn read_pace(
    ctx: &ReadContext<'_>,
    fields: &TableValues,
    preset: &SelectedPreset,
    machine: &mut MachineSpec,
) -> PoolPace {
    let node_time = fields.stated(keys::NODE_TIME);
    let boot = preset.fields.location_if_set(keys::BOOT.key);
    if let Some(time) = node_time {
        machine.set_replacement_time(time);
        if let Some(place) = boot {
            let warning =
                Diagnostic::warning(code::VALUE, "`machine.boot` is ignored: the pool has a `node_time`", place);
            ctx.problems.report(warning.help("remove one of the two"));
        }
    }
    let stop_delay = fields.stated(keys::STOP_DELAY);
    PoolPace { node_time, stop_delay, has_usual_stop_delay: false }
}

/// The pools for which the scenario states `machine.boot`.
pub(crate) fn with_boot_time(pools: &[ParsedPool]) -> crate::base::VecSet<PoolId> {
    (0..pools.len()).filter(|index| pools[*index].states_boot).map(PoolId::from_index).collect_set()
}

/// Whether the tool of an upgraded pool waits for a drained node to be empty.
pub(crate) fn awaits_empty_nodes(ctx: &ReadContext<'_>, pools: &[ParsedPool]) -> bool {
    let shared = ctx.strategy.as_deref().and_then(Descriptor::find);
    let upgraded = pools.iter().filter(|pool| pool.spec.upgrade);
    let mut tools = upgraded.filter_map(|pool| pool.strategy.as_ref().map(|own| own.tool).or(shared));
    tools.any(|tool| tool.awaits_empty_node)
}

/// Builds the simulated controller that drains and terminates nodes when a node group rebalances itself across zones.
pub(crate) fn build_zone_rebalancer(pools: &[ParsedPool]) -> ZoneRebalancer {
    let rebalanced = pools.iter().enumerate().filter(|(_, pool)| pool.spec.group.rebalance);
    let drain_timeouts = rebalanced.map(|(index, pool)| (PoolId::from_index(index), pool.rebalance_drain_timeout));
    ZoneRebalancer::new(drain_timeouts.collect_plain())
}

/// The pools that have a price, each with that price. Warns if only some of the upgraded pools have a price.
pub(crate) fn collect_pool_prices(pools: &[ParsedPool], problems: &Diagnostics) -> Vec<(PoolId, f64)> {
    let priced = |(index, pool): (usize, &ParsedPool)| Some((PoolId::from_index(index), pool.price?));
    let prices = pools.iter().enumerate().filter_map(priced).collect_vec();
    for pool in pools.iter().filter(|pool| !prices.is_empty() && pool.spec.upgrade && pool.price.is_none()) {
        let message =
            format!("node pool `{}` has no `{PRICE_PER_HOUR_KEY}`, so the cost omits its extra nodes", pool.spec.name);
        let help = format!("set `{PRICE_PER_HOUR_KEY}` in every node pool that is upgraded");
        problems.report(Diagnostic::warning(code::VALUE, message, pool.count_location).help(help));
    }
    prices
}

/// Reads a pool's autoscaling range. `min_size` defaults to 1 and requires `max_size`.
fn read_autoscaling_range(ctx: &ReadContext<'_>, fields: &TableValues, place: InputLocation) -> Option<(u32, u32)> {
    let least = fields.optional(keys::MIN_SIZE);
    let most = fields.optional(keys::MAX_SIZE);
    match (least, most) {
        (least, Some(most)) if least.unwrap_or(1) <= most => Some((least.unwrap_or(1), most)),
        (None, None) => None,
        (Some(_), Some(_)) | (None, Some(_)) | (Some(_), None) => {
            let message = "`min_size` requires a `max_size` that is at least as large";
            let place = fields.location_if_set(keys::MIN_SIZE.key).unwrap_or(place);
            ctx.problems.report(Diagnostic::error(code::VALUE, message, place));
            None
        }
    }
}

fn build_pool_spec(
    name: String,
    fields: &TableValues,
    machine_preset: &SelectedPreset,
    shutdown_grace: Span,
    node_group_preset: &SelectedPreset,
) -> PoolSpec {
    let values = &fields.values;
    PoolSpec {
        name,
        count: values.get(keys::COUNT),
        zones: values.get(keys::ZONES),
        cpu: values.get(keys::CPU),
        memory: values.get(keys::MEMORY),
        max_pods: values.get(keys::MAX_PODS),
        upgrade: values.get(keys::UPGRADE),
        runs_apps: values.get(keys::RUNS_APPS),
        in_load_balancer: values.get(keys::IN_LOAD_BALANCER),
        machine: build_machine_spec(machine_preset, shutdown_grace),
        group: build_node_group_spec(node_group_preset),
        size: None,
        spare_hosts: fields.optional(keys::SPARE_HOSTS),
        pace: PoolPace::default(),
    }
}

/// Converts an instance preset into its spec. `default_shutdown_grace` is the upgrade tool's default for
/// `shutdown_grace`.
pub(crate) fn build_machine_spec(preset: &SelectedPreset, default_shutdown_grace: Span) -> MachineSpec {
    let values = &preset.fields.values;
    let shutdown_grace = preset.fields.optional(keys::SHUTDOWN_GRACE);
    MachineSpec {
        shutdown: values.get(keys::SHUTDOWN),
        launch: values.get(keys::LAUNCH),
        boot: values.get(keys::BOOT),
        join: values.get(keys::JOIN),
        volume_attach: values.get(keys::VOLUME_ATTACH),
        shutdown_grace: shutdown_grace.unwrap_or(default_shutdown_grace),
        closes_sockets: values.get(keys::CLOSES_SOCKETS),
    }
}

pub(crate) fn build_node_group_spec(preset: &SelectedPreset) -> NodeGroupSpec {
    let values = &preset.fields.values;
    NodeGroupSpec {
        zone_fallback: values.get(keys::ZONE_FALLBACK),
        zone_capacity: preset.fields.optional(keys::ZONE_CAPACITY),
        retry: (values.get(keys::RETRY), values.get(keys::RETRY_LONGEST).max(values.get(keys::RETRY))),
        health_check: match values.get(keys::HEALTH_CHECK) {
            "boot" => HealthCheckKind::Boot,
            _ => HealthCheckKind::None,
        },
        health_grace: values.get(keys::HEALTH_GRACE),
        rebalance: values.get(keys::REBALANCE),
        scale_in: match values.get(keys::SCALE_IN) {
            "oldest" => ScaleIn::Oldest,
            "newest" => ScaleIn::Newest,
            _ => ScaleIn::OldestTemplate,
        },
    }
}
