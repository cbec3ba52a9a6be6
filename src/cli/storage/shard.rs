//! The files of one shard (the part of a search that one `--shard` process runs): its completed runs and metadata.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use crate::api::json;
use crate::base::{Collect, DynSort, VecMap};
use crate::config::{escaped, printed};
use crate::scenario::grid::Grid;
use crate::scenario::loading::load::{self, Scenario};
use crate::scenario::loading::problems::ScenarioError;
use crate::search::options::Shard;
use crate::sim::MODEL_VERSION;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::files::OutputDir;
use super::journal::{self, RunCheckpointFile};
use crate::cli::exit::{Exit, Failure, escaped_path};
use crate::cli::output::terminal::Terminal;

pub(crate) const SHARD_METADATA_FILE: &str = "part.json";
/// Maximum depth, below `--out`, of the result directory of a `--shard` process.
const MAX_SHARD_DIR_DEPTH: usize = 2;

/// Metadata of one `--shard` process: its number, the shard count, and the command and scenarios that it ran.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct ShardMetadata {
    pub(crate) part: u32,
    pub(crate) of: u32,
    /// The original command without `--shard` and `--out`. Empty in shards of earlier releases.
    #[serde(default)]
    pub(crate) words: Vec<String>,
    /// The scenario of `rollproof prove`, or the base scenario of `rollproof compare` followed by its variants.
    #[serde(default)]
    pub(crate) plans: Vec<SerializedScenario>,
    /// The settings that `rollproof compare` varied, with their values. Absent for `prove` and in older releases.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) grid: Option<Grid>,
}

impl ShardMetadata {
    pub(crate) fn new(shard: Shard, command_args: Vec<String>, plans: &[&Scenario]) -> ShardMetadata {
        let plans = plans.iter().map(|scenario| SerializedScenario::from_scenario(scenario)).collect_vec();
        ShardMetadata { part: shard.number, of: shard.of, words: command_args, plans, grid: None }
    }
}

/// A copy of a scenario in the output of a `--shard` process, because the original files may be on another machine.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct SerializedScenario {
    /// The scenario's name, used if its TOML has no `name` key. It is stored separately, because adding that key would
    /// change the scenario's hash.
    name: String,
    toml: String,
    /// The `FILE:LINE` of each workload in the original input. Empty in the `--shard` output of earlier releases.
    #[serde(default)]
    locations: BTreeMap<String, String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    input_title: Option<String>,
}

impl SerializedScenario {
    fn from_scenario(scenario: &Scenario) -> SerializedScenario {
        let toml = printed::document(&scenario.origin.table);
        let (name, input_title) = (scenario.name.clone(), scenario.origin.input_title.clone());
        // Those of an import also have the lines of single fields.
        let locations = scenario.origin.manifest_locations.as_deref().cloned().unwrap_or_else(|| scenario.locations());
        SerializedScenario { name, toml, locations, input_title }
    }

    pub(crate) fn parse(&self) -> Result<Scenario, ScenarioError> {
        let mut scenario = load::parse(&format!("{}.toml", self.name), &self.toml, &[], None)?;
        scenario.origin.input_title.clone_from(&self.input_title);
        Ok(scenario.with_locations(self.locations.clone()))
    }
}

#[derive(Debug)]
pub(crate) struct CompletedShard {
    pub(crate) folder: PathBuf,
    pub(crate) metadata: ShardMetadata,
    /// One line of JSON with everything that the results of this `--shard` process depend on.
    pub(crate) request_key: String,
}

/// A `prove` or `compare` command, which can reuse the runs saved by an interrupted attempt or by `--shard` processes.
pub(crate) struct ResumableProveOrCompareCommand<'a> {
    /// The subcommand's name, which starts the name of the result directory.
    pub(crate) command: &'static str,
    /// One line of JSON with everything that the results depend on. Its hash is in the result directory's name.
    pub(crate) cache_key_json: &'a str,
    pub(crate) scenario: &'a Scenario,
    pub(crate) out: &'a Path,
    pub(crate) shard: Option<Shard>,
    /// The message that is printed when the command resumes from saved runs. The number of saved results is appended.
    pub(crate) message_on_resume: &'static str,
}

