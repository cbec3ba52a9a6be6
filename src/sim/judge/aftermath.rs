//! Decides how long a run goes on after its upgrade has ended. The *tail* (`limits.tail`) is the least such time.

use crate::base::{Span, Time};
use crate::observe::invariants::availability;
use crate::observe::own::measure::{Measure, Target};
use crate::scenario::loading::load::Scenario;
use crate::sim::parts::monitors::view;
use crate::sim::readings::periods::Period;
use crate::sim::readings::pool_times::{self, Waits};
use crate::sim::simulation::Simulation;
use crate::world::ids::AppId;

/// How long an API outage that never ends is simulated beyond `max_api_gap`. Any span above zero would do.
const BEYOND_API_LIMIT: Span = Span::secs(1);
/// The calm time after an upgrade whose requests count for a percentage in `max_lost`. The default of `limits.tail`.
const JUDGED_TAIL: Span = Span::secs(60);

impl Simulation {
    /// When to stop a run whose upgrade ended at `upgrade_end`, unless the cluster changes before that.
    ///
    /// The tail follows the upgrade and the last fault. A cluster that may still recover gets longer. Clients prolong
    /// the run only if their downtime is limited, so that adding one does not change what the cluster does.
    pub(in crate::sim) fn stop_time(&self, scenario: &Scenario, upgrade_end: Time) -> Time {
        let is_harmed = self.is_failing() || !self.is_available();
        // Waiting for a repair beyond the time limit leaves a run undecided, which only harm justifies.
        let deadline = if is_harmed { Time::NEVER } else { Time::ZERO + scenario.spec.horizon };
        let repair = self.faults.last_repair(&self.world, |at| at + scenario.spec.tail <= deadline);
        let calm_from = upgrade_end.max(repair.unwrap_or(Time::ZERO));
        let recovery = if let Some(deadline) = self.open_rollouts().max() {
            calm_from.max(self.statistics.last_ready) + deadline + self.stall_timeout
        } else if self.has_open_end(scenario) {
            // Pods that start one after another can take longer than any one timeout.
            calm_from.max(self.statistics.last_progress) + self.stall_timeout
        } else if !self.is_available() || self.is_scaling() {
            calm_from + self.stall_timeout
        } else {
            repair.filter(|_| is_harmed).map_or(self.statistics.last_ready, |at| at + self.stall_timeout)
        };
        let api_verdict = self.api_verdict_time(scenario).unwrap_or(Time::ZERO);
        let settled = recovery.max(calm_from + scenario.spec.tail).max(api_verdict).max(self.reaction_time());
        let settled = settled.max(self.task_deadline());
        let overdue =
            self.monitors.as_ref().and_then(|monitors| monitors.deadline(scenario, &self.world, &self.statistics));
        // An overdue invariant gets time to recover, so that the measured duration does not depend on its limit.
        overdue.map_or(settled, |overdue| settled.max(overdue).max(calm_from + self.stall_timeout))
    }

    /// When the tasks that a successful upgrade has left in terminating pods are either finished or killed.
    fn task_deadline(&self) -> Time {
        if !matches!(self.actors.upgrade_result(), Some(Ok(()))) {
            return Time::ZERO;
        }
        let store = self.world.store();
        let busy = self.world.spec().apps.entries().filter(|(_, app)| app.task_time.is_some());
        let pods = busy.flat_map(|(app, _)| store.pods_of(app)).map(|pod| store.pods().now(*pod));
        pods.filter_map(|pod| Some(pod.deleting? + pod.grace + JUDGED_TAIL)).max().unwrap_or(Time::ZERO)
    }

    /// Until when the reaction to the last injection or repair is simulated, even if no harm shows yet. A stated
    /// invariant may count what Kubernetes does much later about a permanent fault, such as evicting pods.
    fn reaction_time(&self) -> Time {
        if !self.faults.has_injected() {
            return Time::ZERO;
        }
        let spec = self.world.spec();
        let delay = if self.monitors.is_some() && self.faults.has_permanent() { self.stall_timeout } else { spec.tail };
        (self.faults.last_activity_at() + delay).min(Time::ZERO + spec.horizon)
    }

    /// Whether requests to the API or to a quorum can fail now.
    fn is_failing(&self) -> bool {
        let figures = &self.statistics;
        let outages = [figures.api_gone, figures.api_degraded, figures.quorum.broken];
        self.lacks_app_quorum() || outages.iter().any(|outage| outage.is_true())
    }

