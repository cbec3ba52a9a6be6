//! Tests that simulate whole runs.

mod controller_limits;
mod initial_nodes;
mod optimizations;
mod wakeups;
