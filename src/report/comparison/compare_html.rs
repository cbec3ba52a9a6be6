//! A comparison as one HTML file, without scripts or external resources.

use crate::prove::compare::Comparison;
use crate::report::charts::canvas::DrawError;
use crate::report::charts::compare_plot;
use crate::report::charts::heat_map::HeatMap;
use crate::report::figures::counted;
use crate::report::layout::command;
use crate::report::safe::escape_html;
use crate::report::sections::compare_content::{self as content, MetricColumn, MetricTable, VariantStatus};
use crate::report::sections::winner;
use crate::sim::outcome::Verdict;

const HTML_REPORT_CSS: &str = include_str!("compare_html.css");

pub(crate) fn render_comparison_html(comparison: &Comparison) -> Result<String, DrawError> {
    let (name, variants) = (escape_html(&comparison.scenario.name), comparison.rows.len());
    let chart =
        figure_html(&compare_plot::chart_without_title(comparison).svg()?, "Cost against duration of each variant");
    let mut body = vec![
        recommendation_html(comparison),
        section_html("ranking", "Ranking", &table_html(comparison, &content::ranking_and_costs_table(comparison))),
    ];
    let table_section = |id: &str, table: MetricTable| {
        (!table.columns.is_empty()).then(|| section_html(id, table.title, &table_html(comparison, &table)))
    };
    body.extend(table_section("risks", content::fault_risk_comparison_table(comparison)));
    body.push(section_html("cost", "Cost against duration", &chart));
    if let Some(heat_map) = HeatMap::draw_without_title(comparison) {
        let chart = figure_html(&heat_map.svg()?, "Duration of each combination of the two factors");
        body.push(section_html("heat-map", "Duration by combination", &chart));
    }
    body.push(section_html("assumptions", "Assumptions", &comparison_method_and_notes_html(comparison)));
    if !comparison.command.is_empty() {
        let command =
            format!("<pre><code>{}</code></pre>", escape_html(&command::shell_quoted_line(&comparison.command)));
        body.push(section_html("reproduce", "Reproduce", &command));
    }
    body.push(section_html("variants", "Variants in detail", &variant_details_html(comparison)));
    body.extend(table_section("margins", content::safety_margins_table(comparison)));
    body.extend(table_section("paired", content::same_seed_comparison_table(comparison)));
    Ok(format!(
        "<!doctype html>\n<html lang=\"en\">\n<head>\n<meta charset=\"utf-8\">\n<meta name=\"viewport\" \
         content=\"width=device-width, initial-scale=1\">\n<meta http-equiv=\"Content-Security-Policy\" \
         content=\"default-src 'none'; style-src 'unsafe-inline'\">\n<title>{name}: {headline}</title>\n<style>\n\
         {HTML_REPORT_CSS}</style>\n</head>\n<body>\n\
         <header><p class=\"eyebrow\">Upgrade comparison · {variants} variants \
         · {seeds} each</p><h1>{name}</h1><p class=\"about\">{about}</p></header>\n<main>\n{body}</main>\n\
         <footer>Simulated by rollproof {program}, model version {model}. Digest {digest}.</footer>\n</body>\n</html>\n\
         ",
        headline = escape_html(&winner::comparison_headline(comparison)),
        seeds = counted(comparison.seeds, "seed"),
        about = escape_html(&comparison.about),
        body = body.concat(),
        program = env!("CARGO_PKG_VERSION"),
        model = escape_html(&comparison.model_version),
        digest = escape_html(&comparison.digest),
    ))
}

fn section_html(id: &str, title: &str, content: &str) -> String {
    format!("<section id=\"{id}\">\n<h2>{title}</h2>\n{content}\n</section>\n")
}

fn figure_html(svg: &str, description: &str) -> String {
    format!(
        "<div class=\"scroll\" tabindex=\"0\"><figure role=\"img\" aria-label=\"{description}\">{svg}</figure></div>"
    )
}