    fn lacks_app_quorum(&self) -> bool {
        self.statistics.replicated_apps.0.values().any(|history| history.without_quorum.is_true())
    }

    /// Whether a fault lasts beyond `end`, and has put clients at risk since the upgrade ended.
    pub(in crate::sim) fn has_harm_after(&self, end: Time) -> bool {
        let is_active = self.faults.last_repair(&self.world, |_| true).is_some_and(|at| at > end);
        is_active && (self.was_exposed_late() || self.statistics.exposed.is_open())
    }

    fn was_exposed_late(&self) -> bool {
        self.statistics.last_exposed + self.world.spec().tail > self.faults.closes_at
    }

    /// Whether a permanent fault, or an application that stays down, still uses up what the objective allows, so that a
    /// longer run could exceed it.
    pub(in crate::sim) fn has_endless_harm(&self, scenario: &Scenario) -> bool {
        let is_degraded = self.faults.has_permanent() && self.statistics.api_degraded.is_true();
        self.has_endless_risk() && has_error_budget(scenario)
            || is_degraded && scenario.criteria.objective.max_api_degraded.is_some()
    }

    /// Whether a permanent fault, or an application that stays down, still puts requests at risk.
    pub(in crate::sim) fn has_endless_risk(&self) -> bool {
        if !self.faults.has_permanent() {
            return self.is_application_down() && self.statistics.exposed.is_open();
        }
        let recurs = self.was_exposed_late() && self.faults.flaps_forever(&self.world);
        recurs || self.statistics.exposed.is_open()
    }

    /// Whether downtime still grows. A proof compares its faults with control runs instead.
    pub(in crate::sim) fn has_open_downtime(&self, scenario: &Scenario) -> bool {
        scenario.criteria.injected_faults == 0 && self.statistics.exposed.is_open()
    }

    /// Whether `kubectl scale` has left pods starting or terminating, which can still lose requests.
    fn is_scaling(&self) -> bool {
        let spec = self.world.spec();
        let is_unsettled = |app: AppId| {
            availability::scaled_by_hand(&self.statistics, spec, app).is_some_and(|(replicas, _)| {
                let pods = self.world.store().pods_of(app).len();
                self.statistics.apps[app].healthy != replicas || pods != replicas as usize
            })
        };
        self.actors.runbook().is_some() && spec.apps.ids().any(is_unsettled)
    }

    /// The progress deadline of each Deployment whose pod template a runbook has changed or restarted, and that still
    /// has other pods than it should.
    fn open_rollouts(&self) -> impl Iterator<Item = Span> {
        let store = self.world.store();
        let changes =
            store.revision_log().iter().flat_map(|(index, _)| &self.world.spec().revisions.steps[*index].apps);
        let is_open = move |app: &AppId| {
            let deployment = store.deployments().now(*app);
            let mut pods = store.pods_of(*app).iter().map(|pod| store.pods().now(*pod));
            !deployment.stalls
                && pods.any(|pod| !pod.is_healthy() || store.sets().now(pod.set).template != deployment.template)
        };
        let apps = changes.filter(|change| change.template.is_some()).map(|change| change.app);
        let restarts = self.workload_commands().iter().filter(|command| self.restarts_deployment(command));
        let apps = apps.chain(restarts.map(|command| command.app));
        apps.filter(is_open).map(|app| self.world.spec().apps[app].rollout.progress_deadline)
    }

    fn awaits_end(&self) -> bool {
        self.monitors.as_ref().is_some_and(|monitors| monitors.awaits_end)
    }

    fn awaits_nodes(&self) -> bool {
        self.monitors.as_ref().is_some_and(|monitors| monitors.awaits_nodes)
    }

    fn awaits_serving(&self) -> bool {
        self.monitors.as_ref().is_some_and(|monitors| monitors.awaits_serving)
    }

    /// Whether the verdict may depend on pods that return late, or on nodes that are launched for them.
    fn awaits_pods(&self, scenario: &Scenario) -> bool {
        scenario.criteria.max_duration.is_some() || self.monitors.is_some()
    }

    /// Whether the verdict depends on how long a replicated application stays without its quorum or leader.
    fn awaits_applications(&self, scenario: &Scenario) -> bool {
        let has_applications = !self.statistics.replicated_apps.0.is_empty();
        has_applications && (tolerates_quorum_loss(scenario) || has_error_budget(scenario))
    }

    fn is_application_down(&self) -> bool {
        self.lacks_app_quorum() || self.lacks_app_leader()
    }

    fn lacks_app_leader(&self) -> bool {
        self.statistics.replicated_apps.0.values().any(|history| history.leaderless.is_true())
    }

