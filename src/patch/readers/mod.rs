//! The other environments of the checkout that read a file.
//!
//! The text of kustomizations and of the objects of Argo CD and Flux shows most readers. One that names its paths by a
//! template is rendered to find out.

mod checkout;
pub(crate) mod effect;
mod footprint;
mod names;
mod references;
mod values_files;

use std::cell::OnceCell;
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;

use super::unified::WorkDir;
use crate::base::{Collect, VecMap};
use crate::import::sources::files::InputFiles;
use crate::import::sources::input::Input;
use crate::import::sources::kustomize::local_bases;
use crate::import::sources::render::RENDERED_SUFFIX;
use crate::import::syntax::pattern::GlobPattern;
use checkout::{Checkout, EntryPoint, deploys_applications};
use footprint::Footprint;

/// An overlay, a cluster or a release that is not the one which was simulated.
pub(crate) struct Reader {
    /// The arguments that select it, such as `overlays/prod`.
    pub(crate) name: String,
    input: Input,
    /// What it is known to read.
    footprint: Footprint,
    /// What else it may read.
    patterns: Vec<GlobPattern>,
    /// The directory that the paths of its sources start from.
    root: Option<PathBuf>,
    kinship: Kinship,
    /// Its input, and what that was read from. `None` if it cannot be read.
    rendered: OnceCell<Option<(InputFiles, Footprint)>>,
}

/// How a reader is related to the arguments. The only overlay or source that leads to them is their own environment.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Kinship {
    Other,
    /// A kustomization among the arguments that was not built.
    Overlay,
    /// Has the number of its sources that deploy an argument.
    Deployer(usize),
}

pub(crate) struct Readers<'a> {
    input: &'a Input,
    files: &'a InputFiles,
    stop: &'a AtomicBool,
    /// The canonical paths and values files of the command line.
    arguments: Vec<PathBuf>,
    directory: Option<WorkDir>,
    /// `None` if the checkout is too large to search.
    found: OnceCell<Option<(Checkout, Vec<Reader>)>>,
}

fn canonical(paths: &[PathBuf]) -> Vec<PathBuf> {
    paths.iter().filter_map(|path| path.canonicalize().ok()).collect_vec()
}

/// Whether a kustomization that those in `built` include may be an environment of its own, and not only their base.
fn is_other_overlay(folder: &Path, built: &[PathBuf]) -> bool {
    if built.iter().any(|own| folder.starts_with(own)) {
        return false;
    }
    let top = names::shared_directory(folder, built);
    let named = names::environments(folder, top);
    if !named.is_empty() {
        return !built.iter().any(|own| named.iter().all(|name| names::environments(own, top).contains(name)));
    }
    let builds_on_another = canonical(&local_bases(folder)).iter().any(|base| !base.starts_with(folder));
    builds_on_another && !names::is_common(folder, top)
}

