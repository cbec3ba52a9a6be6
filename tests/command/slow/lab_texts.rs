//! Tests that the report sections which a lab names are printed by the commands that it gives.

use std::collections::BTreeMap;
use std::fs;

use crate::common::{TestDir, repository_root};
use crate::harness::{collapse_whitespace, output_of};

/// The headings of the full reports.
const SECTIONS: [&str; 17] = [
    "API",
    "CAPACITY AND COST",
    "CHECKS",
    "CONTROL RUNS",
    "COUNTEREXAMPLE",
    "ETCD",
    "FINAL STATE",
    "FLAWS",
    "LOST",
    "PODS",
    "REQUEST LOSS AND DURATION",
    "REQUESTS",
    "SAFETY MARGINS",
    "SEARCH",
    "UPGRADE",
    "VERSIONS",
    "WHY",
];

/// The arguments of the first command that prints a report, in backquotes or in a code block.
fn report_command(text: &str) -> Option<String> {
    let text = text.replace("\\\n", " ");
    let mut commands = text.split("rollproof ").skip(1).filter_map(|rest| rest.split(['`', '\n']).next());
    commands.find(|it| ["run ", "prove ", "compare "].iter().any(|name| it.starts_with(name))).map(str::to_owned)
}

/// The sections that a paragraph names, if it is about a report.
fn named_sections(paragraph: &str) -> Vec<&'static str> {
    let text = collapse_whitespace(&paragraph.replace("\\\n", " "));
    let is_about_report = ["section", "heading", "table"].iter().any(|word| text.contains(word));
    SECTIONS.into_iter().filter(|name| is_about_report && text.contains(&format!(" {name}"))).collect()
}

#[test]
fn every_section_that_a_lab_names_is_printed_by_its_command() {
    let mut checked = 0;
    for lab in fs::read_dir(repository_root().join("src/lab/builtin")).unwrap().map(|entry| entry.unwrap().path()) {
        let [task, definition] = ["task.md", "lab.toml"].map(|file| fs::read_to_string(lab.join(file)).unwrap());
        let mut wanted = BTreeMap::<String, Vec<&str>>::new();
        for paragraph in task.split("\n\n").chain(definition.split("\n\n")) {
            for section in named_sections(paragraph) {
                let command = report_command(paragraph).or_else(|| report_command(&task));
                wanted.entry(command.expect("the lab gives a command")).or_default().push(section);
            }
        }
        for (command, sections) in wanted {
            let home = TestDir::new();
            home.run_args(&["lab", "start", &lab.to_string_lossy(), "lab"]).assert_code(0);
            let report = output_of(home.command(&command).current_dir(home.join("lab"))).stdout;
            for section in sections {
                assert!(report.contains(&format!("\n{section}")), "{}: no {section} in:\n{report}", lab.display());
                checked += 1;
            }
        }
    }
    assert!(checked >= 10, "only {checked} sections were found in the labs");
}

/// The playground shows a task beside an open shell, so only the README may say how to open one.
#[test]
fn no_task_opens_or_leaves_the_shell() {
    for lab in fs::read_dir(repository_root().join("src/lab/builtin")).unwrap().map(|entry| entry.unwrap().path()) {
        let task = fs::read_to_string(lab.join("task.md")).unwrap();
        assert!(["rollproof shell", "`save`", "`exit`"].iter().all(|words| !task.contains(words)), "{task}");
        assert!(task.contains("\n## 1. ") && task.contains("\n\nGoal: "), "{task}");
    }
}

#[test]
fn goals_are_met_one_by_one() {
    let met = |lab: &str, file: &str, text: &str| -> Vec<bool> {
        let home = TestDir::new();
        home.run_args(&["lab", "start", lab, "lab"]).assert_code(0);
        fs::write(home.join("lab").join(file), text).unwrap();
        let output = home.run("lab check lab -o json").assert_code(1).stdout.clone();
        let result: serde_json::Value = serde_json::from_str(&output).unwrap();
        result["goals"].as_array().unwrap().iter().map(|goal| goal["met"] == true).collect()
    };
    let runbook = "kubectl drain workers-2 --ignore-daemonsets\nssh workers-2 sudo reboot\nssh workers-3 sudo reboot\n";
    assert_eq!(met("3", "runbook.sh", runbook), [false, true, false, false]);
    assert_eq!(met("5", "answers.toml", "first = 'master-2'\nvoters = 2\n"), [false, true, false, false, false]);
}
