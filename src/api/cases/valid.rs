//! Builds generated scenarios, and counts those that are invalid.

use std::cell::RefCell;
use std::cmp::Reverse;
use std::fmt;

use proptest::strategy::{BoxedStrategy, NewTree, Strategy, ValueTree};
use proptest::test_runner::TestRunner;

use super::Case;
use crate::api::builder::ScenarioBuilder;
use crate::base::words::counted;
use crate::base::{Collect, DynSort, VecMap};
use crate::config::escaped;
use crate::scenario::defaults::stress::Stress;
use crate::scenario::loading::problems::ScenarioError;
use crate::search::fault_harm::excuse::excuses_last_fault;

/// The number of consecutive invalid scenarios after which a generator is taken to have no valid ones. An estimate.
const MAX_ATTEMPTS: u32 = 2_000;
const MAX_PRINTED_REASONS: usize = 5;

/// A builder, a seed, and the conditions to add if the scenario leaves them open.
type Draft = (ScenarioBuilder, u64, Stress);

fn build((mut builder, seed, stress): Draft) -> Result<Case, ScenarioError> {
    let mut scenario = builder.clone().build()?;
    let conditions = scenario.open_stress().and(stress).overrides();
    if !conditions.is_empty() {
        builder.overrides.extend(conditions);
        scenario = builder.clone().build()?;
    }
    if builder.drawn_fault.is_some() && excuses_last_fault(&scenario, seed) {
        builder.drawn_fault = None;
        scenario = builder.clone().build()?;
    }
    Ok(Case { scenario, seed })
}

/// Like `prop_filter_map`, which can neither say why it rejects a value nor fail the test.
#[derive(Debug)]
pub(super) struct ValidCases(pub(super) BoxedStrategy<Draft>);

impl Strategy for ValidCases {
    type Tree = CaseTree;
    type Value = Case;

    fn new_tree(&self, runner: &mut TestRunner) -> NewTree<Self> {
        for _ in 0..MAX_ATTEMPTS {
            let drafts = self.0.new_tree(runner)?;
            let error = match build(drafts.current()) {
                Ok(case) => return Ok(CaseTree { drafts, case }),
                Err(error) => error,
            };
            if error.has_unknown_kind {
                return Err(format!("the generator names an unknown strategy or fault kind\n{error}").into());
            }
            let (builder, ..) = drafts.current();
            if error.unknown_keys.has_misspelt(&builder.custom_definitions) {
                return Err(format!("the generator sets an unknown key\n{error}").into());
            }
            let problems = error.problems().sorted();
            let reason = problems.iter().map(|problem| problem.message.as_str()).collect_vec().join("; ");
            Discards::record(&reason);
            runner.reject_local(reason)?;
        }
        Err("too many consecutive scenarios are invalid".into())
    }
}

pub(super) struct CaseTree {
    drafts: Box<dyn ValueTree<Value = Draft>>,
    /// The last valid case.
    case: Case,
}

impl CaseTree {
    /// Undoes simplifications until the scenario is valid. Returns whether it is.
    fn settle(&mut self) -> bool {
        loop {
            if let Ok(case) = build(self.drafts.current()) {
                self.case = case;
                return true;
            }
            if !self.drafts.complicate() {
                return false;
            }
        }
    }
}

impl ValueTree for CaseTree {
    type Value = Case;

    fn current(&self) -> Case {
        self.case.clone()
    }
    fn simplify(&mut self) -> bool {
        self.drafts.simplify() && self.settle()
    }
    fn complicate(&mut self) -> bool {
        self.drafts.complicate() && self.settle()
    }
}

thread_local! {
    /// Set during [`Discards::count`]. proptest gives a generator no other way to pass data to its caller.
    static DISCARDS: RefCell<Option<Discards>> = const { RefCell::new(None) };
}

/// The number of invalid scenarios for each reason.
#[derive(Default)]
pub(in crate::api) struct Discards(VecMap<String, u64>);

impl Discards {
    /// Calls `generate`, and adds the scenarios that it discards.
    pub(in crate::api) fn count<T>(&mut self, generate: impl FnOnce() -> T) -> T {
        let outer = DISCARDS.replace(Some(std::mem::take(self)));
        let generated = generate();
        *self = DISCARDS.replace(outer).unwrap_or_default();
        generated
    }

    pub(in crate::api) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(in crate::api) fn add(&mut self, other: Discards) {
        for (reason, count) in other.0 {
            *self.0.entry(reason).or_default() += count;
        }
    }

    pub(in crate::api) fn total(&self) -> u64 {
        self.0.values().sum()
    }

    fn record(reason: &str) {
        DISCARDS.with_borrow_mut(|discards| {
            if let Some(Discards(counts)) = discards {
                *counts.entry(reason.to_owned()).or_default() += 1;
            }
        });
    }
}

impl fmt::Display for Discards {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "discarded {}:", counted(self.total(), "invalid scenario"))?;
        let mut reasons = self.0.iter().collect_vec();
        reasons.dyn_sort_by_key(|(_, count)| Reverse(**count));
        for (reason, count) in reasons.iter().take(MAX_PRINTED_REASONS) {
            write!(f, "\n  {}: {}", counted(**count, "time"), escaped(reason))?;
        }
        match reasons.len().saturating_sub(MAX_PRINTED_REASONS) {
            0 => Ok(()),
            more => write!(f, "\n  and {}", counted(more as u64, "other reason")),
        }
    }
}
