//! Builds the sentences about a value that was assumed for imported manifests: the value itself, the alternative that
//! was tested, and the result.

use super::variants::{SLOW_REQUEST, alternative_strategy, can_stop_before_lb_notices};
use crate::base::Collect;
use crate::base::words::format_duration;
use crate::scenario::Scenario;
use crate::scenario::assumed::{AssumedReplicationValueKind, AssumedValueKind, GuessedSettingValues};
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

fn unquoted_assumed_value_at(assumed: &GuessedSettingValues, index: usize) -> &str {
    assumed.values.get(index).map_or("", |(_, value)| value.trim_matches('"'))
}

/// Describes what was assumed about `subjects`, the affected workloads or node pools. If `is_favorable`, describes the
/// more favorable value that was simulated instead.
pub(super) fn describe_assumption(assumed: &GuessedSettingValues, subjects: &[&String], is_favorable: bool) -> String {
    use AssumedValueKind::{
        ApiBalancer, BalancerController, Claim, CloseNotice, ContainerHook, ContainerSigterm, ContainerStart, CpuTime,
        ExclusionLabel, HookProgram, InSync, KeepAlive, KubeletTarget, Lameduck, Latency, LoadBalancer, NativeSidecar,
        Needed, NodeCount, NodeSize, PartialPdb, PoolOrder, PreStop, Probed, Replicas, Replication, RequestRate,
        ScaleUp, ServingPort, Sigterm, SigtermHandler, SpareCopies, StartUp, Strategy, ZoneCount,
    };
    let is_about_nodes = matches!(assumed.topic, NodeCount | NodeSize | ZoneCount);
    let kind = if is_about_nodes { "node pool" } else { "workload" };
    let (names, first) = (format_name_list(kind, subjects), unquoted_assumed_value_at(assumed, 0));
    let containers = || {
        let own = subjects.iter().filter_map(|subject| Some(subject.split_once('/')?.1)).collect_set();
        let own = own.iter().take(MAX_NAMES_PER_SENTENCE).map(|name| format!("`{name}`")).collect_vec();
        format!("Container {} of {names}", own.join(" or "))
    };
    match assumed.topic {
        Strategy => format!("The upgrade strategy is `{first}`"),
        PoolOrder => "Node pools are upgraded one after another".to_owned(),
        ZoneCount => format!("The nodes of {names} are spread over {first} zones, which are upgraded in turn"),
        ExclusionLabel => "EKS excludes each node from load balancers only after its drain".to_owned(),
        ScaleUp => "The autoscaler adds no node while the control plane is upgraded".to_owned(),
        ApiBalancer => "The API load balancer closes its connections to a failed API server".to_owned(),
        KubeletTarget => "An upgraded control-plane node's kubelet uses its own API server".to_owned(),
        NodeCount if is_favorable => format!("The node count of {names} is twice the estimate of {first}"),
        NodeCount => format!("The node count of {names} is {first}"),
        NodeSize => {
            let (twice, memory) =
                (if is_favorable { "twice the estimated " } else { "" }, unquoted_assumed_value_at(assumed, 1));
            format!("Each node of {names} has {twice}{first}m CPU and {memory}Mi memory")
        }
        LoadBalancer if is_favorable => format!("The load balancer of {names} has connection draining enabled"),
        LoadBalancer => format!("The load balancer of {names} is simulated with the `{first}` preset"),
        Replicas => format!("The replica count of {names} is {first}, because the manifests give none"),
        Claim => format!("A PersistentVolumeClaim of {names} that is not in the input is ReadWriteOnce"),
        HookProgram => format!("The image of {names} contains the `sleep` program that its preStop hook runs"),
        Latency => format!("Requests to {names} take milliseconds"),
        PreStop | Lameduck => format!("Terminating pods of {names} keep serving for {first}"),
        NativeSidecar if first == "true" => format!("The service mesh proxy of {names} is a native sidecar"),
        NativeSidecar => format!("The service mesh proxy of {names} is a regular container"),
        Sigterm if first == "exit" => format!("Pods of {names} exit immediately on SIGTERM"),
        Sigterm if first == "ignore" => format!("Pods of {names} ignore SIGTERM and serve until they are killed"),
        Sigterm => format!("Pods of {names} finish in-flight requests on SIGTERM"),
        StartUp => format!("Pods of {names} start serving within seconds"),
        ContainerStart => format!("{} needs {first} to start or to finish", containers()),
        ContainerHook => format!("{} keeps serving for {first} once its pod terminates", containers()),
        ContainerSigterm => format!("{} handles SIGTERM as `{first}`", containers()),
        Needed => format!("{} is not on the path of requests", containers()),
        Probed => format!("The proxy of {names} passes its readiness probe on to the application"),
        KeepAlive => format!("Clients of {names} open a new connection for each request"),
        ServingPort => format!("Clients call {names} on port {first}, although no Service selects it"),
        RequestRate => format!("Each simulated client sends {first} requests per second to {names}"),
        CpuTime => format!("A request to {names} takes {first} of CPU time, which drives its autoscaler"),
        BalancerController => format!("The controller of the load balancer of {names} always has a leader"),
        SigtermHandler => format!("Pods of {names} close their server on SIGTERM"),
        CloseNotice => format!("Pods of {names} announce the close of keep-alive connections on SIGTERM"),
        InSync => format!("Members of {names} are in sync as soon as they are Ready"),
        SpareCopies => format!("The replication of {names} is not simulated, so any Ready pod serves all data"),
        PartialPdb => format!("A PodDisruptionBudget that selects some pods of {names} lets {first} of all pods go"),
        Replication(topic) => format!("For {names}, {} is {first}", topic.setting_metadata().description),
    }
}

