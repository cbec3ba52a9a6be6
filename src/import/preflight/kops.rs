//! Finds the settings of a kOps Cluster that a later kOps refuses. Each kOps release supports Kubernetes up to its own
//! minor version.
//!
//! Source: kubernetes/kops `docs/releases/1.37-NOTES.md`, as of August 2026.

use super::problem::Problem;
use super::tables::{KopsSetting, TABLES, leading_version};
use crate::base::Collect;
use crate::import::objects::Object;
use crate::import::objects::kinds::Kind;
use crate::import::syntax::tree::YamlRef;
use crate::world::behaviour::preflight::{Level, PreflightRule};

/// The minor version of kOps that removes gossip DNS and the Classic Load Balancer.
const REMOVED_IN: u16 = 37;
const GOSSIP_SUFFIX: &str = ".k8s.local";
const DNS_TYPE_PATHS: [&str; 2] = ["spec.topology.dns.type", "spec.networking.topology.dns"];

pub(super) fn check(object: &Object<'_>) -> Vec<Problem> {
    if ![Kind::KopsCluster, Kind::KopsInstanceGroup].contains(&object.kind) {
        return Vec::new();
    }
    let mut problems = TABLES.kops.iter().filter_map(|row| refused_field(object, row)).collect_vec();
    if object.kind == Kind::KopsCluster {
        problems.extend(refused_defaults(object));
    }
    problems
}

fn refused(object: &Object<'_>, setting: &str, fix: &str, since: u16) -> Problem {
    let text = format!("it uses {setting}, which kOps 1.{since} refuses");
    let problem = Problem::of_object(PreflightRule::ToolRequirements, object, text, fix);
    Problem { level: Level::Failure, since: Some(since), ..problem }
}

fn refused_field(object: &Object<'_>, row: &KopsSetting) -> Option<Problem> {
    let field = object.yaml.get(&row.path).filter(|field| !field.node.is_null())?;
    if let Some(below) = &row.below
        && leading_version(field.text()?)? >= leading_version(below)?
    {
        return None;
    }
    let problem = refused(object, &row.setting, &row.fix, row.since).about(&row.topic);
    Some(Problem { location: Some(field.location()), ..problem })
}

/// The settings that a Cluster can have without stating them.
fn refused_defaults(cluster: &Object<'_>) -> Vec<Problem> {
    let classic = has_classic_balancer(cluster.yaml).then_some((
        "api-load-balancer",
        "a Classic Load Balancer for the API",
        "set spec.api.loadBalancer.class to Network with your present kOps",
    ));
    let gossip = uses_gossip(cluster).then_some((
        "gossip",
        "gossip DNS",
        "set spec.topology.dns.type to None with your present kOps, and roll the nodes",
    ));
    let found = classic.into_iter().chain(gossip);
    found.map(|(topic, setting, fix)| refused(cluster, setting, fix, REMOVED_IN).about(topic)).collect_vec()
}

/// A load balancer on AWS without a class is a Classic one.
fn has_classic_balancer(cluster: YamlRef<'_>) -> bool {
    let is_aws =
        cluster.text_at("spec.cloudProvider") == Some("aws") || cluster.get("spec.cloudProvider.aws").is_some();
    let balancer = cluster.get("spec.api.loadBalancer").filter(|_| is_aws);
    balancer.is_some_and(|it| matches!(it.text_at("class"), None | Some("Classic")))
}

fn uses_gossip(cluster: &Object<'_>) -> bool {
    let has_no_dns = DNS_TYPE_PATHS.iter().any(|path| cluster.yaml.text_at(path) == Some("None"));
    cluster.name.ends_with(GOSSIP_SUFFIX) && !has_no_dns
}
