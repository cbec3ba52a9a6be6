//! Computes the scenario settings of one installation of known software, such as a database cluster.

use super::ProductProfile;
use super::expression::{ExprValue, ExprVariables, Expression};
use super::operator_rule::{LiteralOrComputedValue, ReplicationAndOperatorRule, ScenarioKeyAssignment};
use crate::config::table::value_of;
use crate::config::{CatalogEntry, Diagnostics, Reader, Setting, SettingKind, SettingValues, Table, Value};
use crate::import::objects::Object;
use crate::import::output::basis::Basis;
use crate::import::output::gaps::UnsimulatedInput;
use crate::import::output::tables::{LineValue, Origin, TomlLine};
use crate::import::syntax::tree::Location;
use crate::scenario::guesses::row::Guess;
use crate::world::spec::operator_keys::REPLICATION_SETTINGS_SCHEMA;

/// The settings that differ between installations, so that a profile can only estimate them. Its other values are the
/// product's defaults.
const ESTIMATED_KEYS: [(&str, Guess); 5] = [
    ("replication.catch_up", Guess::CatchUp),
    ("replication.client_retry", Guess::ClientRetry),
    ("replication.copies", Guess::Copies),
    ("replication.failover_time", Guess::Failover),
    ("replication.switchover_time", Guess::Switchover),
];

/// Prefixes of the settings that every workload of an installation gets, and not only its main one.
const SHARED_KEY_PREFIXES: [&str; 2] = ["operator.resource", "operator.fields."];

/// The `replication`, `operator` and `evictions` settings of an installation, and its features that are not simulated.
#[derive(Debug, Default)]
pub(super) struct InstallationSettings {
    lines: Vec<TomlLine>,
    pub(super) unsimulated_inputs: Vec<UnsimulatedInput>,
}

/// The origin of a value that a profile gives `key`.
fn assumed(profile: &ProductProfile, key: &str) -> Origin {
    let topic = ESTIMATED_KEYS.iter().find(|(estimated, _)| *estimated == key);
    let basis = topic.map_or(Basis::Default, |(_, guess)| Basis::Topic(*guess));
    Origin::assumed(basis, format!("profile of {}", profile.product_name))
}

impl InstallationSettings {
    /// Collects the scenario settings from `rule`, skipping those whose conditions are false for `variables`.
    /// `workload` is the main workload of the software, such as a database's StatefulSet.
    pub(super) fn from_rule(
        profile: &ProductProfile,
        rule: &ReplicationAndOperatorRule,
        variables: &ExprVariables<'_>,
        workload: &Object<'_>,
    ) -> InstallationSettings {
        let mut settings = InstallationSettings::default();
        let holds = |condition: &Expression| condition.evaluates_to_true(variables);
        for case in rule.conditional_settings.iter().filter(|case| case.conditions.iter().all(holds)) {
            for ScenarioKeyAssignment { key, value } in &case.assignments {
                let is_known = case.replication_keys_not_guessed.contains(key);
                let origin = if is_known { Origin::Taken(workload.yaml.location()) } else { assumed(profile, key) };
                match value {
                    LiteralOrComputedValue::Literal(value) => settings.set_setting(key, value.clone(), origin),
                    LiteralOrComputedValue::Computed(entry, setting, template) => {
                        let Some(found) = template.evaluate(variables) else { continue };
                        let Some(value) = to_setting_value(entry, setting, &found) else {
                            let gap = invalid_setting_gap(key, &found, profile, workload);
                            settings.unsimulated_inputs.push(gap);
                            continue;
                        };
                        settings.set_setting(key, value, found.input_location().map_or(origin, Origin::Taken));
                    }
                }
            }
            settings.unsimulated_inputs.extend(case.unsimulated_feature.iter().map(|gap| {
                let message = format!("{}: {}", workload.display_name(), gap.message);
                UnsimulatedInput::for_unsupported_field(&gap.field, workload, message, &gap.fix)
            }));
        }
        if rule.is_replicated {
            settings.add_default_timings(profile);
        }
        settings
    }

