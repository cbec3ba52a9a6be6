//! Parses the text of one file, and distinguishes a syntax error from an unrendered template.

use super::json;
use super::message::{Message, code};
use super::node::Node;
use super::pieces::{Piece, pieces, without_messages};
use super::sniff::looks_like_manifest;
use super::unrendered;
use super::yaml::{self, DuplicateKey, Fault, MAX_DOCUMENTS, MAX_WIDTH};
use crate::config::code as config_code;

/// The remedy for input that is not in a machine-readable format.
pub(super) const EXPORT_HELP: &str =
    "export objects with `kubectl get -o yaml`; `rollproof import --print-command` prints the full command";

/// How kubectl starts the line that reports a failed request, such as a kind that RBAC denies.
const SERVER_ERROR: &str = "Error from server";

/// The contents of a file that parses.
#[derive(Debug, Default)]
pub(super) struct Parsed {
    pub(super) documents: Vec<Node>,
    pub(super) duplicate_keys: Vec<DuplicateKey>,
}

/// Why a file does not parse.
#[derive(Debug)]
pub(super) enum Unparsed {
    /// The file is a template. `place` is `FILE:LINE:COLUMN` of the first action that is not valid YAML.
    Template { place: String },
    /// The file is damaged or exceeds a limit.
    Invalid(Message),
}

/// Parses all YAML and JSON documents in `text`. `name` identifies the file in messages.
pub(super) fn parse(name: &str, text: &str) -> Result<Parsed, Unparsed> {
    let pieces = pieces(text);
    if pieces.len() > MAX_DOCUMENTS {
        return Err(Unparsed::Invalid(too_many_documents(name)));
    }
    if unrendered::is_table(text) && !looks_like_manifest(text) {
        let text = "the input is kubectl table output, not YAML or JSON";
        return Err(Unparsed::Invalid(Message::error(code::NO_OBJECT, name, text).help(EXPORT_HELP)));
    }
    // Check for conflict markers and kubectl errors first, because in some positions they are valid YAML.
    if let Some(error) = pieces.iter().find_map(|piece| foreign_line(name, *piece)) {
        return Err(Unparsed::Invalid(error));
    }
    let mut parsed = Parsed::default();
    for piece in pieces {
        let more = parse_piece(piece).map_err(|fault| explain(name, text, piece.start + fault.offset(), &fault))?;
        parsed.documents.extend(more.documents);
        parsed.duplicate_keys.extend(more.duplicate_keys);
    }
    Ok(parsed)
}

/// The error for input with more than [`MAX_DOCUMENTS`] documents.
pub(super) fn too_many_documents(place: &str) -> Message {
    let text = format!("the input exceeds the import limit of {MAX_DOCUMENTS} YAML or JSON documents");
    Message::error(config_code::TOO_MUCH, place, text).help("export fewer namespaces or kinds, or omit this file")
}

/// Whether the text is what `kubectl get` prints instead of objects: a table or an error.
pub(super) fn is_failed_export(text: &str) -> bool {
    unrendered::is_table(text) || text.starts_with(SERVER_ERROR)
}

/// Reports the first Git conflict marker or kubectl error in a segment of the file.
fn foreign_line(name: &str, piece: Piece<'_>) -> Option<Message> {
    let is_marker = |line: &str| line.starts_with("<<<<<<<") || line.starts_with(">>>>>>>") || line == "=======";
    let mut lines = piece.text.lines().zip(piece.line..);
    let (line, number) = lines.find(|(line, _)| is_marker(line) || line.starts_with(SERVER_ERROR))?;
    let (text, help) = match is_marker(line) {
        true => ("the file contains a Git conflict marker", "resolve the merge conflict"),
        false => (
            "kubectl reported an error from the API server here, so the export is incomplete",
            "fix that error and export the objects again",
        ),
    };
    Some(Message::error(config_code::SYNTAX, format!("{name}:{number}"), text).help(help))
}

fn parse_piece(piece: Piece<'_>) -> Result<Parsed, Fault> {
    let mut duplicate_keys = Vec::new();
    if piece.text.starts_with(['{', '['])
        && let Some(value) = json::value(piece.text, piece.line, &mut duplicate_keys)
    {
        return Ok(Parsed { documents: vec![value?], duplicate_keys });
    }
    let parse_yaml = |text: &str| {
        let mut duplicate_keys = Vec::new();
        yaml::documents(text, piece.line, &mut duplicate_keys).map(|documents| Parsed { documents, duplicate_keys })
    };
    parse_yaml(piece.text).or_else(|fault| {
        // `kubectl get 2>&1` mixes warnings with the objects.
        let cleaned = matches!(fault, Fault::Syntax { .. }).then(|| without_messages(piece.text)).flatten();
        cleaned.map_or(Err(fault), |text| parse_yaml(&text))
    })
}

/// Converts a parse error at byte `offset` of the file into a message, or recognizes the file as a template.
fn explain(name: &str, text: &str, offset: usize, fault: &Fault) -> Unparsed {
    let offset = (0..=offset.min(text.len())).rev().find(|at| text.is_char_boundary(*at)).unwrap_or(0);
    let line_start = text[..offset].rfind('\n').map_or(0, |newline| newline + 1);
    let (line, column) = (text[..offset].matches('\n').count() + 1, text[line_start..offset].chars().count() + 1);
    let place = format!("{name}:{line}:{column}");
    Unparsed::Invalid(match fault {
        Fault::Copies { .. } => {
            Message::error(config_code::TOO_MUCH, place, "YAML aliases expand to more data than the import limit")
                .help("replace the aliases with the values that they refer to")
        }
        Fault::Width { .. } => {
            let text = format!("a list or mapping has more than {MAX_WIDTH} entries, which exceeds the import limit");
            Message::error(config_code::TOO_MUCH, place, text)
                .help("omit this file; it is unlikely to be a Kubernetes manifest")
        }
        Fault::Documents { .. } => too_many_documents(&place),
        Fault::Template { .. } | Fault::Syntax { .. } if unrendered::is_template(text, line_start) => {
            return Unparsed::Template { place };
        }
        Fault::Template { .. } => Message::error(
            config_code::SYNTAX,
            place,
            "invalid manifest: expected a key, but found a YAML mapping or list",
        ),
        Fault::Syntax { message, .. } => {
            // Text copied from a web page often contains no-break spaces, which look like indentation.
            let help = match text[line_start..].lines().next().is_some_and(|line| line.contains('\u{a0}')) {
                true => "this line contains a no-break space (U+00A0); replace it with a regular space",
                false => "fix the syntax at or near this line; if the file is truncated, restore it",
            };
            Message::error(config_code::SYNTAX, place, format!("invalid YAML: {message}")).help(help)
        }
    })
}