/// Describes the conditions under which an assumed value was tested, as the start of a sentence, such as `With a third
/// fewer nodes`. `is_favorable` means that a more favorable value replaced the assumed one.
pub(super) fn describe_condition(scenario: &Scenario, assumed: &GuessedSettingValues, is_favorable: bool) -> String {
    use AssumedReplicationValueKind::{CatchUpTime, ClientRetry, DataCopies, FailoverTime, SwitchoverTime};
    match assumed.topic {
        AssumedValueKind::Strategy => {
            let alternative = alternative_strategy(unquoted_assumed_value_at(assumed, 0));
            return format!("If the upgrade strategy is `{alternative}`");
        }
        AssumedValueKind::NodeCount | AssumedValueKind::NodeSize if is_favorable => {
            "With only the estimated node capacity"
        }
        AssumedValueKind::PoolOrder => "If their upgrades start together",
        AssumedValueKind::ZoneCount => "If they are all in one zone",
        AssumedValueKind::ExclusionLabel => "If it excludes all old nodes at the cordon, as its user guide says",
        AssumedValueKind::ScaleUp => "If it adds one while the API servers run different versions",
        AssumedValueKind::ApiBalancer => "If it keeps them open",
        AssumedValueKind::KubeletTarget => "If it uses the load balancer, which is kubeadm's default before 1.33",
        AssumedValueKind::NodeCount => "With a third fewer nodes",
        AssumedValueKind::NodeSize => "With nodes that are a third smaller",
        AssumedValueKind::LoadBalancer if is_favorable => "Without connection draining",
        AssumedValueKind::LoadBalancer => describe_worst_balancer(scenario, assumed),
        AssumedValueKind::PreStop | AssumedValueKind::Lameduck => "If terminating pods stop serving immediately",
        AssumedValueKind::Replicas => "With another count",
        AssumedValueKind::Claim => "With another access mode",
        AssumedValueKind::HookProgram => "If the hook fails, which the native `sleep` action cannot",
        AssumedValueKind::Latency => return format!("If they take {}", format_duration(SLOW_REQUEST.as_secs_f64())),
        AssumedValueKind::NativeSidecar => "If the proxy is a regular container",
        AssumedValueKind::Sigterm => "If pods exit immediately on SIGTERM",
        AssumedValueKind::StartUp => "If pods need up to 60 s to start serving",
        AssumedValueKind::ContainerStart => "If it needs a minute longer",
        AssumedValueKind::ContainerHook | AssumedValueKind::ContainerSigterm => "If it exits immediately",
        AssumedValueKind::Needed => "If requests need it",
        AssumedValueKind::Probed => "If the proxy answers the probe itself",
        AssumedValueKind::KeepAlive => "With non-idempotent requests on keep-alive connections",
        AssumedValueKind::ServingPort => "Without those clients",
        AssumedValueKind::RequestRate => "At 10 times the assumed request rate",
        AssumedValueKind::CpuTime => "If the autoscaler stays at its minimum",
        AssumedValueKind::BalancerController => "If a drain also evicts that leader",
        AssumedValueKind::SigtermHandler => "Without that handler",
        AssumedValueKind::CloseNotice => "If they close them unannounced, as gunicorn 23 does",
        AssumedValueKind::InSync => "If members need minutes to catch up",
        AssumedValueKind::SpareCopies => "If some data has only one copy",
        AssumedValueKind::PartialPdb => "With the real selector",
        AssumedValueKind::Replication(CatchUpTime) => "If members take much longer to catch up",
        AssumedValueKind::Replication(SwitchoverTime) => "If a handover of the leadership takes much longer",
        AssumedValueKind::Replication(FailoverTime) => "If replacing a lost leader takes much longer",
        AssumedValueKind::Replication(ClientRetry) => "If clients do not retry",
        AssumedValueKind::Replication(DataCopies) => "With one copy fewer",
    }
    .to_owned()
}

