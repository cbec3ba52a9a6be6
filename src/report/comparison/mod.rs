//! The content of a comparison report, and its Markdown and HTML forms.

pub(super) mod compare_content;
pub mod compare_formats;
mod compare_html;
mod compare_markdown;
pub(super) mod winner;
