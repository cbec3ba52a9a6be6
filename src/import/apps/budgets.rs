//! PodDisruptionBudgets: those of one workload, those that span several, and those for an operator's pods.

use super::operated::is_meant;
use super::{App, Selection};
use crate::import::kinds::Kind;
use crate::import::machines::count_or_share;
use crate::import::naming::Names;
use crate::import::node::At;
use crate::import::objects::Object;
use crate::import::selector::Selector;
use crate::import::sheet::{Lost, Origin, Table, quoted};

const MIN_AVAILABLE: &str = "min_available";
const MAX_UNAVAILABLE: &str = "max_unavailable";

/// What a PodDisruptionBudget requires, as a key and value of a scenario.
#[derive(Clone, Debug)]
struct Rule {
    key: &'static str,
    value: String,
    origin: Origin,
}

impl Rule {
    /// The error completes a sentence about the PodDisruptionBudget.
    fn of(budget: &Object<'_>) -> Result<Rule, &'static str> {
        let (key, at) = match (budget.at.get("spec.minAvailable"), budget.at.get("spec.maxUnavailable")) {
            (Some(_), Some(_)) => {
                return Err("sets both minAvailable and maxUnavailable, which the API server rejects");
            }
            (Some(at), None) => (MIN_AVAILABLE, at),
            (None, Some(at)) => (MAX_UNAVAILABLE, at),
            // The API server accepts this, and then allows no disruptions. Measured on Kubernetes 1.34.3.
            (None, None) => {
                return Ok(Rule {
                    key: MAX_UNAVAILABLE,
                    value: "0".to_owned(),
                    origin: Origin::Taken(budget.at.spot()),
                });
            }
        };
        let value = count_or_share(at).ok_or("has no valid minAvailable or maxUnavailable")?;
        Ok(Rule { key, value, origin: Origin::Taken(at.spot()) })
    }

    /// The rule for a whole workload that allows as many evictions as this one allows among `selected` of its pods.
    fn for_part(self, selected: usize) -> Rule {
        match self.value.parse::<usize>() {
            Ok(least) if self.key == MIN_AVAILABLE => Rule {
                key: MAX_UNAVAILABLE,
                value: selected.saturating_sub(least).to_string(),
                origin: Origin::guess(format!(
                    "the PodDisruptionBudget requires {least} of the {selected} pods it selects"
                )),
            },
            Ok(_) | Err(_) => self,
        }
    }
}

/// The workloads whose pods a PodDisruptionBudget selects, by index.
///
/// A missing selector selects no pods. An empty one selects all pods in the namespace, except in `policy/v1beta1`.
/// Source: kubernetes `staging/src/k8s.io/api/policy/v1/types.go`, `PodDisruptionBudgetSpec`.
fn selected(budget: &Object<'_>, apps: &[App<'_>]) -> Vec<(usize, Selection)> {
    let selector = budget.at.get("spec.selector").map(Selector::of);
    let Some(selector) = selector.filter(|it| !(it.is_empty() && budget.api.ends_with("v1beta1"))) else {
        return Vec::new();
    };
    let selection = |app: &App<'_>| {
        let is_operated = app.object.kind == Kind::Other && app.object.namespace == budget.namespace;
        match is_operated && is_meant(&selector, app) {
            true => Selection::All,
            false => app.selection(budget.namespace, &selector),
        }
    };
    apps.iter().map(selection).enumerate().filter(|(_, selection)| *selection != Selection::None).collect()
}

/// Sets the workloads' `pdb`, and returns the `[[budget]]` tables.
pub(in crate::import) fn rows<'a>(apps: &mut [App<'a>], objects: &[Object<'a>], lost: &mut Vec<Lost>) -> Vec<Table> {
    let mut tables = Vec::new();
    let mut names = Names::without(&apps.iter().map(|app| app.name.as_str()).collect::<Vec<_>>());
    for budget in objects.iter().filter(|object| object.kind == Kind::Budget) {
        let (chosen, spot) = (selected(budget, apps), budget.at.spot());
        let rule = match (Rule::of(budget), chosen.as_slice()) {
            (Ok(_), []) if budget.at.get("spec.selector").is_none() => Err("has no selector, so it protects no pods"),
            (Ok(_), []) => Err("selects no pods in the input; include its workload or the live pods"),
            // An operator relabels its pods during a drain, and a scenario has no budgets for parts of a workload.
            (Ok(_), [(index, Selection::Some(_))]) if budget.owner().is_some() || apps[*index].table.has("pdb") => {
                Err("selects only some of its workload's pods")
            }
            (Ok(rule), [(_, Selection::Some(count))]) => Ok(rule.for_part(*count)),
            (rule, _) => rule,
        };
        let Rule { key, value, origin } = match rule {
            Ok(rule) => rule,
            Err(problem) => {
                let reason = format!("`{}` {problem}", budget.name);
                lost.push(Lost { field: "PodDisruptionBudget".to_owned(), reason, spot });
                continue;
            }
        };
        let policy = budget.at.text_at("spec.unhealthyPodEvictionPolicy").filter(|policy| *policy == "AlwaysAllow");
        match chosen.as_slice() {
            [(only, _)] if !apps[*only].table.has("pdb") => {
                let always = policy.map_or(String::new(), |policy| format!(", unhealthy_pod_eviction = \"{policy}\""));
                apps[*only].budget = Some(*budget);
                apps[*only].table.row("pdb", format!("{{ {key} = {value}{always} }}"), origin);
            }
            several => {
                let mut table = Table::new("[[budget]]");
                let list: Vec<String> = several.iter().map(|(index, _)| quoted(&apps[*index].name)).collect();
                table.taken("name", quoted(&names.give(&[budget.name, &format!("{}-budget", budget.name)])), spot);
                table.taken("apps", format!("[{}]", list.join(", ")), spot);
                table.row(key, value, origin);
                if let Some(policy) = policy {
                    table.taken("unhealthy_pod_eviction", quoted(policy), spot);
                }
                tables.push(table);
            }
        }
    }
    tables
}

/// Whether the workload has several replicas and its own PodDisruptionBudget keeps at least one of them Ready.
pub(super) fn keeps_a_pod(app: &App<'_>) -> bool {
    let replicas = u64::from(app.replicas.value);
    // The disruption controller rounds a percentage up.
    let pods = |at: At<'_>| match at.text()?.strip_suffix('%') {
        Some(percent) => Some((percent.parse::<u64>().ok()? * replicas).div_ceil(100)),
        None => u64::try_from(at.whole()?).ok(),
    };
    let keeps = |budget: Object<'_>| {
        let bound = |path| budget.at.get(path).and_then(pods);
        bound("spec.minAvailable") > Some(0) || bound("spec.maxUnavailable").is_some_and(|most| most < replicas)
    };
    replicas > 1 && app.budget.is_some_and(keeps)
}
