//! Tests `rollproof guide`.

use std::collections::BTreeSet;

use super::{printed, read, split_markdown};
use crate::common::TestDir;

struct Page {
    name: String,
    about: String,
    text: String,
}

/// The rows of the table in `src/manual.rs`, each with the text of its file.
fn pages() -> Vec<Page> {
    let source = read("src/manual.rs");
    let (_, table) = source.split_once("\npages! {").expect("the table exists");
    let cells: Vec<&str> = table.split('"').skip(1).step_by(2).collect();
    assert!(cells.len() > 100, "{cells:?}");
    cells.chunks(3).map(|row| Page { name: row[1].to_owned(), about: row[2].to_owned(), text: read(row[0]) }).collect()
}

fn without_styles(text: &str) -> String {
    let mut parts = text.split('\u{1b}');
    let first = parts.next().unwrap_or_default();
    parts.fold(first.to_owned(), |plain, part| plain + part.split_once('m').map_or(part, |(_, rest)| rest))
}

#[test]
fn a_section_is_printed_with_its_subsections() {
    let section = TestDir::new().run("guide scenarios#faults").stdout;
    assert!(
        section.starts_with("## Faults\n") && section.contains("\n### ") && !section.contains("\n## "),
        "{section}"
    );
}

#[test]
fn page_names_of_earlier_releases_still_resolve() {
    let released = "installation first import facts measure operators containers networking verdicts findings \
                    preflight patches helm questions scenarios strategies runbooks objective faults editor proofs \
                    compare statistics scale ci library labs writing_labs syllabus model fidelity performance \
                    stability commands glossary architecture measuring.md common-tasks.md objectives.md \
                    editor-setup.md writing-labs.md docs/compatibility.md";
    for name in released.split(' ') {
        assert!(printed(name).is_some(), "{name}");
    }
}

#[test]
fn an_unknown_section_is_a_usage_error() {
    let dir = TestDir::new();
    dir.run("guide facts#rolse").assert_code(2);
}

#[test]
fn search_lists_sections_with_matching_headings_first() {
    let dir = TestDir::new();
    let found = dir.run("guide --search ZONE outage").stdout;
    let first = found.lines().next().expect("a result");
    assert!(first.starts_with("questions#"), "{found}");
    dir.run(&format!("guide {first}")).assert_stdout_has("--kinds zone-outage");
    assert_eq!(dir.run("guide --search zone zzyzx").assert_code(1).stdout, "");
}

#[test]
fn no_link_to_another_page_leads_out_of_the_guide() {
    let mut checked = BTreeSet::new();
    for page in pages() {
        let files = page.text.split("](").skip(1).filter_map(|rest| rest.split([')', '#']).next());
        for file in files.filter(|file| file.contains(".md") && !file.contains("://")) {
            if checked.insert(file.to_owned()) {
                assert!(printed(file).is_some(), "{}: {file}", page.name);
            }
        }
    }
    TestDir::new().run("guide --search postBuild").assert_stdout_has("import-rules#argo-cd-and-flux");
}

#[test]
fn the_manual_states_the_current_model_version() {
    let sentence = format!("It is currently {}.", rollproof::MODEL_VERSION);
    TestDir::new().run("guide compatibility").assert_says(&sentence);
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn a_pipe_gets_the_markdown_of_a_page_by_its_name_or_file() {
        let dir = TestDir::new();
        let list = dir.run("guide").stdout;
        assert!(list.lines().all(|line| line.len() <= 80), "{list}");
        for page in pages() {
            assert!(list.contains(&page.about), "{list}");
            assert_eq!(dir.run(&format!("guide docs/{}.md", page.name)).stdout, page.text);
        }
        dir.run("guide scenario-reference").assert_stdout_has("pre_stop");
        dir.run("guide verdict").assert_error(2, "did you mean `verdicts`?");
        dir.run("guide facts#sigtrem").assert_error(2, "did you mean `facts#sigterm`?");
    }

    #[test]
    fn every_topic_leads_to_a_page_or_section() {
        let source = read("src/cli/pages/mod.rs");
        let (_, table) = source.split_once("const TOPICS").expect("the table exists");
        let rows = table.lines().skip(1).take_while(|line| *line != "];");
        let dir = TestDir::new();
        for names in rows.map(|row| row.split('"').skip(1).step_by(2).collect::<Vec<_>>()) {
            let text = |name: &str| dir.run(&format!("guide {name}")).assert_code(0).stdout;
            assert!(names[1..].iter().all(|name| text(name) == text(names[0])), "{names:?}");
        }
    }

    #[test]
    fn rendered_pages_fit_80_columns_and_keep_code_verbatim() {
        let dir = TestDir::new();
        for page in pages() {
            let rendered = without_styles(&dir.run(&format!("guide {} --color always", page.name)).stdout);
            let (blocks, _) = split_markdown(&page.text);
            let code: Vec<String> = blocks.iter().flat_map(|it| &it.lines).map(|line| format!("    {line}")).collect();
            assert!(code.iter().all(|line| rendered.contains(line.trim_end())), "{}", page.name);
            for line in rendered.lines().filter(|line| !code.iter().any(|code| code == line)) {
                let is_markup = line.contains("](") || line.contains("|---") || line.starts_with("```");
                let is_one_word = !line.trim().contains(' ');
                assert!((line.chars().count() <= 80 || is_one_word) && !is_markup, "{}: {line}", page.name);
            }
        }
    }
}
