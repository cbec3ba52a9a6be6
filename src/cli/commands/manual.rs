//! `rollproof completions` and `rollproof man`: shell completions and man pages, generated from the clap definitions.

use clap::CommandFactory;
use clap_complete::{Shell, generate};
use clap_mangen::Man;

use crate::base::Collect;
use crate::cli::args::Args;
use crate::cli::exit::{Exit, Failure};
use crate::cli::output::terminal::Terminal;

pub(crate) fn print_completion_script(shell: Shell, terminal: &mut Terminal) -> Result<Exit, Failure> {
    let mut script = Vec::new();
    generate(shell, &mut Args::command(), "rollproof", &mut script);
    terminal.print(&String::from_utf8_lossy(&script))?;
    Ok(Exit::Success)
}

pub(crate) fn print_man_page(subcommand: Option<&str>, terminal: &mut Terminal) -> Result<Exit, Failure> {
    let mut root_command = Args::command();
    // clap's `build` copies the global options into each subcommand, so that their manual pages list them.
    root_command.build();
    let command = match subcommand {
        None => root_command,
        Some(name) => root_command.find_subcommand(name).cloned().ok_or_else(|| {
            let names = root_command.get_subcommands().map(clap::Command::get_name).collect_vec();
            Failure::unknown_name("command", name, &format!("valid commands: {}", names.join(", ")))
        })?,
    };
    let mut page = Vec::new();
    Man::new(command).render(&mut page).map_err(|error| Failure::from_output_write_error("<stdout>", &error))?;
    terminal.print(&String::from_utf8_lossy(&page))?;
    Ok(Exit::Success)
}
