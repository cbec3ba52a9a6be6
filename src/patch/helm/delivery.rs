//! Sends each fix of a release the way that the search has found for it.

use super::installed::Installed;
use super::search::{Problem, Progress, Search, Status};
use super::{Fix, Goal, HelmPatch, Limits, PLACEHOLDER_NAME, ValuesEdit, flux};
use crate::base::Collect;
use crate::import::message::UnusableInput;
use crate::import::objects::{FlattenedObjects, Object};
use crate::import::sources::files::InputFiles;
use crate::import::{Options, import_with};
use crate::patch::edit::EditedObject;
use crate::patch::notes::HELM_NOTE;
use crate::patch::planner::{NewPdb, PatchPlanner};
use crate::patch::readers::Readers;
use crate::patch::unified::WorkDir;
use crate::patch::withheld::Withheld;
use crate::patch::yaml::Yaml;
use crate::patch::{PlannedPatches, apply_patches_to_input, folder};

const GLOBAL_NOTE: &str =
    "the diff changes what its chart renders by default, so check its releases outside this checkout.";
const UNNAMED_NOTE: &str = "a new value has the name `release-name`. Run advise again with the real --release-name.";

enum Route {
    Diff,
    /// The values file of the patch.
    Values,
    PostRenderer,
    /// The post-renderer of the HelmRelease, in the diff.
    Flux,
    /// Has the reason.
    ByHand(String),
}

/// The fixes of a release that no edit of its values or templates in the diff makes.
struct Routed {
    /// For the patch's own values file or post-renderer.
    foreign: Vec<Fix>,
    by_flux: Vec<Fix>,
}

/// `flux` is the HelmRelease, if it may get a post-renderer.
fn route(release: &Progress<'_>, flux: Option<&Object<'_>>, fix: &Fix, status: &Status, limits: Limits<'_>) -> Route {
    let installed = &release.installed;
    let is_own = fix.template.as_ref().is_some_and(|template| installed.owns(template));
    let runs_helm = installed.chart.release.values_field.is_none();
    let has_duplicates = release.original.as_ref().is_some_and(|it| it.duplicate_keys > 0);
    let field = fix.field();
    Route::ByHand(match &status.problem {
        _ if status.is_made && installed.needs_post_renderer() => return Route::Values,
        _ if status.is_made => return Route::Diff,
        Some(Problem::Refused(_)) if fix.sets_replicas() => {
            "The chart refuses that with these values; set the count and run `helm template` to see why.".to_owned()
        }
        _ if runs_helm && !is_own && !has_duplicates => return Route::PostRenderer,
        // The chart may derive a list of peers from its count.
        Some(problem) if fix.sets_replicas() => format!("The value {}.", describe(problem)),
        _ if flux.is_some_and(|it| fix.fits_in(it)) && !has_duplicates => return Route::Flux,
        Some(problem) => format!("The value {}.", describe(problem)),
        None if (limits.is_out_of_time)() => "The time budget ran out before its place was found.".to_owned(),
        None if installed.is_templated() => "Another chart writes its values, so set it through that one.".to_owned(),
        None if is_own => format!("No value sets {field}, and no edit of its template changes only that."),
        None if runs_helm => format!("No value sets {field}, and a post-renderer fails on the chart's duplicate key."),
        None if installed.chart.release.values_field.as_ref().is_some_and(|it| it.is_chart_remote) => {
            format!("No value sets {field}. If the chart is your own, pass its directory with --source to get a diff.")
        }
        None => format!("No value sets {field}, and its template is outside the checkout."),
    })
}

fn describe(problem: &Problem) -> String {
    match problem {
        Problem::Refused(key) => format!("`{key}` is rejected by a template"),
        Problem::Shared(key) => format!("`{key}` makes the change but also changes other workloads"),
        Problem::SideEffects(key) => format!("`{key}` makes the change but also changes other fields"),
    }
}

