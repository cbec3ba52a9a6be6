//! Helpers shared by the integration tests, for loading scenarios and running them.

#![allow(dead_code, reason = "each test program uses its part")]

pub mod answers;
pub mod servers;

use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;

use rollproof::internals::compare::{ComparisonSetup, compare_seeds};
use rollproof::internals::import::import;
use rollproof::internals::prove::{FaultScreening, prove_screened};
use rollproof::internals::{
    ExecOptions, Fact, FinishedRun, Grid, Imported, InputFiles, NoJournal, RunOptions, SearchOptions, Trace, scenario,
    sim,
};
use rollproof::results::{ChainLine, SearchFailure};
use rollproof::{Comparison, ImportOptions, Outcome, Proof, ProveOptions, Scenario, ScenarioError, Variant};

/// A PodDisruptionBudget that blocks every eviction of the workload `web`.
pub const BLOCKING_PDB_YAML: &str = "\
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: web
spec:
  maxUnavailable: 0
  selector:
    matchLabels:
      app: web
";

/// The TOML of a three-replica workload `web` that loses no requests in a drain.
pub const GRACEFUL_WEB_TOML: &str = r#"[app.web]
replicas = 3
spread = "hosts"
max_skew = 2
pre_stop = "10s"
grace = "60s"
on_sigterm = "drain"
readiness = { period = "2s" }
pdb = { max_unavailable = 1 }"#;

/// An override that gives a small cluster enough events for the shortcuts of a large search. They all come before the
/// upgrade, so the runs with faults share them.
pub const MANY_EVENTS: &str =
    "probe=[{ name = 'early', kind = 'etcd-put', target = 'master-1', interval = '10ms', until = '40s' }]";

/// Chooses how much work a test does: `usual` by default, and `thorough` if `THOROUGH` is set, as in `.ci/soak`.
pub fn scaled<T>(usual: T, thorough: T) -> T {
    if std::env::var_os("THOROUGH").is_some() { thorough } else { usual }
}

/// Chooses how much work a quick test does: `unoptimised` in `cargo test`, and `optimised` in `cargo test-slow`.
pub const fn by_tier<T: Copy>(unoptimised: T, optimised: T) -> T {
    if cfg!(feature = "slow") { optimised } else { unoptimised }
}

/// The number in the environment variable `name`, if it is set.
fn env_number(name: &str) -> Option<u64> {
    let text = std::env::var(name).ok()?;
    Some(text.parse().unwrap_or_else(|_| panic!("{name} is not a number: {text:?}")))
}

/// The indices of the generated manifest sets to test: `MANIFEST_SETS` of them, or else `count`, from `FIRST_SET` on.
pub fn set_indices(count: u64) -> std::ops::Range<u64> {
    let first = env_number("FIRST_SET").unwrap_or(0);
    first..first + env_number("MANIFEST_SETS").unwrap_or(count)
}

/// Whether `FIRST_SET` selects the sets, as in `.ci/soak`. Such a sample may lack any kind of set, so a test must not
/// require one.
pub fn is_sample() -> bool {
    env_number("FIRST_SET").is_some()
}

/// The command under test. `.ci/package` sets `INSTALLED` to one that was built as a user builds it.
pub fn program() -> PathBuf {
    std::env::var_os("INSTALLED").map_or_else(|| env!("CARGO_BIN_EXE_rollproof").into(), PathBuf::from)
}

pub fn repository_root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

/// Returns the paths of all files in `dir` and its subdirectories.
pub fn files_under(dir: &Path) -> Vec<PathBuf> {
    let paths = std::fs::read_dir(dir).expect("the directory exists").map(|entry| entry.expect("an entry").path());
    paths.flat_map(|path| if path.is_dir() { files_under(&path) } else { vec![path] }).collect()
}

/// Returns the path of one of the example scenarios in `scenarios/`.
pub fn path(name: &str) -> PathBuf {
    repository_root().join("scenarios").join(format!("{name}.toml"))
}

/// Returns the sorted names of all scenario files under `scenarios/`, in the form that `load` takes.
pub fn scenario_names_on_disk() -> Vec<String> {
    let root = repository_root().join("scenarios");
    let name_of =
        |path: &PathBuf| Some(path.strip_prefix(&root).ok()?.to_str()?.strip_suffix(".toml")?.replace('\\', "/"));
    let mut names: Vec<String> = files_under(&root).iter().filter_map(name_of).collect();
    names.retain(|name| !name.ends_with("rollproof-facts"));
    names.sort();
    names
}

