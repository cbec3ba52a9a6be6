//! Parses a user-defined upgrade plan from TOML. Invalid input is reported as an error at its location in the file.

use super::condition::Condition;
use super::parts::{CLIENT_GO_RATE, FORCED_DELETION_WAIT, SCRIPT_POLL, WATCH_POLL, untimed_drain};
use super::plan::*;
use super::settings::{PERIOD, setting};
use crate::base::{Collect, IntOrPercent, Span, first_some};
use crate::config::constructors::bool_setting;
use crate::config::{Diagnostic, Item, Reader, SettingValues, code, settings};
use crate::strategy::drain::settings::{DrainAttempts, DrainSettings, PdbBypass, SkipWait};
use crate::strategy::entry::start::{START, START_DELAY};
use crate::strategy::machinery::settings::span_setting;
use crate::world::messages::disturbance::ControlPlaneProcess;
use crate::world::messages::fact::StepPhase;

/// Upper limit on counts in a custom upgrade plan, such as surge nodes per zone or consecutive health check successes.
const MAX_COUNT: u32 = 1_000_000;

settings! { pub(in crate::strategy) static CUSTOM_PLAN_SETTINGS = [
    START,
    WINDOW_START: Span = span_setting(
        "window_start",
        "\"0s\"",
        "Time from the start of the simulation until the maintenance window first opens.",
        WINDOW_CITATION,
    ),
    WINDOW_DURATION: Span = span_setting(
        "window_duration",
        "\"0s\"",
        "Length of the maintenance window. 0s allows upgrades at any time.",
        WINDOW_CITATION,
    ),
    WINDOW_EVERY: Span = setting(
        "window_every",
        PERIOD,
        "\"24h\"",
        "Interval between the starts of consecutive maintenance windows.",
        WINDOW_CITATION,
    ),
    WINDOW_FINISHES: bool = bool_setting(
        "window_finishes",
        "false",
        "Whether a node group that is being upgraded is finished after the maintenance window closes. If false, its \
         remaining nodes wait for the next window.",
        WINDOW_CITATION,
    ),
]}

const WINDOW_CITATION: &str = "rollproof's choice: this maintenance window default is only a \
                    placeholder, so set the value that your cluster uses";

/// Builds a custom upgrade plan from the `[[strategy.stage]]` tables and the strategy's settings. `pools` lists the
/// names of the scenario's node pools.
pub(crate) fn plan(values: &SettingValues, stages: &Item<'_>, pools: &[&str]) -> Plan {
    if stages.is_given() && stages.items().is_empty() {
        stages.error(code::VALUE, "the upgrade plan needs at least one `[[strategy.stage]]`");
    }
    let stages = stages
        .tables()
        .into_iter()
        .enumerate()
        .map(|(index, reader)| parse_upgrade_stage(index, reader, pools))
        .collect_vec();
    let window = values.nonzero(WINDOW_DURATION).map(|lasts| Window {
        opens: values.get(WINDOW_START),
        lasts,
        every: values.get(WINDOW_EVERY),
        finishes: values.get(WINDOW_FINISHES),
    });
    Plan { start: values.get(START_DELAY), api_rate: CLIENT_GO_RATE, stages, window }
}

