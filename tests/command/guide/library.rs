//! Checks that each test in `docs/library.md` passes on the sound manifests, and fails on a planted flaw.
//!
//! The files in `library/` are the page's Rust blocks, byte for byte, and are compiled into this program. They read
//! their manifests from a relative path, so a flaw is planted by running them in another directory.

use std::process::Command;

use super::{read, split_markdown};
use crate::common::{TestDir, assert_contains};

/// The manifests that the examples read.
const MANIFESTS: &str = "scenarios/shop-fixed/web.yaml";

/// A change to the manifests, and a part of the failure that it must cause.
struct Flaw {
    sound: &'static str,
    flawed: &'static str,
    message: &'static str,
}

/// No request is lost with this flaw, because the upgrade stops at its first node.
const BLOCKING_PDB: Flaw =
    Flaw { sound: "maxUnavailable: 1", flawed: "maxUnavailable: 0", message: "blocks the drain" };

const NO_PRE_STOP: Flaw = Flaw { sound: "preStop:", flawed: "postStart:", message: "preStop sleep" };

/// Only the example's own invariant notices this flaw.
const LOOSE_PDB: Flaw =
    Flaw { sound: "maxUnavailable: 1", flawed: "maxUnavailable: 2", message: "web has two Ready pods" };

/// Runs the test at the path `test` in the module `slow`.
fn assert_fails(test: &str, flaw: &Flaw) {
    let manifests = read(MANIFESTS);
    assert_contains(&manifests, flaw.sound);
    let dir = TestDir::with_files(&[(MANIFESTS, &manifests.replace(flaw.sound, flaw.flawed))]);
    let output = Command::new(std::env::current_exe().expect("the path of the test program"))
        .args(["--exact", &format!("guide::library::slow::{test}")])
        .current_dir(dir.path())
        .env("PROPTEST_MAX_SHRINK_ITERS", "0")
        .output()
        .expect("the test program runs");
    let printed = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert_contains(&printed, "0 passed; 1 failed");
    assert_contains(&printed, flaw.message);
}

#[test]
fn the_compiled_examples_are_those_of_the_guide() {
    let page = read("docs/library.md");
    let (blocks, _) = split_markdown(&page);
    let rust = blocks.iter().filter(|block| block.language.starts_with("rust"));
    let shown: Vec<String> = rust.map(|block| block.lines.join("\n") + "\n").collect();
    let compiled =
        [include_str!("library/search.rs"), include_str!("library/invariant.rs"), include_str!("library/property.rs")];
    assert_eq!(shown, compiled, "copy each Rust block to its file in tests/command/guide/library/");
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    mod invariant {
        include!("library/invariant.rs");
    }

    mod property {
        include!("library/property.rs");
    }

    mod search {
        include!("library/search.rs");
    }

    #[test]
    fn the_search_example_fails_on_planted_flaws() {
        for flaw in [NO_PRE_STOP, BLOCKING_PDB] {
            assert_fails("search::manifests_survive_an_upgrade", &flaw);
        }
    }

    #[test]
    fn the_invariant_example_fails_on_planted_flaws() {
        for flaw in [LOOSE_PDB, BLOCKING_PDB] {
            assert_fails("invariant::web_keeps_two_pods", &flaw);
        }
    }

    #[test]
    fn the_property_example_fails_on_planted_flaws() {
        for flaw in [NO_PRE_STOP, BLOCKING_PDB] {
            assert_fails("property::variations_survive_an_upgrade", &flaw);
        }
    }
}
