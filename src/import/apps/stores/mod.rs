//! The replication of stores that no profile describes.

mod copies;

use super::settings::{mounted_config_maps, settings_of};
use super::software::is_auxiliary;
use super::{App, WorkloadKind, role_evidence};
use crate::base::Collect;
use crate::import::objects::Object;
use crate::import::objects::lookup::ObjectIndex;
use crate::import::output::basis::Basis;
use crate::import::output::gaps::UnsimulatedInput;
use crate::import::output::tables::{LineValue, Origin};
use crate::import::profiles::recognized::{self, Product, Trait};
use crate::import::syntax::tree::YamlRef;
use crate::scenario::guesses::row::Guess;
use crate::world::spec::role::WorkloadRole;

/// Gives quorum software a majority, and names what is assumed of any other store with several pods. Call this once
/// the facts have been applied, for a workload that no profile recognizes.
pub(crate) fn import_replication<'a>(app: &mut App<'a>, lookup: &ObjectIndex<'a>) {
    let has_members =
        matches!(app.workload_kind, WorkloadKind::Deployment | WorkloadKind::StatefulSet) && app.replicas.value > 1;
    let Some(role) = app.table.find_line_by_key("role").filter(|_| has_members).cloned() else { return };
    let has_role = |wanted: WorkloadRole| role.value == LineValue::from(wanted.name());
    if !has_role(WorkloadRole::QuorumMember) && !has_role(WorkloadRole::DataStore) {
        return;
    }
    let is_stated = matches!(role.origin, Origin::Taken(_));
    let config = config_text(app, lookup);
    let votes = is_stated && has_role(WorkloadRole::QuorumMember) || runs_voter(app, &config, lookup);
    // A scenario cannot give a workload both `hpa` and `replication`.
    let has_fixed_size = !app.table.has_key("hpa");
    if has_fixed_size && !app.table.has_key("replication.quorum") {
        copies::import(app, &config);
        if votes && app.replicas.value == 2 && software_of(app).any(|product| product.has(Trait::Shrinks)) {
            add_pair_gap(app);
        } else if votes {
            add_majority(app);
        }
    }
    let is_dataless = |container| Trait::KeepsNoData.is_in_name(role_evidence::software_name_from_image(container));
    let has_data = app.table.has_key("volume") && !app.application().is_some_and(|it| is_dataless(it.yaml));
    if !app.is_replicated() && (has_data || software_of(app).next().is_some()) {
        app.table.imply(Guess::SpareCopies, "role", role.value);
    }
}

fn add_majority(app: &mut App<'_>) {
    app.table.add_assumed(
        Basis::Worst,
        "replication.quorum",
        "majority",
        "this software needs a majority of its members",
    );
    assume_in_sync(app);
}

fn add_pair_gap(app: &mut App<'_>) {
    let name = app.object.display_name();
    let message = format!("{name} has two members, so it keeps its quorum only if each stop is graceful");
    let fix = "add a third member, or check that the grace period lets a member leave and accept this gap";
    app.table.unsimulated_inputs.push(UnsimulatedInput::for_unsupported_field("replicas", &app.object, message, fix));
}

fn assume_in_sync(app: &mut App<'_>) {
    if !app.table.has_key("replication.catch_up") {
        app.table.add_assumed(
            Guess::InSync,
            "replication.catch_up",
            "0s",
            "without a profile, a Ready member counts as in sync",
        );
    }
}

/// The stateful products that the images or programs of the workload's servers name.
fn software_of<'a>(app: &App<'a>) -> impl Iterator<Item = &'static Product> + use<'a> {
    let workload = app.object.name;
    let is_sole = app.containers().count() == 1;
    let servers = app.containers().filter(move |container| is_sole || !is_auxiliary(*container, workload));
    let names = servers.flat_map(program_names).filter(|name| !role_evidence::is_companion(name));
    names.flat_map(recognized::in_name).filter(|it| it.has(Trait::QuorumMember) || it.has(Trait::DataStore))
}

fn program_names(container: YamlRef<'_>) -> impl Iterator<Item = &str> {
    let program = container.items_at("command").next().and_then(|word| word.text()?.rsplit('/').next());
    [role_evidence::software_name_from_image(container)].into_iter().chain(program)
}

/// The workload's settings, in lower case and with dots for underscores.
fn config_text<'a>(app: &App<'a>, lookup: &ObjectIndex<'a>) -> String {
    let settings = settings_of(app, lookup);
    let texts = settings.iter().filter_map(|(name, value)| Some(format!("{name}={}", value.text()?)));
    texts.collect_vec().join("\n").to_ascii_lowercase().replace('_', ".")
}

fn config_lines(config: &str) -> impl Iterator<Item = &str> {
    config.lines().filter_map(|line| line.split('#').next())
}

fn runs_voter<'a>(app: &App<'a>, config: &str, lookup: &ObjectIndex<'a>) -> bool {
    let lines = config_lines(config).collect_vec();
    software_of(app).any(|product| {
        let lacks_feature = !product.voting_features.is_empty()
            && shows_configuration(app, lookup)
            && !product.voting_features.iter().any(|feature| config.contains(feature));
        (product.has(Trait::QuorumMember) || product.has(Trait::Majority))
            && !lacks_feature
            && !has_only_other_roles(product, &lines)
            && !has_witness(product, app, lookup)
    })
}

/// Whether the pods mount ConfigMaps, and the input has all their text.
fn shows_configuration<'a>(app: &App<'a>, lookup: &ObjectIndex<'a>) -> bool {
    let wanted = app.pod_spec.items_at("volumes").filter(|volume| volume.field("configMap").is_some()).count();
    let is_whole = |config: &Object<'_>| config.yaml.entries_at("data").all(|(_, value)| value.text() != Some(""));
    wanted > 0 && mounted_config_maps(app, lookup).filter(is_whole).count() == wanted
}

/// Whether the lines of configuration give the pods roles, and none that votes.
fn has_only_other_roles(product: &Product, lines: &[&str]) -> bool {
    let values_in = |line| product.role_settings.iter().filter_map(move |setting| assigned_value(line, setting));
    let values = lines.iter().flat_map(|line| values_in(line)).collect_vec();
    let may_vote = |value: &&str| {
        value.is_empty() || value.contains('$') || product.voting_roles.iter().any(|role| value.contains(role))
    };
    !values.is_empty() && !values.iter().any(may_vote)
}

/// What `line` assigns to `setting`, up to the next flag.
fn assigned_value<'l>(line: &'l str, setting: &str) -> Option<&'l str> {
    let (_, rest) = line.split_once(setting)?;
    let value = rest.trim_start_matches([' ', '"']).strip_prefix(['=', ':'])?;
    value.split(" --").next().map(str::trim)
}

/// Whether a StatefulSet beside the workload adds a vote. Its majority is then not one of its own pods.
fn has_witness(product: &Product, app: &App<'_>, lookup: &ObjectIndex<'_>) -> bool {
    let Some(word) = &product.witness else { return false };
    lookup.all_of_kind("StatefulSet").any(|other| other.namespace == app.object.namespace && other.name.contains(word))
}
