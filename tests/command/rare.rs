//! Faults that recur at a rate, and `rollproof rare`, which estimates the probability of their combined effect.

use rollproof::Scenario;
use rollproof::internals::rare::estimate;
use rollproof::internals::{RareEvent, RareEventOptions, RareProbability, scenario};

use crate::common::{TestDir, exec_options, parse, repository_root, run};
use crate::harness::{output_of, rollproof, run_in};

/// One hour without an upgrade, in which each etcd member crashes once per `mean_crash_interval` on average and stays
/// down for `downtime`.
fn etcd_crash_scenario(control_plane_nodes: u32, mean_crash_interval: &str, downtime: &str) -> Scenario {
    let text = format!(
        r#"
schema = 1
cluster.version = {{ from = "1.27.3", to = "1.27.3" }}
cluster.control_plane.replicas = {control_plane_nodes}
strategy.name = "none"
objective = {{ max_lost = "any", max_exposed = "any", quorum_breaks = "any", completion = "may-stop-safely" }}
limits = {{ horizon = "1h" }}

[[node_pool]]
name = "workers"
count = 1

[[fault]]
kind = "etcd-member-stop"
target = "each"
every = "{mean_crash_interval}"
lasting = "{downtime}"
"#
    );
    parse("crashing", &text, &[])
}

fn estimate_quorum_loss(scenario: &Scenario, effort: u64, replicates: u64, jobs: usize) -> RareProbability {
    let ask = RareEventOptions { distance: RareEvent::EtcdQuorum, effort, replicates, confidence: 0.999, bound: None };
    estimate(scenario, &ask, &mut exec_options(jobs)).unwrap_or_else(|failed| panic!("{failed}")).found
}

#[test]
fn an_event_that_never_occurs_gets_an_upper_bound_that_survives_json() {
    let found = estimate_quorum_loss(&etcd_crash_scenario(5, "90d", "1s"), 20, 10, 2);
    let json: serde_json::Value = serde_json::from_str(&rollproof::to_json(&found)).unwrap();
    assert_eq!(json["probability"], 0.0);
    assert!((1e-9..2e-4).contains(&json["interval"][1].as_f64().unwrap()), "{json}");
}

/// A member with a mean uptime of 10 min and a downtime of 1 min crashes 60 / 11 times an hour on average.
#[test]
fn recurring_fault_fires_at_its_rate_and_recovers_in_between() {
    let mut text = scenario::resolved(&etcd_crash_scenario(1, "10m", "1m")).to_owned();
    text = text.replace("target = \"each\"", "target = \"master-1\"");
    let plan = parse("crashing", &text, &[]);
    let breaks: u64 = (1..=200).map(|seed| run(&plan, seed).etcd.expect("etcd is observable").quorum_breaks).sum();
    // Quorum losses are a renewal process: 200 one-hour runs have 1,091 on average, with a standard deviation of 30.
    assert!(breaks.abs_diff(1_091) < 130, "{breaks}");
}

#[test]
fn a_timed_fault_that_targets_each_member_stops_all_of_them_at_once() {
    let rated = etcd_crash_scenario(3, "20h", "10m");
    assert_eq!(rated.faults().len(), 3);
    let at_once = scenario::resolved(&rated).replace("every = \"20h\"", "at = \"10m\"");
    let plan = parse("at once", &at_once, &[]);
    let etcd = run(&plan, 1).etcd.expect("etcd is observable");
    assert_eq!((etcd.quorum_breaks, etcd.min_margin), (1, -2));
}

#[test]
fn fault_keys_every_and_at_are_mutually_exclusive() {
    let text = scenario::resolved(&etcd_crash_scenario(3, "20h", "10m"))
        .replace("every = \"20h\"", "every = \"20h\"\nat = \"5m\"");
    let refused = scenario::parse("both", &text, &[], None).expect_err("both");
    assert!(refused.to_string().contains("a recurring fault (`every`) cannot also set `at`"), "{refused}");
}

