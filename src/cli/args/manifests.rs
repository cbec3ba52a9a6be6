//! Arguments that say where manifests come from and how to read them.

use std::path::PathBuf;

use crate::import::sources::mapping::SourceDirectory;
use crate::import::syntax::pattern::GlobPattern;
use clap::builder::NonEmptyStringValueParser;

use super::{KUBE_CONTEXT_ENV_VAR, on_off_flag_parser};

const INPUT_HELP_HEADING: &str = "Input options";
const CHART_HELP_HEADING: &str = "Helm chart options";

/// Checks that a namespace is a DNS label. Source: kubernetes/apimachinery `pkg/util/validation`, `IsDNS1123Label`.
fn parse_namespace(name: &str) -> Result<String, &'static str> {
    const MAX_LENGTH: usize = 63;
    let is_valid = (1..=MAX_LENGTH).contains(&name.len())
        && name.trim_matches('-') == name
        && name.bytes().all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-');
    is_valid.then(|| name.to_owned()).ok_or("a namespace has up to 63 lower-case letters, digits and inner hyphens")
}

/// Sources of manifests other than plain files.
#[derive(Clone, Debug, Default, clap::Args)]
pub(crate) struct ManifestInputArgs {
    /// Read the live cluster of this kubeconfig context with kubectl
    ///
    /// Read-only, and never Secrets. Manifests on the command line are added to the cluster's objects.
    #[arg(long, value_name = "NAME", value_parser = NonEmptyStringValueParser::new())]
    #[arg(env = KUBE_CONTEXT_ENV_VAR, help_heading = INPUT_HELP_HEADING)]
    pub(crate) context: Option<String>,

    /// Render kustomizations and Helm charts first
    ///
    /// Runs your kustomize or helm on each such directory, and never enables plugins.
    #[arg(long, env = "ROLLPROOF_RENDER", value_parser = on_off_flag_parser(), help_heading = INPUT_HELP_HEADING)]
    pub(crate) render: bool,

    /// Where a Git or Helm repository of Argo CD or Flux is on disk; can be repeated
    ///
    /// REPOSITORY is its URL, or the KIND/NAME of a Flux source. A chart that it maps into the checkout is your own.
    #[arg(long = "source", env = "ROLLPROOF_SOURCE", value_name = "REPOSITORY[@REVISION]=DIRECTORY")]
    #[arg(help_heading = INPUT_HELP_HEADING)]
    pub(crate) repositories: Vec<SourceDirectory>,

    /// Cluster to check, by the name or server in the `destination` of Argo CD Applications
    #[arg(long, env = "ROLLPROOF_DESTINATION", value_name = "NAME", help_heading = INPUT_HELP_HEADING)]
    #[arg(value_parser = NonEmptyStringValueParser::new())]
    pub(crate) destination: Option<String>,

    /// Directory with the charts of HelmReleases and Argo CD Applications, as NAME-VERSION.tgz or unpacked as NAME/
    #[arg(long, env = "ROLLPROOF_CHARTS", value_name = "DIR", help_heading = CHART_HELP_HEADING)]
    pub(crate) charts: Option<PathBuf>,

    /// Let helm download the pinned charts that --charts lacks; nothing is downloaded without it
    #[arg(long, env = "ROLLPROOF_PULL_CHARTS", value_parser = on_off_flag_parser(), help_heading = CHART_HELP_HEADING)]
    pub(crate) pull_charts: bool,

    /// Skip files, namespaces or NAMESPACE/NAME objects that match this pattern; `*` matches any text
    #[arg(long, env = "ROLLPROOF_EXCLUDE", value_name = "GLOB", value_delimiter = ',', help_heading = INPUT_HELP_HEADING)]
    pub(crate) exclude: Vec<GlobPattern>,

    /// Values file for the chart that --render renders, as in `helm template`; can be repeated
    #[arg(long, env = "ROLLPROOF_VALUES", value_name = "FILE", help_heading = CHART_HELP_HEADING)]
    pub(crate) values: Vec<PathBuf>,

    /// Release name for the chart that --render renders [default: release-name]
    #[arg(long, env = "ROLLPROOF_RELEASE_NAME", value_name = "NAME", help_heading = CHART_HELP_HEADING)]
    pub(crate) release_name: Option<String>,

    /// TOML file with what manifests do not say, such as request rates and start-up times
    ///
    /// The default is rollproof-facts.toml in or beside the input. See `rollproof guide facts`.
    #[arg(long, env = "ROLLPROOF_FACTS", value_name = "FILE", help_heading = INPUT_HELP_HEADING)]
    pub(crate) facts: Option<PathBuf>,

    /// TOML file that describes an operator or another product in the manifests (see `rollproof guide profiles`); can
    /// be repeated
    #[arg(long = "profile", env = "ROLLPROOF_PROFILE", value_name = "FILE", help_heading = INPUT_HELP_HEADING)]
    pub(crate) profiles: Vec<PathBuf>,

    /// Namespace of the manifests that have none, and of a chart's release, as in `kubectl apply -n` or `helm template
    /// -n` [default: `default`, unless references lead to the only namespace that the input names]
    #[arg(long, env = "ROLLPROOF_DEFAULT_NAMESPACE", value_name = "NAME", help_heading = INPUT_HELP_HEADING)]
    #[arg(value_parser = parse_namespace)]
    pub(crate) default_namespace: Option<String>,
}

impl ManifestInputArgs {
    /// These arguments, with those that download and render the charts of remote releases.
    pub(crate) fn pulling_charts(&self) -> ManifestInputArgs {
        /// Hidden, so that it is not read as input.
        const SUGGESTED_DIRECTORY: &str = ".charts";
        let charts = self.charts.clone().or_else(|| Some(SUGGESTED_DIRECTORY.into()));
        ManifestInputArgs { render: true, charts, pull_charts: true, ..self.clone() }
    }
}
