//! Reads Karpenter's NodePools. They define which nodes may exist and how they are replaced, but not how many there
//! are.
//!
//! Source: karpenter `pkg/apis/v1/nodepool.go`.

use std::collections::BTreeMap;

use super::upgrade_tools::{EKS_AUTO_STRATEGY_NAME, KARPENTER_STRATEGY_NAME, toml_duration};
use super::{Cluster, NodePool, Taint, UpgradeTool, karpenter_budgets, to_owned_pairs};
use crate::base::Collect;
use crate::import::objects::kinds::Kind;
use crate::import::objects::{Object, labels_at};
use crate::import::output::{UniqueNameAllocator, UnsupportedField};
use crate::import::syntax::quantity::{CpuAndMemory, parse_millicores_and_mib};
use crate::import::syntax::tree::YamlRef;

/// Adds a node pool for each NodePool, unless the pools were already derived from live Nodes.
pub(super) fn add_karpenter_node_pools(cluster: &mut Cluster, objects: &[Object<'_>]) {
    if cluster.pools.iter().any(|pool| !pool.nodes.is_empty()) {
        return;
    }
    let taken = cluster.pools.iter().map(|pool| pool.name.as_str());
    let mut names = UniqueNameAllocator::with_reserved(
        &taken.chain(super::nodes::RESERVED_NODE_POOL_NAMES.iter().copied()).collect_vec(),
    );
    for object in objects.iter().filter(|object| object.kind == Kind::KarpenterNodePool) {
        let at = object.yaml;
        let tool = match at.text_at("spec.template.spec.nodeClassRef.group") {
            Some("eks.amazonaws.com") => {
                UpgradeTool::from_assumed_name(EKS_AUTO_STRATEGY_NAME, "the NodePool has an EKS Auto Mode NodeClass")
            }
            Some(_) | None => {
                UpgradeTool::from_assumed_name(KARPENTER_STRATEGY_NAME, "the input contains a Karpenter NodePool")
            }
        };
        let mut pool = NodePool::from_definition(object.name, at.location(), tool, &mut names);
        let mut all = to_owned_pairs(labels_at(at, "spec.template.metadata.labels").into_iter());
        all.push(("karpenter.sh/nodepool".to_owned(), object.name.to_owned()));
        pool.labels = Some(all);
        pool.taints = Taint::read_list(at, "spec.template.spec.taints");
        cluster.pools.push(pool);
    }
}

/// Applies each NodePool's disruption settings to the node pools derived from it, which must already have their node
/// counts. One NodePool can yield several pools, because live nodes are also grouped by the labels that pods select.
pub(crate) fn apply_node_pool_settings(pools: &mut [NodePool], objects: &[Object<'_>]) {
    let definitions = objects.iter().filter(|object| object.kind == Kind::KarpenterNodePool);
    let definitions = definitions.map(|object| (object.name, object.yaml)).collect_map();
    let mut by_name: BTreeMap<String, Vec<&mut NodePool>> = BTreeMap::new();
    let is_karpenter = |tool: Option<&str>| matches!(tool, Some(KARPENTER_STRATEGY_NAME | EKS_AUTO_STRATEGY_NAME));
    for pool in pools.iter_mut().filter(|pool| is_karpenter(pool.upgrade_tool_name())) {
        by_name.entry(pool.node_group_name.clone().unwrap_or_default()).or_default().push(pool);
    }
    for (name, mut parts) in by_name {
        let definition = definitions.get(name.as_str()).copied();
        let nodes = parts.iter().filter_map(|pool| pool.count.as_ref()).map(|count| count.value).sum();
        let budgets = karpenter_budgets::read_disruption_budgets(definition, nodes, parts.len() > 1);
        let limits = definition.and_then(|at| at.get("spec.limits"));
        let limits = limits.filter(|limits| karpenter_limits_may_block_new_node(*limits, &parts));
        for pool in &mut parts {
            pool.upgrade_tool.iter_mut().for_each(|tool| tool.setting_lines.clone_from(&budgets.lines));
            let grace = definition.and_then(|at| at.get("spec.template.spec.terminationGracePeriod"));
            pool.add_upgrade_tool_setting("termination_grace_period", grace, toml_duration);
        }
        let Some(first) = parts.first_mut() else { continue };
        for setting in budgets.unsupported_fields {
            let fix = "check that the budget lets Karpenter replace nodes during the upgrade";
            first.report_unsimulated_setting(setting, fix);
        }
        let reason = "NodePool limits are ignored; a real upgrade waits if it needs more capacity than they allow";
        match limits.map(|at| UnsupportedField::new("spec.limits", reason, at.location())) {
            // With real Nodes in the input, report the NodePool's `limits` as a risk that could stall the upgrade.
            // Without them the node count is a guess, so only note that `limits` is ignored.
            Some(setting) if !first.nodes.is_empty() => {
                let fix = "raise the limits, or check that they leave room for replacement nodes";
                first.report_unsimulated_setting(setting, fix);
            }
            setting => first.unsupported_fields.extend(setting),
        }
    }
}

/// Whether a Karpenter NodePool's `limits` could prevent the launch of a replacement node. False if it limits only CPU
/// and memory, to at least twice the capacity of its current nodes.
fn karpenter_limits_may_block_new_node(limits: YamlRef<'_>, pools: &[&mut NodePool]) -> bool {
    let CpuAndMemory { millicores: cpu, memory_mib: memory } = parse_millicores_and_mib(Some(limits));
    let needed = |size: fn(&NodePool) -> Option<u32>| -> u64 {
        let of_pool = |pool: &NodePool| Some(2 * u64::from(pool.count.as_ref()?.value) * u64::from(size(pool)?));
        pools.iter().filter_map(|pool| of_pool(pool)).sum()
    };
    limits.map_entries().count() > cpu.iter().chain(&memory).count()
        || cpu.is_some_and(|limit| u64::from(limit) < needed(|pool| Some(pool.cpu.as_ref()?.value)))
        || memory.is_some_and(|limit| u64::from(limit) < needed(|pool| Some(pool.memory.as_ref()?.value)))
}
