//! Paths to documents: files, folders with all that is in them, standard input. One file after the other is read and let
//! go of, so that a dump of a large cluster is never there twice.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::Read;
use std::path::{Path, PathBuf};

use super::message::{Message, Unusable, code};
use super::node::Node;
use super::pieces::{Piece, pieces, without_messages};
use super::sniff::names_a_kind;
use super::unrendered::{self, Unrendered};
use super::walk::{Entry, MAX_ENTRIES, MAX_LEVELS, TooFar, walk};
use super::yaml::{self, Fault, MAX_COPIED, MAX_DOCUMENTS, MAX_WIDTH};
use super::{inner_form, json};
use crate::config::code as config_code;
use crate::config::source;
use crate::config::{Diagnostics, Sources, no_text, utf16};

/// Most that is read at a time, all files together: 1 GiB. A dump of 5,000 nodes has 300 MB.
pub const MAX_BYTES: u64 = 1 << 30;
/// Most files of a folder: no more are looked at.
pub const MAX_FILES: usize = MAX_ENTRIES;
/// Standard input that has named no object after so many bytes holds none; it is also all that a scenario may have.
const SNIFFED: usize = source::MAX_BYTES as usize;
/// What standard input is called.
const STDIN: &str = "<stdin>";

/// A document of a file.
#[derive(Clone, Debug)]
pub(super) struct Document {
    pub(super) file: u32,
    pub(super) node: Node,
}

/// Everything that the files say.
#[derive(Clone, Debug, Default)]
pub struct Files {
    pub(super) names: Vec<String>,
    pub(super) documents: Vec<Document>,
    pub(super) messages: Vec<Message>,
    pub(super) live: Option<super::live::Live>,
    bytes: u64,
}

impl Files {
    /// Reads files, folders and, for `-`, standard input. Of a folder all YAML and JSON is read, in the order of its
    /// names; what is no object there is told and passed over, but a file that was named must be one.
    ///
    /// # Errors
    /// With everything that cannot be read.
    pub fn read(paths: &[PathBuf], stdin: &mut dyn Read) -> Result<Files, Unusable> {
        let mut files = Files::default();
        let mut asked = BTreeSet::new();
        for path in paths.iter().filter(|path| asked.insert(path.as_path())) {
            match path.to_str() {
                Some("-") => files.take_stdin(stdin),
                _ if path.is_dir() => files.folder(path),
                _ => files.file(path, true),
            }
        }
        files.checked()
    }

    /// The same of a text in memory; `name` stands for the file in messages.
    ///
    /// # Errors
    /// With everything that cannot be read.
    pub fn of_text(name: &str, text: &str) -> Result<Files, Unusable> {
        let mut files = Files::default();
        files.bytes(name.to_owned(), text.as_bytes().to_vec(), true);
        files.checked()
    }

    pub(super) fn checked(self) -> Result<Files, Unusable> {
        let failed = self.messages.iter().any(|message| message.is_error);
        if failed { Err(Unusable { messages: self.messages }) } else { Ok(self) }
    }

    fn error(&mut self, code: &'static str, place: &str, text: impl Into<String>, help: &str) {
        let message = Message::error(code, place, text);
        self.messages.push(if help.is_empty() { message } else { message.help(help) });
    }

    /// All YAML and JSON of a folder that was named. What it leads to is known before the first file is opened.
    fn folder(&mut self, folder: &Path) {
        let name = folder.display().to_string();
        let entries = match walk(folder) {
            Ok(entries) => entries,
            Err(far) => return self.too_far(&name, &far),
        };
        let size = |entry: &Entry| if let Entry::File(_, size) = entry { *size } else { 0 };
        if entries.iter().map(size).fold(self.bytes, u64::saturating_add) > MAX_BYTES {
            return self.too_large(&name);
        }
        let before = self.names.len();
        for entry in &entries {
            let place = |path: &Path| path.display().to_string();
            match entry {
                Entry::File(path, _) => self.file(path, false),
                Entry::Chart(path) if path == folder => return self.unrendered(&name, &Unrendered::chart(&name), true),
                Entry::Chart(path) => self.unrendered(&place(path), &Unrendered::chart(&place(path)), false),
                Entry::Link(path) => {
                    let message = Message::warning(
                        config_code::UNREADABLE,
                        place(path),
                        "skipped this symbolic link to a directory",
                    );
                    self.messages.push(
                        message.help("if the linked directory contains manifests, pass it as a separate argument"),
                    );
                }
                Entry::Closed(path, error) => {
                    self.error(
                        config_code::UNREADABLE,
                        &place(path),
                        format!("cannot read the directory: {error}"),
                        "",
                    );
                }
            }
        }
        let is_closed = entries.iter().any(|entry| matches!(entry, Entry::Closed(path, _) if path == folder));
        if before == self.names.len() && !is_closed {
            let help = "pass a directory that contains .yaml, .yml or .json files, or pass the files directly";
            self.error(code::NO_OBJECT, &name, "the directory contains no YAML or JSON files", help);
        }
    }

