//! End-to-end tests from Kubernetes manifests to a verdict.

use std::io::Write;
use std::path::Path;
use std::process::{Command, Output, Stdio};

/// A well-configured workload: three replicas, a PodDisruptionBudget, a readiness probe and a preStop sleep.
const SAFE_WEB_MANIFESTS: &str = r#"
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 3
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers:
      - name: web
        image: nginx:1.27
        env: [{name: PASSWORD, value: hunter2}]
        readinessProbe: {httpGet: {path: /, port: 80}, periodSeconds: 5}
        lifecycle: {preStop: {exec: {command: [sleep, "10"]}}}
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {selector: {app: web}, ports: [{port: 80}]}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: web}
spec: {maxUnavailable: 1, selector: {matchLabels: {app: web}}}
"#;

fn temp_dir_with(files: &[(&str, &str)]) -> tempfile::TempDir {
    let folder = tempfile::tempdir().expect("there is room");
    for (name, text) in files {
        let path = folder.path().join(name);
        std::fs::create_dir_all(path.parent().expect("it is in a folder")).expect("there is room");
        std::fs::write(path, text).expect("there is room");
    }
    folder
}

fn run_rollproof(working_dir: &Path, arguments: &[&str], stdin: &str) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_rollproof"));
    command.args(arguments).current_dir(working_dir).env_remove("ROLLPROOF_OUT").env_remove("ROLLPROOF_STRATEGY");
    let mut child =
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().expect("it starts");
    child.stdin.take().expect("it has one").write_all(stdin.as_bytes()).expect("it listens");
    child.wait_with_output().expect("it ends")
}

fn code_and_output(output: &Output) -> (i32, String, String) {
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    (output.status.code().expect("it ends by itself"), text(&output.stdout), text(&output.stderr))
}

#[test]
fn manifests_load_from_file_folder_or_stdin_and_missing_prestop_refutes() {
    let careless = SAFE_WEB_MANIFESTS.replace("        lifecycle: {preStop: {exec: {command: [sleep, \"10\"]}}}\n", "");
    let files = temp_dir_with(&[("good/web.yaml", SAFE_WEB_MANIFESTS), ("bad/web.yaml", &careless)]);
    let prove = |what: &str, stdin: &str| {
        let words = ["prove", what, "--to", "1.34", "--faults", "0", "--bound", "0.2"];
        code_and_output(&run_rollproof(files.path(), &words, stdin))
    };
    for (what, stdin) in [("good/web.yaml", ""), ("good", ""), ("-", SAFE_WEB_MANIFESTS)] {
        let (code, out, err) = prove(what, stdin);
        assert_eq!(code, 0, "{what}: {out}{err}");
        assert!(err.contains("imported: 3 objects as 1 workload on 3 nodes"), "{err}");
    }
    let (code, out, _) = prove("bad", "");
    assert!(code == 1 && out.contains("REFUTED"), "{out}");
}

#[test]
fn the_scenario_that_is_printed_is_the_one_that_runs() {
    let files = temp_dir_with(&[("web.yaml", SAFE_WEB_MANIFESTS)]);
    let (code, scenario, said) =
        code_and_output(&run_rollproof(files.path(), &["import", "web.yaml", "--to", "1.34"], ""));
    assert!(code == 0 && said.contains("     1  Deployment"), "{said}");
    assert!(!scenario.contains("hunter2") && !said.contains("hunter2"));
    let again = code_and_output(&run_rollproof(files.path(), &["import", "-f", "web.yaml", "--to", "1.34"], ""));
    assert_eq!(again.1, scenario, "the same bytes");
    std::fs::write(files.path().join("shop.toml"), &scenario).expect("there is room");
    let hash = |what: &str| {
        let (code, out, err) =
            code_and_output(&run_rollproof(files.path(), &["check", what, "--to", "1.34", "-o", "json"], ""));
        assert_eq!(code, 0, "{err}");
        serde_json::from_str::<serde_json::Value>(&out).expect("it is JSON")["scenario"]["hash"].clone()
    };
    assert_eq!(hash("shop.toml"), hash("web.yaml"));
}

