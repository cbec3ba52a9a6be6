//! Custom strategies, fault kinds and invariants that a program using the library adds to the built-in ones.

use std::sync::Arc;

use crate::base::{Collect, DynSort};
use crate::config::{CatalogEntry, Diagnostic, Diagnostics, InputLocation, code, nearest};
use crate::fault::catalog::{CATALOG, UnknownFault};
use crate::fault::entry::FaultEntry;
use crate::observe::own::condition::{Invariant, When};
use crate::scenario::invariants::reach::Reach;
use crate::scenario::settings::aliases;
use crate::strategy::catalog::{self as strategies, UnknownStrategy};
use crate::strategy::entry::StrategyEntry;

/// Custom strategies, fault kinds and invariants to use when parsing a scenario.
///
/// A scenario file that names one can be loaded only by a program that defines it, not by the `rollproof` command.
///
/// ```
/// use rollproof::extend::Extensions;
/// use rollproof::{Invariant, Scenario, Verdict};
///
/// let extensions = Extensions::new().invariant(Invariant::always("all of etcd is up", |state| state.etcd_margin() >= 1));
/// let scenario = Scenario::from_toml_with(
///     r#"
///     schema = 1
///     [cluster]
///     version = { from = "1.14.10", to = "1.15.7" }
///     [strategy]
///     name = "kops-1.15"
///     "#,
///     &extensions,
/// )?;
/// assert_eq!(scenario.run(1)?.verdict, Verdict::Refuted, "a roll stops one member after another");
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, Debug, Default)]
pub struct Extensions {
    invariants: Vec<Invariant>,
    strategies: Vec<&'static StrategyEntry>,
    faults: Vec<&'static FaultEntry>,
    /// Set in the case that a property test is testing.
    reach: Option<Arc<Reach>>,
    /// The scenario hash and the seed of a run that is reported to hold, while a property test finds out whether a
    /// failure is due to its verdict.
    #[cfg(feature = "proptest")]
    pub(crate) waived_run: Option<(String, u64)>,
}

