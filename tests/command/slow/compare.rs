//! Tests `rollproof compare`: which scenario variants it generates, which infrastructure defaults they share, how it
//! ranks them, and its reports.

use std::path::PathBuf;

use proptest::prelude::*;
use proptest::test_runner::{Config, RngAlgorithm, TestRng, TestRunner};
use rollproof::internals::compare::{ComparisonSetup, compare_seeds};
use rollproof::internals::{Grid, GridRequest, RiskOptions, compare_formats, compare_text, grid, scenario};
use rollproof::results::{ComparedMetric, DifferenceKind, NoWinner, RunEnding, UpgradeResult};
use rollproof::{Comparison, Scenario, ScenarioError, Variant, Verdict, to_json};
use serde_json::Value;

use crate::common::{TestDir, assert_contains, exec_options, parse, scaled};
use crate::harness::{collapse_whitespace, first_subdirectory};

const BASE_SCENARIO_TOML: &str = r#"schema = 1
cluster.version = { from = "1.33.4", to = "1.34.1" }
strategy.name = "eks-managed"
node_pool = [
  { name = "workers", count = 4, zones = 1, price_per_hour = 2.0 },
  { name = "clients", count = 1, upgrade = false, runs_apps = false },
]
[app.web]
replicas = 3
pdb = { max_unavailable = 1 }
pre_stop = "10s"
readiness = { period = "5s" }
on_sigterm = "drain"
traffic.users = { from = "pool:clients", rps = 5 }
"#;

/// The fewest seeds that give a 95% confidence interval for a median.
const SEED_COUNT: u64 = 6;

fn base_scenario(extra_toml: &str) -> Scenario {
    parse("shop.toml", &format!("{BASE_SCENARIO_TOML}{extra_toml}"), &[])
}

fn expand_comparison_variants(
    base: &Scenario,
    strategies: &[&str],
    vary: &[&str],
) -> Result<(Grid, Vec<Scenario>), ScenarioError> {
    let mut request = GridRequest::default();
    request.strategies = strategies.iter().map(|&name| name.to_owned()).collect();
    request.vary = vary.iter().map(|&values| values.to_owned()).collect();
    grid::expand(base, &request)
}

fn run_comparison(extra_toml: &str, strategies: &[&str], vary: &[&str], seeds: u64) -> Comparison {
    run_comparison_with_fault_analysis(extra_toml, strategies, vary, seeds, None)
}

fn run_comparison_with_fault_analysis(
    extra_toml: &str,
    strategies: &[&str],
    vary: &[&str],
    seeds: u64,
    risk: Option<&RiskOptions>,
) -> Comparison {
    let base = base_scenario(extra_toml);
    let (grid, plans) =
        expand_comparison_variants(&base, strategies, vary).unwrap_or_else(|refused| panic!("{refused}"));
    let variants: Vec<Variant> =
        grid.cells.iter().zip(plans).map(|(cell, plan)| Variant::new(&cell.name, plan)).collect();
    let setup = ComparisonSetup::new(Some(seeds), 0.95, risk);
    compare_seeds(&base, &variants, &grid, setup, &mut exec_options(1)).expect("the comparison finishes")
}

fn variant_names(comparison: &Comparison) -> Vec<&str> {
    comparison.rows.iter().map(|row| row.name.as_str()).collect()
}

/// Renders the comparison's text report with all whitespace collapsed to single spaces.
fn report_with_collapsed_whitespace(comparison: &Comparison) -> String {
    collapse_whitespace(&compare_text::render(comparison, false))
}

fn variant_expansion_error(extra_toml: &str, strategies: &[&str], vary: &[&str]) -> String {
    expand_comparison_variants(&base_scenario(extra_toml), strategies, vary)
        .map(drop)
        .expect_err("the grid is invalid")
        .to_string()
}

