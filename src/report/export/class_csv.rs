//! Students' lab progress as CSV, with one row for each lab folder.

use crate::lab::{Progress, find};
use crate::report::formats::table::{Cell, table as rows};
use crate::report::terminal::class_text::state_label;

const CSV_HEADER: [&str; 6] = ["student", "lab", "title", "state", "hints", "folder"];

/// Renders one row for each lab folder, in the given order.
pub fn table(class: &[Progress]) -> String {
    let row = |one: &Progress| {
        [
            Cell::text(&one.student),
            Cell::text(&one.lab.map(|number| number.to_string()).unwrap_or_default()),
            Cell::text(one.lab.and_then(find).map_or("", |lab| lab.title)),
            Cell::text(state_label(one.state)),
            Cell::count(one.hints as u64),
            Cell::text(&one.folder),
        ]
    };
    rows(CSV_HEADER, class.iter().map(row)).expect("could not write the lab results as CSV to memory")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::lab::State;

    #[test]
    fn folder_name_that_looks_like_a_spreadsheet_formula_is_escaped() {
        let student = "=HYPERLINK(\"http://x\",\"me\")".to_owned();
        let one = Progress { folder: student.clone(), student, lab: Some(1), state: State::Passed, hints: 2 };
        let text = table(&[one]);
        let row = text.lines().nth(1).expect("a row below the head");
        assert!(row.starts_with("\"'=HYPERLINK(") && row.contains(",1,"), "{row}");
    }
}
