//! Loads a scenario from TOML and applies overrides, returning either a valid scenario or all validation errors.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::path::Path;

use super::added_workloads::{self, WorkloadSource};
use super::hash::table_hash_hex;
use super::ineffective;
use super::problems::{ScenarioError, Warnings};
use super::read_tables::{self, ParsedScenarioTables};
use crate::base::{Collect, IdVec, Ratio, Span, VecMap};
use crate::config::{
    Diagnostics, InputLocation, Key, Origin, Override, SourceId, Sources, Table, Value, parse as parse_text,
};
use crate::fault::spec::FaultSpec;
use crate::observe::invariants::Objective;
use crate::observe::own::limit::{LimitSet, location_key};
use crate::scenario::commands::runbook;
use crate::scenario::defaults::assumed;
use crate::scenario::loading::custom_definitions::Extensions;
use crate::scenario::platform::managed::ControlPlaneHosting;
use crate::scenario::settings::presets;
use crate::scenario::upgrade::objective::Limits;
use crate::scenario::upgrade::{pool_strategy, strategy};
use crate::strategy::actor::Actor;
use crate::strategy::beside::rebalancing::ZoneRebalancer;
use crate::strategy::delivery::Rollout;
use crate::strategy::entry::TargetVersionUse;
use crate::strategy::layers::managed::WorkerOnlyUpgradeWrapper;
use crate::strategy::layers::per_pool::PoolStrategy;
use crate::strategy::machinery::revert::Reverting;
use crate::strategy::manual::second_cluster;
use crate::strategy::runbook::syntax::Runbook;
use crate::world::ids::{AppId, PoolId};
use crate::world::order::Order;
use crate::world::spec::Spec;
use std::sync::Arc;

/// A validated scenario: the cluster, its workloads, the upgrade strategy, faults and the objective.
///
/// To change one, use [`Scenario::to_builder`].
#[derive(Clone, Debug)]
pub struct Scenario {
    /// The scenario's name, which defaults to the file's stem.
    pub name: String,
    /// A short description of the question that the scenario answers. May be empty.
    pub about: String,
    /// A hash (32 hex digits) of the parsed contents, including overrides. It does not depend on comments, line endings
    /// or key order.
    pub hash: String,
    /// Warnings about settings that are valid but probably unintended.
    pub warnings: Warnings,
    /// The parts of the imported Kubernetes manifests that could not be simulated.
    pub gaps: Vec<crate::scenario::caveats::gaps::Gap>,
    /// The cluster, its workloads and their clients.
    pub(crate) spec: Arc<Spec>,
    pub(crate) faults: Vec<FaultSpec>,
    /// The strategies, fault kinds and invariants that a user of this library has added to the built-in ones.
    pub(crate) own: Extensions,
    /// Limits on the length of a simulation run.
    pub(crate) limits: Limits,
    /// The node pools that set `price_per_hour`, each with that price.
    pub(crate) prices: Vec<(PoolId, f64)>,
    pub(in crate::scenario) stress: crate::scenario::defaults::stress::StatedStress,
    pub(in crate::scenario) focus: Option<Arc<crate::scenario::derived::focus::Focus>>,
    /// The value of each workload's `app.NAME.role` key, such as `data-store`, or `None` if the key is unset.
    pub(in crate::scenario) roles: IdVec<AppId, Option<crate::world::spec::role::WorkloadRole>>,
    pub(crate) plan: ScenarioPlan,
    pub(crate) criteria: ScenarioCriteria,
    pub(crate) origin: ScenarioOrigin,
}

/// What upgrades the cluster, and what else changes it meanwhile.
#[derive(Clone, Debug)]
pub(crate) struct ScenarioPlan {
    pub(crate) strategy: strategy::SelectedStrategy,
    /// The strategies of the node pools that have their own `strategy` table.
    pub(crate) pool_strategies: Vec<PoolStrategy>,
    /// The runbook parsed from `strategy.commands`, if there is one.
    pub(in crate::scenario) runbook: Option<Arc<Runbook>>,
    pub(crate) prepared: Arc<crate::strategy::runbook::prepared::Prepared>,
    pub(in crate::scenario) control_plane_hosting: ControlPlaneHosting,
    /// The simulated controller that drains and terminates nodes when a node group rebalances itself across zones.
    pub(crate) rebalancing: ZoneRebalancer,
    /// Read it through [`Scenario::effective_rollback`].
    pub(crate) rollback: Option<crate::scenario::upgrade::rollback::RollbackSpec>,
    /// New workload versions to deploy during the run, each with the tool that deploys it, such as Argo Rollouts.
    pub(crate) rollouts: Vec<Rollout>,
    /// Other automation that runs during the upgrade, from `[[actor]]`.
    pub(crate) beside: Vec<crate::scenario::upgrade::actors::BackgroundActor>,
}

