//! Recognizes Terraform and OpenTofu files that describe a cluster. The import cannot read them, so each is reported as
//! not simulated.

use std::path::Path;

use super::message::{Message, code};

/// Endings of the resource types that describe a cluster or its nodes, such as `aws_eks_cluster`.
const CLUSTER_RESOURCE_SUFFIXES: [&str; 12] = [
    "_container_cluster",
    "_containerengine_cluster",
    "_eks_cluster",
    "_eks_node_group",
    "_k8s_cluster",
    "_k8s_pool",
    "_kubernetes_cluster",
    "_lke_cluster",
    "_node_pool",
    "kops_cluster",
    "kops_instance_group",
    "rancher2_cluster_v2",
];

/// Parts of the sources of public modules that create a cluster, from the registry or from Git.
const CLUSTER_MODULE_SOURCES: [&str; 6] = [
    "terraform-aws-modules/eks/aws",
    "terraform-aws-modules/terraform-aws-eks",
    "/kubernetes-engine/google",
    "terraform-google-kubernetes-engine",
    "Azure/aks/azurerm",
    "containerservice-managedcluster",
];

/// Whether the file name is that of a Terraform or OpenTofu configuration or state file.
pub(super) fn has_terraform_name(path: &Path) -> bool {
    let name = path.to_string_lossy();
    [".tf", ".tf.json", ".tofu", ".tofu.json", ".tfstate"].iter().any(|ending| name.ends_with(ending))
}

/// Whether a file is a Terraform configuration, a state file or the output of `terraform show -json`.
pub(super) fn is_terraform(name: &str, text: &str) -> bool {
    /// The JSON output has its `terraform_version` within this many characters; an estimate.
    const HEADER_CHARS: usize = 100;
    let header: String = text.chars().take(HEADER_CHARS).collect();
    has_terraform_name(Path::new(name)) || header.starts_with('{') && header.contains("\"terraform_version\"")
}

/// The warning for a Terraform file, if it describes a cluster.
pub(super) fn terraform_warning(name: &str, text: &str) -> Option<Message> {
    let line = text.lines().position(describes_cluster)? + 1;
    let text = "this Terraform file describes a cluster, but rollproof does not read Terraform, so it has not seen \
                the file's node pools and upgrade settings";
    let help = "read the cluster with --context NAME, or set `[[node_pool]]` and `[strategy]` in the imported scenario";
    Some(Message::warning(code::TERRAFORM, format!("{name}:{line}"), text).with_help(help))
}

/// Whether a line of Terraform declares a cluster or node pool. `data` blocks and IAM submodules do not count.
fn describes_cluster(line: &str) -> bool {
    let line = line.trim_start();
    let mut strings = line.split('"').skip(1).step_by(2);
    if line.starts_with("source") {
        let is_access_only = ["aws-auth", "workload-identity", "modules/auth"].iter().any(|name| line.contains(name));
        return !is_access_only && CLUSTER_MODULE_SOURCES.iter().any(|module| line.contains(module));
    }
    (line.starts_with("resource") || line.starts_with(['{', '"']))
        && strings
            .any(|word| CLUSTER_RESOURCE_SUFFIXES.iter().any(|ending| word.ends_with(ending)) && !word.contains('.'))
}
