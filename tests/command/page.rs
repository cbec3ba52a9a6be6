//! The HTML replay page is self-contained, deterministic and consistent with the run.
//!
//! `tests/browser/page.mjs`, which `.ci/browser` runs, tests its behaviour in a browser.

use rollproof::internals::replay;
use serde_json::{Value as Json, json};

use crate::common::{TestDir, files_under, load, run_traced};

const SHOP: &str = "run shop --to 1.36 --strategy eks --seed 1";
const REQUEST_DROPPING_OVERRIDES: [&str; 2] = ["app.web.pre_stop=\"0s\"", "app.web.on_sigterm=\"exit\""];

fn render_html_replay_page(name: &str, overrides: &[&str], seed: u64) -> String {
    let (outcome, trace) = run_traced(&load(name, overrides), seed);
    replay::render(&outcome, &trace, "rollproof run it").expect("the replay page renders")
}

fn json_embedded_in_html(page: &str) -> Json {
    let (_, after) =
        page.split_once("<script type=\"application/json\" id=\"data\">").expect("the page has a data element");
    let (data, _) = after.split_once("</script>").expect("the data element is closed");
    serde_json::from_str(data).expect("the page data is JSON")
}

/// The data of the page that a refuted `command` writes.
fn data_of(dir: &TestDir, command: &str) -> Json {
    dir.run(&format!("{command} --write html --out out")).assert_code(1);
    let files = files_under(&dir.join("out"));
    let page = files.iter().find(|path| path.ends_with("report.html")).expect("the page is written");
    json_embedded_in_html(&dir.read(page))
}

#[test]
fn replay_page_is_self_contained_and_deterministic() {
    let first = render_html_replay_page("book-ch18", &REQUEST_DROPPING_OVERRIDES, 2);
    assert!(first == render_html_replay_page("book-ch18", &REQUEST_DROPPING_OVERRIDES, 2));
    let namespaces = ["http://www.w3.org/2000/svg", "http://www.w3.org/1999/xlink"];
    let rest = namespaces.iter().fold(first.clone(), |text, namespace| text.replace(namespace, ""));
    for asks in ["http:", "https:", "src=", "@import", "url(", "fetch(", "XMLHttpRequest", "innerHTML ="] {
        assert!(!rest.contains(asks), "{asks}");
    }
    assert!(first.contains("default-src 'none'"));
}

#[test]
fn replay_data_is_in_time_order_and_causes_precede_effects() {
    let data = json_embedded_in_html(&render_html_replay_page("book-ch18", &REQUEST_DROPPING_OVERRIDES, 2));
    let times = |key: &str| -> Vec<f64> {
        data[key].as_array().expect("a list").iter().filter_map(|one| one[0].as_f64()).collect()
    };
    for key in ["changes", "events"] {
        let times = times(key);
        assert!(times.len() > 300 && times.is_sorted(), "{key}");
    }
    for (place, event) in data["events"].as_array().expect("a list").iter().enumerate() {
        assert!(event[3].as_i64().is_some_and(|cause| cause < place as i64), "{event}");
    }
    let lost = |event: &&Json| event[1] == "loss";
    let losses = data["events"].as_array().expect("a list").iter().filter(lost).count();
    let chains = data["chains"].as_object().expect("chains is an object");
    assert!(losses > 0);
    let whole = |(end, chain): (&String, &Json)| {
        let chain: Vec<u64> = chain.as_array().expect("a list").iter().filter_map(Json::as_u64).collect();
        chain.is_sorted() && chain.last().map(u64::to_string).as_ref() == Some(end)
    };
    assert!(chains.len() >= losses && chains.iter().all(whole));
}

/// Applying every node change that the HTML replay page lists must give the nodes' state at the end of the run.
#[test]
fn applying_all_changes_in_the_html_replay_gives_the_final_node_state() {
    let data = json_embedded_in_html(&render_html_replay_page("book-ch18", &[], 1));
    let nodes = data["nodes"].as_array().expect("a list");
    let (mut power, mut version): (Vec<i64>, Vec<String>) =
        nodes.iter().map(|node| (if node["first"] == true { 3 } else { 0 }, node["version"].to_string())).unzip();
    for change in data["changes"].as_array().expect("a list") {
        let node = change[2].as_i64().unwrap_or_default() as usize;
        match change[1].as_str() {
            Some("power") => power[node] = change[3].as_i64().expect("a number"),
            Some("joined") => version[node] = change[3].to_string(),
            _ => {}
        }
    }
    let on = power.iter().zip(&version).zip(nodes).filter(|((power, _), _)| **power == 3);
    let upgraded = on.clone().filter(|((_, version), _)| *version == "\"1.15.7\"").count();
    assert_eq!((on.count(), upgraded), (8, 6), "3 control-plane nodes and 3 workers upgrade; 2 clients do not");
}

