//! Tests the changes of a plan besides versions.

use rollproof::Verdict;

use super::plans::{eks, gke};
use super::*;

/// An upgrade of one EKS node group whose attribute `key` changes too.
fn eks_change(key: &str, old: Value, new: Value) -> Value {
    let [mut before, mut after] = ["1.34", "1.35"].map(|version| eks(version, &[version]));
    (before[1]["values"][key], after[1]["values"][key]) = (old, new);
    plan_json(&before, &after)
}

fn gke_change(key: &str, old: Value, new: Value) -> Value {
    let [mut before, mut after] = ["1.34.1", "1.35.1"].map(|version| gke(version, version, false));
    (before[1]["values"][key], after[1]["values"][key]) = (old, new);
    plan_json(&before, &after)
}

#[test]
fn a_change_that_stops_pods_outside_the_rolling_update_is_a_gap() {
    let size = |count| json!([{ "desired_size": count }]);
    for (plan, problem) in [
        (eks_change("scaling_config", size(6), size(0)), "from 6 to 0"),
        (gke_change("node_count", json!(3), json!(2)), "from 3 to 2"),
        (gke_change("node_locations", json!(["a", "b"]), json!(["a", "c"])), "removes b"),
        (eks_change("taint", json!([]), json!([{ "key": "d", "effect": "NO_EXECUTE" }])), "a NoExecute taint"),
    ] {
        assert_imports(&plan, &["[[gap]]", problem]);
    }
    assert!(!assert_imports(&eks_change("scaling_config", size(2), size(3)), &[]).contains("[[gap]]"));
}

#[test]
fn other_resources_of_the_cluster_are_accounted_for_without_their_values() {
    let mut resources = eks("1.34", &["1.34"]);
    let proxy = json!({ "addon_name": "kube-proxy", "addon_version": "v1.29.0-eksbuild.1" });
    resources.push(terraform_resource_json("aws_eks_addon.proxy", proxy));
    resources.push(terraform_resource_json("helm_release.shop", json!({ "values": [SENSITIVE_TEST_VALUE] })));
    let mut plan = plan_json(&resources, &resources);
    let output = assert_imports(&plan, &["kube-proxy-skew:aws_eks_addon.proxy", "helm_release.shop", "is not read"]);
    assert!(!output.contains(SENSITIVE_TEST_VALUE) && !output.contains("[[gap]]"), "{output}");
    for preserve in [false, true] {
        let change = json!({ "actions": ["delete"], "before": { "preserve": preserve } });
        plan["resource_changes"] =
            json!([{ "address": "aws_eks_addon.dns", "type": "aws_eks_addon", "change": change }]);
        assert_eq!(assert_imports(&plan, &["aws_eks_addon.dns"]).contains("[[gap]]"), !preserve);
    }
}

#[test]
fn deleting_what_pods_or_nodes_depend_on_is_a_gap() {
    let resources = eks("1.34", &["1.34"]);
    let mut plan = plan_json(&resources, &resources);
    for (kind, is_gap) in [("aws_nat_gateway", true), ("kubernetes_service_v1", true), ("aws_s3_bucket", false)] {
        let change = json!({ "actions": ["delete"], "before": {} });
        plan["resource_changes"] = json!([{ "address": format!("{kind}.main"), "type": kind, "change": change }]);
        assert_eq!(assert_imports(&plan, &[]).contains("[[gap]]"), is_gap, "{kind}");
    }
}

#[test]
fn another_operating_system_is_a_gap() {
    let plan = eks_change("ami_type", json!("AL2023_x86_64_STANDARD"), json!("WINDOWS_CORE_2022_x86_64"));
    assert_imports(&plan, &["[[gap]]", "changes the operating system"]);
}

