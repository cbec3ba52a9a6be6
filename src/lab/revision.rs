//! Grades a directory that was started before its lab changed, by combining the student's edits with the lab's files.

use super::builtin;
use super::definition::{LabDefinition, StudentEditableKeys};
use super::fields::{self, FileValuesByKeyPath};
use super::submission::LabSubmission;
use crate::base::Collect;

/// The file in a student's directory that holds the [`fingerprint`] of a teacher's lab when it was handed out.
pub(crate) const HANDOUT_FILE: &str = ".handout";
/// The most keys that a note names. One object has dozens.
const MAX_NAMED_KEYS: usize = 3;

/// A student's file whose locked parts may be those of an earlier revision of the lab.
#[derive(Clone, Debug)]
pub(crate) struct OutdatedFile {
    name: String,
    /// The locked keys that differ. Empty for a file without keys.
    keys: Vec<String>,
    /// Whether the submission now has the lab's locked parts.
    pub(super) is_updated: bool,
}

impl OutdatedFile {
    pub(super) fn describe(&self) -> String {
        let mut named = self.keys.iter().take(MAX_NAMED_KEYS).map(String::as_str).collect_vec();
        named.extend((self.keys.len() > MAX_NAMED_KEYS).then_some("..."));
        let keys = if named.is_empty() { String::new() } else { format!(" ({})", named.join(", ")) };
        let effect = if self.is_updated { "The lab's locked values were used" } else { "It cannot be graded" };
        format!(
            "{} differs from the lab's current file{keys}, so the lab may have changed since you started. {effect}. \
             To update the file, move it out of the directory, run `rollproof lab start` again, and repeat your edits.",
            self.name
        )
    }
}

/// A hash of the lab's starting files.
pub(crate) fn fingerprint(lab: &LabDefinition) -> String {
    let mut hasher = blake3::Hasher::new();
    for (name, text) in &lab.starting_files {
        hasher.update(format!("{name}\0{text}\0").as_bytes());
    }
    hasher.finalize().to_hex().to_string()
}

/// Gives the submission the lab's locked values, unless only the student can have changed them. `is_revised` says
/// that [`HANDOUT_FILE`] does not match a teacher's lab. A student who edits that file unlocks nothing.
pub(crate) fn update(submission: &mut LabSubmission, lab: &LabDefinition, is_revised: bool) {
    for (name, start) in &lab.starting_files {
        let editable: &[String] = match lab.editable.get(name) {
            Some(StudentEditableKeys::Everything) => continue,
            Some(StudentEditableKeys::Keys(keys)) => keys,
            None => &[],
        };
        let own = submission.file_text(name);
        if own == start || !(is_revised || is_of_earlier_release(lab, name, own, editable)) {
            continue;
        }
        let keys = changed_keys(name, start, own, editable).unwrap_or_default();
        if keys.is_empty() && fields::is_toml_or_yaml(name) {
            continue;
        }
        let updated = match editable {
            [] => Some(start.clone()),
            [_, ..] => fields::apply_edits(name, start, own, editable),
        };
        submission.outdated.push(OutdatedFile { name: name.clone(), keys, is_updated: updated.is_some() });
        if let Some(text) = updated {
            submission.files.insert(name.clone(), text);
        }
    }
}

fn is_of_earlier_release(lab: &LabDefinition, name: &str, own: &str, editable: &[String]) -> bool {
    if lab.folder.is_some() || lab.is_first_edition {
        return false;
    }
    builtin::earlier_files(&lab.name, name)
        .any(|text| changed_keys(name, text, own, editable).is_some_and(|keys| keys.is_empty()))
}

/// `None` if a file has a syntax error, which the grade reports.
fn changed_keys(name: &str, start: &str, own: &str, editable: &[String]) -> Option<Vec<String>> {
    let start = FileValuesByKeyPath::parse(name, start).ok()?;
    let own = FileValuesByKeyPath::parse(name, own).ok()?;
    Some(start.changed_locked_keys(&own, editable))
}
