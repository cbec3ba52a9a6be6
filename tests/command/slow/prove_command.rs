//! End-to-end tests of `rollproof prove`, `verify`, `explain`, `compare` and `merge`.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use super::shards::UNNAMED_SCENARIO_TOML;
use crate::common::TestDir;
use crate::harness::{first_subdirectory, read_tree, reproduce_arguments};

fn dir_with_control_plane_scenario() -> TestDir {
    TestDir::with_files(&[("masters.toml", &format!("name = \"masters\"\n{UNNAMED_SCENARIO_TOML}"))])
}

/// The number of lines in the longest progress file of a proof under `output_dir`, or 0 if there is none yet.
fn saved_progress_lines(folder: &TestDir, output_dir: &str) -> usize {
    let results = std::fs::read_dir(folder.join(output_dir).join("masters")).into_iter().flatten().flatten();
    let states = results.filter_map(|entry| std::fs::read_to_string(entry.path().join("state.jsonl")).ok());
    states.map(|state| state.lines().count()).max().unwrap_or_default()
}

const QUORUM_PROOF_COMMAND: &str = "prove masters.toml --laws etcd-quorum --bound 0.1 --seeds 50";

#[test]
fn prove_exit_code_reflects_the_verdict_or_error() {
    let folder = dir_with_control_plane_scenario();
    let ends = |arguments: &str| folder.run(arguments).code;
    assert_eq!(ends(&format!("{QUORUM_PROOF_COMMAND} --faults 0")), Some(0));
    assert_eq!(ends(&format!("{QUORUM_PROOF_COMMAND} --kinds etcd-member-stop")), Some(1));
    assert_eq!(ends("prove masters.toml --faults 0 --seeds 3"), Some(3));
    folder.write("file", "");
    assert_eq!(ends(&format!("{QUORUM_PROOF_COMMAND} --faults 0 --out file")), Some(5));
    folder.run("prove masters.toml --kinds etcd-member-stopp").assert_error(2, "did you mean `etcd-member-stop`?");
    assert_eq!(ends("prove masters.toml --laws quorun"), Some(2));
}

#[test]
fn the_command_that_a_refuted_proof_suggests_can_be_pasted() {
    let proof = TestDir::new().run("prove shop --to 1.36 --strategy eks --fail-fast").assert_code(1);
    let command = "    rollproof advise shop --to 1.36 --strategy eks-managed --patch fixes/";
    assert!(proof.stdout.lines().any(|line| line == command), "{}", proof.stdout);
}

#[test]
fn a_failed_proof_can_be_replayed_verified_and_explained() {
    let folder = dir_with_control_plane_scenario();
    let page = folder.run(&format!("{QUORUM_PROOF_COMMAND} --kinds etcd-member-stop --full")).stdout;
    assert!(page.starts_with("✗ REFUTED: etcd-quorum kept without faults"), "{page}");
    assert!(page.lines().all(|line| line.chars().count() <= 80), "{page}");
    let words = reproduce_arguments(&page);
    assert_eq!(folder.run(&words).code, Some(1), "{words}");
    let home = words.split(' ').nth(1).and_then(|file| Path::new(file).parent()).expect("a folder").to_owned();
    let home = home.to_string_lossy();
    folder.run(&format!("verify {home}/certificate.json --every 2")).assert_code(0);
    let chain = folder.run(&format!("explain {home}")).stdout;
    assert!(chain.contains("etcd-member-stop") && chain.contains("[etcd documentation"), "{chain}");
    assert!(!chain.contains("limit"), "the explanation must not cite the short horizon: {chain}");
}

#[test]
fn failure_probability_is_reported_and_its_certificate_verifies() {
    let folder = dir_with_control_plane_scenario();
    let asked = "prove masters.toml --kinds etcd-member-stop --bound 0.05 --seeds 200 --faults-per-hour 0.5 --full";
    let page = folder.run(asked).stdout;
    assert!(page.contains("\nFAILURE PROBABILITY  ") && page.lines().all(|line| line.chars().count() <= 80), "{page}");
    let words = reproduce_arguments(&page);
    let home = words.split(' ').nth(1).and_then(|file| Path::new(file).parent()).expect("a folder").to_owned();
    folder.run(&format!("verify {}/certificate.json", home.to_string_lossy())).assert_code(0);
    for wrong in [asked.replace("0.5", "-1"), format!("{asked} --faults 0")] {
        assert_eq!(folder.run(&wrong).code, Some(2), "{wrong}");
    }
}

