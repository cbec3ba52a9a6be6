//! The layout that `show` gives a rule or an assumption.

use crate::report::layout::safe::wrapped;

/// A page with a title, and each row that has a text beside its label.
pub(super) fn labelled(title: &str, rows: &[(&str, Option<&str>)], columns: usize) -> String {
    const LABEL_COLUMNS: usize = 15;
    let mut page = wrapped(title, columns).join("\n") + "\n\n";
    for (label, text) in rows.iter().filter_map(|(label, text)| Some((label, (*text)?))) {
        let lines = wrapped(text, columns.saturating_sub(LABEL_COLUMNS + 1));
        let text = lines.join(&format!("\n {:LABEL_COLUMNS$}", ""));
        page += &format!("{:LABEL_COLUMNS$} {text}\n", format!("  {label}"));
    }
    page
}
