//! Unfavorable values for what inputs leave open: `placement`, `slow_start`, `busy_proxy`, `abrupt_stop`,
//! `reverse_order` and `shuffle_order` in `[cluster]`. For `focus`, see [`crate::scenario::derived::focus`].
//!
//! A key that the scenario does not set is called open, and the commands try it both ways.

use std::sync::Arc;

use serde_json::{Value as Json, json};

use crate::base::{Collect, Span, VecSet};
use crate::config::printed::printed_value;
use crate::config::{Item, Key, Reader, Value};
use crate::engine::dist::Dist;
use crate::observe::own::condition::Invariant;
use crate::scenario::guesses::row::Guess;
use crate::scenario::loading::load::Scenario;
use crate::scenario::settings::key::{Shape, keys, names, optional};
use crate::world::ids::AppId;
use crate::world::order::NodeOrder;
use crate::world::spec::app::{PdbRule, PdbSpec, SLOW_START_UP, slowest};
use crate::world::spec::operators::OperatorPdbPolicy;
use crate::world::spec::pace::USUAL_STOP_DELAY;

pub(crate) const SLOW_START_KEY: &str = SLOW_START.name;
/// The value of `cluster.slow_start` for [`SlowStart::Search`].
const SEARCH: &str = "search";
const START_UP_KEY: &str = "start_up";
const PACKED: &str = "packed";
/// The values of `cluster.placement`, and whether each packs the replicas.
const PLACEMENTS: [(&str, bool); 2] = [("scheduler", false), (PACKED, true)];

keys! { pub(in crate::scenario) static STRESS_KEYS = [
    PLACEMENT = optional("placement", Shape::Choice(|| names(&PLACEMENTS))).about(
        "Where the pods that `pods` does not place run at the start: where the `scheduler` puts them, or `packed` on \
         as few nodes as each workload's required constraints and volumes allow. If this is not set, one seed uses \
         `scheduler`, and a search tries both.",
    ),
    SLOW_START = optional("slow_start", Shape::Schema(slow_start_schema)),
    BUSY_PROXY = optional("busy_proxy", Shape::Schema(busy_proxy_schema)),
    ABRUPT_STOP = optional("abrupt_stop", Shape::Schema(abrupt_stop_schema)),
    REVERSE_ORDER = optional("reverse_order", Shape::Schema(reverse_order_schema)),
    SHUFFLE_ORDER = optional("shuffle_order", Shape::Schema(shuffle_order_schema)),
    FOCUS = optional("focus", Shape::List(&Shape::Text)).about(
        "The only workloads to test. The run keeps all nodes, the clients of these workloads, and the workloads that \
         they depend on. If this is not set, a search of a large cluster tries a focus of its own.",
    ),
]}

fn slow_start_schema() -> Json {
    let about = format!(
        "Whether pods that no PodDisruptionBudget keeps available start slowly: in {SLOW_START_UP} if their start-up \
         time is assumed or not stated, and otherwise {BUSY_NODE_DELAY} late if their `object` has a namespace. A \
         probe that would restart them limits this. `{SEARCH}` is like true, but treats the default `start_up` as \
         stated. If this is not set, one seed uses false, and a search also tries `{SEARCH}`."
    );
    json!({ "enum": [true, false, SEARCH], "description": about })
}

fn busy_proxy_schema() -> Json {
    let about = format!(
        "Whether changes to other Services delay kube-proxy, so that each sync takes {BUSY_PROXY_SYNC}. If this is not \
         set, one seed uses false, and a search tries both if a workload with clients has an `object` with a \
         namespace."
    );
    json!({ "type": "boolean", "description": about })
}

fn abrupt_stop_schema() -> Json {
    let about = format!(
        "Whether a node whose pool states no `stop_delay` stops before its kubelet has reported its volumes as \
         unmounted, instead of {USUAL_STOP_DELAY} later. If this is not set, one seed uses false, and a search \
         tries both."
    );
    json!({ "type": "boolean", "description": about })
}

fn reverse_order_schema() -> Json {
    let about = "Whether the node pools, and the workers of each, are upgraded in reverse order. kOps keeps the order of \
                 its groups and OpenShift that of the zones; what a runbook or a stage lists by name is not reversed. If \
                 this is not set, one seed uses false, and a search tries both if several pools are upgraded or `pods` \
                 names nodes, except for a runbook or a custom plan.";
    json!({ "type": "boolean", "description": about })
}

