//! Parses YAML into trees, with aliases and merge keys expanded. Fields that the import never reads are dropped during
//! parsing, because they make up most of a large cluster's dump.

use std::borrow::Cow;

use granit_parser::{ErrorKind, Event, Options, Parser, ScalarStyle, ScanError, StructureStyle, options};

use super::fingerprint::canonical;
use super::tree::{YamlNode, YamlValue};
use crate::base::{Collect, VecMap};

/// The maximum nesting depth of a YAML or JSON document: three times the greatest depth seen in real manifests.
pub(crate) const MAX_DEPTH: usize = 100;
/// The maximum number of values that expanding the YAML aliases of one file may copy. Real manifests need a few
/// hundred.
pub(crate) const MAX_ALIAS_COPIES: usize = 1_000_000;
/// Limits YAML alias expansion to this many copied bytes per byte of input (estimate). Unlike a fixed limit per file, a
/// ratio also bounds the total over many small files.
const MAX_ALIAS_EXPANSION_RATIO: usize = 200;
/// The number of bytes that YAML aliases may always copy, however short the text is (estimate).
const MIN_ALIAS_BUDGET_BYTES: usize = 256 << 10;
/// The upper limit on bytes that YAML aliases may copy, however long the text is (estimate).
const MAX_ALIAS_COPY_BYTES: usize = 128 << 20;
/// The YAML parser rejects a comment without a space before its `#`, so the text is parsed again after each one is
/// removed. This limits the total bytes parsed in those retries, to a few seconds' work (estimate).
const MAX_REPARSED_BYTES: usize = 128 << 20;

/// The maximum number of entries in one YAML mapping or list of scalars. Real manifests have a few hundred. A list of
/// mappings, such as the `items` of a `List`, may be longer.
pub(crate) const MAX_WIDTH: usize = 100_000;

/// The maximum number of documents in the input. A cluster of 5,000 nodes can have 150,000 pods.
pub(crate) const MAX_DOCUMENTS: usize = 500_000;

/// Keys whose large values do not affect an upgrade and are dropped: field ownership, binary and secret data, CRD
/// schemas, images outside a `status`, and a Node's attached volumes.
const DROPPED_MANIFEST_KEYS: [&str; 6] =
    ["managedFields", "binaryData", "stringData", "openAPIV3Schema", "images", "volumesAttached"];

/// The longest value of a mapping key that is kept, in bytes. A longer one, such as an embedded dashboard, becomes an
/// empty string. List items have no limit, because a container's or hook's `command` can hold a whole script.
const MAX_SCALAR_BYTES: usize = 4096;
/// The most that `kubectl apply` can record of a manifest. Source: the answers of kube-apiserver 1.34.
const MAX_APPLIED_BYTES: usize = 256 << 10;
/// The keys whose values are kept at any length. In a ConfigMap, they configure a service mesh or a release.
const UNLIMITED_SCALAR_KEYS: [&str; 3] = ["mesh", "values", "values.yaml"];
/// The annotation in which `kubectl apply` stores the manifest as JSON. Of a dropped value, the first entry is kept.
pub(crate) const LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";

/// Why a YAML or JSON document could not be parsed. `offset` is in bytes.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum YamlParseError {
    Syntax {
        message: String,
        offset: usize,
    },
    /// An unrendered `{{ }}` template action. The YAML parser sees it as a mapping or list that is used as a key.
    UnrenderedTemplate {
        offset: usize,
    },
    TooManyAliasCopies {
        offset: usize,
    },
    TooManyEntries {
        offset: usize,
    },
    TooManyDocuments {
        offset: usize,
    },
}

impl YamlParseError {
    pub(crate) const fn offset(&self) -> usize {
        let (YamlParseError::Syntax { offset: at, .. }
        | YamlParseError::UnrenderedTemplate { offset: at }
        | YamlParseError::TooManyAliasCopies { offset: at }
        | YamlParseError::TooManyEntries { offset: at }
        | YamlParseError::TooManyDocuments { offset: at }) = self;
        *at
    }
}

/// A key that occurs twice in one mapping. The last value is used, as kubectl does.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct DuplicateKey {
    /// The duplicate key, or `None` if it may be a secret: in `{password:hunter2}`, the missing space makes the value
    /// part of the key.
    pub(crate) key: Option<String>,
    /// The line on which the value of the repeated key starts.
    pub(crate) line: u32,
    /// Whether the second value comes from a merge key. Tools disagree about which of the two wins.
    pub(crate) precedes_merge: bool,
}

