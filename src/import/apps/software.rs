//! Guesses from names and arguments what kind of software a container or workload runs.

use super::{App, image_name, is_mesh_proxy};
use crate::import::syntax::tree::YamlRef;

/// Words in the image or container names of reverse proxies.
const PROXIES: &str =
    "nginx openresty envoy haproxy httpd apache caddy traefik varnish ghostunnel stunnel esp espv proxy";
/// Words in the names of caches, and of proxies through which an application reaches its database.
pub(super) const DATABASES: &str =
    "sql cloudsql sqlproxy alloydb pgbouncer pgcat pgpool proxysql twemproxy mcrouter redis valkey memcached";
/// Words in the names of containers that process background jobs.
pub(super) const WORKERS: &str = "worker celery sidekiq resque queue consumer cron scheduler";
/// Words in the names of log shippers, metrics exporters, tracing agents and file synchronizers, which requests do not
/// wait for. An estimate from common Helm charts.
const BYSTANDERS: &str = "fluent fluentd fluentbit filebeat metricbeat promtail vector alloy logstash logrotate log \
    logs logger logging shipper rsyslog syslog exporter metrics telegraf statsd dogstatsd datadog newrelic otel \
    otelcol opentelemetry jaeger xray cloudwatch reloader reload gitsync sync backup vault";
/// Words in workload names that suggest a controller or scheduler, whose work a second replica would duplicate.
pub(super) const CONTROLLER_NAME_KEYWORDS: &str =
    "controller operator scheduler autoscaler cron beat celerybeat singleton";
/// Words in the names of controllers that can safely run several replicas, such as ingress controllers and webhooks.
const MULTI_REPLICA_KEYWORDS: &str = "ingress gateway admission webhook";

pub(super) fn is_named(container: YamlRef<'_>, words: &str) -> bool {
    let name = container.text_at("name").unwrap_or_default();
    [name, image_name(container)].iter().any(|name| name_contains_listed_word(name, words))
}

/// A word of the workload's name does not count: in `metrics-api`, it describes the application.
pub(super) fn is_bystander(container: YamlRef<'_>, workload: &str) -> bool {
    let is_own = |word: &str| is_named(container, word) && !name_contains_listed_word(workload, word);
    is_named(container, BYSTANDERS) && BYSTANDERS.split_whitespace().any(is_own)
}

/// Whether a container is a bystander, a mesh proxy or a proxy to a database, and so not an application of its own.
pub(super) fn is_auxiliary(container: YamlRef<'_>, workload: &str) -> bool {
    is_bystander(container, workload) || is_mesh_proxy(&container) || is_named(container, DATABASES)
}

pub(super) fn is_reverse_proxy(container: YamlRef<'_>) -> bool {
    is_named(container, PROXIES) && !is_named(container, DATABASES)
}

/// Whether the name of the workload or of an image suggests a controller that no request passes through.
pub(super) fn is_controller(app: &App<'_>) -> bool {
    is_app_named(app, CONTROLLER_NAME_KEYWORDS)
        && !is_app_named(app, MULTI_REPLICA_KEYWORDS)
        && !app.table.has_key("router")
}

/// Whether the name of the workload or of an image has one of the space-separated `words`.
fn is_app_named(app: &App<'_>, words: &str) -> bool {
    let mut names = app.containers().map(image_name).chain([app.object.name]);
    names.any(|name| name_contains_listed_word(name, words))
}

/// Whether the containers' arguments and environment variables turn leader election on or off. `None` if they do not
/// mention it.
pub(super) fn leader_election_enabled(app: &App<'_>) -> Option<bool> {
    let mentions =
        args_and_env(app).map(|setting| setting.to_ascii_lowercase().replace('_', "-")).filter_map(|setting| {
            let (name, value) = setting.split_once('=').unwrap_or((&setting, "true"));
            let is_about = ["leader-elect", "leaderelect", "election-id"].iter().any(|part| name.contains(part));
            is_about.then_some((value == "false") == name.contains("disable"))
        });
    mentions.min()
}

/// The words of the containers' commands, and their environment variables as `NAME=VALUE`.
pub(super) fn args_and_env<'a>(app: &App<'a>) -> impl Iterator<Item = String> + use<'a> {
    app.containers().flat_map(|container| {
        let words = container.command_and_args().filter_map(YamlRef::text).map(str::to_owned);
        let assignment = |at: YamlRef<'_>| Some(format!("{}={}", at.text_at("name")?, at.text_at("value")?));
        words.chain(container.items_at("env").filter_map(assignment))
    })
}

pub(super) fn lowercase_words_of_name(name: &str) -> impl Iterator<Item = String> {
    name.split(|c: char| !c.is_ascii_alphanumeric()).map(str::to_ascii_lowercase)
}

/// Whether a word of `name`, with or without a trailing version number, is in the space-separated `word_list`.
pub(super) fn name_contains_listed_word(name: &str, word_list: &str) -> bool {
    lowercase_words_of_name(name).any(|word| {
        let plain = word.trim_end_matches(|c: char| c.is_ascii_digit());
        word_list.split_ascii_whitespace().any(|known| known == word || known == plain)
    })
}
