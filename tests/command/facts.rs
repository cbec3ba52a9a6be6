//! Tests the facts file, in which users state what manifests do not show: `--facts`, its default name, and the
//! assumptions that it replaces.

use std::fs;

use rollproof::internals::import::import;
use rollproof::internals::{ClientGroupSpec, Connections, Imported, InputFiles, OnSigterm, scenario};
use rollproof::{ImportOptions, Scenario};
use serde_json::json;

use crate::common::{TestDir, parse};
use crate::harness::CommandOutput;

/// A workload `shop/NAME` with two replicas, a preStop sleep, a Service and a PodDisruptionBudget.
fn workload_manifests(kind: &str, name: &str, container: &str) -> String {
    let (metadata, labels) = (format!("{{name: {name}, namespace: shop}}"), format!("{{app: {name}}}"));
    format!(
        "---
apiVersion: apps/v1
kind: {kind}
metadata: {metadata}
spec:
  replicas: 2
  selector: {{matchLabels: {labels}}}
  template:
    metadata: {{labels: {labels}}}
    spec:
      containers:
      - name: server
        image: nginx
        lifecycle: {{preStop: {{sleep: {{seconds: 10}}}}}}
        readinessProbe: {{tcpSocket: {{port: 80}}, periodSeconds: 5}}
        {container}
---
{{apiVersion: v1, kind: Service, metadata: {metadata}, spec: {{selector: {labels}, ports: [{{port: 80}}]}}}}
---
{{apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {metadata},
  spec: {{maxUnavailable: 1, selector: {{matchLabels: {labels}}}}}}}
"
    )
}

/// Manifests of two workloads, where `web` calls `cart`.
fn shop_manifests() -> String {
    workload_manifests("Deployment", "web", "env: [{name: CART_ADDR, value: 'cart:80'}]")
        + &workload_manifests("Deployment", "cart", "")
}

/// Imports the manifests with the given `--facts` file. Returns any errors as text.
fn try_import(manifests: &str, facts: &str) -> Result<Imported, String> {
    let files = InputFiles::of_text("shop.yaml", manifests).and_then(|files| files.with_facts("facts.toml", facts));
    files.and_then(|files| import(&files, &ImportOptions::default())).map_err(|error| error.to_string())
}

fn imported_scenario(manifests: &str, facts: &str) -> Scenario {
    let text = try_import(manifests, facts).unwrap_or_else(|error| panic!("{error}")).scenario;
    parse("imported", &text, &[])
}

fn import_warnings_text(manifests: &str, facts: &str) -> String {
    let imported = try_import(manifests, facts).unwrap_or_else(|error| panic!("{error}"));
    imported.warnings().map(|warning| format!("{warning}\n")).collect()
}

/// Looks up a group of simulated clients by a name of the form `WORKLOAD/GROUP`.
fn find_client_group<'p>(plan: &'p Scenario, name: &str) -> Option<&'p ClientGroupSpec> {
    plan.spec().groups.iter().find(|group| format!("{}/{}", plan.spec().apps[group.app].name, group.name) == name)
}

/// Returns the names of the objects for which the import assumed a value, as listed under the key `topic` of the
/// scenario's `[assumed]` table.
fn objects_with_assumed_value(scenario: &Scenario, topic: &str) -> Vec<String> {
    let root: toml::Table = scenario::document(scenario).parse().expect("valid TOML");
    let entries = root["assumed"].get(topic).and_then(toml::Value::as_array).into_iter().flatten();
    let names = entries.flat_map(|entry| entry["of"].as_array().expect("an array"));
    names.filter_map(toml::Value::as_str).map(str::to_owned).collect()
}

/// Creates a directory `k8s` with manifests and, unless `facts` is empty, the default facts file.
fn manifest_dir(manifests: &str, facts: &str) -> TestDir {
    let project = TestDir::with_files(&[("k8s/shop.yaml", manifests)]);
    if !facts.is_empty() {
        project.write("k8s/rollproof-facts.toml", facts);
    }
    project
}

