//! Splits a file into segments that can be parsed separately: single JSON values and YAML streams.
//!
//! `kubectl cluster-info dump` writes objects without separators and puts container logs between them, and redirected
//! `kubectl get` output can start with warnings.

/// A segment of a file that is one YAML stream or one JSON value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct FileSegment<'t> {
    pub(crate) text: &'t str,
    pub(crate) byte_offset: usize,
    /// The number of the segment's first line, starting at 1.
    pub(crate) first_line: u32,
}

/// The markers around each container's logs in `kubectl cluster-info dump`. Source: kubectl
/// `pkg/cmd/clusterinfo/clusterinfo_dump.go`.
const CONTAINER_LOG_MARKERS: (&str, &str) = ("==== START logs", "==== END logs");

/// The line after which `helm install --dry-run` prints the free-form notes of a chart.
const HELM_NOTES_HEADING: &str = "NOTES:";

/// Splits a text into YAML and JSON segments, and skips container logs and Helm notes.
pub(crate) fn split_segments(text: &str) -> Vec<FileSegment<'_>> {
    let mut cutter = SegmentSplitter { text, offset: 0, line: 1, segments: Vec::new() };
    while cutter.offset < text.len() {
        cutter.split_next_segment();
    }
    cutter.segments
}

struct SegmentSplitter<'t> {
    text: &'t str,
    offset: usize,
    line: u32,
    segments: Vec<FileSegment<'t>>,
}

impl SegmentSplitter<'_> {
    fn split_next_segment(&mut self) {
        let rest = &self.text[self.offset..];
        let content = rest.trim_start();
        let blank = &rest[..rest.len() - content.len()];
        // Skip leading whitespace, but keep the indentation of the first YAML line, because it is significant.
        let is_yaml = !content.is_empty() && !content.starts_with(['{', '[']);
        let skipped = if is_yaml { blank.rfind('\n').map_or(0, |newline| newline + 1) } else { blank.len() };
        if skipped > 0 {
            self.skip_bytes(skipped);
        } else if is_helm_notes(rest) {
            self.skip_bytes(end_of_helm_notes(rest));
        } else if rest.starts_with(CONTAINER_LOG_MARKERS.0) {
            let end = rest.find(CONTAINER_LOG_MARKERS.1).map_or(rest.len(), |end| end_of_line(rest, end));
            self.skip_bytes(end);
        } else if rest.starts_with(['{', '[']) {
            self.take_segment(end_of_json(rest));
        } else {
            self.take_segment(end_of_yaml(rest));
        }
    }

    fn take_segment(&mut self, length: usize) {
        let text = &self.text[self.offset..self.offset + length];
        self.segments.push(FileSegment { text, byte_offset: self.offset, first_line: self.line });
        self.skip_bytes(length);
    }

    fn skip_bytes(&mut self, length: usize) {
        let passed = &self.text.as_bytes()[self.offset..self.offset + length];
        self.line += passed.iter().filter(|byte| **byte == b'\n').count() as u32;
        self.offset += length;
    }
}

fn is_helm_notes(text: &str) -> bool {
    text.strip_prefix(HELM_NOTES_HEADING)
        .is_some_and(|rest| rest.lines().next().is_none_or(|rest| rest.trim().is_empty()))
}

/// Returns the offset at which Helm's notes end: the end of the text, or a `---` that starts an appended manifest.
fn end_of_helm_notes(text: &str) -> usize {
    let starts_manifest = |at: &usize| {
        let mut lines = text[*at..].lines();
        let is_header = |line: &str| ["# Source: ", "apiVersion:", "kind:"].iter().any(|start| line.starts_with(start));
        lines.next() == Some("---") && lines.next().is_some_and(is_header)
    };
    text.match_indices("\n---").map(|(at, _)| at + 1).find(starts_manifest).unwrap_or(text.len())
}

fn end_of_line(text: &str, from: usize) -> usize {
    text[from..].find('\n').map_or(text.len(), |end| from + end + 1)
}

/// Returns the offset after the bracket that closes the text's first one, or the text's length if it is unclosed.
fn end_of_json(text: &str) -> usize {
    let (bytes, mut depth, mut at) = (text.as_bytes(), 0_usize, 0);
    while let Some(byte) = bytes.get(at) {
        match byte {
            b'"' => at = end_of_json_string(bytes, at + 1),
            b'{' | b'[' => depth += 1,
            b'}' | b']' => {
                depth -= 1;
                if depth == 0 {
                    return at + 1;
                }
            }
            _ => {}
        }
        at += 1;
    }
    text.len()
}

