//! Tests that problems which need no simulation refute a plan, are a gap or warn, by their level.

use serde_json::Value;

use crate::common::TestDir;

/// A Deployment in the namespace `shop` without clients, with this container and these fields of the pod spec.
fn deployment(container: &str, pod: &str) -> String {
    format!(
        "---\n{{apiVersion: apps/v1, kind: Deployment, metadata: {{name: web, namespace: shop}},\n\
         spec: {{replicas: 2, selector: {{matchLabels: {{a: b}}}}, template: {{metadata: {{labels: {{a: b}}}},\n\
         spec: {{containers: [{{name: web, {container}}}], {pod}}}}}}}}}\n"
    )
}

fn pod(labels: &str, spec: &str) -> String {
    format!(
        "---\n{{apiVersion: v1, kind: Pod, metadata: {{name: web-0, namespace: shop, labels: {{a: b, {labels}}}}},\n\
         spec: {{{spec}}}, status: {{phase: Running}}}}\n"
    )
}

/// The namespace `shop`, which enforces a Pod Security level at a version of the policy.
fn namespace(level: &str, version: &str) -> String {
    let label = "pod-security.kubernetes.io/enforce";
    format!(
        "---\n{{apiVersion: v1, kind: Namespace,\n\
         metadata: {{name: shop, labels: {{{label}: {level}, {label}-version: {version}}}}}}}\n"
    )
}

/// Two Nodes with this `status.nodeInfo`, and a workload.
fn nodes(info: &str) -> String {
    let node = |name| {
        format!(
            "---\n{{apiVersion: v1, kind: Node, metadata: {{name: {name}}},\n\
             status: {{allocatable: {{cpu: 4, memory: 8Gi, pods: 110}}, nodeInfo: {{{info}}}}}}}\n"
        )
    };
    node("a") + &node("b") + &deployment("image: web", "")
}

fn with_input(manifests: &str) -> TestDir {
    let dir = TestDir::new();
    dir.write("in.yaml", manifests);
    dir
}

/// Checks the pre-flight findings and gaps of one run, given as `SEVERITY ID` or `gap ID`, and the exit code.
#[track_caller]
fn assert_findings(manifests: &str, options: &str, expected: &[&str]) {
    let has_gap = expected.iter().any(|it| it.starts_with("gap"));
    let is_refuted = expected.iter().any(|it| !it.starts_with("warning") && !it.starts_with("gap"));
    let code = if is_refuted { 1 } else { 3 * i32::from(has_gap) };
    let output = with_input(manifests)
        .run(&format!("run in.yaml --seed 1 --no-out -o json --accept assumed:plane-count {options}"));
    let result = output.assert_code(code).json();
    let text = |value: &Value| value.as_str().expect("a string").to_owned();
    let findings = result["findings"].as_array().expect("a list").iter().filter(|it| it["invariant"] == "preflight");
    let mut found: Vec<String> = findings.map(|it| format!("{} {}", text(&it["severity"]), text(&it["id"]))).collect();
    let gaps = result["gaps"].as_array().into_iter().flatten().filter(|_| has_gap);
    found.extend(gaps.map(|it| format!("gap {}", text(&it["id"]))));
    assert_eq!(found, expected, "{options}\n{manifests}");
}

const NOT_ADMITTED: &[&str] = &["outage pod-security:shop/web"];
const CONFINED: &str = "image: web, securityContext: {runAsNonRoot: true, allowPrivilegeEscalation: false, \
    capabilities: {drop: [ALL]}, seccompProfile: {type: RuntimeDefault}}";

#[test]
fn the_policy_is_that_of_the_target_version_unless_the_namespace_pins_it() {
    let web = deployment("image: web, livenessProbe: {tcpSocket: {host: 10.0.0.1, port: 80}}", "");
    let to = |version| format!("--to {version} --accept field:shop/web:host");
    assert_findings(&(namespace("baseline", "latest") + &web), &to("1.33"), &[]);
    assert_findings(&(namespace("baseline", "latest") + &web), &to("1.34"), NOT_ADMITTED);
    assert_findings(&(namespace("baseline", "v1.33") + &web), &to("1.34"), &[]);
}

