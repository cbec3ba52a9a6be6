//! The findings, flaws and residual risks on a proof's page, each with its replay if the page has one.

use crate::base::words::{format_duration, listed};
use crate::base::{Collect, VecMap};
use crate::config::escape::shell_quote;
use crate::config::printed::printed_value;
use crate::prove::minimize::counterexample::with_faults;
use crate::prove::report::Proof;
use crate::report::html::findings::{Part, parts};
use crate::report::html::{self, definitions, note, paragraph, prose};
use crate::report::layout::safe::escape_html;
use crate::report::replay::proof::Replays;
use crate::report::sections::risk_text::{self, format_odds};
use crate::scenario::loading::load::Scenario;
use crate::search::fault_harm::fix::FlawFix;
use crate::search::fault_harm::risk::{Chance, Risk};
use crate::sim::result::findings::Finding;

/// The copy of the scenario that `prove` saves beside the page.
const SCENARIO_FILE: &str = "scenario.toml";

/// The first three fields are HTML.
pub(super) struct Harms {
    pub(super) findings: String,
    pub(super) flaws: String,
    pub(super) residual_risks: String,
    /// Whether the chance of all risks together says more than their cards.
    pub(super) has_total: bool,
    pub(super) replays: Replays,
}

impl Harms {
    /// `scenario` is `None` if the page cannot read it back.
    pub(super) fn new(proof: &Proof, scenario: Option<&Scenario>) -> Harms {
        let mut replays = Replays::default();
        let findings = findings(proof, &mut replays);
        let flaws = proof.risks.merged_flaws();
        let residual_risks = &proof.risks.residual_risks;
        let all = || flaws.iter().chain(residual_risks);
        let is_judged = proof.risks.budget.is_some() || proof.risks.conditional_flaw().is_some();
        let total = proof.risks.total_chance.map(|total| format_odds(total.chance));
        let is_on_card = all().filter_map(chance).any(|own| Some(format_odds(own.chance)) == total);
        let cards = Cards { proof, scenario, has_chances: !is_judged || all().count() > 1 };
        Harms {
            findings,
            flaws: cards.render(&flaws, Some(("flaw", &mut replays))),
            residual_risks: cards.render(residual_risks, proof.caveats.strict.then_some(("risk", &mut replays))),
            has_total: is_judged || !is_on_card,
            replays,
        }
    }
}

struct Cards<'a> {
    proof: &'a Proof,
    scenario: Option<&'a Scenario>,
    /// False if the total, which a budget judges, is the chance of the only card.
    has_chances: bool,
}

impl Cards<'_> {
    /// If `replays` are given, adds the worst run of each risk to them, under that label.
    fn render(&self, risks: &[Risk], mut replays: Option<(&'static str, &mut Replays)>) -> String {
        let mut html = String::new();
        if self.has_chances && risks.iter().any(|risk| chance(risk).is_some()) {
            let rate = risk_text::describe_fault_rate(self.proof.risks.failure_rate);
            html += &note(&format!("Chances assume that {rate}."));
        }
        for risk in risks {
            let cue = match (self.scenario, &mut replays) {
                (Some(scenario), Some((label, replays))) => replays.add_risk(risk, label, scenario, self.proof),
                (None, _) | (_, None) => None,
            };
            html += &self.card(risk, cue);
        }
        html
    }

    fn card(&self, risk: &Risk, cue: Option<usize>) -> String {
        let chance = chance(risk).map_or_else(|| "not measured".to_owned(), per_upgrade);
        let rows = [
            ("Workloads", escape_html(&listed(&risk.workloads))),
            ("Command", risk.runbook.as_ref().map(|line| prose(&line.to_string())).unwrap_or_default()),
            ("Harm", prose(&risk_text::describe_worst_run_impact(risk))),
            ("Worst run", escape_html(risk.moment.as_deref().unwrap_or_default())),
            ("Cause", prose(&risk.explanation)),
            ("Chance", if self.has_chances { chance } else { String::new() }),
            ("Fix", risk.fix.as_ref().map(fix).unwrap_or_default()),
            ("File", html::path(risk.location.as_deref().unwrap_or_default())),
        ];
        format!(
            "<article><h3>{}</h3>\n{}{}<details><summary class=\"soft\">faults and commands</summary>{}</details></article>\n",
            prose(&risk.title),
            definitions(rows),
            jump(cue),
            details(risk, self.scenario),
        )
    }
}