/// What a run must meet to pass.
#[derive(Clone, Debug)]
pub(crate) struct ScenarioCriteria {
    /// The limits and invariants that the upgrade is checked against.
    pub(crate) objective: Objective,
    /// The pass criteria from `[objective.faults.N]`, sorted by the number of faults `N`, which is at least 1.
    pub(crate) objective_with_faults: Vec<(u32, Objective)>,
    /// The time limit for the upgrade without faults, from `objective.max_duration`.
    pub(crate) max_duration: Option<Span>,
    /// The entries of `[invariant]`.
    pub(crate) invariants: Arc<LimitSet>,
    /// The number of faults that a proof adds to each run, which selects the bounds of `invariants`.
    pub(crate) injected_faults: u32,
    pub(crate) risk_budget: crate::scenario::upgrade::objective::RiskBudget,
    pub(crate) allowances: crate::scenario::upgrade::allowance::Allowances,
    pub(in crate::scenario) time_at_risk_limits: VecMap<AppId, crate::base::Span>,
    pub(crate) accept_list: Arc<crate::scenario::caveats::accepted::AcceptList>,
    /// Whether residual risks refute the plan, and each assumption is tested in all runs of a search.
    pub(crate) strict: bool,
}

/// What the scenario was read or imported from, and what that input left open.
#[derive(Clone, Debug)]
pub(crate) struct ScenarioOrigin {
    /// The parsed TOML, with overrides applied.
    pub(crate) table: Table,
    pub(in crate::scenario) resolved_toml: String,
    /// Describes each preset, such as a load balancer type, that the scenario left unset and that was chosen to match
    /// the cluster's cloud provider.
    pub(crate) presets: Vec<String>,
    pub(crate) source: WorkloadSource,
    /// The input of the import, if a runbook may change its objects.
    pub(crate) manifests: Option<Arc<dyn crate::scenario::commands::manifests::Manifests>>,
    /// The directories in which a runbook may read files.
    pub(crate) folders: Vec<std::path::PathBuf>,
    /// The `FILE:LINE` of each workload's Kubernetes manifest, by workload name. `None` unless `with_locations` has set
    /// it.
    pub(crate) manifest_locations: Option<Arc<BTreeMap<String, String>>>,
    /// The images and ports of each imported workload, by its name. They tell a renamed workload from another one.
    pub(crate) programs: Arc<crate::base::VecMap<String, String>>,
    /// The name of the directory, chart or context of an import that names no cluster.
    pub(crate) input_title: Option<String>,
    pub(in crate::scenario) object_names: IdVec<AppId, crate::scenario::workload::objects::ObjectName>,
    /// The node pools that set `machine.boot`.
    pub(in crate::scenario) pools_with_boot_time: crate::base::VecSet<PoolId>,
    /// The problems that the import found without a simulation, for any target version.
    pub(crate) preflight: Arc<[crate::scenario::caveats::preflight::PreflightProblem]>,
    /// Input that the import did not use, and that is unlikely to affect the verdict.
    pub(crate) unused: Vec<String>,
    /// What the imported input refers to but lacks.
    pub(crate) left_out: Vec<String>,
    /// The values that were guessed when Kubernetes manifests were imported, and that the user has not set since.
    pub(crate) assumed: Vec<crate::scenario::guesses::row::Assumed>,
}