#[test]
fn what_a_webhook_adds_to_a_running_pod_counts_for_the_next_one() {
    let bare = deployment("image: web", "");
    let completed = pod("", &format!("containers: [{{name: web, {CONFINED}}}]"));
    assert_findings(&(namespace("restricted", "latest") + &bare + &completed), "--to 1.33", &[]);
    let injected = "containers: [{name: web, image: web}], \
        initContainers: [{name: init, image: mesh, securityContext: {capabilities: {add: [NET_ADMIN]}}}]";
    assert_findings(&(namespace("baseline", "latest") + &bare + &pod("", injected)), "--to 1.33", NOT_ADMITTED);
}

#[test]
fn the_default_strategy_does_not_excuse_an_old_kernel() {
    let old = nodes("kubeletVersion: v1.34.1, kernelVersion: 3.10.0");
    assert_findings(&old, "--to 1.35", &["blocks node-requirements:nodes:cgroup"]);
    assert_findings(&old, "--to 1.35 --strategy eks-managed", &[]);
}

#[test]
fn a_database_whose_volume_misses_its_data_is_a_warning() {
    let service = "---\n{apiVersion: v1, kind: Service, metadata: {name: web, namespace: shop},\n\
        spec: {selector: {a: b}, ports: [{port: 5432}]}}\n";
    let is_reported = |image, source, path| {
        let container = format!("image: '{image}', volumeMounts: [{{name: data, mountPath: {path}}}]");
        let manifests = deployment(&container, &format!("volumes: [{{name: data, {source}}}]")) + service;
        with_input(&manifests).run("import in.yaml").stdout.contains("data-loss:shop/web")
    };
    let claim = "persistentVolumeClaim: {claimName: data}";
    assert!(is_reported("postgres:16", claim, "/var/lib/postgresql"));
    assert!(is_reported("mongo:7", claim, "/backup"));
    assert!(is_reported("mongo:7", "hostPath: {path: /mnt}", "/data/db"));
    assert!(!is_reported("postgres:16", claim, "/var/lib/postgresql/data"));
    assert!(!is_reported("postgres:18", claim, "/var/lib/postgresql"));
    assert!(!is_reported("bitnami/mongodb:7", claim, "/bitnami"));
}

#[test]
fn a_second_volume_does_not_hide_that_a_database_is_on_an_empty_dir() {
    let service = "---\n{apiVersion: v1, kind: Service, metadata: {name: web, namespace: shop},\n\
        spec: {selector: {a: b}, ports: [{port: 5432}]}}\n";
    for (image, other, source) in [
        ("bitnami/postgresql:16", "readOnly: true", "hostPath: {path: /etc/localtime}"),
        ("postgres:16", "readOnly: false", "persistentVolumeClaim: {claimName: backups}"),
    ] {
        let mounts =
            format!("[{{name: data, mountPath: /var/lib/postgresql/data}}, {{name: other, mountPath: /mnt, {other}}}]");
        let volumes = format!("volumes: [{{name: data, emptyDir: {{}}}}, {{name: other, {source}}}]");
        let manifests = deployment(&format!("image: '{image}', volumeMounts: {mounts}"), &volumes) + service;
        let scenario = with_input(&manifests).run("import in.yaml").stdout;
        assert!(scenario.contains("data-loss:shop/web") && scenario.contains("certain = true"), "{scenario}");
    }
}

#[test]
fn pod_security_says_that_it_cannot_see_an_operators_pods() {
    let database = "---\n{apiVersion: postgresql.cnpg.io/v1, kind: Cluster, metadata: {name: db, namespace: shop},\n\
        spec: {instances: 3}}\n";
    let text = with_input(&(namespace("baseline", "latest") + database)).run("import in.yaml").stdout;
    assert!(text.contains("id = \"pod-security:shop\"") && !text.contains("certain = true"), "{text}");
}

/// An eksctl ClusterConfig whose one node group has these fields, and a workload.
fn eksctl_group(fields: &str) -> String {
    let config = "apiVersion: eksctl.io/v1alpha5, kind: ClusterConfig, metadata: {name: main}";
    format!("{{{config}, managedNodeGroups: [{{name: a, {fields}}}]}}\n") + &deployment("image: web", "")
}

