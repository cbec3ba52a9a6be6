//! Integration tests of the CLI and its output.
//!
//! They form one binary, so that shared code is compiled once and no core idles while the slowest test of a file
//! finishes.
#![cfg_attr(not(feature = "slow"), allow(dead_code, unused_imports, reason = "the slow tests use the rest"))]

#[path = "../common/mod.rs"]
mod common;

mod advice;
mod assumptions;
mod bad_inputs;
mod cases;
mod changes;
mod cli;
mod cluster_class;
mod cluster_facts;
mod commands;
mod comparison;
mod consistency;
mod counts;
mod environments;
mod estimates;
mod facts;
mod false_alarms;
mod first_command;
mod formats;
mod gitops;
mod gitops_controllers;
mod gitops_sources;
mod golden;
mod guide;
mod harness;
#[cfg(unix)]
mod interrupts;
mod kubectl;
mod kubectl_apply;
mod labs;
mod leaks;
mod limits;
mod lost_share;
mod measure;
mod node_files;
mod options;
mod overview;
mod page;
mod patch_alone;
mod pins;
mod preflight;
mod questions;
mod rare;
mod reports;
mod revisions;
mod rollback;
mod runbook_endings;
mod runbook_syntax;
mod runbooks;
mod sarif;
mod saved_results;
mod scripts;
mod second_cluster;
mod settling;
mod sigterm;
mod skipped;
#[cfg(feature = "slow")]
mod slow;
mod unused_input;
mod walkthroughs;
mod wording;
mod zones;
