//! The built-in labs, embedded from the folders under `src/lab/builtin/`.

use std::sync::LazyLock;

use super::definition::{FileSet, LabDefinition};
use super::format::parse_lab_folder;
use crate::base::Collect;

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
];

impl EmbeddedFolder {
    fn contents_by_path(&self) -> FileSet {
        self.files.iter().map(|(path, text)| ((*path).to_owned(), super::unix_newlines(text))).collect_map()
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

/// Looks up a built-in lab by its name, such as `drain`.
pub(crate) fn find_lab_by_name(name: &str) -> Option<&'static LabDefinition> {
    all_labs().iter().find(|lab| lab.name == name)
}

/// The files of a built-in lab's folder, by relative path.
pub(crate) fn files_of_lab(name: &str) -> Option<FileSet> {
    EMBEDDED_BUILTIN_LAB_FOLDERS.iter().find(|folder| folder.name == name).map(EmbeddedFolder::contents_by_path)
}