#[test]
fn an_eksctl_group_with_a_fixed_ami_is_a_warning_and_with_reservations_a_gap() {
    assert_findings(&eksctl_group("ami: ami-1"), "", &["warning pinned-node-image:main"]);
    assert_findings(&eksctl_group("ami: auto-ssm"), "", &[]);
    let reserving = with_input(&eksctl_group("kubeletExtraConfig: {kubeReserved: {memory: 3Gi}}"));
    reserving.run("run in.yaml --seed 1 --no-out").assert_code(3).assert_says("reservations are not read");
}

#[test]
fn a_karpenter_instance_size_limits_the_assumed_nodes() {
    let size = "{key: karpenter.k8s.aws/instance-size, operator: In, values: [large, xlarge]}";
    let pool = "apiVersion: karpenter.sh/v1, kind: NodePool, metadata: {name: main}";
    let pool = format!("{{{pool}, spec: {{template: {{spec: {{requirements: [{size}]}}}}}}}}\n");
    with_input(&(pool + &deployment("image: web", ""))).run("import in.yaml").assert_stdout_has("cpu = 3900 ");
}

#[test]
fn an_imported_scenario_follows_an_overridden_target() {
    let dir = with_input(&deployment("image: web", "volumes: [{name: v, gitRepo: {repository: r}}]"));
    dir.write("plan.toml", &dir.run("import in.yaml --to 1.32").assert_code(0).stdout);
    dir.run("run plan.toml --seed 1 --no-out").assert_code(0);
    let later = "--set cluster.version.from=1.32.0 --set cluster.version.to=1.33.0";
    dir.run(&format!("run plan.toml --seed 1 --no-out {later}")).assert_code(1).assert_stdout_has("gitRepo");
    dir.write("resolved.toml", &dir.run(&format!("check plan.toml --resolved {later}")).assert_code(0).stdout);
    dir.run("run resolved.toml --seed 1 --no-out").assert_code(1);
}

#[test]
fn an_entry_of_an_unknown_rule_is_an_error() {
    let dir = with_input(&deployment("image: bitnami/redis:7.2", ""));
    dir.write("plan.toml", dir.run("import in.yaml").stdout.replace("retired-registry:", "retired:"));
    dir.run("check plan.toml").assert_code(2).assert_stderr_has("RULE:NAME");
}

#[test]
fn a_removed_volume_type_is_found_in_the_pod_and_behind_a_claim() {
    let git = deployment("image: web", "volumes: [{name: v, gitRepo: {repository: r}}]");
    assert_findings(&git, "--to 1.35", &["warning removed-feature:shop/web:gitRepo"]);
    assert_findings(&git, "--to 1.36", &["outage removed-feature:shop/web:gitRepo"]);
    let claimed = deployment("image: web", "volumes: [{name: v, persistentVolumeClaim: {claimName: data}}]")
        + "---\n{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data, namespace: shop},\n\
           spec: {accessModes: [ReadWriteMany], volumeName: pv}}\n\
           ---\n{apiVersion: v1, kind: PersistentVolume, metadata: {name: pv}, spec: {cephfs: {monitors: [m]}}}\n";
    assert_findings(&claimed, "--to 1.30", &[]);
    assert_findings(&claimed, "--to 1.31", &["outage removed-feature:shop/web:cephfs"]);
}

#[test]
fn a_pending_on_delete_revision_is_a_warning() {
    let set = deployment("image: 'web:2'", "")
        .replace("kind: Deployment,", "kind: StatefulSet, status: {replicas: 1, updateRevision: new},")
        .replace("replicas: 2,", "replicas: 1, updateStrategy: {type: OnDelete},");
    let at =
        |revision| pod(&format!("controller-revision-hash: {revision}"), "containers: [{name: web, image: 'web:1'}]");
    assert_findings(&(set.clone() + &at("old")), "--to 1.33", &["warning pending-revision:shop/web"]);
    assert_findings(&(set + &at("new")), "--to 1.33", &[]);
}