/// Six hexadecimal digits that change when `bytes` do.
pub fn short_hash(bytes: impl AsRef<[u8]>) -> String {
    blake3::hash(bytes.as_ref()).to_hex()[..6].to_owned()
}

pub fn owned_strings(texts: &[&str]) -> Vec<String> {
    texts.iter().map(|&text| text.to_owned()).collect()
}

/// The scenario with all assumptions accepted, for a test of something else.
pub fn trusting(scenario: Scenario) -> Scenario {
    scenario.accepting(&owned_strings(&["assumed"])).expect("the id is valid for every input")
}

/// Loads an example scenario from `scenarios/`, with overrides in the syntax of `--set`.
pub fn load(name: &str, overrides: &[&str]) -> Scenario {
    try_load(name, overrides, None).unwrap_or_else(|refused| panic!("{name} does not load:\n{refused}"))
}

/// Loads an example scenario from `scenarios/`, and replaces its upgrade strategy as `--strategy` does.
pub fn load_with_strategy(name: &str, strategy: &str, overrides: &[&str]) -> Scenario {
    try_load(name, overrides, Some(strategy))
        .unwrap_or_else(|refused| panic!("{name} under {strategy} does not load:\n{refused}"))
}

pub fn try_load(name: &str, overrides: &[&str], strategy: Option<&str>) -> Result<Scenario, ScenarioError> {
    scenario::load(&path(name), &owned_strings(overrides), strategy)
}

/// Parses a scenario's TOML with overrides in the syntax of `--set`, and panics if it is invalid.
pub fn parse(file_name: &str, text: &str, overrides: &[&str]) -> Scenario {
    try_parse(file_name, text, overrides).unwrap_or_else(|refused| panic!("{refused}\n{text}"))
}

pub fn try_parse(file_name: &str, text: &str, overrides: &[&str]) -> Result<Scenario, ScenarioError> {
    scenario::parse(file_name, text, &owned_strings(overrides), None)
}

/// The TOML of a node pool `clients` that only runs clients: it is not upgraded and is no load balancer target.
pub fn client_pool_toml(nodes: u32) -> String {
    format!(
        "[[node_pool]]\nname = \"clients\"\ncount = {nodes}\nupgrade = false\nruns_apps = false\n\
         in_load_balancer = false\n"
    )
}

/// The TOML of a `[[fault]]` table of this kind, followed by its other keys in `extra_toml`.
pub fn fault_toml(kind: &str, extra_toml: &str) -> String {
    format!("[[fault]]\nkind = \"{kind}\"\n{extra_toml}\n")
}

/// A Kubernetes manifest in YAML flow style. `other_fields` holds its top-level fields after `metadata`.
pub fn flow_style_manifest(api_version: &str, kind: &str, metadata: &str, other_fields: &str) -> String {
    format!("---\n{{apiVersion: {api_version}, kind: {kind}, metadata: {{{metadata}}}, {other_fields}}}\n")
}

/// Imports manifests as the file `all.yaml`, and panics if they are invalid.
pub fn import_with_options(text: &str, options: &ImportOptions) -> Imported {
    let files = InputFiles::of_text("all.yaml", text).unwrap_or_else(|error| panic!("{error}\n{text}"));
    import(&files, options).unwrap_or_else(|error| panic!("{error}\n{text}"))
}

/// Imports manifests as the file `all.yaml` with the default options, and panics if they are invalid.
pub fn import_yaml_text(text: &str) -> Imported {
    import_with_options(text, &ImportOptions::default())
}

/// Options that run a proof or another search on `jobs` threads, with no time limit, progress output or saved state.
pub fn exec_options<'a>(jobs: usize) -> ExecOptions<'a> {
    static NEVER_STOP: AtomicBool = AtomicBool::new(false);
    let journal = Box::leak(Box::new(NoJournal));
    ExecOptions { jobs, progress: &|_, _, _| {}, stop: &NEVER_STOP, is_out_of_time: &|| false, journal }
}

/// Runs one seed without recording a trace.
pub fn run(scenario: &Scenario, seed: u64) -> Outcome {
    finished(scenario, seed, false).outcome
}

