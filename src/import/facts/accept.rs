//! Copies the problems that the user accepts (`[accept]` in `rollproof-facts.toml`) to the scenario's `accept` list.

use super::{FactsFile, MAX_HINTS, did_you_mean_hint};
use crate::base::Collect;
use crate::config::matches_wildcard;
use crate::import::message::Message;
use crate::import::output::UnsimulatedInputWithFileAndLine;
use crate::import::output::tables::{LineValue, ScenarioTable};
use crate::observe::laws::ACCEPTABLE_INVARIANTS;

/// The id prefixes of the findings that a pattern can accept.
const FINDING_PREFIXES: [&str; 4] = ["blocks", "outage", "errors", "connections"];

impl FactsFile {
    /// Whether `id` is `violation:NAME` or `violation:NAME@OBJECT` for an invariant of this file.
    fn is_invariant(&self, id: &str) -> bool {
        let name = id.strip_prefix("violation:").and_then(|claim| claim.split('@').next());
        self.invariants.iter().any(|invariant| Some(invariant.name.as_str()) == name)
    }

    /// Sets `accept` in the scenario's top-level table. `workloads` are given as `NAMESPACE/NAME`.
    ///
    /// Returns a warning for each id or pattern that matches nothing. Unlike with `--accept`, that is not an error:
    /// fixing an accepted problem must not fail the next run.
    pub(crate) fn write_accepted(
        &self,
        top_level_table: &mut ScenarioTable,
        unsimulated_inputs: &[UnsimulatedInputWithFileAndLine],
        workloads: &[String],
    ) -> Vec<Message> {
        let Some(first) = self.accepted_issues.first() else { return Vec::new() };
        let findings = workloads.iter().flat_map(|name| FINDING_PREFIXES.map(|prefix| format!("{prefix}:{name}")));
        let known = unsimulated_inputs.iter().map(|gap| gap.id.clone()).chain(findings).collect_set();
        let violations = workloads.iter().map(|name| format!("violation:{name}"));
        let exact_only = violations.chain(ACCEPTABLE_INVARIANTS.map(|(id, _)| id.to_owned())).collect_set();
        let (mut accepted, mut warnings) = (Vec::new(), Vec::new());
        for entry in &self.accepted_issues {
            let is_pattern = entry.id.contains('*');
            let is_known = known.contains(&entry.id) || exact_only.contains(&entry.id) || self.is_invariant(&entry.id);
            if is_known || is_pattern && known.iter().any(|id| matches_wildcard(&entry.id, id)) {
                accepted.push((entry.id.clone(), entry.reason.clone()));
                continue;
            }
            // Exclude findings of another type (id prefix) from the "did you mean" candidates. The unknown id may
            // belong to a warning about unsimulated input that has since been fixed, so such a suggestion would
            // mislead.
            let prefix = entry.id.split(':').next();
            let is_finding = |id: &str| FINDING_PREFIXES.iter().any(|prefix| id.split(':').next() == Some(prefix));
            let similar =
                known.iter().map(String::as_str).filter(|id| id.split(':').next() == prefix || !is_finding(id));
            let meant = (warnings.len() < MAX_HINTS).then(|| did_you_mean_hint(&entry.id, similar));
            let help = meant.flatten().unwrap_or_else(|| {
                format!(
                    "remove the entry, or use the id of a gap or of a finding (KIND:NAMESPACE/NAME, where KIND is one \
                     of {})",
                    FINDING_PREFIXES.join(", ")
                )
            });
            let text = format!("\"{}\" matches no gap or workload of the input, so it accepts nothing", entry.id);
            warnings.push(self.unused_override_warning(entry.location, text, help));
        }
        if !accepted.is_empty() {
            top_level_table.add_from_input("accept", LineValue::Commented(accepted), first.location);
        }
        warnings
    }
}