#[test]
fn auto_mode_beside_a_node_group_is_a_pool_or_a_gap() {
    for (pools, expected) in [(json!(["general-purpose"]), "strategy.name = \"eks-auto\""), (json!([]), "[[gap]]")] {
        let mut resources = eks("1.34", &["1.34"]);
        resources[0]["values"]["compute_config"] = json!([{ "enabled": true, "node_pools": pools }]);
        assert_imports(&state_json(&resources), &[expected]);
    }
}

#[test]
fn a_lower_maximum_limits_the_autoscaler_and_is_a_gap_below_the_node_count() {
    let size = |max| json!([{ "desired_size": 4, "min_size": 1, "max_size": max }]);
    assert_imports(&eks_change("scaling_config", size(9), size(3)), &["[[gap]]", "to 3 nodes, but it has 4"]);
    let plan = eks_change("scaling_config", size(9), size(4)).to_string();
    let autoscaler = web_yaml(1, false, "")
        .replace("web", "cluster-autoscaler")
        .replace("image: nginx", "image: a, args: ['--nodes=1:9:a']");
    let dir = crate::common::TestDir::with_files(&[("plan.json", &plan), ("a.yaml", &autoscaler)]);
    let files = InputFiles::read(&[dir.path().to_owned()], &mut std::io::empty()).expect("the files are valid");
    let scenario = import(&files, &ImportOptions::default()).expect("the plan is valid").scenario;
    assert!(scenario.contains("max_size = 4 ") && !scenario.contains("[[gap]]"), "{scenario}");
}

#[test]
fn gke_drains_a_spot_node_before_its_replacement_is_ready() {
    // Each node has room for one pod. On a Ready surge node, a new pod starts within the old one's preStop sleep.
    let web = web_yaml(2, false, "")
        .replace("image: nginx", "image: nginx, resources: {requests: {cpu: 3}}")
        .replace("initialDelaySeconds: 120", "periodSeconds: 1")
        .replace("seconds: 10", "seconds: 25");
    let lost = |labels: &str| {
        let imported = crate::common::import_yaml_text(&(nodes_yaml(labels) + &web));
        let overrides = ["strategy.max_surge=2", "app.web.start_up='1s'", "app.web.image_pull='1s'"];
        crate::common::run(&parse("imported.toml", &imported.scenario, &overrides), 1).verdict == Verdict::Refuted
    };
    assert!(!lost("cloud.google.com/gke-nodepool: a"));
    assert!(lost("cloud.google.com/gke-nodepool: a, cloud.google.com/gke-spot: 'true'"));
    assert_imports(&gke_change("node_config", json!([]), json!([{ "spot": true }])), &["spot = true"]);
}

#[test]
fn deleting_a_resource_of_an_unknown_type_is_a_gap_with_or_without_a_known_cluster() {
    for mut plan in [plan_json(&[], &[]), eks_change("tags", json!({}), json!({}))] {
        let change = json!({ "actions": ["delete", "create"] });
        let kind = "exoscale_sks_nodepool";
        plan["resource_changes"] = json!([{ "address": format!("{kind}.main"), "type": kind, "change": change }]);
        assert_imports(&plan, &["E0330", "the plan replaces exoscale_sks_nodepool.main"]);
    }
    assert_imports(&plan_json(&[], &[]), &["no cluster or node pool of EKS, GKE or AKS"]);
}

