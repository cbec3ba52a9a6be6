//! `[strategy]`: the upgrade strategy and its settings. Also applies `--strategy`, which replaces it.

use std::sync::Arc;

use super::intermediate_versions::{self, IntermediateVersions};
use crate::base::{Collect, Span};
use crate::config::printed::printed_string;
use crate::config::{
    CatalogEntry, Diagnostic, Diagnostics, InputLocation, Item, Override, Reader, SettingValues, Severity, Sources,
    Table, code, resolved,
};
use crate::scenario::defaults::infrastructure::{keep_implied_provider, keep_managed_plane};
use crate::scenario::loading::context::{ReadContext, unknown_name_help};
use crate::scenario::loading::custom_definitions::Extensions;
use crate::scenario::platform::pool::ParsedPool;
use crate::strategy::actor::{Actor, Window};
use crate::strategy::catalog::{CATALOG, check_settings};
use crate::strategy::entry::StrategyEntry;
use crate::strategy::entry::descriptor::Descriptor;
use crate::strategy::entry::start::{LEAD_TIME, START};
use crate::strategy::layers::hops::MultiVersionUpgrade;
use crate::strategy::layers::per_pool::PoolStrategy;
use crate::strategy::machinery::{Plan, PlanExecutor, toml};
use crate::strategy::manual::{own_plan, second_cluster};
use crate::strategy::runbook::syntax::Runbook;
use crate::strategy::runbook::{RUNBOOK_COMMANDS_SETTING_KEY, RUNBOOK_STRATEGY};
use crate::world::messages::reported::TargetVersions;
use crate::world::spec::Spec;
use crate::world::spec::cluster::ControlPlaneSpec;
use crate::world::spec::layout::ClusterLayout;

/// A scenario's upgrade strategy and its settings.
#[derive(Clone, Debug)]
pub struct SelectedStrategy {
    /// The strategy's definition, with the constructor of its simulated upgrade tool.
    pub entry: &'static StrategyEntry,
    /// The values of the upgrade strategy's settings, from `[strategy]`.
    pub values: SettingValues,
    /// The custom upgrade plan, if the strategy is `plan`.
    pub plan: Option<Plan>,
    /// The intermediate versions requested for an upgrade across several minor versions.
    pub hops: IntermediateVersions,
    /// The control-plane and worker versions of each step of a multi-version upgrade. Empty if there is only one step.
    pub goals: Vec<TargetVersions>,
}

impl SelectedStrategy {
    /// A strategy with default settings and no intermediate versions.
    pub fn plain(entry: &'static StrategyEntry) -> SelectedStrategy {
        let (hops, goals) = (IntermediateVersions::default(), Vec::new());
        SelectedStrategy { entry, values: entry.entry.defaults(), plan: None, hops, goals }
    }

    /// The strategy's name, such as `kubeadm`.
    pub fn name(&self) -> &'static str {
        self.entry.entry.name
    }

    pub(crate) fn descriptor(&self) -> Descriptor {
        Descriptor::of(self.entry)
    }

    /// Whether the upgrade only replaces the node image, because the cluster already has the target version.
    pub(crate) fn rolls_node_image(&self, plane: &ControlPlaneSpec) -> bool {
        plane.from == plane.to && self.entry.replaces_machines()
    }

    /// Whether kubeadm installs its own default version of etcd. `runbook` is the strategy's, if it has one.
    pub(crate) fn upgrades_etcd_with_kubeadm(&self, runbook: Option<&Runbook>) -> bool {
        if let Some(runbook) = runbook {
            return runbook.steps.iter().any(|step| step.action.upgrades_etcd());
        }
        self.descriptor().uses_kubeadm && self.values.find("etcd_upgrade") != Some(false)
    }

    /// Parses the runbook, if that is the strategy. See [`Runbook::parse_after`].
    pub(in crate::scenario) fn parse_runbook(
        &self,
        earlier: Option<&Runbook>,
        cluster: Option<(&Spec, &ClusterLayout)>,
    ) -> Option<Arc<Runbook>> {
        let text = self.is_runbook_strategy().then(|| self.values.text(RUNBOOK_COMMANDS_SETTING_KEY))?;
        Some(Arc::new(Runbook::parse_after(earlier, text, cluster)))
    }

    /// The tool's maintenance window, or the hours that its schedule leaves. `None` if it can work at any time.
    pub(crate) fn window(&self) -> Option<Window> {
        if self.is_runbook_strategy() {
            return None;
        }
        let window = self.single_hop_actor().maintenance_window();
        let window = window.or_else(|| (self.descriptor().open_hours)(&self.values));
        window.filter(|window| window.lasts < window.every)
    }

    /// The first part of a run, which only brings the clock to the hour of the window.
    pub(crate) fn idle_time(&self) -> Span {
        let idle = self.start().saturating_sub(LEAD_TIME);
        if !idle.is_zero() && self.window().is_some() { idle } else { Span::ZERO }
    }

    /// Counts an unstated `start` from the opening of the window, so that the window's hour changes no result.
    fn start_in_window(&mut self) {
        let Some(delay) = self.values.find::<Span>(START.key) else { return };
        let Some(window) = self.window() else { return };
        let delay = if delay < window.lasts { delay } else { Span::ZERO };
        self.values.set_default_span(START.key, window.opens + delay);
        let start = self.start();
        if let Some(plan) = &mut self.plan {
            plan.start = start;
        }
    }

    /// Whether the strategy builds a second cluster, so that its result is calculated and no node is simulated.
    pub(crate) fn is_calculated(&self) -> bool {
        self.descriptor().is_calculated
    }

    pub(crate) fn is_runbook_strategy(&self) -> bool {
        std::ptr::eq(self.entry, &RUNBOOK_STRATEGY)
    }

    /// When the upgrade begins, from the start of the run: the `start` setting, or zero if the strategy has none.
    pub fn start(&self) -> Span {
        self.values.find(START.key).unwrap_or(Span::ZERO)
    }

    /// Builds the tool that upgrades the cluster by one version.
    pub(crate) fn single_hop_actor(&self) -> Box<dyn Actor> {
        match &self.plan {
            Some(plan) => Box::new(PlanExecutor::new(plan.clone())),
            None => (self.entry.build)(&self.values),
        }
    }

    /// Like [`Self::single_hop_actor`], with the strategies of the node pools that have their own.
    pub(in crate::scenario) fn single_hop_tool(&self, pools: &[PoolStrategy]) -> Box<dyn Actor> {
        let per_pool = if pools.is_empty() { None } else { self.descriptor().build(&self.values, pools) };
        per_pool.unwrap_or_else(|| self.single_hop_actor())
    }

    /// Wraps a simulated upgrade tool so that it runs once for each step of an upgrade across several minor versions.
    pub(crate) fn repeat_for_each_version(&self, actor: Box<dyn Actor>) -> Box<dyn Actor> {
        if self.goals.is_empty() { actor } else { Box::new(MultiVersionUpgrade::new(actor, self.goals.clone())) }
    }
}

