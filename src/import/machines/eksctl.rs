//! Reads an eksctl ClusterConfig and its node groups. Source: eksctl `pkg/apis/eksctl.io/v1alpha5/types.go`,
//! `defaults.go`.

use super::tools::{self, AUTO_MODE};
use super::{Cluster, Pool, Strategy, Taint, count_or_share, pairs};
use crate::import::kinds::Kind;
use crate::import::naming::Names;
use crate::import::node::At;
use crate::import::objects::{Object, labels};
use crate::import::sheet::{Known, Lost, quoted};
use crate::import::versions::version;

pub(super) fn read(objects: &[Object<'_>]) -> Cluster {
    let mut cluster = Cluster::default();
    let Some(object) = objects.iter().find(|object| object.kind == Kind::Eksctl) else { return cluster };
    let at = object.at;
    if let Some(name) = at.get("metadata.name") {
        cluster.name = Some(Known::taken(object.name.to_owned(), name.spot()));
    }
    if let Some(given) = at.get("metadata.version") {
        cluster.version = given.text().and_then(version).map(|(version, _)| Known::taken(version, given.spot()));
    }
    let mut names = Names::without(super::nodes::RESERVED);
    let unmanaged = Strategy::guessed("eksctl", "the ClusterConfig lists the group under nodeGroups");
    cluster.pools = at.list("nodeGroups").map(|group| pool(at, group, unmanaged.clone(), &mut names)).collect();
    cluster.pools.extend(at.list("managedNodeGroups").map(|group| managed_pool(at, group, &mut names)));
    let is_auto = cluster.pools.is_empty() && at.is_set("autoModeConfig.enabled");
    for (field, reason) in [
        ("fargateProfiles", "each Fargate pod runs on its own node, which no upgrade strategy replaces"),
        ("autoModeConfig", "nodes that EKS Auto Mode provisions are not included in the scenario"),
    ] {
        if let Some(given) = at.get(field).filter(|_| !(is_auto && field == "autoModeConfig")) {
            cluster.lost.push(Lost { field: field.to_owned(), reason: reason.to_owned(), spot: given.spot() });
        }
    }
    let without_groups = || match is_auto {
        true => Strategy::guessed(AUTO_MODE, "the ClusterConfig enables Auto Mode"),
        false => Strategy::guessed("eks-managed", "the input contains an eksctl ClusterConfig"),
    };
    cluster.strategy = Some(tools::of_pools(&cluster.pools).unwrap_or_else(without_groups));
    cluster
}

fn managed_pool(whole: At<'_>, at: At<'_>, names: &mut Names) -> Pool {
    let is_minimal = at.text_at("updateConfig.updateStrategy") == Some("MINIMAL");
    let name = if is_minimal { "eks-managed-minimal" } else { "eks-managed" };
    let tool = Strategy::guessed(name, "the ClusterConfig lists the group under managedNodeGroups");
    let mut pool = pool(whole, at, tool, names);
    let percent = |at: At<'_>| at.whole().filter(|it| (1..=100).contains(it)).map(|it| quoted(&format!("{it}%")));
    match at.get("updateConfig.maxUnavailable") {
        Some(count) => pool.setting("max_unavailable", Some(count), count_or_share),
        None => pool.setting("max_unavailable", at.get("updateConfig.maxUnavailablePercentage"), percent),
    }
    pool
}

/// The field that puts a group on Spot Instances, if any.
fn spot_instances(group: At<'_>) -> Option<At<'_>> {
    let share = group.get("instancesDistribution.onDemandPercentageAboveBaseCapacity");
    group.key("spot").filter(|at| at.flag() == Some(true)).or(share.filter(|at| at.whole() != Some(100)))
}

fn pool(whole: At<'_>, at: At<'_>, tool: Strategy, names: &mut Names) -> Pool {
    let mut pool = Pool::defined(at.text_at("name").unwrap_or("workers"), at.spot(), tool, names);
    if let Some(given) = spot_instances(at) {
        let reason = "Spot Instances can be interrupted at any time; to add such a fault, see `rollproof list faults`";
        pool.lost.push(Lost { field: "spot".to_owned(), reason: reason.to_owned(), spot: given.spot() });
    }
    let size = |key: &str| at.key(key).and_then(|at| Some((u32::try_from(at.whole()?).ok()?, at.spot())));
    pool.max_pods = size("maxPodsPerNode").filter(|(most, _)| *most > 0).map(|(most, spot)| Known::taken(most, spot));
    let (least, most) = (size("minSize"), size("maxSize"));
    let given = size("desiredCapacity").or(least).filter(|(count, _)| *count > 0);
    pool.count = Some(
        given
            .map_or_else(|| Known::guessed(2, "eksctl defaults to 2 nodes"), |(count, spot)| Known::taken(count, spot)),
    );
    if let (Some((least, spot)), Some((most, _))) = (least, most)
        && least < most
    {
        pool.range = Some((least.max(1), most, spot));
    }
    let zones = at.key("availabilityZones").or(at.key("subnets")).or(whole.key("availabilityZones"));
    pool.zones = zones.map(|zones| Known::taken(zones.items().count().max(1) as u32, zones.spot()));
    let first = at.list("instancesDistribution.instanceTypes").chain(at.list("instanceTypes")).next();
    match at.key("instanceType").or(first) {
        Some(given) => pool.of_type(Some(given)),
        None => {
            // Source: eksctl `defaults.go`, DefaultNodeType.
            let size = crate::import::machine_size::machine_size("m5.large");
            pool.cpu = size.map(|size| {
                Known::guessed(size.cpu, "eksctl's default instance type (m5.large), minus reserved resources")
            });
            pool.memory = size.map(|size| {
                Known::guessed(size.memory, "eksctl's default instance type (m5.large), minus reserved resources")
            });
        }
    }
    let mut all = pairs(labels(at, "labels").into_iter());
    all.push(("alpha.eksctl.io/nodegroup-name".to_owned(), at.text_at("name").unwrap_or_default().to_owned()));
    pool.labels = Some(all);
    pool.taints = Taint::all(at, "taints");
    // Before v1alpha5, `taints` was a map of `key: value:effect`.
    for (key, value) in at.get("taints").into_iter().flat_map(At::entries) {
        let (value, effect) = value.text().unwrap_or_default().split_once(':').unwrap_or(("", "NoSchedule"));
        pool.taints.push(Taint { key: key.to_owned(), value: value.to_owned(), effect: effect.to_owned() });
    }
    pool
}