#[test]
fn a_strategy_that_keeps_the_version_warns_only_of_a_target_that_was_asked_for() {
    let dir = with_input(&deployment("image: web", ""));
    let warns = |options: &str| {
        let output = dir.run(&format!("check in.yaml --strategy kured --from 1.37 {options}"));
        output.assert_code(0).stderr.contains("E0202")
    };
    assert_eq!([warns(""), warns("--to 1.38")], [false, true]);
}

#[test]
fn a_runtime_is_judged_unless_the_distribution_brings_its_own() {
    let old = nodes("kubeletVersion: v1.25.1, containerRuntimeVersion: 'containerd://1.5.9'");
    assert_findings(&old, "--to 1.26 --strategy kubeadm", &["blocks node-requirements:nodes:cri-v1"]);
    assert_findings(&old.replace("v1.25.1", "v1.25.1+k3s1"), "--to 1.26", &[]);
}

#[test]
fn talos_must_support_the_target_and_a_release_beyond_the_table_is_not_known() {
    let talos = |release| nodes(&format!("kubeletVersion: v1.36.1, osImage: Talos (v{release})"));
    assert_findings(&talos("1.13.7"), "--to 1.37", &["blocks node-requirements:nodes:system"]);
    assert_findings(&talos("1.14.0"), "--to 1.37", &[]);
    assert_findings(&talos("1.99.0"), "--to 1.37", &["warning node-requirements:nodes:system"]);
}

#[test]
fn kube_proxy_is_judged_only_if_the_upgrade_leaves_it_behind() {
    let proxy = |tag| deployment(&format!("image: 'registry.example/eks/kube-proxy:{tag}'"), "");
    assert_findings(&proxy("v1.29.0-eksbuild.1"), "--to 1.33", &["violation kube-proxy-skew:shop/web"]);
    assert_findings(&proxy("v1.30.0-eksbuild.1"), "--to 1.33", &[]);
}

#[test]
fn a_removed_api_says_what_else_stops_working() {
    let report = |api: &str, kind: &str, options: &str| {
        let object = format!("---\n{{apiVersion: {api}, kind: {kind}, metadata: {{name: old}}}}\n");
        let dir = with_input(&(deployment("image: web", "") + &object));
        dir.run(&format!("run in.yaml --seed 1 --no-out -o json {options}")).assert_code(0).stdout
    };
    let policy = report("policy/v1beta1", "PodSecurityPolicy", "--to 1.25");
    assert!(policy.contains("no longer enforced") && !policy.contains("keeps working"), "{policy}");
    let schema = |options: &str| report("flowcontrol.apiserver.k8s.io/v1beta3", "FlowSchema", options);
    assert!(schema("--to 1.32 --strategy aks-rolling").contains("AKS stops the upgrade"));
    assert!(!schema("--to 1.32 --strategy eks-managed").contains("AKS stops the upgrade"));
}

#[test]
fn two_native_sidecars_with_hooks_are_a_gap() {
    let service = "---\n{apiVersion: v1, kind: Service, metadata: {name: web, namespace: shop},\n\
        spec: {selector: {a: b}, ports: [{port: 80}]}}\n";
    let hook = "lifecycle: {preStop: {sleep: {seconds: 5}}}";
    let is_gap = |second: &str| {
        let sidecar =
            |name: &str, more: &str| format!("{{name: {name}, image: {name}, restartPolicy: Always, {more}}}");
        let pod = format!("initContainers: [{}, {}]", sidecar("one", hook), sidecar("two", second));
        let dir = with_input(&(deployment("image: web", &pod) + service));
        dir.run("import in.yaml").assert_code(0).stdout.contains("stopping together")
    };
    assert!(is_gap(hook) && !is_gap(""));
}

