//! Decides which Kubernetes objects each recommended change edits, and whether a patch may edit them.

use super::change::{self, delay_fields, pdb_fields, period_fields, startup_fields, threshold_fields};
use super::edit::{Edit, EditedObject, FieldPath};
use super::notes::{deploy_tool_note, rollout_behavior_warning};
use super::obstacles::{
    ManualChangeReason, check_template_patchable, require_applied, require_literal, require_unmanaged,
};
use super::withheld::{NEEDS_REPLICAS, Withheld};
use super::yaml::Yaml;
use super::{ImportedObjects, PatchOutcome, probe_switches};
use crate::base::{Collect, DynSort, VecMap, VecSet, Version};
use crate::config::selector::Selector;
use crate::import::apps::network::services::Service;
use crate::import::apps::{App, SelectedPodCount};
use crate::import::objects::kinds::Kind;
use crate::import::objects::{Definition, Object, ObjectId};
use crate::import::output::naming::to_dns_label;
use crate::import::output::tables::Origin;
use crate::import::sources::files::InputFiles;
use crate::import::syntax::tree::YamlRef;
use crate::search::remedies::change::{Change, SettingChange};
use crate::search::remedies::workload_change::{ManifestChange, PdbChange, WorkloadChange};

/// The edits that make one change, or the reason why the user has to make it by hand.
pub(super) type PlanResult<'a> = Result<PlannedEdits<'a>, ManualChangeReason>;

/// The manifest edits, new PDB and review notes for one recommended change. All are applied, or none.
#[derive(Debug, Default)]
pub(super) struct PlannedEdits<'a> {
    pub(super) edits: Vec<(Object<'a>, Edit)>,
    pub(super) new_pdb: Option<NewPdb<'a>>,
    /// Notes on what the user should check about the workload before applying the patch.
    pub(super) review_notes: Vec<&'static str>,
}

impl<'a> PlannedEdits<'a> {
    pub(super) fn for_object(object: Object<'a>, edits: impl IntoIterator<Item = Edit>) -> PlannedEdits<'a> {
        PlannedEdits { edits: edits.into_iter().map(|edit| (object, edit)).collect_vec(), ..PlannedEdits::default() }
    }

    pub(super) fn with_note_for_reviewer(mut self, note: Option<&'static str>) -> PlannedEdits<'a> {
        self.review_notes.extend(note);
        self
    }
}

#[derive(Debug)]
pub(super) struct NewPdb<'a> {
    pub(super) workload: Object<'a>,
    pub(super) name: String,
    pub(super) manifest: Yaml,
    /// The index of the request that needs it, once it is planned.
    pub(super) request: Option<usize>,
}

impl NewPdb<'_> {
    pub(super) fn title(&self) -> String {
        Object { kind_name: "PodDisruptionBudget", name: &self.name, ..self.workload }.display_name()
    }
}

pub(super) struct WorkloadWithServices<'r, 'a> {
    pub(super) app: &'r App<'a>,
    pub(super) services: Vec<&'r Service<'a>>,
}

