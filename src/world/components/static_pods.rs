//! Control-plane static pods: their manifests on disk, and how the kubelet replaces a pod when its manifest changes.
//!
//! The kubelet notices a changed manifest immediately (inotify), sends the old pod SIGTERM with its grace period, sees
//! at a PLEG relist that it has exited, and starts the new one. Source: `pkg/kubelet/config/file_linux.go`,
//! `pkg/kubelet/pod_workers.go`.
//!
//! Simplification: the pod is replaced even if the kubelet is down at the time.

use crate::base::{IdVec, Name, Span, Version};
use crate::world::ids::MasterId;
use crate::world::messages::{ControlPlaneProcess, Ctx, Event, Notice};
use crate::world::purpose::Purpose;

/// Period of the PLEG's relist. Source: `pkg/kubelet/kubelet.go` plegRelistPeriod.
const PLEG_RELIST_PERIOD: Span = Span::secs(1);
/// Grace period of a static pod whose manifest sets none. Source: API default `terminationGracePeriodSeconds`.
const STATIC_POD_GRACE_PERIOD: Span = Span::secs(30);

/// A kubelet action on a control-plane static pod.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StaticPodNotice {
    /// The old static pod gets SIGTERM.
    Stops(MasterId, ControlPlaneProcess),
    /// The static pod did not stop within its grace period and gets SIGKILL.
    Killed(MasterId, ControlPlaneProcess),
    /// The static pod starts from the manifest on the node's disk.
    Starts(MasterId, ControlPlaneProcess),
}

/// A scheduled step in replacing a static pod. It is ignored if a newer replacement of the same pod has started.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StaticPodEvent {
    /// The control-plane node that runs the static pod.
    pub master: MasterId,
    /// The static pod being replaced.
    pub process: ControlPlaneProcess,
    /// The kubelet's next step in replacing the static pod.
    pub turn: ManifestSwapStep,
    /// Sequence number of the static pod replacement, used to detect stale events.
    pub swap: u32,
}

/// The kubelet's steps in replacing a static pod.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ManifestSwapStep {
    /// The kubelet acts on the new manifest and sends the old pod SIGTERM.
    Stops,
    /// The kubelet checks at a PLEG relist whether the old static pod has exited. Holds the number of that relist,
    /// counted from SIGTERM.
    Looks(u8),
    /// The replacement static pod's process starts.
    Starts,
}

#[derive(Clone, Copy, Debug)]
struct StaticPodManifest {
    /// The version of the manifest on disk. `None` means the version that the instance came with.
    manifest_version: Option<Version>,
    started_version: Version,
    replacement_count: u32,
}

/// The static pod manifests of all control-plane nodes.
#[derive(Clone, Debug, Default)]
pub struct StaticPods {
    manifests: IdVec<MasterId, [StaticPodManifest; 4]>,
}

impl StaticPods {
    /// Creates the static pod state of `masters` control-plane nodes, with every static pod at Kubernetes `version`.
    pub fn new(masters: u32, version: Version) -> StaticPods {
        let manifest = StaticPodManifest { manifest_version: None, started_version: version, replacement_count: 0 };
        StaticPods { manifests: (0..masters).map(|_| [manifest; 4]).collect() }
    }

    /// Adds manifests of `version` for a new control-plane node.
    pub fn add_master(&mut self, version: Version) {
        self.manifests
            .push([StaticPodManifest { manifest_version: None, started_version: version, replacement_count: 0 }; 4]);
    }

    /// Returns the version at which this control-plane static pod was last started.
    pub fn started(&self, master: MasterId, process: ControlPlaneProcess) -> Version {
        self.manifests[master][process as usize].started_version
    }

    /// Records that a control-plane static pod starts, and returns its Kubernetes version: that of its manifest if an
    /// upgrade has replaced it, or else `machine`, the version preinstalled on the instance.
    pub fn starts(&mut self, master: MasterId, process: ControlPlaneProcess, machine: Version) -> Version {
        let manifest = &mut self.manifests[master][process as usize];
        manifest.started_version = manifest.manifest_version.unwrap_or(machine);
        manifest.started_version
    }

