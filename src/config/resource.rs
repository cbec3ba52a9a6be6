//! Parses Kubernetes CPU and memory quantities, such as `500m`, `0.5`, `1Gi`, `1e9` and `128974848000m`.

use crate::base::first_some;

/// A compute resource that nodes provide and pods request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Resource {
    /// CPU, in millicores.
    Cpu,
    /// Memory, in MiB.
    Memory,
}

/// Binary suffixes and their powers of two. Source: kubernetes apimachinery `pkg/api/resource/suffix.go`.
const QUANTITY_BINARY_SUFFIXES: [(&str, u32); 6] =
    [("Ki", 10), ("Mi", 20), ("Gi", 30), ("Ti", 40), ("Pi", 50), ("Ei", 60)];
/// Decimal suffixes and their powers of ten. Source: kubernetes apimachinery `pkg/api/resource/suffix.go`.
const QUANTITY_DECIMAL_SUFFIXES: [(&str, i32); 9] =
    [("n", -9), ("u", -6), ("m", -3), ("k", 3), ("M", 6), ("G", 9), ("T", 12), ("P", 15), ("E", 18)];

impl Resource {
    /// Parses a quantity into millicores or MiB, rounding up. Returns `None` if the text is not a valid quantity.
    pub(crate) fn read(self, text: &str) -> Option<u64> {
        let count = match self {
            Resource::Cpu => parse_milli_units(text)?,
            Resource::Memory => parse_milli_units(text)?.div_ceil(1_000 << 20),
        };
        u64::try_from(count).ok()
    }

    /// Returns the unit of a number that is given without one.
    pub(crate) const fn unit(self) -> &'static str {
        match self {
            Resource::Cpu => "millicores",
            Resource::Memory => "MiB",
        }
    }

    /// Returns help text for a small unitless CPU or memory value: how to write cores or millicores, or GiB or MiB.
    pub(crate) fn unitless_help(self, number: u64) -> String {
        match self {
            Resource::Cpu => format!("write \"{number}\" for whole cores, or \"{number}m\" for millicores"),
            Resource::Memory => format!("write \"{number}Gi\" or \"{number}Mi\""),
        }
    }

    /// Returns example quantities for use in messages.
    pub(crate) const fn examples(self) -> &'static str {
        match self {
            Resource::Cpu => "\"500m\" or \"0.5\"",
            Resource::Memory => "\"512Mi\" or \"1Gi\"",
        }
    }
}

/// Parses a quantity into thousandths of its base unit (cores or bytes), rounding up.
fn parse_milli_units(text: &str) -> Option<u128> {
    let text = text.trim();
    let text = text.strip_prefix('+').unwrap_or(text);
    let binary =
        QUANTITY_BINARY_SUFFIXES.iter().find_map(|(suffix, power)| Some((text.strip_suffix(suffix)?, *power, 0)));
    let decimal =
        QUANTITY_DECIMAL_SUFFIXES.iter().find_map(|(suffix, power)| Some((text.strip_suffix(suffix)?, 0, *power)));
    let (number, power_of_two, power_of_ten) = first_some([binary, decimal]).unwrap_or((text, 0, 0));
    let (mantissa, exponent) = match number.split_once(['e', 'E']) {
        Some((mantissa, exponent)) => (mantissa, i32::from(exponent.parse::<i8>().ok()?)),
        None => (number, 0),
    };
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    let digits = [whole, fraction].concat();
    if !digits.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    let value = digits.parse::<u128>().ok()?.checked_mul(1 << power_of_two)?;
    let shift = 3 + power_of_ten + exponent - i32::from(i8::try_from(fraction.len()).ok()?);
    match 10_u128.checked_pow(shift.unsigned_abs()) {
        Some(factor) if shift < 0 => Some(value.div_ceil(factor)),
        None if shift < 0 => Some(value.min(1)),
        factor => value.checked_mul(factor?),
    }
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
            ("250000000n", 250),
            ("1500.5u", 2),
            ("5e-1", 500),
            ("+.5", 500),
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