/// Plans patches of Kubernetes objects. Holds the imported objects and the edits planned so far.
pub(super) struct PatchPlanner<'r, 'a> {
    pub(super) input: &'r ImportedObjects<'r, 'a>,
    /// The oldest version among the API server and the kubelets.
    pub(super) oldest_version: Version,
    /// The scenario keys that must not change.
    pub(super) kept: &'r [String],
    pub(super) files: &'r InputFiles,
    pub(super) withheld: Withheld,
    /// The workloads whose probes a value of their chart turns off.
    pub(super) unprobed: VecSet<Definition>,
    objects_by_kind: VecMap<(Kind, &'a str), Vec<Object<'a>>>,
    pub(super) pdbs: Vec<Object<'a>>,
    pub(super) apps_by_namespace: VecMap<&'a str, Vec<&'r App<'a>>>,
    pub(super) edited_objects: VecMap<ObjectId<'a>, EditedObject<'a>>,
    pub(super) new_pdbs: Vec<NewPdb<'a>>,
    pub(super) objects_by_review_note: VecMap<String, Vec<String>>,
    /// The new replica count of each workload that had one replica, by title.
    pub(super) scaled_from_one: VecMap<String, u64>,
}

impl<'r, 'a> PatchPlanner<'r, 'a> {
    pub(super) fn new(
        input: &'r ImportedObjects<'r, 'a>,
        files: &'r InputFiles,
        version: Version,
        kept: &'r [String],
        withheld: Withheld,
    ) -> PatchPlanner<'r, 'a> {
        let kubelet = |node: &Object<'_>| crate::import::version(node.yaml.text_at("status.nodeInfo.kubeletVersion")?);
        let kubelets = input.objects.iter().filter(|object| object.kind == Kind::Node).filter_map(kubelet);
        let mut planner = PatchPlanner {
            input,
            oldest_version: kubelets.fold(version.min(input.current_version), Ord::min),
            kept,
            files,
            withheld,
            unprobed: probe_switches::unprobed_workloads(files, input.apps),
            objects_by_kind: VecMap::new(),
            pdbs: input.objects.iter().filter(|object| object.kind == Kind::Pdb).copied().collect_vec(),
            apps_by_namespace: VecMap::new(),
            edited_objects: VecMap::new(),
            new_pdbs: Vec::new(),
            objects_by_review_note: VecMap::new(),
            scaled_from_one: VecMap::new(),
        };
        for object in input.objects {
            planner.objects_by_kind.entry((object.kind, object.namespace)).or_default().push(*object);
        }
        for app in input.apps {
            planner.apps_by_namespace.entry(app.object.namespace).or_default().push(app);
        }
        planner
    }

    /// The objects of a kind in a namespace. To get cluster-scoped objects, pass the namespace `default`.
    pub(super) fn objects_of_kind(&self, kind: Kind, namespace: &'a str) -> &[Object<'a>] {
        self.objects_by_kind.get(&(kind, namespace)).map_or(&[], Vec::as_slice)
    }

    pub(super) fn object_with_planned_edits<'s>(&'s self, object: &Object<'a>) -> YamlRef<'s> {
        let edited = self.edited_objects.get(&object.identity());
        edited.map_or(object.yaml, |edited| YamlRef { file_index: object.yaml.file_index, node: &edited.node })
    }

    /// Plans a patch for each change, and returns the outcomes in the same order.
    pub(super) fn plan_all(&mut self, requests: &[SettingChange]) -> Vec<PatchOutcome> {
        let mut subjects =
            self.input.apps.iter().map(|app| WorkloadWithServices { app, services: Vec::new() }).collect_vec();
        for service in self.input.services {
            service.apps.iter().for_each(|index| subjects[*index].services.push(service));
        }
        let by_name = subjects.iter().map(|it| (it.app.name.as_str(), it)).collect_map();
        let mut outcomes = vec![PatchOutcome::NoField; requests.len()];
        let mut changes = Vec::new();
        let mut shared_pdbs = Vec::new();
        for (index, request) in requests.iter().enumerate().filter(|(_, it)| !it.is_operators) {
            match &request.change {
                Change::Workload(name, WorkloadChange::Manifest(change)) => {
                    changes.push((change, index, name.as_str()))
                }
                Change::SharedPdb(name) => shared_pdbs.push((index, name)),
                Change::Workload(_, WorkloadChange::Program(_))
                | Change::Tool(_)
                | Change::NodeCount(..)
                | Change::SubnetSize(..)
                | Change::ControlPlaneNodes(_)
                | Change::ControlPlaneZones(_)
                | Change::ApiReadinessCheck
                | Change::ApiConnectionCut => {}
            }
        }
        let counts = changes.iter().filter(|(change, ..)| change.is_count());
        self.withhold_counts(
            &counts.filter_map(|(change, _, name)| Some((*by_name.get(name)?, *change))).collect_vec(),
        );
        for (index, name) in shared_pdbs {
            outcomes[index] = self.plan_shared_pdb_change(index, name).unwrap_or(PatchOutcome::NoField);
        }
        changes.dyn_sort();
        for (change, index, name) in changes {
            let Some(subject) = by_name.get(name) else { continue };
            let plan = self.plan_change(subject, change);
            outcomes[index] = self.commit_edits(index, &subject.app.object, change, plan);
            if let ManifestChange::Replicas(count @ 2..) | ManifestChange::MinReplicas(count @ 2..) = *change
                && outcomes[index] == PatchOutcome::Patched
                && subject.app.replicas.value == 1
            {
                self.scaled_from_one.insert(subject.app.object.display_name(), count.into());
            }
        }
        outcomes
    }

