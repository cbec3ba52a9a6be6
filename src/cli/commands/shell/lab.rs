//! The shell in a lab's directory: opens the student's cluster, and runs `check`, `hint` and `reload`.

use std::path::{Path, PathBuf};

use super::{Shell, format_error};
use crate::base::Collect;
use crate::cli::args::OutputFormat;
use crate::cli::args::simulation::ScenarioArgs;
use crate::cli::commands::lab::{print_applied_notes, print_grading_notes, show_hint};
use crate::cli::exit::Failure;
use crate::cli::input::source;
use crate::cli::input::student_dir::{self, LabIdInStudentDir};
use crate::cli::output::terminal::Terminal;
use crate::cli::storage::files::OutputDir;
use crate::lab::applied::{self, APPLIED_FILE};
use crate::lab::definition::{FileSet, LabDefinition, RUNBOOK_FILE};
use crate::lab::grade::LabGrader;
use crate::report::terminal::lab_text;
use crate::scenario::loading::load::Scenario;
use crate::strategy::runbook::objects::Objects;

pub(super) struct OpenLab {
    pub(super) definition: LabDefinition,
    /// The student's files when the shell last read them.
    files: FileSet,
    /// The session's runbook when it was last loaded from the lab's runbook file, or saved to it.
    pub(super) saved_commands: String,
    /// The session's runbook when `reload` last warned that it would be lost.
    pub(super) warned_commands: String,
    pub(super) failed_last_check: bool,
}

fn dir() -> &'static Path {
    Path::new(".")
}

impl OpenLab {
    /// Identifies the lab. `input` must not change its cluster, because `check` would then grade another one.
    pub(super) fn find(input: &ScenarioArgs) -> Result<OpenLab, Failure> {
        if LabIdInStudentDir::read(dir())?.is_none() {
            let help = "name manifests or a scenario, as in `rollproof shell book-ch18`";
            return Err(Failure::with_help("the shell needs a cluster, and this directory holds no lab", help));
        }
        if let Some(option) = source::to_argv(input).first() {
            let message = format!("{option} does not apply to a lab, whose files define the cluster");
            return Err(Failure::with_help(&message, &format!("omit {option}, or name manifests or a scenario")));
        }
        let definition = student_dir::load_claimed_lab(dir())?;
        Ok(OpenLab {
            definition,
            files: FileSet::new(),
            saved_commands: String::new(),
            warned_commands: String::new(),
            failed_last_check: false,
        })
    }

    /// Builds the cluster from the student's files, as grading does. If it `resumes`, earlier kubectl changes count.
    pub(super) fn load_cluster(&mut self, resumes: bool, terminal: &Terminal) -> Result<Scenario, Failure> {
        let own = student_dir::read_files(dir(), &self.definition)?;
        let submission = if resumes { student_dir::read_submission(dir(), &self.definition)? } else { own.clone() };
        let loaded = match submission.load_cluster(&self.definition) {
            Err(errors) if !submission.applied.is_empty() => {
                let help = format!("to start again from your files, delete {APPLIED_FILE}");
                return Err(Failure::Input(format!("{}\n  help: {help}", errors.trim_end())));
            }
            loaded => loaded.map_err(Failure::Input)?,
        };
        print_applied_notes(&submission, terminal);
        loaded.warnings.iter().for_each(|warning| terminal.print_note(warning));
        self.files = own.files;
        Ok(loaded.scenario)
    }

    pub(super) fn runbook_path(&self) -> Option<PathBuf> {
        self.definition.has_runbook().then(|| RUNBOOK_FILE.into())
    }

    /// The files of the cluster and the runbook that changed since the last call, other than by saving `commands`.
    pub(super) fn take_changed_files(&mut self, commands: &str) -> Vec<String> {
        // `check` and `reload` report a file that cannot be read.
        let Ok(now) = student_dir::read_files(dir(), &self.definition) else { return Vec::new() };
        if now.files.get(RUNBOOK_FILE).is_some_and(|text| text == commands) {
            commands.clone_into(&mut self.saved_commands);
            self.files.insert(RUNBOOK_FILE.to_owned(), commands.to_owned());
        }
        let before = std::mem::replace(&mut self.files, now.files);
        let names = self.definition.starting_files.keys();
        names.filter(|name| before.get(*name) != self.files.get(*name)).cloned().collect_vec()
    }
}

fn discard_applied() -> Result<(), Failure> {
    let path = Path::new(APPLIED_FILE);
    if !path.exists() {
        return Ok(());
    }
    std::fs::remove_file(path).map_err(|error| Failure::from_output_write_error(path, &error))
}

fn needs_lab(command: &str) -> Failure {
    let help = "run `rollproof shell` without arguments in a directory that `rollproof lab start` created";
    Failure::Input(format_error(&format!("`{command}` is available only in a lab"), Some(help)))
}

