//! Builders for the parts of a scenario: node pools, workloads, traffic and faults. The scenario parser validates them
//! later.

use super::values::{AppKind, DurationValue};
use crate::config::{Table, Value};
use crate::world::spec::needs::NeedStep;

/// A pool of identical nodes: `[[node_pool]]` in TOML.
///
/// ```
/// use rollproof::{Pool, Scenario};
///
/// let plan = Scenario::builder("zones")
///     .version("1.14.10", "1.15.7")
///     .pool(Pool::new("workers", 6).zones(3))
///     .pool(Pool::new("clients", 1).for_clients())
///     .strategy("kops-1.15")
///     .build()?;
/// # Ok::<(), rollproof::ScenarioError>(())
/// ```
#[derive(Clone, Debug)]
pub struct Pool(pub(in crate::api) Table);

impl Pool {
    /// Creates a pool of `count` nodes.
    pub fn new(name: &str, count: u32) -> Pool {
        let table = Table::of([("name", name.into()), ("count", count.into())]);
        Pool(table)
    }
    /// Spreads the nodes over this many availability zones.
    pub fn zones(mut self, zones: u32) -> Pool {
        self.0.set("zones", zones);
        self
    }
    /// Sets the allocatable CPU of each node, in millicores.
    pub fn cpu_millis(mut self, millicores: u32) -> Pool {
        self.0.set("cpu", format!("{millicores}m"));
        self
    }
    /// Sets the allocatable memory of each node, in MiB.
    pub fn memory_mib(mut self, mebibytes: u32) -> Pool {
        self.0.set("memory", format!("{mebibytes}Mi"));
        self
    }
    /// Reserves the pool for clients: it is not upgraded, runs no workloads and is not a load balancer target.
    pub fn for_clients(mut self) -> Pool {
        for key in ["upgrade", "runs_apps", "in_load_balancer"] {
            self.0.set(key, false);
        }
        self
    }
}

/// A group of clients that send requests to a workload: `[app.NAME.traffic.GROUP]` in TOML.
///
/// ```
/// use rollproof::{App, Pool, Scenario, Traffic};
///
/// let pooled = Traffic::new("pooled").from("pool:clients").connections("kept-alive").rps(50);
/// let plan = Scenario::builder("users")
///     .version("1.14.10", "1.15.7")
///     .pool(Pool::new("workers", 2))
///     .pool(Pool::new("clients", 1).for_clients())
///     .app(App::new("web").replicas(2).traffic(pooled))
///     .strategy("none")
///     .set("limits.horizon='10m'")
///     .build()?;
/// assert!(plan.run(1)?.requests.sent > 10_000, "50 a second for ten minutes, less the tail");
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, Debug)]
pub struct Traffic {
    pub(in crate::api) name: String,
    pub(in crate::api) table: Table,
}

impl Traffic {
    /// Creates a named group of clients that send requests to a workload.
    pub fn new(name: &str) -> Traffic {
        Traffic { name: name.to_owned(), table: Table::EMPTY }
    }
    /// Sets where the clients run, such as `pool:clients`.
    pub fn from(mut self, place: &str) -> Traffic {
        self.table.set("from", place);
        self
    }
    /// Sets how the clients connect. For example, `new` opens a connection for each request.
    pub fn connections(mut self, how: &str) -> Traffic {
        self.table.set("connections", how);
        self
    }
    /// Sets the total request rate of the group, in requests per second.
    pub fn rps(mut self, rate: u32) -> Traffic {
        self.table.set("rps", rate);
        self
    }
}

/// A workload and its clients: `[app.NAME]` in TOML.
///
/// ```
/// use rollproof::{App, OnSigterm, Pool, Scenario};
///
/// // Two pods, one of which may be away; each sleeps before SIGTERM, and then finishes what it has begun.
/// let web = App::new("web")
///     .replicas(2)
///     .readiness("2s", 2)
///     .pre_stop("10s")
///     .grace("60s")
///     .on_sigterm(OnSigterm::Drain)
///     .latency("20ms")
///     .spread("hosts")
///     .max_unavailable(1);
/// let plan = Scenario::builder("app").version("1.14.10", "1.15.7").pool(Pool::new("workers", 3)).app(web);
/// let outcome = plan.strategy("kops-1.15").build()?.run(1)?;
/// assert_eq!(outcome.pods.min_ready["web"], 1);
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, Debug)]
pub struct App {
    pub(in crate::api) name: String,
    table: Table,
    traffic: Vec<(String, Table)>,
}

