//! Determines the scenario's name, the start and target versions of the upgrade, and the upgrade strategy.

use super::facts::Facts;
use super::live::ServerVersion;
use super::machines::{Cluster, Strategy, are_related};
use super::message::{Message, code};
use super::pool_tools::{self, Tools};
use super::sheet::{Known, Origin, Table, quoted};
use super::versions::{NEWEST, next_minor, version};
use crate::base::Version;
use crate::strategy::catalog;

/// The requested upgrade, with the inputs that do not come from Kubernetes objects.
#[derive(Clone, Copy, Debug)]
pub(super) struct Plan<'o> {
    pub(super) to: Option<Version>,
    pub(super) strategy: Option<&'o str>,
    /// The API server's version. Known only for a live cluster.
    pub(super) server_version: Option<ServerVersion>,
    pub(super) facts: Option<&'o Facts>,
}

/// Validates the `--to` and `--strategy` options.
pub(super) fn plan<'o>(to: Option<&str>, strategy: Option<&'o str>) -> Result<Plan<'o>, Message> {
    let target = to.map(|text| match version(text) {
        Some((found, _)) => Ok(found),
        None => Err(Message::error(code::OPTION, "--to", format!("`{text}` is not a valid Kubernetes version"))
            .help("use a version such as 1.34 or 1.34.2")),
    });
    if let Some(Err(unknown)) = strategy.map(catalog::find) {
        let help = match unknown.nearest {
            Some(meant) => format!("did you mean `{meant}`?"),
            None => "run `rollproof list strategies` to see the available strategies".to_owned(),
        };
        return Err(Message::error(code::OPTION, "--strategy", unknown.to_string()).help(help));
    }
    Ok(Plan { to: target.transpose()?, strategy, server_version: None, facts: None })
}

pub(super) fn head(cluster: &Cluster) -> Table {
    let mut table = Table::new("");
    match &cluster.name {
        Some(name) => table.row("name", quoted(&super::naming::label(&name.value)), name.origin.clone()),
        None => table.guessed("name", "\"imported\"", "no cluster name found in the input"),
    }
    table
}

/// Returns the Kubernetes version that the upgrade starts from.
pub(super) fn from(cluster: &Cluster, plan: &Plan<'_>) -> Known<Version> {
    // If the control plane is already at the target, the rest of the upgrade starts from the version of the nodes.
    let is_start = |server: &ServerVersion| cluster.version.is_none() || plan.to.is_none_or(|to| server.version < to);
    if let Some(server) = plan.server_version.filter(is_start) {
        return Known::taken(server.version, server.spot);
    }
    match (&cluster.version, plan.to) {
        (Some(known), _) => known.clone(),
        (None, Some(to)) if to.minor > 0 => Known::guessed(
            Version::new(to.major, to.minor - 1, 0),
            "no version found in the input; using the minor version before --to",
        ),
        (None, _) => Known::guessed(
            Version::new(NEWEST.major, NEWEST.minor - 1, 0),
            "no version found in the input; using the second-newest known minor version",
        ),
    }
}

fn to(from: Version, plan: &Plan<'_>) -> Known<Version> {
    match plan.to {
        Some(to) => Known { value: to, origin: Origin::Asked("--to") },
        None => Known::guessed(next_minor(from), "next minor version; change with --to"),
    }
}

pub(super) fn versions(table: &mut Table, cluster: &Cluster, plan: &Plan<'_>) {
    let from = from(cluster, plan);
    let to = to(from.value, plan);
    table.row("version.from", quoted(&from.value.to_string()), from.origin);
    table.row("version.to", quoted(&to.value.to_string()), to.origin);
}

/// The strategy for input that names no provider and no upgrade tool.
const FALLBACK: &str = "eks-managed";

/// Builds the `[strategy]` table, and adds settings to the node pools that have their own upgrade tool or settings.
pub(super) fn strategy(cluster: &mut Cluster, plan: &Plan<'_>) -> Table {
    let mut table = Table::new("[strategy]");
    let found = cluster.strategy.clone().unwrap_or_else(|| {
        let reason = "the input names no provider or upgrade tool; change with --strategy";
        Strategy { name: Known::guessed(FALLBACK, reason), rows: Vec::new() }
    });
    let tools = Tools { detected: found.name.value, chosen: plan.strategy.unwrap_or(found.name.value) };
    let origin = match found.name.origin {
        _ if plan.strategy.is_some() => Origin::Asked("--strategy"),
        Origin::Guessed(evidence) => Origin::guess(format!("this upgrade tool, because {evidence}")),
        origin @ (Origin::Taken(_) | Origin::Asked(_)) => origin,
    };
    table.row("name", quoted(tools.chosen), origin);
    if are_related(tools.detected, tools.chosen) {
        let settings = catalog::find(tools.chosen).map_or(&[][..], |strategy| strategy.entry.settings);
        table.rows.extend(found.rows.into_iter().filter(|row| settings.iter().any(|setting| setting.key == row.key)));
    }
    pool_tools::assign(&mut cluster.pools, tools, &mut table);
    let from = from(cluster, plan).value;
    let to = to(from, plan).value;
    if to.major == from.major && to.minor > from.minor + 1 {
        table.guessed("hops", "\"each-minor\"", "the control plane cannot skip minor versions");
    }
    table
}
