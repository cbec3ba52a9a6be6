//! Text reports for a terminal.

pub(crate) mod advise_text;
pub(crate) mod class_text;
pub(crate) mod compare_text;
pub(crate) mod explain_text;
pub(crate) mod fidelity_text;
pub(crate) mod findings_text;
pub(crate) mod gate_text;
pub(crate) mod interim_text;
pub(crate) mod lab_readme;
pub(crate) mod lab_text;
pub(crate) mod patch_text;
pub(crate) mod prove_text;
pub(crate) mod rare_text;
mod risk_summary;
mod scorecard;
pub(crate) mod text;