#[test]
fn compared_variants_are_every_combination_of_options_and_equal_handwritten_scenarios() {
    let tables = "[[variant]]\nname = 'small'\n[[variant]]\nname = 'large'\nnode_pool.workers.count = 6\n\
                  app.'*'.pdb.min_available = 2\n";
    let (grid, plans) =
        expand_comparison_variants(&base_scenario(tables), &["eks-managed", "eksctl"], &["app.*.pre_stop=0s,5s,9s"])
            .unwrap();
    assert_eq!(plans.len(), 12);
    assert_eq!(grid.cells[10].name, "large, eksctl, app.*.pre_stop=5s");
    assert_eq!(grid.cells[10].label, "large, eksctl, pre_stop=5s");
    let by_hand = ["node_pool.workers.count=6", "app.web.pdb={min_available=2}", "app.web.pre_stop=5s"];
    let by_hand =
        scenario::parse("shop.toml", BASE_SCENARIO_TOML, &by_hand.map(str::to_owned), Some("eksctl")).unwrap();
    assert_eq!(plans[10].hash, by_hand.hash);
}

#[test]
fn variant_with_another_strategy_keeps_intermediate_minor_versions() {
    let text =
        format!("{BASE_SCENARIO_TOML}[[variant]]\nname = 'k'\nstrategy = {{ name = 'karpenter-drift', budget = 2 }}\n");
    let hops = ["cluster.version.from=1.32.1", "strategy.hops=each-minor"].map(str::to_owned);
    let (_, plans) =
        expand_comparison_variants(&scenario::parse("shop.toml", &text, &hops, None).unwrap(), &[], &[]).unwrap();
    assert_eq!((plans[0].strategy().name(), plans[0].strategy().goals.len()), ("karpenter-drift", 2));
}

#[test]
fn invalid_comparison_options_are_refused_with_all_of_their_problems() {
    let values = (1..=17).map(|value| value.to_string()).collect::<Vec<_>>().join(",");
    let too_large = [format!("app.web.replicas={values}"), format!("node_pool.workers.count={values}")];
    assert!(
        variant_expansion_error("", &[], &[&too_large[0], &too_large[1]])
            .contains("17 x 17 variants, but a comparison is limited")
    );
    assert!(
        variant_expansion_error("", &[], &["app.web.cpu=1,2", "app.web.cpu=3"])
            .contains("`app.web.cpu` is varied twice")
    );
    assert!(
        variant_expansion_error("", &["eksctl", "kops"], &["strategy.budget=1,2"])
            .contains("none of the compared strategies")
    );
    let tables = "[[variant]]\nname = 'a'\nstrategy = { name = 'eksctl', budget = 1 }\n\
                  [[variant]]\nname = 'b'\napp.web.replicsa = 2\n";
    let both = variant_expansion_error(tables, &[], &[]);
    assert_contains(&both, "shop.toml:17:31");
    assert_contains(&both, "variant `a`: strategy `eksctl` has no setting");
    assert!(both.contains("variant `b`: unknown key `replicsa`"), "{both}");
    assert!(variant_expansion_error(tables, &["kops", "kubeadm"], &[]).contains("variant `a` selects a strategy"));
    let twice = format!("{BASE_SCENARIO_TOML}[[variant]]\nname = 'a'\n[[variant]]\nname = 'a'\nstrategy = 'kosp'\n");
    let twice = scenario::parse("shop.toml", &twice, &[], None).map(drop).unwrap_err().to_string();
    assert!(twice.contains("duplicate variant name `a`") && twice.contains("did you mean `kops`?"), "{twice}");
}

#[test]
fn cloud_neutral_strategies_use_the_same_cloud_as_the_other_compared_strategies() {
    for own in ["eks-managed", "gke-surge"] {
        let strategies = [own, "karpenter-drift", "blue-green-manual"];
        let (_, plans) = expand_comparison_variants(&base_scenario(""), &strategies, &[]).unwrap();
        for plan in &plans {
            assert_eq!(plan.spec().pools, plans[0].spec().pools, "{own}");
            assert!(plan.spec().control_plane.managed);
        }
    }
    assert_eq!(run_comparison("", &["eks-managed", "karpenter-drift"], &[], 1).differences, []);
}

