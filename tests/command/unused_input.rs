//! Tests that an argument, a facts or profile entry, an override or a runbook command is never dropped silently.

use crate::common::TestDir;

const WEB: &str = "\
{apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {replicas: 2, selector: {matchLabels: {app: web}},
  template: {metadata: {labels: {app: web}}, spec: {containers: [{name: web, image: web,
    readinessProbe: {tcpSocket: {port: 80}}, lifecycle: {preStop: {sleep: {seconds: 10}}}}]}}}}
---
{apiVersion: v1, kind: Service, metadata: {name: web}, spec: {selector: {app: web}, ports: [{port: 80}]}}
---
{apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {name: web},
  spec: {maxUnavailable: 1, selector: {matchLabels: {app: web}}}}
";
const FACTS: &str = "[workload.\"default/web\"]\nstart_up = \"7s\"\n";
const RUN: &str = "run --seed 1 --no-out --accept assumed";

fn web_with(files: &[(&str, &str)]) -> TestDir {
    TestDir::with_files(&[&[("app/web.yaml", WEB)], files].concat())
}

#[test]
fn an_argument_that_contributes_nothing_is_refused() {
    for (name, text, says) in [
        ("plan.json", "", "it is empty"),
        ("pdb.yaml", "\n", "it is empty"),
        ("plan.json", "{\"format_version\": \"1.0\"}", "no Kubernetes objects"),
        ("plan.json", "{\"@module\": \"terraform.ui\", \"change\": {}}", "terraform plan -json"),
        ("plan.txt", "No changes. Your infrastructure matches the configuration.", "no Kubernetes objects"),
        ("my-facts.toml", FACTS, "--facts"),
    ] {
        web_with(&[(name, text)]).run(&format!("check app {name}")).assert_code(2).assert_says(name).assert_says(says);
    }
    web_with(&[]).run_with_stdin("check app -", "").assert_code(2).assert_says("<stdin>");
}

#[test]
fn other_yaml_is_named_under_the_verdict_and_leaves_the_hash_alone() {
    let dir = web_with(&[("values.yaml", "replicaCount: 3\n")]);
    dir.run(&format!("{RUN} app values.yaml")).assert_code(0).assert_stdout_has("not used: values.yaml");
    let hash = |paths: &str| crate::common::parse("a", &dir.run(&format!("import {paths}")).stdout, &[]).hash;
    assert_eq!(hash("app values.yaml"), hash("app"));
}

#[test]
fn a_cluster_definition_that_is_not_read_is_a_gap() {
    let dir = web_with(&[("app/cluster.yml", "nodes: [{address: a}]\nupgrade_strategy: {drain: true}\n")]);
    dir.run(&format!("{RUN} app")).assert_code(3).assert_says("an RKE cluster").assert_says("unread:app/cluster.yml");
}

#[test]
fn a_facts_file_near_the_input_is_used_or_is_a_gap() {
    let facts = format!("{FACTS}[workload.\"default/billing-worker\"]\nrps = 1\n");
    let dir = web_with(&[("app/rollproof-facts.toml", &facts)]);
    let beside = dir.run("import app/web.yaml").assert_stdout_has("start_up = \"7s\"");
    assert!(!beside.stdout.contains("[[gap]]"), "the other entry is for another file: {}", beside.stdout);
    dir.run("import .").assert_stdout_has("start_up = \"7s\"").assert_stdout_has("facts:default/billing-worker");
    dir.write("other/rollproof-facts.toml", FACTS);
    dir.run("import .").assert_stdout_has("unread:app/rollproof-facts.toml").assert_says("--facts ./other/rollproof");

    web_with(&[("rollproof-facts.toml", FACTS)]).run("import app").assert_stdout_has("unread:rollproof-facts.toml");
    let overlay = [("app/kustomization.yaml", "resources: [../base]\n"), ("base/rollproof-facts.toml", FACTS)];
    web_with(&overlay).run("import app").assert_stdout_has("unread:base/rollproof-facts.toml");
}

