//! Imports PodDisruptionBudgets, whether they select one workload, several, or an operator's pods.

use super::job_pods::{JobPodIndex, JobPods};
use super::label_index::WorkloadLabelIndex;
use super::operator_workloads::targets_resource;
use super::pdb_jobs::{cron_job_gap, running_job_gap, set_pdb_jobs};
use super::{App, SelectedPodCount};
use crate::base::{Collect, IntOrPercent};
use crate::config::Value;
use crate::config::selector::Selector;
use crate::import::objects::Object;
use crate::import::objects::kinds::Kind;
use crate::import::objects::lookup::ObjectIndex;
use crate::import::output::gaps::{UnsimulatedInput, UnsimulatedInputKind};
use crate::import::output::naming::UniqueNameAllocator;
use crate::import::output::tables::{Header, LineValue, Origin, ScenarioTable, toml_int_or_percent, toml_table};
use crate::import::profiles::ProductProfiles;
use crate::import::syntax::tree::YamlRef;
use crate::scenario::guesses::row::Guess;
use crate::world::spec::app::PdbRule;

const MIN_AVAILABLE_KEY: &str = "min_available";
const MAX_UNAVAILABLE_KEY: &str = "max_unavailable";

/// A PodDisruptionBudget's `minAvailable` or `maxUnavailable`, as a TOML key and value for the scenario file.
#[derive(Clone, Debug)]
struct PdbLimit {
    key: &'static str,
    value: LineValue,
    origin: Origin,
}

impl PdbLimit {
    /// Reads a PodDisruptionBudget's `minAvailable` or `maxUnavailable`. The error is a phrase about the PDB, such as
    /// "sets both minAvailable and maxUnavailable".
    fn from_pdb(pdb: &Object<'_>) -> Result<PdbLimit, &'static str> {
        let (key, at) = match (pdb.yaml.get("spec.minAvailable"), pdb.yaml.get("spec.maxUnavailable")) {
            (Some(_), Some(_)) => {
                return Err("sets both minAvailable and maxUnavailable, which the API server rejects");
            }
            (Some(at), None) => (MIN_AVAILABLE_KEY, at),
            (None, Some(at)) => (MAX_UNAVAILABLE_KEY, at),
            // The API server accepts a PDB with neither `minAvailable` nor `maxUnavailable`, and then allows no
            // disruptions. Measured on Kubernetes 1.34.3.
            (None, None) => {
                let origin = Origin::Taken(pdb.yaml.location());
                return Ok(PdbLimit { key: MAX_UNAVAILABLE_KEY, value: 0.into(), origin });
            }
        };
        let value = toml_int_or_percent(at).ok_or("has no valid minAvailable or maxUnavailable")?;
        Ok(PdbLimit { key, value, origin: Origin::Taken(at.location()) })
    }

    /// Converts a PDB's `minAvailable` count over `selected_pod_count` of a workload's pods into the `maxUnavailable`
    /// that allows as many evictions. Other limits are returned unchanged.
    fn into_max_unavailable(self, selected_pod_count: usize) -> PdbLimit {
        match self.value.as_u32() {
            Some(least) if self.key == MIN_AVAILABLE_KEY => PdbLimit {
                key: MAX_UNAVAILABLE_KEY,
                value: selected_pod_count.saturating_sub(least as usize).into(),
                origin: Origin::assumed(
                    Guess::PartialPdb,
                    format!("the PodDisruptionBudget requires {least} of the {selected_pod_count} pods it selects"),
                ),
            },
            Some(_) | None => self,
        }
    }
}

/// A missing selector selects no pods. An empty one selects all pods in the namespace, except in `policy/v1beta1`.
/// Source: kubernetes `staging/src/k8s.io/api/policy/v1/types.go`, `PodDisruptionBudgetSpec`.
fn pod_selector(pdb: &Object<'_>) -> Option<Selector> {
    let selector = pdb.yaml.get("spec.selector").map(Selector::from_label_selector);
    selector.filter(|it| !(it.is_empty() && pdb.api_version.ends_with("v1beta1")))
}

/// The `spec` of each PodDisruptionBudget that selects pods of the workload.
pub(super) fn specs_selecting<'a>(app: &App<'a>, index: &ObjectIndex<'a>) -> impl Iterator<Item = YamlRef<'a>> {
    let selects = move |pdb: &Object<'_>| {
        pod_selector(pdb).is_some_and(|it| app.pods_matching_selector(pdb.namespace, &it) != SelectedPodCount::None)
    };
    index.all_of_kind("PodDisruptionBudget").filter(selects).filter_map(|pdb| pdb.yaml.field("spec"))
}

