//! The commands that apply the patch of `rollproof advise`.

use std::path::{Component, Path, PathBuf};

use crate::advise::patch::Patch;
use crate::base::Collect;
use crate::cli::args::simulation::ScenarioArgs;
use crate::cli::storage::files::{parent_dir, read_text};
use crate::import::sources::kustomize::KUSTOMIZATION_FILE_NAMES;
use crate::import::sources::render::rendered_label;
use crate::patch::diff::SourceDiff;
use crate::report::terminal::patch_text::PatchProcedure;

/// If applying a patch takes more kubectl commands than this, the command that runs the patch's script is printed
/// instead.
const MAX_PRINTED_KUBECTL_COMMANDS: usize = 4;
const MAX_FILES_IN_PRINTED_COMMAND: usize = 20;
/// Prefixes of the fields that kustomize applies after a kustomization's components. They can override a patch, or
/// rename the objects so that it does not find them.
const FIELDS_AFTER_COMPONENTS: [&str; 6] =
    ["namePrefix", "nameSuffix", "patches", "replicas", "replacements", "transformers"];

fn argv<const N: usize>(command_prefix: &str, paths: [&Path; N]) -> Vec<String> {
    let paths = paths.into_iter().map(|path| escape_leading_dash(path).to_string_lossy().into_owned());
    command_prefix.split(' ').map(str::to_owned).chain(paths).collect_vec()
}

/// Prefixes `./` to a path that starts with `-`, so that programs do not parse the path as an option.
fn escape_leading_dash(path: &Path) -> PathBuf {
    if path.to_string_lossy().starts_with('-') { Path::new(".").join(path) } else { path.to_owned() }
}

/// Returns instructions for applying the patch in `folder`, suited to the kind of manifests named on the command line.
pub(crate) fn apply_instructions(patch: &Patch, folder: &Path, scenario_args: &ScenarioArgs) -> Vec<PatchProcedure> {
    let through_diff = |purpose: &str, diff: &SourceDiff| PatchProcedure::new(purpose, vec![diff.command(folder)]);
    let diff = patch.diff().filter(|diff| !diff.files.is_empty());
    let through_helm = patch.helm().into_iter().flat_map(|helm| helm.procedures(folder));
    let through_helm = through_helm.map(|(purpose, steps)| PatchProcedure::new(&purpose, steps));
    if let Some(diff) = diff.filter(|_| patch.edits_charts() && patch.helm().is_some()) {
        let purpose = "Edit your files, and then use the post-renderer for the chart's dependencies:";
        return [through_diff(purpose, diff)].into_iter().chain(through_helm).collect_vec();
    }
    let others = steps_without_helm(patch, folder, scenario_args);
    // The first procedure is the preferred one, so the diff comes first only if it makes every change.
    let mut procedures = match diff {
        Some(diff) if diff.manual.is_empty() => {
            [vec![through_diff("Edit your files, then deploy them as usual:", diff)], others].concat()
        }
        Some(diff) if others.is_empty() => vec![through_diff("Edit your files, and do the rest by hand:", diff)],
        Some(diff) => [others, vec![through_diff("Or edit your files, and do the rest by hand:", diff)]].concat(),
        None if others.is_empty() && patch.helm().is_none() => {
            vec![PatchProcedure::new("Make the changes in Git by hand.", Vec::new())]
        }
        None => others,
    };
    if let Some((helm, first)) = patch.helm().zip(procedures.first_mut()) {
        let scope = if helm.release.is_some() { "For the objects outside the chart" } else { "Without Helm" };
        first.purpose = format!("{scope}: {}", first.purpose);
    }
    through_helm.chain(procedures).collect_vec()
}

fn steps_without_helm(patch: &Patch, folder: &Path, scenario_args: &ScenarioArgs) -> Vec<PatchProcedure> {
    if !patch.has_component() {
        return Vec::new();
    }
    let mut commands = patch.kubectl_commands(&escape_leading_dash(folder));
    if commands.len() > MAX_PRINTED_KUBECTL_COMMANDS {
        commands = vec![argv("sh", [&folder.join(Patch::SCRIPT)])];
    }
    let ScenarioArgs { scenario, more, sources, .. } = scenario_args;
    let context = sources.context.iter().flat_map(|name| ["--context".to_owned(), name.clone()]);
    commands.iter_mut().for_each(|command| command.extend(context.clone()));
    if patch.sources().is_empty() {
        return vec![PatchProcedure::new("Apply the patch to the cluster, and copy it into your manifests:", commands)];
    }
    // Cluster definitions and facts files do not decide how the manifests are applied.
    let contains = |path: &Path, source: &String| {
        Path::new(source).starts_with(path) || *source == rendered_label(source_dir(path))
    };
    let arguments = scenario.iter().chain(more).filter(|path| patch.sources().iter().any(|it| contains(path, it)));
    let arguments = arguments.map(|path| source_dir(path)).collect_vec();
    let directory = arguments.first().copied().filter(|_| arguments.len() == 1);
    if let Some(procedure) = directory.and_then(|it| kustomization_steps(it, folder, sources.render)) {
        return vec![procedure];
    }
    if sources.render && arguments.iter().any(|it| it.join("Chart.yaml").is_file()) {
        return vec![match patch.helm() {
            Some(_) => PatchProcedure::new("Patch the objects that are in the cluster:", commands),
            None => {
                PatchProcedure::new("Run advise on one chart at a time, to get its values and commands.", Vec::new())
            }
        }];
    }
    let resource = |source: &String| {
        let rendered = arguments.iter().find(|it| *source == rendered_label(it));
        rendered.map_or_else(|| source.clone(), |directory| directory.display().to_string())
    };
    let resources = patch.sources().iter().map(resource).collect_vec();
    if let Some(procedure) = new_kustomization_steps(&resources, folder) {
        return vec![procedure, PatchProcedure::new("Or patch the objects that are in the cluster:", commands)];
    }
    let purpose = "Add the folder to `components` in a new overlay, or patch the objects that are in the cluster:";
    vec![PatchProcedure::new(purpose, commands)]
}

