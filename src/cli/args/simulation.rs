//! Arguments of the commands that simulate a scenario or read the results.

use std::path::PathBuf;

use super::manifests::ManifestInputArgs;
use super::{SCENARIO_OVERRIDES_ENV_VAR, on_off_flag_parser};
use crate::cli::values;
use crate::report::comparison::compare_formats::ComparisonFormat;
use crate::report::formats::Format;
use crate::scenario::caveats::accepted::Severity;
use crate::search::options::Shard;
use crate::search::options::proof::{FAULTS_MAX, SEEDS_MAX};
use crate::search::worst_case::MAX_RUNS;

pub(super) const SCENARIO_HELP_HEADING: &str = "Scenario options";
const FAULT_HELP_HEADING: &str = "Fault injection options";
const VERDICT_HELP_HEADING: &str = "Verdict options";
const COMPARISON_HELP_HEADING: &str = "Comparison options";
const ESTIMATION_HELP_HEADING: &str = "Estimation options";
const SEARCH_HELP_HEADING: &str = "Search options";
const EXECUTION_HELP_HEADING: &str = "Execution options";
const OUTPUT_FILE_HELP_HEADING: &str = "Output file options";

/// A scenario and the changes that the command line makes to it.
#[derive(Clone, Debug, Default, clap::Args)]
// Helm's spellings are added here, because `import` has other uses for `-f`, `-n` and `--namespace`.
#[command(mut_arg("values", |arg| arg.short('f')))]
#[command(mut_arg("default_namespace", |arg| arg.short('n').visible_alias("namespace")))]
pub(crate) struct ScenarioArgs {
    /// Manifest file or directory, scenario file, built-in example such as `shop`, or `-` for stdin
    ///
    /// Optional with --context.
    #[arg(required_unless_present = "context")]
    pub(crate) scenario: Option<PathBuf>,

    /// Additional manifest files or directories for the same cluster
    #[arg(value_name = "MANIFESTS")]
    pub(crate) more: Vec<PathBuf>,

    #[command(flatten)]
    pub(crate) sources: ManifestInputArgs,

    /// Kubernetes version before the upgrade, such as 1.35 [default: from the input]
    #[arg(long, env = "ROLLPROOF_FROM", value_name = "VERSION", help_heading = SCENARIO_HELP_HEADING)]
    pub(crate) from: Option<String>,

    /// Kubernetes version to upgrade to, such as 1.36
    ///
    /// The default is the scenario's, or for manifests the next minor version.
    #[arg(long, env = "ROLLPROOF_TO", value_name = "VERSION", help_heading = SCENARIO_HELP_HEADING)]
    pub(crate) to: Option<String>,

    /// Override a key, as in app.web.replicas=4; can be repeated
    ///
    /// The value is TOML. ROLLPROOF_SET takes several overrides, separated by newlines or by `;` outside quotes, and is
    /// applied before any --set flags.
    #[arg(long = "set", env = SCENARIO_OVERRIDES_ENV_VAR, value_name = "PATH=VALUE")]
    #[arg(value_parser = values::parse_key_path, help_heading = SCENARIO_HELP_HEADING)]
    pub(crate) overrides: Vec<String>,
    /// The values of `--vary`, for the import.
    #[arg(skip)]
    pub(crate) varied: Vec<String>,

    /// Upgrade tool, such as eks, gke, aks or kubeadm
    ///
    /// Replaces the strategy of the input. `rollproof list strategies` has all names.
    #[arg(long, env = "ROLLPROOF_STRATEGY", value_name = "NAME", help_heading = SCENARIO_HELP_HEADING)]
    #[arg(value_parser = values::parse_strategy_name)]
    pub(crate) strategy: Option<String>,

    /// Simulate the kubectl, kubeadm and kops commands in this file instead of the scenario's strategy; they are never
    /// executed (see `rollproof guide runbooks`). Built-in runbooks: book-ch18, kubeadm
    #[arg(long, env = "ROLLPROOF_RUNBOOK", value_name = "FILE", conflicts_with = "strategy")]
    #[arg(help_heading = SCENARIO_HELP_HEADING)]
    pub(crate) runbook: Vec<PathBuf>,