/// The workloads whose pods a PodDisruptionBudget selects, by index.
fn workloads_selected_by_pdb(
    pdb: &Object<'_>,
    apps: &[App<'_>],
    labels: &WorkloadLabelIndex<'_>,
) -> Vec<(usize, SelectedPodCount)> {
    let Some(selector) = pod_selector(pdb) else { return Vec::new() };
    let selection = |app: &App<'_>| {
        let is_operated = app.object.kind == Kind::Other && app.object.namespace == pdb.namespace;
        match is_operated && targets_resource(&selector, app) {
            true => SelectedPodCount::All,
            false => app.pods_matching_selector(pdb.namespace, &selector),
        }
    };
    let candidates = labels.candidate_workload_indices(pdb.namespace, &selector).into_iter();
    candidates
        .map(|index| (index, selection(&apps[index])))
        .filter(|(_, selection)| *selection != SelectedPodCount::None)
        .collect_vec()
}

/// The kind of the custom resource that owns `object`, if rollproof does not know its operator.
fn unknown_owner<'a>(object: &Object<'a>, profiles: &ProductProfiles) -> Option<&'a str> {
    let owner = object.yaml.items_at("metadata.ownerReferences").next()?;
    let (group, kind) = (owner.text_at("apiVersion")?.rsplit_once('/')?.0, owner.text_at("kind")?);
    (Kind::classify(group, kind) == Kind::Other && !profiles.models_group(group)).then_some(kind)
}

/// The gap for a PodDisruptionBudget that allows no eviction, if an unknown operator owns it or its pods. Such an
/// operator may move the pods itself or rewrite the PDB during a drain, so the PDB need not block it.
fn operator_pdb_gap(
    pdb: &Object<'_>,
    selected: &[(usize, SelectedPodCount)],
    apps: &[App<'_>],
    profiles: &ProductProfiles,
) -> Option<UnsimulatedInput> {
    let [(index, SelectedPodCount::All)] = selected else { return None };
    let app = &apps[*index];
    let owner = unknown_owner(pdb, profiles).or_else(|| unknown_owner(app.pods.first()?, profiles))?;
    let replicas = app.replicas.value;
    let allows_none = stated_rules(pdb.yaml).any(|rule| rule.counts(replicas).evictable == 0);
    if !allows_none || replicas == 0 || profiles.models_replication(app) {
        return None;
    }
    let message = format!(
        "{} allows no eviction, so it blocks a drain unless the operator of {owner} reacts, which is not simulated",
        pdb.display_name()
    );
    let fix = "check how the operator handles a drain, or describe it in a profile (`rollproof guide profiles`)";
    Some(UnsimulatedInput::for_object(UnsimulatedInputKind::OperatorPods, pdb, message, fix))
}

/// The gaps for the PodDisruptionBudgets that select no pods in `cluster`, and may block those of an unread release.
/// `unread` has the namespaces of such releases, where `None` stands for any.
pub(crate) fn unread_pod_gaps(
    objects: &[Object<'_>],
    cluster: &ScenarioTable,
    unread: &[Option<String>],
) -> Vec<UnsimulatedInput> {
    let idle = cluster.idle_objects.iter().map(|(object, _)| *object).collect_set();
    let may_block = |pdb: &&Object<'_>| {
        let is_near = unread.contains(&None) || unread.contains(&Some(pdb.namespace.to_owned()));
        let allows_one = stated_rules(pdb.yaml).any(|rule| rule.counts(1).evictable > 0);
        is_near && !allows_one && pdb.yaml.get("spec.selector").is_some()
    };
    let gap = |pdb: &Object<'_>| {
        let message = format!("{} may block the pods of a release that is not read", pdb.display_name());
        let fix = "add that release with --render --charts DIR, or use `maxUnavailable: 1`";
        UnsimulatedInput::for_object(UnsimulatedInputKind::Reference, pdb, message, fix)
    };
    let budgets = objects.iter().filter(|it| it.kind == Kind::Pdb && idle.contains(&it.definition()));
    budgets.filter(may_block).map(gap).collect_vec()
}

