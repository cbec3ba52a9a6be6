//! Compares verdicts with the requests that clients lost behind HAProxy, Traefik and real servers, which
//! `.ci/conformance --traffic --stack` recorded. A row is one client of one workload in one upgrade.

use std::collections::{BTreeMap, BTreeSet};

use rollproof::results::WorkloadStatus;
use rollproof::{Outcome, Scenario, Verdict};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::recording::recorded_scenario;
use super::tally::Tally;
use crate::common::{repository_root, scaled};

/// The runs of each search. The command makes more, so it finds at least as much.
const SEARCH_RUNS: u64 = 20;
/// The smallest held-out sample, without repeats.
const MIN_ROWS: usize = 60;
const MIN_ROWS_WITH_LOSSES: usize = 20;
const MIN_FIXES: usize = 10;
/// The rows of this model version and later ones were recorded after the limits on downtime below were chosen.
const FIRST_DOWNTIME_MODEL: u32 = 34;
const MIN_DOWNTIME_ROWS: usize = 100;
const ALLOWANCE_S: f64 = 5.0;
/// No client with more real downtime may pass the allowance.
const SERIOUS_DOWNTIME_S: f64 = 10.0;

/// The manifests of each case, by their id.
type Manifests = BTreeMap<String, Vec<Value>>;

#[derive(Deserialize)]
struct StoredManifests {
    id: String,
    objects: Vec<Value>,
}

#[derive(Clone, Deserialize)]
struct Input {
    /// Positions in the case's manifests.
    objects: Vec<usize>,
    facts: Option<String>,
    set: Vec<String>,
}

#[derive(Deserialize)]
struct Row {
    upgrade: u32,
    case: String,
    workload: String,
    route: String,
    kind: String,
    manifests: String,
    /// Only the manifests of the workloads that the requests pass.
    plain: Input,
    /// With the true facts, and the real placement and pace.
    informed: Input,
    /// The workloads on the path that a patch of `advise` changed.
    #[serde(default)]
    fixed: Vec<String>,
    rps: f64,
    lost: u64,
    model_version: u32,
    /// Whether it was recorded only after that version of the model was complete.
    held_out: bool,
}

impl Input {
    /// Adds the workloads of `other` that this input lacks, with their facts and their placement.
    fn extend(&mut self, other: &Input) {
        let read = |input: &Input| input.facts.as_deref().unwrap_or_default().parse::<toml::Table>().expect("facts");
        let mut facts = read(self);
        let workloads = facts["workload"].as_table_mut().expect("a table");
        for (name, theirs) in read(other)["workload"].as_table().expect("a table") {
            workloads.entry(name).or_insert(theirs.clone());
        }
        self.facts = Some(facts.to_string());
        self.objects =
            self.objects.iter().chain(&other.objects).copied().collect::<BTreeSet<_>>().into_iter().collect();
        let missing: Vec<_> = other.set.iter().filter(|change| !self.set.contains(change)).cloned().collect();
        self.set.extend(missing);
    }
}

impl Row {
    fn label(&self) -> String {
        format!("{} {} {} {}", self.case, self.workload, self.route, self.kind)
    }

    fn scenario(&self, input: &Input, manifests: &Manifests) -> Scenario {
        let all = &manifests[&self.manifests];
        let items: Vec<&Value> = input.objects.iter().map(|index| &all[*index]).collect();
        recorded_scenario(&items, input.facts.as_deref(), &input.set)
    }

    /// Skips the search if its first run already harms the workload, because a search that refutes is slow.
    fn search(&self, scenario: &Scenario) -> Outcome {
        let first = scenario.run(1).expect("the run ends");
        if self.verdict(&first) == Verdict::Refuted {
            return first;
        }
        scenario.search_runs(SEARCH_RUNS).expect("the search runs")
    }

    /// The verdict on the row's workload, in an input that may have others.
    fn verdict(&self, outcome: &Outcome) -> Verdict {
        let workload = outcome.workloads.iter().find(|it| it.object.name == self.workload).expect("the workload");
        match workload.status {
            _ if outcome.verdict == Verdict::Undecided => Verdict::Undecided,
            WorkloadStatus::Harmed => Verdict::Refuted,
            WorkloadStatus::NotTested => Verdict::Undecided,
            _ => Verdict::Holds,
        }
    }

    fn real_downtime_s(&self) -> f64 {
        self.lost as f64 / self.rps
    }
}

fn recorded<T: DeserializeOwned>(file: &str) -> Vec<T> {
    let path = repository_root().join("tests/conformance/recorded/stack").join(file);
    let text = std::fs::read_to_string(path).expect("the recording");
    text.lines().map(|line| serde_json::from_str(line).expect("a record")).collect()
}

fn manifests() -> Manifests {
    let stored: Vec<StoredManifests> = recorded("manifests.jsonl");
    stored.into_iter().map(|entry| (entry.id, entry.objects)).collect()
}

