//! `rollproof lab status`: reports the progress of a student or a class. Every solution is checked again, instead of
//! trusting a stored result.

use std::fs;
use std::path::{Path, PathBuf};

use self::SubmissionSearchResult::{LabDir, Ungradable};
use crate::api::json;
use crate::base::{Collect, DynSort, VecSet};
use crate::cli::args::OutputFormat;
use crate::cli::exit::Failure;
use crate::cli::input::lab_folder::{self, file_name, visible_entries};
use crate::cli::input::student_dir::{self, LabIdInStudentDir};
use crate::cli::output::progress::Progress;
use crate::cli::output::terminal::Terminal;
use crate::lab::definition::{LAB_ID_FILE, LAB_SCENARIO_FILE_NAME, LabDefinition, RUNBOOK_FILE};
use crate::lab::grade::LabGrader;
use crate::lab::progress::{LabProgress, LabState, StudentProgressRow};
use crate::lab::submission::LabSubmission;
use crate::lab::verdict::LabGradingError;
use crate::report::export::class_csv;
use crate::report::terminal::class_text;
use crate::search::runs::batch::SearchFailure;

/// Maximum number of directory levels below a student's directory that are searched for lab exercises.
const MAX_LAB_SEARCH_DEPTH: usize = 8;
/// The extensions of submissions that must be extracted before they can be graded.
const ARCHIVE_EXTENSIONS: [&str; 6] = ["zip", "tar", "gz", "tgz", "7z", "rar"];
/// The directory in which `rollproof run` stores results by default.
const RESULTS_DIR: &str = "output";

enum SubmissionSearchResult {
    LabDir(PathBuf),
    /// A student's directory or archive that cannot be graded, with the reason.
    Ungradable(PathBuf, String),
}

/// Prints the status of the lab exercises in `dir`, the directory of one exercise, one student or a whole class.
/// `arguments` name the teacher's custom exercises.
pub(super) fn print_class_progress(
    dir: &Path,
    arguments: &[PathBuf],
    csv: bool,
    format: OutputFormat,
    terminal: &mut Terminal,
) -> Result<(), Failure> {
    let loaded = arguments.iter().map(|argument| lab_folder::load_labs(argument));
    let labs = lab_folder::all_or_errors(loaded)?.concat();
    lab_folder::ensure_distinct_lab_names(&labs)?;
    let submissions = find_student_submissions(dir)?;
    let stage = "checking lab directories";
    let bar = Progress::start(terminal, stage);
    let mut grader = LabGrader::new(terminal.ctrl_c_flag().flag());
    let mut rows = Vec::new();
    for one in &submissions {
        rows.push(match one {
            LabDir(folder) => grade_student(ungraded_status_row(dir, folder), folder, &labs, &mut grader)?,
            Ungradable(path, problem) => {
                StudentProgressRow { problem: Some(problem.clone()), ..ungraded_status_row(dir, path) }
            }
        });
        bar.set(&stage, rows.len() as u64, submissions.len() as u64);
    }
    drop(bar);
    rows.dyn_sort_by(Ord::cmp);
    terminal.print(&match format {
        _ if csv => class_csv::lab_status_csv(&rows),
        OutputFormat::Text => class_text::lab_progress_overview(&rows, terminal.color_and_width()),
        OutputFormat::Json => json::render(&rows),
    })
}

/// Finds students' lab exercises under `class_dir`. Every subdirectory and archive yields at least one result, unless
/// it is hidden or holds results or a teacher's lab.
fn find_student_submissions(class_dir: &Path) -> Result<Vec<SubmissionSearchResult>, Failure> {
    if LabIdInStudentDir::read(class_dir).is_ok_and(|claim| claim.is_some()) {
        return Ok(vec![LabDir(class_dir.to_owned())]);
    }
    let mut submissions = Vec::new();
    let entries = visible_entries(class_dir)?;
    for path in entries.into_iter().filter(|path| !should_skip(path)) {
        let before = submissions.len();
        collect_submissions_under(&path, MAX_LAB_SEARCH_DEPTH, &mut VecSet::new(), &mut submissions);
        if submissions.len() == before && path.is_dir() {
            submissions.push(Ungradable(path, "no lab found".to_owned()));
        }
    }
    if has_lab_files(class_dir) {
        submissions.push(LabDir(class_dir.to_owned()));
    }
    Ok(submissions)
}

/// Finds students' lab exercises up to `depth_left` levels below `path`. `visited` prevents repeats through symlinks.
fn collect_submissions_under(
    path: &Path,
    depth_left: usize,
    visited: &mut VecSet<PathBuf>,
    submissions: &mut Vec<SubmissionSearchResult>,
) {
    if !path.is_dir() {
        let is_archive = |extension: &&str| path.extension().is_some_and(|it| it.eq_ignore_ascii_case(extension));
        if ARCHIVE_EXTENSIONS.iter().any(is_archive) {
            submissions.push(Ungradable(path.to_owned(), "extract this archive".to_owned()));
        }
        return;
    }
    if !fs::canonicalize(path).is_ok_and(|real| visited.insert(real)) {
        return;
    }
    if has_lab_files(path) {
        submissions.push(LabDir(path.to_owned()));
    }
    let Ok(inside) = visible_entries(path) else {
        return submissions.push(Ungradable(path.to_owned(), "this directory cannot be read".to_owned()));
    };
    for inner in inside.iter().filter(|inner| !should_skip(inner)) {
        match depth_left.checked_sub(1) {
            Some(depth_left) => collect_submissions_under(inner, depth_left, visited, submissions),
            None if inner.is_dir() => submissions.push(Ungradable(inner.clone(), "nested too deeply".to_owned())),
            None => {}
        }
    }
}

