//! A cluster gives the same pools in every format that can express it, with and without its Nodes.

use std::collections::{BTreeMap, BTreeSet};

use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use rollproof::ImportOptions;
use rollproof::internals::InputFiles;
use rollproof::internals::import::import;
use serde_json::{Value, json};

use super::{state_json, terraform_resource_json as resource};
use crate::common::{TestDir, parse, set_indices};

/// A workload that makes the import write the platform labels.
const PROBE: &str = "{apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {selector: {matchLabels: \
    {app: web}}, template: {metadata: {labels: {app: web}}, spec: {containers: [{name: web, image: web}], \
    nodeSelector: {kubernetes.io/os: linux, kubernetes.io/arch: amd64}}}}}";
const AUTOSCALER: &str = "{apiVersion: apps/v1, kind: Deployment, metadata: {name: cluster-autoscaler}, spec: {selector: \
    {matchLabels: {app: ca}}, template: {metadata: {labels: {app: ca}}, spec: {containers: [{name: ca, image: ca}]}}}}";

#[derive(Clone, Debug, PartialEq)]
struct Pool {
    count: u64,
    /// Numbered from 1.
    zones: BTreeSet<u8>,
    range: Option<(u64, u64)>,
    is_arm: bool,
    is_windows: bool,
    max_unavailable: u64,
}

type Pools = BTreeMap<String, Pool>;

fn generate(index: u64) -> Pools {
    let mut random = ChaCha8Rng::seed_from_u64(index);
    let is_per_zone = random.random_bool(0.3);
    let mut pools = Pools::new();
    for number in 0..random.random_range(1..=4_u8) {
        let first = if is_per_zone { number % 3 + 1 } else { random.random_range(1..=2) };
        let zones: BTreeSet<u8> = (first..=if is_per_zone { first } else { 3 }).collect();
        let unit = if random.random_bool(0.7) { zones.len() as u64 } else { 1 };
        let count = unit * random.random_range(u64::from(number == 0)..=3);
        let min = if random.random_bool(0.5) { count } else { count.min(1) };
        let platform = if number == 0 { 0 } else { random.random_range(0..4) };
        let pool = Pool {
            count,
            zones,
            range: random.random_bool(0.4).then_some((min, count + 6)),
            is_arm: platform == 2,
            is_windows: platform == 3,
            max_unavailable: random.random_range(1..=2),
        };
        pools.insert(format!("pool{number}"), pool);
    }
    pools
}

impl Pool {
    fn limits(&self) -> (u64, u64) {
        self.range.unwrap_or((self.count, self.count))
    }
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Format {
    Eksctl,
    Eks,
    Gke,
    Aks,
    Kops,
    ClusterApi,
}

impl Format {
    const ALL: [Format; 6] = [Format::Eksctl, Format::Eks, Format::Gke, Format::Aks, Format::Kops, Format::ClusterApi];

    fn can_express(self, pool: &Pool) -> bool {
        match self {
            Format::Eksctl | Format::Eks | Format::Aks => true,
            Format::Gke => pool.count.is_multiple_of(pool.zones.len() as u64),
            Format::Kops => !pool.is_windows && pool.limits().0 == pool.count,
            Format::ClusterApi => !pool.is_windows,
        }
    }

    fn zone(self, number: u8) -> String {
        match self {
            Format::Aks => format!("eastus-{number}"),
            Format::Gke => format!("us-east1-{}", char::from(b'a' + number - 1)),
            Format::Eksctl | Format::Eks | Format::Kops | Format::ClusterApi => {
                format!("us-east-1{}", char::from(b'a' + number - 1))
            }
        }
    }

    fn zones(self, pool: &Pool) -> Vec<String> {
        pool.zones.iter().map(|number| self.zone(*number)).collect()
    }

    fn machine(self, pool: &Pool) -> &'static str {
        let names = match self {
            Format::Aks => ["Standard_D4s_v5", "Standard_D4ps_v5"],
            Format::Gke => ["e2-standard-4", "t2a-standard-4"],
            Format::Eksctl | Format::Eks | Format::Kops | Format::ClusterApi => ["m6i.xlarge", "m6g.xlarge"],
        };
        names[usize::from(pool.is_arm)]
    }