impl Extensions {
    /// Creates an empty set of custom definitions.
    pub fn new() -> Extensions {
        Extensions::default()
    }
    /// Adds a custom invariant that is always checked, whichever invariants the scenario's pass criteria list.
    pub fn invariant(mut self, invariant: Invariant) -> Extensions {
        self.invariants.push(invariant);
        if let Some(reach) = self.reach.clone() {
            self.defer_sometimes(&reach);
        }
        self
    }
    /// Adds a strategy that `[strategy]` can name.
    pub fn strategy(mut self, entry: &'static StrategyEntry) -> Extensions {
        self.strategies.push(entry);
        self
    }
    /// Adds a fault kind that `[[fault]]` tables can name and that the fault search of `prove` can inject.
    pub fn fault(mut self, kind: &'static FaultEntry) -> Extensions {
        self.faults.push(kind);
        self
    }
    /// The custom invariants.
    pub fn invariants(&self) -> &[Invariant] {
        &self.invariants
    }
    /// The names of the custom strategies and fault kinds.
    pub fn names(&self) -> impl Iterator<Item = &'static str> {
        self.custom_catalog_entries().map(|entry| entry.name)
    }

    pub(crate) fn has_strategy(&self, entry: &StrategyEntry) -> bool {
        self.strategies.iter().any(|own| std::ptr::eq(*own, entry))
    }

    /// Lets any one run of a search satisfy the `sometimes` invariants.
    pub(in crate::scenario) fn pool_sometimes(&mut self) {
        for invariant in self.invariants.iter_mut().filter(|invariant| invariant.when == When::Sometimes) {
            invariant.when = When::InSomeRun;
        }
    }

    /// Leaves the `sometimes` invariants to a property test, including those that are added later.
    pub(crate) fn defer_sometimes(&mut self, reach: &Arc<Reach>) {
        for invariant in &mut self.invariants {
            if invariant.when == When::Sometimes && reach.defer(invariant.name()) {
                invariant.when = When::InSomeRun;
            }
        }
        self.reach = Some(Arc::clone(reach));
    }

    /// Whether another case of a property test may satisfy this invariant.
    pub(crate) fn defers(&self, name: &str) -> bool {
        self.reach.as_ref().is_some_and(|reach| reach.defers(name))
    }

    /// Tells the property test, if there is one, that this invariant holds in a result.
    pub(crate) fn satisfy(&self, name: &str) {
        if let Some(reach) = &self.reach {
            reach.satisfy(name);
        }
    }

    fn custom_catalog_entries(&self) -> impl Iterator<Item = &'static CatalogEntry> {
        let strategies = self.strategies.iter().map(|strategy| strategy.entry);
        strategies.chain(self.faults.iter().map(|kind| kind.entry))
    }

    pub(in crate::scenario) fn all_strategies(&self) -> impl Iterator<Item = &'static StrategyEntry> {
        strategies::ALL.iter().chain(&self.strategies).copied()
    }
    pub(crate) fn all_faults(&self) -> impl Iterator<Item = &'static FaultEntry> {
        CATALOG.iter().chain(&self.faults).copied()
    }
    /// The strategy that `term` names or is an alias of. An unknown term is returned unchanged.
    pub(crate) fn resolve_strategy<'t>(&self, term: &'t str) -> &'t str {
        let names = self.all_strategies().map(|strategy| strategy.entry.name).collect_vec();
        aliases::resolve(term, &names).unwrap_or(term)
    }
    /// Replaces the aliases in `PATH=VALUE`, unless they could hide the name or a setting of a custom strategy.
    pub(crate) fn resolve_override(&self, change: &str) -> String {
        if !self.strategies.is_empty() && change.starts_with("strategy.") {
            return change.to_owned();
        }
        aliases::resolve_key_path(change)
    }
    pub(in crate::scenario) fn find_strategy(&self, name: &str) -> Result<&'static StrategyEntry, UnknownStrategy> {
        let names = || self.all_strategies().map(|strategy| strategy.entry.name);
        let found = self.all_strategies().find(|strategy| strategy.entry.name == name);
        let meant = || crate::strategy::catalog::full_name(name).or_else(|| nearest(name, names()));
        found.ok_or_else(|| UnknownStrategy { name: name.to_owned(), nearest: meant() })
    }
    pub(in crate::scenario) fn find_fault(&self, name: &str) -> Result<&'static FaultEntry, UnknownFault> {
        let names = || self.all_faults().map(|kind| kind.entry.name);
        let found = self.all_faults().find(|kind| kind.entry.name == name);
        found.ok_or_else(|| UnknownFault { name: name.to_owned(), nearest: nearest(name, names()) })
    }

    /// Reports invalid custom definitions, such as a duplicate name or a default value that does not parse.
    pub(in crate::scenario) fn check_definitions(&self, problems: &Diagnostics) {
        let report = |message: String, help: &str| {
            problems.report(Diagnostic::error(code::VALUE, message, InputLocation::Nowhere).help(help));
        };
        let mut strategies = self.all_strategies().map(|strategy| strategy.entry.name).collect_vec();
        let mut faults = self.all_faults().map(|kind| kind.entry.name).collect_vec();
        for (what, names) in [("strategies", &mut strategies), ("fault kinds", &mut faults)] {
            names.dyn_sort();
            for pair in names.windows(2).filter(|pair| pair[0] == pair[1]) {
                report(format!("two {what} are named `{}`", pair[0]), "rename the custom strategy or fault kind");
            }
        }
        for entry in self.custom_catalog_entries() {
            for mistake in entry.errors() {
                report(
                    format!("custom strategy or fault kind `{}` is invalid: {mistake}", entry.name),
                    "fix the `CatalogEntry` that defines the custom strategy or fault kind in your Rust code",
                );
            }
        }
    }
}
