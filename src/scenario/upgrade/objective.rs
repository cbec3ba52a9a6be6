//! `[objective]`: the limits that an upgrade is checked against. `[limits]`: the maximum length of a simulation run.

use serde_json::{Value as Json, json};

use super::allowance::Allowances;
use super::strategy::SelectedStrategy;
use crate::base::{Collect, DynSort, Ratio, Span, VecMap};
use crate::config::constructors::{count_setting, define_table, duration_setting, interval_setting, setting};
use crate::config::printed::printed_string;
use crate::config::quantity::MAX_DURATION;
use crate::config::{Diagnostic, Item, SettingKind, code, settings};
use crate::observe::invariants::{self, Completion, Objective};
use crate::scenario::loading::context::ReadContext;
use crate::scenario::settings::key::{Shape, keys, optional};
use crate::scenario::settings::section::{Optional, TableValues, TomlTableDefinition, resolve_name};
use crate::strategy::manual::second_cluster;
use crate::world::ids::AppId;

/// Limits on the length of a simulation run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// The limit on simulated time. A run that reaches it stops with the verdict `undecided`.
    pub horizon: Span,
    /// The limit on simulation events. A run that reaches it stops with the verdict `undecided`.
    pub events: u64,
    /// How long client traffic continues after the upgrade ends.
    pub tail: Span,
}

/// `[limits]`, before the waits of the upgrade are known.
#[derive(Clone, Copy)]
pub(in crate::scenario) struct ParsedLimits {
    pub(in crate::scenario) limits: Limits,
    pub(super) states_horizon: bool,
}

const ZERO_DOWNTIME_DEFAULT_CITATION: &str = "rollproof's choice: the default objective is zero downtime";
/// The keyword that turns off one of the limits in `[objective]`, the upgrade's pass criteria.
pub(crate) const UNLIMITED_THRESHOLD_KEYWORD: &str = "any";
/// The scenario key that limits how long a workload may be at risk of dropping requests. If it is not set for runs with
/// injected faults, their limit is derived from a run with the same faults but no upgrade.
pub(crate) const EXPOSED_KEY: &str = MAX_EXPOSED.key;

pub(crate) static OBJECTIVE_TABLE: TomlTableDefinition = PASS_CRITERIA_TABLE
    .with_keys(&[CRITERIA_KEYS, OBJECTIVE_KEYS])
    .with_parts(&[&ALLOWANCE_TABLE, &UPGRADE_TIME_LIMIT_TABLE, &RISK_BUDGET_TABLE]);
keys! { static OBJECTIVE_KEYS = [
    FAULTS = optional("faults", Shape::Schema(faults_schema))
        .about("Downtime limits for runs with injected faults, keyed by the number of faults."),
]}
keys! { static CRITERIA_KEYS = [
    LAWS = optional("laws", Shape::List(&Shape::Schema(invariant_schema))),
]}

fn invariant_schema() -> Json {
    json!({ "type": "string", "enum": invariants::CATALOG.iter().map(invariants::BuiltinInvariant::name).collect_vec() })
}

fn faults_schema() -> Json {
    let counts = json!({ "pattern": format!("^[1-{MAX_OBJECTIVE_FAULTS}]$") });
    json!({ "type": "object", "propertyNames": counts, "additionalProperties": PASS_CRITERIA_TABLE.schema() })
}

