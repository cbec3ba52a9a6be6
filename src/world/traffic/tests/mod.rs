//! Tests of the traffic model on a small fake cluster.

mod accounting;
mod agreement;
mod black_holes;
mod costs;
mod cpu_contention;
mod harness;
mod queues;
mod race;
mod routing;
mod termination;
