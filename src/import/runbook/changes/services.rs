//! Decides what a created, changed or deleted Service means for a workload's clients.
//!
//! The clients of the input go on sending whatever happens. Those of a Service that the runbook creates last as long as
//! that Service.

use serde_json::Value as Json;

use super::draft::{Delta, Draft, Effect};
use super::json::{SERVICE, drops_port, is_external, pod_labels, selects, services_of};
use super::snapshot::{changed_keys, is_same, strings};
use crate::base::Collect;
use crate::config::Value;
use crate::scenario::commands::prepared::{CLIENTS, SELECTED};
use crate::scenario::guesses::row::Row;
use crate::scenario::guesses::subject::Subject;
use crate::strategy::runbook::objects::ObjectKey;

/// The keys of a workload that describe its Service and its clients.
pub(super) const SERVICE_KEYS: &[&str] = &[
    "also_selects",
    "balancer_controller",
    "cloud_balancer",
    "concurrency",
    "internal_traffic_policy",
    "l2_announcement",
    "l2_speaker",
    "latency",
    "load_balancer",
    "publish_not_ready",
    "service",
    "traffic",
];

fn is_service_guess(row: &Row) -> bool {
    matches!(row.subject, Subject::Clients | Subject::Nested(_)) || SERVICE_KEYS.contains(&row.keys[0])
}

impl Draft {
    pub(super) fn revise_services(&mut self, delta: &Delta<'_>, effect: &mut Effect) {
        let changed = delta.old.keys().chain(delta.new.keys()).filter(|key| delta.old.get(key) != delta.new.get(key));
        let changed = changed.collect_set();
        let namespaces = changed.iter().map(|key| &key.namespace).collect_set();
        let has_changed_service = changed.iter().any(|key| key.kind == SERVICE);
        let keys = delta.after.apps.keys().chain(self.deleted.keys());
        for key in keys.filter(|key| namespaces.contains(&key.namespace)).cloned().collect_set() {
            let name = self.name_of(&key);
            let Some(table) = self.app(&name) else { continue };
            let is_proxy = table.get("router").is_some();
            if table.get("traffic").is_none() && !is_proxy {
                self.add_clients(&key, delta, effect);
            } else if !has_changed_service
                && !changed.contains(&key)
                && delta.before.apps.get(&key) == delta.after.apps.get(&key)
            {
                // Matching it against each Service again would find nothing new.
                continue;
            } else if let Some(workload) = delta.new.get(&key).or(self.deleted.get(&key)).cloned() {
                self.follow_selectors(&key, &workload, delta, effect);
            } else if delta.before.apps.get(&key) != delta.after.apps.get(&key) {
                self.compare_settings(&key, delta, effect);
            }
        }
    }

    fn add_clients(&mut self, key: &ObjectKey, delta: &Delta<'_>, effect: &mut Effect) {
        let had_traffic = delta.before.apps.get(key).is_some_and(|old| old.get("traffic").is_some());
        let imported = delta.after.apps.get(key).filter(|new| new.get("traffic").is_some() && !had_traffic);
        let Some(imported) = imported else { return };
        let name = self.name_of(key);
        let keys = imported.names().filter(|key| SERVICE_KEYS.contains(key)).collect_vec();
        self.copy_keys(&name, imported, &keys);
        self.copy_guesses(delta.after, &name, &name, is_service_guess);
        self.add_client_pool(delta.after);
        effect.set(&name, CLIENTS.name, true);
        self.unserved.insert(name);
    }

