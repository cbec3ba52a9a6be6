//! Generates the manifests, facts and commands for a mixed EKS cluster.
//!
//! The cluster has tainted pools for data stores and for an ingress controller behind a LoadBalancer, admission
//! webhooks and DaemonSets. Each team has one StatefulSet, and nine Deployments that call each other.

use std::path::Path;
use std::{fs, io};

use serde_json::{Value, json};

use crate::workload::{Flaw, Placement, Workload, object};

/// The folder of the manifests and the facts.
pub const CLUSTER: &str = "cluster";
/// The commands for `rollproof shell`.
pub const SESSION: &str = "session.txt";
const RUNBOOK: &str = "reboot.sh";

/// Workloads in one namespace. An estimate, as are all figures of this cluster.
const TEAM_SIZE: u32 = 10;
/// One workload in this many has a flaw.
const FLAW_PERIOD: u32 = 5;
/// One workload in this many has an Ingress.
const INGRESS_PERIOD: u32 = 5;
/// One workload in this many has a HorizontalPodAutoscaler.
const HPA_PERIOD: u32 = 4;
/// One node in this many is for data stores, and half as many are for the ingress controller.
const DATA_NODE_PERIOD: u32 = 5;
/// The fewest nodes of a tainted pool. A smaller cluster has only one pool.
const MIN_POOL_NODES: u32 = 3;
/// A cluster with fewer workloads has only one webhook and one DaemonSet.
const FULL_PLATFORM_WORKLOADS: u32 = 20;
/// The replica counts of Deployments, in turn.
const REPLICAS: [u32; 7] = [2, 3, 2, 4, 3, 6, 3];
const PLACEMENTS: [Placement; 6] = [
    Placement::PreferApart,
    Placement::SpreadOverZones,
    Placement::Any,
    Placement::PreferApart,
    Placement::SpreadOverZones,
    Placement::Apart,
];
const FLAWS: [Flaw; 5] = [Flaw::NoPreStop, Flaw::OneReplica, Flaw::NoPdb, Flaw::NoProbe, Flaw::BlockingPdb];

const RUNBOOK_TEXT: &str = r#"for node in $(kubectl get nodes -o jsonpath='{.items[*].metadata.name}'); do
  kubectl drain "$node" --ignore-daemonsets --timeout=15m
  ssh "$node" sudo reboot
  sleep 60
  kubectl wait --for=condition=Ready "node/$node" --timeout=10m
  kubectl uncordon "$node"
done
"#;

/// The commands for one node. A session has one round of them for each of `SESSION_EDITS`, which makes 100.
const SESSION_ROUND: &str = "\
kubectl get nodes
kubectl get pods -n team-0 -o wide
kubectl get pdb -A
kubectl get deployments -n team-0
kubectl describe node NODE
kubectl cordon NODE
kubectl drain NODE --ignore-daemonsets --timeout=10m
kubectl get pods -A
ssh NODE sudo reboot
sleep 60
kubectl wait --for=condition=Ready node/NODE --timeout=10m
kubectl uncordon NODE
kubectl scale deployment app-1 -n team-0 --replicas=COUNT
kubectl rollout restart deployment/app-3 -n team-0
kubectl rollout status deployment/app-3 -n team-0
kubectl delete pod store-0-1 -n team-0
kubectl describe deployment app-1 -n team-0
kubectl get nodes -o wide
kubectl get pods -n platform
";
const SESSION_EDITS: [&str; 5] = [
    "kubectl get services -n team-0",
    "kubectl set image deployment/app-1 main=example.org/app-1:1.1 -n team-0",
    "kubectl get statefulsets -A",
    r#"kubectl patch pdb app-1 -n team-0 --type merge -p '{"spec":{"maxUnavailable":2}}'"#,
    "kubectl apply -f cluster/team-0.app-2.yaml",
];

#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Shape {
    pub nodes: u32,
    pub workloads: u32,
    pub is_sound: bool,
    pub pools: u32,
    pub zones: u32,
    /// Whether all of the teams' workloads are StatefulSets.
    pub has_only_stores: bool,
    /// One StatefulSet in this many has a volume. `None` if none has.
    pub volume_period: Option<u32>,
    /// One of the teams' workloads in this many has a PodDisruptionBudget.
    pub pdb_period: u32,
    /// Services for each of the teams' workloads.
    pub services: u32,
    /// Terms in each anti-affinity rule. The first selects the workload's own pods, the others those of its team.
    pub terms: u32,
}

