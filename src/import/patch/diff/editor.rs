//! Edits the text of a YAML file in place, so that every line without a changed field stays as it is.

use std::ops::Range;

use super::merge::same;
use super::obstacle::Obstacle;
use crate::base::{Collect, DynSort, VecMap};
use crate::import::patch::replace_yaml_objects;
use crate::import::patch::yaml::{Indents, Yaml};
use crate::import::syntax::spans::{Form, Span, parse_spans};
use crate::import::syntax::tree::{Document, YamlNode, YamlRef, YamlValue};
use crate::import::syntax::yaml::parse_whole;

const BOM: char = '\u{feff}';

/// A replacement of bytes. Its text has LF line ends.
#[derive(Debug)]
struct Splice {
    range: Range<usize>,
    text: String,
}

/// What one object of a file should become.
#[derive(Clone, Debug)]
pub(super) struct Rewrite<'s> {
    pub(super) old: &'s YamlNode,
    pub(super) new: YamlNode,
    /// A new document that follows the object's.
    pub(super) added: Option<YamlNode>,
}

/// A parsed YAML file, with all of its fields.
#[derive(Debug)]
pub(super) struct Source {
    pub(super) original: String,
    /// The text without a byte order mark. Spans refer to it.
    text: String,
    pub(super) documents: Vec<Document>,
    spans: Vec<Span>,
}

impl Source {
    pub(super) fn parse(original: String) -> Option<Source> {
        let text = original.strip_prefix(BOM).unwrap_or(&original).to_owned();
        // A lone CR ends a line in YAML, but not in a diff.
        if text.matches('\r').count() != text.matches("\r\n").count() {
            return None;
        }
        let (nodes, _) = parse_whole(&text)?;
        let documents = nodes.into_iter().map(|node| Document { file_index: 0, node }).collect_vec();
        let spans = parse_spans(&text).filter(|spans| spans.len() == documents.len())?;
        Some(Source { original, text, documents, spans })
    }

    /// Fails if the layout of the object prevents the rewrite.
    pub(super) fn check(&self, rewrite: &Rewrite<'_>) -> Result<(), Obstacle> {
        self.splices(rewrite).map(drop)
    }

