//! Injected faults that affect kubelets, containers or the image registry while the node stays up.

use super::{KubeletNotice, Kubelets};
use crate::base::Span;
use crate::world::ids::{AppId, NodeId, PodId};
use crate::world::messages::{Ctx, Notice};

/// The containers that a crash fault targets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CrashTarget {
    /// The containers of all pods of a workload.
    App(AppId),
    /// The container of a single pod.
    Pod(PodId),
}

/// State of the container image registry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Registry {
    /// Every image pull fails.
    Down,
    /// Image pulls take this many times longer than normal; 1 means a healthy registry.
    Slower(u32),
}

/// A fault, or a recovery from one, that affects kubelets, containers or the image registry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KubeletDisturbance {
    /// The kubelet process restarts. Containers keep running.
    Restart(NodeId),
    /// A pod's sandbox (pause) process dies. Its container keeps running until the kubelet notices.
    CrashSandbox(PodId),
    /// The targeted containers crash after each start, until `ContainersLive` clears the fault.
    ContainersEnd {
        /// The workload or pod whose containers crash.
        whom: CrashTarget,
        /// How long each container runs before it crashes.
        after: Span,
        /// Whether containers that are already running crash immediately. If false, only newly started containers
        /// crash.
        at_once: bool,
    },
    /// Clears an injected container crash loop, so the targeted containers stop crashing.
    ContainersLive(CrashTarget),
    /// The image registry changes to the given state, such as slow or down.
    RegistryIs(Registry),
}

impl Kubelets {
    /// Applies an injected fault, or a recovery from one, to a kubelet, a container or the image registry.
    pub fn befalls(&mut self, what: KubeletDisturbance, ctx: &mut Ctx<'_>) {
        match what {
            KubeletDisturbance::Restart(node) => self.restart(node, ctx),
            KubeletDisturbance::CrashSandbox(pod) => self.sandbox_died(pod, ctx),
            KubeletDisturbance::ContainersEnd { whom, after, at_once } => {
                self.containers_end(whom, after, at_once, ctx);
            }
            KubeletDisturbance::ContainersLive(whom) => self.spare(whom),
            KubeletDisturbance::RegistryIs(registry) => self.set_registry(registry),
        }
    }

    /// Injects a crash loop: the containers that `whom` selects crash once they have run for `after`. This applies to
    /// future starts. If `at_once` is set, the containers that are running now are also killed.
    pub fn containers_end(&mut self, whom: CrashTarget, after: Span, at_once: bool, ctx: &mut Ctx<'_>) {
        self.doom(whom, after);
        let pods = match whom {
            CrashTarget::App(app) => ctx.store.pods_of(app).to_vec(),
            CrashTarget::Pod(pod) => vec![pod],
        };
        for pod in pods.into_iter().filter(|_| at_once) {
            ctx.notify(Notice::Kubelet(KubeletNotice::Sigkill(pod)));
            ctx.notify(Notice::ContainerExited(pod));
        }
    }
}
