//! The facts that answer the guesses about a data store which no profile describes.

use super::workloads::{UserOverridesByWorkload, with_gap};
use crate::import::apps::App;
use crate::import::message::Message;
use crate::scenario::guesses::row::Guess;

pub(super) const SPARE_COPIES_KEY: &str = "spare_copies";
const CATCH_UP_KEY: &str = "replication.catch_up";

impl UserOverridesByWorkload<'_> {
    /// Call this once the stores have been found, which depends on the other facts.
    pub(crate) fn apply_store_facts(&self, apps: &mut [App<'_>], messages: &mut Vec<Message>) {
        for (index, app) in apps.iter_mut().enumerate() {
            let own = self.entries.get(&index).map(|entry| entry.overrides);
            let entries = own.into_iter().chain(self.patterns_of(app));
            let mut facts = entries.flat_map(|entry| &entry.process_settings);
            if let Some(fact) = facts.clone().find(|it| it.key == CATCH_UP_KEY && app.table.assumes(Guess::InSync)) {
                app.table.replace_line(CATCH_UP_KEY, fact.value.clone(), fact.origin.clone());
            }
            if let Some(fact) = facts.find(|it| it.key == SPARE_COPIES_KEY && app.table.assumes(Guess::SpareCopies)) {
                app.table.settle(Guess::SpareCopies, "role");
                if !fact.value.is_true() {
                    app.table.replace_line("replication.copies", 1_u32, fact.origin.clone());
                    app.table.replace_line("replication.min_in_sync", 1_u32, fact.origin.clone());
                }
            } else if let Some(own) = own.filter(|own| own.process_settings.iter().any(|it| it.key == SPARE_COPIES_KEY))
            {
                let name = app.qualified_name();
                let text =
                    format!("`{SPARE_COPIES_KEY}` is not used, because {name} is no store of unknown replication");
                let help = "remove it, or state `replication`";
                let warning = self.facts.unused_override_warning(own.name.location, text, help);
                let lacks_copies =
                    own.process_settings.iter().any(|it| it.key == SPARE_COPIES_KEY && !it.value.is_true());
                messages.push(match lacks_copies {
                    true => with_gap(app, SPARE_COPIES_KEY, warning, own.name.location),
                    false => warning,
                });
            }
        }
    }
}
