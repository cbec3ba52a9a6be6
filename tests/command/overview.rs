//! Tests what reports show an architect first: duration, cost and the objective's limits.

use crate::common::{TestDir, assert_contains, files_under};

const POOLS: &str = r#"
schema = 1
cluster.version = { from = "1.35.4", to = "1.36.2" }
strategy.name = "gke-surge"
objective.max_duration = "20m"
node_pool = [
  { name = "front", count = 3, price_per_hour = 0.5 },
  { name = "back", count = 3, price_per_hour = 0.5 },
  { name = "clients", count = 1, upgrade = false, runs_apps = false },
]
app.web = { replicas = 4, pdb.max_unavailable = 1, pre_stop = "10s", readiness.period = "5s", on_sigterm = "drain" }
"#;
const TRAFFIC: &str = "--set app.web.traffic.users={from='pool:clients'}";

/// Runs the command, and returns a function that reads a file of its result.
fn result_of(command: &str) -> impl Fn(&str) -> String + use<> {
    let dir = TestDir::with_files(&[("pools.toml", POOLS)]);
    let line = format!("{command} --out o");
    dir.run_args(&line.split(' ').collect::<Vec<_>>());
    move |name| {
        let files = files_under(&dir.join("o"));
        dir.read(files.iter().find(|path| path.ends_with(name)).expect("the file was written"))
    }
}

#[test]
fn the_page_of_a_run_opens_with_duration_cost_and_time_by_pool() {
    let page = result_of("run pools.toml --seed 1 --write html")("report.html");
    let (_, main) = page.split_once("<main>").expect("a main element");
    let (overview, _) = main.split_once("id=\"findings\"").expect("the findings");
    for text in ["Duration", "the limit is 20 min", "node-hours", "Time by pool", ">front<", ">back<"] {
        assert_contains(overview, text);
    }
}

#[test]
fn a_timeline_draws_the_limit_and_no_panel_for_absent_requests() {
    let idle = result_of("run pools.toml --seed 1")("timeline.svg");
    assert!(idle.contains("limit: 20 min") && !idle.contains("requests per second"));
    assert_contains(&result_of(&format!("run pools.toml --seed 1 {TRAFFIC}"))("timeline.svg"), "requests per second");
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn the_charts_of_a_comparison_draw_the_limit_and_losses_only_if_there_are_any() {
        let compare = format!("compare pools.toml --seeds 2 {TRAFFIC}");
        let safe = result_of(&format!("{compare} --vary strategy.max_surge=1,3"));
        assert_contains(&safe("compare.svg"), "limit: 20 min");
        assert!(safe("sweep.svg").contains("limit: 20 min") && !safe("sweep.svg").contains("this many requests"));
        assert!(!safe("pairs.svg").contains("time at risk"));
        let lossy = result_of(&format!(
            "{compare} --vary strategy.name=gke-surge,in-place-no-drain --set objective.max_lost=5"
        ));
        assert!(lossy("sweep.svg").contains("this many requests") && lossy("sweep.svg").contains("limit: 5\n"));
        assert_contains(&lossy("pairs.svg"), "time at risk");
    }
}