#[test]
fn a_facts_file_entry_replaces_only_its_own_assumption() {
    let facts = "[workload.\"shop/web\"]\nrps = 250\nstart_up = \"40s\"\n\
                 [workload.\"shop/cart\"]\non_sigterm = \"drain\"\nconnections = \"keep-alive\"\nretries = 2\n";
    let scenario = imported_scenario(&shop_manifests(), facts);
    assert_eq!(objects_with_assumed_value(&scenario, "request-rate"), ["cart/web"]);
    assert_eq!(objects_with_assumed_value(&scenario, "start-up"), ["cart"]);
    assert_eq!(objects_with_assumed_value(&scenario, "sigterm"), ["web"]);
    assert_eq!(objects_with_assumed_value(&scenario, "keep-alive"), ["web/users"]);
    let (users, calls) =
        (find_client_group(&scenario, "web/users").unwrap(), find_client_group(&scenario, "cart/web").unwrap());
    assert_eq!((users.rate.as_f64(), users.connections), (250.0, Connections::New));
    assert_eq!((calls.connections, calls.idempotent, calls.retries), (Connections::LastUsed, false, 2));
    assert_eq!(scenario.spec().apps[calls.app].on_sigterm, OnSigterm::Drain);
    assert_eq!(scenario.spec().apps[users.app].start_up.median().as_secs_f64(), 40.0);
}

#[test]
fn a_facts_file_entry_equal_to_the_assumed_value_removes_the_assumption() {
    let scenario = imported_scenario(
        &shop_manifests(),
        "workload.\"shop/web\" = { rps = 10, connections = \"new\", on_sigterm = \"close-idle\" }",
    );
    for topic in ["request-rate", "keep-alive", "sigterm"] {
        assert!(objects_with_assumed_value(&scenario, topic).iter().all(|name| name.starts_with("cart")), "{topic}");
    }
}

#[test]
fn facts_file_can_add_change_and_remove_simulated_clients() {
    let facts = "[workload.\"shop/cart\"]\nrps = 5\ntimeout = \"1s\"\ncallers.\"shop/web\".rps = 0\n\
                 [workload.\"shop/web\"]\nrps = 0\nretries = 1\ncallers.\"shop/cart\" = { rps = 0.5, retries = 3 }\n";
    let scenario = imported_scenario(&shop_manifests(), facts);
    assert!(find_client_group(&scenario, "cart/web").is_none() && find_client_group(&scenario, "web/users").is_none());
    let (users, calls) =
        (find_client_group(&scenario, "cart/users").unwrap(), find_client_group(&scenario, "web/cart").unwrap());
    assert_eq!((users.rate.as_f64(), users.timeout.as_secs_f64()), (5.0, 1.0));
    assert_eq!((calls.rate.as_f64(), calls.retries), (0.5, 3));
}

#[test]
fn facts_file_needs_a_workloads_kind_only_if_its_name_is_ambiguous() {
    let second = workload_manifests("StatefulSet", "cart", "");
    let manifests = shop_manifests() + second.split("\n---").next().unwrap() + "\n";
    let error = try_import(&manifests, "workload.\"shop/cart\".role = \"stateless\"").unwrap_err();
    assert!(error.contains("facts.toml:1: error") && error.contains("\"StatefulSet shop/cart\""), "{error}");
    let imported = try_import(&manifests, "workload.\"StatefulSet shop/cart\".role = \"stateless\"").unwrap();
    assert!(imported.scenario.contains("role = \"stateless\"  # read facts.toml:1"));
    assert!(!imported.scenario.contains("data-store"));
    let twice =
        try_import(&shop_manifests(), "workload.\"shop/web\".rps = 1\nworkload.\"Deployment shop/web\".rps = 2");
    assert!(twice.unwrap_err().contains("facts.toml:2: error[E0341]: Deployment shop/web already has an entry"));
}

#[test]
fn unused_facts_file_entries_are_reported_with_the_nearest_name() {
    let facts = "workload.\"shop/wbe\".rps = 1\nworkload.\"default/cart\".rps = 1\n\
                 workload.\"shop/web\" = { pre_stop = \"1s\", callers.\"shop/crat\".rps = 1 }\n\
                 accept.\"outage:shop/carts\" = \"a cache\"\n";
    let text = import_warnings_text(&shop_manifests(), facts);
    for part in [
        "facts.toml:1: warning[E0340]: the input has no workload \"shop/wbe\", so these facts are not used\n  \
         help: did you mean \"shop/web\"?",
        "\"default/cart\", so these facts are not used\n  help: did you mean \"shop/cart\"?",
        "facts.toml:3: warning[E0340]: the input has no workload \"shop/crat\"",
        "`pre_stop` is not used",
        "did you mean `outage:shop/cart`?",
    ] {
        assert!(text.contains(part), "{part}\n{text}");
    }
    let scenario = imported_scenario(&shop_manifests(), facts);
    let gaps: Vec<_> = scenario.gaps.iter().map(|gap| gap.id.as_str()).collect();
    assert_eq!(gaps, ["facts:default/cart", "facts:shop/crat", "facts:shop/wbe", "facts:shop/web:pre_stop"]);
    let mut table = scenario.table().clone();
    table.entries.retain(|(key, _)| !["gap", "unused"].contains(&key.name.as_str()));
    assert_eq!(table.fingerprint(), imported_scenario(&shop_manifests(), "").table().fingerprint());
}