    fn too_far(&mut self, name: &str, far: &TooFar) {
        let help = "pass only the directory that contains the manifests, or pass the files directly";
        match far {
            TooFar::Wide => {
                let text = format!("the directory contains more than {MAX_ENTRIES} files and subdirectories");
                self.error(config_code::TOO_MUCH, name, text, help);
            }
            TooFar::Deep(path) => {
                let text = format!("directories are nested more than {MAX_LEVELS} levels deep");
                self.error(config_code::TOO_MUCH, &path.display().to_string(), text, help);
            }
        }
    }

    fn unrendered(&mut self, place: &str, found: &Unrendered, is_named: bool) {
        let message = Message::warning(code::NOT_RENDERED, place, found.what.clone()).help(found.help.clone());
        self.messages.push(Message { is_error: is_named, ..message });
    }

    fn file(&mut self, path: &Path, is_named: bool) {
        let name = path.display().to_string();
        // Before opening, because opening a pipe waits for its other end; a pipe that was named is waited for.
        let metadata = fs::metadata(path);
        if metadata.as_ref().is_ok_and(|metadata| is_device(metadata.file_type())) {
            let help = "use `-` to read from standard input";
            return self.error(config_code::UNREADABLE, &name, "this path is a device, not a regular file", help);
        }
        let size = metadata.map_or(0, |metadata| metadata.len());
        if self.bytes.saturating_add(size) > MAX_BYTES {
            return self.too_large(&name);
        }
        let mut bytes = Vec::with_capacity(size as usize);
        let left = MAX_BYTES - self.bytes;
        match File::open(path).and_then(|file| file.take(left + 1).read_to_end(&mut bytes)) {
            Err(error) => self.error(config_code::UNREADABLE, &name, format!("cannot read the file: {error}"), ""),
            Ok(read) if read as u64 > left => self.too_large(&name),
            Ok(_) => self.bytes(name, bytes, is_named),
        }
    }

    fn too_large(&mut self, name: &str) {
        let text = format!("the input exceeds the import limit of {} MiB in total", MAX_BYTES >> 20);
        let help =
            "export fewer kinds; `rollproof import --print-command` prints a kubectl command for the relevant ones";
        self.error(config_code::TOO_MUCH, name, text, help);
    }

    fn too_many(&mut self, place: &str) {
        let help = "export fewer namespaces or kinds, or omit this file";
        self.error(
            config_code::TOO_MUCH,
            place,
            format!("the input exceeds the import limit of {MAX_DOCUMENTS} YAML or JSON documents"),
            help,
        );
    }

    fn take_stdin(&mut self, stdin: &mut dyn Read) {
        let (mut bytes, left) = (Vec::new(), MAX_BYTES - self.bytes);
        let read = stdin.take(SNIFFED as u64).read_to_end(&mut bytes).and_then(|read| match read < SNIFFED {
            true => Ok(true),
            false if !names_a_kind(&bytes) => Ok(false),
            false => stdin.take(left + 1 - SNIFFED as u64).read_to_end(&mut bytes).map(|_| true),
        });
        match read {
            Err(error) => {
                self.error(config_code::UNREADABLE, STDIN, format!("cannot read standard input: {error}"), "")
            }
            Ok(false) => self.error(
                code::NO_OBJECT,
                STDIN,
                format!("no Kubernetes objects found in the first {} MiB of the input", SNIFFED >> 20),
                GATHER,
            ),
            Ok(true) if bytes.len() as u64 > left => self.too_large(STDIN),
            Ok(true) => self.bytes(STDIN.to_owned(), bytes, true),
        }
    }

    /// The documents of a file's bytes.
    pub(super) fn bytes(&mut self, name: String, bytes: Vec<u8>, is_named: bool) {
        self.bytes += bytes.len() as u64;
        let file = self.names.len() as u32;
        self.names.push(name.clone());
        let text = match utf16(&bytes) {
            Some(text) => text,
            None if no_text(&bytes).is_some() => return self.not_utf8(name, &bytes),
            None => match String::from_utf8(bytes) {
                Ok(text) => text,
                Err(error) => return self.not_utf8(name, error.as_bytes()),
            },
        };
        let text = text.strip_prefix('\u{feff}').unwrap_or(&text);
        let (before, said) = (self.documents.len(), self.messages.len());
        let pieces = pieces(text);
        if before + pieces.len() > MAX_DOCUMENTS {
            return self.too_many(&name);
        }
        for piece in pieces {
            match self.piece(file, piece) {
                Ok(()) => {}
                // Between objects stands what programs said; alone it is a mistake.
                Err(_) if !piece.text.contains("kind") && before < self.documents.len() => {}
                Err(fault) => {
                    // The rest of a file that is broken or a template would only say it again.
                    self.fault(&name, text, piece, &fault, is_named);
                    break;
                }
            }
        }
        if before == self.documents.len() && said == self.messages.len() {
            let message = match unrendered::is_table(text) {
                true => Message::warning(code::NO_OBJECT, name, "the input is kubectl table output, not YAML or JSON")
                    .help(GATHER),
                false => Message::warning(code::NO_OBJECT, name, "the file contains no Kubernetes objects"),
            };
            self.messages.push(message);
        }
    }

