//! Applies user-supplied request rates and connection handling (from the facts file) to a workload's simulated clients.

use super::workloads::{ResolvedWorkloadOverrides, UserOverridesByWorkload};
use crate::base::Collect;
use crate::config::printed::printed_value;
use crate::config::{Diagnostics, Sources, ValueKind, parse};
use crate::import::apps::App;
use crate::import::apps::network::clients;
use crate::import::apps::scheduling::live;
use crate::import::message::Message;
use crate::import::output::UniqueNameAllocator;
use crate::import::output::tables::{Origin, TomlLine, toml_string};

const CLIENT_TRAFFIC_TOML_KEY_PREFIX: &str = "traffic.";
/// The value of a client group's `from` key that places its simulated clients on a dedicated node pool in the cluster.
const CLIENT_ORIGIN_DEDICATED_NODE_POOL: &str = "pool:clients";

/// A group of simulated clients, with one TOML line per key so that each value records its own source.
struct ClientGroup {
    name: String,
    lines: Vec<TomlLine>,
}

impl ClientGroup {
    /// Creates a group of simulated clients that the user asked for and the manifests do not show.
    fn new(name: String, client_location: &str, origin: Origin) -> ClientGroup {
        let mut group = ClientGroup { name, lines: Vec::new() };
        group.set_toml_key("from", toml_string(client_location), origin);
        let reason = "the facts file gives no request rate";
        group.set_key_to_assumed_value("rps", clients::ASSUMED_CLIENT_RPS.to_string(), reason);
        group
    }

    /// Splits the scenario line `traffic.NAME = { ... }` into one line per key.
    fn from_toml_line(row: &TomlLine) -> Option<ClientGroup> {
        let name = row.key.strip_prefix(CLIENT_TRAFFIC_TOML_KEY_PREFIX)?.to_owned();
        let mut sources = Sources::new();
        let id = sources.add("row", &format!("row = {}", row.value));
        let ValueKind::Table(table) = parse(&sources, id, &Diagnostics::new()).entries.pop()?.1.kind else {
            return None;
        };
        let mut group = ClientGroup { name, lines: Vec::new() };
        for (key, value) in &table.entries {
            group.set_toml_key(&key.name, printed_value(value), row.origin.clone());
        }
        Some(group)
    }

    fn line_with_key(&self, key: &str) -> Option<&TomlLine> {
        self.lines.iter().find(|row| row.key == key)
    }

    fn set_toml_key(&mut self, key: &str, value: String, origin: Origin) {
        self.lines.retain(|row| row.key != key);
        self.lines.push(TomlLine::new(key, value, origin));
    }

    fn set_key_to_assumed_value(&mut self, key: &str, value: String, reason: &str) {
        self.set_toml_key(key, value, Origin::assumed(reason));
    }

    fn override_with_line(&mut self, line: &TomlLine) {
        self.set_toml_key(&line.key, line.value.clone(), line.origin.clone());
    }

    fn calling_workload_name(&self) -> Option<&str> {
        self.line_with_key("from")?.value.trim_matches('"').strip_prefix("app:")
    }

    /// Fills in default connection settings, and returns this client group's settings as `traffic.NAME.KEY` TOML lines.
    fn into_toml_lines(mut self) -> impl Iterator<Item = TomlLine> {
        match self.line_with_key("connections").cloned() {
            None if self.line_with_key("dns_queries").is_some() => {}
            None => {
                self.set_key_to_assumed_value("connections", toml_string("new"), "the facts file gives no client type")
            }
            Some(row) if row.value == toml_string("new") => {}
            Some(row) => {
                self.lines.retain(|row| row.key != "dns_queries");
                self.set_toml_key("connections", toml_string("kept-alive"), row.origin);
                let reason = "the connection pool of most HTTP clients";
                self.set_key_to_assumed_value("pool", toml_string("last-used"), reason);
                if self.line_with_key("idempotent").is_none() {
                    let reason = "some requests, such as POST, are not resent";
                    self.set_key_to_assumed_value("idempotent", false.to_string(), reason);
                }
            }
        }
        let ClientGroup { name, lines: rows } = self;
        rows.into_iter()
            .map(move |row| TomlLine { key: format!("{CLIENT_TRAFFIC_TOML_KEY_PREFIX}{name}.{}", row.key), ..row })
    }
}

