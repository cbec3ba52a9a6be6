//! Property testing of scenarios: generates cases until one fails, shrinks it, and writes it to a replayable file.

mod batch;
mod generated;
mod minimize;
mod panics;
mod repeat;
mod runner;
mod saved;

use std::fmt;
use std::io::Write;
use std::path::{Path, PathBuf};

use proptest::prelude::Strategy;
use proptest::test_runner::{Config, TestCaseError, contextualize_config};

use self::repeat::Repeat;
use self::runner::{Batch, Body, Failure, Limits, Runner, Stop};
use self::saved::Origin;
use super::cases::Case;
use crate::base::debug_as_display;
use crate::config::escape::shell_quote;
use crate::config::escaped;

/// Checks a property against generated scenarios. The test is deterministic: it generates the same cases on any
/// machine.
///
/// ```
/// use proptest::test_runner::TestCaseError;
/// use rollproof::{PropertyTest, cases::cases};
///
/// let test = PropertyTest::new("nobody-loses").cases(100).folder(std::env::temp_dir()).fewest_keys();
/// let result = test.find(&cases(), |case| match case.run()?.requests.lost {
///     0 => Ok(()),
///     lost => Err(TestCaseError::fail(format!("{lost} requests are lost"))),
/// });
/// let found = result.expect_err("some plan loses requests").found().expect("a case was drawn");
/// assert!(found.command().starts_with("rollproof run "), "{found}");
/// ```
#[derive(Clone, Debug)]
pub struct PropertyTest {
    name: String,
    /// The path of the test function, if `check!` has defined it.
    test: Option<String>,
    limits: Limits,
    folder: PathBuf,
    removes_unneeded_keys: bool,
    replays_failures: bool,
}

/// The reason that a property test did not pass.
#[derive(Clone, thiserror::Error)]
#[non_exhaustive]
pub enum PropertyTestError {
    /// A generated case violates the property.
    #[error(transparent)]
    Fails(Box<FailingCase>),
    /// The generator names an unknown strategy, fault kind or key, or too many cases were rejected. Holds the reason.
    #[error("could not generate enough test cases: {0}")]
    CannotGenerate(String),
}

debug_as_display!(PropertyTestError);

impl PropertyTestError {
    /// Returns the failing case, if there is one.
    pub fn found(self) -> Option<Box<FailingCase>> {
        match self {
            PropertyTestError::Fails(found) => Some(found),
            PropertyTestError::CannotGenerate(_) => None,
        }
    }
}

/// A test case that violates the property, after shrinking.
#[derive(Clone)]
#[non_exhaustive]
pub struct FailingCase {
    /// The property's name.
    pub name: String,
    /// The shrunk scenario and seed.
    pub case: Case,
    /// The message with which the property fails or panics on `case`.
    pub why: String,
    /// The number of cases generated, up to and including the first failing one.
    pub drawn: u32,
    /// The path of the saved scenario file, or the reason that it could not be written.
    pub file: Result<PathBuf, String>,
    /// The keys of `case` that vary between the generator's cases, each as `PATH=VALUE`.
    pub generated: Vec<String>,
    repeat: Repeat,
}

debug_as_display!(FailingCase);

impl FailingCase {
    /// Returns the `rollproof run` command for the saved file and the seed.
    ///
    /// It shows the failure only if that is the verdict of [`Case::run`], and the scenario has no closure, custom
    /// strategy or custom fault kind. Otherwise the printed failure names the test instead.
    pub fn command(&self) -> String {
        let file = self.file.as_ref().map_or("SCENARIO".to_owned(), |file| shell_quote(&file.to_string_lossy()));
        format!("rollproof run {file} --seed {}", self.case.seed)
    }
}

impl std::error::Error for FailingCase {}

impl fmt::Display for FailingCase {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "property {} failed on test case {}: {}", self.name, self.drawn, self.why)?;
        if !self.generated.is_empty() {
            writeln!(f, "generated values: {}", escaped(&self.generated.join(", ")))?;
        }
        match &self.repeat {
            Repeat::Command => writeln!(f, "reproduce: {}", self.command())?,
            Repeat::Test(Some(test)) => writeln!(f, "reproduce: cargo test -- --exact {}", shell_quote(test))?,
            Repeat::Test(None) => writeln!(f, "reproduce: run this test again")?,
        }
        match &self.file {
            Ok(file) => writeln!(f, "scenario: {}, with seed {}", file.display(), self.case.seed)?,
            Err(why) => writeln!(f, "could not write the failing scenario to a file: {why}")?,
        }
        if !self.case.scenario.own.invariants().is_empty() {
            writeln!(f, "note: the file lacks the Rust invariants; add them with `Scenario::with_invariant`")?;
        }
        if self.case.scenario.own.names().next().is_some() {
            writeln!(f, "note: only `Scenario::from_toml_with` can load a custom strategy or fault kind")?;
        }
        writeln!(f, "\n{}", self.case.toml())
    }
}

