//! Recognizes a file that stands for manifests which cannot be read from it, as opposed to another tool's
//! configuration. Skipping it could hide the object that blocks an upgrade.

use std::path::Path;

use super::sniff::is_truncated_header;
use super::tree::YamlRef;

/// How a Git LFS pointer starts. Source: git-lfs `docs/spec.md`.
const LFS_POINTER_START: &str = "version https://git-lfs.github.com/spec/";
/// The longest path that is taken for the target of a link, in bytes. An estimate.
pub(crate) const MAX_LINK_BYTES: usize = 1024;
/// The lower-case words with which programs start a line that reports a problem. An estimate.
const ERROR_LABELS: [&str; 5] = ["error", "fatal", "panic", "usage", "warning"];
/// Lower-case parts of the errors of shells and HTTP servers, which have no such label. An estimate.
const ERROR_PHRASES: [&str; 9] = [
    "bad credentials",
    "could not",
    "denied",
    "forbidden",
    "no such file",
    "not found",
    "rate limit",
    "unable to",
    "unauthorized",
];
/// The keys that accompany the error in the JSON of an HTTP API. An estimate.
const ERROR_DETAILS: [&str; 6] = ["code", "documentation_url", "error_description", "message", "status", "statusCode"];
/// The directories of an Ansible role, whose `main.yml` is often empty, and those of Helm values and Ansible variables.
const ROLE_DIRECTORIES: [&str; 4] = ["defaults", "handlers", "meta", "vars"];
const SETTINGS_DIRECTORIES: [&str; 3] = ["group_vars", "host_vars", "values"];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum StandIn {
    /// What a failed `helm template > FILE` leaves.
    Empty,
    /// An error message, a web page or other prose.
    Message,
    /// A symbolic link that Git wrote as text.
    Link,
    LfsPointer,
}

impl StandIn {
    /// Recognizes what Git leaves in the place of any kind of file.
    pub(crate) fn of_checkout(text: &str) -> Option<StandIn> {
        if text.starts_with(LFS_POINTER_START) {
            return Some(StandIn::LfsPointer);
        }
        is_link_target(text).then_some(StandIn::Link)
    }

    /// Recognizes what a failed command leaves. `documents` are empty if the text does not parse.
    pub(crate) fn of_output(name: &str, text: &str, documents: &[YamlRef<'_>]) -> Option<StandIn> {
        if matches!(text.trim(), "" | "null") {
            return (!holds_settings(Path::new(name))).then_some(StandIn::Empty);
        }
        let is_message = match documents {
            [] => starts_with_message(text),
            _ => documents.iter().all(|document| is_prose(*document) || is_error(*document)),
        };
        is_message.then_some(StandIn::Message)
    }

    pub(crate) const fn problem(self) -> &'static str {
        match self {
            StandIn::Empty => "this file is empty, as after a failed rendering or export",
            StandIn::Message => "this file has an error message or other text in the place of manifests",
            StandIn::Link => "this file is a symbolic link that Git wrote as text",
            StandIn::LfsPointer => "this file is a Git LFS pointer",
        }
    }

    pub(crate) const fn remedy(self) -> &'static str {
        match self {
            StandIn::Empty | StandIn::Message => "write it again",
            StandIn::Link => "check it out with core.symlinks=true",
            StandIn::LfsPointer => "run `git lfs pull`",
        }
    }
}

/// Whether the text is only a path, as in a symbolic link that Git checks out with `core.symlinks=false`.
fn is_link_target(text: &str) -> bool {
    let path = text.trim_end();
    let is_plain = !path.contains(['\n', ':', '#', '{', '[', '<', '"', '\'', '=', ',']);
    let is_path = path.starts_with("../") || !path.contains(' ') && path.contains(char::is_alphabetic);
    let names_file = path.contains('/') || [".yaml", ".yml", ".json", ".tf"].iter().any(|it| path.ends_with(it));
    is_plain && is_path && names_file && !path.starts_with("//") && path.len() <= MAX_LINK_BYTES
}

/// Whether the path is one for Helm values or Ansible variables, where an empty file is usual.
fn holds_settings(path: &Path) -> bool {
    let stem = path.file_stem().unwrap_or_default().to_string_lossy().to_lowercase();
    let parent = path.parent().and_then(Path::file_name).unwrap_or_default().to_string_lossy();
    let is_in_role = stem == "main" && ROLE_DIRECTORIES.contains(&&*parent);
    stem.split(['-', '_', '.']).any(|word| word == "values") || is_in_role || SETTINGS_DIRECTORIES.contains(&&*parent)
}

/// Whether text that has no documents starts like a program's message or a web page, and not like YAML or JSON.
fn starts_with_message(text: &str) -> bool {
    let is_content = |line: &&str| !line.is_empty() && !line.starts_with(['#', '%']) && !line.starts_with("---");
    let Some(line) = text.lines().map(str::trim).find(is_content) else { return false };
    if line.starts_with('<') {
        return !line.starts_with("<<") && !line.starts_with("<%");
    }
    if !line.starts_with(|c: char| c.is_alphanumeric() || c == '/' || c == '.') || line.starts_with("//") {
        return false;
    }
    match line.split_once(": ") {
        Some((label, rest)) => label.contains([' ', ':']) || reports_error(label, rest),
        None => line.contains(' ') && !line.ends_with(':'),
    }
}

fn reports_error(key: &str, value: &str) -> bool {
    let is_http_status = key.parse().is_ok_and(|status: u16| (400..600).contains(&status));
    let value = value.to_lowercase();
    is_http_status
        || ERROR_LABELS.iter().any(|label| key.eq_ignore_ascii_case(label))
        || ERROR_PHRASES.iter().any(|phrase| value.contains(phrase))
}

/// Whether a document is plain text, other than a number, a version, a switch or a damaged object, which is an error.
fn is_prose(document: YamlRef<'_>) -> bool {
    let is_value = |text: &str| {
        let is_number = text.trim_start_matches('v').starts_with(|c: char| c.is_ascii_digit()) && !text.contains(' ');
        is_number || document.is_quoted() || document.as_bool().is_some()
    };
    document.text().is_some_and(|text| !is_value(text) && !is_truncated_header(text) && !text.contains("apiVersion"))
}

/// Whether a document among objects says that some are missing. After a warning, a program still prints them all.
pub(crate) fn is_failure(document: YamlRef<'_>) -> bool {
    is_error(document) && !document.map_entries().all(|(key, _)| key.eq_ignore_ascii_case("warning"))
}

/// Whether a document is an error message that happens to be a valid mapping, such as `404: Not Found`.
fn is_error(document: YamlRef<'_>) -> bool {
    if document.text_at("kind") == Some("Status") {
        return document.text_at("status") == Some("Failure");
    }
    let is_report = |(key, value): (&str, YamlRef<'_>)| value.text().is_some_and(|text| reports_error(key, text));
    let is_part = |(key, value): (&str, YamlRef<'_>)| is_report((key, value)) || ERROR_DETAILS.contains(&key);
    document.map_entries().any(is_report) && document.map_entries().all(is_part)
}
