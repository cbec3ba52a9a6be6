//! From a file, its overrides and a strategy's name to a scenario, or to all that is wrong.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::path::Path;

use super::lower::{self, Lowered};
use super::managed::Plane;
use super::pool_strategy::PoolStrategies;
use super::{Limits, Own, assumed, fault, foreign, presets, strategy, unrelated};
use crate::base::{IdVec, Ratio, Span};
use crate::config::{
    Diagnostics, Key, Override, Place, Problem, Record, Severity, SourceId, Sources, Table, Value, ValueKind, mistakes,
    parse as parse_text, records, render, render_wrapped,
};
use crate::fault::FaultSpec;
use crate::observe::laws::Objective;
use crate::strategy::delivery::Rollout;
use crate::strategy::managed::OnManagedPlane;
use crate::strategy::rebalancing::Rebalancing;
use crate::strategy::{Actor, Target};
use crate::world::ids::{AppId, PoolId};
use crate::world::spec::{Layout, Spec};
use std::sync::Arc;

/// Keys of which one table has only one, so that an override of one replaces the other.
pub(super) const EXCLUSIVE: &[&[&str]] =
    &[&["min_available", "max_unavailable"], &["fixed", "uniform", "exponential", "lognormal"]];

/// What was asked for, without a mistake.
#[derive(Clone, Debug)]
pub struct Scenario {
    /// Its name; the file's stem where the file gives none.
    pub name: String,
    /// The question it asks, in a sentence or two; may be empty.
    pub about: String,
    /// 32 hexadecimal digits over what the file means, overrides included: the same whatever comments, line ends and
    /// the order of keys.
    pub hash: String,
    /// The cluster, its apps and its users.
    pub spec: Arc<Spec>,
    /// Who upgrades it, and how.
    pub strategy: strategy::Chosen,
    /// New versions of apps, and who brings them to their users.
    pub rollouts: Vec<Rollout>,
    /// Who else acts on the cluster while the plan runs.
    pub beside: Vec<super::Beside>,
    /// What nature does.
    pub faults: Vec<FaultSpec>,
    /// What the plan is held to.
    pub objective: Objective,
    /// What it is held to with so many faults, where the scenario says so; in order of their number, from 1.
    pub objective_with_faults: Vec<(u32, Objective)>,
    /// What the program adds to the catalogues for it; no file can say it.
    pub own: Own,
    /// How far a run goes.
    pub limits: Limits,
    /// What it may not have meant.
    pub warnings: Warnings,
    /// What the file says, overrides included.
    pub table: Table,
    /// What the strategy's cloud decides where the scenario does not say, such as a preset of load balancers.
    pub presets: Vec<String>,
    pub(super) resolved: String,
    pool_strategies: Option<PoolStrategies>,
    plane: Plane,
    /// The actor that removes the nodes that zone rebalancing selects.
    pub(crate) rebalancing: Rebalancing,
    fault_shares: Vec<(usize, Ratio)>,
    /// `objective.max_duration`.
    pub(crate) max_duration: Option<Span>,
    /// The node pools that set `price_per_hour`, each with that price.
    pub(crate) prices: Vec<(PoolId, f64)>,
    /// Individual nodes, scheduling constraints and the initial state.
    pub(crate) layout: Arc<Layout>,
    /// The `role` that each workload sets.
    pub(super) roles: IdVec<AppId, Option<super::Role>>,
    pub(super) objects: IdVec<AppId, super::ObjectName>,
    /// The `FILE:LINE` of each workload's manifest by workload name, if the scenario was just imported.
    pub(crate) locations: Option<Arc<BTreeMap<String, String>>>,
    pub(super) accepted: super::accepted::Accepted,
    /// Input that the import could not simulate.
    pub gaps: Vec<super::Gap>,
    /// The values that the import chose and the user has not set since.
    pub(crate) assumed: Vec<assumed::Assumed>,
    /// Whether an assumption that would flip the verdict turns `holds` into `undecided`.
    pub(crate) strict: bool,
}

