//! `rollproof compare`: strategies, or values of one key, on the same seeds.

use rollproof::prove::compare::{Comparison, Variant, compare as run_all, draw_part};
use rollproof::prove::drawn::Drawn;
use rollproof::prove::{Failed, Work};
use rollproof::report::safe::escaped;
use rollproof::report::sweep_plot::Pictures;
use rollproof::report::{compare_plot, compare_text, json, pairs_plot};
use rollproof::scenario::Scenario;
use rollproof::sim::MODEL_VERSION;
use serde_json::json;

use super::answer;
use super::args::{Args, Compare, Plan};
use super::exit::{Exit, Failure};
use super::files::RunFolder;
use super::index;
use super::journal::FileJournal;
use super::merge::Joined;
use super::part;
use super::plan::{self, Source};
use super::progress::Told;
use super::prove::failure;
use super::terminal::Terminal;

/// Compares, writes the folder, prints the result.
pub(crate) fn compare(args: &Args, asked: &Compare, terminal: &mut Terminal) -> Result<Exit, Failure> {
    compare_with(args, asked, None, terminal)
}

/// The same, where other processes have run something already.
pub(crate) fn compare_with(
    args: &Args,
    asked: &Compare,
    joined: Option<Joined<Drawn>>,
    terminal: &mut Terminal,
) -> Result<Exit, Failure> {
    let (base, variants) = match &joined {
        Some(joined) => kept(asked, joined)?,
        None => read(asked, terminal)?,
    };
    for variant in variants.iter().filter(|variant| !variant.plan.warnings.is_empty()) {
        terminal.note(&format!("{}:\n{:#}", escaped(&variant.name), variant.plan.warnings));
    }
    let question = question(&base, &variants, asked);
    let found = joined.map(|joined| joined.found(&question, terminal)).transpose()?;
    let name = format!("compare-{}", &blake3::hash(question.as_bytes()).to_hex()[..8]);
    let name = part::folder_name(name, asked.shard);
    let folder = RunFolder::prepare_search(&asked.out, &base.name, &base.hash, &name);
    let mut journal = FileJournal::open(folder.as_ref().map(RunFolder::path), &question, asked.shard.is_some())?;
    answer::warn(terminal, journal.kept());
    journal.join(found.unwrap_or_default());
    if journal.count() > 0 {
        terminal.note(&format!("resuming an earlier comparison; runs already completed: {}", journal.count()));
    }
    if let Some(part) = asked.shard {
        let runs = worked(asked, terminal, &mut journal, |work| draw_part(&variants, asked.seeds, part, work))?;
        let plans: Vec<&Scenario> = std::iter::once(&base).chain(variants.iter().map(|one| &one.plan)).collect();
        return part::keep(&folder?, part, (again(asked), &plans), &format!("{runs} runs"), terminal);
    }
    let how = (asked.seeds, asked.confidence);
    let found = worked(asked, terminal, &mut journal, |work| run_all(&base, &variants, how, work))?;
    let written = journal.kept().and(folder).and_then(|folder| {
        keep(&folder, &found)?;
        index::keep(&asked.out)?;
        terminal.note(&format!("written: {}", escaped(&folder.path().to_string_lossy())));
        Ok(())
    });
    let page = |on: &Terminal| compare_text::within(&found, on.columns().unwrap_or_default(), on.color());
    answer::show((args, terminal), &found, page, written)?;
    Ok(found.verdict().into())
}

