//! The table of fixes, by root cause. Findings and `check` print its entries, and `advise` tests them.
//!
//! Remedies follow standard practice rather than what merely passes the simulation. For example, a single replica gets
//! a second replica, although a long enough preStop sleep would often outlast the start of its replacement.

mod cause;
pub(super) mod change;
mod cluster;
mod survey;
mod tolerance;
mod workload;

pub(super) use cause::Cause;
pub(super) use change::Change;
pub(super) use survey::Survey;

use crate::base::words::listed;
use crate::world::ids::AppId;
use crate::world::spec::Keeper;
use cluster::Tuning;

/// The changes and manual steps that address a root cause.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Remedy {
    /// Standard practice, which is worth applying even where one simulation does not need it.
    pub(super) standard: Vec<Change>,
    /// What to try, in order, if the problem remains. An alternative is kept only if it helps.
    pub(super) alternatives: Vec<Vec<Change>>,
    /// What to do if no change applies, or why nothing can be done. Whole sentences, starting in lower case.
    pub(super) manual: String,
}

impl Remedy {
    fn standard(mut self, changes: impl IntoIterator<Item = Change>) -> Remedy {
        for change in changes {
            if !self.standard.iter().any(|known| known.setting == change.setting && known.table == change.table) {
                self.standard.push(change);
            }
        }
        self
    }

    /// Adds one alternative that consists of all these changes.
    fn or(mut self, changes: impl IntoIterator<Item = Change>) -> Remedy {
        let changes: Vec<Change> = changes.into_iter().collect();
        self.alternatives.extend(Some(changes).filter(|changes| !changes.is_empty()));
        self
    }

    /// Adds each change as an alternative of its own.
    fn or_any(self, changes: impl IntoIterator<Item = Change>) -> Remedy {
        changes.into_iter().fold(self, |remedy, change| remedy.or([change]))
    }

    fn manual(text: impl Into<String>) -> Remedy {
        Remedy { manual: text.into(), ..Remedy::default() }
    }

    /// Describes the first fix to try, without a final full stop.
    pub(super) fn summary(&self) -> String {
        let first = Some(&self.standard).filter(|changes| !changes.is_empty()).or(self.alternatives.first());
        first.map_or_else(|| self.manual.clone(), summary)
    }
}

/// The changes as a list in a sentence.
pub(super) fn summary<'c>(changes: impl IntoIterator<Item = &'c Change>) -> String {
    let summaries = changes.into_iter().map(|change| change.summary.as_str());
    listed(&summaries.filter(|summary| !summary.is_empty()).collect::<Vec<_>>())
}