fn parse_upgrade_stage(index: usize, mut reader: Reader<'_>, pools: &[&str]) -> Stage {
    let name = reader.optional("name").string().map_or_else(|| format!("stage {}", index + 1), str::to_owned);
    let rollout = reader.optional("rollout");
    if rollout.is_given() {
        let app = rollout.string().unwrap_or_default().to_owned();
        let deadline = reader.optional("deadline").span().filter(|deadline| !deadline.is_zero());
        reader.finish();
        return Stage::rollout(&name, &app, deadline);
    }
    let groups = parse_target_node_groups(&reader.required("groups"), pools);
    let steps_item = reader.required("steps");
    let steps = parse_list(&steps_item, |item| parse_step_for(item, &groups));
    let mut stage = Stage { template: needs_new_template(&steps), ..Stage::of(&name, groups, steps) };
    let orders = [
        ("list", Order::List),
        ("reverse", Order::Reverse),
        ("random", Order::Random),
        ("hash", Order::Hash),
        ("zones", Order::Zones),
        ("empty-first", Order::EmptyFirst),
    ];
    let premarks = [
        ("none", Premark::None),
        ("soft-taint", Premark::SoftTaint),
        ("cordon", Premark::Cordon),
        ("cordon-and-exclude", Premark::CordonAndExclude),
    ];
    stage.order = reader.optional("order").choice(&orders).unwrap_or(Order::List);
    stage.premark = reader.optional("premark").choice(&premarks).unwrap_or(Premark::None);
    stage.together = reader.optional("together").bool().unwrap_or(false);
    stage.delay = reader.optional("delay").span().unwrap_or(Span::ZERO);
    stage.select = parse_node_selection(&mut reader);
    stage.pace = parse_concurrency(&mut reader);
    let before = reader.optional("before");
    stage.before = before.table().map(|reader| parse_health_check_table(reader, &before));
    let surge = reader.optional("surge");
    if surge.is_given() && !stage.groups.are_workers() {
        surge.error(code::VALUE, WORKERS_ONLY_ERROR);
    }
    stage.surge = parse_surge_setting(&surge);
    check_surge(&stage, if surge.is_given() { &surge } else { &steps_item }, &reader);
    let finish_item = reader.optional("finish");
    stage.finish = parse_list(&finish_item, parse_final_step);
    let errors = reader.optional("on_error");
    if let Some(reader) = errors.table() {
        stage.on_error = parse_error_policy(reader);
    }
    let cancel = reader.optional("cancel_after");
    stage.rollback.after = cancel.span().filter(|after| !after.is_zero());
    if let Some(how) = parse_drain(&reader.optional("rollback_drain")) {
        stage.rollback.drain = how;
    }
    for (item, needs) in [
        (&finish_item, stage.finish.iter().any(needs_surge)),
        (&errors, stage.groups.are_workers() && stage.on_error.rolls_back()),
        (&cancel, stage.rollback.after.is_some()),
    ] {
        if needs && stage.surge.is_none() && item.is_given() {
            item.error(
                code::VALUE,
                "this setting rolls back or removes nodes, which requires surge nodes: add `surge` to the stage",
            );
        }
    }
    reader.finish();
    stage
}

/// Warns about a surge that would span node pools.
fn check_surge(stage: &Stage, item: &Item<'_>, reader: &Reader<'_>) {
    let surges = stage.surge.is_some() || stage.steps.iter().any(|step| matches!(step, Step::Surge { .. }));
    if surges && matches!(stage.groups, Groups::WorkersAsOne) {
        let text =
            "`surge` launches no nodes with `groups = \"workers-as-one\"`, because a surge node needs a node pool";
        let warning = Diagnostic::warning(code::NO_EFFECT, text, item.place());
        reader.problems().report(warning.help("set `groups = \"workers\"`"));
    }
}

/// Error message for a workers-only upgrade step or setting that a custom plan applies to control-plane nodes.
const WORKERS_ONLY_ERROR: &str = "only worker node groups can be surged, shrunk or reimaged: to \
    replace a control-plane node, use the `terminate` step, preceded by `remove-member` to also remove its etcd \
    member";

/// Whether a step that runs at the end of a node group's upgrade requires surge nodes.
fn needs_surge(finish_step: &FinalStep) -> bool {
    match finish_step {
        FinalStep::RemoveExtras(_) | FinalStep::ShrinkGroup(_) | FinalStep::RetireOld => true,
        FinalStep::Soak { rollback_after, .. } => rollback_after.is_some(),
        FinalStep::Gate(_) => false,
    }
}

/// Parses an upgrade stage's number of surge nodes: a count, a percentage, or `{ per_zone = 2, least = 1 }`.
fn parse_surge_setting(item: &Item<'_>) -> Option<Surge> {
    if !item.is_table() {
        let until = Gate::of(vec![Condition::ExtrasReady], WATCH_POLL).provisions();
        return item.int_or_percent().map(|by| Surge { by: SurgeBy::Amount(Amount::up(by)), until });
    }
    let mut reader = item.table()?;
    let each = reader.required("per_zone").u32(0..=MAX_COUNT);
    let least = reader.optional("least").int_or_percent().unwrap_or(IntOrPercent::Int(0));
    reader.finish();
    let until = Gate::of(vec![Condition::ExtrasInEachZone], WATCH_POLL).provisions();
    each.map(|each| Surge { by: SurgeBy::PerZone { each, least: Amount::up(least) }, until })
}

