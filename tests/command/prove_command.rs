//! End-to-end tests of `rollproof prove`, `verify`, `explain`, `compare` and `merge`.

use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};

use crate::common;

const CONTROL_PLANE_SCENARIO: &str = r#"schema = 1
name = "masters"
[cluster]
version = { from = "1.14.10", to = "1.15.7" }
[cluster.control_plane]
replicas = 3
zones = 3
[strategy]
name = "kops-1.15"
"#;

fn rollproof_command_in(folder: &Path, arguments: &str) -> Command {
    let mut command = common::rollproof();
    std::fs::write(folder.join("masters.toml"), CONTROL_PLANE_SCENARIO).expect("there is room");
    command.args(arguments.split(' ')).current_dir(folder);
    command
}

fn run_rollproof_in(folder: &Path, arguments: &str) -> Output {
    rollproof_command_in(folder, arguments).output().expect("it starts")
}

fn utf8_text(bytes: &[u8]) -> String {
    String::from_utf8(bytes.to_vec()).expect("output is UTF-8")
}

const QUORUM_PROOF_COMMAND: &str = "prove masters.toml --laws etcd-quorum --bound 0.1 --seeds 50";

#[test]
fn prove_exit_code_reflects_the_verdict_or_error() {
    let folder = tempfile::tempdir().expect("there is room");
    let ends = |arguments: &str| run_rollproof_in(folder.path(), arguments).status.code();
    assert_eq!(ends(&format!("{QUORUM_PROOF_COMMAND} --faults 0")), Some(0));
    assert_eq!(ends(&format!("{QUORUM_PROOF_COMMAND} --kinds etcd-member-stop")), Some(1));
    assert_eq!(ends("prove masters.toml --faults 0 --seeds 3"), Some(3));
    std::fs::write(folder.path().join("file"), "").expect("there is room");
    assert_eq!(ends(&format!("{QUORUM_PROOF_COMMAND} --faults 0 --out file")), Some(5));
    let slip = run_rollproof_in(folder.path(), "prove masters.toml --kinds etcd-member-stopp");
    assert_eq!(slip.status.code(), Some(2));
    assert!(utf8_text(&slip.stderr).contains("did you mean `etcd-member-stop`?"), "{}", utf8_text(&slip.stderr));
    assert_eq!(ends("prove masters.toml --laws quorun"), Some(2));
}

#[test]
fn refuted_proof_can_be_replayed_verified_and_explained() {
    let folder = tempfile::tempdir().expect("there is room");
    let proof = run_rollproof_in(folder.path(), &format!("{QUORUM_PROOF_COMMAND} --kinds etcd-member-stop"));
    let page = utf8_text(&proof.stdout);
    assert!(page.starts_with("✗ REFUTED: masters"), "{page}");
    assert!(page.lines().all(|line| line.chars().count() <= 80), "{page}");
    let (_, words) = page.split_once("reproduce: ").expect("it says how to see it again");
    let words = words.replace("\\\n", "").replace("rollproof ", "");
    assert_eq!(run_rollproof_in(folder.path(), words.trim()).status.code(), Some(1), "{words}");
    let home = words.split(' ').nth(1).and_then(|file| Path::new(file).parent()).expect("a folder").to_owned();
    let home = home.to_string_lossy();
    let verified = run_rollproof_in(folder.path(), &format!("verify {home}/certificate.json --every 2"));
    assert_eq!(verified.status.code(), Some(0), "{}", utf8_text(&verified.stdout));
    let chain = utf8_text(&run_rollproof_in(folder.path(), &format!("explain {home}")).stdout);
    assert!(chain.contains("etcd-member-stop") && chain.contains("[etcd documentation"), "{chain}");
    assert!(!chain.contains("limit"), "its horizon is short, which explains nothing: {chain}");
}

#[test]
fn failure_probability_is_reported_and_its_certificate_verifies() {
    let folder = tempfile::tempdir().expect("there is room");
    let asked = "prove masters.toml --kinds etcd-member-stop --bound 0.05 --seeds 200 --faults-per-hour 0.5";
    let page = utf8_text(&run_rollproof_in(folder.path(), asked).stdout);
    assert!(page.contains("\nFAILURE PROBABILITY  ") && page.lines().all(|line| line.chars().count() <= 80), "{page}");
    let (_, words) = page.split_once("reproduce: ").expect("one fault refutes it");
    let words = words.replace("\\\n", "");
    let home = words.split(' ').nth(2).and_then(|file| Path::new(file).parent()).expect("a folder").to_owned();
    let verified = run_rollproof_in(folder.path(), &format!("verify {}/certificate.json", home.to_string_lossy()));
    assert_eq!(verified.status.code(), Some(0), "{}", utf8_text(&verified.stdout));
    for wrong in [asked.replace("0.5", "-1"), format!("{asked} --faults 0")] {
        assert_eq!(run_rollproof_in(folder.path(), &wrong).status.code(), Some(2), "{wrong}");
    }
}

