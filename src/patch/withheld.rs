//! The changes that a patch leaves to the user, although it could express them.

use std::collections::BTreeMap;

use super::alone;
use super::planner::{PatchPlanner, WorkloadWithServices};
use crate::base::Collect;
use crate::search::remedies::workload_change::ManifestChange;

pub(super) const NEEDS_REPLICAS: &str = "It was tested only with the higher replica count.";

/// Only the delivery and the tests of a patch find some of these, so the patch is then planned again.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Withheld {
    pub(crate) remarks: Remarks,
    /// Why no edit makes a change, by its index.
    pub(crate) unplaced: BTreeMap<usize, String>,
}

/// Why a workload's replica count is not raised, by its title (`Deployment shop/web`). It then gets no other change.
pub(crate) type Remarks = BTreeMap<String, String>;

pub(super) fn remark(comment: &str) -> String {
    format!("Its count has the comment {comment:?}, so check first that it may be raised.")
}

impl Withheld {
    /// Returns whether `found` has something new.
    pub(crate) fn add(&mut self, found: &Withheld) -> bool {
        let known = self.remarks.len() + self.unplaced.len();
        self.remarks.extend(found.remarks.clone());
        self.unplaced.extend(found.unplaced.clone());
        self.remarks.len() + self.unplaced.len() > known
    }
}

impl<'r, 'a> PatchPlanner<'r, 'a> {
    /// Leaves unpatched each workload whose replica count would rise, but has a comment or may have to stay 1. The
    /// known remarks have the comment in a release's values for all its workloads, including those that would not grow.
    pub(super) fn withhold_counts(&mut self, counts: &[(&WorkloadWithServices<'_, 'a>, &ManifestChange)]) {
        let known = std::mem::take(&mut self.withheld.remarks);
        let mut found = Vec::new();
        for (subject, change) in counts {
            let object = subject.app.object;
            let own =
                self.comment(subject, change).map(remark).or_else(|| alone::remark(subject.app, self.input.objects));
            found.extend(own.or_else(|| known.get(&object.display_name()).cloned()).map(|remark| (object, remark)));
        }
        for (object, remark) in found {
            match self.files.is_pasted {
                true => self.add_note(&object, &remark),
                false => drop(self.withheld.remarks.insert(object.display_name(), remark)),
            }
        }
    }

    /// The comment on a count that `change` would edit.
    fn comment(&self, subject: &WorkloadWithServices<'_, 'a>, change: &ManifestChange) -> Option<&'r str> {
        let planned = self.plan_change(subject, change).ok()?;
        let mut counts =
            planned.edits.iter().filter_map(|(object, edit)| edit.path.find_value_in(object.yaml)).collect_vec();
        // YAML reads a variable such as `#{Replicas}` as a comment on an empty value.
        let fields = subject.app.object.yaml.entries_at("spec");
        counts.extend(fields.filter(|(key, value)| *key == "replicas" && value.node.is_null()).map(|(_, value)| value));
        counts.iter().find_map(|count| self.files.count_comments.get(&count.location())).map(String::as_str)
    }
}
