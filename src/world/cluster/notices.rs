//! Dispatches each notification between components (`Notice`) to the components that it affects.

use crate::world::cluster::etcd_members::EtcdMemberChangeRequester;
use crate::world::cluster::{World, ctx};
use crate::world::components::api::ApiNotice;
use crate::world::components::etcd::EtcdNotice;
use crate::world::components::joining::JoinNotice;
use crate::world::components::kubelet::KubeletNotice;
use crate::world::components::proxy::users::Caller;
use crate::world::components::static_pods::StaticPodNotice;
use crate::world::ids::{ClientId, MasterId, NodeId, PodId};
use crate::world::messages::command::NodeProcess;
use crate::world::messages::disturbance::{ControlPlaneProcess, Signal};
use crate::world::messages::effects::Notice;
use crate::world::messages::fact::Fact;
use crate::world::purpose::Purpose;
use crate::world::store::objects::Component;
use crate::world::tables::serving::Serving;
use crate::world::tables::watch::ClientKind;

impl World {
    #[inline(never)]
    pub(super) fn dispatch_notice(&mut self, notice: Notice) {
        match notice {
            Notice::Kubelet(notice) => self.on_kubelet_notice(notice),
            Notice::Api(notice) => self.on_api_notice(notice),
            Notice::Etcd(notice) => self.on_etcd_notice(notice),
            Notice::Cloud(notice) => self.on_cloud_notice(notice),
            Notice::ContainerExited(pod) => self.on_container_exited(pod),
            Notice::Serves(pod, serving) => self.set_pod_serving(pod, serving),
            Notice::Rules(node, from, to) => self.on_proxy_rules_changed(node, from, to),
            Notice::Routes(pod, from, to) => self.on_ingress_routes_changed(pod, from, to),
            Notice::TargetsChanged(app) => {
                let splice = self.balancers.publish_targets(app, self.balancer_targets.of_mut(app));
                self.traffic.on_targets_spliced(app, &splice, &mut ctx!(self));
            }
            Notice::Severed(app, target) => self.sever(app, target),
            Notice::Leads(component, master, leads) => self.on_leadership_changed(component, master, leads),
            Notice::HostChanged(node) => self.on_host_changed(node),
            Notice::StaticPod(notice) => match notice {
                StaticPodNotice::Stops(master, pod) => self.stop_control_plane_process(master, pod, Signal::Term),
                StaticPodNotice::Killed(master, pod) => self.stop_control_plane_process(master, pod, Signal::Kill),
                StaticPodNotice::Starts(master, pod) => self.start_static_pod(master, pod),
            },
            Notice::Joining(JoinNotice::Reconfigure(change, master)) => {
                self.submit_etcd_member_change(change, EtcdMemberChangeRequester::Join(master));
            }
            Notice::Joining(JoinNotice::StartMember(master)) => self.start_process(master, ControlPlaneProcess::Etcd),
        }
    }

    #[inline(never)]
    fn on_kubelet_notice(&mut self, notice: KubeletNotice) {
        match notice {
            KubeletNotice::SandboxReady(pod) => self.traffic.sandbox(pod, true, &mut ctx!(self)),
            KubeletNotice::ContainerStarted(pod) => self.on_container_started(pod),
            KubeletNotice::Sigterm(pod) => self.on_pod_sigterm(pod),
            KubeletNotice::Sigkill(pod) => self.on_pod_sigkill(pod),
            KubeletNotice::SandboxRemoved(pod) => self.on_sandbox_removed(pod),
            KubeletNotice::Heartbeat(node, renewing) => self.set_node_heartbeat(node, renewing),
            KubeletNotice::Emptied(node) => self.cloud.stops(node, &mut ctx!(self)),
            KubeletNotice::RestartsStaticPods(node) => self.restart_static_pods(node),
            KubeletNotice::RuntimeWorks(node, until) => self.container_runtimes.set(node, until),
            KubeletNotice::ProcessorsWork(until) => self.traffic.processors_work(until, &mut ctx!(self)),
        }
    }

