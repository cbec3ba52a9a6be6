//! Tests that new nodes get the `maxPods` of their node group, node class or user data.

use rollproof::Verdict;

use super::plans::eks;
use super::*;

/// `bootstrap.sh x --use-max-pods false --kubelet-extra-args '--max-pods=1' # hunter2-secret`
const ONE_POD: &str = "Ym9vdHN0cmFwLnNoIHggLS11c2UtbWF4LXBvZHMgZmFsc2UgLS1rdWJlbGV0LWV4dHJhLWFyZ3MgJy0tbWF4LXBvZHM9MScgIyBodW50ZXIyLXNlY3JldA==";
/// `maxPods: 58`
const MANY_PODS: &str = "bWF4UG9kczogNTg=";

fn eks_with_user_data(version: &str, user_data: &str) -> Vec<Value> {
    let mut resources = eks(version, &[version]);
    resources[1]["values"]["launch_template"] = json!([{ "id": "lt" }]);
    resources.push(terraform_resource_json("aws_launch_template.a", json!({ "id": "lt", "user_data": user_data })));
    resources
}

#[test]
fn only_the_limit_is_read_from_a_launch_template() {
    let mut resources = eks_with_user_data("1.34", ONE_POD);
    let output = assert_imports(&state_json(&resources), &["max_pods = 1 "]);
    assert!(!output.contains(SENSITIVE_TEST_VALUE) && !output.contains(ONE_POD), "{output}");
    resources[2]["sensitive_values"] = json!({ "user_data": true });
    assert!(!assert_imports(&state_json(&resources), &["[[gap]]", "user_data"]).contains("max_pods = 1 "));
}

#[test]
fn eksctl_kops_and_karpenter_state_the_limit() {
    let object = |api: &str, kind: &str, key: &str, value: Value| json!({ "apiVersion": api, "kind": kind, "metadata": { "name": "a" }, key: value });
    let eksctl = |group| object("eksctl.io/v1alpha5", "ClusterConfig", "nodeGroups", json!([group]));
    let kubelet = json!({ "kubelet": { "maxPods": 7 } });
    let template = json!({ "template": { "spec": { "nodeClassRef": { "kind": "EC2NodeClass", "name": "a" } } } });
    for objects in [
        json!([eksctl(json!({ "overrideBootstrapCommand": "boot --max-pods 7\n# boot --max-pods 9" }))]),
        json!([eksctl(json!({ "kubeletExtraConfig": { "maxPods": 7 } }))]),
        json!([object("kops.k8s.io/v1alpha2", "InstanceGroup", "spec", kubelet.clone())]),
        json!([
            object("karpenter.sh/v1", "NodePool", "spec", template),
            object("karpenter.k8s.aws/v1", "EC2NodeClass", "spec", kubelet),
        ]),
    ] {
        assert_imports(&objects, &["max_pods = 7 "]);
    }
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn a_plan_that_lowers_the_limit_leaves_pods_pending() {
        let manifests = web_yaml(4, true, "") + &nodes_yaml("eks.amazonaws.com/nodegroup: a");
        for (user_data, verdict) in [(MANY_PODS, Verdict::Holds), (ONE_POD, Verdict::Refuted)] {
            let plan = plan_json(&eks_with_user_data("1.34", MANY_PODS), &eks_with_user_data("1.35", user_data));
            assert_eq!(search(&plan.to_string(), &manifests, &[]).verdict, verdict);
        }
    }
}
