//! Per-workload lookup tables for a scenario, so that diagnosing one workload does not scan all workloads.

use crate::base::{Collect, IdVec, Span, VecMap, VecSet};
use crate::config::{Table, matches_wildcard};
use crate::scenario::caveats::gaps::Gap;
use crate::scenario::guesses::row::{Assumed, Guess};
use crate::scenario::loading::load::Scenario;
use crate::search::options::policy::Policy;
use crate::sim::result::downtime::raise;
use crate::world::ids::AppId;
use crate::world::spec::Spec;
use crate::world::spec::app::{AppSpec, OnSigterm, PdbSpec, PodController, slowest};
use crate::world::spec::needs::NeedStep;
use crate::world::spec::role::WorkloadRole;

/// A scenario with an index of each workload's PodDisruptionBudgets, clients and assumed values.
pub(crate) struct ScenarioIndex<'p> {
    pub(crate) scenario: &'p Scenario,
    pdbs: IdVec<AppId, Vec<&'p PdbSpec>>,
    pub(crate) policy: Policy,
    workloads_with_clients: VecSet<AppId>,
    /// For each workload whose pod addresses clients cache, the longest time between their DNS lookups.
    pub(super) address_caches: VecMap<AppId, Span>,
    /// For each workload behind an ingress controller, the longest time until that applies a change of endpoints.
    pub(super) router_lags: VecMap<AppId, Span>,
    unknown_start_up: VecSet<&'p str>,
    unknown_sigterm: VecSet<&'p str>,
}

impl<'p> ScenarioIndex<'p> {
    pub(crate) fn new(scenario: &'p Scenario) -> ScenarioIndex<'p> {
        let mut pdbs: IdVec<AppId, Vec<&PdbSpec>> = scenario.spec.apps.iter().map(|_| Vec::new()).collect();
        for budget in &scenario.spec.budgets {
            budget.apps.iter().for_each(|app| pdbs[*app].push(budget));
        }
        let workloads_with_clients = scenario.served_workloads();
        let unknown_start_up = scenario.subjects_of(Guess::StartUp).collect_set();
        let unknown_sigterm = scenario.subjects_of(Guess::Sigterm).collect_set();
        let mut address_caches = VecMap::new();
        for group in scenario.spec.groups.iter() {
            let Some(cache) = group.dns_cache_settings() else { continue };
            let longest = address_caches.entry(group.app).or_insert(cache.interval);
            *longest = cache.interval.max(*longest);
        }
        let policy = Policy::of(scenario);
        ScenarioIndex {
            scenario,
            policy,
            pdbs,
            workloads_with_clients,
            address_caches,
            router_lags: router_lags(&scenario.spec),
            unknown_start_up,
            unknown_sigterm,
        }
    }

    pub(crate) fn app(&self, app: AppId) -> &'p AppSpec {
        &self.scenario.spec.apps[app]
    }

    pub(crate) fn pdbs(&self, app: AppId) -> &[&'p PdbSpec] {
        &self.pdbs[app]
    }

    /// The Jobs, CronJobs and DaemonSets that share a PDB with `app`. Empty if `app` has no scale subresource either.
    pub(crate) fn unscalable_peers(&self, app: AppId) -> Vec<String> {
        if self.app(app).lacks_scale() {
            return Vec::new();
        }
        let peers = self.pdbs(app).iter().flat_map(|budget| &budget.apps).filter(|it| self.app(**it).lacks_scale());
        let simulated = peers.map(|peer| self.scenario.workload_object_name(*peer).to_string());
        simulated.chain(self.scenario.spec.apps[app].pdb_jobs.iter().cloned()).collect_vec()
    }

    /// Whether simulated requests reach the workload.
    pub(crate) fn has_clients(&self, app: AppId) -> bool {
        self.workloads_with_clients.contains(&app)
    }

    /// Whether `[assumed]` lists the workload under `topic`.
    pub(crate) fn assumes(&self, app: AppId, topic: Guess) -> bool {
        self.assumed(app, topic).is_some()
    }

