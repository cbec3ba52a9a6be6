//! Goes on past the findings that a gate lets pass.
//!
//! A search stops at the first run that fails without faults. If the gate lets its findings pass, the search is made
//! again with those findings accepted, so that it reaches the faults and judges the harm beyond them.

use crate::base::Collect;
use crate::prove::report::Proof;
use crate::search::fault_harm::violations::Violations;
use crate::search::runs::batch::Journal;
use crate::search::runs::interim::Interim;
use crate::search::runs::tally::RunTotals;

/// The number of hexadecimal digits of a digest.
const DIGEST_DIGITS: usize = 32;
/// The number of hexadecimal digits that tell the searches of one proof apart.
const SUFFIX_DIGITS: usize = 8;

/// Adds a suffix to the batch names of a repeated search, which would otherwise equal those of the earlier searches.
pub(super) struct FurtherJournal<'a> {
    journal: &'a mut dyn Journal,
    suffix: String,
}

impl<'a> FurtherJournal<'a> {
    /// `waivers` are the ids that the search accepts.
    pub(super) fn new(journal: &'a mut dyn Journal, waivers: &[String]) -> FurtherJournal<'a> {
        let hash = blake3::hash(waivers.join(",").as_bytes()).to_hex();
        FurtherJournal { journal, suffix: format!("+{}", &hash[..SUFFIX_DIGITS]) }
    }

    fn name(&self, batch: &str) -> String {
        format!("{batch}{}", self.suffix)
    }

    /// Gives the batches of the finished search the names under which they are stored.
    pub(super) fn rename_batches(&self, proof: &mut Proof) {
        for (name, _) in &mut proof.batches {
            *name = self.name(name);
        }
        let violations = std::mem::take(&mut proof.violations).into_iter();
        proof.violations = violations.map(|(name, found)| (self.name(&name), found)).collect_plain();
    }
}

impl Journal for FurtherJournal<'_> {
    fn known(&self, batch: &str) -> Option<RunTotals> {
        self.journal.known(&self.name(batch))
    }

    fn keep(&mut self, batch: &str, tally: &RunTotals) -> Result<(), String> {
        self.journal.keep(&self.name(batch), tally)
    }

    fn known_violations(&self, batch: &str) -> Option<Violations> {
        self.journal.known_violations(&self.name(batch))
    }

    fn keep_with_violations(&mut self, batch: &str, tally: &RunTotals, violations: &Violations) -> Result<(), String> {
        self.journal.keep_with_violations(&self.name(batch), tally, violations)
    }

    /// The earlier search has refuted the plan, although this one accepts its findings.
    fn keep_interim(&self, interim: &dyn Fn() -> Interim) {
        self.journal.keep_interim(&|| Interim { is_refuted: true, ..interim() });
    }
}

/// The proof that `first` began and `further` continued. It is still about the scenario of `first`, which fails.
pub(super) fn join(first: Proof, further: Proof) -> Proof {
    let mut stages = first.stages;
    stages.retain(|stage| stage.faults == 0 && stage.tally.refuted > 0);
    stages.extend(further.stages);
    let digest = blake3::hash(format!("{}{}", first.digest, further.digest).as_bytes()).to_hex();
    let has_own_failure = further.counterexample.is_some();
    Proof {
        scenario: first.scenario,
        input_title: first.input_title,
        document: first.document,
        policy: first.policy,
        verdict: first.verdict,
        finding: if has_own_failure { further.finding } else { first.finding },
        counterexample: further.counterexample.or(first.counterexample),
        next: first.next,
        undecided: first.undecided,
        stages,
        digest: digest[..DIGEST_DIGITS].to_owned(),
        over_after: further.over_after.map(|checks| first.time_checks + checks),
        time_checks: first.time_checks + further.time_checks,
        batches: [first.batches, further.batches].concat(),
        violations: first.violations.into_iter().chain(further.violations).collect_plain(),
        ..further
    }
}
