//! Tests of how workloads, their pods and related objects are imported.

use super::*;

/// Imports a Deployment with these pod spec fields, and returns the value of `key` in `[app.web]`.
fn of_pod(pod: &str, key: &str) -> Option<String> {
    value(&imported(&deployment(pod, "")), "[app.web]", key)
}

fn of_spec(kind: &str, spec: &str, key: &str) -> Option<String> {
    value(&imported(&workload(kind, "", spec)), "[app.web]", key)
}

fn text(value: &str) -> Option<String> {
    Some(value.to_owned())
}

#[test]
fn replicas_are_one_unless_said_and_a_variable_is_told() {
    assert_eq!(of_spec("Deployment", "", "replicas"), text("1"));
    assert_eq!(of_spec("Deployment", "  replicas: 3\n", "replicas"), text("3"));
    let found = imported(&deployment("", "  replicas: ${REPLICAS}\n"));
    assert!(found.scenario.contains("replicas = 1  # assumed: `spec.replicas` is not a number"), "{}", found.scenario);
}

#[test]
fn requests_are_summed_and_the_largest_init_container_counts_alone() {
    let one = |cpu: &str, memory: &str| format!("resources: {{requests: {{cpu: {cpu}, memory: {memory}}}}}");
    let pod = format!(
        "containers: [{{name: a, {}}}, {{name: b, {}}}], initContainers: [{{name: c, {}}}]",
        one("100m", "64Mi"),
        one("0.2", "64Mi"),
        one("50m", "1Gi")
    );
    assert_eq!((of_pod(&pod, "cpu"), of_pod(&pod, "memory")), (text("300"), text("1024")));
    // A missing request defaults to the limit, or to 0 without one.
    assert_eq!(of_pod("containers: [{name: a, resources: {limits: {cpu: 1}}}]", "cpu"), text("1000"));
    assert_eq!(of_pod("", "cpu"), text("0"));
    let range = "---\napiVersion: v1\nkind: LimitRange\nmetadata: {name: x}\nspec: {limits: [{type: Container, defaultRequest: {cpu: 50m}}]}\n";
    assert_eq!(value(&imported(&(deployment("", "") + range)), "[app.web]", "cpu"), text("50"));
}

#[test]
fn the_slowest_probe_of_several_containers_stands_for_the_pod() {
    let pod = "containers: [{name: a, readinessProbe: {periodSeconds: 2}}, {name: b, readinessProbe: {initialDelaySeconds: 30, failureThreshold: 5}}]";
    assert_eq!(of_pod(pod, "readiness"), text("{ initial_delay = \"30s\", failure_threshold = 5 }"));
    assert_eq!(of_pod("containers: [{name: a, livenessProbe: {tcpSocket: {port: 1}}}]", "liveness"), text("{}"));
}

#[test]
fn hooks_and_grace_are_taken_and_an_estimate_stays_within_the_grace() {
    let hook = |command: &str, rest: &str| {
        format!("{rest}containers: [{{name: a, lifecycle: {{preStop: {{exec: {{command: [sh, -c, '{command}']}}}}}}}}]")
    };
    assert_eq!(of_pod(&hook("sleep 15", ""), "pre_stop"), text("\"15s\""));
    assert_eq!(of_pod(&hook("/bin/leave", ""), "pre_stop"), text("\"5s\""));
    assert_eq!(of_pod(&hook("/bin/leave", "terminationGracePeriodSeconds: 4, "), "pre_stop"), text("\"2s\""));
    let none = imported(&deployment(&hook("/bin/leave", "terminationGracePeriodSeconds: 0, "), ""));
    assert!(loses(&none, "preStop") && value(&none, "[app.web]", "grace") == text("\"0s\""));
}

#[test]
fn whoever_writes_a_change_back_learns_of_the_apps_own_container_hook_and_budget() {
    let of = |pod: &str, more: &str| imported(&(deployment(pod, "") + more)).workloads.remove(0);
    let leaves = "lifecycle: {preStop: {exec: {command: [/bin/leave]}}}";
    let pod = format!("containers: [{{name: istio-proxy}}, {{name: server, {leaves}}}]");
    let budget = "---\napiVersion: policy/v1\nkind: PodDisruptionBudget\nmetadata: {name: one}\n\
                  spec: {minAvailable: 1, selector: {matchLabels: {app: web}}}\n";
    let found = of(&pod, budget);
    assert_eq!((found.container.as_str(), found.hook), ("server", true));
    assert_eq!(found.budget, Some(("policy/v1".to_owned(), "one".to_owned())));
    let plain = of("containers: [{name: a, lifecycle: {preStop: {sleep: {seconds: 5}}}}]", "");
    assert_eq!((plain.hook, plain.budget), (false, None));
}

