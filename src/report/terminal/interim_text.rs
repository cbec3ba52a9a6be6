//! The report of a search that has not ended: its verdict and findings so far.

use serde::Serialize;

use crate::base::Collect;
use crate::base::words::counted;
use crate::report::layout::look::{Detail, TerminalStyle};
use crate::report::layout::page::{Page, verdict_tone_and_label};
use crate::report::layout::parts::Weight;
use crate::report::sections::finding_list::{self, FindingListOptions, ListKind};
use crate::report::sections::{headline, risk_text};
use crate::search::fault_harm::risk::Risk;
use crate::search::runs::interim::{Interim, Subject};
use crate::sim::result::findings::Finding;
use crate::sim::result::outcome::Verdict;

/// The most flaws and unexamined harms that a short report lists. An estimate of what leaves room for the findings.
const MAX_LISTED: usize = 5;

/// The latest [`Interim`] result of each part of a command's work.
#[derive(Default)]
pub(crate) struct Known {
    /// The plan without faults, or with the advised changes once there are some.
    plan: Option<Interim>,
    faults: Option<Interim>,
    variants: Vec<(String, Interim)>,
    /// The number of compared variants, also those without a result.
    variant_count: usize,
}

/// The fields that JSON has of a [`Known`].
#[derive(Serialize)]
pub(crate) struct Fields<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    name: Option<&'a str>,
    verdict: Verdict,
    runs: u64,
    findings: Vec<&'a Finding>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    fixes: Vec<&'a Finding>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    flaws: Vec<&'a Risk>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    unexamined: Vec<&'a String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    variants: Vec<Fields<'a>>,
}

impl<'a> Fields<'a> {
    fn of(parts: &[&'a Interim]) -> Fields<'a> {
        Fields {
            name: None,
            verdict: verdict(parts.iter().any(|part| part.is_refuted)),
            runs: parts.iter().map(|part| part.runs).sum(),
            findings: parts.iter().flat_map(|part| &part.findings).collect_vec(),
            fixes: parts.iter().flat_map(|part| &part.fixes).collect_vec(),
            flaws: parts.iter().flat_map(|part| &part.flaws).collect_vec(),
            unexamined: parts.iter().flat_map(|part| &part.unexamined).collect_vec(),
            variants: Vec::new(),
        }
    }
}

const fn verdict(is_refuted: bool) -> Verdict {
    if is_refuted { Verdict::Refuted } else { Verdict::Undecided }
}

impl Known {
    pub(crate) fn add(&mut self, interim: Interim) {
        match &interim.subject {
            Subject::Cases | Subject::Changes(_) => self.plan = Some(interim),
            Subject::Faults => self.faults = Some(interim),
            Subject::Variant { name, count } => {
                self.variant_count = *count;
                self.variants.retain(|(known, _)| known != name);
                self.variants.push((name.clone(), interim));
            }
        }
    }

    pub(crate) const fn is_empty(&self) -> bool {
        self.plan.is_none() && self.faults.is_none() && self.variants.is_empty()
    }

    pub(crate) fn fields(&self) -> Fields<'_> {
        let mut fields = Fields::of(&self.plan.iter().chain(&self.faults).collect_vec());
        // The first failing seed of a proof mostly repeats what its cases have shown.
        if let Some(plan) = self.plan.as_ref().filter(|plan| plan.is_refuted) {
            fields.unexamined = plan.unexamined.iter().collect_vec();
        }
        for (name, variant) in &self.variants {
            fields.runs += variant.runs;
            fields.variants.push(Fields { name: Some(name), ..Fields::of(&[variant]) });
        }
        let refuted = self.variants.iter().filter(|(_, variant)| variant.is_refuted).count();
        if refuted > 0 && refuted == self.variant_count {
            fields.verdict = Verdict::Refuted;
        }
        fields
    }

    /// The report of a command that Ctrl-C has ended.
    pub(crate) fn interrupted(&self, style: TerminalStyle, detail: Detail) -> String {
        let fields = self.fields();
        let state = format!("interrupted after {}", counted(fields.runs, "run"));
        self.render(&fields, &state, style, detail)
    }

    /// The report of a proof that is about to minimize its counterexample.
    pub(crate) fn early(&self, style: TerminalStyle, detail: Detail) -> String {
        self.render(&self.fields(), "the full report follows", style, detail)
    }

    fn render(&self, fields: &Fields<'_>, state: &str, style: TerminalStyle, detail: Detail) -> String {
        let mut page = Page::new(style).with_detail(detail);
        let (tone, label) = verdict_tone_and_label(fields.verdict);
        let changes = match self.plan.as_ref().map(|plan| &plan.subject) {
            Some(Subject::Changes(count)) => format!(" with {}", counted(*count as u64, "change")),
            Some(Subject::Cases | Subject::Faults | Subject::Variant { .. }) | None => String::new(),
        };
        let sentence = match self.plan.as_ref().and_then(|plan| headline::of_findings(&plan.findings)) {
            Some(harm) if fields.verdict == Verdict::Refuted => format!("{harm}; {state}"),
            Some(_) | None => state.to_owned(),
        };
        page.verdict(tone, &format!("{label}{changes}: "), &sentence);
        print_harm(&mut page, fields);
        for (name, variant) in &self.variants {
            print_variant(&mut page, name, variant);
        }
        page.append_omitted_count("", self.variant_count.saturating_sub(self.variants.len()), " without a result");
        page.finish()
    }
}

fn print_harm(page: &mut Page, fields: &Fields<'_>) {
    if !fields.fixes.is_empty() {
        page.heading("CHANGE", "problems that these changes address");
        print_findings(page, &fields.fixes, ListKind::Fixed);
        if !fields.findings.is_empty() {
            page.heading("REMAINS", "problems that no tested change fixes");
        }
    }
    print_findings(page, &fields.findings, ListKind::Found);
    let flaws = fields.flaws.iter().map(|flaw| format!("{} ({})", risk_text::flaw_headline(flaw), flaw.id));
    print_list(page, "FLAWS", "harm from faults that the plan can avoid", &flaws.collect_vec());
    print_list(page, "ALSO", "harm that was not examined", &fields.unexamined);
}

fn print_findings(page: &mut Page, findings: &[&Finding], kind: ListKind) {
    finding_list::print_findings_section(page, findings, FindingListOptions { kind, ..FindingListOptions::default() });
}

fn print_list(page: &mut Page, title: &str, about: &str, lines: &[impl AsRef<str>]) {
    if lines.is_empty() {
        return;
    }
    let shown = if page.is_full() { lines.len() } else { MAX_LISTED };
    page.abridged(Weight::Lead, |page| {
        page.heading(title, about);
        lines.iter().take(shown).for_each(|line| page.paragraph("  - ", line.as_ref()));
        page.append_omitted_count("  ", lines.len().saturating_sub(shown), "");
    });
}

fn print_variant(page: &mut Page, name: &str, variant: &Interim) {
    let (tone, label) = verdict_tone_and_label(verdict(variant.is_refuted));
    let first = variant.findings.iter().find(|finding| !finding.accepted);
    let harm = headline::of_findings(&variant.findings).or_else(|| first.map(|finding| finding.problem.clone()));
    let harm = harm.unwrap_or_else(|| format!("no finding in {}", counted(variant.runs, "run")));
    page.styled_paragraph(tone, &format!("  {label} "), &format!("{name}: {harm}"));
    if page.is_full() {
        print_findings(page, &variant.findings.iter().collect_vec(), ListKind::Found);
    }
}