#[test]
fn defaults_that_differ_and_ignored_settings_are_listed_but_varied_keys_are_not() {
    let found =
        run_comparison("", &["eks-managed", "gke-surge"], &["strategy.max_surge=2", "app.web.grace=30s,40s"], 1);
    let difference = |key: &str| found.differences.iter().find(|difference| difference.key == key);
    assert_eq!(
        difference("node_pool.*.machine.preset").unwrap().message,
        "ec2-image with eks-managed; gce with gke-surge"
    );
    assert!(difference("node_pool.*.machine.boot").is_some() && difference("app.web.grace").is_none());
    let ignored = difference("strategy.max_surge").unwrap();
    assert_eq!((ignored.kind, ignored.message.as_str()), (DifferenceKind::Ignored, "ignored by eks-managed"));
    let same_nodes = run_comparison("", &["eks-managed", "gke-surge"], &["node_pool.*.machine=gce"], 1);
    assert!(same_nodes.differences.iter().all(|difference| !difference.key.contains("machine")));
}

#[test]
fn a_variant_that_finishes_before_its_fault_does_not_win() {
    let fault = "[[fault]]\nkind = 'bad-image'\ntarget = 'workers'\nat = '35m'\nlasting = 'never'\n";
    let found = run_comparison(fault, &[], &["strategy.start=1m,30m", "strategy.max_unavailable=4"], SEED_COUNT);
    let [early, late] = &found.rows[..] else { panic!("expected two variants") };
    assert_eq!(
        (early.completed, early.faults_fired, late.completed, late.faults_fired),
        (SEED_COUNT, 0, 0, SEED_COUNT)
    );
    assert_eq!((&found.winner, found.no_winner), (&None, Some(NoWinner::FaultMissed)));
    assert!(
        report_with_collapsed_whitespace(&found).contains("A fault did not fire during the upgrade in start 1m"),
        "{}",
        report_with_collapsed_whitespace(&found)
    );
}

#[test]
fn an_upgrade_that_never_completes_has_no_duration_and_does_not_win() {
    let more = "[objective]\ncompletion = 'may-stop-safely'\n\
                [[fault]]\nkind = 'bad-image'\ntarget = 'workers'\nat = '0s'\nlasting = 'never'\n";
    let found = run_comparison(more, &["eks-managed", "blue-green-manual"], &[], 2);
    assert_eq!(found.no_winner, Some(NoWinner::NotCompleted));
    let stalled = found.rows.iter().find(|row| row.name == "blue-green-manual").unwrap();
    let state = stalled.final_state.as_ref().unwrap();
    let old = state.nodes.iter().find(|nodes| nodes.version == "1.33.4").unwrap();
    assert_eq!((state.ending, old.pool.as_deref(), old.nodes), (RunEnding::Stalled, Some("workers"), 4));
    let result: Value = serde_json::from_str(&to_json(&found)).unwrap();
    assert!(result["winner"].is_null() && result["rows"][0]["seconds"]["median"].is_null(), "{result}");
    assert!(found.pairs[0].seconds.is_none() && found.rows.iter().all(|row| !row.pareto_optimal));
}

#[test]
fn a_strategy_that_changes_no_version_does_not_beat_an_upgrade() {
    let found = run_comparison("", &["none", "eks-managed"], &[], SEED_COUNT);
    assert_eq!((variant_names(&found), found.winner.as_deref()), (vec!["eks-managed", "none"], Some("eks-managed")));
}

#[test]
fn a_later_ranking_criterion_decides_if_an_earlier_one_is_not_significant() {
    // With a preStop sleep of 0 s, all six seeds fail, but that is not significant after correcting for three pairwise
    // tests. The difference in how long requests can be lost is significant, and decides.
    let comparison = run_comparison("", &[], &["app.web.pre_stop=0s,10s,25s"], SEED_COUNT);
    assert!(
        comparison.rows[2].refuted == SEED_COUNT && comparison.pairs[1].p > 0.05,
        "{}",
        report_with_collapsed_whitespace(&comparison)
    );
    assert_eq!(
        comparison.winner.as_deref(),
        Some("app.web.pre_stop=10s"),
        "{}",
        report_with_collapsed_whitespace(&comparison)
    );
}

