//! `--shard` and `merge`: merged shards give the same bytes as a single process, or a clear error.

use std::path::{Path, PathBuf};

use crate::common::TestDir;
use crate::harness::read_tree;

/// Three control-plane nodes and no workers. The scenario has no `name` key, so it is named after its file.
pub(crate) const UNNAMED_SCENARIO_TOML: &str = r#"schema = 1
[cluster]
version = { from = "1.14.10", to = "1.15.7" }
[cluster.control_plane]
replicas = 3
zones = 3
[strategy]
name = "kops-1.15"
"#;

const COMPARE_COMMAND: &str = "compare plan.toml --set cluster.control_plane.zones=1 --vary \
                       cluster.control_plane.replicas=3,5 --seeds 70";
const PROVE_COMMAND: &str = "prove plan.toml --laws etcd-quorum --faults 0 --bound 0.1 --seeds 50";

fn temp_workspace() -> TestDir {
    TestDir::with_files(&[("plan.toml", UNNAMED_SCENARIO_TOML)])
}

/// Asserts that the command exits 2 with a help line, and returns its stderr.
fn expect_rejected(working_dir: &TestDir, command_line: &str) -> String {
    let ended = working_dir.run(command_line).assert_error(2, "  help: ");
    assert_eq!(ended.stdout, "", "{command_line}");
    ended.stderr
}

fn expect_success(working_dir: &TestDir, command_line: &str) -> String {
    working_dir.run(command_line).assert_code(0).stderr
}

/// Returns the directory under `out` that the process with `--shard NUMBER/N` wrote.
fn shard_folder(home: &TestDir, out: &str, number: u32) -> PathBuf {
    let inside = std::fs::read_dir(home.join(out).join("plan")).expect("the path exists").flatten();
    let named = |path: &PathBuf| path.to_string_lossy().contains(&format!("-part-{number}-of-"));
    inside.map(|entry| entry.path()).find(named).expect("the shard's folder exists")
}

/// Splits a command over three processes with `--shard`, and asserts that `rollproof merge` gives the same output as
/// one process. Shard 2 is run with the command that `merge` suggests while it is missing.
fn assert_merge_equals_unsharded(command_line: &str) {
    let home = &temp_workspace();
    for number in [1, 3] {
        expect_success(home, &format!("{command_line} --shard {number}/3 --out parts"));
    }
    let said = expect_rejected(home, "merge parts --out joined");
    assert!(said.contains("missing shards (of 3 in total): 2"), "{said}");
    let (_, command) = said.split_once("`rollproof ").expect("the error suggests a command");
    expect_success(home, &command.replace("\\\n", "").replace('`', ""));
    // Hide the scenario file: `rollproof merge` must need only the output of the `--shard` runs.
    std::fs::rename(home.join("plan.toml"), home.join("gone")).expect("the file is renamed");
    let joined = home.run("merge parts --out joined");
    std::fs::rename(home.join("gone"), home.join("plan.toml")).expect("the file is renamed");
    let whole = home.run(&format!("{command_line} --out whole"));
    assert_eq!((joined.code, joined.stdout.len()), (whole.code, whole.stdout.len()));
    let paths = |bytes: &[u8], out: &str| String::from_utf8_lossy(bytes).replace(out, "OUT");
    assert_eq!(paths(joined.stdout.as_bytes(), "joined"), paths(whole.stdout.as_bytes(), "whole"));
    let [joined, whole] = ["joined", "whole"].map(|out| read_tree(&home.join(out)));
    assert_eq!(joined.keys().collect::<Vec<_>>(), whole.keys().collect::<Vec<_>>());
    assert!(whole.len() > 4);
    for (path, bytes) in &whole {
        assert_eq!(paths(&joined[path], "joined"), paths(bytes, "whole"), "{}", path.display());
    }
}

#[test]
fn merged_comparison_shards_equal_an_unsharded_run() {
    assert_merge_equals_unsharded(COMPARE_COMMAND);
}

#[test]
fn merged_proof_shards_of_an_unnamed_scenario_equal_an_unsharded_run() {
    assert_merge_equals_unsharded(PROVE_COMMAND);
}

#[test]
fn merged_proof_shards_with_accepted_ids_equal_an_unsharded_run() {
    assert_merge_equals_unsharded(&format!("{PROVE_COMMAND} --accept assumed"));
}

