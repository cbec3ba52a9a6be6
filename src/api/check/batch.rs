//! Makes the trials of many cases, on one thread or on several.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::{panic, thread};

use proptest::strategy::Strategy;
use proptest::test_runner::TestCaseError;

use super::runner::{Body, Limits, Trial};
use super::saved::Origin;
use crate::api::cases::Case;
use crate::base::{Collect, DynSort};

pub(super) fn in_turn(
    generator: &impl Strategy<Value = Case>,
    body: Body<'_>,
    limits: Limits,
    origins: &[Origin],
) -> Vec<Trial> {
    let mut trials: Vec<Trial> = Vec::new();
    for origin in origins {
        trials.push(Trial::new(generator, body, limits, origin.clone()));
        if trials.last().is_some_and(Trial::is_final) {
            break;
        }
    }
    trials
}

/// Each thread has a generator of its own, because proptest's are not `Sync`. They take the cases in order, so all
/// those before a final one are made.
pub(super) fn in_parallel<S: Strategy<Value = Case>>(
    threads: usize,
    generator: &(impl Fn() -> S + Sync),
    body: &(impl Fn(&Case) -> Result<(), TestCaseError> + Sync),
    limits: Limits,
    origins: &[Origin],
) -> Vec<Trial> {
    let next = AtomicUsize::new(0);
    let work = || {
        let generator = generator();
        let mut trials = Vec::new();
        loop {
            let index = next.fetch_add(1, Ordering::Relaxed);
            let Some(origin) = origins.get(index) else { return trials };
            let trial = Trial::new(&generator, body, limits, origin.clone());
            if trial.is_final() {
                next.fetch_max(origins.len(), Ordering::Relaxed);
            }
            trials.push((index, trial));
        }
    };
    let mut trials = thread::scope(|scope| {
        let helpers = (1..threads.min(origins.len())).map(|_| scope.spawn(work)).collect_vec();
        let mut trials = work();
        for helper in helpers {
            trials.extend(helper.join().unwrap_or_else(|payload| panic::resume_unwind(payload)));
        }
        trials
    });
    trials.dyn_sort_by_key(|(index, _)| *index);
    trials.into_iter().map(|(_, trial)| trial).collect_vec()
}