impl PropertyTest {
    /// Creates a test of 256 cases, or as many as the environment variable `PROPTEST_CASES` says. `name` names the
    /// property and is the file stem of any counterexample.
    pub fn new(name: &str) -> PropertyTest {
        PropertyTest {
            name: name.to_owned(),
            test: None,
            limits: Limits::of(&Config::default()),
            folder: std::env::temp_dir(),
            removes_unneeded_keys: false,
            replays_failures: false,
        }
    }
    /// The search of `check!`. Its name includes the test's modules, so that tests of the same name do not share files.
    #[doc(hidden)]
    pub fn for_test(module_path: &str, function: &str) -> PropertyTest {
        let parts: Vec<&str> = module_path.split("::").skip(1).chain([function]).collect();
        PropertyTest { test: Some(parts.join("::")), ..PropertyTest::new(&parts.join(".")).replay_failures() }
    }
    /// Applies the `proptest_config` of `check!`, and then the environment, as `proptest!` does.
    #[doc(hidden)]
    pub fn configured(self, config: &Config) -> PropertyTest {
        let config = contextualize_config(config.clone());
        PropertyTest { limits: Limits::of(&config), replays_failures: config.failure_persistence.is_some(), ..self }
    }
    /// Sets the number of cases to test, whatever `PROPTEST_CASES` says.
    pub fn cases(mut self, cases: u32) -> PropertyTest {
        self.limits.cases = cases;
        self
    }
    /// Sets the directory for counterexample files. The default is the system's temporary directory.
    pub fn folder(self, folder: impl AsRef<Path>) -> PropertyTest {
        PropertyTest { folder: folder.as_ref().to_owned(), ..self }
    }
    /// First tests the failures that earlier searches saved in the folder's `NAME.seeds`, as `check!` does.
    ///
    /// They are generated again, so they have the generator's custom invariants and strategies, and pass once its
    /// scenario is fixed. They are tested in addition to the number of [`cases`](Self::cases).
    pub fn replay_failures(self) -> PropertyTest {
        PropertyTest { replays_failures: true, ..self }
    }
    /// Minimizes a counterexample further by removing keys, including those that the generator always sets.
    ///
    /// A key is removed only if the run keeps its violated invariants and the causes of its findings, and the property
    /// fails with the same message apart from numbers. Imported scenarios keep all their keys.
    pub fn fewest_keys(self) -> PropertyTest {
        PropertyTest { removes_unneeded_keys: true, ..self }
    }

    /// Tests the property on generated cases and, if all pass, returns how many were generated. A panic of the
    /// property is a failure. If invalid scenarios were discarded, a warning on standard error says how many and why.
    ///
    /// A [`sometimes`](crate::Invariant::sometimes) leaves a verdict undecided only if no case satisfies it.
    ///
    /// # Errors
    /// Returns the first failing case, shrunk and written to a file. Also fails if the generator or the property
    /// rejects too many cases, or if the generator names an unknown strategy, fault kind or key.
    pub fn find(
        &self,
        cases: &impl Strategy<Value = Case>,
        property: impl Fn(&Case) -> Result<(), TestCaseError>,
    ) -> Result<u32, PropertyTestError> {
        self.search(cases, &property, &|origins| batch::in_turn(cases, &property, self.limits, origins))
    }

    /// Like [`find`](Self::find), with the same result, but on this many threads. 0 means one for each core.
    #[doc(hidden)]
    pub fn find_on<S: Strategy<Value = Case>>(
        &self,
        threads: usize,
        cases: impl Fn() -> S + Sync,
        property: impl Fn(&Case) -> Result<(), TestCaseError> + Sync,
    ) -> Result<u32, PropertyTestError> {
        let cores = || std::thread::available_parallelism().map_or(1, usize::from);
        let threads = if threads == 0 { cores() } else { threads };
        self.search(&cases(), &property, &|origins| {
            batch::in_parallel(threads, &cases, &property, self.limits, origins)
        })
    }

    fn search(
        &self,
        cases: &impl Strategy<Value = Case>,
        property: Body<'_>,
        batch: Batch<'_>,
    ) -> Result<u32, PropertyTestError> {
        let saved = if self.replays_failures { self.saved_failures() } else { Vec::new() };
        let mut runner = Runner::new(cases, property, self.limits);
        let failure = match runner.run(&saved, batch) {
            Ok(()) => None,
            Err(Stop::Failed(failure)) => Some(*failure),
            Err(Stop::Aborted(mut why)) => {
                if !runner.discards.is_empty() {
                    why += &format!("\n{}", runner.discards);
                }
                return Err(PropertyTestError::CannotGenerate(why));
            }
        };
        if !runner.discards.is_empty() {
            self.warn(&runner.discards.to_string());
        }
        let unreached = &runner.property.unreached;
        let Some(mut failure) = failure else {
            for name in unreached {
                self.warn(&format!("passes, but no case satisfied `{name}`; to fail on that, call `ensure_holds`"));
            }
            return Ok(runner.drawn);
        };
        if self.removes_unneeded_keys {
            minimize::remove_keys(&mut failure, &runner.property);
        }
        let file = self.save(&failure);
        let repeat = match file.is_ok() && repeat::is_shown_by_command(&failure, &runner.property) {
            true => Repeat::Command,
            false => Repeat::Test(self.test.clone().or_else(repeat::current_test)),
        };
        let generated = generated::values(&failure.case, cases);
        let Failure { case, mut why, .. } = failure;
        for name in unreached {
            why = format!("no case satisfied `{name}`\n{why}");
        }
        let failing_case =
            FailingCase { name: self.name.clone(), case, why, drawn: runner.drawn, file, generated, repeat };
        Err(PropertyTestError::Fails(Box::new(failing_case)))
    }