/// Runs one seed and returns its outcome and trace.
pub fn run_traced(scenario: &Scenario, seed: u64) -> (Outcome, Trace) {
    let run = finished(scenario, seed, true);
    (run.outcome, run.trace.expect("a trace was requested"))
}

/// Runs one seed and returns its trace.
pub fn trace_of(scenario: &Scenario, seed: u64) -> Trace {
    run_traced(scenario, seed).1
}

/// Runs one seed, with a trace if `trace` is set, and asserts that every request is accounted for.
pub fn finished(scenario: &Scenario, seed: u64, trace: bool) -> FinishedRun {
    let run = sim::run(scenario, seed, RunOptions { trace, ..RunOptions::default() })
        .unwrap_or_else(|error| panic!("{}, seed {seed}: {error}", scenario.strategy().name()));
    assert_conserved(&run.outcome);
    run
}

/// Returns the times of the matching trace events, in seconds.
pub fn event_times(trace: &Trace, matches_event: impl Fn(&Fact) -> bool) -> Vec<f64> {
    trace.records.iter().filter(|record| matches_event(&record.fact)).map(|record| record.at.secs_f64()).collect()
}

pub fn chain_text(chain: &[ChainLine]) -> String {
    chain.iter().map(|line| format!("{line}\n")).collect()
}

#[track_caller]
pub fn assert_contains(text: &str, part: &str) {
    assert!(text.contains(part), "no {part:?} in:\n{text}");
}

/// Asserts that every sent request is accounted for, in total and for each workload and client group.
pub fn assert_conserved(outcome: &Outcome) {
    let all = &outcome.requests;
    assert_eq!(all.sent, all.ok + all.lost + all.abandoned + all.in_flight, "seed {}", outcome.seed);
    assert_eq!(all.lost, all.by_cause.values().sum::<u64>(), "seed {}", outcome.seed);
    for (name, part) in all.by_app.iter().chain(&all.by_client) {
        let accounted = part.ok + part.lost + part.abandoned + part.in_flight;
        assert_eq!(part.sent, accounted, "{name}, seed {}", outcome.seed);
    }
    assert_eq!(all.sent, all.by_client.values().map(|part| part.sent).sum::<u64>());
}

/// A temporary directory outside the repository, which is deleted on drop.
pub struct TestDir(tempfile::TempDir);

impl TestDir {
    pub fn new() -> TestDir {
        TestDir(tempfile::tempdir().expect("a temporary directory can be created"))
    }

    /// Creates a directory with these files, given as pairs of relative path and contents.
    pub fn with_files(files: &[(&str, &str)]) -> TestDir {
        let dir = TestDir::new();
        for (name, text) in files {
            dir.write(name, text);
        }
        dir
    }

    pub fn path(&self) -> &Path {
        self.0.path()
    }

    pub fn join(&self, name: impl AsRef<Path>) -> PathBuf {
        self.path().join(name)
    }

    /// Writes a file, creating its parent directories, and returns its full path.
    pub fn write(&self, name: impl AsRef<Path>, contents: impl AsRef<[u8]>) -> PathBuf {
        let path = self.join(name);
        std::fs::create_dir_all(path.parent().expect("a file has a parent")).expect("the directory can be created");
        std::fs::write(&path, contents).expect("the file can be written");
        path
    }

    #[track_caller]
    pub fn read(&self, name: impl AsRef<Path>) -> String {
        std::fs::read_to_string(self.join(name)).expect("the file can be read")
    }
}

/// Searches seeds and faults with the default search options.
pub fn prove(scenario: &Scenario, options: &ProveOptions, exec: &mut ExecOptions<'_>) -> Result<Proof, SearchFailure> {
    prove_screened(scenario, options, SearchOptions::default(), FaultScreening::Disabled, None, exec)
}

/// Ranks the variants on seeds 1 to `seeds`, without a grid or injected faults.
pub fn compare(
    base: &Scenario,
    variants: &[Variant],
    (seeds, confidence): (u64, f64),
    exec: &mut ExecOptions<'_>,
) -> Result<Comparison, SearchFailure> {
    let setup = ComparisonSetup::new(Some(seeds), confidence, None);
    compare_seeds(base, variants, &Grid::default(), setup, exec)
}

/// The findings of all static checks.
pub fn static_findings(scenario: &Scenario) -> Vec<rollproof::results::StaticFinding> {
    rollproof::internals::checks::notes(scenario).into_iter().map(|note| note.finding).collect()
}
