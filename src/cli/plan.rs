//! From the argument SCENARIO to a scenario: what the argument is, and what the command line changes in it.

use std::fs::File;
use std::io::Read;
use std::path::{Component, Path, PathBuf};

use rollproof::import::{self, Files, Imported, Options, import, is_manifests};
use rollproof::report::figures::counted;
use rollproof::report::formats::reproduce;
use rollproof::report::safe::escaped;
use rollproof::scenario::shipped::{self, Shipped};
use rollproof::scenario::{self, Scenario};

use super::args::Plan;
use super::catalogue;
use super::exit::Failure;
use super::files::RunFolder;
use super::manifests;
use super::stdin;
use super::terminal::Terminal;

/// The most warnings of an import that are printed before a verdict.
const WARNINGS_MAX: usize = 5;

/// What the argument SCENARIO stands for.
#[derive(Debug)]
pub(crate) enum Source {
    /// A file.
    File(PathBuf),
    /// A scenario that comes with the program.
    Shipped(&'static Shipped),
    /// What standard input had: it can be read only once.
    Stdin(Vec<u8>),
    /// What came of Kubernetes manifests.
    Manifests(Box<Manifests>),
}

/// Kubernetes manifests and their import.
#[derive(Debug)]
pub(crate) struct Manifests {
    pub(crate) files: Files,
    pub(crate) options: Options,
    pub(crate) imported: Imported,
}

/// The scenario with what the command line changes in it.
pub(crate) fn load(plan: &Plan, terminal: &Terminal) -> Result<Scenario, Failure> {
    Source::of(plan, terminal)?.scenario(plan)
}

/// The positional arguments. There may be none with `--context`.
fn paths(plan: &Plan) -> impl Iterator<Item = &PathBuf> {
    plan.scenario.iter().chain(&plan.more)
}

/// Whether an argument is `-`. A file of this name is `./-`.
fn is_stdin(plan: &Plan) -> bool {
    paths(plan).any(|path| path == Path::new("-"))
}

/// Whether the only argument is a scenario file or a scenario name, as opposed to manifests or standard input.
pub(crate) fn names_scenario(plan: &Plan) -> bool {
    let is_scenario = |path: &PathBuf| match path.try_exists() {
        Ok(true) => !path.is_dir() && !holds_manifests(path),
        Ok(false) | Err(_) => path.to_str().and_then(Source::named).is_some(),
    };
    plan.more.is_empty() && !is_stdin(plan) && plan.scenario.as_ref().is_some_and(is_scenario)
}

/// Refuses `--context`, `--render` and `--facts` for a scenario, which would ignore them.
fn reject_sources(plan: &Plan) -> Result<(), Failure> {
    let Some(option) = manifests::words(&plan.sources).into_iter().next() else { return Ok(()) };
    Err(Failure::Input(format!(
        "error: {option} applies to Kubernetes manifests, but the input is a scenario\n  help: omit either {option} or \
         the scenario"
    )))
}

impl Source {
    /// Finds out what the argument is. A path that is there wins over any name; what is neither is taken for a file, so
    /// that reading it says what is wrong.
    pub(crate) fn of(plan: &Plan, terminal: &Terminal) -> Result<Source, Failure> {
        if is_stdin(plan) {
            let bytes = stdin::read(terminal)?;
            let manifests = !plan.more.is_empty() || is_manifests(&bytes);
            return match manifests {
                true => Source::manifests(plan, &bytes, terminal),
                false => reject_sources(plan).map(|()| Source::Stdin(bytes)),
            };
        }
        if names_scenario(plan) {
            reject_sources(plan)?;
        }
        let Some(path) = plan.scenario.as_ref().filter(|_| !names_manifests(plan)) else {
            return Source::manifests(plan, &[], terminal);
        };
        let there = path.symlink_metadata().is_ok();
        let named = if there { None } else { path.to_str().and_then(Source::named) };
        Ok(named.unwrap_or_else(|| Source::File(path.clone())))
    }