    fn on_api_notice(&mut self, notice: ApiNotice) {
        match notice {
            ApiNotice::Propose(master, request) => self.propose(master, request),
            ApiNotice::ServerChanged(master) => {
                self.on_api_server_changed(master);
                self.reconcile_all_apps();
                self.changes.all();
            }
            ApiNotice::ClientServed(client, served) => self.on_api_availability(client, served),
            ApiNotice::BalancerCuts(master) => self.reset_probes_via_lb(master),
        }
    }

    fn on_etcd_notice(&mut self, notice: EtcdNotice) {
        match notice {
            EtcdNotice::Stored(request, result) => self.on_etcd_result(request, result),
            EtcdNotice::StoredLate(request) => self.on_etcd_result(request, Ok(())),
            EtcdNotice::Serves(master, _) => {
                self.changes.control_plane = true;
                self.on_etcd_member_changed(master);
                self.reconcile_all_apps();
            }
            EtcdNotice::Stopped(master) => {
                self.changes.control_plane = true;
                self.on_etcd_member_changed(master);
            }
        }
    }

    fn on_container_started(&mut self, pod: PodId) {
        let object = self.store.pods().now(pod);
        object.node.into_iter().for_each(|node| self.add_caller(node, Caller::Pod(object.app)));
        self.traffic.container_started(pod, &mut ctx!(self));
        self.start_ingress_controller(pod);
        self.set_kube_proxy_pod_running(pod, true);
        self.hang_on_removed_api(pod);
    }

    fn on_pod_sigterm(&mut self, pod: PodId) {
        // A proxy pod with a lameduck period (a delay after SIGTERM) keeps applying endpoint changes until it exits.
        if self.spec.apps[self.store.pods().template(pod)].server().lameduck.is_zero() {
            self.stop_ingress_controller(pod);
        }
        self.terminate_pod_process(pod);
    }

    fn on_pod_sigkill(&mut self, pod: PodId) {
        self.kubelets.drop_task(pod);
        self.stop_ingress_controller(pod);
        self.traffic.sigkill(pod, &mut ctx!(self));
        self.set_kube_proxy_pod_running(pod, false);
    }

    fn on_sandbox_removed(&mut self, pod: PodId) {
        self.stop_ingress_controller(pod);
        self.traffic.sandbox(pod, false, &mut ctx!(self));
    }

    #[inline(never)]
    fn on_container_exited(&mut self, pod: PodId) {
        self.stop_ingress_controller(pod);
        self.kubelets.container_exited(pod, &mut ctx!(self));
        self.set_kube_proxy_pod_running(pod, false);
    }

    #[inline(never)]
    fn set_pod_serving(&mut self, pod: PodId, serving: Serving) {
        self.serving.set(pod, serving);
        if let Some(disturbed) = &mut self.disturbed_pods {
            disturbed.push(pod);
        }
        self.kubelets.serving_changed(pod, &mut ctx!(self));
        let app = self.store.pods().app(pod);
        self.balancers.pod_changed(pod, app, &mut ctx!(self));
        if !self.serving.answers(pod) {
            self.follow_stale_nodes(pod, app);
        }
        self.reconcile_app_of(app);
        self.recheck_needs_for(app);
    }

    fn set_kube_proxy_pod_running(&mut self, pod: PodId, is_running: bool) {
        let object = self.store.pods().now(pod);
        if !self.spec.apps[object.app].is_kube_proxy {
            return;
        }
        match (object.node, is_running) {
            (Some(node), true) => self.start_node_process(node, NodeProcess::Proxy),
            (Some(node), false) => self.stop_node_process(node, NodeProcess::Proxy),
            (None, _) => {}
        }
    }

