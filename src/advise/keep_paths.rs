//! Checks that the paths given to `--keep` exist.

use super::AdviseOptions;
use crate::base::Collect;
use crate::config::printed::printed_key;
use crate::config::{Table, ValueKind, nearest};
use crate::scenario::loading::load::{self, Scenario};
use crate::search::remedies::setting::TUNABLE_WORKLOAD_SETTINGS;

impl AdviseOptions {
    /// Returns an error message for each `--keep` path that names no setting in the scenario. A misspelled path would
    /// otherwise protect nothing, so the setting could be changed without warning.
    pub fn unknown(&self, scenario: &Scenario) -> Vec<String> {
        if self.keep.is_empty() {
            return Vec::new();
        }
        let printed = load::parse_with(&scenario.name, load::resolved(scenario), (&[], None), &scenario.own);
        let Ok(printed) = printed else { return Vec::new() };
        let mut all = all_key_paths(&printed.origin.table);
        all.extend(scenario.spec.pools.iter().map(|pool| format!("node_pool.{}.count", pool.name)));
        for own in &scenario.plan.pool_strategies {
            let pool = &scenario.spec.pools[own.pool].name;
            all.extend(own.keys.iter().map(|key| format!("node_pool.{pool}.strategy.{key}")));
        }
        all.extend(scenario.spec.budgets.iter().map(|budget| format!("budget.{}.max_unavailable", budget.name)));
        let is_known = |path: &&String| all.contains(path) || all.iter().any(|known| is_key_within_table(known, path));
        let unknown = self.keep.iter().filter(|path| !is_known(path));
        let message = |path: &String| {
            let help = match nearest(path, all.iter().map(String::as_str)) {
                Some(meant) => format!("did you mean `{meant}`?"),
                None => "give the path of a scenario table or key, such as `strategy`, `app.web` or `app.web.replicas`"
                    .to_owned(),
            };
            let path = crate::config::escaped(path);
            format!("error: `--keep {path}`: the scenario has no such key\n  help: {help}")
        };
        unknown.map(message).collect_vec()
    }
}

fn is_key_within_table(key_path: &str, table_path: &str) -> bool {
    key_path.strip_prefix(table_path).is_some_and(|rest| rest.starts_with('.'))
}

/// Returns the dotted path of every key in a scenario's TOML, such as `app.web.replicas`. Also includes the workload
/// keys that are absent but that a suggested fix can add.
fn all_key_paths(root: &Table) -> Vec<String> {
    let mut all = Vec::new();
    let mut open = vec![(String::new(), root)];
    while let Some((above, table)) = open.pop() {
        for (key, value) in &table.entries {
            let path = format!("{above}{}", printed_key(&key.name));
            if let ValueKind::Table(within) = &value.kind {
                if above == "app." {
                    all.extend(TUNABLE_WORKLOAD_SETTINGS.iter().map(|setting| format!("{path}.{}", setting.key)));
                }
                open.push((format!("{path}."), within));
            }
            all.push(path);
        }
    }
    all
}
