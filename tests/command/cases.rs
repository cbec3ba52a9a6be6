//! Runs the input files in `tests/cases/`, whose first comment has commands and the ids that each must and must not
//! give. `tests/README.md` describes the format.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use rayon::prelude::*;
use serde_json::Value;

use crate::common::{TestDir, files_under, repository_root};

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

    fn is_input(&self, file: &Path) -> bool {
        self.arguments.iter().any(|argument| file.starts_with(self.folder().join(argument)))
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
        let found = ids(&serde_json::from_str(&output.stdout).unwrap_or_default());
        let mut wrong = Vec::new();
        match self.exit {
            None => wrong.push("add `# exit: CODE`".to_owned()),
            Some(code) if output.code != self.exit => wrong.push(format!("exits {:?}, not {code}", output.code)),
            Some(_) => {}
        }
        wrong.extend(self.gives.iter().filter(|id| !found.contains(*id)).map(|id| format!("does not give {id}")));
        wrong.extend(self.lacks.iter().filter(|id| found.contains(*id)).map(|id| format!("gives {id}")));
        let place = format!("{}:{}", self.file.display(), self.line);
        (!wrong.is_empty()).then(|| format!("{place}: {}\nids: {found:?}\n{}", wrong.join("; "), output.stderr))
    }
}

/// The ids of a result's findings and gaps, and the rule that causes each finding.
fn ids(result: &Value) -> BTreeSet<String> {
    let entries = ["findings", "gaps"].into_iter().filter_map(|list| result[list].as_array()).flatten();
    let values = entries.flat_map(|entry| [&entry["id"], &entry["cause"]]);
    values.filter_map(Value::as_str).map(str::to_owned).collect()
}

/// The cases in the comment at the start of a file. Its lines before the first `args` are a description.
fn read_cases(file: &Path) -> Result<Vec<Case>, String> {
    let bytes = std::fs::read(file).expect("the file is readable");
    let text = String::from_utf8_lossy(&bytes);
    let comment = text.trim_start_matches('\u{feff}').lines().map_while(|line| line.strip_prefix('#'));
    let mut cases: Vec<Case> = Vec::new();
    for (line, content) in (1..).zip(comment) {
        let (key, value) = content.trim().split_once(':').unwrap_or((content.trim(), ""));
        let words = value.split_whitespace().map(str::to_owned);
        let error = |problem: &str| format!("{}:{line}: {problem}", file.display());
        match (key, cases.last_mut()) {
            ("args", _) => cases.push(Case { file: file.into(), line, arguments: words.collect(), ..Case::default() }),
            ("exit", Some(case)) => case.exit = Some(value.trim().parse().map_err(|_| error("not an exit code"))?),
            ("gives", Some(case)) => case.gives.extend(words),
            ("lacks", Some(case)) => case.lacks.extend(words),
            ("exit" | "gives" | "lacks", None) => return Err(error("start the case with `# args:`")),
            ("", _) | (_, None) => {}
            (_, Some(_)) => return Err(error("expected `args`, `exit`, `gives` or `lacks`, and a colon")),
        }
    }
    Ok(cases)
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
    let unused = files.iter().filter(|file| !cases.iter().any(|case| case.is_input(file)));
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
    for rest in ["", "# exit: 1", "# exit: 0\n# gives: bare-pod", "# exit: 0\n# lacks: single-replica"] {
        assert!(!passes(&format!("# args: check a.yaml\n{rest}")), "{rest}");
    }
    for header in ["", "# arg: check a.yaml\n# exit: 0", "# args: check a.yaml\n# exit: 0\n# give: bare-pod"] {
        assert!(!passes(header), "{header}");
    }
}