impl Scenario {
    /// The objective for a run that sent this many requests, with a percentage in `max_lost` turned into a number.
    pub(crate) fn objective_for(&self, sent: u64) -> Cow<'_, Objective> {
        let Some(share) = self.criteria.objective.max_lost_share else {
            return Cow::Borrowed(&self.criteria.objective);
        };
        let allowed = (u128::from(sent) * u128::from(share.ppm()) / u128::from(Ratio::ONE.ppm())) as u64;
        let max_lost = Some(self.criteria.objective.max_lost.map_or(allowed, |most| most.min(allowed)));
        Cow::Owned(Objective { max_lost, ..self.criteria.objective.clone() })
    }

    /// Builds the simulation of the tool that upgrades the cluster, such as kOps. It honours each node pool's own
    /// `strategy` table.
    pub(crate) fn build_upgrade_tool(&self) -> Box<dyn Actor> {
        if let Some(cutover) = self.cutover() {
            return Box::new(second_cluster::Operator::new(&cutover));
        }
        let tool = self.build_forward_tool();
        let Some(rollback) = self.effective_rollback() else { return tool };
        let stops_late = self.rollback_rules().any(|(_, rule)| rule.stop.is_late());
        Box::new(Reverting::new(tool, rollback.at, self.plan.strategy.start(), stops_late))
    }

    /// The order in which the tool takes the nodes of each pool, if it has a plan that says so.
    pub(in crate::scenario) fn tool_orders(&self) -> BTreeMap<PoolId, Order> {
        let tool = self.plan.strategy.single_hop_tool(&self.plan.pool_strategies);
        let order = |pool| Some((pool, tool.as_plan()?.order_of(pool, &self.spec)?));
        self.spec.pools.ids().filter_map(order).collect_plain()
    }

    fn build_forward_tool(&self) -> Box<dyn Actor> {
        let runbook = self.build_runbook_executor();
        let tool = runbook.unwrap_or_else(|| self.plan.strategy.single_hop_tool(&self.plan.pool_strategies));
        self.plan.strategy.repeat_for_each_version(match self.plan.control_plane_hosting {
            ControlPlaneHosting::SelfHosted | ControlPlaneHosting::UpgradedByStrategy(_) => tool,
            ControlPlaneHosting::UpgradedBeforeStrategy(_)
                if self.plan.strategy.entry.target == TargetVersionUse::Ignored =>
            {
                Box::new(WorkerOnlyUpgradeWrapper::new(tool))
            }
            ControlPlaneHosting::UpgradedBeforeStrategy(provider) => {
                Box::new(WorkerOnlyUpgradeWrapper::after_control_plane(provider, self.plan.strategy.start(), tool))
            }
        })
    }
}

/// Access to private fields for the integration tests.
#[cfg(feature = "internals")]
#[doc(hidden)]
impl Scenario {
    pub fn spec(&self) -> &Spec {
        &self.spec
    }

    pub fn spec_mut(&mut self) -> &mut Spec {
        Arc::make_mut(&mut self.spec)
    }

    pub fn faults(&self) -> &[FaultSpec] {
        &self.faults
    }

    pub const fn own(&self) -> &Extensions {
        &self.own
    }

    pub const fn limits(&self) -> &Limits {
        &self.limits
    }

    pub const fn strategy(&self) -> &strategy::SelectedStrategy {
        &self.plan.strategy
    }

    pub const fn objective(&self) -> &Objective {
        &self.criteria.objective
    }

    pub fn objective_with_faults(&self) -> &[(u32, Objective)] {
        &self.criteria.objective_with_faults
    }

    pub const fn table(&self) -> &Table {
        &self.origin.table
    }

    pub fn set_objective(&mut self, objective: Objective) {
        self.criteria.objective = objective;
    }

    pub fn clear_faults(&mut self) {
        self.faults.clear();
    }

    pub fn clear_other_actors(&mut self) {
        self.plan.rollouts.clear();
        self.plan.beside.clear();
    }
}

pub(in crate::scenario) fn insert_or_replace_key(table: &mut Table, key: &str, value: Value) {
    table.entries.retain(|(known, _)| known.name != key);
    table.set(key, value);
}

/// Loads a scenario file. Each of `overrides` is `path=value`, and `strategy` replaces the file's strategy.
///
/// # Errors
/// If the file cannot be read or is invalid. The error lists every problem.
pub fn load(path: &Path, overrides: &[String], strategy: Option<&str>) -> Result<Scenario, ScenarioError> {
    let (mut sources, problems) = (Sources::new(), Diagnostics::new());
    let Some(id) = sources.read(path, &problems) else { return Err(ScenarioError::new(sources, problems)) };
    let stem = path.file_stem().and_then(|stem| stem.to_str()).unwrap_or_default().to_owned();
    parse_scenario_source(sources, problems, id, &stem, overrides, strategy)
}

