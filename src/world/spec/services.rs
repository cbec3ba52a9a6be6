//! Which pods a Service selects. A Service has the ID of the workload whose table defines it.

use std::iter::once;

use super::Spec;
use super::app::PdbSpec;
use crate::base::{Collect, VecSet};
use crate::world::ids::AppId;

impl Spec {
    /// The workloads whose pods the Service selects, its own first.
    pub(crate) fn backends(&self, service: AppId) -> impl Iterator<Item = AppId> + Clone {
        once(service).chain(self.apps[service].also_selects.iter().copied())
    }

    /// The Services that select the workload's pods, its own first.
    pub(crate) fn services(&self, app: AppId) -> impl Iterator<Item = AppId> + Clone {
        once(app).chain(self.apps[app].selected_by.iter().copied())
    }

    pub(crate) fn selects(&self, service: AppId, app: AppId) -> bool {
        service == app || self.apps[service].also_selects.contains(&app)
    }

    pub(crate) fn is_shared(&self, service: AppId) -> bool {
        !self.apps[service].also_selects.is_empty()
    }

    /// The workloads that share a Service with this one, and itself, sorted.
    pub(crate) fn peers(&self, app: AppId) -> VecSet<AppId> {
        self.services(app).flat_map(|service| self.backends(service)).collect_set()
    }

    /// The workloads whose pods packing moves together with those of `app`: those of its Service and of its cycle of
    /// needs. That includes `app`.
    pub(crate) fn packed_with(&self, app: AppId) -> VecSet<AppId> {
        let mut apps = self.peers(app);
        if !self.needs.of(app).is_empty() {
            apps.extend(self.needs.cycle(app).iter().map(|need| need.app));
        }
        apps
    }

    /// Whether packing may move the workload's pods.
    pub(crate) fn can_pack(&self, app: AppId) -> bool {
        let pods = self.packed_with(app).into_iter().map(|peer| self.apps[peer].replicas).sum();
        self.layout.can_pack(self, app, pods)
    }

    /// The number of pods that both the Service and the PodDisruptionBudget select.
    pub(crate) fn replicas_under(&self, service: AppId, pdb: &PdbSpec) -> u32 {
        pdb.apps.iter().filter(|app| self.selects(service, **app)).map(|app| self.apps[*app].replicas).sum()
    }

    /// The workload that names the Service's random values. Workloads that select each other's pods thus get load
    /// balancers that act as one.
    pub(crate) fn first_backend(&self, service: AppId) -> AppId {
        self.backends(service).min().unwrap_or(service)
    }
}
