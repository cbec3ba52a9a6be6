//! The files that commands see: those that they wrote, which exist only in memory, over a few folders on disk.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::apiserver::ApiServer;
use crate::base::Collect;
use crate::config::encoding::decode;
use crate::config::private::mask_text;
use crate::strategy::runbook::prepared::Reply;
use crate::strategy::runbook::syntax::RunbookStep;
use crate::strategy::runbook::tools::arguments::UsageError;
use crate::strategy::runbook::tools::files::{
    FileCommand, FilePipe, Files, MAX_FILE_BYTES, MAX_PATH_BYTES, STDIN, Stage, check_size, resolve,
};
use crate::strategy::runbook::tools::kubectl::edit::Edit;

/// The most files in memory, and the most entries of a folder. Both are estimates of more than anyone needs.
const MAX_WRITTEN_FILES: usize = 256;
const MAX_ENTRIES: usize = 10_000;
/// The most that all commands together print and write (estimate). The scenario stores what they print.
const MAX_TOTAL_BYTES: usize = 16 << 20;
/// What `kubectl -f DIR` reads. Source: the error of kubectl 1.34 for a folder without such files.
const MANIFEST_ENDINGS: [&str; 3] = [".json", ".yaml", ".yml"];

/// The files of a runbook. `Workspace::default()` has no access to the disk.
#[derive(Clone, Debug, Default)]
pub(crate) struct Workspace {
    /// Canonical paths. The first is the working directory.
    roots: Arc<[PathBuf]>,
    /// Texts that stand in for files on disk, by canonical path.
    patched: Arc<Files>,
    written: Arc<Files>,
    total_bytes: usize,
}

enum Entry {
    Memory(Arc<str>),
    Disk(PathBuf),
    Folder(BTreeSet<String>),
    Missing,
}

impl Workspace {
    /// A relative path is looked up in each of `roots` in turn. Nothing outside them is read.
    pub(crate) fn new(roots: Vec<PathBuf>) -> Workspace {
        let roots = roots.into_iter().filter_map(|root| Path::new(".").join(root).canonicalize().ok());
        Workspace { roots: roots.collect_vec().into(), ..Workspace::default() }
    }

    /// Lets commands read these texts instead of the named files.
    pub(crate) fn with_patched(self, texts: BTreeMap<String, String>) -> Workspace {
        let found = texts.into_iter().filter_map(|(name, text)| Some((fs::canonicalize(name).ok()?, text.into())));
        Workspace { patched: Arc::new(found.collect_plain()), ..self }
    }

    /// Runs the commands of a step up to the first that fails. A refusal changes nothing. The commands pass private
    /// values on to each other, but the output has them masked.
    pub(crate) fn run(&mut self, step: &RunbookStep, server: &mut ApiServer) -> Result<Reply, UsageError> {
        let mut reply = Reply { output: step.stdin.as_deref().unwrap_or_default().to_owned(), error: None };
        let Some(pipe) = &step.pipe else { return Ok(reply) };
        let mut files = self.clone();
        let mut changed = server.clone();
        let mut shown = mask_text(&reply.output);
        for stage in &pipe.stages {
            let input = &reply.output;
            check_size("the input", input.len())?;
            reply = match stage {
                Stage::Filter(filter) => {
                    let error = reply.error.or(filter.error_on(input).map(str::to_owned));
                    Reply { output: filter.apply(input), error }
                }
                Stage::Edit(..) | Stage::File(_) if reply.error.is_some() => break,
                Stage::Edit(_, edit) => files.edit(edit, pipe, input, &mut changed)?,
                Stage::File(command) => files.execute(command, pipe, input)?,
            };
            // A filter removes the lines that show a value to be private.
            shown = match stage {
                Stage::Filter(filter) => filter.apply(&shown),
                Stage::File(FileCommand::Write { prints: true, .. }) => shown,
                Stage::Edit(..) | Stage::File(_) => mask_text(&reply.output),
            };
        }
        files.total_bytes += reply.output.len();
        if files.total_bytes > MAX_TOTAL_BYTES {
            let message = format!("the commands print and write more than {} MiB", MAX_TOTAL_BYTES >> 20);
            return Err(UsageError::new(message, "use `cat` less often"));
        }
        *self = files;
        *server = changed;
        Ok(Reply { output: shown, ..reply })
    }

