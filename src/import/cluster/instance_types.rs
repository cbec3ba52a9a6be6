//! Derives a node's CPU and memory from the name of its instance type, using each cloud's naming convention.

use crate::base::Collect;
use crate::import::syntax::quantity::CpuAndMemory;

/// The allocatable resources of a typical node with 4 cores and 16 GiB.
pub(crate) const TYPICAL_NODE_SIZE: CpuAndMemory = CpuAndMemory { millicores: 3_900, memory_mib: 14_000 };

/// The CPU and memory of an instance type before any is reserved for the system.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct InstanceCapacity {
    pub(super) cores: u32,
    pub(super) memory_mib: u32,
}

/// Whether the name follows one of the known conventions.
pub(crate) fn is_known(name: &str) -> bool {
    ec2_instance_capacity(name).or_else(|| non_ec2_instance_capacity(name)).is_some()
}

pub(super) fn non_ec2_instance_capacity(name: &str) -> Option<InstanceCapacity> {
    azure_vm_capacity(name).or_else(|| gce_machine_capacity(name)).or_else(|| capacity_from_vcpu_gb_name(name))
}

/// Whether an instance type of EC2 or Compute Engine has Arm processors. EC2 marks Graviton with a `g` after the
/// generation, and Compute Engine has the series T2A, C4A and N4A. Source: AWS, "Amazon EC2 instance type naming
/// conventions"; Google Cloud's descriptions of those series.
pub(super) fn is_arm(name: &str) -> bool {
    match name.split_once('.') {
        Some((family, _)) => family.split(|c: char| c.is_ascii_digit()).nth(1).is_some_and(|it| it.starts_with('g')),
        None => name.split_once('-').is_some_and(|(series, _)| series.len() == 3 && series.ends_with('a')),
    }
}

fn plausible_capacity(cores: u32, gibibytes: f64) -> Option<InstanceCapacity> {
    let sound = (1..=2048).contains(&cores) && gibibytes > 0.0;
    sound.then_some(InstanceCapacity { cores, memory_mib: (gibibytes * 1024.0) as u32 })
}

fn split_leading_number(text: &str) -> Option<(u32, &str)> {
    let end = text.find(|c: char| !c.is_ascii_digit()).unwrap_or(text.len());
    Some((text[..end].parse().ok()?, &text[end..]))
}

/// Parses an EC2 instance type such as `r6i.2xlarge`: series, generation and size. Source: AWS, "Amazon EC2 instance
/// type naming conventions", and the specifications of the instance families.
pub(super) fn ec2_instance_capacity(name: &str) -> Option<InstanceCapacity> {
    let (family, size) = name.split_once('.')?;
    let letters = family.find(|c: char| c.is_ascii_digit())?;
    let (series, generation) = (&family[..letters], split_leading_number(&family[letters..])?.0);
    if series == "t" {
        return match size {
            "nano" => plausible_capacity(2, 0.5),
            "micro" => plausible_capacity(2, 1.0),
            "small" => plausible_capacity(if generation == 2 { 1 } else { 2 }, 2.0),
            "medium" => plausible_capacity(2, 4.0),
            _ => ec2_size_vcpus(size).and_then(|cores| plausible_capacity(cores, f64::from(cores) * 4.0)),
        };
    }
    let gib_per_vcpu = match series {
        "c" | "hpc" if generation <= 4 => 1.875,
        "c" | "hpc" => 2.0,
        "m" | "a" if generation <= 3 => 3.75,
        "m" | "a" => 4.0,
        "r" | "z" | "i" | "d" | "im" | "is" if generation <= 3 => 7.5,
        "r" | "z" | "i" | "d" | "im" | "is" => 8.0,
        "x" => 16.0,
        "g" | "inf" | "trn" | "vt" | "f" => 4.0,
        "p" => 7.5,
        _ => return None,
    };
    let cores = if size == "medium" { 1 } else { ec2_size_vcpus(size)? };
    plausible_capacity(cores, f64::from(cores) * gib_per_vcpu)
}

/// Returns the vCPU count of an EC2 size such as `large`, `xlarge` or `8xlarge`.
fn ec2_size_vcpus(size: &str) -> Option<u32> {
    match size {
        "large" => Some(2),
        "xlarge" => Some(4),
        _ => {
            split_leading_number(size).filter(|(_, rest)| *rest == "xlarge").and_then(|(times, _)| times.checked_mul(4))
        }
    }
}

