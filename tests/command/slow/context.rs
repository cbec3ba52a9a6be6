//! `--context` and `--render`, with a script standing in for kubectl, kustomize and helm.
//! `tests/conformance/context.py` checks the same options against the real programs.
#![cfg(unix)]

use std::fs;
use std::io::Write;
use std::path::PathBuf;

use serde_json::{Value, json};

use crate::common::{TestDir, files_under, repository_root};
use crate::harness::{CommandOutput, output_of};

/// A marker in every ConfigMap and environment value, for detecting leaks into the output.
const SECRET_LEAK_MARKER: &str = "m4rker";

impl CommandOutput {
    #[track_caller]
    fn assert_refused(&self, cause: &str) {
        assert_eq!((self.code, &*self.stdout), (Some(2), ""), "{}", self.stderr);
        assert!(self.stderr.contains(cause) && !self.stderr.contains(SECRET_LEAK_MARKER), "{cause}: {}", self.stderr);
    }

    /// Asserts that the command succeeded or reached a verdict, and parses its stdout.
    #[track_caller]
    fn result_json(&self) -> Value {
        assert!(matches!(self.code, Some(0 | 1 | 3)), "{}", self.stderr);
        self.json()
    }
}

/// A temporary directory that fakes a cluster. `bin` holds a fake kubectl and is the whole PATH, `cluster` holds that
/// kubectl's responses, and `work` is the working directory.
struct FakeClusterDir(TestDir);

