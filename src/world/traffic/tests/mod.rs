//! Tests of the traffic model on a small fake cluster.

mod agreement;
mod balance;
mod costs;
mod holes;
mod places;
mod processors;
mod queues;
mod race;
mod scene;
mod windows;
