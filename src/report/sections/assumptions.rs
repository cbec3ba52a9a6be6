//! The assumptions that can change a verdict, at one line for each kind.

use crate::base::Collect;
use crate::report::figures::counted;
use crate::report::layout::page::{ColorRole, Page};
use crate::report::layout::parts::Form;
use crate::report::safe::columns;
use crate::scenario::guesses;
use crate::sim::caveats::Assumption;

const LABEL: &str = "ASSUMED ";
/// The most kinds that keep their line in a report that lacks room.
const MAX_SHORT_LINES: usize = 4;

pub(super) fn print_summary(page: &mut Page, assumptions: &[Assumption], form: Form) {
    let most = match form {
        Form::Long => usize::MAX,
        Form::Short => MAX_SHORT_LINES,
        Form::Line => 0,
    };
    let mut printed = 0;
    let mut others = Vec::new();
    for (id, claim) in claims(assumptions) {
        let decisive = assumptions.iter().filter(|it| it.id == id && it.consequence.is_some()).collect_vec();
        if !decisive.is_empty() && printed < most {
            page.styled_paragraph(ColorRole::Warning, LABEL, &line(claim, &decisive, page.columns()));
            printed += 1;
        } else if !decisive.is_empty() {
            others.push(id);
        }
    }
    if !others.is_empty() {
        let also = if printed > 0 { "also " } else { "" };
        page.styled_paragraph(
            ColorRole::Warning,
            LABEL,
            &format!("The result {also}depends on: {}", others.join(", ")),
        );
    }
}

/// Each id with what the verdict relies on. An assumption without a row states that itself.
fn claims(assumptions: &[Assumption]) -> Vec<(&'static str, &str)> {
    let mut claims = guesses::all().map(|row| (row.guess.id(), row.claim)).collect_vec();
    for assumption in assumptions {
        if claims.iter().all(|(id, _)| *id != assumption.id) {
            claims.push((assumption.id, &assumption.message));
        }
    }
    claims
}

fn line(claim: &str, decisive: &[&Assumption], room: usize) -> String {
    if decisive.iter().all(|it| it.flips_verdict.is_none()) {
        return format!("{claim}; this could not be tested");
    }
    let affected = decisive.iter().flat_map(|it| &it.affected).collect_set();
    let line = |result: &str| format!("{claim}; if not, {result}");
    let named = affected.first().map(|name| line(&format!("{name} is at risk")));
    match (affected.len(), named.filter(|text| LABEL.len() + columns(text) <= room)) {
        (0, _) => line("the upgrade may fail"),
        (1, Some(named)) => named,
        (1, None) => line("1 workload is at risk"),
        (count, _) => line(&format!("{} are at risk", counted(count as u64, "workload"))),
    }
}
