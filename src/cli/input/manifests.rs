//! Reads the manifests that a command names: files, standard input, rendered directories and a live cluster.

use std::path::PathBuf;

use crate::base::Collect;
use crate::cli::args::manifests::ManifestInputArgs;
use crate::cli::exit::Failure;
use crate::cli::output::progress::{Medium, Progress};
use crate::cli::output::terminal::Terminal;
use crate::config::escaped;
use crate::import::message::UnusableInput;
use crate::import::sources::files::InputFiles;
use crate::import::sources::input::Input;
use crate::scenario::loading::shipped::shop;

pub(crate) fn import_input(paths: Vec<PathBuf>, sources: &ManifestInputArgs) -> Input {
    let mut input = Input::default();
    (input.paths, input.context, input.render) = (paths, sources.context.clone(), sources.render);
    input.charts.clone_from(&sources.charts);
    input.pull_charts = sources.pull_charts;
    input.sources.clone_from(&sources.repositories);
    input.destination.clone_from(&sources.destination);
    input.exclude.clone_from(&sources.exclude);
    input.values.clone_from(&sources.values);
    input.release_name.clone_from(&sources.release_name);
    input.facts.clone_from(&sources.facts);
    input.profiles.clone_from(&sources.profiles);
    input.default_namespace.clone_from(&sources.default_namespace);
    if let Some(folder) = input.paths.iter().find(|path| shop::is_named_by(path)) {
        input.embedded = shop::FILES.map(|(name, text)| (folder.join(name), text)).into();
    }
    input
}

/// Reads all manifests. If the live cluster denies access to some kinds, prints a ClusterRole that grants it.
pub(crate) fn read_manifest_files(input: &Input, mut stdin: &[u8], terminal: &Terminal) -> Result<InputFiles, Failure> {
    if let Some(context) = &input.context {
        terminal.print_note(&format!("reading the cluster of context `{}` with kubectl", escaped(context)));
    }
    let stop = terminal.ctrl_c_flag().flag();
    // A bar would overwrite kubectl's prompt for credentials.
    let is_logged = terminal.progress_medium() == Some(Medium::Log);
    let progress = is_logged.then(|| Progress::start(terminal, "reading the input"));
    let files = input.read(&mut stdin, stop).map_err(|error| manifest_read_failure(&error, terminal))?;
    drop(progress);
    if terminal.ctrl_c_flag().is_set() {
        return Err(interrupted());
    }
    if input.render && !input.has_renderable_path() && !files.has_gitops_objects() {
        terminal.print_note("note: --render has no effect, because no argument is a kustomization or a Helm chart");
    }
    if let Some(role) = files.cluster_role() {
        let role = role.lines().map(escaped).collect_vec().join("\n");
        terminal.print_note(&format!(
            "note: RBAC denied some kinds; an administrator can grant them with `kubectl apply`:\n---\n{role}\n..."
        ));
    }
    Ok(files)
}

/// Converts an error from reading manifests into a command failure. Ctrl-C also kills kubectl, kustomize and helm, so
/// an error after Ctrl-C is reported as an interruption.
pub(crate) fn manifest_read_failure(error: &UnusableInput, terminal: &Terminal) -> Failure {
    match terminal.ctrl_c_flag().is_set() {
        true => interrupted(),
        false => Failure::Input(error.to_string()),
    }
}

fn interrupted() -> Failure {
    Failure::Interrupted("stopped while reading the input".to_owned())
}

/// Returns the command-line options, such as `--context`, that make another command read the same manifests.
pub(crate) fn input_flags(sources: &ManifestInputArgs) -> Vec<String> {
    let context = sources.context.iter().flat_map(|name| ["--context".to_owned(), name.clone()]);
    let option = |name: &str, path: &PathBuf| [name.to_owned(), path.to_string_lossy().into_owned()];
    let values = sources.values.iter().flat_map(|path| option("--values", path));
    let release = sources.release_name.iter().flat_map(|name| ["--release-name".to_owned(), name.clone()]);
    let facts = sources.facts.iter().flat_map(|path| option("--facts", path));
    let profiles = sources.profiles.iter().flat_map(|path| option("--profile", path));
    let namespace = sources.default_namespace.iter().flat_map(|name| ["--default-namespace".to_owned(), name.clone()]);
    let excluded = sources.exclude.iter().flat_map(|it| ["--exclude".to_owned(), it.as_str().to_owned()]);
    let repositories = sources.repositories.iter().flat_map(|it| ["--source".to_owned(), it.to_string()]);
    let destination = sources.destination.iter().flat_map(|name| ["--destination".to_owned(), name.clone()]);
    context
        .chain(sources.render.then(|| "--render".to_owned()))
        .chain(repositories)
        .chain(destination)
        .chain(sources.charts.iter().flat_map(|path| option("--charts", path)))
        .chain(sources.pull_charts.then(|| "--pull-charts".to_owned()))
        .chain(excluded)
        .chain(values)
        .chain(release)
        .chain(facts)
        .chain(profiles)
        .chain(namespace)
        .collect_vec()
}
