//! Tells the user how to state the real values that a result has only assumed: in a facts file, or with options.

use std::path::{Path, PathBuf};

use super::additions::Additions;
use crate::base::Collect;
use crate::cli::args::simulation::ScenarioArgs;
use crate::cli::environment::is_in_action;
use crate::cli::input::source::{self, ScenarioSource};
use crate::cli::storage::files::read_text;
use crate::import::sources::packaging::unpackaged_place;
use crate::report::formats::reproduce;
use crate::scenario::guesses::ALL_ASSUMED;
use crate::scenario::guesses::FACTS_FILE;
use crate::scenario::guesses::row::Guess;
use crate::sim::result::answers::{Answer, Prompt};
use crate::sim::result::caveats::{Assumption, Caveats};
use crate::sim::result::outcome::Verdict;

/// The reason of an accepted id, as TOML, until the user writes the real one.
const REASON: &str = "\"TODO: why\"";

/// Where the user can state real values: the facts file of manifests, or the command line.
pub(crate) struct Target<'a> {
    /// The words that repeat the command.
    pub(crate) command: Vec<String>,
    /// `None` if the input is a scenario.
    facts: Option<FactsPlace>,
    input: &'a ScenarioArgs,
}

struct FactsPlace {
    path: PathBuf,
    /// Whether the command reads the file without a further option.
    is_found: bool,
}

