//! The private items that the integration tests and benchmarks use. Any release may change them.

pub use crate::advise::patch::Patch;
pub use crate::base::id::Id;
pub use crate::compare::risk::RiskOptions;
pub use crate::engine::draws::Draws;
pub use crate::engine::queue::Queue;
pub use crate::fault::spec::FaultSpec;
pub use crate::fault::trigger::Trigger;
pub use crate::fidelity::judge::{FAMILY_ERROR, MeasuredValue, MetricSamples};
pub use crate::fidelity::line::{Measurement, MeasurementErrors};
pub use crate::fidelity::public::sample::RunFigures;
pub use crate::fidelity::public::{PublishedCase, PublishedComparison, PublishedVariant};
pub use crate::fidelity::report::{
    ConfigResult, ExperimentResult, FidelityReport, MetricResult, MetricVerdict, PublishedResult, Repetition, Totals,
};
pub use crate::fidelity::row::{MetricCategory, Unit};
pub use crate::fidelity::simulate::FidelityOptions;
pub use crate::import::message::code::NOT_RENDERED;
pub use crate::import::sources::files::InputFiles;
pub use crate::import::sources::input::Input;
pub use crate::import::summary::Imported;
pub use crate::lab::progress::{LabProgress, LabState, StudentProgressRow};
pub use crate::observe::ObservedEvent;
pub use crate::observe::trace::Trace;
pub use crate::prove::explore::forks::MAX_EXHAUSTIVE_INJECTIONS;
pub use crate::prove::explore::shortcuts::ShortcutChecks;
pub use crate::prove::rare::{RareEvent, RareEventOptions, RareProbability};
pub use crate::report::formats::{Format, RenderedResult, ResultOrigin};
pub use crate::report::layout::look::TerminalStyle;
pub use crate::report::terminal::text::{ReportDestination, Style};
pub use crate::scenario::checks::MAX_APPS;
pub use crate::scenario::grid::{Grid, GridRequest};
pub use crate::scenario::guesses::FACTS_FILE;
pub use crate::search::options::{InjectionCoverage, SearchOptions, Shard};
pub use crate::search::remedies::change::Change;
pub use crate::search::remedies::workload_change::{
    BalancerChange, ManifestChange, PdbChange, ProgramChange, SpreadTopology, WorkloadChange,
};
pub use crate::search::runs::batch::{ExecOptions, Journal, NoJournal};
pub use crate::search::runs::placement::TargetedFault;
pub use crate::search::runs::progress::SearchStage;
pub use crate::sim::drivers::complete::FinishedRun;
pub use crate::sim::drivers::early_stop::FaultFreeReference;
pub use crate::sim::drivers::fork::PauseReason;
pub use crate::sim::simulation::{RunOptions, Simulation};
pub use crate::statistics::interval::Interval;
pub use crate::statistics::sequential::{Decision, RateTest, TrialCounts};
pub use crate::statistics::splitting::{RareProcess, Replicate};
pub use crate::world::behaviour::Behaviour;
pub use crate::world::cluster::{ExternalEvent, World};
pub use crate::world::ids::GroupId;
pub use crate::world::messages::event::Event;
pub use crate::world::messages::fact::{Fact, LossCause, RolloutStage};
pub use crate::world::spec::Spec;
pub use crate::world::spec::app::{AppSpec, OnSigterm, PdbRule, PdbSpec, Spread};
pub use crate::world::spec::cluster::{HealthCheck, HealthCheckKind, OnDown, ScaleIn};
pub use crate::world::spec::traffic::{ClientGroupSpec, Connections};
pub use crate::world::store::objects::{Component, Endpoint};

pub mod advise {
    /// Replaces the changes from which a [`Patch`](super::Patch) is planned.
    pub fn set_changes(advice: &mut crate::Advice, changes: Vec<super::Change>) {
        advice.setting_changes = changes.into_iter().map(|change| change.described("")).collect();
    }
    use crate::AdviseOptions;
    pub use crate::advise::advise;

    /// The default options with the budget of events that only the command sets.
    pub fn within_events(events: u64) -> AdviseOptions {
        AdviseOptions { events: Some(events), ..AdviseOptions::default() }
    }
}

