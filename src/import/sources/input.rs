//! Combines the sources of an import: files, rendered directories and a live cluster.

use std::io::Read;
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;

use super::discovery::{self, Discovered};
use super::files::InputFiles;
use super::gitops::Follower;
use super::gitops::repository::checkout_root;
use super::helm::Release;
use super::live;
use super::mapping::SourceDirectory;
use super::read::filtered_sorted_objects;
use super::render::{HelmOrKustomizeDir, RenderTool, build_kustomization};
use crate::base::{Collect, VecSet, Version};
use crate::config::{Diagnostics, Sources};
use crate::import::cluster::read_cluster;
use crate::import::cluster::stated::{Stated, Statements};
use crate::import::facts::parse::parse_facts_file;
use crate::import::message::{Message, UnusableInput, code};
use crate::import::objects::ObjectFilter;
use crate::import::profiles::parse_profile;
use crate::import::syntax::pattern::GlobPattern;
use crate::import::syntax::tree::Location;

/// The sources that an import reads its objects from.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Input {
    /// Files and directories, or `-` for standard input.
    pub paths: Vec<PathBuf>,
    /// Files whose path matches one of these patterns are not opened.
    pub exclude: Vec<GlobPattern>,
    /// The kubeconfig context of a live cluster to read with `kubectl`.
    pub context: Option<String>,
    /// Whether to render paths that are kustomizations or Helm charts with `kustomize` or `helm`, and to follow
    /// the objects of Argo CD and Flux to paths in their repository, and to `charts`.
    pub render: bool,
    /// The facts file, with user-supplied values that manifests lack. Without one, a
    /// [`FACTS_FILE`](crate::scenario::guesses::FACTS_FILE) among `paths`, in their directories or beside them is read.
    pub facts: Option<PathBuf>,
    /// Product profiles (TOML descriptions of operators and other products) to use in addition to the built-in ones.
    pub profiles: Vec<PathBuf>,
    /// The namespace of the objects that have none. Without it, they are in `default`, unless a reference shows that
    /// they belong to the only namespace that the input names. Also the namespace that charts are rendered for.
    pub default_namespace: Option<String>,
    /// The version before the upgrade, in place of the one in the input.
    pub(crate) from: Option<String>,
    /// The target of the upgrade. Unless the present version is stated, charts are rendered for the one before it.
    pub to: Option<String>,
    /// The values files for the one chart among `paths`. A later file overrides an earlier one.
    pub values: Vec<PathBuf>,
    /// The release name for the one chart among `paths`.
    pub release_name: Option<String>,
    /// The directory with the charts of the remote releases that `render` follows, each as `NAME-VERSION.tgz` or
    /// unpacked as `NAME/`.
    pub charts: Option<PathBuf>,
    /// Whether `helm` may download the pinned charts that `charts` lacks into that directory.
    pub pull_charts: bool,
    /// Where the repositories that `render` follows are, apart from the checkout of `paths`.
    pub sources: Vec<SourceDirectory>,
    /// The cluster to judge, of those that Applications deploy to. Commas separate several names of one cluster.
    pub destination: Option<String>,
    /// Whether `sources` were given for another input, so that some may not be needed.
    pub(crate) inherits_sources: bool,
    /// Manifests in memory, each with its path. Their directory among `paths` is not opened.
    pub(crate) embedded: Vec<(PathBuf, &'static str)>,
}

impl Input {
    /// Reads every source. Setting `stop` kills a running kubectl, kustomize or helm.
    ///
    /// # Errors
    /// Lists each source that cannot be read. A kind that the cluster refuses to list is a warning, not an error.
    pub fn read(&self, stdin: &mut dyn Read, stop: &AtomicBool) -> Result<InputFiles, UnusableInput> {
        self.check_chart_options()?;
        self.check_chart_store()?;
        self.check_gitops_options()?;
        let is_facts = |path: &PathBuf| discovery::is_facts_file(path) || self.facts.as_ref() == Some(path);
        let (mut plain, mut renderable, mut seen) = (Vec::new(), Vec::new(), VecSet::new());
        for path in self.paths.iter().filter(|path| !is_facts(path) && seen.insert(*path)) {
            match self.render.then(|| HelmOrKustomizeDir::detect(path)).flatten() {
                Some(directory) => renderable.push(directory),
                None if self.embedded.iter().any(|(file, _)| file.parent() == Some(path)) => {}
                None => plain.push(path.clone()),
            }
        }
        let mut files = InputFiles::read_unvalidated(&plain, stdin, &self.exclude);
        for (file, text) in &self.embedded {
            files.parse_file_contents(file.display().to_string(), text.as_bytes().to_vec(), false);
        }
        let cluster = self.context.as_ref().map(|context| live::connect(context, stop));
        let cluster = cluster.transpose().map_err(|error| UnusableInput { messages: vec![error] })?;
        if self.render {
            files = self.rendered(files, &renderable, cluster.as_ref().map(|it| it.version), stop);
            files.record_helm_version(stop);
        }
        files.exclude_gitops_resources(&self.exclude);
        if let Some(Err(error)) = cluster.map(|cluster| live::read_live_cluster(cluster, &mut files)) {
            files.messages.push(error);
        }
        let facts = match &self.facts {
            Some(path) => Discovered { file: Some(path.clone()), ..Discovered::default() },
            None => discovery::discover(&self.paths, &files.nested_facts, &self.exclude)?,
        };
        files.messages.extend(facts.warnings);
        files.title = self.title(files.follows_gitops());
        files.start_version.clone_from(&self.from);
        files.default_namespace.clone_from(&self.default_namespace);
        let files =
            self.profiles.iter().fold(files.run_cross_file_checks(), |files, path| read_profile_file(files, path));
        match facts.file {
            Some(path) => add_facts_file(files, &path, facts.covers_more),
            None => files,
        }
    }

