//! The settings of a cut-over to a second cluster whose defaults are assumptions.

use super::{Trial, workloads_at_risk};
use crate::base::Collect;
use crate::scenario::Scenario;
use crate::sim::caveats::Assumption;
use crate::sim::outcome::Verdict;
use crate::sim::{RunError, RunOptions};
use crate::strategy::second_cluster::{self, STALE_CLIENTS, TTL};

struct Guess {
    id: &'static str,
    key: &'static str,
    /// The default, as TOML and as a sentence.
    value: &'static str,
    message: &'static str,
    /// A plausible worse value, as TOML and as a clause. An estimate.
    worse: &'static str,
    condition: &'static str,
}

const GUESSES: [Guess; 2] = [
    Guess {
        id: "dns-ttl",
        key: TTL.key,
        value: "\"5m\"",
        message: "The address is cached for 5 min (strategy.ttl)",
        worse: "\"1h\"",
        condition: "With a TTL of 1 h",
    },
    Guess {
        id: "stale-clients",
        key: STALE_CLIENTS.key,
        value: "0",
        message: "No client keeps the old address (strategy.stale_clients)",
        worse: "\"1%\"",
        condition: "If 1% of the clients keep the old address",
    },
];

/// The settings that the scenario leaves open, each tested with its worse value in the runs of `trial`.
pub(super) fn assumptions(
    scenario: &Scenario,
    trial: Trial,
    options: RunOptions<'_>,
) -> Result<Vec<Assumption>, RunError> {
    let values = &scenario.strategy.values;
    let is_open = |guess: &&Guess| values.given(guess.key).is_none() && second_cluster::is_used(values, guess.key);
    let guesses = GUESSES.iter().filter(|_| scenario.strategy.is_calculated()).filter(is_open);
    guesses.map(|guess| guess.test(scenario, trial, options)).collect()
}

impl Guess {
    fn test(&self, scenario: &Scenario, trial: Trial, options: RunOptions<'_>) -> Result<Assumption, RunError> {
        let mut worse = scenario.clone();
        worse.strategy.values.set_default(self.key, self.worse);
        let outcome = trial.worst_run(&worse, options)?;
        let flips_verdict = outcome.as_ref().map(|outcome| outcome.verdict != Verdict::Holds);
        let failed = outcome.filter(|_| flips_verdict == Some(true));
        let affected = failed.iter().flat_map(|outcome| workloads_at_risk(scenario, outcome)).collect_vec();
        let failure = failed.map(|outcome| super::wording::describe_run_failure(&outcome, &affected));
        Ok(Assumption {
            id: self.id,
            message: self.message.to_owned(),
            values: [(self.key, self.value.to_owned())].into_iter().collect_plain(),
            of: vec!["strategy".to_owned()],
            flips_verdict,
            consequence: failure.map(|failure| format!("{}, {failure}", self.condition)),
            affected,
            option: format!("--set strategy.{}={}", self.key, self.value.trim_matches('"')),
            fact: None,
        })
    }
}
