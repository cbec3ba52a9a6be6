//! Tests what the import derives about node pools: capacity, labels, zones and special procedures.

use rollproof::Verdict;

use super::*;

fn aks(version: &str, pool: Value) -> [Value; 2] {
    let cluster = json!({
        "name": "shop", "kubernetes_version": version,
        "default_node_pool": [{ "name": "system", "node_count": 2, "vm_size": "Standard_D2s_v5", "max_pods": 30 }],
    });
    [
        terraform_resource_json("azurerm_kubernetes_cluster.a", cluster),
        terraform_resource_json("azurerm_kubernetes_cluster_node_pool.apps", pool),
    ]
}

#[test]
fn eks_limits_pods_by_the_addresses_of_the_instance_type() {
    let addon =
        json!({ "addon_name": "vpc-cni", "configuration_values": r#"{"env":{"ENABLE_PREFIX_DELEGATION":"true"}}"# });
    for (instance_type, pods, with_prefixes) in [
        ("t3.medium", 17, 110),
        ("t3.micro", 4, 34),
        ("m5.large", 29, 110),
        ("m5.4xlarge", 110, 110),
        ("m5.8xlarge", 234, 250),
    ] {
        let mut resources = eks_resources("1.33").to_vec();
        resources[1]["values"]["instance_types"] = json!([instance_type]);
        assert_imports(&state_json(&resources), &[&format!("max_pods = {pods} ")]);
        resources.push(terraform_resource_json("aws_eks_addon.cni", addon.clone()));
        assert_imports(&state_json(&resources), &[&format!("max_pods = {with_prefixes} ")]);
    }
}

#[test]
fn each_provider_reserves_by_its_own_formula() {
    // 8,192 MiB, less 20 for each of 30 pods, 50 and the eviction threshold.
    assert_imports(&state_json(&aks("1.29.0", json!({}))), &["cpu = 1900 ", "memory = 7442 "]);
    // 8,192 MiB, less 25% of one half, 20% of the other and an eviction threshold of 750.
    assert_imports(&state_json(&aks("1.28.0", json!({}))), &["memory = 5599 "]);
    assert_imports(&state_json(&eks_resources("1.33")), &["cpu = 1930 ", "memory = 6903 "]);
    for (machine_type, cpu, memory) in [("e2-medium", 940, 2972), ("n1-standard-4", 3920, 12700)] {
        let pool = json!({ "name": "a", "node_count": 1, "node_config": [{ "machine_type": machine_type }] });
        let file = state_json(&[terraform_resource_json("google_container_node_pool.a", pool)]);
        assert_imports(&file, &[&format!("cpu = {cpu} "), &format!("memory = {memory} ")]);
    }
}

#[test]
fn a_node_group_takes_its_zones_and_instance_type_from_other_resources() {
    let mut resources = eks_resources("1.33").to_vec();
    let group = &mut resources[1]["values"];
    (group["instance_types"], group["launch_template"]) = (json!([]), json!([{ "id": "lt-1" }]));
    group["subnet_ids"] = json!(["a", "b", "c", "d"]);
    assert_imports(&state_json(&resources), &["zones = 3 "]);
    for (id, zone) in [("a", "x"), ("b", "x"), ("c", "y"), ("d", "y")] {
        resources
            .push(terraform_resource_json(&format!("aws_subnet.{id}"), json!({ "id": id, "availability_zone": zone })));
    }
    resources
        .push(terraform_resource_json("aws_launch_template.a", json!({ "id": "lt-1", "instance_type": "t3.medium" })));
    assert_imports(&state_json(&resources), &["zones = 2 ", "max_pods = 17 "]);
}

#[test]
fn the_fallback_of_aks_from_surge_to_unavailable_nodes_is_not_dropped() {
    let settings = json!([{ "max_surge": "2", "max_unavailable": "1" }]);
    let pool = json!({ "name": "apps", "node_count": 3, "upgrade_settings": settings });
    assert_imports(&state_json(&aks("1.34.1", pool)), &["max_surge = 2", "max_unavailable = 1"]);
}

#[test]
fn an_aks_force_upgrade_ends_at_its_deadline() {
    let mut resources = aks("1.34.1", json!({}));
    resources[0]["values"]["upgrade_override"] =
        json!([{ "force_upgrade_enabled": true, "effective_until": "2026-03-01T00:00:00Z" }]);
    assert_imports(&state_json(&resources), &["force_upgrade = true", "[[gap]]"]);
    for (now, is_forced) in [("2026-02-28T10:00:00Z", true), ("2026-03-01T10:00:00Z", false)] {
        let mut plan = plan_json(&resources, &resources);
        plan["timestamp"] = json!(now);
        let output = assert_imports(&plan, &[]);
        assert_eq!((output.contains("force_upgrade = true"), output.contains("[[gap]]")), (is_forced, false));
    }
}

#[test]
fn an_aks_change_that_recreates_a_pool_is_a_gap() {
    let [before, after] = ["Standard_D2s_v5", "Standard_D4s_v5"].map(|size| aks("1.34.1", json!({ "vm_size": size })));
    assert_imports(&plan_json(&before, &after), &["[[gap]]", "changing `vm_size` deletes and recreates"]);
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn pods_select_pools_by_the_labels_that_the_provider_adds() {
        let settings = json!([{ "max_surge": "0", "max_unavailable": "1" }]);
        let pool =
            json!({ "name": "apps", "vm_size": "Standard_D4s_v5", "node_count": 1, "upgrade_settings": settings });
        let state = state_json(&aks("1.34.1", pool)).to_string();
        for (label, verdict) in [
            ("agentpool: apps", Verdict::Refuted),
            ("kubernetes.azure.com/mode: user, node.kubernetes.io/instance-type: Standard_D4s_v5", Verdict::Refuted),
            ("agentpool: system", Verdict::Holds),
        ] {
            assert_eq!(
                search(&state, &web_yaml(2, true, &format!("nodeSelector: {{{label}}}")), &[]).verdict,
                verdict,
                "{label}"
            );
        }
    }

    #[test]
    fn an_aks_spot_pool_is_not_drained() {
        let pod = "nodeSelector: {agentpool: apps}, \
                   tolerations: [{key: kubernetes.azure.com/scalesetpriority, operator: Exists}]";
        for (priority, verdict) in [("Spot", Verdict::Refuted), ("Regular", Verdict::Holds)] {
            let state = state_json(&aks("1.34.1", json!({ "name": "apps", "node_count": 3, "priority": priority })));
            assert_eq!(search(&state.to_string(), &web_yaml(3, true, pod), &[]).verdict, verdict);
        }
    }

    #[test]
    fn a_second_pool_has_another_name() {
        let config = |groups: &str| {
            let group = json!({ "name": "old", "desiredCapacity": 2, "labels": { "tier": "apps" } });
            let metadata = json!({ "name": "shop", "version": "1.33" });
            json!({ "apiVersion": "eksctl.io/v1alpha5", "kind": "ClusterConfig", "metadata": metadata,
                    groups: [group] })
            .to_string()
        };
        let verdict = |groups: &str, label: &str, overrides: &[&str]| {
            search(&config(groups), &web_yaml(2, true, &format!("nodeSelector: {{{label}}}")), overrides).verdict
        };
        let by_name = "alpha.eksctl.io/nodegroup-name: old";
        let pinned = search(&config("nodeGroups"), &web_yaml(2, true, &format!("nodeSelector: {{{by_name}}}")), &[]);
        assert!(
            format!("{:?}", pinned.findings).contains("the new node pool has another name"),
            "{:?}",
            pinned.findings
        );
        assert_eq!(verdict("nodeGroups", by_name, &["node_pool.old.replacement_name=old"]), Verdict::Holds);
        assert_eq!(verdict("nodeGroups", "tier: apps", &[]), Verdict::Holds);
        assert_eq!(verdict("managedNodeGroups", by_name, &[]), Verdict::Holds);
    }

    #[test]
    fn karpenter_does_not_evict_pods_that_tolerate_its_taint() {
        let pool = json!({ "apiVersion": "karpenter.sh/v1", "kind": "NodePool",
                           "metadata": { "name": "general" }, "spec": {} });
        let outcome = |key: &str| {
            search(
                &pool.to_string(),
                &web_yaml(3, true, &format!("tolerations: [{{key: {key}, operator: Exists}}]")),
                &[],
            )
        };
        assert_eq!(outcome("example.com/other").verdict, Verdict::Holds);
        let tolerant = outcome("karpenter.sh/disrupted");
        assert_eq!(tolerant.verdict, Verdict::Refuted);
        assert!(format!("{:?}", tolerant.findings).contains("Karpenter never evicts"), "{:?}", tolerant.findings);
    }
}