#[test]
fn interrupted_proof_exits_130_and_saves_its_completed_runs() {
    let folder = dir_with_control_plane_scenario();
    let long = "prove masters.toml --faults 0 --bound 0.000001 --seeds 100000000";
    let mut child =
        folder.command(long).stdout(Stdio::null()).stderr(Stdio::null()).spawn().expect("the command starts");
    let finished = || saved_progress_lines(&folder, "output");
    while finished() < 2 {
        std::thread::sleep(std::time::Duration::from_millis(20));
        assert!(child.try_wait().expect("the process can be polled").is_none(), "the command exited before the signal");
    }
    let killed = Command::new("kill").args(["-INT", &child.id().to_string()]).status().expect("kill runs");
    assert!(killed.success());
    assert_eq!(child.wait().expect("the command exits").code(), Some(130));
    assert!(finished() >= 2);
}

/// The checksum of a line of `state.jsonl`: 32-bit FNV-1a.
fn progress_file_line_checksum(text: &str) -> String {
    format!("{:08x}", text.bytes().fold(0x811c_9dc5_u32, |h, b| (h ^ u32::from(b)).wrapping_mul(0x0100_0193)))
}

fn result_folder(folder: &Path, output: &str) -> PathBuf {
    first_subdirectory(&folder.join(output).join("masters"))
}

#[test]
fn saved_proof_progress_that_does_not_reproduce_is_an_error_naming_seed_and_faults() {
    let folder = dir_with_control_plane_scenario();
    let arguments = format!("{QUORUM_PROOF_COMMAND} --kinds etcd-member-stop");
    folder.run(&arguments).assert_code(1);
    let path = result_folder(folder.path(), "output").join("state.jsonl");
    let state = std::fs::read_to_string(&path).expect("the path exists");
    let forged = state.lines().map(|line| match line.split_once(' ') {
        Some((sum, text)) if sum.len() == 8 => {
            let text = text.replace("\"law\":\"etcd-quorum\"", "\"law\":\"version-skew\"");
            format!("{} {text}\n", progress_file_line_checksum(&text))
        }
        _ => format!("{line}\n"),
    });
    std::fs::write(&path, forged.collect::<String>()).expect("the file is written");
    let ended = folder.run(&arguments);
    let told = ended.stderr;
    assert_eq!(ended.code, Some(70), "{told}");
    assert!(told.contains("seed 1") && told.contains("etcd-member-stop") && ended.stdout.is_empty(), "{told}");
}

#[test]
fn forged_counterexample_fails_verification_at_any_sampling_rate() {
    let folder = dir_with_control_plane_scenario();
    folder.run(&format!("{QUORUM_PROOF_COMMAND} --kinds etcd-member-stop")).assert_code(1);
    let sound = folder.read(result_folder(folder.path(), "output").join("certificate.json"));
    let forged = sound.replace("\"law\": \"etcd-quorum\"", "\"law\": \"version-skew\"");
    assert_ne!(sound, forged);
    folder.write("forged.json", forged);
    for every in ["1", "2", "100"] {
        let ended = folder.run(&format!("verify forged.json --every {every}"));
        assert_eq!(ended.code, Some(1), "every {every}: {}", ended.text());
    }
}