fn shuffle_order_schema() -> Json {
    let about = "Whether the seed decides the order that `reverse_order` would reverse. It takes precedence over that \
                 key. If neither is set, one seed uses false, and a search that tries the reverse order also shuffles \
                 about half of its seeds.";
    json!({ "type": "boolean", "description": about })
}

/// How much later a pod starts on a node that starts many at once. An estimate.
const BUSY_NODE_DELAY: Span = Span::secs(3);
/// The time until kube-proxy applies a change if it has just synced another Service: its `minSyncPeriod` of 1 s, plus
/// two syncs of 150 ms. Source: the `etcdset` measurements.
pub(in crate::scenario) const BUSY_PROXY_SYNC: Span = Span::millis(1300);

/// The unfavorable conditions of one run. Milder ones sort first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, serde::Serialize, serde::Deserialize)]
pub(crate) struct Stress {
    /// The seed decides the order. `reverse_order` is then set too, as what all runs in another order have in common.
    /// It sorts last, because a run may fail by its timings and not by its order.
    #[serde(default)]
    pub(crate) shuffle_order: bool,
    /// Workloads that only a fast start-up protects start slowly.
    pub(crate) slow_start: bool,
    /// Each workload's replicas start on as few nodes as its required constraints allow.
    pub(crate) packed: bool,
    /// Changes to Services outside the input delay kube-proxy.
    #[serde(default)]
    pub(crate) busy_proxy: bool,
    /// Node pools and workers are upgraded in reverse order, where the tool does not fix it.
    #[serde(default)]
    pub(crate) reverse_order: bool,
    /// `slow_start` spares a workload that `cluster.slow_start = true` would slow, so a replay needs
    /// [`SlowStart::Search`]. It is never set without `slow_start`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) spares_defaults: bool,
    /// Nodes stop before they have released their volumes.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) abrupt_stop: bool,
}

impl Stress {
    pub(crate) const NONE: Stress = Stress {
        slow_start: false,
        packed: false,
        busy_proxy: false,
        reverse_order: false,
        shuffle_order: false,
        spares_defaults: false,
        abrupt_stop: false,
    };
    pub(crate) const SHUFFLED: Stress = Stress { reverse_order: true, shuffle_order: true, ..Stress::NONE };

    pub(crate) fn is_none(&self) -> bool {
        *self == Stress::NONE
    }

    /// The conditions that both have.
    pub(crate) const fn and(self, other: Stress) -> Stress {
        let slow_start = self.slow_start && other.slow_start;
        Stress {
            slow_start,
            spares_defaults: slow_start && (self.spares_defaults || other.spares_defaults),
            packed: self.packed && other.packed,
            busy_proxy: self.busy_proxy && other.busy_proxy,
            abrupt_stop: self.abrupt_stop && other.abrupt_stop,
            reverse_order: self.reverse_order && other.reverse_order,
            shuffle_order: self.shuffle_order && other.shuffle_order,
        }
    }

    /// The `--set` arguments that select these conditions.
    pub(crate) fn overrides(self) -> Vec<String> {
        let set = |(key, value): (&str, Value)| format!("cluster.{key}={}", printed_value(&value).trim_matches('"'));
        self.entries().map(set).collect_vec()
    }

    /// Whether a search imposed these conditions. A shuffled node order alone is only a matter of the seed.
    pub(crate) fn is_forced(self) -> bool {
        !self.is_none() && self != Stress::SHUFFLED
    }

