//! Runbooks (shell scripts of upgrade commands, in `strategy.commands`): validates one against a scenario, and installs
//! it as that scenario's upgrade strategy.

use std::sync::Arc;

use crate::base::{Collect, first_some};
use crate::config::{
    Diagnostic, Diagnostics, InputLocation, Key, Override, Reader, SettingValues, SourceId, Sources, Table, TextSpan,
    Value, ValueKind, code,
};
use crate::fault::spec::FaultSpec;
use crate::scenario::loading::context::ReadContext;
use crate::scenario::loading::custom_definitions::Extensions;
use crate::scenario::loading::load::{Scenario, ScenarioSources, build_validated};
use crate::scenario::loading::problems::ScenarioError;
use crate::scenario::loading::read_tables::ParsedScenarioTables;
use crate::scenario::upgrade::fault::{self, Targets};
use crate::scenario::upgrade::strategy;
use crate::strategy::actor::Actor;
use crate::strategy::runbook::cluster::WorkloadName;
use crate::strategy::runbook::run::RunbookRun;
use crate::strategy::runbook::syntax::redact::without_private_values;
use crate::strategy::runbook::syntax::{FaultCommand, Runbook};
use crate::strategy::runbook::tools::arguments::UsageError;
use crate::strategy::runbook::tools::kubectl::edit::Action;
use crate::strategy::runbook::tools::kubectl::edit::target::Target;
use crate::strategy::runbook::{RUNBOOK_COMMANDS_SETTING_KEY, RUNBOOK_FILE_SETTING_KEY, RUNBOOK_STRATEGY};
use crate::world::ids::AppId;

#[derive(Clone, Debug)]
pub(crate) struct RunbookFile {
    pub(crate) name: String,
    pub(crate) text: String,
}

