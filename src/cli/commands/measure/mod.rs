//! `rollproof measure`: starts and stops the user's server, and prints or saves the facts that this shows.

mod facts;
mod report;

use crate::cli::args::Args;
use crate::cli::args::measure::MeasureArgs;
use crate::cli::exit::{Exit, Failure};
use crate::cli::output::progress::Medium;
use crate::cli::output::terminal::Terminal;
use crate::cli::result::print_result;
use crate::config::escaped;
use crate::measure::{self, Error, Options, Outcome};
use facts::Entry;

/// Stands for the workload's name in a printed entry if the user gave none.
const UNNAMED_WORKLOAD: &str = "NAMESPACE/NAME";

pub(crate) fn run(args: &Args, flags: &MeasureArgs, terminal: &mut Terminal) -> Result<Exit, Failure> {
    let options = options(args, flags)?;
    let workload = flags.workload.as_deref().unwrap_or(UNNAMED_WORKLOAD);
    if let Some(file) = &flags.facts {
        facts::check(file, workload)?;
    }
    let interrupt = terminal.ctrl_c_flag();
    interrupt.catch_termination().map_err(|error| Failure::Internal { message: error.to_string(), seed: None })?;
    if terminal.progress_medium() == Some(Medium::Bar) {
        terminal.print_note(&format!("starting the server, and waiting for it on port {}", flags.port));
    }
    let report = measure::measure(&options, interrupt.flag()).map_err(|error| match error {
        Error::Unusable { problem, help } => Failure::with_help(&escaped(&problem), help),
        Error::Interrupted => Failure::Interrupted("the server was killed, and no facts were written".to_owned()),
    })?;
    if report.is_port_open {
        terminal.print_stderr(&format!(
            "warning: port {} is still open, in a process that rollproof cannot stop\n  \
             help: stop it, and give the server or `docker run` itself as the command",
            flags.port
        ));
    }
    let entry = match &report.outcome {
        Outcome::Measured(measurement) => Some(Entry::new(workload, measurement)),
        Outcome::NeverAnswered(_) | Outcome::ExitedEarly(_) => None,
    };
    let target = flags.facts.as_deref().zip(entry.as_ref());
    let saved = target.map_or(Ok(Vec::new()), |(file, entry)| facts::merge(file, entry));
    for note in saved.iter().flatten() {
        terminal.print_stderr(&format!("note: {}", escaped(note)));
    }
    let json = report::json(flags, &report, entry.as_ref());
    print_result(args, terminal, &json, |_| report::text(flags, &report, entry.as_ref()), saved.map(drop))?;
    if let Some((file, _)) = target {
        terminal.print_written_path(file);
    }
    Ok(if entry.is_some() { Exit::Success } else { Exit::Inconclusive })
}

fn options<'a>(args: &Args, flags: &'a MeasureArgs) -> Result<Options<'a>, Failure> {
    let unknown = |name| Failure::unknown_name("signal", name, "use a name such as TERM, QUIT or INT");
    let signal = flags.signal.as_deref().map(|name| measure::parse_signal(name).ok_or_else(|| unknown(name)));
    let no_command = || Failure::with_help("the command is missing", "give the server's command after `--`");
    let (program, arguments) = flags.server.split_first().ok_or_else(no_command)?;
    Ok(Options {
        program,
        arguments,
        port: flags.port,
        method: &flags.method,
        path: &flags.path,
        slow_path: flags.slow_path.as_deref(),
        signal: signal.transpose()?,
        grace: flags.grace,
        start_timeout: flags.start_timeout,
        shows_output: args.verbose,
    })
}