impl PlannedPatches {
    /// Finds the values and the edits of templates that make the changes of rendered objects. What has no place is
    /// added to `withheld`. Unless Argo CD or Flux deploys a release, `patched_input` then holds helm's real output.
    ///
    /// # Errors
    /// If that output cannot be imported.
    pub(crate) fn deliver_through_helm(
        &mut self,
        files: &InputFiles,
        options: &Options,
        readers: &Readers<'_>,
        limits: Limits<'_>,
    ) -> Result<(), UnusableInput> {
        if self.fixes.iter().all(|fix| fix.template.is_none()) {
            return Ok(());
        }
        let directory = WorkDir::current();
        let search = Search::run(Installed::all(files, directory.as_ref(), readers), &self.fixes, limits);
        self.withheld.remarks.extend(search.remarks.clone());
        let is_piped = |fix: &&Fix| files.charts.iter().all(|chart| chart.file_index != fix.file_index);
        let mut foreign = self.fixes.iter().filter(is_piped).cloned().collect_vec();
        let objects = FlattenedObjects::from_documents(&files.documents).objects;
        for release in &search.releases {
            let Routed { foreign: more, by_flux } = self.route_fixes(release, &objects, limits);
            foreign.extend(more);
            self.record_values(release, &search, &by_flux, &objects);
        }
        self.charts.texts = search.texts.clone();
        // This post-renderer is a script for one release, which Argo CD and Flux do not run.
        let charts =
            foreign.iter().filter_map(|fix| Some((fix.file_index, &fix.template.as_ref()?.chart))).collect_set();
        let post_rendered =
            charts.first().map(|(file, _)| *file).filter(|_| charts.len() == 1 && !files.follows_gitops());
        let is_rendered = self.render_again(&search, post_rendered, files, options)?;
        let is_in_diff = |file: u32| self.charts.fixes.iter().any(|fix| fix.file_index == file);
        self.files.retain(|file| !is_in_diff(file.location.file));
        if post_rendered.is_some() || charts.is_empty() {
            self.objects_by_review_note.remove(HELM_NOTE);
        }
        if let Some(file_index) = post_rendered {
            let release = search.releases.iter().find(|it| it.installed.chart.file_index == file_index);
            let tree = release.and_then(|it| it.own_values(&search.draft)).filter(|_| is_rendered);
            self.helm = Some(self.take_post_renderer(release, tree));
        }
        Ok(())
    }