    /// Multiply every client's request rate and stream count by this factor
    #[arg(
        long, env = "ROLLPROOF_LOAD", value_name = "FACTOR", value_parser = values::parse_load_factor,
        help_heading = SCENARIO_HELP_HEADING
    )]
    pub(crate) load: Option<f64>,

    /// Allow each workload this much downtime, such as 5s
    ///
    /// Downtime is the share of requests that fail, integrated over time: 10 s in which a tenth fail are 1 s. Sets
    /// `objective.max_downtime`.
    #[arg(long, env = "ROLLPROOF_MAX_DOWNTIME", value_name = "TIME", value_parser = crate::config::quantity::span)]
    #[arg(help_heading = VERDICT_HELP_HEADING)]
    pub(crate) max_downtime: Option<crate::base::Span>,

    /// Accept a finding or a gap, such as 'outage:dev/*' or assumed
    ///
    /// It stays listed, but does not affect the verdict. A gap is input that cannot be simulated, or a guess that
    /// decides the verdict: `assumed` accepts all guesses, and `assumed:TOPIC` one. Can be repeated.
    #[arg(long, env = "ROLLPROOF_ACCEPT", value_name = "ID", value_delimiter = ',')]
    #[arg(help_heading = VERDICT_HELP_HEADING)]
    pub(crate) accept: Vec<String>,

    /// Test each assumption in all runs, and let residual risks refute a proof
    #[arg(long, env = "ROLLPROOF_STRICT", value_parser = on_off_flag_parser(), help_heading = VERDICT_HELP_HEADING)]
    pub(crate) strict: bool,
}

/// The options that let a CI job pass although the plan is refuted.
#[derive(Debug, clap::Args)]
pub(crate) struct GateArgs {
    /// Exit 1 only for a finding that is not in this file, or has become worse (see `rollproof guide ci`)
    #[arg(long, env = "ROLLPROOF_BASELINE", value_name = "FILE", help_heading = VERDICT_HELP_HEADING)]
    pub(crate) baseline: Option<PathBuf>,

    /// Save the current result in the --baseline file
    #[arg(long, env = "ROLLPROOF_UPDATE_BASELINE", requires = "baseline", value_parser = on_off_flag_parser())]
    #[arg(help_heading = VERDICT_HELP_HEADING)]
    pub(crate) update_baseline: bool,

    /// Exit 1 only for a finding of this severity or a worse one. From worst to mildest: blocks, outage, errors,
    /// violation, warning [default: violation]
    #[arg(long, env = "ROLLPROOF_FAIL_ON", value_name = "SEVERITY", value_parser = parse_severity)]
    #[arg(help_heading = VERDICT_HELP_HEADING)]
    pub(crate) fail_on: Option<Severity>,
}

impl GateArgs {
    pub(crate) const fn is_set(&self) -> bool {
        self.baseline.is_some() || self.fail_on.is_some()
    }

    /// The options that judge a result in the same way, without saving it.
    pub(crate) fn words(&self) -> Vec<String> {
        let baseline = self.baseline.iter().map(|file| ["--baseline".to_owned(), file.to_string_lossy().into_owned()]);
        let fail_on = self.fail_on.map(|severity| ["--fail-on", severity.name()].map(str::to_owned));
        baseline.chain(fail_on).flatten().collect()
    }
}

fn parse_severity(name: &str) -> Result<Severity, String> {
    let found = Severity::ALL.into_iter().find(|severity| severity.name().eq_ignore_ascii_case(name));
    found.ok_or_else(|| format!("valid severities, worst first: {}", Severity::ALL.map(Severity::name).join(", ")))
}

/// Command-line arguments of `rollproof run`.
#[derive(Debug, clap::Args)]
pub(crate) struct RunArgs {
    #[command(flatten)]
    pub(crate) input: ScenarioArgs,

    #[command(flatten)]
    pub(crate) gate: GateArgs,

    /// Make only the run with this random seed
    ///
    /// Use it to replay a finding. One run is a sample, and can miss problems.
    #[arg(long, env = "ROLLPROOF_SEED", value_name = "N", help_heading = EXECUTION_HELP_HEADING)]
    pub(crate) seed: Option<u64>,

    /// Number of runs in the search for the worst case [default: as many as take about a second, and at least 3]
    #[arg(long = "seeds", env = "ROLLPROOF_RUNS", value_name = "N", help_heading = EXECUTION_HELP_HEADING)]
    #[arg(conflicts_with = "seed", value_parser = clap::value_parser!(u64).range(1..=MAX_RUNS))]
    pub(crate) runs: Option<u64>,

