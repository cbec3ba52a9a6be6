//! A comparison as one HTML file, without scripts or external resources.

use crate::base::words::counted;
use crate::base::{Collect, VecSet};
use crate::compare::Comparison;
use crate::compare::row::VariantResult;
use crate::report::charts::canvas::DrawError;
use crate::report::charts::{compare_plot, heat_map};
use crate::report::html::inputs::{self, Row};
use crate::report::html::{self, Document, assumptions, definitions, figure, prose, section};
use crate::report::layout::command;
use crate::report::layout::safe::escape_html;
use crate::report::sections::compare_content::{self, MetricTable, VariantStatus};
use crate::report::sections::{compare_problems, winner};
use crate::scenario::inputs::Inputs;
use crate::sim::result::outcome::Verdict;

const HTML_REPORT_CSS: &str = include_str!("compare_html.css");

pub(crate) fn render_comparison_html(comparison: &Comparison) -> Result<String, DrawError> {
    let stated = |row: &VariantResult| Some(html::stored_scenario(&row.document)?.inputs());
    let stated = comparison.rows.iter().map(stated).collect::<Option<Vec<_>>>().unwrap_or_default();
    let (shared, per_variant) = split_inputs(&stated);
    let chart = figure(&compare_plot::chart_without_title(comparison).svg()?, "Cost against duration of each variant");
    let table = compare_content::page_table(comparison);
    let problems = problems_html(comparison);
    let ranking = format!("{}{problems}{}", figures_html(comparison, &table), glossary_html(&table));
    let mut body = vec![recommendation_html(comparison), section("ranking", "Ranking", &ranking)];
    let changes = compare_content::changes(comparison).into_iter().map(|(title, takes)| (title, prose(takes)));
    body.extend(comparison.advised.then(|| section("changes", compare_content::CHANGES, &definitions(changes))));
    if comparison.rows.iter().any(|row| row.completed > 0) {
        body.push(section("cost", "Cost against duration", &chart));
    }
    if let Some(canvas) = heat_map::draw_without_title(comparison) {
        let chart = figure(&canvas.svg()?, "Duration of each combination of the two factors");
        body.push(section("heat-map", "Duration by combination", &chart));
    }
    body.push(section("rollback", "How each variant rolls back", &rollbacks_html(&stated)));
    let clients = stated.first().map(inputs::client_note).unwrap_or_default();
    body.push(section("inputs", "Inputs of all variants", &(definitions(shared) + &clients)));
    let assumed = assumptions::render(&comparison.caveats, &comparison.existing_problems);
    body.push(section("assumptions", "Assumptions, as tested with the first variant", &assumed));
    body.push(details_html(comparison, &per_variant));
    if !comparison.command.is_empty() {
        body.push(section("reproduce", "Reproduce", &html::command(&command::shell_quoted_line(&comparison.command))));
    }
    let (variants, seeds) = (comparison.rows.len(), counted(comparison.seeds, "seed"));
    let kind = format!("Upgrade comparison · {variants} variants · {seeds} each");
    let versions = stated.iter().map(inputs::versions).collect_set();
    let versions = versions.first().filter(|_| versions.len() == 1).map(|versions| format!(", Kubernetes {versions}"));
    let heading = format!("{}{}", comparison.title(), versions.unwrap_or_default());
    let (program, model, digest) = (env!("CARGO_PKG_VERSION"), &comparison.model_version, &comparison.digest);
    let document = Document {
        title: &format!("{}: {}", comparison.title(), winner::comparison_headline(comparison)),
        css: HTML_REPORT_CSS,
        header_html: html::header(&kind, None, &heading, &comparison.about),
        main_html: body.concat(),
        footer_html: escape_html(&format!("Simulated by rollproof {program}, model version {model}. Digest {digest}.")),
        scripts_html: String::new(),
    };
    Ok(document.render())
}

