//! Caches node feasibility and scores, excluding topology spread, for each class of pods with the same requests and
//! node constraints. Only changed nodes are rescored.

use std::collections::BTreeMap;

use super::record::{Machine, Record, excludes, short_of};
use super::scores::Scores;
use crate::base::id_set::{WORD, bit_of};
use crate::base::{Id, IdSet, IdVec};
use crate::world::ids::{AppId, NodeId};
use crate::world::messages::effects::Ctx;
use crate::world::spec::AppSpec;

/// Maximum score of one plugin. Source: `framework.MaxNodeScore`.
pub(super) const SCORE_MAX: i64 = 100;
/// Number of nodes that debug builds rescore for each pod to verify the cache. Larger clusters are checked in rotation.
const CHECKED: usize = 64;

/// Workloads grouped into classes by their pods' resource requests and node constraints.
#[derive(Clone, Debug)]
pub(super) struct Classes {
    classes: Vec<Class>,
    of_app: IdVec<AppId, usize>,
    /// Weight of the score that favours nodes without a PreferNoSchedule taint.
    taint_weight: i32,
    /// Counts calls to `look`, to rotate the nodes that debug builds verify.
    looks: usize,
}

/// Cached node feasibility and scores for one class of equivalent pods.
#[derive(Clone, Debug, Default)]
pub(super) struct Class {
    /// Each node's score with one more pod of this class, in blocks of 64 nodes.
    scores: Vec<Scores>,
    /// Nodes that changed since they were scored. `is_stale` holds the same nodes as a set.
    stale: Vec<NodeId>,
    is_stale: IdSet<NodeId>,
}

impl Classes {
    /// Groups the scenario's workloads into classes. No node is scored yet.
    pub(super) fn new(ctx: &Ctx<'_>, taint_weight: i32) -> Classes {
        let mut known = BTreeMap::new();
        let mut of_app = IdVec::new();
        for (id, app) in ctx.spec.apps.entries() {
            let AppSpec { cpu, memory, pool, more_pools, .. } = app;
            let (key, next) = ((cpu, memory, pool, more_pools, ctx.store.layout().app(id).class), known.len());
            of_app.push(*known.entry(key).or_insert(next));
        }
        let classes = vec![Class::default(); known.len()];
        Classes { classes, of_app, taint_weight, looks: 0 }
    }

    /// Marks a node's score as stale in every class.
    pub(super) fn node_changed(&mut self, node: NodeId) {
        for class in self.classes.iter_mut().filter(|class| !class.is_stale.contains(node)) {
            class.is_stale.set(node, true);
            class.stale.push(node);
        }
    }

    /// The node feasibility and scores for a workload's pods, as of the last `look`.
    pub(super) fn of(&self, app: AppId) -> &Class {
        &self.classes[self.of_app[app]]
    }

    /// Rescores the stale nodes of a workload's class.
    pub(super) fn look(&mut self, app: AppId, nodes: &[Record], machines: &IdVec<NodeId, Machine>, ctx: &Ctx<'_>) {
        let (asked, layout) = (&ctx.spec.apps[app], ctx.store.layout());
        let anew = |node: NodeId| {
            let record = Some(&nodes[node.index()]).filter(|record| record.exists)?;
            let machine = &machines[node];
            if excludes(ctx.spec, layout, app, record, machine).or_else(|| short_of(asked, record, machine)).is_some() {
                return None;
            }
            // Fewer PreferNoSchedule taints are better: `tainttoleration.go`, normalised in reverse.
            let untainted = i32::from(!record.avoided) * SCORE_MAX as i32 * self.taint_weight;
            Some(score(asked, record, machine) + untainted)
        };
        let class = &mut self.classes[self.of_app[app]];
        class.scores.resize_with(nodes.len().div_ceil(WORD), Scores::default);
        for node in class.stale.drain(..) {
            let (word, bit) = bit_of(node);
            class.scores[word].set(bit, anew(node));
            class.is_stale.set(node, false);
        }
        if cfg!(debug_assertions) {
            self.looks += 1;
            let from = self.looks % nodes.len().div_ceil(CHECKED).max(1) * CHECKED;
            for node in (from..nodes.len()).take(CHECKED).map(NodeId::from_index) {
                let (word, bit) = bit_of(node);
                assert_eq!(
                    class.scores[word].get(bit),
                    anew(node),
                    "the simulated scheduler's cached score for a node is out of date"
                );
            }
        }
    }
}

impl Class {
    /// The scores of the 64 nodes in block `word`.
    pub(super) fn scores(&self, word: usize) -> &Scores {
        &self.scores[word]
    }
}

/// The resource score of a node with one more pod of this workload.
fn score(app: &AppSpec, record: &Record, machine: &Machine) -> i32 {
    let of_cpu = (i64::from(record.cpu + app.cpu), i64::from(machine.capacity.cpu));
    let of_memory = (i64::from(record.memory + app.memory), i64::from(machine.capacity.memory));
    ((free_share(of_cpu) + free_share(of_memory)) / 2 + balance(of_cpu, of_memory)) as i32
}

/// Source: `noderesources/least_allocated.go`.
fn free_share((requested, capacity): (i64, i64)) -> i64 {
    if capacity == 0 || requested > capacity { 0 } else { (capacity - requested) * SCORE_MAX / capacity }
}

/// Scores 100 if CPU and memory utilisation are equal, minus their difference in percentage points, rounded up. Source:
/// `noderesources/balanced_allocation.go`.
fn balance((cpu, cpus): (i64, i64), (memory, memories): (i64, i64)) -> i64 {
    if cpu >= cpus || memory >= memories {
        return 0;
    }
    let difference = (cpu * memories - memory * cpus).abs();
    let whole = cpus * memories;
    (whole - difference) * SCORE_MAX / whole
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_even_use_of_cpu_and_memory_scores_full() {
        assert_eq!(balance((1000, 4000), (4096, 16_384)), 100);
        assert_eq!(balance((2000, 4000), (0, 16_384)), 50);
        assert_eq!(balance((4000, 4000), (0, 16_384)), 0);
        assert_eq!(free_share((1000, 4000)), 75);
    }
}