/// Whether `path` holds results or a teacher's lab folder rather than a student's work.
fn should_skip(path: &Path) -> bool {
    (path.ends_with(RESULTS_DIR) || lab_folder::is_lab_folder(path)) && !has_lab_files(path)
}

fn has_lab_files(dir: &Path) -> bool {
    [LAB_ID_FILE, LAB_SCENARIO_FILE_NAME, RUNBOOK_FILE].iter().any(|name| dir.join(name).exists())
        || student_dir::find_misnamed_file(dir, LAB_SCENARIO_FILE_NAME).is_some()
}

/// Returns an ungraded row of the class progress table for `student_path`, which lies in `class_dir`.
fn ungraded_status_row(class_dir: &Path, student_path: &Path) -> StudentProgressRow {
    let inner = student_path.strip_prefix(class_dir).unwrap_or(student_path);
    let names = inner.iter().map(|part| part.to_string_lossy().into_owned()).collect_vec();
    let own_name = || Some(file_name(student_path)).filter(|name| !name.is_empty()).unwrap_or_else(|| ".".to_owned());
    let progress = LabProgress {
        student: names.first().cloned().unwrap_or_else(own_name),
        lab: None,
        folder: if names.is_empty() { ".".to_owned() } else { names.join("/") },
        state: LabState::Open,
        hints: 0,
    };
    StudentProgressRow {
        progress,
        name: None,
        title: String::new(),
        first_edition: false,
        problem: None,
        untouched: false,
    }
}

/// Grades one student's lab exercise. An invalid directory is noted in its status row and stops no other grading.
fn grade_student(
    mut row: StudentProgressRow,
    folder: &Path,
    teacher_labs: &[LabDefinition],
    grader: &mut LabGrader<'_>,
) -> Result<StudentProgressRow, Failure> {
    let unchecked = |mut row: StudentProgressRow, problem: String| {
        (row.progress.state, row.problem) = (LabState::Unreadable, Some(problem));
        Ok(row)
    };
    let invalid = |row: StudentProgressRow, failure: Failure| unchecked(row, first_error_on_one_line(&failure));
    let claim = match LabIdInStudentDir::read(folder) {
        Ok(Some(claim)) => claim,
        Ok(None) => return invalid(row, student_dir::unidentified_lab_failure(folder)),
        Err(failure) => return invalid(row, failure),
    };
    row.name = Some(claim.lab.clone());
    // Look for the lab only among the teacher's `--lab` arguments and the built-in labs. A lab path stored in the
    // student's directory is never loaded, because the student could have changed it.
    let teachers_lab = teacher_labs.iter().find_map(|lab| claim.version_of(lab));
    let Some(lab) = teachers_lab.or_else(|| claim.builtin_lab_definition()) else {
        return unchecked(row, format!("pass the folder of lab {} with --lab", claim.lab));
    };
    (row.progress.lab, row.progress.hints) = (lab.number, student_dir::hints_used(folder, &lab));
    (row.title, row.first_edition) = (lab.title.clone(), lab.is_first_edition);
    let work = match student_dir::read_submission(folder, &lab) {
        Ok(work) => work,
        Err(failure) => return invalid(row, failure),
    };
    row.untouched = !work.is_attempt(&lab) && student_dir::ungraded_files(folder, &lab).is_empty();
    match grader.grade(&lab, &work) {
        Ok(grade) => {
            row.progress.state = if grade.passed() { LabState::Passed } else { LabState::Open };
            row.problem = grade.reason().map(|reason| describe_failure(reason, &lab, &work));
            Ok(row)
        }
        Err(stopped @ LabGradingError::Simulation(SearchFailure::Stopped)) => Err(stopped.into()),
        Err(ungraded) => invalid(row, ungraded.into()),
    }
}

/// Prefixes `reason` with what tells a wrong solution from none, or from one in the wrong file.
fn describe_failure(reason: String, lab: &LabDefinition, work: &LabSubmission) -> String {
    let mut parts = Vec::from_iter(work.is_untouched(lab).then(|| "the lab's files are unchanged".to_owned()));
    parts.extend(student_dir::ungraded_files(&work.dir, lab).iter().map(|file| format!("{file} is not graded")));
    parts.push(reason);
    parts.join("; ")
}

/// The first error of a failure on one line, without its source excerpt.
fn first_error_on_one_line(failure: &Failure) -> String {
    let text = failure.to_string();
    let is_excerpt = |line: &&str| line.trim_start_matches(|c: char| c == ' ' || c.is_ascii_digit()).starts_with('|');
    let first = text.split("\n\n").next().and_then(|block| block.split("\nerror: ").next()).unwrap_or_default();
    let lines = first.lines().filter(|line| !is_excerpt(line)).map(str::trim).collect_vec();
    lines.join(" ").trim_start_matches("error: ").replace(" help: ", "; ")
}