    fn write(self, pools: &Pools) -> String {
        let each = |write: fn(&str, &Pool) -> Value| pools.iter().map(move |(name, pool)| write(name, pool));
        let state = |others: Vec<Value>, write| state_json(&others.into_iter().chain(each(write)).collect::<Vec<_>>());
        let file = match self {
            Format::Eksctl => json!({
                "apiVersion": "eksctl.io/v1alpha5", "kind": "ClusterConfig", "metadata": { "name": "shop" },
                "managedNodeGroups": each(eksctl_group).collect::<Vec<_>>(),
            }),
            Format::Eks => {
                let subnet = |zone: String| {
                    resource(
                        &format!("aws_subnet.{zone}"),
                        json!({ "id": format!("s-{zone}"), "availability_zone": zone }),
                    )
                };
                let cluster = resource("aws_eks_cluster.shop", json!({ "name": "shop" }));
                state((1..=3).map(|number| subnet(self.zone(number))).chain([cluster]).collect(), eks_group)
            }
            Format::Gke => state(vec![resource("google_container_cluster.shop", json!({ "node_pool": [] }))], gke_pool),
            Format::Aks => {
                state(vec![resource("azurerm_kubernetes_cluster.shop", json!({ "location": "East US" }))], aks_pool)
            }
            Format::Kops => list(each(kops_group)),
            Format::ClusterApi => list(each(machine_pool).chain(each(machine_template))),
        };
        file.to_string()
    }

    fn nodes(self, pools: &Pools) -> String {
        let key = match self {
            Format::Eksctl | Format::Eks => "eks.amazonaws.com/nodegroup",
            Format::Gke => "cloud.google.com/gke-nodepool",
            Format::Aks => "kubernetes.azure.com/agentpool",
            Format::Kops => "kops.k8s.io/instancegroup",
            Format::ClusterApi => "node-pool",
        };
        let mut nodes = Vec::new();
        for (name, pool) in pools {
            for (number, zone) in (0..pool.count).zip(self.zones(pool).iter().cycle()) {
                let labels = json!({
                    key: name, "topology.kubernetes.io/zone": zone,
                    "kubernetes.io/os": if pool.is_windows { "windows" } else { "linux" },
                    "kubernetes.io/arch": if pool.is_arm { "arm64" } else { "amd64" },
                });
                let metadata = json!({ "name": format!("{name}-{number}"), "labels": labels });
                let status = json!({ "allocatable": { "cpu": "4", "memory": "14Gi" } });
                nodes.push(json!({ "apiVersion": "v1", "kind": "Node", "metadata": metadata, "status": status }));
            }
        }
        list(nodes.into_iter()).to_string()
    }
}

fn list(items: impl Iterator<Item = Value>) -> Value {
    json!({ "apiVersion": "v1", "kind": "List", "items": items.collect::<Vec<_>>() })
}

fn eksctl_group(name: &str, pool: &Pool) -> Value {
    json!({
        "name": name, "desiredCapacity": pool.count, "minSize": pool.limits().0, "maxSize": pool.limits().1,
        "availabilityZones": Format::Eksctl.zones(pool), "instanceType": Format::Eksctl.machine(pool),
        "amiFamily": pool.is_windows.then_some("WindowsServer2022CoreContainer"),
        "updateConfig": { "maxUnavailable": pool.max_unavailable },
    })
}

fn eks_group(name: &str, pool: &Pool) -> Value {
    let subnets: Vec<_> = Format::Eks.zones(pool).iter().map(|zone| format!("s-{zone}")).collect();
    let values = json!({
        "node_group_name": name, "subnet_ids": subnets, "instance_types": [Format::Eks.machine(pool)],
        "scaling_config": [{ "desired_size": pool.count, "min_size": pool.limits().0, "max_size": pool.limits().1 }],
        "ami_type": pool.is_windows.then_some("WINDOWS_CORE_2022_x86_64"),
        "update_config": [{ "max_unavailable": pool.max_unavailable }],
    });
    resource(&format!("aws_eks_node_group.{name}"), values)
}

fn gke_pool(name: &str, pool: &Pool) -> Value {
    let range = pool.range.map(|(min, max)| json!({ "total_min_node_count": min, "total_max_node_count": max }));
    let image = pool.is_windows.then_some("WINDOWS_LTSC_CONTAINERD");
    let values = json!({
        "name": name, "node_count": pool.count / pool.zones.len() as u64, "node_locations": Format::Gke.zones(pool),
        "autoscaling": Vec::from_iter(range),
        "node_config": [{ "machine_type": Format::Gke.machine(pool), "image_type": image }],
        "upgrade_settings": [{ "max_surge": 1, "max_unavailable": pool.max_unavailable }],
    });
    resource(&format!("google_container_node_pool.{name}"), values)
}

fn aks_pool(name: &str, pool: &Pool) -> Value {
    let values = json!({
        "name": name, "node_count": pool.count, "vm_size": Format::Aks.machine(pool),
        "zones": pool.zones.iter().map(u8::to_string).collect::<Vec<_>>(),
        "min_count": pool.range.map(|(min, _)| min), "max_count": pool.range.map(|(_, max)| max),
        "os_type": if pool.is_windows { "Windows" } else { "Linux" },
        "upgrade_settings": [{ "max_unavailable": pool.max_unavailable.to_string() }],
    });
    resource(&format!("azurerm_kubernetes_cluster_node_pool.{name}"), values)
}

