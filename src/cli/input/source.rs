//! Resolves the SCENARIO argument to a file, built-in scenario or manifests, and applies command-line overrides.

use std::fs::File;
use std::io::Read;
use std::path::{Component, Path, PathBuf};
use std::sync::Arc;

use super::environments::Invocation;
use super::{manifests, stdin};
use crate::api::load::{idle_acceptances, readable_folders};
use crate::base::words::counted;
use crate::base::{Collect, Version};
use crate::cli::args::simulation::ScenarioArgs;
use crate::cli::exit::{Failure, unknown_name_help};
use crate::cli::output::terminal::Terminal;
use crate::cli::storage::files::OutputDir;
use crate::config::escaped;
use crate::import::compose::NO_CLIENTS;
use crate::import::objects::ObjectFilter;
use crate::import::runbook::changes::source::Source;
use crate::import::sources::files::InputFiles;
use crate::import::sources::input::Input;
use crate::import::summary::Imported;
use crate::import::syntax::sniff::is_manifests;
use crate::import::syntax::versions::parse_version_option;
use crate::import::{Options, import};
use crate::report::formats::reproduce;
use crate::report::layout::look::Detail;
use crate::scenario::commands::runbook::RunbookFile;
use crate::scenario::derived::scale_traffic;
use crate::scenario::loading::load::{self, Scenario};
use crate::scenario::loading::problems::ScenarioError;
use crate::scenario::loading::shipped::{self, BuiltinScenario};
use crate::strategy::catalog;
use crate::strategy::runbook::RUNBOOK_STRATEGY;

const MAX_PRINTED_IMPORT_WARNINGS: usize = 5;
/// The terminal rows that import warnings may take before a short report, which needs the other rows.
const MAX_SHORT_WARNING_ROWS: usize = 8;

#[derive(Debug)]
pub(crate) enum ScenarioSource {
    File(PathBuf),
    BuiltIn(&'static BuiltinScenario),
    /// A scenario from standard input, buffered because it can be read only once.
    Stdin(Vec<u8>),
    Manifests(Box<ImportedManifests>),
}

/// The input manifest files, the import options, and the scenario generated from them.
#[derive(Debug)]
pub(crate) struct ImportedManifests {
    pub(crate) input: Input,
    pub(crate) files: Arc<InputFiles>,
    pub(crate) options: Options,
    pub(crate) imported: Imported,
}

pub(crate) fn load_scenario(scenario_args: &ScenarioArgs, terminal: &Terminal) -> Result<Scenario, Failure> {
    ScenarioSource::resolve(scenario_args, terminal)?.scenario(scenario_args)
}

/// The positional arguments. There may be none with `--context`.
fn input_paths(scenario_args: &ScenarioArgs) -> impl Iterator<Item = &PathBuf> {
    scenario_args.scenario.iter().chain(&scenario_args.more)
}

/// Whether any input argument is `-` (standard input). A file with that name must be given as `./-`.
fn reads_from_stdin(scenario_args: &ScenarioArgs) -> bool {
    input_paths(scenario_args).any(|path| path == Path::new("-"))
}

/// Whether the only argument is a scenario file or a scenario name, as opposed to manifests or standard input.
pub(crate) fn input_is_scenario(scenario_args: &ScenarioArgs) -> bool {
    let is_scenario = |path: &PathBuf| match path.try_exists() {
        Ok(true) => !path.is_dir() && !file_contains_manifests(path),
        Ok(false) | Err(_) => path.to_str().and_then(ScenarioSource::by_name).is_some(),
    };
    scenario_args.more.is_empty()
        && !reads_from_stdin(scenario_args)
        && scenario_args.scenario.as_ref().is_some_and(is_scenario)
}

/// Fails if an option such as `--context` or `--facts` is given. Called when the input is a scenario, because
/// those options apply only to Kubernetes manifests.
fn reject_manifest_options(scenario_args: &ScenarioArgs) -> Result<(), Failure> {
    let Some(option) = manifests::input_flags(&scenario_args.sources).into_iter().next() else {
        return Ok(());
    };
    let message = format!("{option} applies to Kubernetes manifests, but the input is a scenario");
    Err(Failure::with_help(&message, &format!("omit either {option} or the scenario")))
}

/// Prints the first warnings of an import, and returns the number of the others. A short report has no room for
/// warnings besides a note about environments.
fn print_import_warnings(imported: &Imported, has_note: bool, terminal: &Terminal) -> usize {
    let warnings = imported.warnings().filter(|warning| warning.code != crate::import::message::code::NOT_LISTED);
    let warnings = warnings.filter(|warning| terminal.detail() == Detail::Full || warning.text != NO_CLIENTS);
    let texts = warnings.map(ToString::to_string).collect_vec();
    if has_note && terminal.detail() != Detail::Full {
        return texts.len();
    }
    let room = if terminal.detail() == Detail::Full { usize::MAX } else { MAX_SHORT_WARNING_ROWS };
    let mut rows = 0;
    for (index, text) in texts.iter().enumerate() {
        rows += terminal.rows(text);
        if index == MAX_PRINTED_IMPORT_WARNINGS || index > 0 && rows > room {
            return texts.len() - index;
        }
        terminal.print_note(text);
    }
    0
}

/// The workloads to which `--set` or `--vary` gives a `task_time`.
fn task_apps(args: &ScenarioArgs) -> Vec<String> {
    let paths = args.overrides.iter().chain(&args.varied).filter_map(|setting| setting.split('=').next());
    let names = paths.filter_map(|path| path.trim().strip_prefix("app.")?.strip_suffix(".task_time"));
    names.map(|name| name.trim_matches(['"', '\'']).to_owned()).collect_vec()
}

impl ScenarioSource {
    /// Resolves the SCENARIO argument. An existing path takes precedence over a scenario name. Anything else is treated
    /// as a file, so that reading it reports the error.
    pub(crate) fn resolve(scenario_args: &ScenarioArgs, terminal: &Terminal) -> Result<ScenarioSource, Failure> {
        super::runbook::note_unread_blocks(&scenario_args.runbook, terminal);
        if reads_from_stdin(scenario_args) {
            let bytes = stdin::read_stdin(terminal)?;
            let manifests = !scenario_args.more.is_empty() || is_manifests(&bytes);
            return match manifests {
                true => ScenarioSource::import_manifests(scenario_args, &bytes, terminal),
                false => reject_manifest_options(scenario_args).map(|()| ScenarioSource::Stdin(bytes)),
            };
        }
        if input_is_scenario(scenario_args) {
            reject_manifest_options(scenario_args)?;
        }
        let Some(path) = scenario_args.scenario.as_ref().filter(|_| !input_is_manifests(scenario_args)) else {
            return ScenarioSource::import_manifests(scenario_args, &[], terminal);
        };
        let path_exists = path.symlink_metadata().is_ok();
        let named = if path_exists { None } else { path.to_str().and_then(ScenarioSource::by_name) };
        Ok(named.unwrap_or_else(|| ScenarioSource::File(path.clone())))
    }

