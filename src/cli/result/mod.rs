//! Writes a result in the requested formats, and prints it even if that fails, so that a full disk does not lose the
//! verdict.

pub(super) mod additions;
pub(super) mod prompt;
mod regions;

use crate::api::json;
use crate::report::formats::{Format, RenderedResult, ResultOrigin, reproduce, sarif};
use crate::report::layout::look::TerminalStyle;
use crate::report::terminal::gate_text;
use crate::report::terminal::text::{self, Style};
use crate::sim::drivers::complete::FinishedRun;
use crate::sim::result::findings::Finding;
use crate::sim::result::gate::Gate;
use crate::sim::result::invariants::InvariantResult;
use crate::sim::result::outcome::Verdict;
use crate::sim::result::replay::Replay;
use crate::sim::result::status::Workload;
use serde::Serialize;

use self::regions::RegionFinder;
use crate::cli::args::simulation::ScenarioArgs;
use crate::cli::args::{Args, OutputFormat};
use crate::cli::exit::{Exit, Failure};
use crate::cli::input::source;
use crate::cli::output::terminal::Terminal;
use crate::cli::storage::files::OutputDir;

/// Prints a result as JSON or as the text from `render_text`, then returns `save_result`, the outcome of saving its
/// files. If saving failed, the JSON result is merged into the error, so that stdout holds a single document.
pub(crate) fn print_result(
    args: &Args,
    terminal: &mut Terminal,
    value: &impl Serialize,
    render_text: impl FnOnce(&Terminal) -> String,
    mut save_result: Result<(), Failure>,
) -> Result<(), Failure> {
    match (args.output, &mut save_result) {
        (OutputFormat::Text, Ok(()) | Err(Failure::Output { .. })) => terminal.print_report(&render_text(terminal))?,
        (OutputFormat::Json, Ok(())) => terminal.print(&json::render(value))?,
        (OutputFormat::Json, Err(Failure::Output { unsaved_result: result, .. })) => {
            *result = serde_json::from_str(&json::render(value)).unwrap_or_default();
        }
        (_, Err(_)) => {}
    }
    save_result
}

/// The verdict that decides the exit code: that of the gate (`--baseline` or `--fail-on`), if there is one.
pub(crate) fn exit_verdict(verdict: Verdict, gate: Option<&Gate>) -> Verdict {
    gate.map_or(verdict, |gate| gate.result.as_verdict())
}

/// Prints the decision of the gate, if there is one, and returns the exit code.
pub(crate) fn conclude(
    args: &Args,
    terminal: &mut Terminal,
    verdict: Verdict,
    gate: Option<&Gate>,
) -> Result<Exit, Failure> {
    let Some(gate) = gate else { return Ok(verdict.into()) };
    let style = terminal.color_and_width();
    match args.output {
        OutputFormat::Text => terminal.print(&gate_text::render(gate, style, terminal.detail()))?,
        OutputFormat::Json => terminal
            .print_note(gate_text::render(gate, TerminalStyle { color: false, ..style }, terminal.detail()).trim()),
    }
    Ok(gate.result.as_verdict().into())
}

/// Renders the text report of a run for this terminal. `command` reproduces the run.
pub(crate) fn render_run_report(terminal: &Terminal, run: &FinishedRun, command: Vec<String>) -> String {
    let TerminalStyle { color, columns } = terminal.color_and_width();
    text::screen(&run.outcome, run.trace.as_ref(), &Style { color, command }, columns, terminal.detail())
}

/// Writes the files of `--write` to a folder that already has the copy of the scenario. `command` repeats the result.
pub(crate) fn write_formats(
    folder: &OutputDir,
    formats: &[&Format],
    result: RenderedResult<'_>,
    input: &ScenarioArgs,
    command: &[String],
) -> Result<(), Failure> {
    let origin = ResultOrigin { path: &source::scenario_path_for_reports(input, folder), command: &reproduce(command) };
    for format in formats {
        let text = if format.name == sarif::FORMAT.name {
            let mut regions = RegionFinder::new(input, folder);
            Some(sarif::render(result, origin, &mut |location| regions.find(location)))
        } else {
            (format.render)(result, origin)
        };
        text.iter().try_for_each(|text| folder.write(format.file, text.as_bytes()))?;
    }
    Ok(())
}

/// The replays of a result, which do not name the input yet.
pub(crate) fn replays<'a>(
    findings: &'a mut [Finding],
    invariants: &'a mut [InvariantResult],
    workloads: &'a mut [Workload],
) -> impl Iterator<Item = &'a mut Replay> {
    let of_findings = findings.iter_mut().flat_map(|finding| &mut finding.replay);
    let of_invariants = invariants.iter_mut().flat_map(|result| &mut result.replay);
    let worst_runs = workloads.iter_mut().flat_map(|workload| &mut workload.worst_run);
    of_findings.chain(of_invariants).chain(worst_runs.map(|run| &mut run.replay))
}
