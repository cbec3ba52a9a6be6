//! Decides which Kubernetes objects each recommended change edits, and whether a patch may edit them.

use super::change::{SettingChangeRequest, WorkloadChange};
use super::edit::{Edit, EditedObject, FieldPath};
use super::yaml::Yaml;
use super::{ImportedObjects, PatchOutcome, Remarks, remark};
use crate::base::{Collect, DynSort, VecMap, VecSet, Version};
use crate::config::Value;
use crate::config::selector::Selector;
use crate::import::apps::network::services::Service;
use crate::import::apps::{App, SelectedPodCount, WorkloadKind};
use crate::import::objects::kinds::Kind;
use crate::import::objects::{Definition, Object, ObjectId};
use crate::import::output::naming::to_dns_label;
use crate::import::output::tables::Origin;
use crate::import::sources::files::InputFiles;
use crate::import::syntax::tree::YamlRef;

/// The note for an object of a Helm release, unless the patch is delivered through helm.
pub(super) const HELM_NOTE: &str =
    "managed by Helm. Make the change in the chart's values or templates, or `helm upgrade` can undo it.";
/// Labels and annotations of deployment tools such as Helm, each with the warning to show when patching an object.
pub(super) const DEPLOY_TOOL_MARKERS: [(&[&str], &str); 2] = [
    (&["meta.helm.sh/release-name", "helm.sh/chart"], HELM_NOTE),
    (
        &["kustomize.toolkit.fluxcd.io/name", "argocd.argoproj.io/tracking-id", "argocd.argoproj.io/instance"],
        "managed by Flux or Argo CD. Make the change in Git, or the next sync can undo it.",
    ),
];

const NEEDS_REPLICAS: &str = "It was tested only with the higher replica count.";