/// The keys that `[objective]` shares with `[objective.faults.N]`.
pub(crate) static PASS_CRITERIA_TABLE: TomlTableDefinition = TomlTableDefinition::new(&define_table(
    "objective",
    "The limits that an upgrade must stay within for the verdict to be HOLDS.",
    PASS_CRITERIA_SETTINGS,
    &[ZERO_DOWNTIME_DEFAULT_CITATION],
))
.with_optional_keys(&[
    &MAX_LOST.setting,
    &MAX_EXPOSED.setting,
    &QUORUM_BREAKS.setting,
    &MAX_API_GAP.setting,
    &MAX_API_DEGRADED.setting,
])
.with_keys(&[CRITERIA_KEYS]);
settings! { static PASS_CRITERIA_SETTINGS = [
    COMPLETION: &str = setting(
        "completion",
        SettingKind::Choice(&["must-complete", "may-stop-safely"]),
        "\"must-complete\"",
        "Whether the upgrade must finish (`must-complete`), or may fail or stall as long as the other limits are met \
         (`may-stop-safely`).",
        ZERO_DOWNTIME_DEFAULT_CITATION,
    ),
]}
const MAX_LOST: Optional<u64> = count_setting(
    "max_lost",
    "requests",
    0..=i64::MAX as u64,
    "0",
    "Maximum number of client requests that may be lost, or a percentage of those sent during the upgrade, such as \
     \"0.1%\". `any` means no limit, and is the default if you set `max_downtime`, or `max_exposed` above 0.",
    ZERO_DOWNTIME_DEFAULT_CITATION,
)
.enabled_by_default(UNLIMITED_THRESHOLD_KEYWORD)
.or_percentage();
/// A higher percentage in `max_lost` is probably an availability. rollproof's choice.
const MAX_PLAUSIBLE_LOSS: Ratio = Ratio::from_ppm(500_000);
const MAX_EXPOSED: Optional<Span> = duration_setting(
    "max_exposed",
    "\"0s\"",
    "Maximum time that workloads may be at risk of dropping requests, even if none is dropped. Unlimited (`any`) \
     by default if you set `max_downtime` or `max_lost`.",
    ZERO_DOWNTIME_DEFAULT_CITATION,
)
.enabled_by_default(UNLIMITED_THRESHOLD_KEYWORD);
const QUORUM_BREAKS: Optional<u64> = count_setting(
    "quorum_breaks",
    "quorum losses",
    0..=i64::MAX as u64,
    "0",
    "Maximum number of times that etcd may lose quorum. `any` means no limit.",
    ZERO_DOWNTIME_DEFAULT_CITATION,
)
.enabled_by_default(UNLIMITED_THRESHOLD_KEYWORD);
const MAX_API_GAP: Optional<Span> = duration_setting(
    "max_api_gap",
    "\"5s\"",
    "Longest allowed Kubernetes API outage, during which no API request can succeed. `any` means no limit.",
    ZERO_DOWNTIME_DEFAULT_CITATION,
)
.disabled_by_default(UNLIMITED_THRESHOLD_KEYWORD);
const MAX_API_DEGRADED: Optional<Span> = duration_setting(
    "max_api_degraded",
    "\"0s\"",
    "The upgrade is refuted if the Kubernetes API is partly unavailable for longer than this in total. `any` \
     means no limit.",
    ZERO_DOWNTIME_DEFAULT_CITATION,
)
.disabled_by_default(UNLIMITED_THRESHOLD_KEYWORD);

/// Defines `objective.max_downtime`. `[objective.faults.N]` has no such key.
static ALLOWANCE_TABLE: TomlTableDefinition = TomlTableDefinition::new(&define_table(
    "allowance",
    "The downtime that each workload may have.",
    &[],
    &[ZERO_DOWNTIME_DEFAULT_CITATION],
))
.with_optional_keys(&[&MAX_DOWNTIME.setting]);
const MAX_DOWNTIME: Optional<Span> = duration_setting(
    "max_downtime",
    "\"5s\"",
    "The downtime that each workload may have: the share of its requests that fail, integrated over time. It lifts the \
     defaults of `max_lost` and `max_exposed`. `none` means no allowance.",
    ZERO_DOWNTIME_DEFAULT_CITATION,
)
.disabled_by_default("none");

