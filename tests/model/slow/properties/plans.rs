//! proptest strategies that generate valid random scenarios as TOML.

use std::fmt::Write;

use proptest::prelude::*;
use proptest::sample::select;

/// The random choices that define a scenario. Node pools, workloads and client groups are named by index: `p0`, `a0`,
/// `g0`.
#[derive(Clone, Debug)]
pub struct RandomScenario {
    control_plane_replicas: u32,
    /// The initial minor version, and whether the upgrade goes to the next minor version instead of a patch version.
    version: (u32, bool),
    control_plane_settings: Vec<&'static str>,
    strategy: (&'static str, Vec<&'static str>),
    /// The node count, zone count and instance preset of each node pool.
    pools: Vec<(u32, u32, &'static str)>,
    apps: Vec<RandomWorkload>,
    faults: Vec<RandomFault>,
    /// The rule of a PodDisruptionBudget that selects all workloads.
    shared_pdb: Option<&'static str>,
    has_load_dependent_settings: bool,
    has_clients: bool,
    forces_per_request_mode: bool,
    /// Adds a concurrency limit that no pod ever reaches.
    has_unreached_limit: bool,
    has_extra_client_group: bool,
    has_unfired_fault: bool,
    /// The simulated time limit, in seconds.
    horizon_s: u32,
}

#[derive(Clone, Debug)]
struct RandomWorkload {
    replicas: u32,
    settings: Vec<&'static str>,
    pdb_rule: Option<&'static str>,
    pool: Option<usize>,
    has_load_balancer: bool,
    client_groups: Vec<RandomClientGroup>,
}

impl RandomWorkload {
    /// Whether many of the workload's requests are simulated individually, which makes a run much slower.
    fn is_slow_to_simulate(&self) -> bool {
        let felt =
            self.settings.iter().any(|line| LOAD_DEPENDENT_SETTINGS.iter().any(|manner| line.starts_with(manner)));
        let singly = |group: &RandomClientGroup| felt || group.settings.iter().any(|line| line.starts_with("mode"));
        let seldom =
            |group: &RandomClientGroup| group.settings.iter().any(|line| ["rps = 0", "rps = 0.3"].contains(line));
        self.client_groups.iter().any(|group| singly(group) && !seldom(group))
    }
}

#[derive(Clone, Debug)]
struct RandomClientGroup {
    source_kind: u8,
    source_index: usize,
    settings: Vec<&'static str>,
}

#[derive(Clone, Debug)]
struct RandomFault {
    kind: &'static str,
    target_index: u32,
    /// When the fault starts. `Ok` holds a time in seconds. `Err` holds a number that selects a node or node group, and
    /// the name of the upgrade phase whose start triggers the fault.
    time_or_phase: Result<u32, (u8, &'static str)>,
    offset_secs: u32,
    duration: Option<&'static str>,
}

/// Picks at most one TOML line from each list of alternatives.
fn any_lines_from(alternatives: &'static [&'static [&'static str]]) -> impl Strategy<Value = Vec<&'static str>> {
    let each: Vec<_> = alternatives.iter().map(|lines| prop::option::of(select(*lines))).collect();
    each.prop_map(|chosen| chosen.into_iter().flatten().collect())
}

const LOAD_BALANCER_PRESETS: [&str; 9] =
    ["elb-classic", "nlb", "nlb-ip", "alb", "alb-ip", "google", "google-local", "google-http", "azure"];

const CONTROL_PLANE_SETTINGS: &[&[&str]] = &[
    &[
        "load_balancer = \"elb-classic\"",
        "load_balancer = \"nlb\"",
        "load_balancer = \"kube-vip\"",
        "load_balancer = \"keepalived\"",
        "load_balancer = \"talos-vip\"",
    ],
    &["machine = \"ec2\"", "machine = \"ec2-image\"", "machine = \"in-place\""],
    &["zones = 1", "zones = 2"],
    &["schedulable = true"],
    &["api_server.shutdown_delay = \"10s\""],
    &["controllers.toleration = \"30s\""],
    &["controllers.restart = \"10s\""],
];

/// kOps settings. Those that a kOps version lacks are ignored for that version.
const KOPS_SETTINGS: &[&[&str]] = &[
    &["start = \"0s\"", "start = \"5m\""],
    &["control_plane_interval = \"0s\"", "control_plane_interval = \"15s\""],
    &["node_interval = \"0s\"", "node_interval = \"4m\""],
    &["post_drain_delay = \"0s\"", "post_drain_delay = \"90s\""],
    &["validation_timeout = \"1m\"", "validation_timeout = \"15m\""],
    &["drain_timeout = \"0s\"", "drain_timeout = \"20s\""],
    &["fail_on_drain_error = false"],
    &["fail_on_validate_error = false"],
    &["cloudonly = true"],
    &["force = true"],
];
const KOPS_SURGE_SETTINGS: &[&[&str]] = &[
    &["validate_count = 0", "validate_count = 1"],
    &["max_surge = 0", "max_surge = 1", "max_surge = \"100%\""],
    &["max_unavailable = 2", "max_unavailable = \"50%\""],
];

const WORKLOAD_SETTING_CHOICES: &[&[&str]] = &[
    &["pre_stop = \"5s\"", "pre_stop = \"40s\""],
    &["grace = \"0s\"", "grace = \"1s\"", "grace = \"90s\""],
    &["on_sigterm = \"close-idle\"", "on_sigterm = \"drain\"", "on_sigterm = \"ignore\""],
    &[
        "readiness = {}",
        "readiness = { period = \"1s\", failure_threshold = 1 }",
        "readiness = { initial_delay = \"30s\" }",
    ],
    &["liveness = {}", "liveness = { period = \"2s\", failure_threshold = 1 }"],
    &["startup = { period = \"3s\" }"],
    &[
        "spread = \"none\"",
        "spread = \"together\"",
        "spread = \"hosts\"",
        "spread = \"zones\"",
        "spread = \"one-per-host\"",
    ],
    &["critical = true"],
    &["start_up = \"20s\"", "start_up = \"0s\""],
    &["latency = \"2s\"", "latency = \"0s\"", "latency = { exponential = { mean = \"50ms\" } }"],
    &["warm_up = \"30s\""],
    &["reaction = \"3s\""],
    &["restart_at = \"3m\""],
    &["rollout = { max_surge = 0, max_unavailable = 1 }", "rollout = { max_surge = \"100%\", min_ready = \"20s\" }"],
    &["concurrency = 1", "concurrency = 20"],
];

/// Workload settings that make requests affect each other or the time at which a pod exits.
const LOAD_DEPENDENT_SETTINGS: [&str; 3] = ["concurrency", "on_sigterm = \"close-idle\"", "on_sigterm = \"drain\""];

const PDB_RULES: &[&str] = &[
    "{ max_unavailable = 1 }",
    "{ max_unavailable = 0 }",
    "{ min_available = \"100%\" }",
    "{ min_available = 1 }",
    "{ max_unavailable = \"50%\", unhealthy_pod_eviction = \"AlwaysAllow\" }",
];

/// The request rate of a client group that picks no other. It is low because per-request mode simulates every request
/// of several hours.
const DEFAULT_CLIENT_REQUESTS_PER_SEC: u32 = 2;

const CLIENT_SETTINGS: &[&[&str]] = &[
    &["connections = \"kept-alive\"", "connections = \"stream\"", "connections = \"new\""],
    &["pool_size = 1", "streams = 3", "pool = \"last-used\""],
    &["rps = 0", "rps = 0.3", "rps = 20"],
    &["arrivals = \"constant\""],
    &["timeout = \"200ms\"", "timeout = \"30s\""],
    &["retries = 1", "retries = 3"],
    &["retry_backoff = \"0s\"", "retry_backoff = \"10s\""],
    &["retry_budget = 0.1", "retry_budget = 0.0"],
    &["idempotent = false"],
    &["mode = \"per-request\""],
    &["wave = { period = \"10m\", amplitude = 0.9 }"],
    &["steps = [{ at = \"2m\", rps = 0 }, { at = \"10m\", rps = 5 }]"],
];

const FAULT_KINDS: &[&str] = &[
    "node-power-off",
    "node-link-cut",
    "etcd-member-stop",
    "api-server-crash",
    "controller-manager-crash",
    "scheduler-crash",
    "pod-delete",
    "pod-crash",
    "api-cut",
    "kubelet-restart",
    "kube-proxy-restart",
    "orchestrator-crash",
    "sandbox-crash",
    "memory-kill",
    "image-crash-loop",
    "image-never-ready",
    "image-missing",
    "slow-node",
    "node-flapping",
    "kubelet-start-failure",
    "reboot-never-returns",
    "volume-stuck",
    "etcd-peer-cut",
    "etcd-leader-cut",
    "etcd-slow-disk",
    "etcd-corrupt-data",
    "etcd-no-space",
    "api-overload",
    "load-balancer-flap",
    "load-balancer-lag",
    "clock-drift",
    "registry-down",
    "registry-throttled",
    "dns-down",
];
const FAULTS_WITHOUT_DURATION: &[&str] =
    &["pod-delete", "pod-crash", "sandbox-crash", "kubelet-restart", "kube-proxy-restart"];
const FAULTS_WITHOUT_TARGET: &[&str] = &[
    "api-cut",
    "orchestrator-crash",
    "etcd-no-space",
    "load-balancer-lag",
    "registry-down",
    "registry-throttled",
    "dns-down",
];
const CONTROL_PLANE_FAULTS: &[&str] = &[
    "etcd-member-stop",
    "api-server-crash",
    "controller-manager-crash",
    "scheduler-crash",
    "etcd-peer-cut",
    "etcd-leader-cut",
    "etcd-slow-disk",
    "etcd-corrupt-data",
    "api-overload",
    "load-balancer-flap",
    "clock-drift",
];
const UPGRADE_PHASE_NAMES: &[&str] =
    &["premarked", "cordoned", "draining", "detaching", "transition", "booting", "joining", "gate", "soak"];

/// The strategies that are implemented as a list of stages, like a custom upgrade plan.
const STAGE_BASED_STRATEGY_NAMES: &[&str] = &[
    "kubeadm",
    "kubespray",
    "cluster-api",
    "gke-surge",
    "gke-blue-green",
    "gke-autopilot",
    "eks-managed",
    "eks-managed-minimal",
    "eks-auto",
    "aks-rolling",
    "aks-blue-green",
    "karpenter-drift",
    "kured",
    "system-upgrade-controller",
    "rancher",
    "k0s-autopilot",
    "microk8s",
    "kubeone",
    "eksctl",
    "aks-auto-upgrade",
    "karpenter-expiration",
    "talos-k8s",
    "talos-os",
    "talos-os-1.12",
    "openshift-mco",
    "gardener-mcm",
    "blue-green-manual",
    "canary-pool",
    "in-place-no-drain",
    "big-bang",
    "masters-parallel",
    "delete-drain",
];

/// Generates a custom upgrade plan from random steps: an optional control-plane stage and a worker stage.
fn any_custom_plan() -> impl Strategy<Value = Vec<&'static str>> {
    let masters = prop::option::of(select(CONTROL_PLANE_STAGES));
    let stage = (
        select(WORKER_UPGRADE_STEP_CHOICES),
        any_lines_from(WORKER_STAGE_SETTINGS),
        any_lines_from(ON_ERROR_SETTING_CHOICES),
    );
    let window = prop::option::weighted(0.2, select(&["window_duration = \"30m\"\nwindow_every = \"1h\""][..]));
    (masters, stage, window).prop_map(|(masters, (steps, stage, ends), window)| {
        let mut lines: Vec<&'static str> = window.into_iter().collect();
        lines.extend(masters.into_iter().flat_map(|steps| ["[[strategy.stage]]\ngroups = \"masters\"", steps]));
        lines.extend(["[[strategy.stage]]\ngroups = \"workers\"", steps]);
        lines.extend(stage);
        lines.extend(ends);
        lines
    })
}

const CONTROL_PLANE_STAGES: &[&str] = &[
    "steps = [\"cordon\", \"move-leader\", \"deregister\", \"drain\", \"terminate\", { gate = [\"node-ready\", \"static-pods\"] }]",
    "at_once = 2\nsteps = [\"cordon\", \"quorum-guard\", \"drain\", \"reboot\", { gate = [\"node-ready\"] }, \"uncordon\"]",
    "steps = [{ swap = [\"etcd\", \"kube-apiserver\"], deadline = \"5m\", rollback = true }, { gate = [\"etcd-spare\"], deadline = \"5m\" }]",
    "lock_period = \"1m\"\nlock_ttl = \"2m\"\nselect = \"all\"\nsteps = [\"reboot\", { gate = [\"node-ready\"] }]",
];
const WORKER_UPGRADE_STEP_CHOICES: &[&str] = &[
    "steps = [{ drain = { timeout = \"2m\", on_deadline = \"force\" } }]\nsurge = \"100%\"\npremark = \"cordon\"\nfinish = [{ soak = \"3m\", rollback_after = \"1m\" }, \"retire-old\"]\ncancel_after = \"5m\"",
    "steps = [\"cordon\", { drain = { timeout = \"5m\" } }, \"reimage\", { gate = [\"node-ready\"] }, \"uncordon\"]\nsurge = { per_zone = 1, least = 1 }\nfinish = [\"remove-extras\"]",
    "steps = [{ surge = 1, deadline = \"10m\" }, \"cordon\", \"exclude\", { drain = { delete_after = \"1m\", critical_last = true, skip_wait = \"30s\" } }, \"replace\"]",
    "steps = [\"taint\", \"cordon\", { drain = { attempts = { length = \"10s\", pause = \"20s\" }, alert = \"1m\", timeout = \"9m\" } }, \"upgrade\", { gate = [\"node-ready\", \"apps\"], deadline = \"20m\" }, \"uncordon\", \"untaint\"]",
    "steps = [\"kubelet\", { gate = [\"node-ready\"], times = 2, again = \"5s\" }]",
    "steps = [\"terminate\"]",
    "steps = [{ drain = { delete = true, grace = \"0s\" } }, { wait = \"10s\" }, \"terminate\", { gate = [\"validation\"], deadline = \"15m\" }]",
];
const WORKER_STAGE_SETTINGS: &[&[&str]] = &[
    &[
        "at_once = 2",
        "at_once = \"100%\"",
        "batch = 2\nbatch_soak = \"30s\"",
        "budget = 1",
        "budget = \"50%\"",
        "at_once = 3\nbrake = true",
    ],
    &["order = \"random\"", "order = \"hash\"", "order = \"zones\"", "order = \"empty-first\"", "order = \"reverse\""],
    &["together = true"],
    &["before = { gate = [\"api\", \"group-ready\"], deadline = \"5m\" }"],
];
const ON_ERROR_SETTING_CHOICES: &[&[&str]] = &[&[
    "on_error = { drain = \"put-back\", provision = \"put-back\", gate = \"put-back\", api = { retry = \"5s\" } }",
    "on_error = { drain = { quarantine = 1 }, gate = \"ignore\" }",
    "on_error = { drain = \"stop-group\", provision = \"retry\", gate = \"hold\" }",
    "on_error = { drain = \"ignore\", api = \"ignore\", gate = \"ignore\" }",
]];

const SETTING_CHOICES_BY_STRATEGY: &[(&str, &[&str])] = &[
    ("gke-blue-green", &["cancel_after = \"4m\"", "batch = 0", "rollback_after = \"20m\"\nrespect_pdb = true"]),
    ("gke-surge", &["maintenance_window_duration = \"4m\"", "drain_limit = \"3m\"\nmax_unavailable = 2"]),
    ("aks-blue-green", &["cancel_after = \"4m\"", "drain_batch_size = \"50%\""]),
    ("aks-rolling", &["undrainable_node_behavior = \"Cordon\"\ndrain_timeout = \"5m\"", "force_upgrade = true"]),
    ("blue-green-manual", &["cancel_after = \"10m\"", "drain_timeout = \"1m\""]),
    ("eks-managed", &["force = true\neviction_limit = \"1m\"", "control_plane_timeout = \"10s\""]),
    (
        "karpenter-drift",
        &["termination_grace_period = \"3m\"\nbudget = \"100%\"", "duration = \"1h\"", "command_timeout = \"1m\""],
    ),
    (
        "kured",
        &[
            "period = \"1m\"\nlock_ttl = \"3m\"",
            "concurrency = 3\nend_time = \"1h\"",
            "prefer_no_schedule_taint = true\nperiod = \"5m\"",
        ],
    ),
    (
        "system-upgrade-controller",
        &[
            "on_failure = \"retry_after_ttl\"\njob_active_deadline = \"2m\"",
            "drain_timeout = \"20s\"",
            "window_duration = \"2m\"",
        ],
    ),
    ("openshift-mco", &["max_unavailable = 3", "reboot = false"]),
    ("cluster-api", &["node_drain_timeout = \"2m\"", "max_surge = 0\nmin_ready_seconds = \"20s\""]),
    ("gardener-mcm", &["max_evict_retries = 3", "machine_creation_timeout = \"1m\""]),
    ("talos-os", &["legacy = true", "nodes_at_once = 2"]),
    ("rancher", &["drain = true\ndrain_timeout = \"20s\"", "worker_concurrency = 0\ndistribution = \"k3s\""]),
    ("k0s-autopilot", &["workers_at_once = 3"]),
    ("eks-auto", &["termination_grace_period = \"3m\"\nbudget = \"100%\"", "control_plane_timeout = \"10s\""]),
    ("gke-autopilot", &["spot = true\ndrain_limit = \"3m\"", "nodes_at_once = 1"]),
];

/// Generates a strategy other than kOps: with its defaults, with specific settings, or as a custom plan.
fn any_strategy_except_kops() -> impl Strategy<Value = (&'static str, Vec<&'static str>)> {
    let ways: Vec<(&'static str, &'static str)> =
        SETTING_CHOICES_BY_STRATEGY.iter().flat_map(|(name, ways)| ways.iter().map(move |way| (*name, *way))).collect();
    prop_oneof![
        select(STAGE_BASED_STRATEGY_NAMES).prop_map(|name| (name, Vec::new())),
        select(ways).prop_map(|(name, way)| (name, vec![way])),
        any_custom_plan().prop_map(|lines| ("plan", lines)),
    ]
}

/// Generates a random valid scenario for property tests.
pub fn any_scenario() -> impl Strategy<Value = RandomScenario> {
    let version = (13_u32..=33, any::<bool>());
    let pools = prop::collection::vec((1_u32..=6, 1_u32..=3, select(&["ec2", "ec2-image", "in-place"][..])), 1..=3);
    let kops = (
        select(&["kops", "kops-1.30", "kops-1.15", "kops-2018"][..]),
        any_lines_from(KOPS_SETTINGS),
        any_lines_from(KOPS_SURGE_SETTINGS),
    )
        .prop_map(|(name, mut settings, surges)| {
            if ["kops", "kops-1.30"].contains(&name) {
                settings.extend(surges);
            }
            (name, settings)
        });
    let strategy = prop_oneof![2 => kops, 3 => any_strategy_except_kops()];
    let apps = prop::collection::vec(any_app(), 1..=3);
    let faults = prop::collection::vec(any_fault(), 0..=3);
    let shared = prop::option::weighted(0.3, select(&["max_unavailable = 1", "min_available = \"90%\""][..]));
    (1_u32..=5, version, any_lines_from(CONTROL_PLANE_SETTINGS), strategy, pools, apps, faults, shared).prop_map(
        |(masters, version, plane, strategy, pools, apps, faults, shared_budget)| RandomScenario {
            horizon_s: if apps.iter().any(RandomWorkload::is_slow_to_simulate) { 2 * 3600 } else { 6 * 3600 },
            control_plane_replicas: masters,
            version,
            control_plane_settings: plane,
            strategy,
            pools,
            apps,
            faults,
            shared_pdb: shared_budget,
            has_load_dependent_settings: true,
            has_clients: true,
            forces_per_request_mode: false,
            has_unreached_limit: false,
            has_extra_client_group: false,
            has_unfired_fault: false,
        },
    )
}

fn any_app() -> impl Strategy<Value = RandomWorkload> {
    let groups = prop::collection::vec(any_client_group(), 0..=3);
    let budget = prop::option::of(select(PDB_RULES));
    let pool = prop::option::weighted(0.2, 0_usize..3);
    (0_u32..=6, any_lines_from(WORKLOAD_SETTING_CHOICES), budget, pool, any::<bool>(), groups).prop_map(
        |(replicas, manners, budget, pool, balanced, groups)| RandomWorkload {
            replicas,
            settings: manners,
            pdb_rule: budget,
            pool,
            has_load_balancer: balanced,
            client_groups: groups,
        },
    )
}

fn any_client_group() -> impl Strategy<Value = RandomClientGroup> {
    (0_u8..4, 0_usize..3, any_lines_from(CLIENT_SETTINGS)).prop_map(|(from, to_app, settings)| RandomClientGroup {
        source_kind: from,
        source_index: to_app,
        settings,
    })
}

fn any_fault() -> impl Strategy<Value = RandomFault> {
    let at = prop_oneof![(0_u32..5000).prop_map(Ok), (any::<u8>(), select(UPGRADE_PHASE_NAMES)).prop_map(Err)];
    let lasting = prop::option::of(select(&["10ms", "45s", "20m", "never"][..]));
    (select(FAULT_KINDS), any::<u32>(), at, 0_u32..120, lasting).prop_map(|(kind, victim, at, offset, lasting)| {
        RandomFault { kind, target_index: victim, time_or_phase: at, offset_secs: offset, duration: lasting }
    })
}

impl RandomScenario {
    /// The same cluster without any traffic.
    pub fn without_clients(&self) -> RandomScenario {
        RandomScenario { has_clients: false, ..self.clone() }
    }

    /// The same scenario, changed so that client requests cannot affect the cluster. It has no concurrency limits and
    /// no pods that wait for requests before they exit.
    pub fn without_feedback(&self) -> RandomScenario {
        RandomScenario { has_load_dependent_settings: false, horizon_s: 6 * 3600, ..self.clone() }
    }

    fn without_settings(&self, keys: &[&str]) -> RandomScenario {
        let mut plan = self.clone();
        plan.apps.iter_mut().for_each(|app| app.settings.retain(|line| !keys.iter().any(|key| line.starts_with(key))));
        plan
    }

    /// The same scenario with the default latency, so that workloads answer before any client times out.
    pub fn with_default_latency(&self) -> RandomScenario {
        self.without_settings(&["latency"])
    }

    /// The same cluster for ten minutes, without an upgrade, faults or restarts.
    pub fn idle(&self) -> RandomScenario {
        let mut plan = self.without_feedback().with_default_latency().without_settings(&["restart_at"]);
        (plan.strategy, plan.faults, plan.horizon_s) = (("none", Vec::new()), Vec::new(), 600);
        plan.apps.iter_mut().for_each(|app| app.replicas = app.replicas.max(1));
        // A load balancer has no control-plane targets, so a `Local` Service is down if all its pods run there.
        if plan.apps.iter().any(|app| app.has_load_balancer) {
            plan.control_plane_settings.retain(|line| *line != "schedulable = true");
        }
        plan
    }

    /// The same scenario with every client group in per-request mode.
    pub fn in_per_request_mode(&self) -> RandomScenario {
        RandomScenario { forces_per_request_mode: true, ..self.clone() }
    }

    /// Whether the client group with this name in a result, such as `a0/g1`, uses keep-alive connections.
    pub fn has_pooled_connections(&self, client: &str) -> bool {
        self.apps.iter().enumerate().any(|(index, app)| {
            let mut groups = app.client_groups.iter().enumerate();
            let group = groups.find(|(number, _)| client == format!("a{index}/g{number}"));
            group.is_some_and(|(_, group)| group.settings.contains(&"connections = \"kept-alive\""))
        })
    }

    /// The same scenario with a simulated time limit of one hour.
    pub fn with_one_hour_limit(&self) -> RandomScenario {
        RandomScenario { horizon_s: 3600, ..self.clone() }
    }

    /// The same scenario with a concurrency limit that is never reached.
    pub fn with_unreached_limit(&self) -> RandomScenario {
        RandomScenario { has_unreached_limit: true, ..self.clone() }
    }

    /// The same scenario with one more group of clients of the first workload, listed before all other groups.
    pub fn with_one_more_group(&self) -> RandomScenario {
        RandomScenario { has_extra_client_group: true, ..self.clone() }
    }

    /// The same scenario with a fault that waits for an upgrade phase of a node that is never upgraded.
    pub fn with_unfired_fault(&self) -> RandomScenario {
        RandomScenario { has_unfired_fault: true, ..self.clone() }
    }

    /// The simulated time limit, in seconds.
    pub fn horizon_s(&self) -> f64 {
        f64::from(self.horizon_s)
    }

    /// The same scenario with three times the simulated time limit.
    pub fn with_a_longer_horizon(&self) -> RandomScenario {
        RandomScenario { horizon_s: self.horizon_s * 3, ..self.clone() }
    }

    pub fn toml(&self) -> String {
        let (minor, next) = self.version;
        let (to, patch) = if next { (minor + 1, 2) } else { (minor, 9) };
        let mut text =
            format!("schema = 1\n[cluster]\nversion = {{ from = \"1.{minor}.3\", to = \"1.{to}.{patch}\" }}\n");
        let _ = writeln!(
            text,
            "[cluster.control_plane]\nreplicas = {}\n{}",
            self.control_plane_replicas,
            self.control_plane_settings.join("\n")
        );
        for (index, (count, zones, machine)) in self.pools.iter().enumerate() {
            let _ = writeln!(
                text,
                "[[node_pool]]\nname = \"p{index}\"\ncount = {count}\nzones = {zones}\nmachine = \"{machine}\""
            );
        }
        text.push_str("[[node_pool]]\nname = \"clients\"\ncount = 2\nupgrade = false\nruns_apps = false\nin_load_balancer = false\n");
        for (index, app) in self.apps.iter().enumerate() {
            self.write_app(&mut text, index, app);
        }
        if let Some(rule) = self.shared_pdb {
            let apps: Vec<String> = (0..self.apps.len()).map(|index| format!("\"a{index}\"")).collect();
            let _ = writeln!(text, "[[budget]]\nname = \"all\"\napps = [{}]\n{rule}", apps.join(", "));
        }
        let (strategy, settings) = &self.strategy;
        let _ = writeln!(text, "[strategy]\nname = \"{strategy}\"\n{}", settings.join("\n"));
        let _ = writeln!(text, "[limits]\nhorizon = \"{}s\"", self.horizon_s);
        self.faults.iter().for_each(|fault| self.write_fault(&mut text, fault));
        if self.has_unfired_fault {
            text.push_str("[[fault]]\nkind = \"node-power-off\"\ntarget = \"p0-1\"\nat = \"clients-1:transition\"\n");
        }
        text
    }

    fn write_app(&self, text: &mut String, index: usize, app: &RandomWorkload) {
        let _ = writeln!(text, "[app.a{index}]\nreplicas = {}", app.replicas);
        for line in app.settings.iter().filter(|line| {
            self.has_load_dependent_settings || !LOAD_DEPENDENT_SETTINGS.iter().any(|felt| line.starts_with(felt))
        }) {
            let _ = writeln!(text, "{line}");
        }
        if self.has_unreached_limit {
            text.push_str("concurrency = 1000000\n");
        }
        if let Some(budget) = app.pdb_rule {
            let _ = writeln!(text, "pdb = {budget}");
        }
        if let Some(pool) = app.pool {
            let _ = writeln!(text, "pool = \"p{}\"", pool % self.pools.len());
        }
        if app.has_load_balancer {
            let balancer = LOAD_BALANCER_PRESETS[(app.replicas as usize + index) % LOAD_BALANCER_PRESETS.len()];
            let _ = writeln!(text, "service = \"LoadBalancer\"\nload_balancer = \"{balancer}\"");
        }
        if self.has_extra_client_group && index == 0 {
            text.push_str("[app.a0.traffic.added]\nfrom = \"pool:clients\"\nrps = 20\n");
        }
        for (number, group) in app.client_groups.iter().enumerate().filter(|_| self.has_clients) {
            let from = match group.source_kind {
                0 if app.has_load_balancer => "outside".to_owned(),
                1 => format!("app:a{}", group.source_index % self.apps.len()),
                2 => format!("pool:p{}", group.source_index % self.pools.len()),
                _ => "pool:clients".to_owned(),
            };
            let _ = writeln!(text, "[app.a{index}.traffic.g{number}]\nfrom = \"{from}\"");
            for line in group.settings.iter().filter(|line| !self.forces_per_request_mode || !line.starts_with("mode"))
            {
                let _ = writeln!(text, "{line}");
            }
            if !group.settings.iter().any(|line| line.starts_with("rps")) {
                let _ = writeln!(text, "rps = {DEFAULT_CLIENT_REQUESTS_PER_SEC}");
            }
            if self.forces_per_request_mode {
                text.push_str("mode = \"per-request\"\n");
            }
        }
    }

    fn write_fault(&self, text: &mut String, fault: &RandomFault) {
        let pool = fault.target_index as usize % self.pools.len();
        let machine = format!("p{pool}-{}", fault.target_index % self.pools[pool].0 + 1);
        let master = match fault.target_index % 4 {
            0 => "etcd-leader".to_owned(),
            1 => "kcm-leader".to_owned(),
            _ => format!("master-{}", fault.target_index % self.control_plane_replicas + 1),
        };
        let target = match fault.kind {
            kind if FAULTS_WITHOUT_TARGET.contains(&kind) => None,
            "image-crash-loop" | "image-never-ready" | "image-missing" => {
                Some(format!("a{}", fault.target_index as usize % self.apps.len()))
            }
            "pod-delete" | "pod-crash" | "sandbox-crash" | "memory-kill" => {
                let app = fault.target_index as usize % self.apps.len();
                // Skip the fault if the workload has no pods to target.
                let Some(pod) = fault.target_index.checked_rem(self.apps[app].replicas) else { return };
                Some(format!("a{app}-{pod}"))
            }
            kind if CONTROL_PLANE_FAULTS.contains(&kind) => Some(master),
            _ if fault.target_index.is_multiple_of(2) => Some(machine.clone()),
            _ => Some(format!("master-{}", fault.target_index % self.control_plane_replicas + 1)),
        };
        let at = match fault.time_or_phase {
            Ok(seconds) => format!("{seconds}s"),
            Err((unit, phase)) => match unit % 4 {
                0 => format!("{machine}:{phase}"),
                1 => format!("p{pool}:{phase}"),
                2 => format!("masters:{phase}"),
                _ => format!("master-{}:{phase}", u32::from(unit) % self.control_plane_replicas + 1),
            },
        };
        let _ =
            writeln!(text, "[[fault]]\nkind = \"{}\"\nat = \"{at}\"\noffset = \"{}s\"", fault.kind, fault.offset_secs);
        if let Some(target) = target {
            let _ = writeln!(text, "target = \"{target}\"");
        }
        if let (Some(lasting), true) = (fault.duration, !FAULTS_WITHOUT_DURATION.contains(&fault.kind)) {
            let _ = writeln!(text, "lasting = \"{lasting}\"");
        }
    }
}
