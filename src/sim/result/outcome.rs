//! The result of one run. `rollproof run` prints it as JSON, field by field. Field names are stable; new fields may be
//! added.

use std::collections::BTreeMap;

use serde::Serialize;

use super::caveats::{ASSUMPTION, Caveats, GAP};
use super::commands::{CommandResult, RunbookFailureCause};
use super::downtime::RunDowntime;
use super::findings::Finding;
use super::invariants::{InvariantResult, Stated};
use super::requests::Requests;
use super::workloads::{ProblemsByWorkload, RunClientImpact};
use super::worst::Worst;
use crate::base::Collect;
use crate::observe::chain::ChainLine;
use crate::scenario::workload::objects::ObjectName;
use crate::strategy::entry::descriptor::StrategyEvidence;
use crate::world::ids::{AppId, PodId, WebhookId};
use crate::world::spec::Spec;

/// The result of one simulated upgrade, or of a search for its worst case.
///
/// After a search, `verdict`, `findings`, `workloads`, `invariants` and `worst` cover all of its runs.
///
/// **The figures describe only one run**, which `seed` and `overrides` name and which need not be the worst. They are
/// `faults_fired`, and all fields from `upgrade` on, such as `requests`, `pods`, `etcd` and `api`. To assert a figure
/// of every run, read `worst`, or state an invariant.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[cfg_attr(test, derive(Default))]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
// A result of model 26 or earlier lacks both keys.
#[cfg_attr(feature = "cli", schemars(extend("dependentRequired" = { "invariants": ["worst"], "worst": ["invariants"] })))]
#[non_exhaustive]
pub struct Outcome {
    /// Version of this JSON format.
    pub schema: u32,
    /// The scenario that was simulated.
    pub scenario: ScenarioId,
    #[serde(skip)]
    pub(crate) input_title: Option<String>,
    /// Version of the simulation model. The same model version, scenario and seed always give the same digest.
    pub model_version: String,
    /// Random seed of the run. In a search it is 1, unless that run holds and another does not.
    pub seed: u64,
    /// The scenario keys that a search set for this run, each as `PATH=VALUE`. Omitted if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub overrides: Vec<String>,
    /// Number of runs with all workloads that the verdict covers.
    pub runs: u64,
    /// Number of these runs that violated an invariant.
    pub runs_refuted: u64,
    /// The further runs of the workloads that depend on timing. Absent unless a large cluster needed them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub focus: Option<super::focus::FocusRuns>,
    /// Name of the upgrade strategy.
    pub strategy: String,
    /// What the model of the strategy rests on.
    pub strategy_evidence: StrategyEvidence,
    /// Cloud provider defaults that were assumed because the scenario does not set them. Empty if the strategy has no
    /// cloud provider.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub presets: Vec<String>,
    /// Faults in the scenario that were never injected, each with its trigger. Either the trigger never occurred or the
    /// target did not exist then. Rate-based faults (`every`) are not listed, because they need not fire in every run.
    #[serde(rename = "never_struck", default, skip_serializing_if = "Vec::is_empty")]
    pub faults_not_fired: Vec<String>,
    /// The index of each of those faults in the scenario.
    #[serde(skip)]
    pub(crate) unfired_faults: Vec<usize>,
    /// Faults that were injected, in the scenario's order.
    pub faults_fired: Vec<FiredFault>,
    /// Problems that the cluster had before the upgrade, such as cordoned nodes and Pending or unready pods. They
    /// affect the verdict only if they block a drain or make an outage worse.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub existing_problems: Vec<String>,
    #[serde(skip)]
    pub(crate) backdrop: super::backdrop::Backdrop,
    /// The workloads that start with no replicas, or that a focus leaves out.
    #[serde(skip)]
    pub(crate) without_pods: Vec<String>,
    /// The Jobs with a `task_time`.
    #[serde(skip)]
    pub(crate) timed_jobs: Vec<String>,
    /// Client-impact metrics, which `rollproof prove` compares with runs that have the same faults but no upgrade.
    #[serde(skip)]
    pub(crate) impact: RunClientImpact,
    /// Whether the upgrade stayed within the scenario's limits on lost requests, API downtime and etcd quorum loss.
    pub verdict: Verdict,
    /// Whether the verdict is `refuted` only by a few requests, which `--max-downtime 5s` would allow.
    #[serde(default)]
    pub minor: bool,
    /// Behind a drain blocker, these are the figures of the run without it.
    #[serde(skip)]
    pub(crate) downtime: RunDowntime,
    /// The decision of `--baseline` and `--fail-on`, which then sets the exit code. Omitted without them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) gate: Option<super::gate::Gate>,
    /// The violated invariants, or the reasons why the verdict is undecided. Empty if the verdict is `holds`.
    pub reasons: Vec<Reason>,
    #[serde(skip)]
    pub(crate) accepted: AcceptedHarm,
    /// The problems that refute the upgrade, by workload and worst first, followed by the accepted ones.
    pub findings: Vec<Finding>,
    /// The workloads that receive requests, were moved through a complete upgrade, and dropped none. Empty if no
    /// simulation of the upgrade completed. Omits those that an open gap may concern.
    pub safe_workloads: Vec<ObjectName>,
    /// The result of each workload.
    pub workloads: Vec<super::status::Workload>,
    /// The result of each invariant that the scenario or the program states, ordered by name.
    #[serde(default)]
    pub invariants: Vec<InvariantResult>,
    #[serde(skip)]
    pub(crate) stated: Stated,
    /// The worst figures of all runs.
    #[serde(default)]
    pub worst: Worst,
    /// The passing workloads that only timing protects, because no PodDisruptionBudget does.
    #[serde(skip)]
    pub(crate) unprotected: Vec<ObjectName>,
    #[serde(skip)]
    pub(crate) problems: ProblemsByWorkload,
    /// The indices of the scenario's pre-flight problems that this upgrade meets.
    #[serde(skip)]
    pub(crate) preflight: Vec<usize>,
    /// The gaps and assumptions that limit the verdict.
    #[serde(flatten)]
    pub caveats: Caveats,
    /// Suggested next steps after a refuted upgrade, one per line. Each finding has its own fix.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub next: Vec<String>,
    /// The suggested next command as separate words, so that a report can wrap it to its own width.
    #[serde(skip)]
    pub next_command: Vec<String>,
    /// Result, duration and phases of the upgrade.
    pub upgrade: Upgrade,
    /// The result of the scenario's `[rollback]`. Omitted if no such rollback began.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rollback: Option<super::rollback::RollbackFigures>,
    /// Statistics for client requests to workloads, in one run.
    pub requests: Requests,
    /// etcd quorum and leadership statistics of one run. Null if a managed control plane hides etcd.
    pub etcd: Option<EtcdFigures>,
    /// Quorum and leadership statistics of replicated applications, by workload name. Omitted if there are none.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub applications: BTreeMap<String, ApplicationFigures>,
    /// Restores of etcd from a snapshot, in time order.
    pub restores: Vec<RestoreFigures>,
    /// Availability of the Kubernetes API as seen by its clients, in one run.
    pub api: ApiFigures,
    /// Results of synthetic probes (`[[probe]]`), by probe name and then by target, such as `master-1` or
    /// `load-balancer`.
    pub probes: BTreeMap<String, BTreeMap<String, ProbeFigures>>,
    /// Pod replacement and readiness statistics of one run.
    pub pods: PodFigures,
    #[serde(skip)]
    pub(crate) disruption: super::disruption::Disruption,
    /// Extra capacity that the upgrade used.
    pub cost: Cost,
    /// Highest number of nodes that ran at once above the cluster's normal size. Nodes that are shutting down and the
    /// nodes of a managed control plane are not counted.
    pub peak_extra_nodes: u64,
    /// Price of the extra node-hours in the node pools that set `price_per_hour`. Null if no node pool does.
    pub extra_cost: Option<f64>,
    /// The nodes that were running when the run ended, by node group and version. A managed control plane and pools
    /// that only host simulated clients are omitted.
    pub final_nodes: Vec<NodeCount>,
    /// Number of connections between components that violated the version skew policy.
    pub skew_violations: u64,
    /// Number of pod deletions that left a workload with fewer healthy pods than its PodDisruptionBudget requires.
    pub pdb_violations: u64,
    /// Number of tasks that the upgrade killed, and of shutdowns that it cut short.
    #[serde(default)]
    pub killed_tasks: u64,
    /// Number of simulation events processed.
    pub events: u64,
    /// Simulated duration of the run, in seconds.
    pub sim_seconds: f64,
    /// Hash of all trace events of the run, as 32 hexadecimal digits.
    pub digest: String,
}