    /// The names of the forced conditions in JSON.
    pub(crate) fn names(self) -> Vec<&'static str> {
        let conditions = [
            (self.packed, PACKED),
            (self.slow_start, SLOW_START.name),
            (self.busy_proxy, BUSY_PROXY.name),
            (self.abrupt_stop, ABRUPT_STOP.name),
            (self.reverse_order && !self.shuffle_order, REVERSE_ORDER.name),
        ];
        conditions.into_iter().filter_map(|(is_set, name)| is_set.then_some(name)).collect_vec()
    }

    /// The conditions as an if-clause. `None` if there are none.
    pub(crate) fn phrase(self) -> Option<String> {
        self.phrase_with(None)
    }

    /// Like [`Stress::phrase`], with the time that a slow start takes.
    pub(crate) fn phrase_with(self, start_up: Option<Span>) -> Option<String> {
        let slow = match start_up {
            Some(time) => format!("take {:.0} s to start", time.as_secs_f64()),
            None => "start slowly".to_owned(),
        };
        let pods = match (self.packed, self.slow_start) {
            (false, false) => None,
            (true, false) => Some("replicas share a node".to_owned()),
            (false, true) => Some(format!("pods {slow}")),
            (true, true) => Some(format!("replicas share a node and {slow}")),
        };
        let proxy = self.busy_proxy.then_some("other Services delay kube-proxy");
        let order = self.reverse_order.then_some("nodes are upgraded in another order");
        let stop = self.abrupt_stop.then_some("a node stops before it releases its volumes");
        let parts = [pods.as_deref(), proxy, stop, order].into_iter().flatten().collect_vec();
        (!parts.is_empty()).then(|| format!("if {}", parts.join(" and ")))
    }

    /// Appends the conditions, if there are any, to a statement about a run.
    pub(crate) fn qualify(self, statement: &str) -> String {
        if self.is_none() {
            statement.to_owned()
        } else {
            format!("{statement}, with {}", self.overrides().join(" and "))
        }
    }

    const fn slow_start_mode(self) -> SlowStart {
        if self.spares_defaults { SlowStart::Search } else { SlowStart::On }
    }

    fn entries(self) -> impl Iterator<Item = (&'static str, Value)> {
        let packed = self.packed.then(|| (PLACEMENT.name, PACKED.into()));
        let slow = self.slow_start.then(|| (SLOW_START.name, self.slow_start_mode().value()));
        let busy = self.busy_proxy.then(|| (BUSY_PROXY.name, true.into()));
        let order_key = if self.shuffle_order { SHUFFLE_ORDER.name } else { REVERSE_ORDER.name };
        let order = self.reverse_order.then(|| (order_key, true.into()));
        let abrupt = self.abrupt_stop.then(|| (ABRUPT_STOP.name, true.into()));
        [packed, slow, busy, abrupt, order].into_iter().flatten()
    }
}

/// The values of `cluster.slow_start`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum SlowStart {
    Off,
    /// Slows the workloads that a search slows.
    Search,
    /// Also slows the unprotected workloads that state no `start_up`.
    On,
}

impl SlowStart {
    fn read(item: &Item<'_>) -> Option<SlowStart> {
        if item.is_keyword(SEARCH) {
            return Some(SlowStart::Search);
        }
        Some(if item.bool()? { SlowStart::On } else { SlowStart::Off })
    }

    fn value(self) -> Value {
        match self {
            SlowStart::Off => false.into(),
            SlowStart::Search => SEARCH.into(),
            SlowStart::On => true.into(),
        }
    }
}

/// The keys as a scenario states them. `None` leaves one open.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct StatedStress {
    packed: Option<bool>,
    slow_start: Option<SlowStart>,
    busy_proxy: Option<bool>,
    abrupt_stop: Option<bool>,
    reverse_order: Option<bool>,
    shuffle_order: Option<bool>,
}

impl StatedStress {
    pub(in crate::scenario) fn read(cluster: &mut Reader<'_>) -> StatedStress {
        StatedStress {
            packed: cluster.get(PLACEMENT).choice(&PLACEMENTS),
            slow_start: SlowStart::read(&cluster.get(SLOW_START)),
            busy_proxy: cluster.get(BUSY_PROXY).bool(),
            abrupt_stop: cluster.get(ABRUPT_STOP).bool(),
            reverse_order: cluster.get(REVERSE_ORDER).bool(),
            shuffle_order: cluster.get(SHUFFLE_ORDER).bool(),
        }
    }

    /// Whether leaving out a workload's `start_up` differs from stating its default.
    pub(in crate::scenario) fn slows_defaults(self) -> bool {
        self.slow_start == Some(SlowStart::On)
    }

    pub(in crate::scenario) fn slows_any(self) -> bool {
        self.slow_start.is_some_and(|mode| mode != SlowStart::Off)
    }