fn rows(held_out: bool) -> Vec<Row> {
    let mut rows: Vec<Row> = recorded("rows.jsonl");
    rows.retain(|row| row.held_out == held_out);
    add_other_services(&mut rows);
    rows
}

/// The true facts of a client include the other Services of its case, because they delay kube-proxy. A row behind
/// Traefik was recorded with them. The other cases of the upgrade had drains of their own.
fn add_other_services(rows: &mut [Row]) {
    let direct = rows.iter().filter(|row| row.route == "service");
    let inputs: Vec<_> = direct.map(|row| ((row.upgrade, row.manifests.clone()), row.informed.clone())).collect();
    for row in rows.iter_mut().filter(|row| row.route == "service") {
        let upgrade = (row.upgrade, row.manifests.clone());
        inputs.iter().filter(|(of, _)| *of == upgrade).for_each(|(_, input)| row.informed.extend(input));
    }
}

/// The rows that lost requests and hold.
fn missed_with_true_facts(rows: &[Row]) -> Vec<String> {
    let manifests = manifests();
    let mut missed = Vec::new();
    for row in rows.iter().filter(|row| row.lost > 0) {
        let outcome = row.search(&row.scenario(&row.informed, &manifests));
        if row.verdict(&outcome) == Verdict::Holds {
            missed.push(row.label());
        }
    }
    missed
}

#[test]
fn no_loss_that_the_model_was_fitted_to_holds_with_true_facts() {
    assert_eq!(missed_with_true_facts(&rows(false)), Vec::<String>::new());
}

#[test]
fn no_held_out_loss_holds_with_true_facts() {
    assert_eq!(missed_with_true_facts(&rows(true)), Vec::<String>::new());
}

#[test]
fn the_true_facts_of_a_client_have_the_other_workloads_of_its_upgrade() {
    let row = rows(true).into_iter().find(|row| row.route == "service").expect("a direct client");
    let workloads = |input| row.scenario(input, &manifests()).spec().apps.len();
    assert!(workloads(&row.informed) > workloads(&row.plain));
}

#[test]
fn enough_rows_are_held_out() {
    let held_out = rows(true);
    let distinct: BTreeSet<String> = held_out.iter().map(Row::label).collect();
    let losing: BTreeSet<String> = held_out.iter().filter(|row| row.lost > 0).map(Row::label).collect();
    assert!(distinct.len() >= MIN_ROWS, "only {} rows are held out", distinct.len());
    assert!(losing.len() >= MIN_ROWS_WITH_LOSSES, "only {} held-out rows lost requests", losing.len());
    let newest_fitted = rows(false).iter().map(|row| row.model_version).max().unwrap_or_default();
    let is_current = held_out.iter().any(|row| row.model_version >= newest_fitted);
    assert!(is_current, "model {newest_fitted} has no held-out row");
}

/// With `THOROUGH`, this prints the table that the README quotes.
#[test]
fn no_real_loss_holds_from_manifests_alone() {
    let manifests = manifests();
    let mut all = [rows(false), rows(true)].into_iter().flatten().collect::<Vec<_>>();
    all.retain(|row| scaled(row.lost > 0, true));
    let mut tally = Tally::default();
    let mut missed = Vec::new();
    for row in &all {
        let verdict = |input| row.verdict(&row.search(&row.scenario(input, &manifests)));
        let plain = verdict(&row.plain);
        if row.lost > 0 && plain == Verdict::Holds {
            missed.push(row.label());
        }
        if scaled(false, true) {
            tally.add([plain, verdict(&row.informed)], row.lost > 0);
        }
    }
    eprint!("{tally}");
    assert_eq!(missed, Vec::<String>::new());
}