impl App {
    /// Creates a workload with the defaults for the cluster's Kubernetes version.
    pub fn new(name: &str) -> App {
        App { name: name.to_owned(), table: Table::EMPTY, traffic: Vec::new() }
    }
    /// Sets the kind of the workload. The default is a Deployment.
    pub fn kind(self, kind: AppKind) -> App {
        self.with_toml_key("kind", kind.keyword())
    }
    /// Sets the number of replicas.
    pub fn replicas(self, count: u32) -> App {
        self.with_toml_key("replicas", count)
    }
    /// Sets the CPU request of each pod, in millicores.
    pub fn cpu_millis(self, millicores: u32) -> App {
        self.with_toml_key("cpu", format!("{millicores}m"))
    }
    /// Sets the memory request of each pod, in MiB.
    pub fn memory_mib(self, mebibytes: u32) -> App {
        self.with_toml_key("memory", format!("{mebibytes}Mi"))
    }
    /// Sets the time from the start of the process until it accepts connections, as a `Duration` or as text such as
    /// `90s`. Without a [`readiness`](Self::readiness) probe, the pod is Ready before that.
    pub fn start_up(self, duration: impl DurationValue) -> App {
        self.with_toml_key("start_up", duration.to_text())
    }
    /// Sets how long one task takes, as a `Duration` or as text such as `5m`. A Job's pod completes after that time.
    /// Any other pod needs that long after SIGTERM, or its task is killed.
    pub fn task_time(self, duration: impl DurationValue) -> App {
        self.with_toml_key("task_time", duration.to_text())
    }
    /// Sets how long the preStop hook sleeps, such as `10s`.
    pub fn pre_stop(self, duration: impl DurationValue) -> App {
        self.with_toml_key("pre_stop", duration.to_text())
    }
    /// Sets the termination grace period, such as `60s`. The preStop hook counts towards it.
    pub fn grace(self, duration: impl DurationValue) -> App {
        self.with_toml_key("grace", duration.to_text())
    }
    /// Sets how the process handles SIGTERM: an [`OnSigterm`](crate::OnSigterm), or one of `exit`, `close-idle`,
    /// `drain` and `ignore`.
    pub fn on_sigterm(self, what: impl AsRef<str>) -> App {
        self.with_toml_key("on_sigterm", what.as_ref())
    }
    /// Sets how the pods are spread across the cluster, such as `hosts` for different nodes.
    pub fn spread(self, over: &str) -> App {
        self.with_toml_key("spread", over)
    }
    /// Adds a readiness probe that runs every `period`, such as `2s`. The pod becomes unready after `failures`
    /// consecutive failures.
    pub fn readiness(self, period: impl DurationValue, failures: u32) -> App {
        let probe = Table::of([("period", period.to_text().into()), ("failure_threshold", failures.into())]);
        self.with_toml_key("readiness", probe)
    }
    /// Sets how long a pod takes to answer a request, such as `20ms`.
    pub fn latency(self, duration: impl DurationValue) -> App {
        self.with_toml_key("latency", duration.to_text())
    }
    /// Sets a PodDisruptionBudget with this `minAvailable`, replacing any earlier one.
    pub fn min_available(self, pods: u32) -> App {
        self.with_pdb("min_available", pods)
    }
    /// Sets a PodDisruptionBudget with this `maxUnavailable`, replacing any earlier one.
    pub fn max_unavailable(self, pods: u32) -> App {
        self.with_pdb("max_unavailable", pods)
    }
    /// Like [`min_available`](Self::min_available), with a percentage of the replicas, which rounds up.
    pub fn min_available_percent(self, percent: u32) -> App {
        self.with_pdb("min_available", format!("{percent}%"))
    }
    /// Like [`max_unavailable`](Self::max_unavailable), with a percentage of the replicas, which rounds up.
    pub fn max_unavailable_percent(self, percent: u32) -> App {
        self.with_pdb("max_unavailable", format!("{percent}%"))
    }
    /// Adds a group of clients that send requests to this workload, replacing any earlier group with the same name.
    pub fn traffic(mut self, group: Traffic) -> App {
        self.traffic.push((group.name, group.table));
        self
    }
    /// Makes `step` wait while the workload called `other` has no serving pod. For [`NeedStep::Serve`], requests fail.
    ///
    /// ```
    /// use rollproof::{App, NeedStep};
    ///
    /// let web = App::new("web").needs(NeedStep::Pull, "registry").needs(NeedStep::Serve, "files");
    /// ```
    pub fn needs(mut self, step: NeedStep, other: &str) -> App {
        if step == NeedStep::Register {
            return self.with_toml_key("balancer_controller", other);
        }
        let needs = self.table.ensure_table("needs");
        let known = needs.get(step.key()).and_then(Value::as_array).into_iter().flatten().cloned();
        let names = Value::array(known.chain([other.into()]));
        needs.set(step.key(), names);
        self
    }
    fn with_pdb(self, key: &str, pods: impl Into<Value>) -> App {
        self.with_toml_key("pdb", Table::of([(key, pods.into())]))
    }
    fn with_toml_key(mut self, key: &str, value: impl Into<Value>) -> App {
        self.table.set(key, value);
        self
    }
    pub(in crate::api) fn into_table(mut self) -> Table {
        if !self.traffic.is_empty() {
            let mut traffic = Table::EMPTY;
            self.traffic.into_iter().for_each(|(name, group)| traffic.set(&name, group));
            self.table.set("traffic", traffic);
        }
        self.table
    }
}

