//! Why a plan is refuted: the reason that counts most at the top of the page, the others below.

use super::figures::{instant, timed};
use super::page::{Page, Tone};
use crate::sim::Outcome;
use crate::sim::outcome::Reason;

/// Reasons shown.
const REASONS: usize = 5;
/// Steps of a chain shown: so many from its root, so many before its end.
const CHAIN: (usize, usize) = (3, 4);
/// The same at the top, where the next step has to fit the screen, too.
const SHORT: (usize, usize) = (1, 4);
/// The law that users feel.
const LOSS: &str = "no-loss";

/// The reason to begin with: what was lost, rather than what could have been.
fn first(reasons: &[Reason]) -> Option<usize> {
    let lost = reasons.iter().position(|reason| reason.law == LOSS);
    lost.or(if reasons.is_empty() { None } else { Some(0) })
}

/// The reasons that the simulation found. Gaps and assumptions come last, and are shown under the verdict instead.
pub(super) fn simulated(outcome: &Outcome) -> &[Reason] {
    &outcome.reasons[..outcome.reasons.partition_point(|reason| !reason.is_caveat())]
}

/// The section that explains the verdict.
pub(super) fn why(page: &mut Page, outcome: &Outcome) {
    let reasons = simulated(outcome);
    let Some(first) = first(reasons) else { return };
    let more = match reasons.len() - 1 {
        0 => String::new(),
        1 => "(1 more reason under ALSO)".to_owned(),
        more => format!("({more} more reasons under ALSO)"),
    };
    page.heading("WHY", &more);
    told(page, &outcome.reasons[first], SHORT);
    if let Some(blocker) = &outcome.upgrade.blocker {
        page.paragraph("    blocked by: ", blocker);
    }
}

/// The section of the other reasons; nothing where there is none.
pub(super) fn others(page: &mut Page, outcome: &Outcome) {
    let first = first(simulated(outcome));
    let others = simulated(outcome).iter().enumerate().filter(|(index, _)| Some(*index) != first);
    let others: Vec<&Reason> = others.map(|(_, reason)| reason).collect();
    if others.is_empty() {
        return;
    }
    page.heading("ALSO", "");
    others.iter().take(REASONS - 1).for_each(|reason| told(page, reason, CHAIN));
    page.more("  ", others.len().saturating_sub(REASONS - 1), "");
}

fn told(page: &mut Page, reason: &Reason, shown: (usize, usize)) {
    page.toned(Tone::Bad, &format!("  ✗ {}", reason.law), &format!(" at {}", instant(reason.at_s)));
    page.paragraph("    ", &reason.message);
    chain(page, &reason.cause, shown);
}

/// A causal chain, root first; of a long one the middle is left out.
fn chain(page: &mut Page, cause: &[String], (first, last): (usize, usize)) {
    let left_out = cause.len().saturating_sub(first + last);
    for (index, line) in cause.iter().enumerate() {
        if left_out > 1 && (first..cause.len() - last).contains(&index) {
            if index == first {
                page.more("      ", left_out, " events");
            }
            continue;
        }
        page.paragraph(if index == 0 { "      " } else { "    → " }, &timed(line));
    }
}
