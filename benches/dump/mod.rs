//! Generates EKS clusters in the format of `kubectl get -o json`.
//!
//! Every workload has a Service and calls one other workload. One Service in ten is a LoadBalancer. About 60% of the
//! workloads have a preStop hook, and about 60% have a PodDisruptionBudget.

use rand::{Rng, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};

/// Replica counts for generated workloads. Each entry is equally likely, so a repeated count is picked more often.
const REPLICA_COUNT_CHOICES: [u32; 8] = [1, 2, 2, 3, 3, 4, 6, 10];
const NAMESPACE_COUNT: u32 = 12;
const WORKLOADS_PER_INGRESS: usize = 3;
const HOSTNAME_LABEL: &str = "kubernetes.io/hostname";
const ZONE_LABEL: &str = "topology.kubernetes.io/zone";

/// Generates a JSON list of Nodes, Deployments, Services and PodDisruptionBudgets.
pub fn manifests(nodes: u32, workloads: u32) -> String {
    ClusterDumpGenerator::new(nodes, workloads, false).into_json_list()
}

/// Like [`manifests`], but every workload has at least three spread replicas, a PodDisruptionBudget and a preStop sleep
/// of 60 s, and no Service is a LoadBalancer. A proof of this cluster has to search everything.
pub fn sound(nodes: u32, workloads: u32) -> String {
    ClusterDumpGenerator { is_sound: true, ..ClusterDumpGenerator::new(nodes, workloads, false) }.into_json_list()
}

/// Like [`manifests`], with running pods. A third of the workloads have pod anti-affinity, and a third have a topology
/// spread constraint.
pub fn live_dump(nodes: u32, workloads: u32) -> String {
    ClusterDumpGenerator::new(nodes, workloads, true).into_json_list()
}

/// Like [`manifests`], but every third workload has an Ingress. The only LoadBalancer is that of ingress-nginx, with
/// `externalTrafficPolicy: Local`.
pub fn ingress(nodes: u32, workloads: u32) -> String {
    ClusterDumpGenerator { has_ingress: true, ..ClusterDumpGenerator::new(nodes, workloads, false) }.into_json_list()
}

struct ClusterDumpGenerator {
    nodes: u32,
    workloads: u32,
    has_running_pods: bool,
    is_sound: bool,
    has_ingress: bool,
    random: ChaCha8Rng,
    /// Number of pods generated so far. Binding them to nodes round-robin satisfies their scheduling constraints.
    generated_pod_count: u32,
}

impl ClusterDumpGenerator {
    fn new(nodes: u32, workloads: u32, is_live: bool) -> ClusterDumpGenerator {
        ClusterDumpGenerator {
            nodes,
            workloads,
            has_running_pods: is_live,
            is_sound: false,
            has_ingress: false,
            random: ChaCha8Rng::seed_from_u64(1),
            generated_pod_count: 0,
        }
    }

    fn into_json_list(mut self) -> String {
        let mut items: Vec<Value> = (0..self.nodes).map(node_object).collect();
        for index in 0..self.workloads {
            items.extend(self.workload_objects(index));
        }
        if self.has_ingress {
            items.extend((0..self.workloads).step_by(WORKLOADS_PER_INGRESS).map(ingress_object));
            items.extend(ingress_controller_objects());
        }
        format!("{:#}", json!({ "apiVersion": "v1", "kind": "List", "items": items }))
    }

    fn random_below(&mut self, bound: u32) -> u32 {
        self.random.next_u32() % bound
    }

    fn workload_objects(&mut self, index: u32) -> Vec<Value> {
        let (name, namespace) = workload_name_and_namespace(index);
        let (labels, replicas) = (
            json!({ "app": name }),
            REPLICA_COUNT_CHOICES[self.random_below(REPLICA_COUNT_CHOICES.len() as u32) as usize],
        );
        let replicas = if self.is_sound { replicas.max(3) } else { replicas };
        let selector = json!({ "matchLabels": labels });
        let spec = self.pod_spec(index, &selector);
        let object = |api: &str, kind: &str, spec: Value| json!({ "apiVersion": api, "kind": kind, "metadata": { "name": name, "namespace": namespace }, "spec": spec });
        let template = json!({ "metadata": { "labels": labels }, "spec": spec });
        let has_balancer = index.is_multiple_of(10) && !self.is_sound && !self.has_ingress;
        let kind = if has_balancer { "LoadBalancer" } else { "ClusterIP" };
        let mut objects = vec![
            object(
                "apps/v1",
                "Deployment",
                json!({ "replicas": replicas, "selector": selector, "template": template }),
            ),
            object("v1", "Service", json!({ "type": kind, "selector": labels, "ports": [{ "port": 80 }] })),
        ];
        if self.random_below(100) < 60 || self.is_sound {
            objects.push(object(
                "policy/v1",
                "PodDisruptionBudget",
                json!({ "maxUnavailable": 1, "selector": selector }),
            ));
        }
        for ordinal in 0..if self.has_running_pods { replicas } else { 0 } {
            let mut pod = object("v1", "Pod", spec.clone());
            pod["metadata"]["name"] = format!("{name}-5d8f-{ordinal}").into();
            pod["metadata"]["labels"] = labels.clone();
            pod["metadata"]["ownerReferences"] = json!([{ "apiVersion": "apps/v1", "kind": "ReplicaSet", "name": format!("{name}-5d8f"), "controller": true }]);
            pod["spec"]["nodeName"] = format!("n{}", self.generated_pod_count % self.nodes).into();
            pod["status"] = json!({ "phase": "Running", "conditions": [{ "type": "Ready", "status": "True" }] });
            self.generated_pod_count += 1;
            objects.push(pod);
        }
        objects
    }