impl Outcome {
    /// The figures of this run of which a search keeps the worst, without replays.
    pub(crate) fn lows(&self, spec: &Spec) -> Worst {
        let suffered = self.downtime.suffered.iter();
        let downtimes = suffered.map(|(app, downtime)| (spec.apps[*app].name.clone(), downtime.as_secs_f64()));
        let changes = self.applications.iter().map(|(name, figures)| (name.clone(), figures.leader_changes));
        Worst {
            min_ready: self.pods.min_ready.clone(),
            leader_changes: changes.collect_plain(),
            downtime_s: downtimes.collect_plain(),
            closest: self.downtime.closest.clone(),
            api_gap_s: self.api.longest_gap_s,
            etcd_margin: self.etcd.as_ref().map(|etcd| etcd.min_margin),
            ..Worst::default()
        }
    }
}

/// The harm of a run that its verdict leaves out, because the scenario accepts it.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct AcceptedHarm {
    pub(crate) violations: Vec<Reason>,
    /// The part of the cluster's time at risk that only accepted workloads caused.
    pub(crate) time_at_risk: crate::base::Span,
}

/// A fault that was injected during a run.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[cfg_attr(test, derive(Default))]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct FiredFault {
    /// Kind and target of the fault, such as `bad-image at workers`.
    pub fault: String,
    /// Time of the fault's first injection, in seconds since the start of the run.
    pub at_s: f64,
    /// Number of times that the fault was injected.
    pub times: u64,
    /// Whether the fault was first injected before the upgrade tool ended. A later fault cannot affect the upgrade.
    pub during_upgrade: bool,
    /// The fault's position among those of the scenario.
    #[serde(skip)]
    pub(crate) index: usize,
    /// Whether the fault recurs at random times (`every`).
    #[serde(skip)]
    pub(crate) is_recurring: bool,
    /// Whether the fault's target is a whole zone.
    #[serde(skip)]
    pub(crate) is_zonal: bool,
    /// Whether all etcd members lose their data.
    #[serde(skip)]
    pub(crate) erases_etcd: bool,
}