/// Identical recurring faults must use separate random streams, or they would always fire together.
#[test]
fn identical_recurring_faults_fire_independently() {
    let one =
        scenario::resolved(&etcd_crash_scenario(1, "10m", "1s")).replace("target = \"each\"", "target = \"master-1\"");
    let fault = one.find("[[fault]]").expect("the scenario has a fault");
    let end = one[fault + 9..].find("\n[").map_or(one.len(), |end| fault + 9 + end);
    let two = format!("{}\n{}", one, &one[fault..end]);
    let breaks = |text: &str| {
        let plan = parse("crashing", text, &[]);
        (1..=20).map(|seed| run(&plan, seed).etcd.expect("etcd is observable").quorum_breaks).sum::<u64>()
    };
    let (one, two) = (breaks(&one), breaks(&two));
    assert!(two > one * 3 / 2, "quorum losses: {one} with one fault, {two} with two");
}

#[test]
fn quorum_loss_estimate_is_rejected_for_a_managed_control_plane() {
    let text = scenario::resolved(&etcd_crash_scenario(3, "20h", "10m")).to_owned();
    let scenario =
        scenario::parse("hidden", &text, &[], Some("gke-surge")).unwrap_or_else(|refused| panic!("{refused}"));
    let refused = RareEvent::named("etcd-quorum", &scenario).expect_err("hidden");
    assert!(refused.to_string().contains("etcd is not observable"), "{refused}");
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    /// Without repair, each of seven members is independently down at the end with probability 1 - exp(-1/50). The
    /// fourth failure breaks quorum: a binomial tail of 5.3e-6, or about one in 200,000 plain runs.
    #[test]
    fn rare_quorum_loss_estimate_matches_the_exact_probability() {
        let found = estimate_quorum_loss(&etcd_crash_scenario(7, "50h", "never"), 60, 40, 2);
        let down = -libm::expm1(-1.0 / 50.0);
        let term = |(choose, n): (f64, f64)| choose * libm::pow(down, n) * libm::pow(1.0 - down, 7.0 - n);
        let known: f64 = [(35.0, 4.0), (21.0, 5.0), (7.0, 6.0), (1.0, 7.0)].into_iter().map(term).sum();
        let [low, high] = found.interval;
        assert!(low <= known && known <= high, "{known:e}: {found:?}");
        assert!(found.probability > known / 3.0 && found.probability < known * 3.0, "{known:e}: {found:?}");
    }

    /// When a run has several faults on average, the estimate uses importance splitting, with one level for each etcd
    /// member that is down.
    #[test]
    fn quorum_loss_from_frequent_faults_is_estimated_by_multilevel_splitting() {
        let found = estimate_quorum_loss(&etcd_crash_scenario(7, "6h", "never"), 40, 20, 2);
        let down = -libm::expm1(-1.0 / 6.0);
        let known = rollproof::internals::binomial::at_least(4, 7, down);
        assert!(found.interval[0] <= known && known <= found.interval[1], "{known:e}: {found:?}");
        assert_eq!((found.levels.len(), found.levels[3].what.as_str()), (4, "etcd quorum lost"));
    }

    #[test]
    fn quorum_loss_estimate_does_not_depend_on_the_number_of_threads() {
        let scenario = etcd_crash_scenario(3, "20h", "10m");
        let [one, three] = [1, 3].map(|jobs| estimate_quorum_loss(&scenario, 40, 7, jobs));
        assert_eq!(one, three);
        assert!(one.probability > 0.0, "{one:?}");
    }

    #[test]
    fn exit_code_of_the_rare_subcommand_says_whether_the_probability_is_below_the_bound() {
        let dir = TestDir::new();
        let scenario_file = dir.write("crashing.toml", scenario::resolved(&etcd_crash_scenario(1, "1h", "1m")));
        let run_with = |more: &[&str]| {
            output_of(rollproof(&["rare", "--effort", "50", "--replicates", "8"]).arg(&scenario_file).args(more))
        };
        // The probability of losing quorum is exactly 1 - exp(-1) = 0.63. Without `--bound`, the exit code is 0.
        run_with(&[]).assert_code(0);
        run_with(&["--bound", "0.99"]).assert_code(0);
        run_with(&["--bound", "0.1"]).assert_code(1);
        run_with(&["--of", "ready:web"]).assert_code(2);
        run_in(repository_root(), &["rare", "scenarios/book-ch18.toml"])
            .assert_code(2)
            .assert_has("no fault in this scenario sets `every`");
    }
}