    /// Imports the manifests as a scenario, and prints warnings and a summary on stderr.
    fn import_manifests(scenario_args: &ScenarioArgs, stdin: &[u8], terminal: &Terminal) -> Result<Self, Failure> {
        scenario_args.strategy.iter().try_for_each(|name| check_strategy_name(name))?;
        // A runbook replaces the cluster's own tool later, and keeps the platform that this tool implies.
        let is_tool = |name: &String| scenario_args.runbook.is_empty() && name != RUNBOOK_STRATEGY.entry.name;
        let strategy = scenario_args.strategy.clone().filter(is_tool);
        let object_filter = ObjectFilter { exclude: scenario_args.sources.exclude.clone(), ..ObjectFilter::default() };
        let options = Options { to: scenario_args.to.clone(), strategy, filter: object_filter, ..Options::default() };
        let builtin_file = scenario_args.scenario.as_deref().and_then(builtin_path);
        let with_hint = |failure: Failure| match (failure, &builtin_file) {
            (Failure::Input(text), Some(file)) => Failure::Input(format!("{text}\n  help: did you mean `{file}`?")),
            (failure, _) => failure,
        };
        let paths = input_paths(scenario_args).cloned().collect_vec();
        let mut input = manifests::import_input(paths, &scenario_args.sources);
        parse_version("--from", scenario_args.from.as_deref())?;
        input.from.clone_from(&scenario_args.from);
        input.to.clone_from(&options.to);
        let mut files = manifests::read_manifest_files(&input, stdin, terminal).map_err(with_hint)?;
        files.runbook_labels = super::runbook::node_labels(&scenario_args.runbook);
        files.task_apps = task_apps(scenario_args);
        // The shell learns its commands only later.
        if scenario_args.runbook.is_empty() && scenario_args.strategy.as_deref() == Some(RUNBOOK_STRATEGY.entry.name) {
            files.runbook_labels.push(crate::config::selector::ALL_LABELS.to_owned());
        }
        let invocation = Invocation {
            command: "run",
            paths: &input.paths,
            sources: &scenario_args.sources,
            options: override_args(scenario_args),
            is_full: terminal.detail() == Detail::Full,
        };
        let failure = |error| with_hint(Failure::Input(invocation.explain(&error, &files)));
        let imported = import(&files, &options).map_err(failure)?;
        let mut words = vec!["rollproof".to_owned(), "import".to_owned()];
        words.extend(input_selection_cli_args(scenario_args));
        words.extend(scenario_args.from.iter().flat_map(|from| ["--from".to_owned(), from.clone()]));
        words.extend(scenario_args.to.iter().flat_map(|to| ["--to".to_owned(), to.clone()]));
        words.extend(options.strategy.iter().flat_map(|name| ["--strategy".to_owned(), name.clone()]));
        let command = reproduce(&words);
        let note = invocation.note(&files);
        let more = match print_import_warnings(&imported, note.is_some(), terminal) {
            0 => String::new(),
            count => format!("{} and ", counted(count as u64, "more warning")),
        };
        let is_full = invocation.is_full;
        let line = if is_full { imported.line() } else { imported.short_line() };
        terminal.print_wrapped_note(&format!("imported: {line}"));
        if is_full || !more.is_empty() {
            terminal.print_note(&format!("  run `{}` to see {more}the source of each value", escaped(&command)));
        }
        if let Some([note, command]) = note {
            terminal.print_wrapped_note(&note);
            terminal.print_note(&command);
        }
        invocation.missing_sources(&files).iter().for_each(|line| terminal.print_note(line));
        Ok(ScenarioSource::Manifests(Box::new(ImportedManifests { input, files: Arc::new(files), options, imported })))
    }

