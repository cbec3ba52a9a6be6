//! Reads files, directories and standard input into documents. Each file is released once it is parsed, so a large
//! dump is never in memory twice.

use std::borrow::Cow;
use std::fs::{self, File};
use std::io::Read;
use std::path::{Path, PathBuf};

use super::archive::is_packed_chart;
use super::detours::{self, Detour};
use super::disk::MAX_BYTES;
use super::files::{BlockStyleYamlLastLine, InputFiles, MAX_TEXT_BYTES, SkippedFile};
use super::kustomize::{self, Kustomization, KustomizeRole};
use super::render::RENDERED_SUFFIX;
use super::terraform;
use super::unread_files::{has_only_irrelevant_kinds, is_irrelevant, nested_objects};
use super::walk::{DirWalkLimitError, MAX_ENTRIES, MAX_LEVELS, WalkEntry, walk_directory};
use crate::base::{Collect, DynSort, VecSet};
use crate::config::code as config_code;
use crate::config::encoding::{ENCODING_HELP, decode};
use crate::config::escape::shell_quote;
use crate::import::apps::namespaces;
use crate::import::checks::damaged_objects;
use crate::import::message::{Message, UnusableInput, code};
use crate::import::objects::unmodelled::UNREAD_CLUSTER_FIX;
use crate::import::objects::{FlattenedObjects, Object, ObjectFilter, unmodelled};
use crate::import::syntax::fingerprint::{Fingerprint, canonical, is_version_key, without_version_lines};
use crate::import::syntax::parse::{self, EXPORT_AS_YAML_HELP_TEXT, FileParseFailure, ParsedFile};
use crate::import::syntax::pattern::GlobPattern;
use crate::import::syntax::sniff::{looks_like_manifest, names_a_kind};
use crate::import::syntax::stand_ins::StandIn;
use crate::import::syntax::tree::{Document, Location, YamlNode};
use crate::import::syntax::yaml::{DuplicateKey, MAX_DOCUMENTS};
use crate::import::syntax::{comments, encrypted, internal_format, unrendered};

/// Standard input is rejected if no Kubernetes object appears within this many bytes.
const STDIN_SNIFF_BYTES: usize = 4 << 20;
const NO_OBJECTS: &str = "the file contains no Kubernetes objects";
const STDIN_NAME: &str = "<stdin>";
const GENERATED_PATCH_REASON: &str = "written by `rollproof advise --patch`";

impl InputFiles {
    /// Reads the paths, and checks the files against each other.
    ///
    /// # Errors
    /// Lists every file that is unreadable or damaged.
    #[cfg(feature = "internals")]
    pub fn read(paths: &[PathBuf], stdin: &mut dyn Read) -> Result<InputFiles, UnusableInput> {
        Self::read_unvalidated(paths, stdin, &[]).run_cross_file_checks()
    }

    /// Reads files, directories and, for `-`, standard input. Directories are searched recursively for YAML and JSON
    /// files, in name order; those that are plainly not manifests are skipped and counted.
    ///
    /// Skips paths that match `exclude` and does not validate. Call [`InputFiles::run_cross_file_checks`] after adding
    /// any other input.
    pub(crate) fn read_unvalidated(paths: &[PathBuf], stdin: &mut dyn Read, exclude: &[GlobPattern]) -> Self {
        let mut files = Self::default();
        let mut asked = VecSet::new();
        for path in paths.iter().filter(|path| asked.insert(path.as_path())) {
            match path.to_str() {
                Some("-") => files.read_stdin(stdin),
                _ if path.is_dir() => files.read_directory(path, exclude),
                Some(name) if exclude.iter().any(|pattern| pattern.fits_path(name)) => {}
                _ if is_packed_chart(path) => {
                    let name = path.display().to_string();
                    files.push_error(code::NO_OBJECT, &name, "the file is a packed Helm chart", "add --render");
                }
                _ => files.read_file(path, true),
            }
        }
        files.locate_templates_nearby();
        files
    }

