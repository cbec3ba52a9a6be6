//! Command-line arguments. Doc comments in this module and its children are the help text.

mod examples;
pub(super) mod help;
pub(super) mod lab;
pub(super) mod manifests;
pub(super) mod measure;
pub(super) mod simulation;

use std::path::PathBuf;
use std::sync::LazyLock;

use crate::config::selector::Selector;
use crate::sim::MODEL_VERSION;
use clap::builder::BoolishValueParser;
use clap::{Parser, Subcommand, ValueEnum};

use super::values;
use crate::scenario::settings::aliases;
use lab::LabArgs;
use manifests::ManifestInputArgs;
use measure::MeasureArgs;
use simulation::{
    AdviseArgs, CompareArgs, CompareWithRealClusterArgs, ExplainArgs, MergeArgs, ProveArgs, RareFailureEstimationArgs,
    RunArgs, ShellArgs, ValidateScenarioArgs, VerifyCertificateArgs,
};

pub(crate) const SCENARIO_OVERRIDES_ENV_VAR: &str = "ROLLPROOF_SET";

pub(crate) const KUBE_CONTEXT_ENV_VAR: &str = "ROLLPROOF_CONTEXT";

const GLOBAL_HELP_HEADING: &str = "Global options";
const FILTER_HELP_HEADING: &str = "Filter options";

static VERSION_TEXT: LazyLock<String> =
    LazyLock::new(|| format!("{} (model {MODEL_VERSION})", env!("CARGO_PKG_VERSION")));

/// Simulate a Kubernetes upgrade to prove or refute that it is zero-downtime
#[derive(Debug, Parser)]
#[command(name = "rollproof", version = VERSION_TEXT.as_str(), max_term_width = 80)]
#[command(after_help = examples::ROOT_HELP_EXAMPLES)]
pub(crate) struct Args {
    #[command(subcommand)]
    pub(crate) command: Command,

    /// Format of the result on stdout
    #[arg(short, long, global = true, value_enum, default_value_t = OutputFormat::Text, value_name = "FORMAT")]
    #[arg(env = "ROLLPROOF_OUTPUT", help_heading = GLOBAL_HELP_HEADING)]
    pub(crate) output: OutputFormat,

    /// When to color stdout; `auto` respects NO_COLOR, CLICOLOR_FORCE and TERM=dumb
    #[arg(long, global = true, value_enum, default_value_t = ColorMode::Auto, value_name = "WHEN")]
    #[arg(env = "ROLLPROOF_COLOR", help_heading = GLOBAL_HELP_HEADING)]
    pub(crate) color: ColorMode,

    /// Print only the verdict and errors
    #[arg(short, long, global = true, conflicts_with = "verbose", value_parser = on_off_flag_parser())]
    #[arg(env = "ROLLPROOF_QUIET", help_heading = GLOBAL_HELP_HEADING)]
    pub(crate) quiet: bool,

    /// Print the whole report instead of a summary
    #[arg(long, global = true, conflicts_with = "quiet", value_parser = on_off_flag_parser())]
    #[arg(env = "ROLLPROOF_FULL", help_heading = GLOBAL_HELP_HEADING)]
    pub(crate) full: bool,

    /// Print more detail about the run on stderr
    #[arg(short, long, global = true, value_parser = on_off_flag_parser())]
    #[arg(env = "ROLLPROOF_VERBOSE", help_heading = GLOBAL_HELP_HEADING)]
    pub(crate) verbose: bool,
}

