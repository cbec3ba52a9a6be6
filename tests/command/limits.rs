//! Tests the wider questions of `compare`: each variant at its best, the limit of a value, and the margin of a win.

use serde_json::{Value, json};

use crate::common::TestDir;

const PLAN: &str = "schema = 1
cluster.version = { from = '1.35.4', to = '1.36.2' }
strategy.name = 'eks-managed'
node_pool = [{ name = 'workers', count = 4 }]
[app.edge]
replicas = 3
spread = 'hosts'
pdb.max_unavailable = 1
pre_stop = '15s'
readiness.period = '5s'
on_sigterm = 'drain'
service = 'LoadBalancer'
load_balancer = 'nlb-ip'
traffic.users = { from = 'outside', rps = 20 }
";

fn plan() -> TestDir {
    TestDir::with_files(&[("plan.toml", PLAN)])
}

fn compare(dir: &TestDir, options: &str) -> Value {
    dir.run(&format!("compare plan.toml -o json {options}")).json()
}

#[test]
fn a_wrong_range_or_a_pointless_option_is_refused() {
    for options in [
        "--vary app.edge.replicas=8..2",
        "--vary app.edge.pre_stop=1..5m",
        "--vary app.edge.replicas=1..4 --vary app.edge.pre_stop=0s..9s",
        "--vary app.edge.replicas=1..4 --advise",
        "--vary app.edge.replicas=1,4 --keep strategy",
        "--vary app.edge.replicas=1,4 --advise --keep app.edge.replica",
    ] {
        plan().run(&format!("compare plan.toml {options}")).assert_code(2);
    }
}

#[test]
fn a_range_gives_the_least_value_that_holds() {
    let text = "schema = 1\ncluster.version = { from = '1.35.4', to = '1.35.4' }\ncluster.control_plane.replicas = 1\n\
                strategy.name = 'kubectl-drain'\nnode_pool = [{ name = 'workers', count = 2 }]\n\
                app.web = { replicas = 1, pdb.min_available = 3 }";
    let result = compare(&TestDir::with_files(&[("plan.toml", text)]), "--vary app.web.replicas=1..6 --seeds 1");
    let found = &result["break_even"][0];
    assert_eq!([&found["shape"], &found["value"]], [&json!("holds-from"), &json!(4)], "{found}");
    assert_eq!(found["holds"][0]["below"]["value"], 3);
    assert_eq!([&result["winner"], &result["no_winner"]], [&Value::Null, &json!("range")]);
}

#[cfg(feature = "slow")]
mod slow {
    use rollproof::results::BreakEvenShape;
    use rollproof::{AdviseOptions, CompareOptions, Variant, Verdict};

    use super::*;
    use crate::common::parse;

    fn changed_paths(row: &Value) -> Vec<&str> {
        row["changes"].as_array().into_iter().flatten().filter_map(|change| change["path"].as_str()).collect()
    }

    #[test]
    fn with_its_fixes_the_last_variant_wins_and_the_varied_key_stays() {
        let vary = "--vary app.edge.load_balancer=nlb,nlb-ip --seeds 6";
        assert_eq!(compare(&plan(), vary)["rows"][1]["name"], "app.edge.load_balancer=nlb-ip");
        let result = compare(&plan(), &format!("{vary} --advise"));
        assert_eq!(result["winner"], "app.edge.load_balancer=nlb-ip");
        assert!(changed_paths(&result["rows"][0]).contains(&"app.edge.pre_stop"));
        for row in result["rows"].as_array().expect("rows") {
            assert!(!changed_paths(row).contains(&"app.edge.load_balancer.preset"), "{}", row["changes"]);
        }
        let kept = compare(&plan(), &format!("{vary} --advise --keep app.edge.pre_stop"));
        assert_eq!(kept["winner"], Value::Null);
    }

    #[test]
    fn a_key_that_a_wildcard_or_a_variant_varies_is_kept_in_all_variants() {
        let dir = TestDir::with_files(&[(
            "plan.toml",
            &format!("{PLAN}[[variant]]\nname = 'a'\n[[variant]]\nname = 'b'\napp.\"*\".pre_stop = '20s'"),
        )]);
        for row in compare(&dir, "--advise --seeds 2")["rows"].as_array().expect("rows") {
            assert!(!changed_paths(row).contains(&"app.edge.pre_stop"), "{}", row["changes"]);
        }
    }

    #[test]
    fn run_agrees_on_both_sides_of_a_break_even_value() {
        let dir = plan();
        let result = compare(&dir, "--set app.edge.grace=10m --vary app.edge.pre_stop=0s..5m");
        let found = &result["break_even"][0];
        let [holds, fails] = [&found["value"], &found["holds"][0]["below"]["value"]].map(|it| it.as_u64().unwrap());
        assert!((100..=150).contains(&holds) && holds - fails <= 2, "{found}");
        for (seconds, code) in [(holds, 0), (fails, 1)] {
            let sleep = format!("--set app.edge.grace=10m --set app.edge.pre_stop={seconds}s");
            dir.run(&format!("run plan.toml --no-out --accept assumed {sleep}")).assert_code(code);
        }
    }

    #[test]
    fn a_range_says_if_its_ends_agree_or_the_verdict_is_not_monotonic() {
        let shape = |options: &str| compare(&plan(), options)["break_even"][0]["shape"].clone();
        assert_eq!(shape("--vary app.edge.pre_stop=0s..20s"), "never-holds");
        let sound = "--set app.edge.pre_stop=150s --set app.edge.grace=170s";
        assert_eq!(shape(&format!("{sound} --vary app.edge.replicas=3..6")), "always-holds");
        // A sleep of over 15 minutes fails the update.
        assert_eq!(shape("--set app.edge.grace=30m --vary app.edge.pre_stop=0s..16m"), "not-monotonic");
    }