/// Parses a scenario from TOML text. `name` is the file name to show in messages.
///
/// # Errors
/// If the scenario is invalid. The error lists every problem.
pub fn parse(name: &str, text: &str, overrides: &[String], strategy: Option<&str>) -> Result<Scenario, ScenarioError> {
    parse_with(name, text, (overrides, strategy), &Extensions::default())
}

/// Parses a scenario from bytes, such as standard input, checking size and encoding as for a file. `name` is the file
/// name to show in messages. With any angle brackets removed, it is also the default scenario name: `<stdin>` gives
/// `stdin`.
///
/// # Errors
/// If the scenario is invalid. The error lists every problem.
pub(crate) fn parse_bytes(
    name: &str,
    bytes: &[u8],
    overrides: &[String],
    strategy: Option<&str>,
) -> Result<Scenario, ScenarioError> {
    let (mut sources, problems) = (Sources::new(), Diagnostics::new());
    let id = sources.add_bytes(name.to_owned(), bytes, &problems);
    let Some(id) = id else { return Err(ScenarioError::new(sources, problems)) };
    parse_scenario_source(sources, problems, id, name.trim_matches(['<', '>']), overrides, strategy)
}

/// Like [`parse`], with custom strategies, fault kinds and invariants. `changes` holds the overrides and the strategy.
///
/// # Errors
/// If the scenario is invalid. The error lists every problem.
pub fn parse_with(
    name: &str,
    text: &str,
    changes: (&[String], Option<&str>),
    own: &Extensions,
) -> Result<Scenario, ScenarioError> {
    parse_from(WorkloadSource::Scenario, name, text, changes, own)
}

/// Like [`parse_with`], for the text of a scenario that may come from manifests.
pub(crate) fn parse_from(
    source: WorkloadSource,
    name: &str,
    text: &str,
    changes: (&[String], Option<&str>),
    own: &Extensions,
) -> Result<Scenario, ScenarioError> {
    let (mut sources, problems) = (Sources::new(), Diagnostics::new());
    let file = sources.add(name, text);
    let stem = Path::new(name).file_stem().and_then(|stem| stem.to_str()).unwrap_or(name);
    let root = parse_text(&sources, file, &problems);
    override_and_build(root, ScenarioSources::new(sources, file, stem), problems, changes, source, own)
}

/// Parses the text that the import generated. `places` has the `FILE:LINE` of each workload's manifest. Findings,
/// errors and warnings point there, because the user has no file with this text.
pub(crate) fn parse_imported(
    text: &str,
    places: &[(String, String)],
    changes: (&[String], Option<&str>),
) -> Result<Scenario, ScenarioError> {
    const NAME: &str = "<imported>";
    let (mut sources, problems) = (Sources::new(), Diagnostics::new());
    let file = sources.add(NAME, text);
    let root = parse_text(&sources, file, &problems);
    let places = places.iter().cloned().collect_map();
    let origin = |name: &str, (key, value): &(Key, Value)| {
        let (path, line) = places.get(name)?.rsplit_once(':')?;
        let InputLocation::At(_, span) = key.place.to(last_place(value)) else { return None };
        Some(Origin { span, file: path.to_owned(), line: line.parse().ok()? })
    };
    let entries = |table| root.child_table(table).into_iter().flat_map(|table| &table.entries);
    let workloads = entries("app").filter_map(|entry| origin(&entry.0.name, entry));
    let invariants = entries("invariant").filter_map(|entry| origin(&location_key(&entry.0.name), entry));
    sources.mark_generated(file, workloads.chain(invariants).collect_vec());
    let sources = ScenarioSources::new(sources, file, NAME);
    Ok(override_and_build(root, sources, problems, changes, WorkloadSource::Manifests, &Extensions::default())?
        .with_locations(places))
}

/// The location of the last value inside `value`, or of `value` itself.
fn last_place(value: &Value) -> InputLocation {
    let entries = value.as_table().into_iter().flat_map(|table| &table.entries);
    entries.map(|(_, inner)| last_place(inner)).fold(value.place, InputLocation::max)
}

