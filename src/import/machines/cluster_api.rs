//! Reads Cluster API objects: a control plane with MachineDeployments and MachinePools, or a Cluster with a topology.
//! Source: cluster-api `api/core/v1beta1`, `v1beta2` and `api/controlplane/kubeadm`.

use super::tools::duration;
use super::{Cluster, Masters, Pool, Strategy, Taint, count_or_share, flags, pairs};
use crate::import::kinds::Kind;
use crate::import::naming::Names;
use crate::import::node::{At, Spot};
use crate::import::objects::{Object, labels};
use crate::import::sheet::{Known, Lost, Origin, Row, Table};
use crate::import::versions::version;

pub(super) fn read(objects: &[Object<'_>]) -> Cluster {
    let of = |kind: Kind| objects.iter().filter(move |object| object.kind == kind);
    let mut cluster = Cluster::default();
    let definition = of(Kind::ClusterApi).next();
    let mut names = Names::without(super::nodes::RESERVED);
    let mut rows: Vec<Row> = Vec::new();
    if let Some(object) = definition {
        let at = object.at;
        cluster.name = Some(Known::taken(object.name.to_owned(), at.get("metadata.name").unwrap_or(at).spot()));
        if let Some(topology) = at.get("spec.topology") {
            versions(&mut cluster, topology.key("version"));
            cluster.masters = masters(topology.get("controlPlane"));
            let groups = topology.list("workers.machineDeployments").chain(topology.list("workers.machinePools"));
            for group in groups {
                cluster.pools.push(pool(group, group.text_at("name").unwrap_or("workers"), &mut names));
            }
        }
    }
    for plane in of(Kind::ControlPlane) {
        versions(&mut cluster, plane.at.get("spec.version"));
        // Managed control planes (EKS, GKE, AKS) have no `replicas`; KubeadmControlPlane and similar kinds do.
        cluster.masters = cluster.masters.or(masters(plane.at.get("spec")));
        let config = plane.at.get("spec.kubeadmConfigSpec.clusterConfiguration");
        for component in ["controllerManager", "apiServer"] {
            config.into_iter().for_each(|config| flags::extra_args(&mut cluster, config, component));
        }
        let surge = ["spec.rollout.strategy.rollingUpdate.maxSurge", "spec.rolloutStrategy.rollingUpdate.maxSurge"];
        let given = surge.iter().find_map(|path| plane.at.get(path)).filter(|_| rows.is_empty());
        rows.extend(given.and_then(|at| {
            let (key, origin) = ("control_plane_max_surge".to_owned(), Origin::Taken(at.spot()));
            Some(Row { key, value: count_or_share(at)?, origin })
        }));
    }
    for group in of(Kind::Machines) {
        versions(&mut cluster, group.at.get("spec.template.spec.version"));
        let mut pool = pool(group.at.get("spec").unwrap_or(group.at), group.name, &mut names);
        machine(&mut pool, group, objects);
        cluster.pools.push(pool);
    }
    if of(Kind::MachineHealthCheck).next().is_some() {
        cluster.actors.push(health_check(objects));
    }
    if definition.is_some() || !cluster.pools.is_empty() {
        cluster.strategy = Some(Strategy { rows, ..tool() });
    }
    cluster
}

fn tool() -> Strategy {
    Strategy::guessed("cluster-api", "the input contains Cluster API objects")
}

/// Lowers the cluster's version to the one at `at`. The upgrade starts from the lowest version of any component.
fn versions(cluster: &mut Cluster, at: Option<At<'_>>) {
    let Some(at) = at else { return };
    let Some((found, _)) = at.text().and_then(version) else {
        return cluster.lost.push(unfilled("version", at.spot()));
    };
    if cluster.version.as_ref().is_none_or(|known| found < known.value) {
        cluster.version = Some(Known::taken(found, at.spot()));
    }
}

/// Reports a field that still holds a template variable.
fn unfilled(field: &str, spot: Spot) -> Lost {
    let reason =
        "the value looks like an unsubstituted variable; run `clusterctl generate` or `envsubst` first".to_owned();
    Lost { field: field.to_owned(), reason, spot }
}

fn masters(at: Option<At<'_>>) -> Option<Masters> {
    let replicas = at?.key("replicas")?;
    let count = replicas.whole().and_then(|count| u32::try_from(count).ok())?;
    Some(Masters { count: Known::taken(count.clamp(1, 9), replicas.spot()), zones: None, schedulable: None })
}

/// Builds a node pool from the `spec` of a MachineDeployment or MachinePool, or from an entry of a Cluster topology.
fn pool(at: At<'_>, name: &str, names: &mut Names) -> Pool {
    let mut pool = Pool::defined(name, at.spot(), tool(), names);
    settings(&mut pool, at);
    pool.count = Some(match at.key("replicas").map(|given| (given.whole(), given.spot())) {
        Some((Some(count), spot)) => Known::taken(count.clamp(1, 100_000) as u32, spot),
        Some((None, spot)) => {
            pool.lost.push(unfilled("replicas", spot));
            Known::guessed(1, "`replicas` is an unsubstituted variable")
        }
        None => Known::guessed(1, "Cluster API defaults to 1 replica"),
    });
    let domains = at.list("failureDomains").count().max(1) as u32;
    pool.zones =
        at.key("failureDomains").or(at.get("template.spec.failureDomain")).map(|at| Known::taken(domains, at.spot()));
    let template = at.get("template.metadata.labels").or(at.get("metadata.labels"));
    pool.labels = template.map(|_| {
        let own = labels(at, "template.metadata.labels").into_iter().chain(labels(at, "metadata.labels"));
        // Cluster API copies only these labels to the Node. Source: cluster-api proposal
        // 20220927-label-sync-between-machine-and-nodes.
        pairs(
            own.filter(|(key, _)| key.starts_with("node-role.kubernetes.io/") || key.contains("node.cluster.x-k8s.io")),
        )
    });
    pool.taints = Taint::all(at, "template.spec.taints");
    pool
}

/// Sets the node pool's size from the instance type in the infrastructure template that `group` refers to.
fn machine(pool: &mut Pool, group: &Object<'_>, objects: &[Object<'_>]) {
    let reference = group.at.get("spec.template.spec.infrastructureRef");
    let named = |template: &&Object<'_>| {
        template.kind == Kind::MachineTemplate
            && reference.is_some_and(|at| {
                at.text_at("name") == Some(template.name) && at.text_at("kind") == Some(template.word)
            })
    };
    let Some(template) = objects.iter().find(named) else { return };
    const TYPES: [&str; 6] = [
        "spec.template.spec.instanceType",
        "spec.template.spec.vmSize",
        "spec.template.spec.flavor",
        "spec.awsLaunchTemplate.instanceType",
        "spec.template.vmSize",
        "spec.instanceType",
    ];
    pool.of_type(TYPES.iter().find_map(|path| template.at.get(path)));
}

