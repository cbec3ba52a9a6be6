//! Parses the text of one file, and distinguishes a syntax error from an unrendered template.

use super::segments::{FileSegment, blank_out_log_lines, split_segments};
use super::sniff::looks_like_manifest;
use super::tree::YamlNode;
use super::yaml::{self, DuplicateKey, MAX_DOCUMENTS, MAX_WIDTH, YamlParseError};
use super::{json, unrendered};
use crate::config::code as config_code;
use crate::import::message::{Message, code};

/// The help text for input that is not in a machine-readable format.
pub(crate) const EXPORT_AS_YAML_HELP_TEXT: &str =
    "export objects with `kubectl get -o yaml`; `rollproof import --print-command` prints the full command";

/// How kubectl starts the line that reports a failed request, such as a kind that RBAC denies.
const KUBECTL_SERVER_ERROR_PREFIX: &str = "Error from server";

#[derive(Debug, Default)]
pub(crate) struct ParsedFile {
    pub(crate) documents: Vec<YamlNode>,
    pub(crate) duplicate_keys: Vec<DuplicateKey>,
}

#[derive(Debug)]
pub(crate) enum FileParseFailure {
    /// The file is an unrendered template. `location` is `FILE:LINE:COLUMN` of the first `{{ }}` that is not valid
    /// YAML.
    UnrenderedTemplate { location: String },
    /// The file is damaged or exceeds a limit.
    Invalid(Message),
}

/// Parses all YAML and JSON documents in `text`. `file_name` identifies the file in messages.
pub(crate) fn parse_manifest_file(file_name: &str, text: &str) -> Result<ParsedFile, FileParseFailure> {
    let segments = split_segments(text);
    if segments.len() > MAX_DOCUMENTS {
        return Err(FileParseFailure::Invalid(too_many_documents_error(file_name)));
    }
    if unrendered::is_kubectl_table(text) && !looks_like_manifest(text) {
        let text = "the input is kubectl table output, not YAML or JSON";
        return Err(FileParseFailure::Invalid(
            Message::error(code::NO_OBJECT, file_name, text).with_help(EXPORT_AS_YAML_HELP_TEXT),
        ));
    }
    // Check for conflict markers and kubectl errors first, because in some positions they are valid YAML.
    if let Some(error) = segments.iter().find_map(|segment| find_stray_output(file_name, *segment)) {
        return Err(FileParseFailure::Invalid(error));
    }
    let mut parsed = ParsedFile::default();
    for segment in segments {
        let more = parse_segment(segment)
            .map_err(|fault| describe_parse_error(file_name, text, segment.byte_offset + fault.offset(), &fault))?;
        parsed.documents.extend(more.documents);
        parsed.duplicate_keys.extend(more.duplicate_keys);
    }
    Ok(parsed)
}

/// Parses YAML as kubectl does, which drops no value and skips no stray line. An error starts with its place.
pub(crate) fn parse_exact(file_name: &str, text: &str) -> Result<Vec<YamlNode>, String> {
    let parsed = yaml::parse_with(text, 1, &mut Vec::new(), true);
    parsed.map_err(|error| match describe_parse_error(file_name, text, error.offset(), &error) {
        FileParseFailure::UnrenderedTemplate { location } => format!("{location}: this is a template; render it first"),
        FileParseFailure::Invalid(message) => format!("{}: {}", message.place, message.text),
    })
}

pub(crate) fn too_many_documents_error(place: &str) -> Message {
    let text = format!("the input exceeds the import limit of {MAX_DOCUMENTS} YAML or JSON documents");
    Message::error(config_code::TOO_MUCH, place, text).with_help("export fewer namespaces or kinds, or omit this file")
}

/// Whether the text is a table or an error message from kubectl.
pub(crate) fn is_kubectl_text(text: &str) -> bool {
    unrendered::is_kubectl_table(text) || text.starts_with(KUBECTL_SERVER_ERROR_PREFIX)
}