    /// The scenario that an import makes of manifests, told in a line.
    fn manifests(plan: &Plan, stdin: &[u8], terminal: &Terminal) -> Result<Source, Failure> {
        let options = Options { to: plan.to.clone(), ..Options::default() };
        let with_hint = |failure: Failure| match (failure, plan.scenario.as_deref().and_then(hidden)) {
            (Failure::Input(text), Some(file)) => Failure::Input(format!("{text}\n  help: did you mean `{file}`?")),
            (failure, _) => failure,
        };
        let input = manifests::input(paths(plan).cloned().collect(), &plan.sources);
        let files = manifests::read(&input, stdin, terminal).map_err(with_hint)?;
        let imported = import(&files, &options).map_err(|error| with_hint(Failure::Input(error.to_string())))?;
        let mut words = vec!["rollproof".to_owned(), "import".to_owned()];
        words.extend(input_words(plan));
        words.extend(plan.to.iter().flat_map(|to| ["--to".to_owned(), to.clone()]));
        let command = reproduce(&words);
        let warnings = imported.warnings().filter(|warning| warning.code != rollproof::import::code::NOT_LISTED);
        let (line, warnings) = (imported.line(), warnings.collect::<Vec<_>>());
        warnings.iter().take(WARNINGS_MAX).for_each(|warning| terminal.note(&warning.to_string()));
        let more = match warnings.len().saturating_sub(WARNINGS_MAX) {
            0 => String::new(),
            count => format!("{} and ", counted(count as u64, "more warning")),
        };
        let command = escaped(&command);
        terminal.note(&format!("imported: {line}\n  run `{command}` to see {more}the source of each value"));
        Ok(Source::Manifests(Box::new(Manifests { files, options, imported })))
    }

    /// The scenario of a name: `scenarios/NAME.toml` here, so that whoever edits that file runs what it says now, or else
    /// the one that comes with the program.
    pub(crate) fn named(name: &str) -> Option<Source> {
        let shipped = shipped::find(name);
        let name = shipped.map_or(name, |one| one.name);
        let inside = Path::new(name).components().all(|part| matches!(part, Component::Normal(_)));
        let here = PathBuf::from(format!("scenarios/{name}.toml"));
        if inside && here.is_file() { Some(Source::File(here)) } else { shipped.map(Source::Shipped) }
    }

    /// The input, if it is Kubernetes manifests.
    pub(crate) fn as_manifests(&self) -> Option<&Manifests> {
        match self {
            Source::Manifests(manifests) => Some(manifests),
            Source::File(_) | Source::Shipped(_) | Source::Stdin(_) => None,
        }
    }

    /// Reads it, with the changes of this plan.
    pub(crate) fn scenario(&self, plan: &Plan) -> Result<Scenario, Failure> {
        if let Some(name) = &plan.strategy {
            catalogue::known_strategy(name)?;
        }
        let strategy = plan.strategy.as_deref();
        let mut overrides = plan.overrides.clone();
        if let (Some(to), false) = (&plan.to, matches!(self, Source::Manifests(_))) {
            overrides.insert(0, target(to)?);
        }
        overrides.extend(plan.strict.then(|| "strict=true".to_owned()));
        let read = |overrides: &[String]| {
            let read = match self {
                Source::Manifests(it) => Scenario::from_import(&it.imported, overrides, strategy),
                Source::File(path) => scenario::load(path, overrides, strategy),
                Source::Shipped(one) => scenario::parse(&format!("{}.toml", one.name), one.text, overrides, strategy),
                Source::Stdin(bytes) => scenario::parse_bytes("<stdin>", bytes, overrides, strategy),
            };
            read.and_then(|scenario| scenario.accepting(&plan.accept)).map_err(|refused| Failure::Refused {
                text: format!("{refused:#}{}", self.help()),
                problems: refused.records(),
            })
        };
        let scenario = read(&overrides)?;
        match plan.load {
            Some(times) => read(&[overrides, scenario::more_load(&scenario, times)].concat()),
            None => Ok(scenario),
        }
    }

