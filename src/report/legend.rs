//! Draws a chart's legend, wrapping its rows at the right edge.

use super::canvas::{Canvas, Side, text_width};
use super::palette::{Ink, RULE, TEXT};
use super::panels::NOTE;

/// The shape of a legend entry's colour sample.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Swatch {
    /// A filled square.
    Solid,
    /// A hatched square.
    Hatched,
    /// A thick line.
    Bar,
    /// A filled circle.
    Dot,
    /// An outlined circle.
    Ring,
}

/// One legend entry.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Item {
    pub(super) swatch: Swatch,
    pub(super) ink: Ink,
    pub(super) text: String,
}

impl Item {
    pub(super) fn new(swatch: Swatch, ink: Ink, text: impl Into<String>) -> Item {
        Item { swatch, ink, text: text.into() }
    }

    fn width(&self) -> i32 {
        SWATCH + 6 + text_width(&self.text, NOTE, false)
    }
}

/// Side length of a colour sample, in pixels.
const SWATCH: i32 = 12;
/// Space between two entries, in pixels.
const GAP: i32 = 18;
/// Height of a row, in pixels.
pub(super) const ROW: i32 = 20;

/// Draws each row of entries after its heading, wrapping rows that are too long. Returns the total height in pixels.
pub(super) fn draw(canvas: &mut Canvas, (left, top): (i32, i32), right: i32, rows: &[(&str, Vec<Item>)]) -> i32 {
    let heads = rows.iter().map(|(head, _)| text_width(head, NOTE, true)).max().unwrap_or_default() + 14;
    let mut y = top + ROW / 2;
    for (head, items) in rows.iter().filter(|(_, items)| !items.is_empty()) {
        canvas.bold((left, y), head, NOTE, TEXT, Side::Start);
        let mut x = left + heads;
        for item in items {
            if x + item.width() > right && x > left + heads {
                x = left + heads;
                y += ROW;
            }
            swatch(canvas, (x, y - SWATCH / 2), item);
            canvas.text((x + SWATCH + 6, y), &item.text, NOTE, TEXT, Side::Start);
            x += item.width() + GAP;
        }
        y += ROW;
    }
    y - ROW / 2 - top
}

/// Draws a few items on one line, vertically centred on `y`, with text of this size.
pub(super) fn row(canvas: &mut Canvas, (mut x, y): (i32, i32), items: &[Item], size: i32) {
    for item in items {
        swatch(canvas, (x, y - SWATCH / 2), item);
        canvas.text((x + SWATCH + 6, y), &item.text, size, TEXT, Side::Start);
        x += SWATCH + 6 + text_width(&item.text, size, false) + GAP;
    }
}

fn swatch(canvas: &mut Canvas, (x, y): (i32, i32), item: &Item) {
    match item.swatch {
        Swatch::Solid => canvas.fill(x, y, SWATCH, SWATCH, item.ink),
        Swatch::Hatched => {
            canvas.fill(x, y, SWATCH, SWATCH, item.ink.at(55));
            canvas.hatch(x, y, SWATCH, SWATCH, 6, item.ink);
        }
        Swatch::Bar => {
            canvas.line((x, y + SWATCH / 2), (x + SWATCH, y + SWATCH / 2), RULE);
            canvas.fill(x, y + SWATCH / 2 - 1, SWATCH, 3, item.ink);
        }
        Swatch::Dot => canvas.dot((x + SWATCH / 2, y + SWATCH / 2), SWATCH / 2 - 1, item.ink),
        Swatch::Ring => canvas.ring((x + SWATCH / 2, y + SWATCH / 2), SWATCH / 2 - 1, item.ink),
    }
}
