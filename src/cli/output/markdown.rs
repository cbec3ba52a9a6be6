//! Renders the manual's Markdown for a terminal.

use std::mem::take;

use anstyle::{AnsiColor, Style};
use pulldown_cmark::{Event, HeadingLevel, Options, Parser, Tag, TagEnd};

use crate::base::Collect;
use crate::cli::pages::{self, Page};

const CODE_INDENT: &str = "    ";
const COLUMN_GAP: usize = 2;
/// The narrowest last column of a table. With less room, each row becomes a paragraph.
const MIN_LAST_COLUMN: usize = 28;

/// Renders `text` with prose wrapped at `columns`. Code blocks are not wrapped, so that commands can be copied.
pub(crate) fn render(text: &str, manual: &[Page], columns: usize, color: bool) -> String {
    let mut renderer = Renderer { manual, columns, color, ..Renderer::default() };
    for event in Parser::new_ext(text, Options::ENABLE_TABLES) {
        match event {
            Event::Start(tag) => renderer.start(&tag),
            Event::End(tag) => renderer.end(tag),
            Event::Text(code) if renderer.in_code_block => {
                code.lines().for_each(|line| renderer.line(&format!("{CODE_INDENT}{line}")));
            }
            Event::Text(text) | Event::Html(text) | Event::InlineHtml(text) => renderer.push(&text, renderer.style),
            Event::Code(code) if color => renderer.push(&code, renderer.style.fg_color(Some(AnsiColor::Cyan.into()))),
            Event::Code(code) => renderer.push(&format!("`{code}`"), renderer.style),
            Event::SoftBreak | Event::HardBreak => renderer.push(" ", renderer.style),
            _ => {}
        }
    }
    renderer.page.trim_end().to_owned() + "\n"
}

/// Text that may contain escape sequences, and the columns that it occupies.
#[derive(Clone, Default)]
struct Styled {
    text: String,
    width: usize,
}

type Words = Vec<Styled>;

#[derive(Default)]
struct Renderer<'a> {
    /// The pages that links can lead to.
    manual: &'a [Page],
    columns: usize,
    color: bool,
    page: String,
    /// The open paragraph, heading, list item or table cell. Text without a leading space continues its last word.
    words: Words,
    style: Style,
    /// For each open list, the number of its next item, or `None` for bullets.
    lists: Vec<Option<u64>>,
    /// The indentation of each open list item.
    indents: Vec<usize>,
    /// The bullet or number of a list item whose first line is not written yet.
    marker: String,
    /// What follows the text of the open link.
    link_target: String,
    rows: Vec<Vec<Words>>,
    in_code_block: bool,
}