    /// Sets each unset replication timing, such as the failover time, to its default. Only values that are written to
    /// the scenario are listed as guesses, and then simulated again with more pessimistic values.
    fn add_default_timings(&mut self, profile: &ProductProfile) {
        let switches =
            self.setting_value("replication.switchover").is_some_and(|value| value.as_str() != Some("never"));
        let used = [("catch_up", true), ("failover_time", self.has_leader()), ("switchover_time", switches)];
        for setting in REPLICATION_SETTINGS_SCHEMA.settings.iter().filter(|setting| used.contains(&(setting.key, true)))
        {
            let key = format!("replication.{}", setting.key);
            if self.setting_value(&key).is_none() {
                self.set_setting(&key, value_of(setting.default), assumed(profile, &key));
            }
        }
    }

    fn set_setting(&mut self, key: &str, value: impl Into<LineValue>, origin: Origin) {
        let row = TomlLine::new(key, value, origin);
        match self.lines.iter_mut().find(|known| known.key == key) {
            Some(known) => *known = row,
            None => self.lines.push(row),
        }
    }

    pub(super) fn set_from_input(&mut self, key: &str, value: impl Into<LineValue>, location: Location) {
        self.set_setting(key, value, Origin::Taken(location));
    }

    pub(super) fn remove_setting(&mut self, key: &str) {
        self.lines.retain(|row| row.key != key);
    }

    /// Returns the value of the setting with a dotted key such as `replication.leader`.
    pub(super) fn setting_value(&self, key: &str) -> Option<&LineValue> {
        self.lines.iter().find(|row| row.key == key).map(|row| &row.value)
    }

    pub(super) fn has_leader(&self) -> bool {
        self.setting_value("replication.leader").is_some_and(LineValue::is_true)
    }

    fn lines_with_key_prefix(&self, prefix: &str) -> impl Iterator<Item = TomlLine> {
        self.lines.iter().filter(move |row| row.key.starts_with(prefix)).cloned()
    }

    /// The lines to add to a workload's `[app.NAME]` table. The main workload gets all `replication` and
    /// `operator` keys. The others get only `operator.resource` and `operator.fields.*`.
    pub(super) fn workload_toml_lines(&self, is_main_workload: bool) -> impl Iterator<Item = TomlLine> {
        let prefixes = if is_main_workload { ["replication.", "operator."] } else { SHARED_KEY_PREFIXES };
        prefixes.into_iter().flat_map(|prefix| self.lines_with_key_prefix(prefix))
    }

    /// Returns the `evictions.*` TOML lines to add to the scenario's `[[webhook]]` table.
    pub(super) fn webhook_lines(&self) -> impl Iterator<Item = TomlLine> {
        self.lines_with_key_prefix("evictions.")
    }
}

/// Converts a value read from the manifests. `None` if it is not valid for `setting`.
fn to_setting_value(entry: &'static CatalogEntry, setting: &Setting, input_value: &ExprValue<'_>) -> Option<Value> {
    let text = input_value.text()?.trim();
    let value = match setting.kind {
        SettingKind::Count { .. } => i64::try_from(text.parse::<u64>().ok()?).ok()?.into(),
        SettingKind::Bool => text.to_ascii_lowercase().parse::<bool>().ok()?.into(),
        _ => Value::from(text),
    };
    let (table, problems) = (Table::of([(setting.key, value.clone())]), Diagnostics::new());
    let mut reader = Reader::new(&table, &problems);
    SettingValues::read_subset(entry, &[setting.key], &mut reader);
    reader.finish();
    (!problems.has_errors()).then_some(value)
}

fn invalid_setting_gap(
    key: &str,
    found: &ExprValue<'_>,
    profile: &ProductProfile,
    workload: &Object<'_>,
) -> UnsimulatedInput {
    let message = format!("the value that the profile `{}` reads for `{key}` is not valid", profile.name);
    let fix = "correct the value, or the profile's expression";
    let gap = UnsimulatedInput::for_unsupported_field(key, workload, message, fix);
    gap.with_location(found.input_location().unwrap_or(workload.yaml.location()))
}