/// Reads `[strategy]`. If the table or its `name` is missing or invalid, returns the first built-in strategy as a
/// placeholder.
pub(crate) fn read_strategy_table(
    ctx: &mut ReadContext<'_>,
    item: &Item<'_>,
    pools: &[ParsedPool],
) -> SelectedStrategy {
    let first = || SelectedStrategy::plain(CATALOG[0]);
    let Some(mut reader) = item.table() else { return first() };
    let name_item = reader.required("name");
    let name = name_item.string();
    let Some(entry) = name.and_then(|name| resolve_strategy(ctx, name_item.place(), name)) else {
        // Without a known strategy, the other keys of `[strategy]` cannot be checked, so do not report them as unknown.
        reader.abandon();
        return first();
    };
    let mut values = crate::config::read(entry.entry, &mut reader);
    (Descriptor::of(entry).settle_defaults)(&mut values);
    if std::ptr::eq(entry, &RUNBOOK_STRATEGY) && values.location(RUNBOOK_COMMANDS_SETTING_KEY).is_none() {
        let problem = Diagnostic::error(code::MISSING, "the `runbook` strategy has no commands", name_item.place());
        ctx.problems.report(problem.help("pass --runbook FILE, or put the runbook's text in `strategy.commands`"));
    }
    let stages = std::ptr::eq(entry, &own_plan::PLAN).then(|| reader.required(UPGRADE_PLAN_STAGES_KEY));
    ctx.resolved_toml.write_table_header("[strategy]");
    ctx.resolved_toml.write_string("name", entry.entry.name);
    let hops = intermediate_versions::read_intermediate_versions(ctx, &mut reader);
    reader.finish();
    let pools = pools.iter().map(|pool| pool.spec.name.as_str()).collect_vec();
    let plan = stages.as_ref().map(|stages| toml::plan(&values, stages, &pools));
    let mut strategy = SelectedStrategy { entry, values, plan, hops, goals: Vec::new() };
    strategy.start_in_window();
    ctx.resolved_toml.write_lines(&resolved(&strategy.values));
    if let Some(stages) = &stages {
        ctx.resolved_toml.write_key_if_set(UPGRADE_PLAN_STAGES_KEY, stages);
    }
    strategy
}

const UPGRADE_PLAN_STAGES_KEY: &str = "stage";

pub(crate) fn resolve_strategy(
    ctx: &ReadContext<'_>,
    place: InputLocation,
    name: &str,
) -> Option<&'static StrategyEntry> {
    let found = ctx.custom_catalog.find_strategy(name);
    if let Err(unknown) = &found {
        let entries = ctx.custom_catalog.all_strategies().map(|it| it.entry);
        let help = unknown.suggestion().unwrap_or_else(|| unknown_name_help(None, "strategies", entries));
        ctx.problems.report(Diagnostic::error(code::UNKNOWN_CHOICE, unknown.to_string(), place).help(help));
    }
    found.ok()
}

