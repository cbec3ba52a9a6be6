//! A self-contained HTML page that replays a run, with inline styles, script and data.
//!
//! The data is JSON in an element that browsers do not execute, and the script inserts only text, never markup. The
//! page's content security policy forbids all network access.

mod changes;
mod data;
mod events;
mod findings;

use super::charts::timeline;
use super::safe::escape_html;
use crate::observe::trace::Trace;
use crate::sim::Outcome;

const REPLAY_PAGE_HTML_TEMPLATE: &str = include_str!("page.html");
const REPLAY_PAGE_CSS: &str = include_str!("page.css");
const REPLAY_PAGE_JAVASCRIPT: &str = concat!(include_str!("page.js"), include_str!("findings.js"));

/// Renders the replay page. `command` reproduces the run. Returns `None` only because of a bug, since no I/O is
/// involved.
pub fn render(outcome: &Outcome, trace: &Trace, command: &str) -> Option<String> {
    let replay_data = data::replay_data(outcome, trace, command);
    let timeline_svg = timeline::svg(outcome, trace).ok()?;
    let parts = [
        ("title", escape_html(&replay_data.head.title)),
        ("style", REPLAY_PAGE_CSS.to_owned()),
        ("picture", timeline_svg),
        ("data", escape_embedded_json(&serde_json::to_string(&replay_data).ok()?)),
        ("script", REPLAY_PAGE_JAVASCRIPT.to_owned()),
    ];
    Some(fill_template(REPLAY_PAGE_HTML_TEMPLATE, &parts))
}

/// Replaces the `{{name}}` placeholders in a template. Inserted text is not scanned for further placeholders.
fn fill_template(page: &str, parts: &[(&str, String)]) -> String {
    let mut pieces = page.split("{{");
    let mut text = pieces.next().unwrap_or_default().to_owned();
    for piece in pieces {
        let (name, rest) = piece.split_once("}}").unwrap_or(("", piece));
        text.extend(parts.iter().filter(|(part, _)| *part == name).map(|(_, part)| part.as_str()));
        text.push_str(rest);
    }
    text
}

/// Escapes JSON for embedding in a `<script>` element, so that it cannot open or close a tag.
fn escape_embedded_json(json: &str) -> String {
    let mut text = String::with_capacity(json.len());
    for c in json.chars() {
        match c {
            '<' | '>' | '&' | '\u{2028}' | '\u{2029}' => text.push_str(&format!("\\u{:04x}", u32::from(c))),
            c => text.push(c),
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn placeholders_inside_inserted_text_are_not_expanded() {
        let parts = [("a", "{{b}}".to_owned()), ("b", "B".to_owned())];
        assert_eq!(fill_template("<{{a}}|{{b}}|{{c}}>", &parts), "<{{b}}|B|>");
    }

    #[test]
    fn embedded_json_cannot_close_the_script_element() {
        assert_eq!(escape_embedded_json("\"</script>&\u{2028}\""), "\"\\u003c/script\\u003e\\u0026\\u2028\"");
    }
}
