//! One test for each rule of the decision, on tables that are filled by hand.

use super::*;
use crate::base::VecSet;
use crate::scenario::loading::load::{self, Scenario};
use crate::search::diagnosis::examine;
use crate::search::runs::cases::Condition;
use crate::search::table::Column;
use crate::search::table::sample::{Case, Sample};
use crate::sim::result::findings::Finding;
use crate::sim::result::outcome::Outcome;
use crate::sim::simulation::RunOptions;

use GateResult::{Fails, Passes, Undecided};

const CASES: u64 = 200;
const CLUSTER: &str = r#"
schema = 1
strategy = { name = "kubeadm" }
cluster = { version = { from = "1.33.4", to = "1.34.2" } }
node_pool = [{ name = "workers", count = 2 }]
budget = [{ name = "shared", apps = ["web", "peer"], max_unavailable = 2 }]
app.web = { replicas = 1, traffic.users = { from = "pool:workers", rps = 1 } }
app.peer = { replicas = 2 }
app.other = { replicas = 2 }
"#;
const LOCAL_GAP: &str = r#"gap=[{ id = "no-pods:shop/old", message = "m", fix = "f", objects = 1 }]"#;
const CLUSTER_GAP: &str = r#"gap=[{ id = "pool:workers:tool", message = "m", fix = "f" }]"#;

/// Harm that the cases with these seeds show.
struct Planted {
    finding: Finding,
    seeds: fn(u64) -> bool,
}

struct Fixture {
    scenario: Scenario,
    /// A real run, whose findings are replaced.
    outcome: Outcome,
}

impl Fixture {
    fn new(overrides: &[&str]) -> Fixture {
        let overrides = overrides.iter().map(|set| (*set).to_owned()).collect_vec();
        let scenario = load::parse("plan.toml", CLUSTER, &overrides, None).unwrap_or_else(|error| panic!("{error}"));
        let (run, _) = examine(&scenario, &scenario, 1, RunOptions::default()).unwrap();
        Fixture { scenario, outcome: run.outcome }
    }

    /// A finding of `web` that lasts 10 s in every run.
    fn finding(&self, severity: Severity) -> Planted {
        let real = self.outcome.findings.iter().find(|it| it.workload.as_deref() == Some("web")).unwrap();
        let id = format!("{}:web", severity.name());
        let finding = Finding { id, severity, size_s: 10.0, at_risk_s: 10.0, downtime_s: Some(10.0), ..real.clone() };
        Planted { finding, seeds: |_| true }
    }

    fn outage(&self, seeds: fn(u64) -> bool) -> Planted {
        Planted { seeds, ..self.finding(Severity::Outage) }
    }

    fn table(&self, planted: &[Planted]) -> Table {
        self.table_completing(planted, |_| true)
    }

    /// Only the cases with these `seeds` complete the upgrade.
    fn table_completing(&self, planted: &[Planted], seeds: fn(u64) -> bool) -> Table {
        let mut table = Table::new(&self.scenario);
        table.describe_input(&self.scenario);
        let mut outcome = self.outcome.clone();
        for seed in 1..=CASES {
            outcome.findings = planted.iter().filter(|it| (it.seeds)(seed)).map(|it| it.finding.clone()).collect_vec();
            let holds = outcome.findings.iter().all(|finding| finding.accepted);
            outcome.verdict = if holds { Verdict::Holds } else { Verdict::Refuted };
            let case = Case { seed, ..Case::default() };
            let safe = seeds(seed).then(VecSet::new);
            table.add_sample(Sample::new(Column::Cases(Condition::of(seed)), case, true, &outcome, safe));
        }
        table
    }

    fn baseline(&self, planted: &[Planted]) -> Terms {
        let mut file = BaselineFile::default();
        file.record(&self.table(planted));
        Terms { baseline: Some(file), ..Terms::NONE }
    }

    fn result(&self, table: &Table, terms: &Terms) -> GateResult {
        decide(table, &Policy::of(&self.scenario), terms).result
    }

    fn judge(&self, planted: &[Planted], terms: &Terms) -> GateResult {
        self.result(&self.table(planted), terms)
    }
}

fn is_packed_and_slow(seed: u64) -> bool {
    Condition::of(seed) == Condition::PackedAndSlow
}

