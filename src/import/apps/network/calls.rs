//! Calls between workloads, found where a container is configured with the address of a Service. The configured values
//! are never written to any output.

use super::client_exemptions;
use super::services::Service;
use crate::base::{Collect, VecMap, VecSet};
use crate::import::apps::scheduling::live;
use crate::import::apps::{App, WorkloadKind};
use crate::import::objects::lookup::ObjectIndex;
use crate::import::syntax::tree::YamlRef;

/// How a workload reaches the pods of another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum CalleeAddressing {
    Service,
    /// A non-gRPC client of a headless Service gets pod addresses from DNS, which may be out of date by their TTL.
    ResolvedAddresses,
    /// A gRPC client keeps the pod addresses that DNS returns for a headless Service.
    CachedAddresses,
}

/// From this many workloads on, loading one ConfigMap is no evidence that each calls the Services in it. An estimate: a
/// server and its worker often share their settings, and more workloads a list of all addresses.
const SHARED_CONFIG_USERS: usize = 3;

/// Who calls a workload.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Caller {
    /// The workload with this index.
    Workload(usize),
    /// Some of the many workloads that load the address from one ConfigMap.
    Unknown,
}

/// A variable or an argument that may have an address.
struct Setting<'a> {
    caller: Caller,
    namespace: &'a str,
    /// Empty for an argument.
    name: &'a str,
    text: &'a str,
}

/// Returns how each caller addresses each called workload, which is given by its index.
pub(crate) fn find_caller_callee_pairs<'a>(
    apps: &[App<'a>],
    services: &[Service<'_>],
    lookup: &ObjectIndex<'a>,
) -> VecMap<(Caller, usize), CalleeAddressing> {
    let mut found = VecMap::new();
    let by_name = services.iter().map(|it| ((it.object.namespace, it.object.name), it)).collect_map();
    for Setting { caller, namespace, name, text } in settings(apps, lookup) {
        let mentioned = service_names_in_text(text, namespace).filter_map(|host| by_name.get(&host));
        for service in mentioned.filter(|service| refers_to_service(name, text, namespace, service)) {
            let is_called = |called: &&usize| {
                Caller::Workload(**called) != caller
                    && !client_exemptions::no_clients_reason(&apps[**called], service)
                        .is_some_and(|it| it.skips_calls(service))
            };
            for called in service.apps.iter().filter(is_called) {
                let addressing = found.entry((caller, *called)).or_insert(CalleeAddressing::Service);
                *addressing = callee_addressing(text, service, &apps[*called]).max(*addressing);
            }
        }
    }
    found
}

/// The settings of all running workloads. Those of a ConfigMap that many of them load are listed once.
fn settings<'a>(apps: &[App<'a>], lookup: &ObjectIndex<'a>) -> Vec<Setting<'a>> {
    let mut all = Vec::new();
    let mut users: VecMap<(&str, &str), VecSet<usize>> = VecMap::new();
    for (index, app) in apps.iter().enumerate().filter(|(_, app)| live::has_ready_pod(app)) {
        let namespace = app.object.namespace;
        let caller = Caller::Workload(index);
        all.extend(own_settings(app, lookup).into_iter().map(|(name, text)| Setting { caller, namespace, name, text }));
        for config in loaded_configs(app) {
            users.entry((namespace, config)).or_default().insert(index);
        }
    }
    for ((namespace, config), users) in users {
        let callers = match users.len() {
            SHARED_CONFIG_USERS.. => vec![Caller::Unknown],
            _ => users.into_iter().map(Caller::Workload).collect_vec(),
        };
        for caller in callers {
            let entries = config_entries(namespace, config, lookup).into_iter();
            all.extend(entries.map(|(name, text)| Setting { caller, namespace, name, text }));
        }
    }
    all
}

/// A workload that is configured with the address of `service`, and that it does not select.
pub(crate) fn find_caller<'r, 'a>(
    service: &Service<'_>,
    apps: &'r [App<'a>],
    lookup: &ObjectIndex<'a>,
) -> Option<&'r App<'a>> {
    let calls = |app: &&App<'a>| {
        let mut values = env_and_args(app, lookup).into_iter();
        live::has_ready_pod(app)
            && values.any(|(name, text)| refers_to_service(name, text, app.object.namespace, service))
    };
    apps.iter().enumerate().filter(|(index, _)| !service.apps.contains(index)).map(|(_, app)| app).find(calls)
}

/// Returns the namespace and name of each Service that `text` may refer to. Every word is tried as a name, both in
/// `namespace` and with the next word as its namespace.
pub(super) fn service_names_in_text<'t>(text: &'t str, namespace: &'t str) -> impl Iterator<Item = (&'t str, &'t str)> {
    let words = text.split(|c: char| !c.is_ascii_alphanumeric() && c != '-');
    let qualified = words.clone().skip(1).zip(words.clone());
    let hosts = words.map(|name| (namespace, name)).chain(qualified).collect_set();
    hosts.into_iter()
}

/// Returns a workload's environment variables and arguments as (name, value) pairs. Arguments have an empty name.
pub(super) fn env_and_args<'a>(app: &App<'a>, lookup: &ObjectIndex<'a>) -> Vec<(&'a str, &'a str)> {
    let loaded = loaded_configs(app).into_iter().flat_map(|name| config_entries(app.object.namespace, name, lookup));
    own_settings(app, lookup).into_iter().chain(loaded).collect_vec()
}

