//! The PROBES section of a run's text report: the results of synthetic probes.

use crate::report::figures::{count, counted, length};
use crate::report::layout::page::Page;
use crate::report::safe::escaped;
use crate::sim::Outcome;
use crate::sim::outcome::ProbeFigures;

const MAX_LISTED_PROBE_TARGETS: usize = 9;

/// Prints the results of the synthetic probes, if the scenario has any.
pub(crate) fn print_probes_section(page: &mut Page, outcome: &Outcome) {
    if outcome.probes.is_empty() {
        return;
    }
    page.heading("PROBES", &counted(outcome.probes.len() as u64, "synthetic probe"));
    for (name, targets) in &outcome.probes {
        for (target, figures) in targets.iter().take(MAX_LISTED_PROBE_TARGETS) {
            page.paragraph("  ", &probe_summary_line(&format!("{} to {}", escaped(name), escaped(target)), figures));
        }
        page.append_omitted_count("  ", targets.len().saturating_sub(MAX_LISTED_PROBE_TARGETS), " targets");
    }
}

fn probe_summary_line(label: &str, probe_stats: &ProbeFigures) -> String {
    let mut said = format!("{label}: {} sent, {} failed", count(probe_stats.sent), count(probe_stats.failed));
    if let Some([first, last]) = probe_stats.failed_sent_s {
        let after = length(probe_stats.fail_after_s);
        said.push_str(&format!(" (sent between {first:.3} s and {last:.3} s, each failing within {after})"));
    }
    said.push_str(&format!(", {} slow", count(probe_stats.slow)));
    if let Some([gap, since]) = probe_stats.longest_ok_gap_s {
        said.push_str(&format!(", longest gap between successes {gap:.3} s (starting at {since:.3} s)"));
    }
    said
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::report::terminal::text::{Style, render};
    use crate::report::tests::fixtures;

    #[test]
    fn probes_section_appears_only_with_synthetic_probes() {
        let mut outcome = fixtures::passing_outcome();
        assert!(!render(&outcome, None, &Style::default()).contains("PROBES"));
        let figures = ProbeFigures {
            sent: 150,
            ok: 98,
            failed: 52,
            longest_ok_gap_s: Some([1.1503, 19.999]),
            failed_sent_s: Some([20.016, 21.123]),
            fail_after_s: 7.0002,
            ..ProbeFigures::default()
        };
        let targets = BTreeMap::from([("master-1".to_owned(), figures)]);
        outcome.probes = BTreeMap::from([("puts".to_owned(), targets)]);
        let page = render(&outcome, None, &Style::default());
        let section = "PROBES  1 synthetic probe\n  puts to master-1: 150 sent, 52 failed";
        assert!(page.contains(section), "{page}");
        let unwrapped = page.split_whitespace().collect::<Vec<_>>().join(" ");
        assert!(unwrapped.contains("longest gap between successes 1.150 s (starting at 19.999 s)"), "{page}");
    }
}
