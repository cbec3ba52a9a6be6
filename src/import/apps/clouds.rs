//! Detects the cloud provider that implements a cluster's load balancers.

use super::lookup::Lookup;
use crate::import::node::At;
use crate::import::objects::Object;
use crate::import::sheet::{Known, Origin};

/// A cloud provider whose load balancers have presets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::import) enum Cloud {
    Aws,
    AwsAutoMode,
    Google,
    Azure,
}

/// Providers as `spec.providerID` and kOps name them.
const PROVIDERS: [(&str, Cloud); 3] = [("aws", Cloud::Aws), ("gce", Cloud::Google), ("azure", Cloud::Azure)];
/// Prefixes of the node labels that managed services set.
const NODE_LABELS: [(&str, Cloud); 3] = [
    ("eks.amazonaws.com/", Cloud::Aws),
    ("cloud.google.com/gke-", Cloud::Google),
    ("kubernetes.azure.com/", Cloud::Azure),
];
/// Prefixes of the strategies that determine the kind of load balancer. The other EKS strategies do not: there it
/// depends on whether the AWS Load Balancer Controller is installed.
const STRATEGIES: [(&str, Cloud); 3] =
    [("eks-auto", Cloud::AwsAutoMode), ("gke-", Cloud::Google), ("aks-", Cloud::Azure)];

/// Returns the cloud provider that the input names, or else the one that `--strategy` implies.
pub(in crate::import) fn detect(lookup: &Lookup<'_>, strategy: Option<&str>) -> Option<Known<Cloud>> {
    let of_kops = |cluster: Object<'_>| {
        let at = cluster.at.get("spec.cloudProvider")?;
        Some(Known::taken(by_prefix(&PROVIDERS, at.text()?)?, at.spot()))
    };
    let of_eksctl = |it: Object<'_>| it.api.starts_with("eksctl.io").then(|| Known::taken(Cloud::Aws, it.at.spot()));
    let of_strategy = || Some(Known { value: by_prefix(&STRATEGIES, strategy?)?, origin: Origin::Asked("--strategy") });
    let nodes = lookup.all("Node").filter_map(of_node);
    nodes
        .min_by_key(|cloud| cloud.value != Cloud::AwsAutoMode)
        .or_else(|| lookup.all("Cluster").find_map(of_kops))
        .or_else(|| lookup.all("ClusterConfig").find_map(of_eksctl))
        .or_else(of_strategy)
}

fn of_node(node: Object<'_>) -> Option<Known<Cloud>> {
    let mut labels = node.at.get("metadata.labels").into_iter().flat_map(At::entries);
    if let Some((_, at)) =
        labels.clone().find(|it| it.0 == "eks.amazonaws.com/compute-type" && it.1.text() == Some("auto"))
    {
        return Some(Known::taken(Cloud::AwsAutoMode, at.spot()));
    }
    match node.at.get("spec.providerID") {
        Some(at) => Some(Known::taken(by_prefix(&PROVIDERS, at.text()?)?, at.spot())),
        None => labels.find_map(|(key, at)| Some(Known::taken(by_prefix(&NODE_LABELS, key)?, at.spot()))),
    }
}

fn by_prefix(table: &[(&str, Cloud)], text: &str) -> Option<Cloud> {
    table.iter().find(|(prefix, _)| text.starts_with(prefix)).map(|(_, cloud)| *cloud)
}
