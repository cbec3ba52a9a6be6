//! The entries `[workload."*"]` and `[workload."NAMESPACE/*"]`, which fill only what the import would guess.
//!
//! They are applied after the workload's own entry, and the more specific one first. A value that one has filled is no
//! longer a guess, so the most specific entry wins for each key.

use super::workloads::{UserOverridesByWorkload, scenario_key};
use super::{WorkloadOverrides, WorkloadRef, settings};
use crate::base::{Collect, DynSort};
use crate::config::nearest;
use crate::import::apps::{App, PodContainer};
use crate::import::output::gaps::UnsimulatedInput;
use crate::import::output::tables::TomlLine;
use crate::scenario::guesses::row::Guess;

/// The settings for which the scenario's default is the import's guess.
const DEFAULTED_KEYS: [&str; 5] = ["image_pull", "shutdown_timeout", "task_time", "max_downtime", "max_exposed"];

impl WorkloadRef {
    pub(super) fn is_pattern(&self) -> bool {
        self.text.ends_with('*')
    }

    pub(super) fn matches(&self, app: &App<'_>) -> bool {
        match self.text.split_once('/') {
            None => true,
            Some((namespace, name)) if namespace == app.object.namespace => name == "*" || name == app.object.name,
            Some(_) => self.text == app.qualified_name(),
        }
    }

    /// The gap for a pattern whose namespace has no workload, and resembles one that has.
    pub(super) fn misspelt_namespace(&self, apps: &[App<'_>]) -> Option<UnsimulatedInput> {
        let (namespace, _) = self.text.split_once('/')?;
        let known = apps.iter().map(|app| app.object.namespace).collect_set();
        let meant = nearest(namespace, known.iter().copied()).filter(|_| !known.contains(namespace))?;
        let message = format!("the input has no workload in namespace `{namespace}`, so these facts are not used");
        let fix = format!("did you mean \"{meant}/*\"?");
        Some(UnsimulatedInput::for_unused_fact(namespace, message, &fix, self.location))
    }

    /// Sorts names before patterns, and `*` last.
    pub(super) fn breadth(&self) -> (bool, bool) {
        (self.is_pattern(), self.text == "*")
    }
}

impl<'f> UserOverridesByWorkload<'f> {
    /// The patterns that match the workload, the more specific one first.
    pub(super) fn patterns_of(&self, app: &App<'_>) -> Vec<&'f WorkloadOverrides> {
        let mut patterns = self.patterns.iter().copied().filter(|it| it.name.matches(app)).collect_vec();
        patterns.dyn_sort_by_key(|it| it.name.breadth());
        patterns
    }

    pub(super) fn fill_process_facts(&self, app: &mut App<'_>) {
        let application = app.application().cloned();
        for pattern in self.patterns_of(app) {
            let mut facts = pattern.process_settings.iter().map(|fact| (application.clone(), fact)).collect_vec();
            for container in &pattern.containers {
                let Some(part) = app.parts.iter().find(|part| part.name == container.name) else { continue };
                facts.extend(container.lines.iter().map(|fact| (Some(part.clone()), fact)));
            }
            for (part, fact) in facts {
                if is_guessed(app, part.as_ref(), fact) {
                    self.apply(app, part.as_ref(), fact, pattern.name.location);
                }
            }
        }
    }
}

fn is_guessed(app: &App<'_>, part: Option<&PodContainer<'_>>, fact: &TomlLine) -> bool {
    let table = &app.table;
    let key = scenario_key(part, &fact.key);
    let is_unverified = |key: &String| table.has_unverified_hook(key);
    match fact.key.as_str() {
        "latency" => table.assumes(Guess::Latency),
        "has_sleep" => is_unverified(&scenario_key(part, "pre_stop")),
        // The duration of a sidecar's hook confirms that the hook works.
        "pre_stop" if key != fact.key && is_unverified(&key) => table.value(&key) == Some(&fact.value),
        name if DEFAULTED_KEYS.contains(&name) && !table.has_key(&key) => true,
        // Replication estimates come from a product profile, so a pattern does not replace them.
        name if name.starts_with("replication.") => false,
        name => settings::find(name).map_or_else(|| table.is_assumed(&key), |it| it.is_guessed(table)),
    }
}
