//! The limits of a verdict as sentences, for a reader who does not run the command.

use super::{escape_html, note, prose};
use crate::base::Collect;
use crate::scenario::guesses::FACTS_FILE;
use crate::sim::result::caveats::{Assumption, Caveats, Coverage};

/// The most entries of each list. The JSON result has all.
const MAX_ITEMS: usize = 20;

/// Lists gaps, assumptions, unused input and the problems that the cluster already had. Empty if there are none.
pub(crate) fn render(caveats: &Caveats, existing_problems: &[String]) -> String {
    let gaps = |accepted: bool| caveats.input_gaps().filter(move |gap| gap.accepted == accepted);
    let assumed = |flips: Option<bool>| {
        let own = caveats.assumptions.iter().filter(|it| it.flips_verdict == flips);
        own.map(sentences).collect_vec()
    };
    let open = [
        (
            "Not simulated, and could hide a failure",
            gaps(false).map(|gap| format!("{}. To resolve this: {}", gap.located_message(), gap.fix)).collect_vec(),
        ),
        ("Assumed, and the result depends on it", assumed(Some(true))),
    ];
    let others = [
        ("Assumed; a worse value was tested and does no harm", assumed(Some(false))),
        ("Assumed, and not tested with a worse value", assumed(None)),
        ("Not simulated, and accepted", gaps(true).map(|gap| gap.located_message()).collect_vec()),
        ("Not judged", Vec::from_iter(coverage(caveats.coverage))),
        ("Coverage", caveats.left_out.clone()),
        ("Input that was not used", caveats.unused.clone()),
        ("Commands that failed without stopping the runbook", caveats.failed_commands.clone()),
        ("Problems before the upgrade", existing_problems.to_vec()),
    ];
    let mut html: String = open.iter().map(|(title, items)| list(title, items)).collect();
    let others: String = others.iter().map(|(title, items)| list(title, items)).collect();
    if let Some(prompt) = caveats.prompt.as_ref().filter(|prompt| !prompt.lines.is_empty()) {
        html += &note(&prompt.lead);
        html += &format!("<pre>{}</pre>\n", prompt.lines.iter().map(|line| escape_html(line)).collect_vec().join("\n"));
        return html + &others;
    }
    html += &others;
    if caveats.assumptions.iter().any(|assumption| assumption.fact.is_some()) {
        html += &note(&format!("State the real values in `{FACTS_FILE}` to replace assumptions."));
    }
    html
}

fn sentences(assumption: &Assumption) -> String {
    let consequence = assumption.consequence.as_ref().map(|text| format!(" {text}."));
    format!("{}.{}", assumption.message, consequence.unwrap_or_default())
}

fn coverage(coverage: Coverage) -> Option<String> {
    let Coverage { workloads, with_clients, .. } = coverage;
    let lack = coverage.what_the_rest_lack();
    (with_clients < workloads).then(|| {
        format!("Requests are judged for {with_clients} of {workloads} workloads, because the rest have {lack}.")
    })
}

fn list(title: &str, items: &[String]) -> String {
    if items.is_empty() {
        return String::new();
    }
    let more = (items.len() > MAX_ITEMS).then(|| format!("and {} more in `result.json`", items.len() - MAX_ITEMS));
    let items: String = items.iter().take(MAX_ITEMS).chain(&more).map(|it| format!("<li>{}</li>", prose(it))).collect();
    format!("<h3>{title}</h3>\n<ul class=\"prose\">{items}</ul>\n")
}
