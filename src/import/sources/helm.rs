//! Renders a Helm chart with the user's own helm. No flag that enables a plugin or a post-renderer is ever passed.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::AtomicBool;

use super::capabilities::{Questions, relevant_objects, served_apis};
use super::files::InputFiles;
use super::gitops_resource::ValuesField;
use super::post_renderers;
use super::render::{RENDER_TIMEOUT, manifests_from_output, rendered_label};
use super::staging::Staging;
use super::subprocess::{self, ProgramOutput, SubprocessError};
use crate::base::{Collect, VecSet, Version};
use crate::config::code as config_code;
use crate::config::encoding::decode;
use crate::config::escape::shell_quote;
use crate::import::apps::namespaces;
use crate::import::message::{Message, UnusableInput, code};
use crate::import::syntax::parse::parse_manifest_file;
use crate::import::syntax::tree::Document;

/// The namespace of a release that names none. helm would take that of the current kubeconfig context.
const DEFAULT_NAMESPACE_FLAG: &str = "--namespace=default";
pub(super) const SKIP_SCHEMA_FLAG: &str = "--skip-schema-validation";

/// A local chart, with what it is installed with.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Release {
    /// The chart's directory or archive.
    pub(crate) chart: PathBuf,
    /// The directories and archives of the dependencies that the chart's `charts/` lacks.
    pub(crate) dependencies: Vec<PathBuf>,
    /// The values files inside a copy of a remote chart, merged. All other values override them.
    pub(crate) chart_values: Option<String>,
    /// Values files. A later one overrides an earlier one.
    pub(crate) values_files: Vec<PathBuf>,
    /// Values as YAML or JSON, which override the files. They may hold secrets, so helm gets them on standard input.
    pub(crate) inline_values: Option<String>,
    /// The texts that were merged into `inline_values`, which lacks their comments.
    pub(crate) merged_values: Vec<String>,
    /// `--set` and `--set-string` flags, which override all values. They may hold secrets, so they are never shown.
    pub(crate) parameters: Vec<String>,
    /// The kustomizations through which Flux passes helm's output.
    pub(crate) post_renderers: Vec<String>,
    pub(crate) name: Option<String>,
    pub(crate) namespace: Option<String>,
    /// The namespace of the objects that have none, if that need not be the release's.
    pub(crate) object_namespace: Option<String>,
    /// Whether it is deployed with `helm template`, as by Argo CD, so that its chart never sees an upgrade.
    pub(crate) is_always_installed: bool,
    /// Set if a HelmRelease or an Application installs it.
    pub(crate) values_field: Option<ValuesField>,
}

/// A chart whose rendering is one of the input files.
#[derive(Clone, Debug)]
pub(crate) struct RenderedChart {
    pub(crate) release: Release,
    /// The Kubernetes version that it was rendered for.
    pub(crate) version: Version,
    pub(crate) file_index: u32,
}

impl Release {
    /// The arguments that give `helm template` or `helm upgrade` the name, chart, namespace and values files.
    pub(crate) fn arguments(&self) -> Vec<String> {
        let mut words = self.name.iter().cloned().chain([local_path(&self.chart)]).collect_vec();
        words.extend(self.namespace.iter().map(|namespace| format!("--namespace={namespace}")));
        words.extend(self.values_files.iter().map(|file| values_flag(file)));
        words
    }

    /// Returns the manifests for a cluster at `version`.
    pub(crate) fn render(&self, version: Version, stop: &AtomicBool) -> Result<Vec<u8>, Message> {
        let output = self.template(version, stop)?;
        let shown = self.arguments().iter().map(|word| shell_quote(word)).collect_vec().join(" ");
        manifests_from_output(output, &format!("helm template {shown}"), &self.chart.display().to_string())
    }

    /// Runs `helm template`, and then the post-renderers.
    pub(crate) fn template(&self, version: Version, stop: &AtomicBool) -> Result<ProgramOutput, Message> {
        let mut output = self.staged_template(version, stop)?;
        if output.succeeded && !self.post_renderers.is_empty() {
            output.stdout =
                post_renderers::apply(&self.post_renderers, &output.stdout, &self.chart.display().to_string(), stop)?;
        }
        Ok(output)
    }

    fn staged_template(&self, version: Version, stop: &AtomicBool) -> Result<ProgramOutput, Message> {
        if self.dependencies.is_empty() && self.chart_values.is_none() {
            return self.run_template(version, stop);
        }
        let failure = |error| SubprocessError::Io(error).to_message("helm", &self.chart.display().to_string());
        let staging = Staging::new().map_err(failure)?;
        let mut staged = self.clone();
        if !self.dependencies.is_empty() {
            staged.chart = staging.chart(&self.chart, &self.dependencies).map_err(failure)?;
        }
        if let Some(text) = &self.chart_values {
            staged.values_files.insert(0, staging.values(text).map_err(failure)?);
        }
        let output = staged.run_template(version, stop);
        output.map_err(|error| Message { place: self.chart.display().to_string(), ..error })
    }