    pub(in crate::scenario) fn toml_lines(self) -> impl Iterator<Item = String> {
        let placement = PLACEMENTS.iter().find(|(_, packed)| Some(*packed) == self.packed);
        let placement = placement.map(|(name, _)| format!("{} = \"{name}\"", PLACEMENT.name));
        let slow_start = self.slow_start.map(|mode| format!("{} = {}", SLOW_START.name, printed_value(&mode.value())));
        let flags = [
            (BUSY_PROXY.name, self.busy_proxy),
            (ABRUPT_STOP.name, self.abrupt_stop),
            (REVERSE_ORDER.name, self.reverse_order),
            (SHUFFLE_ORDER.name, self.shuffle_order),
        ];
        let flags = flags.into_iter().filter_map(|(key, flag)| Some(format!("{key} = {}", flag?)));
        placement.into_iter().chain(slow_start).chain(flags)
    }
}

impl Scenario {
    /// The conditions that the scenario leaves open and that would change one of its workloads.
    pub(crate) fn open_stress(&self) -> Stress {
        let is_order_stated = self.stress.reverse_order.is_some() || self.stress.shuffle_order == Some(true);
        let is_order_open = !is_order_stated && self.may_depend_on_order();
        let slow_start = self.stress.slow_start.is_none() && !self.slow_starters().is_empty();
        Stress {
            packed: self.stress.packed.is_none() && self.spec.apps.ids().any(|app| self.can_pack(app)),
            slow_start,
            spares_defaults: slow_start && !self.default_starters().is_empty(),
            busy_proxy: self.may_have_busy_proxy(),
            abrupt_stop: self.stress.abrupt_stop.is_none() && !self.pools_with_open_stop().is_empty(),
            reverse_order: is_order_open,
            shuffle_order: is_order_open && self.stress.shuffle_order.is_none(),
        }
    }

    /// Whether a workload comes from manifests. They leave open what a hand-written scenario states by its defaults.
    pub(crate) fn is_imported(&self, app: AppId) -> bool {
        self.workload_object_name(app).namespace.is_some()
    }

    /// Whether the strategy leaves the order open, and the nodes differ by their pool or their pods. Otherwise they are
    /// interchangeable, and another order is the same as another placement, which the seed decides.
    fn may_depend_on_order(&self) -> bool {
        let pools = self.spec.pools.iter().filter(|pool| pool.upgrade && pool.count > 0).count();
        let is_placed = |app| self.spec.layout.workload_layout(app).pods.iter().any(|pod| pod.node.is_some());
        !self.plan.strategy.descriptor().states_order && (pools > 1 || self.spec.apps.ids().any(is_placed))
    }

    /// Whether Services outside the input can delay kube-proxy. An eBPF proxy updates each Service on its own.
    pub(crate) fn may_have_busy_proxy(&self) -> bool {
        self.stress.busy_proxy.is_none()
            && !self.spec.network.has_ebpf_proxy
            && self.spec.groups.iter().any(|group| self.is_imported(group.app))
    }

    /// A copy that runs as with [`Stress::overrides`], but keeps the hash.
    pub(crate) fn stressed(&self, stress: Stress) -> Scenario {
        let mut scenario = self.clone();
        if let Some(cluster) = scenario.origin.table.child_table_mut("cluster") {
            cluster.entries.extend(stress.entries().map(|(key, it)| (Key::new(key), it)));
        }
        scenario.stress.packed = scenario.stress.packed.or(stress.packed.then_some(true));
        scenario.apply_placement();
        if stress.slow_start && scenario.stress.slow_start.is_none() {
            scenario.stress.slow_start = Some(stress.slow_start_mode());
            scenario.apply_slow_start();
        }
        scenario.stress.busy_proxy = scenario.stress.busy_proxy.or(stress.busy_proxy.then_some(true));
        scenario.apply_busy_proxy();
        scenario.stress.abrupt_stop = scenario.stress.abrupt_stop.or(stress.abrupt_stop.then_some(true));
        scenario.apply_stop_delay();
        let order =
            if stress.shuffle_order { &mut scenario.stress.shuffle_order } else { &mut scenario.stress.reverse_order };
        *order = order.or(stress.reverse_order.then_some(true));
        scenario.apply_order();
        scenario
    }

    pub(in crate::scenario) fn apply_stress(&mut self) {
        self.apply_placement();
        self.apply_slow_start();
        self.apply_busy_proxy();
        self.apply_stop_delay();
        self.apply_order();
    }