#[test]
fn a_proof_gives_the_same_bytes_for_any_number_of_threads_and_after_a_kill() {
    const LONG_RUNNING_PROVE_ARGUMENTS: &str =
        "prove masters.toml --laws etcd-quorum --kinds scheduler-crash --bound 0.01 -o json";
    let folder = dir_with_control_plane_scenario();
    let proved = |out: &str, jobs: u32| {
        let ended = folder.run(&format!("{LONG_RUNNING_PROVE_ARGUMENTS} --out {out} --jobs {jobs}")).assert_code(0);
        let home = result_folder(folder.path(), out);
        let bytes = |name: &str| std::fs::read(home.join(name)).expect("the file was written");
        (ended.stdout, bytes("certificate.json"), bytes("result.json"), bytes("report.txt"))
    };
    let whole = proved("one", 1);
    for jobs in [2, 8] {
        assert_eq!(proved(&format!("with-{jobs}"), jobs), whole, "{jobs} threads");
    }
    let mut child = folder.command(&format!("{LONG_RUNNING_PROVE_ARGUMENTS} --out killed --jobs 2"));
    let mut child = child.stdout(Stdio::null()).stderr(Stdio::null()).spawn().expect("the command starts");
    let finished = || saved_progress_lines(&folder, "killed");
    while finished() < 3 {
        assert!(child.try_wait().expect("the process can be polled").is_none(), "the command exited before the signal");
        std::thread::yield_now();
    }
    // Use SIGKILL, so that the process cannot clean up.
    child.kill().expect("the process is killed");
    assert_eq!(child.wait().expect("the command exits").code(), None, "the process was killed before it finished");
    let kept = finished();
    assert!(
        !result_folder(folder.path(), "killed").join("result.json").exists(),
        "result.json is written only when the proof finishes"
    );
    assert_eq!(proved("killed", 2), whole);
    assert!(finished() > kept, "the proof resumed");
}

#[test]
fn comparisons_with_different_inputs_get_separate_folders() {
    let folder = dir_with_control_plane_scenario();
    for what in ["3,5 --seeds 4", "3,5 --seeds 8", "1,3 --seeds 4", "3,5 --seeds 4"] {
        let arguments = format!("compare masters.toml --vary cluster.control_plane.replicas={what}");
        folder.run(&arguments).assert_code(0);
    }
    let homes = std::fs::read_dir(folder.join("output/masters")).expect("the path exists").flatten();
    assert_eq!(homes.count(), 3, "the fourth comparison reuses the first one's folder");
}

#[test]
fn two_plans_are_compared_on_the_same_seeds() {
    let folder = dir_with_control_plane_scenario();
    let vary = "compare masters.toml --vary cluster.control_plane.replicas=3,5 --seeds 8 --full";
    let found = folder.run(vary);
    let page = found.assert_code(0).stdout;
    assert!(page.lines().all(|line| line.chars().count() <= 80), "{page}");
    assert!(page.contains("cluster.control_plane") && page.contains("+1"), "{page}");
    let drawn = folder.join("output/masters");
    let homes = std::fs::read_dir(drawn).expect("a folder").flatten();
    assert!(homes.map(|entry| entry.path().join("compare.png")).any(|file| file.is_file()));
    folder.run("compare masters.toml --strategies kops").assert_code(2);
}

#[test]
fn merged_proof_shards_equal_an_unsharded_proof() {
    let folder = dir_with_control_plane_scenario();
    let ask = format!("{QUORUM_PROOF_COMMAND} --kinds core");
    let ends = |arguments: &str| folder.run(arguments);
    for part in ["1/3", "3/3"] {
        ends(&format!("{ask} --shard {part} --out parts")).assert_code(0);
    }
    let said = ends("merge parts --out joined").assert_code(2).stderr;
    assert!(said.contains("missing shards (of 3 in total): 2") && said.contains("--shard 2/3"), "{said}");
    ends(&format!("{ask} --shard 2/3 --out parts")).assert_code(0);
    let joined = ends("merge parts --out output");
    let kept = folder.join("output");
    std::fs::rename(&kept, folder.join("joined")).expect("the path exists");
    let whole = ends(&ask);
    assert_eq!((joined.code, joined.stdout), (Some(1), whole.stdout));
    let (own, theirs) = (read_tree(&kept), read_tree(&folder.join("joined")));
    assert!(own.len() > 4 && own == theirs, "{:?} {:?}", own.keys(), theirs.keys());
}

#[test]
fn a_fail_fast_proof_does_not_call_its_counterexample_minimized() {
    TestDir::new().run("prove no-prestop --faults 0 --fail-fast --full").assert_code(1).assert_says("not minimized");
}
