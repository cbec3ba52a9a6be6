//! The safety margins that a patch can do without if a chart has no value for them.

use super::Fix;
use crate::base::Collect;
use crate::import::patch::PlannedPatches;

/// Each field, with its key in a workload's table and the review note of a patch that omits it.
const MARGINS: [(&str, &str, &str); 2] = [
    (
        "terminationGracePeriodSeconds",
        "grace",
        "the chart has no value for terminationGracePeriodSeconds, so the preStop sleep leaves less time to shut down. \
         Check that the rest of the grace period is enough.",
    ),
    (
        "startupProbe",
        "startup",
        "the chart has no value for a startup probe. Check that the container starts before its liveness probe \
         restarts it, also on a new node, or the drain will wait for it.",
    ),
];

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Margin {
    /// The scenario key, such as `app.web.grace`.
    pub(crate) key: String,
    title: String,
    note: &'static str,
}

impl Margin {
    fn of(fix: &Fix) -> Option<Margin> {
        let (_, key, note) = MARGINS.into_iter().find(|(field, ..)| *field == fix.field())?;
        Some(Margin { key: format!("app.{}.{key}", fix.app.as_ref()?), title: fix.title.clone(), note })
    }
}

impl PlannedPatches {
    /// The margins that are all that keeps a chart's values from making a fix. `optional` has the keys that may stay.
    pub(crate) fn unsettable_margins(&self, optional: &[String]) -> Vec<Margin> {
        let margin = |fix: &Fix| Margin::of(fix).filter(|margin| optional.contains(&margin.key));
        let groups = self.missing_values.iter().map(|fixes| fixes.iter().map(margin).collect::<Option<Vec<_>>>());
        groups.flatten().flatten().collect_vec()
    }

    /// Adds a review note for each of `margins` that these patches omit. Returns whether the values now
    /// make the whole fix of such a workload.
    pub(crate) fn note_omitted(&mut self, mut margins: Vec<Margin>) -> bool {
        let needed = self.missing_values.iter().flatten().filter_map(Margin::of).collect_vec();
        margins.retain(|margin| !needed.contains(margin));
        for margin in &margins {
            self.objects_by_review_note.entry(margin.note.to_owned()).or_default().push(margin.title.clone());
        }
        let by_hand = self.diff.iter().flat_map(|diff| &diff.manual).map(|edit| &edit.object).collect_set();
        margins.iter().any(|margin| !by_hand.contains(&margin.title))
    }
}
