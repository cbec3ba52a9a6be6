//! Generates, tests and shrinks cases.
//!
//! proptest's own loop cannot replay a shrunk case, and at its shrinking limit it returns a case that it did not test.

use std::sync::Arc;

use proptest::prelude::RngExt;
use proptest::strategy::{Strategy, ValueTree};
use proptest::test_runner::{Config, RngAlgorithm, TestCaseError, TestRng, TestRunner};

use super::panics;
use super::saved::{Origin, Step};
use crate::api::cases::Case;
use crate::api::cases::valid::Discards;
use crate::base::{Collect, VecSet};
use crate::scenario::invariants::reach::{Reach, Reached};

/// proptest derives its shrinking limit from the number of cases. A shorter search gets the limit for this many.
const MIN_CASES_FOR_SHRINK_LIMIT: u32 = 256;
/// The most cases whose results are kept until they are counted. An estimate of what keeps all cores busy.
const MAX_BATCH_CASES: u32 = 1024;

/// The settings of proptest that apply. Its `Config` is not unwind safe, so a public type cannot hold one.
#[derive(Clone, Copy, Debug)]
pub(super) struct Limits {
    pub(super) cases: u32,
    max_shrink_iters: u32,
    max_local_rejects: u32,
    max_global_rejects: u32,
}

impl Limits {
    pub(super) const fn of(config: &Config) -> Limits {
        let Config { cases, max_shrink_iters, max_local_rejects, max_global_rejects, .. } = *config;
        Limits { cases, max_shrink_iters, max_local_rejects, max_global_rejects }
    }

    fn config(self) -> Config {
        let Limits { cases, max_shrink_iters, max_local_rejects, max_global_rejects } = self;
        let config = Config::with_cases(cases.max(MIN_CASES_FOR_SHRINK_LIMIT));
        Config { max_shrink_iters, max_local_rejects, max_global_rejects, ..config }
    }
}

pub(super) type Body<'p> = &'p dyn Fn(&Case) -> Result<(), TestCaseError>;

/// The user's property, with panics turned into failures.
pub(super) struct Property<'p> {
    body: Body<'p>,
    /// The `sometimes` invariants that no case has satisfied. Empty until all cases have passed.
    pub(super) unreached: VecSet<String>,
}

impl Property<'_> {
    fn call(&self, case: &Case) -> Result<(), TestCaseError> {
        panics::catch(|| (self.body)(case)).map_err(TestCaseError::fail)?
    }

    /// Tests a case, in which only the `unreached` of the `sometimes` invariants can leave a verdict undecided.
    fn test(&self, case: &Case) -> Result<Reached, TestCaseError> {
        let reach = Arc::new(Reach::new(self.unreached.clone()));
        let mut lenient = case.clone();
        lenient.scenario.own.defer_sometimes(&reach);
        let result = self.call(&lenient);
        let reached = reach.finish();
        let Err(error) = result else { return Ok(reached) };
        if reached.values().all(|is_reached| *is_reached) {
            return Err(error);
        }
        // The property may expect the undecided verdict, and a reported case must fail outside the test too.
        match self.call(case) {
            Ok(()) => Ok(reached),
            Err(rejection @ TestCaseError::Reject(_)) => Err(rejection),
            Err(TestCaseError::Fail(_)) => Err(error),
        }
    }

    /// The message with which the property fails on `case`, if it does.
    pub(super) fn failure(&self, case: &Case) -> Option<String> {
        match self.test(case) {
            Err(TestCaseError::Fail(why)) => Some(why.message().to_owned()),
            Ok(_) | Err(TestCaseError::Reject(_)) => None,
        }
    }
}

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

/// A case that passed without satisfying these `sometimes` invariants.
struct Miss {
    origin: Origin,
    names: Vec<String>,
}

/// What generating and testing one case has given.
pub(super) struct Trial {
    /// Without the steps that the generator could not take.
    origin: Origin,
    discards: Discards,
    /// The outer error is the reason why no case was generated.
    result: Result<Result<Reached, TestCaseError>, String>,
}

impl Trial {
    /// Depends on nothing but its arguments, so any thread can make it.
    pub(super) fn new(
        generator: &impl Strategy<Value = Case>,
        body: Body<'_>,
        limits: Limits,
        mut origin: Origin,
    ) -> Trial {
        let mut discards = Discards::default();
        let generated = discards.count(|| generate(generator, limits, &mut origin));
        let property = Property { body, unreached: VecSet::new() };
        Trial { origin, discards, result: generated.map(|(_, case)| property.test(&case)) }
    }

    /// Whether the search ends with it.
    pub(super) const fn is_final(&self) -> bool {
        matches!(self.result, Err(_) | Ok(Err(TestCaseError::Fail(_))))
    }
}

/// Makes the trials of these cases in their order, at least up to the first that is final.
pub(super) type Batch<'b> = &'b dyn Fn(&[Origin]) -> Vec<Trial>;

