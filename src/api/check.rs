//! Property testing of scenarios: generates cases until one fails, shrinks it, and writes it to a replayable file.

use std::cell::Cell;
use std::fmt;
use std::path::{Path, PathBuf};

use proptest::prelude::Strategy;
use proptest::test_runner::{Config, RngAlgorithm, TestCaseError, TestError, TestRng, TestRunner};

use super::cases::Case;
use super::minimize::minimize_case;
use crate::base::debug_as_display;

/// Checks a property against generated scenarios. The search is deterministic: it generates the same cases on any
/// machine.
///
/// ```
/// use proptest::test_runner::TestCaseError;
/// use rollproof::{Search, cases::cases};
///
/// let search = Search::new("nobody-loses").cases(100).folder(std::env::temp_dir()).fewest_keys();
/// let unsound = search.find(&cases(), |case| match case.run()?.requests.lost {
///     0 => Ok(()),
///     lost => Err(TestCaseError::fail(format!("{lost} requests are lost"))),
/// });
/// let found = unsound.expect_err("some plan loses requests").found().expect("a case was drawn");
/// assert!(found.command().starts_with("rollproof run "), "{found}");
/// ```
#[derive(Clone, Debug)]
pub struct Search {
    name: String,
    case_count: u32,
    folder: PathBuf,
    removes_unneeded_keys: bool,
}

/// The reason that a property test did not pass.
#[derive(Clone, thiserror::Error)]
pub enum PropertyTestError {
    /// A generated case violates the property.
    #[error(transparent)]
    Fails(Box<FailingCase>),
    /// Too many generated cases were rejected to test the property. Holds proptest's reason.
    #[error("could not generate enough test cases: {0}")]
    Undrawn(String),
}

debug_as_display!(PropertyTestError);

impl PropertyTestError {
    /// Returns the failing case, if there is one.
    pub fn found(self) -> Option<Box<FailingCase>> {
        match self {
            PropertyTestError::Fails(found) => Some(found),
            PropertyTestError::Undrawn(_) => None,
        }
    }
}

/// A test case that violates the property, after shrinking.
#[derive(Clone)]
pub struct FailingCase {
    /// The property's name.
    pub name: String,
    /// The shrunk scenario and seed.
    pub case: Case,
    /// The failure message that the property returned.
    pub why: String,
    /// The number of cases generated, up to and including the first failing one.
    pub drawn: u32,
    /// The path of the saved scenario file, or the reason that it could not be written.
    pub file: Result<PathBuf, String>,
}

debug_as_display!(FailingCase);

impl FailingCase {
    /// Returns the `rollproof run` command that reproduces the failure.
    pub fn command(&self) -> String {
        let file = self.file.as_ref().map_or("SCENARIO".to_owned(), |file| file.display().to_string());
        format!("rollproof run {file} --seed {}", self.case.seed)
    }
}

impl std::error::Error for FailingCase {}

impl fmt::Display for FailingCase {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "property {} failed on test case {}: {}", self.name, self.drawn, self.why)?;
        if let Err(why) = &self.file {
            writeln!(f, "could not write the failing scenario to a file: {why}")?;
        }
        if !self.case.scenario.own.laws().is_empty() {
            writeln!(f, "note: the file has no custom invariants; add them to `Scenario::from_file` with `with_law`")?;
        }
        writeln!(f, "reproduce: {}\n\n{}", self.command(), self.case.toml())
    }
}

impl Search {
    /// Creates a search of 256 cases. `name` names the property and is the file stem of any counterexample.
    pub fn new(name: &str) -> Search {
        Search { name: name.to_owned(), case_count: 256, folder: std::env::temp_dir(), removes_unneeded_keys: false }
    }
    /// Sets the number of cases to test.
    pub fn cases(self, cases: u32) -> Search {
        Search { case_count: cases, ..self }
    }
    /// Sets the directory for counterexample files. The default is the system's temporary directory.
    pub fn folder(self, folder: impl AsRef<Path>) -> Search {
        Search { folder: folder.as_ref().to_owned(), ..self }
    }
    /// Minimizes a counterexample further by removing every key that it does not need to stay valid and failing,
    /// including keys that the generator always sets. Imported scenarios keep all their keys.
    pub fn fewest_keys(self) -> Search {
        Search { removes_unneeded_keys: true, ..self }
    }

