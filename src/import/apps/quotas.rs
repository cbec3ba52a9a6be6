//! ResourceQuotas that limit how many pods a namespace can have.

use super::App;
use crate::import::gaps::{Gap, Topic};
use crate::import::kinds::Kind;
use crate::import::node::At;
use crate::import::objects::Object;
use crate::import::quantity::{mebibytes, millicores};
use crate::import::sheet::{Table, quoted};

/// What a hard limit counts.
#[derive(Clone, Copy, Debug)]
enum Counted {
    Pods,
    /// `cpu` or `memory`, of the containers' requests.
    Requests(&'static str),
    /// `cpu` or `memory`, of the containers' limits.
    Limits(&'static str),
}

impl Counted {
    /// Source: kubernetes `pkg/quota/v1/evaluator/core/pods.go`, `podResources`.
    fn of(key: &str) -> Option<Counted> {
        match key {
            "pods" | "count/pods" => Some(Counted::Pods),
            "cpu" | "requests.cpu" => Some(Counted::Requests("cpu")),
            "memory" | "requests.memory" => Some(Counted::Requests("memory")),
            "limits.cpu" => Some(Counted::Limits("cpu")),
            "limits.memory" => Some(Counted::Limits("memory")),
            _ => None,
        }
    }

    /// A quantity in pods, millicores or MiB.
    fn amount(self, at: At<'_>) -> Option<u64> {
        match self {
            // A count may have a suffix, such as `5k`; as CPU it is read in thousandths.
            Counted::Pods => at
                .whole()
                .and_then(|count| u64::try_from(count).ok())
                .or_else(|| at.text().and_then(millicores).map(|thousandths| u64::from(thousandths) / 1000)),
            Counted::Requests("cpu") | Counted::Limits("cpu") => at.text().and_then(millicores).map(u64::from),
            Counted::Requests(_) | Counted::Limits(_) => at.text().and_then(mebibytes).map(u64::from),
        }
    }

    fn used_by(self, app: &App<'_>) -> u64 {
        match self {
            Counted::Pods => 1,
            Counted::Requests(resource) => app
                .table
                .rows
                .iter()
                .find(|row| row.key == resource)
                .and_then(|row| row.value.parse().ok())
                .unwrap_or(0),
            Counted::Limits(resource) => {
                // A live pod has the limits that a LimitRange added to the template.
                let pod = app.pods.first().and_then(|pod| pod.at.key("spec")).unwrap_or(app.pod);
                let limit = |container: At<'_>| self.amount(container.get("resources.limits")?.key(resource)?);
                pod.list("containers").filter_map(limit).sum()
            }
        }
    }
}

/// The `[[resource_quota]]` tables, each with its namespace.
pub(in crate::import) fn tables<'a>(
    objects: &[Object<'a>],
    apps: &[App<'_>],
    gaps: &mut Vec<Gap>,
) -> Vec<(&'a str, Table)> {
    let mut tables = Vec::new();
    for quota in objects.iter().filter(|object| object.kind == Kind::Quota) {
        let apps: Vec<&App<'_>> = apps.iter().filter(|app| app.object.namespace == quota.namespace).collect();
        let is_scoped = quota.at.list("spec.scopes").next().is_some() || quota.at.get("spec.scopeSelector").is_some();
        for (key, at) in quota.at.get("spec.hard").into_iter().flat_map(At::entries).filter(|_| !apps.is_empty()) {
            let Some((counted, hard)) = Counted::of(key).and_then(|it| Some((it, it.amount(at)?))) else { continue };
            if is_scoped {
                let used = quota.at.get("status.used").and_then(|used| counted.amount(used.key(key)?));
                if used.unwrap_or(0) >= hard && hard > 0 {
                    let message = format!("{} is used up, and quotas with scopes are not simulated", quota.title());
                    let fix = "raise the quota, so that a replacement pod fits while the evicted pod terminates";
                    gaps.push(Gap::of(Topic::Field("scopes"), quota, message, fix).at(at.spot()));
                }
                continue;
            }
            let per_pod: Vec<String> =
                apps.iter().map(|app| format!("{} = {}", app.name, counted.used_by(app))).collect();
            let mut table = Table::new("[[resource_quota]]");
            table.taken("name", quoted(&format!("{}/{} ({key})", quota.namespace, quota.name)), quota.at.spot());
            table.taken("hard", hard, at.spot());
            table.taken("per_pod", format!("{{ {} }}", per_pod.join(", ")), quota.at.spot());
            tables.push((quota.namespace, table));
        }
    }
    tables
}
