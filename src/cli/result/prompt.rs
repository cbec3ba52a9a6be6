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
use crate::report::layout::command::shell_quoted_line;
use crate::scenario::guesses::ALL_ASSUMED;
use crate::scenario::guesses::FACTS_FILE;
use crate::sim::result::answers::{self, Answer, Listing, Prompt};
use crate::sim::result::caveats::{Assumption, Caveats};
use crate::sim::result::outcome::Verdict;

/// The reason of an accepted id, as TOML, until the user writes the real one.
const REASON: &str = "\"TODO: why\"";

/// How much of the questions a list of lines has.
#[derive(Clone, Copy)]
struct Extent {
    /// The most subjects of each question.
    subjects: usize,
    /// The most ids to accept.
    ids: usize,
    is_terse: bool,
}

const WHOLE: Extent = Extent { subjects: usize::MAX, ids: usize::MAX, is_terse: false };
/// Estimates of what leaves room for the rest of a report.
const EXCERPTS: [Extent; 2] = [Extent { subjects: 1, ..WHOLE }, Extent { subjects: 1, ids: 2, is_terse: true }];
/// The path for which `--strategy` stands.
const STRATEGY_PATH: &str = "strategy.name";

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

    /// The path of the facts file. `None` if the input is a scenario.
    #[cfg(feature = "playground")]
    pub(crate) fn facts_path(&self) -> Option<&Path> {
        Some(&self.facts.as_ref()?.path)
    }

    /// Gives `caveats` their prompt, if the open assumptions decide the verdict or the `exit` code. Returns it as the
    /// one-line steps of a result's `next`.
    pub(crate) fn ask(&self, caveats: &mut Caveats, exit: Verdict) -> Option<Vec<String>> {
        let open = caveats.open_assumptions().collect_vec();
        if open.is_empty() || exit != Verdict::Undecided && !caveats.holds_on_guesses && !caveats.fails_on_guesses {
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
        self.prompt(&caveats.open_assumptions().collect_vec(), ids)
    }

    fn prompt(&self, open: &[&Assumption], accepted: &[String]) -> Prompt {
        let request = match (accepted.is_empty(), open.is_empty()) {
            (true, _) => "State the real values",
            (false, true) => "To pass, accept what has no fix",
            (false, false) => "To pass, accept what has no fix, and state the real values",
        };
        let Some(place) = &self.facts else { return self.prompt_for_options(request, open, accepted) };
        let text = read_text(&place.path).ok().filter(|_| place.path.is_file()).unwrap_or_default();
        let acceptances = accepted.iter().map(|id| acceptance(id)).collect_vec();
        let additions = |extent: Extent| {
            let answers = by_topic(open, |it| &it.answers, extent.subjects);
            Additions::new(&text, acceptances.iter().take(extent.ids).chain(answers))
        };
        let all = additions(WHOLE);
        if all.is_empty() {
            return self.prompt_for_options(request, open, accepted);
        }
        // A value that `--set` has added, or a runbook, has no place in a facts file.
        let others = open.iter().copied().filter(|it| it.answers.is_empty()).collect_vec();
        let lines = |extent: Extent| {
            [additions(extent).lines(Listing::new(extent.is_terse)), option_lines(&others, extent)].concat()
        };
        let table = all.only_table().map(|table| format!("[{table}] of ")).unwrap_or_default();
        let lead = format!("{request} in {table}{}:", place.path.display());
        let mut prompt = Prompt { lead, lines: lines(WHOLE), excerpts: EXCERPTS.map(lines), ..Prompt::default() };
        let facts = (!place.is_found).then(|| ["--facts".to_owned(), place.path.display().to_string()]);
        self.add_command(&mut prompt, facts.as_slice());
        prompt
    }

    fn prompt_for_options(&self, request: &str, open: &[&Assumption], accepted: &[String]) -> Prompt {
        let place = match is_in_action() {
            _ if open.is_empty() => "",
            true => " in the Action's `args`",
            false => " with these options",
        };
        let lines = |extent| option_lines(open, extent);
        let lead = format!("{request}{place}:");
        let mut prompt = Prompt { lead, lines: lines(WHOLE), excerpts: EXCERPTS.map(lines), ..Prompt::default() };
        self.add_command(&mut prompt, &accepted.iter().map(|id| ["--accept".to_owned(), id.clone()]).collect_vec());
        prompt
    }

    /// Says how to run the command again with `options`, if there are any.
    fn add_command(&self, prompt: &mut Prompt, options: &[[String; 2]]) {
        if options.is_empty() {
            return;
        }
        if is_in_action() {
            let inputs = options.iter().map(|[name, value]| format!("`{}: {value}`", name.trim_start_matches('-')));
            prompt.remarks.push(format!("Give the Action {}.", inputs.collect_vec().join(", ")));
        } else {
            prompt.command = [self.command.clone(), options.concat()].concat();
        }
    }

    fn acceptance(&self) -> String {
        let accept = match is_in_action() {
            true if self.input.accept.is_empty() => format!("give the Action `accept: {ALL_ASSUMED}`"),
            true => format!("add `{ALL_ASSUMED}` to the Action's `accept`"),
            false => format!("add --accept {ALL_ASSUMED}"),
        };
        format!("Uncomment what is true. If unsure, see `rollproof show KEY`, or {accept}.")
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

fn acceptance(id: &str) -> Answer {
    Answer { table: vec!["accept".to_owned()], key: vec![id.to_owned()], choices: vec![REASON.to_owned()], help: "" }
}

/// The answers of each topic, for at most `most` tables or paths.
fn by_topic<'a>(open: &[&'a Assumption], of: fn(&Assumption) -> &Vec<Answer>, most: usize) -> Vec<&'a Answer> {
    let mut answers = Vec::new();
    for entries in open.chunk_by(|one, next| one.topic == next.topic) {
        let own = answers::distinct(entries.iter().flat_map(|entry| of(entry)));
        let keys_per_subject = entries[0].values.len().max(1);
        answers.extend(own.into_iter().take(most.saturating_mul(keys_per_subject)));
    }
    answers
}

/// The options that answer `open`, as comments.
fn option_lines(open: &[&Assumption], extent: Extent) -> Vec<String> {
    let mut listing = Listing::new(extent.is_terse);
    for answer in by_topic(open, |it| &it.sets, extent.subjects) {
        listing.explain(answer.help);
        let values = answer.choices.iter().map(|value| value.trim_matches('"'));
        let options = values.map(|value| match answer.key[0].as_str() {
            STRATEGY_PATH => ["--strategy".to_owned(), value.to_owned()],
            path => ["--set".to_owned(), format!("{path}={value}")],
        });
        listing.add_alternatives(options.map(|words| format!("# {}", shell_quoted_line(&words))));
    }
    listing.lines
}
