//! Report sections, such as findings, lost requests and node versions, that the terminal and file reports are built
//! from.

pub(super) mod answer;
pub(super) mod assumptions;
pub(super) mod caveats;
pub(super) mod compare_columns;
pub(super) mod compare_content;
mod compare_limits;
pub(crate) mod compare_problems;
mod compare_times;
pub(super) mod compare_warnings;
pub(super) mod end_state;
pub(crate) mod finding;
pub(super) mod finding_list;
mod gaps;
pub(super) mod headline;
pub(crate) mod hints;
pub(super) mod invariants;
pub(super) mod losses;
pub(super) mod measured;
pub(super) mod phase_timeline;
pub(super) mod pool_times;
pub(super) mod ranges;
pub(super) mod reasons;
pub(super) mod risk_text;
pub(super) mod rows;
pub(super) mod runs;
pub(super) mod scorecard;
pub(super) mod summary;
pub(super) mod synthetic_probes;
pub(super) mod versions;
pub(super) mod winner;