/// Defines `objective.max_duration`, the time limit for the whole upgrade. `[objective.faults.N]` has no such key.
pub(crate) static UPGRADE_TIME_LIMIT_TABLE: TomlTableDefinition = TomlTableDefinition::new(&define_table(
    "duration",
    "The time limit for the whole upgrade.",
    &[],
    &[NO_UPGRADE_TIME_LIMIT_CITATION],
))
.with_optional_keys(&[&TIME_LIMIT.setting]);
const NO_UPGRADE_TIME_LIMIT_CITATION: &str = "rollproof's choice: an upgrade may take any time unless you set a limit";
const TIME_LIMIT: Optional<Span> = interval_setting(
    "max_duration",
    "\"4h\"",
    "Maximum duration of the upgrade, including any time that it waits for a maintenance window. It does not apply \
     to runs in which `prove` injects faults. `any` means no limit.",
    NO_UPGRADE_TIME_LIMIT_CITATION,
)
.disabled_by_default(UNLIMITED_THRESHOLD_KEYWORD);

/// Defines `objective.max_chance` and `objective.mtbf`. `[objective.faults.N]` has no such keys.
pub(crate) static RISK_BUDGET_TABLE: TomlTableDefinition =
    TomlTableDefinition::new(&define_table("risk", "The risk budget of a proof.", &[], &[NO_RISK_BUDGET_CITATION]))
        .with_optional_keys(&[&MAX_CHANCE.setting, &MTBF.setting]);
const NO_RISK_BUDGET_CITATION: &str = "rollproof's choice: any flaw refutes a plan unless you set a budget";
const MAX_CHANCE: Optional<Ratio> = setting(
    "max_chance",
    SettingKind::Ratio,
    "0.001",
    "`prove` with one fault accepts flaws if their total chance per upgrade is below this, at its upper confidence \
     limit. `none` accepts no flaw.",
    NO_RISK_BUDGET_CITATION,
)
.disabled_by_default("none");
const MTBF: Optional<Span> = interval_setting(
    "mtbf",
    "\"90d\"",
    "Mean time between failures of each kind on each node or pod, from which `prove` computes chances. `default` means \
     90 days.",
    "rollproof's estimate of the failure rate of a cloud instance or a pod",
)
.disabled_by_default("default");

/// The chance of a flaw that a proof accepts, and the failure rate from which chances are computed.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct RiskBudget {
    pub(crate) max_chance: Option<Ratio>,
    pub(crate) mtbf: Option<Span>,
}

/// If the upgrade runs only in recurring maintenance windows, the default limit on simulated time is extended to cover
/// this many of them. Estimate: a week of daily windows.
const SIMULATED_WINDOWS: u64 = 7;

pub(crate) static SIMULATION_LIMITS_TABLE: TomlTableDefinition = TomlTableDefinition::new(&define_table(
    "limits",
    "Limits on the length of a simulation run.",
    SIMULATION_LIMIT_SETTINGS,
    &["rollproof"],
));
/// The highest allowed limit on simulation events. Events and etcd writes are numbered with 32 bits. This leaves a
/// margin, because an etcd restore makes several writes at once.
const MAX_SIMULATION_EVENT_LIMIT: u64 = 4_000_000_000;

settings! { static SIMULATION_LIMIT_SETTINGS = [
    HORIZON: Span = interval_setting(
        "horizon",
        "\"24h\"",
        "Simulated time limit. A run that exceeds it ends with the verdict UNDECIDED. The default is extended to cover \
         ten minutes for each worker, seven maintenance windows, long waits such as soaks, the tasks and \
         `objective.max_duration`.",
        "rollproof's choice: the simulated time limit is 24 h, because no upgrade should take longer",
    ),
    EVENTS: u64 = count_setting(
        "events",
        "events",
        1..=MAX_SIMULATION_EVENT_LIMIT,
        "100000000",
        "Maximum number of simulation events. A run that exceeds it ends with the verdict UNDECIDED.",
        "rollproof's choice: the event limit is about 1,000 times the number of events in the example scenario \
         book-ch18",
    ),
    TAIL: Span = duration_setting(
        "tail",
        "\"1m\"",
        "How long client traffic continues after the upgrade ends, to catch late request failures.",
        "rollproof's choice: traffic continues for a minute after the upgrade, because late request failures appear \
         within seconds",
    ),
]}

