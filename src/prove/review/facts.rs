//! Suggests lines for a facts file (`--facts`), in which the user states real values that the manifests do not give.

use super::wording::workload_name_prefix;
use crate::config::printed::printed_key;
use crate::scenario::Scenario;
use crate::scenario::assumed::AssumedValueKind;
use crate::sim::caveats::Assumption;
use crate::world::ids::AppId;
use crate::world::spec::ClientPlacement;

/// The lines that the user can put in a `--facts` file to replace `assumption` for its first affected workload. `None`
/// if a facts file cannot state this kind of value, or if the workload was not imported from manifests.
pub(super) fn example_toml(scenario: &Scenario, assumption: &Assumption) -> Option<String> {
    let topic = AssumedValueKind::ALL.into_iter().find(|topic| topic.id() == assumption.id)?;
    let comment = match topic {
        AssumedValueKind::PreStop | AssumedValueKind::ContainerHook => "how long the hook really takes",
        AssumedValueKind::HookProgram => "false if the image has no `sleep`",
        AssumedValueKind::Latency => "the real time of the slowest requests",
        AssumedValueKind::Sigterm | AssumedValueKind::ContainerSigterm => "exit, close-idle, drain or ignore",
        AssumedValueKind::StartUp => "the real time until a new pod serves",
        AssumedValueKind::ContainerStart => "the real time",
        AssumedValueKind::Probed => "false if the proxy answers the probe",
        AssumedValueKind::Needed => "true if requests fail without it",
        AssumedValueKind::KeepAlive => "or \"keep-alive\"",
        AssumedValueKind::RequestRate => "the real requests per second",
        AssumedValueKind::Replication(_) | AssumedValueKind::InSync => "the real value",
        AssumedValueKind::SigtermHandler => "or \"ignore\" if it has no handler",
        AssumedValueKind::CloseNotice => "or \"close-idle\", as for gunicorn 23",
        AssumedValueKind::LoadBalancer => "the real kind; see `rollproof guide facts`",
        AssumedValueKind::SpareCopies => "and `min_in_sync`; or `quorum = \"none\"` if every pod has all data",
        AssumedValueKind::Strategy => {
            return Some(format!("[cluster]\nstrategy = {}  # the real one", assumption.values.get("name")?));
        }
        AssumedValueKind::NodeCount | AssumedValueKind::NodeSize => {
            let lines: String = assumption.values.iter().map(|(key, value)| format!("\n{key} = {value}")).collect();
            return Some(format!("[pool.{}]{lines}  # the real value", printed_key(assumption.of.first()?)));
        }
        AssumedValueKind::PoolOrder
        | AssumedValueKind::ZoneCount
        | AssumedValueKind::ExclusionLabel
        | AssumedValueKind::ScaleUp
        | AssumedValueKind::ApiBalancer
        | AssumedValueKind::KubeletTarget
        | AssumedValueKind::BalancerController
        | AssumedValueKind::PartialPdb
        | AssumedValueKind::Replicas
        | AssumedValueKind::Claim
        | AssumedValueKind::Lameduck
        | AssumedValueKind::CpuTime
        | AssumedValueKind::ServingPort
        | AssumedValueKind::NativeSidecar => return None,
    };
    let (key, value) = example_setting(topic, assumption)?;
    let is_affected = |subject: &&String| assumption.affected.iter().any(|name| name == workload_name_prefix(subject));
    let subject = assumption.of.iter().find(is_affected).or(assumption.of.first())?;
    let app = scenario.spec.apps.ids().find(|app| scenario.spec.apps[*app].name == workload_name_prefix(subject))?;
    let mut header = format!("workload.{}", workload_key_in_facts_file(scenario, app)?);
    // A `--facts` file lists a request rate per caller (`callers.NAME`). All other values go in the workload's own
    // table.
    let caller = caller_of(scenario, app, subject);
    if let Some(caller) = caller.filter(|_| topic == AssumedValueKind::RequestRate) {
        header += &format!(".callers.{}", workload_key_in_facts_file(scenario, caller)?);
    }
    if let AssumedValueKind::Replication(_) | AssumedValueKind::InSync | AssumedValueKind::SpareCopies = topic {
        header += ".replication";
    } else if topic == AssumedValueKind::LoadBalancer {
        header += ".load_balancer";
    }
    if let Some((_, container)) = subject.split_once('/').filter(|_| topic.is_about_containers()) {
        header += &format!(".container.{}", printed_key(container));
    }
    Some(format!("[{header}]\n{key} = {value}  # {comment}"))
}

/// The key that states an assumed value in a facts file, and that value.
fn example_setting(topic: AssumedValueKind, assumption: &Assumption) -> Option<(&'static str, &str)> {
    let key = *topic.scenario_keys().first()?;
    // The default times are distributions, but one duration is easier to edit. Suggest the upper end.
    if topic == AssumedValueKind::StartUp {
        Some((key, "\"2s\""))
    } else if topic == AssumedValueKind::Latency {
        Some((key, "\"20ms\""))
    } else if topic == AssumedValueKind::SpareCopies {
        Some(("copies", "2"))
    } else if topic == AssumedValueKind::HookProgram {
        Some(("has_sleep", "true"))
    } else {
        Some((key, assumption.values.get(key)?))
    }
}

/// The workload that sends requests to `app` for the client group `client_group_path` (`WORKLOAD/GROUP`), if there is
/// one.
fn caller_of(scenario: &Scenario, app: AppId, client_group_path: &str) -> Option<AppId> {
    let (_, name) = client_group_path.split_once('/')?;
    let group = scenario.spec.groups.iter().find(|group| group.app == app && group.name == name)?;
    let ClientPlacement::App(caller) = group.place else { return None };
    Some(caller)
}

/// Returns the name that identifies a workload in a `--facts` file: its namespace and name. The Kubernetes kind is
/// added only if another workload has the same namespace and name. `None` if the workload has no namespace.
fn workload_key_in_facts_file(scenario: &Scenario, app: AppId) -> Option<String> {
    let object = scenario.workload_object_name(app);
    object.namespace.as_ref()?;
    let others =
        scenario.spec.apps.ids().filter(|other| *other != app).map(|other| scenario.workload_object_name(other));
    let is_ambiguous = others.filter(|other| other.name == object.name).any(|it| it.namespace == object.namespace);
    Some(printed_key(&if is_ambiguous { object.to_string() } else { object.qualified() }))
}