struct Pool {
    name: String,
    /// The value of the node label `role`, and of the taint unless it is `general`.
    role: &'static str,
    nodes: u32,
}

impl Shape {
    pub const fn sound(nodes: u32, workloads: u32) -> Shape {
        Shape {
            nodes,
            workloads,
            is_sound: true,
            pools: 3,
            zones: 3,
            has_only_stores: false,
            volume_period: Some(1),
            pdb_period: 1,
            services: 1,
            terms: 1,
        }
    }

    /// Writes the folder [`CLUSTER`], the runbook and the [`SESSION`] to `directory`.
    pub fn write(&self, directory: &Path) -> io::Result<()> {
        let folder = directory.join(CLUSTER);
        fs::create_dir(&folder)?;
        let mut workloads = self.platform();
        let remaining = self.workloads.saturating_sub(workloads.len() as u32);
        workloads.extend((0..remaining).map(|index| self.team_workload(index)));
        for workload in workloads {
            let file = format!("{}.{}.yaml", workload.namespace, workload.name);
            fs::write(folder.join(file), workload.yaml())?;
        }
        fs::write(folder.join("rollproof-facts.toml"), self.facts())?;
        fs::write(directory.join(RUNBOOK), RUNBOOK_TEXT)?;
        fs::write(directory.join(SESSION), session())
    }

    fn has_tainted_pools(&self) -> bool {
        self.nodes / DATA_NODE_PERIOD / 2 >= MIN_POOL_NODES
    }