// A new command also needs a place in `help::COMMAND_GROUPS`.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Find what an upgrade would break, and why
    #[command(after_help = examples::RUN_HELP_EXAMPLES)]
    Run(RunArgs),
    /// Find and test fixes, and write them as patches
    #[command(after_help = examples::ADVISE_HELP_EXAMPLES)]
    Advise(AdviseArgs),
    /// Rank upgrade strategies, or values of a setting
    #[command(after_help = examples::COMPARE_HELP_EXAMPLES)]
    Compare(CompareArgs),
    /// Test a plan on many random seeds and with injected faults
    #[command(after_help = examples::PROVE_HELP_EXAMPLES)]
    Prove(ProveArgs),
    /// Convert manifests or a live cluster to a scenario file
    #[command(after_help = examples::IMPORT_HELP_EXAMPLES)]
    Import(ImportArgs),
    /// Run your server to measure how it starts and stops
    #[command(after_help = examples::MEASURE_HELP_EXAMPLES)]
    Measure(MeasureArgs),
    /// Create a starter scenario file, or copy an example
    #[command(after_help = examples::INIT_HELP_EXAMPLES)]
    Init(InitArgs),
    /// Validate a scenario and list risky settings, without simulating
    #[command(after_help = examples::CHECK_HELP_EXAMPLES)]
    Check(ValidateScenarioArgs),
    /// Show the chain of events behind a saved failure
    #[command(after_help = examples::EXPLAIN_HELP_EXAMPLES)]
    Explain(ExplainArgs),
    /// Repeat the runs of a proof certificate
    #[command(after_help = examples::VERIFY_HELP_EXAMPLES)]
    Verify(VerifyCertificateArgs),
    /// Combine the shards of `prove --shard` or `compare --shard`
    #[command(after_help = examples::MERGE_HELP_EXAMPLES)]
    Merge(MergeArgs),
    /// Estimate the probability of a rare failure
    #[command(after_help = examples::RARE_SUBCOMMAND_HELP_EXAMPLES)]
    Rare(RareFailureEstimationArgs),
    /// Compare the simulator with measurements of real clusters
    #[command(after_help = examples::FIDELITY_HELP_EXAMPLES)]
    Fidelity(CompareWithRealClusterArgs),
    /// Read or search the manual
    #[command(after_help = examples::GUIDE_HELP_EXAMPLES)]
    Guide(GuideArgs),
    /// Work through exercises about Kubernetes upgrades
    #[command(after_help = examples::LAB_HELP_EXAMPLES)]
    Lab(LabArgs),
    /// Type kubectl, kubeadm and kops commands in a simulated cluster
    #[command(after_help = examples::SHELL_HELP_EXAMPLES)]
    Shell(ShellArgs),
    /// List the built-in strategies, scenarios, faults and rules
    #[command(after_help = examples::LIST_HELP_EXAMPLES)]
    List(ListArgs),
    /// Describe a strategy, scenario, fault, invariant or rule
    #[command(after_help = examples::SHOW_HELP_EXAMPLES)]
    Show(ShowArgs),
    /// Print the JSON Schema of an input file or a result
    #[command(after_help = examples::SCHEMA_HELP_EXAMPLES)]
    Schema {
        /// Which JSON Schema to print
        #[arg(value_enum, default_value_t = SchemaKind::Scenario, value_name = "DOCUMENT")]
        of: SchemaKind,
    },
    /// Print a shell completion script
    #[command(after_help = examples::COMPLETIONS_HELP_EXAMPLES)]
    Completions {
        /// Shell to generate the completion script for
        #[arg(value_enum)]
        shell: clap_complete::Shell,
    },
    /// Print a man page
    #[command(after_help = examples::MAN_HELP_EXAMPLES)]
    Man {
        /// Command to print the man page for, such as `run`
        command: Option<String>,
    },
}

/// Command-line arguments of `rollproof guide`.
#[derive(Debug, clap::Args)]
pub(crate) struct GuideArgs {
    /// A page, its file name, a topic such as `helm`, or PAGE#SECTION [default: list the pages]
    ///
    /// A terminal gets the page formatted, in $PAGER or less; set PAGER= to turn that off. A pipe gets Markdown.
    pub(crate) page: Option<String>,

    /// List the sections that contain all of these words; exits 1 if none does
    #[arg(short, long, value_name = "WORD", num_args = 1.., conflicts_with = "page")]
    pub(crate) search: Vec<String>,
}

/// Command-line arguments of `rollproof init`.
#[derive(Debug, clap::Args)]
pub(crate) struct InitArgs {
    /// Scenario file to create (must not exist), or `-` for stdout; for `--from shop`, a directory
    #[arg(default_value = "upgrade.toml", default_value_if("from", "shop", "shop"))]
    pub(crate) file: PathBuf,

    /// Copy this built-in scenario (see `rollproof list scenarios`)
    #[arg(long, value_name = "NAME")]
    pub(crate) from: Option<String>,
    /// Print the text of a facts file with these answers instead, for the playground's editor
    #[cfg(feature = "playground")]
    #[arg(long, num_args = 2, value_names = ["TEXT", "JSON"], allow_hyphen_values = true, hide = true)]
    pub(crate) answer: Vec<String>,
}

/// Command-line arguments of `rollproof import`.
#[derive(Debug, clap::Args)]
pub(crate) struct ImportArgs {
    /// Files or directories to import (read recursively), or `-` for stdin
    #[arg(value_name = "PATH", required_unless_present_any = ["filename", "print_command", "context"])]
    pub(crate) paths: Vec<PathBuf>,

