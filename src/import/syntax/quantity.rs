//! Parses the CPU and memory quantities in manifests.

use super::tree::YamlRef;
use crate::config::Resource;

/// Parsed CPU (millicores) and memory (MiB) quantities are clamped to this value, which exceeds any real node.
const MAX_MILLICORES_OR_MIB: u64 = 1 << 30;

pub(crate) fn parse_millicores(text: &str) -> Option<u32> {
    Resource::Cpu.read(text).map(|amount| amount.min(MAX_MILLICORES_OR_MIB) as u32)
}

pub(crate) fn parse_mebibytes(text: &str) -> Option<u32> {
    Resource::Memory.read(text).map(|amount| amount.min(MAX_MILLICORES_OR_MIB) as u32)
}

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct CpuAndMemory<T = u32> {
    pub(crate) millicores: T,
    pub(crate) memory_mib: T,
}

/// Reads CPU and memory from a resource list such as `requests`. Each is `None` if it is missing or invalid.
pub(crate) fn parse_resources(resource_list: Option<YamlRef<'_>>) -> CpuAndMemory<Option<u32>> {
    let amount = |name: &str, parse: fn(&str) -> Option<u32>| parse(resource_list?.field(name)?.text()?);
    CpuAndMemory { millicores: amount("cpu", parse_millicores), memory_mib: amount("memory", parse_mebibytes) }
}