impl RunbookFile {
    fn strategy_table_entries(&self) -> [(&'static str, Value); 2] {
        strategy_table_entries(&self.name, &without_private_values(&self.text))
    }

    pub(crate) fn to_set_arguments(&self) -> [String; 2] {
        use crate::config::printed::printed_value;
        self.strategy_table_entries().map(|(key, value)| format!("strategy.{key}={}", printed_value(&value)))
    }

    pub(in crate::scenario) fn to_scenario_overrides(&self) -> [Override; 2] {
        self.strategy_table_entries().map(strategy_override)
    }
}

fn strategy_table_entries(file: &str, text: &str) -> [(&'static str, Value); 2] {
    [(RUNBOOK_FILE_SETTING_KEY, Value::from(file)), (RUNBOOK_COMMANDS_SETTING_KEY, Value::from(text))]
}

fn strategy_override((name, value): (&str, Value)) -> Override {
    Override::from_keys(&["strategy", name].map(Key::new).each_ref(), value)
}

impl Scenario {
    /// Like [`Scenario::with_runbook`], but unprepared, and with the offsets of `text`. Do not store the result.
    /// The lines that `text` shares with `earlier_runbook`, a runbook for this cluster, are not parsed again.
    pub(crate) fn with_verbatim_runbook(
        &self,
        file: &str,
        text: &str,
        earlier_runbook: Option<&Runbook>,
    ) -> Result<Scenario, ScenarioError> {
        let (mut sources, problems) = (self.warnings.sources.clone(), Diagnostics::new());
        if sources.get(SourceId(0)).is_none() {
            sources.add("<scenario>", "");
        }
        let mut root = self.origin.table.clone();
        let overrides = strategy_table_entries(file, text).map(strategy_override);
        overrides.iter().for_each(|change| _ = change.apply(&mut root, &[], &problems));
        strategy::replace_scenario_strategy(&mut root, RUNBOOK_STRATEGY.entry.name, &self.own, &mut sources, &problems);
        let origin = ScenarioSources { sources, file: SourceId(0), default_name: &self.name, earlier_runbook };
        let mut changed = build_validated(root, origin, problems, &self.own)?;
        changed.copy_origin(self);
        Ok(changed)
    }

    /// This scenario with another table, which has the same runbook and nodes.
    pub(crate) fn with_table(&self, root: Table) -> Result<Scenario, ScenarioError> {
        let mut origin = ScenarioSources::new(self.warnings.sources.clone(), SourceId(0), &self.name);
        origin.earlier_runbook = self.plan.runbook.as_deref();
        let mut changed = build_validated(root, origin, Diagnostics::new(), &self.own)?;
        changed.copy_origin(self);
        changed.warnings.clone_from(&self.warnings);
        Ok(changed)
    }

    /// Takes over what `other` knows about its input, and its table does not say.
    pub(in crate::scenario) fn copy_origin(&mut self, other: &Scenario) {
        self.origin.source = other.origin.source;
        self.origin.input_title.clone_from(&other.origin.input_title);
        self.origin.programs.clone_from(&other.origin.programs);
        self.origin.manifest_locations.clone_from(&other.origin.manifest_locations);
        self.origin.manifests.clone_from(&other.origin.manifests);
        self.origin.folders.clone_from(&other.origin.folders);
    }

    /// The error for commands of the runbook that cannot be simulated, each with its line.
    pub(crate) fn refuse_commands(&self, refusals: Vec<(usize, UsageError)>) -> ScenarioError {
        let mut sources = Sources::new();
        let problems = Diagnostics::new();
        let errors = refusals.into_iter().map(|(line, usage)| (line, diagnostic(&usage.message, &usage.help)));
        report(errors.collect_vec(), &self.plan.strategy.values, Some(&mut sources), &problems);
        ScenarioError::verbatim(sources, problems)
    }

    /// Copies the runbook's node edits to the spec, and names each later pod template after its Deployment.
    pub(in crate::scenario) fn link_revisions(&mut self) {
        let edits = self.plan.runbook.as_deref().map(Runbook::node_edits).unwrap_or_default();
        Arc::make_mut(&mut self.spec).revisions.node_edits = edits.into_iter().cloned().collect_vec();
        for (template, owner) in &self.spec.layout.owners {
            self.origin.object_names[*template] = self.origin.object_names[*owner].clone();
        }
    }

    /// The scenario's runbook, if that is its strategy.
    pub(crate) fn runbook(&self) -> Option<&Arc<Runbook>> {
        self.plan.runbook.as_ref().filter(|_| self.plan.strategy.is_runbook_strategy())
    }

    /// The `scale` and `rollout restart` commands that may select the workload.
    pub(crate) fn actions_on(&self, app: AppId) -> impl Iterator<Item = Action> {
        let name = &self.workload_object_name(app).name;
        let may_select =
            move |target: &Target| target.names.is_empty() || target.names.iter().any(|(_, it)| it == name);
        let steps = self.runbook().into_iter().flat_map(|runbook| &runbook.steps);
        let edits = steps.filter_map(|step| step.action.as_edit());
        edits.filter(move |edit| may_select(&edit.target)).map(|edit| edit.action)
    }

    /// A lower bound for the replica counts that the workload has during the runbook.
    pub(in crate::scenario) fn fewest_replicas(&self, app: AppId) -> u32 {
        self.scaled_replicas(app).fold(self.spec.apps[app].replicas, u32::min)
    }

    /// The replica counts that the runbook may give the workload.
    pub(crate) fn scaled_replicas(&self, app: AppId) -> impl Iterator<Item = u32> {
        let scaled =
            self.actions_on(app).filter_map(|it| if let Action::Scale(count) = it { Some(count) } else { None });
        let changes = self.spec.revisions.steps.iter().flat_map(|step| &step.apps).filter(move |it| it.app == app);
        let revised = changes.filter_map(|change| if change.exists == Some(false) { Some(0) } else { change.replicas });
        scaled.chain(revised)
    }

    /// The name of the runbook in messages.
    pub(crate) fn runbook_file(&self) -> Option<&str> {
        self.runbook().map(|_| self.plan.strategy.values.text(RUNBOOK_FILE_SETTING_KEY))
    }

    pub(in crate::scenario) fn build_runbook_executor(&self) -> Option<Box<dyn Actor>> {
        let runbook = Arc::clone(self.runbook()?);
        let names = self
            .origin
            .object_names
            .iter()
            .map(|it| WorkloadName { namespace: it.namespace.clone(), name: it.name.clone() });
        Some(Box::new(RunbookRun::new(
            &self.plan.strategy.values,
            runbook,
            names.collect_vec(),
            Arc::clone(&self.plan.prepared),
        )))
    }
}

/// Checks the scenario's runbook, if it has one, and adds the faults that it injects to `parts`. If the runbook has
/// errors and `sources` is given, adds its text to `sources` so that the errors can quote it.
pub(in crate::scenario) fn load_runbook(
    parts: &mut ParsedScenarioTables,
    custom_catalog: &Extensions,
    sources: Option<&mut Sources>,
    problems: &Diagnostics,
) {
    let Some(runbook) = &parts.runbook else { return };
    let syntax = runbook.errors.iter().map(|error| (error.line, diagnostic(&error.message, &error.help)));
    let mut errors = syntax.collect_vec();
    let mut faults = Vec::new();
    let cluster = Targets { spec: &parts.spec, layout: &parts.spec.layout };
    for command in &runbook.faults {
        let found = Diagnostics::new();
        faults.extend(parse_fault_command(command, custom_catalog, cluster, &found));
        errors.extend(found.sorted().into_iter().map(|problem| (command.line, problem)));
    }
    report(errors, &parts.strategy.values, sources, problems);
    // The runbook's faults go first, so that their indices do not depend on the scenario's other faults.
    parts.faults.splice(..0, faults);
}

fn diagnostic(message: &str, help: &str) -> Diagnostic {
    Diagnostic::error(code::VALUE, message, InputLocation::Nowhere).help(help)
}

/// Reports each error at its line of the runbook in `strategy`.
fn report(
    errors: Vec<(usize, Diagnostic)>,
    strategy: &SettingValues,
    sources: Option<&mut Sources>,
    problems: &Diagnostics,
) {
    let file = strategy.text(RUNBOOK_FILE_SETTING_KEY);
    let text = strategy.text(RUNBOOK_COMMANDS_SETTING_KEY);
    let source = sources.filter(|_| !errors.is_empty()).map(|sources| sources.add(file, text));
    let lines = if source.is_some() { trimmed_line_ranges(text) } else { Vec::new() };
    for (line, problem) in errors {
        problems.report(match source.zip(lines.get(line - 1)) {
            Some((source, span)) => Diagnostic { place: InputLocation::At(source, *span), ..problem },
            None => Diagnostic { message: format!("{file}:{line}: {}", problem.message), ..problem },
        });
    }
}

fn trimmed_line_ranges(text: &str) -> Vec<TextSpan> {
    let mut next = 0;
    let span = |line: &str| {
        let start = next + line.len() - line.trim_start().len();
        next += line.len() + 1;
        TextSpan::new(start, start + line.trim().len())
    };
    text.split('\n').map(span).collect_vec()
}

/// Converts a runbook's `fault` command to a fault, by reading its arguments as the keys of a `[[fault]]` table.
fn parse_fault_command(
    command: &FaultCommand,
    custom_catalog: &Extensions,
    cluster: Targets<'_>,
    problems: &Diagnostics,
) -> Option<FaultSpec> {
    let value = |text: &str| {
        let number = text.parse().ok().filter(|number: &f64| number.is_finite() && *number > 0.0);
        let scalar = text.parse().ok().map(ValueKind::Integer).or(text.parse().ok().map(ValueKind::Bool));
        first_some([scalar, number.map(ValueKind::Float)]).map_or_else(|| text.into(), Value::from)
    };
    let keys = command.key_values.iter().map(|(name, text)| (name.as_str(), text.as_str())).chain([("at", "0s")]);
    let table = Table::of(keys.map(|(name, text)| (name, value(text))));
    let mut ctx = ReadContext::new(&table, custom_catalog, problems);
    let mut specs = fault::read_fault(&mut ctx, Reader::new(&table, problems), cluster)?;
    Some(FaultSpec { trigger: crate::fault::trigger::Trigger::Runbook, ..specs.pop()? })
}
