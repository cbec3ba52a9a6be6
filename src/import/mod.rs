//! Converts Kubernetes manifests and cluster exports into a scenario in TOML.
//!
//! Files are parsed into documents ([`InputFiles`]), documents into Kubernetes objects, and objects into the tables of
//! a scenario. Each value records the file and line that it was read from, or the reason for assuming it. Parsing and
//! validating the resulting TOML is left to the `scenario` module.

pub(crate) mod apps;
pub(crate) mod checks;
mod cluster;
pub(crate) mod compose;
pub(crate) mod facts;
mod fields;
mod ledger;
pub(crate) mod message;
pub(crate) mod objects;
pub(crate) mod output;
pub(crate) mod preflight;
mod profiles;
pub(crate) mod runbook;
pub(crate) mod sources;
pub(crate) mod summary;
pub(crate) mod syntax;
mod validation;

use crate::base::DynSort;
use crate::world::spec::MAX_WORKLOADS_PER_SPEC;
use apps::operator_workloads::declares_pods;
use compose::upgrade_plan::{UpgradeRequest, parse_upgrade_options};
use message::{Message, UnusableInput, code};
use objects::ObjectFilter;
use objects::kinds::Kind;
use preflight::found::ImportedObjectsCallback;
use preflight::problem::Problems;
use profiles::creates;
use sources::files::InputFiles;
use sources::mapping::SourceDirectory;
use sources::read::filtered_sorted_objects;
use std::path::PathBuf;
use summary::Imported;
use syntax::tree::YamlRef;

/// Parses a Kubernetes version such as `1.34`, `v1.34.2` or `v1.33.4-gke.100`.
pub(crate) fn version(text: &str) -> Option<crate::base::Version> {
    syntax::versions::parse_partial_version(text).map(|(version, _)| version)
}

/// Options of an import: the upgrade to simulate, and which objects to include.
#[derive(Clone, Debug, Default)]
pub struct Options {
    /// The target Kubernetes version, such as `1.34`. Defaults to the next minor version.
    pub to: Option<String>,
    /// The name of the upgrade strategy. Detected from the input by default.
    pub strategy: Option<String>,
    /// Filters that select the objects to import.
    pub filter: ObjectFilter,
    /// Files with your own product profiles, as for `--profile`. See `rollproof guide profiles`.
    pub profiles: Vec<PathBuf>,
    /// Whether to run kustomize and helm, and to follow the objects of Argo CD and Flux, as for `--render`.
    pub render: bool,
    /// The directory with the remote charts of the releases that `render` follows, as for `--charts`.
    pub charts: Option<PathBuf>,
    /// Where the repositories that `render` follows are on disk, as for `--source`.
    pub sources: Vec<SourceDirectory>,
    /// The cluster to judge, of those that Applications deploy to, as for `--destination`.
    pub destination: Option<String>,
}

/// Builds a scenario from the parsed input. The same objects give the same scenario, regardless of their file format
/// and of how they are split into files.
///
/// # Errors
/// If the input has no objects, has damaged or conflicting ones, or does not match the options.
pub fn import(files: &InputFiles, options: &Options) -> Result<Imported, UnusableInput> {
    import_with(files, options, &mut |_| {})
}

