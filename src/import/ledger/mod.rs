//! Accounts for the input: each object, file and facts entry is used, irrelevant for a stated reason, or a gap.

mod assumptions;
pub(super) mod policies;
mod unknown_kinds;

use super::apps::namespaces::split_references;
use serde::Serialize;

use super::apps::{App, cron_jobs, custom_resources};
use super::cluster::readers::static_pods::is_static_pod;
use super::message::{Message, code};
use super::objects::kinds::{Kind, TERRAFORM_PSEUDO_API_GROUP};
use super::objects::{Definition, FlattenedObjects, Object, ObjectFilter, is_workload_kind, unmodelled};
use super::output::gaps::{UnsimulatedInputWithFileAndLine, strip_line_and_column};
use super::output::tables::ScenarioTable;
use super::profiles::ProductProfiles;
use super::sources::files::InputFiles;
use crate::base::{Collect, VecMap, VecSet};

const UNKNOWN_KIND_REASON: &str = "an unknown kind that refers to nothing that is simulated and describes no pods";

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
enum Status {
    Used,
    Irrelevant,
    Gap,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
enum Subject {
    Object,
    File,
    Fact,
    /// A gap that belongs to no other entry, such as a kind that the cluster did not list.
    Other,
}

/// One line of the ledger.
#[derive(Clone, Debug, Serialize)]
pub(super) struct Entry {
    #[serde(rename = "type")]
    subject: Subject,
    kind: Option<String>,
    namespace: Option<String>,
    name: String,
    location: Option<String>,
    status: Status,
    reason: String,
    /// The id of the entry's first gap.
    gap: Option<String>,
}

impl Entry {
    fn new(subject: Subject, name: &str, status: Status, reason: &str) -> Entry {
        let (name, reason) = (name.to_owned(), reason.to_owned());
        Entry { subject, kind: None, namespace: None, name, location: None, status, reason, gap: None }
    }