/// Returns the limit to simulate for a PodDisruptionBudget, or the reason why it cannot be simulated.
fn pdb_limit_to_simulate(
    pdb: &Object<'_>,
    selected_workloads: &[(usize, SelectedPodCount)],
    apps: &[App<'_>],
) -> Result<PdbLimit, Box<UnsimulatedInput>> {
    let gap = |field, problem: &str, fix| {
        Box::new(UnsimulatedInput::for_unsupported_field(
            field,
            pdb,
            format!("{} is not simulated: it {problem}", pdb.display_name()),
            fix,
        ))
    };
    let rule = PdbLimit::from_pdb(pdb)
        .map_err(|problem| gap("minAvailable", problem, "set exactly one of minAvailable and maxUnavailable"))?;
    match selected_workloads {
        // The PDB selects only some pods of one workload, so convert its limit to one that covers all the workload's
        // pods. Skip a PDB that has an owner reference, because its operator may change which pods it selects.
        [(index, SelectedPodCount::Some(count))]
            if pdb.owner_kind_and_name().is_none() && !apps[*index].table.has_key("pdb") =>
        {
            Ok(rule.into_max_unavailable(*count))
        }
        _ if selected_workloads.iter().all(|(_, selection)| *selection == SelectedPodCount::All) => Ok(rule),
        _ => {
            let fix = "check that the selected pods can be evicted, for example with `kubectl drain --dry-run=server`";
            Err(gap("selector", "selects only some of a workload's pods", fix))
        }
    }
}

fn states_limit(pdb: &Object<'_>) -> bool {
    PdbLimit::from_pdb(pdb).is_ok()
        && pdb.yaml.get("spec.minAvailable").or(pdb.yaml.get("spec.maxUnavailable")).is_some()
}

/// Whether a PodDisruptionBudget allows no eviction, however many pods it selects.
pub(super) fn never_opens(pdb: &Object<'_>) -> bool {
    stated_rules(pdb.yaml).any(|rule| match rule {
        PdbRule::MinAvailable(least) => least == IntOrPercent::Percent(100),
        PdbRule::MaxUnavailable(_) => rule.counts(1).evictable == 0,
    })
}

/// A PDB that selects no pods and allows no eviction usually protects pods that a controller creates for each task.
fn blocking_idle_pdb_gap(pdb: &Object<'_>) -> UnsimulatedInput {
    let message =
        format!("{} allows no eviction, so any pod that is created for it holds up a drain", pdb.display_name());
    let fix = "if it protects tasks, add one as a Job, with its `task_time` in the facts file; otherwise include its \
               workload, or delete it";
    UnsimulatedInput::for_object(UnsimulatedInputKind::Reference, pdb, message, fix)
}

fn report_idle(
    pdb: &Object<'_>,
    jobs: &[&JobPods<'_>],
    cluster: &mut ScenarioTable,
    warn: &mut dyn FnMut(YamlRef<'_>, String),
) {
    if !jobs.is_empty() {
        return cluster.idle_objects.push((pdb.definition(), "selects only pods of Jobs that are not simulated"));
    }
    if never_opens(pdb) && pod_selector(pdb).is_some() {
        return cluster.unsimulated_inputs.push(blocking_idle_pdb_gap(pdb));
    }
    cluster.idle_objects.push((pdb.definition(), "selects no pods"));
    let problem = match pdb.yaml.get("spec.selector") {
        None => "has no selector, so it protects no pods",
        Some(_) => "selects no pods in the input; correct its selector, or include its workload",
    };
    cluster.add_unsupported_field("PodDisruptionBudget", format!("`{}` {problem}", pdb.name), pdb.yaml.location());
    warn(pdb.yaml, format!("{} {problem}", pdb.display_name()));
}

/// Sets the workloads' `pdb`, and returns the `[[budget]]` tables. A PodDisruptionBudget that is not simulated is
/// reported in `cluster`; one that protects no pod is also passed to `warn`.
pub(crate) fn import_pdbs<'a>(
    apps: &mut [App<'a>],
    objects: &[Object<'a>],
    job_pods: &JobPodIndex<'a>,
    profiles: &ProductProfiles,
    cluster: &mut ScenarioTable,
    warn: &mut dyn FnMut(YamlRef<'_>, String),
) -> Vec<ScenarioTable> {
    let (mut tables, labels) = (Vec::new(), WorkloadLabelIndex::new(apps));
    let mut names = UniqueNameAllocator::with_reserved(&apps.iter().map(|app| app.name.as_str()).collect_vec());
    let budgets = objects.iter().filter(|object| object.kind == Kind::Pdb);
    let budgets = budgets.map(|budget| (budget, workloads_selected_by_pdb(budget, apps, &labels))).collect_vec();
    let mut pdb_counts = vec![0; apps.len()];
    budgets.iter().flat_map(|(_, selected)| selected).for_each(|(index, _)| pdb_counts[*index] += 1);
    for (budget, selected) in budgets {
        let location = budget.yaml.location();
        let jobs = pod_selector(budget).map(|it| job_pods.matching(budget.namespace, &it)).unwrap_or_default();
        if !set_pdb_jobs(budget, &jobs, &selected, apps) {
            cluster.unsimulated_inputs.extend(cron_job_gap(budget, &jobs));
        }
        if selected.is_empty() {
            report_idle(budget, &jobs, cluster, warn);
            // AKS checks every PDB's limit, whatever it selects.
            if !states_limit(budget) {
                continue;
            }
        }
        cluster.unsimulated_inputs.extend(running_job_gap(budget, &selected, apps));
        let gap = operator_pdb_gap(budget, &selected, apps, profiles).map(Box::new);
        let PdbLimit { key, value, origin } =
            match gap.map_or_else(|| pdb_limit_to_simulate(budget, &selected, apps), Err) {
                Ok(rule) => rule,
                Err(gap) => {
                    let gap = selected.iter().fold(*gap, |gap, (index, _)| gap.restricting(&apps[*index].name));
                    cluster.unsimulated_inputs.push(gap);
                    continue;
                }
            };
        let policy = budget.yaml.text_at("spec.unhealthyPodEvictionPolicy").filter(|policy| *policy == "AlwaysAllow");
        // A workload's own `pdb` is named after it. Overlapping PDBs need their real names, which a finding reports.
        let keeps_name = |index: usize| pdb_counts[index] == 1 || apps[index].name == budget.name;
        match selected.as_slice() {
            [(only, _)] if !apps[*only].table.has_key("pdb") && keeps_name(*only) => {
                let always = policy.map(|policy| ("unhealthy_pod_eviction", policy.into()));
                apps[*only].pdb = Some(*budget);
                apps[*only].table.add_line("pdb", toml_table([(key, value)].into_iter().chain(always)), origin);
                if apps[*only].name != budget.name {
                    apps[*only].table.add_from_input("pdb_name", budget.name, location);
                }
            }
            several => {
                let name = names.allocate_first_unused(&[budget.name, &format!("{}-budget", budget.name)]);
                let list = Value::array(several.iter().map(|(index, _)| &apps[*index].name));
                let mut table = budget_table(budget, &name, list);
                table.add_line(key, value, origin);
                if let Some(policy) = policy {
                    table.add_from_input("unhealthy_pod_eviction", policy, location);
                }
                tables.push(table);
            }
        }
    }
    tables
}

/// The start of a `[[budget]]` table called `name`, for the workloads in `apps`.
fn budget_table(pdb: &Object<'_>, name: &str, apps: Value) -> ScenarioTable {
    let location = pdb.yaml.location();
    let mut table = ScenarioTable::new(Header::Budget);
    table.add_from_input("name", name, location);
    if name != pdb.name {
        table.add_from_input("pdb_name", pdb.name, location);
    }
    table.add_from_input("apps", apps, location);
    table
}

/// The rules that a PodDisruptionBudget states. The API server accepts at most one.
fn stated_rules(pdb: YamlRef<'_>) -> impl Iterator<Item = PdbRule> {
    let least = pdb.get("spec.minAvailable").and_then(amount).map(PdbRule::MinAvailable);
    let most = pdb.get("spec.maxUnavailable").and_then(amount).map(PdbRule::MaxUnavailable);
    least.into_iter().chain(most)
}

fn amount(field: YamlRef<'_>) -> Option<IntOrPercent> {
    match field.text()?.strip_suffix('%') {
        Some(percent) => percent.parse().ok().map(IntOrPercent::Percent),
        None => field.as_u32().map(IntOrPercent::Int),
    }
}

/// How many of this number of Ready pods a PodDisruptionBudget lets a drain evict at once.
pub(crate) fn evictions_allowed(pdb: YamlRef<'_>, replicas: u32) -> Option<u32> {
    let [rule] = stated_rules(pdb).collect_vec()[..] else { return None };
    Some(rule.counts(replicas).evictable)
}

/// Whether the `minAvailable` of the workload's own PodDisruptionBudget would allow no eviction if it had this many
/// replicas.
pub(super) fn needs_all_of(app: &App<'_>, replicas: u32) -> bool {
    let Some(pdb) = app.pdb else { return false };
    stated_rules(pdb.yaml).any(|rule| matches!(rule, PdbRule::MinAvailable(_)) && rule.counts(replicas).evictable == 0)
}

/// Whether the workload has several replicas and its own PodDisruptionBudget keeps at least one replica Ready.
pub(super) fn pdb_keeps_a_pod_ready(app: &App<'_>) -> bool {
    let Some(pdb) = app.pdb else { return false };
    let replicas = app.replicas.value;
    replicas > 1 && stated_rules(pdb.yaml).any(|rule| rule.counts(replicas).required > 0)
}
