//! Changes that keep pods available during a drain: replicas, PodDisruptionBudgets and spreading.

use super::change::FieldValues;
use super::edit::{Edit, FieldPath};
use super::obstacles::{ManualChangeReason, check_template_patchable};
use super::planner::{NewPdb, PatchPlanner, PlanResult, PlannedEdits};
use super::yaml::{CommentedMapEntry, Yaml};
use crate::base::Collect;
use crate::config::selector::{HOSTNAME_LABEL, Selector, ZONE_LABEL};
use crate::import::apps::scheduling::affinity::{AFFINITY_LABEL_KEYS_MINOR, SPREAD_LABEL_KEYS_MINOR};
use crate::import::apps::scheduling::constraints::{REQUIRED_ANTI_AFFINITY_PATH, is_hard_spread_constraint};
use crate::import::apps::{App, WorkloadKind};
use crate::import::checks::lints::POLICY_V1_SINCE_K8S_MINOR;
use crate::import::objects::Object;
use crate::import::objects::kinds::Kind;
use crate::import::syntax::tree::YamlRef;
use crate::search::remedies::workload_change::SpreadTopology;
use crate::world::behaviour::NODE_TAINTS_POLICY_MINOR;

/// The first minor version that enables `unhealthyPodEvictionPolicy` by default. Source: KEP-3017.
const UNHEALTHY_EVICTION_MINOR: u16 = 27;
/// The first minor version that enables `topologySpreadConstraints` by default. Source: KEP-895.
const TOPOLOGY_SPREAD_MINOR: u16 = 18;

const PDB_PATCH_COMMENT: &str = "Limits how many pods a node drain may evict before their replacements are Ready.";
const TAINTS_POLICY_PATCH_COMMENT: &str = "Does not count cordoned nodes, which would keep replacement pods Pending.";
const MATCH_LABEL_KEYS_PATCH_COMMENT: &str =
    "Counts only pods of the same revision, so that it also holds after a rolling update.";

fn min_max_replicas_paths(autoscaler: &Object<'_>) -> [&'static str; 2] {
    match autoscaler.kind == Kind::ScaledObject {
        true => ["spec.minReplicaCount", "spec.maxReplicaCount"],
        false => ["spec.minReplicas", "spec.maxReplicas"],
    }
}