    /// Looks up a scenario by name. A local `scenarios/NAME.toml` takes precedence over the built-in scenario, so that
    /// edits to that file take effect.
    pub(crate) fn by_name(name: &str) -> Option<ScenarioSource> {
        let shipped = shipped::find(name);
        let name = shipped.map_or(name, |builtin| builtin.name);
        let stays_in_folder = Path::new(name).components().all(|part| matches!(part, Component::Normal(_)));
        let local_path = PathBuf::from(format!("scenarios/{name}.toml"));
        if stays_in_folder && local_path.is_file() {
            return Some(ScenarioSource::File(local_path));
        }
        shipped.map(ScenarioSource::BuiltIn)
    }

    /// Imports the manifests again for another strategy, on which load balancers and the tool's settings depend.
    pub(crate) fn import_for(&mut self, strategy: &str) -> Result<(), Failure> {
        if let ScenarioSource::Manifests(manifests) = self {
            manifests.options.strategy = Some(strategy.to_owned());
            let imported = import(&manifests.files, &manifests.options);
            manifests.imported = imported.map_err(|error| Failure::Input(error.to_string()))?;
        }
        Ok(())
    }

    pub(crate) fn as_manifests(&self) -> Option<&ImportedManifests> {
        match self {
            ScenarioSource::Manifests(manifests) => Some(manifests),
            ScenarioSource::File(_) | ScenarioSource::BuiltIn(_) | ScenarioSource::Stdin(_) => None,
        }
    }

    #[cfg(feature = "playground")]
    pub(crate) fn into_pasted(mut self) -> ScenarioSource {
        if let ScenarioSource::Manifests(manifests) = &mut self {
            Arc::make_mut(&mut manifests.files).is_pasted = true;
        }
        self
    }