/// A scenario's objectives for runs without and with injected faults.
pub(crate) struct PassCriteriaByFaultCount {
    pub(crate) without_faults: Objective,
    /// The pass criteria from `[objective.faults.N]`, sorted by the number of faults `N`, which is at least 1.
    pub(crate) by_fault_count: Vec<(u32, Objective)>,
    /// The longest time that an upgrade without faults may take and still pass.
    pub(crate) max_duration: Option<Span>,
    pub(crate) risk_budget: RiskBudget,
    pub(crate) allowances: Allowances,
}

/// The largest number of faults `N` for which `[objective.faults.N]` can set pass criteria.
pub(crate) const MAX_OBJECTIVE_FAULTS: u32 = 9;

/// Reads the upgrade's pass criteria: `[objective]`, and any `[objective.faults.N]` for runs with N faults.
/// `own` has the allowance of each workload that states one.
pub(crate) fn read_objectives(
    ctx: &mut ReadContext<'_>,
    item: &Item<'_>,
    own: VecMap<AppId, Span>,
) -> PassCriteriaByFaultCount {
    let Some(mut reader) = item.table() else {
        let fields = TableValues::defaults(&PASS_CRITERIA_TABLE);
        let allowances = build_allowances(&fields, None, own);
        return PassCriteriaByFaultCount {
            without_faults: build_base_objective(ctx, &fields, None, &allowances),
            by_fault_count: Vec::new(),
            max_duration: None,
            risk_budget: RiskBudget::default(),
            allowances,
        };
    };
    let fields = TableValues::read(&PASS_CRITERIA_TABLE, &mut reader);
    let named = read_invariant_names(ctx, &reader.get(LAWS));
    let allowance = TableValues::read(&ALLOWANCE_TABLE, &mut reader);
    let duration = TableValues::read(&UPGRADE_TIME_LIMIT_TABLE, &mut reader);
    let risk = TableValues::read(&RISK_BUDGET_TABLE, &mut reader);
    let by_number = reader.get(FAULTS);
    reader.finish();
    let allowances = build_allowances(&fields, allowance.optional(MAX_DOWNTIME), own);
    let plain = build_base_objective(ctx, &fields, named, &allowances);
    check_allowance(ctx, &allowance, &plain);
    check_loss_share(ctx, &fields);
    let max_duration = read_max_duration(ctx, &duration, &plain);
    let risk_budget = RiskBudget { max_chance: risk.optional(MAX_CHANCE), mtbf: risk.optional(MTBF) };
    if risk_budget.max_chance.is_some() || risk_budget.mtbf.is_some() {
        ctx.resolved_toml.write_lines(&risk.to_toml_lines());
    }
    let mut faults = Vec::new();
    for (key, item) in by_number.entries() {
        let number = key.name.parse().ok().filter(|number| (1..=MAX_OBJECTIVE_FAULTS).contains(number));
        let (Some(number), Some(mut reader)) = (number, item.table()) else {
            let message = format!(
                "invalid entry `{}` in `objective.faults`: each entry must be a table named after a number of faults",
                key.name
            );
            let help = format!("use a number from 1 to {MAX_OBJECTIVE_FAULTS}, as in [objective.faults.1]");
            ctx.problems.report(Diagnostic::error(code::VALUE, message, key.place).help(help));
            continue;
        };
        let fields = TableValues::read(&PASS_CRITERIA_TABLE, &mut reader);
        let named = read_invariant_names(ctx, &reader.get(LAWS));
        reader.finish();
        check_loss_share(ctx, &fields);
        faults.push((number, build_fault_objective(ctx, number, &fields, named, &plain)));
    }
    faults.dyn_sort_by_key(|(number, _)| *number);
    PassCriteriaByFaultCount { without_faults: plain, by_fault_count: faults, max_duration, risk_budget, allowances }
}