#[test]
fn maintenance_windows_and_cost_follow_from_the_objective_and_the_node_price() {
    let found = run_comparison("[objective]\nmax_duration = '10m'\n", &[], &["strategy.max_unavailable=1,4"], 2);
    for row in &found.rows {
        assert_eq!(row.maintenance_windows, Some((row.seconds.high / 600.0).ceil() as u64));
        assert!(row.extra_node_hours > 0.0 && (row.extra_cost.unwrap() - 2.0 * row.extra_node_hours).abs() < 1e-9);
    }
    assert_eq!(found.no_winner, Some(NoWinner::ObjectivesNotMet), "both variants exceed ten minutes");
}

/// Generates the TOML settings of one `[[variant]]` table for `rollproof compare`. Some variants lose requests, and
/// some are blocked by their PodDisruptionBudget.
fn any_comparison_variant_toml() -> impl Strategy<Value = String> {
    let strategies = vec!["eks-managed", "eksctl", "karpenter-drift", "gke-surge", "blue-green-manual", "kubeadm"];
    let parts = (prop::sample::select(strategies), prop::sample::select(vec!["0s", "10s", "10s"]), 0..3, 3..5);
    parts.prop_map(|(strategy, pre_stop, unavailable, nodes)| {
        format!(
            "strategy = '{strategy}'\napp.web.pre_stop = '{pre_stop}'\napp.web.pdb.max_unavailable = {unavailable}\n\
             node_pool.workers.count = {nodes}\n"
        )
    })
}

fn compare_variants<'v>(variants: impl Iterator<Item = (usize, &'v String)>, seeds: u64) -> Comparison {
    let tables: String = variants.map(|(index, keys)| format!("[[variant]]\nname = 'v{index}'\n{keys}")).collect();
    run_comparison(&format!("[objective]\ncompletion = 'may-stop-safely'\n{tables}"), &[], &[], seeds)
}

fn run_property_test<S: Strategy>(cases: u32, values: S, test: impl Fn(S::Value)) {
    let config = Config { cases, failure_persistence: None, max_shrink_iters: 16, ..Config::default() };
    let mut runner = TestRunner::new_with_rng(config, TestRng::deterministic_rng(RngAlgorithm::ChaCha));
    let result = runner.run(&values, |value| {
        test(value);
        Ok(())
    });
    result.unwrap_or_else(|failure| panic!("{failure}"));
}

#[test]
fn a_variant_compared_with_itself_has_no_effect() {
    run_property_test(scaled(3, 8), any_comparison_variant_toml(), |keys| {
        let found = compare_variants([&keys, &keys].into_iter().enumerate(), SEED_COUNT);
        assert!(found.winner.is_none() && found.ties.is_empty(), "{:?}", found.ties);
        assert_eq!(found.no_effect.len(), 1);
        assert_eq!(found.differences, []);
    });
}

#[test]
fn reordering_the_compared_scenarios_changes_no_result() {
    let orders = (prop::collection::vec(any_comparison_variant_toml(), 3), Just(vec![0, 1, 2]).prop_shuffle());
    run_property_test(scaled(3, 8), orders, |(variants, order)| {
        let figures = |found: Comparison| {
            let mut result: Value = serde_json::from_str(&to_json(&found)).expect("the output is JSON");
            // Ignore the JSON fields that repeat the input, because they list the compared scenarios in input order.
            (result["factors"], result["scenario"]) = (Value::Null, Value::Null);
            result
        };
        let shuffled = compare_variants(order.iter().map(|&index: &usize| (index, &variants[index])), 2);
        assert_eq!(figures(shuffled), figures(compare_variants(variants.iter().enumerate(), 2)));
    });
}

#[test]
fn an_unfinished_upgrade_never_outranks_a_finished_one_that_meets_the_objectives() {
    let mixed = std::cell::Cell::new(0);
    let cases = scaled(4, 12);
    run_property_test(cases, prop::collection::vec(any_comparison_variant_toml(), 4), |variants| {
        let found = compare_variants(variants.iter().enumerate(), 2);
        let last_finished = found.rows.iter().rposition(|row| row.completed == 2 && row.holds == 2);
        if let (Some(finished), Some(unfinished)) = (last_finished, found.rows.iter().position(|row| row.completed < 2))
        {
            assert!(finished < unfinished, "{}", report_with_collapsed_whitespace(&found));
            mixed.set(mixed.get() + 1);
        }
    });
    assert!(mixed.get() * 3 >= cases, "only {} cases had both kinds of variant", mixed.get());
}