    pub(super) fn plan_change(
        &self,
        subject: &WorkloadWithServices<'_, 'a>,
        change: &ManifestChange,
    ) -> PlanResult<'a> {
        use ManifestChange as Change;
        let app = subject.app;
        if let Some(remark) = self.withheld.remarks.get(&app.object.display_name()) {
            return Err(if change.is_count() { remark.clone() } else { NEEDS_REPLICAS.to_owned() });
        }
        let is_of_service =
            matches!(change, Change::Balancer(_) | Change::ClusterWideTraffic | Change::ReadyEndpointsOnly);
        if !is_of_service && !matches!(change, Change::Pdb(_) | Change::CoreDnsLameduck(_)) {
            check_template_patchable(app)?;
        }
        match *change {
            Change::Replicas(_) | Change::MinReplicas(_) if app.is_replicated() => {
                Err("A new pod does not join the application's cluster by itself, so add the member there too.".into())
            }
            Change::Replicas(count) | Change::MinReplicas(count) => Ok(self.plan_replica_increase(app, count.into())),
            Change::MaxReplicas(count) => self.plan_max_replicas_increase(app, count.into()),
            Change::Pdb(pdb) => self.plan_pdb_add_or_update(app, &pdb_fields(pdb)),
            Change::GracePeriod(seconds) | Change::TaskGracePeriod(seconds) => {
                Ok(PlannedEdits::for_object(app.object, self.raise_grace_period(app, seconds)?))
            }
            Change::PreStopSleep(ref name, seconds) => {
                self.plan_pre_stop_sleep(app, subject.container(name.as_deref())?, seconds)
            }
            Change::CoreDnsLameduck(seconds) => self.plan_lameduck(app, seconds),
            Change::ReadinessProbe(delay) => self.plan_readiness_probe(subject, &delay_fields(delay)),
            Change::ReadinessThreshold(failures) => self.plan_readiness_probe(subject, &threshold_fields(failures)),
            Change::ReadinessDelay(seconds) => self.plan_readiness_probe(subject, &delay_fields(Some(seconds))),
            Change::ReadinessPeriod(seconds) => self.plan_readiness_probe(subject, &period_fields(seconds)),
            Change::ContainerProbe(ref name) => {
                self.plan_new_probe(subject, subject.container(name.as_deref())?, &Vec::new())
            }
            Change::StartupProbe { period, failures } => {
                self.plan_startup_probe(subject, &startup_fields(period, failures))
            }
            Change::Spread(topology) => self.plan_topology_spread(app, topology),
            Change::HostAntiAffinity => self.plan_host_anti_affinity(app),
            Change::HonorTaints => self.plan_taints_policy(app),
            Change::NativeSidecar => self.plan_native_sidecar(app),
            Change::SidecarDrain(seconds) => self.plan_sidecar_drain(app, seconds),
            Change::ClusterWideTraffic => Ok(plan_service_default(subject, "internalTrafficPolicy", "Cluster")),
            Change::ReadyEndpointsOnly => Ok(plan_service_default(subject, "publishNotReadyAddresses", "false")),
            Change::Balancer(change) => self.plan_load_balancer(subject, change),
        }
    }

