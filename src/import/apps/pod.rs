//! Imports a pod's resource requests, host networking and priority.

use super::lookup::Lookup;
use super::{App, Shape, mesh, requests};
use crate::import::kinds::Kind;
use crate::import::node::{At, Spot};
use crate::import::objects::Object;

/// Sets the workload's scenario keys that depend only on the pod spec: requests, host networking and priority.
pub(in crate::import) fn rows(app: &mut App<'_>, lookup: &Lookup<'_>) {
    requests::rows(app, lookup);
    network(app);
    priority(app, lookup);
    let own = || app.containers().filter(|container| !mesh::is_proxy(container));
    let others = own().count().saturating_sub(1);
    if let Some(second) = own().nth(1).filter(|_| app.shape != Shape::DaemonSet) {
        let reason = format!(
            "each pod is simulated as one process; its other containers ({others}) stop with the one that serves"
        );
        app.table.lose("containers", reason, second.spot());
    }
}

fn network(app: &mut App<'_>) {
    if let Some(at) = app.pod.get("hostNetwork").filter(|at| at.flag() == Some(true)) {
        app.table.taken("host_network", true, at.spot());
        return;
    }
    let ports = app.containers().flat_map(|container| container.list("ports"));
    let port = ports.filter_map(|port| port.key("hostPort")).find(|port| port.whole().is_some_and(|number| number > 0));
    if let Some(at) = port {
        app.table.taken("host_port", true, at.spot());
    }
}

/// Sets the pods' priority and preemption policy. Source of the system classes: kubernetes
/// `pkg/apis/scheduling/types.go`.
fn priority(app: &mut App<'_>, lookup: &Lookup<'_>) {
    let classes = || lookup.all("PriorityClass").filter(|object| object.kind == Kind::PriorityClass);
    let value = |class: &Object<'_>| class.at.get("value").and_then(At::whole).unwrap_or(0);
    let put = |app: &mut App<'_>, value: i64, spot: Spot| match u32::try_from(value) {
        Ok(0) => {}
        Ok(value) => app.table.taken("priority", value.min(2_000_001_000), spot),
        Err(_) => app.table.lose(
            "priorityClassName",
            "negative priorities are not supported, so the pods get priority 0",
            spot,
        ),
    };
    // Admission copies the class's policy to a pod that sets no preemption policy.
    let named = app.pod.text_at("priorityClassName").filter(|name| !name.is_empty());
    let class = classes().find(|class| named.map_or(class.at.is_set("globalDefault"), |name| class.name == name));
    let policy =
        class.and_then(|it| it.at.key("preemptionPolicy")).filter(|_| app.pod.key("preemptionPolicy").is_none());
    if let Some(at) = policy.filter(|at| at.text() == Some("Never")) {
        app.table.taken("preempts", false, at.spot());
    }
    let Some(at) = app.pod.get("priorityClassName").filter(|at| at.text() != Some("")) else {
        if let Some(class) = class {
            put(app, value(&class), class.at.spot());
        }
        return;
    };
    match at.text() {
        Some("system-cluster-critical") => app.table.taken("critical", true, at.spot()),
        Some("system-node-critical") => app.table.taken("priority", 2_000_001_000, at.spot()),
        Some(_) => match class {
            Some(class) => put(app, value(&class), at.spot()),
            None => app.table.lose(
                "priorityClassName",
                "the PriorityClass is not in the input, so the pods get priority 0",
                at.spot(),
            ),
        },
        None => {}
    }
}