/// Parses the documents of a text whose first line has the number `first_line`.
pub(crate) fn parse_documents(
    text: &str,
    first_line: u32,
    duplicate_keys: &mut Vec<DuplicateKey>,
) -> Result<Vec<YamlNode>, YamlParseError> {
    parse_with(text, first_line, duplicate_keys, false)
}

/// With `keeps_all`, no field or long value is dropped.
pub(super) fn parse_with(
    text: &str,
    first_line: u32,
    duplicate_keys: &mut Vec<DuplicateKey>,
    keeps_all: bool,
) -> Result<Vec<YamlNode>, YamlParseError> {
    let (mut text, known) = (Cow::Borrowed(text), duplicate_keys.len());
    let mut retries = MAX_REPARSED_BYTES / text.len().max(1);
    // Kubernetes accepts a comment directly after a quote or bracket, which YAML 1.2 forbids. Only the parser can tell
    // such a comment from a `#` inside a string, so blank out each one that it rejects and parse again.
    loop {
        let builder = YamlTreeBuilder { keeps_all, ..YamlTreeBuilder::new(first_line, duplicate_keys) };
        let error = match parse_yaml_single_attempt(&text, builder)? {
            Ok(documents) => return Ok(documents),
            Err(error) => error,
        };
        let at = error.marker().byte_offset().unwrap_or_default();
        let is_comment = text.get(at..).is_some_and(|rest| rest.starts_with('#'));
        if !(matches!(error.kind(), ErrorKind::CommentNotSeparated) && is_comment && retries > 0) {
            return Err(YamlParseError::Syntax { message: error.info(), offset: at });
        }
        // Overwrite the YAML comment with spaces rather than removing it, so that all byte offsets stay valid.
        let length = text[at..].find(['\n', '\r']).unwrap_or(text.len() - at);
        text.to_mut().replace_range(at..at + length, &" ".repeat(length));
        duplicate_keys.truncate(known);
        retries -= 1;
    }
}

/// Parses documents without dropping any field or long value, and counts their duplicate keys.
pub(crate) fn parse_whole(text: &str) -> Option<(Vec<YamlNode>, usize)> {
    let mut duplicate_keys = Vec::new();
    let builder = YamlTreeBuilder { keeps_all: true, ..YamlTreeBuilder::new(1, &mut duplicate_keys) };
    Some((parse_yaml_single_attempt(text, builder).ok()?.ok()?, duplicate_keys.len()))
}

/// Runs the YAML parser once, without retrying. The outer error is from the tree builder, and the inner error from the
/// parser.
fn parse_yaml_single_attempt(
    text: &str,
    mut builder: YamlTreeBuilder<'_>,
) -> Result<Result<Vec<YamlNode>, ScanError>, YamlParseError> {
    builder.alias_budget.remaining_bytes =
        text.len().saturating_mul(MAX_ALIAS_EXPANSION_RATIO).clamp(MIN_ALIAS_BUDGET_BYTES, MAX_ALIAS_COPY_BYTES);
    for event in Parser::new_from_str_with_options(text, yaml_parser_options()) {
        let (event, span) = match event {
            Ok(event) => event,
            Err(error) => return Ok(Err(error)),
        };
        let at = span.start.byte_offset().unwrap_or_default();
        // Reject a tab before the first key of a block mapping, as Kubernetes does. The YAML parser would count only
        // the spaces before the tab, which can move the key to another level.
        if matches!(event, Event::MappingStart { style: StructureStyle::Block, .. }) && follows_tab_indent(text, at) {
            return Err(YamlParseError::Syntax { message: "a tab is used for indentation".to_owned(), offset: at });
        }
        builder.handle_event(&event, u32::try_from(span.start.line()).unwrap_or(u32::MAX), at)?;
        if builder.documents.len() > MAX_DOCUMENTS {
            return Err(YamlParseError::TooManyDocuments { offset: at });
        }
    }
    Ok(Ok(builder.documents))
}

fn follows_tab_indent(text: &str, byte_offset: usize) -> bool {
    let before = text.get(..byte_offset).unwrap_or_default();
    let rest = before.trim_end_matches([' ', '\t']);
    (rest.is_empty() || rest.ends_with('\n')) && before[rest.len()..].contains('\t')
}

pub(super) fn yaml_parser_options() -> Options {
    options! { emit_comments: false, flow_nesting_limit: MAX_DEPTH, block_nesting_limit: MAX_DEPTH }
}