fn parse_scenario_source(
    sources: Sources,
    problems: Diagnostics,
    file: SourceId,
    default_name: &str,
    overrides: &[String],
    strategy: Option<&str>,
) -> Result<Scenario, ScenarioError> {
    let root = parse_text(&sources, file, &problems);
    let sources = ScenarioSources::new(sources, file, default_name);
    override_and_build(root, sources, problems, (overrides, strategy), WorkloadSource::Scenario, &Extensions::default())
}

fn override_and_build(
    mut root: Table,
    mut texts: ScenarioSources<'_>,
    problems: Diagnostics,
    (overrides, strategy): (&[String], Option<&str>),
    workloads: WorkloadSource,
    custom_catalog: &Extensions,
) -> Result<Scenario, ScenarioError> {
    presets::expand_preset_shorthands(&mut root);
    let has_options = !overrides.is_empty() || strategy.is_some();
    let original = has_options.then(|| root.clone());
    for (index, argument) in overrides.iter().enumerate() {
        let name = format!("--set #{}", index + 1);
        if let Some(change) = Override::parse(argument, &name, &mut texts.sources, &problems) {
            presets::apply_override(&change, &mut root, &problems);
        }
    }
    added_workloads::report(&root, texts.file, workloads, &problems);
    if let Some(name) = strategy {
        strategy::replace_scenario_strategy(&mut root, name, custom_catalog, &mut texts.sources, &problems);
    }
    pool_strategy::apply_options(&mut root, workloads, &problems);
    let file = texts.file;
    ineffective::refuse_foreign_options(&problems, file);
    let mut scenario = build_validated(root, texts, problems, custom_catalog)?;
    scenario.origin.source = workloads;
    ineffective::settle(scenario, file, &|| from_table("unchanged", original.clone()?, custom_catalog).ok())
}

/// The TOML texts that a scenario was read from: its file and any overrides.
pub(in crate::scenario) struct ScenarioSources<'a> {
    pub(in crate::scenario) sources: Sources,
    /// The id of the scenario file in `sources`. Every other TOML text there is an override.
    pub(in crate::scenario) file: SourceId,
    /// The name of a scenario that does not set `name`.
    pub(in crate::scenario) default_name: &'a str,
    /// A parsed runbook for the same cluster, which that of the scenario may continue.
    pub(in crate::scenario) earlier_runbook: Option<&'a Runbook>,
}

impl<'a> ScenarioSources<'a> {
    pub(in crate::scenario) const fn new(sources: Sources, file: SourceId, default_name: &'a str) -> Self {
        ScenarioSources { sources, file, default_name, earlier_runbook: None }
    }
}

/// Validates a table, with all overrides applied, and builds the scenario. `problems` holds the errors and warnings
/// found so far.
pub(in crate::scenario) fn build_validated(
    mut root: Table,
    ScenarioSources { mut sources, file, default_name: stem, earlier_runbook }: ScenarioSources<'_>,
    problems: Diagnostics,
    custom_catalog: &Extensions,
) -> Result<Scenario, ScenarioError> {
    if crate::scenario::checks::has_too_many_workloads(&root, &problems) {
        return Err(ScenarioError::verbatim(sources, problems));
    }
    assumed::drop_overridden(&mut root, Some(file));
    custom_catalog.check_definitions(&problems);
    let mut parsed_parts = read_tables::read_scenario_tables(&root, stem, custom_catalog, earlier_runbook, &problems);
    runbook::load_runbook(&mut parsed_parts, custom_catalog, Some(&mut sources), &problems);
    if problems.has_errors() {
        return Err(ScenarioError::from_errors(sources, problems, &root));
    }
    Ok(build_scenario(parsed_parts, root, custom_catalog, Warnings { sources, problems: problems.sorted() }))
}

/// Builds a scenario from a parsed table, such as a changed copy of another's. `name` is the default scenario name,
/// and `own` adds custom strategies, fault kinds and invariants.
///
/// # Errors
/// If the scenario is invalid. The error lists every problem, without file locations.
pub fn from_table(name: &str, mut root: Table, own: &Extensions) -> Result<Scenario, ScenarioError> {
    let (sources, problems) = (Sources::new(), Diagnostics::new());
    if crate::scenario::checks::has_too_many_workloads(&root, &problems) {
        return Err(ScenarioError::verbatim(sources, problems));
    }
    presets::expand_preset_shorthands(&mut root);
    assumed::drop_overridden(&mut root, None);
    own.check_definitions(&problems);
    let mut parsed_parts = read_tables::read_scenario_tables(&root, name, own, None, &problems);
    runbook::load_runbook(&mut parsed_parts, own, None, &problems);
    if problems.has_errors() {
        return Err(ScenarioError::verbatim(sources, problems));
    }
    Ok(build_scenario(parsed_parts, root, own, Warnings { sources, problems: problems.sorted() }))
}