    fn follow_selectors(&mut self, key: &ObjectKey, workload: &Json, delta: &Delta<'_>, effect: &mut Effect) {
        let name = self.name_of(key);
        let earlier = delta.old.get(key).map_or(workload, |object| object);
        let old = services_of(earlier, delta.old);
        let new = services_of(workload, delta.new);
        let has_runbook_clients = self.unserved.contains(&name);
        // Deleting a Service that the runbook has created takes nothing from the clients of the input.
        let has_clients = |service: &ObjectKey| delta.initial.contains_key(service) || delta.new.contains_key(service);
        let lost = old.iter().copied().filter(|service| !new.contains(service) && has_clients(service)).collect_vec();
        let selects_pods =
            |service: &Json| is_external(service) || delta.new.values().any(|other| selects(service, other));
        let selects_others = lost.iter().filter_map(|service| delta.new.get(service)).any(|it| selects_pods(it));
        let has_traffic = !new.is_empty() || delta.after.apps.get(key).is_some_and(|it| it.get("traffic").is_some());

        if let Some(service) = lost.first().filter(|_| selects_others || !new.is_empty()) {
            effect.gap(service, "selector", &format!("stops selecting {name}, and its clients are not followed"));
        }
        if new.is_empty() && !lost.is_empty() && !selects_others {
            effect.set(&name, SELECTED.name, false);
        } else if new.is_empty() && selects_others || has_runbook_clients && !has_traffic {
            self.set_clients(&name, false, effect);
        } else if has_traffic && (old.len() < new.len() || !delta.old.contains_key(key)) {
            effect.set(&name, SELECTED.name, true);
            self.set_clients(&name, true, effect);
        }

        for service in &new {
            let earlier = delta.old.get(service).or(delta.initial.get(service));
            if earlier.is_some_and(|earlier| drops_port(earlier, &delta.new[service])) {
                effect.gap(service, "ports", "loses or changes a port, but ports are not simulated");
            } else if earlier.is_none() && old.is_empty() && !has_runbook_clients {
                effect.gap(service, "name", &format!("is new to the clients of {name}, which may not find it"));
            }
        }
        if drops_port(earlier, workload) {
            effect.gap(key, "ports", "loses a port, but ports are not simulated");
        }
        if old != new && pod_labels(earlier) != pod_labels(workload) {
            effect.gap(key, "labels", "changes which Service selects its pods, which is simulated for old pods too");
        }
        if !new.is_empty() && lost.is_empty() {
            self.compare_settings(key, delta, effect);
        }
    }

    fn set_clients(&mut self, name: &str, are_sending: bool, effect: &mut Effect) {
        let is_changed = if are_sending { self.stopped.remove(name) } else { self.stopped.insert(name.to_owned()) };
        if is_changed {
            effect.set(name, CLIENTS.name, are_sending);
        }
    }

    /// Lets the Service select a new Deployment too. Any other new setting is a gap.
    fn compare_settings(&mut self, key: &ObjectKey, delta: &Delta<'_>, effect: &mut Effect) {
        let Some((before, after)) = delta.before.apps.get(key).zip(delta.after.apps.get(key)) else { return };
        let name = self.name_of(key);
        let Some(simulated) = self.app(&name).cloned() else { return };
        let mut keys = changed_keys(before, after);
        keys.retain(|key| SERVICE_KEYS.contains(key) && !is_same(simulated.get(key), after.get(key)));
        let appeared =
            delta.new.keys().filter(|key| !delta.old.contains_key(key) && delta.after.apps.contains_key(key));
        let idle = appeared.chain(self.deleted.keys()).cloned().collect_vec();
        let idle = idle.iter().map(|key| self.name_of(key)).collect_vec();
        let [old, new] = [&simulated, after].map(|table| strings(table.get("also_selects")).collect_set());
        let all = old.iter().chain(&new).copied().collect_set();
        let is_harmless = |peer: &&str| old.contains(peer) == new.contains(peer) || idle.iter().any(|it| it == peer);
        if keys.contains(&"also_selects") && all.iter().all(is_harmless) {
            // The import divides a Service's requests among its workloads.
            keys.retain(|key| !["also_selects", "traffic"].contains(key));
            let mut table = simulated.clone();
            table.set("also_selects", Value::array(all));
            self.set_app(&name, table);
        }
        if !keys.is_empty() {
            let problem = format!("keeps its old `{}`, which cannot change during a run", keys.join("`, `"));
            effect.gap(key, "service", &problem);
        }
    }
}