#[test]
fn interrupted_proof_exits_130_and_keeps_finished_batches() {
    let folder = tempfile::tempdir().expect("there is room");
    let long = "prove masters.toml --faults 0 --bound 0.000001 --seeds 100000000";
    let mut child = rollproof_command_in(folder.path(), long)
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .expect("it starts");
    let finished = || {
        let names = std::fs::read_dir(folder.path().join("output/masters")).into_iter().flatten().flatten();
        let states = names.filter_map(|home| std::fs::read_to_string(home.path().join("state.jsonl")).ok());
        states.map(|state| state.lines().count()).max().unwrap_or_default()
    };
    while finished() < 2 {
        std::thread::sleep(std::time::Duration::from_millis(20));
        assert!(child.try_wait().expect("it can be asked").is_none(), "it has not ended by itself");
    }
    let killed = Command::new("kill").args(["-INT", &child.id().to_string()]).status().expect("kill is there");
    assert!(killed.success());
    assert_eq!(child.wait().expect("it ends").code(), Some(130));
    assert!(finished() >= 2);
}

/// The checksum of a line of `state.jsonl`: 32-bit FNV-1a.
fn journal_line_checksum(text: &str) -> String {
    format!("{:08x}", text.bytes().fold(0x811c_9dc5_u32, |h, b| (h ^ u32::from(b)).wrapping_mul(0x0100_0193)))
}

/// The only result folder under the directory `output`.
fn result_folder(folder: &Path, output: &str) -> PathBuf {
    let mut homes = std::fs::read_dir(folder.join(output).join("masters")).expect("it is there").flatten();
    homes.next().expect("a folder").path()
}

#[test]
fn irreproducible_saved_batch_is_an_internal_error_naming_seed_and_faults() {
    let folder = tempfile::tempdir().expect("there is room");
    let arguments = format!("{QUORUM_PROOF_COMMAND} --kinds etcd-member-stop");
    assert_eq!(run_rollproof_in(folder.path(), &arguments).status.code(), Some(1));
    let path = result_folder(folder.path(), "output").join("state.jsonl");
    let state = std::fs::read_to_string(&path).expect("it is there");
    let forged = state.lines().map(|line| match line.split_once(' ') {
        Some((sum, text)) if sum.len() == 8 => {
            let text = text.replace("\"law\":\"etcd-quorum\"", "\"law\":\"version-skew\"");
            format!("{} {text}\n", journal_line_checksum(&text))
        }
        _ => format!("{line}\n"),
    });
    std::fs::write(&path, forged.collect::<String>()).expect("it can be written");
    let ended = run_rollproof_in(folder.path(), &arguments);
    let told = utf8_text(&ended.stderr);
    assert_eq!(ended.status.code(), Some(70), "{told}");
    assert!(told.contains("seed 1") && told.contains("etcd-member-stop") && ended.stdout.is_empty(), "{told}");
}

#[test]
fn forged_counterexample_fails_verification_at_any_sampling_rate() {
    let folder = tempfile::tempdir().expect("there is room");
    assert_eq!(
        run_rollproof_in(folder.path(), &format!("{QUORUM_PROOF_COMMAND} --kinds etcd-member-stop")).status.code(),
        Some(1)
    );
    let path = result_folder(folder.path(), "output").join("certificate.json");
    let sound = std::fs::read_to_string(&path).expect("it is there");
    let forged = sound.replace("\"law\": \"etcd-quorum\"", "\"law\": \"version-skew\"");
    assert_ne!(sound, forged);
    std::fs::write(folder.path().join("forged.json"), forged).expect("it can be written");
    for every in ["1", "2", "100"] {
        let ended = run_rollproof_in(folder.path(), &format!("verify forged.json --every {every}"));
        assert_eq!(
            ended.status.code(),
            Some(1),
            "every {every}: {}{}",
            utf8_text(&ended.stdout),
            utf8_text(&ended.stderr)
        );
    }
}

