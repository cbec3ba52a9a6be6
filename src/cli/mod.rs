//! Floor 10: people. The only floor that reads arguments, writes files and knows a terminal.
//!
//! Results go to stdout through [`terminal::Terminal`], everything else to stderr; every way to end is in
//! [`exit::Exit`].

mod advise;
mod aliases;
mod answer;
mod args;
mod baseline;
mod catalogue;
mod check;
mod class;
mod compare;
mod exit;
mod explain;
mod fidelity;
mod files;
mod guard;
mod import;
mod index;
mod init;
mod interrupt;
mod journal;
mod lab;
mod manifests;
mod manual;
mod merge;
mod pace;
mod part;
mod patch;
mod plan;
mod progress;
mod prove;
mod rare;
mod run;
mod scenarios;
mod stages;
mod stdin;
mod terminal;
mod values;
mod verify;

use std::io::Write;
use std::process::ExitCode;

use args::{Args, Command, Form, Parsed, UsageError};
use exit::{Exit, Failure};
use terminal::Terminal;

/// Reads the arguments, does what they ask for, and says how it ended.
pub fn main() -> ExitCode {
    let Parsed { args, scenario_variables } = match args::parse() {
        Ok(parsed) => parsed,
        Err(error) => return usage(&error).into(),
    };
    let mut terminal = Terminal::new(args.color, args.quiet);
    if !scenario_variables.is_empty() {
        terminal.note(&format!("note: the scenario is changed by {}", scenario_variables.join(", ")));
    }
    let seed = match &args.command {
        Command::Run(run) => Some(run.seed),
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
        | Command::Lab(_)
        | Command::List(_)
        | Command::Show(_)
        | Command::Guide { .. }
        | Command::Schema { .. }
        | Command::Completions { .. }
        | Command::Man { .. } => None,
    };
    let ended = guard::guarded(seed, || dispatch(&args, &mut terminal));
    let exit = match ended {
        // It came too late to stop anything: all is kept, and the caller still hears of it.
        Ok(_) if terminal.interrupt().happened() => Exit::Interrupted,
        Ok(exit) => exit,
        Err(failure) => {
            terminal.say(&failure.to_string());
            if args.output == Form::Json {
                // Who reads JSON learns of the failure there; where even that cannot be written, the exit code tells.
                let _ = terminal.print(&failure.json());
            }
            failure.exit()
        }
    };
    exit.into()
}

fn dispatch(args: &Args, terminal: &mut Terminal) -> Result<Exit, Failure> {
    match &args.command {
        Command::Init(init) => init::init(init, terminal),
        Command::Run(run) => run::run(args, run, terminal),
        Command::Prove(prove) => prove::prove(args, prove, terminal),
        Command::Advise(asked) => advise::advise(args, asked, terminal),
        Command::Compare(compare) => compare::compare(args, compare, terminal),
        Command::Rare(rare) => rare::rare(args, rare, terminal),
        Command::Merge(asked) => merge::merge(args, asked, terminal),
        Command::Verify(verify) => verify::verify(args, verify, terminal),
        Command::Explain(explain) => explain::explain(args, explain, terminal),
        Command::Fidelity(fidelity) => fidelity::fidelity(args, fidelity, terminal),
        Command::Check(check) => check::check(args, check, terminal),
        Command::Import(import) => import::import(args, import, terminal),
        Command::Lab(asked) => lab::lab(args, asked, terminal),
        Command::List(list) => catalogue::list(args, list, terminal),
        Command::Show(show) => catalogue::show(args, show, terminal),
        Command::Guide { page } => catalogue::guide(page.as_deref(), terminal),
        Command::Schema { of } => catalogue::schema(*of, terminal),
        Command::Completions { shell } => manual::completions(*shell, terminal),
        Command::Man { command } => manual::man(command.as_deref(), terminal),
    }
}

/// Prints help, a version or what is wrong with the arguments. A closed pipe is no error here either.
fn usage(UsageError { error, variables }: &UsageError) -> Exit {
    let _ = error.print();
    if !variables.is_empty() {
        let _ = writeln!(std::io::stderr(), "note: check these environment variables: {}", variables.join(", "));
    }
    if error.use_stderr() { Exit::BadInput } else { Exit::Holds }
}
