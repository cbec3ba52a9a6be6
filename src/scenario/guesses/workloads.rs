//! Guesses about a workload's replicas and PersistentVolumeClaims (PVCs), and about how its pods start and stop.
//!
//! [`Row`](super::row::Row) describes the columns. The column `claim` is a sentence of the report, not a PVC. The
//! number in `label` and `premise` is a sort key among the rows of all files.

use super::edit::Edit;
use super::row::Clause::{Text, Worded};
use super::row::{Assumed, Dependence, Fact, Harm, Worse, guesses};
use super::subject::Subject;
use crate::base::Span;
use crate::config::Table;
use crate::scenario::loading::load::Scenario;
use crate::world::spec::app::{PodController, SLOW_START_UP, slowest};
use crate::world::spec::role::WorkloadRole;

/// The longest time that a pod takes to start if the scenario sets no start-up time.
const DEFAULT_START_UP_MAX: Span = Span::secs(2);

guesses! {
    Replicas "replicas" {
        keys: &["replicas"],
        explains: explain_replicas,
        label: Some((1, "1 replica")),
        about: "the number of a workload's replicas",
        claim: "An unstated replica count is 1",
        statement: |it| format!("The replica count of {} is {}, because the manifests give none", it.names, it.value),
        options: &["replicas=N"],
        fact: Fact::None,
    }
    Claim "claim" {
        keys: &["volume"],
        explains: explain_missing_pvc,
        label: Some((2, "a ReadWriteOnce claim")),
        about: "the access mode of a PersistentVolumeClaim",
        claim: "Missing claims are ReadWriteOnce",
        statement: |it| format!("A PersistentVolumeClaim of {} that is not in the input is ReadWriteOnce", it.names),
        options: &["volume=none"],
        fact: Fact::None,
    }
    // Several replicas of one workload mount the PVC.
    SharedClaim "shared-claim" {
        keys: &["volume"],
        worse: Worse::Edited(make_read_write_once),
        about: "that several replicas can mount a PersistentVolumeClaim",
        claim: "Unlisted PVCs are ReadWriteMany",
        statement: |it| format!("A PersistentVolumeClaim of {} that is not in the input is shared storage", it.names),
        condition: Text("If it is ReadWriteOnce"),
        options: &["volume=none"],
        fact: Fact::Flag("shared_claim"),
        hint: "false if it is ReadWriteOnce",
    }
    // Several workloads mount the PVC.
    CommonClaim "common-claim" {
        keys: &["volume"],
        worse: Worse::Unknown,
        about: "that several workloads can mount a PersistentVolumeClaim",
        claim: "Unlisted PVCs are ReadWriteMany",
        statement: |it| format!("A PersistentVolumeClaim of {} that is not in the input is shared storage", it.names),
        options: &["volume=none"],
        fact: Fact::Flag("shared_claim"),
        hint: "false if it is ReadWriteOnce",
    }
    StorageClass "storage-class" {
        keys: &["volume"],
        worse: Worse::Untested,
        about: "the kind of volume that a StorageClass provides",
        claim: "Volumes are what their class suggests",
        statement: |it| format!("The StorageClass of {} provides the usual volumes for its name", it.names),
        options: &["volume.binds=node|zone|region"],
        fact: Fact::None,
    }
    Role "role" {
        explains: explain_role,
        label: Some((10, "the role")),
    }
    PreStop "pre-stop" {
        keys: &["pre_stop"],
        worse: Worse::Text("0s"),
        premise: Some((5, "the hook's duration")),
        about: "the duration of a workload's preStop hook",
        claim: "Terminating pods keep serving",
        statement: |it| format!("Terminating pods of {} keep serving for {}", it.names, it.value),
        condition: Text("If terminating pods stop serving immediately"),
        options: &["pre_stop=TIME"],
        hint: "how long the hook really takes",
    }
    HookProgram "hook-program" {
        keys: &["pre_stop"],
        needs_requests: true,
        worse: Worse::Text("0s"),
        premise: Some((6, "that its preStop hook finds `sleep`")),
        about: "that the image contains the program that a preStop hook runs",
        claim: "Images have `sleep` for preStop hooks",
        statement: |it| format!("The image of {} contains the `sleep` program that its preStop hook runs", it.names),
        condition: Text("If the hook fails, which the native `sleep` action cannot"),
        options: &["pre_stop=TIME"],
        fact: Fact::Flag("has_sleep"),
        hint: "false if the image has no `sleep`",
    }
    Lameduck "lameduck" {
        keys: &["lameduck"],
        worse: Worse::Text("0s"),
        about: "how long a workload keeps serving after SIGTERM",
        claim: "Terminating pods keep serving",
        statement: |it| format!("Terminating pods of {} keep serving for {}", it.names, it.value),
        condition: Text("If terminating pods stop serving immediately"),
        options: &["lameduck=TIME"],
        hint: "how long it serves after SIGTERM",
    }
    NativeSidecar "native-sidecar" {
        subject: Subject::Nested("sidecar"),
        keys: &["native"],
        worse: Worse::Edited(|edit| edit.set_flag("native", false)),
        about: "whether a service mesh proxy is a native sidecar",
        claim: "The mesh proxy is a native sidecar",
        statement: |it| match it.value {
            "true" => format!("The service mesh proxy of {} is a native sidecar", it.names),
            _ => format!("The service mesh proxy of {} is a regular container", it.names),
        },
        condition: Text("If the proxy is a regular container"),
        options: &["native=true|false"],
        fact: Fact::Key("native_sidecar"),
        hint: "false for a regular container",
    }
    Sigterm "sigterm" {
        keys: &["on_sigterm"],
        worse: Worse::Text("exit"),
        premise: Some((4, "a graceful shutdown")),
        about: "how a workload handles SIGTERM",
        claim: "Pods finish requests after SIGTERM",
        statement: |it| match it.value {
            "exit" => format!("Pods of {} exit immediately on SIGTERM", it.names),
            "ignore" => format!("Pods of {} ignore SIGTERM and serve until they are killed", it.names),
            _ => format!("Pods of {} finish in-flight requests on SIGTERM", it.names),
        },
        condition: Text("If pods exit immediately on SIGTERM"),
        options: &["on_sigterm=exit|close-idle|drain"],
        hint: "exit, close-idle, drain or ignore",
    }
    EarlyExit "early-exit" {
        keys: &["on_sigterm"],
        about: "that the program in a container's command exits at once on SIGTERM",
        claim: "Some programs exit at once on SIGTERM",
        statement: |it| format!("The program of {} is of a kind that exits at once on SIGTERM", it.names),
        options: &["on_sigterm=exit|close-idle|drain"],
    }
    TaskTime "task-time" {
        keys: &["on_sigterm"],
        worse: Worse::Text("ignore"),
        claim: "Tasks of pods are short (task_time)",
        statement: |it| format!("Pods of {} have no task that needs their long grace period", it.names),
        condition: Text("If a pod needs its whole grace period"),
        options: &["task_time=TIME"],
        stated: Some(|_| vec![("task_time", "\"0s\"".to_owned())]),
        fact: Fact::Named,
        hint: "how long a pod needs to finish its work",
    }
    StartUp "start-up" {
        keys: &["start_up"],
        worse: Worse::Edited(slow_down),
        about: "how long a workload's pods take to start serving",
        claim: "Pods start serving within seconds",
        statement: |it| format!("Pods of {} start serving within seconds", it.names),
        condition: Worded(describe_slow_start),
        options: &["start_up=TIME"],
        // The default is a distribution, but its upper end is easier to edit.
        stated: Some(|it| Vec::from_iter(it.spec().map(|app| ("start_up", format!("\"{}\"", slowest(&app.start_up)))))),
        hint: "until a new pod serves",
    }
}

