//! Suggests lines for a facts file (`--facts`), in which the user states real values that the manifests do not give.

use super::wording::workload_name_prefix;
use crate::config::printed::printed_key;
use crate::scenario::Scenario;
use crate::scenario::guesses::{Guess, Row, Subject};
use crate::sim::caveats::Assumption;
use crate::world::ids::AppId;
use crate::world::spec::ClientPlacement;

/// The lines that the user can put in a `--facts` file to replace `assumption` for its first affected workload. `None`
/// if a facts file cannot state this kind of value, or if the workload was not imported from manifests.
pub(super) fn example_toml(scenario: &Scenario, row: &Row, assumption: &Assumption) -> Option<String> {
    let comment = row.fact?;
    let lines = || assumption.values.iter().map(|(key, value)| format!("\n{key} = {value}")).collect::<String>();
    if row.subject == Subject::Strategy {
        return Some(format!("[cluster]\nstrategy = {}  # {comment}", assumption.values.get("name")?));
    } else if row.subject == Subject::Pool {
        return Some(format!("[pool.{}]{}  # {comment}", printed_key(assumption.of.first()?), lines()));
    }
    let (mut key, value) = row.example.or_else(|| Some((row.keys[0], assumption.values.get(row.keys[0])?.as_str())))?;
    let subject = assumption.culprits.first().or(assumption.of.first())?;
    let app = scenario.spec.apps.ids().find(|app| scenario.spec.apps[*app].name == workload_name_prefix(subject))?;
    let mut header = format!("workload.{}", workload_key_in_facts_file(scenario, app)?);
    // A `--facts` file lists a request rate per caller (`callers.NAME`). All other values go in the workload's own
    // table.
    let caller = caller_of(scenario, app, subject);
    if let Some(caller) = caller.filter(|_| row.guess == Guess::RequestRate) {
        header += &format!(".callers.{}", workload_key_in_facts_file(scenario, caller)?);
    }
    if let Subject::Nested(table) = row.subject {
        header += &format!(".{table}");
    } else if let Some((table, inner)) = key.split_once('.') {
        header += &format!(".{table}");
        key = inner;
    }
    if let Some((_, container)) = subject.split_once('/').filter(|_| row.subject == Subject::Container) {
        header += &format!(".container.{}", printed_key(container));
    }
    Some(format!("[{header}]\n{key} = {value}  # {comment}"))
}

/// The workload that sends requests to `app` for the client group `client_group_path` (`WORKLOAD/GROUP`), if there is
/// one.
fn caller_of(scenario: &Scenario, app: AppId, client_group_path: &str) -> Option<AppId> {
    let (_, name) = client_group_path.split_once('/')?;
    let group = scenario.spec.groups.iter().find(|group| group.app == app && group.name == name)?;
    let ClientPlacement::App(caller) = group.place else { return None };
    Some(caller)
}

/// Returns the name that identifies a workload in a `--facts` file: its namespace and name. The Kubernetes kind is
/// added only if another workload has the same namespace and name. `None` if the workload has no namespace.
fn workload_key_in_facts_file(scenario: &Scenario, app: AppId) -> Option<String> {
    let object = scenario.workload_object_name(app);
    object.namespace.as_ref()?;
    let layout = &scenario.ext.layout;
    let others = scenario.spec.apps.ids().filter(|other| layout.owner(*other) != layout.owner(app));
    let others = others.map(|other| scenario.workload_object_name(other));
    let is_ambiguous = others.filter(|other| other.name == object.name).any(|it| it.namespace == object.namespace);
    Some(printed_key(&if is_ambiguous { object.to_string() } else { object.qualified() }))
}
