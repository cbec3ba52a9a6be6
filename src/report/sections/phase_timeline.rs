//! Text timeline of an upgrade. Each node or node group gets one line: label, start time, duration and a bar of phase
//! letters.

use crate::base::Collect;
use crate::report::figures::{clock, format_duration};
use crate::report::history::overlap::visible_phases;
use crate::report::safe::padded;
use crate::sim::outcome::Step;

/// The columns that a line of the text timeline needs for everything except its bar of phase letters.
const TIMELINE_LINE_NON_BAR_WIDTH_CHARS: usize = 38;
pub(crate) const NODE_LABEL_WIDTH_COLUMNS: usize = 14;

/// The letter for each upgrade phase, in the order in which a node goes through them. The names are those of
/// `StepPhase`.
pub(crate) const PHASE_LETTERS: [(&str, char); 12] = [
    ("premarked", 'p'),
    ("surge-wait", 'w'),
    ("cordoned", 'c'),
    ("draining", 'd'),
    ("detaching", 'x'),
    ("transition", 't'),
    ("booting", 'b'),
    ("joining", 'j'),
    ("gate", 'g'),
    ("soak", 's'),
    ("rollback", 'r'),
    ("rebalancing", 'z'),
];

/// A phase name for a legend, followed by its meaning unless the name is self-explanatory.
pub(crate) fn upgrade_phase_legend_label(phase: &str) -> String {
    let meaning = match phase {
        "premarked" => "preparing",
        "surge-wait" => "waiting for surge nodes",
        "detaching" => "leaving load balancers",
        "transition" => "replacing or upgrading",
        "gate" => "health check",
        "soak" => "timed wait",
        "rebalancing" => "removed to even out zones",
        _ => return phase.to_owned(),
    };
    format!("{phase} ({meaning})")
}

/// The width in characters of the bars in the text timeline of upgrade phases, for a page that is `columns` wide.
pub(crate) const fn phase_bar_columns(columns: usize) -> usize {
    columns.saturating_sub(TIMELINE_LINE_NON_BAR_WIDTH_CHARS)
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct PhaseBar<'a> {
    pub(crate) node_or_group: &'a str,
    /// Phases as (name, start, end) in seconds. An unfinished phase lasts until the end of the run.
    pub(crate) phases: Vec<(&'a str, f64, f64)>,
    /// Whether a phase was still in progress when the run ended.
    pub(crate) is_unfinished: bool,
}

impl PhaseBar<'_> {
    pub(crate) fn start(&self) -> f64 {
        self.phases.iter().map(|&(_, start, _)| start).fold(f64::INFINITY, f64::min)
    }
    pub(crate) fn end(&self) -> f64 {
        self.phases.iter().map(|&(_, _, end)| end).fold(0.0, f64::max)
    }

    /// Formats the label, start time, duration, and a bar of `columns` cells that spans the time from `from` to `to`.
    pub(crate) fn format_line(&self, from: f64, to: f64, columns: usize) -> String {
        let label = padded(self.node_or_group, NODE_LABEL_WIDTH_COLUMNS);
        let (start, duration) = (clock(self.start()), format_duration(self.end() - self.start()));
        format!("  {label} {start:>7} {duration:>11}  {}", self.format_bar(from, to, columns))
    }

    /// Formats the time from `from` to `to` as up to `columns` letters. Each letter stands for the upgrade phase that
    /// fills most of its time slice.
    fn format_bar(&self, from: f64, to: f64, columns: usize) -> String {
        let step = ((to - from) / columns as f64).max(1e-9);
        let bar: String =
            (0..columns).map(|cell| self.dominant_phase_letter(from + step * cell as f64, step)).collect();
        bar.trim_end_matches('·').to_owned()
    }

    fn dominant_phase_letter(&self, start: f64, step: f64) -> char {
        let mut best = ('·', 0.0);
        for &(phase, from, to) in &self.phases {
            let overlap = to.min(start + step) - from.max(start);
            // A phase of zero duration in this time slice counts as a tiny overlap, so that it is shown if no other
            // phase is.
            let is_instant_in_slice = from == to && (start..start + step).contains(&from);
            let overlap = if is_instant_in_slice { step * 1e-6 } else { overlap };
            if overlap > best.1 {
                best = (phase_letter(phase), overlap);
            }
        }
        best.0
    }
}

/// The letter for a phase name, or `?` for an unknown phase.
pub(crate) fn phase_letter(phase: &str) -> char {
    PHASE_LETTERS.iter().find(|(name, _)| *name == phase).map_or('?', |&(_, letter)| letter)
}

/// Groups the steps into one bar for each node or node group, in the order of their first step.
pub(crate) fn phase_bars(steps: &[Step], end: f64) -> Vec<PhaseBar<'_>> {
    let mut index: std::collections::BTreeMap<&str, usize> = std::collections::BTreeMap::new();
    let mut bars: Vec<PhaseBar<'_>> = Vec::new();
    for step in steps {
        let bar_index = *index.entry(&step.unit).or_insert_with(|| {
            bars.push(PhaseBar { node_or_group: &step.unit, phases: Vec::new(), is_unfinished: false });
            bars.len() - 1
        });
        bars[bar_index].phases.push((&step.phase, step.start_s, step.end_s.unwrap_or(end)));
        bars[bar_index].is_unfinished |= step.end_s.is_none();
    }
    for bar in &mut bars {
        let phases = bar.phases.iter().map(|&(phase, from, to)| ((from, to), phase)).collect_vec();
        bar.phases = visible_phases(&phases).into_iter().map(|((from, to), phase)| (phase, from, to)).collect_vec();
    }
    // Omit the bars of finished steps that took no time, such as a node pool's health check that passed immediately.
    bars.retain(|bar| bar.is_unfinished || bar.end() > bar.start());
    bars
}

#[cfg(test)]
mod tests {
    use super::*;

    fn make_upgrade_step(unit: &str, phase: &str, start_s: f64, end_s: Option<f64>) -> Step {
        Step { unit: unit.to_owned(), phase: phase.to_owned(), start_s, end_s }
    }

    #[test]
    fn bar_cell_shows_the_phase_that_covers_most_of_its_time() {
        let steps = [
            make_upgrade_step("n1", "draining", 0.0, Some(20.0)),
            make_upgrade_step("n1", "booting", 20.0, Some(46.0)),
            make_upgrade_step("n2", "draining", 40.0, None),
        ];
        let bars = phase_bars(&steps, 46.0);
        assert_eq!(bars.len(), 2);
        assert_eq!(bars[0].format_bar(0.0, 46.0, 46), format!("{}{}", "d".repeat(20), "b".repeat(26)));
        assert_eq!(bars[1].format_bar(0.0, 46.0, 46), format!("{}{}", "·".repeat(40), "d".repeat(6)));
        assert!(bars[1].is_unfinished && !bars[0].is_unfinished);
    }

    #[test]
    fn each_phase_has_a_unique_letter() {
        let mut letters: Vec<char> = PHASE_LETTERS.iter().map(|&(_, letter)| letter).collect();
        letters.sort_unstable();
        letters.dedup();
        assert_eq!(letters.len(), PHASE_LETTERS.len());
        assert_eq!(phase_letter("unheard-of"), '?');
    }
}