    /// File or directory to import, as with `kubectl -f`; can be repeated
    #[arg(short, long, value_name = "PATH")]
    pub(crate) filename: Vec<PathBuf>,

    /// Exit 1 if the import has warnings, assumed values or fields that are not simulated
    #[arg(long)]
    pub(crate) strict: bool,

    /// Print the kubectl command that exports the needed objects from a live cluster
    ///
    /// With --context, the command includes that cluster's custom resources
    #[arg(long)]
    pub(crate) print_command: bool,

    #[command(flatten)]
    pub(crate) sources: ManifestInputArgs,

    /// Kubernetes version before the upgrade, such as 1.33 [default: from the input]
    #[arg(long, env = "ROLLPROOF_FROM", value_name = "VERSION", help_heading = simulation::SCENARIO_HELP_HEADING)]
    pub(crate) from: Option<String>,

    /// Kubernetes version to upgrade to, such as 1.34 [default: next minor version]
    #[arg(long, env = "ROLLPROOF_TO", value_name = "VERSION", help_heading = simulation::SCENARIO_HELP_HEADING)]
    pub(crate) to: Option<String>,

    /// Upgrade strategy (see `rollproof list strategies`) [default: detected from the input]
    #[arg(long, env = "ROLLPROOF_STRATEGY", value_name = "NAME", help_heading = simulation::SCENARIO_HELP_HEADING)]
    #[arg(value_parser = values::parse_strategy_name)]
    pub(crate) strategy: Option<String>,

    /// Import only these namespaces (comma-separated)
    #[arg(short, long, value_name = "NAME", value_delimiter = ',', help_heading = FILTER_HELP_HEADING)]
    pub(crate) namespace: Vec<String>,

    /// Import only workloads that match this label selector, such as app=web,tier!=cache
    #[arg(short = 'l', long, value_name = "LABELS", help_heading = FILTER_HELP_HEADING)]
    pub(crate) selector: Option<Selector>,
}

/// Command-line arguments of `rollproof list`.
#[derive(Debug, clap::Args)]
pub(crate) struct ListArgs {
    /// Category to list [default: all categories]
    #[arg(value_enum, ignore_case = true)]
    pub(crate) kind: Option<ListCategory>,
}

/// Command-line arguments of `rollproof show`.
#[derive(Debug, clap::Args)]
pub(crate) struct ShowArgs {
    /// A name from `rollproof list` or from a finding, or a Kubernetes term such as pdb, hpa or preStop
    pub(crate) name: String,
}

/// Documents that have a JSON Schema.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum SchemaKind {
    /// Scenario files, for validation and completion in editors
    Scenario,
    /// Facts files, likewise
    Facts,
    /// The result.json written by `rollproof run`
    Result,
    /// The result.json written by `rollproof prove`
    Proof,
    /// The result.json written by `rollproof compare`
    Comparison,
}

/// Format of the result on stdout.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum OutputFormat {
    /// Human-readable report
    Text,
    /// Machine-readable JSON
    Json,
}

/// When to use color.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum ColorMode {
    /// Use color if stdout is a terminal
    Auto,
    /// Always use color
    Always,
    /// Never use color
    Never,
}

/// Categories of `rollproof list`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum ListCategory {
    /// Cluster upgrade tools and procedures
    #[value(aliases = aliases::list_category_aliases("strategies"))]
    Strategies,
    /// Built-in scenarios, and those in ./scenarios
    #[value(aliases = aliases::list_category_aliases("scenarios"))]
    Scenarios,
    /// Workload rollout tools, such as Argo Rollouts
    #[value(aliases = aliases::list_category_aliases("rollouts"))]
    Rollouts,
    /// Failures that can be injected during an upgrade
    #[value(aliases = aliases::list_category_aliases("faults"))]
    Faults,
    /// Other automation, such as autoscalers and node repair
    #[value(aliases = aliases::list_category_aliases("actors"))]
    Actors,
    /// Properties an upgrade must preserve (alias: laws)
    #[value(name = "invariants", aliases = aliases::list_category_aliases("invariants"))]
    Laws,
    /// Numbers that your own invariants can limit
    Measures,
    /// Problems that check, run and prove report
    #[value(aliases = aliases::list_category_aliases("rules"))]
    Rules,
    /// Values that are assumed if the input does not give them
    Assumptions,
    /// Report formats for --write
    #[value(aliases = aliases::list_category_aliases("formats"))]
    Formats,
}

/// Value parser for an on/off option, whose variable may be `1`, `true`, `yes`, `on` or their opposites.
pub(crate) fn on_off_flag_parser() -> BoolishValueParser {
    BoolishValueParser::new()
}
