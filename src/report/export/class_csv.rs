//! Students' lab progress as CSV, with one row for each lab folder.

use crate::base::first_some;
use crate::lab::progress::{LabProgress, LabState, StudentProgressRow};
use crate::report::formats::table::{CsvCell, csv_text};

const LAB_CSV_HEADER: [&str; 8] = ["student", "lab", "title", "state", "hints", "folder", "problem", "untouched"];
/// Without the byte order mark, Excel reads a CSV file in the system's legacy code page and garbles accented names.
const BYTE_ORDER_MARK: char = '\u{feff}';
const SPREADSHEET_SIGNIFICANT_DIGITS: usize = 15;

/// Renders students' lab progress as CSV. The column `lab` has a built-in lab's number, or a custom lab's name.
pub(crate) fn lab_status_csv(rows: &[StudentProgressRow]) -> String {
    let cells = |row: &StudentProgressRow| {
        let LabProgress { student, lab, folder, state, hints } = &row.progress;
        [
            csv_cell_for_name(student),
            csv_cell_for_name(
                &first_some([lab.map(|number| number.to_string()), row.name.clone()]).unwrap_or_default(),
            ),
            CsvCell::text(&row.title),
            CsvCell::text(lab_state_label(*state)),
            CsvCell::count(*hints as u64),
            csv_cell_for_name(folder),
            CsvCell::text(row.problem.as_deref().unwrap_or_default()),
            CsvCell::text(if row.untouched { "true" } else { "false" }),
        ]
    };
    let text =
        csv_text(LAB_CSV_HEADER, rows.iter().map(cells)).expect("could not write the lab results as CSV to memory");
    format!("{BYTE_ORDER_MARK}{text}")
}

const fn lab_state_label(state: LabState) -> &'static str {
    match state {
        LabState::Passed => "passed",
        LabState::Open => "not yet",
        LabState::Unreadable => "unreadable",
    }
}

/// A text cell, with a `'` before a name that a spreadsheet would turn into another number or a date, such as `007`.
fn csv_cell_for_name(name: &str) -> CsvCell {
    let is_numeric = name.starts_with(|c: char| c.is_ascii_digit())
        && name.chars().all(|c| c.is_ascii_digit() || ".,-/:eE%".contains(c));
    let survives = name.len() <= SPREADSHEET_SIGNIFICANT_DIGITS
        && name.parse::<u64>().is_ok_and(|number| number.to_string() == name);
    if is_numeric && !survives { CsvCell::text(&format!("'{name}")) } else { CsvCell::text(name) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn folder_name_that_looks_like_a_spreadsheet_formula_is_escaped() {
        let student = "=HYPERLINK(\"http://x\",\"me\")".to_owned();
        let one = LabProgress { folder: student.clone(), student, lab: Some(1), state: LabState::Passed, hints: 2 };
        let row = StudentProgressRow {
            progress: one,
            name: None,
            title: String::new(),
            first_edition: false,
            problem: None,
            untouched: false,
        };
        let text = lab_status_csv(&[row]);
        let row = text.lines().nth(1).expect("the CSV has a data row");
        assert!(row.starts_with("\"'=HYPERLINK(") && row.contains(",1,"), "{row}");
    }
}