/// The label with which a workload's controller marks the pods of one revision, if revisions run side by side.
fn revision_hash_label_key(app: &App<'_>) -> Option<&'static str> {
    match app.object.kind_name {
        "Deployment" => Some("pod-template-hash"),
        "Rollout" => Some("rollouts-pod-template-hash"),
        _ => None,
    }
}

impl<'a> PatchPlanner<'_, 'a> {
    /// Finds the workload's autoscaler. KEDA generates an HPA from its ScaledObject, so a ScaledObject takes
    /// precedence.
    fn find_autoscaler(&self, app: &App<'a>) -> Option<Object<'a>> {
        let kinds = [Kind::ScaledObject, Kind::Hpa];
        let mut all = kinds.into_iter().flat_map(|kind| self.objects_of_kind(kind, app.object.namespace));
        all.find(|it| it.yaml.text_at("spec.scaleTargetRef.name") == Some(app.object.name)).copied()
    }

    /// Returns an edit that raises the replica count at `path` to `count`, if it is lower or unset.
    fn edit_raising_replica_count(&self, object: &Object<'a>, path: &str, count: u64, reason: &str) -> Option<Edit> {
        (self.object_with_planned_edits(object).u64_at(path) < Some(count))
            .then(|| Edit::set(FieldPath::new(path), count, reason))
    }

    pub(super) fn plan_replica_increase(&self, app: &App<'a>, count: u64) -> PlannedEdits<'a> {
        let reason = "Another replica keeps serving while a pod is evicted.";
        let Some(autoscaler) = self.find_autoscaler(app) else {
            let edit = self.edit_raising_replica_count(&app.object, "spec.replicas", count, reason);
            let note = "the manifest has no `replicas`. If something else scales the workload, leave this change out, \
                        because it would overwrite that count.";
            let is_unset = app.object.yaml.get("spec.replicas").is_none();
            return PlannedEdits::for_object(app.object, edit).with_note_for_reviewer(is_unset.then_some(note));
        };
        let [min, max] = min_max_replicas_paths(&autoscaler);
        let raise_max = |_| self.edit_raising_replica_count(&autoscaler, max, count, "Must not be below the minimum.");
        let max = autoscaler.yaml.get(max).and_then(raise_max);
        let apply_scales_down = !app.object.is_exported_from_cluster()
            && app.object.yaml.u64_at("spec.replicas").is_some_and(|it| it < count);
        let note = "remove spec.replicas from the manifest. Each `kubectl apply` scales the workload down to it until \
                    the autoscaler reacts.";
        let edits = self.edit_raising_replica_count(&autoscaler, min, count, reason).into_iter().chain(max);
        PlannedEdits::for_object(autoscaler, edits).with_note_for_reviewer(apply_scales_down.then_some(note))
    }

    pub(super) fn plan_max_replicas_increase(&self, app: &App<'a>, count: u64) -> PlanResult<'a> {
        let autoscaler = self.find_autoscaler(app).ok_or("The autoscaler is not in the input.")?;
        let [_, max] = min_max_replicas_paths(&autoscaler);
        let edit = self.edit_raising_replica_count(&autoscaler, max, count, "Leaves room for another replica.");
        Ok(PlannedEdits::for_object(autoscaler, edit))
    }

    /// Changes the workload's own PodDisruptionBudget, or adds one. The API server refuses to evict a pod that has two
    /// PDBs.
    pub(super) fn plan_pdb_add_or_update(&self, app: &App<'a>, fields: &FieldValues) -> PlanResult<'a> {
        if let Some(own) = app.pdb {
            return self.plan_pdb_update(own, fields);
        }
        let existing = self.objects_of_kind(Kind::Pdb, app.object.namespace);
        let selects = |budget: &&Object<'_>| {
            let selector = budget.yaml.get("spec.selector").map(Selector::from_label_selector);
            selector.is_some_and(|it| it.fits(&app.labels) || app.pods.iter().any(|pod| it.fits(&pod.labels())))
        };
        // An object without a namespace may be deployed to any namespace, so such a PDB may select this workload.
        let has_namespace = |object: &Object<'_>| object.yaml.get("metadata.namespace").is_some();
        let may_share_namespace =
            |it: &&Object<'_>| it.namespace == app.object.namespace || has_namespace(it) != has_namespace(&app.object);
        if let Some(shared) = self.pdbs.iter().filter(may_share_namespace).find(selects) {
            let shared = shared.display_name();
            return Err(format!("A pod must not have two, so change {shared} or exclude these pods from it."));
        }
        if app.workload_kind == WorkloadKind::Job {
            return Err("Select its pods by the label `job-name`, and delete the budget with the Job.".to_owned());
        }
        check_template_patchable(app)?;
        self.require_field_support(fields)?;
        if app.workload_kind == WorkloadKind::DaemonSet {
            return Err("A drain does not evict the pods of a DaemonSet.".to_owned());
        }
        let added = self.new_pdbs.iter().filter(|budget| budget.workload.namespace == app.object.namespace);
        if added.clone().any(|budget| budget.workload.identity() == app.object.identity()) {
            return Err("Add the field to the PodDisruptionBudget in the patch.".to_owned());
        }
        let is_free =
            |name: &String| existing.iter().all(|it| it.name != name) && added.clone().all(|it| it.name != *name);
        let mut names =
            [app.object.name.to_owned()].into_iter().chain((2..).map(|n| format!("{}-{n}", app.object.name)));
        let name = names.find(is_free).unwrap_or_default();
        let mut spec = fields.iter().map(|(field, value)| CommentedMapEntry::new(field, value.clone())).collect_vec();
        spec.iter_mut().take(1).for_each(|first| first.comment = PDB_PATCH_COMMENT.to_owned());
        spec.push(CommentedMapEntry::new("selector", self.exclusive_selector(app)?));
        let api =
            if self.oldest_version.at_least(1, POLICY_V1_SINCE_K8S_MINOR) { "policy/v1" } else { "policy/v1beta1" };
        let namespace = app.object.yaml.text_at("metadata.namespace").map(|it| ("namespace", it.into()));
        let manifest = Yaml::map([
            ("apiVersion", api.into()),
            ("kind", "PodDisruptionBudget".into()),
            ("metadata", Yaml::map([("name", name.as_str().into())].into_iter().chain(namespace))),
            ("spec", Yaml::Map(spec)),
        ]);
        Ok(PlannedEdits {
            new_pdb: Some(NewPdb { workload: app.object, name, manifest, request: None }),
            ..PlannedEdits::default()
        })
    }

    pub(super) fn plan_pdb_update(&self, pdb: Object<'a>, fields: &FieldValues) -> PlanResult<'a> {
        self.require_field_support(fields)?;
        let mut edits = Vec::new();
        for (field, value) in fields {
            let other = match *field {
                "maxUnavailable" => Some("spec.minAvailable"),
                "minAvailable" => Some("spec.maxUnavailable"),
                _ => None,
            };
            let reason = other.map_or("Pods that are not Ready must not block a node drain.", |_| PDB_PATCH_COMMENT);
            edits.push(Edit::set(FieldPath::new("spec").with_key_appended(field), value.clone(), reason));
            edits.extend(
                other.map(|it| Edit::remove(FieldPath::new(it), "A PodDisruptionBudget can have only one limit.")),
            );
        }
        Ok(PlannedEdits::for_object(pdb, edits))
    }

    /// Fails if the cluster's Kubernetes version is too old to support one of `fields`.
    fn require_field_support(&self, fields: &FieldValues) -> Result<(), ManualChangeReason> {
        match fields.iter().any(|(field, _)| *field == "unhealthyPodEvictionPolicy") {
            true => self.require_minor_version(UNHEALTHY_EVICTION_MINOR),
            false => Ok(()),
        }
    }

    pub(super) fn require_minor_version(&self, minor: u16) -> Result<(), ManualChangeReason> {
        match self.oldest_version.at_least(1, minor) {
            true => Ok(()),
            false => Err(format!("That needs Kubernetes 1.{minor} or later.")),
        }
    }

    /// Adds a hard topology spread constraint, or tightens the one that the workload has for this topology.
    pub(super) fn plan_topology_spread(&self, app: &App<'a>, topology: SpreadTopology) -> PlanResult<'a> {
        self.require_minor_version(TOPOLOGY_SPREAD_MINOR)?;
        let (key, reason) = match topology {
            SpreadTopology::Hosts => {
                (HOSTNAME_LABEL, "Spreads the replicas over nodes, so that one drain does not evict them all.")
            }
            SpreadTopology::Zones => {
                (ZONE_LABEL, "Spreads the replicas over zones, so that they are not all upgraded together.")
            }
        };
        let mut fields = vec![
            CommentedMapEntry::new("maxSkew", 1),
            CommentedMapEntry::new("topologyKey", key),
            CommentedMapEntry::new("whenUnsatisfiable", "DoNotSchedule"),
        ];
        let has_taints_policy = self.oldest_version.at_least(1, NODE_TAINTS_POLICY_MINOR);
        if has_taints_policy {
            fields.push(CommentedMapEntry::new("nodeTaintsPolicy", "Honor").with_comment(TAINTS_POLICY_PATCH_COMMENT));
        }
        let revisions = self.match_label_keys_entry(app, SPREAD_LABEL_KEYS_MINOR);
        let path = FieldPath::in_pod_spec("topologySpreadConstraints");
        let constraints = app.pod_spec.items_at("topologySpreadConstraints").enumerate();
        let same_key = constraints.filter(|(_, it)| it.text_at("topologyKey") == Some(key));
        let is_own = |it: YamlRef<'_>| {
            it.field("labelSelector").is_some_and(|selector| Selector::from_label_selector(selector).fits(&app.labels))
        };
        // The API server allows one hard spread constraint per topology key, so look for an existing one to edit.
        let hard_constraint = same_key.clone().find(|(_, it)| is_hard_spread_constraint(*it));
        let edits = match hard_constraint.or(same_key.clone().find(|(_, it)| is_own(*it))) {
            Some((_, foreign)) if !is_own(foreign) => {
                return Err(format!("Correct the labelSelector of its constraint for {key}, which counts other pods."));
            }
            Some((index, own)) => {
                fields.extend(revisions.filter(|_| own.field("matchLabelKeys").is_none()));
                let edit = |CommentedMapEntry { key, value, comment }| {
                    let reason = if comment.is_empty() { reason } else { &comment };
                    Edit::set(path.with_index_appended(index).with_key_appended(&key), value, reason)
                };
                fields.into_iter().map(edit).collect_vec()
            }
            None => {
                fields.push(CommentedMapEntry::new("labelSelector", self.exclusive_selector(app)?));
                fields.extend(revisions);
                vec![Edit::append_to_list(self.object_with_planned_edits(&app.object), path, Yaml::Map(fields), reason)]
            }
        };
        let note = "before Kubernetes 1.26, a topology spread constraint counts cordoned and tainted nodes, which can \
                    keep pods Pending.";
        Ok(PlannedEdits::for_object(app.object, edits).with_note_for_reviewer((!has_taints_policy).then_some(note)))
    }

    /// Sets `nodeTaintsPolicy: Honor` in all hard topology spread constraints.
    pub(super) fn plan_taints_policy(&self, app: &App<'a>) -> PlanResult<'a> {
        self.require_minor_version(NODE_TAINTS_POLICY_MINOR)?;
        let path = FieldPath::in_pod_spec("topologySpreadConstraints");
        let list = path.find_value_in(self.object_with_planned_edits(&app.object));
        let constraints = list.into_iter().flat_map(YamlRef::list_items).enumerate();
        let mut edits = Vec::new();
        for (index, _) in constraints.filter(|(_, it)| is_hard_spread_constraint(*it)) {
            let field = path.with_index_appended(index).with_key_appended("nodeTaintsPolicy");
            edits.push(Edit::set(field, "Honor", TAINTS_POLICY_PATCH_COMMENT));
        }
        match edits.is_empty() {
            true => Err("The pod template has no constraint with DoNotSchedule.".to_owned()),
            false => Ok(PlannedEdits::for_object(app.object, edits)),
        }
    }

    pub(super) fn plan_host_anti_affinity(&self, app: &App<'a>) -> PlanResult<'a> {
        let mut term = vec![
            CommentedMapEntry::new("topologyKey", HOSTNAME_LABEL),
            CommentedMapEntry::new("labelSelector", self.exclusive_selector(app)?),
        ];
        let revisions = self.match_label_keys_entry(app, AFFINITY_LABEL_KEYS_MINOR);
        let note = (revisions.is_none() && revision_hash_label_key(app).is_some())
            .then_some("with this podAntiAffinity, a rolling update needs a spare node or maxUnavailable above 0.");
        term.extend(revisions.map(|it| it.with_comment("A rolling update needs no spare node.")));
        let path = FieldPath::in_pod_spec(REQUIRED_ANTI_AFFINITY_PATH);
        let reason = "Keeps the replicas on different nodes, so that a drain evicts only one.";
        let edits = [Edit::append_to_list(self.object_with_planned_edits(&app.object), path, Yaml::Map(term), reason)];
        Ok(PlannedEdits::for_object(app.object, edits).with_note_for_reviewer(note))
    }

    fn match_label_keys_entry(&self, app: &App<'a>, since_minor_version: u16) -> Option<CommentedMapEntry> {
        let label = revision_hash_label_key(app).filter(|_| self.oldest_version.at_least(1, since_minor_version))?;
        Some(
            CommentedMapEntry::new("matchLabelKeys", Yaml::string_list([label]))
                .with_comment(MATCH_LABEL_KEYS_PATCH_COMMENT),
        )
    }
}
