//! kops: a Cluster and its InstanceGroups. Source: kops `pkg/apis/kops/v1alpha2/cluster.go`, `instancegroup.go`.

use std::collections::BTreeSet;

use super::{Cluster, Masters, Pool, Strategy, Taint, count_or_share, flags, pairs};
use crate::import::kinds::Kind;
use crate::import::naming::Names;
use crate::import::node::{At, Spot};
use crate::import::objects::{Object, labels};
use crate::import::sheet::{Known, Lost, Origin, Row, Table, quoted};
use crate::import::versions::version;

pub(super) fn read(objects: &[Object<'_>]) -> Cluster {
    let mut cluster = Cluster::default();
    let groups: Vec<&Object<'_>> = objects.iter().filter(|object| object.kind == Kind::KopsGroup).collect();
    let definition = objects.iter().find(|object| object.kind == Kind::KopsCluster);
    if let Some(object) = definition {
        whole(&mut cluster, object);
    }
    if definition.is_none() && groups.is_empty() {
        return cluster;
    }
    let mut masters: Vec<&Object<'_>> = Vec::new();
    let mut names = Names::without(super::nodes::RESERVED);
    for group in groups {
        match group.at.text_at("spec.role") {
            Some("Master" | "ControlPlane") => masters.push(group),
            Some("Bastion") => {}
            Some("APIServer") => {
                lose(&mut cluster, "role: APIServer", "dedicated API server nodes are not supported", group.at.spot())
            }
            Some(_) | None => cluster.pools.push(pool(group, &names.give(&[group.name]))),
        }
    }
    cluster.masters = masters_of(&masters).or(cluster.masters);
    cluster.strategy = Some(strategy(&cluster, definition));
    cluster
}

fn lose(cluster: &mut Cluster, field: &str, reason: &str, spot: Spot) {
    cluster.lost.push(Lost { field: field.to_owned(), reason: reason.to_owned(), spot });
}

fn whole(cluster: &mut Cluster, object: &Object<'_>) {
    let at = object.at;
    cluster.name = Some(Known::taken(object.name.to_owned(), at.get("metadata.name").unwrap_or(at).spot()));
    if let Some(given) = at.get("spec.kubernetesVersion") {
        cluster.version = given.text().and_then(version).map(|(version, _)| Known::taken(version, given.spot()));
    }
    let main = at.list("spec.etcdClusters").find(|etcd| etcd.text_at("name") == Some("main"));
    if let Some(etcd) = main {
        let members = etcd.list("etcdMembers").count() as u32;
        let count = Known::taken(members.clamp(1, 9), etcd.spot());
        cluster.masters = Some(Masters { count, zones: None, schedulable: None });
        if let Some((found, spot)) = etcd.get("version").and_then(|at| Some((version(at.text()?)?.0, at.spot()))) {
            cluster.set("etcd.version.from", quoted(&found.to_string()), spot);
        }
        flags::fields(cluster, Some(etcd));
    }
    let balancer = at.get("spec.api.loadBalancer");
    let preset = match balancer {
        Some(balancer) if balancer.text_at("class") == Some("Network") => "\"nlb\"",
        Some(_) => "\"elb-classic\"",
        // Clients find the masters by DNS.
        None => "\"none\"",
    };
    cluster.set("control_plane.load_balancer", preset, balancer.or(at.get("spec")).unwrap_or(at).spot());
    for component in ["kubeControllerManager", "kubeAPIServer"] {
        flags::fields(cluster, at.get("spec").and_then(|spec| spec.key(component)));
    }
    if at.is_set("spec.clusterAutoscaler.enabled") {
        let mut actor = Table::new("[[actor]]");
        let spot = at.get("spec.clusterAutoscaler").map_or(at.spot(), At::spot);
        actor.taken("name", "\"cluster-autoscaler\"", spot);
        cluster.actors.push(actor);
    }
}

/// Where a group's machines are: on AWS a subnet is of one zone, elsewhere zones have names of their own.
fn zones(at: At<'_>) -> BTreeSet<&str> {
    let named: BTreeSet<&str> = at.list("spec.zones").filter_map(At::text).collect();
    if named.is_empty() { at.list("spec.subnets").filter_map(At::text).collect() } else { named }
}

fn masters_of(groups: &[&Object<'_>]) -> Option<Masters> {
    let first = groups.first()?;
    let count: u64 = groups.iter().map(|group| group.at.count_at("spec.minSize").unwrap_or(1)).sum();
    let zones: BTreeSet<&str> = groups.iter().flat_map(|group| zones(group.at)).collect();
    Some(Masters {
        count: Known::taken(count.clamp(1, 9) as u32, first.at.spot()),
        zones: (!zones.is_empty()).then(|| Known::taken(zones.len().min(9) as u32, first.at.spot())),
        schedulable: None,
    })
}

fn pool(group: &Object<'_>, name: &str) -> Pool {
    let at = group.at;
    let mut pool = Pool::new(name, Some(at.spot()));
    let size = |key: &str| at.get(key).and_then(|at| Some((u32::try_from(at.whole()?).ok()?, at.spot())));
    let (least, most) = (size("spec.minSize"), size("spec.maxSize"));
    pool.count = match least {
        _ if at.text_at("spec.manager") == Some("Karpenter") => None,
        Some((least, spot)) if least > 0 => Some(Known::taken(least, spot)),
        Some((_, spot)) => most.filter(|(most, _)| *most > 0).map(|_| Known { value: 1, origin: Origin::Taken(spot) }),
        None => Some(Known::guessed(2, "kOps defaults to 2 nodes")),
    };
    if let (Some((least, spot)), Some((most, _))) = (least, most)
        && least < most
    {
        pool.range = Some((least.max(1), most, spot));
    }
    let given = at.get("spec.zones").or(at.get("spec.subnets"));
    pool.zones = given.map(|given| Known::taken(zones(at).len().max(1) as u32, given.spot()));
    pool.of_type(at.get("spec.machineType"));
    let mut all = pairs(labels(at, "spec.nodeLabels").into_iter());
    all.push(("kops.k8s.io/instancegroup".to_owned(), group.name.to_owned()));
    pool.labels = Some(all);
    pool.taints = Taint::all(at, "spec.taints");
    let mut lose = |field: &str, reason: &str| {
        if let Some(at) = at.get(field) {
            pool.lost.push(Lost { field: field.to_owned(), reason: reason.to_owned(), spot: at.spot() });
        }
    };
    lose("spec.warmPool", "instances from a warm pool start faster than the simulated ones");
    lose(
        "spec.mixedInstancesPolicy",
        "Spot Instances can be interrupted at any time; to add such a fault, see `rollproof list faults`",
    );
    pool
}

/// kops of those years waited and drained in other ways. Source: the presets' own sources.
fn strategy(cluster: &Cluster, definition: Option<&Object<'_>>) -> Strategy {
    let version = cluster.version.as_ref().map(|known| known.value);
    let name = match version {
        Some(version) if !version.at_least(1, 13) => "kops-2018",
        Some(version) if !version.at_least(1, 16) => "kops-1.15",
        Some(_) | None => "kops",
    };
    let mut rows = Vec::new();
    let rolling = definition.and_then(|object| object.at.get("spec.rollingUpdate"));
    let keys = [
        ("maxSurge", "max_surge"),
        ("maxUnavailable", "max_unavailable"),
        ("drainAndTerminate", "drain_and_terminate"),
    ];
    for (field, key) in keys.into_iter().filter(|_| name == "kops") {
        let Some(at) = rolling.and_then(|rolling| rolling.key(field)) else { continue };
        let value = count_or_share(at).or_else(|| at.flag().map(|flag| flag.to_string()));
        rows.extend(value.map(|value| Row { key: key.to_owned(), value, origin: Origin::Taken(at.spot()) }));
    }
    Strategy { name: Known::guessed(name, "the input contains a kOps Cluster or InstanceGroup"), rows }
}
