//! Pods that ask for the same: which nodes have room for one more, and what they score with it but for spread. Looked up
//! again where a node has changed.

use std::collections::BTreeMap;

use super::record::{Machine, Record, excludes, short_of};
use super::scores::Scores;
use crate::base::id_set::{WORD, bit_of};
use crate::base::{Id, IdSet, IdVec};
use crate::world::ids::{AppId, NodeId};
use crate::world::messages::effects::Ctx;
use crate::world::spec::AppSpec;

/// A score of one plugin. Source: `framework.MaxNodeScore`.
pub(super) const SCORE_MAX: i64 = 100;
/// Nodes that debug builds look up anew for every pod, to compare: all of a small cluster, of a large one these in turn.
const CHECKED: usize = 64;

/// Apps by what their pods ask for.
#[derive(Clone, Debug)]
pub(super) struct Classes {
    classes: Vec<Class>,
    of_app: IdVec<AppId, usize>,
    /// Weight of the score for nodes that are no better avoided.
    taint_weight: i32,
    /// Counts the looks, for whose turn it is to be compared.
    looks: usize,
}

/// What all nodes are to pods that ask for the same.
#[derive(Clone, Debug, Default)]
pub(super) struct Class {
    /// By word of nodes: what they score with such a pod more.
    scores: Vec<Scores>,
    /// Nodes that have changed since they were scored, and the same as a set.
    stale: Vec<NodeId>,
    is_stale: IdSet<NodeId>,
}

impl Classes {
    /// Of these apps, no node known yet.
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

    /// A node is another than it was.
    pub(super) fn node_changed(&mut self, node: NodeId) {
        for class in self.classes.iter_mut().filter(|class| !class.is_stale.contains(node)) {
            class.is_stale.set(node, true);
            class.stale.push(node);
        }
    }

    /// What all nodes were to an app's pods when that was last looked up.
    pub(super) fn of(&self, app: AppId) -> &Class {
        &self.classes[self.of_app[app]]
    }

    /// Looks up what all nodes are to an app's pods now.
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
    /// What the nodes of a word score.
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

/// 100 where CPU and memory are used to the same share, in whole percents of the difference rounded up.
/// Source: `noderesources/balanced_allocation.go`.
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
