//! Tests `advise` with a runbook that sets what a patch would change.

use serde_json::json;

use crate::changes::{DRAIN, INPUT, SERVICE_AND_PDB, WEB, cluster, patch};
use crate::common::TestDir;

fn hookless() -> String {
    WEB.replace("{preStop: {sleep: {seconds: 10}}}", "{}")
}

/// Checks that no patch is written for a runbook that drains after `command`.
fn assert_withheld(dir: &TestDir, command: &str, kind: &str, verdict: &str) {
    dir.write("change.sh", format!("k get nodes\n{command}\nsleep 2m\n{DRAIN}"));
    let advise = format!("advise {INPUT} --runbook change.sh --seeds 2 --accept assumed --patch fixes");
    let advice = dir.run(&format!("{advise} -o json")).json();
    assert_eq!(advice["patch"]["clash"], json!({ "location": "change.sh:2", "kind": kind }));
    assert_eq!(advice["verdict"], verdict);
    dir.run(&advise).assert_says("none, because change.sh:2");
    assert!(!dir.join("fixes").exists());
}

#[test]
fn a_patch_that_makes_a_command_fail_is_not_written() {
    let dir = cluster();
    dir.write("rest.yaml", SERVICE_AND_PDB.replace("minAvailable: 1", "minAvailable: 2"));
    assert_withheld(&dir, &patch("pdb/web", &json!({ "minAvailable": 2 })), "fails", "refuted");
}

#[test]
fn a_patch_that_a_release_undoes_is_not_written() {
    for (workload, kind, verdict) in
        [("Deployment", "undoes", "refuted"), ("StatefulSet", "not-simulated", "undecided")]
    {
        let dir = cluster();
        for file in ["web.yaml", "release.yaml"] {
            dir.write(file, hookless().replace("Deployment", workload));
        }
        assert_withheld(&dir, "k apply -f release.yaml", kind, verdict);
    }
}

#[test]
fn a_patch_that_is_undone_only_after_the_drains_is_written() {
    let dir = cluster();
    dir.write("rest.yaml", SERVICE_AND_PDB.replace("minAvailable: 1", "maxUnavailable: 0"));
    dir.write("change.sh", format!("{DRAIN}sleep 2m\n{}", patch("pdb/web", &json!({ "maxUnavailable": 0 }))));
    dir.run(&format!("advise {INPUT} --runbook change.sh --seeds 2 --accept assumed --patch fixes")).assert_code(0);
    assert!(dir.join("fixes/fixes.diff").exists());
}

#[test]
fn a_patch_is_tested_with_the_files_that_the_runbook_applies() {
    let dir = cluster();
    dir.write("web.yaml", hookless());
    dir.write("release.yaml", hookless().replace("1.27", "1.28"));
    for (file, code) in [("web.yaml", 0), ("release.yaml", 1)] {
        dir.write("change.sh", format!("k apply -f {file}\nk rollout status deploy/web\n{DRAIN}"));
        dir.run(&format!("advise {INPUT} --runbook change.sh --seeds 2 --accept assumed")).assert_code(code);
    }
}

#[test]
fn replicas_that_the_runbook_sets_are_not_advised() {
    let dir = cluster();
    dir.write("web.yaml", WEB.replace("replicas: 2", "replicas: 1"));
    dir.write("rest.yaml", SERVICE_AND_PDB.split("---").next().expect("the Service"));
    dir.write("change.sh", format!("k scale deploy web --replicas=2\nsleep 2m\n{DRAIN}"));
    let advice = dir.run(&format!("advise {INPUT} --runbook change.sh --seeds 3 -o json")).json();
    assert_eq!(advice["fixes"][0]["paths"], json!(["app.web.pdb"]));
}

#[test]
fn a_hook_is_patched_although_the_runbook_relaxes_the_pdb() {
    let dir = cluster();
    dir.write("web.yaml", hookless());
    dir.write("rest.yaml", SERVICE_AND_PDB.replace("minAvailable: 1", "minAvailable: 2"));
    let [relax, restore] = [1, 2].map(|count| patch("pdb/web", &json!({ "minAvailable": count })));
    dir.write("change.sh", format!("{relax}{DRAIN}{restore}"));
    dir.run(&format!("advise {INPUT} --runbook change.sh --seeds 2 --accept assumed --patch fixes")).assert_code(0);
    let diff = dir.read("fixes/fixes.diff");
    assert!(diff.contains("preStop") && !diff.contains("rest.yaml"), "{diff}");
}

#[test]
fn a_runbook_may_apply_the_patched_file_of_a_stateful_set() {
    let dir = cluster();
    dir.write("web.yaml", hookless().replace("Deployment", "StatefulSet"));
    dir.write("change.sh", format!("k apply -f web.yaml\n{DRAIN}"));
    dir.run(&format!("advise {INPUT} --runbook change.sh --seeds 2 --accept assumed --patch fixes")).assert_code(0);
    assert!(dir.read("fixes/fixes.diff").contains("preStop"));
}