    fn not_utf8(&mut self, name: String, bytes: &[u8]) {
        let (mut sources, problems) = (Sources::new(), Diagnostics::new());
        sources.add_bytes(name.clone(), bytes, &problems);
        for problem in problems.sorted() {
            self.error(problem.code, &name, problem.message, problem.help.as_deref().unwrap_or_default());
        }
    }

    fn piece(&mut self, file: u32, piece: Piece<'_>) -> Result<(), Fault> {
        let mut twice = Vec::new();
        let json =
            if piece.text.starts_with(['{', '[']) { json::value(piece.text, piece.line, &mut twice) } else { None };
        let read = match json {
            Some(read) => read.map(|value| vec![value]),
            None => yaml::documents(piece.text, piece.line, &mut twice),
        };
        let read = read.or_else(|fault| {
            // A warning of kubectl before, between or after the objects, where both streams went to one file.
            let (kept, dropped) = without_messages(piece.text);
            if dropped == 0 || matches!(fault, Fault::Copies { .. } | Fault::Width { .. } | Fault::Documents { .. }) {
                return Err(fault);
            }
            twice.clear();
            yaml::documents(&kept, piece.line, &mut twice).map_err(|_| fault)
        });
        for node in read? {
            let node = if inner_form::is_inner(&node) { inner_form::outer(node) } else { node };
            if matches!(node.value, super::node::Value::Scalar { .. }) {
                continue;
            }
            let name = &self.names[file as usize];
            let folder =
                Path::new(name).parent().map(|folder| folder.display().to_string()).filter(|folder| !folder.is_empty());
            if let Some(found) = unrendered::recognised(&node, folder.as_deref().unwrap_or(".")) {
                let place = format!("{name}:{}", node.line);
                self.messages.push(Message::warning(code::NOT_RENDERED, place, found.what).help(found.help));
            }
            self.documents.push(Document { file, node });
        }
        for double in twice {
            let place = format!("{}:{}", self.names[file as usize], double.line);
            let text = format!("duplicate key `{}`; the last value is used", double.key);
            self.messages.push(Message::warning(config_code::DUPLICATE, place, text));
        }
        Ok(())
    }

    fn fault(&mut self, name: &str, text: &str, piece: Piece<'_>, fault: &Fault, is_named: bool) {
        let (Fault::Syntax { at, .. }
        | Fault::Template { at }
        | Fault::Copies { at }
        | Fault::Width { at }
        | Fault::Documents { at }) = fault;
        let at = (0..=(piece.start + at).min(text.len())).rev().find(|at| text.is_char_boundary(*at)).unwrap_or(0);
        let before = &text[..at];
        let line = before.matches('\n').count() + 1;
        let column = before.rsplit('\n').next().unwrap_or_default().chars().count() + 1;
        let place = format!("{name}:{line}:{column}");
        let message = match fault {
            Fault::Copies { .. } => {
                let text =
                    format!("YAML aliases expand to more than {MAX_COPIED} values, which exceeds the import limit");
                Message::error(config_code::TOO_MUCH, place, text)
                    .help("replace the aliases with the values that they refer to")
            }
            Fault::Width { .. } => {
                let text =
                    format!("a list or mapping has more than {MAX_WIDTH} entries, which exceeds the import limit");
                Message::error(config_code::TOO_MUCH, place, text)
                    .help("omit this file; it is unlikely to be a Kubernetes manifest")
            }
            Fault::Documents { .. } => return self.too_many(&place),
            Fault::Template { .. } | Fault::Syntax { .. } if unrendered::is_template(piece.text) => {
                return self.unrendered(&place, &Unrendered::template(), is_named);
            }
            Fault::Template { .. } => Message::error(
                config_code::SYNTAX,
                place,
                "invalid manifest: expected a key, but found a YAML mapping or list",
            ),
            Fault::Syntax { .. } if unrendered::is_table(text) => {
                Message::error(code::NO_OBJECT, name, "the input is kubectl table output, not YAML or JSON")
                    .help(GATHER)
            }
            Fault::Syntax { message, .. } => {
                let message = Message::error(config_code::SYNTAX, place, format!("invalid YAML: {message}"));
                // Copied from a web page, it looks like a space and is none.
                match text.lines().nth(line - 1).is_some_and(|line| line.contains('\u{a0}')) {
                    true => {
                        message.help("this line contains a no-break space (U+00A0); replace it with a regular space")
                    }
                    false => message,
                }
            }
        };
        self.messages.push(Message { is_error: is_named, ..message });
    }
}

/// What to run for objects that a program can read.
const GATHER: &str =
    "export objects with `kubectl get -o yaml`; `rollproof import --print-command` prints the full command";

/// Whether it is a terminal, a disk or an endless source such as `/dev/zero`.
#[cfg(unix)]
fn is_device(kind: fs::FileType) -> bool {
    use std::os::unix::fs::FileTypeExt;
    kind.is_char_device() || kind.is_block_device()
}
#[cfg(not(unix))]
fn is_device(_: fs::FileType) -> bool {
    false
}