    fn run_template(&self, version: Version, stop: &AtomicBool) -> Result<ProgramOutput, Message> {
        let values = self.inline_values.as_deref();
        let mut helm = helm_command();
        // Test hooks are bare pods that never run in production.
        helm.args(["template", "--skip-tests"]).args(self.arguments()).args(values.map(|_| "--values=-"));
        helm.args(&self.parameters);
        helm.args([format!("--kube-version={version}"), format!("--api-versions={}", served_apis(version).join(","))]);
        helm.args(self.namespace.is_none().then_some(DEFAULT_NAMESPACE_FLAG));
        subprocess::run_with_input(&mut helm, values, RENDER_TIMEOUT, stop)
            .map_err(|error| error.to_message("helm", &self.chart.display().to_string()))
    }

    /// Names the custom APIs that the chart asks for. That is a gap if it renders other objects than `documents` when
    /// they are served.
    fn check_custom_apis(
        &self,
        questions: &Questions,
        documents: &[Document],
        version: Version,
        stop: &AtomicBool,
    ) -> Option<Message> {
        let asked = Vec::from_iter(questions.custom_apis());
        let apis = [&asked, questions.possible_apis()].concat();
        if apis.is_empty() {
            return None;
        }
        let others =
            self.documents_with(format!("--api-versions={}", apis.join(",")), version, stop).unwrap_or_default();
        if relevant_objects(&others) == relevant_objects(documents) {
            let text =
                format!("the chart asks the capabilities for {}, and is rendered without them", asked.join(", "));
            return (!asked.is_empty())
                .then(|| Message::warning(code::DOUBTFUL, self.chart.display().to_string(), text));
        }
        let text = format!("the chart renders other objects if the cluster serves {}", apis.join(", "));
        Some(self.capability_gap(text, "if it does, render the chart with `helm template --api-versions`"))
    }

    /// The gap of a chart that renders other objects than `documents` once it is upgraded. Jobs do not count, because
    /// charts use them to set up and to migrate data. Many charts refuse an upgrade without the cluster's Secrets.
    fn check_upgrade(&self, documents: &[Document], version: Version, stop: &AtomicBool) -> Option<Message> {
        let upgraded = self.documents_with("--is-upgrade".to_owned(), version, stop)?;
        let lasting = |documents| relevant_objects(documents).into_iter().filter(|(kind, ..)| *kind != "Job");
        let text = "the chart renders other objects for an upgrade than for the first installation";
        let help = "if the release has been upgraded, render it with `helm template --is-upgrade`";
        lasting(&upgraded).ne(lasting(documents)).then(|| self.capability_gap(text.to_owned(), help))
    }

    /// What the chart renders with one more flag of helm. `None` if that fails.
    fn documents_with(&self, flag: String, version: Version, stop: &AtomicBool) -> Option<Vec<Document>> {
        let mut changed = self.clone();
        changed.parameters.push(flag);
        let manifests = changed.render(version, stop).ok()?;
        let nodes = parse_manifest_file("", &decode(&manifests).ok()?).ok()?.documents;
        Some(nodes.into_iter().map(|node| Document { file_index: 0, node }).collect_vec())
    }

    fn capability_gap(&self, text: String, help: &str) -> Message {
        let help = format!("{help}, and pass the output instead");
        Message::warning(code::NOT_RENDERED, self.chart.display().to_string(), text).with_help(help)
    }

    /// Reports a name that helm would take for a flag, and each values file that is missing or can be read only once.
    fn check(&self) -> Vec<Message> {
        let unreadable = |file: &PathBuf| {
            let text = match file.metadata() {
                Ok(metadata) if metadata.is_file() => return None,
                Ok(_) => "the values are not in a regular file".to_owned(),
                Err(error) => format!("cannot read the values file: {error}"),
            };
            let help = "pass a file, or run `helm template` yourself and pipe its output to rollproof";
            Some(Message::error(config_code::UNREADABLE, file.display().to_string(), text).with_help(help))
        };
        let invalid = self.name.iter().filter(|name| !is_release_name(name)).map(|name| {
            Message::error(code::OPTION, "", format!("`{name}` is not a valid release name")).with_help(format!(
                "use up to {MAX_RELEASE_NAME_LENGTH} lower-case letters, digits, and inner hyphens and dots"
            ))
        });
        self.values_files.iter().filter_map(unreadable).chain(invalid).collect_vec()
    }
}

/// In characters. Source: the error that `helm template` prints for an invalid release name, which also has the syntax.
const MAX_RELEASE_NAME_LENGTH: usize = 53;

fn is_release_name(name: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-';
    let is_label = |label: &str| !label.is_empty() && label.trim_matches('-') == label && label.bytes().all(is_allowed);
    name.len() <= MAX_RELEASE_NAME_LENGTH && name.split('.').all(is_label)
}

pub(super) fn helm_command() -> Command {
    let mut helm = Command::new("helm");
    helm.env("HELM_NO_PLUGINS", "1");
    helm
}