#[test]
fn the_proxy_of_a_mesh_stands_beside_its_app() {
    let beside = |text: &str| value(&imported(text), "[app.web]", "sidecar");
    let marked = |marks: &str| {
        deployment("", "").replace(
            "metadata: {labels: {app: web}}",
            &format!("metadata: {{labels: {{app: web}}, annotations: {{{marks}}}}}"),
        )
    };
    assert_eq!(beside(&marked("")), None);
    assert_eq!(beside(&marked("sidecar.istio.io/inject: 'true'")), text("{ pre_stop = \"5s\" }"));
    let waits = "linkerd.io/inject: enabled, config.alpha.linkerd.io/proxy-wait-before-exit-seconds: '20'";
    assert_eq!(beside(&marked(waits)), text("{ pre_stop = \"20s\" }"));
    // The namespace label enables injection for all pods, and a pod's annotation overrides it.
    let space = "---\napiVersion: v1\nkind: Namespace\nmetadata: {name: default, labels: {istio-injection: enabled}}\n";
    assert_eq!(beside(&(marked("") + space)), text("{ pre_stop = \"5s\" }"));
    assert_eq!(beside(&(marked("sidecar.istio.io/inject: 'false'") + space)), None);
    let node = "---\napiVersion: v1\nkind: Node\nmetadata: {name: a}\nstatus: {nodeInfo: {kubeletVersion: v1.33.4}}\n";
    assert_eq!(beside(&(marked("") + space + node)), text("{ native = true }"));
    let live = "containers: [{name: web}, {name: linkerd-proxy}]";
    assert_eq!((of_pod(live, "sidecar"), loses(&imported(&deployment(live, "")), "containers")), (text("{}"), false));
    let native = "containers: [{name: web}], initContainers: [{name: istio-proxy, restartPolicy: Always}]";
    assert_eq!(of_pod(native, "sidecar"), text("{ native = true }"));
    assert_eq!(of_pod("containers: [{name: istio-proxy}]", "sidecar"), None, "a gateway");
}

#[test]
fn pods_keep_apart_as_their_rules_say() {
    let anti = |key: &str, label: &str| {
        format!(
            "affinity: {{podAntiAffinity: {{requiredDuringSchedulingIgnoredDuringExecution: [{{topologyKey: {key}, labelSelector: {{matchLabels: {{app: {label}}}}}}}]}}}}"
        )
    };
    assert_eq!(of_pod(&anti("kubernetes.io/hostname", "web"), "spread"), text("\"one-per-host\""));
    assert_eq!(
        of_pod(&anti("topology.kubernetes.io/zone", "web"), "pod_anti_affinity"),
        text("[{ apps = [\"web\"], topology = \"topology.kubernetes.io/zone\" }]")
    );
    assert!(loses(&imported(&deployment(&anti("kubernetes.io/hostname", "cache"), "")), "podAntiAffinity"));
    let even = "topologySpreadConstraints: [{maxSkew: 2, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: DoNotSchedule, labelSelector: {matchLabels: {app: web}}}]";
    assert_eq!((of_pod(even, "spread"), of_pod(even, "max_skew")), (text("\"hosts\""), text("2")));
    let honours = even.replace("maxSkew: 2", "maxSkew: 2, nodeTaintsPolicy: Honor");
    assert_eq!((of_pod(even, "node_taints_policy"), of_pod(&honours, "node_taints_policy")), (None, text("\"Honor\"")));
}

#[test]
fn volumes_bind_to_a_zone_to_a_node_or_to_nothing() {
    let claim = |mode: &str, class: &str| {
        format!(
            "---\napiVersion: v1\nkind: PersistentVolumeClaim\nmetadata: {{name: data}}\nspec: {{accessModes: [{mode}], storageClassName: {class}}}\n"
        )
    };
    let class = "---\napiVersion: storage.k8s.io/v1\nkind: StorageClass\nmetadata: {name: local}\nprovisioner: kubernetes.io/no-provisioner\n";
    let pod = deployment("volumes: [{name: d, persistentVolumeClaim: {claimName: data}}]", "");
    let volume = |files: String| value(&imported(&files), "[app.web]", "volume");
    assert_eq!(volume(pod.clone()), text("{}"));
    assert_eq!(volume(pod.clone() + &claim("ReadWriteMany", "efs")), text("\"none\""));
    assert_eq!(volume(pod.clone() + &claim("ReadWriteOnce", "local") + class), text("{ binds = \"node\" }"));
    let templates = "  volumeClaimTemplates: [{metadata: {name: d}, spec: {accessModes: [ReadWriteOnce]}}]\n";
    assert_eq!(of_spec("StatefulSet", templates, "volume"), text("{}"));
    assert_eq!(of_pod("volumes: [{name: tmp, emptyDir: {}}]", "local_data"), text("true"));
}