/// Replaces the scenario's strategy with `name`. Drops, with a warning, the settings that only other strategies have
/// and the values that the new strategy would reject.
pub(crate) fn replace_scenario_strategy(
    root: &mut Table,
    name: &str,
    custom_catalog: &Extensions,
    sources: &mut Sources,
    problems: &Diagnostics,
) {
    let argument = format!("strategy.name={}", printed_string(name));
    let Some(change) = Override::parse(&argument, "--strategy", sources, problems) else { return };
    let old = crate::scenario::defaults::cloud::strategy_name(root).map(str::to_owned);
    if let Some(old) = old.as_deref().filter(|_| name == RUNBOOK_STRATEGY.entry.name) {
        keep_implied_provider(root, old, custom_catalog);
        super::karpenter::keep_provisioning(root, old);
    }
    if let Some(old) = old.as_deref().filter(|_| name == second_cluster::DESCRIPTOR.name()) {
        keep_managed_plane(root, old, custom_catalog);
    }
    let dropped = Diagnostics::new();
    super::pool_strategy::adapt_pools(root, old.as_deref(), name, &dropped);
    if let (Ok(entry), Some(table)) = (custom_catalog.find_strategy(name), root.child_table_mut("strategy")) {
        let all = custom_catalog.all_strategies().map(|strategy| strategy.entry).collect_vec();
        table.entries.retain(|(key, _)| {
            let ignored = is_foreign_setting(&key.name, entry.entry, &all);
            if ignored {
                let message = format!("`strategy.{}` is ignored: strategy `{name}` has no such setting", key.name);
                dropped.report(Diagnostic::warning(code::UNKNOWN_KEY, message, key.place));
            }
            !ignored
        });
        if old.as_deref() != Some(name) {
            drop_invalid_values(table, entry.entry, problems);
        }
    }
    for warning in dropped.sorted() {
        // The import writes the settings of the tool that it finds, and a runbook replaces that tool on purpose.
        if name != RUNBOOK_STRATEGY.entry.name || !sources.is_generated(warning.place) {
            problems.report(warning);
        }
    }
    change.apply(root, &[], problems);
}

/// When switching strategies, removes from `[strategy]` the values that `new_strategy` would reject, with a warning.
/// Values from a different input than `strategy.name`, such as a `--set` argument, are kept: the user meant them for
/// the new strategy.
fn drop_invalid_values(table: &mut Table, new_strategy: &'static CatalogEntry, problems: &Diagnostics) {
    let source = |place: InputLocation| if let InputLocation::At(source, _) = place { Some(source) } else { None };
    let own_source = table.get("name").and_then(|name| source(name.place));
    let unreported = Diagnostics::new();
    let mut reader = Reader::new(table, &unreported);
    let values = crate::config::read(new_strategy, &mut reader);
    reader.abandon();
    let objections = check_settings(&values, 0);
    for objection in objections.into_iter().filter(|objection| objection.severity == Severity::Error) {
        if let Some(place) = values.location(objection.key).filter(|place| source(*place) == own_source) {
            let message = format!("`strategy.{}` is ignored: {}", objection.key, objection.message);
            problems.report(Diagnostic::warning(code::VALUE, message, place));
            table.entries.retain(|(key, _)| key.name != objection.key);
        }
    }
}

/// Whether `key` is a setting of some upgrade strategy, but not of `strategy`. False for an unknown key.
fn is_foreign_setting(key: &str, strategy: &CatalogEntry, all_strategies: &[&CatalogEntry]) -> bool {
    let has = |entry: &CatalogEntry| entry.settings.iter().any(|setting| setting.key == key);
    let foreign = all_strategies.iter().any(|entry| has(entry)) || key == UPGRADE_PLAN_STAGES_KEY;
    let is_stages_of_plan = key == UPGRADE_PLAN_STAGES_KEY && strategy.name == own_plan::PLAN.entry.name;
    key != "name" && !has(strategy) && foreign && !is_stages_of_plan
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::{Setting, SettingKind};

    static TEST_SETTINGS_WITH_SURGE_FLAG: [Setting; 1] =
        [Setting { key: "surge", about: "", kind: SettingKind::Bool, default: "true", unit: "", source: "" }];
    static TEST_STRATEGY_WITH_SURGE: CatalogEntry =
        CatalogEntry { name: "with", about: "", details: "", settings: &TEST_SETTINGS_WITH_SURGE_FLAG, sources: &[] };
    static TEST_STRATEGY_WITHOUT_SURGE: CatalogEntry =
        CatalogEntry { name: "without", about: "", details: "", settings: &[], sources: &[] };

    #[test]
    fn only_settings_of_other_strategies_are_ignored() {
        let all = [&TEST_STRATEGY_WITH_SURGE, &TEST_STRATEGY_WITHOUT_SURGE];
        assert!(is_foreign_setting("surge", &TEST_STRATEGY_WITHOUT_SURGE, &all));
        assert!(!is_foreign_setting("surge", &TEST_STRATEGY_WITH_SURGE, &all));
        assert!(
            !is_foreign_setting("surgee", &TEST_STRATEGY_WITHOUT_SURGE, &all),
            "a misspelled key is not another strategy's setting"
        );
        assert!(!is_foreign_setting("name", &TEST_STRATEGY_WITHOUT_SURGE, &all));
    }
}
