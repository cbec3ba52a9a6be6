//! Detects the cloud provider that implements a cluster's load balancers.

use crate::import::cluster::stated::{Provider, Stated};
use crate::import::objects::Object;
use crate::import::objects::kinds::{AKS_CLUSTER_TF_TYPE, EKS_NODE_GROUP_TF_TYPE, GKE_CLUSTER_TF_TYPE};
use crate::import::objects::lookup::ObjectIndex;
use crate::import::output::tables::{Origin, ValueWithOrigin};
use crate::import::syntax::tree::YamlRef;
use crate::strategy::entry::descriptor::Platform;

/// A cloud provider for whose load balancers the simulator has built-in models.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Cloud {
    Aws,
    AwsAutoMode,
    Google,
    Azure,
}

/// Cloud provider names as they appear at the start of a Node's `spec.providerID` and in kOps configurations.
const CLOUD_BY_PROVIDER_ID_PREFIX: [(&str, Cloud); 3] =
    [("aws", Cloud::Aws), ("gce", Cloud::Google), ("azure", Cloud::Azure)];
/// Prefixes of the node labels that EKS, GKE and AKS set, each with its cloud provider.
const CLOUD_BY_NODE_LABEL_PREFIX: [(&str, Cloud); 3] = [
    ("eks.amazonaws.com/", Cloud::Aws),
    ("cloud.google.com/gke-", Cloud::Google),
    ("kubernetes.azure.com/", Cloud::Azure),
];
const CLOUD_BY_TERRAFORM_TYPE: [(&str, Cloud); 3] =
    [(EKS_NODE_GROUP_TF_TYPE, Cloud::Aws), (GKE_CLUSTER_TF_TYPE, Cloud::Google), (AKS_CLUSTER_TF_TYPE, Cloud::Azure)];

/// Returns the cloud that the objects name, or else that of the upgrade strategy or of the stated provider.
pub(crate) fn detect_cloud(
    lookup: &ObjectIndex<'_>,
    strategy: ValueWithOrigin<&str>,
    provider: Option<Stated<Provider>>,
) -> Option<ValueWithOrigin<Cloud>> {
    let of_kops = |cluster: Object<'_>| {
        let at = cluster.yaml.get("spec.cloudProvider")?;
        cloud_by_prefix_at(&CLOUD_BY_PROVIDER_ID_PREFIX, at.text()?, at)
    };
    let of_eksctl = |it: Object<'_>| {
        it.api_version.starts_with("eksctl.io").then(|| ValueWithOrigin::from_input(Cloud::Aws, it.yaml.location()))
    };
    let of_terraform = |(kind, cloud): (&str, Cloud)| {
        lookup.all_of_kind(kind).next().map(|it| ValueWithOrigin::from_input(cloud, it.yaml.location()))
    };
    let nodes = lookup.all_of_kind("Node").filter_map(cloud_of_node);
    let named = nodes
        .min_by_key(|cloud| cloud.value != Cloud::AwsAutoMode)
        .or_else(|| lookup.all_of_kind("Cluster").find_map(of_kops))
        .or_else(|| lookup.all_of_kind("ClusterConfig").find_map(of_eksctl))
        .or_else(|| CLOUD_BY_TERRAFORM_TYPE.into_iter().find_map(of_terraform));
    // The default strategy is one of EKS, and says nothing about the cluster.
    let is_guess = |cloud: &Cloud| *cloud == Cloud::Aws && matches!(strategy.origin, Origin::Guessed(..));
    let implied = cloud_of_strategy(strategy.value).filter(|cloud| !is_guess(cloud));
    let stated = provider.filter(|it| implied.is_none() || Provider::of_strategy(strategy.value) == Some(it.value));
    let stated = stated.and_then(|it| Some(ValueWithOrigin::from_input(cloud_of_provider(it.value)?, it.location)));
    match named.or(stated) {
        Some(cloud) if cloud.value == Cloud::Aws && implied == Some(Cloud::AwsAutoMode) => {
            Some(ValueWithOrigin { value: Cloud::AwsAutoMode, ..cloud })
        }
        Some(cloud) => Some(cloud),
        None => Some(ValueWithOrigin { value: implied?, origin: strategy.origin }),
    }
}

fn cloud_of_strategy(name: &str) -> Option<Cloud> {
    match Platform::of(name) {
        Platform::EksAuto => Some(Cloud::AwsAutoMode),
        Platform::Gke => Some(Cloud::Google),
        Platform::Aks => Some(Cloud::Azure),
        Platform::Eks => Some(Cloud::Aws),
        Platform::Kops | Platform::Any | Platform::Own => None,
    }
}

const fn cloud_of_provider(provider: Provider) -> Option<Cloud> {
    match provider {
        Provider::Eks => Some(Cloud::Aws),
        Provider::Gke => Some(Cloud::Google),
        Provider::Aks => Some(Cloud::Azure),
        Provider::SelfHosted => None,
    }
}

fn cloud_of_node(node: Object<'_>) -> Option<ValueWithOrigin<Cloud>> {
    let mut labels = node.yaml.entries_at("metadata.labels");
    if let Some((_, at)) =
        labels.clone().find(|it| it.0 == "eks.amazonaws.com/compute-type" && it.1.text() == Some("auto"))
    {
        return Some(ValueWithOrigin::from_input(Cloud::AwsAutoMode, at.location()));
    }
    match node.yaml.get("spec.providerID") {
        Some(at) => cloud_by_prefix_at(&CLOUD_BY_PROVIDER_ID_PREFIX, at.text()?, at),
        None => labels.find_map(|(key, at)| cloud_by_prefix_at(&CLOUD_BY_NODE_LABEL_PREFIX, key, at)),
    }
}

fn cloud_by_prefix_at(prefixes: &[(&str, Cloud)], text: &str, at: YamlRef<'_>) -> Option<ValueWithOrigin<Cloud>> {
    Some(ValueWithOrigin::from_input(cloud_by_prefix(prefixes, text)?, at.location()))
}

fn cloud_by_prefix(clouds_by_prefix: &[(&str, Cloud)], text: &str) -> Option<Cloud> {
    clouds_by_prefix.iter().find(|(prefix, _)| text.starts_with(prefix)).map(|(_, cloud)| *cloud)
}