#[test]
fn rollouts_priorities_and_ports_have_their_keys() {
    let rolling = "  strategy: {rollingUpdate: {maxSurge: 0, maxUnavailable: 25%}}\n  minReadySeconds: 5\n";
    assert_eq!(
        of_spec("Deployment", rolling, "rollout"),
        text("{ max_surge = 0, max_unavailable = \"25%\", min_ready = \"5s\" }")
    );
    assert_eq!(of_spec("Deployment", "  strategy: {type: Recreate}\n", "rollout"), text("{ type = \"Recreate\" }"));
    assert_eq!(of_spec("StatefulSet", "  podManagementPolicy: Parallel\n", "pod_management"), text("\"Parallel\""));
    assert_eq!(of_pod("priorityClassName: system-cluster-critical", "critical"), text("true"));
    let class = "---\napiVersion: scheduling.k8s.io/v1\nkind: PriorityClass\nmetadata: {name: high}\nvalue: 1000\n";
    assert_eq!(
        value(&imported(&(deployment("priorityClassName: high", "") + class)), "[app.web]", "priority"),
        text("1000")
    );
    assert_eq!(of_pod("hostNetwork: true", "host_network"), text("true"));
    assert_eq!(
        of_pod("containers: [{name: a, ports: [{containerPort: 80, hostPort: 80}]}]", "host_port"),
        text("true")
    );
}

#[test]
fn budgets_find_their_pods_alone_together_or_not_at_all() {
    let budget = |labels: &str, rule: &str| {
        format!(
            "---\napiVersion: policy/v1\nkind: PodDisruptionBudget\nmetadata: {{name: b}}\nspec: {{{rule}, selector: {{matchLabels: {{{labels}}}}}}}\n"
        )
    };
    let found = imported(&(deployment("", "") + &budget("app: web", "minAvailable: 50%")));
    assert_eq!(value(&found, "[app.web]", "pdb"), text("{ min_available = \"50%\" }"));
    assert!(loses(&imported(&(deployment("", "") + &budget("app: other", "minAvailable: 1"))), "PodDisruptionBudget"));
    let two = deployment("", "") + &deployment("", "").replace("name: web}", "name: web2}");
    let found = imported(&(two + &budget("app: web", "maxUnavailable: 1")));
    assert_eq!(value(&found, "[[budget]]", "apps"), text("[\"web\", \"web2\"]"));
}

#[test]
fn a_budget_over_an_operators_pods_finds_its_resource() {
    let files = "apiVersion: monitoring.coreos.com/v1\nkind: Prometheus\nmetadata: {name: k8s, namespace: mon}\nspec: {replicas: 2, resources: {requests: {memory: 400Mi}}}\n---\n\
                 apiVersion: policy/v1\nkind: PodDisruptionBudget\nmetadata: {name: p, namespace: mon}\nspec: {minAvailable: 1, selector: {matchLabels: {app.kubernetes.io/name: prometheus, prometheus: k8s}}}\n";
    let found = imported(files);
    let of = |key: &str| value(&found, "[app.prometheus-k8s]", key);
    assert_eq!(
        [of("kind"), of("replicas"), of("memory"), of("pdb")],
        ["\"StatefulSet\"", "2", "400", "{ min_available = 1 }"].map(text)
    );
}

