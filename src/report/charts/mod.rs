//! SVG and PNG charts, and the canvas, colours and legend that they share.

pub(super) mod canvas;
pub mod compare_plot;
pub mod fidelity_plot;
pub mod heat_map;
mod legend;
pub mod pairs_plot;
pub(super) mod palette;
pub mod quiet_plot;
pub mod risk_plot;
pub mod sweep_plot;
pub mod timeline;
