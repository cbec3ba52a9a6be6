//! Reads what the plan of a GitOps object names into the input.

use std::path::Path;
use std::sync::atomic::Ordering;

use super::charts::FoundChart;
use super::plan::{ChartSource, Deployment, Part, Plan};
use super::refusal::Refusal;
use super::repository::relative;
use super::unread::Renderings;
use super::{Follower, unapplied};
use crate::base::Collect;
use crate::import::apps::namespaces;
use crate::import::message::{Message, code};
use crate::import::sources::chart::Chart;
use crate::import::sources::files::InputFiles;
use crate::import::sources::flux_build::FluxBuild;
use crate::import::sources::flux_variables::Variables;
use crate::import::sources::gitops_resource::Resource;
use crate::import::sources::helm::Release;
use crate::import::sources::render::{build_edited, build_kustomization};

impl Follower<'_> {
    /// Reads what the resource at `index` deploys.
    pub(super) fn read(&mut self, files: &mut InputFiles, index: usize, mut plan: Plan) {
        let resource = files.gitops_resources[index].clone();
        let first_file = files.file_names.len() as u32;
        let first_document = files.documents.len();
        let first_message = files.messages.len();
        let first_resource = files.gitops_resources.len();
        let mut source_starts = Vec::new();
        for (index, part) in plan.parts.into_iter().enumerate() {
            source_starts.extend(plan.source_starts.contains(&index).then_some(files.file_names.len() as u32));
            self.read_part(files, &resource, part, &mut plan.variables);
        }
        files.messages.extend(resource.variables_gap(&plan.variables));
        files.followed_files.extend((first_file..files.file_names.len() as u32).map(|file| (file, index)));
        self.directories.extend(plan.directories);
        if let Some(namespace) = &plan.namespace {
            namespaces::set_default(&mut files.documents[first_document..], namespace);
        }
        for added in &mut files.gitops_resources[first_resource..] {
            added.namespace = added.namespace.take().or_else(|| plan.namespace.clone());
            added.cluster = resource.destination();
        }
        unapplied::remove(files, &resource, first_document, &source_starts);
        self.destinations.add_read(&resource, &files.documents[first_document..]);
        let has_children = files.gitops_resources[first_resource..].iter().any(|it| it.role.is_followed());
        self.keep_messages(&resource, files.messages.split_off(first_message), has_children);
    }

    /// Keeps the `messages` from reading a resource. For another cluster, only those that may hide Applications count.
    fn keep_messages(&mut self, resource: &Resource, messages: Vec<Message>, has_children: bool) {
        for mut message in messages {
            // One source that cannot be rendered must not hide the findings in the others.
            if message.code == code::PROGRAM && !self.stop.load(Ordering::Relaxed) {
                message = Message { help: message.help, ..resource.gap(&message.text) };
            }
            let is_own_gap = resource.is_named_in(&message);
            if is_own_gap {
                self.destinations.add_unread(resource);
            }
            let is_unread_file = message.is_error || message.code == code::NOT_RENDERED && has_children;
            if !self.destinations.is_other(resource)
                || self.destinations.needs(resource) && (is_own_gap || is_unread_file)
            {
                self.messages.push(message);
            }
        }
    }

    fn read_part(&mut self, files: &mut InputFiles, resource: &Resource, part: Part, variables: &mut Variables) {
        if part.is_excluded(&self.input.exclude) {
            return;
        }
        let path = part.path().map(relative).unwrap_or_default();
        let (built, extended) = match part {
            Part::File(_) => return files.read_file(&path, false),
            Part::Chart(deployment) => {
                if let Err(refusal) = self.read_chart(files, resource, *deployment) {
                    self.refuse(files, resource, refusal);
                }
                return;
            }
            Part::Unread(refusal) => return self.refuse(files, resource, refusal),
            Part::Kustomization { root, .. } => (build_kustomization(&path, &root, self.stop), None),
            Part::Extended(it) => (build_edited(&path, &it.inputs, &it.file, it.text.clone(), self.stop), Some(*it)),
        };
        match built {
            Ok(manifests) => add_built(
                files,
                &path,
                variables.substitute(manifests),
                FluxBuild { extended, variables: variables.clone() },
            ),
            Err(error) => files.messages.push(error),
        }
    }

    fn refuse(&self, files: &mut InputFiles, resource: &Resource, refusal: Refusal) {
        files.messages.push(resource.refuse(&refusal));
        files.source_options.extend(refusal.option.filter(|_| self.destinations.needs(resource)));
    }

    fn read_chart(
        &mut self,
        files: &mut InputFiles,
        resource: &Resource,
        deployment: Deployment,
    ) -> Result<(), Refusal> {
        let Deployment { source, mut release, values_path, chart_files } = deployment;
        self.values_files.extend(release.values_files.iter().filter_map(|file| file.canonicalize().ok()));
        if !self.destinations.needs(resource) && matches!(source, ChartSource::Remote(_)) {
            return Ok(());
        }
        let chart = match &source {
            ChartSource::Local(directory) => FoundChart { path: relative(directory), is_copy: false },
            ChartSource::Remote(chart) => {
                if self.renderings.get_or_insert_with(|| Renderings::of(files)).has(chart, &release) {
                    return Ok(());
                }
                self.charts.find(chart, &self.stated)?
            }
        };
        self.covered.extend(chart.path.canonicalize());
        chart_files.add_to(&mut release, &chart)?;
        release.values_field = Some(resource.values_field(values_path, &source, chart.is_copy));
        release.chart.clone_from(&chart.path);
        let first_chart = files.charts.len();
        let first_message = files.messages.len();
        let missing = self.render(files, release);
        let Some(rendered) = files.charts.get(first_chart) else {
            // A name that helm refuses is a mistake of the release, and not of the command line.
            let errors = files.messages[first_message..].iter_mut();
            errors.filter(|it| it.code == code::OPTION).for_each(|it| it.code = code::PROGRAM);
            if missing.is_some() || Chart::open(&chart.path).is_some_and(|it| it.is_empty()) {
                files.messages.truncate(first_message);
            }
            return missing.map_or(Ok(()), Err);
        };
        if chart.is_copy {
            let place = (files.file_names[resource.file_index as usize].clone(), resource.node.line);
            files.file_names.origins_mut(rendered.file_index).iter_mut().for_each(|it| it.place = Some(place.clone()));
        }
        Ok(())
    }

    /// Renders a chart that is an argument.
    pub(in crate::import::sources) fn add_chart(&mut self, files: &mut InputFiles, release: Release) {
        self.render(files, release);
    }

    /// Renders a release with the dependencies that are at hand. Returns why another is not, if so.
    fn render(&mut self, files: &mut InputFiles, mut release: Release) -> Option<Refusal> {
        let missing = self.charts.add_dependencies(&mut release, &self.stated);
        self.covered.extend(release.dependencies.iter().filter_map(|path| path.canonicalize().ok()));
        files.add_release(release, self.version, self.stop);
        missing.filter(|_| !self.stop.load(Ordering::Relaxed))
    }
}

fn add_built(files: &mut InputFiles, directory: &Path, manifests: Vec<u8>, build: FluxBuild) {
    let listed = build.listed().iter().map(|path| relative(path)).collect_vec();
    files.flux_builds.insert(files.file_names.len() as u32, build);
    files.add_built(directory, &listed, manifests);
}