    /// Number of threads; does not affect the result [default: one per processor]
    #[arg(long, env = "ROLLPROOF_JOBS", value_name = "N", value_parser = values::job_count_parser())]
    #[arg(help_heading = EXECUTION_HELP_HEADING)]
    pub(crate) jobs: Option<u32>,

    /// Also write reports in these formats, such as junit,html (see `rollproof list formats`)
    #[arg(long, value_name = "FORMAT", value_delimiter = ',', value_parser = values::parse_run_format)]
    #[arg(env = "ROLLPROOF_WRITE", help_heading = OUTPUT_FILE_HELP_HEADING)]
    pub(crate) write: Vec<&'static Format>,

    /// Output directory for result.json, report.txt and charts
    #[arg(long, default_value = "output", env = "ROLLPROOF_OUT", value_name = "DIR")]
    #[arg(help_heading = OUTPUT_FILE_HELP_HEADING)]
    pub(crate) out: PathBuf,

    /// Print the result without writing any files
    #[arg(long, conflicts_with = "write", value_parser = on_off_flag_parser())]
    #[arg(env = "ROLLPROOF_NO_OUT", help_heading = OUTPUT_FILE_HELP_HEADING)]
    pub(crate) no_out: bool,

    /// Write the path of the facts file to this file, for the playground's editor
    #[cfg(feature = "playground")]
    #[arg(long, value_name = "FILE", hide = true)]
    pub(crate) facts_path: Option<PathBuf>,
}

/// Command-line arguments of `rollproof shell`.
#[derive(Debug, clap::Args)]
#[command(mut_args(optional_in_lab))]
pub(crate) struct ShellArgs {
    #[command(flatten)]
    pub(crate) input: ScenarioArgs,

    /// Random seed; the same seed and commands reproduce the same session
    #[arg(long, default_value_t = 1, env = "ROLLPROOF_SEED", value_name = "N", help_heading = EXECUTION_HELP_HEADING)]
    pub(crate) seed: u64,

    /// Answer one request of the playground's terminal in this directory
    #[cfg(feature = "playground")]
    #[arg(long, value_name = "DIR", hide = true)]
    pub(crate) step: Option<PathBuf>,
}

/// Lets `rollproof shell` start without a scenario. `mut_arg` would change the order of the positional arguments.
fn optional_in_lab(arg: clap::Arg) -> clap::Arg {
    if arg.get_id() != "scenario" {
        return arg;
    }
    let help = "Manifest file or directory, scenario file, or built-in example [default: the lab in this directory]";
    arg.required_unless_present(clap::builder::Resettable::Reset).help(help).long_help(None)
}

/// Command-line arguments of `rollproof prove`.
#[derive(Debug, clap::Args)]
pub(crate) struct ProveArgs {
    #[command(flatten)]
    pub(crate) input: ScenarioArgs,

    /// Maximum number of faults to inject in one run
    #[arg(long, default_value_t = 1, value_name = "K", help_heading = FAULT_HELP_HEADING)]
    #[arg(value_parser = clap::value_parser!(u32).range(0..=i64::from(FAULTS_MAX)))]
    pub(crate) faults: u32,

    /// Faults to inject: names from `rollproof list faults`, or the sets core, independent and correlated
    #[arg(long, default_value = "independent", value_name = "KIND", value_delimiter = ',')]
    #[arg(help_heading = FAULT_HELP_HEADING)]
    pub(crate) kinds: Vec<String>,

    /// Also estimate the probability that the upgrade fails if faults occur randomly at this hourly rate
    #[arg(long, value_name = "RATE", value_parser = values::parse_faults_per_hour, help_heading = FAULT_HELP_HEADING)]
    pub(crate) faults_per_hour: Option<f64>,

    /// Mean time between failures of each kind on each node or pod, for the chance of each flaw and residual risk
    /// [default: 90d]
    #[arg(long, value_name = "TIME", value_parser = values::parse_mtbf, conflicts_with = "faults_per_hour")]
    #[arg(help_heading = FAULT_HELP_HEADING)]
    pub(crate) mtbf: Option<crate::base::Span>,

