//! How many members of a sharded store hold each piece of data, and how many of them a write needs.

use super::{assigned_value, assume_in_sync, config_lines, software_of};
use crate::import::apps::App;
use crate::import::output::basis::Basis;
use crate::import::output::gaps::UnsimulatedInput;
use crate::import::profiles::recognized::Product;
use crate::import::syntax::tree::YamlRef;
use crate::scenario::guesses::row::Guess;

/// The number of copies if only the least number in sync is stated. An estimate.
const USUAL_COPIES: u32 = 3;
/// How the settings for the copies of all topics and of single ones end.
const FACTOR_SUFFIX: &str = "replication.factor";

struct Copies {
    total: u32,
    needed: u32,
}

pub(super) fn import(app: &mut App<'_>, config: &str) {
    if app.table.has_key("replication.copies") || app.table.has_key("replication.min_in_sync") {
        return;
    }
    let members = app.replicas.value;
    let has_factors = software_of(app).any(|product| product.copy_settings.is_some());
    if has_factors && numbers(config, FACTOR_SUFFIX).any(|factor| factor == 1) {
        add_single_copy_gap(app);
    }
    let copies = software_of(app).find_map(|it| configured(it, config, members).or_else(|| implied(it, app, config)));
    let Some(copies) = copies.filter(|it| it.needed <= it.total && it.total <= members) else { return };
    app.table.add_assumed(
        Guess::Copies,
        "replication.copies",
        copies.total,
        "all data has the default number of copies",
    );
    app.table.add_assumed(Basis::Default, "replication.min_in_sync", copies.needed, "a write needs this many of them");
    assume_in_sync(app);
}

/// This is a gap and not a finding, because the important data may have its own replication factor.
fn add_single_copy_gap(app: &mut App<'_>) {
    let name = app.object.display_name();
    let message = format!("{name} has a replication factor of 1, so some data may have only one copy");
    let fix = "raise the factor, or state `replication.copies` and `replication.min_in_sync` in the facts file";
    let gap = UnsimulatedInput::for_unsupported_field("replication", &app.object, message, fix);
    app.table.unsimulated_inputs.push(gap);
}

fn numbers(config: &str, setting: &str) -> impl Iterator<Item = u32> {
    let values = config_lines(config).filter_map(move |line| assigned_value(line, setting));
    values.filter_map(|value| value.trim_matches('"').trim_start_matches("ec:").parse().ok())
}

fn configured(product: &Product, config: &str, members: u32) -> Option<Copies> {
    let [total, needed] = product.copy_settings.as_ref()?;
    let needed = numbers(config, needed).next().unwrap_or(1);
    let usual = (needed > 1).then(|| USUAL_COPIES.min(members).max(needed));
    let total = numbers(config, total).next().or(usual)?;
    (total > 1).then_some(Copies { total, needed })
}

/// `None` unless the copies tolerate fewer missing members than a majority of all does.
fn implied(product: &Product, app: &App<'_>, config: &str) -> Option<Copies> {
    let members = app.replicas.value;
    let copies = match product.copies {
        Some(total) => Copies { total, needed: total - minority(total) },
        None => Copies { total: members, needed: members.checked_sub(max_down(product, app, config)?)? },
    };
    (copies.total - copies.needed < minority(members)).then_some(copies)
}

/// The most members that a majority can spare.
const fn minority(members: u32) -> u32 {
    members.saturating_sub(1) / 2
}

fn max_down(product: &Product, app: &App<'_>, config: &str) -> Option<u32> {
    let stated = product.parity_setting.as_ref().and_then(|setting| numbers(config, setting).next());
    let parity = stated.or(product.max_down)?;
    let arguments = app.containers().flat_map(YamlRef::command_and_args).filter_map(YamlRef::text);
    let pools = arguments.flat_map(str::split_whitespace).filter_map(pool_size);
    Some(pools.map(minority).fold(parity, u32::min))
}

/// The number of hosts in an address such as `http://host-{0...3}/data`.
fn pool_size(address: &str) -> Option<u32> {
    let host = address.split_once("://")?.1.split('/').next()?;
    let range = host.split_once('{')?.1.split_once('}')?.0;
    let (first, last) = range.split_once("...")?;
    last.parse::<u32>().ok()?.checked_sub(first.parse().ok()?)?.checked_add(1)
}