#[test]
fn autoscalers_old_and_new_set_their_target_and_the_replicas() {
    let pod = deployment("containers: [{name: a, resources: {requests: {cpu: 100m}}}]", "");
    let hpa = |version: &str, spec: &str| {
        format!(
            "---\napiVersion: autoscaling/{version}\nkind: HorizontalPodAutoscaler\nmetadata: {{name: web}}\nspec: {{scaleTargetRef: {{kind: Deployment, name: web}}, minReplicas: 2, maxReplicas: 9, {spec}}}\n"
        )
    };
    let new = "metrics: [{type: Resource, resource: {name: cpu, target: {type: Utilization, averageUtilization: 70}}}]";
    for text in [hpa("v1", "targetCPUUtilizationPercentage: 70"), hpa("v2", new)] {
        let found = imported(&(pod.clone() + &text));
        assert_eq!(value(&found, "[app.web]", "hpa"), Some("{ min = 2, max = 9, target_cpu = 0.70 }".to_owned()));
        assert_eq!(value(&found, "[app.web]", "replicas"), Some("2".to_owned()));
    }
    // Pods without CPU requests cannot be scaled on CPU utilization.
    assert!(loses(&imported(&(deployment("", "") + &hpa("v2", new))), "HorizontalPodAutoscaler"));
}

#[test]
fn webhooks_are_taken_where_an_upgrade_writes_what_they_are_asked_about() {
    let webhook = |rule: &str| {
        format!(
            "---\napiVersion: admissionregistration.k8s.io/v1\nkind: ValidatingWebhookConfiguration\nmetadata: {{name: w}}\nwebhooks: [{{name: v.example.com, clientConfig: {{service: {{name: web, namespace: default}}}}, rules: [{{{rule}}}], namespaceSelector: {{matchExpressions: [{{key: kubernetes.io/metadata.name, operator: NotIn, values: [kube-system]}}]}}}}]\n"
        )
    };
    let dns =
        deployment("", "").replace("name: web}", "name: dns, namespace: kube-system}").replace("app: web", "app: dns");
    let files = deployment("", "") + &dns + &service("");
    let pods = "apiGroups: [''], operations: [CREATE], resources: [pods]";
    let found = imported(&(files.clone() + &webhook(pods)));
    assert_eq!(value(&found, "[[webhook]]", "rules"), text("[\"CREATE pods\"]"));
    assert_eq!(value(&found, "[[webhook]]", "exempt"), text("[\"dns\"]"));
    let found = imported(&(files + &webhook("apiGroups: [networking.k8s.io], operations: ['*'], resources: ['*']")));
    assert_eq!(value(&found, "[[webhook]]", "rules"), None);
}

#[test]
fn live_pods_without_a_workload_are_apps_of_their_owner_or_bare() {
    let pod = |name: &str, owner: &str, more: &str| {
        format!(
            "---\napiVersion: v1\nkind: Pod\nmetadata: {{name: {name}, labels: {{app: {name}}}{owner}}}\nspec: {{containers: [{{name: a}}]}}\n{more}"
        )
    };
    let owned = ", ownerReferences: [{kind: Domain, name: okewls}]";
    let files = pod("a-0", owned, "")
        + &pod("a-1", owned, "")
        + &pod("alone", "", "")
        + &pod("over", "", "status: {phase: Succeeded}\n");
    let found = imported(&files);
    assert_eq!(value(&found, "[app.okewls]", "replicas"), text("2"));
    assert_eq!(value(&found, "[app.okewls]", "kind"), text("\"StatefulSet\""));
    assert_eq!(value(&found, "[app.alone]", "kind"), text("\"Pod\""));
    assert_eq!(value(&found, "[app.over]", "replicas"), None);
    // A pod that an imported workload selects belongs to that workload.
    let found = imported(&(deployment("", "") + &pod("web", "", "")));
    assert_eq!(found.apps, 1);
}

#[test]
fn what_no_key_can_say_is_noted_where_it_stands() {
    for pod in [
        "initContainers: [{name: migrate}]",
        "affinity: {nodeAffinity: {preferredDuringSchedulingIgnoredDuringExecution: [{weight: 1}]}}",
        "tolerations: [{key: a, tolerationSeconds: 10}]",
        "containers: [{name: a}, {name: b}]",
        "volumes: [{name: d, hostPath: {path: /data}}]",
    ] {
        let found = imported(&deployment(pod, ""));
        assert_eq!(found.counts.lost, 1, "{pod}: {}", found.scenario);
    }
    let headless = imported(&(deployment("", "") + &service(", clusterIP: None")));
    assert!(loses(&headless, "clusterIP"));
    // Fields with their default values are not reported.
    let usual = imported(
        &(deployment("schedulerName: default-scheduler", "")
            + &service(", internalTrafficPolicy: Cluster, sessionAffinity: None")),
    );
    assert_eq!(usual.counts.lost, 0, "{}", usual.scenario);
}
