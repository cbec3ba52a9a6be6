//! The built-in labs, embedded from the folders under `src/lab/builtin/`.

use std::sync::LazyLock;

use super::definition::{FileSet, LAB_ANSWERS_FILE, LabDefinition, LabHint};
use super::fields::parse_toml;
use super::format::parse_lab_folder;
use crate::base::Collect;
use crate::config::{Diagnostics, Sources, parse};
use crate::scenario::guesses::FACTS_FILE;

struct EmbeddedFolder {
    name: &'static str,
    files: &'static [(&'static str, &'static str)],
}

/// Compiles the files of one built-in lab into the binary. Takes the lab's folder name, the names of the files in its
/// `start` subfolder, and the names of the files in its `solution` subfolder.
macro_rules! embed {
    ($name:literal, [$($start:literal),*], [$($solution:literal),*]) => {
        EmbeddedFolder {
            name: $name,
            files: &[
                ("lab.toml", include_str!(concat!("builtin/", $name, "/lab.toml"))),
                ("task.md", include_str!(concat!("builtin/", $name, "/task.md"))),
                $((concat!("start/", $start), include_str!(concat!("builtin/", $name, "/start/", $start))),)*
                $((
                    concat!("solution/", $solution),
                    include_str!(concat!("builtin/", $name, "/solution/", $solution)),
                ),)*
            ],
        }
    };
}

/// The embedded lab folders. A lab's position in this list is its number, which students' scripts rely on.
static EMBEDDED_BUILTIN_LAB_FOLDERS: &[EmbeddedFolder] = &[
    embed!("why-ha", ["plan.toml"], ["plan.toml"]),
    embed!("etcd-backup", ["plan.toml", "runbook.sh"], ["runbook.sh"]),
    embed!("drain", ["plan.toml", "runbook.sh"], ["runbook.sh"]),
    embed!("one-by-one", ["plan.toml", "runbook.sh"], ["runbook.sh"]),
    embed!("version-flow", ["plan.toml"], []),
    embed!("workers", ["plan.toml", "runbook.sh"], ["runbook.sh"]),
    embed!("activity", ["cluster.yaml", "rollproof-facts.toml", "runbook.sh", "web.yaml"], ["runbook.sh", "web.yaml"]),
    embed!("two-nodes", ["cluster.yaml", "rollproof-facts.toml", "web.yaml"], ["web.yaml"]),
    embed!("termination", ["cluster.yaml", "rollproof-facts.toml", "web.yaml"], ["web.yaml"]),
    embed!("pre-stop", ["cluster.yaml", "rollproof-facts.toml", "web.yaml"], ["web.yaml"]),
    embed!("grace", ["cluster.yaml", "rollproof-facts.toml", "web.yaml"], ["web.yaml"]),
    embed!("probes", ["cluster.yaml", "rollproof-facts.toml", "web.yaml"], ["web.yaml"]),
    embed!("budget", ["cluster.yaml", "rollproof-facts.toml", "web.yaml"], ["web.yaml"]),
    embed!("capacity", ["cluster.yaml", "rollproof-facts.toml", "web.yaml"], ["cluster.yaml"]),
    embed!("skew", ["plan.toml", "runbook.sh"], ["runbook.sh"]),
    embed!("second-fault", ["plan.toml"], ["plan.toml"]),
    embed!("counterexample", ["plan.toml"], []),
    embed!("compare", ["plan.toml"], []),
    embed!("invariant", ["plan.toml"], ["plan.toml"]),
    embed!("bad-image", ["plan.toml"], ["plan.toml"]),
    embed!("kubeadm-restore", ["plan.toml", "runbook.sh"], ["runbook.sh"]),
];

/// The starting files of earlier releases whose locked values have changed since, each with its labs and its name.
static EARLIER_FILES: &[(&[&str], &str, &str)] = &[
    (&["skew"], "plan.toml", include_str!("earlier/skew/plan.toml")),
    (&["counterexample"], "plan.toml", include_str!("earlier/counterexample/plan.toml")),
    (&["bad-image"], "plan.toml", include_str!("earlier/bad-image/plan.toml")),
    (&["activity"], FACTS_FILE, include_str!("earlier/activity/rollproof-facts.toml")),
    (&["termination"], FACTS_FILE, include_str!("earlier/termination/rollproof-facts.toml")),
    (&["grace"], FACTS_FILE, include_str!("earlier/grace/rollproof-facts.toml")),
    (
        &["two-nodes", "pre-stop", "probes", "budget", "capacity"],
        FACTS_FILE,
        include_str!("earlier/budget/rollproof-facts.toml"),
    ),
];

/// The texts of the labs that asked other questions in earlier releases.
static EARLIER_QUESTIONS: &[EmbeddedFolder] = &[
    EmbeddedFolder {
        name: "counterexample",
        files: &[
            ("lab.toml", include_str!("earlier/counterexample/lab.toml")),
            ("task.md", include_str!("earlier/counterexample/task.md")),
        ],
    },
    EmbeddedFolder {
        name: "compare",
        files: &[
            ("lab.toml", include_str!("earlier/compare/lab.toml")),
            ("task.md", include_str!("earlier/compare/task.md")),
        ],
    },
];

