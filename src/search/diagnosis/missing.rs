//! Lists the pods that were missing from a count when it violated an invariant.

use crate::base::words::{abbreviated_list, clock};
use crate::base::{Collect, DynSort, IdSet, Span, Time, VecMap};
use crate::observe::own::directory::Directory;
use crate::observe::own::measure::{Measure, Target};
use crate::observe::own::view::changed_pod;
use crate::observe::trace::Trace;
use crate::scenario::loading::load::Scenario;
use crate::sim::result::invariants::Breach;
use crate::world::ids::PodId;
use crate::world::messages::fact::Fact;

/// The most pods that are named. An estimate of what stays readable.
const MAX_NAMED_PODS: usize = 4;

/// Why a pod does not serve.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Absence {
    Pending,
    Starting,
    Pulling,
    PullFailed,
    Unready,
    /// It is still Ready.
    Unresponsive,
    Terminating,
}

impl Absence {
    const fn phrase(self) -> &'static str {
        match self {
            Absence::Pending => "Pending",
            Absence::Starting => "starting",
            Absence::Pulling => "pulling its image",
            Absence::PullFailed => "unable to pull its image",
            Absence::Unready => "not Ready",
            Absence::Unresponsive => "not responding",
            Absence::Terminating => "terminating",
        }
    }
}

/// A sentence with the state and the node of each missing pod. `None` if the cause of the breach names the only one.
pub(super) fn describe(scenario: &Scenario, breach: &Breach, trace: &Trace) -> Option<String> {
    if breach.counted.is_empty() {
        return None;
    }
    let cause = breach.cause;
    let violated_at = Time::ZERO + Span::from_secs_f64(breach.at_s);
    let at = cause.map_or(violated_at, |cause| cause.at.max(violated_at));
    let mut missing = absences(trace, at).into_iter().collect_vec();
    let counts_ready = matches!(breach.measure, Some(Measure::ReadyPods | Measure::UnavailablePods));
    missing.retain(|(pod, (absence, _))| {
        breach.counted.contains(&trace.names.app_of[*pod]) && !(counts_ready && *absence == Absence::Unresponsive)
    });
    let last = cause.and_then(|cause| changed_pod(&cause.fact));
    if missing.iter().all(|(pod, _)| Some(*pod) == last) {
        return None;
    }
    missing.dyn_sort_by_key(|(_, (_, since))| *since);
    let set = scenario.limit_set();
    let describe = |&(pod, (absence, since)): &(PodId, (Absence, Time))| {
        let place = place(pod, trace, &set.directory).filter(|_| absence != Absence::Pending).unwrap_or_default();
        format!("{} ({}{place} since {})", trace.names.pods[pod], absence.phrase(), clock(since.secs_f64()))
    };
    let pods = missing.iter().map(describe).collect_vec();
    Some(format!("Missing then: {}.", abbreviated_list(&pods, MAX_NAMED_PODS, "more pod")))
}

/// Such as ` on workers-1 in zone-1`. A cluster with one zone has no need to name it.
fn place(pod: PodId, trace: &Trace, directory: &Directory) -> Option<String> {
    let node = trace.hosts[pod]?;
    let name = &trace.names.nodes[node];
    Some(match directory.zones_of(Target::Workload(trace.names.app_of[pod])).count() {
        0 | 1 => format!(" on {name}"),
        2.. => format!(" on {name} in {}", directory.zone_name(trace.names.zones[node])),
    })
}

/// The pods that exist at `time` and do not serve, each with the reason and its start.
fn absences(trace: &Trace, time: Time) -> VecMap<PodId, (Absence, Time)> {
    let mut all: VecMap<PodId, (Absence, Time)> = VecMap::new();
    // A pod that is deleted by force still exits afterwards.
    let mut removed = IdSet::default();
    for record in trace.records.iter().take_while(|record| record.at <= time) {
        let Some((pod, next)) = transition(record.fact).filter(|(pod, _)| !removed.contains(*pod)) else { continue };
        removed.set_membership(pod, record.fact == Fact::PodGone { pod });
        let present = all.get(&pod).map(|(absence, _)| *absence);
        if !applies(record.fact, present) || present == next {
            continue;
        }
        match next {
            Some(absence) => all.insert(pod, (absence, record.at)),
            None => all.remove(&pod),
        };
    }
    all
}

/// Whether the [`transition`] of a fact says more than the pod's `present` absence.
fn applies(fact: Fact, present: Option<Absence>) -> bool {
    if present == Some(Absence::Terminating) {
        matches!(fact, Fact::PodGone { .. })
    } else if let Fact::PodListens { .. } = fact {
        present == Some(Absence::Unresponsive)
    } else if let Fact::PodExited { .. } | Fact::PodSilent { .. } = fact {
        present.is_none()
    } else if let Fact::PodStarted { .. } = fact {
        present.is_some_and(|absence| absence != Absence::Unresponsive)
    } else {
        true
    }
}

/// The pod that a fact is about, and why it does not serve afterwards, if it does not.
const fn transition(fact: Fact) -> Option<(PodId, Option<Absence>)> {
    Some(match fact {
        Fact::PodCreated { pod } => (pod, Some(Absence::Pending)),
        Fact::PodBound { pod, .. } | Fact::PodStarted { pod } => (pod, Some(Absence::Starting)),
        Fact::SlowPull { pod, is_done: false } => (pod, Some(Absence::Pulling)),
        Fact::PullFailed { pod } => (pod, Some(Absence::PullFailed)),
        Fact::PodReady { pod, ready: false } => (pod, Some(Absence::Unready)),
        Fact::PodExited { pod } | Fact::PodSilent { pod } => (pod, Some(Absence::Unresponsive)),
        Fact::PodDeleting { pod } => (pod, Some(Absence::Terminating)),
        Fact::PodReady { pod, ready: true } | Fact::PodListens { pod } | Fact::PodGone { pod } => (pod, None),
        _ => return None,
    })
}
