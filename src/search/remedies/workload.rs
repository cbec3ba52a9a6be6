//! Suggested fixes to a workload and its load balancer, such as more replicas, a preStop hook or connection draining.

use super::change::{Change, SettingChange};
use super::containers::SHUTDOWN_RANGE_S;
use super::scenario_index::ScenarioIndex;
use super::tool::ToolAdjustment;
use super::workload_change::{
    BalancerChange, ManifestChange, PdbChange, ProgramChange, SpreadTopology, WorkloadChange,
};
use super::{BARE_POD_FIX, Remedy, gaps};
use crate::base::{Collect, Span};
use crate::scenario::guesses::row::Guess;
use crate::world::behaviour::NODE_TAINTS_POLICY_MINOR;
use crate::world::ids::AppId;
use crate::world::spec::app::{
    ExternalPolicy, OnSigterm, PdbSpec, PodController, ServiceBalancerSpec, Spread, UnhealthyEviction, slowest,
};
use crate::world::spec::cluster::OnDown;
use crate::world::spec::containers::ContainerRole;
use crate::world::spec::network::CONTROLLER_TAKEOVER;
use crate::world::spec::role::WorkloadRole;
use crate::world::spec::traffic::Connections;

/// The seconds by which a suggested preStop sleep exceeds the time that a load balancer or DNS cache keeps using the
/// pod. Endpoint updates take about 1 s in a healthy cluster; the rest is a margin for a busy control plane. An
/// estimate.
const PRE_STOP_SLEEP_MARGIN_S: u64 = 10;
/// Suggested preStop sleeps are multiples of this many seconds, because the delays behind them are estimates.
const PRE_STOP_SLEEP_STEP_S: u64 = 5;
/// The upper limit, in seconds, on the longer preStop sleep that is tried if the first suggested sleep still drops
/// requests. An estimate.
const MAX_TRIED_PRE_STOP_SLEEP_S: u64 = 60;
/// The period of a suggested startup probe, in seconds. An estimate.
const STARTUP_PROBE_PERIOD_S: u64 = 5;
/// The connection draining timeout to suggest, in seconds. An estimate that covers ordinary requests.
const LB_DRAINING_TIMEOUT_S: u64 = 60;
/// The fewest members with which a consensus group survives the loss of one member.
const QUORUM_MEMBERS_MIN: u32 = 3;

pub(super) fn seconds_rounded_up(span: Span) -> u64 {
    span.as_nanos().div_ceil(Span::secs(1).as_nanos())
}

/// The preStop sleep, in seconds, that outlasts `delay` by a margin.
pub(super) fn sleep_outlasting(delay: Span) -> u64 {
    (seconds_rounded_up(delay) + PRE_STOP_SLEEP_MARGIN_S).next_multiple_of(PRE_STOP_SLEEP_STEP_S)
}

/// The longest time for which a load balancer routes to a target that fails its health checks.
fn health_check_delay(balancer: &ServiceBalancerSpec) -> Span {
    balancer.interval * u64::from(balancer.unhealthy) + slowest(&balancer.propagation)
}

