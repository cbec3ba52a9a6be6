//! Checks the simulation against closed-form results from probability theory.
//!
//! Results are checked at two levels. The *engine* tests use only the event queue, random sampling and a model of a few
//! lines, with a million samples. The *world* tests use the full etcd model, application processes and per-request
//! traffic: a million requests for queueing, and fewer crashes for etcd, whose million-crash test is `#[ignore]`d and
//! runs in `.ci/soak`. The exact value must lie in the simulated 99.99% confidence interval, and the interval must be
//! narrow enough to reject a wrong value.
//!
//! Samples within a run are correlated, so intervals use Student's t over the means of a few hundred batches, each much
//! longer than the model's correlation time. The first batch is discarded as warm-up. Independent replications can be
//! batches of any size.

#![allow(clippy::print_stdout, reason = "each claim shows its figures")]

mod availability;
mod batches;
mod harness;
mod queueing;
mod race;
