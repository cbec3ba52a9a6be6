//! Tests that a plan is simulated as it would be applied.

use rollproof::Verdict;

use super::*;

fn eks_group(name: &str, version: &str) -> Value {
    let values = json!({
        "cluster_name": "shop", "node_group_name": name, "version": version, "instance_types": ["m5.large"],
        "subnet_ids": ["a"], "scaling_config": [{ "desired_size": 1, "min_size": 1, "max_size": 1 }],
    });
    terraform_resource_json(&format!("aws_eks_node_group.{name}"), values)
}

/// An EKS cluster whose node groups are named `a`, `b` and so on.
pub(super) fn eks(control_plane: &str, groups: &[&str]) -> Vec<Value> {
    let cluster = terraform_resource_json("aws_eks_cluster.main", json!({ "name": "shop", "version": control_plane }));
    let groups = groups.iter().zip(["a", "b", "c"]).map(|(version, name)| eks_group(name, version));
    [cluster].into_iter().chain(groups).collect()
}

pub(super) fn gke(control_plane: &str, pool: &str, auto_upgrade: bool) -> [Value; 2] {
    let cluster = json!({
        "name": "shop", "master_version": "1.34.1-gke.1", "min_master_version": control_plane,
        "remove_default_node_pool": true,
    });
    let pool =
        json!({ "name": "a", "version": pool, "node_count": 2, "management": [{ "auto_upgrade": auto_upgrade }] });
    [
        terraform_resource_json("google_container_cluster.main", cluster),
        terraform_resource_json("google_container_node_pool.a", pool),
    ]
}

#[test]
fn a_plan_that_the_provider_rejects_is_an_error() {
    for (plan, problem) in [
        (plan_json(&eks("1.33", &["1.33"]), &eks("1.35", &["1.35"])), "cannot skip a minor version"),
        (plan_json(&eks("1.33", &["1.33"]), &eks("1.33", &["1.34"])), "no node newer than the control plane"),
        (plan_json(&eks("1.33", &["1.33"]), &eks("1.34", &["1.35"])), "no node newer than the control plane"),
        (plan_json(&eks("1.33", &["1.30"]), &eks("1.34", &["1.34"])), "a skew of at most 3"),
        (plan_json(&eks("1.34", &["1.34"]), &eks("1.33", &["1.33"])), "from 1.34 to 1.33"),
        (plan_json(&gke("1.34", "1.32.9", true), &gke("1.35", "1.32.9", true)), "GKE allows a skew of at most 2"),
    ] {
        assert_imports(&plan, &["UnusableInput", problem]);
    }
}

#[test]
fn another_target_replaces_the_plan_with_a_warning() {
    let plan = plan_json(&eks("1.33", &["1.33"]), &eks("1.35", &["1.33"])).to_string();
    let options = ImportOptions { to: Some("1.34".to_owned()), ..ImportOptions::default() };
    let imported = import(&InputFiles::of_text("plan.json", &plan).unwrap(), &options).unwrap();
    assert!(format!("{imported:?}").contains("the plan ends at 1.35"));
    assert!(!imported.scenario.contains("upgrade = false"));
}

#[test]
fn only_the_pools_that_the_plan_changes_are_upgraded() {
    let left_out = |plan: &Value| assert_imports(plan, &["[[node_pool]]"]).matches("\nupgrade = false").count();
    let before = eks("1.34", &["1.33", "1.34"]);
    assert_eq!(left_out(&plan_json(&before, &eks("1.35", &["1.35", "1.35"]))), 0);
    assert_eq!(left_out(&plan_json(&before, &eks("1.35", &["1.33", "1.34"]))), 2);
    assert_eq!(left_out(&plan_json(&before, &eks("1.34", &["1.34", "1.34"]))), 1);
    assert_eq!(left_out(&plan_json(&before, &before)), 0, "a plan without changes only describes the cluster");
    let mut after = eks("1.35", &["1.33", "1.34"]);
    after[1]["values"].as_object_mut().unwrap().remove("version");
    after[2]["values"]["release_version"] = json!("1.34.2-20260101");
    assert_eq!(left_out(&plan_json(&before, &after)), 0, "a version that is not known yet, and a new image");
    for (auto_upgrade, count) in [(true, 0), (false, 1)] {
        let [before, after] = ["1.34", "1.35"].map(|version| gke(version, "1.34.1", auto_upgrade));
        assert_eq!(left_out(&plan_json(&before, &after)), count);
    }
}

#[test]
fn a_pool_that_lags_behind_is_replaced_once() {
    let plan = plan_json(&eks("1.34", &["1.33"]), &eks("1.35", &["1.35"]));
    assert!(!assert_imports(&plan, &["version.from = \"1.34.0\""]).contains("hops"));
}

