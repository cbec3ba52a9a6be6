//! Reads a scenario from Kubernetes manifests or a scenario file, and finds accepted blockers that no longer block.

pub(crate) mod idle_acceptances;

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use crate::base::{Collect, debug_as_display};
use crate::config::{Diagnostic, InputLocation};
use crate::import::compose::upgrade_plan::UNNAMED_CLUSTER;
use crate::import::message::{Message, UnusableInput};
use crate::import::runbook::changes::source::Source;
use crate::import::sources::input::Input;
use crate::import::summary::Imported;
use crate::scenario::loading::custom_definitions::Extensions;
use crate::scenario::loading::load::{self, Scenario};
use crate::scenario::loading::problems::ScenarioError;
use crate::{ImportOptions, import};

/// The error from importing Kubernetes manifests as a scenario. Its message lists every problem with its location.
#[derive(Clone, thiserror::Error)]
#[non_exhaustive]
pub enum ImportError {
    /// The manifests are missing, damaged or contradictory, or do not match the options.
    #[error(transparent)]
    Manifests(#[from] UnusableInput),
    /// The manifests describe a cluster or an upgrade that is not valid.
    #[error(transparent)]
    Scenario(#[from] ScenarioError),
}

debug_as_display!(ImportError);

impl Scenario {
    /// Imports manifests from files and directories, as `rollproof run PATH...` does.
    ///
    /// A facts file among them is applied. Input that cannot be simulated becomes a gap, which keeps the verdict from
    /// being `Holds`. The import's other warnings are in [`Scenario::warnings`].
    ///
    /// ```
    /// use rollproof::{ImportOptions, Scenario};
    ///
    /// let options = ImportOptions { strategy: Some("gke-surge".into()), ..Default::default() };
    /// let outcome = Scenario::from_manifests(&["scenarios/shop/web.yaml"], &options)?.run(1)?;
    /// assert!(outcome.findings.iter().any(|finding| finding.cause == "no-pre-stop"));
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    ///
    /// # Errors
    /// Returns every problem in the manifests, each with its location.
    pub fn from_manifests(paths: &[impl AsRef<Path>], options: &ImportOptions) -> Result<Scenario, ImportError> {
        let paths = paths.iter().map(|path| path.as_ref().to_owned()).collect_vec();
        let input = Input {
            paths,
            exclude: options.filter.exclude.clone(),
            profiles: options.profiles.clone(),
            render: options.render,
            to: options.to.clone(),
            charts: options.charts.clone(),
            sources: options.sources.clone(),
            destination: options.destination.clone(),
            ..Input::default()
        };
        let strategy = options.strategy.as_deref().map(|name| Extensions::new().resolve_strategy(name).to_owned());
        let options = &ImportOptions { strategy, ..options.clone() };
        let files = input.read(&mut std::io::empty(), &AtomicBool::new(false))?;
        let imported = import::import(&files, options)?;
        let mut scenario = Scenario::from_import(&imported, &[], None)?;
        scenario.origin.manifests = Some(Arc::new(Source { files: Arc::new(files), options: options.clone() }));
        scenario.origin.folders = readable_folders(&input.paths);
        scenario.warnings.extend(imported.warnings().map(import_warning));
        Ok(idle_acceptances::revoke(scenario))
    }

    /// Builds a scenario from imported manifests, applying `--set` and `--strategy`. Findings point at the manifests.
    pub(crate) fn from_import(
        imported: &Imported,
        overrides: &[String],
        strategy: Option<&str>,
    ) -> Result<Scenario, ScenarioError> {
        let mut scenario = load::parse_imported(&imported.scenario, &imported.places, (overrides, strategy))?;
        scenario.add_field_locations(imported.field_places().into_iter());
        scenario.origin.programs = imported.programs().into();
        let is_unnamed = scenario.name == UNNAMED_CLUSTER;
        let title = imported.title.clone().filter(|_| is_unnamed);
        scenario.origin.input_title = match &imported.destination {
            Some(destination) if !title.iter().any(|it| it.split('/').any(|part| part == destination)) => {
                Some(format!("{} for {destination}", title.as_ref().unwrap_or(&scenario.name)))
            }
            Some(_) | None => title,
        };
        Ok(scenario)
    }

    /// Reads a scenario file, such as a saved counterexample.
    ///
    /// # Errors
    /// Returns every problem in the file, each with its location.
    pub fn from_file(path: impl AsRef<Path>) -> Result<Scenario, ScenarioError> {
        load::load(path.as_ref(), &[], None)?.prepare(None)
    }
}

/// The working directory, and the directory that is or holds each input.
pub(crate) fn readable_folders(inputs: &[PathBuf]) -> Vec<PathBuf> {
    let files = inputs.iter().filter(|path| path.is_file());
    let parents = files.filter_map(|file| file.parent()).filter(|parent| parent.is_dir());
    let directories = inputs.iter().filter(|path| path.is_dir()).map(PathBuf::as_path);
    std::iter::once(Path::new(".")).chain(directories).chain(parents).map(Path::to_owned).collect_vec()
}

fn import_warning(message: &Message) -> Diagnostic {
    let separator = if message.place.is_empty() { "" } else { ": " };
    let text = format!("{}{separator}{}", message.place, message.text);
    message.help.iter().fold(Diagnostic::warning(message.code, text, InputLocation::Nowhere), Diagnostic::help)
}
