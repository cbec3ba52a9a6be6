//! Gives each variant the changes that `advise` finds for it, so that it competes at its best.

use super::Variant;
use crate::advise::result::Advice;
use crate::advise::{self, AdviseOptions};
use crate::base::words::abbreviated_list;
use crate::base::{Collect, VecMap, VecSet};
use crate::config::printed::{printed_key, printed_value};
use crate::config::{Table, Value};
use crate::scenario::loading::load::Scenario;
use crate::search::remedies::change::SettingChange;
use crate::search::remedies::summarize_changes;
use crate::search::runs::batch::{ExecOptions, NoJournal, SearchFailure};
use crate::search::runs::progress::SearchStage;

const POOLS: &str = "node_pool";
/// No fix changes the strategy itself.
const STRATEGY_NAME: &str = "strategy.name";
/// The most workloads or tables whose changes a summary names.
const MAX_SUMMARIZED: usize = 3;

/// The value of each key as TOML, by its path.
type Settings = VecMap<String, String>;

/// The variants with their advised changes. None of `varied_keys` is changed in any.
pub(super) fn tune(
    variants: &[Variant],
    varied_keys: &[String],
    options: &AdviseOptions,
    exec: &ExecOptions<'_>,
) -> Result<Vec<Variant>, SearchFailure> {
    let keep = [&options.keep, varied_keys].concat();
    let ExecOptions { jobs, progress, stop, is_out_of_time, .. } = *exec;
    let mut tuned = Vec::new();
    for variant in variants {
        let progress = |stage: &SearchStage, done, total| {
            progress(&SearchStage::OfVariant(variant.name.clone(), Box::new(stage.clone())), done, total);
        };
        let mut exec = ExecOptions { jobs, progress: &progress, stop, is_out_of_time, journal: &mut NoJournal };
        // Only a window or a quota can make a range the source of a fix.
        let options = AdviseOptions { keep: keep.clone(), ranges: variant.plan.limits_pace(), ..options.clone() };
        let advice = advise::advise(&variant.plan, &options, &mut exec).map_err(|failure| variant.blame(failure))?;
        tuned.push(apply(variant, advice));
    }
    Ok(tuned)
}

fn apply(variant: &Variant, advice: Advice) -> Variant {
    let assignments = advice.setting_changes.iter().map(SettingChange::to_cli_override).collect_vec();
    match variant.plan.with_settings(&assignments) {
        Ok(plan) if !assignments.is_empty() => {
            Variant { plan, takes: summary(&advice), changes: advice.changes, name: variant.name.clone() }
        }
        Ok(_) | Err(_) => variant.clone(),
    }
}

/// The changes in words, grouped by what they change.
fn summary(advice: &Advice) -> String {
    let mut groups: Vec<(&str, Vec<&SettingChange>)> = Vec::new();
    for (advised, change) in advice.changes.iter().zip(&advice.setting_changes) {
        match groups.iter_mut().find(|(owner, _)| *owner == advised.of) {
            Some((_, changes)) => changes.push(change),
            None => groups.push((&advised.of, vec![change])),
        }
    }
    let mut owners: Vec<(String, Vec<&str>)> = Vec::new();
    for (owner, changes) in groups {
        let words = summarize_changes(changes);
        match owners.iter_mut().find(|(known, _)| *known == words) {
            Some((_, names)) => names.push(owner),
            None => owners.push((words, vec![owner])),
        }
    }
    let phrase = |(words, names): &(String, Vec<&str>)| {
        format!("{words} ({})", abbreviated_list(names, MAX_SUMMARIZED, "more workload"))
    };
    let mut phrases = owners.iter().take(MAX_SUMMARIZED).map(phrase).collect_vec();
    phrases.extend((owners.len() > MAX_SUMMARIZED).then(|| format!("and {} changes in all", advice.changes.len())));
    phrases.join("; ")
}

/// The keys to which some variant gives another value than `base` does. Manifests are imported anew for each strategy,
/// so such a variant is compared with the first of its own strategy instead.
pub(super) fn varied_keys(base: &Scenario, variants: &[Variant]) -> Vec<String> {
    let mut varied = VecSet::new();
    for variant in variants {
        let has_same_tool = |other: &&Variant| other.plan.plan.strategy.name() == variant.plan.plan.strategy.name();
        let sibling = variants.iter().find(has_same_tool).filter(|_| base.origin.manifest_locations.is_some());
        let reference = settings(sibling.map_or(base, |sibling| &sibling.plan));
        let changed = settings(&variant.plan).into_iter().filter(|(path, value)| reference.get(path) != Some(value));
        varied.extend(changed.map(|(path, _)| path));
    }
    varied.into_iter().filter(|path| path != STRATEGY_NAME).collect_vec()
}

fn settings(scenario: &Scenario) -> Settings {
    let root = &scenario.origin.table;
    let mut all = Settings::new();
    add_settings("", root, &mut all);
    all.remove(POOLS);
    for pool in root.tables_in_array(POOLS) {
        let name = pool.get("name").and_then(Value::as_str).unwrap_or_default();
        add_settings(&format!("{POOLS}.{}.", printed_key(name)), pool, &mut all);
    }
    all
}

fn add_settings(prefix: &str, table: &Table, all: &mut Settings) {
    table.visit_leaves(&[], &mut |keys, value| {
        let path = keys.iter().map(|key| printed_key(&key.name)).collect_vec().join(".");
        all.insert(format!("{prefix}{path}"), printed_value(value));
    });
}