fn describe_worst_balancer(scenario: &Scenario, assumed: &GuessedSettingValues) -> &'static str {
    let is_affected = |app: &&AppSpec| can_stop_before_lb_notices(app) && assumed.applies_to.contains(&app.name);
    match scenario.spec.apps.iter().filter(is_affected).count() {
        0 => "With a Classic ELB without connection draining",
        all if all == assumed.applies_to.len() => {
            "With an NLB, which follows `externalTrafficPolicy: Local` by health checks"
        }
        _ => "With an NLB for `externalTrafficPolicy: Local` and a Classic ELB otherwise",
    }
}

/// Says why an upgrade did not pass, as the end of a sentence, such as `the upgrade does not complete`.
pub(super) fn describe_run_failure(outcome: &Outcome, affected: &[String]) -> String {
    let exceeds_allowance = outcome.problems.values().any(|problems| problems.exceeds_allowance);
    let harm = if exceeds_allowance { "can exceed max_downtime" } else { "can drop requests" };
    match (outcome.upgrade.result, affected, outcome.reasons.first()) {
        (UpgradeResult::Failed | UpgradeResult::Stalled | UpgradeResult::Horizon, ..) => {
            "the upgrade does not complete".to_owned()
        }
        (UpgradeResult::Completed, [], Some(reason)) => format!("the upgrade fails the `{}` check", reason.law),
        (UpgradeResult::Completed, ..) => format!("{} {harm}", format_name_list("workload", affected)),
    }
}