pub(super) struct Runner<'r, S> {
    generator: &'r S,
    pub(super) property: Property<'r>,
    limits: Limits,
    rejected: u32,
    /// The `sometimes` invariants that a passing case has satisfied.
    reached: VecSet<String>,
    misses: Vec<Miss>,
    /// The number of cases that were tested, other than for shrinking.
    pub(super) drawn: u32,
    pub(super) discards: Discards,
}

impl<'r, S: Strategy<Value = Case>> Runner<'r, S> {
    pub(super) fn new(generator: &'r S, body: Body<'r>, limits: Limits) -> Self {
        Runner {
            generator,
            property: Property { body, unreached: VecSet::new() },
            limits,
            rejected: 0,
            reached: VecSet::new(),
            misses: Vec::new(),
            drawn: 0,
            discards: Discards::default(),
        }
    }

    /// Tests the `saved` failures, and then new cases until the wanted number have passed.
    pub(super) fn run(&mut self, saved: &[Origin], batch: Batch<'_>) -> Result<(), Stop> {
        for origin in saved {
            self.count(Trial::new(self.generator, self.property.body, self.limits, origin.clone()))?;
            // A fix of the shrunk case may not be enough for the original one.
            if !origin.steps.is_empty() {
                self.count(Trial::new(self.generator, self.property.body, self.limits, Origin::unshrunk(origin.seed)))?;
            }
        }
        let mut seeds = TestRng::deterministic_rng(RngAlgorithm::ChaCha);
        let mut passed = 0;
        while passed < self.limits.cases {
            let size = (self.limits.cases - passed).min(MAX_BATCH_CASES);
            let origins = (0..size).map(|_| Origin::unshrunk(seeds.random())).collect_vec();
            for trial in batch(&origins) {
                passed += u32::from(self.count(trial)?);
            }
        }
        self.retest_misses()
    }

    /// Repeats the cases with a `sometimes` invariant that no case has satisfied, whose verdict is now undecided.
    fn retest_misses(&mut self) -> Result<(), Stop> {
        let mut misses = std::mem::take(&mut self.misses);
        for miss in &mut misses {
            miss.names.retain(|name| !self.reached.contains(name));
            self.property.unreached.extend(miss.names.iter().cloned());
        }
        for mut miss in misses.into_iter().filter(|miss| !miss.names.is_empty()) {
            let generated = generate(self.generator, self.limits, &mut miss.origin);
            let (mut tree, case) = generated.map_err(Stop::Aborted)?;
            if let Some(why) = self.property.failure(&case) {
                let failure = Failure { case, why, origin: miss.origin };
                return Err(Stop::Failed(Box::new(self.shrink(&mut tree, failure))));
            }
        }
        Ok(())
    }

    /// Counts one case. Returns false if the property has rejected it.
    fn count(&mut self, trial: Trial) -> Result<bool, Stop> {
        let Trial { mut origin, discards, result } = trial;
        self.discards.add(discards);
        let result = result.map_err(Stop::Aborted)?;
        if self.discards.total() > self.limits.max_local_rejects.into() {
            return Err(Stop::Aborted("too many scenarios are invalid".to_owned()));
        }
        self.drawn += 1;
        match result {
            Ok(reached) => {
                self.record(origin, reached);
                Ok(true)
            }
            Err(TestCaseError::Reject(why)) => {
                self.rejected += 1;
                if self.rejected > self.limits.max_global_rejects {
                    return Err(Stop::Aborted(format!("the property rejected {} cases: {why}", self.rejected)));
                }
                Ok(false)
            }
            Err(TestCaseError::Fail(why)) => {
                // A value tree cannot leave its thread.
                let (mut tree, case) = generate(self.generator, self.limits, &mut origin).map_err(Stop::Aborted)?;
                let failure = Failure { case, why: why.message().to_owned(), origin };
                Err(Stop::Failed(Box::new(self.shrink(&mut tree, failure))))
            }
        }
    }

    fn record(&mut self, origin: Origin, reached: Reached) {
        let mut names = Vec::new();
        for (name, is_reached) in reached {
            if is_reached {
                self.reached.insert(name);
            } else if !self.reached.contains(&name) {
                names.push(name);
            }
        }
        if !names.is_empty() {
            self.misses.push(Miss { origin, names });
        }
    }

    fn shrink(&self, tree: &mut S::Tree, mut smallest: Failure) -> Failure {
        let mut origin = smallest.origin.clone();
        let mut step = Step::Simplify;
        for _ in 0..self.limits.config().max_shrink_iters() {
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

/// Drops the steps of `origin` that the generator cannot take. The error is the reason why it has no case.
fn generate<S: Strategy<Value = Case>>(
    generator: &S,
    limits: Limits,
    origin: &mut Origin,
) -> Result<(S::Tree, Case), String> {
    let mut runner = TestRunner::new_with_rng(limits.config(), TestRng::from_seed(RngAlgorithm::ChaCha, &origin.seed));
    let mut tree = generator.new_tree(&mut runner).map_err(|why| why.message().to_owned())?;
    let mut case = tree.current();
    for step in std::mem::take(&mut origin.steps) {
        // The generator may have changed since the steps were saved.
        let Some(next) = advance(&mut tree, step) else { break };
        case = next;
        origin.steps.push(step);
    }
    Ok((tree, case))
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