    #[test]
    fn a_timeout_of_zero_says_nothing_about_short_ones() {
        let sound = "--strategy cluster-api --set app.edge.pre_stop=150s --set app.edge.grace=170s";
        let result = compare(&plan(), &format!("{sound} --vary strategy.node_drain_timeout=0s..1h"));
        let holds = &result["break_even"][0]["holds"];
        assert_eq!([&holds[0]["max"], &holds[1]["max"]], [0, 3600], "{holds}");
    }

    #[test]
    fn a_kept_pdb_that_blocks_gets_one_more_replica() {
        let text = "schema = 1\ncluster.version = { from = '1.35.4', to = '1.36.2' }\nstrategy.name = 'gke-surge'\n\
                    node_pool = [{ name = 'workers', count = 3 }]\napp.web.replicas = 3";
        let options = "--vary app.web.pdb.min_available=2,3 --advise --seeds 2";
        let result = compare(&TestDir::with_files(&[("plan.toml", text)]), options);
        let rows = result["rows"].as_array().expect("rows");
        assert!(rows.iter().all(|row| row["verdict"] == "holds"), "{rows:#?}");
    }

    #[test]
    fn a_comparison_gives_an_outage_the_cause_that_run_gives() {
        let dir = plan();
        let outcome = dir.run(&format!("run plan.toml --no-out -o json {SOUND} --set app.edge.replicas=1")).json();
        let explanation = outcome["findings"][0]["explanation"].as_str().expect("a cause");
        let compared = dir.run(&format!("compare plan.toml {SOUND} --vary app.edge.replicas=1,2"));
        let words: Vec<_> = compared.stdout.split_whitespace().collect();
        assert!(words.join(" ").contains(explanation), "{explanation}\n{}", compared.stdout);
    }

    #[test]
    fn the_library_searches_a_range_and_advises() {
        let base = parse("plan.toml", PLAN, &["app.edge.grace=10m"]);
        let variants = [Variant::new("pods", base.clone())];
        let options = CompareOptions::default().seeds(2);
        let searched = base.compare_with(&variants, &options.clone().range("app.edge.pre_stop", "0s..5m")).unwrap();
        let found = &searched.break_even[0];
        assert_eq!((found.variant.as_deref(), found.shape), (Some("pods"), BreakEvenShape::HoldsFrom));
        let advised = base.compare_with(&variants, &options.advise(AdviseOptions::default().seeds(8))).unwrap();
        assert_eq!((advised.rows[0].verdict, advised.rows[0].changes.is_empty()), (Verdict::Holds, false));
    }

    const SOUND: &str = "--set app.edge.pre_stop=150s --set app.edge.grace=170s --seeds 8";

    #[test]
    fn a_duration_wins_only_by_a_margin_and_then_fewer_extra_nodes_do() {
        let result = |vary: &str| compare(&plan(), &format!("{SOUND} --vary {vary}"));
        assert_eq!(result("strategy.post_drain_wait=60s,62s")["no_winner"], "tie");
        assert_eq!(result("strategy.post_drain_wait=60s,3m")["winner"], "strategy.post_drain_wait=60s");
        let variants = "[[variant]]\nname = 'more'\nstrategy.max_surge = 3\n\
                        [[variant]]\nname = 'fewer'\nstrategy.max_surge = 2\n";
        let text = format!(
            "schema = 1\ncluster.version = {{ from = '1.35.4', to = '1.36.2' }}\n\
             strategy = {{ name = 'aks-rolling', node_soak_duration = '30m' }}\n\
             node_pool = [{{ name = 'workers', count = 4 }}]\n{variants}"
        );
        let result = compare(&TestDir::with_files(&[("plan.toml", &text)]), "--seeds 8");
        assert_eq!([&result["winner"], &result["lead"]["figure"]], ["fewer", "extra-nodes"]);
    }

    #[test]
    fn a_timeout_of_zero_is_called_unlimited() {
        let options = "--strategy cluster-api --seeds 1 --vary strategy.node_drain_timeout=0s,5m";
        plan().run(&format!("compare plan.toml {options}")).assert_says("node drain timeout unlimited");
    }

    #[test]
    fn variants_that_differ_only_under_forced_conditions_are_not_the_same() {
        let text = "schema = 1\ncluster.version = { from = '1.35.4', to = '1.36.2' }\nstrategy.name = 'gke-surge'\n\
                    node_pool = [{ name = 'workers', count = 6 }]\n\
                    app.db = { kind = 'StatefulSet', replicas = 5, readiness.period = '5s', pdb.max_unavailable = 1 }";
        let dir = TestDir::with_files(&[("plan.toml", text)]);
        let result = compare(&dir, "--vary app.db.pdb.max_unavailable=1,2 --seeds 1");
        assert_eq!(result["no_effect"], Value::Null);
    }

    #[test]
    fn the_pace_of_a_custom_plan_is_an_estimate_too() {
        let plan = "[[variant]]\nname = 'managed'\n[[variant]]\nname = 'own'\nstrategy = { name = 'plan', stage = [\
                    { groups = 'workers', steps = ['cordon', 'drain', 'terminate', { gate = ['node-ready'] }] }] }";
        let dir = TestDir::with_files(&[("plan.toml", &format!("{PLAN}{plan}"))]);
        for row in compare(&dir, SOUND)["rows"].as_array().expect("rows") {
            assert!(row["estimated_s"].is_object(), "{}", row["name"]);
        }
    }
}
