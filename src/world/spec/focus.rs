//! Reduces a cluster to some of its workloads. The others keep their ids, but have no pods, clients or PDBs.

use super::Spec;
use super::app::{AppSpec, PodController, ServiceKind, WorkloadKind};
use super::needs::NeedStep;
use super::traffic::{ClientGroupSpec, ClientPlacement};
use crate::base::{Collect, IdSet, IdVec, Span, VecSet};
use crate::engine::dist::Dist;
use crate::world::ids::AppId;

/// For each workload, those that must be simulated with it.
type Links = IdVec<AppId, Vec<AppId>>;

impl Spec {
    /// The workloads that a test of `subjects` needs: their callers and proxies, what they call, what needs them, the
    /// services of the whole cluster, and all that is tied to any of those. `named` are kept too, but not their
    /// callers and calls.
    pub(crate) fn surroundings(&self, subjects: &VecSet<AppId>, named: &VecSet<AppId>) -> IdSet<AppId> {
        let served = subjects.iter().flat_map(|app| self.services(*app)).collect_set();
        let at_stake = reach(served.iter().copied(), &self.dependents());
        let is_client = |group: &&ClientGroupSpec| {
            at_stake.contains(group.app) || group.via.is_some_and(|proxy| at_stake.contains(proxy))
        };
        let clients = self.groups.iter().filter(is_client).flat_map(ClientGroupSpec::workloads);
        let called = reach(subjects.iter().copied(), &self.calls());
        let own = called.iter().chain(clients).chain(at_stake.iter()).chain(named.iter().copied());
        reach(own.chain(self.shared_services()), &self.ties())
    }

    /// Leaves out every workload but the `kept` ones, which must be [`Spec::surroundings`].
    pub(crate) fn keep_only(&mut self, kept: &IdSet<AppId>) {
        let groups = self.groups.iter().filter(|group| group.workloads().all(|app| kept.contains(app)));
        self.groups = groups.cloned().collect();
        self.budgets.retain(|budget| budget.apps.iter().all(|app| kept.contains(*app)));
        self.needs.keep_only(kept);
        let operators = &mut self.operators;
        operators.applications.retain(|application| kept.contains(application.app));
        operators.application_index.clear();
        for (index, application) in operators.applications.iter().enumerate() {
            operators.application_index.extend(application.workloads().map(|app| (app, index)));
        }
        for app in self.apps.ids().filter(|app| !kept.contains(*app)) {
            self.apps[app].empty();
            if let Some(layout) = self.layout_mut().apps.get_mut(app.0 as usize) {
                layout.pods.clear();
            }
        }
    }

    fn calls(&self) -> Links {
        let mut links: Links = self.apps.ids().map(|_| Vec::new()).collect();
        for group in self.groups.iter() {
            if let ClientPlacement::App(caller) = group.place {
                links[caller].extend(group.workloads());
            }
        }
        links
    }

    fn dependents(&self) -> Links {
        let mut links: Links = self.apps.ids().map(|_| Vec::new()).collect();
        for need in self.needs.all().iter().filter(|need| need.step != NeedStep::Register) {
            links[need.target].push(need.app);
        }
        links
    }

    /// The workloads that every pod or every drain depends on, and those that a runbook changes.
    fn shared_services(&self) -> Vec<AppId> {
        let is_networking = |app: &AppId| self.apps[*app].is_cni || self.apps[*app].is_kube_proxy;
        let mut shared = self.apps.ids().filter(is_networking).collect_vec();
        shared.extend(&self.network.dns_apps);
        shared.extend(&self.control_plane.system_guards);
        shared.extend(self.webhooks.iter().map(|webhook| webhook.app));
        let revisions = &self.revisions;
        shared.extend(revisions.steps.iter().flat_map(|step| &step.apps).map(|change| change.app));
        let is_revised = |name: &String| revisions.budgets().any(|budget| budget.name == *name);
        let revised = self.budgets.iter().filter(|budget| is_revised(&budget.name)).chain(revisions.budgets());
        shared.extend(revised.flat_map(|budget| &budget.apps));
        shared
    }

    fn ties(&self) -> Links {
        let mut links: Links = self.apps.ids().map(|app| self.named_by(app)).collect();
        let applications = self.operators.applications.iter();
        let replicated = applications.clone().map(|application| application.workloads().collect_vec());
        let templates = self.layout.owners.iter().map(|(template, owner)| vec![*template, *owner]);
        for set in self.budgets.iter().map(|budget| budget.apps.clone()).chain(replicated).chain(templates) {
            // A ring ties all members to each other.
            for (app, next) in set.iter().zip(set.iter().cycle().skip(1)) {
                links[*app].push(*next);
            }
        }
        for application in applications {
            for user in application.node_storage.iter().flat_map(|storage| &storage.mounted_by) {
                links[*user].push(application.app);
            }
        }
        links
    }

    /// The workloads that this one's own settings name.
    fn named_by(&self, app: AppId) -> Vec<AppId> {
        let own = &self.apps[app];
        let mut needed = self.backends(app).chain(self.services(app)).chain(self.scheduled_against(app)).collect_vec();
        needed.extend(self.needs.of(app).iter().map(|need| need.target));
        needed.extend(own.hpa.and_then(|hpa| hpa.metrics));
        needed.extend(own.announcement.and_then(|announcement| announcement.speaker));
        needed
    }

    /// The workloads that the scheduling rules of `app` select.
    pub(crate) fn scheduled_against(&self, app: AppId) -> impl Iterator<Item = AppId> {
        let rules = &self.layout.workload_layout(app).rules;
        let terms = rules.anti_affinity.iter().chain(&rules.affinity).chain(&rules.attractions);
        let spreads = rules.spreads.iter().flat_map(|spread| &spread.apps);
        terms.flat_map(|term| &term.apps).chain(spreads).chain(&rules.port_conflicts).copied()
    }
}

impl ClientGroupSpec {
    /// The workloads that send, forward and answer the requests.
    fn workloads(&self) -> impl Iterator<Item = AppId> + use<> {
        let caller = match self.place {
            ClientPlacement::App(caller) => Some(caller),
            ClientPlacement::Pool(_) | ClientPlacement::Outside => None,
        };
        [caller, self.via, Some(self.app)].into_iter().flatten()
    }
}

impl AppSpec {
    /// Turns the workload into a Deployment without pods, which causes no events.
    fn empty(&mut self) {
        self.kind = WorkloadKind::Deployment;
        self.controller = PodController::Controller;
        self.replicas = 0;
        self.hpa = None;
        self.restart_at = None;
        self.task_time = None;
        self.service = ServiceKind::ClusterIp;
        self.balancer = None;
        self.announcement = None;
        // The time after which a run has stalled must not depend on whether a slow start was applied before this.
        self.start_up = Dist::Fixed(Span::ZERO);
    }
}

/// `start`, and all that `links` lead to from there.
fn reach(start: impl Iterator<Item = AppId>, links: &Links) -> IdSet<AppId> {
    let mut reached = IdSet::default();
    let mut open = start.collect_vec();
    while let Some(app) = open.pop() {
        if !reached.contains(app) {
            reached.set_membership(app, true);
            open.extend(&links[app]);
        }
    }
    reached
}