    /// Accept flaws if their total chance per upgrade is below this, such as 0.001; sets `objective.max_chance`
    #[arg(long, value_name = "P", value_parser = values::parse_chance, conflicts_with = "fail_fast")]
    #[arg(help_heading = FAULT_HELP_HEADING)]
    pub(crate) max_chance: Option<f64>,

    /// Inject each fault on every target at every time, not only once for similar nodes, pods and upgrade steps
    #[arg(long, help_heading = FAULT_HELP_HEADING)]
    pub(crate) all: bool,

    /// Built-in invariants to check (see `rollproof list invariants`) [default: those in the scenario's objective]
    #[arg(long = "invariants", visible_alias = "laws", value_name = "NAME", value_delimiter = ',')]
    #[arg(value_parser = values::parse_invariant_name, help_heading = VERDICT_HELP_HEADING)]
    pub(crate) invariants: Vec<String>,

    /// Maximum number of random seeds to run for each number of faults
    #[arg(long, default_value_t = 10_000, env = "ROLLPROOF_SEEDS", value_name = "N")]
    #[arg(help_heading = EXECUTION_HELP_HEADING)]
    #[arg(value_parser = clap::value_parser!(u64).range(1..=SEEDS_MAX))]
    pub(crate) seeds: u64,

    /// Run random seeds until the fraction of failing runs is shown to be below this bound
    #[arg(long, default_value_t = 0.001, value_name = "RATE", value_parser = values::parse_fraction)]
    #[arg(help_heading = VERDICT_HELP_HEADING)]
    pub(crate) bound: f64,

    /// Statistical confidence level for --bound
    #[arg(long, default_value_t = 0.95, value_name = "P", value_parser = values::parse_fraction)]
    #[arg(help_heading = VERDICT_HELP_HEADING)]
    pub(crate) confidence: f64,

    /// Skip the static checks for risky settings (those of `rollproof check`)
    #[arg(long, help_heading = VERDICT_HELP_HEADING)]
    pub(crate) no_static: bool,

    #[command(flatten)]
    pub(crate) gate: GateArgs,

    /// Stop at the first failing runs, and do not minimize the counterexample
    #[arg(long, help_heading = EXECUTION_HELP_HEADING)]
    pub(crate) fail_fast: bool,

    /// On a large cluster, find all flaws even if a sample of the faults refutes the plan (implied by --baseline and
    /// --fail-on)
    #[arg(long, conflicts_with = "fail_fast", help_heading = EXECUTION_HELP_HEADING)]
    pub(crate) full_search: bool,

    /// Stop after this much wall-clock time, such as 90s or 10m, and report what was not tested
    #[arg(long, value_name = "TIME", value_parser = humantime::parse_duration, help_heading = EXECUTION_HELP_HEADING)]
    pub(crate) time_budget: Option<std::time::Duration>,

    /// Run only shard K of N; combine the shards with `rollproof merge`
    #[arg(long, value_name = "K/N", value_parser = values::parse_shard, help_heading = EXECUTION_HELP_HEADING)]
    #[arg(conflicts_with_all = ["baseline", "fail_on", "fail_fast", "time_budget"])]
    pub(crate) shard: Option<Shard>,

    /// Number of threads; does not affect the result
    #[arg(long, env = "ROLLPROOF_JOBS", value_name = "N", value_parser = values::job_count_parser())]
    #[arg(help_heading = EXECUTION_HELP_HEADING)]
    pub(crate) jobs: Option<u32>,

    /// Also write reports in these formats, such as junit,html (see `rollproof list formats`)
    #[arg(long, value_name = "FORMAT", value_delimiter = ',', value_parser = values::parse_proof_format)]
    #[arg(env = "ROLLPROOF_WRITE", help_heading = OUTPUT_FILE_HELP_HEADING)]
    pub(crate) write: Vec<&'static Format>,

    /// Output directory for result.json, report.txt, the proof certificate and any counterexample
    #[arg(long, default_value = "output", env = "ROLLPROOF_OUT", value_name = "DIR")]
    #[arg(help_heading = OUTPUT_FILE_HELP_HEADING)]
    pub(crate) out: PathBuf,
}

/// Command-line arguments of `rollproof advise`.
#[derive(Debug, clap::Args)]
pub(crate) struct AdviseArgs {
    #[command(flatten)]
    pub(crate) input: ScenarioArgs,

