//! Generates, tests and shrinks cases.
//!
//! proptest's own loop cannot replay a shrunk case, and at its shrinking limit it returns a case that it did not test.

use proptest::prelude::RngExt;
use proptest::strategy::{Strategy, ValueTree};
use proptest::test_runner::{Config, RngAlgorithm, TestCaseError, TestRng, TestRunner};

use super::panics;
use super::saved::{Origin, Step};
use crate::api::cases::Case;
use crate::api::cases::valid::Discards;

/// proptest derives its shrinking limit from the number of cases. A shorter search gets the limit for this many.
const MIN_CASES_FOR_SHRINK_LIMIT: u32 = 256;

/// The user's property, with panics turned into failures.
#[derive(Clone, Copy)]
pub(super) struct Property<'p>(pub(super) &'p dyn Fn(&Case) -> Result<(), TestCaseError>);

impl Property<'_> {
    fn test(self, case: &Case) -> Result<(), TestCaseError> {
        panics::catch(|| self.0(case)).map_err(TestCaseError::fail)?
    }

    /// The message with which the property fails on `case`, if it does.
    pub(super) fn failure(self, case: &Case) -> Option<String> {
        match self.test(case) {
            Err(TestCaseError::Fail(why)) => Some(why.message().to_owned()),
            Ok(()) | Err(TestCaseError::Reject(_)) => None,
        }
    }
}

/// A case, and the message with which the property failed on it.
pub(super) struct Failure {
    pub(super) case: Case,
    pub(super) why: String,
    pub(super) origin: Origin,
}

/// Why a search ended early.
pub(super) enum Stop {
    Failed(Box<Failure>),
    /// No further case could be generated, for this reason.
    Aborted(String),
}

pub(super) struct Runner<'r, S> {
    generator: &'r S,
    property: Property<'r>,
    proptest: TestRunner,
    wanted: u32,
    rejected: u32,
    /// The number of cases that were tested, other than for shrinking.
    pub(super) drawn: u32,
    pub(super) discards: Discards,
}

impl<'r, S: Strategy<Value = Case>> Runner<'r, S> {
    pub(super) fn new(generator: &'r S, property: Property<'r>, wanted: u32) -> Self {
        let config = Config::with_cases(wanted.max(MIN_CASES_FOR_SHRINK_LIMIT));
        let proptest = TestRunner::new_with_rng(config, first_rng());
        Runner { generator, property, proptest, wanted, rejected: 0, drawn: 0, discards: Discards::default() }
    }

    /// Tests the `saved` failures, and then new cases until the wanted number have passed.
    pub(super) fn run(&mut self, saved: &[Origin]) -> Result<(), Stop> {
        for origin in saved {
            self.test(origin.clone())?;
            // A fix of the shrunk case may not be enough for the original one.
            if !origin.steps.is_empty() {
                self.test(Origin::unshrunk(origin.seed))?;
            }
        }
        *self.proptest.rng() = first_rng();
        let mut passed = 0;
        while passed < self.wanted {
            let seed = self.proptest.rng().random();
            if self.test(Origin::unshrunk(seed))? {
                passed += 1;
            }
        }
        Ok(())
    }

    /// Tests one case. Returns false if the property rejects it.
    fn test(&mut self, mut origin: Origin) -> Result<bool, Stop> {
        *self.proptest.rng() = TestRng::from_seed(RngAlgorithm::ChaCha, &origin.seed);
        let tree = self.discards.count(|| self.generator.new_tree(&mut self.proptest));
        let mut tree = tree.map_err(|why| Stop::Aborted(why.message().to_owned()))?;
        let mut case = tree.current();
        for step in std::mem::take(&mut origin.steps) {
            // The generator may have changed since the steps were saved.
            let Some(next) = advance(&mut tree, step) else { break };
            case = next;
            origin.steps.push(step);
        }
        self.drawn += 1;
        match self.property.test(&case) {
            Ok(()) => Ok(true),
            Err(TestCaseError::Reject(why)) => {
                self.rejected += 1;
                if self.rejected > self.proptest.config().max_global_rejects {
                    return Err(Stop::Aborted(format!("the property rejected {} cases: {why}", self.rejected)));
                }
                Ok(false)
            }
            Err(TestCaseError::Fail(why)) => {
                let failure = Failure { case, why: why.message().to_owned(), origin };
                Err(Stop::Failed(Box::new(self.shrink(&mut tree, failure))))
            }
        }
    }

    fn shrink(&self, tree: &mut S::Tree, mut smallest: Failure) -> Failure {
        let mut origin = smallest.origin.clone();
        let mut step = Step::Simplify;
        for _ in 0..self.proptest.config().max_shrink_iters() {
            let Some(case) = advance(tree, step) else { break };
            origin.steps.push(step);
            if let Some(why) = self.property.failure(&case) {
                smallest = Failure { case, why, origin: origin.clone() };
                step = Step::Simplify;
            } else {
                step = Step::Complicate;
            }
        }
        smallest
    }
}

fn first_rng() -> TestRng {
    TestRng::deterministic_rng(RngAlgorithm::ChaCha)
}

/// The case after `step`. `None` if there is none, or if the generator panics, which must not lose the failure.
fn advance(tree: &mut dyn ValueTree<Value = Case>, step: Step) -> Option<Case> {
    let next = panics::catch(|| {
        let has_changed = match step {
            Step::Simplify => tree.simplify(),
            Step::Complicate => tree.complicate(),
        };
        has_changed.then(|| tree.current())
    });
    next.ok()?
}