    /// Parses a text in memory. `name` is its file name in messages.
    ///
    /// # Errors
    /// Lists every problem that makes the text unreadable.
    pub fn of_text(name: &str, text: &str) -> Result<InputFiles, UnusableInput> {
        Self::from_named_texts([(name.to_owned(), text)].into_iter())
    }

    /// Parses several texts in memory, by file name.
    pub(crate) fn from_named_texts<'a>(texts: impl Iterator<Item = (String, &'a str)>) -> Result<Self, UnusableInput> {
        let mut files = Self::default();
        texts.for_each(|(name, text)| files.parse_file_contents(name, text.as_bytes().to_vec(), true));
        files.run_cross_file_checks()
    }

    /// Runs the checks that need all files, and fails if any file had an error.
    pub(crate) fn run_cross_file_checks(mut self) -> Result<Self, UnusableInput> {
        self.remove_kustomize_patches();
        self.close_rendered_releases();
        self.report_detours();
        self.set_default_namespace();
        let mut errors = Vec::new();
        for documents in self.documents.chunk_by(|a, b| a.file_index == b.file_index) {
            let objects = FlattenedObjects::from_documents(documents);
            errors.extend(damaged_objects::check_headers(&objects, &self));
        }
        self.messages.extend(errors);
        if self.documents.is_empty() {
            // The input has no usable objects, so turn the warnings about unrendered templates into errors.
            let unrendered = self.messages.iter_mut().filter(|message| message.code == code::NOT_RENDERED);
            unrendered.for_each(|message| message.is_error = true);
        }
        let failed = self.messages.iter().any(|message| message.is_error);
        if failed { Err(UnusableInput { messages: self.messages }) } else { Ok(self) }
    }

    /// Reports the hidden paths and linked directories whose manifests were not read in another way.
    fn report_detours(&mut self) {
        if self.detours.is_empty() {
            return;
        }
        let names = self.file_names.iter().map(|name| Path::new(name.trim_end_matches(RENDERED_SUFFIX)));
        let read = names.chain(self.unrendered_charts.iter().map(PathBuf::as_path));
        let read = read.filter_map(|path| path.canonicalize().ok()).collect_set();
        let is_read = |file: &PathBuf| file.ancestors().any(|path| read.contains(path));
        for Detour { path, target, kind, manifests } in std::mem::take(&mut self.detours) {
            if manifests.iter().all(is_read) {
                continue;
            }
            let text = format!("this {kind} has manifests, which are not read");
            let name = path.display().to_string();
            let argument = if target == path { "it".to_owned() } else { format!("`{}`", target.display()) };
            let help =
                format!("pass {argument} as an argument too, or leave it out with --exclude {}", shell_quote(&name));
            self.messages.push(Message::warning(code::UNREAD_FILE, name, text).with_help(help));
        }
    }

    pub(super) fn set_default_namespace(&mut self) {
        let namespace = self.default_namespace.clone().or_else(|| {
            let objects = FlattenedObjects::from_documents(&self.documents).objects;
            let evidence = namespaces::infer_default(&objects)?;
            let text = format!(
                "objects without a namespace are taken to be in `{}`, where {}",
                evidence.namespace,
                evidence.describe()
            );
            let help = "if they are applied to another namespace, name it with --default-namespace";
            self.messages.push(Message::warning(code::DOUBTFUL, "", text).with_help(help));
            Some(evidence.namespace.to_owned())
        });
        if let Some(namespace) = namespace {
            namespaces::set_default(&mut self.documents, &namespace);
            self.assumed_namespace = Some(namespace);
        }
    }

    /// Removes the documents of kustomize patches, which are not objects of their own.
    fn remove_kustomize_patches(&mut self) {
        let kustomize::KustomizeFileRoles { roles, warnings } =
            kustomize::assign_kustomize_roles(&self.kustomizations, &self.file_names);
        self.messages.extend(warnings);
        self.add_patches_to_fingerprints(&roles);
        self.documents.retain(|document| {
            !matches!(roles[document.file_index as usize], KustomizeRole::Patch | KustomizeRole::WrittenByAdvise)
        });
        let advice = self.file_names.iter().zip(&roles).filter(|(_, role)| **role == KustomizeRole::WrittenByAdvise);
        self.skipped.extend(advice.map(|(name, _)| SkippedFile {
            name: name.clone(),
            reason: GENERATED_PATCH_REASON,
            is_noteworthy: false,
        }));
        self.kustomize_roles = roles;
    }

    /// A patch is part of the unread input of the kustomizations above it.
    fn add_patches_to_fingerprints(&mut self, roles: &[KustomizeRole]) {
        for patch in self.documents.iter().filter(|it| roles[it.file_index as usize] == KustomizeRole::Patch) {
            let file = Path::new(&self.file_names[patch.file_index as usize]);
            for kustomization in self.kustomizations.iter().filter(|it| file.starts_with(it.folder())) {
                let fingerprint = self.unread_contents.entry(kustomization.file().display().to_string()).or_default();
                fingerprint.add(&canonical(&patch.node, &is_version_key));
            }
        }
    }

    fn skip_non_manifest(&mut self, name: String) {
        let is_noteworthy = has_yaml_extension(&name);
        self.skipped.push(SkippedFile { name, reason: "not a Kubernetes manifest", is_noteworthy });
    }

    /// Accounts for a file that parses but has no objects. `first` is the index of its first document.
    fn add_file_without_objects(&mut self, name: String, text: &str, first: usize, named_by_user: bool) {
        let roots = || self.documents[first..].iter().map(|document| document.node.root());
        let is_other_yaml =
            has_yaml_extension(&name) && !text.trim().is_empty() && roots().all(|it| it.text().is_none());
        let cluster = roots().find_map(unmodelled::cluster_of_document);
        let compose = roots().find_map(|root| unrendered::compose_file_warning(root.node, &name));
        let is_empty = roots().next().is_none();
        let stand_in = StandIn::of_output(&name, text, &roots().collect_vec());
        let nested = nested_objects(&name, text, &roots().collect_vec());
        if named_by_user && !is_other_yaml {
            let contents = cluster.or(nested.map(|_| "objects that are nested in other data"));
            self.messages.push(unusable_argument_error(&name, text, contents));
        } else if let Some(what) = cluster {
            let text = format!("this file defines {what}, which rollproof cannot read");
            self.messages.push(Message::warning(code::UNREAD_FILE, name, text).with_help(UNREAD_CLUSTER_FIX));
        } else if let Some(stand_in) = stand_in {
            self.documents.truncate(first);
            self.report_stand_in(&name, stand_in, named_by_user);
        } else if let Some(warning) = nested.or(compose.filter(|_| named_by_user)) {
            self.messages.push(warning);
        } else if named_by_user || is_empty {
            self.messages.push(Message::warning(code::NO_OBJECT, &name, NO_OBJECTS));
            self.skipped.push(SkippedFile { name, reason: "no Kubernetes objects", is_noteworthy: true });
        } else {
            self.skip_non_manifest(name);
        }
    }

    fn push_error(&mut self, code: &'static str, place: &str, text: impl Into<String>, help: &str) {
        let message = Message::error(code, place, text);
        self.messages.push(if help.is_empty() { message } else { message.with_help(help) });
    }

    /// Reads a directory. Its total size is checked before the first file is opened.
    fn read_directory(&mut self, folder: &Path, exclude: &[GlobPattern]) {
        let name = folder.display().to_string();
        let entries = match walk_directory(folder, exclude) {
            Ok(entries) => entries,
            Err(error) => return self.report_walk_limit(&name, &error),
        };
        let size = |entry: &WalkEntry| if let WalkEntry::File(_, size) = entry { *size } else { 0 };
        if entries.iter().map(size).fold(self.total_bytes, u64::saturating_add) > MAX_BYTES {
            return self.report_file_too_large(&name);
        }
        for entry in &entries {
            let place = |path: &Path| path.display().to_string();
            match entry {
                WalkEntry::File(path, _) => self.read_file(path, false),
                WalkEntry::Facts(path) => self.nested_facts.push(path.clone()),
                WalkEntry::HelmChart(path) => {
                    self.messages.push(unrendered::helm_chart_warning(&place(path)));
                    self.unread_contents.insert(place(path), chart_fingerprint(path));
                    self.unrendered_charts.push(path.clone());
                }
                WalkEntry::UnreadablePath { path, error, is_manifest } => {
                    let text = format!("cannot read this path or the target of this symbolic link: {error}");
                    // A name without an extension may be that of a directory, such as a missing submodule.
                    let code = if path.extension().is_none() && !is_manifest {
                        code::UNREAD_FILE
                    } else {
                        config_code::UNREADABLE
                    };
                    let message = Message::warning(code, place(path), text)
                        .with_help("restore the missing file, or remove the link");
                    self.messages.push(Message { is_error: *is_manifest, ..message });
                }
                WalkEntry::Detour(detour) => self.detours.push(detour.clone()),
                WalkEntry::UnreadableDirectory(path, error) => {
                    let text = format!("cannot read the directory: {error}");
                    self.push_error(config_code::UNREADABLE, &place(path), text, "");
                }
            }
        }
        let is_unread = |entry: &WalkEntry| matches!(entry, WalkEntry::Detour(_) | WalkEntry::Facts(_));
        if entries.iter().all(is_unread) && exclude.is_empty() {
            let usual = "pass a directory that contains .yaml, .yml or .json files, or pass the files directly";
            let detour = self.detours.pop().map(|it| format!("pass the {} `{}` itself", it.kind, it.target.display()));
            let help = detour.as_deref().unwrap_or(usual);
            self.push_error(code::NO_OBJECT, &name, "the directory contains no YAML or JSON files", help);
        }
    }

    fn report_walk_limit(&mut self, name: &str, error: &DirWalkLimitError) {
        let help = "pass only the directory that contains the manifests, or pass the files directly";
        match error {
            DirWalkLimitError::TooManyEntries => {
                let text = format!("the directory contains more than {MAX_ENTRIES} files and subdirectories");
                self.push_error(config_code::TOO_MUCH, name, text, help);
            }
            DirWalkLimitError::TooDeep(path) => {
                let text = format!("directories are nested more than {MAX_LEVELS} levels deep");
                self.push_error(config_code::TOO_MUCH, &path.display().to_string(), text, help);
            }
        }
    }

    pub(super) fn read_file(&mut self, path: &Path, named_by_user: bool) {
        let name = path.display().to_string();
        // Check the file type first, because opening a device can block. A pipe that the user named is still opened.
        let metadata = fs::metadata(path);
        if metadata.as_ref().is_ok_and(|metadata| is_device(metadata.file_type())) {
            let help = "use `-` to read from standard input";
            return self.push_error(config_code::UNREADABLE, &name, "this path is a device, not a regular file", help);
        }
        let size = metadata.map_or(0, |metadata| metadata.len());
        if self.total_bytes.saturating_add(size) > MAX_BYTES {
            return self.report_file_too_large(&name);
        }
        let mut bytes = Vec::with_capacity(size as usize);
        let left = MAX_BYTES - self.total_bytes;
        match File::open(path).and_then(|file| file.take(left + 1).read_to_end(&mut bytes)) {
            Err(error) => self.push_error(config_code::UNREADABLE, &name, format!("cannot read the file: {error}"), ""),
            Ok(read) if read as u64 > left => self.report_file_too_large(&name),
            Ok(_) => self.parse_file_contents(name, bytes, named_by_user),
        }
    }

    fn report_file_too_large(&mut self, name: &str) {
        let text = format!("the input exceeds the import limit of {} MiB in total", MAX_BYTES >> 20);
        let help =
            "export fewer kinds; `rollproof import --print-command` prints a kubectl command for the relevant ones";
        self.push_error(config_code::TOO_MUCH, name, text, help);
    }

    fn read_stdin(&mut self, stdin: &mut dyn Read) {
        let (mut bytes, left) = (Vec::new(), MAX_BYTES - self.total_bytes);
        let read = stdin.take(STDIN_SNIFF_BYTES as u64).read_to_end(&mut bytes).and_then(|read| {
            match read < STDIN_SNIFF_BYTES {
                true => Ok(true),
                false if !names_a_kind(&bytes) => Ok(false),
                false => stdin.take(left + 1 - STDIN_SNIFF_BYTES as u64).read_to_end(&mut bytes).map(|_| true),
            }
        });
        match read {
            Err(error) => {
                self.push_error(config_code::UNREADABLE, STDIN_NAME, format!("cannot read standard input: {error}"), "")
            }
            Ok(false) => {
                let text =
                    format!("no Kubernetes objects found in the first {} MiB of the input", STDIN_SNIFF_BYTES >> 20);
                self.push_error(code::NO_OBJECT, STDIN_NAME, text, EXPORT_AS_YAML_HELP_TEXT);
            }
            Ok(true) if bytes.len() as u64 > left => self.report_file_too_large(STDIN_NAME),
            Ok(true) => self.parse_file_contents(STDIN_NAME.to_owned(), bytes, true),
        }
    }

    /// Parses the contents of one file. `named_by_user` is false for a file that was found in a directory.
    pub(crate) fn parse_file_contents(&mut self, name: String, bytes: Vec<u8>, named_by_user: bool) {
        self.total_bytes += bytes.len() as u64;
        self.file_names.push(name.clone());
        if let Some(tool) = encrypted::tool_of_file(&bytes) {
            return self.messages.push(encrypted::message(&name, tool, named_by_user));
        }
        let text = match decode_text(&name, &bytes, named_by_user) {
            Ok(Some(text)) => text,
            Ok(None) => return self.skip_non_manifest(name),
            Err(error) => return self.messages.push(error),
        };
        if !named_by_user && text.starts_with(kustomize::ADVICE_HEADER) {
            let reason = GENERATED_PATCH_REASON;
            return self.skipped.push(SkippedFile { name, reason, is_noteworthy: false });
        }
        if let Some(stand_in) = StandIn::of_checkout(&text) {
            return self.report_stand_in(&name, stand_in, named_by_user);
        }
        if terraform::is_terraform_file(&name, &text) {
            match self.add_terraform_file(&name, &text) {
                true => {}
                false if named_by_user && !terraform::has_terraform_extension(Path::new(&name)) => {
                    let help = "pass the plan or state of the configuration that defines the cluster";
                    let text = "this Terraform output has no cluster or node pool of EKS, GKE or AKS";
                    self.push_error(code::NO_OBJECT, &name, text, help);
                }
                false => {
                    let reason = "Terraform without a cluster";
                    self.skipped.push(SkippedFile { name, reason, is_noteworthy: named_by_user });
                }
            }
            return;
        }
        if !named_by_user && unrendered::has_template_extension(&name) {
            return match looks_like_manifest(&text) {
                true => self.add_template(unrendered::template_file_warning(&name), name, &text, false),
                false => self.skip_non_manifest(name),
            };
        }
        let is_expected = || {
            let is_kustomization =
                kustomize::KUSTOMIZATION_FILE_NAMES.iter().any(|known| Path::new(&name).ends_with(known));
            named_by_user || is_kustomization || looks_like_manifest(&text) || parse::is_kubectl_text(&text)
        };
        match parse::parse_manifest_file(&name, &text) {
            Ok(parsed) if self.documents.len() + parsed.documents.len() > MAX_DOCUMENTS => {
                self.messages.push(parse::too_many_documents_error(&name));
            }
            Ok(parsed) => self.add_documents(name, &text, parsed, named_by_user),
            Err(FileParseFailure::UnrenderedTemplate { location: place })
                if is_expected() || unrendered::has_top_level_action(&text) =>
            {
                self.add_template(unrendered::template_warning(&place, &text), name, &text, named_by_user);
            }
            Err(FileParseFailure::Invalid(error)) if is_expected() => self.messages.push(error),
            Err(FileParseFailure::UnrenderedTemplate { .. } | FileParseFailure::Invalid(_)) => {
                match StandIn::of_output(&name, &text, &[]) {
                    Some(stand_in) => self.report_stand_in(&name, stand_in, false),
                    None => self.skip_non_manifest(name),
                }
            }
        }
    }

    /// Reports a template, unless it was found in a directory and all its kinds are readable and irrelevant.
    fn add_template(&mut self, warning: Message, name: String, text: &str, named_by_user: bool) {
        if !named_by_user && has_only_irrelevant_kinds(text) {
            let reason = "a template of objects that do not affect an upgrade";
            self.skipped.push(SkippedFile { name, reason, is_noteworthy: false });
        } else {
            self.unread_contents.insert(name, Fingerprint::of_text(text));
            self.messages.push(warning);
        }
    }

    /// Removes the documents that SOPS encrypted, unless their kind is readable and irrelevant. Returns whether there
    /// were any.
    fn report_sops(&mut self, name: &str, documents: &mut Vec<YamlNode>, named_by_user: bool) -> bool {
        let count = documents.len();
        documents.retain(|node| {
            let header = node.root().text_at("apiVersion").zip(node.root().text_at("kind"));
            !encrypted::is_sops_object(node) || header.is_some_and(|(api, kind)| is_irrelevant(api, kind))
        });
        if documents.len() < count {
            let is_argument = named_by_user && !name.ends_with(RENDERED_SUFFIX);
            self.messages.push(encrypted::message(name, "SOPS", is_argument));
        }
        documents.len() < count
    }

    /// Adds the parsed YAML or JSON documents of the most recently registered input file.
    fn add_documents(&mut self, name: String, text: &str, mut parsed: ParsedFile, named_by_user: bool) {
        if self.report_sops(&name, &mut parsed.documents, named_by_user) && parsed.documents.is_empty() {
            return;
        }
        let file = self.file_names.len() as u32 - 1;
        let (first, known_kustomizations) = (self.documents.len(), self.kustomizations.len());
        for mut node in parsed.documents.into_iter().filter(|node| !node.is_null()) {
            if internal_format::is_k8s_go_struct_dump(&node) {
                node = internal_format::to_versioned(node);
            }
            if let Some(kustomization) = Kustomization::from_document(node.root(), &name, text) {
                self.kustomizations.push(kustomization);
                self.unread_contents.insert(name.clone(), Fingerprint::of_text(text));
                continue;
            }
            self.documents.push(Document { file_index: file, node });
        }
        self.add_gitops_resources(&name, text, first);
        let documents = &self.documents[first..];
        let has_objects = FlattenedObjects::from_documents(documents).has_object_or_list();
        if !has_objects && known_kustomizations == self.kustomizations.len() {
            return self.add_file_without_objects(name, text, first, named_by_user);
        }
        self.check_other_documents(&name, first);
        if text.len() <= MAX_TEXT_BYTES {
            self.digests.insert(file, blake3::hash(text.as_bytes()));
        }
        self.file_names.read_origins(file, text);
        for (line, comment) in comments::on_counts(text) {
            self.count_comments.insert(Location { file, line }, comment.to_owned());
        }
        if !text.trim_end().ends_with([']', '}']) {
            let line = text.trim_end().lines().count() as u32;
            self.block_yaml_ends.insert(file, BlockStyleYamlLastLine { line, has_final_newline: text.ends_with('\n') });
        }
        self.messages.extend(parsed.duplicate_keys.into_iter().map(|duplicate| duplicate_warning(&name, duplicate)));
    }
}

