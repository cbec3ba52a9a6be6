//! Scenarios in which a guess, such as the start-up time, has another value.

use crate::base::{Collect, VecMap, VecSet};
use crate::config::Table;
use crate::config::printed::{printed_key, printed_value};
use crate::scenario::defaults::assumed;
use crate::scenario::guesses::edit::Edit;
use crate::scenario::guesses::row::{Guess, Worse};
use crate::scenario::guesses::subject::workload_of;
use crate::scenario::loading::load::{self, Scenario};
use crate::scenario::loading::problems::ScenarioError;

/// Changes the table of one subject of a guess, and returns whether it has.
pub(super) type Editor = fn(Guess, &mut Edit<'_>) -> bool;
/// Scenario keys, each with its value as TOML.
pub(super) type Settings = Vec<(&'static str, String)>;

pub(super) struct Variant {
    pub(super) scenario: Result<Scenario, ScenarioError>,
    /// The workloads, client groups or node pools whose values were replaced.
    pub(super) changed: VecSet<String>,
}

/// The subjects whose value of each guess is to be replaced.
pub(super) type Selection = VecMap<Guess, VecSet<String>>;

/// All subjects of `guesses`.
pub(super) fn select(scenario: &Scenario, guesses: &[Guess]) -> Selection {
    let subjects = |guess: Guess| {
        let unstated = (guess.row().unstated)(scenario).into_iter().flat_map(|entry| entry.applies_to);
        scenario.subjects_of(guess).map(str::to_owned).chain(unstated).collect_set()
    };
    guesses.iter().map(|guess| (*guess, subjects(*guess))).collect_map()
}

/// Gives `subjects` the worse value of `guess`, and of the guess that depends on it. `None` if none has such a value.
pub(super) fn worsen(scenario: &Scenario, guess: Guess, subjects: &VecSet<String>) -> Option<Variant> {
    let row = guess.row();
    let as_variant = |varied| Variant { scenario: Ok(varied), changed: subjects.clone() };
    if let Worse::Setting(value) = row.worse {
        let mut varied = scenario.clone();
        varied.plan.strategy.values.set_default(row.keys[0], value);
        return Some(as_variant(varied));
    } else if let Worse::Slower = row.worse {
        return guess.slower_end(scenario).map(|estimate| as_variant(estimate.scenario));
    }
    let mut selection = select(scenario, row.dependent.as_slice());
    let workloads = subjects.iter().map(|subject| workload_of(subject)).collect_set();
    selection.values_mut().for_each(|names| names.retain(|name| workloads.contains(name.as_str())));
    selection.insert(guess, subjects.clone());
    let mut variant = vary(scenario, &selection, make_worse)?;
    variant.changed.retain(|name| subjects.contains(name));
    Some(variant)
}

pub(super) fn make_worse(guess: Guess, edit: &mut Edit<'_>) -> bool {
    match guess.row().worse {
        Worse::Text(text) => edit.set_text(guess.row().keys[0], text),
        Worse::Edited(worsen) => worsen(edit),
        Worse::Already | Worse::Untested | Worse::Unknown | Worse::Setting(_) | Worse::Slower => false,
    }
}

pub(super) fn make_better(guess: Guess, edit: &mut Edit<'_>) -> bool {
    guess.row().better.is_some_and(|better| (better.edit)(edit))
}

/// `None` if the scenario has no more capacity for any of `guesses`.
pub(super) fn enlarge(scenario: &Scenario, guesses: &[Guess]) -> Option<Variant> {
    vary(scenario, &select(scenario, guesses), |guess, edit| guess.row().larger.is_some_and(|it| (it.edit)(edit)))
}

/// The values that each of the `subjects` has in `root` for the keys of `guess`, as TOML.
pub(super) fn values(mut root: Table, guess: Guess, subjects: &VecSet<String>) -> VecMap<String, Settings> {
    let row = guess.row();
    let mut values = VecMap::new();
    for (name, table) in row.subject.tables(&mut root).into_iter().filter(|(name, _)| subjects.contains(name)) {
        values
            .insert(name, row.keys.iter().filter_map(|key| Some((*key, printed_value(table.get(key)?)))).collect_vec());
    }
    values
}

/// The `--set` arguments that state the values which the `changed` subjects have in `scenario`.
pub(super) fn overrides(scenario: &Scenario, guesses: &[Guess], changed: &VecSet<String>) -> Vec<String> {
    let mut sets = Vec::new();
    for &guess in guesses {
        for (name, values) in values(scenario.origin.table.clone(), guess, changed) {
            let path = guess.row().subject.path(&printed_key(&name));
            sets.extend(values.iter().map(|(key, value)| format!("{path}.{key}={}", value.trim_matches('"'))));
        }
    }
    sets
}

/// The scenario's table after `edit` of each selected subject, and the subjects that it has changed.
pub(super) fn edit_table(scenario: &Scenario, selection: &Selection, edit: Editor) -> (Table, VecSet<String>) {
    let apps = scenario.spec.apps.entries().map(|(id, app)| (app.name.as_str(), id)).collect_map();
    let mut root = scenario.origin.table.clone();
    let mut changed = VecSet::new();
    for (&guess, names) in selection {
        for (name, table) in guess.row().subject.tables(&mut root) {
            let app = apps.get(name.as_str()).copied();
            if names.contains(&name) && edit(guess, &mut Edit { scenario, table, name: &name, app }) {
                changed.insert(name);
            }
        }
    }
    (root, changed)
}

/// `None` if `edit` changes nothing. The copy keeps the original's hash, objective and list of guesses.
pub(super) fn vary(scenario: &Scenario, selection: &Selection, edit: Editor) -> Option<Variant> {
    selection.values().find(|names| !names.is_empty())?;
    let (mut root, changed) = edit_table(scenario, selection, edit);
    changed.first()?;
    assumed::keep_rates_assumed(&mut root);
    if selection.contains_key(&Guess::Strategy) {
        assumed::keep_generic_balancers(&mut root);
    }
    let varied = load::from_table(&scenario.name, root, &scenario.own).map(|mut varied| {
        varied.hash.clone_from(&scenario.hash);
        varied.criteria.objective.clone_from(&scenario.criteria.objective);
        varied.origin.source = scenario.origin.source;
        varied.criteria.max_duration = scenario.criteria.max_duration;
        varied.criteria.allowances.clone_from(&scenario.criteria.allowances);
        varied.origin.assumed.clone_from(&scenario.origin.assumed);
        varied
    });
    Some(Variant { scenario: varied, changed })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_higher_guess_of_the_request_rate_is_still_hidden_from_autoscalers() {
        let text = "schema = 1\ncluster.version = { from = '1.33.4', to = '1.34.2' }\nstrategy.name = 'kubeadm'\n\
            node_pool = [{ name = 'workers', count = 2 }]\nassumed.request-rate = [{ rps = 10, of = ['web/users'] }]\n\
            app.web = { service = 'LoadBalancer', traffic.users = { from = 'outside', rps = 10 } }";
        let scenario = load::parse("web.toml", text, &[], None).unwrap();
        let varied =
            worsen(&scenario, Guess::RequestRate, &VecSet::from(["web/users".to_owned()])).unwrap().scenario.unwrap();
        assert_ne!(varied.spec.groups, scenario.spec.groups);
        assert_eq!(varied.spec.groups.iter().filter(|group| group.is_rate_assumed).count(), 1);
    }
}
