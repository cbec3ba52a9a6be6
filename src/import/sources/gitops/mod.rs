//! `--render`: follows the objects of Argo CD and Flux to paths in their own repository, to the directories of
//! `--source`, and to the charts of `--charts`.
//!
//! Each source is followed completely or stays a gap. What it deploys replaces what the arguments gave for the same
//! files.

mod application_set;
mod charts;
mod destination;
mod directory;
mod flux;
mod ignored;
mod locator;
mod pending;
mod plan;
mod reading;
mod refusal;
mod releases;
pub(super) mod repository;
mod resources;
mod source;
mod unapplied;
pub(crate) mod unread;

use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};

use self::application_set::Listings;
use self::charts::ChartFinder;
use self::destination::Destinations;
use self::locator::{Locator, origin};
use self::pending::{Pending, Stage};
use self::plan::{ChartSource, Part, Plan};
use self::refusal::Refusal;
use self::resources::Key;
use self::unread::Renderings;
use super::files::InputFiles;
use super::gitops_resource::{Resource, Role};
use super::input::Input;
use super::mapping::StatedSources;
use crate::base::{Collect, VecMap, VecSet, Version};
use crate::import::message::{Message, code};
use crate::import::objects::kinds::Kind;
use crate::import::objects::{FlattenedObjects, Object, is_workload_kind};
use crate::import::syntax::unrendered::gitops_resource_warning;

/// The most Applications and Kustomizations that are followed. An estimate. It ends a chart that generates ever new
/// Applications.
const MAX_FOLLOWED: usize = 2000;
/// How often objects that deploy another definition of themselves are read again. An estimate.
const MAX_REDEFINITIONS: usize = 8;

pub(super) struct Follower<'a> {
    input: &'a Input,
    version: Version,
    stop: &'a AtomicBool,
    /// The canonical directories of the arguments.
    arguments: Vec<PathBuf>,
    stated: StatedSources<'a>,
    destinations: Destinations,
    /// The indexes of the resources that were followed or refused.
    settled: VecSet<usize>,
    /// The ApplicationSets that were expanded, by index, with the reasons for what is missing from their Applications.
    expanded: VecMap<usize, VecSet<Refusal>>,
    followed: VecSet<Key>,
    redefinitions: usize,
    /// The canonical files, kustomizations and charts that followed sources consist of.
    covered: VecSet<PathBuf>,
    /// Those that the sources of the resources that are left out consist of.
    unwanted: VecSet<PathBuf>,
    /// The canonical values files of the rendered releases.
    values_files: VecSet<PathBuf>,
    directories: VecSet<PathBuf>,
    listings: Listings,
    charts: ChartFinder<'a>,
    /// The last stage whose objects may be followed.
    stage: Stage,
    /// The releases whose output is in the input. `None` until a remote chart is met.
    renderings: Option<Renderings>,
    /// The messages about followed sources, which stay when those about the arguments' copies are removed.
    messages: Vec<Message>,
}

/// The input `before` the resource at `index` was read, with the definition that it has deployed of itself in `after`.
/// `None` if that is the same. The kustomization that bootstraps Flux often patches its own Kustomization.
fn with_deployed_form(mut before: InputFiles, after: &InputFiles, index: usize) -> Option<InputFiles> {
    let added = &after.gitops_resources[before.gitops_resources.len()..];
    let own = &mut before.gitops_resources[index];
    let is_same = |it: &&Resource| it.role == own.role && it.name() == own.name() && it.namespace() == own.namespace();
    let deployed = added.iter().find(is_same).filter(|it| it.key() != own.key())?;
    own.node.value = deployed.node.value.clone();
    Some(before)
}