/// The nodes of one node group that run one Kubernetes version.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct NodeCount {
    /// Name of the node pool. Null for the control plane.
    pub pool: Option<String>,
    /// Kubernetes version installed on the nodes.
    pub version: String,
    /// Number of running instances, including those that have not joined the cluster.
    pub nodes: u64,
    /// Number of these nodes that are Ready.
    pub ready: u64,
    /// Number of these nodes that are cordoned.
    pub cordoned: u64,
}

/// Identifies a scenario by name and content hash.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[cfg_attr(test, derive(Default))]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct ScenarioId {
    /// Name of the scenario.
    pub name: String,
    /// Hash of the parsed scenario, including overrides.
    pub hash: String,
}

/// Whether a simulated upgrade stayed within the scenario's limits on lost requests, API downtime and etcd quorum loss.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[cfg_attr(test, derive(Default))]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum Verdict {
    /// The upgrade passed every check and stayed within the scenario's limits, such as on lost requests.
    #[cfg_attr(test, default)]
    Holds,
    /// The upgrade violated an invariant or exceeded one of the scenario's limits, such as on lost requests.
    Refuted,
    /// No verdict: the simulation hit its time or event limit, or unsimulated or assumed input could hide a failure.
    Undecided,
}

/// A violated invariant, or a simulation limit that was reached.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct Reason {
    /// Name of the invariant, such as `no-exposure` or `etcd-quorum`. It is `duration` if the upgrade exceeded
    /// `objective.max_duration`. An undecided verdict has `limit` for a simulation limit, `gap` or `assumption`.
    #[serde(rename = "law")]
    pub invariant: String,
    /// Time of the first violation, in seconds since the start of the run.
    pub at_s: f64,
    /// Human-readable description. The wording may change between releases.
    pub message: String,
    /// The events that led to the violation, root cause first, one per line: `12.310 s pod web-7 was evicted`.
    #[cfg_attr(feature = "cli", schemars(with = "Vec<String>"))]
    pub cause: Vec<ChainLine>,
}