#[test]
fn a_workload_that_is_scaled_to_zero_gets_no_clients() {
    let manifests = workload_manifests("Deployment", "web", "").replace("replicas: 2", "replicas: 0");
    let facts = "workload.\"shop/web\".rps = 100";
    assert!(imported_scenario(&manifests, facts).spec().groups.is_empty());
    assert!(import_warnings_text(&manifests, facts).contains("has no Ready pod"));
}

#[test]
fn all_mistakes_are_reported_at_once_with_their_lines() {
    let facts = "[workload.\"shop/web\"]\nstartup = \"5s\"\non_sigterm = \"drian\"\nrps = -1\nidempotent = true\n\
                 [workload.shop.cart]\n[objective]\nmax_lost = \"few\"\n[accept]\n\"outage:shop/web\" = true\n";
    let CommandOutput { code, stdout, stderr } = manifest_dir(&shop_manifests(), facts).run("check k8s");
    assert_eq!((code, stdout.as_str()), (Some(2), ""), "{stderr}");
    for line in [2, 3, 4, 5, 6, 8, 10] {
        assert!(stderr.contains(&format!("k8s/rollproof-facts.toml:{line}: error")), "{line}: {stderr}");
    }
    assert!(stderr.contains("did you mean `start_up`?") && stderr.contains("needs a reason"), "{stderr}");
}

#[test]
fn facts_file_accepts_every_objective_key_of_a_scenario() {
    for key in scenario::schema()["properties"]["objective"]["properties"].as_object().unwrap().keys() {
        let error = try_import(&shop_manifests(), &format!("objective.{key} = true")).unwrap_err();
        assert!(!error.contains("unknown key"), "{error}");
    }
    let scenario = imported_scenario(
        &shop_manifests(),
        "[objective]\nmax_lost = 7\nquorum_breaks = \"any\"\nfaults.1.max_exposed = \"1m\"",
    );
    assert_eq!((scenario.objective().max_lost, scenario.objective().quorum_breaks), (Some(7), None));
    assert_eq!(scenario.objective_with_faults()[0].1.max_exposed.map(|span| span.as_secs_f64()), Some(60.0));
}

#[test]
fn the_reason_for_accepting_unsimulated_input_is_kept_as_a_comment() {
    let manifests = shop_manifests().replacen("      containers:", "      schedulerName: batch\n      containers:", 1);
    let facts = "accept.\"field:shop/web:schedulerName\" = \"a wrapper\\nstrict = true\"";
    assert!(
        imported_scenario(&manifests, facts).gaps[0].accepted && !imported_scenario(&manifests, "").gaps[0].accepted
    );
    assert!(try_import(&manifests, facts).unwrap().scenario.contains("# a wrapper\\nstrict = true\n"));
    assert!(import_warnings_text(&shop_manifests(), facts).contains("accepts nothing"), "unused acceptances warn");
}

const SERVER_WITHOUT_SERVICE: &str = "{apiVersion: apps/v1, kind: Deployment, metadata: {name: hello, namespace: shop},
  spec: {selector: {matchLabels: {app: hello}}, template: {metadata: {labels: {app: hello}},
    spec: {containers: [{name: hello, image: shop/hello, ports: [{containerPort: 8080}]}]}}}}
";