pub mod binomial {
    pub use crate::statistics::binomial::{at_least, at_most, clopper_pearson};
}

pub mod causes {
    pub use crate::observe::causes::causal_chain_indices;
}

pub mod checks {
    use crate::results::StaticFinding;
    pub use crate::search::diagnosis::checks::{names, notes};

    /// A finding with any text.
    pub const fn finding(rule: &'static str, message: String, help: String) -> StaticFinding {
        StaticFinding { rule, message, help }
    }
}

pub mod class_text {
    pub use crate::report::terminal::class_text::lab_progress_overview;
}

pub mod compare {
    pub use crate::compare::{ComparisonSetup, compare_seeds};
}

pub mod compare_formats {
    pub use crate::report::comparison::compare_formats::find;
}

pub mod compare_text {
    pub use crate::report::terminal::compare_text::{render, within};
}

pub mod config {
    pub use crate::config::manual::resolved;
}

pub mod counterexample {
    pub use crate::prove::minimize::counterexample::with_faults;
}

pub mod experiments {
    pub use crate::fidelity::experiments::{CATALOG, find};
}

pub mod explain {
    pub use crate::search::diagnosis::explain::{reason, steps};
}

pub mod explain_text {
    pub use crate::report::terminal::explain_text::render;
}

pub mod fault {
    pub use crate::fault::catalog::{CATALOG, find};
}

pub mod fidelity {
    pub use crate::fidelity::{bundled, compare, known_cases};
}

pub mod fidelity_plot {
    pub use crate::report::charts::fidelity_plot::draw;
}

pub mod fidelity_text {
    pub use crate::report::terminal::fidelity_text::render;
}

pub mod figures {
    pub use crate::base::words::format_duration;
}

pub mod finding {
    pub use crate::report::sections::finding::{finding, title};
}

pub mod findings_text {
    pub use crate::report::terminal::findings_text::render_within;
}

pub mod formats {
    pub use crate::report::formats::CATALOG;
}

pub mod grid {
    pub use crate::scenario::grid::expand;
}

pub mod import {
    pub use crate::import::import;
}

pub mod judge {
    pub use crate::fidelity::judge::test_metrics;
}

pub mod lab_text {
    pub use crate::report::terminal::lab_text::{hint, list};
}

pub mod line {
    pub use crate::fidelity::line::read;
}

pub mod machinery {
    pub use crate::config::constructors::setting;
}

pub mod objective {
    pub use crate::search::fault_harm::objective::with_objective_for;
}

pub mod outcome {
    pub use crate::sim::result::outcome::DURATION;
}

pub mod prove {
    pub use crate::prove::explore::screening::FaultScreening;
    pub use crate::prove::proof::search::prove_screened;
}

pub mod prove_text {
    pub use crate::report::terminal::prove_text::{render, render_within};
}

pub mod public {
    pub use crate::fidelity::public::PUBLIC;
}

pub mod quantity {
    pub use crate::config::quantity::{is_label, percentage, span, whole_percentage};
}

pub mod rare {
    pub use crate::prove::rare::estimate;
}

pub mod replay {
    pub use crate::report::replay::render;
}

pub mod review {
    pub use crate::search::survey::one_seed::run;
}

pub mod safe {
    pub use crate::base::text_width::columns;
}

pub mod scenario {
    pub use crate::scenario::derived::scale_traffic::scaled_load_overrides;
    pub use crate::scenario::loading::load::{document, from_table, load, parse, parse_with, resolved};
    pub use crate::scenario::loading::schema::schema;
}

pub mod sequential {
    pub use crate::statistics::sequential::confidence_sequence;
}

pub mod shipped {
    pub use crate::scenario::loading::shipped::{ALL, about, closest_name, find};
}

pub mod sim {
    pub use crate::sim::drivers::complete::run;
}

pub mod splitting {
    pub use crate::statistics::splitting::{estimate, replicate};
}

pub mod strategy {
    pub use crate::strategy::catalog::CATALOG;
}

pub mod text {
    pub use crate::report::terminal::text::render_for;
}

pub mod timeline {
    pub use crate::report::charts::timeline::draw;
}