impl<'a> Target<'a> {
    /// `source` is `None` if the input was not read, as in a merge of shards.
    pub(crate) fn new(name: &str, input: &'a ScenarioArgs, source: Option<&ScenarioSource>) -> Target<'a> {
        let manifests = source.and_then(ScenarioSource::as_manifests);
        let facts = manifests.map(|it| FactsPlace::new(input, it.files.facts_file()));
        let command = [vec!["rollproof".to_owned(), name.to_owned()], source::to_argv(input)].concat();
        Target { command, facts, input }
    }

    /// `None` if the input is a scenario.
    fn additions(&self, open: &[&Assumption], accepted: &[String]) -> Option<Additions> {
        let path = &self.facts.as_ref()?.path;
        let text = read_text(path).ok().filter(|_| path.is_file()).unwrap_or_default();
        let accept = |id: &String| Answer {
            table: vec!["accept".to_owned()],
            key: vec![id.clone()],
            value: REASON.to_owned(),
            hint: "",
        };
        let accepted = accepted.iter().map(accept).collect_vec();
        Some(Additions::new(&text, accepted.iter().chain(open.iter().flat_map(|it| &it.answers))))
    }

    /// The path of the facts file, and its text with the guesses of the open assumptions. `None` if none is open.
    #[cfg(feature = "playground")]
    pub(crate) fn answered(&self, caveats: &Caveats) -> Option<(&Path, String)> {
        let open = caveats.questions();
        let additions = self.additions(&open, &[]).filter(|_| !open.is_empty())?;
        Some((&self.facts.as_ref()?.path, additions.merged()))
    }

    /// Gives `caveats` their prompt, if the open assumptions decide the verdict or the `exit` code. Returns it as the
    /// one-line steps of a result's `next`.
    pub(crate) fn ask(&self, caveats: &mut Caveats, exit: Verdict) -> Option<Vec<String>> {
        let open = caveats.questions();
        if open.is_empty() || exit != Verdict::Undecided && !caveats.holds_on_guesses {
            return None;
        }
        let mut prompt = self.prompt(&open, &[]);
        prompt.remarks.extend((exit == Verdict::Undecided).then(|| self.acceptance()));
        if caveats.has_open_input() {
            prompt.lead.insert_str(0, "Resolve or accept each gap. ");
        }
        let command = (!prompt.command.is_empty()).then(|| reproduce(&prompt.command));
        let asked = [prompt.lead.clone()].into_iter().chain(prompt.lines.iter().cloned());
        let steps = asked.chain(command).chain(prompt.remarks.iter().cloned()).collect_vec();
        caveats.prompt = Some(prompt);
        Some(steps)
    }

    /// The prompt to accept `ids`, and to state the values that are open once they are, which `caveats` has.
    pub(crate) fn ask_to_accept(&self, ids: &[String], caveats: &Caveats) -> Prompt {
        self.prompt(&caveats.questions(), ids)
    }

    fn prompt(&self, open: &[&Assumption], accepted: &[String]) -> Prompt {
        let additions = self.additions(open, accepted);
        // A value that `--set` has added, or a runbook, has no place in a facts file.
        let unanswered = open.iter().filter(|it| additions.is_none() || it.answers.is_empty());
        let mut options = unanswered.flat_map(|it| set_options(it)).collect_vec();
        options.dedup();
        options.extend(accepted.iter().filter(|_| additions.is_none()).map(|id| ["--accept".to_owned(), id.clone()]));
        let request = match (accepted.is_empty(), open.is_empty()) {
            (true, _) => "State the real values",
            (false, true) => "To pass, accept what has no fix",
            (false, false) => "To pass, accept what has no fix, and state the real values",
        };
        let mut prompt = Prompt { lead: format!("{request}:"), ..Prompt::default() };
        if let Some((place, additions)) = self.facts.as_ref().zip(additions.filter(|it| !it.is_empty())) {
            let table = additions.only_table().map(|table| format!("[{table}] of ")).unwrap_or_default();
            prompt.lead = format!("{request} in {table}{}:", place.path.display());
            prompt.lines = additions.lines();
            options.extend((!place.is_found).then(|| ["--facts".to_owned(), place.path.display().to_string()]));
        }
        if is_in_action() {
            prompt.remarks.extend(action_inputs(&options));
        } else if !options.is_empty() {
            prompt.command = [self.command.clone(), options.concat()].concat();
        }
        if open.iter().any(|it| it.is_measurable()) {
            prompt.remarks.push("`rollproof measure` finds start_up and on_sigterm by running the server.".to_owned());
        }
        prompt
    }

    fn acceptance(&self) -> String {
        let accept = match is_in_action() {
            true if self.input.accept.is_empty() => format!("give the Action `accept: {ALL_ASSUMED}`"),
            true => format!("add `{ALL_ASSUMED}` to the Action's `accept`"),
            false => format!("add --accept {ALL_ASSUMED}"),
        };
        format!("To rely on the guesses instead, {accept}.")
    }
}

impl FactsPlace {
    /// `in_use` is the facts file that the import has read.
    fn new(input: &ScenarioArgs, in_use: Option<&Path>) -> FactsPlace {
        let first = input.scenario.as_deref().filter(|path| *path != Path::new("-"));
        let found = match first {
            _ if in_use.is_some() => in_use.map(Path::to_owned),
            Some(folder) if folder.is_dir() => Some(folder.join(FACTS_FILE)),
            Some(file) if file.is_file() => Some(file.with_file_name(FACTS_FILE)),
            Some(_) | None => None,
        };
        let is_found = found.is_some();
        let path = found.unwrap_or_else(|| FACTS_FILE.into());
        match unpackaged_place(&path).filter(|_| in_use.is_none()) {
            Some(path) => FactsPlace { path, is_found: false },
            None => FactsPlace { path, is_found },
        }
    }
}

/// Each option that states the guess on the command line, with its value.
fn set_options(assumption: &Assumption) -> Vec<[String; 2]> {
    match assumption.values.get("name").filter(|_| assumption.topic == Guess::Strategy) {
        Some(name) => vec![["--strategy".to_owned(), name.trim_matches('"').to_owned()]],
        None => assumption.sets.iter().map(|set| ["--set".to_owned(), set.clone()]).collect_vec(),
    }
}

/// The inputs of the GitHub Action that stand for `options`.
fn action_inputs(options: &[[String; 2]]) -> Option<String> {
    let input = |[option, value]: &[String; 2]| match option.as_str() {
        "--set" => format!("`--set={value}` in `args`"),
        _ => format!("`{}: {value}`", option.trim_start_matches('-')),
    };
    (!options.is_empty()).then(|| format!("Give the Action {}.", options.iter().map(input).collect_vec().join(", ")))
}
