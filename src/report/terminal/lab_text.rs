//! Terminal output of the `lab` commands: the list of labs, instructions, hints, check results and solutions.

use super::look::Look;
use super::page::{Page, Tone};
use crate::lab::{CATALOG, Checked, Lab, changes};
use crate::report::figures::timed;
use crate::report::safe::escaped;

/// Lists all labs.
pub fn list(look: impl Into<Look>) -> String {
    let mut page = Page::new(look);
    page.styled_line(Tone::Head, &format!("      {:<48} {:<15} minutes", "lab", "chapter 18"), "");
    for (place, lab) in CATALOG.iter().enumerate() {
        page.line(&format!("{:>4}  {:<48} {:<15} {:>7}", place + 1, lab.title, lab.chapter, lab.minutes));
    }
    page.blank_line();
    page.line("Start the first lab with `rollproof lab start 1 lab-1`.");
    page.finish()
}

/// The instructions for a lab that was started in `folder`, where `file` is the one to edit.
pub fn begin((number, lab): (usize, &Lab), folder: &str, file: &str, look: impl Into<Look>) -> String {
    let mut page = Page::new(look);
    page.styled_line(Tone::Head, &format!("Lab {number}: {}", lab.title), "");
    page.blank_line();
    for line in lab.text.lines() {
        page.line(line);
    }
    page.blank_line();
    page.line(&format!(
        "Book reference: chapter 18, {}. Estimated time: {} minutes. To try this on a real cluster:",
        lab.chapter, lab.minutes
    ));
    page.blank_line();
    for line in lab.real.lines() {
        page.line(&format!("    {line}"));
    }
    let folder = escaped(folder);
    page.blank_line();
    page.paragraph("", &format!("Edit {folder}/{file}, then run: rollproof lab check {folder}"));
    page.paragraph("", &format!("For a hint, run: rollproof lab hint {folder}"));
    page.finish()
}

/// A hint, with its number and the total number of hints.
pub fn hint((number, of): (usize, usize), hint: &str, look: impl Into<Look>) -> String {
    let mut page = Page::new(look);
    page.line(&format!("Hint {number} of {of}: {hint}"));
    page.finish()
}

/// The result of `lab check`.
pub fn checked((number, lab): (usize, &Lab), checked: &Checked, folder: &str, look: impl Into<Look>) -> String {
    let mut page = Page::new(look);
    match checked {
        Checked::Passed => page.styled_line(Tone::Good, &format!("✓ lab {number} passes: "), lab.title),
        Checked::Changed(paths) => {
            page.styled_line(
                Tone::Bad,
                &format!("✗ lab {number}: "),
                "this lab does not allow changes to these keys; restore them",
            );
            paths.iter().for_each(|path| page.paragraph("    ", path));
            let open =
                if lab.open.is_empty() { "no scenario keys in this lab".to_owned() } else { lab.open.join(", ") };
            page.paragraph("  ", &format!("You may change: {open}."));
        }
        Checked::Unanswered(questions) => {
            page.styled_line(Tone::Bad, &format!("✗ lab {number}: "), "these answers are missing or incorrect");
            for question in questions {
                page.paragraph("    ", &format!("{}: {}", question.key, question.asks));
            }
        }
        Checked::Fails(why, found) => {
            page.styled_line(Tone::Bad, &format!("✗ lab {number} still fails: "), "the goal is not met");
            page.paragraph("  ", why);
            for line in found.iter().flat_map(|found| &found.chain) {
                page.paragraph("    ", &timed(line));
            }
        }
    }
    if !matches!(checked, Checked::Passed) {
        page.paragraph("  ", &format!("For a hint, run: rollproof lab hint {}", escaped(folder)));
    }
    page.finish()
}

/// The solutions of these labs with their explanations, each with whether it passed its check.
pub fn answers(tried: &[((usize, &Lab), bool)], look: impl Into<Look>) -> String {
    let mut page = Page::new(look);
    for (place, ((number, lab), passes)) in tried.iter().enumerate() {
        if place > 0 {
            page.blank_line();
        }
        page.styled_line(Tone::Head, &format!("Lab {number}: {}", lab.title), "");
        for change in changes(lab.start, lab.solution) {
            page.line(&format!("    {change}"));
        }
        for question in lab.questions {
            page.line(&format!("    {} = \"{}\"", question.key, question.answer));
        }
        match passes {
            true => page.styled_line(Tone::Good, "  ✓ ", "this solution was just checked and passes"),
            false => page.styled_line(Tone::Bad, "  ✗ ", "this solution fails its check; this is a bug in rollproof"),
        }
        page.paragraph("  ", lab.why);
    }
    page.finish()
}
