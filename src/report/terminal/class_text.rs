//! Students' lab progress for a terminal: one line for each lab, or for each student if the labs are in subfolders.

use std::collections::BTreeMap;

use super::look::Look;
use super::page::{Page, Tone};
use crate::base::ColdSort;
use crate::lab::{CATALOG, Progress, State, find};
use crate::report::safe::padded;

/// Width of a student's name, in columns.
const NAME_COLUMNS: usize = 16;

/// Renders the progress in all lab folders.
pub fn page(class: &[Progress], look: impl Into<Look>) -> String {
    let mut page = Page::new(look);
    match class {
        [] => page.line("no labs found in this folder; start one with `rollproof lab start 1 DIR`"),
        _ if class.iter().any(|one| one.folder.contains('/')) => print_by_student(class, &mut page),
        _ => print_by_lab(class, &mut page),
    }
    page.finish()
}

fn print_by_lab(class: &[Progress], page: &mut Page) {
    let mut class: Vec<&Progress> = class.iter().collect();
    class.cold_sort_by_key(|one| (one.lab, &one.folder));
    for one in class {
        let number = one.lab.map_or("?".to_owned(), |number| number.to_string());
        let title = one.lab.and_then(find).map_or("cannot tell which lab this folder contains", |lab| lab.title);
        page.line(&format!(
            "  {number:>2}  {title:<48} {:<10} hints: {}  {}",
            state_label(one.state),
            one.hints,
            one.folder
        ));
    }
}

fn print_by_student(class: &[Progress], page: &mut Page) {
    let mut students: BTreeMap<&str, Vec<&Progress>> = BTreeMap::new();
    for one in class {
        students.entry(&one.student).or_default().push(one);
    }
    let numbers: String = (1..=CATALOG.len()).map(|number| format!("{number:>3}")).collect();
    page.styled_line(Tone::Head, &format!("{}{numbers}  passed", padded("student", NAME_COLUMNS)), "");
    for (student, labs) in students {
        // If a student started a lab twice, the better result counts.
        let best = |number| labs.iter().filter(|one| one.lab == Some(number)).map(|one| one.state).min();
        let states: Vec<Option<State>> = (1..=CATALOG.len()).map(best).collect();
        let signs: String = states.iter().map(|state| format!("{:>3}", state.map_or(" ", state_symbol))).collect();
        let passed = states.iter().filter(|state| **state == Some(State::Passed)).count();
        page.line(&format!("{}{signs}  {passed:>6}", padded(student, NAME_COLUMNS)));
    }
    page.blank_line();
    page.line("✓ passed   · not passed yet   ! a lab file is unreadable");
    for one in class.iter().filter(|one| one.lab.is_none()) {
        page.line(&format!("cannot tell which lab this folder contains: {}", one.folder));
    }
}

pub(in crate::report) fn state_label(state: State) -> &'static str {
    match state {
        State::Passed => "passed",
        State::Open => "not yet",
        State::Unreadable => "unreadable",
    }
}

fn state_symbol(state: State) -> &'static str {
    match state {
        State::Passed => "✓",
        State::Open => "·",
        State::Unreadable => "!",
    }
}