/// A fault to inject: `[[fault]]` in TOML. For the settings of its kind, call
/// [`ScenarioBuilder::set`](crate::ScenarioBuilder::set) with `fault[0].KEY=VALUE`.
///
/// ```
/// use rollproof::{Fault, Pool, Scenario};
///
/// let plan = Scenario::builder("faults")
///     .version("1.14.10", "1.15.7")
///     .pool(Pool::new("workers", 2))
///     .strategy("kops-1.15")
///     .fault(Fault::new("etcd-member-stop").target("etcd-leader").at("master-2:transition"))
///     .fault(Fault::new("node-power-off").target("workers-1").at("2m").lasting("5m"))
///     .fault(Fault::new("kubelet-restart").target("each").every("30d"))
///     .build()?;
/// # Ok::<(), rollproof::ScenarioError>(())
/// ```
#[derive(Clone, Debug)]
pub struct Fault(pub(in crate::api) Table, pub(in crate::api) Firing);

/// Whether a fault must fire for a scenario to hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::api) enum Firing {
    Required,
    /// A generator drew its time without knowing how long the upgrade takes.
    #[cfg(feature = "proptest")]
    Optional,
}

impl Fault {
    /// Creates a fault of this kind. `rollproof list faults` lists the kinds.
    pub fn new(kind: &str) -> Fault {
        Fault(Table::EMPTY, Firing::Required).with_toml_key("kind", kind)
    }
    /// A fault that need not fire.
    #[cfg(feature = "proptest")]
    pub(in crate::api) fn drawn(kind: &str) -> Fault {
        Fault(Fault::new(kind).0, Firing::Optional)
    }
    /// Sets the fault's target, such as `etcd-leader` or `each`.
    pub fn target(self, what: &str) -> Fault {
        self.with_toml_key("target", what)
    }
    /// Sets when the fault is injected: a time such as `2m`, or an upgrade phase such as `master-2:transition`.
    pub fn at(self, when: impl DurationValue) -> Fault {
        self.with_toml_key("at", when.to_text())
    }
    /// Makes the fault recur with this mean time between occurrences, such as `90d`.
    pub fn every(self, mean: impl DurationValue) -> Fault {
        self.with_toml_key("every", mean.to_text())
    }
    /// Sets how long the fault lasts, such as `30s`. With `never`, the target never recovers.
    pub fn lasting(self, duration: impl DurationValue) -> Fault {
        self.with_toml_key("lasting", duration.to_text())
    }
    fn with_toml_key(mut self, key: &str, value: impl Into<Value>) -> Fault {
        self.0.set(key, value);
        self
    }
}