impl Shell<'_> {
    pub(super) fn grades_applied(&self) -> bool {
        self.lab.as_ref().is_some_and(|lab| lab.definition.grades_applied())
    }

    /// Runs `action`, and records the cluster's objects for grading if it changes them.
    pub(super) fn recording(&mut self, action: &dyn Fn(&mut Self) -> Result<(), Failure>) -> Result<(), Failure> {
        if !self.grades_applied() {
            return action(self);
        }
        let before = self.live_objects()?;
        let result = action(self);
        let after = self.live_objects()?;
        if after != before {
            self.record(&after)?;
        }
        result
    }

    fn live_objects(&mut self) -> Result<Objects, Failure> {
        let objects = self.session.objects().cloned();
        objects.map_err(|error| self.session_error_to_failure(error))
    }

    fn record(&mut self, objects: &Objects) -> Result<(), Failure> {
        let Some(lab) = &self.lab else { return Ok(()) };
        let own = student_dir::read_files(dir(), &lab.definition)?;
        let text = match applied::record(&lab.definition, &own, objects) {
            Ok(Some(text)) => text,
            Ok(None) => return discard_applied(),
            Err(_) => return self.print("(this change is not graded, because your files are invalid; type `check`)"),
        };
        let is_first = !Path::new(APPLIED_FILE).exists();
        OutputDir::from_path_unchecked(dir()).write(APPLIED_FILE, text.as_bytes())?;
        if is_first {
            self.print("(saved: `check` now grades the objects as they are in this cluster)")?;
        }
        Ok(())
    }

    /// Grades the student's files. Commands that are not saved yet take the place of the lab's runbook.
    pub(super) fn check(&mut self) -> Result<(), Failure> {
        let lab = self.lab.as_mut().ok_or_else(|| needs_lab("check"))?;
        print_grading_notes(dir(), &lab.definition, true, self.terminal);
        let mut submission = student_dir::read_submission(dir(), &lab.definition)?;
        print_applied_notes(&submission, self.terminal);
        let commands = self.session.runbook();
        let is_unsaved = lab.definition.has_runbook() && commands != lab.saved_commands;
        if is_unsaved {
            submission.files.insert(RUNBOOK_FILE.to_owned(), commands);
        }
        let stop = self.terminal.ctrl_c_flag().flag();
        let grade = LabGrader::new(stop).grade(&lab.definition, &submission)?;
        lab.failed_last_check = !grade.passed();
        let has_next = lab.definition.next_lab.is_some();
        if !self.options.is_json {
            let style = self.terminal.color_and_width();
            self.terminal.print(&lab_text::render_grade(&lab.definition, &grade, dir(), "hint", style))?;
        }
        if grade.passed() && has_next && !self.options.is_step() {
            self.print("Type `exit` before that command.")?;
        }
        if grade.passed() && is_unsaved {
            self.print(&format!("\nType `save` to write your commands to {RUNBOOK_FILE}, or they will not count."))?;
        }
        Ok(())
    }

    pub(super) fn hint(&mut self) -> Result<(), Failure> {
        let lab = self.lab.as_ref().ok_or_else(|| needs_lab("hint"))?;
        if self.options.is_json { Ok(()) } else { show_hint(dir(), &lab.definition, OutputFormat::Text, self.terminal) }
    }

    /// Starts again from the student's files. The session stays as it is if they are invalid, and at the first try if
    /// that would discard a part of the solution.
    pub(super) fn reload(&mut self) -> Result<(), Failure> {
        let lab = self.lab.as_mut().ok_or_else(|| needs_lab("reload"))?;
        let commands = self.session.runbook();
        if lab.definition.has_runbook() && commands != lab.saved_commands && commands != lab.warned_commands {
            lab.warned_commands = commands;
            return self.print("Your commands are not saved. Type `save` first, or `reload` again to discard them.");
        }
        let has_applied = student_dir::read_submission(dir(), &lab.definition).is_ok_and(|it| !it.applied.is_empty());
        if has_applied && commands != lab.warned_commands {
            lab.warned_commands = commands;
            return self.print("Your files lack your kubectl changes. Type `reload` again to discard those.");
        }
        let cluster = lab.load_cluster(false, self.terminal)?;
        lab.warned_commands.clear();
        discard_applied()?;
        self.start(&cluster)
    }

    /// The lab's files, other than its runbook, to which the session's commands have written.
    pub(super) fn written_lab_files(&self) -> FileSet {
        let names = self.lab.iter().flat_map(|lab| lab.definition.starting_files.keys());
        let names = names.filter(|name| *name != RUNBOOK_FILE);
        names.filter_map(|name| Some((name.clone(), self.session.written_file(name)?.to_owned()))).collect_map()
    }

    /// Says that a command has changed only the session's copy of a lab's file. The playground changes the file.
    pub(super) fn report_written_files(&mut self, before: &FileSet) -> Result<(), Failure> {
        for (name, text) in self.written_lab_files() {
            if !self.options.is_step() && before.get(&name) != Some(&text) {
                self.print(&format!("({name} changed only in this shell; `check` reads the file on disk)"))?;
            }
        }
        Ok(())
    }

    /// Says once after each edit that the simulated cluster no longer matches the student's files.
    pub(super) fn report_changed_files(&mut self) -> Result<(), Failure> {
        let Some(lab) = &mut self.lab else { return Ok(()) };
        let changed = lab.take_changed_files(&self.session.runbook());
        if changed.is_empty() {
            return Ok(());
        }
        let advice = if changed.iter().all(|name| name.ends_with(".yaml")) {
            "use `kubectl apply -f`, or `reload` to start again"
        } else {
            "type `reload` to start again from your files"
        };
        self.print(&format!("(you changed {}; {advice})", changed.join(" and ")))
    }
}
