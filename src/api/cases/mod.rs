//! Proptest strategies that generate valid scenarios. The safest option of each choice comes first, so shrinking keeps
//! only the settings that cause a failure.
//!
//! Every generated or shrunk case goes through the normal scenario parser, so it is always valid.

pub(super) mod valid;

use std::fmt;

use proptest::prelude::{Just, Strategy, any, prop_oneof};
use proptest::strategy::{BoxedStrategy, NewTree, Union};
use proptest::test_runner::TestRunner;

use super::builder::ScenarioBuilder;
use super::builder::parts::{App, Fault, Pool, Traffic};
use crate::base::{Collect, Span};
use crate::scenario::defaults::stress::Stress;
use crate::scenario::loading::load::{self, Scenario, document};
use crate::scenario::loading::problems::ScenarioError;
use crate::sim::result::outcome::{Outcome, Verdict};
use crate::sim::simulation::RunError;
use crate::world::spec::app::{AppSpec, slowest};

/// The start-up times that [`variations`] tries. Estimates of a slow application.
const SLOW_START_UPS: [Span; 2] = [Span::secs(30), Span::secs(60)];

/// A test case: the scenario and seed that define one simulation run.
#[derive(Clone)]
pub struct Case {
    /// The scenario to simulate.
    pub scenario: Scenario,
    /// The random seed of the run.
    pub seed: u64,
}

impl Case {
    /// Simulates the case and returns its outcome.
    ///
    /// # Errors
    /// Fails if the cluster never became healthy, or because of a simulator bug.
    pub fn run(&self) -> Result<Outcome, RunError> {
        let mut outcome = self.scenario.run(self.seed)?;
        if self.is_waived() {
            outcome.verdict = Verdict::Holds;
            outcome.reasons.clear();
            outcome.findings.clear();
        }
        Ok(outcome)
    }
    /// Formats the scenario as a TOML file.
    pub fn toml(&self) -> String {
        document(&self.scenario)
    }
    /// Returns a copy with overrides applied, each in the syntax of the `--set` flag (`app.web.cpu=250`). Custom
    /// strategies, fault kinds and invariants are kept.
    ///
    /// # Errors
    /// Returns every problem in the modified scenario.
    pub fn with(&self, changes: &[&str]) -> Result<Case, ScenarioError> {
        let changes = changes.iter().map(|change| self.scenario.own.resolve_override(change)).collect_vec();
        let Scenario { origin, own, .. } = &self.scenario;
        let mut scenario = load::parse_from(origin.source, "case.toml", &self.toml(), (&changes, None), own)?;
        scenario.origin.manifest_locations.clone_from(&self.scenario.origin.manifest_locations);
        Ok(Case { scenario, seed: self.seed })
    }

    /// Whether the saved file has all that the run needs: no closure, and no custom strategy or fault kind.
    pub(super) fn is_self_contained(&self) -> bool {
        self.scenario.own.invariants().is_empty() && self.scenario.own.names().next().is_none()
    }

    /// A copy whose [`run`](Self::run) holds. A case that the property derives from it keeps its real verdict.
    pub(super) fn waived(&self) -> Case {
        let mut case = self.clone();
        case.scenario.own.waived_run = Some((self.scenario.hash.clone(), self.seed));
        case
    }

    fn is_waived(&self) -> bool {
        let Some((hash, seed)) = &self.scenario.own.waived_run else { return false };
        *hash == self.scenario.hash && *seed == self.seed && self.is_self_contained()
    }
}

impl fmt::Debug for Case {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "# seed {}\n{}", self.seed, self.toml())
    }
}

/// Generates seeds from 1 to 1,000, shrinking towards 1.
pub fn seeds() -> BoxedStrategy<u64> {
    (1..=1_000_u64).boxed()
}

