//! Command lines that read or write files, or send manifests to the API server. `prepared` holds their results.

use std::collections::BTreeMap;
use std::path::{Component, Path, PathBuf};
use std::sync::Arc;

use super::arguments::UsageError;
use super::filters::{self, Filter};
use super::kubectl::edit::{Edit, verbs};
use super::kubectl::help;
use super::unavailable;
use crate::base::Collect;

/// The most that one command reads or writes. It is a quarter of a runbook, in which a session records what it reads.
pub(crate) const MAX_FILE_BYTES: usize = 256 << 10;
/// An estimate of the longest path in real use.
pub(crate) const MAX_PATH_BYTES: usize = 1024;
/// The file name that stands for standard input.
pub(crate) const STDIN: &str = "-";

/// Texts by the paths that [`resolve`] gives.
pub(crate) type Files = BTreeMap<PathBuf, Arc<str>>;

#[derive(Clone, Debug)]
pub(crate) enum FileCommand {
    Echo(String),
    Cat(Vec<String>),
    List {
        names: Vec<String>,
        shows_hidden: bool,
    },
    /// A redirection, or `tee` if it `prints`. It has no `path` if the text is not kept.
    Write {
        path: Option<PathBuf>,
        appends: bool,
        prints: bool,
    },
}

#[derive(Debug)]
pub(crate) enum Stage {
    /// With the command's name.
    Edit(String, Box<Edit>),
    File(FileCommand),
    Filter(Filter),
}

impl Stage {
    /// The names of the files that the command reads.
    pub(crate) fn reads(&self) -> Vec<&str> {
        match self {
            Stage::Edit(_, edit) => edit.files(),
            Stage::File(FileCommand::Cat(names)) => names.iter().map(String::as_str).collect_vec(),
            Stage::File(FileCommand::Write { .. }) | Stage::Filter(_) => vec![STDIN],
            Stage::File(FileCommand::Echo(_) | FileCommand::List { .. }) => Vec::new(),
        }
    }
}

/// Commands of which each reads the output of the one before.
#[derive(Debug)]
pub(crate) struct FilePipe {
    pub(crate) stages: Vec<Stage>,
    pub(crate) directory: PathBuf,
    /// The files as `rollproof shell` has read them. If there are any, they take the place of the disk.
    pub(crate) copies: Arc<Files>,
    /// The namespace of kubectl's context.
    pub(crate) namespace: Option<String>,
    is_on_node: bool,
}

/// Whether `commands`, joined by `|` and redirected to `output`, form a [`FilePipe`].
pub(crate) fn is_file_pipe(commands: &[Vec<String>], output: &[String]) -> bool {
    let Some((program, arguments)) = commands.first().and_then(|words| words.split_first()) else { return false };
    let keeps_text = |words: &Vec<String>| match &words[..] {
        [program, .., name] => program == "kubectl" || program == "tee" && !filters::is_log(name),
        _ => false,
    };
    let is_kept = commands[1..].iter().any(keeps_text) || !output.iter().all(|name| filters::is_log(name));
    match program.as_str() {
        "cat" | "less" | "more" | "ls" | "tee" => true,
        "kubectl" if help::text(arguments).is_some() => false,
        "kubectl" => verbs::parse(arguments).is_some() || is_kept && verbs::parse_export(arguments).is_some(),
        "echo" => is_kept,
        _ => false,
    }
}

impl FilePipe {
    pub(crate) fn new(directory: PathBuf, copies: Arc<Files>, is_on_node: bool) -> FilePipe {
        FilePipe { stages: Vec::new(), directory, copies, namespace: None, is_on_node }
    }

    /// Appends a command. `has_document` is whether the first one has a here-document.
    pub(crate) fn push(&mut self, words: &[String], has_document: bool) -> Result<(), UsageError> {
        let stage = self.parse(words)?;
        let name = if let Stage::Edit(name, _) = &stage { name } else { &words[0] };
        let reads = stage.reads();
        let uses_files = reads.iter().any(|it| *it != STDIN) || matches!(stage, Stage::File(FileCommand::List { .. }));
        if uses_files && self.is_on_node {
            let help = "your own files are available outside `ssh`";
            let help = unavailable::explain_file(words).unwrap_or(help);
            return Err(UsageError::new(format!("`{name}` is not supported for files on a node"), help));
        }
        let has_input = has_document || !self.stages.is_empty();
        if has_input && !reads.contains(&STDIN) {
            return Err(UsageError::new(
                format!("`{name}` does not read its input"),
                "name the file `-`, as in `-f -`",
            ));
        }
        if !has_input && reads.contains(&STDIN) {
            let help = "append `<<EOF`, and end the text with a line that has only `EOF`";
            return Err(UsageError::new(format!("`{name}` has no input"), help));
        }
        if self.changes_cluster() && !matches!(stage, Stage::File(FileCommand::Write { .. } | FileCommand::Cat(_))) {
            return Err(filters::not_pipeable());
        }
        self.stages.push(stage);
        Ok(())
    }

    /// Appends `> NAME` or `>> NAME`.
    pub(crate) fn redirect(&mut self, names: &[String], appends: bool) -> Result<(), UsageError> {
        let [name] = names else { return Err(UsageError::new("a redirection needs one file", "quote its name")) };
        self.stages.push(Stage::File(self.write(name, appends, false)?));
        Ok(())
    }