    /// Returns the edited file, after reading it back. Nothing but the rewritten objects may differ.
    pub(super) fn edit(&self, rewrites: &[&Rewrite<'_>]) -> Result<String, Obstacle> {
        let mut splices = Vec::new();
        let mut added = Vec::new();
        for rewrite in rewrites {
            splices.extend(self.splices(rewrite)?);
        }
        // New documents come last, so that they follow the fields that are inserted at the same offset.
        for rewrite in rewrites {
            let Some(node) = &rewrite.added else { continue };
            let index = self.document_of(rewrite.old);
            splices.push(self.document_after(index, node));
            added.push((index, node));
        }
        let text = self.splice(splices)?;
        let replacements = rewrites.iter().map(|it| (std::ptr::from_ref(it.old), &it.new)).collect_map();
        let wanted = self.wanted(&replacements, &added);
        let (read, _) = parse_whole(&text).ok_or(Obstacle::Mismatch)?;
        if read.len() != wanted.len() || !read.iter().zip(&wanted).all(|(a, b)| same(a, b)) {
            return Err(Obstacle::Mismatch);
        }
        Ok(if self.original.starts_with(BOM) { format!("{BOM}{text}") } else { text })
    }

    fn wanted(&self, edited: &VecMap<*const YamlNode, &YamlNode>, added: &[(usize, &YamlNode)]) -> Vec<YamlNode> {
        let mut wanted = Vec::new();
        for (index, document) in self.documents.iter().enumerate() {
            let mut copy = document.node.clone();
            replace_yaml_objects(&document.node, &mut copy, edited);
            wanted.push(copy);
            wanted.extend(added.iter().filter(|(after, _)| *after == index).map(|(_, node)| (*node).clone()));
        }
        wanted
    }

    fn document_of(&self, object: &YamlNode) -> usize {
        self.spans.partition_point(|span| span.line <= object.line).saturating_sub(1)
    }

    fn splices(&self, rewrite: &Rewrite<'_>) -> Result<Vec<Splice>, Obstacle> {
        let index = self.document_of(rewrite.old);
        let root = &self.spans[index];
        if root.form != Form::Block || !root.is_map {
            return Err(Obstacle::Flow);
        }
        if self.documents[index].node.child("sops").is_some() {
            return Err(Obstacle::Encrypted);
        }
        let mut editor = Editor::new(&self.text, root);
        let span = editor.find_object(root, rewrite.old.line).ok_or(Obstacle::Layout)?;
        editor.change(None, span, rewrite.old, &rewrite.new)?;
        // A line end after a block scalar would become part of its value.
        let is_open = root.last_leaf().form == Form::BlockScalar && !self.text[root.end..].contains('\n');
        let reaches_end = rewrite.added.is_some() || editor.splices.iter().any(|it| it.range.end == self.text.len());
        if is_open && reaches_end { Err(Obstacle::Layout) } else { Ok(editor.splices) }
    }

    fn document_after(&self, index: usize, node: &YamlNode) -> Splice {
        let root = &self.spans[index];
        let editor = Editor::new(&self.text, root);
        let at = editor.after(root.end, 0);
        Splice { range: at..at, text: format!("---\n{}", editor.block(&typed(node.root()), 0)) }
    }

    fn splice(&self, mut splices: Vec<Splice>) -> Result<String, Obstacle> {
        splices.dyn_sort_by_key(|splice| (splice.range.start, splice.range.end));
        let mut text = String::new();
        let mut copied = 0;
        for Splice { range, text: new } in splices {
            text += self.text.get(copied..range.start).ok_or(Obstacle::Layout)?;
            let newline = self.text[..range.start].rfind('\n').or_else(|| self.text.find('\n'));
            let is_crlf = newline.is_some_and(|at| self.text[..at].ends_with('\r'));
            let line_end = if is_crlf { "\r\n" } else { "\n" };
            if range.start == self.text.len() && new.ends_with('\n') && !text.ends_with('\n') {
                text += line_end;
            }
            text += &new.replace('\n', line_end);
            copied = range.end;
        }
        Ok(text + &self.text[copied..])
    }
}

/// Collects the splices for one document.
struct Editor<'t> {
    text: &'t str,
    indents: Indents,
    splices: Vec<Splice>,
}