#[test]
fn each_compared_variant_matches_separate_runs_of_its_scenario() {
    run_property_test(scaled(3, 8), prop::collection::vec(any_comparison_variant_toml(), 2), |variants| {
        for row in compare_variants(variants.iter().enumerate(), 3).rows {
            let scenario = parse("row.toml", &row.document, &[]);
            let runs = [1, 2, 3].map(|seed| scenario.run(seed).expect("the scenario runs"));
            let median = |of: fn(&rollproof::Outcome) -> f64| {
                let mut values = runs.each_ref().map(of);
                values.sort_by(f64::total_cmp);
                values[1]
            };
            let completed = runs.iter().filter(|run| run.upgrade.result == UpgradeResult::Completed).count() as u64;
            let refuted = runs.iter().filter(|run| run.verdict == Verdict::Refuted).count() as u64;
            assert_eq!((row.completed, row.refuted), (completed, refuted));
            assert_eq!(row.lost.median, median(|run| run.requests.lost as f64));
            assert!((row.exposed_s.median - median(|run| run.requests.exposed_s)).abs() < 1e-6);
            assert!(completed < 3 || (row.seconds.median - median(|run| run.upgrade.seconds)).abs() < 1e-6);
            assert_eq!(Some(row.peak_extra_nodes), runs.iter().map(|run| run.peak_extra_nodes).max());
            assert_eq!(row.extra_node_hours, runs.iter().map(|run| run.cost.extra_node_hours).sum::<f64>() / 3.0);
        }
    });
}

#[test]
fn variant_names_are_escaped_in_every_report() {
    let tables = "[[variant]]\nname = \"=<script>|*a*\\u001b\"\n[[variant]]\nname = '</svg>'\n";
    let found = run_comparison(tables, &[], &["app.web.replicas=2,3"], 1);
    let render = |format: &str| (compare_formats::find(format).unwrap().render)(&found).unwrap();
    let (html, markdown, csv) = (render("html"), render("markdown"), render("csv-seeds"));
    assert!(!html.contains("<script") && html.matches("</svg>").count() == 2, "the cost chart and the heat map");
    assert!(!markdown.contains("<script") && markdown.contains("&lt;script&gt;\\|\\*a\\*"), "{markdown}");
    assert!(csv.lines().count() == 5 && csv.contains("'=<script>"), "{csv}");
    assert!(
        [html, markdown, csv, report_with_collapsed_whitespace(&found)].iter().all(|text| !text.contains('\u{1b}'))
    );
}

fn run_and_find_result_dir(working_dir: &TestDir, command_line: &str, output_dir: &str) -> PathBuf {
    working_dir.run(&format!("{command_line} --out {output_dir}")).assert_code(0);
    first_subdirectory(&working_dir.join(output_dir).join("shop"))
}

#[test]
fn comparison_reports_do_not_depend_on_the_number_of_processes_or_threads() {
    let home = &TestDir::with_files(&[("shop.toml", BASE_SCENARIO_TOML)]);
    // `--set strategy.budget` must be accepted although only one compared strategy, `karpenter-drift`, has that key.
    let command_line = "compare shop.toml --set strategy.budget=50% --strategies eks-managed,karpenter-drift \
                 --vary app.*.pre_stop=0s,10s --seeds 3 --write html,markdown,csv-seeds";
    let whole = run_and_find_result_dir(home, &format!("{command_line} --jobs 1"), "whole");
    for shard in ["1/2", "2/2"] {
        run_and_find_result_dir(home, &format!("{command_line} --jobs 3 --shard {shard}"), "shards");
    }
    let merged = run_and_find_result_dir(home, "merge shards --jobs 2", "merged");
    for file in ["result.json", "report.txt", "report.html", "summary.md", "seeds.csv", "heat-map.svg"] {
        assert_eq!(std::fs::read(whole.join(file)).unwrap(), std::fs::read(merged.join(file)).unwrap(), "{file}");
    }
    let report = std::fs::read_to_string(merged.join("report.txt")).unwrap();
    assert!(report.contains("strategy.budget\n    ignored by eks-managed\n"), "{report}");
    assert!(report.contains("reproduce: rollproof compare shop.toml"), "{report}");
    assert!(report.lines().all(|line| line.chars().count() <= 80), "{report}");
    assert_eq!(std::fs::read_dir(merged.join("variants")).unwrap().count(), 4);
}

