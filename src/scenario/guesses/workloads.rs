//! Guesses about a workload's replicas and PersistentVolumeClaims (PVCs), and about how its pods start and stop.
//!
//! [`Row`](super::row::Row) describes the columns. The column `claim` is a sentence of the report, not a PVC. The
//! number in `label` and `premise` is a sort key among the rows of all files.

use super::edit::Edit;
use super::row::Clause::{Text, Worded};
use super::row::{
    Assumed, Better, Choices, Dependence, Fact, Guess, Harm, Offer, Question, Worse, guesses, offer_times,
};
use super::subject::Subject;
use crate::base::{Collect, Span};
use crate::config::Table;
use crate::scenario::loading::load::Scenario;
use crate::world::spec::app::{AppSpec, ORDINARY_WAIT, OnSigterm, PodController, SLOW_START_UP, slowest};
use crate::world::spec::role::WorkloadRole;

/// The `task_time` that a question offers for a Job that runs into the drains. An estimate.
const LONG_JOB: Span = Span::mins(60);
/// The longest time that a pod takes to start if the scenario sets no start-up time.
const DEFAULT_START_UP_MAX: Span = Span::secs(2);
/// The start-up time that the question offers first, unless a probe waits longer. An estimate.
const USUAL_START_UP: Span = Span::secs(10);
/// How many times longer than estimated a pull may take, as from a distant registry or onto a slow disk. An estimate.
const SLOW_PULL_FACTOR: u64 = 5;
/// The values of `on_sigterm`, the commonest first.
pub(super) const REACTIONS: &[&str] = &["\"close-idle\"", "\"exit\"", "\"drain\"", "\"ignore\""];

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
        question: "How many replicas does the workload have?",
        help: "Add `replicas` or its autoscaler to the manifests.",
    }
    Claim "claim" {
        keys: &["volume"],
        explains: explain_missing_pvc,
        label: Some((2, "a ReadWriteOnce claim")),
        about: "the access mode of a PersistentVolumeClaim",
        claim: "Missing claims are ReadWriteOnce",
        statement: |it| format!("A PersistentVolumeClaim of {} that is not in the input is ReadWriteOnce", it.names),
        options: &["volume=none"],
        fact: Fact::Flag("shared_claim", false),
        better: Some(Better {
            suspects: |harm| harm.assumed.is_some() && (explain_missing_pvc(harm).is_some() || !harm.drops_requests),
            edit: |edit| edit.set_text("volume", "none"),
            phrase: "its claim is ReadWriteMany",
        }),
        question: "Can several nodes mount the PersistentVolumeClaim?",
        help: "True if `kubectl get pvc` shows RWX as its access mode.",
        details: "Adding the claim to the input answers this too.",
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
        fact: Fact::Flag("shared_claim", true),
        question: "Can several nodes mount the claim that the replicas share?",
        help: "True if `kubectl get pvc` shows RWX as its access mode.",
        details: "Adding the claim to the input answers this too.",
    }
    // Several workloads mount the PVC.
    CommonClaim "common-claim" {
        keys: &["volume"],
        worse: Worse::Unknown,
        about: "that several workloads can mount a PersistentVolumeClaim",
        claim: "Unlisted PVCs are ReadWriteMany",
        statement: |it| format!("A PersistentVolumeClaim of {} that is not in the input is shared storage", it.names),
        options: &["volume=none"],
        fact: Fact::Flag("shared_claim", true),
        question: "Can several nodes mount the claim that several workloads share?",
        help: "True if `kubectl get pvc` shows RWX as its access mode.",
        details: "Adding the claim to the input answers this too.",
    }
    StorageClass "storage-class" {
        keys: &["volume"],
        worse: Worse::Untested,
        about: "the kind of volume that a StorageClass provides",
        claim: "Volumes are what their class suggests",
        statement: |it| format!("The StorageClass of {} provides the usual volumes for its name", it.names),
        options: &["volume.binds=node|zone|region"],
        fact: Fact::None,
        question: "Does the StorageClass provide local volumes?",
        help: "Add the output of `kubectl get storageclass -o yaml` to the input.",
        details: "A class without a telling name is taken for zonal disks, which is the default on EKS, GKE and \
            AKS.",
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
        meets_habits: true,
        question: "How long does the preStop hook take?",
        help: "Time the hook's command or URL with `kubectl exec`.",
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
        fact: Fact::Flag("has_sleep", true),
        meets_habits: true,
        question: "Does the image have the program that its preStop hook runs?",
        help: "Try `kubectl exec POD -- sleep 1`. Distroless and scratch images have no `sleep`.",
        details: "The native `sleep` action of a hook needs no program.",
    }
    Lameduck "lameduck" {
        keys: &["lameduck"],
        worse: Worse::Text("0s"),
        about: "how long a workload keeps serving after SIGTERM",
        claim: "Terminating pods keep serving",
        statement: |it| format!("Terminating pods of {} keep serving for {}", it.names, it.value),
        condition: Text("If terminating pods stop serving immediately"),
        options: &["lameduck=TIME"],
        meets_habits: true,
        question: "How long does the server keep serving after SIGTERM?",
        help: "For CoreDNS, `lameduck` in its Corefile: 0s without that line. Or run `rollproof measure`.",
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
        meets_habits: true,
        question: "Is the proxy of the mesh a native sidecar?",
        help: "True if `kubectl get pod -o yaml` lists the proxy under `initContainers`.",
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
        meets_habits: true,
        better: Some(Better {
            suspects: may_stop_better,
            edit: stop_gracefully,
            phrase: "its pods `drain` on SIGTERM",
        }),
        choices: Choices::Computed(offer_reactions),
        question: "What does the server do on SIGTERM?",
        help: "If its code or framework finishes requests on SIGTERM: \"close-idle\", or with `Connection: \
            close` first: \"drain\". Or run `rollproof measure`.",
        details: "Search the code for SIGTERM, and the documentation of its server or framework for \"graceful \
            shutdown\", which most of them have. `close-idle` stops listening, closes idle connections and finishes \
            its requests, as Go's `Shutdown`, Node.js's `server.close`, uvicorn and nginx do. `drain` first answers \
            with `Connection: close` or GOAWAY, as gunicorn 27 with threads and gRPC's `GracefulStop` do. `exit` \
            cuts the requests in flight: Go and Java without a handler, and `npm start`. `ignore` serves until it is \
            killed: Node.js without a handler as PID 1, or any program below a shell, whatever its handler. \
            `kubectl exec POD -- cat /proc/1/comm` shows whether a shell has stayed: bash replaces itself with a lone \
            command, and dash does not. An image's `STOPSIGNAL` is sent instead of SIGTERM. State a pause \
            before the shutdown as `lameduck`, and its limit as `shutdown_timeout`.",
    }
    EarlyExit "early-exit" {
        keys: &["on_sigterm"],
        about: "that the program in a container's command exits at once on SIGTERM",
        claim: "Some programs exit at once on SIGTERM",
        statement: |it| format!("The program of {} is of a kind that exits at once on SIGTERM", it.names),
        options: &["on_sigterm=exit|close-idle|drain"],
        choices: Choices::Of(REACTIONS),
        question: "Does the program exit at once on SIGTERM?",
        help: "Run `rollproof measure` on its image.",
        details: "A package manager such as `npm start` does, and so does nginx without its own stop signal.",
    }
    TaskTime "task-time" {
        keys: &["on_sigterm"],
        worse: Worse::Text("ignore"),
        claim: "Tasks of pods are short (task_time)",
        statement: |it| format!("Pods of {} have no task that needs their long grace period", it.names),
        condition: Text("If a pod needs its whole grace period"),
        options: &["task_time=TIME"],
        fact: Fact::Key("task_time"),
        choices: Choices::Computed(offer_task_time),
        question: "How long does a pod need to finish its work?",
        help: "The longest job that it finishes after SIGTERM: 0s if it has none.",
    }
    IdleCronJob "cron-job" {
        keys: &["replicas"],
        worse: Worse::Edited(|edit| {
            // A pattern of the facts file may have given it one.
            edit.set_text("task_time", "none");
            edit.map(&["replicas"], |_| 1)
        }),
        about: "that a CronJob has no Job during the upgrade",
        claim: "CronJobs are idle during the upgrade",
        statement: |it| format!("No Job of {} runs during the upgrade", it.names),
        condition: Text("If one of its Jobs is running"),
        options: &["task_time=TIME"],
        fact: Fact::Key("task_time"),
        choices: Choices::Computed(|_| offer_times("task_time", &[Span::ZERO, LONG_JOB])),
        question: "For how long after the start of the upgrade can a Job of the CronJob run?",
        help: "The latest end of its Job, from the start of the upgrade: 0s if you suspend it, or it is not due.",
        details: "This is asked only of a CronJob whose Job fails at its first eviction, or has an annotation such as \
            `karpenter.sh/do-not-disrupt`.",
    }
    StartUp "start-up" {
        keys: &["start_up"],
        worse: Worse::Edited(slow_down),
        about: "how long a workload's pods take to start serving",
        claim: "Pods start serving within seconds",
        statement: |it| format!("Pods of {} start serving within seconds", it.names),
        condition: Worded(describe_slow_start, "If pods need all that a startup probe allows, or else up to 60 s"),
        options: &["start_up=TIME"],
        choices: Choices::Computed(offer_start_up),
        question: "How long does a new pod take until it serves?",
        help: "The time from its start to Ready in `kubectl get pod -o yaml`. Or run `rollproof measure`.",
        details: "A live cluster shows it for each workload that has a readiness probe.",
    }
    ImagePull "image-pull" {
        keys: &["image_pull"],
        worse: Worse::Edited(delay_pull),
        better: Some(Better {
            suspects: |harm| harm.assumed.is_some(),
            edit: |edit| edit.set_text("image_pull", &ORDINARY_WAIT.to_string()),
            phrase: "new nodes have or stream its image",
        }),
        about: "how long a large image takes to pull",
        claim: "Images are pulled at 50 to 100 MB/s",
        statement: |it| format!("The large image of {} is pulled at 50 to 100 MB/s", it.names),
        condition: Text("If the pull takes five times as long"),
        options: &["image_pull=TIME"],
        choices: Choices::Computed(offer_pull),
        question: "How long does a new node take to pull the image?",
        help: "See the time in the `Pulled` event of a pod on a new node: `kubectl get events`.",
        details: "The estimate follows from the size in a Node's `status.images`. Only pods with 1 GB of images or more have one.",
    }
}

