//! Suggested changes that let an upgrade tolerate faults. Their words name only what the scenario lacks.

use super::Remedy;
use super::change::{Change, SettingChange};
use super::scenario_index::ScenarioIndex;
use super::tool::ToolAdjustment;
use super::workload_change::{ManifestChange, SpreadTopology};
use crate::base::words::listed;
use crate::base::{Collect, Span};
use crate::world::ids::AppId;
use crate::world::spec::app::Spread;
use crate::world::spec::cluster::{HealthCheck, OnDown};

/// The fewest etcd members that keep quorum if one member is being upgraded and another fails.
pub(super) const FAULT_TOLERANT_ETCD_SIZE: u32 = 5;
/// The preStop sleep durations to try as fixes, in seconds. 60 s covers either a controller manager failover (about 25
/// s) or the detection of a dead API server connection (45 s). 90 s covers both in a row.
const PRE_STOP_SLEEPS_TO_TRY_S: [u64; 2] = [60, 90];

/// A count in words. Digits in a fix are for the values that a test has confirmed.
pub(super) fn spelled(count: u32) -> String {
    const WORDS: [&str; 10] = ["two", "three", "four", "five", "six", "seven", "eight", "nine", "ten", "eleven"];
    let word = count.checked_sub(2).and_then(|position| WORDS.get(position as usize));
    word.map_or_else(|| count.to_string(), |word| (*word).to_owned())
}

