//! Merges `[cluster]` and `[pool.NAME]` of the facts file.
//!
//! A fact replaces a guess. If it differs from a value of the input, one of the two is out of date, so the input
//! applies and the fact becomes a gap.

use super::conflicts::Conflicts;
use crate::base::{Collect, Version};
use crate::import::cluster::defaults::capacity::NodeProvider;
use crate::import::cluster::defaults::{ASSUMED_CONTROL_PLANE_NODES, AUTOSCALER_ACTOR};
use crate::import::cluster::pool::{Format, NodePool};
use crate::import::cluster::readers::facts::read_pool;
use crate::import::cluster::readers::provider::tool_from_version;
use crate::import::cluster::stated::{ClusterFacts, PoolFacts, Provider, Stated, Statements};
use crate::import::cluster::{Cluster, UpgradeTool};
use crate::import::objects::Object;
use crate::import::output::basis::Basis;
use crate::import::output::gaps::UnsimulatedInput;
use crate::import::output::tables::{Origin, ScenarioTable, TomlLine, ValueWithOrigin};
use crate::import::syntax::tree::Location;
use crate::strategy::catalog;

impl Cluster {
    /// Merges everything but the strategies' settings.
    pub(in crate::import::cluster) fn merge_facts(&mut self, objects: &[Object<'_>], request: &Statements<'_>) {
        let mut versions = request.versions();
        self.strategy = self.strategy.take().or_else(|| versions.find_map(|it| tool_from_version(it, "the version")));
        let Some(facts) = request.facts else { return };
        let conflicts = &mut Conflicts::default();
        conflicts.fill("cluster.name", &mut self.name, facts.name.clone().map(Stated::with_origin));
        self.merge_versions(facts, request, conflicts);
        let provider = self.merge_provider(facts, conflicts);
        self.merge_control_plane(facts, provider, conflicts);
        for line in &facts.lines {
            conflicts.add_line("cluster", &mut self.settings, line.clone());
        }
        let nodes = match provider {
            Some(Provider::Eks) => NodeProvider::eks(objects),
            Some(Provider::Gke) => NodeProvider::Gke,
            Some(Provider::Aks) => NodeProvider::Aks { version: Some(request.start_version(self).value) },
            Some(Provider::SelfHosted) | None => NodeProvider::Other,
        };
        if let ([inferred], [only]) = (&mut self.pools[..], &facts.pools[..])
            && inferred.format == Format::Pods
        {
            inferred.name.clone_from(&only.name.value);
            inferred.defined_at = Some(only.name.location);
            inferred.format = Format::Facts;
        }
        self.merge_pools(facts.pools.iter().map(|pool| read_pool(pool, nodes)).collect_vec(), conflicts);
        self.unsimulated_inputs.append(&mut conflicts.0);
    }

    /// Adds the strategies' settings to `table`, the `[strategy]` of the strategy `chosen`, and to the node pools.
    pub(in crate::import) fn merge_strategy_facts(
        &mut self,
        facts: &ClusterFacts,
        chosen: &str,
        table: &mut ScenarioTable,
    ) {
        let conflicts = &mut Conflicts::default();
        for fact in &facts.pools {
            if let Some(pool) = self.pools.iter_mut().find(|pool| pool.is_named(&fact.name.value)) {
                pool.merge_strategy(fact, table, conflicts);
            }
        }
        if let Some(line) = &facts.autoscaler {
            let name = AUTOSCALER_ACTOR.into();
            match (self.actor_tables.iter_mut().find(|actor| actor.value("name") == Some(&name)), &line.origin) {
                (Some(actor), _) => conflicts.add_line("cluster.autoscaler", &mut actor.lines, line.clone()),
                (None, Origin::Taken(at)) => table.add_unsupported_field(&line.key, "no node pool autoscales", *at),
                (None, Origin::Guessed(..) | Origin::Asked(_)) => {}
            }
        }
        let known = catalog::find(chosen).map_or(&[][..], |strategy| strategy.entry.settings);
        let is_from_flag = table.find_line_by_key("name").is_some_and(|line| matches!(line.origin, Origin::Asked(_)));
        for line in &facts.strategy.settings {
            if known.iter().any(|setting| setting.key == line.key) {
                conflicts.add_line("cluster.strategy", &mut table.lines, line.clone());
            } else if let Origin::Taken(location) = line.origin {
                let key = format!("cluster.strategy.{}", line.key);
                if is_from_flag {
                    table.unused.push(format!("`{key}` (not applicable to {chosen})"));
                    continue;
                }
                let message = format!("`{key}` is not used, because strategy `{chosen}` has no such setting");
                let fix = format!("state the strategy's `name`, or use a setting that `rollproof show {chosen}` lists");
                conflicts.0.push(UnsimulatedInput::for_unused_fact(&key, message, &fix, location));
            }
        }
        self.unsimulated_inputs.append(&mut conflicts.0);
    }

    fn merge_versions(&mut self, facts: &ClusterFacts, request: &Statements<'_>, conflicts: &mut Conflicts) {
        let release = |version: Version| (version.major, version.minor);
        let found = request.start_version(self);
        match (facts.from, facts.to) {
            _ if request.start_version.is_some() => {}
            (Some(from), _) if !found.is_read() => {
                self.version = Some(ValueWithOrigin::from_input(from.value, from.location));
            }
            // Providers install patch releases by themselves.
            (Some(from), _) if release(from.value) != release(found.value) => {
                conflicts.add("cluster.version", from.location, from.value, found.value);
            }
            (None, Some(Stated { value: to, .. })) if !found.is_read() && request.target_version.is_none() => {
                let before = Version::new(to.major, to.minor.saturating_sub(1), 0);
                let reason = "no version found in the input; using the minor version before the target";
                self.version.get_or_insert_with(|| ValueWithOrigin::assumed(Basis::Version, before, reason));
            }
            (Some(_) | None, _) => {}
        }
        let Some(to) = facts.to.filter(|_| request.target_version.is_none()) else { return };
        let from = request.start_version(self).value;
        if to.value <= from {
            let message = format!("the facts file gives {} as the target, but the cluster runs {from}", to.value);
            let fix = "correct or remove the fact, or pass --to";
            conflicts.0.push(UnsimulatedInput::for_unused_fact("cluster.version.to", message, fix, to.location));
        } else if self.target_version.as_ref().is_none_or(|planned| release(planned.value) != release(to.value)) {
            conflicts.fill("cluster.version.to", &mut self.target_version, Some(to.with_origin()));
        }
    }

    /// Applies the provider and the strategy's name. Returns the cluster's provider, if it is known.
    fn merge_provider(&mut self, facts: &ClusterFacts, conflicts: &mut Conflicts) -> Option<Provider> {
        let detected = self.strategy.as_ref().map(|tool| tool.name.clone());
        let of_tool = detected.as_ref().and_then(|name| Provider::of_strategy(name.value));
        let found = self.control_plane.as_ref().map(|_| Provider::SelfHosted).or(of_tool);
        let needed = facts.strategy.name.and_then(|name| Provider::of_strategy(name.value));
        if let Some(name) = facts.strategy.name {
            let is_foreign = found.zip(needed).is_some_and(|(found, needed)| found != needed);
            match detected.filter(|known| is_foreign || known.is_read() && known.value != name.value) {
                Some(known) => conflicts.add("cluster.strategy", name.location, name.value, known.value),
                None => self.stated_strategy = Some(ValueWithOrigin::from_input(name.value, name.location)),
            }
        }
        let Some(Stated { value: provider, location }) = facts.provider else { return found.or(needed) };
        if let Some(found) = found.filter(|found| *found != provider) {
            conflicts.add("cluster.provider", location, provider.name(), found.name());
            return Some(found);
        }
        let default = match provider {
            Provider::Eks => "eks-managed",
            Provider::Gke => "gke-surge",
            Provider::Aks => "aks-rolling",
            Provider::SelfHosted => "kubeadm",
        };
        let reason = format!("the provider is {}; change with --strategy", provider.name());
        self.strategy.get_or_insert_with(|| UpgradeTool::from_assumed_name(default, &reason));
        if provider == Provider::SelfHosted {
            self.assume_control_plane();
        } else {
            let line = TomlLine::new("control_plane.managed", provider.name(), Origin::Taken(location));
            conflicts.add_line("cluster", &mut self.settings, line);
        }
        Some(provider)
    }

    fn merge_control_plane(&mut self, facts: &ClusterFacts, provider: Option<Provider>, conflicts: &mut Conflicts) {
        let Some(nodes) = &mut self.control_plane else {
            // Only GKE offers a choice, between a zonal and a regional control plane.
            let fixed = provider.filter(|it| matches!(it, Provider::Eks | Provider::Aks));
            for (key, fact) in [("control_plane.replicas", facts.replicas), ("control_plane.zones", facts.zones)] {
                let Some(Stated { value, location }) = fact else { continue };
                match fixed.filter(|_| value != ASSUMED_CONTROL_PLANE_NODES) {
                    Some(provider) => conflicts.0.push(managed_setting(key, provider, location)),
                    None => conflicts.add_line(
                        "cluster",
                        &mut self.settings,
                        TomlLine::new(key, value, Origin::Taken(location)),
                    ),
                }
            }
            return;
        };
        let mut count = Some(nodes.count.clone());
        conflicts.fill("cluster.control_plane.replicas", &mut count, facts.replicas.map(Stated::with_origin));
        count.into_iter().for_each(|count| nodes.count = count);
        conflicts.fill("cluster.control_plane.zones", &mut nodes.zone_count, facts.zones.map(Stated::with_origin));
    }
}

fn managed_setting(key: &str, provider: Provider, location: Location) -> UnsimulatedInput {
    let key = format!("cluster.{key}");
    let message = format!("`{key}` is not used, because the provider `{}` sizes its control plane", provider.name());
    UnsimulatedInput::for_unused_fact(&key, message, "remove the fact, or correct the provider", location)
}

impl NodePool {
    /// `shared` is the cluster's `[strategy]`, which holds the settings on which its tool's pools agree.
    fn merge_strategy(&mut self, facts: &PoolFacts, shared: &ScenarioTable, conflicts: &mut Conflicts) {
        let table = format!("pool.{}", facts.name.value);
        let tool = self.upgrade_tool.as_ref().map(|tool| &tool.name).filter(|name| name.is_read());
        if let Some((stated, found)) = facts.strategy.name.zip(tool).filter(|(it, found)| it.value != found.value) {
            return conflicts.add(&format!("{table}.strategy.name"), stated.location, stated.value, found.value);
        }
        let has_own_tool = self.lines.iter().any(|line| line.key == "strategy.name");
        let name = facts.strategy.name.map(|name| TomlLine::new("name", name.value, Origin::Taken(name.location)));
        for line in name.into_iter().chain(facts.strategy.settings.iter().cloned()) {
            let is_inherited = |known: &&TomlLine| !has_own_tool && known.key != "name";
            let inherited = shared.find_line_by_key(&line.key).filter(is_inherited);
            let line = TomlLine { key: format!("strategy.{}", line.key), ..line };
            if let Some(known) = inherited.filter(|_| self.lines.iter().all(|own| own.key != line.key)) {
                self.lines.push(TomlLine { key: line.key.clone(), ..known.clone() });
            }
            conflicts.add_line(&table, &mut self.lines, line);
        }
    }
}