/// Parses a node upgrade step. Reports an error for a workers-only step if `target_node_groups` has control-plane
/// nodes, and for a control-plane-only step if `target_node_groups` has only workers.
fn parse_step_for(item: &Item<'_>, target_node_groups: &Groups) -> Option<Step> {
    let step = parse_upgrade_step(item)?;
    let wrong = match &step {
        Step::Surge { .. } | Step::Transition(Transition::Replace | Transition::Retire | Transition::Reimage) => {
            (!target_node_groups.are_workers()).then_some(WORKERS_ONLY_ERROR)
        }
        Step::Swap(_) | Step::MoveLeader | Step::QuorumGuard | Step::RemoveMember => {
            target_node_groups.are_workers().then_some(
                "this upgrade step applies only to control-plane nodes: workers have no control-plane static pods or \
             etcd member",
            )
        }
        _ => None,
    };
    wrong.into_iter().for_each(|why| item.error(code::VALUE, why));
    Some(step)
}

/// Whether a node group's instance template must get the target version before `steps` run. False only if the steps
/// upgrade nodes in place, without creating any from the template.
fn needs_new_template(steps: &[Step]) -> bool {
    let new_machine =
        |how: &Transition| matches!(how, Transition::Terminate | Transition::Replace | Transition::Reimage);
    steps
        .iter()
        .any(|step| matches!(step, Step::Surge { .. }) || matches!(step, Step::Transition(how) if new_machine(how)))
        || !steps.iter().any(|step| matches!(step, Step::Transition(_) | Step::Swap(_)))
}

fn parse_list<T>(item: &Item<'_>, read: impl Fn(&Item<'_>) -> Option<T>) -> Vec<T> {
    item.items().iter().filter_map(read).collect_vec()
}

fn parse_target_node_groups(item: &Item<'_>, pool_names: &[&str]) -> Groups {
    if item.is_given() && !item.is_string() {
        let known = pool_names.iter().map(|name| (*name, (*name).to_owned())).collect_vec();
        return Groups::Named(parse_list(item, |name| name.choice(&known)));
    }
    let known = [
        ("masters", Groups::Masters),
        ("workers", Groups::Workers),
        ("workers-as-one", Groups::WorkersAsOne),
        ("all", Groups::All),
        ("everything", Groups::Everything),
    ];
    item.choice(&known).unwrap_or(Groups::Workers)
}

fn parse_node_selection(reader: &mut Reader<'_>) -> NodeSelection {
    let first = reader.optional("first").int_or_percent().map(|first| NodeSelection::First(Amount::up(first)));
    let item = reader.optional("select");
    let chosen = item.choice(&[("outdated", NodeSelection::Outdated), ("all", NodeSelection::All)]);
    if first.is_some() && chosen == Some(NodeSelection::All) {
        let text = "`select = \"all\"` is ignored: `first` selects only nodes that are not yet at the target version";
        let warning = Diagnostic::warning(code::NO_EFFECT, text, item.place());
        reader.problems().report(warning.help("remove `first` to select all nodes, or remove `select`"));
    }
    first_some([first, chosen]).unwrap_or(NodeSelection::Outdated)
}

fn parse_concurrency(reader: &mut Reader<'_>) -> Concurrency {
    let counts_unready = reader.optional("brake").bool().unwrap_or(false);
    let at_once = reader.optional("at_once").int_or_percent();
    let batch = reader.optional("batch").int_or_percent();
    let soak = reader.optional("batch_soak").span().unwrap_or(Span::ZERO);
    let lock_item = reader.optional("lock_period");
    let lock = lock_item.span_within(Span::millis(100)..=Span::mins(60 * 24 * 7));
    let ttl = reader.optional("lock_ttl").span().filter(|ttl| !ttl.is_zero());
    let budget = reader.optional("budget");
    let paces = [batch.is_some(), lock.is_some(), budget.is_given()];
    if paces.into_iter().filter(|given| *given).count() > 1 {
        let place = if budget.is_given() { &budget } else { &lock_item };
        place.error(code::VALUE, "a stage can set only one of `batch`, `lock_period` and `budget`");
    }
    let most = Amount::up(at_once.unwrap_or(IntOrPercent::Int(1)));
    let (concurrency, used_keys, condition): (_, &[&str], _) = match (budget.int_or_percent(), batch, lock, most.of) {
        (Some(most), ..) => (Concurrency::Budget { most: Amount::up(most), during: None }, &[], "with `budget`"),
        (None, Some(size), ..) => {
            (Concurrency::Batches { size: Amount::up(size), soak }, &["batch_soak"], "with `batch`")
        }
        (None, None, Some(period), IntOrPercent::Int(capacity)) => {
            (Concurrency::Lock { capacity, period, ttl }, &["at_once", "lock_ttl"], "with `lock_period`")
        }
        (None, None, Some(period), IntOrPercent::Percent(_)) => {
            (Concurrency::Lock { capacity: 1, period, ttl }, &["lock_ttl"], "with `lock_period` and a percentage")
        }
        (None, None, None, _) => {
            (Concurrency::Window { most, counts_unready }, &["at_once", "brake"], "without `batch` or `lock_period`")
        }
    };
    for key in ["at_once", "brake", "batch_soak", "lock_ttl"] {
        let item = reader.optional(key);
        if item.is_given() && !used_keys.contains(&key) {
            let warning =
                Diagnostic::warning(code::NO_EFFECT, format!("`{key}` has no effect {condition}"), item.place());
            reader.problems().report(warning.help(format!("remove `{key}`")));
        }
    }
    concurrency
}