    fn role(&self, wanted: &'static str) -> &'static str {
        if self.has_tainted_pools() { wanted } else { "general" }
    }

    fn pools(&self) -> Vec<Pool> {
        let pool = |role: &'static str, nodes| Pool { name: role.to_owned(), role, nodes };
        if !self.has_tainted_pools() {
            return vec![pool("general", self.nodes)];
        }
        let data = self.nodes / DATA_NODE_PERIOD;
        let mut pools = vec![pool("data", data), pool("edge", data / 2)];
        let general = self.nodes - data - data / 2;
        let parts = (self.pools - pools.len() as u32).min(general);
        pools.push(pool("general", general / parts + general % parts));
        for part in 1..parts {
            pools.push(Pool { name: format!("general{part}"), ..pool("general", general / parts) });
        }
        pools
    }

    fn facts(&self) -> String {
        let mut text = "[cluster]\nprovider = \"eks\"\nversion = { from = \"1.34\", to = \"1.35\" }\n".to_owned();
        for Pool { name, role, nodes } in self.pools() {
            text += &format!("\n[pool.{name}]\ncount = {nodes}\nzones = {}\n", self.zones);
            text += &format!("cpu = 4000\nmemory = 15000\nmax_pods = 58\nlabels = {{ role = \"{role}\" }}\n");
            if role != "general" {
                text += &format!("taints = [\"role={role}:NoSchedule\"]\n");
            }
        }
        text
    }

    fn platform(&self) -> Vec<Workload> {
        let is_full = self.workloads >= FULL_PLATFORM_WORKLOADS;
        let webhooks = if is_full { &["policy", "injector"][..] } else { &["policy"] };
        let agents = if is_full { &["logs", "metrics", "storage"][..] } else { &["logs"] };
        let mut workloads = vec![self.ingress_controller()];
        workloads.extend(webhooks.iter().map(|name| webhook(name)));
        workloads.extend(agents.iter().map(|name| Workload::new("DaemonSet", "platform", name)));
        workloads
    }

    fn ingress_controller(&self) -> Workload {
        let class = json!({
            "apiVersion": "networking.k8s.io/v1",
            "kind": "IngressClass",
            "metadata": { "name": "nginx" },
            "spec": { "controller": "k8s.io/ingress-nginx" },
        });
        Workload {
            image: "registry.k8s.io/ingress-nginx/controller:v1.14.0".to_owned(),
            role: self.role("edge"),
            placement: Placement::PreferApart,
            pre_stop_s: 120,
            has_load_balancer: true,
            extras: vec![class],
            ..Workload::new("Deployment", "ingress-nginx", "ingress-nginx-controller")
        }
    }

    fn team_workload(&self, index: u32) -> Workload {
        let mut workload = if self.is_store(index) { self.store(index) } else { self.deployment(index) };
        let first = index - index % TEAM_SIZE;
        let neighbors = (1..self.terms).map(|step| first + (index + step) % TEAM_SIZE);
        workload.repels = neighbors.map(|other| self.name(other)).collect();
        workload.services = self.services;
        workload.has_pdb = index.is_multiple_of(self.pdb_period);
        workload
    }

    fn is_store(&self, index: u32) -> bool {
        self.has_only_stores || index.is_multiple_of(TEAM_SIZE)
    }

    fn name(&self, index: u32) -> String {
        if self.is_store(index) { format!("store-{index}") } else { format!("app-{index}") }
    }

    fn store(&self, index: u32) -> Workload {
        let ordinal = if self.has_only_stores { index } else { index / TEAM_SIZE };
        Workload {
            role: if self.has_only_stores { "general" } else { self.role("data") },
            placement: Placement::Apart,
            has_volume: self.volume_period.is_some_and(|period| ordinal.is_multiple_of(period)),
            ..Workload::new("StatefulSet", &team(index), &self.name(index))
        }
    }

    fn deployment(&self, index: u32) -> Workload {
        let mut workload = Workload::new("Deployment", &team(index), &self.name(index));
        workload.placement = in_turn(&PLACEMENTS, index);
        if workload.placement != Placement::Apart {
            workload.replicas = in_turn(&REPLICAS, index);
        }
        // Up to two earlier Deployments of the team.
        let earlier = (index - index % TEAM_SIZE + 1..index).rev();
        workload.calls = earlier.take(index as usize % 3).map(|other| self.name(other)).collect();
        if index % FLAW_PERIOD == 2 && !self.is_sound {
            workload.flaw = Some(in_turn(&FLAWS, index / FLAW_PERIOD));
        } else if index.is_multiple_of(HPA_PERIOD) {
            workload.extras.push(autoscaler(&workload));
        }
        if (index + 1).is_multiple_of(INGRESS_PERIOD) {
            workload.extras.push(ingress(&workload));
        }
        workload
    }
}

fn in_turn<T: Copy>(choices: &[T], index: u32) -> T {
    choices[index as usize % choices.len()]
}

fn team(index: u32) -> String {
    format!("team-{}", index / TEAM_SIZE)
}

fn webhook(name: &str) -> Workload {
    let exempt =
        json!({ "key": "kubernetes.io/metadata.name", "operator": "NotIn", "values": ["platform", "kube-system"] });
    let configuration = json!({
        "apiVersion": "admissionregistration.k8s.io/v1",
        "kind": "ValidatingWebhookConfiguration",
        "metadata": { "name": name },
        "webhooks": [{
            "name": format!("{name}.example.org"),
            "admissionReviewVersions": ["v1"],
            "sideEffects": "None",
            "failurePolicy": "Fail",
            "clientConfig": { "service": { "namespace": "platform", "name": name, "port": Workload::PORT } },
            "namespaceSelector": { "matchExpressions": [exempt] },
            "rules": [{ "operations": ["CREATE"], "apiGroups": [""], "apiVersions": ["v1"], "resources": ["pods"] }],
        }],
    });
    Workload {
        replicas: 2,
        placement: Placement::Apart,
        extras: vec![configuration],
        ..Workload::new("Deployment", "platform", name)
    }
}

fn autoscaler(workload: &Workload) -> Value {
    let cpu = json!({ "name": "cpu", "target": { "type": "Utilization", "averageUtilization": 75 } });
    let spec = json!({
        "scaleTargetRef": { "apiVersion": "apps/v1", "kind": workload.kind, "name": workload.name },
        "minReplicas": workload.replicas,
        "maxReplicas": workload.replicas * 3,
        "metrics": [{ "type": "Resource", "resource": cpu }],
    });
    object("autoscaling/v2", "HorizontalPodAutoscaler", workload, spec)
}

fn ingress(workload: &Workload) -> Value {
    let backend = json!({ "service": { "name": workload.name, "port": { "number": Workload::PORT } } });
    let paths = json!([{ "path": "/", "pathType": "Prefix", "backend": backend }]);
    let rules = json!([{ "host": format!("{}.example.org", workload.name), "http": { "paths": paths } }]);
    object("networking.k8s.io/v1", "Ingress", workload, json!({ "ingressClassName": "nginx", "rules": rules }))
}

fn session() -> String {
    let mut text = String::new();
    for (round, edit) in SESSION_EDITS.iter().enumerate() {
        let commands = SESSION_ROUND.replace("NODE", &format!("general-{}", round + 1));
        text += &commands.replace("COUNT", &(4 + round % 2).to_string());
        text += &format!("{edit}\n");
    }
    text
}