    /// Tests the property on generated cases and, if all pass, returns how many were generated.
    ///
    /// # Errors
    /// Returns the first failing case, shrunk and written to a file. Also fails if the generator or the property
    /// rejects too many cases.
    pub fn find(
        &self,
        cases: &impl Strategy<Value = Case>,
        property: impl Fn(&Case) -> Result<(), TestCaseError>,
    ) -> Result<u32, PropertyTestError> {
        let config = Config { cases: self.case_count, failure_persistence: None, ..Config::default() };
        let mut runner = TestRunner::new_with_rng(config, TestRng::deterministic_rng(RngAlgorithm::ChaCha));
        let (drawn, failed) = (Cell::new(0), Cell::new(false));
        let tried = runner.run(cases, |case| {
            drawn.set(drawn.get() + u32::from(!failed.get()));
            let result = property(&case);
            failed.set(failed.get() || matches!(result, Err(TestCaseError::Fail(_))));
            result
        });
        let (why, case) = match tried {
            Ok(()) => return Ok(drawn.get()),
            Err(TestError::Abort(why)) => return Err(PropertyTestError::Undrawn(why.message().to_owned())),
            Err(TestError::Fail(why, case)) => (why.message().to_owned(), case),
        };
        let fails = |case: &Case| matches!(property(case), Err(TestCaseError::Fail(_)));
        let case = if self.removes_unneeded_keys { minimize_case(case, fails) } else { case };
        let file = self.save_failure(&case);
        let failing_case = FailingCase { name: self.name.clone(), case, why, drawn: drawn.get(), file };
        Err(PropertyTestError::Fails(Box::new(failing_case)))
    }

    fn save_failure(&self, case: &Case) -> Result<PathBuf, String> {
        let file = self.folder.join(format!("{}.toml", self.name));
        let head = format!(
            "# Property {} fails on this scenario. Reproduce it with `rollproof run` and --seed {}.\n\n",
            self.name, case.seed
        );
        std::fs::create_dir_all(&self.folder)
            .and_then(|()| std::fs::write(&file, head + &case.toml()))
            .map_err(|error| format!("{}: {error}", file.display()))?;
        Ok(file)
    }
}

/// Defines a test that checks a property against generated cases.
///
/// The body fails through `?`, `return Err(...)` or proptest's `prop_assert!`. The failing case is reduced to the
/// fewest keys that still fail, and the test prints the path of its scenario and the command that replays it.
///
/// ```
/// use rollproof::{cases, results::UpgradeResult};
///
/// rollproof::check! {
///     fn no_plan_comes_to_its_horizon(case in cases::cases()) {
///         let outcome = case.run()?;
///         proptest::prop_assert_ne!(outcome.upgrade.result, UpgradeResult::Horizon);
///     }
/// }
/// # fn main() {}
/// ```
#[macro_export]
macro_rules! check {
    ($(#[$meta:meta])* fn $name:ident($case:ident in $cases:expr) $body:block) => {
        $(#[$meta])*
        #[test]
        fn $name() {
            let search = $crate::api::Search::new(stringify!($name)).fewest_keys();
            let search = match option_env!("CARGO_TARGET_TMPDIR") {
                Some(folder) => search.folder(folder),
                None => search,
            };
            let searched = search.find(&$cases, |$case| {
                $body
                Ok(())
            });
            if let Err(unsound) = searched {
                panic!("{unsound}");
            }
        }
    };
}
