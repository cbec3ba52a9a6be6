//! `rollproof verify`: checks a proof certificate by repeating its runs.

use crate::api::verification::{Verification, VerificationMethod};
use crate::base::words::{counted, format_count, listed};
use crate::config::escaped;
use crate::scenario::loading::custom_definitions::Extensions;
use crate::search::runs::batch::{ExecOptions, NoJournal};
use crate::{CertificateFile, MODEL_VERSION};
use serde_json::json;

use super::prove::CERTIFICATE_FILE;
use crate::cli::args::simulation::VerifyCertificateArgs;
use crate::cli::args::{Args, OutputFormat};
use crate::cli::exit::{Exit, Failure, search_error_to_failure};
use crate::cli::output::terminal::Terminal;
use crate::cli::storage::files::read_text;
use crate::cli::watch::{NOTHING_WRITTEN, Watch};

pub(crate) fn run_verify_command(
    args: &Args,
    options: &VerifyCertificateArgs,
    terminal: &mut Terminal,
) -> Result<Exit, Failure> {
    let help = "pass a certificate.json written by `rollproof prove` with this version of rollproof";
    let path = &options.certificate;
    let file = if path.is_dir() { path.join(CERTIFICATE_FILE) } else { path.clone() };
    let unusable = |why: String| Failure::unusable_path(&file, &why, help);
    let text = read_text(&file).map_err(unusable)?;
    let certificate = CertificateFile::from_json(&text).map_err(|error| unusable(error.to_string()))?;
    let (scenario, prove_options) =
        certificate.recorded_inputs(&Extensions::default()).map_err(|why| unusable(why.to_string()))?;
    let watch = Watch::of_proof(terminal, &prove_options);
    let stride = options.every as usize;
    let verify = |exec: &mut ExecOptions<'_>| certificate.verify_runs(&scenario, &prove_options, stride, exec);
    let checked = watch.search(terminal, options.jobs, &mut NoJournal, verify);
    let checked = watch.finish(terminal, checked.map_err(search_error_to_failure), NOTHING_WRITTEN)?;
    match args.output {
        OutputFormat::Json => {
            let page = json!({
                "schema": 1, "holds": checked.is_valid(), "why": checked.discrepancy, "verdict": certificate.verdict,
                "batches": certificate.batches.len(), "batches_again": checked.batches, "runs_again": checked.runs,
                "digest": certificate.digest, "model_version": certificate.model_version,
                "accepted_assumptions": checked.accepted_assumptions,
            });
            terminal.print(&format!("{page:#}\n"))?;
        }
        OutputFormat::Text => terminal.print_line(&verification_summary(&certificate, &scenario.name, &checked))?,
    }
    if !checked.accepted_assumptions.is_empty() {
        terminal.print_wrapped_note(&format!(
            "note: the certificate is from release 0.3 or earlier, so it was verified as with --accept assumed. A new \
             proof is UNDECIDED until the real values of {} are stated.",
            listed(&checked.accepted_assumptions)
        ));
    }
    Ok(if checked.is_valid() { Exit::Success } else { Exit::CheckFailed })
}

fn verification_summary(certificate: &CertificateFile, scenario: &str, checked: &Verification) -> String {
    let runs = counted(checked.runs, "run");
    let how = match checked.method {
        VerificationMethod::Hash => "no runs were repeated".to_owned(),
        VerificationMethod::RepeatedRuns => {
            let total = format_count(certificate.batches.len() as u64);
            format!("repeated {} of {total} batches, {runs}", format_count(checked.batches))
        }
        VerificationMethod::NewProof => format!(
            "created with model version {}, so the proof was repeated with version {MODEL_VERSION}: {runs}",
            escaped(&certificate.model_version)
        ),
    };
    match &checked.discrepancy {
        None if certificate.verdict == "holds" => format!("✓ CERTIFICATE CONFIRMED: scenario {scenario} holds ({how})"),
        None => format!("✓ CERTIFICATE CONFIRMED: scenario {scenario} is {} ({how})", certificate.verdict),
        Some(why) => format!("✗ CERTIFICATE NOT CONFIRMED: {why} ({how})"),
    }
}
