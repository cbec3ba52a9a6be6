//! Rules for workloads that need another one to start, to stop or to change their leader.

use super::rule::{Fix, Property, rules};

const GUIDE: &str = "rollproof guide scenarios, \"Needs\"";

rules! {
    NeedDown "need-down" Outage {
        explanation: "Its pods wait for another workload, of which no pod serves.",
        fix: "keep a pod of the needed workload serving, or use storage and registries outside the cluster",
        source: GUIDE,
        remedy: Fix::Workload(|index, app| index.need_remedy(app)),
        keys: &["needs"],
        properties: &[Property::FixedInAnother],
    }
    NeedCycle "need-cycle" Outage {
        explanation: "Its replacement needs a workload that in turn waits for it, so neither comes back.",
        fix: "break the cycle with another storage class or registry, or keep a pod of one member serving",
        source: GUIDE,
        remedy: Fix::Workload(|index, app| index.need_remedy(app)),
        keys: &["needs"],
        properties: &[Property::FixedInAnother],
    }
}