fn slow_pull(app: &AppSpec) -> Span {
    slowest(&app.image_pull) * SLOW_PULL_FACTOR
}

fn delay_pull(edit: &mut Edit<'_>) -> bool {
    edit.spec().is_some_and(|app| edit.set_text("image_pull", &slow_pull(app).to_string()))
}

fn offer_pull(question: &Question<'_>) -> Vec<Offer> {
    let Some(app) = question.spec() else { return Vec::new() };
    offer_times("image_pull", &[slowest(&app.image_pull), slow_pull(app), ORDINARY_WAIT])
}

/// Starts the workload as slowly as its probes tolerate, if that is slower than the default.
pub(super) fn slow_down(edit: &mut Edit<'_>) -> bool {
    let slower = edit.spec().map(|app| app.slowest_start_up()).filter(|time| *time > DEFAULT_START_UP_MAX);
    slower.is_some_and(|time| edit.set_text("start_up", &time.to_string()))
}

fn offer_start_up(question: &Question<'_>) -> Vec<Offer> {
    let Some(app) = question.spec() else { return Vec::new() };
    let slowest = app.slowest_start_up();
    let delays = [app.startup, app.readiness].into_iter().flatten().map(|probe| probe.initial_delay);
    let usual = delays.fold(USUAL_START_UP, Span::max);
    offer_times("start_up", &[usual.min(slowest), slowest])
}

