//! Paths that must stay as they are: whether each leads to something.

use super::Question;
use super::remedies::OF_APPS;
use crate::config::printed::printed_key;
use crate::config::{Table, ValueKind, nearest};
use crate::scenario::{self, Scenario};

impl Question {
    /// What is wrong with the paths to keep, one message each: a slip there would let a change through.
    pub fn unknown(&self, plan: &Scenario) -> Vec<String> {
        let printed = scenario::parse_with(&plan.name, scenario::resolved(plan), (&[], None), &plan.own);
        let Ok(printed) = printed else { return Vec::new() };
        let all = paths(&printed.table);
        let is_known = |path: &&String| all.contains(path) || all.iter().any(|known| is_below(known, path));
        let unknown = self.keep.iter().filter(|path| !is_known(path));
        let told = |path: &String| {
            let help = match nearest(path, all.iter().map(String::as_str)) {
                Some(meant) => format!("did you mean `{meant}`?"),
                None => "give the path of a scenario table or key, such as `strategy`, `app.web` or `app.web.replicas`"
                    .to_owned(),
            };
            let path = crate::config::escaped(path);
            format!("error: `--keep {path}`: the scenario has no such key\n  help: {help}")
        };
        unknown.map(told).collect()
    }
}

/// Whether a path leads on below another.
fn is_below(known: &str, path: &str) -> bool {
    known.strip_prefix(path).is_some_and(|rest| rest.starts_with('.'))
}

/// Every key of a scenario from the top, with those that advice can add to an app.
fn paths(root: &Table) -> Vec<String> {
    let mut all = Vec::new();
    let mut open = vec![(String::new(), root)];
    while let Some((above, table)) = open.pop() {
        for (key, value) in &table.entries {
            let path = format!("{above}{}", printed_key(&key.name));
            if let ValueKind::Table(within) = &value.kind {
                if above == "app." {
                    all.extend(OF_APPS.iter().map(|remedy| format!("{path}.{}", remedy.key)));
                }
                open.push((format!("{path}."), within));
            }
            all.push(path);
        }
    }
    all
}
