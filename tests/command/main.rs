//! Integration tests of the CLI and its output.
//!
//! They form one binary, so that shared code is compiled once and no core idles while the slowest test of a file
//! finishes.
#![cfg(feature = "cli")]

#[path = "../common/mod.rs"]
mod common;

mod bad_inputs;
mod baseline;
mod cli;
mod cluster_facts;
mod compare;
mod conformance;
mod context;
mod counts;
mod coverage;
mod damaged_input;
mod diffs;
mod estimates;
mod everyday;
mod facts;
mod formats;
mod gate;
mod gate_properties;
mod gitops;
mod golden;
mod guide;
mod harness;
mod helm;
mod import;
mod import_traffic;
mod invariants;
mod kubectl;
mod lab_authoring;
mod lab_grading;
mod lab_shell;
mod lab_texts;
mod labs;
mod lost_share;
mod measure;
mod networking;
mod options;
mod overview;
mod page;
mod pass_properties;
mod passes;
mod patches;
mod pins;
mod platform;
mod preflight;
mod prove;
mod prove_command;
mod providers;
mod ranges;
mod rare;
mod released;
mod reports;
mod request_path;
mod rollback;
mod rules;
mod runbook_syntax;
mod runbooks;
mod safe_fixes;
mod sarif;
mod scope;
mod screen;
mod second_cluster;
mod shards;
mod sigterm;
mod standalone_pages;
mod summary;
mod unused_input;
mod validation;
mod variant_verdicts;
mod worst_case;
mod zones;