/// Users cannot observe the etcd of a managed control plane, so the HTML replay page must not show it either.
#[test]
fn replay_page_omits_etcd_for_a_managed_control_plane() {
    let hidden = render_html_replay_page("book-ch18", &["strategy.name=\"gke-surge\""], 1);
    let shown = render_html_replay_page("book-ch18", &[], 1);
    for word in ["etcd on master-", "etcd voting members are up", ",\"logs\",["] {
        assert_eq!((hidden.contains(word), shown.contains(word)), (false, true), "{word}");
    }
}

/// In `shop`, the blocked drain hides cart's outage, which only a second run without the blocker shows.
#[test]
fn a_finding_of_another_run_comes_with_that_run() {
    let data = data_of(&TestDir::new(), SHOP);
    let findings = data["findings"].as_array().expect("a list");
    assert!(findings.iter().all(|finding| finding["at"].is_number() && finding["chain"] != json!([])));
    let cart = findings.iter().find(|finding| finding["workload"] == "cart").expect("cart has a finding");
    assert_eq!((&cart["run"], &data["lossTimes"]), (&json!(0), &json!([])));
    let events = data["others"][0]["events"].as_array().expect("a list");
    assert!(events.iter().any(|event| event[1] == "loss" && event[0].as_f64() > cart["at"].as_f64()));
    for event in events {
        let text = event[2].as_str().expect("a description");
        assert!(!text.contains("the provider's") && !text.contains("node pool 1"), "{text}");
        assert!(event[4] == 1 || !(text.contains("clients-") || text.contains("master-")), "{text}");
    }
}

#[test]
fn each_run_of_a_page_has_its_own_name_and_metrics() {
    let data = data_of(&TestDir::new(), SHOP);
    assert_eq!(data["runName"], "seed 1, in which the upgrade fails");
    assert_eq!(data["findings"][1]["runName"], "seed 1, once nothing blocks the drains");
    let first_cause = |run: &Json| run["tables"][1]["rows"][1][0].clone();
    assert_eq!(first_cause(&data), "none");
    assert_ne!(first_cause(&data["others"][0]), "none");
}

#[test]
fn a_rejected_eviction_names_its_pdb() {
    let data = data_of(&TestDir::new(), SHOP);
    assert!(data["findings"][0]["chain"].to_string().contains("PDB search rejected the eviction"));
    let refused = data["changes"].as_array().expect("a list").iter().find(|change| change[1] == "refused");
    assert_eq!(refused.expect("an eviction is rejected")[3], "PDB search");
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    const UNPROTECTED: &str = "
{apiVersion: apps/v1, kind: Deployment, metadata: {name: api}, spec: {replicas: 2, selector: {matchLabels: {app: api}},
  template: {metadata: {labels: {app: api}}, spec: {containers: [
    {name: api, image: example.org/api, readinessProbe: {httpGet: {path: /, port: 8080}}}]}}}}
---
{apiVersion: v1, kind: Service, metadata: {name: api}, spec: {selector: {app: api}, ports: [{port: 8080}]}}
";

    /// The workload drops a few requests in most runs, and has an outage if its pods share a node.
    #[test]
    fn the_findings_of_a_workload_share_a_row_with_one_figure_and_one_fix() {
        let dir = TestDir::with_files(&[("api.yaml", UNPROTECTED)]);
        let data = data_of(&dir, "run api.yaml --to 1.36 --strategy gke-surge --seeds 8");
        let findings = data["findings"].as_array().expect("a list");
        let parts: Vec<Json> = findings.iter().map(|it| json!([it["row"], it["hasProblem"], it["hasFix"]])).collect();
        assert_eq!(parts, [json!([0, true, true]), json!([0, false, false])]);
        assert!(findings.iter().all(|finding| !finding["description"].to_string().contains("--seed")));
    }

    #[test]
    fn large_cluster_page_has_pod_counts_and_a_bounded_size() {
        let page = render_html_replay_page("perf/roll-500", &["limits.horizon=\"20m\""], 1);
        let data = json_embedded_in_html(&page);
        assert!(data["detail"] == false && data["pods"].as_array().is_some_and(Vec::is_empty));
        assert!(data["events"].as_array().is_some_and(|events| events.len() <= 20_000));
        assert!(page.len() < 10_000_000, "{}", page.len());
    }
}