    fn pod_spec(&mut self, index: u32, selector: &Value) -> Value {
        let mut container = json!({
            "name": "app",
            "image": "example.org/app:1",
            "resources": { "requests": { "cpu": "200m", "memory": "300Mi" } },
            "readinessProbe": { "httpGet": { "path": "/", "port": 80 }, "periodSeconds": 5 },
        });
        if index + 1 < self.workloads {
            let (name, namespace) =
                workload_name_and_namespace(index + 1 + self.random_below(self.workloads - index - 1));
            container["env"] = json!([{ "name": "UPSTREAM", "value": format!("http://{name}.{namespace}:80") }]);
        }
        if self.random_below(100) < 60 || self.is_sound {
            let seconds = if self.is_sound { 60 } else { 15 };
            container["lifecycle"] = json!({ "preStop": { "sleep": { "seconds": seconds } } });
        }
        let mut spec = json!({ "containers": [container] });
        if self.is_sound {
            spec["terminationGracePeriodSeconds"] = 90.into();
            spec["topologySpreadConstraints"] = json!([
                {
                    "labelSelector": selector, "topologyKey": HOSTNAME_LABEL, "maxSkew": 1,
                    "whenUnsatisfiable": "DoNotSchedule"
                }
            ]);
        } else if self.has_running_pods && index % 3 == 1 {
            let terms = json!([{ "labelSelector": selector, "topologyKey": HOSTNAME_LABEL }]);
            spec["affinity"] =
                json!({ "podAntiAffinity": { "requiredDuringSchedulingIgnoredDuringExecution": terms } });
        } else if self.has_running_pods && index % 3 == 2 {
            spec["topologySpreadConstraints"] = json!([
                {
                    "labelSelector": selector, "topologyKey": ZONE_LABEL, "maxSkew": 2,
                    "whenUnsatisfiable": "DoNotSchedule"
                }
            ]);
        }
        spec
    }
}

fn workload_name_and_namespace(index: u32) -> (String, String) {
    (format!("svc{index}"), format!("team{}", index % NAMESPACE_COUNT))
}

fn ingress_object(index: u32) -> Value {
    let (name, namespace) = workload_name_and_namespace(index);
    let backend = json!({ "service": { "name": name, "port": { "number": 80 } } });
    let paths = json!([{ "path": "/", "pathType": "Prefix", "backend": backend }]);
    let rules = json!([{ "host": format!("{name}.example.org"), "http": { "paths": paths } }]);
    json!({
        "apiVersion": "networking.k8s.io/v1",
        "kind": "Ingress",
        "metadata": { "name": name, "namespace": namespace },
        "spec": { "ingressClassName": "nginx", "rules": rules },
    })
}

fn ingress_controller_objects() -> [Value; 3] {
    let metadata = json!({ "name": "ingress-nginx-controller", "namespace": "ingress-nginx" });
    let labels = json!({ "app.kubernetes.io/name": "ingress-nginx" });
    let selector = json!({ "matchLabels": labels });
    let container = json!({
        "name": "controller",
        "image": "example.org/ingress-nginx/controller:v1.13.0",
        "args": ["/nginx-ingress-controller", "--ingress-class=nginx"],
        "readinessProbe": { "httpGet": { "path": "/healthz", "port": 10254 }, "periodSeconds": 5 },
        "lifecycle": { "preStop": { "sleep": { "seconds": 60 } } },
    });
    let pod = json!({ "terminationGracePeriodSeconds": 300, "containers": [container] });
    let template = json!({ "metadata": { "labels": labels }, "spec": pod });
    let service = json!({
        "type": "LoadBalancer",
        "externalTrafficPolicy": "Local",
        "selector": labels,
        "ports": [{ "port": 80 }],
    });
    [
        ("apps/v1", "Deployment", json!({ "replicas": 6, "selector": selector, "template": template })),
        ("v1", "Service", service),
        ("policy/v1", "PodDisruptionBudget", json!({ "maxUnavailable": 1, "selector": selector })),
    ]
    .map(|(api, kind, spec)| json!({ "apiVersion": api, "kind": kind, "metadata": metadata, "spec": spec }))
}

fn node_object(index: u32) -> Value {
    let labels = json!({
        "eks.amazonaws.com/nodegroup": format!("g{}", index / 3 % 3),
        "node.kubernetes.io/instance-type": "m6i.2xlarge",
        HOSTNAME_LABEL: format!("n{index}"),
        ZONE_LABEL: format!("z{}", index % 3),
    });
    let status = json!({
        "allocatable": { "cpu": "7910m", "memory": "30Gi", "pods": "58" },
        "nodeInfo": { "kubeletVersion": "v1.33.5-eks-1" },
    });
    json!({ "apiVersion": "v1", "kind": "Node", "metadata": { "name": format!("n{index}"), "labels": labels }, "status": status })
}