    /// Plans a change to the PodDisruptionBudget that was imported as the `[[budget]]` table called `name`.
    fn plan_shared_pdb_change(&mut self, request: usize, name: &str) -> Option<PatchOutcome> {
        let mut rows = self.input.shared_pdb_tables.iter().flat_map(|table| &table.lines);
        let named = rows.find(|row| row.key == "name" && row.value.as_str() == Some(name))?;
        let is_source = |object: &&Object<'_>| {
            named.origin == Origin::Taken(object.yaml.location()) && name.starts_with(&to_dns_label(object.name))
        };
        let budget = *self.pdbs.iter().find(is_source)?;
        let change = ManifestChange::Pdb(PdbChange::OneAtATime);
        // The edit depends on those of the PDB's workloads, because it may be safe only with more pods.
        let workloads = self.selected_workloads(&budget);
        let plan = match workloads.iter().any(|title| self.withheld.remarks.contains_key(title)) {
            true => Err(NEEDS_REPLICAS.to_owned()),
            false => self.plan_pdb_update(budget, &pdb_fields(PdbChange::OneAtATime)),
        };
        let outcome = self.commit_edits(request, &budget, &change, plan);
        if let Some(edited) = self.edited_objects.get_mut(&budget.identity()) {
            edited.subjects.extend(workloads);
        }
        Some(outcome)
    }

    /// The titles of the workloads with a pod that `pdb` selects.
    fn selected_workloads(&self, pdb: &Object<'a>) -> Vec<String> {
        let selector = pdb.yaml.get("spec.selector").map(Selector::from_label_selector).unwrap_or_default();
        let apps = self.input.apps.iter();
        let selected =
            apps.filter(|app| app.pods_matching_selector(pdb.namespace, &selector) != SelectedPodCount::None);
        selected.map(|app| app.object.display_name()).collect_vec()
    }

    fn commit_edits(
        &mut self,
        request: usize,
        subject: &Object<'a>,
        change: &ManifestChange,
        planned: PlanResult<'a>,
    ) -> PatchOutcome {
        let planned = planned.and_then(|mut planned| {
            planned
                .edits
                .retain(|(object, edit)| EditedObject::would_change(self.object_with_planned_edits(object), edit));
            planned.edits.iter().try_for_each(|(object, _)| require_unmanaged(object))?;
            planned.edits.iter().try_for_each(|(object, edit)| require_literal(object, edit))?;
            planned.edits.iter().try_for_each(|(object, edit)| require_applied(object, edit, self.files))?;
            self.withheld.unplaced.get(&request).cloned().map_or(Ok(planned), Err)
        });
        let planned = match planned {
            Ok(planned) => planned,
            Err(obstacle) => {
                let instruction = change::instruction(change);
                return PatchOutcome::Manual(format!("{}: {instruction}. {obstacle}", subject.display_name()));
            }
        };
        planned.review_notes.iter().for_each(|note| self.add_note(subject, note));
        for (object, edit) in planned.edits {
            let rollout_note = rollout_behavior_warning(&object).filter(|_| edit.path.is_in_pod_template());
            deploy_tool_note(&object).into_iter().chain(rollout_note).for_each(|note| self.add_note(&object, note));
            let edited = self.edited_objects.entry(object.identity()).or_insert_with(|| EditedObject::new(object));
            edited.requests.push((edit.path.clone(), request));
            edited.apply_and_record(edit);
            edited.subjects.insert(subject.display_name());
        }
        self.new_pdbs.extend(planned.new_pdb.map(|pdb| NewPdb { request: Some(request), ..pdb }));
        PatchOutcome::Patched
    }

    pub(super) fn add_note(&mut self, object: &Object<'_>, note: &str) {
        let (titles, title) = (self.objects_by_review_note.entry(note.to_owned()).or_default(), object.display_name());
        if let Err(index) = titles.binary_search(&title) {
            titles.insert(index, title);
        }
    }
}

/// Removes `field` from each Service with a cluster IP on which it is not `default`.
fn plan_service_default<'a>(subject: &WorkloadWithServices<'_, 'a>, field: &str, default: &str) -> PlannedEdits<'a> {
    let path = FieldPath::new("spec").join(field);
    let differs = |service: &&&Service<'_>| {
        !service.is_headless() && path.find_value_in(service.object.yaml).is_some_and(|at| at.text() != Some(default))
    };
    let edit =
        Edit::remove(path.clone(), "By default, a Service sends requests to all of its Ready pods, and no others.");
    let edits = subject.services.iter().filter(differs).map(|service| (service.object, edit.clone())).collect_vec();
    PlannedEdits { edits, ..PlannedEdits::default() }
}