/// Generates kOps-style clusters with a node pool `workers` and a node pool `clients` that sends the traffic. Most have
/// three control-plane nodes.
pub fn clusters() -> BoxedStrategy<ScenarioBuilder> {
    let versions = prop_oneof![3 => Just(("1.14.10", "1.15.7")), 1 => Just(("1.15.7", "1.15.10"))];
    // `None` leaves the number of control-plane nodes at its default of three, which gives the simplest scenario.
    let control_plane_nodes = prop_oneof![8 => Just(None), 2 => Just(Some(5)), 1 => Just(Some(1))];
    let build = |((from, to), control_plane_nodes, workers): ((&str, &str), Option<u32>, u32)| {
        let builder = Scenario::builder("case").version(from, to).pool(Pool::new("workers", workers));
        let builder = builder.pool(Pool::new("clients", 1).for_clients());
        control_plane_nodes.map_or(builder.clone(), |count| builder.control_plane_nodes(count))
    };
    (versions, control_plane_nodes, 3..=5_u32).prop_map(build).boxed()
}

/// Generates workloads with this name, most of them well configured, with clients on the node pool `clients`.
pub fn apps(name: &str) -> BoxedStrategy<App> {
    let app = App::new(name);
    let replicas = prop_oneof![6 => 2..=3_u32, 1 => Just(1)];
    let (shutdown, budget) = (shutdown_timings(), pdb_placements());
    (replicas, any_has_readiness_probe(), shutdown, sigterm_behaviors(), budget, traffic_patterns())
        .prop_map(move |(replicas, has_probe, (pre_stop, grace), on_sigterm, budget, (users, latency))| {
            let app = app.clone().replicas(replicas).on_sigterm(on_sigterm).traffic(users);
            let app = if has_probe { app.readiness("2s", 2) } else { app };
            let app = latency.map_or(app.clone(), |latency| app.latency(latency));
            let app = pre_stop.map_or(app.clone(), |hook| app.pre_stop(hook));
            let app = grace.map_or(app.clone(), |grace| app.grace(grace));
            match budget {
                PdbAndPodPlacement::MaxUnavailableOne => app.max_unavailable(1),
                PdbAndPodPlacement::MaxUnavailableOneHostSpread => app.max_unavailable(1).spread("hosts"),
                PdbAndPodPlacement::NoPdb => app,
                PdbAndPodPlacement::NoPdbColocated => app.spread("together"),
                PdbAndPodPlacement::MinAvailableAll => app.min_available(replicas),
            }
        })
        .boxed()
}

fn any_has_readiness_probe() -> BoxedStrategy<bool> {
    prop_oneof![6 => Just(true), 1 => Just(false)].boxed()
}

/// Generates a preStop hook duration and a termination grace period. `None` keeps the default.
fn shutdown_timings() -> BoxedStrategy<(Option<&'static str>, Option<&'static str>)> {
    prop_oneof![
        5 => Just((Some("10s"), None)),
        1 => Just((Some("10s"), Some("60s"))),
        1 => Just((None, None)),
        1 => Just((Some("20s"), Some("20s"))),
    ]
    .boxed()
}

fn sigterm_behaviors() -> BoxedStrategy<&'static str> {
    prop_oneof![5 => Just("drain"), 1 => Just("close-idle"), 1 => Just("exit"), 1 => Just("ignore")].boxed()
}

#[derive(Clone, Copy, Debug)]
enum PdbAndPodPlacement {
    MaxUnavailableOne,
    MaxUnavailableOneHostSpread,
    NoPdb,
    NoPdbColocated,
    MinAvailableAll,
}

fn pdb_placements() -> BoxedStrategy<PdbAndPodPlacement> {
    prop_oneof![
        4 => Just(PdbAndPodPlacement::MaxUnavailableOne),
        1 => Just(PdbAndPodPlacement::MaxUnavailableOneHostSpread),
        1 => Just(PdbAndPodPlacement::NoPdb),
        1 => Just(PdbAndPodPlacement::NoPdbColocated),
        1 => Just(PdbAndPodPlacement::MinAvailableAll),
    ]
    .boxed()
}

