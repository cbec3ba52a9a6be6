//! eksctl: a ClusterConfig with its node groups. Source: eksctl `pkg/apis/eksctl.io/v1alpha5/types.go`, `defaults.go`.

use super::{Cluster, Pool, Strategy, Taint, count_or_share, pairs};
use crate::import::kinds::Kind;
use crate::import::naming::Names;
use crate::import::node::At;
use crate::import::objects::{Object, labels};
use crate::import::sheet::{Known, Lost, Origin, Row, quoted};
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
    let (own, managed) = (at.list("nodeGroups"), at.list("managedNodeGroups"));
    cluster.pools = own.chain(managed.clone()).map(|group| pool(at, group, &mut names)).collect();
    for (field, reason) in [
        ("fargateProfiles", "each Fargate pod runs on its own node, which no upgrade strategy replaces"),
        ("autoModeConfig", "nodes that EKS Auto Mode provisions are not included in the scenario"),
    ] {
        if let Some(given) = at.get(field) {
            cluster.lost.push(Lost { field: field.to_owned(), reason: reason.to_owned(), spot: given.spot() });
        }
    }
    let mut rows = Vec::new();
    if let Some(config) = managed.filter_map(|group| group.get("updateConfig")).next() {
        let share = |at: At<'_>| Some(quoted(&format!("{}%", at.whole()?)));
        let given = config.key("maxUnavailable").and_then(|at| Some((count_or_share(at)?, at)));
        let given = given.or_else(|| config.key("maxUnavailablePercentage").and_then(|at| Some((share(at)?, at))));
        rows.extend(given.map(|(value, at)| Row {
            key: "max_unavailable".to_owned(),
            value,
            origin: Origin::Taken(at.spot()),
        }));
    }
    let name = Known::guessed("eks-managed", "the input contains an eksctl ClusterConfig");
    cluster.strategy = Some(Strategy { name, rows });
    cluster
}

fn pool(whole: At<'_>, at: At<'_>, names: &mut Names) -> Pool {
    let mut pool = Pool::new(&names.give(&[at.text_at("name").unwrap_or("workers")]), Some(at.spot()));
    let size = |key: &str| at.key(key).and_then(|at| Some((u32::try_from(at.whole()?).ok()?, at.spot())));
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
    // Before v1alpha5 a table of `key: value:effect`.
    for (key, value) in at.get("taints").into_iter().flat_map(At::entries) {
        let (value, effect) = value.text().unwrap_or_default().split_once(':').unwrap_or(("", "NoSchedule"));
        pool.taints.push(Taint { key: key.to_owned(), value: value.to_owned(), effect: effect.to_owned() });
    }
    pool
}