#[test]
fn a_new_image_alone_keeps_the_minor_version() {
    let mut after = eks("1.34", &["1.34"]);
    after[1]["values"]["launch_template"] = json!([{ "id": "lt-1", "version": "2" }]);
    assert_imports(&plan_json(&eks("1.34", &["1.34"]), &after), &["version.to = \"1.34.1\""]);
}

#[test]
fn groups_that_wait_for_the_same_group_do_not_wait_for_each_other() {
    let mut resources = eks("1.34", &["1.34"; 3]);
    for group in &mut resources[2..] {
        group["depends_on"] = json!(["aws_eks_node_group.a"]);
    }
    let output = assert_imports(&state_json(&resources), &[]);
    assert_eq!(output.matches("\nstrategy.parallel_pools = true").count(), 1, "{output}");
}

#[test]
fn a_value_that_cannot_be_read_is_a_gap() {
    let before = eks("1.34", &["1.34"]);
    assert_imports(&plan_json(&before, &eks("latest", &["1.34"])), &["[[gap]]", "does not give as a number"]);
    assert_imports(&state_json(&eks("latest", &["1.34"])), &["[[gap]]", "is not a version number"]);
    let mut unknown = before.clone();
    unknown[0]["values"].as_object_mut().unwrap().remove("version");
    assert_imports(&plan_json(&before, &unknown), &["[[gap]]", "does not give as a number"]);
    for (key, value) in [
        ("scaling_config", json!([{ "desired_size": "n/a" }])),
        ("update_config", json!([{ "max_unavailable": "n/a" }])),
    ] {
        let mut resources = before.clone();
        resources[1]["values"][key] = value;
        assert_imports(&state_json(&resources), &["[[gap]]\nid = \"pool:a:"]);
    }
}

#[test]
fn aks_does_not_leave_a_pool_behind_if_it_has_an_upgrade_channel() {
    let aks = |version: &str, channel: Value| {
        let pool = json!([{ "name": "system", "node_count": 3, "orchestrator_version": "1.33" }]);
        let values = json!({
            "name": "a", "kubernetes_version": version, "automatic_upgrade_channel": channel, "default_node_pool": pool
        });
        [terraform_resource_json("azurerm_kubernetes_cluster.a", values)]
    };
    let plan = |channel: Value| plan_json(&aks("1.33", channel.clone()), &aks("1.34", channel));
    let text = assert_imports(&plan(json!("patch")), &["AKS does not upgrade the control plane alone"]);
    assert!(!text.contains("upgrade = false"), "{text}");
    assert_imports(&plan(Value::Null), &["upgrade = false"]);
}

#[test]
fn a_two_step_upgrade_of_gke_is_a_gap() {
    let mut after = gke("1.34", "1.34", false);
    after[0]["values"]["rollback_safe_upgrade"] = json!([{ "control_plane_soak_duration": "21600s" }]);
    assert_imports(&plan_json(&gke("1.33", "1.33", false), &after), &["upgrades its control plane in two steps"]);
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn a_single_replica_is_at_risk_if_it_could_be_in_an_upgraded_pool() {
        let verdict = |groups: &[&str], pod: &str| {
            let plan = plan_json(&eks("1.34", &["1.34"; 3]), &eks("1.35", groups));
            search(&plan.to_string(), &web_yaml(1, false, pod), &[]).verdict
        };
        assert_eq!(verdict(&["1.34"; 3], ""), Verdict::Holds);
        assert_eq!(verdict(&["1.35", "1.34", "1.34"], ""), Verdict::Refuted);
        assert_eq!(verdict(&["1.34", "1.34", "1.35"], ""), Verdict::Refuted);
        assert_eq!(
            verdict(&["1.35", "1.34", "1.34"], "nodeSelector: {eks.amazonaws.com/nodegroup: b}"),
            Verdict::Holds
        );
    }

    #[test]
    fn independent_node_groups_are_updated_at_the_same_time() {
        let apart = "affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: \
                     kubernetes.io/hostname, labelSelector: {matchLabels: {app: web}}}]}}";
        let mut plan = plan_json(&eks("1.34", &["1.34"; 2]), &eks("1.35", &["1.35"; 2]));
        assert_eq!(search(&plan.to_string(), &web_yaml(2, false, apart), &[]).verdict, Verdict::Refuted);
        assert_eq!(search(&plan.to_string(), &web_yaml(2, true, apart), &[]).verdict, Verdict::Holds);
        let waiting = json!({ "address": "aws_eks_node_group.b", "depends_on": ["aws_eks_node_group.a"] });
        plan["configuration"] = json!({ "root_module": { "resources": [waiting] } });
        assert_eq!(search(&plan.to_string(), &web_yaml(2, false, apart), &[]).verdict, Verdict::Holds);
    }
}