#[test]
fn the_nodes_of_a_managed_group_refute_a_target_without_an_image() {
    let labelled =
        |info, labels| nodes(info).replace("metadata: {name: b", &format!("metadata: {{labels: {{{labels}}}, name: b"));
    let refused = &["blocks retired-node-image:nodes:system"];
    let amazon = labelled("kubeletVersion: v1.32.3-eks-1, osImage: Amazon Linux 2", "eks.amazonaws.com/nodegroup: a");
    assert_findings(&amazon, "--to 1.33", refused);
    let labels = "kubernetes.azure.com/agentpool: a, kubernetes.azure.com/os-sku-requested: Ubuntu2204";
    let ubuntu = labelled("kubeletVersion: v1.36.1", labels);
    assert_findings(&ubuntu, "--to 1.37", refused);
    assert_findings(&ubuntu.replace("Ubuntu2204", "Ubuntu"), "--to 1.37", &[]);
}

#[test]
fn elasticsearch_on_an_empty_dir_loses_data_certainly_only_with_one_data_node() {
    let losses = |count: u32, volume: &str| {
        let resource = format!(
            "{{apiVersion: elasticsearch.k8s.elastic.co/v1, kind: Elasticsearch, metadata: {{name: logs}}, spec:\n\
             {{nodeSets: [{{name: a, count: {count}, podTemplate: {{spec: {{volumes: [{{{volume}}}]}}}}}}]}}}}"
        );
        let scenario = with_input(&resource).run("import in.yaml").assert_code(0).text();
        (scenario.contains("data-loss:default/logs-es-a"), scenario.contains("certain = true"))
    };
    assert_eq!(losses(1, "name: elasticsearch-data, emptyDir: {}"), (true, true));
    assert_eq!(losses(3, "name: elasticsearch-data, emptyDir: {}"), (true, false));
    assert_eq!(losses(1, "name: tmp, emptyDir: {}"), (false, false));
}