/// Generates a group of clients and the workload's response latency.
fn traffic_patterns() -> BoxedStrategy<(Traffic, Option<&'static str>)> {
    let connections = prop_oneof![3 => Just("new"), 2 => Just("kept-alive")];
    let latency = prop_oneof![2 => Just(None), 1 => Just(Some("4s"))];
    (connections, latency, 10..=50_u32)
        .prop_map(|(how, latency, rps)| (Traffic::new("users").from("pool:clients").connections(how).rps(rps), latency))
        .boxed()
}

/// Generates upgrade strategy names: two safe strategies first, then two unsafe ones.
pub fn strategies() -> BoxedStrategy<&'static str> {
    let names = [(5, "kops-1.15"), (1, "kubeadm"), (1, "in-place-no-drain"), (1, "masters-parallel")];
    Union::new_weighted(names.map(|(weight, name)| (weight, Just(name))).to_vec()).boxed()
}

/// Generates faults that recover on their own, for [`clusters`] with a [workload](apps) named `web`. Each is injected
/// at an upgrade phase or within the first 15 minutes.
///
/// A target that the cluster lacks, such as a second control-plane node, makes the scenario invalid. [`cases_of`] then
/// generates another.
pub fn faults() -> BoxedStrategy<Fault> {
    let kinds = prop_oneof![
        3 => Just(("pod-crash", "web-0")),
        2 => Just(("kubelet-restart", "workers-1")),
        2 => Just(("controller-manager-crash", "kcm-leader")),
        2 => Just(("api-server-crash", "master-1")),
        2 => Just(("etcd-member-stop", "etcd-leader")),
        2 => Just(("node-power-off", "workers-2")),
        1 => Just(("node-link-cut", "host-of:web-0")),
        1 => Just(("node-power-off", "master-3")),
    ];
    const FAULT_STEPS: [&str; 4] =
        ["master-1:transition", "master-2:transition", "workers-1:draining", "workers-1:transition"];
    let moments = prop_oneof![
        2 => (1..=15_u32).prop_map(|minutes| format!("{minutes}m")),
        1 => proptest::sample::select(&FAULT_STEPS[..]).prop_map(str::to_owned),
    ];
    (kinds, moments).prop_map(|((kind, target), at)| Fault::drawn(kind).target(target).at(&at)).boxed()
}

/// Generates variations of an existing scenario, such as an imported one. They shrink towards the unchanged scenario.
///
/// A variation may add one or two nodes to a node pool, make one workload take 30 s or 60 s to start, and delete one
/// pod during the first 15 minutes. Use `prop_map` to vary more, and [`cases_of`] to get test cases.
///
/// No pod starts more slowly than its probes allow. [`cases_of`] leaves the deletion out if a
/// [proof](Scenario::prove) would not blame the plan for its harm.
pub fn variations(scenario: &Scenario) -> BoxedStrategy<ScenarioBuilder> {
    let pools = scenario.spec.pools.iter().filter(|pool| pool.upgrade);
    let larger =
        pools.flat_map(|pool| [1, 2].map(|more| format!("node_pool.{}.count={}", pool.name, pool.count + more)));
    let apps = || scenario.spec.apps.iter();
    let slower = apps().flat_map(|app| SLOW_START_UPS.map(|time| slow_start(app, time)));
    let pods = apps().filter(|app| app.replicas > 0).map(|app| format!("{}-0", app.name));
    let base = match scenario.origin.manifest_locations {
        Some(_) => scenario.to_builder(),
        None => scenario.clone().with_locations(scenario.locations()).to_builder(),
    };
    let [larger, slower, pod] =
        [larger.collect_vec(), slower.collect_vec(), pods.collect_vec()].map(optional_choice_strategy);
    (larger, slower, pod, 1..=15_u32)
        .prop_map(move |(larger, slower, pod, minutes)| {
            let builder = larger.iter().chain(&slower).fold(base.clone(), |builder, change| builder.set(change));
            let delete = |pod: String| Fault::drawn("pod-delete").target(&pod).at(format!("{minutes}m"));
            builder.with_drawn_fault(pod.map(delete))
        })
        .boxed()
}

/// The override with which the workload starts in `time`, as far as its probes allow that.
fn slow_start(app: &AppSpec, time: Span) -> String {
    let time = app.within_probe_limit(time).max(slowest(&app.start_up).min(time));
    format!("app.{}.start_up='{time}'", app.name)
}