impl Reason {
    /// The name of the invariant, such as `etcd-quorum`, or `duration` for `objective.max_duration`. An undecided
    /// verdict has `limit`, `gap` or `assumption`.
    pub fn invariant(&self) -> &str {
        &self.invariant
    }

    /// Whether this reason is about input that could not be simulated or a setting that was guessed at import, rather
    /// than something that happened in the simulation.
    pub fn is_caveat(&self) -> bool {
        matches!(self.invariant.as_str(), GAP | ASSUMPTION)
    }
}

/// The value of [`Reason::invariant`] for a pre-flight failure.
pub(crate) const PREFLIGHT: &str = "preflight";
/// The value of [`Reason::invariant`] when a simulation limit was reached, or the run could not test what was asked.
pub(crate) const LIMIT: &str = "limit";

/// The value of [`Reason::invariant`] when the upgrade took longer than `objective.max_duration`.
pub const DURATION: &str = "duration";

/// How the upgrade ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[cfg_attr(test, derive(Default))]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum UpgradeResult {
    /// All nodes in the upgrade plan reached the target version. With `[rollback]`, all workers have the old one again.
    #[cfg_attr(test, default)]
    Completed,
    /// The upgrade tool exited with an error, or left nodes of an upgraded node pool below the target version.
    Failed,
    /// The upgrade is blocked and cannot make further progress.
    Stalled,
    /// A simulation limit was reached before the upgrade finished.
    Horizon,
}

/// Result, duration and phases of the upgrade.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[cfg_attr(test, derive(Default))]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct Upgrade {
    /// How the upgrade ended.
    pub result: UpgradeResult,
    /// Duration of the upgrade, in seconds from the start of the upgrade tool.
    pub seconds: f64,
    /// The error or blocking condition that kept the upgrade from completing. Null if it completed.
    pub blocker: Option<String>,
    /// Number of nodes that the upgrade covers and that were still below the target version when the run ended.
    pub outdated_nodes: u64,
    /// Number of the user's nodes that got the target version or a new image.
    #[serde(skip)]
    pub(crate) upgraded_nodes: u64,
    /// Whether the upgrade tool ended by rolling back the node groups that it was upgrading.
    pub rolled_back: bool,
    /// Duration of the rollback, in seconds. Null if the upgrade was not rolled back.
    pub rollback_s: Option<f64>,
    /// Number of maintenance windows in which the upgrade tool worked. Null if the upgrade has no maintenance window.
    pub maintenance_windows: Option<u64>,
    /// The elapsed time of the control plane and of each node pool, in the order of their starts.
    #[serde(default)]
    pub pools: Vec<super::pools::PoolTime>,
    /// Time in which the tool only waited for a maintenance window, in seconds. Omitted if there was none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub window_wait_s: Option<f64>,
    /// The longest time for which the tool went on after a maintenance window had closed, in seconds. Omitted if it
    /// never did.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub window_overrun_s: Option<f64>,
    /// The phases of every node and node group, in order of start time.
    pub steps: Vec<Step>,
    /// Messages that the upgrade tool would have printed, such as retries and non-fatal errors.
    pub remarks: Vec<Remark>,
    /// The commands of the runbook, in the order in which they ran. Empty for any other strategy.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub commands: Vec<CommandResult>,
    /// Whether the strategy builds a second cluster, whose lost requests are calculated. Omitted if false.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub calculated: bool,
    /// When the tool started, in seconds since the start of the run.
    #[serde(skip)]
    pub(crate) start_s: f64,
    /// `objective.max_duration`, in seconds.
    #[serde(skip)]
    pub(crate) max_duration_s: Option<f64>,
    /// Whether the run reached a limit of `[limits]`.
    #[serde(skip)]
    pub(crate) has_hit_limit: bool,
    /// The target version, if the upgrade was meant to reach it and did not complete.
    #[serde(skip)]
    pub(crate) missed_target: Option<crate::base::Version>,
    /// Whether a tool that should upgrade nodes finished without touching one. A [`LIMIT`] reason says what to do.
    #[serde(skip)]
    pub(crate) is_idle: bool,
    /// Whether the scenario asks for a rollback that the run has not tested. A [`LIMIT`] reason says why.
    #[serde(skip)]
    pub(crate) skips_rollback: bool,
    /// Whether the tool took a node down although an API error had ended its drain.
    #[serde(skip)]
    pub(crate) has_aborted_drain: bool,
    /// Whether the upgrade completed without restarting or replacing a member of a simulated etcd.
    #[serde(skip)]
    pub(crate) spares_etcd: bool,
    /// Whether the upgrade completed without a rollback, and no member has etcd's target version.
    #[serde(skip)]
    pub(crate) misses_etcd_version: bool,
    /// Whether the upgrade removed a pod from a node, or began a drain.
    #[serde(skip)]
    pub(crate) has_drained: bool,
    #[serde(skip)]
    pub(crate) causes: StopCauses,
    #[serde(skip)]
    pub(crate) runbook_stop: Option<RunbookFailureCause>,
}

