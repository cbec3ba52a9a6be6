//! What the user must accept, once the advice is followed, for `run` to pass.

use super::patch::trial::PatchTrial;
use super::verification::Guesses;
use crate::base::Collect;
use crate::scenario::loading::load::Scenario;
use crate::search::runs::batch::{BatchRunner, ExecOptions, SearchFailure};
use crate::sim::result::caveats::Caveats;
use crate::sim::result::findings::Finding;
use crate::sim::result::outcome::Verdict;

pub(crate) struct Remainder {
    /// The findings without a fix, and the gaps.
    pub(crate) ids: Vec<String>,
    /// Those of a search with `ids` accepted, which is the first that tests the assumptions.
    pub(crate) caveats: Caveats,
}

impl Remainder {
    /// `fixed` has all advised changes, and these findings and caveats. `None` if there is nothing to accept, or if
    /// accepting is not enough.
    pub(crate) fn find(
        fixed: &Scenario,
        findings: &[Finding],
        caveats: &Caveats,
        exec: &mut ExecOptions<'_>,
    ) -> Result<Option<Remainder>, SearchFailure> {
        let mut ids = Vec::new();
        let mut open = open_ids(findings, caveats);
        // The upgrade goes on past an accepted blocker, and may then do more harm.
        while !(exec.is_out_of_time)() {
            let mut added = fixed.acceptable(&open);
            added.retain(|id| !ids.contains(id));
            if added.is_empty() {
                break;
            }
            ids.extend(added);
            let Ok(accepting) = fixed.clone().accepting(&ids) else { break };
            let trial = PatchTrial::run_seeds(&accepting, 1, Guesses::Tested, &BatchRunner::new(exec)?)?;
            if trial.verdict == Verdict::Holds || trial.caveats.holds_on_guesses {
                return Ok(Some(Remainder { ids, caveats: trial.caveats }));
            }
            open = open_ids(&trial.findings, &trial.caveats);
        }
        Ok(None)
    }
}

fn open_ids(findings: &[Finding], caveats: &Caveats) -> Vec<String> {
    let findings = findings.iter().filter(|finding| !finding.accepted).map(|finding| finding.id.clone());
    let gaps = caveats.input_gaps().filter(|gap| !gap.accepted).map(|gap| gap.usual_id().to_owned());
    Vec::from_iter(findings.chain(gaps).collect_set())
}