/// Starts the workload as slowly as its probes tolerate, if that is slower than the default.
pub(super) fn slow_down(edit: &mut Edit<'_>) -> bool {
    let slower = edit.spec().map(|app| app.slowest_start_up()).filter(|time| *time > DEFAULT_START_UP_MAX);
    slower.is_some_and(|time| edit.set_text("start_up", &time.to_string()))
}

/// An empty `volume` table describes a ReadWriteOnce volume with default settings.
fn make_read_write_once(edit: &mut Edit<'_>) -> bool {
    edit.table.set("volume", Table::EMPTY);
    true
}

fn describe_slow_start(scenario: &Scenario, assumed: &Assumed) -> String {
    let mut apps = scenario.spec.apps.iter().filter(|app| app.slowest_start_up() > SLOW_START_UP);
    match apps.any(|app| assumed.applies_to.contains(&app.name)) {
        true => "If pods need 60 s to start serving, or as long as their startup probe allows".to_owned(),
        false => "If pods need up to 60 s to start serving".to_owned(),
    }
}

fn explain_replicas(harm: &Harm<'_>) -> Option<String> {
    (harm.lacks_replica() && harm.assumed.is_some()).then(|| "The manifest has no `replicas`.".to_owned())
}

fn explain_missing_pvc(harm: &Harm<'_>) -> Option<String> {
    let stays_single = harm.lacks_replica() && harm.cannot_spare_a_pod;
    let needs_volume =
        stays_single || harm.depends_on(Dependence::VolumeAccess) || harm.depends_on(Dependence::Capacity);
    let text = "Its PersistentVolumeClaim is not in the input.";
    (needs_volume && harm.assumed.is_some()).then(|| text.to_owned())
}

/// Names the role that rules out another replica, if no volume shows that the import has guessed it right.
fn explain_role(harm: &Harm<'_>) -> Option<String> {
    const STATELESS: &str = "`role = \"stateless\"` in rollproof-facts.toml";
    let role = harm.scenario.workload_role(harm.app);
    let needs_replica = harm.causes.first()?.contains(&Dependence::OwnReplicas);
    let is_guess = matches!(role, WorkloadRole::Singleton | WorkloadRole::DataStore)
        && harm.spec().volume.is_none()
        && harm.spec().controller == PodController::Controller
        && !harm.scenario.origin.assumed.is_empty();
    let doubt = match role == WorkloadRole::DataStore {
        true => "It is assumed to be a data store; if it holds no data",
        false => "It is assumed that only one copy may run; if several may",
    };
    (needs_replica && is_guess && harm.cannot_spare_a_pod).then(|| format!("{doubt}, state {STATELESS}."))
}
