//! The probability of something rare, for a person at a terminal.

use super::figures::{count, counted};
use super::look::Look;
use super::page::{Page, Tone};
use crate::prove::rare::RareFound;
use crate::sim::outcome::Verdict;

/// The page for a window: 80 columns where nobody says otherwise; one line break at the end of each line.
pub fn render(found: &RareFound, look: impl Into<Look>) -> String {
    let mut page = Page::new(look);
    let [low, high] = found.interval;
    let percent = found.confidence * 100.0;
    let figure =
        format!("probability {:.2e} ({percent}% confidence interval: {low:.2e} to {high:.2e})", found.probability);
    match (found.bound, found.verdict) {
        (_, Verdict::Undecided) if found.probability == 0.0 => {
            page.toned(Tone::Doubt, "? NO ESTIMATE: ", "the event did not occur in any run")
        }
        (None, _) => page.toned(Tone::Good, "", &figure),
        (Some(bound), Verdict::Holds) => page.toned(Tone::Good, &format!("✓ BELOW {bound}: "), &figure),
        (Some(bound), Verdict::Refuted) => page.toned(Tone::Bad, &format!("✗ ABOVE {bound}: "), &figure),
        (Some(bound), Verdict::Undecided) => {
            page.toned(Tone::Doubt, &format!("? UNDECIDED for bound {bound}: "), &figure)
        }
    }
    page.paragraph("  event: ", &found.of);
    page.paragraph(
        "  ",
        &format!(
            "scenario {}; counted until the upgrade ends or the simulated time limit is reached",
            found.scenario.name
        ),
    );
    page.heading("LEVELS", &format!("totals over {}", counted(found.replicates, "independent replicate")));
    for level in &found.levels {
        let share = level.reached as f64 / level.runs.max(1) as f64;
        let share = if share < 0.001 && share > 0.0 { format!("{share:.2e}") } else { format!("{share:.4}") };
        let line =
            format!("  {:<22} {:>10} of {:>10} runs  {share}", level.what, count(level.reached), count(level.runs));
        page.line(&line);
    }
    page.paragraph(
        "  ",
        "Multilevel splitting: the runs of each level continue from the states that reached the previous level, with \
         new random times for rate-based faults. The confidence interval is approximate (Student's t over the \
         replicates).",
    );
    page.finish()
}