impl ResumableProveOrCompareCommand<'_> {
    /// Creates the result directory and opens the file of completed runs in it. An unwritable directory is an error
    /// only with `--shard`.
    pub(crate) fn open<T: DeserializeOwned + Serialize>(
        &self,
        merged_shards: Option<MergedShards<T>>,
        terminal: &Terminal,
    ) -> Result<(Result<OutputDir, Failure>, RunCheckpointFile<T>), Failure> {
        let Self { command, cache_key_json: request_key, scenario, out, shard, message_on_resume } = *self;
        let shard_results = merged_shards.map(|shards| shards.into_results(request_key, terminal)).transpose()?;
        let mut name = format!("{command}-{}", &blake3::hash(request_key.as_bytes()).to_hex()[..8]);
        name.extend(shard.map(|shard| format!("-part-{}-of-{}", shard.number, shard.of)));
        let folder = OutputDir::create_for_result(out, &scenario.name, &scenario.hash, &name);
        let mut journal = RunCheckpointFile::open(folder.as_ref().map(OutputDir::path), request_key, shard.is_some())?;
        if let Err(Failure::Output { path, .. }) = journal.ensure_writes_succeeded() {
            let path = escaped_path(&path);
            terminal.print_note(&format!("warning: cannot write `{path}`; the result will be printed but not saved"));
        }
        journal.set_shard_results(shard_results.unwrap_or_default());
        if let restored @ 1.. = journal.restored_entry_count() {
            terminal.print_note(&format!("{message_on_resume}: {restored}"));
        }
        Ok((folder, journal))
    }
}

/// Saves the metadata of a finished `--shard` process and reports it. The file is written last, to mark completion.
pub(crate) fn finish_shard(
    folder: &OutputDir,
    metadata: &ShardMetadata,
    completed_work_summary: &str,
    terminal: &mut Terminal,
) -> Result<Exit, Failure> {
    folder.write(SHARD_METADATA_FILE, json::render(metadata).as_bytes())?;
    terminal.print(&format!(
        "shard {} of {} finished: {completed_work_summary} saved in {}\nrun `rollproof merge` to combine the shards \
         when all have finished\n",
        metadata.part,
        metadata.of,
        escaped_path(folder.path())
    ))?;
    Ok(Exit::Success)
}

/// Finds the output directories of finished `--shard` processes in and below `folders`, in name order.
pub(crate) fn find_completed_shards(folders: &[PathBuf]) -> Result<Vec<CompletedShard>, Failure> {
    let mut shards = Vec::new();
    folders.iter().for_each(|folder| collect_shard_metadata(folder, MAX_SHARD_DIR_DEPTH, &mut shards));
    let with_key = |(folder, metadata): (PathBuf, ShardMetadata)| match journal::read_journal_header_line(&folder) {
        Some(request_key) => Ok(CompletedShard { folder, metadata, request_key }),
        None => Err(damaged_shard_error(&folder.join(crate::cli::exit::JOURNAL_FILE))),
    };
    shards.into_iter().map(with_key).collect()
}

pub(crate) fn damaged_shard_error(file: &Path) -> Failure {
    let message =
        format!("shard file `{}` is damaged or from an incompatible version of rollproof", escaped_path(file));
    Failure::with_help(&message, "run that shard again")
}

fn collect_shard_metadata(folder: &Path, depth_left: usize, found_shards: &mut Vec<(PathBuf, ShardMetadata)>) {
    let text = std::fs::read_to_string(folder.join(SHARD_METADATA_FILE)).unwrap_or_default();
    if let Ok(metadata) = serde_json::from_str(&text) {
        return found_shards.push((folder.to_owned(), metadata));
    }
    let Some(depth_left) = depth_left.checked_sub(1) else { return };
    let Ok(entries) = std::fs::read_dir(folder) else { return };
    let mut subfolders = entries.flatten().map(|entry| entry.path()).filter(|path| path.is_dir()).collect_vec();
    subfolders.dyn_sort();
    subfolders.iter().for_each(|path| collect_shard_metadata(path, depth_left, found_shards));
}

/// The combined results of all `--shard` processes of one `rollproof prove` or `rollproof compare`.
pub(crate) struct MergedShards<T> {
    /// The result directory of the first merged `--shard` process, for error messages.
    folder: PathBuf,
    /// The line of JSON that identifies the `prove` or `compare` command that was split with `--shard`.
    pub(crate) request_key: String,
    scenarios: Vec<Scenario>,
    /// The settings that `rollproof compare` varied, with their values. `None` if the shards did not record them.
    pub(crate) grid: Option<Grid>,
    results: VecMap<String, T>,
}

