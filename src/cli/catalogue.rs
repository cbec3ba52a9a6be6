//! `rollproof list`, `show`, `guide` and `schema`: the built-in reference documentation.

use rollproof::config::{Entry, manual_within, nearest};
use rollproof::observe::laws;
use rollproof::report::compare_formats::{self, ComparisonFormat};
use rollproof::report::formats;
use rollproof::report::safe::{escaped, wrapped};
use rollproof::scenario::shipped;
use rollproof::strategy::{beside, catalog, delivery};
use rollproof::{fault, guide, scenario};
use serde_json::json;

use super::aliases::{self, Scope};
use super::args::{Args, Form, Kind, List, SchemaOf, Show};
use super::exit::{Exit, Failure};
use super::scenarios;
use super::terminal::Terminal;

/// How each upgrade strategy differs from similar ones in simulation. Generated and checked by `tests/strategies`.
const DIFFERENCES: &str = include_str!("../strategy/differences.md");

/// A category of `rollproof list`, such as strategies or faults, and its entries.
struct Shelf {
    kind: Kind,
    name: &'static str,
    things: Vec<Thing>,
}

/// An entry of `rollproof list`, with its summary and the manual that `rollproof show` prints.
pub(super) struct Thing {
    pub(super) name: String,
    pub(super) about: String,
    pub(super) manual: String,
}

impl Thing {
    fn of(entry: &'static Entry, columns: usize) -> Thing {
        let manual = manual_within(entry, columns);
        Thing { name: entry.name.to_owned(), about: entry.about.to_owned(), manual }
    }
}

/// Output width: based on the terminal's width for text, and fixed for JSON.
fn columns(args: &Args, terminal: &Terminal) -> usize {
    match args.output {
        Form::Text => terminal.look().columns.clamp(60, 130),
        Form::Json => 80,
    }
}

/// All categories and their entries, with manuals wrapped to `columns`.
fn shelves(columns: usize) -> Vec<Shelf> {
    let shelf = |kind, name, things| Shelf { kind, name, things };
    let strategies = catalog::CATALOG.iter().map(|strategy| Thing::of(strategy.entry, columns));
    let rollouts = delivery::CATALOG.iter().map(|tool| Thing::of(tool.entry, columns));
    let faults = fault::CATALOG.iter().map(|fault| Thing::of(fault.entry, columns));
    let actors = beside::CATALOG.iter().map(|actor| Thing::of(actor.entry, columns));
    let laws = laws::CATALOG.iter().map(|law| Thing::of(&law.entry, columns));
    let of_compare = |format: &ComparisonFormat| format!("`compare --write {}` writes {}.\n", format.name, format.file);
    let formats = formats::CATALOG.iter().map(|format| Thing {
        name: format.name.to_owned(),
        about: format.about.to_owned(),
        manual: format!("{}: {}\n\nWritten to {} by `--write {}`", format.name, format.about, format.file, format.name)
            + if format.of_proofs { ". Supported by `run` and `prove`.\n" } else { ". Supported by `run` only.\n" }
            + &compare_formats::find(format.name).map(of_compare).unwrap_or_default(),
    });
    let only_of_compare = compare_formats::CATALOG.iter().filter(|format| formats::find(format.name).is_none());
    let formats = formats.chain(only_of_compare.map(|format| Thing {
        name: format.name.to_owned(),
        about: format.about.to_owned(),
        manual: format!("{}: {}\n\n{}", format.name, format.about, of_compare(format)),
    }));
    vec![
        shelf(Kind::Strategies, "strategies", strategies.collect()),
        shelf(Kind::Scenarios, "scenarios", scenarios::shelf(columns)),
        shelf(Kind::Rollouts, "rollouts", rollouts.collect()),
        shelf(Kind::Faults, "faults", faults.collect()),
        shelf(Kind::Actors, "actors", actors.collect()),
        shelf(Kind::Laws, "laws", laws.collect()),
        shelf(Kind::Formats, "formats", formats.collect()),
    ]
}

/// The entries of all categories.
pub(super) fn entries(columns: usize) -> Vec<Thing> {
    shelves(columns).into_iter().flat_map(|shelf| shelf.things).collect()
}

/// Prints the name and summary of each entry in the requested categories.
pub(crate) fn list(args: &Args, list: &List, terminal: &mut Terminal) -> Result<Exit, Failure> {
    let asked = |shelf: &Shelf| list.kind.is_none_or(|kind| kind == shelf.kind);
    let columns = columns(args, terminal);
    let shelves: Vec<Shelf> = shelves(columns).into_iter().filter(asked).collect();
    let differences = args.verbose && list.kind == Some(Kind::Strategies);
    let page = match args.output {
        Form::Text if differences => DIFFERENCES.to_owned(),
        Form::Text => as_text(&shelves, list.kind.is_none(), columns),
        Form::Json => as_json(&shelves),
    };
    terminal.print(&page)?;
    Ok(Exit::Holds)
}

