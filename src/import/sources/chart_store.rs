//! `--charts` and `--pull-charts`: the directory that supplies the charts of remote releases.

use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;
use std::{fs, io};

use semver::Version;

use super::archive::PackedChart;
use super::chart::Chart;
use super::disk::{list, read_text};
use super::helm::{helm_command, local_path};
use super::mapping::without_secrets;
use super::render::RENDER_TIMEOUT;
use super::subprocess::run_with_timeout;
use super::version_range::is_in_range;
use crate::base::{Collect, VecMap, VecSet, first_some, temporary};

/// The most characters of helm's error that a gap quotes. An estimate of three lines.
const MAX_REASON_CHARS: usize = 240;

/// A chart in a Helm repository or an OCI registry.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct RemoteChart {
    pub(super) name: String,
    /// May be a range, or empty.
    pub(super) version: String,
    /// The address of the repository, if the input has it. It may hold a password, so it is never shown.
    pub(super) repository: Option<String>,
    /// The `KIND/NAME` of the Flux source that stands for the repository.
    pub(super) flux_source: Option<String>,
}

impl RemoteChart {
    /// The chart whose name ends the address `url`.
    pub(super) fn in_registry(url: &str, version: String) -> Option<RemoteChart> {
        let (registry, name) = url.trim_end_matches('/').rsplit_once('/')?;
        Some(RemoteChart { name: name.to_owned(), version, repository: Some(registry.to_owned()), flux_source: None })
    }

    /// The names by which `--source` can refer to the chart or to its repository.
    pub(super) fn names(&self) -> Vec<String> {
        let repositories = self.repository.iter().chain(&self.flux_source).map(|it| without_secrets(it));
        let with_chart =
            |repository: String| [format!("{}/{}", repository.trim_end_matches('/'), self.name), repository];
        repositories.flat_map(with_chart).collect_vec()
    }

    /// The version without a leading `v`, if it is exact.
    pub(super) fn pinned(&self) -> Option<&str> {
        let version = self.version.trim_start_matches('v');
        let core = version.split(['-', '+']).next().unwrap_or_default();
        let is_exact = core.split('.').count() == 3 && core.split('.').all(|part| part.parse::<u64>().is_ok());
        (is_exact && is_file_name(version)).then_some(version)
    }

    fn key(&self) -> (String, String) {
        (self.name.clone(), self.version.clone())
    }

    /// The repository's address without credentials, as a line of text.
    fn origin(&self) -> Option<String> {
        self.repository.as_deref().map(|url| format!("{}\n", without_secrets(url).trim_end_matches('/')))
    }

    /// Whether the archive is not known to come from another repository.
    fn origin_fits(&self, archive: &Path) -> bool {
        read_text(&origin_file(archive)).zip(self.origin()).is_none_or(|(found, own)| found.trim() == own.trim())
    }

    /// The arguments that name the chart for `helm pull`.
    fn reference(&self) -> Result<Vec<String>, String> {
        let url = self.repository.as_deref().ok_or("the repository of its chart is not in the input")?;
        match url.split_once("://") {
            Some(("http" | "https", _)) => Ok(vec![self.name.clone(), format!("--repo={url}")]),
            Some(("oci", _)) => Ok(vec![format!("{}/{}", url.trim_end_matches('/'), self.name)]),
            Some(_) | None => Err("the repository of its chart is neither HTTP nor OCI".to_owned()),
        }
    }
}

/// Whether helm can take the text for neither a flag nor a path.
fn is_file_name(text: &str) -> bool {
    let is_plain = |c: char| c.is_ascii_alphanumeric();
    text.starts_with(is_plain) && text.chars().all(|c| is_plain(c) || "-_.+".contains(c))
}

pub(super) struct ChartStore<'a> {
    directory: &'a Path,
    may_pull: bool,
    /// The repositories that releases name, by the chart's name and version.
    origins: VecMap<(String, String), VecSet<String>>,
    found: VecMap<RemoteChart, Result<PathBuf, String>>,
}

