//! Downtime: the share of a client group's requests that fail, integrated over time.

use crate::base::Rate;
use crate::world::ids::AppId;
use crate::world::messages::fact::LossCause;

/// The mean time between two requests in seconds, which is the downtime of losing one. 0 if none are sent.
pub(crate) fn gap_s(rate: Rate) -> f64 {
    if rate == Rate::ZERO { 0.0 } else { 1.0 / rate.as_f64() }
}

/// The downtime that one kind of failure has caused.
#[derive(Clone, Copy, Debug)]
pub(crate) struct DowntimePart {
    /// The workload of the pods at which the requests failed, or the one that those lacked. `None` if they reached no
    /// pod.
    pub(crate) owner: Option<AppId>,
    pub(crate) loss: LossCause,
    pub(crate) seconds: f64,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct GroupDowntime(Vec<DowntimePart>);

impl GroupDowntime {
    pub(crate) fn add(&mut self, part: DowntimePart) {
        match self.0.iter_mut().find(|known| known.owner == part.owner && known.loss == part.loss) {
            Some(known) => known.seconds += part.seconds,
            None => self.0.push(part),
        }
    }

    pub(crate) fn parts(&self) -> &[DowntimePart] {
        &self.0
    }

    pub(crate) fn seconds(&self) -> f64 {
        self.0.iter().map(|part| part.seconds).sum()
    }

    pub(crate) fn seconds_of(&self, loss: LossCause) -> f64 {
        self.0.iter().filter(|part| part.loss == loss).map(|part| part.seconds).sum()
    }
}
