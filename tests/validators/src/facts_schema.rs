//! The JSON Schema of a facts file accepts every stored one, and rejects mistakes.

use std::fs;
use std::path::{Path, PathBuf};

use crate::{repository_root, schema_errors};

fn facts_files(dir: &Path) -> Vec<PathBuf> {
    let paths = fs::read_dir(dir).expect("a folder").map(|entry| entry.expect("an entry").path());
    let (folders, mut files): (Vec<_>, Vec<_>) = paths.partition(|path| path.is_dir());
    files.retain(|path| path.to_string_lossy().ends_with("facts.toml"));
    files.extend(folders.iter().flat_map(|folder| facts_files(folder)));
    files
}

fn errors(text: &str) -> Vec<String> {
    schema_errors("facts", &toml::from_str(text).expect("the text is TOML"))
}

#[test]
fn stored_facts_conform_to_the_schema() {
    for folder in ["tests/released", "scenarios", "src/lab"] {
        let files = facts_files(&repository_root().join(folder));
        assert!(!files.is_empty(), "{folder}");
        for file in files {
            assert_eq!(errors(&fs::read_to_string(&file).expect("a text")), [""; 0], "{}", file.display());
        }
    }
}

#[test]
fn the_examples_of_the_manual_conform_to_the_schema() {
    for page in ["docs/facts.md", "docs/reference/facts-reference.md"] {
        let text = fs::read_to_string(repository_root().join(page)).expect("the page exists");
        for block in text.split("```toml\n").skip(1).filter_map(|rest| rest.split("```").next()) {
            assert_eq!(errors(block), [""; 0], "{block}");
        }
    }
}

#[test]
fn the_schema_rejects_wrong_keys_and_values() {
    for text in [
        "workload.'shop/web'.conections = 'new'",
        "workload.'shop/web'.connections = 'old'",
        "pool.workers.count = '3'",
        "cluster.provider = 'mine'",
        "invariant.rule = { measure = 'cordoned-nodes', per = 'rack', max = 0 }",
    ] {
        assert!(!errors(text).is_empty(), "{text}");
    }
}
