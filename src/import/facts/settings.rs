//! The facts about a workload that answer one guess of the import, and have no use without it.

use crate::import::output::tables::{LineValue, Origin, ScenarioTable, TomlLine, toml_table};
use crate::scenario::guesses::row::Guess;

pub(super) struct Setting {
    key: &'static str,
    /// The guesses that it answers.
    guesses: &'static [Guess],
    pub(super) apply: fn(&mut ScenarioTable, &TomlLine),
    /// Why a workload without the guess has no use for the fact, and what to do instead.
    pub(super) unused: (&'static str, &'static str),
}

const SETTINGS: &[Setting] = &[
    Setting {
        key: "cpu_time",
        guesses: &[Guess::CpuTime],
        apply: |table, fact| {
            set_entry(table, "hpa", "cpu_time", fact);
            table.settle(Guess::CpuTime, "hpa.cpu_time");
        },
        unused: ("has no clients, or no autoscaler on CPU", "only such an autoscaler depends on it"),
    },
    Setting {
        key: "shared_claim",
        guesses: &[Guess::Claim, Guess::SharedClaim, Guess::CommonClaim],
        apply: |table, fact| {
            let volume = if fact.value.is_true() { "none".into() } else { toml_table([]) };
            table.replace_line("volume", volume, fact.origin.clone());
        },
        unused: ("mounts no claim that the input lacks", "add the PersistentVolumeClaim to the input instead"),
    },
    Setting {
        key: "native_sidecar",
        guesses: &[Guess::NativeSidecar],
        apply: |table, fact| set_entry(table, "sidecar", "native", fact),
        unused: ("has no mesh proxy of unknown kind", "the manifests settle this"),
    },
    Setting {
        key: "max_unavailable",
        guesses: &[Guess::PartialPdb],
        apply: |table, fact| set_entry(table, "pdb", "max_unavailable", fact),
        unused: ("has no PodDisruptionBudget for only some of its pods", "edit the PodDisruptionBudget instead"),
    },
];

impl Setting {
    pub(super) fn is_guessed(&self, table: &ScenarioTable) -> bool {
        self.guesses.iter().any(|guess| table.assumes(*guess))
    }
}

pub(super) fn find(key: &str) -> Option<&'static Setting> {
    SETTINGS.iter().find(|setting| setting.key == key)
}

/// Sets `key` in the inline table of the line `name`.
fn set_entry(table: &mut ScenarioTable, name: &str, key: &str, fact: &TomlLine) {
    let Some(line) = table.lines.iter_mut().find(|line| line.key == name) else { return };
    if let LineValue::Table(entries) = &mut line.value {
        entries.retain(|(known, _)| known != key);
        entries.push((key.to_owned(), fact.value.clone()));
    }
    if matches!(line.origin, Origin::Guessed(..)) {
        line.origin = fact.origin.clone();
    }
}