    fn with_gap(self, gap: Option<&UnsimulatedInputWithFileAndLine>) -> Entry {
        let Some(gap) = gap else { return self };
        Entry { status: Status::Gap, reason: gap.message.clone(), gap: Some(gap.id.clone()), ..self }
    }
}

/// What became of the objects that reached the scenario's builder.
#[derive(Debug, Default)]
pub(super) struct Usage {
    /// The workloads and pods that are simulated, and the custom resources that own them.
    simulated: VecSet<Definition>,
    idle: VecMap<Definition, &'static str>,
}

impl Usage {
    /// Also adds to `cluster` the gaps for unknown kinds and for references that fail by namespace.
    pub(super) fn new<'a>(
        objects: &[Object<'a>],
        apps: &[App<'a>],
        profiles: &ProductProfiles,
        cluster: &mut ScenarioTable,
    ) -> Usage {
        let mut simulated = custom_resources::workload_owner_definitions(objects, apps);
        simulated.extend(apps.iter().flat_map(|app| app.pods.iter().chain([&app.object])).map(Object::definition));
        let running = apps.iter().filter(|app| app.replicas.value > 0).map(|app| app.object.definition()).collect_set();
        let has_job =
            |cron: &&Object<'_>| cron_jobs::job_of(cron).is_some_and(|job| running.contains(&job.definition()));
        simulated.extend(objects.iter().filter(has_job).map(Object::definition));
        let idle = cluster.idle_objects.iter().copied().collect_map();
        let reported = cluster.unsimulated_inputs.iter().filter_map(|gap| gap.object).collect_set();
        let usage = Usage { simulated, idle };
        let may_be_gap = |object: &&Object<'_>| usage.is_unknown(object) && !reported.contains(&object.definition());
        let context = unknown_kinds::Context::new(objects, apps, &usage.idle, profiles);
        cluster.unsimulated_inputs.extend(objects.iter().filter(may_be_gap).filter_map(|object| context.gap(object)));
        cluster.unsimulated_inputs.extend(policies::gaps(objects));
        cluster.unsimulated_inputs.extend(split_references(objects).iter().map(|it| it.to_gap()));
        usage
    }

    fn is_unknown(&self, object: &Object<'_>) -> bool {
        object.kind == Kind::Other
            && !self.simulated.contains(&object.definition())
            && unmodelled::irrelevance(object).is_none()
    }

    /// The status of an imported object that has no gap, and the reason for it.
    fn status(&self, object: &Object<'_>) -> (Status, &'static str) {
        let irrelevant = if let Some(reason) = self.idle.get(&object.definition()) {
            reason
        } else if self.simulated.contains(&object.definition()) || object.kind == Kind::Pod && is_static_pod(object) {
            return (Status::Used, "simulated");
        } else if object.kind == Kind::ReplicaSet && object.owner_kind_and_name().is_some() {
            "its owner or its pods are simulated instead"
        } else if is_workload_kind(object.kind) {
            "it has no running pods during the upgrade"
        } else if object.kind == Kind::CronJob {
            "schedules are not simulated"
        } else if object.kind == Kind::ManifestGenerator && !object.is_exported_from_cluster() {
            return (Status::Used, "followed to the objects that it deploys");
        } else if object.kind == Kind::ManifestGenerator {
            "the objects that it deployed are read from the cluster"
        } else if matches!(object.kind, Kind::Irrelevant | Kind::Other) {
            unmodelled::irrelevance(object).unwrap_or(UNKNOWN_KIND_REASON)
        } else {
            return (Status::Used, object.kind.describe_how_imported());
        };
        (Status::Irrelevant, irrelevant)
    }
}

/// Everything that the ledger is built from.
pub(super) struct Account<'r, 'a> {
    pub(super) files: &'a InputFiles,
    pub(super) filter: &'r ObjectFilter,
    /// The input's objects that passed the filter and the checks.
    pub(super) imported: &'r [Object<'a>],
    pub(super) usage: &'r Usage,
    pub(super) tables: &'r [ScenarioTable],
    pub(super) gaps: &'r [UnsimulatedInputWithFileAndLine],
    pub(super) messages: &'r [Message],
}

#[derive(Clone, Debug, Default)]
pub(super) struct Ledger {
    pub(super) entries: Vec<Entry>,
    /// What a report names under its verdict: input that is no gap, but that the user may expect to have an effect.
    pub(super) unused: Vec<String>,
}

impl Account<'_, '_> {
    pub(super) fn ledger(&self) -> Ledger {
        let is_unsimulated = |object: &&Object<'_>| !self.usage.simulated.contains(&object.definition());
        let unused = assumptions::describe(&self.imported.iter().filter(is_unsimulated).copied().collect_vec());
        let mut ledger = Ledger { unused, ..Ledger::default() };
        self.add_files(&mut ledger);
        self.add_facts(&mut ledger);
        self.add_objects(&mut ledger);
        let listed = ledger.entries.iter().filter_map(|entry| entry.gap.clone()).collect_set();
        for gap in self.gaps.iter().filter(|gap| !listed.contains(&gap.id)) {
            let entry = Entry::new(Subject::Other, &gap.id, Status::Gap, "").with_gap(Some(gap));
            ledger.entries.push(Entry { location: gap.location.clone(), ..entry });
        }
        ledger
    }

    /// The gaps that concern a whole file and not one of its objects, by file name.
    fn file_gaps(&self) -> VecMap<&str, &UnsimulatedInputWithFileAndLine> {
        let gaps = self.gaps.iter().filter(|gap| gap.object.is_none());
        gaps.filter_map(|gap| Some((strip_line_and_column(gap.location.as_deref()?), gap))).collect_map()
    }