    fn seeds_file(&self) -> PathBuf {
        self.folder.join(format!("{}.seeds", self.name))
    }

    fn saved_failures(&self) -> Vec<Origin> {
        let mut origins = Vec::new();
        for entry in saved::read(&self.seeds_file()) {
            match entry {
                Ok(origin) => origins.push(origin),
                Err(why) => self.warn(&format!("cannot replay a saved failure: {why}")),
            }
        }
        origins
    }

    fn save(&self, failure: &Failure) -> Result<PathBuf, String> {
        let file = self.folder.join(format!("{}.toml", self.name));
        let head = format!("# Property {} fails on this scenario with seed {}.\n\n", self.name, failure.case.seed);
        saved::write(&file, &(head + &failure.case.toml()))?;
        if let Err(why) = saved::add(&self.seeds_file(), &failure.origin) {
            self.warn(&format!("cannot save its failure for a replay: {why}"));
        }
        Ok(file)
    }

    /// Unlike the output of `eprintln!`, this is also shown for a test that passes.
    fn warn(&self, message: &str) {
        let _ = writeln!(std::io::stderr(), "warning: property {} {message}", self.name);
    }
}

/// Defines tests that each check a property against generated cases.
///
/// The body fails through `?`, `return Err(...)`, proptest's `prop_assert!` or a panic. The failing case shrinks within
/// the generator, and the test prints its failure, its generated values, its file and how to repeat it. Later runs
/// of the test [try saved failures first](crate::PropertyTest::replay_failures).
///
/// The cases run on all cores, and the result is the same on any number of them. Each thread evaluates the generator's
/// expression for itself.
///
/// As in `proptest!`, `#![proptest_config(...)]` applies to all tests of the block, and `PROPTEST_CASES` overrides its
/// number of cases. The [manual](crate::guide::library_reference#settings) lists the settings.
///
/// ```
/// use proptest::prelude::ProptestConfig;
/// use rollproof::{cases, results::UpgradeResult};
///
/// rollproof::check! {
///     #![proptest_config(ProptestConfig::with_cases(8))]
///     fn no_plan_comes_to_its_horizon(case in cases::cases()) {
///         let outcome = case.run()?;
///         proptest::prop_assert_ne!(outcome.upgrade.result, UpgradeResult::Horizon);
///     }
/// }
/// # fn main() {}
/// ```
#[macro_export]
macro_rules! check {
    (
        #![proptest_config($config:expr)]
        $($(#[$($attribute:tt)*])* fn $name:ident($case:ident in $cases:expr $(,)?) $body:block)+
    ) => {$(
        $crate::check! { @test $config, [$([$($attribute)*])*] [] $name($case in $cases) $body }
    )+};
    ($($(#[$($attribute:tt)*])* fn $name:ident($case:ident in $cases:expr $(,)?) $body:block)+) => {
        $crate::check! {
            #![proptest_config(::core::default::Default::default())]
            $($(#[$($attribute)*])* fn $name($case in $cases) $body)+
        }
    };
    // `proptest!` needs a `#[test]`, which would define the test twice here.
    (@test $config:expr, [[test] $($unread:tt)*] $($rest:tt)+) => {
        $crate::check! { @test $config, [$($unread)*] $($rest)+ }
    };
    (@test $config:expr, [$attribute:tt $($unread:tt)*] [$($kept:tt)*] $($rest:tt)+) => {
        $crate::check! { @test $config, [$($unread)*] [$($kept)* #$attribute] $($rest)+ }
    };
    (@test $config:expr, [] [$($kept:tt)*] $name:ident($case:ident in $cases:expr) $body:block) => {
        $($kept)*
        #[test]
        fn $name() {
            let test = $crate::PropertyTest::for_test(module_path!(), stringify!($name)).configured(&$config);
            let test = match option_env!("CARGO_TARGET_TMPDIR") {
                Some(folder) => test.folder(folder),
                None => test,
            };
            let result = test.find_on(0, || $cases, |$case| {
                $body
                Ok(())
            });
            if let Err(error) = result {
                panic!("{error}");
            }
        }
    };
}