impl ScenarioIndex<'_> {
    /// The most pods or members that are down at once: one for the upgrade, and one for each fault of a proof.
    pub(super) fn down_at_once(&self) -> u32 {
        1 + self.scenario.criteria.injected_faults.max(1)
    }

    /// The fewest voters that keep a majority with [`Self::down_at_once`] of them down.
    pub(super) fn voters_needed(&self) -> u32 {
        2 * self.down_at_once() + 1
    }

    fn etcd_size(&self) -> u32 {
        let spec = &self.scenario.spec;
        spec.layout.etcd_pool.map_or(spec.control_plane.replicas, |pool| spec.pools[pool].count)
    }

    pub(crate) fn restarts_half_of_etcd(&self) -> bool {
        self.scenario.plan.strategy.descriptor().restarts_half_of_etcd
    }

    /// No setting changes how many members the tool restarts, and an upgrade of etcd by other means is not simulated.
    pub(crate) fn half_restarted_etcd_remedy(&self) -> Remedy {
        let needed = self.voters_needed();
        let grow = if self.etcd_size() < needed {
            format!("run {} etcd members; also ", spelled(needed))
        } else {
            String::new()
        };
        Remedy::with_only_manual_steps(format!(
            "{grow}upgrade etcd beforehand, one member at a time, and pin that version (cluster.etcd.version)"
        ))
    }

    /// The remedy for etcd losing quorum when a member fails during the upgrade.
    pub(crate) fn etcd_quorum_loss_remedy(&self) -> Remedy {
        let needed = self.voters_needed();
        let is_small = self.etcd_size() < needed;
        let is_stacked = self.scenario.spec.layout.etcd_pool.is_none();
        let mut one_at_a_time = self.tool_setting_changes_for(ToolAdjustment::OneControlPlaneNodeAtATime);
        one_at_a_time.retain(|_| is_stacked);
        let members = if is_stacked { "control-plane nodes" } else { "etcd members" };
        let grow = format!("run {} {members}", spelled(needed));
        let words = match (is_small, one_at_a_time.is_empty()) {
            (true, true) => format!("{grow}, so that a majority remains with {} down", spelled(needed / 2)),
            (true, false) => format!("{grow}, and upgrade one at a time"),
            (false, false) => "upgrade one control-plane node at a time".to_owned(),
            (false, true) => "take no etcd member down while another is down".to_owned(),
        };
        Remedy::default()
            .in_words(words)
            .with_best_practice_changes(self.control_plane_size_change(needed).filter(|_| is_stacked))
            .with_best_practice_changes(one_at_a_time)
    }

    /// The steps that the workload lacks to keep a pod through a drain and a fault.
    fn missing_spares(&self, app: AppId) -> Vec<String> {
        let spec = self.app(app);
        let needed = self.down_at_once() + 1;
        let is_limited = self.pdbs(app).iter().any(|pdb| self.scenario.evictions_allowed(pdb) <= 1);
        let evicts_several = !is_limited && !spec.is_daemon() && !self.has_operator_pdb(app);
        let domains = [self.node_spread_change(app).map(|_| "nodes"), self.zone_spread_change(app).map(|_| "zones")];
        let domains = domains.into_iter().flatten().collect_vec();
        let steps = [
            (self.service_replicas(app) < needed).then(|| format!("run at least {} replicas", spelled(needed))),
            (!domains.is_empty()).then(|| format!("spread the pods across {}", listed(&domains))),
            evicts_several.then(|| "let drains evict only one pod at a time".to_owned()),
        ];
        steps.into_iter().flatten().collect_vec()
    }

    /// The remedy for harm that one of the scenario's own faults does with any plan.
    pub(crate) fn injected_fault_remedy(&self, app: AppId) -> Remedy {
        let steps = [vec!["retry in clients".to_owned()], self.missing_spares(app)].concat();
        Remedy::with_only_manual_steps(format!("{}. No upgrade setting prevents this", listed(&steps)))
    }

    /// The remedy for a workload whose last pods fail while a drain has removed another pod.
    pub(crate) fn spare_replica_remedy(&self, app: AppId) -> Remedy {
        let is_short = self.app(app).replicas <= self.down_at_once();
        let steps = self.missing_spares(app);
        Remedy::default()
            .in_words(if steps.is_empty() { "run more replicas".to_owned() } else { listed(&steps) })
            .with_best_practice_changes(self.one_more_replica_changes(app).into_iter().filter(|_| is_short))
            .with_best_practice_changes(self.missing_best_practices(app))
            .with_alternative(self.tighter_pdb_changes(app))
            .with_alternative(self.node_spread_change(app))
            .with_alternative(self.zone_spread_change(app))
            .with_each_as_alternative(self.tool_setting_changes_for(ToolAdjustment::OneWorkerAtATime))
            .with_each_as_alternative(self.tool_setting_changes_for(ToolAdjustment::Surge))
            .with_alternative(self.one_more_replica_changes(app))
    }

    /// The remedy for a drained pod that exits while a fault delays endpoint updates.
    pub(crate) fn longer_pre_stop_remedy(&self, app: AppId) -> Remedy {
        let next = PRE_STOP_SLEEPS_TO_TRY_S.into_iter().find(|seconds| Span::secs(*seconds) > self.app(app).pre_stop);
        let plane = &self.scenario.spec.control_plane;
        let last_resort = match !plane.managed && plane.load_balancer.on_down == OnDown::Keep {
            true => "make the API load balancer close connections to unhealthy API servers, and retry in clients",
            false => "retry in clients",
        };
        Remedy::or_else(last_resort)
            .with_best_practice_changes(next.into_iter().flat_map(|seconds| self.pre_stop_changes(app, seconds)))
            .with_alternative(self.control_plane_size_change(FAULT_TOLERANT_ETCD_SIZE))
    }

    /// The fix for an upgrade that delays the detection of an injected fault, or the recovery from it.
    pub(crate) fn slow_recovery_remedy(&self, app: AppId) -> Remedy {
        let more_nodes = self.control_plane_size_change(self.voters_needed());
        let plane_pace = self.tool_setting_changes_for(ToolAdjustment::OneControlPlaneNodeAtATime);
        let worker_pace = self.tool_setting_changes_for(ToolAdjustment::OneWorkerAtATime);
        let is_parallel = !plane_pace.is_empty() || !worker_pace.is_empty();
        let words = match (more_nodes.is_some(), is_parallel) {
            (true, true) => "run more control-plane nodes, and upgrade fewer nodes at a time",
            (true, false) => "run more control-plane nodes",
            (false, true) => "upgrade fewer nodes at a time",
            (false, false) if self.scenario.criteria.injected_faults > 1 => "retry in clients",
            (false, false) => "retry in clients, or set a risk budget with --max-chance",
        };
        Remedy::default()
            .in_words(words)
            .with_alternative(more_nodes)
            .with_each_as_alternative(plane_pace)
            .with_each_as_alternative(worker_pace)
            .with_alternative(self.one_more_replica_changes(app))
    }

    /// The remedy for kubelets that miss their heartbeats because they stay connected to a failed API server.
    pub(crate) fn api_failover_remedy(&self) -> Remedy {
        let plane = &self.scenario.spec.control_plane;
        if plane.managed {
            return Remedy::with_only_manual_steps(
                "none, because the provider runs the API load balancer. Retry in clients",
            );
        }
        let summary = "/readyz as the API load balancer's health check";
        let check = Change::ApiReadinessCheck.described(summary);
        let summary = "closing connections to unhealthy API servers";
        let cut = Change::ApiConnectionCut.described(summary);
        Remedy::default()
            .with_best_practice_changes((plane.load_balancer.check != HealthCheck::Readyz).then_some(check))
            .with_best_practice_changes((plane.load_balancer.on_down == OnDown::Keep).then_some(cut))
    }

    /// Allows one eviction at a time, if the workload's PDB allows so many that only one pod is left.
    fn tighter_pdb_changes(&self, app: AppId) -> Vec<SettingChange> {
        let &[pdb] = self.pdbs(app) else { return Vec::new() };
        let allowed = self.scenario.evictions_allowed(pdb);
        if allowed <= 1 || allowed.saturating_add(1) < self.app(app).replicas {
            Vec::new()
        } else if self.is_inline_pdb(app, pdb) {
            Vec::from_iter(self.inline_pdb_change(app, Some(pdb)))
        } else {
            self.standalone_pdb_changes(app)
        }
    }

    fn zone_spread_change(&self, app: AppId) -> Option<SettingChange> {
        let spec = self.app(app);
        let has_zones = self.scenario.spec.pools.iter().any(|pool| pool.runs_apps && pool.zones > 1);
        let applies = has_zones && !spec.is_daemon() && !matches!(spec.spread, Spread::Zones(_) | Spread::OnePerHost);
        applies
            .then(|| self.workload_change(app, ManifestChange::Spread(SpreadTopology::Zones), "spreading across zones"))
    }
}