/// Escapes each text and wraps it in the `open` and `close` tags.
fn wrap_each_in_tags(texts: &[String], open: &str, close: &str) -> String {
    texts.iter().map(|text| format!("{open}{}{close}", escape_html(text))).collect()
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
    let mut cautions = winner::ranking_warnings(comparison);
    if comparison.verdict() == Verdict::Undecided {
        cautions.insert(0, format!("Undecided: {}.", content::why_undecided(comparison)));
    }
    let mut headline = winner::comparison_headline(comparison);
    let mut figures = String::new();
    if let Some(row) = comparison.rows.first().filter(|_| comparison.winner.is_some()) {
        headline = format!("Use {}", row.label);
        let table = content::ranking_and_costs_table(comparison);
        // Make summary tiles only of the table's columns from "duration" on. The earlier columns are the ranking
        // criteria, which the text that recommends the winner already states.
        let first_tile_column =
            table.columns.iter().position(|column| column.short_heading == "duration").unwrap_or_default();
        let tile = |it: &MetricColumn| format!("<div><dt>{}</dt><dd>{}</dd></div>", it.long_heading, it.cells[0]);
        let tiles: String = table.columns[first_tile_column..].iter().map(tile).collect();
        figures = format!("<dl class=\"figures\">{tiles}</dl>");
    }
    format!(
        "<section id=\"recommendation\" class=\"{}\">\n<p class=\"eyebrow\">Recommendation</p><h2>{}</h2>\n\
         {}{figures}{}\n</section>\n",
        if comparison.winner.is_some() { "has-winner" } else { "no-winner" },
        escape_html(&headline),
        wrap_each_in_tags(&winner::ranking_reason_sentences(comparison), "<p>", "</p>"),
        wrap_each_in_tags(&cautions, "<p class=\"caution\">", "</p>"),
    )
}

fn table_html(comparison: &Comparison, table: &MetricTable) -> String {
    let headings: String =
        table.columns.iter().map(|it| format!("<th scope=\"col\">{}</th>", it.long_heading)).collect();
    let line = |(index, cells): (usize, Vec<&str>)| {
        format!(
            "<tr class=\"{}\"><td class=\"rank\">{rank}</td><th scope=\"row\"><a href=\"#variant-{rank}\">{}</a></th>\
             <td class=\"status\">{}</td>{}</tr>\n",
            status_css_class(VariantStatus::for_ranked_variant(comparison, index)),
            escape_html(&comparison.rows[index].label),
            status_badge_html(comparison, index),
            cells.iter().map(|cell| format!("<td>{}</td>", escape_html(cell))).collect::<String>(),
            rank = index + 1,
        )
    };
    format!(
        "<div class=\"scroll\" tabindex=\"0\"><table class=\"figures\">\n<thead><tr><th scope=\"col\">#</th><th \
         scope=\"col\" class=\"left\">Variant</th><th scope=\"col\" class=\"left\">Result</th>{headings}</tr></thead>\n\
         <tbody>\n{}</tbody></table></div>\n<p class=\"note\">{}</p>",
        table.rows().map(line).collect::<String>(),
        escape_html(&table.column_definitions_text(|column| column.long_heading))
    )
}

fn comparison_method_and_notes_html(comparison: &Comparison) -> String {
    let method = ("Method", content::ranking_method_text(comparison));
    let notes = [method].into_iter().chain(content::assumptions_section_notes(comparison));
    let notes: String =
        notes.map(|(label, note)| format!("<dt>{label}</dt><dd>{}</dd>\n", escape_html(&note))).collect();
    let mut rows = String::new();
    for difference in &comparison.differences {
        let (key, message) = (escape_html(&difference.key), escape_html(&difference.message));
        rows += &format!("<tr><th scope=\"row\"><code>{key}</code></th><td>{message}</td></tr>\n");
    }
    let differences = match rows.is_empty() {
        true => "<p class=\"note\">No default differs between the variants, and none ignores a setting.</p>".to_owned(),
        false => format!("<h3>Differences that you did not choose</h3>\n<table class=\"differences\">\n{rows}</table>"),
    };
    format!("<dl class=\"notes\">\n{notes}</dl>\n{differences}")
}

fn variant_details_html(comparison: &Comparison) -> String {
    let card = |(index, row): (usize, &crate::prove::compare::VariantResult)| {
        let item = |line: &String| {
            let class = if line.starts_with(' ') { " class=\"nested\"" } else { "" };
            format!("<li{class}>{}</li>", escape_html(line.trim()))
        };
        format!(
            "<article id=\"variant-{rank}\"><h3><span>{rank}. {}</span> {}</h3>\n<p class=\"settings\">{}</p>\n\
             <ul>{}</ul></article>\n",
            escape_html(&row.label),
            status_badge_html(comparison, index),
            wrap_each_in_tags(&row.settings, "<code>", "</code> "),
            content::variant_detail_lines(row, comparison.seeds).iter().map(item).collect::<String>(),
            rank = index + 1,
        )
    };
    format!("<div class=\"cards\">\n{}</div>", comparison.rows.iter().enumerate().map(card).collect::<String>())
}