macro_rules! embed_first_edition {
    ($($name:literal),* $(,)?) => {
        &[$(EmbeddedFolder {
            name: $name,
            files: &[
                ("lab.toml", include_str!(concat!("earlier/0.2/", $name, "/lab.toml"))),
                ("task.md", include_str!(concat!("earlier/0.2/", $name, "/task.md"))),
                ("start/plan.toml", include_str!(concat!("earlier/0.2/", $name, "/plan.toml"))),
            ],
        }),*]
    };
}

/// The labs that had another task up to release 0.2: to edit a scenario.
static FIRST_EDITION: &[EmbeddedFolder] = embed_first_edition![
    "etcd-backup",
    "drain",
    "one-by-one",
    "workers",
    "activity",
    "two-nodes",
    "termination",
    "pre-stop",
    "grace",
    "probes",
    "budget",
    "capacity",
    "skew",
];

impl EmbeddedFolder {
    fn contents_by_path(&self) -> FileSet {
        self.files.iter().map(|(path, text)| ((*path).to_owned(), super::format::unix_newlines(text))).collect_map()
    }
}

pub(crate) fn all_labs() -> &'static [LabDefinition] {
    static LABS: LazyLock<Vec<LabDefinition>> = LazyLock::new(|| {
        let parse = |(folder, number): (&EmbeddedFolder, usize)| {
            let lab = parse_lab_folder(folder.name, &folder.contents_by_path()).expect("a built-in lab is invalid");
            LabDefinition { number: Some(number), ..lab }
        };
        EMBEDDED_BUILTIN_LAB_FOLDERS.iter().zip(1..).map(parse).collect_vec()
    });
    &LABS
}

/// Looks up a built-in lab by its number, from 1.
pub(crate) fn find_lab_by_number(number: usize) -> Option<&'static LabDefinition> {
    all_labs().get(number.checked_sub(1)?)
}

pub(crate) fn find_lab_by_name(name: &str) -> Option<&'static LabDefinition> {
    all_labs().iter().find(|lab| lab.name == name)
}

/// Looks up the lab of a scenario that is named `lab-NAME`. The rest of the scenario may be invalid.
pub(crate) fn find_lab_by_scenario(text: &str) -> Option<&'static LabDefinition> {
    let mut sources = Sources::new();
    let id = sources.add("plan", text);
    let table = parse(&sources, id, &Diagnostics::new());
    find_lab_by_name(table.get("name")?.as_str()?.strip_prefix("lab-")?)
}

/// The files of a built-in lab's folder, by relative path.
pub(crate) fn files_of_lab(name: &str) -> Option<FileSet> {
    EMBEDDED_BUILTIN_LAB_FOLDERS.iter().find(|folder| folder.name == name).map(EmbeddedFolder::contents_by_path)
}

/// The texts that the lab's starting `file` had in earlier releases.
pub(super) fn earlier_files(lab: &str, file: &str) -> impl Iterator<Item = &'static str> {
    EARLIER_FILES.iter().filter(move |(labs, name, _)| labs.contains(&lab) && *name == file).map(|(.., text)| *text)
}

/// The lab with the task, scenario and checks of release 0.2. `None` if today's lab can grade such a directory.
pub(crate) fn first_edition(lab: &LabDefinition) -> Option<LabDefinition> {
    let folder = FIRST_EDITION.iter().find(|folder| folder.name == lab.name)?;
    let earlier = parse_lab_folder(folder.name, &folder.contents_by_path()).expect("a built-in lab is invalid");
    // The edits of a hint are for files that the directory lacks.
    let hints = lab.hints.iter().map(|hint| LabHint { text: hint.text.clone(), edits: Vec::new() });
    Some(LabDefinition {
        number: lab.number,
        is_first_edition: true,
        explanation: lab.explanation.clone(),
        next_lab: lab.next_lab.clone(),
        limits: lab.limits.clone(),
        hints: hints.collect_vec(),
        ..earlier
    })
}

/// The lab with the task, questions and hints of earlier releases. `None` if its questions have not changed.
fn with_earlier_questions(lab: &LabDefinition) -> Option<LabDefinition> {
    let texts = EARLIER_QUESTIONS.iter().find(|folder| folder.name == lab.name)?;
    let mut files = files_of_lab(&lab.name)?;
    files.extend(texts.contents_by_path());
    let earlier = parse_lab_folder(texts.name, &files).expect("a built-in lab is invalid");
    Some(LabDefinition { number: lab.number, ..earlier })
}

/// The revision of a built-in lab whose questions a student's answers file has.
pub(crate) fn revision_for(lab: &LabDefinition, answers: &str) -> LabDefinition {
    let Ok(answers) = parse_toml(LAB_ANSWERS_FILE, answers) else { return lab.clone() };
    let count = |lab: &LabDefinition| lab.questions.iter().filter(|it| answers.get(&it.key).is_some()).count();
    with_earlier_questions(lab).filter(|earlier| count(earlier) > count(lab)).unwrap_or_else(|| lab.clone())
}
