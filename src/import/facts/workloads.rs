//! Matches each entry of a facts file to a workload, and applies the values that do not concern its clients.

use super::stores::SPARE_COPIES_KEY;
use super::{ContainerFacts, FactsFile, MAX_HINTS, WorkloadOverrides, WorkloadRef, did_you_mean_hint, settings};
use crate::base::{Collect, VecMap};
use crate::import::apps::lifecycle::hooks::hook_only_sleeps;
use crate::import::apps::{App, PodContainer};
use crate::import::message::{Message, code};
use crate::import::output::gaps::UnsimulatedInput;
use crate::import::output::tables::{ScenarioTable, TomlLine};
use crate::import::syntax::tree::Location;
use crate::scenario::workload::objects::CRON_JOB;

/// The entries of a facts file that name a workload of the input.
pub(crate) struct UserOverridesByWorkload<'f> {
    pub(super) facts: &'f FactsFile,
    /// The settings that the user supplied for each workload, by workload index.
    pub(super) entries: VecMap<usize, ResolvedWorkloadOverrides<'f>>,
    pub(super) patterns: Vec<&'f WorkloadOverrides>,
}

/// The settings that the user supplied for one workload, with its callers resolved to workload indexes.
pub(super) struct ResolvedWorkloadOverrides<'f> {
    pub(super) overrides: &'f WorkloadOverrides,
    /// The user-supplied client settings of each workload that calls this one, by the caller's workload index.
    pub(super) callers: VecMap<usize, &'f [TomlLine]>,
}

/// Resolves workload names in the user's facts file, and reports those that do not identify exactly one workload.
struct WorkloadNameResolver<'r> {
    facts: &'r FactsFile,
    /// Maps `NAMESPACE/NAME` and `KIND NAMESPACE/NAME` to the indexes of the workloads with that name.
    indexes: VecMap<String, Vec<usize>>,
    gaps: &'r mut Vec<UnsimulatedInput>,
    /// Once no hint is left, every unmatched entry is a gap, since it may be misspelt.
    hints_left: usize,
    messages: &'r mut Vec<Message>,
}

impl WorkloadNameResolver<'_> {
    /// Returns the index of the named workload. Reports a name that is unknown, ambiguous or already in `taken`.
    fn resolve_workload_index<T>(
        &mut self,
        name: &WorkloadRef,
        apps: &[App<'_>],
        taken: &VecMap<usize, T>,
    ) -> Option<usize> {
        let error = |text: String, help: String| {
            Message::error(code::AMBIGUOUS_FACT, self.facts.format_location(name.location), text).with_help(help)
        };
        let message = match self.indexes.get(&name.text).map_or(&[][..], Vec::as_slice) {
            [index] if !taken.contains_key(index) => return Some(*index),
            [index] => error(
                format!("{} already has an entry here", apps[*index].qualified_name()),
                "merge the two tables".to_owned(),
            ),
            [] => {
                let names = self.indexes.keys().filter(|known| known.contains(' ') == name.text.contains(' '));
                let may_hint = self.hints_left > 0;
                let meant = may_hint.then(|| did_you_mean_hint(&name.text, names.map(String::as_str))).flatten();
                let is_gap = meant.is_some() || !self.facts.covers_more || !may_hint;
                self.hints_left -= usize::from(may_hint && is_gap);
                let usual = "correct the name, or remove the entry if the workload is gone";
                let help = meant.unwrap_or_else(|| usual.to_owned());
                let text = format!("the input has no workload \"{}\", so these facts are not used", name.text);
                let warning = self.facts.unused_override_warning(name.location, text, help);
                self.gaps.extend(is_gap.then(|| UnsimulatedInput::for_fact(&name.text, &warning, name.location)));
                warning
            }
            several => {
                let names = several.iter().map(|it| format!("\"{}\"", apps[*it].qualified_name())).collect_vec();
                error(format!("\"{}\" names several workloads", name.text), format!("write {}", names.join(" or ")))
            }
        };
        self.messages.push(message);
        None
    }
}

