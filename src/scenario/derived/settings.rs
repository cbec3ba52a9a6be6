//! Changes settings of a scenario that is already loaded.

use crate::config::{Diagnostics, Override, Sources};
use crate::scenario::loading::load::{Scenario, from_table};
use crate::scenario::loading::problems::ScenarioError;
use crate::scenario::settings::presets;
use crate::scenario::upgrade::pool_strategy;

impl Scenario {
    /// Applies `assignments`, each as `--set` takes it, and keeps what is known about the input.
    pub(crate) fn with_settings(&self, assignments: &[String]) -> Result<Scenario, ScenarioError> {
        let mut sources = Sources::new();
        // Only a value from a later source than the first counts as an option.
        sources.add(self.name.as_str(), "");
        let problems = Diagnostics::new();
        let mut root = self.origin.table.clone();
        for assignment in assignments {
            if let Some(change) = Override::parse(assignment, "setting", &mut sources, &problems) {
                presets::apply_override(&change, &mut root, &problems);
            }
        }
        if problems.has_errors() {
            return Err(ScenarioError::verbatim(sources, problems));
        }
        pool_strategy::apply_options(&mut root, self.origin.source, &problems);
        let mut changed = from_table(&self.name, root, &self.own)?;
        changed.copy_origin(self);
        Ok(changed)
    }
}
