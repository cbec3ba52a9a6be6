//! Faults whose repair is due and mends nothing. What they befell is gone. Or they have not shown (a boot that will hang,
//! data that nobody has read again, a clock by which no lease was judged), and the plan leaves them no occasion to.

use crate::base::Name;
use crate::world::cluster::World;
use crate::world::components::cloud::CloudDisturbance;
use crate::world::components::etcd::EtcdDisturbance;
use crate::world::components::kubelet::{Doomed, KubeletDisturbance};
use crate::world::messages::disturbance::Disturbance;
use crate::world::store::{Component, LeaseObject, Revision};

/// The last occasion at which a fault could show. While it stays the same, there was no other.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Occasion {
    /// This machine's boot of this number. In another run another machine may have its id.
    Boot((Name, u32)),
    /// The start of this number of the member's process.
    Start(u32),
    /// Who has led since when: the controller manager and the scheduler.
    Leases([(LeaseObject, Revision); 2]),
}

impl World {
    /// Whether the fault that this mends can change nothing any more, if the plan goes on to this end without a fault: what it
    /// befell is gone, or it has not shown and will have no occasion to.
    pub(crate) fn is_past(&self, mends: Disturbance, end: &World) -> bool {
        let last = self.last_occasion(mends);
        self.is_gone(mends) || last.is_some() && last == end.last_occasion(mends)
    }

    /// Whether this would change nothing now: the restart of a kubelet that does not run, or of a kube-proxy whose rules no
    /// request passes.
    pub(crate) fn finds_nothing(&self, disturbance: Disturbance) -> bool {
        match disturbance {
            Disturbance::RestartProxy(node) => self.proxies.client(node).is_none(),
            Disturbance::Kubelet(KubeletDisturbance::Restart(node)) | Disturbance::RestartKubelet(node) => {
                self.kubelets.is_down(node)
            }
            // Any other is taken to show, which costs a longer run and no truth.
            _ => false,
        }
    }

    /// Whether the machine, or the pod, that this mends is gone for good.
    fn is_gone(&self, mends: Disturbance) -> bool {
        match mends {
            Disturbance::PowerOn(node)
            | Disturbance::MendLink(node)
            | Disturbance::MendKubelet(node)
            | Disturbance::SlowNode { node, .. }
            | Disturbance::Cloud(CloudDisturbance::MendFlap(node) | CloudDisturbance::MendBoot(node))
            | Disturbance::MendFlap(node)
            | Disturbance::MendBoot(node) => !self.cloud.instances()[node].running && !self.net.host(node).powered,
            Disturbance::Kubelet(KubeletDisturbance::ContainersLive(Doomed::Pod(pod)))
            | Disturbance::ContainersLive(Doomed::Pod(pod)) => self.store.pods().now(pod).gone,
            // Any other is taken to stay, which costs a longer run and no truth.
            _ => false,
        }
    }

    /// The last occasion for a fault that this mends; nothing where it has shown, or needs none.
    fn last_occasion(&self, mends: Disturbance) -> Option<Occasion> {
        match mends {
            Disturbance::Cloud(CloudDisturbance::MendBoot(node)) | Disturbance::MendBoot(node) => {
                self.cloud.sound_boots(node).map(Occasion::Boot)
            }
            Disturbance::Etcd(EtcdDisturbance::CorruptMember { master, .. })
            | Disturbance::CorruptMember { master, .. } => self.etcd.sound_starts(master).map(Occasion::Start),
            Disturbance::ClockPace { .. } => {
                let leases = [Component::ControllerManager, Component::Scheduler].map(|led| self.store.lease(led));
                Some(Occasion::Leases(leases))
            }
            // Any other is taken to show, which costs a longer run and no truth.
            _ => None,
        }
    }
}
