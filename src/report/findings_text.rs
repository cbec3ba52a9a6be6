//! What a scenario shows without a run, for a person at a terminal.

use super::page::{COLUMNS, Page, window};
use crate::prove::checks::Finding;

/// What several apps have in common: the first finding, and whom else it is true of.
pub struct Shared<'a> {
    finding: &'a Finding,
    others: Vec<&'a str>,
}

/// The findings, with those of one rule that differ only in a name put together.
pub fn shared(findings: &[Finding]) -> Vec<Shared<'_>> {
    let mut all: Vec<Shared<'_>> = Vec::new();
    for finding in findings {
        let (name, rest) = parted(&finding.message);
        let same = |one: &&mut Shared<'_>| {
            let other = one.finding;
            !name.is_empty()
                && (other.rule, &other.help) == (finding.rule, &finding.help)
                && parted(&other.message).1 == rest
        };
        match all.iter_mut().find(same) {
            Some(first) => first.others.push(name),
            None => all.push(Shared { finding, others: Vec::new() }),
        }
    }
    all
}

/// The first name in backquotes, and what is said of it.
fn parted(message: &str) -> (&str, (&str, &str)) {
    let mut parts = message.splitn(3, '`');
    let (before, name, after) = (parts.next(), parts.next(), parts.next());
    (name.unwrap_or_default(), (before.unwrap_or_default(), after.unwrap_or_default()))
}

/// The findings, two paragraphs each; nothing where there is none.
pub fn render(findings: &[Finding]) -> String {
    render_within(findings, COLUMNS)
}

/// [`render`], for a window of so many columns.
pub fn render_within(findings: &[Finding], columns: usize) -> String {
    let mut page = Page::within(window(columns), false);
    lines(&mut page, findings);
    page.finish()
}

/// The findings on a page: what is so, and the way out.
pub(super) fn lines(page: &mut Page, findings: &[Finding]) {
    /// Names that are told.
    const NAMED: usize = 6;
    for Shared { finding, others } in shared(findings) {
        page.paragraph("  note: ", &format!("{} ({})", finding.message, finding.rule));
        if !others.is_empty() {
            let names: Vec<String> = others.iter().take(NAMED).map(|name| format!("`{name}`")).collect();
            let more = match others.len().saturating_sub(NAMED) {
                0 => String::new(),
                more => format!(" and {more} more"),
            };
            page.paragraph("        ", &format!("also applies to {}{more}", names.join(", ")));
        }
        page.paragraph("        → ", &finding.help);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn forty_apps_with_the_same_flaw_are_one_finding() {
        let finding = |app: usize| Finding {
            rule: "single-replica",
            message: format!("`web-{app}` has one replica"),
            help: "two or more".to_owned(),
        };
        let findings: Vec<Finding> = (1..=40).map(finding).collect();
        let wanted = "  note: `web-1` has one replica (single-replica)
        also applies to `web-2`, `web-3`, `web-4`, `web-5`, `web-6`, `web-7` and
        33 more
        → two or more
";
        assert_eq!(render(&findings), wanted);
    }
}