    /// Makes a starting pod hang if it needs an API version that its API server has removed: its caches never sync.
    /// With mixed API server versions, the outcome depends on a randomly chosen server.
    fn hang_on_removed_api(&mut self, pod: PodId) {
        let (app, name) = (self.store.pods().app(pod), self.store.pods().name(pod));
        let Some(removed_in) = self.spec.apps[app].uses_apis.iter().map(|api| api.minor).min() else { return };
        let has_api: Vec<bool> = self.api.live_versions().map(|version| !version.at_least(1, removed_in)).collect();
        if has_api.is_empty() {
            return;
        }
        let mut draw = self.random_source.at(Purpose::ServerPick as u16, name, u64::MAX);
        if !has_api[draw.below(has_api.len() as u64) as usize] {
            self.traffic.never_listens(pod);
            self.effects.facts.push(Fact::ApiMissed { pod });
        }
    }

    fn set_node_heartbeat(&mut self, node: NodeId, is_heartbeating: bool) {
        let client = self.kubelet_clients[node];
        let unserved = self.api.unserved_since(client).filter(|_| !is_heartbeating);
        let at = unserved.map_or(self.now, |since| since.min(self.now));
        match (self.spec.asks_about_leases(), is_heartbeating) {
            (false, _) => self.node_heartbeats.set(node, is_heartbeating, at),
            (true, true) => self.kubelets.renews(node, self.now, &mut ctx!(self)),
            (true, false) => self.kubelets.renews_no_more(node),
        }
        self.controllers.on_heartbeat_change(node, is_heartbeating, &mut ctx!(self));
    }

    pub(super) fn on_host_changed(&mut self, node: NodeId) {
        if let Some(disturbed) = &mut self.disturbed_pods {
            disturbed.extend(self.store.pods_on(node));
        }
        self.disturb_target(node);
        if let Some(member) = self.etcd_member_on(node) {
            let linked = self.net.reaches(node) && self.net.host(node).peers;
            self.etcd.linked(member, linked, &mut ctx!(self));
        }
        if self.lists_all_members() {
            self.control_plane.ids().for_each(|server| self.notify_etcd_health(server));
        }
        self.api.host_changed(node, &mut ctx!(self));
        self.traffic.host_changed(node, &mut ctx!(self));
        self.balancers.node_changed(node, &mut ctx!(self));
        self.admit_target(node);
        self.reconcile_all_apps();
        self.recheck_needs();
        self.changes.all();
    }

    #[inline(never)]
    fn on_api_availability(&mut self, client: ClientId, is_available: bool) {
        self.watches.cursor_mut(client).connected = is_available;
        match self.client_kinds[client] {
            ClientKind::Kubelet(node) => {
                // Mirror pods change only while their kubelet reaches the API.
                self.changes.control_plane |= self.control_plane_replica_on(node).is_some();
                self.kubelets.served(node, is_available, &mut ctx!(self));
            }
            ClientKind::Proxy(_) | ClientKind::Router(..) => {}
            ClientKind::Elected(component, master) => match component {
                Component::ControllerManager => self.controllers.served(master, is_available, &mut ctx!(self)),
                Component::Scheduler => self.schedulers.served(master, is_available, &mut ctx!(self)),
            },
            ClientKind::Operator(_) => self.changes.all(),
        }
    }

    #[inline(never)]
    fn on_leadership_changed(&mut self, component: Component, replica: MasterId, is_leader: bool) {
        let client = self.control_plane[replica].leader_election_clients[component as usize];
        self.api.set_leader(component, client, is_leader);
        if is_leader {
            // A new leader starts at the latest store revision: a controller manager fills its caches now, and a
            // scheduler kept them up to date as a standby.
            let revision = self.store.revision();
            self.watches.cursor_mut(client).revision = revision;
            if component == Component::Scheduler {
                self.schedulers.listed(replica, revision, &mut ctx!(self));
            }
        } else {
            self.api.set_process_running(client, false, &mut ctx!(self));
        }
        if component == Component::ControllerManager {
            let leader = is_leader
                .then(|| (self.static_pods.running_version(replica, ControlPlaneProcess::ControllerManager), client));
            self.balancers.controller_is(leader, &mut ctx!(self));
        }
    }
}
