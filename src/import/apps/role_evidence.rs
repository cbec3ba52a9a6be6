//! Infers a workload's `role`, such as stateless or data store, from its manifest.
//!
//! `rollproof advise` suggests more replicas only if the role makes that safe. A second replica of a database would
//! split its data, so even weak evidence is enough to classify a workload as not stateless.

use super::network::client_exemptions;
use super::network::services::{PortPurpose, Service};
use super::settings::configured_env;
use super::software::{args_and_env, is_controller, leader_election_enabled, name_contains_listed_word, suggests};
use super::{App, WorkloadKind, image_name, queue_workers, scaling};
use crate::import::objects::kinds::Kind;
use crate::import::objects::lookup::ObjectIndex;
use crate::import::output::basis::Basis;
use crate::import::profiles::recognized::{self, Trait};
use crate::import::syntax::tree::YamlRef;
use crate::scenario::guesses::row::Guess;
use crate::world::spec::role::WorkloadRole;

/// A kind of stateful product, the role that it has, and its description in the generated scenario file.
type Stateful = (Trait, WorkloadRole, &'static str);

const QUORUM_SYSTEM: Stateful = (Trait::QuorumMember, WorkloadRole::QuorumMember, "a quorum system");
const DATA_STORE: Stateful = (Trait::DataStore, WorkloadRole::DataStore, "a data store");
const STATEFUL: [Stateful; 2] = [QUORUM_SYSTEM, DATA_STORE];
/// Words in the names of programs that accompany a database or message broker but keep none of its data.
const COMPANION_WORDS: &str = "exporter proxy router gateway operator controller adapter admin ui console dashboard \
    dashboards express commander insight client cli agent injector webhook csi k8s template dataplane reloader connect \
    connector consumer producer bridge registry rest api backup mcp";
/// The JDBC URLs of databases that run in the client's process, unless a host follows.
const EMBEDDED_JDBC_URLS: [&str; 3] = ["jdbc:h2:", "jdbc:hsqldb:", "jdbc:derby:"];
/// Arguments that start a server in a development mode, which is taken to keep its state in the process.
const DEVELOPMENT_MODES: [&str; 3] = ["start-dev", "-dev", "--dev"];
/// Words that follow a product in the name of one of its servers, as in `redis-master`.
const SERVER_SUFFIXES: &str = "master primary leader main slave replica replicas follower standby secondary server \
    node cluster broker store cache data deployment";
/// Volume sources that only one node can mount for writing.
const BLOCK_DEVICE_VOLUME_SOURCES: [&str; 6] =
    ["awsElasticBlockStore", "gcePersistentDisk", "azureDisk", "iscsi", "rbd", "fc"];

struct InferredWorkloadRole {
    role: WorkloadRole,
    reason: String,
}

impl InferredWorkloadRole {
    fn new(role: WorkloadRole, reason: impl Into<String>) -> InferredWorkloadRole {
        InferredWorkloadRole { role, reason: reason.into() }
    }
}

/// Sets the inferred `role`, such as data store or webhook, of each workload that may not be stateless. Call this after
/// autoscalers and simulated clients have been added.
pub(crate) fn add_inferred_roles(apps: &mut [App<'_>], services: &[Service<'_>], lookup: &ObjectIndex<'_>) {
    let mut selecting: Vec<Vec<&Service<'_>>> = vec![Vec::new(); apps.len()];
    for service in services.iter().filter(|service| service.purpose != PortPurpose::Monitoring) {
        service.apps.iter().for_each(|index| selecting[*index].push(service));
    }
    for (app, services) in apps.iter_mut().zip(selecting) {
        if let Some(InferredWorkloadRole { role, reason }) = infer_role(app, &services, lookup) {
            app.table.add_assumed(Basis::Advice, "role", role.name(), reason);
        }
    }
}

/// The container of a known database that holds the only copy of its data, and the database's name. Call this after
/// replication settings have been added, because a replicated application copies its data to a new member.
pub(crate) fn database<'a>(app: &App<'a>) -> Option<(YamlRef<'a>, &'a str)> {
    let is_database = |(_, name): &(YamlRef<'_>, &str)| {
        let is_stateful = STATEFUL.iter().any(|(kind, ..)| kind.is_in_name(name));
        is_stateful && !Trait::Disposable.is_in_name(name) && !is_companion(name)
    };
    // An image's name is weak evidence: without clients, the pod more likely runs that database's client tools.
    let is_exposed = matches!(app.workload_kind, WorkloadKind::Deployment | WorkloadKind::StatefulSet)
        && app.has_clients()
        && (!app.is_replicated() || app.table.assumes(Guess::InSync));
    app.containers().map(|it| (it, software_name_from_image(it))).find(is_database).filter(|_| is_exposed)
}