/// Parses an Azure VM size such as `Standard_D4s_v5`: family, vCPUs, features and version. Source: Azure, "Virtual
/// machine sizes naming conventions", and the specifications of the families.
fn azure_vm_capacity(name: &str) -> Option<InstanceCapacity> {
    let rest = name.strip_prefix("Standard_").or_else(|| name.strip_prefix("standard_"))?;
    let letters = rest.find(|c: char| c.is_ascii_digit())?;
    let family = rest[..letters].to_ascii_uppercase();
    let (cores, features) = split_leading_number(&rest[letters..])?;
    let old = !features.contains("_v") || features.ends_with("_v2");
    let few = features.split('_').next().is_some_and(|features| features.contains('l'));
    let gib_per_vcpu = match family.as_str() {
        // In the Dv2 series the number is a size index, not a vCPU count: D1 to D5, and D11 to D15 with more memory.
        "D" | "DS" if old && features.contains("_v2") => return azure_dv2_capacity(cores),
        "B" if features.starts_with("ms") && cores == 1 => 2.0,
        "B" if features.starts_with("ms") => 4.0,
        "B" if old && !features.contains("_v") && cores == 1 => 1.0,
        "B" if old && !features.contains("_v") => 2.0,
        "A" => 2.0,
        "F" | "FX" => 2.0,
        "E" | "L" | "EC" => 8.0,
        "M" => 28.0,
        "B" | "D" | "DC" if few => 2.0,
        "B" | "D" | "DC" => 4.0,
        _ if family.starts_with('N') => 7.0,
        _ => return None,
    };
    plausible_capacity(cores, f64::from(cores) * gib_per_vcpu)
}

fn azure_dv2_capacity(size: u32) -> Option<InstanceCapacity> {
    match size {
        1..=5 => plausible_capacity(1 << (size - 1), 3.5 * f64::from(1 << (size - 1))),
        11..=14 => plausible_capacity(2 << (size - 11), 14.0 * f64::from(1 << (size - 11))),
        15 => plausible_capacity(20, 140.0),
        _ => None,
    }
}

/// Parses a Compute Engine machine type such as `e2-standard-4` or `n2-custom-4-8192`. Source: Compute Engine, "Machine
/// families resource and comparison guide".
fn gce_machine_capacity(name: &str) -> Option<InstanceCapacity> {
    let parts = name.split('-').collect_vec();
    let at = |index: usize| parts.get(index).and_then(|part| part.parse::<u32>().ok());
    match parts.as_slice() {
        ["f1", "micro"] => plausible_capacity(1, 0.6),
        ["g1", "small"] => plausible_capacity(1, 1.7),
        ["e2", "micro"] => plausible_capacity(2, 1.0),
        ["e2", "small"] => plausible_capacity(2, 2.0),
        ["e2", "medium"] => plausible_capacity(2, 4.0),
        ["custom", ..] => plausible_capacity(at(1)?, f64::from(at(2)?) / 1024.0),
        [_, "custom", ..] => plausible_capacity(at(2)?, f64::from(at(3)?) / 1024.0),
        [family, kind, _, ..] if family.len() <= 4 => {
            let gib_per_vcpu = match (*family, *kind) {
                ("n1", "standard") => 3.75,
                ("n1", "highmem") => 6.5,
                ("n1", "highcpu") => 0.9,
                (_, "standard") => 4.0,
                (_, "highmem") => 8.0,
                ("c2d" | "c3" | "c3d" | "c4" | "c4d", "highcpu") => 2.0,
                (_, "highcpu") => 1.0,
                (_, "megamem") => 14.0,
                (_, "ultramem") => 24.0,
                _ => return None,
            };
            plausible_capacity(at(2)?, f64::from(at(2)?) * gib_per_vcpu)
        }
        _ => None,
    }
}

/// Parses an instance type that spells out its CPU and memory, such as `s-2vcpu-4gb`.
fn capacity_from_vcpu_gb_name(name: &str) -> Option<InstanceCapacity> {
    let before = |unit: &str| {
        let digits = name[..name.find(unit)?].trim_end_matches('-');
        digits.rsplit(|c: char| !c.is_ascii_digit()).next()?.parse::<u32>().ok()
    };
    plausible_capacity(before("vcpu").or_else(|| before("cpu"))?, f64::from(before("gb").or_else(|| before("g"))?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn instance_type_names_of_each_cloud_give_cpu_and_memory() {
        let found = |name: &str| ec2_instance_capacity(name).or_else(|| non_ec2_instance_capacity(name));
        for (name, cores, gibibytes) in [
            ("r6i.2xlarge", 8, 64.0),
            ("m5.large", 2, 8.0),
            ("t2.medium", 2, 4.0),
            ("t3.small", 2, 2.0),
            ("m3.medium", 1, 3.75),
            ("m6g.medium", 1, 4.0),
            ("c5.4xlarge", 16, 32.0),
            ("Standard_D4s_v5", 4, 16.0),
            ("Standard_DS2_v2", 2, 7.0),
            ("Standard_B2s", 2, 4.0),
            ("Standard_B2ms", 2, 8.0),
            ("Standard_E8as_v4", 8, 64.0),
            ("Standard_F4s_v2", 4, 8.0),
            ("e2-standard-4", 4, 16.0),
            ("e2-medium", 2, 4.0),
            ("n1-standard-2", 2, 7.5),
            ("n2-custom-4-8192", 4, 8.0),
            ("s-2vcpu-4gb", 2, 4.0),
        ] {
            assert_eq!(found(name), plausible_capacity(cores, gibibytes), "{name}");
        }
        for name in ["", "m1.x", "VM.Standard.E4.Flex", "${TYPE}", "large", "cx22"] {
            assert_eq!(found(name), None, "{name}");
        }
    }
}
