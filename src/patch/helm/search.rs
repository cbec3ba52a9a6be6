//! Tries candidates for each fix, and keeps those after which every release differs by the fixes alone.
//!
//! helm takes most of the time, so the next candidates of all fixes of a release are rendered together, and only
//! separated if the result is wrong.

use std::collections::VecDeque;
use std::path::PathBuf;

use super::counts::Count;
use super::draft::{Candidate, Draft, Home, Texts};
use super::installed::Installed;
use super::keys::{Key, Keys};
use super::rendering::{Noise, Rendering};
use super::sites::Sites;
use super::{Fix, Goal, Limits, hooks, values};
use crate::base::{Collect, VecMap};
use crate::import::sources::chart::library_templates;
use crate::import::sources::render::TEMPLATE_REFUSAL;
use crate::import::syntax::comments::names_count;
use crate::import::syntax::file_names::TemplatePath;
use crate::patch::edit::Request;
use crate::patch::withheld::{Remarks, remark};
use crate::patch::yaml::Yaml;

/// The count of an object that states none. Source: kubernetes/api `apps/v1/types.go`, `DeploymentSpec`.
const DEFAULT_REPLICAS: i64 = 1;

/// Why the value with this key does not serve, although it is the one for a fix.
#[derive(Clone, Debug)]
pub(super) enum Problem {
    /// A template calls `fail`.
    Refused(String),
    /// It also changes the replica counts of other workloads.
    Shared(String),
    SideEffects(String),
}

/// What the search has found for one fix.
#[derive(Clone, Debug, Default)]
pub(super) struct Status {
    pub(super) is_made: bool,
    /// Whether its edit reaches every release of the chart.
    pub(super) is_global: bool,
    /// The key of its value. Empty if it has none.
    pub(super) key: Key,
    /// The files that its edit changes.
    pub(super) files: Vec<PathBuf>,
    pub(super) problem: Option<Problem>,
}

pub(super) struct Progress<'a> {
    pub(super) installed: Installed<'a>,
    pub(super) fixes: Vec<Fix>,
    /// One for each fix.
    pub(super) statuses: Vec<Status>,
    /// helm's output with the edits that were kept. `None` if none concerns the release.
    pub(super) manifests: Option<Vec<u8>>,
    /// `None` until it is needed, or if helm fails.
    pub(super) original: Option<Rendering>,
    noise: Noise,
}

pub(super) struct Search<'a> {
    pub(super) releases: Vec<Progress<'a>>,
    /// The edits that were kept.
    pub(super) draft: Draft,
    pub(super) texts: Texts,
    /// The comments on the values that set a replica count.
    pub(super) remarks: Remarks,
    limits: Limits<'a>,
}

/// A candidate for the fix with this index.
type Attempt = (usize, Candidate);

/// The rendering of one release with more edits.
struct Trial {
    /// One for each fix.
    made: Vec<bool>,
    /// The paths that differ although no fix changes them.
    side_effects: Vec<String>,
    manifests: Vec<u8>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Failure {
    Refused,
    Other,
}

impl Progress<'_> {
    fn render(&self, texts: &Texts, added: Option<&Yaml>, limits: Limits<'_>) -> Result<(Rendering, Vec<u8>), Failure> {
        let output = self.installed.render(texts, added, limits.stop).ok_or(Failure::Other)?;
        match output.succeeded.then(|| Rendering::parse(&output.stdout)).flatten() {
            Some(rendering) => Ok((rendering, output.stdout)),
            None if output.stderr.contains(TEMPLATE_REFUSAL) => Err(Failure::Refused),
            None => Err(Failure::Other),
        }
    }

    fn render_unedited(&self, limits: Limits<'_>) -> Option<Rendering> {
        self.render(&Texts::new(), None, limits).ok().map(|(rendering, _)| rendering)
    }

    fn render_original(&mut self, limits: Limits<'_>) {
        if self.original.is_none() {
            self.original = self.render_unedited(limits);
        }
    }

