//! The pod templates from which pods would be created during or after the upgrade.

use crate::base::Collect;
use crate::import::apps::scheduling::claims::Claim;
use crate::import::apps::scheduling::placement;
use crate::import::apps::{App, WorkloadKind, role_evidence};
use crate::import::objects::kinds::Kind;
use crate::import::objects::lookup::ObjectIndex;
use crate::import::objects::{Object, is_workload_kind};
use crate::import::output::tables::LineValue;
use crate::import::syntax::tree::YamlRef;
use crate::world::behaviour::preflight::Level;

pub(super) struct PodTemplate<'r, 'a> {
    pub(super) owner: Object<'a>,
    /// `None` for a CronJob.
    pub(super) app: Option<&'r App<'a>>,
    pub(super) metadata: Option<YamlRef<'a>>,
    pub(super) spec: YamlRef<'a>,
    /// The running pods, if the input has them.
    pub(super) pods: &'r [Object<'a>],
    pub(super) replicas: u32,
    /// False for a CronJob. A failure of its pods is not downtime, and so is only a warning.
    pub(super) is_simulated: bool,
    /// False for a bare pod, which nothing creates again.
    pub(super) has_controller: bool,
    /// Whether its pods may have only one node to run on.
    pub(super) is_pinned: bool,
    /// Whether the workload has a `volume` in the scenario.
    pub(super) has_volume: bool,
    /// The container that holds the only copy of a database, and the database's name.
    pub(super) database: Option<(YamlRef<'a>, &'a str)>,
}

impl<'r, 'a> PodTemplate<'r, 'a> {
    pub(super) fn of(app: &'r App<'a>) -> Self {
        PodTemplate {
            owner: app.object,
            app: Some(app),
            metadata: app.pod_metadata(),
            spec: app.pod_spec,
            pods: &app.pods,
            replicas: app.replicas.value,
            is_simulated: true,
            has_controller: app.workload_kind != WorkloadKind::Pod,
            is_pinned: app.workload_kind == WorkloadKind::DaemonSet || placement::selects_nodes(app),
            has_volume: matches!(app.table.value("volume"), Some(LineValue::Table(_))),
            database: role_evidence::database(app),
        }
    }

    /// The level of a problem that stops its pods.
    pub(super) const fn level_of_harm(&self, is_certain: bool) -> Level {
        if self.is_simulated { Level::of_harm(is_certain) } else { Level::Warning }
    }

    pub(super) fn containers(&self) -> impl Iterator<Item = YamlRef<'a>> + use<'a> {
        containers(self.spec)
    }

    /// The entries of `volumes` and `volumeClaimTemplates`.
    pub(super) fn volumes(&self) -> impl Iterator<Item = YamlRef<'a>> + use<'a> {
        self.spec.items_at("volumes").chain(self.owner.yaml.items_at("spec.volumeClaimTemplates"))
    }

    pub(super) fn claims(&self, volume: YamlRef<'a>, index: &ObjectIndex<'a>) -> Vec<Claim<'a>> {
        Claim::behind(volume, &self.owner, self.replicas, index)
    }
}

/// The containers and init containers of a pod spec.
pub(super) fn containers(spec: YamlRef<'_>) -> impl Iterator<Item = YamlRef<'_>> {
    spec.items_at("containers").chain(spec.items_at("initContainers"))
}

/// Leaves out workloads without replicas, and incomplete templates: those that a profile generates for an operator's
/// resource, and Kustomize patches.
pub(super) fn pod_templates<'r, 'a>(given: &[Object<'a>], apps: &'r [App<'a>]) -> Vec<PodTemplate<'r, 'a>> {
    let known = given.iter().filter(|it| is_workload_kind(it.kind)).map(Object::identity).collect_set();
    let is_given = |app: &&App<'a>| {
        let source = app.pods.first().filter(|_| app.object.kind == Kind::Pod).unwrap_or(&app.object);
        known.contains(&source.identity())
    };
    let workloads = apps.iter().filter(is_given).map(PodTemplate::of);
    let cron_jobs = given.iter().filter(|it| it.kind == Kind::CronJob && !it.yaml.is_true_at("spec.suspend"));
    let cron_jobs = cron_jobs.filter_map(|job| {
        let template = job.yaml.get("spec.jobTemplate.spec.template")?;
        let (metadata, spec) = (template.field("metadata"), template.field("spec")?);
        Some(PodTemplate {
            owner: *job,
            app: None,
            metadata,
            spec,
            pods: &[],
            replicas: 1,
            is_simulated: false,
            has_controller: true,
            is_pinned: false,
            has_volume: false,
            database: None,
        })
    });
    let is_complete = |it: &PodTemplate<'_, '_>| it.containers().any(|container| container.field("image").is_some());
    workloads.chain(cron_jobs).filter(|it| it.replicas > 0 && is_complete(it)).collect_vec()
}
