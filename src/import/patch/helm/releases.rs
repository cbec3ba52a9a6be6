//! Finds the values that make the fixes in the chart of a HelmRelease or an Application.

use super::search::Search;
use super::{Fix, Limits};
use crate::base::{Collect, VecSet};
use crate::import::patch::Remarks;
use crate::import::patch::yaml::Yaml;
use crate::import::sources::gitops_resource::ValuesField;
use crate::import::sources::helm::RenderedChart;

/// The values to add to one release.
pub(in crate::import::patch) struct ValuesEdit<'a> {
    pub(in crate::import::patch) field: &'a ValuesField,
    pub(in crate::import::patch) values: Yaml,
    has_parameters: bool,
    /// The objects that get all their fixes from the values, by title.
    pub(in crate::import::patch) fixed: VecSet<String>,
}

impl ValuesEdit<'_> {
    /// How to make the edit by hand.
    pub(in crate::import::patch) fn instruction(&self) -> String {
        let mut text = format!("merge {} into `{}`", self.values.render_flow(), self.field.path.join("."));
        if has_null(&self.values) {
            text += ", deleting each key that is null there";
        }
        if self.has_parameters {
            text += ", in place of any parameter for those keys";
        }
        text
    }
}

fn has_null(values: &Yaml) -> bool {
    let Yaml::Map(entries) = values else { return *values == Yaml::Null };
    entries.iter().any(|entry| has_null(&entry.value))
}

/// Returns the values for the objects of `chart` whose fixes they all make. `with_dependents` adds to some objects
/// those whose changes are only safe together with theirs. The fixes that no value makes are added to `missing`.
pub(in crate::import::patch) fn find_values<'a>(
    chart: &'a RenderedChart,
    fixes: &[Fix],
    with_dependents: &dyn Fn(VecSet<String>) -> VecSet<String>,
    limits: Limits<'_>,
    missing: &mut Vec<Fix>,
    remarks: &mut Remarks,
) -> Option<ValuesEdit<'a>> {
    let field = chart.release.values_field.as_ref()?;
    let mut wanted = fixes.iter().filter(|fix| fix.file_index == chart.file_index).cloned().collect_vec();
    while !wanted.is_empty() {
        let found = Search::run(chart, &wanted, limits)?;
        remarks.extend(found.remarks);
        let unmade = wanted.iter().zip(&found.made).filter(|(_, is_made)| !**is_made);
        missing.extend(unmade.clone().map(|(fix, _)| fix.clone()));
        let left_out = with_dependents(unmade.map(|(fix, _)| fix.title.clone()).collect_set());
        if left_out.is_empty() {
            let fixed = wanted.into_iter().map(|fix| fix.title).collect_set();
            let has_parameters = field.is_complete && !chart.release.parameters.is_empty();
            return Some(ValuesEdit { field, values: found.values, has_parameters, fixed });
        }
        wanted.retain(|fix| !left_out.contains(&fix.title));
    }
    None
}