impl Survey<'_> {
    /// The remedy for all causes of one problem, given with the main cause first. `app` is `None` for the cluster.
    pub(super) fn remedy(&self, app: Option<AppId>, causes: &[Cause]) -> Remedy {
        let mut remedies = causes.iter().map(|cause| self.remedy_of(app, *cause));
        let main = remedies.next().unwrap_or_default();
        if app.zip(causes.first()).is_some_and(|(app, cause)| self.is_inherent(app, *cause)) {
            return main;
        }
        remedies.fold(main, |all, more| more.alternatives.into_iter().fold(all.standard(more.standard), Remedy::or))
    }

    fn remedy_of(&self, app: Option<AppId>, cause: Cause) -> Remedy {
        match app {
            Some(app) => self.of_workload(app, cause),
            None => self.of_cluster(cause),
        }
    }

    fn of_workload(&self, app: AppId, cause: Cause) -> Remedy {
        let protect = |text: &str| Remedy::manual(text).standard(self.protections(app));
        let capacity = || self.tuning(Tuning::Surge).into_iter().chain(self.more_nodes(Some(app)));
        match cause {
            Cause::SingleReplica | Cause::PdbAllowsNone if self.is_inherent(app, cause) => self.obstacle(app, cause),
            Cause::SingleReplica => protect("run two replicas on different nodes, with a PodDisruptionBudget"),
            Cause::PdbAllowsNone => self.relaxed_pdb(app),
            Cause::NoPdb | Cause::WebhookDown => self.keep_one_ready(app, cause),
            Cause::SameNode => Remedy::manual("remove the pod affinity, and spread the pods across nodes")
                .standard(self.spread(app))
                .standard(self.protections(app)),
            Cause::PdbAwaitsPending | Cause::Unschedulable => {
                Remedy::manual("add node capacity or quota, or relax the pods' scheduling constraints")
                    .or_any(capacity())
            }
            Cause::DrainTimeout => Remedy::manual("spread the pods across nodes, or allow more evictions at a time")
                .or_any(self.tuning(Tuning::Patience))
                .or(self.spread(app)),
            Cause::EmptyDir => Remedy::manual("pass --delete-emptydir-data to `kubectl drain` if the data may be lost")
                .standard(self.tuning(Tuning::EmptyDir)),
            Cause::PdbBypassed => {
                Remedy::manual("drain nodes through the Eviction API, and give replacement pods time and capacity")
                    .or_any(self.tuning(Tuning::Evict))
                    .or_any(self.tuning(Tuning::Patience))
                    .or_any(capacity())
            }
            Cause::NotEvicted => Remedy::manual(
                "use a strategy that drains each node before it stops. Only client retries can hide a sudden failure",
            )
            .or_any(self.tuning(Tuning::Evict))
            .or_any(self.tuning(Tuning::Patience)),
            Cause::NoPreStop | Cause::ShortPreStop | Cause::HookFillsGrace | Cause::SidecarFirst => {
                self.later_exit(app)
            }
            Cause::CutConnections | Cause::IgnoresSigterm => self.graceful_shutdown(app),
            Cause::NoReadiness => protect("add a readiness probe").standard(self.readiness(app)),
            Cause::NodeInPath | Cause::DaemonSetPod => self.safe_path(app, cause),
            Cause::NoTargets => self.healthy_targets(app),
            Cause::Overload => protect("run more replicas, or drain fewer nodes at a time")
                .or(self.one_more_replica(app))
                .or_any(self.tuning(Tuning::Pace)),
            Cause::NoSpareReplica => self.spare_replica(app),
            Cause::SlowEndpointUpdate => self.longer_sleep(app),
            Cause::StrandedKubelets => self.api_failover(),
            Cause::SlowRecovery => self.faster_recovery(app),
            Cause::NoSpareMember => self.spare_member(),
            Cause::PdbOverlap
            | Cause::PdbAwaitsReady
            | Cause::BarePod
            | Cause::DoNotDisrupt
            | Cause::ManualEviction
            | Cause::Recreate
            | Cause::NotRecreated
            | Cause::LocalVolume
            | Cause::NeverReady
            | Cause::EarlyReadiness
            | Cause::Dns
            | Cause::BadVersion
            | Cause::QuorumLost
            | Cause::VersionSkew
            | Cause::ApiDown
            | Cause::UpgradeStopped
            | Cause::OtherInvariant => Remedy::manual(by_hand(cause)),
        }
    }

    /// For a workload whose pods are all evicted at the same time.
    fn keep_one_ready(&self, app: AppId, cause: Cause) -> Remedy {
        // Without a scale subresource, only an integer minAvailable works.
        if cause == Cause::NoPdb && self.app(app).keeper != Keeper::Controller {
            let least = self.app(app).replicas.saturating_sub(1);
            return Remedy::manual(format!("add a PodDisruptionBudget with minAvailable: {least}"));
        }
        Remedy::manual("keep a pod Ready with two or more replicas and a PodDisruptionBudget")
            .standard(self.protections(app))
            .standard(self.replicas_and_pdb(app))
            .or_any(self.shared_pdbs(app))
            .or_any(self.tuning(Tuning::Pace))
    }
}

/// The causes whose remedy needs a decision that only the owner can make.
const BY_HAND: [(Cause, &str); 12] = [
    (Cause::PdbOverlap, "change the selectors so that only one PodDisruptionBudget selects each pod"),
    (
        Cause::PdbAwaitsReady,
        "make the pods Ready before the upgrade, or set unhealthyPodEvictionPolicy: AlwaysAllow in the \
         PodDisruptionBudget",
    ),
    (Cause::BarePod, "run the pod in a Deployment, or delete it before the upgrade"),
    (Cause::NotRecreated, "run the pod in a Deployment, or delete it before the upgrade"),
    (Cause::DoNotDisrupt, "remove the annotation for the upgrade, or move the pods by hand"),
    (Cause::ManualEviction, "relax the PodDisruptionBudget or delete the pods when their node is drained"),
    (Cause::Recreate, "use the RollingUpdate strategy, if two versions can run at the same time"),
    (
        Cause::LocalVolume,
        "run replicas that each have their own volume and upgrade nodes in place, or move the data to a volume that \
         other nodes can attach",
    ),
    (Cause::NeverReady, "check the pods' image, probes and API versions; a new pod must become Ready on a new node"),
    (Cause::EarlyReadiness, "use a readiness probe that passes only once the application can serve"),
    (
        Cause::Dns,
        "run two or more cluster DNS pods on different nodes with a PodDisruptionBudget, and enable NodeLocal DNSCache",
    ),
    (Cause::BadVersion, "release the new version as a canary, and abort if its analysis fails"),
];

fn by_hand(cause: Cause) -> &'static str {
    let found = BY_HAND.iter().find(|(of, _)| *of == cause);
    found.map_or("change the upgrade plan, or allow this in [objective]", |(_, text)| text)
}