/// Infers a workload's role, such as data store or webhook, or returns `None` if it appears stateless. `services` are
/// those that select it, apart from any for monitoring.
fn infer_role(app: &App<'_>, services: &[&Service<'_>], lookup: &ObjectIndex<'_>) -> Option<InferredWorkloadRole> {
    if app.workload_kind == WorkloadKind::DaemonSet {
        return Some(InferredWorkloadRole::new(WorkloadRole::AddOn, "a DaemonSet runs one pod on each node"));
    }
    if let Some(command) = queue_workers::command(app) {
        return Some(InferredWorkloadRole::new(WorkloadRole::Stateless, format!("`{command}` is a queue worker")));
    }
    let serves = |purpose| services.iter().any(|service| service.purpose == purpose);
    let infrastructure = || {
        if serves(PortPurpose::Webhook) {
            Some(InferredWorkloadRole::new(WorkloadRole::Webhook, "the API server calls its Service as a webhook"))
        } else if serves(PortPurpose::AggregatedApi) {
            Some(InferredWorkloadRole::new(WorkloadRole::AddOn, "it serves an aggregated API"))
        } else {
            (app.object.namespace == "kube-system")
                .then(|| InferredWorkloadRole::new(WorkloadRole::AddOn, "it runs in kube-system"))
        }
    };
    let singleton = |reason| InferredWorkloadRole::new(WorkloadRole::Singleton, reason);
    role_from_software(app)
        .or_else(|| role_from_pod_storage(app, lookup))
        .or_else(|| singleton_reason(app, services, lookup).map(singleton))
        .or_else(infrastructure)
        .or_else(|| elected_despite_recreate(app))
}

/// Without a role, a scenario takes one pod with the Recreate strategy for a singleton.
fn elected_despite_recreate(app: &App<'_>) -> Option<InferredWorkloadRole> {
    let recreates = app.object.yaml.text_at("spec.strategy.type") == Some("Recreate");
    let is_elected = recreates && leader_election_enabled(app) == Some(true);
    is_elected.then(|| InferredWorkloadRole::new(WorkloadRole::Stateless, "its pods elect a leader"))
}

/// Infers a role if a container or the workload's name indicates known stateful software, such as a database. Images
/// are the strongest evidence.
fn role_from_software(app: &App<'_>) -> Option<InferredWorkloadRole> {
    let is_own = |container: &YamlRef<'_>| {
        !is_companion(image_name(*container)) && !is_companion(container.text_at("name").unwrap_or_default())
    };
    let containers = app.containers().filter(is_own);
    let by_image = |container: YamlRef<'_>| role_from_software_name(software_name_from_image(container), "the image");
    let by_program = |container: YamlRef<'_>| {
        role_from_software_name(container.items_at("command").next()?.text()?.rsplit('/').next()?, "the command")
    };
    let by_setting =
        |container: YamlRef<'_>| STATEFUL.into_iter().find_map(|kind| role_from_port_or_env(container, kind));
    let by_kind = || {
        let custom = Some(app.object).filter(|object| object.kind == Kind::Other)?;
        role_from_software_name(custom.kind_name, "the kind")
            .or_else(|| role_from_software_name(custom.api_group(), "the API group"))
    };
    let by_name = || containers.clone().next().and_then(|_| role_from_workload_name(app));
    (containers.clone().find_map(by_image))
        .or_else(|| containers.clone().find_map(by_program))
        .or_else(|| containers.clone().find_map(by_setting))
        .or_else(by_kind)
        .or_else(by_name)
}