/// What has kept an upgrade from completing. Several causes can apply, or none of these.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct StopCauses {
    /// A PodDisruptionBudget allows no eviction, or several select one pod.
    pub(crate) has_pdb: bool,
    /// The tool's check has found a PodDisruptionBudget with `maxUnavailable: 0`.
    pub(crate) fails_pdb_check: bool,
    /// A webhook has denied the eviction of this pod.
    pub(crate) denial: Option<(WebhookId, PodId)>,
    /// The workloads whose shutdown has made a drain time out.
    pub(crate) slow_workloads: Vec<AppId>,
    /// A failed API request has ended a drain.
    pub(crate) has_api_error: bool,
    pub(crate) lacks_quota: bool,
    pub(crate) lacks_host: bool,
    /// The index of a subnet that has no addresses for another node.
    pub(crate) full_subnet: Option<usize>,
    /// The strategy's settings asked for the rollback that ended the upgrade.
    pub(crate) is_requested: bool,
}

impl Upgrade {
    /// Whether the upgrade did not complete, and a PodDisruptionBudget was blocking it at the end.
    pub fn is_blocked_by_pdb(&self) -> bool {
        self.causes.has_pdb
    }
}

/// One line of output from the upgrade tool.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct Remark {
    /// Time of the message, in seconds since the start of the run.
    pub at_s: f64,
    /// Text of a message from the upgrade tool.
    pub text: String,
}

/// One upgrade phase of a node, a node group or the whole cluster.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct Step {
    /// Name of the node or node group, such as `master-1`, or `cluster` for the whole cluster.
    pub unit: String,
    /// Name of the phase: `premarked` (preparing), `surge-wait` (waiting for surge nodes), `cordoned`, `draining`,
    /// `detaching` (leaving load balancers), `transition` (being replaced or upgraded in place), `booting`, `joining`,
    /// `gate` (health check), `soak` (timed wait), `rollback` or `rebalancing` (removed to even out zones).
    pub phase: String,
    /// Start of the phase, in seconds since the start of the run.
    pub start_s: f64,
    /// End of the phase, in seconds since the start of the run. Null if the run ended during this phase.
    pub end_s: Option<f64>,
}