    /// Renders for the version before the upgrade. If only the output states it, as a kustomization with the cluster's
    /// definition does, renders again.
    fn rendered(
        &self,
        mut files: InputFiles,
        renderable: &[HelmOrKustomizeDir],
        server_version: Option<Version>,
        stop: &AtomicBool,
    ) -> InputFiles {
        let expected = self.start_version(&files, server_version);
        let mut rendered = files.clone();
        self.render_into(&mut rendered, renderable, expected, stop);
        let found = self.start_version(&rendered, server_version);
        if found == expected {
            return rendered;
        }
        self.render_into(&mut files, renderable, found, stop);
        files
    }

    /// Renders the directories, and follows the GitOps objects in them and in `files`.
    fn render_into(
        &self,
        files: &mut InputFiles,
        renderable: &[HelmOrKustomizeDir],
        version: Version,
        stop: &AtomicBool,
    ) {
        let mut follower = Follower::new(self, version, stop);
        follower.follow(files);
        let has_chart_options = !self.values.is_empty() || self.release_name.is_some();
        for HelmOrKustomizeDir { directory, tool } in renderable {
            let is_followed = follower.covers(&directory.display().to_string());
            match tool {
                RenderTool::Helm if is_followed && has_chart_options => {
                    let text = "an Application in the input sets the values and the release name of this chart";
                    let help = "omit --values and --release-name, or pass the chart without the Application";
                    files.messages.push(Message::error(code::OPTION, "", text).with_help(help));
                }
                RenderTool::Helm | RenderTool::Kustomize if is_followed => {}
                RenderTool::Helm => follower.add_chart(files, self.release(directory.clone())),
                RenderTool::Kustomize => match build_kustomization(directory, &checkout_root(directory), stop) {
                    Ok(manifests) => files.add_built(directory, &[], manifests),
                    Err(error) => files.messages.push(error),
                },
            }
            follower.follow(files);
        }
        follower.finish(files);
    }

    /// The version before the upgrade, as the import will find it. Errors in the input are reported later.
    fn start_version(&self, files: &InputFiles, server_version: Option<Version>) -> Version {
        let found = || discovery::discover(&self.paths, &files.nested_facts, &self.exclude).ok()?.file;
        // A pipe can be read only once.
        let path = self.facts.clone().or_else(found).filter(|path| path.is_file());
        let read = |path: PathBuf| add_facts_file(Ok(InputFiles::default()), &path, false).ok();
        let stated = path.and_then(read).map(|files| files.facts.cluster).unwrap_or_default();
        let statements = Statements {
            start_version: self.from.as_deref().and_then(crate::import::version),
            target_version: self.to.as_deref().and_then(crate::import::version),
            version_texts: [self.from.as_deref(), self.to.as_deref()],
            server_version: server_version.map(|value| Stated { value, location: Location { file: 0, line: 1 } }),
            facts: Some(&stated),
        };
        let objects = filtered_sorted_objects(files, &ObjectFilter::default());
        let (cluster, _) = read_cluster(&objects, &statements, &|_| String::new());
        statements.start_version(&cluster).value
    }

    /// Whether any of the paths is a kustomization or a Helm chart, which `render` applies to.
    pub fn has_renderable_path(&self) -> bool {
        self.paths.iter().any(|path| HelmOrKustomizeDir::detect(path).is_some())
    }

    /// The number of Helm charts among the paths.
    pub(crate) fn chart_count(&self) -> usize {
        let directories = self.paths.iter().collect_set().into_iter().filter_map(|it| HelmOrKustomizeDir::detect(it));
        directories.filter(|directory| directory.tool == RenderTool::Helm).count()
    }

    fn release(&self, chart: PathBuf) -> Release {
        let (name, namespace) = (self.release_name.clone(), self.default_namespace.clone());
        Release { chart, values_files: self.values.clone(), name, namespace, ..Release::default() }
    }