fn duplicate_warning(file: &str, duplicate: DuplicateKey) -> Message {
    let key = duplicate.key.map(|key| format!(" `{key}`")).unwrap_or_default();
    let place = format!("{file}:{}", duplicate.line);
    if !duplicate.precedes_merge {
        return Message::warning(config_code::DUPLICATE, place, format!("duplicate key{key}; the last value is used"));
    }
    let text =
        format!("a later merge key (`<<`) has another value for the key{key}; kubectl uses that, and kustomize not");
    Message::warning(code::UNREAD_FILE, place, text).with_help("move the merge key to the top of its mapping")
}

fn chart_fingerprint(folder: &Path) -> Fingerprint {
    let mut fingerprint = Fingerprint::default();
    detours::manifest_texts(folder).for_each(|(_, text)| fingerprint.add(&without_version_lines(&text)));
    fingerprint
}

fn has_yaml_extension(name: &str) -> bool {
    Path::new(name).extension().is_some_and(|it| it.eq_ignore_ascii_case("yaml") || it.eq_ignore_ascii_case("yml"))
}

/// The error for an argument without objects. It may be a failed export of what decides the verdict.
fn unusable_argument_error(name: &str, text: &str, contents: Option<&str>) -> Message {
    let problem = match contents {
        _ if text.trim().is_empty() => format!("{NO_OBJECTS}: it is empty"),
        Some(what) => format!("{NO_OBJECTS}: it holds {what}"),
        None => NO_OBJECTS.to_owned(),
    };
    let help = match Path::new(name).extension().is_some_and(|it| it == "toml") {
        true => "pass a facts file with --facts, a profile with --profile, and a scenario on its own",
        false => "export it again, with `kubectl get -o yaml` or `terraform show -json`, or leave it out",
    };
    Message::error(code::NO_OBJECT, name, problem).with_help(help)
}

