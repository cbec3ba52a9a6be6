//! Imports a workload's update strategy into `[app.NAME.rollout]`.

use super::{App, Shape};
use crate::import::machines::count_or_share;
use crate::import::node::{At, Spot};
use crate::import::sheet::seconds;

pub(in crate::import) fn rows(app: &mut App<'_>) {
    let spec = app.object.at.key("spec");
    let at = |path: &str| spec.and_then(|spec| spec.get(path));
    let mut parts: Vec<(String, Spot)> = Vec::new();
    let mut add = |key: &str, value: Option<String>, at: Option<At<'_>>| {
        if let (Some(value), Some(at)) = (value, at) {
            parts.push((format!("{key} = {value}"), at.spot()));
        }
    };
    let share = |at: Option<At<'_>>| at.and_then(count_or_share);
    let time = |at: Option<At<'_>>| at.and_then(At::whole).and_then(|count| u64::try_from(count).ok()).map(seconds);
    let word = |at: Option<At<'_>>, known: &[&str]| {
        at.and_then(At::text).filter(|text| known.contains(text)).map(|text| format!("\"{text}\""))
    };
    match app.shape {
        Shape::Deployment => {
            let (kind, surge) = (at("strategy.type"), at("strategy.rollingUpdate.maxSurge"));
            let unavailable = at("strategy.rollingUpdate.maxUnavailable");
            add("type", word(kind, &["Recreate"]), kind);
            add("max_surge", share(surge), surge);
            add("max_unavailable", share(unavailable), unavailable);
            add("progress_deadline", time(at("progressDeadlineSeconds")), at("progressDeadlineSeconds"));
        }
        Shape::StatefulSet => {
            let (kind, partition) = (at("updateStrategy.type"), at("updateStrategy.rollingUpdate.partition"));
            add("type", word(kind, &["OnDelete"]), kind);
            add("partition", partition.and_then(At::whole).map(|count| count.max(0).to_string()), partition);
        }
        Shape::DaemonSet => {
            let (kind, surge) = (at("updateStrategy.type"), at("updateStrategy.rollingUpdate.maxSurge"));
            let unavailable = at("updateStrategy.rollingUpdate.maxUnavailable");
            add("type", word(kind, &["OnDelete"]), kind);
            add("max_unavailable", share(unavailable), unavailable);
            add("max_surge", share(surge), surge);
        }
        Shape::Job | Shape::Pod => return,
    }
    // Skip 0: it is the default, and live objects include it explicitly.
    let ready = at("minReadySeconds").filter(|at| at.whole() != Some(0));
    add("min_ready", time(ready), ready);
    if let Some((_, spot)) = parts.first() {
        let all: Vec<&str> = parts.iter().map(|(part, _)| part.as_str()).collect();
        app.table.taken("rollout", format!("{{ {} }}", all.join(", ")), *spot);
    }
    if let Some(parallel) =
        at("podManagementPolicy").filter(|at| at.text() == Some("Parallel") && app.shape == Shape::StatefulSet)
    {
        app.table.taken("pod_management", "\"Parallel\"", parallel.spot());
    }
}
