//! Applies user-supplied request rates and connection handling (from the facts file) to a workload's simulated clients.

use super::WorkloadOverrides;
use super::workloads::{ResolvedWorkloadOverrides, UserOverridesByWorkload, with_gap};
use crate::base::{Collect, DynSort};
use crate::import::apps::App;
use crate::import::apps::network::clients;
use crate::import::apps::scheduling::live;
use crate::import::message::Message;
use crate::import::output::basis::Basis;
use crate::import::output::naming::UniqueNameAllocator;
use crate::import::output::tables::{LineValue, Origin, ScenarioTable, TomlLine};
use crate::scenario::guesses::row::Guess;

const CLIENT_TRAFFIC_TOML_KEY_PREFIX: &str = "traffic.";
/// The value of a client group's `from` key that places its simulated clients on a dedicated node pool in the cluster.
const FROM_CLIENT_POOL: &str = "pool:clients";

/// A group of simulated clients, with one TOML line per key so that each value records its own source.
struct ClientGroup {
    name: String,
    table: ScenarioTable,
}

impl ClientGroup {
    /// Creates a group of simulated clients that the user asked for and the manifests do not show.
    fn new(name: String, client_location: &str, origin: Origin) -> ClientGroup {
        let mut table = ScenarioTable::default();
        table.add_line("from", client_location, origin);
        table.add_assumed(
            Guess::RequestRate,
            "rps",
            clients::ASSUMED_CLIENT_RPS,
            "the facts file gives no request rate",
        );
        ClientGroup { name, table }
    }

    /// Splits the scenario line `traffic.NAME = { ... }` into one line per key.
    fn from_toml_line(row: &TomlLine) -> Option<ClientGroup> {
        let name = row.key.strip_prefix(CLIENT_TRAFFIC_TOML_KEY_PREFIX)?.to_owned();
        let LineValue::Table(entries) = &row.value else { return None };
        let mut table = ScenarioTable::default();
        entries.iter().for_each(|(key, value)| table.add_line(key, value.clone(), row.origin.clone()));
        Some(ClientGroup { name, table })
    }

    fn calling_workload_name(&self) -> Option<&str> {
        self.table.value("from")?.as_str()?.strip_prefix("app:")
    }

    /// Whether a fact may fill `key`: an assumed `rps`, or any other key that is unset, unless these are DNS clients.
    fn guesses(&self, key: &str) -> bool {
        match key {
            "rps" => self.table.is_assumed(key),
            _ => !self.table.has_key(key) && !self.table.has_key("dns_queries"),
        }
    }

    /// Fills in default connection settings, and returns this client group's settings as `traffic.NAME.KEY` TOML lines.
    fn into_toml_lines(self) -> impl Iterator<Item = TomlLine> {
        let ClientGroup { name, mut table } = self;
        match table.find_line_by_key("connections").cloned() {
            None if table.has_key("dns_queries") => {}
            None => table.add_assumed(Guess::KeepAlive, "connections", "new", "the facts file gives no client type"),
            Some(row) if row.value.as_str() == Some("new") => {}
            Some(row) => {
                table.lines.retain(|row| row.key != "dns_queries");
                table.replace_line("connections", "kept-alive", row.origin);
                table.replace_line(
                    "pool",
                    "last-used",
                    Origin::assumed(Basis::Default, "the connection pool of most HTTP clients"),
                );
                if !table.has_key("idempotent") {
                    let reason = "some requests, such as POST, are not resent";
                    table.add_assumed(Basis::Worst, "idempotent", false, reason);
                }
            }
        }
        let prefix = format!("{CLIENT_TRAFFIC_TOML_KEY_PREFIX}{name}");
        table.lines.into_iter().map(move |row| TomlLine { key: format!("{prefix}.{}", row.key), ..row })
    }
}

