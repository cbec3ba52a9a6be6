//! CPU and memory as Kubernetes writes them: `500m`, `0.5`, `1Gi`, `1e9`, `128974848000m`.

/// What a machine gives and a pod asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Resource {
    /// Processors, in millicores.
    Cpu,
    /// Memory, in MiB.
    Memory,
}

/// Suffixes and what they stand for, in thousandths. Source: kubernetes apimachinery `pkg/api/resource/suffix.go`.
const SUFFIXES: [(&str, u128); 14] = [
    ("Ki", 1_000 << 10),
    ("Mi", 1_000 << 20),
    ("Gi", 1_000 << 30),
    ("Ti", 1_000 << 40),
    ("Pi", 1_000 << 50),
    ("Ei", 1_000 << 60),
    ("n", 0),
    ("u", 0),
    ("m", 1),
    ("k", 1_000_000),
    ("M", 1_000_000_000),
    ("G", 1_000_000_000_000),
    ("T", 1_000_000_000_000_000),
    ("P", 1_000_000_000_000_000_000),
];

impl Resource {
    /// The quantity in whole units of this resource, rounded up; `None` for what is no quantity.
    pub fn read(self, text: &str) -> Option<u64> {
        let count = match self {
            Resource::Cpu => thousandths(text)?,
            Resource::Memory => thousandths(text)?.div_ceil(1_000 << 20),
        };
        u64::try_from(count).ok()
    }

    /// What a plain number counts.
    pub const fn unit(self) -> &'static str {
        match self {
            Resource::Cpu => "millicores",
            Resource::Memory => "MiB",
        }
    }

    /// The two things that a small plain number may mean, each written so that it is clear.
    pub fn either(self, number: u64) -> String {
        match self {
            Resource::Cpu => format!("write \"{number}\" for whole cores, or \"{number}m\" for millicores"),
            Resource::Memory => format!("write \"{number}Gi\" or \"{number}Mi\""),
        }
    }

    /// Quantities that show how to write one.
    pub const fn examples(self) -> &'static str {
        match self {
            Resource::Cpu => "\"500m\" or \"0.5\"",
            Resource::Memory => "\"512Mi\" or \"1Gi\"",
        }
    }
}

/// A quantity in thousandths, rounded up.
fn thousandths(text: &str) -> Option<u128> {
    let text = text.trim();
    let (digits, scale) = match SUFFIXES.iter().find(|(suffix, _)| text.ends_with(suffix)) {
        // Less than a thousandth is one: quantities round up.
        Some((suffix, 0)) => return text.strip_suffix(suffix)?.parse::<u64>().ok().map(|count| u128::from(count > 0)),
        Some((suffix, scale)) => (text.strip_suffix(suffix)?, *scale),
        None => (text, 1_000),
    };
    let (mantissa, exponent) = match digits.split_once(['e', 'E']) {
        Some((mantissa, exponent)) => (mantissa, exponent.parse::<u32>().ok().filter(|power| *power <= 18)?),
        None => (digits, 0),
    };
    let (whole, part) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    let number =
        |text: &str| if text.is_empty() { Some(0) } else { text.parse::<u128>().ok().filter(|_| text.len() <= 18) };
    if whole.is_empty() && part.is_empty() {
        return None;
    }
    // The largest suffix with the largest exponent leaves room for 18 digits only together with neither.
    let unit = scale.checked_mul(10_u128.pow(exponent))?;
    let part = number(part)?.checked_mul(unit)?.div_ceil(10_u128.pow(part.len() as u32));
    number(whole)?.checked_mul(unit)?.checked_add(part)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quantities_read_as_kubernetes_reads_them_and_round_up() {
        for (text, cores) in [
            ("500m", 500),
            ("0.5", 500),
            ("1", 1000),
            ("1e3", 1_000_000),
            ("0.0001", 1),
            ("100n", 1),
            ("2k", 2_000_000),
        ] {
            assert_eq!(Resource::Cpu.read(text), Some(cores), "{text}");
        }
        for (text, size) in [
            ("1Gi", 1024),
            ("1G", 954),
            ("128974848000m", 123),
            ("128974848", 123),
            ("1e9", 954),
            ("16330556Ki", 15948),
        ] {
            assert_eq!(Resource::Memory.read(text), Some(size), "{text}");
        }
        for text in ["", "x", "1.2.3", "-1", "${MEMORY}", "1Zi", "999999999999999999e18Ei"] {
            assert_eq!(Resource::Memory.read(text), None, "{text}");
        }
    }
}