/// Returns the parent directory if `path` is a kustomization file or `Chart.yaml`, and `path` itself in all other
/// cases.
fn source_dir(path: &Path) -> &Path {
    let is_root_file = KUSTOMIZATION_FILE_NAMES.iter().chain(&["Chart.yaml"]).any(|name| path.ends_with(name));
    if is_root_file { parent_dir(path) } else { path }
}

/// Returns the commands that add the kustomize component in `patch_dir` to the kustomization in `directory`.
///
/// If the component was computed from rendered manifests (`is_rendered`) and the kustomization could override it, the
/// commands create a new overlay instead.
fn kustomization_steps(directory: &Path, patch_dir: &Path, is_rendered: bool) -> Option<PatchProcedure> {
    let text = KUSTOMIZATION_FILE_NAMES.iter().find_map(|name| read_text(&directory.join(name)).ok())?;
    let overrides =
        |line: &str| FIELDS_AFTER_COMPONENTS.iter().any(|field| line.trim_start_matches([' ', '"']).starts_with(field));
    let (base, patch_dir) = (directory.canonicalize().ok()?, patch_dir.canonicalize().ok()?);
    let add = |from: &Path| component_commands(&patch_dir, from);
    if !(is_rendered && text.lines().any(overrides)) {
        let enter = (directory != Path::new(".")).then(|| argv("cd", [directory]));
        let commands = enter.into_iter().chain(add(&base)).collect_vec();
        return Some(PatchProcedure::new("Add the patch to your kustomization, and apply it:", commands));
    }
    let name = base.file_name()?.to_string_lossy();
    let mut overlays = (1..).map(|number| base.with_file_name(format!("{name}-patched{}", "-new".repeat(number - 1))));
    let overlay = overlays.find(|path| path.symlink_metadata().is_err())?;
    let shown = relative_path(&overlay, &Path::new(".").canonicalize().ok()?);
    let create = [
        argv("mkdir", [&shown]),
        argv("cd", [&shown]),
        argv("kustomize create --resources", [&relative_path(&base, &overlay)]),
    ];
    let purpose =
        "Your kustomization renames or patches objects after its components, so apply the patch in an overlay:";
    Some(PatchProcedure::new(purpose, create.into_iter().chain(add(&overlay)).collect_vec()))
}

/// Returns the steps that create a kustomization in the working directory. `None` if one exists already, if there are
/// too many files to list, or if kustomize could not load all the files from there.
fn new_kustomization_steps(sources: &[String], patch_dir: &Path) -> Option<PatchProcedure> {
    let current_dir = Path::new(".").canonicalize().ok()?;
    let local = |name: &String| {
        let path = Path::new(name).canonicalize().ok()?.strip_prefix(&current_dir).ok()?.to_str()?.to_owned();
        // Reject a path with commas or wildcards, because `kustomize create --resources` takes a comma-separated list
        // of glob patterns.
        (!path.contains([',', '*', '?', '['])).then_some(path)
    };
    let has_kustomization = || KUSTOMIZATION_FILE_NAMES.iter().any(|name| Path::new(name).exists());
    if sources.len() > MAX_FILES_IN_PRINTED_COMMAND || has_kustomization() {
        return None;
    }
    let resources = sources.iter().map(local).collect::<Option<Vec<_>>>()?.join(",");
    let mut commands = vec![argv("kustomize create --resources", [Path::new(&resources)])];
    commands.extend(component_commands(&patch_dir.canonicalize().ok()?, &current_dir));
    Some(PatchProcedure::new("Apply your manifests with the patch:", commands))
}

fn component_commands(patch_dir: &Path, kustomization_dir: &Path) -> [Vec<String>; 2] {
    let add = argv("kustomize edit add component", [&relative_path(patch_dir, kustomization_dir)]);
    [add, argv("kubectl apply -k .", [])]
}

/// The path from the directory `from` to `path`. Both are absolute. kustomize accepts no absolute directories.
fn relative_path(path: &Path, from: &Path) -> PathBuf {
    let common = path.components().zip(from.components()).take_while(|(a, b)| a == b).count();
    from.components().skip(common).map(|_| Component::ParentDir).chain(path.components().skip(common)).collect()
}
