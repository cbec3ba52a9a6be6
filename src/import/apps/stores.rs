//! The replication of stores that no profile describes.

use super::software::{self, is_auxiliary};
use super::{App, WorkloadKind, role_evidence};
use crate::import::output::tables::{LineValue, Origin};
use crate::import::products::{self, Product, Trait};
use crate::import::syntax::tree::YamlRef;
use crate::world::spec::WorkloadRole;

/// The id of the assumption that a Ready member is in sync.
pub(super) const IN_SYNC: &str = "in-sync";

/// Gives quorum software a majority, and names what is assumed of any other store with several pods. Call this once
/// the facts have been applied, for a workload that no profile recognizes.
pub(crate) fn import_replication(app: &mut App<'_>) {
    let has_members = app.workload_kind == WorkloadKind::StatefulSet && app.replicas.value > 1;
    let Some(role) = app.table.find_line_by_key("role").filter(|_| has_members).cloned() else { return };
    let has_role = |wanted: WorkloadRole| role.value == LineValue::from(wanted.name());
    if !has_role(WorkloadRole::QuorumMember) && !has_role(WorkloadRole::DataStore) {
        return;
    }
    let is_stated = matches!(role.origin, Origin::Taken(_));
    let votes = is_stated && has_role(WorkloadRole::QuorumMember) || runs_voter(app);
    // A scenario cannot have both.
    let is_fixed = !app.table.has_key("hpa");
    if votes && is_fixed && !app.table.has_key("replication.quorum") {
        add_majority(app);
    } else if !app.is_replicated() && (app.table.has_key("volume") || software_of(app).next().is_some()) {
        app.table.assumptions.push(("spare-copies", format!("role = {}", role.value)));
    }
}

fn add_majority(app: &mut App<'_>) {
    app.table.add_assumed("replication.quorum", "majority", "this software needs a majority of its members");
    if !app.table.has_key("replication.catch_up") {
        app.table.add_assumed("replication.catch_up", "0s", "without a profile, a Ready member counts as in sync");
        app.table.assumptions.push((IN_SYNC, "catch_up = \"0s\"".to_owned()));
    }
}

/// The stateful products that the images or programs of the workload's servers name.
fn software_of<'a>(app: &App<'a>) -> impl Iterator<Item = &'static Product> + use<'a> {
    let workload = app.object.name;
    let is_sole = app.containers().count() == 1;
    let servers = app.containers().filter(move |container| is_sole || !is_auxiliary(*container, workload));
    let names = servers.flat_map(program_names).filter(|name| !role_evidence::is_companion(name));
    names.flat_map(products::in_name).filter(|it| it.has(Trait::QuorumMember) || it.has(Trait::DataStore))
}

fn program_names(container: YamlRef<'_>) -> impl Iterator<Item = &str> {
    let program = container.items_at("command").next().and_then(|word| word.text()?.rsplit('/').next());
    [role_evidence::software_name_from_image(container)].into_iter().chain(program)
}

fn runs_voter(app: &App<'_>) -> bool {
    let votes = |product: &Product| product.has(Trait::QuorumMember) || product.has(Trait::Majority);
    software_of(app)
        .any(|product| votes(product) && software::args_and_env(app).all(|it| !rules_out_voting(product, &it)))
}

/// Whether `setting`, as `NAME=VALUE`, gives the pods only roles that do not vote.
fn rules_out_voting(product: &Product, setting: &str) -> bool {
    let Some((name, value)) = setting.split_once('=') else { return false };
    let is_about_roles = product.role_settings.iter().any(|known| name.ends_with(known));
    let is_literal = !value.contains('$');
    is_about_roles && is_literal && !product.voting_roles.iter().any(|role| value.contains(role))
}
