//! What the pods of a workload need of other workloads, without calling them: storage, a registry or an operator.

use std::collections::VecDeque;

use crate::base::{Collect, IdSet, VecMap};
use crate::world::ids::AppId;

/// What a workload cannot do while one that it needs does not serve.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum NeedStep {
    /// Pull its image onto a node that lacks it.
    Pull,
    /// Start a container.
    Start,
    /// Answer requests.
    Serve,
    /// Finish the termination of a pod, which unmounts its volumes.
    Stop,
    /// Change the leader of a replicated application.
    FailOver,
    /// Change the targets of its load balancer. The needed workload must also have a leader.
    Register,
}

impl NeedStep {
    /// The steps that are keys of a `needs` table. [`NeedStep::Register`] is the key `balancer_controller`.
    pub(crate) const KEYED: [NeedStep; 5] =
        [NeedStep::Pull, NeedStep::Start, NeedStep::Serve, NeedStep::Stop, NeedStep::FailOver];

    pub(crate) const fn key(self) -> &'static str {
        match self {
            NeedStep::Pull => "pull",
            NeedStep::Start => "start",
            NeedStep::Serve => "serve",
            NeedStep::Stop => "stop",
            NeedStep::FailOver => "fail_over",
            NeedStep::Register => "register",
        }
    }

    /// As it follows "needs X to".
    pub(crate) const fn phrase(self) -> &'static str {
        match self {
            NeedStep::Pull => "pull its image",
            NeedStep::Start => "start",
            NeedStep::Serve => "serve",
            NeedStep::Stop => "unmount and stop",
            NeedStep::FailOver => "change its leader",
            NeedStep::Register => "change its load balancer's targets",
        }
    }

    /// Whether a replacement pod serves only once this need is met.
    const fn delays_return(self) -> bool {
        match self {
            NeedStep::Pull | NeedStep::Start | NeedStep::Serve => true,
            NeedStep::Stop | NeedStep::FailOver | NeedStep::Register => false,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Need {
    pub(crate) app: AppId,
    pub(crate) step: NeedStep,
    pub(crate) target: AppId,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Needs {
    /// Sorted.
    all: Vec<Need>,
    /// The targets of all steps but [`NeedStep::Register`], whose load balancer watches its own. Sorted.
    watched: Vec<AppId>,
}

impl Needs {
    pub(crate) fn new(needs: impl IntoIterator<Item = Need>) -> Needs {
        let all = Vec::from_iter(needs.into_iter().collect_set());
        let watched = all.iter().filter(|need| need.step != NeedStep::Register).map(|need| need.target);
        Needs { watched: Vec::from_iter(watched.collect_set()), all }
    }

    pub(crate) fn all(&self) -> &[Need] {
        &self.all
    }

    pub(crate) fn watched(&self) -> &[AppId] {
        &self.watched
    }

    pub(crate) fn of(&self, app: AppId) -> &[Need] {
        let start = self.all.partition_point(|need| need.app < app);
        let end = self.all.partition_point(|need| need.app <= app);
        &self.all[start..end]
    }

    pub(crate) fn targets(&self, app: AppId, step: NeedStep) -> impl Iterator<Item = AppId> {
        self.of(app).iter().filter(move |need| need.step == step).map(|need| need.target)
    }

    /// Whether each start of a container pulls its image, as with `imagePullPolicy: Always`.
    pub(crate) fn always_pulls(&self, app: AppId) -> bool {
        self.targets(app, NeedStep::Pull).any(|registry| self.targets(app, NeedStep::Start).any(|it| it == registry))
    }

    pub(crate) fn with_step(&self, step: NeedStep) -> impl Iterator<Item = Need> {
        self.all.iter().copied().filter(move |need| need.step == step)
    }

    /// The shortest chain of needs through which a replacement pod of `app` waits for `app` itself. Empty if there is
    /// none.
    pub(crate) fn cycle(&self, app: AppId) -> Vec<Need> {
        let mut reached_by: VecMap<AppId, Need> = VecMap::new();
        let mut open = VecDeque::from([app]);
        while let Some(next) = open.pop_front() {
            for need in self.of(next).iter().filter(|need| need.step.delays_return()) {
                if !reached_by.contains_key(&need.target) {
                    reached_by.insert(need.target, *need);
                    open.push_back(need.target);
                }
            }
        }
        let earlier = |need: &Need| reached_by.get(&need.app).copied().filter(|_| need.app != app);
        let mut links = std::iter::successors(reached_by.get(&app).copied(), earlier).collect_vec();
        links.reverse();
        links
    }

    /// Forgets the needs of all workloads but the `kept` ones.
    pub(super) fn keep_only(&mut self, kept: &IdSet<AppId>) {
        *self = Needs::new(self.all.iter().copied().filter(|need| kept.contains(need.app)));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn need(app: u32, step: NeedStep, target: u32) -> Need {
        Need { app: AppId(app), step, target: AppId(target) }
    }

    #[test]
    fn a_cycle_has_only_the_links_that_delay_a_replacement() {
        let ring = [need(0, NeedStep::Start, 1), need(1, NeedStep::Pull, 2), need(2, NeedStep::Serve, 0)];
        let others = [need(3, NeedStep::Start, 0), need(0, NeedStep::Stop, 3), need(4, NeedStep::Pull, 4)];
        let needs = Needs::new(ring.into_iter().chain(others));
        assert_eq!(needs.cycle(AppId(0)), ring);
        assert_eq!(needs.cycle(AppId(3)), []);
        assert_eq!(needs.cycle(AppId(4)), others[2..]);
    }
}
