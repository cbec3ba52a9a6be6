//! Answers the questions that a report prints, as a user does: by removing the `#` of one value for each key.

/// The indented lines after `NEXT`.
pub fn printed(report: &str) -> String {
    let lines = report.lines().skip_while(|line| !line.starts_with("NEXT"));
    let lines = lines.take_while(|line| !line.is_empty()).filter_map(|line| line.strip_prefix("    "));
    lines.filter(|line| !line.starts_with(' ')).map(|line| format!("{line}\n")).collect()
}

/// The key of a commented assignment, and the values that its line offers.
fn offer(line: &str) -> Option<(&str, Vec<&str>)> {
    let (key, values) =
        line.trim_end_matches("  # or").strip_prefix("# ")?.split_once(" = ").filter(|(key, _)| !key.contains(' '))?;
    let (first, others) = values.split_once("  # or ").unwrap_or((values, ""));
    Some((key, [first].into_iter().chain(others.split(", ").filter(|it| !it.is_empty())).collect()))
}

/// `text` with the value that `pick` selects for each key.
pub fn chosen(text: &str, mut pick: impl FnMut(&[&str]) -> usize) -> String {
    let mut answered = String::new();
    let mut lines = text.lines().peekable();
    while let Some(line) = lines.next() {
        let Some((key, mut values)) = offer(line) else {
            answered += &format!("{line}\n");
            continue;
        };
        while let Some(next) = lines.next_if(|next| offer(next).is_some_and(|(other, _)| other == key)) {
            values.extend(offer(next).into_iter().flat_map(|(_, more)| more));
        }
        answered += &format!("{key} = {}\n", values[pick(&values)]);
    }
    answered
}

/// `text` with the answers under which a sound workload holds.
pub fn favourable(text: &str) -> String {
    const FAVOURABLE: [&str; 3] = ["\"new\"", "\"drain\"", "\"generic\""];
    chosen(text, |values| values.iter().position(|value| FAVOURABLE.contains(value)).unwrap_or(0))
}
