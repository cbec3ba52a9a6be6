//! `rollproof run`: simulates a scenario with one seed, and writes the report and result directory.

use rollproof::prove::review;
use rollproof::report::figures::clock;
use rollproof::report::formats::{Found, Origin, reproduce};
use rollproof::report::text::{Read, Style};
use rollproof::report::{json, text, timeline};
use rollproof::scenario::Scenario;
use rollproof::sim::outcome::Verdict;
use rollproof::world::cluster::begin::NeverHealthy;
use rollproof::{scenario, sim};

use super::advise;
use super::answer;
use super::args::{Args, Run};
use super::exit::{Exit, Failure};
use super::files::{RunFolder, also};
use super::index;
use super::plan::{self, load};
use super::progress::Progress;
use super::terminal::Terminal;

/// Above this many pods, tracing is off unless `--write` is given. At about 2 KB per pod, a trace would take gigabytes.
const PODS_WITH_HISTORY: u64 = 500_000;

/// Simulates one seed, writes the result directory and prints the result.
pub(crate) fn run(args: &Args, run: &Run, terminal: &mut Terminal) -> Result<Exit, Failure> {
    let plan = load(&run.plan, terminal)?;
    if !plan.warnings.is_empty() {
        terminal.note(&format!("{:#}", plan.warnings));
    }
    if args.verbose {
        terminal.note(&format!("scenario {} {}, seed {}", text_of(&plan.name), text_of(&plan.hash), run.seed));
        terminal
            .note(&format!("threads: 1 ({} requested; a single run always uses one thread)", run.jobs.unwrap_or(1)));
    }
    let pods: u64 = plan.spec.apps.iter().map(|app| u64::from(app.replicas)).sum();
    let trace = pods <= PODS_WITH_HISTORY || !run.write.is_empty();
    if !trace {
        let most = rollproof::report::figures::count(PODS_WITH_HISTORY);
        terminal.note(&format!(
            "note: event tracing is off above {most} pods, so the report has no causal chains or charts"
        ));
        terminal.note("  help: pass --write markdown to turn tracing on; it needs about 2 KB of memory per pod");
    }
    let progress = Progress::new("simulating", terminal.shows_progress());
    let report = |seconds: f64| progress.set(seconds);
    let stage = |what: &str, done, of| progress.set_stage(what, done, of);
    let watch = sim::Watch { trace, progress: Some(&report), stop: Some(terminal.interrupt().flag()) };
    let mut finished =
        review::run_with_progress(&plan, run.seed, watch, &stage).map_err(|error| failure(&error, run.seed))?;
    if finished.outcome.verdict == Verdict::Refuted {
        finished.outcome.next_command = advise::command(&run.plan);
        finished.outcome.next =
            vec![format!("Test and write the fixes: {}", reproduce(&finished.outcome.next_command))];
    }
    drop(progress);
    let written = (!run.no_out).then(|| written(run, &plan, &finished, terminal)).transpose();
    let command = written.clone().ok().flatten().unwrap_or_else(|| command(&plan::given(&run.plan), run.seed));
    if args.verbose {
        let outcome = &finished.outcome;
        terminal.note(&format!("simulated {} events; run digest {}", outcome.events, outcome.digest));
    }
    let style = Style { color: terminal.color(), command };
    let page = |on: &Terminal| text::render_for(&finished.outcome, finished.trace.as_ref(), &style, on.read());
    answer::show((args, terminal), &finished.outcome, page, written.map(drop))?;
    Ok(finished.outcome.verdict.into())
}

/// Writes the result directory, including the `--write` formats, and returns the command that repeats the run.
fn written(run: &Run, plan: &Scenario, finished: &sim::Finished, terminal: &Terminal) -> Result<Vec<String>, Failure> {
    let folder = RunFolder::prepare(&run.out, &plan.name, &plan.hash, run.seed)?;
    let words = plan::words(&run.plan, &folder);
    let command = command(&words, run.seed);
    let origin = Origin { path: &plan::origin(&run.plan, &folder), command: &reproduce(&command) };
    also(&folder, &run.write, Found::Run(&finished.outcome, finished.trace.as_ref()), origin)?;
    keep(&folder, finished, &scenario::document(plan))?;
    index::keep(&run.out)?;
    terminal.note(&format!("written: {}", text_of(&folder.path().to_string_lossy())));
    Ok(command)
}

/// Converts a simulation error. A cluster that never became healthy is an input error; a failed self-check is a bug.
pub(crate) fn failure(error: &sim::InternalError, seed: u64) -> Failure {
    match error {
        sim::InternalError::NeverHealthy(_) => {
            let why = error.to_string();
            Failure::Input(format!("error: {}\n  help: {}", text_of(&why), NeverHealthy::fix_for(&why)))
        }
        sim::InternalError::Stopped { at } => {
            let at = clock(at.secs_f64());
            Failure::Interrupted(format!(
                "the run with seed {seed} stopped at simulated time {at}; no files were written"
            ))
        }
        sim::InternalError::Broken { .. } => Failure::Internal { message: error.to_string(), seed: Some(seed) },
    }
}

