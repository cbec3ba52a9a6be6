//! Assumes that a workload's problem also affects the workloads with the same configuration.
//!
//! Some problems need bad timing, such as the eviction of both replicas of a workload without a PodDisruptionBudget. A
//! small cluster runs on enough seeds to show them for every workload. A large cluster runs on few seeds, and each seed
//! affects different workloads. Fixing only those workloads would fail on the next seed.

use crate::base::{Collect, VecMap};
use crate::scenario::caveats::accepted::Severity;
use crate::search::diagnosis::problems::{AffectedObject, DiagnosedProblem};
use crate::search::remedies::scenario_index::ScenarioIndex;
use crate::sim::drivers::likeness::workload_classes;
use crate::sim::result::workloads::ObservedWorkloadProblems;
use crate::world::ids::AppId;
use crate::world::spec::Spec;

/// A problem that a workload is presumed to have because it is configured like a workload that showed the problem.
pub(crate) struct ProblemInferredFromSimilarWorkload {
    /// The presumed problem. It has no evidence, because no run showed it for this workload.
    pub(crate) problem: DiagnosedProblem,
    pub(crate) observed_in: AppId,
}

/// For each workload without a problem in `observed`, presumes that it has the outage or request errors that were
/// observed in a workload with the same configuration. Returns these presumed problems.
pub(super) fn infer_problems(
    index: &ScenarioIndex<'_>,
    observed: &VecMap<AffectedObject, DiagnosedProblem>,
) -> Vec<ProblemInferredFromSimilarWorkload> {
    let scenario = index.scenario;
    let likeness = workload_classes(&without_details(&scenario.spec));
    let class = |app: AppId| {
        let nodes = scenario.spec.layout.workload_layout(app).eligibility_class;
        (likeness[app], nodes, scenario.spec.is_shared(app).then_some(app))
    };
    // Infer only temporary outages and request errors. Blocked drains and missing pods depend on scheduling and
    // capacity, so a similar workload may not have them.
    let is_transient = |problem: &&DiagnosedProblem| {
        matches!(problem.severity, Severity::Outage | Severity::Errors)
            && problem.evidence.ready_pods_if_unavailable.is_none()
    };
    let allowances = scenario.tightest_allowances();
    let mut examples = VecMap::new();
    for problem in observed.values().filter(is_transient) {
        if let Some(app) = problem.subject.workload() {
            examples.entry(class(app)).or_insert((app, problem));
        }
    }
    let presume = |app: AppId| {
        let (subject, &(observed_in, example)) = (AffectedObject::Workload(app), examples.get(&class(app))?);
        // The examples are lost requests.
        let is_exposed = index.has_clients(app) && !index.policy.exempts(app, example.severity);
        let has_same_role = scenario.workload_role(app) == scenario.workload_role(observed_in);
        let is_alike = has_same_role && allowances.get(&app) == allowances.get(&observed_in);
        (is_exposed && is_alike && !observed.contains_key(&subject)).then(|| ProblemInferredFromSimilarWorkload {
            problem: DiagnosedProblem { subject, evidence: ObservedWorkloadProblems::default(), ..example.clone() },
            observed_in,
        })
    };
    scenario.spec.apps.ids().filter_map(presume).collect_vec()
}

/// A copy of `spec` without the settings in which two workloads may differ and still share a problem.
fn without_details(spec: &Spec) -> Spec {
    let mut spec = spec.clone();
    spec.layout = Default::default();
    spec.operators = Default::default();
    spec.network = Default::default();
    spec.revisions = Default::default();
    for group in spec.groups.iter_mut() {
        group.addressing = None;
    }
    for app in spec.apps.iter_mut() {
        app.lameduck = None;
        app.shutdown_timeout = None;
        app.task_time = None;
        app.runs_once = false;
        app.states_sigterm = false;
        app.containers.clear();
        app.publishes_unready = false;
        app.is_node_local = false;
        app.also_selects.clear();
        app.selected_by.clear();
        app.pdb_jobs.clear();
        app.announcement = None;
        if let Some(volume) = &mut app.volume {
            volume.is_regional = false;
        }
        if let Some(router) = &mut app.router {
            router.ready_early = false;
            router.ignores_spare = false;
            router.resends = false;
        }
    }
    spec
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scenario::loading::load;
    use crate::search::catalog::rule::RootCause;

    #[test]
    fn only_workloads_with_the_same_configuration_share_a_problem() {
        let apps = [
            ("harmed", "replicas = 2", "app:larger"),
            ("twin", "replicas = 2\ncpu = 300", "app:protected"),
            ("larger", "replicas = 3", "app:twin"),
            ("protected", "replicas = 2\npdb = { max_unavailable = 1 }", "app:twin"),
            ("store", "replicas = 2\nrole = 'data-store'", "app:twin"),
        ];
        let mut text = "schema = 1\ncluster.version = { from = '1.33.4', to = '1.34.2' }\nstrategy.name = 'kubeadm'\n\
                        [[node_pool]]\nname = 'workers'\ncount = 3\n"
            .to_owned();
        for (name, keys, caller) in apps {
            text += &format!("[app.{name}]\n{keys}\ntraffic.users = {{ from = '{caller}', rps = 10 }}\n");
        }
        let scenario = load::parse("peers", &text, &[], None).unwrap_or_else(|refused| panic!("{refused:#}"));
        let harmed = scenario.spec.apps.ids().find(|app| scenario.spec.apps[*app].name == "harmed").unwrap();
        let peers = |severity| {
            let problem = DiagnosedProblem::new(AffectedObject::Workload(harmed), severity, vec![RootCause::NoPdb]);
            let observed = [(problem.subject.clone(), problem)].into();
            let all = infer_problems(&ScenarioIndex::new(&scenario), &observed);
            let name = |peer: &ProblemInferredFromSimilarWorkload| {
                scenario.spec.apps[peer.problem.subject.workload().unwrap()].name.clone()
            };
            all.iter().map(name).collect::<Vec<_>>()
        };
        assert_eq!(peers(Severity::Outage), ["twin"]);
        assert!(peers(Severity::Blocks).is_empty());
    }
}