fn problems_html(comparison: &Comparison) -> String {
    let mut items = String::new();
    for (line, reasons) in compare_problems::page_entries(comparison) {
        items += &format!("<li>{}{}</li>", prose(&line), wrap_each_in_tags(&reasons, "<p class=\"note\">", "</p>"));
    }
    if items.is_empty() { items } else { format!("<ul class=\"prose\" id=\"problems\">{items}</ul>") }
}

fn glossary_html(table: &MetricTable) -> String {
    match escape_html(&table.column_definitions_text(|column| &column.long_heading)) {
        text if text.is_empty() => text,
        text => format!("<details><summary>What the columns mean</summary><p class=\"note\">{text}</p></details>"),
    }
}

fn details_html(comparison: &Comparison, inputs: &[Vec<Row>]) -> String {
    let tables = std::iter::once(compare_content::ranking_metrics_table(comparison))
        .chain(compare_content::detail_tables(comparison));
    let mut html = String::new();
    for (id, table) in ["seeds", "capacity", "disruption", "margins"].into_iter().zip(tables) {
        html += &section(id, table.title, &table_html(comparison, &table));
    }
    html += &section("method", "Method", &method_section(comparison));
    html += &section("variants", "Variants in detail", &variant_details_html(comparison, inputs));
    format!("<details id=\"statistics\"><summary>{}</summary>\n{html}</details>\n", compare_content::DETAILS)
}

/// Separates the inputs that all variants share from those of each variant.
fn split_inputs(variants: &[Inputs]) -> (Vec<Row>, Vec<Vec<Row>>) {
    let mut own = variants.iter().map(inputs::rows).collect_vec();
    let mut shared = own.first().cloned().unwrap_or_default();
    shared.retain(|row| own.iter().all(|rows| rows.contains(row)));
    own.iter_mut().for_each(|rows| rows.retain(|row| !shared.contains(row)));
    (shared, own)
}

/// One entry for each strategy that a variant or one of its node pools uses, in the order of the ranking.
fn rollbacks_html(variants: &[Inputs]) -> String {
    let strategies = variants.iter().flat_map(|variant| {
        std::iter::once(&variant.strategy).chain(variant.pools.iter().filter_map(|pool| pool.strategy.as_ref()))
    });
    let mut seen = VecSet::new();
    let tools = strategies.map(|strategy| &strategy.tool).filter(|tool| seen.insert(tool.name()));
    definitions(tools.map(|tool| (tool.name(), inputs::rollback(tool))))
}

fn wrap_each_in_tags(texts: &[String], open: &str, close: &str) -> String {
    texts.iter().map(|text| format!("{open}{}{close}", prose(text))).collect()
}

const fn status_css_class(status: VariantStatus) -> &'static str {
    match status {
        VariantStatus::Winner => "winner",
        VariantStatus::Safe => "safe",
        VariantStatus::Inconclusive => "inconclusive",
        VariantStatus::Unsafe => "unsafe",
    }
}

fn status_badge_html(comparison: &Comparison, variant_index: usize) -> String {
    let status = VariantStatus::for_ranked_variant(comparison, variant_index);
    let label = status.short_label(&comparison.rows[variant_index]);
    format!("<span class=\"badge {}\">{label}</span>", status_css_class(status))
}

fn recommendation_html(comparison: &Comparison) -> String {
    let is_undecided = comparison.ranking_verdict() == Verdict::Undecided;
    let undecided = is_undecided.then(|| format!("Undecided: {}.", compare_content::why_undecided(comparison)));
    let next = compare_problems::next_step(comparison).map(str::to_owned);
    let next = next.or_else(|| Some(format!("Use {}.", comparison.rows.first()?.title)));
    format!(
        "<section id=\"recommendation\" class=\"{}\">\n{}<h2>{}</h2>\n{}{}<p>{}</p>\n{}</section>\n",
        if comparison.winner.is_some() && !is_undecided { "has-winner" } else { "no-winner" },
        wrap_each_in_tags(undecided.as_slice(), "<p><strong>", "</strong></p>"),
        escape_html(&winner::comparison_headline(comparison)),
        wrap_each_in_tags(compare_content::rollback_premise(comparison).as_slice(), "<p>", "</p>"),
        wrap_each_in_tags(&compare_content::cautions(comparison), "<p class=\"caution\">", "</p>"),
        escape_html(&winner::ranking_reason_sentences(comparison).join(" ")),
        wrap_each_in_tags(next.as_slice(), "<p><strong>Next:</strong> ", "</p>"),
    )
}

