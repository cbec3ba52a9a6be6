//! Words for the value of a varied key, such as `5 control-plane nodes` for `cluster.control_plane.replicas=5`.

use crate::base::words::counted;
use crate::base::{Collect, Span};
use crate::config::quantity;
use crate::strategy::entry::descriptor::{Descriptor, Role};

/// The keys whose value is a count, with what they count. `*` stands for the name of a workload.
const COUNTS: [(&str, &str); 6] = [
    ("cluster.control_plane.replicas", "control-plane node"),
    ("cluster.control_plane.zones", "control-plane zone"),
    ("cluster.etcd.replicas", "etcd member"),
    ("cluster.etcd.zones", "etcd zone"),
    ("app.*.replicas", "* replica"),
    ("node_pool.*.count", "node"),
];
/// The tables whose next key is a name that the user chose.
const NAMED_TABLES: [&str; 2] = ["app", "node_pool"];
/// The keys that a title leaves out.
const IMPLIED: [&str; 5] = ["cluster", "strategy", "objective", "limits", "replication"];
/// The keys that Kubernetes spells differently.
const TERMS: [(&str, &str); 4] =
    [("pre_stop", "preStop"), ("pdb", "PDB"), ("hpa", "HPA"), ("on_sigterm", "on SIGTERM")];

/// The title of a setting of `tool` whose value of zero turns a limit off, and would read as the opposite.
pub(super) fn of_no_limit(path: &str, value: &str, tool: &Descriptor) -> Option<String> {
    let (table, key) = path.rsplit_once('.')?;
    let has = |role| table.ends_with("strategy") && tool.roles.contains(&(role, key));
    let is_zero = quantity::span(value.trim_matches(['"', '\''])).is_ok_and(Span::is_zero);
    (is_zero && (has(Role::DrainTimeout) || has(Role::AllWorkers))).then(|| of_value(path, "unlimited"))
}

pub(super) fn of_value(path: &str, value: &str) -> String {
    let value = value.trim_matches(['"', '\'']);
    let mut keys = path.split('.').map(|key| key.trim_matches(['"', '\''])).collect_vec();
    let is_named = keys.len() > 2 && NAMED_TABLES.contains(&keys[0]);
    let owner = is_named.then(|| std::mem::replace(&mut keys[1], "*"));
    let owner = owner.filter(|name| *name != "*");
    if let Some(title) = of_count(&keys.join("."), owner, value) {
        return title;
    }
    let settings = if is_named { &keys[2..] } else { &keys[..] };
    let mut words = Vec::from_iter(owner.map(str::to_owned));
    words.extend(settings.iter().filter(|key| !IMPLIED.contains(key)).map(|key| spoken(key)));
    words.push(value.to_owned());
    words.join(" ")
}

fn of_count(pattern: &str, owner: Option<&str>, value: &str) -> Option<String> {
    let (_, noun) = COUNTS.iter().find(|(known, _)| *known == pattern)?;
    let count = value.parse().ok()?;
    Some(match owner {
        Some(owner) if noun.contains('*') => counted(count, &noun.replace('*', owner)),
        Some(owner) => format!("{} in {owner}", counted(count, noun)),
        None => counted(count, &noun.replace("* ", "")),
    })
}

fn spoken(key: &str) -> String {
    match TERMS.iter().find(|(known, _)| *known == key) {
        Some((_, term)) => (*term).to_owned(),
        None => key.replace('_', " "),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_title_can_be_read_aloud_and_keeps_the_users_names() {
        for (path, value, title) in [
            ("cluster.control_plane.replicas", "5", "5 control-plane nodes"),
            ("cluster.etcd.replicas", "as-control-plane", "etcd replicas as-control-plane"),
            ("app.my_api.replicas", "1", "1 my_api replica"),
            ("node_pool.workers.count", "6", "6 nodes in workers"),
            ("app.*.replicas", "3", "3 replicas"),
            ("app.web.pre_stop", "\"10s\"", "web preStop 10s"),
            ("app.web.pdb.max_unavailable", "25%", "web PDB max unavailable 25%"),
            ("node_pool.gpu.strategy.max_surge", "2", "gpu max surge 2"),
            ("strategy.max_surge", "2", "max surge 2"),
        ] {
            assert_eq!(of_value(path, value), title);
        }
    }
}