impl Renderer<'_> {
    fn start(&mut self, tag: &Tag<'_>) {
        match tag {
            Tag::Heading { level, .. } => {
                self.style = if *level <= HeadingLevel::H2 { Style::new().underline() } else { Style::new() }.bold();
                if !self.color {
                    self.push(&format!("{} ", "#".repeat(*level as usize)), self.style);
                }
            }
            Tag::Strong | Tag::TableHead => self.style = self.style.bold(),
            Tag::Emphasis => self.style = self.style.italic(),
            Tag::CodeBlock(_) => self.in_code_block = true,
            Tag::List(first) => {
                self.flush();
                self.lists.push(*first);
            }
            Tag::Item => {
                let number = self.lists.last_mut().and_then(Option::as_mut).map(|it| std::mem::replace(it, *it + 1));
                self.marker = number.map_or("- ".to_owned(), |number| format!("{number}. "));
                self.indents.push(self.indents.last().unwrap_or(&0) + self.marker.len());
            }
            Tag::Link { dest_url, .. } | Tag::Image { dest_url, .. } => {
                self.link_target = link_target(self.manual, dest_url)
            }
            _ => {}
        }
        if matches!(tag, Tag::TableHead | Tag::TableRow) {
            self.rows.push(Vec::new());
        }
    }

    fn end(&mut self, tag: TagEnd) {
        match tag {
            TagEnd::Strong | TagEnd::Emphasis | TagEnd::TableHead | TagEnd::Heading(_) => self.style = Style::new(),
            TagEnd::CodeBlock => self.in_code_block = false,
            TagEnd::List(_) => _ = self.lists.pop(),
            TagEnd::Item => {
                self.flush();
                self.indents.pop();
            }
            TagEnd::Link | TagEnd::Image => {
                let target = take(&mut self.link_target);
                self.push(&target, Style::new().dimmed());
            }
            TagEnd::TableCell => {
                if let Some(row) = self.rows.last_mut() {
                    row.push(take(&mut self.words));
                }
            }
            TagEnd::Table => self.table(),
            _ => {}
        }
        if matches!(tag, TagEnd::Paragraph | TagEnd::Heading(_) | TagEnd::CodeBlock | TagEnd::List(_) | TagEnd::Table) {
            self.flush();
            self.blank_line();
        }
    }

    fn push(&mut self, text: &str, style: Style) {
        let style = if self.color { style } else { Style::new() };
        for (index, part) in text.split(' ').enumerate() {
            if self.words.last().is_none_or(|word| index > 0 && word.width > 0) {
                self.words.push(Styled::default());
            }
            if let Some(word) = self.words.last_mut().filter(|_| !part.is_empty()) {
                word.text += &format!("{style}{part}{style:#}");
                word.width += part.chars().count();
            }
        }
    }

    fn line(&mut self, text: &str) {
        self.page += text.trim_end();
        self.page.push('\n');
    }

    fn blank_line(&mut self) {
        if !self.page.ends_with("\n\n") {
            self.page.push('\n');
        }
    }

    /// Writes the open paragraph.
    fn flush(&mut self) {
        let (words, marker) = (take(&mut self.words), take(&mut self.marker));
        self.paragraph(&words, &marker, self.indents.last().copied().unwrap_or(0));
    }

    /// Writes indented lines. `marker` ends the indentation of the first.
    fn paragraph(&mut self, words: &[Styled], mut marker: &str, indent: usize) {
        for line in wrap(words, self.columns.saturating_sub(indent)) {
            self.line(&format!("{:>indent$}{}", take(&mut marker), line.text));
        }
    }

    fn table(&mut self) {
        let rows = take(&mut self.rows);
        let unwrapped = |cell: &Words| wrap(cell, usize::MAX).pop().unwrap_or_default();
        let width = |column: usize| rows.iter().map(|row| unwrapped(&row[column]).width).max().unwrap_or_default();
        let Some(last) = rows.first().and_then(|row| row.len().checked_sub(1)) else { return };
        let widths = (0..last).map(|column| width(column) + COLUMN_GAP).collect_vec();
        let indent = widths.iter().sum::<usize>();
        if indent + width(last).min(MIN_LAST_COLUMN) > self.columns {
            return self.records(&rows);
        }
        for row in &rows {
            let pad = |(cell, width): (Styled, &usize)| cell.text + &" ".repeat(width - cell.width);
            let mut start = row.iter().map(unwrapped).zip(&widths).map(pad).collect_vec().concat();
            let mut lines = wrap(&row[last], self.columns - indent);
            lines.resize_with(lines.len().max(1), Styled::default);
            for line in lines {
                self.line(&(std::mem::replace(&mut start, " ".repeat(indent)) + &line.text));
            }
        }
    }

    /// Writes each row as its first cell, followed by the other cells with their column headings.
    fn records(&mut self, rows: &[Vec<Words>]) {
        let Some((headings, rows)) = rows.split_first() else { return };
        for row in rows {
            self.paragraph(&row[0], "", 0);
            for (heading, cell) in headings.iter().zip(row).skip(1).filter(|(_, cell)| !cell.is_empty()) {
                self.words.clone_from(heading);
                self.push(":", Style::new());
                let words = [take(&mut self.words), cell.clone()].concat();
                self.paragraph(&words, "", CODE_INDENT.len());
            }
        }
    }
}

fn wrap(words: &[Styled], room: usize) -> Vec<Styled> {
    let mut lines: Vec<Styled> = Vec::new();
    for word in words.iter().filter(|word| word.width > 0) {
        match lines.last_mut().filter(|line| line.width + word.width < room) {
            Some(line) => {
                line.text += &format!(" {}", word.text);
                line.width += 1 + word.width;
            }
            None => lines.push(word.clone()),
        }
    }
    lines
}

/// Where a link leads: for another page of the manual, the argument of `rollproof guide`. Empty within a page.
fn link_target(manual: &[Page], url: &str) -> String {
    match pages::locate(manual, url) {
        Some((page, "")) => format!(" [{}]", page.name),
        Some((page, anchor)) => format!(" [{}#{anchor}]", page.name),
        None if url.starts_with('#') => String::new(),
        None => format!(" [{}]", url.trim_start_matches("../")),
    }
}
