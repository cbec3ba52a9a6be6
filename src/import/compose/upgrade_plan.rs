//! Determines the scenario's name, the start and target versions of the upgrade, and the upgrade strategy.

use crate::base::{Collect, Version, first_some};
use crate::import::cluster::pool_tools::{self, DetectedAndChosenUpgradeStrategy};
use crate::import::cluster::stated::{Stated, Statements};
use crate::import::cluster::{Cluster, UpgradeTool};
use crate::import::facts::FactsFile;
use crate::import::message::{Message, code};
use crate::import::objects::Object;
use crate::import::output::basis::Basis;
use crate::import::output::tables::{Header, Origin, ScenarioTable, TomlLine, ValueWithOrigin};
use crate::import::sources::files::ServerVersion;
use crate::import::syntax::versions::{next_minor, parse_partial_version, parse_version_option};
use crate::scenario::commands::manifests::RunbookMarks;
use crate::scenario::guesses::row::Guess;
use crate::strategy::catalog;
use crate::strategy::entry::TargetVersionUse;

/// The upgrade that the user asked for, and the other inputs that do not come from Kubernetes objects.
#[derive(Clone, Copy, Debug)]
pub(in crate::import) struct UpgradeRequest<'o> {
    /// The value of `--from`.
    pub(in crate::import) start_version: Option<Version>,
    pub(in crate::import) target_version: Option<Version>,
    /// `--from` and `--to` as they are written. A suffix may name a distribution.
    pub(in crate::import) version_texts: [Option<&'o str>; 2],
    pub(in crate::import) strategy: Option<&'o str>,
    /// The API server's version. Known only for a live cluster.
    pub(in crate::import) server_version: Option<ServerVersion>,
    pub(in crate::import) facts: Option<&'o FactsFile>,
    /// The node labels that a runbook selects by.
    pub(in crate::import) runbook_labels: &'o [String],
    pub(in crate::import) marks: &'o RunbookMarks,
    /// The namespaces to which unread releases deploy. `None` stands for any.
    pub(in crate::import) unread_namespaces: &'o [Option<String>],
    pub(in crate::import) task_apps: &'o [String],
}

impl<'o> UpgradeRequest<'o> {
    pub(in crate::import) fn statements(&self) -> Statements<'o> {
        Statements {
            start_version: self.start_version,
            target_version: self.target_version,
            version_texts: self.version_texts,
            server_version: self.server_version.map(|it| Stated { value: it.version, location: it.location }),
            facts: self.facts.map(|facts| &facts.cluster),
        }
    }

    /// Whether a fact or an override gives a `task_time` to `object`, which the scenario calls `name`.
    pub(in crate::import) fn has_task(&self, object: &Object<'_>, name: &str) -> bool {
        let is_named =
            |own: &String| own == name || own.split_once('*').is_some_and(|(start, _)| name.starts_with(start));
        let key = format!("{}/{}", object.namespace, object.name);
        self.task_apps.iter().any(is_named)
            || self.facts.is_some_and(|facts| facts.has_task(&key))
            || self.has_qualified_task(object)
    }

    /// Whether a fact gives one to `KIND NAMESPACE/NAME`.
    pub(in crate::import) fn has_qualified_task(&self, object: &Object<'_>) -> bool {
        let key = format!("{} {}/{}", object.kind_name, object.namespace, object.name);
        self.facts.is_some_and(|facts| facts.has_task(&key))
    }
}

/// Validates the `--to` and `--strategy` options.
pub(in crate::import) fn parse_upgrade_options<'o>(
    target_version: Option<&'o str>,
    strategy: Option<&'o str>,
) -> Result<UpgradeRequest<'o>, Message> {
    let target = target_version.map(|text| {
        parse_version_option(text)
            .map_err(|it| Message::error(code::OPTION, "--to", format!("`{text}` {}", it.problem)).with_help(it.help))
    });
    if let Some(Err(unknown)) = strategy.map(catalog::find) {
        let help = unknown.suggestion();
        let help = help.as_deref().unwrap_or("run `rollproof list strategies` to see the available strategies");
        return Err(Message::error(code::OPTION, "--strategy", unknown.to_string()).with_help(help));
    }
    Ok(UpgradeRequest {
        start_version: None,
        target_version: target.transpose()?,
        version_texts: [None, target_version],
        strategy,
        server_version: None,
        facts: None,
        runbook_labels: &[],
        marks: RunbookMarks::NONE,
        task_apps: &[],
        unread_namespaces: &[],
    })
}

/// The name of a scenario whose input names no cluster.
pub(crate) const UNNAMED_CLUSTER: &str = "imported";

pub(in crate::import) fn top_level_scenario_table(cluster: &Cluster) -> ScenarioTable {
    let mut table = ScenarioTable::new(Header::TopLevel);
    match &cluster.name {
        Some(name) => {
            table.add_line("name", crate::import::output::naming::to_dns_label(&name.value), name.origin.clone())
        }
        None => table.add_assumed(Basis::Scaffold, "name", UNNAMED_CLUSTER, "no cluster name found in the input"),
    }
    table
}

pub(in crate::import) fn start_version(cluster: &Cluster, request: &UpgradeRequest<'_>) -> ValueWithOrigin<Version> {
    request.statements().start_version(cluster)
}

