//! PodDisruptionBudgets: an app's own, one over several apps, and those whose pods an operator makes.

use super::App;
use super::operated::is_meant;
use crate::import::kinds::Kind;
use crate::import::machines::count_or_share;
use crate::import::naming::Names;
use crate::import::node::At;
use crate::import::objects::Object;
use crate::import::selector::Selector;
use crate::import::sheet::{Lost, Table, quoted};

fn selector(budget: &Object<'_>) -> Selector {
    budget.at.get("spec.selector").map(Selector::of).unwrap_or_default()
}

/// An empty selector means all pods of the namespace, in v1beta1 none. Source: kubernetes
/// `staging/src/k8s.io/api/policy/v1/types.go`, PodDisruptionBudgetSpec.
fn selects(budget: &Object<'_>, app: &App<'_>, selector: &Selector) -> bool {
    let none = selector.is_empty() && budget.api.ends_with("v1beta1");
    if none || app.object.namespace != budget.namespace {
        return false;
    }
    if app.object.kind == Kind::Other { is_meant(selector, app) } else { selector.fits(&app.labels) }
}

/// Sets `pdb` of apps, and gives the tables of `[[budget]]`.
pub(in crate::import) fn rows<'a>(apps: &mut [App<'a>], objects: &[Object<'a>], lost: &mut Vec<Lost>) -> Vec<Table> {
    let mut tables = Vec::new();
    let taken: Vec<String> = apps.iter().map(|app| app.name.clone()).collect();
    let mut names = Names::without(&taken.iter().map(String::as_str).collect::<Vec<_>>());
    for budget in objects.iter().filter(|object| object.kind == Kind::Budget) {
        let selector = selector(budget);
        let chosen: Vec<usize> = (0..apps.len()).filter(|index| selects(budget, &apps[*index], &selector)).collect();
        let spot = budget.at.spot();
        let Some((key, at)) = rule(budget.at) else {
            let reason = format!("`{}` has no valid minAvailable or maxUnavailable", budget.name);
            lost.push(Lost { field: "PodDisruptionBudget".to_owned(), reason, spot });
            continue;
        };
        let value = count_or_share(at).unwrap_or_default();
        let policy = budget.at.text_at("spec.unhealthyPodEvictionPolicy").filter(|policy| *policy == "AlwaysAllow");
        match chosen.as_slice() {
            [] => {
                let reason =
                    format!("`{}` selects no pods in the input; include its workload or the live pods", budget.name);
                lost.push(Lost { field: "PodDisruptionBudget".to_owned(), reason, spot });
            }
            [only] if !apps[*only].table.has("pdb") => {
                let always = policy.map_or(String::new(), |policy| format!(", unhealthy_pod_eviction = \"{policy}\""));
                apps[*only].budget = Some(*budget);
                apps[*only].table.taken("pdb", format!("{{ {key} = {value}{always} }}"), at.spot());
            }
            several => {
                let mut table = Table::new("[[budget]]");
                let list: Vec<String> = several.iter().map(|index| quoted(&apps[*index].name)).collect();
                table.taken("name", quoted(&names.give(&[budget.name, &format!("{}-budget", budget.name)])), spot);
                table.taken("apps", format!("[{}]", list.join(", ")), spot);
                table.taken(key, value, at.spot());
                if let Some(policy) = policy {
                    table.taken("unhealthy_pod_eviction", quoted(policy), spot);
                }
                tables.push(table);
            }
        }
    }
    tables
}

fn rule(at: At<'_>) -> Option<(&'static str, At<'_>)> {
    let fields = [("min_available", "spec.minAvailable"), ("max_unavailable", "spec.maxUnavailable")];
    fields
        .into_iter()
        .find_map(|(key, path)| at.get(path).filter(|at| count_or_share(*at).is_some()).map(|at| (key, at)))
}