/// The cells of the findings of one object, as HTML.
struct Row<'a> {
    first: &'a Finding,
    problem: String,
    cause: String,
    fix: String,
}

impl Row<'_> {
    fn add(&mut self, finding: &Finding, part: &Part, cue: Option<usize>) {
        if part.has_problem {
            self.problem += &paragraph(&finding.headline());
        }
        self.cause += &format!("<div class=\"part\">{}{}</div>", paragraph(&part.cause), jump(cue));
        if part.has_fix {
            self.fix += &paragraph(&finding.advice());
        }
    }

    fn html(&self) -> String {
        let Row { first, problem, cause, fix } = self;
        let name = if first.has_object() { first.object.qualified() } else { first.object.kind.clone() };
        format!(
            "<tr><td><span class=\"severity {label}\">{label}</span></td><td><b>{}</b><div class=\"soft\">{}</div></td>\
             <td>{problem}</td><td>{cause}</td><td>{fix}</td></tr>\n",
            html::path(&name),
            html::path(first.cause_location.as_deref().unwrap_or_default()),
            label = first.label(),
        )
    }
}

fn findings(proof: &Proof, replays: &mut Replays) -> String {
    let mut rows = VecMap::new();
    for (finding, part) in proof.findings.iter().zip(parts(&proof.findings)) {
        let empty = Row { first: finding, problem: String::new(), cause: String::new(), fix: String::new() };
        let cue = replays.add_finding(finding, proof);
        rows.entry(part.row).or_insert(empty).add(finding, &part, cue);
    }
    let rows: String = rows.values().map(Row::html).collect();
    if rows.is_empty() {
        return rows;
    }
    let head = ["Severity", "Object", "Problem", "Cause", "Fix"].map(|name| format!("<th scope=\"col\">{name}</th>"));
    let head = head.concat();
    format!("<div class=\"scroll\" tabindex=\"0\"><table>\n<thead><tr>{head}</tr></thead>\n{rows}</table></div>")
}

/// The button that opens the replay of a cue.
fn jump(cue: Option<usize>) -> String {
    let button = |cue| format!("<button type=\"button\" class=\"jump\" data-cue=\"{cue}\">show in the replay</button>");
    cue.map(button).unwrap_or_default()
}

/// `None` if the chance was not measured, or only under a condition.
fn chance(risk: &Risk) -> Option<Chance> {
    risk.chance.filter(|_| !risk.is_conditional())
}

fn per_upgrade(chance: Chance) -> String {
    format!("{} per upgrade", risk_text::format_chance(chance))
}

fn fix(fix: &FlawFix) -> String {
    format!("<b>{}.</b>{}", prose(&fix.description), fix.status())
}

fn details(risk: &Risk, scenario: Option<&Scenario>) -> String {
    let kinds = risk.by_fault.iter().map(|trigger| trigger.kind.as_str()).collect_vec();
    let replay = scenario.and_then(|scenario| {
        let faults = with_faults(scenario, &risk.example.faults).get("fault").map(printed_value)?;
        let settings = [&risk.worst.overrides[..], &[format!("fault={faults}")]].concat();
        let arguments = settings.iter().flat_map(|setting| ["--set", setting]).collect_vec();
        Some(html::command(&run_command(SCENARIO_FILE, risk.example.seed, &arguments)))
    });
    definitions([
        ("Faults", escape_html(&listed(&kinds))),
        ("Window", window(risk).unwrap_or_default()),
        ("Fix", risk.fix.as_ref().map(|fix| html::codes(&fix.set)).unwrap_or_default()),
        ("Replay", replay.unwrap_or_default()),
    ])
}

fn window(risk: &Risk) -> Option<String> {
    let sampled = risk.by_fault.first()?.window?;
    let bound = if sampled.hits == 0 { "at least" } else { "about" };
    Some(format!("{bound} {} in which a fault has this effect", format_duration(risk.window_s?)))
}

pub(super) fn run_command(file: &str, seed: u64, more: &[&str]) -> String {
    let seed = seed.to_string();
    let words = ["rollproof", "run", file, "--seed", &seed].into_iter().chain(more.iter().copied());
    words.map(shell_quote).collect_vec().join(" ")
}
