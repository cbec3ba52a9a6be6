//! What a workload needs of others without calling them, as far as the input names it.
//!
//! This module finds the links that Kubernetes' own fields show. Those of products are in their profiles.

mod hosts;
pub(crate) mod mounts;
mod registries;

use super::App;
use super::network::services::Service;
use crate::base::{Collect, VecMap, VecSet};
use crate::import::objects::lookup::ObjectIndex;
use crate::import::output::gaps::UnsimulatedInput;
use crate::import::output::tables::toml_array;
use crate::import::syntax::tree::Location;
use crate::world::spec::needs::NeedStep;
use mounts::Mount;
use registries::Pull;

/// A hard mount hangs while its server is away, and so does unmounting it. Source: kubernetes issue 72048.
const NFS_STEPS: [NeedStep; 3] = [NeedStep::Start, NeedStep::Serve, NeedStep::Stop];

/// The input in which links are looked for. Workloads are named by their index.
pub(crate) struct Input<'i, 'a> {
    pub(crate) apps: &'i [App<'a>],
    pub(crate) services: &'i [Service<'a>],
    pub(crate) index: &'i ObjectIndex<'a>,
    pub(crate) mounts: Vec<Mount<'a>>,
}

impl<'i, 'a> Input<'i, 'a> {
    pub(crate) fn new(apps: &'i [App<'a>], services: &'i [Service<'a>], index: &'i ObjectIndex<'a>) -> Self {
        Input { apps, services, index, mounts: mounts::find(apps, index) }
    }

    /// The one with the most replicas. The others of its Service or replicated application stand in for it.
    pub(crate) fn largest(&self, apps: impl Iterator<Item = usize>) -> Option<usize> {
        apps.min_by_key(|app| std::cmp::Reverse(self.apps[*app].replicas.value))
    }
}

#[derive(Default)]
pub(crate) struct Links {
    /// For each workload and step, the first line that shows a link, and the needed workloads.
    found: VecMap<(usize, NeedStep), (Location, VecSet<usize>)>,
    gaps: Vec<(usize, UnsimulatedInput)>,
}

impl Links {
    /// The links to NFS servers and registries.
    pub(crate) fn find(input: &Input<'_, '_>) -> Links {
        let mut links = Links::default();
        for mount in &input.mounts {
            if let Some(server) = mount.source.and_then(|source| source.get("nfs.server")) {
                links.add_host(mount.app, &NFS_STEPS, server.text().unwrap_or_default(), server.location(), input);
            }
        }
        links.add_registries(input);
        links
    }

    fn add_registries(&mut self, input: &Input<'_, '_>) {
        let routes = registries::Routes::new(input.index);
        for (app, workload) in input.apps.iter().enumerate() {
            for Pull { host, node_port, steps, location } in registries::pulls(workload) {
                let routed = match node_port {
                    Some(port) => input.services.iter().find(|service| hosts::has_node_port(service, port)),
                    None => routes.service_of(host, input.services),
                };
                let Some(registry) = routed.and_then(|service| input.largest(service.apps.iter().copied())) else {
                    self.add_host(app, steps, host, location, input);
                    continue;
                };
                let proxies = registries::proxies(&input.apps[registry], input.apps);
                for target in proxies.chain([registry]) {
                    self.add(app, steps, target, location);
                }
            }
        }
    }

    pub(crate) fn add(&mut self, app: usize, steps: &[NeedStep], target: usize, location: Location) {
        for step in steps {
            self.found.entry((app, *step)).or_insert((location, VecSet::new())).1.insert(target);
        }
    }

    /// Adds a link to the workload behind `host`, or a gap if that is the name of a Service which the input lacks.
    pub(crate) fn add_host(&mut self, app: usize, steps: &[NeedStep], host: &str, at: Location, input: &Input<'_, '_>) {
        let backends = hosts::service_at(host, input.services).into_iter().flat_map(|service| &service.apps);
        if let Some(target) = input.largest(backends.copied()) {
            return self.add(app, steps, target, at);
        }
        let is_missing = |(namespace, name): &(&str, &str)| input.index.get("Service", namespace, name).is_none();
        let Some((namespace, name)) = hosts::service_name(host).filter(is_missing) else { return };
        let user = input.apps[app].object.display_name();
        let message = format!("{user} needs Service {namespace}/{name}, which is not in the input but may be drained");
        self.add_gap(app, message, "add that Service and its workload to the input", at, input);
    }

    pub(crate) fn add_gap(&mut self, app: usize, message: String, fix: &str, at: Location, input: &Input<'_, '_>) {
        if self.gaps.iter().all(|(known, _)| *known != app) {
            let gap = UnsimulatedInput::for_unsupported_field("needs", &input.apps[app].object, message.clone(), fix);
            self.gaps.push((app, gap.only_about(&message).with_location(at)));
        }
    }

    /// Gives `app` what `other` needs for these steps.
    pub(crate) fn inherit(&mut self, app: usize, steps: &[NeedStep], other: usize, location: Location) {
        for step in steps {
            let targets = self.found.get(&(other, *step)).map(|(_, targets)| targets.clone());
            targets.into_iter().flatten().for_each(|target| self.add(app, &[*step], target, location));
        }
    }

    /// Reports each needed registry that a drain empties. A second replica would not help, and would split its images.
    pub(crate) fn check_registries(&mut self, input: &Input<'_, '_>) {
        let needed = self.found.values().flat_map(|(_, targets)| targets).copied().collect_set();
        for app in needed.into_iter().filter(|app| registries::has_ephemeral_images(&input.apps[*app])) {
            let App { object, name, .. } = &input.apps[app];
            let message =
                format!("{} keeps images in an emptyDir, so new nodes may not find them", object.display_name());
            let fix = "keep them in a PersistentVolumeClaim or an object store, or accept this gap for a cache";
            let gap = UnsimulatedInput::for_unsupported_field("emptyDir", object, message, fix);
            self.gaps.push((app, gap.restricting(name)));
        }
    }

    pub(crate) fn write(self, apps: &mut [App<'_>]) {
        for ((app, step), (location, targets)) in self.found {
            let names = toml_array(targets.iter().map(|target| &apps[*target].name));
            apps[app].table.add_from_input(&scenario_key(step), names, location);
        }
        for (app, gap) in self.gaps {
            apps[app].table.unsimulated_inputs.push(gap);
        }
    }
}

pub(crate) fn scenario_key(step: NeedStep) -> String {
    format!("needs.{}", step.key())
}