/// Writes the scenario, report and timeline. `result.json` comes last, so that it exists only if all other files do.
fn keep(folder: &RunFolder, finished: &sim::Finished, document: &str) -> Result<(), Failure> {
    folder.write(plan::KEPT, document.as_bytes())?;
    let (outcome, trace) = (&finished.outcome, finished.trace.as_ref());
    // The report's command refers to the saved scenario, so it still works if the directory is moved.
    let beside = command(&[plan::KEPT.to_owned()], outcome.seed);
    let page = text::render_for(outcome, trace, &Style { color: false, command: beside }, Read::File);
    folder.write("report.txt", page.as_bytes())?;
    if let Some(trace) = trace {
        let defect =
            |error: timeline::DrawError| Failure::Internal { message: error.to_string(), seed: Some(outcome.seed) };
        folder.write("timeline.svg", timeline::svg(outcome, trace).map_err(defect)?.as_bytes())?;
        folder.write("timeline.png", &timeline::png(outcome, trace).map_err(defect)?)?;
    }
    folder.write("result.json", json::render(outcome).as_bytes())
}

/// The command that repeats this run. `plan` holds the arguments that select the scenario.
fn command(plan: &[String], seed: u64) -> Vec<String> {
    let (start, seed) = (["rollproof", "run"].map(str::to_owned), ["--seed".to_owned(), seed.to_string()]);
    [&start, plan, &seed].concat()
}

fn text_of(text: &str) -> std::borrow::Cow<'_, str> {
    rollproof::report::safe::escaped(text)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::args::{Plan, Sources};
    use rollproof::observe::trace::Trace;
    use rollproof::sim::Outcome;
    use rollproof::sim::outcome::*;

    /// The outcome of a default cluster's upgrade, renamed and marked as having reached the simulated time limit.
    fn outcome() -> Outcome {
        let plan = Scenario::builder("plan").version("1.14.10", "1.15.7").strategy("kops-1.15").build();
        let mut outcome = plan.expect("it is valid").run(7).expect("it runs");
        outcome.scenario = ScenarioId { name: "../plan".to_owned(), hash: "abc".to_owned() };
        (outcome.verdict, outcome.upgrade.result) = (Verdict::Undecided, UpgradeResult::Horizon);
        outcome
    }

    #[test]
    fn a_run_leaves_its_files_and_the_same_bytes_again() {
        let out = tempfile::tempdir().expect("there is room");
        let folder = RunFolder::prepare(out.path(), "../plan", "abcdef0123456789", 7).expect("it can be made");
        let finished = sim::Finished { outcome: outcome(), trace: Some(Trace::default()) };
        let read = |name: &str| std::fs::read(folder.path().join(name)).expect("it is there");
        let files = ["result.json", "report.txt", "timeline.svg", "timeline.png", "scenario.toml"];
        keep(&folder, &finished, "schema = 1").expect("it can be written");
        let first = files.map(read);
        keep(&folder, &finished, "schema = 1").expect("it can be written again");
        assert!(first == files.map(read));
        let back: serde_json::Value = serde_json::from_slice(&first[0]).expect("it is JSON");
        assert_eq!((&back["seed"], &back["verdict"]), (&7.into(), &"undecided".into()));
        assert!(first[1].starts_with("? UNDECIDED: ".as_bytes()));
        assert!(first[2].starts_with(b"<svg") && first[3].starts_with(b"\x89PNG"));
        assert!(folder.path().starts_with(out.path().join("plan")), "{:?}", folder.path());
    }

    #[test]
    fn the_command_that_makes_it_again_keeps_overrides_and_strategy() {
        let overrides = vec!["app.web.replicas=3".to_owned()];
        let plan = |scenario: &str| {
            let plan = Plan {
                scenario: Some(scenario.into()),
                sources: Sources::default(),
                more: Vec::new(),
                to: None,
                overrides: overrides.clone(),
                strategy: Some("kops".to_owned()),
                load: None,
                accept: Vec::new(),
                strict: false,
            };
            command(&plan::words(&plan, &RunFolder::existing("out/x".as_ref())), 7)
        };
        let start = ["rollproof", "run", "my plan.toml", "--set", "app.web.replicas=3", "--strategy", "kops"];
        assert_eq!(plan("my plan.toml"), [&start[..], &["--seed", "7"]].concat());
        // The saved copy of standard input already includes the overrides.
        assert_eq!(plan("-")[2..], ["out/x/scenario.toml", "--seed", "7"]);
    }
}
