//! The version constraints of Helm.

use semver::{Version, VersionReq};

/// Whether a version meets a constraint of Helm. One that is not understood is not met.
pub(super) fn is_in_range(version: &str, range: &str) -> bool {
    let Ok(version) = Version::parse(version) else { return range.is_empty() };
    let mut alternatives = range.split("||").filter_map(|it| VersionReq::parse(&in_cargo_syntax(it)).ok());
    alternatives.any(|it| it.matches(&version))
}

/// Helm also separates comparisons by spaces, and reads a bare version as an equality, where Cargo implies `^`.
fn in_cargo_syntax(range: &str) -> String {
    let mut comparisons = Vec::new();
    let mut operator = "";
    for word in range.split([' ', ',']).filter(|word| !word.is_empty()) {
        let version = word.trim_start_matches(['<', '>', '=', '~', '^', '!']);
        if version.len() < word.len() {
            operator = &word[..word.len() - version.len()];
        }
        if !["", "*"].contains(&version) {
            let sign = if operator.is_empty() { "=" } else { operator };
            comparisons.push(format!("{sign}{}", version.trim_start_matches('v')));
            operator = "";
        }
    }
    if comparisons.is_empty() { "*".to_owned() } else { comparisons.join(",") }
}

#[cfg(test)]
mod tests {
    use super::is_in_range;

    #[test]
    fn a_range_is_read_as_helm_reads_it() {
        for range in ["", "*", "1.x", "1.4.*", "1.4", ">=1.0.0 <2.0.0", ">= 1.0, < 2", "^1.2", "~1.4.0", "3.x || v1.x"]
        {
            assert!(is_in_range("1.4.2", range), "{range}");
        }
        for range in ["2.x", "1.3", ">=2.0.0", "~1.3.0", ">1.0 <1.4", "!=1.4.2", "1.5 - 1.9", "latest"] {
            assert!(!is_in_range("1.4.2", range), "{range}");
        }
    }
}
