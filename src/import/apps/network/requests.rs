//! The guesses about a workload's requests for which the import relies on the defaults of a scenario.

use crate::base::Collect;
use crate::import::output::tables::{LineValue, ScenarioTable, toml_table};
use crate::scenario::guesses::row::Guess;

/// The median and the 99th percentile of a scenario's default `latency`. Estimates.
const DEFAULT_LATENCY: [(&str, &str); 2] = [("median", "5ms"), ("p99", "20ms")];
/// A scenario's default `hpa.cpu_time`. An estimate.
const DEFAULT_CPU_TIME: &str = "5ms";

/// Call this once the workload has all its clients, and before the facts about its process are applied.
pub(crate) fn assume_request_times(table: &mut ScenarioTable) {
    if !table.has_clients() {
        return;
    }
    let is_dns = table.value("addon").and_then(LineValue::as_str) == Some("dns");
    if !is_dns && !table.has_key("latency") {
        let percentiles = DEFAULT_LATENCY.map(|(key, time)| (key, time.into()));
        table.imply(Guess::Latency, "latency", toml_table([("lognormal", toml_table(percentiles))]));
    }
    let hpa = table.value("hpa");
    if hpa.is_some_and(|hpa| hpa.get("target_cpu").is_some() && hpa.get("cpu_time").is_none()) {
        table.imply(Guess::CpuTime, "hpa.cpu_time", DEFAULT_CPU_TIME);
    }
    assume_new_connections(table);
}

/// Each group of clients that says nothing else opens a connection for each request.
fn assume_new_connections(table: &mut ScenarioTable) {
    let is_open = |group: &LineValue| group.get("connections").is_none() && group.get("dns_queries").is_none();
    let mut groups = Vec::new();
    for line in table.lines.iter().filter(|line| line.key.starts_with("traffic.")) {
        if line.origin.is(Guess::KeepAlive) {
            groups.extend(line.key.strip_suffix(".connections"));
        } else if line.value.get("from").is_some() && line.origin.basis().is_some() && is_open(&line.value) {
            groups.push(&line.key);
        }
    }
    for key in groups.into_iter().map(str::to_owned).collect_vec() {
        let values = toml_table([("connections", "new".into()), ("idempotent", true.into())]);
        table.imply(Guess::KeepAlive, &key, values);
    }
}