impl UserOverridesByWorkload<'_> {
    /// Changes, adds and removes groups of simulated clients as the facts file (`rollproof-facts.toml` by default)
    /// says. Returns whether any group runs in the `clients` node pool.
    pub(crate) fn apply_client_overrides(&self, apps: &mut [App<'_>], messages: &mut Vec<Message>) -> bool {
        let mut needs_pool = false;
        let indexes = apps.iter().enumerate().map(|(index, app)| (app.name.clone(), index)).collect_map();
        for index in 0..apps.len() {
            let entry = self.entries.get(&index);
            let stated = entry.filter(|it| !it.overrides.client_settings.is_empty() || !it.callers.is_empty());
            let mut groups = match stated {
                Some(entry) => self.stated_groups(apps, index, entry, messages),
                None => groups_of(&apps[index]),
            };
            let own = entry.map(|entry| entry.overrides);
            let mut is_changed = stated.is_some();
            for facts in own.into_iter().chain(self.patterns_of(&apps[index])) {
                is_changed |= fill(&mut groups, facts, &|name| indexes.get(name).map(|index| &apps[*index]));
            }
            let app = &mut apps[index];
            if !is_changed || !live::has_ready_pod(app) {
                continue;
            }
            if groups.iter().all(|group| !group.guesses("rps")) {
                app.table.settle(Guess::ServingPort, "port");
            }
            app.table.lines.retain(|row| !row.key.starts_with(CLIENT_TRAFFIC_TOML_KEY_PREFIX));
            let sends = |group: &ClientGroup| group.table.value("rps").is_some_and(|rps| rps.as_f64() != Some(0.0));
            for group in groups.into_iter().filter(sends) {
                needs_pool |= group.table.value("from") == Some(&FROM_CLIENT_POOL.into());
                app.table.lines.extend(group.into_toml_lines());
                app.table.hint = None;
            }
        }
        needs_pool
    }

    /// The groups of the workload with this index, as its own entry changes them.
    fn stated_groups(
        &self,
        apps: &mut [App<'_>],
        index: usize,
        entry: &ResolvedWorkloadOverrides<'_>,
        messages: &mut Vec<Message>,
    ) -> Vec<ClientGroup> {
        let states_rate = entry.overrides.client_settings.iter().any(|row| row.key == "rps");
        if states_rate || !entry.callers.is_empty() {
            drop_unexposed_clients(&mut apps[index].table);
        }
        let groups = overridden_groups(&apps[index], entry, apps);
        let mut involved = entry.callers.keys().chain([&index]).map(|index| &apps[*index]);
        let at = entry.overrides.name.location;
        if let Some(app) = involved.find(|app| !live::has_ready_pod(app)) {
            let name = app.qualified_name();
            let text = format!("{name} has no Ready pod before the upgrade, so it has no requests");
            let help = "the facts about its requests apply again once it runs";
            messages.push(self.facts.unused_override_warning(at, text, help));
        } else if groups.is_empty() {
            let name = apps[index].qualified_name();
            let text = format!("{name} has no clients, so the facts about them are not used");
            let warning = self.facts.unused_override_warning(at, text, "add clients with `rps` or `callers`");
            messages.push(with_gap(&mut apps[index], "clients", warning, at));
        }
        groups
    }
}

fn groups_of(app: &App<'_>) -> Vec<ClientGroup> {
    app.table.lines.iter().filter_map(ClientGroup::from_toml_line).collect_vec()
}

/// Replaces the guesses of `groups` with the values of an entry, and returns whether there were any. `find` gives the
/// workload with a name.
fn fill<'a>(groups: &mut [ClientGroup], facts: &WorkloadOverrides, find: &dyn Fn(&str) -> Option<&'a App<'a>>) -> bool {
    let mut callers = facts.callers.iter().collect_vec();
    callers.dyn_sort_by_key(|caller| caller.name.breadth());
    let mut is_changed = false;
    for group in groups.iter_mut() {
        let caller = group.calling_workload_name().and_then(find);
        let own = callers.iter().filter(|it| caller.is_some_and(|app| it.name.matches(app))).flat_map(|it| &it.lines);
        for fact in own.chain(facts.client_settings.iter().filter(|fact| fact.key != "rps")) {
            if group.guesses(&fact.key) {
                group.table.replace_line(&fact.key, fact.value.clone(), fact.origin.clone());
                is_changed = true;
            }
        }
    }
    let others = groups.iter_mut().filter(|it| it.calling_workload_name().is_none() && it.guesses("rps")).collect_vec();
    if let Some(rate) = facts.client_settings.iter().find(|fact| fact.key == "rps").filter(|_| !others.is_empty()) {
        split_request_rate_evenly(rate, others);
        is_changed = true;
    }
    is_changed
}

/// Removes the clients that were assumed only because the workload declares a port.
fn drop_unexposed_clients(table: &mut ScenarioTable) {
    if table.settle(Guess::ServingPort, "port") {
        table.lines.retain(|row| !row.key.starts_with(CLIENT_TRAFFIC_TOML_KEY_PREFIX));
    }
}

/// Returns the workload's groups of simulated clients with the user-supplied overrides applied.
fn overridden_groups(app: &App<'_>, entry: &ResolvedWorkloadOverrides<'_>, apps: &[App<'_>]) -> Vec<ClientGroup> {
    let mut groups = groups_of(app);
    let mut names = UniqueNameAllocator::with_reserved(&groups.iter().map(|group| group.name.as_str()).collect_vec());
    let stated = Origin::Taken(entry.overrides.name.location);
    let (rate, behaviour): (Vec<&TomlLine>, Vec<&TomlLine>) =
        entry.overrides.client_settings.iter().partition(|row| row.key == "rps");
    if let Some(rate) = rate.first() {
        if groups.iter().all(|group| group.calling_workload_name().is_some()) {
            let name = names.allocate_first_unused(&["users"]);
            groups.push(ClientGroup::new(name, FROM_CLIENT_POOL, stated.clone()));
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
        for fact in behaviour.iter().copied().chain(own) {
            group.table.replace_line(&fact.key, fact.value.clone(), fact.origin.clone());
        }
    }
    groups
}

/// Divides a request rate evenly among groups of clients, such as those of a load balancer and of an Ingress.
fn split_request_rate_evenly(rate: &TomlLine, groups: Vec<&mut ClientGroup>) {
    let each = LineValue::Decimal(rate.value.as_f64().unwrap_or_default() / groups.len() as f64, None);
    groups.into_iter().for_each(|group| group.table.replace_line("rps", each.clone(), rate.origin.clone()));
}