#[test]
fn a_promised_column_passes_only_once_it_is_tested_or_ruled_out() {
    let fixture = Fixture::new(&[]);
    let mut table = fixture.table(&[]);
    table.promise(Column::Faults(1));
    assert_eq!(fixture.result(&table, &fixture.baseline(&[])), Undecided);
    table.rule_out(Column::Faults(1), "there is no target");
    assert_eq!(fixture.result(&table, &Terms::NONE), Passes);
}

#[test]
fn later_runs_do_not_make_up_for_work_that_was_left_out() {
    let fixture = Fixture::new(&[]);
    let mut table = fixture.table(&[]);
    table.leave_untested(Column::Seeds, "the time budget ran out");
    table.add_runs(Column::Seeds, 100);
    assert_eq!(fixture.result(&table, &Terms::NONE), Undecided);
}

#[test]
fn harm_fails_from_the_threshold_on() {
    let fixture = Fixture::new(&[]);
    let terms = Terms { fail_on: Severity::Outage, ..Terms::NONE };
    assert_eq!(fixture.judge(&[fixture.finding(Severity::Outage)], &terms), Fails);
    assert_eq!(fixture.judge(&[fixture.finding(Severity::Errors)], &terms), Passes);
}

#[test]
fn harm_that_is_accepted_in_some_runs_still_fails_for_the_others() {
    let fixture = Fixture::new(&[]);
    let accepted = || {
        let mut planted = fixture.outage(|seed| seed != 7);
        planted.finding.accepted = true;
        planted
    };
    assert_eq!(fixture.judge(&[accepted()], &Terms::NONE), Passes);
    assert_eq!(fixture.judge(&[accepted(), fixture.outage(|seed| seed == 7)], &Terms::NONE), Fails);
}

#[test]
fn a_failure_without_a_finding_fails_every_gate() {
    let fixture = Fixture::new(&[]);
    let mut table = fixture.table(&[]);
    table.has_unexplained_failure = true;
    assert_eq!(fixture.result(&table, &Terms { fail_on: Severity::Blocks, ..fixture.baseline(&[]) }), Fails);
}

