//! Advice for a person at a terminal: whether the plan can hold, what to change, what each change does and costs.

use super::figures::{about, count, counted, length, listed};
use super::page::{COLUMNS, Page, Tone, window};
use super::text::Style;
use super::{caveats, command, safe};
use crate::prove::advise::{Advice, Came, Needed};
use crate::sim::outcome::Verdict;

/// Apps named for one change; the others are counted.
const APPS: usize = 8;

/// Manifests named for one change.
const FILES: usize = 3;

/// The page, of 80 columns.
pub fn render(advice: &Advice, style: &Style) -> String {
    render_within(advice, style, COLUMNS)
}

/// [`render`], for a window of so many columns.
pub fn render_within(advice: &Advice, style: &Style, columns: usize) -> String {
    let mut page = Page::within(window(columns), style.color);
    let with_changes = match changes(advice).len() {
        0 => "without changes".to_owned(),
        count => format!("with {}", counted(count as u64, "change")),
    };
    let (tone, head) = match (advice.verdict, advice.changes.is_empty()) {
        (Verdict::Holds, _) => (Tone::Good, format!("✓ HOLDS {with_changes}: ")),
        (Verdict::Undecided, _) => (Tone::Doubt, format!("? UNDECIDED {with_changes}: ")),
        (Verdict::Refuted, true) => (Tone::Bad, "✗ NO FIX FOUND: ".to_owned()),
        (Verdict::Refuted, false) => (Tone::Doubt, "? IMPROVED, but still failing: ".to_owned()),
    };
    page.toned(tone, &head, &format!("{}, {}", advice.scenario.name, advice.strategy));
    if let Some(objection) = advice.caveats.objection().filter(|_| advice.verdict == Verdict::Undecided) {
        page.paragraph("  ", &objection);
    }
    page.paragraph("  before: ", &told(&advice.before));
    if !advice.changes.is_empty() {
        page.paragraph("  after:  ", &told(&advice.after));
    }
    caveats::section(&mut page, &advice.caveats, &advice.existing_problems, advice.verdict);
    if !advice.changes.is_empty() {
        page.heading("CHANGE", "most effective first");
    }
    for alike in changes(advice) {
        change(&mut page, advice, &alike);
    }
    if !advice.remains.is_empty() {
        page.heading("REMAINS", "problems that none of the tested changes fixed");
        for remains in &advice.remains {
            page.paragraph(&format!("  {}: ", remains.of), &remains.why);
        }
    }
    if !style.command.is_empty() {
        page.gap();
        page.verbatim(&command::lines("reproduce:", &style.command));
    }
    page.finish()
}

fn told(came: &Came) -> String {
    let failing = match came.failing {
        0 => format!("0 of {} failed", counted(came.seeds, "seed")),
        failing => format!("{} of {} failed", count(failing), counted(came.seeds, "seed")),
    };
    let lost = match came.lost {
        0 => "no requests lost".to_owned(),
        lost => {
            format!("{} lost in total, at risk for up to {} per run", counted(lost, "request"), length(came.exposed_s))
        }
    };
    format!("{failing}, {lost}; the upgrade takes up to {}", about(came.seconds))
}

/// The changes, those of the same key and value together.
fn changes(advice: &Advice) -> Vec<Vec<&Needed>> {
    let mut all: Vec<Vec<&Needed>> = Vec::new();
    for change in &advice.changes {
        let alike = |other: &&mut Vec<&Needed>| key(other[0]) == key(change) && other[0].value == change.value;
        match all.iter_mut().find(alike) {
            Some(others) => others.push(change),
            None => all.push(vec![change]),
        }
    }
    all
}

/// The key below its app's table.
fn key(change: &Needed) -> &str {
    let table = change.path.find(&change.of).map_or(0, |at| at + change.of.len());
    change.path[table..].trim_start_matches('.')
}

