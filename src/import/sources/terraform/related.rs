//! Finds the other Terraform resources that describe a node pool: its subnets, launch template and network plugin.

use super::resource::TerraformResource;
use crate::base::VecSet;
use crate::import::cluster::{enables_prefix_delegation, max_pods};

/// The resource or data source of this type whose attribute `key` has this value.
fn find<'r, 'j>(
    resources: &'r [TerraformResource<'j>],
    resource_type: &str,
    key: &str,
    value: &str,
) -> Option<&'r TerraformResource<'j>> {
    let mut candidates = resources.iter().filter(|it| it.resource_type == resource_type);
    candidates.find(|it| it.unredacted_text(key).is_some_and(|own| own.eq_ignore_ascii_case(value)))
}

pub(super) fn azure_subnet<'r, 'j>(
    pool: &TerraformResource<'j>,
    resources: &'r [TerraformResource<'j>],
) -> Option<&'r TerraformResource<'j>> {
    find(resources, "azurerm_subnet", "id", pool.unredacted_text("vnet_subnet_id")?)
}

pub(super) fn launch_template<'r, 'j>(
    pool: &TerraformResource<'j>,
    resources: &'r [TerraformResource<'j>],
) -> Option<&'r TerraformResource<'j>> {
    let by =
        |key| find(resources, "aws_launch_template", key, pool.unredacted_text(&format!("launch_template.{key}"))?);
    by("id").or_else(|| by("name"))
}

/// The kubelet's `maxPods`, if a launch template's user data sets it.
pub(super) fn max_pods(template: &TerraformResource<'_>) -> Option<u32> {
    max_pods::in_script(&String::from_utf8_lossy(&decode_base64(template.unredacted_text("user_data")?)))
}

/// Skips padding, line breaks and any other character outside the standard alphabet.
fn decode_base64(text: &str) -> Vec<u8> {
    const ALPHABET: &str = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    let (mut bytes, mut buffer, mut bits) = (Vec::new(), 0, 0);
    for digit in text.chars().filter_map(|c| ALPHABET.find(c)) {
        (buffer, bits) = ((buffer << 6) | digit, bits + 6);
        if bits >= 8 {
            bits -= 8;
            bytes.push((buffer >> bits) as u8);
        }
    }
    bytes
}

/// The number of zones of an EKS node group. `None` unless the file has all its subnets.
pub(super) fn subnet_zone_count<'j>(
    pool: &TerraformResource<'j>,
    resources: &[TerraformResource<'j>],
) -> Option<usize> {
    let zone = |id: &serde_json::Value| {
        find(resources, "aws_subnet", "id", id.as_str()?)?.unredacted_text("availability_zone")
    };
    let zones: VecSet<&str> = pool.attribute("subnet_ids")?.raw.as_array()?.iter().map(zone).collect::<Option<_>>()?;
    Some(zones.len()).filter(|count| *count > 0)
}

/// Whether the VPC CNI add-on assigns prefixes instead of single addresses.
pub(super) fn delegates_prefixes(resources: &[TerraformResource<'_>]) -> bool {
    let addon = find(resources, "aws_eks_addon", "addon_name", "vpc-cni");
    addon.and_then(|it| it.unredacted_text("configuration_values")).is_some_and(enables_prefix_delegation)
}