/// Checks the allowance against real downtime, and returns the share of the rows without losses that exceed it.
fn score_downtime(input: fn(&Row) -> &Input) -> f64 {
    let manifests = manifests();
    let mut rows = rows(true);
    rows.retain(|row| row.model_version >= FIRST_DOWNTIME_MODEL);
    assert!(rows.len() >= MIN_DOWNTIME_ROWS, "only {} rows", rows.len());
    // The rows in between decide nothing, and only add to the last figures that are printed.
    let keeps_all = scaled(false, true);
    rows.retain(|row| keeps_all || row.lost == 0 || row.real_downtime_s() > SERIOUS_DOWNTIME_S);
    let mut passing = Vec::new();
    let mut alarms = 0;
    let mut bounded = 0;
    // For each small real downtime, the usual simulated one divided by it.
    let mut ratios = Vec::new();
    for row in &rows {
        let scenario = row.scenario(input(row), &manifests).to_builder();
        let scenario = scenario.set(&format!("objective.max_downtime='{ALLOWANCE_S}s'")).build().expect("a scenario");
        let outcome = scenario.search_runs(SEARCH_RUNS).expect("the search runs");
        let workload = outcome.workloads.iter().find(|it| it.object.name == row.workload).expect("the workload");
        let worst = workload.downtime_s.map_or(0.0, |downtime| downtime.worst);
        if row.real_downtime_s() > SERIOUS_DOWNTIME_S && row.verdict(&outcome) == Verdict::Holds {
            passing.push(format!("{}: {} s, predicted {worst} s", row.label(), row.real_downtime_s()));
        }
        alarms += usize::from(row.lost == 0 && worst > ALLOWANCE_S);
        bounded += usize::from(row.lost > 0 && row.real_downtime_s() <= 2.0 * worst);
        if row.real_downtime_s() > 1.0 && row.real_downtime_s() <= ALLOWANCE_S {
            ratios.push(workload.downtime_s.map_or(0.0, |downtime| downtime.usual) / row.real_downtime_s());
        }
    }
    let clean = rows.iter().filter(|row| row.lost == 0).count();
    let serious = rows.iter().filter(|row| row.real_downtime_s() > SERIOUS_DOWNTIME_S).count();
    eprintln!("{} of {serious} rows with over {SERIOUS_DOWNTIME_S} s of downtime pass", passing.len());
    eprintln!("{alarms} of {clean} rows without losses exceed {ALLOWANCE_S} s");
    eprintln!("{bounded} of {} rows with losses have at most twice the worst downtime", rows.len() - clean);
    let close = ratios.iter().filter(|ratio| (0.5..=2.0).contains(*ratio)).count();
    let too_low = ratios.iter().filter(|ratio| **ratio < 0.5).count();
    eprintln!(
        "of {} rows with 1 to 5 s, `usual` is within a factor of 2 in {close}, and lower in {too_low}",
        ratios.len()
    );
    assert!(serious > 0 && passing.is_empty(), "{passing:#?}");
    alarms as f64 / clean as f64
}

#[test]
fn with_true_facts_the_allowance_separates_real_downtime_from_none() {
    let alarms = score_downtime(|row| &row.informed);
    assert!(alarms <= 0.05, "{alarms}");
}

#[test]
fn from_manifests_the_allowance_separates_real_downtime_from_none() {
    let alarms = score_downtime(|row| &row.plain);
    assert!(alarms <= 0.2, "{alarms}");
}

#[test]
fn with_true_facts_few_clients_with_over_a_second_pass_that_allowance() {
    const MAX_PASSING: usize = 2;
    let manifests = manifests();
    let mut rows = rows(true);
    // The model has no sticky cookies.
    rows.retain(|row| row.kind != "cookie" && row.real_downtime_s() > 1.0);
    let passes = |row: &&Row| {
        let scenario = row.scenario(&row.informed, &manifests).to_builder().set("objective.max_downtime='1s'");
        row.verdict(&row.search(&scenario.build().expect("a scenario"))) == Verdict::Holds
    };
    let passing: Vec<_> = rows.iter().filter(passes).map(Row::label).collect();
    eprintln!("{} of {} rows with over 1 s of downtime pass 1 s", passing.len(), rows.len());
    assert!(passing.len() <= MAX_PASSING, "{passing:#?}");
}

#[test]
fn a_predicted_loss_of_a_request_is_usually_real() {
    let manifests = manifests();
    // For each class of prediction, the clients and those that really lost requests.
    let mut table: BTreeMap<&str, (usize, usize)> = BTreeMap::new();
    for row in rows(true).iter().step_by(scaled(5, 1)) {
        let outcome = row.scenario(&row.informed, &manifests).search_runs(SEARCH_RUNS).expect("the search runs");
        let workload = outcome.workloads.iter().find(|it| it.object.name == row.workload).expect("the workload");
        let predicted = workload.downtime_s.map_or(0.0, |downtime| downtime.usual) * row.rps;
        let class = match row.verdict(&outcome) {
            Verdict::Holds => "holds",
            Verdict::Refuted if predicted < 1.0 => "under one request",
            Verdict::Refuted => "one request or more",
            _ => "undecided",
        };
        let (clients, losing) = table.entry(class).or_default();
        *clients += 1;
        *losing += usize::from(row.lost > 0);
    }
    eprintln!("{table:?}");
    let (clients, losing) = table["one request or more"];
    assert!(4 * losing >= 3 * clients, "{table:?}");
}

#[test]
fn tested_fixes_really_lose_nothing_on_new_connections() {
    let patched: Vec<Row> = recorded("patched.jsonl");
    let mut fixes = BTreeSet::new();
    for row in &patched {
        assert_eq!(row.lost, 0, "{}", row.label());
        fixes.extend(row.fixed.iter().map(|workload| (&row.case, workload)));
    }
    assert!(fixes.len() >= MIN_FIXES, "only {} fixes are recorded", fixes.len());
}
