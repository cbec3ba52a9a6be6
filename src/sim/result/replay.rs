//! Names the run that showed a finding.

use std::fmt;
use std::sync::Arc;

use serde::{Serialize, Serializer};

use crate::base::Collect;
use crate::config::escape::shell_quote;

/// The seed and overrides that repeat one run. It is displayed and serialized as a shell command, in which `SCENARIO`
/// stands for the input if no command line named it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Replay {
    /// The seed of the run.
    pub seed: u64,
    /// The scenario keys that the search set for this run, each as `PATH=VALUE`.
    pub overrides: Arc<[String]>,
    /// The arguments of `rollproof run` that select the scenario.
    pub(crate) input: Arc<[String]>,
}

impl Replay {
    pub(crate) fn new(seed: u64, overrides: &[String]) -> Replay {
        Replay { seed, overrides: overrides.into(), input: Arc::new(["SCENARIO".to_owned()]) }
    }

    /// The options that make `rollproof run` repeat the run, quoted for a shell.
    pub(crate) fn options(&self) -> String {
        let sets = self.overrides.iter().map(|set| format!(" --set {}", shell_quote(set)));
        format!("--seed {}{}", self.seed, sets.collect::<String>())
    }

    /// The calls on a `Scenario` that repeat the run.
    pub(crate) fn calls(&self) -> String {
        let sets = self.overrides.iter().map(|set| format!(".set({set:?})")).collect::<String>();
        let changes = if sets.is_empty() { sets } else { format!(".to_builder(){sets}.build()?") };
        format!("scenario{changes}.run({})", self.seed)
    }
}

impl fmt::Display for Replay {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let input = self.input.iter().map(|word| shell_quote(word)).collect_vec();
        write!(f, "rollproof run {} {}", input.join(" "), self.options())
    }
}

impl Serialize for Replay {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}
