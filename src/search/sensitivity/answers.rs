//! Writes each question as answers: keys of a facts file, and paths for `--set`, each with the values to choose from.

use super::variants::{self, Editor, Selection, Settings};
use crate::base::{Collect, VecMap, VecSet};
use crate::config::printed::printed_key;
use crate::scenario::guesses::row::{Assumed, Choices, Fact, Guess, Offer, Question, Row};
use crate::scenario::guesses::subject::{Subject, workload_of};
use crate::scenario::loading::load::Scenario;
use crate::sim::result::answers::{self, ALL, Answer};
use crate::sim::result::caveats::Assumption;
use crate::world::ids::AppId;
use crate::world::spec::traffic::ClientGroupSpec;

const WORKLOAD: &str = "workload";

/// Gives each of the `assumptions` the answers for its entry. `scenario` has a larger value for the `enlarged` guesses.
pub(super) fn add(scenario: &Scenario, entries: &[Assumed], enlarged: &[Guess], assumptions: &mut [Assumption]) {
    let names = Names::new(scenario);
    // A hand-written scenario takes no facts file.
    let is_imported =
        scenario.spec.apps.ids().any(|app| scenario.is_imported(app)) || !scenario.origin.assumed.is_empty();
    for (assumed, assumption) in entries.iter().zip(assumptions) {
        let row = assumed.topic.row();
        let is_open = !assumption.culprits.is_empty();
        let asked = assumed.applies_to.iter().filter(|name| !is_open || assumption.culprits.contains_key(*name));
        let count = if is_open && !row.is_habit { usize::MAX } else { 1 };
        let subjects = asked.take(count).filter(|_| row.fact != Fact::None).cloned().collect_set();
        let tested = match is_open && matches!(row.choices, Choices::Tested | Choices::GuessLast) {
            true => tested_values(scenario, assumed.topic, &subjects, enlarged),
            false => Vec::new(),
        };
        for name in &subjects {
            let question = Question { scenario, assumed, name, app: names.app_of(row, name) };
            for (key, choices) in offers(&question, &tested, enlarged.contains(&assumed.topic)) {
                assumption.sets.push(answer(row, Vec::new(), &[&set_path(row, name, key)], choices.clone()));
                assumption.answers.extend(names.answer(&question, key, choices).filter(|_| is_imported));
            }
        }
        assumption.fact = answers::to_toml(&assumption.answers);
    }
}

/// The other values of `guess` that a search tests, each by subject.
fn tested_values(
    scenario: &Scenario,
    guess: Guess,
    subjects: &VecSet<String>,
    enlarged: &[Guess],
) -> Vec<VecMap<String, Settings>> {
    let selection = Selection::from([(guess, subjects.clone())]);
    let editors: &[Editor] = match enlarged.contains(&guess) {
        true => &[|_, _| true],
        false => &[variants::make_worse, variants::make_better],
    };
    let values = |edit: &Editor| {
        let (root, changed) = variants::edit_table(scenario, &selection, *edit);
        variants::values(root, guess, &changed)
    };
    editors.iter().map(values).collect_vec()
}

fn offers(question: &Question<'_>, tested: &[VecMap<String, Settings>], is_enlarged: bool) -> Vec<Offer> {
    let row = question.assumed.topic.row();
    let with_tested = |(key, guess): &(&'static str, String), is_last: bool| {
        let settings = tested.iter().filter_map(|values| values.get(question.name)).flatten();
        let mut values =
            settings.filter(|(own, value)| own == key && value != guess).map(|it| it.1.clone()).collect_vec();
        values.dedup();
        values.insert(if is_last { values.len() } else { 0 }, guess.clone());
        (*key, values)
    };
    let guesses = question.assumed.values.iter();
    match row.choices {
        Choices::Tested => guesses.map(|guess| with_tested(guess, is_enlarged)).collect_vec(),
        Choices::GuessLast => guesses.map(|guess| with_tested(guess, true)).collect_vec(),
        Choices::Of(values) => vec![(row.keys[0], values.iter().map(|value| (*value).to_owned()).collect_vec())],
        Choices::Computed(offer) => offer(question),
    }
}

/// The path of the subject's key for `--set`. That of a habit covers every table of its kind.
fn set_path(row: &Row, name: &str, key: &str) -> String {
    let name = match row.subject {
        Subject::Clients if row.is_habit => format!("{ALL}/{ALL}"),
        _ if row.is_habit => ALL.to_owned(),
        Subject::Clients | Subject::Container => name.to_owned(),
        Subject::Strategy
        | Subject::ControlPlane
        | Subject::Actor
        | Subject::Pool
        | Subject::Workload
        | Subject::Nested(_) => printed_key(name),
    };
    format!("{}.{key}", row.subject.path(&name))
}