    pub(crate) fn written_file(&self, path: &Path) -> Option<&str> {
        self.written.get(path).map(|text| &**text)
    }

    /// What `steps` would read from disk if they ran next. `None` if they name a file that cannot be read.
    pub(crate) fn disk_reads(&self, steps: &[Arc<RunbookStep>]) -> Option<Files> {
        let mut files = self.clone();
        let mut reads = Files::new();
        for pipe in steps.iter().filter_map(|step| step.pipe.as_deref()).filter(|pipe| pipe.copies.is_empty()) {
            for stage in &pipe.stages {
                let mut found = Files::new();
                for name in stage.reads().into_iter().filter(|name| *name != STDIN) {
                    check_name(name).ok()?;
                    let manifests = files.manifests(&resolve(&pipe.directory, name), &pipe.copies).ok()?;
                    found.extend(manifests.filter(|it| !it.is_empty())?);
                }
                reads.extend(found.into_iter().filter(|(path, _)| !files.written.contains_key(path)));
                if let Stage::File(FileCommand::Write { path: Some(path), appends, .. }) = stage {
                    if *appends && !files.written.contains_key(path) {
                        reads.insert(path.clone(), files.existing(path, &pipe.copies).ok()?);
                    }
                    Arc::make_mut(&mut files.written).insert(path.clone(), Arc::default());
                }
            }
        }
        Some(reads)
    }

    fn edit(&self, edit: &Edit, pipe: &FilePipe, input: &str, server: &mut ApiServer) -> Result<Reply, UsageError> {
        let mut refusal = None;
        let reply = server.execute(edit, &mut |name| {
            if name == STDIN {
                return Ok(vec![("STDIN".to_owned(), input.to_owned())]);
            }
            match check_name(name).and_then(|()| self.manifests(&resolve(&pipe.directory, name), &pipe.copies)) {
                Ok(Some(files)) if files.is_empty() => {
                    let endings = MANIFEST_ENDINGS.join(" ");
                    Err(format!("error reading [{name}]: recognized file extensions are [{endings}]"))
                }
                Ok(Some(files)) => {
                    Ok(files.iter().map(|(path, text)| (path.display().to_string(), text.to_string())).collect_vec())
                }
                Ok(None) => Err(format!("the path \"{name}\" does not exist")),
                Err(usage) => Err(refusal.insert(usage).message.clone()),
            }
        });
        refusal.map_or(reply, Err)
    }

    fn execute(&mut self, command: &FileCommand, pipe: &FilePipe, input: &str) -> Result<Reply, UsageError> {
        let output = match command {
            FileCommand::Cat(names) => return self.cat(names, pipe, input),
            FileCommand::List { names, shows_hidden } => return self.list(names, *shows_hidden, pipe),
            FileCommand::Echo(text) => text,
            FileCommand::Write { path, appends, prints } => {
                if let Some(path) = path {
                    let start = if *appends { self.existing(path, &pipe.copies)? } else { Arc::default() };
                    self.write(path, &format!("{start}{input}"))?;
                }
                if *prints { input } else { "" }
            }
        };
        Ok(Reply { output: output.to_owned(), error: None })
    }

    fn write(&mut self, path: &Path, text: &str) -> Result<(), UsageError> {
        check_size(&quoted(path), text.len())?;
        if self.written.len() == MAX_WRITTEN_FILES && !self.written.contains_key(path) {
            return Err(UsageError::new(format!("more than {MAX_WRITTEN_FILES} files are written"), "reuse a name"));
        }
        self.total_bytes += text.len();
        Arc::make_mut(&mut self.written).insert(path.to_owned(), text.into());
        Ok(())
    }

