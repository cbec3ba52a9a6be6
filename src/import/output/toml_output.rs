//! Renders a scenario as TOML. A comment gives the origin of each value, in fixed wording that `grep` can find.

use std::fmt::Write;

use super::tables::{Header, LineValue, Origin, ScenarioTable, TomlLine, UnsupportedField, toml_array};
use crate::base::Collect;
use crate::config::constructors::{MIN_UNITLESS_CAPACITY, MIN_UNITLESS_REQUEST};
use crate::config::escaped;
use crate::config::printed::printed_string;
use crate::import::syntax::file_names::FileNames;

/// The maximum width of a TOML line with a trailing comment. If it would be wider, the comment goes above the value.
const MAX_TOML_LINE_WIDTH: usize = 110;

/// The header of a scenario file, which explains the comments that give each value's origin.
const SCENARIO_FILE_HEADER_TEXT: &str = "\
# Written by `rollproof import`. Comments show the origin of each value:
#   read FILE:LINE        the value comes from this line of the input
#   assumed: REASON       the input does not specify the value; check it
#   not simulated: FIELD  the input sets this field, but rollproof ignores it
schema = 1
";

/// Renders all tables as TOML. Locations index into `file_names`.
pub(crate) fn render_scenario(
    tables: &[ScenarioTable],
    unused: &[String],
    mut left_out: Vec<String>,
    last_left_out: Option<String>,
    file_names: &FileNames,
) -> String {
    let mut text = SCENARIO_FILE_HEADER_TEXT.to_owned();
    left_out.extend(tables.iter().flat_map(|table| &table.left_out).cloned().collect_set());
    left_out.extend(last_left_out);
    let unused = tables.iter().flat_map(|table| &table.unused).chain(unused).cloned().collect_vec();
    for (key, items) in [("unused", &unused), ("left_out", &left_out)] {
        if !items.is_empty() {
            let _ = writeln!(text, "{key} = {}", toml_array(items.iter().map(|item| escaped(item).into_owned())));
        }
    }
    for table in tables {
        if table.header != Header::TopLevel {
            text.push('\n');
            let _ = writeln!(text, "{}", table.header);
            if let Some(object) = &table.object {
                let _ = writeln!(text, "object = {}", printed_string(object));
            }
        }
        table.lines.iter().for_each(|row| write_commented_line(&mut text, row, &table.header, file_names));
        if let Some((reason, line)) = &table.hint {
            let _ = writeln!(text, "# {reason}\n# {line}");
        }
        for lost in &table.unsupported_fields {
            let _ = writeln!(text, "# {}", unsupported_field_comment(lost, file_names));
        }
    }
    text
}

/// Renders only the values of the tables.
pub(crate) fn render_values<'t>(tables: impl Iterator<Item = &'t ScenarioTable>) -> String {
    let mut text = SCENARIO_FILE_HEADER_TEXT.to_owned();
    for table in tables {
        let _ = writeln!(text, "{}", table.header);
        for row in &table.lines {
            let _ = writeln!(text, "{} = {}", row.key, toml_value_with_unit(row, &table.header));
        }
    }
    text
}

fn write_commented_line(text: &mut String, row: &TomlLine, header: &Header, file_names: &FileNames) {
    let line = format!("{} = {}", row.key, toml_value_with_unit(row, header));
    let origin = match &row.origin {
        Origin::Taken(location) => format!("read {}", location.format(file_names)),
        Origin::Guessed(_, reason) => format!("assumed: {}", escaped(reason)),
        Origin::Asked(option) => format!("set by {option}"),
    };
    let _ = match line.chars().count() + origin.chars().count() + 4 > MAX_TOML_LINE_WIDTH {
        true => writeln!(text, "# {origin}\n{line}"),
        false => writeln!(text, "{line}  # {origin}"),
    };
}

/// Returns the TOML value of a scenario line. Adds a unit to a small amount of CPU or memory, because loading the
/// scenario would otherwise warn about a missing unit.
fn toml_value_with_unit(row: &TomlLine, header: &Header) -> LineValue {
    let unit = match row.key.rsplit('.').next() {
        Some("cpu") => "m",
        Some("memory") => "Mi",
        Some(_) | None => return row.value.clone(),
    };
    let is_node = matches!(header, Header::NodePool | Header::Cluster);
    let least = if is_node { MIN_UNITLESS_CAPACITY } else { MIN_UNITLESS_REQUEST };
    let small = row.value.as_u32().filter(|amount| (1..least).contains(&u64::from(*amount)));
    small.map_or_else(|| row.value.clone(), |amount| format!("{amount}{unit}").into())
}

pub(crate) fn unsupported_field_comment(field: &UnsupportedField, file_names: &FileNames) -> String {
    let place = field.location.format(file_names);
    format!("not simulated: {} ({place}): {}", escaped(&field.field), escaped(&field.reason))
}
