//! `rollproof rare`: estimates the probability of a failure that is too rare for plain random sampling.

use crate::api::json;
use crate::cli::args::simulation::RareFailureEstimationArgs;
use crate::cli::args::{Args, OutputFormat};
use crate::cli::exit::{Exit, Failure, run_failure, search_error_to_failure};
use crate::cli::input::source::load_scenario;
use crate::cli::output::terminal::Terminal;
use crate::cli::watch::{NOTHING_WRITTEN, Watch};
use crate::config::escaped;
use crate::prove::rare::{RareEvent, RareEventError, RareEventOptions, estimate, has_rates};
use crate::report::terminal::rare_text;
use crate::scenario::loading::load::Scenario;
use crate::search::runs::batch::NoJournal;
use crate::sim::drivers::complete;
use crate::sim::simulation::RunOptions;

pub(crate) fn estimate_rare_failure(
    args: &Args,
    options: &RareFailureEstimationArgs,
    terminal: &mut Terminal,
) -> Result<Exit, Failure> {
    let scenario = load_scenario(&options.input, terminal)?;
    terminal.print_warnings(&scenario);
    if let Some(gap) = scenario.gaps.iter().find(|gap| !gap.accepted) {
        return Err(Failure::Inconclusive(format!(
            "part of the input is not simulated: {}; fix it, or ignore it with --accept {}",
            gap.message, gap.id
        )));
    }
    refuse_unfinished_runbook(&scenario)?;
    let distance = RareEvent::named(&options.of, &scenario).map_err(|error| {
        let help = match &error {
            RareEventError::Unknown { nearest: Some(meant), .. } => format!("did you mean `{}`?", escaped(meant)),
            RareEventError::Unknown { nearest: None, .. } => {
                "use --of etcd-quorum, or --of ready:NAME with the name of a workload".to_owned()
            }
            RareEventError::Hidden { .. } => {
                "use --of ready:NAME to estimate the probability that workload NAME has no Ready pod".to_owned()
            }
        };
        Failure::with_help(&escaped(&error.to_string()), &help)
    })?;
    if !has_rates(&scenario) {
        let help = "add a [[fault]] with a mean time between failures, such as target = \"each\", every = \"90d\"";
        let message = "`rare` needs a randomly recurring fault, but no fault in this scenario sets `every`";
        return Err(Failure::with_help(message, help));
    }
    let RareFailureEstimationArgs { effort, replicates, confidence, bound, .. } = *options;
    let rare_options = RareEventOptions { distance, effort, replicates, confidence, bound };
    let watch = Watch::start(terminal);
    let estimated =
        watch.search(terminal, options.jobs, &mut NoJournal, |work| estimate(&scenario, &rare_options, work));
    let estimated = watch.finish(terminal, estimated.map_err(search_error_to_failure), NOTHING_WRITTEN)?;
    match args.output {
        OutputFormat::Json => terminal.print(&json::render(&estimated))?,
        OutputFormat::Text => {
            terminal.print_report(&rare_text::render_estimate(&estimated, terminal.color_and_width()))?
        }
    }
    Ok(estimated.found.verdict.into())
}

/// The commands after one that cannot be simulated would go untested.
fn refuse_unfinished_runbook(scenario: &Scenario) -> Result<(), Failure> {
    if scenario.runbook().is_none() {
        return Ok(());
    }
    let run = complete::run(scenario, 1, RunOptions::default()).map_err(|error| run_failure(&error, 1))?;
    match run.outcome.unfinished_command().filter(|_| run.outcome.upgrade.is_halted()) {
        Some(why) => Err(Failure::Inconclusive(why.to_owned())),
        None => Ok(()),
    }
}
