//! Finds the comments on replica counts, which the parser drops. A patch does not raise such a count.

use crate::base::{Collect, VecMap};

/// The comment at the end of each line that names a count such as `replicas` or `minReplicaCount`, by line number.
pub(crate) fn on_counts(text: &str) -> VecMap<u32, &str> {
    let lines = (1..).zip(text.lines());
    lines.filter_map(|(number, line)| Some((number, on_count(line)?))).collect_map()
}

fn on_count(line: &str) -> Option<&str> {
    let (start, _) = line.match_indices('#').find(|(at, _)| line[..*at].ends_with([' ', '\t']))?;
    let comment = line[start + 1..].trim();
    let is_count = line[..start].to_lowercase().contains("replica");
    (is_count && !comment.is_empty()).then_some(comment)
}
