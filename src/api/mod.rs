//! Implements the operations that the crate root exports.
//!
//! A [`ScenarioBuilder`] generates TOML and passes it to the normal scenario parser. A built scenario therefore has the
//! same defaults and validation as a file, and [`document`](crate::scenario::document) can write it as one.
//!
//! The `proptest` feature adds generators for whole scenarios, and the `check!` macro for property tests.
//!
//! ```
//! use rollproof::{App, Fault, Pool, Scenario, Traffic, Verdict};
//!
//! let plan = Scenario::builder("team")
//!     .version("1.14.10", "1.15.7")
//!     .control_plane_nodes(3)
//!     .pool(Pool::new("workers", 2))
//!     .pool(Pool::new("clients", 1).for_clients())
//!     .app(App::new("web").replicas(2).pre_stop("10s").traffic(Traffic::new("users").from("pool:clients").rps(50)))
//!     .strategy("kops-1.15")
//!     .fault(Fault::new("etcd-member-stop").target("etcd-leader").at("master-2:transition"))
//!     .build()?;
//! assert_ne!(plan.run(1)?.verdict, Verdict::Holds, "one of three masters is being replaced, another stops");
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod assertions;
mod builder;
#[cfg(feature = "proptest")]
pub mod cases;
#[cfg(feature = "proptest")]
mod check;
pub(crate) mod idle_acceptances;
pub(crate) mod load;
mod operations;
mod options;
mod parts;
mod regressions;
pub(crate) mod session;
mod verification;

pub use crate::observe::own::{ClusterState, Invariant};
pub use crate::scenario::Extensions;
pub use assertions::VerdictError;
pub use builder::ScenarioBuilder;
#[cfg(feature = "proptest")]
pub use check::{FailingCase, PropertyTest, PropertyTestError};
pub use load::ImportError;
pub use operations::SearchError;
pub use options::CompareOptions;
pub use parts::{App, Fault, Pool, Traffic};
pub use regressions::{BaselineCheck, BaselineError};
pub use session::{Session, SessionError, SessionReply};
pub use verification::{Verification, VerificationMethod};

// Names from earlier releases.
pub use self::{
    ClusterState as Truth, Extensions as Own, Invariant as Law, SearchError as Unanswered, SessionReply as Reply,
};
#[cfg(feature = "proptest")]
pub use self::{FailingCase as Found, PropertyTest as Search, PropertyTestError as Unsound};
pub use crate::scenario::ScenarioError as Problems;
