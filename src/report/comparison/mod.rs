//! The file formats of a comparison report, such as Markdown and HTML.

pub mod compare_formats;
mod compare_html;
mod compare_markdown;
