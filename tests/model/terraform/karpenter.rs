//! Tests that a Karpenter NodePool determines the replacement nodes, and whether there are any.

use rollproof::Verdict;

use super::*;

fn node_pool(spec: Value) -> Value {
    json!({ "apiVersion": "karpenter.sh/v1", "kind": "NodePool", "metadata": { "name": "main" }, "spec": spec })
}

fn requiring(key: &str, operator: &str, value: &str) -> Value {
    let requirement = json!({ "key": key, "operator": operator, "values": [value] });
    node_pool(json!({ "template": { "spec": { "requirements": [requirement] } } }))
}

fn verdict(node_pool: &Value, manifests: &str) -> Verdict {
    search(&node_pool.to_string(), manifests, &[]).verdict
}

#[test]
fn a_node_pool_that_cannot_replace_nodes_is_a_gap() {
    let class = json!({ "apiVersion": "karpenter.k8s.aws/v1", "kind": "EC2NodeClass", "metadata": { "name": "a" } });
    let of_class =
        |name| json!({ "template": { "spec": { "nodeClassRef": { "kind": "EC2NodeClass", "name": name } } } });
    let protected = json!({ "template": { "metadata": { "annotations": { "karpenter.sh/do-not-disrupt": "true" } } } });
    for (spec, gap) in [
        (of_class("b"), "nodeClassRef"),
        (protected, "do-not-disrupt"),
        (json!({ "limits": { "cpu": 0 } }), "spec.limits"),
    ] {
        assert_imports(&json!([node_pool(spec), class]), &[&format!("id = \"pool:main:{gap}\"")]);
    }
    assert!(!assert_imports(&json!([node_pool(of_class("a")), class]), &[]).contains("[[gap]]"));
    let stopped = web_yaml(0, false, "").replace("nginx", "public.ecr.aws/karpenter/controller");
    let output = describe_terraform_import(&format!("---\n{}\n{stopped}", node_pool(json!({}))));
    assert!(output.contains("pool:main:controller"), "{output}");
}

#[test]
fn a_static_node_pool_needs_room_for_one_more_node() {
    let limited = |nodes: Value| node_pool(json!({ "replicas": 4, "limits": { "nodes": nodes } }));
    for full in [json!(4), json!("4")] {
        assert_imports(&limited(full), &["pool:main:spec.limits", "never replace a drifted node"]);
    }
    assert!(!assert_imports(&limited(json!(5)), &["count = 4", "static_capacity = true"]).contains("[[gap]]"));
}

#[test]
fn a_selector_that_no_node_pool_satisfies_is_a_gap() {
    for (selector, is_gap) in [
        ("team: a", false),
        ("karpenter.sh/capacity-type: spot", false),
        ("team: c", true),
        ("tier: a", true),
        ("eks.amazonaws.com/nodegroup: system", true),
    ] {
        let requirement = json!({ "key": "team", "operator": "In", "values": ["a", "b"] });
        let pool = node_pool(json!({ "template": { "spec": { "requirements": [requirement] } } }));
        let web = web_yaml(2, true, &format!("nodeSelector: {{{selector}}}"));
        let output = describe_terraform_import(&format!("---\n{pool}\n{web}"));
        assert_eq!(output.contains("no NodePool satisfies"), is_gap, "{output}");
    }
}

#[cfg(feature = "slow")]
mod slow {
    use super::*;

    #[test]
    fn a_template_that_differs_from_the_nodes_is_simulated_or_a_gap() {
        let manifests = web_yaml(2, true, "") + &nodes_yaml("karpenter.sh/nodepool: main, generation: '5'");
        assert_eq!(verdict(&requiring("generation", "Gte", "4"), &manifests), Verdict::Holds);
        assert_eq!(verdict(&requiring("generation", "In", "6"), &manifests), Verdict::Undecided);
        let tainted =
            node_pool(json!({ "template": { "spec": { "taints": [{ "key": "d", "effect": "NoSchedule" }] } } }));
        assert_eq!(verdict(&tainted, &manifests), Verdict::Refuted);
    }

    #[test]
    fn requirements_bound_the_assumed_nodes() {
        let cores =
            |operator, count| verdict(&requiring("karpenter.k8s.aws/instance-cpu", operator, count), &large_web_yaml());
        assert_eq!((cores("In", "4"), cores("Lt", "2")), (Verdict::Holds, Verdict::Refuted));
        let web = web_yaml(2, true, "nodeSelector: {kubernetes.io/arch: amd64}");
        let on = |arch| verdict(&requiring("kubernetes.io/arch", "In", arch), &web);
        assert_eq!((on("amd64"), on("arm64")), (Verdict::Holds, Verdict::Undecided));
    }

    #[test]
    fn a_custom_label_that_only_the_nodes_have_is_missing_on_new_nodes() {
        let on = |node_pool: &Value, label: &str| {
            let nodes = nodes_yaml(&format!("karpenter.sh/nodepool: main, {label}"));
            let manifests = web_yaml(2, true, &format!("nodeSelector: {{{label}}}")) + &nodes;
            let is_named =
                describe_terraform_import(&format!("---\n{node_pool}\n{manifests}")).contains("dropped-node");
            (verdict(node_pool, &manifests), is_named)
        };
        let labelled = node_pool(json!({ "template": { "metadata": { "labels": { "team": "a" } } } }));
        assert_eq!(on(&labelled, "tier: a"), (Verdict::Refuted, true));
        assert_eq!(on(&labelled, "team: a"), (Verdict::Holds, false));
        assert_eq!(on(&labelled, "karpenter.sh/capacity-type: spot"), (Verdict::Holds, false));
        assert_eq!(on(&requiring("tier", "In", "a"), "tier: a"), (Verdict::Holds, false));
    }

    #[test]
    fn limits_without_nodes_are_a_gap_if_they_are_close_to_the_known_use() {
        let limited = |cpu: u32| node_pool(json!({ "limits": { "cpu": cpu } }));
        assert_eq!(verdict(&limited(5), &web_yaml(2, true, "")), Verdict::Holds);
        assert_eq!(verdict(&limited(5), &large_web_yaml()), Verdict::Undecided);
        let mut exported = limited(100);
        assert_imports(&exported, &["the limits of NodePool main (assumed"]);
        assert_eq!(verdict(&exported, &large_web_yaml()), Verdict::Holds);
        exported["status"] = json!({ "resources": { "cpu": "96" } });
        assert_eq!(verdict(&exported, &large_web_yaml()), Verdict::Undecided);
    }
}