impl Scenario {
    /// This scenario with the gaps and findings of these ids accepted, in addition to those that it already accepts.
    ///
    /// # Errors
    /// If an id names no gap and no workload.
    pub fn accepting(self, ids: &[String]) -> Result<Scenario, Refused> {
        if ids.is_empty() {
            return Ok(self);
        }
        let accepted = self.table.get("accept").into_iter().flat_map(|list| match &list.kind {
            ValueKind::Array(items) => items.as_slice(),
            _ => &[],
        });
        let accepted = accepted.filter_map(|id| if let ValueKind::String(id) = &id.kind { Some(id) } else { None });
        let all: BTreeSet<&String> = accepted.chain(ids).collect();
        let value = |id: &String| Value { kind: ValueKind::String(id.clone()), place: Place::Nowhere };
        let all = ValueKind::Array(all.into_iter().map(value).collect());
        let mut table = self.table.clone();
        set(&mut table, "accept", all);
        let changed = from_table(&self.name, table, &self.own)?;
        Ok(Scenario { warnings: self.warnings, locations: self.locations, ..changed })
    }
}

fn set(table: &mut Table, key: &str, kind: ValueKind) {
    table.entries.retain(|(known, _)| known.name != key);
    table.entries.push((Key { name: key.to_owned(), place: Place::Nowhere }, Value { kind, place: Place::Nowhere }));
}

impl Scenario {
    /// The faults that fire at a share of the upgrade, by ascending index in `faults`, which callers may have changed.
    pub(crate) fn fault_shares(&self) -> impl Iterator<Item = (usize, Ratio)> {
        let is_unchanged = |index: usize| self.faults.get(index).is_some_and(|spec| fault::is_by_share(spec.trigger));
        self.fault_shares.iter().copied().filter(move |(index, _)| is_unchanged(*index))
    }

    /// The actor that upgrades the cluster, including the node pools that have their own tool or settings.
    pub(crate) fn actor(&self) -> Box<dyn Actor> {
        let per_pool = self.pool_strategies.as_ref().and_then(|pools| pools.actor(&self.strategy));
        let tool = per_pool.unwrap_or_else(|| self.strategy.tool());
        self.strategy.for_each_goal(match self.plane {
            Plane::SelfHosted | Plane::InStrategy(_) => tool,
            Plane::BeforeStrategy(_) if self.strategy.entry.target == Target::Ignored => {
                Box::new(OnManagedPlane::new(tool))
            }
            Plane::BeforeStrategy(provider) => {
                Box::new(OnManagedPlane::after_upgrade(provider, self.strategy.start(), tool))
            }
        })
    }
}

/// What a scenario may not have meant.
#[derive(Clone, Debug)]
pub struct Warnings {
    pub(super) sources: Sources,
    pub(super) problems: Vec<Problem>,
}

impl Warnings {
    /// Whether there is none.
    pub fn is_empty(&self) -> bool {
        self.problems.is_empty()
    }
    /// What each says, without its place.
    pub fn messages(&self) -> impl Iterator<Item = &str> {
        self.problems.iter().map(|problem| problem.message.as_str())
    }
    /// Each with its place, for programs.
    pub fn records(&self) -> Vec<Record> {
        records(&self.sources, &self.diagnostics())
    }

    /// How many there are; the same one in several places counts once.
    pub fn count(&self) -> usize {
        mistakes(&self.diagnostics())
    }

    pub(crate) fn extend(&mut self, more: impl IntoIterator<Item = Problem>) {
        self.problems.extend(more);
    }

    /// The `FILE:LINE` of a place in the scenario's file.
    pub(super) fn locate(&self, place: Place) -> Option<String> {
        let Place::At(id @ SourceId(0), span) = place else { return None };
        let source = self.sources.get(id).filter(|source| !source.name.starts_with('<'))?;
        Some(format!("{}:{}", source.name, source.line_column(span.start).0))
    }

    fn diagnostics(&self) -> Diagnostics {
        let problems = Diagnostics::new();
        self.problems.iter().for_each(|problem| problems.report(problem.clone()));
        problems
    }
}

impl fmt::Display for Warnings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&page(&self.sources, &self.diagnostics(), f.alternate()))
    }
}

