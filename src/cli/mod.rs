//! Command-line interface: the only layer that parses arguments, writes files and uses the terminal.
//!
//! Results go to stdout through `Terminal`, and everything else to stderr. `Exit` lists the exit codes.

mod args;
mod commands;
mod environment;
mod exit;
mod input;
mod interrupt;
mod output;
mod pages;
mod panic_guard;
mod result;
mod storage;
mod values;
mod watch;

use std::io::Write;
use std::process::ExitCode;

use args::{Args, Command, OutputFormat};
use commands::{
    advise, catalogue, check, compare, explain, fidelity, guide, import, init, lab, manual, merge, prove, rare, run,
    shell, verify,
};
use environment::{ParsedCliArgs, UsageError};
use exit::{Exit, Failure};
use output::terminal::Terminal;
pub use pages::Page;

/// Parses the arguments, runs the command and returns its exit code. `pages` are those of the manual.
pub fn main(pages: &[Page]) -> ExitCode {
    let ParsedCliArgs { args, env_vars_affecting_scenario: scenario_variables } = match environment::parse_cli_args() {
        Ok(parsed) => parsed,
        Err(error) => return print_usage(&error).into(),
    };
    let mut terminal = Terminal::new(&args);
    if !scenario_variables.is_empty() {
        terminal.print_note(&format!("note: the scenario is changed by {}", scenario_variables.join(", ")));
    }
    let seed = match &args.command {
        Command::Run(run) => run.seed,
        Command::Shell(shell) => Some(shell.seed),
        Command::Init(_)
        | Command::Prove(_)
        | Command::Advise(_)
        | Command::Compare(_)
        | Command::Rare(_)
        | Command::Merge(_)
        | Command::Verify(_)
        | Command::Explain(_)
        | Command::Fidelity(_)
        | Command::Check(_)
        | Command::Import(_)
        | Command::Measure(_)
        | Command::Lab(_)
        | Command::List(_)
        | Command::Show(_)
        | Command::Guide(_)
        | Command::Schema { .. }
        | Command::Completions { .. }
        | Command::Man { .. } => None,
    };
    let result = panic_guard::catch_panic(seed, || run_subcommand(&args, pages, &mut terminal));
    let exit = match result {
        // A command without a search may finish although Ctrl-C was pressed.
        Ok(_) if terminal.ctrl_c_flag().is_set() => Exit::Interrupted,
        Ok(exit) => exit,
        Err(failure) => {
            if let (Failure::Unfinished { report, .. }, OutputFormat::Text) = (&failure, args.output) {
                let _ = terminal.print_report(report);
            }
            terminal.print_stderr(&failure.to_string());
            if args.output == OutputFormat::Json {
                // Print the error as JSON on stdout too. A failed write is ignored, because the exit code reports the
                // error anyway.
                let _ = terminal.print(&failure.to_json());
            }
            failure.exit_code()
        }
    };
    exit.into()
}

fn run_subcommand(args: &Args, pages: &[Page], terminal: &mut Terminal) -> Result<Exit, Failure> {
    match &args.command {
        #[cfg(feature = "playground")]
        Command::Init(init) if !init.answer.is_empty() => {
            commands::answer::run(&init.answer[0], &init.answer[1], terminal)
        }
        Command::Init(init) => init::run_init_command(init, terminal),
        Command::Run(run) => run::run(args, run, terminal),
        Command::Prove(prove) => prove::run_prove_command(args, prove, None, terminal),
        Command::Advise(asked) => advise::run_advise_command(args, asked, terminal),
        Command::Compare(compare) => compare::run_compare_command(args, compare, None, terminal),
        Command::Shell(flags) => shell::run(args, flags, terminal),
        Command::Rare(rare) => rare::estimate_rare_failure(args, rare, terminal),
        Command::Merge(asked) => merge::run_merge_command(args, asked, terminal),
        Command::Verify(verify) => verify::run_verify_command(args, verify, terminal),
        Command::Explain(explain) => explain::run_explain_command(args, explain, terminal),
        Command::Fidelity(fidelity) => fidelity::run_fidelity_command(args, fidelity, terminal),
        Command::Check(check) => check::run_check_command(args, check, terminal),
        Command::Import(import) => import::run_import_command(args, import, terminal),
        #[cfg(unix)]
        Command::Measure(flags) => commands::measure::run(args, flags, terminal),
        #[cfg(not(unix))]
        Command::Measure(_) => Err(Failure::with_help(
            "`rollproof measure` needs Unix signals, which this system does not have",
            "run it on Linux, on macOS or in WSL",
        )),
        Command::Lab(asked) => lab::run_lab_command(args, asked, terminal),
        Command::List(list) => catalogue::run_list_command(args, list, pages, terminal),
        Command::Show(show) => catalogue::run_show_command(args, show, terminal),
        Command::Guide(flags) => guide::run(flags, pages, terminal),
        Command::Schema { of } => catalogue::print_schema(*of, terminal),
        Command::Completions { shell } => manual::print_completion_script(*shell, terminal),
        Command::Man { command } => manual::print_man_page(command.as_deref(), terminal),
    }
}

/// Prints help, the version or a usage error. Write errors, such as a closed pipe, are ignored.
fn print_usage(UsageError { error, env_vars_in_use: variables }: &UsageError) -> Exit {
    let _ = error.print();
    if !variables.is_empty() {
        let _ = writeln!(std::io::stderr(), "note: check these environment variables: {}", variables.join(", "));
    }
    if error.use_stderr() { Exit::BadInput } else { Exit::Success }
}
