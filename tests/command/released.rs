//! What users stored with an earlier release opens whole, and says where a newer model corrects it.

use std::path::{Path, PathBuf};
use std::process::Command;

fn released(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/released").join(name)
}

/// How a command ends in a folder, and all that it says.
fn ran(home: &Path, arguments: &[&str]) -> (Option<i32>, String) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_rollproof"));
    let ran = command.args(arguments).current_dir(home).output().expect("it runs");
    (ran.status.code(), String::from_utf8_lossy(&ran.stdout).into_owned() + &String::from_utf8_lossy(&ran.stderr))
}

#[test]
fn a_certificate_of_an_older_model_is_asked_anew() {
    let home = tempfile::tempdir().expect("there is room");
    let file = released("certificate.json");
    let (code, said) = ran(home.path(), &["verify", &file.to_string_lossy()]);
    assert!(code == Some(0) && said.contains("made with version 1 of the model"), "{said}");
    // Another answer than that of today's model is told as such.
    let other = std::fs::read_to_string(&file).expect("it is there").replace("\"holds\"", "\"refuted\"");
    std::fs::write(home.path().join("other.json"), other).expect("there is room");
    let (code, said) = ran(home.path(), &["verify", "other.json"]);
    assert!(code == Some(1) && said.contains("it says refuted, and version "), "{said}");
}

#[test]
fn certificates_of_each_later_release_are_asked_anew_and_hold() {
    let home = tempfile::tempdir().expect("there is room");
    for (file, model, verdict) in [
        ("fail-fast.json", 5, "three-masters is refuted"),
        ("pairs.json", 5, "three-workers holds"),
        ("dead-tool.json", 6, "kcp-surge holds"),
        ("book.json", 7, "book-ch18 holds"),
    ] {
        let (code, said) = ran(home.path(), &["verify", &released(file).to_string_lossy()]);
        let said = said.split_whitespace().collect::<Vec<_>>().join(" ");
        assert!(code == Some(0) && said.contains(verdict), "{said}");
        assert!(said.contains(&format!("made with version {model} of the model, which version ")), "{said}");
    }
}

#[test]
fn a_baseline_of_an_older_model_is_compared_and_says_so() {
    let home = tempfile::tempdir().expect("there is room");
    std::fs::copy(released("baseline.json"), home.path().join("baseline.json")).expect("there is room");
    let plan = Path::new(env!("CARGO_MANIFEST_DIR")).join("scenarios/flaws/no-pre-stop-repaired.toml");
    let plan = plan.to_string_lossy();
    let asked = ["prove", &plan, "--faults", "0", "--seeds", "30", "--bound", "0.2", "--no-static"];
    let asked = [&asked[..], &["--baseline", "baseline.json"]].concat();
    let (code, said) = ran(home.path(), &asked);
    assert!(code == Some(0) && said.contains("accepted from version 1 of the model"), "{said}");
    assert_eq!(ran(home.path(), &[&asked[..], &["--update-baseline"]].concat()).0, Some(0));
    let (_, said) = ran(home.path(), &asked);
    assert!(!said.contains("version 1"), "{said}");
}