    pub(super) fn own_values<'d>(&self, draft: &'d Draft) -> Option<&'d Yaml> {
        draft.values.get(&Home::Release(self.installed.chart.file_index))
    }

    pub(super) fn requests(&self) -> Vec<Request> {
        let mut requests = Vec::new();
        for (fix, status) in self.fixes.iter().zip(&self.statuses) {
            requests.extend(fix.requests.iter().map(|index| Request { index: *index, keys: status.key.clone() }));
        }
        requests
    }

    fn try_draft(&mut self, draft: &Draft, texts: &Texts, limits: Limits<'_>) -> Result<Trial, Failure> {
        self.render_original(limits);
        let original = self.original.as_ref().ok_or(Failure::Other)?;
        let (new, manifests) = self.render(texts, self.own_values(draft), limits)?;
        let (made, mut side_effects) = original.judge(&new, &self.fixes, &self.noise);
        // They may be random values or times, which the original values then show too.
        if !side_effects.is_empty()
            && let Some(again) = self.render_unedited(limits)
        {
            self.noise.learn(original, &again);
            side_effects = original.judge(&new, &self.fixes, &self.noise).1;
        }
        Ok(Trial { made, side_effects, manifests })
    }

    fn accepts(&self, trial: &Trial) -> bool {
        let undoes = self.statuses.iter().zip(&trial.made).any(|(status, now)| status.is_made && !now);
        trial.side_effects.is_empty() && !undoes
    }

    fn keep(&mut self, trial: Trial) {
        for (status, is_made) in self.statuses.iter_mut().zip(trial.made) {
            status.is_made = is_made;
        }
        self.manifests = Some(trial.manifests);
    }

    /// The indexes of the new PDBs, or else of the other fixes, that are still to be made.
    fn open_fixes(&self, are_pdbs: bool) -> Vec<usize> {
        let is_wanted = |index: &usize| matches!(self.fixes[*index].goal, Goal::Pdb { .. }) == are_pdbs;
        (0..self.fixes.len()).filter(is_wanted).filter(|index| !self.statuses[*index].is_made).collect_vec()
    }

    /// A template must not get around a chart that refuses a count, or that derives something from it.
    fn may_edit_template(&self, index: usize) -> bool {
        let fix = &self.fixes[index];
        let is_guarded = self.statuses[index].problem.is_some() && names_count(&fix.field());
        fix.template.as_ref().is_some_and(|it| self.installed.owns(it)) && !is_guarded
    }
}

