//! Keeps a session's scenario for as long as its new commands leave the model as it is.
//!
//! In all other cases, and for every error, the caller loads the scenario again.

use std::sync::Arc;

use super::Planner;
use super::json::Storage;
use super::state::State;
use crate::import::syntax::private::PrivateValues;
use crate::scenario::commands::loaded::LoadedRunbook;
use crate::scenario::loading::load::Scenario;
use crate::scenario::loading::problems::ScenarioError;
use crate::strategy::runbook::objects::ObjectUse;
use crate::strategy::runbook::syntax::Runbook;
use crate::world::spec::Spec;

#[derive(Debug)]
pub(super) struct LastLoad {
    loaded: LoadedRunbook,
    /// The cluster without what commands have added. A runbook's node lists are expanded for it.
    spec: Arc<Spec>,
    detail: ObjectUse,
    /// The state whose results `loaded` has. `None` if it needs none.
    state: Option<State>,
    private: PrivateValues,
}

impl Planner {
    /// Like [`Planner::prepare`], and keeps the scenario for [`Planner::reuse`].
    pub(crate) fn load(&mut self, scenario: Scenario) -> Result<LoadedRunbook, ScenarioError> {
        let spec = Arc::clone(&scenario.spec);
        let detail = self.plan_for(&scenario, ObjectUse::Nothing)?;
        let (scenario, private) = self.add_to(scenario, detail)?;
        let loaded = LoadedRunbook::new(scenario);
        let state = (detail > ObjectUse::Nothing).then(|| self.state().clone());
        self.last_load = Some(Arc::new(LastLoad { loaded: loaded.clone(), spec, detail, state, private }));
        Ok(loaded)
    }

    /// Parses `text`, which continues `earlier`, if it is valid and [alike](LoadedRunbook::is_alike) the last runbook.
    pub(crate) fn parse_if_alike(&self, text: &str, earlier: &Runbook) -> Option<Runbook> {
        let last = self.last_load.as_ref()?;
        let runbook = Runbook::parse_after(Some(earlier), text, Some((&last.spec, &last.spec.layout)));
        // A run with a new fault starts from its scenario's own runbook, and not from a checkpoint.
        let has_new_fault = runbook.faults.len() != earlier.faults.len();
        let is_alike = !has_new_fault && !runbook.has_background_job() && last.loaded.is_alike(&runbook);
        is_alike.then_some(runbook)
    }

    /// Prepares the runbook `text`, which continues `earlier`, if the last scenario can simulate it.
    pub(crate) fn reuse(&mut self, text: &str, earlier: &Runbook) -> Option<LoadedRunbook> {
        let runbook = self.parse_if_alike(text, earlier)?;
        let last = self.last_load.clone()?;
        let detail = self.plan(&runbook, ObjectUse::Nothing).ok()?;
        if detail != last.detail || !last.private.are_same_for(text) {
            return None;
        }
        let Some(known) = &last.state else { return Some(last.loaded.continued(runbook, Vec::new())) };
        let state = self.state();
        let mut storage = Storage { detail, runbook: text, private: last.private.clone() };
        let steps = state.steps_since(known, &last.loaded.scenario.origin.table, &mut storage)?;
        let has_new_steps = !steps.is_empty();
        let loaded = last.loaded.continued(runbook, steps);
        if has_new_steps {
            let state = Some(state.clone());
            let spec = Arc::clone(&last.spec);
            let next = LastLoad { loaded: loaded.clone(), spec, detail, state, private: storage.private };
            self.last_load = Some(Arc::new(next));
        }
        Some(loaded)
    }

    #[cfg(feature = "internals")]
    pub(crate) fn last_scenario(&self) -> Option<&Scenario> {
        self.last_load.as_ref().map(|last| &*last.loaded.scenario)
    }
}
