//! A deterministic simulator that tells you whether a Kubernetes upgrade will drop requests.
//!
//! # Usage
//!
//! Describe the cluster, its workloads and the upgrade tool in a [`Scenario`](scenario::Scenario), then run it with a
//! seed:
//!
//! ```
//! use rollproof::api::{App, Pool, Traffic};
//! use rollproof::scenario::Scenario;
//!
//! let clients = Traffic::new("users").from("pool:clients").rps(50);
//! let scenario = Scenario::builder("shop")
//!     .version("1.14.10", "1.15.7")
//!     .pool(Pool::new("workers", 3))
//!     .pool(Pool::new("clients", 1).for_clients())
//!     .app(App::new("web").replicas(2).pre_stop("10s").max_unavailable(1).readiness("2s", 2).traffic(clients))
//!     .strategy("kops-1.15")
//!     .build()?;
//! let outcome = scenario.run(1)?;
//! assert_eq!(outcome.requests.lost, 0, "{:?}", outcome.reasons);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! A scenario can also be read from TOML, in the format that the `rollproof` command uses:
//!
//! ```
//! use rollproof::scenario::Scenario;
//! use rollproof::sim::outcome::UpgradeResult;
//!
//! let scenario = Scenario::from_toml(r#"
//!     schema = 1
//!     cluster.version = { from = "1.14.10", to = "1.15.7" }
//!     node_pool = [{ name = "workers", count = 2 }]
//!     app.web.replicas = 2
//!     strategy.name = "kops-1.15"
//! "#)?;
//! assert_eq!(scenario.run(1)?.upgrade.result, UpgradeResult::Completed);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! # Where to look
//!
//! | To | See |
//! |---|---|
//! | Build a scenario | [`api`] |
//! | Read the result of a run | [`sim::Outcome`] |
//! | Search many seeds and faults | [`Scenario::prove`](scenario::Scenario::prove) |
//! | Compare strategies | [`Scenario::compare`](scenario::Scenario::compare) |
//! | Check your own invariant | [`api::Law`] |
//! | Write a property test | [`guide::library`] |
//! | Add an upgrade tool or a fault | [`strategy::StrategyEntry`], [`fault::FaultEntry`] |
//! | Convert Kubernetes manifests | [`import`] |
//! | Understand the internals | [`guide::architecture`] |
//!
//! # Features
//!
//! - `cli` (default): the `rollproof` command, text reports, charts and export formats.
//! - `proptest`: scenario generators and the `check!` macro for property tests.

// `cli` names the library by the paths that other programs use.
#[cfg(any(test, feature = "cli"))]
extern crate self as rollproof;

pub mod api;
pub mod base;
#[cfg(feature = "cli")]
#[doc(hidden)]
pub mod cli;
pub mod config;
pub mod engine;
pub mod fault;
pub mod fidelity;
pub mod guide;
pub mod import;
pub mod lab;
pub mod observe;
pub mod prove;
pub mod report;
pub mod scenario;
pub mod sim;
pub mod statistics;
pub mod strategy;
pub mod world;

/// Runs the README's examples as doctests.
#[cfg(all(doctest, feature = "proptest"))]
#[doc = include_str!("../README.md")]
pub struct Readme;