fn build_scenario(
    parsed_parts: ParsedScenarioTables,
    root: Table,
    custom_catalog: &Extensions,
    warnings: Warnings,
) -> Scenario {
    let hash = table_hash_hex(&root);
    let plan = ScenarioPlan {
        strategy: parsed_parts.strategy,
        pool_strategies: parsed_parts.pool_strategies,
        runbook: parsed_parts.runbook,
        prepared: Arc::new(parsed_parts.prepared),
        control_plane_hosting: parsed_parts.control_plane_hosting,
        rebalancing: parsed_parts.rebalancing,
        rollback: parsed_parts.rollback,
        rollouts: parsed_parts.rollouts,
        beside: parsed_parts.concurrent_actors,
    };
    let criteria = ScenarioCriteria {
        objective: parsed_parts.objectives.without_faults,
        objective_with_faults: parsed_parts.objectives.by_fault_count,
        max_duration: parsed_parts.objectives.max_duration,
        invariants: parsed_parts.invariants,
        injected_faults: 0,
        risk_budget: parsed_parts.objectives.risk_budget,
        allowances: parsed_parts.objectives.allowances,
        time_at_risk_limits: parsed_parts.time_at_risk_limits,
        accept_list: Arc::new(parsed_parts.accept_list),
        strict: parsed_parts.verdict_settings.strict,
    };
    let origin = ScenarioOrigin {
        table: root,
        resolved_toml: parsed_parts.resolved_toml,
        presets: parsed_parts.presets,
        source: WorkloadSource::Scenario,
        manifests: None,
        folders: Vec::new(),
        manifest_locations: None,
        programs: Arc::default(),
        input_title: None,
        object_names: parsed_parts.object_names,
        pools_with_boot_time: parsed_parts.pools_with_boot_time,
        preflight: parsed_parts.verdict_settings.preflight.into(),
        unused: parsed_parts.verdict_settings.unused,
        left_out: parsed_parts.verdict_settings.left_out,
        assumed: parsed_parts.verdict_settings.assumed,
    };
    let mut scenario = Scenario {
        name: parsed_parts.name,
        about: parsed_parts.description,
        hash,
        warnings,
        gaps: parsed_parts.verdict_settings.gaps,
        spec: parsed_parts.spec,
        faults: parsed_parts.faults,
        own: custom_catalog.clone(),
        limits: parsed_parts.limits,
        prices: parsed_parts.prices,
        stress: parsed_parts.stress,
        focus: None,
        roles: parsed_parts.roles,
        plan,
        criteria,
        origin,
    };
    add_derived_values(&mut scenario, parsed_parts.focus);
    scenario
}

/// Adds what follows from several tables together.
fn add_derived_values(scenario: &mut Scenario, focus: Option<crate::base::VecSet<AppId>>) {
    if let Some(rollback) = scenario.effective_rollback() {
        Arc::make_mut(&mut scenario.spec).new_node_errors = rollback.error_rate;
    }
    Arc::make_mut(&mut scenario.spec).has_window = scenario.plan.strategy.window().is_some();
    scenario.link_revisions();
    scenario.add_derived_gaps();
    scenario.origin.assumed.extend(scenario.open_shutdowns());
    scenario.apply_stress();
    if let Some(subjects) = focus {
        scenario.state_focus(subjects);
    }
}

/// The scenario as a standalone TOML file, with its name and all overrides included.
pub fn document(scenario: &Scenario) -> String {
    let mut table = scenario.origin.table.clone();
    if table.get("name").is_none() {
        insert_or_replace_key(&mut table, "name", Value::from(&scenario.name));
    }
    crate::config::printed::document(&table)
}

/// The scenario as TOML with every default filled in and annotated with its source. Parsing it gives an equal scenario.
pub fn resolved(scenario: &Scenario) -> &str {
    &scenario.origin.resolved_toml
}
