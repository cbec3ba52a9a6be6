//! Builds the sentences about a value that was assumed for imported manifests: the value itself, the alternative that
//! was tested, and the result.

use super::variants::{alternative_strategy, can_stop_before_lb_notices};
use crate::base::Collect;
use crate::scenario::Scenario;
use crate::scenario::assumed::{AssumedValuesEntry, AssumptionTopic, ReplicationTopic};
use crate::sim::Outcome;
use crate::sim::outcome::UpgradeResult;
use crate::world::spec::AppSpec;

/// The maximum number of names, such as of workloads, that one sentence about an assumed value lists.
const MAX_NAMES_PER_SENTENCE: usize = 3;

/// The workload name in `subject`, which is either a workload or a client group written as `workload/group`.
pub(super) fn workload_name_prefix(subject: &str) -> &str {
    subject.split_once('/').map_or(subject, |(workload, _)| workload)
}

/// Formats names with their noun, such as "workloads `a` and `b`". A long list ends in "and 2 more".
fn format_name_list(noun: &str, item_names: &[impl AsRef<str>]) -> String {
    let mut names = item_names.iter().map(|name| format!("`{}`", workload_name_prefix(name.as_ref()))).collect_vec();
    names.dedup();
    if names.len() > MAX_NAMES_PER_SENTENCE {
        let more = names.len() - MAX_NAMES_PER_SENTENCE;
        names.truncate(MAX_NAMES_PER_SENTENCE);
        names.push(format!("{more} more"));
    }
    match names.as_slice() {
        [] => format!("a {noun}"),
        [only] => format!("{noun} {only}"),
        [first @ .., last] => format!("{noun}s {} and {last}", first.join(", ")),
    }
}

fn assumed_value(assumed: &AssumedValuesEntry, index: usize) -> &str {
    assumed.values.get(index).map_or("", |(_, value)| value.trim_matches('"'))
}

/// Describes what was assumed about `subjects`, the affected workloads or node pools. If `is_favorable`, describes the
/// more favorable value that was simulated instead.
pub(super) fn describe_assumption(assumed: &AssumedValuesEntry, subjects: &[&String], is_favorable: bool) -> String {
    let is_about_nodes = matches!(assumed.topic, AssumptionTopic::NodeCount | AssumptionTopic::NodeSize);
    let kind = if is_about_nodes { "node pool" } else { "workload" };
    let (names, first) = (format_name_list(kind, subjects), assumed_value(assumed, 0));
    match assumed.topic {
        AssumptionTopic::Strategy => format!("The upgrade strategy is `{first}`"),
        AssumptionTopic::NodeCount if is_favorable => {
            format!("The node count of {names} is twice the estimate of {first}")
        }
        AssumptionTopic::NodeCount => format!("The node count of {names} is {first}"),
        AssumptionTopic::NodeSize => {
            let (twice, memory) = (if is_favorable { "twice the estimated " } else { "" }, assumed_value(assumed, 1));
            format!("Each node of {names} has {twice}{first}m CPU and {memory}Mi memory")
        }
        AssumptionTopic::LoadBalancer if is_favorable => {
            format!("The load balancer of {names} has connection draining enabled")
        }
        AssumptionTopic::LoadBalancer => format!("The load balancer of {names} is simulated with the `{first}` preset"),
        AssumptionTopic::PreStop | AssumptionTopic::Lameduck => {
            format!("Terminating pods of {names} keep serving for {first}")
        }
        AssumptionTopic::Sigterm if first == "exit" => format!("Pods of {names} exit immediately on SIGTERM"),
        AssumptionTopic::Sigterm if first == "ignore" => {
            format!("Pods of {names} ignore SIGTERM and serve until they are killed")
        }
        AssumptionTopic::Sigterm => format!("Pods of {names} finish in-flight requests on SIGTERM"),
        AssumptionTopic::StartUp => format!("Pods of {names} start serving within seconds"),
        AssumptionTopic::KeepAlive => format!("Clients of {names} open a new connection for each request"),
        AssumptionTopic::RequestRate => format!("Each simulated client sends {first} requests per second to {names}"),
        AssumptionTopic::Replication(topic) => {
            format!("For {names}, {} is {first}", topic.id_keys_and_noun().description)
        }
    }
}

