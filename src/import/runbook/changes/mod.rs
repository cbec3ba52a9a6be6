//! Works out, before a run, what a runbook's commands do to files and objects.
//!
//! Each command goes to an API server in memory. The objects are then imported again, and the difference from the
//! previous import is added to the scenario. So an override of a value that no command changes stays in force.

mod backups;
mod deployments;
mod draft;
mod images;
mod json;
mod needs;
mod reuse;
mod services;
mod snapshot;
pub(crate) mod source;
mod state;

use std::sync::Arc;

use super::workspace::Workspace;
use crate::base::Collect;
use crate::config::encoding::without_bom;
use crate::import::syntax::private::PrivateValues;
use crate::scenario::commands::prepared::PREPARED_KEY;
use crate::scenario::loading::load::Scenario;
use crate::scenario::loading::problems::ScenarioError;
use crate::strategy::runbook::RUNBOOK_COMMANDS_SETTING_KEY;
use crate::strategy::runbook::objects::{ObjectUse, Objects};
use crate::strategy::runbook::syntax::redact::without_private_values;
use crate::strategy::runbook::syntax::{Runbook, RunbookStep};
use crate::strategy::runbook::tools::arguments::UsageError;
use crate::strategy::runbook::tools::kubectl::edit::Action;
use json::Storage;
use reuse::LastLoad;
use state::State;

/// The most commands of a runbook that may change an object (estimate). Each costs an import.
const MAX_CHANGES: usize = 2_000;

/// Prepares the runbooks of one cluster, and reuses its work for their common start.
#[derive(Clone, Debug)]
pub(crate) struct Planner {
    cluster: Arc<Scenario>,
    workspace: Workspace,
    start: Option<State>,
    done: Vec<Arc<Done>>,
    last_load: Option<Arc<LastLoad>>,
}

/// A prepared step of the last runbook, and the state after it.
#[derive(Debug)]
struct Done {
    fingerprint: String,
    line: usize,
    is_skipped: bool,
    may_read_files: bool,
    state: State,
}

impl Scenario {
    /// This scenario with a runbook as its upgrade strategy. `file` is the runbook's name in reports. The runbook is
    /// only ever simulated: none of its commands is executed. The scenario omits the values of unused variables.
    ///
    /// ```
    /// use rollproof::{App, Pool, Scenario};
    ///
    /// let cluster = Scenario::builder("drain").version("1.34.0", "1.34.0").pool(Pool::new("workers", 3));
    /// let cluster = cluster.app(App::new("web").replicas(2)).strategy("none").build()?;
    /// let outcome = cluster.with_runbook("drain.sh", "kubectl drain workers-1\n")?.run(1)?;
    /// assert_eq!(outcome.upgrade.commands[0].exit_code, Some(0));
    /// assert_eq!(outcome.findings[0].location.as_deref(), Some("drain.sh:1"), "the node stays cordoned");
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    ///
    /// # Errors
    /// Returns every line that cannot be simulated.
    pub fn with_runbook(&self, file: &str, text: &str) -> Result<Scenario, ScenarioError> {
        let text = without_bom(text);
        self.with_verbatim_runbook(file, &without_private_values(text), None)?.prepare(Some(text))
    }

    /// Adds `[prepared]`, unless the runbook needs none or the scenario has the right one. `unmasked` is the runbook's
    /// text with its private values, if that is known.
    pub(crate) fn prepare(self, unmasked: Option<&str>) -> Result<Scenario, ScenarioError> {
        let is_prepared = self.runbook().is_none_or(|runbook| match self.origin.table.get(PREPARED_KEY) {
            Some(_) => self.plan.prepared.covers(runbook),
            None => object_use(&runbook.steps) == ObjectUse::Nothing && !runbook.steps.iter().any(scales),
        });
        match unmasked {
            _ if is_prepared => Ok(self),
            Some(text) => Planner::new(&self).prepare_masked(self, text),
            None => Planner::new(&self).prepare(self),
        }
    }
}

fn changes_objects(step: &Arc<RunbookStep>) -> bool {
    step.needs_preparing() || step.action.node_edit().is_some()
}

fn scales(step: &Arc<RunbookStep>) -> bool {
    step.action.as_edit().is_some_and(|edit| matches!(edit.action, Action::Scale(_)))
}

fn object_use(steps: &[Arc<RunbookStep>]) -> ObjectUse {
    let least = if steps.iter().any(changes_objects) { ObjectUse::Outline } else { ObjectUse::Nothing };
    steps.iter().map(|step| step.action.object_use()).fold(least, Ord::max)
}

impl Planner {
    pub(crate) fn new(cluster: &Scenario) -> Planner {
        let workspace = Workspace::new(cluster.origin.folders.clone());
        Planner { cluster: Arc::new(cluster.unfocused()), workspace, start: None, done: Vec::new(), last_load: None }
    }

    /// The objects after the last runbook.
    pub(crate) fn objects(&mut self) -> &Objects {
        self.state().server.objects()
    }

    /// The files after the last runbook.
    pub(crate) fn workspace(&self) -> &Workspace {
        self.done.last().map_or(&self.workspace, |done| &done.state.workspace)
    }

    fn state(&mut self) -> &State {
        match self.done.last() {
            Some(done) => &done.state,
            None => self.start.get_or_insert_with(|| State::new(&self.cluster, self.workspace.clone())),
        }
    }

    /// Returns `scenario`, which is the cluster with a runbook, with all that this runbook adds to it.
    pub(crate) fn prepare(&mut self, scenario: Scenario) -> Result<Scenario, ScenarioError> {
        self.prepare_with(scenario, ObjectUse::Nothing)
    }

