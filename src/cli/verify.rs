//! `rollproof verify`: checks a proof certificate by repeating its runs.

use std::sync::atomic::{AtomicU64, Ordering};

use rollproof::prove::certificate::{Certificate, CertifiedRisks, Verifier};
use rollproof::prove::{Failed, Journal, NoJournal, Proof, Work};
use rollproof::report::figures::{count, counted};
use rollproof::report::safe::escaped;
use rollproof::scenario::Own;
use serde_json::json;

use super::args::{Args, Form, Verify};
use super::exit::{Exit, Failure};
use super::files::text;
use super::progress::Told;
use super::prove::failure;
use super::stages::Stages;
use super::terminal::Terminal;

/// Repeats all or some of the certificate's batches, and reports whether the results match.
pub(crate) fn verify(args: &Args, asked: &Verify, terminal: &mut Terminal) -> Result<Exit, Failure> {
    let name = asked.certificate.to_string_lossy().into_owned();
    let unusable = |why: String| {
        let help = "pass a certificate.json written by `rollproof prove` with this version of rollproof";
        Failure::Input(format!("error: `{}`: {}\n  help: {help}", escaped(&name), escaped(&why)))
    };
    let text = text(&asked.certificate).map_err(unusable)?;
    let certificate: Certificate = serde_json::from_str(&text).map_err(|error| unusable(error.to_string()))?;
    let risks: CertifiedRisks = serde_json::from_str(&text).map_err(|error| unusable(error.to_string()))?;
    let is_older = certificate.is_of_older_model();
    let question = if is_older { certificate.question_anew(&Own::default()) } else { certificate.question() };
    let (plan, ask) = question.map_err(|why| unusable(why.to_string()))?;
    if let Some(why) = certificate.forged(&plan) {
        return told(args, terminal, &certificate, &plan.name, "no runs were repeated", (0, 0), Some(&why));
    }
    let progress = Told::new(terminal.shows_progress());
    let stages = Stages::of(&ask);
    let shown = |what: &str, done, of| {
        let (what, done, of) = stages.say(what, done, of);
        progress.set(what, done, of);
    };
    // Let the time budget expire at the same check as in the original proof, so that a truncated proof is verifiable.
    let looks = AtomicU64::new(0);
    let over = || certificate.was_over(looks.fetch_add(1, Ordering::Relaxed));
    let mut verifier = Verifier::new(&certificate, asked.every as usize).with_risks(&risks);
    let journal: &mut dyn Journal = if is_older { &mut NoJournal } else { &mut verifier };
    let jobs = asked.jobs.unwrap_or_default() as usize;
    let stop = terminal.interrupt().flag();
    let mut work = Work { jobs, progress: &shown, stop, over: &over, journal };
    let again = certificate.prove_again(&plan, &ask, &mut work);
    drop(progress);
    if is_older {
        return anew(args, terminal, &certificate, &again.map_err(failure)?);
    }
    let wrong = match (verifier.differing.first(), again) {
        (_, Err(stopped @ (Failed::Stopped | Failed::Threads(_) | Failed::Journal(_)))) => {
            return Err(failure(stopped));
        }
        (Some(batch), _) => {
            Some(format!("running batch {batch} again gives a different result than the certificate records"))
        }
        // The repeated batches match, so the run that cannot be reproduced is in a skipped batch.
        (None, Err(Failed::Broken { why, .. })) if asked.every > 1 => {
            Some(format!("a run recorded in the certificate cannot be reproduced: {why}"))
        }
        (None, Err(broken)) => return Err(failure(broken)),
        (None, Ok(again)) => certificate.disagreement(&again).or_else(|| risks.disagreement(&again)),
    };
    let (batches, runs) = (verifier.again, verifier.runs);
    let all = count(certificate.batches.len() as u64);
    let how = format!("repeated {} of {all} batches, {}", count(batches), counted(runs, "run"));
    told(args, terminal, &certificate, &plan.name, &how, (batches, runs), wrong.as_deref())
}

/// Reports whether the current model reaches the same result as a certificate from an older model version.
fn anew(args: &Args, terminal: &mut Terminal, certificate: &Certificate, proof: &Proof) -> Result<Exit, Failure> {
    let runs = proof.stages.iter().map(|stage| stage.tally.runs).sum();
    let (theirs, own) = (&certificate.model_version, &proof.model_version);
    let how = format!(
        "created with model version {}, so the proof was repeated with version {own}: {}",
        escaped(theirs),
        counted(runs, "run")
    );
    let again = (proof.batches.len() as u64, runs);
    told(args, terminal, certificate, &proof.scenario.name, &how, again, certificate.correction(proof).as_deref())
}

/// Prints whether the certificate holds. `how` describes what was repeated, and `wrong` is the mismatch, if any.
fn told(
    args: &Args,
    terminal: &mut Terminal,
    certificate: &Certificate,
    plan: &str,
    how: &str,
    (batches, runs): (u64, u64),
    wrong: Option<&str>,
) -> Result<Exit, Failure> {
    match args.output {
        Form::Json => {
            let page = json!({
                "schema": 1, "holds": wrong.is_none(), "why": wrong, "verdict": certificate.verdict,
                "batches": certificate.batches.len(), "batches_again": batches, "runs_again": runs,
                "digest": certificate.digest, "model_version": certificate.model_version,
            });
            terminal.print(&format!("{page:#}\n"))?;
        }
        Form::Text => terminal.print_line(&match wrong {
            None if certificate.verdict == "holds" => format!("✓ THE CERTIFICATE HOLDS: scenario {plan} holds ({how})"),
            None => format!("✓ THE CERTIFICATE HOLDS: scenario {plan} is {} ({how})", certificate.verdict),
            Some(why) => format!("✗ THE CERTIFICATE DOES NOT HOLD: {why} ({how})"),
        })?,
    }
    Ok(if wrong.is_none() { Exit::Holds } else { Exit::Refuted })
}
