//! Groups the workloads that react alike to a fault, so that a search needs to inject it into only a few of them.

use std::collections::{BTreeMap, BTreeSet};

use super::scene::MAX_READY_PEERS_TO_COUNT;
use crate::base::IdVec;
use crate::world::ids::AppId;
use crate::world::spec::Spec;
use crate::world::spec::traffic::ClientPlacement;

/// Assigns each workload an equivalence class. Workloads share a class if their settings in `spec` differ only in name,
/// request rate, resource requests, the workloads that call them, or replicas beyond three.
pub(crate) fn workload_classes(spec: &Spec) -> IdVec<AppId, u32> {
    let mut traits: IdVec<AppId, BTreeSet<String>> = spec.apps.ids().map(|_| BTreeSet::new()).collect();
    for budget in &spec.budgets {
        for app in &budget.apps {
            traits[*app].insert(format!("{:?}", (&budget.rule, budget.unhealthy, budget.apps.len())));
        }
    }
    for group in spec.groups.iter() {
        let place = Some(group.place).filter(|place| !matches!(place, ClientPlacement::App(_)));
        let route = (group.connections, place, group.via, group.addressing);
        let retries = (group.timeout, group.retries, group.retry_backoff, group.retry_budget, group.idempotent);
        traits[group.app].insert(format!("{route:?} {retries:?}"));
    }
    // What a fault does to these depends on the other workloads that rely on them.
    let proxies = spec.groups.iter().filter_map(|group| group.via);
    let webhooks = spec.webhooks.iter().map(|webhook| webhook.app);
    let members = spec.operators.application_index.keys().copied();
    for app in proxies.chain(webhooks).chain(members).chain(spec.network.dns_apps.iter().copied()) {
        traits[app].insert(format!("{app:?}"));
    }
    let revised = spec.revisions.steps.iter().flat_map(|step| &step.apps).map(|change| change.app);
    let budgets = spec.budgets.iter().filter(|old| spec.revisions.budgets().any(|new| new.name == old.name));
    for app in revised.chain(budgets.chain(spec.revisions.budgets()).flat_map(|budget| budget.apps.clone())) {
        traits[app].insert(format!("{app:?}"));
    }
    for need in spec.needs.all() {
        traits[need.app].insert(format!("{:?} {:?}", need.step, need.target));
        traits[need.target].insert(format!("{:?}", need.target));
    }
    let mut known = BTreeMap::new();
    let number = |app: AppId| {
        let next = known.len() as u32;
        *known.entry((settings(spec, app), &traits[app])).or_insert(next)
    };
    spec.apps.ids().map(number).collect()
}

/// The workload's own settings, without those in which workloads of one class may differ. It removes instead of
/// selecting, so that a new setting separates classes by default.
fn settings(spec: &Spec, app: AppId) -> String {
    let mut own = spec.apps[app].clone();
    own.name.clear();
    own.replicas = own.replicas.min(MAX_READY_PEERS_TO_COUNT + 1);
    (own.cpu, own.memory) = (0, 0);
    own.containers.iter_mut().for_each(|container| container.name.clear());

    let mut layout = spec.layout.workload_layout(app).clone();
    layout.pods.clear();
    let rules = &mut layout.rules;
    let terms = rules.anti_affinity.iter_mut().chain(&mut rules.affinity).chain(&mut rules.attractions);
    let selected = terms.map(|term| &mut term.apps).chain(rules.spreads.iter_mut().map(|spread| &mut spread.apps));
    selected.chain([&mut rules.port_conflicts]).for_each(|apps| apps.retain(|other| *other != app));

    format!("{own:?} {layout:?}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::Collect;
    use crate::scenario::loading::load;

    /// Whether two equal workloads still share a class after one of them gets this setting.
    fn stay_alike(setting: &str) -> bool {
        let app = "replicas = 3\nspread = 'hosts'\nreadiness = { period = '5s' }\n\
                   traffic.users = { from = 'pool:workers', rps = 10 }";
        let text = format!(
            "schema = 1\n[strategy]\nname = 'kubeadm'\n[cluster]\nversion = {{ from = '1.33.4', to = '1.34.2' }}\n\
             [[node_pool]]\nname = 'workers'\ncount = 4\n[app.a]\n{app}\n[app.b]\n{app}\n"
        );
        let scenario = load::parse("plan.toml", &text, &[format!("app.b.{setting}")], None);
        let scenario = scenario.unwrap_or_else(|refused| panic!("{refused}"));
        workload_classes(&scenario.spec).iter().collect_set().len() == 1
    }

    #[test]
    fn size_and_load_do_not_separate_workloads() {
        for setting in ["replicas=4", "cpu=300", "traffic.users.rps=50"] {
            assert!(stay_alike(setting), "{setting}");
        }
    }

    #[test]
    fn shutdown_sidecars_scheduling_and_retries_separate_workloads() {
        for setting in [
            "pre_stop='5s'",
            "lameduck='5s'",
            "container.proxy.role='proxy'",
            "safe_to_evict=false",
            "traffic.users.retries=2",
        ] {
            assert!(!stay_alike(setting), "{setting}");
        }
    }
}
