//! Integration tests of whole runs and proofs through the library.
//!
//! They form one binary, so that shared code is compiled once and no core idles while the slowest test of a file
//! finishes.
#![cfg_attr(not(feature = "slow"), allow(dead_code, unused_imports, reason = "the slow tests use the rest"))]

#[path = "../common/mod.rs"]
mod common;
#[path = "../common/schema.rs"]
mod schema_checker;

mod aftermath;
mod answers;
mod api;
mod autoscalers;
mod balancers;
mod blame;
mod book;
mod builders;
mod builtin_scenarios;
mod by_hand;
mod causes;
mod clouds;
mod consistency;
mod containers;
mod control_planes;
mod cost;
mod custom_actors;
mod custom_faults;
mod cutover_recording;
mod delivery;
mod determinism;
mod downtime;
mod end_state;
mod exemptions;
mod faults;
mod fidelity;
mod findings;
mod flaw_fixes;
mod focus;
mod hidden_risks;
mod import;
mod imported_tools;
mod ingress;
mod instances;
mod invariants;
mod kubeadm;
mod library;
mod limits;
mod live_dumps;
mod managed_planes;
mod manifests;
mod needs;
mod operators;
mod pins;
mod platforms;
mod pool_strategies;
mod probes;
mod property_tests;
mod public_case_catalog;
mod public_cases;
mod recorded_drains;
mod recovery;
mod registry_recording;
mod risks;
mod rollouts;
mod sanity;
mod scheduling;
mod self_hosted;
mod sets;
mod shared_services;
mod shipped;
#[cfg(feature = "slow")]
mod slow;
mod slow_start;
mod stated;
mod strategies;
mod sweep;
mod task_recording;
mod tasks;
mod terraform;
mod timing;
mod tools;
mod verdicts;
mod versions;
mod webhooks;
mod worst_case;

// The example crate in `tests/outside` is compiled into this test binary under its own crate name, so its tests need no
// separate build. `.ci/package` compiles it against the packaged crate.
extern crate self as outside;
#[path = "../outside/src/lib.rs"]
mod outside_library;
#[path = "../outside/tests/shop.rs"]
mod outside_tests;
pub use outside_library::*;

/// Use the same allocator as the `rollproof` binary, because it makes simulations faster.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