#[test]
fn a_pass_needs_its_assumptions_tested_unless_they_are_accepted() {
    for (accept, expected) in [("accept=[]", Undecided), (r#"accept=["assumed"]"#, Passes)] {
        let fixture = Fixture::new(&["strategy.name=gke-surge", accept]);
        let mut untested = fixture.table(&[]);
        untested.promise(Column::Assumptions);
        assert_eq!(fixture.result(&untested, &Terms::NONE), expected);
    }
}

#[test]
fn a_known_gap_passes_the_gate_until_it_covers_another_object() {
    let fixture = Fixture::new(&[LOCAL_GAP]);
    let known = fixture.baseline(&[]);
    assert_eq!(fixture.judge(&[], &known), Passes);
    assert_eq!(fixture.judge(&[], &Terms::NONE), Undecided);
    assert_eq!(fixture.judge(&[], &Fixture::new(&[]).baseline(&[])), Undecided);
    assert_eq!(Fixture::new(&[&LOCAL_GAP.replace("objects = 1", "objects = 2")]).judge(&[], &known), Undecided);
}

#[test]
fn a_gap_in_the_procedure_is_never_known() {
    let fixture = Fixture::new(&[CLUSTER_GAP]);
    let mislabelled = Fixture::new(&[&CLUSTER_GAP.replace("\"f\"", "\"f\", objects = 1")]);
    assert_eq!(fixture.judge(&[], &fixture.baseline(&[])), Undecided);
    assert_eq!(fixture.judge(&[], &mislabelled.baseline(&[])), Undecided);
}

#[test]
fn harm_in_every_run_with_one_condition_is_not_rare() {
    let fixture = Fixture::new(&[]);
    let clean = fixture.baseline(&[]);
    assert_eq!(fixture.judge(&[fixture.outage(|seed| seed > 195)], &clean), Passes);
    assert_eq!(fixture.judge(&[fixture.outage(is_packed_and_slow)], &clean), Fails);
}

#[test]
fn harm_in_more_runs_than_the_baseline_could_miss_is_not_rare() {
    let fixture = Fixture::new(&[]);
    assert_eq!(fixture.judge(&[fixture.outage(|seed| seed > 190)], &fixture.baseline(&[])), Fails);
}

#[test]
fn harm_is_not_rare_if_a_neighbor_has_changed() {
    let clean = Fixture::new(&[]).baseline(&[]);
    for (change, expected) in [("app.peer.replicas=3", Fails), ("app.other.replicas=3", Passes)] {
        let fixture = Fixture::new(&[change]);
        assert_eq!(fixture.judge(&[fixture.outage(|seed| seed == 100)], &clean), expected, "{change}");
    }
}

#[test]
fn known_harm_fails_once_it_lasts_twice_as_long() {
    let fixture = Fixture::new(&[]);
    let known = fixture.baseline(&[fixture.outage(|_| true)]);
    for (seconds, expected) in [(19.0, Passes), (20.0, Fails)] {
        for downtime_s in [Some(seconds), None] {
            let mut longer = fixture.outage(|_| true);
            longer.finding.size_s = seconds;
            longer.finding.at_risk_s = seconds;
            longer.finding.downtime_s = downtime_s;
            assert_eq!(fixture.judge(&[longer], &known), expected);
        }
    }
}

#[test]
fn known_harm_fails_once_it_is_much_more_frequent() {
    let fixture = Fixture::new(&[]);
    let known = fixture.baseline(&[fixture.outage(|seed| seed > 180)]);
    assert_eq!(fixture.judge(&[fixture.outage(|seed| seed > 120)], &known), Passes);
    assert_eq!(fixture.judge(&[fixture.outage(|seed| seed > 60)], &known), Fails);
    let mut shorter = fixture.outage(|seed| seed > 60);
    shorter.finding.size_s = 1.0;
    shorter.finding.at_risk_s = 1.0;
    shorter.finding.downtime_s = Some(1.0);
    assert_eq!(fixture.judge(&[shorter], &known), Fails);
}

#[test]
fn harm_that_is_a_little_longer_and_more_frequent_fails_only_near_a_change() {
    let before = Fixture::new(&[]);
    let known = before.baseline(&[before.outage(|seed| seed > 120)]);
    for (change, expected) in [("app.peer.replicas=3", Fails), ("app.other.replicas=3", Passes)] {
        let fixture = Fixture::new(&[change]);
        let mut grown = fixture.outage(|seed| seed > 70);
        grown.finding.downtime_s = Some(17.0);
        assert_eq!(fixture.judge(&[grown], &known), expected, "{change}");
    }
}

#[test]
fn known_harm_fails_once_a_clean_condition_always_has_it() {
    let fixture = Fixture::new(&[]);
    let now = [fixture.outage(is_packed_and_slow)];
    assert_eq!(fixture.judge(&now, &fixture.baseline(&[fixture.outage(|seed| seed > 195)])), Fails);
    assert_eq!(fixture.judge(&now, &fixture.baseline(&[fixture.outage(|seed| seed == 3)])), Passes);
}

#[test]
fn a_known_outage_covers_errors_but_not_the_other_way_round() {
    let fixture = Fixture::new(&[]);
    let [outage, errors] = [Severity::Outage, Severity::Errors].map(|severity| [fixture.finding(severity)]);
    assert_eq!(fixture.judge(&errors, &fixture.baseline(&outage)), Passes);
    assert_eq!(fixture.judge(&outage, &fixture.baseline(&errors)), Fails);
}

fn stateful_outage(fixture: &Fixture) -> Planted {
    let mut planted = fixture.outage(|_| true);
    planted.finding.object.kind = "StatefulSet".to_owned();
    planted
}

#[test]
fn known_harm_does_not_cover_a_namesake_of_another_kind() {
    let fixture = Fixture::new(&[]);
    let known = fixture.baseline(&[fixture.outage(|_| true)]);
    assert_eq!(fixture.judge(&[stateful_outage(&fixture)], &known), Fails);
    let both = [fixture.outage(|_| true), stateful_outage(&fixture)];
    assert_eq!(fixture.judge(&both, &fixture.baseline(&both)), Passes);
}

#[test]
fn an_id_of_an_earlier_release_covers_one_match() {
    let fixture = Fixture::new(&[]);
    let mut old = fixture.baseline(&[fixture.outage(|_| true)]);
    let snapshots = old.baseline.iter_mut().flat_map(|file| file.findings.values_mut());
    snapshots.flat_map(|snapshot| snapshot.findings.values_mut()).for_each(|figures| figures.kind = None);
    assert_eq!(fixture.judge(&[stateful_outage(&fixture)], &old), Passes);
    assert_eq!(fixture.judge(&[fixture.outage(|_| true), stateful_outage(&fixture)], &old), Fails);
}

#[test]
fn a_known_stop_of_the_upgrade_does_not_let_a_change_pass() {
    let stop = |fixture: &Fixture| {
        let mut planted = fixture.finding(Severity::Blocks);
        planted.finding.workload = None;
        [planted]
    };
    let before = Fixture::new(&[]);
    let after = Fixture::new(&["app.other.replicas=1"]);
    let known = before.baseline(&stop(&before));
    assert_eq!(before.judge(&stop(&before), &known), Passes);
    assert_eq!(after.judge(&stop(&after), &known), Undecided);
}

#[test]
fn a_known_blocker_needs_the_rest_of_the_upgrade_under_each_condition() {
    let before = Fixture::new(&[]);
    let known = before.baseline(&[before.finding(Severity::Blocks)]);
    let after = Fixture::new(&["app.other.replicas=1"]);
    let blocker = [after.finding(Severity::Blocks)];
    assert_eq!(after.judge(&blocker, &known), Passes);
    assert_eq!(after.result(&after.table_completing(&blocker, |seed| !is_packed_and_slow(seed)), &known), Undecided);
}

#[test]
fn a_violated_budget_is_waived_only_with_the_finding_that_has_it() {
    let fixture = Fixture::new(&[]);
    let waived = |violates_pdb| {
        let mut planted = fixture.finding(Severity::Outage);
        planted.finding.violates_pdb = violates_pdb;
        let lenient = Terms { fail_on: Severity::Blocks, ..Terms::NONE };
        waivers(&fixture.table(&[planted]), &Policy::of(&fixture.scenario), &lenient).unwrap()
    };
    assert_eq!(waived(false), ["outage:Deployment web"]);
    assert_eq!(waived(true), ["outage:Deployment web", "violation:Deployment web"]);
}

#[test]
fn a_search_goes_on_past_exempt_harm_only() {
    let fixture = Fixture::new(&[]);
    let policy = Policy::of(&fixture.scenario);
    let table = fixture.table(&[fixture.finding(Severity::Errors)]);
    let lenient = Terms { fail_on: Severity::Outage, ..Terms::NONE };
    assert_eq!(waivers(&table, &policy, &lenient).unwrap(), ["errors:Deployment web"]);
    assert_eq!(waivers(&table, &policy, &Terms::NONE), None);
}

#[test]
fn a_sleep_may_uncover_a_container_that_stops_first_but_removing_it_is_a_regression() {
    let fixture = Fixture::new(&[]);
    let errors = |cause| {
        let mut planted = fixture.finding(Severity::Errors);
        planted.finding.causes = vec![cause];
        [planted]
    };
    for cause in ["container-first", "sidecar-first"] {
        assert_eq!(fixture.judge(&errors(cause), &fixture.baseline(&errors("no-pre-stop"))), Passes);
        assert_eq!(fixture.judge(&errors("no-pre-stop"), &fixture.baseline(&errors(cause))), Fails);
    }
    assert_eq!(fixture.judge(&errors("no-pre-stop"), &fixture.baseline(&errors("ignores-sigterm"))), Passes);
}

#[test]
fn an_update_records_the_growth_that_fixing_a_caller_has_uncovered() {
    let before = Fixture::new(&[]);
    let callee = |at_risk_s| {
        let mut planted = before.finding(Severity::Outage);
        planted.finding.affects = vec!["other".to_owned()];
        planted.finding.at_risk_s = at_risk_s;
        planted.finding.downtime_s = Some(at_risk_s);
        planted
    };
    let mut caller = before.finding(Severity::Outage);
    caller.finding.id = "outage:other".to_owned();
    caller.finding.object.name = "other".to_owned();
    caller.finding.workload = Some("other".to_owned());
    let mut known = before.baseline(&[callee(10.0), caller]);

    let after = Fixture::new(&["app.other.replicas=3"]);
    let table = after.table(&[callee(40.0)]);
    assert_eq!(after.result(&table, &known), Passes);
    known.baseline.as_mut().unwrap().record(&table);
    assert_eq!(after.result(&table, &known), Passes);
}
