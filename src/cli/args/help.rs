//! The layout of the help: commands in groups, and only the usual commands and options under `-h`.

use std::fmt::Write;

use clap::{Arg, Command};

use super::examples;

/// The headings of the command list, each with its commands. `-h` leaves out the last group.
const COMMAND_GROUPS: [(&str, &[&str]); 5] = [
    ("Check an upgrade", &["run", "advise", "compare", "prove", "explain"]),
    ("Describe your cluster", &["import", "measure", "init", "check"]),
    ("Learn", &["guide", "lab", "shell", "list", "show"]),
    ("Set up your shell", &["completions"]),
    ("Advanced", &["verify", "merge", "rare", "fidelity", "schema", "man"]),
];

/// The long options that `-h` lists for every command that has them.
const USUAL_OPTIONS: [&str; 6] = ["context", "render", "from", "to", "strategy", "set"];

/// The global options that `-h` lists.
const USUAL_GLOBAL_OPTIONS: [&str; 2] = ["output", "full"];

/// The other long options that `-h` lists, by command. A command without a row lists all of its own.
const USUAL_OPTIONS_BY_COMMAND: [(&str, &[&str]); 9] = [
    ("run", &["max-downtime", "accept", "baseline", "facts", "seeds", "write"]),
    ("advise", &["max-downtime", "keep", "apply", "patch"]),
    ("compare", &["strategies", "vary", "seeds", "write"]),
    ("prove", &["faults", "kinds", "bound", "max-chance", "time-budget", "write"]),
    ("import", &["namespace", "print-command"]),
    ("measure", &["port", "path", "workload", "facts"]),
    ("check", &["resolved"]),
    ("rare", &["of", "bound"]),
    ("shell", &["runbook", "seed"]),
];

/// The command as `--help` and `help` print it.
pub(crate) fn long(root: Command) -> Command {
    let root = with_variable_rule(root);
    let options = root.clone().help_template("{options}").render_long_help();
    let heading = root.get_styles().get_header();
    let ending = root.get_after_help().cloned().unwrap_or_default();
    let rest = format!("{heading}Global options:{heading:#}\n{}\n{ending}", options.ansi());
    with_grouped_commands(root, &COMMAND_GROUPS).after_help(rest)
}

/// States the rule for environment variables at the end of the help, in place of a line for each option.
fn with_variable_rule(command: Command) -> Command {
    let command = command.mut_args(hide_regular_variable).mut_subcommands(with_variable_rule);
    if command.get_arguments().all(|arg| arg.get_env().is_none()) {
        return command;
    }
    let examples = command.get_after_help().cloned().unwrap_or_default();
    command.after_help(format!("{examples}\n\n{}", examples::VARIABLES_HELP))
}

fn hide_regular_variable(arg: Arg) -> Arg {
    let option = arg.get_long().unwrap_or_default();
    let regular_name = format!("ROLLPROOF_{}", option.to_uppercase().replace('-', "_"));
    let is_regular = arg.get_env().is_some_and(|name| name == regular_name.as_str());
    arg.hide_env(is_regular)
}

/// The command as `-h` prints it. It is good only for printing help.
pub(crate) fn short(root: Command) -> Command {
    let root = root
        .mut_args(|arg| shorten(arg, &|long| USUAL_GLOBAL_OPTIONS.contains(&long)))
        .mut_subcommands(with_usual_options);
    let [usual_groups @ .., _] = COMMAND_GROUPS;
    with_grouped_commands(root, &usual_groups).after_help(examples::ROOT_SHORT_HELP_EXAMPLES)
}

fn with_grouped_commands(root: Command, groups: &[(&str, &[&str])]) -> Command {
    let (heading, literal) = (root.get_styles().get_header(), root.get_styles().get_literal());
    let width = root.get_subcommands().map(|command| command.get_name().len()).max().unwrap_or_default();
    let mut template = "{about}\n\n{usage-heading} {usage}".to_owned();
    for (title, names) in groups {
        let _ = write!(template, "\n\n{heading}{title}:{heading:#}");
        for command in names.iter().filter_map(|name| root.find_subcommand(name)) {
            let (name, about) = (command.get_name(), command.get_about().cloned().unwrap_or_default());
            let _ = write!(template, "\n  {literal}{name:<width$}{literal:#}  {about}");
        }
    }
    root.help_template(template + "{after-help}")
}

fn with_usual_options(command: Command) -> Command {
    let own = USUAL_OPTIONS_BY_COMMAND.iter().find(|(name, _)| *name == command.get_name()).map(|(_, own)| *own);
    let is_usual = |long: &str| own.is_none_or(|own| own.contains(&long) || USUAL_OPTIONS.contains(&long));
    command.mut_args(|arg| shorten(arg, &is_usual)).mut_subcommands(with_usual_options)
}

fn shorten(arg: Arg, is_usual: &dyn Fn(&str) -> bool) -> Arg {
    let is_hidden = arg.get_long().is_some_and(|long| !is_usual(long));
    arg.hide(is_hidden).hide_env(true).help_heading(None)
}