#[test]
fn strict_import_exits_1_and_json_gives_each_values_origin() {
    let files = temp_dir_with(&[("web.yaml", SAFE_WEB_MANIFESTS)]);
    assert_eq!(code_and_output(&run_rollproof(files.path(), &["import", "web.yaml", "--strict"], "")).0, 1);
    let (_, out, _) =
        code_and_output(&run_rollproof(files.path(), &["import", "web.yaml", "-o", "json", "--quiet"], ""));
    let data: serde_json::Value = serde_json::from_str(&out).expect("it is JSON");
    let values = data["values"].as_array().expect("a list");
    let replicas = values.iter().find(|value| value["key"] == "replicas").expect("it is there");
    assert_eq!((&replicas["origin"], &replicas["place"]), (&"taken".into(), &"web.yaml:6".into()));
}

#[test]
fn unusable_files_exit_2_with_location_and_fix() {
    let files = temp_dir_with(&[
        ("chart/Chart.yaml", "name: web\n"),
        ("bad.yaml", "kind: Pod\nspec:\n\tx: 1\n"),
        ("values.yaml", "replicaCount: 3\n"),
        ("large.yaml", &SAFE_WEB_MANIFESTS.replace("env:", "resources: {requests: {cpu: 9}}\n        env:")),
        (
            "nodes.yaml",
            "apiVersion: v1\nkind: Node\nmetadata: {name: a}\nstatus: {allocatable: {cpu: 2, memory: 4Gi}}\n",
        ),
        ("empty/readme.txt", "nothing\n"),
        (&format!("deep/{}web.yaml", "in/".repeat(40)), SAFE_WEB_MANIFESTS),
    ]);
    for (words, wanted) in [
        (&["import", "chart"][..], "helm template chart"),
        (&["run", "bad.yaml"], "bad.yaml:3:"),
        (&["run", "values.yaml"], "no Kubernetes objects"),
        (&["import", "none.yaml"], "none.yaml: error"),
        (&["import", "empty"], "the directory contains no YAML or JSON files"),
        (&["run", "deep"], "nested more than 32 levels deep"),
        (&["import", "values.yaml", "--to", "next"], "is not a valid Kubernetes version"),
    ] {
        let (code, _, said) = code_and_output(&run_rollproof(files.path(), words, ""));
        assert!(code == 2 && said.contains(wanted), "{words:?}: {code} {said}");
    }
    // Manifests whose pods fit on no node are valid input for an unhealthy cluster, so the exit code is 1, not 2.
    let (code, out, _) = code_and_output(&run_rollproof(files.path(), &["run", "large.yaml", "nodes.yaml"], ""));
    assert!(code == 1 && out.contains("pods of workload web are Pending"), "{code} {out}");
}

/// A symbolic link could form a cycle or lead to the whole file system.
#[test]
#[cfg(unix)]
fn directory_symlinks_are_skipped_with_a_warning_and_devices_are_rejected() {
    let files = temp_dir_with(&[("apps/web.yaml", SAFE_WEB_MANIFESTS)]);
    std::os::unix::fs::symlink(files.path(), files.path().join("apps/back")).expect("links work");
    std::os::unix::fs::symlink("/dev/zero", files.path().join("apps/endless.yaml")).expect("links work");
    let (code, _, said) = code_and_output(&run_rollproof(files.path(), &["import", "apps"], ""));
    assert!(
        code == 0 && said.contains("apps/back: warning") && said.contains("pass it as a separate argument"),
        "{said}"
    );
    let (code, _, said) = code_and_output(&run_rollproof(files.path(), &["import", "apps/endless.yaml"], ""));
    assert!(code == 2 && said.contains("a device, not a regular file"), "{said}");
}