    fn route_fixes(&mut self, release: &Progress<'_>, objects: &[Object<'_>], limits: Limits<'_>) -> Routed {
        let flux = flux::release(&release.installed, objects);
        let mut foreign = Vec::new();
        let mut by_flux = Vec::new();
        for (fix, status) in release.fixes.iter().zip(&release.statuses) {
            match route(release, flux, fix, status, limits) {
                Route::Diff => self.charts.fixes.push(fix.clone()),
                Route::Flux => {
                    self.charts.fixes.push(fix.clone());
                    by_flux.push(fix.clone());
                }
                Route::Values => foreign.push(fix.clone()),
                Route::PostRenderer => {
                    foreign.push(fix.clone());
                    let Some(problem) = status.problem.as_ref().map(describe) else { continue };
                    let advice = "so the post-renderer makes the change. Check that the chart allows it.";
                    self.add_note(&format!("the value {problem}, {advice}"), fix);
                }
                Route::ByHand(reason) => self.leave_by_hand(fix, &reason),
            }
            for file in &status.files {
                self.charts.requests.entry(file.clone()).or_default().extend(fix.requests.iter().copied());
            }
            if status.is_global {
                self.add_note(GLOBAL_NOTE, fix);
            }
        }
        Routed { foreign, by_flux }
    }

    fn leave_by_hand(&mut self, fix: &Fix, reason: &str) {
        self.withheld.unplaced.extend(fix.requests.iter().map(|request| (*request, reason.to_owned())));
    }

    fn add_note(&mut self, note: &str, fix: &Fix) {
        let titles = self.objects_by_review_note.entry(note.to_owned()).or_default();
        titles.extend((!titles.contains(&fix.title)).then(|| fix.title.clone()));
    }

    fn record_values(&mut self, release: &Progress<'_>, search: &Search<'_>, by_flux: &[Fix], objects: &[Object<'_>]) {
        let chart = release.installed.chart;
        let reads_edit = search.texts.keys().any(|path| release.installed.reads(path));

        // Flux packs the `valuesFiles` into the chart, and Argo CD keeps them apart.
        let packs_values = flux::is_release(&release.installed, objects);
        let edits_chart =
            search.texts.keys().any(|path| release.installed.has_part(path)) || reads_edit && packs_values;
        if let Some(field) = chart.release.values_field.as_ref().filter(|it| it.needs_new_version && edits_chart) {
            self.charts.versioned.insert(chart.release.chart.clone(), field.owner.clone());
        }
        let has_placeholder = search.draft.values.values().any(|it| it.render_flow().contains(PLACEHOLDER_NAME));
        if let Some(fix) =
            release.fixes.first().filter(|_| reads_edit && has_placeholder && chart.release.name.is_none())
        {
            self.add_note(UNNAMED_NOTE, fix);
        }
        let values = release.own_values(&search.draft);
        let Some(field) = chart.release.values_field.as_ref().filter(|_| values.is_some() || !by_flux.is_empty())
        else {
            return;
        };
        let mut edit = ValuesEdit {
            field: field.clone(),
            values: values.cloned().unwrap_or(Yaml::Map(Vec::new())),
            has_parameters: field.is_complete && !chart.release.parameters.is_empty(),
            patches: Vec::new(),
            pdbs: Vec::new(),
            requests: release.requests(),
            subjects: release.fixes.iter().flat_map(|fix| fix.subjects.iter().cloned()).collect_set(),
        };
        edit.add_post_rendered(by_flux, objects);
        self.charts.values.push(edit);
    }

    /// `release` is `None` if the user rendered the chart. `tree` has the values that go with the post-renderer.
    fn take_post_renderer(&mut self, release: Option<&Progress<'_>>, tree: Option<&Yaml>) -> HelmPatch {
        let names = &self.patched_input.file_names;
        let patches = self.files.iter().filter(|it| names.origin(it.location).is_some()).cloned().collect_vec();
        if release.is_some() {
            self.files.retain(|file| names.origin(file.location).is_none());
        }
        let fixes = release.filter(|_| tree.is_some()).into_iter().flat_map(|it| it.fixes.iter().zip(&it.statuses));
        HelmPatch {
            release: release.map(|it| it.installed.chart.release.clone()),
            values: tree.map(Yaml::render).unwrap_or_default(),
            by_values: fixes.filter(|(_, status)| status.is_made).map(|(fix, _)| fix.describe()).collect_vec(),
            by_post_renderer: self.fixes.iter().filter(|it| it.template.is_some()).map(Fix::describe).collect_vec(),
            tree: tree.cloned().unwrap_or(Yaml::Map(Vec::new())),
            patches,
        }
    }

    /// Puts helm's new output in place of that of each release which the user installs, and keeps the patches of the
    /// other fixes. Returns false, and changes nothing, if there is no such output or it lacks one of their objects.
    fn render_again(
        &mut self,
        search: &Search<'_>,
        post_rendered: Option<u32>,
        files: &InputFiles,
        options: &Options,
    ) -> Result<bool, UnusableInput> {
        let mut rendered = None;
        let mut fixes = self.fixes.clone();
        for release in &search.releases {
            let chart = release.installed.chart;
            let is_delivered = !release.installed.needs_post_renderer() || post_rendered == Some(chart.file_index);
            let is_direct = is_delivered && chart.release.values_field.is_none();
            let Some(manifests) = release.manifests.clone().filter(|_| is_direct) else { continue };
            rendered = Some(rendered.as_ref().unwrap_or(files).with_new_rendering(chart, manifests)?);
            fixes.retain(|fix| fix.file_index != chart.file_index);
            let open = release.fixes.iter().zip(&release.statuses).filter(|(_, status)| !status.is_made);
            fixes.extend(open.map(|(fix, _)| fix.clone()));
        }
        let Some(files) = rendered else { return Ok(false) };
        let mut planned = None;
        import_with(&files, options, &mut |input| {
            let mut planner = PatchPlanner::new(input, &files, input.current_version, &[], Withheld::default());
            for fix in &fixes {
                let Some(object) = input.objects.iter().copied().find(|object| fix.is_for(object)) else { return };
                match fix.goal.clone() {
                    Goal::Pdb { name, manifest } => {
                        planner.new_pdbs.push(NewPdb { workload: object, name, manifest, request: None });
                    }
                    Goal::Edits(edits) => {
                        let entry = planner.edited_objects.entry(object.identity());
                        let edited = entry.or_insert_with(|| EditedObject::new(object));
                        edits.into_iter().for_each(|edit| edited.apply_and_record(edit));
                    }
                }
            }
            planned = Some((folder::patch_files_in_apply_order(&planner), apply_patches_to_input(&files, &planner)));
        })?;
        let Some((patches, patched_input)) = planned else { return Ok(false) };
        self.files = patches;
        self.patched_input = patched_input;
        self.fixes = fixes;
        Ok(true)
    }
}