/// Finds the subjects of a scenario, and their names in a facts file.
struct Names<'s> {
    scenario: &'s Scenario,
    apps: VecMap<&'s str, AppId>,
    groups: VecMap<AppId, Vec<&'s ClientGroupSpec>>,
    /// Each `NAMESPACE/NAME` that several workloads have.
    ambiguous: VecSet<String>,
}

impl<'s> Names<'s> {
    fn new(scenario: &'s Scenario) -> Names<'s> {
        let spec = &scenario.spec;
        let mut groups: VecMap<AppId, Vec<&ClientGroupSpec>> = VecMap::new();
        for group in spec.groups.iter() {
            groups.entry(group.app).or_default().push(group);
        }
        let objects = spec.apps.ids().map(|app| scenario.workload_object_name(app)).collect_set();
        let mut seen = VecSet::new();
        let ambiguous = objects.iter().map(|object| object.qualified()).filter(|name| !seen.insert(name.clone()));
        let ambiguous = ambiguous.collect_set();
        let apps = spec.apps.entries().map(|(id, app)| (app.name.as_str(), id)).collect_map();
        Names { scenario, apps, groups, ambiguous }
    }

    fn app_of(&self, row: &Row, subject: &str) -> Option<AppId> {
        self.apps.get(workload_of(subject)).copied().filter(|_| row.subject.is_of_workload())
    }

    /// `None` for a workload that does not come from manifests.
    fn table_of(&self, app: AppId) -> Option<Vec<String>> {
        let object = self.scenario.workload_object_name(app);
        object.namespace.as_ref()?;
        let name = object.qualified();
        Some(vec![WORKLOAD.to_owned(), if self.ambiguous.contains(&name) { object.to_string() } else { name }])
    }

    /// The fact that stands for a scenario key of the subject.
    fn answer(&self, question: &Question<'_>, key: &str, choices: Vec<String>) -> Option<Answer> {
        let row = question.assumed.topic.row();
        let part = question.name.split_once('/').map_or("", |(_, part)| part);
        let table = match row.subject {
            Subject::Strategy | Subject::ControlPlane | Subject::Actor => vec!["cluster".to_owned()],
            Subject::Pool => vec!["pool".to_owned(), question.name.to_owned()],
            Subject::Workload | Subject::Nested(_) | Subject::Clients | Subject::Container => {
                let own = self.table_of(question.app?)?;
                if row.is_habit { vec![WORKLOAD.to_owned(), ALL.to_owned()] } else { own }
            }
        };
        let within = match row.subject {
            Subject::Strategy if row.guess == Guess::Strategy => {
                return Some(answer(row, table, &["strategy"], choices));
            }
            Subject::Clients if row.guess == Guess::RequestRate => {
                return self.rate(row, table, question.app?, part, choices);
            }
            Subject::Strategy => vec!["strategy"],
            Subject::ControlPlane => vec!["control_plane"],
            Subject::Actor => vec!["autoscaler"],
            Subject::Nested(table) => vec![table],
            Subject::Container => vec!["container", part],
            Subject::Pool | Subject::Workload | Subject::Clients => Vec::new(),
        };
        Some(match row.fact {
            Fact::Key(key) => answer(row, table, &[key], choices),
            Fact::Flag(key, guess) => answer(row, table, &[key], vec![guess.to_string(), (!guess).to_string()]),
            Fact::None | Fact::Same => {
                answer(row, table, &within.into_iter().chain(key.split('.')).collect_vec(), choices)
            }
        })
    }

    /// A facts file has one rate for each caller, and one for all other clients together.
    fn rate(&self, row: &Row, table: Vec<String>, app: AppId, name: &str, rates: Vec<String>) -> Option<Answer> {
        let groups = self.groups.get(&app)?;
        if let Some(caller) = groups.iter().find(|group| group.name == name)?.caller() {
            return Some(answer(row, table, &["callers", self.table_of(caller)?.last()?, "rps"], rates));
        }
        let others = groups.iter().filter(|group| group.caller().is_none()).count() as f64;
        let totals = rates.iter().filter_map(|rate| Some((rate.parse::<f64>().ok()? * others).to_string()));
        Some(answer(row, table, &["rps"], totals.collect_vec()))
    }
}

fn answer(row: &Row, table: Vec<String>, key: &[&str], choices: Vec<String>) -> Answer {
    Answer { table, key: key.iter().map(|part| (*part).to_owned()).collect_vec(), choices, help: row.help }
}