    fn apply_stop_delay(&mut self) {
        let is_usual = self.stress.abrupt_stop != Some(true);
        for pool in self.pools_with_open_stop() {
            if self.spec.pools[pool].pace.has_usual_stop_delay != is_usual {
                Arc::make_mut(&mut self.spec).pools[pool].pace.has_usual_stop_delay = is_usual;
            }
        }
    }

    fn apply_order(&mut self) {
        if self.stress.shuffle_order == Some(true) {
            Arc::make_mut(&mut self.spec).layout_mut().node_order = NodeOrder::Shuffled;
        } else if self.stress.reverse_order == Some(true) {
            Arc::make_mut(&mut self.spec).layout_mut().node_order = NodeOrder::Reversed;
        }
    }

    fn apply_placement(&mut self) {
        if self.stress.packed == Some(true) {
            let orders = self.tool_orders();
            let layout = Arc::make_mut(&mut self.spec).layout_mut();
            layout.packed = true;
            layout.tool_orders = orders;
        }
    }

    pub(crate) fn add_invariant(&mut self, invariant: Invariant) {
        self.extend_invariants(|scenario| scenario.own = scenario.own.clone().invariant(invariant));
    }

    /// Calls `add`, and slows the workloads that `cluster.slow_start` covers only because of the new invariants.
    pub(in crate::scenario) fn extend_invariants(&mut self, add: impl FnOnce(&mut Scenario)) {
        let already = self.slowed().into_iter().collect_set();
        add(self);
        let mut apps = self.slowed();
        apps.retain(|app| !already.contains(app));
        self.slow_down(apps);
    }

    fn apply_slow_start(&mut self) {
        self.slow_down(self.slowed());
    }

    fn slow_down(&mut self, apps: Vec<AppId>) {
        let mut unknown = self.assumed_start_ups();
        if self.stress.slows_defaults() {
            unknown.extend(self.default_starters());
        }
        for app in apps.into_iter().flat_map(|app| self.spec.layout.templates(app)).collect_vec() {
            let spec = &mut Arc::make_mut(&mut self.spec).apps[app];
            let usual = slowest(&spec.start_up);
            let least = if unknown.contains(&app) { SLOW_START_UP } else { Span::ZERO };
            spec.start_up = Dist::Fixed(spec.within_probe_limit(least.max(usual + BUSY_NODE_DELAY)).max(usual));
        }
    }

    /// An eBPF proxy updates each Service on its own, so it is never busy.
    fn apply_busy_proxy(&mut self) {
        if self.stress.busy_proxy == Some(true) && !self.spec.network.has_ebpf_proxy {
            let timings = &mut Arc::make_mut(&mut self.spec).timings;
            timings.proxy_sync = Dist::Fixed(slowest(&timings.proxy_sync).max(BUSY_PROXY_SYNC));
            timings.proxy_min_sync = Some(Span::ZERO);
        }
    }

    /// Whether a workload from manifests delays its stop, but by so little that a busy kube-proxy matters. A change can
    /// wait for one sync and take another.
    pub(crate) fn stops_soon(&self, app: AppId) -> bool {
        let is_short = |template| {
            let pod = &self.spec.apps[template];
            let delay = pod.delay_within_grace();
            !delay.is_zero() && delay < BUSY_PROXY_SYNC * 2 + pod.slow_request()
        };
        self.spec.layout.templates(app).any(is_short) && self.is_imported(app)
    }

    /// The longest time until kube-proxy, if it is busy, has applied a change of endpoints.
    pub(crate) fn longest_routing_lag(&self) -> Span {
        self.spec.longest_propagation().max(BUSY_PROXY_SYNC * 2)
    }

    /// The workloads that start slowly because of `cluster.slow_start`.
    pub(crate) fn slowed(&self) -> Vec<AppId> {
        match self.stress.slow_start {
            None | Some(SlowStart::Off) => Vec::new(),
            Some(SlowStart::Search) => self.slow_starters(),
            Some(SlowStart::On) => {
                let apps = self.slow_starters().into_iter().chain(self.default_starters()).collect_set();
                apps.into_iter().collect_vec()
            }
        }
    }

