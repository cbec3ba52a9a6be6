//! Reports: text, JSON and charts. Each is a pure function of a result and, if it shows history, a trace.
//!
//! [`json`] is for programs, [`text`] for a terminal, and [`timeline`] draws a run. [`fidelity_text`] and
//! [`fidelity_plot`] show the comparison with measured clusters, [`prove_text`] a proof, and [`explain_text`] causal
//! chains. Nothing here uses the file system, the clock or the environment, so equal inputs give identical bytes.

pub mod figures;
pub mod finding;
pub mod json;
pub mod safe;

#[cfg(feature = "cli")]
pub mod advise_text;
#[cfg(feature = "cli")]
pub mod class_csv;
#[cfg(feature = "cli")]
pub mod class_text;
#[cfg(feature = "cli")]
pub mod compare_formats;
#[cfg(feature = "cli")]
pub mod compare_plot;
#[cfg(feature = "cli")]
pub mod compare_text;
#[cfg(feature = "cli")]
pub mod explain_text;
#[cfg(feature = "cli")]
pub mod fidelity_plot;
#[cfg(feature = "cli")]
pub mod fidelity_text;
#[cfg(feature = "cli")]
mod finding_list;
#[cfg(feature = "cli")]
pub mod findings_text;
#[cfg(feature = "cli")]
pub mod fixed_scenario;
#[cfg(feature = "cli")]
pub mod formats;
#[cfg(feature = "cli")]
pub mod heat_map;
#[cfg(feature = "cli")]
pub mod kustomize;
#[cfg(feature = "cli")]
pub mod lab_json;
#[cfg(feature = "cli")]
pub mod lab_text;
#[cfg(feature = "cli")]
pub mod look;
#[cfg(feature = "cli")]
pub mod pairs_plot;
#[cfg(feature = "cli")]
pub mod patch_text;
#[cfg(feature = "cli")]
pub mod prove_text;
#[cfg(feature = "cli")]
pub mod quiet_plot;
#[cfg(feature = "cli")]
pub mod rare_text;
#[cfg(feature = "cli")]
pub mod replay;
#[cfg(feature = "cli")]
pub mod risk_plot;
#[cfg(feature = "cli")]
pub mod sweep_plot;
#[cfg(feature = "cli")]
pub mod text;
#[cfg(feature = "cli")]
pub mod timeline;

#[cfg(feature = "cli")]
mod api_clients;
#[cfg(feature = "cli")]
mod bars;
#[cfg(feature = "cli")]
mod canvas;
#[cfg(feature = "cli")]
mod caveats;
#[cfg(feature = "cli")]
mod command;
#[cfg(feature = "cli")]
mod compare_content;
#[cfg(feature = "cli")]
mod compare_html;
#[cfg(feature = "cli")]
mod compare_markdown;
#[cfg(feature = "cli")]
mod end_state;
#[cfg(feature = "cli")]
mod fault_marks;
#[cfg(test)]
mod fixtures;
#[cfg(feature = "cli")]
mod hints;
#[cfg(feature = "cli")]
mod lanes;
#[cfg(feature = "cli")]
mod legend;
#[cfg(feature = "cli")]
mod losses;
#[cfg(feature = "cli")]
mod overlap;
#[cfg(feature = "cli")]
mod page;
#[cfg(feature = "cli")]
mod palette;
#[cfg(feature = "cli")]
mod panels;
#[cfg(feature = "cli")]
mod reasons;
#[cfg(feature = "cli")]
mod risk_text;
#[cfg(feature = "cli")]
mod rows;
#[cfg(feature = "cli")]
mod series;
#[cfg(feature = "cli")]
mod synthetic_probes;
#[cfg(feature = "cli")]
mod versions;
#[cfg(feature = "cli")]
mod winner;