/// If only some workloads have an allowance, the others keep the default of zero, unless a stated limit judges them.
fn build_allowances(fields: &TableValues, stated: Option<Span>, own: VecMap<AppId, Span>) -> Allowances {
    let has_stated_limit = [MAX_LOST.key, MAX_EXPOSED.key].iter().any(|key| fields.location_if_set(key).is_some());
    let implied = (!own.is_empty() && !has_stated_limit).then_some(Span::ZERO);
    Allowances { default: stated.or(implied), own, has_stated_limit }
}

fn check_allowance(ctx: &ReadContext<'_>, fields: &TableValues, objective: &Objective) {
    let is_judged =
        objective.invariants.contains(&invariants::NO_EXPOSURE) || objective.invariants.contains(&invariants::NO_LOSS);
    if let Some(place) = fields.location_if_set(MAX_DOWNTIME.key).filter(|_| !is_judged) {
        let message = "`objective.max_downtime` has no effect unless `objective.laws` includes \"no-exposure\"";
        ctx.problems.report(Diagnostic::warning(code::NO_EFFECT, message, place));
    }
}

fn check_loss_share(ctx: &ReadContext<'_>, fields: &TableValues) {
    let Some(share) = fields.percentage(MAX_LOST.key).filter(|share| *share > MAX_PLAUSIBLE_LOSS) else { return };
    let Some(place) = fields.location_if_set(MAX_LOST.key) else { return };
    let rest = Ratio::from_ppm(Ratio::ONE.ppm().saturating_sub(share.ppm()));
    let message = format!("`max_lost` allows {share} of the requests to be lost");
    let help = format!("for an availability of {share}, write \"{rest}\", or use --max-downtime");
    // 100% is no mistaken availability, so it gets a plain warning and is not a gap.
    let code = if share == Ratio::ONE { code::VALUE } else { code::MISREAD };
    ctx.problems.report(Diagnostic::warning(code, message, place).help(help));
}

fn read_max_duration(ctx: &mut ReadContext<'_>, fields: &TableValues, objective: &Objective) -> Option<Span> {
    let (most, place) = (fields.optional(TIME_LIMIT)?, fields.location_if_set(TIME_LIMIT.key)?);
    ctx.resolved_toml.write_lines(&fields.to_toml_lines());
    if !objective.invariants.contains(&invariants::COMPLETION) {
        let message = "`objective.max_duration` has no effect unless `objective.laws` includes \"completion\"";
        ctx.problems.report(Diagnostic::warning(code::NO_EFFECT, message, place));
    }
    Some(most)
}

/// The default pass criteria for runs with injected faults. They equal `plain`, the criteria without faults, except
/// that requests may be lost and the upgrade may fail or stall. Unless `[objective.faults.N]` limits the time at risk
/// of dropping requests, that time is compared with a run that has the same faults but no upgrade.
pub(crate) fn default_with_faults(plain: &Objective) -> Objective {
    Objective { max_lost: None, max_lost_share: None, completion: Completion::MayStopSafely, ..plain.clone() }
}

/// Builds the objective of `[objective.faults.N]`. Omitted keys get defaults.
fn build_fault_objective(
    ctx: &mut ReadContext<'_>,
    fault_count: u32,
    fields: &TableValues,
    invariants: Option<Vec<&'static str>>,
    no_fault_objective: &Objective,
) -> Objective {
    let (explicit, default) =
        (pass_criteria_from_fields(fields, invariants.clone()), default_with_faults(no_fault_objective));
    let given = |key: &str| fields.location_if_set(key).is_some();
    let objective = Objective {
        max_lost: if given(MAX_LOST.key) { explicit.max_lost } else { default.max_lost },
        max_lost_share: explicit.max_lost_share,
        max_exposed: if given(MAX_EXPOSED.key) { explicit.max_exposed } else { default.max_exposed },
        quorum_breaks: if given(QUORUM_BREAKS.key) { explicit.quorum_breaks } else { default.quorum_breaks },
        max_api_gap: if given(MAX_API_GAP.key) { explicit.max_api_gap } else { default.max_api_gap },
        max_api_degraded: if given(MAX_API_DEGRADED.key) {
            explicit.max_api_degraded
        } else {
            default.max_api_degraded
        },
        completion: if given(COMPLETION.key) { explicit.completion } else { default.completion },
        invariants: if invariants.is_some() { explicit.invariants } else { default.invariants },
    };
    // Write `max_exposed` (the allowed time at risk of dropping requests) only if the scenario sets it. A written
    // default would count as explicit when parsed again, and replace the limit derived from a run with no upgrade.
    let lines =
        objective_entries(&objective).into_iter().filter(|(key, _)| *key != EXPOSED_KEY || given(MAX_EXPOSED.key));
    let lines = lines.map(|(key, value)| format!("{key} = {value}{}", default_comment(given(key)))).collect_vec();
    ctx.resolved_toml.write_table(&format!("[objective.faults.{fault_count}]"), &lines);
    write_invariants(ctx, &objective, invariants.is_some());
    objective
}

