//! The facts about what a workload needs. A stated list replaces the one that the import has found for its step.

use super::workloads::UserOverridesByWorkload;
use super::{WorkloadOverrides, WorkloadRef, did_you_mean_hint};
use crate::base::Collect;
use crate::import::apps::App;
use crate::import::apps::needs::scenario_key;
use crate::import::message::Message;
use crate::import::output::gaps::UnsimulatedInput;
use crate::import::output::tables::{Origin, toml_array};

impl UserOverridesByWorkload<'_> {
    pub(crate) fn apply_need_facts(&self, apps: &mut [App<'_>], messages: &mut Vec<Message>) {
        for index in 0..apps.len() {
            let own = self.entries.get(&index).map(|entry| entry.overrides);
            // The most specific entry comes last, and wins.
            for entry in self.patterns_of(&apps[index]).into_iter().rev().chain(own) {
                self.apply_needs(entry, index, apps, messages);
            }
        }
    }

    fn apply_needs(&self, entry: &WorkloadOverrides, index: usize, apps: &mut [App<'_>], messages: &mut Vec<Message>) {
        for (step, location, names) in &entry.needs {
            let mut targets = Vec::new();
            for name in names {
                let found = (0..apps.len()).filter(|other| name.matches(&apps[*other])).collect_vec();
                if found.is_empty() {
                    let warning = self.unknown_workload(name, apps);
                    let gap = UnsimulatedInput::for_fact(&name.text, &warning, name.location);
                    apps[index].table.unsimulated_inputs.push(gap);
                    messages.extend(Some(warning).filter(|warning| !messages.contains(warning)));
                }
                // A pattern does not make the needed workload need itself.
                targets.extend(found.into_iter().filter(|other| *other != index || !entry.name.is_pattern()));
            }
            let targets = toml_array(targets.into_iter().map(|other| &apps[other].name));
            apps[index].table.replace_line(&scenario_key(*step), targets, Origin::Taken(*location));
        }
    }

    fn unknown_workload(&self, name: &WorkloadRef, apps: &[App<'_>]) -> Message {
        let known = apps.iter().map(|app| format!("{}/{}", app.object.namespace, app.object.name)).collect_vec();
        let meant = did_you_mean_hint(&name.text, known.iter().map(String::as_str));
        let help = meant.unwrap_or_else(|| "add that workload to the input, or correct the name".to_owned());
        let text = format!("the input has no workload \"{}\", so the need for it is not simulated", name.text);
        self.facts.unused_override_warning(name.location, text, help)
    }
}
