//! Integration tests of whole runs and proofs through the library.
//!
//! They form one binary, so that shared code is compiled once and no core idles while the slowest test of a file
//! finishes.

#[path = "../common/mod.rs"]
mod common;

mod answers;
mod api;
mod balancers;
mod by_hand;
mod causes;
mod control_planes;
mod cost;
mod coverage;
mod delivery;
mod determinism;
mod end_state;
mod faults;
mod findings;
mod flaws;
mod imported_tools;
mod ingress;
mod live_dumps;
mod machines;
mod manifests;
mod platforms;
mod pool_strategies;
mod probes;
mod public_cases;
mod risks;
mod rollouts;
mod sanity;
mod scheduling;
mod services;
mod shipped;
mod tools;
mod versions;
mod webhooks;