impl UserOverridesByWorkload<'_> {
    /// Changes, adds and removes groups of simulated clients as the facts file (`rollproof-facts.toml` by default)
    /// says. Returns whether any group runs in the `clients` node pool.
    pub(crate) fn apply_client_overrides(&self, apps: &mut [App<'_>], messages: &mut Vec<Message>) -> bool {
        let mut needs_pool = false;
        for (index, entry) in &self.entries {
            if entry.overrides.client_settings.is_empty() && entry.callers.is_empty() {
                continue;
            }
            let groups = client_groups_with_overrides(&apps[*index], entry, apps);
            let mut involved = entry.callers.keys().chain([index]).map(|index| &apps[*index]);
            let mut warn = |text: String, help| {
                messages.push(self.facts.unused_override_warning(entry.overrides.name.location, text, help))
            };
            if let Some(app) = involved.find(|app| !live::has_ready_pod(app)) {
                let name = app.kind_and_namespaced_name();
                let text = format!("{name} has no Ready pod before the upgrade, so it has no requests");
                warn(text, "the facts about its requests apply again once it runs");
            } else if groups.is_empty() {
                let name = apps[*index].kind_and_namespaced_name();
                let text = format!("{name} has no clients, so the facts about them are not used");
                warn(text, "add clients with `rps` or `callers`");
            }
            let app = &mut apps[*index];
            if !live::has_ready_pod(app) {
                continue;
            }
            app.table.lines.retain(|row| !row.key.starts_with(CLIENT_TRAFFIC_TOML_KEY_PREFIX));
            let sends =
                |group: &ClientGroup| group.line_with_key("rps").is_some_and(|row| row.value.parse() != Ok(0.0));
            for group in groups.into_iter().filter(sends) {
                let from = group.line_with_key("from");
                needs_pool |= from.is_some_and(|row| row.value == toml_string(CLIENT_ORIGIN_DEDICATED_NODE_POOL));
                app.table.lines.extend(group.into_toml_lines());
                app.table.hint = None;
            }
        }
        needs_pool
    }
}

/// Returns the workload's groups of simulated clients with the user-supplied overrides applied.
fn client_groups_with_overrides(
    app: &App<'_>,
    entry: &ResolvedWorkloadOverrides<'_>,
    apps: &[App<'_>],
) -> Vec<ClientGroup> {
    let mut groups = app.table.lines.iter().filter_map(ClientGroup::from_toml_line).collect_vec();
    let mut names = UniqueNameAllocator::with_reserved(&groups.iter().map(|group| group.name.as_str()).collect_vec());
    let stated = Origin::Taken(entry.overrides.name.location);
    let (rate, behaviour): (Vec<&TomlLine>, Vec<&TomlLine>) =
        entry.overrides.client_settings.iter().partition(|row| row.key == "rps");
    if let Some(rate) = rate.first() {
        if groups.iter().all(|group| group.calling_workload_name().is_some()) {
            let name = names.allocate_first_unused(&["users"]);
            groups.push(ClientGroup::new(name, CLIENT_ORIGIN_DEDICATED_NODE_POOL, stated.clone()));
        }
        let non_workload_groups =
            groups.iter_mut().filter(|group| group.calling_workload_name().is_none()).collect_vec();
        split_request_rate_evenly(rate, non_workload_groups);
    }
    let callers = || entry.callers.iter().map(|(index, rows)| (&apps[*index], *rows));
    for (caller, _) in callers().filter(|(caller, _)| live::has_ready_pod(caller)) {
        if groups.iter().all(|group| group.calling_workload_name() != Some(&caller.name)) {
            let name = names.allocate_first_unused(&[&caller.name]);
            groups.push(ClientGroup::new(name, &format!("app:{}", caller.name), stated.clone()));
        }
    }
    for group in &mut groups {
        let own = callers().find(|(caller, _)| group.calling_workload_name() == Some(&caller.name));
        let own = own.map_or(&[][..], |(_, rows)| rows);
        behaviour.iter().copied().chain(own).for_each(|fact| group.override_with_line(fact));
    }
    groups
}

/// Divides a request rate evenly among groups of clients, such as those of a load balancer and of an Ingress.
fn split_request_rate_evenly(rate: &TomlLine, groups: Vec<&mut ClientGroup>) {
    let each = rate.value.parse::<f64>().unwrap_or_default() / groups.len() as f64;
    groups.into_iter().for_each(|group| group.set_toml_key("rps", each.to_string(), rate.origin.clone()));
}