#[test]
fn a_facts_or_profile_entry_that_matches_nothing_is_a_gap() {
    let profile = "name = \"a\"\n[[workload]]\nmatch = { name = \"web\" }\nreplication = { leader = true }\n\
                   [[workload]]\nmatch = { name = \"wbe\" }\nreplication = { leader = true }\n";
    let dir = web_with(&[("f.toml", &FACTS.replace("web", "wbe")), ("p.toml", profile)]);
    dir.run(&format!("{RUN} app --facts f.toml")).assert_code(3).assert_says("--accept facts:default/wbe");
    dir.run("import app --profile p.toml").assert_stdout_has("profile:p.toml").assert_says("`[[workload]]` number 2");
    dir.write("f.toml", "workload.\"default/web\".container.wbe.needed = true\n");
    dir.run("import app --facts f.toml").assert_stdout_has("facts:default/web:wbe");
}

#[test]
fn a_profile_condition_that_is_not_an_expression_is_an_error() {
    for condition in ["{spec.on: true}", "[spec.on, [spec.off]]", "null"] {
        let manifest = format!("$if: {condition}\napiVersion: v1\nkind: ConfigMap\nmetadata: {{name: a}}\n");
        let profile = format!("name = \"a\"\n[[creates]]\nfrom = \"Deployment.apps\"\nmanifest = '''\n{manifest}'''\n");
        let output = web_with(&[("p.toml", &profile)]).run("import app --profile p.toml");
        output.assert_code(2).assert_says("`$if` takes an expression").assert_says("p.toml:5");
    }
}

#[test]
fn facts_cannot_require_more_copies_in_sync_than_exist() {
    let dir = web_with(&[("f.toml", "workload.\"default/web\".replication = { copies = 2, min_in_sync = 5 }\n")]);
    dir.run("check app --facts f.toml").assert_code(2).assert_says("only 2 `copies`");
}

#[test]
fn the_default_namespace_can_be_given() {
    let dir = web_with(&[]);
    dir.run("import app --default-namespace shop").assert_stdout_has("object = \"Deployment shop/web\"");
    dir.run("check app --default-namespace shop --full")
        .assert_stderr_has("rollproof import app --default-namespace shop");
    dir.run("import app --default-namespace Shop/a").assert_code(2);
}

#[test]
fn an_override_adds_a_workload_only_to_a_scenario() {
    let dir = web_with(&[]);
    for command in ["check app --set app.wbe.pre_stop=0s", "compare app --vary app.wbe.pre_stop=0s,9s"] {
        dir.run(command).assert_code(2).assert_says("did you mean `web`?");
    }
    dir.write("s.toml", dir.run("import app").stdout);
    dir.run("check s.toml --set app.wbe.pre_stop=0s").assert_code(2).assert_says("did you mean `web`?");
    dir.run("check s.toml --set app.wbe={pre_stop='0s'}").assert_code(0).assert_says("so this adds one");
}

