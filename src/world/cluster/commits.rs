//! Applies writes that etcd has committed to the store, and notifies watchers and observers.

use crate::world::behaviour::Behaviour;
use crate::world::cluster::{World, ctx};
use crate::world::ids::{PodId, RequestId};
use crate::world::messages::effects::ApiResult;
use crate::world::messages::fact::Fact;
use crate::world::store::ModifiedObject;
use crate::world::store::change::Change;
use crate::world::store::history::Revision;
use crate::world::store::objects::{NodeReady, Phase};
use crate::world::tables::watch::ClientKind;

impl World {
    /// Handles etcd's result for a request: applies a committed write to the store, or passes the result to its sender.
    pub(super) fn on_etcd_result(&mut self, request: RequestId, result: ApiResult) {
        if self.probes.owns(request) {
            return self.on_probe_etcd_result(request, result);
        }
        if self.etcd_member_changes.is_member_change(request) {
            return self.on_member_change_result(request, result);
        }
        let Some((server, change)) = self.api.stored(request, result, &mut ctx!(self)) else { return };
        if let Change::Evict { .. } = change {
            // Eviction rules depend on the version of the API server that handles the request.
            let (version, _) = self.api.server(server);
            self.store.evicts_as(&Behaviour::of(version));
        }
        let result = self.commit_to_store(&change);
        if result.is_ok() {
            self.notify_marked_unready(request, &change);
            self.notify_overtaken(request, &change);
        }
        self.api.applied(request, result, &mut ctx!(self));
    }

    /// Notifies a kubelet when another client marks its pod unready or its node Unknown. A kubelet's watch normally
    /// skips status updates, since it writes them itself. But the node lifecycle controller's queued writes can arrive
    /// after the kubelet has recovered.
    fn notify_marked_unready(&mut self, request: RequestId, change: &Change) {
        let (node, pod) = match *change {
            Change::PodStatus { pod, ready: false, .. } => (self.store.pods().now(pod).node, Some(pod)),
            Change::NodeStatus { node, ready: NodeReady::Unknown } => (Some(node), None),
            _ => return,
        };
        let Some(kubelet) = node.map(|node| self.kubelet_clients[node]) else { return };
        // If a webhook intercepts Leases, a kubelet's watch already delivers every status update of its pods.
        let is_watching_pod = pod.is_some() && self.spec.asks_about_leases();
        if !is_watching_pod && self.api.client_of_request(request) != Some(kubelet) {
            pod.into_iter().for_each(|pod| self.kubelets.stop_awaiting_status(pod));
            self.api.resume_watch(kubelet, &mut ctx!(self));
        }
    }

    /// Notifies a kubelet when one of its pod statuses has waited in a queue for so long that it replaces a later one.
    /// The periodic sync then corrects it.
    fn notify_overtaken(&mut self, request: RequestId, change: &Change) {
        let Change::PodStatus { pod, phase, ready } = *change else { return };
        let Some(replaced) = self.store.pods().before(pod) else { return };
        let Some(kubelet) = replaced.node.map(|node| self.kubelet_clients[node]) else { return };
        let latest = (replaced.phase, replaced.ready);
        let is_overtaken = latest != (phase, ready) && self.kubelets.last_sent_status(pod) == Some(latest);
        if is_overtaken && self.api.client_of_request(request) == Some(kubelet) {
            self.kubelets.stop_awaiting_status(pod);
            self.api.resume_watch(kubelet, &mut ctx!(self));
        }
    }

    /// Applies a change to the store now, and publishes it to watchers and observers.
    pub(super) fn commit_to_store(&mut self, change: &Change) -> ApiResult {
        if let Change::Renew { node } = change {
            self.node_heartbeats.renewed(*node, self.now);
            return Ok(());
        }
        let before = self.store.revision();
        match self.store.apply(change, self.now) {
            Ok(_) => {
                self.trace_commit(change, before);
                self.record_status_heartbeat(change);
                self.changes.any |= matches!(change, Change::RolloutStalls { .. });
                self.notify_watchers_of_write();
                if self.operators.is_some() {
                    self.reconcile_affected_apps();
                }
                if let Change::Endpoints { app, .. } = change {
                    self.recheck_needs_for(*app);
                }
                Ok(())
            }
            Err(error) => {
                if let Change::Evict { pod, .. } = change {
                    self.effects.facts.push(Fact::EvictionRefused { pod: *pod, error });
                }
                Err(error)
            }
        }
    }

    /// Publishes the latest committed write to watch clients, load balancers and polling upgrade tools.
    #[inline]
    pub(super) fn notify_watchers_of_write(&mut self) {
        self.api.publish(|client| matches!(self.client_kinds[client], ClientKind::Proxy(_)), &mut ctx!(self));
        self.wake_proxies();
        self.notify_pollers();
    }

    /// Counts a kubelet's node status update as a heartbeat, if lease renewals are simulated as writes. Source:
    /// `pkg/controller/nodelifecycle`, `updateNodeHealth`: the probe timestamp is the newer of the status update and
    /// the lease renewal.
    fn record_status_heartbeat(&mut self, change: &Change) {
        let node = match change {
            Change::RegisterNode { node, .. } => *node,
            Change::NodeStatus { node, ready: NodeReady::True | NodeReady::False } => *node,
            _ => return,
        };
        if self.spec.asks_about_leases() {
            self.node_heartbeats.renewed(node, self.now);
        }
    }