/// `key = value`, with an explanation where the TOML alone would mislead: `readiness = {}` adds a probe.
fn assignment(shown_key: &str, change: &Needed) -> String {
    let adds_probe = key(change) == "readiness" && change.value == "{}";
    let note = if adds_probe { " (adds a readiness probe with default settings)" } else { "" };
    format!("{shown_key} = {}{note}", change.value)
}

/// The names of the workloads that need the same change; beyond the first few, only their number.
fn workloads(alike: &[&Needed]) -> String {
    const NAMED: usize = 3;
    let names: Vec<&str> = alike.iter().map(|change| change.of.as_str()).collect();
    match names.len() > NAMED + 1 {
        true => format!("{} and {} more workloads", names[..NAMED].join(", "), names.len() - NAMED),
        false => listed(&names),
    }
}

/// Where the workloads stand whose field it is; of many the first ones. A field of another kind of object names that kind.
fn places(advice: &Advice, alike: &[&Needed]) -> String {
    if !alike[0].field.starts_with("spec.") {
        return String::new();
    }
    let known: Vec<&str> =
        alike.iter().filter_map(|change| advice.places.get(&change.of)).map(String::as_str).collect();
    match known.len() {
        0 => String::new(),
        all if all > FILES => {
            format!(" in {} and {}", known[..FILES].join(", "), counted((all - FILES) as u64, "more manifest"))
        }
        _ => format!(" in {}", known.join(", ")),
    }
}

fn change(page: &mut Page, advice: &Advice, alike: &[&Needed]) {
    let first = alike[0];
    let shown = alike.iter().take(APPS).map(|change| change.of.as_str()).collect::<Vec<_>>().join(", ");
    page.paragraph("  ", &assignment(key(first), first));
    let more = if alike.len() > APPS {
        format!(" and {}", counted((alike.len() - APPS) as u64, "more workload"))
    } else {
        String::new()
    };
    page.paragraph("      for: ", &format!("{shown}{more}"));
    page.paragraph("      effect: ", first.about);
    page.paragraph("      cost: ", first.cost);
    if first.without.seeds > 0 && alike.len() == 1 {
        page.paragraph("      without this change: ", &told(&first.without));
    }
    if !first.field.is_empty() {
        page.paragraph("      manifest: ", &format!("{}{}", first.field, places(advice, alike)));
    }
}

/// What to do next about a run that did not hold, one line each: what was tried on its seed, and what it did.
pub fn next(advice: &Advice) -> Vec<String> {
    let set = |alike: &Vec<&Needed>| match alike.len() {
        1 => assignment(&alike[0].path, alike[0]),
        _ => format!("{} for {}", assignment(key(alike[0]), alike[0]), workloads(alike)),
    };
    let sets: Vec<String> = changes(advice).iter().map(set).collect();
    let mut lines = Vec::new();
    if !sets.is_empty() {
        let comes = match (advice.holds(), advice.after.lost) {
            (true, _) => "With this change, the run passes with the same seed".to_owned(),
            (false, 0) => {
                let describe = |of: &str| match of {
                    "limit" => "a simulation limit is reached".to_owned(),
                    "gap" | "assumption" => "unsimulated or assumed input could hide a failure".to_owned(),
                    _ if crate::observe::laws::find(of).is_some() => format!("the `{of}` check still fails"),
                    _ => format!("workload `{of}` is still at risk of dropping requests"),
                };
                let failing: Vec<String> = advice.remains.iter().map(|remains| describe(&remains.of)).collect();
                let failing = if failing.is_empty() { "the run still fails".to_owned() } else { listed(&failing) };
                format!("With this change, no requests are lost, but {failing}")
            }
            (false, lost) => {
                format!(
                    "With this change, the run loses {} instead of {}",
                    counted(lost, "request"),
                    count(advice.before.lost)
                )
            }
        };
        lines.push(format!("Set {}. {comes}. Run `rollproof advise` to test it on more seeds.", sets.join("; ")));
    }
    lines.extend(
        advice.remains.iter().take(1).map(|remains| format!("No fix found for `{}`: {}.", remains.of, remains.why)),
    );
    lines.into_iter().map(|line| safe::escaped(&line).into_owned()).collect()
}
