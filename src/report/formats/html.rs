//! The `html` output format: a self-contained page that replays the run.

use super::{Format, RenderedResult, ResultOrigin};
use crate::report::replay;

pub static FORMAT: Format = Format {
    name: "html",
    file: "report.html",
    about: "Self-contained HTML page that replays the run: cluster state, events with their causes, and metrics",
    of_proofs: false,
    render: render_replay_html,
};

fn render_replay_html(run_or_proof: RenderedResult<'_>, origin: ResultOrigin<'_>) -> Option<String> {
    let RenderedResult::Run(outcome, Some(trace)) = run_or_proof else { return None };
    replay::render(outcome, trace, origin.command)
}