fn offer_task_time(question: &Question<'_>) -> Vec<Offer> {
    offer_times("task_time", &[Span::ZERO, question.spec().map_or(Span::ZERO, |app| app.grace)])
}

/// A guess other than `exit` has evidence, so it comes first.
fn offer_reactions(question: &Question<'_>) -> Vec<Offer> {
    let mut values = REACTIONS.iter().map(|value| (*value).to_owned()).collect_vec();
    let guess = values.iter().position(|value| *value == question.assumed.values[0].1);
    if let Some(index) = guess.filter(|_| question.assumed.value(0) != "exit") {
        values[..=index].rotate_right(1);
    }
    vec![("on_sigterm", values)]
}

/// Whether only the program's own code shows how it stops. The reaction of a known server or launcher is settled.
fn has_unknown_stop(on_sigterm: OnSigterm, assumes: &dyn Fn(Guess) -> bool) -> bool {
    assumes(Guess::SigtermHandler) || on_sigterm == OnSigterm::Exit && !assumes(Guess::EarlyExit)
}

/// With an allowance, the requests in flight can also be what makes other harm exceed it.
fn may_stop_better(harm: &Harm<'_>) -> bool {
    let has_allowance = harm.scenario.criteria.allowances.is_set();
    // A main cause stays, unless it is that of a load balancer, which may be a guess too.
    let causes = if harm.spec().balancer.is_some() { harm.causes } else { harm.main_cause };
    let cuts_requests = causes.has(Dependence::GracefulStop) || has_allowance && harm.drops_requests;
    cuts_requests && harm.assumed.is_some() && has_unknown_stop(harm.spec().on_sigterm, &|guess| harm.assumes(guess))
}

fn stop_gracefully(edit: &mut Edit<'_>) -> bool {
    let is_unknown = edit.spec().is_some_and(|app| has_unknown_stop(app.on_sigterm, &|guess| edit.assumes(guess)));
    is_unknown && edit.set_text("on_sigterm", "drain")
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
    let needs_replica = harm.main_cause.has(Dependence::OwnReplicas);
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
