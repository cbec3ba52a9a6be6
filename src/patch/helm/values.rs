//! The values of a chart that may make a fix.

use std::cmp::Reverse;

use super::draft::Candidate;
use super::keys::{Key, Keys, words};
use super::rendering::Rendering;
use super::{Fix, Goal};
use crate::base::{Collect, DynSort};
use crate::patch::yaml::Yaml;

/// The most values that are tried for one fix. An estimate: the right key nearly always ranks among the first three.
const MAX_CANDIDATES: usize = 6;
/// The keys with which charts switch an optional object or block on.
const SWITCHES: [&str; 2] = ["enabled", "create"];

/// The fields that a fix sets, with their values. helm replaces a list instead of merging it, so a list is given
/// whole. Empty if that would copy something that may be a secret.
fn settings(fix: &Fix, original: &Rendering) -> Vec<(Key, Yaml)> {
    let pdb = "PodDisruptionBudget";
    match &fix.goal {
        Goal::Pdb { manifest, .. } => {
            let manifest = manifest.to_node(1);
            let limits = manifest.root().entries_at("spec").filter(|(name, _)| *name != "selector");
            let mut all = limits.map(|(name, at)| (name, Yaml::from_parsed(at))).collect_vec();
            let unset =
                ["minAvailable", "maxUnavailable"].into_iter().find(|it| all.iter().all(|(name, _)| name != it));
            all.extend(unset.map(|name| (name, Yaml::Null)));
            all.into_iter().map(|(name, value)| (vec![pdb.to_owned(), name.to_owned()], value)).collect_vec()
        }
        Goal::Edits(edits) => {
            let Some(fixed) = original.fixed_object(fix, std::slice::from_ref(fix)) else { return Vec::new() };
            let mut all = Vec::new();
            for edit in edits {
                let field = edit.path.whole_field();
                let value = field.find_value_in(fixed.root()).map_or(Yaml::Null, Yaml::from_parsed);
                if field != edit.path && !field.is_harmless_list() {
                    return Vec::new();
                }
                all.push((
                    (fix.kind == pdb).then(|| pdb.to_owned()).into_iter().chain(field.setting()).collect_vec(),
                    value,
                ));
            }
            all
        }
    }
}

/// The values to try, best first. A key may stand for any level of the field, as `lifecycle` or `preStop` do.
pub(super) fn candidates(fix: &Fix, original: &Rendering, keys: &Keys) -> Vec<Candidate> {
    let (settings, mut ranked) = (settings(fix, original), Vec::new());
    let Some((path, _)) = settings.first() else { return Vec::new() };
    for (level, field) in path.iter().enumerate() {
        let below =
            settings.iter().filter_map(|(it, value)| Some((it.strip_prefix(&path[..=level])?.to_vec(), value.clone())));
        for (rank, key) in keys.candidates(field, &fix.name) {
            // An inner name of one word, such as `seconds`, says nothing without that of its parent.
            let spelled = words(&key.join("."));
            let is_named = |field: &String| words(field).iter().all(|word| spelled.contains(word));
            if level == 0 || words(field).len() > 1 || path[..level].iter().any(is_named) {
                let rank = Reverse(rank - 3 * level.cast_signed());
                ranked.push((rank, spellings(key, below.clone().collect_vec(), keys, fix)));
            }
        }
    }
    ranked.dyn_sort_by_key(|(rank, _)| *rank);
    ranked.into_iter().flat_map(|(_, candidates)| candidates).take(MAX_CANDIDATES).collect_vec()
}

/// The ways to give `assignments` to a key: with its switch on, with a default removed or emptied, and as YAML text.
fn spellings(key: Key, mut assignments: Vec<(Key, Yaml)>, keys: &Keys, fix: &Fix) -> Vec<Candidate> {
    let is_known = |below: &[String]| keys.known.contains_key(&[&key[..], below].concat());
    assignments.retain(|(below, value)| *value != Yaml::Null || is_known(below));
    if assignments.iter().all(|(below, _)| !below.is_empty()) {
        let switches = SWITCHES.map(|name| vec![name.to_owned()]).into_iter().filter(|below| is_known(below));
        assignments.splice(..0, switches.map(|below| (below, Yaml::Bool(true))));
    }
    let (mut all, mut whole) = (vec![assignments.clone()], Yaml::Map(Vec::new()));
    assignments.iter().for_each(|(below, value)| whole.set(below, value.clone()));
    if assignments.iter().any(|(_, value)| *value == Yaml::Null) {
        let emptied = |(below, value)| (below, if value == Yaml::Null { "".into() } else { value });
        all.push(assignments.into_iter().map(emptied).collect_vec());
    }
    let takes_string = keys.known.get(&key) == Some(&true);
    if takes_string && matches!(whole, Yaml::Map(_) | Yaml::List(_)) {
        all.insert(0, vec![(Vec::new(), whole.render().into())]);
    }
    // The chart's own limit may serve as well, and it would ignore a key that it does not know.
    let is_switch = |(below, _): &(Key, Yaml)| matches!(&below[..], [name] if SWITCHES.contains(&name.as_str()));
    let switches = all[0].iter().filter(|it| is_switch(it)).cloned().collect_vec();
    if matches!(fix.goal, Goal::Pdb { .. }) && !switches.is_empty() {
        let knows_all = all[0].iter().all(|(below, _)| is_known(below));
        all.insert(if knows_all { all.len() } else { 0 }, switches);
    }
    all.into_iter().map(|assignments| Candidate { key: key.clone(), assignments, ..Candidate::default() }).collect_vec()
}