/// Reports the first Git conflict marker or kubectl error in a segment of the file.
fn find_stray_output(file_name: &str, segment: FileSegment<'_>) -> Option<Message> {
    let is_marker = |line: &str| line.starts_with("<<<<<<<") || line.starts_with(">>>>>>>") || line == "=======";
    let mut lines = segment.text.lines().zip(segment.first_line..);
    let (line, number) = lines.find(|(line, _)| is_marker(line) || line.starts_with(KUBECTL_SERVER_ERROR_PREFIX))?;
    let (text, help) = match is_marker(line) {
        true => ("the file contains a Git conflict marker", "resolve the merge conflict"),
        false => (
            "kubectl reported an error from the API server here, so the export is incomplete",
            "fix that error and export the objects again",
        ),
    };
    Some(Message::error(config_code::SYNTAX, format!("{file_name}:{number}"), text).with_help(help))
}

fn parse_segment(segment: FileSegment<'_>) -> Result<ParsedFile, YamlParseError> {
    let mut duplicate_keys = Vec::new();
    if segment.text.starts_with(['{', '['])
        && let Some(value) = json::parse_json(segment.text, segment.first_line, &mut duplicate_keys)
    {
        return Ok(ParsedFile { documents: vec![value?], duplicate_keys });
    }
    let parse_yaml = |text: &str| {
        let mut duplicate_keys = Vec::new();
        yaml::parse_documents(text, segment.first_line, &mut duplicate_keys)
            .map(|documents| ParsedFile { documents, duplicate_keys })
    };
    parse_yaml(segment.text).or_else(|error| {
        // `kubectl get 2>&1` mixes warnings with the objects. After a syntax error, retry without such log lines.
        let without_logs =
            matches!(error, YamlParseError::Syntax { .. }).then(|| blank_out_log_lines(segment.text)).flatten();
        without_logs.map_or(Err(error), |text| parse_yaml(&text))
    })
}

/// Names what copying from a web page leaves behind. The parser often fails one line after a no-break space.
fn syntax_help(text: &str, line_start: usize) -> &'static str {
    let line = text[line_start..].lines().next().unwrap_or_default();
    let previous = text[..line_start].lines().next_back().unwrap_or_default();
    if line.starts_with("```") {
        "this line is a Markdown code fence; keep only the YAML between the fences"
    } else if line.contains('\u{a0}') {
        "this line contains a no-break space (U+00A0); replace it with a regular space"
    } else if previous.contains('\u{a0}') {
        "the line before contains a no-break space (U+00A0); replace it with a regular space"
    } else {
        "fix the syntax at or near this line; if the file is truncated, restore it"
    }
}

/// Converts a parse error at byte `offset` of the file into a message, or recognizes the file as a template.
fn describe_parse_error(file_name: &str, text: &str, offset: usize, error: &YamlParseError) -> FileParseFailure {
    let offset = (0..=offset.min(text.len())).rev().find(|at| text.is_char_boundary(*at)).unwrap_or(0);
    let line_start = text[..offset].rfind('\n').map_or(0, |newline| newline + 1);
    let (line, column) = (text[..offset].matches('\n').count() + 1, text[line_start..offset].chars().count() + 1);
    let place = format!("{file_name}:{line}:{column}");
    FileParseFailure::Invalid(match error {
        YamlParseError::TooManyAliasCopies { .. } => {
            Message::error(config_code::TOO_MUCH, place, "YAML aliases expand to more data than the import limit")
                .with_help("replace the aliases with the values that they refer to")
        }
        YamlParseError::TooManyEntries { .. } => {
            let text = format!("a list or mapping has more than {MAX_WIDTH} entries, which exceeds the import limit");
            Message::error(config_code::TOO_MUCH, place, text)
                .with_help("omit this file; it is unlikely to be a Kubernetes manifest")
        }
        YamlParseError::TooManyDocuments { .. } => too_many_documents_error(&place),
        YamlParseError::UnrenderedTemplate { .. } | YamlParseError::Syntax { .. }
            if unrendered::is_template_error(text, line_start) =>
        {
            return FileParseFailure::UnrenderedTemplate { location: place };
        }
        YamlParseError::UnrenderedTemplate { .. } => {
            let text = "invalid manifest: expected a key, but found a YAML mapping or list";
            Message::error(config_code::SYNTAX, place, text)
        }
        YamlParseError::Syntax { message, .. } => {
            let help = syntax_help(text, line_start);
            Message::error(config_code::SYNTAX, place, format!("invalid YAML: {message}")).with_help(help)
        }
    })
}