/// Each key of `[objective]` (the pass criteria) with its value as TOML, except `laws` (the list of invariants).
pub(crate) fn objective_entries(objective: &Objective) -> [(&'static str, String); 6] {
    let any = || printed_string(UNLIMITED_THRESHOLD_KEYWORD);
    let count = |most: Option<u64>| most.map_or_else(any, |most| most.to_string());
    let span = |most: Option<Span>| most.map_or_else(any, |most| printed_string(&most.to_string()));
    let completion = match objective.completion {
        Completion::MustComplete => "must-complete",
        Completion::MayStopSafely => "may-stop-safely",
    };
    let max_lost = match objective.max_lost_share {
        Some(share) => format!("\"{share}\""),
        None => count(objective.max_lost),
    };
    [
        (COMPLETION.key, printed_string(completion)),
        (MAX_LOST.key, max_lost),
        (EXPOSED_KEY, span(objective.max_exposed)),
        (QUORUM_BREAKS.key, count(objective.quorum_breaks)),
        (MAX_API_GAP.key, span(objective.max_api_gap)),
        (MAX_API_DEGRADED.key, span(objective.max_api_degraded)),
    ]
}

/// Builds the pass criteria from an `[objective]` table. `invariant_names` defaults to every invariant.
fn pass_criteria_from_fields(fields: &TableValues, invariant_names: Option<Vec<&'static str>>) -> Objective {
    Objective {
        max_lost: fields.optional(MAX_LOST),
        max_lost_share: fields.percentage(MAX_LOST.key),
        max_exposed: fields.optional(MAX_EXPOSED),
        quorum_breaks: fields.optional(QUORUM_BREAKS),
        max_api_gap: fields.optional(MAX_API_GAP),
        max_api_degraded: fields.optional(MAX_API_DEGRADED),
        completion: match fields.get(COMPLETION) {
            "may-stop-safely" => Completion::MayStopSafely,
            _ => Completion::MustComplete,
        },
        invariants: invariant_names
            .unwrap_or_else(|| invariants::CATALOG.iter().map(invariants::BuiltinInvariant::name).collect_vec()),
    }
}

/// Builds the objective for runs without faults, and writes it to the resolved scenario.
fn build_base_objective(
    ctx: &mut ReadContext<'_>,
    fields: &TableValues,
    invariant_names: Option<Vec<&'static str>>,
    allowances: &Allowances,
) -> Objective {
    let invariants_given = invariant_names.is_some();
    let mut objective = pass_criteria_from_fields(fields, invariant_names);
    let is_given = |key: &str| fields.location_if_set(key).is_some();
    // A default of zero would fail any run that uses what another key allows.
    let allows_risk =
        objective.max_exposed > Some(Span::ZERO) && objective.invariants.contains(&invariants::NO_EXPOSURE);
    let lifts_lost = !is_given(MAX_LOST.key) && (allowances.default.is_some() || allows_risk);
    let lifts_exposed = !is_given(EXPOSED_KEY) && (allowances.default.is_some() || is_given(MAX_LOST.key));
    objective.max_lost.take_if(|_| lifts_lost);
    objective.max_exposed.take_if(|_| lifts_exposed);
    let unlimited = |key: &str| format!("{key} = \"{UNLIMITED_THRESHOLD_KEYWORD}\"");
    let lines = fields.to_toml_lines().into_iter().map(|line| match line.split(' ').next() {
        Some(EXPOSED_KEY) if objective.max_exposed.is_none() => unlimited(EXPOSED_KEY),
        Some(key) if key == MAX_LOST.key && lifts_lost => unlimited(key),
        Some(_) | None => line,
    });
    ctx.resolved_toml.write_table("[objective]", &lines.collect_vec());
    write_invariants(ctx, &objective, invariants_given);
    if let Some(allowance) = allowances.default {
        ctx.resolved_toml.write_line(&format!("{} = \"{allowance}\"", MAX_DOWNTIME.key));
    }
    objective
}

fn write_invariants(ctx: &mut ReadContext<'_>, objective: &Objective, is_set_in_scenario: bool) {
    let names = objective.invariants.iter().map(|invariant| printed_string(invariant)).collect_vec();
    let comment = default_comment(is_set_in_scenario);
    ctx.resolved_toml.write_line(&format!("laws = [{}]{comment}", names.join(", ")));
}

/// The `# default:` comment for a key of `[objective]`. Empty if the scenario sets the key.
fn default_comment(is_set_in_scenario: bool) -> String {
    if is_set_in_scenario { String::new() } else { format!("  # default: {ZERO_DOWNTIME_DEFAULT_CITATION}") }
}

/// Reads the invariant names in `laws`, and reports unknown ones. `None` if the key is absent.
fn read_invariant_names(ctx: &ReadContext<'_>, item: &Item<'_>) -> Option<Vec<&'static str>> {
    item.value()?;
    let known = invariants::CATALOG.iter().map(invariants::BuiltinInvariant::name);
    let find =
        |invariant: &Item<'_>| resolve_name(ctx.problems, invariant, invariant.string()?, "invariant", known.clone());
    Some(item.items().iter().filter_map(find).map(|index| invariants::CATALOG[index].name()).collect_vec())
}

