//! Simulates the other environments that read an edited file, without and with the edits.

use std::path::PathBuf;

use super::search::PatchSearch;
use super::trial::PatchTrial;
use crate::advise::verification::Guesses;
use crate::base::{Collect, VecSet};
use crate::import::objects::ObjectFilter;
use crate::import::sources::files::InputFiles;
use crate::import::{Options, import};
use crate::patch::diff::SourceDiff;
use crate::patch::readers::effect::{Changed, Effect};
use crate::patch::readers::{Reader, Readers};
use crate::patch::withheld::Withheld;
use crate::scenario::loading::load::Scenario;
use crate::search::remedies::change::{Change, SettingChange};
use crate::search::remedies::workload_change::WorkloadChange;
use crate::search::runs::batch::{BatchRunner, ExecOptions, SearchFailure};

/// What a diff does to the other environments.
pub(super) enum Reach {
    /// Has the names of those that change.
    Harmless(Vec<String>),
    /// Has the changes to leave out.
    Harmful(Withheld),
}

/// Why another environment rules an edit out.
struct Harm {
    text: String,
    /// The name of the object that is harmed.
    workload: Option<String>,
    /// Whether only a replica count can be the cause.
    is_of_count: bool,
}

impl Harm {
    fn general(text: &str) -> Harm {
        Harm { text: text.to_owned(), workload: None, is_of_count: false }
    }

    fn of_count(workload: &str, text: String) -> Harm {
        Harm { text, workload: Some(workload.to_owned()), is_of_count: true }
    }
}

/// One environment, as it is imported.
struct Environment {
    scenario: Scenario,
    /// The number of fields that the API server would reject.
    rejections: usize,
}

impl Environment {
    /// A workload that has fewer replicas in `after`, or is gone.
    fn shrunk_in(&self, after: &Environment) -> Option<String> {
        let counts = after.scenario.spec.apps.iter().map(|app| (&app.name, app.replicas)).collect_map();
        let mut apps = self.scenario.spec.apps.entries();
        let (id, _) = apps.find(|(_, app)| counts.get(&&app.name).is_none_or(|count| *count < app.replicas))?;
        Some(self.scenario.workload_object_name(id).name.to_string())
    }
}

const fn is_count(advised: &SettingChange) -> bool {
    matches!(&advised.change, Change::Workload(_, WorkloadChange::Manifest(change)) if change.is_count())
}

impl PatchSearch<'_> {
    pub(super) fn reach(
        &self,
        diff: &SourceDiff,
        readers: &Readers<'_>,
        exec: &mut ExecOptions<'_>,
    ) -> Result<Reach, SearchFailure> {
        if let Some(file) = diff.texts.keys().find(|file| !readers.is_in_arguments(file) && !readers.are_known()) {
            let reason = format!(
                "It belongs in {}, and the checkout is too large to find who else reads that.",
                readers.name(file)
            );
            return Ok(self.leave_out(diff, &[file], &Harm::general(&reason)));
        }
        let mut reached: Vec<(&Reader, Vec<&PathBuf>)> = Vec::new();
        for file in diff.texts.keys() {
            for reader in readers.of(file) {
                match reached.iter_mut().find(|(known, _)| std::ptr::eq(*known, reader)) {
                    Some((_, files)) => files.push(file),
                    None => reached.push((reader, vec![file])),
                }
            }
        }
        let mut changed = VecSet::new();
        for (reader, files) in reached {
            let harm = match readers.effect(reader, &diff.texts) {
                Effect::Unchanged => continue,
                Effect::Unknown => Some(Harm::general("cannot be rendered to test that")),
                Effect::Changed(effect) => self.harm(&effect, exec)?,
            };
            if let Some(harm) = harm {
                let file = readers.name(files[0]);
                let text = format!(
                    "The environment {} also reads {file}, and {}. Make the change only for this one.",
                    reader.name, harm.text
                );
                return Ok(self.leave_out(diff, &files, &Harm { text, ..harm }));
            }
            changed.insert(reader.name.clone());
        }
        Ok(Reach::Harmless(Vec::from_iter(changed)))
    }

    /// Withholds the changes in `files` that most likely cause the harm.
    fn leave_out(&self, diff: &SourceDiff, files: &[&PathBuf], harm: &Harm) -> Reach {
        let mut all: VecSet<usize> =
            files.iter().filter_map(|file| diff.requests.get(*file)).flatten().copied().collect_set();
        if all.is_empty() {
            all.extend(0..self.advice.setting_changes.len());
        }
        let counts = all.iter().copied().filter(|index| is_count(&self.advice.setting_changes[*index])).collect_vec();
        let suspects = if harm.is_of_count && !counts.is_empty() { counts } else { Vec::from_iter(all) };
        // Each environment may add a prefix or a suffix to a name.
        let is_harmed =
            |name: &str| harm.workload.as_deref().is_some_and(|harmed| harmed.contains(name) || name.contains(harmed));
        let culprits = self.likeliest_causes(suspects, &is_harmed);
        let unplaced = culprits.into_iter().map(|index| (index, harm.text.clone())).collect();
        Reach::Harmful(Withheld { unplaced, ..Withheld::default() })
    }

    fn harm(&self, effect: &Changed<'_>, exec: &mut ExecOptions<'_>) -> Result<Option<Harm>, SearchFailure> {
        if let Some(name) = &effect.overscaled {
            return Ok(Some(Harm::of_count(name, format!("each apply would then undo the autoscaler of {name}"))));
        }
        let environments = [effect.before, &effect.after].map(|files| self.environment(files, &effect.namespaces));
        let [Some(before), Some(after)] = environments else {
            return Ok(Some(Harm::general("cannot be simulated to test that")));
        };
        if after.rejections > before.rejections {
            return Ok(Some(Harm::general("the API server would then reject it")));
        }
        if let Some(name) = before.shrunk_in(&after) {
            return Ok(Some(Harm::of_count(&name, format!("would then have fewer replicas of {name}"))));
        }
        let runner = BatchRunner::new(exec)?;
        let new = PatchTrial::run_seeds(&after.scenario, 1, Guesses::Trusted, &runner)?;
        let open = new.findings.iter().filter(|finding| !finding.accepted).collect_vec();
        if new.verification.is_never_healthy() || new.verification.is_cut_short {
            return Ok(Some(Harm::general("cannot be simulated to test that")));
        }
        if open.is_empty() {
            return Ok(None);
        }
        let old = PatchTrial::run_seeds(&before.scenario, new.figures.seeds, Guesses::Trusted, &runner)?;
        let worse = open.into_iter().find(|finding| !old.has_as_bad_as(finding));
        Ok(worse.map(|finding| Harm {
            text: format!("would then get the finding {}", finding.id),
            workload: finding.workload.clone(),
            is_of_count: false,
        }))
    }

    /// The workloads of these namespaces, with the same upgrade as the environment that was simulated.
    fn environment(&self, files: &InputFiles, namespaces: &[String]) -> Option<Environment> {
        let strategy = self.scenario.runbook().is_none().then(|| self.scenario.plan.strategy.name().to_owned());
        let filter = ObjectFilter { namespaces: namespaces.to_vec(), ..ObjectFilter::default() };
        let imported = import(files, &Options { strategy, filter, ..self.options.clone() }).ok()?;
        let scenario = Scenario::from_import(&imported, &[], None).ok()?;
        Some(Environment { scenario, rejections: imported.rejections.len() })
    }
}