    pub(crate) fn assumed(&self, app: AppId, topic: Guess) -> Option<&'p Assumed> {
        let name = &self.app(app).name;
        self.scenario.origin.assumed.iter().find(|it| it.topic == topic && it.applies_to.contains(name))
    }

    /// The workload whose leader changes the targets of this one's load balancer.
    pub(crate) fn balancer_controller(&self, app: AppId) -> Option<AppId> {
        self.scenario.spec.needs.targets(app, NeedStep::Register).next()
    }

    pub(crate) fn balancer_preset(&self, app: AppId) -> Option<&'p str> {
        self.table(app)?.child_table("load_balancer")?.get("preset")?.as_str()
    }

    fn table(&self, app: AppId) -> Option<&'p Table> {
        self.scenario.origin.table.child_table("app")?.child_table(self.scenario.table_name(app))
    }

    pub(crate) fn is_start_up_time_assumed(&self, app: AppId) -> bool {
        self.unknown_start_up.contains(self.app(app).name.as_str())
    }

    /// Whether the workload's start-up time is stated or measured, and so is neither a guess nor the default.
    pub(super) fn states_start_up(&self, app: AppId) -> bool {
        let has_key = self.table(app).is_some_and(|table| table.get("start_up").is_some());
        has_key && !self.is_start_up_time_assumed(app)
    }

    /// Whether the scenario only assumes that the workload ignores SIGTERM. The real process may exit on it.
    pub(crate) fn assumes_sigterm_ignored(&self, app: AppId) -> bool {
        self.app(app).on_sigterm == OnSigterm::Ignore && self.unknown_sigterm.contains(self.app(app).name.as_str())
    }

    /// Whether a PodDisruptionBudget keeps at least one pod of the workload's Service from being evicted.
    pub(crate) fn pdb_protects_a_pod(&self, app: AppId) -> bool {
        let spec = &self.scenario.spec;
        let mut budgets = spec.backends(app).flat_map(|backend| self.pdbs(backend));
        budgets.any(|pdb| self.scenario.evictions_allowed(pdb) < spec.replicas_under(app, pdb))
    }

    /// Whether drains may evict every Ready pod of the workload's Service.
    pub(crate) fn can_lose_all_pods(&self, app: AppId) -> bool {
        !self.app(app).is_daemon() && !self.pdb_protects_a_pod(app)
    }

    /// Whether the workload shares its Service, of which a PodDisruptionBudget already keeps a pod Ready.
    pub(crate) fn has_protected_peers(&self, app: AppId) -> bool {
        self.scenario.spec.is_shared(app) && self.pdb_protects_a_pod(app)
    }

    /// The number of pods that the workload's Service selects.
    pub(crate) fn service_replicas(&self, app: AppId) -> u32 {
        self.scenario.spec.backends(app).map(|backend| self.app(backend).replicas).sum()
    }

    /// Whether neither the input nor a required constraint spreads the pods of the workload's Service.
    pub(crate) fn may_share_a_node(&self, app: AppId) -> bool {
        let spec = &self.scenario.spec;
        let is_free = |backend: AppId| {
            let rules = spec.layout.pod_rules(&self.scenario.spec, backend);
            let mut avoided = rules.anti_affinity.iter().flat_map(|term| &term.apps);
            rules.spreads.is_empty() && !avoided.any(|other| spec.selects(app, *other))
        };
        self.service_replicas(app) > 1 && self.scenario.can_pack(app) && spec.backends(app).all(is_free)
    }

    /// Whether several pods use one volume, which only one node can attach.
    pub(crate) fn shares_volume(&self, app: AppId) -> bool {
        let spec = self.app(app);
        spec.volume.is_some_and(|volume| !volume.on_node) && !spec.is_stateful() && spec.replicas > 1
    }

    /// Whether the workload's replicas are interchangeable, so that adding one is safe to suggest.
    pub(crate) fn can_add_replica(&self, app: AppId) -> bool {
        let spec = self.app(app);
        let is_interchangeable = match self.scenario.workload_role(app) {
            WorkloadRole::Stateless | WorkloadRole::Webhook | WorkloadRole::AddOn => true,
            WorkloadRole::DataStore | WorkloadRole::QuorumMember | WorkloadRole::Singleton => false,
        };
        let shares_a_volume = spec.volume.is_some() && !spec.is_stateful();
        let is_addable =
            is_interchangeable && self.replicated_application(app).is_none() || self.operator_can_add_standby(app);
        let is_scalable = spec.controller == PodController::Controller && !spec.is_daemon() && !shares_a_volume;
        is_addable && is_scalable && self.restricting_gap(&spec.name).is_none()
    }

    /// A gap that could turn more replicas, a PodDisruptionBudget or spreading into a blocked drain. Accepting the gap
    /// does not change that.
    pub(super) fn restricting_gap(&self, workload: &str) -> Option<&'p Gap> {
        self.scenario.gaps.iter().find(|gap| gap.restricts.iter().any(|name| matches_wildcard(name, workload)))
    }
}

fn router_lags(spec: &Spec) -> VecMap<AppId, Span> {
    let mut lags = VecMap::new();
    for group in spec.groups.iter() {
        if let Some(router) = group.via.and_then(|proxy| spec.apps[proxy].router) {
            raise(&mut lags, group.app, router.sync_gap + slowest(&router.apply));
        }
    }
    lags
}
