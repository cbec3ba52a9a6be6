//! `--baseline FILE`: judges a result of `run` or `prove` against the file, or saves it there.

use std::fs::File;
use std::io;
use std::path::Path;

use super::conflict;
use super::files::{OutputDir, parent_dir, read_text};
use crate::ProveOptions;
use crate::api::regressions::BaselineError;
use crate::base::Collect;
use crate::base::VecSet;
use crate::cli::args::simulation::GateArgs;
use crate::cli::exit::Failure;
use crate::prove::accepted::format_options;
use crate::report::layout::safe::wrap_verbatim;
use crate::scenario::loading::load::Scenario;
use crate::search::decision::baseline::BaselineFile;
use crate::search::decision::{self, DEFAULT_FAIL_ON, Terms, layout};
use crate::search::options::policy::Policy;
use crate::search::table::{Table, plan_key, unnamed_plan_key};
use crate::sim::result::gate::Gate;
use crate::world::ids::AppId;

/// Width at which to wrap the error message, whose lists of fault kinds can be long.
const ERROR_WRAP_COLUMNS: usize = 80;

/// The gate that `--baseline` and `--fail-on` ask for.
pub(crate) struct BaselineGate<'a> {
    file: Option<&'a Path>,
    policy: Policy,
    terms: Terms,
}

impl<'a> BaselineGate<'a> {
    /// Reads the baseline before a search that can take hours. `proof` has the options of `prove`. `None` without a
    /// gate.
    ///
    /// # Errors
    /// If the file cannot be read or written, or its proof of this scenario had other options.
    pub(crate) fn open(
        args: &'a GateArgs,
        scenario: &Scenario,
        proof: Option<&ProveOptions>,
    ) -> Result<Option<BaselineGate<'a>>, Failure> {
        let file = args.baseline.as_deref();
        let baseline = match file {
            Some(file) if args.update_baseline => Some(read_for_update(file)?.0),
            Some(file) => Some(read_for_comparison(file, scenario, proof)?),
            None => None,
        };
        let terms =
            Terms { baseline, fail_on: args.fail_on.unwrap_or(DEFAULT_FAIL_ON), is_update: args.update_baseline };
        Ok(args.is_set().then(|| BaselineGate { file, policy: Policy::of(scenario), terms }))
    }

    /// See [`Terms::touched`]. `None` without a baseline.
    pub(crate) fn touched(&self, scenario: &Scenario) -> Option<VecSet<AppId>> {
        self.file.map(|_| self.terms.touched(scenario))
    }

    /// See [`decision::waivers`].
    pub(crate) fn waivers(&self, table: &Table) -> Option<Vec<String>> {
        decision::waivers(table, &self.policy, &self.terms)
    }

    /// Judges a result. With `--update-baseline`, also lets `record` change the baseline, and saves that.
    ///
    /// # Errors
    /// If the baseline cannot be read or written.
    pub(crate) fn judge(&self, table: &Table, record: &dyn Fn(&mut BaselineFile)) -> Result<Gate, Failure> {
        if let Some(file) = self.file.filter(|_| self.terms.is_update) {
            update(file, record)?;
        }
        Ok(decision::decide(table, &self.policy, &self.terms))
    }
}

fn update(file: &Path, record: &dyn Fn(&mut BaselineFile)) -> Result<(), Failure> {
    // A symbolic link stays, and its target is replaced.
    let target = file.canonicalize().ok().filter(|_| file.is_symlink());
    let file = target.as_deref().unwrap_or(file);
    // The file is read again under the lock, so that concurrent commands lose no update.
    let _lock = lock_baseline(file).map_err(|error| Failure::from_output_write_error(file, &error))?;
    let (mut baseline, previous) = read_for_update(file)?;
    record(&mut baseline);
    let name = file.file_name().unwrap_or_default().to_string_lossy();
    OutputDir::from_path_unchecked(parent_dir(file)).write(&name, layout::render(&baseline, &previous).as_bytes())
}

/// The baseline and its text. Of a merge conflict, the first side that is valid is kept.
fn read_for_update(file: &Path) -> Result<(BaselineFile, String), Failure> {
    let folder = parent_dir(file);
    if !folder.is_dir() {
        let reason = format!("directory `{}` does not exist", folder.display());
        return Err(Failure::from_output_write_error(file, &reason));
    }
    if !file.exists() {
        return Ok(Default::default());
    }
    let text = read(file)?;
    let mut sides = conflict::sides(&text).into_iter().flatten();
    let repaired = sides.find_map(|side| Some((BaselineFile::from_json(&side).ok()?, side)));
    repaired.map_or_else(|| Ok((parse(file, &text)?, text)), Ok)
}

fn read_for_comparison(
    file: &Path,
    scenario: &Scenario,
    proof: Option<&ProveOptions>,
) -> Result<BaselineFile, Failure> {
    let baseline = parse(file, &read(file)?)?;
    if let Some(options) = proof {
        let key = plan_key(&scenario.name, scenario.plan.strategy.name());
        let legacy_key = unnamed_plan_key(scenario).filter(|_| !baseline.has_plan(&key));
        let checked = baseline.check_options(&legacy_key.unwrap_or(key), &format_options(options));
        checked.map_err(|error| unusable_baseline_error(file, &error))?;
    }
    Ok(baseline)
}

/// Blocks until the baseline's directory is locked. The file itself cannot be locked, because a write replaces it.
#[cfg(unix)]
fn lock_baseline(file: &Path) -> io::Result<File> {
    let folder = File::open(parent_dir(file))?;
    folder.lock()?;
    Ok(folder)
}
/// Waits for an exclusive lock on a `.lock` file next to `file`. The Unix version locks the parent directory instead,
/// which other systems cannot do.
#[cfg(not(unix))]
fn lock_baseline(file: &Path) -> io::Result<File> {
    let lock_file = File::create(file.with_extension("lock"))?;
    lock_file.lock()?;
    Ok(lock_file)
}

fn read(file: &Path) -> Result<String, Failure> {
    let help = "use --update-baseline to create the baseline from the current result";
    read_text(file).map_err(|why| Failure::unusable_path(file, &why, help))
}

fn parse(file: &Path, text: &str) -> Result<BaselineFile, Failure> {
    BaselineFile::from_json(text).map_err(|error| match conflict::sides(text) {
        Some(_) => {
            let help = "merge the manifests, then run this command with --update-baseline; if that fails too, keep \
                        either side of the conflict first";
            Failure::unusable_path(file, "it has an unresolved merge conflict", help)
        }
        None => unusable_baseline_error(file, &error),
    })
}

fn unusable_baseline_error(file: &Path, error: &BaselineError) -> Failure {
    let help = match error {
        BaselineError::Invalid(_) => {
            "this is not a valid baseline file; delete it and create a new one with --update-baseline"
        }
        BaselineError::Schema(_) => "the baseline was written by a newer version of rollproof; upgrade rollproof",
        BaselineError::OtherOptions(differences) => {
            let head = format!("error: baseline `{}` was recorded with different `prove` options", file.display());
            let help = "  help: run `prove` with the options that the baseline was recorded with, or replace the \
                        baseline with --update-baseline";
            let lines = [head].into_iter().chain(differences.iter().map(|it| format!("  {it}"))).chain([help.into()]);
            let wrapped = lines.flat_map(|line| wrap_verbatim(&line, ERROR_WRAP_COLUMNS));
            return Failure::Input(wrapped.collect_vec().join("\n"));
        }
    };
    Failure::unusable_path(file, &error.to_string(), help)
}