    /// Pins a control-plane node's static pods to their current versions, so that installing another Kubernetes version
    /// on the machine does not change them.
    pub(crate) fn pin_versions(&mut self, replica: MasterId) {
        for manifest in &mut self.manifests[replica] {
            manifest.manifest_version.get_or_insert(manifest.started_version);
        }
    }

    /// Cancels the pod replacements in progress on a node that powered off. The manifests on disk remain.
    pub fn machine_off(&mut self, master: MasterId) {
        for manifest in &mut self.manifests[master] {
            manifest.replacement_count += 1;
        }
    }

    /// Discards a control-plane node's updated static pod manifests, because its replacement instance has its own.
    pub fn machine_replaced(&mut self, master: MasterId) {
        for manifest in &mut self.manifests[master] {
            manifest.manifest_version = None;
        }
    }

    /// Makes the kubelet restart a static pod from its current manifest.
    pub fn restart(&mut self, master: MasterId, process: ControlPlaneProcess, ctx: &mut Ctx<'_>) {
        let manifest = self.manifests[master][process as usize];
        self.swap(master, process, manifest.manifest_version.unwrap_or(manifest.started_version), ctx);
    }

    /// Replaces a static pod's manifest and schedules the kubelet's reaction.
    pub fn swap(&mut self, master: MasterId, process: ControlPlaneProcess, version: Version, ctx: &mut Ctx<'_>) {
        let manifest = &mut self.manifests[master][process as usize];
        manifest.manifest_version = Some(version);
        manifest.replacement_count += 1;
        let event = StaticPodEvent { master, process, turn: ManifestSwapStep::Stops, swap: manifest.replacement_count };
        let mut draw = ctx.draw(Purpose::PodWorker, static_pod_rng_name(master, process), u64::from(event.swap));
        ctx.after(ctx.spec.timings.pod_worker.sample(&mut draw), Event::StaticPod(event));
    }

    /// Handles a step in replacing a static pod. `runs` says whether the old process is still running.
    pub fn step(&mut self, event: StaticPodEvent, runs: bool, ctx: &mut Ctx<'_>) {
        let StaticPodEvent { master, process, turn, swap } = event;
        if self.manifests[master][process as usize].replacement_count != swap {
            return;
        }
        match turn {
            ManifestSwapStep::Stops => {
                ctx.notify(Notice::StaticPod(StaticPodNotice::Stops(master, process)));
                let turn = ManifestSwapStep::Looks(1);
                ctx.after(PLEG_RELIST_PERIOD, Event::StaticPod(StaticPodEvent { turn, ..event }));
            }
            ManifestSwapStep::Looks(relists) if runs => {
                if PLEG_RELIST_PERIOD * u64::from(relists) >= STATIC_POD_GRACE_PERIOD {
                    ctx.notify(Notice::StaticPod(StaticPodNotice::Killed(master, process)));
                }
                let turn = ManifestSwapStep::Looks(relists.saturating_add(1));
                ctx.after(PLEG_RELIST_PERIOD, Event::StaticPod(StaticPodEvent { turn, ..event }));
            }
            ManifestSwapStep::Looks(_) => {
                let mut draw = ctx.draw(Purpose::ContainerStart, static_pod_rng_name(master, process), u64::from(swap));
                let (sandbox, start) = (ctx.spec.timings.sandbox, ctx.spec.timings.container_start);
                let after = sandbox.sample(&mut draw) + start.sample(&mut draw);
                ctx.after(after, Event::StaticPod(StaticPodEvent { turn: ManifestSwapStep::Starts, ..event }));
            }
            ManifestSwapStep::Starts => ctx.notify(Notice::StaticPod(StaticPodNotice::Starts(master, process))),
        }
    }
}

fn static_pod_rng_name(replica: MasterId, process: ControlPlaneProcess) -> Name {
    Name::new("static-pod").part(u64::from(replica.0)).part(process as u64)
}

// Names from earlier releases.
pub use self::ManifestSwapStep as SwapTurn;
