//! Runs the input files in `tests/cases/`, whose comments have commands and the ids that each must and must not
//! give. `tests/README.md` describes the format.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use rayon::prelude::*;
use rollproof::internals::FACTS_FILE;
use serde_json::Value;

use crate::common::{TestDir, files_under, repository_root};

const SEVERITIES: [&str; 4] = ["blocks", "outage", "errors", "violation"];

/// One command, and what it must report.
#[derive(Default)]
struct Case {
    /// The file that states it. The command runs in a copy of that file's folder.
    file: PathBuf,
    line: usize,
    arguments: Vec<String>,
    exit: Option<i32>,
    gives: Vec<String>,
    lacks: Vec<String>,
}

impl Case {
    fn folder(&self) -> &Path {
        self.file.parent().expect("a file has a folder")
    }

    fn place(&self) -> String {
        format!("{}:{}", self.file.display(), self.line)
    }

    fn uses(&self, file: &Path) -> bool {
        let named = self.arguments.iter().flat_map(|argument| argument.split('='));
        file == self.file || named.chain([FACTS_FILE]).any(|name| file.starts_with(self.folder().join(name)))
    }

    fn copy_of_folder(&self) -> TestDir {
        let copy = TestDir::new();
        for file in files_under(self.folder()) {
            let name = file.strip_prefix(self.folder()).expect("the file is in the folder");
            copy.write(name, std::fs::read(&file).expect("the file is readable"));
        }
        copy
    }

    /// What differs from the expected result, if anything does.
    fn failure(&self) -> Option<String> {
        let mut arguments: Vec<&str> = self.arguments.iter().map(String::as_str).collect();
        arguments.extend(["-o", "json"]);
        let output = self.copy_of_folder().run_args(&arguments);
        let result: Value = serde_json::from_str(&output.stdout).unwrap_or_default();
        let found = ids(&result);
        let is_found = |expected: &&String| found.iter().any(|id| is_covered(id, expected));
        let mut wrong = Vec::new();
        match (self.exit, output.code) {
            (None, _) => wrong.push("add `# exit: CODE`".to_owned()),
            (Some(_), None) => wrong.push("a signal ended it".to_owned()),
            (Some(expected), Some(code)) if code != expected => wrong.push(format!("exits {code}, not {expected}")),
            (Some(_), Some(_)) => {}
        }
        if !self.lacks.is_empty() && !result["findings"].is_array() {
            wrong.push("`lacks` needs a result with findings, such as that of `check` or `run`".to_owned());
        }
        wrong.extend(self.gives.iter().filter(|id| !is_found(id)).map(|id| format!("does not give {id}")));
        wrong.extend(self.lacks.iter().filter(is_found).map(|id| format!("gives {id}")));
        (!wrong.is_empty())
            .then(|| format!("{}: {}\nids: {found:?}\n{}", self.place(), wrong.join("; "), output.stderr))
    }
}

/// The ids of a result's findings and gaps, and the rule that causes each finding.
fn ids(result: &Value) -> BTreeSet<String> {
    let entries = ["findings", "gaps"].into_iter().filter_map(|list| result[list].as_array()).flatten();
    let values = entries.flat_map(|entry| [&entry["id"], &entry["cause"]]);
    values.filter_map(Value::as_str).map(str::to_owned).collect()
}

/// Whether `expected` is the id, or its parts up to a colon.
fn is_covered(id: &str, expected: &str) -> bool {
    id.strip_prefix(expected).is_some_and(|rest| rest.is_empty() || rest.starts_with(':'))
}

/// The cases in a file's comments. A line whose first word is no key is a description.
fn read_cases(file: &Path) -> Result<Vec<Case>, String> {
    let bytes = std::fs::read(file).expect("the file is readable");
    let text = String::from_utf8_lossy(&bytes);
    let mut cases: Vec<Case> = Vec::new();
    let mut follows_key = false;
    for (line, content) in (1..).zip(text.trim_start_matches('\u{feff}').lines()) {
        let mut words = content.strip_prefix('#').unwrap_or_default().split_whitespace();
        let key = words.next().unwrap_or_default();
        let values: Vec<String> = words.map(str::to_owned).collect();
        let error = |problem: &str| format!("{}:{line}: {problem}", file.display());
        let ids = values.iter().flat_map(|word| word.split(',')).filter(|id| !id.is_empty()).map(str::to_owned);
        match (key, cases.last_mut()) {
            ("args:", _) => cases.push(Case { file: file.into(), line, arguments: values, ..Case::default() }),
            ("exit:", Some(Case { exit: Some(_), .. })) => return Err(error("this case already has an exit code")),
            ("exit:", Some(case)) => case.exit = Some(values.join(" ").parse().map_err(|_| error("not an exit code"))?),
            ("gives:", Some(case)) => case.gives.extend(ids),
            ("lacks:", Some(case)) => case.lacks.extend(ids),
            ("exit:" | "gives:" | "lacks:", None) => return Err(error("start the case with `# args:`")),
            _ if follows_key && key.starts_with(char::is_lowercase) => {
                return Err(error("expected `args:`, `exit:`, `gives:` or `lacks:`, and a space"));
            }
            _ => {
                follows_key = false;
                continue;
            }
        }
        follows_key = true;
    }
    Ok(cases)
}