/// Does the work that was asked for, as it was asked for.
fn worked<R>(
    asked: &Compare,
    terminal: &Terminal,
    journal: &mut FileJournal<Drawn>,
    run: impl FnOnce(&mut Work<'_>) -> Result<R, Failed>,
) -> Result<R, Failure> {
    let progress = Told::new(terminal.shows_progress());
    let told = |what: &str, done, of| progress.set(what, done, of);
    let jobs = asked.jobs.unwrap_or_default() as usize;
    let stop = terminal.interrupt().flag();
    run(&mut Work { jobs, progress: &told, stop, over: &|| false, journal }).map_err(failure)
}

/// Everything that the answer depends on, on one line.
fn question(base: &Scenario, variants: &[Variant], asked: &Compare) -> String {
    let plans: Vec<(&str, &str)> =
        variants.iter().map(|variant| (variant.name.as_str(), variant.plan.hash.as_str())).collect();
    json!({
        "scenario": base.hash, "plans": plans, "seeds": asked.seeds, "confidence": asked.confidence,
        "model": MODEL_VERSION, "program": env!("CARGO_PKG_VERSION"),
    })
    .to_string()
}

/// The words that ask for this comparison again.
fn again(asked: &Compare) -> Vec<String> {
    let mut words = vec!["rollproof".to_owned(), "compare".to_owned()];
    words.extend(plan::given(&asked.plan));
    let mut option = |name: &str, value: String| words.extend([name.to_owned(), value]);
    match &asked.vary {
        Some(vary) => option("--vary", vary.clone()),
        None => option("--strategies", asked.strategies.join(",")),
    }
    option("--seeds", asked.seeds.to_string());
    option("--confidence", asked.confidence.to_string());
    words
}

/// The scenario, and a plan for each strategy, or for each value of the key.
fn read(asked: &Compare, terminal: &Terminal) -> Result<(Scenario, Vec<Variant>), Failure> {
    let source = Source::of(&asked.plan, terminal)?;
    let base = source.scenario(&asked.plan)?;
    let variant = |(name, plan): (String, Plan)| Ok(Variant { name, plan: source.scenario(&plan)? });
    let variants = varied(asked)?.into_iter().map(variant).collect::<Result<_, Failure>>()?;
    Ok((base, variants))
}

/// The same, as the parts have kept them.
fn kept(asked: &Compare, joined: &Joined<Drawn>) -> Result<(Scenario, Vec<Variant>), Failure> {
    let (base, plans) = joined.plans()?;
    let variant = |((name, _), plan): ((String, Plan), &Scenario)| Variant { name, plan: plan.clone() };
    Ok((base, varied(asked)?.into_iter().zip(plans).map(variant).collect()))
}

/// What is compared, each with its name.
fn varied(asked: &Compare) -> Result<Vec<(String, Plan)>, Failure> {
    let plan = |overrides: Vec<String>, strategy: Option<String>| Plan {
        overrides,
        strategy: strategy.or_else(|| asked.plan.strategy.clone()),
        ..asked.plan.clone()
    };
    let own = || asked.plan.overrides.clone();
    let plans: Vec<(String, Plan)> = match &asked.vary {
        Some(vary) => {
            let Some((path, values)) = vary.split_once('=') else {
                let help = "give a scenario key and a list of values, such as --vary app.web.replicas=2,4,8";
                return Err(Failure::Input(format!("error: `--vary {}` has no values\n  help: {help}", escaped(vary))));
            };
            let named = |value: String| {
                let setting = format!("{path}={value}");
                (format!("{path}={value}"), plan([own(), vec![setting]].concat(), None))
            };
            split(values).into_iter().map(named).collect()
        }
        None => asked.strategies.iter().map(|name| (name.clone(), plan(own(), Some(name.clone())))).collect(),
    };
    if plans.len() < 2 {
        let help =
            "choose what to compare, for example with --strategies kops,gke-surge or --vary app.web.replicas=2,4";
        return Err(Failure::Input(format!(
            "error: `compare` needs at least two strategies or values\n  help: {help}"
        )));
    }
    Ok(plans)
}

/// The values between commas that stand in no quotes and no brackets.
fn split(values: &str) -> Vec<String> {
    let (mut parts, mut depth, mut quote) = (vec![String::new()], 0_u32, None);
    for c in values.chars() {
        match (c, quote) {
            ('"' | '\'', None) => quote = Some(c),
            (c, Some(open)) if c == open => quote = None,
            ('[' | '{', None) => depth += 1,
            (']' | '}', None) => depth = depth.saturating_sub(1),
            (',', None) if depth == 0 => {
                parts.push(String::new());
                continue;
            }
            _ => {}
        }
        if let Some(part) = parts.last_mut() {
            part.push(c);
        }
    }
    parts
}

/// Writes the files; `result.json` last, so that it is there only if all the others are.
fn keep(folder: &RunFolder, found: &Comparison) -> Result<(), Failure> {
    let defect = |error: compare_plot::DrawError| Failure::Internal { message: error.to_string(), seed: None };
    folder.write("report.txt", compare_text::render(found, false).as_bytes())?;
    folder.write("compare.svg", compare_plot::svg(found).map_err(defect)?.as_bytes())?;
    folder.write("compare.png", &compare_plot::png(found).map_err(defect)?)?;
    folder.write("pairs.svg", pairs_plot::svg(found).map_err(defect)?.as_bytes())?;
    folder.write("pairs.png", &pairs_plot::png(found).map_err(defect)?)?;
    if let Some(pictures) = Pictures::of_comparison(found) {
        folder.write("sweep.svg", pictures.svg().map_err(defect)?.as_bytes())?;
        folder.write("sweep.png", &pictures.png().map_err(defect)?)?;
    }
    folder.write("result.json", json::render(found).as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_split_at_commas_outside_of_quotes_and_brackets() {
        assert_eq!(split("2,4"), ["2", "4"]);
        assert_eq!(split(r#""a,b",{ x = 1, y = 2 },[1,2]"#), [r#""a,b""#, "{ x = 1, y = 2 }", "[1,2]"]);
    }
}
