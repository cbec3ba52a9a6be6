//! Tests that corrupted manifests never pass, and that commands neither overwrite nor leak the user's files.

use std::fs;

use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use crate::common::{BLOCKING_PDB_YAML, TestDir};
use crate::harness::{CommandOutput, first_subdirectory};

const SAFE_WORKLOAD_YAML: &str = r#"apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
spec:
  replicas: 3
  selector:
    matchLabels:
      app: web
  template:
    metadata:
      labels:
        app: web
    spec:
      containers:
      - name: web
        image: nginx:1.27
        readinessProbe:
          httpGet: {path: /, port: 80}
        lifecycle:
          preStop:
            exec:
              command: [sleep, "20"]
---
apiVersion: v1
kind: Service
metadata:
  name: web
spec:
  selector:
    app: web
  ports:
  - port: 80
"#;

/// `BLOCKING_PDB_YAML` as JSON. The PDB is the only reason to fail the upgrade, so damage that hides it would pass.
const BLOCKING_PDB_JSON: &str = r#"{
  "apiVersion": "policy/v1",
  "kind": "PodDisruptionBudget",
  "metadata": {"name": "web"},
  "spec": {
    "maxUnavailable": 0,
    "selector": {"matchLabels": {"app": "web"}}
  }
}
"#;

const SEED_COUNT: u64 = 160;

fn run_on_files(files: &[(&str, &str)]) -> CommandOutput {
    TestDir::with_files(files).run("run . --seed 1 --no-out --accept assumed")
}

/// Corrupts the YAML of a PodDisruptionBudget at random, in a way that can be detected from the text alone.
fn corrupt_pdb_yaml(pdb: &str, rng: &mut ChaCha8Rng) -> String {
    let mut lines: Vec<String> = pdb.lines().map(|line| format!("{line}\n")).collect();
    let line = rng.random_range(0..lines.len());
    let relaxed = |text: &str| text.replace(": 0", ": 1");
    match rng.random_range(0..4) {
        0 => {
            // Truncate the YAML at random, but not inside its last label value or right after the `maxUnavailable`
            // line: both would leave a valid object.
            let truncated = &pdb[..rng.random_range(1..=pdb.rfind("web").expect("the selector has a value"))];
            return truncated.strip_suffix(": 0\n").unwrap_or(truncated).to_owned();
        }
        1 => {
            let indent = lines[line].len() - lines[line].trim_start().len();
            lines[line].insert(rng.random_range(0..=indent), '\t');
        }
        2 => lines.insert(if rng.random() { 0 } else { lines.len() }, format!("---\n{}---\n", relaxed(pdb))),
        _ => {
            let ours = lines[line..rng.random_range(line..lines.len()) + 1].concat();
            let conflict = format!("<<<<<<< HEAD\n{ours}=======\n{}>>>>>>> main\n", relaxed(&ours));
            lines.splice(line..line + ours.lines().count(), [conflict]);
        }
    }
    lines.concat()
}

#[test]
fn a_failing_manifest_set_never_passes_after_detectable_corruption() {
    assert_eq!(
        run_on_files(&[("app.yaml", SAFE_WORKLOAD_YAML)]).code,
        Some(0),
        "without the PodDisruptionBudget the upgrade is safe"
    );
    run_on_files(&[("app.yaml", SAFE_WORKLOAD_YAML), ("pdb.yaml", BLOCKING_PDB_YAML)]).assert_code(1);
    for seed in 0..SEED_COUNT {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let damaged = corrupt_pdb_yaml(if rng.random() { BLOCKING_PDB_YAML } else { BLOCKING_PDB_JSON }, &mut rng);
        let ended = match rng.random() {
            true => run_on_files(&[("app.yaml", SAFE_WORKLOAD_YAML), ("damaged.yaml", &damaged)]),
            false => run_on_files(&[("damaged.yaml", &format!("{SAFE_WORKLOAD_YAML}---\n{damaged}"))]),
        };
        // rollproof rejects most corrupted files (exit code 2). A tab is harmless in JSON, so there the
        // PodDisruptionBudget is still read and blocks the upgrade (exit code 1).
        let is_refused = ended.code == Some(2) && ended.text().contains("damaged.yaml:");
        assert!(is_refused || ended.code == Some(1), "seed {seed}:\n{damaged}\n{}", ended.text());
    }
}

#[test]
fn an_unapplied_patch_directory_does_not_change_the_verdict() {
    let files = TestDir::with_files(&[
        ("app.yaml", &SAFE_WORKLOAD_YAML.replace("replicas: 3", "replicas: 1")),
        ("pdb.yaml", BLOCKING_PDB_YAML),
    ]);
    let advised = files.run("advise . --seeds 1 --patch fix");
    assert!(files.join("fix/kustomization.yaml").exists(), "{}", advised.text());
    files.run("run . --seed 1 --no-out").assert_code(1).assert_has("files skipped");
}

#[test]
fn a_path_through_a_missing_directory_does_not_overwrite_a_file() {
    let mine = ["mine.toml", "kustomization.yaml", "plan.toml"];
    let files = TestDir::with_files(&[
        ("app.yaml", SAFE_WORKLOAD_YAML),
        (mine[0], "mine"),
        (mine[1], "mine"),
        (mine[2], "mine"),
    ]);
    for words in [
        &["init", "new/../mine.toml"][..],
        &["advise", "app.yaml", "--apply", "new/../mine.toml"],
        &["advise", "app.yaml", "--patch", "new/.."],
        &["lab", "start", "1", "new/.."],
    ] {
        files.run_args(words).assert_code(2).assert_has("already exists");
    }
    assert!(mine.iter().all(|name| fs::read(files.join(name)).is_ok_and(|bytes| bytes == b"mine")));
    assert!(!files.join("new").exists());
}

#[test]
fn a_file_that_is_not_a_scenario_is_never_quoted() {
    let files = TestDir::with_files(&[
        ("prod.env", "PASSWORD=hunter2\n"),
        ("a.tfvars", "name = \"a\"\ncluster = \"hunter2\"\n"),
    ]);
    files.write("latin1.env", b"PASSWORD=hunter2\xe4\n");
    for file in ["prod.env", "a.tfvars", "latin1.env"] {
        for words in [&["run", file, "--no-out"][..], &["check", file, "-o", "json"]] {
            let text = files.run_args(words).assert_code(2).assert_has("not a scenario").text();
            assert!(!text.contains("hunter2"), "{text}");
        }
    }
}

#[test]
#[cfg(unix)]
fn control_characters_in_file_names_are_escaped_in_json_and_junit() {
    let name = "a\u{9b}\u{202e}\nb.yaml";
    let files = TestDir::with_files(&[(name, SAFE_WORKLOAD_YAML)]);
    let json = files.run_args(&["import", name, "-o", "json"]).text();
    files
        .run_args(&["run", name, "--seed", "1", "--out", "out", "--write", "junit", "--accept=assumed"])
        .assert_code(0);
    let junit = files.read(first_subdirectory(&first_subdirectory(&files.join("out"))).join("junit.xml"));
    for text in [json, junit] {
        assert!(
            text.contains("b.yaml") && !text.contains(['\u{9b}', '\u{202e}']) && !text.contains("\nb.yaml"),
            "{text}"
        );
    }
}
