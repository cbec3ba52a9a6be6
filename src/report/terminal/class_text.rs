//! Students' lab progress for a terminal: one line for each lab, or for each student if the labs are in subfolders.

use crate::base::text_width::columns;
use crate::base::{Collect, DynSort, VecMap};
use crate::lab::builtin;
use crate::lab::progress::{LabState, StudentProgressRow};
use crate::report::layout::look::TerminalStyle;
use crate::report::layout::page::{ColorRole, Page};
use crate::report::layout::safe::padded;

/// Width of a student's name, in columns. A longer name gets a line of its own.
const STUDENT_NAME_WIDTH_COLUMNS: usize = 12;
/// The widest title of a lab, in columns. Those of the built-in labs fit.
const MAX_TITLE_COLUMNS: usize = 48;
/// The marks that the totals count. Work that cannot be checked is listed above them.
const COUNTED_MARKS: [Mark; 3] = [Mark::Passed, Mark::Failed, Mark::Untouched];

/// What the overview shows for a lab. Of a student's several directories for one lab, the first in this order counts.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Mark {
    Passed,
    Failed,
    Unreadable,
    Untouched,
}

impl Mark {
    const fn of(row: &StudentProgressRow) -> Mark {
        match row.progress.state {
            LabState::Passed => Mark::Passed,
            LabState::Open if row.untouched => Mark::Untouched,
            LabState::Open => Mark::Failed,
            LabState::Unreadable => Mark::Unreadable,
        }
    }

    const fn label(self) -> &'static str {
        match self {
            Mark::Passed => "passed",
            Mark::Failed => "failed",
            Mark::Unreadable => "unreadable",
            Mark::Untouched => "untouched",
        }
    }

    const fn symbol(self) -> &'static str {
        match self {
            Mark::Passed => "✓",
            Mark::Failed => "✗",
            Mark::Unreadable => "!",
            Mark::Untouched => "·",
        }
    }
}

/// Renders every student's lab progress, the problems that kept some labs from being graded, and each lab's totals.
pub fn lab_progress_overview(rows: &[StudentProgressRow], style: TerminalStyle) -> String {
    let mut page = Page::new(style);
    let has_student_folders = rows.iter().any(|row| row.progress.folder.contains('/'));
    if has_student_folders {
        print_progress_per_student(rows, &mut page);
    } else if rows.iter().any(|row| row.name.is_some()) {
        print_progress_per_lab(rows, &mut page);
    } else {
        page.line("no labs found in this folder; start one with `rollproof lab start 1 DIR`");
    }
    // The reasons of a whole class would bury these problems. The CSV and JSON have them.
    for row in rows.iter().filter(|row| row.name.is_none() || row.progress.state != LabState::Open) {
        row.problem.iter().for_each(|problem| page.line(&format!("{}: {problem}", row.progress.folder)));
    }
    // The list of one student's labs needs no totals.
    let names = rows.iter().filter_map(|row| row.name.as_deref()).collect_vec();
    let distinct = names.iter().copied().collect_set();
    if !names.is_empty() && (has_student_folders || distinct.len() < names.len()) {
        print_totals(rows, &mut page);
    }
    page.finish()
}

fn print_progress_per_lab(rows: &[StudentProgressRow], page: &mut Page) {
    let mut rows = rows.iter().filter(|row| row.name.is_some()).collect_vec();
    rows.dyn_sort_by_key(|row| (row.progress.lab, &row.progress.folder));
    let title_width = rows.iter().map(|row| columns(&row.title)).max().unwrap_or(0);
    let mark_width = rows.iter().map(|row| Mark::of(row).label().len()).max().unwrap_or(0);
    for row in rows {
        let number = row.progress.lab.map(|number| number.to_string()).unwrap_or_default();
        let title = padded(&row.title, title_width);
        let mark = padded(Mark::of(row).label(), mark_width);
        page.line(&format!("{number:>2}  {title}  {mark}  hints: {}  {}", row.progress.hints, row.progress.folder));
    }
}

/// A column of the student progress table: its heading, and the built-in number and name of its lab.
struct LabColumn<'a> {
    heading: String,
    lab_number: Option<usize>,
    lab_name: &'a str,
}