/// Tools are often named after the product that they call, as in `kafka-lag-viewer`. So unless the pods have storage,
/// the product must be the last word that says what the workload is.
fn role_from_workload_name(app: &App<'_>) -> Option<InferredWorkloadRole> {
    const CONFIG_SOURCES: [&str; 4] = ["configMap", "secret", "projected", "downwardAPI"];
    let is_storage = |volume: YamlRef<'_>| CONFIG_SOURCES.iter().all(|source| volume.field(source).is_none());
    let has_storage =
        app.workload_kind == WorkloadKind::StatefulSet || app.pod_spec.items_at("volumes").any(is_storage);
    if !has_storage {
        let is_suffix = |word: &str| {
            word.len() == 1 || word.parse::<u32>().is_ok() || name_contains_listed_word(word, SERVER_SUFFIXES)
        };
        let last = recognized::words(app.object.name).filter(|word| !is_suffix(word)).last()?;
        role_from_software_name(&last, "the name")?;
    }
    role_from_software_name(app.object.name, "the name")
}

/// The software's name in a container image: `redis` for `docker.io/redis:7`, but `mssql` for `mssql/server`.
pub(super) fn software_name_from_image(container: YamlRef<'_>) -> &str {
    match image_name(container) {
        "server" | "all-in-one" => {
            container.text_at("image").and_then(|image| image.rsplit('/').nth(1)).unwrap_or_default()
        }
        name => name,
    }
}

/// Infers a workload's role if `name` is that of a stateful product, such as a database. `name_source` says where the
/// name was found, such as "the image".
fn role_from_software_name(name: &str, name_source: &str) -> Option<InferredWorkloadRole> {
    if is_companion(name) {
        return None;
    }
    let is_database = || recognized::words(name).last().is_some_and(|word| word.ends_with("db") || word == "database");
    let known = STATEFUL.into_iter().find(|(kind, ..)| kind.is_in_name(name));
    let (_, role, description) = known.or_else(|| is_database().then_some(DATA_STORE))?;
    Some(InferredWorkloadRole::new(role, format!("{name_source} `{name}` indicates {description}")))
}

pub(super) fn is_companion(name: &str) -> bool {
    suggests(name, Trait::KeepsNoData, COMPANION_WORDS)
}

/// Infers a workload's role if the container has a port or an environment variable that is typical of such a product.
fn role_from_port_or_env(container: YamlRef<'_>, (kind, role, description): Stateful) -> Option<InferredWorkloadRole> {
    let is_metrics = |port: &YamlRef<'_>| port.text_at("name").is_some_and(|name| name.contains("metrics"));
    let is_typical_port = |port: &u64| kind.products().any(|product| product.ports.contains(port));
    let is_typical_variable = |name: &&str| kind.products().flat_map(|product| &product.env).any(|it| it == name);
    let ports = container.items_at("ports").filter(|port| !is_metrics(port));
    let port = ports.filter_map(|port| port.u64_at("containerPort")).find(is_typical_port);
    let mut variables = container.items_at("env").filter_map(|variable| variable.text_at("name"));
    let variable = variables.find(is_typical_variable).map(|name| format!("the variable {name}"));
    let found = port.map(|port| format!("port {port}")).or(variable)?;
    Some(InferredWorkloadRole::new(role, format!("{found} indicates {description}")))
}

/// Infers a workload's role if it is a StatefulSet or mounts a volume that only one node can write to.
fn role_from_pod_storage(app: &App<'_>, lookup: &ObjectIndex<'_>) -> Option<InferredWorkloadRole> {
    if app.workload_kind == WorkloadKind::StatefulSet {
        let reason = match app.object.yaml.items_at("spec.volumeClaimTemplates").next() {
            Some(_) => "each pod has its own PersistentVolumeClaim",
            None => "its pods have stable identities, so they may not be interchangeable",
        };
        return Some(InferredWorkloadRole::new(WorkloadRole::DataStore, reason));
    }
    let is_exclusive = |name: &str| {
        let is_shared = |mode: YamlRef<'_>| matches!(mode.text(), Some("ReadWriteMany" | "ReadOnlyMany"));
        let claim = lookup.get("PersistentVolumeClaim", app.object.namespace, name);
        claim.is_none_or(|claim| !claim.yaml.items_at("spec.accessModes").any(is_shared))
    };
    let has_disk = app.pod_spec.items_at("volumes").any(|volume| {
        volume.text_at("persistentVolumeClaim.claimName").is_some_and(is_exclusive)
            || BLOCK_DEVICE_VOLUME_SOURCES.iter().any(|source| volume.field(source).is_some())
    });
    let role = if app.replicas.value > 1 { WorkloadRole::DataStore } else { WorkloadRole::Singleton };
    has_disk.then(|| InferredWorkloadRole::new(role, "it mounts a ReadWriteOnce volume"))
}