impl<'a> ChartStore<'a> {
    pub(super) const fn new(directory: &'a Path, may_pull: bool) -> ChartStore<'a> {
        ChartStore { directory, may_pull, origins: VecMap::new(), found: VecMap::new() }
    }

    /// Announces a chart that will be asked for, so that the order of the releases decides nothing.
    pub(super) fn expect(&mut self, chart: &RemoteChart) {
        self.origins.entry(chart.key()).or_default().extend(chart.origin());
    }

    /// The archive or directory of the chart. The error is a clause about the release.
    pub(super) fn get(&mut self, chart: &RemoteChart, stop: &AtomicBool) -> Result<PathBuf, String> {
        if let Some(result) = self.found.get(chart) {
            return result.clone();
        }
        let result = self.find_or_pull(chart, stop);
        self.found.insert(chart.clone(), result.clone());
        result
    }

    /// Where the chart belongs. Charts with one name and version from several repositories have a subfolder each.
    /// The first repository in alphabetical order that lacks one uses the directory itself.
    fn folder_of(&self, chart: &RemoteChart) -> PathBuf {
        let namesakes = self.origins.get(&chart.key()).filter(|origins| origins.len() > 1);
        let Some((own, all)) = chart.origin().zip(namesakes) else { return self.directory.to_owned() };
        let first = all.iter().find(|origin| !self.subfolder(origin).is_dir());
        if first == Some(&own) { self.directory.to_owned() } else { self.subfolder(&own) }
    }

    fn subfolder(&self, origin: &str) -> PathBuf {
        self.directory.join(origin.trim().replace(|c: char| !c.is_ascii_alphanumeric(), "_"))
    }

    fn find_or_pull(&self, chart: &RemoteChart, stop: &AtomicBool) -> Result<PathBuf, String> {
        if !is_file_name(&chart.name) {
            return Err("the name of its chart is not a plain word".to_owned());
        }
        let folder = self.folder_of(chart);
        let Some(pinned) = chart.pinned() else {
            let refusal = || format!("its chart has a range of versions, and `{}` has none of them", folder.display());
            return newest_in_range(chart, &folder).ok_or_else(refusal);
        };
        let [plain, prefixed] = ["", "v"].map(|v| folder.join(format!("{}-{v}{pinned}.tgz", chart.name)));
        let unpacked = folder.join(&chart.name);
        let fits = |path: &&PathBuf| chart.origin_fits(path) && version_at(path).as_deref() == Some(pinned);
        if let Some(path) = [&plain, &prefixed, &unpacked].into_iter().find(fits) {
            Ok(path.clone())
        } else if self.may_pull {
            self.pull(chart, &plain, stop).map(|()| plain)
        } else {
            Err(format!("`{}` {}", plain.display(), describe_misfit(chart, &plain)))
        }
    }

    /// Downloads into a temporary directory, so that `target` is whole or absent.
    fn pull(&self, chart: &RemoteChart, target: &Path, stop: &AtomicBool) -> Result<(), String> {
        let reference = chart.reference()?;
        let unwritable = |error| format!("`{}` cannot be written: {error}", self.directory.display());
        fs::create_dir_all(self.directory).map_err(unwritable)?;
        let temporary = temporary::directory_in(self.directory).map_err(unwritable)?;
        let archive = download(&reference, &chart.version, temporary.path(), stop)?;
        keep(&archive, target, chart).map_err(unwritable)
    }
}

/// The version in an archive or an unpacked chart, without a leading `v`.
fn version_at(path: &Path) -> Option<String> {
    let version = match Chart::open(path) {
        Some(unpacked) => unpacked.version().to_owned(),
        None => PackedChart::read(path)?.version()?,
    };
    Some(version.trim_start_matches('v').to_owned())
}

/// Of the chart's archives and its unpacked copy, the one that helm would choose.
fn newest_in_range(chart: &RemoteChart, folder: &Path) -> Option<PathBuf> {
    let is_own = |path: &PathBuf| {
        let rest = path.file_name().and_then(|name| name.to_str()?.strip_prefix(&chart.name));
        let version = rest.and_then(|rest| rest.strip_prefix('-')?.strip_suffix(".tgz"));
        rest == Some("") || version.is_some_and(|it| Version::parse(it.trim_start_matches('v')).is_ok())
    };
    let own = list(folder).into_iter().filter(|path| is_own(path) && chart.origin_fits(path));
    let versions = own.filter_map(|path| Some((version_at(&path)?, path)));
    let fitting = versions.filter(|(version, _)| is_in_range(version, &chart.version));
    fitting.max_by_key(|(version, _)| Version::parse(version).ok()).map(|(_, path)| path)
}

fn describe_misfit(chart: &RemoteChart, archive: &Path) -> &'static str {
    if !archive.is_file() {
        "is missing"
    } else if !chart.origin_fits(archive) {
        "was pulled from another repository"
    } else if version_at(archive).is_some() {
        "holds another version"
    } else {
        "is not a whole chart, or exceeds 100 MiB when unpacked"
    }
}

/// The file beside a pulled archive that names its repository.
fn origin_file(archive: &Path) -> PathBuf {
    archive.with_extension("origin")
}

/// Moves a download to `target`. It deletes the old archive first, which must not get the new origin file.
fn keep(download: &Path, target: &Path, chart: &RemoteChart) -> io::Result<()> {
    fs::create_dir_all(target.parent().unwrap_or(target))?;
    if target.exists() {
        fs::remove_file(target)?;
    }
    fs::write(origin_file(target), chart.origin().unwrap_or_default())?;
    fs::rename(download, target)
}

fn download(reference: &[String], version: &str, directory: &Path, stop: &AtomicBool) -> Result<PathBuf, String> {
    let mut helm = helm_command();
    helm.arg("pull").args(reference);
    helm.args([format!("--version={version}"), format!("--destination={}", local_path(directory))]);
    let output = run_with_timeout(&mut helm, RENDER_TIMEOUT, stop).map_err(|it| it.to_message("helm", "").text)?;
    if !output.succeeded {
        return Err(format!("`helm pull` failed: {}", reason(&output.stderr)));
    }
    let archive = list(directory).into_iter().find(|file| PackedChart::read(file).is_some());
    archive.ok_or_else(|| "what `helm pull` downloaded is not a chart".to_owned())
}

/// helm's error, without the credentials and queries of the URLs in it.
fn reason(stderr: &str) -> String {
    let line =
        first_some([stderr.lines().find(|line| line.starts_with("Error")), stderr.lines().last()]).unwrap_or_default();
    let words = line.trim_start_matches("Error: ").split(' ').map(without_secrets).collect_vec();
    words.join(" ").chars().take(MAX_REASON_CHARS).collect()
}