    /// Fails if `sources` or `destination` would have no effect, or a directory is missing.
    fn check_gitops_options(&self) -> Result<(), UnusableInput> {
        let options = [("--source", !self.sources.is_empty()), ("--destination", self.destination.is_some())];
        let mut messages = self.sources.iter().filter_map(SourceDirectory::check).collect_vec();
        for (option, _) in options.iter().filter(|(_, is_given)| *is_given && !self.render) {
            let text = format!("{option} has no effect unless Argo CD and Flux objects are followed");
            messages.push(Message::error(code::OPTION, "", text).with_help("add --render"));
        }
        if messages.is_empty() { Ok(()) } else { Err(UnusableInput { messages }) }
    }

    /// Fails if `charts` or `pull_charts` would have no effect.
    fn check_chart_store(&self) -> Result<(), UnusableInput> {
        let (text, help) = match &self.charts {
            None if self.pull_charts => ("--pull-charts needs a directory".to_owned(), "add --charts DIR"),
            Some(_) if !self.render => {
                ("--charts has no effect unless releases are rendered".to_owned(), "add --render")
            }
            Some(directory) if !directory.is_dir() && (directory.exists() || !self.pull_charts) => {
                (format!("`{}` is not a directory", directory.display()), "correct --charts, or add --pull-charts")
            }
            Some(_) | None => return Ok(()),
        };
        Err(UnusableInput { messages: vec![Message::error(code::OPTION, "", text).with_help(help)] })
    }

    /// Fails if there are values or a release name, but not exactly one chart to render with them.
    fn check_chart_options(&self) -> Result<(), UnusableInput> {
        let (problem, help) = match self.chart_count() {
            0 => ("no argument is a Helm chart", "pass the chart's directory and --render, or omit the option"),
            1 if self.render => return Ok(()),
            1 => ("the chart is not rendered", "add --render"),
            _ => ("there are several", "render each chart with `helm template`, and pass the results"),
        };
        let options = [("--values", !self.values.is_empty()), ("--release-name", self.release_name.is_some())];
        let error = |(option, _)| {
            Message::error(code::OPTION, "", format!("{option} applies to one chart, but {problem}")).with_help(help)
        };
        let messages = options.into_iter().filter(|(_, is_given)| *is_given).map(error).collect_vec();
        if messages.is_empty() { Ok(()) } else { Err(UnusableInput { messages }) }
    }
}

impl InputFiles {
    pub(crate) fn facts_file(&self) -> Option<&Path> {
        (!self.facts.file.is_empty()).then(|| Path::new(&self.facts.file))
    }

    /// Adds user-supplied values (facts) that replace the import's guesses. `text` is the contents of a facts file, and
    /// `name` is its file name in messages. Earlier facts are discarded.
    ///
    /// # Errors
    /// Lists every unknown key and invalid value.
    pub fn with_facts(mut self, name: &str, text: &str) -> Result<InputFiles, UnusableInput> {
        let (mut sources, problems) = (Sources::new(), Diagnostics::new());
        let id = sources.add(name, text);
        self.facts = parse_facts_file(&sources, Some(id), &problems, self.file_names.len() as u32)?;
        self.file_names.push(name.to_owned());
        Ok(self)
    }
}

/// Reports the errors of the facts file together with those of the manifests.
fn add_facts_file(
    files: Result<InputFiles, UnusableInput>,
    path: &Path,
    covers_more: bool,
) -> Result<InputFiles, UnusableInput> {
    let (mut sources, problems) = (Sources::new(), Diagnostics::new());
    let id = sources.read(path, &problems);
    let index = files.as_ref().map_or(0, |files| files.file_names.len() as u32);
    match (files, parse_facts_file(&sources, id, &problems, index)) {
        (Ok(mut files), Ok(facts)) => {
            files.file_names.push(facts.file.clone());
            files.facts = facts;
            files.facts.covers_more = covers_more;
            Ok(files)
        }
        (Err(unusable), Ok(_)) | (Ok(_), Err(unusable)) => Err(unusable),
        (Err(manifests), Err(facts)) => Err(UnusableInput { messages: [manifests.messages, facts.messages].concat() }),
    }
}

/// Adds the profile at `path` to `files`. Its errors are reported together with those already in `files`.
fn read_profile_file(files: Result<InputFiles, UnusableInput>, path: &Path) -> Result<InputFiles, UnusableInput> {
    let (mut sources, problems) = (Sources::new(), Diagnostics::new());
    let id = sources.read(path, &problems);
    match (files, parse_profile(&sources, id, &problems)) {
        (Ok(mut files), Ok(profile)) => files.profiles.add_user_profile(profile).map(|()| files),
        (Err(unusable), Ok(_)) | (Ok(_), Err(unusable)) => Err(unusable),
        (Err(earlier), Err(own)) => Err(UnusableInput { messages: [earlier.messages, own.messages].concat() }),
    }
}
