//! Tells a new cause of a known finding from one that a fix has only uncovered.

use crate::base::VecSet;
use crate::search::catalog::rule::RootCause;

/// Causes of the same harm. In each chain, a cause hides those after it, and is the more basic mistake. The first
/// chain that has two causes orders them.
const CHAINS: [&[RootCause]; 5] = [
    &[RootCause::IgnoresSigterm, RootCause::NoPreStop],
    &[
        RootCause::BarePod,
        RootCause::PdbOverlap,
        RootCause::PdbAllowsNoEviction,
        RootCause::OperatorPdbClosed,
        RootCause::OperatorPdbLeader,
        RootCause::LeaderNodeSkipped,
        RootCause::OperatorPdbWaits,
        RootCause::EmptyDir,
        RootCause::DoNotDisrupt,
        RootCause::PdbAwaitsLocalVolume,
        RootCause::PdbAwaitsQuota,
        RootCause::PdbAwaitsPending,
        RootCause::PdbAwaitsReady,
        RootCause::DrainQueue,
        RootCause::DrainTimeout,
        RootCause::ToleratesCordon,
    ],
    &[
        RootCause::NotRecreated,
        RootCause::SingleReplica,
        RootCause::QuorumTooSmall,
        RootCause::Recreate,
        RootCause::SharedVolume,
        RootCause::PdbBypassed,
        RootCause::StalePdbStatus,
        RootCause::Preempted,
        RootCause::AllPodsOnOneNode,
        RootCause::NoPdb,
        RootCause::OperatorPdbOff,
        RootCause::QuorumUnprotected,
        RootCause::SharedNode,
        RootCause::NoLocalPod,
        RootCause::NoLoadBalancerTargets,
        RootCause::NotEvicted,
        RootCause::DrainOverridden,
        RootCause::ReadyBeforeInSync,
        RootCause::LeaderChange,
    ],
    &[
        // Another container can only stop first if the application delays its own stop.
        RootCause::NoPreStop,
        RootCause::SidecarStopsFirst,
        RootCause::ContainerStopsFirst,
        RootCause::IgnoresSigterm,
        RootCause::PreStopUsesUpGracePeriod,
        RootCause::ShortPreStop,
        RootCause::ShortLameduck,
        RootCause::ShortGrace,
        RootCause::ShutdownTimeout,
        RootCause::CutConnections,
        RootCause::SidecarOutlivesApplication,
        RootCause::CachedAddresses,
        RootCause::StaleDnsConntrack,
        RootCause::TransitNodeDown,
    ],
    &[RootCause::NoReadinessProbe, RootCause::UnprobedContainer, RootCause::EarlyReadiness],
];

/// How a cause that a baseline lacks relates to the stored causes that no longer occur.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Relation {
    /// One of them hid it.
    Uncovered,
    /// It took the place of a lesser mistake.
    Replacing,
    Unrelated,
}

pub(super) fn relation(cause: &str, gone: &VecSet<&str>) -> Relation {
    let relations = gone.iter().filter_map(|old| CHAINS.iter().find_map(|chain| relation_in(chain, cause, old)));
    relations.min().unwrap_or(Relation::Unrelated)
}

fn relation_in(chain: &[RootCause], cause: &str, old: &str) -> Option<Relation> {
    let position = |id: &str| chain.iter().position(|it| it.rule().id() == id);
    Some(if position(old)? < position(cause)? { Relation::Uncovered } else { Relation::Replacing })
}
