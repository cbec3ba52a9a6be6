//! `rollproof completions` and `rollproof man`: what shells and `man` know of the command, made of its own arguments.

use clap::CommandFactory;
use clap_complete::{Shell, generate};
use clap_mangen::Man;

use super::args::Args;
use super::exit::{Exit, Failure};
use super::terminal::Terminal;

/// Prints the script that completes the command's words in a shell.
pub(crate) fn completions(shell: Shell, terminal: &mut Terminal) -> Result<Exit, Failure> {
    let mut script = Vec::new();
    generate(shell, &mut Args::command(), "rollproof", &mut script);
    terminal.print(&String::from_utf8_lossy(&script))?;
    Ok(Exit::Holds)
}

/// Prints the page of the command, or of one of its commands, for `man`.
pub(crate) fn man(of: Option<&str>, terminal: &mut Terminal) -> Result<Exit, Failure> {
    let mut all = Args::command();
    // Hands the options that all commands have to each of them.
    all.build();
    let command = match of {
        None => all,
        Some(name) => match all.find_subcommand(name) {
            Some(found) => found.clone(),
            None => {
                let names: Vec<&str> = all.get_subcommands().map(clap::Command::get_name).collect();
                let help = format!("valid commands: {}", names.join(", "));
                return Err(Failure::unknown("command", name, &help));
            }
        },
    };
    let mut page = Vec::new();
    Man::new(command).render(&mut page).map_err(|error| Failure::output("<stdout>", &error))?;
    terminal.print(&String::from_utf8_lossy(&page))?;
    Ok(Exit::Holds)
}