    /// Like [`Planner::prepare`], for a runbook whose private values are masked. The commands have the effects of those
    /// in `unmasked`.
    pub(crate) fn prepare_masked(&mut self, scenario: Scenario, unmasked: &str) -> Result<Scenario, ScenarioError> {
        let stored = scenario.runbook().cloned().unwrap_or_default();
        let runbook = Runbook::parse_after(None, unmasked, Some((&scenario.spec, &scenario.spec.layout)));
        let errors = runbook.errors.iter().map(|it| (it.line, UsageError::new(&it.message, &it.help))).collect_vec();
        if !errors.is_empty() {
            return Err(scenario.refuse_commands(errors));
        }
        let mut pairs = runbook.steps.iter().zip(&stored.steps);
        if runbook.steps.len() != stored.steps.len() || pairs.any(|(step, masked)| step.name != masked.name) {
            let help = "give each value to `kubectl set env` or `sudo` as one quoted word";
            let error = UsageError::new("the runbook has other commands once its private values are masked", help);
            return Err(scenario.refuse_commands(vec![(1, error)]));
        }
        let detail = self.plan(&runbook, ObjectUse::Nothing).map_err(|refusals| scenario.refuse_commands(refusals))?;
        let (prepared, _) = self.add_to(scenario, detail)?;
        Ok(prepared)
    }

    /// Like [`Planner::prepare`], but stores at `least` this much of the objects.
    pub(crate) fn prepare_with(&mut self, scenario: Scenario, least: ObjectUse) -> Result<Scenario, ScenarioError> {
        let detail = self.plan_for(&scenario, least)?;
        let (prepared, _) = self.add_to(scenario, detail)?;
        Ok(prepared)
    }

    fn plan_for(&mut self, scenario: &Scenario, least: ObjectUse) -> Result<ObjectUse, ScenarioError> {
        let runbook = scenario.runbook().cloned().unwrap_or_default();
        self.plan(&runbook, least).map_err(|refusals| scenario.refuse_commands(refusals))
    }

    /// Works out the results of the commands. Returns how much of the objects their scenario must store.
    fn plan(&mut self, runbook: &Runbook, least: ObjectUse) -> Result<ObjectUse, Vec<(usize, UsageError)>> {
        let is_needed = least > ObjectUse::Nothing || runbook.steps.iter().any(|it| changes_objects(it) || scales(it));
        let steps = if is_needed { &runbook.steps[..] } else { &[] };
        let refusals = self.run(steps);
        if !refusals.is_empty() {
            return Err(refusals);
        }
        // The simulation scales by itself, so such a runbook needs `[prepared]` only for its gaps.
        let has_problems = self.done.last().is_some_and(|done| done.state.has_problems());
        let least = if has_problems { least.max(ObjectUse::Outline) } else { least };
        Ok(object_use(&runbook.steps).max(least))
    }

    /// Adds the results of the last runbook to its scenario. Also returns the private values of the stored objects.
    fn add_to(&mut self, scenario: Scenario, detail: ObjectUse) -> Result<(Scenario, PrivateValues), ScenarioError> {
        if detail == ObjectUse::Nothing {
            return Ok((scenario, PrivateValues::default()));
        }
        let runbook = scenario.plan.strategy.values.text(RUNBOOK_COMMANDS_SETTING_KEY);
        let mut storage = Storage { detail, runbook, private: PrivateValues::default() };
        let prepared = self.state().add_to(&scenario, &mut storage)?;
        Ok((prepared, storage.private))
    }

    /// Goes through the steps, and returns the line of each that is refused.
    fn run(&mut self, steps: &[Arc<RunbookStep>]) -> Vec<(usize, UsageError)> {
        let mut known = std::mem::take(&mut self.done);
        // A session may have dropped the commands since the last effect, and their files may have changed since.
        let lasting = known.iter().rposition(|done| done.state.last_has_effect()).map_or(0, |last| last + 1);
        if let Some(reader) = known[lasting..].iter().position(|done| done.may_read_files) {
            known.truncate(lasting + reader);
        }
        let mut known = known.into_iter();
        let mut refusals = Vec::new();
        let mut resume_at = 0;
        let prepared = steps.iter().enumerate().filter(|(_, step)| step.is_prepared()).collect_vec();
        if let Some((_, step)) = prepared.iter().filter(|(_, step)| step.needs_preparing()).nth(MAX_CHANGES) {
            let message = format!("the runbook has more than {MAX_CHANGES} commands that change objects or read files");
            return vec![(step.line, UsageError::new(message, "apply several objects in one command"))];
        }
        for (index, step) in prepared {
            let fingerprint = step.fingerprint();
            let is_skipped = index < resume_at;
            let is_same =
                |it: &Arc<Done>| it.fingerprint == fingerprint && it.line == step.line && it.is_skipped == is_skipped;
            if let Some(done) = known.next().filter(is_same) {
                self.done.push(done);
            } else {
                known = Vec::new().into_iter();
                match self.state().after(step, is_skipped) {
                    Ok(state) => {
                        let may_read_files = step.needs_preparing();
                        let done = Done { fingerprint, line: step.line, is_skipped, may_read_files, state };
                        self.done.push(Arc::new(done));
                    }
                    Err(refusal) => refusals.push((step.line, refusal)),
                }
            }
            if self.state().last_has_failed() {
                resume_at = step.next_step_on_failure.unwrap_or(resume_at);
            }
        }
        refusals
    }
}