fn kops_group(name: &str, pool: &Pool) -> Value {
    let spec = json!({
        "role": "Node", "minSize": pool.limits().0, "maxSize": pool.limits().1, "subnets": Format::Kops.zones(pool),
        "machineType": Format::Kops.machine(pool), "rollingUpdate": { "maxUnavailable": pool.max_unavailable },
    });
    json!({ "apiVersion": "kops.k8s.io/v1alpha2", "kind": "InstanceGroup", "metadata": { "name": name }, "spec": spec })
}

fn machine_pool(name: &str, pool: &Pool) -> Value {
    let key = |bound| format!("cluster.x-k8s.io/cluster-api-autoscaler-node-group-{bound}-size");
    let range = pool.range.map(|(min, max)| json!({ key("min"): min.to_string(), key("max"): max.to_string() }));
    let spec = json!({
        "replicas": pool.count, "failureDomains": Format::ClusterApi.zones(pool),
        "strategy": { "rollingUpdate": { "maxUnavailable": pool.max_unavailable } },
        "template": { "spec": { "infrastructureRef": { "kind": "AWSMachineTemplate", "name": name } } },
    });
    let metadata = json!({ "name": name, "annotations": range });
    json!({ "apiVersion": "cluster.x-k8s.io/v1beta1", "kind": "MachinePool", "metadata": metadata, "spec": spec })
}

fn machine_template(name: &str, pool: &Pool) -> Value {
    json!({
        "apiVersion": "infrastructure.cluster.x-k8s.io/v1beta2", "kind": "AWSMachineTemplate",
        "metadata": { "name": name },
        "spec": { "template": { "spec": { "instanceType": Format::ClusterApi.machine(pool) } } },
    })
}

/// The pools that the import finds in these files.
fn read(format: Format, files: &[(&str, &str)]) -> Pools {
    let dir = TestDir::with_files(files);
    let input = InputFiles::read(&[dir.path().to_owned()], &mut std::io::empty()).expect("readable files");
    let text = import(&input, &ImportOptions::default()).expect("an import").scenario;
    parse("imported.toml", &text, &[]);
    let scenario: Value = toml::from_str(&text).expect("TOML");
    let pools = scenario["node_pool"].as_array().expect("pools").iter().filter(|pool| pool["name"] != "clients");
    let read_pool = |pool: &Value| {
        let of_nodes = pool["nodes"].as_array().into_iter().flatten().map(|node| &node["zone"]);
        let names: Vec<_> = of_nodes.chain(pool["zone_names"].as_array().into_iter().flatten()).collect();
        let zones: BTreeSet<u8> = (1..=3).filter(|number| names.contains(&&json!(format.zone(*number)))).collect();
        assert_eq!(pool["zones"], zones.len(), "{text}");
        let setting = [pool, &scenario].into_iter().find_map(|table| table["strategy"]["max_unavailable"].as_u64());
        Pool {
            count: pool["count"].as_u64().expect("a count"),
            zones,
            range: pool["min_size"].as_u64().zip(pool["max_size"].as_u64()),
            is_arm: pool["labels"]["kubernetes.io/arch"] == "arm64",
            is_windows: pool["labels"]["kubernetes.io/os"] == "windows",
            max_unavailable: setting.expect("a setting"),
        }
    };
    pools.map(|pool| (pool["name"].as_str().expect("a name").to_owned(), read_pool(pool))).collect()
}

fn check_formats(count: u64) {
    for index in set_indices(count) {
        let pools = generate(index);
        let mut expected = pools.clone();
        expected.retain(|_, pool| pool.count > 0);
        for format in Format::ALL.into_iter().filter(|format| pools.values().all(|pool| format.can_express(pool))) {
            let (definition, nodes) = (format.write(&pools), format.nodes(&pools));
            let mut files = vec![("cluster.json", definition.as_str()), ("web.yaml", PROBE)];
            if [Format::Eksctl, Format::Eks, Format::Kops].contains(&format) {
                files.push(("autoscaler.yaml", AUTOSCALER));
            }
            assert_eq!(read(format, &files), expected, "cluster {index} as {format:?}");
            files.push(("nodes.json", &nodes));
            assert_eq!(read(format, &files), expected, "cluster {index} as {format:?} with its Nodes");
        }
    }
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;
    #[test]
    fn many_clusters_have_the_same_pools_in_every_format() {
        super::check_formats(200);
    }

    #[test]
    fn a_cluster_has_the_same_pools_in_every_format() {
        check_formats(12);
    }
}
