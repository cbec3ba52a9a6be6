//! Losses behind a load balancer that retries another target when a connection is refused or times out.
//!
//! A refused attempt takes no time, and an unanswered one takes the load balancer's connect timeout. The request is
//! lost if the client times out first. Requests sent on an established connection cannot be retried on another target.

use super::cuts::Fate;
use super::exposure::Peril;
use super::groups::Group;
use super::picks::Picks;
use crate::world::messages::effects::Ctx;
use crate::world::messages::fact::Loss;
use crate::world::spec::{Connections, Place};

/// The probabilities with which a load balancer target fails a new connection.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(super) struct Fails {
    /// Probability that the connection is refused.
    refuses: f64,
    /// Probability that the connection times out.
    silent: f64,
}

impl Fails {
    /// Computes a target's failure probabilities. `lost` and `share` are both fractions of all connections.
    pub(super) fn of(lost: &[(Peril, f64)], share: f64) -> Fails {
        let (silent, refused): (Vec<_>, Vec<_>) = lost.iter().partition(|((_, loss), _)| *loss == Loss::BlackHole);
        let part = |lost: Vec<&(Peril, f64)>| lost.iter().map(|(_, part)| part / share).sum::<f64>().min(1.0);
        Fails { refuses: part(refused), silent: part(silent) }
    }
}

/// Returns the probabilities that a connection is finally refused and that it times out. The load balancer tries up to
/// `tries` distinct targets in random order, and the client can wait through `silences` connect timeouts.
fn lost_of(targets: &[Fails], tries: u32, silences: u64) -> (f64, f64) {
    let tries = (tries as usize).min(targets.len());
    let patience = silences.min(tries as u64) as usize;
    // `failing[n][k]` is the probability that the first n attempts all fail, k of them by timeout, averaged over all
    // choices of targets. Each step adds one target, which is either among those chosen or not.
    let mut failing = vec![vec![0.0; patience + 2]; tries + 1];
    failing[0][0] = 1.0;
    for (before, target) in targets.iter().enumerate() {
        let of_all = (before + 1) as f64;
        for chosen in (1..=tries.min(before + 1)).rev() {
            let (without, with) = ((before + 1 - chosen) as f64 / of_all, chosen as f64 / of_all);
            for silent in (0..patience + 2).rev() {
                let refused = failing[chosen - 1][silent] * target.refuses;
                let fell_silent = if silent > 0 { failing[chosen - 1][silent - 1] * target.silent } else { 0.0 };
                failing[chosen][silent] = failing[chosen][silent] * without + (refused + fell_silent) * with;
            }
        }
    }
    // Any attempt is equally likely to be the last. The client gives up during timeout number `patience + 1`.
    let given_up = |tried: usize| failing[tried][patience + 1] * (patience + 1) as f64 / tried as f64;
    let in_silence = |silent: usize| failing[tries][silent] * silent as f64 / tries as f64;
    let silenced = (1..=tries).map(given_up).sum::<f64>() + (0..=patience).map(in_silence).sum::<f64>();
    let refused =
        (0..=patience).map(|silent| failing[tries][silent]).sum::<f64>() - (0..=patience).map(in_silence).sum::<f64>();
    (refused.max(0.0), silenced)
}

impl Picks {
    /// Adjusts the outcome probabilities for a load balancer that tries up to `tries` targets per connection.
    pub(super) fn try_elsewhere(&mut self, targets: &[Fails], tries: u32, silences: u64) {
        if self.bad.is_empty() {
            return;
        }
        let is_silent = |((_, loss), _): &(Peril, f64)| *loss == Loss::BlackHole;
        let sum =
            |silent: bool| self.bad.iter().filter(|bad| is_silent(bad) == silent).map(|(_, part)| part).sum::<f64>();
        let (refused_once, silenced_once) = (sum(false), sum(true));
        let (refused, silenced) = lost_of(targets, tries, silences);
        let of = |now: f64, once: f64| if once > 0.0 { now / once } else { 0.0 };
        let (refused_left, silenced_left) = (of(refused, refused_once), of(silenced, silenced_once));
        for bad in &mut self.bad {
            bad.1 *= if is_silent(bad) { silenced_left } else { refused_left };
        }
        self.bad.retain(|(_, part)| *part > 0.0);
        let served: f64 = self.good.iter().map(|(_, part)| part).sum();
        let more = of(1.0 - refused - silenced, served);
        self.good.iter_mut().for_each(|(_, part)| *part *= more);
    }
}

impl Group {
    /// Turns the loss of a connection that was still being opened into a resend, if the load balancer retries another
    /// target before the client times out.
    pub(super) fn made_elsewhere(&self, fate: Fate, ctx: &Ctx<'_>) -> Fate {
        let spec = &ctx.spec.groups[self.id];
        let balancer = match (spec.place, spec.connections) {
            (Place::Outside, Connections::New) => ctx.spec.apps[self.app].balancer.as_ref(),
            _ => None,
        };
        let Some(balancer) = balancer else { return fate };
        match fate {
            Fate::Lost(Loss::Refused) if balancer.next_tries > 0 => Fate::Repeated,
            Fate::Lost(Loss::BlackHole) if balancer.silences(spec.timeout) > 0 => Fate::Repeated,
            _ => fate,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const GOOD: Fails = Fails { refuses: 0.0, silent: 0.0 };
    const REFUSES: Fails = Fails { refuses: 1.0, silent: 0.0 };
    const SILENT: Fails = Fails { refuses: 0.0, silent: 1.0 };

    #[track_caller]
    fn assert_lost(targets: &[Fails], (tries, silences): (u32, u64), (refused, silenced): (f64, f64)) {
        let (was_refused, was_silenced) = lost_of(targets, tries, silences);
        let near = |one: f64, other: f64| (one - other).abs() < 1e-12;
        assert!(near(was_refused, refused) && near(was_silenced, silenced), "{was_refused} {was_silenced}");
    }

    #[test]
    fn one_bad_target_costs_nothing_where_another_is_tried() {
        assert_eq!(lost_of(&[GOOD, REFUSES, GOOD], 2, 0), (0.0, 0.0));
        assert_eq!(lost_of(&[GOOD, SILENT, GOOD], 2, 1), (0.0, 0.0));
        assert_lost(&[GOOD, REFUSES, GOOD], (1, 0), (1.0 / 3.0, 0.0));
    }

    #[test]
    fn silence_costs_the_clients_patience() {
        assert_lost(&[GOOD, SILENT, GOOD], (3, 0), (0.0, 1.0 / 3.0));
        // The two unresponsive targets come first in one of six cases, and the client cannot wait through a second
        // timeout.
        assert_lost(&[GOOD, SILENT, GOOD, SILENT], (3, 1), (0.0, 1.0 / 6.0));
        assert_lost(&[GOOD, SILENT, GOOD, SILENT], (3, 2), (0.0, 0.0));
    }

    #[test]
    fn where_all_tries_fail_the_last_one_says_how() {
        assert_lost(&[REFUSES, REFUSES], (3, 0), (1.0, 0.0));
        assert_lost(&[SILENT, SILENT], (3, 5), (0.0, 1.0));
        // Either a refusal followed by a timeout, or the reverse.
        assert_lost(&[REFUSES, SILENT], (2, 1), (0.5, 0.5));
    }

    /// Every node can forward to the same bad pod, so each attempt fails independently.
    #[test]
    fn targets_that_fail_a_share_fail_so_often_in_a_row() {
        let third = Fails { refuses: 1.0 / 3.0, silent: 0.0 };
        assert_lost(&[third; 5], (3, 1), (1.0 / 27.0, 0.0));
    }
}
