//! Verifies the manifest patch that `rollproof advise` suggests, writes its folder, and generates the commands that
//! apply it.

use std::fs;
use std::path::{Component, Path, PathBuf};

use crate::advise::clash::Clash;
use crate::advise::patch::{Patch, PatchVerdicts};
use crate::advise::result::Advice;
use crate::base::{Collect, temporary};
use crate::cli::args::simulation::ScenarioArgs;
use crate::cli::exit::{Failure, search_error_to_failure};
use crate::cli::input::source::{ImportedManifests, ScenarioSource};
use crate::cli::storage::files::{OutputDir, parent_dir, read_text};
use crate::import::sources::kustomize::KUSTOMIZATION_FILE_NAMES;
use crate::import::sources::render::rendered_label;
use crate::patch::Withheld;
use crate::report::terminal::patch_text::PatchProcedure;
use crate::scenario::loading::load::Scenario;
use crate::search::runs::batch::ExecOptions;
use crate::sim::result::outcome::Verdict;

/// If applying a patch takes more kubectl commands than this, the command that runs the patch's script is printed
/// instead.
const MAX_PRINTED_KUBECTL_COMMANDS: usize = 4;
const MAX_FILES_IN_PRINTED_COMMAND: usize = 20;
/// Prefixes of the fields that kustomize applies after a kustomization's components. They can override a patch, or
/// rename the objects so that it does not find them.
const FIELDS_AFTER_COMPONENTS: [&str; 6] =
    ["namePrefix", "nameSuffix", "patches", "replicas", "replacements", "transformers"];

fn import_failure(error: &dyn std::fmt::Display) -> Failure {
    Failure::Internal { message: format!("the patched manifests cannot be imported: {error}"), seed: None }
}

/// Translates the changes that `rollproof advise` suggests into a patch of the manifests that `scenario` came from.
pub(crate) fn patch_from_advice(
    advice: &Advice,
    scenario: &Scenario,
    manifests: &ImportedManifests,
    withheld: &Withheld,
    deferred: &[String],
    exec: &ExecOptions<'_>,
) -> Result<Patch, Failure> {
    let ImportedManifests { files, options, .. } = manifests;
    let planned = Patch::new(advice, scenario, files, options, withheld, deferred);
    let mut patch = planned.map_err(|it| import_failure(&it))?;
    patch.deliver_through_helm(files, options, exec).map_err(|it| import_failure(&it))?;
    Ok(patch)
}

#[derive(Default)]
pub(crate) struct PatchTest {
    /// `None` if the patched manifests were not simulated.
    pub(crate) verdicts: Option<PatchVerdicts>,
    /// Why the patch must not be written.
    pub(crate) clash: Option<Clash>,
    /// The scenario of the patched manifests, if they were simulated.
    pub(crate) patched: Option<Scenario>,
}

pub(crate) fn simulate_patched_manifests(
    patch: &Patch,
    original: &Scenario,
    manifests: &ImportedManifests,
    scenario_args: &ScenarioArgs,
    seeds: u64,
    work: &mut ExecOptions<'_>,
) -> Result<PatchTest, Failure> {
    let imported = patch.import(&manifests.options).map_err(|it| import_failure(&it))?;
    let mut scenario_args = scenario_args.clone();
    // Drop the `--set` overrides of keys that the manifest patch changes, because they would override the patched
    // values.
    let is_patched = |assignment: &String| {
        assignment.split_once('=').is_some_and(|(path, _)| patch.included.iter().any(|it| it == path.trim()))
    };
    scenario_args.overrides.retain(|assignment| !is_patched(assignment));
    // Loading would warn of the id of a gap that the patch has closed, so the ids are added afterwards.
    let accepted_ids = std::mem::take(&mut scenario_args.accept);
    let files = patch.patched_input().clone().into();
    let reimported = ImportedManifests { imported, files, options: manifests.options.clone() };
    let source = ScenarioSource::Manifests(Box::new(reimported));
    let loaded = source.scenario(&scenario_args);
    if let Err(Failure::InvalidScenario { problems, .. }) = &loaded
        && let Some(clash) = Clash::of_refusal(original, problems)
    {
        return Ok(PatchTest { clash: Some(clash), ..PatchTest::default() });
    }
    let patched = loaded.map_err(|it| import_failure(&it))?;
    let accepted_ids = patched.acceptable(&accepted_ids);
    let patched = patched.accepting(&accepted_ids).map_err(|it| import_failure(&it))?;
    let verdicts = patch.verify(&patched, seeds, work).map_err(search_error_to_failure)?;
    // A runbook may undo a change once it is no longer needed.
    let holds = verdicts.patch_only.verdict == Verdict::Holds || verdicts.patch_only.caveats.holds_on_guesses;
    let clash = Clash::find(original, &patched).filter(|_| !holds);
    Ok(PatchTest { verdicts: Some(verdicts), clash, patched: Some(patched) })
}