impl<'a> Readers<'a> {
    /// `files` were read from `input`. The checkout is searched on first use.
    pub(crate) fn new(input: &'a Input, files: &'a InputFiles, stop: &'a AtomicBool) -> Readers<'a> {
        let arguments = [canonical(&input.paths), canonical(&input.values)].concat();
        Readers { input, files, stop, arguments, directory: WorkDir::current(), found: OnceCell::new() }
    }

    fn found(&self) -> Option<&(Checkout, Vec<Reader>)> {
        self.found.get_or_init(|| if self.files.is_pasted { Some(Default::default()) } else { self.find() }).as_ref()
    }

    /// Whether it is known who reads a file outside the arguments.
    pub(crate) fn are_known(&self) -> bool {
        self.found().is_some()
    }

    pub(crate) fn is_in_arguments(&self, file: &Path) -> bool {
        self.arguments.iter().any(|argument| file.starts_with(argument))
    }

    /// The canonical path as the user would type it.
    pub(crate) fn name(&self, path: &Path) -> String {
        let name = self.directory.as_ref().and_then(|directory| directory.name(path).ok());
        name.map_or_else(|| path.display().to_string(), |name| if name.is_empty() { ".".to_owned() } else { name })
    }

    /// The other environments that read the canonical path, which may be that of a new template.
    pub(crate) fn of(&self, file: &Path) -> Vec<&Reader> {
        let all = self.found().into_iter().flat_map(|(_, readers)| readers);
        let mut readers = all.filter(|reader| self.reads(reader, file)).collect_vec();
        if readers.iter().filter(|reader| reader.kinship == Kinship::Overlay).count() == 1 {
            readers.retain(|reader| reader.kinship != Kinship::Overlay);
        }
        let sources = |reader: &&Reader| if let Kinship::Deployer(count) = reader.kinship { count } else { 0 };
        if readers.iter().map(sources).sum::<usize>() == 1 {
            readers.retain(|reader| sources(reader) == 0);
        }
        readers
    }

    /// The number of other environments that may read the file.
    pub(super) fn count(&self, file: &Path) -> usize {
        if self.are_known() { self.of(file).len() } else { usize::from(!self.is_in_arguments(file)) }
    }

    fn reads(&self, reader: &Reader, file: &Path) -> bool {
        if reader.footprint.has(file) {
            return true;
        }
        // A template that also yields an argument's own path shows nothing more than that the argument is deployed.
        let is_own = !self.files.follows_gitops() && self.is_in_arguments(file);
        let may_read = !is_own && reader.patterns.iter().any(|pattern| pattern.fits(&file.to_string_lossy()));
        may_read && self.render(reader).is_some_and(|(_, footprint)| footprint.has(file))
    }

    fn render<'r>(&self, reader: &'r Reader) -> Option<&'r (InputFiles, Footprint)> {
        let read = || {
            let files = reader.input.read(&mut std::io::empty(), self.stop).ok()?;
            let footprint = Footprint::of(&files);
            Some((files, footprint))
        };
        reader.rendered.get_or_init(read).as_ref()
    }

    fn find(&self) -> Option<(Checkout, Vec<Reader>)> {
        let own = Footprint::of(self.files);
        let top = &self.directory.as_ref()?.top;
        let checkout = Checkout::read(top, &Vec::from_iter(own.charts.iter().cloned()))?;
        let built = self.files.file_names.iter().filter_map(|name| name.strip_suffix(RENDERED_SUFFIX));
        let built = canonical(&built.map(PathBuf::from).collect_vec());
        let is_deployed_too = |path: &Path| !self.is_in_arguments(path) && is_other_overlay(path, &built);
        let mut entries =
            checkout.entry_points(&|path| !own.paths.contains(path) || path.is_dir() && is_deployed_too(path));
        let bases = entries.iter().filter(|it| self.is_in_arguments(&it.path));
        let bases = bases.flat_map(|entry| entry.footprint.paths.iter().filter(|path| **path != entry.path));
        let bases = bases.cloned().collect_set();
        entries.retain(|entry| !bases.contains(&entry.path));
        let mut readers = entries.into_iter().map(|entry| self.entry_reader(entry)).collect_vec();
        readers.extend(self.other_choices(&checkout, &own));
        for chart in &checkout.charts {
            readers.extend(self.other_releases(chart, &checkout, &own, &readers));
        }
        Some((checkout, readers))
    }

    /// A reader of `path`, with the options that apply to every environment.
    fn reader(&self, path: &Path, footprint: Footprint) -> Reader {
        let input = Input {
            paths: vec![path.to_owned()],
            render: true,
            profiles: self.input.profiles.clone(),
            from: self.input.from.clone(),
            to: self.input.to.clone(),
            charts: self.input.charts.clone(),
            sources: self.input.sources.clone(),
            inherits_sources: true,
            ..Input::default()
        };
        // Flux's own files are in `flux-system`, in the directory of their cluster.
        let cluster = path.ancestors().find(|it| it.ends_with("flux-system")).and_then(Path::parent);
        let name = self.name(cluster.unwrap_or(path));
        Reader {
            name,
            input,
            footprint,
            patterns: Vec::new(),
            root: None,
            kinship: Kinship::Other,
            rendered: OnceCell::new(),
        }
    }

    fn entry_reader(&self, entry: EntryPoint) -> Reader {
        let values = canonical(&self.input.values);
        let deploys = |source: &&PathBuf| match entry.footprint.charts.contains(*source) {
            true => {
                self.arguments.contains(source)
                    && !values.is_empty()
                    && values.iter().all(|file| entry.footprint.has(file))
            }
            false => self.arguments.iter().any(|argument| argument.starts_with(source)),
        };
        let kinship = match entry.sources.iter().filter(deploys).count() {
            _ if self.is_in_arguments(&entry.path) => Kinship::Overlay,
            0 => Kinship::Other,
            count => Kinship::Deployer(count),
        };
        Reader { patterns: entry.patterns, root: entry.root, kinship, ..self.reader(&entry.path, entry.footprint) }
    }

    /// The input with each destination that was not chosen, and with the Applications that `--exclude` leaves out. What
    /// two of its sources name is taken to be shared.
    fn other_choices(&self, checkout: &Checkout, own: &Footprint) -> Vec<Reader> {
        let common =
            Input { pull_charts: false, inherits_sources: true, context: None, facts: None, ..self.input.clone() };
        let mut choices = Vec::new();
        for name in &self.files.other_destinations {
            choices.push((name.clone(), Input { destination: Some(name.clone()), ..common.clone() }));
        }
        if !common.exclude.is_empty() && self.files.leaves_out_deployers() {
            choices.push(("what --exclude leaves out".to_owned(), Input { exclude: Vec::new(), ..common }));
        }
        let mut uses: VecMap<(bool, PathBuf), usize> = VecMap::new();
        let references = checkout.references.iter().filter(|(file, _)| own.paths.contains(*file));
        let references = references.flat_map(|(_, references)| references).collect_vec();
        for reference in references.iter().filter(|_| !choices.is_empty()) {
            let Footprint { paths, charts } = checkout.footprint(reference);
            for key in paths.into_iter().map(|it| (false, it)).chain(charts.into_iter().map(|it| (true, it))) {
                *uses.entry(key).or_default() += 1 + usize::from(reference.is_template);
            }
        }
        let mut shared = Footprint::default();
        for ((is_chart, path), _) in uses.into_iter().filter(|(_, count)| *count > 1) {
            let kind = if is_chart { &mut shared.charts } else { &mut shared.paths };
            kind.insert(path);
        }
        let reader = |(name, input): (String, Input)| Reader {
            name,
            // Without `--exclude`, the input still has the environment that was simulated.
            patterns: Vec::from_iter((input.destination != self.input.destination).then(|| GlobPattern::new("*"))),
            input,
            footprint: shared.clone(),
            root: references.iter().find_map(|reference| reference.root.clone()),
            kinship: Kinship::Other,
            rendered: OnceCell::new(),
        };
        choices.into_iter().map(reader).collect_vec()
    }

    /// The releases of `chart` that helm may be run for, if it is or includes a chart of the input, or is an app of
    /// apps. A values file that an object of Argo CD or Flux names is rendered through that.
    fn other_releases(&self, chart: &Path, checkout: &Checkout, own: &Footprint, deployers: &[Reader]) -> Vec<Reader> {
        let mut footprint = Footprint::default();
        footprint.add_chart(chart);
        let is_app_of_apps = deploys_applications(chart);
        if !is_app_of_apps && footprint.charts.is_disjoint(&own.charts) {
            return Vec::new();
        }
        let is_argument = self.arguments.iter().any(|argument| argument == chart);
        let given = if is_argument { canonical(&self.input.values) } else { Vec::new() };
        let mut files = values_files::of_chart(chart, &given, &checkout.files, &checkout.charts);
        files.retain(|file| !own.has(file) && !checkout.names(file));
        let with_own =
            |file: PathBuf| values_files::releases(&given, &file).into_iter().map(move |all| (self.name(&file), all));
        let mut releases = files.into_iter().flat_map(with_own).collect_vec();
        let is_deployed = own.charts.contains(chart) || deployers.iter().any(|it| it.footprint.charts.contains(chart));
        releases.extend((releases.is_empty() && !is_deployed).then(|| (self.name(chart), Vec::new())));
        let release = |(name, values): (String, Vec<PathBuf>)| {
            let mut reader = self.reader(chart, footprint.clone());
            reader.footprint.paths.extend(values.iter().cloned());
            reader.patterns.extend(is_app_of_apps.then(|| GlobPattern::new("*")));
            reader.name = name;
            reader.input.values = values;
            reader.input.release_name = self.input.release_name.clone().filter(|_| is_argument);
            reader
        };
        releases.into_iter().map(release).collect_vec()
    }
}
