//! `rollproof merge`: combines the shards of a proof or comparison into the result that one process would produce.
//!
//! The original command resumes from the shards' journals and runs whatever they lack. A missing shard is an error.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use rollproof::report::formats::reproduce;
use rollproof::report::safe::escaped;
use rollproof::scenario::Scenario;
use rollproof::scenario::grid::Grid;
use rollproof::sim::MODEL_VERSION;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};

use super::args::{self, Args, Command, Merge};
use super::compare::compare_with;
use super::exit::{Exit, Failure};
use super::journal::found_in;
use super::part::{self, Found, NOTE};
use super::prove::prove_with;
use super::terminal::Terminal;

/// The combined results of all shards of one request.
pub(crate) struct Joined<T> {
    /// The first shard's directory, for error messages.
    folder: PathBuf,
    question: String,
    plans: Vec<Scenario>,
    grid: Option<Grid>,
    found: BTreeMap<String, T>,
}

impl<T: DeserializeOwned> Joined<T> {
    fn of(parts: &[Found]) -> Result<Joined<T>, Failure> {
        let first = &parts[0];
        let plans = first.note.plans.iter().map(|plan| plan.read().ok()).collect::<Option<Vec<Scenario>>>();
        Ok(Joined {
            folder: first.folder.clone(),
            question: first.question.clone(),
            plans: plans.ok_or_else(|| part::unusable(&first.folder.join(NOTE)))?,
            grid: first.note.grid.clone(),
            found: parts.iter().flat_map(|part| found_in(&part.folder)).collect(),
        })
    }
}

impl<T> Joined<T> {
    /// The request that the shards were run for, as one line of JSON.
    pub(crate) fn question(&self) -> &str {
        &self.question
    }

    /// How a comparison's variants were derived, if the shards say so.
    pub(crate) const fn grid(&self) -> Option<&Grid> {
        self.grid.as_ref()
    }

    /// The base scenario and, for a comparison, its variants.
    pub(crate) fn plans(&self) -> Result<(Scenario, &[Scenario]), Failure> {
        let (first, others) = self.plans.split_first().ok_or_else(|| part::unusable(&self.folder.join(NOTE)))?;
        Ok((first.clone(), others))
    }

    /// The shards' results for this request. The results of an older model are dropped, so that the work is done again.
    pub(crate) fn found(self, question: &str, terminal: &Terminal) -> Result<BTreeMap<String, T>, Failure> {
        if self.question == question {
            return Ok(self.found);
        }
        if let Some(model) = older_model(&self.question, question) {
            terminal.note(&format!(
                "note: the shards were run with model version {model}, which version {MODEL_VERSION} corrects; all of \
                 their runs are repeated here"
            ));
            return Ok(BTreeMap::new());
        }
        Err(Failure::Input(format!(
            "error: shard `{}` was created by a different version of rollproof: {}\n  help: merge the shards with \
             that version, or run them again with this version",
            escaped(&self.folder.to_string_lossy()),
            differing(&self.question, question)
        )))
    }
}

/// The model version of a stored request, if it is older than this program's and nothing else differs.
fn older_model(stored: &str, current: &str) -> Option<u32> {
    let split = |request: &str| {
        let mut fields = serde_json::from_str::<Map<String, Value>>(request).ok()?;
        Some((fields.remove("model")?.as_str()?.parse::<u32>().ok()?, fields))
    };
    let ((model, request), (own_model, own_request)) = (split(stored)?, split(current)?);
    (model < own_model && request == own_request).then_some(model)
}

/// Checks that the shards are complete and belong together, then resumes their command from their results.
pub(crate) fn merge(args: &Args, asked: &Merge, terminal: &mut Terminal) -> Result<Exit, Failure> {
    let parts = part::find(&asked.parts)?;
    let Some(first) = parts.first() else {
        let help = "pass the --out directories of `rollproof prove --shard K/N` or `rollproof compare --shard K/N`";
        return Err(Failure::Input(format!(
            "error: no completed shard found in the given directories\n  help: {help}"
        )));
    };
    if let Some(other) = parts.iter().find(|part| part.question != first.question || part.note.of != first.note.of) {
        return Err(Failure::Input(mixed(first, other)));
    }
    if let Some(missing) = missing(&parts) {
        return Err(Failure::Input(missing));
    }
    let mut words = first.note.words.clone();
    words.extend(["--out".to_owned(), asked.out.to_string_lossy().into_owned()]);
    words.extend(asked.jobs.map(|jobs| format!("--jobs={jobs}")));
    match args::parse_stored(words).map(|stored| stored.command) {
        Ok(Command::Prove(prove)) => prove_with(args, &prove, Some(Joined::of(&parts)?), terminal),
        Ok(Command::Compare(compare)) => compare_with(args, &compare, Some(Joined::of(&parts)?), terminal),
        Ok(_) | Err(_) => Err(part::unusable(&first.folder.join(NOTE))),
    }
}

/// If any shards are missing, an error message that lists them and gives the command to run the first.
fn missing(parts: &[Found]) -> Option<String> {
    let first = parts.first()?;
    let there: BTreeSet<u32> = parts.iter().map(|part| part.note.part).collect();
    let missing: Vec<String> =
        (1..=first.note.of).filter(|part| !there.contains(part)).map(|part| part.to_string()).collect();
    let shard = format!("{}/{}", missing.first()?, first.note.of);
    let out = first.folder.ancestors().nth(2).filter(|out| *out != Path::new("")).unwrap_or(Path::new("."));
    let more = ["--shard", &shard, "--out", &out.to_string_lossy()].map(str::to_owned);
    Some(format!(
        "error: missing shards (of {} in total): {}\n  help: run each missing shard, starting with `{}`",
        first.note.of,
        missing.join(", "),
        escaped(&reproduce(&[first.note.words.as_slice(), &more].concat()))
    ))
}

/// The error message for two shards that do not belong together.
fn mixed(first: &Found, other: &Found) -> String {
    let why = match first.question == other.question {
        true => format!("the total shard counts differ ({} and {})", first.note.of, other.note.of),
        false => differing(&first.question, &other.question),
    };
    format!(
        "error: cannot merge shards `{}` and `{}`: {why}\n  help: all shards must use the same scenario, options, \
         shard count and rollproof version",
        escaped(&first.folder.to_string_lossy()),
        escaped(&other.folder.to_string_lossy()),
    )
}

/// Describes how two stored JSON requests differ.
fn differing(one: &str, other: &str) -> String {
    let [one, other] = [one, other].map(|text| serde_json::from_str::<Map<String, Value>>(text).unwrap_or_default());
    if one.contains_key("plans") != other.contains_key("plans") {
        return "one shard is from `prove` and the other from `compare`".to_owned();
    }
    let keys: BTreeSet<&String> = one.keys().chain(other.keys()).collect();
    let differ = keys.into_iter().filter(|key| one.get(*key) != other.get(*key));
    format!(
        "the shards were run with different inputs: {}",
        differ.map(|key| escaped(key).into_owned()).collect::<Vec<_>>().join(", ")
    )
}
