//! Finds the values of one setting at which the verdict changes.
//!
//! A value is first screened with a few runs. Only those beside a change of the verdict are confirmed with all.

use serde::Serialize;

use crate::search::runs::batch::SearchFailure;

/// The `cause` of a value that the upgrade tool refuses or ignores.
pub(crate) const REJECTED: &str = "setting";

/// Consecutive values that hold. Both ends have passed all runs of a default `rollproof run`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct Interval {
    /// The lowest value, in the unit of its range.
    pub min: u32,
    /// The highest value.
    pub max: u32,
    /// What fails below `min`. Null if no lower value exists.
    pub below: Option<RangeLimit>,
    /// What fails above `max`. Null if no higher value was simulated.
    pub above: Option<RangeLimit>,
}

/// A value that does not hold, with its worst problem.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct RangeLimit {
    /// The value, in the unit of its range.
    pub value: u32,
    /// The id of a rule, such as `too-slow`. It is `setting` if the upgrade tool refuses or ignores the value, and
    /// `limit` if a simulation limit is reached.
    pub cause: &'static str,
    /// What happens. The wording may change between releases.
    pub problem: String,
}

impl RangeLimit {
    /// Whether the limit only says that the upgrade tool needs a value above 0.
    pub(crate) fn is_trivial(&self) -> bool {
        self.value == 0 && self.cause == REJECTED
    }
}

/// Consecutive values that share one screening.
pub(crate) struct Sample {
    pub(crate) min: u32,
    pub(crate) max: u32,
    /// The digest of the screening. Empty if it has none.
    pub(crate) digest: String,
    pub(crate) failure: Option<RangeLimit>,
    /// Whether no further run can change `failure`.
    pub(crate) is_confirmed: bool,
}

impl Sample {
    pub(crate) const fn new(value: u32, failure: Option<RangeLimit>, is_confirmed: bool) -> Sample {
        Sample { min: value, max: value, digest: String::new(), failure, is_confirmed }
    }

    pub(crate) const fn holds(&self) -> bool {
        self.failure.is_none()
    }
}

/// A setting whose values can be tested.
pub(crate) trait Setting {
    /// A value that lies between the two. `None` if they are close enough.
    fn between(&self, low: u32, high: u32) -> Option<u32> {
        (high - low > 1).then(|| low.midpoint(high))
    }

    /// `None` if the budget has run out.
    fn screen(&mut self, value: u32) -> Result<Option<Sample>, SearchFailure>;

    /// Returns false if the time has run out.
    fn confirm(&mut self, sample: &mut Sample) -> Result<bool, SearchFailure>;
}

/// Adds to `samples`, which ascend, until each change of the verdict lies between two close and confirmed values.
pub(crate) fn settle(samples: &mut Vec<Sample>, setting: &mut dyn Setting) -> Result<(), SearchFailure> {
    loop {
        bisect(samples, setting)?;
        let Some(index) = (0..samples.len()).find(|index| is_open_end(samples, *index)) else { return Ok(()) };
        let held = samples[index].holds();
        if !setting.confirm(&mut samples[index])? {
            return Ok(());
        }
        // The run that has overturned this screening may overturn the others too.
        if samples[index].holds() != held {
            for sample in samples.iter_mut().filter(|sample| !sample.is_confirmed && sample.min == sample.max) {
                if let Some(repeated) = setting.screen(sample.min)? {
                    *sample = repeated;
                }
            }
        }
    }
}

fn bisect(samples: &mut Vec<Sample>, setting: &mut dyn Setting) -> Result<(), SearchFailure> {
    let mut index = 1;
    while let Some([low, high]) = samples.get(index - 1..=index) {
        let middle = setting.between(low.max, high.min).filter(|_| low.holds() != high.holds());
        match middle.map(|value| setting.screen(value)).transpose()?.flatten() {
            Some(sample) => samples.insert(index, sample),
            None => index += 1,
        }
    }
    Ok(())
}

/// Whether the sample is not confirmed, although it is at an end of an interval or beside one.
fn is_open_end(samples: &[Sample], index: usize) -> bool {
    let sample = &samples[index];
    let neighbours = [index.checked_sub(1), Some(index + 1)].map(|other| samples.get(other?));
    !sample.is_confirmed && neighbours.iter().any(|other| other.is_some_and(Sample::holds) != sample.holds())
}

pub(crate) fn intervals(samples: &[Sample]) -> Vec<Interval> {
    let mut all: Vec<Interval> = Vec::new();
    let mut below = None;
    for run in samples.chunk_by(|one, other| one.holds() == other.holds()) {
        let (first, last) = (&run[0], &run[run.len() - 1]);
        if first.holds() {
            all.push(Interval { min: first.min, max: last.max, below: below.take(), above: None });
            continue;
        }
        if let Some(interval) = all.last_mut() {
            interval.above.clone_from(&first.failure);
        }
        below.clone_from(&last.failure);
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Holds from `least` on, although a screening passes from `screened` on until a confirmation has failed.
    struct Threshold {
        least: u32,
        screened: u32,
        confirmations: u32,
    }

    fn failure(value: u32, least: u32) -> Option<RangeLimit> {
        (value < least).then(|| RangeLimit { value, cause: REJECTED, problem: String::new() })
    }

    impl Setting for Threshold {
        fn screen(&mut self, value: u32) -> Result<Option<Sample>, SearchFailure> {
            Ok(Some(Sample::new(value, failure(value, self.screened), false)))
        }

        fn confirm(&mut self, sample: &mut Sample) -> Result<bool, SearchFailure> {
            *sample = Sample::new(sample.min, failure(sample.min, self.least), true);
            self.screened =
                if sample.holds() { self.screened } else { self.screened.max(self.least.min(sample.min + 40)) };
            self.confirmations += 1;
            Ok(true)
        }
    }

    #[test]
    fn a_limit_lies_between_two_confirmed_neighbours_even_if_screenings_miss_failures() {
        for (least, screened) in [(1, 1), (142, 142), (142, 100), (300, 290)] {
            let mut samples = Vec::from([0, 300].map(|end| Sample::new(end, failure(end, least), true)));
            let mut setting = Threshold { least, screened, confirmations: 0 };
            settle(&mut samples, &mut setting).unwrap();
            let [interval] = &intervals(&samples)[..] else { panic!("one interval") };
            assert_eq!((interval.min, interval.below.as_ref().unwrap().value), (least, least - 1));
            assert!(samples.iter().filter(|it| [least - 1, least].contains(&it.min)).all(|it| it.is_confirmed));
            assert!(setting.confirmations <= 7, "{least}: {}", setting.confirmations);
        }
    }
}