impl LabColumn<'_> {
    fn has(&self, row: &StudentProgressRow) -> bool {
        row.name.as_deref() == Some(self.lab_name) && row.progress.lab == self.lab_number
    }

    /// The mark of the student with these rows. `None` if the student has no directory for the lab.
    fn best_mark(&self, rows: &[&StudentProgressRow]) -> Option<Mark> {
        rows.iter().copied().filter(|row| self.has(row)).map(Mark::of).min()
    }
}

/// The columns of the progress table: the built-in labs (beside custom ones, only those in use), followed by the
/// custom labs under the headings A, B and so on.
fn lab_table_columns(rows: &[StudentProgressRow]) -> Vec<LabColumn<'_>> {
    let custom =
        rows.iter().filter(|row| row.progress.lab.is_none()).filter_map(|row| row.name.as_deref()).collect_set();
    let used = rows.iter().filter_map(|row| row.progress.lab).collect_set();
    let shows_all = custom.is_empty();
    let builtin = builtin::all_labs().iter().filter(|lab| shows_all || lab.number.is_some_and(|it| used.contains(&it)));
    let letters = ('A'..='Z').cycle().enumerate().map(|(index, letter)| letter.to_string().repeat(index / 26 + 1));
    (builtin.map(|lab| LabColumn { heading: lab.id(), lab_number: lab.number, lab_name: &lab.name }))
        .chain(letters.zip(custom).map(|(heading, name)| LabColumn { heading, lab_number: None, lab_name: name }))
        .collect_vec()
}

fn rows_by_student(rows: &[StudentProgressRow]) -> VecMap<&str, Vec<&StudentProgressRow>> {
    let mut students: VecMap<&str, Vec<&StudentProgressRow>> = VecMap::new();
    for row in rows {
        students.entry(&row.progress.student).or_default().push(row);
    }
    students
}

fn print_progress_per_student(rows: &[StudentProgressRow], page: &mut Page) {
    let labs = lab_table_columns(rows);
    let headings: String = labs.iter().map(|lab| format!(" {}", lab.heading)).collect();
    let header = format!("{}{headings}  passed", padded("student", STUDENT_NAME_WIDTH_COLUMNS));
    page.styled_line(ColorRole::Heading, &header, "");
    for (student, student_rows) in rows_by_student(rows) {
        let marks = labs.iter().map(|lab| lab.best_mark(&student_rows)).collect_vec();
        let mut signs = String::new();
        for (lab, mark) in labs.iter().zip(&marks) {
            signs += &format!(" {:>width$}", mark.map_or(" ", Mark::symbol), width = lab.heading.len());
        }
        let passed = marks.iter().filter(|mark| **mark == Some(Mark::Passed)).count();
        let fits = columns(student) <= STUDENT_NAME_WIDTH_COLUMNS;
        if !fits {
            page.line(student);
        }
        let name = padded(if fits { student } else { "  ↳" }, STUDENT_NAME_WIDTH_COLUMNS);
        page.line(&format!("{name}{signs}  {passed:>6}"));
    }
    page.blank_line();
    page.line("✓ passed   ✗ failed   · untouched   ! cannot be checked");
    labs.iter()
        .filter(|lab| lab.lab_number.is_none())
        .for_each(|lab| page.line(&format!("{} = {}", lab.heading, lab.lab_name)));
}

/// Prints, for each lab that was handed in, how many students have each mark.
fn print_totals(rows: &[StudentProgressRow], page: &mut Page) {
    let students = rows_by_student(rows);
    let headings: String = COUNTED_MARKS.iter().map(|mark| format!("  {}", mark.label())).collect();
    let title_width = page.columns().saturating_sub("20  ".len() + headings.len()).min(MAX_TITLE_COLUMNS);
    page.blank_line();
    page.styled_line(ColorRole::Heading, &format!("    {}{headings}", padded("lab", title_width)), "");
    for lab in lab_table_columns(rows) {
        let Some(title) = rows.iter().filter(|row| lab.has(row)).map(|row| row.title.as_str()).max() else { continue };
        let title = if title.is_empty() { lab.lab_name } else { title };
        let marks = students.values().filter_map(|own| lab.best_mark(own)).collect_vec();
        let mut line = format!("{:>2}  {}", lab.heading, padded(title, title_width));
        for counted in COUNTED_MARKS {
            let count = marks.iter().filter(|mark| **mark == counted).count();
            let width = counted.label().len();
            line += &format!("  {count:>width$}");
        }
        page.line(&line);
    }
}
