//! The manifests of one generated workload.

use serde_json::{Value, json};

/// The time from the end of the preStop sleep until SIGKILL, in seconds. Source: Kubernetes' default grace period.
const SHUTDOWN_S: u32 = 30;
const HOSTNAME_LABEL: &str = "kubernetes.io/hostname";
const ZONE_LABEL: &str = "topology.kubernetes.io/zone";

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Placement {
    Any,
    /// Required anti-affinity by host.
    Apart,
    PreferApart,
    SpreadOverZones,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Flaw {
    NoPreStop,
    OneReplica,
    NoPdb,
    NoProbe,
    BlockingPdb,
}

pub struct Workload {
    pub kind: &'static str,
    pub namespace: String,
    pub name: String,
    pub image: String,
    pub replicas: u32,
    /// The `role` label of its nodes.
    pub role: &'static str,
    pub placement: Placement,
    /// The other workloads in its anti-affinity rule, if it has one.
    pub repels: Vec<String>,
    pub calls: Vec<String>,
    pub pre_stop_s: u32,
    pub services: u32,
    pub has_load_balancer: bool,
    pub has_pdb: bool,
    pub has_volume: bool,
    pub flaw: Option<Flaw>,
    /// Further objects for its file.
    pub extras: Vec<Value>,
}

/// An object with the name and the namespace of `workload`.
pub fn object(api_version: &str, kind: &str, workload: &Workload, spec: Value) -> Value {
    let metadata = json!({ "name": workload.name, "namespace": workload.namespace });
    json!({ "apiVersion": api_version, "kind": kind, "metadata": metadata, "spec": spec })
}

impl Workload {
    pub const PORT: u16 = 8080;

    pub fn new(kind: &'static str, namespace: &str, name: &str) -> Workload {
        Workload {
            kind,
            namespace: namespace.to_owned(),
            name: name.to_owned(),
            image: format!("example.org/{name}:1.0"),
            replicas: 3,
            role: "general",
            placement: Placement::Any,
            repels: Vec::new(),
            calls: Vec::new(),
            pre_stop_s: 15,
            services: 1,
            has_load_balancer: false,
            has_pdb: true,
            has_volume: false,
            flaw: None,
            extras: Vec::new(),
        }
    }

    pub fn yaml(&self) -> String {
        let mut text = String::new();
        for object in self.objects() {
            text += "---";
            push_yaml(&mut text, &object, "\n");
            text += "\n";
        }
        text
    }

    fn objects(&self) -> Vec<Value> {
        if self.kind == "DaemonSet" {
            return vec![self.daemon_set()];
        }
        let mut objects = vec![self.controller()];
        objects.extend((0..self.services).map(|index| self.service(index)));
        objects.extend(self.pdb());
        objects.extend_from_slice(&self.extras);
        objects
    }

    fn spec(&self, pod: Value) -> Value {
        let template = json!({ "metadata": { "labels": { "app": self.name } }, "spec": pod });
        json!({ "selector": selector(&self.name), "template": template })
    }

    fn daemon_set(&self) -> Value {
        let resources = json!({ "requests": { "cpu": "50m", "memory": "100Mi" } });
        let container = json!({ "name": "main", "image": self.image, "resources": resources });
        let pod = json!({ "containers": [container], "tolerations": [{ "operator": "Exists" }] });
        object("apps/v1", self.kind, self, self.spec(pod))
    }

    fn controller(&self) -> Value {
        let mut spec = self.spec(self.pod());
        spec["replicas"] = if self.flaw == Some(Flaw::OneReplica) { 1 } else { self.replicas }.into();
        if self.kind == "StatefulSet" {
            spec["serviceName"] = json!(self.name);
        }
        if self.has_volume {
            let claim = json!({ "accessModes": ["ReadWriteOnce"], "resources": { "requests": { "storage": "10Gi" } } });
            spec["volumeClaimTemplates"] = json!([{ "metadata": { "name": "data" }, "spec": claim }]);
        }
        object("apps/v1", self.kind, self, spec)
    }

    fn pod(&self) -> Value {
        let mut pod = json!({
            "containers": [self.container()],
            "nodeSelector": { "role": self.role },
            "terminationGracePeriodSeconds": self.pre_stop_s + SHUTDOWN_S,
        });
        if self.role != "general" {
            pod["tolerations"] = json!([{ "key": "role", "value": self.role, "effect": "NoSchedule" }]);
        }
        let repelled = [&self.name].into_iter().chain(&self.repels);
        let terms = repelled.map(|name| json!({ "labelSelector": selector(name), "topologyKey": HOSTNAME_LABEL }));
        match self.placement {
            Placement::Any => {}
            Placement::Apart => {
                pod["affinity"]["podAntiAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"] = terms.collect();
            }
            Placement::PreferApart => {
                let weighted = terms.map(|term| json!({ "weight": 100, "podAffinityTerm": term }));
                pod["affinity"]["podAntiAffinity"]["preferredDuringSchedulingIgnoredDuringExecution"] =
                    weighted.collect();
            }
            Placement::SpreadOverZones => {
                pod["topologySpreadConstraints"] = json!([{
                    "labelSelector": selector(&self.name),
                    "topologyKey": ZONE_LABEL,
                    "maxSkew": 1,
                    "whenUnsatisfiable": "DoNotSchedule",
                }]);
            }
        }
        pod
    }

    fn container(&self) -> Value {
        let mut container = json!({
            "name": "main",
            "image": self.image,
            "ports": [{ "containerPort": Workload::PORT }],
            "resources": { "requests": { "cpu": "150m", "memory": "300Mi" } },
        });
        if self.flaw != Some(Flaw::NoProbe) {
            container["readinessProbe"] =
                json!({ "httpGet": { "path": "/", "port": Workload::PORT }, "periodSeconds": 5 });
        }
        if self.flaw != Some(Flaw::NoPreStop) {
            container["lifecycle"] = json!({ "preStop": { "sleep": { "seconds": self.pre_stop_s } } });
        }
        if !self.calls.is_empty() {
            container["env"] = self.calls.iter().map(|name| address_variable(name)).collect();
        }
        container
    }

    fn service(&self, index: u32) -> Value {
        let mut spec = json!({ "selector": { "app": self.name }, "ports": [{ "port": Workload::PORT }] });
        if self.has_load_balancer {
            spec["type"] = "LoadBalancer".into();
        } else if self.kind == "StatefulSet" && index == 0 {
            spec["clusterIP"] = "None".into();
        }
        let mut service = object("v1", "Service", self, spec);
        if self.has_load_balancer {
            service["metadata"]["annotations"] = json!({
                "service.beta.kubernetes.io/aws-load-balancer-connection-draining-enabled": "true",
                "service.beta.kubernetes.io/aws-load-balancer-connection-draining-timeout": "60",
            });
        }
        if index > 0 {
            service["metadata"]["name"] = format!("{}-alias-{index}", self.name).into();
        }
        service
    }

    fn pdb(&self) -> Option<Value> {
        let unavailable = match self.flaw {
            Some(Flaw::NoPdb | Flaw::OneReplica) => return None,
            Some(Flaw::BlockingPdb) => 0,
            Some(Flaw::NoPreStop | Flaw::NoProbe) | None => 1,
        };
        let spec = json!({ "selector": selector(&self.name), "maxUnavailable": unavailable });
        self.has_pdb.then(|| object("policy/v1", "PodDisruptionBudget", self, spec))
    }
}

fn selector(name: &str) -> Value {
    json!({ "matchLabels": { "app": name } })
}

fn address_variable(service: &str) -> Value {
    let name = service.to_uppercase().replace('-', "_");
    json!({ "name": format!("{name}_URL"), "value": format!("http://{service}:{}", Workload::PORT) })
}

/// Appends `value` in block style, which is what `advise --patch` usually edits. `line_start` is a newline and the
/// indentation. No collection may be empty.
fn push_yaml(text: &mut String, value: &Value, line_start: &str) {
    let inner = format!("{line_start}  ");
    match value {
        Value::Object(fields) => {
            for (key, value) in fields {
                let separator = if text.ends_with(" -") { " " } else { line_start };
                *text += &format!("{separator}{key}:");
                push_yaml(text, value, &inner);
            }
        }
        Value::Array(items) => {
            for item in items {
                *text += &format!("{line_start}-");
                push_yaml(text, item, &inner);
            }
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => *text += &format!(" {value}"),
    }
}