#[test]
fn a_finding_names_the_assumed_port_until_the_facts_state_the_clients() {
    let dir = TestDir::with_files(&[
        ("hello.yaml", SERVER_WITHOUT_SERVICE),
        ("idle.toml", "[workload.\"shop/hello\"]\nrps = 0\n"),
        ("busy.toml", "[workload.\"shop/hello\"]\nrps = 5\n"),
    ]);
    let assumed = dir.run("run hello.yaml --seed 1 --no-out").assert_code(1);
    assumed.assert_says("No Service selects it; if port 8080 has no clients");
    dir.run("run hello.yaml --seed 1 --no-out --facts idle.toml").assert_code(0);
    let stated = dir.run("run hello.yaml --seed 1 --no-out --facts busy.toml").assert_code(1);
    assert!(!stated.text().contains("No Service"), "{}", stated.text());
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn default_facts_file_is_found_and_the_facts_option_replaces_it() {
        let project = manifest_dir(&shop_manifests(), "workload.\"shop/web\".rps = 111");
        project.write("other.toml", "workload.\"shop/web\".rps = 222");
        for (command, rate) in [
            ("import k8s", "rps = 111"),
            ("import k8s/rollproof-facts.toml k8s/shop.yaml", "rps = 111"),
            ("import k8s/shop.yaml", "rps = 10 }"),
            ("import k8s --facts other.toml", "rps = 222"),
            ("check k8s --resolved --set app.web.traffic.users.rps=333", "rps = 333"),
        ] {
            project.run(command).assert_code(0).assert_stdout_has(rate);
        }
        project.write("rollproof-facts.toml", "");
        for (command, part) in [
            ("check k8s rollproof-facts.toml", "a second facts file"),
            ("check k8s --facts missing.toml", "missing.toml: error"),
            ("check book-ch18 --facts other.toml", "--facts applies to Kubernetes manifests"),
        ] {
            project.run(command).assert_error(2, part);
        }
    }

    #[test]
    fn a_certificate_verifies_without_the_facts_file() {
        let project = manifest_dir(&workload_manifests("Deployment", "web", ""), "");
        project.write("facts.toml", "workload.\"shop/web\".start_up = \"7s\"");
        project
            .run("prove k8s --facts facts.toml --faults 0 --bound 0.5 --confidence 0.6 --accept assumed")
            .assert_code(0)
            .assert_stderr_has("facts from facts.toml");
        fs::remove_file(project.join("facts.toml")).unwrap();
        let results = project.join("output/imported").read_dir().unwrap().flatten();
        let certificate = results.map(|it| it.path().join("certificate.json")).find(|path| path.exists()).unwrap();
        assert!(fs::read_to_string(&certificate).unwrap().contains("7s"));
        fs::rename(certificate, project.join("certificate.json")).unwrap();
        project.run("verify certificate.json").assert_code(0);
    }

    #[test]
    fn the_keep_alive_assumption_names_the_servers_that_do_not_drain() {
        let servers = ["exit", "close-idle", "drain", "ignore"];
        let manifests = servers.map(|name| workload_manifests("Deployment", name, "")).concat();
        let facts = servers.map(|name| format!("workload.\"shop/{name}\".on_sigterm = \"{name}\"\n")).concat();
        let result =
            manifest_dir(&manifests, &facts).run("run k8s --no-out -o json --accept assumed").assert_code(0).json();
        let find =
            |id: &str| result["assumptions"].as_array().unwrap().iter().find(|assumption| assumption["id"] == id);
        assert_eq!(find("keep-alive").unwrap()["affected"], json!(["close-idle", "exit", "ignore"]));
        assert_eq!(find("sigterm"), None);
    }

    #[test]
    fn adding_the_suggested_facts_file_entry_removes_the_assumption() {
        let project = manifest_dir(&shop_manifests(), "workload.\"shop/web\".rps = 0");
        let result = project.run("run k8s --no-out -o json").json();
        let mut facts = Vec::new();
        for assumption in result["assumptions"].as_array().unwrap() {
            let Some(fact) = assumption["fact"].as_str() else { continue };
            let answered = imported_scenario(&shop_manifests(), &crate::common::answers::favourable(fact));
            let left = objects_with_assumed_value(&answered, assumption["id"].as_str().unwrap());
            let mut subjects = assumption["of"].as_array().unwrap().iter().map(|name| name.as_str().unwrap());
            assert!(subjects.any(|subject| left.iter().all(|name| name != subject)), "{fact}: {left:?}");
            facts.push(fact);
        }
        assert!(facts.len() >= 9, "{facts:?}");
    }

    #[test]
    fn an_accepted_finding_does_not_fail_the_upgrade() {
        let manifests = workload_manifests("Deployment", "web", "").replace("replicas: 2", "replicas: 1");
        let slow = "workload.\"shop/web\".start_up = \"40s\"\n";
        manifest_dir(&manifests, slow).run("run k8s --no-out").assert_code(1);
        let accepted = manifest_dir(&manifests, &format!("{slow}accept.\"outage:shop/web\" = \"internal tool\""));
        accepted.run("run k8s --no-out").assert_code(0);
    }

    #[test]
    fn the_patch_for_a_server_without_a_service_adds_neither_a_probe_nor_a_service() {
        let dir = TestDir::with_files(&[("hello.yaml", SERVER_WITHOUT_SERVICE)]);
        dir.run("advise hello.yaml --seeds 3 --patch fixes");
        let files = crate::harness::read_tree(&dir.join("fixes"));
        let text: String = files.values().map(|bytes| String::from_utf8_lossy(bytes)).collect();
        assert!(text.contains("replicas: 2") && !text.contains("tcpSocket"), "{text}");
        assert!(!text.contains("kind: Service"), "{text}");
    }
}