    /// The text to which `>>` appends.
    fn existing(&self, path: &Path, copies: &Files) -> Result<Arc<str>, UsageError> {
        let entry = self.find(path, copies).unwrap_or(Entry::Missing);
        Ok(entry.text(path)?.unwrap_or_default())
    }

    fn cat(&self, names: &[String], pipe: &FilePipe, input: &str) -> Result<Reply, UsageError> {
        let mut reply = Reply::default();
        for name in names {
            check_name(name)?;
            let path = resolve(&pipe.directory, name);
            let entry = if name == STDIN { Entry::Memory(input.into()) } else { self.find(&path, &pipe.copies)? };
            match entry.text(&path)? {
                Some(text) => reply.output += &text,
                None if matches!(entry, Entry::Folder(_)) => reply.error = Some(format!("cat: {name}: Is a directory")),
                None if name.ends_with(".log") || name.ends_with(".txt") => {
                    let help = "output that is redirected to a .log or .txt file is shown, and not kept";
                    return Err(UsageError::new(format!("there is no file `{name}`"), help));
                }
                None => reply.error = Some(format!("cat: {name}: No such file or directory")),
            }
            check_size("the output of `cat`", reply.output.len())?;
        }
        Ok(reply)
    }

    fn list(&self, names: &[String], shows_hidden: bool, pipe: &FilePipe) -> Result<Reply, UsageError> {
        let mut reply = Reply::default();
        for name in names.iter().map(String::as_str).chain(names.is_empty().then_some(".")) {
            check_name(name)?;
            let path = resolve(&pipe.directory, name);
            match self.find(&path, &Files::new())? {
                Entry::Memory(_) | Entry::Disk(_) => reply.output.extend([name, "\n"]),
                Entry::Missing => reply.error = Some(format!("ls: cannot access '{name}': No such file or directory")),
                Entry::Folder(mut entries) => {
                    // The input files are found by their bare names too.
                    for root in self.roots.iter().skip(1).filter(|_| names.is_empty() && path == Path::new("")) {
                        entries.extend(read_folder(root, &path)?);
                    }
                    if names.len() > 1 {
                        reply.output.extend([name, ":\n"]);
                    }
                    entries.retain(|entry| shows_hidden || !entry.starts_with('.'));
                    reply.output.extend(entries.iter().flat_map(|entry| [entry, "\n"]));
                }
            }
            check_size("the output of `ls`", reply.output.len())?;
        }
        Ok(reply)
    }

    /// The files that `-f PATH` stands for. `None` if there is no such path.
    fn manifests(&self, path: &Path, copies: &Files) -> Result<Option<Files>, UsageError> {
        let entry = self.find(path, copies)?;
        let Entry::Folder(names) = entry else {
            return Ok(entry.text(path)?.map(|text| Files::from([(path.to_owned(), text)])));
        };
        let mut files = Files::new();
        let mut bytes = 0;
        for name in names.iter().filter(|name| MANIFEST_ENDINGS.iter().any(|ending| name.ends_with(ending))) {
            let file = path.join(name);
            if let Some(text) = self.find(&file, copies)?.text(&file)? {
                bytes += text.len();
                check_size(&quoted(path), bytes)?;
                files.insert(file, text);
            }
        }
        Ok(Some(files))
    }

    fn find(&self, path: &Path, copies: &Files) -> Result<Entry, UsageError> {
        if let Some(text) = self.written.get(path).or(copies.get(path)) {
            return Ok(Entry::Memory(Arc::clone(text)));
        }
        let mut names = BTreeSet::new();
        for file in self.written.keys().chain(copies.keys()) {
            let first = file.strip_prefix(path).ok().and_then(|rest| Path::new(rest.iter().next()?).file_name());
            names.extend(first.map(|name| name.to_string_lossy().into_owned()));
        }
        match if copies.is_empty() { self.locate(path) } else { Ok(None) } {
            Ok(Some(real)) if real.is_dir() => names.extend(read_folder(&real, path)?),
            Ok(Some(real)) => return Ok(self.patched.get(&real).cloned().map_or(Entry::Disk(real), Entry::Memory)),
            absent if names.is_empty() => return absent.map(|_| Entry::Missing),
            Ok(None) | Err(_) => {}
        }
        Ok(Entry::Folder(names))
    }