impl<'a> Search<'a> {
    pub(super) fn run(releases: Vec<Installed<'a>>, fixes: &[Fix], limits: Limits<'a>) -> Search<'a> {
        let start = |installed: Installed<'a>| {
            let fixes = fixes.iter().filter(|fix| fix.file_index == installed.chart.file_index).cloned().collect_vec();
            let statuses = vec![Status::default(); fixes.len()];
            Progress { installed, fixes, statuses, manifests: None, original: None, noise: Noise::default() }
        };
        let releases = releases.into_iter().map(start).collect_vec();
        let mut search =
            Search { releases, draft: Draft::default(), texts: Texts::new(), remarks: Remarks::new(), limits };
        for release in 0..search.releases.len() {
            search.place_fixes(release);
        }
        search
    }

    fn place_fixes(&mut self, release: usize) {
        let progress = &mut self.releases[release];
        let templates = progress.fixes.iter().filter_map(|fix| fix.template.clone()).collect_set();
        if templates.is_empty() {
            return;
        }
        progress.render_original(self.limits);
        let installed = &progress.installed.chart.release;
        let libraries = library_templates(&installed.chart);
        let read = |template: TemplatePath| (template.clone(), Keys::read(installed, &template, &libraries));
        let keys = templates.into_iter().map(read).collect_map();
        // Charts often render a PDB only for several replicas.
        for are_pdbs in [false, true] {
            self.try_in_rounds(release, self.value_candidates(release, are_pdbs, &keys));
            if !are_pdbs {
                self.find_remarks(release, &keys);
            }
            self.try_in_rounds(release, self.template_candidates(release, are_pdbs, &keys).unwrap_or_default());
        }
    }

    fn value_candidates(&self, release: usize, are_pdbs: bool, keys: &KeysByTemplate) -> Queues {
        let progress = &self.releases[release];
        let field = progress.installed.chart.release.values_field.as_ref();
        // The key to remove may be in another object.
        let can_remove = field.is_none_or(|field| field.is_complete);
        let queue = |index: usize| {
            let fix = &progress.fixes[index];
            let keys = keys[fix.template.as_ref()?].for_workload(&fix.name);
            let mut candidates = values::candidates(fix, progress.original.as_ref()?, &keys);
            candidates.retain(|it| can_remove || it.assignments.iter().all(|(_, value)| *value != Yaml::Null));
            Some((index, VecDeque::from(candidates)))
        };
        progress.open_fixes(are_pdbs).into_iter().filter_map(queue).collect_vec()
    }

    fn template_candidates(&self, release: usize, are_pdbs: bool, keys: &KeysByTemplate) -> Option<Queues> {
        let progress = &self.releases[release];
        let mut open = progress.open_fixes(are_pdbs);
        open.retain(|index| progress.may_edit_template(*index));
        if open.is_empty() || (self.limits.is_out_of_time)() {
            return None;
        }
        let original = progress.original.as_ref()?;
        let wanted = open.iter().flat_map(|index| hooks::keys_to_locate(&progress.fixes[*index], original));
        let mut texts = self.draft.without_splices().texts()?;
        let mut sites = Sites::mark(&progress.installed.templates(), &wanted.collect_set(), &mut texts);
        sites.read(progress.render(&texts, progress.own_values(&self.draft), self.limits).ok()?.0);
        let queue = |index: usize| {
            let fix = &progress.fixes[index];
            let fixed = original.fixed_object(fix, &progress.fixes)?;
            let keys = &keys[fix.template.as_ref()?];
            Some((index, VecDeque::from(hooks::candidates(fix, &fixed, &sites, keys, &progress.installed)?)))
        };
        Some(open.into_iter().filter_map(queue).collect_vec())
    }

    fn try_in_rounds(&mut self, release: usize, mut queues: Queues) {
        loop {
            let progress = &self.releases[release];
            let mut batch: Vec<Attempt> = Vec::new();
            for (index, queue) in queues.iter_mut().filter(|(index, _)| !progress.statuses[*index].is_made) {
                queue.retain(|it| it.assignments.is_empty() || progress.installed.home(&it.key).is_some());
                let next = queue.pop_front_if(|next| !batch.iter().any(|(_, other)| next.excludes(other)));
                batch.extend(next.map(|candidate| (*index, candidate)));
            }
            if batch.is_empty() {
                return;
            }
            self.try_together(release, batch);
        }
    }

    fn try_together(&mut self, release: usize, mut batch: Vec<Attempt>) {
        batch.retain(|(index, _)| !self.releases[release].statuses[*index].is_made);
        if batch.is_empty() || (self.limits.is_out_of_time)() {
            return;
        }
        let mut draft = self.draft.clone();
        batch.iter().for_each(|(_, candidate)| draft.add(candidate, self.home(release, candidate)));
        let Some(texts) = draft.texts() else { return self.try_apart(release, batch, None) };
        let trial = match self.releases[release].try_draft(&draft, &texts, self.limits) {
            Ok(trial) => trial,
            Err(Failure::Refused) => return self.try_apart(release, batch, Some(Problem::Refused)),
            Err(Failure::Other) => return self.try_apart(release, batch, None),
        };
        if batch.iter().any(|(index, _)| !trial.made[*index]) {
            batch.retain(|(index, _)| trial.made[*index]);
            return self.try_together(release, batch);
        }
        if !self.releases[release].accepts(&trial) {
            let is_shared = trial.side_effects.iter().all(|path| Rendering::is_replica_count(path));
            return self.try_apart(
                release,
                batch,
                Some(if is_shared { Problem::Shared } else { Problem::SideEffects }),
            );
        }
        let Some(others) = self.try_others(release, &draft, &texts) else {
            return self.try_apart(release, batch, Some(Problem::Shared));
        };
        for (index, candidate) in &batch {
            let home = self.home(release, candidate);
            let progress = &mut self.releases[release];
            let status = &mut progress.statuses[*index];
            status.is_global = home.as_ref().is_none_or(|home| progress.installed.is_default(home));
            status.files = candidate.files(home);
            status.key.clone_from(&candidate.key);
        }
        for (index, trial) in others.into_iter().chain([(release, trial)]) {
            self.releases[index].keep(trial);
        }
        self.draft = draft;
        self.texts = texts;
    }

    fn home(&self, release: usize, candidate: &Candidate) -> Option<Home> {
        self.releases[release].installed.home(&candidate.key).filter(|_| !candidate.assignments.is_empty())
    }

    /// Goes on after `batch` has failed as a whole.
    fn try_apart(&mut self, release: usize, mut batch: Vec<Attempt>, problem: Option<fn(String) -> Problem>) {
        let [(index, candidate)] = &batch[..] else {
            let second = batch.split_off(batch.len() / 2);
            self.try_together(release, batch);
            return self.try_together(release, second);
        };
        let known = &mut self.releases[release].statuses[*index].problem;
        let problem = problem.filter(|_| candidate.splice.is_none()).map(|problem| problem(candidate.key.join(".")));
        if known.is_none() || matches!(problem, Some(Problem::Refused(_))) {
            *known = problem;
        }
    }

    /// Renders the other releases that read a newly edited file. `None` if one changes by more than its own fixes.
    fn try_others(&mut self, release: usize, draft: &Draft, texts: &Texts) -> Option<Vec<(usize, Trial)>> {
        let edited = texts.iter().filter(|(path, text)| self.texts.get(*path) != Some(*text)).collect_vec();
        let mut trials = Vec::new();
        for (index, other) in self.releases.iter_mut().enumerate() {
            if index != release && edited.iter().any(|(path, _)| other.installed.reads(path)) {
                let trial = other.try_draft(draft, texts, self.limits).ok()?;
                trials.push((index, Some(trial).filter(|trial| other.accepts(trial))?));
            }
        }
        Some(trials)
    }

    /// This ignores the time budget, because a post-renderer would otherwise raise the count.
    fn find_remarks(&mut self, release: usize, keys: &KeysByTemplate) {
        let progress = &self.releases[release];
        let Some(original) = &progress.original else { return };
        // The counts of one chart are probed with the same values.
        let mut renderings: VecMap<String, Option<Rendering>> = VecMap::new();
        for (fix, status) in progress.fixes.iter().zip(&progress.statuses) {
            let Some(template) = fix.template.as_ref().filter(|_| names_count(&fix.field())) else { continue };
            let stated = original.number(fix);
            let mut render = |values: Yaml| {
                let render = || progress.render(&Texts::new(), Some(&values), self.limits).ok().map(|it| it.0);
                let rendering = renderings.entry(values.render_flow()).or_insert_with(render).as_ref()?;
                rendering.number(fix).or_else(|| stated.is_none().then_some(DEFAULT_REPLICAS))
            };
            let value = stated.unwrap_or(DEFAULT_REPLICAS);
            let mut count = Count { value, can_rise: status.is_made, render: &mut render };
            let Some(comment) = keys[template].commented.comment_on(&mut count) else { continue };
            self.remarks.extend(fix.subjects.iter().map(|subject| (subject.clone(), remark(comment))));
        }
    }
}

type KeysByTemplate = VecMap<TemplatePath, Keys>;
/// The candidates that are left for each fix, by its index.
type Queues = Vec<(usize, VecDeque<Candidate>)>;
