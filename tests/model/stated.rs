//! What the user states takes effect, is refused, or is a gap.

use rollproof::{App, Fault, Scenario, ScenarioBuilder, Verdict};

use crate::common::{assert_contains, load, load_with_strategy, parse, scenario_names_on_disk};

const CLUSTER: &str = r#"
schema = 1
cluster.version = { from = "1.35.4", to = "1.36.2" }
strategy.name = "gke-surge"
node_pool = [{ name = "workers", count = 4 }]
app.web = { replicas = 3, pdb = { max_unavailable = 1 }, spread = "hosts", max_skew = 2 }
accept = ["assumed"]
"#;

fn cluster() -> ScenarioBuilder {
    Scenario::from_toml(CLUSTER).expect("a scenario").to_builder()
}

fn refusal(builder: ScenarioBuilder) -> String {
    builder.build().expect_err("the scenario is refused").to_string()
}

fn open_gaps(scenario: &Scenario) -> Vec<String> {
    let outcome = scenario.search_runs(2).expect("a search");
    let gaps = outcome.caveats.gaps.iter().filter(|gap| !gap.accepted);
    gaps.map(|gap| gap.id.clone()).collect()
}

#[test]
fn a_setting_of_another_strategy_is_refused() {
    let builder = cluster().strategy("karpenter-drift").set("strategy.max_unavailable=3");
    assert_contains(&refusal(builder), "has no such setting");
}

#[test]
fn a_single_key_of_a_misspelt_workload_is_refused_and_a_whole_table_adds_one() {
    assert_contains(&refusal(cluster().set("app.wbe.pdb.max_unavailable=3")), "did you mean `web`?");
    assert!(cluster().set("app.wbe={replicas=2}").build().is_ok());
}

#[test]
fn a_later_call_replaces_an_earlier_set() {
    let builder = cluster().set("app.web.replicas=1").app(App::new("web").replicas(4).max_unavailable(1));
    assert_eq!(builder.build().unwrap().run(1).unwrap().pods.min_ready["web"], 3);
}

#[test]
fn a_value_without_effect_is_an_error_in_an_option_and_a_gap_in_a_file() {
    assert_contains(&refusal(cluster().set("app.web.tolerate_all=true")), "has no effect");
    let file = Scenario::from_toml(&CLUSTER.replace("spread = \"hosts\", ", "")).unwrap();
    assert_eq!(open_gaps(&file), ["setting:app.web.max_skew"]);
}

#[test]
fn a_value_that_an_option_makes_irrelevant_is_only_a_warning() {
    let changed = cluster().set("app.web.spread='one-per-host'").build().unwrap();
    assert_eq!(changed.warnings.count(), 1);
    assert_eq!(open_gaps(&changed), [""; 0]);
    assert_eq!(open_gaps(&changed.to_builder().build().unwrap()), [""; 0]);
}

#[test]
fn a_fault_that_fires_in_no_run_is_a_gap() {
    let with_fault = |at| cluster().fault(Fault::new("kubelet-restart").target("workers-4").at(at)).build().unwrap();
    assert_eq!(open_gaps(&with_fault("45h")), ["fault:kubelet-restart"]);
    assert_eq!(with_fault("1m").search_runs(2).unwrap().verdict, Verdict::Holds);
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn the_defaults_that_a_resolved_scenario_spells_out_are_no_gaps() {
        let shipped = scenario_names_on_disk().into_iter().map(|name| load(&name, &[]));
        for scenario in shipped.chain([load_with_strategy("book-ch18", "second-cluster", &[])]) {
            let again = parse("resolved.toml", rollproof::internals::scenario::resolved(&scenario), &[]);
            assert_eq!(again.gaps.len(), scenario.gaps.len(), "{}: {:?}", scenario.name, again.gaps);
        }
    }
}
