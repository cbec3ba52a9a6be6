//! Splits a page of the manual at its headings, and searches the sections.

use pulldown_cmark::{Event, HeadingLevel, Parser, Tag};

use super::Page;
use crate::base::{Collect, DynSort};

/// A heading and the text up to the next heading of any level.
pub(crate) struct Section {
    /// The name of its page.
    page: &'static str,
    /// The fragment that links to the heading, as GitHub and GitLab derive it.
    pub(crate) anchor: String,
    level: HeadingLevel,
    /// The offset of the heading in the page, in bytes.
    start: usize,
    text: &'static str,
}

impl Section {
    /// The argument of `rollproof guide` that prints the section.
    pub(crate) fn link(&self) -> String {
        match self.level == HeadingLevel::H1 {
            true => self.page.to_owned(),
            false => format!("{}#{}", self.page, self.anchor),
        }
    }
}

pub(crate) fn of(page: &Page) -> Vec<Section> {
    let mut sections: Vec<Section> = Vec::new();
    for (event, range) in Parser::new(page.text).into_offset_iter() {
        let Event::Start(Tag::Heading { level, .. }) = event else { continue };
        let start = range.start;
        if let Some(previous) = sections.last_mut() {
            previous.text = &page.text[previous.start..start];
        }
        let title = page.text[range].trim_start_matches('#').trim().to_lowercase().replace(' ', "-");
        let anchor = title.replace(|c: char| !c.is_alphanumeric() && c != '-' && c != '_', "");
        sections.push(Section { page: page.name, anchor, level, start, text: &page.text[start..] });
    }
    sections
}

/// The Markdown of the section `anchor`, including its subsections.
pub(crate) fn text(page: &Page, anchor: &str) -> Option<&'static str> {
    let mut rest = of(page).into_iter().skip_while(|section| section.anchor != anchor);
    let first = rest.next()?;
    let end = rest.find(|next| next.level <= first.level).map_or(page.text.len(), |next| next.start);
    Some(&page.text[first.start..end])
}

/// The sections that contain all `words`, ignoring case, each after its first line that has the most of them. Sections
/// with more of the words in their heading come first.
pub(crate) fn search(pages: &[Page], words: &[String]) -> Vec<(&'static str, Section)> {
    let words = words.iter().flat_map(|word| word.split_whitespace()).map(str::to_lowercase).collect_vec();
    let missing = |text: &str| {
        let text = text.to_lowercase();
        words.iter().filter(|word| !text.contains(word.as_str())).count()
    };
    let mut found = pages.iter().flat_map(of).filter(|section| missing(section.text) == 0).collect_vec();
    found.dyn_sort_by_key(|section| missing(section.text.lines().next().unwrap_or_default()));
    let best_line = |text: &'static str| text.lines().min_by_key(|line| missing(line)).unwrap_or_default();
    found.into_iter().map(|section| (best_line(section.text), section)).collect_vec()
}