/// Creates `folder` with all the files, or creates nothing if a write fails.
pub(crate) fn write_folder_atomically(folder: &Path, files: &[(String, String)]) -> Result<(), Failure> {
    let (Some(parent), Some(name)) = (folder.parent(), folder.file_name()) else {
        return Err(Failure::from_output_write_error(folder, &"the path does not end in a directory name"));
    };
    let error = |reason: &dyn std::fmt::Display| Failure::from_output_write_error(folder, reason);
    fs::create_dir_all(parent).map_err(|it| error(&it))?;
    let temporary = temporary::directory_in(parent).map_err(|it| error(&it))?;
    let written = files.iter().try_for_each(|(name, text)| write_file(&temporary.path().join(name), text));
    written.map_err(|failure| if let Failure::Output { reason, .. } = &failure { error(reason) } else { failure })?;
    // This fails if a file or a non-empty directory is already there.
    fs::rename(temporary.path(), parent.join(name)).map_err(|it| error(&it))
}

/// Creates a file and its directory. Whoever may read a script may run it.
fn write_file(path: &Path, text: &str) -> Result<(), Failure> {
    let error = |error: std::io::Error| Failure::from_output_write_error(path, &error);
    fs::create_dir_all(parent_dir(path)).map_err(error)?;
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    OutputDir::from_path_unchecked(parent_dir(path)).write_new_file(&name, text.as_bytes())?;
    #[cfg(unix)]
    if text.starts_with("#!") {
        use std::os::unix::fs::PermissionsExt;
        let mode = fs::metadata(path).map_err(error)?.permissions().mode();
        fs::set_permissions(path, fs::Permissions::from_mode(mode | (mode & 0o444) >> 2)).map_err(error)?;
    }
    Ok(())
}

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
    let mut procedures = steps_without_helm(patch, folder, scenario_args);
    if let Some(diff) = patch.diff().filter(|diff| !diff.files.is_empty()) {
        let command = vec![diff.command(folder)];
        // The first procedure is the preferred one, so the diff comes first only if it makes every change.
        match (diff.manual.is_empty(), procedures.is_empty()) {
            (true, _) => {
                procedures.insert(0, PatchProcedure::new("Edit your files, then deploy them as usual:", command))
            }
            (false, true) => procedures.push(PatchProcedure::new("Edit your files, and do the rest by hand:", command)),
            (false, false) => {
                procedures.push(PatchProcedure::new("Or edit your files, and do the rest by hand:", command))
            }
        }
    } else if procedures.is_empty() && patch.helm().is_none() {
        procedures.push(PatchProcedure::new("Make the changes in Git by hand.", Vec::new()));
    }
    let Some(helm) = patch.helm() else { return procedures };
    let through_helm = helm.procedures(folder).into_iter().map(|(purpose, steps)| PatchProcedure::new(&purpose, steps));
    if let Some(first) = procedures.first_mut() {
        if patch.edits_charts() {
            "Edit your files, and then use the post-renderer for the chart's dependencies:"
                .clone_into(&mut first.purpose);
            return procedures.into_iter().chain(through_helm).collect_vec();
        }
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_folder_is_written_whole_or_not_at_all() {
        let parent = tempfile::tempdir().unwrap();
        let (folder, file) = (parent.path().join("fixes"), |name: &str| (name.to_owned(), "text".to_owned()));
        let failed = write_folder_atomically(&folder, &[file("a.yaml"), file("a.yaml/b.yaml")]);
        assert!(matches!(&failed, Err(Failure::Output { path, .. }) if *path == folder), "{failed:?}");
        assert_eq!(fs::read_dir(parent.path()).unwrap().count(), 0);
        write_folder_atomically(&folder, &[file("a.yaml"), file("b.yaml")]).unwrap();
        assert!(write_folder_atomically(&folder, &[file("c.yaml")]).is_err());
        assert_eq!([parent.path(), &folder].map(|path| fs::read_dir(path).unwrap().count()), [1, 2]);
    }
}