fn target_version(from: Version, cluster: &Cluster, request: &UpgradeRequest<'_>) -> ValueWithOrigin<Version> {
    let is_minor_only = request.statements().minor_target().is_some();
    let is_patch_of = |version: Version, to: Version| is_minor_only && version.has_minor_of(to) && version > to;
    match (request.target_version, cluster.target_version.as_ref().filter(|planned| planned.value > from)) {
        (Some(to), Some(planned)) if is_patch_of(planned.value, to) => planned.clone(),
        (Some(to), _) if is_patch_of(from, to) => ValueWithOrigin { value: from, origin: Origin::Asked("--to") },
        (Some(to), _) => ValueWithOrigin { value: to, origin: Origin::Asked("--to") },
        (None, Some(planned)) => planned.clone(),
        (None, None) => {
            ValueWithOrigin::assumed(Basis::Version, next_minor(from), "next minor version; change with --to")
        }
    }
}

/// The target version, if neither it nor the present version is known.
pub(in crate::import) fn assumed_target(cluster: &Cluster, request: &UpgradeRequest<'_>) -> Option<Version> {
    let from = start_version(cluster, request);
    let to = target_version(from.value, cluster, request);
    [from.origin, to.origin].iter().all(|origin| matches!(origin, Origin::Guessed(..))).then_some(to.value)
}

pub(in crate::import) fn add_version_keys(table: &mut ScenarioTable, cluster: &Cluster, request: &UpgradeRequest<'_>) {
    let from = start_version(cluster, request);
    let to = target_version(from.value, cluster, request);
    table.add_line("version.from", from.value.to_string(), from.origin);
    let is_pinned = |text: &str| parse_partial_version(text) == Some((to.value, true));
    let has_patch = request.statements().versions().any(is_pinned);
    let strategy = catalog::find(choose_strategy(cluster, request).value);
    let is_ignored = strategy.is_ok_and(|it| it.target == TargetVersionUse::Ignored);
    let is_assumed = matches!(to.origin, Origin::Guessed(..));
    table.add_line("version.to", to.value.to_text(has_patch), to.origin);
    if is_ignored && is_assumed {
        table.add_assumed(Basis::Derived, "version.to_is_assumed", true, "the strategy keeps the version");
    }
}

/// The strategy for input that names no provider and no upgrade tool.
const FALLBACK_UPGRADE_STRATEGY: &str = "eks-managed";

/// The upgrade tool that the input shows, or else the fallback.
fn detected_tool(cluster: &Cluster) -> UpgradeTool {
    cluster.strategy.clone().unwrap_or_else(|| {
        let reason = "the input names no provider or upgrade tool; change with --strategy";
        UpgradeTool {
            name: ValueWithOrigin::assumed(Guess::Strategy, FALLBACK_UPGRADE_STRATEGY, reason),
            setting_lines: Vec::new(),
        }
    })
}

/// The strategy to simulate: that of `--strategy`, else that of the facts file, else the detected one.
pub(in crate::import) fn choose_strategy<'o>(
    cluster: &Cluster,
    request: &UpgradeRequest<'o>,
) -> ValueWithOrigin<&'o str> {
    if let Some(value) = request.strategy {
        return ValueWithOrigin { value, origin: Origin::Asked("--strategy") };
    }
    let detected = detected_tool(cluster).name;
    let defining = cluster.defining_tool.clone().filter(|tool| tool.value == detected.value);
    let name = first_some([cluster.stated_strategy.clone(), defining]).unwrap_or(detected);
    match &name.origin {
        Origin::Guessed(_, evidence) => {
            ValueWithOrigin::assumed(Guess::Strategy, name.value, format!("this upgrade tool, because {evidence}"))
        }
        Origin::Taken(_) | Origin::Asked(_) => name,
    }
}

/// Builds the `[strategy]` table, and adds settings to the node pools that have their own upgrade tool or settings.
/// `settings` are those that the tool's own objects give.
pub(in crate::import) fn build_strategy_table(
    cluster: &mut Cluster,
    request: &UpgradeRequest<'_>,
    settings: Vec<TomlLine>,
) -> ScenarioTable {
    let mut table = ScenarioTable::new(Header::Strategy);
    let found = detected_tool(cluster);
    let chosen = choose_strategy(cluster, request);
    let tools = DetectedAndChosenUpgradeStrategy { detected: found.name.value, chosen: chosen.value };
    table.add_line("name", chosen.value, chosen.origin);
    table.lines.extend(settings);
    let known = catalog::find(tools.chosen).map_or(&[][..], |strategy| strategy.entry.settings);
    let keys = known.iter().map(|setting| setting.key).collect_vec();
    let carried = match tools.detected == tools.chosen {
        true => found.setting_lines.into_iter().filter(|line| keys.contains(&line.key.as_str())).collect_vec(),
        false => pool_tools::carry_over(&found.setting_lines, tools.chosen, &keys, "the cluster", &mut table),
    };
    table.lines.extend(carried);
    pool_tools::assign_upgrade_settings(&mut cluster.pools, tools, &mut table);
    request.facts.iter().for_each(|facts| cluster.merge_strategy_facts(&facts.cluster, tools.chosen, &mut table));
    let from = start_version(cluster, request).value;
    let to = target_version(from, cluster, request).value;
    if to.major == from.major && to.minor > from.minor + 1 {
        table.add_assumed(Basis::Derived, "hops", "each-minor", "the control plane cannot skip minor versions");
    }
    table
}