/// etcd quorum and leadership statistics.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct EtcdFigures {
    /// Number of times that etcd lost quorum.
    pub quorum_breaks: u64,
    /// Total time that etcd had no quorum, in seconds.
    pub quorum_lost_s: f64,
    /// Number of times that etcd elected a leader.
    pub leader_changes: u64,
    /// Total time that etcd had no leader, in seconds.
    pub no_leader_s: f64,
    /// Lowest etcd failure tolerance: how many more members could have failed. Negative if quorum was lost.
    pub min_margin: i64,
    /// Lowest number of voting etcd members that were up.
    pub min_members: u64,
}

/// Quorum and leadership statistics of a replicated application.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct ApplicationFigures {
    /// Number of times that the application lost quorum.
    pub quorum_breaks: u64,
    /// Total time that the application had no quorum, in seconds.
    pub quorum_lost_s: f64,
    /// Number of times that a member of the application became its leader.
    pub leader_changes: u64,
    /// Total time that the application had lost its leader and had no new one, in seconds.
    pub no_leader_s: f64,
    /// Lowest failure tolerance: how many more members could have failed. Negative if quorum was lost, and null if the
    /// application needs no quorum.
    pub min_margin: Option<i64>,
    /// Number of members or copies that counted towards the quorum when the tolerance was lowest. Null if the
    /// application needs no quorum.
    pub min_members: Option<u64>,
}

/// The effects of restoring etcd from a snapshot.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct RestoreFigures {
    /// Time of the restore, in seconds since the start of the run.
    pub at_s: f64,
    /// Age of the etcd snapshot when it was restored, in seconds.
    pub snapshot_age_s: f64,
    /// Number of writes made after the etcd snapshot, which the restore discarded.
    pub lost_writes: u64,
    /// Number of pods created after the etcd snapshot, whose objects the restore removed.
    pub pods_gone: u64,
    /// Number of pods deleted after the etcd snapshot, whose objects the restore brought back.
    pub pods_back: u64,
    /// Number of nodes that joined after the etcd snapshot, and must register again after its restore.
    pub nodes_gone: u64,
}

/// Availability of the Kubernetes API for new requests through its load balancer.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct ApiFigures {
    /// Total time during which no API request could succeed, in seconds.
    pub unavailable_s: f64,
    /// Longest continuous API outage, in seconds.
    pub longest_gap_s: f64,
    /// Total time during which some API requests failed while others succeeded, in seconds.
    pub degraded_s: f64,
    /// Number of failed API requests from cluster components and the upgrade tool.
    pub errors: u64,
}

/// Results of one synthetic probe against one target. `sent = ok + failed + in_flight`.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct ProbeFigures {
    /// Number of requests sent.
    pub sent: u64,
    /// Number of requests that succeeded before their timeout.
    pub ok: u64,
    /// Number of requests that failed or timed out.
    pub failed: u64,
    /// Number of requests still in flight when the run ended.
    pub in_flight: u64,
    /// Number of successful requests that took more than 500 ms.
    pub slow: u64,
    /// Latency of the slowest successful request, in seconds.
    pub slowest_s: f64,
    /// Duration and start time of the longest gap between two successful responses, in seconds. Null if fewer than two
    /// requests succeeded.
    pub longest_ok_gap_s: Option<[f64; 2]>,
    /// Send times of the first and last failed requests, in seconds. Null if none failed.
    pub failed_sent_s: Option<[f64; 2]>,
    /// Longest time that a request took to fail, in seconds.
    pub fail_after_s: f64,
}

/// Pod replacement and readiness statistics.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct PodFigures {
    /// Number of pods created to replace other pods.
    pub moves: u64,
    /// Highest number of times that a single replica was replaced.
    pub max_moves_of_one: u64,
    /// Lowest number of Ready pods during the run, by workload name.
    pub min_ready: BTreeMap<String, u64>,
}

/// Extra capacity that the upgrade used.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct Cost {
    /// Node-hours used above the cluster's normal size, for example by surge nodes. A managed control plane is not
    /// counted.
    pub extra_node_hours: f64,
}