/// Reads rolling update settings from a MachineDeployment's `spec` or a topology entry, in v1beta2 or v1beta1.
fn settings(pool: &mut Pool, at: At<'_>) {
    let strategy = at.get("rollout.strategy").or(at.key("strategy"));
    let rolling = |field: &str| strategy?.key("rollingUpdate")?.key(field);
    pool.setting("max_surge", rolling("maxSurge"), count_or_share);
    pool.setting("max_unavailable", rolling("maxUnavailable"), count_or_share);
    let of_machine = |path: &str| at.get("template.spec").and_then(|spec| spec.get(path)).or(at.get(path));
    pool.setting("min_ready_seconds", of_machine("minReadySeconds"), duration);
    let timeout = of_machine("deletion.nodeDrainTimeoutSeconds").or(of_machine("nodeDrainTimeout"));
    pool.setting("node_drain_timeout", timeout, duration);
    if let Some(kind) = strategy.and_then(|strategy| strategy.key("type")).filter(|at| at.text() == Some("OnDelete")) {
        let reason = "with OnDelete you choose the order and pace, but a rolling update is simulated".to_owned();
        pool.lost.push(Lost { field: "rolling update type OnDelete".to_owned(), reason, spot: kind.spot() });
    }
}

fn health_check(objects: &[Object<'_>]) -> Table {
    let mut actor = Table::new("[[actor]]");
    if let Some(check) = objects.iter().find(|object| object.kind == Kind::MachineHealthCheck) {
        actor.taken("name", "\"machine-health-check\"", check.at.spot());
    }
    actor
}