/// Explains why a workload with one replica may be unable to run two replicas.
fn singleton_reason(app: &App<'_>, services: &[&Service<'_>], lookup: &ObjectIndex<'_>) -> Option<String> {
    if app.replicas.value == 1 && scaling::is_capped_at_one(app, lookup) {
        return Some("its autoscaler allows only one replica".to_owned());
    }
    if app.replicas.value > 1 || app.table.has_key("hpa") {
        return None;
    }
    let strategy = |path| app.object.yaml.get("spec.strategy").and_then(|strategy| strategy.text_at(path));
    let mut names = app.containers().map(software_name_from_image).chain([app.object.name]);
    let single_instance = names.find(|name| Trait::SingleReplica.is_in_name(name) && !is_companion(name));
    let election = leader_election_enabled(app);
    let is_served = !services.is_empty() || app.unexposed_port.is_some() && app.has_clients();
    let reason = if strategy("type") == Some("Recreate") && election != Some(true) {
        "the Recreate strategy, which never runs two pods".to_owned()
    } else if matches!(strategy("rollingUpdate.maxSurge"), Some("0" | "0%")) && election != Some(true) {
        "maxSurge 0, which never runs two pods".to_owned()
    } else if writes_host_path(app) {
        "a writable hostPath volume".to_owned()
    } else if let Some(database) = embedded_database(app, lookup) {
        format!("an {database} database")
    } else if args_and_env(app).any(|setting| DEVELOPMENT_MODES.contains(&setting.as_str())) {
        "runs in development mode".to_owned()
    } else if let Some(name) = single_instance {
        format!("runs `{name}`, whose replicas share no state by default")
    } else if !services.is_empty() && services.iter().all(|service| service.lacks_tcp) {
        "serves only UDP or SCTP, so it may keep the state of each client".to_owned()
    } else if election == Some(false) || election.is_none() && is_controller(app) {
        "appears to be a controller without leader election".to_owned()
    } else if election.is_none() && !is_served && !client_exemptions::is_system_add_on(app) {
        "no Service or leader election to show that a second one is safe".to_owned()
    } else {
        return None;
    };
    Some(format!("it has one replica and {reason}"))
}

/// The database that runs inside the workload's process, according to its arguments and environment.
fn embedded_database(app: &App<'_>, lookup: &ObjectIndex<'_>) -> Option<&'static str> {
    let configured = configured_env(app, lookup).into_iter().filter_map(|(_, value)| value.text());
    let settings = args_and_env(app).chain(configured.map(str::to_owned));
    settings.map(|setting| setting.to_ascii_lowercase()).find_map(|setting| {
        if setting.contains("sqlite") {
            return Some("SQLite");
        }
        let is_remote = setting.contains("://");
        (!is_remote && EMBEDDED_JDBC_URLS.iter().any(|url| setting.contains(url))).then_some("embedded")
    })
}

fn writes_host_path(app: &App<'_>) -> bool {
    let mounts = app.containers().flat_map(|container| container.items_at("volumeMounts"));
    let is_read_only = |volume: &YamlRef<'_>| {
        let mut own = mounts.clone().filter(|mount| mount.text_at("name") == volume.text_at("name")).peekable();
        own.peek().is_some() && own.all(|mount| mount.is_true_at("readOnly"))
    };
    app.pod_spec.items_at("volumes").any(|volume| volume.field("hostPath").is_some() && !is_read_only(&volume))
}
