//! What a replicated application needs to keep its quorum if a node or a zone fails during a drain.

use super::Remedy;
use super::change::{Change, SettingChange};
use super::scenario_index::ScenarioIndex;
use super::tolerance::spelled;
use crate::base::words::listed;
use crate::base::{Collect, VecSet};
use crate::world::ids::AppId;
use crate::world::spec::app::Spread;
use crate::world::spec::operators::{FailureDomain, ReplicatedApp};

/// The members that are down at once: one that is drained, and one that fails.
const MEMBERS_DOWN: u32 = 2;
/// The fewest voters that keep a majority with two of them down.
const FAULT_TOLERANT_VOTERS: u32 = 2 * MEMBERS_DOWN + 1;
/// The fewest zones of which each can hold a minority of the voters.
const MIN_VOTER_ZONES: u32 = 3;

/// The fewest evenly spread voters that keep a majority without one zone and one more voter.
fn voters_for(zones: u32) -> Option<u32> {
    let keeps_majority = |voters: &u32| voters - voters.div_ceil(zones) - 1 > voters / 2;
    (zones >= MIN_VOTER_ZONES).then(|| (FAULT_TOLERANT_VOTERS..).find(keeps_majority))?
}

impl ScenarioIndex<'_> {
    /// The number of zones in which these workloads can run.
    fn zone_count(&self, apps: &[AppId]) -> u32 {
        let spec = &self.scenario.spec;
        let layout = &self.scenario.spec.layout;
        let mut zones = VecSet::new();
        for pool in spec.pools.ids() {
            let nodes = layout.initial_node_locations(spec, Some(pool));
            let usable = nodes.filter(|node| apps.iter().any(|app| layout.node_allows_workload(spec, *app, *node)));
            zones.extend(usable.map(|node| node.zone));
        }
        zones.len() as u32
    }

    /// Whether one zone must hold more voters or copies than an application that spreads over zones can do without.
    pub(crate) fn lacks_zones(&self, application: &ReplicatedApp) -> bool {
        let lacks_votes = !application.voters.is_empty() && self.zone_count(&application.voters) < MIN_VOTER_ZONES;
        let lacks_copies = self.zone_count(&application.members) <= application.min_in_sync;
        application.failure_domain == FailureDomain::Zone && (lacks_votes || lacks_copies)
    }

    /// Names only what the application lacks.
    pub(crate) fn spare_member_remedy(&self, application: &ReplicatedApp) -> Remedy {
        let spec = &self.scenario.spec;
        let down = self.down_at_once();
        let is_short = |tolerated: Option<u32>| tolerated.is_some_and(|members| members < down);
        let voters = is_short(application.tolerated_voter_failures(spec)).then(|| self.voters_needed());
        let copies = is_short(application.max_out_of_sync(spec)).then(|| application.min_in_sync + down);
        let wanted = |app: AppId| {
            let as_voter = voters.filter(|_| application.voters == [app]);
            let as_member = copies.filter(|_| application.members == [app]);
            as_voter.max(as_member).unwrap_or_default().max(self.app(app).replicas)
        };
        let mut changes = Vec::from_iter(copies.and_then(|copies| self.copies_change(application, copies)));
        let (mut limits, mut spreads) = (Vec::new(), Vec::new());
        for app in application.workloads() {
            let growth = self.members_change(&[app], wanted(app));
            let replicas = if growth.is_some() { wanted(app) } else { self.app(app).replicas };
            changes.extend(growth);
            changes.extend(self.nodes_for_members_change(app, replicas));
            limits.extend(self.one_eviction_changes(app, replicas, application));
            spreads.extend(self.anti_affinity_change(app));
        }
        let steps = [
            voters.map(|voters| format!("run {} members", spelled(voters))),
            copies.map(|copies| format!("keep {} copies of the data", spelled(copies))),
            (!limits.is_empty()).then(|| "let drains evict only one member at a time".to_owned()),
            (!spreads.is_empty()).then(|| "run each member on its own node".to_owned()),
        ];
        let steps = steps.into_iter().flatten().collect_vec();
        let last_resort = "let drains wait until all members are in sync";
        Remedy::default()
            .in_words(if steps.is_empty() { last_resort.to_owned() } else { listed(&steps) })
            .with_best_practice_changes(changes.into_iter().chain(limits))
            .with_alternative(spreads)
    }

    /// Adds a node for each added member, if each needs its own and there are too few.
    fn nodes_for_members_change(&self, app: AppId, members: u32) -> Option<SettingChange> {
        let spec = &self.scenario.spec;
        let added = members - self.app(app).replicas;
        let pools = spec.pools.entries().filter(|(id, _)| spec.layout.node_group_allows_workload(spec, app, Some(*id)));
        let pools = pools.map(|(_, pool)| pool).collect_vec();
        let nodes: u32 = pools.iter().map(|pool| pool.count).sum();
        if self.app(app).spread != Spread::OnePerHost || added == 0 || nodes >= members {
            return None;
        }
        let pool = pools.first()?;
        let count = pool.count + added;
        let summary = format!("{count} nodes in node pool {}", pool.name);
        Some(Change::NodeCount(pool.name.to_string(), count.into()).described(summary))
    }

    /// The changes with which drains evict one of `replicas` members at a time. An unchanged `minAvailable` would let
    /// them evict every added member too.
    fn one_eviction_changes(&self, app: AppId, replicas: u32, application: &ReplicatedApp) -> Vec<SettingChange> {
        let added = replicas - self.app(app).replicas;
        let is_unbounded = self.pdbs(app).is_empty() && !application.delays_shutdown_until_safe;
        if self.has_operator_pdb(app) || self.app(app).is_daemon() {
            return Vec::new();
        }
        if is_unbounded && application.workloads().count() == 1 {
            return Vec::from_iter(self.inline_pdb_change(app, None));
        }
        let mut changes = Vec::new();
        for &pdb in self.pdbs(app) {
            let pods: u32 = pdb.apps.iter().map(|app| self.app(*app).replicas).sum();
            if pdb.rule.counts(pods + added).evictable <= 1 {
                continue;
            }
            match self.is_inline_pdb(app, pdb) {
                true => changes.extend(self.inline_pdb_change(app, Some(pdb))),
                false => changes.push(self.standalone_pdb_change(pdb)),
            }
        }
        changes
    }

    pub(crate) fn quorum_zones_remedy(&self, application: &ReplicatedApp) -> Remedy {
        let needs = [self.voter_zone_advice(application), self.copy_zone_advice(application)];
        let needs = needs.into_iter().flatten().collect_vec();
        match needs.is_empty() {
            true => Remedy::with_only_manual_steps("spread the members evenly over the zones, and drain one at a time"),
            false => Remedy::with_only_manual_steps(needs.join("; also ")),
        }
    }

    fn voter_zone_advice(&self, application: &ReplicatedApp) -> Option<String> {
        let voters: u32 = application.voters.iter().map(|app| self.app(*app).replicas).sum();
        let zones = self.zone_count(&application.voters).max(1);
        if voters == 0 || voters - voters.div_ceil(zones) > voters / 2 + 1 {
            return None;
        }
        let zones = zones.clamp(MIN_VOTER_ZONES, FAULT_TOLERANT_VOTERS);
        let larger = voters_for(zones).filter(|_| zones < FAULT_TOLERANT_VOTERS);
        let larger = larger.map(|needed| format!(", or {needed} evenly over {zones} zones")).unwrap_or_default();
        Some(format!(
            "spread five members over five zones{larger}, so that a majority remains if a zone fails while a member \
             in another is drained"
        ))
    }

    fn copy_zone_advice(&self, application: &ReplicatedApp) -> Option<String> {
        let needed = application.min_in_sync + MEMBERS_DOWN;
        let is_by_zone = application.failure_domain == FailureDomain::Zone;
        let copies = application.data_copy_count(&self.scenario.spec).min(self.zone_count(&application.members));
        if application.min_in_sync == 0 || is_by_zone && copies >= needed {
            return None;
        }
        let key = if is_by_zone { "" } else { " (replication.failure_domain = \"zone\")" };
        Some(format!(
            "keep {needed} copies of the data in {needed} zones{key}, so that writes continue if a zone fails while a \
             member in another is drained"
        ))
    }
}
