//! How long workloads have waited for others that they need.

use std::collections::BTreeMap;

use crate::base::{Span, Time, VecMap};
use crate::observe::ObservedEvent;
use crate::world::ids::AppId;
use crate::world::messages::fact::Fact;
use crate::world::spec::needs::Need;

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct NeedWait {
    pub(crate) need: Need,
    pub(crate) start_event: ObservedEvent,
    pub(crate) duration: Span,
    /// Whether it still lasts.
    pub(crate) is_open: bool,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct NeedWaits {
    open: BTreeMap<Need, ObservedEvent>,
    longest: VecMap<AppId, NeedWait>,
}

impl NeedWaits {
    pub(super) fn observe(&mut self, event: &ObservedEvent) {
        if let Fact::AppWaits { app, step, target } = event.fact {
            self.open.entry(Need { app, step, target }).or_insert(*event);
        } else if let Fact::AppServes { app, serves: true } = event.fact {
            for (need, start_event) in self.open.extract_if(.., |need, _| need.target == app) {
                let duration = event.at.since(start_event.at);
                keep_longer(&mut self.longest, NeedWait { need, start_event, duration, is_open: false });
            }
        }
    }

    /// For each workload that has waited, the longest wait that still lasts at `now`, or else its longest.
    pub(crate) fn by_workload(&self, now: Time) -> VecMap<AppId, NeedWait> {
        let mut waits = self.longest.clone();
        for (&need, &start_event) in &self.open {
            keep_longer(&mut waits, NeedWait { need, start_event, duration: now.since(start_event.at), is_open: true });
        }
        waits
    }
}

fn keep_longer(waits: &mut VecMap<AppId, NeedWait>, wait: NeedWait) {
    let known = waits.entry(wait.need.app).or_insert(wait);
    if (wait.is_open, wait.duration) > (known.is_open, known.duration) {
        *known = wait;
    }
}