#[test]
fn a_change_that_gke_makes_in_place_says_that_it_is_simulated_as_a_replacement() {
    let [old, new] = ["a", "b"].map(|role| json!([{ "labels": { "role": role } }]));
    assert_imports(&gke_change("node_config", old, new), &["`node_config.labels`", "changes it in place"]);
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn nodes_in_the_input_are_replaced_by_nodes_of_the_planned_size() {
        let manifests = large_web_yaml() + &nodes_yaml("cloud.google.com/gke-nodepool: a");
        for (machine, verdict) in [("e2-standard-8", Verdict::Holds), ("e2-medium", Verdict::Refuted)] {
            let [old, new] = ["e2-standard-4", machine].map(|name| json!([{ "machine_type": name }]));
            assert_eq!(search(&gke_change("node_config", old, new).to_string(), &manifests, &[]).verdict, verdict);
        }
    }

    #[test]
    fn nodes_in_the_input_get_the_planned_labels_and_taints() {
        let manifests =
            web_yaml(2, true, "nodeSelector: {role: web}") + &nodes_yaml("eks.amazonaws.com/nodegroup: a, role: web");
        let verdict = |key, old, new| search(&eks_change(key, old, new).to_string(), &manifests, &[]).verdict;
        assert_eq!(verdict("labels", json!({ "role": "web" }), json!({ "role": "web", "a": "b" })), Verdict::Holds);
        assert_eq!(verdict("labels", json!({ "role": "web" }), json!({ "role": "app" })), Verdict::Refuted);
        assert_eq!(verdict("taint", json!([]), json!([{ "key": "d", "effect": "NO_SCHEDULE" }])), Verdict::Refuted);
    }

    #[test]
    fn amazon_linux_2_refutes_only_a_plan_that_takes_it_past_its_last_version() {
        for (group, verdict) in [("1.33", Verdict::Refuted), ("1.32", Verdict::Holds)] {
            let mut after = eks("1.33", &[group]);
            after[1]["values"]["ami_type"] = json!("AL2_x86_64");
            let plan = plan_json(&eks("1.32", &["1.32"]), &after);
            assert_imports(&plan, &["retired-node-image:aws_eks_node_group.a"]);
            assert_eq!(search(&plan.to_string(), &web_yaml(2, true, ""), &[]).verdict, verdict);
        }
    }

    #[test]
    fn a_state_is_refuted_if_the_next_version_has_no_image_of_a_pools_system() {
        let mut amazon = eks("1.32", &["1.32"]);
        amazon[1]["values"]["ami_type"] = json!("AL2_x86_64");
        let aks = |version: &str, sku: &str| {
            let pool = json!({ "name": "system", "node_count": 3, "vm_size": "Standard_D4s_v5", "os_sku": sku });
            let cluster = json!({ "name": "shop", "kubernetes_version": version, "default_node_pool": [pool] });
            vec![terraform_resource_json("azurerm_kubernetes_cluster.a", cluster)]
        };
        for (resources, verdict) in [
            (amazon, Verdict::Refuted),
            (aks("1.36", "AzureLinux3"), Verdict::Refuted),
            (aks("1.35", "AzureLinux3"), Verdict::Holds),
            (aks("1.36", "AzureLinux"), Verdict::Holds),
        ] {
            assert_eq!(search(&state_json(&resources).to_string(), &web_yaml(2, true, ""), &[]).verdict, verdict);
        }
    }

    #[test]
    fn another_architecture_is_a_gap_and_refutes_pods_that_select_the_old_one() {
        let gke_to = |name| {
            gke_change("node_config", json!([{ "machine_type": "e2-standard-4" }]), json!([{ "machine_type": name }]))
        };
        let eks_to = |name| eks_change("instance_types", json!(["m6i.large"]), json!([name]));
        for (plan, is_gap) in [
            (gke_to("t2a-standard-4"), true),
            (gke_to("n2d-standard-4"), false),
            (eks_to("m7g.large"), true),
            (eks_to("g4dn.xlarge"), false),
            (eks_change("ami_type", json!("AL2023_ARM_64_STANDARD"), json!("BOTTLEROCKET_x86_64")), true),
        ] {
            assert_eq!(assert_imports(&plan, &[]).contains(":architecture"), is_gap, "{plan}");
        }
        let manifests = web_yaml(2, true, "nodeSelector: {kubernetes.io/arch: amd64}")
            + &nodes_yaml("cloud.google.com/gke-nodepool: a, kubernetes.io/arch: amd64");
        assert_eq!(search(&gke_to("t2a-standard-4").to_string(), &manifests, &[]).verdict, Verdict::Refuted);
    }
}