/// Describes each id of a `lacks` that may be misspelt, since it would then pass whatever the result is.
fn unknown_ids(cases: &[Case]) -> Vec<String> {
    let listed = TestDir::new().run("list rules -o json").json();
    let rules = listed["rules"].as_array().expect("a list").iter().filter_map(|rule| rule["name"].as_str());
    let given = cases.iter().flat_map(|case| &case.gives).map(String::as_str);
    let known: Vec<&str> = rules.chain(given).chain(SEVERITIES).collect();
    let mut unknown = Vec::new();
    for case in cases {
        for id in &case.lacks {
            let kind = id.split(':').next().unwrap_or_default();
            if !known.iter().any(|it| is_covered(it, kind)) {
                unknown.push(format!("{}: `{kind}` is no rule or severity, and no case gives it", case.place()));
            }
        }
    }
    unknown
}

/// Runs the cases under `root` whose file's path contains `selected`, and describes each failure.
fn failures(root: &Path, selected: &str) -> Vec<String> {
    let mut files = files_under(root);
    files.sort();
    let mut failures = Vec::new();
    let mut cases = Vec::new();
    for file in &files {
        match read_cases(file) {
            Ok(found) => cases.extend(found),
            Err(error) => failures.push(error),
        }
    }
    if !failures.is_empty() {
        return failures;
    }
    failures.extend(unknown_ids(&cases));
    let unused = files.iter().filter(|file| !cases.iter().any(|case| case.uses(file)));
    failures.extend(unused.map(|file| format!("{}: no `# args:` names this file or its folder", file.display())));
    cases.retain(|case| case.file.strip_prefix(root).is_ok_and(|path| path.to_string_lossy().contains(selected)));
    if cases.is_empty() {
        failures.push(format!("no case has `{selected}` in its path"));
    }
    failures.par_extend(cases.par_iter().filter_map(Case::failure));
    failures
}

/// `CASE=NAME` selects the files whose path has NAME.
#[test]
fn each_input_file_gives_the_ids_that_it_states() {
    let failures = failures(&repository_root().join("tests/cases"), &std::env::var("CASE").unwrap_or_default());
    assert!(failures.is_empty(), "{}", failures.join("\n\n"));
}

#[test]
fn a_wrong_or_misspelt_expectation_fails() {
    let manifest = std::fs::read_to_string(repository_root().join("scenarios/shop/cart.yaml")).expect("an example");
    let passes = |header: &str| {
        let dir = TestDir::with_files(&[("a.yaml", &format!("{header}\n\n{manifest}"))]);
        failures(dir.path(), "").is_empty()
    };
    assert!(passes("# One pod.\n# args: check a.yaml\n# exit: 0\n# gives: single-replica\n# lacks: bare-pod"));
    assert!(!passes("# arg: check a.yaml\n# exit: 0"));
    assert!(!passes("# args: import a.yaml\n# exit: 0\n# lacks: single-replica"));
    for exit in ["", "# exit: 1", "# exit: 1\n# exit: 0"] {
        assert!(!passes(&format!("# args: check a.yaml\n{exit}")), "{exit}");
    }
    for line in [
        "# gives: bare-pod",
        "# give: bare-pod",
        "# lacks: single-replica, bare-pod",
        "# lacks: single-replicas",
        "\n# A second case.\n# args: check a.yaml\n# exit: 7",
    ] {
        assert!(!passes(&format!("# args: check a.yaml\n# exit: 0\n{line}")), "{line}");
    }
}

#[test]
fn an_expected_id_covers_those_that_add_an_object_to_it() {
    assert!(is_covered("pod-start:pay/api:image", "pod-start"));
    assert!(!is_covered("outage:shop/web-2", "outage:shop/web"));
}
