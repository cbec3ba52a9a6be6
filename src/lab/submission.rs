//! The files that a student submits for a lab: detects forbidden edits, and loads the scenario that they describe.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::answers::{blank_answers_file, reference_answers_file};
use super::definition::{
    FileSet, LAB_ANSWERS_FILE, LAB_SCENARIO_FILE_NAME, LabDefinition, RUNBOOK_FILE, StudentEditableKeys,
    is_yaml_file_name, key_with_file_prefix,
};
use super::fields::{self, FileValuesByKeyPath};
use super::format::{LAB_SOLUTION_FOLDER, LAB_STARTER_FILES_FOLDER};
use super::revision::OutdatedFile;
use crate::base::Collect;
use crate::import::message::Message;
use crate::import::runbook::changes::source::Source;
use crate::import::sources::files::InputFiles;
use crate::import::{self, Options};
use crate::scenario::guesses::FACTS_FILE;
use crate::scenario::loading::load::{self, Scenario};

#[derive(Clone, Debug, Default)]
pub(crate) struct LabSubmission {
    /// The path of the student's directory, as shown in messages.
    pub(crate) dir: PathBuf,
    pub(crate) files: FileSet,
    pub(crate) outdated: Vec<OutdatedFile>,
    /// The files whose text includes changes with kubectl.
    pub(crate) applied: Vec<String>,
    /// The files that lack those changes, because the student edited them afterwards.
    pub(crate) superseded: Vec<String>,
}

pub(crate) struct LoadedSubmission {
    pub(crate) scenario: Scenario,
    /// The warnings about the student's files, formatted for a terminal.
    pub(crate) warnings: Vec<String>,
    /// What the API server would reject in the manifests.
    pub(super) rejections: Vec<Message>,
}

impl LabSubmission {
    pub(super) fn from_starting_files(lab: &LabDefinition) -> LabSubmission {
        LabSubmission { files: lab.starting_files.clone(), ..LabSubmission::default() }
    }

    /// The reference solution, with the correct answers.
    pub(super) fn from_solution(lab: &LabDefinition) -> LabSubmission {
        let mut solved = LabSubmission::from_answers(lab);
        solved.files.extend(lab.solution_files.clone());
        solved
    }

    /// The starting files, with the correct answers.
    pub(super) fn from_answers(lab: &LabDefinition) -> LabSubmission {
        let mut answered = LabSubmission::from_starting_files(lab);
        answered.files.insert(LAB_ANSWERS_FILE.to_owned(), reference_answers_file(&lab.questions));
        answered
    }

    /// Whether all files are as they were handed out.
    pub(crate) fn is_untouched(&self, lab: &LabDefinition) -> bool {
        let has_no_answer =
            [String::new(), blank_answers_file(&lab.questions)].iter().any(|it| it == self.file_text(LAB_ANSWERS_FILE));
        has_no_answer && lab.starting_files.iter().all(|(name, start)| self.file_text(name) == start)
    }

    /// Whether the student has changed a value or a command, or answered a question. Unlike
    /// [`LabSubmission::is_untouched`], it ignores the comments and layout of TOML and YAML, which differ between
    /// releases.
    pub(crate) fn is_attempt(&self, lab: &LabDefinition) -> bool {
        let Ok(answers) = fields::parse_toml(LAB_ANSWERS_FILE, self.file_text(LAB_ANSWERS_FILE)) else { return true };
        let has_answer = answers.entries.iter().any(|(_, answer)| answer.as_str() != Some(""));
        has_answer || lab.starting_files.iter().any(|(name, start)| self.differs_from(name, start))
    }

    fn differs_from(&self, name: &str, start: &str) -> bool {
        if !fields::is_toml_or_yaml(name) {
            return self.file_text(name) != start;
        }
        let Ok(start) = FileValuesByKeyPath::parse(name, start) else { return true };
        let Ok(own) = self.parse_file_fields(name) else { return true };
        !start.changed_locked_keys(&own, &[]).is_empty()
    }

    pub(super) fn file_text(&self, name: &str) -> &str {
        self.files.get(name).map_or("", String::as_str)
    }

    pub(super) fn file_path(&self, name: &str) -> String {
        // The line numbers of a copy are not those of the student's file.
        if self.applied.iter().any(|applied| applied == name) {
            return format!("<applied>/{name}");
        }
        if self.dir == Path::new(".") { name.to_owned() } else { self.dir.join(name).to_string_lossy().into_owned() }
    }

    /// Parses one TOML or YAML file, or returns its formatted errors.
    pub(super) fn parse_file_fields(&self, name: &str) -> Result<FileValuesByKeyPath, String> {
        FileValuesByKeyPath::parse(&self.file_path(name), self.file_text(name))
    }

    /// Returns the keys and files that the student changed although the lab does not allow editing them.
    ///
    /// # Errors
    /// Returns the formatted syntax errors of all files.
    pub(super) fn forbidden_changes(&self, lab: &LabDefinition) -> Result<Vec<String>, String> {
        let (mut changed, mut errors) = (Vec::new(), Vec::new());
        for (name, start) in lab.starting_files.iter().filter(|(name, start)| self.file_text(name) != start.as_str()) {
            let editable: &[String] = match lab.editable.get(name) {
                Some(StudentEditableKeys::Everything) => continue,
                Some(StudentEditableKeys::Keys(keys)) => keys,
                None => &[],
            };
            if !fields::is_toml_or_yaml(name) {
                changed.push(name.clone());
                continue;
            }
            let start = FileValuesByKeyPath::parse(name, start);
            match start.and_then(|start| Ok(start.changed_locked_keys(&self.parse_file_fields(name)?, editable))) {
                // A change with kubectl is in no file that the student has edited.
                Ok(keys) if self.applied.contains(name) => changed.extend(keys),
                Ok(keys) => changed.extend(keys.iter().map(|key| key_with_file_prefix(name, key))),
                Err(error) => errors.push(error),
            }
        }
        if errors.is_empty() { Ok(changed) } else { Err(errors.join("\n")) }
    }

