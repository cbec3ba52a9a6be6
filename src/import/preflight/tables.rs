//! The version tables of the pre-flight rules, from `tables.toml`, which describes their columns.

use std::sync::LazyLock;

use serde::Deserialize;

use crate::base::{VecMap, Version};
use crate::world::behaviour::preflight::Level;

pub(super) static TABLES: LazyLock<Tables> =
    LazyLock::new(|| toml::from_str(include_str!("tables.toml")).expect("a test parses the embedded tables"));

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Tables {
    pub(super) volume: Vec<Volume>,
    pub(super) kops: Vec<KopsSetting>,
    pub(super) node: Vec<NodeRequirement>,
    pub(super) node_image: Vec<NodeImage>,
    pub(super) system: Vec<Product>,
    pub(super) addon: Vec<Product>,
    pub(super) registry: Vec<Registry>,
    pub(super) eks_release: Vec<EksReleases>,
}

#[derive(Deserialize)]
pub(super) struct EksReleases {
    pub(super) months: Vec<(u16, u32)>,
    pub(super) bottlerocket: Vec<(u16, u32)>,
}

#[derive(Deserialize)]
pub(super) struct Volume {
    pub(super) field: String,
    pub(super) provisioner: Option<String>,
    pub(super) since: u16,
    pub(super) disabled: Option<u16>,
    pub(super) driver: Option<String>,
    pub(super) fix: Option<String>,
}

#[derive(Deserialize)]
pub(super) struct KopsSetting {
    pub(super) topic: String,
    pub(super) path: String,
    pub(super) below: Option<String>,
    pub(super) since: u16,
    pub(super) setting: String,
    pub(super) fix: String,
}

#[derive(Deserialize)]
pub(super) struct NodeRequirement {
    pub(super) topic: String,
    pub(super) field: String,
    pub(super) prefixes: Vec<String>,
    pub(super) below: Option<String>,
    pub(super) since: u16,
    pub(super) level: Level,
    pub(super) problem: String,
    pub(super) fix: String,
}

#[derive(Deserialize)]
pub(super) struct NodeImage {
    pub(super) provider: String,
    pub(super) system: String,
    pub(super) names: Vec<String>,
    pub(super) last: u16,
    pub(super) fix: String,
}

#[derive(Deserialize)]
pub(super) struct Registry {
    pub(super) prefix: String,
    #[serde(default)]
    kept_latest: Vec<String>,
    #[serde(default)]
    kept_prefixes: Vec<String>,
    pub(super) level: Level,
    pub(super) problem: String,
    pub(super) fix: String,
}

impl Registry {
    pub(super) fn has_retired(&self, repository: &str, tag: &str) -> bool {
        let is_kept = self.kept_prefixes.iter().any(|prefix| repository.starts_with(prefix));
        let is_served = tag == "latest" && self.kept_latest.iter().any(|name| name == repository);
        repository.starts_with(&self.prefix) && !is_kept && !is_served
    }
}

#[derive(Deserialize)]
pub(super) struct Product {
    pub(super) name: String,
    pub(super) matches: Vec<String>,
    pub(super) date: String,
    pub(super) retired: Option<String>,
    releases: Option<VecMap<String, Vec<u16>>>,
}

/// The minor versions of Kubernetes that a release supports. A bound is `None` if there is none, or it is not known.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Support {
    pub(super) oldest: Option<u16>,
    pub(super) newest: Option<u16>,
}

impl Product {
    /// `None` if the release is newer than the table. One that is older supports no later version than the oldest row.
    pub(super) fn support(&self, release: Version) -> Option<Support> {
        let Some(releases) = &self.releases else {
            return Some(Support { oldest: Some(release.minor), newest: Some(release.minor) });
        };
        let rows = || releases.iter().filter_map(|(first, range)| Some((first.parse::<Version>().ok()?, range)));
        if (Version { patch: 0, ..release }) > rows().max()?.0 {
            return None;
        }
        Some(match rows().filter(|(first, _)| *first <= release).max() {
            Some((_, range)) => Support { oldest: range.first().copied(), newest: range.get(1).copied() },
            None => Support { oldest: None, newest: rows().min()?.1.get(1).copied() },
        })
    }
}

/// The version that a text starts with, such as 3.10.0 in `3.10.0-1160.el7` or 1.13.7 in `v1.13.7)`.
pub(super) fn leading_version(text: &str) -> Option<Version> {
    let digits = text.strip_prefix('v').unwrap_or(text).split(|c: char| !c.is_ascii_digit() && c != '.').next()?;
    let mut numbers = digits.split('.').map(|number| number.parse::<u16>().ok());
    Some(Version::new(numbers.next()??, numbers.next()??, numbers.next().flatten().unwrap_or(0)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_row_has_a_source_a_date_and_valid_versions() {
        let tables: VecMap<String, Vec<toml::Table>> = toml::from_str(include_str!("tables.toml")).unwrap();
        for row in tables.values().flatten() {
            assert!(row.contains_key("source") && row["date"].as_str().unwrap().len() == "2026-08".len(), "{row}");
        }
        for (release, range) in TABLES.addon.iter().chain(&TABLES.system).flat_map(|it| it.releases.iter().flatten()) {
            assert!(
                release.parse::<Version>().is_ok() && range.is_sorted() && matches!(range.len(), 1 | 2),
                "{release}"
            );
        }
        assert!(TABLES.node.iter().flat_map(|row| &row.below).all(|below| leading_version(below).is_some()));
        assert!(TABLES.kops.iter().flat_map(|row| &row.below).all(|below| leading_version(below).is_some()));
    }

    #[test]
    fn the_tables_are_reviewed_for_the_newest_version() {
        let reviewed = format!("# Reviewed for Kubernetes 1.{}.", crate::world::behaviour::NEWEST_MINOR);
        assert!(include_str!("tables.toml").lines().any(|line| line == reviewed), "see CONTRIBUTING.md");
    }

    #[test]
    fn a_release_gets_the_last_row_that_is_not_newer_and_none_beyond_the_table() {
        let nginx = TABLES.addon.iter().find(|it| it.name == "ingress-nginx").unwrap();
        let newest = |release: &str| nginx.support(release.parse().unwrap()).map(|it| it.newest);
        assert_eq!([newest("1.9.5"), newest("1.9.6"), newest("0.20.0")], [28, 29, 21].map(|it| Some(Some(it))));
        assert_eq!((newest("1.15.9"), newest("1.16.0")), (Some(Some(35)), None));
    }
}
