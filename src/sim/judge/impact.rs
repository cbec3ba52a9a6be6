//! Measures how a run affected clients: outages and time at risk of dropping requests. `rollproof prove` compares these
//! with runs that have the same faults but no upgrade.

use crate::base::{Collect, Span, VecMap};
use crate::observe::figures::StepSpan;
use crate::observe::figures::failovers::ControlPlaneFailover;
use crate::sim::result::workloads::{ClientDisruption, RunClientImpact};
use crate::sim::simulation::Simulation;
use crate::world::ids::{AppId, GroupId};
use crate::world::messages::fact::UpgradeUnit;

/// How long after the last control-plane step a leader failover or API reconnection can still begin because of that
/// step. An estimate: the longest graceful shutdown of an API server.
const FAILOVER_ATTRIBUTION_WINDOW: Span = Span::secs(60);

impl Simulation {
    /// Attributes a client group's request failures to the workload that it calls, or to cluster DNS if that was down.
    fn attribute_failures(
        &self,
        group: GroupId,
        mut harm: ClientDisruption,
        workloads: &mut VecMap<AppId, ClientDisruption>,
    ) {
        let (spec, servers) = (self.world.spec(), &self.world.spec().network.dns_apps);
        let called = spec.groups[group].app;
        let outages = || self.world.traffic().dns_outages_of(group, spec, self.world.now());
        if let Some((&dns, longest)) = servers.first().zip(outages().max()).filter(|_| !servers.contains(&called)) {
            let of_dns = ClientDisruption {
                time_at_risk: harm.time_at_risk.min(outages().sum()),
                longest_outage: harm.longest_outage.min(longest),
                downtime: harm.downtime.min(outages().sum()),
            };
            workloads.entry(dns).or_default().merge_max(of_dns);
            harm.time_at_risk -= of_dns.time_at_risk;
            harm.downtime -= of_dns.downtime;
            harm.longest_outage = if harm.longest_outage > longest { harm.longest_outage } else { Span::ZERO };
        }
        if harm != ClientDisruption::default() {
            workloads.entry(called).or_default().merge_max(harm);
        }
    }

    /// Collects each workload's time at risk and longest outage in a finished run, with the failovers and faults that
    /// may explain them.
    pub(in crate::sim) fn collect_client_impact(&self) -> RunClientImpact {
        let now = self.world.now();
        let mut workloads: VecMap<AppId, ClientDisruption> = VecMap::new();
        for (group, ledger) in self.world.traffic().ledgers().entries() {
            let downtime = Span::from_secs_f64(self.world.traffic().downtime(group).seconds());
            let harm =
                ClientDisruption { time_at_risk: ledger.exposed, longest_outage: ledger.longest_outage, downtime };
            if harm != ClientDisruption::default() {
                self.attribute_failures(group, harm, &mut workloads);
            }
        }
        // The failovers and fault injections below serve only to explain disrupted clients. Skip collecting them if no
        // client was disrupted and the caller needs only totals.
        if self.totals_only && workloads.is_empty() {
            return RunClientImpact::default();
        }
        let is_control_plane = |step: &&StepSpan| match step.unit {
            UpgradeUnit::Node(node) => self.world.cloud().instances()[node].master.is_some(),
            UpgradeUnit::Masters => true,
            UpgradeUnit::Pool(_) | UpgradeUnit::Cluster => false,
        };
        let steps = self.statistics.steps.iter().filter(is_control_plane).collect_vec();
        let is_planned = |failover: &&ControlPlaneFailover| {
            steps.iter().any(|step| {
                (step.start..=step.end.unwrap_or(now) + FAILOVER_ATTRIBUTION_WINDOW).contains(&failover.from)
            })
        };
        let injections = self.statistics.pod_removals.injections.iter();
        RunClientImpact {
            workloads,
            at_risk_until: self.statistics.exposed.last_interval_end(now),
            failovers: self.statistics.failovers.completed.iter().filter(is_planned).copied().collect_vec(),
            hit_pod_deleted: self.faults.hit_pod.and_then(|pod| self.world.store().pods().now(pod).deleting),
            fault_injections: injections.map(|(fault, first)| (*fault, first.at)).collect_vec(),
        }
    }
}