fn table_html(comparison: &Comparison, table: &MetricTable) -> String {
    let definitions = escape_html(&table.column_definitions_text(|column| &column.long_heading));
    format!("{}<p class=\"note\">{definitions}</p>", figures_html(comparison, table))
}

fn figures_html(comparison: &Comparison, table: &MetricTable) -> String {
    let headings: String =
        table.columns.iter().map(|it| format!("<th scope=\"col\">{}</th>", escape_html(&it.long_heading))).collect();
    let line = |(index, cells): (usize, Vec<&str>)| {
        format!(
            "<tr class=\"{}\"><td class=\"rank\">{rank}</td><th scope=\"row\"><a href=\"#variant-{rank}\">{}</a></th>\
             <td class=\"status\">{}</td>{}</tr>\n",
            status_css_class(VariantStatus::for_ranked_variant(comparison, index)),
            escape_html(&comparison.rows[index].title),
            status_badge_html(comparison, index),
            cells.iter().map(|cell| format!("<td>{}</td>", escape_html(cell))).collect::<String>(),
            rank = index + 1,
        )
    };
    format!(
        "<div class=\"scroll\" tabindex=\"0\"><table class=\"figures\">\n<thead><tr><th scope=\"col\">#</th><th \
         scope=\"col\" class=\"left\">Variant</th><th scope=\"col\" class=\"left\">Result</th>{headings}</tr></thead>\n\
         <tbody>\n{}</tbody></table></div>\n{}",
        table.rows().map(line).collect::<String>(),
        wrap_each_in_tags(table.common_text(|column| &column.long_heading).as_slice(), "<p>", "</p>"),
    )
}

fn method_section(comparison: &Comparison) -> String {
    let method = ("Ranking", compare_content::ranking_method_text(comparison));
    let notes = [method].into_iter().chain(compare_content::comparison_setup_notes(comparison));
    let notes = definitions(notes.map(|(label, note)| (label, prose(&note))));
    let mut rows = String::new();
    for difference in &comparison.differences {
        let (key, message) = (escape_html(&difference.key), prose(&difference.message));
        rows += &format!("<tr><th scope=\"row\"><code>{key}</code></th><td>{message}</td></tr>\n");
    }
    let differences = match rows.is_empty() {
        true => "<p class=\"note\">No default differs between the variants, and none ignores a setting.</p>".to_owned(),
        false => format!("<h3>Differences that you did not choose</h3>\n<table class=\"differences\">\n{rows}</table>"),
    };
    format!("{notes}\n{differences}")
}

fn variant_details_html(comparison: &Comparison, inputs: &[Vec<Row>]) -> String {
    let card = |(index, row): (usize, &VariantResult)| {
        let item = |line: &String| {
            let class = if line.starts_with(' ') { " class=\"nested\"" } else { "" };
            format!("<li{class}>{}</li>", escape_html(line.trim()))
        };
        format!(
            "<article id=\"variant-{rank}\"><h3><span>{rank}. {}</span> {}</h3>\n<p>{}</p>\n\
             <ul>{}</ul>{}</article>\n",
            escape_html(&row.title),
            status_badge_html(comparison, index),
            html::codes(&row.settings),
            compare_content::variant_detail_lines(row, row.causes(), comparison.seeds)
                .iter()
                .map(item)
                .collect::<String>(),
            definitions(inputs.get(index).cloned().unwrap_or_default()),
            rank = index + 1,
        )
    };
    format!("<div class=\"cards\">\n{}</div>", comparison.rows.iter().enumerate().map(card).collect::<String>())
}
