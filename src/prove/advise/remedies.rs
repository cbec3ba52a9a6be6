//! What can be changed about an app or its upgrade so that nobody loses a request, in the order in which it is given up
//! again where less will do: the dearest first.

use crate::base::{IntOrPercent, Span};
use crate::config::Kind;
use crate::config::printed::printed_key;
use crate::observe::figures::Demand;
use crate::scenario::Scenario;
use crate::world::ids::AppId;
use crate::world::spec::{AppSpec, BudgetRule, ExternalPolicy, Keeper, OnSigterm, Spread};

/// A change that can help.
#[derive(Debug)]
pub struct Remedy {
    /// The key of the app's table, or of the strategy's.
    pub key: &'static str,
    /// What it does, in a few words.
    pub about: &'static str,
    /// What it costs.
    pub cost: &'static str,
    /// The field of a manifest that says the same; empty where none does.
    pub field: &'static str,
    /// Its value where it can help, the strongest that is tried.
    offer: fn(&Scenario, AppId) -> Option<String>,
    /// Weaker values, the weakest first.
    pub weaker: &'static [&'static str],
}

/// Changes of an app.
pub static OF_APPS: [Remedy; 9] = [
    Remedy {
        key: "replicas",
        about: "adds a replica that keeps serving while another pod is evicted",
        cost: "one more pod to run",
        field: "spec.replicas",
        offer: more_replicas,
        weaker: &[],
    },
    Remedy {
        key: "on_sigterm",
        about: "makes the application finish in-flight requests and close keep-alive connections on SIGTERM",
        cost: "a change to the application's shutdown code",
        field: "",
        offer: |plan, app| (of(plan, app).on_sigterm != OnSigterm::Drain).then(|| "\"drain\"".to_owned()),
        weaker: &["\"close-idle\""],
    },
    Remedy {
        key: "spread",
        about: "uses pod anti-affinity to put the replicas on different nodes",
        cost: "up to one node per replica",
        field: "spec.template.spec.affinity.podAntiAffinity",
        offer: spread,
        weaker: &["\"hosts\""],
    },
    Remedy {
        key: "pdb",
        about: "adds a PodDisruptionBudget that allows one eviction at a time, so each waits for the previous \
             replacement pod to be Ready",
        cost: "node drains may take longer",
        field: "PodDisruptionBudget spec.maxUnavailable",
        offer: budget,
        weaker: &[],
    },
    Remedy {
        key: "load_balancer.external_traffic_policy",
        about: "lets every node forward load balancer traffic, even a node without a local pod",
        cost: "the client source IP is no longer preserved",
        field: "Service spec.externalTrafficPolicy",
        offer: |plan, app| {
            let balancer = of(plan, app).balancer.as_ref()?;
            (balancer.policy == ExternalPolicy::Local).then(|| "\"Cluster\"".to_owned())
        },
        weaker: &[],
    },
    Remedy {
        key: "sidecar.native",
        about: "runs the proxy as a native sidecar, which stops after the application container",
        cost: "requires Kubernetes 1.29 or later and a service mesh that supports native sidecars",
        field: "spec.template.spec.initContainers, restartPolicy: Always",
        offer: |plan, app| {
            let can = plan.spec.control_plane.from.at_least(1, 29) && of(plan, app).sidecar_goes_first;
            can.then(|| "true".to_owned())
        },
        weaker: &[],
    },
    Remedy {
        key: "readiness",
        about: "adds a readiness probe with default settings, so a pod gets traffic only after it starts listening",
        cost: "the application must respond to the probe",
        field: "spec.template.spec.containers[0].readinessProbe",
        offer: |plan, app| of(plan, app).readiness.is_none().then(|| "{}".to_owned()),
        weaker: &[],
    },
    Remedy {
        key: "grace",
        about: "extends the termination grace period to cover the preStop hook and in-flight requests",
        cost: "pods may take longer to terminate",
        field: "spec.template.spec.terminationGracePeriodSeconds",
        offer: |plan, app| (of(plan, app).grace < Span::secs(90)).then(|| "\"90s\"".to_owned()),
        weaker: &["\"45s\"", "\"60s\""],
    },
    Remedy {
        key: "pre_stop",
        about: "adds a preStop delay that keeps the pod serving until kube-proxy and load balancers stop routing to it",
        cost: "pod termination is delayed by the length of the hook",
        field: "spec.template.spec.containers[0].lifecycle.preStop",
        offer: |plan, app| (of(plan, app).pre_stop < Span::secs(60)).then(|| "\"60s\"".to_owned()),
        weaker: &["\"5s\"", "\"10s\"", "\"15s\"", "\"20s\"", "\"30s\""],
    },
];

fn of(plan: &Scenario, app: AppId) -> &AppSpec {
    &plan.spec.apps[app]
}

