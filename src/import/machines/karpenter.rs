//! Karpenter: a NodePool says which machines there may be, not how many there are. Source: karpenter
//! `pkg/apis/v1/nodepool.go`.

use super::{Cluster, Pool, Strategy, Taint, count_or_share, pairs};
use crate::import::kinds::Kind;
use crate::import::naming::Names;
use crate::import::objects::{Object, labels};
use crate::import::sheet::{Known, Lost, Origin, Row, quoted};

pub(super) fn read(objects: &[Object<'_>]) -> Cluster {
    let mut cluster = Cluster::default();
    let mut names = Names::without(super::nodes::RESERVED);
    let mut rows: Vec<Row> = Vec::new();
    for object in objects.iter().filter(|object| object.kind == Kind::NodePool) {
        let at = object.at;
        let mut pool = Pool::new(&names.give(&[object.name]), Some(at.spot()));
        let mut all = pairs(labels(at, "spec.template.metadata.labels").into_iter());
        all.push(("karpenter.sh/nodepool".to_owned(), object.name.to_owned()));
        pool.labels = Some(all);
        pool.taints = Taint::all(at, "spec.template.spec.taints");
        if let Some(limits) = at.get("spec.limits") {
            let reason = "NodePool limits are ignored; a real upgrade waits if it needs more capacity than they allow"
                .to_owned();
            pool.lost.push(Lost { field: "spec.limits".to_owned(), reason, spot: limits.spot() });
        }
        cluster.pools.push(pool);
        let budget = at.list("spec.disruption.budgets").filter(|budget| budget.key("schedule").is_none());
        let budget = budget.filter_map(|budget| budget.key("nodes")).next();
        let value = budget.and_then(|at| Some(("budget", count_or_share(at)?, at)));
        let grace = at.get("spec.template.spec.terminationGracePeriod");
        let grace = grace.and_then(|at| Some(("termination_grace_period", quoted(at.text()?), at)));
        for (key, value, at) in value.into_iter().chain(grace) {
            if !rows.iter().any(|row| row.key == key) {
                rows.push(Row { key: key.to_owned(), value, origin: Origin::Taken(at.spot()) });
            }
        }
    }
    if !cluster.pools.is_empty() {
        let name = Known::guessed("karpenter-drift", "the input contains a Karpenter NodePool");
        cluster.strategy = Some(Strategy { name, rows });
    }
    cluster
}
