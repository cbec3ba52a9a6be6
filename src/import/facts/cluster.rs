//! `[cluster]` and `[pool.NAME]` of a facts file. Keys that a scenario also has are spelt as in a scenario.

use super::parse::FactsParser;
use crate::base::{Collect, Version};
use crate::config::constructors::MIN_UNITLESS_CAPACITY;
use crate::config::{Item, Key, Reader, Resource, SettingValues, Value, quantity};
use crate::import::cluster::defaults::instance_types;
use crate::import::cluster::pool::RESERVED_NODE_POOL_NAMES;
use crate::import::cluster::stated::{ClusterFacts, PoolFacts, Provider, Stated, StrategyFacts};
use crate::import::output::tables::{Origin, TomlLine};
use crate::strategy::catalog;
use crate::strategy::entry::descriptor::Descriptor;
use crate::world::spec::cluster::SPARE_HOSTS_KEY;
use crate::world::spec::pace::{NODE_TIME_RANGE, STOP_DELAY_RANGE};

/// The name of the node pool that the import adds for simulated clients.
pub(in crate::import) const CLIENT_POOL: &str = "clients";

// The limits of the same keys in a scenario.
pub(super) const MAX_NODES: u32 = 100_000;
pub(super) const MAX_ZONES: u32 = 100;
pub(super) const MAX_CONTROL_PLANE_NODES: u32 = 9; // Also limits etcd members, and the zones of both.
pub(super) const MAX_MILLICORES: u64 = 1_000_000;
pub(super) const MAX_MEMORY_MIB: u64 = 100_000_000;
pub(super) const MAX_PODS: u32 = 10_000;
pub(super) const MAX_PRICE: f64 = 1e9;

/// The names of clouds, each with its managed service.
const CLOUDS: [(&str, Provider); 5] = [
    ("aws", Provider::Eks),
    ("amazon", Provider::Eks),
    ("gcp", Provider::Gke),
    ("google", Provider::Gke),
    ("azure", Provider::Aks),
];

/// The versions in `version`, as they are written.
fn version_texts(version: &Item<'_>) -> Vec<String> {
    let Some(value) = version.value() else { return Vec::new() };
    let inner = value.as_table().into_iter().flat_map(|table| &table.entries).map(|(_, value)| value);
    inner.chain([value]).filter_map(|value| Some(value.as_str()?.to_owned())).collect_vec()
}

