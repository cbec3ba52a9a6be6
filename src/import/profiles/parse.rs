//! Parses a product profile, and reports all its errors at once.

use super::creates::OperatorCreatedObjectsRule;
use super::matcher::WorkloadMatcher;
use super::mesh::ServiceMesh;
use super::needs::NeedRule;
use super::network::{L2AnnouncerAndGatewayApiSettings, WorkloadNetworkSettings, parse_table};
use super::operator_rule::ReplicationAndOperatorRule;
use super::proxy::Routing;
use super::query::ObjectQuery;
use super::{ProductProfile, ProfileWorkloadRule};
use crate::base::Collect;
use crate::config::{Diagnostics, FileKind, Reader, SourceId, Sources};

const PROFILE_SCHEMA_VERSION: u32 = 1;
const PROFILE: FileKind = FileKind {
    name: "a profile",
    tables: &["workload", "creates", "mesh", "routing", "gateway", "l2", "need"],
    help: "pass a TOML file as described in `rollproof guide profiles`",
};

/// Parses a profile from the file `id`. The result is valid only if no error was reported to `problems`.
pub(super) fn parse_profile_toml(sources: &Sources, id: SourceId, problems: &Diagnostics) -> Option<ProductProfile> {
    let root = PROFILE.parse(sources, id, problems)?;
    let mut reader = Reader::new(&root, problems);
    let _ = reader.optional("schema").u32(PROFILE_SCHEMA_VERSION..=PROFILE_SCHEMA_VERSION);
    let name = reader.required("name").name().unwrap_or_default();
    let product = reader.optional("product").string().unwrap_or(name);
    // The keys `version` and `sources` are notes for readers of the TOML file, so check their types and discard them.
    let _ = (reader.optional("version").string(), reader.optional("sources").names());
    let reads = ObjectQuery::parse_all(&reader.optional("reads"));
    let creates = reader.optional("creates").tables();
    let creates = creates.into_iter().map(|it| OperatorCreatedObjectsRule::parse(it, sources)).collect_vec();
    let network = L2AnnouncerAndGatewayApiSettings::parse(&mut reader);
    let mesh = parse_table(&reader.optional("mesh"), ServiceMesh::parse);
    let routing = parse_table(&reader.optional("routing"), Routing::parse);
    let needs = reader.optional("need").tables().into_iter().map(NeedRule::parse).collect_vec();
    let needs_workload = creates.is_empty() && needs.is_empty() && network.is_empty() && mesh.is_none();
    let workloads = if needs_workload { reader.required("workload") } else { reader.optional("workload") };
    let workloads = workloads.tables().into_iter().map(|it| parse_workload_rule(it, product)).collect_vec();
    reader.finish();
    Some(ProductProfile {
        file: sources.get(id).map(|source| source.name.clone()).unwrap_or_default(),
        name: name.to_owned(),
        product_name: product.to_owned(),
        extra_resource_queries: reads,
        creation_rules: creates,
        workload_rules: workloads,
        needs,
        network,
        mesh,
        routing,
    })
}

fn parse_workload_rule(mut reader: Reader<'_>, product: &str) -> ProfileWorkloadRule {
    let rule = ProfileWorkloadRule {
        matchers: WorkloadMatcher::parse_alternatives(&reader.required("match")),
        operator: ReplicationAndOperatorRule::parse(&mut reader),
        network: WorkloadNetworkSettings::parse(&mut reader, product),
    };
    reader.finish();
    rule
}