#[test]
fn a_proof_gives_the_same_bytes_for_any_number_of_threads_and_after_a_kill() {
    const LONG_PROOF_COMMAND: &str =
        "prove masters.toml --laws etcd-quorum --kinds scheduler-crash --bound 0.01 -o json";
    let folder = tempfile::tempdir().expect("there is room");
    let proved = |out: &str, jobs: u32| {
        let ended = run_rollproof_in(folder.path(), &format!("{LONG_PROOF_COMMAND} --out {out} --jobs {jobs}"));
        assert_eq!(ended.status.code(), Some(0), "{}", utf8_text(&ended.stderr));
        let home = result_folder(folder.path(), out);
        let bytes = |name: &str| std::fs::read(home.join(name)).expect("it is written");
        (ended.stdout, bytes("certificate.json"), bytes("result.json"), bytes("report.txt"))
    };
    let whole = proved("one", 1);
    for jobs in [2, 8] {
        assert_eq!(proved(&format!("with-{jobs}"), jobs), whole, "{jobs} threads");
    }
    let mut child = rollproof_command_in(folder.path(), &format!("{LONG_PROOF_COMMAND} --out killed --jobs 2"));
    let mut child = child.stdout(Stdio::null()).stderr(Stdio::null()).spawn().expect("it starts");
    let finished = || {
        let homes = std::fs::read_dir(folder.path().join("killed/masters")).into_iter().flatten().flatten();
        let states = homes.filter_map(|home| std::fs::read_to_string(home.path().join("state.jsonl")).ok());
        states.map(|state| state.lines().count()).max().unwrap_or_default()
    };
    while finished() < 3 {
        assert!(child.try_wait().expect("it can be asked").is_none(), "it has not ended by itself");
        std::thread::yield_now();
    }
    // Use SIGKILL, so that the process cannot clean up.
    child.kill().expect("it is killed");
    assert_eq!(child.wait().expect("it ends").code(), None, "it was killed before it ended");
    let kept = finished();
    assert!(
        !result_folder(folder.path(), "killed").join("result.json").exists(),
        "a result is written when all is done"
    );
    assert_eq!(proved("killed", 2), whole);
    assert!(finished() > kept, "it went on");
}

#[test]
fn comparisons_with_different_inputs_get_separate_folders() {
    let folder = tempfile::tempdir().expect("there is room");
    for what in ["3,5 --seeds 4", "3,5 --seeds 8", "1,3 --seeds 4", "3,5 --seeds 4"] {
        let arguments = format!("compare masters.toml --vary cluster.control_plane.replicas={what}");
        assert_eq!(run_rollproof_in(folder.path(), &arguments).status.code(), Some(0));
    }
    let homes = std::fs::read_dir(folder.path().join("output/masters")).expect("it is there").flatten();
    assert_eq!(homes.count(), 3, "the fourth is the first again");
}

#[test]
fn two_plans_are_compared_on_the_same_seeds() {
    let folder = tempfile::tempdir().expect("there is room");
    let vary = "compare masters.toml --vary cluster.control_plane.replicas=3,5 --seeds 8";
    let found = run_rollproof_in(folder.path(), vary);
    let page = utf8_text(&found.stdout);
    assert_eq!(found.status.code(), Some(0), "{}", utf8_text(&found.stderr));
    assert!(page.lines().all(|line| line.chars().count() <= 80), "{page}");
    assert!(page.contains("cluster.control_plane") && page.contains("+1"), "{page}");
    let drawn = folder.path().join("output/masters");
    let homes = std::fs::read_dir(drawn).expect("a folder").flatten();
    assert!(homes.map(|home| home.path().join("compare.png")).any(|file| file.is_file()));
    assert_eq!(run_rollproof_in(folder.path(), "compare masters.toml --strategies kops").status.code(), Some(2));
}

#[test]
fn merged_proof_shards_equal_an_unsharded_proof() {
    let folder = tempfile::tempdir().expect("there is room");
    let ask = format!("{QUORUM_PROOF_COMMAND} --kinds core");
    let ends = |arguments: &str| run_rollproof_in(folder.path(), arguments);
    for part in ["1/3", "3/3"] {
        assert_eq!(ends(&format!("{ask} --shard {part} --out parts")).status.code(), Some(0));
    }
    let lacks = ends("merge parts --out joined");
    assert_eq!(lacks.status.code(), Some(2));
    let said = utf8_text(&lacks.stderr);
    assert!(said.contains("missing shards (of 3 in total): 2") && said.contains("--shard 2/3"), "{said}");
    assert_eq!(ends(&format!("{ask} --shard 2/3 --out parts")).status.code(), Some(0));
    let joined = ends("merge parts --out output");
    let kept = folder.path().join("output");
    std::fs::rename(&kept, folder.path().join("joined")).expect("it is there");
    let whole = ends(&ask);
    assert_eq!((joined.status.code(), utf8_text(&joined.stdout)), (Some(1), utf8_text(&whole.stdout)));
    let (own, theirs) = (read_tree(&kept), read_tree(&folder.path().join("joined")));
    assert!(own.len() > 4 && own == theirs, "{:?} {:?}", own.keys(), theirs.keys());
}

/// The contents of all files under a folder, by relative path.
fn read_tree(folder: &Path) -> std::collections::BTreeMap<PathBuf, Vec<u8>> {
    let mut found = std::collections::BTreeMap::new();
    let mut folders = vec![folder.to_owned()];
    while let Some(next) = folders.pop() {
        for entry in std::fs::read_dir(&next).expect("it is there").flatten() {
            match entry.path() {
                path if path.is_dir() => folders.push(path),
                path => {
                    let inside = path.strip_prefix(folder).expect("it is below").to_owned();
                    found.insert(inside, std::fs::read(&path).expect("it can be read"));
                }
            }
        }
    }
    found
}
