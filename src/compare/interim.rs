//! Files the findings of a survey under the variant that it is about.

use crate::search::runs::batch::Journal;
use crate::search::runs::interim::{Interim, Subject};
use crate::search::runs::tally::RunTotals;

/// The journal of one variant's survey, which has no batches to store.
pub(super) struct VariantJournal<'a> {
    pub(super) journal: &'a dyn Journal,
    pub(super) name: &'a str,
    /// The number of compared variants.
    pub(super) count: usize,
}

impl Journal for VariantJournal<'_> {
    fn known(&self, _: &str) -> Option<RunTotals> {
        None
    }

    fn keep(&mut self, _: &str, _: &RunTotals) -> Result<(), String> {
        Ok(())
    }

    fn keep_interim(&self, interim: &dyn Fn() -> Interim) {
        let subject = Subject::Variant { name: self.name.to_owned(), count: self.count };
        self.journal.keep_interim(&|| Interim { subject: subject.clone(), ..interim() });
    }
}
