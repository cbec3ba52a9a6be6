//! A shard of a proof or comparison on disk: a directory with a journal and a metadata file.

use std::path::{Path, PathBuf};

use rollproof::config::printed;
use rollproof::prove::Part;
use rollproof::report::json;
use rollproof::report::safe::escaped;
use rollproof::scenario::grid::Grid;
use rollproof::scenario::{self, Refused, Scenario};
use serde::{Deserialize, Serialize};

use super::exit::{Exit, Failure};
use super::files::RunFolder;
use super::journal;
use super::terminal::Terminal;

/// Name of the metadata file in a shard's directory.
pub(crate) const NOTE: &str = "part.json";
/// Maximum depth of a shard's directory below `--out`.
const DEPTH: usize = 2;

/// Metadata of a shard: its number, the shard count, and the command and scenarios that it ran.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Note {
    pub(crate) part: u32,
    pub(crate) of: u32,
    /// The original command without `--shard` and `--out`. Empty in shards of earlier releases.
    #[serde(default)]
    pub(crate) words: Vec<String>,
    /// A proof's scenario, or a comparison's base scenario followed by its variants.
    #[serde(default)]
    pub(crate) plans: Vec<KeptPlan>,
    /// How a comparison's variants were derived. Absent for a proof and in shards of earlier releases.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) grid: Option<Grid>,
}

impl Note {
    pub(crate) fn new(part: Part, words: Vec<String>, plans: &[&Scenario]) -> Note {
        let plans = plans.iter().map(|plan| KeptPlan::of(plan)).collect();
        Note { part: part.number, of: part.of, words, plans, grid: None }
    }
}

/// A copy of a scenario stored in a shard, because the original files may be on another machine.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct KeptPlan {
    /// The name for a scenario without a `name` key. Adding that key to the TOML would change the scenario's hash.
    name: String,
    toml: String,
}

impl KeptPlan {
    fn of(plan: &Scenario) -> KeptPlan {
        KeptPlan { name: plan.name.clone(), toml: printed::document(&plan.table) }
    }

    pub(crate) fn read(&self) -> Result<Scenario, Refused> {
        scenario::parse(&format!("{}.toml", self.name), &self.toml, &[], None)
    }
}

/// A completed shard found on disk.
#[derive(Debug)]
pub(crate) struct Found {
    pub(crate) folder: PathBuf,
    pub(crate) note: Note,
    /// Everything that the shard's results depend on, as one line of JSON.
    pub(crate) question: String,
}

/// Appends the shard number and count, if any, to the name of a result directory.
pub(crate) fn folder_name(name: String, part: Option<Part>) -> String {
    match part {
        Some(part) => format!("{name}-part-{}-of-{}", part.number, part.of),
        None => name,
    }
}

/// Finishes a shard and reports it. The metadata file is written last, so that it exists only for a complete shard.
pub(crate) fn keep(folder: &RunFolder, note: &Note, done: &str, terminal: &mut Terminal) -> Result<Exit, Failure> {
    folder.write(NOTE, json::render(note).as_bytes())?;
    let path = folder.path().to_string_lossy().into_owned();
    terminal.print(&format!(
        "shard {} of {} finished: {done} saved in {}\nrun `rollproof merge` to combine the shards when all have \
         finished\n",
        note.part,
        note.of,
        escaped(&path)
    ))?;
    Ok(Exit::Holds)
}

/// Finds the completed shards in and below `folders`, visiting subdirectories in name order.
pub(crate) fn find(folders: &[PathBuf]) -> Result<Vec<Found>, Failure> {
    let mut notes = Vec::new();
    folders.iter().for_each(|folder| find_below(folder, DEPTH, &mut notes));
    let found = |(folder, note): (PathBuf, Note)| match journal::question_in(&folder) {
        Some(question) => Ok(Found { folder, note, question }),
        None => Err(unusable(&folder.join(journal::NAME))),
    };
    notes.into_iter().map(found).collect()
}

/// The error for a damaged or incompatible shard file.
pub(crate) fn unusable(file: &Path) -> Failure {
    Failure::Input(format!(
        "error: shard file `{}` is damaged or from an incompatible version of rollproof\n  help: run that shard again",
        escaped(&file.to_string_lossy())
    ))
}

fn find_below(folder: &Path, depth: usize, notes: &mut Vec<(PathBuf, Note)>) {
    let note = std::fs::read_to_string(folder.join(NOTE)).ok().and_then(|text| serde_json::from_str(&text).ok());
    if let Some(note) = note {
        return notes.push((folder.to_owned(), note));
    }
    let Some(depth) = depth.checked_sub(1) else { return };
    let Ok(entries) = std::fs::read_dir(folder) else { return };
    let mut inside: Vec<PathBuf> = entries.flatten().map(|entry| entry.path()).filter(|path| path.is_dir()).collect();
    inside.sort();
    inside.iter().for_each(|path| find_below(path, depth, notes));
}
