//! `rollproof guide`: lists, prints and searches the manual.

use std::io::{self, IsTerminal};

use crate::base::Collect;
use crate::cli::args::GuideArgs;
use crate::cli::exit::{Exit, Failure};
use crate::cli::output::terminal::Terminal;
use crate::cli::output::{markdown, pager};
use crate::cli::pages::{self, Page, sections};
use crate::config::{escaped, nearest};
use crate::report::layout::safe::fit;

pub(crate) fn run(flags: &GuideArgs, manual: &[Page], terminal: &mut Terminal) -> Result<Exit, Failure> {
    let look = terminal.color_and_width();
    let is_terminal = io::stdout().is_terminal();
    let text = match &flags.page {
        Some(link) if is_terminal || look.color => {
            markdown::render(read(manual, link)?, manual, look.clamped_columns(), look.color)
        }
        Some(link) => read(manual, link)?.to_owned(),
        None if flags.search.is_empty() => contents(manual),
        None => search_results(manual, &flags.search, look.clamped_columns()),
    };
    if text.is_empty() {
        terminal.print_note(&format!("no section of the manual contains `{}`", escaped(&flags.search.join(" "))));
        return Ok(Exit::CheckFailed);
    }
    if !(is_terminal && pager::show(&text)) {
        terminal.print(&text)?;
    }
    Ok(Exit::Success)
}

fn contents(manual: &[Page]) -> String {
    let width = manual.iter().map(|page| page.name.len()).max().unwrap_or_default();
    let rows = manual.iter().map(|page| format!("  {:<width$}  {}\n", page.name, page.about)).collect_vec();
    rows.concat() + "\nRead a page with `rollproof guide PAGE`, or `rollproof guide --search WORD...`.\n"
}

/// The Markdown of a page or a section.
pub(super) fn read(manual: &[Page], link: &str) -> Result<&'static str, Failure> {
    let Some((page, anchor)) = pages::locate(manual, link) else {
        let help = match nearest(link, pages::names(manual)) {
            Some(meant) => format!("did you mean `{meant}`?"),
            None => "run `rollproof guide` to list the pages, or add --search to look for the word".to_owned(),
        };
        return Err(Failure::unknown_name("guide page", link, &help));
    };
    if anchor.is_empty() {
        return Ok(page.text);
    }
    sections::text(page, anchor).ok_or_else(|| {
        let sections = sections::of(page);
        let help = match nearest(anchor, sections.iter().map(|section| section.anchor.as_str())) {
            Some(meant) => format!("did you mean `{}#{meant}`?", page.name),
            None => format!("run `rollproof guide {}` to read the whole page", page.name),
        };
        Failure::unknown_name("section", anchor, &help)
    })
}

fn search_results(manual: &[Page], words: &[String], columns: usize) -> String {
    let entry = |(line, section): (&str, sections::Section)| {
        format!("{}\n    {}\n", section.link(), fit(line.trim_start_matches(['#', ' ']), columns - 4))
    };
    sections::search(manual, words).into_iter().map(entry).collect_vec().concat()
}