    /// Whether an invariant may count an election that is still to come, or a node that has yet to register.
    fn has_pending_count(&self) -> bool {
        let nodes = self.world.store().nodes();
        let mut instances = self.world.cloud().instances().entries();
        self.monitors.is_some()
            && (self.lacks_app_leader() || instances.any(|(node, it)| it.running && !nodes.now(node).exists))
    }

    /// Whether the verdict depends on a quorum, pods or nodes that may still come or go. No bound of an invariant is
    /// consulted, so that the final value does not depend on it.
    fn has_open_end(&self, scenario: &Scenario) -> bool {
        if self.awaits_applications(scenario) && self.is_application_down() || self.has_pending_count() {
            return true;
        }
        if (self.is_sequel || scenario.criteria.allowances.is_set()) && self.has_open_downtime(scenario) {
            return true;
        }
        if !self.awaits_pods(scenario) {
            return false;
        }
        let view = view(&self.world, &self.statistics);
        let cluster = Target::Cluster.into();
        if view.read(Measure::UnavailablePods, cluster) > 0 {
            return true;
        }
        if !self.awaits_end() {
            return false;
        }
        let leftovers = [Measure::UnreadyNodes, Measure::CordonedNodes, Measure::ExtraNodes];
        let is_short = |measure| view.read(measure, cluster) < view.total(measure, cluster);
        leftovers.into_iter().any(|measure| view.read(measure, cluster) > 0)
            || is_short(Measure::EtcdMembersUp)
            || self.awaits_nodes() && is_short(Measure::ReadyNodes)
            || self.awaits_serving() && is_short(Measure::ServingPods)
    }

    /// When an API outage that follows a fault, and still lasts, exceeds its limit.
    fn api_verdict_time(&self, scenario: &Scenario) -> Option<Time> {
        let (start, _) = self.statistics.api_gaps.last().filter(|(_, end)| end.is_none())?;
        let limit = scenario.criteria.objective.max_api_gap.filter(|_| self.faults.has_injected())?;
        Some(start.at + limit + BEYOND_API_LIMIT)
    }

    /// The part of `sent` to which a percentage in `max_lost` refers. It omits the calm time of a long tail, or of a
    /// wait for a window, for a fault to end or for the cluster to settle, because a longer run would otherwise
    /// allow more losses.
    pub(in crate::sim) fn judged_requests(&self, scenario: &Scenario, sent: u64) -> u64 {
        let end = self.world.now();
        let repair = self.faults.last_repair(&self.world, |_| true).unwrap_or(Time::ZERO);
        let extra_tail = scenario.spec.tail.saturating_sub(JUDGED_TAIL);
        let may_wait = self.awaits_pods(scenario) || self.awaits_applications(scenario) || !extra_tail.is_zero();
        let is_prolonged = may_wait || repair.max(self.reaction_time()) > self.faults.closes_at;
        let idle = scenario.plan.strategy.idle_time();
        let judged = if is_prolonged && !self.statistics.exposed.is_open() {
            (self.faults.closes_at - extra_tail).max(self.statistics.last_exposed).min(end)
        } else {
            end
        };
        let judged = judged.since(Time::ZERO + idle).saturating_sub(self.window_wait(scenario));
        (u128::from(sent) * u128::from(judged.as_nanos()) / u128::from(end.nanos().max(1))) as u64
    }

    /// The time in which the window was closed and no step ran.
    fn window_wait(&self, scenario: &Scenario) -> Span {
        if !scenario.spec.has_window || scenario.criteria.objective.max_lost_share.is_none() {
            return Span::ZERO;
        }
        let upgrade = Period { from: Time::ZERO + scenario.plan.strategy.start(), to: self.statistics.last_progress };
        let window = scenario.plan.strategy.window();
        pool_times::measure(&self.statistics.steps, &Waits::default(), upgrade, window, &self.world).closed
    }
}

/// Whether the objective allows some harm to clients, but not any amount.
pub(in crate::sim) fn has_error_budget(scenario: &Scenario) -> bool {
    scenario.criteria.objective.max_exposed > Some(Span::ZERO)
        || scenario.criteria.objective.max_lost > Some(0)
        || scenario.criteria.objective.max_lost_share.is_some()
        || scenario.limits_workloads()
}

/// Whether the objective allows some losses of quorum, each of which must end.
fn tolerates_quorum_loss(scenario: &Scenario) -> bool {
    scenario.criteria.objective.quorum_breaks > Some(0)
}
