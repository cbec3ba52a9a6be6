//! Tests that simulate whole runs.

mod controller_limits;
mod initial_nodes;
mod large_clusters;
mod optimizations;
mod wakeups;
