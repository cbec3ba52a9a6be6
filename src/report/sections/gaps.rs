//! The gaps of a terminal report: each in full if there is room, and otherwise counted by kind.

use std::cmp::Reverse;

use super::finding_list::INDENT;
use super::summary::abbreviated;
use crate::base::words::counted;
use crate::base::{Collect, DynSort};
use crate::import::syntax::unrendered::SUPPLY_CHART;
use crate::report::layout::page::{ColorRole, Page};
use crate::report::layout::parts::{Form, Weight};
use crate::scenario::caveats::gaps::Gap;
use crate::sim::result::outcome::Verdict;

const LABEL: &str = "GAP     ";
/// The most gaps that a short report prints in full.
const MAX_IN_FULL: usize = 6;
/// The most kinds of gap that are described or counted one by one.
const MAX_KINDS: usize = 4;
/// The most gaps of the procedure or the control plane that are named.
const MAX_NAMED: usize = 6;

pub(super) fn print(page: &mut Page, gaps: &[&Gap], verdict: Verdict) {
    let gaps = merge_shared_kinds(gaps);
    let (accepted, open): (Vec<&Gap>, Vec<&Gap>) = gaps.iter().partition(|gap| gap.accepted);
    let is_refuted = verdict == Verdict::Refuted;
    let is_urgent = open.iter().any(|gap| !gap.is_local() || may_block(gap));
    let lists_all = page.is_full();
    page.part(Weight::Gap, |page, form| match form {
        _ if open.is_empty() => {}
        Form::Long if lists_all || !is_refuted && open.len() <= MAX_IN_FULL => {
            open.chunk_by(|one, next| one.fix == next.fix).for_each(|alike| print_alike(page, alike));
        }
        Form::Long => print_kinds(page, &open, MAX_KINDS, is_refuted),
        Form::Short => print_kinds(page, &open, usize::from(!is_refuted || is_urgent), is_refuted),
        Form::Line => print_kinds(page, &open, 0, is_refuted),
    });
    page.part(Weight::Note, |page, form| {
        if lists_all || form == Form::Long && !is_refuted && accepted.len() <= MAX_IN_FULL {
            accepted.iter().for_each(|gap| page.paragraph("ACCEPTED ", &gap.located_message()));
        } else if !accepted.is_empty() {
            page.paragraph("ACCEPTED ", &counted(accepted.len() as u64, "gap"));
        }
    });
}

/// Makes one gap of all that one id accepts.
fn merge_shared_kinds(gaps: &[&Gap]) -> Vec<Gap> {
    let mut merged = Vec::new();
    for gap in gaps {
        let Some(kind) = gap.shared_kind() else {
            merged.push((*gap).clone());
            continue;
        };
        let alike =
            gaps.iter().filter(|it| it.shared_kind() == Some(kind) && it.accepted == gap.accepted).collect_vec();
        if alike.len() == 1 {
            merged.push((*gap).clone());
        } else if alike[0].id == gap.id {
            let message = format!("{} are not simulated", counted(alike.len() as u64, kind));
            merged.push(Gap { id: gap.usual_id().to_owned(), message, location: None, ..(*gap).clone() });
        }
    }
    merged
}

/// Prints gaps that have the same fix.
fn print_alike(page: &mut Page, gaps: &[&Gap]) {
    for (index, gap) in gaps.iter().enumerate() {
        page.styled_paragraph(ColorRole::Warning, LABEL, &gap.located_message());
        if index == 0 {
            page.paragraph(&format!("{INDENT}Fix: "), &gap.fix);
            page.paragraph(INDENT, &format!("Or accept it with {}", gap.accept_flag()));
        } else {
            page.paragraph(INDENT, &format!("Same fix, or {}", gap.accept_flag()));
        }
    }
}