    /// The canonical path on disk. A path outside the roots is refused whether or not it exists.
    fn locate(&self, path: &Path) -> Result<Option<PathBuf>, UsageError> {
        let mut is_allowed = false;
        for (index, root) in self.roots.iter().enumerate() {
            let whole = root.join(path);
            let Some(existing) = whole.ancestors().find(|part| part.symlink_metadata().is_ok()) else { continue };
            let real = existing.canonicalize().ok().filter(|real| self.roots.iter().any(|it| real.starts_with(it)));
            if real.is_some() && existing == whole {
                return Ok(real);
            }
            if index == 0 && real.is_none() {
                break;
            }
            is_allowed = true;
        }
        let help = "use a file in the working directory or the input's folder (in a lab, the lab's folder), or a \
                    here-document";
        let message = format!("{} is outside the folders that commands may read", quoted(path));
        if is_allowed { Ok(None) } else { Err(UsageError::new(message, help)) }
    }
}

impl Entry {
    /// `None` if this is not a file. Each line from disk ends with a newline, as in a here-document that records it.
    fn text(&self, path: &Path) -> Result<Option<Arc<str>>, UsageError> {
        let real = match self {
            Entry::Memory(text) => return Ok(Some(Arc::clone(text))),
            Entry::Folder(_) | Entry::Missing => return Ok(None),
            Entry::Disk(real) => real,
        };
        // Opening a named pipe would block.
        if !real.is_file() {
            return Err(unreadable(path, &"it is not a regular file"));
        }
        let mut bytes = Vec::new();
        let file = fs::File::open(real).map_err(|error| unreadable(path, &error))?;
        file.take(MAX_FILE_BYTES as u64 + 1).read_to_end(&mut bytes).map_err(|error| unreadable(path, &error))?;
        check_size(&quoted(path), bytes.len())?;
        let text = decode(&bytes).map_err(|error| unreadable(path, &error))?;
        let lines = text.lines().flat_map(|line| [line, "\n"]);
        Ok(Some(lines.collect::<String>().replace('\r', "\n").into()))
    }
}

fn read_folder(real: &Path, path: &Path) -> Result<Vec<String>, UsageError> {
    let entries = fs::read_dir(real).map_err(|error| unreadable(path, &error))?;
    let names = entries.take(MAX_ENTRIES + 1).map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned()));
    let names = names.collect::<io::Result<Vec<_>>>().map_err(|error| unreadable(path, &error))?;
    if names.len() > MAX_ENTRIES {
        return Err(unreadable(path, &format!("it has more than {MAX_ENTRIES} entries")));
    }
    Ok(names)
}

fn check_name(name: &str) -> Result<(), UsageError> {
    if name.contains("://") {
        Err(UsageError::new("nothing is downloaded", "save the file in the working directory, or use a here-document"))
    } else if name.is_empty() || name.len() > MAX_PATH_BYTES || name.contains(['*', '?']) {
        Err(UsageError::new(format!("`{name:.80}` is not supported as a file name"), "name each file, or their folder"))
    } else {
        Ok(())
    }
}

fn unreadable(path: &Path, reason: &dyn std::fmt::Display) -> UsageError {
    UsageError::new(format!("cannot read {}: {reason}", quoted(path)), "name a text file, or use a here-document")
}

fn quoted(path: &Path) -> String {
    if path == Path::new("") { "`.`".to_owned() } else { format!("`{}`", path.display()) }
}