    /// Passes the latest committed write on to the consumers that have no watch: load balancers and polling tools.
    fn notify_pollers(&mut self) {
        let (mut nodes, mut endpoints) = (Vec::new(), None);
        for touched in self.store.objects_in_last_write() {
            match touched {
                ModifiedObject::Node(node) => {
                    nodes.push(node);
                    self.balancers.recheck_l2_announcements(node, &mut ctx!(self));
                    (self.changes.any, self.changes.machines) = (true, true);
                }
                ModifiedObject::Pod(pod) => {
                    self.changes.any = true;
                    let object = self.store.pods().now(pod);
                    if object.gone {
                        self.changes.ended.push(pod);
                        self.store.services_of(pod).for_each(|service| self.balancers.on_pod_removed(service));
                    }
                    if self.spec.apps[object.app].balancer.as_ref().is_some_and(|balancer| balancer.readiness_gate) {
                        endpoints = Some(object.app);
                    }
                }
                ModifiedObject::Budget(_) => self.changes.any = true,
                ModifiedObject::Endpoint(pod) => endpoints = Some(self.store.pods().app(pod)),
                ModifiedObject::Volume(volume) => self.changes.any |= self.store.volume(volume).attached.is_none(),
                ModifiedObject::Deployment(_) | ModifiedObject::Set(_) | ModifiedObject::Lease(_) => {}
            }
        }
        for node in nodes {
            self.balancers.nodes_changed(&mut ctx!(self));
            self.update_target_version(node);
        }
        if let Some(app) = endpoints {
            for service in self.spec.services(app) {
                self.balancers.endpoints_changed(service, &mut ctx!(self));
            }
            self.traffic.maybe_update_dns(app, &mut ctx!(self));
        }
    }

    /// Emits the trace events for a write committed to the object store. `previous_revision` is the preceding store
    /// revision.
    fn trace_commit(&mut self, change: &Change, previous_revision: Revision) {
        let (store, facts) = (&self.store, &mut self.effects.facts);
        let pod_before = |pod: PodId| store.pods().at(pod, previous_revision);
        let leaves = |pod: PodId| match store.pods().now(pod).gone {
            true => Some(Fact::PodGone { pod }),
            false => pod_before(pod).filter(|old| old.deleting.is_none()).map(|_| Fact::PodDeleting { pod }),
        };
        match *change {
            Change::CreatePod { .. } | Change::CreatePodAt { .. } => {
                for touched in store.objects_in_last_write() {
                    if let ModifiedObject::Pod(pod) = touched {
                        facts.push(Fact::PodCreated { pod });
                    }
                }
            }
            Change::Bind { pod, node } => facts.push(Fact::PodBound { pod, node }),
            Change::PodStatus { pod, phase: Phase::Succeeded, .. } if store.pods().now(pod).gone => {
                facts.extend([Fact::PodCompleted { pod }, Fact::PodGone { pod }]);
            }
            Change::PodStatus { pod, ready, .. } => {
                if pod_before(pod).is_some_and(|old| old.ready != ready) {
                    facts.push(Fact::PodReady { pod, ready });
                }
            }
            Change::Evict { pod, .. } => {
                facts.push(Fact::Evicted { pod });
                facts.extend(leaves(pod));
            }
            Change::Preempt { pod, by } => {
                facts.push(Fact::PodPreempted { pod, by });
                facts.extend(leaves(pod));
            }
            Change::DeletePod { pod, .. } | Change::RemovePod { pod } => facts.extend(leaves(pod)),
            Change::Endpoints { ref pods, .. } => {
                facts.extend(pods.iter().map(|&(pod, endpoint)| Fact::EndpointSet { pod, endpoint }));
            }
            Change::RegisterNode { node, version } => facts.push(Fact::NodeRegistered { node, version }),
            Change::NodeStatus { node, ready } => {
                if store.nodes().at(node, previous_revision).is_some_and(|old| old.ready != ready) {
                    facts.push(Fact::NodeReadyIs { node, ready });
                }
            }
            Change::Cordon { node, unschedulable } => facts.push(Fact::NodeCordoned { node, unschedulable }),
            Change::Scale { app, replicas } => facts.push(Fact::AppScaled { app, replicas }),
            Change::DeleteNode { node } => facts.push(Fact::NodeDeleted { node }),
            Change::RolloutStalls { app, stalls: true } => facts.push(Fact::RolloutStalled { app }),
            Change::BudgetStatus { .. }
            | Change::CreateSet { .. }
            | Change::ScaleSet { .. }
            | Change::NewTemplate { .. }
            | Change::Deliver { .. }
            | Change::RolloutStalls { .. }
            | Change::AttachVolume { .. }
            | Change::DetachVolume { .. }
            | Change::UnmountVolume { .. }
            | Change::NodeTaints { .. }
            | Change::PreferNoSchedule { .. }
            | Change::ExcludeFromBalancers { .. }
            | Change::OutOfService { .. }
            | Change::Renew { .. }
            | Change::Lease { .. } => {}
        }
    }
}