impl<T: DeserializeOwned> MergedShards<T> {
    pub(crate) fn merge(parts: &[CompletedShard]) -> Result<MergedShards<T>, Failure> {
        let first = &parts[0];
        let scenarios =
            first.metadata.plans.iter().map(|scenario| scenario.parse().ok()).collect::<Option<Vec<Scenario>>>();
        Ok(MergedShards {
            folder: first.folder.clone(),
            request_key: first.request_key.clone(),
            scenarios: scenarios.ok_or_else(|| damaged_shard_error(&first.folder.join(SHARD_METADATA_FILE)))?,
            grid: first.metadata.grid.clone(),
            results: parts.iter().flat_map(|part| journal::read_journal_entries(&part.folder)).collect_map(),
        })
    }
}

impl<T> MergedShards<T> {
    pub(crate) fn split_scenarios(&self) -> Result<(Scenario, &[Scenario]), Failure> {
        let (first, others) =
            self.scenarios.split_first().ok_or_else(|| damaged_shard_error(&self.folder.join(SHARD_METADATA_FILE)))?;
        Ok((first.clone(), others))
    }

    /// Returns the simulation results that the `--shard` processes saved. Fails if they ran a different command from
    /// the one in `request_key`. If an older rollproof release ran the same command, returns an empty map, so that the
    /// runs are repeated.
    fn into_results(self, request_key: &str, terminal: &Terminal) -> Result<VecMap<String, T>, Failure> {
        if self.request_key == request_key {
            return Ok(self.results);
        }
        if let Some(ProgramAndModelVersion { model, program }) = outdated_version(&self.request_key, request_key) {
            let program = program.map(|number| number.to_string()).join(".");
            terminal.print_note(&format!(
                "note: the shards were run by rollproof {program} with model version {model}, and this is {} with \
                 model version {MODEL_VERSION}; all of their runs are repeated here",
                env!("CARGO_PKG_VERSION")
            ));
            return Ok(VecMap::new());
        }
        Err(Failure::Input(format!(
            "error: shard `{}` was created by a different version of rollproof: {}\n  help: merge the shards with \
             that version, or run them again with this version",
            escaped_path(&self.folder),
            describe_mismatch(&self.request_key, request_key)
        )))
    }
}

/// The program and simulation model versions that wrote the results of a `--shard` process.
#[derive(PartialEq, PartialOrd)]
struct ProgramAndModelVersion {
    model: u32,
    /// Major, minor and patch version.
    program: [u32; 3],
}

/// Compares two JSON descriptions of a command. If they differ only in that `stored_request` comes from an older
/// rollproof version, returns that version.
fn outdated_version(stored_request: &str, current_request: &str) -> Option<ProgramAndModelVersion> {
    let split = |request: &str| {
        let mut fields = serde_json::from_str::<Map<String, Value>>(request).ok()?;
        let model = fields.remove("model")?.as_str()?.parse().ok()?;
        let program = fields.remove("program")?;
        let mut numbers = program.as_str()?.split(['.', '-']).map(|number| number.parse().ok());
        let program = [numbers.next()??, numbers.next()??, numbers.next()??];
        Some((ProgramAndModelVersion { model, program }, fields))
    };
    let ((release, request), (own_release, own_request)) = (split(stored_request)?, split(current_request)?);
    (release < own_release && request == own_request).then_some(release)
}

/// Describes how the options of two `--shard` processes differ. Each argument is the line of JSON that identifies one
/// process's `prove` or `compare` command.
pub(crate) fn describe_mismatch(first_json: &str, second_json: &str) -> String {
    let [first_json, second_json] =
        [first_json, second_json].map(|text| serde_json::from_str::<Map<String, Value>>(text).unwrap_or_default());
    if first_json.contains_key("plans") != second_json.contains_key("plans") {
        return "one shard is from `prove` and the other from `compare`".to_owned();
    }
    let keys = first_json.keys().chain(second_json.keys()).collect_set();
    let differ = keys.into_iter().filter(|key| first_json.get(*key) != second_json.get(*key));
    let differing_keys = differ.map(|key| escaped(key)).collect_vec();
    format!("the shards were run with different inputs: {}", differing_keys.join(", "))
}