impl FakeClusterDir {
    /// Creates a fake cluster with three nodes and two Deployments. Deployment `web` reads the address of Deployment
    /// `stock` from a ConfigMap.
    fn new() -> FakeClusterDir {
        let sandbox = FakeClusterDir(TestDir::new());
        for dir in ["bin", "work"] {
            fs::create_dir(sandbox.path(dir)).unwrap();
        }
        sandbox.install_fake_program("kubectl");
        sandbox.append_to_file("cluster/api-resources.txt", include_str!("../stand_in/api-resources.txt"));
        sandbox.append_to_file("cluster/version.out", r#"{"serverVersion": {"gitVersion": "v1.33.7-eks-1"}}"#);
        sandbox.serve_objects("nodes", &["a", "b", "c"].map(node_json));
        sandbox.serve_objects("deployments.apps", &["web", "stock"].map(deployment_json));
        sandbox.serve_objects("services", &["web", "stock"].map(service_json));
        sandbox.serve_objects("configmaps", &[config_map_json()]);
        sandbox.serve_objects(
            "secrets",
            &[kubernetes_object("v1", "Secret", "key", json!({ "data": { "key": SECRET_LEAK_MARKER } }))],
        );
        sandbox
    }

    fn path(&self, path: &str) -> PathBuf {
        self.0.join(path)
    }

    fn install_fake_program(&self, program: &str) {
        let script = repository_root().join("tests/command/stand_in/kubectl");
        std::os::unix::fs::symlink(script, self.path("bin").join(program)).unwrap();
    }

    fn append_to_file(&self, path: &str, text: &str) {
        let path = self.path(path);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::File::options().create(true).append(true).open(path).unwrap().write_all(text.as_bytes()).unwrap();
    }

    fn serve_objects(&self, resource: &str, objects: &[Value]) {
        let items: Vec<String> = objects.iter().map(|object| format!("{object:#}\n")).collect();
        self.append_to_file(&format!("cluster/objects/{resource}"), &items.join(","));
    }

    /// Adds a custom resource, such as `clusters.db.example.com`, to the cluster's discovery.
    fn define_custom_resource(&self, resource: &str, kind: &str) {
        let (name, group) = resource.split_once('.').unwrap();
        self.append_to_file("cluster/api-resources.txt", &format!("{name}  {group}/v1  true  {kind}\n"));
    }

    fn forbid_listing(&self, resource: &str) {
        let (name, group) = resource.split_once('.').unwrap_or((resource, ""));
        let error = format!(
            "Error from server (Forbidden): {resource} is forbidden: User \"jo\" cannot list resource \"{name}\" in \
             API group \"{group}\" at the cluster scope\n"
        );
        self.append_to_file(&format!("cluster/errors/{resource}"), &error);
    }

    fn run(&self, line: &str) -> CommandOutput {
        self.run_with(line, &[])
    }

    fn run_with(&self, line: &str, variables: &[(&str, &str)]) -> CommandOutput {
        let mut command = self.0.command(line);
        command.current_dir(self.path("work")).envs(variables.iter().copied());
        command.env("PATH", self.path("bin")).env("KUBECONFIG", self.path("kubeconfig"));
        output_of(command.env("STAND_IN", self.path("cluster")))
    }

    /// The command lines that the fake kubectl, kustomize or helm has received since the last call of this method.
    fn take_calls(&self) -> Vec<String> {
        let calls = fs::read_to_string(self.path("cluster/calls")).unwrap_or_default();
        fs::write(self.path("cluster/calls"), "").unwrap();
        calls.lines().map(str::to_owned).collect()
    }
}

fn kubernetes_object(api_version: &str, kind: &str, name: &str, mut body: Value) -> Value {
    (body["apiVersion"], body["kind"]) = (api_version.into(), kind.into());
    body["metadata"]["name"] = name.into();
    if kind != "Node" {
        body["metadata"]["namespace"] = "shop".into();
    }
    body
}

fn node_json(name: &str) -> Value {
    let status = json!({
        "allocatable": { "cpu": "4", "memory": "8Gi", "pods": "110" },
        "conditions": [{ "type": "Ready", "status": "True" }],
        "nodeInfo": { "kubeletVersion": "v1.32.4" },
    });
    kubernetes_object("v1", "Node", name, json!({ "status": status }))
}

fn deployment_json(name: &str) -> Value {
    let container = json!({
        "name": name,
        "image": "nginx",
        "env": [{ "name": "PASSWORD", "value": format!("{SECRET_LEAK_MARKER}-env") }],
        "envFrom": [{ "configMapRef": { "name": "settings" } }],
        "readinessProbe": { "httpGet": { "path": "/", "port": 80 } },
    });
    let annotations = json!({ "kubectl.kubernetes.io/last-applied-configuration": container.to_string() });
    let template = json!({ "metadata": { "labels": { "app": name } }, "spec": { "containers": [container] } });
    let spec = json!({ "replicas": 2, "selector": { "matchLabels": { "app": name } }, "template": template });
    kubernetes_object(
        "apps/v1",
        "Deployment",
        name,
        json!({ "metadata": { "annotations": annotations }, "spec": spec }),
    )
}

fn service_json(name: &str) -> Value {
    kubernetes_object(
        "v1",
        "Service",
        name,
        json!({ "spec": { "selector": { "app": name }, "ports": [{ "port": 80 }] } }),
    )
}

fn config_map_json() -> Value {
    let url = format!("http://user:{SECRET_LEAK_MARKER}@stock:80/{SECRET_LEAK_MARKER}");
    let data = json!({ "STOCK_URL": url, "TOKEN": SECRET_LEAK_MARKER });
    kubernetes_object("v1", "ConfigMap", "settings", json!({ "data": data }))
}

fn warning_locations(imported: &Value, code: &str) -> Vec<String> {
    let messages = imported["messages"].as_array().unwrap().iter().filter(|message| message["code"] == code);
    messages.map(|message| message["place"].as_str().unwrap().to_owned()).collect()
}

#[test]
fn a_cluster_is_read_in_six_calls_that_never_ask_for_secrets() {
    let sandbox = FakeClusterDir::new();
    sandbox.define_custom_resource("sealedsecrets.bitnami.com", "SealedSecret");
    sandbox.define_custom_resource("httproutes.gateway.networking.k8s.io", "HTTPRoute");
    let route = json!({ "spec": { "rules": [{ "backendRefs": [{ "name": "web", "port": 80 }] }] } });
    sandbox.serve_objects(
        "httproutes.gateway.networking.k8s.io",
        &[kubernetes_object("gateway.networking.k8s.io/v1", "HTTPRoute", "r", route)],
    );
    let imported = sandbox.run("import --context prod;id -o json").result_json();
    let kinds: Vec<&Value> = imported["kinds"].as_array().unwrap().iter().map(|kind| &kind["kind"]).collect();
    assert_eq!(kinds, ["Deployment", "Service", "HTTPRoute", "Node", "ConfigMap"]);
    let scenario = imported["scenario"].as_str().unwrap();
    assert!(scenario.contains("version.from = \"1.33.7\"  # read <cluster>/version"), "{scenario}");
    assert!(scenario.contains("replicas = 2  # read <cluster>/Deployment/shop/web:"), "{scenario}");
    assert!(scenario.contains("from = \"app:web\""), "the ConfigMap shows that web calls stock\n{scenario}");

    let calls = sandbox.take_calls();
    let subcommands: Vec<&str> = calls.iter().map(|call| call.split(' ').nth(1).unwrap()).collect();
    assert_eq!(subcommands, ["version", "api-resources", "get", "get", "get", "get"]);
    for call in &calls {
        assert!(call.ends_with(" --context=prod;id --request-timeout=30s") && !call.contains("secret"), "{call}");
    }
}

#[test]
fn an_upgrade_to_the_version_of_the_control_plane_starts_from_that_of_the_nodes() {
    let imported = FakeClusterDir::new().run("import --context prod --to 1.33");
    assert!(imported.stdout.contains("version.from = \"1.32.4\""), "{}{}", imported.stdout, imported.stderr);
}

#[test]
fn files_are_added_to_the_cluster_and_the_rerun_command_names_both() {
    let sandbox = FakeClusterDir::new();
    sandbox.append_to_file("work/cart.json", &deployment_json("cart").to_string());
    let run = sandbox.run("run cart.json --context prod --no-out --full");
    assert!(run.stderr.contains("as 3 workloads"), "{}", run.stderr);
    assert!(run.stderr.contains("`rollproof import cart.json --context prod`"), "{}", run.stderr);
    assert!(run.stdout.contains("rollproof run cart.json --context prod\n"), "{}", run.stdout);
}

#[test]
fn every_command_that_takes_manifests_reads_the_context_from_the_environment() {
    let sandbox = FakeClusterDir::new();
    let variable = [("ROLLPROOF_CONTEXT", "prod")];
    for line in ["check", "import", "compare --strategies kops,kubeadm --seeds 1 --shard 1/1", "rare"] {
        let finished = sandbox.run_with(line, &variable);
        assert!(finished.stderr.contains("as 2 workloads"), "{line}: {}", finished.stderr);
        assert_eq!(sandbox.take_calls().len(), 5, "{line}");
    }
    sandbox.run_with("check", &[("ROLLPROOF_CONTEXT", "")]).assert_refused("<SCENARIO>");
    sandbox.run("check no-prestop --context prod").assert_refused("but the input is a scenario");
    assert_eq!(sandbox.run_with("check no-prestop", &variable).code, Some(0), "the argument takes precedence");
    assert_eq!(sandbox.take_calls(), [""; 0]);
}

#[test]
fn printed_kubectl_command_includes_the_custom_resources_of_the_cluster() {
    let sandbox = FakeClusterDir::new();
    sandbox.define_custom_resource("nodepools.karpenter.sh", "NodePool");
    let command = sandbox.run("import --print-command --context prod").stdout;
    assert!(command.starts_with("kubectl --context prod get configmaps,"), "{command}");
    assert!(command.contains(",nodepools.karpenter.sh,") && command.ends_with(" -A -o yaml\n"), "{command}");
}

#[test]
fn a_cluster_that_cannot_be_read_completely_exits_2_with_the_cause() {
    let refused = "The connection to the server 127.0.0.1:1 was refused";
    let quoting = format!("Error from server (InternalError): cannot decode {SECRET_LEAK_MARKER}");
    for (file, error, cause) in [
        ("version.err", "error: context \"prod\" does not exist", "kubectl config get-contexts"),
        ("version.err", refused, refused),
        ("api-resources.err", "error: You must be logged in to the server", "must be logged in"),
        ("errors/pods", refused, refused),
        ("errors/poddisruptionbudgets.policy", &quoting, "Error from server (InternalError)"),
        ("errors/configmaps", &format!("unexpected EOF after {SECRET_LEAK_MARKER}"), "broke off"),
        ("errors/services", "", "broke off"),
        ("objects/pods", "{\"kind\": ", "incomplete"),
    ] {
        let sandbox = FakeClusterDir::new();
        sandbox.append_to_file(&format!("cluster/{file}"), error);
        sandbox.run("run --context prod").assert_refused(cause);
    }
    let sandbox = FakeClusterDir::new();
    fs::remove_file(sandbox.path("bin/kubectl")).unwrap();
    sandbox.run("run --context prod").assert_refused("kubectl was not found on PATH");
}

#[test]
fn endpoint_slices_are_needed_only_for_a_service_without_a_selector() {
    let gaps = |sandbox: &FakeClusterDir| sandbox.run("import --context prod -o json").result_json()["gaps"].clone();
    let sandbox = FakeClusterDir::new();
    let usual = gaps(&sandbox);
    let forbidden = FakeClusterDir::new();
    forbidden.forbid_listing("endpointslices.discovery.k8s.io");
    assert_eq!(gaps(&forbidden), usual);

    let service = kubernetes_object("v1", "Service", "db", json!({ "spec": { "ports": [{ "port": 5432 }] } }));
    sandbox.append_to_file("cluster/objects/services", &format!(",{service}"));
    assert!(gaps(&sandbox).to_string().contains("field:shop/db:selector"));
    let metadata = json!({ "labels": { "kubernetes.io/service-name": "db" } });
    let body = json!({ "metadata": metadata, "endpoints": [{ "addresses": ["192.0.2.1"] }] });
    let slice = kubernetes_object("discovery.k8s.io/v1", "EndpointSlice", "db-1", body);
    sandbox.serve_objects("endpointslices.discovery.k8s.io", &[slice]);
    assert_eq!(gaps(&sandbox), usual);
}

#[test]
fn a_forbidden_resource_kind_is_reported_if_it_could_change_the_verdict() {
    let sandbox = FakeClusterDir::new();
    let mut definitions = json!({});
    for (kind, field) in [("Database", "instances"), ("Record", "ttl"), ("Site", "domain")] {
        let resource = format!("{}s.example.com", kind.to_lowercase());
        sandbox.define_custom_resource(&resource, kind);
        sandbox.forbid_listing(&resource);
        definitions[kind] = json!({
            "x-kubernetes-group-version-kind": [{ "group": "example.com", "kind": kind }],
            "properties": { "spec": { "properties": { field: {} } } },
        });
    }
    sandbox.append_to_file("cluster/openapi.json", &json!({ "definitions": definitions }).to_string());
    let metadata = json!({ "ownerReferences": [{ "apiVersion": "example.com/v1", "kind": "Site", "name": "s" }] });
    let spec = json!({ "maxUnavailable": 1, "selector": { "matchLabels": { "app": "web" } } });
    let budget =
        kubernetes_object("policy/v1", "PodDisruptionBudget", "web", json!({ "metadata": metadata, "spec": spec }));
    sandbox.serve_objects("poddisruptionbudgets.policy", &[budget]);
    sandbox.forbid_listing("nodes");

    let finished = sandbox.run("import --context prod -o json");
    assert_eq!(
        warning_locations(&finished.result_json(), "E0320"),
        ["Node", "Database.example.com", "Site.example.com"]
    );
    assert_eq!(warning_locations(&finished.result_json(), "E0321"), ["Record.example.com"]);
    let gaps = finished.result_json()["gaps"].as_array().unwrap().clone();
    assert_eq!(gaps.iter().filter(|gap| gap["id"] == "denied:Node").count(), 1, "{gaps:?}");
    let scenario = sandbox.run("import --context prod").stdout;
    assert_eq!(scenario.matches("\n[[gap]]\n").count(), gaps.len(), "{scenario}");
    assert!(scenario.contains("id = \"denied:Node\""), "{scenario}");
    let rules = "rules:\n- apiGroups: [\"\"]\n  resources: [\"nodes\"]\n  verbs: [\"list\"]\n\
                 - apiGroups: [\"example.com\"]\n  resources: [\"databases\",\"sites\"]\n  verbs: [\"list\"]\n---\n";
    assert_eq!(finished.stderr.matches(rules).count(), 1, "{}", finished.stderr);
    assert!(finished.stderr.contains("kind: User\n  name: \"jo\"\n"), "{}", finished.stderr);

    fs::remove_file(sandbox.path("cluster/openapi.json")).unwrap();
    let without_schemas = sandbox.run("import --context prod -o json").result_json();
    assert!(warning_locations(&without_schemas, "E0320").contains(&"Record.example.com".to_owned()));
}

#[test]
fn a_custom_kind_that_hangs_is_a_gap_while_the_cluster_answers() {
    let timeout = "Unable to connect to the server: context deadline exceeded";
    for error in [timeout, "error: You must be logged in to the server", "Error from server: failed\nto convert"] {
        let sandbox = FakeClusterDir::new();
        for (resource, kind) in [("databases.example.com", "Database"), ("records.example.com", "Record")] {
            sandbox.define_custom_resource(resource, kind);
        }
        sandbox.append_to_file("cluster/errors/databases.example.com", error);
        let imported = sandbox.run("import --context prod -o json").result_json();
        assert_eq!(warning_locations(&imported, "E0320"), ["Database.example.com"]);
        sandbox.append_to_file("cluster/api.err", timeout);
        sandbox.run("import --context prod").assert_refused("cannot list the cluster's objects");
    }
}

#[test]
fn a_broken_extension_api_server_is_reported_and_the_rest_of_the_cluster_is_read() {
    let sandbox = FakeClusterDir::new();
    for (resource, kind) in [("databases.example.com", "Database"), ("records.example.com", "Record")] {
        sandbox.define_custom_resource(resource, kind);
    }
    sandbox.append_to_file("cluster/errors/databases.example.com", "Error from server: conversion webhook failed\n");
    sandbox.serve_objects("records.example.com", &[kubernetes_object("example.com/v1", "Record", "www", json!({}))]);
    sandbox.append_to_file(
        "cluster/api-resources.err",
        "E0101 10:00:00.000000 1 memcache.go:287] couldn't get resource list\n\
         error: unable to retrieve the complete list of server APIs: apps.example.org/v1: stale GroupVersion \
         discovery: apps.example.org/v1, metrics.k8s.io/v1beta1: the server is currently unable to handle the request\n",
    );
    let finished = sandbox.run("import --context prod -o json");
    assert_eq!(warning_locations(&finished.result_json(), "E0320"), ["Database.example.com", "apps.example.org"]);
    assert!(finished.stderr.contains("1  Record") && !finished.stderr.contains("ClusterRole"), "{}", finished.stderr);
}

#[test]
fn an_extension_api_server_that_discovery_omits_is_reported() {
    let sandbox = FakeClusterDir::new();
    let service = |group: &str| {
        let body = json!({ "spec": { "group": group }, "status": { "conditions": [{ "type": "Available", "status": "False" }] } });
        kubernetes_object("apiregistration.k8s.io/v1", "APIService", &format!("v1.{group}"), body)
    };
    sandbox.serve_objects("apiservices.apiregistration.k8s.io", &["apps.example.org", "metrics.k8s.io"].map(service));
    let finished = sandbox.run("import --context prod -o json");
    assert_eq!(warning_locations(&finished.result_json(), "E0320"), ["apps.example.org"]);
}

#[test]
fn render_option_runs_kustomize_kubectl_or_helm_without_extra_flags() {
    let sandbox = FakeClusterDir::new();
    sandbox.append_to_file("work/overlay/kustomization.yaml", "resources: [../base]\n");
    sandbox.append_to_file("work/-chart/Chart.yaml", "name: shop\n");
    for (subcommand, name) in [("build", "a"), ("kustomize", "b"), ("template", "c")] {
        sandbox.append_to_file(&format!("cluster/{subcommand}.out"), &deployment_json(name).to_string());
    }
    let run = sandbox.run("run overlay --render --no-out --full");
    assert!(run.stdout.contains("rollproof run overlay --render\n"), "{}{}", run.stdout, run.stderr);
    assert_eq!(sandbox.take_calls(), ["kubectl kustomize ./overlay"]);
    sandbox.run("import --render -- -chart").assert_refused("helm was not found on PATH");

    sandbox.install_fake_program("kustomize");
    sandbox.install_fake_program("helm");
    let scenario = sandbox.run_with("import -- overlay/kustomization.yaml -chart", &[("ROLLPROOF_RENDER", "1")]).stdout;
    let calls = sandbox.take_calls();
    assert_eq!((calls.len(), calls[0].as_str()), (3, "kustomize build ./overlay"));
    assert!(calls[1].starts_with("helm template --skip-tests ./-chart --kube-version=1.35.0 --api-versions="));
    assert!(calls[1].contains("policy/v1/PodDisruptionBudget"));
    assert_eq!(calls[2], "helm version --short");
    sandbox.run("import --render --to 1.21 -- -chart");
    let call = sandbox.take_calls().concat();
    assert!(call.contains("--kube-version=1.20.0") && !call.contains("PodDisruptionBudget"), "{call}");
    assert!(scenario.contains("[app.a]") && scenario.contains("read -chart (rendered):1"), "{scenario}");

    sandbox.append_to_file(
        "cluster/build.err",
        &format!("Error: patch `value: {SECRET_LEAK_MARKER}`: must specify --enable-helm"),
    );
    sandbox.run("run overlay --render").assert_refused("`kustomize build overlay` failed: the kustomization inflates");
}

#[test]
fn config_map_and_environment_values_reach_no_output() {
    let sandbox = FakeClusterDir::new();
    let listed = sandbox.run("list formats -o json").result_json();
    let formats = listed["formats"].as_array().unwrap().iter().map(|format| format["name"].as_str().unwrap());
    // The `csv-seeds` output format exists only for `rollproof compare`.
    let formats = formats.filter(|name| *name != "csv-seeds").collect::<Vec<_>>().join(",");
    for line in [
        "import",
        "import -o json",
        "check --resolved",
        &format!("run -v --write {formats}"),
        "advise --seeds 1 --apply fixed.toml --patch fixes",
        "prove --faults 0 --seeds 2 --bound 0.5 --write junit,sarif,markdown",
    ] {
        let CommandOutput { code, stdout, stderr } = sandbox.run(&format!("{line} --context prod --strategy kubeadm"));
        assert!(matches!(code, Some(0 | 1 | 3)), "{line}: {stderr}");
        assert!(
            !stdout.contains(SECRET_LEAK_MARKER) && !stderr.contains(SECRET_LEAK_MARKER),
            "{line}: {stdout}{stderr}"
        );
    }
    let files = files_under(&sandbox.path("work"));
    assert!(files.len() > 20, "{files:?}");
    for file in files {
        assert!(!String::from_utf8_lossy(&fs::read(&file).unwrap()).contains(SECRET_LEAK_MARKER), "{}", file.display());
    }
}

#[test]
fn errors_about_a_damaged_value_do_not_quote_it() {
    let sandbox = FakeClusterDir::new();
    let head = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: settings}\ndata:\n  TOKEN: ";
    for value in ["*M", "!M!x y", "\"M\\q\"", "\"M", "{{ M }}", "M: M: M", "[M", "@M", "M\n\tKEY: M", "{M: 1, M: 2"] {
        sandbox.0.write("work/settings.yaml", format!("{head}{}\n", value.replace('M', SECRET_LEAK_MARKER)));
        sandbox.run("run settings.yaml").assert_refused("settings.yaml:");
    }
}