/// Describes the conditions under which an assumed value was tested, as the start of a sentence, such as `With a third
/// fewer nodes`. `is_favorable` means that a more favorable value replaced the assumed one.
pub(super) fn describe_tested_condition(
    scenario: &Scenario,
    assumed: &AssumedValuesEntry,
    is_favorable: bool,
) -> String {
    match assumed.topic {
        AssumptionTopic::Strategy => {
            return format!("If the upgrade strategy is `{}`", alternative_strategy(assumed_value(assumed, 0)));
        }
        AssumptionTopic::NodeCount | AssumptionTopic::NodeSize if is_favorable => {
            "With only the estimated node capacity"
        }
        AssumptionTopic::NodeCount => "With a third fewer nodes",
        AssumptionTopic::NodeSize => "With nodes that are a third smaller",
        AssumptionTopic::LoadBalancer if is_favorable => "Without connection draining",
        AssumptionTopic::LoadBalancer => worse_load_balancer_phrase(scenario, assumed),
        AssumptionTopic::PreStop | AssumptionTopic::Lameduck => "If terminating pods stop serving immediately",
        AssumptionTopic::Sigterm => "If pods exit immediately on SIGTERM",
        AssumptionTopic::StartUp => "If pods need up to 60 s to start serving",
        AssumptionTopic::KeepAlive => "With non-idempotent requests on keep-alive connections",
        AssumptionTopic::RequestRate => "At 10 times the assumed request rate",
        AssumptionTopic::Replication(ReplicationTopic::CatchUpTime) => "If members take much longer to catch up",
        AssumptionTopic::Replication(ReplicationTopic::SwitchoverTime) => {
            "If a handover of the leadership takes much longer"
        }
        AssumptionTopic::Replication(ReplicationTopic::FailoverTime) => "If replacing a lost leader takes much longer",
        AssumptionTopic::Replication(ReplicationTopic::ClientRetry) => "If clients do not retry",
        AssumptionTopic::Replication(ReplicationTopic::DataCopies) => "With one copy fewer",
    }
    .to_owned()
}

fn worse_load_balancer_phrase(scenario: &Scenario, assumed: &AssumedValuesEntry) -> &'static str {
    let is_affected = |app: &&AppSpec| can_stop_before_lb_notices(app) && assumed.applies_to.contains(&app.name);
    match scenario.spec.apps.iter().filter(is_affected).count() {
        0 => "With a Classic ELB without connection draining",
        all if all == assumed.applies_to.len() => {
            "With an NLB, which follows `externalTrafficPolicy: Local` by health checks"
        }
        _ => "With an NLB for `externalTrafficPolicy: Local` and a Classic ELB otherwise",
    }
}

/// Describes the harm in a run that does not pass, as the end of a sentence, such as `the upgrade does not complete`.
pub(super) fn describe_run_failure(outcome: &Outcome, affected: &[String]) -> String {
    match (outcome.upgrade.result, affected, outcome.reasons.first()) {
        (UpgradeResult::Failed | UpgradeResult::Stalled | UpgradeResult::Horizon, ..) => {
            "the upgrade does not complete".to_owned()
        }
        (UpgradeResult::Completed, [], Some(reason)) => format!("the upgrade fails the `{}` check", reason.law),
        (UpgradeResult::Completed, ..) => format!("{} can drop requests", format_name_list("workload", affected)),
    }
}

/// The command-line option with which the user sets the real value in place of an assumed one. `subject` is the
/// workload, client group or node pool that the value belongs to.
pub(super) fn cli_option_to_set_real_value(topic: AssumptionTopic, subject: &str) -> String {
    let clients = || subject.replacen('/', ".traffic.", 1);
    match topic {
        AssumptionTopic::Strategy => "--strategy NAME".to_owned(),
        AssumptionTopic::NodeCount => format!("--set node_pool.{subject}.count=N"),
        AssumptionTopic::NodeSize => {
            format!("--set node_pool.{subject}.cpu=CPU --set node_pool.{subject}.memory=MEMORY")
        }
        AssumptionTopic::LoadBalancer => format!("--set app.{subject}.load_balancer.preset=PRESET"),
        AssumptionTopic::PreStop => format!("--set app.{subject}.pre_stop=TIME"),
        AssumptionTopic::Lameduck => format!("--set app.{subject}.lameduck=TIME"),
        AssumptionTopic::Sigterm => format!("--set app.{subject}.on_sigterm=exit|close-idle|drain"),
        AssumptionTopic::StartUp => format!("--set app.{subject}.start_up=TIME"),
        AssumptionTopic::KeepAlive => format!("--set app.{}.connections=new|kept-alive", clients()),
        AssumptionTopic::RequestRate => format!("--set app.{}.rps=N", clients()),
        AssumptionTopic::Replication(ReplicationTopic::DataCopies) => {
            format!("--set app.{subject}.replication.copies=N")
        }
        AssumptionTopic::Replication(topic) => {
            format!("--set app.{subject}.replication.{}=TIME", topic.id_keys_and_noun().keys[0])
        }
    }
}
