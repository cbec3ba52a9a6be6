//! Parses the CPU and memory quantities in manifests.

use super::tree::YamlRef;
use crate::config::Resource;

/// The cap on an amount, in millicores or MiB. Larger quantities are valid, but no node satisfies them either.
const MAX_MILLICORES_OR_MIB: u64 = 1 << 30;

pub(crate) fn parse_millicores(text: &str) -> Option<u32> {
    Resource::Cpu.read(text).map(|amount| amount.min(MAX_MILLICORES_OR_MIB) as u32)
}

pub(crate) fn parse_mebibytes(text: &str) -> Option<u32> {
    Resource::Memory.read(text).map(|amount| amount.min(MAX_MILLICORES_OR_MIB) as u32)
}

/// Reads millicores and MiB from a resource list such as `requests`. Each is `None` if it is missing or invalid.
pub(crate) fn parse_millicores_and_mib(resource_list: Option<YamlRef<'_>>) -> (Option<u32>, Option<u32>) {
    let text = |key: &str| resource_list.and_then(|resource_list| resource_list.field(key)).and_then(YamlRef::text);
    (text("cpu").and_then(parse_millicores), text("memory").and_then(parse_mebibytes))
}