/// The names of the ConfigMaps from which the workload takes all variables.
fn loaded_configs<'a>(app: &App<'a>) -> Vec<&'a str> {
    let sources = app.containers().flat_map(|container| container.items_at("envFrom"));
    sources.filter_map(|source| source.text_at("configMapRef.name")).collect_vec()
}

fn config_entries<'a>(namespace: &str, name: &str, lookup: &ObjectIndex<'a>) -> Vec<(&'a str, &'a str)> {
    let data = lookup.get("ConfigMap", namespace, name).and_then(|config| config.yaml.field("data"));
    let pairs = data.into_iter().flat_map(YamlRef::map_entries);
    pairs.filter_map(|(name, value)| Some((name, value.text()?))).collect_vec()
}

/// Like [`env_and_args`], without the variables of `envFrom`.
fn own_settings<'a>(app: &App<'a>, lookup: &ObjectIndex<'a>) -> Vec<(&'a str, &'a str)> {
    let mut all = Vec::new();
    let config = |name: Option<&str>| lookup.get("ConfigMap", app.object.namespace, name?)?.yaml.field("data");
    for container in app.containers() {
        for variable in container.items_at("env") {
            let name = variable.text_at("name").unwrap_or_default();
            let reference = variable.get("valueFrom.configMapKeyRef");
            let referred = reference.and_then(|at| config(at.text_at("name"))?.field(at.text_at("key")?));
            let value = variable.field("value").or(referred).and_then(YamlRef::text);
            all.extend(value.map(|value| (name, value)));
        }
        let words = container.items_at("args").chain(container.items_at("command"));
        all.extend(words.filter_map(|word| Some(("", word.text()?))));
    }
    all
}

/// Whether `text` uses the Service's name as a hostname: with one of its ports, in a URL, with its namespace, or as the
/// whole value of a variable such as `DB_HOST`. The name alone, as in `CACHE_TYPE=redis`, does not count.
pub(super) fn refers_to_service(env_var_name: &str, text: &str, namespace: &str, service: &Service<'_>) -> bool {
    let (name, own) = (service.object.name, service.object.namespace);
    let is_word_char = |c: char| c.is_ascii_alphanumeric() || c == '-' || c == '_';
    text.match_indices(name).any(|(at, _)| {
        let (before, after) = (&text[..at], &text[at + name.len()..]);
        if before.ends_with(|c| is_word_char(c) || c == '.') || after.starts_with(is_word_char) {
            return false;
        }
        let (after, qualified) = match after.strip_prefix('.').and_then(|rest| rest.strip_prefix(own)) {
            Some(rest) => (rest.trim_start_matches(".svc").trim_start_matches(".cluster.local"), true),
            None if namespace == own => (after, false),
            None => return false,
        };
        let port =
            after.strip_prefix(':').map(|rest| &rest[..rest.find(|c: char| !c.is_ascii_digit()).unwrap_or(rest.len())]);
        let is_address = || {
            const ADDRESS_ENV_VAR_KEYWORDS: [&str; 8] =
                ["HOST", "ADDR", "URL", "URI", "SERVICE", "SERVER", "ENDPOINT", "HOSTNAME"];
            let env_var_name = env_var_name.to_ascii_uppercase();
            before.is_empty()
                && after.is_empty()
                && ADDRESS_ENV_VAR_KEYWORDS.iter().any(|word| env_var_name.contains(word))
        };
        let is_in_url = before.ends_with("://") || before.ends_with('@');
        qualified || is_in_url || port.is_some_and(|port| service.has_port(port)) || is_address()
    })
}

/// Infers how a caller configured with the address `text` reaches the pods: through the Service, or by caching pod IPs.
fn callee_addressing(text: &str, service: &Service<'_>, callee: &App<'_>) -> CalleeAddressing {
    let is_grpc = |port: YamlRef<'_>| {
        let is_named =
            ["appProtocol", "name"].iter().filter_map(|key| port.text_at(key)).any(|it| it.starts_with("grpc"));
        let is_only_port = !text.contains(':') && service.object.yaml.items_at("spec.ports").count() == 1;
        is_named && (is_only_port || port.text_at("port").is_some_and(|number| text.contains(&format!(":{number}"))))
    };
    // For an address with a `dns+` or `dnssrv` prefix, Thanos, Loki and Mimir re-resolve the pod IPs themselves instead
    // of relying on gRPC's cached DNS results.
    let has_own_discovery = text.contains("dns+") || text.contains("dnssrv");
    let uses_grpc = text.contains(&format!("dns:///{}", service.object.name))
        || !has_own_discovery && service.object.yaml.items_at("spec.ports").any(is_grpc);
    if service.is_headless() && uses_grpc {
        CalleeAddressing::CachedAddresses
    } else if has_own_discovery {
        CalleeAddressing::Service
    } else {
        default_addressing(service, callee)
    }
}

/// How a client without its own service discovery reaches the pods of `callee`. Clients of a StatefulSet are taken to
/// have one, because they usually name its members or fail over between them.
pub(super) fn default_addressing(service: &Service<'_>, callee: &App<'_>) -> CalleeAddressing {
    match service.is_headless() && callee.workload_kind != WorkloadKind::StatefulSet {
        true => CalleeAddressing::ResolvedAddresses,
        false => CalleeAddressing::Service,
    }
}
