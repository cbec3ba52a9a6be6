//! A comparison in GitHub's Markdown. The charts are links to the files beside it.

use crate::base::Collect;
use crate::compare::Comparison;
use crate::report::charts::heat_map;
use crate::report::formats::markdown::escape_md;
use crate::report::layout::command;
use crate::report::sections::compare_content::{self, MetricTable, VariantStatus};
use crate::report::sections::{compare_problems, winner};
use crate::sim::result::outcome::Verdict;

pub(crate) fn render_comparison_markdown(comparison: &Comparison) -> String {
    let headline = winner::comparison_headline(comparison);
    let mut blocks = vec![format!("# {}: {}", escape_md(comparison.title()), escape_md(&headline))];
    if comparison.ranking_verdict() == Verdict::Undecided {
        blocks.push(format!("**Undecided:** {}.", compare_content::why_undecided(comparison)));
    }
    blocks.extend(compare_content::rollback_premise(comparison).map(|premise| escape_md(&premise)));
    let cautions = compare_content::cautions(comparison);
    blocks.extend(cautions.iter().map(|caution| format!("> **Caution:** {}", escape_md(caution))));
    blocks.push(bullet_list(winner::ranking_reason_sentences(comparison).iter().map(|it| escape_md(it))));
    blocks.push(markdown_table(comparison, "Ranking", &compare_content::page_table(comparison)));
    blocks.push(bullet_list(compare_problems::page_entries(comparison).iter().map(problem_item)));
    blocks.extend(comparison.advised.then(|| format!("## {}", compare_content::CHANGES)));
    let changes = compare_content::changes(comparison).into_iter();
    blocks.push(bullet_list(changes.map(|(title, takes)| format!("**{}:** {}", escape_md(title), escape_md(takes)))));
    blocks.push("![Cost against duration, with the unsafe variants marked](compare.svg)".to_owned());
    if heat_map::can_draw(comparison) {
        blocks.push("![Heat map of the two factors](heat-map.svg)".to_owned());
    }
    blocks.extend(["## Assumptions".to_owned(), escape_md(&compare_content::ranking_method_text(comparison))]);
    let notes = compare_content::assumptions_section_notes(comparison).into_iter();
    blocks.push(bullet_list(notes.map(|(label, note)| format!("**{label}:** {}", escape_md(&note)))));
    if !comparison.command.is_empty() {
        blocks.push(format!("## Reproduce\n\n    {}", command::shell_quoted_line(&comparison.command)));
    }
    blocks.push(format!("<details><summary>{}</summary>", compare_content::DETAILS));
    if !comparison.differences.is_empty() {
        let differences = comparison.differences.iter();
        let rows = differences.map(|it| format!("| {} | {} |\n", escape_md(&it.key), escape_md(&it.message)));
        blocks.push("These settings differ although you did not vary them:".to_owned());
        blocks.push(format!("| Setting | Values |\n|---|---|\n{}", rows.collect::<String>()));
    }
    let tables = std::iter::once(compare_content::ranking_metrics_table(comparison))
        .chain(compare_content::detail_tables(comparison));
    blocks.extend(tables.map(|table| markdown_table(comparison, table.title, &table)));
    blocks.push("## Variants".to_owned());
    for (index, row) in comparison.rows.iter().enumerate() {
        blocks.push(format!("### {}. {}", index + 1, escape_md(&row.title)));
        let settings = (!row.settings.is_empty()).then(|| format!("settings: {}", row.settings.join(", ")));
        let lines =
            settings.into_iter().chain(compare_content::variant_detail_lines(row, row.causes(), comparison.seeds));
        let item =
            |line: String| format!("{}- {}\n", if line.starts_with(' ') { "  " } else { "" }, escape_md(line.trim()));
        blocks.push(lines.map(item).collect());
    }
    blocks.push("</details>".to_owned());
    let blocks = blocks.iter().map(|block| block.trim_end()).filter(|block| !block.is_empty()).collect_vec();
    blocks.join("\n\n") + "\n"
}

fn problem_item((line, reasons): &(String, Vec<String>)) -> String {
    reasons.iter().fold(escape_md(line), |item, reason| format!("{item}\n  - {}", escape_md(reason)))
}

fn bullet_list(items: impl Iterator<Item = String>) -> String {
    items.map(|item| format!("- {item}\n")).collect()
}

fn markdown_table(comparison: &Comparison, title: &str, table: &MetricTable) -> String {
    let headings: String =
        table.columns.iter().map(|column| format!(" {} |", escape_md(&column.long_heading))).collect();
    let line = |(index, cells): (usize, Vec<&str>)| {
        let row = &comparison.rows[index];
        let status = VariantStatus::for_ranked_variant(comparison, index).short_label(row);
        format!(
            "| {} | {} | {status} | {} |\n",
            index + 1,
            escape_md(&row.title),
            cells.into_iter().map(escape_md).collect_vec().join(" | ")
        )
    };
    let common = table.common_text(|column| &column.long_heading).map(|text| text + " ").unwrap_or_default();
    format!(
        "## {title}\n\n| # | Variant | Result |{headings}\n|--:|---|---|{}\n{}\n{}",
        "--:|".repeat(table.columns.len()),
        table.rows().map(line).collect::<String>(),
        escape_md(&(common + &table.column_definitions_text(|column| &column.long_heading)))
    )
}
