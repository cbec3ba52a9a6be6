//! Snapshots of the text report, JSON result and SVG timeline of one run with a fixed seed.
//!
//! Update them with `INSTA_UPDATE=always cargo test --test command golden`.

use std::process::Command;

#[test]
fn fixed_seed_run_matches_the_text_json_and_svg_snapshots() {
    let out = tempfile::tempdir().expect("there is room");
    let ran = Command::new(env!("CARGO_BIN_EXE_rollproof"))
        .args(["run", "--seed", "1", "--quiet", "--out"])
        .arg(out.path())
        .arg("scenarios/single-replica.toml")
        .current_dir(env!("CARGO_MANIFEST_DIR"))
        .output()
        .expect("it runs");
    assert_eq!(ran.status.code(), Some(1), "one replica is refuted: {}", String::from_utf8_lossy(&ran.stderr));
    let runs = std::fs::read_dir(out.path().join("single-replica")).expect("its folder").flatten();
    let folder = runs.map(|entry| entry.path()).find(|path| path.is_dir()).expect("the run's folder");
    let read = |name: &str| std::fs::read_to_string(folder.join(name)).expect("it is written");
    insta::assert_snapshot!("text", read("report.txt"));
    insta::assert_snapshot!("json", read("result.json"));
    insta::assert_snapshot!("svg", read("timeline.svg"));
}