/// The version of the user's helm, such as `4.2.0`.
fn helm_version(stop: &AtomicBool) -> Option<String> {
    let output =
        subprocess::run_with_timeout(helm_command().args(["version", "--short"]), RENDER_TIMEOUT, stop).ok()?;
    let text = String::from_utf8_lossy(&output.stdout);
    // A distribution's build can have two suffixes, as in `v4.2.0+conda-forge+g3e5ed4b`.
    let version = semver::Version::parse(text.trim().trim_start_matches('v').split('+').next()?).ok()?;
    Some(format!("{}.{}.{}", version.major, version.minor, version.patch))
}

/// Spells a path so that helm cannot take it for a flag, a URL or a chart in a repository.
pub(crate) fn local_path(path: &Path) -> String {
    let is_explicit = path.starts_with(".") || path.starts_with("..");
    if is_explicit { path.display().to_string() } else { Path::new(".").join(path).display().to_string() }
}

/// helm reads the value of `--values` as a line of CSV, so a path with a comma needs quotes.
pub(crate) fn values_flag(file: &Path) -> String {
    let path = local_path(file);
    match path.contains([',', '"']) {
        true => format!("--values=\"{}\"", path.replace('"', "\"\"")),
        false => format!("--values={path}"),
    }
}

impl InputFiles {
    /// Renders a release for a cluster at `version` and adds its objects, or else adds the errors.
    pub(crate) fn add_release(&mut self, release: Release, version: Version, stop: &AtomicBool) {
        let errors = release.check();
        if !errors.is_empty() {
            return self.messages.extend(errors);
        }
        let manifests = match release.render(version, stop) {
            Ok(manifests) => manifests,
            Err(error) => return self.messages.push(error),
        };
        let first = self.documents.len();
        let questions = Questions::of_chart(&release.chart, &release.dependencies);
        for api in self.add_rendering(release.clone(), version, manifests, &questions) {
            let text = format!("the chart asks the capabilities for {api}, which only `helm template` claims to serve");
            self.messages.push(release.capability_gap(text, "render it against the cluster, with `--dry-run=server`"));
        }
        if questions.looks_up_workloads {
            let text = "the chart uses `lookup` for a workload or its PodDisruptionBudget, which finds nothing here";
            let help = "render it against the cluster, with `--dry-run=server`";
            self.messages.push(release.capability_gap(text.to_owned(), help));
        }
        self.messages.extend(release.check_custom_apis(&questions, &self.documents[first..], version, stop));
        if questions.tells_upgrades && !release.is_always_installed {
            self.messages.extend(release.check_upgrade(&self.documents[first..], version, stop));
        }
    }

    /// Records which helm rendered the charts. Source: Argo CD, `docs/operator-manual/upgrading/3.4-3.5.md`.
    pub(super) fn record_helm_version(&mut self, stop: &AtomicBool) {
        if self.charts.is_empty() {
            return;
        }
        self.helm_version = helm_version(stop);
        let has_controller = self.charts.iter().any(|chart| chart.release.values_field.is_some());
        if let Some(version) = self.helm_version.as_ref().filter(|it| has_controller && it.starts_with("3.")) {
            let text = format!(
                "the charts are rendered with helm {version}, but Argo CD 3.5 and current Flux use helm 4, which \
                 treats `null` defaults differently"
            );
            let help = "put the helm that your controller uses on the PATH";
            self.messages.push(Message::warning(code::DOUBTFUL, "", text).with_help(help));
        }
    }

    /// A copy of the input in which `manifests` replace the rendering of `chart`.
    pub(crate) fn with_new_rendering(&self, chart: &RenderedChart, manifests: Vec<u8>) -> Result<Self, UnusableInput> {
        let mut files = self.clone();
        files.documents.retain(|document| document.file_index != chart.file_index);
        files.add_rendering(
            chart.release.clone(),
            chart.version,
            manifests,
            &Questions::of_chart(&chart.release.chart, &chart.release.dependencies),
        );
        files.set_default_namespace();
        let failed = files.messages.iter().any(|message| message.is_error);
        if failed { Err(UnusableInput { messages: files.messages }) } else { Ok(files) }
    }

    /// Returns the removed APIs that objects have only because helm claimed to serve them, and that have no successor.
    fn add_rendering(
        &mut self,
        release: Release,
        version: Version,
        manifests: Vec<u8>,
        questions: &Questions,
    ) -> VecSet<String> {
        let (file_index, first) = (self.file_names.len() as u32, self.documents.len());
        self.parse_file_contents(rendered_label(&release.chart), manifests, true);
        if let Some(namespace) = release.object_namespace.as_ref().or(release.namespace.as_ref()) {
            namespaces::set_default(&mut self.documents[first..], namespace);
        }
        self.locate_templates(file_index, &release.chart);
        self.charts.push(RenderedChart { release, version, file_index });
        self.documents[first..]
            .iter_mut()
            .filter_map(|it| questions.correct_version(&mut it.node, version))
            .collect_set()
    }
}
