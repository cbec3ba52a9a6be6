//! One client: its connection pool, its conntrack entries and its use of DNS.

mod address_cache;
pub(super) mod addressing;
pub(super) mod busy_connections;
pub(super) mod client;
pub(super) mod connections;
pub(super) mod conntrack;
pub(super) mod dns_queries;
mod fixed_pool;
mod mru_pool;
pub(super) mod pool;
