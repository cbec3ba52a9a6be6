//! Reads a kOps Cluster and its InstanceGroups. Source: kops `pkg/apis/kops/v1alpha2/cluster.go`, `instancegroup.go`.

use std::collections::BTreeSet;

use super::tools::KARPENTER;
use super::{Cluster, Masters, Pool, Strategy, Taint, count_or_share, flags, pairs};
use crate::import::kinds::Kind;
use crate::import::naming::Names;
use crate::import::node::{At, Spot};
use crate::import::objects::{Object, labels};
use crate::import::sheet::{Known, Lost, Origin, Row, Table, quoted};
use crate::import::versions::version;

/// The node label that names an instance group.
const GROUP_LABEL: &str = "kops.k8s.io/instancegroup";

pub(super) fn read(objects: &[Object<'_>]) -> Cluster {
    let mut cluster = Cluster::default();
    let groups: Vec<&Object<'_>> = objects.iter().filter(|object| object.kind == Kind::KopsGroup).collect();
    let definition = objects.iter().find(|object| object.kind == Kind::KopsCluster);
    if let Some(object) = definition {
        whole(&mut cluster, object);
    }
    if definition.is_none() && groups.is_empty() {
        let is_kops_node = |object: &Object<'_>| {
            object.kind == Kind::Node && object.labels().iter().any(|(key, _)| *key == GROUP_LABEL)
        };
        if objects.iter().any(is_kops_node) {
            let tool = Strategy::guessed("kops", "the nodes have kOps instance group labels");
            cluster.strategy = Some(Strategy { rows: without_surge(None, objects).into_iter().collect(), ..tool });
        }
        return cluster;
    }
    let tool = Strategy::guessed(era(&cluster), "the input contains a kOps Cluster or InstanceGroup");
    let mut masters: Vec<&Object<'_>> = Vec::new();
    let mut names = Names::without(super::nodes::RESERVED);
    for group in groups {
        match group.at.text_at("spec.role") {
            Some("Master" | "ControlPlane") => masters.push(group),
            Some("Bastion") => {}
            Some("APIServer") => {
                lose(&mut cluster, "role: APIServer", "dedicated API server nodes are not supported", group.at.spot())
            }
            Some(_) | None => cluster.pools.push(pool(group, &tool, &mut names)),
        }
    }
    cluster.masters = masters_of(&masters).or(cluster.masters);
    cluster.strategy = Some(Strategy { rows: cluster_settings(&mut cluster, &tool, definition, objects), ..tool });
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
        flags::fields(cluster, "etcd", Some(etcd));
    }
    let balancer = at.get("spec.api.loadBalancer");
    let preset = match balancer {
        Some(balancer) if balancer.text_at("class") == Some("Network") => "\"nlb\"",
        Some(_) => "\"elb-classic\"",
        // Without a load balancer, clients find the control-plane nodes through DNS.
        None => "\"none\"",
    };
    cluster.set("control_plane.load_balancer", preset, balancer.or(at.get("spec")).unwrap_or(at).spot());
    for component in ["kubeControllerManager", "kubeAPIServer"] {
        flags::fields(cluster, component, at.get("spec").and_then(|spec| spec.key(component)));
    }
    if at.is_set("spec.clusterAutoscaler.enabled") {
        let mut actor = Table::new("[[actor]]");
        let spot = at.get("spec.clusterAutoscaler").map_or(at.spot(), At::spot);
        actor.taken("name", "\"cluster-autoscaler\"", spot);
        cluster.actors.push(actor);
    }
}

/// Returns an InstanceGroup's zones, or else its subnets, because on AWS each subnet is in one zone.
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

fn pool(group: &Object<'_>, tool: &Strategy, names: &mut Names) -> Pool {
    let at = group.at;
    let mut pool = Pool::defined(group.name, at.spot(), tool.clone(), names);
    rolling_update(&mut pool, at);
    if at.text_at("spec.manager") == Some("Karpenter") {
        pool.tool = Some(Strategy::guessed(KARPENTER, "the instance group is managed by Karpenter"));
    }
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
    all.push((GROUP_LABEL.to_owned(), group.name.to_owned()));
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

/// The strategy for the kOps releases that support the cluster's version.
fn era(cluster: &Cluster) -> &'static str {
    match cluster.version.as_ref().map(|known| known.value) {
        Some(version) if !version.at_least(1, 13) => "kops-2018",
        Some(version) if !version.at_least(1, 16) => "kops-1.15",
        Some(_) | None => "kops",
    }
}

/// Reads `spec.rollingUpdate` of a Cluster or an InstanceGroup. The strategies for older kOps releases ignore it.
fn rolling_update(pool: &mut Pool, at: At<'_>) {
    let Some(rolling) = at.get("spec.rollingUpdate").filter(|_| pool.tool_name() == Some("kops")) else { return };
    pool.setting("max_surge", rolling.key("maxSurge"), count_or_share);
    pool.setting("max_unavailable", rolling.key("maxUnavailable"), count_or_share);
    pool.setting("drain_and_terminate", rolling.key("drainAndTerminate"), |at| at.flag().map(|flag| flag.to_string()));
}

/// Returns the rolling update defaults for all instance groups. kOps surges by default only on AWS. Source: kops
/// `pkg/instancegroups/settings.go`, `resolveSettings`.
fn cluster_settings(
    cluster: &mut Cluster,
    tool: &Strategy,
    definition: Option<&Object<'_>>,
    objects: &[Object<'_>],
) -> Vec<Row> {
    let mut defaults = Pool { tool: Some(tool.clone()), ..Pool::new("", None) };
    if let Some(object) = definition {
        rolling_update(&mut defaults, object.at);
    }
    cluster.lost.append(&mut defaults.lost);
    let mut rows = defaults.tool.map_or_else(Vec::new, |tool| tool.rows);
    if !rows.iter().any(|row| row.key == "max_surge") {
        rows.extend(without_surge(definition, objects).filter(|_| tool.name.value == "kops"));
    }
    rows
}

/// Returns the scenario line `max_surge = 0` if the Cluster, or else a Node, names a cloud other than AWS.
fn without_surge(definition: Option<&Object<'_>>, objects: &[Object<'_>]) -> Option<Row> {
    let of_node =
        || objects.iter().filter(|object| object.kind == Kind::Node).find_map(|node| node.at.get("spec.providerID"));
    let at = definition.and_then(|object| object.at.get("spec.cloudProvider")).or_else(of_node)?;
    // From v1alpha3 the field is a map with one key.
    let cloud = at.text().or_else(|| at.entries().next().map(|(name, _)| name))?;
    let row = Row { key: "max_surge".to_owned(), value: "0".to_owned(), origin: Origin::Taken(at.spot()) };
    (!cloud.starts_with("aws")).then_some(row)
}