#[test]
fn merged_proof_shards_with_a_risk_budget_equal_an_unsharded_run() {
    let command = "prove plan.toml --kinds etcd-member-stop --bound 0.1 --max-chance 0.5 --mtbf 30d";
    assert_merge_equals_unsharded(command);
    let home = temp_workspace();
    home.run(&format!("{command} --baseline base.json --update-baseline"))
        .assert_code(0)
        .assert_says("within the budget of 50%");
    home.run(&format!("{command} --baseline base.json")).assert_code(0);
    home.run(&format!("{} --baseline base.json", command.replace("30d", "1m"))).assert_code(1);
    home.run(&command.replace("30d", "1m")).assert_code(1);
    expect_rejected(&home, &format!("{command} --faults 2"));
}

#[test]
fn killed_shard_counts_as_missing_and_resumes() {
    let home = &temp_workspace();
    let words = format!("{COMPARE_COMMAND} --shard 1/1 --out parts");
    expect_success(home, &words);
    let folder = shard_folder(home, "parts", 1);
    let whole = read_tree(&folder);
    // Imitate a process that was killed: it has not written its result (`part.json`), and its progress file ends in the
    // middle of a line.
    std::fs::remove_file(folder.join("part.json")).expect("the path exists");
    let state = folder.join("state.jsonl");
    std::fs::write(&state, &whole[Path::new("state.jsonl")][..5000]).expect("the file is truncated");
    assert!(expect_rejected(home, "merge parts").contains("no completed shard found"));
    let said = expect_success(home, &words);
    assert!(said.contains("resuming an earlier comparison"), "{said}");
    assert_eq!(read_tree(&folder), whole);
}

#[test]
fn mismatched_shards_are_rejected_with_their_paths_and_the_difference() {
    let home = &temp_workspace();
    expect_success(home, &format!("{COMPARE_COMMAND} --shard 1/2 --out one"));
    expect_success(home, &format!("{COMPARE_COMMAND} --confidence 0.9 --shard 2/2 --out confidence"));
    expect_success(home, &format!("{COMPARE_COMMAND} --shard 2/3 --out thirds"));
    expect_success(home, &format!("{PROVE_COMMAND} --shard 2/2 --out proof"));
    let differ = [
        ("confidence", "the shards were run with different inputs: confidence"),
        ("thirds", "the total shard counts differ (2 and 3)"),
        ("proof", "one shard is from `prove` and the other from `compare`"),
    ];
    for (other, why) in differ {
        let said = expect_rejected(home, &format!("merge one {other} --out joined"));
        assert!(
            said.contains("`one/plan/") && said.contains(&format!("`{other}/plan/")) && said.contains(why),
            "{said}"
        );
    }
    assert!(!home.join("joined").exists(), "nothing is written");
}

#[test]
fn merge_refuses_partial_results_from_a_newer_simulator_version() {
    let home = &temp_workspace();
    for (words, of) in [(COMPARE_COMMAND, "comparison"), (PROVE_COMMAND, "proof")] {
        for number in [1, 2] {
            expect_success(home, &format!("{words} --shard {number}/2 --out {of}"));
            let state = shard_folder(home, of, number).join("state.jsonl");
            let text = std::fs::read_to_string(&state).expect("the path exists");
            let (before, model) = text.split_once("\"model\":\"").expect("the state records the model");
            std::fs::write(&state, format!("{before}\"model\":\"1{model}")).expect("the file is written");
        }
        let said = expect_rejected(home, &format!("merge {of} --out joined"));
        assert!(
            said.contains(
                "created by a different version of rollproof: the shards were run with different \
            inputs: model"
            ),
            "{said}"
        );
    }
    assert!(!home.join("joined").exists(), "nothing is written");
}

#[test]
fn merge_names_a_damaged_shard_file() {
    let home = &temp_workspace();
    expect_success(home, &format!("{COMPARE_COMMAND} --shard 1/1 --out parts"));
    let folder = shard_folder(home, "parts", 1);
    let note = std::fs::read_to_string(folder.join("part.json")).expect("the path exists");
    std::fs::write(folder.join("part.json"), note.replace("schema = 1", "schema = 99")).expect("the file is written");
    assert!(expect_rejected(home, "merge parts --out joined").contains("part.json"));
    std::fs::remove_file(folder.join("state.jsonl")).expect("the path exists");
    assert!(expect_rejected(home, "merge parts --out joined").contains("state.jsonl"));
    assert!(expect_rejected(home, "merge nowhere --out joined").contains("no completed shard found"));
}
