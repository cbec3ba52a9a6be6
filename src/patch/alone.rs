//! Signs that a workload's only pod may have to stay alone. They are too weak for the role of a singleton, so a second
//! replica is still advised, but a person has to decide.

use crate::import::apps::App;
use crate::import::apps::software::{is_app_named, leader_election_enabled};
use crate::import::objects::Object;
use crate::import::syntax::tree::YamlRef;

/// Words in the names of programs that act on their own, so that two would do the same work twice.
const ACTOR_WORDS: &str = "deployer monitor publisher importer indexer migrator syncer watcher poller bot notifier";
const WORKLOAD_RESOURCES: [&str; 6] = ["*", "deployments", "deployments/scale", "statefulsets", "daemonsets", "jobs"];
const WRITING_VERBS: [&str; 5] = ["*", "create", "update", "patch", "delete"];

/// Why the count of `app` is left to the user. `None` if the workload has a role, which is stated or has evidence.
pub(super) fn remark(app: &App<'_>, objects: &[Object<'_>]) -> Option<String> {
    let has_role = app.table.has_key("role") || app.table.has_key("hpa");
    if app.replicas.value != 1 || has_role || leader_election_enabled(app) == Some(true) {
        return None;
    }
    let sign = if changes_workloads(app, objects) {
        "It may change workloads and elects no leader"
    } else if is_app_named(app, ACTOR_WORDS) {
        "Its name suggests work that must happen only once"
    } else {
        return None;
    };
    Some(format!("{sign}. If two pods are safe, state the fact `role = \"stateless\"`."))
}

/// Whether its ServiceAccount may write workloads, but no Lease.
fn changes_workloads(app: &App<'_>, objects: &[Object<'_>]) -> bool {
    let Some(account) = app.pod_spec.text_at("serviceAccountName") else { return false };
    let is_account = |subject: YamlRef<'_>| {
        subject.text_at("kind") == Some("ServiceAccount") && subject.text_at("name") == Some(account)
    };
    let bindings = objects
        .iter()
        .filter(|it| it.kind_name.ends_with("RoleBinding") && it.yaml.items_at("subjects").any(is_account));
    let is_bound = |role: &&Object<'_>| {
        let mut references = bindings.clone().filter_map(|binding| binding.yaml.field("roleRef"));
        references.any(|it| it.text_at("kind") == Some(role.kind_name) && it.text_at("name") == Some(role.name))
    };
    let lists = |rule: YamlRef<'_>, field: &str, wanted: &[&str]| {
        rule.items_at(field).filter_map(YamlRef::text).any(|it| wanted.contains(&it))
    };
    let roles = objects.iter().filter(|it| it.kind_name.ends_with("Role")).filter(is_bound);
    let rules = roles.flat_map(|role| role.yaml.items_at("rules")).filter(|rule| lists(*rule, "verbs", &WRITING_VERBS));
    let writes = |resources: &[&str]| rules.clone().any(|rule| lists(rule, "resources", resources));
    writes(&WORKLOAD_RESOURCES) && !writes(&["leases"])
}