impl ScenarioIndex<'_> {
    pub(super) fn workload_change(
        &self,
        app: AppId,
        change: impl Into<WorkloadChange>,
        summary: impl Into<String>,
    ) -> SettingChange {
        Change::Workload(self.scenario.table_name(app).to_owned(), change.into()).described(summary)
    }

    /// A fix that sets a duration of the workload to `seconds`. `name` is its name for users, such as `grace period`.
    pub(super) fn duration_change(
        &self,
        app: AppId,
        change: impl FnOnce(u64) -> ManifestChange,
        seconds: u64,
        name: &str,
    ) -> SettingChange {
        let article = if matches!(seconds, 8 | 11 | 18 | 80..=89 | 800..=899) { "an" } else { "a" };
        self.workload_change(app, change(seconds), format!("{article} {seconds} s {name}"))
    }

    /// Whether the workload has fewer than `replicas` and cannot be given more.
    pub(crate) fn is_stuck_below(&self, app: AppId, replicas: u32) -> bool {
        self.app(app).replicas < replicas && !self.can_add_replica(app)
    }

    /// Whether the workload's Service has several pods, or can be given a second one.
    pub(super) fn can_have_two_pods(&self, app: AppId) -> bool {
        self.service_replicas(app) > 1 || self.can_add_replica(app)
    }

    /// Whether the workload needs all of its pods and cannot be given more.
    pub(crate) fn cannot_spare_a_pod(&self, app: AppId) -> bool {
        let votes = self.scenario.workload_role(app) == WorkloadRole::QuorumMember;
        self.is_stuck_below(app, if votes { QUORUM_MEMBERS_MIN } else { 2 })
    }

    pub(crate) fn pre_stop_fills_grace(&self, app: AppId) -> bool {
        let spec = self.app(app);
        !spec.pre_stop.is_zero() && spec.pre_stop >= spec.grace
    }

    /// Returns advice for a workload that cannot simply get another replica, such as a Job: why not, and what to do
    /// instead. `otherwise` is the last resort.
    pub(super) fn cannot_scale_remedy(&self, app: AppId, otherwise: &str) -> Remedy {
        let spec = self.app(app);
        let by_gap = self.restricting_gap(&spec.name).map(gaps::obstacle);
        let obstacle = match self.scenario.workload_role(app) {
            _ if spec.controller == PodController::Unmanaged => {
                return Remedy::with_only_manual_steps(BARE_POD_FIX);
            }
            _ if spec.controller == PodController::Job => {
                "evicting a Job's pod restarts its work. Let the Job finish first"
            }
            _ if spec.is_daemon() => "this DaemonSet runs on one node. Add a second node that it can run on",
            WorkloadRole::QuorumMember => "a consensus group needs three configured members to lose one. Add members",
            WorkloadRole::Singleton => {
                "this workload must not run twice. Move its state to a shared database and add leader election"
            }
            WorkloadRole::DataStore if spec.volume.is_some() => {
                "a second pod cannot share this data store's volume. Set up replication with failover"
            }
            WorkloadRole::DataStore => "a second pod would be a separate data store. Set up replication with failover",
            WorkloadRole::Stateless | WorkloadRole::Webhook | WorkloadRole::AddOn => by_gap.as_deref().unwrap_or(
                "the pod has a volume that attaches to one node at a time. Give each replica its own volume",
            ),
        };
        Remedy::with_only_manual_steps(format!("no safe manifest change, because {obstacle}, or {otherwise}"))
    }

    /// The changes that add the standard protections which a workload lacks: a second replica, a PodDisruptionBudget, a
    /// preStop hook and probes. They are suggested together, because a single seed may not show the need for each.
    /// Empty for a bare pod, a Job, or a single replica that cannot be scaled up. They protect only requests, so a
    /// workload without clients needs none.
    pub(super) fn missing_best_practices(&self, app: AppId) -> Vec<SettingChange> {
        let spec = self.app(app);
        let has_peers = self.has_protected_peers(app);
        if !self.has_clients(app) || !self.can_have_two_pods(app) || spec.controller != PodController::Controller {
            return Vec::new();
        }
        let mut changes = if has_peers { Vec::new() } else { self.redundancy_changes(app) };
        if self.shutdown_delay(app).is_zero() && !spec.is_daemon() && !self.clients_tolerate_shutdown(app) {
            changes.extend(match self.is_cluster_dns(app) {
                true => self.lameduck_changes(app, 0),
                false => self.keep_serving_changes(app),
            });
        }
        changes.extend(self.readiness_probe_changes(app));
        changes.extend(self.startup_probe_change(app));
        changes
    }

    /// Suggests a startup probe if the liveness probe would kill a container within its stated or measured start-up
    /// time. The probe allows twice that time.
    fn startup_probe_change(&self, app: AppId) -> Option<SettingChange> {
        let spec = self.app(app);
        let start_up = slowest(&spec.start_up);
        let is_killed = spec.startup.is_none() && spec.within_probe_limit(start_up) < start_up;
        if !is_killed || !self.states_start_up(app) {
            return None;
        }
        let failures = (2 * seconds_rounded_up(start_up)).div_ceil(STARTUP_PROBE_PERIOD_S) + 1;
        let probe = ManifestChange::StartupProbe { period: STARTUP_PROBE_PERIOD_S, failures };
        Some(self.workload_change(app, probe, "a startup probe"))
    }

    /// For new pods that do not become Ready. Empty unless the liveness probe is the reason.
    pub(crate) fn unready_remedy(&self, app: AppId) -> Remedy {
        let Some(probe) = self.startup_probe_change(app) else { return Remedy::default() };
        Remedy::default().with_best_practice_changes([probe]).in_words("a startup probe")
    }

    pub(crate) fn describe_early_restart(&self, app: AppId) -> Option<String> {
        self.startup_probe_change(app)?;
        let start_up = seconds_rounded_up(slowest(&self.app(app).start_up));
        Some(format!("The liveness probe can restart a container within its start-up time of {start_up} s."))
    }

    /// Whether the scenario defines this PodDisruptionBudget in the workload's own table (`app.NAME.pdb`), rather than
    /// in a separate `[[budget]]` table.
    pub(super) fn is_inline_pdb(&self, app: AppId, budget: &PdbSpec) -> bool {
        budget.owner(&self.scenario.spec) == Some(app)
    }

    /// Sets `maxUnavailable: 1` in the PDB of the workload's own table. `None` if it would then allow no eviction.
    pub(super) fn inline_pdb_change(&self, app: AppId, existing_pdb: Option<&PdbSpec>) -> Option<SettingChange> {
        if existing_pdb.is_some() && !self.scenario.spec.apps[app].pdb_jobs.is_empty() {
            return None;
        }
        let summary = match existing_pdb {
            Some(_) => "maxUnavailable: 1 in the PodDisruptionBudget",
            None => "a PodDisruptionBudget",
        };
        let value = match existing_pdb.map(|budget| budget.unhealthy) {
            Some(UnhealthyEviction::AlwaysAllow) => PdbChange::OneHealthyAtATime,
            Some(UnhealthyEviction::IfHealthyBudget) | None => PdbChange::OneAtATime,
        };
        Some(self.workload_change(app, ManifestChange::Pdb(value), summary))
    }

    /// Returns fixes that set `maxUnavailable: 1` on the workload's PodDisruptionBudgets that are defined in separate
    /// `[[budget]]` tables. Skips those that already allow exactly one eviction, and those whose expected pod count is
    /// unknown.
    pub(super) fn standalone_pdb_changes(&self, app: AppId) -> Vec<SettingChange> {
        let shared = self.pdbs(app).iter().filter(|budget| !self.is_inline_pdb(app, budget));
        let limitable = shared.filter(|pdb| self.scenario.evictions_allowed(pdb) != 1 && self.has_expected_pods(pdb));
        limitable.map(|pdb| self.standalone_pdb_change(pdb)).collect_vec()
    }

    pub(super) fn standalone_pdb_change(&self, pdb: &PdbSpec) -> SettingChange {
        let summary = format!("maxUnavailable: 1 in PodDisruptionBudget {}", self.scenario.pdb_name(pdb));
        Change::SharedPdb(pdb.name.to_string()).described(summary)
    }

    /// Tries one eviction at a time, and then another replica.
    pub(crate) fn pod_limit_remedy(&self, app: AppId) -> Remedy {
        if self.app(app).is_daemon() {
            let words = "upgrade fewer nodes at a time, or allow one missing pod for each node that joins or restarts";
            return self.fewer_nodes_remedy().in_words(words);
        }
        let tighter = match *self.pdbs(app) {
            _ if self.has_operator_pdb(app) || self.app(app).replicas < 2 => Vec::new(),
            [] => Vec::from_iter(self.inline_pdb_change(app, None)),
            [pdb] if self.scenario.evictions_allowed(pdb) <= 1 => Vec::new(),
            [pdb] if self.is_inline_pdb(app, pdb) => Vec::from_iter(self.inline_pdb_change(app, Some(pdb))),
            [_, ..] => self.standalone_pdb_changes(app),
        };
        Remedy::default().with_alternative(tighter).with_alternative(self.one_more_replica_changes(app))
    }

    fn has_expected_pods(&self, pdb: &PdbSpec) -> bool {
        self.scenario.spec.has_expected_pods(pdb)
    }

    /// The advice for a PodDisruptionBudget that also selects the pods of a Job or DaemonSet.
    fn narrower_selector_advice(&self, app: AppId) -> Option<String> {
        let pdb = self.pdbs(app).first()?;
        if self.unscalable_peers(app).is_empty() {
            return None;
        }
        let example = match self.shares_pdb_with_daemons(app) {
            true => "",
            false => ", as the expression `{key: job-name, operator: DoesNotExist}` does",
        };
        let rule = match pdb.rule.needs_scale() && pdb.rule.counts(self.app(app).replicas).evictable > 0 {
            true => "",
            false => ", and set maxUnavailable: 1",
        };
        Some(format!("narrow the PodDisruptionBudget's selector to this workload's pods{example}{rule}"))
    }

    pub(crate) fn blocking_pdb_remedy(&self, app: AppId) -> Remedy {
        if let Some(words) = self.narrower_selector_advice(app) {
            return Remedy::with_only_manual_steps(words);
        }
        if self.cannot_spare_a_pod(app) {
            return self.indispensable_pod_remedy(app);
        }
        let has_pod_count = self.pdbs(app).iter().all(|budget| self.has_expected_pods(budget));
        if !has_pod_count && self.app(app).controller == PodController::Job {
            return Remedy::with_only_manual_steps(
                "suspend new Jobs, and let the running ones finish before the upgrade. If their work may be lost, set \
                 minAvailable to an integer below the number of pods; maxUnavailable and percentages do not work for \
                 Jobs, which have no scale subresource",
            );
        }
        if !has_pod_count {
            return Remedy::with_only_manual_steps(
                "set minAvailable to an integer below the number of pods. maxUnavailable and percentages do not work \
                 for bare pods or DaemonSets, which have no scale subresource",
            );
        }
        let words = match self.service_replicas(app) {
            0 | 1 => "run two replicas, and set maxUnavailable: 1 in the PodDisruptionBudget",
            2.. => "set maxUnavailable: 1 in the PodDisruptionBudget",
        };
        Remedy::default()
            .in_words(words)
            .with_best_practice_changes(self.redundancy_changes(app))
            .with_best_practice_changes(self.standalone_pdb_changes(app))
            .with_best_practice_changes(self.missing_best_practices(app))
            .with_alternative(self.spare_replica_changes(app))
    }

    /// One more replica, if the PodDisruptionBudgets would then allow an eviction as they are.
    fn spare_replica_changes(&self, app: AppId) -> Vec<SettingChange> {
        let replicas = self.app(app).replicas.saturating_add(1);
        let is_enough = self.pdbs(app).iter().all(|pdb| pdb.apps == [app] && pdb.rule.counts(replicas).evictable > 0);
        if is_enough { self.one_more_replica_changes(app) } else { Vec::new() }
    }

    pub(super) fn one_more_replica_changes(&self, app: AppId) -> Vec<SettingChange> {
        self.scaling_changes(app, self.app(app).replicas.saturating_add(1))
    }

    pub(crate) fn node_spread_change(&self, app: AppId) -> Option<SettingChange> {
        let spec = self.app(app);
        let is_spread = matches!(spec.spread, Spread::OnePerHost | Spread::Hosts(_));
        (!is_spread && !spec.is_daemon())
            .then(|| self.workload_change(app, ManifestChange::Spread(SpreadTopology::Hosts), "spreading across nodes"))
    }

    /// Lets a spread constraint disregard the node that is being drained.
    pub(super) fn taints_policy_change(&self, app: AppId) -> Option<SettingChange> {
        let spec = self.app(app);
        let counts_cordoned = matches!(spec.spread, Spread::Hosts(_) | Spread::Zones(_)) && !spec.spread_honours_taints;
        let has_field = self.scenario.spec.control_plane.from.at_least(1, NODE_TAINTS_POLICY_MINOR);
        let summary = "nodeTaintsPolicy: Honor in the topology spread constraint";
        (counts_cordoned && has_field).then(|| self.workload_change(app, ManifestChange::HonorTaints, summary))
    }

    /// How many seconds a terminating pod must keep serving until its load balancer and kube-proxy stop routing to it.
    /// Includes a margin, and is rounded up to a multiple of 5.
    pub(super) fn needed_pre_stop_s(&self, app: AppId) -> u64 {
        sleep_outlasting(self.balancer_delay(app))
    }

    /// The longest time for which the workload's load balancer routes to a terminating pod.
    fn balancer_delay(&self, app: AppId) -> Span {
        self.app(app).balancer.as_ref().map_or(Span::ZERO, |balancer| match balancer.policy {
            _ if balancer.to_pods => slowest(&balancer.deregistration) + self.takeover_time(app),
            ExternalPolicy::Local => health_check_delay(balancer),
            ExternalPolicy::Cluster => Span::ZERO,
        })
    }

    /// Whether some timings let an evicted pod stop while requests are still routed to it.
    pub(crate) fn may_stop_early(&self, app: AppId) -> bool {
        if self.app(app).is_daemon() || self.is_cluster_dns(app) || self.clients_tolerate_shutdown(app) {
            return false;
        }
        self.shutdown_delay(app) <= self.balancer_delay(app) || self.scenario.stops_soon(app)
    }

    /// Whether unlucky timings could route a request to a pod that does not serve yet, or that stops before it answers.
    pub(in crate::search) fn has_little_margin(&self, app: AppId) -> bool {
        let pod = self.app(app);
        if pod.is_daemon() || self.clients_tolerate_shutdown(app) {
            return false;
        }
        let cached = self.address_caches.get(&app).copied().unwrap_or_default();
        let router = self.router_lags.get(&app).copied().unwrap_or_default();
        let routed = self.balancer_delay(app) + self.scenario.longest_routing_lag().max(router) + cached;
        let serving = if pod.server().on_sigterm == OnSigterm::Ignore { pod.grace } else { pod.delay_within_grace() };
        pod.readiness.is_none() || serving < routed + pod.slow_request()
    }

    /// How long the targets may stay as they are, because the drain also evicts the leader of their controller.
    fn takeover_time(&self, app: AppId) -> Span {
        let can_lose_leader = self.balancer_controller(app).is_some() || self.assumes(app, Guess::BalancerController);
        if can_lose_leader { CONTROLLER_TAKEOVER } else { Span::ZERO }
    }

    /// The changes that keep a pod of the load balancer's controller running.
    fn controller_changes(&self, app: AppId) -> Vec<SettingChange> {
        self.balancer_controller(app).map(|controller| self.redundancy_changes(controller)).unwrap_or_default()
    }

    /// The changes that keep a terminating pod serving until nothing routes to it. Its lameduck period counts.
    fn keep_serving_changes(&self, app: AppId) -> Vec<SettingChange> {
        let pod = self.app(app);
        let lameduck = pod.lameduck.filter(|_| pod.find(ContainerRole::Proxy).is_none());
        let lameduck = lameduck.map_or(0, |lameduck| lameduck.duration.as_secs_f64() as u64);
        let mut changes = self.pre_stop_changes(app, self.needed_pre_stop_s(app).saturating_sub(lameduck));
        // Under the Local policy, the pod serves until its node fails the health check, which must not cut requests.
        if self.has_local_traffic_policy(app) && self.cuts_without_draining(app) {
            changes.extend(self.connection_draining_changes(app));
        }
        changes
    }

    /// Whether a pod's sleep may have to outlast the evictions of its siblings, whose duration only a test shows.
    ///
    /// Under the Local policy, a node with several pods passes its health check until the last is evicted. It then
    /// routes to all of them again.
    pub(crate) fn waits_for_siblings(&self, app: AppId) -> bool {
        let spec = self.app(app);
        let may_share_node = spec.replicas > 1 && !spec.is_daemon() && spec.spread != Spread::OnePerHost;
        let routes_to_nodes = spec.balancer.as_ref().is_some_and(|balancer| !balancer.to_pods);
        may_share_node && routes_to_nodes && self.has_local_traffic_policy(app)
    }

    /// Under the Local policy, the longest sleep covers two evictions. See [`Self::waits_for_siblings`].
    fn doubled_sleep_changes(&self, app: AppId) -> Vec<SettingChange> {
        let doubled = (seconds_rounded_up(self.app(app).pre_stop) * 2).next_multiple_of(PRE_STOP_SLEEP_STEP_S);
        let for_shared_node = if self.has_local_traffic_policy(app) { 2 * self.needed_pre_stop_s(app) } else { 0 };
        self.pre_stop_changes(app, doubled.min(MAX_TRIED_PRE_STOP_SLEEP_S.max(for_shared_node)))
    }

    /// The remedy for pods that exit while they still receive requests.
    pub(crate) fn early_exit_remedy(&self, app: AppId) -> Remedy {
        let safeguards = self.missing_best_practices(app);
        let needs_redundancy = !safeguards.is_empty() && !self.has_protected_peers(app);
        let needs_grace = "use a preStop sleep, and raise terminationGracePeriodSeconds, because 0 skips any hook";
        Remedy::or_else("keep terminating pods serving until kube-proxy and load balancers stop routing to them")
            .in_words(if self.app(app).grace.is_zero() { needs_grace } else { "" })
            .with_best_practice_changes(self.redundancy_changes(app).into_iter().filter(|_| needs_redundancy))
            .with_best_practice_changes(self.keep_serving_changes(app))
            .with_best_practice_changes(safeguards)
            .with_best_practice_changes(self.controller_changes(app))
            .with_alternative(self.connection_draining_changes(app))
            .with_alternative(self.keep_connections_change(app))
            .with_alternative(self.doubled_sleep_changes(app))
            .with_alternative(self.traffic_policy_change(app))
            .with_each_as_alternative(self.tool_setting_changes_for(ToolAdjustment::PostDrainDelay))
            .with_alternative(self.graceful_shutdown_change(app))
    }

    /// The remedy for a pod that cuts requests or keep-alive connections when it stops.
    pub(crate) fn cut_connections_remedy(&self, app: AppId) -> Remedy {
        let spec = self.app(app);
        let grace = seconds_rounded_up(spec.pre_stop + slowest(&spec.latency)) + SHUTDOWN_RANGE_S.end();
        let longer = self.duration_change(app, ManifestChange::GracePeriod, grace, "grace period");
        // No sleep outlasts the requests that keep arriving on an open connection.
        let mut groups = self.scenario.spec.groups.iter().filter(|group| group.app == app);
        let can_outlast = self.request_secs(app) > 0 && groups.any(|group| group.connections == Connections::New);
        let outlast = can_outlast.then(|| self.pre_stop_changes(app, self.needed_pre_stop_s(app)));
        let retry = "make clients retry a request whose connection closes, or allow that race with `max_downtime`";
        Remedy::or_else(retry)
            .in_words(if self.is_graceful_product(app) { retry } else { "" })
            .with_best_practice_changes(self.missing_best_practices(app))
            .with_best_practice_changes(outlast.into_iter().flatten())
            .with_alternative(self.connection_draining_changes(app))
            .with_alternative(
                self.doubled_sleep_changes(app).into_iter().filter(|_| self.has_local_traffic_policy(app)),
            )
            .with_alternative(self.graceful_shutdown_change(app))
            .with_alternative((Span::secs(grace) > spec.grace).then_some(longer))
    }

    pub(crate) fn graceful_shutdown_change(&self, app: AppId) -> Option<SettingChange> {
        let on_sigterm = self.app(app).on_sigterm;
        let summary = match on_sigterm {
            OnSigterm::CloseIdle => {
                "`Connection: close` on the last responses after SIGTERM (a change to the application)"
            }
            OnSigterm::Exit | OnSigterm::Ignore | OnSigterm::Drain => {
                "a graceful shutdown on SIGTERM that sends `Connection: close` (a change to the application)"
            }
        };
        // Behind a proxy, the application only has to finish its requests.
        let is_behind_proxy = self.app(app).find(ContainerRole::Proxy).is_some();
        let can_help = on_sigterm != OnSigterm::Drain && (!is_behind_proxy || on_sigterm == OnSigterm::Exit);
        (can_help && !self.is_graceful_product(app))
            .then(|| self.workload_change(app, ProgramChange::DrainOnSigterm, summary))
    }

    /// Whether the workload is a proxy or a recognized server that already finishes its requests. Its users do not
    /// change its code.
    fn is_graceful_product(&self, app: AppId) -> bool {
        let spec = self.app(app);
        let is_recognized = self.assumes(app, Guess::Sigterm) && !self.assumes(app, Guess::SigtermHandler);
        spec.on_sigterm == OnSigterm::CloseIdle && (spec.router.is_some() || is_recognized)
    }

    /// The remedy for requests that are routed through a node which has stopped.
    pub(crate) fn transit_node_remedy(&self, app: AppId) -> Remedy {
        let Some(balancer) = &self.app(app).balancer else {
            let words = "drain each node before it stops. Only client retries can hide a sudden failure";
            return self.stopped_node_remedy(app).in_words(words);
        };
        let remedy = self.stopped_node_remedy(app);
        match balancer.policy {
            _ if balancer.to_pods => remedy.in_words("drain each node, and wait for its pods to exit before it stops"),
            ExternalPolicy::Cluster if self.pod_target_preset(app).is_some() => remedy
                .in_words("use pod IPs as load balancer targets, or deregister each node and wait before it stops"),
            ExternalPolicy::Cluster => remedy.with_alternative(self.local_policy_changes(app)),
            ExternalPolicy::Local => {
                let words = match balancer.on_down {
                    OnDown::Cut => "make the load balancer keep its connections to a node that fails the health check",
                    OnDown::Keep => {
                        "keep each drained node running until it has failed the load balancer's health check"
                    }
                };
                remedy.in_words(words).with_best_practice_changes(self.keep_serving_changes(app))
            }
        }
    }

    /// The changes that take a node out of its load balancers before it stops.
    pub(crate) fn stopped_node_remedy(&self, app: AppId) -> Remedy {
        Remedy::default()
            .with_alternative(self.connection_draining_changes(app))
            .with_alternative(self.keep_connections_change(app))
            .with_each_as_alternative(self.tool_setting_changes_for(ToolAdjustment::PostDrainDelay))
            .with_alternative(self.pod_target_changes(app))
            .with_alternative(self.traffic_policy_change(app))
    }

    /// The preset of the workload's load balancer with pods as targets, if it has nodes as targets and can change that.
    fn pod_target_preset(&self, app: AppId) -> Option<&'static str> {
        match self.balancer_preset(app)? {
            "nlb" | "nlb-local" => Some("nlb-ip"),
            "alb" => Some("alb-ip"),
            _ => None,
        }
    }

    /// Suggests pod IPs as targets, with the readiness gate and the preStop sleep that these need. A DaemonSet's pod
    /// stops with its node either way.
    fn pod_target_changes(&self, app: AppId) -> Vec<SettingChange> {
        let balancer = self.app(app).balancer.as_ref().filter(|it| !it.to_pods && !self.app(app).is_daemon());
        let Some((balancer, preset)) = balancer.zip(self.pod_target_preset(app)) else { return Vec::new() };
        let summary = "pod IPs as load balancer targets";
        let targets = self.workload_change(app, BalancerChange::PodTargets(preset), summary);
        let mut changes = vec![targets, self.readiness_gate_change(app)];
        changes.extend(self.pre_stop_changes(app, sleep_outlasting(slowest(&balancer.deregistration))));
        changes
    }

    fn readiness_gate_change(&self, app: AppId) -> SettingChange {
        self.workload_change(app, BalancerChange::ReadinessGate, "a pod readiness gate")
    }

    /// Suggests `externalTrafficPolicy: Local`, with which a drained node fails the health check while it still runs.
    /// Its pods must serve until then. Source: kubernetes `pkg/proxy/healthcheck/service_health.go`.
    fn local_policy_changes(&self, app: AppId) -> Vec<SettingChange> {
        let Some(balancer) = &self.app(app).balancer else { return Vec::new() };
        if balancer.unhealthy == 0 || self.vip_announcement(app).is_some() {
            return Vec::new();
        }
        let summary = "externalTrafficPolicy: Local";
        let mut changes = vec![self.workload_change(app, BalancerChange::LocalPolicy, summary)];
        changes.extend(self.pre_stop_changes(app, sleep_outlasting(health_check_delay(balancer))));
        changes
    }

    /// Under the Local policy, every drain fails a node's health check while its pods still serve.
    fn keep_connections_change(&self, app: AppId) -> Option<SettingChange> {
        let balancer = self.app(app).balancer.as_ref()?;
        let cuts = balancer.on_down == OnDown::Cut && balancer.policy == ExternalPolicy::Local && !balancer.to_pods;
        let summary = "keeping connections to unhealthy targets on the load balancer";
        (cuts && !self.cuts_without_draining(app))
            .then(|| self.workload_change(app, BalancerChange::KeepUnhealthyConnections, summary))
    }

    /// Whether a pod counts as Ready before the load balancer routes to it, so that drains can outpace the targets.
    pub(crate) fn is_ready_before_target(&self, app: AppId) -> bool {
        self.app(app).balancer.as_ref().is_some_and(|it| it.to_pods && !it.readiness_gate)
    }

    /// The remedy for a load balancer that has no healthy target.
    pub(crate) fn no_targets_remedy(&self, app: AppId) -> Remedy {
        let supports_gates = self.balancer_preset(app) != Some("azure-http");
        let lacks_gate = supports_gates && self.is_ready_before_target(app);
        let words = "enable pod readiness gates, so that a pod is Ready only once the load balancer routes to it";
        Remedy::default()
            .in_words(if lacks_gate { words } else { "" })
            .with_best_practice_changes(self.missing_best_practices(app))
            .with_best_practice_changes(lacks_gate.then(|| self.readiness_gate_change(app)))
            .with_best_practice_changes(self.controller_changes(app))
            .with_alternative(self.one_per_node_change(app))
            .with_alternative(self.traffic_policy_change(app))
            .with_each_as_alternative(self.tool_setting_changes_for(ToolAdjustment::OneWorkerAtATime))
            .with_each_as_alternative(self.tool_setting_changes_for(ToolAdjustment::PostDrainDelay))
            .with_alternative(self.pod_target_changes(app))
    }

    /// Under the Local policy, pods that share a node are one target, which one drain removes.
    fn one_per_node_change(&self, app: AppId) -> Option<SettingChange> {
        self.traffic_policy_change(app).and(self.anti_affinity_change(app))
    }

    /// Keeps a workload's pods apart. A spread constraint would not: as a patch writes it, it disregards a drained
    /// node.
    pub(crate) fn spread_remedy(&self, app: AppId) -> Remedy {
        Remedy::default().with_alternative(self.anti_affinity_change(app))
    }

    pub(super) fn anti_affinity_change(&self, app: AppId) -> Option<SettingChange> {
        let spec = self.app(app);
        let can_share = spec.spread != Spread::OnePerHost && spec.replicas > 1 && !spec.is_daemon();
        let summary = "at most one pod on each node";
        can_share.then(|| self.workload_change(app, ManifestChange::HostAntiAffinity, summary))
    }

    /// Whether the load balancer closes the connections of an unhealthy target because connection draining is off.
    fn cuts_without_draining(&self, app: AppId) -> bool {
        self.app(app).balancer.as_ref().is_some_and(|it| it.on_down == OnDown::Cut && it.draining == Some(Span::ZERO))
    }

    /// Enables or lengthens connection draining. On a Classic ELB, it covers unhealthy as well as deregistered targets.
    /// Source: AWS Classic Load Balancers user guide, connection draining.
    fn connection_draining_changes(&self, app: AppId) -> Vec<SettingChange> {
        let timeout = self.app(app).balancer.as_ref().and_then(|balancer| balancer.draining);
        if timeout.is_none_or(|timeout| timeout >= Span::secs(LB_DRAINING_TIMEOUT_S)) {
            return Vec::new();
        }
        let summary = format!("{LB_DRAINING_TIMEOUT_S} s of connection draining on the load balancer");

        let draining = self.workload_change(app, BalancerChange::DrainingTimeout(LB_DRAINING_TIMEOUT_S), summary);
        let keep = self.workload_change(app, BalancerChange::KeepUnhealthyConnections, "");
        [draining].into_iter().chain(self.cuts_without_draining(app).then_some(keep)).collect_vec()
    }

    pub(super) fn traffic_policy_change(&self, app: AppId) -> Option<SettingChange> {
        self.app(app).balancer.as_ref().filter(|it| it.policy == ExternalPolicy::Local && !it.to_pods)?;
        let summary = "externalTrafficPolicy: Cluster";
        Some(self.workload_change(app, BalancerChange::ClusterPolicy, summary))
    }
}