/// Parses a node upgrade step of a custom plan: a name such as "cordon", or a table with a key that names it.
fn parse_upgrade_step(item: &Item<'_>) -> Option<Step> {
    if item.is_string() {
        let transition = |how| Step::Transition(how);
        let named = [
            ("taint", Step::Taint),
            ("untaint", Step::Untaint),
            ("cordon", Step::Cordon),
            ("uncordon", Step::Uncordon),
            ("exclude", Step::Exclude),
            ("include", Step::Include),
            ("deregister", Step::Deregister),
            ("move-leader", Step::MoveLeader),
            ("quorum-guard", Step::QuorumGuard),
            ("drain", Step::Drain(untimed_drain())),
            ("restart-api-server", Step::Swap(StaticPodSwap::api_server_restart())),
            ("remove-member", Step::RemoveMember),
            ("etcd-snapshot", Step::Snapshot),
            ("etcd-restore", Step::Restore),
            ("terminate", transition(Transition::Terminate)),
            ("replace", transition(Transition::Replace)),
            ("retire", transition(Transition::Retire)),
            ("reimage", transition(Transition::Reimage)),
            ("upgrade", transition(Transition::Upgrade)),
            ("reboot", transition(Transition::Reboot)),
            ("kubelet", transition(Transition::Kubelet)),
        ];
        return item.choice(&named);
    }
    let mut reader = item.table()?;
    let read = match reader.one_of(&["drain", "wait", "swap", "surge", "gate"]) {
        Some(("drain", how)) => parse_drain(&how).map(Step::Drain),
        Some(("wait", span)) => span.span().map(|span| Step::Wait(StepPhase::Soak, span)),
        Some(("swap", processes)) => Some(Step::Swap(parse_static_pod_upgrade(&processes, &mut reader))),
        Some(("surge", most)) => most.int_or_percent().map(|most| {
            let until = Gate::of(vec![Condition::NodeReady], WATCH_POLL).provisions();
            let deadline = reader.optional("deadline").span().unwrap_or(Span::ZERO);
            Step::Surge { most: Amount::up(most), until: until.within(deadline) }
        }),
        Some((_, _)) => return Some(Step::Gate(parse_health_check_table(reader, item))),
        None => None,
    };
    reader.finish();
    read
}

fn parse_drain(item: &Item<'_>) -> Option<Drain> {
    let mut reader = item.table()?;
    let mut how = DrainSettings::new();
    how.timeout = reader.optional("timeout").span().filter(|timeout| !timeout.is_zero());
    how.grace = reader.optional("grace").span();
    how.force = reader.optional("force").bool().unwrap_or(true);
    how.delete_emptydir_data = reader.optional("delete_emptydir_data").bool().unwrap_or(true);
    how.disable_eviction = reader.optional("delete").bool().unwrap_or(false);
    let period = Span::millis(100)..=Span::mins(60);
    how.retry = reader.optional("retry").span_within(period.clone()).unwrap_or(how.retry);
    how.poll_interval = reader.optional("look").span_within(period.clone()).unwrap_or(how.poll_interval);
    how.bypass = reader.optional("delete_after").span().map(PdbBypass::After);
    how.critical_last = reader.optional("critical_last").bool().unwrap_or(false);
    let skip = reader.optional("skip_wait").span().filter(|after| !after.is_zero());
    how.skip_wait = skip.map(|after| SkipWait { after, unreachable: false });
    how.alert = reader.optional("alert").span().filter(|alert| !alert.is_zero());
    if let Some(mut reader) = reader.optional("attempts").table() {
        let mut span = |key, default| reader.optional(key).span_within(period.clone()).unwrap_or(default);
        let (length, pause) = (span("length", Span::secs(90)), span("pause", Span::mins(1)));
        let (slow_after, slow_pause) = (span("slow_after", Span::mins(10)), span("slow_pause", Span::mins(5)));
        how.attempts = Some(DrainAttempts { length, pause, slow_after, slow_pause });
        reader.finish();
    }
    let force = OnDeadline::Force(FORCED_DELETION_WAIT);
    let deadlines =
        [("fail", OnDeadline::Fail), ("force", force), ("go-on", OnDeadline::GoOn), ("uncordon", OnDeadline::Uncordon)];
    let on_deadline = reader.optional("on_deadline").choice(&deadlines).unwrap_or(OnDeadline::Fail);
    reader.finish();
    Some(Drain { how, on_deadline })
}

