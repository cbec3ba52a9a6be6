//! What became of the users' requests: what was lost, how, and whose it was.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use super::figures::{count, counted, expected, length};
use super::page::Page;
use super::safe::padded;
use crate::sim::Outcome;
use crate::sim::outcome::Share;
use crate::world::messages::fact::Loss;

/// Apps and client groups shown.
const SHARES: usize = 5;
/// Columns of the longest bar of losses.
const LOSS_BAR: u64 = 14;

/// The section of requests.
pub(super) fn section(page: &mut Page, outcome: &Outcome) {
    let requests = &outcome.requests;
    if requests.lost == 0 && requests.exposed_s <= 0.0 {
        page.heading(
            "REQUESTS",
            &format!("{} sent, none lost, never at risk of dropping requests", count(requests.sent)),
        );
        others(page, outcome);
        return;
    }
    let share = 100.0 * requests.lost as f64 / (requests.sent.max(1)) as f64;
    page.heading("LOST", &format!("{} of {} ({share:.4}%)", count(requests.lost), counted(requests.sent, "request")));
    let most = requests.by_cause.values().copied().max().unwrap_or_default().max(1);
    for (cause, lost) in largest_first(&requests.by_cause) {
        let cells = (u128::from(lost) * u128::from(LOSS_BAR)).div_ceil(u128::from(most)) as usize;
        let bar = "█".repeat(cells);
        page.line(&format!("  {} {:>11}  {bar:<14}  {}", padded(cause, 15), count(lost), in_words(cause)));
    }
    let (exposed, outage) = (length(requests.exposed_s), length(requests.longest_outage_s));
    let average = expected(requests.expected_lost);
    page.paragraph("  ", &format!("at risk for {exposed}; expected loss {average} requests; longest outage {outage}"));
    shares(page, "by workload", &requests.by_app);
    if requests.by_client.len() > 1 {
        shares(page, "by client", &requests.by_client);
    }
    others(page, outcome);
}

/// What happened to a request that was lost so; nothing for a way that this version does not know.
fn in_words(cause: &str) -> &'static str {
    Loss::ALL.into_iter().find(|loss| loss.name() == cause).map_or("", Loss::meaning)
}

/// The causes, the costliest first; those that cost nothing are left out.
fn largest_first(by_cause: &BTreeMap<String, u64>) -> Vec<(&str, u64)> {
    let mut causes: Vec<(&str, u64)> =
        by_cause.iter().filter(|&(_, &lost)| lost > 0).map(|(cause, &lost)| (cause.as_str(), lost)).collect();
    causes.sort_by_key(|&(cause, lost)| (Reverse(lost), cause));
    causes
}

/// Where it was lost, the hardest hit first.
fn shares(page: &mut Page, head: &str, shares: &BTreeMap<String, Share>) {
    let mut hit: Vec<(&String, &Share)> =
        shares.iter().filter(|(_, share)| share.lost > 0 || share.exposed_s > 0.0).collect();
    hit.sort_by_key(|(name, share)| (Reverse(share.lost), (*name).clone()));
    for (index, (name, share)) in hit.iter().take(SHARES).enumerate() {
        let before = if index == 0 { head } else { "" };
        let (lost, sent) = (count(share.lost), count(share.sent));
        page.line(&format!(
            "  {before:<11}  {} {lost:>9} of {sent:<11} at risk {}",
            padded(name, 20),
            length(share.exposed_s)
        ));
    }
    page.more("               ", hit.len().saturating_sub(SHARES), "");
}

/// What was neither answered nor lost, and how long answers took.
fn others(page: &mut Page, outcome: &Outcome) {
    let requests = &outcome.requests;
    let latency = requests.latency_s;
    if requests.ok > 0 {
        page.line(&format!(
            "  latency: p50 {}, p99 {}, max {}",
            length(latency.p50),
            length(latency.p99),
            length(latency.max)
        ));
    }
    if requests.abandoned > 0 || requests.in_flight > 0 {
        page.line(&format!(
            "  cancelled by clients: {}; in flight when the run ended: {}",
            count(requests.abandoned),
            count(requests.in_flight)
        ));
    }
}