/// Imports the files, and also passes the resolved Kubernetes objects to the `inspect` callback.
pub(crate) fn import_with(
    files: &InputFiles,
    options: &Options,
    inspect: ImportedObjectsCallback<'_>,
) -> Result<Imported, UnusableInput> {
    let unread_namespaces = files.unread_namespaces();
    let facts = files.facts.for_filter(&options.filter);
    let mut request = upgrade_request(files, options)?;
    request.unread_namespaces = &unread_namespaces;
    request.facts = Some(&facts);
    let mut objects = filtered_sorted_objects(files, &options.filter);
    let mut messages = files.messages.clone();
    messages.extend(checks::damaged_objects::remove_incomplete_objects(&mut objects, files));
    messages.extend(checks::duplicates::merge_duplicate_objects(&mut objects, files));
    check_workload_count_limit(&objects)?;
    let generated = apps::network::gateways::generate_data_planes(&objects, &files.profiles);
    let mut generated = objects::FlattenedObjects::from_documents(&generated).objects;
    messages.extend(checks::values::check_field_value_types(&mut objects, files));
    messages.extend(checks::values::check_field_value_types(&mut generated, files));
    messages.extend(checks::sleep_action::check_sleep_hooks(&objects, files));
    messages.extend(checks::single_cluster::enforce_single_cluster(&mut objects, files));
    if messages.iter().any(|message| message.is_error) {
        return Err(UnusableInput { messages });
    }
    let created = files.profiles.generate_operator_objects(&mut objects);
    let (given, objects) = (&objects, creates::merge_operator_objects(&objects, &created));
    check_workload_count_limit(&objects)?;
    if !objects.iter().chain(&generated).any(|object| object.kind.defines_pods_or_nodes() || declares_pods(object)) {
        messages.push(no_objects_error(&messages, !objects.is_empty()));
        return Err(UnusableInput { messages });
    }
    let place = |at: YamlRef<'_>| at.location().format(&files.file_names);
    let all_objects = objects::with_generated(&objects, generated);
    let mut preflight = Problems::default();
    let mut draft = compose::build_scenario(&all_objects, &request, &files.profiles, &place, &mut |found| {
        preflight = preflight::check(given, found, &files.file_names);
        inspect(found);
    });
    if let Some((text, location)) = draft.oversized_pool.take() {
        let error = Message::error(crate::config::code::TOO_MUCH, location.format(&files.file_names), text);
        messages.push(error.with_help("correct the pool's size"));
    }
    let rejections = validation::report(given, files, draft.version, &mut draft.tables, &mut messages);
    checks::lints::warn_if_no_workloads(&objects, &mut messages);
    if files.live_cluster.is_none() {
        messages.extend(checks::incomplete_dump::missing_kind_warnings(given));
    }
    messages.extend(draft.messages.iter().cloned());
    let gaps = gaps_of(&messages, &draft, files, options);
    preflight.acceptable.extend_from_slice(&gaps);
    messages.extend(files.facts.write_accepted(&mut draft.tables, &preflight.acceptable));
    draft.tables.extend(files.facts.objective_table().into_iter().chain(files.facts.invariant_table()));
    draft.workload_locations.extend(files.facts.invariant_locations());
    // Only the first few warnings are shown to the user, so put those about unused `--facts` entries first.
    messages.dyn_sort_by_key(|message| message.code != code::UNUSED_FACT);
    if messages.iter().any(|message| message.is_error) {
        return Err(UnusableInput { messages });
    }
    let (filter, usage, tables) = (&options.filter, &draft.usage, &draft.tables);
    let account = ledger::Account { files, filter, imported: given, usage, tables, gaps: &gaps, messages: &messages };
    let ledger = account.ledger();
    let messages = message::dedup_messages(messages);
    let mut imported = summary::build_import_result(files, given, draft, messages, gaps, ledger);
    imported.scenario += &preflight.toml;
    imported.rejections = rejections;
    Ok(imported)
}

fn upgrade_request<'o>(files: &'o InputFiles, options: &'o Options) -> Result<UpgradeRequest<'o>, UnusableInput> {
    let request = parse_upgrade_options(options.to.as_deref(), options.strategy.as_deref());
    let mut request = request.map_err(|message| UnusableInput { messages: vec![message] })?;
    request.start_version = files.start_version.as_deref().and_then(version);
    request.version_texts[0] = files.start_version.as_deref();
    request.runbook_labels = &files.runbook_labels;
    request.marks = &files.marks;
    request.task_apps = &files.task_apps;
    request.server_version = files.live_cluster.as_ref().map(|live| live.server_version);
    Ok(request)
}

fn gaps_of(
    messages: &[Message],
    draft: &compose::ScenarioDraft,
    files: &InputFiles,
    options: &Options,
) -> Vec<output::gaps::UnsimulatedInputWithFileAndLine> {
    let owners = sources::gitops::unread::GapOwners::new(files);
    let identify = |message: &Message| owners.identify(message, files);
    output::gaps::collect_unsimulated_inputs(messages, &draft.tables, &files.file_names, &identify, &options.filter)
}

/// Rejects input with more workloads than a scenario may have, before the expensive steps run.
fn check_workload_count_limit(objects: &[objects::Object<'_>]) -> Result<(), UnusableInput> {
    let kinds = [Kind::Deployment, Kind::StatefulSet, Kind::DaemonSet];
    let workloads = objects.iter().filter(|object| kinds.contains(&object.kind)).count();
    if workloads <= MAX_WORKLOADS_PER_SPEC {
        return Ok(());
    }
    let text = format!("the input has {workloads} workloads, but the limit is {MAX_WORKLOADS_PER_SPEC}");
    let help = "select fewer with `rollproof import --namespace`, `--selector` or `--exclude`";
    Err(UnusableInput { messages: vec![Message::error(crate::config::code::TOO_MUCH, "", text).with_help(help)] })
}

fn no_objects_error(earlier_messages: &[Message], has_other_objects: bool) -> Message {
    if earlier_messages.iter().any(|message| message.code == code::NOT_RENDERED) {
        let text = "the input contains no rendered manifests; follow the help above";
        return Message::error(code::NO_OBJECT, "", text);
    }
    if earlier_messages.iter().any(|message| message.code == code::DENIED) {
        return Message::error(code::NO_OBJECT, "", "no workloads or Nodes could be read from the cluster")
            .with_help("get the cluster-wide `list` permissions named above, or pass manifests instead of --context");
    }
    let text = match has_other_objects {
        true => "the input contains no workloads, Nodes or cluster definitions, so there is nothing to simulate",
        false => "the input contains no Kubernetes objects",
    };
    Message::error(code::NO_OBJECT, "", text)
        .with_help("read a live cluster with --context NAME, or export it with `$(rollproof import --print-command)`")
}