impl FactsParser<'_> {
    pub(super) fn parse_cluster(&self, root: &mut Reader<'_>) -> ClusterFacts {
        let (table, pools) = (root.optional("cluster"), root.optional("pool").entries());
        let mut facts = table.table().map(|reader| self.parse_cluster_table(reader)).unwrap_or_default();
        facts.location = table.is_given().then(|| self.location(table.place()));
        let strategy = facts.strategy.name.map(|name| name.value);
        facts.pools = pools.iter().filter_map(|(key, item)| self.parse_pool(key, item, strategy)).collect_vec();
        facts
    }

    fn located<T>(&self, item: &Item<'_>, read: impl FnOnce(&Item<'_>) -> Option<T>) -> Option<Stated<T>> {
        Some(Stated { value: read(item)?, location: self.location(item.place()) })
    }

    fn count(&self, reader: &mut Reader<'_>, key: &'static str, max: u32) -> Option<Stated<u32>> {
        self.located(&reader.optional(key), |item| item.u32(1..=max))
    }

    fn parse_cluster_table(&self, mut reader: Reader<'_>) -> ClusterFacts {
        let name = self.located(&reader.optional("name"), |item| item.name().map(str::to_owned));
        let version = reader.optional("version");
        let (from, to) = self.parse_versions(&version);
        let version_texts = version_texts(&version);
        let provider = self.located(&reader.optional("provider"), |item| self.parse_provider(item));
        let item = reader.optional("strategy");
        let strategy = self.parse_strategy(&item, None, |tool| {
            tool.strategy.entry.settings.iter().map(|setting| setting.key).collect_vec()
        });
        if let Some((provider, name)) = provider.zip(strategy.name)
            && let Some(needed) = Provider::of_strategy(name.value).filter(|needed| *needed != provider.value)
        {
            let (name, needed, actual) = (name.value, needed.name(), provider.value.name());
            let text = format!("strategy `{name}` needs the provider `{needed}`, but the provider is `{actual}`");
            self.report_error(item.place(), text, "correct `provider` or `strategy`");
        }
        let mut lines = self.parse_etcd(&reader.optional("etcd"));
        let (replicas, zones) = reader.optional("control_plane").table().map_or((None, None), |mut reader| {
            let [replicas, zones] =
                ["replicas", "zones"].map(|key| self.count(&mut reader, key, MAX_CONTROL_PLANE_NODES));
            let item = reader.optional("kubelet_to");
            let target = item.choice(&[("own", ()), ("load-balancer", ())]);
            lines.extend(target.and_then(|()| self.copy_item("control_plane.kubelet_to", &item)));
            lines.extend(self.parse_spare_hosts(&mut reader, "control_plane.spare_hosts"));
            reader.finish();
            (replicas, zones)
        });
        lines.extend(self.parse_timings(&reader.optional("timings")));
        let autoscaler = self.parse_autoscaler(&reader.optional("autoscaler"));
        reader.finish();
        let unset = ClusterFacts::default();
        ClusterFacts { name, from, to, version_texts, provider, strategy, replicas, zones, lines, autoscaler, ..unset }
    }

    fn parse_provider(&self, item: &Item<'_>) -> Option<Provider> {
        let name = item.string()?;
        if let Some((_, service)) = CLOUDS.iter().find(|(cloud, _)| cloud.eq_ignore_ascii_case(name)) {
            let text = format!("`{name}` is a cloud, but `provider` says who runs the control plane");
            self.report_error(item.place(), text, &format!("write \"{}\" or \"self-hosted\"", service.name()));
            return None;
        }
        item.choice(&Provider::ALL.map(|provider| (provider.name(), provider)))
    }

    fn parse_etcd(&self, table: &Item<'_>) -> Vec<TomlLine> {
        let Some(mut reader) = table.table() else { return Vec::new() };
        let topology = reader.optional("topology");
        let is_external = topology.choice(&[("stacked", false), ("external", true)]);
        let mut lines = Vec::from_iter(is_external.and_then(|_| self.copy_item("etcd.topology", &topology)));
        for (key, path) in [("replicas", "etcd.replicas"), ("zones", "etcd.zones")] {
            let item = reader.optional(key);
            lines.extend(item.u32(1..=MAX_CONTROL_PLANE_NODES).and_then(|_| self.copy_item(path, &item)));
        }
        reader.finish();
        lines
    }

    fn parse_timings(&self, table: &Item<'_>) -> Option<TomlLine> {
        let mut reader = table.table()?;
        let item = reader.optional("zone_network");
        reader.finish();
        let is_valid = match item.is_map() {
            true => item.entries().iter().all(|(_, latency)| latency.span().is_some()),
            false => item.span().is_some(),
        };
        self.copy_item("timings.zone_network", &item).filter(|_| is_valid)
    }

    fn parse_autoscaler(&self, table: &Item<'_>) -> Option<TomlLine> {
        const KEY: &str = "scale_up_in_upgrade";
        let mut reader = table.table()?;
        let item = reader.optional(KEY);
        reader.finish();
        item.bool().and_then(|_| self.copy_item(KEY, &item))
    }

    fn copy_item(&self, path: &str, item: &Item<'_>) -> Option<TomlLine> {
        Some(TomlLine::new(path, item.value()?.clone(), Origin::Taken(self.location(item.place()))))
    }

    /// Reads the present version, or a table with `from` and `to`.
    fn parse_versions(&self, item: &Item<'_>) -> (Option<Stated<Version>>, Option<Stated<Version>>) {
        // Unlike a scenario, accept what `kubectl version` prints, such as `v1.33.4-gke.100`.
        let read = |item: &Item<'_>| item.value()?.as_str().and_then(crate::import::version).or_else(|| item.version());
        let Some(mut reader) = item.is_table().then(|| item.table()).flatten() else {
            return (self.located(item, read), None);
        };
        let [from, to] = ["from", "to"].map(|key| self.located(&reader.optional(key), read));
        reader.finish();
        (from, to)
    }

    /// Reads a strategy's name, or a table with `name` and the settings that `keys` allows.
    fn parse_strategy(
        &self,
        item: &Item<'_>,
        cluster_tool: Option<&'static str>,
        keys: fn(&Descriptor) -> Vec<&'static str>,
    ) -> StrategyFacts {
        let Some(mut reader) = item.is_table().then(|| item.table()).flatten() else {
            return StrategyFacts { name: self.located(item, |it| self.parse_strategy_name(it)), settings: Vec::new() };
        };
        // Without a name, check the settings against the cluster's tool, or else the first tool that has them all.
        let entries = item.value().and_then(Value::as_table).map_or(&[][..], |table| &table.entries);
        let has_all = |tool: &&Descriptor| entries.iter().all(|(key, _)| keys(tool).contains(&key.name.as_str()));
        let default_tool = cluster_tool.or_else(|| Some(Descriptor::all().find(has_all)?.strategy.entry.name));
        let item = if default_tool.is_some() { reader.optional("name") } else { reader.required("name") };
        let name = self.located(&item, |it| self.parse_strategy_name(it));
        let tool = if item.is_given() { name.map(|name| name.value) } else { default_tool };
        let Some(tool) = tool.and_then(Descriptor::find) else {
            reader.abandon();
            return StrategyFacts::default();
        };
        let values = SettingValues::read_subset(tool.strategy.entry, &keys(tool), &mut reader);
        let settings = values.changed().filter_map(|(key, _)| self.copy_key(&mut reader, key)).collect_vec();
        reader.finish();
        StrategyFacts { name, settings }
    }

    fn parse_strategy_name(&self, item: &Item<'_>) -> Option<&'static str> {
        let name = item.string()?;
        let found = catalog::find(catalog::full_name(name).unwrap_or(name)).inspect_err(|unknown| {
            let help = unknown.suggestion();
            let help = help.as_deref().unwrap_or("run `rollproof list strategies` to see the available strategies");
            self.report_error(item.place(), unknown.to_string(), help);
        });
        Some(found.ok()?.entry.name)
    }

    fn copy_key(&self, reader: &mut Reader<'_>, key: &'static str) -> Option<TomlLine> {
        self.copy_item(key, &reader.optional(key))
    }

    fn parse_pool(&self, key: &Key, item: &Item<'_>, strategy: Option<&'static str>) -> Option<PoolFacts> {
        let mut reader = item.table()?;
        let name = key.name.as_str();
        if !quantity::is_label(name) || name == CLIENT_POOL || RESERVED_NODE_POOL_NAMES.contains(&name) {
            let reserved = RESERVED_NODE_POOL_NAMES.join(", ");
            let help = format!("use lower-case letters, digits and `-`; {reserved} and {CLIENT_POOL} are reserved");
            self.report_error(key.place, format!("a node pool cannot be named `{name}`"), &help);
        }
        let mut size = |key, of, max| {
            let read = |item: &Item<'_>| item.resource(of, 1..=max, MIN_UNITLESS_CAPACITY);
            let item = reader.optional(key);
            if item.value().and_then(|it| it.as_u64()).is_some_and(|it| it < MIN_UNITLESS_CAPACITY) {
                let help = "write a quantity in quotes, such as cpu = \"3900m\" or memory = \"14Gi\"";
                self.report_error(item.place(), format!("`{}` is too small for millicores or MiB", item.path()), help);
                return None;
            }
            self.located(&item, |item| read(item)?.try_into().ok())
        };
        let (cpu, memory) =
            (size("cpu", Resource::Cpu, MAX_MILLICORES), size("memory", Resource::Memory, MAX_MEMORY_MIB));
        let label = |(key, item): &(&Key, Item<'_>)| {
            self.located(item, |value| Some((key.name.clone(), value.string()?.to_owned())))
        };
        let taint = |item: &Item<'_>| {
            self.located(item, |item| item.string()?.parse().map_or_else(|why: String| item.report_invalid(&why), Some))
        };
        let lines = self.parse_pool_lines(&mut reader);
        let pool = PoolFacts {
            name: Stated { value: key.name.clone(), location: self.location(key.place) },
            count: self.count(&mut reader, "count", MAX_NODES),
            zones: self.count(&mut reader, "zones", MAX_ZONES),
            machine_type: self.located(&reader.optional("machine_type"), |it| self.parse_machine_type(it)),
            cpu,
            memory,
            max_pods: self.count(&mut reader, "max_pods", MAX_PODS),
            labels: reader.optional("labels").entries().iter().filter_map(label).collect_vec(),
            taints: reader.optional("taints").items().iter().filter_map(taint).collect_vec(),
            lines,
            strategy: self.parse_strategy(&reader.optional("strategy"), strategy, |tool| tool.pool_keys.to_vec()),
        };
        reader.finish();
        Some(pool)
    }

    fn parse_pool_lines(&self, reader: &mut Reader<'_>) -> Vec<TomlLine> {
        let price = reader.optional("price_per_hour").f64_in_range(0.0..=MAX_PRICE);
        let mut lines = Vec::from_iter(price.and_then(|_| self.copy_key(reader, "price_per_hour")));
        let max_size = reader.optional("max_size");
        lines.extend(max_size.u32(1..=MAX_NODES).and_then(|_| self.copy_item("max_size", &max_size)));
        lines.extend(self.parse_spare_hosts(reader, SPARE_HOSTS_KEY));
        for (key, (least, most)) in [("node_time", NODE_TIME_RANGE), ("stop_delay", STOP_DELAY_RANGE)] {
            let item = reader.optional(key);
            lines.extend(item.span_within(least..=most).and_then(|_| self.copy_item(key, &item)));
        }
        lines
    }

    fn parse_spare_hosts(&self, reader: &mut Reader<'_>, path: &str) -> Option<TomlLine> {
        let item = reader.optional(SPARE_HOSTS_KEY);
        item.u32(0..=MAX_NODES)?;
        self.copy_item(path, &item)
    }

    fn parse_machine_type(&self, item: &Item<'_>) -> Option<String> {
        let name = item.string()?;
        if !instance_types::is_known(name) {
            let text = format!("the CPU and memory of machine type `{name}` are not known");
            self.report_error(item.place(), text, "correct the name, or replace it with `cpu` and `memory`");
        }
        Some(name.to_owned())
    }
}