    /// Do not suggest changes to this scenario key or table, such as app.web.replicas or strategy; can be repeated
    #[arg(long, value_name = "PATH", help_heading = SEARCH_HELP_HEADING)]
    #[arg(value_parser = values::parse_key_path)]
    pub(crate) keep: Vec<String>,

    /// With 1, also search for changes that remove the flaws that `rollproof prove` finds with one injected fault
    #[arg(long, default_value_t = 0, value_name = "K", help_heading = SEARCH_HELP_HEADING)]
    #[arg(value_parser = clap::value_parser!(u32).range(0..=1))]
    pub(crate) faults: u32,

    /// Number of random seeds to test the changes with [default: 200, or fewer if runs are long]
    #[arg(long, env = "ROLLPROOF_SEEDS", value_name = "N", help_heading = EXECUTION_HELP_HEADING)]
    #[arg(value_parser = clap::value_parser!(u64).range(1..=1_000_000))]
    pub(crate) seeds: Option<u64>,

    /// Number of threads; does not affect the result
    #[arg(long, env = "ROLLPROOF_JOBS", value_name = "N", value_parser = values::job_count_parser())]
    #[arg(help_heading = EXECUTION_HELP_HEADING)]
    pub(crate) jobs: Option<u32>,

    /// Stop searching after this much wall-clock time, such as 90s or 10m, and report the best tested result so far
    #[arg(long, value_name = "TIME", value_parser = humantime::parse_duration, help_heading = EXECUTION_HELP_HEADING)]
    pub(crate) time_budget: Option<std::time::Duration>,

    /// Write the scenario with the suggested changes to this new file
    #[arg(long, value_name = "FILE", help_heading = OUTPUT_FILE_HELP_HEADING)]
    pub(crate) apply: Option<PathBuf>,

    /// Write the suggested changes to this new directory as a diff and as Kubernetes patches, and exit with the verdict
    /// on the patched manifests
    #[arg(long, value_name = "DIR", help_heading = OUTPUT_FILE_HELP_HEADING)]
    pub(crate) patch: Option<PathBuf>,

    /// Write the files that the diff of --patch edits to this file as JSON, for the playground's editor
    #[cfg(feature = "playground")]
    #[arg(long, value_name = "FILE", hide = true)]
    pub(crate) edits: Option<PathBuf>,
}

/// Command-line arguments of `rollproof compare`.
#[derive(Debug, clap::Args)]
pub(crate) struct CompareArgs {
    #[command(flatten)]
    pub(crate) input: ScenarioArgs,

    /// Upgrade strategies to compare (comma-separated)
    #[arg(long, value_name = "NAME", value_delimiter = ',', help_heading = COMPARISON_HELP_HEADING)]
    #[arg(value_parser = values::parse_strategy_name)]
    pub(crate) strategies: Vec<String>,

    /// Scenario key and the values to compare, such as app.web.replicas=2,4, or a range to search, such as
    /// app.web.pre_stop=0s..5m
    ///
    /// Can be repeated, and takes wildcards, as in 'app.*.pre_stop=0s,10s'. Every combination of values, strategies and
    /// the scenario's variants is simulated, up to 256. In a range of counts, percentages or durations, bisection finds
    /// the value at which the verdict changes.
    #[arg(long, value_name = "PATH=A,B", help_heading = COMPARISON_HELP_HEADING)]
    #[arg(value_parser = values::parse_key_path)]
    pub(crate) vary: Vec<String>,

    /// Give each variant the tested fixes of `rollproof advise` before the ranking; a varied key is never changed
    #[arg(long, conflicts_with = "shard", help_heading = COMPARISON_HELP_HEADING)]
    pub(crate) advise: bool,

    /// With --advise, do not change this scenario key or table, such as app.web.replicas; can be repeated
    #[arg(long, value_name = "PATH", requires = "advise", help_heading = COMPARISON_HELP_HEADING)]
    #[arg(value_parser = values::parse_key_path)]
    pub(crate) keep: Vec<String>,

    /// Number of random seeds; every variant runs with the same seeds, after the search of a default `run`
    /// [default: 200, or down to 12 for large clusters and with a range]
    #[arg(long, env = "ROLLPROOF_SEEDS", value_name = "N")]
    #[arg(help_heading = EXECUTION_HELP_HEADING)]
    #[arg(value_parser = clap::value_parser!(u64).range(1..=1_000_000))]
    pub(crate) seeds: Option<u64>,

