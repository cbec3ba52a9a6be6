//! Setting definitions for `[app.NAME.traffic.NAME]`, a group of clients.

use serde_json::json;

use super::network_records::{CLIENT_ADDRESS_CACHE_TABLE, DNS_QUERIES_TABLE};
use crate::base::{Rate, Ratio, Span};
use crate::config::constructors::{
    bool_setting, count_setting, define_table, duration_setting, interval_setting, setting,
};
use crate::config::{SettingKind, settings};
use crate::scenario::settings::key::{Nested, Shape, keys, optional, required, table_or_none};
use crate::scenario::settings::section::{Optional, TomlTableDefinition};

/// The settings of `[app.NAME.traffic.NAME]`, except `from`, `via`, `steps`, `wave`, `dns_queries` and `address_cache`.
pub(crate) static CLIENT_GROUP_TABLE: TomlTableDefinition = TomlTableDefinition::new(&define_table(
    "traffic",
    "A group of identical clients that send requests to the workload.",
    CLIENT_GROUP_SETTINGS,
    &[CLIENT_DEFAULTS_CITATION],
))
.with_optional_keys(&[&RETRY_BUDGET.setting])
.with_keys(&[CLIENT_GROUP_KEYS]);
const CLIENT_DEFAULTS_CITATION: &str = "rollproof's choice: clients default to the simplest behaviour";
keys! { pub(super) static CLIENT_GROUP_KEYS = [
    FROM = required("from", Shape::Pattern("^(outside|(pool|app):[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)$")).about(
        "Where the clients run: on each node of a pool (pool:NAME), in each pod of a workload (app:NAME), or outside \
         the cluster (outside).",
    ),
    VIA = optional("via", Shape::Text)
        .about("The workload that requests pass through first, such as an ingress controller or a frontend."),
    STEPS = optional("steps", Shape::Rows(STEP_KEYS)),
    WAVE: Nested = table_or_none("wave", &REQUEST_RATE_CYCLE_TABLE),
    DNS_QUERIES: Nested = table_or_none("dns_queries", &DNS_QUERIES_TABLE),
    ADDRESS_CACHE: Nested = table_or_none("address_cache", &CLIENT_ADDRESS_CACHE_TABLE),
]}
keys! { pub(super) static STEP_KEYS = [
    STEP_AT = required("at", Shape::Duration),
    STEP_RPS = required("rps", Shape::Schema(|| json!({ "type": "number", "minimum": 0 }))),
]}
settings! { pub(super) static CLIENT_GROUP_SETTINGS = [
    CONNECTIONS: &str = setting(
        "connections",
        SettingKind::Choice(&["new", "keep-alive", "kept-alive", "stream"]),
        "\"new\"",
        "How clients connect. `new`: one connection per request; `keep-alive` or `kept-alive`: a pool of keep-alive \
         connections; `stream`: long-lived streams.",
        CLIENT_DEFAULTS_CITATION,
    ),
    POOL: &str = setting(
        "pool",
        SettingKind::Choice(&["fixed", "last-used"]),
        "\"fixed\"",
        "How clients reuse keep-alive connections. `fixed`: each request uses any of `pool_size` connections; \
         `last-used`: the pool grows on demand and each request uses the most recently used idle connection (Go \
         net/http, Apache HttpAsyncClient).",
        CLIENT_DEFAULTS_CITATION,
    ),
    POOL_SIZE: u32 = count_setting(
        "pool_size",
        "connections",
        1..=100_000,
        "2",
        "Number of keep-alive connections per client, with `connections = \"keep-alive\"` and `pool = \"fixed\"`.",
        "Go net/http: DefaultMaxIdleConnsPerHost",
    ),
    STREAMS: u32 = count_setting(
        "streams",
        "streams",
        1..=1_000_000,
        "10",
        "Total number of streams that the client group keeps open, with `connections = \"stream\"`.",
        CLIENT_DEFAULTS_CITATION,
    ),
    RPS: Rate = setting(
        "rps",
        SettingKind::Rate,
        "10",
        "Total requests per second that the client group sends at the start of the run.",
        CLIENT_DEFAULTS_CITATION,
    ),
    ARRIVALS: &str = setting(
        "arrivals",
        SettingKind::Choice(&["constant", "poisson"]),
        "\"poisson\"",
        "Request arrival pattern: `constant` uses equal intervals; `poisson` uses independent random intervals.",
        "rollproof's choice: requests arrive as a Poisson process, because that models many independent clients",
    ),
    TIMEOUT: Span = interval_setting(
        "timeout",
        "\"5s\"",
        "Client timeout for a request or a connection attempt. If requests can take longer than the default, it is \
         twice the slowest request.",
        "rollproof's choice: the client timeout is 5 s, because Go's HTTP client has no default and callers typically \
         set a few seconds",
    ),
    RETRIES: u32 = count_setting(
        "retries",
        "tries",
        0..=100,
        "0",
        "Maximum number of times that a client retries a failed request.",
        CLIENT_DEFAULTS_CITATION,
    ),
    RETRY_BACKOFF: Span = duration_setting(
        "retry_backoff",
        "\"100ms\"",
        "How long a client waits before it retries a failed request.",
        "gRPC retry design: its example sets initialBackoff to 0.1s",
    ),
    IDEMPOTENT: bool = bool_setting(
        "idempotent",
        "true",
        "Whether requests are idempotent, so that the client library can resend one when a reused connection turns out \
         to be closed.",
        "Go net/http Transport: GET and HEAD requests count as idempotent",
    ),
    MODE: &str = setting(
        "mode",
        SettingKind::Choice(&["interval", "per-request"]),
        "\"interval\"",
        "How requests are simulated: `interval` counts them in aggregate between cluster state changes; `per-request` \
         simulates each one.",
        "rollproof's choice: requests are counted in aggregate, because that is faster than simulating each one and \
         gives the same distribution",
    ),
]}
pub(super) const RETRY_BUDGET: Optional<Ratio> = setting(
    "retry_budget",
    SettingKind::Ratio,
    "0.2",
    "Retry budget: the maximum number of retries, as a fraction of all requests. `none` means no limit.",
    "Envoy: budget_percent 20",
)
.disabled_by_default("none");

/// The settings of a client group's `wave`: a periodic variation of its request rate.
pub(crate) static REQUEST_RATE_CYCLE_TABLE: TomlTableDefinition = TomlTableDefinition::new(&define_table(
    "wave",
    "A periodic variation of the request rate, such as a daily traffic cycle.",
    REQUEST_RATE_CYCLE_SETTINGS,
    &[CLIENT_DEFAULTS_CITATION],
));
settings! { pub(super) static REQUEST_RATE_CYCLE_SETTINGS = [
    WAVE_PERIOD: Span = interval_setting(
        "period",
        "\"24h\"",
        "Length of one full traffic cycle.",
        "rollproof's choice: the request rate varies in a daily cycle",
    ),
    WAVE_AMPLITUDE: Ratio = setting(
        "amplitude",
        SettingKind::Ratio,
        "0.5",
        "How far the request rate rises above and falls below the base rate, as a fraction of the base rate.",
        CLIENT_DEFAULTS_CITATION,
    ),
]}