fn parse_static_pod_upgrade(processes: &Item<'_>, reader: &mut Reader<'_>) -> StaticPodSwap {
    let known = ControlPlaneProcess::ALL.map(|process| (process.name(), process));
    StaticPodSwap {
        processes: parse_list(processes, |name| name.choice(&known)),
        together: reader.optional("together").bool().unwrap_or(false),
        one_process: false,
        every: WATCH_POLL,
        deadline: reader.optional("deadline").span().filter(|deadline| !deadline.is_zero()),
        rollback: reader.optional("rollback").bool().unwrap_or(false),
    }
}

/// Parses a health check table: `gate = ["node-ready"]` and its polling settings.
fn parse_health_check_table(mut reader: Reader<'_>, item: &Item<'_>) -> Gate {
    let known = Condition::ALL.map(|condition| (condition.name(), condition));
    let conditions = parse_list(&reader.required("gate"), |name| name.choice(&known));
    if conditions.is_empty() {
        item.error(code::VALUE, "`gate` needs at least one health check, such as \"node-ready\"");
    }
    let period = Span::millis(100)..=Span::mins(24 * 60);
    let gate = Gate {
        conditions,
        every: reader.optional("every").span_within(period).unwrap_or(SCRIPT_POLL),
        times: reader.optional("times").u32(1..=MAX_COUNT).unwrap_or(1),
        again: reader.optional("again").span().unwrap_or(SCRIPT_POLL),
        deadline: reader.optional("deadline").span().filter(|deadline| !deadline.is_zero()),
        class: ErrorClass::Gate,
    };
    reader.finish();
    gate
}

fn parse_final_step(item: &Item<'_>) -> Option<FinalStep> {
    if item.is_string() {
        let removal = vec![Step::Cordon, Step::Drain(untimed_drain()), Step::Transition(Transition::Retire)];
        return item
            .choice(&[("remove-extras", FinalStep::RemoveExtras(removal)), ("retire-old", FinalStep::RetireOld)]);
    }
    let mut reader = item.table()?;
    match reader.one_of(&["soak", "gate"]) {
        Some(("soak", span)) => {
            let span = span.span();
            let rollback_after = reader.optional("rollback_after").span();
            reader.finish();
            span.map(|span| FinalStep::Soak { span, rollback_after })
        }
        Some((_, _)) => Some(FinalStep::Gate(parse_health_check_table(reader, item))),
        None => {
            reader.finish();
            None
        }
    }
}

fn parse_error_policy(mut reader: Reader<'_>) -> OnError {
    let actions = [
        ("stop-run", ErrorAction::StopRun),
        ("stop-group", ErrorAction::StopGroup),
        ("quarantine", ErrorAction::Quarantine(Amount::count(u32::MAX))),
        ("retry", ErrorAction::Retry(RETRY_DELAY)),
        ("put-back", ErrorAction::PutBack),
        ("hold", ErrorAction::Hold),
        ("ignore", ErrorAction::Ignore),
        ("roll-back", ErrorAction::RollBack),
    ];
    let mut read = |class| {
        let item = reader.optional(class);
        let action = if item.is_table() { parse_error_action(&item) } else { item.choice(&actions) };
        action.unwrap_or(ErrorAction::StopRun)
    };
    let on_error = OnError {
        drain: read("drain"),
        provision: read("provision"),
        gate: read("gate"),
        swap: read("swap"),
        api: read("api"),
        quorum: read("quorum"),
    };
    reader.finish();
    on_error
}

/// Parses an upgrade plan's reaction to an error, in table form: `{ quarantine = 2 }` or `{ retry = "30s" }`.
fn parse_error_action(item: &Item<'_>) -> Option<ErrorAction> {
    let mut reader = item.table()?;
    let action = match reader.one_of(&["quarantine", "retry"]) {
        Some(("quarantine", most)) => most.int_or_percent().map(|most| ErrorAction::Quarantine(Amount::up(most))),
        Some((_, every)) => every.span_within(Span::millis(100)..=Span::mins(24 * 60)).map(ErrorAction::Retry),
        None => None,
    };
    reader.finish();
    action
}