/// Why a patch cannot make a change, as one or more sentences.
pub(super) type ManualChangeReason = String;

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
    pub(super) kept: Vec<String>,
    /// The workloads that get no patch, because they need more replicas and their count has a comment.
    pub(super) withheld: Remarks,
    /// Why no edit of a chart makes a request, by its index.
    pub(super) unplaced: VecMap<usize, ManualChangeReason>,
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
    pub(super) fn new(input: &'r ImportedObjects<'r, 'a>, version: Version) -> PatchPlanner<'r, 'a> {
        let kubelet = |node: &Object<'_>| crate::import::version(node.yaml.text_at("status.nodeInfo.kubeletVersion")?);
        let kubelets = input.objects.iter().filter(|object| object.kind == Kind::Node).filter_map(kubelet);
        let mut planner = PatchPlanner {
            input,
            oldest_version: kubelets.fold(version.min(input.current_version), Ord::min),
            kept: Vec::new(),
            withheld: Remarks::new(),
            unplaced: VecMap::new(),
            unprobed: VecSet::new(),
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

    /// Plans a patch for each requested setting change, and returns the outcomes in the same order.
    pub(super) fn plan_all(&mut self, requests: &[SettingChangeRequest]) -> Vec<PatchOutcome> {
        let mut subjects =
            self.input.apps.iter().map(|app| WorkloadWithServices { app, services: Vec::new() }).collect_vec();
        for service in self.input.services {
            service.apps.iter().for_each(|index| subjects[*index].services.push(service));
        }
        let by_name = subjects.iter().map(|it| (it.app.name.as_str(), it)).collect_map();
        let (mut outcomes, mut changes) = (vec![PatchOutcome::NoMatchingField; requests.len()], Vec::new());
        for (index, SettingChangeRequest { path, value }) in requests.iter().enumerate() {
            match path.splitn(3, '.').collect_vec()[..] {
                ["app", name, key] => {
                    changes.extend(WorkloadChange::from_setting(key, value).map(|change| (change, index, name)))
                }
                ["budget", name, key] => {
                    outcomes[index] =
                        self.plan_shared_pdb_change(index, name, key, value).unwrap_or(PatchOutcome::NoMatchingField);
                }
                _ => {}
            }
        }
        changes.dyn_sort();
        for (change, index, name) in changes {
            let Some(subject) = by_name.get(name) else { continue };
            let plan = self.plan_change(subject, &change);
            outcomes[index] = self.commit_edits(index, &subject.app.object, &change, plan);
            if let (WorkloadChange::Replicas(count @ 2..), PatchOutcome::Patched) = (&change, &outcomes[index])
                && subject.app.replicas.value == 1
            {
                self.scaled_from_one.insert(subject.app.object.display_name(), *count);
            }
        }
        outcomes
    }

    /// Leaves unpatched each workload whose replica count would rise but has a comment, in `files` or in `remarks`.
    /// `remarks` has the comment in a release's values for all its workloads, including those that would not grow.
    pub(super) fn withhold(&mut self, requests: &[SettingChangeRequest], files: &InputFiles, remarks: &Remarks) {
        for (name, change) in requests.iter().filter_map(SettingChangeRequest::count) {
            let Some(app) = self.input.apps.iter().find(|app| app.name == name) else { continue };
            let title = app.object.display_name();
            let own = self.comment(app, &change, files).map(remark);
            let Some(remark) = own.or_else(|| remarks.get(&title).cloned()) else { continue };
            if files.is_pasted {
                self.add_note(&app.object, &remark);
            } else {
                self.withheld.insert(title, remark);
            }
        }
    }

    /// The comment on a count that `change` would edit.
    fn comment<'f>(&self, app: &'r App<'a>, change: &WorkloadChange, files: &'f InputFiles) -> Option<&'f str> {
        let subject = WorkloadWithServices { app, services: Vec::new() };
        let planned = self.plan_change(&subject, change).ok()?;
        let counts = planned.edits.iter().filter_map(|(object, edit)| edit.path.find_value_in(object.yaml));
        // YAML reads a variable such as `#{Replicas}` as a comment on an empty value.
        let empty =
            app.object.yaml.entries_at("spec").filter(|(key, value)| *key == "replicas" && value.node.is_null());
        let mut counts = counts.chain(empty.map(|(_, value)| value));
        counts.find_map(|count| files.count_comments.get(&count.location())).map(String::as_str)
    }

    fn plan_change(&self, subject: &WorkloadWithServices<'r, 'a>, change: &WorkloadChange) -> PlanResult<'a> {
        let app = subject.app;
        if let Some(remark) = self.withheld.get(&app.object.display_name()) {
            return Err(if change.is_count() { remark.clone() } else { NEEDS_REPLICAS.to_owned() });
        }
        if !matches!(
            change,
            WorkloadChange::Pdb(_)
                | WorkloadChange::Balancer(_)
                | WorkloadChange::ServiceDefault(..)
                | WorkloadChange::CoreDnsLameduck(_)
        ) {
            check_template_patchable(app)?;
        }
        match change {
            WorkloadChange::Replicas(_) if app.is_replicated() => {
                Err("A new pod does not join the application's cluster by itself, so add the member there too.".into())
            }
            WorkloadChange::Replicas(count) => Ok(self.plan_replica_increase(app, *count)),
            WorkloadChange::MaxReplicas(count) => self.plan_max_replicas_increase(app, *count),
            WorkloadChange::Pdb(fields) => self.plan_pdb_add_or_update(app, fields),
            WorkloadChange::GracePeriod(seconds) => {
                Ok(PlannedEdits::for_object(app.object, self.raise_grace_period(app, *seconds)?))
            }
            WorkloadChange::PreStopSleep(name, seconds) => {
                self.plan_pre_stop_sleep(app, subject.container(name.as_deref())?, *seconds)
            }
            WorkloadChange::ContainerProbe(name) => {
                self.plan_new_probe(subject, subject.container(name.as_deref())?, &Vec::new())
            }
            WorkloadChange::ServiceDefault(field, value) => Ok(plan_service_default(subject, field, value)),
            WorkloadChange::CoreDnsLameduck(seconds) => self.plan_lameduck(app, *seconds),
            WorkloadChange::PreStopHandlerType => self.plan_pre_stop_handler_type(subject),
            WorkloadChange::ReadinessProbe(timing) => self.plan_readiness_probe(subject, timing),
            WorkloadChange::StartupProbe(timing) => self.plan_startup_probe(subject, timing),
            WorkloadChange::Spread(topology) => self.plan_topology_spread(app, *topology),
            WorkloadChange::HostAntiAffinity => self.plan_host_anti_affinity(app),
            WorkloadChange::SpreadField(fields) => self.plan_spread_fields(app, fields),
            WorkloadChange::NativeSidecar => self.plan_native_sidecar(app),
            WorkloadChange::SidecarDrain(seconds) => self.plan_sidecar_drain(app, *seconds),
            WorkloadChange::RemoveDoNotDisrupt => Ok(self.plan_allow_disruption(app)),
            WorkloadChange::Balancer(change) => self.plan_load_balancer(subject, change),
        }
    }

    /// Plans a change to the PodDisruptionBudget that was imported as the `[[budget]]` table called `name`.
    fn plan_shared_pdb_change(&mut self, request: usize, name: &str, key: &str, value: &Value) -> Option<PatchOutcome> {
        let mut rows = self.input.shared_pdb_tables.iter().flat_map(|table| &table.lines);
        let named = rows.find(|row| row.key == "name" && row.value.as_str() == Some(name))?;
        let is_source = |object: &&Object<'_>| {
            named.origin == Origin::Taken(object.yaml.location()) && name.starts_with(&to_dns_label(object.name))
        };
        let budget = *self.pdbs.iter().find(is_source)?;
        let change = WorkloadChange::from_setting(&format!("pdb.{key}"), value)?;
        let WorkloadChange::Pdb(fields) = &change else { return None };
        // The edit depends on those of the PDB's workloads, because it may be safe only with more pods.
        let workloads = self.selected_workloads(&budget);
        let plan = match workloads.iter().any(|title| self.withheld.contains_key(title)) {
            true => Err(NEEDS_REPLICAS.to_owned()),
            false => self.plan_pdb_update(budget, fields),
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
        change: &WorkloadChange,
        planned: PlanResult<'a>,
    ) -> PatchOutcome {
        let planned = planned.and_then(|mut planned| {
            planned
                .edits
                .retain(|(object, edit)| EditedObject::would_change(self.object_with_planned_edits(object), edit));
            planned.edits.iter().try_for_each(|(object, _)| require_unmanaged(object))?;
            planned.edits.iter().try_for_each(|(object, edit)| require_literal(object, edit))?;
            self.unplaced.get(&request).cloned().map_or(Ok(planned), Err)
        });
        let planned = match planned {
            Ok(planned) => planned,
            Err(obstacle) => {
                let instruction = change.manual_instruction_text();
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

    fn add_note(&mut self, object: &Object<'_>, note: &str) {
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

/// Fails unless the workload's own object is in the input, with a pod template that can be changed.
pub(super) fn check_template_patchable(app: &App<'_>) -> Result<(), ManualChangeReason> {
    if app.object.yaml.is_true_at("spec.paused") {
        return Err("It is paused, so new pods keep the old template until `kubectl rollout resume`.".to_owned());
    }
    match app.workload_kind {
        WorkloadKind::Pod => Err("A bare pod cannot be changed in place, so run it in a Deployment.".to_owned()),
        WorkloadKind::Job => Err("The pod template of a Job is immutable, so change it for the next Job.".to_owned()),
        WorkloadKind::Deployment | WorkloadKind::StatefulSet | WorkloadKind::DaemonSet => match app.object.kind {
            Kind::Pod => Err("The input contains only its pods, so change the object that creates them.".to_owned()),
            Kind::Other => Err("An operator creates the pods, so use the settings of this resource.".to_owned()),
            _ => Ok(()),
        },
    }
}

/// Fails if a controller would revert a change to the object.
fn require_unmanaged(object: &Object<'_>) -> Result<(), ManualChangeReason> {
    if let Some((kind, name)) = object.owner_kind_and_name() {
        return Err(format!("An operator manages this {}, so make the change in {kind} {name}.", object.kind_name));
    }
    // The add-on manager reverts changes to objects in `Reconcile` mode. Source: kubernetes
    // `cluster/addons/addon-manager/README.md`.
    match object.labels().contains(&("addonmanager.kubernetes.io/mode", "Reconcile")) {
        true => Err(format!("The add-on manager reverts changes to this {}, so ask your provider.", object.kind_name)),
        false => Ok(()),
    }
}

/// Fails if the edit would overwrite a variable, whose value may differ between environments.
fn require_literal(object: &Object<'_>, edit: &Edit) -> Result<(), ManualChangeReason> {
    match edit.path.find_value_in(object.yaml).is_some_and(has_variable) {
        true => Err("The field has a variable, so change the value that is substituted for it.".to_owned()),
        false => Ok(()),
    }
}

fn has_variable(yaml: YamlRef<'_>) -> bool {
    yaml.text().is_some_and(|text| text.starts_with('$') || text.contains("${"))
        || yaml.list_items().any(has_variable)
        || yaml.map_entries().any(|(_, value)| has_variable(value))
}

fn deploy_tool_note(object: &Object<'_>) -> Option<&'static str> {
    let labels = object.labels();
    let has = |mark: &&str| object.annotation(mark).is_some() || labels.iter().any(|(key, _)| key == mark);
    let is_helm = labels.contains(&("app.kubernetes.io/managed-by", "Helm"));
    let marked = DEPLOY_TOOL_MARKERS.iter().find(|(marks, _)| marks.iter().any(has));
    marked.or(is_helm.then_some(&DEPLOY_TOOL_MARKERS[0])).map(|(_, note)| *note)
}

/// Returns a warning if changing the pod template would not replace all pods, or would stop all pods at once.
fn rollout_behavior_warning(workload: &Object<'_>) -> Option<&'static str> {
    let is_held_back = workload.kind == Kind::ReplicaSet
        || workload.yaml.is_true_at("spec.paused")
        || workload.yaml.text_at("spec.updateStrategy.type") == Some("OnDelete")
        || workload.yaml.u64_at("spec.updateStrategy.rollingUpdate.partition") > Some(0);
    if is_held_back {
        return Some("a new pod template does not replace all running pods. Replace them before the upgrade.");
    }
    (workload.yaml.text_at("spec.strategy.type") == Some("Recreate"))
        .then_some("strategy Recreate stops all pods when the patch is applied, which is an outage.")
}