/// A scenario that cannot be used. Prints everything that is wrong, with its places; `{:#}` breaks long messages for a
/// terminal. Exit code 2.
#[derive(Clone, Debug)]
pub struct Refused {
    sources: Sources,
    problems: Diagnostics,
}

impl Refused {
    /// The texts that the places point into.
    pub const fn sources(&self) -> &Sources {
        &self.sources
    }
    /// Everything that is wrong.
    pub const fn problems(&self) -> &Diagnostics {
        &self.problems
    }
    /// Each with its place, for programs.
    pub fn records(&self) -> Vec<Record> {
        records(&self.sources, &self.problems)
    }

    pub(super) fn new(sources: Sources, problems: Diagnostics) -> Refused {
        Refused { problems: unrelated::not_a_scenario(&sources, &problems).unwrap_or(problems), sources }
    }

    /// What a file comes to that has errors: each mistake once, and no doubts, which may come of the mistakes.
    fn of(sources: Sources, problems: Diagnostics, root: &Table) -> Refused {
        problems.drop_followers(root);
        problems.retain(|problem| problem.severity == Severity::Error);
        problems.reword(foreign::answer);
        Refused::new(sources, problems)
    }
}

impl fmt::Display for Refused {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&page(&self.sources, &self.problems, f.alternate()))
    }
}

impl std::error::Error for Refused {}

/// With `{:#}` for a terminal, with `{}` one line a message.
fn page(sources: &Sources, problems: &Diagnostics, for_terminal: bool) -> String {
    if for_terminal { render_wrapped(sources, problems) } else { render(sources, problems) }
}

/// Reads a scenario's file. `overrides` are `path=value`; `strategy` replaces the file's.
///
/// # Errors
/// With everything that is wrong.
pub fn load(path: &Path, overrides: &[String], strategy: Option<&str>) -> Result<Scenario, Refused> {
    let (mut sources, problems) = (Sources::new(), Diagnostics::new());
    let Some(id) = sources.read(path, &problems) else { return Err(Refused::new(sources, problems)) };
    let stem = path.file_stem().and_then(|stem| stem.to_str()).unwrap_or_default().to_owned();
    read(sources, problems, (id, &stem), (overrides, strategy), &Own::default())
}

/// Reads a scenario's text; `name` stands for the file in messages.
///
/// # Errors
/// With everything that is wrong.
pub fn parse(name: &str, text: &str, overrides: &[String], strategy: Option<&str>) -> Result<Scenario, Refused> {
    parse_with(name, text, (overrides, strategy), &Own::default())
}

/// Reads a scenario's bytes, such as those of standard input, with all that is looked at in a file: size and encoding,
/// too. `name` stands for the file in messages; what is called `<stdin>` there gives the scenario the name `stdin`.
///
/// # Errors
/// With everything that is wrong.
pub fn parse_bytes(
    name: &str,
    bytes: &[u8],
    overrides: &[String],
    strategy: Option<&str>,
) -> Result<Scenario, Refused> {
    let (mut sources, problems) = (Sources::new(), Diagnostics::new());
    let id = sources.add_bytes(name.to_owned(), bytes, &problems);
    let Some(id) = id else { return Err(Refused::new(sources, problems)) };
    read(sources, problems, (id, name.trim_matches(['<', '>'])), (overrides, strategy), &Own::default())
}

/// [`parse`] with what a program adds to the catalogues: `changes` are the overrides and the strategy.
///
/// # Errors
/// With everything that is wrong.
pub fn parse_with(name: &str, text: &str, changes: (&[String], Option<&str>), own: &Own) -> Result<Scenario, Refused> {
    let (mut sources, problems) = (Sources::new(), Diagnostics::new());
    let id = sources.add(name, text);
    let stem = Path::new(name).file_stem().and_then(|stem| stem.to_str()).unwrap_or(name).to_owned();
    read(sources, problems, (id, &stem), changes, own)
}