    /// The way out for whoever names what is not there, or a folder.
    fn help(&self) -> String {
        let Source::File(path) = self else { return String::new() };
        if path.exists() && !path.is_dir() {
            return String::new();
        }
        let name = path.to_string_lossy();
        let file = format!("{name}.toml");
        let meant = if Path::new(&file).is_file() { Some(file) } else { hidden(path) };
        match meant.or_else(|| shipped::meant(&name).map(str::to_owned)) {
            Some(meant) => format!("  help: did you mean `{}`?\n", escaped(&meant)),
            None => "  help: run `rollproof list scenarios` to see the available scenarios\n".to_owned(),
        }
    }
}

/// The other name of a shipped scenario that a file or folder of its short name hides.
fn hidden(path: &Path) -> Option<String> {
    shipped::find(path.to_str()?).map(|one| format!("scenarios/{}.toml", one.name))
}

/// `--to` as a key of a scenario.
fn target(to: &str) -> Result<String, Failure> {
    match import::version(to) {
        Some(version) => Ok(format!("cluster.version.to=\"{version}\"")),
        None => Err(Failure::Input(format!(
            "error: `{}` is not a valid Kubernetes version for --to\n  help: use a version such as 1.34 or 1.34.2",
            escaped(to)
        ))),
    }
}

/// Whether the input is manifests: a live cluster, a directory, several files, or one file that contains manifests.
fn names_manifests(plan: &Plan) -> bool {
    let is_manifests = |path: &PathBuf| path.is_dir() || holds_manifests(path);
    plan.sources.context.is_some() || !plan.more.is_empty() || paths(plan).any(is_manifests)
}

/// Whether a file is there and holds manifests, by its ending or else by how it begins.
fn holds_manifests(path: &Path) -> bool {
    const BEGIN: u64 = 64 << 10;
    match path.extension().map(|ending| ending.to_string_lossy().to_lowercase()).as_deref() {
        Some("toml") => false,
        Some("yaml" | "yml" | "json") => path.is_file(),
        Some(_) | None if path.is_file() => {
            let mut begin = Vec::new();
            let read = File::open(path).and_then(|file| file.take(BEGIN).read_to_end(&mut begin));
            read.is_ok() && is_manifests(&begin)
        }
        Some(_) | None => false,
    }
}

/// The scenario's file in the folder of a run or a proof, with all changes in it.
pub(crate) const KEPT: &str = "scenario.toml";

/// The words that name this plan in another command. Standard input is gone by then, but not what was kept of it.
pub(crate) fn words(plan: &Plan, folder: &RunFolder) -> Vec<String> {
    if is_stdin(plan) {
        return vec![folder.path().join(KEPT).to_string_lossy().into_owned()];
    }
    given(plan)
}

/// The file that reports name as the source of the result. For standard input or a live cluster, it is the saved
/// scenario.
pub(crate) fn origin(plan: &Plan, folder: &RunFolder) -> String {
    let named = plan.scenario.clone().filter(|_| !is_stdin(plan));
    named.unwrap_or_else(|| folder.path().join(KEPT)).to_string_lossy().into_owned()
}

/// The arguments and options that select the input.
fn input_words(plan: &Plan) -> Vec<String> {
    paths(plan).map(|path| path.to_string_lossy().into_owned()).chain(manifests::words(&plan.sources)).collect()
}

/// The words that named this plan in this command.
pub(crate) fn given(plan: &Plan) -> Vec<String> {
    let mut words = input_words(plan);
    if let Some(to) = &plan.to {
        words.extend(["--to".to_owned(), to.clone()]);
    }
    for setting in &plan.overrides {
        words.extend(["--set".to_owned(), setting.clone()]);
    }
    if let Some(strategy) = &plan.strategy {
        words.extend(["--strategy".to_owned(), strategy.clone()]);
    }
    if let Some(times) = plan.load {
        words.extend(["--load".to_owned(), times.to_string()]);
    }
    words.extend(plan.accept.iter().flat_map(|id| ["--accept".to_owned(), id.clone()]));
    words.extend(plan.strict.then(|| "--strict".to_owned()));
    words
}