    /// Builds the scenario from the files that the lab defines. Only its runbook can read others.
    ///
    /// # Errors
    /// Returns the formatted errors of the scenario, manifests or runbook.
    pub(super) fn load_scenario(&self, lab: &LabDefinition) -> Result<LoadedSubmission, String> {
        self.load_changed(lab, &[])
    }

    /// Like [`LabSubmission::load_scenario`], with `overrides` as for `--set`.
    pub(super) fn load_changed(&self, lab: &LabDefinition, overrides: &[String]) -> Result<LoadedSubmission, String> {
        let mut loaded = self.load_files(lab, overrides, self.files.get(RUNBOOK_FILE).map(String::as_str))?;
        if lab.has_runbook() {
            loaded.scenario.origin.folders = self.folders(lab);
            // Name the runbook without its directory. The name is part of the scenario's hash, and students with
            // identical runbooks should share one cached grade.
            let with_runbook = loaded.scenario.with_runbook(RUNBOOK_FILE, self.file_text(RUNBOOK_FILE));
            loaded.scenario = with_runbook.map_err(|refused| format!("{refused:#}"))?;
        }
        Ok(loaded)
    }

    /// Like [`LabSubmission::load_scenario`], but leaves out the lab's runbook.
    pub(crate) fn load_cluster(&self, lab: &LabDefinition) -> Result<LoadedSubmission, String> {
        let mut loaded = self.load_files(lab, &[], None)?;
        loaded.scenario.origin.folders = self.folders(lab);
        Ok(loaded)
    }

    /// Where commands read files. What they do with them is part of the scenario's hash, and so of a cached grade's
    /// key.
    fn folders(&self, lab: &LabDefinition) -> Vec<PathBuf> {
        if !self.dir.as_os_str().is_empty() {
            return vec![self.dir.clone()];
        }
        let Some(folder) = &lab.folder else { return Vec::new() };
        let is_solved = lab.solution_files.iter().any(|(name, text)| self.file_text(name) == text);
        let solution = is_solved.then(|| folder.join(LAB_SOLUTION_FOLDER));
        solution.into_iter().chain([folder.join(LAB_STARTER_FILES_FOLDER)]).collect_vec()
    }

    fn load_files(
        &self,
        lab: &LabDefinition,
        overrides: &[String],
        runbook: Option<&str>,
    ) -> Result<LoadedSubmission, String> {
        if !lab.starting_files.contains_key(LAB_SCENARIO_FILE_NAME) {
            return self.scenario_from_manifests(lab, overrides, runbook);
        }
        let (path, text) = (self.file_path(LAB_SCENARIO_FILE_NAME), self.file_text(LAB_SCENARIO_FILE_NAME));
        let scenario = load::parse(&path, text, overrides, None).map_err(|refused| format!("{refused:#}"))?;
        let is_edited = lab.starting_files.get(LAB_SCENARIO_FILE_NAME).is_none_or(|start| start != text);
        let warnings =
            Vec::from_iter((is_edited && !scenario.warnings.is_empty()).then(|| format!("{:#}", scenario.warnings)));
        Ok(LoadedSubmission { scenario, warnings, rejections: Vec::new() })
    }

    fn scenario_from_manifests(
        &self,
        lab: &LabDefinition,
        overrides: &[String],
        runbook: Option<&str>,
    ) -> Result<LoadedSubmission, String> {
        let manifests = lab.starting_files.keys().filter(|name| is_yaml_file_name(name));
        let files = InputFiles::from_named_texts(manifests.map(|name| (self.file_path(name), self.file_text(name))))
            .and_then(|files| match lab.starting_files.contains_key(FACTS_FILE) {
                true => files.with_facts(&self.file_path(FACTS_FILE), self.file_text(FACTS_FILE)),
                false => Ok(files),
            })
            .map_err(|error| error.to_string())?;
        let options = Options { to: lab.target_version.clone(), ..Options::default() };
        let imported = import::import(&files, &options).map_err(|error| error.to_string())?;
        let mut scenario =
            Scenario::from_import(&imported, overrides, None).map_err(|refused| format!("{refused:#}"))?;
        // The reference decides whether the lab is an upgrade, so that a student cannot pass by leaving that out.
        let runbook = lab.reference_runbook().or(runbook);
        if imported.assumes_versions() && runbook.is_some_and(|text| keeps_version(&scenario, text)) {
            let mut kept = vec![format!("cluster.version.to=\"{}\"", scenario.spec.control_plane.from)];
            kept.extend_from_slice(overrides);
            scenario = Scenario::from_import(&imported, &kept, None).map_err(|refused| format!("{refused:#}"))?;
        }
        scenario.origin.manifests = Some(Arc::new(Source { files: Arc::new(files), options }));
        let warnings = imported.warnings().map(ToString::to_string).collect_vec();
        Ok(LoadedSubmission { scenario, warnings, rejections: imported.rejections })
    }
}

/// Whether the runbook is valid, and neither sets nor installs a Kubernetes version.
fn keeps_version(cluster: &Scenario, runbook: &str) -> bool {
    let Ok(scenario) = cluster.with_verbatim_runbook(RUNBOOK_FILE, runbook, None) else { return false };
    scenario.runbook().is_some_and(|runbook| !runbook.upgrades())
}