#[test]
fn a_refuted_variant_is_never_tied_with_one_that_holds() {
    let found = run_comparison("", &["kops", "delete-drain", "masters-parallel"], &[], 3);
    assert_eq!(found.winner.as_deref(), Some("kops"));
    assert_contains(&report_with_collapsed_whitespace(&found), "refuted: ");
}

#[test]
fn a_long_api_outage_outweighs_a_shorter_upgrade() {
    let found = run_comparison("", &["gke-surge"], &["cluster.control_plane.replicas=1,3"], SEED_COUNT);
    assert!(found.rows[0].seconds.median > found.rows[1].seconds.median);
    assert_eq!(found.winner.as_deref(), Some("gke-surge, cluster.control_plane.replicas=3"));
    assert_contains(&report_with_collapsed_whitespace(&found), "it has an API outage of");
}

#[test]
fn harm_that_a_fault_does_without_an_upgrade_counts_in_the_ranking() {
    let mut risk = RiskOptions::default();
    risk.proof = risk.proof.kinds(&["zone-outage"]).unwrap().bound(0.2).invariants(&["etcd-quorum"]).unwrap();
    let vary = ["cluster.control_plane.zones=1,3", "node_pool.workers.zones=3"];
    let found = run_comparison_with_fault_analysis("", &["kubeadm"], &vary, SEED_COUNT, Some(&risk));
    assert_contains(found.winner.as_deref().expect("a winner"), "cluster.control_plane.zones=3");
    assert_eq!(found.lead.unwrap().figure, ComparedMetric::FaultDowntime);
}

#[test]
fn comparison_with_one_fault_prefers_a_slower_scenario_that_survives_the_fault() {
    let mut risk = RiskOptions::default();
    risk.proof = risk.proof.kinds(&["etcd-member-stop"]).unwrap().bound(0.1).invariants(&["etcd-quorum"]).unwrap();
    let vary = ["cluster.control_plane.replicas=3,5"];
    let winner = |found: &Comparison| found.winner.clone().unwrap_or_default();
    assert_eq!(winner(&run_comparison("", &["kops"], &vary, SEED_COUNT)), "kops, cluster.control_plane.replicas=3");

    let found = run_comparison_with_fault_analysis("", &["kops"], &vary, SEED_COUNT, Some(&risk));
    assert_eq!(winner(&found), "kops, cluster.control_plane.replicas=5");
    assert_eq!(found.lead.unwrap().figure, ComparedMetric::FlawChance);
    assert!(
        report_with_collapsed_whitespace(&found).contains("flaw: etcd loses quorum after a control-plane fault"),
        "{}",
        report_with_collapsed_whitespace(&found)
    );

    // The scenario has no webhook, so this fault cannot be injected, and no failure under faults is measured.
    risk.proof = risk.proof.kinds(&["webhook-backend-down"]).unwrap();
    assert_eq!(
        run_comparison_with_fault_analysis("", &["kops"], &vary, SEED_COUNT, Some(&risk)).no_winner,
        Some(NoWinner::RiskNotMeasured)
    );
}

#[test]
fn a_wildcard_that_replaces_a_setting_in_every_variant_is_refused() {
    let arguments = "compare no-prestop --seeds 1 --set app.web.replicas=6 --vary app.*.replicas=2,3";
    TestDir::new().run(arguments).assert_code(2).assert_says("no variant uses `app.web.replicas` from --set");
}

#[test]
fn a_short_comparison_shows_the_columns_that_do_not_fit_beside_the_others() {
    let arguments = "compare book-ch18 --strategies kops,kubeadm,cluster-api --seeds 1";
    TestDir::new().run(arguments).assert_stdout_has("moves per pod");
}
