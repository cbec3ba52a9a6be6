//! Counts how often each verdict really lost requests.

use std::collections::BTreeMap;
use std::fmt;

use rollproof::Verdict;

/// For each verdict, from manifests alone and with facts: the cases that lost requests, and all cases.
#[derive(Default)]
pub struct Tally(BTreeMap<String, [(usize, usize); 2]>);

impl Tally {
    pub fn add(&mut self, verdicts: [Verdict; 2], has_lost: bool) {
        for (column, verdict) in verdicts.into_iter().enumerate() {
            let (lost, all) = &mut self.0.entry(format!("{verdict:?}")).or_default()[column];
            *lost += usize::from(has_lost);
            *all += 1;
        }
    }
}

impl fmt::Display for Tally {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (verdict, [plain, informed]) in &self.0 {
            writeln!(f, "{verdict}: {} of {} lost; with facts, {} of {}", plain.0, plain.1, informed.0, informed.1)?;
        }
        Ok(())
    }
}