impl<'t> Editor<'t> {
    fn new(text: &'t str, root: &Span) -> Editor<'t> {
        let mut editor = Editor { text, indents: Indents::DEFAULT, splices: Vec::new() };
        let map = editor.first_indent(root, true).unwrap_or(Indents::DEFAULT.map);
        editor.indents = Indents { map, list: editor.first_indent(root, false).unwrap_or(map) };
        editor
    }

    /// How far the first nested block mapping, or else list, is indented from its key.
    fn first_indent(&self, span: &Span, of_map: bool) -> Option<usize> {
        let own = |(key, value): (&Span, &Span)| {
            let first = value.children.first().filter(|_| value.form == Form::Block && value.is_map == of_map)?;
            self.indent(first.start).checked_sub(self.column(key).ok()?)
        };
        let nested = || span.children.iter().find_map(|child| self.first_indent(child, of_map));
        span.entries().find_map(own).or_else(nested)
    }

    /// Finds the document or list item that starts on `line`.
    fn find_object<'s>(&self, span: &'s Span, line: u32) -> Option<&'s Span> {
        if span.line == line {
            return Some(span);
        }
        let (_, items) = self.entry(span, "items").ok()?;
        let item = items.children.iter().rfind(|item| item.line <= line).filter(|_| items.form == Form::Block)?;
        self.find_object(item, line)
    }

    fn change(&mut self, key: Option<&Span>, span: &Span, old: &YamlNode, new: &YamlNode) -> Result<(), Obstacle> {
        match (&old.value, &new.value) {
            _ if same(old, new) => Ok(()),
            _ if span.is_marked => Err(Obstacle::Anchor),
            (YamlValue::Map(before), YamlValue::Map(after)) if !before.is_empty() && !after.is_empty() => {
                self.change_map(key, span, old.root(), new.root())
            }
            (YamlValue::List(before), YamlValue::List(after)) if (1..=after.len()).contains(&before.len()) => {
                self.change_list(span, before, after)
            }
            (YamlValue::Scalar { .. }, YamlValue::Scalar { text, .. }) if span.form == Form::BlockScalar => {
                self.replace_lines(span, text)
            }
            (YamlValue::Scalar { .. } | YamlValue::List(_) | YamlValue::Map(_), _) => {
                self.replace(key, span, &typed(new.root()))
            }
        }
    }

    fn change_map(
        &mut self,
        parent: Option<&Span>,
        span: &Span,
        old: YamlRef<'_>,
        new: YamlRef<'_>,
    ) -> Result<(), Obstacle> {
        let mut added = Vec::new();
        for (name, value) in new.map_entries() {
            match old.node.child(name) {
                Some(before) if same(before, value.node) => {}
                Some(before) => {
                    let (key, at) = self.entry(span, name)?;
                    self.change(Some(key).filter(|_| span.form == Form::Block), at, before, value.node)?;
                }
                None => added.push((name, typed(value))),
            }
        }
        let removed = old.map_entries().filter(|(name, _)| new.node.child(name).is_none()).collect_vec();
        if added.is_empty() && removed.is_empty() {
            return Ok(());
        }
        let first = span.children.first().filter(|_| span.form == Form::Block).ok_or(Obstacle::Flow)?;
        let column = self.column(first)?;
        for (name, _) in removed {
            // A field that replaces another, as `maxUnavailable` does `minAvailable`, takes its place.
            let successor = added.pop().map(|entry| self.block(&Yaml::map([entry]), column));
            self.remove(self.entry(span, name)?, successor)?;
        }
        for entry in added {
            // By convention, `replicas` is the first field of a spec.
            let at = match parent.filter(|_| entry.0 == "replicas") {
                Some(key) => self.next_line(key.end),
                None => self.after(span.end, column + 1),
            };
            self.push(at..at, self.block(&Yaml::map([entry]), column));
        }
        Ok(())
    }

    fn change_list(&mut self, span: &Span, old: &[YamlNode], new: &[YamlNode]) -> Result<(), Obstacle> {
        for ((item, before), after) in span.children.iter().zip(old).zip(new) {
            self.change(None, item, before, after)?;
        }
        let added = new[old.len()..].iter().map(|item| typed(item.root())).collect_vec();
        if added.is_empty() {
            return Ok(());
        }
        let first = span.children.first().filter(|_| span.form == Form::Block).ok_or(Obstacle::Flow)?;
        let column = self.indent(first.start);
        if !self.text[self.line_start(first.start) + column..].starts_with('-') {
            return Err(Obstacle::Layout);
        }
        let at = self.after(span.end, column + 1);
        self.push(at..at, self.block(&Yaml::List(added), column));
        Ok(())
    }

    /// Replaces a whole value. `key` is `None` unless the value is in a block mapping.
    fn replace(&mut self, key: Option<&Span>, span: &Span, value: &Yaml) -> Result<(), Obstacle> {
        let inline = value.render_inline();
        if let Some(text) = inline.clone().filter(|_| span.form == Form::Inline) {
            self.push(span.start..span.end, text);
            return Ok(());
        }
        let key = key.ok_or(Obstacle::Flow)?;
        let old = self.value_range(key, span)?;
        let next_line = self.next_line(old.end);
        if let Some(text) = inline {
            self.push(old, format!(" {text}"));
            return Ok(());
        }
        let indent = if matches!(value, Yaml::List(_)) { self.indents.list } else { self.indents.map };
        let block = self.block(value, self.column(key)? + indent);
        self.push(old, String::new());
        self.push(next_line..next_line, block);
        Ok(())
    }

    /// Replaces the content of a block scalar, and keeps its header.
    fn replace_lines(&mut self, span: &Span, text: &str) -> Result<(), Obstacle> {
        let start = self.line_start(span.start);
        let margin = &self.text[start..span.start];
        if !margin.trim().is_empty() || span.end <= span.start {
            return Err(Obstacle::Layout);
        }
        let indented = |line: &str| if line.is_empty() { "\n".to_owned() } else { format!("{margin}{line}\n") };
        self.push(start..self.next_line(span.end), text.lines().map(indented).collect());
        Ok(())
    }

    /// Removes an entry of a block mapping, or puts `successor` in its place. A trailing comment stays.
    fn remove(&mut self, (key, value): (&Span, &Span), successor: Option<String>) -> Result<(), Obstacle> {
        let end = self.value_range(key, value)?.end;
        let line_start = self.line_start(key.start);
        let rest = &self.text[end..self.next_line(end)];
        match successor {
            Some(text) => self.push(key.start..end, text.trim().to_owned()),
            // The key shares its line with the dash of a list item.
            None if !self.text[line_start..key.start].trim().is_empty() => return Err(Obstacle::Layout),
            None if rest.trim().is_empty() => self.push(line_start..end + rest.len(), String::new()),
            None => self.push(key.start..end + rest.len() - rest.trim_start().len(), String::new()),
        }
        Ok(())
    }

    /// The bytes from the key's colon to the end of its value, which are about to be deleted.
    fn value_range(&self, key: &Span, value: &Span) -> Result<Range<usize>, Obstacle> {
        let rest = self.text[key.end..].trim_start_matches(' ').strip_prefix(':').ok_or(Obstacle::Layout)?;
        let start = self.text.len() - rest.len();
        let range = start..value.end.max(start);
        if value.is_marked {
            return Err(Obstacle::Anchor);
        }
        if self.text[range.clone()].contains('#') { Err(Obstacle::Comment) } else { Ok(range) }
    }

    fn entry<'s>(&self, map: &'s Span, name: &str) -> Result<(&'s Span, &'s Span), Obstacle> {
        let is_named =
            |key: &Span| self.text.get(key.start..key.end).map(|it| it.trim_matches(['"', '\''])) == Some(name);
        match map.entries().filter(|(key, _)| is_named(key)).collect_vec()[..] {
            [entry] => Ok(entry),
            // The field comes from a merge key.
            [] => Err(Obstacle::Anchor),
            _ => Err(Obstacle::Layout),
        }
    }

    fn push(&mut self, range: Range<usize>, text: String) {
        self.splices.push(Splice { range, text });
    }

    fn block(&self, value: &Yaml, column: usize) -> String {
        value.render_at(column, self.indents)
    }

    /// The column of a key. Fails if anything but indentation and the dashes of list items precedes it.
    fn column(&self, key: &Span) -> Result<usize, Obstacle> {
        let before = &self.text[self.line_start(key.start)..key.start];
        if before.bytes().all(|it| matches!(it, b' ' | b'-')) { Ok(before.len()) } else { Err(Obstacle::Layout) }
    }

    /// The indentation of the line that contains `offset`.
    fn indent(&self, offset: usize) -> usize {
        self.text[self.line_start(offset)..].bytes().take_while(|it| *it == b' ').count()
    }

    fn line_start(&self, offset: usize) -> usize {
        self.text[..offset].rfind('\n').map_or(0, |newline| newline + 1)
    }

    fn next_line(&self, offset: usize) -> usize {
        self.text[offset..].find('\n').map_or(self.text.len(), |newline| offset + newline + 1)
    }

    /// Where to insert lines after a value that ends at `end`: below its comments, which are indented by `column` or
    /// more.
    fn after(&self, end: usize, column: usize) -> usize {
        let mut at = self.next_line(end);
        while self.indent(at) >= column && self.text[at..].trim_start_matches(' ').starts_with('#') {
            at = self.next_line(at);
        }
        at
    }
}

/// Like [`Yaml::from_parsed`], but keeps booleans.
fn typed(yaml: YamlRef<'_>) -> Yaml {
    match &yaml.node.value {
        YamlValue::Scalar { quoted, .. } => {
            yaml.as_bool().filter(|_| !quoted).map_or_else(|| Yaml::from_parsed(yaml), Yaml::Bool)
        }
        YamlValue::List(_) => Yaml::List(yaml.list_items().map(typed).collect_vec()),
        YamlValue::Map(_) => Yaml::map(yaml.map_entries().map(|(key, value)| (key, typed(value)))),
    }
}

#[cfg(test)]
mod tests;