fn read(
    mut sources: Sources,
    problems: Diagnostics,
    (id, stem): (SourceId, &str),
    (overrides, strategy): (&[String], Option<&str>),
    own: &Own,
) -> Result<Scenario, Refused> {
    let mut root = parse_text(&sources, id, &problems);
    presets::expand(&mut root);
    for (index, argument) in overrides.iter().enumerate() {
        let name = format!("--set #{}", index + 1);
        if let Some(change) = Override::parse(argument, &name, &mut sources, &problems) {
            change.apply(&mut root, EXCLUSIVE, &problems);
        }
    }
    presets::expand(&mut root);
    if let Some(name) = strategy {
        strategy::replace(&mut root, name, own, (&mut sources, &problems));
    }
    validate(root, Origin { sources, file: id, stem }, problems, own)
}

/// The texts that a scenario's table was read from.
pub(super) struct Origin<'a> {
    pub(super) sources: Sources,
    /// The scenario file among `sources`; all others are overrides.
    pub(super) file: SourceId,
    /// The name of a scenario that does not set `name`.
    pub(super) stem: &'a str,
}

/// Converts a table to which all overrides have been applied. `problems` are those found so far.
pub(super) fn validate(
    mut root: Table,
    Origin { sources, file, stem }: Origin<'_>,
    problems: Diagnostics,
    own: &Own,
) -> Result<Scenario, Refused> {
    assumed::forget_known(&mut root, Some(file));
    let lowered = lower::lower(&root, stem, own, &problems);
    if problems.has_errors() {
        return Err(Refused::of(sources, problems, &root));
    }
    Ok(scenario(lowered, root, own, Warnings { sources, problems: problems.sorted() }))
}

/// The scenario that a table means, such as a changed [`Scenario::table`], with what the program adds to the
/// catalogues; `name` is that of a file that gives none.
///
/// # Errors
/// With everything that is wrong; nothing has a place in a file.
pub fn from_table(name: &str, mut root: Table, own: &Own) -> Result<Scenario, Refused> {
    let (sources, problems) = (Sources::new(), Diagnostics::new());
    presets::expand(&mut root);
    assumed::forget_known(&mut root, None);
    let lowered = lower::lower(&root, name, own, &problems);
    if problems.has_errors() {
        return Err(Refused { sources, problems });
    }
    Ok(scenario(lowered, root, own, Warnings { sources, problems: problems.sorted() }))
}

/// See [`Scenario::hash`].
pub(crate) fn hash_of(table: &Table) -> String {
    table.fingerprint().iter().map(|byte| format!("{byte:02x}")).collect()
}

fn scenario(lowered: Lowered, root: Table, own: &Own, warnings: Warnings) -> Scenario {
    let hash = hash_of(&root);
    Scenario {
        name: lowered.name,
        about: lowered.about,
        hash,
        spec: lowered.spec,
        layout: lowered.layout,
        roles: lowered.roles,
        objects: lowered.objects,
        locations: None,
        accepted: lowered.accepted,
        strategy: lowered.strategy,
        pool_strategies: lowered.pool_strategies,
        rollouts: lowered.rollouts,
        beside: lowered.beside,
        faults: lowered.faults.specs,
        plane: lowered.plane,
        rebalancing: lowered.rebalancing,
        fault_shares: lowered.faults.shares,
        max_duration: lowered.objectives.max_duration,
        prices: lowered.prices,
        objective: lowered.objectives.plain,
        objective_with_faults: lowered.objectives.faults,
        own: own.clone(),
        limits: lowered.limits,
        warnings,
        table: root,
        presets: lowered.presets,
        gaps: lowered.scope.gaps,
        assumed: lowered.scope.assumed,
        strict: lowered.scope.strict,
        resolved: lowered.resolved,
    }
}

/// What the file says, overrides included, as a file of its own with a name.
pub fn document(scenario: &Scenario) -> String {
    let mut table = scenario.table.clone();
    if table.get("name").is_none() {
        set(&mut table, "name", ValueKind::String(scenario.name.clone()));
    }
    crate::config::printed::document(&table)
}

/// The scenario as TOML with every default filled in, and where each comes from. Reading it gives an equal scenario.
pub fn resolved(scenario: &Scenario) -> &str {
    &scenario.resolved
}