/// Describes the first gap of each of the first `described` kinds, and counts the rest.
fn print_kinds(page: &mut Page, gaps: &[&Gap], described: usize, is_refuted: bool) {
    let kinds = by_kind(gaps);
    let (first, rest) = kinds.split_at(described.min(kinds.len()));
    for (_, kind) in first {
        let more = if kind.len() > 1 { format!(", and {} more like it", kind.len() - 1) } else { String::new() };
        if is_refuted {
            page.styled_paragraph(ColorRole::Warning, LABEL, &brief(page, kind));
        } else {
            page.styled_paragraph(ColorRole::Warning, LABEL, &page.clip(&kind[0].located_message(), LABEL, 3));
            page.paragraph(INDENT, &page.clip(&format!("Fix: {}", kind[0].fix), INDENT, 3));
            page.paragraph(INDENT, &format!("Or accept it with {}{more}", kind[0].accept_flag()));
        }
    }
    let others = rest.iter().flat_map(|(_, kind)| kind).count();
    if others > 0 {
        let counts = rest.iter().map(|(phrase, kind)| format!("{phrase} ({})", kind.len())).collect_vec();
        let total = counted(others as u64, if first.is_empty() { "unsimulated input" } else { "more input" });
        page.styled_paragraph(ColorRole::Warning, LABEL, &format!("{total}: {}", abbreviated(&counts, MAX_KINDS)));
    }
    let unnamed = first.iter().flat_map(|(_, kind)| &kind[1..]).chain(rest.iter().flat_map(|(_, kind)| kind));
    let ids = unnamed.filter(|gap| !gap.is_local()).map(|gap| gap.id.clone()).collect_vec();
    if !ids.is_empty() {
        page.paragraph(INDENT, &format!("May concern the upgrade itself: {}", abbreviated(&ids, MAX_NAMED)));
    }
}

/// The first gap of a kind, for a result that findings decide.
fn brief(page: &Page, kind: &[&Gap]) -> String {
    let message = page.clip(&kind[0].message, LABEL, 3);
    let more = if kind.len() > 1 { format!(", and {} more like it", kind.len() - 1) } else { String::new() };
    let help = if kind[0].fix == SUPPLY_CHART { "see --charts; " } else { "" };
    format!("{message}{more} ({help}to ignore it: --accept {})", kind[0].id)
}

/// The gaps of each kind. Those of the procedure or the control plane come first, and then the most frequent.
fn by_kind<'a>(gaps: &[&'a Gap]) -> Vec<(String, Vec<&'a Gap>)> {
    let mut sorted = gaps.iter().map(|gap| (kind_of(gap), *gap)).collect_vec();
    sorted.dyn_sort_by_key(|(kind, gap)| (kind.clone(), gap.is_local()));
    let mut kinds = Vec::new();
    for chunk in sorted.chunk_by(|one, next| one.0 == next.0) {
        kinds.push((chunk[0].0.clone(), chunk.iter().map(|(_, gap)| *gap).collect_vec()));
    }
    kinds.dyn_sort_by_key(|(_, kind)| (kind[0].is_local(), !may_block(kind[0]), Reverse(kind.len())));
    kinds
}

/// Whether the gap is a PodDisruptionBudget that allows no eviction, and whose operator is not simulated.
fn may_block(gap: &Gap) -> bool {
    gap.id.starts_with("operator:") && gap.id.ends_with(":PodDisruptionBudget")
}

/// What gaps with such an id are, in the plural.
fn kind_of(gap: &Gap) -> String {
    let prefix = gap.id.split(':').next().unwrap_or_default();
    let last = gap.id.rsplit(':').next().unwrap_or_default();
    let kind = last.split('.').next().unwrap_or_default();
    match prefix {
        _ if may_block(gap) => "PDBs that allow no eviction".to_owned(),
        "field" | "pool" => format!("`{last}` settings"),
        "kind" | "operator" => format!("{kind} objects"),
        "gateway" => "Gateways without proxies".to_owned(),
        "no-pods" => "Services without pods".to_owned(),
        "reference" => "references to missing objects".to_owned(),
        "unrendered" if gap.old_id.is_some() && gap.id.matches(':').count() > 1 => format!("unread {kind}s"),
        "unrendered" => "unrendered files".to_owned(),
        "unread" => "unread files".to_owned(),
        "denied" => "kinds that RBAC denied".to_owned(),
        _ => format!("`{prefix}` gaps"),
    }
}