/// Returns `None` for text in another encoding that was found in a directory and is not a manifest.
fn decode_text<'a>(name: &str, bytes: &'a [u8], named_by_user: bool) -> Result<Option<Cow<'a, str>>, Message> {
    match decode(bytes) {
        // Concatenated files can have a byte order mark at the start of any line.
        Ok(text) if text.contains("\n\u{feff}") => Ok(Some(text.replace("\n\u{feff}", "\n").into())),
        Ok(text) => Ok(Some(text)),
        // A binary file shows no keys, so it may be a manifest.
        Err(error) if named_by_user || bytes.contains(&0) || looks_like_manifest(&error.lossy) => {
            let line = error.lossy[..error.range.start].split('\n').count();
            let message = Message::error(config_code::ENCODING, format!("{name}:{line}"), error.to_string());
            Err(message.with_help(ENCODING_HELP))
        }
        Err(_) => Ok(None),
    }
}

/// Whether the file is a device: a terminal, a disk or an endless source such as `/dev/zero`.
#[cfg(unix)]
fn is_device(kind: fs::FileType) -> bool {
    use std::os::unix::fs::FileTypeExt;
    kind.is_char_device() || kind.is_block_device()
}
#[cfg(not(unix))]
fn is_device(_: fs::FileType) -> bool {
    false
}

/// Returns the objects that pass the filters, sorted by `ObjectId` so that the order of the files does not affect the
/// scenario. Several definitions of one object stay in file order.
pub(crate) fn filtered_sorted_objects<'a>(files: &'a InputFiles, filters: &ObjectFilter) -> Vec<Object<'a>> {
    let mut all = FlattenedObjects::from_documents(&files.documents).objects;
    all.retain(|object| filters.includes_object(object, &files.file_names[object.yaml.file_index as usize]));
    all.dyn_sort_by_key(Object::identity);
    all
}
