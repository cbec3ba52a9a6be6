//! Builds a scenario in Rust code instead of TOML.

use super::Problems;
use super::keys::{empty, listed, named, put, text};
use super::parts::{App, Fault, Pool};
use crate::config::printed::document;
use crate::config::{Table, ValueKind};
use crate::fault::FaultEntry;
use crate::observe::own::Law;
use crate::scenario::{self, Own, SCHEMA, Scenario};
use crate::strategy::StrategyEntry;

/// A builder for a scenario. Nothing is validated until [`build`](ScenarioBuilder::build) is called.
#[derive(Clone, Debug)]
pub struct ScenarioBuilder {
    name: String,
    cluster: Table,
    plane: Table,
    pools: Vec<Table>,
    apps: Vec<(String, Table)>,
    faults: Vec<Table>,
    strategy: Option<String>,
    overrides: Vec<String>,
    own: Own,
}

impl Scenario {
    /// Starts building a scenario with this name. See [`api`](crate::api) for an example.
    pub fn builder(name: &str) -> ScenarioBuilder {
        ScenarioBuilder {
            name: name.to_owned(),
            cluster: empty(),
            plane: empty(),
            pools: Vec::new(),
            apps: Vec::new(),
            faults: Vec::new(),
            strategy: None,
            overrides: Vec::new(),
            own: Own::new(),
        }
    }

    /// Parses a scenario from TOML text.
    ///
    /// # Errors
    /// Returns every problem in the text, each with its location.
    pub fn from_toml(text: &str) -> Result<Scenario, Problems> {
        Scenario::from_toml_with(text, &Own::new())
    }

    /// Parses a scenario from TOML text that may refer to the custom strategies and fault kinds registered in `own`.
    ///
    /// # Errors
    /// Returns every problem in the text, each with its location.
    pub fn from_toml_with(text: &str, own: &Own) -> Result<Scenario, Problems> {
        scenario::parse_with("scenario.toml", text, (&[], None), own)
    }
}

impl ScenarioBuilder {
    /// Sets the Kubernetes versions before and after the upgrade, such as `1.14.10` and `1.15.7`.
    pub fn version(mut self, from: &str, to: &str) -> ScenarioBuilder {
        let mut versions = empty();
        put(&mut versions, "from", text(from));
        put(&mut versions, "to", text(to));
        put(&mut self.cluster, "version", ValueKind::Table(versions));
        self
    }
    /// Sets the number of control-plane nodes. Each runs one etcd member.
    pub fn masters(mut self, count: u32) -> ScenarioBuilder {
        put(&mut self.plane, "replicas", ValueKind::Integer(i64::from(count)));
        self
    }
    /// Adds a node pool.
    pub fn pool(mut self, pool: Pool) -> ScenarioBuilder {
        self.pools.push(pool.0);
        self
    }
    /// Adds a workload, replacing any earlier workload with the same name.
    pub fn app(mut self, app: App) -> ScenarioBuilder {
        self.apps.push((app.name.clone(), app.into_table()));
        self
    }
    /// Selects the upgrade strategy by name. `rollproof list strategies` lists the names.
    pub fn strategy(mut self, name: &str) -> ScenarioBuilder {
        self.strategy = Some(name.to_owned());
        self
    }
    /// Registers a custom upgrade strategy and selects it. See [`Actor`](crate::strategy::Actor) for an example.
    pub fn own_strategy(mut self, entry: &'static StrategyEntry) -> ScenarioBuilder {
        self.own = self.own.strategy(entry);
        self.strategy(entry.entry.name)
    }
    /// Registers a custom fault kind, so that the scenario's faults can use it. See [`FaultEntry`] for an example.
    pub fn own_fault(mut self, kind: &'static FaultEntry) -> ScenarioBuilder {
        self.own = self.own.fault(kind);
        self
    }
    /// Adds a custom invariant that every run is checked against. See [`Law`] for an example.
    pub fn law(mut self, law: Law) -> ScenarioBuilder {
        self.own = self.own.law(law);
        self
    }
    /// Adds a fault to inject.
    pub fn fault(mut self, fault: Fault) -> ScenarioBuilder {
        self.faults.push(fault.0);
        self
    }
    /// Sets any scenario key with the syntax of the `--set` flag, such as `app.web.cpu=250`. The value is TOML.
    pub fn set(mut self, change: &str) -> ScenarioBuilder {
        self.overrides.push(change.to_owned());
        self
    }
    /// Validates the configuration and returns the scenario.
    ///
    /// # Errors
    /// Returns every problem, each with its location in the TOML that the builder generated.
    ///
    /// ```
    /// use rollproof::scenario::Scenario;
    ///
    /// let wrong = Scenario::builder("wrong").version("1.14.10", "1.15.7").strategy("kopps").build();
    /// assert!(wrong.expect_err("no such strategy").to_string().contains("kopps"));
    /// ```
    pub fn build(self) -> Result<Scenario, Problems> {
        let mut root = empty();
        put(&mut root, "schema", ValueKind::Integer(i64::from(SCHEMA)));
        put(&mut root, "name", text(&self.name));
        let mut cluster = self.cluster;
        if !self.plane.entries.is_empty() {
            put(&mut cluster, "control_plane", ValueKind::Table(self.plane));
        }
        put(&mut root, "cluster", ValueKind::Table(cluster));
        if !self.pools.is_empty() {
            put(&mut root, "node_pool", listed(self.pools));
        }
        if !self.apps.is_empty() {
            put(&mut root, "app", named(self.apps));
        }
        if !self.faults.is_empty() {
            put(&mut root, "fault", listed(self.faults));
        }
        if let Some(name) = self.strategy {
            let mut strategy = empty();
            put(&mut strategy, "name", text(&name));
            put(&mut root, "strategy", ValueKind::Table(strategy));
        }
        let built = scenario::parse_with("built.toml", &document(&root), (&self.overrides, None), &self.own)?;
        // No such file exists, so findings must not point at it.
        Ok(built.with_locations([]))
    }
}