/// Builds document trees from a stream of parser events.
pub(crate) struct YamlTreeBuilder<'t> {
    first_line: u32,
    duplicate_keys: &'t mut Vec<DuplicateKey>,
    open_collections: Vec<OpenYamlCollection>,
    documents: Vec<YamlNode>,
    anchors: VecMap<usize, YamlNode>,
    alias_budget: AliasCopyBudget,
    /// The nesting depth inside a collection that is being skipped, or 0 outside one.
    skipped_depth: usize,
    keeps_all: bool,
}

struct OpenYamlCollection {
    line: u32,
    anchor_id: usize,
    /// For a mapping, whether the parser expects a key or a key's value next. `None` for a list.
    key: Option<MappingKeyState>,
    items: Vec<YamlNode>,
    entries: Vec<(Box<str>, YamlNode)>,
}

enum MappingKeyState {
    ExpectingKey,
    ExpectingValue(Box<str>),
}

impl<'t> YamlTreeBuilder<'t> {
    pub(crate) fn new(first_line: u32, duplicate_keys: &'t mut Vec<DuplicateKey>) -> YamlTreeBuilder<'t> {
        let (open, done, anchors) = (Vec::new(), Vec::new(), VecMap::new());
        YamlTreeBuilder {
            first_line,
            duplicate_keys,
            open_collections: open,
            documents: done,
            anchors,
            alias_budget: AliasCopyBudget { remaining_values: MAX_ALIAS_COPIES, remaining_bytes: 0 },
            skipped_depth: 0,
            keeps_all: false,
        }
    }

    fn handle_event(&mut self, event: &Event<'_>, line: u32, offset: usize) -> Result<(), YamlParseError> {
        let line = line.saturating_add(self.first_line - 1);
        match event {
            Event::Scalar { value, style, anchor_id, tag, .. } => {
                let is_tagged = tag.as_ref().is_some_and(|tag| tag.core_suffix() == Some("str"));
                let quoted = is_tagged || !matches!(style, ScalarStyle::Plain { .. });
                let text = if is_omitted_yaml_value(*style) { "" } else { value };
                self.add_scalar(text, quoted, line, *anchor_id, offset)
            }
            Event::SequenceStart { anchor_id, .. } => self.begin_collection(false, line, *anchor_id, offset),
            Event::MappingStart { anchor_id, .. } => self.begin_collection(true, line, *anchor_id, offset),
            Event::SequenceEnd { .. } | Event::MappingEnd { .. } => self.end_collection(offset),
            Event::Alias { anchor_id, .. } if self.skipped_depth == 0 => {
                // An unknown anchor was inside a field that the parser drops, such as `managedFields`. Its alias
                // becomes an empty mapping.
                let value = match self.anchors.get(anchor_id) {
                    Some(node) => {
                        self.alias_budget
                            .copy_node_within_budget(node)
                            .ok_or(YamlParseError::TooManyAliasCopies { offset })?
                            .value
                    }
                    None => YamlValue::Map(Vec::new()),
                };
                match value {
                    // Pass an aliased scalar through `add_scalar`, because it may be a mapping key rather than a value.
                    YamlValue::Scalar { text, quoted } => return self.add_scalar(&text, quoted, line, 0, offset),
                    YamlValue::List(_) | YamlValue::Map(_) => self.append_value(YamlNode { line, value }),
                }
                Ok(())
            }
            _ => Ok(()),
        }
    }

    pub(crate) fn into_documents(self) -> Vec<YamlNode> {
        self.documents
    }

    pub(crate) fn nesting_depth(&self) -> usize {
        self.open_collections.len() + self.skipped_depth
    }

    pub(crate) fn is_in_dropped_collection(&self) -> bool {
        self.skipped_depth > 0
    }

    #[inline]
    pub(crate) fn add_scalar(
        &mut self,
        text: &str,
        quoted: bool,
        line: u32,
        anchor_id: usize,
        offset: usize,
    ) -> Result<(), YamlParseError> {
        if self.skipped_depth > 0 {
            return Ok(());
        }
        if self.open_collections.last().is_some_and(|open| open.items.len().max(open.entries.len()) >= MAX_WIDTH) {
            return Err(YamlParseError::TooManyEntries { offset });
        }
        if let Some(OpenYamlCollection { key: Some(key @ MappingKeyState::ExpectingKey), .. }) =
            self.open_collections.last_mut()
        {
            *key = MappingKeyState::ExpectingValue(text.into());
            if anchor_id > 0 {
                self.store_anchor(
                    anchor_id,
                    &YamlNode { line, value: YamlValue::Scalar { text: text.into(), quoted } },
                    offset,
                )?;
            }
            return Ok(());
        }
        let is_unlimited = |open: &OpenYamlCollection| match &open.key {
            Some(MappingKeyState::ExpectingValue(key)) => UNLIMITED_SCALAR_KEYS.contains(&&**key),
            other => other.is_none(),
        };
        let is_dropped = text.len() > MAX_SCALAR_BYTES
            && !self.keeps_all
            && !self.open_collections.last().is_some_and(is_unlimited)
            && !self.is_compared_by_apply(text);
        let is_last_applied = |open: &OpenYamlCollection| match &open.key {
            Some(MappingKeyState::ExpectingValue(key)) => &**key == LAST_APPLIED,
            _ => false,
        };
        let kept = match is_dropped {
            true if self.open_collections.last().is_some_and(is_last_applied) => text.split(',').next().unwrap_or(""),
            true => "",
            false => text,
        };
        let node = YamlNode {
            line,
            value: YamlValue::Scalar { text: kept.into(), quoted: quoted || kept.len() < text.len() },
        };
        self.store_anchor(anchor_id, &node, offset)?;
        self.append_value(node);
        Ok(())
    }

    /// Whether `kubectl apply` compares the next value: an annotation, or a variable in a pod template.
    fn is_compared_by_apply(&self, text: &str) -> bool {
        let keys = self.open_collections.iter().filter_map(|open| match &open.key {
            Some(MappingKeyState::ExpectingValue(key)) => Some(&**key),
            Some(MappingKeyState::ExpectingKey) | None => None,
        });
        match keys.collect_vec()[..] {
            _ if text.len() > MAX_APPLIED_BYTES => false,
            [.., LAST_APPLIED] => {
                let kind = text.split(',').nth(1).and_then(|entry| entry.strip_prefix("\"kind\":"));
                matches!(
                    kind.map(|kind| kind.trim_matches('"')),
                    Some("Deployment" | "PodDisruptionBudget" | "Service")
                )
            }
            [.., "metadata", "annotations", _] | [.., "template", "spec", _, "env", "value"] => true,
            _ => false,
        }
    }

    /// Whether the value of `key` has a Node's images, or describes a variable of a ClusterClass, whose schema has its
    /// default.
    fn is_read_after_all(&self, key: &str) -> bool {
        self.is_within("variables") || key == "images" && self.is_within("status")
    }

    fn is_within(&self, wanted: &str) -> bool {
        let mut keys = self.open_collections.iter().filter_map(|open| open.key.as_ref());
        keys.any(|key| matches!(key, MappingKeyState::ExpectingValue(name) if &**name == wanted))
    }

    pub(crate) fn begin_collection(
        &mut self,
        is_map: bool,
        line: u32,
        anchor_id: usize,
        offset: usize,
    ) -> Result<(), YamlParseError> {
        if self.skipped_depth > 0 {
            self.skipped_depth += 1;
            return Ok(());
        }
        match self.open_collections.last().and_then(|open| open.key.as_ref()) {
            // Manifests never use a collection as a key, but `{{ .Values.x }}` parses as one.
            Some(MappingKeyState::ExpectingKey) => return Err(YamlParseError::UnrenderedTemplate { offset }),
            Some(MappingKeyState::ExpectingValue(name))
                if DROPPED_MANIFEST_KEYS.contains(&&**name) && !self.keeps_all && !self.is_read_after_all(name) =>
            {
                self.skipped_depth = 1;
                return Ok(());
            }
            Some(MappingKeyState::ExpectingValue(_)) | None => {}
        }
        let key = is_map.then_some(MappingKeyState::ExpectingKey);
        self.open_collections.push(OpenYamlCollection { line, anchor_id, key, items: Vec::new(), entries: Vec::new() });
        Ok(())
    }

    pub(crate) fn end_collection(&mut self, offset: usize) -> Result<(), YamlParseError> {
        if self.skipped_depth > 0 {
            self.skipped_depth -= 1;
            if self.skipped_depth == 0 {
                let line = self.open_collections.last().map_or(0, |open| open.line);
                self.append_value(YamlNode { line, value: YamlValue::Map(Vec::new()) });
            }
            return Ok(());
        }
        let Some(open) = self.open_collections.pop() else { return Ok(()) };
        let value = match open.key {
            None => YamlValue::List(open.items),
            Some(_) => YamlValue::Map(self.merge_entries(open.entries)),
        };
        let node = YamlNode { line: open.line, value };
        self.store_anchor(open.anchor_id, &node, offset)?;
        self.append_value(node);
        Ok(())
    }

    fn append_value(&mut self, node: YamlNode) {
        match self.open_collections.last_mut() {
            None => self.documents.push(node),
            Some(OpenYamlCollection { key: None, items, .. }) => items.push(node),
            Some(OpenYamlCollection { key: Some(key), entries, .. }) => {
                if let MappingKeyState::ExpectingValue(name) = std::mem::replace(key, MappingKeyState::ExpectingKey) {
                    entries.push((name, node));
                }
            }
        }
    }

    /// Stores a copy of the value for later aliases, if it has an anchor.
    fn store_anchor(&mut self, anchor_id: usize, node: &YamlNode, offset: usize) -> Result<(), YamlParseError> {
        if anchor_id > 0 {
            let copied =
                self.alias_budget.copy_node_within_budget(node).ok_or(YamlParseError::TooManyAliasCopies { offset })?;
            self.anchors.insert(anchor_id, copied);
        }
        Ok(())
    }

    /// Records the keys to which a later merge key gives another value. kubectl uses that value, and kustomize the
    /// mapping's own, as the YAML merge type says.
    fn compare_with_merged(&mut self, own: &mut [(Box<str>, YamlNode)], merged: &[(Box<str>, YamlNode)]) {
        let text = |node: &YamlNode| canonical(node, &|_| false);
        for (key, node) in own {
            let other = merged.iter().find(|(name, _)| name == key).map(|(_, other)| other);
            let Some(other) = other.filter(|other| text(other) != text(node)) else { continue };
            self.duplicate_keys.push(DuplicateKey {
                key: Some(key.to_string()),
                line: node.line,
                precedes_merge: true,
            });
            if self.keeps_all {
                node.clone_from(other);
            }
        }
    }

    /// Expands merge keys (`<<`) and removes duplicate keys. The last value of a duplicate key is used.
    fn merge_entries(&mut self, entries: Vec<(Box<str>, YamlNode)>) -> Vec<(Box<str>, YamlNode)> {
        let mut kept: Vec<(Box<str>, YamlNode)> = Vec::with_capacity(entries.len());
        let mut places: VecMap<Box<str>, usize> = VecMap::new();
        let mut merged: Vec<(Box<str>, YamlNode)> = Vec::new();
        // Find duplicate keys with an index if the mapping is large, and by linear search otherwise.
        let uses_index = entries.len() > 16;
        for (key, node) in entries {
            if &*key == "<<" {
                let known = merged.len();
                match node.value {
                    YamlValue::Map(more) => merged.extend(more),
                    YamlValue::List(all) => merged.extend(all.into_iter().flat_map(|one| match one.value {
                        YamlValue::Map(more) => more,
                        YamlValue::List(_) | YamlValue::Scalar { .. } => Vec::new(),
                    })),
                    YamlValue::Scalar { .. } => {}
                }
                self.compare_with_merged(&mut kept, &merged[known..]);
                continue;
            }
            let first = match uses_index {
                true => places.get(&key).copied(),
                false => kept.iter().position(|(name, _)| *name == key),
            };
            match first {
                Some(first) => {
                    let is_safe_to_quote = !node.is_null() && !key.contains([':', '=']);
                    let key = is_safe_to_quote.then(|| key.to_string());
                    self.duplicate_keys.push(DuplicateKey { key, line: node.line, precedes_merge: false });
                    kept[first].1 = node;
                }
                None => {
                    if uses_index {
                        places.insert(key.clone(), kept.len());
                    }
                    kept.push((key, node));
                }
            }
        }
        if !merged.is_empty() {
            let mut present = kept.iter().map(|(key, _)| key.clone()).collect_set();
            kept.extend(merged.into_iter().filter(|(key, _)| present.insert(key.clone())));
        }
        kept
    }
}

pub(super) fn is_omitted_yaml_value(style: ScalarStyle) -> bool {
    matches!(style, ScalarStyle::Plain { implicit: true, .. })
}

struct AliasCopyBudget {
    remaining_values: usize,
    remaining_bytes: usize,
}

impl AliasCopyBudget {
    /// Copies a YAML tree for an alias. `None` if that exceeds the limit on values or bytes that aliases may copy.
    fn copy_node_within_budget(&mut self, node: &YamlNode) -> Option<YamlNode> {
        self.remaining_values = self.remaining_values.checked_sub(1)?;
        self.remaining_bytes = self.remaining_bytes.checked_sub(size_of::<YamlNode>())?;
        let value = match &node.value {
            YamlValue::Scalar { text, quoted } => {
                YamlValue::Scalar { text: self.copy_text_within_budget(text)?, quoted: *quoted }
            }
            YamlValue::List(items) => {
                YamlValue::List(items.iter().map(|item| self.copy_node_within_budget(item)).collect::<Option<_>>()?)
            }
            YamlValue::Map(entries) => {
                let entry = |(key, node): &(Box<str>, YamlNode)| {
                    Some((self.copy_text_within_budget(key)?, self.copy_node_within_budget(node)?))
                };
                YamlValue::Map(entries.iter().map(entry).collect::<Option<_>>()?)
            }
        };
        Some(YamlNode { line: node.line, value })
    }