    pub(crate) fn can_pack(&self, app: AppId) -> bool {
        self.spec.can_pack(app)
    }

    /// The workloads for which drains may evict all pods behind their Service, or more members than a quorum can spare.
    /// They stay available only if a new pod starts before another old one stops.
    pub(crate) fn unprotected(&self) -> Vec<AppId> {
        let (spec, operators) = (&self.spec, &self.spec.operators);
        let mut protected: VecSet<AppId> = VecSet::new();
        for budget in &spec.budgets {
            let allowed = self.evictions_allowed(budget);
            let is_enough = |app: &AppId| {
                allowed < self.spec.replicas_under(*app, budget)
                    && (allowed <= 1 || operators.replicated_app_of(*app).is_none())
            };
            protected.extend(budget.apps.iter().flat_map(|app| self.spec.services(*app)).filter(is_enough));
        }
        let is_exposed = |app: &AppId| {
            !spec.apps[*app].is_daemon()
                && !self.spec.is_template(*app)
                && !self.omits(*app)
                && !protected.contains(app)
                && operators.pdb_policy_of(*app) == OperatorPdbPolicy::None
        };
        spec.apps.ids().filter(is_exposed).collect_vec()
    }

    /// The [unprotected](Self::unprotected) workloads, and those that an invariant watches while drains may evict
    /// several of their pods. A fast start-up may be all that keeps such an invariant.
    ///
    /// A PDB keeps a Ready pod of every other workload, however slowly its pods start. Their drains only take longer,
    /// which the assumption `start-up` tests. An invariant written in Rust may read any workload, so it affects all.
    fn start_sensitive(&self) -> Vec<AppId> {
        let spec = &self.spec;
        let watch = self.watch();
        if watch.has_all_workloads {
            return spec.apps.ids().filter(|app| !self.spec.is_template(*app)).collect_vec();
        }
        let permissive = spec.budgets.iter().filter(|budget| self.evictions_allowed(budget) > 1);
        let scaled = permissive.clone().filter(|budget| self.allows_all_once_scaled(budget));
        let watched = permissive.flat_map(|budget| budget.apps.iter().copied()).filter(|app| watch.contains(*app));
        let revised = spec.budgets.iter().filter(|old| self.spec.revisions.budgets().any(|new| new.name == old.name));
        let watched = watched.chain(revised.chain(scaled).flat_map(|budget| budget.apps.iter().copied()));
        watched.chain(self.unprotected()).collect_set().into_iter().collect_vec()
    }

    /// Whether the runbook leaves no more pods than the PDB lets drains evict.
    fn allows_all_once_scaled(&self, budget: &PdbSpec) -> bool {
        let PdbRule::MaxUnavailable(most) = budget.rule else { return false };
        let fewest = budget.apps.iter().map(|app| self.fewest_replicas(*app)).sum();
        self.runbook().is_some() && most.of_rounding_up(fewest) >= fewest
    }

    fn assumed_start_ups(&self) -> VecSet<AppId> {
        let names = self.subjects_of(Guess::StartUp).collect_set();
        self.spec.apps.ids().filter(|app| names.contains(self.spec.apps[*app].name.as_str())).collect_set()
    }

    /// The [sensitive](Self::start_sensitive) workloads whose start-up time is neither stated nor assumed.
    pub(crate) fn default_starters(&self) -> Vec<AppId> {
        let root = self.expanded_table();
        let tables = root.child_table("app").into_iter().flat_map(|apps| &apps.entries);
        let unstated = tables.filter(|(_, app)| app.as_table().is_some_and(|keys| keys.get(START_UP_KEY).is_none()));
        let names = unstated.map(|(key, _)| &key.name).collect_set();
        let assumed = self.assumed_start_ups();
        let mut apps = self.start_sensitive();
        apps.retain(|app| names.contains(&self.spec.apps[*app].name) && !assumed.contains(app));
        apps
    }

    /// The [sensitive](Self::start_sensitive) workloads whose start-up time is assumed, or that come from manifests,
    /// which do not say how fast a node starts pods.
    fn slow_starters(&self) -> Vec<AppId> {
        let assumed = self.assumed_start_ups();
        let mut apps = self.start_sensitive();
        apps.retain(|app| assumed.contains(app) || self.is_imported(*app));
        apps
    }
}