/// Returns the command-line option that overrides a setting guessed at import, such as `--strategy NAME`. `subject` is
/// the workload, client group or node pool that the setting belongs to.
pub(super) fn override_option(topic: AssumedValueKind, subject: &str) -> String {
    let clients = || subject.replacen('/', ".traffic.", 1);
    let container = || subject.replacen('/', ".container.", 1);
    match topic {
        AssumedValueKind::Strategy => "--strategy NAME".to_owned(),
        AssumedValueKind::PoolOrder => "--set strategy.parallel_pools=true|false".to_owned(),
        AssumedValueKind::ExclusionLabel => {
            "--set strategy.exclude_from_load_balancers=after-drain|with-cordon".to_owned()
        }
        AssumedValueKind::ScaleUp => format!("--set actor.{subject}.scale_up_in_upgrade=true|false"),
        AssumedValueKind::ApiBalancer => "--set cluster.control_plane.load_balancer.on_down=keep".to_owned(),
        AssumedValueKind::KubeletTarget => "--set cluster.control_plane.kubelet_to=own|load-balancer".to_owned(),
        AssumedValueKind::ZoneCount => format!("--set node_pool.{subject}.zones=N --set node_pool.{subject}.count=N"),
        AssumedValueKind::NodeCount => format!("--set node_pool.{subject}.count=N"),
        AssumedValueKind::NodeSize => {
            format!("--set node_pool.{subject}.cpu=CPU --set node_pool.{subject}.memory=MEMORY")
        }
        AssumedValueKind::LoadBalancer => format!("--set app.{subject}.load_balancer.preset=PRESET"),
        AssumedValueKind::Replicas => format!("--set app.{subject}.replicas=N"),
        AssumedValueKind::Claim => format!("--set app.{subject}.volume=none"),
        AssumedValueKind::Latency => format!("--set app.{subject}.latency=TIME"),
        AssumedValueKind::PreStop | AssumedValueKind::HookProgram => format!("--set app.{subject}.pre_stop=TIME"),
        AssumedValueKind::Lameduck => format!("--set app.{subject}.lameduck=TIME"),
        AssumedValueKind::NativeSidecar => format!("--set app.{subject}.sidecar.native=true|false"),
        AssumedValueKind::Sigterm => format!("--set app.{subject}.on_sigterm=exit|close-idle|drain"),
        AssumedValueKind::StartUp => format!("--set app.{subject}.start_up=TIME"),
        AssumedValueKind::ContainerStart => format!("--set app.{}.start_up=TIME", container()),
        AssumedValueKind::ContainerHook => format!("--set app.{}.pre_stop=TIME", container()),
        AssumedValueKind::ContainerSigterm => format!("--set app.{}.on_sigterm=exit|close-idle|drain", container()),
        AssumedValueKind::Needed => format!("--set app.{}.needed=true|false", container()),
        AssumedValueKind::Probed => format!("--set app.{subject}.probed=true|false"),
        AssumedValueKind::KeepAlive => format!("--set app.{}.connections=new|keep-alive", clients()),
        AssumedValueKind::CpuTime => format!("--set app.{subject}.hpa.cpu_time=TIME"),
        AssumedValueKind::BalancerController => format!("--set app.{subject}.load_balancer.deregistration=TIME"),
        AssumedValueKind::SigtermHandler => format!("--set app.{subject}.on_sigterm=close-idle|ignore"),
        AssumedValueKind::CloseNotice => format!("--set app.{subject}.on_sigterm=drain|close-idle"),
        AssumedValueKind::InSync => format!("--set app.{subject}.replication.catch_up=TIME"),
        AssumedValueKind::SpareCopies => {
            format!("--set app.{subject}.replication.copies=N --set app.{subject}.replication.min_in_sync=N")
        }
        AssumedValueKind::PartialPdb => format!("--set app.{subject}.pdb.max_unavailable=N"),
        AssumedValueKind::ServingPort => format!("--set app.{subject}.traffic.users.rps=N"),
        AssumedValueKind::RequestRate => format!("--set app.{}.rps=N", clients()),
        AssumedValueKind::Replication(AssumedReplicationValueKind::DataCopies) => {
            format!("--set app.{subject}.replication.copies=N")
        }
        AssumedValueKind::Replication(topic) => {
            format!("--set app.{subject}.replication.{}=TIME", topic.setting_metadata().keys[0])
        }
    }
}