    /// Parses the scenario and applies the command-line options in `scenario_args`.
    pub(crate) fn scenario(&self, scenario_args: &ScenarioArgs) -> Result<Scenario, Failure> {
        if let Some(name) = &scenario_args.strategy {
            check_strategy_name(name)?;
        }
        let runbook = super::runbook::read_at_most_one_runbook(&scenario_args.runbook)?;
        let strategy = runbook.as_ref().map(|_| RUNBOOK_STRATEGY.entry.name).or(scenario_args.strategy.as_deref());
        let mut overrides = scenario_args.overrides.clone();
        overrides.extend(runbook.iter().flat_map(RunbookFile::to_set_arguments));
        if self.as_manifests().is_none() {
            for (key, text) in [("to", &scenario_args.to), ("from", &scenario_args.from)] {
                let version = parse_version(&format!("--{key}"), text.as_deref())?;
                let has_patch = key == "from" || text.as_deref().is_some_and(Version::states_patch);
                let text = version.map(|version| version.to_text(has_patch));
                overrides.splice(0..0, text.map(|text| format!("cluster.version.{key}=\"{text}\"")));
            }
        }
        overrides.extend(scenario_args.max_downtime.map(|most| format!("objective.max_downtime=\"{most}\"")));
        overrides.extend(scenario_args.strict.then(|| "strict=true".to_owned()));
        let read = |overrides: &[String]| {
            let read = match self {
                Self::Manifests(it) => Scenario::from_import(&it.imported, overrides, strategy),
                Self::File(path) => load::load(path, overrides, strategy),
                Self::BuiltIn(one) => load::parse(&format!("{}.toml", one.name), one.text, overrides, strategy),
                Self::Stdin(bytes) => load::parse_bytes("<stdin>", bytes, overrides, strategy),
            };
            let prepared = read.and_then(|scenario| self.prepare(scenario, runbook.as_ref(), scenario_args));
            let accepting = prepared.and_then(|scenario| scenario.accepting(&scenario_args.accept));
            accepting.map(idle_acceptances::revoke).map_err(|refused| {
                let text = format!("{refused:#}{}", self.missing_file_help());
                Failure::InvalidScenario { text, problems: refused.records() }
            })
        };
        let mut scenario = read(&overrides)?;
        if let Some(target) = self.runbook_target(&scenario, scenario_args) {
            overrides.push(format!("cluster.version.to=\"{target}\""));
            scenario = read(&overrides)?;
        }
        runbook.iter().try_for_each(|file| super::runbook::check_not_empty(file, &scenario))?;
        match scenario_args.load {
            Some(times) => read(&[overrides, scale_traffic::scaled_load_overrides(&scenario, times)].concat()),
            None => Ok(scenario),
        }
    }

    /// Gives the scenario's runbook the objects and the files that it may use.
    fn prepare(
        &self,
        mut scenario: Scenario,
        runbook: Option<&RunbookFile>,
        args: &ScenarioArgs,
    ) -> Result<Scenario, ScenarioError> {
        if scenario.runbook().is_none() {
            return Ok(scenario);
        }
        if let Some(ImportedManifests { files, options, .. }) = self.as_manifests() {
            scenario.origin.manifests = Some(Arc::new(Source { files: Arc::clone(files), options: options.clone() }));
        }
        scenario.origin.folders = readable_folders(&input_paths(args).cloned().collect_vec());
        scenario.prepare(runbook.map(|file| &*file.text))
    }

    /// The version that the scenario's runbook aims at, if that contradicts a target which is only an assumption.
    fn runbook_target(&self, scenario: &Scenario, scenario_args: &ScenarioArgs) -> Option<Version> {
        let imported = &self.as_manifests()?.imported;
        let runbook = scenario.runbook()?;
        // The shell learns its commands only later, and they may upgrade a cluster whose version is known.
        let is_assumed = if runbook.steps.is_empty() { imported.assumes_versions() } else { imported.assumes_target() };
        let sets_version = |setting: &String| setting.starts_with("cluster") && setting.contains("version");
        if !is_assumed || scenario_args.overrides.iter().any(sets_version) {
            return None;
        }
        runbook.target_within_minor(scenario.spec.control_plane.from)
    }