/// One more where the pods that are there are all needed. What has a volume, or is a StatefulSet's only pod, is a database
/// as a rule, and a second pod would be another one; of a DaemonSet there is one for each machine.
fn more_replicas(plan: &Scenario, app: AppId) -> Option<String> {
    let asked = of(plan, app);
    let keeps_data = asked.volume.is_some() || asked.is_stateful() && asked.replicas == 1;
    let is_free = !keeps_data && !asked.is_daemon() && asked.keeper == Keeper::Controller;
    let is_needed = asked.replicas == 1 || !lets_one_go(plan, app);
    (is_free && is_needed && asked.hpa.is_none()).then(|| (asked.replicas + 1).to_string())
}

/// Whether the app's budgets let a pod go while all are healthy.
fn lets_one_go(plan: &Scenario, app: AppId) -> bool {
    let mut budgets = plan.spec.budgets.iter().filter(|budget| budget.apps.contains(&app));
    budgets.all(|budget| {
        let replicas: u32 = budget.apps.iter().map(|app| plan.spec.apps[*app].replicas).sum();
        Demand::of(budget.rule, replicas) < replicas
    })
}

fn spread(plan: &Scenario, app: AppId) -> Option<String> {
    let asked = of(plan, app);
    let machines: u32 = plan.spec.pools.iter().filter(|pool| pool.runs_apps).map(|pool| pool.count).sum();
    let apart = matches!(asked.spread, Spread::OnePerHost | Spread::Hosts(_));
    let fits = !asked.is_daemon() && asked.replicas.max(2) < machines;
    (!apart && fits).then(|| "\"one-per-host\"".to_owned())
}

/// One at a time, where no budget says so. A budget over several apps is left to its owner, and one of a DaemonSet is asked by
/// nobody: drains leave its pods alone.
fn budget(plan: &Scenario, app: AppId) -> Option<String> {
    let budgets: Vec<_> = plan.spec.budgets.iter().filter(|budget| budget.apps.contains(&app)).collect();
    let is_one = |rule: BudgetRule| rule == BudgetRule::MaxUnavailable(IntOrPercent::Int(1));
    let own = budgets.iter().all(|budget| budget.apps.len() == 1 && !is_one(budget.rule));
    (own && !of(plan, app).is_daemon()).then(|| "{ max_unavailable = 1 }".to_owned())
}

/// Settings of strategies that let apps keep up, where a strategy has them and they are the operator's to set.
const OF_STRATEGIES: [(&str, &str, &str); 4] = [
    ("max_unavailable", "1", "limits how many nodes are unavailable at the same time"),
    ("drain_timeout", "\"1h\"", "gives node drains more time to wait for PodDisruptionBudgets"),
    ("post_drain_delay", "\"90s\"", "gives load balancers time to deregister a drained node before it is terminated"),
    ("node_soak_duration", "\"2m\"", "gives load balancers time to deregister a drained node before it is terminated"),
];

/// A change to try: a key of the scenario and its value, as `--set` takes them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Change {
    /// The table: `app.web` or `strategy`.
    pub(super) table: String,
    pub(super) key: &'static str,
    pub(super) value: String,
    pub(super) about: &'static str,
    pub(super) cost: &'static str,
    pub(super) field: &'static str,
    pub(super) weaker: &'static [&'static str],
}

impl Change {
    /// The key from the top.
    pub(super) fn path(&self) -> String {
        format!("{}.{}", self.table, self.key)
    }

    /// With another value.
    pub(super) fn with(&self, value: &str) -> Change {
        Change { value: value.to_owned(), ..self.clone() }
    }
}

/// All changes that can help these apps, dearest first; none below a path of `keep`.
pub(super) fn offers(plan: &Scenario, apps: &[AppId], keep: &[String]) -> Vec<Change> {
    let of_app = |remedy: &'static Remedy| {
        apps.iter().filter_map(move |app| {
            let value = (remedy.offer)(plan, *app)?;
            let table = format!("app.{}", printed_key(&plan.spec.apps[*app].name));
            let Remedy { key, about, cost, field, weaker, .. } = remedy;
            Some(Change { table, key, value, about, cost, field, weaker })
        })
    };
    let of_strategy = OF_STRATEGIES.iter().filter_map(|(key, value, about)| {
        let setting = plan.strategy.entry.entry.settings.iter().find(|setting| setting.key == *key)?;
        let is_free = plan.strategy.plan.is_none();
        // What allows none to be away is stricter already.
        let is_strict = matches!(setting.kind, Kind::IntOrPercent) && setting.default == "0";
        let (table, cost, weaker) = ("strategy".to_owned(), "the upgrade takes longer", &[][..]);
        let (value, field) = ((*value).to_owned(), "");
        (is_free && !is_strict).then_some(Change { table, key, value, about, cost, field, weaker })
    });
    let all = OF_APPS.iter().flat_map(of_app).chain(of_strategy);
    let is_kept = |change: &Change| {
        let path = change.path();
        keep.iter().any(|kept| path == *kept || path.starts_with(&format!("{kept}.")))
    };
    all.filter(|change| !is_kept(change)).collect()
}
