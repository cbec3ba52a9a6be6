//! Finds the flags and feature gates with which the target version of a component does not start.
//!
//! Source: kubernetes `staging/src/k8s.io/component-base/featuregate/feature_gate.go`, which rejects an unknown gate
//! and any other value of a locked one.

use std::sync::LazyLock;

use super::problem::Problem;
use crate::base::{Collect, VecMap, VecSet, Version};
use crate::import::cluster::readers::components::{self, KUBEADM};
use crate::import::cluster::readers::flags::Flag;
use crate::import::objects::Object;
use crate::import::objects::kinds::Kind;
use crate::world::behaviour::preflight::Level;
use crate::world::behaviour::preflight::PreflightRule::RemovedFeature;

/// kubeadm's default `clusterName`, by which a configuration without a name is called.
const KUBEADM_CLUSTER_NAME: &str = "kubernetes";
/// The owner of the feature gates that all components share.
const ANY_COMPONENT: &str = "*";
/// Its header describes the columns.
const TABLE: &str = include_str!("refused_options.txt");

/// Sorted by `since`.
static REFUSALS: LazyLock<Vec<Refusal>> = LazyLock::new(|| TABLE.lines().filter_map(Refusal::parse).collect_vec());

struct Refusal {
    /// The first minor version that refuses the option.
    since: u16,
    reason: Reason,
    /// False if the release may still have the option, and only hide it.
    is_confirmed: bool,
    owner: &'static str,
    name: &'static str,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Reason {
    RemovedFlag,
    RemovedGate,
    LockedTo(bool),
}

impl Refusal {
    fn parse(line: &'static str) -> Option<Refusal> {
        let [since, kind, owner, name] = line.split(' ').collect_vec()[..] else { return None };
        let reason = match kind.trim_end_matches('?') {
            "flag" => Reason::RemovedFlag,
            "gate" => Reason::RemovedGate,
            value => Reason::LockedTo(value.parse().ok()?),
        };
        Some(Refusal { since: since.parse().ok()?, reason, is_confirmed: !kind.ends_with('?'), owner, name })
    }

    fn applies_to(&self, component: &str, flag: &Flag) -> bool {
        let is_shared = self.owner == ANY_COMPONENT && component != KUBEADM;
        if self.owner != component && !is_shared {
            return false;
        }
        match self.reason {
            Reason::RemovedFlag => flag.name == self.name,
            Reason::RemovedGate => flag.gates().any(|(name, _)| name == self.name),
            Reason::LockedTo(locked) => flag.gates().any(|gate| gate == (self.name, Some(!locked))),
        }
    }

    fn describe(&self, component: &str) -> String {
        let Refusal { since, name, .. } = self;
        let start = if self.is_confirmed && component != KUBEADM { "does not start" } else { "may not start" };
        match self.reason {
            Reason::RemovedFlag => {
                format!("it passes --{name} to {component}, which {start} with that flag from 1.{since}")
            }
            Reason::RemovedGate => {
                format!("it sets the feature gate {name} of {component}, which {start} with that gate from 1.{since}")
            }
            Reason::LockedTo(locked) => format!(
                "it sets the feature gate {name} of {component} to {}, with which it {start} from 1.{since}",
                !locked
            ),
        }
    }

    const fn fix(&self) -> &'static str {
        match self.reason {
            Reason::RemovedFlag => "remove the flag before the upgrade",
            Reason::RemovedGate | Reason::LockedTo(_) => "remove the feature gate before the upgrade",
        }
    }
}

/// Reports each option of a component once. A tool writes static pods anew from its configuration, so their options
/// count only if that is not in the input.
pub(super) fn check(objects: &[Object<'_>], from: Version) -> Vec<Problem> {
    let mut stated = Vec::new();
    let mut configured = VecSet::new();
    for object in objects {
        for (component, flags) in components::flags(object) {
            if object.kind != Kind::Pod {
                configured.insert(component);
            }
            stated.extend(flags.into_iter().map(|flag| (object, component, flag)));
        }
    }
    stated.retain(|(object, component, _)| object.kind != Kind::Pod || !configured.contains(component));
    let mut problems = VecMap::new();
    for (object, component, flag) in &stated {
        for row in REFUSALS.iter().filter(|row| row.applies_to(component, flag)) {
            let found = problem(object, component, flag, row, from);
            let kept = problems.entry((*component, row.name)).or_insert_with(|| found.clone());
            if found.since <= kept.since && found.level > kept.level {
                *kept = found;
            }
        }
    }
    problems.into_values().collect_vec()
}

fn problem(object: &Object<'_>, component: &str, flag: &Flag, row: &Refusal, from: Version) -> Problem {
    // The present version refuses the option too, so the cluster was not started from this input.
    let is_outdated = row.since <= from.minor;
    // The tool may have added the option to the pod itself, and then omits it for the target.
    let may_be_added = object.kind == Kind::Pod;
    // Not every command of kubeadm validates the stored configuration.
    let is_certain = row.is_confirmed && !is_outdated && !may_be_added && component != KUBEADM;
    let fix = match (may_be_added, is_outdated) {
        (true, _) => "remove it, or add the configuration from which this pod is written to the input",
        (false, true) => "remove it, or pass the configuration that the cluster uses now",
        (false, false) => row.fix(),
    };
    let own_name = object.yaml.text_at("metadata.name").or(object.yaml.text_at("clusterName"));
    Problem {
        subject: format!("{component}:{}", row.name),
        object: format!("{} {}", object.kind_name, own_name.unwrap_or(KUBEADM_CLUSTER_NAME)),
        location: Some(flag.location),
        level: Level::of_harm(is_certain),
        since: Some(row.since.max(from.minor.saturating_add(1))),
        ..Problem::of_object(RemovedFeature, object, row.describe(component), fix)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::world::behaviour::is_generated_for_newest;

    #[test]
    fn the_table_covers_the_newest_version_and_every_row_is_read() {
        assert!(is_generated_for_newest(TABLE));
        assert_eq!(REFUSALS.len(), TABLE.lines().filter(|line| !line.starts_with('#')).count());
        assert!(REFUSALS.is_sorted_by_key(|row| row.since));
    }
}