/// Generates one of the choices half of the time, and shrinks towards none.
fn optional_choice_strategy(choices: Vec<String>) -> BoxedStrategy<Option<String>> {
    match choices.is_empty() {
        true => Just(None).boxed(),
        false => proptest::option::of(proptest::sample::select(choices)).boxed(),
    }
}

/// Generates test cases from these builders.
///
/// Each case has a seed, and may have the conditions that [`Scenario::search`] would try for its scenario: packed
/// replicas, slow starts, a busy kube-proxy or another order of the nodes. They are keys of `[cluster]`, so a saved
/// case has them, and a builder that sets such a key keeps its value. They shrink towards none.
///
/// An unknown strategy, fault kind or key fails the test. Other invalid scenarios are discarded, and a
/// [`PropertyTest`](crate::PropertyTest) prints how many and why.
///
/// ```
/// use proptest::strategy::Strategy;
/// use rollproof::cases::{apps, cases_of, clusters, faults};
///
/// // Any app on any cluster, upgraded by kubeadm while one thing fails.
/// let plans = (clusters(), apps("web"), faults());
/// let cases = cases_of(plans.prop_map(|(cluster, web, fault)| cluster.app(web).strategy("kubeadm").fault(fault)));
///
/// rollproof::PropertyTest::new("one-fault").cases(20).find(&cases, |case| {
///     proptest::prop_assert!(case.run()?.faults_fired.len() <= 1);
///     Ok(())
/// })?;
/// # Ok::<(), rollproof::results::PropertyTestError>(())
/// ```
pub fn cases_of(builders: impl Strategy<Value = ScenarioBuilder> + 'static) -> BoxedStrategy<Case> {
    valid::ValidCases((builders, seeds(), Forked(conditions())).boxed()).boxed()
}

/// Generates values from a random stream of their own, so that they do not change which scenarios a test gets.
#[derive(Debug)]
struct Forked<S>(S);

impl<S: Strategy> Strategy for Forked<S> {
    type Tree = S::Tree;
    type Value = S::Value;

    fn new_tree(&self, runner: &mut TestRunner) -> NewTree<Self> {
        let mut fork = runner.clone();
        *fork.rng() = fork.new_rng();
        self.0.new_tree(&mut fork)
    }
}

/// Generates the unfavorable conditions of a search, in any combination.
fn conditions() -> impl Strategy<Value = Stress> {
    let reversed = Stress { reverse_order: true, ..Stress::NONE };
    let orders = prop_oneof![Just(Stress::NONE), Just(reversed), Just(Stress::SHUFFLED)];
    (orders, any::<[bool; 3]>()).prop_map(|(order, [busy_proxy, slow_start, packed])| Stress {
        busy_proxy,
        slow_start,
        packed,
        ..order
    })
}

/// Like `cases`, but with up to `most` injected faults. The list of faults shrinks towards empty.
pub fn cases_with_faults(most: usize) -> BoxedStrategy<Case> {
    let faults = proptest::collection::vec(faults(), 0..=most);
    let add_faults =
        |(builder, faults): (ScenarioBuilder, Vec<Fault>)| faults.into_iter().fold(builder, ScenarioBuilder::fault);
    cases_of((any_scenario_builder(), faults).prop_map(add_faults))
}

/// Generates fault-free test cases: any cluster and upgrade strategy, a workload `web`, and sometimes a workload `api`.
pub fn cases() -> BoxedStrategy<Case> {
    cases_of(any_scenario_builder())
}

fn any_scenario_builder() -> BoxedStrategy<ScenarioBuilder> {
    let second = prop_oneof![3 => Just(false), 1 => any::<bool>()];
    let builders = (clusters(), apps("web"), second, apps("api"), strategies());
    let build = |(cluster, web, second, api, strategy): (ScenarioBuilder, App, bool, App, &str)| {
        let cluster = cluster.app(web).strategy(strategy);
        if second { cluster.app(api) } else { cluster }
    };
    builders.prop_map(build).boxed()
}
