//! The built-in labs as rollproof 0.2 defined them. Students' directories from that release are compared with these
//! starting scenarios, so their values must not change. The current labs are in `src/lab/builtin/`.

pub mod activity;
pub mod budget;
pub mod capacity;
pub mod compare;
pub mod counterexample;
pub mod drain;
pub mod etcd_backup;
pub mod grace;
pub mod one_by_one;
pub mod pre_stop;
pub mod probes;
pub mod second_fault;
pub mod skew;
pub mod termination;
pub mod two_nodes;
pub mod version_flow;
pub mod why_ha;
pub mod workers;