    fn parse(&self, words: &[String]) -> Result<Stage, UsageError> {
        let Some((program, arguments)) = words.split_first() else { return Filter::parse(words).map(Stage::Filter) };
        if program == "kubectl"
            && let Some(parsed) = verbs::parse(arguments).or_else(|| verbs::parse_export(arguments).map(Ok))
        {
            let (name, mut edit) = parsed?;
            edit.target.context_namespace.clone_from(&self.namespace);
            return Ok(Stage::Edit(name, Box::new(edit)));
        }
        let (flags, names): (Vec<String>, _) =
            arguments.iter().cloned().partition(|word| word.starts_with('-') && word != STDIN);
        let flags = flags.concat();
        let refuse = |usage: &str| Err(UsageError::new(format!("this form of `{program}` is not supported"), usage));
        Ok(Stage::File(match (program.as_str(), flags.as_str(), &names[..]) {
            ("echo", ..) => FileCommand::Echo(echo(arguments)?),
            ("cat" | "less" | "more", "", []) => FileCommand::Cat(vec![STDIN.to_owned()]),
            ("cat" | "less" | "more", "", _) => FileCommand::Cat(names),
            ("cat" | "less" | "more", ..) => return refuse("use `cat FILE...`"),
            ("ls", ..) if flags.chars().all(|letter| "-1aAhl".contains(letter)) => {
                FileCommand::List { names, shows_hidden: flags.contains(['a', 'A']) }
            }
            ("ls", ..) => return refuse("use `ls [-a] [PATH...]`"),
            ("tee", "" | "-a", [name]) => self.write(name, !flags.is_empty(), true)?,
            ("tee", ..) => return refuse("use `tee [-a] FILE`"),
            _ => return Filter::parse(words).map(Stage::Filter),
        }))
    }

    fn write(&self, name: &str, appends: bool, prints: bool) -> Result<FileCommand, UsageError> {
        let path = resolve(&self.directory, name);
        // Programs read their configuration from hidden files and system directories.
        let is_hidden = path.iter().any(|part| part != ".." && part.as_encoded_bytes().starts_with(b"."));
        let is_own = !self.is_on_node && !is_hidden && (!path.has_root() || path.starts_with("/tmp"));
        let is_valid = path.file_name().is_some() && name.len() <= MAX_PATH_BYTES;
        let is_log = self.changes_cluster() && filters::is_log(name);
        if is_own && is_valid && !is_log {
            return Ok(FileCommand::Write { path: Some(path), appends, prints });
        }
        filters::check_log_file(name)?;
        // Reports show the redirected output of every change.
        Ok(FileCommand::Write { path: None, appends, prints: prints || is_log || name != "/dev/null" })
    }

    /// The kubectl command that does most, and its name.
    pub(crate) fn main_edit(&self) -> Option<(&str, &Edit)> {
        let edits = self.stages.iter().filter_map(|stage| match stage {
            Stage::Edit(name, edit) => Some((name.as_str(), &**edit)),
            Stage::File(_) | Stage::Filter(_) => None,
        });
        edits.max_by_key(|(_, edit)| (!edit.only_prints(), edit.needs_api()))
    }

    pub(crate) fn changes_cluster(&self) -> bool {
        self.main_edit().is_some_and(|(_, edit)| !edit.only_prints())
    }

    pub(crate) fn file_commands(&self) -> impl Iterator<Item = &FileCommand> {
        self.stages.iter().filter_map(|stage| if let Stage::File(command) = stage { Some(command) } else { None })
    }

    pub(crate) fn written(&self) -> impl Iterator<Item = &PathBuf> {
        self.file_commands()
            .filter_map(|it| if let FileCommand::Write { path, .. } = it { path.as_ref() } else { None })
    }
}

fn echo(arguments: &[String]) -> Result<String, UsageError> {
    let count = arguments.iter().take_while(|word| ["-e", "-n", "-en", "-ne"].contains(&word.as_str())).count();
    let flags = arguments[..count].concat();
    let mut text = arguments[count..].join(" ");
    if flags.contains('e') {
        text = text.replace("\\n", "\n").replace("\\t", "\t");
        if text.contains('\\') {
            return Err(UsageError::new("`echo -e` supports only \\n and \\t", "use `cat <<'EOF'`"));
        }
    }
    Ok(if flags.contains('n') { text } else { text + "\n" })
}

/// The path of `name` in `directory`, with `..` only at its start. The working directory, which also stands for the
/// home directory, is the empty path.
pub(crate) fn resolve(directory: &Path, name: &str) -> PathBuf {
    let mut path = directory.to_owned();
    for (index, part) in Path::new(name).components().enumerate() {
        match part {
            Component::CurDir => {}
            Component::ParentDir if path.file_name().is_some() => _ = path.pop(),
            Component::Normal(first) if index == 0 && first == "$PWD" => {}
            Component::Normal(first) if index == 0 && (first == "~" || first == "$HOME") => path.clear(),
            _ => path.push(part),
        }
    }
    path
}

pub(crate) fn check_size(what: &str, bytes: usize) -> Result<(), UsageError> {
    if bytes <= MAX_FILE_BYTES {
        return Ok(());
    }
    let message = format!("{what} is larger than {} KiB", MAX_FILE_BYTES >> 10);
    Err(UsageError::new(message, "keep only the objects that you want to change"))
}