/// Returns the offset of the quote that closes a JSON string, searching from `offset`.
fn end_of_json_string(bytes: &[u8], mut offset: usize) -> usize {
    while let Some(byte) = bytes.get(offset) {
        match byte {
            b'"' => return offset,
            b'\\' => offset += 2,
            _ => offset += 1,
        }
    }
    bytes.len()
}

/// Returns the offset at which a YAML stream ends: the first line that starts JSON, container logs or Helm notes, or
/// that starts a second object without `---`, as in the output of `cat *.yaml`.
fn end_of_yaml(text: &str) -> usize {
    const MANIFEST_HEADER_KEYS: [&str; 2] = ["apiVersion:", "kind:"];
    let (mut at, mut seen) = (0, [false; 2]);
    while at < text.len() {
        let rest = &text[at..];
        let starts_logs = rest.starts_with(CONTAINER_LOG_MARKERS.0);
        if at > 0 && (rest.starts_with('{') || starts_logs || is_helm_notes(rest)) {
            return at;
        }
        if rest.starts_with("---") {
            seen = [false; 2];
        }
        for (key, seen) in MANIFEST_HEADER_KEYS.iter().zip(&mut seen) {
            if rest.starts_with(key) && std::mem::replace(seen, true) {
                return at;
            }
        }
        at += end_of_line(rest, 0);
    }
    text.len()
}

/// Replaces log messages with spaces, so that lines and byte offsets stay valid. Returns `None` if there are none.
pub(crate) fn blank_out_log_lines(text: &str) -> Option<String> {
    text.lines().any(is_log_message).then(|| {
        let mut kept = String::with_capacity(text.len());
        for line in text.split_inclusive('\n') {
            let content = line.trim_end_matches(['\n', '\r']);
            let blanked = if is_log_message(content) { content.len() } else { 0 };
            kept.extend(std::iter::repeat_n(' ', blanked));
            kept.push_str(&line[blanked..]);
        }
        kept
    })
}

/// Whether a line is a program's log message. A line of under three words never counts, because it may be damaged YAML.
fn is_log_message(line: &str) -> bool {
    const MIN_WORDS_IN_LOG_MESSAGE: usize = 3;
    if !line.starts_with(char::is_alphabetic) || line.split_whitespace().count() < MIN_WORDS_IN_LOG_MESSAGE {
        return false;
    }
    // Treat the line as a log message unless it looks like `key: value` with a one-word key other than `Warning`.
    line.split_once(':').is_none_or(|(key, _)| key.trim_end().contains(' ') || key.eq_ignore_ascii_case("warning"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn concatenated_json_values_are_split_and_container_logs_are_skipped() {
        let text = "{\n \"a\": \"}{\\\"\"\n}\n{}\n==== START logs for x ====\n{\"level\":\"info\"}\n==== END logs for x ====\n[1]\n";
        let found: Vec<(&str, u32)> = split_segments(text).iter().map(|piece| (piece.text, piece.first_line)).collect();
        assert_eq!(found, [("{\n \"a\": \"}{\\\"\"\n}", 1), ("{}", 4), ("[1]", 8)]);
    }

    #[test]
    fn yaml_segment_ends_at_a_line_that_starts_json() {
        let found: Vec<&str> =
            split_segments("Warning: old\n{\"a\": 1}\na: {b: 1}\n---\nc: 2\n").iter().map(|piece| piece.text).collect();
        assert_eq!(found, ["Warning: old\n", "{\"a\": 1}", "a: {b: 1}\n---\nc: 2\n"]);
    }

    #[test]
    fn yaml_files_concatenated_without_a_separator_are_split() {
        let text = "apiVersion: v1\nkind: A\nkind: B\napiVersion: v1\n---\napiVersion: v1\nkind: C\n";
        let found: Vec<&str> = split_segments(text).iter().map(|piece| piece.text).collect();
        assert_eq!(found, ["apiVersion: v1\nkind: A\n", "kind: B\napiVersion: v1\n---\napiVersion: v1\nkind: C\n"]);
    }

    #[test]
    fn blanking_log_messages_preserves_lines_and_offsets() {
        let text = "E1218 10:00:00 memcache.go:265] couldn't get\nError from server\napiVersion: v1\nitems:\n- a\n";
        let kept = blank_out_log_lines(text).expect("the text has two log lines");
        assert_eq!(kept.lines().map(str::trim).collect::<Vec<_>>(), ["", "", "apiVersion: v1", "items:", "- a"]);
        assert_eq!(kept.len(), text.len());
        assert_eq!(blank_out_log_lines("kind Pod\nspe\n"), None);
    }
}