    fn add_files(&self, ledger: &mut Ledger) {
        let (gaps, skipped) = (self.file_gaps(), self.files.skipped.iter().map(|it| (&*it.name, it)).collect_map());
        let read = self.files.file_names.iter().map(String::as_str);
        for name in read.chain(self.files.profiles.user_files()) {
            let entry = match skipped.get(name) {
                Some(file) => {
                    ledger.unused.extend(file.is_noteworthy.then(|| name.to_owned()));
                    Entry::new(Subject::File, name, Status::Irrelevant, file.reason)
                }
                None => Entry::new(Subject::File, name, Status::Used, "read"),
            };
            ledger.entries.push(entry.with_gap(gaps.get(name).copied()));
        }
    }

    fn add_facts(&self, ledger: &mut Ledger) {
        let gaps = self.gaps.iter().filter_map(|gap| Some((gap.location.as_deref()?, gap))).collect_map();
        let warnings = self.messages.iter().filter(|message| message.code == code::UNUSED_FACT);
        let warnings = warnings.map(|message| (message.place.as_str(), message)).collect_map();
        for (name, place) in self.files.facts.entries() {
            let (gap, warning) = (gaps.get(&*place).copied(), warnings.get(&*place));
            ledger.unused.extend(warning.filter(|_| gap.is_none()).map(|_| format!("{place} ({name})")));
            let (status, reason) = warning.map_or((Status::Used, "read"), |it| (Status::Irrelevant, &it.text));
            let entry = Entry::new(Subject::Fact, name, status, reason).with_gap(gap);
            ledger.entries.push(Entry { location: Some(place), ..entry });
        }
    }

    fn add_objects(&self, ledger: &mut Ledger) {
        let (by_id, file_gaps) = (self.gaps.iter().map(|gap| (&gap.id, gap)).collect_map(), self.file_gaps());
        let in_tables = self.tables.iter().flat_map(|table| &table.unsimulated_inputs).rev();
        let gaps = in_tables.filter_map(|gap| Some((gap.object?, *by_id.get(&gap.id)?))).collect_map();
        let imported = self.imported.iter().map(|object| (object.definition(), object)).collect_map();
        let by_place = self.gaps.iter().filter_map(|gap| Some((gap.location.as_ref()?, gap))).collect_map();
        let mut unknown_kinds = VecSet::new();
        for object in FlattenedObjects::from_documents(&self.files.documents).objects {
            let file = &*self.files.file_names[object.yaml.file_index as usize];
            let (definition, file_gap) = (object.definition(), file_gaps.get(file).copied());
            let ((status, reason), gap) = match imported.get(&definition) {
                Some(object) if object.kind == Kind::ManifestGenerator => {
                    let places = [format!("{file}:{}", object.yaml.node.line), self.files.format_location(object.yaml)];
                    let own = places.iter().find_map(|place| by_place.get(place)).copied();
                    (self.usage.status(object), own.or(file_gap.filter(|gap| gap.old_id.is_none())))
                }
                Some(object) => (self.usage.status(object), gaps.get(&definition).copied()),
                None if !self.filter.includes_object(&object, file) => {
                    ((Status::Irrelevant, "left out by --namespace, --selector or --exclude"), None)
                }
                None => ((Status::Irrelevant, "another definition of the object or cluster is used"), file_gap),
            };
            // A cluster has many idle objects, and nobody chose to export them.
            if gap.is_none() && self.usage.idle.contains_key(&definition) && !object.is_exported_from_cluster() {
                ledger.unused.push(format!("{} ({reason})", object.display_name()));
            } else if gap.is_none() && imported.get(&definition).is_some_and(|it| self.usage.is_unknown(it)) {
                unknown_kinds.insert(object.qualified_kind());
            } else if object.kind == Kind::Irrelevant && object.api_group() == TERRAFORM_PSEUDO_API_GROUP {
                unknown_kinds.insert(object.kind_name.to_owned());
            }
            ledger.entries.push(Entry {
                kind: Some(object.kind_name.to_owned()),
                namespace: object.yaml.text_at("metadata.namespace").map(str::to_owned),
                location: Some(self.files.format_location(object.yaml)),
                ..Entry::new(Subject::Object, object.name, status, reason).with_gap(gap)
            });
        }
        ledger.unused.extend(unknown_kinds);
    }
}