impl<'a> Follower<'a> {
    pub(super) fn new(input: &'a Input, version: Version, stop: &'a AtomicBool) -> Follower<'a> {
        let paths = input.paths.iter().filter_map(|path| path.canonicalize().ok());
        let arguments = paths.filter_map(|it| Some(it.ancestors().find(|it| it.is_dir())?.to_owned())).collect_vec();
        Follower {
            input,
            version,
            stop,
            arguments,
            stated: StatedSources::new(&input.sources),
            destinations: Destinations::new(input.destination.as_deref()),
            settled: VecSet::new(),
            expanded: VecMap::new(),
            followed: VecSet::new(),
            redefinitions: 0,
            covered: VecSet::new(),
            unwanted: VecSet::new(),
            values_files: VecSet::new(),
            directories: VecSet::new(),
            listings: Listings::default(),
            charts: ChartFinder::new(input, stop),
            stage: Stage::Complete,
            renderings: None,
            messages: Vec::new(),
        }
    }

    /// Whether a followed source includes the file or directory at `place`.
    pub(super) fn covers(&self, place: &str) -> bool {
        !self.covered.is_empty() && origin(place).is_some_and(|path| self.covered.contains(&path))
    }

    /// Whether the file came from an argument, and a followed source includes it.
    fn is_replaced(&self, files: &InputFiles, file_index: u32) -> bool {
        !files.followed_files.contains_key(&file_index) && self.covers(&files.file_names[file_index as usize])
    }

    fn locator(&self, resource: &Resource) -> Locator<'_> {
        Locator::new(resource, &self.stated, &self.arguments)
    }

    /// Adds the Applications of each new ApplicationSet, as if they stood in its place.
    fn expand_sets(&mut self, files: &mut InputFiles) {
        let mut generated = Vec::new();
        for (index, set) in files.gitops_resources.iter().enumerate() {
            if set.role != Role::ApplicationSet || self.settled.contains(&index) || self.expanded.contains_key(&index) {
                continue;
            }
            let mut refusals = VecSet::new();
            let locator = Locator::new(set, &self.stated, &self.arguments);
            for result in application_set::expand(set.node.root(), &locator, &mut self.listings) {
                match result {
                    Ok(node) => generated.push(set.application(node, &locator.home)),
                    Err(refusal) => refusals.extend([refusal]),
                }
            }
            self.expanded.insert(index, refusals);
        }
        files.gitops_resources.extend(generated);
    }

    /// Follows all that can be followed so far. A parent goes before the resources in its files, which it may patch.
    pub(super) fn follow(&mut self, files: &mut InputFiles) {
        while !self.stop.load(Ordering::Relaxed) {
            files.exclude_gitops_resources(&self.input.exclude);
            self.expand_sets(files);
            files.exclude_gitops_resources(&self.input.exclude);
            let mut ready = Vec::new();
            for Pending { index, stage, plan } in self.pending(files) {
                let Ok(plan) = plan else { continue };
                self.expect_charts(&plan);
                ready.push((index, plan.parts.iter().flat_map(Part::covered_paths).collect_set(), stage, plan));
            }
            let rank = |index: usize, stage: Stage| {
                let resource = &files.gitops_resources[index];
                let is_deployed_by_other =
                    |path: PathBuf| ready.iter().any(|(other, paths, ..)| *other != index && paths.contains(&path));
                let is_from_argument = !files.followed_files.contains_key(&resource.file_index);
                (is_from_argument && origin(&resource.place).is_some_and(is_deployed_by_other), stage, is_from_argument)
            };
            let ranks = ready.iter().map(|(index, _, stage, _)| rank(*index, *stage)).collect_vec();
            let Some(first) = ranks.iter().min().filter(|(_, stage, _)| *stage <= self.stage) else { return };
            for ((index, paths, _, plan), _) in ready.into_iter().zip(&ranks).filter(|(_, rank)| *rank == first) {
                self.settle(files, index, paths, plan);
            }
        }
    }

    /// Reads what the resource at `index` deploys, which consists of `paths`, unless there is a reason not to.
    fn settle(&mut self, files: &mut InputFiles, index: usize, paths: VecSet<PathBuf>, plan: Plan) {
        let resource = &files.gitops_resources[index];
        if self.is_replaced(files, resource.file_index) || self.followed.contains(&resource.key()) {
            return;
        }
        self.settled.insert(index);
        if resource.is_left_out || self.destinations.can_skip(resource) {
            self.unwanted.extend(paths);
        } else if self.followed.len() >= MAX_FOLLOWED {
            self.messages.push(resource.gap(&format!("it has followed {MAX_FOLLOWED} already")));
        } else {
            let key = resource.key();
            let is_from_argument = !files.followed_files.contains_key(&resource.file_index);
            let deploys_itself = is_from_argument && origin(&resource.place).is_some_and(|it| paths.contains(&it));
            let before = (deploys_itself && self.redefinitions < MAX_REDEFINITIONS).then(|| files.clone());
            let message_count = self.messages.len();
            self.read(files, index, plan);
            if let Some(redefined) = before.and_then(|before| with_deployed_form(before, files, index)) {
                *files = redefined;
                self.messages.truncate(message_count);
                self.settled.remove(&index);
                self.redefinitions += 1;
                return;
            }
            self.followed.insert(key);
            self.covered.extend(paths);
        }
    }

    fn expect_charts(&mut self, plan: &Plan) {
        for part in &plan.parts {
            if let Part::Chart(deployment) = part
                && let ChartSource::Remote(chart) = &deployment.source
            {
                self.charts.expect(chart);
            }
        }
    }

    /// Leaves out the arguments' copies of what excluded resources deploy, except for GitOps objects.
    fn cover_unwanted(&mut self, files: &InputFiles) {
        if !self.unwanted.is_empty() {
            let with_resources = files.gitops_resources.iter().filter_map(|it| origin(&it.place)).collect_set();
            self.covered.extend(self.unwanted.difference(&with_resources).cloned());
        }
    }

    /// Counts the values files as part of their releases, except those that are also manifests.
    fn cover_values_files(&mut self, files: &InputFiles) {
        if self.values_files.is_empty() {
            return;
        }
        let objects = FlattenedObjects::from_documents(&files.documents).objects;
        // Some charts take `apiVersion` and `kind` as values.
        let named = objects.iter().filter(|object| !object.name.is_empty());
        let indexes = named.map(|object| object.yaml.file_index as usize).collect_set();
        let manifests = indexes.into_iter().filter_map(|index| origin(&files.file_names[index])).collect_set();
        self.covered.extend(self.values_files.iter().filter(|file| !manifests.contains(*file)).cloned());
    }

    /// Removes what followed sources replace, and leaves a gap for all that was not followed.
    pub(super) fn finish(mut self, files: &mut InputFiles) {
        for stage in [Stage::MissingSecret, Stage::MissingConfigMap, Stage::Releases] {
            self.stage = stage;
            self.follow(files);
        }
        self.cover_values_files(files);
        self.cover_unwanted(files);
        let indexes = 0..files.file_names.len() as u32;
        let replaced = indexes.filter(|index| self.is_replaced(files, *index)).collect_set();
        let mut gaps = Vec::new();
        for (index, refusal) in self.refusals(files, &replaced) {
            let resource = &files.gitops_resources[index];
            self.destinations.add_unread(resource);
            if self.destinations.needs(resource) {
                gaps.push(resource.refuse(&refusal));
                files.source_options.extend(refusal.option);
            }
        }
        let resources = &files.gitops_resources;
        let followed = resources.iter().filter(|it| it.role.is_followed());
        let general = followed.filter_map(|it| gitops_resource_warning(&it.node, &it.place));
        let general = general.map(|it| (it.place, it.text)).collect_set();
        files.messages.retain(|message| !self.covers(&message.place));
        files.messages.append(&mut self.messages);
        files.messages.retain(|it| !general.contains(&(it.place.clone(), it.text.clone())));
        files.documents.retain(|document| !replaced.contains(&document.file_index));
        files.kustomizations.retain(|it| !self.covers(&it.file().display().to_string()));
        files.skipped.retain(|file| !(file.is_noteworthy && self.covers(&file.name)));
        gaps.extend(self.undeployed(files));
        files.messages.extend(gaps);
        self.destinations.finish(files);
        // Without a destination, not all sources have been asked for.
        if !files.messages.iter().any(|message| message.is_error) {
            files.messages.extend(self.stated.unused().into_iter().filter(|_| !self.input.inherits_sources));
        }
    }

    /// Each resource that is not followed completely, by index, with the reason.
    fn refusals(&self, files: &InputFiles, replaced: &VecSet<u32>) -> Vec<(usize, Refusal)> {
        let resources = &files.gitops_resources;
        let mut refusals = Vec::new();
        for Pending { index, plan, .. } in self.pending(files) {
            refusals.push((index, plan.err().unwrap_or_else(|| "it was interrupted".into())));
        }
        for (index, own) in self.expanded.iter().filter(|(index, _)| !replaced.contains(&resources[**index].file_index))
        {
            refusals.extend(own.iter().map(|refusal| (*index, refusal.clone())));
        }
        let current = resources.iter().filter(|it| !replaced.contains(&it.file_index)).map(Resource::key).collect_set();
        let outdated = self.settled.iter().filter(|index| !current.contains(&resources[**index].key()));
        refusals.extend(outdated.map(|index| (*index, "what deploys its file also changes or removes it".into())));
        refusals
    }

    /// The gaps for files in followed directories that no source includes, such as a PDB that a kustomization omits.
    fn undeployed(&self, files: &InputFiles) -> Vec<Message> {
        if self.directories.is_empty() {
            return Vec::new();
        }
        let objects = FlattenedObjects::from_documents(&files.documents).objects;
        let matters = |it: &&Object<'_>| is_workload_kind(it.kind) || matches!(it.kind, Kind::Pdb | Kind::Hpa);
        let indexes = objects.iter().filter(matters).map(|object| object.yaml.file_index).collect_set();
        let names = indexes
            .iter()
            .filter(|index| !files.followed_files.contains_key(*index))
            .map(|index| &files.file_names[*index as usize]);
        let is_inside = |path: PathBuf| path.ancestors().any(|it| self.directories.contains(it));
        let gap = |name: &String| {
            Message::warning(code::NOT_RENDERED, name, "no Application or Flux Kustomization deploys this file")
                .with_help("add it to what is deployed, or pass only the Applications and Kustomizations")
        };
        names.filter(|name| origin(name).is_some_and(is_inside)).map(gap).collect_vec()
    }
}