    /// Confidence level of the reported intervals
    #[arg(long, default_value_t = 0.95, value_name = "P", value_parser = values::parse_fraction)]
    #[arg(help_heading = COMPARISON_HELP_HEADING)]
    pub(crate) confidence: f64,

    /// Exit 1 if any variant has a finding of this severity or a worse one. From worst to mildest: blocks, outage,
    /// errors, violation, warning
    #[arg(long, value_name = "SEVERITY", value_parser = parse_severity, help_heading = VERDICT_HELP_HEADING)]
    pub(crate) fail_on: Option<Severity>,

    /// With 1, also prove each variant with one injected fault, and rank the variants by the chance of extra harm
    #[arg(long, default_value_t = 0, value_name = "K", help_heading = FAULT_HELP_HEADING)]
    #[arg(value_parser = clap::value_parser!(u32).range(0..=1))]
    pub(crate) faults: u32,

    /// Faults to inject: names from `rollproof list faults`, or sets [default: independent]
    #[arg(long, value_name = "KIND", value_delimiter = ',', help_heading = FAULT_HELP_HEADING)]
    pub(crate) kinds: Vec<String>,

    /// Invariants to check under faults (see `rollproof list invariants`) [default: those in the scenario's objective]
    #[arg(long, value_name = "NAME", value_delimiter = ',', value_parser = values::parse_invariant_name)]
    #[arg(help_heading = FAULT_HELP_HEADING)]
    pub(crate) invariants: Vec<String>,

    /// Mean time between failures of each kind on each node or pod [default: 90d]
    #[arg(long, value_name = "TIME", value_parser = values::parse_mtbf, help_heading = FAULT_HELP_HEADING)]
    pub(crate) mtbf: Option<crate::base::Span>,

    /// Highest acceptable fraction of failing runs in each proof; a lower one narrows the chances [default: 0.001]
    #[arg(long, value_name = "RATE", value_parser = values::parse_fraction, help_heading = FAULT_HELP_HEADING)]
    pub(crate) bound: Option<f64>,

    /// Run only shard K of N; combine the shards with `rollproof merge`
    #[arg(long, value_name = "K/N", value_parser = values::parse_shard, help_heading = EXECUTION_HELP_HEADING)]
    pub(crate) shard: Option<Shard>,

    /// Number of threads; does not affect the result
    #[arg(long, env = "ROLLPROOF_JOBS", value_name = "N", value_parser = values::job_count_parser())]
    #[arg(help_heading = EXECUTION_HELP_HEADING)]
    pub(crate) jobs: Option<u32>,

    /// Also write reports in these formats: html, markdown, csv-seeds
    #[arg(long, value_name = "FORMAT", value_delimiter = ',', value_parser = values::parse_comparison_format)]
    #[arg(help_heading = OUTPUT_FILE_HELP_HEADING)]
    pub(crate) write: Vec<&'static ComparisonFormat>,

    /// Output directory for result.json, report.txt and charts
    #[arg(long, default_value = "output", env = "ROLLPROOF_OUT", value_name = "DIR")]
    #[arg(help_heading = OUTPUT_FILE_HELP_HEADING)]
    pub(crate) out: PathBuf,
}

/// Command-line arguments of `rollproof rare`.
#[derive(Debug, clap::Args)]
pub(crate) struct RareFailureEstimationArgs {
    #[command(flatten)]
    pub(crate) input: ScenarioArgs,

    /// Failure to estimate: etcd-quorum (etcd loses quorum) or ready:NAME (workload NAME has no Ready pod)
    #[arg(long, default_value = "etcd-quorum", value_name = "EVENT", help_heading = ESTIMATION_HELP_HEADING)]
    pub(crate) of: String,

    /// Number of runs for each replicate and level; more runs give a more precise estimate
    #[arg(long, default_value_t = 500, value_name = "N", help_heading = ESTIMATION_HELP_HEADING)]
    #[arg(value_parser = clap::value_parser!(u64).range(2..=1_000_000))]
    pub(crate) effort: u64,

    /// Number of independent repetitions of --effort runs
    #[arg(long, default_value_t = 32, value_name = "N", help_heading = ESTIMATION_HELP_HEADING)]
    #[arg(value_parser = clap::value_parser!(u64).range(2..=100_000))]
    pub(crate) replicates: u64,