/// Reads `[limits]`. The default time limit is extended if the upgrade is expected or allowed to take longer.
pub(in crate::scenario) fn read_limits(
    ctx: &mut ReadContext<'_>,
    item: &Item<'_>,
    strategy: &SelectedStrategy,
    max_duration: Option<Span>,
    tasks: Span,
) -> ParsedLimits {
    let fields = TableValues::read_or_defaults(&SIMULATION_LIMITS_TABLE, item);
    let (mut horizon, mut lines) = (fields.get(HORIZON), fields.to_toml_lines());
    let windows = strategy.window().map(|window| window.opens + window.every * SIMULATED_WINDOWS);
    let allowed = max_duration.map(|most| most + fields.get(TAIL) + Span::secs(1));
    let cutover = strategy.is_calculated().then(|| second_cluster::schedule(&strategy.values).longest_duration());
    let cutover = cutover.map(|duration| duration + fields.get(TAIL));
    let needed =
        windows.max(allowed).max(cutover).map_or(Span::ZERO, |needed| (strategy.start() + needed).min(MAX_DURATION));
    let needed = needed.max(horizon + tasks).min(MAX_DURATION);
    let states_horizon = fields.location_if_set(HORIZON.key).is_some();
    if !states_horizon && needed > horizon {
        horizon = needed;
        let why = match cutover {
            Some(_) => "extended to cover the cut-over",
            None if !tasks.is_zero() => "extended to cover the tasks",
            None => "extended to cover the maintenance windows and `objective.max_duration`",
        };
        lines.retain(|line| !line.starts_with("horizon "));
        lines.insert(0, format!("horizon = \"{horizon}\"  # default: {why}"));
    }
    ctx.resolved_toml.write_table("[limits]", &lines);
    let limits = Limits { horizon, events: fields.get(EVENTS), tail: fields.get(TAIL) };
    ParsedLimits { limits, states_horizon }
}
