//! Cluster API: a control plane, its MachineDeployments and MachinePools, or all of them inside a Cluster with a topology.
//! Source: cluster-api `api/core/v1beta1`, `v1beta2` and `api/controlplane/kubeadm`.

use super::{Cluster, Masters, Pool, Strategy, Taint, count_or_share, flags, pairs};
use crate::import::kinds::Kind;
use crate::import::naming::Names;
use crate::import::node::{At, Spot};
use crate::import::objects::{Object, labels};
use crate::import::sheet::{Known, Lost, Origin, Row, Table, quoted};
use crate::import::versions::version;

pub(super) fn read(objects: &[Object<'_>]) -> Cluster {
    let of = |kind: Kind| objects.iter().filter(move |object| object.kind == kind);
    let mut cluster = Cluster::default();
    let definition = of(Kind::ClusterApi).next();
    let mut names = Names::without(super::nodes::RESERVED);
    let mut rows = Vec::new();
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
        // EKS, GKE and AKS run their own; only kubeadm's and its like have replicas.
        cluster.masters = cluster.masters.or(masters(plane.at.get("spec")));
        let config = plane.at.get("spec.kubeadmConfigSpec.clusterConfiguration");
        for component in ["controllerManager", "apiServer"] {
            flags::extra_args(&mut cluster, config.and_then(|config| config.key(component)));
        }
        let surge = ["spec.rollout.strategy.rollingUpdate.maxSurge", "spec.rolloutStrategy.rollingUpdate.maxSurge"];
        setting(&mut rows, "control_plane_max_surge", surge.iter().find_map(|path| plane.at.get(path)));
    }
    for group in of(Kind::Machines) {
        versions(&mut cluster, group.at.get("spec.template.spec.version"));
        let mut pool = pool(group.at.get("spec").unwrap_or(group.at), group.name, &mut names);
        machine(&mut pool, group, objects);
        cluster.pools.push(pool);
        settings(&mut rows, group.at);
    }
    if of(Kind::MachineHealthCheck).next().is_some() {
        cluster.actors.push(health_check(objects));
    }
    if definition.is_some() || !cluster.pools.is_empty() {
        let name = Known::guessed("cluster-api", "the input contains Cluster API objects");
        cluster.strategy = Some(Strategy { name, rows });
    }
    cluster
}

/// The lowest version that any part has: where the upgrade begins.
fn versions(cluster: &mut Cluster, at: Option<At<'_>>) {
    let Some(at) = at else { return };
    let Some((found, _)) = at.text().and_then(version) else {
        return cluster.lost.push(unfilled("version", at.spot()));
    };
    if cluster.version.as_ref().is_none_or(|known| found < known.value) {
        cluster.version = Some(Known::taken(found, at.spot()));
    }
}

/// A variable of a template.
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

/// A group with `replicas` and perhaps a failure domain, as both forms have them.
fn pool(at: At<'_>, name: &str, names: &mut Names) -> Pool {
    let mut pool = Pool::new(&names.give(&[name]), Some(at.spot()));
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
        // Only these reach a node. Source: cluster-api proposal 20220927-label-sync-between-machine-and-nodes.
        pairs(
            own.filter(|(key, _)| key.starts_with("node-role.kubernetes.io/") || key.contains("node.cluster.x-k8s.io")),
        )
    });
    pool.taints = Taint::all(at, "template.spec.taints");
    pool
}

/// The machines' type, which stands in the template that the group refers to.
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

fn setting(rows: &mut Vec<Row>, key: &str, at: Option<At<'_>>) {
    let Some(at) = at else { return };
    let value = count_or_share(at);
    if let Some(value) = value.filter(|_| !rows.iter().any(|row| row.key == key)) {
        rows.push(Row { key: key.to_owned(), value, origin: Origin::Taken(at.spot()) });
    }
}

/// How a group rolls; the first group that says it speaks for all, because a plan has one set of settings.
fn settings(rows: &mut Vec<Row>, at: At<'_>) {
    let either = |new: &str, old: &str| at.get(new).or(at.get(old));
    let rolling = |field: &str| {
        either(&format!("spec.rollout.strategy.rollingUpdate.{field}"), &format!("spec.strategy.rollingUpdate.{field}"))
    };
    setting(rows, "max_surge", rolling("maxSurge"));
    setting(rows, "max_unavailable", rolling("maxUnavailable"));
    let spans = [
        ("min_ready_seconds", either("spec.template.spec.minReadySeconds", "spec.minReadySeconds")),
        (
            "node_drain_timeout",
            either("spec.template.spec.deletion.nodeDrainTimeoutSeconds", "spec.template.spec.nodeDrainTimeout"),
        ),
    ];
    for (key, at) in spans {
        let Some((text, spot)) = at.and_then(|at| Some((at.text()?, at.spot()))) else { continue };
        let written = if text.bytes().all(|b| b.is_ascii_digit()) { format!("{text}s") } else { text.to_owned() };
        if crate::config::quantity::span(&written).is_ok() && !rows.iter().any(|row| row.key == key) {
            rows.push(Row { key: key.to_owned(), value: quoted(&written), origin: Origin::Taken(spot) });
        }
    }
}

fn health_check(objects: &[Object<'_>]) -> Table {
    let mut actor = Table::new("[[actor]]");
    if let Some(check) = objects.iter().find(|object| object.kind == Kind::MachineHealthCheck) {
        actor.taken("name", "\"machine-health-check\"", check.at.spot());
    }
    actor
}