impl<'f> UserOverridesByWorkload<'f> {
    pub(crate) fn new(
        facts: &'f FactsFile,
        apps: &[App<'_>],
        cluster: &mut ScenarioTable,
        messages: &mut Vec<Message>,
    ) -> Self {
        let gaps = &mut cluster.unsimulated_inputs;
        let mut resolver =
            WorkloadNameResolver { facts, indexes: VecMap::new(), gaps, hints_left: MAX_HINTS, messages };
        for (index, app) in apps.iter().enumerate() {
            for name in [format!("{}/{}", app.object.namespace, app.object.name), app.qualified_name()] {
                let named = resolver.indexes.entry(name).or_default();
                // A CronJob comes last, and leaves the name without a kind to any other workload.
                if named.is_empty() || app.object.kind_name != CRON_JOB {
                    named.push(index);
                }
            }
        }
        let mut entries = VecMap::new();
        let (patterns, named): (Vec<_>, Vec<_>) = facts.workloads.iter().partition(|it| it.name.is_pattern());
        for own in named {
            let Some(index) = resolver.resolve_workload_index(&own.name, apps, &entries) else { continue };
            let mut callers = VecMap::new();
            for caller in own.callers.iter().filter(|caller| !caller.name.is_pattern()) {
                let index = resolver.resolve_workload_index(&caller.name, apps, &callers);
                callers.extend(index.map(|index| (index, caller.lines.as_slice())));
            }
            entries.insert(index, ResolvedWorkloadOverrides { overrides: own, callers });
        }
        resolver.gaps.extend(patterns.iter().filter_map(|pattern| pattern.name.misspelt_namespace(apps)));
        Self { facts, entries, patterns }
    }

    /// Applies the facts file's values for each workload's own process: start-up, shutdown, role, latency, replication
    /// and so on.
    pub(crate) fn apply_process_facts(&self, apps: &mut [App<'_>], messages: &mut Vec<Message>) {
        for (index, entry) in &self.entries {
            let app = &mut apps[*index];
            let application = app.application().cloned();
            for fact in &entry.overrides.process_settings {
                messages.extend(self.apply(app, application.as_ref(), fact, entry.overrides.name.location));
            }
            for ContainerFacts { name, location, lines } in &entry.overrides.containers {
                let Some(part) = app.parts.iter().find(|part| part.name == *name).cloned() else {
                    let names = app.parts.iter().map(|part| part.name.as_str()).collect_vec();
                    let text =
                        format!("{} has no container `{name}`, so these facts are not used", app.qualified_name());
                    let help = format!("name one of its simulated containers: {}", names.join(", "));
                    let warning = self.facts.unused_override_warning(*location, text, help);
                    let subject = format!("{}:{name}", entry.overrides.name.text);
                    app.table.unsimulated_inputs.push(UnsimulatedInput::for_fact(&subject, &warning, *location));
                    messages.push(warning);
                    continue;
                };
                lines.iter().for_each(|fact| messages.extend(self.apply(app, Some(&part), fact, *location)));
            }
        }
        apps.iter_mut().for_each(|app| self.fill_process_facts(app));
    }

    /// Applies one fact about a container, or returns a warning if the manifest settles the matter. Replacing such a
    /// value would hide a later change to the manifest.
    pub(super) fn apply(
        &self,
        app: &mut App<'_>,
        part: Option<&PodContainer<'_>>,
        fact: &TomlLine,
        at: Location,
    ) -> Option<Message> {
        if let Some(setting) = settings::find(&fact.key) {
            if !setting.is_guessed(&app.table) {
                return Some(self.unused(app, fact, at, setting.unused));
            }
            (setting.apply)(&mut app.table, fact);
            return None;
        }
        let key = scenario_key(part, &fact.key);
        let existing = app.table.lines.iter().position(|row| row.key == key);
        let is_assumed = app.table.is_assumed(&key);
        let (is_true, is_alone) = (fact.value.is_true(), app.parts.len() == 1);
        let hook = part.and_then(|part| part.yaml.get("lifecycle.preStop"));
        let why = match fact.key.as_str() {
            SPARE_COPIES_KEY => return None,
            // Repeating the duration confirms that the hook works.
            "pre_stop" if app.table.has_unverified_hook(&key) && app.table.value(&key) == Some(&fact.value) => {
                app.table.verify_hook(&key);
                return None;
            }
            "pre_stop" if !is_assumed && hook.is_none_or(hook_only_sleeps) => {
                ("has no preStop hook of unknown duration", "to change the delay, edit the hook in the manifest")
            }
            "probed" if !is_true && part.is_some_and(|part| part.probe.is_some()) => {
                ("has a probe in that container", "make the probe fail until the container serves")
            }
            "has_sleep" if hook.is_none_or(|hook| hook.field("exec").is_none()) => {
                ("has no preStop hook that runs a program", "only an `exec` hook needs `sleep` in the image")
            }
            "has_sleep" => {
                let key = key.replace("has_sleep", "pre_stop");
                app.table.verify_hook(&key);
                if !is_true {
                    app.table.replace_line(&key, "0s", fact.origin.clone());
                }
                return None;
            }
            "needed" if is_alone && is_true => return None,
            "needed" if is_alone => ("has no other container", "only one of several containers can be unneeded"),
            _ => {
                // Whether a store has spare copies does not follow from its role.
                app.table.implied.retain(|line| line.key != key || key == "role");
                let line = TomlLine { key, ..fact.clone() };
                match existing {
                    Some(at) => app.table.lines[at] = line,
                    None => app.table.lines.push(line),
                }
                return None;
            }
        };
        let warning = self.unused(app, fact, at, why);
        let contradicts = fact.key == "pre_stop" && app.table.value(&key) != Some(&fact.value);
        Some(if contradicts { with_gap(app, &fact.key, warning, at) } else { warning })
    }

    fn unused(&self, app: &App<'_>, fact: &TomlLine, at: Location, (reason, help): (&str, &str)) -> Message {
        let text = format!("`{}` is not used, because {} {reason}", fact.key, app.qualified_name());
        self.facts.unused_override_warning(at, text, format!("remove `{}`; {help}", fact.key))
    }
}

/// Adds the gap for an unused fact about `app` that could have refuted the plan, and returns its `warning`.
pub(super) fn with_gap(app: &mut App<'_>, key: &str, warning: Message, at: Location) -> Message {
    let gap = UnsimulatedInput::for_fact(&format!("{}/{}:{key}", app.object.namespace, app.object.name), &warning, at);
    app.table.unsimulated_inputs.push(gap);
    warning
}

/// The key in the workload's table for a fact about the container `part`.
pub(super) fn scenario_key(part: Option<&PodContainer<'_>>, key: &str) -> String {
    match part {
        Some(part) if key == "needed" => part.key(key),
        Some(part) => part.setting(key),
        None => key.to_owned(),
    }
}