fn as_text(shelves: &[Shelf], heads: bool, columns: usize) -> String {
    let mut page = String::new();
    for shelf in shelves {
        if heads {
            // `laws` is the released JSON key.
            let heading = if shelf.kind == Kind::Laws { "invariants" } else { shelf.name };
            page.push_str(&format!("{}\n", heading.to_uppercase()));
        }
        page.push_str(&lines(&shelf.things, columns));
    }
    page
}

/// Formats entries as two columns: the name and the wrapped summary.
pub(super) fn lines(things: &[Thing], columns: usize) -> String {
    let longest = things.iter().map(|thing| thing.name.len()).max().unwrap_or_default();
    let mut page = String::new();
    for thing in things {
        for (index, line) in wrapped(&thing.about, columns.saturating_sub(longest + 4)).iter().enumerate() {
            let name = if index == 0 { thing.name.as_str() } else { "" };
            page.push_str(&format!("  {name:<longest$}  {line}\n"));
        }
    }
    page
}

fn as_json(shelves: &[Shelf]) -> String {
    let members = |shelf: &Shelf| -> Vec<serde_json::Value> {
        shelf.things.iter().map(|thing| json!({ "name": thing.name, "about": thing.about })).collect()
    };
    let all: serde_json::Map<String, serde_json::Value> =
        shelves.iter().map(|shelf| (shelf.name.to_owned(), members(shelf).into())).collect();
    format!("{:#}\n", serde_json::Value::from(all))
}

/// Prints the manual of one strategy, scenario, fault or other entry.
pub(crate) fn show(args: &Args, show: &Show, terminal: &mut Terminal) -> Result<Exit, Failure> {
    let columns = columns(args, terminal);
    let mut things = entries(columns);
    // Scenarios in subdirectories are not among the entries.
    things.extend(scenarios::find(&show.name, columns));
    let names: Vec<&str> = things.iter().map(|thing| thing.name.as_str()).collect();
    let name = aliases::resolve(Scope::Entry, &show.name, &names);
    let Some(thing) = things.iter().find(|thing| Some(thing.name.as_str()) == name) else {
        let meant = nearest(&show.name, names).or_else(|| shipped::meant(&show.name));
        return Err(unknown("name", &show.name, meant, "rollproof list"));
    };
    note_alias(&show.name, &thing.name, terminal);
    let page = match args.output {
        Form::Text => thing.manual.clone(),
        Form::Json => {
            let page = json!({ "name": thing.name, "about": thing.about, "manual": thing.manual });
            format!("{page:#}\n")
        }
    };
    terminal.print(&page)?;
    Ok(Exit::Holds)
}

/// Tells the user which real name an alias was resolved to.
fn note_alias(term: &str, name: &str, terminal: &Terminal) {
    if term != name {
        terminal.note(&format!("note: showing `{}`, the closest match for `{}`", escaped(name), escaped(term)));
    }
}

/// Prints a page of the guide, or the list of them.
pub(crate) fn guide(page: Option<&str>, terminal: &mut Terminal) -> Result<Exit, Failure> {
    let names: Vec<&str> = guide::PAGES.iter().map(|page| page.name).collect();
    let text = match page {
        None => {
            let line = |page: &guide::Page| format!("  {:<12} {}\n", page.name, page.about);
            guide::PAGES.iter().map(line).collect::<String>() + "\nRead a page with `rollproof guide PAGE`.\n"
        }
        Some(name) => {
            match guide::find(name).or_else(|| aliases::resolve(Scope::Page, name, &names).and_then(guide::find)) {
                Some(page) => {
                    note_alias(name, page.name, terminal);
                    page.text.to_owned()
                }
                None => {
                    let meant = nearest(name, names);
                    let help = meant.map_or("run `rollproof guide` to list the pages".to_owned(), |one| {
                        format!("did you mean `{one}`?")
                    });
                    return Err(Failure::unknown("guide page", name, &help));
                }
            }
        }
    };
    terminal.print(&text)?;
    Ok(Exit::Holds)
}

/// Prints a JSON Schema.
pub(crate) fn schema(of: SchemaOf, terminal: &mut Terminal) -> Result<Exit, Failure> {
    let schema = match of {
        SchemaOf::Scenario => scenario::schema(),
        SchemaOf::Result => rollproof::sim::outcome::schema(),
    };
    terminal.print(&format!("{schema:#}\n"))?;
    Ok(Exit::Holds)
}

/// Fails if no upgrade strategy has this name, and suggests the closest one.
pub(crate) fn known_strategy(name: &str) -> Result<(), Failure> {
    match catalog::find(name) {
        Ok(_) => Ok(()),
        Err(error) => Err(unknown("strategy", &error.name, error.nearest, "rollproof list strategies")),
    }
}

/// The error for an unknown name. Suggests `meant` if given, or else the command `where_to_look`.
pub(super) fn unknown(what: &str, name: &str, meant: Option<&str>, where_to_look: &str) -> Failure {
    let help = match meant {
        Some(meant) => format!("did you mean `{meant}`?"),
        None => format!("run `{where_to_look}` to see the valid names"),
    };
    Failure::Input(format!("error: unknown {what} `{}`\n  help: {help}", escaped(name)))
}