#[test]
fn nothing_is_quoted_from_a_file_of_another_kind() {
    for text in ["PASSWORD=hunter2(\n", "kind: Secret\ndata:\n  password: hunter2\n", "{\"password\": \"hunter2\"}"] {
        for (option, kind) in [("facts", "a facts file"), ("profile", "a profile"), ("runbook", "a runbook")] {
            let output = web_with(&[("prod", text)]).run(&format!("{RUN} app --{option} prod")).assert_code(2);
            assert!(!output.assert_says(&format!("is not {kind}")).text().contains("hunter2"));
        }
    }
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn a_runbook_that_tests_nothing_does_not_hold() {
        let run = |runbook: &str, version: &str| {
            let versions = format!("--to {version} --set cluster.version.from={version}");
            web_with(&[("r.sh", runbook)]).run(&format!("{RUN} app --runbook r.sh {versions}"))
        };
        for command in [
            "kubectl drain node-a",
            "ssh node-a reboot",
            "kubectl rollout restart deploy/wbe",
            "kubectl delete pod wbe-0",
        ] {
            run(&format!("{command} || true\n"), "1.34.0").assert_code(3).assert_says("was not tested");
        }
        run("kubectl get node node-a || true\n", "1.34.0")
            .assert_code(0)
            .assert_says("`kubectl get node node-a` exited 1");
        run("# to do\n", "1.34.0").assert_code(2).assert_says("has no commands");
        run("# drain\rkubectl drain workers-1\r", "1.34.0").assert_code(2).assert_says("LF line endings");
        let old_flag = "kubectl drain workers-1 --delete-local-data\nkubectl uncordon workers-1\n";
        run(old_flag, "1.31.0").assert_code(1).assert_says("unknown flag: --delete-local-data");
        run(old_flag, "1.30.0").assert_code(0);
    }

    #[test]
    fn a_job_or_an_enforced_pod_policy_is_named_under_the_verdict() {
        let job = "{apiVersion: batch/v1, kind: Job, metadata: {name: a}, \
            spec: {template: {spec: {containers: [{name: a}]}}}}";
        let kyverno = "{apiVersion: kyverno.io/v1, kind: ClusterPolicy, metadata: {name: a}, spec: {rules: \
            [{match: {any: [{resources: {kinds: [Pod]}}]}, validate: {failureAction: Enforce}}]}}";
        let native = "{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingAdmissionPolicy, \
            metadata: {name: a}, \
            spec: {matchConstraints: {resourceRules: [{resources: [pods]}]}}}\n---\n\
            {apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingAdmissionPolicyBinding, metadata: {name: b}, \
            spec: {policyName: a, validationActions: [Deny]}}";
        let run = |object: &str| web_with(&[("app/more.yaml", object)]).run(&format!("{RUN} app")).assert_code(0);
        run(job).assert_says("not used: Job a (assumed to finish before the upgrade)");
        run(kyverno).assert_says("not used: ClusterPolicy a (assumed to admit every replacement pod)");
        run(native).assert_says("not used: ValidatingAdmissionPolicy a (assumed");
        for harmless in [
            job.replacen("name: a", "name: a, annotations: {helm.sh/hook: pre-install}", 1),
            kyverno.replace("Enforce", "Audit"),
            kyverno.replace("[Pod]", "[Ingress]"),
            native.replace("Deny", "Warn"),
        ] {
            assert!(!run(&harmless).text().contains("not used"), "{harmless}");
        }
    }

    #[test]
    fn an_operator_resource_without_a_count_is_a_gap() {
        let run = |group: &str, kind: &str, spec: &str| {
            let resource = format!("{{apiVersion: {group}/v1, kind: {kind}, metadata: {{name: a}}, spec: {spec}}}");
            web_with(&[("app/more.yaml", &resource)]).run(&format!("{RUN} app"))
        };
        for (group, kind, spec) in [
            ("k8s.keycloak.org", "Keycloak", "{}"),
            ("jaegertracing.io", "Jaeger", "{}"),
            ("operator.victoriametrics.com", "VMSingle", "{}"),
            ("argoproj.io", "EventBus", "{}"),
            ("example.com", "Ledger", "{storage: {size: 1Gi}}"),
        ] {
            run(group, kind, spec).assert_code(3).assert_says(&format!("kind:default/a:{kind}.{group}"));
        }
        for (group, kind, spec) in [
            ("k8s.keycloak.org", "Keycloak", "{instances: 0}"),
            ("k8s.keycloak.org", "KeycloakRealmImport", "{}"),
            ("rds.services.k8s.aws", "DBInstance", "{}"),
            ("widgets.acme.io", "Widget", "{}"),
        ] {
            run(group, kind, spec).assert_code(0).assert_says(kind);
        }
    }

    #[test]
    fn a_set_that_one_variant_uses_is_accepted() {
        let surges = "--strategy aks-rolling --set strategy.max_unavailable=1 --vary strategy.max_surge=0,1";
        web_with(&[]).run(&format!("compare app --seeds 1 {surges}")).assert_code(0);
    }

    #[test]
    fn a_proof_finds_a_node_whose_failure_is_noticed_during_an_eviction() {
        let plan = "schema = 1\ncluster.version = { from = '1.35.4', to = '1.36.2' }\nstrategy.name = 'gke-surge'\n\
                    node_pool = [{ name = 'workers', count = 4 }]\n\
                    app.api = { replicas = 2, spread = 'one-per-host', start_up = '30s', pdb.min_available = 1 }\n\
                    invariant.serves = { measure = 'ready-pods', of = 'api', min = 1 }\n";
        let dir = TestDir::with_files(&[("plan.toml", plan)]);
        dir.run("prove plan.toml --kinds node-power-off --bound 0.3 --fail-fast").assert_code(1).assert_has("serves");
    }

    #[test]
    fn a_fact_that_is_not_used_and_could_refute_the_plan_is_a_gap() {
        for (facts, id) in [
            ("[cluster]\nstrategy.budget = 3", "facts:cluster.strategy.budget"),
            ("[workload.'default/web']\npre_stop = '1s'", "facts:default/web:pre_stop"),
            ("[workload.'default/web']\nload_balancer.preset = 'nlb-ip'", "facts:default/web:load_balancer"),
            ("[workload.'defautl/*']\nlatency = '9s'", "facts:defautl"),
        ] {
            web_with(&[("app/rollproof-facts.toml", facts)]).run(&format!("{RUN} app")).assert_code(3).assert_says(id);
        }
    }

    #[test]
    fn a_maintenance_window_in_terraform_is_listed_with_the_key_to_set() {
        let gke = r#""node_pool": [{"name": "main", "node_count": 3}], "master_version": "1.35.4",
            "maintenance_policy": [{"recurring_window": [], "daily_maintenance_window": [WINDOW]}]"#;
        let aks = r#""default_node_pool": [{"name": "main", "node_count": 3}], "kubernetes_version": "1.35.4",
            "maintenance_window_auto_upgrade": [WINDOW]"#;
        for (kind, values, key) in [
            ("google_container_cluster", gke, "strategy.maintenance_window_duration"),
            ("azurerm_kubernetes_cluster", aks, "strategy.window_lasts"),
        ] {
            let state = format!(
                r#"{{"format_version": "1.0", "values": {{"root_module": {{"resources": [{{"address": "{kind}.prod",
                "mode": "managed", "type": "{kind}", "name": "prod", "values": {{"name": "prod", {values}}}}}]}}}}}}"#
            );
            let dir = web_with(&[("app/state.json", &state.replace("WINDOW", ""))]);
            let without = dir.run(&format!("{RUN} app -o json")).json();
            assert!(without["unused"].is_null(), "{}", without["unused"]);
            dir.write("app/state.json", state.replace("WINDOW", r#"{"start_time": "03:00"}"#));
            let listed = format!("not used: the maintenance window of {kind}.prod");
            dir.run(&format!("{RUN} app")).assert_says(&listed).assert_says(key);
            let with = dir.run(&format!("{RUN} app -o json")).json();
            assert_eq!((&with["verdict"], &with["digest"]), (&without["verdict"], &without["digest"]));
        }
    }

    #[test]
    fn a_workload_with_an_open_gap_is_not_called_safe() {
        let dir = web_with(&[]);
        let safe =
            |arguments: &str| dir.run(&format!("{RUN} -o json {arguments}")).json()["safe_workloads"][0].is_object();
        let scenario = dir.run("import app").stdout;
        for (id, is_safe) in
            [("denied:PodDisruptionBudget", false), ("field:default/web:a", false), ("field:a/b:c", true)]
        {
            dir.write("s.toml", format!("{scenario}\n[[gap]]\nid = \"{id}\"\nmessage = \"m\"\nfix = \"f\"\n"));
            assert_eq!(safe("s.toml"), is_safe, "{id}");
        }
    }
}

#[test]
fn a_set_that_no_variant_uses_is_refused() {
    let dir = web_with(&[]);
    let compare = "compare app --seeds 1";
    dir.run(&format!("{compare} --set app.web.replicas=5 --vary app.web.replicas=2,3"))
        .assert_code(2)
        .assert_says("no variant");
    let surges = "--strategy aks-rolling --set strategy.max_unavailable=1 --vary strategy.max_surge=";
    dir.run(&format!("{compare} {surges}1,2")).assert_code(2).assert_says("has no effect");
}