    /// Confidence level of the reported interval
    #[arg(long, default_value_t = 0.95, value_name = "P", value_parser = values::parse_fraction)]
    #[arg(help_heading = ESTIMATION_HELP_HEADING)]
    pub(crate) confidence: f64,

    /// Highest acceptable probability: exit 0 if the estimate is below it, 1 if above, 3 if inconclusive
    #[arg(long, value_name = "P", value_parser = values::parse_fraction, help_heading = ESTIMATION_HELP_HEADING)]
    pub(crate) bound: Option<f64>,

    /// Number of threads; does not affect the result
    #[arg(long, env = "ROLLPROOF_JOBS", value_name = "N", value_parser = values::job_count_parser())]
    #[arg(help_heading = EXECUTION_HELP_HEADING)]
    pub(crate) jobs: Option<u32>,
}

/// Command-line arguments of `rollproof verify`.
#[derive(Debug, clap::Args)]
pub(crate) struct VerifyCertificateArgs {
    /// Result directory written by `prove`, or the certificate.json in it
    pub(crate) certificate: PathBuf,

    /// Repeat only every Nth batch of runs, for a faster spot check
    #[arg(long, default_value_t = 1, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    pub(crate) every: u32,

    /// Number of threads; does not affect the result
    #[arg(long, env = "ROLLPROOF_JOBS", value_name = "N", value_parser = values::job_count_parser())]
    pub(crate) jobs: Option<u32>,
}

/// Command-line arguments of `rollproof merge`.
#[derive(Debug, clap::Args)]
pub(crate) struct MergeArgs {
    /// Output directories of `prove --shard` or `compare --shard`
    #[arg(required = true, value_name = "DIR")]
    pub(crate) parts: Vec<PathBuf>,

    /// Write reports in these formats, such as html [default: those that the shards were given]
    #[arg(long, value_name = "FORMAT", value_delimiter = ',')]
    pub(crate) write: Vec<String>,

    /// Output directory for the combined result
    #[arg(long, default_value = "output", env = "ROLLPROOF_OUT", value_name = "DIR")]
    pub(crate) out: PathBuf,

    /// Number of threads for any runs that the shards did not cover; does not affect the result
    #[arg(long, env = "ROLLPROOF_JOBS", value_name = "N", value_parser = values::job_count_parser())]
    pub(crate) jobs: Option<u32>,
}

/// Command-line arguments of `rollproof explain`.
#[derive(Debug, clap::Args)]
pub(crate) struct ExplainArgs {
    /// Result directory written by `run` or `prove`, or the result.json in it
    pub(crate) result: PathBuf,
}

/// Command-line arguments of `rollproof fidelity`.
#[derive(Debug, clap::Args)]
pub(crate) struct CompareWithRealClusterArgs {
    /// Real-cluster measurements to compare the simulation with, as JSON Lines [default: the built-in ones]
    #[arg(long, value_name = "FILE", num_args = 1..)]
    pub(crate) measured: Vec<PathBuf>,

    /// Number of random seeds to simulate for each configuration of each experiment
    #[arg(long, default_value_t = 1000, env = "ROLLPROOF_SEEDS", value_name = "N")]
    #[arg(value_parser = clap::value_parser!(u64).range(20..=100_000))]
    pub(crate) seeds: u64,

    /// Compare only this experiment, such as etcdkill
    #[arg(long, value_name = "EXPERIMENT")]
    pub(crate) only: Option<String>,

    /// Output directory for result.json, report.txt and charts
    #[arg(long, default_value = "output", env = "ROLLPROOF_OUT", value_name = "DIR")]
    pub(crate) out: PathBuf,

    /// Number of threads; does not affect the result
    #[arg(long, env = "ROLLPROOF_JOBS", value_name = "N", value_parser = values::job_count_parser())]
    pub(crate) jobs: Option<u32>,
}

/// Command-line arguments of `rollproof check`.
#[derive(Debug, clap::Args)]
pub(crate) struct ValidateScenarioArgs {
    #[command(flatten)]
    pub(crate) input: ScenarioArgs,

    /// Print the scenario with all defaults filled in, and the source of each default
    #[arg(long)]
    pub(crate) resolved: bool,
}
