//! Generates the topics of the assumptions reference from `rollproof show`. `BLESS=1` rewrites the committed page.

use std::fs;

use crate::common::{TestDir, repository_root};

const PATH: &str = "docs/reference/assumptions.md";
/// The page is written by hand up to this line.
const MARK: &str = "The rest of this page is generated from `rollproof list assumptions`.\n";
const COLUMNS: usize = 80;

/// A list item, wrapped.
fn item(text: &str) -> String {
    let mut lines = vec![String::from("-")];
    for word in text.split_whitespace() {
        if lines.last().unwrap().len() + 1 + word.len() > COLUMNS {
            lines.push(String::from(" "));
        }
        lines.last_mut().unwrap().extend([" ", word]);
    }
    lines.join("\n") + "\n"
}

fn section(entry: &serde_json::Value) -> String {
    let [name, question, manual] = ["name", "about", "manual"].map(|key| entry[key].as_str().unwrap());
    let (_, rows) = manual.split_once("\n\n").unwrap();
    let rows = rows.replace("\n   ", " ");
    format!("\n### `{name}`\n\n{question}\n\n{}", rows.lines().map(item).collect::<String>())
}

#[test]
fn the_assumptions_reference_has_each_topic() {
    let dir = TestDir::new();
    let listed = dir.run("list assumptions -o json").json();
    let names = listed["assumptions"].as_array().unwrap().iter().map(|entry| entry["name"].as_str().unwrap());
    let topics: String = names.map(|name| section(&dir.run(&format!("show assumed:{name} -o json")).json())).collect();
    let path = repository_root().join(PATH);
    let committed = fs::read_to_string(&path).unwrap().replace("\r\n", "\n");
    let (written, _) = committed.split_once(MARK).expect("the page has the mark");
    let page = format!("{written}{MARK}{topics}");
    if std::env::var_os("BLESS").is_some() {
        return fs::write(&path, page).expect("the page is written");
    }
    assert!(committed == page, "{PATH} is out of date; run this test with BLESS=1 to regenerate it");
}
