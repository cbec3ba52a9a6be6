//! The assumptions that can change a verdict, with one entry for each topic, and how to state their real values.

use crate::base::text_width::columns;
use crate::base::words::{counted, format_duration};
use crate::base::{Collect, Span};
use crate::config::escaped;
use crate::report::layout::command::shell_quoted_lines;
use crate::report::layout::page::{ColorRole, Page};
use crate::report::layout::parts::{Form, Weight};
use crate::scenario::caveats::accepted::Severity;
use crate::scenario::caveats::gaps::Doubt;
use crate::scenario::guesses;
use crate::sim::result::answers::Prompt;
use crate::sim::result::caveats::{Assumption, Caveats};

const LABEL: &str = "ASSUMED ";
/// The most topics that keep their line in a report that lacks room.
const MAX_SHORT_LINES: usize = 4;
/// Less downtime than this is described as a few requests. An estimate of what readers call brief.
const BRIEF_DOWNTIME: Span = Span::secs(1);

pub(super) fn print_summary(page: &mut Page, caveats: &Caveats, form: Form) {
    let assumptions = &caveats.assumptions;
    // A guess that decides nothing now gets one line.
    let is_asking = form == Form::Long && (caveats.holds_on_guesses || caveats.prompt.is_some());
    let most = match form {
        Form::Long => usize::MAX,
        Form::Short => MAX_SHORT_LINES,
        Form::Line => 0,
    };
    let mut printed = 0;
    let mut others = Vec::new();
    for row in guesses::all() {
        // A finding names its own cause, and the prompt has the follow-ups.
        let own = assumptions.iter().filter(|it| it.topic == row.guess && it.doubt == Doubt::Worse);
        let decisive = own.filter(|it| it.consequence.is_some()).collect_vec();
        if !decisive.is_empty() && printed < most {
            let text = sentences(row.claim, &decisive).filter(|_| is_asking && !decisive[0].accepted);
            let text = text.unwrap_or_else(|| one_line(row.claim, &decisive, page.columns()));
            let mark = if is_asking && decisive[0].accepted { " (accepted)" } else { "" };
            page.styled_paragraph(ColorRole::Warning, LABEL, &format!("{text}{mark}"));
            printed += 1;
        } else if !decisive.is_empty() {
            others.push(row.guess.id());
        }
    }
    let follow_ups = caveats.open_assumptions().filter(|it| it.doubt == Doubt::FollowUp).map(|it| it.id).collect_set();
    if is_asking && !follow_ups.is_empty() {
        let text = format!("Depending on the answers, also: {}", Vec::from_iter(follow_ups).join(", "));
        page.styled_paragraph(ColorRole::Warning, LABEL, &text);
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

/// The claim, and the size of the harm if it is false. `None` if that was not simulated.
fn sentences(claim: &str, decisive: &[&Assumption]) -> Option<String> {
    let worst = decisive.iter().filter(|it| it.flips_verdict.is_some()).min_by_key(|it| it.severity)?;
    let affected = decisive.iter().flat_map(|it| &it.affected).collect_set();
    let downtime = decisive.iter().filter_map(|it| it.downtime).max();
    let (Some(first), Some(downtime)) =
        (affected.first(), downtime.filter(|_| worst.severity != Some(Severity::Blocks)))
    else {
        return Some(format!("{claim}. {}.", worst.consequence.as_ref()?));
    };
    let time = format_duration(downtime.as_secs_f64());
    let harm = match (affected.len(), downtime < BRIEF_DOWNTIME) {
        (1, true) => format!("{first} drops a few requests"),
        (1, false) => format!("{first} has {time} of downtime"),
        (count, true) => format!("{count} workloads drop a few requests"),
        (count, false) => format!("{count} workloads have up to {time} of downtime"),
    };
    Some(format!("{claim}. {}, {harm}.", worst.condition))
}

fn one_line(claim: &str, decisive: &[&Assumption], room: usize) -> String {
    if decisive.iter().all(|it| it.flips_verdict.is_none()) {
        return format!("{claim}; this could not be tested");
    }
    let affected = decisive.iter().flat_map(|it| &it.affected).collect_set();
    let line = |result: &str| format!("{claim}; if not, {result}");
    let named = affected.first().map(|name| line(&format!("{name} is at risk")));
    match (affected.len(), named.filter(|text| LABEL.len() + columns(text) <= room)) {
        (0, _) => line(decisive.iter().map(|it| it.effect).max().unwrap_or_default()),
        (1, Some(named)) => named,
        (1, None) => line("1 workload is at risk"),
        (count, _) => line(&format!("{} are at risk", counted(count as u64, "workload"))),
    }
}

/// Prints the next step of a result with open assumptions.
pub(crate) fn print_prompt(page: &mut Page, prompt: &Prompt) {
    page.blank_line();
    page.styled_paragraph(ColorRole::Heading, "NEXT    ", &prompt.lead);
    let command = if prompt.command.is_empty() { Vec::new() } else { shell_quoted_lines("   ", &prompt.command) };
    page.part(Weight::Lead, |page, form| {
        let lines = match form {
            Form::Long => &prompt.lines,
            Form::Short => &prompt.excerpts[0],
            Form::Line => &prompt.excerpts[1],
        };
        // A wrapped line could not be pasted.
        page.verbatim(&lines.iter().map(|line| format!("    {}", escaped(line))).collect_vec());
        if lines.len() < prompt.lines.len() {
            page.line(&format!(
                "    # … and {}, which --full shows",
                counted((prompt.lines.len() - lines.len()) as u64, "more line")
            ));
        }
        if !lines.is_empty() && !command.is_empty() {
            page.paragraph("        ", Prompt::THEN);
        }
        page.verbatim(&command);
    });
    prompt.remarks.iter().for_each(|remark| page.paragraph("        ", remark));
}