#[test]
fn a_backend_port_that_the_service_lacks_is_a_warning() {
    let warns = |port: &str| {
        let routing = format!(
            "---\n{{apiVersion: v1, kind: Service, metadata: {{name: web, namespace: shop}},\n\
             spec: {{selector: {{a: b}}, ports: [{{name: http, port: 80, targetPort: 8080}}]}}}}\n\
             ---\n{{apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: {{name: web, namespace: shop}},\n\
             spec: {{defaultBackend: {{service: {{name: web, port: {{{port}}}}}}}}}}}\n"
        );
        let dir = with_input(&(deployment("image: web", "") + &routing));
        dir.run("check in.yaml").assert_code(0).text().contains("(backend-port)")
    };
    assert_eq!(["number: 81", "name: web"].map(warns), [true; 2]);
    assert_eq!(["number: 80", "name: http", "number: 8080"].map(warns), [false; 3]);
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn a_pod_that_would_not_be_admitted_again_refutes_only_an_upgrade_that_recreates_it() {
        let input = namespace("baseline", "latest") + &deployment("image: web", "hostPID: true");
        assert_findings(&input, "--to 1.33", NOT_ADMITTED);
        assert_findings(&input, "--to 1.33 --strategy talos-k8s", &[]);
        assert_findings(&input, "--to 1.22", &[]);
        let daemons = input.replace("Deployment", "DaemonSet").replace("replicas: 2, ", "");
        assert_findings(&daemons, "--to 1.33 --strategy kubeadm", &[]);
        assert_findings(&daemons, "--to 1.33 --strategy kops", NOT_ADMITTED);
        assert_findings(&input.replace("baseline", "privileged"), "--to 1.33", &[]);
        assert_findings(&(namespace("restricted", "latest") + &deployment(CONFINED, "")), "--to 1.33", &[]);
        assert_findings(&(namespace("baselien", "latest") + &deployment("image: web", "")), "--to 1.33", NOT_ADMITTED);
    }

    #[test]
    fn every_command_reports_a_certain_failure_until_it_is_accepted() {
        let dir = with_input(&(namespace("baseline", "latest") + &deployment("image: web", "hostPID: true")));
        for command in ["run --seed 1 --no-out", "prove --faults 0 --bound 0.5", "advise --seeds 1"] {
            dir.run(&format!("{command} in.yaml")).assert_code(1).assert_has("hostPID");
        }
        dir.run("check in.yaml").assert_code(0).assert_stdout_has("(pod-security)");
        let run = "run in.yaml --seed 1 --no-out";
        dir.run(&format!("{run} --accept outage:shop/web")).assert_code(1);
        dir.run(&format!("{run} --accept pod-security:shop/web")).assert_code(0).assert_stdout_has("KNOWN");
        dir.write("facts.toml", "[accept]\n\"pod-security:shop/web\" = \"exempt\"\n");
        dir.run(&format!("{run} --facts facts.toml")).assert_code(0);
    }

    #[test]
    fn a_proof_that_holds_lists_the_warnings() {
        let dir = with_input(&deployment("image: 'k8s.gcr.io/pause:3.2'", ""));
        dir.run("prove in.yaml --faults 0 --bound 0.5 --accept assumed")
            .assert_code(0)
            .assert_stdout_has("WARNING Deployment shop/web");
    }

    #[test]
    fn an_ami_selector_without_an_image_of_the_target_is_a_gap_unless_it_still_boots() {
        let with_terms = |terms| {
            let class = "apiVersion: karpenter.k8s.aws/v1, kind: EC2NodeClass, metadata: {name: main}";
            format!("{{{class}, spec: {{amiSelectorTerms: [{terms}]}}}}\n") + &deployment("image: web", "")
        };
        assert_findings(&with_terms("{id: ami-1}"), "--strategy karpenter-drift", &["warning pinned-node-image:main"]);
        assert_findings(&with_terms("{alias: al2023@v20260701}"), "--strategy karpenter-drift", &[]);
        for (terms, last, first, rule) in [
            ("{name: 'amazon-eks-node-1.33-*'}", "1.33", "1.34", "pinned"),
            ("{alias: al2023@v20240807}", "1.30", "1.31", "pinned"),
            ("{alias: al2023@v20260304}", "1.35", "1.36", "pinned"),
            ("{alias: al2023@v20260701}", "1.36", "1.37", "pinned"),
            ("{alias: bottlerocket@v1.39.0}", "1.33", "1.34", "pinned"),
            ("{alias: al2@latest}", "1.32", "1.33", "retired"),
        ] {
            let to = |version| format!("--strategy karpenter-drift --to {version}");
            assert_findings(&with_terms(terms), &to(last), &[]);
            let level = if terms.contains("alias") { "gap" } else { "warning" };
            assert_findings(&with_terms(terms), &to(first), &[&format!("{level} {rule}-node-image:main")]);
        }
    }

    #[test]
    fn compare_judges_the_nodes_for_each_strategy() {
        let dir = with_input(&nodes("kubeletVersion: v1.34.1, kernelVersion: 3.10.0"));
        let result = dir.run("compare in.yaml --to 1.35 --strategies kubeadm,kops --seeds 2 -o json").json();
        let rows = result["rows"].as_array().expect("a list");
        let refuted =
            |name| rows.iter().find(|row| row["name"].to_string().contains(name)).map(|row| row["refuted"] != 0);
        assert_eq!((refuted("kubeadm"), refuted("kops")), (Some(true), Some(false)), "{result}");
    }

    #[test]
    fn features_that_may_stop_working_are_gaps_or_warnings() {
        let socket = deployment("image: web", "volumes: [{name: v, hostPath: {path: /var/run/docker.sock}}]");
        assert_findings(&socket, "--to 1.24", &["gap removed-feature:shop/web:docker-socket"]);
        let signal = deployment("image: web, lifecycle: {stopSignal: SIGQUIT}", "");
        assert_findings(&signal, "--to 1.36", &["warning removed-feature:shop/web:stopSignal"]);
        let file = deployment("image: web", "volumes: [{name: v, azureFile: {secretName: s, shareName: s}}]");
        assert_findings(&file, "--to 1.30", &["gap removed-feature:shop/web:azureFile"]);
        let driver = "---\n{apiVersion: storage.k8s.io/v1, kind: CSIDriver, metadata: {name: file.csi.azure.com}}\n";
        assert_findings(&(file + driver), "--to 1.30", &[]);
        let portworx = deployment("image: web", "volumes: [{name: v, portworxVolume: {volumeID: a}}]");
        with_input(&portworx).run("import in.yaml --to 1.31").assert_stdout_has("pxd.portworx.com from 1.31");
    }

    #[test]
    fn an_old_system_matters_only_if_the_upgrade_keeps_it() {
        let old = nodes("kubeletVersion: v1.34.1, kernelVersion: 3.10.0-1160.el7.x86_64");
        let in_place = "--to 1.35 --strategy kubeadm";
        assert_findings(&old, in_place, &["blocks node-requirements:nodes:cgroup"]);
        assert_findings(&old, "--to 1.35 --strategy eks-managed", &[]);
        assert_findings(&old.replace("v1.34.1", "v1.35.1"), "--to 1.36 --strategy kubeadm", &[]);
        let config = "---\n{apiVersion: v1, kind: ConfigMap, metadata: {name: kubelet-config},\n\
            data: {kubelet: 'failCgroupV1: false'}}\n";
        assert_findings(&(old + config), in_place, &[]);
        let likely = nodes("kubeletVersion: v1.34.1, kernelVersion: 5.4.0-216-generic, osImage: Ubuntu 20.04.6 LTS");
        assert_findings(&likely, in_place, &["gap node-requirements:nodes:cgroup"]);
        let running = |system| nodes(&format!("kubeletVersion: v1.34.1, kernelVersion: 5.4.278, osImage: {system}"));
        for system in ["CentOS Linux 7 (Core)", "Oracle Linux Server 7.9", "Amazon Linux 2"] {
            assert_findings(&running(system), in_place, &["gap node-requirements:nodes:cgroup"]);
        }
        assert_findings(&running("Amazon Linux 2023.6"), in_place, &[]);
        let amazon = nodes("kubeletVersion: v1.32.3-eks-473151a, osImage: Amazon Linux 2");
        assert_findings(&amazon, "--to 1.33", &["gap retired-node-image:nodes:system"]);
    }

    #[test]
    fn a_static_pod_that_refers_to_a_secret_is_a_gap() {
        let with_container = |fields: &str| {
            format!(
                "---\n{{apiVersion: v1, kind: Pod, metadata: {{name: kube-vip, namespace: kube-system}},\n\
                 spec: {{hostNetwork: true, containers: [{{name: kube-vip, image: vip, {fields}}}]}}}}\n"
            ) + &deployment("image: web", "")
        };
        let referring = with_container("envFrom: [{secretRef: {name: token}}]");
        let gap = &["gap removed-feature:kube-system/kube-vip:static-pod"];
        assert_findings(&referring, "--to 1.34", gap);
        assert_findings(&referring, "--to 1.36", &[]);
        assert_findings(&referring, "--to 1.37", gap);
        assert_findings(&with_container("env: [{name: a, value: b}]"), "--to 1.37", &[]);
    }

    #[test]
    fn images_show_retired_registries_and_unsupported_add_ons() {
        let addon = &["warning addon-version:shop/web"][..];
        for (image, expected) in [
            ("k8s.gcr.io/pause:3.2", &["warning retired-registry:shop/web:k8s.gcr.io"][..]),
            ("docker.io/bitnami/nginx:1.25", &["gap retired-registry:shop/web:bitnami"]),
            ("gcr.io/istio-release/pilot:1.28.5", &["gap retired-registry:shop/web:gcr.io/istio-release"]),
            ("registry.istio.io/release/proxyv2:1.28.5", &["gap retired-registry:shop/web:registry.istio.io/release"]),
            ("mirror.example/registry.istio.io/release/pilot:1.24.0", addon),
            ("registry.k8s.io/ingress-nginx/controller:v1.14.0", &["warning addon-version:shop/web:retired"]),
            ("bitnami/nginx", &[]),
            ("docker.io/bitnami/sealed-secrets-controller:0.30.0", &[]),
            ("mirror.example:5000/bitnami/nginx:1.25", &[]),
            ("mirror.example/jetstack/cert-manager-controller:v1.16.1@sha256:00", addon),
            ("quay.io/jetstack/cert-manager-controller:v1.18.0", &[]),
            ("quay.io/jetstack/cert-manager-controller:v9.0.0", addon),
            ("registry.k8s.io/metrics-server/metrics-server:v0.9.0", addon),
        ] {
            assert_findings(&deployment(&format!("image: '{image}'"), ""), "--to 1.33", expected);
        }
    }

    #[test]
    fn amazon_linux_2_in_eksctl_is_certain_for_a_managed_group_or_a_later_version() {
        let config = |version: &str, list: &str, family: &str| {
            format!(
                "---\n{{apiVersion: eksctl.io/v1alpha5, kind: ClusterConfig, \
                 metadata: {{name: a, version: '{version}'}},\n\
                 {list}: [{{name: a, amiFamily: {family}}}]}}\n"
            ) + &deployment("image: web", "")
        };
        let refused = &["blocks retired-node-image:a"];
        assert_findings(&config("1.31", "managedNodeGroups", "AmazonLinux2"), "", &[]);
        assert_findings(&config("1.32", "managedNodeGroups", "AmazonLinux2"), "", refused);
        assert_findings(&config("1.32", "managedNodeGroups", "AmazonLinux2023"), "", &[]);
        assert_findings(&config("1.36", "managedNodeGroups", "Ubuntu2204"), "", &[]);
        assert_findings(&config("1.32", "nodeGroups", "AmazonLinux2"), "", &["gap retired-node-image:a"]);
        assert_findings(&config("1.33", "nodeGroups", "AmazonLinux2"), "", refused);
    }

    #[test]
    fn a_pod_that_may_not_start_again_is_no_pass() {
        let root = "securityContext: {runAsNonRoot: true, runAsUser: 0}";
        let gate = "readinessGates: [{conditionType: target-health.elbv2.k8s.aws/old}]";
        for (container, pod, level, topic) in [
            ("image: web, imagePullPolicy: Never", "", "gap", "image"),
            ("image: web", root, "outage", "user"),
            ("image: web", gate, "gap", "gate"),
        ] {
            assert_findings(&deployment(container, pod), "", &[&format!("{level} pod-start:shop/web:{topic}")]);
        }
        assert_findings(&deployment("image: web, securityContext: {runAsUser: 1}", root), "", &[]);
    }

    #[test]
    fn a_large_disk_or_a_zone_that_new_nodes_may_lack_is_a_warning() {
        let disk =
            |size| deployment(&format!("image: web, resources: {{requests: {{ephemeral-storage: {size}}}}}"), "");
        assert_findings(&disk("50Gi"), "", &["warning pod-start:shop/web:disk"]);
        assert_findings(&disk("1Gi"), "", &[]);
        let selector = "nodeSelector: {topology.kubernetes.io/zone: z1}";
        let in_zones = |zones| {
            let group = eksctl_group(&format!("availabilityZones: [{zones}]"));
            group.replace(&deployment("image: web", ""), &deployment("image: web", selector))
        };
        with_input(&in_zones("z2, z3")).run("run in.yaml --seed 1 --no-out").assert_says("selects zone z1");
        assert!(!with_input(&in_zones("z1, z2")).run("run in.yaml --seed 1 --no-out").text().contains("selects zone"));
    }

    #[test]
    fn a_removed_api_is_found_in_a_manifest_and_in_a_long_last_applied_annotation() {
        let web = deployment("image: web", "");
        let written =
            "---\n{apiVersion: rbac.authorization.k8s.io/v1beta1, kind: Role, metadata: {name: r, namespace: shop}}\n";
        let warning = ["warning removed-api:shop/r:Role"];
        assert_findings(&(web.clone() + written), "--to 1.22", &warning);
        assert_findings(&(web.clone() + written), "--to 1.21", &[]);
        let applied = format!(r#"{{"apiVersion":"rbac.authorization.k8s.io/v1beta1","x":"{}"}}"#, "x".repeat(5000));
        let live =
            format!("uid: u, annotations: {{kubectl.kubernetes.io/last-applied-configuration: '{applied}'}}, name:");
        assert_findings(
            &(web.clone() + &written.replace("v1beta1", "v1").replace("name:", &live)),
            "--to 1.22",
            &warning,
        );
        assert_findings(&(web + &written.replace("name:", "uid: u, name:")), "--to 1.22", &[]);
    }
}