    fn copy_text_within_budget(&mut self, text: &str) -> Option<Box<str>> {
        self.remaining_bytes = self.remaining_bytes.checked_sub(text.len())?;
        Some(text.into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse_yaml_text(text: &str) -> Result<Vec<YamlNode>, YamlParseError> {
        parse_documents(text, 1, &mut Vec::new())
    }

    fn parse_error(text: &str) -> YamlParseError {
        parse_yaml_text(text).expect_err("the text is invalid")
    }

    #[test]
    fn aliases_are_expanded_and_explicit_keys_override_merge_keys() {
        let all =
            parse_yaml_text("p: &p {period: 5, path: /}\nq: {<<: *p, period: 6}\nr: *p\n").expect("the YAML is valid");
        let values = ["q.period", "q.path", "r.period"].map(|path| all[0].root().text_at(path));
        assert_eq!(values, [Some("6"), Some("/"), Some("5")]);
    }

    #[test]
    fn duplicate_key_uses_the_last_value_and_reports_its_line() {
        let mut duplicate_keys = Vec::new();
        let all = parse_documents("a: 1\nb: 2\na: 3\n", 10, &mut duplicate_keys).expect("the YAML is valid");
        assert_eq!(all[0].root().text_at("a"), Some("3"));
        assert_eq!(duplicate_keys, [DuplicateKey { key: Some("a".to_owned()), line: 12, precedes_merge: false }]);
    }

    #[test]
    fn exponential_alias_expansion_is_rejected() {
        let mut bomb = "a0: &a0 [x, x, x, x, x, x, x, x, x, x]\n".to_owned();
        for level in 1..12 {
            let below = format!("*a{}", level - 1);
            bomb.push_str(&format!("a{level}: &a{level} [{}]\n", vec![below; 10].join(", ")));
        }
        assert!(matches!(parse_error(&bomb), YamlParseError::TooManyAliasCopies { .. }));
        let within = bomb.replace('\n', "\n  ");
        assert!(matches!(parse_error(&format!("spec:\n  {within}")), YamlParseError::TooManyAliasCopies { .. }));
    }

    #[test]
    fn oversized_lists_mappings_and_document_streams_are_rejected() {
        assert!(matches!(
            parse_error(&format!("a: [{}]", "1, ".repeat(MAX_WIDTH + 1))),
            YamlParseError::TooManyEntries { .. }
        ));
        let keys: String = (0..=MAX_WIDTH).map(|key| format!("k{key}: 1\n")).collect();
        assert!(matches!(parse_error(&keys), YamlParseError::TooManyEntries { .. }));
        assert!(matches!(parse_error(&"--- a\n".repeat(MAX_DOCUMENTS + 1)), YamlParseError::TooManyDocuments { .. }));
    }

    #[test]
    fn templates_are_distinguished_from_syntax_errors_and_depth_is_limited() {
        assert!(matches!(parse_error("replicas: {{ .Values.replicas }}\n"), YamlParseError::UnrenderedTemplate { .. }));
        assert!(matches!(parse_error("a:\n\t- b\n"), YamlParseError::Syntax { .. }));
        assert!(matches!(parse_error(&"[".repeat(100_000)), YamlParseError::Syntax { .. }));
    }

    #[test]
    fn managed_fields_are_dropped_and_later_keys_are_kept() {
        let all = parse_yaml_text("metadata:\n  managedFields: [{a: {b: 1}}]\n  labels: {images: x}\n")
            .expect("the YAML is valid");
        assert_eq!(all[0].root().text_at("metadata.labels.images"), Some("x"));
        let managed_fields = all[0].child("metadata").and_then(|data| data.child("managedFields"));
        assert!(managed_fields.is_some_and(|node| node.child("a").is_none()));
    }
}