    /// A `help:` line for a scenario path that is missing or is a directory. Empty otherwise.
    fn missing_file_help(&self) -> String {
        let ScenarioSource::File(path) = self else { return String::new() };
        if path.exists() && !path.is_dir() {
            return String::new();
        }
        let name = path.to_string_lossy();
        let file = format!("{name}.toml");
        let suggestion = if Path::new(&file).is_file() { Some(file) } else { builtin_path(path) };
        match suggestion.or_else(|| shipped::closest_name(&name).map(str::to_owned)) {
            Some(suggestion) => format!("  help: did you mean `{}`?\n", escaped(&suggestion)),
            None => "  help: run `rollproof list scenarios` to see the available scenarios\n".to_owned(),
        }
    }
}

/// Returns `scenarios/NAME.toml` if `path` is the NAME of a built-in scenario. That spelling selects the built-in
/// scenario even if a directory called NAME exists.
fn builtin_path(path: &Path) -> Option<String> {
    shipped::find(path.to_str()?).map(|builtin| format!("scenarios/{}.toml", builtin.name))
}

/// Parses the value of `--from` or `--to`.
pub(crate) fn parse_version(option: &str, text: Option<&str>) -> Result<Option<Version>, Failure> {
    let Some(text) = text else { return Ok(None) };
    let parsed = parse_version_option(text);
    parsed
        .map(Some)
        .map_err(|it| Failure::with_help(&format!("`{}` {} for {option}", escaped(text), it.problem), &it.help))
}

/// Whether the input is manifests: a live cluster, a directory, several files, or one file that contains manifests.
fn input_is_manifests(scenario_args: &ScenarioArgs) -> bool {
    let is_manifests = |path: &PathBuf| {
        let is_example = shipped::shop::is_named_by(path) && !input_is_scenario(scenario_args);
        is_example || path.is_dir() || file_contains_manifests(path)
    };
    scenario_args.sources.context.is_some()
        || !scenario_args.more.is_empty()
        || input_paths(scenario_args).any(is_manifests)
}

/// Whether `path` is a file of Kubernetes manifests, judged by its extension or else by its first 64 KiB.
fn file_contains_manifests(path: &Path) -> bool {
    const MANIFEST_SNIFF_BYTES: u64 = 64 << 10;
    match path.extension().map(|ending| ending.to_string_lossy().to_lowercase()).as_deref() {
        Some("toml") => false,
        Some("yaml" | "yml" | "json" | "tgz") => path.is_file(),
        Some(_) | None if path.is_file() => {
            let mut begin = Vec::new();
            let read = File::open(path).and_then(|file| file.take(MANIFEST_SNIFF_BYTES).read_to_end(&mut begin));
            read.is_ok() && is_manifests(&begin)
        }
        Some(_) | None => false,
    }
}

/// Name of the copy of the scenario, with all overrides applied, in a result directory.
pub(crate) const SAVED_SCENARIO_FILE: &str = "scenario.toml";

/// The arguments that select this scenario in another command. Standard input is replaced by its copy in `folder`.
pub(crate) fn rerun_args(scenario_args: &ScenarioArgs, folder: &OutputDir) -> Vec<String> {
    if reads_from_stdin(scenario_args) {
        return vec![folder.path().join(SAVED_SCENARIO_FILE).to_string_lossy().into_owned()];
    }
    to_argv(scenario_args)
}

/// Returns the input path that reports show. For standard input or a live cluster, this is the copy of the scenario in
/// the result directory.
pub(crate) fn scenario_path_for_reports(scenario_args: &ScenarioArgs, folder: &OutputDir) -> String {
    let named = scenario_args.scenario.clone().filter(|_| !reads_from_stdin(scenario_args));
    named.unwrap_or_else(|| folder.path().join(SAVED_SCENARIO_FILE)).to_string_lossy().into_owned()
}

/// Returns the command-line arguments that select the scenario file, manifests or live cluster to read.
fn input_selection_cli_args(scenario_args: &ScenarioArgs) -> Vec<String> {
    let paths = input_paths(scenario_args).map(|path| path.to_string_lossy().into_owned());
    paths.chain(manifests::input_flags(&scenario_args.sources)).collect_vec()
}

/// Reconstructs the command-line arguments that select the scenario or manifests and override their settings.
pub(crate) fn to_argv(scenario_args: &ScenarioArgs) -> Vec<String> {
    [input_selection_cli_args(scenario_args), override_args(scenario_args)].concat()
}

fn override_args(scenario_args: &ScenarioArgs) -> Vec<String> {
    let mut words = Vec::new();
    let mut option = |name: &str, value: &str| words.extend([name.to_owned(), value.to_owned()]);
    scenario_args.from.iter().for_each(|version| option("--from", version));
    scenario_args.to.iter().for_each(|version| option("--to", version));
    scenario_args.overrides.iter().for_each(|setting| option("--set", setting));
    scenario_args.strategy.iter().for_each(|name| option("--strategy", name));
    scenario_args.runbook.iter().for_each(|path| option("--runbook", &path.to_string_lossy()));
    scenario_args.load.iter().for_each(|factor| option("--load", &factor.to_string()));
    scenario_args.max_downtime.iter().for_each(|most| option("--max-downtime", &most.to_string()));
    scenario_args.accept.iter().for_each(|id| option("--accept", id));
    words.extend(scenario_args.strict.then(|| "--strict".to_owned()));
    words
}

/// Fails if no upgrade strategy has this name, and suggests the closest one.
pub(crate) fn check_strategy_name(name: &str) -> Result<(), Failure> {
    catalog::find(name).map(drop).map_err(|error| {
        let help = error.suggestion().unwrap_or_else(|| unknown_name_help(None, "rollproof list strategies"));
        Failure::unknown_name("strategy", &error.name, &help)
    })
}
